/* people.h - who may log in, and whether it is they. */
#pragma once

#include <stdbool.h>

#define PERSON_NAME 32

/* Loads the text of the users file (accounts_format.h). The last line for a name applies. Returns the number of accounts. */
int people_take(const char *text);
/* Changes with the person's line; 0: there is no such person. */
unsigned long long people_mark(const char *name);
bool people_is_read_only(const char *name);
/* The name of the account that has this API token, or NULL. */
const char *people_find_token(const char *token);

/* Begins to try the password, beside this process, for it takes long on purpose. A descriptor on which one line of JSON
 * comes, {"ok": true} if it was right; or a negative errno, -EAGAIN: too many are tried already. A failure is logged
 * with the address `client`, even if nobody reads the answer. */
int people_try(const char *name, const char *password, const char *client);
