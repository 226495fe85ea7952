/* The table of login sessions in haven-web, and its copy in a file, which preserves the sessions across a
 * restart. */
#include "tools/web/auth/session.h"

#include "base/boot_id.h"
#include "base/instant.h"
#include "base/log.h"
#include "base/text.h"
#include "state/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SESSIONS_MAX 64
#define IDLE         span_s(3600L)
#define LONGEST      span_s(12 * 3600L)
/* The base of the cookie name. Browsers accept a cookie whose name begins with "__Host-" only over TLS, and
 * only for this exact host. */
#define COOKIE "__Host-haven"

/* The session table. It is also written to a file, from which the next haven-web restores it. */
static struct kept {
        char format[8];
        char boot[40]; /* the boot ID, because the times are relative to the boot */
        struct session session[SESSIONS_MAX];
} kept = {.format = "logins1"};
static struct session *const sessions = kept.session;
/* The name of the session cookie. session_open() appends a suffix that is unique to this node, because a
 * reverse proxy can serve several nodes under one host name, and their cookies must not overwrite each
 * other. */
static char cookie[32] = COOKIE;
static char path[PATH_SIZE];
static int file = -1; /* -1 if sessions are not saved, and so end with this process */

/* Stops saving sessions, and empties the file. An outdated file must not be restored, because a user may have
 * logged out in the meantime. */
static void give_up(int error)
{
        log_warning("web: cannot save sessions in %s: %s; users must log in again after haven-web "
                    "restarts",
                    path, strerror(error));
        if (file != -1 && (ftruncate(file, 0) == -1 || close(file) == -1))
                log_error(
                        "web: cannot clear %s: %s; delete the file, because it might still contain the sessions of users who have logged out",
                        path, strerror(errno));
        file = -1;
}

static void keep(const void *part, size_t n)
{
        off_t at = (const char *)part - (const char *)&kept;

        errno = ENOSPC; /* Report a short write as a full disk. */
        if (file != -1 && pwrite(file, part, n, at) != (ssize_t)n)
                give_up(errno);
}

void session_open(const char *run_dir)
{
        static struct kept before;

        snprintf(path, sizeof(path), "%s/" PATH_LOGINS, run_dir);
        if (boot_id_read(kept.boot) > 0)
                file = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        text_format(cookie, sizeof(cookie), COOKIE "-%08x", text_id(kept.boot) ^ text_id(run_dir));
        if (file == -1) {
                give_up(errno);
                return;
        }
        if (pread(file, &before, sizeof(before), 0) == (ssize_t)sizeof(before) &&
            strncmp(before.format, kept.format, sizeof(kept.format)) == 0 &&
            strncmp(before.boot, kept.boot, sizeof(kept.boot)) == 0)
                kept = before;
        for (size_t i = 0; i < SESSIONS_MAX; i++)
                sessions[i].token[sizeof(sessions[i].token) - 1] = sessions[i].name[PERSON_NAME - 1] = '\0';
        /* Write the whole file now, so that later updates need no new disk space. */
        keep(&kept, sizeof(kept));
}

static bool is_alive(const struct session *s, instant now)
{
        return s->token[0] && span_between((instant){s->used_us}, now).us < IDLE.us &&
               span_between((instant){s->begun_us}, now).us < LONGEST.us && people_mark(s->name) == s->mark;
}

struct session *session_begin(const char *name)
{
        struct session *s = &sessions[0];
        unsigned char random[32];
        instant now = instant_now();

        for (size_t i = 0; i < SESSIONS_MAX && is_alive(s, now); i++)
                if (!is_alive(&sessions[i], now) || sessions[i].used_us < s->used_us)
                        s = &sessions[i];
        *s = (struct session){.mark = people_mark(name), .begun_us = now.us, .used_us = now.us};
        randombytes_buf(random, sizeof(random));
        sodium_bin2hex(s->token, sizeof(s->token), random, sizeof(random));
        text_copy(s->name, sizeof(s->name), name);
        keep(s, sizeof(*s));
        return s;
}

struct session *session_find(const char *token)
{
        if (!token || strlen(token) != SESSION_TOKEN - 1)
                return NULL;
        for (size_t i = 0; i < SESSIONS_MAX; i++)
                if (sodium_memcmp(sessions[i].token, token, SESSION_TOKEN - 1) == 0)
                        return is_alive(&sessions[i], instant_now()) ? &sessions[i] : NULL;
        return NULL;
}

struct session *session_of(struct MHD_Connection *c)
{
        struct session *s = session_find(MHD_lookup_connection_value(c, MHD_COOKIE_KIND, cookie));

        /* Also accept the cookie name without a suffix, which earlier releases used, so that logins survive
         * an upgrade. */
        if (!s)
                s = session_find(MHD_lookup_connection_value(c, MHD_COOKIE_KIND, COOKIE));
        if (s) {
                s->used_us = instant_now().us;
                keep(&s->used_us, sizeof(s->used_us));
        }
        return s;
}

void session_end(struct session *s)
{
        sodium_memzero(s, sizeof(*s));
        keep(s, sizeof(*s));
}

void session_cookie(const struct session *s, char *text, size_t size)
{
        snprintf(text, size, "%s=%s; Path=/; Secure; HttpOnly; SameSite=Strict%s", cookie, s ? s->token : "",
                 s ? "" : "; Max-Age=0");
}
