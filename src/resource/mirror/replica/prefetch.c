/* Fetches a large file that is still being written on the primary, in slices between a replica's batches of
 * changes. */
#include "resource/mirror/replica/prefetch.h"

#include "base/text.h"
#include "resource/mirror/replica/replica.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define SLICE_BYTES_MIN (64U << 10) /* minimum size of one prefetch request, in bytes */
#define SLICE_BYTES_MAX (16U << 20)
/* maximum time that one prefetch request should take; the request size is adjusted to it */
#define SLICE_MS 100
/* if the primary has not offered the prefetched file for this many ms, another file may be prefetched
 * instead */
#define PREFETCH_OTHER_FILE_AFTER_MS 1000
/* Prefetched data is dropped if the primary has not offered its file for this many ms. The time is long,
 * because the primary must hash the finished file before announcing it, perhaps under a new name. */
#define EXPIRE_AFTER_MS 30000

static void drop_prefetched_data(struct prefetch *p)
{
        if (p->size > 0)
                close(p->fd);
        p->size = 0;
}

void prefetch_discard(struct prefetch *p)
{
        drop_prefetched_data(p);
        *p = (struct prefetch){0};
}

static void abandon_prefetch(struct prefetch *p)
{
        drop_prefetched_data(p);
        p->abandoned = true;
}

static bool is_prefetched_path(const struct prefetch *p, const char *dir, const char *name)
{
        return strcmp(p->upload.file.name, name) == 0 && strcmp(p->upload.file.dir, dir) == 0;
}

void prefetch_handle_announcement(struct mirror_replica *f, struct reader *r)
{
        struct prefetch *p = &f->prefetch;
        int64_t now = mirror_now_ms();
        struct proto_upload u;

        proto_decode_upload(r, &u);
        if (r->failed || exclude_matches(&f->mirror->exclude, u.file.dir, u.file.name, false))
                return;
        if (!is_prefetched_path(p, u.file.dir, u.file.name) || p->upload.inode != u.inode) {
                if (p->size > 0 && now - p->announced_ms < PREFETCH_OTHER_FILE_AFTER_MS)
                        return;
                prefetch_discard(p);
                p->slice_size = SLICE_BYTES_MIN;
        }
        if (u.file.size < p->size) /* The file was truncated. */
                abandon_prefetch(p);
        p->upload = u;
        p->announced = true;
        p->announced_ms = now;
}

bool prefetch_is_due(const struct prefetch *p)
{
        return p->announced && !p->abandoned && p->upload.file.size >= p->size + SLICE_BYTES_MIN;
}

/* Returns true if the disk has room for twice the file. Prefetching must not take the space that normal
 * replication needs. */
static bool has_free_space(const struct mirror_replica *f)
{
        struct statvfs fs;

        return fstatvfs(f->mirror->tree.root, &fs) == 0 &&
               (uint64_t)fs.f_bavail * fs.f_frsize / 2 >= f->prefetch.upload.file.size;
}

/* Fetches the bytes up to `end`, and appends them to `fd`. Returns -ESTALE if the primary skips some of them.
 * The file then has a hole, which its writer is likely to fill later, so the data would be useless. */
static int fetch_range(struct mirror_replica *f, int fd, uint64_t end)
{
        struct prefetch *p = &f->prefetch;
        struct applier *c = &f->applier;
        struct queued_change w = {.item.size = end};

        if (p->size == 0)
                hash_begin(c->hash);
        else if (!hash_restore_state(c->hash, p->hash))
                return -ESTALE;
        text_copy(w.dir, sizeof(w.dir), p->upload.file.dir);
        text_copy(w.name, sizeof(w.name), p->upload.file.name);
        c->hash_on_receive = true;
        c->hashed_bytes = p->size;
        (void)replica_request_file(f, PROTO_GET_RANGE, &w, p->size, end);
        int error = replica_receive_file(f, &w, fd, 0);
        c->hash_on_receive = false;
        if (error || c->hashed_bytes != end)
                return error ? error : -ESTALE;
        hash_save_state(c->hash, p->size > 0 ? p->hash : NULL);
        hash_end(c->hash, p->hash);
        return 0;
}

static int fetch_slice(struct mirror_replica *f)
{
        struct prefetch *p = &f->prefetch;
        uint64_t left = (p->upload.file.size - p->size) / SLICE_BYTES_MIN * SLICE_BYTES_MIN;
        uint64_t n = left < p->slice_size ? left : p->slice_size;
        int64_t began = mirror_now_ms();
        int fd = p->size > 0 ? p->fd
                             : openat(f->mirror->tree.work_fd[WORK_DIR_STAGING], ".",
                                      O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);

        if (fd == -1)
                return -errno;
        int error = fetch_range(f, fd, p->size + n);
        if (error && p->size == 0)
                close(fd);
        if (error)
                return error;
        p->fd = fd;
        p->size += n;
        int64_t took = mirror_now_ms() - began;
        if (took > SLICE_MS && p->slice_size > SLICE_BYTES_MIN)
                p->slice_size /= 2;
        else if (took < SLICE_MS / 2 && n == p->slice_size && p->slice_size < SLICE_BYTES_MAX)
                p->slice_size *= 2;
        return 0;
}

int prefetch_continue(struct mirror_replica *f)
{
        struct prefetch *p = &f->prefetch;

        if (p->upload.file.name[0] && mirror_now_ms() - p->announced_ms > EXPIRE_AFTER_MS)
                prefetch_discard(p);
        if (f->applier.disk_full || (prefetch_is_due(p) && !has_free_space(f)))
                abandon_prefetch(p);
        if (f->applier.unfinished > 0) /* Do not prefetch while regular changes are waiting to be applied. */
                p->announced = false;
        if (!prefetch_is_due(p))
                return 0;
        int error = fetch_slice(f);
        /* Keep the prefetched data after -ESTALE. The file may only have been renamed, and the data can then
         * still be used for the new name. */
        if (error)
                p->abandoned = true;
        if (error && error != -ESTALE)
                drop_prefetched_data(p);
        return error == -ENOTCONN ? error : 0;
}

int prefetch_take_file(void *user, const struct queued_change *w, uint64_t *ret_size)
{
        struct mirror_replica *f = user;
        struct prefetch *p = &f->prefetch;
        /* Many programs write a file under a temporary name and then rename it. Try the data for a different
         * name too, if the primary has stopped announcing the prefetched file and the sizes are similar. */
        bool renamed = !p->announced && p->size >= w->item.size / 2;

        if (p->size == 0 || p->size > w->item.size || !(renamed || is_prefetched_path(p, w->dir, w->name)))
                return -ENOENT;
        int fd = p->fd;
        bool usable = hash_restore_state(f->applier.hash, p->hash) && ftruncate(fd, (off_t)p->size) == 0;
        *ret_size = p->size;
        if (usable)
                p->size = 0; /* The caller now owns the descriptor. */
        prefetch_discard(p);
        return usable ? fd : -ENOENT;
}
