/* The state and the internal interfaces of haven-core, the main process of a node. haven-core turns its
 * inputs into events for the cluster state machine (src/cluster), and has the other modules carry out the
 * resulting actions. All decisions about the cluster are made by the state machine.
 *
 * haven-core runs one event loop, and every function declared here is called from that thread. Worker threads
 * do only work that might block, such as writing the state file. Every event goes through
 * core_dispatch_event(). An action can report its result immediately, so events that arise while another
 * event is being handled are queued.
 *
 * Conventions in src/daemon/core:
 *   turn       one call of core_dispatch_event(), including the events that are queued during the call
 *   *_update() is called in every turn, and must be fast
 *   *_view()   fills in a part of the status (struct view)
 *   *_open()   is called at startup, some also later; an int result is 0 or a negative errno
 *   group      as an int, an index into config->group; as a uint32_t, the ID, which survives reloads
 *   node       an index into config->node
 *   ledger     the memory that is shared with the supervisor (state/shared_state.h)
 *   engine     the module that starts and stops the resources of groups (resource/engine/engine.h) */
#pragma once

#include "api/api.h"
#include "api/journal.h"
#include "base/child/supervised.h"
#include "base/path.h"
#include "base/system/protection.h"
#include "cluster/arbiter/fence_arbiter.h"
#include "cluster/cluster.h"
#include "cluster/placement/obstacles.h"
#include "config/config.h"
#include "monitor/check/checker.h"
#include "monitor/check/pinger.h"
#include "net/address/vip.h"
#include "net/heartbeat/transport.h"
#include "quorum/disk/disk_arbiter.h"
#include "quorum/fence/fencer.h"
#include "resource/engine/engine.h"
#include "state/options.h"
#include "state/state_file.h"
#include "state/supervisor_ipc.h"

#include <uv.h>

/* Maximum number of events that can be queued during one call of core_dispatch_event(). The limit allows for
 * several events from every group. */
#define CORE_EVENT_QUEUE_MAX      256
#define CORE_PENDING_COMMANDS_MAX CLUSTER_PENDING_COMMANDS_MAX

/* The path of a file in the run directory, which is valid until the end of the enclosing block. */
#define CORE_RUN_PATH(core, name) PATH_FORMAT("%s/%s", (core)->options.run_dir, name)

struct core_queued_event {
        struct cluster_event event;
        char text[CLUSTER_TEXT_SIZE];
};

/* A client of the control socket that is waiting for the result of a command. */
struct core_pending_command {
        uint32_t id; /* 0: unused entry */
        struct api_reply *reply;
        struct request command;
};

/* Why and when a node's heartbeats were last rejected because of a wrong key or cluster name. */
struct core_key_mismatch {
        enum packet_result why;
        instant at;
        bool reported;
};

struct core {
        struct daemon_options options;
        struct supervisor_ipc inherited;
        uv_loop_t *loop;
        struct config *config;
        int self; /* index into config->node */
        /* The configuration as the state machine sees it, and the state machine itself. */
        struct cluster_settings *settings;
        struct cluster *cluster;

        struct transport *transport;
        struct vip_manager *vip_manager;
        struct engine *engine;
        struct checker *checker;         /* NULL if no health check is configured */
        char checker_program[PATH_SIZE]; /* path of haven-checker */
        char guard_program[PATH_SIZE];   /* path of haven-guard */
        char data_program[PATH_SIZE];    /* path of haven-data */
        char data_dir[PATH_SIZE];        /* directory for the persistent state of databases */
        /* secret with which databases authenticate each other */
        char data_secret[KEY_REPLICATION_PASSWORD_SIZE];
        struct encryption *encryption;
        struct monitoring *monitoring;
        struct event_collector *event_collector;
        struct problem_collector *problems;
        struct inspector *inspector;
        struct failover_drill *drill;              /* the running `haven drill`, or NULL */
        struct cluster_shared_state adopted_state; /* the groups that the previous haven-core left running */
        bool has_adopted_state;                    /* true once `adopted_state` has been filled in */
        uint16_t penalty;          /* sum of the `penalty` settings of the failing node health checks */
        struct notifier *notifier; /* NULL until a group has a `notify` program */
        struct pinger *pinger;     /* NULL unless the arbiter is `ping` */
        struct fencer *fencer;
        struct core_unfence *unfence;
        struct arbiter_fence fence_arbiter;
        uv_timer_t fence_timer; /* delivers `fence_reply` to the state machine */
        struct arbiter_reply fence_reply;
        instant fence_requested_at;
        instant lease_lost_at
                [3]; /* the last times that groups were stopped for lack of a lease, newest first */
        /* The watchdog state that was last reported to the cluster state machine. The value is copied from
         * the memory shared with the supervisor. */
        int32_t watchdog_state;
        struct group_runtime {
                /* The last stop may keep connections, so the group's entries in shared memory outlast its release. */
                bool keeps_connections;
                bool had_keep_setting; /* at the last core_keep_update() */
                /* The group has not run from `down_since` until `down_seen_at` (problems/groups.c). */
                instant down_since, down_seen_at;
                /* Time of the group's last start or restart, possibly by an earlier haven-core; 0 if
                 * unknown. */
                instant at;
                bool adopted;          /* the group was started by an earlier haven-core */
                uint8_t passed_checks; /* bit i: the group's check i has passed since the group was started */
                /* bit i: an alert has reported check i as down, and none has reported its recovery yet */
                uint8_t down_checks;
                uint8_t excused_checks; /* bit i: check i is down for maintenance or an operator's restart */
                uint8_t unready_checks; /* bit i: check i has failed in the startup grace period */
                char unready_text[160]; /* the last such failure */
                uint8_t passed_on_node; /* as `passed_checks`, but a local restart does not reset it */
                span warm_up;         /* how long the checks needed to pass after the last successful start */
                bool restarted;       /* see struct check_history */
                bool failed_in_start; /* a resource has failed since the latest start or resumption began */
                /* bit i: the group keeps running although check i is down, because moving it cannot help */
                uint8_t tolerated_checks;
                bool had_failure_record; /* for this node, at the last core_health_update() */
                /* Why this node is unsuitable for the group (group/health.h). */
                struct group_obstacles {
                        uint32_t present;           /* bit i: enum obstacle i applies */
                        char *text[OBSTACLE_COUNT]; /* NULL if absent, or if memory has run out */
                        bool has_new_text;          /* the worst one has a text that is not reported yet */
                        struct eligibility_report reported;
                } obstacles;
                struct group_verification {
                        instant up_since; /* when all resources were last found up; 0 while they are not */
                        bool has_failed; /* a resource or check has failed, and the group has not recovered yet */
                        bool is_trial;              /* see cluster_action.trial */
                        instant page_doubted_until; /* see core_verification_accepts_page() */
                        uint8_t as_standby; /* the enum verification for the time when the group does not run here */
                        /* a problem says that a switchover would lose data, or the database has not reported yet */
                        bool may_lose_data;
                } verification;
                bool was_waiting;   /* at the last core_waits_update() */
                bool retry_alerted; /* an alert has reported a failure in the present series of retries */
                /* an alert has reported the group as down, and none has reported its recovery yet */
                bool down_alerted;
                /* The client that waits for `haven restart GROUP RESOURCE`, or NULL. */
                struct api_reply *restart;
        } started[GROUPS_MAX];
        struct journal *journal;
        bool journal_write_failed; /* the latest event could not be written to the journal */
        struct api *api;
        struct api *readonly_api; /* the read-only socket; NULL if it could not be opened */
        struct user_name_cache *user_names;
        struct failover_stats *failover_stats;
        instant next_freeze_check; /* when core_freezing_update() next checks whether groups can be frozen */
        int64_t restart_times_sum; /* sum of the saved restart times, to detect a change */
        struct web_process *web;   /* NULL until a `web` section is configured */
        /* Digest of the status at the last notification of clients. A different digest means that the status
         * has changed. */
        uint32_t status_digest;

        uv_timer_t timer;
        uv_timer_t stop_timer; /* runs during a shutdown */
        uv_signal_t term, hup, usr2;
        uv_poll_t supervisor_poll;

        bool dispatching;
        struct cluster_output output;
        struct message message;
        size_t queued;
        struct core_queued_event queue[CORE_EVENT_QUEUE_MAX];

        struct state_writer *writer;
        uv_timer_t save_timer;
        bool saving;
        int save_error;       /* result of the last state file write: 0 or a negative errno */
        uint32_t save_serial; /* serial number of the state that is being written */
        /* The lineage at the start of haven-core. A later one must not be recorded for a mirror that is still running. */
        uint32_t lineage;

        char lease_gate_error[VIP_GATE_TEXT_SIZE]; /* why the eBPF lease filter is unavailable, or "" */
        struct protections protections;

        struct disk *disk;      /* NULL unless the arbiter is `disk` */
        struct supervised pill; /* the haven-pill process (poison pill fencing, like SBD) */
        char pill_device[256];  /* the device that haven-pill reads */
        struct disk_keys pill_keys;
        /* This node is founding a new cluster: it has a valid state file, but has not joined a cluster yet.
         * Its node index therefore comes from the configuration file. */
        bool bootstrapping;
        struct witness_client *witness; /* NULL unless the arbiter is `witness` */
        struct etcd_arbiter *etcd;      /* NULL unless the arbiter is `etcd` */
        bool pinging;
        instant arbiter_answered; /* time of the arbiter's last reply; INSTANT_LONG_AGO: none yet */
        char arbiter_text[208];
        struct core_key_mismatch mismatch[NODES_MAX];

        uint32_t next_command_id;
        struct core_pending_command pending[CORE_PENDING_COMMANDS_MAX];

        struct reload_queue *reload;    /* NULL until the first reload */
        struct config *rollback_config; /* configuration that `haven reload --confirm` reverts to, or NULL */
        instant confirm_deadline;       /* deadline for `haven confirm` */
        /* This process started with the previous configuration, because a reload was not confirmed in
         * time. */
        bool reload_reverted;
        uv_timer_t confirm_timer;
        uv_timer_t run_dir_timer; /* periodic check that the files in the run directory exist */
        int api_error;            /* last result of recreating the control socket: 0 or a negative errno */
        int readonly_api_error;   /* last result of recreating the read-only socket */
        struct status_file_writer *status_file; /* the status file; NULL if it could not be created */
        int status_file_error;                  /* last logged error of the status file, or 0 */
        struct run_commands *runs;
        instant drain_end; /* this node's `everywhere` groups do not stop earlier; 0 unless it is withdrawn */
        instant return_end[NODES_MAX]; /* the latest end of the withdrawal of a node that is online again */
        /* Measures how long the event loop is delayed (loop_latency.c). NULL if that cannot be measured. */
        struct loop_latency *loop_latency;
        struct lock_server *locks;
        struct api_reply *detach_reply; /* the pending reply to `haven detach`, or NULL */
        bool exiting;
        bool restart_scheduled; /* core_schedule_restart() has scheduled the exit of this process */
        /* True if this process rejected the configuration file at startup and has not logged that yet. It
         * runs with the copy of the configuration that the previous haven-core saved
         * (config/saved_config.c). */
        bool config_file_rejected;
        /* Valid while `exiting` is set. If true, a new haven-core will follow and adopt the running
         * resources. */
        bool has_successor;
};

/* lookup.c */
enum node_state core_node_state(const struct core *core, int node, instant now);
bool core_is_offline(const struct core *core, int node, instant now);
/* Returns false for this node, for a removed node and for an offline node. */
bool core_is_online_peer(const struct core *core, int node, instant now);
/* Returns whether heartbeats pass on the link in both directions, even if they are late. */
bool core_link_works(const struct core *core, int node, int link, instant now);
/* Returns the mask of the network links to the node that work. Serial and disk links carry no problem reports and
 * no notes. */
uint8_t core_working_network_links(const struct core *core, int node, instant now);
struct incarnation core_own_incarnation(const struct core *core);
/* Returns the index of the group with this ID, or -1. */
int core_group_index(const struct config *config, uint32_t id);
bool core_group_has_node(const struct config_group *g, int node);
/* Returns the group's entry in the replicated state, or NULL. */
const struct assignment *core_assignment(const struct core *core, int group);
/* Returns this node's record of holding the group with this ID, or NULL. */
const struct cluster_ownership *core_ownership(const struct core *core, uint32_t id);
enum group_state core_group_state_on(const struct core *core, int group, int node, instant now);

/* dispatch.c */
/* Passes the event to the state machine and carries out the resulting actions. This function reads the clock
 * and sets the event's time.
 *
 * If it is called while another event is being handled, the event is queued together with a copy of its
 * `text`. Events with a message or an arbiter reply must not be passed in that situation, because the data
 * that they point to is not copied. */
void core_dispatch_event(struct core *core, const struct cluster_event *event);
/* Restarts haven-core before the sequence number of its messages wraps around. Receivers take a lower number for
 * a replay, unless it comes from a new incarnation. */
void core_check_sequence_number(struct core *core, uint32_t seq);
/* Initializes the state machine from the state file and from what the previous haven-core left in shared
 * memory. Called once, before the event loop starts. */
void core_init_cluster(struct core *core);

/* group/group.c */
/* If the action stops a group, marks the group and its addresses in shared memory as being released. Call
 * this for all actions of a state machine step before carrying out the first one. If a group is still
 * unmarked 20 ms after the lease has expired, the supervisor releases everything by force. A single action
 * can take longer than that, for example if it removes many addresses. */
void core_mark_releasing_before_stop(struct core *core, const struct cluster_action *action);
/* Tells the supervisor about the running groups to which a new configuration has added exclusive data. Call this
 * before their new resources start. A group that has lost such data keeps its flag until its next start. */
void core_record_added_exclusive_data(struct core *core);
/* Carries out one action of the state machine. */
void core_execute_action(struct core *core, const struct cluster_action *action);
/* Handles a report from the resource engine, for example that a group has started, stopped or failed. `user`
 * is the struct core. */
void core_on_engine_report(void *user, const struct engine_report *report);
/* Creates the health checker, if any check is configured and the checker does not exist yet. */
int core_checks_open(struct core *core);
/* Returns the combined result of the group's health checks. This is the `get_check_result` callback of struct
 * engine_setup. */
enum engine_check_result core_get_group_check_result(void *user, const char *group);
/* Returns whether the memory shared with the supervisor lists a virtual IP that is no longer in the
 * configuration. */
bool core_has_unconfigured_address(const struct core *core);
/* Updates the addresses in shared memory after a reload, so that it lists exactly those of the running
 * groups. */
void core_addresses_reload(struct core *core);
/* Applies a reload to the health checks of groups. Stops the checks that were removed, and starts new and
 * changed ones if their group runs on this node. */
void core_checks_reload(struct core *core, const struct config *old);
/* Removes virtual IPs that an earlier run of havend left in the kernel. */
void core_remove_leftover_vips(struct core *core);
/* Restarts the group's health checks that are currently down. A check reports only changes, so this makes it
 * report its failure again. Used when that failure was ignored the first time, for example during
 * maintenance. */
void core_checks_restart_failed(struct core *core, int group);
/* Forgets the tolerated failures of checks that a reload has removed or replaced. */
void core_checks_update_tolerated(struct core *core, int group);
/* Ends the silence about a group's retries once they are over, and reports the recovery. */
void core_update_retry_alerts(struct core *core, int group);

/* group/replication.c */
/* Derives the databases' shared secret from the cluster key. */
void core_replication_set_keys(struct core *core, const struct keyring *keys);
/* Passes the desired replication state to each database. Called after each step of the state machine, before
 * its actions are carried out. */
void core_replication_update(struct core *core);
/* Forwards the latest report of the group's database to the state machine. */
void core_replication_on_report(struct core *core, int group);
void core_replication_view(const struct core *core, int group, struct view_group *ret_group);
/* Returns a hash of the roles of the group's database servers, and of which replicas are synchronous. The
 * caller compares it with an earlier result to detect that the status has changed. */
uint32_t core_replication_digest(const struct core *core, int group);
/* Detects databases that were renamed in the configuration file although this node has their data under the
 * old name. Logs a warning for each one, and puts the old name back into the loaded configuration. Called at
 * startup. */
void core_restore_database_names(struct core *core);
/* Lists the local databases whose data haven has marked as belonging to this cluster.
 * core_validate_database_names() uses the list to detect renamed databases. Each line has the form "GROUP
 * KIND NAME DATA", where DATA is the resource's `data` setting. The caller frees the result. */
char *core_list_database_names(const struct core *core);
/* Returns whether the new configuration `fresh` keeps the name of every database in `names`, which comes from
 * core_list_database_names(). Prints a message to `to` for each renamed database. */
bool core_validate_database_names(const char *names, const struct config *fresh, FILE *to);
/* Tells the resource engine, for each mirrored directory, which node to replicate from. */
void core_mirrors_update(struct core *core);
/* Tells the state machine when a group begins or ends a restart on this node. This is done only for groups
 * whose restart also restarts other groups. Defined in group/group.c. */
void core_report_group_restarts(struct core *core);

/* group/health.c */
/* Starts the health checks of this node. After a reload, `old` is the previous configuration, and checks that
 * were removed are stopped. At startup, `old` is NULL. */
void core_health_open(struct core *core, const struct config *old);
/* Handles the result of a health check of this node. Returns false, and does nothing, if `id` is another type
 * of check, such as that of a group. */
bool core_health_on_check_result(struct core *core, uint32_t id, const struct check_result *result);
/* Returns whether this node is currently eligible to run the group. The result is false, for example, if a
 * health check of the node is down, the database has no disk space, or another node has newer data. */
bool core_health_is_eligible(const struct core *core, int group);
/* Describes the first of this node's health checks that is down, or stores "" if none is. */
void core_health_describe_failure(struct core *core, char *text, size_t size);
/* Returns a JSON array of this node's health checks. The caller owns the reference. */
json_t *core_health_to_json(const struct core *core);

/* Determines for each group with a `reads` setting whether this node's database server is suitable. Called
 * after a report from a database and after a reload. Defined in group/replication.c. */
void core_update_read_sources(struct core *core);

/* group/notify.c */
/* Runs the `notify` program of each group for which this node's role has changed since the last call of that
 * program. */
void core_notify_update(struct core *core);
/* Schedules another call of the group's `notify` program with the role MASTER, if this node already has that
 * role. This is needed after a split brain: another node may have run the group meanwhile, and its `notify`
 * program may have pointed external systems at that node. */
void core_notify_repeat_master(struct core *core, int group);
/* Runs the `notify` programs for the last time before this node leaves the cluster. Returns true if a program
 * is running. In that case `left` is called when all programs have exited, or after 5 s at the latest.
 * Returns false if there is nothing to wait for; `left` is then not called. */
bool core_notify_shutdown(struct core *core, void (*left)(struct core *core));

/* monitoring/watch.c, monitoring/watch_state.c */
int core_watch_open(struct core *core);
void core_watch_close(struct core *core);
/* Applies a configuration reload to the watches (sets of monitored services). Watches that still exist keep
 * their state. Returns 0 or -ENOMEM. */
int core_watch_reload(struct core *core);
/* Decides which watches (sets of monitored services) run on this node, and whether this node delivers the
 * alerts. */
void core_watch_update(struct core *core);
/* Handles a check result for a monitored service. The IDs of such checks have the bit WATCH_CHECK_ID_FLAG
 * set. */
void core_watch_on_check_result(struct core *core, uint32_t id, const struct check_result *result);
/* These two functions exchange the replicated alert state, which is attached to heartbeats.
 * core_alert_state_write() writes at most `size` bytes for `node`, and returns their number.
 * core_alert_state_read() reads what `node` has sent. They are called by core_piggyback_write() and
 * core_piggyback_read(). */
size_t core_alert_state_write(void *user, int node, uint8_t *bytes, size_t size);
void core_alert_state_read(void *user, int node, const uint8_t *bytes, size_t n);
/* Queues a notification about a node or a group for every alert that subscribes to it. `on` is one bit of
 * enum alert_event. */
void core_raise_alert(struct core *core, unsigned on, const char *kind, const char *subject,
                      const char *text);

/* monitoring/watch_view.c */
void core_watch_view(const struct core *core, struct view *ret_view);
/* Returns the JSON for `haven checks`. The caller owns the reference. */
json_t *core_watch_to_json(void *user);
/* Carries out the commands ack, silence, disable and enable, and answers `reply`. */
void core_handle_monitoring_command(struct core *core, const struct request *request,
                                    struct api_reply *reply);

/* status/gather_events.c */
int core_event_collector_open(struct core *core);
/* Must be called after the transport has been closed. The event loop must run once more afterwards. */
void core_event_collector_close(struct core *core);
/* Collects the last `count` events of all reachable nodes, and then answers `reply`. */
void core_collect_cluster_events(void *user, int count, struct api_reply *reply);
/* Transport callbacks for the data that is attached to heartbeats. core_piggyback_write() writes at most
 * `size` bytes for `node` and returns their number. core_piggyback_read() dispatches received data. */
size_t core_piggyback_write(void *user, int node, uint8_t *bytes, size_t size);
void core_piggyback_read(void *user, int node, const uint8_t *bytes, size_t n);

/* control/drill.c */
/* Carries out one step of `haven drill`, and answers `reply`. */
void core_handle_drill_command(struct core *core, const struct request *request, struct api_reply *reply);
/* Returns whether this node is running a failover drill (`haven drill`) for the group with this ID. */
bool core_drill_is_running(const struct core *core, uint32_t group);
/* Advances the running failover test (`haven drill`), if there is one. */
void core_drill_update(struct core *core);
/* Fills in the result of the group's last failover test (`haven drill`), if there was one. */
void core_drill_view(const struct core *core, const char *group, struct view_drill *ret_drill);

/* control/restart_resource.c */
void core_restart_resource(struct core *core, const struct request *request, struct api_reply *reply);
/* Answers the client that waits for `haven restart GROUP RESOURCE`, if this report from the resource engine
 * shows that the restart has ended. */
void core_restart_resource_on_report(struct core *core, const struct engine_report *report);

/* status/group_uptime.c */
/* Records the start time of each group that has started on this node. */
void core_group_uptime_update(struct core *core);
/* Returns when the node started the group in this epoch, as UTC in microseconds, or 0 if the time is
 * unknown. */
int64_t core_group_start_time(const struct core *core, int group, int node, struct epoch epoch);

/* group/maintenance.c */
/* Records who has turned maintenance on or off from this node, and why. The record is replicated to all
 * nodes. */
void core_maintenance_record_reason(struct core *core, const struct request *request);
void core_maintenance_view(const struct core *core, struct view *ret_view);

/* problems/links.c */
/* Records that the node's packets are rejected, and logs an event if the cause is a wrong key or cluster
 * name. */
void core_key_mismatch_record(struct core *core, int node, enum packet_result why);
/* If the heartbeats of an offline node do arrive, but with the wrong key or cluster name, overwrites `reason`
 * with that explanation of why the node is offline. */
void core_key_mismatch_explain(const struct core *core, int node, instant now, struct state_reason *reason);

/* event_log.c */
/* Writes an event of the cluster state machine to the log and the journal, sends it to subscribed clients,
 * and raises the matching alert. */
void core_log_cluster_event(struct core *core, const struct cluster_log_entry *note);
/* Writes an event to the log and the journal, and sends it to subscribed clients. `alert` is the bit of enum
 * alert_event to raise, or 0 for no alert. */
void core_log_event(struct core *core, const char *kind, enum reason_code code, const char *subject,
                    unsigned alert, const char *text);

/* loop_latency.c */
/* Starts to measure the duration of event loop iterations. If an iteration takes a quarter of the lease
 * duration or longer, a warning is written to the event log, at most once a minute. */
void core_loop_latency_open(struct core *core);
/* Describes what the event loop is doing, so that the warning about delayed heartbeats can name the cause if
 * this iteration takes too long. `what` is not copied, and must stay valid until the iteration ends. */
void core_loop_latency_set_cause(struct core *core, const char *what);
/* Returns the duration of the longest event loop iteration so far. */
span core_loop_latency_max(const struct core *core);

/* realtime_limit.c */
/* Lets the calling thread, which must be the main thread, use its real-time priority for at most 80% of the
 * time. For the rest, it competes with ordinary processes. Does nothing without the permission for
 * PRIORITY_SUPERVISOR. */
void core_realtime_limit_start(void);

/* state.c */
/* Starts the thread that writes the state file. Returns 0 or a negative errno. */
[[nodiscard]] int core_state_writer_open(struct core *core);
/* Waits for the write in progress. */
void core_state_writer_close(struct core *core);
/* Starts to write the state file in a worker thread. Does nothing while a write is in progress. */
void core_save_state(struct core *core);
/* Like core_save_state(), but for a write that nothing waits for (cluster_output.save_history). */
void core_save_history(struct core *core);
/* Schedules a write of the state file even if nothing has changed, to verify that the file is writable. */
void core_schedule_state_save(struct core *core);
/* Reads the state file into `ret_start`. If the file is missing, damaged or belongs to another node, logs the
 * reason and fills in `ret_start` so that this node starts without the right to vote. */
void core_load_state(struct core *core, struct cluster_start_params *ret_start);
/* Returns whether this release of haven can use the saved state. The result is false if the cluster has
 * enabled features of a newer release (docs/internals/rules.md, rule 27); the reason is then printed to
 * standard error. */
bool core_is_saved_state_supported(const struct persistent_state *state);

/* config/settings.c */
void core_build_cluster_settings(const struct config *config, int self,
                                 struct cluster_settings *ret_settings);

/* control/restart.c */
/* Handles `haven restart`, which replaces havend without stopping any resource. Starts a trial run of the
 * installed executable, and asks the supervisor to execute it if the trial succeeds. Answers `reply`. */
void core_restart_daemon(struct core *core, struct api_reply *reply);
/* Performs the trial run for `haven restart`. It runs in the newly installed haven-core, and tests whether
 * that program could take over with the present configuration and saved state. Returns the exit status for
 * the process. */
int core_restart_dry_run(struct core *core);

/* config/saved_config.c */
/* Decides at startup whether to use the configuration file or a copy that the previous haven-core saved. The
 * copy is used if the file does not match the running groups, or if a `haven reload --confirm` was not
 * confirmed in time. The shared memory must already be mapped. */
void core_select_startup_config(struct core *core);
/* Records an event if core_select_startup_config() has rejected the configuration file. */
void core_log_config_fallback(struct core *core);
/* Saves the configuration that is in effect, for the next haven-core. */
void core_saved_config_write(struct core *core);
/* Deletes the copy of the configuration that was saved for the next haven-core. Called when all groups have
 * stopped, so that the next havend may start with any configuration. */
void core_saved_config_remove(const struct core *core);

/* status/view.c */
void core_build_status_view(void *user, struct view *ret_view);
/* Notifies subscribed clients as soon as the status of this node or of any other node has changed. */
void core_notify_status_change(struct core *core);
/* Writes the text of `haven explain GROUP`. Returns 0, or -ENOENT with a message in `text`. */
int core_explain_group(void *user, const char *group, char *text, size_t size);

/* status/lvs.c */
json_t *core_lvs_to_json(void *user);
void core_handle_drain_command(struct core *core, const struct request *request, struct api_reply *reply);
struct alert_record;
/* Applies the cluster's drains to this node's directors: those for the address that the record `changed` is
 * about, or all if it is NULL. */
void core_apply_drains(struct core *core, const struct alert_record *changed);
/* Withdraws the real servers on nodes that are in standby or shutting down, and sets `drain_end`. */
void core_withdrawal_update(struct core *core);

/* control/command.c */
/* Returns the index of the named group, or -ENOENT with a message in `text` that may suggest a similar
 * name. */
int core_find_group(const struct core *core, const char *name, char *text, size_t size);
/* Returns the index of the resource in the group, or -ENOENT with a message in `text`. */
int core_find_resource(const struct core *core, int group, const char *name, char *text, size_t size);
/* Returns whether the resource can be restarted, or be in maintenance, without the rest of its group. */
bool core_resource_can_restart_alone(const struct config_resource *r);
/* Like core_find_group(), but for a node. */
int core_find_node(const struct core *core, const char *name, char *text, size_t size);
/* Carries out a command from the control socket. `reply` is answered either immediately or when the command
 * has completed. */
void core_handle_command(void *user, const struct request *command, struct api_reply *reply);
/* Answers the client whose command the state machine has completed. */
void core_on_command_done(struct core *core, const struct completed_command *done);

/* config/reload.c */
/* Makes this process exit after 20 ms, so that pending responses and messages are sent first. The supervisor
 * then starts a new haven-core, which adopts the running resources. `why` is logged. */
void core_schedule_restart(struct core *core, const char *why);
/* Reads the configuration file in a worker thread, and then applies the differences. Answers `reply` with the
 * changes, or with the reason why nothing was changed; if `reply` is NULL, the answer is logged. If `confirm`
 * is not zero, the reload is reverted unless core_confirm_reload() is called within that time. */
void core_reload(struct core *core, span confirm, struct api_reply *reply);
/* Fails all pending reloads at shutdown. Does not wait for a worker thread that is still reading the
 * configuration file. */
void core_reload_close(struct core *core);
/* Makes `fresh` the configuration in effect. On success, takes ownership of `fresh` and returns the previous
 * configuration. On failure, changes nothing and returns NULL; the reason is printed to `to` if that is not
 * NULL.
 *
 * For a reload, `confirm` points to the time within which the operator must confirm it, which is zero if no
 * confirmation is needed. `confirm` is NULL if this call itself reverts an unconfirmed reload. */
struct config *core_apply_config(struct core *core, struct config *fresh, const span *confirm, FILE *to);
/* Reorders the nodes of the new configuration `fresh`, so that each node keeps the index that it has in the
 * running cluster state machine. Returns 0 or a negative errno. */
[[nodiscard]] int core_renumber_nodes(const struct core *core, struct config *fresh);
/* Returns whether the configuration `fresh` can be applied while the present cluster locks are in use. Groups
 * and locks share one limit on their number. If the result is false and `to` is not NULL, prints the reason
 * with its file and line to `to`. */
bool core_locks_allow_reload(const struct core *core, const struct config *fresh, FILE *to);

/* config/confirm.c */
/* Records that the configuration `old` is being replaced. If `confirm` is not zero, `old` is restored after
 * that time unless core_confirm_reload() is called first. If it is zero, the change is permanent. But if a
 * revert is already pending, `confirm` is ignored: that revert keeps its deadline, and undoes this change
 * too.
 *
 * Must be called before any module uses the new configuration, because applying it may terminate this
 * process. */
void core_confirm_prepare_rollback(struct core *core, struct config *old, span confirm);
/* Completes a successful reload. If the reload needs `haven confirm`, starts the timer that reverts it. Takes
 * ownership of the previous configuration `old`. Returns the response for the client. */
const char *core_confirm_finish_reload(struct core *core, struct config *old);
/* Makes the unconfirmed reload permanent. Returns 0, or -ENOENT if no reload is waiting for confirmation. */
int core_confirm_reload(struct core *core);
/* Returns whether the configuration file holds a reload that was not confirmed before its deadline. If so,
 * the previous configuration in PATH_ROLLBACK_CONFIG must be used instead. */
bool core_confirm_has_expired(const struct core *core);
/* Resumes the wait for `haven confirm` that the previous haven-core had begun. Called at startup. */
void core_confirm_resume_waiting(struct core *core);

/* control/control_socket.c: the control sockets */
/* Opens the control socket and the read-only socket. Logs any error. */
int core_control_socket_open(struct core *core);
/* Updates the permissions of the control socket after a reload, which may have changed which users may send
 * commands. */
void core_control_socket_reload(struct core *core);
void core_control_socket_close(struct core *core);
bool core_client_may_use_locks(const struct core *core, const struct peer_credentials *who);

/* status/simulate.c */
/* Answers the control socket request `foresee`, which simulates where the groups would run after a failure or
 * a command. Returns 0 with a JSON array in *ret_cases, which the caller owns, or a negative errno with a
 * message in `text`. */
[[nodiscard]] int core_simulate(void *user, const struct request *r, char *text, size_t size,
                                json_t **ret_cases);
/* Describes which running groups would stop if up to `failures` nodes failed, for example "if alpha fails,
 * web stops". At most two failures are simulated. Stores "" if no group would stop. */
void core_describe_groups_at_risk(const struct core *core, int failures, char *text, size_t size);

/* status/failover_stats.c */
void core_failover_stats_update(struct core *core);
void core_failover_stats_view(const struct core *core, uint32_t group, struct view_failover_stats *ret_sum);
void core_failover_stats_close(struct core *core);

/* web_server.c */
/* Starts, stops or replaces haven-web as the configuration requires. */
void core_web_update(struct core *core);
void core_web_close(struct core *core);
/* Returns whether `pid` is the dashboard server (haven-web). This includes an earlier haven-web that has been
 * replaced but may still be serving requests. */
bool core_is_web_process(const struct core *core, pid_t pid);

/* status/status_file.c: the memory-mapped status file */
void core_status_file_open(struct core *core);
/* Unmaps the status file. `nothing_held` means that no group remains on this node; the file is then first
 * marked as expired, so that its readers stop relying on it. */
void core_status_file_close(struct core *core, bool nothing_held);
/* Recreates the status file if it has been deleted. */
void core_status_file_ensure_exists(struct core *core);
/* Updates the status file. Called together with the update of the shared memory and before any action is
 * carried out, so that readers see a group as leaving before it is stopped. */
void core_status_file_write(struct core *core);
/* Writes into the status file that the event loop will run again by `due`, plus a margin. Readers can thus
 * detect that haven-core has hung or exited. */
void core_status_file_keepalive(struct core *core, instant due);

/* group/start_times.c */
/* Reads the groups' start times that the previous haven-core has saved. */
void core_start_times_load(struct core *core);
/* Records that the group has just been started, or that one of its resources has been restarted. */
void core_record_group_start(struct core *core, int group);
/* Reorders core->started when a reload has replaced core->config, which can change the indices of groups. */
void core_start_times_reindex(struct core *core, const struct config *old);
/* Returns whether the service that the check tests may still be starting, so that a refusal or a timeout must
 * not count as a failure. That is the case until the check first passes after the group's start, but at most
 * until the start timeout expires. */
bool core_check_in_startup_grace(const struct core *core, int group, int check);

/* group/restart_times.c */
/* Reads the groups' measured start and stop durations that an earlier haven-core has saved. The cluster state
 * machine must already be initialized. */
void core_restart_times_load(struct core *core);
/* Saves the groups' measured start and stop durations if they have changed. Called after every event. */
void core_restart_times_update(struct core *core);

/* group/run_commands.c */
int core_run_commands_open(struct core *core);
bool core_has_run_commands(const struct core *core, int group);
void core_run_commands_close(struct core *core);
/* Recreates the file in the run directory through which `haven run` commands register
 * (RUN_COMMANDS_LOCK_FILE), if it has been deleted. */
void core_run_commands_ensure_file(struct core *core);
/* Stops the group as soon as the programs that `haven run` started for it have exited, but at the latest when
 * this node's lease expires. An `everywhere` group also waits for `drain_end`. */
void core_stop_group_after_commands(struct core *core, int group);
/* Suspends the group's resources so that they can be resumed later. The group is not frozen if a program
 * started with `haven run` must be given time to exit. */
void core_try_freeze_group(struct core *core, int group, struct epoch epoch);

/* control/locks.c, control/lock_ownership.c */
int core_locks_open(struct core *core);
void core_locks_close(struct core *core);
/* Recreates the lock socket if it has been deleted. */
void core_locks_ensure_socket(struct core *core);
/* Carries out an action of the state machine that concerns a lock. */
void core_locks_execute_action(struct core *core, const struct cluster_action *action);
/* Records the changes of the locks' holders, and sends them to the waiting clients. */
void core_locks_update(struct core *core);
/* Returns whether the cluster lock has been taken away from the local program that held it. Even then,
 * another program may not be able to acquire the lock yet. */
bool core_lock_is_revoked(const struct core *core, uint32_t id);

/* group/ocf_attributes.c: the callbacks with which the engine shares the state of promotable OCF agents
 * between nodes. */
extern const struct engine_note_store core_attribute_ops;
