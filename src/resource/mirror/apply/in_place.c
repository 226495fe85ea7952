/* Appends to files and changes their attributes in place on a replica (M25).
 *
 * The appended data is received and verified before the file is touched. During the write, the work area
 * holds an undo record: a hard link to the file, whose name says how to undo the append. The link reaches the
 * disk before the data, and is removed after the data is on disk. */
#include "resource/mirror/apply/in_place.h"

#include "base/io.h"
#include "base/text.h"
#include "resource/mirror/scan/content.h"
#include "resource/mirror/apply/rename.h"
#include "resource/mirror/fs/sparse.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define SPOOL_MOST (1 << 20) /* maximum size of an append that is buffered in memory */
#define SPOOLS     128       /* maximum number of appends that are buffered at once */
#define RECORD     "append"
#define NAME       128

static const char *record_name(const struct wanted *w, uint64_t number, const struct update *u,
                               char name[static NAME])
{
        text_format(name, NAME, RECORD " %llu %llu %lld %llu", (unsigned long long)u->from,
                    (unsigned long long)w->is.size, (long long)u->mtime, (unsigned long long)number);
        return name;
}

static const char *spool_name(uint64_t number, char name[static NAME])
{
        text_format(name, NAME, "tail %llu", (unsigned long long)number);
        return name;
}

static int open_at(int at, const char *name, int flags)
{
        int fd = openat(at, name, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);

        return fd == -1 ? -errno : fd;
}

/* Opens the file to be updated. Returns -ESTALE if another process has changed the file since the last
 * step. */
static int open_file(const struct copy *c, const struct wanted *w, uint64_t number, const struct update *u,
                     int flags)
{
        char name[COPY_FILE];
        struct stat st;
        int at = u->moved ? c->tree->part[TREE_NEW] : tree_directory(c->tree, w->dir);

        if (at < 0)
                return at;
        int fd = open_at(at, u->moved ? copy_file(number, name) : w->name, flags);
        if (!u->moved)
                close(at);
        if (fd < 0 || (tree_stat(c->tree, fd, "", &st) == 0 && st.st_ino == u->file.inode &&
                       item_time(&st.st_ctim) == u->file.ctime))
                return fd;
        close(fd);
        return -ESTALE;
}

static void observe(const struct copy *c, int fd, struct update *u)
{
        struct stat st;

        u->file.ctime = tree_stat(c->tree, fd, "", &st) == 0 ? item_time(&st.st_ctim) : 0;
}

/* --- Planning --- */

/* Returns true if the file may be changed in place. Such a change affects all hard links, so the file must
 * have no link that the primary does not have. */
static bool may_change(struct copy *c, const struct wanted *w, int fd)
{
        struct statx flags;
        struct stat st;

        if (tree_stat(c->tree, fd, "", &st) == -1 || statx(fd, "", AT_EMPTY_PATH, 0, &flags) == -1 ||
            flags.stx_attributes & (STATX_ATTR_IMMUTABLE | STATX_ATTR_APPEND) || content_is_written(fd))
                return false;
        return st.st_nlink == 1 ||
               (w->is.shared && manifest_count_links(c->manifest, st.st_ino, w->is.shared) == st.st_nlink);
}

static enum update_plan plan_own(struct copy *c, const struct wanted *w, const struct row *r,
                                 struct update *u)
{
        bool same = item_same_content(&r->is, &w->is);
        struct stat st;

        /* If the appended part is much larger than the old file, transferring the whole file costs little
         * more. */
        if (!same && (r->is.size < UPDATE_LEAST || r->is.size >= w->is.size || r->is.size < w->is.size / 4))
                return UPDATE_NONE;
        int fd = copy_open_known(c, w->dir, r);
        if (fd < 0)
                return UPDATE_NONE;
        bool usable =
                fstat(fd, &st) == 0 && (uint64_t)st.st_size == r->is.size && (!same || may_change(c, w, fd));
        close(fd);
        if (!usable)
                return UPDATE_NONE;
        u->from = r->is.size;
        u->mtime = r->is.mtime;
        u->file = (struct placed){.inode = r->inode, .ctime = item_time(&st.st_ctim)};
        memcpy(u->hash, r->is.hash, MIRROR_HASH);
        return same ? UPDATE_ATTRIBUTES : UPDATE_TAIL;
}

/* Looks for a renamed file to append to. A log that is rotated while it is being written arrives under its
 * new name with a few more lines. */
static bool plan_moved(struct copy *c, const struct wanted *w, uint64_t number, struct update *u)
{
        uint64_t least = w->is.size - w->is.size / 8;
        char name[COPY_FILE];
        struct reusable old;
        struct stat st;

        if (w->is.size < COPY_LARGE ||
            !move_take_shorter(c, w, number, u->from < least ? least : u->from + 1, &old))
                return false;
        if (tree_stat(c->tree, c->tree->part[TREE_NEW], copy_file(number, name), &st) == -1) {
                copy_drop(c, number);
                return false;
        }
        *u = (struct update){.from = old.size,
                             .moved = true,
                             .spool = -1,
                             .mtime = item_time(&st.st_mtim),
                             .file = {.inode = st.st_ino, .ctime = item_time(&st.st_ctim)}};
        memcpy(u->hash, old.hash, MIRROR_HASH);
        return true;
}

enum update_plan update_plan(struct copy *c, const struct wanted *w, uint64_t number,
                             struct update *ret_update)
{
        enum update_plan plan = UPDATE_NONE;
        struct row r;

        *ret_update = (struct update){.spool = -1};
        if (manifest_get(c->manifest, w->dir, w->name, &r)) {
                if (r.is.kind == ITEM_FILE)
                        plan = plan_own(c, w, &r, ret_update);
                row_done(&r);
        }
        if (plan == UPDATE_ATTRIBUTES)
                return plan;
        bool here = copy_has_content(c, w->is.hash);
        if (here && move_take(c, w, number))
                return UPDATE_MOVED;
        if (!here && plan_moved(c, w, number, ret_update))
                return UPDATE_TAIL;
        if (plan == UPDATE_TAIL)
                move_keep(c, w);
        return plan;
}

/* --- Receiving the appended data --- */

static int create_spool(struct copy *c, const struct wanted *w, uint64_t number, struct update *u)
{
        char name[NAME];

        if (w->is.size - u->from <= SPOOL_MOST && c->spools < SPOOLS)
                u->spool = memfd_create("haven-append", MFD_CLOEXEC);
        if (u->spool == -1)
                return open_at(c->tree->part[TREE_NEW], spool_name(number, name), O_RDWR | O_CREAT | O_EXCL);
        c->spools++;
        return u->spool;
}

static void drop_spool(struct copy *c, uint64_t number, struct update *u)
{
        char name[NAME];

        if (u->spool == -1) {
                unlinkat(c->tree->part[TREE_NEW], spool_name(number, name), 0);
                return;
        }
        close(u->spool);
        u->spool = -1;
        c->spools--;
}

/* Returns true if the old content followed by the appended data has the published hash (M12). The old content
 * is read only if its hash state is not cached. */
static bool is_continuation(struct copy *c, const struct wanted *w, const struct update *u, int fd, int spool)
{
        uint8_t hash[MIRROR_HASH];

        if (!hash_resume(c->hash, u->hash)) {
                hash_begin(c->hash);
                if (copy_hash(c, fd, 0, u->from) != 0)
                        return false;
        }
        if (copy_hash(c, spool, u->from, w->is.size) != 0)
                return false;
        hash_end(c->hash, hash);
        if (memcmp(hash, w->is.hash, MIRROR_HASH) != 0)
                return false;
        hash_keep(c->hash, u->hash);
        return true;
}

/* Writes the appended data to `fd`, preserving holes. */
static int write_tail(const struct copy *c, const struct wanted *w, uint64_t number, const struct update *u,
                      int fd)
{
        static _Thread_local uint8_t buffer[1 << 17];
        char name[NAME];
        int spool = u->spool != -1 ? u->spool
                                   : open_at(c->tree->part[TREE_NEW], spool_name(number, name), O_RDONLY);
        int error = spool < 0 ? spool : 0;
        uint64_t size = w->is.size, out = u->from, end = 0;

        for (uint64_t at = u->from; !error && (at = hole_end(spool, at, size)) < size;) {
                end = at < end ? end : data_end(spool, at, size);
                uint64_t left = end - at;
                ssize_t n = pread(spool, buffer, left < sizeof(buffer) ? left : sizeof(buffer), (off_t)at);
                error = n <= 0            ? -EIO
                        : copy_stopped(c) ? -ECANCELED
                                          : io_pwrite_all(fd, buffer, (size_t)n, at);
                at += (uint64_t)n;
                if (!error)
                        copy_write_out(fd, at, &out);
        }
        if (!error && lseek(fd, 0, SEEK_END) != (off_t)size && ftruncate(fd, (off_t)size) == -1)
                error = -errno;
        if (spool >= 0 && spool != u->spool)
                close(spool);
        return error;
}

/* Creates the undo record. Returns false if the file cannot be extended in place; for example, a running
 * program cannot be opened for writing. */
static bool begin_append(struct copy *c, const struct wanted *w, uint64_t number, struct update *u)
{
        int work = c->tree->part[TREE_NEW], fd = open_file(c, w, number, u, O_WRONLY);
        char name[NAME];

        if (fd < 0)
                return false;
        bool begun = copy_name_file(fd, work, record_name(w, number, u, name)) == 0;
        if (begun && !c->tree->ordered && fsync(work) == -1) {
                unlinkat(work, name, 0);
                begun = false;
        }
        observe(c, fd, u);
        close(fd);
        return begun;
}

/* Creates a new file from the old file and the appended data. The old part is a reflink if the file system
 * supports that, and otherwise a copy. */
static int extend_copy(struct copy *c, const struct wanted *w, uint64_t number, const struct update *u,
                       int from)
{
        if (u->moved)
                copy_drop(c, number);
        int fd = copy_open_new(c, number);
        if (fd < 0)
                return fd;
        int error = copy_bytes(c, from, fd, u->from);
        error = error ? error : write_tail(c, w, number, u, fd);
        error = copy_finish_file(c, fd, w, number, error);
        return error == -ESTALE ? -ENOENT : error;
}

int update_receive(struct copy *c, const struct wanted *w, uint64_t number, struct update *u)
{
        int spool = create_spool(c, w, number, u), error = c->owner.receive(c->owner.user, w, spool);

        if (spool < 0 && error != -ENOTCONN)
                error = spool;
        int fd = error ? -1 : open_file(c, w, number, u, O_RDONLY);
        if (!error && (fd < 0 || !is_continuation(c, w, u, fd, spool)))
                error = -ENOENT;
        if (spool >= 0 && spool != u->spool)
                close(spool);
        bool in_place = !error && (u->moved || (!w->replaced && may_change(c, w, fd))) &&
                        begin_append(c, w, number, u);
        if (!error && !in_place)
                error = extend_copy(c, w, number, u, fd);
        if (fd >= 0)
                close(fd);
        if (in_place && !u->moved)
                return UPDATE_IN_PLACE;
        if (in_place)
                error = update_finish(c, w, number, u, update_apply(c, w, number, u));
        drop_spool(c, number, u);
        if (error)
                copy_drop(c, number);
        return error;
}

/* --- Changing the file --- */

/* Sets the attributes of a file that applications can already access. The owner and the mode cannot be
 * changed in one step. Before the owner changes, the mode is therefore reduced to the permissions that both
 * the old and the new mode grant, so that nobody gains access in between. */
static int set_attributes(int fd, const struct item *is)
{
        struct stat st;

        if (fstat(fd, &st) == -1)
                return -errno;
        if ((st.st_uid != is->uid || st.st_gid != is->gid) && fchmod(fd, st.st_mode & is->mode) == -1)
                return -errno;
        return copy_dress(fd, is);
}

int update_apply(struct copy *c, const struct wanted *w, uint64_t number, struct update *u)
{
        bool appends = u->from < w->is.size;
        int fd = open_file(c, w, number, u, appends ? O_WRONLY : O_RDONLY);

        if (fd == -ESTALE)
                u->file.ctime = 0;
        if (fd < 0)
                return fd;
        int error = appends ? write_tail(c, w, number, u, fd) : 0;
        if (!error && appends)
                (void)sync_file_range(fd, (off_t)u->from, 0, SYNC_FILE_RANGE_WRITE);
        error = error ? error : set_attributes(fd, &w->is);
        observe(c, fd, u);
        close(fd);
        return error;
}

static bool undo(int fd, uint64_t size, int64_t mtime)
{
        return ftruncate(fd, (off_t)size) == 0 && copy_date(fd, mtime) == 0 && fsync(fd) == 0;
}

static uint8_t *extended_slot(const struct copy *c, const uint8_t hash[static MIRROR_HASH])
{
        return (uint8_t *)c->extended[(hash[0] << 8 | hash[1]) % COUNT(c->extended)];
}

bool update_has_extended(const struct copy *c, const uint8_t hash[static MIRROR_HASH])
{
        return memcmp(extended_slot(c, hash), hash, MIRROR_HASH) == 0;
}

/* Completes or undoes an append. If neither succeeds, the undo record stays for update_recover(). */
static int end_append(struct copy *c, const struct wanted *w, uint64_t number, struct update *u, int error)
{
        char name[NAME];
        int work = c->tree->part[TREE_NEW], fd = open_at(work, record_name(w, number, u, name), O_WRONLY);
        /* A ctime of 0 means that another process has changed the file, and this update has not touched
         * it. */
        bool ours = u->file.ctime != 0;

        drop_spool(c, number, u);
        if (fd < 0 && !ours)
                unlinkat(work, name, 0);
        if (fd < 0)
                return error ? error : fd;
        error = error ? error : copy_wait_for(c, fd);
        if (!error || !ours || undo(fd, u->from, u->mtime))
                unlinkat(work, name, 0);
        else
                u->file.ctime = 0;
        if (u->file.ctime != 0)
                observe(c, fd, u);
        close(fd);
        if (!error)
                memcpy(extended_slot(c, u->hash), u->hash, MIRROR_HASH);
        return error;
}

int update_finish(struct copy *c, const struct wanted *w, uint64_t number, struct update *u, int error)
{
        if (u->from < w->is.size)
                error = end_append(c, w, number, u, error);
        if (error && !u->moved && u->file.ctime != 0)
                manifest_found(c->manifest, w->dir, w->name, u->file.inode, COPY_TOUCHED);
        if (error)
                return error;
        if (u->moved || w->is.shared)
                manifest_change_links(c->manifest, u->file.inode, &w->is,
                                      u->moved ? COPY_TOUCHED : u->file.ctime);
        if (!u->moved)
                copy_note(c, w, &u->file);
        return 0;
}

void update_recover(const struct copy *c, const char *name)
{
        struct stat st;
        char *at;

        if (strncmp(name, RECORD " ", sizeof(RECORD)) != 0)
                return;
        int64_t from = strtoll(name + sizeof(RECORD), &at, 10);
        int64_t to = strtoll(at, &at, 10);
        int64_t mtime = strtoll(at, &at, 10);
        int fd = *at == ' ' ? open_at(c->tree->part[TREE_NEW], name, O_WRONLY) : -1;
        if (fd < 0)
                return;
        /* Undo the append only if the file's size is within the range that this append could have
         * produced. */
        if (fstat(fd, &st) == 0 && from > 0 && st.st_size > from && st.st_size <= to)
                (void)undo(fd, (uint64_t)from, mtime);
        close(fd);
}
