/* Defines the problems of databases and DRBD devices, and derives them from the reports of this node's
 * haven-data. */
#include "resource/types/database/replica_health.h"

#include "base/problem/problem.h"
#include "base/text.h"

/* A status report from haven-data counts as outdated after this time. haven-data normally reports every
 * second, and every 10 s while the server keeps failing. */
#define REPORT_STALE_AFTER span_s(15)
/* The server is reported as failing only after its failures have continued for this long. The transient
 * failures during a switchover end sooner. */
#define SERVER_FAILING_AFTER span_s(15)

/* Manual: haven-data has not reported for 35 s, or not at all within 20 s of its start. Also raised when
 * haven-data has been unable to query a running server for 35 s. */
static const struct problem_type state_unknown = {
        .code = "data-state-unknown",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 20,
        .unknown = true,
        .remedy = "look for a hung disk or a stopped haven-data process on that node, and read havend's log",
};

/* Manual: For 15 s, a database server or DRBD device has failed to start or to replicate, or has been
 * stopped in maintenance mode. The cause quotes the error. */
static const struct problem_type server_failing = {
        .code = "data-server-failing",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .remedy =
                "fix the reported error; for details, read the logs of havend, the database server and the kernel on that node. haven keeps retrying, except in maintenance mode",
};

/* A primary whose disk is still full after this time has found no replica that could take over. */
#define FULL_PRIMARY_SWITCHOVER_TIME span_s(10)

/* Manual: Less than 24 MB is free for a database or its log. The problem clears at 64 MB. Severity:
 * `redundancy-lost`; `service-down` after 10 s on the primary, whose commits then fail or soon will. */
static const struct problem_type disk_full = {
        .code = "data-disk-full",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .disqualifies = true,
        .remedy = "free at least 64 MB on the file systems of the data directory and its log",
};

/* Manual: A PostgreSQL role, database or extension sets `synchronous_commit` so that a failover can lose
 * its commits. */
static const struct problem_type unsafe_commits = {
        .code = "data-unsafe-commits",
        .severity = SEVERITY_WARNING,
        .remedy = "set synchronous_commit = on for the listed roles, databases and extensions",
};

/* Manual: PostgreSQL has had WAL files that it cannot archive for 30 s. */
static const struct problem_type archive_failing = {
        .code = "data-archive-failing",
        .severity = SEVERITY_WARNING,
        .delay_s = 30,
        .remedy = "repair archive_command or its destination on that node",
};

/* Manual: UNLOGGED tables (PostgreSQL) or non-transactional tables (MariaDB) can lose rows in a failover. */
static const struct problem_type tables_unprotected = {
        .code = "data-tables-unprotected",
        .severity = SEVERITY_WARNING,
        .remedy = "if the rows of these tables must survive a failover, run ALTER TABLE with SET "
                  "LOGGED (PostgreSQL) or ENGINE=InnoDB (MariaDB)",
};

/* Manual: The MariaDB primary is running with `binlog_do_db` or `binlog_ignore_db`, which excludes changes
 * from replication. */
static const struct problem_type changes_filtered = {
        .code = "data-changes-filtered",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .remedy =
                "delete binlog_do_db and binlog_ignore_db from the MariaDB option files; then restart the group with 'haven stop GROUP' and 'haven start GROUP'",
};

/* Manual: PostgreSQL indexes were built with another collation version, or could not be rebuilt after a
 * failover. */
static const struct problem_type indexes_invalid = {
        .code = "data-indexes-invalid",
        .severity = SEVERITY_WARNING,
        .delay_s = 10,
        .remedy =
                "rebuild the affected indexes with REINDEX on the primary; to keep collation versions from differing, use the same operating system release on all nodes",
};

/* Manual: A semi-synchronous MariaDB replica outside the cluster acknowledges commits, so no node can be a
 * synchronous replica. */
static const struct problem_type external_replica = {
        .code = "data-external-replica",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 10,
        .remedy = "set rpl_semi_sync_slave_enabled = 0 on the external replica, and restart its replication",
};

/* Manual: A configuration file of a running database server does not load, so the server would not start
 * again. The cause names the file and the line. */
static const struct problem_type config_invalid = {
        .code = "data-config-invalid",
        .severity = SEVERITY_WARNING,
        .delay_s = 5,
        .remedy = "correct the database server's configuration on that node",
};

/* Manual: For 10 s, a database server's settings have not allowed it to work as the primary. For example,
 * it does not listen on the virtual IP, or a replica could not connect to it with the required TLS. */
static const struct problem_type promotion_blocked = {
        .code = "data-promotion-blocked",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 10,
        .remedy =
                "on that node, correct the reported fault in the database server's configuration or files; restart the server only if the error message asks for a restart",
};

/* Manual: For 20 s, a replica's settings, access rules or available extensions have differed from those of
 * the primary. */
static const struct problem_type settings_differ = {
        .code = "data-settings-differ",
        .severity = SEVERITY_WARNING,
        .delay_s = 20,
        .remedy =
                "use the same database configuration and extensions on all nodes, and reload the database servers",
};

/* Manual: For 15 s, a database server's configuration has had a change that takes effect only after a
 * restart, or a package upgrade has replaced its program. */
static const struct problem_type restart_pending = {
        .code = "data-restart-pending",
        .severity = SEVERITY_WARNING,
        .delay_s = 15,
        .remedy =
                "run 'haven database restart GROUP', which restarts the replicas, switches over to one of them, and then restarts the former primary",
};

/* Manual: `mariadb-upgrade` has failed on a server whose data is from another release series. haven tries
 * again every minute. */
static const struct problem_type upgrade_failed = {
        .code = "data-upgrade-failed",
        .severity = SEVERITY_WARNING,
        .remedy =
                "run 'mariadb-upgrade --skip-write-binlog' on that node, and correct the error that it reports; for a replica, 'haven database rebuild' also helps",
};

/* Manual: For 10 s, a replica has received changes without applying them, because replay is paused. */
static const struct problem_type replay_paused = {
        .code = "data-replay-paused",
        .severity = SEVERITY_WARNING,
        .delay_s = 10,
        .remedy =
                "run 'haven database resume GROUP' when the pause is no longer needed, for example after a backup",
};

/* Manual: For 30 s, a PostgreSQL replication slot has been left on a former primary, has been invalid or
 * about to become invalid, or has been inactive while it retains more WAL than `max_wal_size`. */
static const struct problem_type slot_stale = {
        .code = "data-slot-stale",
        .severity = SEVERITY_WARNING,
        .delay_s = 30,
        .remedy =
                "restart the slot's consumer; if the slot is invalid or no longer needed, run SELECT pg_drop_replication_slot('NAME') on that node",
};

/* Manual: For 30 s, a PostgreSQL replica has lacked a replication slot of the primary, so a failover would
 * lose that slot. */
static const struct problem_type slot_missing = {
        .code = "data-slot-missing",
        .severity = SEVERITY_WARNING,
        .delay_s = 30,
        .remedy =
                "for a physical slot, raise max_replication_slots. For a logical slot, use PostgreSQL 17 or later, enable the slot's failover option, sync_replication_slots and hot_standby_feedback, and start the consumer",
};

/* Manual: The PostgreSQL primary lacks a logical replication slot that a former primary had. */
static const struct problem_type slot_lost = {
        .code = "data-slot-lost",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .remedy =
                "create the slot again, and reload its consumer from a full copy; if the slot is no longer needed, delete its name from haven.expected-slots in the primary's data directory",
};

/* Manual: For 5 s, DRBD has refused the connection to the other node, because that node's disk is too
 * small or holds unrelated data, or because the shared secrets differ. */
static const struct problem_type connection_refused = {
        .code = "data-connection-refused",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 5,
        .remedy =
                "fix the error that is shown as the cause (the kernel log has DRBD's own message); haven then reconnects automatically",
};

/* Manual: For 5 s, the MariaDB primary has replicated from a server outside the cluster. haven does not move
 * that connection with the primary role, and refuses planned switchovers meanwhile. */
static const struct problem_type outside_source = {
        .code = "data-outside-source",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 5,
        .remedy =
                "before a switchover, run STOP ALL SLAVES and RESET SLAVE ... ALL on the primary; then set the connection up on the new primary",
};

static const struct problem_type *const warning_types[DATA_WARNING_COUNT] = {
        [DATA_WARN_UNSAFE_COMMITS] = &unsafe_commits,
        [DATA_WARN_LOG_NOT_ARCHIVED] = &archive_failing,
        [DATA_WARN_UNSAFE_TABLES] = &tables_unprotected,
        [DATA_WARN_REPLICATION_FILTER] = &changes_filtered,
        [DATA_WARN_INDEXES] = &indexes_invalid,
        [DATA_WARN_EXTERNAL_REPLICA] = &external_replica,
        [DATA_WARN_CONFIG] = &config_invalid,
        [DATA_WARN_CANNOT_BE_PRIMARY] = &promotion_blocked,
        [DATA_WARN_CONFIG_MISMATCH] = &settings_differ,
        [DATA_WARN_RESTART_NEEDED] = &restart_pending,
        [DATA_WARN_UPGRADE_FAILED] = &upgrade_failed,
        [DATA_WARN_PAUSED] = &replay_paused,
        [DATA_WARN_SLOTS_STALE] = &slot_stale,
        [DATA_WARN_SLOTS_MISSING] = &slot_missing,
        [DATA_WARN_REPLICATION_REFUSED] = &connection_refused,
        [DATA_WARN_SLOTS_LOST] = &slot_lost,
        [DATA_WARN_OUTSIDE_SOURCE] = &outside_source,
};

static bool is_serving(const struct data_observed_state *is)
{
        return is->role == DATA_ROLE_PRIMARY || is->role == DATA_ROLE_REPLICA;
}

/* Records the time of the report, and tracks whether the server keeps failing. A server that cannot start
 * alternates between "starting" and "failed", so a report of "starting" does not end a series of failures.
 * The series ends when the server works or is meant to be down, or when no failure has been reported for
 * REPORT_STALE_AFTER. */
void replica_health_update(struct replica_health *h, const struct data_desired_state *want,
                           const struct data_observed_state *is)
{
        bool stays_down = is->role == DATA_ROLE_DOWN && want->alone;

        h->reported_at = instant_now();
        if (!is->answers_unknown || !is_serving(is))
                h->unresponsive_since = (instant){0};
        else if (h->unresponsive_since.us == 0)
                h->unresponsive_since = h->reported_at;
        if (want->goal != DATA_GOAL_DOWN && (is->role == DATA_ROLE_FAILED || stays_down)) {
                if (h->first_failed.us == 0)
                        h->first_failed = h->reported_at;
                h->last_failed = h->reported_at;
                text_copy(h->failure, sizeof(h->failure), is->text);
        } else if (want->goal == DATA_GOAL_DOWN || is_serving(is) ||
                   instant_reached(h->reported_at, instant_add(h->last_failed, REPORT_STALE_AFTER))) {
                h->first_failed = h->last_failed = (instant){0};
        }
}

static bool primary_is_offline(const struct resource *r, const struct data_desired_state *want)
{
        const struct engine_setup *setup = &r->context->setup;

        return want->owner != DATA_NO_NODE && want->owner != setup->self && setup->is_offline &&
               setup->is_offline(setup->user, want->owner);
}

void replica_health_report_problems(struct replica_health *h, const struct resource *r,
                                    const struct data_desired_state *want, const struct problem_sink *to)
{
        const struct replica_view *view = resource_get_replica_view(r);
        bool is_replica = want->goal != DATA_GOAL_PRIMARY;

        if (h->reported_at.us == 0)
                h->reported_at = to->now;
        if (!view->has_report || instant_reached(to->now, instant_add(h->reported_at, REPORT_STALE_AFTER))) {
                problem_raise(to, &state_unknown,
                              "the haven-data process, which manages the replicated data on this node, %s",
                              view->has_report ? "has stopped reporting" : "has not reported yet")
                        ->disqualifies = is_replica;
                return;
        }
        if (h->unresponsive_since.us != 0 && !view->unresponsive &&
            instant_reached(to->now, instant_add(h->unresponsive_since, REPORT_STALE_AFTER)))
                problem_set_remedy(
                        problem_raise(
                                to, &state_unknown,
                                "haven cannot query the running database server, and so cannot manage its replication"),
                        "check the server's load, its free connection slots and its Unix socket");
        if (view->status.full) {
                struct problem *p =
                        problem_raise(to, &disk_full, "the disk that holds %s or its log is almost full",
                                      config_replicated_path(&r->config));
                if (resource_should_be_primary(r) &&
                    to->wall_us - p->since_us >= FULL_PRIMARY_SWITCHOVER_TIME.us)
                        p->severity = SEVERITY_SERVICE_DOWN;
        } else if (h->first_failed.us != 0 && !primary_is_offline(r, want)) {
                struct problem *p = problem_raise(to, &server_failing, "%s",
                                                  h->failure[0] ? h->failure : "the server has failed");
                p->confirmed =
                        instant_reached(h->last_failed, instant_add(h->first_failed, SERVER_FAILING_AFTER));
                p->disqualifies = is_replica;
        }
        for (int i = 0; i < DATA_WARNING_COUNT && is_serving(&view->status); i++)
                if (view->status.warning[i][0])
                        problem_raise(to, warning_types[i], "%s", view->status.warning[i]);
}
