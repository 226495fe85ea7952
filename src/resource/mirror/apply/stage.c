/* Creates new files, symbolic links and directories in a replica's work area, from local data or from data
 * that the primary sends. */
#include "resource/mirror/apply/apply.h"

#include "base/io.h"
#include "base/text.h"
#include "resource/mirror/fs/entry.h"
#include "resource/mirror/fs/sparse.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define HOLE_HASH_STEP_BYTES (1 << 30) /* maximum bytes of a hole to hash between checks of the stop flag */

const char *apply_work_file_name(uint64_t number, char text[static WORK_NAME_SIZE])
{
        text_format(text, WORK_NAME_SIZE, "%llu", (unsigned long long)number);
        return text;
}

int apply_create_staged_file(const struct applier *c, uint64_t number)
{
        char name[WORK_NAME_SIZE];
        int fd = openat(c->tree->work_fd[WORK_DIR_STAGING], apply_work_file_name(number, name),
                        O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);

        return fd == -1 ? -errno : fd;
}

void apply_remove_staged_file(const struct applier *c, uint64_t number)
{
        char name[WORK_NAME_SIZE];

        unlinkat(c->tree->work_fd[WORK_DIR_STAGING], apply_work_file_name(number, name), 0);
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
        static _Thread_local uint8_t buffer[1 << 17];
        uint64_t at = from;

        for (ssize_t n; at < to && !apply_is_stop_requested(c); at += (uint64_t)n) {
                n = pread(fd, buffer, sizeof(buffer), (off_t)at);
                if (n <= 0)
                        return n == 0 ? -ESTALE : -errno;
                hash_add(c->hash, buffer, (size_t)n);
                uint64_t next = at + (uint64_t)n;
                if (next < to && sparse_is_all_zero(buffer, (size_t)n)) {
                        uint64_t hole = sparse_hole_end(fd, next, to) - next;
                        hole = hole < HOLE_HASH_STEP_BYTES ? hole : HOLE_HASH_STEP_BYTES;
                        hash_add_zeros(c->hash, hole);
                        at += hole;
                }
        }
        return at == to ? 0 : -ESTALE;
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

int apply_clone_or_copy(struct applier *c, int from, int to, uint64_t size)
{
        uint64_t out = 0;

        if (ioctl(to, FICLONE, from) == 0)
                return 0;
        if (ftruncate(to, (off_t)size) == -1)
                return -errno;
        for (uint64_t done = sparse_hole_end(from, 0, size); done < size && !apply_is_stop_requested(c);
             done = sparse_hole_end(from, done, size)) {
                loff_t in = (loff_t)done, at = in;
                uint64_t left = sparse_data_end(from, done, size) - done;
                ssize_t n = copy_file_range(from, &in, to, &at,
                                            left < APPLY_WRITEBACK_BYTES ? left : APPLY_WRITEBACK_BYTES, 0);
                if (n <= 0)
                        return n == 0 ? -ESTALE : -errno;
                done += (uint64_t)n;
                apply_start_writeback(to, done, &out);
        }
        return apply_is_stop_requested(c) ? -ECANCELED : 0;
}

/* Works like apply_finish_staged_file() when `c->hash` already covers the first `hashed` bytes. */
static int finish_partly_hashed_file(struct applier *c, int fd, const struct queued_change *w,
                                     uint64_t number, uint64_t hashed, int error)
{
        uint8_t hash[MIRROR_HASH_SIZE];

        if (!error)
                error = apply_hash_range(c, fd, hashed, w->item.size);
        hash_end(c->hash, hash);
        if (!error && memcmp(hash, w->item.hash, MIRROR_HASH_SIZE) != 0)
                /* Accept the file only if it has the hash that the primary announced (mirror rule M12). */
                error = -ESTALE;
        if (!error && w->item.size >= APPLY_LARGE_FILE_BYTES)
                hash_save_state(c->hash, NULL);
        if (!error)
                error = apply_file_attributes(fd, &w->item);
        close(fd);
        if (error)
                apply_remove_staged_file(c, number);
        return error;
}

int apply_finish_staged_file(struct applier *c, int fd, const struct queued_change *w, uint64_t number,
                             int error)
{
        hash_begin(c->hash);
        return finish_partly_hashed_file(c, fd, w, number, 0, error);
}

/* Creates the new file as a copy of `from`, and closes `from`. */
static int stage_copy_of_file(struct applier *c, int from, const struct queued_change *w, uint64_t number)
{
        int fd = apply_create_staged_file(c, number),
            error = fd < 0 ? fd : apply_clone_or_copy(c, from, fd, w->item.size);

        close(from);
        if (fd < 0)
                return error;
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
        char name[WORK_NAME_SIZE];

        if (!item_equal(&r->item, &s->change->item) ||
            (strcmp(dir, s->change->dir) == 0 && strcmp(r->name, s->change->name) == 0))
                return true;
        auto_close int known = apply_open_if_unchanged(s->applier, dir, r);
        if (known >= 0 && apply_link_open_file(known, s->applier->tree->work_fd[WORK_DIR_STAGING],
                                               apply_work_file_name(s->work_number, name)) == 0)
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
        char name[WORK_NAME_SIZE];
        struct held_file h;

        if (w->item.size == 0) {
                auto_close int fd = apply_create_staged_file(c, number);
                return fd < 0 ? fd : apply_file_attributes(fd, &w->item);
        }
        manifest_visit(manifest_find_by_hash(c->manifest, w->item.hash), try_copy_from_local_file, &s);
        if ((s.error == -ENOENT || s.error == -ESTALE) &&
            manifest_find_held_by_hash(c->manifest, w->item.hash, &h)) {
                int fd = openat(c->tree->work_fd[WORK_DIR_HELD], apply_work_file_name(h.work_number, name),
                                O_RDONLY | O_CLOEXEC);
                s.error = fd == -1 ? -ENOENT : stage_copy_of_file(c, fd, w, number);
        }
        return s.error == -ESTALE ? -ENOENT : s.error;
}

int apply_stage_from_local(struct applier *c, const struct queued_change *w, uint64_t number)
{
        char name[WORK_NAME_SIZE];

        if (w->item.type == ITEM_DIRECTORY || w->item.type == ITEM_SYMLINK)
                return entry_create(c->tree->work_fd[WORK_DIR_STAGING], apply_work_file_name(number, name),
                                    &w->item, -1);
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
        if (fd < 0)
                return error == -ENOTCONN ? error : fd;
        return finish_partly_hashed_file(c, fd, w, number, c->hashed_bytes, error);
}

/* Opens the file that is currently at the path of `w`, as the base of a delta transfer. Returns -ENOENT if
 * there is no usable file. A file with less than a quarter of the new size is not worth the additional
 * requests. */
static int open_delta_base(struct applier *c, const struct queued_change *w, uint64_t *ret_size)
{
        struct manifest_row r;

        if (!manifest_get(c->manifest, w->dir, w->name, &r))
                return -ENOENT;
        int fd = r.item.type == ITEM_FILE && r.item.size >= w->item.size / 4
                         ? apply_open_if_unchanged(c, w->dir, &r)
                         : -ENOENT;
        *ret_size = r.item.size;
        manifest_row_destroy(&r);
        return fd < 0 ? -ENOENT : fd;
}

int apply_stage_from_delta(struct applier *c, const struct queued_change *w, uint64_t number)
{
        uint64_t size;
        int from = open_delta_base(c, w, &size);

        if (from < 0)
                return from;
        int error = apply_stage_from_base(c, w, number, from, size);
        close(from);
        return error;
}

int apply_stage_from_base(struct applier *c, const struct queued_change *w, uint64_t number, int from,
                          uint64_t size)
{
        int fd = apply_create_staged_file(c, number);
        bool cloned = fd >= 0 && ioctl(fd, FICLONE, from) == 0;
        int error = fd < 0 ? fd : ftruncate(fd, (off_t)w->item.size) == -1 ? -errno : 0;

        if (!error)
                error = c->source.fetch_delta(c->source.user, w, from, size, fd, cloned);
        return fd < 0 ? fd : apply_finish_staged_file(c, fd, w, number, error);
}
