/* `haven check --validate-agents`: asks each OCF agent whether its parameters are usable on this machine. */
#include "tools/cli/agents/agents.h"

#include "base/text.h"
#include "config/output/secret.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#define VALIDATE_ACTION "validate-all"
#define DEFAULT_TIMEOUT span_s(60) /* used if the agent recommends no timeout */
/* the value of OCF_CHECK_LEVEL at which an agent also checks the host, not only the parameters */
#define OCF_CHECK_LEVEL_HOST 10

static void print_validation_result(const struct config *c, const struct config_resource *r,
                                    const char *conclusion, const char *detail)
{
        char text[2 * AGENT_TEXT_SIZE];

        text_format(text, sizeof(text), "ocf %s: %s%s", r->name, conclusion, detail);
        config_print_error(stderr, c->file[r->place.file], r->place.line, text_sanitize(text));
}

static bool may_have_dependencies(const struct config_group *g, const struct config_resource *r)
{
        return r != g->resource || (g->after && g->after[0]) || (g->with && g->with[0]);
}

static bool validate_resource(const struct config *c, const struct config_group *g,
                              const struct config_resource *r, const char *node)
{
        char why[AGENTS_ERROR_SIZE], text[AGENT_TEXT_SIZE];
        struct config_resource resource = *r;

        if (r->ocf.promotable) {
                print_validation_result(
                        c, r,
                        "not validated, because the agent of a promotable resource can run only under havend",
                        "");
                return true;
        }
        json_t *meta = agents_read_metadata(r->ocf.agent, why);
        if (!meta) {
                print_validation_result(c, r, "cannot validate the parameters: ", why);
                return false;
        }
        resource.ocf.check_level = OCF_CHECK_LEVEL_HOST;
        int code = agents_run_action(&(struct agent_call){.resource = &resource,
                                                          .action = VALIDATE_ACTION,
                                                          .timeout = agents_recommended_timeout(
                                                                  meta, VALIDATE_ACTION, DEFAULT_TIMEOUT),
                                                          .node = node},
                                     text);
        json_decref(meta);
        if (code == AGENT_SUCCESS) {
                printf("ocf %s: agent %s accepts the parameters on this machine\n", r->name, r->ocf.agent);
                return true;
        }
        if (code == AGENT_NOT_IMPLEMENTED) {
                print_validation_result(
                        c, r,
                        "not validated, because the agent does not implement the action " VALIDATE_ACTION,
                        "");
                return true;
        }
        print_validation_result(c, r, "the agent's action " VALIDATE_ACTION " failed: ", text);
        if (may_have_dependencies(g, r))
                print_validation_result(
                        c, r,
                        "if the agent needs a resource that starts earlier, such as a file system, validate it on the node that runs group ",
                        g->name);
        return false;
}

bool agents_run_validate_all(const struct config *c, int self)
{
        char host[HOST_NAME_MAX + 1] = "";
        bool good = true;

        gethostname(host, sizeof(host) - 1);
        if (self < 0)
                self = config_find_node_by_hostname(c, host);
        secret_register_for_redaction(c);
        agent_create_temp_directory();
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++) {
                if (self >= 0 && !memchr(g->node, self, g->node_count))
                        continue;
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_OCF)
                                good &= validate_resource(c, g, r, self >= 0 ? c->node[self].name : host);
        }
        return good;
}
