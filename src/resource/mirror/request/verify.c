/* Runs `haven mirror verify` on one node: compares the entries with the primary's, checks the contents, and
 * optionally repairs them. */
#include "resource/mirror/request/request.h"

#include "base/json.h"
#include "base/text.h"
#include "resource/mirror/integrity/repair.h"
#include "resource/mirror/integrity/scrub.h"
#include "resource/mirror/scan/skip.h"

#include <string.h>
#include <unistd.h>

#define PROGRESS_INTERVAL_MS 1000 /* ms between two progress reports to `haven mirror verify` */
/* If a replica has no connection to the primary for this many ms, its files are verified without comparing
 * its file list with the primary's. */
#define DISCONNECT_TIMEOUT_MS 10000
#define POLL_US               50000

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
                usleep(POLL_US);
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
                                damage_type_name(d.kind), "reason", reason);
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
