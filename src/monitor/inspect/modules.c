/* Reports the software that a program has on the group's owner, and that a standby lacks: the code that its
 * processes have loaded, and its packages. No configuration file needs to name them. */
#include "monitor/inspect/inspect.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/packages.h"
#include "base/text.h"

#include <errno.h>

/* Returns NULL if the process or the cgroup has ended, or after reporting an error. */
static char *read_listing(struct inspection *in, const struct program *p, const char *path)
{
        char *text;
        ssize_t n = file_read_all(path, SIZE_MAX, &text);

        if (n < 0 && n != -ENOENT && n != -ESRCH)
                inspect_report_skipped(in, p->object, "cannot list the modules of %s: %s", p->object,
                                       strerror((int)-n));
        return text;
}

static json_t *describe_modules(struct inspection *in, const struct program *p)
{
        auto_free char *pids = read_listing(in, p, PATH_FORMAT("%s/cgroup.procs", p->cgroup));
        json_t *modules = json_object();
        struct stat st;

        for (char *rest = pids, *pid; (pid = strsep(&rest, "\n")) && pid[0];) {
                auto_free char *maps = read_listing(in, p, PATH_FORMAT("/proc/%s/maps", pid));
                for (char *lines = maps, *line; (line = strsep(&lines, "\n"));) {
                        char *path = strchr(line, '/'), *suffix = strstr(line, ".so.");
                        if (suffix) /* An upgrade changes the numbers after the first. */
                                *strchrnul(suffix + strlen(".so."), '.') = '\0';
                        /* Some programs unpack a module into a temporary directory. */
                        if (path && strstr(line, " r-xp ") && inspect_is_installed(path) &&
                            text_is_sanitized(path) && !json_object_get(modules, path) &&
                            inspect_stat(in, path, &st))
                                json_object_set_new(modules, path, json_true());
                }
        }
        return modules;
}

/* Returns {PACKAGE: whether it is complete}. */
static json_t *describe_packages(const struct inspection *in, const struct program *p)
{
        json_t *packages = packages_find_needed(json_get_string(p->unit, "FragmentPath"),
                                                inspect_program_view(in, p, "paths")),
               *value;
        const char *name;

        json_object_foreach(packages, name, value)
        {
                if (packages_find_damage(name, json_object_get(in->request, "provided"))[0])
                        json_object_set_new(packages, name, json_false());
        }
        return packages;
}

void inspect_packages(struct inspection *in, const struct program *p)
{
        const char *owner = json_get_string(p->group, "owner"), *name;
        json_t *packages = inspect_program_view(in, p, "packages"), *is_complete;

        if (p->unit && strcmp(owner, in->self) == 0)
                json_object_set_new(inspect_group_member(in, p->group, "packages"), p->object,
                                    describe_packages(in, p));
        json_object_foreach(packages, name, is_complete)
        {
                const char *damage = packages_find_damage(name, json_object_get(in->request, "provided"));
                if (!damage || (damage[0] && json_is_true(is_complete)))
                        inspect_report(in, "package-missing", p, PATH_FORMAT("package %s", name),
                                       "%s has this package on %s, but %s is not %s on %s", p->object, owner,
                                       damage ? damage : "it", damage ? "usable" : "installed", in->self);
        }
}

void inspect_modules(struct inspection *in, const struct program *p)
{
        const char *owner = json_get_string(p->group, "owner"), *path;
        json_t *modules = inspect_program_view(in, p, "modules"), *unused;
        struct stat st;

        if (strcmp(owner, in->self) == 0) {
                /* A script might mount the file system that has the modules. */
                if (p->cgroup[0] && !json_get_bool(p->settings, "after_mount"))
                        json_object_set_new(inspect_group_member(in, p->group, "modules"), p->object,
                                            describe_modules(in, p));
                return;
        }
        json_object_foreach(modules, path, unused)
        {
                if (inspect_is_provided(in, path) || inspect_stat(in, path, &st))
                        continue;
                inspect_report(in, "service-file-differs", p, PATH_FORMAT("file %s", path),
                               "%s has loaded this module or program on %s, but it is not installed on %s",
                               p->object, owner, in->self);
                return; /* One missing package often has many modules. */
        }
}
