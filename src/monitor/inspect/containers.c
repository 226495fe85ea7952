/* Finds the containers of a service that runs Compose. They live outside its unit, so the unit's state says nothing about
 * them. */
#include "monitor/inspect/inspect.h"

#include "base/container/running.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <stdlib.h>

static bool runs_compose(const json_t *argv)
{
        for (size_t i = 0; i < json_array_size(argv); i++)
                if (strstr(string_at(argv, i), "docker-compose") ||
                    strstr(string_at(argv, i), "docker compose") ||
                    (text_ends_with(string_at(argv, i), "docker") &&
                     strcmp(string_at(argv, i + 1), "compose") == 0))
                        return true;
        return false;
}

/* The unit names the project's directory as its working directory or in its command. */
static bool belongs_to_unit(const struct program *p, const json_t *container)
{
        const char *directory = json_get_string(container, "directory"),
                   *own = json_get_string(p->unit, "WorkingDirectory");
        char real[PATH_MAX];

        if (!directory[0])
                return false;
        for (size_t i = 0; i < json_array_size(p->argv); i++) {
                const char *found = strstr(string_at(p->argv, i), directory);
                if (found && strchr("/ ;", found[strlen(directory)]))
                        return true;
        }
        own += strspn(own, "!-");
        return strcmp(own, directory) == 0 || (realpath(own, real) && strcmp(real, directory) == 0);
}

void inspect_stray_containers(struct inspection *in, const struct program *p)
{
        const char *owner = json_get_string(p->group, "owner");
        json_auto_t *running = p->unit && owner[0] && runs_compose(p->argv)
                                       ? container_list_running(container_find_docker_directory())
                                       : nullptr;

        for (size_t i = 0; i < json_array_size(running); i++)
                if (belongs_to_unit(p, json_array_get(running, i))) {
                        inspect_report(
                                in, "compose-outside-haven", p, nullptr,
                                "the container %s of %s is running on %s, although its group runs on %s",
                                json_get_string(json_array_get(running, i), "name"), p->object, in->self,
                                owner);
                        return;
                }
}
