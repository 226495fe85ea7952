/* Handles nodes that cannot write their state file. Such a node does not vote and does not count toward
 * commits (rule 33).
 *
 * The node keeps acknowledging its leader, because that needs no disk write. Leases are therefore renewed,
 * and running groups are not affected. A leader that cannot write is replaced by a node that can. It remains
 * the leader until its successor has saved its own vote, and indefinitely if no successor can be elected. */
#include "cluster/cluster_internal.h"

#include <errno.h>

const char *cluster_disk_error_remedy(uint8_t error)
{
        return error == ENOSPC || error == EDQUOT
                       ? "you free space on the file system of its state directory (by default /var/lib/haven)"
                       : "its state directory (by default /var/lib/haven) is writable again";
}

const char *cluster_disk_error_text(uint8_t error)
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

static uint8_t node_disk_error(const struct cluster *c, uint8_t node)
{
        return is_self(c, node) ? c->persistence.error : c->peer[node].status.disk_error;
}

bool persistence_has_write_error(const struct cluster *c, uint8_t node)
{
        return node_disk_error(c, node) &&
               (is_self(c, node) || peer_heard_within(c, node, c->timing.election));
}

bool persistence_peer_forfeits_vote(const struct cluster *c, uint8_t node)
{
        const struct peer_status *is = &c->peer[node].status;

        return persistence_has_write_error(c, node) && version_compare(is->newest, c->saved_version) <= 0 &&
               version_compare(is->committed, c->saved_version) <= 0;
}

void persistence_on_saved(struct cluster *c, uint32_t serial)
{
        c->changed |= c->persistence.error != 0;
        c->persistence.error = 0;
        history_on_saved(c);
        if (serial != c->save_serial)
                c->output->save = true;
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

void persistence_on_save_failed(struct cluster *c, uint8_t error)
{
        c->changed |= c->persistence.error != error;
        c->persistence.error = error ? error : EIO;
        if (persistence_must_withhold_term(
                    c)) { /* The new term was neither saved nor sent, so roll it back. */
                c->state.term = c->saved_term;
                c->state.voted_for = c->saved_vote;
        }
        if (c->role == ROLE_CANDIDATE)
                election_step_down(c, "this node cannot write its election vote to its state directory");
}

bool persistence_must_withhold_term(const struct cluster *c)
{
        return c->replacing_leader && c->campaign == BALLOT_VOTE && c->saved_term != c->state.term;
}

/* Logs that a node cannot write its state, or can again, once this has lasted for the failure timeout.
 * Shorter errors are not worth reporting, and by then a leader that cannot write has been replaced. A new
 * error also schedules the attempt to replace such a leader. */
static void log_disk_state_change(struct cluster *c, uint8_t node)
{
        uint8_t error = node_disk_error(c, node);
        struct logged_disk_state *logged = &c->persistence.logged[node];

        if (!peer_is_online(c, node) || (error != 0) == logged->failed) {
                logged->since = INSTANT_LONG_AGO;
                return;
        }
        if (logged->since.us == 0) {
                logged->since = c->now;
                /* Stagger the candidacies by node index, so that the first node usually wins the election. */
                if (error)
                        c->replace_leader_due =
                                instant_add(c->now, span_multiply(c->timing.stagger, c->settings->self));
        }
        if (!instant_reached(c->now, instant_add(logged->since, c->timing.dead)))
                return;
        logged->failed = error != 0;
        if (error)
                cluster_log(c, EVENT_DISK_DOWN, CODE_STATE_UNWRITABLE, cluster_node_name(c, node),
                            "node %s cannot write its state: %s; it cannot vote in leader elections until %s",
                            cluster_node_name(c, node), cluster_disk_error_text(error),
                            cluster_disk_error_remedy(error));
        else
                cluster_log(
                        c, EVENT_DISK_UP, CODE_STATE_WRITABLE, cluster_node_name(c, node),
                        "node %s can write its state again, and therefore votes in leader elections again",
                        cluster_node_name(c, node));
}

void persistence_log_write_errors(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                log_disk_state_change(c, i);
}
