/* Decides whether changed parameters of an OCF resource are reloadable, and runs the action reload-agent for
 * resource/types/ocf/ocf.c. */
#include "resource/types/ocf/ocf_reload.h"

#include "resource/agent/agent.h"
#include "resource/types/ocf/crm_tools.h"

#include <errno.h>
#include <string.h>

#define RELOAD_ACTION "reload-agent"

static bool list_contains(char *const *list, const char *entry)
{
        for (; list && *list; list++)
                if (strcmp(*list, entry) == 0)
                        return true;
        return false;
}

/* Returns true if each NAME=VALUE entry of `a` either appears unchanged in `b`, or can be changed by the
 * agent's action reload-agent. */
static bool are_changes_reloadable(const struct ocf_metadata *advice, char *const *a, char *const *b)
{
        for (; a && *a; a++)
                if (!list_contains(b, *a) && !ocf_metadata_can_reload_parameter(advice, *a))
                        return false;
        return true;
}

bool ocf_reload_is_possible(const struct resource *r, const struct ocf_metadata *advice,
                            const struct config_resource *config)
{
        struct config_resource rest = *config;

        if (r->config.kind != RESOURCE_OCF || config->kind != RESOURCE_OCF)
                return false;
        rest.ocf.parameters = r->config.ocf.parameters;
        return r->state == RESOURCE_STARTED && ocf_metadata_supports_reload(advice) &&
               resource_matches_config(r, &rest) &&
               are_changes_reloadable(advice, r->config.ocf.parameters, config->ocf.parameters) &&
               are_changes_reloadable(advice, config->ocf.parameters, r->config.ocf.parameters);
}

int ocf_reload_stage_parameters(const struct resource *r, const struct config_resource *config,
                                char ***pending)
{
        bool same = resource_matches_config(r, config);

        resource_strv_free(*pending);
        *pending = same ? NULL : resource_strv_copy(config->ocf.parameters);
        return same || *pending ? 0 : -ENOMEM;
}

void ocf_reload_commit_parameters(struct resource *r, char ***pending)
{
        if (!*pending)
                return;
        resource_strv_free(r->config.ocf.parameters);
        r->config.ocf.parameters = *pending;
        *pending = NULL;
}

static void report_failure(struct program_resource *p, const char *cause)
{
        p->step = PROGRAM_IDLE;
        resource_report(&p->r, RESOURCE_EV_FAILED,
                        "failed to apply its changed parameters (action " RELOAD_ACTION "): %s", cause);
}

void ocf_reload_run(struct program_resource *p, const char *agent)
{
        const struct engine_setup *setup = &p->r.context->setup;
        const struct agent_call call = {.resource = &p->r.config,
                                        .action = RELOAD_ACTION,
                                        .timeout = p->ops->timeout(p, PROGRAM_START),
                                        .node = setup->config->node[setup->self].name,
                                        .tools_dir = crm_tools_directory_for_agent(&p->r)};
        struct action_request want = {.argv = (char *[]){(char *)agent, RELOAD_ACTION, NULL},
                                      .env = agent_build_environment(&call),
                                      .cgroup = p->cgroup,
                                      .timeout = call.timeout};

        p->step = PROGRAM_RELOADING;
        int error = want.env ? program_spawn_action(p, &want) : -ENOMEM;
        resource_strv_free((char **)want.env);
        if (error)
                report_failure(p, strerror(-error));
}

void ocf_reload_finish(struct program_resource *p, const struct action_result *result)
{
        char text[PROGRAM_TEXT_SIZE];

        if (!action_succeeded(result)) {
                report_failure(p, p->ops->describe_result(p, PROGRAM_START, result, text));
                return;
        }
        program_start_monitoring(p);
        program_run_health_check_now(&p->r);
        resource_report(&p->r, RESOURCE_EV_INFO, "the changed parameters were applied without a restart");
}
