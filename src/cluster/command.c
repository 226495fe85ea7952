/* Handles operator commands. A command can be given on any node. The leader applies it, and the result is
 * reported when a quorum has stored the change. */
#include "cluster/cluster_internal.h"
#include "cluster/groups/policies.h"
#include "cluster/placement/planned.h"

#define COMMAND_TIMEOUT_S 5 /* seconds to wait for a leader and its reply */

static void complete_command(struct cluster *c, uint8_t i, enum command_error error)
{
        struct cluster_output *output = c->output;

        if (output->completed_count == CLUSTER_PENDING_COMMANDS_MAX)
                return; /* The output of this step is full, so the result is reported in a later step. */
        output->completed[output->completed_count++] =
                (struct completed_command){.id = c->command[i].id, .error = error};
        c->command_applied = c->command_predicted = false;
        for (uint8_t j = i; j + 1 < c->command_count; j++) {
                c->command[j] = c->command[j + 1];
                c->command_deadline[j] = c->command_deadline[j + 1];
        }
        c->command_count--;
}

void cluster_enqueue_command(struct cluster *c, const struct cluster_command *order)
{
        if (c->command_count == CLUSTER_PENDING_COMMANDS_MAX) {
                c->output->completed[c->output->completed_count++] =
                        (struct completed_command){.id = order->id, .error = COMMAND_ERR_BUSY};
                return;
        }
        c->command[c->command_count] = *order;
        c->command_deadline[c->command_count++] = instant_add(c->now, span_s(COMMAND_TIMEOUT_S));
        c->changed = true;
}

/* Returns whether the group and all groups that are colocated with it can run on the node without displacing
 * another group. With `after_handover`, the node may first have to be given the synchronous role. */
static bool can_colocated_groups_run_on(const struct cluster *c, uint8_t g, uint8_t node, bool after_handover)
{
        struct placement_query q;
        struct placement p[CLUSTER_GROUPS_MAX];
        uint64_t others = 0;

        placement_build_query(c, &q);
        placement_compute(&q, p);
        if (after_handover)
                handover_assume_candidates_in_sync(c, &q, node);
        uint64_t unit = placement_colocated_groups(&q, g);
        for (uint8_t i = 0; i < c->settings->group_count; i++)
                others |= p[i].to == node ? 1ULL << i : 0;
        return placement_is_move_target(&q, unit, node) &&
               placement_groups_fit_on_node(&q, unit, others & ~unit, node, nullptr);
}

/* Chooses the target for a move that names no node: the most preferred node that can run the group and is not
 * its owner. */
static uint8_t choose_move_target(const struct cluster *c, uint8_t g, uint8_t owner)
{
        const struct cluster_group *group = &c->settings->group[g];

        for (uint8_t i = 0; i < group->node_count; i++)
                if (group->node[i] != owner && can_colocated_groups_run_on(c, g, group->node[i], false))
                        return group->node[i];
        return NODE_NONE;
}

uint8_t command_resolve_move_target(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct assignment *a = group_assignment(c, g);
        uint8_t to = node != NODE_NONE ? node : choose_move_target(c, g, a ? a->owner : NODE_NONE);

        if (!a || to >= c->settings->node_count || c->settings->group[g].everywhere ||
            maintenance_is_suspended(c, g) || !can_colocated_groups_run_on(c, g, to, true))
                return NODE_NONE;
        return to;
}

static enum command_error apply_move(struct cluster *c, uint8_t g, uint8_t node)
{
        uint8_t to = command_resolve_move_target(c, g, node);

        if (to == NODE_NONE)
                return COMMAND_ERR_NOT_POSSIBLE;
        leader_begin_move(c, g, to);
        return COMMAND_OK;
}

static enum command_error apply_accept_loss(struct cluster *c, uint8_t g, uint8_t node)
{
        enum command_error error = replication_accept_data_loss(c, g, node);

        if (error == COMMAND_OK)
                leader_set_move_target(c, g, node);
        return error;
}

static enum command_error apply_group_command(struct cluster *c, const struct cluster_command *command)
{
        int g = cluster_group_index(c, command->group);

        if (g < 0 || !document_find_group(&c->state.document, command->group))
                return COMMAND_ERR_UNKNOWN_TARGET;
        if (is_lock(c, (uint8_t)g))
                return command->type == COMMAND_CLEAR ? lock_revoke(c, (uint8_t)g)
                                                      : COMMAND_ERR_UNKNOWN_TARGET;
        if (command->type == COMMAND_MOVE)
                return apply_move(c, (uint8_t)g, command->node);
        if (command->type == COMMAND_ACCEPT_LOSS)
                return apply_accept_loss(c, (uint8_t)g, command->node);
        struct assignment *a = document_find_group(document_edit(c), command->group);
        switch (command->type) {
        case COMMAND_STOP: a->admin = GROUP_DISABLED; break;
        case COMMAND_START: a->admin = GROUP_ENABLED; break;
        default: /* COMMAND_CLEAR */
                a->failed = 0;
                leader_set_move_target(c, (uint8_t)g, NODE_NONE);
                failure_policy_unblock_group(c, (uint8_t)g);
                a->repair = 0;
                if (c->settings->group[g].everywhere)
                        everywhere_renew_epoch(c, (uint8_t)g);
                c->tracking[g].refused_until = INSTANT_LONG_AGO;
                break;
        }
        return COMMAND_OK;
}

static enum command_error apply_node_command(struct cluster *c, const struct cluster_command *command)
{
        if (command->node >= c->settings->node_count)
                return COMMAND_ERR_UNKNOWN_TARGET;
        struct member *m = &document_edit(c)->member[command->node];
        m->standby = command->type == COMMAND_STANDBY;
        m->standby_left = m->standby ? command->duration : SPAN_ZERO;
        c->standby_since[command->node] = c->now;
        cluster_log(c, EVENT_COMMAND, m->standby ? CODE_STANDBY_STARTED : CODE_STANDBY_ENDED,
                    cluster_node_name(c, command->node), "%s",
                    m->standby ? "put in standby by an operator; its groups move to other nodes"
                               : "brought online by an operator");
        return COMMAND_OK;
}

static enum command_error apply_maintenance(struct cluster *c, const struct cluster_command *command)
{
        struct document *d = document_edit(c);

        d->maintenance = command->type == COMMAND_MAINTENANCE_ON;
        d->maintenance_left = d->maintenance ? command->duration : SPAN_ZERO;
        c->maintenance_since = c->now;
        return COMMAND_OK;
}

static enum command_error apply_command(struct cluster *c, const struct cluster_command *command)
{
        /* The sender has made the same prediction, but did not know of simultaneous commands on other nodes. */
        struct planned_obstacle obstacle =
                command->checked ? planned_predict_command(c, command) : (struct planned_obstacle){0};

        if (obstacle.groups && !obstacle.temporary)
                return COMMAND_ERR_OUTAGE;
        switch (command->type) {
        case COMMAND_MOVE:
        case COMMAND_STOP:
        case COMMAND_START:
        case COMMAND_CLEAR:
        case COMMAND_ACCEPT_LOSS: return apply_group_command(c, command);
        case COMMAND_STANDBY:
        case COMMAND_ONLINE: return apply_node_command(c, command);
        case COMMAND_MAINTENANCE_ON:
        case COMMAND_MAINTENANCE_OFF: return apply_maintenance(c, command);
        case COMMAND_GROUP_MAINTENANCE_ON:
        case COMMAND_GROUP_MAINTENANCE_OFF:
        case COMMAND_NODE_MAINTENANCE_ON:
        case COMMAND_NODE_MAINTENANCE_OFF: return maintenance_apply_command(c, command);
        case COMMAND_FENCE:
        case COMMAND_CONFIRM_OFF: return fencing_apply_command(c, command);
        case COMMAND_NONE: return COMMAND_ERR_UNKNOWN_TARGET;
        }
        return COMMAND_ERR_UNKNOWN_TARGET;
}

static bool can_apply_command(const struct cluster *c)
{
        return cluster_is_leader_with_lease(c) &&
               (c->edited || version_equal(c->committed.version, c->state.document.version));
}

/* Resigns if the command is to fence this leader, because a leader cannot fence itself. It sends no reply, so
 * the sender repeats the command to the next leader. */
static bool resign_to_be_fenced(struct cluster *c, uint8_t from, const struct cluster_command *command)
{
        if (command->type != COMMAND_FENCE || !is_self(c, command->node) ||
            !(c->settings->fenceable & 1ULL << command->node) || !is_voter(c, from) ||
            !peer_is_valid_voter(c, from) || c->peer[from].status.leaving)
                return false;
        election_step_down(c, "an operator requested that this node be fenced");
        c->resigned = true;
        return true;
}

void cluster_receive_command(struct cluster *c, uint8_t from, const struct message *m)
{
        struct peer *p = &c->peer[from];

        if (m->result.id && c->command_count && c->command[0].id == m->result.id)
                complete_command(c, 0, (enum command_error)m->result.error);
        /* The sender repeats its command until it gets the result, so apply each ID only once. */
        if (m->command.type == COMMAND_NONE || m->command.id == p->result.id || !can_apply_command(c))
                return;
        if (resign_to_be_fenced(c, from, &m->command))
                return;
        p->result = (struct cluster_command_result){.id = m->command.id,
                                                    .error = (int8_t)apply_command(c, &m->command)};
        p->result_due = c->state.document.version;
        p->send_pending = true;
}

/* Applies and completes the oldest command of this node's operators, if this node is the leader. */
static void process_local_command(struct cluster *c)
{
        if (c->role != ROLE_LEADER) {
                /* If this node applied the command as the leader, the next leader may lack the change. Treat
                 * the command as not applied, so that it is sent again. */
                c->command_applied = false;
                return;
        }
        if (!c->command_applied && can_apply_command(c)) {
                enum command_error error = apply_command(c, &c->command[0]);
                if (error != COMMAND_OK) {
                        complete_command(c, 0, error);
                        return;
                }
                c->command_applied = true;
                c->command_version = c->state.document.version;
        }
        if (c->command_applied && version_compare(c->committed.version, c->command_version) >= 0)
                complete_command(c, 0, COMMAND_OK);
}

static void renew_command_deadlines(struct cluster *c)
{
        for (uint8_t i = 0; i < c->command_count; i++)
                c->command_deadline[i] = instant_add(c->now, span_s(COMMAND_TIMEOUT_S));
}

bool command_is_ready(const struct cluster *c)
{
        return c->command_count && (!c->command[0].checked || c->command_predicted);
}

/* A replica shows as synchronous a moment before it has marked its data, and can be promoted (replication rule K7). */
static bool is_move_to_unmarked_replica(const struct cluster *c, const struct cluster_command *command)
{
        int g = command->type == COMMAND_MOVE ? cluster_group_index(c, command->group) : -1;
        const struct assignment *a = g < 0 ? nullptr : group_assignment(c, (uint8_t)g);

        if (!a || command_resolve_move_target(c, (uint8_t)g, command->node) != NODE_NONE)
                return false;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (a->sync_set & node_bit(i) && (command->node == i || command->node == NODE_NONE) &&
                    eligibility_of_node(c, (uint8_t)g, i) == ELIGIBILITY_OUT_OF_SYNC)
                        return true;
        return false;
}

/* Holds a checked command back while its obstacle may end, and refuses it if the obstacle remains. This happens
 * on the sender, so that a refused command never reaches the leader. */
static void predict_oldest_command(struct cluster *c)
{
        if (!cluster_has_lease(c, c->now))
                return;
        struct planned_obstacle obstacle = planned_predict_command(c, &c->command[0]);
        if (((obstacle.groups && obstacle.temporary) || is_move_to_unmarked_replica(c, &c->command[0])) &&
            instant_before(c->now, c->command_deadline[0]))
                return;
        renew_command_deadlines(c);
        c->changed = true;
        if (obstacle.groups)
                complete_command(c, 0, COMMAND_ERR_OUTAGE);
        else
                c->command_predicted = true;
}

static void expire_oldest_command(struct cluster *c)
{
        enum command_error error;

        if (forced_quorum_confirm_off(c, &c->command[0], &error))
                renew_command_deadlines(c);
        else
                complete_command(c, 0, error);
}

void cluster_process_commands(struct cluster *c)
{
        forced_quorum_update(c);
        if (c->command_count && !command_is_ready(c))
                predict_oldest_command(c);
        if (command_is_ready(c))
                process_local_command(c);
        while (c->command_count && instant_reached(c->now, c->command_deadline[0]) &&
               c->output->completed_count < CLUSTER_PENDING_COMMANDS_MAX)
                expire_oldest_command(c);
}
