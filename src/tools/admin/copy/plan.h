/* Decides what `haven copy` sends to a node, and what it may show. The functions have no side effects. */
#pragma once

#include "tools/admin/admin.h"

/* A path of the setting `same` on one node. */
struct copy_side {
        const char *node;
        json_t *tree;    /* see monitor/inspect/file_tree.h */
        json_t *parents; /* from file_access_describe_existing_parents() */
};

/* Returns the tree that `to` gets. With `only_missing`, that node keeps all its entries. */
json_t *copy_plan_tree(const struct copy_side *from, const struct copy_side *to, bool only_missing);
/* Adds to `tree` the entries of `to` that are not among the `deleted` names, {NAME: true}, with their directories.
 * Returns one of these entries, preferably not a directory, or NULL. */
const char *copy_plan_keep_foreign(const struct copy_side *to, const json_t *deleted, json_t *tree);
/* Fails if `to` cannot take the tree without exposing a file. */
bool copy_plan_check(const struct copy_side *from, const struct copy_side *to, json_t *tree,
                     char why[static ADMIN_ERROR_SIZE]);
/* Returns whether all users of the node can read the entry. */
bool copy_is_public(const struct copy_side *side, const char *path);
/* Returns an entry of `tree` that `other` lacks, preferably not a directory, or NULL. */
const char *copy_find_missing(json_t *tree, const json_t *other);
/* Returns an entry that is a directory in only one of the trees, or NULL. */
const char *copy_find_type_conflict(json_t *tree, const json_t *other);
