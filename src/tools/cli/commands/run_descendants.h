/* Finds, signals and reaps the processes that descend from the command of `haven run` or `haven lock`.
 *
 * The supervising `haven` process (the client) is a subreaper (PR_SET_CHILD_SUBREAPER). Orphaned descendants
 * therefore become its children instead of those of init, and it receives SIGCHLD when the last one exits. */
#pragma once

#include <pwd.h>
#include <signal.h>
#include <sys/types.h>

/* The user's command that `haven run` or `haven lock` supervises, including all processes that it starts. */
struct run_child {
        char **argv;
        const struct passwd *user; /* the user to run as; NULL for the caller */
        /* the signal mask for the command, from before the supervising `haven` process blocked any signals */
        sigset_t mask;
        pid_t pid; /* also the process group ID, unless `shares_terminal` is set */
        /* true if the command shares the terminal of the supervising `haven` process, and therefore stays in
         * that process's group */
        bool shares_terminal;
        bool killed;
        char cgroup[1024]; /* path of the cgroup that this process has created for the command; "" if none */
        /* children that the supervising `haven` process already had before it started the command; they are
         * not part of the command */
        pid_t preexisting_children[64];
        size_t preexisting_count;
};

/* Kills and reaps all orphaned descendants of the command. Call after the command has been reaped. */
void run_kill_orphans(const struct run_child *c);
/* Makes this process a subreaper, so that it becomes the parent of any process of the command whose own
 * parent exits (an orphan). Call before the fork.
 *
 * Also records the children that this process already has,
 * because those do not belong to the command. A shell may have started them before it executed this program,
 * as in `haven lock ... > >(logger)`. */
void run_become_subreaper(struct run_child *c);
/* Signals the descendants of the command that a signal to its process group does not reach. */
void run_signal_descendants(const struct run_child *c, int number);
/* Reaps those of the command's orphaned descendants that have exited. Returns true if any is still
 * running. */
bool run_reap_orphans(const struct run_child *c);
