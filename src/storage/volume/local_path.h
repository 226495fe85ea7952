/* A path of a volume on this node's own disk.
 *
 * While the volume holds the path, the directory is an empty *placeholder*. Other versions of the directory are in
 * its *side directory*, PARENT/.NAME.haven, which only root can enter. Other users may own the parent directory, so all
 * access goes through descriptors. Failures are fatal. */
#pragma once

#include <limits.h>

/* Entries of the side directory. */
#define SIDE_SWITCHING "switching" /* The directory that is being exchanged with the path. */
#define SIDE_RETURNING "returning" /* An incomplete copy from the volume. */
#define SIDE_ORIGINAL  "original-" /* The prefix of directories that only the user removes. */

struct local_path {
        const char *path, *name;
        char side_path[PATH_MAX];
        int parent;
        int side; /* -1 until a function needs the side directory. */
};

#define auto_local_path __attribute__((cleanup(local_path_close))) struct local_path

/* Returns `side_path`. */
const char *local_path_format_side(const char *path, char side_path[static PATH_MAX]);
/* Creates the directory if it is missing. */
struct local_path local_path_open(const char *path);
/* Also removes an empty side directory. */
void local_path_close(struct local_path *p);
/* Returns a descriptor of whatever has the path's name now. */
int local_path_open_directory(const struct local_path *p);
/* Returns a descriptor of a directory in the side directory. Creates both if necessary. */
int local_path_open_side_entry(struct local_path *p, const char *name);
bool local_path_has_side_entry(struct local_path *p, const char *name);

/* Replaces the directory with a placeholder, in one step. The directory becomes SIDE_SWITCHING. */
void local_path_withdraw(struct local_path *p);
/* Makes writes to the placeholder fail until one of the following functions runs. A mount would hide them. */
void local_path_lock_placeholder(const struct local_path *p);
/* Undoes local_path_withdraw(), however far that has come. */
void local_path_restore(struct local_path *p);
/* Ensures that the path is a placeholder, and keeps what it has replaced. Nothing may be mounted on the path. */
void local_path_retire(struct local_path *p);
/* Replaces the placeholder with SIDE_RETURNING. */
void local_path_install_copy(struct local_path *p);
