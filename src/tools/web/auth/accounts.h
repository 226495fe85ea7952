/* The user accounts of haven-web, and the verification of their passwords and API tokens. */
#pragma once

#define WEB_ACCOUNT_NAME_SIZE 32

/* Replaces all accounts with those in `text`, the contents of the users file (accounts_format.h). If a user
 * name occurs more than once, its last line is used. Returns the number of accounts. */
int web_accounts_load(const char *text);
/* Returns a fingerprint of the account's stored password or token hash, which changes when the password or
 * token does. Returns 0 if there is no such account. */
unsigned long long web_account_fingerprint(const char *name);
/* Returns true if the account is read-only or does not exist. */
bool web_account_is_read_only(const char *name);
/* Returns the name of the account that has this API token, or NULL. */
const char *web_account_find_by_token(const char *token);

/* Starts verifying a password in a child process, because password hashing is deliberately slow. Returns a
 * descriptor on which one line of JSON arrives, {"ok": true} if the password is correct. On failure, returns
 * a negative errno; -EAGAIN means that too many verifications are in progress. The child process itself logs
 * a failed login, with the address `client`, so the failure is logged even if the client disconnects before
 * the answer. */
[[nodiscard]] int web_start_password_check(const char *name, const char *password, const char *client);
