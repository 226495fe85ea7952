/* Applies the maintenance settings of the replicated state in haven-core, and describes them in the status
 * and in the list of problems. */
#include "daemon/core/group/maintenance.h"

#include "api/view_text.h"
#include "base/bytes.h"
#include "base/duration.h"
#include "base/parse.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "cluster/append.h"
#include "cluster/groups/maintenance.h"
#include "daemon/core/monitoring/watch.h"
#include "daemon/core/problems/problems.h"

#include <stdio.h>
#include <string.h>

static struct suspension get_group_suspension(const struct core *core, int group)
{
        return maintenance_suspension_cause(core->settings, cluster_document(core->cluster), (uint8_t)group);
}

static struct maintenance get_group_maintenance(const struct core *core, int group)
{
        const struct assignment *a = core_assignment(core, group);

        return a ? a->maintenance : (struct maintenance){0};
}

void core_maintenance_update(struct core *core)
{
        const struct document *d = cluster_document(core->cluster);
        uint64_t before = 0;

        for (int g = 0; g < (int)core->config->group_count; g++) {
                struct engine_maintenance wanted = {.group = get_group_suspension(core, g).cause ==
                                                             SUSPENSION_GROUP,
                                                    .node = member_is_unmanaged(&d->member[core->self]),
                                                    .resource = get_group_maintenance(core, g).resource};
                before |= (uint64_t)engine_in_maintenance(core->engine, g) << g;
                engine_set_group_maintenance(core->engine, g, wanted);
        }
        engine_set_maintenance(core->engine, d->maintenance);
        for (; before; before &= before - 1)
                if (!engine_in_maintenance(core->engine, __builtin_ctzll(before)))
                        core_checks_restart_failed(core, __builtin_ctzll(before));
}

/* Returns the name of the resource with this ID. The nodes' configurations can differ, so this node might not
 * know the resource. */
static const char *resource_name(const struct config_group *g, uint32_t id)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (text_hash(g->resource[i].name) == id)
                        return g->resource[i].name;
        return "(not in this node's configuration)";
}

static const char *suspension_source_type(struct suspension s)
{
        return s.cause == SUSPENSION_NODE ? "node" : "group";
}

static const char *suspension_source_name(const struct core *core, struct suspension s)
{
        return s.cause == SUSPENSION_NODE ? core->config->node[s.index].name
                                          : core->config->group[s.index].name;
}

static void append_maintenance_cause(const struct core *core, int group, struct suspension s, char *text,
                                     size_t size)
{
        append_formatted(text, size, "in maintenance");
        if (s.cause == SUSPENSION_NODE || s.index != group)
                append_formatted(text, size, " with %s %s", suspension_source_type(s),
                                 suspension_source_name(core, s));
}

static void append_maintenance_off_hint(const char *type, const char *name, char *text, size_t size)
{
        append_formatted(text, size, "; 'haven maintenance %s %s off' ends the maintenance", type, name);
}

bool core_maintenance_explain(const struct core *core, int group, char *text, size_t size)
{
        struct suspension s = get_group_suspension(core, group);

        if (s.cause == SUSPENSION_NONE)
                return false;
        if (s.cause == SUSPENSION_DETACHED) {
                text_format(text, size, "%s is not managed while %s is detached; start havend on that node",
                            core->config->group[group].name, core->config->node[s.index].name);
                return true;
        }
        text_format(text, size, "%s is ", core->config->group[group].name);
        append_maintenance_cause(core, group, s, text, size);
        append_maintenance_off_hint(suspension_source_type(s), suspension_source_name(core, s), text, size);
        return true;
}

/* Records who has turned maintenance mode on, and why. The cluster state machine replicates only the fact
 * that maintenance is on. The user name and the comment are replicated separately, as a record in the alert
 * state. */

/* Record format: version u8, user text, comment text, expiry time u64 (UTC in microseconds; 0: no time
 * limit). Later releases may append fields. */
#define RECORD_VERSION 1
/* The recorded reason for a maintenance stays valid for this long after its expiry time. The leader ends the
 * maintenance by its own clock, which can differ from the clock of the node that wrote the record. */
#define EXPIRY_TOLERANCE_US 60000000

/* Returns the key under which the reason for a maintenance is stored in the replicated alert state. `type` is
 * "group" or "node". `name` is empty for maintenance of the whole cluster. */
static uint64_t reason_record_key(const char *type, const char *name)
{
        char text[2 * NAME_SIZE];

        text_format(text, sizeof(text), "maintenance/%s/%s", type, name);
        return alert_state_key(ALERT_RECORD_MAINTENANCE_REASON, name[0] ? text : "maintenance");
}

static uint64_t record_key_for_request(const struct request *request)
{
        return request->group[0] ? reason_record_key("group", request->group)
                                 : reason_record_key("node", request->node);
}

static void write_maintenance_reason(struct monitoring *mon, const struct request *request)
{
        uint8_t bytes[1 + sizeof(request->who) + 1 + sizeof(request->text) + 1 + 8];
        int64_t now = monitoring_now().wall_us;
        struct writer out;

        writer_init(&out, bytes, sizeof(bytes));
        writer_put_u8(&out, RECORD_VERSION);
        writer_put_text(&out, request->who);
        writer_put_text(&out, request->text);
        writer_put_u64(&out, request->duration.us ? (uint64_t)(now + request->duration.us) : 0);
        monitoring_put_record(mon, record_key_for_request(request), ALERT_RECORD_MAINTENANCE_REASON, bytes,
                              (size_t)(out.at - bytes));
}

void core_maintenance_record_reason(struct core *core, const struct request *request)
{
        char text[sizeof(request->who) + sizeof(request->text) + sizeof(request->resource) + SPAN_TEXT_SIZE +
                  80],
                duration[SPAN_TEXT_SIZE];
        struct monitoring *mon = core->monitoring;

        if (mon && request->on)
                write_maintenance_reason(mon, request);
        else if (mon)
                monitoring_erase_record(mon, record_key_for_request(request));
        if (mon)
                monitoring_schedule_save(mon);
        snprintf(text, sizeof(text), "maintenance%s%s is %s%s%s, by %s%s%s",
                 request->resource[0] ? " of resource " : "", request->resource, request->on ? "on" : "off",
                 request->duration.us ? " for " : "",
                 request->duration.us ? duration_format(request->duration, duration) : "",
                 request->who[0] ? request->who : "an unknown user", request->text[0] ? ": " : "",
                 request->text);
        core_log_event(core, "order", request->on ? CODE_MAINTENANCE_STARTED : CODE_MAINTENANCE_ENDED,
                       request->group[0] ? request->group : request->node, 0, text);
}

static void append_if_nonempty(char *text, size_t size, const char *before, const char *part,
                               const char *after)
{
        size_t n = strlen(text);

        if (part[0])
                text_format(text + n, size - n, "%s%s%s%s", n ? ", " : "", before, part, after);
}

struct maintenance_reason {
        char who[32], why[64];
        char text[160]; /* `who`, `why` and the remaining time, for display */
};

/* Returns who turned the maintenance on and why, from the record with the key `record`. `left` is the
 * remaining time, or zero. An expired record is ignored, because it can belong to an earlier maintenance. */
static struct maintenance_reason read_maintenance_reason(const struct core *core, uint64_t record, span left)
{
        const struct alert_record *r =
                core->monitoring ? alert_state_get(core->monitoring->alert_state, record) : nullptr;
        struct maintenance_reason e = {0};
        char remaining[AGE_TEXT_SIZE] = "";
        struct reader in;

        reader_init(&in, r ? r->bytes : nullptr, r ? r->size : 0);
        uint8_t version = reader_get_u8(&in);
        reader_get_text(&in, e.who, sizeof(e.who));
        reader_get_text(&in, e.why, sizeof(e.why));
        int64_t until = (int64_t)reader_get_u64(&in);
        if (in.failed || version != RECORD_VERSION ||
            (until && until + EXPIRY_TOLERANCE_US < monitoring_now().wall_us))
                e.who[0] = e.why[0] = '\0';
        if (left.us)
                view_format_age(left.us, remaining);
        append_if_nonempty(e.text, sizeof(e.text), "", e.why, "");
        append_if_nonempty(e.text, sizeof(e.text), "by ", e.who, "");
        append_if_nonempty(e.text, sizeof(e.text), "", remaining, " remaining");
        return e;
}

void core_maintenance_view(const struct core *core, struct view *v)
{
        const struct document *d = cluster_document(core->cluster);

        v->maintenance = d->maintenance;
        if (!d->maintenance)
                return;
        struct maintenance_reason e =
                read_maintenance_reason(core, reason_record_key("", ""), d->maintenance_left);
        text_copy(v->maintenance_who, sizeof(v->maintenance_who), e.who);
        text_copy(v->maintenance_why, sizeof(v->maintenance_why), e.why);
        text_copy(v->maintenance_text, sizeof(v->maintenance_text), e.text);
}

/* Appends to `text`, in parentheses, why maintenance mode was turned on, by whom, and how long it still
 * lasts. `type` is "group" or "node". */
static void core_maintenance_append_reason(const struct core *core, const char *type, const char *name,
                                           span left, char *text, size_t size)
{
        struct maintenance_reason e = read_maintenance_reason(core, reason_record_key(type, name), left);

        if (e.text[0])
                append_formatted(text, size, " (%s)", e.text);
}

/* Only the active node knows that, and tells the others through its problems. */
bool core_maintenance_has_lost_primary(const struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        const struct problem_list *list = core_problems_get_list(core);
        const struct config_resource *r = config_replicated_resource(g);

        if (!r || (get_group_suspension(core, group).cause == SUSPENSION_NONE &&
                   !cluster_document(core->cluster)->maintenance))
                return false;
        for (const struct problem *p = list->item; p < list->item + list->count; p++)
                if (problem_is(p, &problem_resource_failed) && strcmp(p->group, g->name) == 0 &&
                    p->severity == SEVERITY_SERVICE_DOWN &&
                    text_starts_with(p->object, config_resource_type_name(r->kind)))
                        return true;
        return false;
}

void core_maintenance_view_group(const struct core *core, int group, struct view_group *v)
{
        struct suspension s = get_group_suspension(core, group);
        struct maintenance own = get_group_maintenance(core, group);

        /* Do not show a detached node as maintenance. The state of the group or node already says that it is
         * detached. */
        if (s.cause == SUSPENSION_DETACHED)
                s.cause = SUSPENSION_NONE;
        if (strcmp(v->state, cluster_group_state_name(GROUP_STARTED)) == 0 &&
            core_maintenance_has_lost_primary(core, group)) {
                text_copy(v->state, sizeof(v->state), cluster_group_state_name(GROUP_BLOCKED));
                text_copy(v->code, sizeof(v->code), reason_code_name(CODE_RECOVERY_SUSPENDED));
                text_copy(v->text, sizeof(v->text),
                          "has no primary, and accepts no writes before maintenance ends");
        }
        if (s.cause == SUSPENSION_NONE && !own.on)
                return;
        text_copy(v->maintenance, sizeof(v->maintenance),
                  s.cause == SUSPENSION_NONE ? "resource" : suspension_source_type(s));
        append_formatted(v->text, sizeof(v->text), "%s", v->text[0] ? "; " : "");
        if (s.cause == SUSPENSION_NONE) {
                append_formatted(v->text, sizeof(v->text), "resource %s is ",
                                 resource_name(&core->config->group[group], own.resource));
                s = (struct suspension){SUSPENSION_GROUP, (uint8_t)group};
        }
        append_maintenance_cause(core, group, s, v->text, sizeof(v->text));
        if (s.cause == SUSPENSION_GROUP && s.index == group)
                core_maintenance_append_reason(core, "group", v->name, own.remaining, v->text,
                                               sizeof(v->text));
        append_maintenance_off_hint(suspension_source_type(s), suspension_source_name(core, s), v->text,
                                    sizeof(v->text));
}

void core_maintenance_view_node(const struct core *core, int node, struct view_node *v)
{
        struct maintenance own = cluster_document(core->cluster)->member[node].maintenance;

        v->maintenance = own.on;
        if (!own.on)
                return;
        append_formatted(v->text, sizeof(v->text), "%sin maintenance", v->text[0] ? "; " : "");
        core_maintenance_append_reason(core, "node", v->name, own.remaining, v->text, sizeof(v->text));
        append_maintenance_off_hint("node", v->name, v->text, sizeof(v->text));
}

static void set_maintenance_off_remedy(struct problem *p, const char *type, const char *name)
{
        problem_set_remedy(p, "run 'haven maintenance %s %s off' when the work is finished", type, name);
}

static void raise_group_maintenance_warning(const struct core *core, int group, const struct problem_sink *to)
{
        const struct config_group *g = &core->config->group[group];
        struct suspension s = get_group_suspension(core, group);
        struct maintenance own = get_group_maintenance(core, group);

        if (!own.on && (s.cause != SUSPENSION_GROUP || s.index != group))
                return;
        struct problem_sink about = SINK_FOR(to, "group", g->name);
        about.node = "";
        struct problem *p;
        if (own.resource)
                p = problem_raise(&about, &problem_maintenance,
                                  "resource %s of group %s is in maintenance: haven does not recover it",
                                  resource_name(g, own.resource), g->name);
        else
                p = problem_raise(&about, &problem_maintenance,
                                  "group %s is in maintenance: haven does not start, stop, move or "
                                  "recover it",
                                  g->name);
        set_maintenance_off_remedy(p, "group", g->name);
}

static void raise_node_maintenance_warning(const struct core *core, int node, const struct problem_sink *to)
{
        struct problem_sink about = SINK_FOR(to, "node", core->config->node[node].name);

        if (!about.node[0] || !cluster_document(core->cluster)->member[node].maintenance.on)
                return;
        set_maintenance_off_remedy(
                problem_raise(&about, &problem_maintenance,
                              "%s is in maintenance: its groups do not fail over, and no group fails over "
                              "to it",
                              about.node),
                "node", about.node);
}

void core_maintenance_raise_problems(const struct core *core, const struct problem_sink *to)
{
        for (int g = 0; g < (int)core->config->group_count; g++)
                raise_group_maintenance_warning(core, g, to);
        for (int node = 0; node < (int)core->config->node_count; node++)
                raise_node_maintenance_warning(core, node, to);
}
