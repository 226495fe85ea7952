/* The PostgreSQL engine of haven-data (postgresql_internal.h): inspects the server and implements the replica role. */
#include "resource/database/postgresql/operations.h"
#include "resource/database/postgresql/postgresql_internal.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/database/error_text.h"
#include "resource/database/postgresql/replication/apply_delay.h"
#include "resource/database/postgresql/replication/history_check.h"
#include "resource/database/postgresql/sessions.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CONNECT_MS     500
#define REMEMBER_MS    2000
#define HOUSE_MS       5000
#define COMMIT_MS      1000
#define JUDGE_MS       500
#define OTHER_OWNER_MS 5000
#define SLACK          64 /* Equal WAL positions can differ by the size of a page header. */

void pg_note_write(struct data *d)
{
        const struct pg *pg = pg_of(d);

        text_format(d->memory.note, sizeof(d->memory.note), "position=%" PRIu64 " replacing=%d defined=%s",
                    pg->position, pg->replacing, pg->defined_for);
        int r = data_memory_save(&d->settings, &d->memory);
        if (r != 0)
                log_error("cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
}

static void read_note(struct data *d)
{
        struct pg *pg = pg_of(d);
        int replacing = 0;

        if (sscanf(d->memory.note, "position=%" SCNu64 " replacing=%d defined=%39s", &pg->position,
                   &replacing, pg->defined_for) < 3)
                pg->defined_for[0] = '\0';
        pg->replacing = pg->needs_clone = replacing != 0;
}

static int begin(struct data *d)
{
        struct pg *pg = calloc(1, sizeof(*pg));

        if (pg == NULL)
                return -1;
        d->own = pg;
        read_note(d);
        pg_place_find(d);
        /* Rewrite the password file now: the cluster key may have changed, and a running server rereads the
         * file. */
        (void)pg_passfile_write(d);
        return 0;
}

void pg_disconnect(struct data *d)
{
        struct pg *pg = pg_of(d);

        PQfinish(pg->conn);
        PQfinish(pg->side);
        PQfinish(pg->unlogged.reindex);
        pg->conn = pg->side = pg->unlogged.reindex = NULL;
}

/* Connects as the server's own user, whom haven_hba.conf admits without a password. The options replace the user's defaults
 * that would break haven's queries: a standby rejects serializable transactions, for example. */
PGconn *pg_connect_local(const struct data *d, const char *database, char *why, size_t why_size)
{
        const struct pg *pg = pg_of(d);
        char port[16], options[512];
        const struct pg_option all[] = {{"host", pg->running.socket},
                                        {"port", port},
                                        {"user", d->settings.user},
                                        {"dbname", database},
                                        {"application_name", "haven"},
                                        {"options", options},
                                        {NULL, NULL}};

        text_format(port, sizeof(port), "%u", pg->running.port);
        text_format(options, sizeof(options),
                    "-c synchronous_commit=local -c search_path=pg_catalog -c statement_timeout=%d "
                    "-c default_transaction_read_only=off -c client_min_messages=error "
                    "-c default_transaction_isolation=read\\ committed -c standard_conforming_strings=on%s%s",
                    DATA_PATIENCE_MS, pg->place.version >= 14 ? " -c idle_session_timeout=0" : "",
                    pg->place.version >= 17 ? " -c transaction_timeout=0" : "");
        return pg_connect(all, CONNECT_MS, why, why_size);
}

static bool connect_here(struct data *d)
{
        struct pg *pg = pg_of(d);

        if (pg->conn != NULL && PQstatus(pg->conn) == CONNECTION_OK &&
            PQtransactionStatus(pg->conn) == PQTRANS_IDLE)
                return true;
        pg_disconnect(d);
        if (pg->running.socket[0] == '\0') {
                text_format(pg->why, sizeof(pg->why), "the server has not opened its Unix socket yet");
                return false;
        }
        pg->conn = pg_connect_local(d, "postgres", pg->why, sizeof(pg->why));
        if (pg->conn == NULL && strstr(pg->why, "\"postgres\"") != NULL) /* That database was dropped. */
                pg->conn = pg_connect_local(d, "template1", pg->why, sizeof(pg->why));
        return pg->conn != NULL;
}

static bool ask_server(struct data *d)
{
        static const char sql[] =
                "select pg_is_in_recovery(), pg_postmaster_start_time(), "
                "current_setting('synchronous_standby_names'), "
                "current_setting('primary_conninfo'), current_setting('hba_file') like '%/" PG_HBA_FILE "', "
                "case when pg_is_in_recovery() then pg_wal_lsn_diff(coalesce(pg_last_wal_replay_lsn(), "
                "'0/0'), '0/0') "
                "else pg_wal_lsn_diff(pg_current_wal_flush_lsn(), '0/0') end, "
                "case when pg_is_in_recovery() then pg_wal_lsn_diff(coalesce(pg_last_wal_receive_lsn(), "
                "'0/0'), '0/0') end, "
                "case when pg_is_in_recovery() then true else pg_current_wal_flush_lsn() >= "
                "pg_current_wal_insert_lsn() end, "
                "(select wait_event in ('RecoveryWalStream', 'RecoveryRetrieveRetryInterval') from "
                "pg_stat_activity "
                "where backend_type = 'startup' limit 1), "
                "w.sender_host, floor(extract(epoch from clock_timestamp() - w.last_msg_receipt_time) * 1000), pg_conf_load_time(), "
                "case when pg_is_in_recovery() then pg_is_wal_replay_paused() end, "
                "exists (select from pg_stat_activity where backend_type = 'startup' and wait_event = 'RecoveryApplyDelay'), "
                "floor(extract(epoch from current_setting('" PG_DELAY "')::interval)) "
                "from (select) one left join pg_stat_wal_receiver w on w.status = 'streaming'";
        struct pg *pg = pg_of(d);
        PGresult *r = connect_here(d) ? pg_ask(pg->conn, DATA_PATIENCE_MS, sql, 0, NULL, NULL) : NULL;
        struct pg_seen *s = &pg->seen;

        if (r == NULL) {
                if (pg->conn != NULL)
                        pg_reason(pg->conn, pg->why, sizeof(pg->why));
                return false;
        }
        if (strcmp(s->reloaded, pg_value(r, 0, 11)) != 0)
                pg->commit_checked = false;
        *s = (struct pg_seen){.up = true,
                              .recovery = pg_value(r, 0, 0)[0] == 't',
                              .ours = pg_value(r, 0, 4)[0] == 't',
                              .replayed = pg_number(r, 0, 5),
                              .whole = pg_value(r, 0, 7)[0] == 't',
                              .exhausted = pg_value(r, 0, 8)[0] == 't',
                              .paused = pg_value(r, 0, 12)[0] == 't',
                              .delaying = pg_value(r, 0, 13)[0] == 't',
                              .delay = (uint32_t)pg_number(r, 0, 14),
                              .streams = !PQgetisnull(r, 0, 9)};
        /* Take the later position: after a start, the received one falls back to the beginning of a WAL
         * segment. */
        s->position = pg_number(r, 0, 6) > s->replayed ? pg_number(r, 0, 6) : s->replayed;
        text_copy(s->started, sizeof(s->started), pg_value(r, 0, 1));
        for (char *c = s->started; *c != '\0'; c++)
                if (*c == ' ')
                        *c = '_';
        text_copy(s->reloaded, sizeof(s->reloaded), pg_value(r, 0, 11));
        text_copy(s->names, sizeof(s->names), pg_value(r, 0, 2));
        text_copy(s->conninfo, sizeof(s->conninfo), pg_value(r, 0, 3));
        text_copy(s->from, sizeof(s->from), pg_value(r, 0, 9));
        /* A negative age means that the clock was set back. */
        s->silent_ms = pg_value(r, 0, 10)[0] == '-' ? 0 : pg_number(r, 0, 10);
        PQclear(r);
        return true;
}

/* Periodically records the WAL position in the state file, for judge_running(). Only a position that is
 * certain to survive a crash is recorded, so a partly flushed WAL record must not be included. */
static void remember_position(struct data *d)
{
        struct pg *pg = pg_of(d);
        uint64_t now = data_now_ms(), known = pg->seen.whole ? pg->seen.replayed : pg->position_next;

        if (now < pg->position_saved + REMEMBER_MS)
                return;
        pg->position_saved = now;
        pg->position_next = pg->seen.replayed;
        if (known > pg->position) {
                pg->position = known;
                pg_note_write(d);
        }
}

/* Measures the lag with the local clock only: the time since this replica had all that the primary had. */
static void see_lag(struct data *d)
{
        struct pg *pg = pg_of(d);
        const struct pg_seen *s = &pg->seen;
        uint64_t now = data_now_ms(), heard = now - s->silent_ms;

        if (pg_delay_holds(d))
                d->is.lag = s->delay * 1000;
        if (!s->recovery || !s->streams || pg_delay_holds(d)) {
                pg->mark_at = 0;
                return;
        }
        if (s->replayed >= s->position) {
                d->is.lag = (uint32_t)s->silent_ms;
                pg->mark_at = 0;
                return;
        }
        if (pg->mark_at != 0 && s->replayed < pg->mark)
                return;
        if (pg->mark_at != 0)
                d->is.lag = (uint32_t)(now - pg->mark_at);
        pg->mark = s->position;
        pg->mark_at = heard;
}

/* Returns true if the running server has no user objects, as after installing the package. For a standby, the
 * next OID of the last checkpoint also shows whether any database ever had one. */
static bool is_unused(struct data *d)
{
        PGresult *r = pg_ask(pg_of(d)->conn, DATA_PATIENCE_MS,
                             "select not exists (select from pg_database where oid >= 16384) "
                             "and not exists (select from pg_authid where oid >= 16384) "
                             "and not exists (select from pg_class where oid >= 16384) "
                             "and not exists (select from pg_proc where oid >= 16384) "
                             "and not exists (select from pg_largeobject_metadata) "
                             "and (not pg_is_in_recovery() or "
                             "(select next_oid from pg_control_checkpoint()) < 16384)",
                             0, NULL, NULL);
        bool unused = r != NULL && pg_value(r, 0, 0)[0] == 't';

        PQclear(r);
        return unused;
}

/* Detects restored data by comparing its WAL position with the recorded one (K7). The marker alone does not
 * reveal an old backup if the synchronous set has not changed since the backup was taken. */
static enum data_copy judge_running(struct data *d)
{
        struct pg *pg = pg_of(d);

        if (!pg->seen.ours && !data_memory_knows(&d->memory) && is_unused(d))
                return DATA_COPY_NONE;
        if (!pg->seen.recovery || pg->position == 0 || pg->position_proven ||
            pg->seen.replayed + SLACK >= pg->position) {
                pg->position_proven = true;
                return DATA_COPY_FOUND;
        }
        return pg->seen.exhausted && !pg->seen.streams ? DATA_COPY_STALE : DATA_COPY_UNKNOWN;
}

static enum data_copy judge_stopped(struct data *d)
{
        struct pg *pg = pg_of(d);

        if (pg_data_error(d) != 0)
                return DATA_COPY_UNKNOWN;
        if (!pg_has_data(d))
                return DATA_COPY_NONE;
        if (pg->replacing)
                return DATA_COPY_STALE;
        if (!data_memory_knows(&d->memory)) {
                if (!pg->control.known)
                        pg_control_read(d);
                if (pg_is_fresh(d))
                        return DATA_COPY_NONE;
        }
        return pg->position == 0 ? DATA_COPY_FOUND : DATA_COPY_UNKNOWN;
}

bool pg_data_refuses(struct data *d)
{
        int error = pg_of(d)->running.pid != 0 ? 0 : pg_data_error(d);

        if (error == ENOTEMPTY)
                data_text(
                        d,
                        "%s is not empty and is not a PostgreSQL data directory; move its contents elsewhere, or correct the setting 'data' in haven.conf",
                        d->settings.data);
        else if (error != 0)
                data_text(d, "cannot read %s: %s; the directory must belong to user %s", d->settings.data,
                          strerror(error), d->settings.user);
        return error != 0;
}

static void look_down(struct data *d)
{
        struct pg *pg = pg_of(d);

        if (d->server.pid == 0) /* The next server may get the same process ID. */
                pg->stopping = 0;
        if (pg->seen.position != 0)
                pg->last_position = pg->seen.position;
        pg_disconnect(d);
        pg->seen = (struct pg_seen){0};
        pg->position_proven = false;
        pg->waits = 0;
        pg->proven[0] = '\0';
        d->is.role = d->server.pid != 0 ? DATA_ROLE_STARTING : DATA_ROLE_DOWN;
        d->is.data = judge_stopped(d);
        d->is.position = pg->last_position;
}

/* Warns if the C library sorts differently from the one that built the indexes, as after upgrading one node.
 * Index lookups can then miss rows. PostgreSQL records the collation version from 15 on. */
static void see_sorting(struct data *d)
{
        static const char sql[] =
                "select datname, datcollversion, pg_database_collation_actual_version(oid) "
                "from pg_database where datcollversion <> pg_database_collation_actual_version(oid) and datallowconn limit 1";
        struct pg *pg = pg_of(d);
        PGresult *r = pg->place.version < 15 ? NULL : pg_ask(pg->conn, DATA_PATIENCE_MS, sql, 0, NULL, NULL);

        if (PQntuples(r) > 0)
                pg_warn(d, PG_WARN_COLLATION,
                        "the indexes of database %s were built with collation version %s, but this node has version %s; "
                        "run REINDEX, or install the same operating system release on all nodes",
                        pg_value(r, 0, 0), pg_value(r, 0, 1), pg_value(r, 0, 2));
        else if (r != NULL)
                pg_warn_clear(d, PG_WARN_COLLATION);
        PQclear(r);
}

static void keep_house(struct data *d)
{
        struct pg *pg = pg_of(d);
        bool thorough = data_now_ms() > pg->house_due;

        if (thorough) {
                pg->house_due = data_now_ms() + HOUSE_MS;
                pg_slots_keep(d);
                pg_clone_tidy(d);
                see_sorting(d);
        }
        if (thorough || !pg->commit_checked || data_now_ms() > pg->commit_due) {
                pg->commit_due = data_now_ms() + COMMIT_MS;
                pg_commit_look(d, thorough);
        }
        pg_archive_look(d, thorough);
        if (pg->seen.recovery) {
                pg_warn_clear(d, PG_WARN_UNLOGGED);
                pg_warn_clear(d, PG_WARN_REINDEX);
                pg->unlogged.names_due = 0;
        } else {
                pg_unlogged_reindex(d, thorough);
                if (thorough)
                        pg_unlogged_report(d);
        }
        if (data_now_ms() > pg->hurries_until && (pg->seen.streams || !pg->seen.recovery) &&
            pg_set(d, "wal_init_zero", NULL))
                pg->hurries_until = UINT64_MAX;
        pg_readiness_look(d, thorough);
}

static void look_at_end(struct data *d)
{
        const struct data_is was = d->was;

        if (d->want.goal == DATA_FOLLOW && pg_has_ended(d)) {
                d->is.role = DATA_ROLE_DOWN;
                d->is.data = was.data;
                d->is.position = was.position;
        } else {
                d->is = was;
                d->is.answers = 0;
        }
        pg_of(d)->seen.up = false;
}

/* Returns true if the previous haven-data process left this server running as the primary. */
static bool is_adopted_primary(const struct data *d)
{
        return d->want.goal == DATA_LEAD && epoch_equal(d->want.epoch, d->memory.led) && !d->memory.left &&
               !d->leading;
}

static void look_at_server(struct data *d)
{
        struct pg *pg = pg_of(d);

        pg_running_read(d);
        d->seen.pid = pg->running.pid;
        if (pg->running.pid == 0) {
                look_down(d);
                return;
        }
        pg->control.known = false;
        if (pg->stopping == pg->running.pid) { /* The server is shutting down and would reject a query. */
                look_at_end(d);
                return;
        }
        if (!ask_server(d)) {
                /* The server is starting or slow, so it keeps its previous state. */
                bool was =
                        d->was.role == DATA_ROLE_LEADER || (d->was.role == DATA_ROLE_FOLLOWER && pg->seen.up);

                d->is = was ? d->was : d->is;
                d->is.answers = 0;
                if (!was)
                        d->is.role = is_adopted_primary(d) ? DATA_ROLE_LEADER : DATA_ROLE_STARTING;
                d->seen.silent = true;
                pg->seen.up = false;
                return;
        }
        d->is.role = pg->seen.recovery ? DATA_ROLE_FOLLOWER : DATA_ROLE_LEADER;
        d->is.position = d->seen.received = pg->seen.position;
        d->seen.applied = pg->seen.exhausted ? pg->seen.position : pg->seen.replayed;
        d->is.data = judge_running(d);
        pg_wait_look(d);
        if (pg->seen.recovery) {
                d->is.waits = d->is.complete = d->is.answers = d->is.told = 0;
        }
        see_lag(d);
        if (pg->seen.recovery)
                pg_unlogged_expire(d);
        else if (pg_unlogged_promoted(d) && d->was.role != DATA_ROLE_LEADER && pg->seen.ours)
                pg_unlogged_reindex(d, true);
        if (d->is.data == DATA_COPY_FOUND)
                remember_position(d);
        if (pg->seen.ours && data_now_ms() >= pg->house_from)
                keep_house(d);
}

/* Flags data that did not come from haven's replication as unique, so that it is never deleted. This must
 * happen before the state file records the data as invalid (`unproven`). After that, such data cannot be told
 * apart from a new copy or a rewind. */
static void mark_if_found(struct data *d)
{
        enum data_copy copy = d->is.data;

        if (d->memory.unproven || pg_of(d)->replacing ||
            (copy == DATA_COPY_FOUND && d->was.data == DATA_COPY_MARKED))
                return;
        if (copy == DATA_COPY_STALE ||
            (copy == DATA_COPY_FOUND && data_mark_judge(&d->settings, &d->memory) != DATA_COPY_MARKED))
                (void)pg_mark(d, PG_MARK_UNIQUE);
}

static void look(struct data *d)
{
        pg_limits_before_look(d);
        if (!pg_limits_restarting(d))
                look_at_server(d);
        pg_limits_after_look(d);
        mark_if_found(d);
        pg_warnings_report(d);
}

bool pg_may_replicate(const struct data *d)
{
        return pg_has_owner(d) && !pg_has_mark(d, PG_MARK_PROMOTED) && !pg_is_foreign(d) &&
               !pg_history_blocks_connection(d);
}

/* Chooses between a rewind and a new copy, and decides whether the old data is kept. */
static void plan_repair(struct data *d, bool can_rewind)
{
        struct pg *pg = pg_of(d);

        pg->judged_by = d->want.owner;
        pg->worthless = !pg_is_unique(d) && pg_keep_is_possible(d, pg->fork);
        pg->diverged = can_rewind && pg->worthless;
        pg->needs_clone = !pg->diverged;
}

/* Periodically compares a replica with the primary, and acts on the result. Called while the replica is not
 * streaming, or while the comparison of its WAL is due (replication/history_check.h). */
static enum data_step find_out(struct data *d)
{
        struct pg *pg = pg_of(d);
        const char *owner = d->settings.node[d->want.owner].name;

        if (data_now_ms() < pg->ask_due)
                return DATA_AGAIN;
        pg->ask_due = data_now_ms() + JUDGE_MS;
        bool replayed = pg_history_is_replayed(d);
        enum pg_verdict verdict = pg_owner_judge(d);
        switch (verdict) {
        case PG_CAN_FOLLOW:
                if (pg_is_foreign(d)) {
                        plan_repair(d, false);
                        return DATA_AGAIN;
                }
                if (replayed) {
                        pg_unmark(d, PG_MARK_PROMOTED);
                        pg_history_accept(d);
                }
                data_text(d, "connecting to the primary %s", owner);
                /* Makes the server retry now. */
                pg_do(pg->conn, DATA_PATIENCE_MS, "select pg_reload_conf()");
                return DATA_AGAIN;
        case PG_HAS_DIVERGED:
        case PG_SAME_NUMBER:
        case PG_LOG_IS_GONE: plan_repair(d, verdict == PG_HAS_DIVERGED); return DATA_AGAIN;
        case PG_IS_ANOTHER:
                /* An unused database, such as one that a package created, may be replaced. */
                if (is_unused(d)) {
                        pg->needs_clone = true;
                        return DATA_AGAIN;
                }
                data_text(
                        d,
                        "%s contains another database, not a copy of the database on %s. haven does not overwrite an unrelated database. To make this node a replica, stop havend on this node, move the directory away, and start havend again",
                        d->settings.data, owner);
                return DATA_FAILED;
        default: return DATA_AGAIN;
        }
}

/* Configures the primary as the replication source, or none. Returns true if that is already in effect. */
static bool set_owner(struct data *d, bool nobody)
{
        struct pg *pg = pg_of(d);
        char conninfo[2048] = "", slot[64] = "";

        if (strcmp(pg->seen.names, PG_NOBODY) != 0) {
                pg_set(d, "synchronous_standby_names", PG_NOBODY);
                return false;
        }
        if (!nobody) {
                pg_owner_conninfo(d, conninfo, sizeof(conninfo));
                pg_slot_name(d, d->settings.self, slot, sizeof(slot));
        }
        if (strcmp(pg->seen.conninfo, conninfo) == 0)
                return true;
        if (pg_set(d, "primary_slot_name", slot))
                pg_set(d, "primary_conninfo", conninfo);
        pg->ask_due = data_now_ms() + JUDGE_MS;
        return false;
}

static enum data_step follow_running(struct data *d, bool nobody)
{
        const struct pg *pg = pg_of(d);
        char text[DATA_TEXT];

        pg_delay_keep(d);
        if (!set_owner(d, !pg_may_replicate(d)))
                return DATA_AGAIN;
        if (nobody) {
                pg_status(d, "running read-only; waiting for a primary");
                return DATA_DONE;
        }
        if (!pg->seen.streams && pg_delay_holds(d)) {
                pg_status(
                        d,
                        "replaying the local WAL with a delay; nothing is received from the primary until the local WAL has been replayed");
                return DATA_DONE;
        }
        if (!pg->seen.streams || pg_history_is_due(d))
                return find_out(d);
        if (d->want.mark &&
            d->is.data == DATA_COPY_MARKED) /* A synchronous replica has the same data as the primary. */
                pg_unmark(d, PG_MARK_UNIQUE);
        text_format(text, sizeof(text), "replicating from %s", d->settings.node[d->want.owner].name);
        pg_status(d, text);
        return DATA_DONE;
}

/* Restores the marker after a rewind, if the data had one before. This is safe because the server accepts
 * connections only when its data is consistent and includes all that the primary had at the rewind. Since
 * then, either the primary has waited for this node, or haven-core knows of a synchronous set without this
 * node. */
static void count_again(struct data *d)
{
        struct pg *pg = pg_of(d);

        pg->marked = d->is.data == DATA_COPY_MARKED;
        if (pg->was_marked && data_copy_restore(d) == 0)
                pg->was_marked = false;
}

/* Stops replication on a server whose data will be replaced; returns true once it has stopped. The server
 * would otherwise move its slot back to WAL that is gone, and the copy needs that slot. */
static bool rests(struct data *d)
{
        const struct pg *pg = pg_of(d);

        return !pg->seen.up || !pg->seen.ours || pg->seen.conninfo[0] == '\0' || data_job_runs(d) ||
               !pg_set(d, "primary_conninfo", "");
}

/* Rewinds or copies the data if necessary. Returns DATA_DONE when the server may be started. */
static enum data_step mend(struct data *d, bool nobody)
{
        struct pg *pg = pg_of(d);
        bool none = d->empty;

        if (!none && !pg->needs_clone && !pg->diverged && !pg->swapping)
                return DATA_DONE;
        if (nobody || (d->want.alone && !data_job_runs(d)))
                return pg_clone_end(d) ? DATA_DONE : DATA_AGAIN;
        if (!rests(d))
                return DATA_AGAIN;
        if (none || pg->needs_clone || pg->swapping)
                return pg_clone(d) == DATA_FAILED ? DATA_FAILED : DATA_AGAIN;
        enum data_step step = data_job_runs(d) || data_job_ended(d, "rewind") ? DATA_DONE : pg_stop(d);
        if (step != DATA_DONE)
                return step;
        return pg_rewind(d) == DATA_FAILED ? DATA_FAILED : DATA_AGAIN;
}

/* Requests a new copy if rewound data cannot start, and keeps the old directory. If the source of a rewind
 * fails before another replica has its latest WAL, the rewound data can refer to a checkpoint that the next
 * primary's history lacks. */
static bool replaces_rewound_data(struct data *d)
{
        struct pg *pg = pg_of(d);

        if (!pg->rewound || pg->starts_failed < 2 || strstr(d->is.text, "checkpoint record") == NULL)
                return false;
        data_event(d,
                   "the server cannot start after pg_rewind; taking a new copy of the data from the primary");
        pg->rewound = pg->worthless = pg->was_marked = false;
        pg->needs_clone = true;
        return true;
}

static enum data_step follow(struct data *d)
{
        struct pg *pg = pg_of(d);
        bool nobody = !pg_has_owner(d);
        enum data_step step;

        if (data_job_runs(d) && strcmp(d->job.name, "copy") == 0 && d->want.owner != pg->copied_from) {
                pg_clone_end(d);
                return DATA_AGAIN;
        }
        bool copies = d->empty && !nobody;

        /* The findings about one primary do not apply to the next. */
        if (!nobody && pg->worthless && pg->judged_by != d->want.owner && !pg->replacing && !pg->swapping)
                pg->worthless = pg->diverged = pg->needs_clone = false;

        /* A server that needs the primary's WAL to start must be restarted when the primary changes. */
        if (!pg->seen.up && pg->start_began != 0 && !nobody && pg->start_owner != d->want.owner &&
            data_now_ms() > pg->start_began + OTHER_OWNER_MS)
                pg->restart = true;

        if (pg->seen.up && pg->seen.recovery && !pg->seen.ours && d->want.alone) {
                data_text(
                        d,
                        "the server was started outside haven and is read-only; haven restarts it when maintenance mode ends");
                return DATA_DONE;
        }
        /* A server whose empty database is about to be replaced keeps running until then. */
        if (pg->seen.up && (!pg->seen.recovery || !pg->seen.ours) && !copies)
                pg->restart = true;
        if (pg->restart) {
                step = pg_stop(d);
                pg->restart = step != DATA_DONE;
                return DATA_AGAIN;
        }
        if (pg_data_refuses(d))
                return DATA_FAILED;
        if (nobody && (d->empty || pg->replacing) && pg_clone_end(d)) {
                data_text(
                        d,
                        pg->replacing
                                ? "pg_rewind was interrupted, so the data is incomplete; waiting for a primary to copy the data from"
                                : "this node has no data yet; waiting for a primary to copy the data from");
                return DATA_DONE;
        }
        step = mend(d, nobody);
        if (step != DATA_DONE)
                return step;
        step = pg_start(d);
        pg_history_keep(d);
        if (step == DATA_FAILED && pg->starts_failed > 0 && !nobody &&
            (replaces_rewound_data(d) || pg_owner_forget(d)))
                return DATA_AGAIN;
        if (step != DATA_DONE)
                return step;
        count_again(d);
        return follow_running(d, nobody);
}

static enum data_step down(struct data *d)
{
        if (!pg_clone_end(d) || !pg_archive_is_idle(d))
                return DATA_AGAIN;
        enum data_step step = pg_stop(d);
        if (step == DATA_DONE)
                data_text(d, "stopped");
        return step;
}

extern const struct data_engine data_engine;
const struct data_engine data_engine = {.name = "postgresql",
                                        .log = "pg_wal",
                                        .begin = begin,
                                        .look = look,
                                        .follow = follow,
                                        .lead = pg_lead,
                                        .probe = pg_probe,
                                        .unblock = pg_unblock,
                                        .down = down,
                                        .operations = &pg_operations,
                                        .check = pg_check};
