/* Dispatches operators' commands from the control socket. For a command to the cluster state machine, this
 * file translates names into indices, submits the command, and sends the result to the client when the
 * command has completed. */
#include "daemon/core/core.h"

#include "base/problem/types.h"
#include "base/text.h"
#include "cluster/cluster.h"
#include "cluster/groups/maintenance.h"
#include "config/resource_type.h"
#include "config/schema/schema.h"
#include "daemon/core/config/admin.h"
#include "daemon/core/control/database.h"
#include "daemon/core/control/detach.h"
#include "daemon/core/control/outage.h"
#include "daemon/core/group/maintenance.h"
#include "daemon/core/problems/inspection.h"
#include "daemon/core/problems/missing_files.h"
#include "daemon/core/problems/problems.h"
#include "daemon/core/quorum/quorum.h"
#include "daemon/core/status/simulate.h"
#include "resource/types/compose/compose.h"
#include "resource/types/ocf/accept_loss.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

static enum cluster_command_type maintenance_command_type(const struct request *r)
{
        if (r->group[0])
                return r->on ? COMMAND_GROUP_MAINTENANCE_ON : COMMAND_GROUP_MAINTENANCE_OFF;
        if (r->node[0])
                return r->on ? COMMAND_NODE_MAINTENANCE_ON : COMMAND_NODE_MAINTENANCE_OFF;
        return r->on ? COMMAND_MAINTENANCE_ON : COMMAND_MAINTENANCE_OFF;
}

static enum cluster_command_type command_type_for_request(const struct request *r)
{
        switch (r->type) {
        case REQUEST_MOVE: return r->accept_loss ? COMMAND_ACCEPT_LOSS : COMMAND_MOVE;
        case REQUEST_STOP: return COMMAND_STOP;
        case REQUEST_START: return COMMAND_START;
        case REQUEST_CLEAR:
        case REQUEST_UNLOCK: return COMMAND_CLEAR;
        case REQUEST_STANDBY: return COMMAND_STANDBY;
        case REQUEST_ONLINE: return COMMAND_ONLINE;
        case REQUEST_MAINTENANCE: return maintenance_command_type(r);
        case REQUEST_FENCE: return COMMAND_FENCE;
        case REQUEST_CONFIRM_OFF: return COMMAND_CONFIRM_OFF;
        default: return COMMAND_NONE;
        }
}

static void format_unknown_name(const struct core *core, const char *what, const char *name,
                                const char *suggestion, char *text, size_t size)
{
        snprintf(text, size, "there is no %s '%s' in %s%s%s%s", what, name, core->config->path,
                 suggestion ? ": did you mean " : "", suggestion ? suggestion : "", suggestion ? "?" : "");
}

int core_find_group(const struct core *core, const char *name, char *text, size_t size)
{
        const char *known[GROUPS_MAX];
        int group = config_find_group(core->config, name);

        if (group >= 0)
                return group;
        for (size_t i = 0; i < core->config->group_count; i++)
                known[i] = core->config->group[i].name;
        format_unknown_name(core, "group", name,
                            config_suggest_spelling(name, known, core->config->group_count), text, size);
        return -ENOENT;
}

int core_find_node(const struct core *core, const char *name, char *text, size_t size)
{
        const char *known[NODES_MAX];
        int node = config_find_node(core->config, name);

        if (node >= 0)
                return node;
        for (size_t i = 0; i < core->config->node_count; i++)
                known[i] = core->config->node[i].name;
        /* The operator may have typed the host name with its domain. */
        int host = config_find_node_by_hostname(core->config, name);
        format_unknown_name(core, "node", name,
                            host >= 0 ? known[host]
                                      : config_suggest_spelling(name, known, core->config->node_count),
                            text, size);
        return -ENOENT;
}

int core_find_resource(const struct core *core, int group, const char *name, char *text, size_t size)
{
        const struct config_group *g = &core->config->group[group];
        size_t used;

        for (size_t i = 0; i < g->resource_count; i++)
                if (strcmp(g->resource[i].name, name) == 0)
                        return (int)i;
        used = text_format(text, size, "group %s has no resource '%s'", g->name, name);
        for (size_t i = 0; i < g->resource_count; i++)
                used += text_format(text + used, size - used, "%s%s", i ? ", " : "; its resources are ",
                                    g->resource[i].name);
        return -ENOENT;
}

/* Only some resources can be restarted or put into maintenance individually. A replicated resource cannot,
 * because it runs on several nodes. Virtual IPs, load balancers and mirrored directories cannot, because
 * haven itself keeps them working. */
bool core_resource_can_restart_alone(const struct config_resource *r)
{
        return resource_type_of(r)->is_separable && !config_as_ocf(r)->promotable;
}

/* Like core_find_node(), but for `haven confirm-off` also finds a node that has been removed from the
 * configuration. The cluster may still be waiting for the confirmation that such a node is off. */
static int find_command_target_node(const struct core *core, const struct request *request, char *text,
                                    size_t size)
{
        const struct config *config = core->config;
        int node = core_find_node(core, request->node, text, size);

        for (size_t i = 0; node < 0 && request->type == REQUEST_CONFIRM_OFF && i < config->node_count; i++)
                if (!config->node[i].name[0] && config->node[i].id == text_hash(request->node))
                        node = (int)i;
        return node;
}

/* Returns cluster_command.wall_clock_s. A clock that is obviously wrong gives 1. */
static uint32_t seconds_since_2020(void)
{
        int64_t seconds = instant_wall_clock_us() / 1000000 - 1577836800;

        return seconds > 0 && seconds < INT32_MAX ? (uint32_t)seconds : 1;
}

static bool build_command(const struct core *core, const struct request *request,
                          struct cluster_command *command, char *text, size_t size)
{
        char lock[NAME_SIZE + 1];

        if (request->type == REQUEST_UNLOCK) {
                snprintf(lock, sizeof(lock), "%c%s", LOCK_NAME_PREFIX, request->group);
                *command = (struct cluster_command){.type = command_type_for_request(request),
                                                    .group = text_hash(lock),
                                                    .node = NODE_NONE};
                return true;
        }
        int group = request->group[0] ? core_find_group(core, request->group, text, size) : -1;
        if (request->group[0] && group < 0)
                return false;
        int node = request->node[0] ? find_command_target_node(core, request, text, size) : -1;
        if (request->node[0] && node < 0)
                return false;
        command->type = command_type_for_request(request);
        command->group = group < 0 ? 0 : core->config->group[group].id;
        command->node = node < 0 ? NODE_NONE : (uint8_t)node;
        command->duration = request->duration;
        command->wall_clock_s = seconds_since_2020();
        command->checked =
                !request->force && (command->type == COMMAND_STANDBY || command->type == COMMAND_MOVE);
        if (group < 0 || !request->resource[0])
                return true;
        int resource = core_find_resource(core, group, request->resource, text, size);
        if (resource < 0)
                return false;
        command->resource = text_hash(request->resource);
        const struct config_resource *r = &core->config->group[group].resource[resource];
        text_format(text, size,
                    "%s %s cannot be in maintenance by itself; use 'haven maintenance group %s on'",
                    config_resource_type_name(r->kind), r->name, request->group);
        return core_resource_can_restart_alone(r);
}

/* Returns true, with a message in `text`, for `haven start` on a failed group. That command only cancels
 * `haven stop`, so it cannot start a group that has failed. */
static bool is_start_of_failed_group(const struct core *core, const struct request *request, char *text,
                                     size_t size)
{
        int group = config_find_group(core->config, request->group);
        struct state_reason reason;

        if (request->type != REQUEST_START || group < 0 || core->config->group[group].everywhere ||
            cluster_group_status(core->cluster, (uint8_t)group, instant_now(), &reason) != GROUP_FAILED ||
            reason.code != CODE_MARKED_FAILED)
                return false;
        text_format(text, size, "cannot start %s: it %s", request->group, reason.text);
        return true;
}

/* Compares an operator's command with the replicated state. */

static bool flag_already_matches_command(bool is_on, span left, bool on,
                                         const struct cluster_command *command)
{
        return is_on == on && (!on || (left.us == 0 && command->duration.us == 0));
}

static bool is_group_command_noop(const struct assignment *a, const struct cluster_command *command)
{
        switch (command->type) {
        case COMMAND_MOVE:
                return command->node != NODE_NONE && a->move_target == command->node &&
                       a->owner == command->node;
        case COMMAND_STOP: return a->admin == GROUP_DISABLED;
        case COMMAND_START: return a->admin == GROUP_ENABLED;
        case COMMAND_CLEAR: return !a->lock[0] && !a->failed && a->move_target == NODE_NONE;
        case COMMAND_GROUP_MAINTENANCE_ON:
                return a->maintenance.resource == command->resource &&
                       flag_already_matches_command(a->maintenance.on, a->maintenance.remaining, true,
                                                    command);
        case COMMAND_GROUP_MAINTENANCE_OFF: return !a->maintenance.on;
        default: return false;
        }
}

static bool is_node_command_noop(const struct member *m, const struct cluster_command *command)
{
        switch (command->type) {
        case COMMAND_STANDBY:
        case COMMAND_ONLINE:
                return flag_already_matches_command(m->standby, m->standby_left,
                                                    command->type == COMMAND_STANDBY, command);
        case COMMAND_NODE_MAINTENANCE_ON:
        case COMMAND_NODE_MAINTENANCE_OFF:
                return flag_already_matches_command(m->maintenance.on, m->maintenance.remaining,
                                                    command->type == COMMAND_NODE_MAINTENANCE_ON, command);
        case COMMAND_CONFIRM_OFF: return m->fenced != 0 && m->fenced >= m->boot;
        default: return false;
        }
}

/* Returns true if the replicated state already matches what the command requests. A command that sets a time
 * limit always counts as a change. */
static bool core_command_is_noop(const struct document *d, const struct cluster_command *command)
{
        if (command->type == COMMAND_MAINTENANCE_ON || command->type == COMMAND_MAINTENANCE_OFF)
                return flag_already_matches_command(d->maintenance, d->maintenance_left,
                                                    command->type == COMMAND_MAINTENANCE_ON, command);
        if (command->group) {
                const struct assignment *a = document_find_group_const(d, command->group);
                return a && is_group_command_noop(a, command);
        }
        return command->node < d->member_count && is_node_command_noop(&d->member[command->node], command);
}

static void submit_command(struct core *core, const struct request *request, struct api_reply *reply)
{
        struct cluster_command o = {0};
        char text[320];

        if (!build_command(core, request, &o, text, sizeof(text))) {
                api_reply_send(reply, -ENOENT, text);
                return;
        }
        /* Tell the client if the command changes nothing. This can be determined only while this node holds a
         * lease. Without a lease, its copy of the replicated state may be outdated. */
        if (cluster_has_lease(core->cluster, instant_now()) &&
            core_command_is_noop(cluster_document(core->cluster), &o)) {
                if (is_start_of_failed_group(core, request, text, sizeof(text))) {
                        api_reply_error(reply, API_ERROR_NOT_ELIGIBLE, text);
                        return;
                }
                api_reply_mark_unchanged(reply);
        }
        for (size_t i = 0; i < CORE_PENDING_COMMANDS_MAX; i++) {
                if (core->pending[i].id)
                        continue;
                o.id = ++core->next_command_id;
                core->pending[i] =
                        (struct core_pending_command){.id = o.id, .reply = reply, .command = *request};
                core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_COMMAND, .command = o});
                return;
        }
        api_reply_send(reply, -EBUSY, cluster_command_error_text(COMMAND_ERR_BUSY));
}

/* Records in the event log which user gave an irreversible command, such as `haven fence`. `action` is the
 * text that follows the user's name. Each such command is recorded before it is carried out, and thus whether
 * or not it succeeds. `haven confirm-off` gets a second entry when it has succeeded. A request to move names
 * no user; the entry of the command itself does. */
static void log_irreversible_command(struct core *core, const struct request *request, const char *action)
{
        char text[160];

        text_format(text, sizeof(text), "%s %s", request->text[0] ? request->text : "an operator", action);
        core_log_event(core, "order", CODE_COMMAND_RECEIVED, request->node, 0, text);
}

static bool lacks_project(const struct core *core, const struct request *request)
{
        const struct problem_list *list = core_problems_get_list(core);

        for (const struct problem *p = list->item; p < list->item + list->count; p++)
                if (problem_is(p, &problem_compose_differs) && strcmp(p->group, request->group) == 0 &&
                    strcmp(p->node, request->node) == 0)
                        return true;
        return false;
}

/* Returns true if the group's promotable resources or compose projects were waiting for what a former owner has, and
 * may now run on the requested node without it. Placement then starts the group there. */
static bool accept_loss_of_resources(struct core *core, const struct request *request)
{
        int group = config_find_group(core->config, request->group),
            node = config_find_node(core->config, request->node);
        bool accepted = false;

        if (!request->accept_loss || group < 0 || node < 0)
                return false;
        const struct config_group *g = &core->config->group[group];
        if (!core_group_has_node(g, node) || core_node_state(core, node, instant_now()) != NODE_ONLINE)
                return false;
        for (size_t i = 0; i < g->resource_count; i++) {
                const char *name = g->resource[i].name;
                if (g->resource[i].kind == RESOURCE_COMPOSE &&
                    core_group_running_node(core, group, instant_now()) < 0)
                        accepted |= compose_accept_loss(&core_attribute_ops, core, name, request->node,
                                                        lacks_project(core, request));
                if (!config_as_ocf(&g->resource[i])->promotable)
                        continue;
                accepted |= ocf_replication_accept_loss(&core_attribute_ops, core, name, request->node);
                accepted |= last_primary_accept_loss(&core_attribute_ops, core, name, request->node);
        }
        return accepted;
}

static void handle_move(struct core *core, const struct request *request, struct api_reply *reply)
{
        struct request command = *request;

        if (accept_loss_of_resources(core, request)) {
                log_irreversible_command(core, request,
                                         "accepted the loss of the writes that the node lacks");
                /* Only that node is eligible now, but its refusal to be promoted has left a failure record. */
                command.type = REQUEST_CLEAR;
                command.node[0] = '\0';
        }
        submit_command(core, &command, reply);
}

void core_handle_command(void *user, const struct request *request, struct api_reply *reply)
{
        struct core *core = user;
        int error;

        if (core_missing_files_delay_command(core, request, reply))
                return;
        switch (request->type) {
        case REQUEST_RELOAD: core_reload(core, request->duration, reply); break;
        case REQUEST_RESTART:
                if (request->group[0])
                        core_restart_resource(core, request, reply);
                else
                        core_restart_daemon(core, reply);
                break;
        case REQUEST_DETACH: core_detach_command(core, reply); break;
        case REQUEST_CONFIRM:
                error = core_confirm_reload(core);
                api_reply_send(
                        reply, error,
                        error ? "no reload is waiting for confirmation; 'haven confirm' is needed only after 'haven reload --confirm'"
                              : "confirmed");
                break;
        case REQUEST_FENCE:
        case REQUEST_CONFIRM_OFF:
                log_irreversible_command(
                        core, request,
                        request->type == REQUEST_FENCE
                                ? "requested that the node be fenced"
                                : "ran 'haven confirm-off' to declare that the node is powered off");
                if (request->type == REQUEST_CONFIRM_OFF &&
                    config_find_node(core->config, request->node) >= 0)
                        core_arbiter_on_confirm_off(core, config_find_node(core->config, request->node));
                submit_command(core, request, reply);
                break;
        case REQUEST_CLEAR:
                core_problems_recheck(core);
                submit_command(core, request, reply);
                break;
        case REQUEST_MOVE: handle_move(core, request, reply); break;
        case REQUEST_STOP:
        case REQUEST_START:
        case REQUEST_UNLOCK:
        case REQUEST_STANDBY:
        case REQUEST_ONLINE:
        case REQUEST_MAINTENANCE: submit_command(core, request, reply); break;
        case REQUEST_TEST_ALERT:
        case REQUEST_ACK:
        case REQUEST_SILENCE:
        case REQUEST_DISABLE:
        case REQUEST_ENABLE: core_handle_monitoring_command(core, request, reply); break;
        case REQUEST_DATABASE: core_database_command(core, request, reply); break;
        case REQUEST_ADMIN: core_admin_handle_request(core, request, reply); break;
        case REQUEST_DRILL: core_handle_drill_command(core, request, reply); break;
        case REQUEST_DRAIN:
        case REQUEST_UNDRAIN: core_handle_drain_command(core, request, reply); break;
        /* Read-only requests never get here, because api/api.c answers them. */
        default: assert(!"a question is not an order");
        }
}

static bool has_online_node(const struct core *core, const struct config_group *g)
{
        for (size_t i = 0; i < g->node_count; i++)
                if (core_node_state(core, g->node[i], instant_now()) == NODE_ONLINE)
                        return true;
        return false;
}

/* Returns the first group that is not stopped on the node and that haven is not managing because of
 * maintenance mode. Returns -1 if there is none. */
static int find_maintenance_group_on_node(const struct core *core, int node)
{
        const struct document *d = cluster_document(core->cluster);

        for (uint64_t left = maintenance_suspended_groups(core->settings, d); left && node >= 0;
             left &= left - 1) {
                int group = __builtin_ctzll(left);
                if (core_group_state_on(core, group, node, instant_now()) != GROUP_STOPPED)
                        return group;
        }
        return -1;
}

/* Returns the first group that `haven stop` would have to stop, but cannot stop because of maintenance mode.
 * The result is `group` itself, a group that depends on it, or -1 if there is none. */
static int find_dependent_in_maintenance(const struct core *core, int group)
{
        const struct cluster_settings *s = core->settings;
        const struct document *d = cluster_document(core->cluster);
        uint64_t stopping = 1ULL << group, before = 0;

        while (stopping != before) {
                before = stopping;
                for (uint8_t g = 0; g < s->group_count; g++)
                        stopping |= (uint64_t)(((s->group[g].after | s->group[g].stop_with) & before) != 0)
                                    << g;
        }
        for (uint64_t left = stopping & maintenance_suspended_groups(s, d); left; left &= left - 1)
                if (!maintenance_was_never_managed(&s->group[__builtin_ctzll(left)], d))
                        return __builtin_ctzll(left);
        return -1;
}

/* Returns the response to a command that was recorded but has no effect yet because of maintenance. Returns
 * NULL for any other command. */
static const char *format_deferred_response(const struct core *core, const struct request *request,
                                            char *text, size_t size)
{
        int group = config_find_group(core->config, request->group);
        char why[CLUSTER_TEXT_SIZE];

        if (request->type == REQUEST_STANDBY)
                group = find_maintenance_group_on_node(core, config_find_node(core->config, request->node));
        else if (request->type == REQUEST_STOP && group >= 0)
                group = find_dependent_in_maintenance(core, group);
        else if (request->type != REQUEST_START && request->type != REQUEST_CLEAR &&
                 (request->type != REQUEST_MAINTENANCE || request->on))
                return nullptr;
        if (group < 0 || !core_maintenance_explain(core, group, why, sizeof(why)))
                return nullptr;
        text_format(text, size, "recorded, but not in full effect yet: %s", why);
        return text;
}

static const char *refused_maintenance_text(const struct request *request, enum command_error error,
                                            char *text, size_t size)
{
        if (error != COMMAND_ERR_NOT_POSSIBLE)
                return cluster_command_error_text(error);
        text_format(
                text, size,
                "group %s or another of its resources is in maintenance; to work on several resources, use 'haven maintenance group %s on', and end it with 'haven maintenance group %s off'",
                request->group, request->group, request->group);
        return text;
}

/* Returns the response to `haven standby`, which names the groups that have no online node left. A standby often
 * precedes a reboot, so the response also says if the quorum needs the node. */
static const char *format_standby_response(const struct core *core, const char *node, char *text, size_t size)
{
        const char *before = "done; no online node is left to run ";
        size_t used = 0;

        text_copy(text, size, cluster_command_error_text(COMMAND_OK));
        for (size_t i = 0; i < core->config->group_count; i++)
                if (!has_online_node(core, &core->config->group[i])) {
                        used += text_format(text + used, size - used, "%s%s", before,
                                            core->config->group[i].name);
                        before = ", ";
                }
        int index = config_find_node(core->config, node);
        if (used == 0 && index >= 0 && !core_has_quorum_without(core, (uint8_t)index, instant_now()))
                text_format(text, size, "done; keep havend running on %s, because the quorum needs its vote",
                            node);
        return text;
}

static const char *format_confirm_off_response(const struct core *core, const struct request *request,
                                               char *text, size_t size)
{
        char remedy[PROBLEM_TEXT_SIZE];
        size_t n = text_format(text, size, "%s is considered powered off until it sends a heartbeat again",
                               request->node);

        if (cluster_lost_quorum_remedy(core->cluster, remedy, sizeof(remedy)))
                text_format(text + n, size - n, "; there is still no quorum: %s", remedy);
        return text;
}

static const char *refused_move_text(const struct core *core, const struct request *request, char *text,
                                     size_t size)
{
        int group = config_find_group(core->config, request->group),
            node = config_find_node(core->config, request->node);
        uint8_t leader = cluster_leader(core->cluster);
        char why[CLUSTER_TEXT_SIZE];
        enum reason_code code = group < 0 || node < 0 ? CODE_ELIGIBLE
                                                      : cluster_eligibility(core->cluster, (uint8_t)group,
                                                                            (uint8_t)node, why, sizeof(why));

        if (group >= 0 && core_maintenance_explain(core, group, why, sizeof(why)))
                text_format(text, size, "cannot move the group: %s", why);
        else if (code == CODE_ELIGIBLE) /* Only the leader knows some obstacles, such as a primary's exit. */
                text_format(text, size, "cannot move %s%s%s now; see 'haven explain %s' on %s",
                            request->group, request->node[0] ? " to " : "", request->node, request->group,
                            leader == NODE_NONE ? "the leader" : core->config->node[leader].name);
        else if (code == CODE_MARKED_FAILED)
                text_format(text, size,
                            "cannot move %s to %s: %s; fix the cause and run 'haven clear %s' first",
                            request->group, request->node, why, request->group);
        else if (code == CODE_REPLICA_NEVER_PROMOTED &&
                 core->settings->group[group].promoted_by_move >> node & 1)
                text_format(
                        text, size,
                        "cannot move %s to %s: its asynchronous replica does not replicate from a running primary, or lags too much. If the primary is lost, add --accept-loss, which gives up the writes that this replica lacks",
                        request->group, request->node);
        else if (code == CODE_REPLICA_NEVER_PROMOTED)
                text_format(
                        text, size,
                        "cannot move %s to %s: %s; make it a normal replica in haven.conf and reload. If the primary is lost, you can instead add --accept-loss, which gives up the writes that this replica lacks",
                        request->group, request->node, why);
        else
                text_format(text, size, "cannot move %s to %s (%s); see 'haven explain %s'", request->group,
                            request->node, why, request->group);
        return text;
}

/* Returns the response to a completed command. The response to `haven clear` points out that the command may
 * move a healthy group. */
static const char *format_command_response(const struct core *core, const struct request *request,
                                           enum command_error error, char *text, size_t size)
{
        struct cluster_command command = {0};

        if (error == COMMAND_OK && format_deferred_response(core, request, text, size))
                return text;
        if (error == COMMAND_ERR_OUTAGE && build_command(core, request, &command, text, size) &&
            core_describe_refusal(core, planned_predict_command(core->cluster, &command), command.node, text,
                                  size))
                return text;
        if (request->type == REQUEST_MAINTENANCE && error != COMMAND_OK)
                return refused_maintenance_text(request, error, text, size);
        if (request->type == REQUEST_STANDBY && error == COMMAND_OK)
                return format_standby_response(core, request->node, text, size);
        if (request->type == REQUEST_CONFIRM_OFF && error == COMMAND_OK)
                return format_confirm_off_response(core, request, text, size);
        if (request->type == REQUEST_MOVE && error == COMMAND_ERR_NOT_POSSIBLE)
                return refused_move_text(core, request, text, size);
        if (request->type == REQUEST_UNLOCK && error == COMMAND_ERR_UNKNOWN_TARGET)
                return cluster_command_error_text(COMMAND_ERR_LOCK_NOT_HELD);
        if (request->type == REQUEST_UNLOCK && error == COMMAND_OK)
                return "done: the program that holds the lock was asked to exit";
        if (error != COMMAND_OK || request->type != REQUEST_CLEAR)
                return cluster_command_error_text(error);
        int group = config_find_group(core->config, request->group);
        bool stays = group >= 0 && (core->config->group[group].everywhere ||
                                    core->config->group[group].policy.failback == FAILBACK_MANUAL ||
                                    planned_is_pinned(core->cluster, (uint8_t)group));
        snprintf(text, size, "done: the failure records are cleared, so %s can run on all its nodes again%s",
                 request->group, stays ? "" : " and moves to its preferred node");
        return text;
}

static enum api_error to_api_error(const struct request *request, enum command_error error)
{
        switch (error) {
        case COMMAND_OK: return API_ERROR_NONE;
        case COMMAND_ERR_NO_LEADER: return API_ERROR_NO_LEADER;
        case COMMAND_ERR_UNKNOWN_TARGET:
                return request->type == REQUEST_UNLOCK ? API_ERROR_LOCK_NOT_HELD : API_ERROR_NOT_FOUND;
        case COMMAND_ERR_NOT_POSSIBLE: return API_ERROR_NOT_ELIGIBLE;
        case COMMAND_ERR_BUSY: return API_ERROR_BUSY;
        case COMMAND_ERR_NODE_ALIVE: return API_ERROR_NODE_ALIVE;
        case COMMAND_ERR_NO_FENCE_DEVICE: return API_ERROR_NO_FENCE_DEVICE;
        case COMMAND_ERR_SELF_FENCE: return API_ERROR_NODE_IS_LEADER;
        case COMMAND_ERR_NO_LOSS_TO_ACCEPT: return API_ERROR_NO_LOSS_TO_ACCEPT;
        case COMMAND_ERR_OLD_RELEASE: return API_ERROR_UPGRADE_REQUIRED;
        case COMMAND_ERR_NO_DATA: return API_ERROR_NO_DATA;
        case COMMAND_ERR_LOCK_NOT_HELD: return API_ERROR_LOCK_NOT_HELD;
        case COMMAND_ERR_OUTAGE: return API_ERROR_WOULD_STOP_GROUP;
        }
        /* An unknown error code comes from a leader that runs a newer release of haven. */
        return API_ERROR_UPGRADE_REQUIRED;
}

void core_on_command_done(struct core *core, const struct completed_command *done)
{
        for (size_t i = 0; i < CORE_PENDING_COMMANDS_MAX; i++) {
                if (core->pending[i].id != done->id)
                        continue;
                struct api_reply *reply = core->pending[i].reply;
                core->pending[i].id = 0;
                if (done->error == COMMAND_OK && core->pending[i].command.type == REQUEST_MAINTENANCE)
                        core_maintenance_record_reason(core, &core->pending[i].command);
                const struct request *request = &core->pending[i].command;
                if (done->error == COMMAND_OK && request->type == REQUEST_CONFIRM_OFF)
                        log_irreversible_command(core, request, "declared that the node is off");
                char buffer[OUTAGE_TEXT_SIZE];
                const char *text =
                        format_command_response(core, request, done->error, buffer, sizeof(buffer));
                if (done->error == COMMAND_OK)
                        api_reply_send(reply, 0, text);
                else
                        api_reply_error(reply, to_api_error(request, done->error), text);
                return;
        }
}
