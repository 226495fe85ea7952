/* Manages the parts of a PostgreSQL data directory that are on other disks: the WAL and the tablespaces.
 *
 * Each part is reached through a symbolic link, and is named "pg_wal" or by the OID of the tablespace. A
 * part's "home" is the directory that the administrator chose for it. While a new copy replaces the data,
 * both copies of a part exist, so haven uses "variants" of the home on the same file system. A variant is
 * called HOME.haven-SUFFIX, or HOME/contents.haven-SUFFIX if the home is a mount point or its parent is not
 * writable. The suffixes are:
 *
 *   new.ID        A copy in progress. Temporary.
 *   discarded.ID  Replaced data that the primary has. Temporary.
 *   old, old.N    Replaced data that is kept.
 *   N             Data in use, while the home is occupied.
 *
 * Only temporary variants are ever deleted, as soon as the data directory does not link to them. Files that
 * the data directory does not link to are never moved. */
#pragma once

#include "database/postgresql/postgresql_internal.h"

#define PG_WAL_LINK       "pg_wal"
#define PG_NEW_DIR_SUFFIX "haven-new" /* Suffix of the new data directory while it is being copied. */
#define PG_OLD_DIR_SUFFIX "haven-old" /* Suffix of a replaced data directory that is kept. */

/* Writes the path of the data directory, or of its target if it is a symbolic link, followed by ".SUFFIX"
 * unless `suffix` is NULL. Returns `to`. */
char *pg_resolve_data_path(const struct data_context *d, const char *suffix, char to[static PG_PATH_SIZE]);
bool pg_is_inside_data_dir(const struct data_context *d, const char *path);
bool pg_is_mount_point(const char *path);
/* Builds the path of the file that records which directory the administrator chose for the WAL. That file is
 * needed if the data directory, with its pg_wal link, is lost. Returns `to`. */
char *pg_layout_wal_record_path(const struct data_context *d, char to[static PG_PATH_SIZE]);
/* Finds the directory that the administrator chose for the WAL or for a tablespace; `name` is "pg_wal" or the
 * tablespace's OID. Uses the symbolic link in the local data directory, or else `on_primary`, the location on
 * the primary (NULL for the WAL). `to` is "" if there is no separate directory. Returns 0 or a negative
 * errno. */
[[nodiscard]] int pg_layout_find_regular_location(const struct data_context *d, const char *name,
                                                  const char *on_primary, char to[static PG_PATH_SIZE]);
/* Chooses and records the temporary directory that receives the new copy of the WAL or of a tablespace.
 * Returns 0 or a negative errno. */
[[nodiscard]] int pg_layout_choose_staging_dir(const struct data_context *d, const char *name,
                                               const char *home, char to[static PG_PATH_SIZE]);
/* The next two functions require that the server is stopped. They return false and set the status text on
 * failure. */
/* Moves the WAL and the tablespaces out of their regular directories, before the data directory is replaced
 * or discarded. With `keep`, they go to directories with the suffix .haven-old. Otherwise the suffix is
 * .haven-discarded.ID, and they are deleted later. */
bool pg_layout_move_aside(struct data_context *d, bool keep);
/* Moves the WAL and each tablespace into the directory that the administrator chose for it, if that directory
 * is free. First completes any interrupted move. Must be called before the server is started. */
bool pg_layout_move_into_place(struct data_context *d);
/* Finds up to `maximum` temporary WAL or tablespace directories (unfinished copies and discarded data) that
 * can be deleted, and returns their number. */
size_t pg_layout_find_leftover_dirs(const struct data_context *d, char (*ret_paths)[PG_PATH_SIZE],
                                    size_t maximum);

/* A directory that receives part of a new copy (clone_destination.c). */
struct pg_clone_destination {
        char option[4 * PG_PATH_SIZE + 32]; /* The option that passes the directory to pg_basebackup. */
        char disk[PG_PATH_SIZE];            /* An existing directory on the target file system. */
        uint64_t bytes;
};
/* Returns the destinations for a new copy of the primary: the data directory first, then any separate
 * directories for the WAL and the tablespaces. Checks that there is enough space, and that the copy can
 * replace the data afterwards. The caller frees the result. Returns NULL and sets the status text on
 * failure. */
struct pg_clone_destination *pg_prepare_clone_destinations(struct data_context *d, size_t *ret_count);
/* Recreates this node's symbolic links to files and log directories in the new copy, because pg_basebackup
 * omits them. Returns 0 or a negative errno. */
[[nodiscard]] int pg_copy_symlinks_to_clone(const struct data_context *d);
