/* Decides during a scan which files need a snapshot, and handles the sidecar files of SQLite databases (M23,
 * M24). */
#include "resource/mirror/snapshot/scan.h"

#include "base/clock.h"
#include "base/text.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/scan/exclude.h"
#include "resource/mirror/mirror.h"
#include "resource/mirror/snapshot/snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define QUIET_MS   10000 /* time without a change after which a file is sent directly again */
#define SETTLED_MS 2000  /* time after which a write is assumed to have ended */
/* after a replica has failed to fetch a file, the file is sent through snapshots for this long */
#define MISSED_MS 600000

struct reading {
        struct look *look;
        const struct snapshot_target *target;
        char path[ITEM_PATH];
        bool is_sqlite;
        struct sqlitedb state; /* the file's state when the read began; holds no open descriptor */
        int error;             /* error from the attempt to take a snapshot, or 0 */
        struct item *item;
        int64_t *ctime;
};

static struct snapshot_source source_of(const struct sqlitedb *state)
{
        return (struct snapshot_source){.inode = state->file.st_ino,
                                        .size = (uint64_t)state->file.st_size,
                                        .ctime = item_time(&state->file.st_ctim),
                                        .log_inode = state->log_file.st_ino,
                                        .log_size = (uint64_t)state->log_file.st_size,
                                        .log_ctime = item_time(&state->log_file.st_ctim)};
}

static bool is_source(const struct snapshot_file *f, const struct sqlitedb *state)
{
        struct snapshot_source now = source_of(state);

        return memcmp(&now, &f->source, sizeof(now)) == 0;
}

static int64_t unchanged_ms(const struct sqlitedb *state)
{
        struct snapshot_source s = source_of(state);

        return (clock_now_ns(CLOCK_REALTIME) - (s.ctime > s.log_ctime ? s.ctime : s.log_ctime)) / 1000000;
}

/* Gets the state of any file, including the log if the file is a database. The state holds no open
 * descriptor. Returns 0 or a negative errno. */
static int examine(int dir_fd, const char *name, int fd, bool is_sqlite, struct sqlitedb *ret_state)
{
        *ret_state = (struct sqlitedb){.log = -1};
        if (!is_sqlite)
                return fstat(fd, &ret_state->file) == -1 ? -errno : 0;
        int error = sqlitedb_examine(dir_fd, name, fd, ret_state);
        sqlitedb_done(ret_state);
        return error;
}

static int open_file(int dir_fd, const char *name)
{
        return openat(dir_fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
}

static int examine_name(int dir_fd, const char *name, struct sqlitedb *ret_state)
{
        int fd = open_file(dir_fd, name);

        *ret_state = (struct sqlitedb){.log = -1};
        if (fd == -1)
                return -errno;
        int error = examine(dir_fd, name, fd, sqlitedb_is_database(dir_fd, name, fd), ret_state);
        close(fd);
        return error;
}

/* --- Taking a snapshot --- */

static enum content_read describe(struct reading *r, const struct snapshot *s, const struct sqlitedb *state)
{
        struct item *i = r->item;

        i->kind = ITEM_FILE;
        i->mode = state->file.st_mode & 07777;
        i->uid = state->file.st_uid;
        i->gid = state->file.st_gid;
        i->mtime = sqlitedb_mtime(state);
        i->size = s->size;
        memcpy(i->hash, s->hash, MIRROR_HASH);
        *r->ctime = 0;
        return CONTENT_READ;
}

static struct snapshot_file *add_entry(struct reading *r)
{
        struct snapshots *all = r->look->snapshots;
        struct snapshot_file *f = snapshots_find(all, r->path);

        if (!f && !snapshots_are_full(all))
                f = snapshots_add(all, r->path);
        if (f) {
                f->is_sqlite = r->is_sqlite;
                f->error = r->error;
                f->used_ms = mirror_now_ms();
        }
        return f;
}

static void publish(struct reading *r, struct snapshot_file *f, struct snapshot *s,
                    const struct sqlitedb *state)
{
        struct look *l = r->look;

        s->since_ms = l->awaited ? mirror_now_ms() : pending_since(&l->pending, r->path, l->after_ms);
        f->source = source_of(state);
        f->settled = unchanged_ms(state) > SETTLED_MS;
        snapshots_set(l->snapshots, f, s);
}

static int copy_and_hash(struct look *l, const struct snapshot_job *job, struct snapshot **copy,
                         struct sqlitedb *ret_state)
{
        int error = snapshot_copy(job, copy, ret_state);

        return error ? error : content_hash(l, (*copy)->fd, (*copy)->size, (*copy)->hash);
}

/* Takes a snapshot and describes it in `r->item`. Scans then skip the file for a multiple of the time that
 * this took. */
static bool take_snapshot(struct reading *r)
{
        struct look *l = r->look;
        const struct snapshot_target *t = r->target;
        struct snapshot_job job = {.tree = l->tree,
                                   .dir = t->dir_fd,
                                   .fd = t->fd,
                                   .name = t->name,
                                   .is_sqlite = r->is_sqlite,
                                   .stop = l->stop};
        struct snapshot_file *f = add_entry(r);
        int64_t began = clock_now_ns(CLOCK_MONOTONIC);
        struct sqlitedb state;

        if (!f) {
                r->error = -EMFILE;
                return false;
        }
        struct snapshot *s = snapshots_take_spare(f);
        f->error = r->error = copy_and_hash(l, &job, &s, &state);
        int64_t now = clock_now_ns(CLOCK_MONOTONIC);
        busy_took(l->busy, t->dir, t->name, now, (now - began) / 2);
        if (r->error == -EAGAIN) {
                f->spare = s;
        } else if (r->error) {
                snapshot_release(s);
        } else {
                publish(r, f, s, &state);
                describe(r, s, &state);
        }
        return r->error == 0;
}

static enum content_read give_up(struct reading *r)
{
        struct look *l = r->look;
        const struct snapshot_target *t = r->target;
        struct snapshot_file *f = add_entry(r);
        int64_t now = clock_now_ns(CLOCK_MONOTONIC);

        if (f)
                snapshots_set(l->snapshots, f, NULL);
        if (!busy_rests(l->busy, t->dir, t->name, now))
                busy_took(l->busy, t->dir, t->name, now, 0);
        return CONTENT_LATER;
}

/* Updates the snapshot table after the file was read directly, without a copy. With `borrow`, the open file
 * itself is registered as the snapshot. This suits a file that is updated by renaming new files over it: the
 * open inode keeps its content, so no copy is needed. */
static void note_direct(struct reading *r, bool borrow)
{
        struct snapshots *all = r->look->snapshots;
        struct snapshot_file *f = snapshots_find(all, r->path);

        if (!borrow) {
                if (f)
                        snapshots_remove(all, f);
                if (r->error && r->error != -EAGAIN)
                        (void)add_entry(r); /* The entry remembers the error for the operator. */
                return;
        }
        f = add_entry(r);
        int fd = f ? fcntl(r->target->fd, F_DUPFD_CLOEXEC, 0) : -1;
        struct snapshot *s = fd == -1 ? NULL : snapshot_new(fd);
        if (!s) {
                if (f)
                        snapshots_remove(all, f);
                return;
        }
        s->size = r->item->size;
        memcpy(s->hash, r->item->hash, MIRROR_HASH);
        publish(r, f, s, &r->state);
}

/* --- Deciding which files need a snapshot --- */

enum change { CHANGE_SLOW, CHANGE_IN_PLACE, CHANGE_REPLACED };

/* Determines whether a file changes too often for a direct transfer and, if so, whether it is overwritten in
 * place or replaced. Returns CHANGE_SLOW if the file can be sent directly. That includes a file that only
 * grows, because it can always be sent up to its published size. */
static enum change classify(struct reading *r)
{
        struct look *l = r->look;
        const struct snapshot_target *t = r->target;
        enum change change = CHANGE_IN_PLACE;
        struct row old;

        if ((!snapshots_find(l->snapshots, r->path) &&
             snapshots_missed_ago(l->snapshots, r->path) > MISSED_MS) ||
            unchanged_ms(&r->state) > QUIET_MS)
                return CHANGE_SLOW;
        if (!manifest_get(l->manifest, t->dir, t->name, &old))
                return change;
        if (old.is.kind != ITEM_FILE || old.inode != t->seen) {
                change = CHANGE_REPLACED;
        } else if (!r->is_sqlite && old.is.size > 0 && old.is.size < (uint64_t)r->state.file.st_size &&
                   content_begins(l, t->dir_fd, t->name, &old.is)) {
                snapshots_forget_miss(l->snapshots, r->path);
                change = CHANGE_SLOW;
        }
        row_done(&old);
        return change;
}

static bool is_unchanged(const struct reading *r)
{
        struct stat now;

        return fstat(r->target->fd, &now) == 0 &&
               item_time(&now.st_ctim) == item_time(&r->state.file.st_ctim);
}

/* Reads an ordinary file, or a database that was consistent without a log when the read began. */
static enum content_read read_file(struct reading *r)
{
        const struct snapshot_target *t = r->target;
        enum change change = classify(r);

        if (change == CHANGE_IN_PLACE && take_snapshot(r))
                return CONTENT_READ;
        enum content_read result = content_in_place(r->look, t->fd, t->dir, t->name, t->seen,
                                                    r->state.file.st_size, r->item, r->ctime);
        bool torn = result == CONTENT_READ && r->is_sqlite && !is_unchanged(r);
        if (result == CONTENT_READ && !torn) {
                note_direct(r, change == CHANGE_REPLACED);
                return result;
        }
        if (!torn && (result != CONTENT_LATER ||
                      !busy_rests(r->look->busy, t->dir, t->name, clock_now_ns(CLOCK_MONOTONIC))))
                return result;
        return !r->error && take_snapshot(r) ? CONTENT_READ : give_up(r);
}

static enum content_read read_database(struct reading *r, const struct snapshot_file *f)
{
        const struct snapshot_target *t = r->target;
        const struct sqlitedb *db = &r->state;
        struct busy *busy = r->look->busy;
        int64_t now = clock_now_ns(CLOCK_MONOTONIC);

        if (db->kind == SQLITEDB_NO_LOG && !db->committing) {
                if (!sqlitedb_is_truncated(t->fd) || !content_is_written(t->fd))
                        return read_file(r);
                if (!is_unchanged(r))
                        return CONTENT_LATER; /* A commit has begun in the meantime. */
                r->error = -ENODATA;
                return busy_note(busy, t->dir, t->name, now, (uint64_t)db->file.st_size) ? give_up(r)
                                                                                         : CONTENT_PARTIAL;
        }
        if (f && f->current && f->settled && !f->stuck && is_source(f, db))
                return describe(r, f->current, db);
        if (!f && db->kind != SQLITEDB_WAL && !busy_note(busy, t->dir, t->name, now, 0))
                return CONTENT_LATER; /* Most commits end soon, and the file can then be sent directly. */
        return take_snapshot(r) ? CONTENT_READ : give_up(r);
}

/* --- Sidecar files --- */

/* Returns true if the file came from a primary. Sidecar files that a primary of an earlier release has sent
 * are treated as ordinary files. */
static bool is_received(struct look *l, const char *dir, const char *name)
{
        struct row r;

        if (!manifest_get(l->manifest, dir, name, &r))
                return false;
        bool received = r.is.kind != ITEM_GONE && r.stamp.line != 0;
        row_done(&r);
        return received;
}

/* Merges the log into a database on a former primary. The result is one file, which either equals the
 * published one or is quarantined. */
static bool recover(struct look *l, int dir_fd, const char *dir, const char *database)
{
        char name[ITEM_NAME], same[ITEM_NAME];
        bool found = false;

        for (size_t i = 0; i < SQLITEDB_SIDECARS && sqlitedb_sidecar_name(database, i, name); i++) {
                enum sqlitedb_sidecar type = sqlitedb_classify(dir_fd, name, same);
                if (type != SQLITEDB_UNRELATED && is_received(l, dir, name))
                        return false;
                found |= type == SQLITEDB_SIDECAR;
        }
        return found && sqlitedb_recover(dir_fd, database);
}

static void list_sidecar(const char *dir, const char *name, enum sqlitedb_sidecar type, const char *database)
{
        if (type == SQLITEDB_SIDECAR || type == SQLITEDB_CLEARED)
                backlog_set(BACKLOG_SIDECARS, dir, name, BACKLOG_SKIPPED,
                            "belongs to the SQLite database %s, which is replicated as one file", database);
        else
                backlog_clear(BACKLOG_SIDECARS, dir, name);
}

bool snapshot_absorbs(struct look *l, int dir_fd, const char *dir, const char *name,
                      char ret_database[static ITEM_NAME])
{
        enum sqlitedb_sidecar type = sqlitedb_classify(dir_fd, name, ret_database);
        struct sqlitedb state;
        struct row r;

        if (type != SQLITEDB_UNRELATED && exclude_has(l->exclude, dir, ret_database, false))
                return true; /* Sidecar files are excluded together with their database. */
        if (l->line)
                list_sidecar(dir, name, type, ret_database);
        if (type == SQLITEDB_UNRELATED)
                return false;
        if (!l->line) /* A cleared journal cannot be identified with certainty, so it stays in place. */
                return type == SQLITEDB_CLEARED ? !is_received(l, dir, name)
                                                : recover(l, dir_fd, dir, ret_database);
        if (!manifest_get(l->manifest, dir, ret_database, &r))
                return true;
        /* A commit to the WAL does not change the database file, so force the scan to read it. */
        if (r.is.kind == ITEM_FILE && r.ctime != 0 &&
            (examine_name(dir_fd, ret_database, &state) < 0 || state.kind == SQLITEDB_WAL))
                manifest_found(l->manifest, dir, ret_database, r.inode, 0);
        row_done(&r);
        return true;
}

/* --- Functions for the scan --- */

enum content_read snapshot_read(struct look *l, const struct snapshot_target *t, struct item *ret_item,
                                int64_t *ret_ctime)
{
        struct reading r = {.look = l,
                            .target = t,
                            .is_sqlite = sqlitedb_is_database(t->dir_fd, t->name, t->fd),
                            .item = ret_item,
                            .ctime = ret_ctime};
        char database[ITEM_NAME];
        struct stat st;

        if (!l->line && r.is_sqlite)
                (void)recover(l, t->dir_fd, t->dir, t->name);
        if (!l->snapshots || !item_path(t->dir, t->name, r.path))
                return content_in_place(l, t->fd, t->dir, t->name, t->seen, -1, ret_item, ret_ctime);
        const struct snapshot_file *f = snapshots_find(l->snapshots, r.path);
        if (f && f->stuck && busy_rests(l->busy, t->dir, t->name, clock_now_ns(CLOCK_MONOTONIC)))
                return CONTENT_LATER;
        if (tree_stat(l->tree, t->fd, "", &st) == -1)
                return CONTENT_ERROR;
        if (st.st_ino != t->seen)
                return CONTENT_LATER; /* Another file has taken the name (M5). */
        int error = examine(t->dir_fd, t->name, t->fd, r.is_sqlite, &r.state);
        if (error) {
                errno = -error;
                return CONTENT_ERROR;
        }
        enum content_read result = r.is_sqlite ? read_database(&r, f) : read_file(&r);
        /* If the file has become an SQLite journal or WAL during the read, treat it as gone. Published as an
         * ordinary file, it would corrupt the database on a replica. */
        return result == CONTENT_READ && sqlitedb_classify(t->dir_fd, t->name, database) != SQLITEDB_UNRELATED
                       ? CONTENT_GONE
                       : result;
}

void snapshot_confirm(struct look *l, const char *dir, const char *name, const struct item *is)
{
        char path[ITEM_PATH];
        struct snapshot_file *f =
                l->snapshots && item_path(dir, name, path) ? snapshots_find(l->snapshots, path) : NULL;

        if (f && (f->stuck || (f->current && memcmp(f->current->hash, is->hash, MIRROR_HASH) != 0)))
                snapshots_remove(l->snapshots, f);
}

bool snapshot_has_changed(struct look *l, int dir_fd, const char *dir, const char *name, bool by_stat)
{
        char path[ITEM_PATH];
        struct sqlitedb state;

        if (!l->snapshots || !item_path(dir, name, path))
                return by_stat;
        const struct snapshot_file *f = snapshots_find(l->snapshots, path);
        bool has_snapshot = f && f->current;
        if ((f && f->stuck) || (!has_snapshot && by_stat) || examine_name(dir_fd, name, &state) < 0)
                return true;
        return has_snapshot ? !is_source(f, &state) : state.kind == SQLITEDB_WAL;
}

bool snapshot_is_intact(struct look *l, int dir_fd, const struct row *r)
{
        int fd = dir_fd >= 0 && r->is.kind == ITEM_FILE ? open_file(dir_fd, r->name) : -1;
        struct snapshot_job job = {
                .tree = l->tree, .dir = dir_fd, .fd = fd, .name = r->name, .is_sqlite = true};
        struct snapshot *s = NULL;
        struct sqlitedb state;

        if (fd == -1)
                return false;
        bool intact =
                sqlitedb_is_database(dir_fd, r->name, fd) &&
                examine(dir_fd, r->name, fd, true, &state) == 0 && state.kind != SQLITEDB_NO_LOG &&
                (sqlitedb_mtime(&state) > r->is.mtime ||
                 (copy_and_hash(l, &job, &s, &state) == 0 && memcmp(s->hash, r->is.hash, MIRROR_HASH) == 0));
        snapshot_release(s);
        close(fd);
        return intact;
}

static void sweep_file(void *user, struct snapshot_file *f)
{
        struct look *l = user;
        char dir[ITEM_PATH];
        struct sqlitedb state = {0};

        if (mirror_now_ms() - f->used_ms < QUIET_MS)
                return;
        f->used_ms = mirror_now_ms();
        const char *name = item_split(f->path, dir);
        int dir_fd = tree_directory(l->tree, dir);
        int error = dir_fd < 0 ? dir_fd : examine_name(dir_fd, name, &state);
        if (dir_fd >= 0)
                close(dir_fd);
        bool gone = error == -ENOENT || error == -ENOTDIR || error == -ELOOP ||
                    (!error && !S_ISREG(state.file.st_mode));
        bool same = !error && f->current && !f->stuck && is_source(f, &state);
        if (same)
                snapshot_release(snapshots_take_spare(f));
        if (same && state.kind != SQLITEDB_NO_LOG)
                /* Keep the snapshot: the database has a log, so only the snapshot has the published
                 * content. */
                return;
        marks_add_name(&l->again, dir, name);
        if (gone || same || (!f->current && !f->stuck))
                snapshots_remove(l->snapshots, f);
}

void snapshot_sweep(struct look *l)
{
        snapshots_each(l->snapshots, sweep_file, l);
}

static void mark_file(void *user, struct snapshot_file *f)
{
        struct look *l = user;
        char dir[ITEM_PATH];
        const char *name = item_split(f->path, dir);

        marks_add_name(&l->again, dir, name);
}

void snapshot_forget_all(struct look *l)
{
        snapshots_each(l->snapshots, mark_file, l);
        snapshots_clear(l->snapshots);
        busy_wake(l->busy);
}
