/* Moves entries into and out of a replica's tree, and decides what happens to a replaced file (mirror rules
 * M12 to M14). The file is discarded, held back (kept until the primary knows whether the file was moved or
 * deleted), or quarantined (kept permanently, because it may have data that the primary never had). */
#include "mirror/apply/apply.h"

#include "base/directory.h"
#include "base/log.h"
#include "base/path.h"
#include "base/text.h"
#include "mirror/apply/rename.h"
#include "mirror/fs/entry.h"
#include "mirror/fs/write_protect.h"
#include "mirror/scan/content.h"
#include "mirror/scan/detect.h"
#include "mirror/snapshot/sqlitedb.h"
#include "mirror/trash/deletions.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Returns true if a process has the file open for writing. On a former primary, an application may still be
 * running, and its later writes must not be lost. */
static bool has_writer(int at, const char *file)
{
        auto_close int fd = tree_open_entry(at, file);

        /* If the file cannot be opened, assume that it has a writer, unless it is a symbolic link. */
        return fd < 0 ? fd != -ELOOP : content_has_writer(fd);
}

/* Ignores the ctime, which a rename changes. */
static bool has_same_status(const struct stat *a, const struct stat *b)
{
        return a->st_ino == b->st_ino && a->st_size == b->st_size && a->st_mode == b->st_mode &&
               a->st_uid == b->st_uid && a->st_gid == b->st_gid &&
               item_timespec_ns(&a->st_mtim) == item_timespec_ns(&b->st_mtim);
}

/* Keeps a repair from replacing a file that an application has begun to change (mirror rule M27). No system call
 * replaces a file only if it is unchanged. The file is therefore examined after the exchange, as `old` in `at`,
 * where no application can open it. If it differs from `c->expected`, the exchange is undone, and the result
 * is -ESTALE. In either case, the caller quarantines the file that is then named `old`. */
static int exchange_guard_verify(const struct applier *c, int at, const char *old, int dir, const char *name)
{
        struct stat st;

        /* The status is read again after the test for writers, because one may have finished just before. */
        if (!c->expected ||
            (tree_stat(c->tree, at, old, &st) == 0 && S_ISREG(st.st_mode) && !has_writer(at, old) &&
             tree_stat(c->tree, at, old, &st) == 0 && has_same_status(&st, c->expected)))
                return 0;
        return renameat2(at, old, dir, name, RENAME_EXCHANGE) == -1 ? -errno : -ESTALE;
}

/* --- The fate of replaced files --- */

void apply_quarantine_file(struct applier *c, enum work_dir part, const char *file, const char *path)
{
        int error = quarantine_add(c->tree, c->quarantine_dir, c->tree->work_fd[part], file, path);

        /* There is nothing to quarantine: the file was removed before a crash, but the manifest lost the
         * record of that removal. */
        if (error == -ENOENT)
                return;
        /* The file cannot be quarantined under its original path. Use its numeric name from the work area
         * instead, because the content matters more than the name. */
        if (error)
                error = quarantine_add(c->tree, c->quarantine_dir, c->tree->work_fd[part], file, file);
        if (error)
                log_error(
                        "%s: cannot move %s/%s/%s into quarantine as %s: %s; the file is left in place; copy it elsewhere if you need its content",
                        c->tree->path, c->tree->work_path, tree_work_dir_names[part], file, path,
                        strerror(-error));
        else
                c->quarantined_count++;
}

static bool matches_manifest_row(const struct manifest_row *r, const struct stat *before,
                                 const struct stat *after)
{
        if (!r || r->item.type == ITEM_DELETED || before->st_ino != after->st_ino)
                return false;
        if (S_ISLNK(after->st_mode))
                return r->item.type == ITEM_SYMLINK;
        return apply_file_matches_manifest(r, before) && has_same_status(before, after);
}

/* Returns true if the primary has lost the version of the file that `old` describes, or a newer version of
 * the same path (mirror rule M9). The replica must then keep its old file. A version that came from the
 * current primary itself never counts as lost. */
static bool is_missing_on_primary(struct applier *c, const char *path, const struct manifest_row *old)
{
        uint8_t name[MIRROR_HASH_SIZE];
        struct content_record k;

        if (old->stamp.timeline == c->timeline)
                return false;
        if (manifest_content_get(c->manifest, CONTENT_MISSING_ON_PRIMARY, old->item.hash, &k))
                return true;
        hash_path(c->hash, path, name);
        return manifest_content_get(c->manifest, CONTENT_MISSING_ON_PRIMARY, name, &k) &&
               timelines_compare_stamps(
                       old->stamp, (struct version_stamp){.timeline = k.origin, .version = k.version}) < 0;
}

bool apply_can_discard_old_file(struct applier *c, const char *path, const struct manifest_row *r)
{
        struct replaced_file is = {.matches_manifest = true,
                                   .has_content = true,
                                   .missing_on_primary = is_missing_on_primary(c, path, r),
                                   .stamp = r->stamp};

        return apply_choose_old_file_disposal(&c->primary_history, c->timeline, &is) != DISPOSAL_QUARANTINE;
}

bool apply_keep_skipped_file(struct applier *c, const struct queued_change *w, const char *path)
{
        auto_row struct manifest_row r = {0};

        if (!manifest_get(c->manifest, w->dir, w->name, &r))
                return false;
        bool file = r.item.type == ITEM_FILE || r.item.type == ITEM_SYMLINK;
        if (file && (r.stamp.timeline == c->timeline || timelines_contain(&c->primary_history, r.stamp)) &&
            !is_missing_on_primary(c, path, &r)) {
                r.stamp = (struct version_stamp){.timeline = c->timeline, .version = VERSION_SKIPPED};
                r.content_version = r.name_version = 0;
                manifest_update_stamp(c->manifest, w->dir, &r);
        }
        return file;
}

/* Fails if the change `w` would quarantine the file `old`, and there is no space for that. The file then stays
 * in the tree until there is. `old` may be NULL. */
static int check_quarantine_space(struct applier *c, const struct queued_change *w, const char *path,
                                  const struct manifest_row *old)
{
        if (old && (old->item.type == ITEM_DIRECTORY || apply_can_discard_old_file(c, path, old) ||
                    (w->item.type == ITEM_FILE && item_same_content(&old->item, &w->item))))
                return 0;
        return quarantine_prepare(c->tree, c->quarantine_dir, w->dir);
}

static int remove_file(struct applier *c, int fd, const char *name, const char *path,
                       const struct manifest_row *old, uint64_t published);

/* Removes the directory `name` in `fd`, whose path in the tree was `path`. Each file in it is handled as if
 * it were deleted on its own. Returns false if entries remain, such as local files that did not come from a
 * primary. */
static bool remove_recursively(struct applier *c, int fd, const char *name, const char *path,
                               uint64_t published)
{
        auto_close int own = tree_open_below(fd, name);
        char below[ITEM_PATH_SIZE];
        struct manifest_rows rows;

        manifest_get_children(c->manifest, path, &rows);
        for (size_t i = 0; i < rows.count; i++) {
                const struct manifest_row *r = &rows.row[i];
                bool fits = item_path_join(path, r->name, below);
                if (fits && r->item.type != ITEM_DIRECTORY)
                        (void)remove_file(c, own, r->name, below, r, published);
                else if (fits && remove_recursively(c, own, r->name, below, published))
                        deletions_trash_directory(c, below, &r->item);
                manifest_delete(c->manifest, path, r->name);
        }
        manifest_rows_free(&rows);
        return unlinkat(fd, name, AT_REMOVEDIR) == 0;
}

/* Returns true if the new content might be the result of disk corruption on the primary: it differs although
 * the size and mtime are unchanged, and the mode or owner has changed. After chmod or chown, a primary that
 * gets no change notifications cannot tell corrupted content from a real write. */
static bool may_be_corrupted_content(const struct item *old, const struct item *new)
{
        return new && new->type == ITEM_FILE && old->type == ITEM_FILE && old->size == new->size &&
               old->mtime == new->mtime && !item_same_content(old, new) &&
               (old->mode != new->mode || old->uid != new->uid || old->gid != new->gid);
}

/* Returns true if a replaced file that the manifest does not describe has the content of its replacement. */
static bool has_new_content(struct applier *c, int at, const char *file, const struct stat *st,
                            const struct item *new)
{
        if (!new || new->type != ITEM_FILE || !S_ISREG(st->st_mode) || (uint64_t)st->st_size != new->size ||
            c->expected || has_writer(at, file))
                return false;
        return content_starts_with(&(struct scan){.tree = c->tree, .hash = c->hash, .stop = c->stop}, at,
                                   file, new);
}

/* Disposes of an entry that has been replaced or deleted: discards it, keeps it temporarily, or quarantines
 * it (mirror rule M13). The entry was at `path`, and is now named `file` in WORK_DIR_SWAP. `new` is the entry
 * that replaced it, or NULL after a deletion. */
static void dispose_old_entry(struct applier *c, const char *file, uint64_t number, const char *path,
                              const struct manifest_row *old, const struct stat *before,
                              const struct item *new, uint64_t published)
{
        int at = c->tree->work_fd[WORK_DIR_SWAP];
        struct stat after;

        if (tree_stat(c->tree, at, file, &after) == -1)
                return;
        if (S_ISDIR(after.st_mode)) {
                if (!remove_recursively(c, at, file, path, published))
                        apply_quarantine_file(c, WORK_DIR_SWAP, file, path);
                else if (old && old->item.type == ITEM_DIRECTORY)
                        deletions_trash_directory(c, path, &old->item);
                return;
        }
        struct replaced_file r = {.matches_manifest =
                                          matches_manifest_row(old, before, &after) && !has_writer(at, file)};
        if (r.matches_manifest) {
                r.has_content = old->item.type == ITEM_FILE && old->item.size > 0;
                r.same_content = new && item_same_content(&old->item, new) &&
                                 (new->type == ITEM_FILE || item_equal(&old->item, new));
                r.missing_on_primary =
                        is_missing_on_primary(c, path, old) || may_be_corrupted_content(&old->item, new);
                r.stamp = old->stamp;
        } else if (has_new_content(c, at, file, &after, new)) {
                r.matches_manifest = r.same_content = true;
        }
        /* A power cut leaves the files empty that were written just before it. Nothing in them can be lost. */
        if (S_ISREG(after.st_mode) && after.st_size == 0 && new && new->type == ITEM_FILE &&
            !has_writer(at, file))
                r.matches_manifest = r.same_content = true;
        switch (apply_choose_old_file_disposal(&c->primary_history, c->timeline, &r)) {
        case DISPOSAL_DISCARD:
                if (old && (!new || new->type == ITEM_DIRECTORY))
                        deletions_remove_file(c, at, file, path, &old->item);
                else
                        unlinkat(at, file, 0);
                return;
        case DISPOSAL_QUARANTINE: apply_quarantine_file(c, WORK_DIR_SWAP, file, path); return;
        case DISPOSAL_KEEP_TEMPORARILY: break;
        }
        assert(old); /* DISPOSAL_KEEP_TEMPORARILY is chosen only for a file that has a manifest row. */
        struct held_file h = {.work_number = number, .release_version = published};
        text_copy(h.path, sizeof(h.path), path);
        memcpy(h.hash, old->item.hash, MIRROR_HASH_SIZE);
        rename_record_held_file(c, number, &old->item);
        if (renameat2(at, file, c->tree->work_fd[WORK_DIR_HELD], file, RENAME_NOREPLACE) == 0)
                manifest_add_held_file(c->manifest, &h);
        else
                apply_quarantine_file(c, WORK_DIR_SWAP, file, path);
}

/* --- Moving entries into and out of the tree --- */

struct manifest_row apply_row_from_change(const struct queued_change *w)
{
        return (struct manifest_row){.name = (char *)w->name,
                                     .item = w->item,
                                     .stamp = w->stamp,
                                     .content_version = w->content_version,
                                     .name_version = w->name_version};
}

void apply_record_in_manifest(struct applier *c, const struct queued_change *w,
                              const struct installed_file *s)
{
        struct manifest_row r = apply_row_from_change(w);

        r.inode = s->inode;
        r.ctime = s->ctime;
        deletions_record_received_file(c, w, s->inode);
        manifest_put(c->manifest, w->dir, &r);
}

struct installed_file apply_stat_file(const struct applier *c, int fd, const char *name)
{
        struct stat st;

        if (tree_stat(c->tree, fd, name, &st) == -1)
                return (struct installed_file){0};
        return (struct installed_file){.inode = st.st_ino, .ctime = item_timespec_ns(&st.st_ctim)};
}

/* Returns true if the directory contains something local to this node that must stay in place, such as a
 * mount, a socket or a database. Also returns true if the directory is itself a database that no scan has
 * seen yet. */
static bool has_local_only_entries(struct applier *c, const char *path)
{
        auto_close int fd = tree_open_directory(c->tree, path);
        char below[ITEM_PATH_SIZE];
        struct manifest_rows rows;
        struct stat st;
        bool own = fd >= 0 && detect_database_directory(fd, ".");

        manifest_get_children(c->manifest, path, &rows);
        for (size_t i = 0; i < rows.count && fd >= 0 && !own; i++) {
                const struct manifest_row *r = &rows.row[i];
                if (r->item.type == ITEM_SKIPPED && r->item.size == ITEM_VM_IMAGE_MARKER)
                        /* A virtual machine's disk image need not stay in place; it is quarantined like any
                         * other file. */
                        continue;
                /* The row may describe an entry that exists only on the primary, so check the local tree. */
                if (r->item.type == ITEM_SKIPPED)
                        own = fstatat(fd, r->name, &st, AT_SYMLINK_NOFOLLOW) == 0;
                else if (r->item.type == ITEM_DIRECTORY)
                        own = tree_is_mount(c->tree, path, r->name) ||
                              (item_path_join(path, r->name, below) && has_local_only_entries(c, below));
        }
        manifest_rows_free(&rows);
        return own;
}

int apply_link_open_file(int fd, int at, const char *name)
{
        if (linkat(fd, "", at, name, AT_EMPTY_PATH) == 0)
                return 0;
        /* AT_EMPTY_PATH fails with ENOENT in a container that may not open files by handle. */
        if (errno != ENOENT)
                return -errno;
        const char *own = PATH_FORMAT("/proc/self/fd/%d", fd);
        return linkat(AT_FDCWD, own, at, name, AT_SYMLINK_FOLLOW) == -1 ? -errno : 0;
}

/* Gives the new file a name that must not exist yet. Returns 0 or a negative errno. */
static int link_staged_file(const struct applier *c, uint64_t number, int file, int at, const char *name)
{
        int staging = c->tree->work_fd[WORK_DIR_STAGING];

        if (file != -1)
                return apply_link_open_file(file, at, name);
        return renameat2(staging, WORK_NAME(number), at, name, RENAME_NOREPLACE) == -1 ? -errno : 0;
}

/* Works like dispose_old_entry() for an entry that is still `name` in the directory `fd` and cannot be
 * renamed into the work area (fs/entry.h). */
static int dispose_old_entry_cross_device(struct applier *c, int fd, const char *name, uint64_t number,
                                          const char *path, const struct manifest_row *old,
                                          const struct stat *before, const struct item *new,
                                          uint64_t published)
{
        int at = c->tree->work_fd[WORK_DIR_SWAP];
        struct stat original, moved, as_known = *before;
        struct manifest_row row = old ? *old : (struct manifest_row){0};
        char file[WORK_NAME_SIZE];

        if (tree_stat(c->tree, fd, name, &original) == -1)
                return -errno;
        if (S_ISDIR(original.st_mode) && remove_recursively(c, fd, name, path, published))
                return 0;
        int error = entry_transfer(fd, name, at, apply_work_file_name(number, file), true);
        if (tree_stat(c->tree, at, file, &moved) == -1)
                return error;
        /* entry_transfer() made a copy with a new inode. If the original matched its manifest row, let
         * dispose_old_entry() treat the copy as matching too. */
        if (matches_manifest_row(old, before, &original))
                row.inode = as_known.st_ino = moved.st_ino;
        else
                old = nullptr;
        dispose_old_entry(c, file, number, path, old ? &row : nullptr, &as_known, new, published);
        return error;
}

struct cross_device_install {
        struct applier *applier;
        const struct queued_change *change;
        int fd;
        char name[WORK_NAME_SIZE + 16];
        bool linked;
        /* the new and old files have been exchanged, so the temporary `name` may now refer to the old file */
        bool exchanged;
};

static bool try_link_to_existing_file(void *user, const char *dir, const struct manifest_row *r)
{
        struct cross_device_install *s = user;
        struct stat st;

        if (!item_equal(&r->item, &s->change->item) || r->stamp.timeline != s->change->stamp.timeline)
                return true;
        auto_close int at = tree_open_directory(s->applier->tree, dir);
        s->linked = at >= 0 && tree_stat(s->applier->tree, at, r->name, &st) == 0 &&
                    apply_file_matches_manifest(r, &st) && linkat(at, r->name, s->fd, s->name, 0) == 0;
        return !s->linked;
}

/* Exchanges the new file, which has a temporary name in the target directory, with the old file. If the old
 * file cannot be moved to the work area yet, it keeps the temporary name, and the next scan finds it
 * there. */
static int exchange_cross_device(struct cross_device_install *s, uint64_t number, uint64_t published)
{
        const struct queued_change *w = s->change;
        struct applier *c = s->applier;
        char path[ITEM_PATH_SIZE];
        struct stat before;
        auto_row struct manifest_row old = {0};

        if (!item_path_join(w->dir, w->name, path))
                return -ENAMETOOLONG;
        if (tree_stat(c->tree, s->fd, w->name, &before) == -1)
                return -errno;
        if (S_ISDIR(before.st_mode) && has_local_only_entries(c, path))
                return -EBUSY;
        if (renameat2(s->fd, s->name, s->fd, w->name, RENAME_EXCHANGE) == -1)
                return -errno;
        s->exchanged = true;
        int error = exchange_guard_verify(c, s->fd, s->name, s->fd, w->name);
        bool known = manifest_get(c->manifest, w->dir, w->name, &old);
        c->needs_rescan |=
                dispose_old_entry_cross_device(c, s->fd, s->name, number, path, known ? &old : nullptr,
                                               &before, &w->item, published) < 0;
        return error;
}

/* Installs a new file that cannot be renamed into the directory `fd` (EXDEV), by first copying it there under
 * a temporary name. */
static int install_cross_device(struct applier *c, int fd, const struct queued_change *w, uint64_t number,
                                int new, uint64_t published)
{
        struct cross_device_install s = {.applier = c, .change = w, .fd = fd};
        int at = c->tree->work_fd[WORK_DIR_STAGING], kind = w->item.type == ITEM_DIRECTORY ? AT_REMOVEDIR : 0;
        char file[WORK_NAME_SIZE];

        text_format(s.name, sizeof(s.name), TREE_WORK_AREA_NAME "-%s", apply_work_file_name(number, file));
        if (w->item.hard_link_id)
                manifest_visit(manifest_find_by_hash(c->manifest, w->item.hash), try_link_to_existing_file,
                               &s);
        int error = s.linked    ? 0
                    : new != -1 ? entry_copy_file(new, fd, s.name, UINT64_MAX)
                                : entry_transfer(at, file, fd, s.name, false);
        if (error == -EEXIST)
                return error;
        if (!error && (c->expected || renameat2(fd, s.name, fd, w->name, RENAME_NOREPLACE) == -1))
                error = c->expected || errno == EEXIST ? exchange_cross_device(&s, number, published)
                                                       : -errno;
        bool unused = error && !s.exchanged;
        unlinkat(unused ? fd : at, unused ? s.name : file, kind);
        /* Record the file in the manifest at once, so that its other hard links, which may be installed next,
         * can find it. */
        if (!error && w->item.hard_link_id) {
                struct installed_file placed = apply_stat_file(c, fd, w->name);
                apply_record_in_manifest(c, w, &placed);
        }
        return error;
}

/* Atomically exchanges the new entry with the one that already has its name (mirror rule M12). */
static int swap_new_and_old_entry(struct applier *c, int fd, const struct queued_change *w, uint64_t number,
                                  int new, const struct manifest_row *old, uint64_t published)
{
        char file[WORK_NAME_SIZE], path[ITEM_PATH_SIZE];
        int at = c->tree->work_fd[WORK_DIR_SWAP], error = 0;
        struct stat before;

        apply_work_file_name(number, file);
        if (!item_path_join(w->dir, w->name, path))
                return -ENAMETOOLONG;
        if (tree_stat(c->tree, fd, w->name, &before) == -1)
                return -errno;
        if (S_ISDIR(before.st_mode) && has_local_only_entries(c, path))
                return -EBUSY;
        error = check_quarantine_space(c, w, path, old);
        /* Move the new entry to WORK_DIR_SWAP first. After a crash, a file there may be the old or the new
         * one, so recovery quarantines it instead of discarding it. */
        error = error ? error : link_staged_file(c, number, new, at, file);
        if (error)
                return error;
        if (renameat2(at, file, fd, w->name, RENAME_EXCHANGE) == -1) {
                error = -errno;
                (void)renameat2(at, file, c->tree->work_fd[WORK_DIR_STAGING], file, RENAME_NOREPLACE);
                return error;
        }
        error = exchange_guard_verify(c, at, file, fd, w->name);
        dispose_old_entry(c, file, number, path, old, &before, &w->item, published);
        return error;
}

/* Returns -EBUSY if the SQLite database that is to be replaced has a journal or WAL that no scan has seen.
 * The next scan merges that log into the old database or records it in the manifest, and the new file must
 * wait until then. */
static int check_unscanned_sqlite_log(struct applier *c, int fd, const struct queued_change *w, size_t suffix,
                                      const char *name)
{
        auto_row struct manifest_row r = {0};

        if (!sqlitedb_has_log(fd, w->name, suffix) ||
            (manifest_get(c->manifest, w->dir, name, &r) && r.item.type != ITEM_DELETED))
                return 0;
        c->needs_rescan = true;
        return -EBUSY;
}

/* Before an SQLite database is replaced, removes its -wal, -shm and -journal files if their deletion is
 * queued. Deletions normally come last (mirror rule M15), but an old journal or WAL would corrupt the new
 * database. */
static int remove_sqlite_sidecars(struct applier *c, int fd, const struct queued_change *w,
                                  uint64_t published)
{
        struct queued_change sidecar = {.item.type = ITEM_DELETED};
        int error = 0;

        if (w->item.type != ITEM_FILE || w->item.size % 512 != 0)
                return 0;
        text_copy(sidecar.dir, sizeof(sidecar.dir), w->dir);
        for (size_t i = 0; !error && i < SQLITEDB_SIDECAR_COUNT; i++)
                if (sqlitedb_sidecar_name(w->name, i, sidecar.name)) {
                        if (change_queue_has_deletion(c->manifest, w->dir, sidecar.name))
                                error = apply_remove_entry(c, &sidecar, published);
                        error = error ? error : check_unscanned_sqlite_log(c, fd, w, i, sidecar.name);
                }
        return error;
}

int apply_install_entry(struct applier *c, const struct queued_change *w, uint64_t number, int file,
                        uint64_t published, struct installed_file *ret_placed)
{
        auto_close int fd = tree_open_directory(c->tree, w->dir);
        char name[WORK_NAME_SIZE], path[ITEM_PATH_SIZE];
        auto_row struct manifest_row old = {0};

        if (fd < 0)
                return fd;
        path_set_add_dir(&c->modified_dirs, w->dir);
        int error = remove_sqlite_sidecars(c, fd, w, published);
        if (!error)
                error = c->expected ? -EEXIST : link_staged_file(c, number, file, fd, w->name);
        bool unmounted = error && item_path_join(w->dir, w->name, path) &&
                         write_protect_begin_removal(c->tree, c->exclude, path);
        if (error == -EEXIST) {
                bool known = manifest_get(c->manifest, w->dir, w->name, &old);
                error = swap_new_and_old_entry(c, fd, w, number, file, known ? &old : nullptr, published);
        }
        if (error == -EXDEV)
                error = install_cross_device(c, fd, w, number, file, published);
        write_protect_end_removal(unmounted);
        if (!error)
                *ret_placed = apply_stat_file(c, fd, w->name);
        else
                unlinkat(c->tree->work_fd[WORK_DIR_STAGING], apply_work_file_name(number, name),
                         w->item.type == ITEM_DIRECTORY ? AT_REMOVEDIR : 0);
        return error;
}

/* Moves a directory into the work area's WORK_DIR_SWAP, under the name `file`. */
static int move_to_swap_dir(struct applier *c, int fd, const char *name, const char *file)
{
        int at = c->tree->work_fd[WORK_DIR_SWAP];

        if (renameat2(fd, name, at, file, RENAME_NOREPLACE) == 0)
                return 0;
        return errno == EXDEV ? entry_transfer(fd, name, at, file, true) : -errno;
}

/* Returns true if the directory `path` is or contains something that a mirror cannot replicate: a mount
 * point, a database or a special file. The function examines the file system, not the manifest. It also
 * returns true if a directory cannot be read. */
static bool has_unreplicable_entries(struct applier *c, const char *path)
{
        auto_closedir DIR *d =
                tree_is_mount(c->tree, "", path) ? nullptr : tree_open_stream(c->tree->root, path);
        bool others = !d || detect_database_directory(dirfd(d), ".");
        char below[ITEM_PATH_SIZE];

        for (const struct dirent *e; !others && (e = directory_next(d));)
                others = !item_path_join(path, e->d_name, below) ||
                         (e->d_type == DT_DIR ? has_unreplicable_entries(c, below)
                                              : (e->d_type != DT_REG && e->d_type != DT_LNK) ||
                                                        tree_is_mount(c->tree, path, e->d_name));
        return others;
}

/* Removes a directory with its contents. Excluded entries and others that did not come from a primary are
 * quarantined. Returns -EBUSY if the directory contains something that must stay in place. */
static int remove_directory(struct applier *c, int fd, const struct queued_change *w, const char *path,
                            uint64_t published)
{
        if (unlinkat(fd, w->name, AT_REMOVEDIR) == 0)
                return 0;
        if (errno != ENOTEMPTY && errno != EEXIST)
                return -errno;
        if (has_local_only_entries(c, path) || has_unreplicable_entries(c, path))
                return -EBUSY;
        if (c->disk_full) /* The remaining files may be waiting for space in the quarantine. */
                return -ENOSPC;
        return remove_file(c, fd, w->name, path, nullptr, published);
}

static int remove_file(struct applier *c, int fd, const char *name, const char *path,
                       const struct manifest_row *old, uint64_t published)
{
        char file[WORK_NAME_SIZE];
        uint64_t number = c->next_work_number++;
        struct stat before;

        apply_work_file_name(number, file);
        if (tree_stat(c->tree, fd, name, &before) == -1)
                return -errno;
        if (renameat2(fd, name, c->tree->work_fd[WORK_DIR_SWAP], file, RENAME_NOREPLACE) == -1)
                return errno == EXDEV ? dispose_old_entry_cross_device(c, fd, name, number, path, old,
                                                                       &before, nullptr, published)
                                      : -errno;
        dispose_old_entry(c, file, number, path, old, &before, nullptr, published);
        return 0;
}

/* Removes the empty directories below `name`, and then `name` itself if it is empty. */
static bool remove_empty_directories(int at, const char *name)
{
        auto_closedir DIR *d = tree_open_stream(at, name);

        for (const struct dirent *e; (e = directory_next(d));)
                if (e->d_type == DT_DIR)
                        (void)remove_empty_directories(dirfd(d), e->d_name);
        return unlinkat(at, name, AT_REMOVEDIR) == 0;
}

/* Handles the deletion of a path that the primary did not replicate (ITEM_SKIPPED). Returns -EBUSY and
 * removes nothing if the path is not a directory, or contains excluded entries or local data such as a mount
 * or a database. The same applies if this node's own scan has skipped the path, for example because it was a
 * mount point while this node was the primary. Otherwise the directory is removed. Any files in it were
 * replicated before the primary began to skip the path, and are quarantined. */
static int remove_skipped_path(struct applier *c, int fd, const struct queued_change *w, const char *path,
                               const struct manifest_row *old)
{
        char file[WORK_NAME_SIZE];
        struct stat st;

        if (fstatat(fd, w->name, &st, AT_SYMLINK_NOFOLLOW) == -1)
                return -errno;
        if (old->stamp.timeline == 0 || old->inode != 0 || !S_ISDIR(st.st_mode) ||
            has_unreplicable_entries(c, path) || exclude_matches_descendant(c->exclude, c->tree, path))
                return -EBUSY;
        int error = move_to_swap_dir(c, fd, w->name, apply_work_file_name(c->next_work_number++, file));
        if (error)
                return error;
        if (!remove_empty_directories(c->tree->work_fd[WORK_DIR_SWAP], file))
                apply_quarantine_file(c, WORK_DIR_SWAP, file, path);
        return 0;
}

int apply_remove_entry(struct applier *c, const struct queued_change *w, uint64_t published)
{
        char path[ITEM_PATH_SIZE];
        auto_row struct manifest_row old = {0};
        int error;

        if (!item_path_join(w->dir, w->name, path) || !manifest_get(c->manifest, w->dir, w->name, &old))
                return 0;
        /* No primary has deleted a directory that was created on this node for excluded files. */
        bool keep = old.item.type == ITEM_DIRECTORY && old.stamp.timeline == 0 &&
                    exclude_matches_descendant(c->exclude, c->tree, path);
        bool unmounted = !keep && write_protect_begin_removal(c->tree, c->exclude, path);
        if (w->item.size == ITEM_VM_IMAGE_MARKER)
                old.stamp = (struct version_stamp){0};
        auto_close int fd = tree_open_directory(c->tree, w->dir);
        path_set_add_dir(&c->modified_dirs, w->dir);
        if (fd < 0)
                error = fd;
        else if (old.item.type == ITEM_SKIPPED && old.item.size != ITEM_VM_IMAGE_MARKER)
                error = remove_skipped_path(c, fd, w, path, &old);
        else if (old.item.type == ITEM_DIRECTORY)
                error = keep ? -EBUSY : remove_directory(c, fd, w, path, published);
        else if ((error = check_quarantine_space(c, w, path, &old)) == 0)
                error = remove_file(c, fd, w->name, path, &old, published);
        write_protect_end_removal(unmounted);
        if (!error && old.item.type == ITEM_DIRECTORY)
                deletions_trash_directory(c, path, &old.item);
        if (error == -ENOENT || error == -ENOTDIR)
                error = 0;
        if (!error)
                manifest_delete(c->manifest, w->dir, w->name);
        return error;
}
