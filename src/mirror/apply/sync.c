/* Ensures that a replica's data is on disk before a file becomes visible (mirror rule M12) and before a
 * position is reported (mirror rule M17).
 *
 * If the file system orders its writes (fs/tree.h), it suffices to flush each new file's data. That
 * avoids waiting for the journal, which other writers share. Elsewhere the whole file system is normally
 * synced before a batch's new files become visible. That sync also makes the earlier batches durable, and so
 * advances the position.
 *
 * A separate sync advances the position when no more changes arrive, or when the position has waited for
 * SYNC_DELAY_MAX. That sync runs in a background thread, because it can take seconds on a busy file system
 * and new files must not wait for it. */
#include "mirror/apply/apply.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* Applied changes are normally flushed to disk together with a later batch. If that has not happened after
 * this time, a background flush starts. */
#define SYNC_DELAY_MAX span_ms(500)
/* if flushing the file system takes longer than this, other programs are probably writing heavily */
#define SLOW_SYNC_THRESHOLD span_ms(60)
#define SYNC_TIME_PER_FILE  span_ms(2) /* estimated time to fsync a single file */

static void commit_position(struct applier *c, const struct batch_position *r)
{
        if (apply_position_commit(r, &c->primary_history, c->timeline, c->base_version, &c->local_history))
                manifest_set_timelines(c->manifest, "mine", &c->local_history);
        if (r->passed_version > c->passed_version)
                c->passed_version = r->passed_version;
        if (r->resolved_version)
                c->resolved_version = r->resolved_version;
}

static int sync_file_system(struct applier *c)
{
        instant began = instant_now();
        int error = tree_sync_file_system(c->tree);

        c->sync_duration = span_between(began, instant_now());
        if (!error && c->needs_sync) {
                commit_position(c, &c->unsynced_position);
                c->needs_sync = false;
        }
        return error;
}

int apply_sync_file(const struct applier *c, int fd)
{
        static const unsigned data =
                SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;

        return (c->tree->has_ordered_writes ? sync_file_range(fd, 0, 0, data) : fsync(fd)) == -1 ? -errno : 0;
}

/* Flushes the new files to disk individually. Writeback starts for all files before the function waits for
 * any of them. */
static int sync_each_file(const struct applier *c, const uint64_t *number, size_t count)
{
        int fd[APPLY_SYNC_FILES_MAX], error = 0;
        char name[WORK_NAME_SIZE];
        size_t n = 0;

        assert(count <= APPLY_SYNC_FILES_MAX);
        for (size_t i = 0; i < count && !error; i++) {
                fd[n] = openat(c->tree->work_fd[WORK_DIR_STAGING], apply_work_file_name(number[i], name),
                               O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
                if (fd[n] != -1)
                        (void)sync_file_range(fd[n++], 0, 0, SYNC_FILE_RANGE_WRITE);
                else if (errno != ELOOP) /* A symbolic link is synced with its directory. */
                        error = -errno;
        }
        while (n > 0) {
                int failed = apply_sync_file(c, fd[--n]);
                error = error ? error : failed;
                close(fd[n]);
        }
        return error;
}

int apply_sync_staged_files(struct applier *c, const uint64_t *number, size_t count)
{
        bool few = count <= APPLY_SYNC_FILES_MAX && c->sync_duration.us > SLOW_SYNC_THRESHOLD.us &&
                   c->sync_duration.us > span_multiply(SYNC_TIME_PER_FILE, (int64_t)count).us;
        int error = 0;

        if (count == 0)
                return 0;
        if (!c->tree->has_ordered_writes && !few)
                return sync_file_system(c);
        for (size_t i = 0; i < count && !error; i += APPLY_SYNC_FILES_MAX)
                error = sync_each_file(c, number + i,
                                       count - i < APPLY_SYNC_FILES_MAX ? count - i : APPLY_SYNC_FILES_MAX);
        return error;
}

/* --- Syncing to advance the position --- */

static void *run_background_sync(void *user)
{
        struct applier *c = user;
        instant began = instant_now();

        c->bg_sync_error = tree_sync_file_system(c->tree);
        c->bg_sync_duration = span_between(began, instant_now());
        atomic_store(&c->bg_sync_done, true);
        return nullptr;
}

static void start_background_sync(struct applier *c)
{
        atomic_store(&c->bg_sync_done, false);
        c->bg_sync_position = c->unsynced_position;
        c->sync_running = pthread_create(&c->sync_thread, nullptr, run_background_sync, c) == 0;
        if (c->sync_running)
                c->needs_sync = false;
        else
                (void)sync_file_system(c);
}

static void finish_background_sync(struct applier *c)
{
        pthread_join(c->sync_thread, nullptr);
        c->sync_running = false;
        c->sync_duration = c->bg_sync_duration;
        if (c->bg_sync_error)
                c->needs_sync = true;
        else
                commit_position(c, &c->bg_sync_position);
}

void apply_schedule_disk_flush(struct applier *c, const struct batch_position *r)
{
        instant now = instant_now();

        /* A blocked change does not undo the progress of the earlier batches that await the same sync. */
        if (!c->blocked || c->obstructed || r->passed_version >= c->unsynced_position.passed_version)
                c->unsynced_position = *r;
        if (c->sync_running && atomic_load(&c->bg_sync_done))
                finish_background_sync(c);
        if (c->applied > 0 && !c->needs_sync) {
                c->needs_sync = true;
                c->unsynced_since = now;
        }
        if (!c->needs_sync && !c->sync_running)
                commit_position(c, r);
        if (c->needs_sync && !c->sync_running &&
            (c->applied == 0 || span_between(c->unsynced_since, now).us > SYNC_DELAY_MAX.us))
                start_background_sync(c);
}

bool apply_has_unsynced_changes(const struct applier *c)
{
        return c->needs_sync || c->sync_running;
}

int apply_flush(struct applier *c)
{
        int error = 0;

        if (!apply_has_unsynced_changes(c))
                return 0;
        manifest_begin(c->manifest);
        if (c->sync_running)
                finish_background_sync(c);
        if (c->needs_sync)
                error = sync_file_system(c);
        int failed = manifest_commit(c->manifest);
        return error ? error : failed;
}
