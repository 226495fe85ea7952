/* A list of problems: the report of one node, or the union of the reports of all nodes. */
#pragma once

#include "problem/problem.h"

#include <stddef.h>

#define PROBLEM_REPORT_MAX   128 /* maximum number of problems in the report of one node */
#define PROBLEM_REPORT_BYTES ((size_t)PROBLEM_REPORT_MAX * 1024)

/* All zero is the empty list. */
struct problem_list {
        size_t count, capacity;
        struct problem *item;
};

/* Frees the items and leaves the empty list. */
void problem_list_free(struct problem_list *list);
/* Appends a copy of `p`. Returns 0 or -ENOMEM. */
int problem_list_append(struct problem_list *list, const struct problem *p);
/* Returns the item with the same identity as `p`, or NULL. */
struct problem *problem_list_find(const struct problem_list *list, const struct problem *p);

/* Adds the report of the node named `reporter` to the cluster's list, which is kept sorted by identity. A
 * problem that several nodes report gets the earliest start time. Its texts come from the affected node, or
 * else from the first report. Nodes that merge the same reports in the same order therefore get the same
 * list. Returns 0 or -ENOMEM. */
int problem_list_merge(struct problem_list *cluster, const struct problem_list *report, const char *reporter);
/* Sorts the list for display: confirmed problems first, then by severity, then the oldest first. Must not be
 * called before the last merge. */
void problem_list_rank(struct problem_list *list);

/* Encodes a report as docs/protocol.md describes. The caller frees *ret_bytes. Returns 0 or -ENOMEM. */
int problem_list_encode(const struct problem_list *list, uint8_t **ret_bytes, size_t *ret_n);
/* Replaces the contents of `list` with the decoded report. Returns 0, or -EBADMSG or -ENOMEM with the list
 * left empty. */
int problem_list_decode(struct problem_list *list, const uint8_t *bytes, size_t n);
