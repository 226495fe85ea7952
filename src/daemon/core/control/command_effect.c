/* Compares an operator's command with the replicated state. Used by command.c. */
#include "daemon/core/control/command_effect.h"

static bool flag_already_matches_command(bool is_on, span left, bool on, const struct cluster_command *o)
{
        return is_on == on && (!on || (left.us == 0 && o->duration.us == 0));
}

static bool is_group_command_noop(const struct assignment *a, const struct cluster_command *o)
{
        switch (o->type) {
        case COMMAND_MOVE: return o->node != NODE_NONE && a->move_target == o->node && a->owner == o->node;
        case COMMAND_STOP: return a->admin == GROUP_DISABLED;
        case COMMAND_START: return a->admin == GROUP_ENABLED;
        case COMMAND_CLEAR: return !a->lock[0] && !a->failed && a->move_target == NODE_NONE;
        case COMMAND_GROUP_MAINTENANCE_ON:
                return a->maintenance.resource == o->resource &&
                       flag_already_matches_command(a->maintenance.on, a->maintenance.remaining, true, o);
        case COMMAND_GROUP_MAINTENANCE_OFF: return !a->maintenance.on;
        default: return false;
        }
}

static bool is_node_command_noop(const struct member *m, const struct cluster_command *o)
{
        switch (o->type) {
        case COMMAND_STANDBY:
        case COMMAND_ONLINE:
                return flag_already_matches_command(m->standby, m->standby_left, o->type == COMMAND_STANDBY,
                                                    o);
        case COMMAND_NODE_MAINTENANCE_ON:
        case COMMAND_NODE_MAINTENANCE_OFF:
                return flag_already_matches_command(m->maintenance.on, m->maintenance.remaining,
                                                    o->type == COMMAND_NODE_MAINTENANCE_ON, o);
        case COMMAND_CONFIRM_OFF: return m->fenced != 0 && m->fenced >= m->boot;
        default: return false;
        }
}

bool core_command_is_noop(const struct document *d, const struct cluster_command *o)
{
        if (o->type == COMMAND_MAINTENANCE_ON || o->type == COMMAND_MAINTENANCE_OFF)
                return flag_already_matches_command(d->maintenance, d->maintenance_left,
                                                    o->type == COMMAND_MAINTENANCE_ON, o);
        if (o->group) {
                const struct assignment *a = document_find_group_const(d, o->group);
                return a && is_group_command_noop(a, o);
        }
        return o->node < d->member_count && is_node_command_noop(&d->member[o->node], o);
}
