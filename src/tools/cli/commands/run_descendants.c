/* Walks the process tree below the command of `haven run` or `haven lock` (run_descendants.h). */
#include "tools/cli/commands/run_descendants.h"

#include "base/array.h"
#include "base/cleanup.h"
#include "base/system/proc.h"
#include "base/text.h"

#include <dirent.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

struct pid_list {
        pid_t *pid;
        size_t count, capacity;
};

static void append_pid(struct pid_list *list, pid_t pid)
{
        if (ARRAY_RESERVE(list->pid, list->capacity, list->count + 1))
                list->pid[list->count++] = pid;
}

static bool is_preexisting_child(const struct run_child *c, pid_t pid)
{
        for (size_t i = 0; i < c->preexisting_count; i++)
                if (c->preexisting_children[i] == pid)
                        return true;
        return false;
}

/* Appends the children of all threads of `parent` to `list`. Skips the children that this `haven` process
 * already had before it started the command. */
static void list_children(const struct run_child *c, pid_t parent, struct pid_list *list)
{
        auto_closedir DIR *threads = proc_open_threads(parent);

        for (pid_t thread; (thread = proc_next_pid(threads));) {
                auto_free pid_t *children = proc_read_children(thread);
                for (const pid_t *child = children; child && *child; child++)
                        if (!is_preexisting_child(c, *child))
                                append_pid(list, *child);
        }
}

void run_kill_orphans(const struct run_child *c)
{
        /* Repeat, because the children of each killed process become children of this one. */
        for (bool killed = true; killed;) {
                struct pid_list orphans = {0};
                killed = false;
                list_children(c, getpid(), &orphans);
                for (size_t i = 0; i < orphans.count; i++)
                        if (kill(orphans.pid[i], SIGKILL) == 0) {
                                waitpid(orphans.pid[i], nullptr, 0);
                                killed = true;
                        }
                free(orphans.pid);
        }
}

void run_become_subreaper(struct run_child *c)
{
        struct pid_list children = {0};

        prctl(PR_SET_CHILD_SUBREAPER, 1);
        list_children(c, getpid(), &children);
        for (size_t i = 0; i < children.count && c->preexisting_count < ARRAY_SIZE(c->preexisting_children);
             i++)
                c->preexisting_children[c->preexisting_count++] = children.pid[i];
        free(children.pid);
}

void run_signal_descendants(const struct run_child *c, int number)
{
        struct pid_list all = {0};

        list_children(c, getpid(), &all);
        for (size_t i = 0; i < all.count; i++)
                list_children(c, all.pid[i], &all);
        for (size_t i = 0; i < all.count; i++)
                if (all.pid[i] != c->pid && (c->shares_terminal || getpgid(all.pid[i]) != c->pid))
                        kill(all.pid[i], number);
        free(all.pid);
}

bool run_reap_orphans(const struct run_child *c)
{
        bool running, reaped;

        do { /* Repeat, because the children of an exited process become children of this one. */
                struct pid_list orphans = {0};
                running = reaped = false;
                list_children(c, getpid(), &orphans);
                for (size_t i = 0; i < orphans.count; i++) {
                        if (orphans.pid[i] == c->pid)
                                continue;
                        pid_t result = waitpid(orphans.pid[i], nullptr, WNOHANG);
                        reaped |= result > 0;
                        running |= result == 0;
                }
                free(orphans.pid);
        } while (reaped && !running);
        return running;
}
