/* Ensures that a replica's data is on disk before a file becomes visible (M12) and before a position is
 * reported (M17).
 *
 * If the file system orders its writes (fs/write_order.h), it suffices to flush each new file's data. That avoids
 * waiting for the journal, which other writers share. Elsewhere the whole file system is normally synced
 * before a batch's new files become visible. That sync also makes the earlier batches durable, and so
 * advances the position.
 *
 * A separate sync advances the position when no more changes arrive, or when the position has waited for
 * OWES_MOST. That sync runs in a background thread, because it can take seconds on a busy file system and new
 * files must not wait for it. */
#include "resource/mirror/apply/apply.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* the longest time that applied changes wait for a later batch to sync them, before a background sync
 * starts */
#define OWES_MOST span_ms(500)
#define SLOW      span_ms(60) /* a file system sync that takes longer indicates other heavy writers */
#define SYNC_EACH span_ms(2)  /* estimated time to sync a single file */

static void claim(struct copy *c, const struct reach *r)
{
        if (reach_claim(r, &c->past, c->line, c->floor, &c->mine))
                manifest_set_lines(c->manifest, "mine", &c->mine);
        if (r->sight)
                c->sight = r->sight;
}

static int sync_all(struct copy *c)
{
        instant began = instant_now();
        int error = tree_sync(c->tree);

        c->sync_took = span_between(began, instant_now());
        if (!error && c->owes) {
                claim(c, &c->owed);
                c->owes = false;
        }
        return error;
}

int copy_wait_for(const struct copy *c, int fd)
{
        static const unsigned data =
                SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;

        return (c->tree->ordered ? sync_file_range(fd, 0, 0, data) : fsync(fd)) == -1 ? -errno : 0;
}

/* Syncs the new files individually. Writeback starts for all files before the function waits for any of
 * them. */
static int sync_each(const struct copy *c, const uint64_t *number, size_t count)
{
        int fd[COPY_EACH], error = 0;
        char name[COPY_FILE];
        size_t n = 0;

        assert(count <= COPY_EACH);
        for (size_t i = 0; i < count && !error; i++) {
                fd[n] = openat(c->tree->part[TREE_NEW], copy_file(number[i], name),
                               O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
                if (fd[n] != -1)
                        (void)sync_file_range(fd[n++], 0, 0, SYNC_FILE_RANGE_WRITE);
                else if (errno != ELOOP) /* A symbolic link is synced with its directory. */
                        error = -errno;
        }
        while (n > 0) {
                int failed = copy_wait_for(c, fd[--n]);
                error = error ? error : failed;
                close(fd[n]);
        }
        return error;
}

int copy_sync_new(struct copy *c, const uint64_t *number, size_t count)
{
        bool few = count <= COPY_EACH && c->sync_took.us > SLOW.us &&
                   c->sync_took.us > span_times(SYNC_EACH, (int64_t)count).us;
        int error = 0;

        if (count == 0)
                return 0;
        if (!c->tree->ordered && !few)
                return sync_all(c);
        for (size_t i = 0; i < count && !error; i += COPY_EACH)
                error = sync_each(c, number + i, count - i < COPY_EACH ? count - i : COPY_EACH);
        return error;
}

/* --- Syncing to advance the position --- */

static void *sync_apart(void *user)
{
        struct copy *c = user;
        instant began = instant_now();

        c->apart_error = tree_sync(c->tree);
        c->apart_took = span_between(began, instant_now());
        atomic_store(&c->apart_done, true);
        return NULL;
}

static void begin_apart(struct copy *c)
{
        atomic_store(&c->apart_done, false);
        c->apart = c->owed;
        c->syncs = pthread_create(&c->syncer, NULL, sync_apart, c) == 0;
        if (c->syncs)
                c->owes = false;
        else
                (void)sync_all(c);
}

static void end_apart(struct copy *c)
{
        pthread_join(c->syncer, NULL);
        c->syncs = false;
        c->sync_took = c->apart_took;
        if (c->apart_error)
                c->owes = true;
        else
                claim(c, &c->apart);
}

void copy_owe(struct copy *c, const struct reach *r)
{
        instant now = instant_now();

        c->owed = *r;
        if (c->syncs && atomic_load(&c->apart_done))
                end_apart(c);
        if (c->done > 0 && !c->owes) {
                c->owes = true;
                c->owed_since = now;
        }
        if (!c->owes && !c->syncs)
                claim(c, r);
        if (c->owes && !c->syncs && (c->done == 0 || span_between(c->owed_since, now).us > OWES_MOST.us))
                begin_apart(c);
}

bool copy_owes(const struct copy *c)
{
        return c->owes || c->syncs;
}

int copy_settle(struct copy *c)
{
        int error = 0;

        if (!copy_owes(c))
                return 0;
        manifest_begin(c->manifest);
        if (c->syncs)
                end_apart(c);
        if (c->owes)
                error = sync_all(c);
        int failed = manifest_commit(c->manifest);
        return error ? error : failed;
}
