/* `haven setup`: turns a running server into a pair. This file leads the user from the proposal to the drill. */
#include "tools/cli/cli.h"

#include "api/view.h"
#include "base/cleanup.h"
#include "base/system/systemd.h"
#include "base/text.h"
#include "config/parser/source_file.h"
#include "tools/cli/check/obstacles.h"
#include "tools/cli/connection.h"
#include "tools/cli/json_result.h"
#include "tools/cli/offline.h"
#include "tools/cli/setup/handover.h"
#include "tools/cli/setup/network.h"
#include "tools/cli/setup/proposal.h"
#include "tools/cli/tools.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#define LOCK_FILE "/run/haven-setup.lock"

static bool has_answers(const struct arguments *a)
{
        for (enum cli_option option = OPTION_ADDRESS; option <= OPTION_MAIL_SERVER; option++)
                if (a->given[option])
                        return true;
        return a->count > 1;
}

static bool is_havend_running(void)
{
        return systemd_read_activity("havend") == SYSTEMD_ACTIVE;
}

/* The process that performs the switch inherits the lock. Returns the descriptor, or -1. */
static int take_lock(void)
{
        int fd = open(LOCK_FILE, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

        if (fd != -1 && flock(fd, LOCK_EX | LOCK_NB) == -1) {
                puts("waiting for another 'haven setup' to end");
                fflush(stdout);
                (void)flock(fd, LOCK_EX);
        }
        return fd;
}

static bool find_nodes(const struct arguments *a, const struct config *c, struct handover *ret)
{
        char self[NAME_SIZE];

        if (!cli_get_local_node_name(a, c, self))
                return false;
        *ret = (struct handover){a, c, config_find_node(c, self),
                                 config_find_node_by_hostname(c, a->positional[0])};
        if (c->node_count == 2 && c->group_count > 0 && ret->peer >= 0 && ret->peer != ret->self &&
            c->node[ret->self].address_count > 0)
                return true;
        cli_fail(
                "%s does not describe a pair of %s and %s with a group; name its other node, or start again after 'haven teardown'",
                c->path, self, a->positional[0]);
        return false;
}

/* --- The plan --- */

static char *read_given_plan(const char *path)
{
        char why[SOURCE_REASON_SIZE], *text = config_source_read_file(path, why);

        if (!text)
                cli_fail("%s: %s", path, why);
        return text;
}

static void print_consequences(const struct handover *h)
{
        const char *self = h->plan->node[h->self].name, *peer = h->plan->node[h->peer].name;
        char own[IP_TEXT_SIZE];

        printf("\nTo change this configuration, save it with --print, edit it, and give the file with --config.\n"
               "haven prepares both servers while %s serves, and then takes the services over, which can restart them.\n"
               "It installs its replication tools, and opens its ports. 'haven teardown' returns to one server.\n",
               self);
        if (!cli_is_local_address(&h->plan->node[h->self].address[0]))
                printf("If your session on %s ends, log in at %s, and run 'haven setup %s' again.\n", self,
                       ip_format(&h->plan->node[h->self].address[0], own), peer);
}

static bool keeps_protection(const struct config *c)
{
        char text[OBSTACLE_TEXT_SIZE];

        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (cli_find_lost_protection(r, text)) {
                                cli_fail("volume %s: %s", r->name, text);
                                cli_fail(
                                        "nothing was changed; save the configuration with --print, edit it, and give the file with --config");
                                return false;
                        }
        return true;
}

static bool agree_on_plan(const struct arguments *a)
{
        bool is_given = a->given[OPTION_CONFIG];
        auto_free char *text = is_given ? read_given_plan(a->value[OPTION_CONFIG]) : proposal_make(a);
        struct handover h;

        if (text && !is_given)
                printf("\n%s", text);
        fflush(stdout);
        auto_config struct config *c =
                text ? config_parse(text, is_given ? a->value[OPTION_CONFIG] : "the proposal",
                                    config_error_to_stderr, nullptr)
                     : nullptr;
        if (!c || !find_nodes(a, c, &h) || !keeps_protection(c) || !network_check_new_addresses(c, h.self))
                return false;
        cli_check_databases(c, h.self);
        print_consequences(&h);
        if (!a->given[OPTION_YES] && !tool_confirm("Set up this pair?")) {
                cli_fail("nothing was changed%s",
                         isatty(STDIN_FILENO) ? "" : "; add --yes to continue without a question");
                return false;
        }
        return handover_save_plan(text);
}

static bool obtain_plan(const struct arguments *a)
{
        if (access(HANDOVER_PLAN, F_OK) == -1 ||
            ((has_answers(a) || a->given[OPTION_CONFIG]) && handover_may_change_plan()))
                return agree_on_plan(a);
        printf("continuing the set-up of %s; to abandon it, run 'haven teardown'\n", HANDOVER_PLAN);
        return true;
}

/* --- The end --- */

static enum cli_status run_command(const struct arguments *a, const char *name, const char *argument)
{
        const struct command *command = command_find(name);

        fflush(stdout);
        return command->run(command,
                            &(struct arguments){.socket = a->socket,
                                                .count = argument ? 1 : 0,
                                                .positional = (char *[]){(char *)argument, nullptr}});
}

/* The other groups run with this one. */
static const char *find_main_group(const struct config *c)
{
        const struct config_group *g = c->group;

        while (g + 1 < c->group + c->group_count && g->with && g->with[0])
                g++;
        return g->name;
}

/* Returns what the services lack, or NULL if they run and can fail over. */
static const char *find_shortfall(const char *socket)
{
        json_auto_t *answer = cli_request_quietly(socket, "status");
        auto_free struct view *v = answer ? cli_decode_status(answer) : nullptr;

        for (int i = 0; v && i < v->problem_count; i++)
                if (v->problem[i].confirmed && v->problem[i].severity == SEVERITY_SERVICE_DOWN)
                        return "the services do not work now";
        bool can_fail_over = v;
        for (int i = 0; v && i < v->group_count; i++)
                can_fail_over &= v->group[i].forecast.answer == SURVIVES_YES || v->group[i].everywhere;
        return can_fail_over ? nullptr : "the services cannot fail over yet";
}

static enum cli_status conclude(const struct handover *h, bool offers_drill)
{
        const struct arguments *a = h->args;
        const char *group = find_main_group(h->plan);
        enum cli_status status = CLI_OK;

        printf("\n%s and %s are a pair, with the configuration " CLI_DEFAULT_CONFIG "\n",
               h->plan->node[h->self].name, h->plan->node[h->peer].name);
        (void)run_command(a, "health", nullptr);
        const char *shortfall = find_shortfall(a->socket);
        if (shortfall)
                status = cli_fail("%s; correct the problems that 'haven health' lists", shortfall);
        else if (a->given[OPTION_DRILL] ||
                 (offers_drill && !a->given[OPTION_YES] &&
                  tool_confirm("Test a failover now? It interrupts the clients twice.")))
                status = run_command(a, "drill", group);
        else
                printf("to test a failover, run 'haven drill %s'\n", group);
        network_print_change(h->plan, h->self);
        return status;
}

static enum cli_status report_existing_pair(const struct arguments *a)
{
        auto_config struct config *c =
                is_havend_running() ? cli_load_config_file(CLI_DEFAULT_CONFIG) : nullptr;
        struct handover h;

        if (!c)
                return cli_fail(
                        CLI_DEFAULT_CONFIG
                        " already exists; move it away, and give it with --config if it describes the new pair");
        return find_nodes(a, c, &h) ? conclude(&h, false) : CLI_FAILED;
}

static enum cli_status set_up(const struct arguments *a)
{
        auto_close int lock = take_lock();
        struct handover h;

        if (lock == -1)
                return cli_fail("cannot open " LOCK_FILE ": %m");
        if (access(HANDOVER_PLAN, F_OK) == -1 && access(CLI_DEFAULT_CONFIG, F_OK) == 0)
                return report_existing_pair(a);
        if (!obtain_plan(a))
                return CLI_FAILED;
        auto_config struct config *plan = cli_load_config_file(HANDOVER_PLAN);
        if (!plan || !find_nodes(a, plan, &h))
                return CLI_FAILED;
        cli_result_mark_changed();
        if (handover_run(&h))
                return conclude(&h, true);
        if (access(HANDOVER_PLAN, F_OK) == 0)
                cli_fail(
                        "the set-up is incomplete; continue it with 'haven setup %s', or undo it with 'haven teardown'",
                        a->positional[0]);
        return CLI_FAILED;
}

enum cli_status command_setup(const struct command *command, const struct arguments *a)
{
        if (a->count == 0 && !a->given[OPTION_PROPOSAL])
                return command_usage_error(command, "expected the host name of the second server");
        if (a->given[OPTION_CONFIG] && (has_answers(a) || a->given[OPTION_PROPOSAL]))
                return command_usage_error(
                        command,
                        "--config replaces the proposal, and cannot be combined with its options or with units");
        if (geteuid() != 0)
                return cli_fail("only root can examine and set up this server; try again with sudo");
        if (!systemd_is_running())
                return cli_fail(
                        "this server does not run systemd; write haven.conf as manual-setup.md describes");
        if (!a->given[OPTION_PROPOSAL])
                return set_up(a);
        auto_free char *text = proposal_make(a);
        if (!text)
                return CLI_FAILED;
        fputs(text, stdout);
        return CLI_OK;
}
