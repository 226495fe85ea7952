/* The only step of a handover that interrupts the clients (handover.h). */
#include "tools/cli/setup/handover.h"

#include "api/view.h"
#include "base/cleanup.h"
#include "base/json.h"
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

/* A socket would start its service again. */
static bool stop_with_triggers(const char *unit)
{
        json_auto_t *properties = tool_show_unit(unit, "TriggeredBy"), *units = json_object();

        set_add_words(units, json_get_string(properties, "TriggeredBy"));
        set_add(units, unit);
        return tool_run(TOOL_ARGV("systemctl", "stop", "--"), units);
}

/* haven restarts a database, so its clients must first write what they have buffered. Other services keep running. */
static bool stop_services(const struct config_group *g)
{
        for (size_t i = g->resource_count; i-- > 0;) {
                const struct config_resource *r = &g->resource[i];
                if (r->kind == RESOURCE_SERVICE && !r->optional && !stop_with_triggers(r->service.unit))
                        return false;
        }
        return true;
}

static bool is_in_maintenance(const struct view *v, const struct config_group *g)
{
        const struct view_group *shown = view_find_group(v, g->name);

        return shown && shown->maintenance[0];
}

/* `kind` is "group" or "node". */
static bool set_maintenance(const struct handover *h, const char *kind, const char *name, bool on)
{
        return cli_command(h->args->socket, json_pack("{s:s, s:b, s:s, s:s}", "command", "maintenance", "on",
                                                      on, kind, name, "who", cli_user_name())) == CLI_OK;
}

/* The first copy of a database would compete with the start of the services. */
static bool hold_replicas(const struct handover *h, bool on)
{
        return !has_database(h->plan) || set_maintenance(h, "node", h->plan->node[h->peer].name, on);
}

/* havend has given a database's unit a drop-in. systemd answers no request until it has reloaded its units. */
static bool wait_for_systemd(const struct handover *h)
{
        return !has_database(h->plan) || TOOL_RUN("systemctl", "show", "--property=Version");
}

static bool start_groups(const struct handover *h)
{
        const struct config *c = h->plan;
        json_auto_t *answer = nullptr;
        auto_free struct view *v =
                cli_query(h->args->socket, "status", &answer) == CLI_OK ? cli_decode_status(answer) : nullptr;
        bool good = v;

        for (const struct config_group *g = c->group; good && g < c->group + c->group_count; g++)
                good = !has_database(c) || !is_in_maintenance(v, g) || stop_services(g);
        for (const struct config_group *g = c->group; good && g < c->group + c->group_count; g++)
                good = set_maintenance(h, "group", g->name, false);
        return good;
}

static bool switch_services(const struct handover *h)
{
        /* The work that havend's start has caused must not prolong the interruption. */
        if (has_database(h->plan) && !handover_wait_for_cluster(h))
                return false;
        printf("handing the services over to haven\n");
        fflush(stdout);
        return network_detach_routes(h->plan) && start_groups(h) && handover_wait_for_service(h);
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
        printf("starting the cluster\n");
        bool good = handover_wait_for_cluster(h) && wait_for_systemd(h) && hold_replicas(h, true);

        if (good) {
                good = switch_services(h);
                good = hold_replicas(h, false) && good;
        }
        if (!good)
                go_back(h);
        return good;
}
