/* Compares a program's packages with those on the group's owner. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/path.h"
#include "base/system/packages.h"
#include "base/system/proc.h"
#include "base/text.h"

#include <string.h>
#include <time.h>

#define UPDATE_TIME_S      86400 /* within which all nodes get an update, also from unattended-upgrades */
#define PLUGIN_DIRECTORIES "addons extensions modules plugin plugins skins themes"
#define PLUGINS_MAX        200

/* Adds the entries of the package's plugin directories, where an administrator can have unpacked further ones. */
static void add_plugins(const struct inspection *in, const char *package, json_t *plugins)
{
        json_auto_t *directories = json_object();
        const char *directory;
        json_t *unused;
        struct stat st;

        packages_add_paths_named(package, PLUGIN_DIRECTORIES, directories);
        json_object_foreach(directories, directory, unused)
        {
                auto_closedir DIR *d =
                        inspect_stat(in, directory, &st) && st.st_uid == 0 ? opendir(directory) : NULL;
                for (const struct dirent *e;
                     json_object_size(plugins) < PLUGINS_MAX && (e = directory_next(d));)
                        if (e->d_name[0] != '.' && text_is_sanitized(e->d_name) &&
                            !inventory_is_transient_name(e->d_name))
                                json_object_set_new(plugins, PATH_FORMAT("%s/%s", directory, e->d_name),
                                                    json_string(package));
        }
}

static void describe_packages(struct inspection *in, const struct program *p)
{
        json_t *packages = inventory_list_needed_packages(p, inspect_program_view(in, p, "paths")),
               *versions = json_object(), *plugins = json_object(), *is_direct;
        const char *name;

        json_object_foreach(packages, name, is_direct)
        {
                const char *damage = packages_find_damage(name, json_object_get(in->request, "provided"));
                if (json_is_true(is_direct)) {
                        json_object_set_new(versions, name,
                                            json_pack("{s:s, s:I}", "version", packages_get_version(name),
                                                      "time", (json_int_t)packages_get_install_time(name)));
                        add_plugins(in, name, plugins);
                }
                json_object_set_new(packages, name, json_boolean(damage && !damage[0]));
        }
        json_object_set_new(inspect_group_member(in, p->group, "packages"), p->object, packages);
        json_object_set_new(inspect_group_member(in, p->group, "versions"), p->object, versions);
        json_object_set_new(inspect_group_member(in, p->group, "plugins"), p->object, plugins);
}

/* Returns the length of the epoch and the first two numbers of a version. */
static size_t measure_release(const char *version)
{
        size_t n = strspn(version, "0123456789:");

        return version[n] == '.' ? n + 1 + strspn(version + n + 1, "0123456789") : n;
}

/* A standby is upgraded first, so it may be newer. It may also lack an update that the owner has just received. */
static bool is_outdated(const char *name, const json_t *on_owner)
{
        const char *own = packages_get_version(name), *other = json_get_string(on_owner, "version");
        int64_t updated_at = json_get_integer(on_owner, "time");
        size_t n = measure_release(own);

        return strverscmp(own, other) < 0 &&
               (n != measure_release(other) || strncmp(own, other, n) != 0 ||
                updated_at < packages_get_install_time(name) || time(NULL) - updated_at > UPDATE_TIME_S);
}

static bool is_upgrading(void)
{
        static int known = -1;

        if (known < 0)
                known = proc_is_package_manager_running();
        return known;
}

static void compare_package(struct inspection *in, const struct program *p, const char *name,
                            bool is_complete_on_owner)
{
        const char *damage = packages_find_damage(name, json_object_get(in->request, "provided")),
                   *owner = json_get_string(p->group, "owner"), *object = PATH_FORMAT("package %s", name);
        const json_t *on_owner = json_object_get(inspect_program_view(in, p, "versions"), name);

        if (damage && strcmp(packages_get_state(name), "installed") != 0) {
                if (!is_upgrading())
                        inspect_report(in, "package-incomplete", p, object,
                                       "%s needs this package, but it is only %s on %s", p->object,
                                       packages_get_state(name), in->self);
        } else if (!damage || (damage[0] && is_complete_on_owner)) {
                inspect_report(in, "package-missing", p, object,
                               "%s has this package on %s, but %s is not %s on %s", p->object, owner,
                               damage ? damage : "it", damage ? "usable" : "installed", in->self);
        } else if (is_outdated(name, on_owner)) {
                inspect_report(in, "package-outdated", p, object,
                               "%s has version %s of this package on %s, but %s has %s", p->object,
                               json_get_string(on_owner, "version"), owner, in->self,
                               packages_get_version(name));
        }
}

/* Another version of a package can ship other plugins. */
static void compare_plugins(struct inspection *in, const struct program *p)
{
        json_t *plugins = inspect_program_view(in, p, "plugins"), *unused;
        const char *path;
        struct stat st;

        json_object_foreach(plugins, path, unused)
        {
                const char *package = json_get_string(plugins, path);
                if (json_has_string(json_object_get(inspect_program_view(in, p, "versions"), package),
                                    "version", packages_get_version(package)) &&
                    !inspect_is_provided(in, path) && lstat(path, &st) == -1)
                        inspect_report(in, "service-file-differs", p, PATH_FORMAT("file %s", path),
                                       "%s has this plugin of %s on %s, but it does not exist on %s",
                                       p->object, package, json_get_string(p->group, "owner"), in->self);
        }
}

void inspect_packages(struct inspection *in, const struct program *p)
{
        json_t *is_complete;
        const char *name;

        if (p->unit && json_has_string(p->group, "owner", in->self))
                describe_packages(in, p);
        json_t *packages = inspect_program_view(in, p, "packages");
        json_object_foreach(packages, name, is_complete)
        {
                compare_package(in, p, name, json_is_true(is_complete));
        }
        compare_plugins(in, p);
}
