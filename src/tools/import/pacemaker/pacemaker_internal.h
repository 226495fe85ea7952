/* Declarations shared by the files of the Pacemaker importer. Private to that importer.
 *
 * Both input formats, XML and crm syntax, are parsed into the same tree of elements, which follows the XML
 * structure. An element is a directive whose first word is the element's name; the remaining words are
 * alternating attribute names and values. XML nests the members of a group or clone inside it. crm syntax
 * defines them separately, so the container refers to them with "resource_ref" elements. */
#pragma once

#include "config/config.h"
#include "tools/import/directive.h"

#define PCM_INFINITY 1000000 /* the score that Pacemaker treats as infinite */

/* Returns the value of an attribute, or "" if it is not set. `e` can be NULL. */
const char *element_attribute(const struct directive *e, const char *name);
/* Returns the next element in file order, skipping the contents of "status", or NULL at the end of `root`. */
struct directive *element_next(const struct directive *root, struct directive *e);
/* Returns the value of a parameter (if `in` is "instance_attributes") or of a meta attribute
 * ("meta_attributes"), or NULL. */
const char *element_nvpair_value(struct directive *resource, const char *in, const char *name);
const char *element_parameter(struct directive *resource, const char *name);
/* Returns the agent of a primitive as "PROVIDER:TYPE". */
const char *element_ocf_agent(struct import *im, const struct directive *e);
bool element_has_value(const struct directive *e, const char *attribute, const char *value);
bool element_has_rule(const struct directive *set);
bool element_has_name(const struct directive *e, const char *name);
/* Returns whether the element is a group, a clone or a bundle. */
bool element_is_container(const struct directive *e);
bool element_is_stonith(const struct directive *e);
/* True for a resource that only monitors something and publishes the result as a node attribute (ping,
 * ethmonitor or diskd); see sensors.c. */
bool element_is_sensor(struct directive *e);
bool element_is_remote(const struct directive *e);
bool element_is_drbd(const struct directive *e);
bool element_is_address(const struct directive *e);

/* Parsers for values in Pacemaker's syntax. */
bool pcm_is_true(const char *value); /* this and pcm_is_false() return false for NULL */
bool pcm_is_false(const char *value);
double pcm_parse_score(const char *text);
/* Converts a duration to haven's syntax. Returns NULL if it is NULL, zero or invalid. */
const char *pcm_convert_duration(struct import *im, const char *text);
bool pcm_role_is_promoted(const char *role);
bool pcm_role_is_unpromoted(const char *role);
/* Returns whether the action of an order constraint is stop or demote. */
bool pcm_is_stop_action(const char *action);
/* Returns whether `name` is a meta attribute that old CIBs keep among the agent's parameters. */
bool pcm_is_legacy_meta_attribute(const char *name);

/* These two functions parse `text` into `root`. They reject the input if the text is not in their format or
 * cannot be parsed. */
void pcm_parse_xml(struct import *im, const char *path, const char *text, struct directive *root);
void pcm_parse_crm(struct import *im, const char *path, char *text, struct directive *root);

struct corosync_node {
        struct input_location location;
        const char *name, *id; /* NULL if not set */
        /* the node's address on each corosync ring; NULL if missing, unresolvable or a loopback address */
        const char *address[LINKS_MAX];
        struct corosync_node *next;
};

/* Returns the nodes of a corosync.conf. Returns NULL if there are none. If the file cannot be read, records
 * an error and returns NULL. `ret_device` is set to the location of the quorum device, if there is one. */
struct corosync_node *pcm_read_corosync(struct import *im, const char *path,
                                        struct input_location *ret_device);

/* A Pacemaker resource within a top-level resource (struct pcm_top_resource). `parent` is the enclosing group
 * or clone, from which it inherits meta attributes. */
struct pcm_member {
        struct directive *element;
        const struct pcm_member *parent;
        struct pcm_member *next;
};

/* A colocation constraint between two top-level resources, with any score. Pacemaker places `dependent`
 * relative to `primary`. "Primary" has nothing to do with replication here. */
struct pcm_colocation {
        struct pcm_top_resource *dependent, *primary;
        double score;
        const char *influence;   /* the constraint's attribute of that name; "" if it is not set */
        bool dependent_promoted; /* the colocation applies only to the promoted instance of `dependent` */
        /* set if the colocation refers only to the promoted instance of `primary`, or only to its unpromoted
         * instances */
        bool with_promoted, with_unpromoted;
        struct pcm_colocation *next_primary, *next_dependent;
};

/* A Pacemaker location rule that tests one node attribute, converted to a value for haven's group setting
 * 'require' or 'prefer'. */
struct pcm_condition {
        const char *text;
        bool required;
        unsigned matching_nodes; /* bit N is set if node N meets the condition */
        struct pcm_condition *next;
};

/* A top-level Pacemaker resource: a primitive, a group, or a clone of either. It is placed as a whole, and
 * normally becomes one haven group. Variables and fields of this type are called "unit". */
struct pcm_top_resource {
        const char *id;
        struct directive *element;
        struct pcm_member *member, **member_tail; /* the primitives in this resource, in start order */
        /* `everywhere` is set for an ordinary clone, which runs on several nodes at once. `promotable` is set
         * for a promotable (master/slave) clone. */
        bool everywhere, promotable;
        int position;       /* index among the top-level resources, in the order of the input file */
        int active_members; /* number of primitives that are not stopped */
        /* `stopped`: Pacemaker keeps all members stopped; `unmanaged`: at least one member is unmanaged */
        bool stopped, unmanaged;
        /* `blocked` means that this resource cannot start, because it depends on another that does not start.
         * `blocked_by_colocation` is set in addition if that dependency is a colocation rather than an
         * order. */
        bool blocked, blocked_by_colocation;
        int clone_max; /* maximum number of instances of a clone */
        double stickiness, priority;
        long long load;
        double score[NODES_MAX];
        /* Bit N is set if the resource is banned from node N for a reason other than a node attribute test.
         * The setting `require` cannot express such a ban, so the node must be left out of `nodes`. */
        unsigned banned_nodes;
        struct pcm_condition *condition;
        struct pcm_colocation *primaries, *dependents;
        /* the `nodes` setting of the generated group, as node indexes with the most preferred first */
        int node[NODES_MAX], node_count;
        /* a resource that is colocated with this one has stickiness, which can prevent failback of both */
        bool has_sticky_dependent;
        /* Pacemaker would give equal scores to some nodes, so their order in the node list is arbitrary */
        bool has_score_tie;
        /* True if stickiness keeps the resource from returning to its preferred node after a failure. */
        bool no_failback;
        /* for the import report: a placement decision of Pacemaker that an ordered node list cannot
         * reproduce; NULL if none */
        const char *placement_warning;
        int haven_priority; /* the group's 'priority' in haven */
        /* a location constraint refers to this resource, or might do so because its target could not be
         * resolved */
        bool has_location;
        /* per node: a location constraint for this resource selects the node, even if with score 0 */
        bool named_in_location[NODES_MAX];
        /* the generated `group` section; NULL if there is none, as for a fence device */
        struct import_item *item;
        struct pcm_disk *disk; /* the DRBD device that belongs to this resource's haven group, or NULL */
        /* for a DRBD clone, or addresses that outlast a demotion: the resource whose haven group now includes them; otherwise NULL */
        struct pcm_top_resource *merged_into;
        /* the promotable clone whose demotion must end before this resource stops, or NULL */
        struct pcm_top_resource *stops_after_demotion;
        /* Order constraints. `successors` lists the resources that start after this one, and `prerequisites`
         * those that must start before it. */
        struct pcm_constraint_edge {
                struct pcm_top_resource *to;
                struct pcm_constraint_edge *next;
        } *successors, *prerequisites;
        /* Mandatory colocations. `with` lists the resources that this one must run with, and
         * `colocated_dependents` those that must run with this one. */
        struct pcm_constraint_edge *with, *colocated_dependents;
        /* ID of the last graph search that visited this resource; prevents repeated visits */
        unsigned visit_id;
        struct pcm_top_resource *next;
};

/* Returns the top-level resource whose haven group contains `top`. This is `top` itself, unless it was merged
 * into another resource's group. */
static inline struct pcm_top_resource *pcm_merge_target_or_self(const struct pcm_top_resource *top)
{
        return top->merged_into ? top->merged_into : (struct pcm_top_resource *)top;
}

struct pcm_importer {
        struct import *im;
        struct input_location location; /* the input file */
        struct directive *root;
        const struct corosync_node *corosync;
        /* where corosync.conf defines a quorum device; `file` is NULL if it defines none */
        struct input_location quorum_device;
        int node_count;
        const char *uname[NODES_MAX], *node[NODES_MAX]; /* node names in Pacemaker and in haven */
        struct import_item *node_item[NODES_MAX];
        /* each node's element in the CIB; NULL if the node is only in corosync.conf */
        struct directive *node_element[NODES_MAX];
        unsigned standby; /* bit N: node N is in standby */
        /* maps each node attribute that a ping, ethmonitor or diskd resource sets to its value on a healthy
         * node */
        struct arena_map sensors;
        /* number of health checks added to each node in place of ping, ethmonitor and diskd resources */
        int check_count;
        const char *heartbeat_file; /* path of ha.cf, or NULL */
        const char *ping_hosts;     /* the ping targets in ha.cf */
        /* names of the node attributes that have been written to the generated haven.conf */
        struct arena_map attributes;
        enum {
                PCM_STRATEGY_DEFAULT,
                PCM_STRATEGY_UTILIZATION,
                PCM_STRATEGY_BALANCED,
                PCM_STRATEGY_MINIMAL
        } strategy;
        /* the Pacemaker utilization attribute that is imported as haven's 'load' and 'capacity', or NULL */
        const char *load_attribute;
        long long capacity[NODES_MAX];
        struct arena_map resources; /* resource elements, indexed by ID */
        /* the order and colocation settings generated so far, with keys such as "web after db"; used to avoid
         * duplicates */
        struct arena_map added_relations;
        /* maps each Pacemaker resource ID to the top-level resource that is or contains it */
        struct arena_map top_resource_by_id;
        /* for each CIB element that was not converted, the reason; see pcm_set_skip_reason() */
        struct arena_map skip_reasons;
        struct arena_map *options; /* cache of cluster properties and resource defaults */
        struct pcm_top_resource *unit;
        struct pcm_fencing_level {
                const struct directive *element;
                bool applies[NODES_MAX];
                struct pcm_fencing_level *next;
        } *level; /* the levels of the fencing topology */
        unsigned visit_id;
        bool has_fencing;            /* at least one `fence` section has been generated */
        unsigned fenceable;          /* bit N: a fence device covers node N */
        bool has_unfencing;          /* a fence device has unfence = yes */
        bool has_watchdog;           /* a watchdog section was written */
        struct import_item *arbiter; /* the generated `arbiter` (quorum tiebreaker) section, or NULL */
        const char *sbd_file;        /* path of sbd's configuration file, or NULL */
        bool opt_in;                 /* resources run only where a location constraint allows it */
        int drbd_file_count;         /* number of DRBD resource files */
        char *const *drbd_file;
};

/* pacemaker.c */
int pcm_find_node(const struct pcm_importer *p, const char *uname);
/* Returns true if `top` contains a primitive that becomes a resource of a haven group. Fence devices, remote
 * nodes and monitoring resources such as ping do not. */
bool pcm_needs_haven_group(const struct pcm_top_resource *top);
/* Records why the element `e` was not translated. Nothing is reported yet: pcm_audit_import() decides later
 * whether the omission matters, and then uses this text. */
void pcm_set_skip_reason(struct pcm_importer *p, const struct directive *e, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Returns the reason that pcm_set_skip_reason() recorded for the element, or NULL. */
const char *pcm_get_skip_reason(const struct pcm_importer *p, const struct directive *e);
/* Sets the setting `word` of a generated group to `value`, or appends `value` to it if `list` is true. A new
 * setting is inserted before the group's resource sections. */
void pcm_add_group_setting(struct pcm_importer *p, struct import_item *group, const char *word,
                           const char *value, bool list);

/* options.c: cluster properties and meta attributes. Lookups return NULL if the option is not set. */
const char *pcm_cluster_property(const struct pcm_importer *p, const char *name);
/* Returns the property fencing-NAME, or else stonith-NAME, its name in older Pacemaker releases. */
const char *pcm_fencing_property(const struct pcm_importer *p, const char *name);
/* Returns the meta attribute that applies to the member: its own, an inherited one, or that of
 * rsc_defaults. */
const char *pcm_meta_attribute(const struct pcm_importer *p, const struct pcm_member *m, const char *name);
const char *pcm_operation_default(const struct pcm_importer *p, const char *name);
void pcm_read_resource_options(const struct pcm_importer *p, struct pcm_top_resource *top);
void pcm_convert_resource_options(struct pcm_importer *p, struct pcm_top_resource *top);
void pcm_report_unimported_options(struct pcm_importer *p);

/* members.c */
/* Returns whether haven.conf accepts the settings `optional` and `stopped` for the member. */
bool pcm_can_be_independent(const struct pcm_importer *p, const struct pcm_top_resource *top,
                            const struct pcm_member *m);
/* Returns the section that was generated for the member, or NULL. */
struct import_item *pcm_member_section(const struct pcm_top_resource *top, const struct pcm_member *m);
void pcm_convert_optional_members(struct pcm_importer *p, const struct pcm_top_resource *top);
/* Gives each service that follows the first service, the addresses and the data of a Pacemaker group its own
 * haven group. Such a member still causes a failover, but cannot keep the earlier ones stopped. Call this
 * function last, because the other steps assume one group for each top-level resource. */
void pcm_split_dependent_members(struct pcm_importer *p);
/* Reports how haven differs if a member that has remained in the group of `top` can start on no node. */
void pcm_report_failed_members(struct pcm_importer *p, const struct pcm_top_resource *top);
/* Returns whether the member becomes optional because of on-fail = ignore (operations.c). */
bool pcm_ignores_member_failure(const struct pcm_importer *p, const struct pcm_top_resource *top,
                                const struct pcm_member *m);

/* expand.c */
/* expands id-ref references, resource templates and the meta attribute "container" */
void pcm_expand_definitions(struct pcm_importer *p);
/* splits location constraints with patterns or sets into one per resource; call after
 * collect_top_resources() */
void pcm_expand_locations(struct pcm_importer *p);

/* Defined in rule.c. The *_matches() functions return 1 for a match, 0 for no match, and -1 if the
 * configuration alone does not determine the result. */
int pcm_rule_matches(const struct pcm_importer *p, const struct directive *rule, int node, double *ret_score);
bool pcm_rule_tests_sensor(const struct pcm_importer *p, struct directive *rule);
int pcm_pattern_matches(const char *pattern, const char *text);
int pcm_fencing_level_matches(const struct pcm_importer *p, const struct directive *level, int node);
/* Returns how specifically a fencing-level element selects its nodes: 3 by name, 2 by pattern, and 1 by
 * attribute. For each node, Pacemaker uses only the most specific elements that match. */
int pcm_fencing_level_specificity(const struct directive *level);
/* Converts a Pacemaker rule to a node attribute test for 'require' or 'prefer', such as "site=east". If
 * `negated` is set, converts the opposite of the rule. Returns NULL if haven cannot express the rule. */
const char *pcm_rule_to_condition(const struct pcm_importer *p, const struct directive *rule, bool negated);
/* Adds a node attribute test, such as "site=east", to the group's setting `word` ("require" or "prefer").
 * Also copies the tested attribute into the node sections. */
void pcm_add_condition(struct pcm_importer *p, struct import_item *group, const char *word,
                       const char *condition);

/* sensors.c */
/* records the node attributes that ping, ethmonitor and diskd resources set; call before evaluating location
 * rules */
void pcm_collect_sensors(struct pcm_importer *p);
void pcm_convert_sensor(struct pcm_importer *p, struct directive *e);

/* initial_state.c */
void pcm_read_initial_states(struct pcm_importer *p);
/* marks resources that depend on a stopped one; call after pcm_compute_location_scores() */
void pcm_mark_blocked_dependents(struct pcm_importer *p);
/* Sets the group's 'initial-state'. Call after all groups have been generated. */
void pcm_convert_initial_state(struct pcm_importer *p, const struct pcm_top_resource *top);

/* Computes the ordered node list of each group by simulating Pacemaker's scheduler. Call after
 * pcm_compute_location_scores(). Defined in scheduler_simulation.c. */
void pcm_compute_node_lists(struct pcm_importer *p);

/* utilization.c */
void pcm_convert_capacities(struct pcm_importer *p); /* call before pcm_compute_location_scores() */
void pcm_convert_load(struct pcm_importer *p, const struct pcm_top_resource *top);
/* sets each group's 'priority'; call after pcm_convert_constraints() */
void pcm_convert_priorities(struct pcm_importer *p);
void pcm_report_ignored_utilization(struct pcm_importer *p, const struct directive *pair, const char *id);

/* operations.c */
/* Returns the value of the option `name` in the Pacemaker operation `op`. Falls back to op_defaults, and then
 * to "". */
const char *pcm_operation_option(const struct pcm_importer *p, struct directive *op, const char *name);
void pcm_convert_operations(struct pcm_importer *p, struct import_item *r, struct directive *e);
/* Imports allow-migrate. Returns true if the resource will use live migration. The caller then treats the
 * group as having data that two nodes must never use at once. */
bool pcm_convert_migration(struct pcm_importer *p, const struct pcm_top_resource *top);
void pcm_convert_on_fail(struct pcm_importer *p, const struct pcm_top_resource *top);

/* location.c */
/* Computes each resource's score on each node from the location constraints. Call after
 * pcm_build_constraint_graph(). */
void pcm_compute_location_scores(struct pcm_importer *p);
void pcm_add_group_nodes(struct pcm_importer *p, const struct pcm_top_resource *top);
/* Returns whether `id` names a member of the Pacemaker resource group `top` other than the first. */
bool pcm_is_non_first_member(const struct pcm_top_resource *top, const char *id);
void pcm_report_score_ties(struct pcm_importer *p);
void pcm_add_require_and_prefer(struct pcm_importer *p, const struct pcm_top_resource *top);

/* constraints.c */
/* records the order and colocation constraints; call before the groups are generated */
void pcm_build_constraint_graph(struct pcm_importer *p);
/* Returns true if `top` consists of addresses that must stay during the demotion of a promotable clone, and depend on nothing but its promoted instance. */
bool pcm_can_merge_addresses(const struct pcm_top_resource *top);
/* writes the order and colocation constraints as group settings; call after the groups are generated */
void pcm_convert_constraints(struct pcm_importer *p);

/* resource.c */
void pcm_convert_resource(struct pcm_importer *p, const struct pcm_top_resource *top, struct directive *e,
                          bool *ret_data);

/* Generates all `fence` sections and the arbiter (quorum tiebreaker). Defined in fencing.c. */
void pcm_convert_fencing(struct pcm_importer *p);

/* drbd.c */
/* merges DRBD clones into the groups that use them; call after pcm_build_constraint_graph() */
void pcm_assign_drbd_disks(struct pcm_importer *p);
void pcm_convert_drbd_disk(struct pcm_importer *p, const struct pcm_top_resource *top);
struct directive *pcm_disk_element(const struct pcm_disk *disk);
/* If the path `device` refers to the DRBD device of `disk`, directly or through a udev link or alias, returns
 * the canonical path, such as /dev/drbd0. Otherwise returns NULL. */
const char *pcm_canonical_drbd_device(const struct pcm_disk *disk, const char *device);

/* audit.c */
void pcm_audit_import(const struct pcm_importer *p);
