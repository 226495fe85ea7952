/* Applies one batch of changes on a replica: first directories, then files, then deletions (M15). Also
 * computes the position that the batch reaches (M17). */
#include "resource/mirror/apply/apply.h"

#include "base/text.h"
#include "resource/mirror/fs/attributes.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/apply/rename.h"
#include "resource/mirror/apply/round.h"
#include "resource/mirror/trash/deletions.h"
#include "resource/mirror/scan/detect.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ROUND_BYTES (64U << 20) /* a round ends at this many bytes, or at COPY_ROUND files */

bool copy_stopped(const struct copy *c)
{
        return c->stop && atomic_load(c->stop);
}

/* --- Recovery and timeline changes --- */

/* Calls `deal` for each file in one part of the work area. */
static void each_file(struct copy *c, enum tree_part part, void (*deal)(struct copy *c, const char *name))
{
        int own = openat(c->tree->part[part], ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        DIR *d = own == -1 ? NULL : fdopendir(own);

        for (struct dirent *e; d && (e = readdir(d));)
                if (e->d_name[0] != '.')
                        deal(c, e->d_name);
        if (d)
                closedir(d);
        else if (own != -1)
                close(own);
}

static void drop_new(struct copy *c, const char *name)
{
        update_recover(c, name);
        if (unlinkat(c->tree->part[TREE_NEW], name, 0) == -1)
                unlinkat(c->tree->part[TREE_NEW], name, AT_REMOVEDIR);
}

static void save_swapped(struct copy *c, const char *name)
{
        copy_keep_aside(c, TREE_SWAP, name, name);
}

/* Quarantines a held-back file that the manifest does not list. */
static void save_held(struct copy *c, const char *name)
{
        copy_keep_aside(c, TREE_HELD, name, name);
}

void copy_recover(struct copy *c)
{
        each_file(c, TREE_NEW, drop_new);
        each_file(c, TREE_SWAP, save_swapped);
}

void copy_hold_no_more(struct copy *c)
{
        char file[COPY_FILE];
        struct held h;

        manifest_begin(c->manifest);
        move_settle(c, true);
        while (manifest_held(c->manifest, INT64_MAX, &h)) {
                copy_keep_aside(c, TREE_HELD, copy_file(h.number, file), h.path);
                manifest_release(c->manifest, h.number);
        }
        (void)manifest_commit(c->manifest);
        each_file(c, TREE_HELD, save_held);
}

void copy_follow(struct copy *c, bool again, bool on)
{
        struct lines theirs = c->past;

        if (!again && !on)
                copy_hold_no_more(c);
        lines_set(&theirs, (struct stamp){.line = c->line, .version = INT64_MAX});
        manifest_begin(c->manifest);
        /* The same primary has only restarted, so the held-back files need not be quarantined. They are held
         * until the end of the new timeline's first scan, which has found any file that was being moved. */
        if (on) {
                manifest_hold_until(c->manifest, c->floor);
                manifest_leave_on(c->manifest, manifest_number(c->manifest, "seen"), c->line);
        }
        lines_cut(&c->mine, &theirs);
        c->owed = c->apart = (struct reach){0}; /* These positions belong to the previous timeline. */
        c->sight = 0;
        manifest_set_lines(c->manifest, "mine", &c->mine);
        (void)manifest_commit(c->manifest);
}

void copy_sight(struct copy *c, uint64_t version)
{
        struct held h;

        manifest_begin(c->manifest);
        while (manifest_held(c->manifest, version, &h)) {
                deletions_release(c, &h);
                manifest_release(c->manifest, h.number);
        }
        (void)manifest_commit(c->manifest);
}

/* --- Rounds: portions of the wanted entries that fit into memory --- */

static bool collect(void *user, const struct wanted *w)
{
        struct round *r = user;
        struct piece *p = &r->piece[r->count];

        if (item_copy(&w->is, &p->w.is) < 0) {
                r->error = -ENOMEM;
                return false;
        }
        struct item is = p->w.is;
        p->w = *w;
        p->w.is = is;
        p->made = MADE_NOT;
        r->count++;
        r->bytes += w->is.size;
        return r->count < COPY_ROUND && r->bytes < ROUND_BYTES;
}

static void empty(struct round *r)
{
        for (size_t i = 0; i < r->count; i++)
                item_done(&r->piece[i].w.is);
        r->count = r->answered = r->open = r->open_bytes = 0;
        r->bytes = 0;
}

void round_collect(struct round *r, enum wanted_part part)
{
        empty(r);
        wanted_each(r->copy->manifest, part, WANTED_WAITS, collect, r);
}

/* Stores the error message in `c->why`. A long path is shortened to its end, so that the reason still
 * fits. */
static void explain(struct copy *c, const struct wanted *w, int error)
{
        static const size_t most = 300;
        char path[ITEM_PATH];

        if (!item_path(w->dir, w->name, path))
                text_copy(path, sizeof(path), w->name);
        size_t n = strlen(path);
        text_format(c->why, sizeof(c->why), "%s%s: %s", n > most ? "..." : "",
                    n > most ? path + n - most : path, strerror(-error));
}

void round_finish(struct copy *c, const struct wanted *w, int error)
{
        if (!error) {
                wanted_drop(c->manifest, w->dir, w->name);
                backlog_clear(BACKLOG_COPY, w->dir, w->name);
                c->done++;
                return;
        }
        wanted_set(c->manifest, w->dir, w->name, WANTED_TRIED);
        c->unfinished++;
        if (error == -EPERM)
                attributes_unlock(c->tree, w->dir, w->name);
        c->full |= error == -ENOSPC || error == -EDQUOT;
        if (error == -ESTALE || error == -ENOENT) {
                backlog_set(
                        BACKLOG_COPY, w->dir, w->name, BACKLOG_PENDING,
                        "changed again on the primary before it was transferred; the new version will be transferred instead");
                return;
        }
        backlog_set(BACKLOG_COPY, w->dir, w->name, BACKLOG_FAILED,
                    "cannot be updated: %s; haven keeps trying", strerror(-error));
        explain(c, w, error);
}

/* Returns true if `dir` is within something local to this node that is not replicated, such as a mount or a
 * database directory. */
static bool is_left_alone(struct copy *c, const char *dir)
{
        char path[ITEM_PATH], above[ITEM_PATH];

        if (strcmp(dir, c->last) == 0)
                return c->last_is_left;
        /* If the cached directory is replicated, it stays in `c->last`, so that the loop need not check its
         * ancestors again. */
        if (c->last_is_left)
                c->last[0] = '\0';
        text_copy(path, sizeof(path), dir);
        for (c->last_is_left = false; path[0] && !c->last_is_left && !item_is_within(c->last, path);
             text_copy(path, sizeof(path), above)) {
                struct row r;
                const char *name = item_split(path, above);
                if (!manifest_get(c->manifest, above, name, &r))
                        continue;
                c->last_is_left = r.is.kind == ITEM_LEFT && r.stamp.line == 0;
                row_done(&r);
        }
        text_copy(c->last, sizeof(c->last), dir);
        return c->last_is_left;
}

/* --- Directories --- */

static int dress_directory(struct copy *c, const struct wanted *w)
{
        int above = tree_directory(c->tree, w->dir);
        int fd = above < 0 ? -1 : openat(above, w->name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        int error = above < 0 ? above : fd == -1 ? -errno : copy_dress(fd, &w->is);
        struct row r = {
                .name = (char *)w->name, .is = w->is, .stamp = w->stamp, .born = w->born, .first = w->first};

        if (!error)
                manifest_put(c->manifest, w->dir, &r);
        if (fd != -1)
                close(fd);
        if (above >= 0)
                close(above);
        return error;
}

/* Handles a path that the primary does not replicate (ITEM_LEFT). The files at and below that path stay
 * unchanged on this node. */
static int leave_alone(struct copy *c, const struct wanted *w)
{
        struct row r = {
                .name = (char *)w->name, .is = w->is, .stamp = w->stamp, .born = w->born, .first = w->first};
        struct rows rows;
        char path[ITEM_PATH];

        if (!item_path(w->dir, w->name, path) || copy_leave(c, w, path))
                return 0;
        if (w->is.size == ITEM_LEFT_FILE)
                r.stamp = (struct stamp){.line = c->line, .version = STAMP_LEFT};
        manifest_children(c->manifest, path, &rows);
        for (size_t i = 0; i < rows.count; i++) {
                struct wanted below = {.is.kind = ITEM_LEFT};
                if (wanted_is_gone(c->manifest, path, rows.row[i].name))
                        /* The primary deleted this entry before it stopped replicating the path. Keep the
                         * row, so that the deletion is still applied. */
                        continue;
                text_copy(below.dir, sizeof(below.dir), path);
                text_copy(below.name, sizeof(below.name), rows.row[i].name);
                if (rows.row[i].is.kind == ITEM_DIRECTORY)
                        leave_alone(c, &below);
                manifest_forget(c->manifest, path, rows.row[i].name);
        }
        rows_free(&rows);
        manifest_put(c->manifest, w->dir, &r);
        return 0;
}

static int do_directory(struct copy *c, const struct wanted *w, uint64_t told)
{
        c->unchanged += w->is.kind == ITEM_LEFT;
        if (w->is.kind == ITEM_LEFT)
                return leave_alone(c, w);
        int error = dress_directory(c, w);
        if (error != -ENOENT && error != -ENOTDIR && error != -ELOOP)
                return error;
        uint64_t number = c->number++;
        error = copy_make(c, w, number);
        struct placed placed;
        error = error ? error : copy_place(c, w, number, -1, told, &placed);
        if (!error)
                copy_note(c, w, &placed);
        return error;
}

/* Returns true if the entry at this name is local to this node and must not be replaced: a mount point, a
 * database directory or a special file. `r` is the name's manifest row. A replica's scans ignore a name that
 * the primary does not replicate, so for such a name the function examines the file system itself. */
static bool is_own(struct copy *c, const struct wanted *w, const struct row *r)
{
        struct row own = {.name = (char *)w->name, .is.kind = ITEM_LEFT};
        struct stat st;

        if (r->is.kind != ITEM_LEFT || r->stamp.line == 0 || w->is.kind == ITEM_LEFT)
                return r->is.kind == ITEM_LEFT && r->stamp.line == 0;
        int fd = tree_directory(c->tree, w->dir);
        bool is = fd >= 0 && fstatat(fd, w->name, &st, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISREG(st.st_mode) &&
                  !S_ISLNK(st.st_mode) &&
                  (!S_ISDIR(st.st_mode) || tree_is_mount(c->tree, w->dir, w->name) ||
                   foreign_is_database(fd, w->name));
        if (fd >= 0)
                close(fd);
        if (is)
                manifest_put(c->manifest, w->dir, &own);
        return is;
}

/* Returns true if the entry needs no change to the tree. There are two such cases. The name or one of its
 * ancestors may be local to this node and not replicated. Or the replica may already have the entry as
 * published; the function then records the entry's new version in the manifest. */
bool round_is_done(struct copy *c, const struct wanted *w)
{
        char path[ITEM_PATH];
        struct row r;

        if (is_left_alone(c, w->dir)) {
                c->unchanged++;
                return true;
        }
        if (!manifest_get(c->manifest, w->dir, w->name, &r))
                return false;
        bool own = is_own(c, w, &r), here = !own && item_equal(&r.is, &w->is);
        if (here && (w->is.kind != ITEM_LEFT || r.stamp.version != STAMP_LEFT)) {
                r.stamp = w->stamp;
                r.born = w->born;
                r.first = w->first;
                manifest_stamp(c->manifest, w->dir, &r);
        }
        /* Adding or removing entries locally may have changed the directory's mtime, and scans do not notice
         * that. Have restore_times() set it again. */
        if (here && r.is.kind == ITEM_DIRECTORY && item_path(w->dir, w->name, path))
                marks_add(&c->touched, path);
        row_done(&r);
        c->unchanged += own || here;
        return own || here;
}

static int do_directories(struct round *r, uint64_t told)
{
        struct copy *c = r->copy;

        for (round_collect(r, WANTED_DIRECTORIES); r->count > 0 && !r->error && !copy_stopped(c);
             round_collect(r, WANTED_DIRECTORIES))
                for (size_t i = 0; i < r->count; i++) {
                        const struct wanted *w = &r->piece[i].w;
                        round_finish(c, w, round_is_done(c, w) ? 0 : do_directory(c, w, told));
                }
        return r->error;
}

/* Restores the mtimes of the directories in which the batch has added or removed entries. */
static void restore_times(struct copy *c)
{
        char above[ITEM_PATH];
        struct row r;

        marks_sort(&c->touched);
        for (size_t i = 0; i < c->touched.count; i++) {
                const char *name = item_split(c->touched.dir[i], above);
                if (!name[0] || !manifest_get(c->manifest, above, name, &r))
                        continue;
                int fd = r.is.kind == ITEM_DIRECTORY ? tree_directory(c->tree, c->touched.dir[i]) : -1;
                if (fd >= 0) {
                        (void)copy_date(fd, r.is.mtime);
                        close(fd);
                }
                row_done(&r);
        }
        marks_clear(&c->touched);
}

/* --- Deletions --- */

static int do_deletions(struct round *r, uint64_t told)
{
        struct copy *c = r->copy;

        for (round_collect(r, WANTED_GONE); r->count > 0 && !r->error && !copy_stopped(c);
             round_collect(r, WANTED_GONE))
                for (size_t i = 0; i < r->count; i++) {
                        int error = copy_remove(c, &r->piece[i].w, told);
                        round_finish(c, &r->piece[i].w, error == -EBUSY ? 0 : error);
                }
        return r->error;
}

/* --- Computing the position --- */

struct reaching {
        struct copy *copy;
        struct reach reach;
};

static bool lower_by_wanted(void *user, const struct wanted *w)
{
        struct reaching *r = user;
        struct stamp held = {0};
        struct row row;

        if (manifest_get(r->copy->manifest, w->dir, w->name, &row)) {
                held = row.stamp.version == STAMP_LEFT ? held : row.stamp;
                row_done(&row);
        }
        /* If the entry comes from an earlier timeline, pass 0: without that file, the replica has not reached
         * any version of the current timeline. */
        reach_unfinished(&r->reach, r->copy->line, held, w->stamp.line == r->copy->line ? w->first : 0);
        return true;
}

static bool lower_by_content(void *user, const struct content *k)
{
        struct reaching *r = user;

        if (!update_has_extended(r->copy, k->hash) && !copy_has_content(r->copy, k->hash))
                reach_out_of_sight(&r->reach, k->born);
        return true;
}

/* Computes the position that the replica may report once the batch is on disk (M17). */
static void weigh(struct copy *c, uint64_t told, uint64_t sight)
{
        struct reaching r = {.copy = c, .reach = reach_begin(told)};

        r.reach.sight = c->unfinished == 0 ? sight : 0;
        for (int part = 0; part <= WANTED_FILES; part++)
                wanted_each(c->manifest, (enum wanted_part)part, WANTED_TRIED, lower_by_wanted, &r);
        manifest_content(c->manifest, CONTENT_LEFT, lower_by_content, &r);
        /* The replica has every published content, so clear its list of contents that it had lost. */
        if (r.reach.reach == told)
                manifest_content_drop(c->manifest, CONTENT_LACKED, INT64_MAX);
        copy_owe(c, &r.reach);
}

int copy_batch(struct copy *c, uint64_t told, uint64_t sight)
{
        struct round r = {.copy = c,
                          .piece = malloc(COPY_ROUND *
                                          /* This is 4 MiB, so avoid calloc() clearing it for every batch. */
                                          sizeof(*r.piece))};
        int error = r.piece ? 0 : -ENOMEM;

        c->done = c->unfinished = c->unchanged = 0;
        c->full = false;
        c->last[0] = '\0';
        c->last_is_left = false;
        c->why[0] = '\0';
        manifest_begin(c->manifest);
        wanted_begin(c->manifest);
        backlog_pass_begin(BACKLOG_COPY);
        error = error ? error : do_directories(&r, told);
        error = error ? error : round_files(&r, told);
        error = error ? error : do_deletions(&r, told);
        if (!error && !copy_stopped(c))
                move_settle(c, false);
        move_end(c);
        restore_times(c);
        if (!error && copy_stopped(c))
                error = -ECANCELED;
        if (!error) {
                backlog_pass_end(BACKLOG_COPY);
                weigh(c, told, sight);
        }
        int failed = manifest_commit(c->manifest);
        c->ahead |= failed != 0;
        if (r.piece)
                empty(&r);
        free(r.piece);
        if (c->done > COPY_ROUND)
                manifest_relax(c->manifest);
        return error ? error : failed;
}
