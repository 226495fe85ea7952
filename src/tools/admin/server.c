/* The mode `serve` of haven-admin: answers the requests of one session. haven-core passes the accepted
 * connection as standard input. */
#include "base/cleanup.h"
#include "base/file.h"
#include "base/json.h"
#include "base/log.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/types/volume/settings.h"
#include "tools/admin/admin.h"
#include "tools/admin/change/named_files.h"
#include "tools/admin/change/prediction.h"
#include "tools/admin/channel.h"
#include "tools/admin/config_files.h"
#include "tools/admin/copy/listed_path.h"
#include "tools/admin/copy/projects.h"
#include "tools/admin/copy/record.h"
#include "tools/admin/copy/units.h"
#include "tools/admin/file_access.h"
#include "tools/admin/install.h"
#include "tools/transfer/stage.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <unistd.h>

struct server {
        const struct daemon_options *options;
        /* The descriptor from version_store_lock(), or -1 until a request needs the lock. The lock is held
         * until the session ends, or until the request "unlock". */
        int lock_fd;
        int hold_fd;  /* the locked VOLUME_HOLD_FILE, or -1 */
        int quiet_ms; /* how much longer than usual the coordinator may be silent */
        /* the configuration version that the request "prepare" has written to disk, but that is not committed
         * yet; or NULL */
        json_t *prepared;
        json_t *pending_files;         /* what the request "files" has written (named_files.h) */
        json_t *tree;                  /* the result of the last "read-path" */
        struct file_transfer transfer; /* what the request "stage-path" has prepared */
        int image_upload;              /* the connection through which an image is being loaded, or -1 */
        bool is_copy_incomplete;       /* "commit-paths" has failed, and could not be undone */
};

/* --- queries --- */

static json_t *handle_status_request(struct server *s, const json_t *request,
                                     char why[static ADMIN_ERROR_SIZE])
{
        char failure[ADMIN_ERROR_SIZE + 64] = "";
        json_auto_t *current = version_store_current(s->options);
        bool installed = current && install_is_done(s->options, current);

        if (installed || file_read(PATH_FORMAT("%s/%s", s->options->run_dir, PATH_APPLY_FAILURE), failure,
                                   sizeof(failure) - 1) < 0)
                failure[0] = '\0';
        return json_pack("{s:o*, s:b, s:o}", "version", version_summary(current), "installed", installed,
                         "failure", admin_sanitize_text(failure));
}

static json_t *handle_history_request(struct server *s, const json_t *request,
                                      char why[static ADMIN_ERROR_SIZE])
{
        return json_pack("{s:o}", "history", version_store_history(s->options));
}

static json_t *handle_snapshot_request(struct server *s, const json_t *request,
                                       char why[static ADMIN_ERROR_SIZE])
{
        json_t *snapshot = version_store_find_snapshot(s->options, json_get_integer(request, "number"));

        if (!snapshot)
                admin_fail(why, "there is no version %lld; see 'haven apply --list'",
                           (long long)json_get_integer(request, "number"));
        return snapshot ? json_pack("{s:o}", "snapshot", snapshot) : nullptr;
}

static json_t *handle_report_request(struct server *s, const json_t *request,
                                     char why[static ADMIN_ERROR_SIZE])
{
        return admin_collect_report_files(s->options->run_dir, why);
}

/* --- requests that hold the lock --- */

static json_t *handle_lock_request(struct server *s, const json_t *request, char why[static ADMIN_ERROR_SIZE])
{
        auto_config struct config *running = admin_load_running_config(s->options->run_dir, why);

        if (!running)
                return nullptr;
        return json_pack("{s:b, s:s, s:o, s:o, s:o*}", "takes_files", true, "path", s->options->config,
                         "running", snapshot_digest(running), "disk", snapshot_from_disk(s->options->config),
                         "version", version_store_current(s->options));
}

static void discard_staged_version(struct server *s)
{
        if (!s->prepared)
                return;
        admin_files_discard_staged(s->options->config, version_snapshot_to_install(s->prepared));
        version_store_discard_staged(s->options);
        json_decref(s->prepared);
        s->prepared = nullptr;
}

static json_t *config_version_from_request(const json_t *request, char why[static ADMIN_ERROR_SIZE])
{
        json_t *version = json_object_get(request, "version");

        if (!version_is_valid(version))
                admin_fail(why,
                           "the configuration version has an unknown format; upgrade haven on this node");
        return version_is_valid(version) ? version : nullptr;
}

static json_t *handle_files_request(struct server *s, const json_t *request,
                                    char why[static ADMIN_ERROR_SIZE])
{
        json_auto_t *notes = json_array();
        bool good = named_files_stage(s->options->config, request, s->pending_files, notes, why);

        return good ? json_pack("{s:O}", "notes", notes) : nullptr;
}

static json_t *handle_keep_files_request(struct server *s, const json_t *request,
                                         char why[static ADMIN_ERROR_SIZE])
{
        return named_files_commit(s->pending_files, why) ? json_object() : nullptr;
}

/* `haven edit` starts from the files on its node, so it cannot lose a local edit of them. */
static bool may_overwrite_local_edit(const struct server *s, const json_t *request)
{
        json_auto_t *disk =
                json_object_get(request, "merged") ? snapshot_from_disk(s->options->config) : nullptr;

        return json_get_bool(request, "force") ||
               snapshot_files_equal(disk, json_object_get(request, "merged"));
}

static json_t *handle_prepare_request(struct server *s, const json_t *request,
                                      char why[static ADMIN_ERROR_SIZE])
{
        json_t *version = config_version_from_request(request, why);
        json_auto_t *notes = json_array();
        json_auto_t *check =
                version ? install_check_version(s->options, version, may_overwrite_local_edit(s, request),
                                                version_get_state(version) == VERSION_UNCONFIRMED, notes, why)
                        : nullptr;
        bool good = check != nullptr;

        discard_staged_version(s);
        if (good && !json_get_bool(request, "dry_run")) {
                s->prepared = json_incref(version);
                good = install_prepare_arbiter_change(s->options, check, why) &&
                       version_store_stage(s->options, version, why) &&
                       install_stage_version(s->options, version, notes, why);
        }
        if (good)
                return json_pack(
                        "{s:O, s:O, s:o*}", "check", check, "notes", notes, "obstacles",
                        json_get_bool(request, "predict")
                                ? admin_find_start_obstacles(s->options, version_snapshot_to_install(version))
                                : nullptr);
        discard_staged_version(s);
        return nullptr;
}

/* Makes the prepared configuration version this node's current one. Before that, asks havend to run the
 * `sync` mode (sync.c), which finishes the installation if this process dies after recording the version. */
static bool commit_staged_version(struct server *s, const json_t *version, const json_t *request,
                                  char why[static ADMIN_ERROR_SIZE])
{
        return admin_request_daemon_operation(s->options->run_dir, "sync", why) &&
               version_store_commit(s->options, version, span_ms(json_get_integer(request, "remaining_ms")),
                                    why);
}

static json_t *handle_commit_request(struct server *s, const json_t *request,
                                     char why[static ADMIN_ERROR_SIZE])
{
        json_t *notes = json_array(), *response = nullptr;

        if (!s->prepared)
                admin_fail(why, "no version was prepared");
        else if (commit_staged_version(s, s->prepared, request, why) &&
                 install_activate_version(s->options, s->prepared, notes, why))
                response = json_pack("{s:O}", "notes", notes);
        json_decref(notes);
        discard_staged_version(s);
        return response;
}

/* Handles the request "offer", which passes on a configuration version that some node has already committed.
 * Records and installs the version if it is newer than this node's. A failure to install the version is
 * reported in the member "failure" of the response, but does not fail the request. */
static json_t *handle_version_offer_request(struct server *s, const json_t *request,
                                            char why[static ADMIN_ERROR_SIZE])
{
        json_t *version = config_version_from_request(request, why),
               *current = version_store_current(s->options);
        bool newer = admin_compare_versions(version, current) > 0;

        json_decref(current);
        discard_staged_version(s);
        if (!version || (newer && !(version_store_stage(s->options, version, why) &&
                                    commit_staged_version(s, version, request, why))))
                return nullptr;
        bool failed = newer && !install_version_if_needed(s->options, version, why);
        return json_pack("{s:o}", "failure", admin_sanitize_text(failed ? why : ""));
}

/* The hold ends with the session, so it cannot outlast the command. */
static json_t *handle_hold_volumes_request(struct server *s, const json_t *request,
                                           char why[static ADMIN_ERROR_SIZE])
{
        const char *path = PATH_FORMAT("%s/" VOLUME_HOLD_FILE, s->options->run_dir);

        if (s->hold_fd == -1)
                s->hold_fd = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
        if (s->hold_fd != -1 && flock(s->hold_fd, LOCK_SH) == 0)
                return json_object();
        admin_fail(why, "cannot lock %s: %m", path);
        return nullptr;
}

static json_t *handle_unlock_request(struct server *s, const json_t *request,
                                     char why[static ADMIN_ERROR_SIZE])
{
        discard_staged_version(s);
        cleanup_close(&s->lock_fd);
        s->quiet_ms = (int)MAX(0, MIN(json_get_integer(request, "quiet_ms"), INT_MAX));
        return json_object();
}

static json_t *handle_install_keys_request(struct server *s, const json_t *request,
                                           char why[static ADMIN_ERROR_SIZE])
{
        return admin_install_keys(s->options->run_dir, json_object_get(request, "keys"), why) ? json_object()
                                                                                              : nullptr;
}

static json_t *handle_leave_request(struct server *s, const json_t *request,
                                    char why[static ADMIN_ERROR_SIZE])
{
        return admin_leave_cluster(json_object_get(request, "teardown"), why) ? json_object() : nullptr;
}

/* --- haven copy --- */

static_assert(ADMIN_ERROR_SIZE == FILE_TRANSFER_ERROR_SIZE);

/* Every copy begins with this request. Release 0.6.0 does not send `streams`, and has the contents in its trees. */
static json_t *handle_read_path_request(struct server *s, const json_t *request,
                                        char why[static ADMIN_ERROR_SIZE])
{
        const char *path = json_get_string(request, "path");

        if (!json_get_bool(request, "streams")) {
                admin_fail(
                        why,
                        "its release of haven is newer, and copies files in another way; nothing was changed; upgrade all nodes first");
                return nullptr;
        }
        json_decref(s->tree);
        s->tree = copy_read_listed_path(s->options, path, why);
        if (!s->tree)
                return nullptr;
        return json_pack("{s:O, s:o, s:o, s:b}", "tree", s->tree, "parents",
                         file_access_describe_existing_parents(path), "deleted",
                         copy_record_find_deleted(s->options->state_dir, path, s->tree), "streams", true);
}

static int append_bytes(const void *bytes, size_t n, void *end)
{
        *(char **)end = mempcpy(*(char **)end, bytes, n);
        return 0;
}

static json_t *handle_read_file_request(struct server *s, const json_t *request,
                                        char why[static ADMIN_ERROR_SIZE])
{
        const char *path = json_get_string(request, "path");
        const json_t *entry = json_object_get(s->tree, path);
        json_int_t size = json_get_integer_or(entry, "size", -1);

        if (size < 0 || size > FILE_TREE_SMALL_BYTES) {
                admin_fail(why, "%s is not a small file of the path that was last read", path);
                return nullptr;
        }
        char *data = malloc((size_t)size + 1);
        int error = data ? file_tree_read_content(path, entry, append_bytes, &(char *){data}) : -ENOMEM;
        json_t *response = error ? nullptr : json_pack("{s:o}", "data", file_tree_encode(data, (size_t)size));

        free(data);
        if (error)
                admin_fail(why, "cannot read %s: %s", path, file_tree_error_text(error));
        return response;
}

static json_t *handle_record_path_request(struct server *s, const json_t *request,
                                          char why[static ADMIN_ERROR_SIZE])
{
        const char *path = json_get_string(request, "path");
        json_auto_t *tree = copy_read_listed_path(s->options, path, why);

        if (!tree ||
            !copy_record_update(s->options->state_dir, path, tree, json_get_bool(request, "partial"), why))
                return nullptr;
        return json_object();
}

static json_t *handle_stage_path_request(struct server *s, const json_t *request,
                                         char why[static ADMIN_ERROR_SIZE])
{
        const char *path = json_get_string(request, "path");
        json_auto_t *old = copy_read_listed_path(s->options, path, why);
        json_t *tree = json_object_get(request, "tree"), *wanted = nullptr;

        if (old && !file_tree_fits(tree, FILE_TREE_BYTES_MAX))
                admin_fail(why, "%s would exceed the limit of 1 GiB or 10,000 entries; list smaller paths",
                           path);
        else if (old && copy_create_parents(path, json_object_get(request, "parents"), why))
                wanted = file_transfer_stage(&s->transfer, path, old, tree, why);
        if (wanted)
                return json_pack("{s:o}", "wanted", wanted);
        file_transfer_discard(&s->transfer);
        return nullptr;
}

static json_t *handle_stage_data_request(struct server *s, const json_t *request,
                                         char why[static ADMIN_ERROR_SIZE])
{
        size_t size = 0;
        auto_free char *data = file_tree_decode(json_object_get(request, "data"), &size);

        if (!data)
                admin_fail(why, "the received content is malformed");
        else if (file_transfer_write(&s->transfer, data, size, why))
                return json_object();
        file_transfer_discard(&s->transfer);
        return nullptr;
}

static json_t *handle_save_paths_request(struct server *s, const json_t *request,
                                         char why[static ADMIN_ERROR_SIZE])
{
        char saved[PATH_MAX + 1];

        if (!file_transfer_save_replaced(&s->transfer, PATH_FORMAT("%s/replaced", s->options->state_dir),
                                         saved, why))
                return nullptr;
        return json_pack("{s:o}", "saved", admin_sanitize_text(saved));
}

static bool undo_copy(struct server *s, char why[static ADMIN_ERROR_SIZE])
{
        bool reloads = file_transfer_has_changed(&s->transfer, copy_is_unit_path),
             good = file_transfer_undo(&s->transfer, why);
        char ignored[ADMIN_ERROR_SIZE];

        if (reloads)
                (void)copy_reload_units(ignored);
        file_transfer_discard(&s->transfer);
        return good;
}

/* The coordinator continues with "undo-paths" or "keep-paths". */
static json_t *handle_commit_paths_request(struct server *s, const json_t *request,
                                           char why[static ADMIN_ERROR_SIZE])
{
        bool good = file_transfer_commit(&s->transfer, why) &&
                    (!file_transfer_has_changed(&s->transfer, copy_is_unit_path) || copy_reload_units(why));
        char failure[ADMIN_ERROR_SIZE];

        s->is_copy_incomplete = !good && !undo_copy(s, failure);
        if (s->is_copy_incomplete)
                admin_fail(why, "%s; %s", why, failure);
        return good ? json_object() : nullptr;
}

static json_t *handle_undo_paths_request(struct server *s, const json_t *request,
                                         char why[static ADMIN_ERROR_SIZE])
{
        bool good = s->is_copy_incomplete ? admin_fail(why, "not all files could be restored")
                                          : undo_copy(s, why);

        return good ? json_object() : nullptr;
}

static json_t *handle_keep_paths_request(struct server *s, const json_t *request,
                                         char why[static ADMIN_ERROR_SIZE])
{
        file_transfer_discard(&s->transfer);
        (void)admin_request_daemon_operation(s->options->run_dir, "recheck", why);
        return json_object();
}

static json_t *handle_image_request(struct server *s, const json_t *request,
                                    char why[static ADMIN_ERROR_SIZE])
{
        return copy_handle_image_request(&s->image_upload, request, why);
}

static const struct operation {
        const char *name;
        bool needs_lock;
        json_t *(*run)(struct server *s, const json_t *request, char why[static ADMIN_ERROR_SIZE]);
} operations[] = {
        {"status", false, handle_status_request},
        {"history", false, handle_history_request},
        {"snapshot", false, handle_snapshot_request},
        {"report", false, handle_report_request},
        {"lock", true, handle_lock_request},
        {"prepare", true, handle_prepare_request},
        {"commit", true, handle_commit_request},
        {"offer", true, handle_version_offer_request},
        {"hold-volumes", false, handle_hold_volumes_request},
        {"unlock", false, handle_unlock_request},
        {"keys", true, handle_install_keys_request},
        {"leave", false, handle_leave_request},
        {"files", true, handle_files_request},
        {"keep-files", true, handle_keep_files_request},
        {"read-path", false, handle_read_path_request},
        {"read-file", false, handle_read_file_request},
        {"stage-path", true, handle_stage_path_request},
        {"stage-data", true, handle_stage_data_request},
        {"save-paths", true, handle_save_paths_request},
        {"commit-paths", true, handle_commit_paths_request},
        {"undo-paths", true, handle_undo_paths_request},
        {"keep-paths", true, handle_keep_paths_request},
        {"record-path", true, handle_record_path_request},
        {"image", false, handle_image_request},
};

static json_t *dispatch_request(struct server *s, const json_t *request)
{
        char why[ADMIN_ERROR_SIZE] =
                "the request is unknown to the release of haven on this node; upgrade it";
        json_t *response = nullptr;

        for (const struct operation *op = operations; op < operations + ARRAY_SIZE(operations); op++) {
                if (strcmp(op->name, json_get_string(request, "op")) != 0)
                        continue;
                if (op->needs_lock && s->lock_fd == -1)
                        s->lock_fd = version_store_lock(s->options, why);
                if (!op->needs_lock || s->lock_fd != -1)
                        response = op->run(s, request, why);
        }
        return response ? response : json_pack("{s:o}", "error", admin_sanitize_text(why));
}

int admin_serve_main(const struct daemon_options *o)
{
        struct server s = {.options = o, .lock_fd = -1, .hold_fd = -1, .image_upload = -1};
        char why[ADMIN_ERROR_SIZE];
        struct config *c = admin_load_running_config(o->run_dir, why);
        struct channel *channel =
                c ? admin_channel_accept(c, fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3), why) : nullptr;

        config_free(c);
        if (!channel) {
                log_warning("rejected a connection to the administration port: %s", why);
                return 1;
        }
        s.pending_files = json_array();
        for (json_t *request; (request = admin_channel_receive(channel)); json_decref(request)) {
                json_auto_t *response = dispatch_request(&s, request);
                admin_channel_send(channel, response);
                (void)channel_wait_readable(channel, s.quiet_ms);
        }
        discard_staged_version(&s);
        named_files_discard(s.pending_files);
        json_decref(s.pending_files);
        file_transfer_discard(&s.transfer);
        json_decref(s.tree);
        channel_close(channel);
        cleanup_close(&s.lock_fd);
        cleanup_close(&s.hold_fd);
        return 0;
}
