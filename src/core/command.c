/* Operators' orders: names become indices, the brain carries them out, the end is told to who asked. */
#include "core/core.h"

#include "base/text.h"
#include "config/words.h"
#include "core/database.h"
#include "core/problems.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

static enum order_kind order_of(const struct request *r)
{
        switch (r->kind) {
        case REQUEST_MOVE: return r->accept_loss ? ORDER_ACCEPT : ORDER_MOVE;
        case REQUEST_STOP: return ORDER_STOP;
        case REQUEST_START: return ORDER_START;
        case REQUEST_CLEAR:
        case REQUEST_UNLOCK: return ORDER_CLEAR;
        case REQUEST_STANDBY: return ORDER_STANDBY;
        case REQUEST_ONLINE: return ORDER_ONLINE;
        case REQUEST_MAINTENANCE: return r->on ? ORDER_MAINTENANCE_ON : ORDER_MAINTENANCE_OFF;
        case REQUEST_FENCE: return ORDER_FENCE;
        case REQUEST_CONFIRM_OFF: return ORDER_CONFIRM_OFF;
        default: return ORDER_NONE;
        }
}

static void say_unknown(const struct core *core, const char *what, const char *name, const char *meant,
                        char *text, size_t size)
{
        snprintf(text, size, "there is no %s '%s' in %s%s%s%s", what, name, core->config->path,
                 meant ? ": did you mean " : "", meant ? meant : "", meant ? "?" : "");
}

int core_find_group(const struct core *core, const char *name, char *text, size_t size)
{
        const char *known[GROUPS_MAX];
        int group = config_find_group(core->config, name);

        if (group >= 0)
                return group;
        for (size_t i = 0; i < core->config->group_count; i++)
                known[i] = core->config->group[i].name;
        say_unknown(core, "group", name, nearest(name, known, core->config->group_count), text, size);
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
        int host = config_find_host(core->config, name); /* with its domain, as people call the machine */
        say_unknown(core, "node", name,
                    host >= 0 ? known[host] : nearest(name, known, core->config->node_count), text, size);
        return -ENOENT;
}

/* Who is in no file any more may still have to be said to be off. */
static int find_node(const struct core *core, const struct request *c, char *text, size_t size)
{
        const struct config *config = core->config;
        int node = core_find_node(core, c->node, text, size);

        for (size_t i = 0; node < 0 && c->kind == REQUEST_CONFIRM_OFF && i < config->node_count; i++)
                if (!config->node[i].name[0] && config->node[i].id == text_id(c->node))
                        node = (int)i;
        return node;
}

static bool fill(struct core *core, const struct request *c, struct order *o, char *text, size_t size)
{
        char lock[NAME_SIZE + 1];

        if (c->kind == REQUEST_UNLOCK) {
                snprintf(lock, sizeof(lock), "%c%s", LOCK_MARK, c->group);
                *o = (struct order){.kind = order_of(c), .group = text_id(lock), .node = NODE_NONE};
                return true;
        }
        int group = c->group[0] ? core_find_group(core, c->group, text, size) : -1;
        if (c->group[0] && group < 0)
                return false;
        int node = c->node[0] ? find_node(core, c, text, size) : -1;
        if (c->node[0] && node < 0)
                return false;
        o->kind = order_of(c);
        o->group = group < 0 ? 0 : core->config->group[group].id;
        o->node = node < 0 ? NODE_NONE : (uint8_t)node;
        o->lasts = c->lasts;
        return true;
}

static void give_order(struct core *core, const struct request *c, struct api_reply *reply)
{
        struct order o = {0};
        char text[320];

        if (!fill(core, c, &o, text, sizeof(text))) {
                api_reply_send(reply, -ENOENT, text);
                return;
        }
        for (size_t i = 0; i < CORE_ORDERS_MAX; i++) {
                if (core->order[i].id)
                        continue;
                o.id = ++core->next_order;
                core->order[i] = (struct core_order){.id = o.id, .reply = reply, .command = *c};
                core_event(core, &(struct cluster_event){.kind = CLUSTER_EV_ORDER, .order = o});
                return;
        }
        api_reply_send(reply, -EBUSY, order_error_text(ORDER_BUSY));
}

/* What cannot be taken back is on record with who wanted it, done or not. */
static void tell_who(struct core *core, const struct request *c, const char *action)
{
        char text[160];

        text_format(text, sizeof(text), "%s %s", c->text[0] ? c->text : "an unknown user", action);
        core_tell(core, "order", CODE_COMMAND_RECEIVED, c->node, 0, text);
}

void core_command(void *user, const struct request *c, struct api_reply *reply)
{
        struct core *core = user;
        int error;

        switch (c->kind) {
        case REQUEST_RELOAD: core_reload(core, c->lasts, reply); break;
        case REQUEST_RESTART: core_restart(core, reply); break;
        case REQUEST_CONFIRM:
                error = core_confirm(core);
                api_reply_send(
                        reply, error,
                        error ? "no reload is waiting for confirmation; 'haven confirm' is needed only after 'haven reload --confirm'"
                              : "confirmed");
                break;
        case REQUEST_FENCE:
        case REQUEST_CONFIRM_OFF:
                tell_who(core, c,
                         c->kind == REQUEST_FENCE
                                 ? "requested that the node be fenced"
                                 : "ran 'haven confirm-off' to declare that the node is powered off");
                if (c->kind == REQUEST_CONFIRM_OFF && config_find_node(core->config, c->node) >= 0)
                        core_arbiter_confirmed(core, config_find_node(core->config, c->node));
                give_order(core, c, reply);
                break;
        case REQUEST_CLEAR:
                core_problems_recheck(core);
                give_order(core, c, reply);
                break;
        case REQUEST_MOVE:
        case REQUEST_STOP:
        case REQUEST_START:
        case REQUEST_UNLOCK:
        case REQUEST_STANDBY:
        case REQUEST_ONLINE:
        case REQUEST_MAINTENANCE: give_order(core, c, reply); break;
        case REQUEST_ACK:
        case REQUEST_SILENCE:
        case REQUEST_DISABLE:
        case REQUEST_ENABLE: core_watch_order(core, c, reply); break;
        case REQUEST_DATABASE: core_database_command(core, c, reply); break;
        case REQUEST_DRILL: core_drill(core, c, reply); break;
        case REQUEST_DRAIN:
        case REQUEST_UNDRAIN: core_drain(core, c, reply); break;
        default: assert(!"a question is not an order"); /* api.c answers those */
        }
}

static bool has_place(const struct core *core, const struct config_group *g)
{
        char text[NOTE_TEXT];

        for (size_t i = 0; i < g->node_count; i++)
                if (cluster_node(core->brain, (uint8_t)g->node[i], instant_now(), text, sizeof(text)) ==
                    NODE_ONLINE)
                        return true;
        return false;
}

/* Whoever empties the last node of a group stops it, and may not have meant to. */
static const char *standby_text(const struct core *core, char *text, size_t size)
{
        const char *before = "done; no online node is left to run ";
        size_t used = 0;

        text_copy(text, size, order_error_text(ORDER_DONE));
        for (size_t i = 0; i < core->config->group_count; i++)
                if (!has_place(core, &core->config->group[i])) {
                        used += text_format(text + used, size - used, "%s%s", before,
                                            core->config->group[i].name);
                        before = ", ";
                }
        return text;
}

static const char *refused_move_text(const struct core *core, const struct request *c, char *text,
                                     size_t size)
{
        int group = config_find_group(core->config, c->group), node = config_find_node(core->config, c->node);
        char why[NOTE_TEXT];
        enum code code = group < 0 || node < 0 ? CODE_ELIGIBLE
                                               : cluster_eligibility(core->brain, (uint8_t)group,
                                                                     (uint8_t)node, why, sizeof(why));

        if (code == CODE_ELIGIBLE)
                text_format(text, size, "cannot move %s%s%s now; see 'haven explain %s'", c->group,
                            c->node[0] ? " to " : "", c->node, c->group);
        else if (code == CODE_MARKED_FAILED)
                text_format(text, size,
                            "cannot move %s to %s: %s; fix the cause and run 'haven clear %s' first",
                            c->group, c->node, why, c->group);
        else if (code == CODE_REPLICA_NEVER_PROMOTED)
                text_format(
                        text, size,
                        "cannot move %s to %s: %s; make it a normal replica in haven.conf and reload. If the primary is lost, you can instead add --accept-loss, which gives up the writes that this replica lacks",
                        c->group, c->node, why);
        else
                text_format(text, size, "cannot move %s to %s (%s); see 'haven explain %s'", c->group,
                            c->node, why, c->group);
        return text;
}

/* `clear` may move a group that is well: who forgives its failures is told so. */
static const char *order_text(const struct core *core, const struct request *c, enum order_error error,
                              char *text, size_t size)
{
        if (c->kind == REQUEST_STANDBY && error == ORDER_DONE)
                return standby_text(core, text, size);
        if (c->kind == REQUEST_MOVE && error == ORDER_NOT_POSSIBLE)
                return refused_move_text(core, c, text, size);
        if (c->kind == REQUEST_UNLOCK && error == ORDER_UNKNOWN)
                return order_error_text(ORDER_FREE);
        if (c->kind == REQUEST_UNLOCK && error == ORDER_DONE)
                return "done: the program that holds the lock was asked to exit";
        if (error != ORDER_DONE || c->kind != REQUEST_CLEAR)
                return order_error_text(error);
        int group = config_find_group(core->config, c->group);
        bool everywhere = group >= 0 && core->config->group[group].everywhere;
        snprintf(text, size, "done: the failure records are cleared, so %s can run on all its nodes again%s",
                 c->group, everywhere ? "" : " and moves to its preferred node");
        return text;
}

static enum api_error error_code(const struct request *c, enum order_error error)
{
        switch (error) {
        case ORDER_DONE: break;
        case ORDER_NO_LEADER: return API_ERROR_NO_LEADER;
        case ORDER_UNKNOWN: return c->kind == REQUEST_UNLOCK ? API_ERROR_LOCK_NOT_HELD : API_ERROR_NOT_FOUND;
        case ORDER_NOT_POSSIBLE: return API_ERROR_NOT_ELIGIBLE;
        case ORDER_BUSY: return API_ERROR_BUSY;
        case ORDER_ALIVE: return API_ERROR_NODE_ALIVE;
        case ORDER_NO_DEVICE: return API_ERROR_NO_FENCE_DEVICE;
        case ORDER_SELF: return API_ERROR_NODE_IS_LEADER;
        case ORDER_SERVED: return API_ERROR_NO_LOSS_TO_ACCEPT;
        case ORDER_EARLIER: return API_ERROR_UPGRADE_REQUIRED;
        case ORDER_NO_DATA: return API_ERROR_NO_DATA;
        case ORDER_FREE: return API_ERROR_LOCK_NOT_HELD;
        }
        return API_ERROR_NONE;
}

void core_order_done(struct core *core, const struct order_done *done)
{
        for (size_t i = 0; i < CORE_ORDERS_MAX; i++) {
                if (core->order[i].id != done->id)
                        continue;
                struct api_reply *reply = core->order[i].reply;
                core->order[i].id = 0;
                if (done->error == ORDER_DONE && core->order[i].command.kind == REQUEST_MAINTENANCE)
                        core_maintenance_ordered(core, &core->order[i].command);
                const struct request *c = &core->order[i].command;
                if (done->error == ORDER_DONE && c->kind == REQUEST_CONFIRM_OFF)
                        tell_who(core, c, "declared that the node is off");
                char buffer[NOTE_TEXT];
                const char *text = order_text(core, c, done->error, buffer, sizeof(buffer));
                if (done->error == ORDER_DONE)
                        api_reply_send(reply, 0, text);
                else
                        api_reply_refuse(reply, error_code(c, done->error), text);
                return;
        }
}
