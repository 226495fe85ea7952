/* The replica role of the MariaDB engine: replicates from the primary, or stays read-only while there is
 * none. */
#include "resource/database/mariadb/mariadb.h"
#include "resource/database/mariadb/saved_state.h"

#include "base/text.h"
#include "resource/database/error_text.h"
#include "resource/database/operation.h"

#include <string.h>

#define REFUSED        1045 /* The primary rejects the account or password. */
#define NO_CERTIFICATE 2026 /* The primary has no certificate, or an untrusted one. */
#define LOCKED         4151 /* The primary has locked this node's confirm account. */
#define DIVERGED       1236 /* The primary never had the requested GTID, or has purged it. */
#define SAME_NUMBER    1593
#define OUT_OF_ORDER   1950 /* A different local transaction has the same sequence number. */
#define TRIES          3
#define DAMAGED        2 /* Failed starts after which corrupt data is replaced. */
#define TRY_AGAIN_MS   2000
#define SOON_MS        (10 * 60 * 1000)

static uint16_t port_of(const struct data *d, uint8_t node)
{
        const struct maria *m = d->own;

        return d->settings.node[node].port != 0 ? d->settings.node[node].port : m->config.port;
}

static void account_to_use(struct data *d, char user[static 64])
{
        const struct maria *m = maria_of(d);

        text_format(user, 64, "%s%s", m->confirm ? MARIA_CONFIRM : MARIA_FOLLOW,
                    d->settings.node[d->settings.self].name);
}

/* Advances gtid_slave_pos to include the transactions that this server wrote as the primary, which appear
 * only in its binary log. The positions are read again, because the SQL thread may have been running during
 * the look. */
static bool set_position(struct maria *m)
{
        MYSQL_RES *result = maria_ask(m, "select @@global.gtid_binlog_pos, @@global.gtid_slave_pos");
        MYSQL_ROW row = result == NULL ? NULL : mysql_fetch_row(result);
        struct gtid_set written, all;
        char text[GTID_TEXT];
        bool good = row != NULL && row[0] != NULL && row[1] != NULL && gtid_set_read(row[0], &written) &&
                    gtid_set_read(row[1], &all);

        if (good && !gtid_set_reaches(&all, &written)) {
                gtid_set_join(&all, &written);
                good = maria_do(m, "set global gtid_slave_pos = '%s'",
                                gtid_set_write(&all, text, sizeof(text)));
        }
        mysql_free_result(result);
        return good;
}

enum data_step maria_wait_for_promotion(struct data *d)
{
        const char *refusal = maria_of(d)->refusal[d->want.owner].text;

        if (refusal[0] != '\0')
                data_text(d, "%s", refusal);
        else
                data_text(d, "waiting for %s to become the primary", d->settings.node[d->want.owner].name);
        return DATA_AGAIN;
}

static const char *trusted_ca(const struct data *d)
{
        return d->settings.tls == DATA_TLS_VERIFY ? d->settings.ca : "";
}

/* Configures and starts replication from the primary. Parallel replication is enabled, because a single
 * thread waits for the disk after each transaction and falls behind concurrent clients. Certificate
 * verification is set explicitly: from 11.4 on, a replica verifies by default, but during a rolling upgrade
 * an older primary may have no certificate. */
static enum data_step begin_to_follow(struct data *d, const char *user)
{
        struct maria *m = maria_of(d);
        const struct data_node *owner = &d->settings.node[d->want.owner];
        uint32_t number = maria_number();
        char ca[2 * DATA_PATH + 4];

        maria_quote(trusted_ca(d), '\'', ca, sizeof(ca));
        /* Reconfiguring replication deletes the relay log. If that log may have unapplied transactions, wait
         * until the new primary has been promoted, because until then the log may be their only copy. */
        if ((m->relay_lost || m->relay_pending || data_is_asynchronous(d) || maria_is_delayed(d)) &&
            !m->peer[d->want.owner].leads)
                return maria_wait_for_promotion(d);
        if (!maria_relay_may_discard(d))
                return DATA_FAILED;
        int r = maria_note_follows(d);
        if (r != 0) {
                data_text(d, "cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
                return DATA_FAILED;
        }
        if ((!m->now.slave.io_runs || maria_stop_receiving(m)) && maria_do(m, "stop slave") &&
            (!m->relay_lost || maria_do(m, "reset slave all")) && maria_leave_nothing_out(m) &&
            maria_do(m, "set global rpl_semi_sync_slave_enabled = %d", m->confirm) && set_position(m) &&
            maria_do(m, "set global server_id = %u", number) &&
            maria_do(m, "set global slave_parallel_threads = %u", m->config.workers) &&
            maria_do(m,
                     "change master to master_host = '%s', master_port = %u, master_user = '%s',"
                     " master_password = '%s', master_use_gtid = slave_pos, master_connect_retry = 1,"
                     " master_heartbeat_period = 1, master_ssl = 1, master_ssl_verify_server_cert = %d,"
                     " master_ssl_ca = %s, master_delay = %u",
                     owner->address, port_of(d, d->want.owner), user, m->password,
                     d->settings.tls == DATA_TLS_VERIFY, ca, d->want.delay) &&
            maria_do(m, "start slave")) {
                m->sql_tries = 0;
                m->relay_lost = m->relay_pending = m->tail_saved = false;
                m->began = data_now_ms();
                m->owner_led = false;
                m->follows_as = number;
                data_text(d, "starting replication from %s", owner->name);
                return DATA_AGAIN;
        }
        if (m->sql_code == MARIA_NO_MASTER_INFO || m->sql_code == MARIA_RELAY_LOG_INIT)
                m->relay_lost = true;
        data_text(d, "cannot replicate from %s: %s", owner->name, m->sql_error);
        return DATA_FAILED;
}

/* Returns true if the server's replication settings (account, TLS and delay) are the desired ones, and false
 * if replication must be configured again.
 *
 * Also returns false if there is an authentication or certificate error and replication was configured at
 * least TRY_AGAIN_MS ago, because the server would keep retrying with the old password. The password changes
 * with the cluster key, and the primary may get the new key a moment later than this node. */
static bool asks_rightly(const struct data *d, const char *user)
{
        const struct maria *m = d->own;
        const struct maria_slave *s = &m->now.slave;

        if (!s->uses_tls || s->verifies != (d->settings.tls == DATA_TLS_VERIFY) ||
            strcmp(s->ca, trusted_ca(d)) != 0 || s->delay != d->want.delay)
                return false;
        return strcmp(s->user, user) == 0 && ((s->io_error != REFUSED && s->io_error != NO_CERTIFICATE) ||
                                              data_now_ms() < m->began + TRY_AGAIN_MS);
}

/* Restarts the SQL thread, which may have stopped because of an error. Some errors are temporary, such as a
 * lack of memory. An error that persists means that the data differs from the primary's, so a full copy is
 * taken. A full disk or table (errors 1021 and 1114) never causes a copy. */
static enum data_step try_to_execute(struct data *d)
{
        struct maria *m = maria_of(d);
        const struct maria_slave *s = &m->now.slave;
        char why[DATA_TEXT];

        if (s->sql_error == 0 || maria_relay_tolerate(d)) {
                if (maria_do(m, "start slave sql_thread"))
                        return DATA_AGAIN;
                data_text(d, "cannot start the replication SQL thread: %s", m->sql_error);
                return DATA_FAILED;
        }
        if (data_now_ms() > m->sql_tried + SOON_MS)
                m->sql_tries = 0;
        if (m->sql_tries >= (s->sql_error == OUT_OF_ORDER ? 1 : TRIES) && s->sql_error != 1021 &&
            s->sql_error != 1114) {
                text_format(
                        why, sizeof(why),
                        "a transaction from %s conflicts with the data on this replica (check both nodes for writes made with sql_log_bin = 0): %s",
                        d->settings.node[d->want.owner].name, s->sql_text);
                m->conflicts = s->sql_error != OUT_OF_ORDER;
                return maria_clone(d, why);
        }
        if (data_now_ms() >= m->sql_tried + TRY_AGAIN_MS) {
                m->sql_tried = data_now_ms();
                m->sql_tries++;
                maria_do(m, "start slave sql_thread");
        }
        data_text(d, "cannot apply a transaction from %s: %s", d->settings.node[d->want.owner].name,
                  s->sql_text);
        return DATA_AGAIN;
}

/* Describes the case that the primary's binary log does not contain this node's position. */
static void describe_surplus(const struct data *d, char why[static DATA_TEXT])
{
        const struct maria *m = d->own;
        char here[GTID_TEXT];

        text_format(why, DATA_TEXT,
                    "replication cannot continue from GTID %s, which is not in the binary log of %s (%s)",
                    gtid_set_write(&m->now.all, here, 200), d->settings.node[d->want.owner].name,
                    m->now.slave.io_text);
}

static enum data_step connected(struct data *d)
{
        struct maria *m = maria_of(d);
        const char *owner = d->settings.node[d->want.owner].name;
        const struct maria_slave *s = &m->now.slave;

        m->owner_led = false;
        if (s->behind_seconds > 1)
                data_text(d, "replicating from %s, %u s behind", owner, s->behind_seconds);
        else
                data_text(d, "replicating from %s", owner);
        return maria_peer_is_awaited(d, d->want.owner) ? DATA_AGAIN : DATA_DONE;
}

/* Handles the error that the primary does not have this replica's last transaction. If the primary had
 * already been promoted when the error occurred, the data has diverged and a full copy is taken. Otherwise
 * the replica tries again, because the future primary may have received the transaction from this node
 * without having applied it yet. */
static enum data_step see_to_surplus(struct data *d)
{
        struct maria *m = maria_of(d);
        char why[DATA_TEXT];

        if (m->owner_led) {
                describe_surplus(d, why);
                return maria_clone(d, why);
        }
        m->owner_led = m->peer[d->want.owner].leads;
        maria_do(m, "start slave io_thread");
        return maria_wait_for_promotion(d);
}

static enum data_step see_to_receiving(struct data *d)
{
        struct maria *m = maria_of(d);
        const struct maria_slave *s = &m->now.slave;
        const char *owner = d->settings.node[d->want.owner].name;

        switch (s->io_error) {
        case 0: break;
        case LOCKED:
                /* A stopped I/O thread keeps showing its last error. If the primary has unlocked the account
                 * since, just start the thread again. */
                if (!s->io_runs && m->peer[d->want.owner].lets_confirm)
                        break;
                m->confirm = false;
                return DATA_AGAIN;
        case DIVERGED:
                if (!s->io_runs)
                        return see_to_surplus(d);
                break; /* The I/O thread is retrying. */
        case SAME_NUMBER:
                if (!maria_do(m, "set global server_id = %u", maria_number())) {
                        data_text(
                                d,
                                "this replica has the same server_id as %s, and haven cannot change the value: %s",
                                owner, m->sql_error);
                        return DATA_FAILED;
                }
                break;
        default: data_text(d, "cannot connect to %s for replication: %s", owner, s->io_text); break;
        }
        if (!s->io_runs && !maria_do(m, "start slave io_thread")) {
                data_text(d, "cannot replicate from %s: %s", owner, m->sql_error);
                return DATA_FAILED;
        }
        if (s->io_error == 0 && !s->io_connected)
                data_text(d, "connecting to %s", owner);
        return s->io_runs ? DATA_DONE : DATA_AGAIN;
}

/* Sets m->differs if the tables may differ from the primary's even though the GTID positions are equal. */
static void find_difference(struct data *d)
{
        struct maria *m = maria_of(d);
        const struct maria_slave *s = &m->now.slave;

        m->primary_recovered = m->peer[d->want.owner].leads && strcmp(m->primary.recovery, m->recovery) != 0;
        if (m->primary_recovered && strcmp(m->primary.recovery, m->cloned_for) != 0) {
                text_copy(m->cloned_for, sizeof(m->cloned_for), m->primary.recovery);
                /* Reset the count that limits repeated full copies. The next copy is needed because the
                 * primary has crashed or was restored, not because the earlier copies were faulty. */
                m->clones = 0;
        }
        if (m->primary_recovered && strncmp(m->primary.recovery, MARIA_RESTORED, strlen(MARIA_RESTORED)) == 0)
                text_format(m->differs, sizeof(m->differs), "the data on %s was restored from a backup",
                            d->settings.node[d->want.owner].name);
        else if (m->primary_recovered)
                text_format(
                        m->differs, sizeof(m->differs),
                        "non-transactional tables might differ from those on %s after a crash of the primary",
                        d->settings.node[d->want.owner].name);
        else if (maria_tables_crashed(&d->settings))
                text_copy(
                        m->differs, sizeof(m->differs),
                        "the server crashed, so its non-transactional tables might differ from the primary's");
        else if (maria_clone_is_doubtful(&d->settings))
                text_copy(
                        m->differs, sizeof(m->differs),
                        "the data of this replica was copied by an earlier haven release, and might contain duplicate rows");
        else if (s->filter != NULL && s->sql_runs)
                text_format(
                        m->differs, sizeof(m->differs),
                        "the replication filter %s was set on this replica, so the replica might lack some changes",
                        s->filter);
}

static enum data_step follow_owner(struct data *d)
{
        struct maria *m = maria_of(d);
        const struct maria_slave *s = &m->now.slave;
        char user[64];

        /* Connect with the confirm account, which can acknowledge commits, if the primary is new or has
         * invited this node to. If the account turns out to be locked, see_to_receiving() falls back to the
         * follow account. */
        if (m->owner != d->want.owner || m->peer[d->want.owner].lets_confirm)
                m->confirm = true;
        if (data_is_asynchronous(d))
                m->confirm = false;
        m->owner = d->want.owner;
        find_difference(d);
        if (m->differs[0] != '\0' && m->peer[d->want.owner].leads)
                return maria_clone(d, m->differs);
        if (m->differs[0] != '\0' &&
            /* Do not replace the data before the new primary is promoted, because this data may still be the
             * best available. */
            !s->io_runs)
                return maria_wait_for_promotion(d);
        account_to_use(d, user);
        bool same = s->set && strcmp(s->host, d->settings.node[d->want.owner].address) == 0 &&
                    s->port == port_of(d, d->want.owner);
        if (maria_is_delayed(d) && ((!s->io_runs && !s->sql_runs) || !asks_rightly(d, user)))
                return begin_to_follow(d, user);
        /* Apply the relay log first, because restarting replication discards it. The primary would send the
         * transactions again. However, this replica has already acknowledged them, and until they arrived
         * again, only the primary would have them. */
        if (same && !s->io_runs && (!s->sql_runs || !s->by_gtid)) {
                enum data_step step = maria_execute_received(d);

                return step == DATA_DONE ? begin_to_follow(d, user) : step;
        }
        if (same && s->by_gtid && !asks_rightly(d, user) && s->sql_runs && !maria_relay_is_applied(m)) {
                if (s->io_runs && !maria_stop_receiving(m)) {
                        data_text(d, "cannot stop replication: %s", m->sql_error);
                        return DATA_FAILED;
                }
                data_text(d, "applying the relay log");
                return DATA_AGAIN;
        }
        if (!same || !s->by_gtid || !asks_rightly(d, user))
                return begin_to_follow(d, user);
        if (!s->sql_runs)
                return try_to_execute(d);
        return s->io_connected ? connected(d) : see_to_receiving(d);
}

static enum data_step follow_nobody(struct data *d)
{
        struct maria *m = maria_of(d);

        m->owner = DATA_NOBODY;
        if (m->now.slave.io_runs && !maria_stop_receiving(m)) {
                data_text(d, "cannot stop replication: %s", m->sql_error);
                return DATA_FAILED;
        }
        data_text(d, "read-only; waiting for a primary");
        return DATA_DONE;
}

/* Starts the server as a replica. `somebody` is true if another node has been chosen as the primary.
 *
 * After a crash, the start is deferred until a primary is chosen, because that choice decides what happens to
 * transactions that are in the binary log but not yet committed in the tables. Crash recovery rolls them back
 * if another node is the primary, and keeps them if this node is.
 *
 * On a former primary, the rollback can include transactions that a replica had acknowledged. Such a server
 * therefore starts only after the new primary has applied them, and its data counts as invalid until it has
 * caught up. */
static enum data_step start_to_follow(struct data *d, bool somebody)
{
        struct maria *m = maria_of(d);
        char why[DATA_TEXT];

        if (somebody && m->damaged && m->failed >= DAMAGED) {
                text_copy(why, sizeof(why), d->is.text);
                return maria_clone(d, why);
        }
        if (!m->unclean)
                return maria_start(d, !somebody);
        if (!somebody) {
                data_text(
                        d,
                        "the server did not shut down cleanly; haven will start the server when the cluster has chosen a primary");
                return DATA_DONE;
        }
        if (maria_note_led(d) && !maria_start_failed(d)) {
                if (!m->peer[d->want.owner].leads)
                        return maria_wait_for_promotion(d);
                if (!maria_keep_tail(d) || !maria_invalidate(d))
                        return DATA_FAILED;
        }
        return maria_start(d, false);
}

/* Takes a full copy if the data directory is empty or does not belong to this group. Such data has an
 * unrelated history, even if its GTIDs seem to match. */
static enum data_step see_to_data(struct data *d, bool somebody)
{
        char why[DATA_TEXT];
        enum maria_data is = maria_data_is(&d->settings, why);

        if (maria_of(d)->want_clone)
                return maria_clone(d, NULL);
        if (data_job_runs(d)) { /* The job is left over from the primary role. */
                data_job_end(d);
                return DATA_AGAIN;
        }
        data_job_clear(d);
        if (is == MARIA_FOREIGN || is == MARIA_UNREADABLE) {
                data_text(d, "%s", why);
                return DATA_FAILED;
        }
        if (maria_data_belongs(&d->settings) && is != MARIA_NONE)
                return DATA_DONE;
        if (somebody)
                return maria_clone(d, is == MARIA_DATA
                                              ? "the data on this node is not a copy of this group's database"
                                              : NULL);
        if (is == MARIA_NONE) {
                data_text(
                        d,
                        "this node has no data yet; waiting for a primary from which the data can be copied");
                return DATA_AGAIN;
        }
        return DATA_DONE;
}

enum data_step maria_follow(struct data *d)
{
        struct maria *m = maria_of(d);
        bool somebody = d->want.owner != DATA_NOBODY && d->want.owner != d->settings.self;

        if (m->now.hidden)
                return DATA_FAILED;
        if (m->now.pid > 0 && d->is.role == DATA_ROLE_LEADER)
                return m->now.answers || m->now.ours ? maria_demote(d) : maria_end(d);
        enum data_step step = see_to_data(d, somebody);
        if (step != DATA_DONE)
                return step == DATA_AGAIN && !somebody && m->now.pid <= 0 ? DATA_DONE : step;
        if (m->now.pid <= 0)
                return start_to_follow(d, somebody);
        if (!m->now.answers)
                return maria_await(d);
        if (!m->now.ours)
                return maria_end(d);
        if (maria_wake(d))
                return DATA_AGAIN;
        /* The server has just been demoted, and haven-data still holds the global read lock. Keep that lock
         * until another node is the primary, because clients may still reach this server. The lock must be
         * released then, because it prevents setting up replication. */
        if (m->lock != NULL && !somebody) {
                m->unlocking = 0;
                return follow_nobody(d);
        }
        if (!maria_unlock(d))
                return DATA_AGAIN;
        if (data_pause_holds())
                return DATA_DONE;
        step = maria_settle(d);
        if (step != DATA_DONE)
                return step;
        return somebody ? follow_owner(d) : follow_nobody(d);
}
