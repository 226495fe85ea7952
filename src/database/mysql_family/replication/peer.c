/* The connections to the servers of other nodes. Those nodes may be down, so all I/O is nonblocking. The flavor
 * chooses the queries (flavor.h). */
#include "database/mysql_family/family.h"

#include "base/text.h"

#include <errmsg.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#define POLL_INTERVAL_MS      500
#define FAST_POLL_INTERVAL_MS 50
/* If a peer's response is urgent (maria_peer_needs_fast_poll()), block this long for it instead of checking
 * again in the next loop iteration. */
#define URGENT_RESPONSE_WAIT_MS 20
#define QUERY_TIMEOUT_MS        2500
/* Timeout for the server's greeting. It is longer than QUERY_TIMEOUT_MS because the server first looks up the
 * client's address in DNS (config/network.h). */
#define GREETING_TIMEOUT_MS 5000
/* A server that refuses this node's connections is reported only after this time. Harmless refusals, during a
 * server start or a key rotation, end sooner. */
#define REFUSAL_REPORT_DELAY_MS 5000

enum { PEER_DISCONNECTED, PEER_CONNECTING, PEER_READY, PEER_QUERYING, PEER_READING };

uint16_t maria_node_port(const struct data_context *d, uint8_t node)
{
        const struct maria_engine *m = d->engine_state;

        return d->settings.node[node].port != 0 ? d->settings.node[node].port : m->config.port;
}

bool maria_replicates_from(const struct data_context *d, uint8_t node)
{
        const struct maria_engine *m = d->engine_state;
        const struct maria_slave_status *s = &m->state.slave;

        return s->configured && strcmp(s->host, d->settings.node[node].address) == 0 &&
               s->port == maria_node_port(d, node);
}

static void disconnect_peer(struct maria_peer *p)
{
        maria_close(&p->sql);
        *p = (struct maria_peer){.next_poll = data_now_ms() + POLL_INTERVAL_MS,
                                 .connection_id = p->connection_id,
                                 .connected_at = p->connected_at};
}

/* Handles a failed connection attempt. A server that is not running is not reported. A server that keeps
 * refusing this node is reported, because that needs an administrator. */
static void handle_connect_failure(struct data_context *d, struct maria_peer *p)
{
        struct maria_engine *m = maria_get_engine(d);
        uint8_t node = (uint8_t)(p - m->peer);
        struct maria_connection_refusal *r = &m->refusal[node];
        unsigned code = mysql_errno(p->sql);
        bool lacks_tls = code == ER_ACCESS_DENIED_ERROR && d->settings.tls != DATA_TLS_PREFER &&
                         mysql_get_ssl_cipher(p->sql) == nullptr;

        /* If the server rejects a blocked host before the TLS handshake, the library reports a generic error,
         * and the server's error code appears only in the message. */
        if (code == CR_CONNECTION_ERROR && strstr(mysql_error(p->sql), "1129 - ") != nullptr)
                code = ER_HOST_IS_BLOCKED;
        if (code >= CR_MIN_ERROR && code <= CR_MAX_ERROR && code != CR_SSL_CONNECTION_ERROR) {
                *r = (struct maria_connection_refusal){0};
        } else if (r->code != code) {
                *r = (struct maria_connection_refusal){.code = code, .since = data_now_ms()};
        } else if (r->text[0] == '\0' && data_now_ms() >= r->since + REFUSAL_REPORT_DELAY_MS) {
                text_format(
                        r->text, sizeof(r->text), "cannot connect to the server on %s: %s",
                        d->settings.node[node].name,
                        lacks_tls
                                ? "the setting 'replication-tls' requires TLS, but that server has no certificate; set ssl_cert and ssl_key in its option file, and restart it"
                                : mysql_error(p->sql));
                data_log_event(d, "%s", r->text);
        }
        disconnect_peer(p);
        /* The commits of a primary that restarts wait until its synchronous replica has reconnected. */
        if (r->code == 0 && d->desired.mark && node == d->desired.owner)
                p->next_poll = data_now_ms() + FAST_POLL_INTERVAL_MS;
}

/* Processes the result of one step of a nonblocking connect. */
static void handle_connect_progress(struct data_context *d, struct maria_peer *p, const MYSQL *done)
{
        struct maria_engine *m = maria_get_engine(d);

        if (p->wait_events != 0)
                return;
        if (done == nullptr) {
                handle_connect_failure(d, p);
                return;
        }
        m->refusal[p - m->peer] = (struct maria_connection_refusal){0};
        p->state = PEER_READY;
        /* Delay the comparison of the two servers' settings, so that the queries that a failover waits for
         * are sent first. */
        p->settings_next = data_now_ms() + QUERY_TIMEOUT_MS;
}

static void connect_to_peer(struct data_context *d, uint8_t node)
{
        struct maria_engine *m = maria_get_engine(d);
        struct maria_peer *p = &m->peer[node];
        const struct data_node *to = &d->settings.node[node];
        unsigned seconds = QUERY_TIMEOUT_MS / 1000, off = 0, tcp = MYSQL_PROTOCOL_TCP;
        /* Unless the certificate is verified, the library uses TLS only if the server offers it. For
         * replication-tls = require, the server enforces TLS instead, through REQUIRE SSL on haven's
         * accounts. */
        my_bool use_tls = 1, verify = d->settings.tls == DATA_TLS_VERIFY;
        MYSQL *done = nullptr;

        p->sql = mysql_init(nullptr);
        if (p->sql == nullptr)
                return;
        mysql_options(p->sql, MYSQL_OPT_NONBLOCK, 0);
        mysql_options(p->sql, MYSQL_OPT_PROTOCOL, &tcp);
        mysql_options(p->sql, MYSQL_OPT_LOCAL_INFILE, &off);
        mysql_options(p->sql, MYSQL_OPT_BIND, data_node_address(&d->settings.node[d->settings.self]));
        mysql_options(p->sql, MYSQL_INIT_COMMAND, maria_flavor.session_sql);
        mysql_options(p->sql, MYSQL_SET_CHARSET_NAME, "utf8mb4");
        mysql_options(p->sql, MYSQL_OPT_SSL_ENFORCE, &use_tls);
        mysql_options(p->sql, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verify);
        if (verify)
                mysql_options(p->sql, MYSQL_OPT_SSL_CA, d->settings.ca);
        mysql_options(p->sql, MYSQL_OPT_CONNECT_TIMEOUT, &seconds);
        mysql_options(p->sql, MYSQL_OPT_READ_TIMEOUT, &seconds);
        mysql_options(p->sql, MYSQL_OPT_WRITE_TIMEOUT, &seconds);
        /* The account name is stored in `m` and not on the stack, because the library keeps a pointer to it
         * until the connection is established. */
        maria_account_name(&d->settings, MARIA_ASYNC_USER_PREFIX, d->settings.self, m->account);
        p->started_at = data_now_ms();
        p->state = PEER_CONNECTING;
        p->wait_events = mysql_real_connect_start(&done, p->sql, to->address, m->account, m->password,
                                                  nullptr, maria_node_port(d, node), nullptr, 0);
        handle_connect_progress(d, p, done);
}

static void send_peer_query(struct data_context *d, struct maria_peer *p, bool owner)
{
        char question[MARIA_PEER_QUERY_SIZE];
        int failed = 0;

        maria_flavor.build_peer_query(d, p, owner, question);
        p->started_at = data_now_ms();
        p->local_position = gtid_set_sequence_sum(&maria_get_engine(d)->state.binlog_pos);
        p->state = PEER_QUERYING;
        p->wait_events = mysql_real_query_start(&failed, p->sql, question, strlen(question));
        if (p->wait_events == 0 && failed != 0)
                disconnect_peer(p);
}

static void handle_query_result(struct data_context *d, struct maria_peer *p, MYSQL_RES *result, bool owner)
{
        if (result == nullptr) {
                disconnect_peer(p);
                return;
        }
        maria_flavor.handle_peer_result(d, p, result, owner);
        mysql_free_result(result);
        p->last_response = data_now_ms();
        p->state = PEER_READY;
}

bool maria_peer_needs_fast_poll(const struct data_context *d, uint8_t node)
{
        const struct maria_engine *m = d->engine_state;
        uint64_t bit = UINT64_C(1) << node;

        if ((m->fetch.awaited & bit) != 0)
                return true;
        if (d->observed.role != DATA_ROLE_PRIMARY)
                return node == d->desired.owner &&
                       ((!m->use_semisync && !data_is_asynchronous_replica(d)) || !m->peer[node].is_primary);
        return (d->desired.wait & ~d->observed.complete & (m->state.semisync_nodes | m->state.async_nodes) &
                bit) != 0;
}

/* Returns the MYSQL_WAIT_* events that have occurred, of those that the library is waiting for; 0 if none
 * has. */
static int poll_ready_events(const struct maria_peer *p, bool awaited)
{
        struct pollfd fd = {.fd = (int)mysql_get_socket(p->sql),
                            .events = (short)(((p->wait_events & MYSQL_WAIT_READ) != 0 ? POLLIN : 0) |
                                              ((p->wait_events & MYSQL_WAIT_WRITE) != 0 ? POLLOUT : 0) |
                                              ((p->wait_events & MYSQL_WAIT_EXCEPT) != 0 ? POLLPRI : 0))};

        bool greeting = p->state == PEER_CONNECTING && (p->wait_events & MYSQL_WAIT_READ) != 0;
        if (data_now_ms() > p->started_at + (greeting ? GREETING_TIMEOUT_MS : QUERY_TIMEOUT_MS)) {
                /* Shut the socket down, because Connector/C 3.3 ignores MYSQL_WAIT_TIMEOUT on a TLS
                 * connection. */
                shutdown(fd.fd, SHUT_RDWR);
                return MYSQL_WAIT_TIMEOUT;
        }
        if (poll(&fd, 1, awaited ? URGENT_RESPONSE_WAIT_MS : 0) <= 0)
                return 0;
        return ((fd.revents & (POLLIN | POLLHUP | POLLERR)) != 0 ? p->wait_events & MYSQL_WAIT_READ : 0) |
               ((fd.revents & (POLLOUT | POLLHUP | POLLERR)) != 0 ? p->wait_events & MYSQL_WAIT_WRITE : 0) |
               ((fd.revents & POLLPRI) != 0 ? p->wait_events & MYSQL_WAIT_EXCEPT : 0);
}

/* Puts the connection's socket into nonblocking mode, which Connector/C 3.3 does not do. Without TLS, the
 * library passes MSG_DONTWAIT instead, but OpenSSL does not. A read from a server that has lost power would
 * then block and delay the failover. Call this only after connecting, because the library's TLS handshake
 * needs blocking mode. */
static void make_nonblocking(MYSQL *sql)
{
        int fd = (int)mysql_get_socket(sql), flags = fcntl(fd, F_GETFL);

        if (flags != -1 && (flags & O_NONBLOCK) == 0)
                fcntl(fd, F_SETFL, flags | O_NONBLOCK);
}

/* Advances the current connection attempt or query. Returns false if it has to wait, or if the connection was
 * closed. */
static bool advance_peer_io(struct data_context *d, struct maria_peer *p, bool owner)
{
        MYSQL_RES *result = nullptr;
        MYSQL *done = nullptr;
        bool awaited = maria_peer_needs_fast_poll(d, (uint8_t)(p - maria_get_engine(d)->peer));
        int failed = 0, now = p->wait_events == 0 ? 0 : poll_ready_events(p, awaited);

        if (p->wait_events != 0 && now == 0)
                return false;
        switch (p->state) {
        case PEER_CONNECTING:
                p->wait_events = mysql_real_connect_cont(&done, p->sql, now);
                handle_connect_progress(d, p, done);
                return p->sql != nullptr;
        case PEER_READY:
                if (data_now_ms() < p->last_response + (awaited ? FAST_POLL_INTERVAL_MS : POLL_INTERVAL_MS))
                        return false;
                make_nonblocking(p->sql);
                send_peer_query(d, p, owner);
                return p->sql != nullptr;
        case PEER_QUERYING:
                if (p->wait_events != 0)
                        p->wait_events = mysql_real_query_cont(&failed, p->sql, now);
                if (p->wait_events != 0)
                        return true;
                if (failed != 0) {
                        disconnect_peer(p);
                        return false;
                }
                p->state = PEER_READING;
                p->wait_events = mysql_store_result_start(&result, p->sql);
                if (p->wait_events == 0)
                        handle_query_result(d, p, result, owner);
                return p->sql != nullptr;
        case PEER_READING:
                p->wait_events = mysql_store_result_cont(&result, p->sql, now);
                if (p->wait_events == 0)
                        handle_query_result(d, p, result, owner);
                return p->sql != nullptr;
        default: return false;
        }
}

void maria_poll_peers(struct data_context *d, uint64_t peers)
{
        struct maria_engine *m = maria_get_engine(d);

        for (uint8_t node = 0; node < DATA_NODES_MAX; node++) {
                struct maria_peer *p = &m->peer[node];
                bool wanted = (peers >> node & 1) != 0 && d->settings.node[node].name[0] != '\0';

                p->is_primary = p->is_primary && wanted && d->observed.role != DATA_ROLE_PRIMARY;
                if (!wanted && m->refusal[node].code != 0)
                        m->refusal[node] = (struct maria_connection_refusal){0};
                if (!wanted && p->sql != nullptr && p->state == PEER_READY)
                        disconnect_peer(p);
                if (wanted && p->sql == nullptr && data_now_ms() >= p->next_poll)
                        connect_to_peer(d, node);
                while (p->sql != nullptr && advance_peer_io(d, p, d->observed.role != DATA_ROLE_PRIMARY))
                        ;
        }
}

bool maria_is_any_node_not_polling(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char user[MARIA_USER_SIZE];

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                if (i == d->settings.self || d->settings.node[i].name[0] == '\0' ||
                    (!m->state.is_primary && i != d->desired.owner))
                        continue;
                if (!maria_query_has_row(
                            m,
                            "select id from information_schema.processlist where user = '%s' and command not like 'Binlog%%' and time < 5",
                            maria_account_name(&d->settings, MARIA_ASYNC_USER_PREFIX, i, user)))
                        return true;
        }
        return false;
}
