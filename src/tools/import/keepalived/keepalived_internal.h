/* Declarations shared by the files of the keepalived importer. Private to that importer.
 *
 * Each node has its own file, and most of the files' contents are the same. VRRP instances in different files
 * are matched by name, or else by virtual_router_id, which is what identifies an instance on the network. */
#pragma once

#include "tools/import/directive.h"

#define KA_NODES_MAX        16
#define VRRP_OWNER_PRIORITY 255 /* the priority of the node that owns the address in VRRP */

struct ka_node {
        const char *name, *path;
        struct directive *conf;
        struct directive *global; /* the global_defs block, or NULL */
        struct import_item *item;
};

struct ka_instance {
        const char *name;
        struct directive *block[KA_NODES_MAX]; /* the instance's block in each node's file, or NULL */
        int priority[KA_NODES_MAX];
        struct ka_group *group;
        struct ka_instance *next;
};

/* A future haven group: a sync group, or an instance that is in no sync group. */
struct ka_group {
        const char *name;
        struct import_item *item;
        /* the vrrp_sync_group block in each node's file, or NULL */
        struct directive *sync_block[KA_NODES_MAX];
        int order[KA_NODES_MAX], node_count; /* node indexes, highest priority first */
        int priority[KA_NODES_MAX];          /* indexed by node; 0 if the node is not in the group */
        /* Total priority that tracked items with a positive weight add while they succeed. */
        int bonus[KA_NODES_MAX];
        /* True if a tracked item has a weight. `weight_location` is the location of the first such item. */
        bool has_weights;
        struct input_location weight_location;
        /* True if the priority values matter, and not only their order, so `preference` must be written. */
        bool needs_preference;
        struct ka_group *next;
};

struct keepalived_importer {
        struct import *im;
        int node_count;
        struct ka_node node[KA_NODES_MAX];
        struct ka_instance *instance;
        struct ka_group *group, **group_tail;
        int group_count[KA_NODES_MAX]; /* number of groups that each node belongs to */
        int check_count[KA_NODES_MAX];
        struct arena_map group_by_vip; /* maps each virtual IP to its struct ka_group */
};

/* Converts the directive's value from seconds to microseconds. Returns `fallback` if `d` is NULL or the value
 * is invalid. */
int64_t ka_parse_time_us(const struct directive *d, int64_t fallback);
int ka_parse_int(const struct directive *d, int fallback);
/* Formats microseconds in haven's syntax, such as "3.6s". */
const char *ka_format_time_us(struct import *im, int64_t us);
/* Returns the directive `word` in the block `in`, or else `global_word` in the node's global_defs, or NULL.
 * Marks both as used. */
struct directive *ka_find_setting(const struct keepalived_importer *k, int node, struct directive *in,
                                  const char *word, const char *global_word);

/* Converts a keepalived script to a command line with the same arguments, which either haven or a shell can
 * run. */
const char *ka_convert_command(struct keepalived_importer *k, const char *text, struct input_location at);
/* The user and group of a script. */
struct ka_account {
        const char *user, *group; /* an empty group means the user's primary group */
        bool is_explicit;         /* false if keepalived's default applies */
};
/* Returns the account under which keepalived runs a script. The user and group are the words of `d` starting
 * at index `word`. If `d` is NULL or has no such words, they come from script_user, or else from keepalived's
 * default. */
struct ka_account ka_get_script_account(struct keepalived_importer *k, int node, const struct directive *d,
                                        size_t word);
/* Sets the user of the command check that was made from `script`, a vrrp_script or MISC_CHECK block. */
void ka_convert_script_user(struct keepalived_importer *k, int node, struct directive *script,
                            struct import_item *check);
/* Translates a line such as notify_down, which may be NULL, into the command setting `setting` of a
 * director. */
void ka_convert_notify_hook(struct keepalived_importer *k, int node, const struct directive *d,
                            struct import_item *in, const char *setting);

/* Adds the instance's periodic gratuitous ARP to one of its address sections. */
void ka_convert_garp_refresh(struct keepalived_importer *k, const struct ka_instance *i,
                             struct import_item *address);

/* Removes the lines that keepalived ignores, and joins repeated blocks. */
void ka_normalize_config(struct import *im, struct directive *in);
/* Reports a keyword that lacks a parameter which keepalived requires. Returns whether `d` is such a
 * keyword. */
bool ka_report_missing_parameter(struct import *im, const struct directive *d);
/* Reports the instances that keep keepalived from starting. Call after ka_collect_vrrp_instances(). */
void ka_report_invalid_instances(struct keepalived_importer *k);
/* Returns whether the instance is subject to vrrp_strict or strict_mode on that node. */
bool ka_is_strict_mode(struct keepalived_importer *k, const struct ka_instance *i, int node);

/* The phases of the import. They must be called in this order, which is also the order of the output. */
/* collects instances, groups and priorities; adds no items */
void ka_collect_vrrp_instances(struct keepalived_importer *k);
void ka_add_group_sections(struct keepalived_importer *k); /* adds the group sections, without resources */
/* adds tracked scripts, processes and interfaces as node checks */
void ka_convert_tracking(struct keepalived_importer *k);
void ka_convert_virtual_servers(struct keepalived_importer *k); /* adds the virtual servers */
void ka_convert_addresses(struct keepalived_importer *k);
/* reports each virtual IP of the files that the draft lacks */
void ka_audit_addresses(struct keepalived_importer *k);
void ka_convert_routes_and_notify(struct keepalived_importer *k); /* adds routes, rules and notify scripts */
void ka_convert_priorities(struct keepalived_importer *k);        /* adds each node's preference value */
