/* The server mode of haven-join, which runs on the inviting node. It waits for a client that knows the join
 * token (called `word` in the code). It then obtains the cluster key and the configuration from its parent
 * process `haven invite`, which runs as root, and sends them to that client. */
#include "tools/cli/join/protocol.h"

#include "base/net/ip.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PENDING_CLIENTS_MAX 16
/* timeout from accepting a connection to receiving the client's complete first message, the hello
 * (crypto.h) */
#define HELLO_TIMEOUT       span_s(10)
#define REQUEST_TIMEOUT     span_s(10)
#define SEND_BUNDLE_TIMEOUT span_s(60)
/* timeout for the joining machine to install the cluster key and the configuration, and to report the
 * result */
#define INSTALL_TIMEOUT span_s(120)
/* The invitation is canceled after this many attempts with a wrong join token. A few are allowed, because a
 * user may enter a mistyped or outdated token. */
#define WRONG_TOKENS_MAX 5
#define REQUEST_SIZE_MAX 128

/* A client that has connected, but has not sent all of its first handshake message (the hello) yet. */
struct pending_client {
        int fd; /* -1 if the slot is free */
        instant deadline;
        size_t used;
        uint8_t hello[JOIN_HELLO_SIZE];
        char address[IP_TEXT_SIZE];
};

struct join_listener {
        char token[JOIN_TOKEN_SIZE];
        instant deadline;
        int wrong_tokens;
        bool finished;
        struct pending_client client[PENDING_CLIENTS_MAX];
};

static void close_client(struct pending_client *g)
{
        if (g->fd != -1)
                close(g->fd);
        g->fd = -1;
}

/* Accepts a connection. If all slots are in use, the oldest connection is dropped, so that idle clients
 * cannot lock others out. */
static void accept_client(struct join_listener *l)
{
        struct sockaddr_storage from;
        socklen_t size = sizeof(from);
        struct pending_client *g = &l->client[0];
        struct ip ip;

        int fd = accept4(JOIN_LISTEN_FD, (struct sockaddr *)&from, &size, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd == -1)
                return;
        for (int i = 0; i < PENDING_CLIENTS_MAX && g->fd != -1; i++)
                if (l->client[i].fd == -1 || instant_before(l->client[i].deadline, g->deadline))
                        g = &l->client[i];
        close_client(g);
        *g = (struct pending_client){.fd = fd, .deadline = instant_add(instant_now(), HELLO_TIMEOUT)};
        ip_from_sockaddr((const struct sockaddr *)&from, &ip);
        ip_format(&ip, g->address);
}

static void record_wrong_token(struct join_listener *l, const struct pending_client *g)
{
        join_ipc_send_text(JOIN_IPC_FD, JOIN_MSG_WRONG_TOKEN, g->address);
        if (++l->wrong_tokens < WRONG_TOKENS_MAX)
                return;
        join_ipc_send_text(JOIN_IPC_FD, JOIN_MSG_TOO_MANY_TRIES, "");
        l->finished = true;
}

/* Sends the join request "HOST ADDRESS" to the parent, and waits for its answer. Returns false if the parent
 * has exited. */
static bool forward_request_to_parent(const struct pending_client *g, const struct join_message *host,
                                      struct join_message *ret_answer)
{
        char text[REQUEST_SIZE_MAX + IP_TEXT_SIZE + 2];

        snprintf(text, sizeof(text), "%s %s", (const char *)host->bytes, g->address);
        return join_ipc_send_text(JOIN_IPC_FD, JOIN_MSG_REQUEST, text) == 0 &&
               join_ipc_receive(JOIN_IPC_FD, ret_answer) == 0;
}

/* Waits until the joining machine reports whether it has installed the cluster key and the configuration, and
 * passes that result to the parent process `haven invite`. */
static void relay_install_result(struct pending_client *g, struct join_keys *keys)
{
        struct join_message outcome;
        int error = join_receive_encrypted(g->fd, keys, REQUEST_SIZE_MAX * 8,
                                           instant_add(instant_now(), INSTALL_TIMEOUT), &outcome);

        if (error || outcome.type != JOIN_MSG_INSTALL_RESULT)
                join_ipc_send_text(JOIN_IPC_FD, JOIN_MSG_CONNECTION_LOST, g->address);
        else
                join_ipc_send(JOIN_IPC_FD, JOIN_MSG_INSTALL_RESULT, outcome.bytes, outcome.size);
        if (!error)
                free(outcome.bytes);
}

static void serve_client(struct join_listener *l, struct pending_client *g)
{
        uint8_t answer[JOIN_ANSWER_SIZE];
        struct join_keys keys;
        struct join_message host = {0}, given = {0};
        instant soon = instant_add(instant_now(), REQUEST_TIMEOUT);

        /* A valid first handshake message (hello) does not prove that the client knows the token, because an
         * attacker could replay a captured one. The client is authenticated only by its next message, which
         * such an attacker cannot encrypt. */
        if (!join_handshake_respond(l->token, g->hello, answer, &keys) ||
            join_write_all(g->fd, answer, sizeof(answer), soon) != 0 ||
            join_receive_encrypted(g->fd, &keys, REQUEST_SIZE_MAX, soon, &host) != 0) {
                record_wrong_token(l, g);
                return;
        }
        l->finished = host.type != JOIN_MSG_REQUEST || !forward_request_to_parent(g, &host, &given);
        if (!l->finished) {
                int error = join_send_encrypted(g->fd, &keys, &given,
                                                instant_add(instant_now(), SEND_BUNDLE_TIMEOUT));
                /* The join token is for one use only. The invitation therefore ends once the cluster key and
                 * the configuration have been sent, even if they may not have arrived. */
                l->finished = given.type == JOIN_MSG_BUNDLE;
                if (l->finished && error)
                        join_ipc_send_text(JOIN_IPC_FD, JOIN_MSG_CONNECTION_LOST, g->address);
                else if (l->finished)
                        relay_install_result(g, &keys);
        }
        free(host.bytes);
        free(given.bytes);
}

static void receive_hello(struct join_listener *l, struct pending_client *g)
{
        ssize_t n = recv(g->fd, g->hello + g->used, JOIN_HELLO_SIZE - g->used, 0);

        if (n == -1 && (errno == EAGAIN || errno == EINTR))
                return;
        if (n > 0) {
                g->used += (size_t)n;
                if (g->used < JOIN_HELLO_SIZE)
                        return;
                serve_client(l, g);
        }
        close_client(g);
}

/* Waits until a socket is readable, or until the invitation or a client times out. */
static void poll_sockets(struct join_listener *l, struct pollfd p[static PENDING_CLIENTS_MAX + 2])
{
        instant until = l->deadline, now = instant_now();

        p[0] = (struct pollfd){.fd = JOIN_IPC_FD, .events = POLLIN};
        p[1] = (struct pollfd){.fd = JOIN_LISTEN_FD, .events = POLLIN};
        for (int i = 0; i < PENDING_CLIENTS_MAX; i++) {
                struct pending_client *g = &l->client[i];
                if (g->fd != -1 && instant_reached(now, g->deadline))
                        close_client(g);
                if (g->fd != -1)
                        until = instant_min(until, g->deadline);
                p[i + 2] = (struct pollfd){.fd = g->fd, .events = POLLIN};
        }
        if (poll(p, PENDING_CLIENTS_MAX + 2, (int)span_to_ms(span_between(now, until))) <= 0)
                for (int i = 0; i < PENDING_CLIENTS_MAX + 2; i++)
                        p[i].revents = 0;
}

int join_run_server(span duration)
{
        struct join_listener l = {.deadline = instant_add(instant_now(), duration)};
        struct pollfd p[PENDING_CLIENTS_MAX + 2];
        struct join_message word;

        if (join_ipc_receive(JOIN_IPC_FD, &word) != 0 || word.type != JOIN_MSG_TOKEN ||
            !join_token_parse((const char *)word.bytes, l.token))
                return EXIT_FAILURE;
        free(word.bytes);
        for (int i = 0; i < PENDING_CLIENTS_MAX; i++)
                l.client[i].fd = -1;
        while (!l.finished) {
                if (instant_reached(instant_now(), l.deadline))
                        return join_ipc_send_text(JOIN_IPC_FD, JOIN_MSG_EXPIRED, "") ? EXIT_FAILURE
                                                                                     : EXIT_SUCCESS;
                poll_sockets(&l, p);
                if (p[0].revents)
                        /* The parent sends only in response to a message from this process. A readable socket
                         * therefore means that the parent has exited. */
                        break;
                for (int i = 0; i < PENDING_CLIENTS_MAX && !l.finished; i++)
                        if (p[i + 2].revents)
                                receive_hello(&l, &l.client[i]);
                if (p[1].revents && !l.finished)
                        accept_client(&l);
        }
        return EXIT_SUCCESS;
}
