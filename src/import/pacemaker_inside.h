/* pacemaker_inside.h - what the parts of the Pacemaker import share, and no one else.
 *
 * Both forms of the file become one tree of elements, as the XML has them: the directive's first word is the
 * element's name, after it come its attributes, name and value in turn. What crm writes beside each other and
 * XML within each other is referred to by a "resource_ref". */
#pragma once

#include "config/config.h"
#include "import/directive.h"

#define PCM_INFINITY 1000000 /* the score that Pacemaker treats as infinite */

/* The value of an attribute, or "". */
const char *element_get(const struct directive *e, const char *name);
/* The next element in the order of the file, without what is in "status"; NULL at the end. */
struct directive *element_next(const struct directive *root, struct directive *e);
/* The value of a parameter (`in` "instance_attributes") or meta attribute ("meta_attributes"), or NULL. */
const char *element_value(struct directive *resource, const char *in, const char *name);
const char *element_parameter(struct directive *resource, const char *name);
bool element_has_rule(const struct directive *set);
bool element_is(const struct directive *e, const char *name);
/* A group, a clone or a bundle. */
bool element_is_set(const struct directive *e);
bool element_is_stonith(const struct directive *e);
bool element_is_sensor(struct directive *e); /* see pacemaker_sensor.c */
bool element_is_sbd(const struct directive *e);
bool element_is_remote(const struct directive *e);
bool element_is_drbd(const struct directive *e);

/* Values in Pacemaker's syntax. */
bool pcm_is_true(const char *value); /* both are false for NULL */
bool pcm_is_false(const char *value);
double pcm_score(const char *text);
/* The duration in haven's syntax; NULL: it is zero or invalid. */
const char *pcm_time(struct import *im, const char *text);
bool pcm_role_is_promoted(const char *role);
bool pcm_role_is_unpromoted(const char *role);
/* Whether the action of an order constraint is stop or demote. */
bool pcm_action_stops(const char *action);
/* Old CIBs keep some meta attributes among the parameters of the agent. */
bool pcm_is_legacy_meta(const char *name);

/* Both return false when the file is not of that form, or could not be read, which is remarked. */
bool pcm_read_xml(struct import *im, const char *path, const char *text, struct directive *root);
bool pcm_read_crm(struct import *im, const char *path, char *text, struct directive *root);

struct corosync_node {
        struct place at;
        const char *name, *id;          /* NULL: not said */
        const char *address[LINKS_MAX]; /* NULL: none, or one that says nothing to other machines */
        struct corosync_node *next;
};

/* The nodes of a corosync.conf; NULL: it has none, or could not be read, which is remarked. `ret_device` is set
 * to the place of a quorum device, if there is one. */
struct corosync_node *pcm_read_corosync(struct import *im, const char *path, struct place *ret_device);

/* A resource of a unit, with the group or clone from which it inherits meta attributes. */
struct pcm_member {
        struct directive *e;
        const struct pcm_member *parent;
        struct pcm_member *next;
};

/* A colocation of any score between two units. */
struct pcm_colocation {
        struct pcm_unit *dependent, *primary;
        double score;
        bool of_promoted;             /* it applies only to the promoted instance of the dependent */
        bool on_promoted, on_replica; /* it refers only to those instances of the primary */
        struct pcm_colocation *next_primary, *next_dependent;
};

/* A location rule that 'require' or 'prefer' can express. */
struct pcm_condition {
        const char *text;
        bool required;
        unsigned met; /* bit N: node N meets it */
        struct pcm_condition *next;
};

/* What is placed as one: a primitive, a group, or clones of one of them. */
struct pcm_unit {
        const char *id;
        struct directive *e;
        struct pcm_member *member, **member_end; /* its primitives, in order */
        bool everywhere, promoted;               /* promoted: a copy on each node, of which one is */
        int position;                            /* among the units, in the order of the file */
        int size;                                /* primitives that are not stopped */
        bool stopped, unmanaged;                 /* stopped: all of it; unmanaged: any part */
        bool blocked, stranded; /* it needs a unit that does not start; stranded: through a colocation */
        int copies;             /* of a clone: the maximum number of instances */
        double stickiness, priority;
        long long load;
        double score[NODES_MAX];
        unsigned barred; /* bit N: something other than a condition bans it from node N */
        struct pcm_condition *condition;
        struct pcm_colocation *primaries, *dependents;
        int node[NODES_MAX], node_count; /* the group's list of nodes */
        bool sticky;                     /* a dependent resource has stickiness */
        bool tied;                       /* some of its nodes have equal scores */
        bool stays;                      /* stickiness keeps it from returning to its first node */
        const char *deviation;           /* what Pacemaker does that the list cannot express; NULL: nothing */
        int precedence;                  /* haven's priority */
        bool located;                    /* a location constraint may refer to it */
        bool placed[NODES_MAX];          /* a location names the node, perhaps with a score of 0 */
        struct item *item;               /* the group; NULL: it is none, but a check or a fence */
        struct pcm_disk *disk;           /* the DRBD resource that is written into its group; NULL: none */
        struct pcm_unit *user; /* of a DRBD clone: the unit that has received its disk; NULL: none */
        struct pcm_link {
                struct pcm_unit *to;
                struct pcm_link *next;
        } * later, *needs;                 /* ordered after it; before it by a mandatory order */
        struct pcm_link *with, *followers; /* its mandatory colocations; those that name it */
        unsigned visit;                    /* the last search that reached it */
        struct pcm_unit *next;
};

struct pcm {
        struct import *im;
        struct place at; /* the file */
        struct directive *root;
        const struct corosync_node *corosync;
        struct place quorum_device; /* without a file: there is none */
        int node_count;
        const char *uname[NODES_MAX], *node[NODES_MAX]; /* Pacemaker's name, and haven's */
        struct item *node_item[NODES_MAX];
        struct directive *node_element[NODES_MAX]; /* NULL: the node is only in corosync.conf */
        unsigned standby;                          /* bit N: node N is in standby */
        struct names sensors;       /* the healthy value of each attribute that a sensor sets */
        int check_count;            /* of each node */
        const char *heartbeat_file; /* ha.cf; NULL: not known */
        const char *ping_hosts;     /* of ha.cf */
        struct names attributes;    /* the node attributes that are in the draft */
        enum { PCM_DEFAULT, PCM_UTILIZATION, PCM_BALANCED, PCM_MINIMAL } strategy;
        const char *measure; /* the utilization attribute that became 'load'; NULL: none */
        long long capacity[NODES_MAX];
        struct names resources;    /* element by id */
        struct names said;         /* what groups say of each other already */
        struct names units;        /* unit by the id of each resource in it */
        struct names explanations; /* see pcm_explain() */
        struct names *options;     /* cache of cluster properties and resource defaults */
        struct pcm_unit *unit;
        struct pcm_level {
                const struct directive *e;
                bool applies[NODES_MAX];
                struct pcm_level *next;
        } * level; /* of the fencing topology */
        unsigned visit;
        bool fences;          /* at least one fence device was written */
        unsigned fenceable;   /* bit N: one of them fences node N */
        bool unfences;        /* one of them has unfence = yes */
        bool watchdog;        /* a watchdog section was written */
        struct item *arbiter; /* NULL: none was written */
        const char *sbd_file; /* NULL: not known */
        bool opt_in;          /* a resource runs where a location says so, and nowhere else */
        int drbd_files;       /* resource files of DRBD */
        char *const *drbd_file;
};

/* pacemaker.c */
int pcm_find_node(const struct pcm *p, const char *uname);
/* Whether the unit has a resource for a group, and not only fence devices, sensors and remote nodes. */
bool pcm_is_group(const struct pcm_unit *u);
/* Records why an element was not translated. The audit decides whether that is a loss, and reports it. */
void pcm_explain(struct pcm *p, const struct directive *e, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* NULL: none was recorded. */
const char *pcm_explanation(const struct pcm *p, const struct directive *e);
/* Adds a setting to a group, or a value to its list, before the group's resources. */
void pcm_group_set(struct pcm *p, struct item *group, const char *word, const char *value, bool list);

/* pacemaker_options.c: cluster properties and meta attributes. Lookups return NULL if the option is not set. */
const char *pcm_property(const struct pcm *p, const char *name);
/* The property fencing-NAME, or stonith-NAME as it used to be called. */
const char *pcm_fencing_property(const struct pcm *p, const char *name);
/* The value that applies to the member: its own, an inherited one, or that of rsc_defaults. */
const char *pcm_meta(const struct pcm *p, const struct pcm_member *m, const char *name);
const char *pcm_operation_default(const struct pcm *p, const char *name);
void pcm_read_options(const struct pcm *p, struct pcm_unit *u);
void pcm_draft_options(struct pcm *p, struct pcm_unit *u);
void pcm_report_options(struct pcm *p);

/* pacemaker_expand.c */
void pcm_expand_definitions(struct pcm *p); /* id-ref, templates and containers */
void pcm_expand_locations(struct pcm *p);   /* patterns and sets; requires the units */

/* pacemaker_rule.c. The tests return 1 or 0, or -1 if the result cannot be known from the configuration. */
int pcm_rule_matches(const struct pcm *p, const struct directive *rule, int node, double *ret_score);
bool pcm_rule_tests_sensor(const struct pcm *p, struct directive *rule);
int pcm_pattern_matches(const char *pattern, const char *text);
int pcm_level_matches(const struct pcm *p, const struct directive *level, int node);
/* A node uses only its fencing levels of the highest rank: those for its name, then for a pattern, then for an attribute. */
int pcm_level_rank(const struct directive *level);
/* The rule, or its opposite, as a condition of haven.conf; NULL: there is no such condition. */
const char *pcm_rule_condition(const struct pcm *p, const struct directive *rule, bool negated);
/* Adds the condition to the group's setting `word`, and its attribute to the nodes. */
void pcm_draft_condition(struct pcm *p, struct item *group, const char *word, const char *condition);

/* pacemaker_sensor.c */
void pcm_collect_sensors(struct pcm *p); /* before rules are evaluated */
void pcm_draft_sensor(struct pcm *p, struct directive *e);

/* pacemaker_state.c */
void pcm_read_states(struct pcm *p);
void pcm_block_dependents(struct pcm *p);                      /* requires pcm_locations() */
void pcm_draft_state(struct pcm *p, const struct pcm_unit *u); /* when all units are drafted */

/* pacemaker_schedule.c: the node lists of all units; requires pcm_locations(). */
void pcm_schedule(struct pcm *p);

/* pacemaker_capacity.c */
void pcm_capacities(struct pcm *p); /* before pcm_locations() */
void pcm_draft_load(struct pcm *p, const struct pcm_unit *u);
void pcm_draft_priorities(struct pcm *p); /* requires pcm_constraints() */
void pcm_report_utilization(struct pcm *p, const struct directive *pair, const char *id);

/* pacemaker_operation.c */
/* The operation's own value, or that of op_defaults, or "". */
const char *pcm_operation_option(const struct pcm *p, struct directive *op, const char *name);
void pcm_draft_operations(struct pcm *p, struct item *r, struct directive *e);
/* Returns whether the unit's resource is migrated live, which makes its data exclusive. */
bool pcm_draft_migration(struct pcm *p, const struct pcm_unit *u);
void pcm_draft_failure(struct pcm *p, const struct pcm_unit *u);

/* pacemaker_sbd.c */
void pcm_draft_watchdog(struct pcm *p);
void pcm_draft_pill(struct pcm *p, struct item *fence, struct directive *e);

/* pacemaker_location.c */
void pcm_locations(struct pcm *p); /* the scores of all units; requires pcm_link_units() */
void pcm_draft_nodes(struct pcm *p, const struct pcm_unit *u);
/* Whether `id` names a member of the unit other than the first. */
bool pcm_is_later_member(const struct pcm_unit *u, const char *id);
void pcm_report_ties(struct pcm *p);
void pcm_draft_conditions(struct pcm *p, const struct pcm_unit *u);

/* pacemaker_constraints.c */
void pcm_link_units(struct pcm *p);  /* before the units are drafted */
void pcm_constraints(struct pcm *p); /* afterwards */

/* pacemaker_resource.c */
void pcm_resource(struct pcm *p, const struct pcm_unit *u, struct directive *e, bool *ret_data);

/* pacemaker_fence.c: all fence devices, and the arbiter. */
void pcm_fences(struct pcm *p);

/* pacemaker_drbd.c */
void pcm_assign_disks(struct pcm *p); /* requires pcm_link_units() */
void pcm_draft_disk(struct pcm *p, const struct pcm_unit *u);
struct directive *pcm_disk_element(const struct pcm_disk *disk);
/* haven's name for `device` if it is the device of the disk, otherwise NULL. */
const char *pcm_disk_device(const struct pcm_disk *disk, const char *device);
