/* Gives a joining node the users and groups of the inviting node's services.
 *
 * The accounts are {users: {NAME: {id, is_fixed, group, home, shell, comment, groups}}, groups: {NAME: {id, is_fixed}}}.
 * `is_fixed` means that a volume or a mirror replicates the ID, so that both nodes must have the same one. */
#pragma once

#include <jansson.h>

/* Add an account of this machine. A user's groups are added too. */
void join_add_user(json_t *accounts, const char *name, bool is_fixed);
void join_add_group(json_t *accounts, const char *name, bool is_fixed);

/* Adds a text for each account that this machine lacks to the set `missing`, and for each whose ID must change to `moved`. */
void join_compare_accounts(const json_t *accounts, json_t *missing, json_t *moved);
/* Creates the accounts without passwords. Adds a sentence to the set `notes` for each that gets another ID. An account that
 * occupies a fixed ID gets a free one, and keeps its files. Prints errors. */
bool join_create_accounts(const json_t *accounts, json_t *notes);
