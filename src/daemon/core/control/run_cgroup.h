/* Moves a program that was started by `haven lock` or `haven run` into havend's cgroup tree, if the client
 * lacks the permission to do so. havend can then kill the program before the lock or the group passes to
 * another node. */
#pragma once

#include <sys/types.h>
#include <uv.h>

struct run_cgroup_move;

struct run_cgroup_request {
        uv_loop_t *loop;
        const char *root; /* havend's cgroup; "" if it has none */
        const char *name; /* name of the group, or of the lock with LOCK_NAME_PREFIX */
        pid_t pid;
        uid_t uid; /* the process must belong to this user */
        /* Called in the event loop when the move has ended, with 0 or a negative errno. The struct
         * run_cgroup_move is freed afterwards. */
        void (*on_done)(void *user, int error);
        void *user;
};

/* Starts to move the process into havend's cgroup tree. A worker thread does this, because the kernel can
 * take tens of milliseconds. Returns 0 or a negative errno. */
[[nodiscard]] int run_cgroup_move(const struct run_cgroup_request *request,
                                  struct run_cgroup_move **ret_move);
/* Abandons a pending move of a process into a cgroup, and frees `move`. `on_done` will not be called. */
void run_cgroup_cancel_move(struct run_cgroup_move *move);
/* Removes the cgroup into which run_cgroup_move() puts the processes of the group or lock `name`, if that
 * cgroup is empty. */
void run_cgroup_remove(const char *root, const char *name);
