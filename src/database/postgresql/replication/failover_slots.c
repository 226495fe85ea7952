/* Waits for the copies of failover slots, and hastens their creation (failover_slots.h).
 *
 * A standby's slot synchronization worker creates each copy as a temporary slot, which a promotion discards.
 * The copy becomes persistent when the original has advanced to the transaction ID at which the copy was
 * created. The original advances only when its consumer has read a record of the running transactions, which
 * an idle primary does not write. Meanwhile, the worker sleeps for up to 30 s between its attempts. haven
 * therefore requests such records and wakes the worker. */
#include "database/postgresql/replication/failover_slots.h"

#include "base/text.h"
#include "database/postgresql/postgresql_internal.h"

#include <signal.h>
#include <string.h>

#define COMPARE_INTERVAL_MS 9000
/* The interval between comparisons while a copy is expected, and the time for which it stays that short. */
#define URGENT_INTERVAL_MS 400
#define URGENT_PERIOD_MS   60000
/* If the primary cannot be queried for this long, a switchover relies on the last comparison. */
#define QUERY_WAIT_MS 3000
/* A switchover waits this long for the copies to reach the positions of the originals. A copy that is behind
 * only makes the consumer receive some changes again. A failed worker is restarted after 10 s. */
#define POSITION_WAIT_MS 15000
/* The longest time for which a missing copy keeps a replica out of the synchronous set. A copy may be
 * impossible while its consumer is stopped, and the database must be able to fail over nevertheless. */
#define JOIN_WAIT_MS 30000

#define HOLDER_PREFIX PG_SLOT_PREFIX "holder_"

/* The columns of list_originals(). Each is an array. */
enum { ORIGINALS_ALL, ORIGINALS_NEEDED, ORIGINALS_POSITIONS };
/* The columns of inspect_copies(). */
enum { COPIES_MISSING, COPIES_BEHIND, COPIES_ENABLED, COPIES_WORKER };

static struct {
        pid_t server;
        uint8_t primary;
        bool compared; /* `missing` is the result of a comparison of `server` with `primary`. */
        bool missing, behind;
        uint64_t due, urgent_until;
        struct epoch switchover;
        uint64_t announced_at;
        PGresult *goal; /* The originals at the first comparison after `switchover` was announced. */
} replica;

static struct {
        uint64_t since; /* When the replica first had all WAL; 0 if it has not had all WAL yet. */
        uint64_t due;
        bool released;
} joining[DATA_NODES_MAX];

/* Lists the failover slots. No copy is needed of a slot that is invalid, that is still being created, or that
 * serves the initial copy of a subscription's table. */
static PGresult *list_originals(PGconn *primary)
{
        static const char sql[] =
                "select array(select slot_name from pg_replication_slots where failover and not temporary), "
                "coalesce(array_agg(slot_name), '{}'), coalesce(array_agg(confirmed_flush_lsn), '{}') "
                "from pg_replication_slots where failover and not temporary and invalidation_reason is null "
                "and confirmed_flush_lsn is not null and slot_name !~ '^pg_[0-9]+_sync_'";

        return pg_select(primary, sql);
}

static bool needs_copies(const PGresult *originals)
{
        return strcmp(pg_get_string(originals, 0, ORIGINALS_NEEDED), "{}") != 0;
}

/* Finds out whether `standby` lacks a copy of one of `originals`, and whether a copy is behind its position
 * in `goal`. Both arguments are results of list_originals(). */
static PGresult *inspect_copies(PGconn *standby, const PGresult *originals, const PGresult *goal)
{
        static const char sql[] =
                "select not $1::name[] <@ array(select slot_name from pg_replication_slots "
                "where synced and not temporary and invalidation_reason is null), "
                "exists (select from unnest($2::name[], $3::pg_lsn[]) goal (slot_name, lsn) "
                "join pg_replication_slots using (slot_name) where confirmed_flush_lsn < lsn), "
                "current_setting('sync_replication_slots')::bool and current_setting('hot_standby_feedback')::bool, "
                "(select min(pid) from pg_stat_activity where backend_type = 'slotsync worker')";
        const char *values[] = {pg_get_string(originals, 0, ORIGINALS_NEEDED),
                                pg_get_string(goal, 0, ORIGINALS_NEEDED),
                                pg_get_string(goal, 0, ORIGINALS_POSITIONS)};

        return pg_query(standby, DATA_TIMEOUT_MS, sql, ARRAY_SIZE(values), values, nullptr);
}

/* Drops the failover slots that remain from this server's time as the primary, because the worker fails while
 * a slot that it did not create has the name of an original. If the worker is not enabled, the old slot is
 * better than none.
 *
 * A temporary duplicate of each slot, the holder, keeps its catalog_xmin. The worker's copy starts at the
 * oldest catalog_xmin on this server, so it becomes persistent even if the consumer is stopped. */
static void drop_leftover_slots(PGconn *conn, const PGresult *originals)
{
        static const char list[] =
                "select slot_name from pg_replication_slots where slot_name = any ($1::name[]) and failover "
                "and not synced and not temporary and not active "
                "and current_setting('sync_replication_slots')::bool and current_setting('hot_standby_feedback')::bool";
        static const char hold[] =
                "select pg_copy_logical_replication_slot(slot_name, '" HOLDER_PREFIX
                "' || md5(slot_name), true) "
                "from pg_replication_slots where slot_name = $1 and invalidation_reason is null and "
                "(select count(*) from pg_replication_slots) < current_setting('max_replication_slots')::int";
        const char *names = pg_get_string(originals, 0, ORIGINALS_ALL);
        auto_pqclear PGresult *leftovers = pg_query(conn, DATA_TIMEOUT_MS, list, 1, &names, nullptr);

        for (int i = 0; i < PQntuples(leftovers); i++) {
                const char *name = pg_get_string(leftovers, i, 0);

                PQclear(pg_query(conn, DATA_TIMEOUT_MS, hold, 1, &name, nullptr));
                pg_slot_drop(conn, name);
        }
}

/* Drops each holder unless the copy of one of `originals` has yet to take its place. A holder would otherwise
 * retain WAL, and keep the primary from vacuuming its catalogs. `originals` may be NULL. */
static void drop_holders(PGconn *conn, const PGresult *originals)
{
        static const char sql[] =
                "select pg_drop_replication_slot(slot_name) from pg_replication_slots "
                "where temporary and active_pid = pg_backend_pid() and slot_name not in "
                "(select '" HOLDER_PREFIX "' || md5(n) from unnest($1::name[]) n "
                "where n not in (select slot_name from pg_replication_slots where not temporary))";
        const char *names = originals == nullptr ? "{}" : pg_get_string(originals, 0, ORIGINALS_NEEDED);

        PQclear(pg_query(conn, DATA_TIMEOUT_MS, sql, 1, &names, nullptr));
}

static void hasten_copies(struct data_context *d, PGconn *primary, const PGresult *copies)
{
        pid_t worker = (pid_t)pg_get_number(copies, 0, COPIES_WORKER);

        if (worker <= 1)
                return;
        /* SIGUSR1 only ends the sleep of a PostgreSQL process. */
        kill(worker, SIGUSR1);
        if (!replica.missing)
                return;
        pg_set_interrupt_fd(d->ipc_fd);
        (void)pg_execute(primary, "select pg_log_standby_snapshot()");
        pg_set_interrupt_fd(-1);
}

/* Compares the replica's slots with the primary's at once, so that the warnings are current. */
static void refresh_slot_warnings(struct data_context *d)
{
        pg_get_engine(d)->slots_due = 0;
        pg_user_slots_maintain(d);
}

static void record_comparison(struct data_context *d, const PGresult *copies)
{
        bool was_missing = replica.missing;

        replica.missing = pg_get_bool(copies, 0, COPIES_MISSING);
        replica.behind = pg_get_bool(copies, 0, COPIES_BEHIND);
        if (replica.missing && !was_missing)
                replica.urgent_until = data_now_ms() + URGENT_PERIOD_MS;
        if (was_missing && !replica.missing)
                refresh_slot_warnings(d);
        replica.compared = true;
}

static void compare_with_primary(struct data_context *d)
{
        PGconn *conn = pg_get_engine(d)->conn;
        char why[DATA_TEXT_SIZE];

        pg_set_interrupt_fd(d->ipc_fd);
        auto_pqfinish PGconn *primary = pg_connect_to_primary(d, false, why, sizeof(why));
        PGresult *originals = list_originals(primary);
        auto_pqclear PGresult *copies = nullptr;
        pg_set_interrupt_fd(-1);
        if (originals != nullptr) {
                if (!d->desired.alone)
                        drop_leftover_slots(conn, originals);
                copies = inspect_copies(conn, originals, replica.goal != nullptr ? replica.goal : originals);
        }
        if (copies != nullptr) {
                drop_holders(conn, originals);
                record_comparison(d, copies);
                if (replica.missing || replica.behind)
                        hasten_copies(d, primary, copies);
        }
        if (copies != nullptr && replica.goal == nullptr && !epoch_is_none(replica.switchover))
                replica.goal = originals;
        else
                PQclear(originals);
}

static bool must_switchover_wait(uint64_t now)
{
        if (epoch_is_none(replica.switchover))
                return false;
        if (replica.goal == nullptr)
                return replica.missing || now < replica.announced_at + QUERY_WAIT_MS;
        return replica.missing || (replica.behind && now < replica.announced_at + POSITION_WAIT_MS);
}

static void inspect_replica(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);
        uint64_t now = data_now_ms();

        if (replica.server != pg->postmaster.pid || replica.primary != d->desired.owner) {
                replica.server = pg->postmaster.pid;
                replica.primary = d->desired.owner;
                replica.compared = false;
                replica.due = 0;
                replica.urgent_until = now + URGENT_PERIOD_MS;
        }
        /* The first comparison precedes the start of replication. The worker would otherwise fail because of
         * a leftover slot. */
        if (now >= replica.due && pg_may_replicate(d) && (pg->state.streaming || replica.due == 0)) {
                compare_with_primary(d);
                now = data_now_ms();
                bool urgent = (must_switchover_wait(now) && now < replica.announced_at + URGENT_PERIOD_MS) ||
                              ((replica.missing || !replica.compared) && now < replica.urgent_until);

                replica.due = now + (urgent ? URGENT_INTERVAL_MS : COMPARE_INTERVAL_MS);
        }
        d->observed.awaits_slots = replica.missing || must_switchover_wait(now);
}

/* Returns true if `node` lacks a copy that it is configured to create, or cannot be queried. */
static bool is_copy_expected(struct data_context *d, uint8_t node)
{
        auto_pqclear PGresult *originals = list_originals(pg_get_engine(d)->conn);
        char why[DATA_TEXT_SIZE];

        if (originals == nullptr || !needs_copies(originals))
                return originals == nullptr;
        pg_set_interrupt_fd(d->ipc_fd);
        auto_pqfinish PGconn *standby = pg_connect_to_node(d, node, false, why, sizeof(why));
        auto_pqclear PGresult *copies = inspect_copies(standby, originals, originals);
        pg_set_interrupt_fd(-1);
        return copies == nullptr ||
               (pg_get_bool(copies, 0, COPIES_MISSING) && pg_get_bool(copies, 0, COPIES_ENABLED));
}

/* A member of the synchronous set can be promoted at any moment, so a replica joins only when it has the
 * copies. Commits already wait for the replica during that time. */
static void delay_joining_replicas(struct data_context *d)
{
        uint64_t now = data_now_ms(), candidates = d->desired.may_join & ~d->desired.set;

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                if (!(candidates >> i & 1))
                        memset(&joining[i], 0, sizeof(joining[i]));
                if (!((candidates & d->observed.complete) >> i & 1) || joining[i].released)
                        continue;
                if (joining[i].since == 0)
                        joining[i].since = now;
                if (now >= joining[i].due) {
                        joining[i].released =
                                now >= joining[i].since + JOIN_WAIT_MS || !is_copy_expected(d, i);
                        joining[i].due = data_now_ms() + URGENT_INTERVAL_MS;
                }
                if (!joining[i].released)
                        d->observed.complete &= ~(UINT64_C(1) << i);
        }
}

void pg_failover_slots_inspect(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);

        if (!pg->state.managed)
                return;
        if (!epoch_equal(replica.switchover, d->desired.switchover)) {
                PQclear(replica.goal);
                replica.goal = nullptr;
                replica.switchover = d->desired.switchover;
                replica.announced_at = data_now_ms();
                /* In any version, a switchover needs a current record of the primary's slots. */
                if (!epoch_is_none(replica.switchover) && pg->state.in_recovery) {
                        refresh_slot_warnings(d);
                        replica.due = 0;
                }
        }
        if (pg->install.version < PG_VERSION_FAILOVER_SLOTS)
                return;
        if (pg->state.in_recovery) {
                memset(joining, 0, sizeof(joining));
                inspect_replica(d);
                return;
        }
        if (replica.missing)
                drop_holders(pg->conn, nullptr);
        replica.server = 0;
        replica.missing = false;
        delay_joining_replicas(d);
}
