/* Decides whether changed parameters of an OCF resource are reloadable, and runs the action reload-agent for
 * resource/types/ocf/ocf.c. */
#include "resource/types/ocf/ocf_reload.h"

#include "resource/agent/agent.h"
#include "resource/types/ocf/crm_tools.h"

#include <errno.h>
#include <string.h>

#define ACTION "reload-agent"

static bool contains(char *const *list, const char *entry)
{
        for (; list && *list; list++)
                if (strcmp(*list, entry) == 0)
                        return true;
        return false;
}

/* Returns true if every parameter of `a` is reloadable or has the same value in `b`. */
static bool keeps_fixed_parameters(const struct ocf_advice *advice, char *const *a, char *const *b)
{
        for (; a && *a; a++)
                if (!contains(b, *a) && !ocf_advice_is_reloadable(advice, *a))
                        return false;
        return true;
}

bool ocf_reload_is_possible(const struct resource *r, const struct ocf_advice *advice,
                            const struct config_resource *config)
{
        struct config_resource rest = *config;

        if (r->config.kind != RESOURCE_OCF || config->kind != RESOURCE_OCF)
                return false;
        rest.ocf.parameters = r->config.ocf.parameters;
        return r->state == RESOURCE_STARTED && ocf_advice_has_reload(advice) && resource_is(r, &rest) &&
               keeps_fixed_parameters(advice, r->config.ocf.parameters, config->ocf.parameters) &&
               keeps_fixed_parameters(advice, config->ocf.parameters, r->config.ocf.parameters);
}

int ocf_reload_prepare(const struct resource *r, const struct config_resource *config, char ***pending)
{
        bool same = resource_is(r, config);

        strings_free(*pending);
        *pending = same ? NULL : strings_copy(config->ocf.parameters);
        return same || *pending ? 0 : -ENOMEM;
}

void ocf_reload_commit(struct resource *r, char ***pending)
{
        if (!*pending)
                return;
        strings_free(r->config.ocf.parameters);
        r->config.ocf.parameters = *pending;
        *pending = NULL;
}

static void report_failure(struct program *p, const char *cause)
{
        p->step = PROGRAM_IDLE;
        resource_say(&p->r, RESOURCE_EV_FAILED,
                     "failed to apply its changed parameters (action " ACTION "): %s", cause);
}

void ocf_reload_run(struct program *p, const char *agent)
{
        const struct engine_setup *setup = &p->r.world->setup;
        const struct agent_call call = {.resource = &p->r.config,
                                        .action = ACTION,
                                        .timeout = p->how->limit(p, PROGRAM_START),
                                        .node = setup->config->node[setup->self].name,
                                        .tools = tools_for_agent(&p->r)};
        struct action_want want = {.argv = (char *[]){(char *)agent, ACTION, NULL},
                                   .env = agent_environment(&call),
                                   .cgroup = p->cgroup,
                                   .timeout = call.timeout};

        p->step = PROGRAM_RELOADING;
        int error = want.env ? program_call(p, &want) : -ENOMEM;
        strings_free((char **)want.env);
        if (error)
                report_failure(p, strerror(-error));
}

void ocf_reload_finish(struct program *p, const struct action_result *result)
{
        char text[PROGRAM_TEXT];

        if (!action_succeeded(result)) {
                report_failure(p, p->how->explain(p, PROGRAM_START, result, text));
                return;
        }
        program_watch(p);
        program_check_now(&p->r);
        resource_say(&p->r, RESOURCE_EV_NOTE, "the changed parameters were applied without a restart");
}
