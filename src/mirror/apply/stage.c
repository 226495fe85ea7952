/* Creates new files, symbolic links and directories in a replica's work area, from local data or from data
 * that the primary sends. */
#include "mirror/apply/apply.h"

#include "base/text.h"
#include "mirror/fs/entry.h"
#include "mirror/fs/sparse.h"
#include "mirror/scan/content.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <unistd.h>

const char *apply_work_file_name(uint64_t number, char text[static WORK_NAME_SIZE])
{
        text_format(text, WORK_NAME_SIZE, "%llu", (unsigned long long)number);
        return text;
}

int apply_create_staged_file(const struct applier *c, uint64_t number)
{
        int fd = openat(c->tree->work_fd[WORK_DIR_STAGING], WORK_NAME(number),
                        O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);

        return fd == -1 ? -errno : fd;
}

void apply_remove_staged_file(const struct applier *c, uint64_t number)
{
        unlinkat(c->tree->work_fd[WORK_DIR_STAGING], WORK_NAME(number), 0);
}

/* --- Creating files from local content --- */

/* Adding or removing a hard link changes the file's ctime. For such files, the size, mode, owner and mtime
 * are compared instead. */
bool apply_file_matches_manifest(const struct manifest_row *r, const struct stat *st)
{
        if (r->item.type != ITEM_FILE || !S_ISREG(st->st_mode) || r->ctime == 0 || r->inode != st->st_ino)
                return false;
        return r->ctime == item_timespec_ns(&st->st_ctim) ||
               ((r->item.hard_link_id || r->ctime == CTIME_LINKS_CHANGED) &&
                r->item.size == (uint64_t)st->st_size && r->item.mode == (st->st_mode & 07777) &&
                r->item.uid == st->st_uid && r->item.gid == st->st_gid &&
                r->item.mtime == item_timespec_ns(&st->st_mtim));
}

int apply_hash_range(struct applier *c, int fd, uint64_t from, uint64_t to)
{
        int error = content_hash_range(&(struct scan){.hash = c->hash, .stop = c->stop}, fd, from, to);

        return error == -ECANCELED ? -ESTALE : error;
}

bool apply_hash_matches(const struct applier *c, const struct item *is)
{
        uint8_t hash[MIRROR_HASH_SIZE];

        hash_end(c->hash, hash);
        return memcmp(hash, is->hash, MIRROR_HASH_SIZE) == 0;
}

void apply_start_writeback(int fd, uint64_t size, uint64_t *out)
{
        if (size < *out + APPLY_WRITEBACK_BYTES)
                return;
        (void)sync_file_range(fd, (off_t)*out, (off_t)(size - *out), SYNC_FILE_RANGE_WRITE);
        *out = size;
}

int apply_copy_range(const struct applier *c, int from, uint64_t source, int to, uint64_t offset,
                     uint64_t end, uint64_t *out)
{
        for (loff_t in = (loff_t)source, at = (loff_t)offset; (uint64_t)at < end;) {
                ssize_t n = copy_file_range(from, &in, to, &at,
                                            (size_t)MIN(end - (uint64_t)at, APPLY_WRITEBACK_BYTES), 0);
                if (n <= 0)
                        return n == 0 ? -ESTALE : -errno;
                if (apply_is_stop_requested(c))
                        return -ECANCELED;
                apply_start_writeback(to, (uint64_t)at, out);
        }
        return 0;
}

int apply_clone_or_copy(struct applier *c, int from, int to, uint64_t size)
{
        if (ioctl(to, FICLONE, from) == 0)
                return 0;
        int error = ftruncate(to, (off_t)size) == -1 ? -errno : 0;
        for (uint64_t at = 0, end, out = 0; !error && (at = sparse_hole_end(from, at, size)) < size;
             at = end) {
                end = sparse_data_end(from, at, size);
                error = end > at ? apply_copy_range(c, from, at, to, at, end, &out) : -ESTALE;
        }
        return error;
}

/* Works like apply_finish_staged_file() when `c->hash` already covers the first `hashed` bytes. */
static int finish_partly_hashed_file(struct applier *c, int fd, const struct queued_change *w,
                                     uint64_t number, uint64_t hashed, int error)
{
        error = error ? error : apply_hash_range(c, fd, hashed, w->item.size);
        if (!error && !apply_hash_matches(c, &w->item))
                error = -ESTALE;
        if (!error && w->item.size >= APPLY_LARGE_FILE_BYTES)
                hash_save_state(c->hash, nullptr);
        if (!error)
                error = apply_file_attributes(fd, &w->item);
        cleanup_close(&fd);
        if (error)
                apply_remove_staged_file(c, number);
        return error;
}

int apply_finish_staged_file(struct applier *c, int fd, const struct queued_change *w, uint64_t number,
                             int error)
{
        if (!error &&
            lseek(fd, 0, SEEK_END) != (off_t)w->item.size) /* A reflink has the size of its source. */
                error = -ESTALE;
        hash_begin(c->hash);
        return finish_partly_hashed_file(c, fd, w, number, 0, error);
}

/* Creates the new file as a copy of `from`, and closes `from`. */
static int stage_copy_of_file(struct applier *c, int from, const struct queued_change *w, uint64_t number)
{
        int fd = apply_create_staged_file(c, number),
            error = fd < 0 ? fd : apply_clone_or_copy(c, from, fd, w->item.size);

        close(from);
        return apply_finish_staged_file(c, fd, w, number, error);
}

struct local_content_search {
        struct applier *applier;
        const struct queued_change *change;
        uint64_t work_number;
        int error;
};

int apply_open_if_unchanged(const struct applier *c, const char *dir, const struct manifest_row *r)
{
        auto_close int at = tree_open_directory(c->tree, dir);
        auto_close int fd = tree_open_entry(at, r->name);
        struct stat st;

        if (fd >= 0 && tree_stat(c->tree, fd, "", &st) == 0 && apply_file_matches_manifest(r, &st))
                return take_fd(&fd);
        return at < 0 ? at : -ESTALE;
}

/* Links the new name to the file of row `r`, so that hard links on the primary are also hard links on the
 * replica. */
static bool try_link_to_local_file(void *user, const char *dir, const struct manifest_row *r)
{
        struct local_content_search *s = user;

        if (!item_equal(&r->item, &s->change->item) ||
            (strcmp(dir, s->change->dir) == 0 && strcmp(r->name, s->change->name) == 0))
                return true;
        auto_close int known = apply_open_if_unchanged(s->applier, dir, r);
        if (known >= 0 && apply_link_open_file(known, s->applier->tree->work_fd[WORK_DIR_STAGING],
                                               WORK_NAME(s->work_number)) == 0)
                s->error = 0;
        return s->error != 0;
}

int apply_stage_hard_link(struct applier *c, const struct queued_change *w, uint64_t number)
{
        struct local_content_search s = {.applier = c, .change = w, .work_number = number, .error = -ENOENT};

        if (w->item.type == ITEM_FILE && w->item.hard_link_id)
                manifest_visit(manifest_find_hard_links(c->manifest, &w->item), try_link_to_local_file, &s);
        return s.error;
}

static bool set_found_flag(void *user, const char *dir, const struct manifest_row *r)
{
        *(bool *)user = true;
        return false;
}

bool apply_has_local_content(struct applier *c, const uint8_t hash[static MIRROR_HASH_SIZE])
{
        struct held_file h;
        bool here = false;

        manifest_visit(manifest_find_by_hash(c->manifest, hash), set_found_flag, &here);
        return here || manifest_find_held_by_hash(c->manifest, hash, &h);
}

static bool try_copy_from_local_file(void *user, const char *dir, const struct manifest_row *r)
{
        struct local_content_search *s = user;
        int fd = apply_open_if_unchanged(s->applier, dir, r);

        if (fd >= 0)
                s->error = stage_copy_of_file(s->applier, fd, s->change, s->work_number);
        return s->error == -ENOENT || s->error == -ESTALE;
}

static int stage_file(struct applier *c, const struct queued_change *w, uint64_t number)
{
        struct local_content_search s = {.applier = c, .change = w, .work_number = number, .error = -ENOENT};
        struct held_file h;

        if (w->item.size == 0) {
                auto_close int fd = apply_create_staged_file(c, number);
                return fd < 0 ? fd : apply_file_attributes(fd, &w->item);
        }
        manifest_visit(manifest_find_by_hash(c->manifest, w->item.hash), try_copy_from_local_file, &s);
        if ((s.error == -ENOENT || s.error == -ESTALE) &&
            manifest_find_held_by_hash(c->manifest, w->item.hash, &h)) {
                int fd = tree_open_entry(c->tree->work_fd[WORK_DIR_HELD], WORK_NAME(h.work_number));
                s.error = fd < 0 ? -ENOENT : stage_copy_of_file(c, fd, w, number);
        }
        return s.error == -ESTALE ? -ENOENT : s.error;
}

int apply_stage_from_local(struct applier *c, const struct queued_change *w, uint64_t number)
{
        if (w->item.type == ITEM_DIRECTORY || w->item.type == ITEM_SYMLINK)
                return entry_create(c->tree->work_fd[WORK_DIR_STAGING], WORK_NAME(number), &w->item, -1);
        return w->item.type == ITEM_FILE ? stage_file(c, w, number) : -EINVAL;
}

void apply_hash_received_data(struct applier *c, const void *bytes, size_t n, uint64_t offset)
{
        /* Only contiguous data can be hashed here. After a gap such as a hole, finish_partly_hashed_file()
         * reads the rest back from the file and hashes it. */
        if (!c->hash_on_receive || offset != c->hashed_bytes)
                return;
        hash_add(c->hash, bytes, n);
        c->hashed_bytes += n;
}

int apply_stage_from_reply(struct applier *c, const struct queued_change *w, uint64_t number)
{
        int fd = apply_create_staged_file(c, number), error;

        hash_begin(c->hash);
        c->hash_on_receive = true;
        c->hashed_bytes = 0;
        /* Even if the file could not be created, the reply must be read from the connection. */
        error = c->source.receive(c->source.user, w, fd);
        c->hash_on_receive = false;
        return finish_partly_hashed_file(c, fd, w, number, c->hashed_bytes, error);
}

/* A file with less than a quarter of the new size is not worth the additional requests. */
int apply_stage_from_delta(struct applier *c, const struct queued_change *w, uint64_t number)
{
        auto_row struct manifest_row r = {0};

        if (!manifest_get(c->manifest, w->dir, w->name, &r) || r.item.type != ITEM_FILE ||
            r.item.size < w->item.size / 4)
                return -ENOENT;
        auto_close int from = apply_open_if_unchanged(c, w->dir, &r);
        return from < 0 ? -ENOENT : apply_stage_from_base(c, w, number, from, r.item.size);
}

int apply_stage_from_base(struct applier *c, const struct queued_change *w, uint64_t number, int from,
                          uint64_t size)
{
        int fd = apply_create_staged_file(c, number);
        bool cloned = fd >= 0 && ioctl(fd, FICLONE, from) == 0;
        int error = fd < 0 ? fd : ftruncate(fd, (off_t)w->item.size) == -1 ? -errno : 0;

        if (!error)
                error = c->source.fetch_delta(c->source.user, w, from, size, fd, cloned);
        return apply_finish_staged_file(c, fd, w, number, error);
}
