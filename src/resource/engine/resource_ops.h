/* The interface between a group and its resources: the operations that each resource type implements, and the
 * state that all resources have.
 *
 * The file of each type (resource/types/address/address.c, resource/types/service/service.c, resource/types/process/process.c, resource/types/script/script.c, ...) defines a `struct kind`, and embeds
 * `struct resource` as the first member of its own struct. A type only performs operations and reports the
 * results. group/group.c decides on their order and on retries. All of this code runs in haven-core's event
 * loop. */
#pragma once

#include "base/handle.h"
#include "config/config.h"
#include "config/resource_type.h"
#include "resource/engine/engine.h"

#include <stdbool.h>

#define RESOURCE_TEXT 1536

enum resource_state {
        RESOURCE_UNKNOWN, /* Not probed since the engine was created, or the probe failed. */
        RESOURCE_LOOKING, /* Being probed, for example for adoption. */
        RESOURCE_STOPPED, /* Known not to be running. */
        RESOURCE_STARTING,
        RESOURCE_STARTED,
        RESOURCE_STOPPING,
        RESOURCE_FAILED,      /* Failed to start or failed later; parts might still be running. */
        RESOURCE_STOP_FAILED, /* The stop failed, so the resource might still be running. */
};

enum resource_event {
        RESOURCE_EV_STARTED,
        RESOURCE_EV_START_FAILED,
        /* The virtual IP was not started because another host is using it. This is not a failure of this
         * node. */
        RESOURCE_EV_START_FOREIGN,
        RESOURCE_EV_START_REFUSED, /* Like RESOURCE_EV_START_FAILED, but a retry would not help. */
        RESOURCE_EV_STOPPED,
        RESOURCE_EV_STOP_FAILED,
        RESOURCE_EV_FAILED, /* The started resource has failed. */
        RESOURCE_EV_GONE,   /* haven itself has deliberately removed the started resource. */
        /* The replicated data on this node has stopped being the primary, or has failed to become it. This is
         * not a failure of the node, and recovery requires a new epoch. */
        RESOURCE_EV_ENDED,
        RESOURCE_EV_PRESENT, /* A result of look(): the resource is running, and is now monitored. */
        RESOURCE_EV_ABSENT,
        RESOURCE_EV_UNCLEAR, /* The probe failed, so the resource might be running. */
        /* This node is ineligible for the group. This event and the following ones can occur at any time. */
        RESOURCE_EV_UNFIT,
        RESOURCE_EV_FIT,
        /* This node is eligible but less preferred, for example because another node has newer data. */
        RESOURCE_EV_LESSER,
        RESOURCE_EV_EQUAL,
        /* The resource is running because it was started outside haven, although haven has not started it on
         * this node. */
        RESOURCE_EV_STRAY,
        RESOURCE_EV_STRAY_GONE,
        RESOURCE_EV_NOTE,
        RESOURCE_EV_COPY, /* haven-data has reported the state of its copy; the event has no text. */
};

/* Whether the processes of a started resource are frozen. Every change of the resource's state resets this. */
enum resource_freezer { RESOURCE_THAWED, RESOURCE_FREEZING, RESOURCE_FROZEN };

struct resource;
struct bus;
struct problem_sink;

/* The state that all resources of an engine share. */
struct resource_world {
        struct engine_setup setup; /* Its `config` is the current configuration. */
        instant lease_end;
        bool begun;      /* The event loop is running, so nothing may block anymore. */
        struct bus *bus; /* The connection to systemd; NULL until a service needs it (resource/types/service/systemd_bus.h). */
        /* Databases that are shutting down after their resource was withdrawn. */
        struct copy_process *ending;
        /* Called when `ending` and `stopping` have become empty; may be NULL. */
        void (*on_ended)(void *user);
        void *ended_user;
        struct tools *tools; /* The emulated Pacemaker tools; NULL until an OCF agent is called (resource/types/ocf/crm_tools.h). */
        struct group_run *groups; /* All groups, as a linked list. */
        /* Promotable agents that are stopping after their resource was removed (resource/types/ocf/final_stop.h). */
        struct last_stop *stopping;
        struct bgp_daemon *bgp_daemons;       /* The routing daemons that are being watched (resource/types/address/bgp_daemon.h). */
        struct cloud_account *cloud_accounts; /* NULL unless an address has a provider (net/cloud/account.h). */
};

typedef void resource_event_fn(void *user, struct resource *r, enum resource_event event, const char *text);

/* The operations of a resource type. Results are reported with resource_say(). */
struct kind {
        const char *name;
        size_t size; /* The size of the type's own struct. */
        /* Initializes the type's own state. Returns 0 or a negative errno. done() is called even after an
         * error. */
        int (*init)(struct resource *r);
        /* Frees the type's own state. A running resource keeps running. */
        void (*done)(struct resource *r);
        /* Starts the resource, which may already be running. Reports RESOURCE_EV_STARTED or one of the start
         * failures, possibly before returning. */
        void (*start)(struct resource *r);
        /* Begins work that can be done while earlier resources are still starting. May be NULL. */
        void (*prepare)(struct resource *r);
        /* Stops the resource from any state, even during start() or look(), or if the state is unknown.
         * Reports RESOURCE_EV_STOPPED or RESOURCE_EV_STOP_FAILED, possibly before returning. */
        void (*stop)(struct resource *r);
        /* Freezes the processes of the started resource, and calls resource_freeze_ended(), possibly before
         * returning. start() and stop() thaw the processes. NULL unless the type has FREEZE_BY_CGROUP. */
        void (*freeze)(struct resource *r);
        /* Undoes freeze() without reporting a result. Required if `freeze` is set. */
        void (*thaw)(struct resource *r);
        /* Returns why freeze() would fail on this node, as far as that is known in advance, or NULL. Required if
         * `freeze` is set. */
        const char *(*freeze_obstacle)(const struct resource *r);
        /* Probes whether the resource is running. Reports RESOURCE_EV_PRESENT, RESOURCE_EV_ABSENT or
         * RESOURCE_EV_UNCLEAR, possibly before returning. */
        void (*look)(struct resource *r);
        /* Runs the periodic health check of a started resource immediately. May be NULL. */
        void (*check_now)(struct resource *r);
        /* Called when the timeout set by resource_timer(), resource_start() or resource_stop() expires.
         * Returns true if the type has handled the timeout. If it returns false or is NULL, the current
         * operation fails. */
        bool (*expired)(struct resource *r);
        /* Applies the settings of a reloaded configuration that can change without a restart, which are those
         * that resource_is() does not compare. Returns 0, or a negative errno if the old settings stay in
         * effect. May be NULL. */
        int (*renew)(struct resource *r, const struct config_resource *config);
        /* Returns true if renew() can apply `config` without a restart, although resource_is() finds it
         * different. May be NULL. */
        bool (*can_reload)(const struct resource *r, const struct config_resource *config);
        /* Tells the resource whether it might have to start at any time (`ready`), so that it can prepare.
         * `held` means that this node holds the group. After a restart of haven-core, the resource might then
         * still be running, and look() or stop() will be called before any start. Called repeatedly. May be
         * NULL. */
        void (*ready)(struct resource *r, bool ready, bool held);
        /* Undoes whatever the resource has set up on this node in advance of a start, because the resource is
         * being removed or havend is shutting down. done() is called afterward. May be NULL. */
        void (*withdraw)(struct resource *r);
        /* For replicated data: sets the desired state of this node's copy, even while the group is on another
         * node. `wish` is NULL if this node is to have no copy. `rests` means that no clients are to be
         * served. `closes` means that the local resources that use the data are stopping. Called repeatedly.
         * May be NULL. */
        void (*copies)(struct resource *r, const struct cluster_copies *wish, bool rests, bool closes);
        /* For mirrors: passes the owner of the group, which can be this node, or -1 for none. See
         * engine_follow(). Called repeatedly on the nodes of the group. May be NULL. */
        void (*follow)(struct resource *r, int owner, struct engine_epoch epoch, bool planned);
        /* Returns true if this node, the target of a switchover, still has to catch up, so that the old owner
         * must keep serving. Called again after each event of the resource. May be NULL. */
        bool (*catches_up)(struct resource *r, struct engine_epoch epoch);
        void (*lease)(struct resource *r); /* Called when world->lease_end changes; may be NULL. */
        /* Called when the lease has expired before the group stopped (engine_lapse()). May be NULL. */
        void (*lapse)(struct resource *r);
        void (*announce)(struct resource *r); /* Announces a virtual IP on the network again. May be NULL. */
        /* Returns the state name for the status output, or NULL to use resource_state_name(). May be NULL. */
        const char *(*shown)(const struct resource *r);
        /* Returns the detail text for the status output, or NULL to use the usual one. May be NULL. */
        const char *(*detail)(const struct resource *r);
        /* Raises the problems that the resource has on this node now, and starts its readiness checks when they are due
         * (base/problem/readiness.h). Called at least once a second on every node of the group, in any state. Must not block,
         * and must not call resource_say(). May be NULL. */
        void (*readiness)(struct resource *r, const struct problem_sink *to);
};

struct resource {
        const struct kind *kind;
        struct resource_world *world;
        struct config_resource config; /* A private copy, which remains valid across reloads. */
        char group[NAME_SIZE];
        enum resource_state state;
        enum resource_freezer freezer;
        struct engine_epoch epoch;
        bool probe;
        bool unfit;             /* RESOURCE_EV_UNFIT was reported, and no RESOURCE_EV_FIT since. */
        bool lesser;            /* RESOURCE_EV_LESSER was reported, and no RESOURCE_EV_EQUAL since. */
        bool stray;             /* RESOURCE_EV_STRAY was reported, and still applies. */
        bool stray_is_harmless; /* The stray instance cannot write, because it is a read-only mount. */
        bool on_standby;        /* The current probe is on a node that does not run the group. */
        /* True during a stop if the resource in which this one runs (setting `runs-in`) is confirmed
         * stopped. */
        bool host_is_stopped;
        bool unclear; /* The state is RESOURCE_UNKNOWN because a probe failed. */
        /* The resource, its group, this node or the cluster is in maintenance, so failures are only
         * reported. */
        bool maintenance;
        /* True if the resource has been seen running on this node, and since then the group has neither left
         * the node nor been in maintenance. The resource can then be restarted without waiting for other
         * nodes. */
        bool ran_here;
        bool seen; /* The cached value of resource_was_seen(). */
        struct loop_timer *timer;
        resource_event_fn *on_event;
        void *user;
        char text[RESOURCE_TEXT];
};

#define RESOURCE_TYPE(constant, descriptor, driver) extern const struct kind driver;
#include RESOURCE_LIST
#undef RESOURCE_TYPE
extern const struct kind kind_promotable; /* Replaces kind_ocf if promotable = yes. */
/* The driver of each type, indexed by enum resource_kind. */
extern const struct kind *const resource_drivers[];

/* Returns the address object of an `address` resource, or NULL for other types. */
struct address *resource_address(const struct resource *r);
/* Returns true for an `address` resource that declines a switchover because of its provider. */
bool resource_address_declines(const struct resource *r);
/* Returns the director object of a `director` resource, or NULL for other types. */
struct director *resource_director(const struct resource *r);
/* Returns the reported state of a database or DRBD resource, or NULL for other types. */
const struct copy_view *resource_copy(const struct resource *r);
/* Returns the status text of a `mirror` resource, or NULL for other types. */
const char *mirror_text(const struct resource *r);

int resource_new(struct resource_world *world, const char *group, const struct config_resource *config,
                 resource_event_fn *on_event, void *user, struct resource **ret_resource);
/* Frees the resource object. A running resource keeps running. */
void resource_free(struct resource *r);
/* Frees a resource that is no longer needed. Unlike resource_free(), this first calls the `withdraw`
 * operation, which undoes what the resource has set up in advance of a start. */
void resource_drop(struct resource *r);
/* Returns true if a running resource can change from one definition to the other without being replaced. */
bool resource_config_is(const struct config_resource *a, const struct config_resource *b);
/* Returns true if `config` matches the resource's definition, in the sense of resource_config_is(). */
bool resource_is(const struct resource *r, const struct config_resource *config);

void resource_start(struct resource *r, struct engine_epoch epoch, bool probe);
void resource_stop(struct resource *r);
void resource_look(struct resource *r, bool on_standby);

/* Reports an event, with a printf-style message, to the resource's group, and updates the state of the
 * resource accordingly. The resource types call this function to deliver the results of their operations. */
void resource_say(struct resource *r, enum resource_event event, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Reports the result of the `freeze` operation to the resource's group. `error` is NULL after a success. */
void resource_freeze_ended(struct resource *r, const char *error);
/* Sets the timeout of the current operation, after which the `expired` operation is called. A zero span
 * cancels the timeout. */
void resource_timer(struct resource *r, span in);
/* Returns true if the resource was started or found running, and has not been confirmed stopped since. For
 * such a resource, an error such as "not installed" must not be taken as proof that it is not running. The
 * flag is kept in the run directory, so it survives a restart of haven-core. */
bool resource_was_seen(const struct resource *r);
void resource_set_seen(struct resource *r, bool seen);
/* For replicated data: returns true if this node's copy is, or is about to become, the primary. */
bool resource_is_to_lead(const struct resource *r);
const char *resource_state_name(enum resource_state state);
/* Returns the environment for the resource's programs: the configured variables, PATH, HAVEN_GROUP,
 * HAVEN_RESOURCE, HAVEN_NODE, HAVEN_CLUSTER and HAVEN_EPOCH. With `for_action`, adds LC_ALL=C, because haven
 * parses the output of actions. Returns NULL if memory runs out. Free the result with strings_free(). */
char **resource_environment(const struct resource *r, bool for_action);
void strings_free(char **strings);
/* Returns a deep copy of a NULL-terminated array, or NULL if memory runs out. If `strings` is NULL, the copy
 * is an empty array. */
char **strings_copy(char *const *strings);
