/* The steps before and after the switch (handover.h). */
#include "tools/cli/setup/handover.h"

#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "config/parser/syntax_tree.h"
#include "state/state_file.h"
#include "tools/cli/connection.h"
#include "tools/cli/firewall_open.h"
#include "tools/cli/join/join.h"
#include "tools/cli/join/packages.h"
#include "tools/cli/setup/network.h"
#include "tools/cli/teardown/former.h"
#include "tools/cli/tools.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#define MARKER(step) PATH_FORMAT(HANDOVER_DIRECTORY "/%s", step)
#define STAGE_FILE   HANDOVER_DIRECTORY "/next.conf"

/* The configurations that precede the plan. They have no alerts, because a new pair lacks its redundancy at first. */
enum stage {
        /* havend leaves the services and their address alone, and the other node cannot get them. A volume would have to
         * be created while the address is away. */
        STAGE_PREPARED,
        STAGE_COPYING
};

/* A configuration can have passwords. */
static bool write_file(const char *path, const char *text)
{
        directory_create_parents(path);
        int error = file_replace(path, text, strlen(text), 0600);

        if (error == 0)
                return true;
        cli_fail("cannot write %s: %s", path, strerror(-error));
        return false;
}

bool handover_may_change_plan(void)
{
        return access(HANDOVER_PLAN, F_OK) == -1 || access(MARKER("witness-joined"), F_OK) == -1;
}

bool handover_save_plan(const char *text)
{
        (void)directory_create(CLI_STATE_DIR, 0700);
        if (access(HANDOVER_PLAN, F_OK) == -1)
                directory_remove_tree(HANDOVER_DIRECTORY);
        if (!file_has_content(HANDOVER_PLAN, text, strlen(text))) {
                unlink(MARKER("node-joined"));
                unlink(MARKER("prepared"));
        }
        return write_file(HANDOVER_PLAN, text);
}

static bool has_volume(const struct config_group *g)
{
        return g->resource_count > 0 && g->resource[0].kind == RESOURCE_VOLUME;
}

static char *format_stage(const struct handover *h, enum stage stage)
{
        auto_free struct config *c = config_xcalloc(1, sizeof(*c));
        auto_free struct config_group *groups = config_xcalloc(h->plan->group_count, sizeof(*groups));
        auto_free struct config_node *nodes = config_xcalloc(h->plan->node_count, sizeof(*nodes));

        *c = *h->plan;
        c->node = memcpy(nodes, h->plan->node, c->node_count * sizeof(*nodes));
        c->group = memcpy(groups, h->plan->group, c->group_count * sizeof(*groups));
        c->alert_count = c->watch_count = 0;
        for (struct config_group *g = groups; stage == STAGE_PREPARED && g < groups + c->group_count; g++) {
                g->policy.initial_state = INITIAL_MAINTENANCE;
                if (has_volume(g)) {
                        g->resource++;
                        g->resource_count--;
                }
        }
        if (stage == STAGE_PREPARED)
                c->node[h->peer].initial_state = NODE_INITIAL_STANDBY;
        auto_free char *text = config_reparsable_text(c);
        return config_xasprintf(
                "# 'haven setup' has not finished. Repeat it to continue, or run 'haven teardown'.\n%s",
                text);
}

/* --- Preparing --- */

static bool prepare_server(const struct handover *h)
{
        auto_free char *text = format_stage(h, STAGE_PREPARED);

        printf("preparing %s\n", h->plan->node[h->self].name);
        return former_record(h->plan) && write_file(CLI_DEFAULT_CONFIG, text) &&
               join_install_resource_packages(h->plan) && network_add_own_address(h->plan, h->self) &&
               firewall_open_ports(h->plan);
}

static bool invite(const struct handover *h, const char *node)
{
        return join_invite(h->args,
                           &(struct join_offer){.node = node, .planned = h->plan, .starts_havend = true}) ==
               CLI_OK;
}

static bool invite_node(const struct handover *h)
{
        return invite(h, h->plan->node[h->peer].name);
}

static bool invite_witness(const struct handover *h)
{
        return h->plan->arbiter.type != ARBITER_WITNESS || invite(h, nullptr);
}

static bool start_havend(const struct handover *h)
{
        char text[STATE_ERROR_SIZE];
        int error = state_init(CLI_STATE_DIR, h->plan->node[h->self].name, false, text);

        if (error && error != -EEXIST) {
                cli_fail("%s", text);
                return false;
        }
        return TOOL_RUN("systemctl", "enable", "--now", "havend") && TOOL_RUN("sync");
}

/* --- Completing --- */

static bool admit_peer(const struct handover *h)
{
        return former_disable_units() && former_complete_handover() &&
               cli_command(h->args->socket, json_pack("{s:s, s:s}", "command", "online", "node",
                                                      h->plan->node[h->peer].name)) == CLI_OK;
}

static int run_and_wait(const void *argv)
{
        return !tool_run(argv, nullptr);
}

/* The output of a successful command, such as the differences from a provisional configuration, is not
 * shown. If this process is killed, a copy of it keeps the lock until the command has ended. */
static bool run_haven(const char *command, const char *argument)
{
        char program[PATH_MAX];

        fflush(stdout);
        return realpath("/proc/self/exe", program) &&
               child_wait(child_fork(run_and_wait, TOOL_ARGV(program, command, argument))) == 0;
}

static bool has_project(const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_COMPOSE)
                                return true;
        return false;
}

static bool copy_data(const struct handover *h)
{
        auto_free char *text = format_stage(h, STAGE_COPYING);

        printf("copying the data to %s, while %s serves\n", h->plan->node[h->peer].name,
               h->plan->node[h->self].name);
        /* The volume restarts the project, which takes longer while the engine exports images. */
        if ((has_project(h->plan) && !run_haven("copy", "--yes")) || !write_file(STAGE_FILE, text) ||
            !run_haven("apply", STAGE_FILE))
                return false;
        handover_wait_for_copies(h);
        return true;
}

static bool run_once(const struct handover *h, const char *name, bool (*step)(const struct handover *))
{
        fflush(stdout);
        return access(MARKER(name), F_OK) == 0 || (step(h) && write_file(MARKER(name), ""));
}

/* A process in its own session completes these steps even if the command is interrupted or killed. */
static int switch_in_own_session(const void *h)
{
        setsid();
        bool good = run_once(h, "switched", handover_switch) && run_once(h, "admitted", admit_peer);

        fflush(stdout);
        return !good;
}

bool handover_run(const struct handover *h)
{
        /* A boot removes the own address, unless havend has been enabled. */
        if (!run_once(h, "prepared", prepare_server) || !network_add_own_address(h->plan, h->self) ||
            !run_once(h, "node-joined", invite_node) || !run_once(h, "witness-joined", invite_witness))
                return false;
        /* The user's session can end when the address changes hands. */
        signal(SIGHUP, SIG_IGN);
        signal(SIGPIPE, SIG_IGN);
        if (!start_havend(h) || child_wait(child_fork(switch_in_own_session, h)) != 0 ||
            !run_once(h, "copied", copy_data) || !run_haven("apply", HANDOVER_PLAN))
                return false;
        handover_wait_for_copies(h); /* The alerts have readiness checks too. */
                                     /* Without the plan, the markers have no meaning. */
        unlink(HANDOVER_PLAN);
        directory_remove_tree(HANDOVER_DIRECTORY);
        return true;
}
