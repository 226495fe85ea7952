/* Applies one batch of changes on a replica: first directories, then files, then deletions (mirror rule M15).
 * Also computes the position that the batch reaches (mirror rule M17). */
#include "mirror/apply/apply.h"

#include "base/directory.h"
#include "base/text.h"
#include "mirror/apply/in_place.h"
#include "mirror/apply/rename.h"
#include "mirror/backlog.h"
#include "mirror/fs/attributes.h"
#include "mirror/scan/detect.h"
#include "mirror/trash/deletions.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A round is the portion of a batch that is loaded into memory at once. It ends at either of these limits. */
#define ROUND_BYTES_MAX (64U << 20)
#define ROUND_FILES_MAX 1024

#define RESULT_BLOCKED (-EALREADY) /* the result of a change that must wait for other files */

/* How far a replica has got in preparing the new file for one change. */
enum stage_state {
        STAGE_NONE, /* no new file has been prepared */
        /* the whole file has been requested */
        STAGE_REQUESTED,
        STAGE_APPENDED_DATA_REQUESTED, /* the appended part has been requested */
        STAGE_APPEND_MISMATCH, /* the reply has shown that the file changed in other ways than by appending */
        STAGE_UPDATE_IN_PLACE, /* the file in the tree is to be changed in place */
        STAGE_PATCH,           /* the changed blocks are in the work area */
        STAGE_READY,           /* complete in the work area */
        STAGE_SMALL_FILE,      /* being created by small_files.c */
        STAGE_HARD_LINK,       /* to be created as a hard link to the entry with the index `link_source` */
        STAGE_INSTALLED        /* moved into the mirrored directory */
};

/* One change from the primary, together with the replica's progress in applying it. */
struct round_entry {
        struct queued_change change;
        uint64_t work_number;
        enum stage_state state;
        size_t link_source;
        struct small_file *small_file;
        struct installed_file installed;
        struct in_place_update update;
        int error; /* result of in_place_apply_update() */
};

struct apply_round {
        struct applier *applier;
        size_t count;
        uint64_t bytes;
        struct round_entry *entries;           /* array of ROUND_FILES_MAX entries */
        size_t answered;                       /* the entries before this index have no outstanding request */
        size_t outstanding, outstanding_bytes; /* number and total size of the outstanding requests */
        bool new_files_first; /* a later round has a large file, on which any change might depend */
        int error;
};

bool apply_is_stop_requested(const struct applier *c)
{
        return c && c->stop && atomic_load(c->stop);
}

/* --- Recovery and timeline changes --- */

/* The manifest has no record of these files, so their original paths are unknown. */
static void quarantine_leftover_files(struct applier *c, enum work_dir part)
{
        auto_closedir DIR *d = tree_open_stream(c->tree->work_fd[part], "");

        for (const struct dirent *e; (e = directory_next(d));)
                if (e->d_name[0] != '.')
                        apply_quarantine_file(c, part, e->d_name, e->d_name);
}

void apply_recover_work_area(struct applier *c)
{
        auto_closedir DIR *d = tree_open_stream(c->tree->work_fd[WORK_DIR_STAGING], "");

        (void)patch_recover(c->tree);
        for (const struct dirent *e; (e = directory_next(d));) {
                in_place_recover_append(c, e->d_name);
                if (e->d_name[0] != '.' && unlinkat(dirfd(d), e->d_name, 0) == -1)
                        unlinkat(dirfd(d), e->d_name, AT_REMOVEDIR);
        }
        quarantine_leftover_files(c, WORK_DIR_SWAP);
}

void apply_quarantine_held_files(struct applier *c)
{
        struct held_file h;

        manifest_begin(c->manifest);
        rename_finish_pending(c, true);
        while (manifest_find_expired_held_file(c->manifest, INT64_MAX, &h)) {
                apply_quarantine_file(c, WORK_DIR_HELD, WORK_NAME(h.work_number), h.path);
                manifest_remove_held_file(c->manifest, h.work_number);
        }
        (void)manifest_commit(c->manifest);
        quarantine_leftover_files(c, WORK_DIR_HELD);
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

        p->change = *w;
        if (item_copy(&w->item, &p->change.item) < 0) {
                r->error = -ENOMEM;
                return false;
        }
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

/* Loads the next changes that this batch has not attempted yet. Returns false when the phase has ended. */
static bool load_round(struct apply_round *r, enum batch_phase part)
{
        clear_round(r);
        change_queue_for_each(r->applier->manifest, part, CHANGE_WAITING, add_change_to_round, r);
        return r->count > 0 && !r->error && !apply_is_stop_requested(r->applier);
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

/* A successful change leaves the queue; a failed one stays for the next batch. */
static void record_result(struct applier *c, const struct queued_change *w, int error)
{
        if (!error) {
                change_queue_remove(c->manifest, w->dir, w->name);
                backlog_clear(BACKLOG_APPLY, w->dir, w->name);
                c->applied++;
                c->applied_bytes += w->item.size;
                return;
        }
        if (error == RESULT_BLOCKED) {
                change_queue_set_state(c->manifest, w->dir, w->name, CHANGE_BLOCKED);
                c->unfinished++;
                c->blocked++;
                backlog_set(BACKLOG_APPLY, w->dir, w->name, BACKLOG_PENDING, "waits for %s",
                            c->primary_incomplete ? "the primary to scan all files"
                                                  : "the transfer of a large file");
                return;
        }
        postpone_change(c, w);
        if (error == -EINPROGRESS) {
                c->transfers.unfinished += !transfer_is_announced(c, w);
                backlog_set(BACKLOG_APPLY, w->dir, w->name, BACKLOG_PENDING, "is being transferred");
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

/* A scan often finds a new file while it is empty, or a large one while it is small. That is no old data. */
static bool destroys_data(const struct queued_change *w, const struct item *old)
{
        bool is_beginning = old->size == 0 || (!w->replaced && old->size < APPLY_LARGE_FILE_BYTES &&
                                               w->item.size >= 4ULL * APPLY_LARGE_FILE_BYTES);

        return old->type != ITEM_DELETED && !item_same_content(old, &w->item) &&
               !(old->type == ITEM_FILE && w->item.type == ITEM_FILE && is_beginning);
}

/* Returns true if the change would destroy data whose successor might not have arrived (mirror rule M15). */
static bool is_blocked(const struct apply_round *r, const struct queued_change *w)
{
        struct applier *c = r->applier;
        bool unknown = c->primary_incomplete || r->new_files_first || r->error || apply_is_stop_requested(c);
        auto_row struct manifest_row old = {0};

        /* The first test, with an entry of unlimited age, saves most lookups. */
        return (unknown || transfer_blocks_change(c, w, &old)) &&
               manifest_get(c->manifest, w->dir, w->name, &old) && destroys_data(w, &old.item) &&
               (unknown || transfer_blocks_change(c, w, &old));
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
                auto_row struct manifest_row r = {0};
                const char *name = item_path_split(path, above);
                c->cached_dir_skipped = manifest_get(c->manifest, above, name, &r) &&
                                        r.item.type == ITEM_SKIPPED && r.stamp.timeline == 0;
        }
        text_copy(c->cached_dir, sizeof(c->cached_dir), dir);
        return c->cached_dir_skipped;
}

/* --- Directories --- */

static int set_directory_attributes(struct applier *c, const struct queued_change *w)
{
        auto_close int above = tree_open_directory(c->tree, w->dir);
        auto_close int fd =
                above < 0 ? -1 : openat(above, w->name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        int error = above < 0 ? above : fd == -1 ? -errno : apply_file_attributes(fd, &w->item);
        struct manifest_row r = apply_row_from_change(w);

        if (!error)
                manifest_put(c->manifest, w->dir, &r);
        return error;
}

/* Handles a path that the primary does not replicate (ITEM_SKIPPED). The files at and below that path stay
 * unchanged on this node. */
static int record_skipped_entry(struct applier *c, const struct queued_change *w)
{
        struct manifest_row r = apply_row_from_change(w);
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
        if (error)
                return error;
        apply_record_in_manifest(c, w, &placed);
        /* XFS changes the mtime of a directory when it exchanges it with an entry of another parent. */
        char path[ITEM_PATH_SIZE];
        if (item_path_join(w->dir, w->name, path))
                path_set_add_dir(&c->modified_dirs, path);
        return 0;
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
        auto_close int fd = tree_open_directory(c->tree, w->dir);
        bool is = fd >= 0 && fstatat(fd, w->name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
                  (tree_is_mount(c->tree, w->dir, w->name) ||
                   (S_ISDIR(st.st_mode) ? detect_database_directory(fd, w->name)
                                        : !S_ISREG(st.st_mode) && !S_ISLNK(st.st_mode)));
        if (is)
                manifest_put(c->manifest, w->dir, &own);
        return is;
}

/* If the change must not or need not modify the tree, records its result and returns true.
 *
 * There are three such cases. The replica may already have the entry as published. The name may be local to
 * this node: the change then fails, unless the primary skips the name too. Or an ancestor may be local. The
 * change is then dropped, because the failed change of that ancestor stands for everything below it. When the
 * ancestor stops being local, the scan finds a local change, and the primary sends all entries again. */
static bool settle_without_writing(struct applier *c, const struct queued_change *w)
{
        char path[ITEM_PATH_SIZE];
        auto_row struct manifest_row r = {0};

        if (is_in_skipped_directory(c, w->dir)) {
                c->unchanged++;
                record_result(c, w, 0);
                return true;
        }
        if (!manifest_get(c->manifest, w->dir, w->name, &r))
                return false;
        bool own = is_local_only_entry(c, w, &r), here = !own && item_equal(&r.item, &w->item);
        if (here && (w->item.type != ITEM_SKIPPED || r.stamp.version != VERSION_SKIPPED)) {
                struct manifest_row stamped = apply_row_from_change(w);
                manifest_update_stamp(c->manifest, w->dir, &stamped);
        }
        /* Adding or removing entries locally may have changed the directory's mtime, and scans do not notice
         * that. Have restore_directory_mtimes() set it again. */
        if (here && r.item.type == ITEM_DIRECTORY && item_path_join(w->dir, w->name, path))
                path_set_add_dir(&c->modified_dirs, path);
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
                record_result(c, w, 0);
        }
        return own || here;
}

static int apply_directories(struct apply_round *r, uint64_t published)
{
        struct applier *c = r->applier;

        while (load_round(r, BATCH_DIRECTORIES))
                for (size_t i = 0; i < r->count; i++) {
                        const struct queued_change *w = &r->entries[i].change;
                        if (!settle_without_writing(c, w))
                                record_result(c, w, apply_directory(c, w, published));
                }
        return r->error;
}

/* Restores the mtimes of the directories that the batch has created, or whose entries it has changed. */
static void restore_directory_mtimes(struct applier *c)
{
        char above[ITEM_PATH_SIZE];

        path_set_sort(&c->modified_dirs);
        for (size_t i = 0; i < c->modified_dirs.count; i++) {
                const char *name = item_path_split(c->modified_dirs.dir[i], above);
                auto_row struct manifest_row r = {0};
                if (!name[0] || !manifest_get(c->manifest, above, name, &r) || r.item.type != ITEM_DIRECTORY)
                        continue;
                auto_close int fd = tree_open_directory(c->tree, c->modified_dirs.dir[i]);
                (void)apply_file_mtime(fd, r.item.mtime);
        }
        path_set_clear(&c->modified_dirs);
}

/* --- Files and symbolic links: each round is prepared in the work area, and then put into the tree --- */

#define PIPELINE_REQUESTS_MAX 128 /* maximum number of pipelined requests */
/* The maximum total size of the pipelined request messages. The limit keeps the primary from having to wait
 * for the remaining requests. */
#define PIPELINE_BYTES_MAX 32768

static bool find_hard_link_source(struct apply_round *r, size_t i)
{
        struct round_entry *p = &r->entries[i];

        for (size_t j = 0; p->change.item.hard_link_id && j < i; j++)
                if (r->entries[j].state != STAGE_NONE && r->entries[j].state != STAGE_HARD_LINK &&
                    item_equal(&r->entries[j].change.item, &p->change.item)) {
                        p->state = STAGE_HARD_LINK;
                        p->link_source = j;
                        return true;
                }
        return false;
}

static void receive_reply(struct apply_round *r)
{
        struct applier *c = r->applier;

        while (r->entries[r->answered].state != STAGE_REQUESTED &&
               r->entries[r->answered].state != STAGE_APPENDED_DATA_REQUESTED)
                r->answered++;
        struct round_entry *p = &r->entries[r->answered++];
        bool tail = p->state == STAGE_APPENDED_DATA_REQUESTED;
        int result = tail ? in_place_receive_appended_data(c, &p->change, p->work_number, &p->update)
                          : apply_stage_from_reply(c, &p->change, p->work_number);
        p->state = result == 0 ? STAGE_READY : result == UPDATE_IN_PLACE ? STAGE_UPDATE_IN_PLACE : STAGE_NONE;
        if (tail && result == -ENOENT)
                p->state = STAGE_APPEND_MISMATCH;
        else if (result == -ENOTCONN)
                r->error = result;
        else if (result < 0)
                record_result(c, &p->change, result);
}

static void receive_all_replies(struct apply_round *r)
{
        for (r->outstanding_bytes = 0; r->outstanding > 0 && !r->error; r->outstanding--)
                receive_reply(r);
}

static void request_content(struct apply_round *r, struct round_entry *p, enum stage_state made)
{
        struct applier *c = r->applier;

        r->error = c->source.request(c->source.user, &p->change,
                                     made == STAGE_APPENDED_DATA_REQUESTED ? p->update.old_size : 0);
        p->state = made;
        r->outstanding_bytes += strlen(p->change.dir) + strlen(p->change.name) + 32;
        if (++r->outstanding == PIPELINE_REQUESTS_MAX || r->outstanding_bytes > PIPELINE_BYTES_MAX)
                receive_all_replies(r);
}

static int stage_difference(struct applier *c, struct round_entry *p)
{
        int error = patch_stage(c, &p->change, p->work_number);

        if (!error)
                p->state = STAGE_PATCH;
        return error == -ENOENT ? apply_stage_from_delta(c, &p->change, p->work_number) : error;
}

/* Creates a new file from local data, by a delta transfer, or by requesting the whole file from the
 * primary. */
static void stage_new_file(struct apply_round *r, struct round_entry *p)
{
        struct applier *c = r->applier;
        bool file = p->change.item.type == ITEM_FILE;
        int error = p->small_file ? small_files_stage(c, p->small_file, p->work_number)
                                  : apply_stage_from_local(c, &p->change, p->work_number);

        p->state = STAGE_NONE;
        if (error == -ENOENT && file && p->change.item.size >= APPLY_LARGE_FILE_BYTES) {
                receive_all_replies(r);
                error = r->error                            ? r->error
                        : transfer_has_begun(c, &p->change) ? -ENOENT
                                                            : stage_difference(c, p);
                if (error == -ENOENT)
                        error = transfer_stage_file(c, &p->change, p->work_number);
                if (error == -ENOTCONN)
                        r->error = error;
        }
        if (r->error)
                return;
        if (error == -ENOENT && file)
                request_content(r, p, STAGE_REQUESTED);
        else if (error)
                record_result(c, &p->change, error);
        else if (p->state != STAGE_PATCH)
                p->state = STAGE_READY;
}

/* Fetches the appended part of a file, in slices if it is large. */
static void stage_append(struct apply_round *r, struct round_entry *p)
{
        int error = -ENOENT;

        if (!p->update.moved && p->change.item.size - p->update.old_size >= APPLY_LARGE_FILE_BYTES) {
                receive_all_replies(r);
                error = r->error ? r->error : transfer_fetch_tail(r->applier, &p->change, p->update.old_size);
        }
        if (error == -ENOENT) {
                request_content(r, p, STAGE_APPENDED_DATA_REQUESTED);
        } else if (error == -ENOTCONN) {
                r->error = error;
        } else if (error) {
                record_result(r->applier, &p->change, error);
        } else {
                p->state = STAGE_APPENDED_DATA_REQUESTED;
                receive_reply(r); /* The transfer takes the place of the reply. */
        }
}

static void stage_entry(struct apply_round *r, struct round_entry *p)
{
        struct applier *c = r->applier;

        if ((p->change.item.type == ITEM_SYMLINK &&
             (r->new_files_first || symlink_order_must_wait(c, &p->change))) ||
            is_blocked(r, &p->change)) {
                record_result(c, &p->change, RESULT_BLOCKED);
                return;
        }
        if (transfer_is_announced(c, &p->change)) {
                record_result(c, &p->change, -EINPROGRESS);
                return;
        }
        p->small_file = small_files_find(&c->small_files, &p->change);
        if (p->small_file && p->small_file->unnamed) {
                p->state = STAGE_SMALL_FILE;
                return;
        }
        if (apply_stage_hard_link(c, &p->change, p->work_number) == 0) {
                p->state = STAGE_READY;
                return;
        }
        switch (p->change.item.type == ITEM_FILE && !transfer_has_begun(c, &p->change)
                        ? in_place_plan_update(c, &p->change, p->work_number, &p->update)
                        : UPDATE_NONE) {
        case UPDATE_NONE: stage_new_file(r, p); break;
        case UPDATE_REUSED_RENAMED_FILE: p->state = STAGE_READY; break;
        case UPDATE_ATTRIBUTES: p->state = STAGE_UPDATE_IN_PLACE; break;
        case UPDATE_APPEND: stage_append(r, p); break;
        }
}

static void stage_files(struct apply_round *r)
{
        struct applier *c = r->applier;

        for (size_t i = 0; i < r->count && !r->error && !apply_is_stop_requested(c); i++) {
                struct round_entry *p = &r->entries[i];
                p->work_number = c->next_work_number++;
                if (!settle_without_writing(c, &p->change) && !find_hard_link_source(r, i))
                        stage_entry(r, p);
        }
        receive_all_replies(r);
        r->answered = 0;
        for (size_t i = 0; i < r->count && !r->error && !apply_is_stop_requested(c); i++)
                if (r->entries[i].state == STAGE_APPEND_MISMATCH)
                        stage_new_file(r, &r->entries[i]);
        receive_all_replies(r);
        /* If a request for appended data got no reply, remove the staging file, which may be a hard link to a file
 * in the mirrored directory. */
        for (size_t i = 0; i < r->count; i++)
                if (r->entries[i].state == STAGE_APPENDED_DATA_REQUESTED)
                        apply_remove_staged_file(c, r->entries[i].work_number);
}

/* For each entry of `r` that is a hard link to another entry of `r`, creates the link in the staging
 * directory. */
static void stage_hard_links(struct apply_round *r)
{
        int at = r->applier->tree->work_fd[WORK_DIR_STAGING];

        for (size_t i = 0; i < r->count; i++) {
                struct round_entry *p = &r->entries[i];
                if (p->state != STAGE_HARD_LINK)
                        continue;
                if (r->entries[p->link_source].state == STAGE_UPDATE_IN_PLACE ||
                    r->entries[p->link_source].state == STAGE_PATCH) {
                        /* The file to link to is updated in place, so it is not in the staging directory.
                         * Leave this entry queued; it is linked with the next portion of the batch. */
                        p->state = STAGE_NONE;
                        continue;
                }
                bool made = r->entries[p->link_source].state == STAGE_READY &&
                            linkat(at, WORK_NAME(r->entries[p->link_source].work_number), at,
                                   WORK_NAME(p->work_number), 0) == 0;
                p->state = made ? STAGE_READY : STAGE_NONE;
                if (!made)
                        record_result(r->applier, &p->change, -ESTALE);
        }
}

/* Prepares to move the staged files of `r` into the mirrored directory (mirror rule M12). The files are
 * flushed to disk, so that a power failure cannot leave them incomplete. The manifest must have free space,
 * because an installed file without a manifest row would be mistaken for a local change. */
static int prepare_for_install(struct apply_round *r)
{
        uint64_t number[ROUND_FILES_MAX];
        size_t count = 0, small = 0;

        for (size_t i = 0; i < r->count; i++)
                if (r->entries[i].state == STAGE_READY)
                        number[count++] = r->entries[i].work_number;
                else
                        small += r->entries[i].state == STAGE_SMALL_FILE ||
                                 r->entries[i].state == STAGE_PATCH ||
                                 r->entries[i].state == STAGE_UPDATE_IN_PLACE;
        if (count + small > 0 && !manifest_has_free_space(r->applier->manifest))
                return -ENOSPC;
        int error = rename_sync_journal(r->applier);
        return error ? error : apply_sync_staged_files(r->applier, number, count);
}

static int install_entry(struct apply_round *r, struct round_entry *p, int not_ready, uint64_t published)
{
        auto_close int file =
                p->state == STAGE_SMALL_FILE ? small_files_take(&r->applier->small_files, p->small_file) : -1;

        if (p->state == STAGE_SMALL_FILE && file < 0)
                return file;
        if (p->state == STAGE_PATCH && !not_ready)
                not_ready = patch_apply(r->applier, &p->change, p->work_number, &p->installed);
        if (not_ready == UPDATE_IN_PLACE)
                return 0;
        if (not_ready && file == -1)
                apply_remove_staged_file(r->applier, p->work_number);
        return not_ready ? not_ready
                         : apply_install_entry(r->applier, &p->change, p->work_number, file, published,
                                               &p->installed);
}

/* Moves all staged files of `r` into the mirrored directory, and only then records them in the manifest. In
 * this order, applications see the new files without waiting for manifest updates. Recording them earlier
 * would gain nothing, because the rows are committed only after all these files have been processed. */
static void install_staged_files(struct apply_round *r, int round_error, uint64_t published)
{
        for (size_t i = 0; i < r->count; i++) {
                struct round_entry *p = &r->entries[i];
                /* A later entry of this round may have turned out to be incomplete. */
                int not_ready =
                        p->state != STAGE_NONE && is_blocked(r, &p->change) ? RESULT_BLOCKED : round_error;
                if (p->state == STAGE_UPDATE_IN_PLACE)
                        p->error = not_ready ? not_ready
                                             : in_place_apply_update(r->applier, &p->change, p->work_number,
                                                                     &p->update);
                if (p->state != STAGE_READY && p->state != STAGE_SMALL_FILE && p->state != STAGE_PATCH)
                        continue;
                int error = install_entry(r, p, not_ready, published);
                p->state = error ? STAGE_NONE : STAGE_INSTALLED;
                if (error)
                        record_result(r->applier, &p->change, error);
        }
        for (struct round_entry *p = r->entries; p < r->entries + r->count; p++)
                if (p->state == STAGE_INSTALLED) {
                        apply_record_in_manifest(r->applier, &p->change, &p->installed);
                        record_result(r->applier, &p->change, 0);
                } else if (p->state == STAGE_UPDATE_IN_PLACE) {
                        record_result(r->applier, &p->change,
                                      in_place_finish_update(r->applier, &p->change, p->work_number,
                                                             &p->update, p->error));
                }
}

static int apply_files(struct apply_round *r, uint64_t published, bool first)
{
        struct applier *c = r->applier;

        for (; load_round(r, BATCH_FILES); first = false) {
                r->new_files_first |=
                        first && change_queue_has_large_file(c->manifest, &r->entries[r->count - 1].change,
                                                             APPLY_LARGE_FILE_BYTES);
                stage_files(r);
                stage_hard_links(r);
                install_staged_files(r, prepare_for_install(r), published);
                int failed = manifest_commit(c->manifest);
                manifest_begin(c->manifest);
                c->needs_rescan |= failed != 0;
                r->error = r->error ? r->error : failed;
        }
        return r->error;
}

/* Retries the blocked changes within the batch, because the next one may bring another large file. */
static int apply_blocked_files(struct apply_round *r, uint64_t published)
{
        struct applier *c = r->applier;
        bool due = c->transfers.may_unblock || r->new_files_first;

        r->new_files_first = false;
        if (c->blocked == 0 || !due)
                return 0;
        change_queue_unblock(c->manifest);
        c->unfinished -= c->blocked;
        c->blocked = 0;
        c->link_waits = false;
        return apply_files(r, published, false);
}

/* --- Deletions --- */

static int apply_deletions(struct apply_round *r, uint64_t published)
{
        struct applier *c = r->applier;
        /* An outdated link or index may still refer to any entry. */
        bool outdated = c->blocked > 0 || (c->blocked_before > 0 && c->superseded > 0);

        while (load_round(r, BATCH_DELETIONS))
                for (size_t i = 0; i < r->count; i++) {
                        const struct queued_change *w = &r->entries[i].change;
                        bool waits = c->link_waits || (!c->disk_full && (outdated || is_blocked(r, w)));
                        int error = waits ? RESULT_BLOCKED : apply_remove_entry(c, w, published);
                        record_result(c, w, error == -EBUSY ? 0 : error);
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
        auto_row struct manifest_row row = {0};

        if (manifest_get(r->applier->manifest, w->dir, w->name, &row) && row.stamp.version != VERSION_SKIPPED)
                held = row.stamp;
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
        change_queue_for_each(c->manifest, BATCH_FILES, CHANGE_BLOCKED, limit_position_by_unapplied_change,
                              &r);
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
        /* This is 4 MiB, so avoid calloc() clearing it for every batch. */
        struct apply_round r = {.applier = c, .entries = malloc(ROUND_FILES_MAX * sizeof(*r.entries))};
        int error = r.entries ? 0 : -ENOMEM;

        c->applied = c->applied_bytes = c->unfinished = c->superseded = c->unchanged = 0;
        c->blocked_before = c->blocked;
        c->blocked = 0;
        c->disk_full = c->obstructed = c->link_waits = false;
        c->cached_dir[0] = '\0';
        c->cached_dir_skipped = false;
        c->error_text[0] = '\0';
        manifest_begin(c->manifest);
        change_queue_begin_batch(c->manifest);
        backlog_pass_begin(BACKLOG_APPLY);
        error = error ? error : apply_directories(&r, published);
        error = error ? error : apply_files(&r, published, true);
        error = error ? error : apply_blocked_files(&r, published);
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
