/* haven-join, the helper that does the network communication of `haven invite` and `haven
 * join`. It runs without privileges, and exits when the command that started it does. */
#include "base/bytes.h"
#include "base/child/sandbox.h"
#include "base/cleanup.h"
#include "base/instant.h"
#include "base/net/ip.h"
#include "base/net/vrf.h"
#include "base/system/privilege.h"
#include "tools/cli/join/crypto.h"
#include "tools/cli/join/ipc.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

/* --- Messages --- */

/* Encrypted messages (crypto.h) on the TCP connection between two haven-join processes. */

#define LENGTH_PREFIX_SIZE 4

/* Encrypts and sends a message. Returns 0 or a negative errno.
 *
 * The packet consists of a u32 length, followed by the ciphertext of a u8
 * message type and the payload. */
static int join_send_encrypted(int fd, struct join_keys *keys, const struct join_message *m, instant until)
{
        size_t n = 1 + m->size;
        uint8_t *plain = malloc(n), *packet = malloc(LENGTH_PREFIX_SIZE + n + JOIN_AUTH_TAG_SIZE);
        struct writer w;
        int error = -ENOMEM;

        if (plain && packet) {
                plain[0] = (uint8_t)m->type;
                memcpy(plain + 1, m->bytes, m->size);
                writer_init(&w, packet, LENGTH_PREFIX_SIZE);
                writer_put_u32(&w, (uint32_t)(n + JOIN_AUTH_TAG_SIZE));
                join_encrypt(keys, plain, n, packet + LENGTH_PREFIX_SIZE);
                error = join_write_all(fd, packet, LENGTH_PREFIX_SIZE + n + JOIN_AUTH_TAG_SIZE, until);
        }
        free(plain);
        free(packet);
        return error;
}

/* Receives the next message, of at most `max_size` bytes. The caller frees `ret_message->bytes`. Returns 0,
 * -EBADMSG if the message is malformed or not authentic, or another negative errno. */
static int join_receive_encrypted(int fd, struct join_keys *keys, size_t max_size, instant until,
                                  struct join_message *ret_message)
{
        uint8_t length[LENGTH_PREFIX_SIZE];
        struct reader r;
        int error = join_read_exact(fd, length, LENGTH_PREFIX_SIZE, until);

        if (error)
                return error;
        reader_init(&r, length, LENGTH_PREFIX_SIZE);
        size_t n = reader_get_u32(&r);
        if (n < 1 + JOIN_AUTH_TAG_SIZE || n > max_size + 1 + JOIN_AUTH_TAG_SIZE)
                return -EBADMSG;
        uint8_t *bytes = malloc(n);
        error = bytes ? join_read_exact(fd, bytes, n, until) : -ENOMEM;
        if (!error && (!join_decrypt(keys, bytes, n) || bytes[0] >= JOIN_MSG_TYPE_COUNT))
                error = -EBADMSG;
        if (error) {
                free(bytes);
                return error;
        }
        *ret_message =
                (struct join_message){.type = bytes[0], .size = n - 1 - JOIN_AUTH_TAG_SIZE, .bytes = bytes};
        memmove(bytes, bytes + 1, ret_message->size);
        bytes[ret_message->size] = '\0'; /* There is room for the NUL where the authentication tag was. */
        return 0;
}

/* --- The joining node --- */

/* The client mode of haven-join, which runs on the new server. It connects to the inviting node, proves that
 * it knows the join token (`word` in the code), and passes the response to its parent, `haven join`. */

#define CONNECT_TIMEOUT        span_s(5) /* timeout for each address */
#define HANDSHAKE_TIMEOUT      span_s(20)
#define RECEIVE_BUNDLE_TIMEOUT span_s(90)

__attribute__((format(printf, 1, 2))) static int report_failure(const char *format, ...)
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
        if (vrf_bind(fd, vrf_for_destination(&to, nullptr)) == -1 ||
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

/* Passes the answer to JOIN_MSG_FETCH_FILES to the parent. */
static bool relay_files_to_parent(int fd, struct join_keys *keys)
{
        for (struct join_message m;;) {
                if (join_receive_encrypted(fd, keys, JOIN_MESSAGE_SIZE_MAX,
                                           instant_add(instant_now(), RECEIVE_BUNDLE_TIMEOUT), &m) != 0)
                        return false;
                int error = join_ipc_send(JOIN_IPC_FD, m.type, m.bytes, m.size);
                free(m.bytes);
                if (error || m.type == JOIN_MSG_FILES_END)
                        return !error;
        }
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
        for (bool continues = bundle.type == JOIN_MSG_BUNDLE; continues;)
                continues = join_ipc_receive(JOIN_IPC_FD, &outcome) == 0 &&
                            join_send_encrypted(fd, &keys, &outcome,
                                                instant_add(instant_now(), HANDSHAKE_TIMEOUT)) == 0 &&
                            outcome.type == JOIN_MSG_FETCH_FILES && relay_files_to_parent(fd, &keys);
        return EXIT_SUCCESS; /* Nothing is freed, because the process exits. */
}

static int join_run_client(void)
{
        struct join_message word, hello;

        if (join_ipc_receive(JOIN_IPC_FD, &word) != 0 || join_ipc_receive(JOIN_IPC_FD, &hello) != 0 ||
            word.type != JOIN_MSG_TOKEN || hello.type != JOIN_MSG_CONNECT)
                return EXIT_FAILURE;
        return run_join_exchange((const char *)word.bytes, (char *)hello.bytes);
}

/* --- The inviting node --- */

/* The server mode of haven-join, which runs on the inviting node. It waits for a client that knows the join
 * token (called `word` in the code). It then obtains the cluster key and the configuration from its parent
 * process `haven invite`, which runs as root, and sends them to that client. */

#define PENDING_CLIENTS_MAX 16
/* timeout from accepting a connection to receiving the client's complete first message, the hello
 * (crypto.h) */
#define HELLO_TIMEOUT       span_s(10)
#define REQUEST_TIMEOUT     span_s(10)
#define SEND_BUNDLE_TIMEOUT span_s(60)
/* The joining machine can wait for its user, and install packages. TCP's keepalive detects that it is gone. */
#define INSTALL_TIMEOUT span_s(4 * 60 * 60)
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

/* Accepts a connection. If all slots are in use, the oldest connection is dropped, so that idle clients
 * cannot lock others out. */
static void accept_client(struct join_listener *l)
{
        struct sockaddr_storage from;
        socklen_t size = sizeof(from);
        struct pending_client *client = &l->client[0];
        struct ip ip;

        int fd = accept4(JOIN_LISTEN_FD, (struct sockaddr *)&from, &size, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd == -1)
                return;
        for (int i = 0; i < PENDING_CLIENTS_MAX && client->fd != -1; i++)
                if (l->client[i].fd == -1 || instant_before(l->client[i].deadline, client->deadline))
                        client = &l->client[i];
        cleanup_close(&client->fd);
        *client = (struct pending_client){.fd = fd, .deadline = instant_add(instant_now(), HELLO_TIMEOUT)};
        ip_from_sockaddr((const struct sockaddr *)&from, &ip);
        ip_format(&ip, client->address);
}

static void record_wrong_token(struct join_listener *l, const struct pending_client *client)
{
        join_ipc_send_text(JOIN_IPC_FD, JOIN_MSG_WRONG_TOKEN, client->address);
        if (++l->wrong_tokens < WRONG_TOKENS_MAX)
                return;
        join_ipc_send_text(JOIN_IPC_FD, JOIN_MSG_TOO_MANY_TRIES, "");
        l->finished = true;
}

/* Sends the join request "HOST ADDRESS" to the parent, and waits for its answer. Returns false if the parent
 * has exited. */
static bool forward_request_to_parent(const struct pending_client *client, const struct join_message *host,
                                      struct join_message *ret_answer)
{
        char text[REQUEST_SIZE_MAX + IP_TEXT_SIZE + 2];

        snprintf(text, sizeof(text), "%s %s", (const char *)host->bytes, client->address);
        return join_ipc_send_text(JOIN_IPC_FD, JOIN_MSG_REQUEST, text) == 0 &&
               join_ipc_receive(JOIN_IPC_FD, ret_answer) == 0;
}

/* Passes the answer to JOIN_MSG_FETCH_FILES to the client. Reads the whole answer even after a failure. */
static bool relay_files_to_client(const struct pending_client *client, struct join_keys *keys)
{
        struct join_message m = {0};
        bool good = true;

        while (m.type != JOIN_MSG_FILES_END) {
                if (join_ipc_receive(JOIN_IPC_FD, &m) != 0)
                        return false;
                good = good && join_send_encrypted(client->fd, keys, &m,
                                                   instant_add(instant_now(), SEND_BUNDLE_TIMEOUT)) == 0;
                free(m.bytes);
        }
        return good;
}

/* Returns false on a timeout, or if the parent has exited. */
static bool wait_for_client(const struct pending_client *client)
{
        struct pollfd p[] = {{.fd = client->fd, .events = POLLIN}, {.fd = JOIN_IPC_FD, .events = POLLIN}};

        return poll(p, 2, (int)span_to_ms(INSTALL_TIMEOUT)) > 0 && !p[1].revents;
}

/* Serves the joining machine until it reports whether it has installed the cluster key and the configuration, and
 * passes that result to the parent process `haven invite`. */
static void relay_installation(const struct pending_client *client, struct join_keys *keys)
{
        struct join_message m;

        while (wait_for_client(client) &&
               join_receive_encrypted(client->fd, keys, JOIN_MESSAGE_SIZE_MAX,
                                      instant_add(instant_now(), SEND_BUNDLE_TIMEOUT), &m) == 0) {
                bool is_sent = (m.type == JOIN_MSG_INSTALL_RESULT || m.type == JOIN_MSG_FETCH_FILES) &&
                               join_ipc_send(JOIN_IPC_FD, m.type, m.bytes, m.size) == 0;
                free(m.bytes);
                if (is_sent && m.type == JOIN_MSG_INSTALL_RESULT)
                        return;
                if (!is_sent || !relay_files_to_client(client, keys))
                        break;
        }
        join_ipc_send_text(JOIN_IPC_FD, JOIN_MSG_CONNECTION_LOST, client->address);
}

static void serve_client(struct join_listener *l, struct pending_client *client)
{
        uint8_t answer[JOIN_ANSWER_SIZE];
        struct join_keys keys;
        struct join_message host = {0}, given = {0};
        instant soon = instant_add(instant_now(), REQUEST_TIMEOUT);

        /* A valid first handshake message (hello) does not prove that the client knows the token, because an
         * attacker could replay a captured one. The client is authenticated only by its next message, which
         * such an attacker cannot encrypt. */
        if (!join_handshake_respond(l->token, client->hello, answer, &keys) ||
            join_write_all(client->fd, answer, sizeof(answer), soon) != 0 ||
            join_receive_encrypted(client->fd, &keys, REQUEST_SIZE_MAX, soon, &host) != 0) {
                record_wrong_token(l, client);
                return;
        }
        l->finished = host.type != JOIN_MSG_REQUEST || !forward_request_to_parent(client, &host, &given);
        if (!l->finished) {
                int error = join_send_encrypted(client->fd, &keys, &given,
                                                instant_add(instant_now(), SEND_BUNDLE_TIMEOUT));
                /* The join token is for one use only. The invitation therefore ends once the cluster key and
                 * the configuration have been sent, even if they may not have arrived. */
                l->finished = given.type == JOIN_MSG_BUNDLE;
                if (l->finished && error)
                        join_ipc_send_text(JOIN_IPC_FD, JOIN_MSG_CONNECTION_LOST, client->address);
                else if (l->finished)
                        relay_installation(client, &keys);
        }
        free(host.bytes);
        free(given.bytes);
}

static void receive_hello(struct join_listener *l, struct pending_client *client)
{
        ssize_t n = recv(client->fd, client->hello + client->used, JOIN_HELLO_SIZE - client->used, 0);

        if (n == -1 && (errno == EAGAIN || errno == EINTR))
                return;
        if (n > 0) {
                client->used += (size_t)n;
                if (client->used < JOIN_HELLO_SIZE)
                        return;
                serve_client(l, client);
        }
        cleanup_close(&client->fd);
}

/* Waits until a socket is readable, or until the invitation or a client times out. */
static void poll_sockets(struct join_listener *l, struct pollfd p[static PENDING_CLIENTS_MAX + 2])
{
        instant until = l->deadline, now = instant_now();

        p[0] = (struct pollfd){.fd = JOIN_IPC_FD, .events = POLLIN};
        p[1] = (struct pollfd){.fd = JOIN_LISTEN_FD, .events = POLLIN};
        for (int i = 0; i < PENDING_CLIENTS_MAX; i++) {
                struct pending_client *client = &l->client[i];
                if (client->fd != -1 && instant_reached(now, client->deadline))
                        cleanup_close(&client->fd);
                if (client->fd != -1)
                        until = instant_min(until, client->deadline);
                p[i + 2] = (struct pollfd){.fd = client->fd, .events = POLLIN};
        }
        if (poll(p, PENDING_CLIENTS_MAX + 2, (int)span_to_ms(span_between(now, until))) <= 0)
                for (int i = 0; i < PENDING_CLIENTS_MAX + 2; i++)
                        p[i].revents = 0;
}

static int join_run_server(span duration)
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

/* --- The program --- */

int main(int argc, char **argv)
{
        span duration;
        int error = sodium_init() == -1 ? -1 : sandbox_enter();

        if (error) {
                char cause[PRIVILEGE_TEXT_SIZE];

                fprintf(stderr, "haven-join: cannot drop privileges: %s\n",
                        privilege_explain_user_switch(error, cause));
                return EXIT_FAILURE;
        }
        /* Prevent other processes from reading the cluster key from this process's memory. */
        prctl(PR_SET_DUMPABLE, 0);
        signal(SIGPIPE, SIG_IGN);
        if (argc == 3 && strcmp(argv[1], "listen") == 0 && span_parse(argv[2], &duration) == 0)
                return join_run_server(duration);
        if (argc == 2 && strcmp(argv[1], "call") == 0)
                return join_run_client();
        fprintf(stderr, "haven-join is an internal helper of 'haven invite' and 'haven join'; do not run "
                        "it directly\n");
        return EXIT_FAILURE;
}
