/* The resource engine, which runs this node's groups in haven-core's event loop. It starts the resources of a
 * group in order, monitors them, and stops them in reverse order. The engine only carries out commands;
 * src/cluster decides where each group runs.
 *
 * A group has two parts. The warm part consists of the resources with `warm = yes`, if any. During a
 * switchover, it may start while the old owner is still running the group. The other resources are exclusive.
 * ENGINE_START_WARM starts only the warm part.
 *
 * A `group` parameter is an index into config.group, and a node is an index into config.node. */
#pragma once

#include "base/instant.h"
#include "cluster/wait.h"
#include "config/config.h"
#include "net/address/vip.h"

#include <stdint.h>
#include <uv.h>

struct engine;
struct director;
struct hang_target;
struct replica_view;
struct problem_sink;
struct replication_instructions; /* Defined in cluster/cluster.h. */

struct engine_epoch {
        uint32_t term;
        uint32_t n;
};

/* What the replicated state records about a group with a promotable resource (rule 54). */
struct engine_owner_history {
        bool is_known;                /* If not, `recent_owners` has all nodes. */
        uint64_t recent_owners;       /* The mask of the nodes that can have had the last primary. */
        struct engine_epoch last_run; /* The last epoch in which the group has completed a start. */
};

enum engine_report_type {
        ENGINE_WARM_STARTED, /* The resources with `warm = yes` are running. */
        /* The group is still starting, but clients may already reach a program without `resumable = yes`. */
        ENGINE_SERVING,
        ENGINE_STARTED,      /* All resources are running. */
        ENGINE_START_FAILED, /* A resource did not start, even after retries; the group was stopped again. */
        ENGINE_ADDRESS_CONFLICT, /* Another host answers for a virtual IP; the group was stopped again. */
        /* All resources except those with `warm = yes` have stopped; the warm ones are still stopping. */
        ENGINE_RELEASED,
        ENGINE_STOPPED, /* No resource of the group is running. */
        /* A resource cannot be stopped and might still be running. ENGINE_STOPPED is not reported until a
         * later stop has succeeded. If the stop was the cleanup after a failed start, this report replaces
         * ENGINE_START_FAILED. If the stop was such a cleanup or part of a restart on this node, `text` gives
         * both the original failure and the reason why the stop failed. */
        ENGINE_STOP_FAILED,
        /* A started resource has failed and cannot be restarted in place, because the `restart` limit is
         * exhausted or a restart cannot help. The other resources keep running until the group is stopped.
         * With `held`, this report also replaces ENGINE_START_FAILED, and is repeated after each attempt. */
        ENGINE_FAILED,
        /* The database on this node has stopped being the primary, or has failed to become it. This does not
         * count as a failure of the node. The other resources keep running until the group is stopped. */
        ENGINE_PRIMARY_LOST,
        /* For the event log only: a resource has failed or did not start at the first attempt. `text`
         * describes the failure and what haven does about it. */
        ENGINE_RESOURCE_FAILED,
        /* For the event log only: the first of a series of failures of an independent resource
         * (config/resource.h). The group keeps running. */
        ENGINE_INDEPENDENT_FAILED,
        ENGINE_RESTARTED,     /* For the event log only: a restart in place has succeeded. */
        ENGINE_FROZEN,        /* engine_freeze_group() has succeeded. */
        ENGINE_FREEZE_FAILED, /* The group cannot be frozen or cannot be resumed, and must be stopped. */
        ENGINE_MIGRATED, /* The live migration step requested with engine_migrate_group() has succeeded. */
        /* The migration step has failed; on the source, the resource is still running. */
        ENGINE_MIGRATION_FAILED,
        /* A live migration has failed on the source node, and the resource might no longer be running there.
         * The engine does not restart the resource. */
        ENGINE_LOST_IN_MIGRATION,
        ENGINE_INELIGIBLE, /* This node is ineligible for the group (carrier lost, interface missing). */
        ENGINE_ELIGIBLE,   /* This node can run the group again, after ENGINE_INELIGIBLE. */
        /* This node is eligible but less preferred, for example because another node has newer data, or
         * because this node is cut off from the clients of a virtual IP. */
        ENGINE_PREFERENCE_LOWERED,
        ENGINE_PREFERENCE_RESTORED, /* The condition of ENGINE_PREFERENCE_LOWERED has ended. */
        /* There is a new report about this node's copy of the replicated data; engine_get_replica_view()
         * returns it. */
        ENGINE_REPLICA_STATUS,
        ENGINE_KILLED, /* For the event log only: a program was killed. The callback must not call the engine. */
        ENGINE_INFO, /* An informational event, such as a verified address; the state is unchanged. */
};

struct engine_report {
        enum engine_report_type type;
        int group; /* An index into config.group. */
        struct engine_epoch epoch;
        /* The type of the resource for ENGINE_INFO and ENGINE_INDEPENDENT_FAILED, otherwise RESOURCE_NONE. */
        enum resource_type_id resource;
        uint32_t repair; /* ENGINE_FAILED: text_hash() of the resource that needs a manual repair, or 0. */
        bool held; /* ENGINE_FAILED: the resource is retried, until ENGINE_STARTED or a report without `held`. */
        bool lacks_only_additions; /* Everything runs except resources that a reload has just added. */
        const char *text;          /* The reason, for operators; valid only during the callback. */
};

/* Receives the engine's reports. The callback may call engine functions, except engine_free() and
 * engine_reload(). */
typedef void engine_report_fn(void *user, const struct engine_report *report);

/* Callbacks for reading and writing notes. A note is a short named string that is replicated to all nodes.
 * The instances of a promotable agent use notes to share attributes. group/stray_resources.c uses notes to
 * tell other nodes about stray resources, which were started outside haven on a node that does not own their
 * group. */
struct engine_note_store {
        /* Sets the replicated string `name` on all nodes, or deletes it if `text` is NULL. Returns 0 or a
         * negative errno. */
        int (*put)(void *user, const char *name, const char *text);
        /* Returns the value of the replicated string `name`, or NULL if it does not exist. The string is
         * valid until the next call. */
        const char *(*get)(void *user, const char *name);
        /* Returns true if an online node does not have the current value of the note `name` yet, and stores
         * one such node in `ret_node`. */
        bool (*is_propagating)(void *user, const char *name, int *ret_node);
        /* Returns true once this node has received the notes (replicated named strings) of all online nodes.
         * Until then, a note that seems to be missing might still be in transit. */
        bool (*is_synced)(void *user);
        /* Returns a number that changes whenever haven-core starts on that node. */
        uint32_t (*incarnation)(void *user, int node);
};

/* The combined result of a group's health checks on this node. A group without checks passes. */
enum engine_check_result { ENGINE_CHECKS_UNKNOWN, ENGINE_CHECKS_PASS, ENGINE_CHECKS_FAIL };

/* How replication is protected on this node. */
enum engine_encryption {
        ENGINE_ENCRYPTION_READY,
        ENGINE_ENCRYPTION_PENDING, /* The kernel does not have the IPsec policies yet, so nothing may connect. */
        ENGINE_ENCRYPTION_NEEDS_TLS, /* IPsec is impossible, so a database server must offer TLS. */
};

struct engine_setup {
        uv_loop_t *loop;
        const struct config *config;
        int self; /* This node's index in config.node. */
        struct vip_manager *vip_manager;
        const char *cgroup_root; /* haven's cgroup v2 directory, or "" if cgroups are unavailable. */
        const char *run_dir;
        const char *guard_path;       /* The path of haven-guard, the parent of each `process` resource. */
        const char *checker_path;     /* The absolute path of haven-checker, for directors; "" if missing. */
        const char *data_helper_path; /* The absolute path of haven-data, for databases; "" if missing. */
        /* The directory for the persistent state of databases; searchable by all users. */
        const char *data_dir;
        /* The password with which the database servers authenticate to each other. */
        const char *data_secret;
        int supervisor_fd; /* The read end of a pipe that reports EOF when the supervisor has exited. */
        engine_report_fn *on_report;
        /* Returns true if the cluster considers the node offline. NULL if this information is unavailable. */
        bool (*is_offline)(void *user, int node);
        /* Returns true if only a serial cable or a disk reaches the node, and the node does not serve the group. May be NULL. */
        bool (*is_cut_off)(void *user, const char *group, int node);
        /* Returns true if nodes that were declared off might have newer files of the group. May be NULL. */
        bool (*are_files_in_doubt)(void *user, const char *group);
        /* Returns a number that changes when this node has lost its state or gone back in time. May be NULL. */
        uint32_t (*get_lineage)(void *user);
        enum engine_encryption (*get_encryption)(void *user);                            /* May be NULL. */
        struct engine_owner_history (*get_owner_history)(void *user, const char *group); /* May be NULL. */
        /* Returns true if an operator has been asked to repair the resource (rule 51). May be NULL. */
        bool (*awaits_repair)(void *user, const char *group, const char *resource);
        /* Returns true if a failed group with storage should stay on this node (rule 52). May be NULL. */
        bool (*should_hold)(void *user, const char *group);
        /* Returns true if the node has missed more than one heartbeat, and might soon be offline. NULL if
         * this information is unavailable. */
        bool (*is_heartbeat_overdue)(void *user, int node);
        /* Returns when the node's last heartbeat arrived, or INSTANT_LONG_AGO. May be NULL. */
        instant (*last_heard)(void *user, int node);
        /* Returns true if the node answers on the link, an index into config.link. May be NULL. */
        bool (*answers_on_link)(void *user, int node, int link);
        /* Returns a node that owned the group in an epoch before `epoch` and might still be running it, or -1
         * if there is none. This callback is NULL if the information is unavailable. */
        int (*find_previous_owner)(void *user, const char *group, struct engine_epoch epoch);
        /* Returns the result of the group's health checks. NULL if no checks are run. */
        enum engine_check_result (*get_check_result)(void *user, const char *group);
        /* Access to replicated named strings. If NULL, no OCF agent can be promoted. */
        const struct engine_note_store *notes;
        uint64_t boot; /* Increases with each start of havend. */
        void *user;
};

/* Creates the engine and its groups, without starting any. Returns 0 or a negative errno. */
[[nodiscard]] int engine_new(const struct engine_setup *setup, struct engine **ret_engine);
/* Frees the engine. Running resources keep running, so that the next haven-core can adopt them. */
void engine_free(struct engine *e);

enum engine_start_scope { ENGINE_START_WARM, ENGINE_START_ALL };

/* Starts the group under `epoch`, which its processes get in HAVEN_EPOCH as "TERM.N". The group may already
 * be running, for example when ENGINE_START_ALL follows ENGINE_START_WARM. With `probe`, each virtual IP is
 * added only after checking that no other host answers for it. */
void engine_start_group(struct engine *e, int group, struct engine_epoch epoch, enum engine_start_scope part,
                        bool probe);
/* Stops the group in reverse order: first the resources without `warm = yes`, after which ENGINE_RELEASED is
 * reported, and then the warm ones. A start in progress is aborted. The final report is always ENGINE_STOPPED
 * or ENGINE_STOP_FAILED. Resources whose state is still unknown after engine_new() are stopped too, so this
 * call ensures that nothing is running. */
void engine_stop_group(struct engine *e, int group);
/* Probes the resources that an earlier haven-core has left running, and takes them over. If all are running,
 * ENGINE_STARTED follows immediately. Otherwise the missing ones are restarted in place. */
void engine_adopt_group(struct engine *e, int group, struct engine_epoch epoch);
enum engine_migration_step {
        ENGINE_MIGRATE_PREPARE, /* On the target: checks that the resource could run here. */
        ENGINE_MIGRATE_TO,
        ENGINE_MIGRATE_ABORT, /* Aborts ENGINE_MIGRATE_TO, even one that an earlier haven-core began. */
        ENGINE_MIGRATE_FROM,
};
/* Runs one step of a live migration from or to the node `peer`. On the target, engine_start_group() or
 * engine_stop_group() ends the migration. */
void engine_migrate_group(struct engine *e, int group, struct engine_epoch epoch,
                          enum engine_migration_step step, const char *peer);
/* Forbids or allows starting the group's resources. While starts are forbidden, the engine reports
 * ENGINE_LOST_IN_MIGRATION instead of starting a resource. */
void engine_forbid_start(struct engine *e, int group, bool forbidden);
/* Sets the expiry time of this node's lease, and passes it on to the kernel as the lifetime (valid_lft) of
 * all held addresses. Call this function before the first start or adoption; until then, addresses are added
 * with an unlimited lifetime. */
void engine_renew_lease(struct engine *e, instant lease_end);
/* Records that the node's lease expired before the group had stopped, so another node might have taken over
 * the group. The group's addresses are then kept blocked in the eBPF lease filter. Call this function before
 * the next engine_renew_lease(); otherwise the new lease would unblock those addresses. */
void engine_on_lease_expired(struct engine *e, int group);
/* Removes the addresses of a started group and freezes its processes. Reports ENGINE_FROZEN or
 * ENGINE_FREEZE_FAILED. engine_start_group() resumes the group. */
void engine_freeze_group(struct engine *e, int group);
/* Makes the next engine_stop_group() report ENGINE_RELEASED without waiting for the group's services and
 * processes. They are stopped after the virtual IPs and after that report, like resources with
 * `warm = yes`. */
void engine_enable_early_release(struct engine *e, int group);
/* Makes the next stop keep the established connections of the addresses for at most `time`, between
 * ENGINE_RELEASED and the stop of the warm resources. A time of 0 resets the connections that are kept. */
void engine_keep_connections(struct engine *e, int group, span time);
uint32_t engine_kept_connections(struct engine *e, int group);
/* Reports that a health check (src/monitor/check) of the running group has failed. With `restart`, the
 * engine restarts the group's services, if it has any and a restart is left. Otherwise the engine reports
 * ENGINE_FAILED, or with `keep` leaves the group running and returns true. */
bool engine_on_check_failed(struct engine *e, int group, const char *text, bool restart, bool keep);
/* Reports whether the group's check number `check` has stalled. If so, `target` is the check's server, and the
 * engine looks for the hung program. Otherwise `target` is NULL. The call is idempotent. */
void engine_set_check_stalled(struct engine *e, int group, int check, const struct hang_target *target);
/* Reports that the stalled check is down. That shortens the stop of the hung program, if one has been found. */
void engine_on_hang(struct engine *e, int group, int check);
/* Returns whether a program on this node answers a UDP port of a virtual IP from another address. */
bool engine_has_misaddressed_replies(const struct engine *e, int group, uint16_t port);
/* Returns whether an administrator's restart of a resource explains why a check has not passed since `passed_at`.
 * After the restart, the resource has its start timeout to become ready. */
bool engine_restart_explains_failure(const struct engine *e, int group, instant passed_at);
/* Lets the group's resources search for the cause of a failing check, and returns true until all have finished. */
bool engine_examine(struct engine *e, int group, instant failing_since);
/* Begins to check whether another host answers for the group's virtual IPs (the duplicate address probe).
 * Call this function when the group might soon be started here with `probe`, so that the start does not have
 * to wait for the check. */
void engine_start_address_probes(struct engine *e, int group);
/* Cancels engine_start_address_probes(), because the group stays on its current node. That node rightly
 * answers for the addresses, and its replies must not be counted as a conflict by a later probe. */
void engine_cancel_address_probes(struct engine *e, int group);
/* Turns cluster-wide maintenance on or off. During maintenance, failures are only reported. When maintenance
 * ends, failed resources are recovered. */
void engine_set_maintenance(struct engine *e, bool on);
/* The maintenance settings of one group, in addition to any maintenance of the whole cluster. */
struct engine_maintenance {
        bool group;        /* The group is in maintenance on all nodes. */
        bool node;         /* This node is in maintenance; other nodes keep managing the group. */
        uint32_t resource; /* The text_hash() of the name of one resource in maintenance, or 0. */
};
/* Sets the maintenance of one group. The setting takes effect at the next engine_set_maintenance(). */
void engine_set_group_maintenance(struct engine *e, int group, struct engine_maintenance wanted);
/* Returns true if any resource of the group is in maintenance on this node. */
bool engine_in_maintenance(const struct engine *e, int group);
/* Tells the engine whether the group might have to start on this node at any time (`ready`), so that
 * resources can prepare in advance. `held` means that this node holds the group and has not released it, even
 * if it was an earlier haven-core that started the group. The call is idempotent. */
void engine_set_standby_readiness(struct engine *e, int group, bool ready, bool held);
/* Sets the desired state of this node's copy of the group's replicated data. Call it before each start and
 * whenever the state changes. `instructions` is NULL if this node is to have no copy. If `shut_down` is true,
 * the database is not to serve clients and is shut down. The call is idempotent. */
void engine_set_replication(struct engine *e, int group, const struct replication_instructions *instructions,
                            bool shut_down);
/* Tells the group's mirrors which node owns the group (-1 for none), and under which epoch. `planned` means
 * that the node that holds the group is healthy, so a move is a switchover. Call this function on every node
 * that the group lists. The call is idempotent. */
void engine_set_group_owner(struct engine *e, int group, int owner, struct engine_epoch epoch, bool planned);
/* Keeps the record of the node on which the group last ran. `runs_elsewhere` means that another node has started
 * the group. The call is idempotent. */
void engine_update_last_use(struct engine *e, int group, bool runs_elsewhere);
/* Returns the node on which the group last ran, or -1 if that is unknown. */
int engine_find_last_node(const struct engine *e, int group);
/* Returns the last reported state of the group's database (resource/types/database/database.h), or NULL if
 * the group has none. */
const struct replica_view *engine_get_replica_view(const struct engine *e, int group);
/* Prepares for the shutdown of havend: undoes what the resources have set up in advance of a start, and
 * begins to shut down local database replicas. No group may be started afterward. `on_ended` is called once
 * when all databases and promotable agents have stopped, but never before the function has returned. */
void engine_begin_shutdown(struct engine *e, void (*on_ended)(void *user), void *user);
/* Returns true if any resource is being stopped or migrated. Both operations end within the timeouts of the
 * resource. */
bool engine_is_stopping(const struct engine *e);
/* Announces the group's virtual IPs on the network again. Also adds or withdraws the group's anycast
 * addresses, depending on the result of its health checks. */
void engine_announce_addresses(struct engine *e, int group);
/* Returns true if a resource makes this node ineligible for the group, and then writes the reason. */
bool engine_explain_ineligibility(const struct engine *e, int group, char *text, size_t size);
/* Returns true if this node is ineligible for the group because its local data is not usable. That data can
 * be a mirrored directory, a director's ldirectord file, or a database replica. */
bool engine_lacks_usable_data(const struct engine *e, int group);
/* Returns what the start of the group, or the preparation of its switchover, waits for on this node. */
struct wait engine_get_wait(const struct engine *e, int group);
/* The required virtual IPs of a group on this node. */
struct engine_interfaces {
        unsigned served;         /* The number of addresses whose interface has a carrier. */
        unsigned cut_off;        /* How many of those are cut off from their clients. */
        unsigned missing;        /* The number of addresses without a carrier. */
        const char *text;        /* What the first of those lacks, or NULL. */
        bool has_other_obstacle; /* The node is ineligible for another reason too. */
};
struct engine_interfaces engine_get_interfaces(const struct engine *e, int group);
/* Sets whether a start passes over the addresses that wait for their interface or carrier. They are added
 * when it appears. The call is idempotent. */
void engine_allow_partial_start(struct engine *e, int group, bool allowed);
/* Sets whether a failure of the group is final, whatever the setting `restart` allows. */
void engine_forbid_restarts(struct engine *e, int group, bool forbidden);
enum engine_progress {
        ENGINE_PROGRESS_NOT_UP, /* A resource is stopped, or a start, stop or reload is in progress. */
        ENGINE_PROGRESS_UP,
        ENGINE_PROGRESS_UP_IN_PART, /* A resource that the group's checks may need is kept stopped. */
};
enum engine_progress engine_get_progress(const struct engine *e, int group);
/* Returns true if resources of the started group are being restarted, after a failure or for a reload. */
bool engine_is_restarting(const struct engine *e, int group);
/* Restarts a resource of a started group, together with the resources that a reload would restart with it.
 * The result, ENGINE_RESTARTED or a failure, is reported only after the function has returned. Returns NULL,
 * or the reason why the restart is refused. */
const char *engine_restart_resource(struct engine *e, int group, size_t resource);
/* Reports the current problems of all resources that can run on this node to the sink `to`. */
void engine_report_problems(struct engine *e, const struct problem_sink *to);
/* Applies a reloaded configuration. Groups that it no longer contains must have been stopped. Unchanged
 * groups continue undisturbed. Where a group is running, its changed resources are restarted, once any
 * earlier reload has finished. Returns 0 or a negative errno. After an error, only some groups might have the
 * new configuration, and the engine must be replaced. */
[[nodiscard]] int engine_reload(struct engine *e, const struct config *config);
/* Returns true if `config` must not be passed to engine_reload() now, and writes the reason to `text`. A
 * reload must not change the resources of a group during maintenance or a live migration, or while they could
 * not be started again. */
bool engine_refuses_reload(const struct engine *e, const struct config *config, char *text, size_t size);
/* Returns whether `config` has a group with the same name as `old`, but with different resources. */
bool engine_group_is_changed(const struct config_group *old, const struct config *config);
/* Returns the first group of `old` that lists `node` (an index in `old`) and has different resources in
 * `config`, or NULL. */
const struct config_group *engine_find_changed_group(const struct config *old, int node,
                                                     const struct config *config);

#define ENGINE_KEPT_STOPPED_TEXT "kept stopped (setting 'stopped = yes')"

/* The state of one resource, for the status output and the shared memory state. */
struct engine_resource_view {
        const char *name;
        const char *kind;
        const char *state; /* Such as stopped, starting, started, stopping, failed, waiting or unknown. */
        const char *text;  /* Details for operators; can be "". */
        bool stray;        /* Started outside haven, although the group is not on this node. */
        const char *freeze_blocker; /* Why this node cannot freeze the resource's processes, or NULL. */
        /* The last stop of the running resource, in UTC. The end is 0 until that stop has succeeded. */
        int64_t stop_began_us, stop_ended_us;
};
size_t engine_resource_count(const struct engine *e, int group);
struct engine_resource_view engine_get_resource_view(const struct engine *e, int group, size_t i);
/* Returns the group's director number `i`, or NULL past the last one. */
struct director *engine_get_director(const struct engine *e, int group, size_t i);
/* Returns the group's virtual IP number `i`, or NULL past the last one. Used to fill the shared memory
 * state. */
struct address *engine_get_address(const struct engine *e, int group, size_t i);
