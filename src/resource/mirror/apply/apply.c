/* Applies one batch of changes on a replica: first directories, then files, then deletions (mirror rule M15).
 * Also computes the position that the batch reaches (mirror rule M17). */
#include "resource/mirror/apply/apply.h"

#include "base/text.h"
#include "resource/mirror/apply/rename.h"
#include "resource/mirror/apply/round.h"
#include "resource/mirror/backlog.h"
#include "resource/mirror/fs/attributes.h"
#include "resource/mirror/scan/detect.h"
#include "resource/mirror/trash/deletions.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A round (the portion of a batch that is applied at once) ends when its files reach this total size, or at
 * ROUND_FILES_MAX files. */
#define ROUND_BYTES_MAX (64U << 20)

bool apply_is_stop_requested(const struct applier *c)
{
        return c && c->stop && atomic_load(c->stop);
}

/* --- Recovery and timeline changes --- */

/* Calls `visit` for each file in one subdirectory of the work area. */
static void for_each_work_file(struct applier *c, enum work_dir part,
                               void (*visit)(struct applier *c, const char *name))
{
        int own = openat(c->tree->work_fd[part], ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        DIR *d = own == -1 ? NULL : fdopendir(own);

        for (struct dirent *e; d && (e = readdir(d));)
                if (e->d_name[0] != '.')
                        visit(c, e->d_name);
        if (d)
                closedir(d);
        else if (own != -1)
                close(own);
}

static void discard_staged_file(struct applier *c, const char *name)
{
        in_place_recover_append(c, name);
        if (unlinkat(c->tree->work_fd[WORK_DIR_STAGING], name, 0) == -1)
                unlinkat(c->tree->work_fd[WORK_DIR_STAGING], name, AT_REMOVEDIR);
}

static void quarantine_leftover_swap_file(struct applier *c, const char *name)
{
        apply_quarantine_file(c, WORK_DIR_SWAP, name, name);
}

/* Quarantines a replaced file that is left in WORK_DIR_HELD. The manifest has no record of the file, so its
 * original path is unknown. */
static void quarantine_held_file(struct applier *c, const char *name)
{
        apply_quarantine_file(c, WORK_DIR_HELD, name, name);
}

void apply_recover_work_area(struct applier *c)
{
        patch_recover(c->tree);
        for_each_work_file(c, WORK_DIR_STAGING, discard_staged_file);
        for_each_work_file(c, WORK_DIR_SWAP, quarantine_leftover_swap_file);
}

void apply_quarantine_held_files(struct applier *c)
{
        char file[WORK_NAME_SIZE];
        struct held_file h;

        manifest_begin(c->manifest);
        rename_finish_pending(c, true);
        while (manifest_find_expired_held_file(c->manifest, INT64_MAX, &h)) {
                apply_quarantine_file(c, WORK_DIR_HELD, apply_work_file_name(h.work_number, file), h.path);
                manifest_remove_held_file(c->manifest, h.work_number);
        }
        (void)manifest_commit(c->manifest);
        for_each_work_file(c, WORK_DIR_HELD, quarantine_held_file);
}

void apply_switch_timeline(struct applier *c, bool again, bool on)
{
        struct timelines theirs = c->primary_history;

        if (!again && !on)
                apply_quarantine_held_files(c);
        timelines_set_version(&theirs, (struct version_stamp){.timeline = c->timeline, .version = INT64_MAX});
        manifest_begin(c->manifest);
        /* The primary has only restarted, so the replaced files that are kept in case of a rename need not be
         * quarantined. Keep them until the end of the primary's first scan in the new timeline, because that
         * scan finds any file that was being renamed. */
        if (on) {
                manifest_keep_held_files_until(c->manifest, c->base_version);
                manifest_move_skipped_to_timeline(c->manifest, manifest_get_number(c->manifest, "seen"),
                                                  c->timeline);
        }
        timelines_intersect(&c->local_history, &theirs);
        /* Discard the replication positions that were waiting for a flush, because they belong to the
         * previous timeline. */
        c->unsynced_position = c->bg_sync_position = (struct batch_position){0};
        c->resolved_version = c->passed_version = 0;
        manifest_set_timelines(c->manifest, "mine", &c->local_history);
        (void)manifest_commit(c->manifest);
}

void apply_discard_held_files(struct applier *c, uint64_t version)
{
        struct held_file h;

        manifest_begin(c->manifest);
        while (manifest_find_expired_held_file(c->manifest, version, &h)) {
                deletions_release_held_file(c, &h);
                manifest_remove_held_file(c->manifest, h.work_number);
        }
        (void)manifest_commit(c->manifest);
}

/* --- Rounds: portions of the wanted entries that fit into memory --- */

static bool add_change_to_round(void *user, const struct queued_change *w)
{
        struct apply_round *r = user;
        struct round_entry *p = &r->entries[r->count];

        if (item_copy(&w->item, &p->change.item) < 0) {
                r->error = -ENOMEM;
                return false;
        }
        struct item is = p->change.item;
        p->change = *w;
        p->change.item = is;
        p->state = STAGE_NONE;
        r->count++;
        r->bytes += w->item.size;
        return r->count < ROUND_FILES_MAX && r->bytes < ROUND_BYTES_MAX;
}

static void clear_round(struct apply_round *r)
{
        for (size_t i = 0; i < r->count; i++)
                item_destroy(&r->entries[i].change.item);
        r->count = r->answered = r->outstanding = r->outstanding_bytes = 0;
        r->bytes = 0;
}

void round_load_queued_changes(struct apply_round *r, enum batch_phase part)
{
        clear_round(r);
        change_queue_for_each(r->applier->manifest, part, CHANGE_WAITING, add_change_to_round, r);
}

/* Keeps the change in the queue for the next batch. */
static void postpone_change(struct applier *c, const struct queued_change *w)
{
        change_queue_set_state(c->manifest, w->dir, w->name, CHANGE_ATTEMPTED);
        c->unfinished++;
}

/* Reports why a change has failed. A long path is shortened to its end, so that the reason still fits. */
static void report_failure(struct applier *c, const struct queued_change *w, const char *reason)
{
        static const size_t maximum = 300;
        char path[ITEM_PATH_SIZE];

        if (!item_path_join(w->dir, w->name, path))
                text_copy(path, sizeof(path), w->name);
        size_t n = strlen(path);
        text_format(c->error_text, sizeof(c->error_text), "%s%s: %s", n > maximum ? "..." : "",
                    n > maximum ? path + n - maximum : path, reason);
        backlog_set(BACKLOG_APPLY, w->dir, w->name, BACKLOG_FAILED,
                    "cannot be updated: %s; haven keeps trying", reason);
}

void round_record_change_result(struct applier *c, const struct queued_change *w, int error)
{
        if (!error) {
                change_queue_remove(c->manifest, w->dir, w->name);
                backlog_clear(BACKLOG_APPLY, w->dir, w->name);
                c->applied++;
                c->applied_bytes += w->item.size;
                return;
        }
        postpone_change(c, w);
        if (error == -EINPROGRESS) {
                c->transfers.unfinished += w->item.type == ITEM_FILE;
                backlog_set(BACKLOG_APPLY, w->dir, w->name, BACKLOG_PENDING, "%s",
                            w->item.type == ITEM_FILE ? "is being transferred"
                                                      : "waits for the transfer of a large file");
                return;
        }
        if (error == -EPERM)
                attributes_clear_immutable(c->tree, w->dir, w->name);
        if (error == -ENOSPC || error == -EDQUOT) {
                c->disk_full = true;
                deletions_make_room(c, w, error);
        }
        if (error == -ESTALE || error == -ENOENT) {
                c->superseded++;
                backlog_set(
                        BACKLOG_APPLY, w->dir, w->name, BACKLOG_PENDING,
                        "changed again on the primary before it was transferred; the new version will be transferred instead");
                return;
        }
        report_failure(c, w,
                       error == -E2BIG ? "its extended attributes are too large for this node's file system"
                                       : strerror(-error));
}

/* Returns true if `dir` is within something local to this node that is not replicated, such as a mount or a
 * database directory. */
static bool is_in_skipped_directory(struct applier *c, const char *dir)
{
        char path[ITEM_PATH_SIZE], above[ITEM_PATH_SIZE];

        if (strcmp(dir, c->cached_dir) == 0)
                return c->cached_dir_skipped;
        /* The loop below stops at any ancestor of `c->cached_dir`, assuming that such an ancestor is
         * replicated. That is known only if the cached directory is replicated itself, so clear the cache
         * otherwise. */
        if (c->cached_dir_skipped)
                c->cached_dir[0] = '\0';
        text_copy(path, sizeof(path), dir);
        for (c->cached_dir_skipped = false;
             path[0] && !c->cached_dir_skipped && !path_is_within(c->cached_dir, path);
             text_copy(path, sizeof(path), above)) {
                struct manifest_row r;
                const char *name = item_path_split(path, above);
                if (!manifest_get(c->manifest, above, name, &r))
                        continue;
                c->cached_dir_skipped = r.item.type == ITEM_SKIPPED && r.stamp.timeline == 0;
                manifest_row_destroy(&r);
        }
        text_copy(c->cached_dir, sizeof(c->cached_dir), dir);
        return c->cached_dir_skipped;
}

/* --- Directories --- */

static int set_directory_attributes(struct applier *c, const struct queued_change *w)
{
        int above = tree_open_directory(c->tree, w->dir);
        int fd = above < 0 ? -1 : openat(above, w->name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        int error = above < 0 ? above : fd == -1 ? -errno : apply_file_attributes(fd, &w->item);
        struct manifest_row r = {.name = (char *)w->name,
                                 .item = w->item,
                                 .stamp = w->stamp,
                                 .content_version = w->content_version,
                                 .name_version = w->name_version};

        if (!error)
                manifest_put(c->manifest, w->dir, &r);
        if (fd != -1)
                close(fd);
        if (above >= 0)
                close(above);
        return error;
}

/* Handles a path that the primary does not replicate (ITEM_SKIPPED). The files at and below that path stay
 * unchanged on this node. */
static int record_skipped_entry(struct applier *c, const struct queued_change *w)
{
        struct manifest_row r = {.name = (char *)w->name,
                                 .item = w->item,
                                 .stamp = w->stamp,
                                 .content_version = w->content_version,
                                 .name_version = w->name_version};
        struct manifest_rows rows;
        char path[ITEM_PATH_SIZE];

        if (!item_path_join(w->dir, w->name, path) || apply_keep_skipped_file(c, w, path))
                return 0;
        if (w->item.size == ITEM_VM_IMAGE_MARKER)
                r.stamp = (struct version_stamp){.timeline = c->timeline, .version = VERSION_SKIPPED};
        manifest_get_children(c->manifest, path, &rows);
        for (size_t i = 0; i < rows.count; i++) {
                struct queued_change below = {.item.type = ITEM_SKIPPED};
                if (change_queue_has_explicit_deletion(c->manifest, path, rows.row[i].name))
                        /* The primary deleted this entry before it stopped replicating the path. Keep the
                         * row, so that the deletion is still applied. */
                        continue;
                text_copy(below.dir, sizeof(below.dir), path);
                text_copy(below.name, sizeof(below.name), rows.row[i].name);
                if (rows.row[i].item.type == ITEM_DIRECTORY)
                        record_skipped_entry(c, &below);
                manifest_delete(c->manifest, path, rows.row[i].name);
        }
        manifest_rows_free(&rows);
        manifest_put(c->manifest, w->dir, &r);
        return 0;
}

static int apply_directory(struct applier *c, const struct queued_change *w, uint64_t published)
{
        c->unchanged += w->item.type == ITEM_SKIPPED;
        if (w->item.type == ITEM_SKIPPED)
                return record_skipped_entry(c, w);
        int error = set_directory_attributes(c, w);
        if (error != -ENOENT && error != -ENOTDIR && error != -ELOOP)
                return error;
        uint64_t number = c->next_work_number++;
        error = apply_stage_from_local(c, w, number);
        struct installed_file placed;
        error = error ? error : apply_install_entry(c, w, number, -1, published, &placed);
        if (!error)
                apply_record_in_manifest(c, w, &placed);
        return error;
}

/* Returns true if the entry at this name is local to this node and must not be replaced: a mount point, a
 * database directory or a special file. `r` is the name's manifest row. A replica's scans ignore a name that
 * the primary does not replicate, so for such a name the function examines the file system itself. */
static bool is_local_only_entry(struct applier *c, const struct queued_change *w,
                                const struct manifest_row *r)
{
        struct manifest_row own = {.name = (char *)w->name, .item.type = ITEM_SKIPPED};
        struct stat st;

        if (r->item.type != ITEM_SKIPPED || r->stamp.timeline == 0 || w->item.type == ITEM_SKIPPED)
                return r->item.type == ITEM_SKIPPED && r->stamp.timeline == 0;
        int fd = tree_open_directory(c->tree, w->dir);
        bool is = fd >= 0 && fstatat(fd, w->name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
                  (tree_is_mount(c->tree, w->dir, w->name) ||
                   (S_ISDIR(st.st_mode) ? detect_database_directory(fd, w->name)
                                        : !S_ISREG(st.st_mode) && !S_ISLNK(st.st_mode)));
        if (fd >= 0)
                close(fd);
        if (is)
                manifest_put(c->manifest, w->dir, &own);
        return is;
}

/* There are three such cases. The replica may already have the entry as published. The name may be local to
 * this node: the change then fails, unless the primary skips the name too. Or an ancestor may be local. The
 * change is then dropped, because the failed change of that ancestor stands for everything below it. When the
 * ancestor stops being local, the scan finds a local change, and the primary sends all entries again. */
bool round_settle_without_writing(struct applier *c, const struct queued_change *w)
{
        char path[ITEM_PATH_SIZE];
        struct manifest_row r;

        if (is_in_skipped_directory(c, w->dir)) {
                c->unchanged++;
                round_record_change_result(c, w, 0);
                return true;
        }
        if (!manifest_get(c->manifest, w->dir, w->name, &r))
                return false;
        bool own = is_local_only_entry(c, w, &r), here = !own && item_equal(&r.item, &w->item);
        if (here && (w->item.type != ITEM_SKIPPED || r.stamp.version != VERSION_SKIPPED)) {
                r.stamp = w->stamp;
                r.content_version = w->content_version;
                r.name_version = w->name_version;
                manifest_update_stamp(c->manifest, w->dir, &r);
        }
        /* Adding or removing entries locally may have changed the directory's mtime, and scans do not notice
         * that. Have restore_directory_mtimes() set it again. */
        if (here && r.item.type == ITEM_DIRECTORY && item_path_join(w->dir, w->name, path))
                path_set_add_dir(&c->modified_dirs, path);
        manifest_row_destroy(&r);
        if (own && w->item.type != ITEM_SKIPPED) {
                postpone_change(c, w);
                report_failure(
                        c, w,
                        tree_is_mount(c->tree, w->dir, w->name)
                                ? "a mount point on this node is in the way; unmount it or exclude the path"
                                : "a database or special file on this node is in the way; move it or exclude the path");
                c->obstructed = true;
        } else if (own || here) {
                c->unchanged++;
                round_record_change_result(c, w, 0);
        }
        return own || here;
}

static int apply_directories(struct apply_round *r, uint64_t published)
{
        struct applier *c = r->applier;

        for (round_load_queued_changes(r, BATCH_DIRECTORIES);
             r->count > 0 && !r->error && !apply_is_stop_requested(c);
             round_load_queued_changes(r, BATCH_DIRECTORIES))
                for (size_t i = 0; i < r->count; i++) {
                        const struct queued_change *w = &r->entries[i].change;
                        if (!round_settle_without_writing(c, w))
                                round_record_change_result(c, w, apply_directory(c, w, published));
                }
        return r->error;
}

/* Restores the mtimes of the directories in which the batch has added or removed entries. */
static void restore_directory_mtimes(struct applier *c)
{
        char above[ITEM_PATH_SIZE];
        struct manifest_row r;

        path_set_sort(&c->modified_dirs);
        for (size_t i = 0; i < c->modified_dirs.count; i++) {
                const char *name = item_path_split(c->modified_dirs.dir[i], above);
                if (!name[0] || !manifest_get(c->manifest, above, name, &r))
                        continue;
                int fd = r.item.type == ITEM_DIRECTORY ? tree_open_directory(c->tree, c->modified_dirs.dir[i])
                                                       : -1;
                if (fd >= 0) {
                        (void)apply_file_mtime(fd, r.item.mtime);
                        close(fd);
                }
                manifest_row_destroy(&r);
        }
        path_set_clear(&c->modified_dirs);
}

/* --- Deletions --- */

static int apply_deletions(struct apply_round *r, uint64_t published)
{
        struct applier *c = r->applier;

        for (round_load_queued_changes(r, BATCH_DELETIONS);
             r->count > 0 && !r->error && !apply_is_stop_requested(c);
             round_load_queued_changes(r, BATCH_DELETIONS))
                for (size_t i = 0; i < r->count; i++) {
                        /* A link that waits may still point to this entry. */
                        int error = c->link_waits ? -EINPROGRESS
                                                  : apply_remove_entry(c, &r->entries[i].change, published);
                        round_record_change_result(c, &r->entries[i].change, error == -EBUSY ? 0 : error);
                }
        return r->error;
}

/* --- Computing the position --- */

struct position_context {
        struct applier *applier;
        struct batch_position position;
        struct batch_position new_files; /* limited only by the new large files that are arriving */
};

static bool limit_position_by_unapplied_change(void *user, const struct queued_change *w)
{
        struct position_context *r = user;
        struct version_stamp held = {0};
        struct manifest_row row;

        if (manifest_get(r->applier->manifest, w->dir, w->name, &row)) {
                held = row.stamp.version == VERSION_SKIPPED ? held : row.stamp;
                manifest_row_destroy(&row);
        }
        /* If the unapplied change is from an earlier timeline, limit the replication position to 0. The file
         * already existed when the current timeline began, so a replica without it has reached no version of
         * that timeline. */
        apply_cap_position_for_unapplied(transfer_is_new_file(r->applier, w) ? &r->new_files : &r->position,
                                         r->applier->timeline, held,
                                         w->stamp.timeline == r->applier->timeline ? w->name_version : 0);
        return true;
}

static bool limit_position_by_vanished_file(void *user, const struct content_record *k)
{
        struct position_context *r = user;

        if (!in_place_was_updated(r->applier, k->hash) && !apply_has_local_content(r->applier, k->hash))
                apply_cap_position_for_vanished(&r->position, k->origin);
        return true;
}

/* Computes the replication position that the replica may report once the batch is on disk (mirror rule
 * M17). */
static void compute_batch_position(struct applier *c, uint64_t published, uint64_t resolved)
{
        struct position_context r = {.applier = c,
                                     .position = apply_position_init(published),
                                     .new_files = apply_position_init(published)};

        r.position.resolved_version = c->unfinished == 0 ? resolved : 0;
        for (int part = 0; part <= BATCH_FILES; part++)
                change_queue_for_each(c->manifest, (enum batch_phase)part, CHANGE_ATTEMPTED,
                                      limit_position_by_unapplied_change, &r);
        manifest_content_for_each(c->manifest, CONTENT_VANISHED, limit_position_by_vanished_file, &r);
        r.position.passed_version = r.position.applied_version;
        if (r.new_files.applied_version < r.position.applied_version)
                r.position.applied_version = r.new_files.applied_version;
        /* A local entry hides files that the position includes, however old they are. The replica is then as
         * incomplete as during its initial synchronization (mirror rule M17). */
        if (c->obstructed) {
                r.position.applied_version = c->bg_sync_position.applied_version = 0;
                c->local_history = (struct timelines){0};
                manifest_set_timelines(c->manifest, "mine", &c->local_history);
        }
        /* The replica now has every file version that the primary has announced, so clear the list of file
         * versions that this node had lost. */
        if (r.position.applied_version == published)
                manifest_content_prune(c->manifest, CONTENT_MISSING, INT64_MAX);
        apply_schedule_disk_flush(c, &r.position);
}

int apply_queued_changes(struct applier *c, uint64_t published, uint64_t resolved)
{
        struct apply_round r = {
                .applier = c,
                .entries = malloc(ROUND_FILES_MAX *
                                  /* This is 4 MiB, so avoid calloc() clearing it for every batch. */
                                  sizeof(*r.entries))};
        int error = r.entries ? 0 : -ENOMEM;

        c->applied = c->applied_bytes = c->unfinished = c->superseded = c->unchanged = 0;
        c->disk_full = c->obstructed = c->link_waits = false;
        c->cached_dir[0] = '\0';
        c->cached_dir_skipped = false;
        c->error_text[0] = '\0';
        manifest_begin(c->manifest);
        change_queue_begin_batch(c->manifest);
        backlog_pass_begin(BACKLOG_APPLY);
        error = error ? error : apply_directories(&r, published);
        error = error ? error : round_apply_files(&r, published);
        error = error ? error : apply_deletions(&r, published);
        if (!error && !apply_is_stop_requested(c))
                rename_finish_pending(c, false);
        rename_end_batch(c);
        restore_directory_mtimes(c);
        if (!error && apply_is_stop_requested(c))
                error = -ECANCELED;
        if (!error) {
                backlog_pass_end(BACKLOG_APPLY);
                compute_batch_position(c, published, resolved);
        }
        int failed = manifest_commit(c->manifest);
        c->needs_rescan |= failed != 0;
        if (r.entries)
                clear_round(&r);
        free(r.entries);
        if (c->applied > ROUND_FILES_MAX)
                manifest_release_memory(c->manifest);
        return error ? error : failed;
}
