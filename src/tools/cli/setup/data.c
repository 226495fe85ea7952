/* Collects the application's files, and chooses how each reaches the second server. docs/data.md has the rules. */
#include "tools/cli/setup/proposal.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/packages.h"
#include "base/text.h"
#include "config/same.h"
#include "config/validate/resource/mirror.h"
#include "monitor/inspect/file_tree.h"
#include "resource/types/volume/settings.h"
#include "tools/cli/check/obstacles.h"
#include "tools/cli/tools.h"

#include <fnmatch.h>
#include <ftw.h>
#include <glob.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define GIB ((uint64_t)1 << 30)
/* Many programs have files in these directories. */
#define SHARED_CONFIGURATION "/etc/@(*.d|alternatives|cron.*|default|pki|security|ssh|ssl|sysconfig|systemd)"

const char *proposal_find_enclosing(const json_t *table, const char *path)
{
        SET_FOREACH (table, directory)
                if (path_is_within(path, directory))
                        return directory;
        return nullptr;
}

static bool overlaps(const json_t *table, const char *path)
{
        SET_FOREACH (table, other)
                if (path_is_within(path, other) || path_is_within(other, path))
                        return true;
        return false;
}

/* Adds the path unless the table covers it, and removes the paths below it. */
static void add_outermost(json_t *table, const char *path, const char *reason)
{
        const char *other;
        json_t *unused;
        void *next;

        if (proposal_find_enclosing(table, path))
                return;
        json_object_foreach_safe (table, next, other, unused) {
                if (path_is_within(other, path))
                        json_object_del(table, other);
        }
        proposal_add(table, path, "%s", reason);
}

/* --- Collecting --- */

/* A new application has not filled its directories yet. A server that starts as root creates private directories with
 * root's group for the temporary files of its workers. */
static bool awaits_data(const json_t *unit, const char *path, const json_t *directory)
{
        struct stat st;

        if (!json_has_string(directory, "content", "empty") || stat(path, &st) == -1)
                return false;
        if (json_has_string(directory, "evidence", "owned"))
                return st.st_gid != 0 || st.st_mode & (S_IRWXG | S_IRWXO);
        return json_has_string(directory, "evidence", "unit") ||
               text_has_word(json_get_string(unit, "ReadWritePaths"), path) || st.st_mode & S_IWOTH;
}

/* A server that keeps its data in memory has a single file, which it opens only to save everything. SQLite looks
 * alike, and so does one session in a directory that all accounts share. */
static bool holds_snapshot(const char *path, const json_t *directory)
{
        char head[16];
        glob_t found;
        struct stat st;

        if (json_get_bool(directory, "is_open") || stat(path, &st) == -1 || st.st_mode & S_IWOTH ||
            glob(PATH_FORMAT("%s/*", path), GLOB_MARK, nullptr, &found) != 0)
                return false;
        bool is_snapshot = found.gl_pathc == 1 &&
                           file_read_head(found.gl_pathv[0], head, sizeof(head)) >= 0 &&
                           !text_starts_with(head, "SQLite");
        globfree(&found);
        return is_snapshot;
}

/* A directory such as /home cannot be replicated as a whole. */
static void add_data_directory(struct proposal *p, const char *path, const char *reason)
{
        if (!config_is_system_directory(path)) {
                add_outermost(p->state, path, reason);
                return;
        }
        auto_closedir DIR *d = opendir(path);
        for (const struct dirent *e; (e = directory_next(d));)
                if (e->d_type == DT_DIR && e->d_name[0] != '.' && strcmp(e->d_name, "lost+found") != 0)
                        add_outermost(p->state, PATH_FORMAT("%s/%s", path, e->d_name), reason);
        proposal_note(
                p->doubts,
                "Each new directory in %s must be added to the configuration. 'haven health' reports it.",
                path);
}

static void add_state(struct proposal *p, const char *unit)
{
        const json_t *directories = json_object_get(proposal_get_inventory(p, unit), "directories");

        SET_FOREACH (directories, path) {
                const json_t *directory = json_object_get(directories, path);
                if (json_has_string(directory, "content", "state") && holds_snapshot(path, directory))
                        proposal_note(
                                p->losses,
                                "Probably all that %s has not yet saved to its only file in %s. Let it save each change at once.",
                                proposal_short_name(unit), path);
                if (json_has_string(directory, "content", "state") &&
                    json_has_string(directory, "evidence", "login"))
                        proposal_note(
                                p->doubts,
                                "Users log in to %s, but their passwords are not copied. Set them on %s too.",
                                proposal_short_name(unit), p->peer);
                if (json_get_bool(directory, "is_file"))
                        proposal_note(
                                p->losses,
                                "All of %s, because only directories can be replicated. Let %s keep that file in its own directory.",
                                path, proposal_short_name(unit));
                else if (json_has_string(directory, "content", "state"))
                        add_data_directory(p, path,
                                           PATH_FORMAT("%s keeps data there", proposal_short_name(unit)));
                else if (awaits_data(json_object_get(p->units, unit), path, directory))
                        add_outermost(p->state, path,
                                      PATH_FORMAT("%s can store data there", proposal_short_name(unit)));
        }
}

/* An interpreter's package has a directory that all its users can write, such as that for PHP's sessions. */
static void add_public_directories(struct proposal *p, const char *unit)
{
        json_auto_t *paths = json_object();
        struct stat st;

        SET_FOREACH (json_object_get(proposal_get_inventory(p, unit), "packages"), name)
                packages_add_paths(name, paths);
        SET_FOREACH (paths, path)
                if (path_is_within(path, "/var/lib") && lstat(path, &st) == 0 && S_ISDIR(st.st_mode) &&
                    st.st_mode & S_IWOTH)
                        add_outermost(p->state, path,
                                      PATH_FORMAT("%s can store data there", proposal_short_name(unit)));
}

static void add_configuration(struct proposal *p, const char *unit)
{
        json_t *path;
        size_t i;

        json_array_foreach (json_object_get(proposal_get_inventory(p, unit), "configuration"), i, path) {
                proposal_add(p->files, json_string_value(path), "%s reads it", proposal_short_name(unit));
        }
}

void proposal_add_unit_files(struct proposal *p, const char *unit)
{
        json_t *path;
        size_t i;

        add_configuration(p, unit);
        if (path_is_within(json_get_string(json_object_get(p->units, unit), "FragmentPath"), "/etc"))
                proposal_add(p->files, json_get_string(json_object_get(p->units, unit), "FragmentPath"),
                             "a local unit");
        json_array_foreach (json_object_get(proposal_get_inventory(p, unit), "installed"), i, path) {
                add_outermost(p->installed, json_string_value(path),
                              PATH_FORMAT("%s uses it, and no package has it", proposal_short_name(unit)));
        }
}

void proposal_find_data(struct proposal *p)
{
        SET_FOREACH (p->services, unit) {
                add_state(p, unit);
                add_public_directories(p, unit);
                proposal_add_unit_files(p, unit);
        }
        SET_FOREACH (p->databases, unit)
                add_configuration(p, unit);
}

/* --- Directories --- */

static uint64_t measured_bytes; /* nftw() passes no argument to its callback. */

static int add_size(const char *path, const struct stat *st, int type, struct FTW *position)
{
        measured_bytes += type == FTW_NS ? 0 : (uint64_t)st->st_blocks * 512;
        return 0;
}

static bool has_room_for_volume(const json_t *paths)
{
        struct statvfs fs;

        measured_bytes = 0;
        SET_FOREACH (paths, path)
                (void)nftw(path, add_size, 16, FTW_PHYS | FTW_MOUNT);
        return statvfs("/var/lib", &fs) == 0 &&
               (uint64_t)fs.f_bavail * fs.f_frsize > (2 * measured_bytes / GIB + 1) * GIB;
}

/* Returns why the directory cannot be in a volume, or NULL. */
static const char *find_volume_obstacle(const struct proposal *p, const char *path)
{
        if (!p->has_witness)
                return "needs --witness";
        if (!cli_kernel_supports_volumes())
                return "needs DRBD, which this machine cannot use";
        if (access(PATH_FORMAT("%s/.ssh/authorized_keys", path), F_OK) == 0)
                return "would hide a user's SSH keys on the standby";
        if (!cli_can_move_into_volume(path) || json_object_size(p->volume) == VOLUME_PATHS_MAX)
                return "holds no mount point, and at most 32 directories";
        return nullptr;
}

/* A mirror skips the files of these servers, because it could not keep them consistent. */
static bool contains_database(const char *path)
{
        glob_t found;

        if (glob(PATH_FORMAT("%s/{,*/,*/*/}{PG_VERSION,ibdata1}", path), GLOB_BRACE, nullptr, &found) != 0)
                return false;
        globfree(&found);
        return true;
}

static void add_mirrored_state(struct proposal *p, const char *path, const char *reason, const char *obstacle)
{
        proposal_add(p->mirrors, path, "%s", reason);
        if (contains_database(path))
                proposal_note(p->obstacles,
                              "%s has a database, which only a volume can replicate; a volume %s", path,
                              obstacle);
        proposal_note(
                p->losses,
                "In a mirror, the last 5 s of writes, even synced ones. A volume would keep these, but %s.",
                obstacle);
}

static void place_state(struct proposal *p, const json_t *state)
{
        SET_FOREACH (state, path) {
                const char *obstacle = find_volume_obstacle(p, path);
                if (obstacle)
                        add_mirrored_state(p, path, json_get_string(state, path), obstacle);
                else
                        json_object_set(p->volume, path, json_object_get(state, path));
        }
        if (json_object_size(p->volume) > 0 && !has_room_for_volume(p->volume)) {
                SET_FOREACH (p->volume, path)
                        add_mirrored_state(p, path, json_get_string(state, path),
                                           "needs twice the size of the data in /var/lib");
                json_object_clear(p->volume);
        }
        if (json_object_size(p->volume) > 0)
                proposal_note(p->losses, "In the volume, only writes of the last 5 s that were not synced.");
        if (json_object_size(state) > 0)
                proposal_note(
                        p->losses,
                        "Data that a service keeps only in memory. After a drill, 'haven health' names a service that saves late.");
}

static bool is_suitable_for_same(const char *path)
{
        char why[FILE_TREE_ERROR_SIZE];
        json_auto_t *tree = config_is_valid_same_path(path) ? file_tree_read(path, nullptr, why) : nullptr;

        return json_object_size(tree) > 0 && file_tree_fits(tree, FILE_TREE_SMALL_BYTES);
}

/* Code that contains the application's data is replicated with that data. Other code is mirrored, so that the standby can
 * test it. A single file is only copied, if it is small enough. */
static void place_installed(struct proposal *p, const char *path, json_t *code)
{
        const char *reason = json_get_string(p->installed, path);
        struct stat st;

        if (proposal_find_enclosing(p->state, path) || stat(path, &st) == -1)
                return;
        if (overlaps(p->state, path))
                add_outermost(p->state, path, "the application's code and data");
        else if (S_ISDIR(st.st_mode))
                add_outermost(code, path, reason);
        else if (is_suitable_for_same(path))
                proposal_add(p->files, path, "%s", reason);
        else if (fnmatch("/usr/local/@(bin|etc|lib|share)/*", path, FNM_EXTMATCH) == 0)
                add_outermost(code, PATH_FORMAT("%.*s", (int)(strrchr(path, '/') - path), path),
                              PATH_FORMAT("has %s, which is too large for 'same'", basename(path)));
        else
                proposal_note(p->doubts, "%s cannot be copied automatically. Copy it to %s yourself.", path,
                              p->peer);
}

/* --- Configuration --- */

static bool is_replicated(const struct proposal *p, const json_t *of_databases, const char *path)
{
        return overlaps(p->volume, path) || overlaps(p->mirrors, path) || overlaps(of_databases, path);
}

const char *proposal_get_configuration_root(const char *path)
{
        static char root[PATH_MAX];
        const char *name = text_skip_prefix(path, "/etc/");

        if (!name)
                return path;
        text_format(root, sizeof(root), "/etc/%.*s", (int)strcspn(name, "/"), name);
        return fnmatch(SHARED_CONFIGURATION, root, FNM_EXTMATCH) == 0 ? path : root;
}

/* A program's whole directory is listed, so that the files that are added later are compared too. */
static void place_file(struct proposal *p, const json_t *of_databases, const char *path)
{
        const char *root = proposal_get_configuration_root(path), *reason = json_get_string(p->files, path);

        if (proposal_find_enclosing(p->same, path) || is_replicated(p, of_databases, path) ||
            !config_is_valid_same_path(path))
                return;
        if (!is_replicated(p, of_databases, root) && is_suitable_for_same(root))
                add_outermost(p->same, root, reason);
        else if (is_suitable_for_same(path))
                add_outermost(p->same, path, reason);
        else
                proposal_note(p->doubts, "%s cannot be copied automatically. Copy it to %s yourself.", path,
                              p->peer);
}

/* Removes the paths that would overlap a database. */
static void exclude_databases(struct proposal *p, json_t *table, const json_t *of_databases)
{
        const char *path;
        json_t *unused;
        void *next;

        json_object_foreach_safe (table, next, path, unused) {
                if (!overlaps(of_databases, path))
                        continue;
                if (!proposal_find_enclosing(of_databases, path))
                        proposal_note(
                                p->losses,
                                "The other files in %s, which contains a database. List its other directories as mirrors.",
                                path);
                json_object_del(table, path);
        }
}

void proposal_place_data(struct proposal *p)
{
        json_auto_t *of_databases = json_object(), *code = json_object();

        SET_FOREACH (p->databases, unit) {
                const json_t *database = json_object_get(p->databases, unit);
                set_add(of_databases, json_get_string(database, "data"));
                proposal_note(p->losses, "In the %s database, only the rows of %s.",
                              json_get_string(database, "type"),
                              json_has_string(database, "type", "postgresql")
                                      ? "UNLOGGED tables"
                                      : "tables without transactions, such as MyISAM tables");
        }
        if (json_object_size(p->state) + json_object_size(p->databases) == 0)
                proposal_note(
                        p->doubts,
                        "No data was found. If the application stores any, add a volume or mirror; see data.md.");
        exclude_databases(p, p->state, of_databases);
        exclude_databases(p, p->installed, of_databases);
        SET_FOREACH (p->installed, path)
                place_installed(p, path, code);
        place_state(p, p->state);
        SET_FOREACH (code, path)
                if (!overlaps(p->state, path))
                        proposal_add(p->mirrors, path, "%s", json_get_string(code, path));
        SET_FOREACH (p->files, path)
                place_file(p, of_databases, path);
        if (json_object_size(p->same) > 0)
                proposal_note(
                        p->losses,
                        "Changes to the paths of 'same' that you have not distributed with 'haven copy'.");
}
