/* Collects the problems of this node, exchanges them with the other nodes, and merges all reports into one
 * list. */
#include "daemon/core/problems/problems.h"

#include "base/log.h"
#include "base/problem/exchange.h"
#include "base/problem/table.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "daemon/core/group/connections.h"
#include "daemon/core/group/encryption.h"
#include "daemon/core/group/freezing.h"
#include "daemon/core/group/health.h"
#include "daemon/core/group/keep.h"
#include "daemon/core/group/verification.h"
#include "daemon/core/problems/inspection.h"
#include "daemon/core/problems/missing_files.h"

#include <assert.h>
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define COLLECT_INTERVAL span_s(1)
/* Age at which another node's problem report is discarded. If 20 heartbeat intervals are longer, that time is
 * used instead. */
#define REPORT_MAX_AGE span_s(20)

static_assert(NODES_MAX <= PROBLEM_PEERS_MAX && NAME_SIZE <= PROBLEM_NAME_SIZE,
              "a problem can name every node");

struct problem_collector {
        struct problem_table *table;
        struct problem_exchange *exchange;
        struct problem_list own, cluster;
        /* Each node's incarnation when the problems were last collected. A change means that its haven-core
         * has restarted. */
        struct incarnation incarnation[NODES_MAX];
        instant due;
        uint32_t recheck;
        bool incomplete; /* memory ran out while the problems were last collected */
};

int core_problems_open(struct core *core)
{
        struct problem_collector *p = calloc(1, sizeof(*p));

        if (!p)
                return -ENOMEM;
        core->problems = p;
        p->table = problem_table_new();
        p->exchange = problem_exchange_new(randombytes_random());
        return p->table && p->exchange && core_missing_files_open() == 0 ? core_inspection_open(core)
                                                                         : -ENOMEM;
}

void core_problems_close(struct core *core)
{
        struct problem_collector *p = core->problems;

        if (!p)
                return;
        core->problems = nullptr;
        core_inspection_close(core);
        core_missing_files_close();
        problem_table_free(p->table);
        problem_exchange_free(p->exchange);
        problem_list_free(&p->own);
        problem_list_free(&p->cluster);
        free(p);
}

struct problem_sink core_problem_sink_for(const struct problem_sink *to, const char *type, const char *name,
                                          char object[static PROBLEM_OBJECT_SIZE])
{
        struct problem_sink about = *to;

        text_format(object, PROBLEM_OBJECT_SIZE, "%s %s", type, name);
        about.object = object;
        if (strcmp(type, "group") == 0)
                about.group = name;
        else if (strcmp(type, "node") == 0)
                about.node = name;
        return about;
}

static const struct problem_list *get_node_problem_report(const struct core *core, int node, instant now)
{
        span max_age = span_max(REPORT_MAX_AGE, span_multiply(cluster_timing(core->cluster).heartbeat, 20));

        assert(core->problems);
        if (node == core->self)
                return &core->problems->own;
        return problem_exchange_peer_report(core->problems->exchange, node, now, max_age);
}

/* Discards the problem report of each node that is offline or whose haven-core has restarted. Raises a
 * problem for each online node that has no report. */
static void check_peer_reports(struct core *core, const struct problem_sink *to)
{
        struct problem_collector *p = core->problems;

        for (int i = 0; i < (int)core->config->node_count; i++) {
                struct incarnation now = cluster_incarnation(core->cluster, (uint8_t)i),
                                   before = p->incarnation[i];
                bool online = core_is_online_peer(core, i, to->now);

                p->incarnation[i] = online ? now : (struct incarnation){0};
                if (!online || (before.boot && (before.boot != now.boot || before.core != now.core))) {
                        problem_exchange_reset_peer(p->exchange, i);
                        core_inspection_reset_peer(core, i);
                        core_missing_files_reset_peer(core, i);
                }
                if (!online || get_node_problem_report(core, i, to->now))
                        continue;
                struct problem_sink about = SINK_FOR(to, "node", core->config->node[i].name);
                problem_raise(&about, &problem_report_missing,
                              "%s is online but has not reported the results of its readiness checks",
                              about.node);
        }
}

static void run_problem_checks(struct core *core, const struct problem_sink *to)
{
        core_raise_node_problems(core, to);
        core_raise_group_problems(core, to);
        core_raise_notify_problems(core, to);
        core_raise_failover_risk_problems(core, to);
        core_freezing_raise_problems(core, to);
        core_raise_address_problems(core, to);
        core_keep_raise_problems(core, to);
        core_connections_raise_problems(core, to);
        core_raise_arbiter_problems(core, to);
        core_raise_link_problems(core, to);
        core_encryption_raise_problems(core, to);
        engine_report_problems(core->engine, to);
        core_raise_fencing_problems(core, to);
        core_raise_monitoring_problems(core, to);
        core_raise_web_problems(core, to);
        core_raise_inspection_problems(core, to);
        core_raise_standby_check_problems(core, to);
}

static int merge_node_problem_reports(struct core *core, instant now)
{
        struct problem_collector *p = core->problems;
        int error = 0;

        p->cluster.count = 0;
        for (int i = 0; !error && i < (int)core->config->node_count; i++) {
                const struct problem_list *report = get_node_problem_report(core, i, now);
                if (report)
                        error = problem_list_merge(&p->cluster, report, core->config->node[i].name);
        }
        problem_list_sort_by_priority(&p->cluster);
        problem_list_link_causes(&p->cluster);
        return error;
}

static void collect_problems(struct core *core)
{
        struct problem_collector *p = core->problems;
        char object[PROBLEM_OBJECT_SIZE];
        const struct problem_sink to = {.table = p->table,
                                        .group = "",
                                        .object = object,
                                        .node = core->config->node[core->self].name,
                                        .now = instant_now(),
                                        .wall_us = instant_wall_clock_us(),
                                        .recheck_generation = p->recheck,
                                        .accepted = core->config->accept};

        /* Prevent recursion. A readiness probe can complete immediately and dispatch an event, and handling
         * that event would call this function again. */
        p->due = INSTANT_NEVER;
        text_format(object, sizeof(object), "node %s", to.node);
        check_peer_reports(core, &to);
        run_problem_checks(core, &to);
        bool failed = problem_table_end_pass(&to, &p->own) < 0 ||
                      problem_exchange_publish(p->exchange, &p->own, to.now) < 0 ||
                      merge_node_problem_reports(core, to.now) < 0;
        if (failed && !p->incomplete)
                log_error("the list of problems is incomplete: out of memory");
        p->incomplete = failed;
        core_verification_on_problems(core, &p->own);
        p->due = instant_add(to.now, COLLECT_INTERVAL);
}

void core_problems_update(struct core *core)
{
        if (!core->problems)
                return;
        if (instant_reached(instant_now(), core->problems->due))
                collect_problems(core);
        /* Skip the eligibility update while problems are being collected or a reload is in progress, because
         * the problem list must not be used then. In both cases `due` is INSTANT_NEVER. */
        if (core->problems->due.us == INSTANT_NEVER.us)
                return;
        core_health_update(core);
        core_missing_files_update(core, core->problems->recheck);
        core_verification_update(core);
}

void core_problems_suspend(struct core *core)
{
        core->problems->due = INSTANT_NEVER;
}

void core_problems_resume(struct core *core)
{
        core->problems->due = INSTANT_LONG_AGO;
        core_problems_recheck(core);
}

void core_problems_recheck(struct core *core)
{
        core->problems->recheck++;
}

const struct problem_list *core_problems_get_list(const struct core *core)
{
        return &core->problems->cluster;
}

const struct problem *core_problems_find(const struct core *core, const struct problem_type *type,
                                         const char *group, const char *node)
{
        const struct problem_list *list = core_problems_get_list(core);

        for (const struct problem *p = list->item; p < list->item + list->count; p++)
                if (problem_is(p, type) && (!group || strcmp(p->group, group) == 0) &&
                    (!node || strcmp(p->node, node) == 0))
                        return p;
        return nullptr;
}

const struct problem *core_problems_find_loss(const struct core *core, uint64_t groups, char *const *accepted)
{
        const struct problem_list *list = core_problems_get_list(core);

        for (const struct problem *p = list->item; p < list->item + list->count; p++) {
                int group = p->loses_data ? config_find_group(core->config, p->group) : -1;
                if (group >= 0 && groups & 1ULL << group &&
                    !(p->severity == SEVERITY_WARNING && problem_is_accepted(accepted, p->code, p->object)))
                        return p;
        }
        return nullptr;
}

static const char *overall_health_name(const struct problem_collector *p)
{
        if (p->cluster.count == 0)
                return p->incomplete ? "unknown" : "ok";
        if (!p->cluster.item[0].confirmed)
                return "unknown";
        return p->cluster.item[0].severity == SEVERITY_SERVICE_DOWN ? "critical" : "warning";
}

void core_problems_view(struct core *core, struct view *v)
{
        const struct problem_list *list = core_problems_get_list(core);

        if (!core->exiting && !core->dispatching && core->problems->due.us != INSTANT_NEVER.us)
                collect_problems(core);
        text_copy(v->health, sizeof(v->health), overall_health_name(core->problems));
        v->problem_count = list->count < VIEW_PROBLEMS_MAX ? (int)list->count : VIEW_PROBLEMS_MAX;
        v->problems_omitted = (int)list->count - v->problem_count;
        for (int i = 0; i < v->problem_count; i++) {
                v->problem[i] = list->item[i];
                if (v->problem[i].caused_by > v->problem_count)
                        v->problem[i].caused_by = 0;
        }
}

bool core_problems_write_report(struct core *core, int node, struct writer *w)
{
        return core->problems && problem_exchange_write(core->problems->exchange, node, instant_now(), w);
}

void core_problems_read_report(struct core *core, int node, struct reader *r)
{
        if (core->problems && problem_exchange_read(core->problems->exchange, node, instant_now(), r))
                core->problems->due = INSTANT_LONG_AGO;
}
