/* `haven teardown` ends a cluster, and leaves its services on one server. docs/internals/teardown.md has the reasons for
 * the order of the steps.
 *
 * The *plan* is what each node must do once the cluster has ended. It is the member `teardown` of the record in former.h:
 *
 *   keeper      the node that keeps the services
 *   is_leaving  This node is another one.
 *   databases   {GROUP.NAME: {engine, data, user, unit}}
 *   projects    {NAME: the set of its compose files}
 *   volumes     {GROUP.NAME: NAME}
 *   mirrors     the set of their directories
 *   addresses   {ADDRESS/PREFIX: {device, is_source}}
 *   key         the file of the cluster key
 *   units       as in the record */
#pragma once

#include "config/config.h"
#include "tools/cli/cli.h"

#define TEARDOWN_SUFFIX ".before-teardown"

/* Does what `haven teardown --yes` does. Also undoes a set-up that has stopped at any step. */
enum cli_status teardown_run(const char *socket);

/* --- The steps. Each prints its errors, and may be repeated. --- */

/* cluster.c. Returns NULL if havend does not run. The caller frees the result. */
struct view *teardown_fetch_status(const char *socket);
/* cluster.c. Moves all groups to this node, and puts the other nodes in standby. Succeeds only if this node then has the
 * current data. With `is_trusted`, that is assumed for a group that runs nowhere. */
bool teardown_gather_groups(const char *socket, const struct config *c, bool is_trusted);
/* cluster.c. Copies the data of the volumes to this node's own disks. */
bool teardown_empty_volumes(const char *socket, const struct config *c);
/* cluster.c. Makes the other nodes carry out the plan, and names those that cannot be reached. */
void teardown_dismiss_nodes(const char *socket, const json_t *plan);
/* cluster.c. Waits for a while until the keeper has stopped, which takes longer if it loses its replicas or its quorum. */
void teardown_wait_for_keeper(const char *socket, const json_t *plan);

/* server.c. Stops havend, and carries out the plan. */
bool teardown_restore_server(const json_t *plan);
/* server.c. Appends TEARDOWN_SUFFIX to the name of a file or directory, if it exists. */
bool teardown_set_aside(const char *path);

/* databases.c. Each function takes a name and its value from the plan's `databases`. */
bool teardown_release_database(const char *name, const json_t *database);
/* The server must run without haven. */
void teardown_clean_database(const json_t *database);
/* Renames a leaving node's copy, which is no longer updated, so that no server can start on it. */
bool teardown_retire_database(const char *name, const json_t *database);
