/* Compares a program's packages with those on the group's owner. */
#include "monitor/inspect/inventory/inventory.h"

#include "base/path.h"
#include "base/system/packages.h"
#include "base/system/proc.h"
#include "base/text.h"

#include <string.h>
#include <time.h>

#define UPDATE_TIME_S 86400 /* within which all nodes get an update, also from unattended-upgrades */

static void describe_packages(struct inspection *in, const struct program *p)
{
        json_t *packages = inventory_list_needed_packages(p, inspect_program_view(in, p, "paths")),
               *versions = json_object(), *plugins = json_object(), *is_direct;
        const char *name;

        json_object_foreach (packages, name, is_direct) {
                json_t *damage = packages_list_damage(name, json_object_get(in->request, "provided"));
                if (json_is_true(is_direct)) {
                        json_object_set_new(versions, name,
                                            json_pack("{s:s, s:I}", "version", packages_get_version(name),
                                                      "time", (json_int_t)packages_get_install_time(name)));
                        inspect_add_plugins(in, name, plugins);
                }
                json_object_set_new(packages, name, json_boolean(json_array_size(damage) == 0));
                if (json_array_size(damage) > 0 && json_array_size(damage) < PACKAGES_DAMAGE_MAX)
                        json_object_set(inspect_ensure_object(in->description, "damage"), name, damage);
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
                updated_at < packages_get_install_time(name) || time(nullptr) - updated_at > UPDATE_TIME_S);
}

static bool is_upgrading(void)
{
        static int known = -1;

        if (known < 0)
                known = proc_is_package_manager_running();
        return known;
}

/* Returns a file that is intact on the owner but not here, "" if there is none, or NULL if the package is missing. */
static const char *find_own_damage(const struct inspection *in, const struct program *p, const char *name,
                                   bool is_complete_on_owner)
{
        const json_t *own = packages_list_damage(name, json_object_get(in->request, "provided")),
                     *description = json_object_get(
                             json_object_get(in->peers, json_get_string(p->group, "owner")), "description"),
                     *other = json_object_get(json_object_get(description, "damage"), name);

        for (size_t i = 0; (is_complete_on_owner || other) && i < json_array_size(own); i++)
                if (!inspect_list_contains(other, string_at(own, i)))
                        return string_at(own, i);
        return own ? "" : nullptr;
}

static void compare_package(struct inspection *in, const struct program *p, const char *name,
                            bool is_complete_on_owner)
{
        const char *damage = find_own_damage(in, p, name, is_complete_on_owner),
                   *owner = json_get_string(p->group, "owner"), *object = PATH_FORMAT("package %s", name);
        const json_t *on_owner = json_object_get(inspect_program_view(in, p, "versions"), name);

        if (damage && strcmp(packages_get_state(name), "installed") != 0) {
                if (!is_upgrading())
                        inspect_report(in, "package-incomplete", p, object,
                                       "%s needs this package, but it is only %s on %s", p->object,
                                       packages_get_state(name), in->self);
        } else if (!damage || damage[0]) {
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

void inspect_packages(struct inspection *in, const struct program *p)
{
        json_t *is_complete;
        const char *name;

        if (p->unit && json_has_string(p->group, "owner", in->self))
                describe_packages(in, p);
        json_t *packages = inspect_program_view(in, p, "packages");
        json_object_foreach (packages, name, is_complete) {
                compare_package(in, p, name, json_is_true(is_complete));
        }
}
