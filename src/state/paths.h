/* The locations and names of havend's files, and functions that build paths. */
#pragma once

#include <stddef.h>

#define PATH_SIZE 256 /* buffer size for every path, including the NUL */

#define PATH_CONFIG_DEFAULT "/etc/haven/haven.conf"
#define PATH_RUN_DEFAULT    "/run/haven"
#define PATH_STATE_DEFAULT  "/var/lib/haven"

/* Files in the run directory. */
#define PATH_LOCK          "havend.lock"
#define PATH_SOCKET        "haven.sock"
#define PATH_VIEW          "view.sock"
#define PATH_LOCKS         "locks.sock"
#define PATH_RUNNING       "running.conf"
#define PATH_UNCONFIRMED   "unconfirmed.conf"
#define PATH_STARTED       "started"
#define PATH_LOGINS        "web.logins"
#define PATH_RESTART_TIMES "restart-times"
#define PATH_WITNESS       "witness.sock"
/* Files of `haven apply` in the run directory. */
#define PATH_CANDIDATE      "candidate.conf"
#define PATH_APPLY_LOCK     "apply.lock"
#define PATH_APPLY_DEADLINE "apply.deadline"
#define PATH_APPLY_FAILURE  "apply.failure"
/* Files in the state directory. */
#define PATH_BOOT    "boot"
#define PATH_CLUSTER "cluster"
#define PATH_EVENTS  "events.log"
/* The subdirectory of the state directory that holds configuration versions, and the file in it that
 * describes the current version. */
#define PATH_VERSIONS        "config"
#define PATH_VERSION_CURRENT "current.json"
/* The record of a detached node in the state directory, and a symbolic link to it in the run directory. */
#define PATH_DETACHED "detached"
/* The file in a database's directory below path_data() that holds haven's record of the local copy. */
#define PATH_MEMORY "memory"

/* Stores "DIR/NAME" in `path`. Returns 0 or -ENAMETOOLONG. */
int path_join(const char *dir, const char *name, char path[static PATH_SIZE]);

/* Builds the path of the directory for the persistent state of databases, which has a subdirectory
 * GROUP.RESOURCE for each. The path is that of the state directory with "-data" appended. It is not inside
 * the state directory, which only root can enter, because the databases' own users need access. Returns 0 or
 * -ENAMETOOLONG. */
int path_data(const char *state_dir, char path[static PATH_SIZE]);

/* Makes a relative path absolute, so that it stays valid after the daemon's chdir("/"). The file need not
 * exist. Returns 0, -ENAMETOOLONG, or the negative errno of getcwd(3). */
int path_absolute(const char *given, char path[static PATH_SIZE]);

/* Stores the path of the running program. The path by which it was started is preferred, because an upgrade
 * installs the new program there. */
void path_self(const char *argv0, char path[static PATH_SIZE]);

/* Finds one of haven's own programs, either next to the running one (see base/system/helper_path.h) or where `make install`
 * puts it. Returns 0 or a negative errno. */
int path_program(const char *name, char path[static PATH_SIZE]);
