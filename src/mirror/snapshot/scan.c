/* Decides during a scan which files need a snapshot, and handles the sidecar files of SQLite databases
 * (mirror rules M23, M24). */
#include "mirror/snapshot/scan.h"

#include "base/cleanup.h"
#include "base/clock.h"
#include "mirror/backlog.h"
#include "mirror/mirror.h"
#include "mirror/primary/upload.h"
#include "mirror/scan/exclude.h"
#include "mirror/snapshot/snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

/* a file that has not changed for this long is sent without a snapshot again */
#define SNAPSHOT_IDLE_EXPIRY_MS 10000
#define WRITE_SETTLE_MS         2000 /* time after which a write is assumed to have ended */
/* after a replica has failed to fetch a file, the file is sent through snapshots for this long */
#define FETCH_FAILURE_EXPIRY_MS 600000

struct read_context {
        struct scan *scan;
        struct scan_target *target;
        char path[ITEM_PATH_SIZE];
        bool is_sqlite;
        bool track_pages;
        struct sqlitedb state; /* the file's state when the read began; holds no open descriptor */
        int error;             /* error from the attempt to take a snapshot, or 0 */
};

static struct snapshot_source make_snapshot_source(const struct sqlitedb *state)
{
        return (struct snapshot_source){.inode = state->file.st_ino,
                                        .size = (uint64_t)state->file.st_size,
                                        .ctime = item_timespec_ns(&state->file.st_ctim),
                                        .log_inode = state->log_file.st_ino,
                                        .log_size = (uint64_t)state->log_file.st_size,
                                        .log_ctime = item_timespec_ns(&state->log_file.st_ctim)};
}

static bool is_source_unchanged(const struct snapshot_file *f, const struct sqlitedb *state)
{
        struct snapshot_source now = make_snapshot_source(state);

        return memcmp(&now, &f->source, sizeof(now)) == 0;
}

static int64_t ms_since_last_change(const struct sqlitedb *state)
{
        struct snapshot_source s = make_snapshot_source(state);

        return (clock_now_ns(CLOCK_REALTIME) - (s.ctime > s.log_ctime ? s.ctime : s.log_ctime)) / 1000000;
}

/* Gets the state of any file, including the log if the file is a database. The state holds no open
 * descriptor. Returns 0 or a negative errno. */
static int read_file_state(int dir_fd, const char *name, int fd, bool is_sqlite, struct sqlitedb *ret_state)
{
        *ret_state = (struct sqlitedb){.log_fd = -1};
        if (!is_sqlite)
                return fstat(fd, &ret_state->file) == -1 ? -errno : 0;
        int error = sqlitedb_read_state(dir_fd, name, fd, ret_state);
        cleanup_close(&ret_state->log_fd);
        return error;
}

static int read_file_state_by_name(int dir_fd, const char *name, struct sqlitedb *ret_state)
{
        auto_close int fd = tree_open_entry(dir_fd, name);

        *ret_state = (struct sqlitedb){.log_fd = -1};
        if (fd < 0)
                return fd;
        return read_file_state(dir_fd, name, fd, sqlitedb_is_database(dir_fd, name, fd), ret_state);
}

/* --- Taking a snapshot --- */

static enum content_result fill_item_from_snapshot(struct read_context *r, const struct snapshot *s,
                                                   const struct sqlitedb *state)
{
        struct item *i = r->target->item;

        i->type = ITEM_FILE;
        i->mode = state->file.st_mode & 07777;
        i->uid = state->file.st_uid;
        i->gid = state->file.st_gid;
        i->mtime = sqlitedb_mtime(state);
        i->size = s->size;
        memcpy(i->hash, s->hash, MIRROR_HASH_SIZE);
        r->target->ctime = 0;
        return CONTENT_OK;
}

static struct snapshot_file *find_or_add_snapshot_entry(struct read_context *r)
{
        struct snapshot_file *f = snapshots_add(r->scan->snapshots, r->path);

        if (f) {
                f->is_sqlite = r->is_sqlite;
                f->error = r->error;
                f->used_ms = mirror_now_ms();
        }
        return f;
}

static void publish_snapshot(struct read_context *r, struct snapshot_file *f, struct snapshot *s,
                             const struct sqlitedb *state)
{
        struct scan *l = r->scan;

        s->since_ms = l->has_waiters
                              ? mirror_now_ms()
                              : busy_files_get_change_time(l->busy_files, r->path, l->changes_since_ms);
        f->source = make_snapshot_source(state);
        f->stable = ms_since_last_change(state) > WRITE_SETTLE_MS;
        snapshots_set_current(l->snapshots, f, s);
}

static int copy_and_hash(struct scan *l, const struct snapshot_job *job, struct snapshot **copy,
                         struct sqlitedb *ret_state)
{
        int error = snapshot_copy(job, copy, ret_state);

        return error || job->pages ? error : content_hash(l, (*copy)->fd, (*copy)->size, (*copy)->hash);
}

/* Takes a snapshot and describes it in the target's item. To limit the load, scans then skip the file for a
 * cooldown that is proportional to the duration of the copy. */
static bool take_snapshot(struct read_context *r)
{
        struct scan *l = r->scan;
        struct scan_target *t = r->target;
        struct snapshot_job job = {.tree = l->tree,
                                   .dir = t->dir_fd,
                                   .fd = t->fd,
                                   .name = t->name,
                                   .is_sqlite = r->is_sqlite,
                                   .stop = l->stop};
        struct snapshot_file *f = find_or_add_snapshot_entry(r);
        int64_t began = clock_now_ns(CLOCK_MONOTONIC);
        struct sqlitedb state;

        if (!f) {
                r->error = -EMFILE;
                return false;
        }
        if (r->track_pages && !f->pages)
                f->pages = page_tracker_new(&job, l->hash);
        job.pages = f->pages;
        job.current = f->current;
        struct snapshot *s = snapshots_take_spare(f);
        bool is_setup = f->pages && !s; /* The next snapshots will not take as long. */
        f->error = r->error = copy_and_hash(l, &job, &s, &state);
        int64_t now = clock_now_ns(CLOCK_MONOTONIC);
        busy_files_start_cooldown(l->busy_files, t->dir, t->name, now, is_setup ? 0 : (now - began) / 2);
        if (r->error == -EAGAIN) {
                f->spare = s;
        } else if (r->error) {
                snapshot_release(s);
                page_tracker_end(&f->pages);
        } else {
                publish_snapshot(r, f, s, &state);
                fill_item_from_snapshot(r, s, &state);
        }
        return r->error == 0;
}

static enum content_result handle_snapshot_failure(struct read_context *r)
{
        struct scan *l = r->scan;
        struct scan_target *t = r->target;
        struct snapshot_file *f = find_or_add_snapshot_entry(r);
        int64_t now = clock_now_ns(CLOCK_MONOTONIC);

        if (f)
                snapshots_set_current(l->snapshots, f, nullptr);
        if (!busy_files_in_cooldown(l->busy_files, t->dir, t->name, now))
                busy_files_start_cooldown(l->busy_files, t->dir, t->name, now, 0);
        return CONTENT_DEFERRED;
}

/* Updates the snapshot table after the file was read directly, without a copy. With `borrow`, the open file
 * itself is registered as the snapshot. This suits a file that is updated by renaming new files over it: the
 * open inode keeps its content, so no copy is needed. */
static void record_direct_read(struct read_context *r, bool borrow)
{
        struct snapshot_table *all = r->scan->snapshots;
        struct snapshot_file *f = borrow ? find_or_add_snapshot_entry(r) : snapshots_find(all, r->path);
        int fd = borrow && f ? fcntl(r->target->fd, F_DUPFD_CLOEXEC, 0) : -1;
        struct snapshot *s = fd == -1 ? nullptr : snapshot_new(fd);

        if (!s) {
                if (f)
                        snapshots_remove(all, f);
                if (r->error && r->error != -EAGAIN) /* An entry remembers the error for the operator. */
                        (void)find_or_add_snapshot_entry(r);
                return;
        }
        s->size = r->target->item->size;
        memcpy(s->hash, r->target->item->hash, MIRROR_HASH_SIZE);
        publish_snapshot(r, f, s, &r->state);
}

/* --- Deciding which files need a snapshot --- */

enum change_pattern { CHANGE_SLOW, CHANGE_IN_PLACE, CHANGE_REPLACED };

/* Determines whether a file changes too often for a direct transfer and, if so, whether it is overwritten in
 * place or replaced. Returns CHANGE_SLOW if the file can be sent directly. That includes a file that only
 * grows, because it can always be sent up to the size recorded in the manifest. */
static enum change_pattern classify_change_pattern(struct read_context *r)
{
        struct scan *l = r->scan;
        struct scan_target *t = r->target;
        auto_row struct manifest_row old = {0};

        if ((!snapshots_find(l->snapshots, r->path) &&
             snapshots_fetch_failure_age(l->snapshots, r->path) > FETCH_FAILURE_EXPIRY_MS) ||
            ms_since_last_change(&r->state) > SNAPSHOT_IDLE_EXPIRY_MS ||
            upload_is_being_filled(l, t->fd, t->dir, t->name, &t->st))
                return CHANGE_SLOW;
        if (!manifest_get(l->manifest, t->dir, t->name, &old))
                return CHANGE_IN_PLACE;
        if (old.item.type != ITEM_FILE || old.inode != t->st.st_ino)
                return CHANGE_REPLACED;
        if (r->is_sqlite || old.item.size == 0 || old.item.size >= (uint64_t)r->state.file.st_size ||
            !content_starts_with(l, t->dir_fd, t->name, &old.item))
                return CHANGE_IN_PLACE;
        snapshots_clear_fetch_failure(l->snapshots, r->path);
        return CHANGE_SLOW;
}

/* Reads an ordinary file, or an SQLite database that had no journal or WAL to apply when the read began. */
static enum content_result read_file(struct read_context *r)
{
        struct scan_target *t = r->target;
        enum change_pattern change = classify_change_pattern(r);

        if (change == CHANGE_IN_PLACE && take_snapshot(r))
                return CONTENT_OK;
        enum content_result result = content_read_without_snapshot(r->scan, t, r->state.file.st_size);
        bool torn = result == CONTENT_OK && r->is_sqlite && !sqlitedb_is_current(&r->state, t->fd);
        if (result == CONTENT_OK && !torn) {
                record_direct_read(r, change == CHANGE_REPLACED);
                return result;
        }
        if (!torn &&
            (result != CONTENT_DEFERRED ||
             !busy_files_in_cooldown(r->scan->busy_files, t->dir, t->name, clock_now_ns(CLOCK_MONOTONIC))))
                return result;
        return !r->error && take_snapshot(r) ? CONTENT_OK : handle_snapshot_failure(r);
}

/* Returns true if a large database has just had a commit, so that more can be expected (mirror rule M41). */
static bool should_track_pages(const struct read_context *r)
{
        struct scan_target *t = r->target;
        auto_row struct manifest_row old = {0};

        if (clock_now_ns(CLOCK_REALTIME) - sqlitedb_mtime(&r->state) > SNAPSHOT_IDLE_EXPIRY_MS * 1000000LL ||
            !page_tracker_is_possible(t->fd, (uint64_t)r->state.file.st_size))
                return false;
        if (r->state.log_type != SQLITEDB_NO_LOG)
                return true;
        return manifest_get(r->scan->manifest, t->dir, t->name, &old) && old.inode == t->st.st_ino &&
               old.item.mtime != sqlitedb_mtime(&r->state);
}

static enum content_result read_database(struct read_context *r, const struct snapshot_file *f)
{
        struct scan_target *t = r->target;
        const struct sqlitedb *db = &r->state;
        struct busy_files *busy = r->scan->busy_files;
        int64_t now = clock_now_ns(CLOCK_MONOTONIC);
        bool is_complete = db->log_type == SQLITEDB_NO_LOG && !db->committing;

        if (is_complete && sqlitedb_is_truncated(t->fd) && content_has_writer(t->fd)) {
                if (!sqlitedb_is_current(&r->state, t->fd))
                        return CONTENT_DEFERRED; /* A commit has begun in the meantime. */
                r->error = -ENODATA;
                return busy_files_record_deferral(busy, t->dir, t->name, now, (uint64_t)db->file.st_size)
                               ? handle_snapshot_failure(r)
                               : CONTENT_STILL_BEING_WRITTEN;
        }
        if (f && f->current && f->stable && !f->read_failed && is_source_unchanged(f, db))
                return fill_item_from_snapshot(r, f->current, db);
        r->track_pages = (f && f->pages) || should_track_pages(r);
        if (r->track_pages && take_snapshot(r))
                return CONTENT_OK;
        if (r->error == -EAGAIN)
                return handle_snapshot_failure(r);
        r->track_pages = false;
        r->error = 0;
        if (is_complete)
                return read_file(r);
        if (!f && db->log_type != SQLITEDB_WAL && !busy_files_record_deferral(busy, t->dir, t->name, now, 0))
                return CONTENT_DEFERRED; /* Most commits end soon, and the file can then be sent directly. */
        return take_snapshot(r) ? CONTENT_OK : handle_snapshot_failure(r);
}

/* --- Sidecar files --- */

/* Returns true if this file was replicated from a primary. Older releases of haven replicated SQLite's
 * journal and WAL files. Those that arrived in this way are treated as ordinary files. */
static bool is_from_primary(struct scan *l, const char *dir, const char *name)
{
        auto_row struct manifest_row r = {0};

        return manifest_get(l->manifest, dir, name, &r) && r.item.type != ITEM_DELETED &&
               r.stamp.timeline != 0;
}

/* On a former primary, merges a leftover journal or WAL into its SQLite database. The resulting single file
 * either equals the current primary's version or is quarantined later. */
static bool recover_database(struct scan *l, int dir_fd, const char *dir, const char *database)
{
        char name[ITEM_NAME_SIZE], same[ITEM_NAME_SIZE];
        bool found = false;

        for (size_t i = 0; i < SQLITEDB_SIDECAR_COUNT && sqlitedb_sidecar_name(database, i, name); i++) {
                enum sqlitedb_sidecar_type type = sqlitedb_classify_sidecar(dir_fd, name, same);
                if (type != SQLITEDB_UNRELATED && is_from_primary(l, dir, name))
                        return false;
                found |= type == SQLITEDB_SIDECAR;
        }
        return found && sqlitedb_recover(dir_fd, database);
}

static void update_sidecar_backlog(const char *dir, const char *name, enum sqlitedb_sidecar_type type,
                                   const char *database)
{
        if (type == SQLITEDB_SIDECAR || type == SQLITEDB_CLEARED_JOURNAL)
                backlog_set(BACKLOG_SQLITE_SIDECARS, dir, name, BACKLOG_SKIPPED,
                            "belongs to the SQLite database %s, which is replicated as one file", database);
        else
                backlog_clear(BACKLOG_SQLITE_SIDECARS, dir, name);
}

bool snapshot_handle_sqlite_sidecar(struct scan *l, int dir_fd, const char *dir, const char *name,
                                    char ret_database[static ITEM_NAME_SIZE])
{
        enum sqlitedb_sidecar_type type = sqlitedb_classify_sidecar(dir_fd, name, ret_database);
        struct sqlitedb state;
        auto_row struct manifest_row r = {0};

        if (type != SQLITEDB_UNRELATED && exclude_matches(l->exclude, dir, ret_database, false))
                return true; /* Sidecar files are excluded together with their database. */
        if (l->timeline)
                update_sidecar_backlog(dir, name, type, ret_database);
        if (type == SQLITEDB_UNRELATED)
                return false;
        /* A journal with a zeroed header could also be an unrelated file, so it is not removed. */
        if (!l->timeline)
                return type == SQLITEDB_CLEARED_JOURNAL ? !is_from_primary(l, dir, name)
                                                        : recover_database(l, dir_fd, dir, ret_database);
        if (!manifest_get(l->manifest, dir, ret_database, &r))
                return true;
        /* A commit to the WAL does not change the database file, so force the scan to read it. */
        if (r.item.type == ITEM_FILE && r.ctime != 0 &&
            (read_file_state_by_name(dir_fd, ret_database, &state) < 0 || state.log_type == SQLITEDB_WAL))
                manifest_update_inode(l->manifest, dir, ret_database, r.inode, 0);
        return true;
}

/* --- Functions for the scan --- */

enum content_result snapshot_read_file_or_copy(struct scan *l, struct scan_target *t)
{
        struct read_context r = {
                .scan = l, .target = t, .is_sqlite = sqlitedb_is_database(t->dir_fd, t->name, t->fd)};
        char database[ITEM_NAME_SIZE];
        struct stat st;

        if (!l->timeline && r.is_sqlite)
                (void)recover_database(l, t->dir_fd, t->dir, t->name);
        if (!l->snapshots || !item_path_join(t->dir, t->name, r.path))
                return content_read_without_snapshot(l, t, -1);
        struct snapshot_file *f = snapshots_find(l->snapshots, r.path);
        if (f && f->pages && !(r.is_sqlite && page_tracker_matches(f->pages, t->dir_fd, t->fd)))
                page_tracker_end(&f->pages);
        if (f && f->read_failed &&
            busy_files_in_cooldown(l->busy_files, t->dir, t->name, clock_now_ns(CLOCK_MONOTONIC)))
                return CONTENT_DEFERRED;
        if (tree_stat(l->tree, t->fd, "", &st) == -1)
                return CONTENT_ERROR;
        if (st.st_ino != t->st.st_ino)
                return CONTENT_DEFERRED; /* Another file has taken the name (mirror rule M5). */
        int error = read_file_state(t->dir_fd, t->name, t->fd, r.is_sqlite, &r.state);
        if (error) {
                errno = -error;
                return CONTENT_ERROR;
        }
        enum content_result result = r.is_sqlite ? read_database(&r, f) : read_file(&r);
        /* If the file has become an SQLite journal or WAL during the read, treat it as gone. If it were
         * replicated as an ordinary file, it would corrupt the database on a replica. */
        return result == CONTENT_OK &&
                               sqlitedb_classify_sidecar(t->dir_fd, t->name, database) != SQLITEDB_UNRELATED
                       ? CONTENT_GONE
                       : result;
}

void snapshot_drop_if_stale(struct scan *l, const char *dir, const char *name, const struct item *is)
{
        char path[ITEM_PATH_SIZE];
        struct snapshot_file *f = l->snapshots && item_path_join(dir, name, path)
                                          ? snapshots_find(l->snapshots, path)
                                          : nullptr;

        if (f &&
            (f->read_failed || (f->current && memcmp(f->current->hash, is->hash, MIRROR_HASH_SIZE) != 0)))
                snapshots_remove(l->snapshots, f);
}

bool snapshot_source_has_changed(struct scan *l, int dir_fd, const char *dir, const char *name, bool by_stat)
{
        char path[ITEM_PATH_SIZE];
        struct sqlitedb state;

        if (!l->snapshots || !item_path_join(dir, name, path))
                return by_stat;
        const struct snapshot_file *f = snapshots_find(l->snapshots, path);
        bool has_snapshot = f && f->current;
        if ((f && f->read_failed) || (!has_snapshot && by_stat) ||
            read_file_state_by_name(dir_fd, name, &state) < 0)
                return true;
        return has_snapshot ? !is_source_unchanged(f, &state) : state.log_type == SQLITEDB_WAL;
}

bool snapshot_is_database_intact(struct scan *l, int dir_fd, const struct manifest_row *r)
{
        auto_close int fd = r->item.type == ITEM_FILE ? tree_open_entry(dir_fd, r->name) : -1;
        struct snapshot_job job = {
                .tree = l->tree, .dir = dir_fd, .fd = fd, .name = r->name, .is_sqlite = true};
        struct snapshot *s = nullptr;
        struct sqlitedb state;

        bool intact = fd >= 0 && sqlitedb_is_database(dir_fd, r->name, fd) &&
                      read_file_state(dir_fd, r->name, fd, true, &state) == 0 &&
                      state.log_type != SQLITEDB_NO_LOG &&
                      (sqlitedb_mtime(&state) > r->item.mtime ||
                       (copy_and_hash(l, &job, &s, &state) == 0 &&
                        memcmp(s->hash, r->item.hash, MIRROR_HASH_SIZE) == 0));
        snapshot_release(s);
        return intact;
}

static void free_snapshot_if_unneeded(void *user, struct snapshot_file *f)
{
        struct scan *l = user;
        char dir[ITEM_PATH_SIZE];
        struct sqlitedb state = {0};

        if (f->pages)
                page_tracker_read_events(f->pages);
        if (mirror_now_ms() - f->used_ms < SNAPSHOT_IDLE_EXPIRY_MS)
                return;
        f->used_ms = mirror_now_ms();
        const char *name = item_path_split(f->path, dir);
        auto_close int dir_fd = tree_open_directory(l->tree, dir);
        int error = read_file_state_by_name(dir_fd, name, &state);
        bool gone = error == -ENOENT || error == -ENOTDIR || error == -ELOOP ||
                    (!error && !S_ISREG(state.file.st_mode));
        bool same = !error && f->current && !f->read_failed && is_source_unchanged(f, &state);
        if (same && f->pages && ms_since_last_change(&state) < PAGE_COMPARISON_INTERVAL_MS)
                return;
        if (same && f->pages) { /* The next scan reads all pages. */
                page_tracker_end(&f->pages);
                same = f->stable = false;
        }
        if (same)
                snapshot_release(snapshots_take_spare(f));
        if (same && state.log_type != SQLITEDB_NO_LOG)
                /* Keep the snapshot. The content offered to the replicas is the database with its journal or
                 * WAL applied, and only the snapshot has that content. */
                return;
        path_set_add_name(&l->rescan_paths, dir, name);
        if (gone || same || (!f->current && !f->read_failed))
                snapshots_remove(l->snapshots, f);
}

void snapshot_free_unneeded(struct scan *l)
{
        snapshots_for_each(l->snapshots, free_snapshot_if_unneeded, l);
}

static void discard_snapshot(void *user, struct snapshot_file *f)
{
        struct scan *l = user;
        char dir[ITEM_PATH_SIZE];
        const char *name = item_path_split(f->path, dir);

        path_set_add_name(&l->rescan_paths, dir, name);
        snapshots_remove(l->snapshots, f);
}

void snapshot_discard_all(struct scan *l)
{
        snapshots_for_each(l->snapshots, discard_snapshot, l);
        busy_files_end_cooldowns(l->busy_files);
}
