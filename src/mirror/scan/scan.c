/* Scans a tree and records the differences in its manifest, on the primary and on replicas (mirror rules M2
 * to M6). */
#include "mirror/scan/scan.h"

#include "base/clock.h"
#include "base/text.h"
#include "mirror/backlog.h"
#include "mirror/fs/attributes.h"
#include "mirror/fs/entry.h"
#include "mirror/integrity/damage.h"
#include "mirror/primary/upload.h"
#include "mirror/scan/content.h"
#include "mirror/scan/detect.h"
#include "mirror/scan/name_history.h"
#include "mirror/scan/skip.h"
#include "mirror/snapshot/scan.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

/* ns for which a full scan runs before it lets other work proceed */
#define FULL_SCAN_TIME_SLICE_NS 50000000LL
#define READAHEAD_FILES 64 /* number of new files to read ahead; the disk fetches many about as fast as one */

/* --- Recording changes --- */

static bool is_from_other_timeline(const struct scan *l, const struct manifest_row *r)
{
        return r->stamp.timeline != l->timeline;
}

/* Returns true if the row dates from before the current timeline. Rows that were in the manifest when the
 * timeline began have an earlier timeline's stamp, or version 1. */
static bool predates_current_timeline(const struct scan *l, const struct manifest_row *r)
{
        return is_from_other_timeline(l, r) || r->stamp.version == 1;
}

/* Returns true if the file still begins with the content that its manifest row describes. Data was then only
 * appended, and nothing is lost. For example, a log may have grown while no primary was scanning it. */
static bool starts_with_recorded_content(struct scan *l, const char *dir, const struct manifest_row *r)
{
        auto_close int fd = tree_open_directory(l->tree, dir);

        return fd >= 0 && content_starts_with(l, fd, r->name, &r->item);
}

/* Records that the file `r` no longer has the content that the manifest lists. The primary adds the content's
 * hash to CONTENT_VANISHED, because the file may have moved to a name that this scan has not seen yet (mirror
 * rule M6). The content is recorded as lost (mirror rule M9) in two cases: this node is a replica, or this is
 * a new primary's first scan and the content dates from before the promotion. */
static void record_vanished_content(struct scan *l, const char *dir, const struct manifest_row *r)
{
        struct content_record c = {.version = l->version,
                                   .origin = is_from_other_timeline(l, r) ? 0 : r->content_version};

        if (r->item.type != ITEM_FILE)
                return;
        memcpy(c.hash, r->item.hash, MIRROR_HASH_SIZE);
        if (l->timeline)
                manifest_content_add(l->manifest, CONTENT_VANISHED, &c);
        if (!l->timeline || (l->after_promotion && predates_current_timeline(l, r) &&
                             !starts_with_recorded_content(l, dir, r))) {
                manifest_content_add(l->manifest, CONTENT_MISSING, &c);
                name_history_mark_version_lost(l, dir, r);
        }
}

/* Records that the file (inode) no longer has this name. */
static void record_unlink(struct scan *l, const char *dir, const struct manifest_row *r)
{
        if (!item_is_file(&r->item))
                return;
        if (l->timeline)
                name_history_record_unlink(l, dir, r);
        /* The file may have been written through this name before the name was removed. Its other hard links
         * get no file event for that, so they must be scanned. */
        if (r->item.hard_link_id)
                path_set_add_inode(&l->unlinked_inodes, r->inode);
}

static void record_deletion(struct scan *l, const char *dir, struct manifest_row *r);

/* Removes the manifest rows of everything below a directory. If `publish` is false, the replicas are not
 * informed of any deletion, so they keep their files. */
static void delete_rows_below(struct scan *l, const char *dir, const char *name, bool publish)
{
        char path[ITEM_PATH_SIZE];
        auto_rows struct manifest_rows rows = {0};

        if (!item_path_join(dir, name, path))
                return;
        manifest_get_children(l->manifest, path, &rows);
        for (size_t i = 0; i < rows.count; i++) {
                if (publish) {
                        record_deletion(l, path, &rows.row[i]);
                        continue;
                }
                if (rows.row[i].item.type == ITEM_DIRECTORY)
                        delete_rows_below(l, path, rows.row[i].name, false);
                manifest_delete(l->manifest, path, rows.row[i].name);
        }
}

/* Removes the "not replicated" messages about this path from the backlog and the status. Called when the path
 * has changed. */
static void clear_skipped_report(struct scan *l, const char *dir, const char *name)
{
        char path[ITEM_PATH_SIZE];

        backlog_clear(BACKLOG_SCAN, dir, name);
        if (!l->skipped_text[0] || !item_path_join(dir, name, path))
                return;
        size_t n = strlen(path);
        if (strncmp(l->skipped_text, path, n) == 0 && l->skipped_text[n] == ' ')
                l->skipped_text[0] = '\0';
}

static void record_deletion(struct scan *l, const char *dir, struct manifest_row *r)
{
        clear_skipped_report(l, dir, r->name);
        backlog_clear(BACKLOG_ATTRIBUTES, dir, r->name);
        if (r->item.type == ITEM_DIRECTORY)
                delete_rows_below(l, dir, r->name, true);
        l->changes++;
        l->version += l->timeline != 0;
        record_unlink(l, dir, r);
        record_vanished_content(l, dir, r);
        scan_record_replacement(l, r, nullptr);
        if (!l->timeline) {
                manifest_delete(l->manifest, dir, r->name);
                return;
        }
        bool runs =
                item_is_file(&r->item) && manifest_is_active_vm_image(l->manifest, r->inode, dir, r->name);
        item_destroy(&r->item);
        r->item = (struct item){.type = ITEM_DELETED, .size = runs ? ITEM_VM_IMAGE_MARKER : 0};
        r->stamp = (struct version_stamp){.timeline = l->timeline, .version = l->version};
        r->content_version = l->version;
        r->missing = false;
        manifest_put(l->manifest, dir, r);
}

/* Handles a name that is in the manifest but no longer on disk. The primary records the deletion only in the
 * next scan, because the file may have moved to a name that was not scanned yet (mirror rule M6). If
 * integrity/damage.h postpones the moved file until the next timeline, the deletion is postponed
 * too. */
static void handle_vanished_name(struct scan *l, const char *dir, struct manifest_row *r)
{
        bool is_gone = r->missing && !damage_filter_must_delay_deletion(l, dir, r);

        if ((is_gone && !l->needs_new_timeline && !l->after_restart) || !l->timeline) {
                record_deletion(l, dir, r);
                return;
        }
        r->missing = true;
        manifest_put(l->manifest, dir, r);
        path_set_add_name(&l->rescan_paths, dir, r->name);
}

/* Records a new or changed entry in the manifest. */
static void record_change(struct scan *l, const struct scan_target *t)
{
        struct manifest_row r = {
                .name = (char *)t->name, .item = *t->item, .inode = t->st.st_ino, .ctime = t->ctime};

        l->changes++;
        if (l->timeline) {
                bool same = t->old && item_same_content(&t->old->item, t->item);
                l->version++;
                r.stamp = (struct version_stamp){.timeline = l->timeline, .version = l->version};
                r.content_version = !same                               ? l->version
                                    : is_from_other_timeline(l, t->old) ? 0
                                                                        : t->old->content_version;
                r.name_version = t->old && !is_from_other_timeline(l, t->old) ? t->old->name_version
                                 : t->old                                     ? 0
                                                                              : l->version;
        }
        if (t->old && t->old->inode != t->st.st_ino)
                record_unlink(l, t->dir, t->old);
        if (!t->old || t->old->inode != t->st.st_ino)
                name_history_record_new_name(l, t->dir, &r);
        if (t->old && !item_same_content(&t->old->item, t->item)) {
                record_vanished_content(l, t->dir, t->old);
                scan_record_replacement(l, t->old, &r);
                if (t->old->item.type == ITEM_DIRECTORY)
                        delete_rows_below(l, t->dir, t->name, t->item->type != ITEM_SKIPPED);
        }
        manifest_put(l->manifest, t->dir, &r);
}

/* --- Scanning one name --- */

static enum content_result read_symlink_target(int fd, const char *name, struct item *i)
{
        uint8_t to[PATH_MAX];
        ssize_t n = readlinkat(fd, name, (char *)to, sizeof(to));

        if (n == -1)
                return errno == ENOENT || errno == EINVAL ? CONTENT_GONE : CONTENT_ERROR;
        struct item link = *i;
        link.extra = to;
        link.extra_size = (size_t)n;
        return n == 0 || n == sizeof(to) || item_copy(&link, i) < 0 ? CONTENT_ERROR : CONTENT_OK;
}

static enum content_result read_directory_xattrs(int fd, const char *name, struct item *i)
{
        auto_close int own = openat(fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

        if (own == -1)
                return errno == ENOENT || errno == ENOTDIR || errno == ELOOP ? CONTENT_GONE : CONTENT_ERROR;
        return tree_get_xattrs(own, &i->extra, &i->extra_size) ? CONTENT_ERROR : CONTENT_OK;
}

/* Returns true if a change must wait, because the primary has begun without a full scan (mirror rule M38). A write
 * from before the promotion has destroyed a published content, which only a new timeline can declare (M9). */
static bool must_await_full_scan(struct scan *l, const struct scan_target *t)
{
        /* A commit to the log of an SQLite database shows only in the mtime of the item. */
        bool lost = !l->is_initial && t->item->type == ITEM_FILE && t->item->mtime < l->promoted_ns &&
                    item_timespec_ns(&t->st.st_ctim) < l->promoted_ns && t->old &&
                    t->old->item.type == ITEM_FILE && t->old->inode == t->st.st_ino &&
                    !item_same_content(&t->old->item, t->item);

        l->needs_new_timeline |= lost;
        l->lost_before_promotion |= lost;
        return lost || (l->after_restart && t->item->type == ITEM_SYMLINK &&
                        !(t->old && item_equal(&t->old->item, t->item)));
}

/* Reads the current state of a directory entry into `t->item`. */
static enum content_result read_entry(struct scan *l, struct scan_target *t)
{
        const char *why = scan_skip_reason(l, t);
        enum content_result r = CONTENT_OK;

        *t->item = (struct item){.mode = t->st.st_mode & 07777,
                                 .uid = t->st.st_uid,
                                 .gid = t->st.st_gid,
                                 .mtime = item_timespec_ns(&t->st.st_mtim)};
        if (why) {
                *t->item = (struct item){.type = ITEM_SKIPPED};
                scan_report_skipped(l, t->dir, t->name, why);
        } else if (S_ISREG(t->st.st_mode)) {
                r = hard_links_read_file(l, t);
                if (r == CONTENT_ACTIVE_VM_IMAGE) {
                        *t->item = (struct item){.type = ITEM_SKIPPED, .size = ITEM_VM_IMAGE_MARKER};
                        scan_report_skipped(l, t->dir, t->name, ACTIVE_VM_IMAGE_MESSAGE);
                }
        } else if (S_ISDIR(t->st.st_mode)) {
                t->item->type = ITEM_DIRECTORY;
                r = read_directory_xattrs(t->dir_fd, t->name, t->item);
        } else {
                t->item->type = ITEM_SYMLINK;
                t->item->mode = 0777;
                r = read_symlink_target(t->dir_fd, t->name, t->item);
                /* Replicas apply changes in ctime order (mirror rule M15). */
                t->ctime = item_timespec_ns(&t->st.st_ctim);
        }
        if (r == CONTENT_ERROR && damage_filter_check_unreadable(t)) {
                r = CONTENT_OK;
                t->ctime = item_timespec_ns(&t->st.st_ctim);
                if (l->timeline && t->item->type == ITEM_FILE)
                        attributes_report_unreplicated(t->dir_fd, t->dir, t->name);
        }
        if (r == CONTENT_ERROR && !S_ISREG(t->st.st_mode))
                content_report_error(l, t->dir, t->name);
        if (r == CONTENT_OK && l->timeline && t->item->type == ITEM_DIRECTORY)
                attributes_report_unreplicated(t->dir_fd, t->dir, t->name);
        if (r == CONTENT_OK && t->item->type == ITEM_FILE) {
                /* Keep corrupted content from being replicated (mirror rule M27). */
                damage_filter_check_content(l, t);
                if (damage_filter_must_delay_change(l, t))
                        return CONTENT_DEFERRED;
        }
        return r == CONTENT_OK && must_await_full_scan(l, t) ? CONTENT_DEFERRED : r;
}

bool scan_is_unchanged(const struct manifest_row *r, const struct stat *st)
{
        return r->ctime != 0 && r->ctime == item_timespec_ns(&st->st_ctim) && r->inode == st->st_ino &&
               S_ISREG(st->st_mode) && r->item.type == ITEM_FILE && r->item.size == (uint64_t)st->st_size;
}

/* If a database directory has just been created, tells the replicas to delete the files in it and returns
 * true. Database directories are not replicated, but some files may have been sent before the directory was
 * recognized as one. */
static bool delete_new_database_on_replicas(struct scan *l, const struct scan_target *t)
{
        char path[ITEM_PATH_SIZE];

        if (!l->timeline || !t->old || t->old->item.type != ITEM_DIRECTORY ||
            !item_path_join(t->dir, t->name, path) || !detect_database_directory(t->dir_fd, t->name) ||
            !scan_has_only_new_files(l, path))
                return false;
        delete_rows_below(l, t->dir, t->name, true);
        path_set_add_name(&l->rescan_paths, t->dir, t->name);
        return true;
}

/* Records that this scan leaves a change of the file for later (mirror rule M20). */
static void defer_change(struct scan *l, const char *dir, const char *name, enum pending_type kind)
{
        if (l->timeline && !busy_files_set_pending(l->busy_files, dir, name, kind, l->changes_since_ms))
                l->rescan_paths.needs_full_scan = true;
        if (l->timeline)
                backlog_set(BACKLOG_SCAN, dir, name, BACKLOG_PENDING,
                            "is being written, and the primary has not read its latest changes yet");
}

/* Returns true if the file may differ from its manifest row. The row of a file that was open for writing has
 * no ctime. Such a file counts as unchanged if its size and mtime still match. */
static bool has_changed(const struct manifest_row *r, const struct stat *st)
{
        return r->ctime != 0 || r->item.size != (uint64_t)st->st_size ||
               r->item.mtime != item_timespec_ns(&st->st_mtim);
}

static void recheck_attributes(struct scan *l, struct scan_target *t)
{
        if (l->attributes_reviewed)
                return;
        t->ctime = t->old->ctime;
        if (!l->timeline)
                attributes_retry(t->dir_fd, t->name, &t->old->item);
        else if (attributes_recheck(t->dir_fd, t->dir, t->name, &t->old->item, t->item))
                record_change(l, t);
}

/* Used on a replica, where some properties may differ from the primary's without being a local change. For
 * example, adding an entry changes a directory's mtime. Copies these properties from the primary's item
 * `published` into the scanned item `is`. */
static void keep_primary_attributes(const struct item *published, struct item *is)
{
        is->hard_link_id = published->hard_link_id;
        is->mtime = is->type == ITEM_DIRECTORY ? published->mtime : is->mtime;
        attributes_ignore_local_labels(published, is);
}

static bool scan_name(struct scan *l, int fd, const char *dir, const char *name);

/* Compares one directory entry with its manifest row `old`, which is NULL if there is none. Returns true for
 * a new directory, whose contents must be scanned. */
static bool scan_entry(struct scan *l, int fd, const char *dir, const char *name, struct manifest_row *old)
{
        char database[ITEM_NAME_SIZE];
        auto_item struct item is = {0};
        struct scan_target *t =
                &(struct scan_target){.dir = dir, .name = name, .dir_fd = fd, .old = old, .item = &is};

        if (snapshot_handle_sqlite_sidecar(l, fd, dir, name, database)) {
                if (old)
                        handle_vanished_name(l, dir, old);
                (void)scan_name(l, fd, dir, database);
                return false;
        }
        l->files++;
        if (tree_stat(l->tree, fd, name, &t->st) == -1) {
                l->errors += errno != ENOENT;
                if (errno != ENOENT)
                        content_report_error(l, dir, name);
                else if (old)
                        handle_vanished_name(l, dir, old);
                else
                        backlog_clear(BACKLOG_SCAN, dir, name);
                return false;
        }
        if (exclude_matches(l->exclude, dir, name, S_ISDIR(t->st.st_mode))) {
                /* The excluded entry has replaced one of another type (file or directory) that was
                 * replicated. */
                if (old)
                        handle_vanished_name(l, dir, old);
                return false;
        }
        if (old && old->item.type == ITEM_SKIPPED && !l->timeline && old->stamp.timeline)
                return false; /* The primary does not replicate this path. */
        bool covered = !S_ISDIR(t->st.st_mode) && inner_mounts_contain(l, dir, name, false);
        if (old && !covered && old->missing)
                manifest_update_inode(l->manifest, dir, name, old->inode, old->ctime);
        if (old && !covered && scan_is_unchanged(old, &t->st)) {
                recheck_attributes(l, t);
                return false;
        }
        /* A continuously written file is not read again during its cooldown (busy_files.h). This applies only
         * while the inode is the same. Another file that was moved to this name must be read, because its
         * content may exist nowhere else (mirror rule M6). */
        bool runs = old && old->item.type == ITEM_SKIPPED && old->item.size == ITEM_VM_IMAGE_MARKER;
        if (old && !covered && (old->item.type == ITEM_FILE || runs) && old->inode == t->st.st_ino &&
            busy_files_in_cooldown(l->busy_files, dir, name, clock_now_ns(CLOCK_MONOTONIC))) {
                if (runs)
                        scan_report_skipped(l, dir, name, ACTIVE_VM_IMAGE_MESSAGE);
                else if (snapshot_source_has_changed(l, fd, dir, name, has_changed(old, &t->st)))
                        defer_change(l, dir, name, PENDING_BUSY);
                path_set_add_name(&l->busy_paths, dir, name);
                return false;
        }
        if (old && reread_postpone(l, t))
                return false;
        switch (read_entry(l, t)) {
        case CONTENT_ACTIVE_VM_IMAGE:
                path_set_add_name(&l->busy_paths, dir, name);
                /* Poll the disk image. When the VM closes the image, the file event may be reported for
                 * another hard link, and not for this name. */
                break;
        case CONTENT_OK: break;
        case CONTENT_ERROR: l->errors++; return false;
        case CONTENT_DEFERRED: defer_change(l, dir, name, PENDING_RESCAN); [[fallthrough]];
        case CONTENT_STILL_BEING_WRITTEN:
                l->deferred++;
                path_set_add_name(&l->rescan_paths, dir, name);
                return false;
        case CONTENT_UPLOAD: defer_change(l, dir, name, PENDING_UPLOAD); [[fallthrough]];
        case CONTENT_GONE: path_set_add_name(&l->rescan_paths, dir, name); return false;
        }
        (void)busy_files_set_pending(l->busy_files, dir, name, PENDING_NONE, 0);
        snapshot_drop_if_stale(l, dir, name, &is);
        if (is.type != ITEM_SKIPPED)
                clear_skipped_report(l, dir, name);
        if (is.type == ITEM_FILE && t->ctime == 0 && detect_disk_image(fd, name))
                scan_report_skipped(l, dir, name, IMAGE_IN_USE_MESSAGE);
        if (old && !l->timeline)
                keep_primary_attributes(&old->item, &is);
        if (is.type == ITEM_SKIPPED && delete_new_database_on_replicas(l, t))
                return false;
        /* A directory that has replaced another one contains different files, for which there are no events. */
        bool goes_on = is.type == ITEM_DIRECTORY && (!old || old->item.type != ITEM_DIRECTORY ||
                                                     old->missing || old->inode != t->st.st_ino);
        if (!old || !item_equal(&old->item, &is))
                record_change(l, t);
        else if (t->ctime != old->ctime || t->st.st_ino != old->inode)
                manifest_update_inode(l->manifest, dir, name, t->st.st_ino, t->ctime);
        return goes_on;
}

static bool scan_name(struct scan *l, int fd, const char *dir, const char *name)
{
        auto_row struct manifest_row old = {0};
        bool known = manifest_get(l->manifest, dir, name, &old) && old.item.type != ITEM_DELETED;

        return scan_entry(l, fd, dir, name, known ? &old : nullptr);
}

/* --- Scanning one directory --- */

static void handle_directory_error(struct scan *l, const char *dir, int error)
{
        if (error == -ENOENT || error == -ENOTDIR || error == -ELOOP) {
                /* The directory is gone; the scan of its parent records that. */
                path_set_add_path(&l->rescan_paths, dir);
                return;
        }
        text_format(l->error_text, sizeof(l->error_text), "%s cannot be read: %s",
                    dir[0] ? dir : l->tree->path, strerror(-error));
        backlog_set(BACKLOG_SCAN, dir, "", BACKLOG_FAILED, "cannot be read: %s", strerror(-error));
        l->errors++;
}

/* Starts readahead for the READAHEAD_FILES files that follow file `i`. Used in a directory whose files are
 * all new. */
static void start_readahead(int fd, const struct dir_listing *n, size_t i)
{
        for (size_t k = i == 0 ? 0 : i + READAHEAD_FILES; k <= i + READAHEAD_FILES && k < n->count; k++)
                content_readahead(fd, n->name[k]);
}

/* Scans a directory. Adds its new subdirectories to `below`, or all of them if `all` is set. */
static void scan_directory(struct scan *l, const char *dir, bool all, struct path_set *below)
{
        char path[ITEM_PATH_SIZE];
        auto_close int fd = tree_open_directory(l->tree, dir);
        auto_listing struct dir_listing names = {0};
        auto_rows struct manifest_rows rows = {0};
        int error = fd < 0 ? fd : dir_listing_read(fd, dir, &names);

        if (error) {
                handle_directory_error(l, dir, error);
                return;
        }
        /* If the directory has become a database since this scan began, skip it and rescan its own entry. */
        if (dir[0] && detect_database_directory(fd, ".")) {
                path_set_add_path(&l->rescan_paths, dir);
                return;
        }
        manifest_get_children(l->manifest, dir, &rows);
        for (size_t i = 0, j = 0; i < names.count || j < rows.count;) {
                int order = i == names.count  ? 1
                            : j == rows.count ? -1
                                              : strcmp(names.name[i], rows.row[j].name);
                if (order > 0) {
                        handle_vanished_name(l, dir, &rows.row[j++]);
                        continue;
                }
                struct manifest_row *old = order == 0 ? &rows.row[j++] : nullptr;
                if (all && rows.count == 0)
                        start_readahead(fd, &names, i);
                bool is_known = old && old->item.type == ITEM_DIRECTORY;
                if ((scan_entry(l, fd, dir, names.name[i], old) || (all && is_known)) &&
                    item_path_join(dir, names.name[i], path))
                        path_set_add_dir(below, path);
                i++;
        }
}

/* Scans the `count` names in the array `mark`, which are all in the same directory. */
static void scan_names(struct scan *l, char *const *mark, size_t count, struct path_set *below)
{
        const char *dir = mark[0];
        auto_close int fd = tree_open_directory(l->tree, dir);
        char path[ITEM_PATH_SIZE];

        if (fd < 0) {
                handle_directory_error(l, dir, fd);
                return;
        }
        for (size_t i = 0; i < count; i++) {
                const char *name = path_set_entry_name(mark[i]);
                if (!tree_is_reserved_path(dir, name) && scan_name(l, fd, dir, name) &&
                    item_path_join(dir, name, path))
                        path_set_add_dir(below, path);
        }
}

/* Queues all names of the `count` inodes in the array `mark` for the next scan. */
static void queue_hard_links(struct scan *l, char *const *mark, size_t count)
{
        for (size_t i = 0; i < count; i++) {
                uint64_t inode = strtoull(path_set_entry_name(mark[i]), nullptr, 10);
                MANIFEST_FOR_EACH (c, manifest_find_by_inode(l->manifest, inode))
                        path_set_add_name(&l->rescan_paths, c.dir, c.row.name);
        }
}

/* Scans the `count` path set entries in the array `mark`, which are all for the same directory. */
static void scan_paths_in_directory(struct scan *l, char *const *mark, size_t count,
                                    char verified[static ITEM_PATH_SIZE])
{
        auto_paths struct path_set below = {0};

        if (strcmp(mark[0], PATH_SET_INODE_DIR) == 0) {
                queue_hard_links(l, mark, count);
                return;
        }
        if (scan_is_in_skipped_dir(l, mark[0], verified))
                return;
        if (*path_set_entry_name(mark[0]))
                scan_names(l, mark, count, &below);
        else
                scan_directory(l, mark[0], false, &below);
        for (char *next; (next = path_set_pop(&below)) != nullptr; free(next))
                if (!scan_is_stopped(l))
                        scan_directory(l, next, false, &below);
        l->rescan_paths.needs_full_scan |= below.needs_full_scan || scan_is_stopped(l);
}

/* For each file that has lost a hard link, queues the remaining names for the next scan. This is done once
 * per file, however many of its names are gone. */
static void queue_remaining_hard_links(struct scan *l)
{
        path_set_sort(&l->unlinked_inodes);
        queue_hard_links(l, l->unlinked_inodes.dir, l->unlinked_inodes.count);
        l->rescan_paths.needs_full_scan |= l->unlinked_inodes.needs_full_scan;
        path_set_clear(&l->unlinked_inodes);
}

void scan_dirty_paths(struct scan *l, struct path_set *marks)
{
        char verified[ITEM_PATH_SIZE] = "";

        path_set_sort(marks);
        for (size_t i = 0, n; i < marks->count; i += n) {
                for (n = 1; i + n < marks->count && strcmp(marks->dir[i + n], marks->dir[i]) == 0;)
                        n++;
                scan_paths_in_directory(l, marks->dir + i, n, verified);
        }
        int64_t since = l->changes_since_ms;
        l->changes_since_ms = MIN(since, reread_oldest_change(l));
        for (char *next; (next = reread_next(l));)
                scan_paths_in_directory(l, &next, 1, verified);
        l->changes_since_ms = since;
        queue_remaining_hard_links(l);
        l->rescan_paths.needs_full_scan |= marks->needs_full_scan;
        path_set_clear(marks);
}

bool scan_full_tree(struct scan *l, bool (*between)(void *user), void *user)
{
        auto_paths struct path_set left = {0};
        bool whole = true;

        if (detect_database_directory(l->tree->root, ".")) {
                text_format(l->error_text, sizeof(l->error_text), "%s " DATABASE_DIRECTORY_MESSAGE,
                            l->tree->path);
                l->errors++;
                return false;
        }
        (void)inner_mounts_refresh(l, &left);
        path_set_clear(&left);
        l->skipped_text[0] = '\0';
        backlog_pass_begin(BACKLOG_SCAN);
        backlog_pass_begin(BACKLOG_SQLITE_SIDECARS);
        l->attributes_reviewed &= !attributes_has_unreplicated();
        attributes_scan_begin();
        if (l->timeline)
                attributes_report_unreplicated_fd(l->tree->root, "", ".");
        bool first = manifest_is_empty(l->manifest);
        if (first)
                manifest_set_bulk_load(l->manifest, true);
        path_set_add_dir(&left, "");
        while (left.count > 0 && whole) {
                int64_t until = clock_now_ns(CLOCK_MONOTONIC) + FULL_SCAN_TIME_SLICE_NS;
                manifest_begin(l->manifest);
                do {
                        auto_free char *dir = path_set_pop(&left);
                        /* The directory may have become a database since this scan began. */
                        if (!scan_is_skipped(l, dir))
                                scan_directory(l, dir, true, &left);
                } while (left.count > 0 && clock_now_ns(CLOCK_MONOTONIC) < until);
                queue_remaining_hard_links(l);
                upload_save_list(l);
                whole = manifest_commit(l->manifest) == 0 && !scan_is_stopped(l) && !left.needs_full_scan &&
                        (!between || between(user));
        }
        if (whole) {
                backlog_pass_end(BACKLOG_SCAN);
                backlog_pass_end(BACKLOG_SQLITE_SIDECARS);
                attributes_scan_end();
        }
        l->attributes_reviewed |= whole;
        if (first)
                manifest_set_bulk_load(l->manifest, false);
        if (whole)
                manifest_track_digest(l->manifest);
        return whole;
}
