/* session.h - who is logged in, by a cookie that a page cannot read. */
#pragma once

#include "web/people.h"

#include <microhttpd.h>

#define SESSION_TOKEN 65

struct session {
        char token[SESSION_TOKEN]; /* "": free */
        char name[PERSON_NAME];
        unsigned long long mark; /* of its person: another one, and it is over */
        long long begun_us, used_us;
};

/* Who had logged in at the haven-web before this one goes on: root alone can read the file, in the run directory, in which
 * that stands. To be called as root. */
void session_open(const char *run_dir);
/* Adds what makes the browser remember it. NULL: there is no room, and no older one that could end. */
struct session *session_begin(const char *name);
/* Whose the connection is; NULL: nobody's, or its time is over. */
struct session *session_of(struct MHD_Connection *c);
/* NULL if the session has ended. Does not count as a use of the session. */
struct session *session_find(const char *token);
void session_end(struct session *s);
/* The value of Set-Cookie; NULL: forget it. */
void session_cookie(const struct session *s, char *text, size_t size);
