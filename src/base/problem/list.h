/* A list of problems: the report of one node, or the union of the reports of all nodes. */
#pragma once

#include "base/problem/problem.h"

#include <stddef.h>

#define PROBLEM_REPORT_ENTRIES_MAX 128 /* maximum number of problems in the report of one node */
#define PROBLEM_SHORT_TEXT_SIZE    256 /* Shorter texts are encoded once, and are never abridged. */

/* A growable array of problems. A zeroed struct is a valid empty list. */
struct problem_list {
        size_t count, capacity;
        struct problem *item;
};

/* Frees the items and leaves the empty list. */
void problem_list_free(struct problem_list *list);
/* Appends a copy of `p`. Returns 0 or -ENOMEM. */
int problem_list_append(struct problem_list *list, const struct problem *p);
/* Returns the item with the same code, group, object and node as `p`, or NULL. */
struct problem *problem_list_find(const struct problem_list *list, const struct problem *p);

/* Adds the report of the node named `reporter` to the cluster's list. That list is kept in the order of
 * problem_compare(), and has each problem only once. Returns 0 or -ENOMEM.
 *
 * If several nodes report the same problem, it gets the earliest start time. Its cause and remedy come from
 * the node that the problem is about if that node reports it, and otherwise from the first report. Nodes that
 * merge the same reports in the same order therefore get the same list. */
int problem_list_merge(struct problem_list *cluster, const struct problem_list *report, const char *reporter);
/* Sorts the list for display: confirmed problems first, then by severity, then the oldest first. This
 * destroys the order that problem_list_merge() needs, so it must be called after the last merge. */
void problem_list_sort_by_priority(struct problem_list *list);

/* Sets `caused_by` in each problem that another one explains. A problem that explains others has no cause
 * itself. Call this after problem_list_sort_by_priority(). Defined in cause.c. */
void problem_list_link_causes(struct problem_list *list);

/* Encodes a node's list of problems as docs/internals/protocol.md describes. Long texts are abridged where the result would
 * exceed TRANSFER_BYTES_MAX. The caller frees *ret_bytes. Returns 0 or -ENOMEM. */
int problem_list_encode(const struct problem_list *list, uint8_t **ret_bytes, size_t *ret_n);
/* Replaces the contents of `list` with the decoded report. Returns 0, or -EBADMSG or -ENOMEM with the list
 * left empty. */
int problem_list_decode(struct problem_list *list, const uint8_t *bytes, size_t n);
