/* kind.h - what every kind of resource can do, and the resource as its group sees it.
 *
 * One file per kind (address.c, service.c, process.c, script.c) fills a `struct kind` and embeds `struct
 * resource` as the first member of its own. A kind does and reports; whether to try again, and in which
 * order, is decided in group.c. */
#pragma once

#include "config/config.h"
#include "resource/engine.h"
#include "resource/handle.h"

#include <stdbool.h>

#define RESOURCE_TEXT 1536

enum resource_state {
        RESOURCE_UNKNOWN, /* nobody has looked since the engine was made */
        RESOURCE_LOOKING, /* being looked at, for adoption */
        RESOURCE_STOPPED, /* certainly does not run */
        RESOURCE_STARTING,
        RESOURCE_STARTED,
        RESOURCE_STOPPING,
        RESOURCE_FAILED,      /* did not start, or broke; something of it may be left */
        RESOURCE_STOP_FAILED, /* may still run although it was stopped */
};

enum resource_event {
        RESOURCE_EV_STARTED,
        RESOURCE_EV_START_FAILED,
        RESOURCE_EV_START_FOREIGN, /* somebody else has it: not taken, and nobody here is to blame */
        RESOURCE_EV_START_REFUSED, /* as FAILED, and trying again would not help */
        RESOURCE_EV_STOPPED,
        RESOURCE_EV_STOP_FAILED,
        RESOURCE_EV_FAILED,  /* broke while started */
        RESOURCE_EV_GONE,    /* taken away while started by somebody of ours who knows what he does */
        RESOURCE_EV_ENDED,   /* a copy that is written, or was to be, is no more; nobody is to blame, and only
                                another epoch helps */
        RESOURCE_EV_PRESENT, /* answers to look(): it runs, and is watched from now on */
        RESOURCE_EV_ABSENT,
        RESOURCE_EV_UNCLEAR, /* the probe failed, so the resource may be running */
        RESOURCE_EV_UNFIT,   /* these and what follows at any time */
        RESOURCE_EV_FIT,
        RESOURCE_EV_LESSER, /* it could serve, and another node that is heard has newer data */
        RESOURCE_EV_EQUAL,
        RESOURCE_EV_STRAY, /* runs although it is stopped: somebody else has started it */
        RESOURCE_EV_STRAY_GONE,
        RESOURCE_EV_NOTE,
        RESOURCE_EV_COPY, /* it has said how its copy is; no text */
};

struct resource;
struct bus;
struct problem_sink;

/* What all resources of an engine share. */
struct resource_world {
        struct engine_setup setup; /* its config is the present generation */
        instant lease_end;
        bool begun;                   /* the loop turns by now: nothing of ours may wait any more */
        struct bus *bus;              /* to systemd; NULL until the first service needs it (bus.h) */
        struct copy_process *ending;  /* databases that stop in good order, whose resources are gone */
        void (*on_ended)(void *user); /* the last of them has; may be NULL */
        void *ended_user;
        struct tools *tools;        /* what agents ask and say; NULL until one is promotable (tools.h) */
        struct group_run *groups;   /* all groups, as a linked list */
        struct last_stop *stopping; /* promotable agents whose resources are gone (last_stop.h) */
};

typedef void resource_event_fn(void *user, struct resource *r, enum resource_event event, const char *text);

struct kind {
        const char *name;
        size_t size; /* of the kind's own struct */
        /* 0 or a negative errno; then done() is still called */
        int (*init)(struct resource *r);
        /* Frees what the kind holds; what runs goes on running. */
        void (*done)(struct resource *r);
        /* Ends in STARTED or one of the failures, perhaps before it returns. Starting what runs is right. */
        void (*start)(struct resource *r);
        /* What may begin already while others start before it; may be NULL. */
        void (*prepare)(struct resource *r);
        /* In whatever state: also while start() or look() is under way, or when nobody knows what runs. Ends
         * in STOPPED or STOP_FAILED, perhaps before it returns. */
        void (*stop)(struct resource *r);
        /* Ends in PRESENT, ABSENT or UNCLEAR, perhaps before it returns. */
        void (*look)(struct resource *r);
        /* Runs the periodic health check of a started resource immediately; may be NULL. */
        void (*check_now)(struct resource *r);
        /* The time set by resource_timer() or by resource_start() and resource_stop() is up. False: treat it
         * as a failure of what is under way. NULL: always false. */
        bool (*expired)(struct resource *r);
        /* Takes another definition that resource_is() finds equal although it is not; may be NULL. 0 or a
         * negative errno: it goes on as before. */
        int (*renew)(struct resource *r, const struct config_resource *config);
        /* Whether renew() can apply a definition that resource_is() finds different, without a restart. May be NULL. */
        bool (*can_reload)(const struct resource *r, const struct config_resource *config);
        /* It may have to be started any time, or no longer; `held`: an earlier core's order is in force, so
         * it comes to look() or stop() first. Said again and again; may be NULL. */
        void (*ready)(struct resource *r, bool ready, bool held);
        /* What was made ready goes, before this returns; done() follows. May be NULL. */
        void (*withdraw)(struct resource *r);
        /* Of copies: what the cluster wants of them here, also while the group is elsewhere. `rests`: nobody
         * is to be served. NULL: this node is to have none. `closes`: what uses the data here is on its way
         * down. Said again and again; may be NULL. */
        void (*copies)(struct resource *r, const struct cluster_copies *wish, bool rests, bool closes);
        /* Of trees that follow: who has the group, -1: nobody; also while that is this node. Said again and again, on
         * nodes of the group; may be NULL. */
        void (*follow)(struct resource *r, int owner, struct engine_epoch epoch, bool planned);
        /* Whether the target of a switchover still has to catch up, so that the old owner must keep serving. Asked again
         * after each event of the resource; may be NULL. */
        bool (*catches_up)(struct resource *r, struct engine_epoch epoch);
        void (*lease)(struct resource *r);    /* world->lease_end moved; may be NULL */
        void (*lapse)(struct resource *r);    /* engine_lapse(); may be NULL */
        void (*announce)(struct resource *r); /* may be NULL */
        /* The state as people see it where it differs from resource_state_name(); may be NULL, return NULL.
         */
        const char *(*shown)(const struct resource *r);
        /* Raises the problems that the resource has on this node now, and starts its readiness checks when they are due
         * (problem/readiness.h). Called at least once a second on every node of the group, in any state. Must not block,
         * and must not call resource_say(). May be NULL. */
        void (*readiness)(struct resource *r, const struct problem_sink *to);
};

struct resource {
        const struct kind *kind;
        struct resource_world *world;
        struct config_resource config; /* our own copy: it outlives a generation of the configuration */
        char group[NAME_SIZE];
        enum resource_state state;
        struct engine_epoch epoch;
        bool probe;
        bool unfit;             /* UNFIT was said, and FIT not yet */
        bool lesser;            /* likewise */
        bool stray;             /* likewise */
        bool stray_is_harmless; /* the stray instance cannot write: a read-only mount */
        bool on_standby;        /* the current probe is on a node that does not run the group */
        bool host_is_stopped; /* during this stop, the resource in which it runs (runs-in) is confirmed stopped */
        bool unclear;         /* the state is UNKNOWN because a probe failed */
        bool maintenance; /* of the resource, its group, this node or the cluster: a failure is only reported */
        bool ran_here;    /* seen running since the last maintenance, and the group has not left this node */
        bool seen;        /* see resource_was_seen() */
        struct loop_timer *timer;
        resource_event_fn *on_event;
        void *user;
        char text[RESOURCE_TEXT];
};

extern const struct kind kind_address;
extern const struct kind kind_service;
extern const struct kind kind_process;
extern const struct kind kind_script;
extern const struct kind kind_director;
extern const struct kind kind_realserver;
extern const struct kind kind_postgresql;
extern const struct kind kind_mariadb;
extern const struct kind kind_drbd;
extern const struct kind kind_ocf;
extern const struct kind kind_filesystem;
extern const struct kind kind_mirror;
extern const struct kind kind_nfs;
extern const struct kind kind_gluster;
extern const struct kind kind_promotable;

/* The address object of a resource of that kind, else NULL. */
struct address *resource_address(const struct resource *r);
/* Likewise. */
struct director *resource_director(const struct resource *r);
/* What its database says, or NULL. */
const struct copy_view *resource_copy(const struct resource *r);
/* What a mirror's copies are like, for people; NULL: it is none. */
const char *mirror_text(const struct resource *r);
/* Whether they differ in nothing but what a director takes while it runs. */
bool director_resource_is(const struct config_director *a, const struct config_director *b);

int resource_new(struct resource_world *world, const char *group, const struct config_resource *config,
                 resource_event_fn *on_event, void *user, struct resource **ret_resource);
void resource_free(struct resource *r);
/* The same, and nothing that was made ready is left: nobody will want it. */
void resource_drop(struct resource *r);
/* Whether a running resource can take over the other definition without being replaced. */
bool resource_config_is(const struct config_resource *a, const struct config_resource *b);
/* Whether `config` says what the resource was made from. */
bool resource_is(const struct resource *r, const struct config_resource *config);

void resource_start(struct resource *r, struct engine_epoch epoch, bool probe);
void resource_stop(struct resource *r);
void resource_look(struct resource *r, bool on_standby);

/* For the kinds. */
void resource_say(struct resource *r, enum resource_event event, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
void resource_timer(struct resource *r, span in);
/* Whether the resource was started or found running, and has not been confirmed stopped since. An error of such a
 * resource never proves that it is absent. The flag is kept in the run directory, so it survives a restart of haven-core. */
bool resource_was_seen(const struct resource *r);
void resource_set_seen(struct resource *r, bool seen);
/* Of what each node has a copy: whether the one here is to be the owner's. */
bool resource_is_to_lead(const struct resource *r);
const char *resource_state_name(enum resource_state state);
/* The environment of what is run: the resource's own, PATH, HAVEN_GROUP, HAVEN_RESOURCE, HAVEN_NODE,
 * HAVEN_CLUSTER, HAVEN_EPOCH; for actions, whose output is read, LC_ALL=C. NULL: no memory. */
char **resource_environment(const struct resource *r, bool for_action);
void strings_free(char **strings);
/* NULL: no memory; it copies nothing, too. */
char **strings_copy(char *const *strings);
