/* The client mode of haven-join, which runs on the new server. It connects to the inviting node, proves that
 * it knows the join token (`word` in the code), and passes the response to its parent, `haven join`. */
#include "tools/cli/join/protocol.h"

#include "base/net/ip.h"
#include "base/net/vrf.h"
#include "base/text.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define CONNECT_TIMEOUT        span_s(5) /* timeout for each address */
#define HANDSHAKE_TIMEOUT      span_s(20)
#define RECEIVE_BUNDLE_TIMEOUT span_s(90)

static int report_failure(const char *format, ...) __attribute__((format(printf, 1, 2)));

static int report_failure(const char *format, ...)
{
        char text[1024];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        join_ipc_send_text(JOIN_IPC_FD, JOIN_MSG_FAILED, text);
        return EXIT_FAILURE;
}

/* Connects to one address, with a timeout. Returns 0 or a negative errno. */
static int connect_with_timeout(const struct addrinfo *a, int *ret_fd)
{
        int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), error = 0;
        socklen_t size = sizeof(error);
        struct ip to;

        if (fd == -1)
                return -errno;
        ip_from_sockaddr(a->ai_addr, &to);
        if (vrf_bind(fd, vrf_for_destination(&to, NULL)) == -1 ||
            connect(fd, a->ai_addr, a->ai_addrlen) == -1)
                error = errno;
        if (error == EINPROGRESS) {
                struct pollfd p = {.fd = fd, .events = POLLOUT};
                int r = poll(&p, 1, (int)span_to_ms(CONNECT_TIMEOUT));
                error = r == 0 ? ETIMEDOUT : r == -1 ? errno : 0;
                if (r > 0)
                        getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size);
        }
        if (error)
                close(fd);
        else
                *ret_fd = fd;
        return -error;
}

static int report_unreachable(const char *where, const char *port, int error)
{
        if (error == -ECONNREFUSED)
                return report_failure(
                        "no invitation is open at %s port %s; run 'haven invite' on that server, then run the "
                        "printed command on this machine before the invitation expires",
                        where, port);
        return report_failure(
                "cannot connect to %s, TCP port %s: %s; use the address that 'haven invite' printed, "
                "and check the firewall",
                where, port, strerror(-error));
}

/* Resolves `where`, and connects to the first address that works. Returns the socket, or reports the reason
 * and returns -1. */
static int resolve_and_connect(const char *where, const char *port)
{
        struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *all;
        int fd = -1, error = 0;

        int r = getaddrinfo(where, port, &hints, &all);
        if (r != 0) {
                report_failure("cannot resolve %s: %s; use the IP address that 'haven invite' printed", where,
                               r == EAI_SYSTEM ? strerror(errno) : gai_strerror(r));
                return -1;
        }
        for (const struct addrinfo *a = all; a && fd == -1; a = a->ai_next) {
                int this_error = connect_with_timeout(a, &fd);
                /* If several addresses fail, report the first error, but prefer "connection refused", which
                 * is more informative than a timeout. */
                if (!error || this_error == -ECONNREFUSED)
                        error = this_error;
        }
        freeaddrinfo(all);
        if (fd == -1)
                report_unreachable(where, port, error);
        return fd;
}

/* Performs the handshake (crypto.h). On failure, reports the reason and returns false. */
static bool perform_handshake(int fd, const char *word, const char *where, struct join_keys *ret_keys)
{
        uint8_t answer[JOIN_ANSWER_SIZE];
        struct join_handshake asking;
        instant until = instant_add(instant_now(), HANDSHAKE_TIMEOUT);

        join_handshake_start(word, &asking);
        int error = join_write_all(fd, asking.hello, sizeof(asking.hello), until);
        if (!error)
                error = join_read_exact(fd, answer, sizeof(answer), until);
        if (error == -ENODATA || error == -ECONNRESET || error == -EPIPE)
                report_failure(
                        "%s rejected the token: it is wrong, expired or already used; use the latest command "
                        "that 'haven invite' printed, or run 'haven invite' again",
                        where);
        else if (error)
                report_failure("%s: %s", where, strerror(-error));
        else if (!join_handshake_finish(&asking, answer, ret_keys))
                report_failure(
                        "the server at %s failed to prove that it knows the token; no data was exchanged; "
                        "check that this is the address that 'haven invite' printed",
                        where);
        else
                return true;
        return false;
}

/* Fetches the cluster key and the configuration from the inviting node, passes them to the parent process,
 * and sends back the result of their installation. Returns the exit status. `hello` has the form "HOST
 * ADDRESS PORT": this machine's host name, and the address and port of the inviting node. */
static int run_join_exchange(const char *word, char *hello)
{
        const char *host = strsep(&hello, " "), *where = strsep(&hello, " "), *port = hello;
        struct join_message m = {.type = JOIN_MSG_REQUEST, .size = strlen(host), .bytes = (uint8_t *)host},
                            bundle, outcome;
        struct join_keys keys;

        if (!where || !port)
                return EXIT_FAILURE;
        int fd = resolve_and_connect(where, port);
        if (fd == -1 || !perform_handshake(fd, word, where, &keys))
                return EXIT_FAILURE;
        int error = join_send_encrypted(fd, &keys, &m, instant_add(instant_now(), HANDSHAKE_TIMEOUT));
        if (!error)
                error = join_receive_encrypted(fd, &keys, JOIN_MESSAGE_SIZE_MAX,
                                               instant_add(instant_now(), RECEIVE_BUNDLE_TIMEOUT), &bundle);
        if (error)
                return report_failure(
                        "the connection to %s was lost (%s); run 'haven invite' again on that server", where,
                        strerror(-error));
        join_ipc_send(JOIN_IPC_FD, bundle.type, bundle.bytes, bundle.size);
        if (bundle.type == JOIN_MSG_BUNDLE && join_ipc_receive(JOIN_IPC_FD, &outcome) == 0)
                join_send_encrypted(fd, &keys, &outcome, instant_add(instant_now(), HANDSHAKE_TIMEOUT));
        return EXIT_SUCCESS; /* Nothing is freed, because the process exits. */
}

int join_run_client(void)
{
        struct join_message word, hello;

        if (join_ipc_receive(JOIN_IPC_FD, &word) != 0 || join_ipc_receive(JOIN_IPC_FD, &hello) != 0 ||
            word.type != JOIN_MSG_TOKEN || hello.type != JOIN_MSG_CONNECT)
                return EXIT_FAILURE;
        return run_join_exchange((const char *)word.bytes, (char *)hello.bytes);
}
