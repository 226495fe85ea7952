/* paths.h - where havend keeps its files, and what they are called. */
#pragma once

#include <stddef.h>

#define PATH_SIZE 256 /* of every path that havend is given or makes, with the end */

#define PATH_CONFIG_DEFAULT "/etc/haven/haven.conf"
#define PATH_RUN_DEFAULT    "/run/haven"
#define PATH_STATE_DEFAULT  "/var/lib/haven"

/* in the run directory */
#define PATH_LOCK        "havend.lock"
#define PATH_SOCKET      "haven.sock"
#define PATH_VIEW        "view.sock"
#define PATH_LOCKS       "locks.sock"
#define PATH_RUNNING     "running.conf"
#define PATH_UNCONFIRMED "unconfirmed.conf"
#define PATH_STARTED     "started"
#define PATH_LOGINS      "web.logins"
#define PATH_WITNESS     "witness.sock"
/* in the run directory, for `haven apply` */
#define PATH_CANDIDATE      "candidate.conf"
#define PATH_APPLY_LOCK     "apply.lock"
#define PATH_APPLY_DEADLINE "apply.deadline"
#define PATH_APPLY_FAILURE  "apply.failure"
/* in the state directory */
#define PATH_BOOT    "boot"
#define PATH_CLUSTER "cluster"
#define PATH_EVENTS  "events.log"
/* the directory of configuration versions in the state directory, and the current one in it */
#define PATH_VERSIONS        "config"
#define PATH_VERSION_CURRENT "current.json"
/* in both: the record of a detached node, and a symbolic link to it */
#define PATH_DETACHED "detached"
/* in the directory of a database's copy, see path_data() */
#define PATH_MEMORY "memory"

/* "DIR/NAME" into `path`. 0, or -ENAMETOOLONG. */
int path_join(const char *dir, const char *name, char path[static PATH_SIZE]);

/* Where databases remember something, in GROUP.RESOURCE for each: beside the state directory, for root alone
 * gets into that. 0, or -ENAMETOOLONG. */
int path_data(const char *state_dir, char path[static PATH_SIZE]);

/* Makes a relative path absolute, so that it survives the daemon's chdir("/"). The file need not exist.
 * 0, -ENAMETOOLONG, or the negative errno of getcwd(3). */
int path_absolute(const char *given, char path[static PATH_SIZE]);

/* The running program's own path, by the name under which it was started where that is known: a later one put
 * in its place is found there. */
void path_self(const char *argv0, char path[static PATH_SIZE]);

/* One of haven's own programs: beside the running one (see base/own.h), else where `make install` puts it.
 * 0, or a negative errno. */
int path_program(const char *name, char path[static PATH_SIZE]);
