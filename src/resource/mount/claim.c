/* Builds and compares the keys that haven-mount uses for SCSI reservations and disk heartbeats. */
#include "resource/mount/claim.h"

#include "base/text.h"

#include <stdio.h>
#include <string.h>

#define NODE_SHIFT        44
#define CLUSTER_SHIFT     48
#define EPOCH_MASK        ((1ULL << NODE_SHIFT) - 1)
#define EPOCH_NUMBER_BITS 24
/* An epoch consists of a term and a number. This many low bits of the number hold the index of the leader
 * that issued the epoch (leader_next_epoch()). The reservation key omits these bits, because all epochs of a
 * term normally come from one leader. */
#define LEADER_INDEX_BITS 6

uint64_t claim_parse_key(const char *text)
{
        unsigned cluster, node, term, n;

        if (sscanf(text, "%u.%u.%u.%u", &cluster, &node, &term, &n) != 4)
                return 0;
        uint64_t head = (cluster ^ cluster >> 16) & 0xffff;
        return (head ? head : 1) << CLUSTER_SHIFT | (uint64_t)(node & 0xf) << NODE_SHIFT |
               (uint64_t)(term & 0xfffff) << EPOCH_NUMBER_BITS | (n >> LEADER_INDEX_BITS & 0xffffff);
}

enum claim_type claim_classify(uint64_t ours, uint64_t other)
{
        if (other == ours)
                return CLAIM_OURS;
        if (other >> CLUSTER_SHIFT != ours >> CLUSTER_SHIFT)
                return CLAIM_FOREIGN;
        return (other & EPOCH_MASK) < (ours & EPOCH_MASK) ? CLAIM_OLDER : CLAIM_NEWER;
}

void claim_node_name(uint64_t key, const char *nodes, char *name, size_t size)
{
        const char *at = nodes;

        for (unsigned i = key >> NODE_SHIFT & 0xf; i > 0 && *at; i--) {
                at += strcspn(at, " ");
                at += *at == ' ';
        }
        text_format(name, size, "%.*s", (int)strcspn(at, " "), at);
        if (!name[0])
                text_copy(name, size, "another node");
}
