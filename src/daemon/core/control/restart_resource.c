/* Implements `haven restart GROUP RESOURCE` in haven-core. The response is sent when the group is running
 * again, or when the restart has failed. */
#include "daemon/core/core.h"

#include "base/text.h"

#include <errno.h>

static void format_not_local_error(const struct core *core, int group, char *text, size_t size)
{
        const struct config_group *g = &core->config->group[group];
        const struct assignment *a = core_assignment(core, group);

        if (a && a->owner != NODE_NONE && a->owner != core->self)
                text_format(text, size, "group %s is assigned to %s; run the command on that node", g->name,
                            core->config->node[a->owner].name);
        else
                text_format(text, size, "group %s is not running on this node; see 'haven explain %s'",
                            g->name, g->name);
}

/* Begins to restart the resource that the request names. Returns the index of the group, or a negative errno
 * with a message in `text`. */
static int begin_resource_restart(struct core *core, const struct request *request, char *text, size_t size)
{
        int group = core_find_group(core, request->group, text, size);
        int resource = group < 0 ? group : core_find_resource(core, group, request->resource, text, size);

        if (resource < 0)
                return resource;
        const struct config_resource *r = &core->config->group[group].resource[resource];
        const char *kind = config_resource_type_name(r->kind);
        if (!core_resource_can_restart_alone(r)) {
                text_format(text, size, "%s %s cannot be restarted by itself; use %s", kind, r->name,
                            resource_kind_is_database(r->kind)
                                    ? "'haven database restart'"
                                    : "'haven stop --wait' and 'haven start' for its group");
                return -EINVAL;
        }
        if (!cluster_holds_group(core->cluster, core->config->group[group].id)) {
                format_not_local_error(core, group, text, size);
                return -EINVAL;
        }
        const char *refusal =
                core->started[group].restart
                        ? "another restart in its group is in progress; try again when it has finished"
                        : engine_restart_resource(core->engine, group, (size_t)resource);
        if (refusal) {
                text_format(text, size, "cannot restart %s %s, because %s", kind, r->name, refusal);
                return -EBUSY;
        }
        return group;
}

void core_restart_resource(struct core *core, const struct request *request, struct api_reply *reply)
{
        char text[CLUSTER_TEXT_SIZE];
        int group = begin_resource_restart(core, request, text, sizeof(text));

        if (group < 0) {
                api_reply_send(reply, group, text);
                return;
        }
        core->started[group].restart = reply;
        core_report_group_restarts(core);
}

static const char *get_failure_message(const struct engine_report *r)
{
        switch (r->type) {
        case ENGINE_RESOURCE_FAILED:
        case ENGINE_INDEPENDENT_FAILED:
        case ENGINE_FAILED:
        case ENGINE_PRIMARY_LOST:
        case ENGINE_START_FAILED:
        case ENGINE_STOP_FAILED: return r->text;
        case ENGINE_RELEASED:
        case ENGINE_STOPPED: return "the group was stopped on this node";
        default: return nullptr;
        }
}

void core_restart_resource_on_report(struct core *core, const struct engine_report *r)
{
        struct api_reply *reply = core->started[r->group].restart;
        char text[2 * CLUSTER_TEXT_SIZE];

        if (!reply || (r->type != ENGINE_RESTARTED && !get_failure_message(r)))
                return;
        core->started[r->group].restart = nullptr;
        if (r->type == ENGINE_RESTARTED) {
                api_reply_send(reply, 0, "restarted");
                return;
        }
        text_format(text, sizeof(text), "the restart did not complete: %s; see 'haven status'",
                    get_failure_message(r));
        api_reply_error(reply, API_ERROR_FAILED, text);
}
