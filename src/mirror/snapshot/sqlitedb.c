/* Parses SQLite's file formats in order to recognize databases and their -journal, -wal and -shm files, and
 * to apply a WAL or rollback journal (mirror rule M24). */
#include "mirror/snapshot/sqlitedb.h"

#include "base/cleanup.h"
#include "base/io.h"
#include "base/parse.h"
#include "base/text.h"
#include "mirror/apply/apply.h"
#include "mirror/fs/sparse.h"
#include "mirror/scan/content.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define PAGE_SIZE_MIN       512
#define FILE_HEADER_SIZE    100
#define JOURNAL_HEADER_SIZE 28
#define WAL_HEADER_SIZE     32
#define FRAME_HEADER_SIZE   24
#define WAL_MAGIC           0x377f0682 /* the lowest bit is set if checksums are big-endian */
#define LOCK_RANGE_START    0x40000000 /* start of the byte range that SQLite locks */
#define LOCK_RANGE_SIZE     512
#define SHARED_LOCK_OFFSET  (LOCK_RANGE_START + 2)

#define SECTOR_SIZE_MAX     4096       /* largest sector size that SQLite uses on Linux */
#define PAGE_NUMBER_MAX     (1U << 24) /* limit for a plausible page number in a journal's first record */
#define SHM_VERSION         3007000
#define SHM_REGION_SIZE     32768
#define SHM_LOCK_OFFSET     128 /* offset of the byte in the -shm file that every SQLite connection locks */
#define ZEROED_SHM_SIZE_MAX (16 << 20)

const char *const sqlitedb_suffixes[SQLITEDB_SIDECAR_COUNT] = {"-journal", "-wal", "-shm"};

static const char file_magic[] = "SQLite format 3";
static const uint8_t journal_magic[] = {0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7};

static uint32_t load_le32(const uint8_t *b)
{
        return (uint32_t)b[3] << 24 | (uint32_t)b[2] << 16 | (uint32_t)b[1] << 8 | b[0];
}

static bool is_valid_block_size(uint32_t size, uint32_t min_size)
{
        return size >= min_size && size <= SQLITEDB_PAGE_SIZE_MAX && (size & (size - 1)) == 0;
}

/* Returns 1 if all bytes were read, 0 if the file ends earlier, or a negative errno. */
static int read_at(int fd, void *bytes, size_t n, uint64_t offset)
{
        ssize_t got = pread(fd, bytes, n, (off_t)offset);

        return got == -1 ? -errno : (size_t)got == n;
}

/* Returns a descriptor or a negative errno. Anything but a regular file counts as missing. */
static int open_regular(int dir, const char *name, int mode, struct stat *ret_stat)
{
        if (fstatat(dir, name, ret_stat, AT_SYMLINK_NOFOLLOW) == -1)
                return -errno;
        if (!S_ISREG(ret_stat->st_mode))
                return -ENOENT;
        auto_close int fd = openat(dir, name, mode | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        if (fd == -1)
                return -errno;
        return fstat(fd, ret_stat) == 0 && S_ISREG(ret_stat->st_mode) ? take_fd(&fd) : -ENOENT;
}

bool sqlitedb_sidecar_name(const char *database, size_t suffix, char ret_name[static ITEM_NAME_SIZE])
{
        text_format(ret_name, ITEM_NAME_SIZE, "%s%s", database, sqlitedb_suffixes[suffix]);
        return strlen(database) + strlen(sqlitedb_suffixes[suffix]) < ITEM_NAME_SIZE;
}

int sqlitedb_open_sidecar(int dir, const char *database, size_t suffix, struct stat *ret_stat)
{
        char name[ITEM_NAME_SIZE];

        return sqlitedb_sidecar_name(database, suffix, name) ? open_regular(dir, name, O_RDONLY, ret_stat)
                                                             : -ENOENT;
}

void sqlitedb_mark_page(struct sqlitedb_pages *set, uint32_t page)
{
        if (page >= 1 && page <= set->count)
                set->marked[page - 1] = true;
}

struct page_writer {
        struct sqlitedb_copy *copy;
        uint32_t pages; /* the final size of the database */
};

static int write_page(void *user, uint32_t page, const uint8_t *bytes, uint32_t size)
{
        const struct page_writer *w = user;

        sqlitedb_mark_page(&w->copy->written, page);
        return page <= w->pages ? io_pwrite_all(w->copy->fd, bytes, size, (uint64_t)(page - 1) * size) : 0;
}

static int truncate_copy(const struct page_writer *w, uint32_t page_size)
{
        for (uint32_t page = w->copy->written.count; page > w->pages; page--)
                sqlitedb_mark_page(&w->copy->written, page);
        return ftruncate(w->copy->fd, (off_t)w->pages * page_size) == -1 ? -errno : 0;
}

/* --- The write-ahead log --- */

static void update_wal_checksum(bool big, const uint8_t *bytes, size_t n, uint32_t sum[static 2])
{
        for (size_t i = 0; i < n; i += 8) {
                sum[0] += (big ? load_be32(bytes + i) : load_le32(bytes + i)) + sum[1];
                sum[1] += (big ? load_be32(bytes + i + 4) : load_le32(bytes + i + 4)) + sum[0];
        }
}

static bool is_wal_header(const uint8_t *header)
{
        uint32_t sum[2] = {0};

        update_wal_checksum(header[3] & 1, header, 24, sum);
        return (load_be32(header) & ~1U) == WAL_MAGIC &&
               is_valid_block_size(load_be32(header + 8), PAGE_SIZE_MIN) &&
               sum[0] == load_be32(header + 24) && sum[1] == load_be32(header + 28);
}

static uint64_t frame_offset(const uint8_t *header, uint64_t frame)
{
        return WAL_HEADER_SIZE + frame * (FRAME_HEADER_SIZE + load_be32(header + 8));
}

int sqlitedb_read_wal(int fd, struct sqlitedb_wal_position *at, uint32_t end, sqlitedb_page_fn *visit,
                      void *user)
{
        uint8_t frame[FRAME_HEADER_SIZE + SQLITEDB_PAGE_SIZE_MAX];
        const uint8_t *last_sum = at->frames > 0 ? at->sum : at->header + 24;
        uint32_t size = load_be32(at->header + 8), sum[2] = {load_be32(last_sum), load_be32(last_sum + 4)};
        int error = is_wal_header(at->header) ? 0 : -EINVAL;

        for (uint32_t i = at->frames; i < end && !error; i++) {
                int got = read_at(fd, frame, FRAME_HEADER_SIZE + size, frame_offset(at->header, i));
                if (got <= 0)
                        return got;
                uint32_t page = load_be32(frame), pages = load_be32(frame + 4);
                update_wal_checksum(at->header[3] & 1, frame, 8, sum);
                update_wal_checksum(at->header[3] & 1, frame + FRAME_HEADER_SIZE, size, sum);
                if (page == 0 || memcmp(frame + 8, at->header + 16, 8) != 0 ||
                    sum[0] != load_be32(frame + 16) || sum[1] != load_be32(frame + 20))
                        break;
                error = visit ? visit(user, page, frame + FRAME_HEADER_SIZE, size) : 0;
                if (pages > 0) {
                        at->frames = i + 1;
                        at->commits++;
                        at->pages = pages;
                        memcpy(at->sum, frame + 16, sizeof(at->sum));
                }
        }
        return error;
}

/* SQLite overwrites the frames of a commit that it has failed to flush, so the header alone is no proof. */
bool sqlitedb_wal_continues(const struct sqlitedb *db, const struct sqlitedb_wal_position *at)
{
        uint8_t sum[sizeof(at->sum)];

        return db->log_type == SQLITEDB_WAL && at->frames > 0 &&
               memcmp(db->header, at->header, sizeof(at->header)) == 0 &&
               read_at(db->log_fd, sum, sizeof(sum), frame_offset(at->header, at->frames - 1) + 16) == 1 &&
               memcmp(sum, at->sum, sizeof(sum)) == 0;
}

/* Applies the committed frames of the WAL to the copy. A checkpoint that ran while the database was being
 * copied does no harm: it has written only pages that are in the WAL, and all of these are overwritten
 * here. */
static int apply_wal(const struct sqlitedb *db, struct sqlitedb_copy *copy)
{
        memcpy(copy->wal.header, db->header, sizeof(db->header));
        struct sqlitedb_wal_position last = copy->wal;
        int error = sqlitedb_read_wal(db->log_fd, &last, UINT32_MAX, nullptr, nullptr);
        struct page_writer writer = {.copy = copy, .pages = last.pages};

        if (error || last.frames == 0)
                return error;
        error = sqlitedb_read_wal(db->log_fd, &copy->wal, last.frames, write_page, &writer);
        if (error || copy->wal.frames != last.frames)
                return error ? error : -EAGAIN;
        return truncate_copy(&writer, load_be32(db->header + 8));
}

/* --- The rollback journal --- */

static bool has_valid_journal_sizes(const uint8_t *header)
{
        return is_valid_block_size(load_be32(header + 20), 32) &&
               is_valid_block_size(load_be32(header + 24), PAGE_SIZE_MIN);
}

static bool is_journal_header(const uint8_t *header)
{
        return memcmp(header, journal_magic, sizeof(journal_magic)) == 0 && has_valid_journal_sizes(header);
}

/* A record consists of a page number, the original page and a checksum. */
static bool is_valid_journal_record(const uint8_t *record, uint32_t size, uint32_t nonce)
{
        uint32_t sum = nonce;

        for (int at = (int)size - 200; at > 0; at -= 200)
                sum += record[4 + at];
        return load_be32(record) != 0 && sum == load_be32(record + 4 + size);
}

/* The journal consists of segments, each of which has a header in its own sector. */
int sqlitedb_read_journal(int fd, const uint8_t *header, sqlitedb_page_fn *visit, void *user)
{
        uint32_t sector = load_be32(header + 20), size = load_be32(header + 24);
        uint8_t segment[JOURNAL_HEADER_SIZE], record[SQLITEDB_PAGE_SIZE_MAX + 8];
        int error = has_valid_journal_sizes(header) ? 0 : -EINVAL;

        for (uint64_t at = 0; !error; at = (at + sector - 1) / sector * sector) {
                int got = read_at(fd, segment, sizeof(segment), at);
                if (got <= 0 || memcmp(segment, journal_magic, sizeof(journal_magic)) != 0)
                        return got < 0 ? got : 0;
                at += sector;
                for (uint32_t left = load_be32(segment + 8); left > 0 && !error; left--, at += size + 8) {
                        got = read_at(fd, record, size + 8, at);
                        if (got <= 0 || !is_valid_journal_record(record, size, load_be32(segment + 12)))
                                return got < 0 ? got : 0;
                        error = visit(user, load_be32(record), record + 4, size);
                }
        }
        return error;
}

/* Undoes the unfinished transaction in the copy. */
static int apply_journal(const struct sqlitedb *db, struct sqlitedb_copy *copy)
{
        struct page_writer writer = {.copy = copy, .pages = load_be32(db->header + 16)};
        int error = sqlitedb_read_journal(db->log_fd, db->header, write_page, &writer);

        return error ? error : truncate_copy(&writer, load_be32(db->header + 24));
}

/* Returns true if the journal belongs to a transaction over several databases, in which case it ends with the
 * magic number. A separate super-journal file then says whether the transaction has committed. */
static bool has_super_journal(const struct sqlitedb *db)
{
        uint8_t end[sizeof(journal_magic)];

        int got = read_at(db->log_fd, end, sizeof(end), (uint64_t)db->log_file.st_size - sizeof(end));
        return got < 0 || (got == 1 && memcmp(end, journal_magic, sizeof(end)) == 0);
}

/* --- The database --- */

/* Opens the database's journal or WAL if it has a valid header. Returns a descriptor or a negative errno.
 * `ret_stat` is zeroed if the file is missing. */
static int open_journal_or_wal(int dir, const char *database, size_t sidecar, struct stat *ret_stat,
                               uint8_t ret_header[static WAL_HEADER_SIZE])
{
        int fd = sqlitedb_open_sidecar(dir, database, sidecar, ret_stat);

        if (fd < 0) {
                *ret_stat = (struct stat){0};
                return fd;
        }
        int got = read_at(fd, ret_header, WAL_HEADER_SIZE, 0);
        if (got == 1 && (sidecar == SIDECAR_WAL ? is_wal_header(ret_header) : is_journal_header(ret_header)))
                return fd;
        close(fd);
        return got < 0 ? got : -ENOENT;
}

bool sqlitedb_has_log(int dir, const char *database, size_t suffix)
{
        uint8_t header[WAL_HEADER_SIZE];
        struct stat st;
        auto_close int fd =
                suffix <= SIDECAR_WAL ? open_journal_or_wal(dir, database, suffix, &st, header) : -ENOENT;

        return fd != -ENOENT;
}

bool sqlitedb_is_database(int dir, const char *name, int fd)
{
        uint8_t header[WAL_HEADER_SIZE];
        struct stat st, log;

        int got = read_at(fd, header, sizeof(file_magic), 0);
        if (got != 1) /* An unreadable file might be a database, so its log must be looked for. */
                return got < 0 && got != -EISDIR;
        if (memcmp(header, file_magic, sizeof(file_magic)) == 0)
                return true;
        /* An encrypted database, or one in its first transaction, has no header, so recognize it by its
         * journal or WAL. The log must have the same owner as the file; otherwise a user could change another
         * user's file by placing a log next to it. */
        if (fstat(fd, &st) == -1 || st.st_size % PAGE_SIZE_MIN != 0)
                return false;
        for (size_t sidecar = SIDECAR_JOURNAL; sidecar <= SIDECAR_WAL; sidecar++) {
                auto_close int own = open_journal_or_wal(dir, name, sidecar, &log, header);
                if (own >= 0)
                        return log.st_uid == st.st_uid;
        }
        return false;
}

uint32_t sqlitedb_page_size(int fd)
{
        uint8_t header[FILE_HEADER_SIZE];

        if (read_at(fd, header, sizeof(header), 0) != 1 ||
            memcmp(header, file_magic, sizeof(file_magic)) != 0)
                return 0;
        /* A stored value of 1 means 65536. */
        uint32_t size = (uint32_t)header[16] << 8 | (uint32_t)header[17] << 16;
        return is_valid_block_size(size, PAGE_SIZE_MIN) ? size : 0;
}

bool sqlitedb_is_truncated(int fd)
{
        uint8_t header[FILE_HEADER_SIZE];
        struct stat st;

        if (read_at(fd, header, sizeof(header), 0) != 1 || fstat(fd, &st) == -1)
                return false;
        bool count_is_valid = memcmp(header + 24, header + 92, 4) == 0;
        return count_is_valid &&
               (uint64_t)st.st_size < (uint64_t)load_be32(header + 28) * sqlitedb_page_size(fd);
}

/* Returns true if a commit is in progress in a database that has no valid journal (as with journal_mode
 * MEMORY or OFF). Only the exclusive lock reveals such a commit. With locking_mode EXCLUSIVE, however, the
 * lock is never released. In that mode each commit ends by clearing the journal, so a journal that is not
 * older than the database means that the commit has ended. So does a cleared journal that SQLite keeps open,
 * because a commit that shrinks the database truncates the file last. */
static bool is_committing(int dir, const char *name, int fd, const struct stat *file,
                          const struct stat *journal)
{
        struct flock lock = {
                .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = SHARED_LOCK_OFFSET, .l_len = 1};
        uint8_t header[FILE_HEADER_SIZE];

        if (fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type == F_UNLCK)
                return false;
        bool uses_wal = read_at(fd, header, sizeof(header), 0) == 1 &&
                        memcmp(header, file_magic, sizeof(file_magic)) == 0 && header[18] == 2;
        auto_close int log = sqlitedb_open_sidecar(dir, name, SIDECAR_JOURNAL, &(struct stat){0});
        return !uses_wal && (log < 0 || !content_has_writer(log)) &&
               (!journal->st_ino || item_timespec_ns(&journal->st_mtim) < item_timespec_ns(&file->st_mtim));
}

int sqlitedb_read_state(int dir, const char *name, int fd, struct sqlitedb *ret_db)
{
        struct sqlitedb *db = ret_db;

        *db = (struct sqlitedb){.log_fd = -1};
        if (fstat(fd, &db->file) == -1)
                return -errno;
        int log = open_journal_or_wal(dir, name, SIDECAR_JOURNAL, &db->log_file, db->header);
        struct stat journal = db->log_file;
        if (log >= 0) {
                db->log_fd = log;
                db->log_type = SQLITEDB_JOURNAL;
                db->committing = has_super_journal(db);
                return 0;
        }
        if (log == -ENOENT)
                log = open_journal_or_wal(dir, name, SIDECAR_WAL, &db->log_file, db->header);
        if (log >= 0) {
                db->log_fd = log;
                db->log_type = SQLITEDB_WAL;
                return 0;
        }
        db->log_file = (struct stat){0};
        db->committing = is_committing(dir, name, fd, &db->file, &journal);
        return log == -ENOENT ? 0 : log;
}

/* SQLite restarts or removes the log before it writes any database page that the log does not cover, so an
 * unchanged header is sufficient proof. */
bool sqlitedb_is_current(const struct sqlitedb *db, int fd)
{
        uint8_t header[WAL_HEADER_SIZE];
        struct stat st;

        if (db->log_type == SQLITEDB_NO_LOG)
                return fstat(fd, &st) == 0 && st.st_size == db->file.st_size &&
                       item_timespec_ns(&st.st_ctim) == item_timespec_ns(&db->file.st_ctim);
        return read_at(db->log_fd, header, sizeof(header), 0) == 1 &&
               memcmp(header, db->header, sizeof(header)) == 0 && fstat(db->log_fd, &st) == 0 &&
               st.st_nlink > 0;
}

int sqlitedb_apply_log(const struct sqlitedb *db, int fd, struct sqlitedb_copy *copy)
{
        int error = 0;

        if (db->log_type != SQLITEDB_NO_LOG)
                error = db->log_type == SQLITEDB_WAL ? apply_wal(db, copy) : apply_journal(db, copy);
        return error || sqlitedb_is_current(db, fd) ? error : -EAGAIN;
}

int64_t sqlitedb_mtime(const struct sqlitedb *db)
{
        int64_t file = item_timespec_ns(&db->file.st_mtim), log = item_timespec_ns(&db->log_file.st_mtim);

        return db->log_type == SQLITEDB_WAL && log > file ? log : file;
}

/* --- Sidecar files --- */

#define UNREADABLE_SIDECAR SQLITEDB_CLEARED_JOURNAL /* is neither published nor removed */

/* Classifies a -journal file. Until SQLite has flushed a journal to disk, the journal's magic number and
 * record count are zero. */
static enum sqlitedb_sidecar_type classify_journal(const uint8_t *start, size_t n)
{
        if (n < JOURNAL_HEADER_SIZE)
                return SQLITEDB_UNRELATED;
        if (is_journal_header(start) || (sparse_is_all_zero(start, 12) && has_valid_journal_sizes(start)))
                return SQLITEDB_SIDECAR;
        for (size_t sector = PAGE_SIZE_MIN;
             sector <= SECTOR_SIZE_MAX && sector <= n && sparse_is_all_zero(start, sector); sector *= 2) {
                uint32_t page = sector + 4 <= n ? load_be32(start + sector) : 0;
                if (sector == n || (page > 0 && page < PAGE_NUMBER_MAX))
                        return SQLITEDB_CLEARED_JOURNAL;
        }
        return SQLITEDB_UNRELATED;
}

/* Returns true if the file is SQLite's shared memory file (-shm). Besides a valid header, two signs are
 * accepted. One is SQLite's lock, which is taken before the header is written. The other is a file of only
 * zeros, which a power failure can leave because the file is never flushed to disk. */
static bool is_sqlite_shm_file(int fd, off_t size)
{
        struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = SHM_LOCK_OFFSET, .l_len = 1};
        uint32_t block[1024];

        if (fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK && lock.l_len == 1)
                return true;
        if (size % SHM_REGION_SIZE != 0 || read_at(fd, block, sizeof(block), 0) != 1)
                return false;
        if (block[0] == SHM_VERSION)
                return true;
        for (off_t at = 0; at < size; at += (off_t)sizeof(block))
                if (at >= ZEROED_SHM_SIZE_MAX || read_at(fd, block, sizeof(block), (uint64_t)at) != 1 ||
                    !sparse_is_all_zero((const uint8_t *)block, sizeof(block)))
                        return false;
        return true;
}

static enum sqlitedb_sidecar_type classify_sidecar_content(int fd, size_t sidecar, off_t size)
{
        uint8_t start[SECTOR_SIZE_MAX + 4];
        ssize_t n = pread(fd, start, sizeof(start), 0);

        if (n <= 0)
                return n == 0 ? SQLITEDB_SIDECAR : UNREADABLE_SIDECAR;
        if (sidecar == SIDECAR_JOURNAL)
                return classify_journal(start, (size_t)n);
        bool is = sidecar == SIDECAR_WAL ? n >= WAL_HEADER_SIZE && is_wal_header(start)
                                         : is_sqlite_shm_file(fd, size);
        return is ? SQLITEDB_SIDECAR : SQLITEDB_UNRELATED;
}

static enum sqlitedb_sidecar_type classify_sidecar_file(int dir, const char *name, size_t sidecar)
{
        struct stat st = {0};
        auto_close int fd = open_regular(dir, name, O_RDONLY, &st);

        if (fd < 0 && fd != -ENOENT)
                return UNREADABLE_SIDECAR;
        if (fd < 0)
                return !st.st_mode || S_ISREG(st.st_mode) ? SQLITEDB_ABSENT : SQLITEDB_UNRELATED;
        return classify_sidecar_content(fd, sidecar, st.st_size);
}

enum sqlitedb_sidecar_type sqlitedb_classify_sidecar(int dir, const char *name,
                                                     char ret_database[static ITEM_NAME_SIZE])
{
        const char *suffix = strrchr(name, '-');
        int sidecar = suffix ? text_index(suffix, sqlitedb_suffixes, SQLITEDB_SIDECAR_COUNT) : -1;
        struct stat st;

        if (sidecar < 0 || suffix == name)
                return SQLITEDB_UNRELATED;
        text_format(ret_database, ITEM_NAME_SIZE, "%.*s", (int)(suffix - name), name);
        auto_close int fd = open_regular(dir, ret_database, O_RDONLY, &st);
        bool is_database = fd < 0 ? fd != -ENOENT : sqlitedb_is_database(dir, ret_database, fd);
        return is_database ? classify_sidecar_file(dir, name, (size_t)sidecar) : SQLITEDB_UNRELATED;
}

/* --- Recovery --- */

static bool remove_sidecar(int dir, const char *database, size_t sidecar)
{
        char name[ITEM_NAME_SIZE];

        return !sqlitedb_sidecar_name(database, sidecar, name) ||
               classify_sidecar_file(dir, name, sidecar) != SQLITEDB_SIDECAR || unlinkat(dir, name, 0) == 0 ||
               errno == ENOENT;
}

/* Applies the journal or WAL, if there is one, to the database file and then removes that log. The database
 * is flushed to disk first, so that the recovery can be repeated after a crash. */
static bool merge_log_into_database(int dir, const char *name, int fd)
{
        struct sqlitedb db;
        bool done = sqlitedb_read_state(dir, name, fd, &db) == 0 && !db.committing;

        if (done && db.log_fd != -1)
                done = db.log_file.st_uid == db.file.st_uid && db.file.st_nlink == 1 &&
                       sqlitedb_apply_log(&db, fd, &(struct sqlitedb_copy){.fd = fd}) == 0 &&
                       apply_file_mtime(fd, sqlitedb_mtime(&db)) == 0 && fsync(fd) == 0 &&
                       remove_sidecar(dir, name, db.log_type == SQLITEDB_WAL ? SIDECAR_WAL : SIDECAR_JOURNAL);
        cleanup_close(&db.log_fd);
        return done;
}

bool sqlitedb_recover(int dir, const char *name)
{
        struct flock lock = {.l_type = F_WRLCK,
                             .l_whence = SEEK_SET,
                             .l_start = LOCK_RANGE_START,
                             .l_len = LOCK_RANGE_SIZE};
        struct stat st;
        auto_close int reader = open_regular(dir, name, O_RDONLY, &st);
        auto_close int fd =
                reader < 0 || content_has_writer(reader) ? -1 : open_regular(dir, name, O_RDWR, &st);
        bool done = fd >= 0 && sqlitedb_is_database(dir, name, fd) && fcntl(fd, F_OFD_SETLK, &lock) == 0;

        /* A database can have both a journal and a WAL. */
        for (size_t log = SIDECAR_JOURNAL; done && log <= SIDECAR_WAL; log++)
                done = merge_log_into_database(dir, name, fd);
        for (size_t i = 0; done && i < SQLITEDB_SIDECAR_COUNT; i++)
                done = remove_sidecar(dir, name, i);
        return done && fsync(dir) == 0;
}
