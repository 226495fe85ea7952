/* libhaven lets a program find out whether its group in a haven cluster runs on this node, and acquire
 * cluster-wide locks.
 *
 *     struct haven *h;
 *     struct haven_role role;
 *     haven_open(NULL, &h);
 *     if (haven_role(h, "shop", &role) == 0 && role.state == HAVEN_ACTIVE)
 *             ...             this node runs the group, at least until role.until_us
 *
 * To be notified of changes, wait in your event loop until haven_fd() is readable, and then call haven_next()
 * until it returns 0.
 *
 * The library has no threads and no global state. Only one thread at a time may use a handle. A handle
 * remains valid when havend starts, exits or is upgraded. No function blocks. Reading roles requires only
 * read access to havend's run directory. Link with the flags from `pkg-config --cflags --libs libhaven`.
 *
 * A program can be paused between checking its role and acting on the result, so that it acts after the group
 * has moved. The library cannot detect this. Any storage that the program writes to should therefore reject a
 * token that is lower than the highest token it has seen. */
#pragma once

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define HAVEN_NAME_SIZE 32 /* Size of a group or node name, including the terminating NUL. */

struct haven;

enum haven_state {
        HAVEN_AWAY = 0,     /* No part of the group runs on this node. */
        HAVEN_STARTING = 1, /* The group is starting on this node. */
        HAVEN_ACTIVE = 2,   /* The group runs on this node. */
        HAVEN_LEAVING = 3,  /* The group is stopping on this node; do not begin new work. */
};

struct haven_role {
        uint32_t state; /* An enum haven_state. Treat unknown values as HAVEN_AWAY. */
        /* 1 if the group is configured to run on all of its nodes at once (`everywhere = yes`). All of these
         * nodes then have the same token. */
        uint32_t everywhere;
        /* Fencing token: a number that increases each time the cluster assigns the group to a new owner (the
         * node that runs the group). 0 if the group has never had an owner. */
        uint64_t token;
        /* A time in microseconds of CLOCK_BOOTTIME, or 0 if the group is not on this node. For HAVEN_ACTIVE,
         * no other node gets the group before this time, unless this node stops the group cleanly first. Each
         * heartbeat extends the time. For HAVEN_LEAVING, this is the deadline by which the group will have
         * stopped. */
        int64_t until_us;
        char node[HAVEN_NAME_SIZE]; /* The group's owner as far as this node knows; "" if there is none. */
        uint64_t reserved[4];       /* Always 0. */
};

struct haven_event {
        char group[HAVEN_NAME_SIZE];
        struct haven_role role; /* The group's current role. */
};

/* Creates a handle, which the caller must free with haven_close(). `directory` is havend's run directory. If
 * it is NULL, the directory of the socket in $HAVEN_SOCKET is used, or /run/haven if that variable is not
 * set. havend does not have to be running. Returns 0 or a negative errno. */
int haven_open(const char *directory, struct haven **ret_haven);
/* Releases the handle's locks and frees the handle. */
void haven_close(struct haven *h);

/* Fills `ret_role` with this node's role for `group`. Returns 0, -ENOENT if havend does not know the group,
 * or -ENOTCONN if havend is not running on this node (in which case no group runs here). `ret_role` is also
 * filled when an error is returned, and is then just as safe to act on. The function reads shared memory, and
 * is cheap enough to call before every action. */
int haven_role(struct haven *h, const char *group, struct haven_role *ret_role);

/* Returns a file descriptor to poll for reading. The descriptor never changes. It belongs to the handle, so
 * do not close it. */
int haven_fd(const struct haven *h);

/* Reports the next group whose state, token or node has changed since this handle last reported it. After
 * haven_open(), every group that has an owner is reported once. Returns 1 if `ret_event` was filled, 0 if
 * there are no more changes at present, or a negative errno. */
int haven_next(struct haven *h, struct haven_event *ret_event);

/* Locks. A lock has at most one holder in the whole cluster. Locks are created on request and need no
 * configuration. */

/* Requests the lock `name` unless this handle has already requested it, and fills `ret_role` with the state
 * of the request. Call the function again whenever haven_next() has returned 0, and before every action that
 * needs the lock.
 *
 *     HAVEN_STARTING  The lock has another holder (on `node`, if known), or is being granted.
 *     HAVEN_ACTIVE    This handle holds the lock, at least until `until_us`. `token` increases
 *                     with each new holder.
 *     HAVEN_LEAVING   The lock is being revoked. Finish your work and call haven_unlock().
 *     HAVEN_AWAY      The request has ended. Call haven_unlock() before you request the lock again.
 *
 * Two handles compete for a lock even if they belong to the same program. `grace_ms` is the time that the
 * program needs to finish its work in the state HAVEN_LEAVING; 0 means 10 s. The function never blocks. It
 * returns 0 or one of these errors:
 *
 *     -ENOTCONN  havend has not accepted the request yet. The handle keeps trying.
 *     -EPERM     The request was refused. haven_lock_refusal() returns the reason.
 *     -EINVAL    `name` is not valid (up to 30 letters, digits, '.', '_' and '-'). */
int haven_lock(struct haven *h, const char *name, uint32_t grace_ms, struct haven_role *ret_role);
/* Releases the lock, or cancels the request for it. haven_close() and the exit of the process have the same
 * effect. */
void haven_unlock(struct haven *h, const char *name);
/* Returns a human-readable reason why the lock was refused, or "" if it was not refused. The string is valid
 * until haven_unlock(). */
const char *haven_lock_refusal(const struct haven *h, const char *name);

/* Signals that the program is alive by updating the modification time of the file `path`, which is created if
 * necessary. If the group has a `check heartbeat { path age }`, haven restarts or moves the group when the
 * file is older than `age`. The file should be on an in-memory file system, such as /run. Returns 0 or a
 * negative errno. */
int haven_beat(struct haven *h, const char *path);

#ifdef __cplusplus
}
#endif
