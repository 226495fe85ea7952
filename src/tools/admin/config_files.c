/* Crash-safe replacement of the configuration files, called by install.c. The "flat" form of a configuration
 * is an equivalent single file without includes. */
#include "tools/admin/config_files.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/json.h"
#include "base/text.h"
#include "config/parser/source_file.h"
#include "tools/admin/file_access.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define STAGED_SUFFIX           "haven-new"
#define FLATTENED_CONFIG_SUFFIX "haven-flat"

struct staging_paths {
        char path[PATH_MAX]; /* the destination, with symbolic links resolved so that they are not replaced */
        /* The temporary file that is later renamed to `path`. Its name begins with a dot, so that
         * include("*") does not match it. */
        char staged_path[PATH_MAX];
};

static void build_staging_paths(const char *main, const json_t *file, const char *suffix,
                                struct staging_paths *p)
{
        char path[PATH_MAX];

        if (!realpath(snapshot_file_path(main, file, path), p->path))
                text_copy(p->path, PATH_MAX, path);
        const char *slash = strrchr(p->path, '/'), *name = slash ? slash + 1 : p->path;
        text_format(p->staged_path, PATH_MAX, "%.*s.%s.%s", (int)(name - p->path), p->path, name, suffix);
}

/* Returns true if the main configuration file might include other files. Several files cannot be replaced in
 * one atomic step, so a single file with all includes expanded is then installed first. */
static bool may_have_includes(const json_t *snapshot)
{
        auto_free char *text = admin_decode_base64(json_object_get(snapshot_find_file(snapshot, ""), "text"));

        return strstr(text, "include") != nullptr;
}

bool admin_file_differs(const char *path, const json_t *file)
{
        char why[SOURCE_REASON_SIZE];
        auto_free char *present = config_source_read_file(path, why);
        auto_free char *wanted = admin_decode_base64(json_object_get(file, "text"));

        return present ? strcmp(present, wanted) != 0 : access(path, F_OK) == 0;
}

/* Writes the new text of one configuration file to its temporary path. An existing file keeps its owner, and
 * its permissions can only become narrower, because the new text might contain a password. */
static bool stage_file(struct staging_paths *p, const json_t *text, mode_t mode,
                       char why[static ADMIN_ERROR_SIZE])
{
        auto_free char *bytes = admin_decode_base64(text);
        struct stat st;
        bool exists = stat(p->path, &st) == 0;

        int error = -file_replace(p->staged_path, bytes, strlen(bytes), 0600);
        if (!error && exists && chown(p->staged_path, st.st_uid, st.st_gid) == -1)
                error = errno;
        if (!error && chmod(p->staged_path, exists ? st.st_mode & (mode | 0770) & 0775 : mode & 0644) == -1)
                error = errno;
        return !error || admin_fail(why, "cannot write %s: %s", p->path, strerror(error));
}

bool admin_files_stage(const char *main, const json_t *snapshot, char why[static ADMIN_ERROR_SIZE])
{
        const json_t *files = json_object_get(snapshot, "files");
        bool good = true;
        struct staging_paths p;

        for (size_t i = 0; i < json_array_size(files) && good; i++) {
                const json_t *file = json_array_get(files, i);
                build_staging_paths(main, file, STAGED_SUFFIX, &p);
                mode_t mask =
                        file_access_create_parents(p.path, json_object_get(file, "parents")) ? 0777 : 0700;
                good = stage_file(&p, json_object_get(file, "text"),
                                  (mode_t)json_get_integer(file, "mode") & mask, why);
        }
        if (good && may_have_includes(snapshot)) {
                build_staging_paths(main, snapshot_find_file(snapshot, ""), FLATTENED_CONFIG_SUFFIX, &p);
                good = stage_file(&p, json_object_get(snapshot, "flat"), 0600, why) &&
                       (chmod(p.staged_path, 0600) == 0 ||
                        admin_fail(why, "%s: %s", p.staged_path, strerror(errno)));
        }
        if (!good)
                admin_files_discard_staged(main, snapshot);
        return good;
}

void admin_files_discard_staged(const char *main, const json_t *snapshot)
{
        const json_t *files = json_object_get(snapshot, "files");
        struct staging_paths p;

        for (size_t i = 0; i < json_array_size(files); i++) {
                build_staging_paths(main, json_array_get(files, i), STAGED_SUFFIX, &p);
                unlink(p.staged_path);
        }
        build_staging_paths(main, snapshot_find_file(snapshot, ""), FLATTENED_CONFIG_SUFFIX, &p);
        unlink(p.staged_path);
}

static bool install_staged_file(const char *main, const json_t *file, const char *suffix,
                                char why[static ADMIN_ERROR_SIZE])
{
        struct staging_paths p;

        build_staging_paths(main, file, suffix, &p);
        int error = rename(p.staged_path, p.path) == -1 ? errno : -directory_sync_parent(p.path);
        return !error || admin_fail(why, "cannot replace %s: %s", p.path, strerror(error));
}

static void remove_obsolete_files(const char *main, const json_t *snapshot, const json_t *old)
{
        char path[PATH_MAX];

        for (size_t i = 0; i < json_array_size(old); i++) {
                const json_t *file = json_array_get(old, i);
                if (!snapshot_find_file(snapshot, json_get_string(file, "name")) &&
                    !admin_file_differs(snapshot_file_path(main, file, path), file) && unlink(path) == 0)
                        (void)directory_sync_parent(path);
        }
}

/* Returns true if parsing the snapshot's main file on this node gives the same configuration as on the node
 * where the snapshot was taken. The two can differ, because an include pattern can match files that exist
 * only on this node. */
static bool parses_to_same_config(const char *main, const json_t *snapshot)
{
        auto_free char *text = admin_decode_base64(json_object_get(snapshot_find_file(snapshot, ""), "text"));
        auto_config struct config *c = config_parse(text, main, nullptr, nullptr);

        return c && snapshot_matches_config(snapshot, c);
}

bool admin_files_install_staged(const char *main, const json_t *snapshot, const json_t *old, json_t *notes,
                                char why[static ADMIN_ERROR_SIZE])
{
        const json_t *files = json_object_get(snapshot, "files"), *first = json_array_get(files, 0);
        bool includes = may_have_includes(snapshot);

        /* Replacing the main file switches to the new configuration in one atomic step. If there are
         * includes, first install a main file in which they are all expanded. That file depends on no other,
         * so the other files can then be replaced safely one by one. */
        bool good = install_staged_file(main, first, includes ? FLATTENED_CONFIG_SUFFIX : STAGED_SUFFIX, why);
        for (size_t i = 1; i < json_array_size(files) && good; i++)
                good = install_staged_file(main, json_array_get(files, i), STAGED_SUFFIX, why);
        if (good)
                remove_obsolete_files(main, snapshot, old);
        if (good && includes && parses_to_same_config(main, snapshot))
                good = install_staged_file(main, first, STAGED_SUFFIX, why);
        else if (good && includes)
                json_array_append_new(
                        notes,
                        json_sprintf(
                                "%s was written with its includes expanded, because the directory of an include pattern is missing or has additional files on this node",
                                main));
        admin_files_discard_staged(main, snapshot);
        return good;
}
