/* The login sessions of haven-web. A session is identified by a cookie that scripts in a page cannot read
 * (HttpOnly). */
#pragma once

#include "tools/web/auth/accounts.h"

#include <microhttpd.h>

#define SESSION_TOKEN 65

struct session {
        char token[SESSION_TOKEN]; /* "" if the slot is free */
        char name[PERSON_NAME];
        unsigned long long mark; /* people_mark() at login; the session ends when that value changes */
        long long begun_us, used_us;
};

/* Opens the session file in the run directory, and restores the sessions of the previous haven-web. Only root
 * can read the file, so call this function before dropping privileges. */
void session_open(const char *run_dir);
/* Creates a session for the account `name`. If all slots are in use, the least recently used session ends.
 * Never returns NULL. */
struct session *session_begin(const char *name);
/* Returns the session that the request's cookie names, and marks it as used. Returns NULL if there is none,
 * or if it has expired. */
struct session *session_of(struct MHD_Connection *c);
/* Returns the session with this token, or NULL if it has ended. Does not count as a use of the session. */
struct session *session_find(const char *token);
void session_end(struct session *s);
/* Formats the value of the Set-Cookie header. If `s` is NULL, the value deletes the cookie. */
void session_cookie(const struct session *s, char *text, size_t size);
