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
const char *element_get(const struct directive *e, const char *name);
/* Returns the next element in file order, skipping the contents of "status", or NULL at the end of `root`. */
struct directive *element_next(const struct directive *root, struct directive *e);
/* Returns the value of a parameter (if `in` is "instance_attributes") or of a meta attribute
 * ("meta_attributes"), or NULL. */
const char *element_value(struct directive *resource, const char *in, const char *name);
const char *element_parameter(struct directive *resource, const char *name);
bool element_has_rule(const struct directive *set);
bool element_is(const struct directive *e, const char *name);
/* Returns whether the element is a group, a clone or a bundle. */
bool element_is_set(const struct directive *e);
bool element_is_stonith(const struct directive *e);
/* True for a resource that only measures something, such as ping; see sensors.c. */
bool element_is_sensor(struct directive *e);
bool element_is_sbd(const struct directive *e);
bool element_is_remote(const struct directive *e);
bool element_is_drbd(const struct directive *e);

/* Parsers for values in Pacemaker's syntax. */
bool pcm_is_true(const char *value); /* this and pcm_is_false() return false for NULL */
bool pcm_is_false(const char *value);
double pcm_score(const char *text);
/* Converts a duration to haven's syntax. Returns NULL if it is NULL, zero or invalid. */
const char *pcm_time(struct import *im, const char *text);
bool pcm_role_is_promoted(const char *role);
bool pcm_role_is_unpromoted(const char *role);
/* Returns whether the action of an order constraint is stop or demote. */
bool pcm_action_stops(const char *action);
/* Returns whether `name` is a meta attribute that old CIBs keep among the agent's parameters. */
bool pcm_is_legacy_meta(const char *name);

/* These two functions parse `text` into `root`. They return false, after adding a remark, if the text is not
 * in their format or cannot be parsed. */
bool pcm_read_xml(struct import *im, const char *path, const char *text, struct directive *root);
bool pcm_read_crm(struct import *im, const char *path, char *text, struct directive *root);

struct corosync_node {
        struct place at;
        const char *name, *id;          /* NULL if not set */
        const char *address[LINKS_MAX]; /* NULL if missing, or unusable for other machines */
        struct corosync_node *next;
};

/* Returns the nodes of a corosync.conf. Returns NULL if there are none, or, after adding a remark, if the
 * file cannot be read. `ret_device` is set to the location of the quorum device, if there is one. */
struct corosync_node *pcm_read_corosync(struct import *im, const char *path, struct place *ret_device);

/* A resource of a unit, with the group or clone from which it inherits meta attributes. */
struct pcm_member {
        struct directive *e;
        const struct pcm_member *parent;
        struct pcm_member *next;
};

/* A colocation constraint between two units, with any score. Pacemaker places `dependent` relative to
 * `primary`. "Primary" has nothing to do with replication here. */
struct pcm_colocation {
        struct pcm_unit *dependent, *primary;
        double score;
        bool of_promoted;             /* applies only to the dependent's promoted instance */
        bool on_promoted, on_replica; /* refers only to the primary's promoted, or unpromoted, instances */
        struct pcm_colocation *next_primary, *next_dependent;
};

/* A location rule that 'require' or 'prefer' can express. */
struct pcm_condition {
        const char *text;
        bool required;
        unsigned met; /* bit N is set if node N meets the condition */
        struct pcm_condition *next;
};

/* A unit is a set of resources that is placed as a whole: a primitive, a group, or a clone of either. */
struct pcm_unit {
        const char *id;
        struct directive *e;
        struct pcm_member *member, **member_end; /* the unit's primitives, in order */
        /* `everywhere` marks a plain clone with several instances, and `promoted` a promotable clone. */
        bool everywhere, promoted;
        int position;            /* index among the units in file order */
        int size;                /* number of primitives that are not stopped */
        bool stopped, unmanaged; /* all members are stopped; some member is unmanaged */
        /* `blocked` means that the unit cannot start, because it depends on a unit that does not start.
         * `stranded` is set in addition if that dependency is a colocation rather than an order. */
        bool blocked, stranded;
        int copies; /* maximum number of instances of a clone */
        double stickiness, priority;
        long long load;
        double score[NODES_MAX];
        /* Bit N is set if the unit is banned from node N for a reason that `require` cannot express. */
        unsigned barred;
        struct pcm_condition *condition;
        struct pcm_colocation *primaries, *dependents;
        int node[NODES_MAX], node_count; /* the group's list of nodes */
        bool sticky;                     /* a dependent resource has stickiness */
        bool tied;                       /* some of its nodes have equal scores */
        /* True if stickiness keeps the unit from returning to its preferred node after a failure. */
        bool stays;
        const char *deviation;  /* Pacemaker behavior that the node list cannot express, or NULL */
        int precedence;         /* the group's 'priority' in haven */
        bool located;           /* a location constraint might refer to the unit */
        bool placed[NODES_MAX]; /* a location names the node, possibly with score 0 */
        struct item *item;      /* the group; NULL if the unit becomes none, as for fence devices */
        struct pcm_disk *disk;  /* the DRBD resource in the unit's group, or NULL */
        struct pcm_unit *user;  /* for a DRBD clone: the unit that received its disk, or NULL */
        struct pcm_link {
                struct pcm_unit *to;
                struct pcm_link *next;
        } * later, *needs; /* units ordered after this one; units that must start before it */
        /* Mandatory colocations: the units that this one must run with, and the units that must run with this
         * one. */
        struct pcm_link *with, *followers;
        unsigned visit; /* ID of the last search that reached the unit */
        struct pcm_unit *next;
};

struct pcm {
        struct import *im;
        struct place at; /* the input file */
        struct directive *root;
        const struct corosync_node *corosync;
        struct place quorum_device; /* `file` is NULL if there is none */
        int node_count;
        const char *uname[NODES_MAX], *node[NODES_MAX]; /* node names in Pacemaker and in haven */
        struct item *node_item[NODES_MAX];
        struct directive *node_element[NODES_MAX]; /* NULL if the node is only in corosync.conf */
        unsigned standby;                          /* bit N: node N is in standby */
        struct names sensors;       /* the healthy value of each attribute that a sensor sets */
        int check_count;            /* Number of checks that the sensors have added to each node. */
        const char *heartbeat_file; /* path of ha.cf, or NULL */
        const char *ping_hosts;     /* the ping targets in ha.cf */
        struct names attributes;    /* the node attributes that are in the draft */
        enum { PCM_DEFAULT, PCM_UTILIZATION, PCM_BALANCED, PCM_MINIMAL } strategy;
        const char *measure; /* the utilization attribute that became 'load', or NULL */
        long long capacity[NODES_MAX];
        struct names resources;    /* resource elements, indexed by ID */
        struct names said;         /* relations between groups that are already in the draft */
        struct names units;        /* maps the ID of each resource to its unit */
        struct names explanations; /* see pcm_explain() */
        struct names *options;     /* cache of cluster properties and resource defaults */
        struct pcm_unit *unit;
        struct pcm_level {
                const struct directive *e;
                bool applies[NODES_MAX];
                struct pcm_level *next;
        } * level; /* the levels of the fencing topology */
        unsigned visit;
        bool fences;          /* at least one fence device was written */
        unsigned fenceable;   /* bit N: a fence device covers node N */
        bool unfences;        /* a fence device has unfence = yes */
        bool watchdog;        /* a watchdog section was written */
        struct item *arbiter; /* the arbiter section, or NULL */
        const char *sbd_file; /* path of sbd's configuration file, or NULL */
        bool opt_in;          /* resources run only where a location constraint allows it */
        int drbd_files;       /* number of DRBD resource files */
        char *const *drbd_file;
};

/* pacemaker.c */
int pcm_find_node(const struct pcm *p, const char *uname);
/* Returns whether the unit has a resource that belongs in a group, and not only fence devices, sensors and
 * remote nodes. */
bool pcm_is_group(const struct pcm_unit *u);
/* Records why the element `e` was not translated. Nothing is reported yet: the audit decides later whether
 * the omission matters, and then uses this text. */
void pcm_explain(struct pcm *p, const struct directive *e, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Returns the reason that pcm_explain() recorded for the element, or NULL. */
const char *pcm_explanation(const struct pcm *p, const struct directive *e);
/* Adds a setting to a group, or a value to its list, before the group's resources. */
void pcm_group_set(struct pcm *p, struct item *group, const char *word, const char *value, bool list);

/* options.c: cluster properties and meta attributes. Lookups return NULL if the option is not set. */
const char *pcm_property(const struct pcm *p, const char *name);
/* Returns the property fencing-NAME, or else stonith-NAME, its name in older Pacemaker releases. */
const char *pcm_fencing_property(const struct pcm *p, const char *name);
/* Returns the meta attribute that applies to the member: its own, an inherited one, or that of
 * rsc_defaults. */
const char *pcm_meta(const struct pcm *p, const struct pcm_member *m, const char *name);
const char *pcm_operation_default(const struct pcm *p, const char *name);
void pcm_read_options(const struct pcm *p, struct pcm_unit *u);
void pcm_draft_options(struct pcm *p, struct pcm_unit *u);
void pcm_report_options(struct pcm *p);

/* expand.c */
void pcm_expand_definitions(struct pcm *p); /* expands id-ref, templates and containers */
void pcm_expand_locations(struct pcm *p);   /* expands patterns and sets; requires the units */

/* rule.c. The tests return 1 or 0, or -1 if the result cannot be known from the configuration. */
int pcm_rule_matches(const struct pcm *p, const struct directive *rule, int node, double *ret_score);
bool pcm_rule_tests_sensor(const struct pcm *p, struct directive *rule);
int pcm_pattern_matches(const char *pattern, const char *text);
int pcm_level_matches(const struct pcm *p, const struct directive *level, int node);
/* Returns the rank of a fencing level. A node uses only its levels of the highest rank. Levels for its name
 * rank highest, then those for a pattern, and then those for an attribute. */
int pcm_level_rank(const struct directive *level);
/* Converts the rule, or its negation, to a condition of haven.conf. Returns NULL if no condition can express
 * it. */
const char *pcm_rule_condition(const struct pcm *p, const struct directive *rule, bool negated);
/* Adds the condition to the group's setting `word`, and its attribute to the nodes. */
void pcm_draft_condition(struct pcm *p, struct item *group, const char *word, const char *condition);

/* sensors.c */
void pcm_collect_sensors(struct pcm *p); /* call before rules are evaluated */
void pcm_draft_sensor(struct pcm *p, struct directive *e);

/* initial_state.c */
void pcm_read_states(struct pcm *p);
void pcm_block_dependents(struct pcm *p);                      /* requires pcm_locations() */
void pcm_draft_state(struct pcm *p, const struct pcm_unit *u); /* call after all units are drafted */

/* scheduler_simulation.c: computes the node lists of all units. Requires pcm_locations(). */
void pcm_schedule(struct pcm *p);

/* utilization.c */
void pcm_capacities(struct pcm *p); /* call before pcm_locations() */
void pcm_draft_load(struct pcm *p, const struct pcm_unit *u);
void pcm_draft_priorities(struct pcm *p); /* requires pcm_constraints() */
void pcm_report_utilization(struct pcm *p, const struct directive *pair, const char *id);

/* operations.c */
/* Returns the operation's own value of the option, or else that of op_defaults, or "". */
const char *pcm_operation_option(const struct pcm *p, struct directive *op, const char *name);
void pcm_draft_operations(struct pcm *p, struct item *r, struct directive *e);
/* Imports allow-migrate. Returns whether the unit's resource uses live migration, which makes its data
 * exclusive. */
bool pcm_draft_migration(struct pcm *p, const struct pcm_unit *u);
void pcm_draft_failure(struct pcm *p, const struct pcm_unit *u);

/* sbd.c */
void pcm_draft_watchdog(struct pcm *p);
void pcm_draft_pill(struct pcm *p, struct item *fence, struct directive *e);

/* location.c */
void pcm_locations(struct pcm *p); /* computes all scores; requires pcm_link_units() */
void pcm_draft_nodes(struct pcm *p, const struct pcm_unit *u);
/* Returns whether `id` names a member of the unit other than the first. */
bool pcm_is_later_member(const struct pcm_unit *u, const char *id);
void pcm_report_ties(struct pcm *p);
void pcm_draft_conditions(struct pcm *p, const struct pcm_unit *u);

/* constraints.c */
void pcm_link_units(struct pcm *p);  /* call before the units are drafted */
void pcm_constraints(struct pcm *p); /* call after the units are drafted */

/* resource.c */
void pcm_resource(struct pcm *p, const struct pcm_unit *u, struct directive *e, bool *ret_data);

/* fencing.c: adds all fence devices and the arbiter. */
void pcm_fences(struct pcm *p);

/* drbd.c */
void pcm_assign_disks(struct pcm *p); /* requires pcm_link_units() */
void pcm_draft_disk(struct pcm *p, const struct pcm_unit *u);
struct directive *pcm_disk_element(const struct pcm_disk *disk);
/* Returns haven's name for `device` if it is the disk's device, and NULL otherwise. */
const char *pcm_disk_device(const struct pcm_disk *disk, const char *device);
