/* run.h - what `haven run` and `haven lock` share: a command that runs as long as this node has something. */
#pragma once

#include "base/instant.h"
#include "haven.h"

#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

/* The command, with all that it starts itself. */
struct run_child {
        char **argv;
        sigset_t mask;        /* of signals, before we took any */
        pid_t pid;            /* its process group, too, unless it shares our terminal */
        bool shares_terminal; /* and so our process group */
        bool killed;
        char cgroup[1024];   /* created by this client; "" none */
        bool adopts;         /* this client becomes the parent of the command's orphans */
        pid_t inherited[64]; /* children that this client had before it started the command */
        size_t inherited_count;
};

struct run {
        const char *name; /* of the group; of a lock, with its mark */
        struct haven *haven;
        struct haven_role role;
        int signals;
        span grace;
        struct run_child child;
        instant kill_at; /* it has been told to end; NEVER: it has not */
        bool left;       /* because of the group, or the lock */
};

/* --- run_while.c --- */

/* Opens the run directory and takes the signals. False, after saying so: it cannot. */
bool run_open(struct run *r, const char *directory);
void run_close(struct run *r);
/* `text`: a grace as it was typed, or NULL. False: it is none. */
bool run_take_grace(struct run *r, const char *text);
/* Brings `role` up to date, and makes the handle's descriptor quiet until there is more. As haven_role(), or
 * haven_lock(). */
int run_look(struct run *r);
/* Until something happens, or the time has come. */
void run_await(const struct run *r, instant due);
/* Whether a signal has come that ends us. */
bool run_was_ended(const struct run *r);
/* Runs the command, which is ended when the node has not any more what it runs with. An exit status. */
int run_command(struct run *r, const char *directory);

/* --- run_child.c --- */

/* Starts it; a command that cannot be run ends at once, with 126 or 127. It finds HAVEN_GROUP or HAVEN_LOCK, HAVEN_EPOCH
 * and HAVEN_TOKEN in its environment. */
void run_child_start(struct run *r, const char *directory);
void run_child_signal(const struct run_child *c, int number);
/* SIGKILL to all of it. */
void run_child_kill(struct run_child *c);
/* Whether it has ended, with its exit status, or 128 + the signal that ended it. Then nothing is left of it.
 */
bool run_child_ended(struct run_child *c, int *ret_status);

/* --- run_confine.c --- */

enum run_confined { RUN_CONFINED, RUN_UNCONFINED, RUN_NO_ANSWER };

/* Before the fork. */
void run_confine_prepare(struct run_child *c, const char *directory, const char *name);
/* In the new process: enters a cgroup that havend can kill. With RUN_UNCONFINED, `why` has the reason. */
enum run_confined run_confine_self(const struct run_child *c, const char *directory, const char *name,
                                   char *why, size_t size);
void run_confine_kill(const struct run_child *c);
/* Collects the adopted orphans that have exited. */
void run_confine_reap(const struct run_child *c);
/* After the command has been collected: ends the processes that it left behind, and removes the cgroup. */
void run_confine_clear(struct run_child *c);
