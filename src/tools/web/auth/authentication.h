/* The account behind a request to haven-web, as proven by a session cookie or an API token. */
#pragma once

#include "tools/web/auth/client.h"
#include "tools/web/auth/session.h"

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
