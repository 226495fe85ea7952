/* Reports the code that a program's processes have loaded on the group's owner, and that a standby lacks. No
 * configuration file needs to name it. */
#include "monitor/inspect/inspect.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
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
        json_object_foreach (modules, path, unused) {
                if (inspect_is_provided(in, path) || inspect_stat(in, path, &st))
                        continue;
                inspect_report(in, "service-file-differs", p, PATH_FORMAT("file %s", path),
                               "%s has loaded this module or program on %s, but it is not installed on %s",
                               p->object, owner, in->self);
                return; /* One missing package often has many modules. */
        }
}
