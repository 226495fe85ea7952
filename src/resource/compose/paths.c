/* Decides which of a project's paths are its data, and which must be equal on all nodes (project.h). */
#include "resource/compose/project.h"

#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "config/same.h"
#include "monitor/inspect/file_tree.h"

#include <ftw.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <sys/vfs.h>

#define OPEN_DIRECTORIES_MAX 32

/* Containers mount these to observe the machine or to use its services. */
static const char *const machine_trees[] = {"/bin",         "/dev",      "/etc/ssl/certs", "/lib",
                                            "/lib64",       "/proc",     "/run",           "/sbin",
                                            "/sys",         "/tmp",      "/usr/bin",       "/usr/lib",
                                            "/usr/libexec", "/usr/sbin", "/usr/share",     "/var/log/journal",
                                            "/var/run",     "/var/tmp"};

bool compose_is_replicable(const char *path)
{
        for (size_t i = 0; i < ARRAY_SIZE(machine_trees); i++)
                if (path_is_within(path, machine_trees[i]))
                        return false;
        return config_is_valid_same_path(path) &&
               !TEXT_IS_ONE_OF(path, "/etc/localtime", "/etc/timezone", "/etc/os-release", "/etc/resolv.conf",
                               "/var/log");
}

static bool belongs_to_machine(const json_t *project, const char *path)
{
        const char *docker = json_get_string(project, "docker_dir");
        struct statfs fs;
        struct stat st;

        if (!compose_is_replicable(path) || path_is_within(PATH_FORMAT("%s/volumes", docker), path) ||
            path_is_within(path, PATH_FORMAT("%s/containers", docker)) ||
            (stat(path, &st) == 0 && !S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode)))
                return true;
        uint32_t type = statfs(path, &fs) == 0 ? (uint32_t)fs.f_type : 0;
        return type == NFS_SUPER_MAGIC || type == CIFS_SUPER_MAGIC || type == SMB2_SUPER_MAGIC ||
               type == CEPH_SUPER_MAGIC;
}

/* Resolves the part of the path that exists, so that a standby finds the same path before it has the directory. */
static void resolve_path(const char *source, char *path)
{
        const char *slash = strrchr(source, '/');

        if (realpath(source, path))
                return;
        path[0] = '\0';
        if (slash && slash != source)
                resolve_path(PATH_FORMAT("%.*s", (int)(slash - source), source), path);
        text_copy(path + strlen(path), PATH_MAX - strlen(path), slash ? slash : source);
}

static struct {
        size_t entries, bytes;
} measured;

static int exceeds_limits(const char *path, const struct stat *st, int type, struct FTW *where)
{
        measured.bytes += type == FTW_F ? (size_t)st->st_size : 0;
        return ++measured.entries > FILE_TREE_ENTRIES_MAX || measured.bytes > FILE_TREE_SMALL_BYTES ||
               where->level >= FILE_TREE_DEPTH_MAX;
}

static bool can_be_compared(const char *path)
{
        measured.entries = measured.bytes = 0;
        return nftw(path, exceeds_limits, OPEN_DIRECTORIES_MAX, FTW_PHYS) <= 0;
}

static bool contains_input(const json_t *project, const char *path)
{
        const char *input;
        json_t *unused;

        json_object_foreach (json_object_get(project, "inputs"), input, unused) {
                if (path_is_within(input, path) &&
                    (text_ends_with(input, "env") || text_ends_with(input, ".yaml") ||
                     text_ends_with(input, ".yml")))
                        return true;
        }
        return false;
}

/* Configuration files are often mounted without `ro`. A volume cannot hold a single file anyway. */
enum compose_path_kind compose_classify_path(const json_t *project, const char *source, bool is_writable,
                                             char *path)
{
        struct stat st;

        text_copy(path, PATH_MAX, source);
        if (source[0] != '/' || belongs_to_machine(project, source))
                return COMPOSE_PATH_MACHINE;
        resolve_path(source, path);
        if (belongs_to_machine(project, path))
                return COMPOSE_PATH_MACHINE;
        if (!is_writable || (stat(path, &st) == 0 && S_ISREG(st.st_mode)))
                return can_be_compared(path) ? COMPOSE_PATH_SAME : COMPOSE_PATH_OTHER;
        return contains_input(project, path) ? COMPOSE_PATH_OTHER : COMPOSE_PATH_DATA;
}

const char *compose_find_enclosing(json_t *paths, const char *path)
{
        const char *other;
        json_t *unused;

        json_object_foreach (paths, other, unused) {
                if (path_is_within(path, other))
                        return other;
        }
        return nullptr;
}

static void add_outermost(json_t *paths, const char *path)
{
        const char *other;
        json_t *unused;
        void *next;

        if (compose_find_enclosing(paths, path))
                return;
        json_object_foreach_safe (paths, next, other, unused) {
                if (path_is_within(other, path))
                        json_object_del(paths, other);
        }
        json_object_set_new(paths, path, json_true());
}

/* The standby needs a symbolic link as well as its target. */
static void add_link(json_t *same, const char *source)
{
        const char *slash = strrchr(source, '/');
        char parent[PATH_MAX];
        struct stat st;

        if (lstat(source, &st) == 0 && S_ISLNK(st.st_mode) &&
            realpath(PATH_FORMAT("%.*s", (int)(slash - source), source), parent))
                add_outermost(same, PATH_FORMAT("%s%s", parent, slash));
}

static void add_mount(const json_t *project, const json_t *mount,
                      json_t *lists[static COMPOSE_PATH_OTHER + 1])
{
        const char *source = json_get_string(mount, "source");
        bool is_volume = json_get_bool(mount, "is_volume");
        char path[PATH_MAX];

        if (is_volume)
                source =
                        json_get_string(json_object_get(json_object_get(project, "volumes"), source), "path");
        enum compose_path_kind kind = compose_classify_path(
                project, source, is_volume || json_get_bool(mount, "is_writable"), path);
        if (kind == COMPOSE_PATH_MACHINE)
                return;
        add_outermost(lists[kind], path);
        add_link(lists[COMPOSE_PATH_SAME], source);
}

static bool overlaps_any(json_t *paths, const char *path)
{
        const char *other;
        json_t *unused;

        json_object_foreach (paths, other, unused) {
                if (path_is_within(path, other) || path_is_within(other, path))
                        return true;
        }
        return false;
}

json_t *compose_list_paths(const json_t *project)
{
        json_t *data = json_object(), *same = json_object(), *other = json_object(), *value;
        json_t *lists[] = {
                [COMPOSE_PATH_SAME] = same, [COMPOSE_PATH_DATA] = data, [COMPOSE_PATH_OTHER] = other};
        const json_t *files = json_object_get(project, "files");
        const char *key;
        void *next;

        json_object_foreach (json_object_get(project, "services"), key, value) {
                const json_t *mounts = json_object_get(value, "mounts");
                for (size_t i = 0; i < json_array_size(mounts); i++)
                        add_mount(project, json_array_get(mounts, i), lists);
        }
        json_object_foreach_safe (same, next, key, value) {
                if (!overlaps_any(data, key))
                        continue;
                if (!compose_find_enclosing(data, key))
                        add_outermost(other, key);
                json_object_del(same, key);
        }
        json_object_foreach_safe (other, next, key, value) {
                if (compose_find_enclosing(data, key))
                        json_object_del(other, key);
        }
        json_object_foreach (json_object_get(project, "inputs"), key, value) {
                if (!compose_find_enclosing(data, key))
                        add_outermost(same, key);
        }
        for (size_t i = 0; i < json_array_size(files); i++)
                add_link(same, json_string_value(json_array_get(files, i)));
        return json_pack("{s:o, s:o, s:o}", "data", data, "same", same, "other", other);
}
