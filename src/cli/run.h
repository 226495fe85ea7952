/* run.h - what `haven run` and `haven lock` share: a command that runs as long as this node has something. */
#pragma once

#include "base/instant.h"
#include "cli/cli.h"
#include "haven.h"

#include <pwd.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

/* The command, with all that it starts itself. */
struct run_child {
        char **argv;
        const struct passwd *user; /* NULL: the caller */
        sigset_t mask;             /* of signals, before we took any */
        pid_t pid;                 /* its process group, too, unless it shares our terminal */
        bool shares_terminal;      /* and so our process group */
        bool killed;
        char cgroup[1024];   /* created by this client; "" none */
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
        instant kill_at;   /* it has been told to end; NEVER: it has not */
        bool left;         /* because of the group, or the lock */
        instant grace_end; /* processes that outlive the command after a SIGTERM may run until then */
        int conflict_status;
};

/* --- run_while.c --- */

/* Opens the run directory and takes the signals. False, after saying so: it cannot. */
bool run_open(struct run *r, const char *directory);
void run_close(struct run *r);
/* Reads the options that both commands have. CLI_DONE, or the exit status after an error message. */
enum cli_status run_take_options(struct run *r, const struct command *command, const struct arguments *a);
/* Brings `role` up to date, and makes the handle's descriptor quiet until there is more. As haven_role(), or
 * haven_lock(). */
int run_look(struct run *r);
/* Until something happens, or the time has come. */
void run_await(const struct run *r, instant due);
/* Whether a signal has ended the wait for the group or lock. Prints a message if so. */
bool run_was_ended(const struct run *r);
/* Records for --json that another node or program has the group or lock. Returns the exit status for that case. */
int run_conflict(const struct run *r);
/* Runs the command, which is ended when the node has not any more what it runs with. An exit status. */
int run_command(struct run *r, const char *directory);

/* --- run_child.c --- */

/* Starts it; a command that cannot be run ends at once, with 126 or 127. It finds HAVEN_GROUP or HAVEN_LOCK, HAVEN_EPOCH
 * and HAVEN_TOKEN in its environment. */
void run_child_start(struct run *r, const char *directory);
/* SIGTERM reaches every process of the command. Other signals reach its process group. */
void run_child_signal(const struct run_child *c, int number);
/* SIGKILL to all of it. */
void run_child_kill(struct run_child *c);
/* Whether the command's own process has exited. Its descendants may still run. */
bool run_child_has_exited(const struct run_child *c);
/* Kills the remaining processes. Returns the command's exit status, or 128 + the signal that ended it. */
int run_child_finish(struct run_child *c);

/* --- run_tree.c --- */

/* Before the fork: makes this client the parent of the command's orphans. */
void run_tree_prepare(struct run_child *c);
/* Signals the descendants of the command that a signal to its process group does not reach. */
void run_tree_signal(const struct run_child *c, int number);
/* Collects the orphans that have exited. Returns whether any is still running. */
bool run_tree_reap(const struct run_child *c);
/* After the command has been collected: kills and collects all orphans. */
void run_tree_kill(const struct run_child *c);

/* --- run_confine.c --- */

enum run_confined { RUN_CONFINED, RUN_UNCONFINED, RUN_NO_ANSWER };

/* Before the fork. */
void run_confine_prepare(struct run_child *c, const char *directory, const char *name);
/* In the new process: enters a cgroup that havend can kill. With RUN_UNCONFINED, `why` has the reason. */
enum run_confined run_confine_self(const struct run_child *c, const char *directory, const char *name,
                                   char *why, size_t size);
/* Whether this node has a valid cluster lease, and thus a quorum. */
bool run_node_has_lease(const char *directory);
void run_confine_kill(const struct run_child *c);
/* After the command has been collected: ends the processes that it left behind, and removes the cgroup. */
void run_confine_clear(struct run_child *c);
