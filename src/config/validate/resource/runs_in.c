/* Verifies that `runs-in` names exactly one earlier resource of the group. Called by config_validate(). */
#include "config/validate/validate.h"

#include "config/resource_type.h"

#include <string.h>

bool config_resource_runs_in(const struct config_resource *r, const struct config_resource *host)
{
        bool is_program = resource_type_of(host)->runs_user_program && !config_as_ocf(host)->promotable;
        const char *name = config_as_ocf(r)->runs_in;

        return is_program && name[0] && strcmp(name, host->name) == 0;
}

static bool is_docker_daemon(const struct config_resource *r)
{
        return r->kind == RESOURCE_SERVICE && strcmp(r->service.unit, "docker.service") == 0;
}

static void validate_runs_in_target(struct config_tree *t, const struct config_group *g,
                                    const struct config_resource *r)
{
        const struct config_resource *docker = NULL;
        size_t hosts = 0;

        for (const struct config_resource *earlier = g->resource; earlier < r; earlier++) {
                hosts += config_resource_runs_in(r, earlier);
                docker = is_docker_daemon(earlier) ? earlier : docker;
        }
        if (r->ocf.runs_in[0] && r->ocf.promotable)
                config_error(
                        t, r->place,
                        "ocf %s: a promotable resource runs on all nodes, so it cannot run in %s; remove 'runs-in'",
                        r->name, r->ocf.runs_in);
        else if (r->ocf.runs_in[0] && hosts == 0)
                config_error(
                        t, r->place,
                        "ocf %s: runs-in = %s names no service, process, script or ocf resource that is listed earlier in group %s; correct the name or the order",
                        r->name, r->ocf.runs_in, g->name);
        else if (hosts > 1)
                config_error(
                        t, r->place,
                        "ocf %s: runs-in = %s names several resources of group %s; give them different names",
                        r->name, r->ocf.runs_in, g->name);
        else if (!r->ocf.runs_in[0] && docker && strcmp(r->ocf.agent, "heartbeat:docker") == 0)
                config_warning(
                        t, r->place,
                        "ocf %s: the agent cannot confirm that the container is stopped while service %s is not running, which blocks group %s; add runs-in = %s, and do not enable Docker's live-restore",
                        r->name, docker->name, g->name, docker->name);
}

void config_validate_runs_in(struct config_tree *t, const struct config *c)
{
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (c->group[g].resource[i].kind == RESOURCE_OCF)
                                validate_runs_in_target(t, &c->group[g], &c->group[g].resource[i]);
}
