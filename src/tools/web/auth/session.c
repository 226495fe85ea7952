/* The table of login sessions in haven-web, and its copy in a file, which preserves the sessions across a
 * restart. */
#include "tools/web/auth/session.h"

#include "base/instant.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/system/boot_id.h"
#include "base/text.h"
#include "state/paths.h"
#include "tools/web/auth/accounts_format.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SESSIONS_MAX    64
#define IDLE_TIMEOUT    span_s(3600L)
#define SESSION_MAX_AGE span_s(12 * 3600L)
/* The base of the cookie name. Browsers accept a cookie whose name begins with "__Host-" only over TLS, and
 * only for this exact host. */
#define COOKIE_BASE_NAME "__Host-haven"

/* The session table. It is also written to a file, from which the next haven-web restores it. */
static struct session_store {
        char format[8];
        /* the kernel's boot ID; sessions from another boot are discarded, because their timestamps count from
         * boot */
        char boot_id[40];
        struct web_session session[SESSIONS_MAX];
} store = {.format = "logins1"};
static struct web_session *const sessions = store.session;
/* The name of the session cookie. web_sessions_load() appends a suffix that is unique to this node, because a
 * reverse proxy can serve several nodes under one host name, and their cookies must not overwrite each
 * other. */
static char cookie_name[32] = COOKIE_BASE_NAME;
static char session_file_path[PATH_SIZE];
static int session_file_fd = -1; /* -1 if sessions are not saved, and so end with this process */

/* Stops saving login sessions after an I/O error, and empties the session file. An outdated file must not be
 * restored, because a user may have logged out in the meantime. */
static void stop_saving_sessions(int error)
{
        log_warning("web: cannot save sessions in %s: %s; users must log in again after haven-web "
                    "restarts",
                    session_file_path, strerror(error));
        if (session_file_fd != -1 && (ftruncate(session_file_fd, 0) == -1 || close(session_file_fd) == -1))
                log_error(
                        "web: cannot clear %s: %s; delete the file, because it might still contain the sessions of users who have logged out",
                        session_file_path, strerror(errno));
        session_file_fd = -1;
}

static void save_session_store_range(const void *part, size_t n)
{
        off_t at = (const char *)part - (const char *)&store;

        errno = ENOSPC; /* A short write does not set errno, so preset it to report a full disk. */
        if (session_file_fd != -1 && pwrite(session_file_fd, part, n, at) != (ssize_t)n)
                stop_saving_sessions(errno);
}

void web_sessions_load(const char *run_dir)
{
        static struct session_store before;

        snprintf(session_file_path, sizeof(session_file_path), "%s/" PATH_LOGINS, run_dir);
        if (boot_id_read(store.boot_id) > 0)
                session_file_fd = open(session_file_path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        text_format(cookie_name, sizeof(cookie_name), COOKIE_BASE_NAME "-%08x",
                    text_hash(store.boot_id) ^ text_hash(run_dir));
        if (session_file_fd == -1) {
                stop_saving_sessions(errno);
                return;
        }
        if (pread(session_file_fd, &before, sizeof(before), 0) == (ssize_t)sizeof(before) &&
            strncmp(before.format, store.format, sizeof(store.format)) == 0 &&
            strncmp(before.boot_id, store.boot_id, sizeof(store.boot_id)) == 0)
                store = before;
        for (size_t i = 0; i < SESSIONS_MAX; i++)
                sessions[i].token[sizeof(sessions[i].token) - 1] =
                        sessions[i].name[WEB_ACCOUNT_NAME_SIZE - 1] = '\0';
        /* Write the whole file now, so that later updates need no new disk space. */
        save_session_store_range(&store, sizeof(store));
}

static bool is_session_valid(const struct web_session *s, instant now)
{
        return s->token[0] && span_between((instant){s->last_used_us}, now).us < IDLE_TIMEOUT.us &&
               span_between((instant){s->created_us}, now).us < SESSION_MAX_AGE.us &&
               web_account_fingerprint(s->name) == s->fingerprint;
}

struct web_session *web_session_create(const char *name)
{
        struct web_session *s = &sessions[0];
        unsigned char random[32];
        instant now = instant_now();

        for (size_t i = 0; i < SESSIONS_MAX && is_session_valid(s, now); i++)
                if (!is_session_valid(&sessions[i], now) || sessions[i].last_used_us < s->last_used_us)
                        s = &sessions[i];
        *s = (struct web_session){
                .fingerprint = web_account_fingerprint(name), .created_us = now.us, .last_used_us = now.us};
        randombytes_buf(random, sizeof(random));
        sodium_bin2hex(s->token, sizeof(s->token), random, sizeof(random));
        text_copy(s->name, sizeof(s->name), name);
        save_session_store_range(s, sizeof(*s));
        return s;
}

struct web_session *web_session_find(const char *token)
{
        if (!token || strlen(token) != SESSION_TOKEN_SIZE - 1)
                return nullptr;
        for (size_t i = 0; i < SESSIONS_MAX; i++)
                if (sodium_memcmp(sessions[i].token, token, SESSION_TOKEN_SIZE - 1) == 0)
                        return is_session_valid(&sessions[i], instant_now()) ? &sessions[i] : nullptr;
        return nullptr;
}

/* Returns the session that the request's cookie names, and restarts its idle timeout. Returns NULL if there
 * is none, or if it has expired. */
static struct web_session *web_session_from_request(struct MHD_Connection *c)
{
        struct web_session *s =
                web_session_find(MHD_lookup_connection_value(c, MHD_COOKIE_KIND, cookie_name));

        if (s) {
                s->last_used_us = instant_now().us;
                save_session_store_range(&s->last_used_us, sizeof(s->last_used_us));
        }
        return s;
}

void web_session_destroy(struct web_session *s)
{
        sodium_memzero(s, sizeof(*s));
        save_session_store_range(s, sizeof(*s));
}

void web_session_format_cookie(const struct web_session *s, char *text, size_t size)
{
        snprintf(text, size, "%s=%s; Path=/; Secure; HttpOnly; SameSite=Strict%s", cookie_name,
                 s ? s->token : "", s ? "" : "; Max-Age=0");
}

/* --- Authenticating a request --- */

#define LOG_LINES_PER_SECOND_MAX 5

/* Returns the API token of the request, or NULL. A bearer token without haven's prefix is ignored, because a
 * single sign-on proxy may forward a token of its own. */
static const char *get_api_token(struct MHD_Connection *c)
{
        const char *value = MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Authorization");

        if (!value || strncasecmp(value, "Bearer ", 7) != 0)
                return nullptr;
        value += 7 + strspn(value + 7, " ");
        return text_starts_with(value, ACCOUNT_TOKEN_PREFIX) ? value : nullptr;
}

/* Logs a rejected token, with a rate limit. Unlike a wrong password, a wrong token is rejected without any
 * delay, so a client could otherwise flood the log. */
static void log_rejected_token(const struct web_client *client, const char *why)
{
        static instant period_end;
        static int logged;
        instant now = instant_now();

        if (instant_reached(now, period_end)) {
                period_end = instant_add(now, span_s(1));
                logged = 0;
        }
        if (logged < LOG_LINES_PER_SECOND_MAX) {
                logged++;
                log_warning("web: failed login from %s: %s", client->address, why);
        }
}

struct web_identity web_authenticate(struct MHD_Connection *c, const struct web_client *client)
{
        struct web_identity id = {.error = nullptr};
        const char *token = get_api_token(c);

        if (token) {
                const char *name = client->secure ? web_account_find_by_token(token) : nullptr;
                if (name)
                        text_copy(id.name, sizeof(id.name), name);
                else
                        id.error = client->secure ? "unknown API token"
                                                  : "an API token is accepted only over HTTPS";
        } else if (client->secure) {
                const struct web_session *s = web_session_from_request(c);
                text_copy(id.name, sizeof(id.name), s ? s->name : "");
                text_copy(id.session, sizeof(id.session), s ? s->token : "");
        }
        if (id.error)
                log_rejected_token(client, id.error);
        id.fingerprint = web_account_fingerprint(id.name);
        return id;
}

bool web_identity_is_valid(const struct web_identity *id)
{
        return id->fingerprint != 0 && web_account_fingerprint(id->name) == id->fingerprint &&
               (!id->session[0] || web_session_find(id->session));
}
