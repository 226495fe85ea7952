/* Applies the files and symbolic links of a batch on a replica. The files are processed in portions called
 * rounds. Each round is prepared in the work area and then put into the tree. */
#include "resource/mirror/apply/round.h"

#include "resource/mirror/apply/rename.h"
#include "resource/mirror/apply/symlink_order.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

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
                round_record_change_result(c, &p->change, result);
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
                round_record_change_result(c, &p->change, error);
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
                round_record_change_result(r->applier, &p->change, error);
        } else {
                p->state = STAGE_APPENDED_DATA_REQUESTED;
                receive_reply(r); /* The transfer takes the place of the reply. */
        }
}

static void stage_entry(struct apply_round *r, struct round_entry *p)
{
        struct applier *c = r->applier;

        if (p->change.item.type == ITEM_SYMLINK && symlink_order_must_wait(c, &p->change)) {
                round_record_change_result(c, &p->change, -EINPROGRESS);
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
                if (!round_settle_without_writing(c, &p->change) && !find_hard_link_source(r, i))
                        stage_entry(r, p);
        }
        receive_all_replies(r);
        r->answered = 0;
        for (size_t i = 0; i < r->count && !r->error && !apply_is_stop_requested(c); i++)
                if (r->entries[i].state == STAGE_APPEND_MISMATCH)
                        stage_new_file(r, &r->entries[i]);
        receive_all_replies(r);
        for (size_t i = 0; i < r->count; i++)
                if (r->entries[i].state ==
                    /* The request for the appended data got no reply. Remove the staging file, which may be a
                     * hard link to a file in the mirrored directory. */
                    STAGE_APPENDED_DATA_REQUESTED)
                        apply_remove_staged_file(c, r->entries[i].work_number);
}

/* For each entry of `r` that is a hard link to another entry of `r`, creates the link in the staging
 * directory. */
static void stage_hard_links(struct apply_round *r)
{
        int at = r->applier->tree->work_fd[WORK_DIR_STAGING];
        char from[WORK_NAME_SIZE], to[WORK_NAME_SIZE];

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
                            linkat(at, apply_work_file_name(r->entries[p->link_source].work_number, from), at,
                                   apply_work_file_name(p->work_number, to), 0) == 0;
                p->state = made ? STAGE_READY : STAGE_NONE;
                if (!made)
                        round_record_change_result(r->applier, &p->change, -ESTALE);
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
        int file =
                p->state == STAGE_SMALL_FILE ? small_files_take(&r->applier->small_files, p->small_file) : -1;

        if (p->state == STAGE_SMALL_FILE && file < 0)
                return file;
        if (p->state == STAGE_PATCH && !not_ready)
                not_ready = patch_apply(r->applier, &p->change, p->work_number, &p->installed);
        if (not_ready == UPDATE_IN_PLACE)
                return 0;
        if (not_ready && file == -1)
                apply_remove_staged_file(r->applier, p->work_number);
        int error = not_ready ? not_ready
                              : apply_install_entry(r->applier, &p->change, p->work_number, file, published,
                                                    &p->installed);
        if (file != -1)
                close(file);
        return error;
}

/* Moves all staged files of `r` into the mirrored directory, and only then records them in the manifest. In
 * this order, applications see the new files without waiting for manifest updates. Recording them earlier
 * would gain nothing, because the rows are committed only after all these files have been processed. */
static void install_staged_files(struct apply_round *r, int not_ready, uint64_t published)
{
        for (size_t i = 0; i < r->count; i++) {
                struct round_entry *p = &r->entries[i];
                if (p->state == STAGE_UPDATE_IN_PLACE)
                        p->error = not_ready ? not_ready
                                             : in_place_apply_update(r->applier, &p->change, p->work_number,
                                                                     &p->update);
                if (p->state != STAGE_READY && p->state != STAGE_SMALL_FILE && p->state != STAGE_PATCH)
                        continue;
                int error = install_entry(r, p, not_ready, published);
                p->state = error ? STAGE_NONE : STAGE_INSTALLED;
                if (error)
                        round_record_change_result(r->applier, &p->change, error);
        }
        for (struct round_entry *p = r->entries; p < r->entries + r->count; p++)
                if (p->state == STAGE_INSTALLED) {
                        apply_record_in_manifest(r->applier, &p->change, &p->installed);
                        round_record_change_result(r->applier, &p->change, 0);
                } else if (p->state == STAGE_UPDATE_IN_PLACE) {
                        round_record_change_result(r->applier, &p->change,
                                                   in_place_finish_update(r->applier, &p->change,
                                                                          p->work_number, &p->update,
                                                                          p->error));
                }
}

int round_apply_files(struct apply_round *r, uint64_t published)
{
        struct applier *c = r->applier;

        for (round_load_queued_changes(r, BATCH_FILES);
             r->count > 0 && !r->error && !apply_is_stop_requested(c);
             round_load_queued_changes(r, BATCH_FILES)) {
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
