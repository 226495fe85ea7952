/* Finds the software and the documents that an administrator has installed for a program, and that no package would
 * bring to another node. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/file.h"
#include "base/path.h"
#include "base/system/packages.h"
#include "base/text.h"

#include <fnmatch.h>
#include <ftw.h>
#include <glob.h>
#include <stdlib.h>

/* The first pattern that matches a path gives the file or directory that was installed as a whole. */
static const char *const roots[] = {
        "/usr/local/@(bin|etc|games|include|lib|lib64|libexec|sbin|share|src)/*",
        "/usr/local/!(bin|etc|games|include|lib|lib64|libexec|man|sbin|share|src)",
        "/usr/@(bin|lib|libexec|sbin|share)/*",
        "/var/@(local|opt|www)/*",
        "/var/www",
        "/@(home|media|mnt)/*/*",
        "/@(opt|root|srv)/*",
        "/!(bin|boot|dev|etc|home|lib*(32|64|x32)|media|mnt|opt|proc|root|run|sbin|snap|sys|usr|var)"};

/* Shortens the path to its root. Returns false if it has none. */
static bool cut_to_root(char *path)
{
        for (size_t i = 0; i < ARRAY_SIZE(roots); i++) {
                if (fnmatch(roots[i], path, FNM_EXTMATCH | FNM_PATHNAME | FNM_LEADING_DIR) != 0)
                        continue;
                while (fnmatch(roots[i], path, FNM_EXTMATCH | FNM_PATHNAME) != 0)
                        *strrchr(path, '/') = '\0';
                return true;
        }
        return false;
}

bool inventory_is_local_software(const char *path)
{
        char root[PATH_MAX];

        text_copy(root, sizeof(root), path);
        return fnmatch("/usr/lib/*-linux-*", path, FNM_PATHNAME) != 0 && cut_to_root(root);
}

static int stop_at_file(const char *path, const struct stat *st, int type, struct FTW *position)
{
        return type == FTW_F || type == FTW_SL;
}

static void add_path(const struct inspection *in, json_t *found, const char *name)
{
        char path[PATH_MAX];

        if (name[0] == '/' && inventory_is_local(in, name) && realpath(name, path) &&
            text_is_sanitized(path) && inventory_is_local(in, path) && cut_to_root(path) &&
            !json_object_get(found, path) && !inventory_is_transient(path) &&
            nftw(path, stop_at_file, 8, FTW_PHYS | FTW_MOUNT) == 1)
                json_object_set_new(found, path, json_true());
}

static void add_paths(const struct inspection *in, json_t *found, json_t *paths)
{
        const char *path;
        json_t *unused;

        json_object_foreach (paths, path, unused) {
                add_path(in, found, path);
        }
}

/* A wrapper can start another program. An interpreter, such as python3.11 or node, finds the modules that were
 * installed for the whole machine in a directory that is named after it. */
static void add_executable(const struct inspection *in, const struct program *p, json_t *found)
{
        long long pid = file_read_number(PATH_FORMAT("%s/cgroup.procs", p->cgroup), 0);
        char path[PATH_MAX];
        glob_t modules;

        if (!realpath(PATH_FORMAT("/proc/%lld/exe", pid), path))
                return;
        add_path(in, found, path);
        if (glob(PATH_FORMAT("/usr/local/lib/%s*", basename(path)), 0, nullptr, &modules) != 0)
                return;
        for (char **directory = modules.gl_pathv; *directory; directory++)
                add_path(in, found, *directory);
        globfree(&modules);
}

json_t *inventory_list_installed(const struct inspection *in, const struct program *p)
{
        json_auto_t *found = json_object();
        json_t *installed = json_array(), *unused;
        const char *path;

        add_executable(in, p, found);
        add_path(in, found, strchrnul(json_get_string(p->unit, "WorkingDirectory"), '/'));
        add_paths(in, found, p->paths);
        add_paths(in, found, p->embedded_paths);
        json_auto_t *unpackaged = json_copy(found);
        packages_remove_shipped(unpackaged);
        json_object_foreach (found, path, unused) {
                /* A package creates a document root, which its administrator fills. */
                if (json_object_get(unpackaged, path) || path_is_within(path, "/var/www") ||
                    path_is_within(path, "/srv"))
                        json_array_append_new(installed, json_string(path));
        }
        return installed;
}
