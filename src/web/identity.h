/* identity.h - the account behind a request, proven by a session cookie or an API token. */
#pragma once

#include "web/client.h"
#include "web/session.h"

struct identity {
        char name[PERSON_NAME];      /* "": anonymous */
        unsigned long long mark;     /* people_mark() */
        char session[SESSION_TOKEN]; /* "": the request has an API token */
        const char *error;           /* why the API token of the request was rejected, or NULL */
};

/* Logs a rejected API token. */
struct identity identity_of(struct MHD_Connection *c, const struct client *client);
/* False after a logout, and after the account has been changed or deleted. */
bool identity_is_valid(const struct identity *id);
