/* Encodes status snapshots (struct view) and events as JSON in haven-core, and decodes them in its
 * clients. */
#include "api/view_json.h"

#include "api/view_problems.h"
#include "base/json.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

json_t *view_json_string(const char *text)
{
        json_t *json =
                /* Try the text unchanged first. text_sanitize() would also replace newlines, which reload
                 * reports and explanations contain. */
                json_string(text);

        if (json)
                return json;
        char *clean = strdup(text);
        assert(clean);
        json = json_string(text_sanitize(clean));
        assert(json);
        free(clean);
        return json;
}

/* Sets a member of `object`, and takes over the reference to `value`. */
static void set_member(json_t *object, const char *key, json_t *value)
{
        int r = json_object_set_new(object, key, value);
        assert(r == 0);
}

static void set_text(json_t *object, const char *key, const char *text)
{
        set_member(object, key, view_json_string(text));
}

static json_t *add_array(json_t *object, const char *key)
{
        json_t *array = json_array();

        assert(array);
        set_member(object, key, array);
        return array;
}

static json_t *add_object(json_t *array)
{
        json_t *object = json_object();

        assert(object);
        int r = json_array_append_new(array, object);
        assert(r == 0);
        return object;
}

static json_t *timing_to_json(const struct view_timing *s)
{
        json_t *json = json_object();

        assert(json);
        set_member(json, "heartbeat_us", json_integer(s->heartbeat_us));
        set_member(json, "dead_us", json_integer(s->dead_us));
        set_member(json, "held_us", json_integer(s->held_us));
        set_member(json, "chosen", json_boolean(s->chosen));
        if (!s->chosen)
                return json;
        set_member(json, "least_us", json_integer(s->least_us));
        set_member(json, "could_us", json_integer(s->could_us));
        set_member(json, "without_us", json_integer(s->without_us));
        set_member(json, "restart_least_us", json_integer(s->restart_least_us));
        set_text(json, "restart_cause", s->restart_cause);
        set_text(json, "cause", s->cause);
        set_member(json, "late_us", json_integer(s->late_us));
        set_member(json, "wall_us", json_integer(s->wall_us));
        return json;
}

static void add_node_json(json_t *nodes, const struct view_node *n)
{
        json_t *node = add_object(nodes);
        char boot[20];

        set_text(node, "name", n->name);
        set_text(node, "state", n->state);
        set_text(node, "code", n->code);
        set_text(node, "text", n->text);
        set_text(node, "watchdog", n->watchdog);
        set_text(node, "power", n->power);
        set_member(node, "self", json_boolean(n->self));
        set_member(node, "config_differs", json_boolean(n->config_differs));
        if (n->maintenance)
                set_member(node, "maintenance", json_true());
        /* Encoded as a string, because many JSON parsers keep only 53 bits of a number. */
        snprintf(boot, sizeof(boot), "%016llx", (unsigned long long)n->boot);
        set_text(node, "boot", boot);
        set_member(node, "core", json_integer(n->core));
        json_t *links = add_array(node, "links");
        for (int i = 0; i < n->link_count; i++) {
                json_t *link = add_object(links);
                set_text(link, "name", n->link[i].name);
                set_text(link, "state", n->link[i].state);
                set_member(link, "silent_us", json_integer(n->link[i].silent_us));
        }
}

static void add_replicas_json(json_t *group, const struct view_group *g)
{
        json_t *copies = g->replica_count ? add_array(group, "copies") : NULL;

        for (int i = 0; i < g->replica_count; i++) {
                const struct view_replica *c = &g->replica[i];
                json_t *copy = add_object(copies);
                set_text(copy, "node", c->node);
                set_text(copy, "role", c->role);
                set_member(copy, "counts", json_boolean(c->counts));
                set_member(copy, "position", json_integer((json_int_t)c->position));
                set_member(copy, "behind", json_integer(c->behind));
                set_text(copy, "unit", g->copies_unit);
                set_member(copy, "behind_seconds", json_integer(c->behind_seconds));
                set_member(copy, "lag_us", json_integer(c->lag_us));
                set_member(copy, "asynchronous", json_boolean(c->asynchronous));
                set_member(copy, "never_promoted", json_boolean(c->never_promoted));
                set_member(copy, "delay_us", json_integer(c->delay_us));
                set_text(copy, "text", c->text);
        }
}

/* Adds the member "takeovers", unless the group has never moved to this node. */
static void add_failover_stats_json(json_t *group, const struct view_failover_stats *t)
{
        static const char *const names[] = {"lost", "planned"};

        if (t->count[0] + t->count[1] == 0)
                return;
        json_t *takeovers = json_object();
        assert(takeovers);
        for (int i = 0; i < 2; i++)
                set_member(takeovers, names[i],
                           json_pack("{s:I, s:I}", "count", (json_int_t)t->count[i], "total_us",
                                     (json_int_t)t->total_us[i]));
        set_member(takeovers, "last_us", json_integer(t->last_us));
        set_member(group, "takeovers", takeovers);
}

static void add_eligibility_json(json_t *group, const struct view_group *g)
{
        json_t *nodes = add_array(group, "eligibility");

        for (int i = 0; i < g->eligibility_count; i++) {
                json_t *node = add_object(nodes);
                set_text(node, "node", g->eligibility[i].node);
                set_text(node, "code", g->eligibility[i].code);
        }
}

static void add_freeze_forecast_json(json_t *group, const struct view_freeze_forecast *f)
{
        set_member(group, "freeze_configured", json_boolean(f->configured));
        set_member(group, "freeze_possible", json_boolean(f->possible));
        set_text(group, "freeze_text", f->text);
}

static void add_failover_forecast_json(json_t *group, const struct view_failover_forecast *s)
{
        set_member(group, "survives",
                   s->answer == SURVIVES_UNKNOWN ? json_null() : json_boolean(s->answer == SURVIVES_YES));
        set_text(group, "failover_node", s->node);
        set_text(group, "survives_text", s->text);
        set_text(group, "survives_unverified", s->unverified);
}

static void add_group_json(json_t *groups, const struct view_group *g)
{
        json_t *group = add_object(groups);

        set_text(group, "name", g->name);
        set_text(group, "state", g->state);
        set_text(group, "node", g->node);
        set_text(group, "epoch", g->epoch);
        set_member(group, "since_us", json_integer(g->since_us));
        set_member(group, "age_us", json_integer(g->age_us));
        set_text(group, "code", g->code);
        set_text(group, "text", g->text);
        if (g->verification[0])
                set_text(group, "verification", g->verification);
        set_text(group, "failed_on", g->failed_on);
        set_text(group, "failure", g->failure);
        if (g->running_on[0])
                set_text(group, "running_on", g->running_on);
        if (g->kept_connections) {
                json_object_set_new(group, "kept_connections", json_integer(g->kept_connections));
                set_text(group, "kept_on", g->kept_on);
        }
        if (g->maintenance[0])
                set_text(group, "maintenance", g->maintenance);
        add_eligibility_json(group, g);
        add_failover_forecast_json(group, &g->forecast);
        add_freeze_forecast_json(group, &g->freezing);
        if (g->drill.since_us) {
                json_t *drill = json_object();
                assert(drill);
                set_member(drill, "since_us", json_integer(g->drill.since_us));
                set_member(drill, "age_us", json_integer(g->drill.age_us));
                set_member(drill, "outage_us", json_integer(g->drill.outage_us));
                set_text(drill, "from", g->drill.from);
                set_text(drill, "to", g->drill.to);
                set_member(group, "drill", drill);
        }
        add_failover_stats_json(group, &g->takeovers);
        json_t *places = g->everywhere ? add_array(group, "everywhere") : NULL;
        for (int i = 0; places && i < g->instance_count; i++) {
                json_t *place = add_object(places);
                set_text(place, "node", g->instance[i].node);
                set_text(place, "state", g->instance[i].state);
                set_member(place, "since_us", json_integer(g->instance[i].since_us));
                set_member(place, "age_us", json_integer(g->instance[i].age_us));
        }
        json_t *resources = add_array(group, "resources");
        for (int i = 0; i < g->resource_count; i++) {
                json_t *resource = add_object(resources);
                set_text(resource, "name", g->resource[i].name);
                set_text(resource, "kind", g->resource[i].kind);
                set_text(resource, "state", g->resource[i].state);
                set_text(resource, "text", g->resource[i].text);
        }
        json_t *checks = add_array(group, "checks");
        for (int i = 0; i < g->check_count; i++) {
                json_t *check = add_object(checks);
                set_text(check, "name", g->check[i].name);
                set_text(check, "state", g->check[i].state);
                set_text(check, "text", g->check[i].text);
                set_member(check, "age_us", json_integer(g->check[i].age_us));
        }
        add_replicas_json(group, g);
}

static void add_unavailable_features_json(json_t *json, const struct view *v)
{
        json_t *array = add_array(json, "unavailable");

        for (int i = 0; i < v->unavailable_count; i++) {
                json_t *entry = add_object(array);
                set_text(entry, "name", v->unavailable[i].name);
                set_text(entry, "text", v->unavailable[i].text);
        }
}

json_t *view_to_json(const struct view *v)
{
        json_t *json = json_object();
        json_t *quorum = json_object();
        json_t *gate = json_object();
        json_t *maintenance = json_object();

        assert(json && quorum && gate && maintenance);
        set_text(json, "cluster", v->cluster);
        set_text(json, "self", v->self);
        view_problems_to_json(v, json);
        set_text(json, "leader", v->leader);
        set_member(json, "term", json_integer(v->term));
        set_text(json, "document", v->document);
        set_member(quorum, "held", json_boolean(v->quorum_held));
        set_text(quorum, "code", v->quorum_code);
        set_text(quorum, "arbiter", v->arbiter);
        set_text(quorum, "arbiter_code", v->arbiter_code);
        set_text(quorum, "strength", v->strength);
        set_text(quorum, "text", v->arbiter_text);
        set_member(quorum, "age_us", json_integer(v->arbiter_age_us));
        set_member(quorum, "votes", json_integer(v->votes));
        set_member(quorum, "needed", json_integer(v->votes_needed));
        set_text(quorum, "survives", v->survives);
        set_text(quorum, "stops", v->stops);
        set_member(json, "quorum", quorum);
        set_text(json, "promise", v->promise);
        set_text(json, "timing", v->timing);
        set_member(json, "timing_pending", json_boolean(v->timing_pending));
        set_member(json, "speed", timing_to_json(&v->speed));
        set_text(gate, "state", v->gate);
        set_text(gate, "text", v->gate_text);
        set_member(json, "gate", gate);
        add_unavailable_features_json(json, v);
        set_member(maintenance, "on", json_boolean(v->maintenance));
        set_text(maintenance, "text", v->maintenance_text);
        set_text(maintenance, "who", v->maintenance_who);
        set_text(maintenance, "why", v->maintenance_why);
        set_member(json, "maintenance", maintenance);
        json_t *nodes = add_array(json, "nodes");
        for (int i = 0; i < v->node_count; i++)
                add_node_json(nodes, &v->node[i]);
        json_t *groups = add_array(json, "groups");
        for (int i = 0; i < v->group_count; i++)
                add_group_json(groups, &v->group[i]);
        json_t *locks = add_array(json, "locks");
        for (int i = 0; i < v->lock_count; i++) {
                json_t *lock = add_object(locks);
                set_text(lock, "name", v->lock[i].name);
                set_text(lock, "node", v->lock[i].node);
                set_text(lock, "token", v->lock[i].token);
                set_text(lock, "waiting", v->lock[i].waiting);
        }
        json_t *watches = add_array(json, "watches");
        for (int i = 0; i < v->watch_count; i++) {
                json_t *watch = add_object(watches);
                set_text(watch, "name", v->watch[i].name);
                set_text(watch, "node", v->watch[i].node);
                set_member(watch, "up", json_integer(v->watch[i].up));
                set_member(watch, "down", json_integer(v->watch[i].down));
                set_member(watch, "unknown", json_integer(v->watch[i].unknown));
                set_text(watch, "text", v->watch[i].text);
        }
        json_t *alerts = json_object();
        assert(alerts);
        set_member(alerts, "waiting", json_integer(v->alerts_waiting));
        set_text(alerts, "text", v->alerts_text);
        set_member(json, "alerts", alerts);
        json_t *refused = add_array(json, "refused");
        for (int i = 0; i < v->refusal_count; i++) {
                json_t *refusal = add_object(refused);
                set_text(refusal, "reason", v->refusal[i].reason);
                set_member(refusal, "count", json_integer((json_int_t)v->refusal[i].count));
                set_text(refusal, "last_from", v->refusal[i].last_from);
        }
        set_text(json, "version", v->version);
        if (v->revision[0])
                set_text(json, "revision", v->revision);
        return json;
}

json_t *view_event_to_json(const struct view_event *e)
{
        json_t *json = json_object();

        assert(json);
        set_member(json, "number", json_integer((json_int_t)e->number));
        set_member(json, "wall_us", json_integer(e->wall_us));
        set_text(json, "kind", e->kind);
        if (e->code[0])
                set_text(json, "code", e->code);
        set_text(json, "subject", e->subject);
        if (e->epoch[0])
                set_text(json, "epoch", e->epoch);
        set_text(json, "text", e->text);
        return json;
}

static void get_string(const json_t *object, const char *key, char *text, size_t size)
{
        text_copy(text, size, json_get_string(object, key));
}

#define GET_STRING(object, key, field) get_string(object, key, field, sizeof(field))

/* Looks up an array, and returns its length, limited to `capacity`. */
static int get_array(const json_t *object, const char *key, int capacity, json_t **ret_array)
{
        *ret_array = json_object_get(object, key);
        size_t n = json_array_size(*ret_array);

        return n < (size_t)capacity ? (int)n : capacity;
}

static void timing_from_json(const json_t *json, struct view_timing *s)
{
        s->heartbeat_us = json_get_integer_or(json, "heartbeat_us", 0);
        s->dead_us = json_get_integer_or(json, "dead_us", 0);
        s->held_us = json_get_integer_or(json, "held_us", 0);
        s->chosen = json_get_bool(json, "chosen");
        s->least_us = json_get_integer_or(json, "least_us", 0);
        s->could_us = json_get_integer_or(json, "could_us", 0);
        s->without_us = json_get_integer_or(json, "without_us", 0);
        s->restart_least_us = json_get_integer_or(json, "restart_least_us", 0);
        GET_STRING(json, "restart_cause", s->restart_cause);
        GET_STRING(json, "cause", s->cause);
        s->late_us = json_get_integer_or(json, "late_us", 0);
        s->wall_us = json_get_integer_or(json, "wall_us", 0);
}

static void node_from_json(const json_t *node, struct view_node *n)
{
        json_t *links;
        char boot[20];

        GET_STRING(node, "name", n->name);
        GET_STRING(node, "state", n->state);
        GET_STRING(node, "code", n->code);
        GET_STRING(node, "text", n->text);
        GET_STRING(node, "watchdog", n->watchdog);
        GET_STRING(node, "power", n->power);
        n->self = json_get_bool(node, "self");
        n->config_differs = json_get_bool(node, "config_differs");
        n->maintenance = json_get_bool(node, "maintenance");
        GET_STRING(node, "boot", boot);
        n->boot = strtoull(boot, NULL, 16);
        n->core = (uint32_t)json_get_integer_or(node, "core", 0);
        n->link_count = get_array(node, "links", LINKS_MAX, &links);
        for (int i = 0; i < n->link_count; i++) {
                const json_t *link = json_array_get(links, (size_t)i);
                GET_STRING(link, "name", n->link[i].name);
                GET_STRING(link, "state", n->link[i].state);
                n->link[i].silent_us = json_get_integer_or(link, "silent_us", -1);
        }
}

static void replicas_from_json(const json_t *group, struct view_group *g)
{
        json_t *copies;

        g->replica_count = get_array(group, "copies", NODES_MAX, &copies);
        for (int i = 0; i < g->replica_count; i++) {
                const json_t *copy = json_array_get(copies, (size_t)i);
                struct view_replica *c = &g->replica[i];
                GET_STRING(copy, "node", c->node);
                GET_STRING(copy, "role", c->role);
                GET_STRING(copy, "unit", g->copies_unit);
                GET_STRING(copy, "text", c->text);
                c->counts = json_get_bool(copy, "counts");
                c->position = (uint64_t)json_get_integer_or(copy, "position", 0);
                c->behind = json_get_integer_or(copy, "behind", -1);
                c->behind_seconds = json_get_integer_or(copy, "behind_seconds", -1);
                c->lag_us = json_get_integer_or(copy, "lag_us", -1);
                c->asynchronous = json_get_bool(copy, "asynchronous");
                c->never_promoted = json_get_bool(copy, "never_promoted");
                c->delay_us = json_get_integer_or(copy, "delay_us", 0);
        }
}

static void eligibility_from_json(const json_t *group, struct view_group *g)
{
        json_t *nodes;

        g->eligibility_count = get_array(group, "eligibility", NODES_MAX, &nodes);
        for (int i = 0; i < g->eligibility_count; i++) {
                const json_t *node = json_array_get(nodes, (size_t)i);
                GET_STRING(node, "node", g->eligibility[i].node);
                GET_STRING(node, "code", g->eligibility[i].code);
        }
}

static void freeze_forecast_from_json(const json_t *group, struct view_freeze_forecast *f)
{
        f->configured = json_get_bool(group, "freeze_configured");
        f->possible = json_get_bool(group, "freeze_possible");
        GET_STRING(group, "freeze_text", f->text);
}

static void failover_forecast_from_json(const json_t *group, struct view_failover_forecast *s)
{
        const json_t *answer = json_object_get(group, "survives");

        s->answer = json_is_true(answer)    ? SURVIVES_YES
                    : json_is_false(answer) ? SURVIVES_NO
                                            : SURVIVES_UNKNOWN;
        GET_STRING(group, "failover_node", s->node);
        GET_STRING(group, "survives_text", s->text);
        GET_STRING(group, "survives_unverified", s->unverified);
}

static void group_from_json(const json_t *group, struct view_group *g)
{
        json_t *places, *resources, *checks;

        GET_STRING(group, "name", g->name);
        GET_STRING(group, "state", g->state);
        GET_STRING(group, "code", g->code);
        GET_STRING(group, "failure", g->failure);
        GET_STRING(group, "running_on", g->running_on);
        g->kept_connections = (uint32_t)json_get_integer_or(group, "kept_connections", 0);
        GET_STRING(group, "kept_on", g->kept_on);
        GET_STRING(group, "maintenance", g->maintenance);
        eligibility_from_json(group, g);
        failover_forecast_from_json(group, &g->forecast);
        freeze_forecast_from_json(group, &g->freezing);
        GET_STRING(group, "node", g->node);
        GET_STRING(group, "epoch", g->epoch);
        g->since_us = json_get_integer_or(group, "since_us", 0);
        g->age_us = json_get_integer_or(group, "age_us", -1);
        GET_STRING(group, "text", g->text);
        GET_STRING(group, "verification", g->verification);
        GET_STRING(group, "failed_on", g->failed_on);
        const json_t *drill = json_object_get(group, "drill");
        g->drill.since_us = json_get_integer_or(drill, "since_us", 0);
        g->drill.age_us = json_get_integer_or(drill, "age_us", 0);
        g->drill.outage_us = json_get_integer_or(drill, "outage_us", 0);
        GET_STRING(drill, "from", g->drill.from);
        GET_STRING(drill, "to", g->drill.to);
        g->everywhere = json_is_array(json_object_get(group, "everywhere"));
        g->instance_count = get_array(group, "everywhere", NODES_MAX, &places);
        for (int i = 0; i < g->instance_count; i++) {
                const json_t *place = json_array_get(places, (size_t)i);
                GET_STRING(place, "node", g->instance[i].node);
                GET_STRING(place, "state", g->instance[i].state);
                g->instance[i].since_us = json_get_integer_or(place, "since_us", 0);
                g->instance[i].age_us = json_get_integer_or(place, "age_us", -1);
        }
        g->resource_count = get_array(group, "resources", RESOURCES_MAX, &resources);
        for (int i = 0; i < g->resource_count; i++) {
                const json_t *resource = json_array_get(resources, (size_t)i);
                GET_STRING(resource, "name", g->resource[i].name);
                GET_STRING(resource, "kind", g->resource[i].kind);
                GET_STRING(resource, "state", g->resource[i].state);
                GET_STRING(resource, "text", g->resource[i].text);
        }
        g->check_count = get_array(group, "checks", CHECKS_MAX, &checks);
        for (int i = 0; i < g->check_count; i++) {
                const json_t *check = json_array_get(checks, (size_t)i);
                GET_STRING(check, "name", g->check[i].name);
                GET_STRING(check, "state", g->check[i].state);
                GET_STRING(check, "text", g->check[i].text);
                g->check[i].age_us = json_get_integer_or(check, "age_us", -1);
        }
        replicas_from_json(group, g);
}

static void unavailable_features_from_json(const json_t *json, struct view *v)
{
        json_t *array;

        v->unavailable_count = get_array(json, "unavailable", VIEW_UNAVAILABLE_FEATURES_MAX, &array);
        for (int i = 0; i < v->unavailable_count; i++) {
                const json_t *entry = json_array_get(array, (size_t)i);
                GET_STRING(entry, "name", v->unavailable[i].name);
                GET_STRING(entry, "text", v->unavailable[i].text);
        }
}

int view_from_json(const json_t *json, struct view *v)
{
        const json_t *quorum = json_object_get(json, "quorum");
        const json_t *gate = json_object_get(json, "gate");
        const json_t *maintenance = json_object_get(json, "maintenance");
        json_t *array;

        memset(v, 0, sizeof(*v));
        if (!json_is_object(quorum) || !json_is_array(json_object_get(json, "nodes")))
                return -EBADMSG;
        GET_STRING(json, "version", v->version);
        GET_STRING(json, "revision", v->revision);
        GET_STRING(json, "cluster", v->cluster);
        GET_STRING(json, "self", v->self);
        GET_STRING(json, "leader", v->leader);
        v->term = (uint32_t)json_get_integer_or(json, "term", 0);
        GET_STRING(json, "document", v->document);
        v->quorum_held = json_get_bool(quorum, "held");
        GET_STRING(quorum, "code", v->quorum_code);
        GET_STRING(quorum, "arbiter", v->arbiter);
        GET_STRING(quorum, "arbiter_code", v->arbiter_code);
        GET_STRING(quorum, "strength", v->strength);
        GET_STRING(quorum, "text", v->arbiter_text);
        v->arbiter_age_us = json_get_integer_or(quorum, "age_us", -1);
        v->votes = (int)json_get_integer_or(quorum, "votes", 0);
        v->votes_needed = (int)json_get_integer_or(quorum, "needed", 0);
        GET_STRING(quorum, "survives", v->survives);
        GET_STRING(quorum, "stops", v->stops);
        GET_STRING(json, "promise", v->promise);
        GET_STRING(json, "timing", v->timing);
        /* Older releases do not send "timing_pending". They indicate a pending change by appending a second
         * clause, after a semicolon, to the text in "timing". */
        v->timing_pending = json_object_get(json, "timing_pending") ? json_get_bool(json, "timing_pending")
                                                                    : strchr(v->timing, ';') != NULL;
        timing_from_json(json_object_get(json, "speed"), &v->speed);
        GET_STRING(gate, "state", v->gate);
        GET_STRING(gate, "text", v->gate_text);
        unavailable_features_from_json(json, v);
        view_problems_from_json(json, v);
        v->maintenance = json_get_bool(maintenance, "on");
        GET_STRING(maintenance, "text", v->maintenance_text);
        GET_STRING(maintenance, "who", v->maintenance_who);
        GET_STRING(maintenance, "why", v->maintenance_why);
        v->node_count = get_array(json, "nodes", NODES_MAX, &array);
        for (int i = 0; i < v->node_count; i++)
                node_from_json(json_array_get(array, (size_t)i), &v->node[i]);
        v->group_count = get_array(json, "groups", GROUPS_MAX, &array);
        for (int i = 0; i < v->group_count; i++)
                group_from_json(json_array_get(array, (size_t)i), &v->group[i]);
        v->lock_count = get_array(json, "locks", VIEW_LOCKS_MAX, &array);
        for (int i = 0; i < v->lock_count; i++) {
                const json_t *lock = json_array_get(array, (size_t)i);
                GET_STRING(lock, "name", v->lock[i].name);
                GET_STRING(lock, "node", v->lock[i].node);
                GET_STRING(lock, "token", v->lock[i].token);
                GET_STRING(lock, "waiting", v->lock[i].waiting);
        }
        v->watch_count = get_array(json, "watches", WATCHES_MAX, &array);
        for (int i = 0; i < v->watch_count; i++) {
                const json_t *watch = json_array_get(array, (size_t)i);
                GET_STRING(watch, "name", v->watch[i].name);
                GET_STRING(watch, "node", v->watch[i].node);
                v->watch[i].up = (int)json_get_integer_or(watch, "up", 0);
                v->watch[i].down = (int)json_get_integer_or(watch, "down", 0);
                v->watch[i].unknown = (int)json_get_integer_or(watch, "unknown", 0);
                GET_STRING(watch, "text", v->watch[i].text);
        }
        const json_t *alerts = json_object_get(json, "alerts");
        v->alerts_waiting = (int)json_get_integer_or(alerts, "waiting", 0);
        GET_STRING(alerts, "text", v->alerts_text);
        v->refusal_count = get_array(json, "refused", VIEW_REJECT_REASONS_MAX, &array);
        for (int i = 0; i < v->refusal_count; i++) {
                const json_t *refusal = json_array_get(array, (size_t)i);
                GET_STRING(refusal, "reason", v->refusal[i].reason);
                v->refusal[i].count = (uint64_t)json_get_integer_or(refusal, "count", 0);
                GET_STRING(refusal, "last_from", v->refusal[i].last_from);
        }
        return 0;
}

int view_event_from_json(const json_t *json, struct view_event *e)
{
        memset(e, 0, sizeof(*e));
        if (!json_is_integer(json_object_get(json, "number")))
                return -EBADMSG;
        e->number = (uint64_t)json_get_integer_or(json, "number", 0);
        e->wall_us = json_get_integer_or(json, "wall_us", 0);
        GET_STRING(json, "kind", e->kind);
        GET_STRING(json, "code", e->code);
        GET_STRING(json, "subject", e->subject);
        GET_STRING(json, "epoch", e->epoch);
        GET_STRING(json, "text", e->text);
        return 0;
}
