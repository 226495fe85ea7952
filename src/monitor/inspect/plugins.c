/* Compares the names in a program's directories of plugins with those on the group's owner. A program loads whatever it
 * finds there, so no configuration names these files. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/packages.h"
#include "base/text.h"

#include <stdlib.h>
#include <string.h>

#define PLUGIN_DIRECTORIES "addons extensions modules plugin plugins skins themes"
#define PLUGINS_MAX        200
#define LEVELS_MAX         2    /* below the software's directory, as in wp-content/plugins */
#define ENTRIES_MAX        2000 /* that are read for one program */

struct plugin_search {
        const struct inspection *in;
        const struct program *program;
        json_t *plugins, *searched;
        int entries_left;
};

static bool can_be_plugin(const char *name)
{
        return name[0] != '.' && text_is_sanitized(name) && !inventory_is_transient_name(name);
}

/* `shipped` has the paths to leave out, or is NULL. */
static void add_entries(const char *directory, const char *package, const json_t *shipped, json_t *plugins)
{
        auto_closedir DIR *d = opendir(directory);

        for (const struct dirent *e; json_object_size(plugins) < PLUGINS_MAX && (e = directory_next(d));) {
                const char *path = PATH_FORMAT("%s/%s", directory, e->d_name);
                if (can_be_plugin(e->d_name) && !json_object_get(shipped, path))
                        json_object_set_new(plugins, path, json_string(package));
        }
}

void inspect_add_plugins(const struct inspection *in, const char *package, json_t *plugins)
{
        json_auto_t *directories = json_object();
        const char *directory;
        json_t *is_directory;
        struct stat st;

        packages_add_paths_named(package, PLUGIN_DIRECTORIES, directories);
        json_object_foreach (directories, directory, is_directory) {
                if (!json_is_false(is_directory) && text_is_sanitized(directory) &&
                    inventory_is_local(in, directory) && lstat(directory, &st) == 0 && S_ISDIR(st.st_mode))
                        add_entries(directory, package, directories, plugins);
        }
}

/* NOLINTNEXTLINE(misc-no-recursion): `levels` limits the depth. */
static void search_directory(struct plugin_search *s, const char *directory, int levels)
{
        if (!inventory_is_local(s->in, directory))
                return;
        if (text_has_word(PLUGIN_DIRECTORIES, basename(directory))) {
                if (json_object_size(inventory_find_owners(s->program, directory)) == 0)
                        add_entries(directory, "", nullptr, s->plugins);
                return;
        }
        auto_closedir DIR *d = levels > 0 ? opendir(directory) : nullptr;
        for (const struct dirent *e; (e = directory_next(d)) && s->entries_left-- > 0;)
                if (e->d_type == DT_DIR && can_be_plugin(e->d_name))
                        search_directory(s, PATH_FORMAT("%s/%s", directory, e->d_name), levels - 1);
}

/* A file stands for its directory, and "bin" for the one above. Links are not resolved in the result, because a link
 * such as "current" can have another target on each node. */
static void search_software(struct plugin_search *s, const char *name)
{
        char path[PATH_MAX], real[PATH_MAX];
        struct stat st;

        if (name[0] != '/' || !inventory_is_local(s->in, name) || !realpath(name, real) ||
            !inventory_is_local(s->in, real) || stat(real, &st) == -1)
                return;
        text_copy(path, sizeof(path), name);
        if (!S_ISDIR(st.st_mode))
                *strrchr(path, '/') = '\0';
        if (text_ends_with(path, "/bin"))
                *strrchr(path, '/') = '\0';
        if (json_object_get(s->searched, path) || !inventory_is_local_software(path) ||
            inventory_is_transient(path))
                return;
        json_object_set_new(s->searched, path, json_true());
        search_directory(s, path, LEVELS_MAX);
}

static void add_unpackaged_plugins(const struct inspection *in, const struct program *p, json_t *plugins)
{
        json_auto_t *searched = json_object();
        struct plugin_search s = {in, p, plugins, searched, ENTRIES_MAX};
        const char *path;
        json_t *unused;

        search_software(&s, strchrnul(p->unit ? json_get_string(p->unit, "WorkingDirectory")
                                              : json_get_string(p->settings, "directory"),
                                      '/'));
        json_object_foreach (p->paths, path, unused) {
                search_software(&s, path);
        }
}

static void compare_plugin(struct inspection *in, const struct program *p, const char *path,
                           const char *package)
{
        struct stat st;

        if ((package[0] && !packages_get_state(package)[0]) || inspect_is_provided(in, path) ||
            lstat(path, &st) == 0)
                return;
        inspect_report(in, "service-file-differs", p, PATH_FORMAT("file %s", path),
                       "%s has this plugin%s%s on %s, but it does not exist on %s", p->object,
                       package[0] ? " of " : "", package, json_get_string(p->group, "owner"), in->self);
}

void inspect_plugins(struct inspection *in, const struct program *p)
{
        json_t *unused;
        const char *path;

        if (json_has_string(p->group, "owner", in->self) && json_array_size(p->argv) > 0)
                add_unpackaged_plugins(
                        in, p,
                        inspect_ensure_object(inspect_group_member(in, p->group, "plugins"), p->object));
        json_t *plugins = inspect_program_view(in, p, "plugins");
        json_object_foreach (plugins, path, unused) {
                compare_plugin(in, p, path, json_get_string(plugins, path));
        }
}
