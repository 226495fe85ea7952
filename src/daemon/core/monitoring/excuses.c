/* Decides whether an incident stays unannounced. Every excuse ends: after a fixed time, with the duration that the
 * operator has given, or with a cause that is an incident itself. */
#include "daemon/core/monitoring/excuses.h"

#include "base/parse.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "daemon/core/problems/problems.h"

#include <string.h>

/* A problem that begins within this time around the failure of a node or its network is a consequence. */
#define CONSEQUENCE_BEFORE span_s(15)
#define CONSEQUENCE_AFTER  span_s(120)
#define PLANNED_WORK_MAX   span_s(600) /* How long planned work without a duration excuses a problem. */
#define WITNESS_REBOOT_MAX span_s(300) /* The nodes cannot tell its reboot from a failure. */

bool monitoring_is_real_server(const struct problem *p, const struct ip *ip, uint16_t port)
{
        struct ip own;
        uint16_t own_port;

        return text_starts_with(p->object, "real ") &&
               ip_parse_endpoint(p->object + strlen("real "), &own, &own_port) == 0 && ip_equal(&own, ip) &&
               (port == 0 || port == own_port);
}

/* Returns the node that the problem is about, also if that node is a real server, or -1. */
static int find_affected_node(const struct config *c, const struct problem *p)
{
        for (int node = 0; node < (int)c->node_count; node++)
                for (size_t k = 0; k < c->node[node].address_count; k++)
                        if (monitoring_is_real_server(p, &c->node[node].address[k], 0))
                                return node;
        return p->node[0] ? config_find_node(c, p->node) : -1;
}

static bool has_shut_down(const struct core *core, int node)
{
        struct state_reason reason;

        return cluster_node_status(core->cluster, (uint8_t)node, instant_now(), &reason) == NODE_OFFLINE &&
               reason.code == CODE_NODE_LEFT;
}

/* Returns whether the problem is still excused, if it must be announced after `limit`. The announcement follows
 * CONSEQUENCE_GRACE after the end of an excuse. */
static bool is_within(const struct problem *p, span limit)
{
        return instant_wall_clock_us() - p->since_us < span_sub(limit, CONSEQUENCE_GRACE).us;
}

static bool is_timed_standby(const struct member *m)
{
        return m->standby && m->standby_left.us > 0;
}

static bool is_in_service(const struct member *m)
{
        return !m->standby && !m->maintenance.on;
}

/* Returns whether a node's standby or maintenance still excuses that the group cannot fail over. That is the
 * cause if it has left the group only one node, or if the problem began with it. */
static bool is_planned_loss_of_failover(const struct monitoring *mon, int group, const struct problem *p)
{
        const struct config_group *g = &mon->core->config->group[group];
        const struct member *member = cluster_document(mon->core->cluster)->member;
        size_t in_service = 0;

        for (size_t k = 0; k < g->node_count; k++)
                in_service += is_in_service(&member[g->node[k]]);
        for (size_t k = 0; k < g->node_count; k++) {
                const struct member *m = &member[g->node[k]];
                bool is_recent = mon->in_service_at_us[g->node[k]] >= p->since_us - CONSEQUENCE_BEFORE.us;

                if (!is_in_service(m) && (in_service <= 1 || is_recent) &&
                    (is_timed_standby(m) || (m->maintenance.on && m->maintenance.remaining.us > 0) ||
                     is_within(p, PLANNED_WORK_MAX)))
                        return true;
        }
        return false;
}

/* Returns whether work on one resource of the group can be the cause of the problem. */
static bool follows_from_resource(const struct core *core, int group, const struct problem *p)
{
        const struct problem_list *list = core_problems_get_list(core);
        const struct assignment *a = core_assignment(core, group);

        for (const struct problem *other = list->item; other < list->item + list->count; other++) {
                const char *space = strchr(other->object, ' ');

                if (problem_is(other, &problem_resource_failed) && strcmp(other->group, p->group) == 0 &&
                    space && text_hash(space + 1) != a->maintenance.resource)
                        return false;
        }
        return core->config->group[group].everywhere ||
               (a->owner != NODE_NONE && !core_is_offline(core, a->owner, instant_now()));
}

/* Returns the maintenance that explains the problem, which is off if there is none. */
static struct maintenance find_maintenance(const struct core *core, int group, int node,
                                           const struct problem *p)
{
        const struct document *d = cluster_document(core->cluster);
        const struct assignment *a = group >= 0 ? core_assignment(core, group) : nullptr;
        bool is_mode = problem_type_of(p->code)->excuse == EXCUSE_OWN_DURATION;

        if (a && a->maintenance.on &&
            (is_mode || !a->maintenance.resource || follows_from_resource(core, group, p)))
                return a->maintenance;
        if (!is_mode)
                return (struct maintenance){0};
        if (node >= 0)
                return d->member[node].maintenance;
        return (struct maintenance){.on = true, .remaining = group < 0 ? d->maintenance_left : SPAN_ZERO};
}

/* Returns whether an operator's standby, detach, shutdown, reboot or maintenance explains the problem. */
static bool is_planned(const struct monitoring *mon, const struct problem *p)
{
        const struct core *core = mon->core;
        int node = find_affected_node(core->config, p), group = config_find_group(core->config, p->group);
        struct maintenance maintenance = find_maintenance(core, group, node, p);
        enum problem_excuse excuse = problem_type_of(p->code)->excuse;

        if (maintenance.on && (maintenance.remaining.us > 0 || is_within(p, PLANNED_WORK_MAX)))
                return true;
        if (excuse == EXCUSE_UNFINISHED_WORK && is_within(p, PLANNED_WORK_MAX))
                return true;
        if (core->witness && excuse == EXCUSE_WITNESS_REBOOT &&
            cluster_has_lease(core->cluster, instant_now()) && is_within(p, WITNESS_REBOOT_MAX))
                return true;
        if (group >= 0 && excuse == EXCUSE_ANY_STANDBY)
                return is_planned_loss_of_failover(mon, group, p);
        if (node < 0 || p->severity == SEVERITY_SERVICE_DOWN)
                return false;
        const struct member *m = &cluster_document(core->cluster)->member[node];
        /* A standby stops the node's real servers. */
        if (is_timed_standby(m) && excuse == EXCUSE_WHOLE_STANDBY)
                return true;
        return (m->standby || m->detached || has_shut_down(core, node)) && is_within(p, PLANNED_WORK_MAX);
}

static bool is_node_failure(const struct problem *p)
{
        enum problem_incident incident = problem_type_of(p->code)->incident;

        return incident >= INCIDENT_NODE_DOWN && incident <= INCIDENT_NETWORK_DOWN;
}

/* Returns whether `p` is a symptom of the failure `cause` of a node or its network. */
static bool is_symptom(const struct monitoring *mon, const struct problem *p, const struct problem *cause)
{
        int node = find_affected_node(mon->core->config, p);
        bool same_node = node >= 0 && strcmp(mon->core->config->node[node].name, cause->node) == 0;

        if (cause == p || !cause->confirmed || !is_node_failure(cause) ||
            p->since_us < cause->since_us - CONSEQUENCE_BEFORE.us ||
            p->since_us > cause->since_us + CONSEQUENCE_AFTER.us)
                return false;
        /* Of two such failures, the one that was announced or is listed first is the cause. */
        if (is_node_failure(p) && cause > p && !monitoring_is_announced(mon, cause))
                return false;
        enum problem_incident incident = problem_type_of(p->code)->incident;
        if (incident == INCIDENT_SERVER_DOWN)
                return same_node;
        return same_node || node < 0 || !cause->node[0] ? incident != INCIDENT_INSTANCE_DOWN
                                                        : p->severity == SEVERITY_WARNING;
}

/* `p` is an item of the list of problems. An offline node and an outage are never mere consequences. */
static bool has_cause(const struct monitoring *mon, const struct problem *p)
{
        const struct problem_list *list = core_problems_get_list(mon->core);
        enum problem_incident incident = problem_type_of(p->code)->incident;

        if (incident == INCIDENT_NODE_DOWN)
                return false;
        if (p->severity == SEVERITY_SERVICE_DOWN)
                return p->caused_by && strcmp(list->item[p->caused_by - 1].code, p->code) == 0 &&
                       incident != INCIDENT_GROUP_DOWN;
        for (size_t k = 0; k < list->count; k++)
                if (is_symptom(mon, p, &list->item[k]))
                        return true;
        return p->caused_by;
}

/* --- The first start --- */

static bool has_never_joined(const struct core *core, int node)
{
        struct state_reason reason;

        return core->config->node[node].name[0] && cluster_document(core->cluster)->member[node].boot == 0 &&
               cluster_node_status(core->cluster, (uint8_t)node, instant_now(), &reason) == NODE_OFFLINE &&
               reason.code == CODE_NODE_NEVER_SEEN;
}

void monitoring_note_first_start(struct monitoring *mon)
{
        if (mon->core->config->group_count > 0 &&
            alert_state_count(mon->alert_state, ALERT_RECORD_GROUP_PLACEMENT) == 0)
                mon->incomplete_at_us = instant_wall_clock_us();
}

/* Returns whether the problem only means that a new cluster, node or group is not complete yet. */
static bool is_first_start(const struct monitoring *mon, const struct problem *p)
{
        const struct core *core = mon->core;
        int node = config_find_node(core->config, p->node);

        switch (problem_type_of(p->code)->excuse) {
        case EXCUSE_NEW_NODE: return node >= 0 && has_never_joined(core, node);
        case EXCUSE_NEW_GROUP: return !monitoring_has_group_run(mon, p->group);
        case EXCUSE_NEW_CLUSTER: return cluster_document(core->cluster)->member[core->self].boot == 0;
        case EXCUSE_FIRST_START:
        case EXCUSE_ANY_STANDBY: return p->since_us <= mon->incomplete_at_us + CLOCK_SLACK.us;
        default: return false;
        }
}

void monitoring_update_excuses(struct monitoring *mon)
{
        const struct core *core = mon->core;
        int64_t now = instant_wall_clock_us();

        monitoring_note_first_start(mon);
        for (int node = 0; node < (int)core->config->node_count; node++) {
                if (is_in_service(&cluster_document(core->cluster)->member[node]))
                        mon->in_service_at_us[node] = now;
                if (has_never_joined(core, node))
                        mon->incomplete_at_us = now;
        }
}

bool monitoring_is_excused(const struct monitoring *mon, const struct problem *incident,
                           const struct problem *listed)
{
        if (is_planned(mon, incident))
                return true;
        return listed && (has_cause(mon, listed) ||
                          (is_first_start(mon, listed) && is_within(incident, PLANNED_WORK_MAX)));
}
