/* The interface between a group and its resources: the operations that each resource type implements, and the
 * state that all resources have.
 *
 * The file of each type (resource/types/address/address.c, resource/types/service/service.c,
 * resource/types/process/process.c, resource/types/script/script.c, ...) defines a `struct resource_ops`, and
 * embeds `struct resource` as the first member of its own struct. A type only performs operations and reports
 * the results. group/group.c decides on their order and on retries. All of this code runs in haven-core's
 * event loop. */
#pragma once

#include "base/handle.h"
#include "config/config.h"
#include "config/parser/argv.h"
#include "config/resource_type.h"
#include "resource/engine/engine.h"

#include <limits.h>

#define RESOURCE_TEXT_SIZE    1536
#define RESOURCE_MESSAGE_SIZE (RESOURCE_TEXT_SIZE + 128)

enum resource_state {
        RESOURCE_UNKNOWN, /* Not probed since the engine was created, or the probe failed. */
        /* A probe is checking whether the resource is running, for example after a restart of haven-core. */
        RESOURCE_PROBING,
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
        RESOURCE_EV_ADDRESS_CONFLICT,
        RESOURCE_EV_START_REFUSED, /* Like RESOURCE_EV_START_FAILED, but a retry would not help. */
        RESOURCE_EV_STOPPED,
        RESOURCE_EV_STOP_FAILED,
        RESOURCE_EV_FAILED,  /* The started resource has failed. */
        RESOURCE_EV_REMOVED, /* haven itself has deliberately removed the started resource. */
        /* The replicated data on this node has stopped being the primary, or has failed to become it. This is
         * not a failure of the node, and recovery requires a new epoch. */
        RESOURCE_EV_PRIMARY_LOST,
        RESOURCE_EV_FOUND_RUNNING, /* A result of probe(): the resource is running, and is now monitored. */
        RESOURCE_EV_FOUND_STOPPED,
        RESOURCE_EV_PROBE_FAILED, /* The probe failed, so the resource might be running. */
        /* This node is ineligible for the group. This event and the following ones can occur at any time. */
        RESOURCE_EV_INELIGIBLE,
        RESOURCE_EV_ELIGIBLE,
        /* This node is eligible but less preferred, for example because another node has newer data. */
        RESOURCE_EV_PREFERENCE_LOWERED,
        RESOURCE_EV_PREFERENCE_RESTORED,
        /* The resource is running on this node, but was started outside haven. */
        RESOURCE_EV_STRAY,
        RESOURCE_EV_STRAY_GONE,
        RESOURCE_EV_INFO,
        RESOURCE_EV_KILLED, /* See resource_report_kill(). */
        /* The helper haven-data has reported the state of this node's replica. The event has no text. */
        RESOURCE_EV_REPLICA_STATUS,
};

/* Whether the processes of a started resource are frozen. Every change of the resource's state resets
 * this. */
enum resource_freeze_state { RESOURCE_THAWED, RESOURCE_FREEZING, RESOURCE_FROZEN };

struct resource;
struct systemd_bus;
struct problem_sink;
struct program_processes;

/* The state that all resources of an engine share. */
struct resource_context {
        /* `setup.config` is updated on each reload, so it is always the current configuration. */
        struct engine_setup setup;
        /* The new configuration while a reload tears down the groups that it removes; otherwise NULL. */
        const struct config *next_config;
        instant lease_end;
        bool loop_running; /* The event loop is running, so nothing may block anymore. */
        /* The connection to systemd; NULL until a service needs it (resource/types/service/systemd_bus.h). */
        struct systemd_bus *bus;
        /* Databases that are still shutting down, because their resource was removed or havend is
         * stopping. */
        struct data_helper *stopping_databases;
        /* Called when `stopping_databases` and `final_stops` have become empty; may be NULL. */
        void (*on_shutdown_done)(void *user);
        void *shutdown_user;
        /* The emulated Pacemaker tools; NULL until an OCF agent is called
         * (resource/types/ocf/crm_tools.h). */
        struct crm_tools *crm_tools;
        struct resource_group *groups; /* All groups, as a linked list. */
        /* Promotable agents that are stopping after their resource was removed
         * (resource/types/ocf/final_stop.h). */
        struct final_stop *final_stops;
        /* The routing daemons that are being watched (resource/types/address/bgp_daemon.h). */
        struct bgp_daemon *bgp_daemons;
        /* The cloud API accounts (net/cloud/account.h); NULL unless a virtual IP uses a cloud provider. */
        struct cloud_account *cloud_accounts;
        struct {
                char program[512]; /* "" if havend is not a systemd unit. */
                struct action *start;
                bool is_needed;
                instant next_start;            /* The earliest time at which sentinel_monitor() starts it. */
                char failure[128];             /* Why the last start failed, or "". */
        } sentinel;                            /* See sentinel.h. */
        struct socket_monitor *socket_monitor; /* NULL until a program runs (hang/monitor.h). */
        uint64_t last_run;
};

/* `message` is `text` preceded by the type and the name of the resource. */
typedef void resource_event_fn(void *user, struct resource *r, enum resource_event event, const char *text,
                               const char *message);

/* The operations of a resource type. Results are reported with resource_report(). */
struct resource_ops {
        const char *name;
        size_t size; /* The size of the resource type's struct, which begins with a struct resource. */
        /* Initializes the type's own state. Returns 0 or a negative errno. destroy() is called even after an
         * error. */
        int (*init)(struct resource *r);
        /* Frees the type's own state. A running resource keeps running. */
        void (*destroy)(struct resource *r);
        /* Starts the resource, which may already be running. Reports RESOURCE_EV_STARTED or one of the start
         * failures, possibly before returning. */
        void (*start)(struct resource *r);
        /* Begins work that can be done while earlier resources are still starting. May be NULL. */
        void (*prepare)(struct resource *r);
        /* Stops the resource from any state, even during start() or probe(), or if the state is unknown.
         * Reports RESOURCE_EV_STOPPED or RESOURCE_EV_STOP_FAILED, possibly before returning. */
        void (*stop)(struct resource *r);
        /* Freezes the processes of the started resource, and calls resource_report_freeze_result(), possibly
         * before returning. start() and stop() thaw the processes. NULL unless the type has
         * FREEZE_BY_CGROUP. */
        void (*freeze)(struct resource *r);
        /* Undoes freeze() without reporting a result. Required if `freeze` is set. */
        void (*thaw)(struct resource *r);
        /* Returns why freeze() would fail on this node, as far as that is known in advance, or NULL. Required
         * if `freeze` is set. */
        const char *(*freeze_blocker)(const struct resource *r);
        /* Probes whether the resource is running. Reports RESOURCE_EV_FOUND_RUNNING,
         * RESOURCE_EV_FOUND_STOPPED or RESOURCE_EV_PROBE_FAILED, possibly before returning. */
        void (*probe)(struct resource *r);
        /* Says where the processes of the started resource are (hang/diagnosis.h). Only a type that has this
         * operation can lose its stop timeout after a hang. May be NULL. */
        void (*get_processes)(const struct resource *r, struct program_processes *ret_processes);
        /* Replaces `get_processes` for a type that recovers its running parts one by one, such as containers. Returns false
         * if `index` is beyond the last part. May be NULL. */
        bool (*get_part)(const struct resource *r, size_t index, struct program_processes *ret_processes);
        /* Called after each examination that finds a part hung. `is_certain` means suspended or deadlocked. Required if
         * `get_part` is set. */
        void (*on_hung_part)(struct resource *r, const struct program_processes *part, const char *why,
                             bool is_certain);
        /* Runs the periodic health check of a started resource immediately. May be NULL. */
        void (*check_now)(struct resource *r);
        /* Called when the timeout set by resource_set_timeout(), resource_start() or resource_stop() expires.
         * Returns true if the type has handled the timeout. If it returns false or is NULL, the current
         * operation fails. */
        bool (*on_timeout)(struct resource *r);
        /* Applies the settings of a reloaded configuration that can change without a restart, which are those
         * that resource_matches_config() does not compare. Returns 0, or a negative errno if the old settings
         * stay in effect. May be NULL. */
        int (*reconfigure)(struct resource *r, const struct config_resource *config);
        /* Returns true if reconfigure() can apply `config` without a restart, although
         * resource_matches_config() finds it different. May be NULL. */
        bool (*can_reload)(const struct resource *r, const struct config_resource *config);
        /* Tells the resource whether it might have to start at any time (`ready`), so that it can prepare.
         * `held` means that this node holds the group. After a restart of haven-core, the resource might then
         * still be running, and probe() or stop() will be called before any start. Called repeatedly. May be
         * NULL. */
        void (*set_ready)(struct resource *r, bool ready, bool held);
        /* A check of the group has failed since `failing_since`. Returns true while the started resource searches
         * for a part of itself that it can restart alone (V11). Called after each failure. May be NULL. */
        bool (*examine)(struct resource *r, instant failing_since);
        /* Undoes whatever the resource has set up on this node in advance of a start, because the resource is
         * being removed or havend is shutting down. destroy() is called afterward. May be NULL. */
        void (*teardown)(struct resource *r);
        /* For replicated data: sets the desired state of this node's copy, even while the group is on another
         * node. `instructions` is NULL if this node is to have no copy. `shut_down` means that no clients are
         * to be served. `closes` means that the local resources that use the data are stopping. Called
         * repeatedly. May be NULL. */
        void (*set_replication)(struct resource *r, const struct replication_instructions *instructions,
                                bool shut_down, bool closes);
        /* Tells a mirror which node owns its group. `owner` can be this node, and is -1 if there is no owner.
         * See engine_set_group_owner(). Called repeatedly on the nodes of the group. May be NULL. */
        void (*set_owner)(struct resource *r, int owner, struct engine_epoch epoch, bool planned);
        /* Returns what this node, the target of a switchover, waits for while the old owner keeps serving.
 * Called again after each event of the resource. May be NULL. */
        struct wait (*delays_switchover)(struct resource *r, struct engine_epoch epoch);
        /* Called when this node's lease expiry (context->lease_end) changes; may be NULL. */
        void (*renew_lease)(struct resource *r);
        /* Called when the lease has expired before the group stopped (engine_on_lease_expired()). May be
         * NULL. */
        void (*on_lease_expired)(struct resource *r);
        void (*announce)(struct resource *r); /* Announces a virtual IP on the network again. May be NULL. */
        /* Returns the state name for the status output, or NULL to use resource_state_name(). May be NULL. */
        const char *(*status_name)(const struct resource *r);
        /* Returns the detail text for the status output, or NULL to use the usual one. May be NULL. */
        const char *(*status_detail)(const struct resource *r);
        /* Raises the problems that the resource has on this node now, and starts its readiness checks when
         * they are due (base/problem/readiness.h). Called at least once a second on every node of the group,
         * in any state. Must not block, and must not call resource_report(). May be NULL. */
        void (*report_problems)(struct resource *r, const struct problem_sink *to);
};

/* The attempts to start or stop an independent resource (group/independent.c). */
struct resource_retry {
        unsigned failures; /* The number of failures in this series, up to the one with the longest delay. */
        instant due;       /* The earliest time of the next attempt. */
        instant since;     /* When the last start began, or succeeded. */
        bool stopping;     /* The resource is being stopped without its group. */
        bool stop_failed;
        char cause[256]; /* The last failure. */
};

enum resource_pause {
        RESOURCE_PAUSE_NONE,
        RESOURCE_PAUSE_PENDING, /* The later resources are stopping, or are starting again. */
        RESOURCE_PAUSE_IN_EFFECT,
        RESOURCE_PAUSE_FAILED,
};

struct resource {
        const struct resource_ops *ops;
        struct resource_context *context;
        struct config_resource config; /* A private copy, which remains valid across reloads. */
        char group[NAME_SIZE];
        enum resource_state state;
        enum resource_freeze_state freeze_state;
        struct engine_epoch epoch;
        bool probe;
        bool cut_off;    /* Clients cannot reach this virtual IP on this node. */
        bool ineligible; /* RESOURCE_EV_INELIGIBLE was reported, and no RESOURCE_EV_ELIGIBLE since. */
        char ineligible_message[RESOURCE_MESSAGE_SIZE];
        /* RESOURCE_EV_PREFERENCE_LOWERED was reported, and no RESOURCE_EV_PREFERENCE_RESTORED since. */
        bool less_preferred;
        /* The started resource does not stay up, although something other than haven restarts it. It is shown as
         * failed, and haven adds no restarts of its own. */
        bool keeps_crashing;
        unsigned crashes; /* How often it was restarted in that way since it last ran stably. */
        /* The last stop was part of a restart, and has spared some processes. If the restart is given up, another stop follows. */
        bool has_spared_processes;
        bool stray; /* The resource is running here but was started outside haven (RESOURCE_EV_STRAY). */
        /* The instance that was started outside haven cannot damage data, because it is a read-only mount. */
        bool stray_is_harmless;
        bool needs_repair; /* The last start was refused, and its reason asks an operator for a repair. */
        bool on_standby;   /* The current probe is on a node that does not run the group. */
        /* True during a stop if the resource in which this one runs (setting `runs-in`) is confirmed
         * stopped. */
        bool host_is_stopped;
        /* A reload has added the resource to a running group without stopping another, and it has not run yet. */
        bool is_addition;
        bool probe_failed; /* The state is RESOURCE_UNKNOWN because a probe failed. */
        /* The resource, its group, this node or the cluster is in maintenance, so failures are only
         * reported. */
        bool maintenance;
        /* True if the resource has been seen running on this node, and since then the group has neither left
         * the node nor been in maintenance. The resource can then be restarted without waiting for other
         * nodes to confirm that they are not running it. */
        bool ran_here;
        bool seen_running; /* The cached value of resource_was_seen_running(). */
        /* When the last restart or reload by an administrator ended; INSTANT_NEVER during one, 0 if there was none. */
        instant external_restart_end;
        /* A bit for each check of the group that is down because this program is hung, and bit CHECKS_MAX for its queue. */
        unsigned hung_checks;
        /* What hang/monitor.c has seen since the last change of `state`. */
        struct resource_sockets {
                uint64_t run; /* Unique to that change. */
                instant since;
                bool has_listened;
                char stall[200]; /* Describes a queue that does not drain, or is "". */
                /* A UDP port whose replies to a virtual IP have another source, or 0. */
                uint16_t misaddressed_port;
                struct ip asked, replied_from;
        } sockets;
        int64_t stop_began_us, stop_ended_us; /* See struct engine_resource_view. */
        enum resource_pause pause;            /* See resource_begin_pause(). */
        struct resource_retry retry;
        struct loop_timer *timer;
        resource_event_fn *on_event;
        void *user;
        unsigned report_depth; /* The number of calls of `on_event` in progress. */
        char text[RESOURCE_TEXT_SIZE];
};

#define RESOURCE_TYPE(constant, descriptor, driver) extern const struct resource_ops driver;
#include RESOURCE_LIST
#undef RESOURCE_TYPE
extern const struct resource_ops resource_ops_promotable; /* Replaces resource_ops_ocf if promotable = yes. */
/* The driver of each type, indexed by enum resource_type_id. */
extern const struct resource_ops *const resource_drivers[];

/* Returns the address object of an `address` resource, or NULL for other types. */
struct address *resource_get_address(const struct resource *r);
/* Returns true if `r` is a virtual IP whose interface is missing or has no carrier. */
bool resource_lacks_interface(const struct resource *r);
/* Returns true if `r` is a virtual IP that refuses a switchover to this node because of a problem with its
 * cloud provider. */
bool resource_vip_declines_switchover(const struct resource *r);
/* Returns the director object of a `director` resource, or NULL for other types. */
struct director *resource_get_director(const struct resource *r);
/* Returns the reported state of a database or DRBD resource, or NULL for other types. */
const struct replica_view *resource_get_replica_view(const struct resource *r);

int resource_new(struct resource_context *world, const char *group, const struct config_resource *config,
                 resource_event_fn *on_event, void *user, struct resource **ret_resource);
/* Frees the resource object. A running resource keeps running. */
void resource_free(struct resource *r);
/* Calls the `teardown` operation, which undoes what the resource has set up in advance of a start. */
void resource_teardown(struct resource *r);
void resource_teardown_and_free(struct resource *r);
/* Returns true if a running resource can change from one definition to the other without being replaced. */
bool resource_configs_compatible(const struct config_resource *a, const struct config_resource *b);
/* Returns true if the running resource can continue under the definition `config` without being replaced (see
 * resource_configs_compatible()). */
bool resource_matches_config(const struct resource *r, const struct config_resource *config);

void resource_start(struct resource *r, struct engine_epoch epoch, bool probe);
void resource_stop(struct resource *r);
void resource_probe(struct resource *r, bool on_standby);

/* Reports an event, with a printf-style message, to the resource's group, and updates the state of the
 * resource accordingly. The resource types call this function to deliver the results of their operations.
 * The group can begin the next operation before the function returns, but never calls `teardown` or
 * `destroy`. */
void resource_report(struct resource *r, enum resource_event event, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Like resource_report(), for a text whose subject is the resource, such as "is down". In the group's
 * messages, such a text follows the name of the resource without a colon. */
void resource_report_phrase(struct resource *r, enum resource_event event, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* Logs an event that names the resource. Every kill needs one. `what` is the part of the resource that is killed,
 * or NULL for all of it. `why` completes "because". Unlike other reports, these begin no other operation. */
void resource_report_kill(struct resource *r, const char *what, const char *why);
/* The same, for a stop that has timed out. */
void resource_report_stop_timeout_kill(struct resource *r);
/* Reports the result of the `freeze` operation to the resource's group. `error` is NULL after a success. */
void resource_report_freeze_result(struct resource *r, const char *error);
/* Sets the timeout of the current operation, after which the `on_timeout` operation is called. A zero span
 * cancels the timeout. */
void resource_set_timeout(struct resource *r, span in);
/* Returns true if the resource was started or found running, and has not been confirmed stopped since. For
 * such a resource, an error such as "not installed" must not be taken as proof that it is not running. The
 * flag is kept in the run directory, so it survives a restart of haven-core. */
bool resource_was_seen_running(const struct resource *r);
void resource_set_seen_running(struct resource *r, bool seen);
/* For replicated data: returns true if this node's copy is, or is about to become, the primary. */
bool resource_should_be_primary(const struct resource *r);
/* For replicated data: returns true if the node's copy and notes are out of reach. Serial and disk links carry
 * neither, so a node that has only those is absent as soon as it begins to stop the group. */
bool resource_is_peer_absent(const struct resource *r, int node);
/* Stops the services after the started resource `r`, and those of dependent groups on this node, so that their
 * files can be replaced. They stay stopped until resource_end_pause(), or until `r` stops. Returns NULL, or the
 * reason for a refusal. */
const char *resource_begin_pause(struct resource *r);
void resource_end_pause(struct resource *r);
/* Returns the progress of the last of these two calls. After RESOURCE_PAUSE_FAILED, `*ret_why` is the reason. */
enum resource_pause resource_get_pause(const struct resource *r, const char **ret_why);
/* Returns true if a pause would interrupt no start or stop. */
bool resource_is_group_settled(const struct resource *r);
/* Stops the services after the starting resource `r` that were started outside haven. Call this function until it
 * returns true. */
bool resource_stop_stray_services(struct resource *r);
/* Returns the resource's group in the current configuration, or NULL if a reload has removed the group. */
const struct config_group *resource_find_group(const struct resource *r);
/* Returns true if the resource is to start again on this node after its stop, with the same files. */
bool resource_restarts_in_place(const struct resource *r);
/* Returns true while a failure would undo the switchover that has started the resource. */
bool resource_is_on_trial(const struct resource *r);
/* Returns true if `node` is one of the nodes of the resource's group. */
bool resource_is_allowed_on(const struct resource *r, int node);
/* Builds the path RUN_DIR/KIND.GROUP.NAME, for state that must survive a restart of haven-core. Returns
 * `path`. */
const char *resource_state_path(const struct resource *r, const char *kind, char path[static PATH_MAX]);
const char *resource_state_name(enum resource_state state);
/* Returns the environment for the resource's programs: the configured variables, PATH, HAVEN_GROUP,
 * HAVEN_RESOURCE, HAVEN_NODE, HAVEN_CLUSTER and HAVEN_EPOCH. With `for_action`, adds LC_ALL=C, because haven
 * parses the output of actions. Returns NULL if memory runs out. Free the result with
 * argv_free(). */
char **resource_build_environment(const struct resource *r, bool for_action);
/* Returns a deep copy of a NULL-terminated array, or NULL if memory runs out. If `strings` is NULL, the copy
 * is an empty array. */
char **resource_strv_copy(char *const *strings);
