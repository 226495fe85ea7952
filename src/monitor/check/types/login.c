/* The `ftp`, `smtp`, `imap`, `pop3` and `ldap` check types of haven-checker, implemented with libcurl. A
 * probe opens a session, logs in if a user is configured, sends one harmless command and closes the session
 * cleanly. */
#include "monitor/check/types/common/curl_loop.h"
#include "monitor/check/types/common/pattern_cache.h"

#include "base/compat/curl_compat.h"
#include "base/handle.h"
#include "base/text.h"

#include <errno.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ANSWER_MAX ((size_t)64 * 1024)
#define FILE_MAX   ((size_t)64 * 1024)
#define NUDGE_MS   20

/* URL schemes. Appending "s" selects TLS from the first byte. */
static const char *const schemes[CHECK_KINDS] = {[CHECK_FTP] = "ftp",
                                                 [CHECK_SMTP] = "smtp",
                                                 [CHECK_IMAP] = "imap",
                                                 [CHECK_POP3] = "pop3",
                                                 [CHECK_LDAP] = "ldap"};

/* The SASL mechanisms to fall back on if the server rejects a challenge-response login. Both send the
 * password itself. */
enum fallback { FALLBACK_NONE, FALLBACK_PLAIN, FALLBACK_LOGIN, FALLBACKS };

struct probe {
        struct curl_loop *loop;
        const struct config_check *check;
        CURL *easy;
        struct curl_slist *ends;
        struct loop_timer *nudge; /* Polls libcurl periodically. NULL unless needs_nudge() is true. */
        size_t bytes;             /* Size of the response so far. */
        bool greeted;             /* The first line was "+OK" (POP3). */
        /* The fallback mechanism that the server offers in addition to a challenge-response mechanism. */
        enum fallback offered;
        enum fallback used;
        char refusal[200]; /* The server's latest error line, or empty. */
        char *file;        /* The first FILE_MAX bytes of the FTP file, or NULL if nothing was fetched. */
        size_t file_bytes;
        char error[CURL_ERROR_SIZE];
        probe_done_fn *on_done;
        void *user;
};

/* Returns true if the probe opens an FTP data connection with TLS. That connection must resume the TLS
 * session of the control connection, or vsftpd refuses it. */
static bool has_data_in_tls(const struct config_check *c)
{
        return c->kind == CHECK_FTP && c->login.path != NULL && c->login.tls != LOGIN_TLS_NONE;
}

static void on_nudge(void *user)
{
        const struct probe *p = user;

        curl_loop_nudge(p->loop); /* This may end the probe. */
}

/* Returns true if this check must call libcurl periodically, instead of only when a socket is ready. libcurl
 * (seen with 7.88) can otherwise stall in two cases. With FTP over TLS, data that arrived in the same TLS
 * record as an earlier reply stays in OpenSSL's buffer while libcurl waits for the socket. With LDAP, libcurl
 * never checks again for a response that was not available at once. */
static bool needs_nudge(const struct config_check *c)
{
        return c->kind == CHECK_LDAP || has_data_in_tls(c);
}

static int nudge_start(struct probe *p, uv_loop_t *loop)
{
        if (!needs_nudge(p->check))
                return 0;
        p->nudge = loop_timer_new(loop, on_nudge, p);
        if (p->nudge == NULL)
                return -ENOMEM;
        loop_timer_start(p->nudge, span_ms(NUDGE_MS), span_ms(NUDGE_MS));
        return 0;
}

static void probe_free(struct probe *p)
{
        loop_timer_free(p->nudge);
        if (has_data_in_tls(p->check))
                curl_loop_forget(p->loop, p->easy);
        else
                curl_loop_return(p->loop, p->easy);
        curl_slist_free_all(p->ends);
        free(p->file);
        free(p);
}

/* Evaluates the file that was fetched by FTP, or its first FILE_MAX bytes. */
static void judge_file(const struct probe *p, struct ending *e)
{
        const char *expect = p->check->login.expect;

        *e = (struct ending){.reason = REASON_WORKS};
        ending_say(e, p->file_bytes == FILE_MAX ? "at least %zu bytes" : "%zu bytes", p->file_bytes);
        if (expect == NULL || pattern_matches(expect, p->file != NULL ? p->file : "", p->file_bytes))
                return;
        e->reason = REASON_MISMATCH;
        ending_say(e, "the first 64 KiB of %.*s do not match '%.*s'",
                   whole_letters(p->check->login.path, 100), p->check->login.path, whole_letters(expect, 100),
                   expect);
}

/* --- Login mechanisms --- */

/* For each fallback mechanism, the set of checks that must use it. libcurl tries only the strongest mechanism
 * that a server offers, such as CRAM-MD5. A server that stores password hashes rejects CRAM-MD5, so the probe
 * retries with PLAIN or LOGIN. The check is then added to this set, and its later probes use the working
 * mechanism at once. Otherwise every probe would cause a failed login, which can get this node locked out. */
static void *fallback_checks[FALLBACKS]; /* tsearch(3) trees of pointers to struct config_check. */

static int compare(const void *a, const void *b)
{
        return a < b ? -1 : a > b;
}

static void forget(void *shared, const struct config_check *check)
{
        for (int i = FALLBACK_PLAIN; i < FALLBACKS; i++)
                tdelete(check, &fallback_checks[i], compare);
}

static void use_fallback(struct probe *p, enum fallback mechanism)
{
        p->used = mechanism;
        curl_easy_setopt(p->easy, CURLOPT_LOGIN_OPTIONS,
                         mechanism == FALLBACK_PLAIN ? "AUTH=PLAIN" : "AUTH=LOGIN");
        curl_easy_setopt(p->easy, CURLOPT_SASL_IR, mechanism == FALLBACK_PLAIN ? 1L : 0L);
}

static bool names_mechanism(const char *line, const char *name)
{
        size_t n = strlen(name);

        for (const char *at = line; (at = strstr(at, name)) != NULL; at += n)
                if (at > line && strchr(" =", at[-1]) != NULL && strchr(" ]", at[n]) != NULL)
                        return true;
        return false;
}

/* Returns the fallback mechanism that a capability line offers alongside a challenge-response mechanism.
 * Examples of such lines are "250-AUTH CRAM-MD5 LOGIN", "* CAPABILITY IMAP4rev1 AUTH=PLAIN AUTH=CRAM-MD5" and
 * "SASL PLAIN SCRAM-SHA-1". */
static enum fallback offered_fallback(const char *line)
{
        if ((strstr(line, "AUTH") == NULL && strstr(line, "SASL") == NULL) ||
            (strstr(line, "MD5") == NULL && strstr(line, "SCRAM") == NULL && strstr(line, "NTLM") == NULL))
                return FALLBACK_NONE;
        if (names_mechanism(line, "PLAIN"))
                return FALLBACK_PLAIN;
        return names_mechanism(line, "LOGIN") ? FALLBACK_LOGIN : FALLBACK_NONE;
}

/* --- Server responses --- */

/* Returns true for an error line, such as "-ERR busy", "421 too many connections" or "A002 NO login
 * failed". */
static bool is_refusal(const char *line)
{
        const char *word = strchr(line, ' ');

        return strncmp(line, "-ERR", 4) == 0 ||
               (strlen(line) > 4 && (line[0] == '4' || line[0] == '5') && line[3] == ' ') ||
               (word != NULL && (strncmp(word, " NO ", 4) == 0 || strncmp(word, " BAD ", 5) == 0 ||
                                 strncmp(word, " BYE ", 5) == 0));
}

/* Receives the server's responses. Limits their total size, and records only the greeting, errors and the
 * offered login mechanisms. */
static size_t on_bytes(char *bytes, size_t size, size_t n, void *user)
{
        struct probe *p = user;
        char line[sizeof(p->refusal)];

        snprintf(line, sizeof(line), "%.*s", (int)n, bytes);
        line[strcspn(line, "\r\n")] = '\0';
        if (p->bytes == 0)
                p->greeted = strncmp(line, "+OK", 3) == 0;
        if (is_refusal(line))
                text_copy(p->refusal, sizeof(p->refusal), line);
        if (offered_fallback(line) != FALLBACK_NONE)
                p->offered = offered_fallback(line);
        p->bytes += size * n;
        return p->bytes > ANSWER_MAX ? 0 : size * n;
}

static void judge(struct probe *p, CURLcode code, struct ending *e)
{
        enum check_kind kind = p->check->kind;

        curl_ending(p->easy, code, p->error, e);
        if (code == CURLE_WRITE_ERROR && p->bytes > ANSWER_MAX)
                ending_say(e, "more than %zu KiB", ANSWER_MAX / 1024);
        else if (code == CURLE_LDAP_CANNOT_BIND)
                e->reason = REASON_DENIED;
        else if (code == CURLE_LDAP_SEARCH_FAILED)
                /* The message keeps the server's text, such as "No such object". */
                e->reason = REASON_MISMATCH;
        else if (code == CURLE_OK && kind == CHECK_LDAP && p->bytes == 0)
                e->reason = REASON_MISSING;
        else if (kind == CHECK_POP3 && code == CURLE_WEIRD_SERVER_REPLY && p->greeted)
                /* The POP3 server has sent a valid greeting but rejected the CAPA command. RFC 1939 does not
                 * require CAPA, so the server counts as working. */
                *e = (struct ending){.reason = REASON_WORKS};
        else if (p->check->login.path != NULL && (code == CURLE_OK || p->file_bytes == FILE_MAX))
                judge_file(p, e);
        else if (code == CURLE_WRITE_ERROR)
                *e = (struct ending){.reason = REASON_LOCAL, .detail = ENOMEM};
        else if (p->refusal[0] != '\0' && (e->reason == REASON_DENIED || e->reason == REASON_BAD_ANSWER))
                ending_say(e, "%s", p->refusal);
}

static void on_over(void *user, CURL *easy, CURLcode code)
{
        struct probe *p = user;
        probe_done_fn *on_done = p->on_done;
        void *look = p->user;
        struct ending ending = {0};

        if (code == CURLE_LOGIN_DENIED && p->offered != FALLBACK_NONE && p->used == FALLBACK_NONE) {
                use_fallback(p, p->offered);
                if (curl_loop_begin(p->loop, easy, on_over, p) == 0)
                        return; /* Retry within the remaining timeout. */
        }
        if (code == CURLE_OK && p->used != FALLBACK_NONE)
                tsearch(p->check, &fallback_checks[p->used], compare);
        judge(p, code, &ending);
        if (ending.reason == REASON_WORKS && p->check->login.days > 0)
                curl_judge_certificate(easy, p->check->login.days, &ending);
        probe_free(p);
        on_done(look, &ending);
}

/* Stores the first FILE_MAX bytes of an FTP file. Aborts the transfer as soon as the buffer is full, rather
 * than when it overflows, because a stalled server might never send another byte. */
static size_t on_file(char *bytes, size_t size, size_t n, void *user)
{
        struct probe *p = user;
        size_t room = FILE_MAX - p->file_bytes, take = n < room ? n : room;

        if (p->file == NULL)
                p->file = malloc(FILE_MAX + 1);
        if (p->file == NULL)
                return 0;
        memcpy(p->file + p->file_bytes, bytes, take);
        p->file_bytes += take;
        p->file[p->file_bytes] = '\0';
        return p->file_bytes == FILE_MAX ? 0 : n;
}

/* Returns the part of the URL that the user has configured as free text (an LDAP entry or a file name), or
 * NULL. */
static const char *place_of(const struct config_check *c)
{
        return c->kind == CHECK_LDAP ? c->login.base : c->kind == CHECK_FTP ? c->login.path : NULL;
}

/* Sets a URL such as "ldap://127.0.0.1:389/cn%3Da?objectClass?base". The entry or file name is
 * percent-encoded. */
static bool set_url(struct probe *p)
{
        const struct config_check *c = p->check;
        bool at_once = c->login.tls == LOGIN_TLS_TLS;
        char url[1280], ip[IP_TEXT], *place = NULL;
        int n;

        const char *host = c->login.name != NULL ? c->login.name
                           : c->host != NULL     ? c->host
                                                 : ip_format(&c->ip, ip);
        if (place_of(c) != NULL) {
                place = curl_easy_escape(p->easy, place_of(c), 0);
                if (place == NULL)
                        return false;
        }
        n = snprintf(url, sizeof(url),
                     strchr(host, ':') != NULL ? "%s%s://[%s]:%u/%s%s" : "%s%s://%s:%u/%s%s",
                     schemes[c->kind], at_once ? "s" : "", host, c->port, place == NULL ? "" : place,
                     c->kind == CHECK_LDAP ? "?objectClass?base" : "");
        curl_free(place);
        if (n >= (int)sizeof(url))
                return false;
        return curl_easy_setopt(p->easy, CURLOPT_URL, url) == CURLE_OK;
}

static void set_command(struct probe *p)
{
        CURL *e = p->easy;

        switch (p->check->kind) {
        case CHECK_FTP:
                if (p->check->login.path == NULL)
                        curl_easy_setopt(e, CURLOPT_NOBODY, 1L);
                /* Request the file by its full path, without CWD, and let the server interpret any "/". */
                curl_easy_setopt(e, CURLOPT_FTP_FILEMETHOD, (long)CURLFTPMETHOD_NOCWD);
                break;
        case CHECK_SMTP:
        case CHECK_IMAP: curl_easy_setopt(e, CURLOPT_CUSTOMREQUEST, "NOOP"); break;
        case CHECK_POP3: curl_easy_setopt(e, CURLOPT_CUSTOMREQUEST, "CAPA"); break;
        default: break;
        }
}

static void set_options(struct probe *p)
{
        const struct check_login *login = &p->check->login;
        CURL *e = p->easy;

        curl_easy_setopt(e, CURLOPT_ERRORBUFFER, p->error);
        curl_easy_setopt(e, CURL_OPTION_PROTOCOLS,
                         CURL_PROTOCOLS("ftp,ftps,smtp,smtps,imap,imaps,pop3,pop3s,ldap,ldaps",
                                        CURLPROTO_FTP | CURLPROTO_FTPS | CURLPROTO_SMTP | CURLPROTO_SMTPS |
                                                CURLPROTO_IMAP | CURLPROTO_IMAPS | CURLPROTO_POP3 |
                                                CURLPROTO_POP3S | CURLPROTO_LDAP | CURLPROTO_LDAPS));
        curl_easy_setopt(e, CURLOPT_USE_SSL,
                         (long)(login->tls == LOGIN_TLS_NONE ? CURLUSESSL_NONE : CURLUSESSL_ALL));
        curl_set_trust(e, login->verify, login->ca);
        curl_easy_setopt(e, CURLOPT_CERTINFO, login->days > 0 ? 1L : 0L);
        if (login->user != NULL) {
                curl_easy_setopt(e, CURLOPT_USERNAME, login->user);
                curl_easy_setopt(e, CURLOPT_PASSWORD, login->password == NULL ? "" : login->password);
        }
        for (enum fallback i = FALLBACK_PLAIN; i < FALLBACKS; i++)
                if (tfind(p->check, &fallback_checks[i], compare) != NULL)
                        use_fallback(p, i);
        curl_easy_setopt(e, CURLOPT_SSL_SESSIONID_CACHE, has_data_in_tls(p->check) ? 1L : 0L);
        curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, login->path != NULL ? on_file : on_bytes);
        curl_easy_setopt(e, CURLOPT_WRITEDATA, p);
        curl_easy_setopt(e, CURLOPT_HEADERFUNCTION, on_bytes);
        curl_easy_setopt(e, CURLOPT_HEADERDATA, p);
}

static int begin(void *shared, const struct probe_house *house, const struct config_check *check,
                 probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        static const struct ip as_it_is;
        bool is_named = check->host != NULL || check->login.name != NULL;
        struct probe *p = calloc(1, sizeof(*p));
        int r = -ENOMEM;

        if (p == NULL)
                return -ENOMEM;
        p->loop = shared;
        p->check = check;
        p->on_done = on_done;
        p->user = user;
        p->easy = curl_loop_borrow(p->loop);
        if (p->easy != NULL && set_url(p)) {
                set_options(p);
                set_command(p);
                p->ends = curl_set_ends(p->easy, &check->source, is_named ? &check->ip : &as_it_is);
                r = nudge_start(p, house->loop);
                if (r == 0)
                        r = curl_loop_begin(p->loop, p->easy, on_over, p);
        }
        if (r != 0) {
                probe_free(p);
                return r;
        }
        *ret_probe = p;
        return 0;
}

static bool connects(const struct probe *p)
{
        return curl_progress(p->easy) == REASON_NO_CONNECTION;
}

static void cut(struct probe *p, struct ending *ret_ending)
{
        ret_ending->reason = curl_progress(p->easy);
        probe_free(p);
}

#define LOGIN_KIND                                                                                           \
        {                                                                                                    \
                .open = curl_room_open, .close = curl_room_close, .begin = begin, .cut = cut,                \
                .connects = connects, .forget = forget                                                       \
        }

PROBE_EXPORT extern const struct probe_kind probe_ftp, probe_smtp, probe_imap, probe_pop3, probe_ldap;
const struct probe_kind probe_ftp = LOGIN_KIND;
const struct probe_kind probe_smtp = LOGIN_KIND;
const struct probe_kind probe_imap = LOGIN_KIND;
const struct probe_kind probe_pop3 = LOGIN_KIND;
const struct probe_kind probe_ldap = LOGIN_KIND;
