/* The part of haven-alert that checks whether a mail server accepts the sender and the recipients. The DATA
 * command is never sent. */
#include "monitor/alert/helper_internal.h"
#include "monitor/alert/mail_format.h"

#include "base/instant.h"
#include "base/text.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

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

/* Returns true if `text` contains only ASCII characters. The mail server test skips non-ASCII addresses,
 * because they need SMTP extensions that libcurl negotiates only when it really sends a mail. */
static bool is_ascii(const char *text)
{
        for (; *text != '\0'; text++)
                if ((unsigned char)*text > 127)
                        return false;
        return true;
}

static bool check_envelope(struct smtp_session *s, const char *from, const json_t *to,
                           char address[static ENVELOPE_ADDRESS_SIZE])
{
        if (!is_ascii(mail_format_envelope_address(from, address)))
                return true;
        if (!send_smtp_command(s, "MAIL FROM:", address))
                return false;
        for (size_t i = 0; i < json_array_size(to); i++)
                if (is_ascii(mail_format_envelope_address(json_string_value(json_array_get(to, i)),
                                                          address)) &&
                    !send_smtp_command(s, "RCPT TO:", address))
                        return false;
        return true;
}

int mail_probe_envelope(const struct alert_message *m, const char *from)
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
