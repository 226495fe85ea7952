/* Installation of a configuration version on one node by haven-admin, including the detection and backup of
 * local edits. */
#include "tools/admin/install.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/json.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "tools/admin/config_files.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

/* The marker file that records the configuration version that was last installed on this node: {"id": ID,
 * "reverted": BOOL, "snapshot": SNAPSHOT}. */
#define INSTALLED_MARKER_FILE "installed.json"

/* Where the configuration files on this node's disk came from. */
enum config_files_origin {
        /* the files are identical to those of a version that `haven apply` has recorded */
        ORIGIN_KNOWN_VERSION,
        /* a single file with all includes expanded, left by an installation that was interrupted or could not
         * use the includes */
        ORIGIN_FLATTENED,
        /* the settings equal those of an earlier configuration of the cluster, but the comments or layout
         * differ */
        ORIGIN_EARLIER_CONFIG,
        ORIGIN_EDITED,
};

/* The configuration files that are currently on this node. */
struct local_config_files {
        json_t *disk;
        json_t *installed; /* the configuration files that haven-admin last installed on this node, or NULL */
        enum config_files_origin origin;
        char edited_path[PATH_MAX]; /* for ORIGIN_EDITED: an affected file, for messages */
};

static bool matches_known_config_digest(const json_t *version, const json_t *snapshot)
{
        const json_t *ancestors = json_object_get(version, "ancestors"),
                     *digest = json_object_get(snapshot, "digest");

        for (size_t i = 0; i < json_array_size(ancestors); i++)
                if (json_equal(json_array_get(ancestors, i), digest))
                        return true;
        return json_equal(json_object_get(json_object_get(version, "next"), "digest"), digest);
}

static bool is_flattened_snapshot(const json_t *snapshot)
{
        const json_t *text = json_object_get(snapshot_find_file(snapshot, ""), "text");

        return text && json_equal(text, json_object_get(snapshot, "flat"));
}

static enum config_files_origin determine_config_files_origin(const json_t *disk, const json_t *installed,
                                                              const json_t *version)
{
        if (snapshot_files_equal(disk, installed) ||
            snapshot_files_equal(disk, json_object_get(version, "next")) ||
            snapshot_files_equal(disk, json_object_get(version, "previous")))
                return ORIGIN_KNOWN_VERSION;
        if (!matches_known_config_digest(version, disk))
                return ORIGIN_EDITED;
        if (is_flattened_snapshot(disk))
                return ORIGIN_FLATTENED;
        /* The settings on disk are those of a known configuration, but the text is not. If they are the
         * settings that were installed last, someone has since changed comments or layout on this node, which
         * counts as a local edit. */
        return json_equal(json_object_get(disk, "digest"), json_object_get(installed, "digest"))
                       ? ORIGIN_EDITED
                       : ORIGIN_EARLIER_CONFIG;
}

/* Returns true if installing `file` would overwrite a different existing file that is not part of the present
 * configuration. */
static bool overwrites_unrelated_file(const struct daemon_options *o, const struct local_config_files *local,
                                      const json_t *file, char path[static PATH_MAX])
{
        return local->origin != ORIGIN_FLATTENED &&
               !snapshot_find_file(local->disk, json_get_string(file, "name")) &&
               admin_file_differs(snapshot_file_path(o->config, file, path), file);
}

static void read_local_files(const struct daemon_options *o, const json_t *version,
                             struct local_config_files *local)
{
        const json_t *files = json_object_get(version_snapshot_to_install(version), "files");
        json_auto_t *marker = version_store_read(o, INSTALLED_MARKER_FILE);
        char path[PATH_MAX];

        local->disk = snapshot_from_disk(o->config);
        local->installed = json_incref(json_object_get(marker, "snapshot"));
        local->origin = access(o->config, F_OK) == 0
                                ? determine_config_files_origin(local->disk, local->installed, version)
                                : ORIGIN_KNOWN_VERSION;
        text_format(local->edited_path, PATH_MAX, "%s%s", o->config,
                    json_array_size(json_object_get(local->disk, "files")) > 1 ? " or a file that it includes"
                                                                               : "");
        for (size_t i = 0; i < json_array_size(files) && local->origin != ORIGIN_EDITED; i++)
                if (overwrites_unrelated_file(o, local, json_array_get(files, i), path)) {
                        local->origin = ORIGIN_EDITED;
                        text_copy(local->edited_path, PATH_MAX, path);
                }
}

static void free_local_files(struct local_config_files *local)
{
        json_decref(local->disk);
        json_decref(local->installed);
}

/* A read error looks like an edit, so a second reading must confirm one. */
static void inspect_local_files(const struct daemon_options *o, const json_t *version,
                                struct local_config_files *local)
{
        read_local_files(o, version, local);
        if (local->origin != ORIGIN_EDITED)
                return;
        free_local_files(local);
        read_local_files(o, version, local);
}

/* --- checking --- */

/* Checks that this node can read its present copies of the files that the version replaces. */
static bool can_read_local_files(const struct daemon_options *o, const json_t *version,
                                 char why[static ADMIN_ERROR_SIZE])
{
        const json_t *files = json_object_get(version_snapshot_to_install(version), "files");
        char path[PATH_MAX], byte;

        for (size_t i = 0; i < json_array_size(files); i++) {
                ssize_t n =
                        file_read(snapshot_file_path(o->config, json_array_get(files, i), path), &byte, 1);
                if (n < 0 && n != -ENOENT && n != -EFBIG)
                        return admin_fail(why, "cannot read %s: %s", path, strerror((int)-n));
        }
        return true;
}

/* Appends the warnings in the output of `haven check` to `notes`. The warnings are all lines before the one
 * that begins with "PATH is valid: ". */
static void add_warnings(char *output, const char *path, json_t *notes)
{
        static const char here[] = "on this machine: ";
        char summary[2 * PATH_SIZE + 16];
        size_t length = text_format(summary, sizeof(summary), "%s is valid: ", path);

        for (char *line; (line = strsep(&output, "\n")) && strncmp(line, summary, length) != 0;) {
                if (text_starts_with(line, here))
                        line += strlen(here);
                if (line[0])
                        json_array_append_new(notes, json_sprintf("warning: %s", text_sanitize(line)));
        }
}

/* Validates the proposed new configuration in the file `path`. havend decides whether a reload would succeed,
 * and `haven check` verifies that this machine provides what the configuration needs. Returns the member
 * "check" of havend's response, or NULL. */
static json_t *check_candidate_config(const struct daemon_options *o, const char *path, bool confirm,
                                      json_t *notes, char why[static ADMIN_ERROR_SIZE])
{
        json_auto_t *response =
                admin_daemon_request(o->run_dir,
                                     json_pack("{s:s, s:s, s:s*}", "command", "admin", "operation", "check",
                                               "for", confirm ? "1s" : nullptr),
                                     why);
        json_t *check = json_object_get(response, "check");
        bool good = false;

        if (!check)
                return nullptr;
        auto_free char *output = admin_run_haven_cli(
                o->run_dir, (const char *const[]){"check", "-n", o->node, path, nullptr}, &good);
        if (good)
                add_warnings(output, path, notes);
        else
                admin_fail(why, "%s", output);
        return good ? json_incref(check) : nullptr;
}

json_t *install_check_version(const struct daemon_options *o, const json_t *version, bool force, bool confirm,
                              json_t *notes, char why[static ADMIN_ERROR_SIZE])
{
        const char *path = PATH_FORMAT("%s/%s", o->run_dir, PATH_CANDIDATE_CONFIG);
        auto_free char *flat =
                admin_decode_base64(json_object_get(version_snapshot_to_install(version), "flat"));
        json_t *check = nullptr;
        struct local_config_files local;
        int error;

        if (!force && !can_read_local_files(o, version, why))
                return nullptr;
        inspect_local_files(o, version, &local);
        if (local.origin == ORIGIN_EDITED && !force)
                admin_fail(
                        why,
                        "%s was edited on this node; merge the edit and run 'haven apply --force', which keeps "
                        "a copy of the edited files",
                        local.edited_path);
        else if ((error = file_replace(path, flat, strlen(flat), 0600)) != 0)
                admin_fail(why, "cannot write %s: %s", path, strerror(-error));
        else
                check = check_candidate_config(o, path, confirm, notes, why);
        if (check && local.origin == ORIGIN_EDITED)
                json_array_append_new(
                        notes, json_sprintf("--force overrides the local edit of %s", local.edited_path));
        unlink(path);
        free_local_files(&local);
        return check;
}

bool install_prepare_arbiter_change(const struct daemon_options *o, const json_t *check,
                                    char why[static ADMIN_ERROR_SIZE])
{
        instant end = instant_add(instant_now(), span_s(10));

        while (json_get_bool(check, "changes_arbiter")) {
                bool recorded = admin_request_daemon_operation(o->run_dir, "record-arbiter", why);
                if (recorded || instant_reached(instant_now(), end))
                        return recorded;
                usleep(50000);
        }
        return true;
}

/* --- staging --- */

/* Backs up a file as a hard link, which preserves the file exactly, even if it cannot be parsed. The name of
 * the backup begins with a dot, so that include patterns do not match it. */
static bool back_up_file(const char *path, const json_t *version, json_t *notes,
                         char why[static ADMIN_ERROR_SIZE])
{
        char real[PATH_MAX], copy[PATH_MAX];

        if (!realpath(path, real))
                return true;
        const char *name = strrchr(real, '/') + 1;
        text_format(copy, sizeof(copy), "%.*s.%s.before-%lld", (int)(name - real), real, name,
                    (long long)json_get_integer(version, "number"));
        unlink(copy);
        if (link(real, copy) == -1)
                return admin_fail(why, "cannot save %s as %s: %m", real, copy);
        json_array_append_new(notes, json_sprintf("saved %s as %s", real, copy));
        return true;
}

static bool back_up_local_files(const struct daemon_options *o, const json_t *version,
                                const struct local_config_files *local, json_t *notes,
                                char why[static ADMIN_ERROR_SIZE])
{
        const json_t *target = version_snapshot_to_install(version),
                     *old = json_object_get(local->disk, "files"), *fresh = json_object_get(target, "files");
        char path[PATH_MAX];
        bool good = true;

        for (size_t i = 0; i < json_array_size(fresh) && good; i++)
                if (admin_file_differs(snapshot_file_path(o->config, json_array_get(fresh, i), path),
                                       json_array_get(fresh, i)))
                        good = back_up_file(path, version, notes, why);
        for (size_t i = 0; i < json_array_size(old) && good; i++)
                if (!snapshot_find_file(target, json_get_string(json_array_get(old, i), "name")))
                        good = back_up_file(snapshot_file_path(o->config, json_array_get(old, i), path),
                                            version, notes, why);
        return good;
}

bool install_stage_version(const struct daemon_options *o, const json_t *version, json_t *notes,
                           char why[static ADMIN_ERROR_SIZE])
{
        const json_t *target = version_snapshot_to_install(version);
        struct local_config_files local;

        inspect_local_files(o, version, &local);
        bool good = snapshot_files_equal(local.disk, target) ||
                    ((local.origin < ORIGIN_EARLIER_CONFIG ||
                      back_up_local_files(o, version, &local, notes, why)) &&
                     admin_files_stage(o->config, target, why));
        free_local_files(&local);
        return good;
}

/* --- publishing --- */

static bool replace_files(const struct daemon_options *o, const json_t *version, json_t *notes,
                          char why[static ADMIN_ERROR_SIZE])
{
        json_auto_t *old = json_array();
        struct local_config_files local;

        inspect_local_files(o, version, &local);
        json_array_extend(old, json_object_get(local.disk, "files"));
        /* The main file on disk has its includes expanded, so it no longer names the old included files that
         * must be removed. Take their names from the previous configuration versions. */
        if (local.origin == ORIGIN_FLATTENED) {
                json_array_extend(old, json_object_get(local.installed, "files"));
                json_array_extend(old, json_object_get(json_object_get(version, "previous"), "files"));
        }
        bool good =
                snapshot_files_equal(local.disk, version_snapshot_to_install(version)) ||
                admin_files_install_staged(o->config, version_snapshot_to_install(version), old, notes, why);
        free_local_files(&local);
        return good;
}

/* Tells havend which version the next reload installs, for the event log. */
static json_t *announce_and_reload(const struct daemon_options *o, const json_t *version,
                                   char why[static ADMIN_ERROR_SIZE])
{
        char origin[160];

        text_format(origin, sizeof(origin), "%s %lld, which %.48s applied on %s",
                    version_get_state(version) == VERSION_REVERTED ? "to revert version" : "version",
                    (long long)json_get_integer(version, "number"), json_get_string(version, "user"),
                    json_get_string(version, "node"));
        json_decref(admin_daemon_request(o->run_dir,
                                         json_pack("{s:s, s:s, s:s}", "command", "admin", "operation",
                                                   "origin", "about", text_sanitize(origin)),
                                         why));
        return admin_daemon_request(o->run_dir, json_pack("{s:s}", "command", "reload"), why);
}

bool install_activate_version(const struct daemon_options *o, const json_t *version, json_t *notes,
                              char why[static ADMIN_ERROR_SIZE])
{
        char ignored[ADMIN_ERROR_SIZE];
        json_auto_t *response =
                replace_files(o, version, notes, why) ? announce_and_reload(o, version, why) : nullptr;

        if (!response)
                return false;
        log_info("configuration version %lld, which %s applied on %s, %s",
                 (long long)json_get_integer(version, "number"), json_get_string(version, "user"),
                 json_get_string(version, "node"),
                 version_get_state(version) == VERSION_REVERTED ? "was reverted" : "is in effect");
        json_auto_t *marker = json_pack("{s:s, s:b, s:O}", "id", json_get_string(version, "id"), "reverted",
                                        version_get_state(version) == VERSION_REVERTED, "snapshot",
                                        version_snapshot_to_install(version));
        /* A failure to record the installed version is harmless. The installation is then repeated, and finds
         * nothing to change. */
        (void)version_store_write(o, INSTALLED_MARKER_FILE, marker, ignored);
        return true;
}

bool install_is_done(const struct daemon_options *o, const json_t *version)
{
        json_auto_t *marker = version_store_read(o, INSTALLED_MARKER_FILE);

        return strcmp(json_get_string(marker, "id"), json_get_string(version, "id")) == 0 &&
               json_get_bool(marker, "reverted") == (version_get_state(version) == VERSION_REVERTED);
}

/* --- catching up --- */

/* Stops the groups that a reverted version had added. The rollback has to remove these groups from the
 * configuration, and a reload cannot remove a group that is still running. */
static void stop_added_groups(const struct daemon_options *o, const json_t *version)
{
        auto_config struct config *added = snapshot_parse_config(json_object_get(version, "next")),
                                  *kept = snapshot_parse_config(json_object_get(version, "previous"));
        char ignored[ADMIN_ERROR_SIZE];

        for (size_t i = 0; added && kept && i < added->group_count; i++)
                if (config_find_group(kept, added->group[i].name) < 0)
                        json_decref(admin_daemon_request(
                                o->run_dir,
                                json_pack("{s:s, s:s}", "command", "stop", "group", added->group[i].name),
                                ignored));
}

static void log_warnings(const json_t *notes)
{
        for (size_t i = 0; i < json_array_size(notes); i++)
                log_warning("%s", json_string_value(json_array_get(notes, i)));
}

static void log_result(const struct daemon_options *o, const json_t *version, const json_t *notes,
                       const char *failure)
{
        char path[2 * PATH_SIZE], last[ADMIN_ERROR_SIZE + 64] = "", text[ADMIN_ERROR_SIZE + 64];

        text_format(path, sizeof(path), "%s/%s", o->run_dir, PATH_APPLY_FAILURE);
        if (!failure) {
                log_warnings(notes);
                unlink(path);
                return;
        }
        text_format(text, sizeof(text), "cannot install configuration version %lld: %s",
                    (long long)json_get_integer(version, "number"), failure);
        text_sanitize(text);
        if (file_read(path, last, sizeof(last) - 1) > 0 && strcmp(last, text) == 0)
                return;
        log_warnings(notes);
        log_error("%s", text);
        (void)file_replace(path, text, strlen(text), 0600);
}

bool install_version_if_needed(const struct daemon_options *o, const json_t *version,
                               char why[static ADMIN_ERROR_SIZE])
{
        if (install_is_done(o, version))
                return true;
        if (version_get_state(version) == VERSION_REVERTED)
                stop_added_groups(o, version);
        json_auto_t *notes = json_array(),
                    *check = install_check_version(o, version, false, false, notes, why);
        bool good = check && install_stage_version(o, version, notes, why) &&
                    install_activate_version(o, version, notes, why);
        log_result(o, version, notes, good ? nullptr : why);
        return good;
}
