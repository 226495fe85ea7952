/* Crash-safe replacement of the configuration files, called by install.c. The "flat" form of a configuration
 * is an equivalent single file without includes. */
#include "tools/admin/config_files.h"

#include "base/directory.h"
#include "base/file.h"
#include "base/json.h"
#include "base/text.h"
#include "config/parser/source_file.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define NEW  "haven-new"
#define FLAT "haven-flat"

struct place {
        char path[PATH_MAX]; /* the destination, with symbolic links resolved so that they are not replaced */
        /* The staged copy. Its name begins with a dot, so that include("*") does not match it. */
        char copy[PATH_MAX];
};

static void locate(const char *main, const json_t *file, const char *suffix, struct place *p)
{
        char path[PATH_MAX];

        if (!realpath(snapshot_path(main, file, path), p->path))
                text_copy(p->path, PATH_MAX, path);
        const char *slash = strrchr(p->path, '/'), *name = slash ? slash + 1 : p->path;
        text_format(p->copy, PATH_MAX, "%.*s.%s.%s", (int)(name - p->path), p->path, name, suffix);
}

/* Returns true if the main file might include other files. In that case the flat form is installed first,
 * because several files cannot be replaced in one atomic step. */
static bool may_include(const json_t *snapshot)
{
        char *text = decoded_text(json_object_get(snapshot_file(snapshot, ""), "text"));
        bool may = strstr(text, "include") != NULL;

        free(text);
        return may;
}

bool files_conflict(const char *path, const json_t *file)
{
        char why[SOURCE_WHY], *present = source_read(path, why),
                              *wanted = decoded_text(json_object_get(file, "text"));
        bool conflict = present ? strcmp(present, wanted) != 0 : access(path, F_OK) == 0;

        free(present);
        free(wanted);
        return conflict;
}

static void make_parents(char *path)
{
        for (char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
                *slash = '\0';
                if (mkdir(path, 0755) == 0)
                        (void)directory_sync_parent(path);
                *slash = '/';
        }
}

/* Writes the staged copy of one file. An existing file keeps its owner, and its permissions can only become
 * narrower, because the new text might contain a password. */
static bool stage(struct place *p, const json_t *text, mode_t mode, char why[static WHY_SIZE])
{
        char *bytes = decoded_text(text);
        struct stat st;
        bool exists = stat(p->path, &st) == 0;

        make_parents(p->copy);
        int error = -file_replace(p->copy, bytes, strlen(bytes), 0600);
        free(bytes);
        if (!error && exists && chown(p->copy, st.st_uid, st.st_gid) == -1)
                error = errno;
        if (!error && chmod(p->copy, exists ? st.st_mode & (mode | 0770) & 0775 : mode & 0644) == -1)
                error = errno;
        return !error || admin_fail(why, "cannot write %s: %s", p->path, strerror(error));
}

bool files_stage(const char *main, const json_t *snapshot, char why[static WHY_SIZE])
{
        const json_t *files = json_object_get(snapshot, "files");
        bool good = true;
        struct place p;

        for (size_t i = 0; i < json_array_size(files) && good; i++) {
                const json_t *file = json_array_get(files, i);
                locate(main, file, NEW, &p);
                good = stage(&p, json_object_get(file, "text"), (mode_t)json_get_integer(file, "mode"), why);
        }
        if (good && may_include(snapshot)) {
                locate(main, snapshot_file(snapshot, ""), FLAT, &p);
                good = stage(&p, json_object_get(snapshot, "flat"), 0600, why) &&
                       (chmod(p.copy, 0600) == 0 || admin_fail(why, "%s: %s", p.copy, strerror(errno)));
        }
        if (!good)
                files_discard(main, snapshot);
        return good;
}

void files_discard(const char *main, const json_t *snapshot)
{
        const json_t *files = json_object_get(snapshot, "files");
        struct place p;

        for (size_t i = 0; i < json_array_size(files); i++) {
                locate(main, json_array_get(files, i), NEW, &p);
                unlink(p.copy);
        }
        locate(main, snapshot_file(snapshot, ""), FLAT, &p);
        unlink(p.copy);
}

static bool publish(const char *main, const json_t *file, const char *suffix, char why[static WHY_SIZE])
{
        struct place p;

        locate(main, file, suffix, &p);
        int error = rename(p.copy, p.path) == -1 ? errno : -directory_sync_parent(p.path);
        return !error || admin_fail(why, "cannot replace %s: %s", p.path, strerror(error));
}

static void remove_old(const char *main, const json_t *snapshot, const json_t *old)
{
        char path[PATH_MAX];

        for (size_t i = 0; i < json_array_size(old); i++) {
                const json_t *file = json_array_get(old, i);
                if (!snapshot_file(snapshot, json_get_string(file, "name")) &&
                    !files_conflict(snapshot_path(main, file, path), file) && unlink(path) == 0)
                        (void)directory_sync_parent(path);
        }
}

static void ignore_error(void *user, const char *file, int line, const char *text)
{
}

/* Returns true if parsing the snapshot's main file on this node gives the same configuration as on the node
 * where the snapshot was taken. The two can differ, because an include pattern can match files that exist
 * only on this node. */
static bool means_the_same_here(const char *main, const json_t *snapshot)
{
        char *text = decoded_text(json_object_get(snapshot_file(snapshot, ""), "text"));
        struct config *c = config_parse(text, main, ignore_error, NULL);
        bool same = c && snapshot_matches(snapshot, c);

        config_free(c);
        free(text);
        return same;
}

bool files_publish(const char *main, const json_t *snapshot, const json_t *old, json_t *notes,
                   char why[static WHY_SIZE])
{
        const json_t *files = json_object_get(snapshot, "files"), *first = json_array_get(files, 0);
        bool includes = may_include(snapshot);

        /* Replacing the main file switches to the new configuration in one atomic step. If there are
         * includes, install the flat form first. The flat form includes nothing, so the other files can then
         * be replaced safely one by one. */
        bool good = publish(main, first, includes ? FLAT : NEW, why);
        for (size_t i = 1; i < json_array_size(files) && good; i++)
                good = publish(main, json_array_get(files, i), NEW, why);
        if (good)
                remove_old(main, snapshot, old);
        if (good && includes && means_the_same_here(main, snapshot))
                good = publish(main, first, NEW, why);
        else if (good && includes)
                json_array_append_new(
                        notes,
                        json_sprintf(
                                "%s was written with its includes expanded, because the directory of an include pattern is missing or has additional files on this node",
                                main));
        files_discard(main, snapshot);
        return good;
}
