/* Installs the files that `haven join` has received, with backups that allow a rollback. */
#include "tools/cli/join/install.h"

#include "base/directory.h"
#include "base/file.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool path_exists(const char *path)
{
        struct stat st;

        return lstat(path, &st) == 0;
}

/* Renames the file to PATH.before-join, or to PATH.before-join.N with the first free number if that name is
 * taken. */
static int rename_to_backup(struct join_undo_entry *entry)
{
        char backup[PATH_SIZE];

        for (int i = 1; i < 1000; i++) {
                int n = i == 1 ? snprintf(backup, sizeof(backup), "%s.before-join", entry->path)
                               : snprintf(backup, sizeof(backup), "%s.before-join.%d", entry->path, i);
                if (n >= (int)sizeof(backup))
                        return -ENAMETOOLONG;
                if (path_exists(backup))
                        continue;
                if (rename(entry->path, backup) == -1)
                        return -errno;
                text_copy(entry->backup_path, sizeof(entry->backup_path), backup);
                return 0;
        }
        return -EEXIST;
}

static struct join_undo_entry *next_undo_entry(struct join_undo_log *undo, const char *path)
{
        assert(undo->count < JOIN_UNDO_ENTRIES_MAX);
        struct join_undo_entry *here = &undo->entry[undo->count];
        *here = (struct join_undo_entry){0};
        return text_copy(here->path, sizeof(here->path), path) ? here : nullptr;
}

static void undo_file_change(const struct join_undo_entry *entry)
{
        if (entry->created)
                unlink(entry->path);
        if (entry->backup_path[0] && rename(entry->backup_path, entry->path) == -1)
                fprintf(stderr,
                        "haven: cannot restore %s from its backup %s: %s; rename the backup manually\n",
                        entry->path, entry->backup_path, strerror(errno));
}

static int create_parent_directory(const char *path)
{
        char copy[PATH_SIZE];

        text_copy(copy, sizeof(copy), path);
        return directory_create(dirname(copy), 0755);
}

int join_install_file(struct join_undo_log *undo, const char *path, const void *bytes, size_t n,
                      unsigned mode)
{
        struct join_undo_entry *here = next_undo_entry(undo, path);
        int error = here ? create_parent_directory(path) : -ENAMETOOLONG;
        bool same = !error && file_has_content(path, bytes, n);

        if (!error && !same && path_exists(path))
                error = rename_to_backup(here);
        if (error)
                return error;
        error = file_replace(path, bytes, n, mode);
        if (error) {
                undo_file_change(here);
                return error;
        }
        here->created = !same;
        undo->count++;
        return 0;
}

int join_move_to_backup(struct join_undo_log *undo, const char *path)
{
        struct join_undo_entry *here = next_undo_entry(undo, path);
        int error = !here ? -ENAMETOOLONG : path_exists(path) ? rename_to_backup(here) : 0;

        undo->count += !error && here->backup_path[0];
        return error;
}

void join_undo_install(struct join_undo_log *undo)
{
        while (undo->count > 0)
                undo_file_change(&undo->entry[--undo->count]);
}
