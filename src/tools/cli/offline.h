/* Declarations for the `haven` commands that work from the configuration file and do not require a running
 * havend. Unless a function says otherwise, `self` is this machine's index into `c->node`, or -1 if the
 * machine is not a node. */
#pragma once

#include "config/config.h"
#include "tools/cli/cli.h"

/* Returns the default configuration file: $HAVEN_CONFIG if it is set, and otherwise CLI_DEFAULT_CONFIG. */
const char *cli_default_config_path(void);
/* Loads the file that the first argument names, or the default file. The caller frees the result with
 * config_free(). If the file has errors, prints them on stderr and returns NULL. */
struct config *cli_load_config(const struct arguments *a);
/* Like cli_load_config(), but loads `path`. NULL selects the default file, and "-" selects standard input. */
struct config *cli_load_config_file(const char *path);
/* Parses the section of --try in a minimal configuration, whose only group has `prefix` and `section`. */
struct config *cli_parse_trial_group(const char *prefix, const char *section);

/* Returns a phrase for the operator that says what happens to a group with `exclusive = data` when its node
 * becomes unreachable, for example that it fails over after fencing. Sets *ret_by_hand if the failover
 * requires `haven confirm-off`. Defined in commands/check.c. */
const char *cli_failover_condition_text(const struct config *c, const struct config_group *g,
                                        bool *ret_by_hand);

/* Validates the ldirectord configuration files that directors (load balancers) refer to, and prints problems
 * on stderr. Returns false if a file has an error. havend would still start in that case, but would ignore
 * the file. Defined in check/director.c. */
bool cli_check_director_files(const struct config *c);
/* Prints whether established connections survive a failover, for each director of the group. */
void cli_describe_directors(const struct config_group *g);

/* Checks the cluster key, the secrets and the other files that the configuration names, as far as this user
 * may read them. Prints problems on stderr. `installed` means that `c` is this machine's own configuration,
 * so the key must exist. Returns false if havend would not start, or would not work as configured. Defined in
 * check/machine.c. */
bool cli_check_referenced_files(const struct config *c, bool installed);
/* Compares the current state of this machine with the configuration, and prints the result on stdout. Returns
 * false if they differ. Defined in check/against_running.c. */
bool cli_check_against_running(const struct arguments *a, const struct config *c);
/* Warns on stderr if IP forwarding is off although a director needs it. Defined in check/director.c. */
void cli_check_ip_forwarding(const struct config *c, int self);
/* Warns on stderr about the systemd units that would start a service or a database server independently of
 * haven. Defined in check/units.c. */
void cli_check_competing_units(const struct config *c, int self);
/* Warns on stderr about missing prerequisites of databases. Defined in check/databases.c. */
void cli_check_databases(const struct config *c, int self);

/* The maximum I/O latencies for a shared disk that serves as the quorum tiebreaker (arbiter). In one
 * operation, a node writes its own record on the disk and reads the records of all nodes. */
struct disk_latency_limits {
        /* the node failure timeout that applies when quorum depends on the tiebreaker disk */
        span failure_timeout;
        /* The maximum duration of the first operation after a node failure, which must finish before the
         * cluster lease expires. */
        span first_operation;
        /* The maximum duration of each disk operation after the first. Two consecutive operations plus one
         * heartbeat interval must fit into the lease that the tiebreaker disk grants. */
        span later_operation;
};
struct disk_latency_limits cli_disk_latency_limits(const struct config *c);

/* Determines this node's name as havend does: from the option -n, or else from the host name. `c` is NULL if
 * there is no configuration yet. On failure, prints the reason and returns false. */
bool cli_get_local_node_name(const struct arguments *a, const struct config *c, char node[NAME_SIZE]);
