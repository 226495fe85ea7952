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
        /* the vrrp_instance block in each node's file, indexed by node; NULL if that file lacks it */
        struct directive *block[KA_NODES_MAX];
        int priority[KA_NODES_MAX];
        struct ka_group *group;
        struct ka_instance *next;
};

/* A haven group to be generated. It corresponds to a vrrp_sync_group, or to a vrrp_instance that is in no
 * sync group. */
struct ka_group {
        const char *name;
        struct import_item *item;
        /* the vrrp_sync_group block in each node's file, or NULL */
        struct directive *sync_block[KA_NODES_MAX];
        int order[KA_NODES_MAX], node_count; /* node indexes, highest priority first */
        /* the VRRP priority, indexed by node; 0 if the node is not in the group */
        int priority[KA_NODES_MAX];
        /* For each node, the sum of the positive weights of its tracked scripts, processes and interfaces.
         * keepalived adds these to the VRRP priority while the tests succeed. */
        int positive_weight_sum[KA_NODES_MAX];
        /* for each node, the sum of the absolute weights that do not move the group as checks without a penalty */
        int penalized_weight_sum[KA_NODES_MAX];
        bool preempts[KA_NODES_MAX]; /* the node takes the virtual IPs from a master with a lower priority */
        /* the input line of the first tracked script, process or interface that has a `weight`, and so changes
         * the VRRP priority; `file` is NULL if there is none */
        struct input_location weight_location;
        /* True if the VRRP priorities must be written to the group's `preference` setting. Listing the nodes
         * in priority order is not enough if weights or notify scripts depend on the actual numbers. */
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
 * Marks both as used, so that neither is reported as "not imported". */
struct directive *ka_find_setting(const struct keepalived_importer *k, int node, struct directive *in,
                                  const char *word, const char *global_word);

/* Converts a keepalived script to a command line with the same arguments, which either haven or a shell can
 * run. */
const char *ka_convert_command(struct keepalived_importer *k, const char *text, struct input_location at);
/* The Unix user and group under which keepalived runs a script. */
struct ka_account {
        const char *user, *group; /* an empty group means the user's primary group */
        /* false if keepalived.conf names no user, so that keepalived's default user applies */
        bool is_explicit;
};
/* Returns the account under which keepalived runs a script. The user and group are the words of `d` starting
 * at index `word`. If `d` is NULL or has no such words, they come from script_user, or else from keepalived's
 * default. */
struct ka_account ka_get_script_account(struct keepalived_importer *k, int node, const struct directive *d,
                                        size_t word);
/* Sets `user` in the generated health check `check` to the account under which keepalived ran `script`, a
 * vrrp_script or MISC_CHECK block. */
void ka_convert_script_user(struct keepalived_importer *k, int node, struct directive *script,
                            struct import_item *check);
/* Converts the keepalived script line `d`, such as notify_down, to the setting named `setting`, such as
 * "on-down", in the load balancer section `in`. Does nothing if `d` is NULL. */
void ka_convert_notify_hook(struct keepalived_importer *k, int node, const struct directive *d,
                            struct import_item *in, const char *setting);

/* Removes the lines that keepalived ignores, and joins repeated blocks. */
void ka_normalize_config(struct import *im, struct directive *in);
/* Reports each node's first vrrp_instance with an error that would keep keepalived from starting. Call after
 * ka_collect_vrrp_instances(). */
void ka_report_invalid_instances(struct keepalived_importer *k);
/* Returns whether the instance is subject to vrrp_strict or strict_mode on that node. */
bool ka_is_strict_mode(struct keepalived_importer *k, const struct ka_instance *i, int node);

/* The phases of the import. They must be called in this order, which is also the order of the output. */
/* Collects the VRRP instances, sync groups and priorities from all nodes' files. Generates no output yet. */
void ka_collect_vrrp_instances(struct keepalived_importer *k);
void ka_add_group_sections(struct keepalived_importer *k); /* adds the group sections, without resources */
/* Converts keepalived's track_script, track_process and track_interface entries to health checks in the node
 * sections. */
void ka_convert_track_blocks(struct keepalived_importer *k);
/* converts virtual_server blocks to load balancer (`director`) sections */
void ka_convert_virtual_servers(struct keepalived_importer *k);
void ka_convert_addresses(struct keepalived_importer *k);
/* Reports each virtual IP that occurs in the keepalived files but is missing from the generated
 * configuration. */
void ka_report_missing_vips(struct keepalived_importer *k);
void ka_convert_routes_and_notify(struct keepalived_importer *k); /* adds routes, rules and notify scripts */
/* writes the VRRP priorities to the groups' `preference` setting where needed */
void ka_convert_priorities(struct keepalived_importer *k);

/* Parses the file and its includes, evaluating conditional lines for the node `id`. Returns NULL, after
 * recording an error for the import report, if the file cannot be read. */
struct directive *keepalived_parse_config(struct import *im, const char *path, const char *id);

/* Returns the character for the escape sequence whose backslash is at `*at`. Leaves `*at` at the last byte of
 * the sequence. */
char keepalived_unescape(const char **at);
