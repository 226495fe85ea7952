/* The part of haven-alert that sends a mail over SMTP. It follows the server's replies to learn which
 * recipients were accepted and whether a rejection is permanent. */
#include "base/instant.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/redact.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "monitor/alert/helper_internal.h"

#include <ctype.h>
#include <jansson.h>
#include <netdb.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* Formats a mail according to RFC 5322, with RFC 2047 encoding for non-ASCII headers. Used by haven-alert.
 * These functions have no side effects. */

struct mail {
        const char *from; /* "Night Shift <night@example.org>", or a bare address. */
        const json_t *to; /* Array of addresses in the same format as `from`. */
        const char *subject, *body;
        const char *id, *cluster;
};

#define ENVELOPE_ADDRESS_SIZE 300

#define ENCODED_WORD_BYTES 45 /* Bytes of text per RFC 2047 encoded word (at most 75 characters). */

/* Writes `text` with control characters replaced by spaces, so that a header value never contains a line
 * break. */
static void write_sanitized(FILE *to, const char *text, size_t n)
{
        for (size_t i = 0; i < n; i++)
                fputc(iscntrl((unsigned char)text[i]) ? ' ' : text[i], to);
}

static void write_header(FILE *to, const char *name, const char *value)
{
        fprintf(to, "%s: ", name);
        write_sanitized(to, value, strlen(value));
        fputs("\r\n", to);
}

static bool is_ascii(const char *text, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if ((unsigned char)text[i] >= 0x80)
                        return false;
        return true;
}

static void write_base64(FILE *to, const char *text, size_t n)
{
        static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

        for (size_t i = 0; i < n; i += 3) {
                unsigned a = (unsigned char)text[i], b = i + 1 < n ? (unsigned char)text[i + 1] : 0,
                         c = i + 2 < n ? (unsigned char)text[i + 2] : 0;
                fprintf(to, "%c%c%c%c", digits[a >> 2], digits[(a & 3) << 4 | b >> 4],
                        i + 1 < n ? digits[(b & 15) << 2 | c >> 6] : '=', i + 2 < n ? digits[c & 63] : '=');
        }
}

/* Writes `text` as RFC 2047 encoded words in base64, one per line, without splitting a UTF-8 character. */
static void write_encoded_words(FILE *to, const char *text, size_t left)
{
        const char *before = "=?UTF-8?B?";

        while (left > 0) {
                size_t n = left < ENCODED_WORD_BYTES ? left : ENCODED_WORD_BYTES;
                while (n > 1 && n < left && ((unsigned char)text[n] & 0xc0) == 0x80)
                        n--;
                fputs(before, to);
                write_base64(to, text, n);
                fputs("?=", to);
                before = "\r\n =?UTF-8?B?";
                text += n;
                left -= n;
        }
}

static void write_subject(FILE *to, const char *text)
{
        if (is_ascii(text, strlen(text))) {
                write_header(to, "Subject", text);
                return;
        }
        fputs("Subject: ", to);
        write_encoded_words(to, text, strlen(text));
        fputs("\r\n", to);
}

/* Returns true if `text` can be a display name without quotes: it has only atom characters (RFC 5322 3.2.3)
 * and spaces. */
static bool needs_no_quotes(const char *text, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (!isalnum((unsigned char)text[i]) && !strchr("!#$%&'*+-/=?^_`{|}~ ", text[i]))
                        return false;
        return true;
}

static void write_quoted(FILE *to, const char *text, size_t n)
{
        fputc('"', to);
        for (size_t i = 0; i < n; i++) {
                if (text[i] == '"' || text[i] == '\\')
                        fputc('\\', to);
                write_sanitized(to, text + i, 1);
        }
        fputc('"', to);
}

/* Writes the display name that precedes an address, encoded or quoted as necessary. */
static void write_display_name(FILE *to, const char *name, size_t n)
{
        if (n >= 2 && name[0] == '"' && name[n - 1] == '"') {
                name++;
                n -= 2;
        }
        if (!is_ascii(name, n))
                write_encoded_words(to, name, n);
        else if (needs_no_quotes(name, n))
                write_sanitized(to, name, n);
        else
                write_quoted(to, name, n);
}

static void write_address(FILE *to, const char *address)
{
        const char *open = strrchr(address, '<');
        size_t n = open ? (size_t)(open - address) : 0;

        while (n > 0 && isspace((unsigned char)address[n - 1]))
                n--;
        if (n > 0) {
                write_display_name(to, address, n);
                fputc(' ', to);
                address = open;
        }
        write_sanitized(to, address, strlen(address));
}

/* Writes a single To header for all recipients (RFC 5322 3.6), with one recipient per line. */
static void write_recipients(FILE *to, const json_t *addresses)
{
        const json_t *address;
        size_t i;

        json_array_foreach (addresses, i, address) {
                fputs(i == 0 ? "To: " : ",\r\n ", to);
                write_address(to, json_string_value(address));
        }
        if (json_array_size(addresses) > 0)
                fputs("\r\n", to);
}

static void write_body(FILE *to, const char *body)
{
        for (; *body; body++) {
                if (*body == '\n')
                        fputc('\r', to);
                if (*body == '\n' || *body == '\t' || !iscntrl((unsigned char)*body))
                        fputc(*body, to);
        }
}

/* Returns the complete mail and stores its length in `ret_size`. The caller frees the result. */
static char *mail_format_message(const struct mail *m, size_t *ret_size)
{
        char *mail = nullptr, text[512];
        FILE *to = memory_stream_open(&mail, ret_size);
        time_t now = time(nullptr);
        struct tm tm;

        strftime(text, sizeof(text), "%a, %d %b %Y %H:%M:%S +0000", gmtime_r(&now, &tm));
        write_header(to, "Date", text);
        fputs("From: ", to);
        write_address(to, m->from);
        fputs("\r\n", to);
        write_recipients(to, m->to);
        snprintf(text, sizeof(text), "<haven.%s@%s>", m->id, m->cluster);
        write_header(to, "Message-ID", text);
        write_subject(to, m->subject);
        write_header(to, "Auto-Submitted", "auto-generated");
        write_header(to, "X-Haven-Cluster", m->cluster);
        write_header(to, "MIME-Version", "1.0");
        write_header(to, "Content-Type", "text/plain; charset=utf-8");
        write_header(to, "Content-Transfer-Encoding", "8bit");
        fputs("\r\n", to);
        write_body(to, m->body);
        fclose(to);
        return mail;
}

/* Converts an address to its SMTP envelope form: "Night Shift <night@example.org>" becomes
 * "<night@example.org>". Returns `to`. */
static const char *mail_format_envelope_address(const char *address, char to[static ENVELOPE_ADDRESS_SIZE])
{
        const char *open = strrchr(address, '<'), *from = open ? open + 1 : address;

        snprintf(to, ENVELOPE_ADDRESS_SIZE, "<%.*s>", (int)strcspn(from, "> \t"), from);
        return to;
}

#define ERROR_REPLY_SIZE         200
#define REJECTED_RECIPIENTS_SIZE 1000
#define DEFERRED_RECIPIENTS_SIZE 8192

/* The state of the SMTP session, as observed through libcurl's debug callback. */
struct smtp_transfer {
        const char *mail;
        size_t size, sent;
        const json_t *to;
        int rcpt;                 /* Index of the recipient in the latest RCPT command, or -1. */
        bool awaiting_rcpt_reply; /* A RCPT command has been sent, and its reply has not arrived yet. */
        bool login_attempted;
        bool password_sent;                 /* The login has used the mechanism PLAIN or LOGIN. */
        bool body_requested;                /* The server has asked for the mail body (reply 354). */
        int error_code;                     /* Code of the latest error reply, or 0 if there is none. */
        char error_reply[ERROR_REPLY_SIZE]; /* Text of the latest error reply. */
        bool reply_continues;               /* The current reply has more lines. */
        /* The rejected recipients and the reasons, for the operator. */
        char rejected[REJECTED_RECIPIENTS_SIZE];
        char deferred[DEFERRED_RECIPIENTS_SIZE]; /* The temporarily rejected recipients, one per line. */
};

static size_t on_curl_read(char *buffer, size_t size, size_t count, void *user)
{
        struct smtp_transfer *t = user;
        size_t left = t->size - t->sent, n = size * count < left ? size * count : left;

        memcpy(buffer, t->mail + t->sent, n);
        t->sent += n;
        return n;
}

static void record_error_reply(struct smtp_transfer *t, const char *line, size_t n)
{
        size_t used = t->reply_continues ? strlen(t->error_reply) : 0, skip = used > 0 && n > 4 ? 4 : 0;

        text_format(t->error_reply + used, sizeof(t->error_reply) - used, "%s%.*s", used > 0 ? " " : "",
                    (int)(n - skip), line + skip);
        text_sanitize(redact_secrets(t->error_reply));
        for (size_t end = strlen(t->error_reply); end > 0 && t->error_reply[end - 1] == ' '; end--)
                t->error_reply[end - 1] = '\0';
}

/* Processes one line of a server reply. A line begins with a three-digit code, followed by '-' if more lines
 * follow. */
static void handle_reply_line(struct smtp_transfer *t, const char *line, size_t n)
{
        int code = n >= 3 && isdigit((unsigned char)line[0]) ? atoi((char[]){line[0], line[1], line[2], '\0'})
                                                             : 0;
        bool last = n < 4 || line[3] != '-';
        char address[ENVELOPE_ADDRESS_SIZE];

        if (code >= 400) {
                t->error_code = code;
                record_error_reply(t, line, n);
        }
        t->reply_continues = !last;
        if (!last)
                return;
        if (code == 354) {
                t->body_requested = true;
                t->error_code = 0;
        }
        if (t->awaiting_rcpt_reply && code >= 400) {
                const char *recipient = json_string_value(json_array_get(t->to, (size_t)t->rcpt));
                size_t used = strlen(t->rejected);
                text_format(t->rejected + used, sizeof(t->rejected) - used, "%s%s: %s", used > 0 ? "; " : "",
                            mail_format_envelope_address(recipient, address), t->error_reply);
                used = strlen(t->deferred);
                if (code < 500)
                        text_format(t->deferred + used, sizeof(t->deferred) - used, "%s\n", recipient);
        }
        t->awaiting_rcpt_reply = false;
}

static int on_curl_debug(CURL *curl, curl_infotype type, char *bytes, size_t n, void *user)
{
        struct smtp_transfer *t = user;

        if (type == CURLINFO_HEADER_IN)
                handle_reply_line(t, bytes, n);
        if (type == CURLINFO_HEADER_OUT && n > 5 && strncasecmp(bytes, "QUIT", 4) != 0)
                /* libcurl is sending a command other than QUIT, so it did not treat the previous error reply
                 * as fatal. Forget that error. */
                t->error_code = 0;
        if (type == CURLINFO_HEADER_OUT && n >= 10 && strncasecmp(bytes, "AUTH ", 5) == 0) {
                t->login_attempted = true;
                t->password_sent =
                        strncasecmp(bytes + 5, "PLAIN", 5) == 0 || strncasecmp(bytes + 5, "LOGIN", 5) == 0;
        }
        if (type == CURLINFO_HEADER_OUT && n > 5 && strncasecmp(bytes, "RCPT ", 5) == 0) {
                t->rcpt++;
                t->awaiting_rcpt_reply = true;
        }
        return 0;
}

/* Determines the fully qualified name of this machine, which many servers require (RFC 5321 2.3.5), and falls
 * back to the short name. The lookup is done in haven-alert so that a hanging resolver delays only this
 * message. */
static void get_local_fqdn(const struct alert_message *m, char name[static 256])
{
        const struct addrinfo hints = {.ai_flags = AI_CANONNAME, .ai_socktype = SOCK_STREAM};
        struct addrinfo *found = nullptr;

        text_copy(name, 256, alert_get_string(m, "hostname"));
        if (name[0] != '\0')
                return;
        if (gethostname(name, 256) == -1)
                strcpy(name, "localhost");
        name[255] = '\0';
        setenv("RES_OPTIONS", "timeout:2 attempts:1", 1);
        if (!strchr(name, '.') && getaddrinfo(name, nullptr, &hints, &found) == 0 && found->ai_canonname &&
            strchr(found->ai_canonname, '.') && !text_starts_with(found->ai_canonname, "localhost"))
                text_copy(name, 256, found->ai_canonname);
        if (found)
                freeaddrinfo(found);
}

/* Configures TLS. Certificates are verified only if TLS is required (`tls = require` or an smtps URL). If TLS
 * is optional, verification would add no security, because a server that offers no TLS at all receives the
 * mail too. */
static void configure_tls(const struct alert_message *m, const char *url)
{
        const char *tls = alert_get_string(m, "tls");
        bool require_tls = strcmp(tls, "require") == 0 || text_starts_with(url, "smtps:");

        curl_easy_setopt(m->curl, CURLOPT_USE_SSL,
                         strcmp(tls, "off") == 0 ? (long)CURLUSESSL_NONE
                         : require_tls           ? (long)CURLUSESSL_ALL
                                                 : (long)CURLUSESSL_TRY);
        curl_easy_setopt(m->curl, CURLOPT_SSL_VERIFYPEER, require_tls ? 1L : 0L);
        curl_easy_setopt(m->curl, CURLOPT_SSL_VERIFYHOST, require_tls ? 2L : 0L);
}

static CURLcode perform_transfer(struct alert_message *m, struct smtp_transfer *t)
{
        t->sent = 0;
        t->rcpt = -1;
        t->awaiting_rcpt_reply = t->body_requested = t->reply_continues = false;
        t->error_code = 0;
        t->error_reply[0] = '\0';
        t->rejected[0] = t->deferred[0] = '\0';
        return curl_easy_perform(m->curl);
}

/* Sends the mail, and retries with PLAIN and LOGIN authentication if the login is denied. A server may
 * advertise a mechanism that it then refuses; for example, CRAM-MD5 fails on a server that stores only
 * password hashes. */
static CURLcode perform_with_auth_fallback(struct alert_message *m, struct smtp_transfer *t)
{
        static const char *const mechanisms[] = {"AUTH=PLAIN", "AUTH=LOGIN"};
        CURLcode r = perform_transfer(m, t);
        struct smtp_transfer first = *t;
        char error[CURL_ERROR_SIZE];

        /* A temporary refusal of the password usually means that there have been too many logins. */
        if (r != CURLE_LOGIN_DENIED || (t->password_sent && t->error_code / 100 == 4))
                return r;
        memcpy(error, m->error, sizeof(error));
        for (size_t i = 0; i < ARRAY_SIZE(mechanisms) && r == CURLE_LOGIN_DENIED; i++) {
                curl_easy_setopt(m->curl, CURLOPT_LOGIN_OPTIONS, mechanisms[i]);
                /* For PLAIN, send the credentials together with the AUTH command (a SASL "initial
                 * response"). */
                curl_easy_setopt(m->curl, CURLOPT_SASL_IR, i == 0 ? 1L : 0L);
                r = perform_transfer(m, t);
        }
        if (r == CURLE_LOGIN_DENIED) {
                *t = first; /* Report the error of the first attempt. */
                memcpy(m->error, error, sizeof(error));
        }
        return r;
}

/* Prints the result and returns the exit status. An error is described by the server's reply if there is one,
 * and otherwise by libcurl's message. */
static int report_result(const struct alert_message *m, const struct smtp_transfer *t, CURLcode r)
{
        char origin[URL_ORIGIN_SIZE];

        alert_format_url_origin(alert_get_string(m, "server"), origin);
        if (r == CURLE_OK) {
                if (t->rejected[0])
                        printf("%s: some recipients were rejected: %s\n%s", origin, t->rejected, t->deferred);
                return EXIT_SUCCESS;
        }
        const char *why = m->error[0] ? m->error : curl_easy_strerror(r);
        printf("%s: %s\n", origin,
               t->body_requested && t->error_code ? t->error_reply
               : t->rejected[0]                   ? t->rejected
               : t->error_code                    ? t->error_reply
                                                  : why);
        return t->body_requested && t->error_code >= 500 ? ALERT_EXIT_REJECTED : ALERT_EXIT_RETRY_LATER;
}

/* The part of haven-alert that checks whether a mail server accepts the sender and the recipients. The DATA
 * command is never sent. */

#define SMTP_REPLY_LINE_SIZE 200

struct smtp_session {
        CURL *curl;
        curl_socket_t fd;
        instant deadline;
        char reply[SMTP_REPLY_LINE_SIZE]; /* The first line of the latest reply, or why there is no reply. */
};

/* Decides whether to repeat a send or receive call that transferred nothing and returned `r`. If the call
 * would have blocked, waits until the socket is ready and returns true. On an error or a timeout, stores the
 * reason in `s->reply` and returns false. */
static bool wait_if_socket_would_block(struct smtp_session *s, CURLcode r, short events)
{
        struct pollfd p = {.fd = s->fd, .events = events};

        if (r == CURLE_AGAIN && poll(&p, 1, (int)span_to_ms(span_between(instant_now(), s->deadline))) == 1)
                return true;
        text_copy(s->reply, sizeof(s->reply),
                  r == CURLE_AGAIN ? "the server did not reply in time"
                  : r == CURLE_OK  ? "the server closed the connection"
                                   : curl_easy_strerror(r));
        return false;
}

static bool send_line(struct smtp_session *s, const char *line)
{
        for (size_t left = strlen(line); left > 0;) {
                size_t n = 0;
                CURLcode r = curl_easy_send(s->curl, line, left, &n);

                if (n == 0 && !wait_if_socket_would_block(s, r, POLLOUT))
                        return false;
                line += n;
                left -= n;
        }
        return true;
}

/* Reads one line of a reply. The end of an overlong line is discarded. */
static bool read_line(struct smtp_session *s, char line[static SMTP_REPLY_LINE_SIZE])
{
        size_t used = 0;

        for (char c = 0; c != '\n';) {
                size_t n = 0;
                CURLcode r = instant_reached(instant_now(), s->deadline) ? CURLE_OPERATION_TIMEDOUT
                                                                         : curl_easy_recv(s->curl, &c, 1, &n);

                if (n == 0 && !wait_if_socket_would_block(s, r, POLLIN))
                        return false;
                if (n == 1 && c != '\r' && c != '\n' && used < SMTP_REPLY_LINE_SIZE - 1)
                        line[used++] = c;
        }
        line[used] = '\0';
        return true;
}

/* Sends an SMTP command and returns true if the server accepts it. */
static bool send_smtp_command(struct smtp_session *s, const char *verb, const char *argument)
{
        char request[ENVELOPE_ADDRESS_SIZE + 16], line[SMTP_REPLY_LINE_SIZE];

        text_format(request, sizeof(request), "%s%s\r\n", verb, argument);
        if (!send_line(s, request) || !read_line(s, line))
                return false;
        text_copy(s->reply, sizeof(s->reply), text_sanitize(line));
        while (strlen(line) > 3 && line[3] == '-')
                if (!read_line(s, line))
                        return false;
        return line[0] == '2';
}

static bool is_ascii_string(const char *text)
{
        return is_ascii(text, strlen(text));
}

static bool check_envelope(struct smtp_session *s, const char *from, const json_t *to,
                           char address[static ENVELOPE_ADDRESS_SIZE])
{
        if (!is_ascii_string(mail_format_envelope_address(from, address)))
                return true;
        if (!send_smtp_command(s, "MAIL FROM:", address))
                return false;
        for (size_t i = 0; i < json_array_size(to); i++)
                if (is_ascii_string(mail_format_envelope_address(json_string_value(json_array_get(to, i)),
                                                                 address)) &&
                    !send_smtp_command(s, "RCPT TO:", address))
                        return false;
        return true;
}

/* Checks that the server accepts the sender and the recipients, using the connection that libcurl has already
 * opened. Returns the exit status. */
static int mail_probe_envelope(const struct alert_message *m, const char *from)
{
        struct smtp_session s = {.curl = m->curl, .fd = CURL_SOCKET_BAD, .deadline = m->deadline};
        char address[ENVELOPE_ADDRESS_SIZE], origin[URL_ORIGIN_SIZE],
                why[ENVELOPE_ADDRESS_SIZE + SMTP_REPLY_LINE_SIZE + 8];

        curl_easy_getinfo(m->curl, CURLINFO_ACTIVESOCKET, &s.fd);
        bool accepted = check_envelope(&s, from, json_object_get(m->json, "to"), address);
        text_format(why, sizeof(why), "%s: %s", address, s.reply);
        (void)send_smtp_command(&s, "RSET", "");
        (void)send_smtp_command(&s, "QUIT", "");
        return accepted ? EXIT_SUCCESS
                        : alert_print_failure(alert_format_url_origin(alert_get_string(m, "server"), origin),
                                              why);
}

int mail_send(struct alert_message *m)
{
        struct smtp_transfer t = {.to = json_object_get(m->json, "to")};
        struct curl_slist *to = nullptr;
        char url[600], host[256], from[ENVELOPE_ADDRESS_SIZE], sender[ENVELOPE_ADDRESS_SIZE],
                rcpt[ENVELOPE_ADDRESS_SIZE];
        size_t i;
        const json_t *address;

        get_local_fqdn(m, host);
        /* Libcurl uses the URL path as the EHLO name. */
        snprintf(url, sizeof(url), "%s/%s", alert_get_string(m, "server"), host);
        snprintf(from, sizeof(from), "haven@%s", host);
        if (alert_get_string(m, "from")[0])
                text_copy(from, sizeof(from), alert_get_string(m, "from"));
        const struct mail mail = {.from = from,
                                  .to = t.to,
                                  .subject = alert_get_string(m, "subject"),
                                  .body = alert_get_string(m, "body"),
                                  .id = alert_get_string(m, "id"),
                                  .cluster = alert_get_string(m, "cluster")};
        char *text = m->probe ? nullptr : mail_format_message(&mail, &t.size);
        t.mail = text;
        json_array_foreach (t.to, i, address) {
                to = curl_slist_append(to, mail_format_envelope_address(json_string_value(address), rcpt));
        }
        curl_easy_setopt(m->curl, CURLOPT_URL, url);
        curl_easy_setopt(m->curl, CURLOPT_PROTOCOLS_STR, "smtp,smtps");
        curl_easy_setopt(m->curl, CURLOPT_MAIL_FROM, mail_format_envelope_address(from, sender));
        curl_easy_setopt(m->curl, CURLOPT_MAIL_RCPT, to);
        /* Deliver even if some recipients are rejected. */
        curl_easy_setopt(m->curl, CURLOPT_MAIL_RCPT_ALLLOWFAILS, 1L);
        curl_easy_setopt(m->curl, CURLOPT_UPLOAD, m->probe ? 0L : 1L);
        curl_easy_setopt(m->curl, CURLOPT_READFUNCTION, on_curl_read);
        curl_easy_setopt(m->curl, CURLOPT_READDATA, &t);
        curl_easy_setopt(m->curl, CURLOPT_VERBOSE, 1L);
        curl_easy_setopt(m->curl, CURLOPT_DEBUGFUNCTION, on_curl_debug);
        curl_easy_setopt(m->curl, CURLOPT_DEBUGDATA, &t);
        configure_tls(m, url);
        bool skip_login = m->probe && json_get_bool(m->json, "skip_login");
        if (m->secret[0] && !skip_login) {
                curl_easy_setopt(m->curl, CURLOPT_USERNAME, alert_get_string(m, "user"));
                curl_easy_setopt(m->curl, CURLOPT_PASSWORD, m->secret);
        }
        CURLcode r = perform_with_auth_fallback(m, &t);
        int status = m->probe && r == CURLE_OK && !skip_login ? mail_probe_envelope(m, from)
                                                              : report_result(m, &t, r);
        if (m->probe && status != EXIT_SUCCESS && t.login_attempted)
                status = ALERT_EXIT_REJECTED;
        curl_slist_free_all(to);
        free(text);
        return status;
}
