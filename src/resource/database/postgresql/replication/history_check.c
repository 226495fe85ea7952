/* Tracks whether a PostgreSQL replica's WAL still has to be compared with the primary's before the replica
 * may connect. */
#include "resource/database/postgresql/replication/history_check.h"

#include "base/file.h"
#include "base/text.h"
#include "resource/database/postgresql/config/settings.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#define START_MS 20000

static struct {
        enum {
                HISTORY_FOUND,     /* An earlier haven-data process started the server. */
                HISTORY_UNCHECKED, /* This process started the server. */
                /* The server started from a new copy or a rewind, and is not consistent yet. */
                HISTORY_COPIED,
                /* The server cannot finish starting without more WAL, so it may connect to the primary before
                 * the comparison. */
                HISTORY_NEEDS_WAL,
                HISTORY_ACCEPTED
        } phase;
        struct epoch epoch; /* Epoch for which HISTORY_ACCEPTED is valid. */
} state;

void pg_history_before_start(const struct data *d)
{
        char path[PG_PATH];

        if (access(pg_path(d, "backup_label", path), F_OK) == 0)
                state.phase = HISTORY_COPIED;
        else if (state.phase != HISTORY_COPIED)
                state.phase = HISTORY_UNCHECKED;
}

/* Lets a server that is stuck in its startup connect to the primary. A comparison requires a server that
 * accepts connections. A server that lacks WAL, for example because its first start after a rewind was
 * interrupted, cannot get that far without the primary. */
static void help_to_start(struct data *d)
{
        const struct pg *pg = pg_of(d);

        if (state.phase != HISTORY_UNCHECKED || pg->running.pid == 0 || pg->start_began == 0 ||
            data_now_ms() < pg->start_began + START_MS)
                return;
        state.phase = HISTORY_NEEDS_WAL;
        if (!pg_may_replicate(d) || !pg_role_file_write(d) || kill(pg->running.pid, SIGHUP) == -1)
                state.phase = HISTORY_UNCHECKED;
}

void pg_history_keep(struct data *d)
{
        if (!pg_of(d)->seen.up)
                help_to_start(d);
        else if (state.phase == HISTORY_NEEDS_WAL ||
                 (state.phase == HISTORY_COPIED && (!pg_has_owner(d) || pg_is_unique(d))))
                /* Compare the WAL after all. Data that is unique did not come from haven's own copy; it can
                 * be a backup that an administrator has restored. */
                state.phase = HISTORY_UNCHECKED;
        else if (pg_has_owner(d) && !pg_history_is_due(d))
                pg_history_accept(d);
}

/* Returns true if a server that was already running is in the synchronous set and is configured to replicate.
 * Such a server needs no comparison. The test uses want.set instead of want.mark, because a restarted
 * haven-core sets want.mark only after haven-data's first report. Disconnecting the replica until then would
 * stall the primary's commits. */
static bool was_left_synchronous(const struct data *d)
{
        return (d->want.set >> d->settings.self & 1) != 0 && pg_of(d)->seen.conninfo[0] != '\0';
}

bool pg_history_is_due(const struct data *d)
{
        switch (state.phase) {
        case HISTORY_FOUND: return !was_left_synchronous(d);
        case HISTORY_UNCHECKED: return true;
        case HISTORY_ACCEPTED: return !d->want.mark && !epoch_equal(state.epoch, d->want.epoch);
        default: return false;
        }
}

/* An asynchronous replica may keep an existing connection while the comparison is due, because it never
 * counts as synchronous. If a delayed replica were disconnected, it would not reconnect until its delay had
 * passed. */
bool pg_history_blocks_connection(const struct data *d)
{
        const struct pg_seen *seen = &pg_of(d)->seen;
        char conninfo[sizeof(seen->conninfo)];

        if (!pg_history_is_due(d))
                return false;
        if (!data_is_asynchronous(d) || !seen->streams)
                return true;
        pg_owner_conninfo(d, conninfo, sizeof(conninfo));
        return strcmp(seen->conninfo, conninfo) != 0;
}

/* Returns true if the server has replayed its local WAL and is running restore_command to look for more. If
 * that command is slow, the server runs it again and again, and is never seen to wait at the end of its WAL.
 * A running restore_command is detected as a child of the startup process, which has no other children. */
static bool waits_for_archive(struct data *d)
{
        const struct pg *pg = pg_of(d);
        PGresult *r =
                pg_ask(pg->conn, DATA_PATIENCE_MS,
                       "select pid, pg_wal_lsn_diff(pg_last_wal_replay_lsn(), '0/0') from pg_stat_activity "
                       "where backend_type = 'startup'",
                       0, NULL, NULL);
        int pid = (int)pg_number(r, 0, 0);
        bool unchanged = r != NULL && pg_number(r, 0, 1) == pg->seen.replayed;
        char path[64], children[64];

        PQclear(r);
        text_format(path, sizeof(path), "/proc/%d/task/%d/children", pid, pid);
        return unchanged && file_read(path, children, sizeof(children)) > 0 && !pg_has_next_segment(d);
}

bool pg_history_is_replayed(struct data *d)
{
        const struct pg_seen *seen = &pg_of(d)->seen;

        return seen->exhausted || seen->streams || waits_for_archive(d);
}

void pg_history_accept(const struct data *d)
{
        state.phase = HISTORY_ACCEPTED;
        state.epoch = d->want.epoch;
}
