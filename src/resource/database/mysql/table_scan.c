/* MySQL describes each table of another engine than InnoDB in a file DATABASE/TABLE_ID.sdi. It shortens TABLE to 16
 * characters. */
#include "resource/database/mysql/table_scan.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define NAMES_LISTED_MAX 5

struct table_scan {
        struct maria_table_counts *tables;
        char *names;
        size_t size, used;
};

static bool is_log_table(const char *database, const char *file)
{
        return strcmp(database, "mysql") == 0 &&
               (strncmp(file, "general_log_", 12) == 0 || strncmp(file, "slow_log_", 9) == 0);
}

static void scan_file(struct table_scan *s, const char *database, const char *file)
{
        const char *extension = strrchr(file, '.'), *id = strrchr(file, '_');

        if (extension == NULL || strcmp(extension, ".sdi") != 0 || id == NULL || file[0] == '#' ||
            is_log_table(database, file))
                return;
        if (s->tables->on_disk++ < NAMES_LISTED_MAX)
                s->used += text_format(s->names + s->used, s->size - s->used, "%s%s.%.*s",
                                       s->used == 0 ? "" : ", ", database, (int)(id - file), file);
}

/* The data directory also contains plain files, and a database may be dropped during the scan. */
static int scan_database(struct table_scan *s, int data, const char *database)
{
        int fd = openat(data, database, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        auto_closedir DIR *dir = fd == -1 ? NULL : fdopendir(fd);

        if (dir == NULL) {
                cleanup_close(&fd);
                return errno == ENOENT || errno == ENOTDIR ? 0 : -errno;
        }
        for (const struct dirent *e; (e = directory_next(dir));)
                scan_file(s, database, e->d_name);
        return 0;
}

int mysqld_find_nontransactional_tables(const char *data, struct maria_table_counts *ret_tables, char *names,
                                        size_t size)
{
        struct table_scan s = {.tables = ret_tables, .names = names, .size = size};
        auto_closedir DIR *dir = opendir(data);
        int r = 0;

        *ret_tables = (struct maria_table_counts){0};
        names[0] = '\0';
        if (dir == NULL)
                return -errno;
        for (const struct dirent *e; r == 0 && (e = directory_next(dir));)
                if (e->d_name[0] != '.' && e->d_name[0] != '#' &&
                    strcmp(e->d_name, "performance_schema") != 0 && strcmp(e->d_name, "lost+found") != 0)
                        r = scan_database(&s, dirfd(dir), e->d_name);
        if (ret_tables->on_disk > NAMES_LISTED_MAX)
                text_format(names + s.used, size - s.used, " and %u more",
                            ret_tables->on_disk - NAMES_LISTED_MAX);
        text_sanitize(names);
        return r;
}
