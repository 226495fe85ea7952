/* offline.h - what commands share that need no daemon but the configuration. */
#pragma once

#include "cli/cli.h"
#include "config/config.h"

/* What is read where no FILE is given: HAVEN_CONFIG, or this machine's own. */
const char *offline_config_path(void);
/* Loads the file that is the first word, or that one. NULL: its mistakes are on stderr. */
struct config *offline_config(const struct arguments *a);
/* `path`: NULL for that one, "-" for standard input. */
struct config *offline_config_at(const char *path);

/* command_check.c: how data gets away from a node that says nothing any more, as the end of a sentence. `ret_by_hand`: not before
 * a person says so. */
const char *offline_what_frees(const struct config *c, const struct config_group *g, bool *ret_by_hand);

/* check_director.c: the files of ldirectord that directors follow; what is wrong with them is on stderr.
 * False: something is; havend would go on without them. */
bool check_director_files(const struct config *c);
void check_print_directors(const struct config_group *g);
/* check_filesystems.c: which guard each file system has, and what its disk could do. */
void check_print_filesystems(const struct config_group *g);

/* check_files.c: the key and the secrets that the configuration names, as far as we may read them; what is
 * wrong is on stderr. `installed`: it is this machine's own, so the key must be there. False: havend would
 * not start, or not do what it is asked to. */
bool check_files(const struct config *c, bool installed);
/* check_running.c: what this machine has now beside what the file gives it; on stdout. False: they differ. */
bool check_running(const struct arguments *a, const struct config *c);
/* check_director.c: whether this machine lets packets through to the servers of its directors; on stderr. `self`: as below. */
void check_forwarding(const struct config *c, int self);
/* check_ping.c: ping targets that do not answer; on stderr. Sends packets only if this machine is the node `self`. */
void check_ping_targets(const struct config *c, int self);
/* check_services.c: units that this machine has not, or that run nothing; on stderr. `self`: its node; -1: none. */
void check_services(const struct config *c, int self);
/* check_databases.c: who else would start them here, and what is missing; on stderr. */
void check_databases(const struct config *c);
/* check_handover.c: the settings that haven overrides in the group's database server, and incompatible ones; on stderr. */
void check_handover(const struct config *c, const struct config_group *g, int self);
/* check_postgresql.c: the UNLOGGED tables of the server, if it is running; on stderr. */
void check_postgresql(const struct config_resource *r);

/* check_trees.c: what in a mirrored directory is not mirrored; on stderr. */
void check_tree(const struct config_resource *mirror);

/* files_receiver.c: the file that a server needs to have mirrored files without being a node. */
enum cli_status files_print_receiver(const struct config *c, const char *receiver);
/* files_snapshots.c: what is kept aside of a drbd resource; `all`: NULL for text. */
enum cli_status files_show_snapshots(const struct config_group *g, const struct config_resource *r,
                                     json_t *all);

/* What an arbiter's disk must be able to: a record written and all of them read, each time. */
struct disk_needs {
        span dead;  /* of the disk */
        span first; /* when a vote begins to be missing: in what is left of the lease of the nodes */
        span each;  /* while it is missing: a renewal that has just missed its turn, and the next one */
};
struct disk_needs offline_disk_needs(const struct config *c);
/* haven disk clear and measure */
enum cli_status disk_clear(const struct arguments *a, const char *path);
enum cli_status disk_measure(const struct arguments *a, const char *path);

/* The node named with -n, or that of this machine's name, as havend takes it. `c`: NULL if there is none yet.
 * False: it has said what is wrong. */
bool offline_node(const struct arguments *a, const struct config *c, char node[NAME_SIZE]);
