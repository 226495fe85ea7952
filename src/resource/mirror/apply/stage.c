/* Creates new files, symbolic links and directories in a replica's work area, from local data or from data
 * that the primary sends. */
#include "resource/mirror/apply/apply.h"

#include "base/io.h"
#include "base/text.h"
#include "resource/mirror/fs/sparse.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define HOLE (1 << 30) /* maximum bytes of a hole to hash between checks of the stop flag */

const char *copy_file(uint64_t number, char text[static COPY_FILE])
{
        text_format(text, COPY_FILE, "%llu", (unsigned long long)number);
        return text;
}

int copy_open_new(const struct copy *c, uint64_t number)
{
        char name[COPY_FILE];
        int fd = openat(c->tree->part[TREE_NEW], copy_file(number, name),
                        O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);

        return fd == -1 ? -errno : fd;
}

void copy_drop(const struct copy *c, uint64_t number)
{
        char name[COPY_FILE];

        unlinkat(c->tree->part[TREE_NEW], copy_file(number, name), 0);
}

static struct timespec to_time(int64_t ns)
{
        int64_t rest = ns % 1000000000;

        return rest < 0 ? (struct timespec){.tv_sec = ns / 1000000000 - 1, .tv_nsec = rest + 1000000000}
                        : (struct timespec){.tv_sec = ns / 1000000000, .tv_nsec = rest};
}

int copy_date(int fd, int64_t mtime)
{
        struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, to_time(mtime)};

        return futimens(fd, times) == -1 ? -errno : 0;
}

int copy_dress(int fd, const struct item *is)
{
        struct stat st;

        /* Set the owner first, because fchown() clears the set-user-ID bit and file capabilities. */
        if ((fstat(fd, &st) == -1 || st.st_uid != is->uid || st.st_gid != is->gid) &&
            fchown(fd, is->uid, is->gid) == -1)
                return -errno;
        int error = tree_set_extra(fd, is->extra, is->extra_size);
        if (error)
                return error;
        return fchmod(fd, is->mode) == -1 ? -errno : copy_date(fd, is->mtime);
}

/* --- Creating files from local content --- */

/* Adding or removing a hard link changes the file's ctime. For such files, the size, mode, owner and mtime
 * are compared instead. */
bool copy_is_known(const struct row *r, const struct stat *st)
{
        if (r->is.kind != ITEM_FILE || !S_ISREG(st->st_mode) || r->ctime == 0 || r->inode != st->st_ino)
                return false;
        return r->ctime == item_time(&st->st_ctim) ||
               ((r->is.shared || r->ctime == COPY_TOUCHED) && r->is.size == (uint64_t)st->st_size &&
                r->is.mode == (st->st_mode & 07777) && r->is.uid == st->st_uid && r->is.gid == st->st_gid &&
                r->is.mtime == item_time(&st->st_mtim));
}

int copy_hash(struct copy *c, int fd, uint64_t from, uint64_t to)
{
        static _Thread_local uint8_t buffer[1 << 17];
        uint64_t at = from;

        for (ssize_t n; at < to && !copy_stopped(c); at += (uint64_t)n) {
                n = pread(fd, buffer, sizeof(buffer), (off_t)at);
                if (n <= 0)
                        return n == 0 ? -ESTALE : -errno;
                hash_add(c->hash, buffer, (size_t)n);
                uint64_t next = at + (uint64_t)n;
                if (next < to && is_zero(buffer, (size_t)n)) {
                        uint64_t hole = hole_end(fd, next, to) - next;
                        hole = hole < HOLE ? hole : HOLE;
                        hash_add_zeros(c->hash, hole);
                        at += hole;
                }
        }
        return at == to ? 0 : -ESTALE;
}

void copy_write_out(int fd, uint64_t size, uint64_t *out)
{
        if (size < *out + COPY_PIECE)
                return;
        (void)sync_file_range(fd, (off_t)*out, (off_t)(size - *out), SYNC_FILE_RANGE_WRITE);
        *out = size;
}

int copy_bytes(struct copy *c, int from, int to, uint64_t size)
{
        uint64_t out = 0;

        if (ioctl(to, FICLONE, from) == 0)
                return 0;
        if (ftruncate(to, (off_t)size) == -1)
                return -errno;
        for (uint64_t done = hole_end(from, 0, size); done < size && !copy_stopped(c);
             done = hole_end(from, done, size)) {
                loff_t in = (loff_t)done, at = in;
                uint64_t left = data_end(from, done, size) - done;
                ssize_t n = copy_file_range(from, &in, to, &at, left < COPY_PIECE ? left : COPY_PIECE, 0);
                if (n <= 0)
                        return n == 0 ? -ESTALE : -errno;
                done += (uint64_t)n;
                copy_write_out(to, done, &out);
        }
        return copy_stopped(c) ? -ECANCELED : 0;
}

/* Works like copy_finish_file() when `c->hash` already covers the first `hashed` bytes. */
static int finish_from(struct copy *c, int fd, const struct wanted *w, uint64_t number, uint64_t hashed,
                       int error)
{
        uint8_t hash[MIRROR_HASH];

        if (!error)
                error = copy_hash(c, fd, hashed, w->is.size);
        hash_end(c->hash, hash);
        if (!error && memcmp(hash, w->is.hash, MIRROR_HASH) != 0)
                error = -ESTALE; /* The hash must match (M12). */
        if (!error && w->is.size >= COPY_LARGE)
                hash_keep(c->hash, NULL);
        if (!error)
                error = copy_dress(fd, &w->is);
        close(fd);
        if (error)
                copy_drop(c, number);
        return error;
}

int copy_finish_file(struct copy *c, int fd, const struct wanted *w, uint64_t number, int error)
{
        hash_begin(c->hash);
        return finish_from(c, fd, w, number, 0, error);
}

/* Creates the new file as a copy of `from`, and closes `from`. */
static int make_from(struct copy *c, int from, const struct wanted *w, uint64_t number)
{
        int fd = copy_open_new(c, number), error = fd < 0 ? fd : copy_bytes(c, from, fd, w->is.size);

        close(from);
        if (fd < 0)
                return error;
        return copy_finish_file(c, fd, w, number, error);
}

struct source {
        struct copy *copy;
        const struct wanted *w;
        uint64_t number;
        int error;
};

int copy_open_known(const struct copy *c, const char *dir, const struct row *r)
{
        int at = tree_directory(c->tree, dir);
        struct stat st;

        if (at < 0)
                return at;
        int fd = openat(at, r->name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        close(at);
        if (fd != -1 && tree_stat(c->tree, fd, "", &st) == 0 && copy_is_known(r, &st))
                return fd;
        if (fd != -1)
                close(fd);
        return -ESTALE;
}

/* Links the new name to the file of row `r`, so that hard links on the primary are also hard links on the
 * replica. */
static bool link_to(void *user, const char *dir, const struct row *r)
{
        struct source *s = user;
        char name[COPY_FILE];

        if (!item_equal(&r->is, &s->w->is) ||
            (strcmp(dir, s->w->dir) == 0 && strcmp(r->name, s->w->name) == 0))
                return true;
        int known = copy_open_known(s->copy, dir, r), at = tree_directory(s->copy->tree, dir);
        if (known >= 0)
                close(known);
        if (at < 0)
                return true;
        if (known >= 0 &&
            linkat(at, r->name, s->copy->tree->part[TREE_NEW], copy_file(s->number, name), 0) == 0)
                s->error = 0;
        close(at);
        return s->error != 0;
}

int copy_link(struct copy *c, const struct wanted *w, uint64_t number)
{
        struct source s = {.copy = c, .w = w, .number = number, .error = -ENOENT};

        if (w->is.kind == ITEM_FILE && w->is.shared)
                manifest_with_links(c->manifest, &w->is, link_to, &s);
        return s.error;
}

static bool note_row(void *user, const char *dir, const struct row *r)
{
        *(bool *)user = true;
        return false;
}

bool copy_has_content(struct copy *c, const uint8_t hash[static MIRROR_HASH])
{
        struct held h;
        bool here = false;

        manifest_with_hash(c->manifest, hash, note_row, &here);
        return here || manifest_held_hash(c->manifest, hash, &h);
}

static bool take_from(void *user, const char *dir, const struct row *r)
{
        struct source *s = user;
        int fd = copy_open_known(s->copy, dir, r);

        if (fd >= 0)
                s->error = make_from(s->copy, fd, s->w, s->number);
        return s->error == -ENOENT || s->error == -ESTALE;
}

static int make_file(struct copy *c, const struct wanted *w, uint64_t number)
{
        struct source s = {.copy = c, .w = w, .number = number, .error = -ENOENT};
        char name[COPY_FILE];
        struct held h;

        if (w->is.size == 0) {
                int fd = copy_open_new(c, number), error = fd < 0 ? fd : copy_dress(fd, &w->is);
                if (fd >= 0)
                        close(fd);
                return error;
        }
        manifest_with_hash(c->manifest, w->is.hash, take_from, &s);
        if ((s.error == -ENOENT || s.error == -ESTALE) && manifest_held_hash(c->manifest, w->is.hash, &h)) {
                int fd = openat(c->tree->part[TREE_HELD], copy_file(h.number, name), O_RDONLY | O_CLOEXEC);
                s.error = fd == -1 ? -ENOENT : make_from(c, fd, w, number);
        }
        return s.error == -ESTALE ? -ENOENT : s.error;
}

static int make_link(struct copy *c, const struct wanted *w, uint64_t number)
{
        struct timespec times[2] = {{.tv_nsec = UTIME_NOW}, to_time(w->is.mtime)};
        int at = c->tree->part[TREE_NEW];
        char name[COPY_FILE], to[ITEM_PATH];

        memcpy(to, w->is.extra, w->is.extra_size);
        to[w->is.extra_size] = '\0';
        copy_file(number, name);
        if (symlinkat(to, at, name) == -1 ||
            fchownat(at, name, w->is.uid, w->is.gid, AT_SYMLINK_NOFOLLOW) == -1 ||
            utimensat(at, name, times, AT_SYMLINK_NOFOLLOW) == -1)
                return -errno;
        return 0;
}

static int make_directory(struct copy *c, const struct wanted *w, uint64_t number)
{
        char name[COPY_FILE];
        int at = c->tree->part[TREE_NEW], error;

        if (mkdirat(at, copy_file(number, name), 0700) == -1)
                return -errno;
        int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        error = fd == -1 ? -errno : copy_dress(fd, &w->is);
        if (fd != -1)
                close(fd);
        return error;
}

int copy_make(struct copy *c, const struct wanted *w, uint64_t number)
{
        switch (w->is.kind) {
        case ITEM_DIRECTORY: return make_directory(c, w, number);
        case ITEM_FILE: return make_file(c, w, number);
        case ITEM_LINK: return make_link(c, w, number);
        case ITEM_GONE:
        case ITEM_LEFT:
        case ITEM_KINDS: break;
        }
        return -EINVAL;
}

const void *copy_came(const struct copy *c, const struct wanted *w)
{
        const void *bytes = c->owner.along ? c->owner.along(c->owner.user, w) : NULL;
        uint8_t hash[MIRROR_HASH];

        if (!bytes)
                return NULL;
        hash_begin(c->hash);
        hash_add(c->hash, bytes, w->is.size);
        hash_end(c->hash, hash);
        return memcmp(hash, w->is.hash, MIRROR_HASH) == 0 ? bytes : NULL; /* The hash must match (M12). */
}

int copy_take(struct copy *c, const struct wanted *w, uint64_t number)
{
        const void *bytes = copy_came(c, w);

        if (!bytes)
                return -ENOENT;
        int fd = copy_open_new(c, number);
        if (fd < 0)
                return fd;
        int error = io_pwrite_all(fd, bytes, w->is.size, 0);
        if (!error)
                error = copy_dress(fd, &w->is);
        close(fd);
        if (error)
                copy_drop(c, number);
        return error;
}

void copy_stream(struct copy *c, const void *bytes, size_t n, uint64_t offset)
{
        /* Only contiguous data can be hashed here. After a gap such as a hole, finish_from() reads the rest
         * back from the file and hashes it. */
        if (!c->streams || offset != c->streamed)
                return;
        hash_add(c->hash, bytes, n);
        c->streamed += n;
}

int copy_receive(struct copy *c, const struct wanted *w, uint64_t number)
{
        int fd = copy_open_new(c, number), error;

        hash_begin(c->hash);
        c->streams = true;
        c->streamed = 0;
        /* Even if the file could not be created, the reply must be read from the connection. */
        error = c->owner.receive(c->owner.user, w, fd);
        c->streams = false;
        if (fd < 0)
                return error == -ENOTCONN ? error : fd;
        return finish_from(c, fd, w, number, c->streamed, error);
}

int copy_complete(struct copy *c, const struct wanted *w, uint64_t number)
{
        char name[COPY_FILE];
        int fd = c->owner.prefetched ? c->owner.prefetched(c->owner.user, w, &c->streamed) : -ENOENT;

        if (fd < 0)
                return fd;
        int error = copy_name_file(fd, c->tree->part[TREE_NEW], copy_file(number, name));
        if (error) {
                close(fd);
                return -ENOENT;
        }
        c->streams = true;
        error = c->owner.ask(c->owner.user, w, c->streamed);
        error = error ? error : c->owner.receive(c->owner.user, w, fd);
        c->streams = false;
        error = finish_from(c, fd, w, number, c->streamed, error);
        return error == -ESTALE ? -ENOENT : error;
}

/* Opens the file that currently has the wanted name, as the base of a delta transfer. Returns -ENOENT if
 * there is no usable file. A file with less than a quarter of the new size is not worth the additional
 * requests. */
static int open_older(struct copy *c, const struct wanted *w, uint64_t *ret_size)
{
        struct row r;

        if (!manifest_get(c->manifest, w->dir, w->name, &r))
                return -ENOENT;
        int fd = r.is.kind == ITEM_FILE && r.is.size >= w->is.size / 4 ? copy_open_known(c, w->dir, &r)
                                                                       : -ENOENT;
        *ret_size = r.is.size;
        row_done(&r);
        return fd < 0 ? -ENOENT : fd;
}

int copy_change(struct copy *c, const struct wanted *w, uint64_t number)
{
        uint64_t size;
        int from = open_older(c, w, &size);

        if (from < 0)
                return from;
        int fd = copy_open_new(c, number);
        bool cloned = fd >= 0 && ioctl(fd, FICLONE, from) == 0;
        int error = fd < 0 ? fd : ftruncate(fd, (off_t)w->is.size) == -1 ? -errno : 0;
        hash_begin(c->hash);
        c->streams = true;
        c->streamed = 0;
        if (!error)
                error = c->owner.change(c->owner.user, w, from, size, fd, cloned);
        c->streams = false;
        close(from);
        return fd < 0 ? fd : finish_from(c, fd, w, number, c->streamed, error);
}
