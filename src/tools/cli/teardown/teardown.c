/* The command `haven teardown`: makes the plan, asks, and runs the steps (teardown.h). */
#include "tools/cli/teardown/teardown.h"

#include "api/view.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/json.h"
#include "base/path.h"
#include "base/system/systemd.h"
#include "base/text.h"
#include "config/resource_type.h"
#include "resource/types/compose/settings.h"
#include "tools/cli/json_result.h"
#include "tools/cli/offline.h"
#include "tools/cli/teardown/former.h"
#include "tools/cli/tools.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

/* A repeated command sends its plan again, so a leaving node can get two. */
#define LOCK_FILE "/run/haven-teardown.lock"

struct request {
        const char *socket;
        bool is_confirmed, is_forced, only_if_last;
};

static bool has_configuration(void)
{
        return access(cli_default_config_path(), F_OK) == 0;
}

/* --- The plan --- */

/* A unit that the group got after the set-up runs like any other. One that it has lost is no longer haven's. */
static json_t *plan_units(const struct config *c, const json_t *record)
{
        const json_t *former = json_object_get(record, "units");

        if (json_get_bool(record, "is_handing_over"))
                return json_deep_copy(former);
        json_auto_t *present = c ? former_list_units(c, false) : json_object(),
                    *triggers = former_select_units(former, "is_trigger");
        json_t *units = json_object();
        /* systemd forgets that a disabled socket triggers a service. */
        SET_FOREACH (triggers, trigger) {
                json_auto_t *properties = tool_show_unit(trigger, "Triggers");
                if (json_object_get(present, json_get_string(properties, "Triggers")))
                        json_object_set(units, trigger, json_object_get(former, trigger));
        }
        json_object_update(units, present);
        json_object_update_existing(units, (json_t *)former);
        return units;
}

/* Adds the resource to the set `ending` if nothing replaces what haven did for it. */
static void plan_resource(json_t *plan, const struct config_group *g, const struct config_resource *r,
                          json_t *ending)
{
        const char *name = PATH_FORMAT("%s.%s", g->name, r->name), *type = config_resource_type_name(r->kind);
        bool continues = r->kind == RESOURCE_SERVICE || r->kind == RESOURCE_MIRROR ||
                         r->kind == RESOURCE_VOLUME || r->kind == RESOURCE_COMPOSE;
        char ip[IP_TEXT_SIZE];

        if (resource_kind_is_database(r->kind)) {
                json_object_set_new(json_object_get(plan, "databases"), name,
                                    json_pack("{s:s, s:s, s:s, s:s}", "engine", type, "data",
                                              r->database.data, "user", r->database.user, "unit",
                                              former_database_unit(r)));
                continues = former_database_unit(r)[0];
        } else if (r->kind == RESOURCE_VOLUME) {
                json_object_set_new(json_object_get(plan, "volumes"), name, json_string(r->name));
        } else if (r->kind == RESOURCE_COMPOSE) {
                json_t *files = json_object();
                for (char *const *file = config_compose_files(r); *file; file++)
                        set_add(files, *file);
                json_object_set_new(json_object_get(plan, "projects"), r->name, files);
        } else if (r->kind == RESOURCE_MIRROR) {
                set_add(json_object_get(plan, "mirrors"), r->name);
        } else if (r->kind == RESOURCE_ADDRESS) {
                json_object_set_new(json_object_get(plan, "addresses"),
                                    PATH_FORMAT("%s/%u", ip_format(&r->address.ip, ip), r->address.prefix),
                                    json_pack("{s:s, s:b}", "device", r->address.device, "is_source",
                                              r->address.is_source));
                continues = true;
                if (r->address.route_count > 0 || r->address.provider.type)
                        set_add(ending, PATH_FORMAT("the routing of address %s", r->name));
        }
        if (!continues)
                set_add(ending, PATH_FORMAT("%s %s", type, r->name));
}

/* Returns NULL if a resource has data that only haven can provide. */
static json_t *make_plan(const struct config *c, const json_t *record, json_t *ending)
{
        json_auto_t *plan = json_pack("{s:{}, s:{}, s:{}, s:{}, s:{}, s:o}", "databases", "projects",
                                      "volumes", "mirrors", "addresses", "units", plan_units(c, record));

        if (c)
                json_object_set_new(plan, "key", json_string(c->key_path));
        for (size_t i = 0; c && i < c->group_count; i++)
                for (const struct config_resource *r = c->group[i].resource;
                     r < c->group[i].resource + c->group[i].resource_count; r++) {
                        if (r->kind == RESOURCE_DRBD || r->kind == RESOURCE_FILESYSTEM ||
                            r->kind == RESOURCE_GLUSTER) {
                                cli_fail(
                                        "without haven, nothing would provide %s %s; move its data to a local file system, and remove that section first",
                                        config_resource_type_name(r->kind), r->name);
                                return nullptr;
                        }
                        plan_resource(plan, &c->group[i], r, ending);
                }
        return json_incref(plan);
}

static bool confirm_plan(const struct request *request, const json_t *plan, const json_t *ending)
{
        json_auto_t *running = former_select_units(json_object_get(plan, "units"), "running");

        SET_FOREACH (json_object_get(plan, "projects"), name)
                set_add(running, PATH_FORMAT("compose project %s", name));
        puts("The cluster ends, and this server keeps the current data. Clients are interrupted briefly.");
        set_print("  continue here without haven:", running);
        set_print("  stay on this server:", json_object_get(plan, "addresses"));
        set_print("  stop, because only haven runs them:", ending);
        if (request->is_confirmed || tool_confirm("Go back to one server?"))
                return true;
        cli_fail(
                isatty(STDIN_FILENO)
                        ? "canceled; nothing was done"
                        : "cannot ask for confirmation because standard input is not a terminal; add --yes to proceed");
        return false;
}

/* --- Preconditions --- */

static const struct view_node *find_other_node(const struct view *v, bool offline)
{
        for (const struct view_node *n = v->node; n < v->node + v->node_count; n++)
                if (!n->self && (strcmp(n->state, "offline") == 0) == offline)
                        return n;
        return nullptr;
}

/* Returns whether removing haven from this node would end the services of a pair that `haven setup` has made. */
static bool is_last_node(const struct view *v, const json_t *record)
{
        if (json_get_bool(record, "is_handing_over"))
                return true;
        if (!json_object_get(record, "units") || !v || !v->quorum_held || find_other_node(v, false) ||
            strcmp(v->strength, "strong") != 0)
                return false;
        for (const struct view_group *g = v->group; g < v->group + v->group_count; g++)
                if (strcmp(g->state, "started") != 0)
                        return false;
        return true;
}

static bool check_cluster(const struct request *request, const struct view *v)
{
        const struct view_node *offline = v ? find_other_node(v, true) : nullptr;

        if (!v)
                cli_fail(
                        "havend is not running, so it is unknown which node has the current data; run 'systemctl start havend', and repeat this command");
        else if (!v->quorum_held)
                cli_fail(
                        "this node has no quorum, so it is unknown which node has the current data; see 'haven status'");
        else if (strcmp(view_find_node(v, v->self)->state, "standby") == 0)
                cli_fail(
                        "this node is in standby; if another node has kept the services, run 'systemctl disable --now havend' here, and otherwise 'haven online %s'",
                        v->self);
        else if (offline && strcmp(v->strength, "strong") != 0 && !request->is_forced)
                cli_fail(
                        "%s is offline, and could start the groups when it returns; start it first, or add --force if havend will never run there again",
                        offline->name);
        else
                return true;
        return false;
}

/* --- The command --- */

/* The file is kept as the user wrote it, before the emptying of a volume replaces it. */
static bool save_configuration(json_t *record)
{
        const char *path = cli_default_config_path();

        if (!has_configuration() || json_get_bool(record, "has_saved_configuration"))
                return true;
        json_object_set_new(record, "has_saved_configuration", json_true());
        return TOOL_RUN("cp", "--preserve", "--backup=numbered", "--", path,
                        PATH_FORMAT("%s" TEARDOWN_SUFFIX, path)) &&
               former_save(record);
}

/* havend cannot start without its configuration, so the removal of that file ends the cluster for this node. */
static enum cli_status carry_out(const char *socket, json_t *record)
{
        const json_t *plan = json_object_get(record, "teardown");
        const char *path = cli_default_config_path();
        bool is_leaving = json_get_bool(plan, "is_leaving");
        auto_free struct view *v = is_leaving ? nullptr : teardown_fetch_status(socket);

        for (int i = 0; v && v->quorum_held && i < v->group_count; i++)
                if (v->group[i].node[0] && strcmp(v->group[i].node, v->self) != 0)
                        return cli_fail("group %s has moved to %s; run 'cp -p %s" TEARDOWN_SUFFIX
                                        " %s', and repeat this command",
                                        v->group[i].name, v->group[i].node, path, path);
        if (!save_configuration(record))
                return CLI_FAILED;
        if (has_configuration() && (unlink(path) == -1 || directory_sync_parent(path) != 0))
                return cli_fail("cannot remove %s: %s", path, strerror(errno));
        cli_result_mark_changed();
        /* The services must return even if the change of addresses has disconnected the terminal. */
        signal(SIGHUP, SIG_IGN);
        signal(SIGPIPE, SIG_IGN);
        if (is_leaving)
                teardown_wait_for_keeper(socket, plan);
        if (v)
                teardown_dismiss_nodes(socket, plan);
        if (!teardown_restore_server(plan))
                return cli_fail(
                        "the teardown is incomplete; correct the error above, and repeat this command");
        if (!is_leaving)
                printf("this server runs without haven; the cluster's configuration is in %s" TEARDOWN_SUFFIX
                       "\n",
                       path);
        return CLI_OK;
}

static struct config *load_configuration(const char *socket, const struct view *v)
{
        char directory[PATH_SIZE];
        bool is_valid;

        text_copy(directory, sizeof(directory), socket);
        return config_load_lenient(v ? PATH_FORMAT("%s/" PATH_RUNNING_CONFIG, dirname(directory))
                                     : cli_default_config_path(),
                                   config_error_to_stderr, nullptr, &is_valid);
}

static enum cli_status end_cluster(const struct request *request, json_t *record, const struct view *v)
{
        bool is_handing_over = json_get_bool(record, "is_handing_over"),
             is_configured = v || has_configuration();
        auto_config struct config *c = is_configured ? load_configuration(request->socket, v) : nullptr;
        json_auto_t *ending = json_object(), *plan = make_plan(c, record, ending);

        if (!is_configured && !is_handing_over) {
                puts("this server is not a node of a cluster");
                return CLI_OK;
        }
        if ((is_configured && !c) || !plan || (!is_handing_over && !check_cluster(request, v)) ||
            !confirm_plan(request, plan, ending))
                return CLI_FAILED;
        cli_result_mark_changed();
        if (v && v->quorum_held &&
            !teardown_gather_groups(request->socket, c, is_handing_over || request->is_forced))
                return CLI_FAILED;
        if (!save_configuration(record) || (c && !teardown_empty_volumes(request->socket, c)))
                return CLI_FAILED;
        if (v)
                json_object_set_new(plan, "keeper", json_string(v->self));
        if (c && !v)
                puts("if another node has joined already, run there: systemctl disable --now havend");
        json_object_set(record, "teardown", plan);
        return former_save(record) ? carry_out(request->socket, record) : CLI_FAILED;
}

static enum cli_status run_request(const struct request *request)
{
        if (geteuid() != 0)
                return cli_fail("only root can run this command; try again with sudo");
        auto_close int lock = open(LOCK_FILE, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
        if (lock == -1 || flock(lock, LOCK_EX) == -1)
                return cli_fail("cannot lock %s: %s", LOCK_FILE, strerror(errno));
        json_auto_t *record = former_load();
        const json_t *plan = json_object_get(record, "teardown");
        auto_free struct view *v = teardown_fetch_status(request->socket);

        setvbuf(stdout, nullptr, _IOLBF, 0);
        if (plan && (json_get_bool(plan, "is_leaving") || !has_configuration()))
                return carry_out(request->socket, record);
        if (request->only_if_last && !is_last_node(v, record))
                return CLI_OK;
        if (!systemd_is_running())
                return cli_fail(
                        "this command returns the services to systemd, which does not run on this machine");
        return record ? end_cluster(request, record, v) : CLI_FAILED;
}

enum cli_status teardown_run(const char *socket)
{
        return run_request(&(struct request){.socket = socket, .is_confirmed = true});
}

enum cli_status command_teardown(const struct command *command, const struct arguments *a)
{
        return run_request(&(struct request){.socket = a->socket,
                                             .is_confirmed = a->given[OPTION_YES],
                                             .is_forced = a->given[OPTION_FORCE],
                                             .only_if_last = a->given[OPTION_IF_LAST]});
}
