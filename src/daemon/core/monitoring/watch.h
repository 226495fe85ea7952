/* Internal header for the files of haven-core that deal with monitoring and alerts (watch*.c). They share the
 * state of the watched services, the alert queue (`alert_queue`), and the replicated alert state
 * (`alert_state`). The replicated alert state is what carries failures and pending alerts to all nodes. */
#pragma once

#include "base/problem/list.h"
#include "daemon/core/core.h"
#include "monitor/alert/alert_queue.h"
#include "monitor/alert/delivery.h"
#include "monitor/alert/delivery_probe.h"
#include "monitor/watch/alert_state.h"
#include "monitor/watch/watch.h"

#define WATCH_CHECK_ID_FLAG 0x80000000U /* set in the ID of every check of a monitored service */

/* Maps the ID of a check to the watched service that it belongs to. */
struct watch_check_id {
        uint32_t id;
        uint32_t watched; /* index of the watched service in `watches` */
        uint8_t check;
};

/* The copy of the alert state on disk. A worker thread writes it, so that a slow disk delays no heartbeat. */
struct alert_state_file {
        char path[PATH_SIZE];
        struct worker_thread *worker;
        bool is_outdated;
        /* `bytes`, `n` and `error` belong to the worker thread while it is busy. */
        uint8_t *bytes;
        size_t n;
        int error;
        int logged_error;
};

struct monitoring {
        struct core *core;
        struct alert_state *alert_state;
        struct watches *watches;
        struct alert_queue *alert_queue;
        struct alert_probes *probes; /* NULL until an alert is configured */
        struct delivery *test;       /* `haven test-alert` in progress, or NULL */
        struct api_reply *test_reply;
        struct alert_state_file file;
        uv_timer_t evaluation_timer; /* next evaluation of which notifications are due */
        /* fires every second, to update whether this node delivers the alerts and to announce problems */
        struct loop_timer *tick;
        size_t id_count;
        struct watch_check_id *id; /* sorted by ID */
        uint64_t *key;             /* for each watched service, the key of its record in `alert_state` */
        instant leader_since;      /* INSTANT_NEVER unless this node is the leader and has a lease */
        instant leader_seen;       /* moved forward by the length of this node's own pauses */
        instant updated_at;
        instant silences_updated; /* when this node last rewrote the remaining time of alert silences */
        /* Offset of the wall clock from instant_now(), used to detect a step of the wall clock; 0 if not
         * measured yet. */
        int64_t wall_offset_us;
        /* Announced problems that have disappeared, but too recently to be announced as resolved. In these
         * entries, `since_us` is the time at which the problem disappeared. */
        struct problem_list disappeared_problems;
        /* When each node was last seen outside standby and maintenance, in UTC; 0 if that was not seen. */
        int64_t in_service_at_us[NODES_MAX];
        /* When a node had last never joined, or no group had ever run, in UTC; 0 if that was not seen. */
        int64_t incomplete_at_us;
};

struct watch_time monitoring_now(void);
/* Returns whether the replicated alert state is synchronized with every online node. */
bool monitoring_is_synced_with_peers(const struct monitoring *mon, instant now);
/* Starts a short timer after which any due notifications are sent. Call this when the state of a monitored
 * service or an alert suppression has changed. */
void monitoring_schedule_notifications(struct monitoring *mon);
/* These two functions call alert_state_put() and alert_state_erase() with the current time. */
int monitoring_put_record(struct monitoring *mon, uint64_t key, enum alert_record_type type,
                          const void *bytes, size_t n);
void monitoring_erase_record(struct monitoring *mon, uint64_t key);
/* Prepares to save the alert state. Returns 0 or a negative errno. This function and the next six are defined in
 * watch_state.c. */
[[nodiscard]] int monitoring_open_file(struct monitoring *mon);
/* Waits for the write in progress, and writes any later changes synchronously. */
void monitoring_close_file(struct monitoring *mon);
/* Writes the alert state to disk, immediately or after the write that is in progress. */
void monitoring_schedule_save(struct monitoring *mon);
/* Loads the saved alert state and applies it to the watches. Logs an error if the file is damaged or
 * unreadable. */
void monitoring_load_alert_state(struct monitoring *mon);
/* Writes the changed states of the services that this node checks to the replicated alert state. */
void monitoring_publish_changed_services(struct monitoring *mon);
/* Adds an alert suppression (an acknowledgment, a silence or a disabled check), and replicates it to all
 * nodes. Returns 0 or a negative errno. */
[[nodiscard]] int monitoring_add_suppression(struct monitoring *mon, const struct watch_suppression *mark);
/* Removes an alert suppression (an acknowledgment, a silence or a disabled check) on all nodes. */
void monitoring_remove_suppression(struct monitoring *mon, enum watch_suppression_type kind,
                                   const char *about);
/* Records events for the changes in the list of problems. Called once a second. This function and the next eight
 * are defined in problem_alerts.c. */
void monitoring_announce_problems(struct monitoring *mon, enum alert_queue_role role);
/* Returns the key of a record of this type about the problem. */
uint64_t monitoring_problem_key(enum alert_record_type type, const struct problem *p);
/* Returns the name by which an alert's `for` setting selects the problem: WATCH:SERVICE, a group, a node, or
 * "". */
const char *monitoring_problem_subject(const struct problem *p);
/* Describes a problem as a notification of this type. */
struct notification monitoring_describe_problem(const struct problem *p, unsigned type);
/* Returns how many virtual services of this node's directors have the real server ADDRESS[:PORT]. */
int monitoring_count_real_servers(const struct core *core, const char *endpoint, bool drained_too);
/* Returns whether the object of the problem is a real server that is down in all its virtual services on this node. */
bool monitoring_is_real_server_down(const struct core *core, const struct problem *p);
bool monitoring_is_group_running(const struct core *core, int group);
/* Returns whether the object of a problem that has cleared works again, and was not just stopped, drained or
 * removed. */
bool monitoring_has_recovered(const struct core *core, const struct problem *p);
/* Returns how long a problem that is not listed must stay so to count as cleared, or SPAN_FOREVER if its end
 * cannot be observed now. */
span monitoring_problem_clear_delay(const struct core *core, const struct problem *p);

/* Begins, reports and ends the incidents of the cluster. Called once a second. This function and the next six
 * are defined in incidents.c. */
void monitoring_update_incidents(struct monitoring *mon, enum alert_queue_role role);
/* Handles an event of the notification type `on`. */
void monitoring_on_event(struct core *core, unsigned on, const char *kind, enum reason_code code,
                         const char *subject, const char *text);
/* Queues an event about the problem for the alerts that list it. */
void monitoring_notify_problem(struct monitoring *mon, const struct problem *p, struct notification n);
/* Keeps that an alert has reported an incident, so that it gets the end too. An alert_record_lost_fn. */
void monitoring_on_lost_write(void *user, enum alert_record_type type, const uint8_t *bytes, size_t n);
bool monitoring_is_announced(const struct monitoring *mon, const struct problem *p);
/* Returns whether the suppression covers an open incident of the cluster. */
bool monitoring_covers_incident(const struct monitoring *mon, const struct watch_suppression *mark);
void monitoring_describe_impact(void *user, const struct notification *lead, char *text, size_t size);
/* Returns whether any node has ever completed a start of the group. Defined in group_uptime.c. */
bool monitoring_has_group_run(const struct monitoring *mon, const char *group);
/* Replicates the results of the node and group health checks that run on this node, so that other nodes can
 * display them. Called once a second. Defined in check_results.c. */
void monitoring_publish_check_results(struct monitoring *mon);
/* Returns the results of the checks that run on other nodes, as a new JSON array. */
json_t *monitoring_remote_checks_json(const struct monitoring *mon);

/* The number of services of a watch in each state, as reported by the node that runs the watch. */
struct watch_summary {
        char node[NAME_SIZE];
        uint16_t up, down, unknown;
};
/* Gets the numbers of services in a `watch` section that are up, down and unknown. Returns false if no node
 * has reported these numbers. */
bool monitoring_get_watch_summary(const struct monitoring *mon, int watch, struct watch_summary *ret_summary);
