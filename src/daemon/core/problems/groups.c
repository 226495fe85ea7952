/* Raises the problems of groups, based on their state in the cluster and on their resources and health checks
 * on this node. */
#include "daemon/core/problems/problems.h"

#include "base/problem/types.h"
#include "base/text.h"
#include "cluster/placement/placement.h"
#include "config/resource/replicas.h"
#include "config/resource_type.h"
#include "daemon/core/group/health.h"
#include "daemon/core/group/maintenance.h"
#include "resource/types/database/database.h"

#include <string.h>

/* Lag that an asynchronous replica may have, in addition to its configured delay, before it is reported. */
#define ASYNC_REPLICA_LAG_MAX span_s(300)
/* A start, restart or move is an outage if it takes longer, whatever the resources' timeouts allow. */
#define TRANSITION_TIME_MAX span_s(25)
#define OUTAGE_GAP_MAX      span_s(5) /* A longer time without a lease is the problem no-quorum. */
/* A handover of the synchronous role leaves the primary without a synchronous replica for less than this time. */
#define HANDOVER_TIME span_s(5)

/* Returns whether the state is temporary and normally ends without an operator's action. */
static bool is_transient_state(enum group_state state, enum reason_code code)
{
        switch (code) {
        case CODE_NONE: return state != GROUP_BLOCKED;
        case CODE_OWNER_UNREACHABLE:
        case CODE_WAITING_FOR_CAPACITY:
        case CODE_WAITING_FOR_DEPENDENCY:
        case CODE_WAITING_FOR_PROGRAMS:
        case CODE_WAITING_FOR_DATA_REPORT:
        case CODE_ENTERING_EVERYWHERE: return true;
        default: return false;
        }
}

/* Appends the status of the resource for which the group's start is waiting on this node. */
static void quote_starting_resource(const struct core *core, int group, struct problem *p)
{
        const struct config_group *g = &core->config->group[group];
        size_t used = strlen(p->cause);

        if (g->everywhere || !cluster_holds_group(core->cluster, g->id))
                return;
        for (size_t i = 0; i < g->resource_count && i < engine_resource_count(core->engine, group); i++) {
                struct engine_resource_view r = engine_get_resource_view(core->engine, group, i);
                if (config_resource_is_independent(&g->resource[i]) || !r.text || !r.text[0] ||
                    !text_has_word("starting failed", r.state))
                        continue;
                text_format(p->cause + used, sizeof(p->cause) - used, "; %s %s on %s: %s", r.kind, r.name,
                            core->config->node[core->self].name, r.text);
                return;
        }
}

static struct problem *raise_group_state_problem(const struct core *core, int group, enum group_state state,
                                                 const struct state_reason *reason,
                                                 const struct problem_sink *to)
{
        bool failed = state == GROUP_FAILED && reason->code == CODE_MARKED_FAILED;
        bool transition = is_transient_state(state, reason->code);
        const struct problem_type *type = failed ? &problem_group_failed
                                          : state == GROUP_BLOCKED && !transition
                                                  ? &problem_group_blocked
                                                  : &problem_group_not_running;
        struct problem *p;

        /* The reason of a group with one owner says where the group has failed. Its advice is left out,
         * because the problem has its own remedy. */
        if (failed && !core->settings->group[group].everywhere)
                p = problem_raise(to, type, "%s has %.*s", to->group, state_reason_cause_length(reason),
                                  reason->text);
        else
                p = problem_raise(to, type, "%s %s %s%s%s%s%s", to->group,
                                  state == GROUP_FAILED ? "has" : "is", cluster_group_state_name(state),
                                  to->node[0] ? " on " : "", to->node, reason->text[0] ? ": " : "",
                                  reason->text);
        if (state == GROUP_STARTING)
                quote_starting_resource(core, group, p);
        if (failed && cluster_is_retrying_group(core->cluster, (uint8_t)group))
                problem_set_remedy(
                        p,
                        "fix the cause ('haven events --all %s' shows it); haven keeps trying, and 'haven clear %s' tries at once",
                        to->group, to->group);
        else if (failed)
                problem_set_remedy(
                        p, "fix the cause ('haven events --all %s' shows it), then run 'haven clear %s'",
                        to->group, to->group);
        else
                problem_set_remedy(
                        p,
                        "'haven explain %s' shows what prevents the group from running, and 'haven events --all %s' shows what happened",
                        to->group, to->group);
        if (transition && to->wall_us - p->since_us < TRANSITION_TIME_MAX.us)
                p->confirmed = false;
        return p;
}

/* Examines a group that runs on all its nodes (`everywhere`), and raises a problem for each node on which it
 * should run but does not. Nodes on which the group has failed are reported by
 * raise_recorded_group_failures() instead. */
static void raise_everywhere_group_problems(const struct core *core, int group,
                                            const struct state_reason *overall, const struct problem_sink *to)
{
        const struct config_group *g = &core->config->group[group];
        struct problem_sink about = *to;
        bool runs = false, expected = false, failed = false;

        for (size_t i = 0; i < g->node_count; i++)
                runs |= core_group_state_on(core, group, g->node[i], to->now) == GROUP_STARTED;
        for (size_t i = 0; i < g->node_count; i++) {
                enum group_state state = core_group_state_on(core, group, g->node[i], to->now);
                struct state_reason reason = {0};
                if (state == GROUP_STARTED || core_node_state(core, g->node[i], to->now) != NODE_ONLINE ||
                    cluster_is_spare_node_for_group(core->cluster, (uint8_t)group, g->node[i]))
                        continue;
                failed |= state == GROUP_FAILED;
                if (state == GROUP_FAILED)
                        continue;
                expected = true;
                if (overall->code != CODE_NONE && overall->code != CODE_MARKED_FAILED)
                        reason = *overall;
                about.node = core->config->node[g->node[i]].name;
                raise_group_state_problem(core, group, state, &reason, &about)->severity =
                        runs ? SEVERITY_REDUNDANCY_LOST : SEVERITY_SERVICE_DOWN;
        }
        if (runs || expected)
                return;
        if (failed)
                raise_group_state_problem(core, group, GROUP_FAILED,
                                          &(struct state_reason){CODE_MARKED_FAILED, "it runs on no node"},
                                          to);
        else
                raise_group_state_problem(
                        core, group, GROUP_STOPPED,
                        &(struct state_reason){CODE_NO_ELIGIBLE_NODE, "none of its nodes can run it"}, to);
}

static void raise_recorded_group_failures(const struct core *core, int group, uint64_t failed,
                                          const struct problem_sink *to)
{
        const struct config_group *g = &core->config->group[group];
        struct problem_sink about = *to;

        for (size_t i = 0; i < g->node_count; i++) {
                if (!(failed & 1ULL << g->node[i]))
                        continue;
                const char *why = g->node[i] == core->self
                                          ? cluster_last_group_failure(core->cluster, (uint8_t)group)
                                          : "";
                about.node = core->config->node[g->node[i]].name;
                struct problem *p =
                        problem_raise(&about, &problem_failure_recorded, "%s has failed on %s%s%s", g->name,
                                      about.node, why[0] ? ": " : "", why);
                problem_set_remedy(
                        p, "fix the cause ('haven events --all %s' shows it), then run 'haven clear %s'",
                        g->name, g->name);
        }
}

/* Raises a problem if this node's asynchronous replica is not replicating or lags too much. Only the
 * replica's own node knows its lag. */
static void raise_async_replica_problems(const struct core *core, int group, const struct problem_sink *to)
{
        const struct replica_view *own = engine_get_replica_view(core->engine, group);
        struct problem_sink about = *to;

        about.node = core->config->node[core->self].name;
        span delay =
                config_replica_for_node(config_replicated_resource(&core->config->group[group]), about.node)
                        .delay;
        /* Without a report from the database, the lag is unknown. That is listed elsewhere as the problem
         * data-state-unknown. */
        if (!own || !own->has_report)
                return;
        if (own->status.lag == DATA_LAG_UNKNOWN)
                problem_raise(&about, &problem_replica_outdated,
                              "the asynchronous replica on %s is not replicating; its status is \"%s\"",
                              about.node, own->status.text);
        else if (span_ms(own->status.lag).us > span_add(delay, ASYNC_REPLICA_LAG_MAX).us)
                problem_raise(
                        &about, &problem_replica_outdated,
                        "the asynchronous replica on %s lags by more than 5 minutes%s; its status is \"%s\"",
                        about.node, delay.us ? " in addition to its configured delay" : "", own->status.text);
}

/* Only the primary's node has the verdict. */
static void raise_slow_replica_problems(const struct core *core, uint8_t group, const struct problem_sink *to)
{
        struct problem_sink about = *to;

        for (uint64_t left = cluster_replication_instructions(core->cluster, group).slow; left;
             left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                about.node = core->config->node[node].name;
                problem_raise(
                        &about, &problem_replica_slow,
                        "the disk of the replica on %s has been too slow; a write now takes %u ms there, and %u ms on the primary",
                        about.node, cluster_replica_report(core->cluster, group, node).write_ms,
                        cluster_replica_report(core->cluster, group, (uint8_t)core->self).write_ms);
        }
}

static void raise_replica_problems(const struct core *core, int group, uint8_t primary,
                                   const struct problem_sink *to)
{
        const struct cluster_group *g = &core->settings->group[group];
        const struct replica_view *own = engine_get_replica_view(core->engine, group);
        uint64_t current = cluster_replication_instructions(core->cluster, (uint8_t)group).sync_set;
        /* Some database servers support at most `sync_replicas_max` synchronous replicas. Once that many
         * exist, it is no problem that the remaining replicas are not synchronous. `current` also includes
         * the primary. */
        bool complete = g->sync_replicas_max > 0 && __builtin_popcountll(current) > g->sync_replicas_max;
        struct problem_sink about = *to;

        if (g->strict && !(current & ~(1ULL << primary)))
                problem_raise(
                        to, &problem_writes_suspended,
                        "commits on %s are waiting, because there is no synchronous replica and the setting 'synchronous-strict' requires one",
                        core->config->node[primary].name);
        if (cluster_document(core->cluster)->member[primary].standby && !(current & ~(1ULL << primary))) {
                struct problem *p = problem_raise(
                        to, &problem_data_switchover_waiting,
                        "the primary keeps serving in standby, because no replica can take over");
                p->confirmed = to->wall_us - p->since_us >= HANDOVER_TIME.us;
                problem_set_remedy(
                        p, "repair the replica, and the switchover continues; 'haven online %s' cancels it",
                        core->config->node[primary].name);
        }
        raise_slow_replica_problems(core, (uint8_t)group, to);
        if (primary != core->self && g->asynchronous & 1ULL << core->self)
                raise_async_replica_problems(core, group, to);
        for (size_t i = 0; i < g->node_count; i++) {
                uint8_t node = g->node[i];
                bool known = node == core->self && own && own->has_report;
                if (node == primary || (current | g->asynchronous) & 1ULL << node ||
                    core_is_offline(core, node, to->now))
                        continue;
                if (complete && (!known || own->status.role == DATA_ROLE_REPLICA))
                        continue;
                const char *why = known ? own->status.text : "";
                about.node = core->config->node[node].name;
                problem_raise(&about, &problem_replica_not_synchronous,
                              "the replica on %s is not synchronous and cannot take over%s%s%s", about.node,
                              why[0] ? "; its status is \"" : "", why, why[0] ? "\"" : "");
        }
}

/* The cluster counts a group as started while its resources restart in place. That time, including the pauses
 * between attempts, is part of the outage. A resource that stays failed has its own problem. */
static bool is_restarting_here(const struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        const char *down = engine_is_restarting(core->engine, group) ? "starting stopping stopped failed"
                                                                     : "starting stopping";

        if (g->everywhere || !cluster_holds_group(core->cluster, g->id))
                return false;
        for (size_t i = 0; i < g->resource_count && i < engine_resource_count(core->engine, group); i++)
                if (!config_resource_is_independent(&g->resource[i]) &&
                    text_has_word(down, engine_get_resource_view(core->engine, group, i).state))
                        return true;
        return false;
}

/* Records that the group is down. A problem's own time begins again whenever its code changes or this node
 * briefly lacks a lease, so it can miss an outage that consists of many attempts. */
static bool has_been_down_for_long(struct core *core, int group, instant now)
{
        struct group_runtime *r = &core->started[group];

        if (r->down_seen_at.us == 0 || span_between(r->down_seen_at, now).us > OUTAGE_GAP_MAX.us)
                r->down_since = now;
        r->down_seen_at = now;
        return span_between(r->down_since, now).us >= TRANSITION_TIME_MAX.us;
}

/* A start or restart is not over for clients until the checks have passed, although their failures cause no remedy yet. */
static void raise_unready_group_problem(struct core *core, int group, const struct problem_sink *to)
{
        const struct config_group *g = &core->config->group[group];
        struct group_runtime *r = &core->started[group];
        struct state_reason reason = {0};
        bool is_awaited = r->unready_checks;

        for (size_t i = 0; i < g->check_count; i++)
                is_awaited |= !g->check[i].everywhere && !g->check[i].report_only &&
                              core_check_in_startup_grace(core, group, (int)i);
        if (!is_awaited || !cluster_holds_group(core->cluster, g->id)) {
                r->down_seen_at = INSTANT_LONG_AGO;
                return;
        }
        bool is_long = has_been_down_for_long(core, group, to->now);
        if (!(r->unready_checks & ~r->down_checks))
                return; /* Nothing has failed yet, or the check has its own problem. */
        text_copy(reason.text, sizeof(reason.text), r->unready_text);
        struct problem_sink about = *to;
        about.node = core->config->node[core->self].name;
        struct problem *p = raise_group_state_problem(core, group, GROUP_STARTING, &reason, &about);
        p->confirmed = is_long;
        if (g->everywhere && core_health_has_healthy_peer(core, group))
                p->severity = SEVERITY_REDUNDANCY_LOST;
}

/* Raises the problems that follow from the group's cluster-wide state, such as failed, blocked or not
 * running. The caller must set `to->group` and leave `to->node` empty. */
static void raise_enabled_group_problems(struct core *core, int group, const struct problem_sink *to)
{
        const struct cluster_group *g = &core->settings->group[group];
        const struct assignment *a = core_assignment(core, group);
        struct state_reason reason;
        enum group_state state = cluster_group_status(core->cluster, (uint8_t)group, to->now, &reason);
        uint8_t server = cluster_serving_node(core->cluster, (uint8_t)group, to->now);
        /* The source of a switchover serves while it waits, whatever it waits for. */
        bool is_preparing = (state == GROUP_STARTING || state == GROUP_STOPPING) && server != NODE_NONE;

        if (a)
                raise_recorded_group_failures(core, group, a->failed, to);
        if (reason.code == CODE_IN_MAINTENANCE)
                return; /* The group is not expected to run, and its maintenance is listed separately. */
        if (state == GROUP_UNKNOWN)
                /* The group's node is detached, which is already reported as the problem node-detached. */
                return;
        if (g->everywhere)
                raise_everywhere_group_problems(core, group, &reason, to);
        else if (!cluster_has_lease(core->cluster, to->now))
                /* Without a lease, this node's view of the group may be outdated. The cause is already listed
                 * as the problem no-quorum. */
                return;
        else if (state != GROUP_STARTED && !is_preparing && is_transient_state(state, reason.code) &&
                 cluster_is_retrying_group(core->cluster, (uint8_t)group))
                /* The problem lasts through the attempts, so that it causes one alert. */
                raise_group_state_problem(
                        core, group, GROUP_FAILED,
                        &(struct state_reason){CODE_MARKED_FAILED, "failed on every node that could run it"},
                        to);
        else if (state != GROUP_STARTED && !is_preparing)
                raise_group_state_problem(core, group, state, &reason, to)->confirmed |=
                        has_been_down_for_long(core, group, to->now);
        else if (g->replicated && a)
                raise_replica_problems(core, group, is_preparing ? server : a->owner, to);
        if (state == GROUP_STARTED && is_restarting_here(core, group))
                raise_group_state_problem(core, group, GROUP_STARTING, &(struct state_reason){0}, to)
                        ->confirmed |= has_been_down_for_long(core, group, to->now);
        else if (state == GROUP_STARTED)
                raise_unready_group_problem(core, group, to);
        else if (is_preparing)
                core->started[group].down_seen_at = INSTANT_LONG_AGO;
}

/* Examines a group that an operator has stopped. Such a group has a problem only if this node cannot stop
 * it. */
static void raise_stopped_group_problems(const struct core *core, int group, const struct problem_sink *to)
{
        static const struct state_reason reason = {
                CODE_STOP_FAILED, "the group could not be stopped; stop its resources manually on that node"};

        if (core_group_state_on(core, group, core->self, to->now) == GROUP_BLOCKED)
                raise_group_state_problem(core, group, GROUP_BLOCKED, &reason, to)->severity =
                        SEVERITY_REDUNDANCY_LOST;
}

static void set_remedy_for_database_in_maintenance(const struct core *core, int group, struct problem *p)
{
        char text[CLUSTER_TEXT_SIZE];

        problem_set_remedy(p, "%s; haven then chooses a primary",
                           core_maintenance_explain(core, group, text, sizeof(text))
                                   ? text
                                   : "run 'haven maintenance off'");
}

static void raise_resource_problems(const struct core *core, int group, const struct problem_sink *to)
{
        const struct config_group *g = &core->config->group[group];
        bool here = cluster_holds_group(core->cluster, g->id);

        for (size_t i = 0; i < g->resource_count && i < engine_resource_count(core->engine, group); i++) {
                struct engine_resource_view r = engine_get_resource_view(core->engine, group, i);
                bool expected = (here && !config_resource_is_independent(&g->resource[i])) ||
                                config_as_ocf(&g->resource[i])->promotable ||
                                g->resource[i].kind == RESOURCE_MIRROR;
                bool stray = !here && r.stray;
                const char *text = r.text ? r.text : "";
                if (!stray && !(expected && strcmp(r.state, "failed") == 0))
                        continue;
                struct problem_sink about = SINK_FOR(to, r.kind, r.name);
                struct problem *p = problem_raise(
                        &about, stray ? &problem_resource_outside_haven : &problem_resource_failed,
                        "%s %s on %s%s%s%s", about.object, stray ? "is running" : "has failed", to->node,
                        !stray ? ""
                        : g->resource[i].warm || g->everywhere ||
                                        !resource_type_of(&g->resource[i])->runs_user_program
                                ? ", although its group is not active there"
                                : " as a second owner, although its group is not active there",
                        text[0] ? ": " : "", text);
                if (!stray && resource_kind_is_database(g->resource[i].kind) &&
                    engine_in_maintenance(core->engine, group))
                        set_remedy_for_database_in_maintenance(core, group, p);
                if (stray ? g->exclusive == EXCLUSIVE_DATA : !here)
                        p->severity = SEVERITY_REDUNDANCY_LOST;
        }
}

/* Returns a specific remedy for the reason of a failed check, or NULL if the general remedy applies. */
static const char *remedy_for_failed_check(enum probe_reason reason)
{
        if (reason == REASON_BAD_STATUS || reason == REASON_MISMATCH || reason == REASON_BAD_RESPONSE)
                return "the service responds, but not as the check expects: repair the service, or adapt the check with 'haven edit'";
        if (reason == REASON_DENIED)
                return "correct the check's account on the server, or the check's login settings with 'haven edit'";
        if (reason == REASON_CERTIFICATE || reason == REASON_TLS)
                return "renew or correct the server's certificate and TLS configuration, or correct the check's TLS settings with 'haven edit'";
        if (reason == REASON_NAME_NOT_FOUND || reason == REASON_LOOKUP_TIMEOUT)
                return "repair the name servers or the DNS record, or correct the name in the check's settings with 'haven edit'";
        return nullptr;
}

static void raise_failed_check_problems(const struct core *core, int group, const struct problem_sink *to)
{
        const struct config_group *g = &core->config->group[group];
        char text[REASON_TEXT_SIZE];
        bool holds = cluster_holds_group(core->cluster, g->id);
        struct check_result result;

        for (size_t i = 0; core->checker && i < g->check_count; i++) {
                if (!(holds || g->check[i].everywhere) ||
                    !checker_get_result(core->checker, g->check[i].id, &result, text))
                        continue;
                struct problem_sink about = SINK_FOR(to, "check", g->check[i].name);
                if (result.state == CHECK_STATE_UP && result.condition == CONDITION_SLOW)
                        problem_raise(&about, &problem_check_slow, "check %s of %s is slow: %s",
                                      g->check[i].name, g->name, text);
                /* A restart of the group also restarts its checks, but is no recovery until they pass. */
                if (result.state == CHECK_STATE_UNKNOWN && core->started[group].down_checks & 1U << i)
                        text_copy(text, sizeof(text), "it has not passed since the group was restarted");
                else if (result.state != CHECK_STATE_DOWN)
                        continue;
                struct problem *p =
                        problem_raise(&about, &problem_group_check_down, "check %s of %s is down: %s",
                                      g->check[i].name, g->name, text);
                if (g->check[i].everywhere &&
                    core_group_state_on(core, group, core->self, to->now) != GROUP_STARTED)
                        p->severity = SEVERITY_REDUNDANCY_LOST;
                bool is_excused = core->started[group].excused_checks & 1U << i;
                if (is_excused && span_between(result.since, to->now).us < ROUTINE_OUTAGE_MAX.us)
                        p->confirmed = false;
                const char *remedy =
                        is_excused && engine_has_misaddressed_replies(core->engine, group, g->check[i].port)
                                ? problem_udp_reply_source.remedy
                        : is_excused
                                ? "wait for the maintenance or the restart of the service to end; haven acts if it takes too long"
                                : remedy_for_failed_check(result.reason);
                if (remedy)
                        problem_set_remedy(p, "%s", remedy);
        }
}

void core_raise_group_problems(struct core *core, const struct problem_sink *to)
{
        uint64_t stopped = placement_stopped_groups(core->settings, cluster_document(core->cluster));

        for (int i = 0; i < (int)core->config->group_count; i++) {
                struct problem_sink here = SINK_FOR(to, "group", core->config->group[i].name);
                struct problem_sink cluster = here;
                cluster.node = "";
                if (stopped & 1ULL << i)
                        raise_stopped_group_problems(core, i, &here);
                else
                        raise_enabled_group_problems(core, i, &cluster);
                raise_resource_problems(core, i, &here);
                if (!(stopped & 1ULL << i) || cluster_holds_group(core->cluster, core->config->group[i].id))
                        raise_failed_check_problems(core, i, &here);
        }
}
