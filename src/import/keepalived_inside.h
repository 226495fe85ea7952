/* keepalived_inside.h - what the parts of the keepalived import share, and no one else.
 *
 * The files of all nodes say the same of most things, each for its own node. An instance is known by its
 * name, or else by its virtual router's number, which is what counts on the network. */
#pragma once

#include "import/directive.h"

#define KA_NODES 16
#define KA_OWNER 255 /* the priority of the node that owns the address in VRRP */

struct ka_node {
        const char *name, *path;
        struct directive *conf;
        struct directive *global; /* global_defs; NULL: there is none */
        struct item *item;
};

struct ka_instance {
        const char *name;
        struct directive *of[KA_NODES]; /* NULL: that node does not have it */
        int priority[KA_NODES];
        struct ka_group *group;
        struct ka_instance *next;
};

/* A sync group, or an instance by itself. */
struct ka_group {
        const char *name;
        struct item *item;
        struct directive *sync[KA_NODES]; /* NULL: it is none */
        int order[KA_NODES], node_count;  /* nodes, the best one first */
        int priority[KA_NODES];           /* by node; 0: it does not take part */
        int bonus[KA_NODES];              /* by which scripts that succeed raise it */
        bool weighs;                      /* some scripts have a weight: `at` says where one is tracked */
        struct place at;
        bool counts; /* what the numbers are matters, and not their order alone */
        struct ka_group *next;
};

struct ka {
        struct import *im;
        int node_count;
        struct ka_node node[KA_NODES];
        struct ka_instance *instance;
        struct ka_group *group, **group_end;
        int group_count[KA_NODES]; /* that a node takes part in */
        int check_count[KA_NODES];
        struct names owners; /* floating address to struct ka_group */
};

/* A time in seconds, as keepalived has it, in microseconds; `fallback` where there is none. */
int64_t ka_time(const struct directive *d, int64_t fallback);
int ka_number(const struct directive *d, int fallback);
/* The same as haven writes it: "3.6s". */
const char *ka_time_text(struct import *im, int64_t us);
/* The setting of the first of these that is there: instance, then global_defs. */
struct directive *ka_setting(const struct ka *k, int node, struct directive *in, const char *word,
                             const char *global_word);

/* A script of keepalived as a command line with the same arguments, for haven or for a shell. */
const char *ka_command(struct ka *k, const char *text, struct place at);
/* The user and group of a script. */
struct ka_account {
        const char *user, *group; /* group "": the user's primary group */
        bool is_named;            /* false: keepalived's default */
};
/* From the words of `d` that begin at index `word`, or else from script_user. `d` may be NULL. */
struct ka_account ka_account(struct ka *k, int node, const struct directive *d, size_t word);
/* Sets the user of the command check that was made from `script`, a vrrp_script or MISC_CHECK block. */
void ka_draft_user(struct ka *k, int node, struct directive *script, struct item *check);
/* Translates a line such as notify_down, which may be NULL, into the command setting `setting` of a director. */
void ka_draft_hook(struct ka *k, int node, const struct directive *d, struct item *in, const char *setting);

/* Adds the instance's periodic gratuitous ARP to one of its address sections. */
void ka_draft_announcements(struct ka *k, const struct ka_instance *i, struct item *address);

/* Removes the lines that keepalived ignores, and joins repeated blocks. */
void ka_drop_ignored(struct import *im, struct directive *in);
/* Reports a keyword that lacks a parameter which keepalived requires. Returns whether `d` is such a keyword. */
bool ka_report_missing_parameter(struct import *im, const struct directive *d);
/* Reports the instances that keep keepalived from starting. Call after ka_vrrp(). */
void ka_report_invalid_instances(struct ka *k);
/* Whether the instance is subject to vrrp_strict or strict_mode on that node. */
bool ka_is_strict(struct ka *k, const struct ka_instance *i, int node);

/* In this order, for in this order it is written. */
void ka_vrrp(struct ka *k);   /* reads who may run what; drafts nothing */
void ka_groups(struct ka *k); /* groups without what is in them */
void ka_track(struct ka *k);  /* what they depend on: checks, mostly of the nodes */
void ka_lvs(struct ka *k);    /* virtual servers */
void ka_addresses(struct ka *k);
void ka_audit_addresses(struct ka *k); /* reports each virtual IP of the files that the draft lacks */
void ka_notify(struct ka *k);          /* routes, rules, and programs that are told */
void ka_prefer(struct ka *k);          /* by how much each node is preferred */
