/* Handles nodes that cannot write their state file. Such a node does not vote and does not count toward
 * commits (rule 33).
 *
 * The node keeps acknowledging its leader, because that needs no disk write. Leases are therefore renewed,
 * and running groups are not affected. A leader that cannot write is replaced by a node that can. It remains
 * the leader until its successor has saved its own vote, and indefinitely if no successor can be elected. */
#include "cluster/cluster_internal.h"

#include <errno.h>

#define RELIEVE_EVERY span_s(2) /* interval between attempts, which the arbiter or other nodes may refuse */

const char *disk_error_remedy(uint8_t error)
{
        return error == ENOSPC || error == EDQUOT
                       ? "you free space on the file system of its state directory (by default /var/lib/haven)"
                       : "its state directory (by default /var/lib/haven) is writable again";
}

const char *disk_error_text(uint8_t error)
{
        switch (error) {
        case ENOSPC: return "the disk is full";
        case EDQUOT: return "the disk quota is exceeded";
        case EROFS: return "the disk is read-only";
        case EIO: return "the disk reports an I/O error";
        case ETIMEDOUT: return "the disk does not respond";
        case EACCES:
        case EPERM: return "permission denied";
        default: return "an error occurred (see that node's log)";
        }
}

static uint8_t disk_error(const struct cluster *c, uint8_t node)
{
        return is_self(c, node) ? c->memory.error : c->peer[node].is.disk_error;
}

bool cannot_write(const struct cluster *c, uint8_t node)
{
        return disk_error(c, node) && (is_self(c, node) || peer_heard_within(c, node, c->timing.election));
}

bool forgoes_vote(const struct cluster *c, uint8_t node)
{
        const struct peer_facts *is = &c->peer[node].is;

        return cannot_write(c, node) && version_compare(is->newest, c->saved_version) <= 0 &&
               version_compare(is->committed, c->saved_version) <= 0;
}

void memory_saved(struct cluster *c, uint32_t serial)
{
        c->changed |= c->memory.error != 0;
        c->memory.error = 0;
        if (serial != c->save_serial)
                c->todo->save = true;
        if ((int32_t)(serial - c->saved_serial) <= 0)
                return; /* This state had already been saved. */
        c->saved_serial = serial;
        if (serial == c->writing.serial) {
                c->saved_term = c->writing.term;
                c->saved_vote = c->writing.vote;
                c->saved_version = c->writing.version;
                c->changed = true;
        }
}

void memory_failed(struct cluster *c, uint8_t error)
{
        c->changed |= c->memory.error != error;
        c->memory.error = error ? error : EIO;
        if (term_is_unsaid(c)) { /* The new term was neither saved nor sent, so roll it back. */
                c->state.term = c->saved_term;
                c->state.voted_for = c->saved_vote;
        }
        if (c->role == ROLE_CANDIDATE)
                step_down(c, "this node cannot write its election vote to its state directory");
}

instant relieve_due(const struct cluster *c)
{
        uint8_t leader = c->leader;

        if (leader == NODE_NONE || is_self(c, leader) || c->memory.error || !forgoes_vote(c, leader))
                return INSTANT_NEVER;
        return c->memory.relieve_due;
}

void relieve_begin(struct cluster *c)
{
        c->memory.relieving = instant_reached(c->now, relieve_due(c));
        c->memory.relieve_due = instant_add(
                c->now, span_add(RELIEVE_EVERY, span_times(c->timing.stagger, c->settings->self)));
}

bool term_is_unsaid(const struct cluster *c)
{
        return c->memory.relieving && c->campaign == BALLOT_VOTE && c->saved_term != c->state.term;
}

/* Logs that a node cannot write its state, or can again, once this has lasted for `dead`. Shorter errors are
 * not worth reporting, and by then a leader that cannot write has been replaced. A new error also schedules
 * the attempt to replace such a leader. */
static void tell(struct cluster *c, uint8_t node)
{
        uint8_t error = disk_error(c, node);
        struct disk_told *told = &c->memory.told[node];

        if (!peer_present(c, node) || (error != 0) == told->failed) {
                told->since = INSTANT_LONG_AGO;
                return;
        }
        if (told->since.us == 0) {
                told->since = c->now;
                if (error) /* Stagger by node index, so that the first node usually wins. */
                        c->memory.relieve_due =
                                instant_add(c->now, span_times(c->timing.stagger, c->settings->self));
        }
        if (!instant_reached(c->now, instant_add(told->since, c->timing.dead)))
                return;
        told->failed = error != 0;
        if (error)
                note(c, NOTE_DISK_DOWN, CODE_STATE_UNWRITABLE, node_name(c, node),
                     "node %s cannot write its state: %s; it cannot vote in leader elections until %s",
                     node_name(c, node), disk_error_text(error), disk_error_remedy(error));
        else
                note(c, NOTE_DISK_UP, CODE_STATE_WRITABLE, node_name(c, node),
                     "node %s can write its state again, and therefore votes in leader elections again",
                     node_name(c, node));
}

void memory_settle(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                tell(c, i);
}
