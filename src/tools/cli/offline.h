/* Declarations for the `haven` commands that work from the configuration file and do not require a running
 * havend. Unless a function says otherwise, `self` is this machine's index into `c->node`, or -1 if the
 * machine is not a node. */
#pragma once

#include "tools/cli/cli.h"
#include "config/config.h"

/* Returns the default configuration file: $HAVEN_CONFIG if it is set, and otherwise CLI_CONFIG. */
const char *offline_config_path(void);
/* Loads the file that the first argument names, or the default file. The caller frees the result with
 * config_free(). If the file has errors, prints them on stderr and returns NULL. */
struct config *offline_config(const struct arguments *a);
/* Like offline_config(), but loads `path`. NULL selects the default file, and "-" selects standard input. */
struct config *offline_config_at(const char *path);

/* Returns a phrase for the operator that says what happens to a group with `exclusive = data` when its node
 * becomes unreachable, for example that it fails over after fencing. Sets *ret_by_hand if the failover
 * requires `haven confirm-off`. Defined in commands/check.c. */
const char *offline_what_frees(const struct config *c, const struct config_group *g, bool *ret_by_hand);

/* Validates the ldirectord configuration files that directors (load balancers) refer to, and prints problems
 * on stderr. Returns false if a file has an error. havend would still start in that case, but would ignore
 * the file. Defined in check/director.c. */
bool check_director_files(const struct config *c);
/* Prints whether established connections survive a failover, for each director of the group. */
void check_print_directors(const struct config_group *g);
/* Prints how each file system of the group is protected, and what its disk supports. Defined in
 * check/filesystems.c. */
void check_print_filesystems(const struct config_group *g);

/* Checks the key, the secrets and the other files that the configuration names, as far as this user may read
 * them. Prints problems on stderr. `installed` means that `c` is this machine's own configuration, so the key
 * must exist. Returns false if havend would not start, or would not work as configured. Defined in
 * check/files.c. */
bool check_files(const struct config *c, bool installed);
/* Compares the current state of this machine with the configuration, and prints the result on stdout. Returns
 * false if they differ. Defined in check/against_running.c. */
bool check_running(const struct arguments *a, const struct config *c);
/* Warns on stderr if IP forwarding is off although a director needs it. Defined in check/director.c. */
void check_forwarding(const struct config *c, int self);
/* Warns on stderr about ping targets that do not answer. Sends packets only if this machine has an address of
 * the node `self`. Defined in check/ping_targets.c. */
void check_ping_targets(const struct config *c, int self);
/* Warns on stderr about systemd units that are missing or masked, or that only start other units. Defined in
 * check/services.c. */
void check_services(const struct config *c, int self);
/* Warns on stderr about missing prerequisites of databases, and about systemd units that would also start
 * them. Defined in check/databases.c. */
void check_databases(const struct config *c);
/* Prints on stderr which settings of the group's existing database server haven would override, and which are
 * incompatible with haven. Defined in check/database_settings.c. */
void check_handover(const struct config *c, const struct config_group *g, int self);
/* Warns on stderr about the UNLOGGED tables of the server, if it is running. Defined in
 * check/postgresql.c. */
void check_postgresql(const struct config_resource *r);

/* Warns on stderr about content of a mirrored directory that is not replicated like ordinary files. Defined
 * in check/mirror_contents.c. */
void check_tree(const struct config_resource *mirror);

/* Prints the configuration file for a server that receives mirrored files without being a node. Defined in
 * mirror/receiver_config.c. */
enum cli_status files_print_receiver(const struct config *c, const char *receiver);
/* Lists the LVM snapshots that haven has kept for a drbd resource. Appends the list to the JSON array `all`,
 * or prints text if `all` is NULL. Defined in database/drbd_snapshots.c. */
enum cli_status files_show_snapshots(const struct config_group *g, const struct config_resource *r,
                                     json_t *all);

/* The latency that an arbiter disk must achieve. One operation consists of writing one record and reading all
 * records. */
struct disk_needs {
        span dead; /* the failure timeout that applies when the disk's vote is needed */
        /* The maximum duration of the first operation after a node failure, which must finish before the
         * cluster lease expires. */
        span first;
        /* The maximum duration of each later operation. Two consecutive operations, plus one heartbeat
         * interval, must fit into the lease that the disk grants. */
        span each;
};
struct disk_needs offline_disk_needs(const struct config *c);
/* Implement `haven disk clear` and `haven disk measure`. */
enum cli_status disk_clear(const struct arguments *a, const char *path);
enum cli_status disk_measure(const struct arguments *a, const char *path);

/* Determines this node's name as havend does: from the option -n, or else from the host name. `c` is NULL if
 * there is no configuration yet. On failure, prints the reason and returns false. */
bool offline_node(const struct arguments *a, const struct config *c, char node[NAME_SIZE]);
