/* A minimal parser for MariaDB's binary log, which mainly extracts the GTIDs of the transactions.
 *
 * A file begins with a 4-byte magic number, followed by events. Each event has a header of timestamp (4
 * bytes), type (1), server ID (4), length including the header (4), end position (4) and flags (2), followed
 * by a body that depends on the type. Numbers are little-endian. The flags of the first event show whether
 * the file is in use. The second event lists the last transaction of each domain that precedes the file. */
#include "database/mysql_family/replication/binlog.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/text.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#define EVENT_HEADER_SIZE     19
#define FLAG_FILE_IN_USE      0x1
#define EVENT_TYPE_QUERY      2
#define EVENT_TYPE_ROTATE     4
#define EVENT_TYPE_STOP       3
#define EVENT_TYPE_CHECKPOINT 161
#define EVENT_TYPE_FORMAT     15
#define EVENT_TYPE_GTID       162
#define EVENT_TYPE_GTID_LIST  163
#define EVENT_TYPE_ENCRYPTION 164 /* All following events are encrypted. */
#define MAGIC_SIZE            4
/* Selects the number of entries from the first word of a GTID list event; the remaining bits are flags. */
#define GTID_LIST_COUNT_MASK 0x0fffffff

static uint64_t read_little_endian(const uint8_t *at, unsigned bytes)
{
        uint64_t n = 0;

        while (bytes-- > 0)
                n = n << 8 | at[bytes];
        return n;
}

/* A relative entry of the index is resolved against the directory of `base`, as the server does. */
int binlog_find_newest(const char *index, const char *base, char ret_path[static BINLOG_PATH_SIZE])
{
        char line[BINLOG_PATH_SIZE], last[BINLOG_PATH_SIZE] = "";
        auto_fclose FILE *file = file_open_stream(index);

        if (file == nullptr)
                return -errno;
        while (fgets(line, sizeof(line), file) != nullptr) {
                line[strcspn(line, "\r\n")] = '\0';
                if (line[0] != '\0')
                        text_copy(last, sizeof(last), line);
        }
        if (ferror(file) != 0)
                return -EIO;
        if (last[0] == '\0')
                return -ENOENT;
        const char *slash = strrchr(base, '/');
        const char *name = strrchr(last, '/');
        if (last[0] == '/' || slash == nullptr)
                text_copy(ret_path, BINLOG_PATH_SIZE, last);
        else
                text_format(ret_path, BINLOG_PATH_SIZE, "%.*s/%s", (int)(slash - base), base,
                            name == nullptr ? last : name + 1);
        return 0;
}

/* For one replication domain, describes the transactions at the end of the file that the other server does
 * not have. */
struct domain_divergence {
        uint32_t domain;
        off_t first_offset;
        bool in_earlier_files, changes_data;
};

struct binlog_reader {
        FILE *file;
        struct binlog_end_state end;
        off_t offset, header_size;
        /* gtid_binlog_state of the other server; NULL if only the end position is needed. */
        const char *history;
        struct domain_divergence divergence[GTID_DOMAINS_MAX];
        size_t domain_count;
        /* Domain of the transaction being read; NULL if the other server has the transaction. */
        struct domain_divergence *current;
};

/* Returns the entry for `domain`, adding one if necessary. The array cannot overflow, because the domain was
 * already added to r->end.position, which has the same capacity. */
static struct domain_divergence *get_domain_divergence(struct binlog_reader *r, uint32_t domain)
{
        for (size_t i = 0; i < r->domain_count; i++)
                if (r->divergence[i].domain == domain)
                        return &r->divergence[i];
        r->divergence[r->domain_count].domain = domain;
        return &r->divergence[r->domain_count++];
}

static int read_gtid(struct binlog_reader *r, uint32_t server, uint32_t size)
{
        uint8_t body[13];

        if (size < sizeof(body) || fread(body, sizeof(body), 1, r->file) != 1)
                return -EBADMSG;
        struct gtid g = {.domain = (uint32_t)read_little_endian(body + 8, 4),
                         .server = server,
                         .sequence = read_little_endian(body, 8)};
        if (!gtid_set_add(&r->end.position, g))
                return -E2BIG;
        if (r->history == nullptr)
                return 0;
        r->current = get_domain_divergence(r, g.domain);
        /* If the other server has this transaction, it also has all earlier transactions of the domain, so
         * forget the transactions that were recorded as missing so far. */
        if (gtid_history_contains(r->history, g)) {
                *r->current = (struct domain_divergence){.domain = g.domain};
                r->current = nullptr;
        } else if (r->current->first_offset == 0) {
                r->current->first_offset = r->offset;
        }
        return 0;
}

static int read_gtid_list(struct binlog_reader *r, uint32_t size)
{
        uint8_t body[16];

        if (size < 4 || fread(body, 4, 1, r->file) != 1)
                return -EBADMSG;
        for (uint32_t n = read_little_endian(body, 4) & GTID_LIST_COUNT_MASK, used = 4;
             n > 0 && used + 16 <= size; n--) {
                if (fread(body, 16, 1, r->file) != 1)
                        return -EBADMSG;
                used += 16;
                if (!gtid_set_add(&r->end.position,
                                  (struct gtid){.domain = (uint32_t)read_little_endian(body, 4),
                                                .server = (uint32_t)read_little_endian(body + 4, 4),
                                                .sequence = read_little_endian(body + 8, 8)}))
                        return -E2BIG;
        }
        for (uint8_t i = 0; r->history != nullptr && i < r->end.position.count; i++)
                get_domain_divergence(r, r->end.position.entry[i].domain)->in_earlier_files =
                        !gtid_history_contains(r->history, r->end.position.entry[i]);
        return 0;
}

/* Skips spaces and comments, and the opening of a comment that every supported server executes. Any other executable
 * comment is left in place, and so matches no keyword. */
static const char *skip_comments(const char *at)
{
        for (;;) {
                at += strspn(at, " \t\r\n");
                if (text_starts_with(at, "/*!") && strtoul(at + 3, nullptr, 10) < 50700)
                        at += 3 + strspn(at + 3, "0123456789");
                else if (text_starts_with(at, "/*") && at[2] != '!' && at[2] != 'M' &&
                         strstr(at + 2, "*/") != nullptr)
                        at = strstr(at + 2, "*/") + 2;
                else if (at[0] == '#' || (text_starts_with(at, "--") && isspace((unsigned char)at[2])))
                        at += strcspn(at, "\n");
                else
                        return at;
        }
}

static bool is_name_character(char c)
{
        return isalnum((unsigned char)c) || c == '_' || c == '$' || (unsigned char)c >= 0x80;
}

/* Advances `at` if the next word is `keyword`. */
static bool skip_keyword(const char **at, const char *keyword)
{
        const char *word = skip_comments(*at);
        size_t n = strlen(keyword);

        if (strncasecmp(word, keyword, n) != 0 || is_name_character(word[n]))
                return false;
        *at = word + n;
        return true;
}

/* Skips a name such as shop.`old orders`. */
static const char *skip_name(const char *at)
{
        bool quoted = false;

        for (at = skip_comments(at);
             *at != '\0' && (quoted || *at == '`' || *at == '.' || is_name_character(*at)); at++)
                quoted = quoted != (*at == '`');
        return at;
}

/* REPAIR is absent, because it can discard rows. ANALYZE also precedes statements that it executes. */
bool binlog_is_maintenance_statement(const char *text)
{
        if (skip_keyword(&text, "use")) {
                text = skip_name(text);
                text += *text == ';';
        }
        if (skip_keyword(&text, "flush"))
                return true;
        bool alters = skip_keyword(&text, "alter");
        if (alters && !skip_keyword(&text, "table"))
                return false;
        text = alters ? skip_name(text) : text;
        if (!skip_keyword(&text, "analyze") && !skip_keyword(&text, "optimize"))
                return false;
        return alters ? skip_keyword(&text, "partition")
                      : skip_keyword(&text, "table") || skip_keyword(&text, "tables");
}

/* Returns true if a query event holds a maintenance statement. The event has 13 fixed bytes, then status
 * variables, the NUL-terminated database name, and the statement. Byte 8 is the length of the name; bytes 11
 * and 12 are the length of the variables. */
static bool is_maintenance_event(FILE *file, uint32_t size)
{
        uint8_t fixed[13];
        char text[256] = "";

        return size >= sizeof(fixed) && fread(fixed, sizeof(fixed), 1, file) == 1 &&
               fseeko(file, (off_t)read_little_endian(fixed + 11, 2) + fixed[8] + 1, SEEK_CUR) == 0 &&
               fread(text, 1, sizeof(text) - 1, file) > 0 && binlog_is_maintenance_statement(text);
}

static int read_event(struct binlog_reader *r, const uint8_t head[static EVENT_HEADER_SIZE], uint32_t size)
{
        switch (head[4]) {
        case EVENT_TYPE_FORMAT:
                r->end.unclean = (read_little_endian(head + 17, 2) & FLAG_FILE_IN_USE) != 0;
                r->header_size = r->offset + EVENT_HEADER_SIZE + size;
                return 0;
        case EVENT_TYPE_GTID: return read_gtid(r, (uint32_t)read_little_endian(head + 5, 4), size);
        case EVENT_TYPE_GTID_LIST: return read_gtid_list(r, size);
        case EVENT_TYPE_STOP:
        case EVENT_TYPE_ROTATE:
        case EVENT_TYPE_CHECKPOINT: return 0;
        default:
                if (r->current != nullptr && !r->current->changes_data)
                        r->current->changes_data =
                                head[4] != EVENT_TYPE_QUERY || !is_maintenance_event(r->file, size);
                return 0;
        }
}

static int read_events(struct binlog_reader *r)
{
        static const uint8_t magic[MAGIC_SIZE] = {0xfe, 'b', 'i', 'n'};
        uint8_t head[EVENT_HEADER_SIZE];
        struct stat st;

        if (fstat(fileno(r->file), &st) == -1)
                return -errno;
        if (fread(head, MAGIC_SIZE, 1, r->file) != 1 || memcmp(head, magic, MAGIC_SIZE) != 0)
                return -EBADMSG;
        for (r->offset = MAGIC_SIZE; r->offset + EVENT_HEADER_SIZE <= st.st_size;) {
                if (fread(head, EVENT_HEADER_SIZE, 1, r->file) != 1)
                        return -EIO;
                uint32_t length = (uint32_t)read_little_endian(head + 9, 4);

                if ((r->offset == MAGIC_SIZE && head[4] != EVENT_TYPE_FORMAT) ||
                    head[4] == EVENT_TYPE_ENCRYPTION)
                        return -EBADMSG;
                /* A crash can leave a partial event at the end, which the server truncates. */
                if (length < EVENT_HEADER_SIZE || r->offset + length > st.st_size)
                        break;
                int e = read_event(r, head, length - EVENT_HEADER_SIZE);
                if (e != 0)
                        return e;
                r->offset += length;
                if (fseeko(r->file, r->offset, SEEK_SET) == -1)
                        return -errno;
        }
        return r->header_size == 0 ? -EBADMSG : 0;
}

static int read_file(const char *path, struct binlog_reader *r)
{
        r->end.unclean = true;
        r->file = fopen(path, "re");
        if (r->file == nullptr)
                return -errno;
        /* Use a large buffer, so that seeking from one event to the next rarely needs a disk read. */
        setvbuf(r->file, nullptr, _IOFBF, 1 << 20);
        int e = read_events(r);
        fclose(r->file);
        return e;
}

int binlog_read_end_state(const char *path, struct binlog_end_state *ret_end)
{
        struct binlog_reader r = {0};
        int e = read_file(path, &r);

        *ret_end = r.end;
        return e;
}

int binlog_find_divergence(const char *path, const char *history, struct binlog_divergence *ret_surplus)
{
        struct binlog_reader r = {.history = history};
        int e = read_file(path, &r);

        *ret_surplus = (struct binlog_divergence){.header_size = r.header_size};
        for (const struct domain_divergence *s = r.divergence; s < r.divergence + r.domain_count; s++) {
                if (s->first_offset != 0 &&
                    (ret_surplus->first_offset == 0 || s->first_offset < ret_surplus->first_offset))
                        ret_surplus->first_offset = s->first_offset;
                ret_surplus->in_earlier_files |= s->in_earlier_files;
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

int binlog_save_diverged_events(const char *path, const struct binlog_divergence *surplus, const char *to)
{
        struct stat st = {0};
        auto_close int source = open(path, O_RDONLY | O_CLOEXEC);

        if (source == -1)
                return -errno;
        int target = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        int r = target == -1 || fstat(source, &st) == -1
                        ? -errno
                        : copy_range(source, 0, surplus->header_size, target);
        if (r == 0)
                r = copy_range(source, surplus->first_offset, st.st_size, target);
        if (r == 0 && fsync(target) == -1)
                r = -errno;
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
        uint8_t head[EVENT_HEADER_SIZE];

        return pread(fd, head, EVENT_HEADER_SIZE, offset) == EVENT_HEADER_SIZE
                       ? (off_t)read_little_endian(head + 9, 4)
                       : -1;
}

bool binlog_ends_at(const char *path, off_t offset, bool skip)
{
        struct stat st;
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);

        if (fd == -1)
                return false;
        off_t skipped = skip ? event_length(fd, offset) : 0;
        offset += skipped;
        return skipped >= 0 && fstat(fd, &st) == 0 && offset <= st.st_size &&
               (offset + EVENT_HEADER_SIZE > st.st_size || offset + event_length(fd, offset) > st.st_size);
}
