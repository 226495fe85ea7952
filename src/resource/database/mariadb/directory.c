/* Empties, measures and syncs directories. Linked into the MariaDB engine and haven-data-copy. */
#include "resource/database/mariadb/directory.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define DEPTH 16 /* Directories that nftw() keeps open at once. */

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *where)
{
        if (where->level == 0 || remove(path) == 0 || errno == EBUSY || errno == ENOENT)
                return 0;
        return errno;
}

int files_empty(const char *directory)
{
        int r = nftw(directory, remove_one, DEPTH, FTW_PHYS | FTW_MOUNT | FTW_DEPTH);

        return r == -1 ? (errno == ENOENT ? 0 : -errno) : -r;
}

static uint64_t counted;
static const char *left_out;
static bool without_logs;

/* Returns true for a binary log or relay log, whose extension is a number of at least six digits. Aria's logs
 * have such names too, but are part of a copy. */
static bool is_replication_log(const char *name)
{
        const char *dot = strrchr(name, '.');
        size_t digits = dot == NULL ? 0 : strspn(dot + 1, "0123456789");

        return digits >= 6 && dot[digits + 1] == '\0' && strncmp(name, "aria_log.", strlen("aria_log.")) != 0;
}

static int count_one(const char *path, const struct stat *st, int type, struct FTW *where)
{
        if (where->level == 1 && left_out != NULL && strcmp(path + where->base, left_out) == 0)
                return FTW_SKIP_SUBTREE;
        if (type == FTW_F && !(without_logs && where->level == 1 && is_replication_log(path + where->base)))
                counted += (uint64_t)st->st_blocks * 512;
        return FTW_CONTINUE;
}

uint64_t files_size(const char *directory, const char *but)
{
        counted = 0;
        left_out = but;
        nftw(directory, count_one, DEPTH, FTW_PHYS | FTW_MOUNT | FTW_ACTIONRETVAL);
        return counted;
}

uint64_t files_copy_size(const char *directory, const char *but)
{
        without_logs = true;
        uint64_t size = files_size(directory, but);
        without_logs = false;
        return size;
}

int files_sync_directory(const char *path)
{
        int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        int r = fd == -1 || fsync(fd) == -1 ? -errno : 0;

        if (fd != -1)
                close(fd);
        return r;
}

const char *files_split(const char *path, char *ret_directory, size_t size)
{
        const char *name = strrchr(path, '/') + 1;

        snprintf(ret_directory, size, "%.*s", (int)(name - path), path);
        return name;
}
