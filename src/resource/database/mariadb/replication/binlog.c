/* A minimal parser for MariaDB's binary log, which mainly extracts the GTIDs of the transactions.
 *
 * A file begins with a 4-byte magic number, followed by events. Each event has a header of timestamp (4
 * bytes), type (1), server ID (4), length including the header (4), end position (4) and flags (2), followed
 * by a body that depends on the type. Numbers are little-endian. The flags of the first event show whether
 * the file is in use. The second event lists the last transaction of each domain that precedes the file. */
#include "resource/database/mariadb/replication/binlog.h"

#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#define HEAD            19
#define IN_USE          0x1
#define TYPE_QUERY      2
#define TYPE_ROTATE     4
#define TYPE_STOP       3
#define TYPE_CHECKPOINT 161
#define TYPE_FORMAT     15
#define TYPE_GTID       162
#define TYPE_GTID_LIST  163
#define TYPE_ENCRYPTION 164 /* All following events are encrypted. */
#define MAGIC           4
#define LIST_COUNT_MASK 0x0fffffff /* The remaining bits are flags. */

static uint64_t number(const uint8_t *at, unsigned bytes)
{
        uint64_t n = 0;

        while (bytes-- > 0)
                n = n << 8 | at[bytes];
        return n;
}

/* A relative entry of the index is resolved against the directory of `base`, as the server does. */
int binlog_newest(const char *index, const char *base, char ret_path[static BINLOG_PATH])
{
        char line[BINLOG_PATH], last[BINLOG_PATH] = "";
        FILE *file = fopen(index, "re");

        if (file == NULL)
                return -errno;
        while (fgets(line, sizeof(line), file) != NULL) {
                line[strcspn(line, "\r\n")] = '\0';
                if (line[0] != '\0')
                        text_copy(last, sizeof(last), line);
        }
        bool failed = ferror(file) != 0;
        fclose(file);
        if (failed || last[0] == '\0')
                return failed ? -EIO : -ENOENT;
        const char *slash = strrchr(base, '/');
        const char *name = strrchr(last, '/');
        if (last[0] == '/' || slash == NULL)
                text_copy(ret_path, BINLOG_PATH, last);
        else
                text_format(ret_path, BINLOG_PATH, "%.*s/%s", (int)(slash - base), base,
                            name == NULL ? last : name + 1);
        return 0;
}

/* For one replication domain, describes the transactions at the end of the file that the other server does
 * not have. */
struct domain_surplus {
        uint32_t domain;
        off_t from;
        bool earlier, changes_data;
};

struct reader {
        FILE *file;
        struct binlog_end end;
        off_t at, header;
        /* gtid_binlog_state of the other server; NULL if only the end position is needed. */
        const char *history;
        struct domain_surplus surplus[GTID_DOMAINS_MAX];
        size_t domains;
        /* Domain of the transaction being read; NULL if the other server has the transaction. */
        struct domain_surplus *current;
};

/* Returns the entry for `domain`, adding one if necessary. The array cannot overflow, because the domain was
 * already added to r->end.end, which has the same capacity. */
static struct domain_surplus *surplus_of(struct reader *r, uint32_t domain)
{
        for (size_t i = 0; i < r->domains; i++)
                if (r->surplus[i].domain == domain)
                        return &r->surplus[i];
        r->surplus[r->domains].domain = domain;
        return &r->surplus[r->domains++];
}

static int read_gtid(struct reader *r, uint32_t server, uint32_t size)
{
        uint8_t body[13];

        if (size < sizeof(body) || fread(body, sizeof(body), 1, r->file) != 1)
                return -EBADMSG;
        struct gtid g = {
                .domain = (uint32_t)number(body + 8, 4), .server = server, .sequence = number(body, 8)};
        if (!gtid_set_add(&r->end.end, g))
                return -E2BIG;
        if (r->history == NULL)
                return 0;
        r->current = surplus_of(r, g.domain);
        /* If the other server has this transaction, it also has all earlier transactions of the domain, so
         * forget those found so far. */
        if (gtid_history_has(r->history, g)) {
                *r->current = (struct domain_surplus){.domain = g.domain};
                r->current = NULL;
        } else if (r->current->from == 0) {
                r->current->from = r->at;
        }
        return 0;
}

static int read_gtid_list(struct reader *r, uint32_t size)
{
        uint8_t body[16];

        if (size < 4 || fread(body, 4, 1, r->file) != 1)
                return -EBADMSG;
        for (uint32_t n = number(body, 4) & LIST_COUNT_MASK, used = 4; n > 0 && used + 16 <= size; n--) {
                if (fread(body, 16, 1, r->file) != 1)
                        return -EBADMSG;
                used += 16;
                if (!gtid_set_add(&r->end.end, (struct gtid){.domain = (uint32_t)number(body, 4),
                                                             .server = (uint32_t)number(body + 4, 4),
                                                             .sequence = number(body + 8, 8)}))
                        return -E2BIG;
        }
        for (uint8_t i = 0; r->history != NULL && i < r->end.end.n; i++)
                surplus_of(r, r->end.end.at[i].domain)->earlier =
                        !gtid_history_has(r->history, r->end.end.at[i]);
        return 0;
}

/* Returns true if a query event holds FLUSH, ANALYZE TABLE or OPTIMIZE TABLE. The event has 13 fixed bytes,
 * then status variables, the NUL-terminated database name, and the statement. Byte 8 is the length of the
 * name; bytes 11 and 12 are the length of the variables. */
static bool is_maintenance_statement(FILE *file, uint32_t size)
{
        static const char *const commands[] = {"flush ", "analyze table ", "optimize table "};
        uint8_t fixed[13];
        char text[16] = "";

        if (size < sizeof(fixed) || fread(fixed, sizeof(fixed), 1, file) != 1 ||
            fseeko(file, (off_t)number(fixed + 11, 2) + fixed[8] + 1, SEEK_CUR) == -1 ||
            fread(text, 1, sizeof(text) - 1, file) == 0)
                return false;
        for (size_t i = 0; i < COUNT(commands); i++)
                if (strncasecmp(text, commands[i], strlen(commands[i])) == 0)
                        return true;
        return false;
}

static int read_event(struct reader *r, const uint8_t head[static HEAD], uint32_t size)
{
        switch (head[4]) {
        case TYPE_FORMAT:
                r->end.unclean = (number(head + 17, 2) & IN_USE) != 0;
                r->header = r->at + HEAD + size;
                return 0;
        case TYPE_GTID: return read_gtid(r, (uint32_t)number(head + 5, 4), size);
        case TYPE_GTID_LIST: return read_gtid_list(r, size);
        case TYPE_STOP:
        case TYPE_ROTATE:
        case TYPE_CHECKPOINT: return 0;
        default:
                if (r->current != NULL && !r->current->changes_data)
                        r->current->changes_data =
                                head[4] != TYPE_QUERY || !is_maintenance_statement(r->file, size);
                return 0;
        }
}

static int read_events(struct reader *r)
{
        static const uint8_t magic[MAGIC] = {0xfe, 'b', 'i', 'n'};
        uint8_t head[HEAD];
        struct stat st;

        if (fstat(fileno(r->file), &st) == -1)
                return -errno;
        if (fread(head, MAGIC, 1, r->file) != 1 || memcmp(head, magic, MAGIC) != 0)
                return -EBADMSG;
        for (r->at = MAGIC; r->at + HEAD <= st.st_size;) {
                if (fread(head, HEAD, 1, r->file) != 1)
                        return -EIO;
                uint32_t length = (uint32_t)number(head + 9, 4);

                if ((r->at == MAGIC && head[4] != TYPE_FORMAT) || head[4] == TYPE_ENCRYPTION)
                        return -EBADMSG;
                /* A crash can leave a partial event at the end, which the server truncates. */
                if (length < HEAD || r->at + length > st.st_size)
                        break;
                int e = read_event(r, head, length - HEAD);
                if (e != 0)
                        return e;
                r->at += length;
                if (fseeko(r->file, r->at, SEEK_SET) == -1)
                        return -errno;
        }
        return r->header == 0 ? -EBADMSG : 0;
}

static int read_file(const char *path, struct reader *r)
{
        r->end.unclean = true;
        r->file = fopen(path, "re");
        if (r->file == NULL)
                return -errno;
        setvbuf(r->file, NULL, _IOFBF, 1 << 20); /* Seeks within the buffer need no disk reads. */
        int e = read_events(r);
        fclose(r->file);
        return e;
}

int binlog_read_end(const char *path, struct binlog_end *ret_end)
{
        struct reader r = {0};
        int e = read_file(path, &r);

        *ret_end = r.end;
        return e;
}

int binlog_find_surplus(const char *path, const char *history, struct binlog_surplus *ret_surplus)
{
        struct reader r = {.history = history};
        int e = read_file(path, &r);

        *ret_surplus = (struct binlog_surplus){.header = r.header};
        for (const struct domain_surplus *s = r.surplus; s < r.surplus + r.domains; s++) {
                if (s->from != 0 && (ret_surplus->from == 0 || s->from < ret_surplus->from))
                        ret_surplus->from = s->from;
                ret_surplus->earlier |= s->earlier;
                ret_surplus->changes_data |= s->changes_data;
        }
        return e;
}

static int copy_range(int from, off_t at, off_t end, int to)
{
        while (at < end) {
                ssize_t n = sendfile(to, from, &at, (size_t)(end - at));

                if (n <= 0)
                        return n == 0 ? -EIO : -errno;
        }
        return 0;
}

int binlog_save_surplus(const char *path, const struct binlog_surplus *surplus, const char *to)
{
        struct stat st = {0};
        int source = open(path, O_RDONLY | O_CLOEXEC);

        if (source == -1)
                return -errno;
        int target = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        int r = target == -1 || fstat(source, &st) == -1 ? -errno
                                                         : copy_range(source, 0, surplus->header, target);
        if (r == 0)
                r = copy_range(source, surplus->from, st.st_size, target);
        if (r == 0 && fsync(target) == -1)
                r = -errno;
        close(source);
        if (target != -1)
                close(target);
        if (target != -1 && r != 0)
                unlink(to);
        return r;
}

/* Returns the length of the event at `offset`, or -1 if it cannot be read. The length is readable even in an
 * encrypted file. */
static off_t event_length(int fd, off_t offset)
{
        uint8_t head[HEAD];

        return pread(fd, head, HEAD, offset) == HEAD ? (off_t)number(head + 9, 4) : -1;
}

bool binlog_ends_at(const char *path, off_t offset, bool skip)
{
        struct stat st;
        int fd = open(path, O_RDONLY | O_CLOEXEC);

        if (fd == -1)
                return false;
        off_t skipped = skip ? event_length(fd, offset) : 0;
        offset += skipped;
        bool ends = skipped >= 0 && fstat(fd, &st) == 0 && offset <= st.st_size &&
                    (offset + HEAD > st.st_size || offset + event_length(fd, offset) > st.st_size);
        close(fd);
        return ends;
}
