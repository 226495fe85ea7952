/* The `tcp` check type of haven-checker. It connects to a TCP port or a Unix socket, and optionally sends a
 * string and matches the response. */
#include "base/net/socket.h"
#include "monitor/check/probe.h"
#include "monitor/check/types/common/pattern_cache.h"
#include "monitor/check/types/common/tcp_request.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define RESPONSE_SIZE_MAX    4096
#define SEND_STRING_SIZE_MAX 512 /* Maximum size of the data that a check sends. */

struct probe {
        struct tcp_request connection;
        const struct config_check *check;
        size_t response_size;
        char response[]; /* The bytes received so far. Allocated only if the check has `expect`. */
};

static void abort_probe(struct probe *probe, struct probe_result *ret_result)
{
        bool has_response = probe->response_size > 0;

        if (has_response)
                probe_set_message(ret_result, "received '%.*s'",
                                  probe_utf8_prefix_length(probe->response, 100), probe->response);
        tcp_request_abort(probe, ret_result);
        if (has_response)
                ret_result->reason = REASON_MISMATCH;
}

static void finish_probe(struct probe *probe, enum probe_reason reason, int detail)
{
        struct probe_result result = {.reason = reason, .detail = detail};

        if (reason == REASON_MISMATCH)
                probe_set_message(&result, "received '%.*s'", probe_utf8_prefix_length(probe->response, 100),
                                  probe->response);
        tcp_request_finish(&probe->connection, &result);
}

/* Returns true if the socket is connected to itself. If nothing listens on a local port in the ephemeral
 * range, the kernel may choose that same port as the source, and TCP's simultaneous open then succeeds. A
 * stopped service would appear to be up. */
static bool is_connected_to_itself(const struct probe *probe)
{
        struct sockaddr_storage own = {0};
        struct ip ip;
        socklen_t size = sizeof(own);

        if (getsockname(probe->connection.polled.fd, (struct sockaddr *)&own, &size) == -1)
                return false;
        return ip_from_sockaddr((struct sockaddr *)&own, &ip) == probe->check->port &&
               ip_equal(&ip, &probe->check->ip);
}

static int hex_digit_value(char c)
{
        static const char digits[] = "0123456789abcdef";
        const char *at = c == '\0' ? nullptr : strchr(digits, c | 0x20);

        return at == nullptr ? -1 : (int)(at - digits);
}

/* Converts the escapes \r, \n, \t, \\ and \xHH to bytes, and keeps any other backslash. Returns the number of
 * bytes. */
static size_t unescape_send_string(const char *text, char bytes[static SEND_STRING_SIZE_MAX])
{
        size_t n = 0;

        for (; *text != '\0' && n < SEND_STRING_SIZE_MAX; text++) {
                bytes[n] = *text;
                if (*text == '\\' && text[1] != '\0') {
                        static const char names[] = "rnt\\", means[] = "\r\n\t\\";
                        const char *name = strchr(names, text[1]);
                        int high = hex_digit_value(text[2]), low = high < 0 ? -1 : hex_digit_value(text[3]);

                        if (name != nullptr) {
                                bytes[n] = means[name - names];
                                text++;
                        } else if (text[1] == 'x' && high >= 0 && low >= 0) {
                                bytes[n] = (char)(high * 16 + low);
                                text += 3;
                        }
                }
                n++;
        }
        return n;
}

/* Processes `n` newly received bytes; 0 means EOF. Returns false if the probe has ended and was freed. */
static bool handle_received_data(struct probe *probe, size_t n)
{
        /* regexec(3) stops at a NUL, so replace NUL bytes with spaces. */
        for (size_t i = 0; i < n; i++)
                if (probe->response[probe->response_size + i] == '\0')
                        probe->response[probe->response_size + i] = ' ';
        probe->response_size += n;
        probe->response[probe->response_size] = '\0';
        if (pattern_matches(probe->check->tcp.expect, probe->response, probe->response_size))
                finish_probe(probe, REASON_OK, 0);
        else if (probe->response_size == RESPONSE_SIZE_MAX)
                finish_probe(probe, REASON_MISMATCH, 0);
        else if (n == 0)
                finish_probe(probe, probe->response_size > 0 ? REASON_MISMATCH : REASON_CLOSED, 0);
        else
                return true;
        return false;
}

static void read_response(struct probe *probe)
{
        ssize_t n;

        do {
                n = recv(probe->connection.polled.fd, probe->response + probe->response_size,
                         RESPONSE_SIZE_MAX - probe->response_size, MSG_DONTWAIT);
                if (n == -1 && errno != EAGAIN)
                        finish_probe(probe, reason_from_errno(errno, true), errno);
        } while (n != -1 && handle_received_data(probe, (size_t)n));
}

/* Handles the result of connect() and sends the check's `send` string. Returns false if the probe has ended
 * and was freed. */
static bool handle_connect_result(struct probe *probe, uint32_t events)
{
        char bytes[SEND_STRING_SIZE_MAX];
        const char *text = probe->check->tcp.send;
        int error = 0;
        socklen_t size = sizeof(error);

        if ((events & EPOLLERR) != 0 &&
            getsockopt(probe->connection.polled.fd, SOL_SOCKET, SO_ERROR, &error, &size) == -1)
                error = errno;
        probe->connection.connected = error == 0;
        if (error != 0)
                finish_probe(probe, reason_from_errno(error, false), error);
        else if (probe->check->socket == nullptr && is_connected_to_itself(probe))
                finish_probe(probe, REASON_REFUSED, 0);
        else if (text != nullptr &&
                 send(probe->connection.polled.fd, bytes, unescape_send_string(text, bytes),
                      MSG_NOSIGNAL | MSG_DONTWAIT) == -1)
                /* The string fits into a new socket's buffer, so EAGAIN cannot occur, and any error ends the
                 * probe. */
                finish_probe(probe, reason_from_errno(errno, true), errno);
        else if (probe->check->tcp.expect == nullptr)
                finish_probe(probe, REASON_OK, 0);
        else
                return true;
        return false;
}

static void on_ready(struct polled_socket *polled, uint32_t events)
{
        /* The cast is valid because `polled` is at the start of struct probe. */
        struct probe *probe = (struct probe *)polled;

        if ((probe->connection.connected || handle_connect_result(probe, events)) &&
            (events & ~(uint32_t)EPOLLOUT) != 0)
                read_response(probe);
}

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct probe *probe =
                calloc(1, sizeof(*probe) + (check->tcp.expect != nullptr ? RESPONSE_SIZE_MAX + 1 : 0));

        if (probe == nullptr)
                return -ENOMEM;
        probe->connection = (struct tcp_request){.poller = context->poller, .on_done = on_done, .user = user};
        probe->check = check;
        int fd = check->socket != nullptr
                         ? socket_connect_unix(check->socket, SOCK_STREAM | SOCK_NONBLOCK, SPAN_ZERO)
                         : probe_connect(&check->ip, check->port, &check->source);
        return tcp_request_start(&probe->connection, fd, on_ready, ret_probe);
}

const struct probe_ops probe_tcp = {
        .start = start_probe, .abort = abort_probe, .is_connecting = tcp_request_is_connecting};
