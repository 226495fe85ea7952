/* The primary role of the PostgreSQL engine: promotes the server, and keeps its synchronous replicas as
 * haven-core requests. */
#include "database/postgresql/postgresql_internal.h"

#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"

#include <string.h>
#include <unistd.h>

/* Commits begin to wait for a replica that is becoming synchronous only when it lags by less than this many
 * bytes. */
#define SYNC_JOIN_LAG_MAX_BYTES (16 * 1024 * 1024)
#define PROMOTION_WAIT_MS       900 /* Time to wait for a promotion within one loop iteration. */
#define WAKEUP_INTERVAL_MS      20
#define ROLE_CHECK_INTERVAL_MS  20000
#define HOUSEKEEPING_DELAY_MS   500 /* Delay of nonurgent work after a promotion. */

/* Creates an empty database with initdb. Used when no node has data. */
static enum data_step_result create_database(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        char program[DATA_PATH_SIZE + 32], owner[DATA_NAME_SIZE + 16], *last;
        char *argv[] = {program,
                        "-D",
                        d->settings.data,
                        "-k",
                        "--encoding=UTF8",
                        "--locale=C.UTF-8",
                        "--auth-local=peer",
                        "--auth-host=scram-sha-256",
                        owner,
                        nullptr};

        if (data_job_is_running(d))
                return DATA_STEP_PENDING;
        if (data_job_has_exited(d, "initdb")) {
                last = strstr(d->job.output_tail, "initdb: error: ");
                data_set_status(d, "cannot create a database in %s: initdb failed: %s", d->settings.data,
                                last == nullptr ? d->job.output_tail : last + strlen("initdb: error: "));
                data_job_clear(d);
                return DATA_STEP_FAILED;
        }
        data_job_clear(d);
        pg_find_installation(d);
        if (pg->install.bin_dir[0] == '\0')
                return data_fail_step(
                        d,
                        "PostgreSQL is not installed on this node; install postgresql, or set 'programs' in haven.conf to the directory of its executables");
        text_format(program, sizeof(program), "%s/initdb", pg->install.bin_dir);
        text_format(owner, sizeof(owner), "--username=%s", d->settings.user);
        data_set_status(d, "creating an empty database");
        return data_job_start_step(d, "initdb", argv, nullptr);
}

/* Waits for the promotion to complete. PostgreSQL removes standby.signal before it accepts writes, and haven
 * recreates the file at once, so that any later start is again as a standby. A server that has just failed to
 * reach its primary sleeps for wal_retrieve_retry_interval despite the promotion request, so a reload is used
 * to wake it. */
static void await_promotion(struct data_context *d)
{
        static const char sql[] =
                "select pg_is_in_recovery(), (select wait_event = 'RecoveryRetrieveRetryInterval' "
                "from pg_stat_activity where backend_type = 'startup' limit 1)";
        struct pg_engine *pg = pg_get_engine(d);
        uint64_t now = data_now_ms(), until = now + PROMOTION_WAIT_MS, wake = now;
        bool writes = false;

        while (!writes && (now = data_now_ms()) < until) {
                if (access(PATH_FORMAT("%s/standby.signal", d->settings.data), F_OK) == -1 &&
                    pg_unlogged_remove_stash(d))
                        pg_create_standby_signal(d);
                auto_pqclear PGresult *r = pg_select(pg->conn, sql);
                writes = r != nullptr && pg_get_string(r, 0, 0)[0] == 'f';
                bool sleeps = pg_get_bool(r, 0, 1);
                if (sleeps && now >= wake) {
                        pg_execute(pg->conn, "select pg_reload_conf()");
                        wake = now + WAKEUP_INTERVAL_MS;
                }
                if (!writes)
                        usleep(2000);
        }
}

static bool prepare_promotion(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        int r = pg_create_marker(d, PG_MARKER_PROMOTED);

        if (r == 0)
                r = pg_create_marker(d, PG_MARKER_PROMOTING);
        if (r != 0)
                return data_fail(d, "cannot create a file in %s: %s", d->settings.data, data_error_text(-r));
        if (!pg->durability_checked)
                pg_check_durability(d, false);
        /* The results of comparing this data with the previous primary no longer apply. */
        pg->redundant = pg->diverged = pg->needs_clone = pg->installing_copy = false;
        pg_archive_requeue_spooled(d);
        return pg_unlogged_restore(d) && data_role_enter_epoch(d);
}

/* Creates the flag file PG_MARKER_UNREPLICATED_DATA, which keeps haven from deleting the data, while there is
 * no synchronous replica (`nodes` is 0). Commits then exist only on this node. Removes the file once a
 * replica has caught up. */
static void update_unreplicated_data_flag(struct data_context *d, uint64_t nodes)
{
        if (nodes == 0) {
                pg_protect_data(d, PG_MARKER_UNREPLICATED_DATA);
        } else if (d->observed.complete != 0) {
                pg_remove_marker(d, PG_MARKER_RAN_UNMANAGED);
                pg_remove_marker(d, PG_MARKER_UNREPLICATED_DATA);
        }
}

/* Repeats the promotion request if recovery has restarted since it was made. After the crash of any of its
 * processes, the server begins recovery again and forgets the request. */
static void repeat_promotion_request(struct data_context *d)
{
        static const char sql[] =
                "select pg_promote(false) from pg_stat_activity where backend_type = 'startup' "
                "and backend_start > clock_timestamp() - $1 * interval '1 ms'";
        struct pg_engine *pg = pg_get_engine(d);
        char age[24];
        const char *value = age;

        text_format(
                age, sizeof(age), "%llu",
                (unsigned long long)(data_now_ms() + HOUSEKEEPING_DELAY_MS - pg->housekeeping_not_before));
        auto_pqclear PGresult *repeated = pg_query(pg->conn, DATA_TIMEOUT_MS, sql, 1, &value, nullptr);
        if (PQntuples(repeated) > 0)
                pg->housekeeping_not_before = data_now_ms() + HOUSEKEEPING_DELAY_MS;
}

enum data_step_result pg_promote(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (!d->promoting) {
                /* Synchronous replication must be in effect before the first write (replication rule K4). */
                uint64_t nodes = d->desired.wait & ~d->desired.may_join;

                if (!pg_set_sync_replicas(d, nodes)) {
                        if ((nodes != 0 || d->desired.strict) && pg->state.sync_names[0] != '\0' &&
                            !pg->sync_enforced) {
                                data_set_status(d, "restarting the server to enable synchronous replication");
                                pg->needs_restart = true;
                        }
                        return DATA_STEP_PENDING;
                }
                pg_limits_plan_restart(d);
                if (!prepare_promotion(d))
                        return DATA_STEP_FAILED;
                data_set_status(d, "promoting the server");
                pg->post_promotion_done = false;
                pg->housekeeping_not_before = data_now_ms() + HOUSEKEEPING_DELAY_MS;
                if (!pg_execute(pg->conn, "select pg_promote(false)")) {
                        char why[DATA_TEXT_SIZE];

                        pg_copy_error_message(pg->conn, why, sizeof(why));
                        data_end_primary_epoch(d);
                        return data_fail_step(d, "cannot promote the server: %s", why);
                }
        } else {
                repeat_promotion_request(d);
        }
        await_promotion(d);
        return DATA_STEP_PENDING;
}

/* Creates or updates the replication role. The password is sent as a SCRAM verifier, because statements might
 * be logged. Access to the system catalogs is granted explicitly, because shared hosting setups revoke it
 * from PUBLIC. */
static bool create_replication_role(struct data_context *d)
{
        static const char grants[] =
                "grant pg_monitor to " PG_REPLICATION_USER "; "
                "grant select on pg_database, pg_tablespace, pg_settings, pg_available_extensions, pg_replication_slots to " PG_REPLICATION_USER
                "; "
                "grant execute on function pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), "
                "pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean) to " PG_REPLICATION_USER;
        struct pg_engine *pg = pg_get_engine(d);
        char *verifier =
                PQencryptPasswordConn(pg->conn, d->settings.secret, PG_REPLICATION_USER, "scram-sha-256");
        char *literal = verifier == nullptr ? nullptr : PQescapeLiteral(pg->conn, verifier, strlen(verifier)),
             sql[2048];
        auto_pqclear PGresult *r =
                pg_select(pg->conn, "select from pg_authid where rolname = '" PG_REPLICATION_USER "'");
        bool done = false;

        if (literal != nullptr && r != nullptr) {
                text_format(sql, sizeof(sql),
                            "%s role " PG_REPLICATION_USER
                            " login replication connection limit -1 valid until 'infinity' password %s",
                            PQntuples(r) == 0 ? "create" : "alter", literal);
                done = pg_execute(pg->conn, sql);
                auto_pqclear PGresult *granted =
                        pg_query(pg->conn, DATA_TIMEOUT_MS, grants, PG_SIMPLE_QUERY, nullptr, nullptr);
                done = done && granted != nullptr;
                /* The replication role may not have this privilege through PUBLIC, and a former primary needs
                 * it to run pg_rewind. */
                (void)pg_execute(pg->conn, "grant connect on database postgres to " PG_REPLICATION_USER);
                if (pg->install.version >= PG_VERSION_FAILOVER_SLOTS) /* See failover_slots.c. */
                        done = done &&
                               pg_execute(
                                       pg->conn,
                                       "grant execute on function pg_log_standby_snapshot() to " PG_REPLICATION_USER);
        }
        PQfreemem(literal);
        PQfreemem(verifier);
        return done;
}

/* Reads a digest of the attributes with which the replication role logs in. Returns false if the query fails. */
static bool read_replication_role(struct data_context *d, char digest[static PG_ROLE_DIGEST_SIZE])
{
        auto_pqclear PGresult *r = pg_select(
                pg_get_engine(d)->conn,
                "select coalesce(max(hashtext(row(rolpassword, rolcanlogin, rolreplication, rolconnlimit, "
                "rolvaliduntil)::text)), 0) from pg_authid where rolname = '" PG_REPLICATION_USER "'");

        if (r != nullptr)
                text_copy(digest, PG_ROLE_DIGEST_SIZE, pg_get_string(r, 0, 0));
        return r != nullptr;
}

/* Undoes changes to the role, as by a restore of another cluster's roles. An open replication connection would
 * hide them until the replica's next start. */
static void repair_replication_role(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        char digest[PG_ROLE_DIGEST_SIZE];

        if (data_now_ms() < pg->role_check_due)
                return;
        pg->role_check_due = data_now_ms() + ROLE_CHECK_INTERVAL_MS;
        if (read_replication_role(d, digest) && strcmp(digest, pg->role_digest) != 0 &&
            create_replication_role(d))
                (void)read_replication_role(d, pg->role_digest);
}

/* Formats a set of nodes as "beta", "beta and gamma" or "beta, gamma and delta". */
static void format_node_names(const struct data_context *d, uint64_t nodes, char *to, size_t size)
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
static void set_primary_status(struct data_context *d, uint64_t nodes)
{
        char text[DATA_TEXT_SIZE], names[DATA_TEXT_SIZE / 4];
        uint64_t silent = nodes & ~d->observed.answers,
                 safe = nodes & d->desired.set & d->observed.waits & ~silent;
        uint64_t comes = d->observed.answers & ~safe & ~d->desired.asynchronous;
        size_t n;

        format_node_names(d, silent != 0 ? silent : safe, names, sizeof(names));
        if (silent != 0)
                n = text_format(text, sizeof(text),
                                "primary; commits are waiting for %s, which is not responding", names);
        else if (safe != 0)
                n = text_format(text, sizeof(text), "primary; synchronous replica%s: %s",
                                __builtin_popcountll(safe) == 1 ? "" : "s", names);
        else
                n = text_format(
                        text, sizeof(text), "primary; no synchronous replica%s",
                        d->desired.strict && nodes == 0
                                ? ", so commits are waiting until a replica is synchronous again (setting 'synchronous-strict')"
                                : "");
        if (comes != 0) {
                format_node_names(d, comes, names, sizeof(names));
                text_format(text + n, sizeof(text) - n, "; catching up: %s", names);
        }
        pg_set_status_with_warnings(d, text);
}

/* Does the work that follows a promotion: slots, the replication role and a checkpoint. The work is deferred
 * briefly, because the first clients are connecting, and because during a checkpoint the server is slow to
 * notice that the former primary has left the synchronous set. */
static void run_post_promotion_tasks(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        if (access(PATH_FORMAT("%s/standby.signal", d->settings.data), F_OK) == -1)
                pg_create_standby_signal(d);
        if (!pg->post_promotion_done && data_now_ms() >= pg->housekeeping_not_before) {
                pg_slots_maintain(d);
                pg->post_promotion_done = create_replication_role(d);
                (void)read_replication_role(d, pg->role_digest);
                /* The checkpoint writes the new timeline to the control file, where pg_rewind reads it. */
                pg_start_checkpoint(d, false);
        } else if (pg->post_promotion_done) {
                repair_replication_role(d);
        }
}

/* Returns the replicas that commits must wait for. A replica that is becoming synchronous is added once it
 * has nearly caught up, and then stays in the list. */
static uint64_t choose_sync_replicas(const struct data_context *d)
{
        uint64_t had = pg_sync_names_parse(d, pg_get_engine(d)->state.sync_names),
                 nodes = d->desired.wait & ~d->desired.may_join;

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                const struct data_replica_progress *f = &d->observed.replica[i];
                bool near = f->stream == DATA_STREAM_STREAMING && f->behind_bytes < SYNC_JOIN_LAG_MAX_BYTES;

                if ((d->desired.wait & d->desired.may_join) >> i & 1 && (had >> i & 1 || near))
                        nodes |= UINT64_C(1) << i;
        }
        return nodes;
}

enum data_step_result pg_prepare_primary(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);
        enum data_step_result step;

        if (pg_limits_is_restarting(d))
                return pg_limits_continue_restart(d);
        if (!data_job_is_running(d) && pg_report_unusable_data_dir(d))
                return DATA_STEP_FAILED;
        if (!pg_has_data(d) && pg->postmaster.pid == 0 && d->desired.begin != DATA_START_VERIFIED)
                return create_database(d);
        if (!pg_clone_cancel(d))
                return DATA_STEP_PENDING;
        data_job_clear(d);
        if (pg->replacing)
                return data_fail_step(
                        d,
                        "cannot become the primary: the data is incomplete, because pg_rewind was interrupted. Make another node the primary; this node then copies the data from that node");
        if (pg->needs_restart) {
                step = pg_stop_server(d);
                pg->needs_restart = step != DATA_STEP_DONE;
                return DATA_STEP_PENDING;
        }
        step = pg_start_standby(d);
        if (step != DATA_STEP_DONE)
                return step;
        if (pg->state.in_recovery && !pg->state.managed) {
                pg->needs_restart = true;
                return DATA_STEP_PENDING;
        }
        return DATA_STEP_NEXT;
}

static void maintain_primary(struct data_context *d, uint64_t nodes)
{
        run_post_promotion_tasks(d);
        update_unreplicated_data_flag(d, nodes);
        set_primary_status(d, nodes);
}

enum data_step_result pg_update_sync_set(struct data_context *d)
{
        struct pg_engine *pg = pg_get_engine(d);

        pg->checkpoint_started_at = 0;
        pg->chosen_sync_nodes = choose_sync_replicas(d);
        if (pg_set_sync_replicas(d, pg->chosen_sync_nodes))
                return DATA_STEP_NEXT;
        maintain_primary(d, pg->chosen_sync_nodes);
        return DATA_STEP_PENDING;
}

enum data_step_result pg_serve(struct data_context *d)
{
        maintain_primary(d, pg_get_engine(d)->chosen_sync_nodes);
        return DATA_STEP_DONE;
}
