/* Creates, lists and syncs directories. */
#include "base/directory.h"

#include "base/cleanup.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define OPEN_DIRECTORIES_MAX 16

int directory_create(const char *path, mode_t mode)
{
        return mkdir(path, mode) == -1 && errno != EEXIST ? -errno : 0;
}

void directory_create_parents(const char *path)
{
        char copy[PATH_MAX];

        snprintf(copy, sizeof(copy), "%s", path);
        for (char *slash = copy; *slash && (slash = strchr(slash + 1, '/'));) {
                *slash = '\0';
                if (mkdir(copy, 0755) == 0)
                        (void)directory_sync_parent(copy);
                *slash = '/';
        }
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
        (void)remove(path);
        return 0;
}

void directory_remove_tree(const char *path)
{
        (void)nftw(path, remove_entry, OPEN_DIRECTORIES_MAX, FTW_DEPTH | FTW_MOUNT | FTW_PHYS);
}

const struct dirent *directory_next(DIR *directory)
{
        for (const struct dirent *e; directory && (e = readdir(directory));)
                if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
                        return e;
        return nullptr;
}

int directory_sync_parent(const char *path)
{
        char copy[PATH_MAX];

        snprintf(copy, sizeof(copy), "%s", path);
        auto_close int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        return fd == -1 || fsync(fd) == -1 ? -errno : 0;
}
