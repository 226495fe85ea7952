/* The readiness check for the programs, users, directories, devices and files that a resource needs.
 *
 * The probe runs every 20 s in a worker thread, and each resource has at most one probe at a time. A path on
 * a file system that another resource mounts first is not examined, because it is absent on a standby node
 * and must not be busy when it is unmounted. */
#pragma once

#include "resource/engine/resource_ops.h"

#include <limits.h>

enum prerequisite_type {
        PREREQUISITE_PROGRAM, /* An executable file; a script also needs its interpreter. */
        PREREQUISITE_USER,
        /* The user who runs the resource. This user must exist, and must have access to the programs and
         * directories that follow in the list of prerequisites. */
        PREREQUISITE_RUN_AS,
        PREREQUISITE_DIRECTORY,
        PREREQUISITE_DEVICE, /* A device that must exist; it is not opened. */
        PREREQUISITE_FILE,   /* A file that must be readable; it is not opened. */
        /* A program that systemd runs with its own PATH. A name without a slash is looked up in systemd's
         * directories. */
        PREREQUISITE_SYSTEMD_PROGRAM,
        /* A marker that is not checked itself. It says that something runs before the resource's program, and
         * might create or mount the paths that come later in the list. */
        PREREQUISITE_PRE_START_MARKER,
};

struct prerequisite {
        enum prerequisite_type type;
        /* A path or a user name. The entry is not checked if the name is NULL or "", or is a relative path
         * where the type needs an absolute one. */
        const char *name;
};

struct prerequisites;

/* Starts a probe if one is due, and raises a problem for the first prerequisite that is not met. Call it from
 * the `report_problems` function of a resource type. `*check` must be NULL before the first call. `list` is
 * copied. Returns the problem, which the caller may adjust, or NULL if the last probe has found none. */
struct problem *prerequisites_check(struct prerequisites **check, const struct resource *r,
                                    const struct prerequisite *list, size_t count,
                                    const struct problem_sink *to);
/* Works like prerequisites_check(), for the `notify` program and the command checks of a group. These do not
 * keep the group from running, so the problem is a warning. */
void prerequisites_check_group(struct prerequisites **check, struct resource_context *world,
                               const struct config_group *group, const struct problem_sink *to);
/* Checks that the user accounts exist under which this node might run health check commands, and raises a
 * warning if one does not. Covers the checks of the node, of load balancer pools and of monitored services.
 * The checks of groups are covered by prerequisites_check_group(). */
void prerequisites_check_users(struct prerequisites **check, struct resource_context *world,
                               const struct problem_sink *to);
/* Returns true if the resource mounts or mirrors a directory that is known from the configuration, and writes
 * that directory to `path`. */
bool resource_provides_directory(const struct config_resource *c, char path[static PATH_MAX]);
/* Returns true if the last probe found all prerequisites. Returns false if `check` is NULL. */
bool prerequisites_are_met(const struct prerequisites *check);
/* Frees the check without waiting for a running probe. Accepts NULL. */
void prerequisites_free(struct prerequisites *check);
