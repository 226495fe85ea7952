/* Extracts the GTIDs from a binary log of MySQL. The file has the layout that mysql_family/replication/binlog.c describes.
 * Each transaction begins with a GTID event, whose body has flags (1 byte), the UUID (16) and the number (8). */
#include "database/mysql/binlog.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#define MAGIC               "\376bin"
#define EVENT_HEADER_SIZE   19
#define EVENT_TYPE_OFFSET   4
#define EVENT_LENGTH_OFFSET 9
#define EVENT_TYPE_GTID     33
#define UUID_SIZE           16

static bool read_gtid(FILE *file, char source[static MYSQLD_UUID_LENGTH + 1], uint64_t *ret_number)
{
        uint8_t body[1 + UUID_SIZE + sizeof(*ret_number)];
        size_t n = 0;

        if (fread(body, sizeof(body), 1, file) != 1)
                return false;
        for (unsigned i = 0; i < UUID_SIZE; i++)
                n += text_format(source + n, MYSQLD_UUID_LENGTH + 1 - n, "%s%02x",
                                 i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "", body[1 + i]);
        memcpy(ret_number, body + 1 + UUID_SIZE, sizeof(*ret_number));
        *ret_number = le64toh(*ret_number);
        return true;
}

/* An incomplete event at the end belongs to no committed transaction. */
static int scan_events(FILE *file, const struct mysqld_gtids *primary, const struct mysqld_gtids *wanted,
                       struct binlog_divergence *surplus, uint64_t *found)
{
        uint8_t head[EVENT_HEADER_SIZE];
        char source[MYSQLD_UUID_LENGTH + 1];
        uint32_t length;
        uint64_t number;

        for (off_t at = strlen(MAGIC);
             fseeko(file, at, SEEK_SET) == 0 && fread(head, sizeof(head), 1, file) == 1; at += length) {
                memcpy(&length, head + EVENT_LENGTH_OFFSET, sizeof(length));
                length = le32toh(length);
                if (length < sizeof(head))
                        return -EBADMSG;
                if (surplus->header_size == 0)
                        surplus->header_size = at + length;
                if (head[EVENT_TYPE_OFFSET] != EVENT_TYPE_GTID || !read_gtid(file, source, &number) ||
                    mysqld_gtids_contain(primary, source, number))
                        continue;
                if (surplus->first_offset == 0)
                        surplus->first_offset = at;
                *found += mysqld_gtids_contain(wanted, source, number);
        }
        return ferror(file) ? -EIO : 0;
}

int mysqld_binlog_find_divergence(const char *path, const struct mysqld_gtids *primary,
                                  const struct mysqld_gtids *wanted, struct binlog_divergence *ret_surplus,
                                  uint64_t *found)
{
        char magic[sizeof(MAGIC) - 1];
        auto_fclose FILE *file = file_open_stream(path);

        *ret_surplus = (struct binlog_divergence){0};
        if (file == nullptr)
                return -errno;
        return fread(magic, sizeof(magic), 1, file) == 1 && memcmp(magic, MAGIC, sizeof(magic)) == 0
                       ? scan_events(file, primary, wanted, ret_surplus, found)
                       : -EBADMSG;
}
