/* Scans a tree and records the differences in its manifest, on the primary and on replicas (M2 to M6). */
#include "resource/mirror/scan/scan.h"

#include "base/clock.h"
#include "base/text.h"
#include "resource/mirror/fs/attributes.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/scan/content.h"
#include "resource/mirror/scan/detect.h"
#include "resource/mirror/scan/hard_links.h"
#include "resource/mirror/fs/dir_listing.h"
#include "resource/mirror/scan/skip.h"
#include "resource/mirror/scan/name_history.h"
#include "resource/mirror/scan/renames.h"
#include "resource/mirror/integrity/damage_filter.h"
#include "resource/mirror/snapshot/scan.h"
#include "resource/mirror/scan/new_database.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PORTION 50000000LL /* ns for which a full scan runs before it lets other work proceed */
#define AHEAD   64         /* number of new files to read ahead; the disk fetches many about as fast as one */

static bool is_stopped(const struct look *l)
{
        return l->stop && atomic_load(l->stop);
}

/* --- Recording changes --- */

static bool is_old(const struct look *l, const struct row *r)
{
        return r->stamp.line != l->line;
}

/* Returns true if the row dates from before the current timeline. Rows that were in the manifest when the
 * timeline began have an earlier timeline's stamp, or version 1. */
static bool is_inherited(const struct look *l, const struct row *r)
{
        return is_old(l, r) || r->stamp.version == 1;
}

/* Returns true if the file still begins with its recorded content, which is then not lost. For example, a log
 * may have grown while no primary was scanning it. */
static bool has_grown(struct look *l, const char *dir, const struct row *r)
{
        int fd = tree_directory(l->tree, dir);
        bool grown = fd >= 0 && content_begins(l, fd, r->name, &r->is);

        if (fd >= 0)
                close(fd);
        return grown;
}

/* Records that the content of `r` is gone from its name. The primary lists the content as "out of sight",
 * because it may have moved to a name that this scan has not seen yet (M6). The content counts as lost (M9)
 * if this node is a replica, or a new primary whose first scan does not find an inherited content. */
static void leave(struct look *l, const char *dir, const struct row *r)
{
        struct content c = {.version = l->version, .born = is_old(l, r) ? 0 : r->born};

        if (r->is.kind != ITEM_FILE)
                return;
        memcpy(c.hash, r->is.hash, MIRROR_HASH);
        if (l->line)
                manifest_content_add(l->manifest, CONTENT_LEFT, &c);
        if (!l->line || (l->inherits && is_inherited(l, r) && !has_grown(l, dir, r))) {
                manifest_content_add(l->manifest, CONTENT_LACKED, &c);
                names_lack(l, dir, r);
        }
}

static bool mark_again(void *user, const char *dir, const struct row *r)
{
        struct look *l = user;

        marks_add_name(&l->again, dir, r->name);
        return true;
}

/* Records that the file (inode) no longer has this name. */
static void part(struct look *l, const char *dir, const struct row *r)
{
        if (!item_is_file(&r->is))
                return;
        if (l->line)
                names_part(l, dir, r);
        /* The file may have been written through this name before the name was removed. Its other hard links
         * get no file event for that, so they must be scanned. */
        if (r->is.shared)
                marks_add_inode(&l->parted, r->inode);
}

static void drop(struct look *l, const char *dir, struct row *r);

/* Removes the rows below a directory. If `told` is false, no deletions are published, so the replicas keep
 * their files. */
static void drop_below(struct look *l, const char *dir, const char *name, bool told)
{
        char path[ITEM_PATH];
        struct rows rows;

        if (!item_path(dir, name, path))
                return;
        manifest_children(l->manifest, path, &rows);
        for (size_t i = 0; i < rows.count; i++) {
                if (told) {
                        drop(l, path, &rows.row[i]);
                        continue;
                }
                if (rows.row[i].is.kind == ITEM_DIRECTORY)
                        drop_below(l, path, rows.row[i].name, false);
                manifest_forget(l->manifest, path, rows.row[i].name);
        }
        rows_free(&rows);
}

/* Clears the reports that the path is not replicated, because the path has changed. */
static void forget_left(struct look *l, const char *dir, const char *name)
{
        char path[ITEM_PATH];

        backlog_clear(BACKLOG_SCAN, dir, name);
        if (!l->left[0] || !item_path(dir, name, path))
                return;
        size_t n = strlen(path);
        if (strncmp(l->left, path, n) == 0 && l->left[n] == ' ')
                l->left[0] = '\0';
}

static void drop(struct look *l, const char *dir, struct row *r)
{
        forget_left(l, dir, r->name);
        backlog_clear(BACKLOG_ATTRIBUTES, dir, r->name);
        if (r->is.kind == ITEM_DIRECTORY)
                drop_below(l, dir, r->name, true);
        l->changes++;
        l->version += l->line != 0;
        part(l, dir, r);
        leave(l, dir, r);
        renames_replace(l, r, NULL);
        if (!l->line) {
                manifest_forget(l->manifest, dir, r->name);
                return;
        }
        bool runs = item_is_file(&r->is) && manifest_is_run(l->manifest, r->inode, dir, r->name);
        item_done(&r->is);
        r->is = (struct item){.kind = ITEM_GONE, .size = runs ? ITEM_LEFT_FILE : 0};
        r->stamp = (struct stamp){.line = l->line, .version = l->version};
        r->born = l->version;
        r->missing = false;
        manifest_put(l->manifest, dir, r);
}

/* Handles a name that has disappeared. Only the next scan publishes the deletion, because the file may have
 * been moved (M6). If the file was moved and its change is withheld (integrity/damage_filter.h), the deletion also waits for
 * the next timeline. */
static void vanish(struct look *l, const char *dir, struct row *r)
{
        if (r->missing)
                screen_deletion(l, dir, r);
        if ((r->missing && !l->needs_timeline) || !l->line) {
                drop(l, dir, r);
                return;
        }
        r->missing = true;
        manifest_put(l->manifest, dir, r);
        marks_add_name(&l->again, dir, r->name);
}

/* Records a new or changed entry in the manifest, and releases `is`. */
static void change(struct look *l, const char *dir, const char *name, const struct row *old, struct item *is,
                   const struct stat *st, int64_t ctime)
{
        struct row r = {.name = (char *)name, .is = *is, .inode = st->st_ino, .ctime = ctime};

        l->changes++;
        if (l->line) {
                bool same = old && item_same_content(&old->is, is);
                l->version++;
                r.stamp = (struct stamp){.line = l->line, .version = l->version};
                r.born = !same ? l->version : is_old(l, old) ? 0 : old->born;
                r.first = old && !is_old(l, old) ? old->first : old ? 0 : l->version;
        }
        if (old && old->inode != st->st_ino)
                part(l, dir, old);
        if (!old || old->inode != st->st_ino) {
                names_arrive(l, dir, &r);
                renames_arrive(l, &r);
        }
        if (old && !item_same_content(&old->is, is)) {
                leave(l, dir, old);
                renames_replace(l, old, &r);
                if (old->is.kind == ITEM_DIRECTORY)
                        drop_below(l, dir, name, is->kind != ITEM_LEFT);
        }
        manifest_put(l->manifest, dir, &r);
        item_done(is);
}

/* --- Scanning one name --- */

static enum content_read see_link_target(int fd, const char *name, struct item *i)
{
        uint8_t to[PATH_MAX];
        ssize_t n = readlinkat(fd, name, (char *)to, sizeof(to));

        if (n == -1)
                return errno == ENOENT || errno == EINVAL ? CONTENT_GONE : CONTENT_ERROR;
        if (n == 0 || n == sizeof(to))
                return CONTENT_ERROR;
        i->extra = malloc((size_t)n);
        if (!i->extra)
                return CONTENT_ERROR;
        memcpy(i->extra, to, (size_t)n);
        i->extra_size = (size_t)n;
        return CONTENT_READ;
}

static enum content_read see_directory(int fd, const char *name, struct item *i)
{
        int own = openat(fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

        if (own == -1)
                return errno == ENOENT || errno == ENOTDIR || errno == ELOOP ? CONTENT_GONE : CONTENT_ERROR;
        int error = tree_extra(own, &i->extra, &i->extra_size);
        close(own);
        return error ? CONTENT_ERROR : CONTENT_READ;
}

static void say_unreadable(struct look *l, const char *dir, const char *name)
{
        const char *why = strerror(errno);

        text_format(l->why, sizeof(l->why), "%s%s%s cannot be read: %s", dir, dir[0] ? "/" : "", name, why);
        backlog_set(BACKLOG_SCAN, dir, name, BACKLOG_FAILED, "cannot be read: %s", why);
}

/* Reads the current state of an entry. `*ret_ctime` is the ctime for which the item is valid, or 0 if the
 * entry may still change without a new ctime. A symbolic link also gets its ctime, which determines the order
 * in which replicas apply it (M15). */
static enum content_read see(struct look *l, int fd, const char *dir, const char *name, const struct stat *st,
                             struct item *ret_item, int64_t *ret_ctime)
{
        struct item i = {.mode = st->st_mode & 07777,
                         .uid = st->st_uid,
                         .gid = st->st_gid,
                         .mtime = item_time(&st->st_mtim)};
        const char *why = look_skip_reason(l, fd, dir, name, st);
        enum content_read r = CONTENT_READ;

        *ret_ctime = 0;
        if (why) {
                i = (struct item){.kind = ITEM_LEFT};
                look_report_skipped(l, dir, name, why);
        } else if (S_ISREG(st->st_mode)) {
                r = links_read_file(l, fd, dir, name, st, &i, ret_ctime);
                if (r == CONTENT_FOREIGN) {
                        i = (struct item){.kind = ITEM_LEFT, .size = ITEM_LEFT_FILE};
                        look_report_skipped(l, dir, name, FOREIGN_RUN);
                }
        } else if (S_ISDIR(st->st_mode)) {
                i.kind = ITEM_DIRECTORY;
                r = see_directory(fd, name, &i);
        } else {
                i.kind = ITEM_LINK;
                i.mode = 0777;
                r = see_link_target(fd, name, &i);
                *ret_ctime = item_time(&st->st_ctim); /* M15 */
        }
        if (r == CONTENT_ERROR && screen_unreadable(fd, dir, name, st, &i)) {
                r = CONTENT_READ;
                *ret_ctime = item_time(&st->st_ctim);
                if (l->line && i.kind == ITEM_FILE)
                        attributes_report(fd, dir, name);
        }
        if (r == CONTENT_ERROR && !S_ISREG(st->st_mode))
                say_unreadable(l, dir, name);
        if (r == CONTENT_READ && l->line && i.kind == ITEM_DIRECTORY)
                attributes_report(fd, dir, name);
        *ret_item = i;
        return r;
}

/* Works like see(), but prevents damaged content from being published (M27). */
static enum content_read see_screened(struct look *l, int fd, const char *dir, const char *name,
                                      const struct row *old, const struct stat *st, struct item *ret_item,
                                      int64_t *ret_ctime)
{
        enum content_read r = see(l, fd, dir, name, st, ret_item, ret_ctime);

        if (r != CONTENT_READ || ret_item->kind != ITEM_FILE)
                return r;
        screen_content(l, fd, dir, name, st, *ret_ctime != 0, ret_item);
        if (!screen_withholds(l, old, st, ret_item))
                return r;
        item_done(ret_item);
        return CONTENT_LATER;
}

static bool is_unchanged(const struct row *r, const struct stat *st)
{
        return r->ctime != 0 && r->ctime == item_time(&st->st_ctim) && r->inode == st->st_ino &&
               S_ISREG(st->st_mode) && r->is.kind == ITEM_FILE && r->is.size == (uint64_t)st->st_size;
}

/* Returns true if the directory is new at this name. A directory that has replaced another one contains
 * different files, for which there are no file events. */
static bool is_new_here(const struct row *old, const struct stat *st)
{
        return S_ISDIR(st->st_mode) &&
               (!old || old->is.kind != ITEM_DIRECTORY || old->missing || old->inode != st->st_ino);
}

/* If a database directory has just been created, publishes the files in it as deleted and returns true.
 * Otherwise the replicas would keep the files that were published before the directory was recognized as a
 * database. */
static bool take_back(struct look *l, const char *dir, const char *name, const struct row *old)
{
        char path[ITEM_PATH];

        if (!l->line || !old || old->is.kind != ITEM_DIRECTORY || !item_path(dir, name, path) ||
            !young_is(l, path))
                return false;
        drop_below(l, dir, name, true);
        marks_add_name(&l->again, dir, name);
        return true;
}

static void cannot_stat(struct look *l, const char *dir, const char *name)
{
        say_unreadable(l, dir, name);
        l->errors++;
}

/* Records that the file has a change that this scan does not publish (M20). */
static void defer(struct look *l, const char *dir, const char *name, enum pending_kind kind)
{
        if (l->line && !pending_add(&l->pending, dir, name, kind, l->after_ms))
                l->again.whole = true;
        if (l->line)
                backlog_set(BACKLOG_SCAN, dir, name, BACKLOG_PENDING,
                            "is being written, and the primary has not read its latest changes yet");
}

/* Returns true if the file may differ from its row. A file that is open for writing has no recorded ctime,
 * but may still have its published content. */
static bool has_changed(const struct row *r, const struct stat *st)
{
        return r->ctime != 0 || r->is.size != (uint64_t)st->st_size || r->is.mtime != item_time(&st->st_mtim);
}

static void review_attributes(struct look *l, int fd, const char *dir, const char *name,
                              const struct row *old, const struct stat *st)
{
        struct item is;

        if (l->line && !l->attributes_reviewed && attributes_review(fd, dir, name, &old->is, &is))
                change(l, dir, name, old, &is, st, old->ctime);
}

/* Copies into a replica's scanned item `is` the published values of those properties that may differ locally
 * without being a change. For example, adding an entry changes a directory's mtime. */
static void keep_published(const struct item *published, struct item *is)
{
        is->shared = published->shared;
        is->mtime = is->kind == ITEM_DIRECTORY ? published->mtime : is->mtime;
        attributes_keep_published(published, is);
}

static bool compare_name(struct look *l, int fd, const char *dir, const char *name);

/* Compares one entry with its row `old`, which is NULL if there is none. Returns true for a new directory,
 * whose contents must be scanned. */
static bool compare(struct look *l, int fd, const char *dir, const char *name, struct row *old)
{
        char database[ITEM_NAME];
        struct stat st;
        struct item is;
        int64_t ctime;

        if (snapshot_absorbs(l, fd, dir, name, database)) {
                if (old)
                        vanish(l, dir, old);
                (void)compare_name(l, fd, dir, database);
                return false;
        }
        l->files++;
        if (tree_stat(l->tree, fd, name, &st) == -1) {
                if (errno != ENOENT)
                        cannot_stat(l, dir, name);
                else if (old)
                        vanish(l, dir, old);
                else
                        backlog_clear(BACKLOG_SCAN, dir, name);
                return false;
        }
        if (exclude_has(l->exclude, dir, name, S_ISDIR(st.st_mode))) {
                if (old) /* The row is for an entry of another type, which was not excluded and is gone. */
                        vanish(l, dir, old);
                return false;
        }
        if (old && old->is.kind == ITEM_LEFT && !l->line && old->stamp.line)
                return false; /* The primary does not replicate this path. */
        if (old && (is_unchanged(old, &st) || old->missing)) {
                if (old->missing)
                        manifest_found(l->manifest, dir, name, old->inode, old->ctime);
                if (is_unchanged(old, &st)) {
                        review_attributes(l, fd, dir, name, old, &st);
                        return false;
                }
        }
        /* Skip a busy file during its rest period (busy_files.h), but only if it has the same inode. Another file
         * that was moved here must be read, because its content may exist nowhere else (M6). */
        bool runs = old && old->is.kind == ITEM_LEFT && old->is.size == ITEM_LEFT_FILE;
        if (old && (old->is.kind == ITEM_FILE || runs) && old->inode == st.st_ino &&
            busy_rests(l->busy, dir, name, clock_now_ns(CLOCK_MONOTONIC))) {
                if (runs)
                        look_report_skipped(l, dir, name, FOREIGN_RUN);
                else if (snapshot_has_changed(l, fd, dir, name, has_changed(old, &st)))
                        defer(l, dir, name, PENDING_RESTING);
                marks_add_name(&l->resting, dir, name);
                return false;
        }
        switch (see_screened(l, fd, dir, name, old, &st, &is, &ctime)) {
        case CONTENT_FOREIGN:
                marks_add_name(&l->resting, dir, name);
                /* Scan the disk image periodically, because the event for its closing may name another hard
                 * link. */
                break;
        case CONTENT_READ: break;
        case CONTENT_ERROR: l->errors++; return false;
        case CONTENT_LATER: defer(l, dir, name, PENDING_AGAIN); __attribute__((fallthrough));
        case CONTENT_PARTIAL:
                l->put_off++;
                marks_add_name(&l->again, dir, name);
                return false;
        case CONTENT_GONE: marks_add_name(&l->again, dir, name); return false;
        }
        pending_remove(&l->pending, dir, name);
        snapshot_confirm(l, dir, name, &is);
        if (is.kind != ITEM_LEFT)
                forget_left(l, dir, name);
        if (is.kind == ITEM_FILE && ctime == 0 && foreign_is_image(fd, name))
                look_report_skipped(l, dir, name, FOREIGN_WRITTEN);
        if (old && !l->line)
                keep_published(&old->is, &is);
        if (is.kind == ITEM_LEFT && take_back(l, dir, name, old))
                return false;
        bool goes_on = is.kind == ITEM_DIRECTORY && is_new_here(old, &st);
        if (old && item_equal(&old->is, &is)) {
                if (ctime != old->ctime || st.st_ino != old->inode)
                        manifest_found(l->manifest, dir, name, st.st_ino, ctime);
                item_done(&is);
                return goes_on;
        }
        change(l, dir, name, old, &is, &st, ctime);
        return goes_on;
}

static bool compare_name(struct look *l, int fd, const char *dir, const char *name)
{
        struct row old;
        bool known = manifest_get(l->manifest, dir, name, &old);
        bool is_new = compare(l, fd, dir, name, known && old.is.kind != ITEM_GONE ? &old : NULL);

        if (known)
                row_done(&old);
        return is_new;
}

/* --- Scanning one directory --- */

static void cannot_visit(struct look *l, const char *dir, int error)
{
        if (error == -ENOENT || error == -ENOTDIR || error == -ELOOP) {
                look_mark_directory(l, dir); /* The directory is gone; the scan of its parent records that. */
                return;
        }
        text_format(l->why, sizeof(l->why), "%s cannot be read: %s", dir[0] ? dir : l->tree->path,
                    strerror(-error));
        backlog_set(BACKLOG_SCAN, dir, "", BACKLOG_FAILED, "cannot be read: %s", strerror(-error));
        l->errors++;
}

/* Starts readahead for the AHEAD files that follow file `i`. Used in a directory whose files are all new. */
static void fetch(int fd, const struct listing *n, size_t i)
{
        if (i == 0)
                for (size_t k = 0; k < AHEAD && k < n->count; k++)
                        content_fetch(fd, n->name[k]);
        if (i + AHEAD < n->count)
                content_fetch(fd, n->name[i + AHEAD]);
}

/* Scans a directory. Adds its new subdirectories to `below`, or all of them if `all` is set. */
static void visit(struct look *l, const char *dir, bool all, struct marks *below)
{
        char path[ITEM_PATH];
        int fd = tree_directory(l->tree, dir);
        struct listing names = {0};
        struct rows rows;
        int error = fd < 0 ? fd : listing_read(fd, dir, &names);

        if (error) {
                if (fd >= 0)
                        close(fd);
                cannot_visit(l, dir, error);
                return;
        }
        /* If the directory has become a database since this scan began, skip it and rescan its own entry. */
        if (dir[0] && foreign_is_database(fd, ".")) {
                look_mark_directory(l, dir);
                listing_free(&names);
                close(fd);
                return;
        }
        manifest_children(l->manifest, dir, &rows);
        for (size_t i = 0, j = 0; i < names.count || j < rows.count;) {
                int order = i == names.count  ? 1
                            : j == rows.count ? -1
                                              : strcmp(names.name[i], rows.row[j].name);
                if (order > 0) {
                        vanish(l, dir, &rows.row[j++]);
                        continue;
                }
                struct row *old = order == 0 ? &rows.row[j++] : NULL;
                if (all && rows.count == 0)
                        fetch(fd, &names, i);
                bool is_known = old && old->is.kind == ITEM_DIRECTORY;
                if ((compare(l, fd, dir, names.name[i], old) || (all && is_known)) &&
                    item_path(dir, names.name[i], path))
                        marks_add(below, path);
                i++;
        }
        rows_free(&rows);
        listing_free(&names);
        close(fd);
}

/* Scans only the names in the first `count` marks, which all belong to one directory. */
static void visit_names(struct look *l, char *const *mark, size_t count, struct marks *below)
{
        const char *dir = mark[0];
        int fd = tree_directory(l->tree, dir);
        char path[ITEM_PATH];

        if (fd < 0) {
                cannot_visit(l, dir, fd);
                return;
        }
        for (size_t i = 0; i < count; i++) {
                const char *name = marks_name(mark[i]);
                if (!tree_passes_over(dir, name) && compare_name(l, fd, dir, name) &&
                    item_path(dir, name, path))
                        marks_add(below, path);
        }
        close(fd);
}

/* Removes and returns the last mark, which the caller must free. */
static char *pop(struct marks *m)
{
        return m->count > 0 ? m->dir[--m->count] : NULL;
}

/* Scans the first `count` marks, which all belong to one directory. */
static void look_at(struct look *l, char *const *mark, size_t count, char verified[static ITEM_PATH])
{
        struct marks below = {0};

        if (strcmp(mark[0], MARKS_INODES) == 0) {
                for (size_t i = 0; i < count; i++)
                        manifest_with_inode(l->manifest, strtoull(marks_name(mark[i]), NULL, 10), mark_again,
                                            l);
                return;
        }
        if (look_is_in_skipped(l, mark[0], verified))
                return;
        if (*marks_name(mark[0]))
                visit_names(l, mark, count, &below);
        else
                visit(l, mark[0], false, &below);
        for (char *next; (next = pop(&below)) != NULL; free(next))
                if (!is_stopped(l))
                        visit(l, next, false, &below);
        l->again.whole |= below.whole || is_stopped(l);
        marks_clear(&below);
}

/* Marks the remaining names of the files that have lost a hard link. This is done once per file, however many
 * of its names are gone. */
static void mark_remaining_names(struct look *l)
{
        marks_sort(&l->parted);
        if (l->parted.count > 0)
                look_at(l, l->parted.dir, l->parted.count, (char[ITEM_PATH]){""});
        l->again.whole |= l->parted.whole;
        marks_clear(&l->parted);
}

void look_at_marked(struct look *l, struct marks *marks)
{
        char verified[ITEM_PATH] = "";

        marks_sort(marks);
        for (size_t i = 0, n; i < marks->count; i += n) {
                for (n = 1; i + n < marks->count && strcmp(marks->dir[i + n], marks->dir[i]) == 0;)
                        n++;
                look_at(l, marks->dir + i, n, verified);
        }
        mark_remaining_names(l);
        l->again.whole |= marks->whole;
        marks_clear(marks);
}

bool look_whole(struct look *l, bool (*between)(void *user), void *user)
{
        struct marks left = {0};
        bool whole = true;

        if (foreign_is_database(l->tree->root, ".")) {
                text_format(l->why, sizeof(l->why), "%s " FOREIGN_DATABASE, l->tree->path);
                l->errors++;
                return false;
        }
        l->left[0] = '\0';
        backlog_pass_begin(BACKLOG_SCAN);
        backlog_pass_begin(BACKLOG_SIDECARS);
        l->attributes_reviewed &= !attributes_any_reported();
        bool first = manifest_is_empty(l->manifest);
        if (first)
                manifest_fill(l->manifest, true);
        marks_add(&left, "");
        while (left.count > 0 && whole) {
                int64_t until = clock_now_ns(CLOCK_MONOTONIC) + PORTION;
                manifest_begin(l->manifest);
                do {
                        char *dir = pop(&left);
                        /* The directory may have become a database since this scan began. */
                        if (!look_is_skipped(l, dir))
                                visit(l, dir, true, &left);
                        free(dir);
                } while (left.count > 0 && clock_now_ns(CLOCK_MONOTONIC) < until);
                mark_remaining_names(l);
                whole = manifest_commit(l->manifest) == 0 && !is_stopped(l) && !left.whole &&
                        (!between || between(user));
        }
        marks_clear(&left);
        if (whole) {
                backlog_pass_end(BACKLOG_SCAN);
                backlog_pass_end(BACKLOG_SIDECARS);
        }
        l->attributes_reviewed |= whole;
        if (first)
                manifest_fill(l->manifest, false);
        return whole;
}
