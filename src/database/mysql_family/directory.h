/* Directory helpers for the MariaDB engine and haven-data-copy. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct maria_table_counts {
        /* MyISAM, Aria, CSV and ARCHIVE tables, in which a crash can leave a statement partly applied. */
        unsigned on_disk;
        unsigned in_memory; /* MEMORY tables, which are empty after each start of the server. */
};

/* Removes the contents of `directory`, but not the directory itself. Does not cross mount points. Returns 0,
 * also if the directory does not exist, or a negative errno. */
[[nodiscard]] int maria_dir_clear(const char *directory);
/* Returns the disk usage of `directory` in bytes, excluding its top-level entry `except`, which may be
 * NULL. */
uint64_t maria_dir_size(const char *directory, const char *except);
/* Like maria_dir_size(), but also excludes the binary logs and relay logs, which mariadb-backup does not
 * copy. */
uint64_t maria_dir_size_without_logs(const char *directory, const char *except);
/* Splits an absolute path. Copies the directory to `ret_directory`, and returns the file name. */
const char *maria_split_path(const char *path, char *ret_directory, size_t size);
/* Calls `visit` for each file in the databases of the data directory. `directory` is the database's descriptor. Returns
 * 0, or the negative errno of a directory that could not be read. */
typedef void maria_visit_fn(void *user, int directory, const char *database, const char *file);
int maria_visit_table_files(const char *data, maria_visit_fn *visit, void *user);
