/* The incidents of the cluster's nodes, groups and other objects; haven-alerts(7) gives the rules.
 *
 * A confirmed problem or the event of a failure begins an incident, on any node. The leader announces it when
 * the cluster has settled, and ends it when the recovery has been observed. An alert with its own list of types
 * gets each event of those types at once instead, and only the reminders and the like from the incident. */
#include "daemon/core/monitoring/watch.h"

#include "base/duration.h"
#include "base/parse.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "cluster/placement/placement.h"
#include "config/alert.h"
#include "daemon/core/monitoring/excuses.h"
#include "daemon/core/problems/problems.h"

#include <stdlib.h>
#include <string.h>

/* An incident is announced after this time even if the cluster has not settled. A group that is still starting
 * has become a confirmed problem by then. */
#define SETTLE_MAX         span_s(30)
#define FLAP_WINDOW        span_s(300)  /* A second failure within this time is flapping. */
#define BRIEF_FAILURES_MAX span_s(3600) /* How long unconfirmed failures can prolong flapping. */
#define LASTING_FAILURE    span_s(60)   /* A flapping object that stays down this long is reported again. */

#define NOTIFICATION_ID_SIZE 128

/* The notification of a failure, and the kinds of the events of the failure and the recovery. */
struct incident_type {
        unsigned failure;
        const char *kind, *recovery_kind;
};

/* These incidents begin with an event, and have no problem. */
static const struct {
        const char *code;
        struct incident_type type;
} event_incidents[] = {
        {"lease-lost", {ALERT_DOWN, "lease-lost", "node-up"}},
        /* Only a pager has these incidents. Their codes are the names of the types. */
        {"split", {ALERT_SPLIT_BRAIN, "split", "problem"}},
        {"blocked", {ALERT_BLOCKED, "group-blocked", "problem"}},
        {"fenced", {ALERT_FENCED, "fence", "problem"}},
};

static struct incident_type get_type(const struct problem *p)
{
        for (size_t i = 0; i < ARRAY_SIZE(event_incidents); i++)
                if (strcmp(event_incidents[i].code, p->code) == 0)
                        return event_incidents[i].type;
        switch (problem_type_of(p->code)->incident) {
        case INCIDENT_NODE_DOWN: return (struct incident_type){ALERT_DOWN, "node-down", "node-up"};
        case INCIDENT_NODE_CHECK_DOWN: return (struct incident_type){ALERT_DOWN, "check-down", "check-up"};
        case INCIDENT_DISK_DOWN: return (struct incident_type){ALERT_DOWN, "disk-down", "disk-up"};
        case INCIDENT_GROUP_DOWN: return (struct incident_type){ALERT_DOWN, "group-failed", "group-started"};
        case INCIDENT_SERVER_DOWN: return (struct incident_type){ALERT_DOWN, "problem", "problem"};
        case INCIDENT_QUORUM_LOST: return (struct incident_type){ALERT_QUORUM_LOST, "quorum-lost", "problem"};
        default: return (struct incident_type){ALERT_PROBLEM, "problem", "problem"};
        }
}

static instant wall_now(void)
{
        return (instant){instant_wall_clock_us()};
}

static bool is_served(const struct core *core, int group)
{
        return monitoring_is_group_running(core, group) ||
               cluster_serving_node(core->cluster, (uint8_t)group, instant_now()) != NODE_NONE;
}

/* --- Records --- */

/* Returns the incident's own version of a problem. All failures of a group are one incident if clients are
 * affected, and otherwise one on each node. */
static struct problem identify(const struct core *core, struct problem p)
{
        int g = config_find_group(core->config, p.group);
        enum problem_incident incident = problem_type_of(p.code)->incident;

        if (incident == INCIDENT_NODE_DETACHED)
                text_copy(p.code, sizeof(p.code), problem_node_offline.code);
        if (g < 0 || !(incident == INCIDENT_GROUP_DOWN ||
                       (core->config->group[g].everywhere && incident == INCIDENT_INSTANCE_DOWN)))
                return p;
        text_copy(p.code, sizeof(p.code), problem_group_failed.code);
        text_format(p.object, sizeof(p.object), "group %s", core->config->group[g].name);
        if (p.severity == SEVERITY_SERVICE_DOWN)
                p.node[0] = '\0';
        return p;
}

static uint64_t incident_key(const struct problem *identity)
{
        return monitoring_problem_key(ALERT_RECORD_INCIDENT, identity);
}

static bool decode(const struct monitoring *mon, const struct alert_record *r, struct cluster_incident *ret)
{
        return r && cluster_incident_decode(r->bytes, r->size, mon->core->config, wall_now(), ret);
}

/* Returns the stored incident, or else one that has not begun. */
static struct cluster_incident load(const struct monitoring *mon, const struct problem *identity)
{
        struct cluster_incident i = {.problem = *identity};

        decode(mon, alert_state_get(mon->alert_state, incident_key(identity)), &i);
        return i;
}

bool monitoring_is_announced(const struct monitoring *mon, const struct problem *p)
{
        return load(mon, p).announced;
}

static void store(struct monitoring *mon, const struct cluster_incident *i)
{
        uint8_t bytes[CLUSTER_INCIDENT_RECORD_MAX];

        if (monitoring_put_record(mon, incident_key(&i->problem), ALERT_RECORD_INCIDENT, bytes,
                                  cluster_incident_encode(i, mon->core->config, bytes)) == 0)
                monitoring_schedule_save(mon);
}

/* --- Acknowledgments and silences --- */

static bool covers(const struct monitoring *mon, const struct watch_suppression *m, const struct problem *p)
{
        struct ip ip;
        uint16_t port;

        if (m->type == SUPPRESSION_ACKNOWLEDGED && p->since_us > m->since_wall_us)
                return false;
        if (m->about[0] == '@')
                return ip_parse_endpoint(m->about + 1, &ip, &port) == 0 &&
                       monitoring_is_real_server(p, &ip, port);
        /* A cluster often has the name of its group. The name then selects the group only. */
        return strcmp(m->about, p->group) == 0 || strcmp(m->about, p->node) == 0 ||
               strcmp(m->about, p->code) == 0 ||
               (strcmp(m->about, mon->core->config->cluster) == 0 &&
                config_find_group(mon->core->config, m->about) < 0 &&
                config_find_watch(mon->core->config, m->about) < 0);
}

/* Returns an acknowledgment of the problem or, if `ack` is false, a silence or disabling. */
static const struct watch_suppression *find_suppression(const struct monitoring *mon, const struct problem *p,
                                                        bool ack)
{
        for (size_t k = 0; k < watches_suppression_count(mon->watches); k++) {
                const struct watch_suppression *m = watches_get_suppression(mon->watches, k);
                if ((m->type == SUPPRESSION_ACKNOWLEDGED) == ack &&
                    !instant_reached(instant_now(), m->until) && covers(mon, m, p))
                        return m;
        }
        return nullptr;
}

bool monitoring_covers_incident(const struct monitoring *mon, const struct watch_suppression *mark)
{
        const struct alert_record *r;
        struct cluster_incident i;

        for (struct alert_cursor at = {mon->alert_state, ALERT_RECORD_INCIDENT}; (r = alert_state_next(&at));)
                if (decode(mon, r, &i) && (i.failing || i.state.flapping) && covers(mon, mark, &i.problem))
                        return true;
        return false;
}

/* --- The beginning of an incident --- */

static void describe(struct cluster_incident *i, const struct notification *n)
{
        text_copy(i->summary, sizeof(i->summary), n->summary);
        text_copy(i->text, sizeof(i->text), n->text);
}

/* Records that the object is failing. */
static void begin(struct monitoring *mon, const struct problem *identity, const struct notification *n,
                  const char *kind)
{
        struct cluster_incident i = load(mon, identity);
        bool is_worse = i.failing && identity->severity > i.problem.severity;

        if (!i.failing || is_worse || i.announced || i.consequence)
                describe(&i, n);
        if (is_worse || (!i.failing && !i.state.flapping)) {
                i.problem.severity = identity->severity;
                i.problem.since_us = is_worse ? wall_now().us : identity->since_us;
                i.announced = i.consequence = i.withheld = false;
                /* An alert that has been notified must get the end, even if this failure is never announced. */
                for (size_t k = 0; k < ALERTS_MAX; k++)
                        i.state.notify_state[k].uncheckable = i.state.notify_state[k].notified;
                text_copy(i.kind, sizeof(i.kind), kind);
        }
        if (!i.failing) {
                incident_record_transition(&i.state, wall_now());
                if (incident_count_transitions(&i.state, wall_now(), FLAP_WINDOW) >
                    CLUSTER_INCIDENT_TRANSITIONS_MAX)
                        i.state.transition_count = CLUSTER_INCIDENT_TRANSITIONS_MAX;
        }
        if (!i.consequence)
                i.wait_until.us = 0;
        i.failing = true;
        store(mon, &i);
}

static bool is_watch_problem(const struct problem *p)
{
        return problem_type_of(p->code)->incident == INCIDENT_OF_WATCH;
}

/* A watch has incidents of its own. */
static bool is_incident(const struct problem *p)
{
        return p->confirmed && !is_watch_problem(p);
}

static void begin_from_problem(struct monitoring *mon, const struct problem *p)
{
        struct problem identity = identify(mon->core, *p);
        struct notification n = monitoring_describe_problem(p, ALERT_PROBLEM);

        begin(mon, &identity, &n, get_type(&identity).kind);
}

/* --- Events --- */

/* Returns whether the alert gets the failures and recoveries of incidents, rather than events. */
static bool follows_incidents(const struct config_alert *a)
{
        return config_alert_reports_all_incidents(a) || a->unacknowledged.us > 0 || config_alert_is_pager(a);
}

static void notify_event(struct monitoring *mon, const struct problem *identity, struct notification n)
{
        struct cluster_incident i = load(mon, identity);
        bool silenced = find_suppression(mon, identity, false);

        n.incident = incident_key(identity);
        for (int k = 0; k < (int)mon->core->config->alert_count; k++) {
                const struct config_alert *a = &mon->core->config->alert[k];
                bool is_awaited = n.event & (ALERT_UP | ALERT_RESOLVED) && i.state.notify_state[k].notified;
                unsigned types = config_alert_get_types(a);
                /* No incident of the cluster reports the problem of a watch. */
                bool gets_event = is_watch_problem(identity) ? a->on & (ALERT_PROBLEM | ALERT_RESOLVED) &&
                                                                       a->unacknowledged.us == 0
                                                             : !follows_incidents(a);

                is_awaited |= n.event == ALERT_RESOLVED && config_alert_is_pager(a);
                if (gets_event && types & n.event && alert_matches_subject(a, n.subject) &&
                    (!silenced || is_awaited) && !(i.state.flapping && types & ALERT_FLAPPING))
                        alert_queue_put(mon->alert_queue, k, n, nullptr);
        }
}

/* Reports an event that no recovery follows. For a pager, the event begins an incident, so that its key ends. */
static void notify_singular_event(struct monitoring *mon, struct problem identity, struct notification n)
{
        const struct config *c = mon->core->config;
        bool has_paged = false;

        if (find_suppression(mon, &identity, false))
                return;
        text_copy(identity.code, sizeof(identity.code), config_alert_event_name(n.event));
        if (identity.group[0])
                identity.node[0] = '\0';
        if (!n.subject[0])
                text_format(identity.object, sizeof(identity.object), "cluster %s", c->cluster);
        struct cluster_incident i = load(mon, &identity);
        n.incident = incident_key(&identity);
        for (int k = 0; k < (int)c->alert_count; k++) {
                const struct config_alert *a = &c->alert[k];

                if (!(config_alert_get_types(a) & n.event) || !alert_matches_subject(a, n.subject) ||
                    a->unacknowledged.us > 0)
                        continue;
                alert_queue_put(mon->alert_queue, k, n, nullptr);
                i.state.notify_state[k].notified = config_alert_is_pager(a);
                i.state.notify_state[k].notified_at = wall_now();
                has_paged |= config_alert_is_pager(a);
        }
        describe(&i, &n);
        text_copy(i.kind, sizeof(i.kind), n.kind);
        i.problem.severity = n.severity;
        i.failing = i.announced = true;
        i.wait_until.us = 0;
        if (has_paged)
                store(mon, &i);
}

/* A program can act on the location of a group, for example to update DNS, so no silence withholds these events. */
static void notify_group_followers(struct monitoring *mon, const struct notification *n)
{
        const struct config *c = mon->core->config;

        for (int k = 0; k < (int)c->alert_count; k++)
                if (config_alert_follows_groups(&c->alert[k]) &&
                    alert_matches_subject(&c->alert[k], n->subject))
                        alert_queue_put(mon->alert_queue, k, *n, nullptr);
}

void monitoring_notify_problem(struct monitoring *mon, const struct problem *p, struct notification n)
{
        struct problem identity = identify(mon->core, *p);

        notify_event(mon, &identity, n);
}

/* Returns the identity of the incident to which an event about a group or a node belongs. */
static struct problem identify_event(const struct core *core, const char *kind, const char *subject)
{
        struct problem p = {.severity = SEVERITY_REDUNDANCY_LOST, .since_us = wall_now().us};
        int g = text_starts_with(kind, "node-") ? -1 : config_find_group(core->config, subject);
        const struct assignment *a = g >= 0 ? core_assignment(core, g) : nullptr;

        text_copy(p.code, sizeof(p.code),
                  g >= 0                            ? problem_group_failed.code
                  : strcmp(kind, "lease-lost") == 0 ? kind
                                                    : problem_node_offline.code);
        text_format(p.object, sizeof(p.object), "%s %s", g >= 0 ? "group" : "node", subject);
        text_copy(g >= 0 ? p.group : p.node, PROBLEM_NAME_SIZE, subject);
        /* The target of a switchover can fail while the source still serves. */
        uint8_t server = a ? cluster_serving_node(core->cluster, (uint8_t)g, instant_now()) : NODE_NONE;
        if (a && a->owner == core->self && (server == NODE_NONE || server == core->self))
                p.severity = SEVERITY_SERVICE_DOWN;
        else if (g >= 0)
                text_copy(p.node, sizeof(p.node), core->config->node[core->self].name);
        return p;
}

/* Returns the effect on clients of an event of the type `on`. */
static enum problem_severity get_event_severity(const struct core *core, unsigned on,
                                                const struct problem *identity)
{
        int g = config_find_group(core->config, identity->group);

        if (on & INFORMATIONAL_TYPES || (g < 0 && !identity->node[0]))
                return SEVERITY_WARNING;
        if (g < 0)
                return on == ALERT_QUORUM_LOST ? SEVERITY_SERVICE_DOWN : SEVERITY_REDUNDANCY_LOST;
        if (placement_stopped_groups(core->settings, cluster_document(core->cluster)) & 1ULL << g)
                return SEVERITY_REDUNDANCY_LOST;
        return on == ALERT_SPLIT_BRAIN || !is_served(core, g) ? SEVERITY_SERVICE_DOWN : identity->severity;
}

/* A node that fails counts even if it is back before its problem is confirmed. */
static void begin_for_unreachable_nodes(struct monitoring *mon)
{
        for (uint8_t node = 0; node < (uint8_t)mon->core->config->node_count; node++) {
                const char *name = mon->core->config->node[node].name;
                struct state_reason reason;

                if (!name[0] ||
                    cluster_node_status(mon->core->cluster, node, instant_now(), &reason) != NODE_OFFLINE ||
                    reason.code != CODE_NODE_UNREACHABLE)
                        continue;
                struct problem p = identify_event(mon->core, "node-down", name);
                text_format(p.cause, sizeof(p.cause), "%s is offline: no heartbeats arrive from it", name);
                text_copy(p.remedy, sizeof(p.remedy), "check its power, its network and havend");
                begin_from_problem(mon, &p);
        }
}

/* Publishes this node's incarnation. Release 0.6.0 bypasses the incidents under a leader that has not done so. */
static void put_announcer(struct monitoring *mon)
{
        const struct core *core = mon->core;
        const char *name = core->config->node[core->self].name;
        struct incarnation now = cluster_incarnation(core->cluster, (uint8_t)core->self);
        char text[80];

        text_format(text, sizeof(text), "%s %llu.%u", name, (unsigned long long)now.boot, (unsigned)now.core);
        monitoring_put_record(mon, alert_state_key(ALERT_RECORD_ANNOUNCER, name), ALERT_RECORD_ANNOUNCER,
                              text, strlen(text));
}

/* Returns whether the alert only repeats that a group is being retried. Of a series of retries, a node reports
 * the first failure and the recovery. */
static bool is_repeated_retry_alert(struct core *core, unsigned on, const char *subject)
{
        int group = config_find_group(core->config, subject);

        if (group < 0 || !(on & (ALERT_DOWN | ALERT_UP | ALERT_MOVED)) ||
            !cluster_is_retrying_group(core->cluster, (uint8_t)group))
                return false;
        bool repeated = core->started[group].retry_alerted;
        core->started[group].retry_alerted |= on == ALERT_DOWN;
        return repeated;
}

void core_update_retry_alerts(struct core *core, int group)
{
        if (!core->started[group].retry_alerted || cluster_is_retrying_group(core->cluster, (uint8_t)group))
                return;
        core->started[group].retry_alerted = false;
        if (core_group_state_on(core, group, core->self, instant_now()) == GROUP_STARTED)
                core_raise_alert(core, ALERT_UP, cluster_log_event_type_name(EVENT_GROUP_STARTED),
                                 core->config->group[group].name, "has recovered after repeated failures");
}

void monitoring_on_event(struct core *core, unsigned on, const char *kind, enum reason_code code,
                         const char *subject, const char *text)
{
        struct monitoring *mon = core->monitoring;

        if (!mon || core->config->alert_count == 0 || is_repeated_retry_alert(core, on, subject))
                return;
        struct problem identity = identify_event(core, kind, subject);
        struct notification n = {.event = on,
                                 .severity = get_event_severity(core, on, &identity),
                                 .since_us = identity.since_us};
        text_copy(n.kind, sizeof(n.kind), kind);
        text_copy(n.subject, sizeof(n.subject), subject);
        text_copy(n.text, sizeof(n.text), text);
        text_format(n.summary, sizeof(n.summary), "%s%s%.*s", subject, subject[0] ? ": " : "",
                    (int)strcspn(text, ";"), text);
        if (on & SINGULAR_TYPES)
                notify_singular_event(mon, identity, n);
        else
                notify_event(mon, &identity, n);
        if (on == ALERT_MOVED || strcmp(kind, cluster_log_event_type_name(EVENT_GROUP_STARTED)) == 0)
                notify_group_followers(mon, &n);
        /* The other failures of a node last long enough to be problems. */
        if (code == CODE_FAILOVER || code == CODE_NODE_UNREACHABLE)
                begin_for_unreachable_nodes(mon);
        else if (on == ALERT_DOWN &&
                 (identity.group[0] ? code != CODE_MARKED_FAILED : code == CODE_LEASE_EXPIRED))
                begin(mon, &identity, &n, kind);
}

void core_raise_alert(struct core *core, unsigned on, const char *kind, const char *subject, const char *text)
{
        monitoring_on_event(core, on, kind, CODE_NONE, subject, text);
}

/* --- Notifications --- */

/* Returns the node that has started the group since this time, or NODE_NONE. */
static uint8_t find_new_owner(const struct core *core, int group, int64_t since_us)
{
        const struct assignment *a = core_assignment(core, group);

        return a && a->owner != NODE_NONE &&
                               core_group_start_time(core, group, a->owner, a->epoch) >=
                                       since_us - CLOCK_SLACK.us
                       ? a->owner
                       : NODE_NONE;
}

enum impact { IMPACT_NONE, IMPACT_RUNS, IMPACT_MOVED, IMPACT_DOWN };

static enum impact get_impact(const struct core *core, int group, int64_t since_us)
{
        const struct problem_list *list = core_problems_get_list(core);
        bool runs = is_served(core, group);

        for (const struct problem *p = list->item; p < list->item + list->count; p++)
                if (p->severity == SEVERITY_SERVICE_DOWN && (p->confirmed || !runs) &&
                    strcmp(p->group, core->config->group[group].name) == 0)
                        return IMPACT_DOWN;
        return !runs                                                ? IMPACT_NONE
               : find_new_owner(core, group, since_us) != NODE_NONE ? IMPACT_MOVED
                                                                    : IMPACT_RUNS;
}

void monitoring_describe_impact(void *user, const struct notification *lead, char *text, size_t size)
{
        const struct core *core = ((const struct monitoring *)user)->core;
        enum impact worst = IMPACT_NONE;
        int group = -1, count = 0;

        if (!core->problems || !cluster_has_lease(core->cluster, instant_now())) {
                text_format(text, size, "no group runs on %s", core->config->node[core->self].name);
                return;
        }
        for (int g = 0; g < (int)core->config->group_count; g++) {
                enum impact impact = get_impact(core, g, lead->since_us);
                if (impact > worst ||
                    (impact == worst && strcmp(core->config->group[g].name, lead->subject) == 0))
                        group = g;
                count = impact > worst ? 1 : count + (impact == worst);
                worst = impact > worst ? impact : worst;
        }
        if (worst == IMPACT_NONE)
                return;
        uint8_t server = cluster_serving_node(core->cluster, (uint8_t)group, instant_now());
        const char *name = core->config->group[group].name;
        size_t n;
        if (worst == IMPACT_DOWN)
                n = text_format(text, size, "%s is not serving clients", name);
        else if (server == NODE_NONE || (worst == IMPACT_RUNS && count > 1))
                n = text_format(text, size, "clients are served");
        else
                n = text_format(text, size, "%s %s on %s", name, worst == IMPACT_MOVED ? "now runs" : "runs",
                                core->config->node[server].name);
        if (worst != IMPACT_RUNS && count > 1)
                text_format(text + n, size - n, " (and %d more)", count - 1);
}

/* A program takes the node of `group-started` for the location of the group, but the leader ends an incident. */
static void set_serving_node(const struct core *core, struct notification *n)
{
        int group = config_find_group(core->config, n->subject);
        uint8_t node =
                group < 0 ? NODE_NONE : cluster_serving_node(core->cluster, (uint8_t)group, instant_now());

        if (node != NODE_NONE)
                text_copy(n->node, sizeof(n->node), core->config->node[node].name);
}

/* Returns the notification of this type about the incident. */
static struct notification compose(const struct monitoring *mon, const struct cluster_incident *i,
                                   unsigned type)
{
        const struct problem *p = &i->problem;
        const struct watch_suppression *ack = find_suppression(mon, p, true);
        struct notification n = monitoring_describe_problem(p, type);
        char lasted[SPAN_TEXT_SIZE];

        n.incident = incident_key(p);
        if (type == ALERT_UP)
                text_copy(n.kind, sizeof(n.kind),
                          strcmp(i->kind, "group-broken") == 0 ? "group-restarted"
                          : strcmp(i->kind, "check-down") == 0 ? "check-up"
                                                               : get_type(p).recovery_kind);
        if (type == ALERT_UP && text_starts_with(n.kind, "group-"))
                set_serving_node(mon->core, &n);
        if (type & (ALERT_UP | ALERT_RESOLVED))
                return n;
        text_copy(n.kind, sizeof(n.kind), type == ALERT_PROBLEM ? "problem" : i->kind);
        text_copy(n.summary, sizeof(n.summary), i->summary);
        if (type == ALERT_FAILING)
                text_format(n.text, sizeof(n.text), "for %s: %s",
                            duration_format(span_us(wall_now().us - p->since_us), lasted), i->text);
        else if (type == ALERT_FLAPPING)
                text_format(n.text, sizeof(n.text),
                            "flapping; no further alerts until the state is stable; last result: %s",
                            i->text);
        else if (type == ALERT_ACKNOWLEDGED && ack)
                text_format(n.text, sizeof(n.text), "by %s%s%s", ack->who, ack->text[0] ? ": " : "",
                            ack->text);
        else
                text_copy(n.text, sizeof(n.text), i->text);
        return n;
}

/* The ID of a notification is the same on every node. */
static void format_id(const struct monitoring *mon, const struct cluster_incident *i, int alert,
                      unsigned type, char id[static NOTIFICATION_ID_SIZE])
{
        text_format(id, NOTIFICATION_ID_SIZE, "%s %u %llx %lld %lld.%u", mon->core->config->alert[alert].name,
                    type, (unsigned long long)incident_key(&i->problem), (long long)i->problem.since_us,
                    (long long)i->state.transition_at[0].us, i->state.notify_state[alert].reminder_count);
}

static void send_notification(struct monitoring *mon, const struct cluster_incident *i, int alert,
                              unsigned type)
{
        const struct config_alert *a = &mon->core->config->alert[alert];
        char id[NOTIFICATION_ID_SIZE];

        format_id(mon, i, alert, type, id);
        if (type & config_alert_get_types(a) || (type && config_alert_reports_all_incidents(a)))
                alert_queue_put(mon->alert_queue, alert, compose(mon, i, type), id);
}

/* Reports the moves that an incident has caused to an alert with the default events, each once. */
static void send_moves(struct monitoring *mon, const struct cluster_incident *i, int alert)
{
        const struct config *c = mon->core->config;
        char id[128];

        for (int g = 0; g < (int)c->group_count && i->problem.severity > SEVERITY_WARNING; g++) {
                uint8_t owner = find_new_owner(mon->core, g, i->problem.since_us);
                struct notification n = {
                        .event = ALERT_MOVED, .kind = "group-moved", .since_us = i->problem.since_us};

                if (owner == NODE_NONE || !alert_matches_subject(&c->alert[alert], c->group[g].name))
                        continue;
                struct epoch epoch = core_assignment(mon->core, g)->epoch;
                text_format(id, sizeof(id), "%s moved %s %u.%u", c->alert[alert].name, c->group[g].name,
                            epoch.term, epoch.n);
                text_copy(n.subject, sizeof(n.subject), c->group[g].name);
                text_copy(n.summary, sizeof(n.summary), i->summary);
                text_format(n.text, sizeof(n.text), "assigned to %s: %s", c->node[owner].name, i->summary);
                alert_queue_put(mon->alert_queue, alert, n, id);
        }
}

/* Sends the notifications that are due to one alert. */
static void notify_alert(struct monitoring *mon, struct cluster_incident *i, int alert)
{
        const struct config_alert *a = &mon->core->config->alert[alert];
        const struct problem *p = &i->problem;
        unsigned failure =
                get_type(p).failure & config_alert_get_types(a) ? get_type(p).failure : ALERT_PROBLEM;
        bool muted = i->state.flapping && config_alert_get_types(a) & ALERT_FLAPPING,
             follows = follows_incidents(a);
        struct incident_status s = {.now = wall_now(),
                                    .since = {p->since_us},
                                    .failure = i->failing ? failure : 0,
                                    .acknowledged = find_suppression(mon, p, true)};
        struct incident_notify_state *state = &i->state.notify_state[alert];
        instant failed_at = i->state.transition_at[0];

        if (!alert_matches_subject(a, monitoring_problem_subject(p)) ||
            !(failure & config_alert_get_types(a) || config_alert_reports_all_incidents(a)))
                return;
        if (get_type(p).failure & SINGULAR_TYPES && !state->notified)
                return;
        unsigned due = incident_next_notification(&i->state, mon->core->config, alert, &s);
        if (due == ALERT_UP) {
                bool recovered = failure == ALERT_DOWN && monitoring_has_recovered(mon->core, p);
                if (follows || muted)
                        send_notification(mon, i, alert, recovered ? ALERT_UP : ALERT_RESOLVED);
        } else if (due != failure || follows || i->withheld) {
                send_notification(mon, i, alert, due);
        }
        if (!due && i->failing && (follows || muted) && state->notified && !s.acknowledged &&
            instant_before(state->notified_at, failed_at) &&
            instant_reached(s.now, instant_add(failed_at, LASTING_FAILURE))) {
                state->notified_at = s.now;
                send_notification(mon, i, alert, failure);
        }
}

/* Sends the first notifications of a failure, and those that have become due since. */
static void announce(struct monitoring *mon, struct cluster_incident *i)
{
        bool is_first = !i->announced;

        if (find_suppression(mon, &i->problem, false)) {
                i->withheld = true;
                return;
        }
        i->announced = true;
        i->consequence = false;
        i->state.flapping |= is_first && i->state.transition_count > 1;
        for (int k = 0; k < (int)mon->core->config->alert_count; k++) {
                const struct config_alert *a = &mon->core->config->alert[k];

                notify_alert(mon, i, k);
                if (is_first && i->state.flapping && i->state.notify_state[k].notified)
                        send_notification(mon, i, k, ALERT_FLAPPING);
                if (is_first && config_alert_reports_all_incidents(a) && a->unacknowledged.us == 0 &&
                    !a->body && !config_alert_follows_groups(a))
                        send_moves(mon, i, k);
        }
}

/* --- Incidents that were updated on both sides of a partition --- */

static bool has_queued_end(const struct monitoring *mon, struct cluster_incident i, int alert)
{
        char up[NOTIFICATION_ID_SIZE], resolved[NOTIFICATION_ID_SIZE];

        i.state.notify_state[alert].reminder_count = 0;
        format_id(mon, &i, alert, ALERT_UP, up);
        format_id(mon, &i, alert, ALERT_RESOLVED, resolved);
        return alert_queue_knows(mon->alert_queue, up) || alert_queue_knows(mon->alert_queue, resolved);
}

void monitoring_on_lost_write(void *user, enum alert_record_type type, const uint8_t *bytes, size_t n)
{
        struct monitoring *mon = user;
        struct cluster_incident lost;
        bool owes_end = false;

        if (type != ALERT_RECORD_INCIDENT ||
            !cluster_incident_decode(bytes, n, mon->core->config, wall_now(), &lost))
                return;
        struct cluster_incident i = load(mon, &lost.problem);
        for (int k = 0; k < (int)mon->core->config->alert_count; k++) {
                if (!lost.state.notify_state[k].notified || i.state.notify_state[k].notified ||
                    has_queued_end(mon, lost, k))
                        continue;
                i.state.notify_state[k] =
                        (struct incident_notify_state){.notified = true,
                                                       .uncheckable = true,
                                                       .notified_at = lost.state.notify_state[k].notified_at};
                owes_end = true;
        }
        if (owes_end && !i.failing && !i.wait_until.us) {
                i.problem = lost.problem;
                text_copy(i.kind, sizeof(i.kind), lost.kind);
                i.wait_until =
                        instant_add(wall_now(), CONSEQUENCE_GRACE); /* The failure may still be confirmed. */
        }
        if (owes_end)
                store(mon, &i);
}

/* --- The periodic update --- */

/* Returns how long a flapping object must stay up: twice the longest recent time between two failures. */
static span get_stable_time(const struct incident *state)
{
        span longest = SPAN_ZERO;

        for (int k = 1; k < state->transition_count; k++)
                longest =
                        span_max(longest, span_between(state->transition_at[k], state->transition_at[k - 1]));
        return span_min(span_multiply(longest, 2), FLAP_WINDOW);
}

/* The list of problems as the incidents see it. */
struct survey {
        const struct problem_list *list;
        uint64_t *key; /* The incident of each problem. */
        bool leads;    /* A node without a leader sees too little of the cluster to observe a recovery. */
};

/* Returns the most important problem of the incident, or NULL. */
static const struct problem *find_problem(const struct survey *s, uint64_t key)
{
        for (size_t k = 0; k < s->list->count; k++)
                if (s->key[k] == key)
                        return &s->list->item[k];
        return nullptr;
}

/* A singular event has no problem of its own, so it lasts while its subject has one that is as severe. */
static bool has_lasting_effect(const struct survey *s, const struct problem *event)
{
        for (const struct problem *p = s->list->item; p < s->list->item + s->list->count; p++)
                if (p->severity >= event->severity &&
                    strcmp(monitoring_problem_subject(p), monitoring_problem_subject(event)) == 0)
                        return true;
        return false;
}

/* Updates the delay of a failing incident. Returns whether the recovery has been observed. */
static bool observe(struct monitoring *mon, const struct survey *s, struct cluster_incident *i,
                    const struct problem *p)
{
        instant now = wall_now();
        bool lasts =
                p || (get_type(&i->problem).failure & SINGULAR_TYPES && has_lasting_effect(s, &i->problem));
        span delay =
                lasts || !s->leads ? SPAN_FOREVER : monitoring_problem_clear_delay(mon->core, &i->problem);

        if (!i->announced && monitoring_is_excused(mon, &i->problem, p)) {
                i->consequence = true;
                i->wait_until.us = 0;
        } else if (i->consequence) {
                i->wait_until = i->wait_until.us ? i->wait_until : instant_add(now, CONSEQUENCE_GRACE);
        } else if (delay.us == SPAN_FOREVER.us) {
                i->wait_until.us = 0;
        } else if (!i->wait_until.us) {
                i->wait_until = instant_add(now, delay);
        }
        return i->consequence ? !p && s->leads : i->wait_until.us && instant_reached(now, i->wait_until);
}

static void update_incident(struct monitoring *mon, const struct survey *s, struct cluster_incident *i,
                            bool settled)
{
        instant now = wall_now();
        const struct problem *p = find_problem(s, incident_key(&i->problem));

        /* The first alert must not report a failure that has ended before it was added, or count it as flapping. */
        if (mon->core->config->alert_count == 0 && s->leads && !p &&
            !find_suppression(mon, &i->problem, true)) {
                monitoring_erase_record(mon, incident_key(&i->problem));
                return;
        }
        bool recovered = i->failing && observe(mon, s, i, p);
        bool is_ripe = i->consequence
                               ? !recovered && i->wait_until.us && instant_reached(now, i->wait_until)
                               : settled || i->announced ||
                                         span_between(i->state.transition_at[0], now).us > SETTLE_MAX.us;

        /* A reminder is sent only while the failure is seen. */
        if (i->failing && is_ripe && (!i->announced || !i->wait_until.us))
                announce(mon, i);
        if (recovered && (is_ripe || i->consequence)) {
                i->failing = false;
                i->wait_until = instant_add(now, i->state.flapping ? get_stable_time(&i->state) : SPAN_ZERO);
                if (!i->announced)
                        i->state.transition_count = 0;
        }
        /* A failure that is too brief to be confirmed still shows that the object is not stable. The limit is for a
         * real server that stays down without being a problem, because it has another role. */
        if (!i->failing && i->state.flapping &&
            span_between(i->state.transition_at[0], now).us < BRIEF_FAILURES_MAX.us &&
            (p || monitoring_is_real_server_down(mon->core, &i->problem)))
                i->wait_until = instant_add(now, get_stable_time(&i->state));
        if (!i->failing && s->leads && i->wait_until.us && instant_reached(now, i->wait_until)) {
                for (int k = 0; k < (int)mon->core->config->alert_count; k++)
                        notify_alert(mon, i, k);
                i->state.flapping = false;
                i->wait_until.us = 0;
                monitoring_schedule_notifications(mon); /* Ends the acknowledgments. */
        }
        if (i->failing || i->wait_until.us || incident_count_transitions(&i->state, now, FLAP_WINDOW) > 0)
                store(mon, i);
        else
                monitoring_erase_record(mon, incident_key(&i->problem));
}

static bool can_move_groups(const struct problem *p)
{
        enum problem_incident incident = problem_type_of(p->code)->incident;

        return p->severity == SEVERITY_SERVICE_DOWN || incident == INCIDENT_NODE_DOWN ||
               incident == INCIDENT_INTERFACE_DOWN;
}

/* Returns whether the outcome of the new incidents is known. Until then, one message could not describe it. */
static bool has_settled(const struct monitoring *mon, const struct survey *s)
{
        const struct alert_record *r;
        struct cluster_incident i;

        for (const struct problem *p = s->list->item; p < s->list->item + s->list->count; p++)
                if (!p->confirmed && can_move_groups(p))
                        return false;
        for (struct alert_cursor at = {mon->alert_state, ALERT_RECORD_INCIDENT};
             s->leads && (r = alert_state_next(&at));)
                if (decode(mon, r, &i) && i.failing && !i.announced && !i.consequence && !i.withheld &&
                    (find_problem(s, r->key)
                             ? span_between(i.state.transition_at[0], wall_now()).us < CLOCK_SLACK.us
                             : !i.wait_until.us || instant_before(wall_now(), i.wait_until)))
                        return false;
        return true;
}

/* Begins an incident for each confirmed problem. If several belong to one incident, the first describes it. */
static void survey_problems(struct monitoring *mon, struct survey *s)
{
        for (size_t k = 0; k < s->list->count; k++) {
                struct problem identity = identify(mon->core, s->list->item[k]);
                s->key[k] = incident_key(&identity);
                if (is_incident(&s->list->item[k]) && find_problem(s, s->key[k]) == &s->list->item[k])
                        begin_from_problem(mon, &s->list->item[k]);
        }
}

void monitoring_update_incidents(struct monitoring *mon, enum alert_queue_role role)
{
        struct survey s = {.list = core_problems_get_list(mon->core), .leads = role == ALERT_QUEUE_LEADER};
        const struct alert_record *r;
        struct cluster_incident i;

        if (mon->core->config->alert_count > 0)
                put_announcer(mon);
        s.key = role == ALERT_QUEUE_STANDBY ? nullptr : calloc(s.list->count + 1, sizeof(*s.key));
        if (!s.key) {
                alert_queue_hold(mon->alert_queue, false);
                return;
        }
        survey_problems(mon, &s);
        bool settled = has_settled(mon, &s);
        alert_queue_hold(mon->alert_queue, true); /* No message leaves before all its parts are queued. */
        for (struct alert_cursor at = {mon->alert_state, ALERT_RECORD_INCIDENT}; (r = alert_state_next(&at));)
                if (decode(mon, r, &i))
                        update_incident(mon, &s, &i, settled);
        alert_queue_hold(mon->alert_queue, !settled);
        free(s.key);
}
