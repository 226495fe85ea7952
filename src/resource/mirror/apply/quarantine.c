/* Moves files into a mirror's quarantine, where they are kept for the operator because they may have data that
 * the primary never had. The layout is that of the trash (trash/trash.h): a file is stored under its original
 * path, below a directory that is named after the date and time. The callers, such as install.c, decide which
 * files to quarantine. */
#include "resource/mirror/apply/apply.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/mirror/trash/trash.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define VERSIONS_MAX 1000 /* of one path under one date */

/* Gives the directory `fd` the attributes of the tree's directory `path`, which a restore may have to create
 * again. */
static void copy_directory_attributes(const struct mirror_tree *tree, const char *path, int fd)
{
        struct item is;
        int original = trash_open_entry(tree->root, path, &is);

        if (original < 0)
                return;
        if (is.type == ITEM_DIRECTORY)
                (void)apply_file_attributes(fd, &is);
        item_destroy(&is);
        close(original);
}

/* Creates the quarantine's directory `name` in `at`, which is closed. Returns a descriptor or a negative
 * errno. */
static int enter_directory(int at, const char *name, bool *ret_is_new)
{
        *ret_is_new = mkdirat(at, name, 0700) == 0;
        int fd = *ret_is_new || errno == EEXIST ? trash_open_directory(at, name) : -errno;

        close(at);
        return fd;
}

/* Creates the directory in the quarantine for a version of a file in the tree's directory `dir`. Returns a
 * descriptor or a negative errno. */
static int make_directories(struct applier *c, int version, const char *dir)
{
        char part[ITEM_PATH_SIZE];
        time_t now = time(NULL);
        struct tm tm;
        bool is_new;

        if (!c->quarantine_dir[0])
                strftime(c->quarantine_dir, sizeof(c->quarantine_dir), "%Y-%m-%d_%H.%M.%S",
                         localtime_r(&now, &tm));
        if (version == 0)
                text_copy(part, sizeof(part), c->quarantine_dir);
        else
                text_format(part, sizeof(part), "%s.%03d", c->quarantine_dir, version);
        if (strlen(part) + strlen(dir) + ITEM_NAME_SIZE + 2 > ITEM_PATH_SIZE)
                return -ENAMETOOLONG;
        int fd = trash_open_directory(c->tree->work_fd[WORK_DIR_QUARANTINE], "");
        fd = fd < 0 ? fd : enter_directory(fd, part, &is_new);
        for (size_t used = 0, n; dir[used] && fd >= 0; used += n + (dir[used + n] == '/')) {
                n = strcspn(dir + used, "/");
                text_format(part, sizeof(part), "%.*s", (int)(used + n), dir);
                fd = enter_directory(fd, part + used, &is_new);
                if (is_new && fd >= 0)
                        copy_directory_attributes(c->tree, part, fd);
        }
        return fd;
}

int apply_prepare_quarantine(struct applier *c, const char *dir)
{
        int fd = make_directories(c, 0, dir);

        if (fd >= 0)
                close(fd);
        return fd == -ENOSPC || fd == -EDQUOT ? fd : 0;
}

int apply_move_to_quarantine(struct applier *c, int from, const char *file, const char *path)
{
        char dir[ITEM_PATH_SIZE];
        const char *name = item_path_split(path, dir);
        int error = faccessat(from, file, F_OK, AT_SYMLINK_NOFOLLOW) == -1 ? -errno : -EEXIST;

        for (int version = 0; version < VERSIONS_MAX && error == -EEXIST; version++) {
                int at = make_directories(c, version, dir);

                error = at < 0 ? at : renameat2(from, file, at, name, RENAME_NOREPLACE) == -1 ? -errno : 0;
                if (at >= 0)
                        close(at);
                /* A file is in the way of a directory, or an operator has just removed the directory. */
                if (error == -ENOTDIR || error == -ELOOP || error == -ENOENT)
                        error = -EEXIST;
        }
        return error;
}

void apply_quarantine_file(struct applier *c, enum work_dir part, const char *file, const char *path)
{
        int error = apply_move_to_quarantine(c, c->tree->work_fd[part], file, path);

        /* There is nothing to quarantine: the file was removed before a crash, but the manifest lost the
         * record of that removal. */
        if (error == -ENOENT)
                return;
        /* The file cannot be quarantined under its original path. Use its numeric name from the work area
         * instead, because the content matters more than the name. */
        if (error)
                error = apply_move_to_quarantine(c, c->tree->work_fd[part], file, file);
        if (error)
                log_error(
                        "%s: cannot move %s/%s/%s into quarantine as %s: %s; the file is left in place; copy it elsewhere if you need its content",
                        c->tree->path, c->tree->work_path, tree_work_dir_names[part], file, path,
                        strerror(-error));
        else
                c->quarantined_count++;
}
