/* Drops the privileges of a helper process such as haven-checker. The helper must do this before it reads any
 * untrusted input. */
#pragma once

#include <sys/types.h>

/* Switches to the user `haven`, or `nobody` if that user does not exist, provided that the process runs as
 * root. Drops all capabilities, prevents the process from regaining any, and selects the normal scheduling
 * class. The user is looked up only in /etc/passwd, so that a hung directory service cannot block health
 * checks. Returns 0 or a negative errno. After an error, the caller must not continue. */
[[nodiscard]] int sandbox_enter(void);

/* Works like sandbox_enter(), for the process that runs check commands. The programs that this process
 * executes can still gain CAP_NET_RAW from their file capabilities, but no other capability. */
int sandbox_enter_for_commands(void);

/* Works like sandbox_enter(), for a process on whose answers leases depend. If permitted, the process keeps a
 * high priority within the normal scheduling class, so that a busy machine does not lose its lease. */
int sandbox_enter_urgent(void);

/* Disables core dumps and raises the limit on open descriptors, without dropping any privileges.
 * sandbox_enter() and sandbox_enter_for_commands() also do this. */
void sandbox_set_limits(void);

/* Finds the user and group to which sandbox_enter() will switch, so that root can give that user the files
 * that it needs. Returns 0 or a negative errno. */
[[nodiscard]] int sandbox_find_user(uid_t *ret_uid, gid_t *ret_gid);
