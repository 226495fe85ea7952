/* group_inside.h - what a group is made of; for the files group*.c only, everybody else reads group.h.
 *
 * group.c        its steps up and down, and what breaks
 * group_each.c   what all its resources are told alike, and what is asked of it
 * group_host.c   resources that run in another resource (runs-in)
 * group_life.c   creating and freeing it
 * group_maintenance.c which of its resources are in maintenance
 * group_migrate.c live migration
 * group_orders.c starting, stopping and adopting it
 * group_probe.c  instances that were started outside of haven, and the end of maintenance
 * group_problems.c its entries in the cluster's list of problems
 * group_reload.c another generation of its configuration takes the place of this one
 */
#pragma once

#include "resource/group.h"

enum group_state {
        GROUP_IDLE,        /* nothing of it runs, as far as we know */
        GROUP_PROBING,     /* the group is not here: finding and stopping what was started manually */
        GROUP_LOOKING,     /* asking what a former core left running */
        GROUP_STARTING,    /* going up */
        GROUP_UP,          /* all of `part` runs */
        GROUP_MENDING,     /* going down to the broken resource, to go up again */
        GROUP_PAUSED,      /* about to go up again */
        GROUP_UNDOING,     /* it did not start: going all the way down */
        GROUP_STOPPING,    /* going down as told */
        GROUP_BROKEN,      /* `restart` is used up; what is left runs until told to stop */
        GROUP_STOP_FAILED, /* something cannot be stopped */
};

/* A resource that a reload stops. */
struct group_leaver {
        struct resource *resource;
        bool kept; /* it is still in the group and will be started again; otherwise it is freed */
};

struct group_run {
        struct group_run *next; /* in world->groups */
        struct resource_world *world;
        char name[NAME_SIZE];
        size_t count;
        struct resource *resource[RESOURCES_MAX];
        bool never_ready; /* none of them has anything to get ready, as the last look showed */
        /* to be stopped for a reload, in reverse, before anything else is stopped or started */
        size_t leaving_count;
        struct group_leaver leaving[2 * RESOURCES_MAX];
        bool later;  /* another reload has come meanwhile: it is carried out after this one */
        bool intact; /* a reload has not stopped or started anything yet, and nothing has failed since */
        bool stuck;  /* a resource in `leaving` could not be stopped */
        bool stop_has_failed; /* since the group was last idle or starting */
        bool postponed; /* the reload waits for a stuck group that starts after this one; the old resources keep running */
        bool reloading; /* a reload restarts resources, and the local groups that start after this one are held down */
        bool requested; /* `reloading` is for `haven restart` */
        bool abandoned; /* a group that this one starts after did not come back from a reload; see `why` */
        bool routine; /* nothing had failed when the current probe began, so finding everything is no event */
        bool noted;   /* other nodes have been told that the group may be running here */
        bool wait_reported;
        instant outdated_since[NODES_MAX]; /* the node's note is from another haven-core; 0: it is not */
        instant waiting_since;             /* for another node to stop its instance; 0: not waiting */

        enum group_state state;
        struct engine_epoch epoch;
        enum engine_part part;
        bool probe;
        bool foreign;                 /* what did not start did not because somebody else has its address */
        bool whole;                   /* it ran as a whole under this order: a break is FAILED */
        enum engine_report_kind owed; /* to be reported when it is up */
        bool released;                /* this stop has reported RELEASED */
        bool again;                   /* start once it is down */
        bool ended;                   /* its database was, last: no fresh start of what is to be counted */
        bool data;                    /* nothing of it may run twice */
        unsigned strays;              /* stopped in a row, the last one at stray_at */
        instant stray_at;
        size_t mend_from; /* this one and those after it go down first */
        char why[RESOURCE_TEXT + 128];

        struct engine_maintenance maintenance; /* `group` includes maintenance of the whole cluster */
        bool ignores_failures;                 /* on-failure = ignore */
        bool recovering;                       /* resources are being restarted after a failure */
        int restart_max;
        span restart_window;
        size_t restart_count;
        instant *restarts; /* the last restart_max of them, oldest first */
        struct loop_timer *pause;
        struct loop_timer *turn; /* it goes on in another turn of the loop */

        struct prerequisites *prerequisites; /* of its notify program and command checks */

        struct group_migration *migration;
        bool start_forbidden; /* see engine_forbid_start() */

        bool stepping, step_again;
        group_report_fn *on_report;
        void *user;
};

/* The only writer of `state`. */
void group_set_state(struct group_run *g, enum group_state state);
/* Goes on until it must wait. */
void group_step(struct group_run *g);
/* Whether going down has to do with it. `unknown`: also if nobody has looked. */
bool group_must_stop(const struct resource *r, bool unknown);
/* Takes over how often it may be restarted, keeps what of that is used up, and whether it is exclusive in its
 * data. 0, or -ENOMEM: nothing changed. */
int group_take_budget(struct group_run *g, const struct config_group *config);
void group_report(struct group_run *g, enum engine_report_kind kind, const char *text);
void group_report_note(struct group_run *g, enum resource_kind resource, const char *text);
/* Whether it is on its way up. */
bool group_is_rising(const struct group_run *g);
/* Stops the resource unless that is under way or has to wait. Returns whether there may be more to do now. */
bool group_stop_one(struct group_run *g, struct resource *r);
void group_start_again(struct group_run *g);
/* Callbacks of the timers `pause` and `turn`. */
void group_on_pause(void *user);
void group_on_turn(void *user);
/* Steps again shortly: for conditions of other groups and other nodes. */
void group_poll(struct group_run *g);

/* group_reload.c. Stops the next resource of `leaving`. True: the step is done, and `ret_more` is its result. */
bool group_leaving_step(struct group_run *g, bool *ret_more);
/* Whether a reload of this group has to wait until the groups that start after it are down. Postpones the reload if one of
 * them is stuck, or sets `abandoned` if this group does not work either. */
bool group_waits_for_dependents(struct group_run *g);
/* Whether a group that this one starts after is being restarted by a reload. */
bool group_waits_for_prerequisite(const struct group_run *g);
/* The group is up again after a reload, or will not be. */
void group_end_reloading(struct group_run *g);

/* group_host.c. Before `r` is stopped, determines the state of the resource in which it runs. True: that was this step, and
 * `ret_more` is its result. */
bool group_host_step(struct group_run *g, struct resource *r, bool *ret_more);
/* Whether the failed stop of `r` is not final, because its host has failed and is stopped next. */
bool group_host_takes_over_stop(const struct group_run *g, const struct resource *r);

/* group_maintenance.c */
/* Whether all of the group is in maintenance on this node. */
bool group_in_maintenance(const struct group_run *g);
/* Whether the recovery of the resources from index `from` on must wait for the end of maintenance. */
bool group_defers_recovery(const struct group_run *g, size_t from);

/* group_reload.c. Whether the group, or a running group that would restart with it, has a resource in maintenance. */
bool group_restart_meets_maintenance(const struct group_run *g);

/* group_migrate.c */
int group_migration_new(struct group_run *g);
void group_migration_free(struct group_migration *m);
bool group_is_migrating(const struct group_run *g);
/* On the target: takes over the resource that has arrived, or restarts it. False: there is no migration. */
bool group_migration_completes(struct group_run *g);
/* The group is about to stop. */
void group_migration_cancel(struct group_run *g);
bool group_migration_delays_stop(const struct group_run *g);
/* Whether a migration from or to this node is in progress and within its timeouts. */
bool group_migration_delays_shutdown(const struct group_run *g);

/* group_probe.c */
void group_probe(struct group_run *g);
bool group_step_probing(struct group_run *g);
void group_on_stray(struct group_run *g, struct resource *r);
/* A resource could not be stopped although the group is not here. */
void group_on_stray_stuck(struct group_run *g);
void group_publish_note(struct group_run *g);
/* Whether `r` must not start yet, because it may be running on another node. NULL asks about any resource. */
bool group_waits_for_other_node(struct group_run *g, struct resource *r);

/* Nothing of a reload is left to be stopped: the next one is carried out, if it has come. */
void group_reload_done(struct group_run *g);
/* For resource_new(): `user` is the group. */
void group_on_resource(void *user, struct resource *r, enum resource_event event, const char *text);
/* Whether a resource has to catch up before the old owner may stop. */
bool group_catches_up(struct group_run *g);
