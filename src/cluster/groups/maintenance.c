/* Maintenance of one group, resource or node (maintenance.h): its effect on groups, its commands and its
 * status. */
#include "cluster/groups/maintenance.h"

#include "base/text.h"
#include "cluster/cluster_internal.h"

static bool is_in_maintenance(const struct cluster_group *group, const struct assignment *a)
{
        return a ? a->maintenance.on && a->maintenance.resource == 0
                 : group->policy.initial_state == INITIAL_MAINTENANCE;
}

static bool is_assigned_to_a_node(const struct assignment *a)
{
        return a && (a->owner != NODE_NONE || a->from != NODE_NONE);
}

/* Returns the group's node if that node is in maintenance, or NODE_NONE. The source of a switchover counts
 * until it has stopped the group, because the target may still decline. */
static uint8_t node_in_maintenance(const struct document *d, const struct assignment *a)
{
        if (a->owner != NODE_NONE && member_is_unmanaged(&d->member[a->owner]))
                return a->owner;
        return a->from != NODE_NONE && member_is_unmanaged(&d->member[a->from]) ? a->from : NODE_NONE;
}

struct suspension maintenance_suspension_cause(const struct cluster_settings *s, const struct document *d,
                                               uint8_t g)
{
        struct suspension found = {SUSPENSION_NONE, 0};

        if (s->group[g].lock)
                return found;
        if (is_in_maintenance(&s->group[g], document_find_group_hinted(d, s->group[g].id, g)))
                return (struct suspension){SUSPENSION_GROUP, g};
        for (uint64_t left = s->group[g].with | 1ULL << g; left; left &= left - 1) {
                uint8_t other = (uint8_t)__builtin_ctzll(left);
                const struct assignment *a = document_find_group_hinted(d, s->group[other].id, other);
                if (!is_assigned_to_a_node(a))
                        continue;
                if (is_in_maintenance(&s->group[other], a))
                        return (struct suspension){SUSPENSION_GROUP, other};
                uint8_t node = node_in_maintenance(d, a);
                if (node != NODE_NONE)
                        found = (struct suspension){
                                d->member[node].maintenance.on ? SUSPENSION_NODE : SUSPENSION_DETACHED, node};
        }
        return found;
}

uint64_t maintenance_suspended_groups(const struct cluster_settings *s, const struct document *d)
{
        uint64_t groups = 0;

        for (uint8_t g = 0; g < s->group_count; g++)
                groups |= (uint64_t)(maintenance_suspension_cause(s, d, g).cause != SUSPENSION_NONE) << g;
        return groups;
}

bool maintenance_was_never_managed(const struct cluster_group *group, const struct document *d)
{
        const struct assignment *a = document_find_group_const(d, group->id);

        return is_in_maintenance(group, a) && (!a || epoch_is_none(a->epoch));
}

struct assignment *maintenance_add_group(struct document *d, const struct cluster_group *group)
{
        struct assignment *a = document_find_group(d, group->id);

        if (a || !(a = document_add_group(d, group->id)))
                return a;
        a->admin = group->policy.initial_state == INITIAL_STOPPED ? GROUP_DISABLED : GROUP_ENABLED;
        a->maintenance.on = group->policy.initial_state == INITIAL_MAINTENANCE;
        return a;
}

bool maintenance_any_active(const struct document *d)
{
        bool any = false;

        for (uint8_t i = 0; i < d->member_count; i++)
                any |= member_is_unmanaged(&d->member[i]);
        for (uint8_t g = 0; g < d->group_count; g++)
                any |= d->group[g].maintenance.on;
        return any;
}

/* --- This node --- */

bool maintenance_is_suspended(const struct cluster *c, uint8_t g)
{
        return maintenance_suspension_cause(c->settings, &c->state.document, g).cause != SUSPENSION_NONE;
}

bool maintenance_is_unmanaged_on(const struct cluster *c, uint8_t g, uint8_t node)
{
        return c->state.document.maintenance || member_is_unmanaged(&c->state.document.member[node]) ||
               maintenance_is_suspended(c, g);
}

bool maintenance_must_stop_group(const struct cluster *c, uint8_t g)
{
        return c->leaving &&
               (c->state.document.maintenance ||
                (maintenance_is_suspended(c, g) && !start_order_has_active_dependent(c, g, true)));
}

/* Returns the initial state of a group that haven-core sees for the first time since havend started. This is
 * OWNERSHIP_STOPPING, so that leftover resources are stopped, unless haven has never managed the group. A
 * node without a valid state file cannot know whether it has run the group, so it always stops the
 * resources. */
struct group_ownership ownership_initial_state(const struct cluster *c, const struct cluster_group *group)
{
        if (c->valid && maintenance_was_never_managed(group, &c->state.document))
                return (struct group_ownership){.unmanaged_on_disk = true};
        return (struct group_ownership){.state = OWNERSHIP_STOPPING, .stop_pending = true};
}

/* Tracks whether the state file on disk still says that haven has never managed the group. While it does, the
 * group must not start here. After a crash, ownership_initial_state() would trust that file and leave the
 * group's resources running. */
void maintenance_track_never_managed(struct cluster *c, uint8_t g)
{
        struct group_ownership *ownership = &c->ownership[g];

        if (maintenance_was_never_managed(&c->settings->group[g], &c->state.document))
                ownership->unmanaged_on_disk = true;
        else if (ownership->unmanaged_on_disk)
                ownership->unmanaged_on_disk =
                        version_compare(c->saved_version, c->state.document.version) < 0;
}

/* --- Commands --- */

static struct maintenance maintenance_from_command(const struct cluster_command *command)
{
        return (struct maintenance){
                .on = true, .resource = command->resource, .remaining = command->duration};
}

static enum command_error apply_node_command(struct cluster *c, const struct cluster_command *command)
{
        bool on = command->type == COMMAND_NODE_MAINTENANCE_ON;

        if (command->node >= c->settings->node_count || command->resource != 0)
                return COMMAND_ERR_UNKNOWN_TARGET;
        document_edit(c)->member[command->node].maintenance =
                on ? maintenance_from_command(command) : (struct maintenance){0};
        c->node_maintenance_since[command->node] = c->now;
        return COMMAND_OK;
}

/* Starts or ends the maintenance of a group or of one of its resources. A command for the whole group
 * replaces the maintenance of a single resource. A command for one resource is refused while the whole group
 * or another resource is in maintenance. */
static enum command_error apply_group_command(struct cluster *c, const struct cluster_command *command)
{
        struct assignment *a = document_find_group(&c->state.document, command->group);
        bool on = command->type == COMMAND_GROUP_MAINTENANCE_ON;
        int g = cluster_group_index(c, command->group);

        if (g < 0 || is_lock(c, (uint8_t)g))
                return COMMAND_ERR_UNKNOWN_TARGET;
        if (a && command->resource != 0 && a->maintenance.on && a->maintenance.resource != command->resource)
                return COMMAND_ERR_NOT_POSSIBLE;
        if (!leader_find_or_add_group(c, (uint8_t)g))
                return COMMAND_ERR_UNKNOWN_TARGET;
        a = document_find_group(document_edit(c), command->group);
        a->maintenance = on ? maintenance_from_command(command) : (struct maintenance){0};
        c->tracking[g].maintenance_since = c->now;
        return COMMAND_OK;
}

enum command_error maintenance_apply_command(struct cluster *c, const struct cluster_command *command)
{
        bool node =
                command->type == COMMAND_NODE_MAINTENANCE_ON || command->type == COMMAND_NODE_MAINTENANCE_OFF;

        return node ? apply_node_command(c, command) : apply_group_command(c, command);
}

/* --- Status --- */

static enum group_state state_with_reason(struct state_reason *r, enum group_state state,
                                          enum reason_code code, const char *before, const char *node,
                                          const char *after)
{
        state_reason_set(r, code, "%s%s%s", before, node, after);
        return state;
}

enum group_state maintenance_adjust_status(const struct cluster *c, uint8_t g, enum group_state state,
                                           struct state_reason *r)
{
        const struct assignment *a = group_assignment(c, g);

        if (!maintenance_is_suspended(c, g))
                return state;
        if (maintenance_was_never_managed(&c->settings->group[g], &c->state.document))
                return state_with_reason(
                        r, GROUP_STOPPED, CODE_IN_MAINTENANCE, "", "",
                        "haven has never started it, and leaves alone any resources that are running");
        if (!a || c->settings->group[g].everywhere)
                return state;
        if (a->owner == NODE_NONE)
                return state != GROUP_STOPPED || r->code == CODE_STOPPED_BY_OPERATOR
                               ? state
                               : state_with_reason(r, state, CODE_IN_MAINTENANCE, "", "",
                                                   "does not start before maintenance ends");
        if (r->code == CODE_OWNER_UNREACHABLE)
                return state_with_reason(
                        r, GROUP_BLOCKED, CODE_RECOVERY_SUSPENDED, "", cluster_node_name(c, a->owner),
                        " is offline, and the group does not fail over before maintenance ends");
        if (state == GROUP_STARTING && peer_has_released(c, a->owner, g, a->owner_boot, a->epoch))
                return state_with_reason(r, GROUP_STOPPED, CODE_RECOVERY_SUSPENDED, "has stopped on ",
                                         cluster_node_name(c, a->owner),
                                         ", and does not start again before maintenance ends");
        return state;
}
