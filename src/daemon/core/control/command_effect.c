/* Compares an operator's command with the replicated state. Used by command.c. */
#include "daemon/core/control/command_effect.h"

static bool flag_is_set_to(bool is_on, span left, bool on, const struct order *o)
{
        return is_on == on && (!on || (left.us == 0 && o->lasts.us == 0));
}

static bool group_order_is_in_effect(const struct assignment *a, const struct order *o)
{
        switch (o->kind) {
        case ORDER_MOVE: return o->node != NODE_NONE && a->wanted == o->node && a->owner == o->node;
        case ORDER_STOP: return a->admin == GROUP_DISABLED;
        case ORDER_START: return a->admin == GROUP_ENABLED;
        case ORDER_CLEAR: return !a->lock[0] && !a->failed && a->wanted == NODE_NONE;
        case ORDER_GROUP_MAINTENANCE_ON:
                return a->maintenance.resource == o->resource &&
                       flag_is_set_to(a->maintenance.on, a->maintenance.left, true, o);
        case ORDER_GROUP_MAINTENANCE_OFF: return !a->maintenance.on;
        default: return false;
        }
}

static bool node_order_is_in_effect(const struct member *m, const struct order *o)
{
        switch (o->kind) {
        case ORDER_STANDBY:
        case ORDER_ONLINE: return flag_is_set_to(m->standby, m->standby_left, o->kind == ORDER_STANDBY, o);
        case ORDER_NODE_MAINTENANCE_ON:
        case ORDER_NODE_MAINTENANCE_OFF:
                return flag_is_set_to(m->maintenance.on, m->maintenance.left,
                                      o->kind == ORDER_NODE_MAINTENANCE_ON, o);
        case ORDER_CONFIRM_OFF: return m->fenced != 0 && m->fenced >= m->boot;
        default: return false;
        }
}

bool order_is_in_effect(const struct document *d, const struct order *o)
{
        if (o->kind == ORDER_MAINTENANCE_ON || o->kind == ORDER_MAINTENANCE_OFF)
                return flag_is_set_to(d->maintenance, d->maintenance_left, o->kind == ORDER_MAINTENANCE_ON,
                                      o);
        if (o->group) {
                const struct assignment *a = document_group_const(d, o->group);
                return a && group_order_is_in_effect(a, o);
        }
        return o->node < d->member_count && node_order_is_in_effect(&d->member[o->node], o);
}
