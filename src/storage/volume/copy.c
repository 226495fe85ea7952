/* Copies a directory tree in passes (copy.h).
 *
 * A file is skipped only if an earlier pass has copied the same inode, and its change time (ctime) is the same. Each
 * pass first flushes the source, so that a later write through a memory mapping updates that time too. */
#include "storage/volume/copy.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/io.h"
#include "config/parser/syntax_tree.h"
#include "storage/volume/metadata.h"
#include "storage/volume/volume.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>
#include <uthash.h>

#define CHUNK_SIZE (256 * 1024L)
#define PAGE_BYTES 4096L
/* A file that was changed this recently can change again without getting another time. */
#define TIME_RESOLUTION_S 2
#define LOCKING_FLAGS     (FS_IMMUTABLE_FL | FS_APPEND_FL)
#define OTHER_FLAGS       (FS_NODUMP_FL | FS_NOATIME_FL | FS_SYNC_FL | FS_DIRSYNC_FL)

struct identity {
        uint64_t device, inode;
};

/* An entry of the manifest. */
struct version {
        struct identity source;
        uint64_t copy_inode;
        int64_t changed_s, changed_ns, size; /* `size` is -1 if the file must be compared again. */
};

struct copied_file {
        struct version version;
        unsigned locking_flags; /* They are set last, because they prevent further changes. */
        UT_hash_handle hh;
        char path
                []; /* Relative to the root. Only a file with several names or with `locking_flags` has it. */
};

struct pass {
        const struct copy_request *request;
        time_t began;
        struct copied_file *earlier, *current;
        char path[PATH_MAX]; /* The entry at hand, as in "./a/b". */
};

/* A name in a directory of the source, and in its copy. */
struct entry {
        int from, to;
        const char *name;
        struct stat source;
        struct statx copy; /* All zeros if there is no copy. */
};

static void require(const struct pass *p, bool succeeded)
{
        volume_require(succeeded, "copy %s%s", p->request->label, p->path + 1);
}

/* --- The manifest --- */

static struct copied_file *find_file(struct copied_file *table, const struct stat *st)
{
        struct copied_file *found;
        struct identity key;

        memset(&key, 0, sizeof(key));
        key.device = st->st_dev;
        key.inode = st->st_ino;
        HASH_FIND(hh, table, &key, sizeof(key), found);
        return found;
}

static struct copied_file *add_file(struct copied_file **table, const struct version *version,
                                    const char *path)
{
        struct copied_file *f = config_xcalloc(1, sizeof(*f) + strlen(path) + 1);

        f->version = *version;
        memcpy(f->path, path, strlen(path) + 1);
        HASH_ADD(hh, *table, version.source, sizeof(struct identity), f);
        return f;
}

static void free_files(struct copied_file *table)
{
        struct copied_file *f = table;

        HASH_CLEAR(hh, table);
        for (struct copied_file *next; f; f = next) {
                next = f->hh.next;
                free(f);
        }
}

/* The file is removed, because it is wrong if this pass is interrupted. */
static void load_manifest(struct pass *p)
{
        auto_fclose FILE *from = file_open_stream(p->request->manifest);
        struct version version;

        require(p, unlink(p->request->manifest) == 0 || errno == ENOENT);
        while (from && fread(&version, sizeof(version), 1, from) == 1)
                (void)add_file(&p->earlier, &version, "");
}

/* An incomplete manifest only makes the next pass slower. */
static void save_manifest(const struct pass *p)
{
        FILE *to = fopen(p->request->manifest, "we");

        if (!to)
                return;
        for (const struct copied_file *f = p->current;
             f && fwrite(&f->version, sizeof(f->version), 1, to) == 1;)
                f = f->hh.next;
        fclose(to);
}

static void record_file(struct pass *p, const struct stat *st, uint64_t copy_inode, unsigned locking_flags)
{
        bool is_settled = st->st_ctime + TIME_RESOLUTION_S < p->began && !locking_flags;
        bool needs_path = locking_flags || (st->st_nlink > 1 && !S_ISDIR(st->st_mode));
        const struct version version = {{st->st_dev, st->st_ino},
                                        copy_inode,
                                        st->st_ctim.tv_sec,
                                        st->st_ctim.tv_nsec,
                                        is_settled ? st->st_size : -1};

        add_file(&p->current, &version, needs_path ? p->path : "")->locking_flags = locking_flags;
}

/* --- Entries of the copy --- */

/* Examines an entry, and makes it changeable. Returns false if there is none. */
static bool unlock_entry(int directory, const char *name, struct statx *ret_st)
{
        if (statx(directory, name, AT_SYMLINK_NOFOLLOW, STATX_BASIC_STATS, ret_st) != 0) {
                volume_require(errno == ENOENT, "examine %s", name);
                *ret_st = (struct statx){0};
                return false;
        }
        if (ret_st->stx_attributes & STATX_ATTR_MOUNT_ROOT)
                agent_fail(AGENT_FAILED,
                           "cannot change %s in a copy of haven, because a file system is mounted on it",
                           name);
        if (ret_st->stx_attributes & (STATX_ATTR_IMMUTABLE | STATX_ATTR_APPEND)) {
                auto_close int fd = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
                volume_require(fd != -1 && metadata_change_flags(fd, LOCKING_FLAGS, 0),
                               "change the flags of %s", name);
        }
        return true;
}

static DIR *open_listing(int directory, const char *name)
{
        int fd = openat(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

        return fd == -1 ? nullptr : fdopendir(fd);
}

void copy_remove(int directory, const char *name)
{
        struct statx st;

        if (!unlock_entry(directory, name, &st))
                return;
        auto_closedir DIR *list = S_ISDIR(st.stx_mode) ? open_listing(directory, name) : nullptr;
        for (const struct dirent *e; list && (e = directory_next(list));)
                copy_remove(dirfd(list), e->d_name);
        volume_require(unlinkat(directory, name, S_ISDIR(st.stx_mode) ? AT_REMOVEDIR : 0) == 0, "remove %s",
                       name);
}

static void remove_copy(struct entry *e)
{
        if (e->copy.stx_mode != 0)
                copy_remove(e->to, e->name);
        e->copy = (struct statx){0};
}

/* --- Contents --- */

/* Writes only the pages that differ, because a large database file has few. */
static void copy_range(const struct pass *p, int from, int to, off_t at, off_t end)
{
        static char wanted[CHUNK_SIZE], present[CHUNK_SIZE];

        for (ssize_t n; at < end; at += n) {
                n = pread(from, wanted, (size_t)MIN(end - at, CHUNK_SIZE), at);
                require(p, n != -1);
                if (n <= 0)
                        return;
                if (pread(to, present, (size_t)n, at) != n) {
                        require(p, io_pwrite_all(to, wanted, (size_t)n, (uint64_t)at) == 0);
                        continue;
                }
                for (ssize_t i = 0; i < n; i += PAGE_BYTES) {
                        size_t size = (size_t)MIN(n - i, PAGE_BYTES);
                        if (memcmp(wanted + i, present + i, size) != 0)
                                require(p, io_pwrite_all(to, wanted + i, size, (uint64_t)(at + i)) == 0);
                }
        }
}

static off_t seek_within(const struct pass *p, int fd, off_t at, int whence, off_t size)
{
        off_t found = lseek(fd, at, whence);

        require(p, found != -1 || errno == ENXIO);
        return found == -1 ? size : MIN(found, size);
}

static void copy_contents(const struct pass *p, const struct entry *e, int from, int to)
{
        off_t size = e->source.st_size;

        for (off_t at = 0; at < size;) {
                off_t data = seek_within(p, from, at, SEEK_DATA, size);
                if (data > at && (uint64_t)at < e->copy.stx_size &&
                    fallocate(to, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, data - at) != 0)
                        copy_range(p, from, to, at, data);
                at = seek_within(p, from, data, SEEK_HOLE, size);
                copy_range(p, from, to, data, at);
        }
        require(p, lseek(to, 0, SEEK_END) == size || ftruncate(to, size) == 0);
}

static void copy_metadata(struct pass *p, int from, const struct stat *st, int to)
{
        unsigned flags = metadata_get_flags(from);
        struct stat copy = {0};

        require(p, metadata_copy(from, st, to) && fstat(to, &copy) == 0);
        require(p, metadata_change_flags(to, OTHER_FLAGS, flags) || errno == EOPNOTSUPP || errno == ENOTTY);
        record_file(p, st, copy.st_ino, flags & LOCKING_FLAGS);
}

/* In the following functions, `source` is an O_PATH descriptor. */

static void copy_regular_file(struct pass *p, const struct entry *e, int source)
{
        auto_close int from = open(DESCRIPTOR_PATH(source), O_RDONLY | O_NOATIME | O_CLOEXEC);
        require(p, from != -1);
        auto_close int to = openat(e->to, e->name, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        require(p, to != -1);
        copy_contents(p, e, from, to);
        copy_metadata(p, from, &e->source, to);
}

static void copy_special_file(struct pass *p, struct entry *e, int source)
{
        static char target[PATH_MAX + 1];

        remove_copy(e);
        memset(target, 0, sizeof(target));
        if (S_ISLNK(e->source.st_mode))
                require(p, readlinkat(source, "", target, PATH_MAX) != -1 &&
                                   symlinkat(target, e->to, e->name) == 0);
        else
                require(p, mknodat(e->to, e->name, e->source.st_mode, e->source.st_rdev) == 0);
        auto_close int to = openat(e->to, e->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        require(p, to != -1);
        copy_metadata(p, source, &e->source, to);
}

/* --- Directories --- */

static void copy_directory(struct pass *p, int source, int to, bool is_new);

static void copy_subdirectory(struct pass *p, const struct entry *e, int source)
{
        require(p, e->copy.stx_mode != 0 || mkdirat(e->to, e->name, 0700) == 0);
        auto_close int to = openat(e->to, e->name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        require(p, to != -1);
        copy_directory(p, source, to, e->copy.stx_mode == 0);
}

/* Returns true if this pass has copied the file under another name, or if the file has not changed. */
static bool reuse_copy(struct pass *p, struct entry *e)
{
        const struct copied_file *first = find_file(p->current, &e->source),
                                 *earlier = find_file(p->earlier, &e->source);

        if (first && first->path[0]) {
                if (e->copy.stx_ino != first->version.copy_inode) {
                        remove_copy(e);
                        require(p, linkat(p->request->to, first->path, e->to, e->name, 0) == 0);
                }
                return true;
        }
        if (!earlier || earlier->version.copy_inode != e->copy.stx_ino) {
                if (e->copy.stx_nlink > 1) /* The other names might belong to another file now. */
                        remove_copy(e);
                return false;
        }
        if (earlier->version.size != e->source.st_size ||
            earlier->version.changed_s != e->source.st_ctim.tv_sec ||
            earlier->version.changed_ns != e->source.st_ctim.tv_nsec)
                return false;
        record_file(p, &e->source, e->copy.stx_ino, 0);
        return true;
}

static bool has_vanished(const struct pass *p, bool failed)
{
        require(p, !failed || (errno == ENOENT && !p->request->is_final));
        return failed;
}

static void copy_entry(struct pass *p, struct entry *e)
{
        struct stat opened = {0};

        if (has_vanished(p, fstatat(e->from, e->name, &e->source, AT_SYMLINK_NOFOLLOW) != 0))
                return;
        if (unlock_entry(e->to, e->name, &e->copy) && (e->copy.stx_mode ^ e->source.st_mode) & S_IFMT)
                remove_copy(e);
        if (!S_ISDIR(e->source.st_mode) && reuse_copy(p, e))
                return;
        auto_close int source = openat(e->from, e->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        if (has_vanished(p, source == -1 || fstat(source, &opened) != 0))
                return;
        errno = ENOENT;
        if (has_vanished(p,
                         opened.st_ino != e->source.st_ino || (opened.st_mode ^ e->source.st_mode) & S_IFMT))
                return;
        e->source = opened;
        if (S_ISDIR(opened.st_mode))
                copy_subdirectory(p, e, source);
        else if (S_ISREG(opened.st_mode))
                copy_regular_file(p, e, source);
        else
                copy_special_file(p, e, source);
}

/* A read error must not be taken for the end of the directory. */
static const char *next_name(const struct pass *p, DIR *list)
{
        errno = 0;
        const struct dirent *e = directory_next(list);
        require(p, e || errno == 0);
        return e ? e->d_name : nullptr;
}

static void remove_surplus_entries(const struct pass *p, int source, int to)
{
        auto_closedir DIR *list = open_listing(to, ".");

        require(p, list != nullptr);
        for (const char *name; (name = next_name(p, list));)
                if (!volume_has_entry(source, name))
                        copy_remove(to, name);
}

static void copy_directory(struct pass *p, int source, int to, bool is_new)
{
        auto_closedir DIR *list = open_listing(source, ".");
        size_t length = strlen(p->path);
        struct stat st = {0};

        if (has_vanished(p, !list || fstat(source, &st) != 0))
                return;
        if (!is_new)
                remove_surplus_entries(p, source, to);
        for (const char *name; (name = next_name(p, list)); p->path[length] = '\0') {
                errno = ENAMETOOLONG;
                require(p, (size_t)snprintf(p->path + length, PATH_MAX - length, "/%s", name) <
                                   PATH_MAX - length);
                copy_entry(p, &(struct entry){.from = source, .to = to, .name = name});
        }
        copy_metadata(p, dirfd(list), &st, to);
}

static void lock_files(struct pass *p)
{
        for (const struct copied_file *f = p->current; f; f = f->hh.next) {
                if (!f->locking_flags)
                        continue;
                auto_close int fd = openat(p->request->to, f->path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
                volume_require(fd != -1 && metadata_change_flags(fd, LOCKING_FLAGS, f->locking_flags),
                               "copy the flags of %s%s", p->request->label, f->path + 1);
        }
}

void copy_tree(const struct copy_request *request)
{
        struct pass p = {.request = request, .began = time(nullptr), .path = "."};

        load_manifest(&p);
        require(&p, request->is_final || syncfs(request->from) == 0);
        copy_directory(&p, request->from, request->to, false);
        if (request->is_final)
                lock_files(&p);
        require(&p, syncfs(request->to) == 0 && fsync(request->to) == 0);
        if (!request->is_final)
                save_manifest(&p);
        free_files(p.earlier);
        free_files(p.current);
}
