/* Decides whether changed parameters of an OCF resource are reloadable, and keeps them until they are applied. */
#include "resource/types/ocf/ocf_reload.h"

#include "base/parse.h"

#include <errno.h>

/* Returns true if each NAME=VALUE entry of `a` either appears unchanged in `b`, or can be changed by the
 * agent's action reload-agent. */
static bool are_changes_reloadable(const struct ocf_metadata *advice, char *const *a, char *const *b)
{
        for (; a && *a; a++)
                if (!text_is_listed(*a, b) && !ocf_metadata_can_reload_parameter(advice, *a))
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
