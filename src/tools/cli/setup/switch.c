/* The only step of a handover that interrupts the clients (handover.h). */
#include "tools/cli/setup/handover.h"

#include "api/view.h"
#include "base/cleanup.h"
#include "config/resource_type.h"
#include "tools/cli/connection.h"
#include "tools/cli/setup/network.h"
#include "tools/cli/teardown/teardown.h"
#include "tools/cli/tools.h"

static bool has_database(const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (resource_kind_is_database(r->kind))
                                return true;
        return false;
}

/* haven restarts a database, so its clients must first write what they have buffered. Other services keep running. */
static bool stop_services(const struct config_group *g)
{
        for (size_t i = g->resource_count; i-- > 0;) {
                const struct config_resource *r = &g->resource[i];
                if (r->kind == RESOURCE_SERVICE && !r->optional &&
                    !TOOL_RUN("systemctl", "stop", "--", r->service.unit))
                        return false;
        }
        return true;
}

static bool is_in_maintenance(const struct view *v, const struct config_group *g)
{
        const struct view_group *shown = view_find_group(v, g->name);

        return shown && shown->maintenance[0];
}

static bool start_groups(const struct handover *h)
{
        const struct config *c = h->plan;
        json_auto_t *answer = NULL;
        auto_free struct view *v =
                cli_query(h->args->socket, "status", &answer) == CLI_OK ? cli_decode_status(answer) : NULL;
        bool good = v;

        for (const struct config_group *g = c->group; good && g < c->group + c->group_count; g++)
                good = !has_database(c) || !is_in_maintenance(v, g) || stop_services(g);
        for (const struct config_group *g = c->group; good && g < c->group + c->group_count; g++)
                good = cli_command(h->args->socket,
                                   json_pack("{s:s, s:b, s:s, s:s}", "command", "maintenance", "on", false,
                                             "group", g->name, "who", cli_user_name())) == CLI_OK;
        return good;
}

static void go_back(const struct handover *h)
{
        const char *self = h->plan->node[h->self].name;

        printf("returning %s to its former state\n", self);
        if (teardown_run(h->args->socket) != CLI_OK) {
                cli_fail(
                        "the handover has failed, and so has the return; correct the cause, and run 'haven teardown'");
                return;
        }
        network_remove_own_address();
        cli_fail(
                "the handover has failed, and %s serves without haven again; correct the cause above, and repeat 'haven setup'",
                self);
}

bool handover_switch(const struct handover *h)
{
        bool good = handover_wait_for_cluster(h);

        if (good)
                printf("handing the services over to haven\n");
        fflush(stdout);
        good = good && network_detach_routes(h->plan) && start_groups(h) && handover_wait_for_service(h);
        if (!good)
                go_back(h);
        return good;
}
