/* Moves files from a mirror's work area into quarantine, where they are kept for the operator because they
 * may have data that the primary never had. A file is stored under its original path, below a directory named
 * after the date and time. The callers, such as install.c, decide which files to quarantine. */
#include "resource/mirror/apply/apply.h"

#include "base/log.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* Creates the directories of `path` below `at`. Returns a descriptor of the last one, or -1. */
static int make_directories(int at, const char *path)
{
        char name[ITEM_NAME_SIZE];
        int fd = dup(at);

        while (*path && fd != -1) {
                size_t n = strcspn(path, "/");
                text_format(name, sizeof(name), "%.*s", (int)n, path);
                (void)mkdirat(fd, name, 0700);
                int below = openat(fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
                close(fd);
                fd = below;
                path += path[n] ? n + 1 : n;
        }
        return fd;
}

static void init_quarantine_dir_name(struct applier *c)
{
        time_t now = time(NULL);
        struct tm tm;

        if (c->quarantine_dir[0])
                return;
        localtime_r(&now, &tm);
        strftime(c->quarantine_dir, sizeof(c->quarantine_dir), "%Y-%m-%d_%H.%M.%S", &tm);
}

static int move_to_quarantine(const struct applier *c, enum work_dir part, const char *file, const char *path)
{
        char dir[ITEM_PATH_SIZE], below[ITEM_PATH_SIZE], to[ITEM_NAME_SIZE + 8];
        const char *name = item_path_split(path, dir);
        int error = -EEXIST;

        if (!item_path_join(c->quarantine_dir, dir, below))
                return -ENAMETOOLONG;
        if (!dir[0])
                text_copy(below, sizeof(below), c->quarantine_dir);
        int at = make_directories(c->tree->work_fd[WORK_DIR_QUARANTINE], below);
        if (at == -1)
                return -errno;
        for (int i = 0; i < 1000 && error == -EEXIST; i++) {
                if (i == 0)
                        text_copy(to, sizeof(to), name);
                else
                        text_format(to, sizeof(to), "%.240s.%d", name, i);
                error = renameat2(c->tree->work_fd[part], file, at, to, RENAME_NOREPLACE) == -1 ? -errno : 0;
        }
        close(at);
        return error;
}

void apply_quarantine_file(struct applier *c, enum work_dir part, const char *file, const char *path)
{
        init_quarantine_dir_name(c);
        int error = move_to_quarantine(c, part, file, path);

        /* There is nothing to quarantine: the file was removed before a crash, but the manifest lost the
         * record of that removal. */
        if (error == -ENOENT && faccessat(c->tree->work_fd[part], file, F_OK, AT_SYMLINK_NOFOLLOW) == -1)
                return;
        /* The file cannot be quarantined under its original path. Use its numeric name from the work area
         * instead, because the content matters more than the name. */
        if (error)
                error = move_to_quarantine(c, part, file, file);
        if (error)
                log_error(
                        "%s: cannot move %s/%s/%s into quarantine as %s: %s; the file is left in place; copy it elsewhere if you need its content",
                        c->tree->path, c->tree->work_path, tree_work_dir_names[part], file, path,
                        strerror(-error));
        else
                c->quarantined_count++;
}
