/* run_cgroup.h - moves a command of `haven lock` or `haven run` into havend's cgroup tree when the client lacks
 * the permission to do so itself. There, havend kills the command before another node can start it. */
#pragma once

#include <sys/types.h>
#include <uv.h>

struct run_cgroup_move;

struct run_cgroup_request {
        uv_loop_t *loop;
        const char *root; /* havend's cgroup; "" if it has none */
        const char *name; /* of the group, or of the lock with its mark */
        pid_t pid;
        uid_t uid;                              /* the process must belong to this user */
        void (*on_done)(void *user, int error); /* 0 or a negative errno; the move is freed afterwards */
        void *user;
};

/* The kernel can take tens of milliseconds, so a worker thread does the move. 0 or a negative errno. */
int run_cgroup_move(const struct run_cgroup_request *request, struct run_cgroup_move **ret_move);
/* on_done() will not be called. */
void run_cgroup_cancel(struct run_cgroup_move *move);
/* Removes the cgroup if it is empty. */
void run_cgroup_remove(const char *root, const char *name);
