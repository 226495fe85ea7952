/* Shows what haven makes of the compose projects on this machine, and finds out whether they can run here. */
#include "tools/cli/check/compose.h"

#include "base/parse.h"
#include "base/path.h"
#include "base/problem/problem.h"
#include "base/text.h"
#include "resource/compose/project.h"
#include "resource/types/compose/settings.h"

#include <unistd.h>

/* A node gets the files from `haven copy`, which needs the resource to be configured first. Compose needs root's
 * environment. */
static bool can_read_project(const struct config_resource *r)
{
        return geteuid() == 0 && access(config_compose_files(r)[0], F_OK) == 0;
}

bool cli_find_compose_obstacle(const struct config_resource *r, char text[static OBSTACLE_TEXT_SIZE])
{
        char why[COMPOSE_ERROR_SIZE] =
                "Compose is not installed; install the packages docker.io and docker-compose";
        json_auto_t *project =
                can_read_project(r) ? compose_read_project(r->name, config_compose_files(r), why) : nullptr;

        /* A copy of the files can be incomplete too, so only the name is certain to be a mistake in haven.conf. */
        if (project || (compose_find_program() && !text_starts_with(why, COMPOSE_WRONG_NAME)))
                return false;
        text_copy(text, OBSTACLE_TEXT_SIZE, why);
        return true;
}

static void print_data(const struct config *c, const struct config_group *g, const struct config_resource *r,
                       json_t *paths, bool can_be_in_volume)
{
        const char *path;
        json_t *unused;

        json_object_foreach (paths, path, unused) {
                if (config_replicates_path(c, path) ||
                    (can_be_in_volume && config_volume_takes_path(c, g, path)))
                        printf("  replicated: %s\n", path);
                else if (g->node_count > 1 && !problem_is_accepted(c->accept, "state-not-replicated",
                                                                   PATH_FORMAT("path %s", path)))
                        fprintf(stderr,
                                "on this machine: group %s: compose %s: nothing replicates %s; add '%s' before the project\n",
                                g->name, r->name, path,
                                can_be_in_volume && !config_replicated_resource(g)
                                        ? PATH_FORMAT("volume %s { }", r->name)
                                        : PATH_FORMAT("mirror %s { }", path));
        }
}

static void print_project(const struct config *c, const struct config_group *g,
                          const struct config_resource *r)
{
        char why[COMPOSE_ERROR_SIZE];
        json_auto_t *project = compose_read_project(r->name, config_compose_files(r), why);
        const char *key;
        json_t *value;

        if (!project) {
                fprintf(stderr, "on this machine: group %s: compose %s: %s\n", g->name, r->name, why);
                return;
        }
        json_auto_t *paths = compose_list_paths(project);
        printf("compose %s has the services", r->name);
        json_object_foreach (json_object_get(project, "services"), key, value) {
                printf(" %s", key);
        }
        putchar('\n');
        print_data(c, g, r, json_object_get(paths, "data"), true);
        print_data(c, g, r, json_object_get(paths, "other"), false);
        json_object_foreach (json_object_get(paths, "same"), key, value) {
                printf("  %s: %s\n", config_replicates_path(c, key) ? "replicated" : "compared", key);
        }
        json_object_foreach (json_object_get(project, "anonymous"), key, value) {
                if (!problem_is_accepted(c->accept, "state-not-replicated", PATH_FORMAT("path %s", key)))
                        fprintf(stderr,
                                "on this machine: group %s: compose %s: nothing replicates the anonymous volume %s; give it a name\n",
                                g->name, r->name, key);
        }
}

void cli_check_compose_projects(const struct config *c, int self)
{
        for (const struct config_group *g = c->group;
             self >= 0 && geteuid() == 0 && g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_COMPOSE && memchr(g->node, self, g->node_count))
                                print_project(c, g, r);
}
