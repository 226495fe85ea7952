/* The client mode of haven-join, which runs on the new server. It connects to the inviting node, proves that
 * it knows the join token (the "word"), and passes the response to its parent, `haven join`. */
#include "tools/cli/join/protocol.h"

#include "base/net/ip.h"
#include "base/text.h"
#include "base/net/vrf.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define CONNECT_TIME span_s(5) /* timeout for each address */
#define ANSWER_TIME  span_s(20)
#define PARCEL_TIME  span_s(90)

static int fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

static int fail(const char *format, ...)
{
        char text[1024];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        join_talk_say_text(JOIN_TALK_FD, JOIN_FAILED, text);
        return EXIT_FAILURE;
}

/* Connects to one address, with a timeout. Returns 0 or a negative errno. */
static int connect_to(const struct addrinfo *a, int *ret_fd)
{
        int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), error = 0;
        socklen_t size = sizeof(error);
        struct ip to;

        if (fd == -1)
                return -errno;
        ip_from_sockaddr(a->ai_addr, &to);
        if (vrf_bind(fd, vrf_toward(&to, NULL)) == -1 || connect(fd, a->ai_addr, a->ai_addrlen) == -1)
                error = errno;
        if (error == EINPROGRESS) {
                struct pollfd p = {.fd = fd, .events = POLLOUT};
                int r = poll(&p, 1, (int)span_to_ms(CONNECT_TIME));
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

static int say_unreachable(const char *where, const char *port, int error)
{
        if (error == -ECONNREFUSED)
                return fail(
                        "no invitation is open at %s port %s; run 'haven invite' on that server, then run the "
                        "printed command on this machine before the invitation expires",
                        where, port);
        return fail("cannot connect to %s, TCP port %s: %s; use the address that 'haven invite' printed, "
                    "and check the firewall",
                    where, port, strerror(-error));
}

/* Resolves `where`, and connects to the first address that works. Returns the socket, or reports the reason
 * and returns -1. */
static int find(const char *where, const char *port)
{
        struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *all;
        int fd = -1, error = 0;

        int r = getaddrinfo(where, port, &hints, &all);
        if (r != 0) {
                fail("cannot resolve %s: %s; use the IP address that 'haven invite' printed", where,
                     r == EAI_SYSTEM ? strerror(errno) : gai_strerror(r));
                return -1;
        }
        for (const struct addrinfo *a = all; a && fd == -1; a = a->ai_next) {
                int this_error = connect_to(a, &fd);
                /* If several addresses fail, report the first error, but prefer "connection refused", which
                 * is more informative than a timeout. */
                if (!error || this_error == -ECONNREFUSED)
                        error = this_error;
        }
        freeaddrinfo(all);
        if (fd == -1)
                say_unreachable(where, port, error);
        return fd;
}

/* Performs the handshake (crypto.h). On failure, reports the reason and returns false. */
static bool agree(int fd, const char *word, const char *where, struct join_keys *ret_keys)
{
        uint8_t answer[JOIN_ANSWER];
        struct join_asking asking;
        instant until = instant_add(instant_now(), ANSWER_TIME);

        join_ask(word, &asking);
        int error = join_write(fd, asking.hello, sizeof(asking.hello), until);
        if (!error)
                error = join_read(fd, answer, sizeof(answer), until);
        if (error == -ENODATA || error == -ECONNRESET || error == -EPIPE)
                fail("%s rejected the token: it is wrong, expired or already used; use the latest command "
                     "that 'haven invite' printed, or run 'haven invite' again",
                     where);
        else if (error)
                fail("%s: %s", where, strerror(-error));
        else if (!join_agree(&asking, answer, ret_keys))
                fail("the server at %s failed to prove that it knows the token; no data was exchanged; "
                     "check that this is the address that 'haven invite' printed",
                     where);
        else
                return true;
        return false;
}

/* Runs the whole exchange, and returns the exit status. `hello` has the form "HOST ADDRESS PORT": this
 * machine's host name, and the address and port of the inviting node. */
static int talk(const char *word, char *hello)
{
        const char *host = strsep(&hello, " "), *where = strsep(&hello, " "), *port = hello;
        struct join_message m = {.kind = JOIN_ASKS, .n = strlen(host), .bytes = (uint8_t *)host}, parcel,
                            outcome;
        struct join_keys keys;

        if (!where || !port)
                return EXIT_FAILURE;
        int fd = find(where, port);
        if (fd == -1 || !agree(fd, word, where, &keys))
                return EXIT_FAILURE;
        int error = join_wire_say(fd, &keys, &m, instant_add(instant_now(), ANSWER_TIME));
        if (!error)
                error = join_wire_hear(fd, &keys, JOIN_BYTES_MAX, instant_add(instant_now(), PARCEL_TIME),
                                       &parcel);
        if (error)
                return fail("the connection to %s was lost (%s); run 'haven invite' again on that server",
                            where, strerror(-error));
        join_talk_say(JOIN_TALK_FD, parcel.kind, parcel.bytes, parcel.n);
        if (parcel.kind == JOIN_PARCEL && join_talk_hear(JOIN_TALK_FD, &outcome) == 0)
                join_wire_say(fd, &keys, &outcome, instant_add(instant_now(), ANSWER_TIME));
        return EXIT_SUCCESS; /* Nothing is freed, because the process exits. */
}

int join_call(void)
{
        struct join_message word, hello;

        if (join_talk_hear(JOIN_TALK_FD, &word) != 0 || join_talk_hear(JOIN_TALK_FD, &hello) != 0 ||
            word.kind != JOIN_WORD_IS || hello.kind != JOIN_CALL)
                return EXIT_FAILURE;
        return talk((const char *)word.bytes, (char *)hello.bytes);
}
