/* The primary role of the PostgreSQL engine: promotes the server, and keeps its synchronous replicas as
 * haven-core requests. */
#include "resource/database/postgresql/postgresql_internal.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/database/error_text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Maximum lag in bytes at which commits begin to wait for a joining replica. */
#define NEAR       (16 * 1024 * 1024)
#define PROMOTE_MS 900 /* Time to wait for a promotion within one loop iteration. */
#define WAKE_MS    20
#define HOUSE_MS   500 /* Delay of nonurgent work after a promotion. */

/* Creates an empty database with initdb. Used when no node has data. */
static enum data_step make_database(struct data *d)
{
        struct pg *pg = pg_of(d);
        char program[DATA_PATH + 32], owner[DATA_NAME + 16], *last;
        char *argv[] = {program,
                        (char[]){"-D"},
                        d->settings.data,
                        (char[]){"-k"},
                        (char[]){"--encoding=UTF8"},
                        (char[]){"--locale=C.UTF-8"},
                        (char[]){"--auth-local=peer"},
                        (char[]){"--auth-host=scram-sha-256"},
                        owner,
                        NULL};

        if (data_job_runs(d))
                return DATA_AGAIN;
        if (data_job_ended(d, "initdb")) {
                last = strstr(d->job.said, "initdb: error: ");
                data_text(d, "cannot create a database in %s: initdb failed: %s", d->settings.data,
                          last == NULL ? d->job.said : last + strlen("initdb: error: "));
                data_job_clear(d);
                return DATA_FAILED;
        }
        data_job_clear(d);
        pg_place_find(d);
        if (pg->place.programs[0] == '\0') {
                data_text(
                        d,
                        "PostgreSQL is not installed on this node; install postgresql, or set 'programs' in haven.conf to the directory of its executables");
                return DATA_FAILED;
        }
        text_format(program, sizeof(program), "%s/initdb", pg->place.programs);
        text_format(owner, sizeof(owner), "--username=%s", d->settings.user);
        int r = data_job_start(d, "initdb", argv, NULL);
        if (r == 0)
                data_text(d, "creating an empty database");
        else
                data_text(d, "cannot run %s: %s", program, data_error_text(-r));
        return r == 0 ? DATA_AGAIN : DATA_FAILED;
}

/* Waits for the promotion to complete. PostgreSQL removes standby.signal before it accepts writes, and the
 * file is recreated at once. A server that has just failed to reach its primary sleeps for
 * wal_retrieve_retry_interval despite the promotion request, so a reload is used to wake it. */
static void await_promotion(struct data *d)
{
        static const char sql[] =
                "select pg_is_in_recovery(), (select wait_event = 'RecoveryRetrieveRetryInterval' "
                "from pg_stat_activity where backend_type = 'startup' limit 1)";
        struct pg *pg = pg_of(d);
        uint64_t now = data_now_ms(), until = now + PROMOTE_MS, wake = now;
        char path[DATA_PATH + 32];
        bool writes = false;

        text_format(path, sizeof(path), "%s/standby.signal", d->settings.data);
        while (!writes && (now = data_now_ms()) < until) {
                if (access(path, F_OK) == -1 && pg_unlogged_promoted(d))
                        pg_signal_write(d);
                PGresult *r = pg_ask(pg->conn, DATA_PATIENCE_MS, sql, 0, NULL, NULL);
                writes = r != NULL && pg_value(r, 0, 0)[0] == 'f';
                bool sleeps = r != NULL && pg_value(r, 0, 1)[0] == 't';
                PQclear(r);
                if (sleeps && now >= wake) {
                        pg_do(pg->conn, DATA_PATIENCE_MS, "select pg_reload_conf()");
                        wake = now + WAKE_MS;
                }
                if (!writes)
                        usleep(2000);
        }
}

static bool enter_epoch(struct data *d)
{
        int r = data_lead_begin(d);

        if (r != 0)
                data_text(d, "cannot write %s or %s/%s: %s", d->settings.memory, d->settings.data,
                          DATA_MARK_FILE, data_error_text(-r));
        return r == 0;
}

static bool prepare_promotion(struct data *d)
{
        struct pg *pg = pg_of(d);
        int r = pg_mark(d, PG_MARK_PROMOTED);

        if (r == 0)
                r = pg_mark(d, PG_MARK_PROMOTING);
        if (r != 0) {
                data_text(d, "cannot create a file in %s: %s", d->settings.data, data_error_text(-r));
                return false;
        }
        if (!pg->commit_checked)
                pg_commit_look(d, false);
        /* The results of comparing this data with the previous primary no longer apply. */
        pg->worthless = pg->diverged = pg->needs_clone = pg->swapping = false;
        pg_archive_hand_back(d);
        return pg_unlogged_restore(d) && enter_epoch(d);
}

/* Flags the data as unique (PG_MARK_UNIQUE) while there is no synchronous replica, because commits then exist
 * only on this node. Removes the flag once a replica has caught up. */
static void mark_if_alone(struct data *d, uint64_t nodes)
{
        if (nodes == 0) {
                (void)pg_mark(d, PG_MARK_UNIQUE);
        } else if (d->is.complete != 0) {
                pg_unmark(d, PG_MARK_FOREIGN);
                pg_unmark(d, PG_MARK_UNIQUE);
        }
}

/* Repeats the promotion request if recovery has restarted since it was made. After the crash of any of its
 * processes, the server begins recovery again and forgets the request. */
static void repeat_promotion(struct data *d)
{
        static const char sql[] =
                "select pg_promote(false) from pg_stat_activity where backend_type = 'startup' "
                "and backend_start > clock_timestamp() - $1 * interval '1 ms'";
        struct pg *pg = pg_of(d);
        char age[24];
        const char *value = age;

        text_format(age, sizeof(age), "%llu",
                    (unsigned long long)(data_now_ms() + HOUSE_MS - pg->house_from));
        PGresult *repeated = pg_ask(pg->conn, DATA_PATIENCE_MS, sql, 1, &value, NULL);
        if (PQntuples(repeated) > 0)
                pg->house_from = data_now_ms() + HOUSE_MS;
        PQclear(repeated);
}

static enum data_step begin_to_lead(struct data *d)
{
        struct pg *pg = pg_of(d);

        if (!d->leading) {
                /* Synchronous replication must be in effect before the first write (K4). */
                uint64_t nodes = d->want.wait & ~d->want.may_join;

                if (!pg_wait_set(d, nodes)) {
                        if ((nodes != 0 || d->want.strict) && pg->seen.names[0] != '\0' && !pg->defined) {
                                data_text(d, "restarting the server to enable synchronous replication");
                                pg->restart = true;
                        }
                        return DATA_AGAIN;
                }
                pg_limits_plan(d);
                if (!prepare_promotion(d))
                        return DATA_FAILED;
                data_text(d, "promoting the server");
                pg->prepared = false;
                pg->house_from = data_now_ms() + HOUSE_MS;
                if (!pg_do(pg->conn, DATA_PATIENCE_MS, "select pg_promote(false)")) {
                        char why[DATA_TEXT];

                        pg_reason(pg->conn, why, sizeof(why));
                        data_lead_failed(d);
                        data_text(d, "cannot promote the server: %s", why);
                        return DATA_FAILED;
                }
        } else {
                repeat_promotion(d);
        }
        await_promotion(d);
        return DATA_AGAIN;
}

/* Creates or updates the replication role. The password is sent as a SCRAM verifier, because statements might
 * be logged. The catalogs are granted explicitly, because hosting setups hide them from PUBLIC. */
static bool make_role(struct data *d)
{
        static const char grants[] =
                "grant pg_monitor to " PG_ROLE "; "
                "grant select on pg_database, pg_tablespace, pg_settings, pg_available_extensions, pg_replication_slots to " PG_ROLE
                "; "
                "grant execute on function pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), "
                "pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean) to " PG_ROLE;
        struct pg *pg = pg_of(d);
        char *verifier = PQencryptPasswordConn(pg->conn, d->settings.secret, PG_ROLE, "scram-sha-256");
        char *literal = verifier == NULL ? NULL : PQescapeLiteral(pg->conn, verifier, strlen(verifier)),
             sql[2048];
        PGresult *r = pg_ask(pg->conn, DATA_PATIENCE_MS,
                             "select from pg_authid where rolname = '" PG_ROLE "'", 0, NULL, NULL);
        bool done = false;

        if (literal != NULL && r != NULL) {
                text_format(sql, sizeof(sql), "%s role " PG_ROLE " login replication password %s",
                            PQntuples(r) == 0 ? "create" : "alter", literal);
                done = pg_do(pg->conn, DATA_PATIENCE_MS, sql);
                PGresult *granted = pg_ask(pg->conn, DATA_PATIENCE_MS, grants, PG_SIMPLE, NULL, NULL);
                done = done && granted != NULL;
                PQclear(granted);
                /* The replication role may not have this privilege through PUBLIC, and a former primary needs
                 * it to run pg_rewind. */
                (void)pg_do(pg->conn, DATA_PATIENCE_MS, "grant connect on database postgres to " PG_ROLE);
        }
        PQclear(r);
        PQfreemem(literal);
        PQfreemem(verifier);
        return done;
}

/* Formats a set of nodes as "beta", "beta and gamma" or "beta, gamma and delta". */
static void name_nodes(const struct data *d, uint64_t nodes, char *to, size_t size)
{
        int left = __builtin_popcountll(nodes);
        size_t n = 0;

        to[0] = '\0';
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (nodes >> i & 1) {
                        const char *before = n == 0 ? "" : left == 1 ? " and " : ", ";

                        n += text_format(to + n, size - n, "%s%s", before, d->settings.node[i].name);
                        left--;
                }
}

/* Sets the status text of a primary. Operators rely on it before they shut down a node, so a replica is
 * called synchronous only if it is known to have every commit. */
static void tell(struct data *d, uint64_t nodes)
{
        char text[DATA_TEXT], names[DATA_TEXT / 4];
        uint64_t silent = nodes & ~d->is.answers, safe = nodes & d->want.set & d->is.waits & ~silent;
        uint64_t comes = d->is.answers & ~safe & ~d->want.asynchronous;
        size_t n;

        name_nodes(d, silent != 0 ? silent : safe, names, sizeof(names));
        if (silent != 0)
                n = text_format(text, sizeof(text),
                                "primary; commits are waiting for %s, which is not responding", names);
        else if (safe != 0)
                n = text_format(text, sizeof(text), "primary; synchronous replica%s: %s",
                                __builtin_popcountll(safe) == 1 ? "" : "s", names);
        else
                n = text_format(
                        text, sizeof(text), "primary; no synchronous replica%s",
                        d->want.strict && nodes == 0
                                ? ", so commits are waiting until a replica is synchronous again (setting 'synchronous-strict')"
                                : "");
        if (comes != 0) {
                name_nodes(d, comes, names, sizeof(names));
                text_format(text + n, sizeof(text) - n, "; catching up: %s", names);
        }
        pg_status(d, text);
}

/* Does the work that follows a promotion: slots, the replication role and a checkpoint. The work is deferred
 * briefly, because the first clients are connecting, and because during a checkpoint the server is slow to
 * notice that the former primary has left the synchronous set. */
static void begin_house(struct data *d)
{
        struct pg *pg = pg_of(d);
        char path[DATA_PATH + 32];

        text_format(path, sizeof(path), "%s/standby.signal", d->settings.data);
        if (access(path, F_OK) == -1)
                pg_signal_write(d);
        if (!pg->prepared && data_now_ms() >= pg->house_from) {
                pg_slots_keep(d);
                pg->prepared = make_role(d);
                pg_checkpoint(d,
                              /* The checkpoint writes the new timeline to the control file, where pg_rewind
                               * on other nodes reads it. */
                              false);
        }
}

/* Returns the replicas that commits must wait for. A joining replica is added once it has nearly caught up,
 * and then stays in the list. */
static uint64_t to_wait_for(const struct data *d)
{
        uint64_t had = pg_wait_nodes(d, pg_of(d)->seen.names), nodes = d->want.wait & ~d->want.may_join;

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                const struct data_follower *f = &d->is.follower[i];
                bool near = f->stream == DATA_STREAMING && f->behind_bytes < NEAR;

                if ((d->want.wait & d->want.may_join) >> i & 1 && (had >> i & 1 || near))
                        nodes |= UINT64_C(1) << i;
        }
        return nodes;
}

enum data_step pg_lead(struct data *d)
{
        struct pg *pg = pg_of(d);
        enum data_step step;

        if (pg_limits_restarting(d))
                return pg_limits_restart(d);
        if (!data_job_runs(d) && pg_data_refuses(d))
                return DATA_FAILED;
        if (!pg_has_data(d) && pg->running.pid == 0 && d->want.begin != DATA_KEPT)
                return make_database(d);
        if (!pg_clone_end(d))
                return DATA_AGAIN;
        data_job_clear(d);
        if (pg->replacing) {
                data_text(
                        d,
                        "cannot become the primary: the data is incomplete, because pg_rewind was interrupted. Make another node the primary; this node then copies the data from that node");
                return DATA_FAILED;
        }
        if (pg->restart) {
                step = pg_stop(d);
                pg->restart = step != DATA_DONE;
                return DATA_AGAIN;
        }
        step = pg_start(d);
        if (step != DATA_DONE)
                return step;
        if (pg->seen.recovery && !pg->seen.ours) {
                pg->restart = true;
                return DATA_AGAIN;
        }
        if (pg->seen.recovery)
                return begin_to_lead(d);
        pg->flush_began = 0;
        uint64_t nodes = to_wait_for(d);
        bool in_force = pg_wait_set(d, nodes);
        if (in_force && epoch_compare(d->want.epoch, d->memory.led) > 0 && !enter_epoch(d))
                return DATA_FAILED;
        begin_house(d);
        mark_if_alone(d, nodes);
        tell(d, nodes);
        return in_force ? DATA_DONE : DATA_AGAIN;
}
