/* Updates the snapshots of a large SQLite database page by page (mirror rule M41).
 *
 * Two copies alternate: the replicas fetch from one while the other becomes the next snapshot. The hash comes
 * from a summary in memory (manifest/hash.h), which also shows whether a page differs from the copy. */
#include "mirror/snapshot/snapshot.h"

#include "base/io.h"
#include "mirror/mirror.h"

#include <errno.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define DATABASE_SIZE_MIN (2 << 20)    /* a smaller database is simply read again */
#define TRACKERS_MAX      32           /* each needs its own fanotify group */
#define TRACKED_BYTES_MAX (4ULL << 30) /* of all databases; the summaries take 1/16 of that in memory */
#define RUN_BYTES         (1 << 17)    /* maximum size of one read */

struct page_tracker {
        struct commit_watch *commits;
        struct hasher *hasher;
        uint64_t inode, dir_inode;
        struct sqlitedb_pages stale; /* the pages in which the database may differ from the copy */
        /* the copy that is being updated; its `written` pages are not in `summary` yet */
        struct sqlitedb_copy copy;
        struct hash_summary *summary;
        struct page_history history;
        bool updating;         /* `copy` is unfinished, and will be passed again */
        bool needs_comparison; /* all pages may differ */
        int64_t compared_ms;   /* when all pages were last compared */
};

static size_t tracker_count;
static uint64_t tracked_bytes;

static uint64_t inode_of(int fd)
{
        struct stat st;

        return fstat(fd, &st) == 0 ? st.st_ino : 0;
}

/* Tracking is optional, so it leaves room for the database to double. */
static bool has_space(int fd, uint64_t size, unsigned copies)
{
        struct statvfs disk;

        return fstatvfs(fd, &disk) == 0 && (uint64_t)disk.f_bavail * disk.f_frsize / (copies + 1) >= size;
}

bool page_tracker_is_possible(int fd, uint64_t size)
{
        return size >= DATABASE_SIZE_MIN && has_space(fd, size, 2) && tracker_count < TRACKERS_MAX &&
               tracked_bytes + size <= TRACKED_BYTES_MAX && sqlitedb_page_size(fd) >= HASH_SEGMENT_SIZE &&
               size % sqlitedb_page_size(fd) == 0;
}

struct page_tracker *page_tracker_new(const struct snapshot_job *job, struct hasher *hasher)
{
        struct page_tracker *t = malloc(sizeof(*t));

        if (!t)
                return nullptr;
        *t = (struct page_tracker){.hasher = hasher,
                                   .inode = inode_of(job->fd),
                                   .dir_inode = inode_of(job->dir),
                                   .history.page_size = sqlitedb_page_size(job->fd),
                                   .needs_comparison = true};
        if (t->history.page_size >= HASH_SEGMENT_SIZE)
                t->commits = commit_watch_new(job->dir, job->name, &t->stale);
        if (!t->commits) {
                free(t);
                return nullptr;
        }
        tracker_count++;
        return t;
}

void page_tracker_end(struct page_tracker **tracker)
{
        struct page_tracker *t = *tracker;

        if (!t)
                return;
        tracker_count--;
        tracked_bytes -= (uint64_t)t->stale.count * t->history.page_size;
        commit_watch_free(t->commits);
        free(t->stale.marked);
        free(t->copy.written.marked);
        free(t->summary);
        free(t->history.changed_in);
        free(t);
        *tracker = nullptr;
}

bool page_tracker_matches(const struct page_tracker *t, int dir, int fd)
{
        return t->inode == inode_of(fd) && t->dir_inode == inode_of(dir) &&
               t->history.page_size == sqlitedb_page_size(fd);
}

void page_tracker_read_events(struct page_tracker *t)
{
        commit_watch_read_events(t->commits);
}

/* Resizes an array, and fills new elements with the byte `fill`. Returns the old array after a failure. */
static void *resize_array(void *array, size_t old, size_t new, size_t element, int fill, int *error)
{
        char *resized = realloc(array, new * element);

        if (!resized) {
                *error = -ENOMEM;
                return array;
        }
        if (new > old)
                memset(resized + old * element, fill, (new - old) * element);
        return resized;
}

/* Sets the size of the copy and of the tables. New pages count as written. */
static int resize(struct page_tracker *t, uint64_t size)
{
        size_t page_size = t->history.page_size, old = t->stale.count, new = (size_t)(size / page_size);
        uint64_t total = tracked_bytes - (uint64_t)old * page_size + size;

        if (new == 0 || size % page_size != 0 || total > TRACKED_BYTES_MAX)
                return -ENOTSUP;
        int error = ftruncate(t->copy.fd, (off_t)size) == -1 ? -errno : 0;
        t->stale.marked = resize_array(t->stale.marked, old, new, sizeof(bool), false, &error);
        t->copy.written.marked = resize_array(t->copy.written.marked, old, new, sizeof(bool), true, &error);
        t->history.changed_in = resize_array(t->history.changed_in, old, new, sizeof(uint32_t), 0, &error);
        t->summary = resize_array(t->summary, old, new, page_size / HASH_SEGMENT_SIZE * sizeof(*t->summary),
                                  0, &error);
        t->stale.count = t->copy.written.count = (uint32_t)new;
        tracked_bytes = total;
        return error;
}

int page_tracker_begin(struct page_tracker *t, int copy, bool is_new, const struct snapshot *current)
{
        static thread_local uint8_t page[SQLITEDB_PAGE_SIZE_MAX];
        const struct page_history *h = &t->history;
        /* Otherwise the copy is the snapshot before `current`. */
        bool is_unrelated = is_new || h->generation < 2;
        int error = 0;

        if (t->updating)
                return is_new ? -ENOTSUP : 0;
        t->updating = true;
        t->copy.fd = copy;
        if (is_unrelated && ftruncate(copy, 0) == -1)
                return -errno;
        if (h->generation == 0 || (is_unrelated && ioctl(copy, FICLONE, current->fd) == 0))
                return 0;
        if (is_unrelated && !has_space(copy, current->size, 1))
                return -ENOSPC;
        for (uint64_t i = 0; i < t->stale.count && !error; i++)
                if (is_unrelated || h->changed_in[i] == h->generation) {
                        error = io_pread_all(current->fd, page, h->page_size, i * h->page_size);
                        error = error ? error : io_pwrite_all(copy, page, h->page_size, i * h->page_size);
                }
        return error ? error : resize(t, current->size);
}

/* Summarizes `count` pages of `from`, which is the database or the copy. Copies those that differ. */
static int read_run(struct page_tracker *t, int from, size_t first, size_t count)
{
        static thread_local uint8_t bytes[RUN_BYTES];
        size_t size = t->history.page_size, segments = size / HASH_SEGMENT_SIZE;
        int error = io_pread_all(from, bytes, count * size, (uint64_t)first * size);

        for (size_t i = first; i < first + count && !error; i++) {
                const uint8_t *page = bytes + (i - first) * size;
                bool differs = hash_summarize(t->hasher, page, segments, t->summary + i * segments);
                if (differs)
                        t->history.changed_in[i] = t->history.generation + 1;
                if (from != t->copy.fd && (differs || t->copy.written.marked[i]))
                        error = io_pwrite_all(t->copy.fd, page, size, (uint64_t)i * size);
                t->copy.written.marked[i] = false;
        }
        return error == -ENODATA ? -EAGAIN : error;
}

static bool needs_reading(const struct page_tracker *t, int from, size_t i)
{
        return i < t->stale.count && (t->copy.written.marked[i] ||
                                      (from != t->copy.fd && (t->needs_comparison || t->stale.marked[i])));
}

/* If `unchanged` is not NULL, returns -EAGAIN as soon as the database has left that state. */
static int read_pages(const struct snapshot_job *job, int from, const struct sqlitedb *unchanged)
{
        struct page_tracker *t = job->pages;
        int error = 0;

        for (size_t i = 0, n; i < t->stale.count && !error; i += n ? n : 1) {
                for (n = 0; n < RUN_BYTES / t->history.page_size && needs_reading(t, from, i + n);)
                        n++;
                if (n == 0)
                        continue;
                if ((job->stop && atomic_load(job->stop)) ||
                    (unchanged && !sqlitedb_is_current(unchanged, from)))
                        return -EAGAIN;
                error = read_run(t, from, i, n);
        }
        return error;
}

/* Makes the copy equal to the database file. A first comparison of all pages continues despite commits,
 * because the next attempt can usually correct their pages. */
static int copy_database_file(const struct snapshot_job *job, const struct sqlitedb *db, bool is_retry)
{
        struct page_tracker *t = job->pages;
        int error = resize(t, (uint64_t)db->file.st_size);

        t->copy.wal = (struct sqlitedb_wal_position){0};
        if (!error && t->needs_comparison && ioctl(t->copy.fd, FICLONE, job->fd) == 0)
                memset(t->copy.written.marked, true, t->copy.written.count);
        else if (!error)
                error = read_pages(job, job->fd, is_retry && t->history.generation > 0 ? db : nullptr);
        if (!error && t->needs_comparison) {
                t->needs_comparison = false;
                t->compared_ms = mirror_now_ms();
        }
        return error;
}

int page_tracker_copy(const struct snapshot_job *job, const struct sqlitedb *db, bool is_retry)
{
        struct page_tracker *t = job->pages;
        enum commit_coverage coverage = commit_watch_check(t->commits, job->dir, job->fd, db);

        /* The check must not have consumed commits that are newer than `db`. */
        if ((db->log_type == SQLITEDB_NO_LOG && sqlitedb_has_log(job->dir, job->name, SIDECAR_WAL)) ||
            !sqlitedb_is_current(db, job->fd))
                return -EAGAIN;
        /* As long as the WAL continues, it has all commits, and checkpoints do not matter. */
        bool continues = sqlitedb_wal_continues(db, &t->copy.wal);
        t->needs_comparison |= coverage == COMMITS_BYPASSED || (coverage == COMMITS_MISSED && !continues) ||
                               mirror_now_ms() - t->compared_ms > PAGE_COMPARISON_INTERVAL_MS;
        if (t->needs_comparison)
                commit_watch_accept(t->commits);
        int error = continues && !t->needs_comparison ? 0 : copy_database_file(job, db, is_retry);
        error = error ? error : sqlitedb_apply_log(db, job->fd, &t->copy);
        if (error)
                return error;
        commit_watch_accept(t->commits);
        if (db->log_type !=
            SQLITEDB_JOURNAL) /* The transaction that was undone in the copy may yet commit. */
                memset(t->stale.marked, false, t->stale.count);
        return 0;
}

int page_tracker_finish(const struct snapshot_job *job, struct snapshot *s)
{
        struct page_tracker *t = job->pages;
        uint8_t last[HASH_SEGMENT_SIZE];
        int error = resize(t, s->size);

        error = error ? error : read_pages(job, s->fd, nullptr);
        error = error ? error : io_pread_all(s->fd, last, sizeof(last), s->size - sizeof(last));
        uint32_t *changed_in = error ? nullptr : malloc(t->stale.count * sizeof(*changed_in));
        if (!changed_in)
                return error ? error : -ENOMEM;
        hash_from_summary(t->hasher, t->summary, s->size, last, s->hash);
        memcpy(t->history.hash[++t->history.generation % PAGE_HISTORY_LENGTH], s->hash, MIRROR_HASH_SIZE);
        s->history = t->history;
        s->history.changed_in =
                memcpy(changed_in, t->history.changed_in, t->stale.count * sizeof(*changed_in));
        t->updating = false;
        return 0;
}

uint32_t page_history_find(const struct page_history *h, const uint8_t hash[static MIRROR_HASH_SIZE])
{
        for (uint32_t age = 0; age < h->generation && age < PAGE_HISTORY_LENGTH; age++)
                if (memcmp(h->hash[(h->generation - age) % PAGE_HISTORY_LENGTH], hash, MIRROR_HASH_SIZE) == 0)
                        return h->generation - age;
        return 0;
}
