/* Tracks whether a PostgreSQL replica's WAL still has to be compared with the primary's before the replica
 * may connect. */
#include "database/postgresql/replication/history_check.h"

#include "base/cleanup.h"
#include "base/system/proc.h"
#include "database/postgresql/postgresql_internal.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#define STUCK_STARTUP_MS 20000

static struct {
        enum {
                HISTORY_SERVER_ALREADY_RUNNING, /* An earlier haven-data process started the server. */
                /* This haven-data process started the server, and has not compared its WAL with the primary's
                 * yet. */
                HISTORY_UNCHECKED,
                /* The server started from a new copy or a rewind, and is not consistent yet. */
                HISTORY_FRESHLY_COPIED,
                /* The server cannot finish starting without more WAL, so it may connect to the primary before
                 * its WAL has been compared with the primary's. */
                HISTORY_NEEDS_WAL,
                HISTORY_VERIFIED
        } phase;
        struct epoch epoch; /* Epoch for which HISTORY_VERIFIED is valid. */
} history_check;

void pg_history_reset_check_state(const struct data_context *d)
{
        if (access(PG_DATA_PATH(d, "backup_label"), F_OK) == 0)
                history_check.phase = HISTORY_FRESHLY_COPIED;
        else if (history_check.phase != HISTORY_FRESHLY_COPIED)
                history_check.phase = HISTORY_UNCHECKED;
}

/* Lets a server that is stuck in its startup connect to the primary before its WAL has been compared with the
 * primary's. The comparison requires a server that accepts connections. A server that lacks WAL, for example
 * because its first start after a rewind was interrupted, cannot get that far without the primary. */
static void unblock_stuck_startup(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);

        if (history_check.phase != HISTORY_UNCHECKED || pg->postmaster.pid == 0 || pg->started_at == 0 ||
            data_now_ms() < pg->started_at + STUCK_STARTUP_MS)
                return;
        history_check.phase = HISTORY_NEEDS_WAL;
        if (!pg_may_replicate(d) || !pg_write_replication_conf(d) || kill(pg->postmaster.pid, SIGHUP) == -1)
                history_check.phase = HISTORY_UNCHECKED;
}

void pg_history_update_check_state(struct data_context *d)
{
        if (!pg_get_engine(d)->state.responsive)
                unblock_stuck_startup(d);
        else if (history_check.phase == HISTORY_NEEDS_WAL ||
                 (history_check.phase == HISTORY_FRESHLY_COPIED &&
                  (!data_should_replicate_from_peer(d) || pg_may_have_unreplicated_data(d))))
                /* The server is running now, so require the WAL comparison that its start has skipped. Only
                 * haven's own copy of the primary is exempt. Data that may exist on no other node is not such
                 * a copy; it can be a backup that an administrator has restored. */
                history_check.phase = HISTORY_UNCHECKED;
        else if (data_should_replicate_from_peer(d) && !pg_history_needs_check(d))
                pg_history_mark_verified(d);
}

/* Returns true if a server that was already running is a synchronous replica and is configured to replicate.
 * Its WAL then need not be compared with the primary's. The test uses d->desired.set instead of
 * d->desired.mark, because a restarted haven-core sets `mark` only after haven-data's first report.
 * Disconnecting the replica until then would stall the primary's commits. */
static bool is_already_synchronous(const struct data_context *d)
{
        return (d->desired.set >> d->settings.self & 1) != 0 && pg_get_engine(d)->state.conninfo[0] != '\0';
}

bool pg_history_needs_check(const struct data_context *d)
{
        switch (history_check.phase) {
        case HISTORY_SERVER_ALREADY_RUNNING: return !is_already_synchronous(d);
        case HISTORY_UNCHECKED: return true;
        case HISTORY_VERIFIED: return !d->desired.mark && !epoch_equal(history_check.epoch, d->desired.epoch);
        default: return false;
        }
}

/* An asynchronous replica may keep an existing connection until its WAL has been compared with the primary's,
 * because it never counts as synchronous. If a delayed replica were disconnected, it would not reconnect
 * until its delay had passed. */
bool pg_history_blocks_connection(const struct data_context *d)
{
        const struct pg_server_state *seen = &pg_get_engine(d)->state;
        char conninfo[sizeof(seen->conninfo)];

        if (!pg_history_needs_check(d))
                return false;
        if (!data_is_asynchronous_replica(d) || !seen->streaming)
                return true;
        pg_build_primary_conninfo(d, conninfo, sizeof(conninfo));
        return strcmp(seen->conninfo, conninfo) != 0;
}

/* Returns true if the server has replayed its local WAL and is running restore_command to look for more. If
 * that command is slow, the server runs it again and again, and is never seen to wait at the end of its WAL.
 * A running restore_command is detected as a child of the startup process, which has no other children. */
static bool is_waiting_for_archive(struct data_context *d)
{
        const struct pg_engine *pg = pg_get_engine(d);
        auto_pqclear PGresult *r = pg_select(
                pg->conn,
                "select pid, pg_wal_lsn_diff(pg_last_wal_replay_lsn(), '0/0') from pg_stat_activity "
                "where backend_type = 'startup'");
        int pid = (int)pg_get_number(r, 0, 0);
        bool unchanged = r != nullptr && pg_get_number(r, 0, 1) == pg->state.replayed;
        auto_free pid_t *children = proc_read_children(pid);

        return unchanged && children != nullptr && children[0] != 0 && !pg_has_next_wal_segment(d);
}

bool pg_is_local_wal_replayed(struct data_context *d)
{
        const struct pg_server_state *seen = &pg_get_engine(d)->state;

        return seen->waiting_for_wal || seen->streaming || is_waiting_for_archive(d);
}

void pg_history_mark_verified(const struct data_context *d)
{
        history_check.phase = HISTORY_VERIFIED;
        history_check.epoch = d->desired.epoch;
}
