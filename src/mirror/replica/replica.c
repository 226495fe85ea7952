/* The main loop of the replica role: requests the primary's changes, and applies them to the local tree.
 * connect.c establishes the connection. */
#include "mirror/replica/replica.h"

#include "base/text.h"
#include "mirror/integrity/repair.h"
#include "mirror/mirror.h"
#include "mirror/replica/change_hook.h"
#include "mirror/trash/deletions.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define LONG_POLL_MS 500 /* ms for which the primary may delay its reply to wait for changes */
/* The long-poll time while applied changes have not been flushed to disk. It is short so that the flush is
 * not delayed much, but lets a batch that follows soon share the flush. Blocked changes are retried as often. */
#define UNFLUSHED_LONG_POLL_MS 50
#define RECONNECT_DELAY_MS     300  /* maximum ms between connection attempts */
#define DISK_FULL_RETRY_MS     3000 /* ms before a retry when the disk is full */
#define ROLE_COMMAND_WAIT_MS   1000 /* ms to wait for haven-core to name a primary */
/* While any change is unapplied, the replica keeps the files that it has replaced, in case they were only
 * renamed. It keeps them at most this many ms, because some changes can never be applied. */
#define KEEP_REPLACED_FILES_MAX_MS 60000
/* old rename records are pruned each time this many new ones have arrived */
#define RENAMES_PER_PRUNE 10000
/* if the lag drops by more ms than this, haven-core is notified at once */
#define LAG_DROP_NOTIFY_MS 2000
/* the primary counts as unable to read a busy file once a change has been unannounced for this many ms */
#define UNREADABLE_AFTER_MS 1000

/* --- Callbacks for struct content_source --- */

static int request_content(void *user, const struct queued_change *w, uint64_t offset)
{
        replica_request_file(user, offset > 0 ? PROTO_GET_RANGE : PROTO_GET_FILE, w, offset, w->item.size);
        return 0;
}

static int receive_content(void *user, const struct queued_change *w, int fd)
{
        struct mirror_replica *f = user;

        if (w->item.size >= APPLY_LARGE_FILE_BYTES)
                trash_reclaim_space(f->mirror->trash, w->item.size);
        int error = fd < 0 ? fd : ftruncate(fd, (off_t)w->item.size) == -1 ? -errno : 0;

        return replica_receive_file(f, w, fd, error);
}

/* --- Replicating from the primary --- */

/* Updates the replica's status for haven-core. */
static void update_status(struct mirror_replica *f)
{
        struct applier *c = &f->applier;
        struct mirror_role_status is = {.position = timelines_newest(&c->local_history),
                                        .unfinished = change_queue_count(f->mirror->manifest),
                                        .caught_up_ms = f->caught_up_ms,
                                        .received_ms = f->received_ms,
                                        .files = f->scan.files,
                                        .primary_skips_database = f->primary_skips_database,
                                        .quarantined_count = c->quarantined_count};
        bool notify = is.caught_up_ms - f->mirror->status.caught_up_ms > LAG_DROP_NOTIFY_MS;

        text_copy(is.error_text, sizeof(is.error_text), c->error_text[0] ? c->error_text : f->read_error);
        text_copy(is.missing_text, sizeof(is.missing_text),
                  c->unfinished > 0 && c->error_text[0] ? c->error_text : f->unpublished_reason);
        text_copy(is.skipped_text, sizeof(is.skipped_text), f->scan.skipped_text);
        is.unfinished += transfer_list_files(&c->transfers, is.large_files, sizeof(is.large_files));
        if (c->blocked > 0 && is.large_files[0]) {
                if (!is.missing_text[0])
                        text_format(is.missing_text, sizeof(is.missing_text),
                                    "changes to existing files wait for the transfer of %s", is.large_files);
                size_t n = strlen(is.large_files);
                text_format(is.large_files + n, sizeof(is.large_files) - n,
                            " and later changes or deletions");
        }
        notify |= strcmp(is.large_files, f->mirror->status.large_files) != 0;
        mirror_set_role_status(f->mirror, &is);
        if (notify)
                mirror_wake_main_thread(f->mirror);
}

static void mark_entry_skipped(const struct mirror_replica *f, struct queued_change *w)
{
        w->item = (struct item){.type = ITEM_SKIPPED};
        w->stamp = (struct version_stamp){.timeline = f->applier.timeline, .version = 1};
        w->content_version = w->name_version = 0;
        w->sort_key = 0;
}

/* Adapts an entry from the primary to this replica's exclude patterns and to its user and group IDs. */
static void translate_entry(const struct mirror_replica *f, struct queued_change *w)
{
        bool is_directory =
                w->item.type == ITEM_DIRECTORY || (w->item.type == ITEM_SKIPPED && !item_is_file(&w->item));

        if (w->item.type == ITEM_DELETED ||
            !exclude_matches(&f->mirror->exclude, w->dir, w->name, is_directory)) {
                id_map_translate(&f->id_map, &w->item);
                return;
        }
        /* This replica excludes the entry, so turn the change into a deletion. That does not remove an
         * excluded local file, because a deletion affects only entries with a manifest row. If the name does
         * have a row, the local entry is of another type (for example, a file where the pattern matches only
         * directories). That entry is outdated and should be deleted. */
        item_destroy(&w->item);
        w->item = (struct item){.type = ITEM_DELETED};
}

/* Stores a file's former name, which this replica needs if it becomes the next primary (mirror rule M9). */
static void receive_rename(struct mirror_replica *f, struct reader *r)
{
        struct rename_record name;

        proto_decode_rename(r, &name);
        if (r->failed)
                return;
        manifest_add_rename(f->mirror->manifest, &name);
        if (++f->rename_count % RENAMES_PER_PRUNE == 0)
                manifest_prune_renames(f->mirror->manifest);
}

/* Receives the primary's reply to PROTO_GET_CHANGES, and adds its entries to the queue of changes to
 * apply. `resumes` means that the reply may be an abridged listing. Returns -ERESTART if such a listing does not
 * account for all differences (mirror rule M39). */
static int receive_changes(struct mirror_replica *f, bool resumes, struct proto_changes_end *ret_end)
{
        struct manifest *m = f->mirror->manifest;
        struct queued_change w, last = {0};
        bool links = false;
        struct content_record k;
        struct reader r;
        uint8_t tag;
        int error;

        manifest_begin(m);
        uint64_t digest =
                resumes ? manifest_compute_digest(m) : 0; /* The primary computes its own meanwhile. */
        manifest_content_prune(m, CONTENT_VANISHED, INT64_MAX);
        while ((error = channel_next_message(f->channel, &tag, &r)) == 0 && tag != PROTO_CHANGES_END) {
                if (tag == PROTO_ENTRY) {
                        proto_decode_entry(&r, &w);
                        if (r.failed && !w.name[0])
                                continue; /* The name is not valid, so no such entry can exist here. */
                        /* If the item cannot be decoded, keep the local entry as it is; omitting it could
                         * cause its deletion. */
                        if (r.failed)
                                mark_entry_skipped(f, &w);
                        translate_entry(f, &w);
                        links |= w.item.type == ITEM_SYMLINK;
                        change_queue_put(m, &w);
                        item_destroy(&last.item);
                        last = w;
                } else if (tag == PROTO_ROOT_ATTRIBUTES) {
                        struct item root;
                        proto_decode_root_attributes(&r, &root);
                        if (r.failed)
                                continue;
                        item_destroy(&f->root);
                        id_map_translate(&f->id_map, &root);
                        f->root = root;
                        f->root_is_new = true;
                } else if (tag == PROTO_INLINE_CONTENT) {
                        small_files_add(&f->applier.small_files, &last, &r);
                } else if (tag == PROTO_OWNER_NAME) {
                        id_map_receive_name(&f->id_map, &r);
                } else if (tag == PROTO_UPLOAD) {
                        transfer_handle_announcement(&f->applier, &r);
                } else if (tag == PROTO_RENAME) {
                        receive_rename(f, &r);
                } else if (tag == PROTO_VANISHED_CONTENT) {
                        proto_decode_content_record(&r, &k);
                        if (!r.failed)
                                manifest_content_add(m, CONTENT_VANISHED, &k);
                }
        }
        item_destroy(&last.item);
        if (!error)
                proto_decode_changes_end(&r, ret_end);
        if (!error && r.failed)
                error = -EBADMSG;
        if (!error && f->id_map.unresolved) {
                mirror_set_status_text(
                        f->mirror,
                        "cannot look up a user or group on this node (setting owners = name); check the name service");
                error = -EAGAIN;
        }
        if (!error && ret_end->abridged && change_queue_predict_digest(m, digest) != ret_end->digest)
                error = resumes ? -ERESTART : -EBADMSG;
        if (!error && f->scan_pending)
                error = ret_end->full_listing ? -EAGAIN : replica_scan_queued_paths(f);
        if (!error && links)
                symlink_order_after_targets(m, f->mirror->tree.path);
        if (!error && ret_end->full_listing && !ret_end->abridged)
                change_queue_add_implied_deletions(m, (struct version_stamp){.timeline = f->applier.timeline,
                                                                             .version = ret_end->version});
        int failed = manifest_commit(m);
        return error ? error : failed;
}

/* Applies the primary's mode, owner and attributes to the root directory. */
static void set_root_attributes(struct mirror_replica *f)
{
        struct item *is = &f->root;
        int root = f->mirror->tree.root;
        struct stat st;

        if (is->type != ITEM_DIRECTORY || fstat(root, &st) == -1 ||
            (!f->root_is_new && is->mode == (st.st_mode & 07777) && is->uid == st.st_uid &&
             is->gid == st.st_gid))
                return;
        is->mtime = item_timespec_ns(&st.st_mtim);
        int error = apply_file_attributes(root, is);
        if (error)
                text_format(f->applier.error_text, sizeof(f->applier.error_text),
                            "cannot set the permissions and owner of %s: %s", f->mirror->tree.path,
                            strerror(-error));
        f->root_is_new = error != 0;
}

static void add_lag_target(struct lag_targets *t, uint64_t version, int64_t ms)
{
        t->newest = (struct lag_target){.version = version, .ms = ms};
        if (t->oldest.version == 0)
                t->oldest = t->newest;
}

/* Advances `*ms` to the time of the newest target that `version` reaches. */
static void reach_lag_targets(struct lag_targets *t, uint64_t version, int64_t *ms)
{
        while (t->oldest.version > 0 && t->oldest.version <= version) {
                *ms = t->oldest.ms > *ms ? t->oldest.ms : *ms;
                *t = (struct lag_targets){.oldest = t->newest};
        }
}

/* A new large file delays a switchover, but does not prevent a failover (mirror rule M37). */
static void update_lag(struct mirror_replica *f)
{
        struct version_stamp position = timelines_newest(&f->applier.local_history);
        uint64_t passed = f->applier.passed_version;

        if (position.timeline != f->applier.timeline || f->scan_pending)
                return;
        reach_lag_targets(&f->caught_up_targets, passed > position.version ? passed : position.version,
                          &f->caught_up_ms);
        reach_lag_targets(&f->received_targets, position.version, &f->received_ms);
}

/* Flushes the replication position to disk, and then reports it to haven-core. A position is reported only
 * when it would survive a power failure (mirror rule M17). */
static int save_position(struct mirror_replica *f)
{
        struct version_stamp newest = timelines_newest(&f->applier.local_history);
        struct mirror *m = f->mirror;

        if (timelines_compare_stamps(newest, f->durable_position) == 0 &&
            f->applier.passed_version == f->durable_passed_version)
                return 0;
        int error = manifest_sync(m->manifest);
        if (error)
                return error;
        f->durable_position = newest;
        f->durable_passed_version = f->applier.passed_version;
        pthread_mutex_lock(&m->lock);
        m->status.position = newest;
        pthread_mutex_unlock(&m->lock);
        mirror_wake_main_thread(m);
        return 0;
}

/* Flushes the applied changes to disk and reports the resulting replication position, by which the cluster
 * compares the replicas if the primary has failed. */
static int flush_and_report_position(struct mirror_replica *f)
{
        struct mirror *m = f->mirror;

        if (!apply_has_unsynced_changes(&f->applier))
                return 0;
        int error = apply_flush(&f->applier);
        error = error ? error : save_position(f);
        if (error)
                return error;
        update_lag(f);
        pthread_mutex_lock(&m->lock);
        m->status.caught_up_ms = f->caught_up_ms;
        m->status.received_ms = f->received_ms;
        pthread_mutex_unlock(&m->lock);
        mirror_wake_main_thread(m);
        return 0;
}

static int apply_received_changes(struct mirror_replica *f, const struct proto_changes_end *changes_end)
{
        f->applier.primary_incomplete = changes_end->incomplete;
        replica_progress_begin(f);
        change_hook_begin_batch(f->mirror->on_change);
        int error = apply_queued_changes(&f->applier, changes_end->version, changes_end->resolved_version);
        change_hook_end_batch(f->mirror->on_change, f->applier.applied > f->applier.unchanged);
        replica_progress_end(f);
        atomic_store(&f->mirror->blocked, f->applier.blocked > 0);
        return error;
}

/* Returns true if the replica lacks only file versions that were overwritten before it could fetch them, and
 * the primary has an old unannounced change, presumably to one of these files. They might not arrive until
 * the service stops, so a switchover must not wait for them (mirror rule M21). They still count toward the
 * lag and limit the position. */
static bool lacks_only_busy_files(const struct mirror_replica *f, const struct proto_changes_end *reply)
{
        return f->applier.superseded > 0 &&
               f->applier.superseded + f->applier.blocked == f->applier.unfinished &&
               reply->unpublished_ms >= UNREADABLE_AFTER_MS;
}

static void update_lag_after_reply(struct mirror_replica *f, const struct proto_changes_end *reply,
                                   int64_t now)
{
        bool skips_mount = reply->skipped_mount[0] != '\0';

        /* A switchover would leave the files of the primary's mount behind, so it must wait (mirror rule M21).
         * A failover need not, because these files are then out of reach anyway. */
        if (skips_mount)
                f->received_targets = (struct lag_targets){0};
        /* A disk flush during this batch may have completed the version of an earlier reply. */
        update_lag(f);
        /* Changes that the primary has not announced yet count toward the lag, so subtract
         * their age (mirror rule M20). */
        add_lag_target(&f->caught_up_targets, reply->version, now - reply->unpublished_ms);
        if (!skips_mount)
                add_lag_target(&f->received_targets, reply->version, now);
        f->primary_skips_database = reply->skips_database;
        if (skips_mount && !reply->skips_database && !reply->unpublished_reason[0])
                text_format(f->unpublished_reason, sizeof(f->unpublished_reason),
                            "on the primary, %s; unmount it or exclude the path", reply->skipped_mount);
        else
                text_copy(f->unpublished_reason, sizeof(f->unpublished_reason), reply->unpublished_reason);
        update_lag(f);
        if (lacks_only_busy_files(f, reply) && !skips_mount && !f->scan_pending)
                f->received_ms = now;
}

/* The primary reports these problems for a receiver, which has no havend. */
static void describe_problems(const struct mirror_replica *f, struct proto_changes_request *ask)
{
        text_copy(ask->error, sizeof(ask->error), f->applier.error_text);
        if (!mirror_problem_get(MIRROR_PROBLEM_QUARANTINED, ask->warning, sizeof(ask->warning)))
                (void)mirror_problem_get(MIRROR_PROBLEM_UNSUPPORTED, ask->warning, sizeof(ask->warning));
}

/* Replaced files are kept while some changes are unapplied, unless the disk is full or
 * KEEP_REPLACED_FILES_MAX_MS has elapsed. A file that was renamed and changed may already be gone from its old
 * name but not yet exist under its new name. A large file that is arriving may have taken the place of any file
 * whose deletion has passed it, so these are kept however long the transfer takes (mirror rule M37). */
static void discard_held_files(struct mirror_replica *f, const struct proto_changes_end *reply, int64_t now)
{
        struct applier *c = &f->applier;
        uint64_t resolved = c->unfinished == 0 ? c->resolved_version : reply->resolved_version;
        uint64_t limit = c->disk_full ? UINT64_MAX : transfer_oldest_version(&c->transfers, "");

        if (c->unfinished == 0)
                f->all_applied_ms = now;
        if (c->unfinished == 0 || c->disk_full || now - f->all_applied_ms > KEEP_REPLACED_FILES_MAX_MS)
                apply_discard_held_files(c, resolved < limit ? resolved : limit);
}

static int pull_changes_once(struct mirror_replica *f)
{
        struct version_stamp newest = timelines_newest(&f->applier.local_history);
        bool unsynced = apply_has_unsynced_changes(&f->applier);
        struct proto_changes_request ask = {
                .after_version = f->received_version,
                .full_listing = f->needs_full_listing || f->received_version == 0,
                .long_poll_ms = (unsynced || f->applier.blocked) && f->long_poll_ms > UNFLUSHED_LONG_POLL_MS
                                        ? UNFLUSHED_LONG_POLL_MS
                                        : f->long_poll_ms,
                .inline_budget = SMALL_FILES_BYTES_MAX,
                .unfinished = change_queue_count(f->mirror->manifest) + f->root_is_new,
                .transferring = f->applier.transfers.unfinished + f->applier.blocked,
                .position = newest.timeline == f->applier.timeline && !f->scan_pending ? newest.version : 0};
        struct proto_changes_end changes_end = {0};
        int64_t now = mirror_now_ms();

        if (ask.full_listing) {
                manifest_begin(f->mirror->manifest);
                change_queue_clear(f->mirror->manifest);
                (void)manifest_commit(f->mirror->manifest);
        }
        if (transfer_is_due(&f->applier.transfers))
                ask.long_poll_ms = 0;
        transfer_begin_batch(&f->applier.transfers, ask.full_listing ? 0 : f->received_version);
        if (ask.full_listing && !f->needs_full_listing)
                ask.resume_from = newest;
        describe_problems(f, &ask);
        proto_send_changes_request(f->channel, &ask);
        int error = channel_flush(f->channel);
        /* If the reply is late, the primary may have failed. Flush the applied changes to disk now, so that
         * the reported replication position is up to date for a failover. */
        if (!error && unsynced && !channel_wait_readable(f->channel, 2 * UNFLUSHED_LONG_POLL_MS))
                error = flush_and_report_position(f);
        small_files_begin(&f->applier.small_files, &f->applier);
        error = error ? error : receive_changes(f, ask.resume_from.timeline != 0, &changes_end);
        error = error ? error : apply_received_changes(f, &changes_end);
        small_files_end(&f->applier.small_files);
        error = error ? error : save_position(f);
        error = error ? error : transfer_end_batch(&f->applier);
        if (error)
                return error;
        discard_held_files(f, &changes_end, now);
        /* If the manifest's disk is the full one, name the manifest in the error; the tree's disk may have
         * space. */
        if (f->applier.disk_full && !manifest_has_free_space(f->mirror->manifest))
                text_format(f->applier.error_text, sizeof(f->applier.error_text), "%s: %s",
                            f->mirror->manifest_path, strerror(ENOSPC));
        deletions_housekeeping(&f->applier);
        f->received_version = changes_end.version;
        f->applying_full_listing |= changes_end.full_listing;
        f->needs_full_listing = id_map_refresh(&f->id_map, f->mirror->manifest, changes_end.full_listing,
                                               f->applying_full_listing && f->applier.unfinished == 0);
        if (f->applying_full_listing && f->applier.unfinished == 0) {
                f->applying_full_listing = false;
                history_clear_rebuilt_flag(f->mirror);
        }
        set_root_attributes(f);
        update_lag_after_reply(f, &changes_end, now);
        update_status(f);
        /* The disk is full. Pause, so that the same files are not transferred again and again in vain. The
         * connection stays open, because deletions may free space. */
        if (f->applier.disk_full) {
                mirror_wait_for_event(f->mirror, DISK_FULL_RETRY_MS);
                return 0;
        }
        manifest_set_space_reserve(f->mirror->manifest_path, true);
        f->mirror->fully_scanned &= !f->applier.needs_rescan;
        f->applier.needs_rescan = false;
        return 0;
}

int replica_pull_changes(struct mirror_replica *f)
{
        int error = pull_changes_once(f);

        if (error != -ERESTART)
                return error;
        f->needs_full_listing = true;
        return pull_changes_once(f);
}

void replica_role_init(struct mirror_replica *f, struct mirror *m)
{
        *f = (struct mirror_replica){.mirror = m,
                                     .long_poll_ms = LONG_POLL_MS,
                                     .all_applied_ms = mirror_now_ms(),
                                     .next_full_scan_ms = mirror_now_ms() + REPLICA_SCAN_INTERVAL_MS,
                                     .applier = {.tree = &m->tree,
                                                 .manifest = m->manifest,
                                                 .hash = m->hash,
                                                 .exclude = &m->exclude,
                                                 .stop = &m->stop,
                                                 .deletions = m->deletions,
                                                 .id_map = &f->id_map,
                                                 .next_work_number = (uint64_t)mirror_now_ms() << 20,
                                                 .quarantined_count = m->status.quarantined_count,
                                                 .source = {.request = request_content,
                                                            .receive = receive_content,
                                                            .fetch_delta = replica_fetch_delta,
                                                            .fetch_patch = replica_fetch_patch,
                                                            .fetch_slice = replica_fetch_slice,
                                                            .user = f}},
                                     .scan = {.tree = &m->tree,
                                              .manifest = m->manifest,
                                              .exclude = &m->exclude,
                                              .stop = &m->stop,
                                              .busy_files = m->busy_files}};
        f->scan_pending = !m->fully_scanned && m->hash && !history_is_manifest_rebuilt(m);
        m->fully_scanned |= f->scan_pending;
        /* An error can be ignored, because each handshake repeats this call. */
        (void)replica_apply_excludes(f, nullptr);
        history_close_timeline(m, &f->applier.local_history);
        (void)save_position(f);
        apply_recover_work_area(&f->applier);
}

void replica_role_end(struct mirror_replica *f)
{
        replica_disconnect_primary(f);
        (void)flush_and_report_position(f);
        f->mirror->fully_scanned &= !f->applier.needs_rescan;
        atomic_store(&f->mirror->blocked, false);
        id_map_end(&f->id_map);
        inner_mounts_destroy(&f->scan.mounts);
        item_destroy(&f->root);
        f->root = (struct item){0};
        path_set_move(&f->scan.rescan_paths, &f->mirror->dirty_paths);
        path_set_move(&f->scan.busy_paths, &f->mirror->dirty_paths);
}

/* Connects to the primary, and replicates until the connection ends. */
static int connect_and_replicate(struct mirror_replica *f)
{
        struct mirror *m = f->mirror;

        if (m->hash && !replica_scan_tree(f))
                return -EAGAIN;
        const struct ip *owner = m->node_count > 0 ? &m->nodes[f->node_index] : &m->primary_ip;
        int fd = owner->family ? replica_open_primary_socket(m, owner) : -EAGAIN;
        int error = fd < 0 ? fd : replica_connect_primary(f, fd);
        /* A replica outside the cluster does not know which node is the primary, so it tries the next one. */
        if (error && error != -EAGAIN && m->node_count > 0)
                f->node_index = (f->node_index + 1) % m->node_count;
        while (!error && !atomic_load(&m->stop))
                error = repair_on_replica(f) == 0 && replica_scan_tree(f) ? replica_pull_changes(f) : -EAGAIN;
        replica_disconnect_primary(f);
        (void)flush_and_report_position(f);
        return error;
}

static void report_error(struct mirror_replica *f, int error)
{
        struct mirror *m = f->mirror;

        switch (error) {
        case 0:
        case -EAGAIN:
        case -EHOSTDOWN:
        case -EUCLEAN: /* reconcile.c rebuilds the manifest. */
        case -ECANCELED: return;
        case -EACCES:
                mirror_set_status_text(
                        m,
                        "authentication with the primary failed: this replica and the primary have different keys; install the same key on both servers");
                return;
        case -ENOSPC: manifest_set_space_reserve(m->manifest_path, false); [[fallthrough]];
        case -EDQUOT:
        case -EIO:
        case -ENOMEM:
        case -EROFS:
                text_format(f->applier.error_text, sizeof(f->applier.error_text),
                            "cannot write the files or the manifest: %s", strerror(-error));
                mirror_set_status_text(
                        m,
                        "this replica cannot write the mirrored files or the manifest %s: %s; check the free space and the state of this server's disks",
                        m->manifest_path, strerror(-error));
                return;
        default:
                /* A replica outside the cluster tries all nodes in turn. Report the error once per cycle, so
                 * that the log does not repeat every node's error forever. */
                if (f->node_index == 0)
                        mirror_set_status_text(
                                m,
                                "the primary does not answer on TCP port %u: %s; check that havend is running there and that no firewall blocks the port",
                                m->port, strerror(-error));
        }
}

/* Waits briefly before the replica role starts without a known primary. A restarted haven-core may be about
 * to say that this node is still the primary, and starting as a replica would prevent it from continuing its
 * timeline (mirror rule M9). */
static void wait_for_role_command(const struct mirror *m)
{
        for (int waited = 0; waited < ROLE_COMMAND_WAIT_MS && !atomic_load(&m->stop); waited += 50)
                usleep(50000);
}

void replica_role_run(struct mirror *m)
{
        struct mirror_replica f;

        if (!m->primary_ip.family && m->node_count == 0)
                wait_for_role_command(m);
        if (atomic_load(&m->stop))
                return;
        replica_role_init(&f, m);
        /* Retry quickly at first, because a new primary is ready a moment after its replicas. */
        for (int delay = 10; !atomic_load(&m->stop); delay += delay < RECONNECT_DELAY_MS ? 10 : 0) {
                report_error(&f, connect_and_replicate(&f));
                mirror_wait_for_event(m, delay);
        }
        replica_role_end(&f);
}
