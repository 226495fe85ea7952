/* Applies renames on a replica by linking the new name to the existing file (mirror rule M26).
 *
 * While both names exist, a write through one would change the other. A journal in the work area therefore
 * lists the pairs until the batch is complete. Each record consists of a type letter, the new name and the
 * old name; both names are null-terminated. */
#include "mirror/apply/rename.h"

#include "base/directory.h"
#include "base/log.h"
#include "base/text.h"
#include "mirror/fs/entry.h"
#include "mirror/scan/content.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* the journal of pending renames; the leading dot keeps apply_recover_work_area() from deleting it */
#define JOURNAL_NAME             ".moves"
#define RECORD_OLD_NAME_DELETED  'D' /* the primary has deleted the old name */
#define RECORD_OLD_NAME_REPLACED 'R' /* the old name has different content on the primary */
/* the old name was already gone, and the file was taken from the replaced files in WORK_DIR_HELD */
#define RECORD_OLD_NAME_GONE 'H'

static FILE *open_journal(const struct applier *c, int flags, const char *mode)
{
        int fd = openat(c->tree->work_fd[WORK_DIR_STAGING], JOURNAL_NAME, flags | O_NOFOLLOW | O_CLOEXEC,
                        0600);
        FILE *f = fd == -1 ? nullptr : fdopen(fd, mode);

        if (!f && fd != -1)
                close(fd);
        return f;
}

/* Records the link that is staged as `number`, or else removes it. */
static bool append_journal_record(struct applier *c, char type, const struct queued_change *w,
                                  uint64_t number, const char *old)
{
        struct rename_state *m = &c->renames;
        char path[ITEM_PATH_SIZE];

        if (!m->journal)
                m->journal = open_journal(c, O_WRONLY | O_CREAT | O_APPEND, "a");
        m->unsynced = m->journal != nullptr;
        if (m->journal && item_path_join(w->dir, w->name, path) &&
            fprintf(m->journal, "%c%s%c%s%c", type, path, '\0', old, '\0') > 0)
                return true;
        apply_remove_staged_file(c, number);
        return false;
}

int rename_sync_journal(struct applier *c)
{
        struct rename_state *m = &c->renames;

        if (!m->unsynced)
                return 0;
        m->unsynced = false;
        return fflush(m->journal) == EOF || fsync(fileno(m->journal)) == -1 ? -errno : 0;
}

void rename_end_batch(struct applier *c)
{
        struct rename_state *m = &c->renames;

        cleanup_fclose(&m->journal);
        m->journal = nullptr;
        m->unsynced = m->reusable_listed = false;
}

/* --- Reusing a file --- */

/* Links the open file into the work area, and closes `fd`. A file can be reused only if it has no other name
 * and no writer. */
static bool link_into_work_area(const struct applier *c, int fd, uint64_t size, uint64_t number)
{
        struct stat st;

        if (fd < 0)
                return false;
        bool linked = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_nlink == 1 &&
                      (uint64_t)st.st_size == size && !content_has_writer(fd) &&
                      apply_link_open_file(fd, c->tree->work_fd[WORK_DIR_STAGING], WORK_NAME(number)) == 0;
        close(fd);
        return linked;
}

static bool reuse_held_file(struct applier *c, const struct queued_change *w, uint64_t number, uint64_t held,
                            uint64_t size)
{
        int fd = tree_open_entry(c->tree->work_fd[WORK_DIR_HELD], WORK_NAME(held));

        return link_into_work_area(c, fd, size, number) &&
               append_journal_record(c, RECORD_OLD_NAME_GONE, w, number, "");
}

/* Links the new name to a file that keeps its old name as well, because the two are hard links on the
 * primary. The names need not be separated afterward. */
static bool add_permanent_link(struct applier *c, const struct queued_change *w, uint64_t number,
                               const char *dir, struct manifest_row *r)
{
        struct item is = r->item;

        is.hard_link_id = w->item.hard_link_id;
        if (!item_equal(&is, &w->item) ||
            !link_into_work_area(c, apply_open_if_unchanged(c, dir, r), r->item.size, number))
                return false;
        r->item.hard_link_id = is.hard_link_id;
        manifest_put(c->manifest, dir, r);
        return true;
}

static bool add_temporary_link(struct applier *c, const struct queued_change *w, uint64_t number,
                               const struct rename_source *k, const struct manifest_row *r)
{
        char path[ITEM_PATH_SIZE];

        /* Do not reuse a file that must be quarantined when its old name goes away, because such a file must
         * stay unchanged (mirror rule M13). */
        if (!item_path_join(k->dir, k->name, path) || !apply_can_discard_old_file(c, path, r) ||
            !link_into_work_area(c, apply_open_if_unchanged(c, k->dir, r), r->item.size, number))
                return false;
        manifest_update_inode(c->manifest, k->dir, k->name, r->inode, CTIME_LINKS_CHANGED);
        return append_journal_record(c, k->deleted ? RECORD_OLD_NAME_DELETED : RECORD_OLD_NAME_REPLACED, w,
                                     number, path);
}

static bool reuse_rename_source(struct applier *c, const struct queued_change *w, uint64_t number,
                                const struct rename_source *k)
{
        auto_row struct manifest_row r = {0};

        manifest_remove_rename_source(c->manifest, k->dir, k->name);
        if ((strcmp(k->dir, w->dir) == 0 && strcmp(k->name, w->name) == 0) ||
            !manifest_get(c->manifest, k->dir, k->name, &r))
                return false;
        return r.item.type == ITEM_FILE && memcmp(r.item.hash, k->hash, MIRROR_HASH_SIZE) == 0 &&
               (k->hard_link_id ? add_permanent_link(c, w, number, k->dir, &r)
                                : add_temporary_link(c, w, number, k, &r));
}

static void build_rename_source_list_once(struct applier *c)
{
        if (!c->renames.reusable_listed)
                manifest_build_rename_source_list(c->manifest);
        c->renames.reusable_listed = true;
}

/* Sets the attributes from `w` on a staged hard link to a renamed file. If the file's old name still exists,
 * it shows the new attributes too. */
static bool set_staged_attributes(struct applier *c, const struct queued_change *w, uint64_t number)
{
        struct stat st;
        auto_close int fd = tree_open_entry(c->tree->work_fd[WORK_DIR_STAGING], WORK_NAME(number));
        bool given =
                fd >= 0 && tree_stat(c->tree, fd, "", &st) == 0 && apply_file_attributes(fd, &w->item) == 0;

        if (given)
                manifest_update_hard_links(c->manifest, st.st_ino, &w->item, CTIME_LINKS_CHANGED);
        else
                apply_remove_staged_file(c, number);
        return given;
}

bool rename_reuse_file(struct applier *c, const struct queued_change *w, uint64_t number)
{
        struct rename_source k;
        struct held_file h;
        bool taken = false;

        if (w->item.size == 0)
                return false;
        build_rename_source_list_once(c);
        while (!taken && manifest_find_rename_source(c->manifest, &w->item, &k))
                taken = reuse_rename_source(c, w, number, &k);
        if (!taken && manifest_find_held_by_hash(c->manifest, w->item.hash, &h))
                taken = reuse_held_file(c, w, number, h.work_number, w->item.size);
        return taken && set_staged_attributes(c, w, number);
}

void rename_record_held_file(struct applier *c, uint64_t number, const struct item *is)
{
        struct rename_state *m = &c->renames;

        if (is->size < APPLY_LARGE_FILE_BYTES / 2)
                return;
        struct recently_replaced_file *f = &m->held[m->held_count++ % ARRAY_SIZE(m->held)];
        *f = (struct recently_replaced_file){.number = number, .size = is->size};
        memcpy(f->hash, is->hash, MIRROR_HASH_SIZE);
}

bool rename_reuse_shorter_file(struct applier *c, const struct queued_change *w, uint64_t number,
                               uint64_t min_size, struct rename_source *ret_file)
{
        struct recently_replaced_file *best = nullptr;

        build_rename_source_list_once(c);
        bool listed = manifest_find_shorter_rename_source(c->manifest, min_size, w->item.size, ret_file);
        if (listed)
                min_size = ret_file->size + 1;
        for (struct recently_replaced_file *f = c->renames.held;
             f < c->renames.held + ARRAY_SIZE(c->renames.held); f++)
                if (f->size >= min_size && f->size < w->item.size &&
                    faccessat(c->tree->work_fd[WORK_DIR_HELD], WORK_NAME(f->number), F_OK,
                              AT_SYMLINK_NOFOLLOW) == 0) {
                        best = f;
                        min_size = f->size + 1;
                }
        if (!best)
                return listed && reuse_rename_source(c, w, number, ret_file);
        ret_file->size = best->size;
        memcpy(ret_file->hash, best->hash, MIRROR_HASH_SIZE);
        best->size = 0;
        return reuse_held_file(c, w, number, best->number, ret_file->size);
}

void rename_prevent_reuse(struct applier *c, const struct queued_change *w)
{
        build_rename_source_list_once(c);
        manifest_remove_rename_source(c->manifest, w->dir, w->name);
}

/* --- Separating the old and new names --- */

static int stat_path(const struct applier *c, const char *path, struct stat *ret_stat)
{
        const char *name;
        auto_close int at = tree_open_parent(c->tree->root, path, &name);

        return at < 0 ? -1 : tree_stat(c->tree, at, name, ret_stat);
}

static bool get_single_link_path(void *user, const char *dir, const struct manifest_row *r)
{
        char *path = user;

        if (r->item.hard_link_id || !item_path_join(dir, r->name, path))
                path[0] = '\0';
        return false;
}

static bool is_inode_in_tree(struct applier *c, uint64_t inode)
{
        char path[ITEM_PATH_SIZE] = "";
        struct stat st;

        manifest_visit(manifest_find_by_inode(c->manifest, inode), get_single_link_path, path);
        return path[0] && stat_path(c, path, &st) == 0 && st.st_ino == inode;
}

/* Removes from WORK_DIR_HELD the replaced files that have been linked into the tree under a new name. These
 * files were renamed, and need not be kept separately (mirror rule M14). */
static void unlink_reused_held_files(struct applier *c)
{
        int at = c->tree->work_fd[WORK_DIR_HELD];
        auto_closedir DIR *d = tree_open_stream(at, "");
        struct stat held;

        for (const struct dirent *e; (e = directory_next(d));)
                if (tree_stat(c->tree, at, e->d_name, &held) == 0 && S_ISREG(held.st_mode) &&
                    held.st_nlink == 2 && is_inode_in_tree(c, held.st_ino) && unlinkat(at, e->d_name, 0) == 0)
                        manifest_remove_held_file(c->manifest, strtoull(e->d_name, nullptr, 10));
}

/* Updates the ctime in the file's manifest row, because adding and removing links has changed it. */
static void refresh_row_ctime(struct applier *c, const char *path)
{
        char dir[ITEM_PATH_SIZE];
        const char *name = item_path_split(path, dir);
        struct stat st;
        auto_row struct manifest_row r = {0};

        if (stat_path(c, path, &st) == -1 || !manifest_get(c->manifest, dir, name, &r))
                return;
        bool known = r.ctime != 0;
        r.ctime = CTIME_LINKS_CHANGED;
        if (known && apply_file_matches_manifest(&r, &st))
                manifest_update_inode(c->manifest, dir, name, r.inode, item_timespec_ns(&st.st_ctim));
}

/* Replaces the file at `name` with a copy of itself, which breaks the hard link. */
static int break_hard_link(struct applier *c, int at, const char *name, const struct stat *st,
                           uint64_t *ret_inode)
{
        auto_item struct item is = {0};
        uint64_t number = c->next_work_number++;
        struct stat made;
        auto_close int from = entry_open(at, name, &is);
        auto_close int fd = from < 0 ? from : apply_create_staged_file(c, number);
        int error = fd < 0 ? fd : apply_clone_or_copy(c, from, fd, (uint64_t)st->st_size);
        error = error ? error : apply_file_attributes(fd, &is);
        if (!error && (fsync(fd) == -1 || tree_stat(c->tree, fd, "", &made) == -1 ||
                       renameat(c->tree->work_fd[WORK_DIR_STAGING], WORK_NAME(number), at, name) == -1))
                error = -errno;
        else if (!error)
                *ret_inode = made.st_ino;
        if (error)
                apply_remove_staged_file(c, number);
        return error;
}

/* Removes the old name if `deleted` is set, and otherwise gives the old name its own copy of the file. */
static int detach_old_name(struct applier *c, const char *old, const struct stat *st, bool abandoned,
                           bool deleted)
{
        char dir[ITEM_PATH_SIZE];
        const char *name = item_path_split(old, dir);
        auto_close int at = tree_open_directory(c->tree, dir);
        uint64_t inode = 0;

        if (at < 0)
                return at;
        int error = !deleted                      ? break_hard_link(c, at, name, st, &inode)
                    : unlinkat(at, name, 0) == -1 ? -errno
                                                  : 0;
        if (!abandoned)
                path_set_add_dir(&c->modified_dirs, dir);
        if (!error && deleted)
                manifest_delete(c->manifest, dir, name);
        else if (!error)
                manifest_update_inode(c->manifest, dir, name, inode, CTIME_LINKS_CHANGED);
        return error;
}

static bool finish_rename(struct applier *c, const char *new, const char *old, bool abandoned, bool deleted)
{
        struct stat a, b;
        bool linked = old[0] && stat_path(c, old, &a) == 0 && stat_path(c, new, &b) == 0 &&
                      S_ISREG(a.st_mode) && a.st_ino == b.st_ino;
        int error = linked ? detach_old_name(c, old, &a, abandoned, deleted) : 0;

        if (error && error != -ECANCELED)
                log_warning(
                        "%s: cannot finish renaming %s to %s: %s; the old name remains on this replica as a hard link to the same file",
                        c->tree->path, old, new, strerror(-error));
        refresh_row_ctime(c, new);
        return !error;
}

void rename_finish_pending(struct applier *c, bool abandoned)
{
        char *new = nullptr, *old = nullptr;
        size_t new_size = 0, old_size = 0;
        bool settled = true;

        rename_end_batch(c);
        auto_fclose FILE *f = open_journal(c, O_RDONLY, "r");
        if (!f)
                return;
        unlink_reused_held_files(c);
        for (ssize_t n, m;
             (n = getdelim(&new, &new_size, '\0', f)) > 2 && (m = getdelim(&old, &old_size, '\0', f)) > 0;)
                if (n <= ITEM_PATH_SIZE && m <= ITEM_PATH_SIZE && old[m - 1] == '\0')
                        settled &= finish_rename(c, new + 1, old, abandoned,
                                                 abandoned && new[0] == RECORD_OLD_NAME_DELETED);
        free(new);
        free(old);
        /* Remove the journal, so that a later batch does not act on a stale record and delete a name. */
        if ((settled && !ferror(f)) || abandoned)
                unlinkat(c->tree->work_fd[WORK_DIR_STAGING], JOURNAL_NAME, 0);
}
