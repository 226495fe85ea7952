/* The primary role of the MariaDB engine: promotes a replica, and controls which replica must acknowledge
 * commits. */
#include "resource/database/mariadb/mariadb.h"
#include "resource/database/mariadb/saved_state.h"
#include "resource/database/mariadb/replication/strict_mode.h"

#include "base/text.h"
#include "resource/database/error_text.h"

#include <errno.h>
#include <string.h>

#define ENDLESS "9223372036854775807"

static uint64_t bit_of(uint8_t node)
{
        return UINT64_C(1) << node;
}

/* Returns the replica that must acknowledge commits, or DATA_NOBODY. MariaDB can wait for only one, so a
 * synchronous replica takes precedence over one that is joining. */
static uint8_t whom_to_wait_for(const struct data *d)
{
        uint64_t wait = d->want.wait & ~bit_of(d->settings.self);
        uint64_t first = (wait & ~d->want.may_join) != 0 ? wait & ~d->want.may_join : wait;

        return first == 0 ? DATA_NOBODY : (uint8_t)__builtin_ctzll(first);
}

/* Takes the user lock that invites `node` to acknowledge commits, unless this session already holds it. User
 * locks are recursive, and are lost when the connection closes. */
static bool take_confirm_lock(struct maria *m, const char *node)
{
        return maria_do(m,
                        "select if(is_used_lock('" MARIA_CONFIRM "%s') <=> connection_id(), 1,"
                        " get_lock('" MARIA_CONFIRM "%s', 0))",
                        node, node);
}

/* Makes `node` the only replica that can acknowledge commits. Unlocks its confirm account, and locks and
 * disconnects the confirm accounts of all other nodes. Then takes a user lock, which tells `node` that it may
 * connect with that account. With DATA_NOBODY, locks all confirm accounts. */
static bool let_confirm(struct data *d, uint8_t node)
{
        struct maria *m = maria_of(d);
        const char *name = node == DATA_NOBODY ? "" : d->settings.node[node].name;

        if (!maria_accounts_admit(d, node))
                return false;
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                const char *each = d->settings.node[i].name;

                if (each[0] != '\0' && !maria_do(m, "select release_lock('" MARIA_CONFIRM "%s')", each))
                        return false;
        }
        MYSQL_RES *result =
                maria_ask(m,
                          "select id from information_schema.processlist where user like '" MARIA_CONFIRM
                          "%%' and user <> '" MARIA_CONFIRM "%s'",
                          name);
        for (MYSQL_ROW row; result != NULL && (row = mysql_fetch_row(result)) != NULL;)
                maria_do(m, "kill connection %s", row[0]);
        mysql_free_result(result);
        return node == DATA_NOBODY || take_confirm_lock(m, name);
}

/* Enables semi-synchronous replication without a timeout. From then on, no commit completes without an
 * acknowledgment, even if no replica is connected. */
static bool begin_to_wait(struct maria *m)
{
        if (!maria_do(m, "set global rpl_semi_sync_master_timeout = " ENDLESS) ||
            !maria_do(m, "set global rpl_semi_sync_master_wait_no_slave = 1") ||
            !maria_do(m, "set global rpl_semi_sync_master_wait_point = 'AFTER_SYNC'"))
                return false;
        /* If the server has fallen back to asynchronous replication, turn semi-synchronous replication off
         * and on again. This must not be done while commits are waiting, because they would complete without
         * an acknowledgment. */
        if (m->now.enabled && m->now.gave_up && !maria_do(m, "set global rpl_semi_sync_master_enabled = 0"))
                return false;
        return maria_do(m, "set global rpl_semi_sync_master_enabled = 1");
}

/* Sets up semi-synchronous replication before the first write (K4). */
static bool prepare_to_wait(struct data *d)
{
        struct maria *m = maria_of(d);
        uint8_t node = whom_to_wait_for(d);

        if (node == DATA_NOBODY && !d->want.strict)
                return maria_do(m, "set global rpl_semi_sync_master_enabled = 0");
        return let_confirm(d, node) && begin_to_wait(m);
}

/* Keeps commits waiting in strict mode while there is no synchronous replica (K11). The last synchronous
 * replica keeps its account, so that it can acknowledge the waiting commits when it returns. */
static bool wait_without_replica(struct data *d)
{
        struct maria *m = maria_of(d);
        uint64_t open = m->now.allowed | m->now.confirms;

        if (((open & d->want.asynchronous) != 0 || __builtin_popcountll(open) > 1) &&
            !let_confirm(d, DATA_NOBODY))
                return false;
        return m->now.holds || begin_to_wait(m);
}

/* Applies want.wait to a running primary. The primary always waits for a member of the synchronous set. It
 * waits for a joining replica only once that replica is connected and has nearly caught up, so that writes do
 * not stall. In strict mode, the primary waits for a joining replica at once. */
static enum data_step see_to_waiting(struct data *d)
{
        struct maria *m = maria_of(d);
        uint8_t node = whom_to_wait_for(d);
        bool good = true;

        if (node == DATA_NOBODY && d->want.strict) {
                good = wait_without_replica(d);
        } else if (node == DATA_NOBODY) {
                if (m->now.enabled)
                        good = maria_do(m, "set global rpl_semi_sync_master_enabled = 0");
        } else {
                uint64_t bit = bit_of(node);
                bool joins = (d->want.may_join & bit) != 0;
                bool near = (m->now.confirms & bit) != 0 && m->peer[node].heard != 0 &&
                            gtid_set_sum(&m->peer[node].received) + 100 >= m->peer[node].written;

                /* The previous synchronous replica has been removed, so writes need not wait until the
                 * joining replica is ready. */
                if (joins && !d->want.strict && m->now.enabled && m->now.allowed != bit)
                        good = maria_do(m, "set global rpl_semi_sync_master_enabled = 0");
                if (m->now.allowed != bit || (m->now.confirms & ~bit) != 0)
                        good = good && let_confirm(d, node);
                else if ((m->now.confirms & bit) == 0)
                        good = take_confirm_lock(m, d->settings.node[node].name);
                if (good && !m->now.holds && (!joins || near || d->want.strict))
                        good = begin_to_wait(m);
        }
        if (good)
                return DATA_DONE;
        data_text(d, "cannot change the synchronous replica: %s", m->sql_error);
        return DATA_FAILED;
}

/* Pauses writes while a replica outside the cluster acknowledges commits, and returns true while they are
 * paused. MariaDB accepts the acknowledgment of any semi-synchronous replica, so the group's own replica
 * could miss an acknowledged commit. Writes resume once the cluster has recorded that the group's replica is
 * not synchronous. In strict mode, they resume only when the external replica is gone. */
static bool pause_for_external_replica(struct data *d)
{
        struct maria *m = maria_of(d);

        if (!m->now.foreign_confirms ||
            (!d->want.strict && (d->want.wait & ~d->want.may_join & ~bit_of(d->settings.self)) == 0)) {
                if (m->pauses_writes)
                        maria_lock_end(m);
                return false;
        }
        m->pauses_writes = maria_lock(d);
        return true;
}

static void describe_primary(struct data *d)
{
        struct maria *m = maria_of(d);
        char filter[DATA_TEXT] = "", tables[DATA_TEXT] = "";
        bool is_filtered = m->readiness.filter_server == m->now.pid && m->readiness.filter[0] != '\0';

        maria_scan_tables(d, false);
        if (is_filtered)
                text_format(filter, sizeof(filter),
                            "; the server was started with %s, which excludes changes from replication",
                            m->readiness.filter);
        else if (m->config.unlogged[0] != '\0')
                text_format(filter, sizeof(filter),
                            "; haven ignores %s in %s, because all changes must be replicated",
                            m->config.unlogged, m->config.file);
        if (m->table_names[0] != '\0')
                text_format(tables, sizeof(tables),
                            "; non-transactional tables can lose rows in a crash or failover: %s",
                            m->table_names);
        if (is_filtered)
                data_warn(d, DATA_WARN_FILTER, filter + strlen("; "));
        if (tables[0] != '\0')
                data_warn(d, DATA_WARN_TABLES, tables + strlen("; "));
        if (m->now.foreign_confirms)
                data_warn(
                        d, DATA_WARN_EXTERNAL,
                        "an external replica (outside the cluster) acknowledges commits, so no cluster node can be a synchronous replica");
        if (m->now.foreign_confirms)
                data_text(
                        d,
                        "primary; no synchronous replica, because an external replica (outside the cluster) acknowledges commits. On that replica, set rpl_semi_sync_slave_enabled = 0 and restart replication");
        else if (m->now.sleeping > 0)
                data_text(d, "primary; the disk is full: writes are waiting for free space");
        else if (d->want.strict && (d->want.wait & ~d->want.may_join) == 0)
                data_text(
                        d,
                        "primary; no synchronous replica, so commits are waiting until a replica is synchronous again (setting 'synchronous-strict')");
        else if (m->now.waiting > 0 && (m->now.confirms & m->waits) == 0)
                data_text(d, "primary; %u commits are waiting for a replica that is not connected",
                          m->now.waiting);
        else
                data_text(d, "primary%s%s", filter, tables);
}

static enum data_step lead_on(struct data *d)
{
        /* Skip see_to_waiting() while writers are locked out, because the global read lock would block its
         * account changes. */
        enum data_step step = pause_for_external_replica(d) ? DATA_DONE
                              : maria_strict_unblock(d)     ? DATA_AGAIN
                                                            : see_to_waiting(d);

        if (step != DATA_DONE)
                return step;
        int r = epoch_compare(d->want.epoch, d->is.epoch) > 0 ? data_lead_begin(d) : 0;
        if (r != 0) {
                data_text(d, "cannot continue as the primary: cannot write the state file %s: %s",
                          d->settings.memory, data_error_text(-r));
                return DATA_FAILED;
        }
        maria_give_copies(d);
        describe_primary(d);
        for (uint8_t node = 0; node < DATA_NODES_MAX; node++)
                if (maria_peer_is_awaited(d, node))
                        return DATA_AGAIN;
        return DATA_DONE;
}

/* Ends replication before a promotion. The whole relay log must be applied first, because its transactions
 * have been acknowledged. */
static enum data_step finish_following(struct data *d)
{
        struct maria *m = maria_of(d);
        const struct maria_slave *s = &m->now.slave;

        if (!s->set && !m->relay_lost)
                return DATA_DONE;
        if (s->io_runs) {
                if (!maria_stop_receiving(m)) {
                        data_text(d, "cannot stop replication: %s", m->sql_error);
                        return DATA_FAILED;
                }
                return DATA_AGAIN;
        }
        if (!s->sql_runs || !s->by_gtid || s->delay != 0) {
                enum data_step step = maria_execute_received(d);

                if (step != DATA_DONE)
                        return step;
        } else if (!maria_relay_is_applied(m)) {
                data_text(d, "applying the relay log");
                return DATA_AGAIN;
        }
        if (m->relay_lost && !maria_keep_relay_log(d))
                return DATA_FAILED;
        if (maria_do(m, "stop slave") && maria_do(m, "reset slave all")) {
                m->relay_lost = m->relay_pending = false;
                return DATA_DONE;
        }
        data_text(d, "cannot stop replication: %s", m->sql_error);
        return DATA_FAILED;
}

static enum data_step promote(struct data *d)
{
        struct maria *m = maria_of(d);
        enum data_step step = finish_following(d);

        if (step != DATA_DONE)
                return step;
        if (!maria_crash_announce(d) || !maria_do(m, "set global rpl_semi_sync_slave_enabled = 0") ||
            !maria_do(m, "set global server_id = %u", maria_number()) || !prepare_to_wait(d)) {
                data_text(d, "cannot promote the server: %s", m->sql_error);
                return DATA_FAILED;
        }
        int r = maria_data_belongs_now(&d->settings);
        if (r == 0)
                r = maria_note_leads(d);
        if (r == 0)
                r = data_lead_begin(d);
        if (r != 0) {
                data_text(
                        d,
                        "cannot promote the server, because the promotion cannot be recorded in %s or %s: %s",
                        d->settings.data, d->settings.memory, data_error_text(-r));
                return DATA_FAILED;
        }
        if (!maria_do(m, "set global read_only = 0")) {
                data_lead_failed(d);
                data_text(d, "cannot promote the server: %s", m->sql_error);
                return DATA_FAILED;
        }
        maria_events_begin(d);
        m->differs[0] = '\0';
        m->primary_recovered = m->tail_saved = false;
        describe_primary(d);
        return DATA_AGAIN;
}

enum data_step maria_lead(struct data *d)
{
        struct maria *m = maria_of(d);
        char why[DATA_TEXT];

        m->want_clone = false;
        if (data_job_runs(d) && strcmp(d->job.name, "clone") == 0)
                data_job_end(d);
        if (m->now.pid <= 0) {
                enum maria_data is = maria_data_is(&d->settings, why);

                if (is == MARIA_FOREIGN || is == MARIA_UNREADABLE) {
                        data_text(d, "%s", why);
                        return DATA_FAILED;
                }
                /* Let crash recovery keep the transactions that no replica has acknowledged, because clients
                 * may have seen them commit while there was no synchronous replica. */
                return is == MARIA_NONE ? maria_create(d) : maria_start(d, true);
        }
        if (!m->now.answers)
                return maria_await(d);
        if (!m->now.ours)
                return maria_end(d);
        if (maria_wake(d) || (!(m->pauses_writes && m->now.leads) && !maria_unlock(d)))
                return DATA_AGAIN;
        enum data_step step = maria_settle(d);
        if (step != DATA_DONE)
                return step;
        return d->is.role == DATA_ROLE_LEADER ? lead_on(d) : promote(d);
}
