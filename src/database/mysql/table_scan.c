/* MySQL describes each table of another engine than InnoDB in a file DATABASE/TABLE_ID.sdi. It shortens TABLE to 16
 * characters. */
#include "database/mysql/table_scan.h"

#include "base/text.h"

#include <string.h>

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

static void scan_file(void *user, int directory, const char *database, const char *file)
{
        struct table_scan *s = user;
        const char *extension = strrchr(file, '.'), *id = strrchr(file, '_');

        if (extension == nullptr || strcmp(extension, ".sdi") != 0 || id == nullptr ||
            is_log_table(database, file))
                return;
        if (s->tables->on_disk++ < NAMES_LISTED_MAX)
                s->used += text_format(s->names + s->used, s->size - s->used, "%s%s.%.*s",
                                       s->used == 0 ? "" : ", ", database, (int)(id - file), file);
}

int mysqld_find_nontransactional_tables(const char *data, struct maria_table_counts *ret_tables, char *names,
                                        size_t size)
{
        struct table_scan s = {.tables = ret_tables, .names = names, .size = size};

        *ret_tables = (struct maria_table_counts){0};
        names[0] = '\0';
        int r = maria_visit_table_files(data, scan_file, &s);
        if (ret_tables->on_disk > NAMES_LISTED_MAX)
                text_format(names + s.used, size - s.used, " and %u more",
                            ret_tables->on_disk - NAMES_LISTED_MAX);
        text_sanitize(names);
        return r;
}
