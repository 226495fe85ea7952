/* Reports a module that a program has loaded on the group's owner, and that a standby lacks: an extension of PHP
 * or Python, or a plugin of a server. No configuration file needs to name it. The libraries with a version after
 * ".so" do not count, because their names change during an upgrade. */
#include "monitor/inspect/inspect.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <stdlib.h>

#define PROCESSES_MAX 16 /* The workers of a server have the same modules. */
#define TEXT_SIZE_MAX (4 << 20)

static void add_modules_of(const struct inspection *in, const char *pid, json_t *modules)
{
        auto_free char *maps = NULL;
        char *lines;
        struct stat st;

        if (file_read_all(PATH_FORMAT("/proc/%s/maps", pid), TEXT_SIZE_MAX, &maps) < 0)
                return;
        for (char *line = strtok_r(maps, "\n", &lines); line; line = strtok_r(NULL, "\n", &lines)) {
                const char *path = strchr(line, '/');
                /* Some programs unpack a module into a temporary directory. */
                if (path && text_ends_with(path, ".so") && inspect_is_installed(path) &&
                    text_is_sanitized(path) && !json_object_get(modules, path) && inspect_stat(in, path, &st))
                        json_object_set_new(modules, path, json_true());
        }
}

static json_t *describe_modules(const struct inspection *in, const struct program *p)
{
        json_t *modules = json_object();
        auto_free char *pids = NULL;
        char *lines;
        int count = 0;

        if (file_read_all(PATH_FORMAT("%s/cgroup.procs", p->cgroup), TEXT_SIZE_MAX, &pids) < 0)
                return modules;
        for (char *pid = strtok_r(pids, "\n", &lines); pid && count++ < PROCESSES_MAX;
             pid = strtok_r(NULL, "\n", &lines))
                add_modules_of(in, pid, modules);
        return modules;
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
                               "%s has loaded this module on %s, but it is not installed on %s", p->object,
                               owner, in->self);
                return; /* One missing package often has many modules. */
        }
}
