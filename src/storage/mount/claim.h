/* A claim is the 8-byte key with which haven-mount reserves a disk. The key identifies the node, and the
 * assignment of the group to that node. By comparing keys, a node that was declared failed and then resumes
 * can see that the group has since been assigned to another node. The fields of the key and their widths in
 * bits are:
 *
 *     cluster 16 | node 4 | term 20 | number in the term 24
 *
 * The term and the number together are the epoch, which identifies one assignment of the group
 * (docs/internals/safety.md, 5). Each assignment has a higher epoch than all earlier ones, even after a
 * reboot. The term increases only with a leader election, so 20 bits are enough. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Converts the string "CLUSTER.NODE.TERM.N" from haven-core to the 8-byte key that is used to reserve the
 * disk. Returns 0 if `text` has another format. */
uint64_t claim_parse_key(const char *text);

enum claim_type {
        CLAIM_OURS,
        CLAIM_OLDER, /* A key of this cluster from an earlier assignment of the group. It may be preempted. */
        /* A key of this cluster from a later assignment of the group, so this node's key is outdated. */
        CLAIM_NEWER,
        CLAIM_FOREIGN, /* Not written by a node of this cluster. */
};
/* Determines whether the reservation key `other`, which was found on the disk, is this node's key, older,
 * newer, or from another cluster. */
enum claim_type claim_classify(uint64_t ours, uint64_t other);

/* Stores the name of the node that wrote `key` in `name`. `nodes` is the space-separated list of node names,
 * ordered by number. */
void claim_node_name(uint64_t key, const char *nodes, char *name, size_t size);
