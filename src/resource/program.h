/* program.h - what the kinds `script` and `ocf` have in common: a program that is called with an action,
 * "start" for one, and ends when that is done.
 *
 * The program and what it starts live in the resource's cgroup. The end of an action leaves its daemons
 * alone; a stop that does not work ends in killing them, and then the program has the last word. */
#pragma once

#include "resource/action.h"
#include "resource/cgroup.h"
#include "resource/kind.h"

#define PROGRAM_TEXT (ACTION_TEXT + 16)
#define PROGRAM_PATH 512

enum program_action { PROGRAM_START, PROGRAM_STOP, PROGRAM_LOOK, PROGRAM_ACTIONS };

enum program_step {
        PROGRAM_IDLE,
        PROGRAM_PREPARING, /* the kind's own, before a start */
        PROGRAM_STARTING,
        PROGRAM_WATCHING,  /* the regular look */
        PROGRAM_RELOADING, /* applies changed settings to the running resource */
        PROGRAM_LOOKING,
        PROGRAM_STOP_WAITING, /* a stop waits for the end of another action */
        PROGRAM_STOPPING,
        PROGRAM_STOPPING_LOOK, /* does it run at all? Before a stop of what nobody has seen, and after one
                                  that failed */
        PROGRAM_STOPPING_PAUSE,
        PROGRAM_DRAINING,   /* the stop worked: its daemons are leaving */
        PROGRAM_LAST_LOOK,  /* after the kill */
        PROGRAM_LAST_PAUSE, /* until the next such look */
};

enum program_answer { PROGRAM_RUNS, PROGRAM_RUNS_NOT, PROGRAM_BROKEN, PROGRAM_UNCLEAR };

struct program;

/* In what they differ. */
struct program_how {
        int stop_tries;
        /* Fills in arguments and environment, and hands `want` to program_call(). 0 or a negative errno. */
        int (*call)(struct program *p, enum program_action action, struct action_want *want);
        span (*limit)(const struct program *p, enum program_action action);
        span (*interval)(const struct program *p); /* between regular looks; 0: there are none */
        enum program_answer (*judge)(const struct program *p, const struct action_result *look);
        bool (*is_hopeless)(const struct program *p, int status); /* trying again would not help */
        /* The answer for people. Returns `text`. */
        const char *(*explain)(const struct program *p, enum program_action action,
                               const struct action_result *result, char text[static PROGRAM_TEXT]);
        /* An action of the kind's own has ended: PREPARING, STARTING, RELOADING, LOOKING or STOPPING. */
        void (*answered)(struct program *p, enum program_step step, const struct action_result *result);
        void (*begin_stop)(struct program *p); /* nothing else is under way */
        void (*watched)(struct program *p, const struct action_result *result); /* it runs; may be NULL */
        /* Receives the result of a probe that precedes a stop; may be NULL. */
        void (*probed)(struct program *p, const struct action_result *result);
        /* Called when a health check is due. True: the step RELOADING has taken its place. May be NULL. */
        bool (*reload)(struct program *p);
        void (*stopped)(struct program *p); /* may be NULL */
};

/* The first member of the kind's own struct. */
struct program {
        struct resource r;
        const struct program_how *how;
        enum program_step step;
        struct action *action;
        struct loop_timer *pause; /* until the next look, stop or kill */
        struct resource_cgroup_await *drained;
        struct resource_cgroup_await *left; /* what it started has ended: to be looked at before its time */
        int tries;
        int unclear;
        bool hurry;    /* that came during a look, */
        bool early;    /* or led to this one */
        bool unusable; /* the probe before this stop failed because the program cannot work on this node */
        bool late;     /* the start was not done in time */
        bool killed;   /* this stop has come to SIGKILL */
        char cgroup[CGROUP_PATH];
};

/* Finds a program of ours, which is where the guard is. */
bool program_find_helper(const struct engine_setup *setup, const char *name, char path[static PROGRAM_PATH]);

/* A file of that resource's in the run directory, for a helper that is called as agents are: "KIND.GROUP.NAME". */
void program_record(const struct program *p, const char *kind, char path[static PROGRAM_PATH]);

int program_init(struct program *p, const struct program_how *how);
/* As in struct kind. */
void program_done(struct resource *r);
void program_stop(struct resource *r);
bool program_expired(struct resource *r);
void program_check_now(struct resource *r);

/* Begins an action as that step: 0 or a negative errno, then nothing is under way. */
int program_run(struct program *p, enum program_step step, enum program_action action);
int program_call(struct program *p, const struct action_want *want);
/* The exit status; -1: it did not come to one. */
int program_exit(const struct action_result *result);

void program_run_start(struct program *p);
/* Says what came of the start. */
void program_started(struct program *p, const struct action_result *result);
/* It runs, and is looked at from now on. */
void program_watch(struct program *p);

/* The ways that a stop goes on. */
void program_run_stop(struct program *p);
void program_stop_look(struct program *p);
void program_stop_worked(struct program *p);
void program_stopped(struct program *p, const char *text);
void program_stop_failed(struct program *p, const char *text);
