/* The login sessions of haven-web. A session is identified by a cookie that scripts in a page cannot read
 * (HttpOnly). */
#pragma once

#include "tools/web/auth/accounts.h"
#include "tools/web/auth/client.h"

#include <microhttpd.h>

#define SESSION_TOKEN_SIZE 65

struct web_session {
        char token[SESSION_TOKEN_SIZE]; /* "" if the slot is free */
        char name[WEB_ACCOUNT_NAME_SIZE];
        /* web_account_fingerprint() at login; changing the password changes that value, which ends the
         * session */
        unsigned long long fingerprint;
        long long created_us, last_used_us;
};

/* Opens the session file in the run directory, and restores the sessions of the previous haven-web. Only root
 * can read the file, so call this function before dropping privileges. */
void web_sessions_load(const char *run_dir);
/* Creates a session for the account `name`. If all slots are in use, the least recently used session ends.
 * Never returns NULL. */
struct web_session *web_session_create(const char *name);
/* Returns the session with this token, or NULL if it has ended. Does not restart the session's idle
 * timeout. */
struct web_session *web_session_find(const char *token);
void web_session_destroy(struct web_session *s);
/* Formats the value of the Set-Cookie header. If `s` is NULL, the value deletes the cookie. */
void web_session_format_cookie(const struct web_session *s, char *text, size_t size);

/* The account behind a request to haven-web, as proven by a session cookie or an API token. */

struct web_identity {
        char name[WEB_ACCOUNT_NAME_SIZE]; /* "" for an anonymous request */
        /* The value of web_account_fingerprint() when the request arrived. It is compared later to detect a
         * change of the account's password or token. */
        unsigned long long fingerprint;
        char session[SESSION_TOKEN_SIZE]; /* the session token; "" for an API token or an anonymous request */
        const char *error;                /* why the API token of the request was rejected, or NULL */
};

/* Authenticates a request. Logs a rejected API token. */
struct web_identity web_authenticate(struct MHD_Connection *c, const struct web_client *client);
/* Returns true if the identity is that of an account that is still logged in. Returns false after a logout,
 * and after the account has been changed or deleted. */
bool web_identity_is_valid(const struct web_identity *id);
