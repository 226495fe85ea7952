/* Applies a repair to the tree and to the manifest, in the primary or replica thread (mirror rule M27). */
#include "resource/mirror/integrity/repair.h"

#include "base/text.h"
#include "resource/mirror/scan/content.h"
#include "resource/mirror/scan/name_history.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define NAME_SIZE            32
#define FILE_CHANGED_MESSAGE "the file has changed since it was verified"

struct name_search {
        const struct damaged_file *damage;
        struct path_set found;
};

static bool collect_damaged_file_path(void *user, const char *dir, const struct manifest_row *r)
{
        struct name_search *n = user;

        if (!r->missing && memcmp(r->item.hash, n->damage->recorded, MIRROR_HASH_SIZE) == 0)
                path_set_add_name(&n->found, dir, r->name);
        return true;
}

static struct path_set find_damaged_file_paths(struct manifest *m, const struct damaged_file *d)
{
        struct name_search n = {.damage = d};

        manifest_find_by_inode(m, d->inode, collect_damaged_file_path, &n);
        return n.found;
}

static const char *replacement_name(uint64_t inode, char name[static NAME_SIZE])
{
        text_format(name, NAME_SIZE, "repair-%llu", (unsigned long long)inode);
        return name;
}

static int open_replacement(const struct mirror_tree *t, uint64_t inode, int flags)
{
        char name[NAME_SIZE];
        int fd = openat(t->work_fd[WORK_DIR_STAGING], replacement_name(inode, name),
                        flags | O_NOFOLLOW | O_CLOEXEC, 0600);

        return fd == -1 ? -errno : fd;
}

void repair_remove_replacement_file(const struct mirror_tree *t, uint64_t inode)
{
        char name[NAME_SIZE];

        (void)unlinkat(t->work_fd[WORK_DIR_STAGING], replacement_name(inode, name), 0);
}

int repair_create_replacement(const struct mirror_tree *t, const struct damaged_file *d)
{
        repair_remove_replacement_file(t, d->inode);
        return open_replacement(t, d->inode, O_RDWR | O_CREAT | O_EXCL);
}

int repair_open_replacement(const struct mirror_tree *t, const struct damaged_file *d)
{
        return open_replacement(t, d->inode, O_RDONLY);
}

/* Returns the reason why the damaged file cannot be replaced now, or NULL. A hard link that is not replaced,
 * or a process that is writing, would continue to use the damaged file. */
static const char *check_replaceable(const struct applier *c, const char *dir, const struct manifest_row *r,
                                     size_t names, bool primary, struct stat *ret_stat)
{
        int fd = checker_open_file(c->tree, dir, r);
        const char *obstacle = NULL;

        if (fd == -1)
                return FILE_CHANGED_MESSAGE;
        if (content_has_writer(fd))
                obstacle = "a process has the file open for writing";
        else if (tree_stat(c->tree, fd, "", ret_stat) == -1 ||
                 item_timespec_ns(&ret_stat->st_ctim) != r->ctime)
                obstacle = FILE_CHANGED_MESSAGE;
        else if (primary && ret_stat->st_nlink != names)
                obstacle = "the file has hard links that are not replicated";
        close(fd);
        return obstacle;
}

static int replace_damaged_hard_link(struct applier *c, const char *dir, const struct manifest_row *r, int fd)
{
        struct queued_change w = {.item = r->item,
                                  .stamp = r->stamp,
                                  .content_version = r->content_version,
                                  .name_version = r->name_version};
        int parent = tree_open_directory(c->tree, dir);
        struct installed_file placed;
        struct stat st;

        if (parent < 0)
                return parent;
        text_copy(w.dir, sizeof(w.dir), dir);
        text_copy(w.name, sizeof(w.name), r->name);
        int error = fstat(parent, &st) == -1
                            ? -errno
                            : apply_install_entry(c, &w, c->next_work_number++, fd, 0, &placed);
        if (!error) {
                apply_record_in_manifest(c, &w, &placed);
                (void)apply_file_mtime(parent, item_timespec_ns(&st.st_mtim));
        }
        close(parent);
        return error;
}

/* Sets the attributes of the file that will replace a damaged one, flushes it to disk, and checks that the
 * damaged file can still be replaced. The check comes last, so that the file rarely changes between the check
 * and the exchange, which would then have to be undone. */
static const char *prepare_replacement(const struct applier *c, const char *dir, const struct manifest_row *r,
                                       int fd, size_t names, bool primary, struct stat *ret_old)
{
        int error = apply_file_attributes(fd, &r->item);

        if (!error && fsync(fd) == -1)
                error = -errno;
        return error ? strerror(-error) : check_replaceable(c, dir, r, names, primary, ret_old);
}

/* Records the inode and the final ctime of a repaired file in the manifest; each link and unlink during the
 * repair has changed the ctime. On the primary, an application may already have written to the file, so the
 * ctime is cleared and the next scan reads it. */
static void record_replacement(struct applier *c, const char *dir, const char *name, bool primary)
{
        int parent = tree_open_directory(c->tree, dir);
        struct stat st;

        if (parent >= 0 && tree_stat(c->tree, parent, name, &st) == 0)
                manifest_update_inode(c->manifest, dir, name, st.st_ino,
                                      primary ? 0 : item_timespec_ns(&st.st_ctim));
        if (parent >= 0)
                close(parent);
}

/* Replaces each hard link of the damaged file with the intact file `fd`. The ctime in the manifest rows is
 * cleared first, so that the damaged file no longer matches them. It is therefore quarantined (mirror rule
 * M13), and is not mistaken for a hard link to the new file. */
static int replace_all_damaged_hard_links(struct applier *c, const struct damaged_file *d,
                                          const struct path_set *names, int fd, struct path_set *rescan)
{
        size_t placed = 0;
        int error = 0;
        struct manifest_row r;

        for (size_t i = 0; i < names->count; i++)
                manifest_update_inode(c->manifest, names->dir[i], path_set_entry_name(names->dir[i]),
                                      d->inode, 0);
        while (placed < names->count && !error) {
                const char *dir = names->dir[placed];

                if (!manifest_get(c->manifest, dir, path_set_entry_name(dir), &r)) {
                        error = -EIO;
                        break;
                }
                error = replace_damaged_hard_link(c, dir, &r, fd);
                placed += !error;
                manifest_row_destroy(&r);
        }
        repair_remove_replacement_file(c->tree, d->inode);
        for (size_t i = 0; i < names->count; i++) {
                if (rescan)
                        path_set_add_name(rescan, names->dir[i], path_set_entry_name(names->dir[i]));
                if (i < placed)
                        record_replacement(c, names->dir[i], path_set_entry_name(names->dir[i]),
                                           rescan != NULL);
                else
                        manifest_update_inode(c->manifest, names->dir[i], path_set_entry_name(names->dir[i]),
                                              d->inode, d->ctime);
        }
        return error;
}

/* Returns true if all names of the damaged file still refer to the inode in the manifest. Checking the file's
 * ctime is not enough: a directory above one of the names may have been replaced since the last scan, which
 * does not change the file. */
static bool all_paths_have_recorded_inode(const struct applier *c, const struct path_set *names)
{
        bool has = true;
        struct manifest_row r;

        for (size_t i = 0; has && i < names->count; i++) {
                if (!manifest_get(c->manifest, names->dir[i], path_set_entry_name(names->dir[i]), &r))
                        return false;
                int parent = tree_open_directory(c->tree, names->dir[i]);
                struct stat st;
                has = parent >= 0 && tree_stat(c->tree, parent, r.name, &st) == 0 && st.st_ino == r.inode;
                if (parent >= 0)
                        close(parent);
                manifest_row_destroy(&r);
        }
        return has;
}

const char *repair_install_replacement(struct applier *c, const struct damaged_file *d, int fd,
                                       struct path_set *rescan)
{
        manifest_begin(c->manifest);
        struct path_set names = find_damaged_file_paths(c->manifest, d);
        const char *failure = FILE_CHANGED_MESSAGE;
        struct stat old = {0};
        struct manifest_row r;

        if (names.count > 0 && !names.needs_full_scan &&
            manifest_get(c->manifest, names.dir[0], path_set_entry_name(names.dir[0]), &r)) {
                if (r.ctime == d->ctime)
                        failure = prepare_replacement(c, names.dir[0], &r, fd, names.count, rescan != NULL,
                                                      &old);
                manifest_row_destroy(&r);
        }
        if (!failure && !all_paths_have_recorded_inode(c, &names))
                failure = FILE_CHANGED_MESSAGE;
        c->expected = rescan ? &old : NULL;
        int error = failure ? 0 : replace_all_damaged_hard_links(c, d, &names, fd, rescan);
        c->expected = NULL;
        path_set_clear(&names);
        c->needs_rescan |= manifest_commit(c->manifest) < 0;
        return error == -ESTALE || error == -ENOENT ? FILE_CHANGED_MESSAGE
               : error                              ? strerror(-error)
                                                    : failure;
}

void repair_mark_file_for_resend(struct scan *l, const struct damaged_file *d)
{
        struct path_set names = find_damaged_file_paths(l->manifest, d);
        struct manifest_row r;

        for (size_t i = 0; i < names.count; i++) {
                if (!manifest_get(l->manifest, names.dir[i], path_set_entry_name(names.dir[i]), &r))
                        continue;
                manifest_update_inode(l->manifest, names.dir[i], r.name, r.inode, 0);
                /* Replicas keep only versions that are older than the one recorded as lost. Add 1, so that
                 * they also keep the version that they have now. */
                r.stamp.version++;
                name_history_mark_version_lost(l, names.dir[i], &r);
                manifest_row_destroy(&r);
        }
        path_set_clear(&names);
}
