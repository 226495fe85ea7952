/* Encodes status snapshots (struct view) and events as JSON in haven-core, and decodes them in its
 * clients. */
#include "api/view_json.h"

#include "base/json_map.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

json_t *view_json_string(const char *text)
{
        return json_string_sanitized(text);
}

static void map_timing(struct json_map map, struct view_timing *timing)
{
        JSON_MAP_INT(map, "heartbeat_us", timing->heartbeat_us);
        JSON_MAP_INT(map, "dead_us", timing->dead_us);
        JSON_MAP_INT(map, "held_us", timing->held_us);
        JSON_MAP_BOOL(map, "chosen", timing->chosen);
        if (!json_map_optional(map, timing->chosen))
                return;
        JSON_MAP_INT(map, "least_us", timing->least_us);
        JSON_MAP_INT(map, "could_us", timing->could_us);
        JSON_MAP_INT(map, "without_us", timing->without_us);
        JSON_MAP_INT(map, "restart_least_us", timing->restart_least_us);
        JSON_MAP_TEXT(map, "restart_cause", timing->restart_cause);
        JSON_MAP_TEXT(map, "cause", timing->cause);
        JSON_MAP_INT(map, "late_us", timing->late_us);
        JSON_MAP_INT(map, "wall_us", timing->wall_us);
}

static void map_link(struct json_map map, struct view_link *link)
{
        JSON_MAP_TEXT(map, "name", link->name);
        JSON_MAP_TEXT(map, "state", link->state);
        JSON_MAP_INT_OR(map, "silent_us", link->silent_us, -1);
}

/* The boot number is a string, because many JSON parsers keep only 53 bits of a number. */
static void map_boot(struct json_map map, uint64_t *boot)
{
        char text[20];

        snprintf(text, sizeof(text), "%016llx", (unsigned long long)*boot);
        JSON_MAP_TEXT(map, "boot", text);
        if (map.reading)
                *boot = strtoull(text, nullptr, 16);
}

static void map_node(struct json_map map, struct view_node *node)
{
        JSON_MAP_TEXT(map, "name", node->name);
        JSON_MAP_TEXT(map, "state", node->state);
        JSON_MAP_TEXT(map, "code", node->code);
        JSON_MAP_TEXT(map, "text", node->text);
        JSON_MAP_TEXT(map, "watchdog", node->watchdog);
        JSON_MAP_TEXT(map, "power", node->power);
        JSON_MAP_BOOL(map, "self", node->self);
        JSON_MAP_BOOL(map, "config_differs", node->config_differs);
        if (json_map_optional(map, node->maintenance))
                JSON_MAP_BOOL(map, "maintenance", node->maintenance);
        map_boot(map, &node->boot);
        JSON_MAP_INT(map, "core", node->core);
        JSON_MAP_ARRAY(map, "links", node->link, node->link_count, map_link);
}

static void map_replicas(struct json_map parent, struct view_group *group)
{
        struct json_map list = json_map_array(parent, "copies", &group->replica_count, NODES_MAX);

        for (int i = 0; i < group->replica_count; i++) {
                struct json_map map = json_map_element(list, i);
                struct view_replica *replica = &group->replica[i];
                JSON_MAP_TEXT(map, "node", replica->node);
                JSON_MAP_TEXT(map, "role", replica->role);
                JSON_MAP_BOOL(map, "counts", replica->counts);
                JSON_MAP_INT(map, "position", replica->position);
                JSON_MAP_INT_OR(map, "behind", replica->behind, -1);
                JSON_MAP_TEXT(map, "unit", group->copies_unit);
                JSON_MAP_INT_OR(map, "behind_seconds", replica->behind_seconds, -1);
                JSON_MAP_INT_OR(map, "lag_us", replica->lag_us, -1);
                JSON_MAP_BOOL(map, "asynchronous", replica->asynchronous);
                JSON_MAP_BOOL(map, "never_promoted", replica->never_promoted);
                JSON_MAP_INT(map, "delay_us", replica->delay_us);
                JSON_MAP_TEXT(map, "text", replica->text);
        }
}

static void map_failover_stats(struct json_map map, struct view_failover_stats *stats)
{
        static const char *const names[] = {"lost", "planned"};

        for (int i = 0; i < 2; i++) {
                struct json_map kind = json_map_object(map, names[i]);
                JSON_MAP_INT(kind, "count", stats->count[i]);
                JSON_MAP_INT(kind, "total_us", stats->total_us[i]);
        }
        JSON_MAP_INT(map, "last_us", stats->last_us);
}

static void map_eligibility(struct json_map map, struct view_eligibility *eligibility)
{
        JSON_MAP_TEXT(map, "node", eligibility->node);
        JSON_MAP_TEXT(map, "code", eligibility->code);
}

static void map_failover_forecast(struct json_map map, struct view_failover_forecast *forecast)
{
        if (map.reading) {
                const json_t *answer = json_object_get(map.json, "survives");
                forecast->answer = json_is_true(answer)    ? SURVIVES_YES
                                   : json_is_false(answer) ? SURVIVES_NO
                                                           : SURVIVES_UNKNOWN;
        } else {
                json_map_write(map, "survives",
                               forecast->answer == SURVIVES_UNKNOWN
                                       ? json_null()
                                       : json_boolean(forecast->answer == SURVIVES_YES));
        }
        JSON_MAP_TEXT(map, "failover_node", forecast->node);
        JSON_MAP_TEXT(map, "survives_text", forecast->text);
        JSON_MAP_TEXT(map, "survives_unverified", forecast->unverified);
        if (json_map_optional(map, forecast->loss[0] != '\0')) {
                JSON_MAP_TEXT(map, "failover_loss", forecast->loss);
                JSON_MAP_BOOL(map, "switchover_loses", forecast->switchover_loses);
        }
}

static void map_drill(struct json_map map, struct view_drill *drill)
{
        JSON_MAP_INT(map, "since_us", drill->since_us);
        JSON_MAP_INT(map, "age_us", drill->age_us);
        JSON_MAP_INT(map, "outage_us", drill->outage_us);
        JSON_MAP_TEXT(map, "from", drill->from);
        JSON_MAP_TEXT(map, "to", drill->to);
}

static void map_instance(struct json_map map, struct view_group_instance *instance)
{
        JSON_MAP_TEXT(map, "node", instance->node);
        JSON_MAP_TEXT(map, "state", instance->state);
        JSON_MAP_INT(map, "since_us", instance->since_us);
        JSON_MAP_INT_OR(map, "age_us", instance->age_us, -1);
}

static void map_resource(struct json_map map, struct view_resource *resource)
{
        JSON_MAP_TEXT(map, "name", resource->name);
        JSON_MAP_TEXT(map, "kind", resource->kind);
        JSON_MAP_TEXT(map, "state", resource->state);
        JSON_MAP_TEXT(map, "text", resource->text);
}

static void map_check(struct json_map map, struct view_check *check)
{
        JSON_MAP_TEXT(map, "name", check->name);
        JSON_MAP_TEXT(map, "state", check->state);
        JSON_MAP_TEXT(map, "text", check->text);
        JSON_MAP_INT_OR(map, "age_us", check->age_us, -1);
}

static void map_group(struct json_map map, struct view_group *group)
{
        JSON_MAP_TEXT(map, "name", group->name);
        JSON_MAP_TEXT(map, "state", group->state);
        JSON_MAP_TEXT(map, "node", group->node);
        JSON_MAP_TEXT(map, "epoch", group->epoch);
        JSON_MAP_INT(map, "since_us", group->since_us);
        JSON_MAP_INT_OR(map, "age_us", group->age_us, -1);
        JSON_MAP_TEXT(map, "code", group->code);
        JSON_MAP_TEXT(map, "text", group->text);
        JSON_MAP_OPTIONAL_TEXT(map, "verification", group->verification);
        JSON_MAP_OPTIONAL_TEXT(map, "placement", group->placement);
        JSON_MAP_TEXT(map, "failed_on", group->failed_on);
        JSON_MAP_TEXT(map, "failure", group->failure);
        JSON_MAP_OPTIONAL_TEXT(map, "running_on", group->running_on);
        if (json_map_optional(map, group->kept_connections)) {
                JSON_MAP_INT(map, "kept_connections", group->kept_connections);
                JSON_MAP_TEXT(map, "kept_on", group->kept_on);
        }
        if (json_map_optional(map, group->wait.reason[0])) {
                JSON_MAP_TEXT(map, "wait_node", group->wait.node);
                JSON_MAP_TEXT(map, "wait_text", group->wait.reason);
                JSON_MAP_INT(map, "wait_left_us", group->wait.left_us);
        }
        JSON_MAP_OPTIONAL_TEXT(map, "maintenance", group->maintenance);
        JSON_MAP_ARRAY(map, "eligibility", group->eligibility, group->eligibility_count, map_eligibility);
        map_failover_forecast(map, &group->forecast);
        JSON_MAP_BOOL(map, "freeze_configured", group->freezing.configured);
        JSON_MAP_BOOL(map, "freeze_possible", group->freezing.possible);
        JSON_MAP_TEXT(map, "freeze_text", group->freezing.text);
        if (json_map_optional(map, group->drill.since_us))
                map_drill(json_map_object(map, "drill"), &group->drill);
        if (!map.reading && group->takeovers.count[0] + group->takeovers.count[1] != 0)
                map_failover_stats(json_map_object(map, "takeovers"), &group->takeovers);
        if (map.reading)
                group->everywhere = json_is_array(json_object_get(map.json, "everywhere"));
        if (group->everywhere)
                JSON_MAP_ARRAY(map, "everywhere", group->instance, group->instance_count, map_instance);
        JSON_MAP_ARRAY(map, "resources", group->resource, group->resource_count, map_resource);
        JSON_MAP_ARRAY(map, "checks", group->check, group->check_count, map_check);
        if (json_map_optional(map, group->replica_count))
                map_replicas(map, group);
}

static void map_problem_subject(struct json_map map, struct problem *problem)
{
        JSON_MAP_TEXT(map, "object", problem->object);
        JSON_MAP_TEXT(map, "group", problem->group);
        JSON_MAP_TEXT(map, "node", problem->node);
}

static void map_problem(struct json_map map, struct problem *problem)
{
        JSON_MAP_TEXT(map, "code", problem->code);
        if (map.reading)
                problem->severity = problem_parse_severity(json_get_string(map.json, "severity"));
        else
                json_map_write(map, "severity", json_string(problem_severity_name(problem->severity)));
        map_problem_subject(map, problem);
        JSON_MAP_INT(map, "since_us", problem->since_us);
        JSON_MAP_TEXT(map, "cause", problem->cause);
        JSON_MAP_TEXT(map, "remedy", problem->remedy);
}

static void write_problems(struct json_map parent, const char *key, bool confirmed, struct view *v)
{
        int count = 0;
        struct json_map list = json_map_array(parent, key, &count, VIEW_PROBLEMS_MAX);

        for (struct problem *p = v->problem; p < v->problem + v->problem_count; p++) {
                if (p->confirmed != confirmed)
                        continue;
                struct json_map map = json_map_element(list, count++);
                map_problem(map, p);
                if (p->caused_by) {
                        struct json_map cause = json_map_object(map, "caused_by");
                        JSON_MAP_TEXT(cause, "code", v->problem[p->caused_by - 1].code);
                        map_problem_subject(cause, &v->problem[p->caused_by - 1]);
                }
        }
}

/* Returns the number of problems that do not fit into the view. */
static int read_problems(const json_t *array, bool confirmed, struct view *v)
{
        size_t i = 0;

        for (; i < json_array_size(array) && v->problem_count < VIEW_PROBLEMS_MAX; i++) {
                struct problem *p = &v->problem[v->problem_count++];
                p->confirmed = confirmed;
                map_problem(json_map_reader(json_array_get(array, i)), p);
        }
        return (int)(json_array_size(array) - i);
}

/* The confirmed problems have the same indices in `array` and in the view. */
static void read_problem_causes(const json_t *array, struct view *v)
{
        for (int i = 0; i < v->problem_count; i++) {
                const json_t *link = json_object_get(json_array_get(array, (size_t)i), "caused_by");
                for (int k = 0; link && k < v->problem_count; k++) {
                        const struct problem *c = &v->problem[k];
                        if (json_has_string(link, "code", c->code) &&
                            json_has_string(link, "object", c->object) &&
                            strcmp(json_get_string(link, "group"), c->group) == 0 &&
                            strcmp(json_get_string(link, "node"), c->node) == 0 &&
                            !json_object_get(json_array_get(array, (size_t)k), "caused_by"))
                                v->problem[i].caused_by = k + 1;
                }
        }
}

/* The view has one list of problems, whereas JSON separates the unconfirmed ones. */
static void map_health(struct json_map map, struct view *v)
{
        if (!json_map_optional(map, v->health[0]))
                return;
        JSON_MAP_TEXT(map, "health", v->health);
        if (!map.reading) {
                write_problems(map, "problems", true, v);
                write_problems(map, "unconfirmed", false, v);
        }
        JSON_MAP_INT(map, "problems_omitted", v->problems_omitted);
        if (map.reading) {
                v->problems_omitted += read_problems(json_object_get(map.json, "problems"), true, v);
                read_problem_causes(json_object_get(map.json, "problems"), v);
                v->problems_omitted += read_problems(json_object_get(map.json, "unconfirmed"), false, v);
        }
}

static void map_quorum(struct json_map map, struct view *v)
{
        JSON_MAP_BOOL(map, "held", v->quorum_held);
        JSON_MAP_TEXT(map, "code", v->quorum_code);
        JSON_MAP_TEXT(map, "arbiter", v->arbiter);
        JSON_MAP_TEXT(map, "arbiter_code", v->arbiter_code);
        JSON_MAP_TEXT(map, "strength", v->strength);
        JSON_MAP_TEXT(map, "text", v->arbiter_text);
        JSON_MAP_INT_OR(map, "age_us", v->arbiter_age_us, -1);
        JSON_MAP_INT(map, "votes", v->votes);
        JSON_MAP_INT(map, "needed", v->votes_needed);
        JSON_MAP_TEXT(map, "survives", v->survives);
        JSON_MAP_TEXT(map, "stops", v->stops);
}

static void map_feature(struct json_map map, struct view_unavailable_feature *feature)
{
        JSON_MAP_TEXT(map, "name", feature->name);
        JSON_MAP_TEXT(map, "text", feature->text);
}

static void map_maintenance(struct json_map map, struct view *v)
{
        JSON_MAP_BOOL(map, "on", v->maintenance);
        JSON_MAP_TEXT(map, "text", v->maintenance_text);
        JSON_MAP_TEXT(map, "who", v->maintenance_who);
        JSON_MAP_TEXT(map, "why", v->maintenance_why);
}

static void map_lock(struct json_map map, struct view_lock *lock)
{
        JSON_MAP_TEXT(map, "name", lock->name);
        JSON_MAP_TEXT(map, "node", lock->node);
        JSON_MAP_TEXT(map, "token", lock->token);
        JSON_MAP_TEXT(map, "waiting", lock->waiting);
}

static void map_watch(struct json_map map, struct view_watch *watch)
{
        JSON_MAP_TEXT(map, "name", watch->name);
        JSON_MAP_TEXT(map, "node", watch->node);
        JSON_MAP_INT(map, "up", watch->up);
        JSON_MAP_INT(map, "down", watch->down);
        JSON_MAP_INT(map, "unknown", watch->unknown);
        JSON_MAP_TEXT(map, "text", watch->text);
}

static void map_refusal(struct json_map map, struct view_rejected_packets *refusal)
{
        JSON_MAP_TEXT(map, "reason", refusal->reason);
        JSON_MAP_INT(map, "count", refusal->count);
        JSON_MAP_TEXT(map, "last_from", refusal->last_from);
}

static void map_view(struct json_map map, struct view *v)
{
        JSON_MAP_TEXT(map, "cluster", v->cluster);
        JSON_MAP_TEXT(map, "self", v->self);
        map_health(map, v);
        JSON_MAP_TEXT(map, "leader", v->leader);
        JSON_MAP_INT(map, "term", v->term);
        JSON_MAP_TEXT(map, "document", v->document);
        map_quorum(json_map_object(map, "quorum"), v);
        JSON_MAP_TEXT(map, "promise", v->promise);
        JSON_MAP_TEXT(map, "timing", v->timing);
        JSON_MAP_BOOL(map, "timing_pending", v->timing_pending);
        map_timing(json_map_object(map, "speed"), &v->speed);
        struct json_map gate = json_map_object(map, "gate");
        JSON_MAP_TEXT(gate, "state", v->gate);
        JSON_MAP_TEXT(gate, "text", v->gate_text);
        JSON_MAP_ARRAY(map, "unavailable", v->unavailable, v->unavailable_count, map_feature);
        map_maintenance(json_map_object(map, "maintenance"), v);
        JSON_MAP_ARRAY(map, "nodes", v->node, v->node_count, map_node);
        JSON_MAP_ARRAY(map, "groups", v->group, v->group_count, map_group);
        JSON_MAP_ARRAY(map, "locks", v->lock, v->lock_count, map_lock);
        JSON_MAP_ARRAY(map, "watches", v->watch, v->watch_count, map_watch);
        struct json_map alerts = json_map_object(map, "alerts");
        JSON_MAP_INT(alerts, "waiting", v->alerts_waiting);
        JSON_MAP_TEXT(alerts, "text", v->alerts_text);
        JSON_MAP_ARRAY(map, "refused", v->refusal, v->refusal_count, map_refusal);
        JSON_MAP_TEXT(map, "version", v->version);
        JSON_MAP_OPTIONAL_TEXT(map, "revision", v->revision);
}

static void map_event(struct json_map map, struct view_event *event)
{
        JSON_MAP_INT(map, "number", event->number);
        JSON_MAP_INT(map, "wall_us", event->wall_us);
        JSON_MAP_TEXT(map, "kind", event->kind);
        JSON_MAP_OPTIONAL_TEXT(map, "code", event->code);
        JSON_MAP_TEXT(map, "subject", event->subject);
        JSON_MAP_OPTIONAL_TEXT(map, "epoch", event->epoch);
        JSON_MAP_TEXT(map, "text", event->text);
}

json_t *view_to_json(const struct view *v)
{
        bool incomplete = false;
        struct json_map map = {.json = json_object(), .sanitizes = true, .incomplete = &incomplete};

        map_view(map, (struct view *)v);
        assert(!incomplete);
        return map.json;
}

json_t *view_event_to_json(const struct view_event *e)
{
        bool incomplete = false;
        struct json_map map = {.json = json_object(), .sanitizes = true, .incomplete = &incomplete};

        map_event(map, (struct view_event *)e);
        assert(!incomplete);
        return map.json;
}

void view_problems_to_json(const struct view *v, json_t *json)
{
        map_health((struct json_map){.json = json, .sanitizes = true}, (struct view *)v);
}

int view_from_json(const json_t *json, struct view *v)
{
        memset(v, 0, sizeof(*v));
        if (!json_is_object(json_object_get(json, "quorum")) ||
            !json_is_array(json_object_get(json, "nodes")))
                return -EBADMSG;
        map_view(json_map_reader(json), v);
        return 0;
}

int view_event_from_json(const json_t *json, struct view_event *e)
{
        memset(e, 0, sizeof(*e));
        if (!json_is_integer(json_object_get(json, "number")))
                return -EBADMSG;
        map_event(json_map_reader(json), e);
        return 0;
}

const json_t *view_json_find(const json_t *object, const char *list, const char *name)
{
        const json_t *array = json_object_get(object, list);

        for (size_t i = 0; i < json_array_size(array); i++)
                if (json_has_string(json_array_get(array, i), "name", name))
                        return json_array_get(array, i);
        return nullptr;
}
