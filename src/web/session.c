#include "web/session.h"

#include "base/file.h"
#include "base/instant.h"
#include "base/log.h"
#include "base/text.h"
#include "main/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SESSIONS_MAX 64
#define IDLE         span_s(3600L)
#define LONGEST      span_s(12 * 3600L)
#define COOKIE       "__Host-haven" /* such a name is taken over TLS alone, from this very host */
#define BOOT         "/proc/sys/kernel/random/boot_id"

/* All of it stands in a file, too, so that the next haven-web goes on with it. */
static struct kept {
        char format[8];
        char boot[40]; /* times are counted from it */
        struct session session[SESSIONS_MAX];
} kept = {.format = "logins1"};
static struct session *const sessions = kept.session;
/* Each server has its own cookie, because one reverse proxy can offer several nodes under one host name. */
static char cookie[32] = COOKIE;
static char path[PATH_SIZE];
static int file = -1; /* -1: they end with this process */

/* What cannot be kept must not come back, either: somebody may have logged out meanwhile. */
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

        errno = ENOSPC; /* where only some of it is written */
        if (file != -1 && pwrite(file, part, n, at) != (ssize_t)n)
                give_up(errno);
}

void session_open(const char *run_dir)
{
        static struct kept before;

        snprintf(path, sizeof(path), "%s/" PATH_LOGINS, run_dir);
        if (file_read(BOOT, kept.boot, sizeof(kept.boot) - 1) > 0)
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
        keep(&kept, sizeof(kept)); /* whole: what is written over later needs no room */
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

        if (!s) /* a login from before an upgrade */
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
