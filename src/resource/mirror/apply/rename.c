/* Applies renames on a replica by linking the new name to the existing file (M26).
 *
 * While both names exist, a write through one would change the other. A journal in the work area therefore
 * lists the pairs until the batch is complete. Each record consists of a type letter, the new name and the
 * old name; both names are null-terminated. */
#include "resource/mirror/apply/rename.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/mirror/scan/content.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define JOURNAL  ".moves" /* copy_recover() skips names that begin with a dot */
#define DELETED  'D'      /* the primary has deleted the old name */
#define REPLACED 'R'      /* the old name has different content on the primary */
#define HELD     'H'      /* the old name was already gone, and the file was held back */

static FILE *open_journal(const struct copy *c, int flags, const char *mode)
{
        int fd = openat(c->tree->part[TREE_NEW], JOURNAL, flags | O_NOFOLLOW | O_CLOEXEC, 0600);
        FILE *f = fd == -1 ? NULL : fdopen(fd, mode);

        if (!f && fd != -1)
                close(fd);
        return f;
}

static bool record(struct copy *c, char type, const struct wanted *w, const char *old)
{
        struct moves *m = &c->moves;
        char path[ITEM_PATH];

        if (!m->journal)
                m->journal = open_journal(c, O_WRONLY | O_CREAT | O_APPEND, "a");
        m->unsynced = m->journal != NULL;
        return m->journal && item_path(w->dir, w->name, path) &&
               fprintf(m->journal, "%c%s%c%s%c", type, path, '\0', old, '\0') > 0;
}

int move_sync(struct copy *c)
{
        struct moves *m = &c->moves;

        if (!m->unsynced)
                return 0;
        m->unsynced = false;
        return fflush(m->journal) == EOF || fsync(fileno(m->journal)) == -1 ? -errno : 0;
}

void move_end(struct copy *c)
{
        struct moves *m = &c->moves;

        if (m->journal)
                (void)fclose(m->journal);
        m->journal = NULL;
        m->unsynced = m->listed = false;
}

/* --- Reusing a file --- */

/* Links the open file into the work area, and closes `fd`. A file can be reused only if it has no other name
 * and no writer. */
static bool link_new(const struct copy *c, int fd, uint64_t size, uint64_t number)
{
        char name[COPY_FILE];
        struct stat st;

        if (fd < 0)
                return false;
        bool linked = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_nlink == 1 &&
                      (uint64_t)st.st_size == size && !content_is_written(fd) &&
                      copy_name_file(fd, c->tree->part[TREE_NEW], copy_file(number, name)) == 0;
        close(fd);
        return linked;
}

static bool take_held(struct copy *c, const struct wanted *w, uint64_t number, uint64_t held, uint64_t size)
{
        char name[COPY_FILE];
        int fd = openat(c->tree->part[TREE_HELD], copy_file(held, name),
                        O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

        if (!link_new(c, fd, size, number))
                return false;
        if (record(c, HELD, w, ""))
                return true;
        copy_drop(c, number);
        return false;
}

/* Links the new name to a file that keeps its old name as well, because the two are hard links on the
 * primary. The names need not be separated afterward. */
static bool adopt(struct copy *c, const struct wanted *w, uint64_t number, const char *dir, struct row *r)
{
        struct item is = r->is;

        is.shared = w->is.shared;
        if (!item_equal(&is, &w->is) || !link_new(c, copy_open_known(c, dir, r), r->is.size, number))
                return false;
        r->is.shared = is.shared;
        manifest_put(c->manifest, dir, r);
        return true;
}

static bool lend(struct copy *c, const struct wanted *w, uint64_t number, const struct reusable *k,
                 const struct row *r)
{
        char path[ITEM_PATH];

        /* Do not reuse a file that must be quarantined when its old name goes away, because such a file must
         * stay unchanged (M13). */
        if (!item_path(k->dir, k->name, path) || !copy_may_discard(c, path, r) ||
            !link_new(c, copy_open_known(c, k->dir, r), r->is.size, number))
                return false;
        manifest_found(c->manifest, k->dir, k->name, r->inode, COPY_TOUCHED);
        if (record(c, k->deleted ? DELETED : REPLACED, w, path))
                return true;
        copy_drop(c, number);
        return false;
}

static bool take_listed(struct copy *c, const struct wanted *w, uint64_t number, const struct reusable *k)
{
        struct row r;

        reusable_drop(c->manifest, k->dir, k->name);
        if ((strcmp(k->dir, w->dir) == 0 && strcmp(k->name, w->name) == 0) ||
            !manifest_get(c->manifest, k->dir, k->name, &r))
                return false;
        bool taken = r.is.kind == ITEM_FILE && memcmp(r.is.hash, k->hash, MIRROR_HASH) == 0 &&
                     (k->shared ? adopt(c, w, number, k->dir, &r) : lend(c, w, number, k, &r));
        row_done(&r);
        return taken;
}

static void list_reusable(struct copy *c)
{
        if (!c->moves.listed)
                reusable_list(c->manifest);
        c->moves.listed = true;
}

/* Sets the wanted attributes on the linked file. If the old name still exists, it shows the new attributes
 * too. */
static bool give_attributes(struct copy *c, const struct wanted *w, uint64_t number)
{
        char name[COPY_FILE];
        struct stat st;
        int fd = openat(c->tree->part[TREE_NEW], copy_file(number, name), O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
        bool given = fd != -1 && tree_stat(c->tree, fd, "", &st) == 0 && copy_dress(fd, &w->is) == 0;

        if (fd != -1)
                close(fd);
        if (given)
                manifest_change_links(c->manifest, st.st_ino, &w->is, COPY_TOUCHED);
        else
                copy_drop(c, number);
        return given;
}

bool move_take(struct copy *c, const struct wanted *w, uint64_t number)
{
        struct reusable k;
        struct held h;
        bool taken = false;

        if (w->is.size == 0)
                return false;
        list_reusable(c);
        while (!taken && reusable_find(c->manifest, &w->is, &k))
                taken = take_listed(c, w, number, &k);
        if (!taken && manifest_held_hash(c->manifest, w->is.hash, &h))
                taken = take_held(c, w, number, h.number, w->is.size);
        return taken && give_attributes(c, w, number);
}

void move_note_held(struct copy *c, uint64_t number, const struct item *is)
{
        struct moves *m = &c->moves;

        if (is->size < COPY_LARGE / 2)
                return;
        struct moved_file *f = &m->held[m->held_count++ % COUNT(m->held)];
        *f = (struct moved_file){.number = number, .size = is->size};
        memcpy(f->hash, is->hash, MIRROR_HASH);
}

bool move_take_shorter(struct copy *c, const struct wanted *w, uint64_t number, uint64_t least,
                       struct reusable *ret_file)
{
        struct moved_file *best = NULL;
        char name[COPY_FILE];

        list_reusable(c);
        bool listed = reusable_find_shorter(c->manifest, least, w->is.size, ret_file);
        if (listed)
                least = ret_file->size + 1;
        for (struct moved_file *f = c->moves.held; f < c->moves.held + COUNT(c->moves.held); f++)
                if (f->size >= least && f->size < w->is.size &&
                    faccessat(c->tree->part[TREE_HELD], copy_file(f->number, name), F_OK,
                              AT_SYMLINK_NOFOLLOW) == 0) {
                        best = f;
                        least = f->size + 1;
                }
        if (!best)
                return listed && take_listed(c, w, number, ret_file);
        ret_file->size = best->size;
        memcpy(ret_file->hash, best->hash, MIRROR_HASH);
        best->size = 0;
        return take_held(c, w, number, best->number, ret_file->size);
}

void move_keep(struct copy *c, const struct wanted *w)
{
        list_reusable(c);
        reusable_drop(c->manifest, w->dir, w->name);
}

/* --- Separating the old and new names --- */

static int stat_path(const struct copy *c, const char *path, struct stat *ret_stat)
{
        char dir[ITEM_PATH];
        const char *name = item_split(path, dir);
        int at = tree_directory(c->tree, dir), result = at < 0 ? -1 : tree_stat(c->tree, at, name, ret_stat);

        if (at >= 0)
                close(at);
        return result;
}

static bool take_unshared(void *user, const char *dir, const struct row *r)
{
        char *path = user;

        if (r->is.shared || !item_path(dir, r->name, path))
                path[0] = '\0';
        return false;
}

static bool is_in_tree(struct copy *c, uint64_t inode)
{
        char path[ITEM_PATH] = "";
        struct stat st;

        manifest_with_inode(c->manifest, inode, take_unshared, path);
        return path[0] && stat_path(c, path, &st) == 0 && st.st_ino == inode;
}

/* Removes from TREE_HELD the held-back files that have been linked into the tree under a new name. These
 * files were renamed, and need not be kept separately (M14). */
static void release_moved(struct copy *c)
{
        int at = c->tree->part[TREE_HELD], own = openat(at, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        DIR *d = own == -1 ? NULL : fdopendir(own);
        struct stat held;

        for (struct dirent *e; d && (e = readdir(d));)
                if (tree_stat(c->tree, at, e->d_name, &held) == 0 && S_ISREG(held.st_mode) &&
                    held.st_nlink == 2 && is_in_tree(c, held.st_ino) && unlinkat(at, e->d_name, 0) == 0)
                        manifest_release(c->manifest, strtoull(e->d_name, NULL, 10));
        if (d)
                closedir(d);
        else if (own != -1)
                close(own);
}

/* Updates the ctime in the file's row, because adding and removing links has changed it. */
static void refresh(struct copy *c, const char *path)
{
        char dir[ITEM_PATH];
        const char *name = item_split(path, dir);
        struct stat st;
        struct row r;

        if (stat_path(c, path, &st) == -1 || !manifest_get(c->manifest, dir, name, &r))
                return;
        bool known = r.ctime != 0;
        r.ctime = COPY_TOUCHED;
        if (known && copy_is_known(&r, &st))
                manifest_found(c->manifest, dir, name, r.inode, item_time(&st.st_ctim));
        row_done(&r);
}

/* Replaces the file at `name` with a copy of itself, which breaks the hard link. */
static int unshare_file(struct copy *c, int at, const char *name, const struct stat *st, uint64_t *ret_inode)
{
        struct item is = {.mode = st->st_mode & 07777,
                          .uid = st->st_uid,
                          .gid = st->st_gid,
                          .mtime = item_time(&st->st_mtim)};
        uint64_t number = c->number++;
        char file[COPY_FILE];
        struct stat made;
        int from = openat(at, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

        if (from == -1)
                return -errno;
        int fd = copy_open_new(c, number), error = fd < 0 ? fd : tree_extra(from, &is.extra, &is.extra_size);
        error = error ? error : copy_bytes(c, from, fd, (uint64_t)st->st_size);
        error = error ? error : copy_dress(fd, &is);
        if (!error && (fsync(fd) == -1 || tree_stat(c->tree, fd, "", &made) == -1 ||
                       renameat(c->tree->part[TREE_NEW], copy_file(number, file), at, name) == -1))
                error = -errno;
        else if (!error)
                *ret_inode = made.st_ino;
        if (error)
                copy_drop(c, number);
        if (fd >= 0)
                close(fd);
        close(from);
        item_done(&is);
        return error;
}

/* Removes the old name if `deleted` is set, and otherwise gives the old name its own copy of the file. */
static int separate(struct copy *c, const char *old, const struct stat *st, bool abandoned, bool deleted)
{
        char dir[ITEM_PATH];
        const char *name = item_split(old, dir);
        int at = tree_directory(c->tree, dir);
        uint64_t inode = 0;

        if (at < 0)
                return at;
        int error = !deleted                      ? unshare_file(c, at, name, st, &inode)
                    : unlinkat(at, name, 0) == -1 ? -errno
                                                  : 0;
        close(at);
        if (!abandoned)
                marks_add(&c->touched, dir);
        if (!error && deleted)
                manifest_forget(c->manifest, dir, name);
        else if (!error)
                manifest_found(c->manifest, dir, name, inode, COPY_TOUCHED);
        return error;
}

static bool settle_pair(struct copy *c, const char *new, const char *old, bool abandoned, bool deleted)
{
        struct stat a, b;
        bool linked = old[0] && stat_path(c, old, &a) == 0 && stat_path(c, new, &b) == 0 &&
                      S_ISREG(a.st_mode) && a.st_ino == b.st_ino;
        int error = linked ? separate(c, old, &a, abandoned, deleted) : 0;

        if (error && error != -ECANCELED)
                log_warning(
                        "%s: cannot finish renaming %s to %s: %s; the old name remains on this replica as a hard link to the same file",
                        c->tree->path, old, new, strerror(-error));
        refresh(c, new);
        return !error;
}

void move_settle(struct copy *c, bool abandoned)
{
        char *new = NULL, *old = NULL;
        size_t new_size = 0, old_size = 0;
        bool settled = true;

        move_end(c);
        FILE *f = open_journal(c, O_RDONLY, "r");
        if (!f)
                return;
        release_moved(c);
        for (ssize_t n, m;
             (n = getdelim(&new, &new_size, '\0', f)) > 2 && (m = getdelim(&old, &old_size, '\0', f)) > 0;)
                if (n <= ITEM_PATH && m <= ITEM_PATH && old[m - 1] == '\0')
                        settled &= settle_pair(c, new + 1, old, abandoned, abandoned && new[0] == DELETED);
        free(new);
        free(old);
        (void)fclose(f);
        /* Remove the journal, so that a later batch does not act on a stale record and delete a name. */
        if (settled || abandoned)
                unlinkat(c->tree->part[TREE_NEW], JOURNAL, 0);
}
