/* The account behind a request to haven-web, as proven by a session cookie or an API token. */
#pragma once

#include "tools/web/auth/client.h"
#include "tools/web/auth/session.h"

struct identity {
        char name[PERSON_NAME]; /* "" for an anonymous request */
        /* the fingerprint of the account's credentials (people_mark()) when the request arrived */
        unsigned long long mark;
        char session[SESSION_TOKEN]; /* the session token; "" for an API token or an anonymous request */
        const char *error;           /* why the API token of the request was rejected, or NULL */
};

/* Authenticates a request. Logs a rejected API token. */
struct identity identity_of(struct MHD_Connection *c, const struct client *client);
/* Returns true if the identity is that of an account that is still logged in. Returns false after a logout,
 * and after the account has been changed or deleted. */
bool identity_is_valid(const struct identity *id);
