/* `haven check --validate-agents`: asks each OCF agent whether its parameters are usable on this machine. */
#include "tools/cli/agents/agents.h"

#include "base/text.h"
#include "config/output/secret.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#define ACTION  "validate-all"
#define TIMEOUT span_s(60) /* used if the agent recommends no timeout */
/* the value of OCF_CHECK_LEVEL at which an agent also checks the host, not only the parameters */
#define CHECK_HOST 10

static void report(const struct config *c, const struct config_resource *r, const char *verdict,
                   const char *detail)
{
        char text[2 * AGENT_TEXT];

        text_format(text, sizeof(text), "ocf %s: %s%s", r->name, verdict, detail);
        config_print_mistake(stderr, c->file[r->place.file], r->place.line, text_clean(text));
}

static bool may_need_others(const struct config_group *g, const struct config_resource *r)
{
        return r != g->resource || (g->after && g->after[0]) || (g->with && g->with[0]);
}

static bool validate(const struct config *c, const struct config_group *g, const struct config_resource *r,
                     const char *node)
{
        char why[AGENTS_WHY], text[AGENT_TEXT];
        struct config_resource resource = *r;

        if (r->ocf.promotable) {
                report(c, r,
                       "not validated, because the agent of a promotable resource can run only under havend",
                       "");
                return true;
        }
        json_t *meta = agents_describe(r->ocf.agent, why);
        if (!meta) {
                report(c, r, "cannot validate the parameters: ", why);
                return false;
        }
        resource.ocf.check_level = CHECK_HOST;
        int code = agents_call(&(struct agent_call){.resource = &resource,
                                                    .action = ACTION,
                                                    .timeout = agents_time(meta, ACTION, TIMEOUT),
                                                    .node = node},
                               text);
        json_decref(meta);
        if (code == AGENT_SUCCESS) {
                printf("ocf %s: agent %s accepts the parameters on this machine\n", r->name, r->ocf.agent);
                return true;
        }
        if (code == AGENT_NOT_IMPLEMENTED) {
                report(c, r, "not validated, because the agent does not implement the action " ACTION, "");
                return true;
        }
        report(c, r, "the agent's action " ACTION " failed: ", text);
        if (may_need_others(g, r))
                report(c, r,
                       "if the agent needs a resource that starts earlier, such as a file system, validate it on the node that runs group ",
                       g->name);
        return false;
}

bool agents_validate(const struct config *c, int self)
{
        char host[HOST_NAME_MAX + 1] = "";
        bool good = true;

        gethostname(host, sizeof(host) - 1);
        if (self < 0)
                self = config_find_host(c, host);
        secret_register(c);
        agent_make_notes();
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++) {
                if (self >= 0 && !memchr(g->node, self, g->node_count))
                        continue;
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_OCF)
                                good &= validate(c, g, r, self >= 0 ? c->node[self].name : host);
        }
        return good;
}
