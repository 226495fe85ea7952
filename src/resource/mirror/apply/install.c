/* Moves entries into and out of a replica's tree, and decides what happens to a replaced file (M12 to M14).
 * The file is discarded, held back (kept until the primary knows whether the file was moved or deleted), or
 * quarantined (kept permanently, because it may have data that the primary never had). */
#include "resource/mirror/apply/apply.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/mirror/scan/content.h"
#include "resource/mirror/apply/rename.h"
#include "resource/mirror/fs/cross_device.h"
#include "resource/mirror/trash/deletions.h"
#include "resource/mirror/integrity/exchange_guard.h"
#include "resource/mirror/scan/detect.h"
#include "resource/mirror/snapshot/sqlitedb.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* --- Quarantine --- */

/* Creates the directories of `path` below `at`. Returns a descriptor of the last one, or -1. */
static int make_path(int at, const char *path)
{
        char name[ITEM_NAME];
        int fd = dup(at);

        while (*path && fd != -1) {
                size_t n = strcspn(path, "/");
                text_format(name, sizeof(name), "%.*s", (int)n, path);
                (void)mkdirat(fd, name, 0700);
                int below = openat(fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
                close(fd);
                fd = below;
                path += path[n] ? n + 1 : n;
        }
        return fd;
}

static void name_aside(struct copy *c)
{
        time_t now = time(NULL);
        struct tm tm;

        if (c->aside[0])
                return;
        localtime_r(&now, &tm);
        strftime(c->aside, sizeof(c->aside), "%Y-%m-%d_%H.%M.%S", &tm);
}

static int move_aside(const struct copy *c, enum tree_part part, const char *file, const char *path)
{
        char dir[ITEM_PATH], below[ITEM_PATH], to[ITEM_NAME + 8];
        const char *name = item_split(path, dir);
        int error = -EEXIST;

        if (!item_path(c->aside, dir, below))
                return -ENAMETOOLONG;
        if (!dir[0])
                text_copy(below, sizeof(below), c->aside);
        int at = make_path(c->tree->part[TREE_ASIDE], below);
        if (at == -1)
                return -errno;
        for (int i = 0; i < 1000 && error == -EEXIST; i++) {
                if (i == 0)
                        text_copy(to, sizeof(to), name);
                else
                        text_format(to, sizeof(to), "%.240s.%d", name, i);
                error = renameat2(c->tree->part[part], file, at, to, RENAME_NOREPLACE) == -1 ? -errno : 0;
        }
        close(at);
        return error;
}

void copy_keep_aside(struct copy *c, enum tree_part part, const char *file, const char *path)
{
        name_aside(c);
        int error = move_aside(c, part, file, path);

        /* There is nothing to quarantine: the file was removed before a crash, but the manifest lost the
         * record of that removal. */
        if (error == -ENOENT && faccessat(c->tree->part[part], file, F_OK, AT_SYMLINK_NOFOLLOW) == -1)
                return;
        /* Fall back to the file's number as its name, because the content matters more than the name. */
        if (error)
                error = move_aside(c, part, file, file);
        if (error)
                log_error(
                        "%s: cannot move %s/%s/%s into quarantine as %s: %s; the file is left in place; copy it elsewhere if you need its content",
                        c->tree->path, c->tree->work, tree_part_names[part], file, path, strerror(-error));
        else
                c->kept_aside++;
}

/* --- The fate of replaced files --- */

static bool is_as_known(const struct row *r, const struct stat *before, const struct stat *after)
{
        if (!r || r->is.kind == ITEM_GONE || before->st_ino != after->st_ino)
                return false;
        if (S_ISLNK(after->st_mode))
                return r->is.kind == ITEM_LINK;
        /* The rename has changed the ctime, so `after` is compared by its other attributes. */
        return copy_is_known(r, before) && before->st_size == after->st_size &&
               before->st_mode == after->st_mode && before->st_uid == after->st_uid &&
               before->st_gid == after->st_gid && item_time(&before->st_mtim) == item_time(&after->st_mtim);
}

/* Returns true if a process has the file open for writing. On a former primary, an application may still be
 * running, and its later writes must not be lost. */
static bool is_written(int at, const char *file)
{
        int fd = openat(at, file, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        /* A file that cannot be opened counts as written. */
        bool written = fd == -1 ? errno != ELOOP : content_is_written(fd);

        if (fd != -1)
                close(fd);
        return written;
}

/* Returns true if the primary has lost this content, or a newer content of the same path (M9). The old file
 * must then be kept. Content that the current primary has published itself never counts as lost. */
static bool is_lacked(struct copy *c, const char *path, const struct row *old)
{
        uint8_t name[MIRROR_HASH];
        struct content k;

        if (old->stamp.line == c->line)
                return false;
        if (manifest_content_get(c->manifest, CONTENT_WANTING, old->is.hash, &k))
                return true;
        hash_path(c->hash, path, name);
        return manifest_content_get(c->manifest, CONTENT_WANTING, name, &k) &&
               stamp_compare(old->stamp, (struct stamp){.line = k.born, .version = k.version}) < 0;
}

bool copy_may_discard(struct copy *c, const char *path, const struct row *r)
{
        struct replaced is = {
                .known = true, .content = true, .lacked = is_lacked(c, path, r), .stamp = r->stamp};

        return judge_replaced(&c->past, c->line, &is) != FATE_ASIDE;
}

bool copy_leave(struct copy *c, const struct wanted *w, const char *path)
{
        struct row r;

        if (!manifest_get(c->manifest, w->dir, w->name, &r))
                return false;
        bool file = r.is.kind == ITEM_FILE || r.is.kind == ITEM_LINK;
        if (file && (r.stamp.line == c->line || lines_contain(&c->past, r.stamp)) &&
            !is_lacked(c, path, &r)) {
                r.stamp = (struct stamp){.line = c->line, .version = STAMP_LEFT};
                r.born = r.first = 0;
                manifest_stamp(c->manifest, w->dir, &r);
        }
        row_done(&r);
        return file;
}

static int remove_file(struct copy *c, int fd, const char *name, const char *path, const struct row *old,
                       uint64_t told);

/* Removes the directory `name` in `fd`, whose path in the tree was `path`. Each file in it is handled as if
 * it were deleted on its own. Returns false if entries remain, such as those that no primary has
 * published. */
static bool remove_all(struct copy *c, int fd, const char *name, const char *path, uint64_t told)
{
        int own = openat(fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        char below[ITEM_PATH];
        struct rows rows;

        manifest_children(c->manifest, path, &rows);
        for (size_t i = 0; i < rows.count; i++) {
                const struct row *r = &rows.row[i];
                bool fits = item_path(path, r->name, below);
                if (fits && r->is.kind != ITEM_DIRECTORY)
                        (void)remove_file(c, own, r->name, below, r, told);
                else if (fits && remove_all(c, own, r->name, below, told))
                        deletions_note_directory(c, below, &r->is);
                manifest_forget(c->manifest, path, r->name);
        }
        rows_free(&rows);
        if (own != -1)
                close(own);
        return unlinkat(fd, name, AT_REMOVEDIR) == 0;
}

/* Returns true if the new content may be damage: the size and mtime are unchanged, but the mode or owner
 * differs. After chmod or chown, a primary without file events cannot tell damaged content from new
 * content. */
static bool may_be_damage(const struct item *old, const struct item *new)
{
        return new &&new->kind == ITEM_FILE && old->kind == ITEM_FILE && old->size == new->size &&
               old->mtime == new->mtime && !item_same_content(old, new) &&
               (old->mode != new->mode || old->uid != new->uid || old->gid != new->gid);
}

/* Discards, holds back or quarantines the old entry part[TREE_SWAP]/`file`, whose path in the tree was `path`
 * (M13). `new` is the entry that replaced it, or NULL after a deletion. */
static void put_away(struct copy *c, const char *file, uint64_t number, const char *path,
                     const struct row *old, const struct stat *before, const struct item *new, uint64_t told)
{
        int at = c->tree->part[TREE_SWAP];
        struct stat after;

        if (tree_stat(c->tree, at, file, &after) == -1)
                return;
        if (S_ISDIR(after.st_mode)) {
                if (!remove_all(c, at, file, path, told))
                        copy_keep_aside(c, TREE_SWAP, file, path);
                else if (old && old->is.kind == ITEM_DIRECTORY)
                        deletions_note_directory(c, path, &old->is);
                return;
        }
        struct replaced r = {.known = is_as_known(old, before, &after) && !is_written(at, file)};
        if (r.known) {
                r.content = old->is.kind == ITEM_FILE && old->is.size > 0;
                r.same = new &&item_same_content(&old->is, new) &&
                         (new->kind == ITEM_FILE || item_equal(&old->is, new));
                r.lacked = is_lacked(c, path, old) || may_be_damage(&old->is, new);
                r.stamp = old->stamp;
        }
        switch (judge_replaced(&c->past, c->line, &r)) {
        case FATE_DROP:
                if (old && (!new || new->kind == ITEM_DIRECTORY))
                        deletions_dispose(c, at, file, path, &old->is);
                else
                        unlinkat(at, file, 0);
                return;
        case FATE_ASIDE: copy_keep_aside(c, TREE_SWAP, file, path); return;
        case FATE_HOLD: break;
        }
        assert(old); /* Only a file with a manifest row can be held back. */
        struct held h = {.number = number, .until = told};
        text_copy(h.path, sizeof(h.path), path);
        memcpy(h.hash, old->is.hash, MIRROR_HASH);
        move_note_held(c, number, &old->is);
        if (renameat2(at, file, c->tree->part[TREE_HELD], file, RENAME_NOREPLACE) == 0)
                manifest_hold(c->manifest, &h);
        else
                copy_keep_aside(c, TREE_SWAP, file, path);
}

/* --- Moving entries into and out of the tree --- */

void copy_note(struct copy *c, const struct wanted *w, const struct placed *s)
{
        struct row r = {.name = (char *)w->name,
                        .is = w->is,
                        .inode = s->inode,
                        .ctime = s->ctime,
                        .stamp = w->stamp,
                        .born = w->born,
                        .first = w->first};

        manifest_put(c->manifest, w->dir, &r);
        deletions_note_arrival(c, w, s->inode);
}

static struct placed see(const struct copy *c, int fd, const char *name)
{
        struct stat st;

        if (tree_stat(c->tree, fd, name, &st) == -1)
                return (struct placed){0};
        return (struct placed){.inode = st.st_ino, .ctime = item_time(&st.st_ctim)};
}

/* Returns true if the directory contains something local to this node that must stay in place, such as a
 * mount, a socket or a database. Also returns true if the directory is itself a database that no scan has
 * seen yet. */
static bool has_own(struct copy *c, const char *path)
{
        int fd = tree_directory(c->tree, path);
        char below[ITEM_PATH];
        struct rows rows;
        struct stat st;
        bool own = fd >= 0 && foreign_is_database(fd, ".");

        manifest_children(c->manifest, path, &rows);
        for (size_t i = 0; i < rows.count && fd >= 0 && !own; i++) {
                const struct row *r = &rows.row[i];
                if (r->is.kind == ITEM_LEFT && r->is.size == ITEM_LEFT_FILE)
                        continue; /* A disk image is quarantined like any other file. */
                /* The row may describe an entry that exists only on the primary, so check the local tree. */
                if (r->is.kind == ITEM_LEFT)
                        own = fstatat(fd, r->name, &st, AT_SYMLINK_NOFOLLOW) == 0;
                else if (r->is.kind == ITEM_DIRECTORY)
                        own = tree_is_mount(c->tree, path, r->name) ||
                              (item_path(path, r->name, below) && has_own(c, below));
        }
        rows_free(&rows);
        if (fd >= 0)
                close(fd);
        return own;
}

int copy_name_file(int fd, int at, const char *name)
{
        char own[32];

        if (linkat(fd, "", at, name, AT_EMPTY_PATH) == 0)
                return 0;
        /* AT_EMPTY_PATH fails with ENOENT in a container that may not open files by handle. */
        if (errno != ENOENT)
                return -errno;
        text_format(own, sizeof(own), "/proc/self/fd/%d", fd);
        return linkat(AT_FDCWD, own, at, name, AT_SYMLINK_FOLLOW) == -1 ? -errno : 0;
}

/* Gives the new file a name that must not exist yet. Returns 0 or a negative errno. */
static int name_new(const struct copy *c, uint64_t number, int file, int at, const char *name)
{
        char own[32];

        if (file == -1)
                return renameat2(c->tree->part[TREE_NEW], copy_file(number, own), at, name,
                                 RENAME_NOREPLACE) == -1
                               ? -errno
                               : 0;
        return copy_name_file(file, at, name);
}

/* Works like put_away() for an entry that is still `name` in the directory `fd` and cannot be renamed into
 * the work area (fs/cross_device.h). */
static int put_away_across(struct copy *c, int fd, const char *name, uint64_t number, const char *path,
                           const struct row *old, const struct stat *before, const struct item *new,
                           uint64_t told)
{
        int at = c->tree->part[TREE_SWAP];
        struct stat original, moved, as_known = *before;
        struct row row = old ? *old : (struct row){0};
        char file[COPY_FILE];

        if (tree_stat(c->tree, fd, name, &original) == -1)
                return -errno;
        if (S_ISDIR(original.st_mode) && remove_all(c, fd, name, path, told))
                return 0;
        int error = crossing_move(fd, name, at, copy_file(number, file));
        if (tree_stat(c->tree, at, file, &moved) == -1)
                return error;
        /* crossing_move() made a copy with a new inode. If the original matched its manifest row, let
         * put_away() treat the copy as matching too. */
        if (is_as_known(old, before, &original))
                row.inode = as_known.st_ino = moved.st_ino;
        else
                old = NULL;
        put_away(c, file, number, path, old ? &row : NULL, &as_known, new, told);
        return error;
}

struct staging {
        struct copy *copy;
        const struct wanted *w;
        int fd;
        char name[COPY_FILE + 16];
        bool linked;
        bool exchanged; /* `name` may refer to the application's file */
};

static bool link_other_name(void *user, const char *dir, const struct row *r)
{
        struct staging *s = user;
        struct stat st;

        if (!item_equal(&r->is, &s->w->is) || r->stamp.line != s->w->stamp.line)
                return true;
        int at = tree_directory(s->copy->tree, dir);
        if (at < 0)
                return true;
        s->linked = tree_stat(s->copy->tree, at, r->name, &st) == 0 && copy_is_known(r, &st) &&
                    linkat(at, r->name, s->fd, s->name, 0) == 0;
        close(at);
        return !s->linked;
}

/* Exchanges the new file, which has a temporary name in the target directory, with the old file. If the old
 * file cannot be moved to the work area yet, it keeps the temporary name, and the next scan finds it
 * there. */
static int exchange_across(struct staging *s, uint64_t number, uint64_t told)
{
        const struct wanted *w = s->w;
        struct copy *c = s->copy;
        char path[ITEM_PATH];
        struct stat before;
        struct row old;

        if (!item_path(w->dir, w->name, path))
                return -ENAMETOOLONG;
        if (tree_stat(c->tree, s->fd, w->name, &before) == -1)
                return -errno;
        if (S_ISDIR(before.st_mode) && has_own(c, path))
                return -EBUSY;
        if (renameat2(s->fd, s->name, s->fd, w->name, RENAME_EXCHANGE) == -1)
                return -errno;
        s->exchanged = true;
        int error = exchange_confirm(c, s->fd, s->name, s->fd, w->name);
        bool known = manifest_get(c->manifest, w->dir, w->name, &old);
        c->ahead |= put_away_across(c, s->fd, s->name, number, path, known ? &old : NULL, &before, &w->is,
                                    told) < 0;
        if (known)
                row_done(&old);
        return error;
}

/* Places a new file that cannot be renamed into the directory `fd`, by first copying it there under a
 * temporary name. */
static int place_across(struct copy *c, int fd, const struct wanted *w, uint64_t number, int new,
                        uint64_t told)
{
        struct staging s = {.copy = c, .w = w, .fd = fd};
        int at = c->tree->part[TREE_NEW], kind = w->is.kind == ITEM_DIRECTORY ? AT_REMOVEDIR : 0;
        char file[COPY_FILE];

        text_format(s.name, sizeof(s.name), TREE_WORK "-%s", copy_file(number, file));
        if (w->is.shared)
                manifest_with_hash(c->manifest, w->is.hash, link_other_name, &s);
        int error = s.linked    ? 0
                    : new != -1 ? crossing_copy_file(new, fd, s.name)
                                : crossing_copy(at, file, fd, s.name);
        if (error == -EEXIST)
                return error;
        if (!error && (c->expected || renameat2(fd, s.name, fd, w->name, RENAME_NOREPLACE) == -1))
                error = c->expected || errno == EEXIST ? exchange_across(&s, number, told) : -errno;
        bool unused = error && !s.exchanged;
        unlinkat(unused ? fd : at, unused ? s.name : file, kind);
        /* Record the file at once, so that its other hard links in this round find it. */
        if (!error && w->is.shared) {
                struct placed placed = see(c, fd, w->name);
                copy_note(c, w, &placed);
        }
        return error;
}

/* Atomically exchanges the new entry with the one that already has its name (M12). */
static int exchange(struct copy *c, int fd, const struct wanted *w, uint64_t number, int new,
                    const struct row *old, uint64_t told)
{
        char file[COPY_FILE], path[ITEM_PATH];
        int at = c->tree->part[TREE_SWAP], error = 0;
        struct stat before;

        copy_file(number, file);
        if (!item_path(w->dir, w->name, path))
                return -ENAMETOOLONG;
        if (tree_stat(c->tree, fd, w->name, &before) == -1)
                return -errno;
        if (S_ISDIR(before.st_mode) && has_own(c, path))
                return -EBUSY;
        /* Move the new entry to TREE_SWAP first. After a crash, a file there may be the old or the new one,
         * so recovery quarantines it instead of discarding it. */
        error = name_new(c, number, new, at, file);
        if (error)
                return error;
        if (renameat2(at, file, fd, w->name, RENAME_EXCHANGE) == -1) {
                error = -errno;
                (void)renameat2(at, file, c->tree->part[TREE_NEW], file, RENAME_NOREPLACE);
                return error;
        }
        error = exchange_confirm(c, at, file, fd, w->name);
        put_away(c, file, number, path, old, &before, &w->is, told);
        return error;
}

/* Returns -EBUSY if the database has a journal or WAL that no scan has seen. The next scan merges that log
 * into the old database or records it, and the new file must wait until then. */
static int await_scan_of_log(struct copy *c, int fd, const struct wanted *w, size_t suffix, const char *name)
{
        struct row r;

        if (!sqlitedb_has_log(fd, w->name, suffix))
                return 0;
        if (manifest_get(c->manifest, w->dir, name, &r)) {
                bool recorded = r.is.kind != ITEM_GONE;
                row_done(&r);
                if (recorded)
                        return 0;
        }
        c->ahead = true;
        return -EBUSY;
}

/* Removes the SQLite sidecar files of the old database ahead of the other deletions (M15), because an old
 * journal or WAL would corrupt the new database. */
static int remove_sidecars(struct copy *c, int fd, const struct wanted *w, uint64_t told)
{
        struct wanted sidecar = {.is.kind = ITEM_GONE};
        int error = 0;

        if (w->is.kind != ITEM_FILE || w->is.size % 512 != 0)
                return 0;
        text_copy(sidecar.dir, sizeof(sidecar.dir), w->dir);
        for (size_t i = 0; !error && i < SQLITEDB_SIDECARS; i++)
                if (sqlitedb_sidecar_name(w->name, i, sidecar.name)) {
                        if (wanted_is_removed(c->manifest, w->dir, sidecar.name))
                                error = copy_remove(c, &sidecar, told);
                        error = error ? error : await_scan_of_log(c, fd, w, i, sidecar.name);
                }
        return error;
}

int copy_place(struct copy *c, const struct wanted *w, uint64_t number, int file, uint64_t told,
               struct placed *ret_placed)
{
        int fd = tree_directory(c->tree, w->dir);
        char name[COPY_FILE];
        struct row old;

        if (fd < 0)
                return fd;
        marks_add(&c->touched, w->dir);
        int error = remove_sidecars(c, fd, w, told);
        if (!error)
                error = c->expected ? -EEXIST : name_new(c, number, file, fd, w->name);
        if (error == -EEXIST) {
                bool known = manifest_get(c->manifest, w->dir, w->name, &old);
                error = exchange(c, fd, w, number, file, known ? &old : NULL, told);
                if (known)
                        row_done(&old);
        }
        if (error == -EXDEV)
                error = place_across(c, fd, w, number, file, told);
        if (!error)
                *ret_placed = see(c, fd, w->name);
        else
                unlinkat(c->tree->part[TREE_NEW], copy_file(number, name),
                         w->is.kind == ITEM_DIRECTORY ? AT_REMOVEDIR : 0);
        close(fd);
        return error;
}

/* Moves a directory to part[TREE_SWAP]/`file`. */
static int take_out(struct copy *c, int fd, const char *name, const char *file)
{
        int at = c->tree->part[TREE_SWAP];

        if (renameat2(fd, name, at, file, RENAME_NOREPLACE) == 0)
                return 0;
        return errno == EXDEV ? crossing_move(fd, name, at, file) : -errno;
}

/* Removes a directory with its contents. Entries that no primary has published are quarantined. Returns
 * -EBUSY if the directory contains local or excluded entries, which must stay in place. */
static int remove_directory(struct copy *c, int fd, const struct wanted *w, const char *path, uint64_t told)
{
        char file[COPY_FILE];

        if (unlinkat(fd, w->name, AT_REMOVEDIR) == 0)
                return 0;
        if (errno != ENOTEMPTY && errno != EEXIST)
                return -errno;
        if (has_own(c, path) || exclude_is_inside(c->exclude, c->tree, path))
                return -EBUSY;
        uint64_t number = c->number++;
        if (renameat2(fd, w->name, c->tree->part[TREE_SWAP], copy_file(number, file), RENAME_NOREPLACE) == -1)
                return errno == EXDEV ? put_away_across(c, fd, w->name, number, path, NULL, &(struct stat){0},
                                                        NULL, told)
                                      : -errno;
        if (!remove_all(c, c->tree->part[TREE_SWAP], file, path, told))
                copy_keep_aside(c, TREE_SWAP, file, path);
        return 0;
}

static int remove_file(struct copy *c, int fd, const char *name, const char *path, const struct row *old,
                       uint64_t told)
{
        char file[COPY_FILE];
        uint64_t number = c->number++;
        struct stat before;

        copy_file(number, file);
        if (tree_stat(c->tree, fd, name, &before) == -1)
                return -errno;
        if (renameat2(fd, name, c->tree->part[TREE_SWAP], file, RENAME_NOREPLACE) == -1)
                return errno == EXDEV ? put_away_across(c, fd, name, number, path, old, &before, NULL, told)
                                      : -errno;
        put_away(c, file, number, path, old, &before, NULL, told);
        return 0;
}

/* Returns true if the directory `path` is or contains something that a mirror cannot replicate: a mount
 * point, a database or a special file. The function examines the file system, not the manifest. It also
 * returns true if a directory cannot be read. */
static bool has_others(struct copy *c, const char *path)
{
        char above[ITEM_PATH], below[ITEM_PATH];
        const char *name = item_split(path, above);
        int fd = tree_is_mount(c->tree, above, name) ? -1 : tree_directory(c->tree, path);
        DIR *d = fd < 0 ? NULL : fdopendir(fd);
        bool others = !d || foreign_is_database(fd, ".");
        struct dirent *e;

        while (!others && (e = readdir(d)) != NULL) {
                if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
                        continue;
                others = e->d_type == DT_DIR ? !item_path(path, e->d_name, below) || has_others(c, below)
                                             : e->d_type != DT_REG && e->d_type != DT_LNK;
        }
        if (d)
                closedir(d);
        else if (fd >= 0)
                close(fd);
        return others;
}

/* Removes the empty directories below `name`, and then `name` itself if it is empty. */
static bool remove_empty(int at, const char *name)
{
        int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        DIR *d = fd == -1 ? NULL : fdopendir(fd);

        for (struct dirent *e; d && (e = readdir(d)) != NULL;)
                if (e->d_type == DT_DIR && strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
                        (void)remove_empty(fd, e->d_name);
        if (d)
                closedir(d);
        else if (fd != -1)
                close(fd);
        return unlinkat(at, name, AT_REMOVEDIR) == 0;
}

/* Handles the deletion of a path that the primary did not replicate (ITEM_LEFT). Returns -EBUSY and removes
 * nothing if the path is not a directory, or contains excluded entries or local data such as a mount or a
 * database. The same applies if this node's own scan has skipped the path, for example because it was a mount
 * point while this node was the primary. Otherwise the directory is removed. Any files in it were replicated
 * before the primary began to skip the path, and are quarantined. */
static int remove_left(struct copy *c, int fd, const struct wanted *w, const char *path,
                       const struct row *old)
{
        char file[COPY_FILE];
        struct stat st;

        if (fstatat(fd, w->name, &st, AT_SYMLINK_NOFOLLOW) == -1)
                return -errno;
        if (old->stamp.line == 0 || old->inode != 0 || !S_ISDIR(st.st_mode) || has_others(c, path) ||
            exclude_is_inside(c->exclude, c->tree, path))
                return -EBUSY;
        int error = take_out(c, fd, w->name, copy_file(c->number++, file));
        if (error)
                return error;
        if (!remove_empty(c->tree->part[TREE_SWAP], file))
                copy_keep_aside(c, TREE_SWAP, file, path);
        return 0;
}

int copy_remove(struct copy *c, const struct wanted *w, uint64_t told)
{
        char path[ITEM_PATH];
        struct row old;
        int error;

        if (!item_path(w->dir, w->name, path) || !manifest_get(c->manifest, w->dir, w->name, &old))
                return 0;
        if (w->is.size == ITEM_LEFT_FILE)
                old.stamp = (struct stamp){0};
        int fd = tree_directory(c->tree, w->dir);
        marks_add(&c->touched, w->dir);
        if (fd < 0)
                error = fd;
        else if (old.is.kind == ITEM_LEFT && old.is.size != ITEM_LEFT_FILE)
                error = remove_left(c, fd, w, path, &old);
        else if (old.is.kind == ITEM_DIRECTORY)
                error = remove_directory(c, fd, w, path, told);
        else
                error = remove_file(c, fd, w->name, path, &old, told);
        if (fd >= 0)
                close(fd);
        if (!error && old.is.kind == ITEM_DIRECTORY)
                deletions_note_directory(c, path, &old.is);
        row_done(&old);
        if (error == -ENOENT || error == -ENOTDIR)
                error = 0;
        if (!error)
                manifest_forget(c->manifest, w->dir, w->name);
        return error;
}
