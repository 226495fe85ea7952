/* Appends to files and changes their attributes in place on a replica (mirror rule M25).
 *
 * The appended data is received and verified before the file is touched. During the write, the work area
 * holds an undo record: a hard link to the file, whose name says how to undo the append. The link reaches the
 * disk before the data, and is removed after the data is on disk. */
#include "mirror/apply/in_place.h"

#include "base/cleanup.h"
#include "base/io.h"
#include "base/log.h"
#include "base/text.h"
#include "mirror/apply/rename.h"
#include "mirror/fs/sparse.h"
#include "mirror/scan/content.h"
#include "mirror/snapshot/sqlitedb.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define APPEND_BUFFER_BYTES_MAX (1 << 20) /* maximum size of an append that is buffered in memory */
#define UNDO_RECORD_PREFIX      "append"
#define FILE_NAME_SIZE          128

static const char *undo_record_name(const struct queued_change *w, uint64_t number,
                                    const struct in_place_update *u, char name[static FILE_NAME_SIZE])
{
        text_format(name, FILE_NAME_SIZE, UNDO_RECORD_PREFIX " %llu %llu %lld %llu",
                    (unsigned long long)u->old_size, (unsigned long long)w->item.size, (long long)u->mtime,
                    (unsigned long long)number);
        return name;
}

static int open_at(int at, const char *name, int flags)
{
        int fd = openat(at, name, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);

        return fd == -1 ? -errno : fd;
}

/* Opens the file to be updated. Returns -ESTALE if another process has changed the file since its inode and
 * ctime were recorded in `u->file`. */
static int open_file_to_update(const struct applier *c, const struct queued_change *w, uint64_t number,
                               const struct in_place_update *u, int flags)
{
        auto_close int dir = u->moved ? -1 : tree_open_directory(c->tree, w->dir);
        auto_close int fd = u->moved  ? open_at(c->tree->work_fd[WORK_DIR_STAGING], WORK_NAME(number), flags)
                            : dir < 0 ? dir
                                      : open_at(dir, w->name, flags);

        if (fd < 0)
                return fd;
        struct installed_file now = apply_stat_file(c, fd, "");
        return now.inode == u->file.inode && now.ctime == u->file.ctime ? take_fd(&fd) : -ESTALE;
}

/* --- Planning --- */

/* Returns true if the file may be changed in place. Such a change affects all hard links, so the file must
 * have no link that the primary does not have. */
static bool can_update_in_place(struct applier *c, const struct queued_change *w, int fd)
{
        struct statx flags;
        struct stat st;

        if (tree_stat(c->tree, fd, "", &st) == -1 || statx(fd, "", AT_EMPTY_PATH, 0, &flags) == -1 ||
            flags.stx_attributes & (STATX_ATTR_IMMUTABLE | STATX_ATTR_APPEND) || content_has_writer(fd))
                return false;
        return st.st_nlink == 1 ||
               (w->item.hard_link_id &&
                manifest_count_links(c->manifest, st.st_ino, w->item.hard_link_id) == st.st_nlink);
}

static enum update_plan plan_same_name_update(struct applier *c, const struct queued_change *w,
                                              const struct manifest_row *r, struct in_place_update *u)
{
        bool same = item_same_content(&r->item, &w->item);
        struct stat st;

        /* If the appended part is much larger than the old file, transferring the whole file costs little
         * more. */
        if (!same && (r->item.size < APPEND_FILE_SIZE_MIN || r->item.size >= w->item.size ||
                      r->item.size < w->item.size / 4))
                return UPDATE_NONE;
        auto_close int fd = apply_open_if_unchanged(c, w->dir, r);
        if (fd < 0 || fstat(fd, &st) == -1 || (uint64_t)st.st_size != r->item.size ||
            (same && !can_update_in_place(c, w, fd)))
                return UPDATE_NONE;
        u->old_size = r->item.size;
        u->mtime = r->item.mtime;
        u->file = (struct installed_file){.inode = r->inode, .ctime = item_timespec_ns(&st.st_ctim)};
        memcpy(u->hash, r->item.hash, MIRROR_HASH_SIZE);
        bool is_database = sqlitedb_page_size(fd) != 0; /* A commit never only appends. */
        return same ? UPDATE_ATTRIBUTES : is_database ? UPDATE_NONE : UPDATE_APPEND;
}

/* Looks for a renamed file to append to. A log that is rotated while it is being written arrives under its
 * new name with a few more lines. */
static bool plan_append_to_renamed_file(struct applier *c, const struct queued_change *w, uint64_t number,
                                        struct in_place_update *u)
{
        uint64_t min_size = w->item.size - w->item.size / 8;
        struct rename_source old;
        struct stat st;

        if (w->item.size < APPLY_LARGE_FILE_BYTES ||
            !rename_reuse_shorter_file(c, w, number, u->old_size < min_size ? min_size : u->old_size + 1,
                                       &old))
                return false;
        if (tree_stat(c->tree, c->tree->work_fd[WORK_DIR_STAGING], WORK_NAME(number), &st) == -1) {
                apply_remove_staged_file(c, number);
                return false;
        }
        *u = (struct in_place_update){.old_size = old.size,
                                      .moved = true,
                                      .spool_fd = -1,
                                      .mtime = item_timespec_ns(&st.st_mtim),
                                      .file = {.inode = st.st_ino, .ctime = item_timespec_ns(&st.st_ctim)}};
        memcpy(u->hash, old.hash, MIRROR_HASH_SIZE);
        return true;
}

enum update_plan in_place_plan_update(struct applier *c, const struct queued_change *w, uint64_t number,
                                      struct in_place_update *ret_update)
{
        enum update_plan plan = UPDATE_NONE;
        auto_row struct manifest_row r = {0};

        *ret_update = (struct in_place_update){.spool_fd = -1};
        if (manifest_get(c->manifest, w->dir, w->name, &r) && r.item.type == ITEM_FILE)
                plan = plan_same_name_update(c, w, &r, ret_update);
        if (plan == UPDATE_ATTRIBUTES)
                return plan;
        bool here = apply_has_local_content(c, w->item.hash);
        if (here && rename_reuse_file(c, w, number))
                return UPDATE_REUSED_RENAMED_FILE;
        if (!here && plan_append_to_renamed_file(c, w, number, ret_update))
                return UPDATE_APPEND;
        if (plan == UPDATE_APPEND)
                rename_prevent_reuse(c, w);
        return plan;
}

/* --- Receiving the appended data --- */

/* Returns true if the old content followed by the appended data has the hash that the primary announced
 * (mirror rule M12). The old content is read only if its hash state is not cached. */
static bool is_valid_append(struct applier *c, const struct queued_change *w, const struct in_place_update *u,
                            int fd)
{
        if (!hash_restore_state(c->hash, u->hash)) {
                hash_begin(c->hash);
                if (apply_hash_range(c, fd, 0, u->old_size) != 0)
                        return false;
        }
        if (apply_hash_range(c, u->spool_fd, u->old_size, w->item.size) != 0 ||
            !apply_hash_matches(c, &w->item))
                return false;
        hash_save_state(c->hash, u->hash);
        return true;
}

/* Writes the appended data to `fd`, preserving holes. */
static int write_appended_data(const struct applier *c, const struct queued_change *w,
                               const struct in_place_update *u, int fd)
{
        static thread_local uint8_t buffer[1 << 17];
        int spool = u->spool_fd, error = 0;
        uint64_t size = w->item.size, out = u->old_size, end = 0;

        for (uint64_t at = u->old_size; !error && (at = sparse_hole_end(spool, at, size)) < size;) {
                end = at < end ? end : sparse_data_end(spool, at, size);
                uint64_t left = end - at;
                ssize_t n = pread(spool, buffer, left < sizeof(buffer) ? left : sizeof(buffer), (off_t)at);
                error = n <= 0                       ? -EIO
                        : apply_is_stop_requested(c) ? -ECANCELED
                                                     : io_pwrite_all(fd, buffer, (size_t)n, at);
                at += (uint64_t)n;
                if (!error)
                        apply_start_writeback(fd, at, &out);
        }
        if (!error && lseek(fd, 0, SEEK_END) != (off_t)size && ftruncate(fd, (off_t)size) == -1)
                error = -errno;
        return error;
}

/* Creates the undo record, a hard link whose name tells crash recovery how to undo the append. Returns false
 * if the file cannot be extended in place; for example, a running program cannot be opened for writing. */
static bool begin_append(struct applier *c, const struct queued_change *w, uint64_t number,
                         struct in_place_update *u)
{
        int work = c->tree->work_fd[WORK_DIR_STAGING];
        auto_close int fd = open_file_to_update(c, w, number, u, O_WRONLY);
        char name[FILE_NAME_SIZE];

        if (fd < 0)
                return false;
        bool begun = apply_link_open_file(fd, work, undo_record_name(w, number, u, name)) == 0;
        if (begun && !c->tree->has_ordered_writes && fsync(work) == -1) {
                unlinkat(work, name, 0);
                begun = false;
        }
        u->file.ctime = apply_stat_file(c, fd, "").ctime;
        return begun;
}

/* Creates a new file from the old file and the appended data. The old part is a reflink if the file system
 * supports that, and otherwise a copy. */
static int copy_and_append(struct applier *c, const struct queued_change *w, uint64_t number,
                           const struct in_place_update *u, int from)
{
        if (u->moved)
                apply_remove_staged_file(c, number);
        int fd = apply_create_staged_file(c, number);
        if (fd < 0)
                return fd;
        int error = apply_clone_or_copy(c, from, fd, u->old_size);
        error = error ? error : write_appended_data(c, w, u, fd);
        error = apply_finish_staged_file(c, fd, w, number, error);
        return error == -ESTALE ? -ENOENT : error;
}

int in_place_receive_appended_data(struct applier *c, const struct queued_change *w, uint64_t number,
                                   struct in_place_update *u)
{
        int error = 0;

        u->spool_fd = transfer_take_tail(c, w);
        if (u->spool_fd == -1) {
                if (w->item.size - u->old_size <= APPEND_BUFFER_BYTES_MAX)
                        u->spool_fd = memfd_create("haven-append", MFD_CLOEXEC);
                if (u->spool_fd == -1)
                        u->spool_fd = tree_create_scratch_file(c->tree);
                error = c->source.receive(c->source.user, w, u->spool_fd);
        }
        auto_close int fd = error ? -1 : open_file_to_update(c, w, number, u, O_RDONLY);
        if (!error && (fd < 0 || !is_valid_append(c, w, u, fd)))
                error = -ENOENT;
        bool in_place = !error && (u->moved || (!w->replaced && can_update_in_place(c, w, fd))) &&
                        begin_append(c, w, number, u);
        if (!error && !in_place)
                error = copy_and_append(c, w, number, u, fd);
        if (in_place && !u->moved)
                return UPDATE_IN_PLACE;
        if (in_place)
                error = in_place_finish_update(c, w, number, u, in_place_apply_update(c, w, number, u));
        cleanup_close(&u->spool_fd);
        if (error)
                apply_remove_staged_file(c, number);
        return error;
}

/* --- Changing the file --- */

/* The owner and the mode cannot be changed in one step. Before the owner changes, the mode is therefore reduced
 * to the permissions that both the old and the new mode grant, so that nobody gains access in between. */
int in_place_set_attributes(int fd, const struct item *is)
{
        struct stat st;

        if (fstat(fd, &st) == -1)
                return -errno;
        if ((st.st_uid != is->uid || st.st_gid != is->gid) && fchmod(fd, st.st_mode & is->mode) == -1)
                return -errno;
        return apply_file_attributes(fd, is);
}

int in_place_apply_update(struct applier *c, const struct queued_change *w, uint64_t number,
                          struct in_place_update *u)
{
        bool appends = u->old_size < w->item.size;
        auto_close int fd = open_file_to_update(c, w, number, u, appends ? O_WRONLY : O_RDONLY);

        if (fd == -ESTALE)
                u->file.ctime = 0;
        if (fd < 0)
                return fd;
        int error = appends ? write_appended_data(c, w, u, fd) : 0;
        if (!error && appends)
                (void)sync_file_range(fd, (off_t)u->old_size, 0, SYNC_FILE_RANGE_WRITE);
        error = error ? error : in_place_set_attributes(fd, &w->item);
        u->file.ctime = apply_stat_file(c, fd, "").ctime;
        return error;
}

static bool undo_append(int fd, uint64_t size, int64_t mtime)
{
        return ftruncate(fd, (off_t)size) == 0 && apply_file_mtime(fd, mtime) == 0 && fsync(fd) == 0;
}

static uint8_t *updated_hash_slot(const struct applier *c, const uint8_t hash[static MIRROR_HASH_SIZE])
{
        return (uint8_t *)c->updated_hashes[(hash[0] << 8 | hash[1]) % ARRAY_SIZE(c->updated_hashes)];
}

void in_place_record_update(struct applier *c, const uint8_t hash[static MIRROR_HASH_SIZE])
{
        memcpy(updated_hash_slot(c, hash), hash, MIRROR_HASH_SIZE);
}

bool in_place_was_updated(const struct applier *c, const uint8_t hash[static MIRROR_HASH_SIZE])
{
        return memcmp(updated_hash_slot(c, hash), hash, MIRROR_HASH_SIZE) == 0;
}

/* Completes or undoes an append. If neither succeeds, the undo record stays for in_place_recover_append(). */
static int end_append(struct applier *c, const struct queued_change *w, uint64_t number,
                      struct in_place_update *u, int error)
{
        char name[FILE_NAME_SIZE];
        int work = c->tree->work_fd[WORK_DIR_STAGING];
        auto_close int fd = open_at(work, undo_record_name(w, number, u, name), O_WRONLY);
        /* A ctime of 0 means that another process has changed the file, and this update has not touched
         * it. */
        bool ours = u->file.ctime != 0;

        cleanup_close(&u->spool_fd);
        if (fd < 0 && !ours)
                unlinkat(work, name, 0);
        if (fd < 0)
                return error ? error : fd;
        error = error ? error : apply_sync_file(c, fd);
        if (!error || !ours || undo_append(fd, u->old_size, u->mtime))
                unlinkat(work, name, 0);
        else
                u->file.ctime = 0;
        if (u->file.ctime != 0)
                u->file.ctime = apply_stat_file(c, fd, "").ctime;
        if (!error)
                in_place_record_update(c, u->hash);
        return error;
}

int in_place_finish_update(struct applier *c, const struct queued_change *w, uint64_t number,
                           struct in_place_update *u, int error)
{
        if (u->old_size < w->item.size)
                error = end_append(c, w, number, u, error);
        if (error && !u->moved && u->file.ctime != 0)
                manifest_update_inode(c->manifest, w->dir, w->name, u->file.inode, CTIME_LINKS_CHANGED);
        if (error)
                return error;
        if (u->moved || w->item.hard_link_id)
                manifest_update_hard_links(c->manifest, u->file.inode, &w->item,
                                           u->moved ? CTIME_LINKS_CHANGED : u->file.ctime);
        if (!u->moved)
                apply_record_in_manifest(c, w, &u->file);
        return 0;
}

void in_place_recover_append(const struct applier *c, const char *name)
{
        struct stat st;
        char *at;

        if (strncmp(name, UNDO_RECORD_PREFIX " ", sizeof(UNDO_RECORD_PREFIX)) != 0)
                return;
        int64_t from = strtoll(name + sizeof(UNDO_RECORD_PREFIX), &at, 10);
        int64_t to = strtoll(at, &at, 10);
        int64_t mtime = strtoll(at, &at, 10);
        if (*at != ' ')
                return;
        auto_close int fd = open_at(c->tree->work_fd[WORK_DIR_STAGING], name, O_WRONLY);
        if (fd < 0 || fstat(fd, &st) == -1) {
                log_error(
                        "%s: cannot undo an interrupted append: %s; check the disk, and run 'haven mirror verify'",
                        c->tree->path, strerror(errno));
                return;
        }
        /* Undo the append only if the file's size is within the range that this append could have
         * produced. */
        if (from > 0 && st.st_size > from && st.st_size <= to && !undo_append(fd, (uint64_t)from, mtime))
                log_error(
                        "%s: cannot undo an interrupted append to the file with inode %llu: %s; check the disk and the end of that file",
                        c->tree->path, (unsigned long long)st.st_ino, strerror(errno));
}
