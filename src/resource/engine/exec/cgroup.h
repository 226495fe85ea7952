/* Manages one cgroup (version 2) for each resource, so that haven-core can find and kill all processes of the
 * resource, however they have forked.
 *
 * See Documentation/admin-guide/cgroup-v2.rst in the kernel for cgroup.kill and cgroup.events. The path ""
 * means that cgroups are unavailable on this machine. Such a cgroup is always empty, and killing it does
 * nothing. */
#pragma once

#include "base/system/liveness.h"

#include <stddef.h>
#include <sys/types.h>
#include <uv.h>

#define CGROUP_PATH_SIZE 1024

/* Writes "ROOT/GROUP/RESOURCE" to `path`, replacing '/' in the two names with '_'. Writes "" if `root` is
 * "". */
void resource_cgroup_path(const char *root, const char *group, const char *resource,
                          char path[static CGROUP_PATH_SIZE]);
/* Creates the cgroup and its parent. An existing cgroup is recreated if it is empty. `path` must not be "".
 * Returns 0 or a negative errno. */
[[nodiscard]] int resource_cgroup_create(const char *path);
/* Removes the cgroup if it is empty, and then its parent if that is empty too. */
void resource_cgroup_remove(const char *path);
/* Returns true if the process is a direct member of the cgroup. */
bool resource_cgroup_contains(const char *path, pid_t pid);
/* Returns true if any process is a direct member of the cgroup. Unlike liveness_cgroup_is_populated(), this
 * does not count a process that has just been reaped and that the kernel has yet to remove. */
bool resource_cgroup_has_members(const char *path);
/* Returns one such process, or 0. */
pid_t resource_cgroup_first_member(const char *path);
/* Sends SIGKILL to all processes in the cgroup and its descendants. Returns 0 or a negative errno. */
int resource_cgroup_kill(const char *path);
/* Freezes or thaws all processes in the cgroup. A process that is inside the kernel is frozen before it
 * returns to user space. Returns 0, -ENOTSUP if cgroups are unavailable, or another negative errno. */
[[nodiscard]] int resource_cgroup_freeze(const char *path, bool frozen);
/* These two functions return the reason why freezing is impossible on this machine, or NULL if it is
 * possible. The first applies to processes below haven's cgroup `root`, the second to systemd units. */
const char *resource_cgroup_freeze_blocker(const char *root);
const char *resource_systemd_freeze_blocker(const char *root);

/* Waits asynchronously until a cgroup is empty. resource_cgroup_waiter_new() never calls `on_empty` before it
 * returns, and returns NULL if the cgroup cannot be monitored. */
struct resource_cgroup_waiter;
typedef void cgroup_empty_fn(void *user);
struct resource_cgroup_waiter *resource_cgroup_waiter_new(uv_loop_t *loop, const char *path,
                                                          cgroup_empty_fn *on_empty, void *user);
void resource_cgroup_waiter_free(struct resource_cgroup_waiter *w);
