/* The code that the resource types `script` and `ocf` share. Both call a program with an action such as
 * "start", and the program exits when the action is done.
 *
 * The program and the processes that it starts run in the resource's cgroup. Daemons keep running after the
 * action that started them. If a stop does not succeed, they are killed, and a final status check of the
 * program decides whether the resource has stopped. */
#pragma once

#include "resource/engine/exec/action.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/engine/resource_ops.h"

#define PROGRAM_TEXT_SIZE (ACTION_TEXT_SIZE + 16)
#define PROGRAM_PATH_SIZE 512

enum program_action { PROGRAM_START, PROGRAM_STOP, PROGRAM_PROBE, PROGRAM_ACTION_COUNT };

enum program_step {
        PROGRAM_IDLE,
        PROGRAM_PREPARING, /* A type-specific action that precedes the start. */
        PROGRAM_STARTING,
        PROGRAM_MONITORING, /* The periodic health check. */
        PROGRAM_ADJUSTING,  /* Changes the running resource, for example its settings or its role. */
        PROGRAM_PROBING,
        PROGRAM_STOP_AWAITING_ACTION, /* A stop waits for another action to end. */
        PROGRAM_STOPPING,
        /* Probes whether the resource is running: before stopping a resource that was never seen running, and
         * after a failed stop. */
        PROGRAM_STOP_PROBING,
        PROGRAM_STOP_RETRY_WAIT,
        PROGRAM_AWAITING_EMPTY_CGROUP, /* The stop has succeeded; waiting for the daemons to exit. */
        PROGRAM_POST_KILL_PROBING,     /* A probe after the cgroup was killed. */
        PROGRAM_POST_KILL_WAIT, /* Waiting between two of the probes that follow the killing of the cgroup. */
};

enum program_status { PROGRAM_RUNNING, PROGRAM_NOT_RUNNING, PROGRAM_FAILED, PROGRAM_STATUS_UNKNOWN };

struct program_resource;

/* The operations that differ between the resource types that call an external program, such as `script` and
 * `ocf`. */
struct program_ops {
        int stop_tries;
        /* Fills in the arguments and the environment, and passes `want` to program_spawn_action(). Returns 0
         * or a negative errno. */
        int (*run_action)(struct program_resource *p, enum program_action action,
                          struct action_request *want);
        span (*timeout)(const struct program_resource *p, enum program_action action);
        span (*interval)(const struct program_resource *p); /* The health check interval; 0 for no checks. */
        enum program_status (*evaluate_status)(const struct program_resource *p,
                                               const struct action_result *result);
        /* Optional. Returns whether the resource has done work since the last call. A health check that times out is then
         * only slow. */
        bool (*is_busy)(struct program_resource *p);
        /* Returns true if the wait status of a failed action means that a retry would not help. */
        bool (*is_permanent_failure)(const struct program_resource *p, int status);
        /* Describes the result for operators. Returns `text`. */
        const char *(*describe_result)(const struct program_resource *p, enum program_action action,
                                       const struct action_result *result,
                                       char text[static PROGRAM_TEXT_SIZE]);
        /* Called when an action has finished in one of the steps PREPARING, STARTING, ADJUSTING, PROBING or
         * STOPPING. */
        void (*on_action_done)(struct program_resource *p, enum program_step step,
                               const struct action_result *result);
        /* Begins the stop sequence; called once no other action is running. */
        void (*begin_stop)(struct program_resource *p);
        /* Called after a successful health check; may be NULL. */
        void (*on_check_passed)(struct program_resource *p, const struct action_result *result);
        /* Receives the result of a probe that precedes a stop. May be NULL. */
        void (*on_stop_probe_done)(struct program_resource *p, const struct action_result *result);
        /* Called when a health check is due. Returns true if it has started a reload action
         * (PROGRAM_ADJUSTING), which then replaces this check. May be NULL. */
        bool (*reload)(struct program_resource *p);
        void (*on_stopped)(struct program_resource *p); /* Called after a successful stop; may be NULL. */
};

/* The state shared by all resources that call an external script or agent. It must be the first member of the
 * resource type's own struct. */
struct program_resource {
        struct resource r;
        const struct program_ops *ops;
        enum program_step step;
        struct action *action;
        struct loop_timer *delay_timer; /* The delay until the next check, stop attempt or kill. */
        struct resource_cgroup_waiter *drain_waiter;
        /* Waits for the cgroup of the running resource to become empty, which triggers a health check ahead
         * of schedule. */
        struct resource_cgroup_waiter *exit_waiter;
        int tries;
        int inconclusive_count;
        /* The server does not answer haven's own query, so a health check that times out is not repeated. */
        bool is_unresponsive;
        bool recheck_now; /* Another health check must follow the running one immediately. */
        /* The next or running health check was triggered ahead of schedule, instead of by the interval. */
        bool unscheduled_check;
        bool unusable; /* The probe before this stop failed because the program cannot work on this node. */
        bool start_timed_out;
        bool killed; /* This stop has escalated to SIGKILL. */
        char cgroup[CGROUP_PATH_SIZE];
        char follower
                [PROGRAM_PATH_SIZE]; /* The path of haven-follow, or "" if the resource does not use it. */
};

/* Finds one of haven's helper programs, which are installed next to haven-guard. Returns false if it is
 * missing. */
bool program_find_helper(const struct engine_setup *setup, const char *name,
                         char path[static PROGRAM_PATH_SIZE]);

int program_init(struct program_resource *p, const struct program_ops *how);
/* These functions implement the corresponding operations of struct resource_ops. */
void program_destroy(struct resource *r);
void program_stop(struct resource *r);
bool program_on_timeout(struct resource *r);
void program_run_health_check_now(struct resource *r);
void program_get_processes(const struct resource *r, struct program_processes *ret_processes);

/* Enters `step` and starts `action`. Returns 0, or a negative errno if no action was started. */
[[nodiscard]] int program_run_action(struct program_resource *p, enum program_step step,
                                     enum program_action action);
int program_spawn_action(struct program_resource *p, const struct action_request *want);
/* Returns the exit status, or -1 if the program did not exit normally. */
int program_exit_code(const struct action_result *result);

void program_run_start(struct program_resource *p);
/* Reports the result of the start action. */
void program_report_start_result(struct program_resource *p, const struct action_result *result);
/* Records that the resource is running, and begins its periodic health checks. */
void program_start_monitoring(struct program_resource *p);

/* These functions are the steps of a stop. program_run_stop() runs the stop action.
 * program_probe_during_stop() probes whether the resource is still running. program_wait_for_empty_cgroup()
 * waits for leftover processes after a successful stop action. program_report_stopped() and
 * program_report_stop_failed() report the final result. */
void program_run_stop(struct program_resource *p);
void program_probe_during_stop(struct program_resource *p);
void program_wait_for_empty_cgroup(struct program_resource *p);
void program_report_stopped(struct program_resource *p, const char *text);
void program_report_stop_failed(struct program_resource *p, const char *text);
