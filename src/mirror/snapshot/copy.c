/* Makes a consistent copy of a file that is being written on the primary, without delaying or locking out the
 * writer (mirror rule M23). */
#include "mirror/snapshot/snapshot.h"

#include "base/clock.h"
#include "base/io.h"
#include "mirror/fs/sparse.h"
#include "mirror/mirror.h"
#include "mirror/scan/content.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define COPY_BLOCK_SIZE 65536
#define COPY_PASSES_MIN 3   /* minimum number of passes over the file */
#define RETRY_WINDOW_MS 150 /* an inconsistent copy is retried until this time has elapsed */
/* How long to wait for a running SQLite commit to finish. After this time the database is copied anyway, and
 * the journal is used to undo the partial commit in the copy. */
#define COMMIT_WAIT_MS 40
#define RETRY_SLEEP_US 1000
/* a snapshot must leave 1/RESERVE_DIVISOR of the disk free for the applications */
#define FREE_SPACE_RESERVE_DIVISOR 20
/* upper limit of the disk space that snapshots leave free, in bytes */
#define FREE_SPACE_RESERVE_MAX (1ULL << 30)

struct copy_attempt {
        const struct snapshot_job *job;
        int copy_fd;
        bool cloned; /* the last pass made a reflink, which is atomic */
        /* The whole file has been copied at least once. Later passes only update the copy, so they may be
         * aborted as soon as the file changes. */
        bool filled;
        bool differed;
        int passes; /* number of failed passes */
};

static bool is_stopped(const struct snapshot_job *job)
{
        return job->stop && atomic_load(job->stop);
}

static bool has_free_space(int copy, const struct stat *file)
{
        struct statvfs disk;
        struct stat own;

        if (fstat(copy, &own) == -1 || fstatvfs(copy, &disk) == -1)
                return false;
        if (own.st_blocks >= file->st_blocks || disk.f_blocks == 0)
                return true;
        uint64_t reserve = (uint64_t)disk.f_blocks * disk.f_frsize / FREE_SPACE_RESERVE_DIVISOR;
        return (uint64_t)disk.f_bavail * disk.f_frsize >=
               (uint64_t)(file->st_blocks - own.st_blocks) * 512 +
                       (reserve < FREE_SPACE_RESERVE_MAX ? reserve : FREE_SPACE_RESERVE_MAX);
}

/* Compares the file with its copy, and rewrites the blocks of the copy that differ. If `unchanged` is not
 * NULL, returns -EAGAIN as soon as the database has left that state. */
static int copy_changed_blocks(struct copy_attempt *a, uint64_t size, const struct sqlitedb *unchanged)
{
        static thread_local uint8_t live[COPY_BLOCK_SIZE], own[COPY_BLOCK_SIZE];
        int fd = a->job->fd;

        for (uint64_t at = 0; at < size;) {
                ssize_t n =
                        pread(fd, live, size - at < COPY_BLOCK_SIZE ? (size_t)(size - at) : COPY_BLOCK_SIZE,
                              (off_t)at);
                if (n <= 0) {
                        a->differed = true; /* The file has shrunk. */
                        return n == 0 ? 0 : -errno;
                }
                if (pread(a->copy_fd, own, (size_t)n, (off_t)at) != n || memcmp(live, own, (size_t)n) != 0) {
                        int error = io_pwrite_all(a->copy_fd, live, (size_t)n, at);
                        if (error)
                                return error;
                        a->differed = true;
                }
                at += (uint64_t)n;
                if (at < size && sparse_is_all_zero(live, (size_t)n))
                        at = sparse_hole_end(a->copy_fd, at, sparse_hole_end(fd, at, size));
                if (is_stopped(a->job) || (unchanged && !sqlitedb_is_current(unchanged, fd)))
                        return -EAGAIN;
        }
        return 0;
}

static int copy_once(struct copy_attempt *a, const struct stat *file, const struct sqlitedb *unchanged)
{
        struct stat own;

        if (a->cloned && ftruncate(a->copy_fd, 0) == -1)
                return -errno;
        a->cloned = !a->filled && ioctl(a->copy_fd, FICLONE, a->job->fd) == 0;
        if (a->cloned)
                return 0;
        if (fstat(a->copy_fd, &own) == -1)
                return -errno;
        if (!has_free_space(a->copy_fd, file))
                return -ENOSPC;
        a->differed = own.st_size != file->st_size;
        if (a->differed && ftruncate(a->copy_fd, file->st_size) == -1)
                return -errno;
        int error = copy_changed_blocks(a, (uint64_t)file->st_size, a->filled ? unchanged : nullptr);
        a->filled |= !error;
        return error;
}

/* Makes one attempt to copy a file that is not an SQLite database. A reflink is atomic, and therefore
 * consistent. A block-wise copy is consistent only if a whole pass finds no difference between file and copy,
 * because the file then had this content when the pass began. Returns -EAGAIN if another pass is needed. */
static int try_copy_file(struct copy_attempt *a, struct sqlitedb *ret_state)
{
        struct stat after;

        *ret_state = (struct sqlitedb){.log_fd = -1};
        if (fstat(a->job->fd, &ret_state->file) == -1)
                return -errno;
        int error = copy_once(a, &ret_state->file, nullptr);
        if (error || a->cloned)
                return error;
        bool same =
                !a->differed && fstat(a->job->fd, &after) == 0 && after.st_size == ret_state->file.st_size;
        return same ? 0 : -EAGAIN;
}

/* Returns true if the file changed so recently that another write could get the same ctime, because
 * timestamps are coarse. Such a write would go unnoticed (mirror rule M4). */
static bool is_recently_changed(const struct stat *st)
{
        int64_t age = clock_now_ns(CLOCK_REALTIME_COARSE) - item_timespec_ns(&st->st_ctim);
        return age < content_settle_time_ns() && age > -content_settle_time_ns();
}

/* Makes one attempt to copy an SQLite database in a committed state. An attempt is most likely to succeed
 * directly after a commit, so the function returns -EBUSY without copying while a commit is in progress.
 * Returns -EAGAIN if the database changed too much during the copy. */
static int try_copy_database(struct copy_attempt *a, int64_t waited_ms, struct sqlitedb *ret_state)
{
        const struct snapshot_job *job = a->job;
        const struct sqlitedb *db = ret_state;
        int error = sqlitedb_read_state(job->dir, job->name, job->fd, ret_state);
        bool logged = db->log_type != SQLITEDB_NO_LOG;

        if (!error && (db->committing || (db->log_type == SQLITEDB_JOURNAL && waited_ms < COMMIT_WAIT_MS) ||
                       (!logged && is_recently_changed(&db->file))))
                error = -EBUSY;
        if (!error && job->pages) {
                error = has_free_space(a->copy_fd, &db->file) ? page_tracker_copy(job, db, a->passes > 0)
                                                              : -ENOSPC;
        } else if (!error) {
                error = copy_once(a, &db->file, logged ? nullptr : db);
                error = error ? error
                              : sqlitedb_apply_log(db, job->fd, &(struct sqlitedb_copy){.fd = a->copy_fd});
        }
        cleanup_close(&ret_state->log_fd);
        return error;
}

static int copy_with_retries(struct copy_attempt *a, struct sqlitedb *ret_state)
{
        int64_t began = mirror_now_ms(), passed = began;

        for (;;) {
                int error = a->job->is_sqlite ? try_copy_database(a, mirror_now_ms() - passed, ret_state)
                                              : try_copy_file(a, ret_state);
                if (error != -EAGAIN && error != -EBUSY)
                        return error;
                int64_t now = mirror_now_ms();
                if (error == -EAGAIN) {
                        a->passes++;
                        passed = now;
                }
                if (is_stopped(a->job) || now - passed > RETRY_WINDOW_MS ||
                    (a->passes >= COPY_PASSES_MIN && now - began > RETRY_WINDOW_MS))
                        return -EAGAIN;
                usleep(RETRY_SLEEP_US);
        }
}

int snapshot_copy(const struct snapshot_job *job, struct snapshot **copy, struct sqlitedb *ret_state)
{
        struct copy_attempt a = {.job = job, .filled = *copy != nullptr};
        struct stat st;

        a.copy_fd = *copy ? (*copy)->fd : tree_create_scratch_file(job->tree);
        if (a.copy_fd < 0)
                return a.copy_fd;
        if (!*copy)
                *copy = snapshot_new(a.copy_fd);
        if (!*copy)
                return -ENOMEM;
        int error = job->pages ? page_tracker_begin(job->pages, a.copy_fd, !a.filled, job->current) : 0;
        error = error ? error : copy_with_retries(&a, ret_state);
        (*copy)->updatable = a.filled || job->pages;
        if (error || fstat(a.copy_fd, &st) == -1)
                return error ? error : -errno;
        (*copy)->size = (uint64_t)st.st_size;
        return job->pages ? page_tracker_finish(job, *copy) : 0;
}
