/* A claim is the 8-byte key with which haven-mount reserves a disk. The key identifies the node, and the
 * assignment of the group to that node. By comparing keys, a node that was declared failed and then resumes
 * can see that the group has since been assigned to another node. The fields of the key and their widths in
 * bits are:
 *
 *     cluster 16 | node 4 | term 20 | number in the term 24
 *
 * The term and the number together are the epoch, which identifies one assignment of the group
 * (docs/safety.md, 5). Each assignment has a higher epoch than all earlier ones, even after a reboot. The
 * term increases only with a leader election, so 20 bits are enough. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Converts the numbers "CLUSTER.NODE.TERM.N", which haven-core passes, to a key. Returns 0 if `text` has
 * another format. */
uint64_t claim_parse_key(const char *text);

enum claim_type {
        CLAIM_OURS,
        CLAIM_OLDER,   /* An outdated claim of this cluster, which may be preempted. */
        CLAIM_NEWER,   /* A newer claim of this cluster, so this node's claim is outdated. */
        CLAIM_FOREIGN, /* Not written by a node of this cluster. */
};
/* Classifies the key `other` relative to this node's key. */
enum claim_type claim_classify(uint64_t ours, uint64_t other);

/* Stores the name of the node that wrote `key` in `name`. `nodes` is the space-separated list of node names,
 * ordered by number. */
void claim_node_name(uint64_t key, const char *nodes, char *name, size_t size);
