/* Defines the problems of databases and DRBD devices, and derives them from the reports of this node's
 * haven-data. */
#include "resource/types/database/replica_health.h"

#include "base/problem/problem.h"
#include "base/problem/types.h"
#include "base/text.h"

#include <string.h>

/* A status report from haven-data counts as outdated after this time. haven-data normally reports every
 * second, and every 10 s while the server keeps failing. */
#define REPORT_STALE_AFTER span_s(15)
/* The server is reported as failing only after its failures have continued for this long. The transient
 * failures during a switchover end sooner. */
#define SERVER_FAILING_AFTER span_s(15)

/* A primary whose disk is still full after this time has found no replica that could take over. */
#define FULL_PRIMARY_SWITCHOVER_TIME span_s(10)

#define STOPPED_UNIT_REMEDY "fix any error in the server's log, and start the server's unit if it is stopped"

static const struct problem_type *const warning_types[DATA_WARNING_COUNT] = {
        [DATA_WARN_UNSAFE_COMMITS] = &problem_data_unsafe_commits,
        [DATA_WARN_LOG_NOT_ARCHIVED] = &problem_data_archive_failing,
        [DATA_WARN_UNSAFE_TABLES] = &problem_data_tables_unprotected,
        [DATA_WARN_REPLICATION_FILTER] = &problem_data_changes_filtered,
        [DATA_WARN_INDEXES] = &problem_data_indexes_invalid,
        [DATA_WARN_EXTERNAL_REPLICA] = &problem_data_external_replica,
        [DATA_WARN_CONFIG] = &problem_data_config_invalid,
        [DATA_WARN_CANNOT_BE_PRIMARY] = &problem_data_promotion_blocked,
        [DATA_WARN_CONFIG_MISMATCH] = &problem_data_settings_differ,
        [DATA_WARN_RESTART_NEEDED] = &problem_data_restart_pending,
        [DATA_WARN_UPGRADE_FAILED] = &problem_data_upgrade_failed,
        [DATA_WARN_PAUSED] = &problem_data_replay_paused,
        [DATA_WARN_SLOTS_STALE] = &problem_data_slot_stale,
        [DATA_WARN_SLOTS_MISSING] = &problem_data_slot_missing,
        [DATA_WARN_REPLICATION_REFUSED] = &problem_data_connection_refused,
        [DATA_WARN_SLOTS_LOST] = &problem_data_slot_lost,
        [DATA_WARN_OUTSIDE_SOURCE] = &problem_data_outside_source,
        [DATA_WARN_UNSAFE_SHUTDOWN] = &problem_data_unsafe_shutdown,
        [DATA_WARN_REFUSES_WRITES] = &problem_data_promotion_blocked,
        [DATA_WARN_COPIES_KEPT] = &problem_data_copies_kept,
        [DATA_WARN_COMMITS_LOCKED] = &problem_writes_suspended,
        [DATA_WARN_VOLATILE_TABLES] = &problem_data_tables_unprotected,
        [DATA_WARN_UNLOGGED_WRITES] = &problem_data_writes_unlogged,
        [DATA_WARN_COPIES_DIFFER] = &problem_data_copies_differ,
};

/* On a primary, these warnings mean that a switchover would lose data. */
static const bool is_loss[DATA_WARNING_COUNT] = {
        [DATA_WARN_REPLICATION_FILTER] = true, [DATA_WARN_EXTERNAL_REPLICA] = true,
        [DATA_WARN_SLOTS_MISSING] = true,      [DATA_WARN_VOLATILE_TABLES] = true,
        [DATA_WARN_UNLOGGED_WRITES] = true,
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
        bool stays_down = is->role == DATA_ROLE_DOWN && (want->alone || is->out_of_service);

        h->reported_at = instant_now();
        if (!is->suspended)
                h->suspended_since = (instant){0};
        else if (h->suspended_since.us == 0)
                h->suspended_since = h->reported_at;
        if (is->role != DATA_ROLE_STARTING || !is->answers_unknown)
                h->starting_since = (instant){0};
        else if (h->starting_since.us == 0)
                h->starting_since = h->reported_at;
        if (!is->answers_unknown || !is_serving(is))
                h->unresponsive_since = (instant){0};
        else if (h->unresponsive_since.us == 0)
                h->unresponsive_since = h->reported_at;
        if (is->role != DATA_ROLE_PRIMARY || !is->answers_unknown)
                h->awaited = is->waits;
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

bool replica_health_update_losses(struct replica_health *h, const struct data_observed_state *is)
{
        if (is->role == DATA_ROLE_REPLICA && !is->suspended) {
                memset(h->loss, 0, sizeof(h->loss));
                return true;
        }
        if (is->role != DATA_ROLE_PRIMARY || is->suspended || is->answers_unknown)
                return false;
        for (int i = 0; i < DATA_WARNING_COUNT; i++)
                text_copy(h->loss[i], sizeof(h->loss[i]), is_loss[i] ? is->warning[i] : "");
        return true;
}

/* A warning has no delay here, because it would not be listed meanwhile. These problems outlast
 * a restart of the server, during which the group must not fail back either. */
static void raise_losses(const struct replica_health *h, const struct problem_sink *to)
{
        for (int i = 0; i < DATA_WARNING_COUNT; i++) {
                if (!h->loss[i][0])
                        continue;
                struct problem *p = problem_raise(to, warning_types[i], "%s", h->loss[i]);
                p->loses_data = true;
                p->confirmed |= p->severity == SEVERITY_WARNING;
        }
}

static bool primary_is_offline(const struct resource *r, const struct data_desired_state *want)
{
        const struct engine_setup *setup = &r->context->setup;

        return want->owner != DATA_NO_NODE && want->owner != setup->self && setup->is_offline &&
               setup->is_offline(setup->user, want->owner);
}

static void raise_warning(const struct resource *r, const struct data_desired_state *want,
                          enum data_warning kind, const struct problem_sink *to)
{
        struct problem *p = problem_raise(to, warning_types[kind], "%s",
                                          resource_get_replica_view(r)->status.warning[kind]);

        if (kind == DATA_WARN_REFUSES_WRITES && want->goal == DATA_GOAL_PRIMARY)
                p->severity = SEVERITY_SERVICE_DOWN;
        if (kind == DATA_WARN_COMMITS_LOCKED)
                problem_set_remedy(p, "end the session that holds the lock, and take backups on a replica");
        if (kind == DATA_WARN_RESTART_NEEDED && want->stays)
                problem_set_remedy(
                        p,
                        "restart the primary in place with systemctl, because a switchover would lose data");
        if (kind == DATA_WARN_COPIES_DIFFER)
                problem_set_remedy(
                        p,
                        "find the damaged disk as haven-volume(8) describes; if it is this node's, run 'haven volume rebuild %s %s'",
                        r->group, r->context->setup.config->node[r->context->setup.self].name);
        /* A replica may be unable to copy the data until the primary runs the same release. */
        if (kind == DATA_WARN_RESTART_NEEDED && want->goal == DATA_GOAL_PRIMARY &&
            __builtin_popcountll(want->set) == 1)
                problem_set_remedy(
                        p,
                        "wait for a synchronous replica, or restart the primary in place with 'haven stop --wait %s' and 'haven start %s'",
                        r->group, r->group);
}

/* haven normally stops waiting for a failed replica within seconds. It cannot if it has lost control of the server.
 * Strict mode without any synchronous replica is reported for the whole group instead. */
static void raise_if_commits_wait(const struct replica_health *h, const struct resource *r,
                                  const struct data_desired_state *want, const struct problem_sink *to)
{
        const struct engine_setup *setup = &r->context->setup;
        const struct data_observed_state *is = &resource_get_replica_view(r)->status;

        if (r->config.kind == RESOURCE_DRBD || want->goal != DATA_GOAL_PRIMARY ||
            (want->strict && __builtin_popcountll(want->set) == 1))
                return;
        for (int node = 0; node < (int)setup->config->node_count; node++) {
                bool is_silent = !is->answers_unknown && !(is->answers >> node & 1);

                if (!(h->awaited >> node & 1) || !(is_silent || resource_is_peer_absent(r, node)))
                        continue;
                problem_set_remedy(
                        problem_raise(to, &problem_writes_suspended,
                                      "commits are waiting for the replica on %s, which does not respond",
                                      setup->config->node[node].name),
                        "bring that replica back, or fix the primary's other problems so that haven can let it continue alone");
                return;
        }
}

void replica_health_report_problems(struct replica_health *h, const struct resource *r,
                                    const struct data_desired_state *want, const struct problem_sink *to)
{
        const struct replica_view *view = resource_get_replica_view(r);
        bool is_replica = want->goal != DATA_GOAL_PRIMARY;

        raise_if_commits_wait(h, r, want, to);
        if (!is_replica)
                raise_losses(h, to);
        if (h->reported_at.us == 0)
                h->reported_at = to->now;
        if (!view->has_report || instant_reached(to->now, instant_add(h->reported_at, REPORT_STALE_AFTER))) {
                problem_raise(to, &problem_data_state_unknown,
                              "the haven-data process, which manages the replicated data on this node, %s",
                              view->has_report ? "has stopped reporting" : "has not reported yet")
                        ->disqualifies = is_replica;
                return;
        }
        if (view->status.suspended) {
                struct problem *p =
                        problem_raise(to, &problem_data_server_failing, "the primary is not serving: %s",
                                      h->first_failed.us != 0 ? h->failure : view->status.text);
                problem_set_remedy(p, STOPPED_UNIT_REMEDY);
                p->severity = SEVERITY_SERVICE_DOWN;
                p->confirmed =
                        instant_reached(to->now, instant_add(h->suspended_since, SERVER_FAILING_AFTER));
                return;
        }
        if (h->unresponsive_since.us != 0 && !view->unresponsive &&
            instant_reached(to->now, instant_add(h->unresponsive_since, REPORT_STALE_AFTER)))
                problem_set_remedy(
                        problem_raise(
                                to, &problem_data_state_unknown,
                                "haven cannot query the running database server, and so cannot manage its replication"),
                        "check the server's load, its free connection slots and its Unix socket");
        if (view->status.full) {
                struct problem *p = problem_raise(to, &problem_data_disk_full,
                                                  "the disk that holds %s or its log is almost full",
                                                  config_replicated_path(&r->config));
                if (resource_should_be_primary(r) &&
                    to->wall_us - p->since_us >= FULL_PRIMARY_SWITCHOVER_TIME.us)
                        p->severity = SEVERITY_SERVICE_DOWN;
        } else if (h->first_failed.us != 0 && !primary_is_offline(r, want)) {
                struct problem *p = problem_raise(to, &problem_data_server_failing, "%s",
                                                  h->failure[0] ? h->failure : "the server has failed");
                p->confirmed =
                        instant_reached(h->last_failed, instant_add(h->first_failed, SERVER_FAILING_AFTER));
                if (view->status.out_of_service)
                        problem_set_remedy(p, STOPPED_UNIT_REMEDY);
                p->disqualifies = is_replica;
        } else if (h->starting_since.us != 0 && !view->unresponsive &&
                   instant_reached(to->now, instant_add(h->starting_since, r->config.start_timeout))) {
                struct problem *p = problem_raise(
                        to, &problem_data_server_failing,
                        "the server has not finished starting within start-timeout; haven lets it continue");
                problem_set_remedy(
                        p,
                        "follow the recovery or upgrade in the server's log on that node; kill the server only if it makes no progress");
                p->disqualifies = is_replica;
        }
        for (int i = 0; i < DATA_WARNING_COUNT && is_serving(&view->status); i++)
                if (view->status.warning[i][0])
                        raise_warning(r, want, (enum data_warning)i, to);
}
