/* Limits what haven does about a failure, because each restart and each move is an outage (rule 52).
 *
 * An owner *holds* a failed group if it keeps the group's storage running, and retries only the failed resource.
 * The owner then reports OWNERSHIP_FAILED with `start_failed`. */
#pragma once

#include "cluster/cluster_internal.h"

static inline bool group_report_is_held(const struct group_report *h)
{
        return h->state == OWNERSHIP_FAILED && h->start_failed;
}

/* Returns the owner if it holds the failed group, and otherwise NODE_NONE. */
uint8_t remedy_holding_node(const struct cluster *c, uint8_t g);
/* Returns whether a held group should be moved to the node, although it has failed there. */
bool remedy_is_worth_trying(const struct cluster *c, uint8_t g, uint8_t node);
/* Notes what has happened to the nodes with a failure record. Runs on every node, for the next leader. */
void remedy_track_failed_nodes(struct cluster *c, uint8_t g);
