/* The locations and names of havend's files, and functions that build paths. */
#pragma once

#include <stddef.h>

#define PATH_SIZE 256 /* buffer size for every path, including the NUL */

#define PATH_CONFIG_DEFAULT "/etc/haven/haven.conf"
#define PATH_RUN_DEFAULT    "/run/haven"
#define PATH_STATE_DEFAULT  "/var/lib/haven"

/* In the state directory: the last configuration that was in effect. */
#define PATH_LAST_CONFIG "last.conf"

/* Files in the run directory. */
#define PATH_LOCK_FILE       "havend.lock"
#define PATH_SOCKET          "haven.sock"
#define PATH_VIEW_SOCKET     "view.sock"
#define PATH_LOCKS_SOCKET    "locks.sock"
#define PATH_RUNNING_CONFIG  "running.conf"
#define PATH_ROLLBACK_CONFIG "unconfirmed.conf"
#define PATH_START_TIMES     "started"
#define PATH_LOGINS          "web.logins"
#define PATH_PAUSES          "pauses"
#define PATH_RESTART_TIMES   "restart-times"
#define PATH_WITNESS_SOCKET  "witness.sock"
/* Files of `haven apply` in the run directory. */
#define PATH_CANDIDATE_CONFIG "candidate.conf"
#define PATH_APPLY_LOCK       "apply.lock"
#define PATH_APPLY_DEADLINE   "apply.deadline"
#define PATH_APPLY_FAILURE    "apply.failure"
/* Files in the state directory. */
#define PATH_BOOT_COUNT    "boot"
#define PATH_CLUSTER_STATE "cluster"
#define PATH_ENCRYPTION    "encryption"
#define PATH_EVENTS        "events.log"
/* The subdirectory of the state directory that holds configuration versions, and the file in it that
 * describes the current version. */
#define PATH_CONFIG_VERSIONS "config"
#define PATH_VERSION_CURRENT "current.json"
/* The file in the state directory that records that `haven detach` has stopped havend and left the groups
 * running. The run directory has a symbolic link of the same name to it. */
#define PATH_DETACHED "detached"
/* The file in which haven stores the replication state of this node's copy of a database. Each database has
 * its own subdirectory below path_database_state_dir(). */
#define PATH_REPLICA_STATE "memory"

/* Stores "DIR/NAME" in `path`. Returns 0 or -ENAMETOOLONG. */
int path_join(const char *dir, const char *name, char path[static PATH_SIZE]);

/* Builds the path of the directory for the persistent state of databases, which has a subdirectory
 * GROUP.RESOURCE for each. The path is that of the state directory with "-data" appended. It is not inside
 * the state directory, which only root can enter, because the databases' own users need access. Returns 0 or
 * -ENAMETOOLONG. */
int path_database_state_dir(const char *state_dir, char path[static PATH_SIZE]);

/* Makes a relative path absolute, so that it stays valid after the daemon's chdir("/"). The file need not
 * exist. Returns 0, -ENAMETOOLONG, or the negative errno of getcwd(3). */
[[nodiscard]] int path_make_absolute(const char *given, char path[static PATH_SIZE]);

/* Stores the path of the running program. The path by which it was started is preferred, because an upgrade
 * installs the new program there. */
void path_own_executable(const char *argv0, char path[static PATH_SIZE]);

/* Finds one of haven's own programs, either next to the running one or where `make install`
 * puts it. Returns 0 or a negative errno. */
[[nodiscard]] int path_find_program(const char *name, char path[static PATH_SIZE]);
