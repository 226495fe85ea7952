/* Overwrites the changed blocks of a large file on a replica (mirror rule M40).
 *
 * A patch is a file in the staging directory with the old and the new content of each changed block. It is on
 * disk, under a name that recovery recognizes, for as long as the file may be partly written. */
#include "mirror/apply/in_place.h"

#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/io.h"
#include "base/log.h"
#include "base/path.h"
#include "base/text.h"
#include "mirror/fs/sparse.h"
#include "mirror/snapshot/sqlitedb.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/fs.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define ACTIVE_PATCH_NAME "patch"
#define LINK_SUFFIX       "-directory"
#define RECORD_BYTES      4096
#define READER_WAIT_MS    50 /* how long a reader may delay a patch before the file is copied instead */

static pthread_mutex_t overwrite_lock = PTHREAD_MUTEX_INITIALIZER;

enum side { OLD, NEW };

/* The stored format is this header, followed by records in ascending order. Numbers are little-endian. */
struct patch_header {
        uint64_t inode, size[2], old_mtime;
        char dir[ITEM_PATH_SIZE], name[ITEM_NAME_SIZE];
};

struct patch_record {
        uint64_t offset, size;
        uint8_t bytes[2][RECORD_BYTES]; /* zeros beyond the end of the file */
};

/* Returns false after the last record, or if `*error` is set. */
static bool read_record(int patch, uint64_t index, struct patch_record *r, int *error)
{
        ssize_t n = *error ? 0
                           : pread(patch, r, sizeof(*r),
                                   (off_t)(sizeof(struct patch_header) + index * sizeof(*r)));

        if (n == 0)
                return false;
        if (n != sizeof(*r) || le64toh(r->size) == 0 || le64toh(r->size) > RECORD_BYTES) {
                *error = -EIO;
                return false;
        }
        r->offset = le64toh(r->offset);
        r->size = le64toh(r->size);
        return true;
}

/* Gives the file its old or its new content. Zeros become holes, where the file system has them. */
static int write_side(int patch, int fd, enum side side, uint64_t size)
{
        struct patch_record r;
        int error = 0;

        for (uint64_t i = 0; read_record(patch, i, &r, &error) && r.offset < size; i++)
                if (!sparse_is_all_zero(r.bytes[side], r.size) ||
                    fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)r.offset,
                              (off_t)r.size) == -1)
                        error = io_pwrite_all(fd, r.bytes[side], r.size, r.offset);
        return !error && ftruncate(fd, (off_t)size) == -1 ? -errno : error;
}

/* --- Creating a patch --- */

int patch_add(struct patch *p, uint64_t offset, const uint8_t *bytes, uint64_t size)
{
        int error = 0;

        for (uint64_t done = 0; done < size && !error; done += RECORD_BYTES) {
                size_t n = size - done < RECORD_BYTES ? (size_t)(size - done) : RECORD_BYTES;
                struct patch_record r = {.offset = htole64(offset + done), .size = htole64(n)};
                uint64_t left = offset + done < p->base->size ? p->base->size - offset - done : 0;

                if (bytes)
                        memcpy(r.bytes[NEW], bytes + done, n);
                if (io_pread_all(p->base_fd, r.bytes[OLD], left < n ? (size_t)left : n, offset + done) < 0)
                        return -ENOENT;
                if (left < n || memcmp(r.bytes[OLD], r.bytes[NEW], n) != 0)
                        error = io_write_all(p->fd, &r, sizeof(r));
        }
        return error;
}

/* Checks that the patched file would have the hash that the primary announced (mirror rule M12). */
static int verify_patch(struct applier *c, const struct patch *p, const struct item *new)
{
        uint64_t at = p->hashed_bytes;
        struct patch_record r;
        int error = 0;

        for (uint64_t i = 0; read_record(p->fd, i, &r, &error); i++) {
                error = apply_hash_range(c, p->base_fd, at, r.offset);
                hash_add(c->hash, r.bytes[NEW], r.size);
                at = r.offset + r.size;
        }
        error = error ? error : apply_hash_range(c, p->base_fd, at, new->size);
        if (error || !apply_hash_matches(c, new))
                return error ? error : -ESTALE;
        hash_save_state(c->hash, p->base->hash);
        return 0;
}

static int create_patch(struct applier *c, const struct queued_change *w, uint64_t number,
                        const struct manifest_row *old)
{
        struct patch_header h = {.inode = htole64(old->inode),
                                 .size = {htole64(old->item.size), htole64(w->item.size)},
                                 .old_mtime = htole64((uint64_t)old->item.mtime)};
        auto_close int base = apply_open_if_unchanged(c, w->dir, old);
        auto_close int fd = base < 0 ? -ENOENT : apply_create_staged_file(c, number);
        struct patch p = {.fd = fd, .base_fd = base, .base = &old->item};

        text_copy(h.dir, sizeof(h.dir), w->dir);
        text_copy(h.name, sizeof(h.name), w->name);
        hash_begin(c->hash);
        int error = fd < 0 ? fd : io_write_all(fd, &h, sizeof(h));
        error = error ? error : c->source.fetch_patch(c->source.user, w, &p);
        if (!error && !p.is_exact)
                error = verify_patch(c, &p, &w->item);
        if (!error && old->item.size > w->item.size)
                error = patch_add(&p, w->item.size, nullptr, old->item.size - w->item.size);
        if (error)
                apply_remove_staged_file(c, number);
        return error;
}

int patch_stage(struct applier *c, const struct queued_change *w, uint64_t number)
{
        /* In another file of another size, the content has probably shifted. */
        uint64_t size = w->item.size, margin = w->replaced ? 0 : patch_size_max(size);
        auto_row struct manifest_row old = {0};

        if (!manifest_get(c->manifest, w->dir, w->name, &old) || old.item.type != ITEM_FILE ||
            old.item.size < size - margin || old.item.size > size + margin)
                return -ENOENT;
        return create_patch(c, w, number, &old);
}

/* --- Applying a patch --- */

/* Returns true if the primary has overwritten the very file that `old` describes. A file that was replaced or
 * deleted there might have been moved, and must be held back (mirror rule M14). */
static bool was_overwritten(const struct applier *c, const struct queued_change *w,
                            const struct manifest_row *old)
{
        struct version_stamp known =
                old->stamp.timeline == c->timeline ? old->stamp : timelines_newest(&c->local_history);

        return !w->replaced && known.timeline == c->timeline && w->name_version <= known.version;
}

/* Opens the file for writing, if nothing needs its old content (mirror rules M13, M24). New content with the
 * old mtime might be damage (mirror rule M27). */
static int open_for_overwrite(struct applier *c, const struct queued_change *w,
                              const struct manifest_row *old)
{
        auto_close int dir = tree_open_directory(c->tree, w->dir);
        char path[ITEM_PATH_SIZE];

        if (!was_overwritten(c, w, old) || old->item.mtime == w->item.mtime ||
            !item_path_join(w->dir, w->name, path) || !apply_can_discard_old_file(c, path, old) ||
            sqlitedb_has_log(dir, w->name, SIDECAR_JOURNAL) || sqlitedb_has_log(dir, w->name, SIDECAR_WAL))
                return -1;
        return openat(dir, w->name, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
}

/* The kernel grants a write lease only if no other process has the file open, and then makes open() wait. */
static bool exclude_readers(const struct applier *c, int fd, const struct manifest_row *old)
{
        struct stat st;

        for (int ms = 0; fcntl(fd, F_SETLEASE, F_WRLCK) == -1; ms++) {
                if (errno != EAGAIN || ms == READER_WAIT_MS)
                        return false;
                usleep(1000);
        }
        return tree_stat(c->tree, fd, "", &st) == 0 && st.st_nlink == 1 &&
               apply_file_matches_manifest(old, &st);
}

static int undo_patch(int patch, int fd, uint64_t size, int64_t mtime)
{
        int error = write_side(patch, fd, OLD, size);

        error = error ? error : apply_file_mtime(fd, mtime);
        return !error && fsync(fd) == -1 ? -errno : error;
}

/* Returns false if the patch is complete, or if another program has written to its blocks since the crash. */
static bool is_partly_patched(int patch, const struct patch_header *h, int fd, uint64_t size)
{
        bool complete = size == le64toh(h->size[NEW]);
        struct patch_record r;
        int error = 0;

        for (uint64_t i = 0; read_record(patch, i, &r, &error); i++) {
                uint8_t found[RECORD_BYTES] = {0};
                if (pread(fd, found, r.size, (off_t)r.offset) == -1)
                        return true;
                for (size_t k = 0; k < r.size; k++)
                        if (found[k] != r.bytes[OLD][k] && found[k] != r.bytes[NEW][k])
                                return false;
                complete &= memcmp(found, r.bytes[NEW], r.size) == 0;
        }
        return error || (!complete && (size <= le64toh(h->size[OLD]) || size <= le64toh(h->size[NEW])));
}

static int undo_if_partly_patched(int patch, const struct patch_header *h, int fd)
{
        struct stat st;

        if (fstat(fd, &st) == -1 || fsync(fd) == -1)
                return -errno;
        if (!is_partly_patched(patch, h, fd, (uint64_t)st.st_size))
                return 0;
        return undo_patch(patch, fd, le64toh(h->size[OLD]), (int64_t)le64toh(h->old_mtime));
}

struct guarded_files {
        int patch, fd;
};

/* Runs in a process of its own, which shares the lease. If haven-mirror dies, readers therefore keep waiting until the
 * patch has been undone. */
static int guard_patch(int socket, const void *user)
{
        const struct guarded_files *g = user;
        struct patch_header h;
        char byte;

        prctl(PR_SET_NAME, "haven-undo");
        while (read(socket, &byte, 1) == -1 && errno == EINTR)
                continue;
        return io_pread_all(g->patch, &h, sizeof(h), 0) < 0 ||
               undo_if_partly_patched(g->patch, &h, g->fd) < 0;
}

/* Returns UPDATE_IN_PLACE or a negative errno. */
static int write_patch(struct applier *c, const struct queued_change *w, const struct manifest_row *old,
                       int patch, int fd, struct installed_file *ret_file)
{
        int error = write_side(patch, fd, NEW, w->item.size);

        error = error ? error : in_place_set_attributes(fd, &w->item);
        *ret_file = apply_stat_file(c, fd, "");
        if (!error && (fcntl(fd, F_SETLEASE, F_UNLCK) == -1 || fsync(fd) == -1))
                error = -errno;
        if (!error || undo_patch(patch, fd, old->item.size, old->item.mtime) == 0)
                unlinkat(c->tree->work_fd[WORK_DIR_STAGING], ACTIVE_PATCH_NAME, 0);
        if (error)
                manifest_update_inode(c->manifest, w->dir, w->name, old->inode, CTIME_LINKS_CHANGED);
        return error ? error : UPDATE_IN_PLACE;
}

/* Returns UPDATE_IN_PLACE, 0 if the file must be copied instead, or a negative errno. */
static int overwrite_file(struct applier *c, const struct queued_change *w, const struct manifest_row *old,
                          int patch, const char *patch_name, struct installed_file *ret_file)
{
        auto_close int fd = open_for_overwrite(c, w, old);
        int work = c->tree->work_fd[WORK_DIR_STAGING];

        if (fd < 0)
                return 0;
        /* The lock makes patch_recover() in another process wait. */
        if (flock(patch, LOCK_EX) == -1 || fsync(patch) == -1)
                return -errno;
        if (renameat2(work, patch_name, work, ACTIVE_PATCH_NAME, RENAME_NOREPLACE) == -1)
                return 0;
        pid_t guard = -1;
        auto_close int socket =
                fsync(work) == 0 && exclude_readers(c, fd, old)
                        ? child_fork_with_socket(guard_patch, &(struct guarded_files){patch, fd}, SOCK_STREAM,
                                                 &guard)
                        : -1;
        if (socket < 0) {
                unlinkat(work, ACTIVE_PATCH_NAME, 0);
                return 0;
        }
        int result = write_patch(c, w, old, patch, fd, ret_file);
        kill(guard, SIGKILL);
        (void)child_wait(guard);
        return result;
}

/* Replaces the staged patch by a patched copy of the file. */
static int stage_patched_copy(struct applier *c, const struct queued_change *w,
                              const struct manifest_row *old, int patch, uint64_t number)
{
        apply_remove_staged_file(c, number);
        auto_close int base = apply_open_if_unchanged(c, w->dir, old);
        auto_close int fd = base < 0 ? base : apply_create_staged_file(c, number);
        int error = fd < 0 ? fd : apply_clone_or_copy(c, base, fd, old->item.size);
        auto_close int still_unchanged = apply_open_if_unchanged(c, w->dir, old);

        if (error || still_unchanged < 0)
                return error ? error : -ESTALE;
        error = write_side(patch, fd, NEW, w->item.size);
        error = error ? error : apply_file_attributes(fd, &w->item);
        return error ? error : apply_sync_file(c, fd);
}

static bool has_reflinks(int work, int file)
{
        auto_close int probe = openat(work, ".", O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);

        return ioctl(probe, FICLONERANGE,
                     &(struct file_clone_range){.src_fd = file, .src_length = RECORD_BYTES}) == 0;
}

int patch_apply(struct applier *c, const struct queued_change *w, uint64_t number,
                struct installed_file *ret_file)
{
        int work = c->tree->work_fd[WORK_DIR_STAGING];
        char name[WORK_NAME_SIZE];
        auto_close int patch = openat(work, apply_work_file_name(number, name), O_RDONLY | O_CLOEXEC);
        auto_row struct manifest_row old = {0};

        if (patch == -1 || !manifest_get(c->manifest, w->dir, w->name, &old))
                return -ESTALE;
        pthread_mutex_lock(&overwrite_lock);
        int result = has_reflinks(work, patch) ? 0 : overwrite_file(c, w, &old, patch, name, ret_file);
        pthread_mutex_unlock(&overwrite_lock);
        if (result == UPDATE_IN_PLACE)
                in_place_record_update(c, old.item.hash);
        return result ? result : stage_patched_copy(c, w, &old, patch, number);
}

void patch_prepare_exit(void)
{
        pthread_mutex_lock(&overwrite_lock);
}

/* --- Recovery --- */

/* Returns 0 if the error means that there is nothing to undo. */
static int unless_absent(int error)
{
        return error == -ENOENT || error == -ENOTDIR || error == -ELOOP || error == -EXDEV ||
                               error == -ENODATA
                       ? 0
                       : error;
}

int patch_recover(const struct mirror_tree *tree)
{
        auto_close int patch =
                openat(tree->work_fd[WORK_DIR_STAGING], ACTIVE_PATCH_NAME, O_RDONLY | O_CLOEXEC);
        struct patch_header h = {0};
        struct stat st;
        int error =
                patch == -1 || flock(patch, LOCK_EX) == -1 ? -errno : io_pread_all(patch, &h, sizeof(h), 0);

        if (patch == -1 || error)
                return unless_absent(error);
        if (fstat(patch, &st) == 0 &&
            st.st_nlink == 0) /* The process that held the lock has finished the patch. */
                return 0;
        h.dir[sizeof(h.dir) - 1] = h.name[sizeof(h.name) - 1] = '\0';
        auto_close int dir = item_path_is_valid(h.dir, h.name) ? tree_open_directory(tree, h.dir) : -ENOENT;
        if (dir < 0 || tree_stat(tree, dir, h.name, &st) == -1)
                return unless_absent(dir < 0 ? dir : -errno);
        if (st.st_ino != le64toh(h.inode))
                return 0;
        auto_close int fd = openat(dir, h.name, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        error = fd == -1 ? -errno : undo_if_partly_patched(patch, &h, fd);
        if (error)
                log_error(
                        "%s: cannot undo the interrupted update of %s: %s; do not use this node's copy of that file",
                        tree->path, text_sanitize(h.name), strerror(-error));
        return error;
}

/* --- Recovery at boot --- */

void patch_register_tree(const struct mirror_tree *tree, const char *manifest_path)
{
        const char *link = PATH_FORMAT("%s" LINK_SUFFIX, manifest_path);

        if (symlink(tree->path, link) == 0)
                (void)directory_sync_parent(link);
}

/* The directory may no longer be mirrored, and tree_open() would then create a work area. */
static bool has_active_patch(const char *path)
{
        const char *staging = tree_work_dir_names[WORK_DIR_STAGING];

        return access(PATH_FORMAT("%s/" TREE_WORK_AREA_NAME "/%s/" ACTIVE_PATCH_NAME, path, staging), F_OK) ==
                       0 ||
               access(PATH_FORMAT("%s/../" TREE_WORK_AREA_NAME "%s/%s/" ACTIVE_PATCH_NAME, path,
                                  strrchr(path, '/'), staging),
                      F_OK) == 0;
}

static bool recover_registered_tree(const char *link)
{
        char path[PATH_MAX] = "", why[TREE_ERROR_SIZE];
        struct mirror_tree tree;

        if (readlink(link, path, sizeof(path) - 1) == -1 || path[0] != '/' || !has_active_patch(path))
                return true;
        if (tree_open(path, &tree, why) < 0) {
                log_error("%s", why);
                return false;
        }
        int error = patch_recover(&tree);
        tree_close(&tree);
        return !error;
}

int patch_recover_main(char *const *state_dirs)
{
        int status = EXIT_SUCCESS;

        for (; *state_dirs; state_dirs++) {
                glob_t links = {0};
                (void)glob(PATH_FORMAT("%s/*" LINK_SUFFIX, *state_dirs), 0, nullptr, &links);
                for (size_t i = 0; i < links.gl_pathc; i++)
                        if (!recover_registered_tree(links.gl_pathv[i]))
                                status = EXIT_FAILURE;
                globfree(&links);
        }
        return status;
}
