/* Empties and measures directories. Linked into the MariaDB engine and haven-data-copy. */
#include "database/mysql_family/directory.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/parse.h"
#include "base/path.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>

#define OPEN_DIRECTORIES_MAX 16 /* Directories that nftw() keeps open at once. */

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *where)
{
        if (where->level == 0 || remove(path) == 0 || errno == EBUSY || errno == ENOENT)
                return 0;
        return errno;
}

int maria_dir_clear(const char *directory)
{
        int r = nftw(directory, remove_entry, OPEN_DIRECTORIES_MAX, FTW_PHYS | FTW_MOUNT | FTW_DEPTH);

        return r == -1 ? (errno == ENOENT ? 0 : -errno) : -r;
}

static uint64_t total_bytes;
static const char *excluded_name;
static bool exclude_logs;

/* Returns true for a binary log or relay log, whose extension is a number of at least six digits. Aria's logs
 * have such names too, but are not matched, because mariadb-backup copies them. */
static bool is_replication_log(const char *name)
{
        const char *dot = strrchr(name, '.');
        size_t digits = dot == nullptr ? 0 : strspn(dot + 1, "0123456789");

        return digits >= 6 && dot[digits + 1] == '\0' && !text_starts_with(name, "aria_log.");
}

static int add_entry_size(const char *path, const struct stat *st, int type, struct FTW *where)
{
        if (where->level == 1 && excluded_name != nullptr && strcmp(path + where->base, excluded_name) == 0)
                return FTW_SKIP_SUBTREE;
        if (type == FTW_F && !(exclude_logs && where->level == 1 && is_replication_log(path + where->base)))
                total_bytes += (uint64_t)st->st_blocks * 512;
        return FTW_CONTINUE;
}

uint64_t maria_dir_size(const char *directory, const char *except)
{
        total_bytes = 0;
        excluded_name = except;
        nftw(directory, add_entry_size, OPEN_DIRECTORIES_MAX, FTW_PHYS | FTW_MOUNT | FTW_ACTIONRETVAL);
        return total_bytes;
}

uint64_t maria_dir_size_without_logs(const char *directory, const char *except)
{
        exclude_logs = true;
        uint64_t size = maria_dir_size(directory, except);
        exclude_logs = false;
        return size;
}

const char *maria_split_path(const char *path, char *ret_directory, size_t size)
{
        const char *name = strrchr(path, '/') + 1;

        snprintf(ret_directory, size, "%.*s", (int)(name - path), path);
        return name;
}

int maria_visit_table_files(const char *data, maria_visit_fn *visit, void *user)
{
        auto_closedir DIR *top = opendir(data);
        int r = top == nullptr ? -errno : 0;

        for (const struct dirent *db; (db = directory_next(top));) {
                if (strchr(".#", db->d_name[0]) ||
                    TEXT_IS_ONE_OF(db->d_name, "performance_schema", "lost+found"))
                        continue;
                auto_closedir DIR *dir = opendir(PATH_FORMAT("%s/%s", data, db->d_name));
                /* The data directory also contains plain files, and a database may be dropped during the scan. */
                if (dir == nullptr && errno != ENOENT && errno != ENOTDIR)
                        r = -errno;
                for (const struct dirent *e; dir != nullptr && (e = directory_next(dir));)
                        if (e->d_name[0] != '#')
                                visit(user, dirfd(dir), db->d_name, e->d_name);
        }
        return r;
}
