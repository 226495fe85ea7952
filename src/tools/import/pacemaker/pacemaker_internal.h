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
bool element_has_rule(const struct directive *set);
bool element_has_name(const struct directive *e, const char *name);
/* Returns whether the element is a group, a clone or a bundle. */
bool element_is_container(const struct directive *e);
bool element_is_stonith(const struct directive *e);
/* True for a resource that only measures something, such as ping; see sensors.c. */
bool element_is_sensor(struct directive *e);
bool element_is_sbd(const struct directive *e);
bool element_is_remote(const struct directive *e);
bool element_is_drbd(const struct directive *e);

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
bool pcm_is_legacy_meta(const char *name);

/* These two functions parse `text` into `root`. They return false, after adding a remark, if the text is not
 * in their format or cannot be parsed. */
bool pcm_parse_xml(struct import *im, const char *path, const char *text, struct directive *root);
bool pcm_parse_crm(struct import *im, const char *path, char *text, struct directive *root);

struct corosync_node {
        struct input_location location;
        const char *name, *id;          /* NULL if not set */
        const char *address[LINKS_MAX]; /* NULL if missing, or unusable for other machines */
        struct corosync_node *next;
};

/* Returns the nodes of a corosync.conf. Returns NULL if there are none, or, after adding a remark, if the
 * file cannot be read. `ret_device` is set to the location of the quorum device, if there is one. */
struct corosync_node *pcm_read_corosync(struct import *im, const char *path,
                                        struct input_location *ret_device);

/* A resource of a unit, with the group or clone from which it inherits meta attributes. */
struct pcm_member {
        struct directive *element;
        const struct pcm_member *parent;
        struct pcm_member *next;
};

/* A colocation constraint between two units, with any score. Pacemaker places `dependent` relative to
 * `primary`. "Primary" has nothing to do with replication here. */
struct pcm_colocation {
        struct pcm_unit *dependent, *primary;
        double score;
        bool dependent_promoted; /* applies only to the dependent's promoted instance */
        /* refers only to the primary's promoted, or unpromoted, instances */
        bool with_promoted, with_unpromoted;
        struct pcm_colocation *next_primary, *next_dependent;
};

/* A location rule that 'require' or 'prefer' can express. */
struct pcm_condition {
        const char *text;
        bool required;
        unsigned matching_nodes; /* bit N is set if node N meets the condition */
        struct pcm_condition *next;
};

/* A unit is a set of resources that is placed as a whole: a primitive, a group, or a clone of either. */
struct pcm_unit {
        const char *id;
        struct directive *element;
        struct pcm_member *member, **member_tail; /* the unit's primitives, in order */
        /* `everywhere` marks a plain clone with several instances, and `promotable` a promotable clone. */
        bool everywhere, promotable;
        int position;            /* index among the units in file order */
        int active_members;      /* number of primitives that are not stopped */
        bool stopped, unmanaged; /* all members are stopped; some member is unmanaged */
        /* `blocked` means that the unit cannot start, because it depends on a unit that does not start.
         * `blocked_by_colocation` is set in addition if that dependency is a colocation rather than an
         * order. */
        bool blocked, blocked_by_colocation;
        int clone_max; /* maximum number of instances of a clone */
        double stickiness, priority;
        long long load;
        double score[NODES_MAX];
        /* Bit N is set if the unit is banned from node N for a reason that `require` cannot express. */
        unsigned banned_nodes;
        struct pcm_condition *condition;
        struct pcm_colocation *primaries, *dependents;
        int node[NODES_MAX], node_count; /* the group's list of nodes */
        bool has_sticky_dependent;       /* a dependent resource has stickiness */
        bool has_score_tie;              /* some of its nodes have equal scores */
        /* True if stickiness keeps the unit from returning to its preferred node after a failure. */
        bool no_failback;
        const char *deviation;             /* Pacemaker behavior that the node list cannot express, or NULL */
        int haven_priority;                /* the group's 'priority' in haven */
        bool has_location;                 /* a location constraint might refer to the unit */
        bool named_in_location[NODES_MAX]; /* a location names the node, possibly with score 0 */
        struct import_item *item;     /* the group; NULL if the unit becomes none, as for fence devices */
        struct pcm_disk *disk;        /* the DRBD resource in the unit's group, or NULL */
        struct pcm_unit *merged_into; /* for a DRBD clone: the unit that received its disk, or NULL */
        struct pcm_link {
                struct pcm_unit *to;
                struct pcm_link *next;
        } * successors, *prerequisites; /* units ordered after this one; units that must start before it */
        /* Mandatory colocations: the units that this one must run with, and the units that must run with this
         * one. */
        struct pcm_link *with, *colocated_dependents;
        unsigned visit_id; /* ID of the last search that reached the unit */
        struct pcm_unit *next;
};

struct pcm_importer {
        struct import *im;
        struct input_location location; /* the input file */
        struct directive *root;
        const struct corosync_node *corosync;
        struct input_location quorum_device; /* `file` is NULL if there is none */
        int node_count;
        const char *uname[NODES_MAX], *node[NODES_MAX]; /* node names in Pacemaker and in haven */
        struct import_item *node_item[NODES_MAX];
        struct directive *node_element[NODES_MAX]; /* NULL if the node is only in corosync.conf */
        unsigned standby;                          /* bit N: node N is in standby */
        struct arena_map sensors;    /* the healthy value of each attribute that a sensor sets */
        int check_count;             /* Number of checks that the sensors have added to each node. */
        const char *heartbeat_file;  /* path of ha.cf, or NULL */
        const char *ping_hosts;      /* the ping targets in ha.cf */
        struct arena_map attributes; /* the node attributes that are in the draft */
        enum {
                PCM_STRATEGY_DEFAULT,
                PCM_STRATEGY_UTILIZATION,
                PCM_STRATEGY_BALANCED,
                PCM_STRATEGY_MINIMAL
        } strategy;
        const char *load_attribute; /* the utilization attribute that became 'load', or NULL */
        long long capacity[NODES_MAX];
        struct arena_map resources;       /* resource elements, indexed by ID */
        struct arena_map added_relations; /* relations between groups that are already in the draft */
        struct arena_map units;           /* maps the ID of each resource to its unit */
        struct arena_map skip_reasons;    /* see pcm_set_skip_reason() */
        struct arena_map *options;        /* cache of cluster properties and resource defaults */
        struct pcm_unit *unit;
        struct pcm_fencing_level {
                const struct directive *element;
                bool applies[NODES_MAX];
                struct pcm_fencing_level *next;
        } * level; /* the levels of the fencing topology */
        unsigned visit_id;
        bool has_fencing;            /* at least one fence device was written */
        unsigned fenceable;          /* bit N: a fence device covers node N */
        bool has_unfencing;          /* a fence device has unfence = yes */
        bool has_watchdog;           /* a watchdog section was written */
        struct import_item *arbiter; /* the arbiter section, or NULL */
        const char *sbd_file;        /* path of sbd's configuration file, or NULL */
        bool opt_in;                 /* resources run only where a location constraint allows it */
        int drbd_file_count;         /* number of DRBD resource files */
        char *const *drbd_file;
};

/* pacemaker.c */
int pcm_find_node(const struct pcm_importer *p, const char *uname);
/* Returns whether the unit has a resource that belongs in a group, and not only fence devices, sensors and
 * remote nodes. */
bool pcm_has_group_resources(const struct pcm_unit *u);
/* Records why the element `e` was not translated. Nothing is reported yet: the audit decides later whether
 * the omission matters, and then uses this text. */
void pcm_set_skip_reason(struct pcm_importer *p, const struct directive *e, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Returns the reason that pcm_set_skip_reason() recorded for the element, or NULL. */
const char *pcm_get_skip_reason(const struct pcm_importer *p, const struct directive *e);
/* Adds a setting to a group, or a value to its list, before the group's resources. */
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
void pcm_read_unit_options(const struct pcm_importer *p, struct pcm_unit *u);
void pcm_convert_unit_options(struct pcm_importer *p, struct pcm_unit *u);
void pcm_report_options(struct pcm_importer *p);

/* expand.c */
void pcm_expand_definitions(struct pcm_importer *p); /* expands id-ref, templates and containers */
void pcm_expand_locations(struct pcm_importer *p);   /* expands patterns and sets; requires the units */

/* rule.c. The tests return 1 or 0, or -1 if the result cannot be known from the configuration. */
int pcm_rule_matches(const struct pcm_importer *p, const struct directive *rule, int node, double *ret_score);
bool pcm_rule_tests_sensor(const struct pcm_importer *p, struct directive *rule);
int pcm_pattern_matches(const char *pattern, const char *text);
int pcm_level_matches(const struct pcm_importer *p, const struct directive *level, int node);
/* Returns the rank of a fencing level. A node uses only its levels of the highest rank. Levels for its name
 * rank highest, then those for a pattern, and then those for an attribute. */
int pcm_level_rank(const struct directive *level);
/* Converts the rule, or its negation, to a condition of haven.conf. Returns NULL if no condition can express
 * it. */
const char *pcm_rule_to_condition(const struct pcm_importer *p, const struct directive *rule, bool negated);
/* Adds the condition to the group's setting `word`, and its attribute to the nodes. */
void pcm_add_condition(struct pcm_importer *p, struct import_item *group, const char *word,
                       const char *condition);

/* sensors.c */
void pcm_collect_sensors(struct pcm_importer *p); /* call before rules are evaluated */
void pcm_convert_sensor(struct pcm_importer *p, struct directive *e);

/* initial_state.c */
void pcm_read_states(struct pcm_importer *p);
void pcm_block_dependents(struct pcm_importer *p); /* requires pcm_compute_location_scores() */
/* call after all units are drafted */
void pcm_convert_initial_state(struct pcm_importer *p, const struct pcm_unit *u);

/* scheduler_simulation.c: computes the node lists of all units. Requires pcm_compute_location_scores(). */
void pcm_compute_node_lists(struct pcm_importer *p);

/* utilization.c */
void pcm_convert_capacities(struct pcm_importer *p); /* call before pcm_compute_location_scores() */
void pcm_convert_load(struct pcm_importer *p, const struct pcm_unit *u);
void pcm_convert_priorities(struct pcm_importer *p); /* requires pcm_convert_constraints() */
void pcm_report_utilization(struct pcm_importer *p, const struct directive *pair, const char *id);

/* operations.c */
/* Returns the operation's own value of the option, or else that of op_defaults, or "". */
const char *pcm_operation_option(const struct pcm_importer *p, struct directive *op, const char *name);
void pcm_convert_operations(struct pcm_importer *p, struct import_item *r, struct directive *e);
/* Imports allow-migrate. Returns whether the unit's resource uses live migration, which makes its data
 * exclusive. */
bool pcm_convert_migration(struct pcm_importer *p, const struct pcm_unit *u);
void pcm_convert_on_fail(struct pcm_importer *p, const struct pcm_unit *u);

/* sbd.c */
void pcm_convert_watchdog(struct pcm_importer *p);
void pcm_convert_sbd_device(struct pcm_importer *p, struct import_item *fence, struct directive *e);

/* location.c */
/* computes all scores; requires pcm_build_constraint_graph() */
void pcm_compute_location_scores(struct pcm_importer *p);
void pcm_add_group_nodes(struct pcm_importer *p, const struct pcm_unit *u);
/* Returns whether `id` names a member of the unit other than the first. */
bool pcm_is_non_first_member(const struct pcm_unit *u, const char *id);
void pcm_report_score_ties(struct pcm_importer *p);
void pcm_convert_conditions(struct pcm_importer *p, const struct pcm_unit *u);

/* constraints.c */
void pcm_build_constraint_graph(struct pcm_importer *p); /* call before the units are drafted */
void pcm_convert_constraints(struct pcm_importer *p);    /* call after the units are drafted */

/* resource.c */
void pcm_convert_resource(struct pcm_importer *p, const struct pcm_unit *u, struct directive *e,
                          bool *ret_data);

/* fencing.c: adds all fence devices and the arbiter. */
void pcm_convert_fencing(struct pcm_importer *p);

/* drbd.c */
void pcm_assign_drbd_disks(struct pcm_importer *p); /* requires pcm_build_constraint_graph() */
void pcm_convert_drbd_disk(struct pcm_importer *p, const struct pcm_unit *u);
struct directive *pcm_disk_element(const struct pcm_disk *disk);
/* Returns haven's name for `device` if it is the disk's device, and NULL otherwise. */
const char *pcm_disk_device(const struct pcm_disk *disk, const char *device);
