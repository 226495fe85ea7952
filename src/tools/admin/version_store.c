/* Ordering of configuration versions, and their storage and history on one node. Used by haven-admin. */
#include "tools/admin/version_store.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/json.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define VERSION_ID_HEX_DIGITS 16
#define LOCK_TIMEOUT          span_s(30)

static const char *const state_names[] = {"applied", "unconfirmed", "reverted", "confirmed"};

enum version_state version_get_state(const json_t *version)
{
        int state = json_get_enum(version, "state", state_names, ARRAY_SIZE(state_names));

        return state < 0 ? VERSION_APPLIED : (enum version_state)state;
}

void version_set_state(json_t *version, enum version_state state)
{
        json_object_set_new(version, "state", json_string(state_names[state]));
}

int admin_compare_versions(const json_t *a, const json_t *b)
{
        static const char *const numbers[] = {"term", "number"};

        if (!a || !b)
                return (a != nullptr) - (b != nullptr);
        for (size_t i = 0; i < ARRAY_SIZE(numbers); i++)
                if (json_get_integer(a, numbers[i]) != json_get_integer(b, numbers[i]))
                        return json_get_integer(a, numbers[i]) < json_get_integer(b, numbers[i]) ? -1 : 1;
        int order = strcmp(json_get_string(a, "id"), json_get_string(b, "id"));
        return order ? order : (int)version_get_state(a) - (int)version_get_state(b);
}

json_t *version_snapshot_to_install(const json_t *version)
{
        return json_object_get(version, version_get_state(version) == VERSION_REVERTED ? "previous" : "next");
}

json_t *version_summary(const json_t *version)
{
        json_t *summary = json_copy((json_t *)version);

        json_object_del(summary, "next");
        json_object_del(summary, "previous");
        json_object_del(summary, "ancestors");
        return summary;
}

static bool snapshot_has_main_file(const json_t *snapshot)
{
        const json_t *first = json_array_get(json_object_get(snapshot, "files"), 0);

        return json_get_string(snapshot, "flat")[0] && json_get_string(first, "text")[0] &&
               !json_get_string(first, "name")[0];
}

bool version_is_valid(const json_t *version)
{
        const char *id = json_get_string(version, "id");

        return json_get_integer(version, "format") == VERSION_FORMAT &&
               json_get_integer(version, "number") > 0 && strlen(id) == VERSION_ID_HEX_DIGITS &&
               strspn(id, "0123456789abcdef") == VERSION_ID_HEX_DIGITS &&
               snapshot_has_main_file(json_object_get(version, "next")) &&
               snapshot_has_main_file(json_object_get(version, "previous"));
}

/* --- files --- */

/* Writes to `path` the location of the file `name` in STATE_DIR/config, where configuration versions are
 * stored. Returns `path`. */
static const char *version_store_path(const struct daemon_options *o, const char *name,
                                      char path[static 2 * PATH_SIZE])
{
        text_format(path, 2 * PATH_SIZE, "%s/%s/%s", o->state_dir, PATH_CONFIG_VERSIONS, name);
        return path;
}

int version_store_lock(const struct daemon_options *o, char why[static ADMIN_ERROR_SIZE])
{
        instant until = instant_add(instant_now(), LOCK_TIMEOUT);
        const char *path = PATH_FORMAT("%s/%s", o->run_dir, PATH_APPLY_LOCK);
        auto_close int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

        if (fd == -1) {
                admin_fail(why, "cannot open %s: %s", path, strerror(errno));
                return -1;
        }
        while (flock(fd, LOCK_EX | LOCK_NB) == -1) {
                if (instant_reached(instant_now(), until)) {
                        admin_fail(
                                why,
                                "another command is changing the configuration; try again when it has finished");
                        return -1;
                }
                usleep(20000);
        }
        return take_fd(&fd);
}

json_t *version_store_read(const struct daemon_options *o, const char *name)
{
        char path[2 * PATH_SIZE];

        return json_load_file(version_store_path(o, name, path), 0, nullptr);
}

bool version_store_write(const struct daemon_options *o, const char *name, const json_t *value,
                         char why[static ADMIN_ERROR_SIZE])
{
        char path[2 * PATH_SIZE], *text = json_dumps(value, JSON_COMPACT);
        int error = mkdir(version_store_path(o, "", path), 0700) == 0 ? -directory_sync_parent(path)
                    : errno == EEXIST                                 ? 0
                                                                      : errno;

        if (!error)
                error = text ? -file_replace(version_store_path(o, name, path), text, strlen(text), 0600)
                             : ENOMEM;
        free(text);
        return !error || admin_fail(why, "cannot write %s: %s", path, strerror(error));
}

/* --- history --- */

/* Lists the history files, whose names sort in version order. The caller frees the result with globfree(). */
static glob_t list_history_files(const struct daemon_options *o)
{
        auto_close int here = open(".", O_PATH | O_CLOEXEC);
        char path[2 * PATH_SIZE];
        glob_t found = {0};

        /* Change into the directory, so that glob() cannot interpret the name of the state directory as a
         * pattern. */
        if (chdir(version_store_path(o, "", path)) == 0)
                (void)glob("version-*.json", 0, nullptr, &found);
        if (here != -1 && fchdir(here) == -1)
                abort();
        return found;
}

/* Adds the current version to the history as a hard link, and removes the oldest entries. Errors, such as a
 * full disk, are ignored, because the only consequence is a missing history entry. */
static void add_to_history(const struct daemon_options *o, const json_t *version)
{
        char name[96], current[2 * PATH_SIZE], path[2 * PATH_SIZE];

        text_format(name, sizeof(name), "version-%010lld-%010lld-%s.json",
                    (long long)json_get_integer(version, "term"),
                    (long long)json_get_integer(version, "number"), json_get_string(version, "id"));
        unlink(version_store_path(o, name, path));
        if (link(version_store_path(o, PATH_VERSION_CURRENT, current), path) == -1)
                return;
        glob_t found = list_history_files(o);
        for (size_t i = 0; i + VERSIONS_KEPT < found.gl_pathc; i++)
                unlink(version_store_path(o, found.gl_pathv[i], path));
        globfree(&found);
}

json_t *version_store_history(const struct daemon_options *o)
{
        glob_t found = list_history_files(o);
        json_t *history = json_array();

        for (size_t i = 0; i < found.gl_pathc; i++) {
                json_auto_t *version = version_store_read(o, found.gl_pathv[i]);
                if (version_is_valid(version))
                        json_array_append_new(history, version_summary(version));
        }
        globfree(&found);
        return history;
}

json_t *version_store_find_snapshot(const struct daemon_options *o, json_int_t number)
{
        glob_t found = list_history_files(o);
        json_t *snapshot = nullptr;

        for (size_t i = found.gl_pathc; i > 0 && !snapshot; i--) {
                json_auto_t *version = version_store_read(o, found.gl_pathv[i - 1]);
                json_int_t own = version_is_valid(version) ? json_get_integer(version, "number") : -1;
                if (own == number)
                        snapshot = json_incref(json_object_get(version, "next"));
                else if (own == number + 1 && json_get_bool(version, "found"))
                        snapshot = json_incref(json_object_get(version, "previous"));
        }
        globfree(&found);
        return snapshot;
}

/* --- the current version --- */

json_t *version_store_current(const struct daemon_options *o)
{
        json_auto_t *version = version_store_read(o, PATH_VERSION_CURRENT);

        return version_is_valid(version) ? json_incref(version) : nullptr;
}

bool version_store_stage(const struct daemon_options *o, const json_t *version,
                         char why[static ADMIN_ERROR_SIZE])
{
        return version_store_write(o, "staged.json", version, why);
}

void version_store_discard_staged(const struct daemon_options *o)
{
        char path[2 * PATH_SIZE];

        unlink(version_store_path(o, "staged.json", path));
}

/* Returns the path of the file that holds the deadline for confirming a version. The deadline is a time on a
 * clock that restarts at boot. The file is therefore kept in the run directory, which does not survive a
 * reboot. */
static const char *confirm_deadline_path(const struct daemon_options *o, char path[static 2 * PATH_SIZE])
{
        text_format(path, 2 * PATH_SIZE, "%s/%s", o->run_dir, PATH_APPLY_DEADLINE);
        return path;
}

bool version_store_commit(const struct daemon_options *o, const json_t *version, span remaining,
                          char why[static ADMIN_ERROR_SIZE])
{
        char staged[2 * PATH_SIZE], path[2 * PATH_SIZE], line[64];
        bool unconfirmed = version_get_state(version) == VERSION_UNCONFIRMED;
        size_t n = text_format(line, sizeof(line), "%s %" PRId64 "\n", json_get_string(version, "id"),
                               instant_add(instant_now(), remaining).us);
        int error = unconfirmed ? -file_replace(confirm_deadline_path(o, path), line, n, 0600) : 0;

        if (!error && rename(version_store_path(o, "staged.json", staged),
                             version_store_path(o, PATH_VERSION_CURRENT, path)) == -1)
                error = errno;
        if (error)
                return admin_fail(why, "cannot write %s: %s", path, strerror(error));
        if (!unconfirmed)
                unlink(confirm_deadline_path(o, path));
        add_to_history(o, version);
        error = -directory_sync_parent(version_store_path(o, PATH_VERSION_CURRENT, path));
        return !error || admin_fail(why, "cannot write %s: %s", path, strerror(error));
}

span version_confirm_time_left(const struct daemon_options *o, const json_t *version)
{
        char path[2 * PATH_SIZE], line[64] = "";
        instant now = instant_now();

        if (file_read(confirm_deadline_path(o, path), line, sizeof(line) - 1) <= VERSION_ID_HEX_DIGITS ||
            strstr(line, json_get_string(version, "id")) != line)
                return SPAN_ZERO;
        instant deadline = {strtoll(line + VERSION_ID_HEX_DIGITS, nullptr, 10)};
        return instant_before(now, deadline) ? span_between(now, deadline) : SPAN_ZERO;
}
