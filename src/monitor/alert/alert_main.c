/* The haven-alert helper program. It delivers one message by mail, to a webhook or to the system log, and
 * exits.
 *
 * haven-core starts this program for each message and passes the message as JSON on standard input. The
 * program first reads the files that may require root (a password, CA certificates). It then drops all
 * privileges, and only afterwards contacts a server.
 *
 * The exit status is 0 if the message was delivered, 3 if the recipient rejected this message permanently,
 * and any other value if a later attempt may succeed. The first line on standard output gives the reason for
 * a failure. With status 0, that line is a warning, and any further lines list the mail addresses that should
 * be retried later. After a failure, a second line "retry-after SECONDS" gives the wait that the server requests.
 *
 * The input {"probe": SETTINGS} checks that a message could be delivered, and delivers nothing. */
#include "base/child/sandbox.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/json.h"
#include "base/net/socket.h"
#include "base/parse.h"
#include "base/redact.h"
#include "base/secret.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "monitor/alert/helper_internal.h"

#include <ctype.h>
#include <errno.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#define INPUT_MESSAGE_SIZE_MAX (1024 * 1024)
#define IMPATIENT_CONNECT_US   3500000
#define CA_FILE_SIZE_MAX       (512 * 1024)
#define RESPONSE_SIZE_MAX      (64 * 1024) /* Maximum size of a webhook's response body. */
#define RESPONSE_EXCERPT_SIZE  200         /* Bytes of the response that are kept for the error message. */

const char *alert_get_string(const struct alert_message *m, const char *key)
{
        return json_get_string(m->json, key);
}

int alert_print_failure(const char *what, const char *why)
{
        printf("%s: %s\n", what, why);
        return ALERT_EXIT_RETRY_LATER;
}

const char *alert_format_url_origin(const char *url, char text[static URL_ORIGIN_SIZE])
{
        const char *host = strstr(url, "://");
        size_t n = host ? strcspn(host + 3, "/?#") : 0;
        const char *at = host ? memrchr(host + 3, '@', n) : nullptr;

        if (host == nullptr)
                return strcpy(text, "the configured URL");
        host += 3;
        text_format(text, URL_ORIGIN_SIZE, "%.*s%.*s", (int)(host - url), url,
                    (int)(at ? host + n - at - 1 : (long)n), at ? at + 1 : host);
        return text;
}

/* --- Files that are read before privileges are dropped --- */

static bool read_secret(struct alert_message *m)
{
        const char *path = alert_get_string(m, "secret_file");
        ssize_t n;

        if (path[0] == '\0')
                return true;
        n = file_read(path, m->secret, SECRET_MAX);
        if (n < 0) {
                alert_print_failure(path, strerror((int)-n));
                return false;
        }
        const char *wrong = secret_extract_first_line(m->secret, (size_t)n, sizeof(m->secret));
        if (wrong)
                alert_print_failure(path, wrong);
        else
                redact_add_secret(m->secret, strlen(m->secret));
        return !wrong;
}

static bool read_ca_file(struct alert_message *m)
{
        const char *path = alert_get_string(m, "ca");
        ssize_t n;

        if (path[0] == '\0')
                return true;
        n = file_read_all(path, CA_FILE_SIZE_MAX, &m->ca);
        if (n < 0) {
                alert_print_failure(path, strerror((int)-n));
                return false;
        }
        m->ca_size = (size_t)n;
        return true;
}

static bool read_message(struct alert_message *m)
{
        char *text = malloc(INPUT_MESSAGE_SIZE_MAX);
        size_t n = text ? fread(text, 1, INPUT_MESSAGE_SIZE_MAX, stdin) : 0;

        m->json = text ? json_loadb(text, n, 0, nullptr) : nullptr;
        free(text);
        if (!json_is_object(m->json)) {
                alert_print_failure(
                        "message",
                        "the input is not a JSON object; haven-alert is an internal helper of havend; do not run it directly");
                return false;
        }
        m->probe = json_is_object(json_object_get(m->json, "probe"));
        if (m->probe) {
                json_t *outer = m->json;
                m->json = json_incref(json_object_get(outer, "probe"));
                json_decref(outer);
        }
        m->deadline = instant_add(instant_now(), span_ms(json_get_integer(m->json, "timeout_ms")));
        return true;
}

/* --- libcurl --- */

/* Aborts a transfer that has no TCP connection after a few seconds. CURLOPT_CONNECTTIMEOUT would also limit the
 * time for a mail server's greeting, which some servers delay on purpose. */
static int on_progress(void *curl, curl_off_t a, curl_off_t b, curl_off_t c, curl_off_t d)
{
        curl_off_t connected_us = 0, elapsed_us = 0;

        curl_easy_getinfo(curl, CURLINFO_CONNECT_TIME_T, &connected_us);
        curl_easy_getinfo(curl, CURLINFO_TOTAL_TIME_T, &elapsed_us);
        return connected_us == 0 && elapsed_us > IMPATIENT_CONNECT_US;
}

static void init_curl_handle(struct alert_message *m)
{
        struct curl_blob ca = {.data = m->ca, .len = m->ca_size, .flags = CURL_BLOB_COPY};

        m->curl = curl_easy_init();
        if (!m->curl)
                return;
        curl_easy_setopt(m->curl, CURLOPT_ERRORBUFFER, m->error);
        curl_easy_setopt(m->curl, CURLOPT_NOSIGNAL, 1L);
        curl_easy_setopt(m->curl, CURLOPT_CONNECT_ONLY, m->probe ? 1L : 0L);
        curl_easy_setopt(m->curl, CURLOPT_TIMEOUT_MS, (long)json_get_integer(m->json, "timeout_ms"));
        curl_easy_setopt(m->curl, CURLOPT_XFERINFOFUNCTION, on_progress);
        curl_easy_setopt(m->curl, CURLOPT_XFERINFODATA, m->curl);
        curl_easy_setopt(m->curl, CURLOPT_NOPROGRESS, (long)!json_get_bool(m->json, "impatient"));
        if (m->ca)
                curl_easy_setopt(m->curl, CURLOPT_CAINFO_BLOB, &ca);
}

/* --- Webhooks --- */

struct webhook_response {
        size_t size;
        char excerpt[RESPONSE_EXCERPT_SIZE]; /* The beginning of the response body. */
};

static size_t on_response_data(char *bytes, size_t size, size_t count, void *user)
{
        struct webhook_response *a = user;
        size_t n = size * count, used = strlen(a->excerpt);

        text_format(a->excerpt + used, sizeof(a->excerpt) - used, "%.*s",
                    (int)(n < RESPONSE_EXCERPT_SIZE ? n : RESPONSE_EXCERPT_SIZE), bytes);
        a->size += n;
        return a->size > RESPONSE_SIZE_MAX ? 0 : n;
}

/* Returns true if the HTTP status means that the server will never accept this particular message. That is
 * the case for all 4xx statuses except those in `others`. The exceptions mean that the server currently
 * accepts no message at all, for example because of a missing permission, a wrong URL or a rate limit, so a
 * retry may succeed. */
static bool is_permanent_http_error(long status)
{
        static const short others[] = {401, 402, 403, 404, 405, 407, 408, 421, 423, 425, 429};

        for (size_t i = 0; i < ARRAY_SIZE(others); i++)
                if (status == others[i])
                        return false;
        return status >= 400 && status <= 499;
}

static int call_webhook(struct alert_message *m)
{
        struct curl_slist *headers = nullptr;
        char *body = json_dumps(json_object_get(m->json, "message"), JSON_COMPACT);
        char bearer[SECRET_MAX + 64], origin[URL_ORIGIN_SIZE];
        struct webhook_response answer = {0};
        const json_t *header;
        size_t i;
        long status = 0;
        bool has_type = false;

        json_array_foreach (json_object_get(m->json, "header"), i, header) {
                has_type |= strncasecmp(json_string_value(header), "Content-Type:", 13) == 0;
                /* Ignore a configured Content-Length header, because it would truncate the message. */
                if (strncasecmp(json_string_value(header), "Content-Length:", 15) != 0)
                        headers = curl_slist_append(headers, json_string_value(header));
        }
        if (!has_type)
                headers = curl_slist_append(headers, "Content-Type: application/json");
        if (m->secret[0]) {
                snprintf(bearer, sizeof(bearer), "Authorization: Bearer %s", m->secret);
                headers = curl_slist_append(headers, bearer);
        }
        curl_easy_setopt(m->curl, CURLOPT_URL, alert_get_string(m, "url"));
        if (alert_get_string(m, "proxy")[0])
                curl_easy_setopt(m->curl, CURLOPT_PROXY, alert_get_string(m, "proxy"));
        curl_easy_setopt(m->curl, CURLOPT_PROTOCOLS_STR, "http,https");
        curl_easy_setopt(m->curl, CURLOPT_HTTPHEADER, headers);
        curl_easy_setopt(m->curl, CURLOPT_POSTFIELDS,
                         json_object_get(m->json, "request") ? alert_get_string(m, "request") : body);
        curl_easy_setopt(m->curl, CURLOPT_WRITEFUNCTION, on_response_data);
        curl_easy_setopt(m->curl, CURLOPT_WRITEDATA, &answer);
        curl_easy_setopt(m->curl, CURLOPT_USERAGENT, "haven");
        CURLcode r = curl_easy_perform(m->curl);
        curl_easy_getinfo(m->curl, CURLINFO_RESPONSE_CODE, &status);
        curl_slist_free_all(headers);
        free(body);
        if (m->probe ? r == CURLE_OK : status >= 200 && status <= 299)
                /* A 2xx status means that the message was delivered, even if libcurl aborted the transfer
                 * because the response body was too long. */
                return EXIT_SUCCESS;
        alert_format_url_origin(alert_get_string(m, "url"), origin);
        if (m->probe || status == 0)
                return alert_print_failure(origin, m->error[0] ? m->error : curl_easy_strerror(r));
        /* The error message quotes the response body, unless the body looks like an HTML page. */
        bool words = answer.excerpt[0] != '\0' && answer.excerpt[0] != '<';
        printf("%s: HTTP status %ld, expected 200-299%s%s\n", origin, status, words ? ": " : "",
               words ? text_sanitize(redact_secrets(answer.excerpt)) : "");
        curl_off_t retry_after_s = 0;
        curl_easy_getinfo(m->curl, CURLINFO_RETRY_AFTER, &retry_after_s);
        if (retry_after_s > 0)
                printf("retry-after %lld\n", (long long)retry_after_s);
        return is_permanent_http_error(status) && retry_after_s <= 0 ? ALERT_EXIT_REJECTED
                                                                     : ALERT_EXIT_RETRY_LATER;
}

/* --- System log --- */

/* An entry goes to the systemd journal with searchable fields (https://systemd.io/JOURNAL_NATIVE_PROTOCOL),
 * or to syslog if that fails. sd_journal_send(3) and syslog(3) are not used, because they report no error
 * when no log daemon is listening. */

#define JOURNAL_SOCKET_PATH "/run/systemd/journal/socket"
#define SYSLOG_SOCKET_PATH  "/dev/log"

/* Sends a datagram to the socket at `path`. If `bytes` is NULL, only checks that the socket has a
 * receiver. */
static int send_datagram(const char *path, const char *bytes, size_t n)
{
        auto_close int fd = socket_connect_unix(path, SOCK_DGRAM, SPAN_ZERO);

        if (fd < 0)
                return fd;
        return bytes && send(fd, bytes, n, MSG_NOSIGNAL) == -1 ? -errno : 0;
}

/* Writes one journal field. Control characters become spaces, because a line break in the value would begin
 * another field. */
static void write_journal_field(FILE *to, const char *name, const char *value)
{
        fprintf(to, "%s=", name);
        for (; *value != '\0'; value++)
                fputc(iscntrl((unsigned char)*value) ? ' ' : *value, to);
        fputc('\n', to);
}

static int log_to_journal(const char *program, int priority, const char *text, const char *const *fields)
{
        char number[16], facility[16], *bytes = nullptr;
        size_t n;
        FILE *to = open_memstream(&bytes, &n);

        if (to == nullptr)
                return -ENOMEM;
        snprintf(number, sizeof(number), "%d", priority);
        snprintf(facility, sizeof(facility), "%d", LOG_FAC(LOG_DAEMON));
        write_journal_field(to, "MESSAGE", text);
        write_journal_field(to, "PRIORITY", number);
        write_journal_field(to, "SYSLOG_FACILITY", facility);
        write_journal_field(to, "SYSLOG_IDENTIFIER", program);
        for (; fields[0] != nullptr; fields += 2)
                write_journal_field(to, fields[0], fields[1]);
        fclose(to);
        int r = send_datagram(JOURNAL_SOCKET_PATH, bytes, n);
        free(bytes);
        return r;
}

/* Sends a syslog message in the format that glibc uses: RFC 3164 without the host name. */
static int log_to_syslog(const char *program, int priority, const char *text)
{
        char line[1024], when[32];
        time_t now = time(nullptr);
        struct tm tm;
        int n;

        strftime(when, sizeof(when), "%b %e %T", localtime_r(&now, &tm));
        n = snprintf(line, sizeof(line), "<%d>%s %s[%d]: %s", LOG_DAEMON | priority, when, program,
                     (int)getpid(), text);
        for (char *c = line; *c != '\0'; c++)
                if (iscntrl((unsigned char)*c))
                        *c = ' ';
        return send_datagram(SYSLOG_SOCKET_PATH, line, n < (int)sizeof(line) ? (size_t)n : sizeof(line) - 1);
}

/* Logs `text` under the identifier `program`, with a syslog(3) `priority`. `fields` is a NULL-terminated list
 * of alternating names and values, which only the journal receives. Returns 0 or a negative errno. */
static int system_log_write(const char *program, int priority, const char *text, const char *const *fields)
{
        int r = log_to_journal(program, priority, text, fields);

        return r == 0 ? 0 : log_to_syslog(program, priority, text);
}

/* Checks that the journal or syslog is listening, without writing anything. Returns 0 or a negative errno. */
static int system_log_probe(void)
{
        return send_datagram(JOURNAL_SOCKET_PATH, nullptr, 0) == 0
                       ? 0
                       : send_datagram(SYSLOG_SOCKET_PATH, nullptr, 0);
}

static int log_notification(const struct alert_message *m, const json_t *one)
{
        const char *alert = json_get_string(one, "alert");
        bool good = TEXT_IS_ONE_OF(alert, "up", "moved", "acknowledged", "resolved");
        const char *fields[] = {"HAVEN_CLUSTER", alert_get_string(m, "cluster"),
                                "HAVEN_ALERT",   alert,
                                "HAVEN_EVENT",   json_get_string(one, "event"),
                                "HAVEN_SUBJECT", json_get_string(one, "subject"),
                                "HAVEN_TEXT",    json_get_string(one, "text"),
                                "HAVEN_NODE",    json_get_string(one, "node"),
                                "HAVEN_TIME",    json_get_string(one, "time"),
                                "HAVEN_ID",      alert_get_string(m, "id"),
                                nullptr};
        char text[1024];

        text_format(text, sizeof(text), "%s: %s %s: %s", alert_get_string(m, "cluster"), alert,
                    json_get_string(one, "subject"), json_get_string(one, "text"));
        return system_log_write("haven-alert", good ? LOG_NOTICE : LOG_ALERT, text, fields);
}

static int deliver_to_system_log(const struct alert_message *m)
{
        const json_t *list = json_object_get(json_object_get(m->json, "message"), "alerts");
        int error = m->probe ? system_log_probe() : 0;

        for (size_t i = 0; !error && i < json_array_size(list); i++)
                error = log_notification(m, json_array_get(list, i));
        return error ? alert_print_failure("system log", strerror(-error)) : EXIT_SUCCESS;
}

/* --- Alert programs --- */

/* Returns the reason why the file cannot be executed, or NULL if it can. */
static const char *why_not_executable(const char *path)
{
        struct stat st;

        if (stat(path, &st) == -1 || access(path, X_OK) == -1)
                return strerror(errno);
        return S_ISREG(st.st_mode) ? nullptr : "not a regular file";
}

static int probe_program(const char *path)
{
        char head[256] = "", what[PATH_MAX + sizeof(head)];
        const char *why = why_not_executable(path);

        if (why)
                return alert_print_failure(path, why);
        if (file_read_line(path, head, sizeof(head)) < 0 || !text_starts_with(head, "#!"))
                return EXIT_SUCCESS;
        char *interpreter = head + 2 + strspn(head + 2, " \t");
        interpreter[strcspn(interpreter, " \t\n")] = '\0';
        why = why_not_executable(interpreter);
        text_format(what, sizeof(what), "%s: interpreter '%s'", path, interpreter);
        return why ? alert_print_failure(text_sanitize(what), why) : EXIT_SUCCESS;
}

int main(void)
{
        static struct alert_message m;
        int r;

        if (!read_message(&m) || !read_secret(&m) || !read_ca_file(&m))
                return ALERT_EXIT_RETRY_LATER;
        /* Check that the user's alert program is executable before dropping privileges, because the real
         * delivery runs that program with the privileges of havend. */
        if (m.probe && alert_get_string(&m, "program")[0])
                return probe_program(alert_get_string(&m, "program"));
        r = sandbox_enter();
        if (r != 0) {
                char cause[PRIVILEGE_TEXT_SIZE];

                return alert_print_failure("haven-alert cannot switch to an unprivileged user",
                                           privilege_explain_user_switch(r, cause));
        }
        if (strcmp(alert_get_string(&m, "kind"), "journal") == 0)
                return deliver_to_system_log(&m);
        curl_global_init(CURL_GLOBAL_DEFAULT);
        init_curl_handle(&m);
        if (!m.curl)
                return alert_print_failure("libcurl", "initialization failed");
        r = strcmp(alert_get_string(&m, "kind"), "mail") == 0 ? mail_send(&m) : call_webhook(&m);
        curl_easy_cleanup(m.curl);
        return r;
}
