/* Queries the MariaDB servers of other nodes. Those nodes may be down, so all I/O is nonblocking.
 *
 * The primary asks its replicas how much they have received. A replica asks the primary whether it may
 * acknowledge commits, and holds a user lock on the primary for as long as it requests a copy of the data. */
#include "resource/database/mariadb/mariadb.h"

#include "base/text.h"

#include <errmsg.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#define EVERY_MS    500
#define SOON_MS     50
#define AT_ONCE_MS  20 /* Time to wait for an urgent response instead of deferring it to the next look. */
#define PATIENCE_MS 2500
/* Timeout for the server's greeting. It is longer than PATIENCE_MS because the server first looks up the
 * client's address in DNS (config/network.h). */
#define GREETING_MS 5000
#define EVENTS_MS   5000
#define SETTINGS_MS 10000
/* A refusal is reported only after this time. Refusals during a start or a key rotation end sooner. */
#define REFUSED_MS 5000

#define ACCESS_DENIED 1045
#define HOST_BLOCKED  1129

enum { PEER_AWAY, PEER_CONNECTING, PEER_READY, PEER_ASKING, PEER_READING };

static void hang_up(struct maria_peer *p)
{
        if (p->sql != NULL)
                mysql_close(p->sql);
        *p = (struct maria_peer){
                .next = data_now_ms() + EVERY_MS, .connection = p->connection, .connected = p->connected};
}

/* Handles a failed connection attempt. A server that is not running is not reported. A server that keeps
 * refusing this node is reported, because that needs an administrator. */
static void connect_failed(struct data *d, struct maria_peer *p)
{
        struct maria *m = maria_of(d);
        uint8_t node = (uint8_t)(p - m->peer);
        struct maria_refusal *r = &m->refusal[node];
        unsigned code = mysql_errno(p->sql);
        bool lacks_tls = code == ACCESS_DENIED && d->settings.tls != DATA_TLS_PREFER &&
                         mysql_get_ssl_cipher(p->sql) == NULL;

        /* If the server rejects a blocked host before the TLS handshake, the library reports a generic error,
         * and the server's error code appears only in the message. */
        if (code == CR_CONNECTION_ERROR && strstr(mysql_error(p->sql), "1129 - ") != NULL)
                code = HOST_BLOCKED;
        if (code >= CR_MIN_ERROR && code <= CR_MAX_ERROR && code != CR_SSL_CONNECTION_ERROR) {
                *r = (struct maria_refusal){0};
        } else if (r->code != code) {
                *r = (struct maria_refusal){.code = code, .since = data_now_ms()};
        } else if (r->text[0] == '\0' && data_now_ms() >= r->since + REFUSED_MS) {
                text_format(
                        r->text, sizeof(r->text), "cannot connect to the server on %s: %s",
                        d->settings.node[node].name,
                        lacks_tls
                                ? "the setting 'replication-tls' requires TLS, but that server has no certificate; set ssl_cert and ssl_key in its option file, and restart it"
                                : mysql_error(p->sql));
                data_event(d, "%s", r->text);
        }
        hang_up(p);
}

/* Processes the result of one step of a nonblocking connect. */
static void connect_stepped(struct data *d, struct maria_peer *p, const MYSQL *done)
{
        struct maria *m = maria_of(d);

        if (p->wanted != 0)
                return;
        if (done == NULL) {
                connect_failed(d, p);
                return;
        }
        m->refusal[p - m->peer] = (struct maria_refusal){0};
        p->state = PEER_READY;
        /* Delay the comparison of the settings, so that the queries that a failover waits for are sent
         * first. */
        p->settings_next = data_now_ms() + PATIENCE_MS;
}

static void call(struct data *d, uint8_t node)
{
        struct maria *m = maria_of(d);
        struct maria_peer *p = &m->peer[node];
        const struct data_node *to = &d->settings.node[node];
        unsigned seconds = PATIENCE_MS / 1000, off = 0, tcp = MYSQL_PROTOCOL_TCP;
        /* Unless the certificate is verified, the library uses TLS only if the server offers it. For
         * replication-tls = require, the server enforces TLS instead, through REQUIRE SSL on haven's
         * accounts. */
        my_bool use_tls = 1, verify = d->settings.tls == DATA_TLS_VERIFY;
        MYSQL *done = NULL;

        p->sql = mysql_init(NULL);
        if (p->sql == NULL)
                return;
        mysql_options(p->sql, MYSQL_OPT_NONBLOCK, 0);
        mysql_options(p->sql, MYSQL_OPT_PROTOCOL, &tcp);
        mysql_options(p->sql, MYSQL_OPT_LOCAL_INFILE, &off);
        mysql_options(p->sql, MYSQL_OPT_BIND, data_node_address(&d->settings.node[d->settings.self]));
        mysql_options(p->sql, MYSQL_INIT_COMMAND, MARIA_SESSION_SQL);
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
        text_format(m->account, sizeof(m->account), MARIA_FOLLOW "%s",
                    d->settings.node[d->settings.self].name);
        p->began = data_now_ms();
        p->state = PEER_CONNECTING;
        p->wanted = mysql_real_connect_start(&done, p->sql, to->address, m->account, m->password, NULL,
                                             to->port != 0 ? to->port : m->config.port, NULL, 0);
        connect_stepped(d, p, done);
}

static void ask(struct data *d, struct maria_peer *p, bool owner)
{
        struct maria *m = maria_of(d);
        const char *self = d->settings.node[d->settings.self].name;
        char question[2048];
        /* While haven-data-copy is waiting for data, the query below holds the user lock that asks the
         * primary for a copy (clone/clone.c). */
        bool listens = m->want_clone && data_job_runs(d);
        int failed = 0;

        p->asked_events = owner && m->config.events && data_now_ms() >= p->events_next &&
                          d->is.role == DATA_ROLE_FOLLOWER && m->lock == NULL;
        p->asked_end = owner && !p->asked_events && m->end.file[0] != '\0' && !m->end.answered &&
                       p == &m->peer[m->end.owner];
        p->asked_settings = owner && !p->asked_events && !p->asked_end && p->leads &&
                            m->now.slave.io_connected && data_now_ms() >= p->settings_next;
        if (p->asked_settings)
                text_copy(question, sizeof(question), MARIA_SETTINGS_SQL);
        else if (p->asked_events)
                text_copy(question, sizeof(question), "select db, name, status from mysql.event");
        else if (p->asked_end)
                text_format(question, sizeof(question),
                            "select ifnull(binlog_gtid_pos('%s', %llu), 'unknown') as position", m->end.file,
                            (unsigned long long)m->end.at);
        else if (owner)
                /* User locks are recursive, so a lock that this session holds must not be taken again. */
                text_format(
                        question, sizeof(question),
                        "select not @@global.read_only as leads, @@global.gtid_binlog_state as history, " MARIA_RECOVERY_SQL
                        " as recovery,"
                        " is_used_lock('" MARIA_CONFIRM "%s') is not null as lets_confirm,"
                        " is_used_lock('" MARIA_NARROW "') is not null as narrow,"
                        " if(is_used_lock('" MARIA_NARROW "%s') is null, get_lock('" MARIA_NARROW
                        "%s', 0), 1),"
                        " if(%d = (is_used_lock('" MARIA_CLONE
                        "%s') <=> connection_id()), 1, %s_lock('" MARIA_CLONE "%s'%s))",
                        self, self, self, listens, self, listens ? "get" : "release", self,
                        listens ? ", 0" : "");
        else
                text_copy(question, sizeof(question), "show slave status");
        p->began = data_now_ms();
        p->written = gtid_set_sum(&m->now.written);
        p->state = PEER_ASKING;
        p->wanted = mysql_real_query_start(&failed, p->sql, question, strlen(question));
        if (p->wanted == 0 && failed != 0)
                hang_up(p);
}

/* Stores the primary's GTID history and recovery ID. Returns false for a late response from a former
 * primary. */
static bool take_primary(struct data *d, const struct maria_peer *p, MYSQL_RES *result, MYSQL_ROW row)
{
        struct maria *m = maria_of(d);
        char *history = p - m->peer == d->want.owner ? strdup(maria_column(result, row, "history")) : NULL;

        if (history == NULL)
                return false;
        free(m->primary.history);
        m->primary.history = history;
        text_copy(m->primary.recovery, sizeof(m->primary.recovery), maria_column(result, row, "recovery"));
        return true;
}

static void take(struct data *d, struct maria_peer *p, MYSQL_RES *result, bool owner)
{
        struct maria *m = maria_of(d);
        struct gtid_set position;
        MYSQL_ROW row =
                result == NULL || p->asked_events || p->asked_settings ? NULL : mysql_fetch_row(result);

        if (result == NULL) {
                hang_up(p);
                return;
        }
        if (p->asked_settings) {
                if (m->now.slave.io_connected)
                        maria_readiness_compare(d, (uint8_t)(p - m->peer), result);
                p->settings_next = data_now_ms() + SETTINGS_MS;
        } else if (p->asked_events) {
                maria_events_take(d, result);
                p->events_next = data_now_ms() + EVENTS_MS;
        } else if (p->asked_end && m->end.file[0] == '\0') {
                /* Ignore the response, because another copy has been started in the meantime. */
        } else if (p->asked_end) {
                m->end.answered = true;
                m->end.known = row != NULL && gtid_set_read(maria_column(result, row, "position"), &position);
                if (m->end.known)
                        gtid_set_join(&m->end.position, &position);
        } else if (owner) {
                p->leads = row != NULL && atoi(maria_column(result, row, "leads")) != 0 &&
                           take_primary(d, p, result, row);
                p->lets_confirm = row != NULL && atoi(maria_column(result, row, "lets_confirm")) != 0;
                p->narrow = p->leads && atoi(maria_column(result, row, "narrow")) != 0;
        } else if (row != NULL) {
                bool known = gtid_set_read(maria_column(result, row, "Gtid_IO_Pos"), &p->received);
                p->behind_seconds = (uint32_t)atoi(maria_column(result, row, "Seconds_Behind_Master"));
                p->receives = known && strcasecmp(maria_column(result, row, "Slave_IO_Running"), "Yes") == 0;
                if (m->now.answers && m->now.leads && m->lock == NULL &&
                    strcmp(maria_column(result, row, "Master_Host"),
                           d->settings.node[d->settings.self].address) == 0)
                        maria_accounts_refused(d, (uint8_t)(p - m->peer),
                                               (unsigned)atoi(maria_column(result, row, "Last_IO_Errno")),
                                               maria_column(result, row, "Last_IO_Error"));
        } else {
                p->receives = false;
        }
        mysql_free_result(result);
        p->heard = data_now_ms();
        p->state = PEER_READY;
}

bool maria_peer_is_awaited(const struct data *d, uint8_t node)
{
        const struct maria *m = d->own;
        uint64_t bit = UINT64_C(1) << node;

        if (d->is.role != DATA_ROLE_LEADER)
                return node == d->want.owner &&
                       ((!m->confirm && !data_is_asynchronous(d)) || !m->peer[node].leads);
        return (d->want.wait & ~d->is.complete & (m->now.confirms | m->now.follows) & bit) != 0;
}

/* Returns the MYSQL_WAIT_* events that have occurred, of those that the library is waiting for; 0 if none
 * has. */
static int happened(const struct maria_peer *p, bool awaited)
{
        struct pollfd fd = {.fd = (int)mysql_get_socket(p->sql),
                            .events = (short)(((p->wanted & MYSQL_WAIT_READ) != 0 ? POLLIN : 0) |
                                              ((p->wanted & MYSQL_WAIT_WRITE) != 0 ? POLLOUT : 0) |
                                              ((p->wanted & MYSQL_WAIT_EXCEPT) != 0 ? POLLPRI : 0))};

        bool greeting = p->state == PEER_CONNECTING && (p->wanted & MYSQL_WAIT_READ) != 0;
        if (data_now_ms() > p->began + (greeting ? GREETING_MS : PATIENCE_MS)) {
                /* Shut the socket down, because Connector/C 3.3 ignores MYSQL_WAIT_TIMEOUT on a TLS
                 * connection. */
                shutdown(fd.fd, SHUT_RDWR);
                return MYSQL_WAIT_TIMEOUT;
        }
        if (poll(&fd, 1, awaited ? AT_ONCE_MS : 0) <= 0)
                return 0;
        return ((fd.revents & (POLLIN | POLLHUP | POLLERR)) != 0 ? p->wanted & MYSQL_WAIT_READ : 0) |
               ((fd.revents & (POLLOUT | POLLHUP | POLLERR)) != 0 ? p->wanted & MYSQL_WAIT_WRITE : 0) |
               ((fd.revents & POLLPRI) != 0 ? p->wanted & MYSQL_WAIT_EXCEPT : 0);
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
static bool go_on(struct data *d, struct maria_peer *p, bool owner)
{
        MYSQL_RES *result = NULL;
        MYSQL *done = NULL;
        bool awaited = maria_peer_is_awaited(d, (uint8_t)(p - maria_of(d)->peer));
        int failed = 0, now = p->wanted == 0 ? 0 : happened(p, awaited);

        if (p->wanted != 0 && now == 0)
                return false;
        switch (p->state) {
        case PEER_CONNECTING:
                p->wanted = mysql_real_connect_cont(&done, p->sql, now);
                connect_stepped(d, p, done);
                return p->sql != NULL;
        case PEER_READY:
                if (data_now_ms() < p->heard + (awaited ? SOON_MS : EVERY_MS))
                        return false;
                make_nonblocking(p->sql);
                ask(d, p, owner);
                return p->sql != NULL;
        case PEER_ASKING:
                if (p->wanted != 0)
                        p->wanted = mysql_real_query_cont(&failed, p->sql, now);
                if (p->wanted != 0)
                        return true;
                if (failed != 0) {
                        hang_up(p);
                        return false;
                }
                p->state = PEER_READING;
                p->wanted = mysql_store_result_start(&result, p->sql);
                if (p->wanted == 0)
                        take(d, p, result, owner);
                return p->sql != NULL;
        case PEER_READING:
                p->wanted = mysql_store_result_cont(&result, p->sql, now);
                if (p->wanted == 0)
                        take(d, p, result, owner);
                return p->sql != NULL;
        default: return false;
        }
}

void maria_peers(struct data *d, uint64_t peers)
{
        struct maria *m = maria_of(d);

        for (uint8_t node = 0; node < DATA_NODES_MAX; node++) {
                struct maria_peer *p = &m->peer[node];
                bool wanted = (peers >> node & 1) != 0 && d->settings.node[node].name[0] != '\0';

                p->leads = p->leads && wanted && d->is.role != DATA_ROLE_LEADER;
                if (!wanted && m->refusal[node].code != 0)
                        m->refusal[node] = (struct maria_refusal){0};
                if (!wanted && p->sql != NULL && p->state == PEER_READY)
                        hang_up(p);
                if (wanted && p->sql == NULL && data_now_ms() >= p->next)
                        call(d, node);
                while (p->sql != NULL && go_on(d, p, d->is.role != DATA_ROLE_LEADER))
                        ;
        }
}
