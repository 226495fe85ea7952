/* Handles the requests that ask whether the nodes have the same files: list, wait and verify. */
#include "mirror/request/request.h"

#include "base/duration.h"
#include "base/json.h"
#include "base/text.h"
#include "mirror/backlog.h"
#include "mirror/integrity/checker.h"
#include "mirror/integrity/repair.h"
#include "mirror/primary/requests.h"
#include "mirror/scan/skip.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define MIRROR_REPLICAS_MAX (MIRROR_NODES_MAX + MIRROR_RECEIVERS_MAX)

struct configured_replica {
        char name[64];
        bool connected;
        struct connected_replica state; /* valid if `connected` is set */
};

/* Lists every node and receiver that should have the files, whether or not it is connected, and returns their
 * number. Their order is the same in every call for one request. */
static size_t request_list_replicas(const struct mirror_request *r,
                                    struct configured_replica ret[static MIRROR_REPLICAS_MAX])
{
        struct connected_replica connected[SERVER_REPLICAS_MAX];
        size_t connections = mirror_server_get_replicas(r->mirror->server, connected);
        const char *nodes = r->node.desired.others, *receivers = r->settings->receivers;
        struct configured_replica next = {0};
        size_t count = 0;

        while (count < MIRROR_REPLICAS_MAX && (mirror_next_word(&nodes, next.name, sizeof(next.name)) ||
                                               mirror_next_word(&receivers, next.name, sizeof(next.name))))
                ret[count++] = next;

        /* Use the newest connection, because a replica that has reconnected may still have its old one
         * too. */
        for (size_t i = 0; i < count; i++)
                for (size_t k = 0; k < connections; k++)
                        if (strcmp(connected[k].node, ret[i].name) == 0 &&
                            connected[k].last_request_ms >= ret[i].state.last_request_ms) {
                                ret[i].connected = true;
                                ret[i].state = connected[k];
                        }
        return count;
}

/* --- haven mirror list ---
 *
 * Answers `haven mirror list` from the list of unreplicated paths (backlog.h). On the primary, it also lists
 * the changes that the replicas have not confirmed. */

#define UNCONFIRMED_CHANGES_MAX 10000 /* maximum number of changes listed for one replica */

struct list_context {
        struct mirror_request *request;
        struct mirror_tree tree;
        const char *replica; /* the replica whose unconfirmed changes are being listed */
};

/* Returns true if the path no longer exists. A scan does not visit the entries below a directory that was
 * moved away, so they can remain in the list of unreplicated paths. */
static bool has_disappeared(const struct mirror_tree *t, const char *path)
{
        struct stat st;

        return path[0] && fstatat(t->root, path, &st, AT_SYMLINK_NOFOLLOW) == -1 &&
               (errno == ENOENT || errno == ENOTDIR);
}

static bool send_backlog_row(void *user, const struct backlog_entry *e)
{
        const struct list_context *l = user;

        if (!request_path_is_below(e->path, l->request->path) ||
            ((e->source == BACKLOG_SCAN || e->source == BACKLOG_SQLITE_SIDECARS) &&
             has_disappeared(&l->tree, e->path)))
                return true;
        json_t *row = json_pack("{s:s, s:s, s:I}", "state", backlog_state_names[e->state], "reason",
                                e->reason, "since", (json_int_t)e->since);
        return request_send_reply_row(l->request, request_set_file_name(row, "path", e->path));
}

static bool send_pending_path_row(const struct list_context *l, const char *path, const char *reason)
{
        json_t *row = json_pack("{s:s, s:s, s:s, s:n}", "state", backlog_state_names[BACKLOG_PENDING], "node",
                                l->replica, "reason", reason, "since");

        return request_send_reply_row(l->request, request_set_file_name(row, "path", path));
}

static void send_unconfirmed_changes(const struct list_context *l, struct manifest_query *changes)
{
        char path[ITEM_PATH_SIZE];
        size_t count = 0;

        MANIFEST_FOR_EACH (c, changes) {
                if (c.row.item.type == ITEM_SKIPPED || !item_path_join(c.dir, c.row.name, path) ||
                    !request_path_is_below(path, l->request->path))
                        continue;
                if (++count > UNCONFIRMED_CHANGES_MAX ||
                    !send_pending_path_row(l, path,
                                           c.row.item.type == ITEM_DELETED
                                                   ? "the replica has not confirmed the deletion yet"
                                                   : "the replica has not confirmed the latest change yet"))
                        break;
        }
        if (count > UNCONFIRMED_CHANGES_MAX)
                send_pending_path_row(
                        l, l->request->path,
                        "the list is truncated: further changes are waiting for the replica's confirmation");
}

static void list_changes_after_version(struct list_context *l, uint64_t after)
{
        struct mirror *m = l->request->mirror;
        struct manifest *manifest;
        int error = manifest_open(m->manifest_path, false, &manifest);

        if (!error) {
                struct version_stamp confirmed = {atomic_load(&m->last_primary_timeline), after};
                manifest_begin(manifest);
                send_unconfirmed_changes(l, manifest_find_changes(manifest, confirmed));
                error = manifest_commit(manifest);
                manifest_close(manifest);
        }
        if (error)
                request_fail(l->request, "cannot read the manifest %s: %s", m->manifest_path,
                             strerror(-error));
}

/* Lists the changes that each replica has not confirmed. A replica can list only the changes that it has
 * tried to apply; only the primary knows the others. */
static void list_unconfirmed_changes(struct list_context *l)
{
        struct configured_replica replica[MIRROR_REPLICAS_MAX];
        size_t count = request_list_replicas(l->request, replica);
        char reason[128];

        for (const struct configured_replica *r = replica; r < replica + count; r++) {
                l->replica = r->name;
                if (!r->connected)
                        send_pending_path_row(l, l->request->path,
                                              "the replica is not connected to the primary");
                else if (r->state.attempted_version == 0)
                        send_pending_path_row(l, l->request->path,
                                              "the replica is comparing all its files with the primary's");
                else
                        list_changes_after_version(l, r->state.attempted_version);
                if (!r->state.is_external || r->state.unfinished == 0)
                        continue;
                text_format(reason, sizeof(reason), "the receiver is missing %llu file%s; see its log",
                            (unsigned long long)r->state.unfinished, r->state.unfinished > 1 ? "s" : "");
                send_pending_path_row(l, "", reason);
        }
        l->replica = nullptr;
}

void request_handle_list(struct mirror_request *r)
{
        struct list_context l = {.request = r};

        if (!request_open_tree(r, &l.tree))
                return;
        if (!backlog_for_each(send_backlog_row, &l))
                request_fail(
                        r,
                        "the list is incomplete, because it has more than %d entries; run the command again when the listed files are resolved",
                        BACKLOG_MAX);
        if (r->node.role == MIRROR_GOAL_PRIMARY)
                list_unconfirmed_changes(&l);
        tree_close(&l.tree);
}

/* --- haven mirror wait ---
 *
 * Runs `haven mirror wait` on the primary: makes the primary announce all changes, and polls until the
 * replicas have confirmed them (mirror rule M31). */

#define POLL_US            10000
#define OFFLINE_TIMEOUT_MS 10000 /* how long to wait for a replica that is disconnected */
#define PUBLISH_TIMEOUT_MS 5000
#define ATTEMPT_TIMEOUT_MS 30000

struct wait_progress {
        int64_t connected_ms; /* when the replica was last seen connected */
        /* time of the replica's first request after the primary had announced the awaited changes; 0 if none
         * yet */
        int64_t first_request_ms;
        bool applied; /* the replica has received the awaited version, and had no change left to apply */
        bool current;
};

struct wait_context {
        struct mirror_request *request;
        /* the replication position to wait for; `timeline` is 0 until the primary has announced all earlier
         * changes */
        struct version_stamp target;
        int64_t published_ms;
        char unpublished_reason[TREE_ERROR_SIZE];
        char omission[TREE_ERROR_SIZE]; /* describes files that the primary does not send, or "" */
        size_t count;
        struct configured_replica replica[MIRROR_REPLICAS_MAX];
        struct wait_progress progress[MIRROR_REPLICAS_MAX];
};

/* Checks whether a replica has all awaited changes. Its replication position is not enough, because the
 * position reflects neither failed deletions nor the attributes of the root directory. The replica must also
 * have processed a reply that was sent after those changes were announced, and have nothing left to apply. */
static void update_progress(const struct wait_context *w, const struct connected_replica *is,
                            struct wait_progress *p)
{
        if (!w->target.timeline || is->last_request_ms <= w->published_ms)
                return;
        if (!p->first_request_ms)
                p->first_request_ms = is->last_request_ms;
        p->applied |= is->last_request_ms > p->first_request_ms &&
                      is->attempted_version >= w->target.version && is->unfinished == 0;
        p->current |= p->applied && is->position >= w->target.version;
}

/* Updates the progress of each replica. Returns the number of replicas that are not up to date and are still
 * worth waiting for. */
static size_t poll_replicas(struct wait_context *w, int64_t now)
{
        size_t awaited = 0;

        w->count = request_list_replicas(w->request, w->replica);
        for (size_t i = 0; i < w->count; i++) {
                struct wait_progress *p = &w->progress[i];

                if (w->replica[i].connected) {
                        p->connected_ms = now;
                        update_progress(w, &w->replica[i].state, p);
                }
                /* Give up on a disconnected replica after OFFLINE_TIMEOUT_MS. That time must also have passed
                 * since the changes were announced, because a replica cannot connect before the primary's
                 * first scan has ended. */
                awaited += !p->current && (now - p->connected_ms < OFFLINE_TIMEOUT_MS ||
                                           now - w->published_ms < OFFLINE_TIMEOUT_MS);
        }
        return awaited;
}

static bool is_still_primary(const struct wait_context *w)
{
        struct mirror *m = w->request->mirror;

        return request_get_node_state().role == MIRROR_GOAL_PRIMARY &&
               (!w->target.timeline || atomic_load(&m->last_primary_timeline) == w->target.timeline);
}

static void describe_replica(const struct wait_context *w, size_t i, char *text, size_t size)
{
        const struct configured_replica *r = &w->replica[i];

        if (w->progress[i].current)
                text_copy(text, size,
                          w->omission[0] ? "lacks the files that the primary skips" : "is up to date");
        else if (!r->connected)
                text_copy(text, size, "is not connected to the primary");
        else if (w->target.timeline && r->state.error[0])
                text_format(text, size, "cannot apply all changes: %s", r->state.error);
        else if (w->target.timeline && r->state.unfinished > 0)
                text_format(text, size, "is missing %llu file%s; see 'haven mirror list'",
                            (unsigned long long)r->state.unfinished, r->state.unfinished > 1 ? "s" : "");
        else
                text_copy(text, size, "has not confirmed all changes yet");
}

static void send_results(const struct wait_context *w, bool timed_out, int64_t timeout_ms)
{
        char text[320], lagging[MIRROR_REQUEST_ERROR_SIZE] = "", timeout[DURATION_TEXT_SIZE];
        size_t n = 0;

        for (size_t i = 0; i < w->count; i++) {
                describe_replica(w, i, text, sizeof(text));
                text_sanitize(text);
                request_send_reply_row(w->request,
                                       json_pack("{s:s, s:b, s:s}", "node", w->replica[i].name, "current",
                                                 w->progress[i].current && !w->omission[0], "text", text));
                if (!w->progress[i].current)
                        n += text_format(lagging + n, sizeof(lagging) - n, "%s%s %s", n ? "; " : "",
                                         w->replica[i].name, text);
        }
        if (timed_out)
                request_fail(w->request, "timed out after %s: %s",
                             duration_format_exact(span_ms(timeout_ms), timeout),
                             w->target.timeline ? lagging : w->unpublished_reason);
        else if (n > 0)
                request_fail(w->request, "%s", lagging);
        else if (w->omission[0])
                request_fail(w->request,
                             "on the primary, %s; exclude the path if the replicas do not need it",
                             w->omission);
}

static void await_replicas(struct wait_context *w, const struct publish_request *publication,
                           int64_t timeout_ms)
{
        int64_t began = mirror_now_ms();

        for (;; usleep(POLL_US)) {
                if (!w->target.timeline) {
                        w->target = primary_request_result(publication, w->unpublished_reason);
                        w->published_ms = mirror_now_ms();
                }
                int64_t now = mirror_now_ms();
                bool ended = poll_replicas(w, now) == 0 && w->target.timeline;
                if (!is_still_primary(w)) {
                        request_fail(w->request,
                                     "the primary has stopped or restarted; run the command again");
                        return;
                }
                if (ended || now - began >= timeout_ms || request_is_cancelled(w->request)) {
                        (void)scan_describe_omissions(w->request->path, OMISSIONS_FOR_COMMANDS, w->omission,
                                                      sizeof(w->omission));
                        send_results(w, !ended, timeout_ms);
                        return;
                }
        }
}

void request_handle_wait(struct mirror_request *r)
{
        struct wait_context w = {.request = r};
        struct publish_request publication;

        if (r->node.role != MIRROR_GOAL_PRIMARY) {
                request_fail(r, "no node is the primary; see 'haven status'");
                return;
        }
        primary_request_publish(r->mirror, &publication);
        await_replicas(&w, &publication, json_get_integer(r->arguments, "timeout_ms"));
        primary_request_end(&publication);
}

/* Returns a connected node that has not tried to apply the changes up to `version`, or NULL. */
static const char *find_node_behind(const struct wait_context *w, uint64_t version)
{
        for (const struct configured_replica *r = w->replica; r < w->replica + w->count; r++)
                if (r->connected && !r->state.is_external && r->state.attempted_version < version)
                        return r->name;
        return nullptr;
}

void request_await_attempts(struct mirror_request *r)
{
        struct wait_context w = {.request = r};
        struct publish_request publication;
        int64_t began = mirror_now_ms();
        const char *behind;

        /* A busy or unreadable file can delay the result forever, but does not delay the other changes. */
        primary_request_publish(r->mirror, &publication);
        while (!(w.target = primary_request_result(&publication, w.unpublished_reason)).timeline &&
               mirror_now_ms() - began < PUBLISH_TIMEOUT_MS)
                usleep(POLL_US);
        primary_request_end(&publication);
        pthread_mutex_lock(&r->mirror->lock);
        uint64_t version = w.target.timeline ? w.target.version : r->mirror->status.position.version;
        pthread_mutex_unlock(&r->mirror->lock);
        do {
                usleep(POLL_US);
                w.count = request_list_replicas(r, w.replica);
                behind = find_node_behind(&w, version);
        } while (behind && mirror_now_ms() - began < ATTEMPT_TIMEOUT_MS && !request_is_cancelled(r));
        if (behind)
                request_fail(r, "node %s has not received all changes yet; run the command again", behind);
}

/* --- haven mirror verify ---
 *
 * Runs `haven mirror verify` on one node: compares the entries with the primary's, checks the contents, and
 * optionally repairs them. */

#define PROGRESS_INTERVAL_MS 1000 /* ms between two progress reports to `haven mirror verify` */
/* If a replica has no connection to the primary for this many ms, its files are verified without comparing
 * its file list with the primary's. */
#define DISCONNECT_TIMEOUT_MS 10000
#define COMPARISON_POLL_US    50000

struct verification {
        struct mirror_request *request;
        struct checker checker;
        int64_t reported_ms;
        uint64_t files, bytes, skipped;
        uint64_t unread;   /* skipped files that could not be read */
        uint64_t unlisted; /* mismatches that did not fit into the list of damaged files */
        /* a JSON object for each file with a wrong checksum; its member "inode" identifies the file */
        json_t *mismatches;
};

static bool send_row(const struct verification *v, const char *type, json_t *row)
{
        json_object_set_new(row, "type", json_string(type));
        json_object_set_new(row, "node", json_string(v->request->settings->node));
        return request_send_reply_row(v->request, row);
}

static bool report_progress(void *user, uint64_t bytes)
{
        struct verification *v = user;

        if (mirror_now_ms() < v->reported_ms + PROGRESS_INTERVAL_MS)
                return true;
        v->reported_ms = mirror_now_ms();
        if (request_get_node_state().role != v->request->node.role || !tree_is_available(&v->checker.tree))
                return request_fail(
                        v->request,
                        "the verification was interrupted, because the node's role (primary or replica) changed or the mirrored directory became unavailable; run the command again");
        return send_row(v, "progress", json_pack("{s:I}", "files", (json_int_t)v->files));
}

/* Requests a full scan and, on a replica, a comparison of all entries with the primary's, and waits for the
 * result. Returns false if this replica's entries could not be compared with the primary's. */
static bool wait_for_full_comparison(struct verification *v, uint64_t *ret_missing)
{
        uint64_t ticket = repair_request_full_comparison();
        int64_t deadline = mirror_now_ms() + DISCONNECT_TIMEOUT_MS;

        while (!repair_is_comparison_done(ticket, ret_missing)) {
                if (atomic_load(&v->request->mirror->connected) ||
                    v->request->node.role == MIRROR_GOAL_PRIMARY)
                        deadline = mirror_now_ms() + DISCONNECT_TIMEOUT_MS;
                if (mirror_now_ms() > deadline || !checker_report_progress(&v->checker, 0))
                        return false;
                usleep(COMPARISON_POLL_US);
        }
        return true;
}

static void report_unread_file(struct verification *v, const char *path)
{
        char reason[DAMAGE_REASON_SIZE];

        text_format(reason, sizeof(reason), "was not verified, because it cannot be read: %s",
                    strerror(v->checker.read_error));
        json_t *row = json_pack("{s:s, s:s, s:b}", "state", "unverified", "reason", reason, "repaired", 0);
        (void)send_row(v, "file", request_set_file_name(row, "path", path));
        v->unread++;
}

/* Verifies one file against its checksum, counts the result, and frees the manifest row `r`. */
static void verify_and_count_file(struct verification *v, const char *dir, struct manifest_row *r)
{
        struct damaged_file d, listed;
        enum checker_result result = checker_verify_file(&v->checker, dir, r, &d);

        v->skipped += result == CHECKER_SKIPPED;
        v->files += result != CHECKER_SKIPPED;
        v->bytes += result != CHECKER_SKIPPED ? r->item.size : 0;
        manifest_row_destroy(r);
        if (result == CHECKER_SKIPPED && v->checker.read_error)
                report_unread_file(v, d.path);
        if (result != CHECKER_MISMATCH)
                return;
        if (!damage_get(d.inode, &listed)) {
                v->unlisted++;
                return;
        }
        char reason[2 * DAMAGE_REASON_SIZE];
        d.failure[0] = '\0';
        damage_describe(&d, reason, sizeof(reason));
        json_t *row = json_pack("{s:I, s:s, s:s}", "inode", (json_int_t)d.inode, "state",
                                damage_type_names[d.kind], "reason", reason);
        json_array_append_new(v->mismatches, request_set_file_name(row, "path", d.path));
}

/* Verifies the file `path` or all files below it. The directories below a path share it as a prefix, and are
 * therefore adjacent in the manifest. */
static int verify_files_below_path(struct verification *v, const char *path)
{
        struct checker_cursor at;
        struct manifest_row r;
        int found = checker_find_file(&v->checker, path, &at, &r);

        if (found > 0)
                verify_and_count_file(v, at.dir, &r);
        if (found != 0)
                return found < 0 ? found : 0;
        memcpy(at.dir, path, strlen(path) + 1);
        at.name[0] = '\0';
        while (!v->checker.stopped && (found = checker_next_file(&v->checker, &at, &r)) > 0) {
                if (request_path_is_below(at.dir, path))
                        verify_and_count_file(v, at.dir, &r);
                else
                        manifest_row_destroy(&r);
                if (strncmp(at.dir, path, strlen(path)) != 0)
                        break;
        }
        return found < 0 ? found : 0;
}

static void report_mismatched_files(struct verification *v, json_t *summary)
{
        char reason[2 * DAMAGE_REASON_SIZE];
        json_int_t repaired = 0;
        struct damaged_file d;

        for (size_t i = 0; i < json_array_size(v->mismatches); i++) {
                json_t *row = json_incref(json_array_get(v->mismatches, i));
                bool remains = damage_get((uint64_t)json_get_integer(row, "inode"), &d);

                if (remains) {
                        damage_describe(&d, reason, sizeof(reason));
                        json_object_set_new(row, "reason", json_string(reason));
                }
                repaired += !remains;
                json_object_del(row, "inode");
                json_object_set_new(row, "repaired", json_boolean(!remains));
                (void)send_row(v, "file", row);
        }
        json_object_set_new(
                summary, "mismatches",
                json_integer((json_int_t)json_array_size(v->mismatches) + (json_int_t)v->unlisted));
        json_object_set_new(summary, "repaired", json_integer(repaired));
}

static bool is_known_path(struct checker *c, const char *path)
{
        auto_row struct manifest_row r = {0};

        manifest_begin(c->manifest);
        bool known = manifest_get_path(c->manifest, path, &r) && r.item.type != ITEM_DELETED &&
                     r.item.type != ITEM_SKIPPED;
        return manifest_commit(c->manifest) < 0 || known || !path[0];
}

static bool run_verification(struct verification *v)
{
        struct mirror_request *r = v->request;
        uint64_t missing = 0;

        manifest_check_integrity(v->checker.manifest);
        if (manifest_is_damaged())
                return request_fail(r, "the manifest is damaged and is being rebuilt; run the command again");
        bool compared = wait_for_full_comparison(v, &missing);
        if (!is_known_path(&v->checker, r->path))
                return request_fail(
                        r,
                        "the path does not exist or is not replicated; 'haven mirror list' shows the skipped paths");
        int error = verify_files_below_path(v, r->path);
        if (error)
                return request_fail(r, "cannot read the manifest: %s", strerror(-error));
        if (json_get_bool(r->arguments, "repair"))
                repair_files(&v->checker, r->path, true);
        if (v->checker.stopped)
                return false;
        json_t *summary = json_pack("{s:b, s:I, s:I, s:I, s:b, s:I, s:I}", "primary",
                                    r->node.role == MIRROR_GOAL_PRIMARY, "files", (json_int_t)v->files,
                                    "bytes", (json_int_t)v->bytes, "skipped", (json_int_t)v->skipped,
                                    "compared", compared, "missing", (json_int_t)(compared ? missing : 0),
                                    "last_scrub", (json_int_t)scrub_last_completion_time());
        report_mismatched_files(v, summary);
        damage_report();
        (void)send_row(v, "summary", summary);
        char omission[TREE_ERROR_SIZE];
        if (scan_describe_omissions(r->path, OMISSIONS_FOR_COMMANDS, omission, sizeof(omission)) > 0)
                return request_fail(r, "not all files were verified: %s", omission);
        return v->unread == 0 || request_fail(r, "not all files were verified: %llu cannot be read",
                                              (unsigned long long)v->unread);
}

void request_handle_verify(struct mirror_request *r)
{
        struct verification v = {.request = r,
                                 .checker = {.mirror = r->mirror, .progress = report_progress, .user = &v}};
        char why[TREE_ERROR_SIZE] =
                "the mirrored directory is not available on this node; see 'haven status'";

        if (!r->node.tree_is_open || !checker_open(&v.checker, r->settings->path, why)) {
                request_fail(r, "%s", why);
                return;
        }
        v.mismatches = json_array();
        if (checker_report_progress(&v.checker, 0))
                run_verification(&v);
        json_decref(v.mismatches);
        checker_close(&v.checker);
}
