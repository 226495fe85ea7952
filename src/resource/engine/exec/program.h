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

#define PROGRAM_TEXT (ACTION_TEXT + 16)
#define PROGRAM_PATH 512

enum program_action { PROGRAM_START, PROGRAM_STOP, PROGRAM_LOOK, PROGRAM_ACTIONS };

enum program_step {
        PROGRAM_IDLE,
        PROGRAM_PREPARING, /* A type-specific action that precedes the start. */
        PROGRAM_STARTING,
        PROGRAM_WATCHING,  /* The periodic health check. */
        PROGRAM_RELOADING, /* Applies changed settings to the running resource. */
        PROGRAM_LOOKING,
        PROGRAM_STOP_WAITING, /* A stop waits for another action to end. */
        PROGRAM_STOPPING,
        /* Probes whether the resource is running: before stopping a resource that was never seen running, and
         * after a failed stop. */
        PROGRAM_STOPPING_LOOK,
        PROGRAM_STOPPING_PAUSE,
        PROGRAM_DRAINING,   /* The stop has succeeded; waiting for the daemons to exit. */
        PROGRAM_LAST_LOOK,  /* A probe after the cgroup was killed. */
        PROGRAM_LAST_PAUSE, /* The delay between two such probes. */
};

enum program_answer { PROGRAM_RUNS, PROGRAM_RUNS_NOT, PROGRAM_BROKEN, PROGRAM_UNCLEAR };

struct program;

/* The behavior that differs between the resource types. */
struct program_how {
        int stop_tries;
        /* Fills in the arguments and the environment, and passes `want` to program_call(). Returns 0 or a
         * negative errno. */
        int (*call)(struct program *p, enum program_action action, struct action_want *want);
        span (*limit)(const struct program *p, enum program_action action);
        span (*interval)(const struct program *p); /* The health check interval; 0 for no checks. */
        enum program_answer (*judge)(const struct program *p, const struct action_result *look);
        bool (*is_hopeless)(const struct program *p, int status); /* True if a retry would not help. */
        /* Describes the result for operators. Returns `text`. */
        const char *(*explain)(const struct program *p, enum program_action action,
                               const struct action_result *result, char text[static PROGRAM_TEXT]);
        /* Called when an action has finished in one of the steps PREPARING, STARTING, RELOADING, LOOKING or
         * STOPPING. */
        void (*answered)(struct program *p, enum program_step step, const struct action_result *result);
        void (*begin_stop)(struct program *p); /* Called once no other action is running. */
        /* Called after a successful health check; may be NULL. */
        void (*watched)(struct program *p, const struct action_result *result);
        /* Receives the result of a probe that precedes a stop. May be NULL. */
        void (*probed)(struct program *p, const struct action_result *result);
        /* Called when a health check is due. Returns true if the step RELOADING runs instead of the check.
         * May be NULL. */
        bool (*reload)(struct program *p);
        void (*stopped)(struct program *p); /* Called after a successful stop; may be NULL. */
};

/* The common state, which must be the first member of the type's own struct. */
struct program {
        struct resource r;
        const struct program_how *how;
        enum program_step step;
        struct action *action;
        struct loop_timer *pause; /* The delay until the next check, stop attempt or kill. */
        struct resource_cgroup_await *drained;
        /* Waits for the cgroup of the running resource to become empty, which triggers a health check ahead
         * of schedule. */
        struct resource_cgroup_await *left;
        int tries;
        int unclear;
        bool hurry; /* Another health check must follow the running one immediately. */
        /* The next or running health check was triggered ahead of schedule, instead of by the interval. */
        bool early;
        bool unusable; /* The probe before this stop failed because the program cannot work on this node. */
        bool late;     /* The start has timed out. */
        bool killed;   /* This stop has escalated to SIGKILL. */
        char cgroup[CGROUP_PATH];
};

/* Finds one of haven's helper programs, which are installed next to haven-guard. Returns false if it is
 * missing. */
bool program_find_helper(const struct engine_setup *setup, const char *name, char path[static PROGRAM_PATH]);

/* Builds the path RUN_DIR/KIND.GROUP.NAME, in which an agent-like helper keeps its state for this
 * resource. */
void program_record(const struct program *p, const char *kind, char path[static PROGRAM_PATH]);

int program_init(struct program *p, const struct program_how *how);
/* These four functions implement the corresponding operations of struct kind. */
void program_done(struct resource *r);
void program_stop(struct resource *r);
bool program_expired(struct resource *r);
void program_check_now(struct resource *r);

/* Enters `step` and starts `action`. Returns 0, or a negative errno if no action was started. */
int program_run(struct program *p, enum program_step step, enum program_action action);
int program_call(struct program *p, const struct action_want *want);
/* Returns the exit status, or -1 if the program did not exit normally. */
int program_exit(const struct action_result *result);

void program_run_start(struct program *p);
/* Reports the result of the start action. */
void program_started(struct program *p, const struct action_result *result);
/* Records that the resource is running, and begins its periodic health checks. */
void program_watch(struct program *p);

/* These functions are the steps of a stop. program_run_stop() runs the stop action. program_stop_look()
 * probes whether the resource is still running. program_stop_worked() waits for leftover processes after a
 * successful stop action. program_stopped() and program_stop_failed() report the final result. */
void program_run_stop(struct program *p);
void program_stop_look(struct program *p);
void program_stop_worked(struct program *p);
void program_stopped(struct program *p, const char *text);
void program_stop_failed(struct program *p, const char *text);
