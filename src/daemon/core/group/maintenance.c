/* Applies the maintenance settings of the replicated state in haven-core, and describes them in the status
 * and in the list of problems. */
#include "daemon/core/group/maintenance.h"

#include "base/problem/types.h"
#include "base/text.h"
#include "cluster/append.h"
#include "cluster/groups/maintenance.h"

static struct suspension get_group_suspension(const struct core *core, int group)
{
        return maintenance_suspension_cause(core->settings, cluster_document(core->cluster), (uint8_t)group);
}

static struct maintenance get_group_maintenance(const struct core *core, int group)
{
        const struct assignment *a = document_find_group_hinted(cluster_document(core->cluster),
                                                                core->config->group[group].id, (size_t)group);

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

void core_maintenance_view_group(const struct core *core, int group, struct view_group *v)
{
        struct suspension s = get_group_suspension(core, group);
        struct maintenance own = get_group_maintenance(core, group);

        /* Do not show a detached node as maintenance. The state of the group or node already says that it is
         * detached. */
        if (s.cause == SUSPENSION_DETACHED)
                s.cause = SUSPENSION_NONE;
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
        char object[PROBLEM_OBJECT_SIZE];
        struct problem_sink about = *to;

        if (!own.on && (s.cause != SUSPENSION_GROUP || s.index != group))
                return;
        about.node = "";
        about.group = g->name;
        about.object = object;
        text_format(object, sizeof(object), "group %s", g->name);
        if (own.resource)
                set_maintenance_off_remedy(
                        problem_raise(&about, &problem_maintenance,
                                      "resource %s of group %s is in maintenance: haven does not recover it",
                                      resource_name(g, own.resource), g->name),
                        "group", g->name);
        else
                set_maintenance_off_remedy(
                        problem_raise(&about, &problem_maintenance,
                                      "group %s is in maintenance: haven does not start, stop, move or "
                                      "recover it",
                                      g->name),
                        "group", g->name);
}

static void raise_node_maintenance_warning(const struct core *core, int node, const struct problem_sink *to)
{
        char object[PROBLEM_OBJECT_SIZE];
        struct problem_sink about = *to;

        about.node = core->config->node[node].name;
        about.object = object;
        if (!about.node[0] || !cluster_document(core->cluster)->member[node].maintenance.on)
                return;
        text_format(object, sizeof(object), "node %s", about.node);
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
