/* Keeps a replica's incomplete large files from one batch to the next. */
#include "mirror/apply/apply.h"

#include "base/text.h"
#include "mirror/mirror.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* Data that no batch has asked for is kept for this many ms, because the file may reappear under a new name. */
#define EXPIRE_AFTER_MS 30000
/* After this many failures, a file is fetched in one piece, which the primary can serve from one snapshot. */
#define FAILURES_MAX 2
/* Each batch examines all files that wait for a slot, so any further files are fetched in one piece. */
#define WAITING_MAX 256
/* Each batch also examines all blocked changes, so a slice is 1 ms longer for this many of them. */
#define BLOCKED_PER_MS 20

/* --- The slots --- */

static void drop_data(struct transfer *t)
{
        if (t->end > 0)
                close(t->fd);
        t->begin = t->end = 0;
}

static void free_slot(struct transfer *t)
{
        drop_data(t);
        *t = (struct transfer){0};
}

void transfer_discard_all(struct transfers *all)
{
        for (struct transfer *t = all->slot; t < all->slot + TRANSFERS_MAX; t++)
                free_slot(t);
        all->unfinished = all->waiting = 0;
}

/* Returns true for the current and the previous batch. The current one may not have reached a file yet. */
static bool is_recent(const struct transfers *all, uint64_t batch)
{
        return batch > 0 && batch + 1 >= all->batch;
}

static bool is_incomplete(const struct transfers *all, const struct transfer *t)
{
        return t->name[0] && (t->announced_batch == all->batch || is_recent(all, t->queued_batch));
}

static struct transfer *find_slot(struct transfers *all, const char *dir, const char *name)
{
        for (struct transfer *t = all->slot; t < all->slot + TRANSFERS_MAX; t++)
                if (strcmp(t->name, name) == 0 && strcmp(t->dir, dir) == 0)
                        return t;
        return nullptr;
}

/* Assigns the slot `t` to the path, or a new slot if `t` is NULL. Returns NULL if all slots are in use. */
static struct transfer *claim_slot(struct transfers *all, struct transfer *t, const char *dir,
                                   const char *name)
{
        if (!t) {
                for (struct transfer *s = all->slot; s < all->slot + TRANSFERS_MAX; s++)
                        if (!is_incomplete(all, s) && (!t || s->used_ms < t->used_ms))
                                t = s;
                if (!t)
                        return nullptr;
                free_slot(t);
                t->since_version = all->received_version;
        }
        if (!is_recent(all, t->announced_batch) && !is_recent(all, t->queued_batch))
                t->known_version = 0;
        text_copy(t->dir, sizeof(t->dir), dir);
        text_copy(t->name, sizeof(t->name), name);
        t->used_ms = mirror_now_ms();
        return t;
}

/* Many programs write a file under a temporary name. Finds data whose name is gone, and that suits `w`. */
static struct transfer *find_renamed_slot(struct applier *c, const struct queued_change *w)
{
        struct transfers *all = &c->transfers;

        for (struct transfer *t = all->slot; t < all->slot + TRANSFERS_MAX; t++)
                if (t->begin == 0 && t->end > 0 && t->end <= w->item.size &&
                    (t->end >= w->item.size / 2 ||
                     memcmp(t->first_hash, w->item.hash, MIRROR_HASH_SIZE) == 0) &&
                    (!is_incomplete(all, t) || change_queue_has_deletion(c->manifest, t->dir, t->name)))
                        return t;
        return nullptr;
}

/* --- Fetching --- */

static bool is_prefetch_due(const struct transfers *all, const struct transfer *t)
{
        return t->announced_batch == all->batch && !is_recent(all, t->queued_batch) && !t->prefetch_failed &&
               t->begin == 0 && t->offered_size > t->end;
}

static unsigned count_running(const struct transfers *all, const struct transfer *except)
{
        unsigned count = 0;

        for (const struct transfer *t = all->slot; t < all->slot + TRANSFERS_MAX; t++)
                count += t != except && (is_recent(all, t->running_batch) || is_prefetch_due(all, t));
        return count;
}

/* Fetches the next slice of the data from `t->begin` on. If that is 0, `c->hash` then covers all the data. */
static int fetch_slice(struct applier *c, struct transfer *t, const struct queued_change *w)
{
        uint32_t ms = (c->transfers.slice_ms + c->blocked_before / BLOCKED_PER_MS) /
                      (1 + count_running(&c->transfers, t));
        uint64_t from = t->end ? t->end : t->begin, end = 0;
        bool continues = t->begin == 0 && t->end > 0 && hash_restore_state(c->hash, t->hash);

        if (t->end == 0) {
                memcpy(t->first_hash, w->item.hash, MIRROR_HASH_SIZE);
                t->fd = openat(c->tree->work_fd[WORK_DIR_STAGING], ".", O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
                if (t->fd == -1)
                        return -ENOENT;
        }
        if (!continues)
                hash_begin(c->hash);
        c->hashed_bytes = continues ? from : 0;
        c->hash_on_receive = true;
        int error = c->source.fetch_slice(c->source.user, w, t->fd, from, ms ? ms : 1, &end);
        c->hash_on_receive = false;
        /* The writer of an upload is likely to fill a hole later, so the data would be useless. */
        if (!error && w->item.type != ITEM_FILE && c->hashed_bytes != end)
                error = -ESTALE;
        if (!error && ftruncate(t->fd, (off_t)end) == -1)
                error = -errno;
        if (!error && t->begin == 0)
                error = apply_hash_range(c, t->fd, c->hashed_bytes, end);
        if (error && t->end == 0)
                close(t->fd);
        if (error)
                return error;
        hash_save_state(c->hash, continues ? t->hash : nullptr);
        hash_end(c->hash, t->hash);
        t->end = end;
        return 0;
}

/* A file counts as new while this replica has less than a quarter of its size. */
static bool is_new(struct applier *c, const struct queued_change *w)
{
        auto_row struct manifest_row r = {0};

        return !manifest_get(c->manifest, w->dir, w->name, &r) || r.item.size < w->item.size / 4;
}

int transfer_fetch_tail(struct applier *c, const struct queued_change *w, uint64_t offset)
{
        struct transfers *all = &c->transfers;
        struct transfer *t = find_slot(all, w->dir, w->name);

        if (all->slice_ms == 0)
                return -ENOENT;
        t = claim_slot(all, t || offset ? t : find_renamed_slot(c, w), w->dir, w->name);
        if (!t && (all->waiting >= WAITING_MAX || count_running(all, nullptr) == 0 || !is_new(c, w)))
                return -ENOENT;
        if (!t) {
                all->waiting++;
                return -EINPROGRESS;
        }
        t->queued_batch = all->batch;
        t->written_ns = w->is_open && is_new(c, w) ? w->sort_key : 0;
        if (t->failures >= FAILURES_MAX)
                return -ENOENT;
        if (t->begin != offset || t->end > w->item.size)
                drop_data(t);
        t->begin = offset;
        int error = fetch_slice(c, t, w);
        /* Keep the data after -ESTALE, because the file may only have been renamed. */
        if (error && error != -ESTALE) {
                drop_data(t);
                t->failures = FAILURES_MAX;
        }
        t->running_batch = !error && t->end < w->item.size ? all->batch : 0;
        bool grows = t->written_ns && all->grown_ns > t->written_ns;
        if (!error && grows)
                t->written_ns = all->grown_ns;
        all->may_unblock |= !error && (grows || !t->running_batch);
        return t->running_batch ? -EINPROGRESS : error;
}

int transfer_take_tail(struct applier *c, const struct queued_change *w)
{
        struct transfer *t = find_slot(&c->transfers, w->dir, w->name);

        if (!t || t->begin == 0 || t->end != w->item.size)
                return -1;
        t->begin = t->end = t->queued_batch = 0;
        return t->fd;
}

/* Turns the complete data into a staging file. If the data comes from several versions and has the wrong hash,
 * the parts that differ are fetched again. Returns -ENOENT if that fails. */
static int stage_data(struct applier *c, const struct transfer *t, const struct queued_change *w,
                      uint64_t number)
{
        if (memcmp(t->hash, w->item.hash, MIRROR_HASH_SIZE) == 0) {
                int error = apply_file_attributes(t->fd, &w->item);
                return error ? error
                             : apply_link_open_file(t->fd, c->tree->work_fd[WORK_DIR_STAGING],
                                                    WORK_NAME(number));
        }
        if (memcmp(t->first_hash, w->item.hash, MIRROR_HASH_SIZE) == 0)
                return -ESTALE;
        int error = apply_stage_from_base(c, w, number, t->fd, t->end);
        return error == -ESTALE ? -ENOENT : error;
}

int transfer_stage_file(struct applier *c, const struct queued_change *w, uint64_t number)
{
        int error;

        while ((error = transfer_fetch_tail(c, w, 0)) == 0) {
                struct transfer *t = find_slot(&c->transfers, w->dir, w->name);
                assert(t);
                error = stage_data(c, t, w, number);
                drop_data(t);
                t->failures = error == -ENOENT ? t->failures + 1 : error ? FAILURES_MAX : 0;
                t->queued_batch = error ? t->queued_batch : 0;
                if (error != -ENOENT)
                        break;
        }
        return error;
}

/* --- Batches and uploads --- */

void transfer_begin_batch(struct transfers *all, uint64_t received_version)
{
        for (struct transfer *t = all->slot; t < all->slot + TRANSFERS_MAX; t++)
                if (!t->known_version || !received_version)
                        t->known_version = received_version;
        all->may_unblock = false;
        all->batch++;
        all->received_version = received_version;
        all->unfinished = all->waiting = 0;
}

void transfer_handle_announcement(struct applier *c, struct reader *r)
{
        struct transfers *all = &c->transfers;
        struct proto_upload u;

        proto_decode_upload(r, &u);
        if (r->failed || all->slice_ms == 0 || exclude_matches(c->exclude, u.file.dir, u.file.name, false))
                return;
        struct transfer *t = find_slot(all, u.file.dir, u.file.name);
        for (struct transfer *s = all->slot; !t && s < all->slot + TRANSFERS_MAX; s++)
                if (s->inode == u.inode && s->announced_batch + 1 == all->batch && s->name[0])
                        t = s;
        t = claim_slot(all, t, u.file.dir, u.file.name);
        if (!t) {
                all->waiting++;
                return;
        }
        if ((t->inode && t->inode != u.inode) || (u.file.size > 0 && u.file.size < t->end))
                drop_data(t); /* The file was replaced or truncated. */
        t->inode = u.inode;
        t->written_ns = u.written_ns;
        t->offered_size = u.file.size;
        t->announced_batch = all->batch;
}

/* Prefetching needs room for twice the file, so that it does not take the space of published files. */
static int prefetch_slice(struct applier *c, struct transfer *t)
{
        struct queued_change w = {.item.size = t->offered_size};
        struct statvfs fs;

        if (c->disk_full || fstatvfs(c->tree->root, &fs) == -1 ||
            (uint64_t)fs.f_bavail * fs.f_frsize / 2 < w.item.size)
                return -ENOSPC;
        text_copy(w.dir, sizeof(w.dir), t->dir);
        text_copy(w.name, sizeof(w.name), t->name);
        return fetch_slice(c, t, &w);
}

int transfer_end_batch(struct applier *c)
{
        struct transfers *all = &c->transfers;

        for (struct transfer *t = all->slot; t < all->slot + TRANSFERS_MAX; t++) {
                if (t->queued_batch != all->batch || c->unfinished == 0)
                        t->queued_batch = t->running_batch = 0;
                int error = is_prefetch_due(all, t) ? prefetch_slice(c, t) : 0;
                if (error == -ENOTCONN)
                        return error;
                t->prefetch_failed |= error != 0;
                if ((error && error != -ESTALE) || (c->disk_full && !t->queued_batch))
                        drop_data(t);
                if (t->name[0] && !is_incomplete(all, t) &&
                    (t->end == 0 || mirror_now_ms() - t->used_ms > EXPIRE_AFTER_MS))
                        free_slot(t);
        }
        return 0;
}

/* --- Queries --- */

bool transfer_is_due(const struct transfers *all)
{
        return all->unfinished > 0 || count_running(all, nullptr) > 0;
}

bool transfer_has_begun(struct applier *c, const struct queued_change *w)
{
        const struct transfer *t = find_slot(&c->transfers, w->dir, w->name);

        return t && t->begin == 0 && t->end > 0;
}

bool transfer_is_new_file(struct applier *c, const struct queued_change *w)
{
        const struct transfer *t = find_slot(&c->transfers, w->dir, w->name);

        return transfer_is_announced(c, w) || (t && t->running_batch == c->transfers.batch && is_new(c, w));
}

bool transfer_is_announced(struct applier *c, const struct queued_change *w)
{
        const struct transfer *t = find_slot(&c->transfers, w->dir, w->name);

        return t && t->announced_batch == c->transfers.batch && w->is_open &&
               w->item.size >= APPLY_LARGE_FILE_BYTES;
}

/* A program completes a file before it refers to that file. A change therefore does not depend on a new file that
 * was written afterwards. A deletion has no time, and waits in any case. */
static bool may_depend_on(const struct transfers *all, const struct transfer *t,
                          const struct queued_change *w)
{
        if (w->item.type == ITEM_DELETED)
                return t->queued_batch == all->batch ||
                       (t->announced_batch == all->batch && w->stamp.version > t->since_version);
        return !t->written_ns || w->sort_key >= t->written_ns;
}

bool transfer_blocks_change(struct applier *c, const struct queued_change *w, const struct manifest_row *old)
{
        struct transfers *all = &c->transfers;
        struct transfer *own = find_slot(all, w->dir, w->name);
        uint64_t created = old->stamp.timeline == c->timeline ? old->name_version : 0;

        if (own) /* A transfer that pauses keeps its data. */
                own->used_ms = mirror_now_ms();
        for (const struct transfer *t = all->slot; t < all->slot + TRANSFERS_MAX; t++)
                if (t != own && is_incomplete(all, t) &&
                    (t->failures < FAILURES_MAX || t->announced_batch == all->batch) &&
                    (!t->known_version || created <= t->known_version) && may_depend_on(all, t, w))
                        return true;
        return all->waiting > 0;
}

uint64_t transfer_oldest_version(const struct transfers *all, const char *path)
{
        uint64_t oldest = all->waiting > 0 ? 0 : UINT64_MAX;
        char file[ITEM_PATH_SIZE];

        for (const struct transfer *t = all->slot; t < all->slot + TRANSFERS_MAX; t++)
                if (is_incomplete(all, t) && t->failures < FAILURES_MAX && t->since_version < oldest &&
                    (!path[0] || (item_path_join(t->dir, t->name, file) && path_is_within(file, path))))
                        oldest = t->since_version;
        return oldest;
}

uint64_t transfer_list_files(const struct transfers *all, char *text, size_t size)
{
        uint64_t unpublished = 0;
        size_t n = 0;

        text[0] = '\0';
        for (const struct transfer *t = all->slot; t < all->slot + TRANSFERS_MAX; t++)
                if (is_incomplete(all, t)) {
                        n += text_format(text + n, size - n, "%s%s%s%s", n ? ", " : "", t->dir,
                                         t->dir[0] ? "/" : "", t->name);
                        unpublished += !t->queued_batch;
                }
        return unpublished;
}

uint64_t transfer_count_bytes(const struct transfers *all)
{
        uint64_t bytes = 0;

        for (const struct transfer *t = all->slot; t < all->slot + TRANSFERS_MAX; t++)
                bytes += t->queued_batch ? t->end : 0;
        return bytes;
}
