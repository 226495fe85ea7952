/* The `ftp`, `smtp`, `imap`, `pop3` and `ldap` check types of haven-checker, implemented with libcurl. A
 * probe opens a session, logs in if a user is configured, sends one harmless command and closes the session
 * cleanly. */
#include "base/handle.h"
#include "base/parse.h"
#include "base/text.h"
#include "monitor/check/types/common/curl_loop.h"
#include "monitor/check/types/common/pattern_cache.h"

#include <errno.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RESPONSE_SIZE_MAX ((size_t)64 * 1024)
#define FTP_FILE_SIZE_MAX ((size_t)64 * 1024)
#define POLL_INTERVAL_MS  20

/* The URL scheme of each check type. An appended "s", as in "imaps", selects implicit TLS instead of
 * STARTTLS. */
static const char *const schemes[CHECK_TYPE_COUNT] = {[CHECK_FTP] = "ftp",
                                                      [CHECK_SMTP] = "smtp",
                                                      [CHECK_IMAP] = "imap",
                                                      [CHECK_POP3] = "pop3",
                                                      [CHECK_LDAP] = "ldap"};

/* The SASL mechanisms to fall back on if the server rejects a challenge-response login. Both send the
 * password itself. */
enum sasl_fallback { FALLBACK_NONE, FALLBACK_PLAIN, FALLBACK_LOGIN, FALLBACK_COUNT };

struct probe {
        struct probe_curl_loop *loop;
        const struct config_check *check;
        CURL *easy;
        struct curl_slist *connect_to;
        /* Polls libcurl periodically. NULL unless needs_periodic_polling() is true. */
        struct loop_timer *poll_timer;
        size_t bytes; /* Size of the response so far. */
        bool greeted; /* The first line was "+OK" (POP3). */
        /* PLAIN or LOGIN if the server offers it besides a challenge-response mechanism such as CRAM-MD5;
         * otherwise FALLBACK_NONE. */
        enum sasl_fallback offered;
        enum sasl_fallback used;
        char error_line[200]; /* The server's latest error line, or empty. */
        char *file; /* The first FTP_FILE_SIZE_MAX bytes of the FTP file, or NULL if nothing was fetched. */
        size_t file_bytes;
        char error[CURL_ERROR_SIZE];
        probe_done_fn *on_done;
        void *user;
};

/* Returns true if the probe opens an FTP data connection with TLS. That connection must resume the TLS
 * session of the control connection, or vsftpd refuses it. */
static bool uses_tls_data_connection(const struct config_check *c)
{
        return c->type == CHECK_FTP && c->login.path != nullptr && c->login.tls != LOGIN_TLS_NONE;
}

static void on_poll_timer(void *user)
{
        const struct probe *p = user;

        probe_curl_perform(p->loop); /* This call may finish the probe and free `p`. */
}

/* Returns true if this check must call libcurl periodically, instead of only when a socket is ready. libcurl
 * (seen with 7.88) can otherwise stall in two cases. With FTP over TLS, data that arrived in the same TLS
 * record as an earlier reply stays in OpenSSL's buffer while libcurl waits for the socket. With LDAP, libcurl
 * never checks again for a response that was not available at once. */
static bool needs_periodic_polling(const struct config_check *c)
{
        return c->type == CHECK_LDAP || uses_tls_data_connection(c);
}

static int start_poll_timer(struct probe *p, uv_loop_t *loop)
{
        if (!needs_periodic_polling(p->check))
                return 0;
        p->poll_timer = loop_timer_new(loop, on_poll_timer, p);
        if (p->poll_timer == nullptr)
                return -ENOMEM;
        loop_timer_start(p->poll_timer, span_ms(POLL_INTERVAL_MS), span_ms(POLL_INTERVAL_MS));
        return 0;
}

static void probe_free(struct probe *p)
{
        loop_timer_free(p->poll_timer);
        if (uses_tls_data_connection(p->check))
                probe_curl_destroy_handle(p->loop, p->easy);
        else
                probe_curl_release_handle(p->loop, p->easy);
        curl_slist_free_all(p->connect_to);
        free(p->file);
        free(p);
}

/* Evaluates the file that was fetched by FTP, or its first FTP_FILE_SIZE_MAX bytes. */
static void evaluate_ftp_file(const struct probe *p, struct probe_result *result)
{
        const char *expect = p->check->login.expect;

        *result = (struct probe_result){.reason = REASON_OK};
        probe_set_message(result, p->file_bytes == FTP_FILE_SIZE_MAX ? "at least %zu bytes" : "%zu bytes",
                          p->file_bytes);
        if (expect == nullptr || pattern_matches(expect, p->file != nullptr ? p->file : "", p->file_bytes))
                return;
        result->reason = REASON_MISMATCH;
        probe_set_message(result, "the first 64 KiB of %.*s do not match '%.*s'",
                          probe_utf8_prefix_length(p->check->login.path, 100), p->check->login.path,
                          probe_utf8_prefix_length(expect, 100), expect);
}

/* --- Login mechanisms --- */

/* For each SASL fallback mechanism, the set of checks that must use it. libcurl tries only the strongest
 * mechanism that a server offers, such as CRAM-MD5. A server that stores password hashes rejects CRAM-MD5, so
 * the probe retries with PLAIN or LOGIN. The check is then added to this set, and its later probes use the
 * working mechanism at once. Otherwise every probe would cause a failed login, which can get this node locked
 * out. */
static void *fallback_checks[FALLBACK_COUNT]; /* tsearch(3) trees of pointers to struct config_check. */

static int compare_pointers(const void *a, const void *b)
{
        return a < b ? -1 : a > b;
}

static void clear_sasl_fallback(void *shared, const struct config_check *check)
{
        for (int i = FALLBACK_PLAIN; i < FALLBACK_COUNT; i++)
                tdelete(check, &fallback_checks[i], compare_pointers);
}

static void use_sasl_fallback(struct probe *p, enum sasl_fallback mechanism)
{
        p->used = mechanism;
        curl_easy_setopt(p->easy, CURLOPT_LOGIN_OPTIONS,
                         mechanism == FALLBACK_PLAIN ? "AUTH=PLAIN" : "AUTH=LOGIN");
        curl_easy_setopt(p->easy, CURLOPT_SASL_IR, mechanism == FALLBACK_PLAIN ? 1L : 0L);
}

static bool line_has_mechanism(const char *line, const char *name)
{
        size_t n = strlen(name);

        for (const char *at = line; (at = strstr(at, name)) != nullptr; at += n)
                if (at > line && strchr(" =", at[-1]) != nullptr && strchr(" ]", at[n]) != nullptr)
                        return true;
        return false;
}

/* Returns the SASL mechanism (PLAIN or LOGIN) to fall back on, if the server's capability line offers one
 * alongside a challenge-response mechanism. Examples of such lines are "250-AUTH CRAM-MD5 LOGIN", "*
 * CAPABILITY IMAP4rev1 AUTH=PLAIN AUTH=CRAM-MD5" and "SASL PLAIN SCRAM-SHA-1". */
static enum sasl_fallback find_offered_sasl_fallback(const char *line)
{
        if ((strstr(line, "AUTH") == nullptr && strstr(line, "SASL") == nullptr) ||
            (strstr(line, "MD5") == nullptr && strstr(line, "SCRAM") == nullptr &&
             strstr(line, "NTLM") == nullptr))
                return FALLBACK_NONE;
        if (line_has_mechanism(line, "PLAIN"))
                return FALLBACK_PLAIN;
        return line_has_mechanism(line, "LOGIN") ? FALLBACK_LOGIN : FALLBACK_NONE;
}

/* --- Server responses --- */

/* Returns true for an error line, such as "-ERR busy", "421 too many connections" or "A002 NO login
 * failed". */
static bool is_error_line(const char *line)
{
        const char *word = strchr(line, ' ');

        return text_starts_with(line, "-ERR") ||
               (strlen(line) > 4 && (line[0] == '4' || line[0] == '5') && line[3] == ' ') ||
               (word != nullptr && (text_starts_with(word, " NO ") || text_starts_with(word, " BAD ") ||
                                    text_starts_with(word, " BYE ")));
}

/* Receives the server's responses. Limits their total size, and records only the greeting, errors and the
 * offered login mechanisms. */
static size_t on_server_response(char *bytes, size_t size, size_t n, void *user)
{
        struct probe *p = user;
        char line[sizeof(p->error_line)];

        snprintf(line, sizeof(line), "%.*s", (int)n, bytes);
        line[strcspn(line, "\r\n")] = '\0';
        if (p->bytes == 0)
                p->greeted = text_starts_with(line, "+OK");
        if (is_error_line(line))
                text_copy(p->error_line, sizeof(p->error_line), line);
        if (find_offered_sasl_fallback(line) != FALLBACK_NONE)
                p->offered = find_offered_sasl_fallback(line);
        p->bytes += size * n;
        return p->bytes > RESPONSE_SIZE_MAX ? 0 : size * n;
}

static void set_result_from_curl_code(struct probe *p, CURLcode code, struct probe_result *result)
{
        enum check_type kind = p->check->type;

        probe_curl_convert_result(p->easy, code, p->error, result);
        if (code == CURLE_WRITE_ERROR && p->bytes > RESPONSE_SIZE_MAX)
                probe_set_message(result, "more than %zu KiB", RESPONSE_SIZE_MAX / 1024);
        else if (code == CURLE_LDAP_CANNOT_BIND)
                result->reason = REASON_DENIED;
        else if (code == CURLE_LDAP_SEARCH_FAILED)
                /* Change only the reason code. The result's message already has the server's text, such as
                 * "No such object". */
                result->reason = REASON_MISMATCH;
        else if (code == CURLE_OK && kind == CHECK_LDAP && p->bytes == 0)
                result->reason = REASON_MISSING;
        else if (kind == CHECK_POP3 && code == CURLE_WEIRD_SERVER_REPLY && p->greeted)
                /* The POP3 server has sent a valid greeting but rejected the CAPA command. RFC 1939 does not
                 * require CAPA, so the server counts as working. */
                *result = (struct probe_result){.reason = REASON_OK};
        else if (p->check->login.path != nullptr && (code == CURLE_OK || p->file_bytes == FTP_FILE_SIZE_MAX))
                evaluate_ftp_file(p, result);
        else if (code == CURLE_WRITE_ERROR)
                *result = (struct probe_result){.reason = REASON_LOCAL_ERROR, .detail = ENOMEM};
        else if (p->error_line[0] != '\0' &&
                 (result->reason == REASON_DENIED || result->reason == REASON_BAD_RESPONSE))
                probe_set_message(result, "%s", p->error_line);
}

static void on_transfer_done(void *user, CURL *easy, CURLcode code)
{
        struct probe *p = user;
        probe_done_fn *on_done = p->on_done;
        void *callback_user = p->user;
        struct probe_result result = {0};

        if (code == CURLE_LOGIN_DENIED && p->offered != FALLBACK_NONE && p->used == FALLBACK_NONE) {
                use_sasl_fallback(p, p->offered);
                if (probe_curl_start_transfer(p->loop, easy, on_transfer_done, p) == 0)
                        /* The login is being retried with the fallback mechanism, within the remaining
                         * timeout. */
                        return;
        }
        if (code == CURLE_OK && p->used != FALLBACK_NONE)
                tsearch(p->check, &fallback_checks[p->used], compare_pointers);
        set_result_from_curl_code(p, code, &result);
        if (result.reason == REASON_OK && p->check->login.days > 0)
                probe_curl_check_cert_expiry(easy, p->check->login.days, &result);
        probe_free(p);
        on_done(callback_user, &result);
}

/* Stores the first FTP_FILE_SIZE_MAX bytes of an FTP file. Aborts the transfer as soon as the buffer is full,
 * rather than when it overflows, because a stalled server might never send another byte. */
static size_t on_file_data(char *bytes, size_t size, size_t n, void *user)
{
        struct probe *p = user;
        size_t capacity = FTP_FILE_SIZE_MAX - p->file_bytes, take = n < capacity ? n : capacity;

        if (p->file == nullptr)
                p->file = malloc(FTP_FILE_SIZE_MAX + 1);
        if (p->file == nullptr)
                return 0;
        memcpy(p->file + p->file_bytes, bytes, take);
        p->file_bytes += take;
        p->file[p->file_bytes] = '\0';
        return p->file_bytes == FTP_FILE_SIZE_MAX ? 0 : n;
}

/* Returns the part of the URL that the user has configured as free text (an LDAP entry or a file name), or
 * NULL. */
static const char *get_url_path(const struct config_check *c)
{
        return c->type == CHECK_LDAP ? c->login.base : c->type == CHECK_FTP ? c->login.path : nullptr;
}

/* Sets a URL such as "ldap://127.0.0.1:389/cn%3Da?objectClass?base". The entry or file name is
 * percent-encoded. */
static bool set_url(struct probe *p)
{
        const struct config_check *c = p->check;
        bool at_once = c->login.tls == LOGIN_TLS_TLS;
        char url[1280], ip[IP_TEXT_SIZE], *place = nullptr;
        int n;

        const char *host = c->login.name != nullptr ? c->login.name
                           : c->host != nullptr     ? c->host
                                                    : ip_format(&c->ip, ip);
        if (get_url_path(c) != nullptr) {
                place = curl_easy_escape(p->easy, get_url_path(c), 0);
                if (place == nullptr)
                        return false;
        }
        n = snprintf(url, sizeof(url),
                     strchr(host, ':') != nullptr ? "%s%s://[%s]:%u/%s%s" : "%s%s://%s:%u/%s%s",
                     schemes[c->type], at_once ? "s" : "", host, c->port, place == nullptr ? "" : place,
                     c->type == CHECK_LDAP ? "?objectClass?base" : "");
        curl_free(place);
        if (n >= (int)sizeof(url))
                return false;
        return curl_easy_setopt(p->easy, CURLOPT_URL, url) == CURLE_OK;
}

static void set_protocol_test_command(struct probe *p)
{
        CURL *e = p->easy;

        switch (p->check->type) {
        case CHECK_FTP:
                if (p->check->login.path == nullptr)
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

static void set_curl_options(struct probe *p)
{
        const struct check_login *login = &p->check->login;
        CURL *e = p->easy;

        curl_easy_setopt(e, CURLOPT_ERRORBUFFER, p->error);
        curl_easy_setopt(e, CURLOPT_PROTOCOLS_STR, "ftp,ftps,smtp,smtps,imap,imaps,pop3,pop3s,ldap,ldaps");
        curl_easy_setopt(e, CURLOPT_USE_SSL,
                         (long)(login->tls == LOGIN_TLS_NONE ? CURLUSESSL_NONE : CURLUSESSL_ALL));
        probe_curl_set_tls_verify(e, login->verify, login->ca);
        curl_easy_setopt(e, CURLOPT_CERTINFO, login->days > 0 ? 1L : 0L);
        if (login->user != nullptr) {
                curl_easy_setopt(e, CURLOPT_USERNAME, login->user);
                curl_easy_setopt(e, CURLOPT_PASSWORD, login->password == nullptr ? "" : login->password);
        }
        for (enum sasl_fallback i = FALLBACK_PLAIN; i < FALLBACK_COUNT; i++)
                if (tfind(p->check, &fallback_checks[i], compare_pointers) != nullptr)
                        use_sasl_fallback(p, i);
        curl_easy_setopt(e, CURLOPT_SSL_SESSIONID_CACHE, uses_tls_data_connection(p->check) ? 1L : 0L);
        curl_easy_setopt(e, CURLOPT_WRITEFUNCTION,
                         login->path != nullptr ? on_file_data : on_server_response);
        curl_easy_setopt(e, CURLOPT_WRITEDATA, p);
        curl_easy_setopt(e, CURLOPT_HEADERFUNCTION, on_server_response);
        curl_easy_setopt(e, CURLOPT_HEADERDATA, p);
}

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        static const struct ip as_it_is;
        bool is_named = check->host != nullptr || check->login.name != nullptr;
        struct probe *p = calloc(1, sizeof(*p));
        int r = -ENOMEM;

        if (p == nullptr)
                return -ENOMEM;
        p->loop = shared;
        p->check = check;
        p->on_done = on_done;
        p->user = user;
        p->easy = probe_curl_acquire_handle(p->loop);
        if (p->easy != nullptr && set_url(p)) {
                set_curl_options(p);
                set_protocol_test_command(p);
                p->connect_to =
                        probe_curl_set_addresses(p->easy, &check->source, is_named ? &check->ip : &as_it_is);
                r = start_poll_timer(p, context->loop);
                if (r == 0)
                        r = probe_curl_start_transfer(p->loop, p->easy, on_transfer_done, p);
        }
        if (r != 0) {
                probe_free(p);
                return r;
        }
        *ret_probe = p;
        return 0;
}

static bool is_probe_connecting(const struct probe *p)
{
        return probe_curl_timeout_reason(p->easy) == REASON_CONNECT_TIMEOUT;
}

static void abort_probe(struct probe *p, struct probe_result *ret_result)
{
        ret_result->reason = probe_curl_timeout_reason(p->easy);
        probe_free(p);
}

#define LOGIN_PROBE_OPS                                                                                      \
        {.open = probe_curl_open,                                                                            \
         .close = probe_curl_close,                                                                          \
         .start = start_probe,                                                                               \
         .abort = abort_probe,                                                                               \
         .is_connecting = is_probe_connecting,                                                               \
         .remove_check = clear_sasl_fallback}

PROBE_EXPORT extern const struct probe_ops probe_ftp, probe_smtp, probe_imap, probe_pop3, probe_ldap;
const struct probe_ops probe_ftp = LOGIN_PROBE_OPS;
const struct probe_ops probe_smtp = LOGIN_PROBE_OPS;
const struct probe_ops probe_imap = LOGIN_PROBE_OPS;
const struct probe_ops probe_pop3 = LOGIN_PROBE_OPS;
const struct probe_ops probe_ldap = LOGIN_PROBE_OPS;
