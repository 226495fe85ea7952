/* Hashes files for a scan, and decides whether a file can be read now or must be postponed because it is
 * changing (mirror rule M4). */
#include "mirror/scan/content.h"

#include "base/clock.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "mirror/backlog.h"
#include "mirror/fs/attributes.h"
#include "mirror/fs/sparse.h"
#include "mirror/integrity/cold.h"
#include "mirror/integrity/damage.h"
#include "mirror/mirror.h"
#include "mirror/primary/upload.h"
#include "mirror/scan/detect.h"
#include "mirror/snapshot/scan.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

/* The longest time in ns that one write() is assumed to take. A log may stay open for writing forever, so a
 * file whose last change is older than this counts as completely written. */
#define WRITE_DURATION_MAX_NS 60000000000LL
/* If reading a file that is open for writing takes more ns than this, scans skip the file for a while
 * (busy_files.h). */
#define SLOW_READ_NS 10000000LL
/* minimum size of a new file that is not read until its writer has finished, and of a file for which only
 * the appended part is hashed */
#define LARGE_FILE_BYTES     (1 << 20)
#define READAHEAD_BYTES      (1 << 17) /* bytes of readahead to request; the kernel continues from there */
#define HOLE_HASH_STEP_BYTES (1 << 30) /* maximum bytes of a hole to hash between checks of the stop flag */
/* Number of pairs of test writes in content_detect_fine_timestamps(). A clock tick may fall between the two
 * writes of one pair by chance, but not between those of every pair. */
#define TIMESTAMP_TEST_COUNT 100

/* --- Timestamp granularity of the file system --- */

/* True if the file system has fine-grained timestamps: two changes within one clock tick get different
 * timestamps, provided that a stat() came between them. */
static bool has_fine_timestamps;

/* Tests whether two writes in quick succession get different timestamps. Linux 6.13 and later provide such
 * fine-grained timestamps on most file systems. */
bool content_detect_fine_timestamps(int dir)
{
        auto_close int fd = openat(dir, ".", O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
        struct stat a, b;
        int passed = 0;

        while (fd != -1 && passed < TIMESTAMP_TEST_COUNT && write(fd, "x", 1) == 1 && fstat(fd, &a) == 0 &&
               write(fd, "x", 1) == 1 && fstat(fd, &b) == 0 &&
               item_timespec_ns(&a.st_ctim) != item_timespec_ns(&b.st_ctim))
                passed++;
        has_fine_timestamps = passed == TIMESTAMP_TEST_COUNT;
        return has_fine_timestamps;
}

static int64_t two_clock_ticks_ns(void)
{
        struct timespec tick;

        clock_getres(CLOCK_REALTIME_COARSE, &tick);
        return 2 * item_timespec_ns(&tick);
}

int64_t content_settle_time_ns(void)
{
        return has_fine_timestamps ? 0 : two_clock_ticks_ns();
}

static bool is_recently_changed(int64_t ctime)
{
        int64_t age = clock_now_ns(CLOCK_REALTIME_COARSE) - ctime, rest = two_clock_ticks_ns();

        return age < rest && age > -rest;
}

/* Adds the bytes from `at` to `size` to `l->hash`. `*ret_end` is less than `size` if the file has shrunk.
 * Returns 0, -ECANCELED if the scan was stopped, or another negative errno. */
static int hash_range(struct scan *l, int fd, uint64_t at, uint64_t size, uint64_t *ret_end)
{
        static thread_local uint8_t buffer[1 << 17];

        while (at < size) {
                ssize_t n = pread(fd, buffer, MIN(size - at, sizeof(buffer)), (off_t)at);
                if (n == -1 && errno == EINTR)
                        continue;
                if (n == -1)
                        return -errno;
                if (n == 0)
                        break;
                hash_add(l->hash, buffer, (size_t)n);
                at += (uint64_t)n;
                if (sparse_is_all_zero(buffer, (size_t)n)) {
                        uint64_t end = sparse_hole_end(fd, at, size),
                                 hole = MIN(end - at, HOLE_HASH_STEP_BYTES);
                        hash_add_zeros(l->hash, hole);
                        at += hole;
                }
                if (scan_is_stopped(l))
                        return -ECANCELED;
        }
        *ret_end = at;
        return 0;
}

static int hash_file(struct scan *l, int fd, uint64_t size, uint8_t hash[static MIRROR_HASH_SIZE],
                     uint64_t *ret_read)
{
        hash_begin(l->hash);
        int error = hash_range(l, fd, 0, size, ret_read);
        hash_end(l->hash, hash);
        return error;
}

int content_hash_range(struct scan *l, int fd, uint64_t from, uint64_t to)
{
        uint64_t end = 0;
        int error = hash_range(l, fd, from, to, &end);

        return error ? error : end == to ? 0 : -ESTALE;
}

int content_hash(struct scan *l, int fd, uint64_t size, uint8_t hash[static MIRROR_HASH_SIZE])
{
        uint64_t n = 0;
        int error = hash_file(l, fd, size, hash, &n);

        return error ? error : n == size ? 0 : -ESTALE;
}

/* --- Watching the writers with fanotify and /proc/PID/fdinfo --- */

#define WRITERS_MAX 256 /* maximum number of processes to examine */
/* maximum number of reads of the fanotify queue per check; a file that is written continuously never stops
 * producing events */
#define EVENT_READS_MAX 64

struct writer_pid_set {
        pid_t pid[WRITERS_MAX];
        size_t count;
        bool unknown;
};

int append_watch_start(int file)
{
        auto_close int fd =
                fanotify_init(FAN_CLASS_NOTIF | FAN_REPORT_FID | FAN_CLOEXEC | FAN_NONBLOCK, O_RDONLY);

        if (fd == -1 || fanotify_mark(fd, FAN_MARK_ADD, FAN_MODIFY | FAN_CLOSE_WRITE, file, nullptr) == 0)
                return take_fd(&fd);
        return -1;
}

static void add_writer_pid(struct writer_pid_set *w, const struct fanotify_event_metadata *e)
{
        w->unknown |= e->mask != FAN_MODIFY || e->pid <= 0 || w->count == WRITERS_MAX;
        for (size_t i = 0; i < w->count; i++)
                if (w->pid[i] == e->pid)
                        return;
        if (!w->unknown)
                w->pid[w->count++] = e->pid;
}

static void collect_writer_pids_from_events(int watch, struct writer_pid_set *w)
{
        struct fanotify_event_metadata e;
        char buffer[16384];

        for (int i = 0; i < EVENT_READS_MAX; i++) {
                ssize_t n = read(watch, buffer, sizeof(buffer));
                if (n <= 0) {
                        w->unknown |= n == 0 || errno != EAGAIN;
                        return;
                }
                for (size_t at = 0; at + sizeof(e) <= (size_t)n; at += e.event_len) {
                        memcpy(&e, buffer + at, sizeof(e));
                        add_writer_pid(w, &e);
                        if (e.event_len < sizeof(e))
                                break;
                }
        }
        w->unknown = true;
}

/* Returns true if the process has the inode open for writing, and only for appending. The function reads
 * /proc/PID/fdinfo, because a stat() of the process's other descriptors could hang on a network file
 * system. */
static bool is_append_only_writer(pid_t pid, uint64_t inode)
{
        auto_closedir DIR *descriptors = proc_open_descriptors(pid);
        bool appends = false, overwrites = false;

        for (struct proc_descriptor d; !overwrites && proc_next_descriptor(descriptors, &d);) {
                if (d.inode != inode || (d.flags & O_ACCMODE) == O_RDONLY)
                        continue;
                appends = true;
                overwrites = (d.flags & O_ACCMODE) != O_WRONLY || !(d.flags & O_APPEND);
        }
        return appends && !overwrites;
}

bool append_watch_is_append_only(int watch, int file)
{
        struct writer_pid_set w = {0};
        struct stat st;
        size_t examined = 0;

        w.unknown = fstat(file, &st) == -1;
        collect_writer_pids_from_events(watch, &w);
        /* is_append_only_writer() cannot see a descriptor that a process closes in the meantime. Closing it
         * causes an event, so read the events again after each round of checks. */
        while (!w.unknown && examined < w.count) {
                for (; !w.unknown && examined < w.count; examined++)
                        w.unknown = !is_append_only_writer(w.pid[examined], st.st_ino);
                collect_writer_pids_from_events(watch, &w);
        }
        return !w.unknown && w.count > 0;
}

/* --- Hashing growing files, such as logs, without rereading their old part (mirror rule M25) --- */

#define WATCHED_FILES_MAX 32 /* maximum number of watched files; each needs its own fanotify group */
/* a growing file is read completely after this many ms, to verify that its old part is unchanged */
#define FULL_READ_INTERVAL_MS 300000
/* number of bytes remembered from the end of a growing file, to detect that it was truncated and rewritten */
#define TAIL_SIZE 256

static struct watched_file {
        int watch_fd;
        dev_t device;
        uint64_t inode;
        uint8_t hash[MIRROR_HASH_SIZE]; /* hash of the content that was read last */
        /* the final bytes of the file at the last read; if they change, the file was truncated and
         * rewritten */
        uint8_t tail[TAIL_SIZE];
        int64_t full_read_ms; /* when the file was last read completely */
} watched_files[WATCHED_FILES_MAX];
static size_t watched_count;

static void unwatch_file(struct watched_file *g)
{
        close(g->watch_fd);
        *g = watched_files[--watched_count];
}

void growing_files_unwatch_all(void)
{
        while (watched_count > 0)
                unwatch_file(watched_files);
}

/* Returns the record for the file, and starts watching the file if necessary. Returns NULL if it cannot be
 * watched. */
static struct watched_file *find_or_watch_file(int file, const struct stat *st)
{
        int64_t now = mirror_now_ms();

        for (size_t i = watched_count; i-- > 0;)
                if (now - watched_files[i].full_read_ms > 2 * (int64_t)FULL_READ_INTERVAL_MS)
                        unwatch_file(&watched_files[i]);
        for (size_t i = 0; i < watched_count; i++)
                if (watched_files[i].device == st->st_dev && watched_files[i].inode == st->st_ino)
                        return &watched_files[i];
        int watch =
                watched_count < WATCHED_FILES_MAX && content_has_writer(file) ? append_watch_start(file) : -1;
        if (watch == -1)
                return nullptr;
        watched_files[watched_count] = (struct watched_file){
                .watch_fd = watch, .device = st->st_dev, .inode = st->st_ino, .full_read_ms = now};
        return &watched_files[watched_count++];
}

static bool read_tail(int file, uint64_t size, uint8_t ret_bytes[static TAIL_SIZE])
{
        return pread(file, ret_bytes, TAIL_SIZE, (off_t)(size - TAIL_SIZE)) == TAIL_SIZE;
}

static bool continue_hash(struct scan *l, int file, uint64_t from, uint64_t to,
                          uint8_t ret_hash[static MIRROR_HASH_SIZE])
{
        bool whole = content_hash_range(l, file, from, to) == 0;

        hash_end(l->hash, ret_hash);
        return whole;
}

/* Hashes only the appended part, continuing from the cached hash state. Sets `*ret_untouched` if no program
 * has written to the old part. Returns false if the whole file must be read. */
static bool hash_appended_part(struct scan *l, const struct scan_target *t, const struct watched_file *g,
                               const struct item *old, uint64_t size, bool *ret_untouched)
{
        uint8_t ending[TAIL_SIZE];
        bool hashed = !l->has_waiters && mirror_now_ms() - g->full_read_ms <= FULL_READ_INTERVAL_MS &&
                      hash_restore_state(l->hash, old->hash) &&
                      continue_hash(l, t->fd, old->size, size, t->item->hash);
        bool continues = memcmp(g->hash, old->hash, MIRROR_HASH_SIZE) == 0 &&
                         read_tail(t->fd, old->size, ending) && memcmp(ending, g->tail, TAIL_SIZE) == 0;

        /* Call append_watch_is_append_only() after reading, so that its answer covers the data just read.
         * Call it even if the whole file must be read anyway, because the call discards the old write events,
         * which must not affect the next check. */
        *ret_untouched = append_watch_is_append_only(g->watch_fd, t->fd) && continues;
        return *ret_untouched && hashed;
}

/* Records possible damage if the old part of a log has changed although the log was only appended to (mirror
 * rule M27). A write through a memory mapping could also explain the change. */
static void record_suspected_damage(struct scan *l, const struct scan_target *t,
                                    const struct manifest_row *old)
{
        struct damaged_file d = {.inode = old->inode,
                                 .mtime = old->item.mtime,
                                 .size = old->item.size,
                                 .kind = DAMAGE_AMBIGUOUS};

        memcpy(d.recorded, old->item.hash, MIRROR_HASH_SIZE);
        if (item_path_join(t->dir, old->name, d.path) && content_hash(l, t->fd, d.size, d.found) == 0 &&
            memcmp(d.found, d.recorded, MIRROR_HASH_SIZE) != 0)
                (void)damage_put(&d);
}

/* Hashes the whole file, and verifies that it has only grown. The old part must still have its recorded hash.
 * The new part must hash identically before and after the full read. */
static bool hash_whole_file(struct scan *l, const struct scan_target *t, const struct item *old,
                            uint64_t size)
{
        uint8_t before[MIRROR_HASH_SIZE], after[MIRROR_HASH_SIZE], beginning[MIRROR_HASH_SIZE];

        hash_begin(l->hash);
        if (!continue_hash(l, t->fd, old->size, size, before) ||
            content_hash(l, t->fd, old->size, beginning) < 0 ||
            memcmp(beginning, old->hash, MIRROR_HASH_SIZE) != 0 ||
            !continue_hash(l, t->fd, old->size, size, t->item->hash))
                return false;
        hash_save_state(l->hash, old->hash);
        hash_begin(l->hash);
        return continue_hash(l, t->fd, old->size, size, after) &&
               memcmp(before, after, MIRROR_HASH_SIZE) == 0;
}

/* Computes the hash of the first `st->st_size` bytes. Returns false if the file has changed in
 * other ways than by appending, or cannot be read. */
static bool growing_files_hash(struct scan *l, const struct scan_target *t, const struct stat *st)
{
        auto_row struct manifest_row row = {0};
        const struct item *old = &row.item;
        uint64_t size = (uint64_t)st->st_size;

        if (!l->timeline || st->st_nlink != 1 || !manifest_get(l->manifest, t->dir, t->name, &row) ||
            old->type != ITEM_FILE || row.inode != st->st_ino || old->size >= size || old->size < size / 2)
                return false;
        struct watched_file *g = find_or_watch_file(t->fd, st);
        uint8_t ending[TAIL_SIZE];
        bool known = read_tail(t->fd, size, ending), untouched = false;
        bool appended = known && g && hash_appended_part(l, t, g, old, size, &untouched);

        if (appended)
                hash_save_state(l->hash, old->hash);
        known = appended || (known && hash_whole_file(l, t, old, size));
        if (!known && untouched)
                record_suspected_damage(l, t, &row);
        if (g && !known)
                unwatch_file(g);
        if (!g || !known)
                return known;
        memcpy(g->hash, t->item->hash, MIRROR_HASH_SIZE);
        memcpy(g->tail, ending, TAIL_SIZE);
        if (!appended)
                g->full_read_ms = mirror_now_ms();
        return true;
}

/* --- Reading a file --- */

static void fill_item_from_stat(const struct stat *st, struct item *i)
{
        i->type = ITEM_FILE;
        i->mode = st->st_mode & 07777;
        i->uid = st->st_uid;
        i->gid = st->st_gid;
        i->size = (uint64_t)st->st_size;
        i->mtime = item_timespec_ns(&st->st_mtim);
}

/* Reads a file that keeps changing, up to its current size. The file is read twice, and both hashes must
 * match. This succeeds for a file that only grows. */
static enum content_result read_busy_file(struct scan *l, struct scan_target *t)
{
        uint8_t again[MIRROR_HASH_SIZE];
        int64_t began = clock_now_ns(CLOCK_MONOTONIC);
        struct stat st;
        uint64_t n = 0, m = 0;

        if (fstat(t->fd, &st) == -1)
                return CONTENT_ERROR;
        fill_item_from_stat(&st, t->item);
        bool unchanged = hash_file(l, t->fd, t->item->size, t->item->hash, &n) == 0 &&
                         hash_file(l, t->fd, t->item->size, again, &m) == 0 && n == m &&
                         memcmp(t->item->hash, again, MIRROR_HASH_SIZE) == 0;
        int64_t now = clock_now_ns(CLOCK_MONOTONIC);
        /* Make scans skip the file for a while even if the hashes differ. Otherwise a large file that is
         * rewritten in place would be read continuously. */
        busy_files_start_cooldown(l->busy_files, t->dir, t->name, now, now - began);
        if (!unchanged) {
                text_format(
                        l->skipped_text, sizeof(l->skipped_text),
                        "%s%s%s is modified again each time haven reads it, so haven cannot get a consistent copy yet. If this persists, exclude the file from the mirror",
                        t->dir, t->dir[0] ? "/" : "", t->name);
                return CONTENT_DEFERRED;
        }
        t->item->size = n;
        t->ctime = 0;
        return CONTENT_OK;
}

enum writer_state { WRITER_NONE, WRITER_PRESENT, WRITER_UNKNOWN };

/* Checks whether a process has the file open or mapped for writing. The function tries to take a read lease
 * (F_SETLEASE), which the kernel refuses in that case. Timestamps alone are not enough, because write() sets
 * the timestamp when it begins and can then run for a long time. A read during that time sees partly written
 * content, and no later timestamp reveals that. */
static enum writer_state detect_writer(int fd)
{
        if (fcntl(fd, F_SETLEASE, F_RDLCK) == -1)
                return errno == EAGAIN ? WRITER_PRESENT : WRITER_UNKNOWN;
        (void)fcntl(fd, F_SETLEASE, F_UNLCK);
        return WRITER_NONE;
}

bool content_has_writer(int fd)
{
        return detect_writer(fd) == WRITER_PRESENT;
}

/* Returns true if the hash of the file with the status `st` is already known. */
static bool reread_get_hash(const struct scan *l, const struct stat *st,
                            uint8_t ret_hash[static MIRROR_HASH_SIZE])
{
        const struct reread_progress *p = &l->reread.progress;

        memcpy(ret_hash, p->hash, MIRROR_HASH_SIZE);
        return p->hashed > 0 && p->hashed == (uint64_t)st->st_size && p->inode == st->st_ino &&
               p->ctime == item_timespec_ns(&st->st_ctim);
}

/* Reads a file that is expected not to change. `t->ctime` is 0 if a writer may still be active; closing the
 * file then causes a file event, and the file is read again.
 *
 * `t->st` has the inode that the name had a moment ago. If another file has taken the name since, the result is
 * CONTENT_DEFERRED. Otherwise the new file's content would be recorded for the old inode, which has moved
 * elsewhere and may have the same timestamp (mirror rule M5). */
static enum content_result read_stable_file(struct scan *l, struct scan_target *t)
{
        struct stat before, after;

        if (tree_stat(l->tree, t->fd, "", &before) == -1)
                return CONTENT_ERROR;
        if (before.st_ino != t->st.st_ino)
                return CONTENT_DEFERRED;
        /* Check for writers only after the stat. A write() that began before the stat has then either
         * finished, or its process still has the file open and is detected. */
        enum writer_state writer = detect_writer(t->fd);
        if (is_recently_changed(item_timespec_ns(&before.st_ctim)) &&
            (writer != WRITER_NONE || !has_fine_timestamps))
                return CONTENT_DEFERRED;
        /* Start writeback, so that the next write through a mapping updates the timestamp. */
        if (writer != WRITER_NONE)
                (void)sync_file_range(t->fd, 0, 0, SYNC_FILE_RANGE_WRITE);
        fill_item_from_stat(&before, t->item);
        bool written =
                writer == WRITER_PRESENT &&
                clock_now_ns(CLOCK_REALTIME) - item_timespec_ns(&before.st_ctim) < WRITE_DURATION_MAX_NS;
        uint64_t n = t->item->size;
        int error = reread_get_hash(l, &before, t->item->hash)
                            ? 0
                            : hash_file(l, t->fd, t->item->size, t->item->hash, &n);
        if (error && error != -ECANCELED) {
                errno = -error;
                return CONTENT_ERROR;
        }
        if (error || n != t->item->size || fstat(t->fd, &after) == -1 ||
            item_timespec_ns(&after.st_ctim) != item_timespec_ns(&before.st_ctim))
                return CONTENT_DEFERRED;
        t->ctime = written ? 0 : item_timespec_ns(&before.st_ctim);
        return CONTENT_OK;
}

/* Reads a file that has only grown, even while it is being written (mirror rule M25). Returns false if the
 * file must be read in the normal way. */
static bool read_appended_file(struct scan *l, struct scan_target *t)
{
        struct stat before, after;

        if (tree_stat(l->tree, t->fd, "", &before) == -1 || before.st_ino != t->st.st_ino ||
            before.st_size < LARGE_FILE_BYTES)
                return false;
        int64_t ctime = item_timespec_ns(&before.st_ctim);
        bool closed = detect_writer(t->fd) == WRITER_NONE,
             fresh = is_recently_changed(ctime) && (!closed || !has_fine_timestamps);
        if (fresh &&
            !busy_files_record_deferral(l->busy_files, t->dir, t->name, clock_now_ns(CLOCK_MONOTONIC), 0))
                /* The file has just changed. Postpone the read, because the writer may be about to finish. */
                return false;
        if (!growing_files_hash(l, t, &before))
                return false;
        fill_item_from_stat(&before, t->item);
        t->ctime = closed && !fresh && fstat(t->fd, &after) == 0 && item_timespec_ns(&after.st_ctim) == ctime
                           ? ctime
                           : 0;
        return true;
}

int content_open(int at, const char *name)
{
        int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, fd = openat(at, name, flags | O_NOATIME);

        /* O_NOATIME is refused for another user's file unless this process is root. */
        return fd == -1 && errno == EPERM ? openat(at, name, flags) : fd;
}

void content_readahead(int fd, const char *name)
{
        struct stat st;

        if (fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) == -1 || !S_ISREG(st.st_mode) || st.st_size == 0)
                return;
        auto_close int file = content_open(fd, name);
        if (file != -1)
                (void)posix_fadvise(file, 0, READAHEAD_BYTES, POSIX_FADV_WILLNEED);
}

bool content_starts_with(struct scan *l, int fd, const char *name, const struct item *with)
{
        auto_close int file = tree_open_entry(fd, name);
        uint8_t hash[MIRROR_HASH_SIZE];

        return file >= 0 && content_hash(l, file, with->size, hash) == 0 &&
               memcmp(hash, with->hash, MIRROR_HASH_SIZE) == 0;
}

enum content_result content_report_error(struct scan *l, const char *dir, const char *name)
{
        text_format(l->error_text, sizeof(l->error_text), "%s%s%s cannot be read: %s", dir, dir[0] ? "/" : "",
                    name, strerror(errno));
        backlog_set(BACKLOG_SCAN, dir, name, BACKLOG_FAILED, "cannot be read: %s", strerror(errno));
        return CONTENT_ERROR;
}

/* Reads a large file, which is postponed or hashed in slices if it is new (primary/upload.h). */
static enum content_result read_large_file(struct scan *l, struct scan_target *t)
{
        enum content_result r;
        struct stat st;

        if (!l->timeline || tree_stat(l->tree, t->fd, "", &st) == -1 || st.st_ino != t->st.st_ino ||
            !upload_read_file(l, t->fd, t->dir, t->name, &st, &r, t->item->hash))
                return read_stable_file(l, t);
        fill_item_from_stat(&st, t->item);
        t->ctime = item_timespec_ns(&st.st_ctim);
        return r;
}

enum content_result content_read_without_snapshot(struct scan *l, struct scan_target *t, int64_t size)
{
        int64_t now = clock_now_ns(CLOCK_MONOTONIC);
        bool is_small = size >= 0 && size < LARGE_FILE_BYTES;
        bool grown = !is_small && read_appended_file(l, t);
        enum content_result r = grown       ? CONTENT_OK
                                : !is_small ? read_large_file(l, t)
                                            : read_stable_file(l, t);
        int64_t took = clock_now_ns(CLOCK_MONOTONIC) - now;
        /* In a cooldown, the next write would count as lag instead of continuing the upload. */
        if (r == CONTENT_OK && t->ctime == 0 && (grown || took > SLOW_READ_NS) &&
            !busy_files_expects_data(l->busy_files, t->dir, t->name, now))
                busy_files_start_cooldown(l->busy_files, t->dir, t->name, now + took, took);
        else if (r == CONTENT_OK)
                busy_files_remove(l->busy_files, t->dir, t->name);
        else if (r == CONTENT_DEFERRED &&
                 busy_files_record_deferral(l->busy_files, t->dir, t->name, now, 0) && !scan_is_stopped(l))
                r = read_busy_file(l, t);
        return r;
}

enum content_result content_read_file(struct scan *l, struct scan_target *t)
{
        auto_close int file = content_open(t->dir_fd, t->name);
        int64_t now = clock_now_ns(CLOCK_MONOTONIC);

        if (file == -1)
                return errno == ENOENT || errno == ELOOP ? CONTENT_GONE
                                                         : content_report_error(l, t->dir, t->name);
        /* Only the primary skips the disk image of a running virtual machine. A replica reads the image, so
         * that local writes to it are detected and replaced by the primary's version. */
        if (l->timeline && detect_active_vm_image(file)) {
                busy_files_start_cooldown(l->busy_files, t->dir, t->name, now, 0);
                return CONTENT_ACTIVE_VM_IMAGE;
        }
        uint8_t old_part[MIRROR_HASH_SIZE];
        if (cold_is_old_part_untouched(l, file, t->old) &&
            content_hash(l, file, t->old->item.size, old_part) == 0)
                cold_check_hash(l, file, t->dir, t->old, old_part);
        t->fd = file;
        enum content_result r = snapshot_read_file_or_copy(l, t);
        if (r == CONTENT_OK && tree_get_xattrs(file, &t->item->extra, &t->item->extra_size) < 0)
                r = CONTENT_ERROR;
        if (r == CONTENT_OK && l->timeline)
                attributes_report_unreplicated_fd(file, t->dir, t->name);
        return r == CONTENT_ERROR ? content_report_error(l, t->dir, t->name) : r;
}

/* --- Changes of attributes ---
 *
 * Spreads the reading of files whose attributes have changed over many scans (mirror rule M42). A program can
 * write a file and restore its mtime, so the timestamps only decide which files can wait. */

#define SCAN_BUDGET_BYTES (16 << 20)  /* what one scan reads of such files */
#define FILE_COST_BYTES   (128 << 10) /* added for each file */
#define REPLICA_WAIT_MS   500         /* the longest time for which busy replicas suspend the work */
#define QUEUED_FILES_MAX  100000      /* of further files, only the directories are remembered */
#define RESTARTS_MAX      3           /* a file that changes more often is read at once */
#define SETTLE_NS         20000000    /* two ticks of the slowest timestamp clock (mirror rule M4) */

/* A write sets the mtime and the ctime to the same value. touch(1) sets the atime too. */
bool content_seems_written(const struct stat *st)
{
        int64_t mtime = item_timespec_ns(&st->st_mtim);

        return mtime == item_timespec_ns(&st->st_ctim) && mtime != item_timespec_ns(&st->st_atim);
}

static bool seems_unwritten(const struct manifest_row *old, const struct stat *st)
{
        return old->item.type == ITEM_FILE && S_ISREG(st->st_mode) && old->ctime != 0 &&
               old->inode == st->st_ino && old->item.size == (uint64_t)st->st_size &&
               !content_seems_written(st);
}

bool reread_postpone(struct scan *l, const struct scan_target *t)
{
        struct reread_queue *q = &l->reread;
        char path[ITEM_PATH_SIZE];

        if (!l->timeline || l->has_waiters || l->is_initial ||
            item_timespec_ns(&t->st.st_ctim) < l->promoted_ns || !seems_unwritten(t->old, &t->st) ||
            !item_path_join(t->dir, t->name, path))
                return false;
        /* A replica links a new name only if the old one is published with it. Further names cost no reading. */
        if (t->old->item.hard_link_id ? t->old->item.size <= FILE_COST_BYTES : t->st.st_nlink > 1)
                return false;
        if (q->current && strcmp(q->current, t->dir) == 0 &&
            strcmp(path_set_entry_name(q->current), t->name) == 0)
                return !q->is_due;
        if (q->spent + t->old->item.size + FILE_COST_BYTES <= SCAN_BUDGET_BYTES / 2) {
                q->spent += t->old->item.size + FILE_COST_BYTES;
                return false;
        }
        int64_t since = busy_files_get_change_time(l->busy_files, path, l->changes_since_ms);
        q->since_ms = since < reread_oldest_change(l) ? since : q->since_ms;
        if (q->files.count < QUEUED_FILES_MAX || q->is_due)
                path_set_add_name(&q->files, t->dir, t->name);
        else
                path_set_add_dir(&q->dirs, t->dir);
        return !q->files.needs_full_scan && !q->dirs.needs_full_scan;
}

void reread_renew_budget(struct scan *l, bool replicas_are_busy)
{
        int64_t now = clock_now_ms(CLOCK_MONOTONIC);

        if (replicas_are_busy && now - l->reread.renewed_ms < REPLICA_WAIT_MS)
                return;
        l->reread.spent = 0;
        l->reread.renewed_ms = now;
}

int64_t reread_oldest_change(const struct scan *l)
{
        const struct reread_queue *q = &l->reread;

        return q->current || q->files.count > 0 || q->dirs.count > 0 ? q->since_ms : INT64_MAX;
}

/* Continues to hash the open file. Returns false if a later scan must continue. */
static bool hash_slice(struct scan *l, int fd, const struct manifest_row *old)
{
        struct reread_queue *q = &l->reread;
        struct reread_progress *p = &q->progress;
        struct stat st;

        if (tree_stat(l->tree, fd, "", &st) == -1 || !seems_unwritten(old, &st))
                return true;
        int64_t ctime = item_timespec_ns(&st.st_ctim);
        if (p->ctime != ctime || p->inode != st.st_ino)
                *p = (struct reread_progress){.inode = st.st_ino, .ctime = ctime, .starts = p->starts + 1};
        if (ctime == old->ctime || p->starts > RESTARTS_MAX)
                return true;
        if (llabs(clock_now_ns(CLOCK_REALTIME) - ctime) < SETTLE_NS)
                return false;
        if (content_has_writer(fd))
                return true;
        if (st.st_nlink == 1 && old->item.mtime == item_timespec_ns(&st.st_mtim) &&
            damage_filter_is_unwritten(l, fd, old->item.hard_link_id != 0)) {
                memcpy(p->hash, old->item.hash, MIRROR_HASH_SIZE);
                p->hashed = old->item.size;
                return true;
        }
        if (p->hashed == 0 || !hash_restore_state(l->hash, p->hash)) {
                p->hashed = 0;
                p->is_cold = cold_is_old_part_untouched(l, fd, old);
                hash_begin(l->hash);
        }
        uint64_t left = old->item.size - p->hashed, n = left < SCAN_BUDGET_BYTES ? left : SCAN_BUDGET_BYTES;
        if (content_hash_range(l, fd, p->hashed, p->hashed + n) < 0)
                return true;
        if (n < left)
                hash_save_state(l->hash, p->hash);
        hash_end(l->hash, p->hash);
        p->hashed += n;
        q->spent += n;
        if (n == left && p->is_cold)
                cold_check_hash(l, fd, q->current, old, p->hash);
        return n == left;
}

/* Returns true if the scan can now examine `l->reread.current`. That scan also reports any error. */
static bool prepare_current(struct scan *l)
{
        const char *dir = l->reread.current, *name = path_set_entry_name(dir);
        auto_row struct manifest_row old = {0};

        if (l->has_waiters || !manifest_get(l->manifest, dir, name, &old) || old.item.size <= FILE_COST_BYTES)
                return true;
        auto_close int at = tree_open_directory(l->tree, dir);
        auto_close int fd = openat(at, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOATIME | O_CLOEXEC);
        return fd == -1 || hash_slice(l, fd, &old);
}

char *reread_next(struct scan *l)
{
        struct reread_queue *q = &l->reread;

        if (q->is_due || !q->current) {
                free(q->current);
                q->current = path_set_pop(q->files.count > 0 ? &q->files : &q->dirs);
                q->progress = (struct reread_progress){0};
        }
        q->is_due = q->current && (l->has_waiters || q->spent < SCAN_BUDGET_BYTES) && prepare_current(l);
        q->spent += q->is_due ? FILE_COST_BYTES : 0;
        if (!q->current)
                reread_end(l);
        else if (!q->is_due) /* Make another scan follow. */
                path_set_add_name(&l->rescan_paths, q->current, path_set_entry_name(q->current));
        return q->is_due ? q->current : nullptr;
}

void reread_end(struct scan *l)
{
        struct reread_queue *q = &l->reread;

        path_set_move(&q->files, &l->rescan_paths);
        path_set_move(&q->dirs, &l->rescan_paths);
        free(q->current);
        q->current = nullptr;
}
