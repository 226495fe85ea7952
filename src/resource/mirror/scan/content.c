/* Hashes files for a scan, and decides whether a file can be read now or must be postponed because it is
 * changing (M4). */
#include "resource/mirror/scan/content.h"

#include "base/clock.h"
#include "base/text.h"
#include "resource/mirror/fs/attributes.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/scan/detect.h"
#include "resource/mirror/scan/growing_files.h"
#include "resource/mirror/fs/sparse.h"
#include "resource/mirror/snapshot/scan.h"
#include "resource/mirror/primary/upload.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* The longest time in ns that one write() is assumed to take. A log may stay open for writing forever, so a
 * file whose last change is older than this counts as completely written. */
#define LONGEST 60000000000LL
/* If reading a file that is open for writing takes more ns than this, scans skip the file for a while
 * (busy_files.h). */
#define LARGE   10000000LL
#define WORTH   (1 << 20) /* minimum size of a new file that is not read until its writer has finished */
#define FETCHED (1 << 17) /* bytes of readahead to request; the kernel continues from there */
#define HOLE    (1 << 30) /* maximum bytes of a hole to hash between checks of the stop flag */
/* Number of pairs of test writes in content_learn(). A clock tick may fall between the two writes of one pair
 * by chance, but not between those of every pair. */
#define TRIES 100

/* --- Timestamp granularity of the file system --- */

/* True if the file system has fine-grained timestamps: two changes within one clock tick get different
 * timestamps, provided that a stat() came between them. */
static bool tells_apart;

/* Linux 6.13 and later provide fine-grained timestamps on most file systems. */
bool content_learn(int dir)
{
        int fd = openat(dir, ".", O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
        struct stat a, b;
        int told = 0;

        while (fd != -1 && told < TRIES && write(fd, "x", 1) == 1 && fstat(fd, &a) == 0 &&
               write(fd, "x", 1) == 1 && fstat(fd, &b) == 0 && item_time(&a.st_ctim) != item_time(&b.st_ctim))
                told++;
        if (fd != -1)
                close(fd);
        tells_apart = told == TRIES;
        return tells_apart;
}

static int64_t two_ticks(void)
{
        struct timespec tick;

        clock_getres(CLOCK_REALTIME_COARSE, &tick);
        return 2 * item_time(&tick);
}

int64_t content_rest(void)
{
        return tells_apart ? 0 : two_ticks();
}

static bool is_fresh(int64_t ctime)
{
        int64_t age = clock_now_ns(CLOCK_REALTIME_COARSE) - ctime, rest = two_ticks();

        return age < rest && age > -rest;
}

/* Adds the bytes from `at` to `size` to `l->hash`. `*ret_end` is less than `size` if the file has shrunk.
 * Returns 0, -ECANCELED if the scan was stopped, or another negative errno. */
static int hash_from(struct look *l, int fd, uint64_t at, uint64_t size, uint64_t *ret_end)
{
        static _Thread_local uint8_t buffer[1 << 17];

        while (at < size) {
                size_t want = size - at < sizeof(buffer) ? (size_t)(size - at) : sizeof(buffer);
                ssize_t n = pread(fd, buffer, want, (off_t)at);
                if (n == -1 && errno == EINTR)
                        continue;
                if (n == -1)
                        return -errno;
                if (n == 0)
                        break;
                hash_add(l->hash, buffer, (size_t)n);
                at += (uint64_t)n;
                if (is_zero(buffer, (size_t)n)) {
                        uint64_t hole = hole_end(fd, at, size) - at;
                        hole = hole < HOLE ? hole : HOLE;
                        hash_add_zeros(l->hash, hole);
                        at += hole;
                }
                if (l->stop && atomic_load(l->stop))
                        return -ECANCELED;
        }
        *ret_end = at;
        return 0;
}

static int hash_file(struct look *l, int fd, uint64_t size, uint8_t hash[static MIRROR_HASH],
                     uint64_t *ret_read)
{
        hash_begin(l->hash);
        int error = hash_from(l, fd, 0, size, ret_read);
        hash_end(l->hash, hash);
        return error;
}

int content_hash_more(struct look *l, int fd, uint64_t from, uint64_t to)
{
        uint64_t end = 0;
        int error = hash_from(l, fd, from, to, &end);

        return error ? error : end == to ? 0 : -ESTALE;
}

int content_hash(struct look *l, int fd, uint64_t size, uint8_t hash[static MIRROR_HASH])
{
        uint64_t n = 0;
        int error = hash_file(l, fd, size, hash, &n);

        return error ? error : n == size ? 0 : -ESTALE;
}

static void take(const struct stat *st, struct item *i)
{
        i->kind = ITEM_FILE;
        i->mode = st->st_mode & 07777;
        i->uid = st->st_uid;
        i->gid = st->st_gid;
        i->size = (uint64_t)st->st_size;
        i->mtime = item_time(&st->st_mtim);
}

/* Reads a file that keeps changing, up to its current size. The file is read twice, and both hashes must
 * match. This succeeds for a file that only grows. */
static enum content_read read_busy(struct look *l, int fd, const char *dir, const char *name, struct item *i,
                                   int64_t *ret_ctime)
{
        uint8_t again[MIRROR_HASH];
        int64_t began = clock_now_ns(CLOCK_MONOTONIC);
        struct stat st;
        uint64_t n = 0, m = 0;

        if (fstat(fd, &st) == -1)
                return CONTENT_ERROR;
        take(&st, i);
        bool alike = hash_file(l, fd, i->size, i->hash, &n) == 0 &&
                     hash_file(l, fd, i->size, again, &m) == 0 && n == m &&
                     memcmp(i->hash, again, MIRROR_HASH) == 0;
        int64_t now = clock_now_ns(CLOCK_MONOTONIC);
        /* Make scans skip the file for a while even if the hashes differ. Otherwise a large file that is
         * rewritten in place would be read continuously. */
        busy_took(l->busy, dir, name, now, now - began);
        if (!alike) {
                text_format(
                        l->left, sizeof(l->left),
                        "%s%s%s is modified again each time haven reads it, so haven cannot get a consistent copy yet. If this persists, exclude the file from the mirror",
                        dir, dir[0] ? "/" : "", name);
                return CONTENT_LATER;
        }
        i->size = n;
        *ret_ctime = 0;
        return CONTENT_READ;
}

enum who_writes { WRITER_NONE, WRITER_THERE, WRITER_UNKNOWN };

/* Checks whether a process has the file open or mapped for writing. The function tries to take a read lease
 * (F_SETLEASE), which the kernel refuses in that case. Timestamps alone are not enough, because write() sets
 * the timestamp when it begins and can then run for a long time. A read during that time sees partly written
 * content, and no later timestamp reveals that. */
static enum who_writes find_writer(int fd)
{
        if (fcntl(fd, F_SETLEASE, F_RDLCK) == -1)
                return errno == EAGAIN ? WRITER_THERE : WRITER_UNKNOWN;
        (void)fcntl(fd, F_SETLEASE, F_UNLCK);
        return WRITER_NONE;
}

bool content_is_written(int fd)
{
        return find_writer(fd) == WRITER_THERE;
}

/* Reads a file that is expected not to change. `*ret_ctime` is 0 if a writer may still be active; closing the
 * file then causes a file event, and the file is read again.
 *
 * `seen` is the inode that the name had a moment ago. If another file has taken the name since, the result is
 * CONTENT_LATER. Otherwise the new file's content would be recorded for the old inode, which has moved
 * elsewhere and may have the same timestamp (M5). */
static enum content_read read_calm(struct look *l, int fd, uint64_t seen, struct item *i, int64_t *ret_ctime)
{
        struct stat before, after;
        uint64_t n = 0;

        if (tree_stat(l->tree, fd, "", &before) == -1)
                return CONTENT_ERROR;
        if (before.st_ino != seen)
                return CONTENT_LATER;
        enum who_writes writer =
                /* This must follow the stat: a write() that had begun by then has either finished or still
                 * holds the file open. */
                find_writer(fd);
        if (is_fresh(item_time(&before.st_ctim)) && (writer != WRITER_NONE || !tells_apart))
                return CONTENT_LATER;
        /* Start writeback, so that the next write through a mapping updates the timestamp. */
        if (writer != WRITER_NONE)
                (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
        take(&before, i);
        bool written =
                writer == WRITER_THERE && clock_now_ns(CLOCK_REALTIME) - item_time(&before.st_ctim) < LONGEST;
        int error = hash_file(l, fd, i->size, i->hash, &n);
        if (error && error != -ECANCELED) {
                errno = -error;
                return CONTENT_ERROR;
        }
        if (error || n != i->size || fstat(fd, &after) == -1 ||
            item_time(&after.st_ctim) != item_time(&before.st_ctim))
                return CONTENT_LATER;
        *ret_ctime = written ? 0 : item_time(&before.st_ctim);
        return CONTENT_READ;
}

/* Reads a file that has only grown, even while it is being written (M25). Returns false if the file must be
 * read in the normal way. */
static bool read_grown(struct look *l, int fd, const char *dir, const char *name, uint64_t seen,
                       struct item *i, int64_t *ret_ctime)
{
        struct stat before, after;

        if (tree_stat(l->tree, fd, "", &before) == -1 || before.st_ino != seen || before.st_size < WORTH)
                return false;
        int64_t ctime = item_time(&before.st_ctim);
        bool closed = find_writer(fd) == WRITER_NONE, fresh = is_fresh(ctime) && (!closed || !tells_apart);
        if (fresh && !busy_note(l->busy, dir, name, clock_now_ns(CLOCK_MONOTONIC), 0))
                return false; /* The writer may be about to finish. */
        if (!growth_read(l, fd, dir, name, &before, i->hash))
                return false;
        take(&before, i);
        *ret_ctime =
                closed && !fresh && fstat(fd, &after) == 0 && item_time(&after.st_ctim) == ctime ? ctime : 0;
        return true;
}

void content_fetch(int fd, const char *name)
{
        struct stat st;

        if (fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) == -1 || !S_ISREG(st.st_mode) || st.st_size == 0)
                return;
        int file = openat(fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOATIME | O_CLOEXEC);
        if (file == -1)
                return;
        (void)posix_fadvise(file, 0, FETCHED, POSIX_FADV_WILLNEED);
        close(file);
}

bool content_begins(struct look *l, int fd, const char *name, const struct item *with)
{
        int file = openat(fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        uint8_t hash[MIRROR_HASH];
        uint64_t n = 0;
        bool begins = file != -1 && hash_file(l, file, with->size, hash, &n) == 0 && n == with->size &&
                      memcmp(hash, with->hash, MIRROR_HASH) == 0;

        if (file != -1)
                close(file);
        return begins;
}

static enum content_read failed(struct look *l, const char *dir, const char *name)
{
        text_format(l->why, sizeof(l->why), "%s%s%s cannot be read: %s", dir, dir[0] ? "/" : "", name,
                    strerror(errno));
        backlog_set(BACKLOG_SCAN, dir, name, BACKLOG_FAILED, "cannot be read: %s", strerror(errno));
        return CONTENT_ERROR;
}

static bool note_any(void *user, const struct content *c)
{
        *(bool *)user = true;
        return false;
}

/* Returns the file's size if it is a large new file, which should be published only once its writer has
 * finished. Returns 0 if there is no reason to wait: the file is small, or has at most doubled in size since
 * it was published, like a log. Also returns 0 if waiting would hold up other work: the replicas are waiting
 * for this scan (M8), or some content has vanished from its old name and may have been moved to this one
 * (M6). */
static uint64_t size_of_new(struct look *l, int fd, const char *dir, const char *name)
{
        bool awaited = l->awaited;
        struct stat st;
        struct row r;
        uint64_t told = 0;

        if (fstat(fd, &st) == -1 || st.st_size < WORTH)
                return 0;
        manifest_content(l->manifest, CONTENT_LEFT, note_any, &awaited);
        if (awaited)
                return 0;
        if (manifest_get(l->manifest, dir, name, &r)) {
                told = r.is.size;
                row_done(&r);
        }
        uint64_t size = (uint64_t)st.st_size;
        return told <= size && told >= size / 2 ? 0 : size;
}

/* Returns true if a large new file is still being written, so that its partial content should not be
 * published yet. A primary offers such a file for prefetching. */
static bool is_half(struct look *l, int fd, const char *dir, const char *name, int64_t now)
{
        uint64_t size = size_of_new(l, fd, dir, name);

        if (size < WORTH || !content_is_written(fd) || busy_note(l->busy, dir, name, now, size))
                return false;
        if (l->line)
                upload_note(dir, name, size);
        return true;
}

enum content_read content_in_place(struct look *l, int file, const char *dir, const char *name, uint64_t seen,
                                   int64_t size, struct item *ret_item, int64_t *ret_ctime)
{
        int64_t now = clock_now_ns(CLOCK_MONOTONIC);
        bool is_small = size >= 0 && size < WORTH;
        bool grown = !is_small && read_grown(l, file, dir, name, seen, ret_item, ret_ctime);
        enum content_read r = grown ? CONTENT_READ
                              : !is_small && is_half(l, file, dir, name, now)
                                      ? CONTENT_PARTIAL
                                      : read_calm(l, file, seen, ret_item, ret_ctime);
        int64_t took = clock_now_ns(CLOCK_MONOTONIC) - now;
        if (r == CONTENT_READ && *ret_ctime == 0 && (grown || took > LARGE))
                busy_took(l->busy, dir, name, now + took, took);
        else if (r == CONTENT_READ)
                busy_calm(l->busy, dir, name);
        else if (r == CONTENT_LATER && busy_note(l->busy, dir, name, now, size_of_new(l, file, dir, name)) &&
                 !(l->stop && atomic_load(l->stop)))
                r = read_busy(l, file, dir, name, ret_item, ret_ctime);
        return r;
}

enum content_read content_of(struct look *l, int fd, const char *dir, const char *name, uint64_t seen,
                             struct item *ret_item, int64_t *ret_ctime)
{
        int file = openat(fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOATIME | O_CLOEXEC);
        int64_t now = clock_now_ns(CLOCK_MONOTONIC);

        /* O_NOATIME is refused for another user's file unless this process is root. */
        if (file == -1 && errno == EPERM)
                file = openat(fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        if (file == -1)
                return errno == ENOENT || errno == ELOOP ? CONTENT_GONE : failed(l, dir, name);
        /* Only the primary skips the disk image of a running virtual machine. A replica reads the image, so
         * that local writes to it are detected and replaced by the primary's version. */
        if (l->line && foreign_is_run(file)) {
                busy_took(l->busy, dir, name, now, 0);
                close(file);
                return CONTENT_FOREIGN;
        }
        struct snapshot_target target = {.dir_fd = fd, .fd = file, .dir = dir, .name = name, .seen = seen};
        enum content_read r = snapshot_read(l, &target, ret_item, ret_ctime);
        if (r == CONTENT_READ && tree_extra(file, &ret_item->extra, &ret_item->extra_size) < 0)
                r = CONTENT_ERROR;
        if (r == CONTENT_READ && l->line)
                attributes_report_open(file, dir, name);
        if (r == CONTENT_ERROR)
                failed(l, dir, name);
        close(file);
        return r;
}
