/* Determines the storage engine of each MariaDB table from its definition (.frm) file. The file begins with
 * the bytes 0xfe 0x01. Byte 3 is the number of the storage engine. For a partitioned table, byte 61 is the
 * number of the engine of its partitions. */
#include "database/mariadb/table_scan.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ENGINE_OFFSET           3
#define PARTITION_ENGINE_OFFSET 61
#define ENGINE_MEMORY           6
#define ENGINE_PARTITIONED      20
#define OVERFLOW_SUFFIX_SIZE    sizeof(" and 4294967295 more")

struct table_scan {
        struct maria_table_counts *tables;
        char *names;
        size_t size, used;
        unsigned omitted;
        int error;
};

/* Returns the name of a non-transactional engine, or NULL for an engine that has transactions or stores no
 * rows of its own. */
static const char *nontransactional_engine_name(uint8_t number)
{
        switch (number) {
        case ENGINE_MEMORY: return "MEMORY";
        case 9: return "MyISAM";
        case 16: return "ARCHIVE";
        case 17: return "CSV";
        case 42: return "Aria";
        default: return nullptr;
        }
}

/* Converts a file name to a table or database name. File names encode ASCII punctuation as in "@002d". Other
 * encoded characters are left unchanged. */
static void decode_file_name(const char *file, size_t length, char name[static NAME_MAX + 1])
{
        size_t n = 0;

        for (size_t i = 0; i < length; i++) {
                char digits[3] = "", *end = digits;
                long code = 0;

                if (i + 5 <= length && strncmp(file + i, "@00", 3) == 0) {
                        memcpy(digits, file + i + 3, 2);
                        code = strtol(digits, &end, 16);
                }
                if (end == digits + 2 && code >= ' ' && code <= '~') {
                        name[n++] = (char)code;
                        i += 4;
                } else {
                        name[n++] = file[i];
                }
        }
        name[n] = '\0';
        text_sanitize(name);
}

static void append_table_name(struct table_scan *s, const char *database, const char *file,
                              const char *engine)
{
        char schema[NAME_MAX + 1], table[NAME_MAX + 1], entry[2 * NAME_MAX + 32];

        decode_file_name(database, strlen(database), schema);
        decode_file_name(file, strlen(file) - strlen(".frm"), table);
        text_format(entry, sizeof(entry), "%s%s.%s (%s)", s->used == 0 ? "" : ", ", schema, table, engine);
        if (s->used + strlen(entry) + OVERFLOW_SUFFIX_SIZE > s->size) {
                s->omitted++;
                return;
        }
        text_copy(s->names + s->used, s->size - s->used, entry);
        s->used += strlen(entry);
}

static void scan_table(void *user, int directory, const char *database, const char *file)
{
        struct table_scan *s = user;
        uint8_t head[PARTITION_ENGINE_OFFSET + 1] = {0};

        if (!text_ends_with(file, ".frm") || TEXT_IS_ONE_OF(database, "mysql", "sys"))
                return;
        auto_close int fd = openat(directory, file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        /* A table may be dropped during the scan. */
        if ((fd == -1 || read(fd, head, sizeof(head)) == -1) && errno != ENOENT)
                s->error = -errno;
        uint8_t number =
                head[head[ENGINE_OFFSET] == ENGINE_PARTITIONED ? PARTITION_ENGINE_OFFSET : ENGINE_OFFSET];
        if (head[0] != 0xfe || head[1] != 0x01 || nontransactional_engine_name(number) == nullptr)
                return;
        if (number == ENGINE_MEMORY)
                s->tables->in_memory++;
        else
                s->tables->on_disk++;
        append_table_name(s, database, file, nontransactional_engine_name(number));
}

int maria_find_nontransactional_tables(const char *data, struct maria_table_counts *ret_tables, char *names,
                                       size_t size)
{
        struct table_scan s = {.tables = ret_tables, .names = names, .size = size};

        *ret_tables = (struct maria_table_counts){0};
        names[0] = '\0';
        int r = maria_visit_table_files(data, scan_table, &s);
        if (s.omitted > 0)
                text_format(names + s.used, size - s.used, s.used == 0 ? "%u in total" : " and %u more",
                            s.omitted);
        return r != 0 ? r : s.error;
}
