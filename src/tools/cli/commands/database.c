/* `haven database`: routine operations on the servers of a database group. A function that returns false or
 * NULL has already reported the failure. */
#include "api/print.h"
#include "base/cleanup.h"
#include "base/instant.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/config.h"
#include "tools/cli/commands/data_operation.h"
#include "tools/cli/commands/wait.h"
#include "tools/cli/connection.h"

#include <string.h>
#include <time.h>

/* The wait for the database to start fails if its group has been neither starting nor stopping for this
 * long. */
#define STALL_TIMEOUT span_s(15)

static void report_move_progress(struct goal *goal, const struct view *v, enum goal_state state)
{
        const struct view_group *g = view_find_group(v, goal->group);

        if (g && TEXT_IS_ONE_OF(g->state, "starting", "stopping"))
                cli_db_report_progress(goal->user, "", "%s on %s", g->state, g->node);
}

/* Waits until the group has started, and fetches its status. If the group ran `before`, it must reach another node
 * and pass its checks there. */
static bool cli_db_wait_started(struct cli_db_context *run, const struct view_group *before,
                                struct view_group *ret_group)
{
        struct goal goal = {.type = GOAL_GROUP_MOVED,
                            .group = run->group,
                            .patience = STALL_TIMEOUT,
                            .needs_daemon = true,
                            .on_progress = report_move_progress,
                            .user = run};

        if (before)
                goal_record_former_node(&goal, before);
        enum goal_state state = goal_wait(&goal, run->arguments->socket, span_s(CLI_COMMAND_TIMEOUT_S));
        if (state == GOAL_NO_RESPONSE)
                run->status = cli_report_no_response(run->arguments->socket);
        else if (state != GOAL_REACHED)
                cli_db_fail(run, "", "%s%s", state == GOAL_PENDING ? "timed out: " : "", goal.text);
        return state == GOAL_REACHED && cli_db_fetch_group_status(run, ret_group);
}

/* --- Rolling restart --- */

/* `haven database restart`: checks the configuration of all servers first, and then restarts one server at a
 * time. The next server is not stopped until the restarted one is a synchronous replica again. */

#define REPLICA_CATCH_UP_TIMEOUT span_s(600)

struct restart_plan {
        struct view_group group;
        bool selected[NODES_MAX];
        int primary;           /* index in group.replica */
        long long primary_pid; /* process ID of the primary server */
        /* True if the new configuration lowers a limit such as max_connections. A replica can lower such a
         * limit only after the primary has, so the replicas need a second restart after the switchover. */
        bool lowers_limits;
};

static bool select_nodes_to_restart(struct cli_db_context *run, const char *node, struct restart_plan *p)
{
        const struct view_group *g = &p->group;
        bool any = false;

        if (strcmp(g->state, "started") != 0)
                return cli_db_fail(
                        run, "",
                        "the group is %s, but a restart requires a running primary; see 'haven explain %s'",
                        g->state, run->group);
        for (int i = 0; i < g->replica_count; i++) {
                p->selected[i] = !node || strcmp(node, g->replica[i].node) == 0;
                any |= p->selected[i];
                if (strcmp(g->replica[i].node, g->node) == 0)
                        p->primary = i;
        }
        return any ||
               cli_db_fail(run, "",
                           "%s is not a node of this group; 'haven database status GROUP' lists its nodes",
                           node);
}

static bool check_server_configs(struct cli_db_context *run, struct restart_plan *p)
{
        for (int i = 0; i < p->group.replica_count; i++) {
                if (!p->selected[i])
                        continue;
                cli_db_report_progress(run, p->group.replica[i].node, "checking the configuration");
                json_auto_t *server = cli_db_start_operation(run, p->group.replica[i].node, "check", nullptr);
                if (!server)
                        return false;
                if (i == p->primary) {
                        p->primary_pid = json_get_integer(server, "pid");
                        p->lowers_limits = json_get_bool(server, "lowers_limits");
                }
        }
        return true;
}

static bool restart_replica(struct cli_db_context *run, const char *node)
{
        cli_db_report_progress(run, node, "restarting the replica");
        return cli_db_run_operation(run, node, "restart", nullptr);
}

/* Waits until the database server on `node` is a replica that has caught up with the primary. Returns the
 * server's process ID, or -1 on an error or timeout. */
static long long wait_until_replica_ready(struct cli_db_context *run, const char *node)
{
        instant end = instant_add(instant_now(), REPLICA_CATCH_UP_TIMEOUT);
        long long pid = -1;

        while (pid == -1 && run->status == CLI_OK) {
                json_auto_t *server = cli_db_start_operation(run, node, "status", nullptr);

                if (json_get_bool(server, "ready"))
                        pid = json_get_integer(server, "pid");
                else if (server && instant_reached(instant_now(), end))
                        cli_db_fail(
                                run, node,
                                "timed out waiting for the replica to catch up with the primary (its last status was \"%s\"); follow its progress with 'haven database status %s'",
                                json_get_string(server, "text"), run->group);
                else if (server)
                        cli_db_report_progress(run, node, "%s", json_get_string(server, "text"));
                cli_db_poll_sleep();
        }
        return pid;
}

static bool has_synchronous_replica(const struct view_group *g)
{
        for (const struct view_replica *r = g->replica; r < g->replica + g->replica_count; r++)
                if (r->counts && !r->never_promoted && strcmp(r->node, g->node) != 0)
                        return true;
        return false;
}

/* Restarts the primary by switching over to a replica. A PostgreSQL primary restarts anyway when it becomes a
 * replica, but a MariaDB primary does not. If the former primary still has the same process ID afterwards, it
 * is therefore restarted explicitly. */
static bool restart_by_switchover(struct cli_db_context *run, const struct restart_plan *p)
{
        const char *former = p->group.node;
        struct view_group now;

        if (!cli_db_fetch_group_status(run, &now))
                return false;
        if (strcmp(now.node, former) != 0)
                return cli_db_fail(run, "",
                                   "the primary has changed during the restart; run the command again");
        if (!has_synchronous_replica(&now))
                return cli_db_fail(
                        run, former,
                        "the primary was not restarted, because no replica can take over; to restart it with "
                        "an outage, run 'haven stop --wait %s' and 'haven start %s'",
                        run->group, run->group);
        cli_db_report_progress(run, former, "switching over to a replica");
        if (!cli_db_send_group_command(run, "move", nullptr) || !cli_db_wait_started(run, &now, &now))
                return false;
        cli_db_report_progress(run, "", "the primary is now %s", now.node);
        long long pid = wait_until_replica_ready(run, former);
        return pid != -1 && (pid != p->primary_pid || restart_replica(run, former));
}

static bool restart_replicas(struct cli_db_context *run, const struct restart_plan *p, const char *primary)
{
        for (int i = 0; i < p->group.replica_count; i++)
                if (p->selected[i] && strcmp(p->group.replica[i].node, primary) != 0 &&
                    !restart_replica(run, p->group.replica[i].node))
                        return false;
        return true;
}

/* Restarts the replicas a second time, to apply lowered limits such as max_connections. The first restart
 * could not apply them, because a replica cannot lower such a limit until the primary has done so and the
 * replica has replayed that change. */
static bool restart_replicas_for_lower_limits(struct cli_db_context *run, const struct restart_plan *p)
{
        struct view_group now;

        if (!cli_db_fetch_group_status(run, &now))
                return false;
        cli_db_report_progress(
                run, "",
                "restarting the replicas again to apply a lowered limit (such as max_connections); a replica can lower such a limit only after the primary has done so");
        for (int i = 0; i < p->group.replica_count; i++)
                if (p->selected[i] && strcmp(p->group.replica[i].node, now.node) != 0 &&
                    wait_until_replica_ready(run, p->group.replica[i].node) == -1)
                        return false;
        return restart_replicas(run, p, now.node);
}

/* Restarts the server on `node`, or all servers if `node` is NULL. */
static void cli_db_restart(struct cli_db_context *run, const char *node)
{
        struct restart_plan p = {0};

        if (!cli_db_fetch_group_status(run, &p.group) || !select_nodes_to_restart(run, node, &p))
                return;
        if (p.selected[p.primary] && p.group.forecast.switchover_loses &&
            !run->arguments->given[OPTION_FORCE]) {
                cli_db_fail(
                        run, p.group.node,
                        "a switchover would lose data: %s; nothing was changed; restart the primary in place with systemctl, or add --force",
                        p.group.forecast.loss);
                return;
        }
        if (!check_server_configs(run, &p) || !restart_replicas(run, &p, p.group.node))
                return;
        if (p.selected[p.primary] && !restart_by_switchover(run, &p))
                return;
        if (p.lowers_limits && !restart_replicas_for_lower_limits(run, &p))
                return;
        if (cli_db_fetch_group_status(run, &p.group))
                cli_db_report_done(run, "", "%s %s restarted; the primary is %s", node ? node : "all servers",
                                   node ? "was" : "were", p.group.node);
}

/* --- The command --- */

/* `haven database adopt` makes one node's data the authoritative copy. This is how long the command waits for
 * the cluster leader to learn that the node has data. */
#define ADOPT_TIMEOUT span_s(15)

static json_t *fetch_server_status(struct cli_db_context *run, const char *node)
{
        json_auto_t *answer =
                cli_db_request(run, json_pack("{s:s, s:s, s:s, s:s}", "command", "database", "group",
                                              run->group, "node", node, "operation", "status"));
        const json_t *server = json_object_get(answer, "database");
        bool busy = json_has_string(server, "state", "running");

        return !answer ? nullptr
                       : json_pack("{s:s, s:s, s:s, s:b, s:b, s:s?}", "node", node, "role",
                                   server ? json_get_string(server, "role") : "unknown", "text",
                                   server ? json_get_string(server, "text")
                                          : json_get_string(answer, "error"),
                                   "paused", json_get_bool(server, "paused"), "restart_pending",
                                   json_get_bool(server, "restart_pending"), "operation",
                                   busy ? json_get_string(server, "operation") : nullptr);
}

static void print_server_status(const json_t *line)
{
        print_text(stdout, "%s: %s", json_get_string(line, "node"), json_get_string(line, "text"));
        if (json_get_bool(line, "restart_pending"))
                fputs(" (restart pending)", stdout);
        if (json_get_string(line, "operation")[0])
                print_text(stdout, " (running: %s)", json_get_string(line, "operation"));
        putchar('\n');
}

static void show_status(struct cli_db_context *run, const char *node)
{
        struct view_group g;
        bool any = false;

        if (!cli_db_fetch_group_status(run, &g))
                return;
        for (int i = 0; i < g.replica_count && run->status == CLI_OK; i++) {
                json_auto_t *line = !node || strcmp(node, g.replica[i].node) == 0
                                            ? fetch_server_status(run, g.replica[i].node)
                                            : nullptr;

                any |= line != nullptr;
                if (line && run->arguments->given[OPTION_JSON]) {
                        cli_print_json(line, JSON_COMPACT);
                } else if (line) {
                        print_server_status(line);
                }
        }
        if (!any && run->status == CLI_OK)
                cli_db_fail(run, "",
                            "%s is not a node of this group; 'haven database status GROUP' lists its nodes",
                            node);
}

static void pause_replica(struct cli_db_context *run, const char *node)
{
        const struct arguments *a = run->arguments;
        const char *duration = a->count > 3 ? a->positional[a->count - 1] : nullptr;

        if (cli_db_run_operation(run, node, "pause", duration))
                cli_db_report_done(run, node, "replay is paused%s%s", duration ? " for " : "",
                                   duration ? duration : "");
}

/* Parses "2025-06-01 14:00:00", in local time unless "UTC" or an offset follows. Returns 0 for an invalid time. */
static uint32_t parse_time(const char *text)
{
        struct tm given = {.tm_isdst = -1};
        const char *zone = strptime(text, strlen(text) > 10 && text[10] == 'T' ? "%FT%T " : "%F %T ", &given);
        const char *end = !zone || !zone[0]          ? zone
                          : strcmp(zone, "UTC") == 0 ? ""
                                                     : strptime(zone, "%z", &given);

        if (!end || end[0])
                return 0;
        struct tm normal = given;
        int64_t time = zone[0] ? (int64_t)timegm(&normal) - given.tm_gmtoff : mktime(&normal);
        return time > 0 && time <= UINT32_MAX && normal.tm_mday == given.tm_mday ? (uint32_t)time : 0;
}

static void replay_replica(struct cli_db_context *run, const char *node)
{
        const char *time = run->arguments->positional[4];

        run->until = parse_time(time);
        if (cli_db_run_operation(run, node, "replay", nullptr))
                cli_db_report_done(run, node, "replay has stopped before %s, and the data can be read", time);
}

static void resume_replica(struct cli_db_context *run, const char *node)
{
        if (cli_db_run_operation(run, node, "resume", nullptr))
                cli_db_report_done(run, node, "replay is no longer paused");
}

static void rebuild_replica(struct cli_db_context *run, const char *node)
{
        if (cli_db_run_operation(run, node, "rebuild", nullptr))
                cli_db_report_done(run, node, "the replica was rebuilt");
}

static bool force_move_to_node(struct cli_db_context *run, const char *node)
{
        instant end = instant_add(instant_now(), ADOPT_TIMEOUT);

        for (;; cli_db_poll_sleep()) {
                json_auto_t *answer =
                        cli_db_request(run, json_pack("{s:s, s:s, s:s, s:b}", "command", "move", "group",
                                                      run->group, "node", node, "accept_loss", 1));
                bool chosen = json_get_bool(answer, "ok");

                if (answer && !chosen &&
                    (!json_has_string(answer, "code", "no-data") || instant_reached(instant_now(), end)))
                        cli_db_fail(run, node, "%s", json_get_string(answer, "error"));
                if (chosen || run->status != CLI_OK)
                        return chosen;
        }
}

static void make_node_data_authoritative(struct cli_db_context *run, const char *node)
{
        struct view_group g;

        if (!cli_db_run_operation(run, node, "adopt", nullptr) || !force_move_to_node(run, node))
                return;
        cli_db_report_progress(run, node, "the group now uses this node's data");
        if (cli_db_send_group_command(run, "start", nullptr) && cli_db_wait_started(run, nullptr, &g))
                cli_db_report_done(run, "", "%s is the primary; the other nodes are resynchronizing with it",
                                   g.node);
}

static const struct database_subcommand {
        const char *name;
        void (*run)(struct cli_db_context *run, const char *node);
        bool needs_node, may_lose_data;
} operations[] = {
        {"status", show_status, false, false},    {"pause", pause_replica, true, false},
        {"resume", resume_replica, true, false},  {"restart", cli_db_restart, false, false},
        {"rebuild", rebuild_replica, true, true}, {"adopt", make_node_data_authoritative, true, true},
        {"replay", replay_replica, true, false},
};

static enum cli_status validate_pause_duration(const struct command *command, const struct arguments *a)
{
        const char *last = a->positional[a->count - 1];
        span duration;

        if (a->count != (strcmp(a->positional[3], "for") == 0 ? 5 : 4))
                return command_usage_error(command,
                                           "expected 'for' and a duration such as 2h after the node name");
        if (span_parse(last, &duration) != 0 || duration.us <= 0)
                return command_usage_error(command, "'%s' is not a duration such as 90s, 20m or 2h", last);
        return CLI_OK;
}

static enum cli_status check_arguments(const struct command *command, const struct arguments *a,
                                       const struct database_subcommand *subcommand)
{
        if (subcommand->needs_node && a->count < 3)
                return command_usage_error(command, "'%s' requires a NODE", subcommand->name);
        if (cli_db_check_names(command, a) != CLI_OK)
                return CLI_USAGE;
        if (a->given[OPTION_ACCEPT_LOSS] && !subcommand->may_lose_data)
                return command_usage_error(command, "--accept-loss applies only to 'rebuild' and 'adopt'");
        if (subcommand->run == make_node_data_authoritative && !a->given[OPTION_ACCEPT_LOSS])
                return command_usage_error(
                        command,
                        "'adopt' makes the data on %s the group's data, and discards any newer writes on other nodes; to confirm, add --accept-loss",
                        a->positional[2]);
        if (subcommand->run == replay_replica)
                return a->count == 5 && strcmp(a->positional[3], "until") == 0 &&
                                       parse_time(a->positional[4]) != 0
                               ? CLI_OK
                               : command_usage_error(
                                         command,
                                         "expected 'until' and a time such as \"2025-06-01 14:00:00\" after the node name");
        if (a->count > 3 && subcommand->run != pause_replica)
                return command_usage_error(command, "unexpected argument '%s'", a->positional[3]);
        return a->count > 3 ? validate_pause_duration(command, a) : CLI_OK;
}

enum cli_status command_database(const struct command *command, const struct arguments *a)
{
        for (size_t i = 0; i < ARRAY_SIZE(operations); i++) {
                const struct database_subcommand *subcommand = &operations[i];

                if (strcmp(subcommand->name, a->positional[0]) != 0)
                        continue;
                struct cli_db_context run = {.arguments = a,
                                             .operation = subcommand->name,
                                             .group = a->positional[1],
                                             .sections = "postgresql, mariadb or mysql",
                                             .status = check_arguments(command, a, subcommand)};
                if (run.status == CLI_OK)
                        subcommand->run(&run, a->count > 2 ? a->positional[2] : nullptr);
                return run.status;
        }
        return command_usage_error(command, "unknown operation '%s'", a->positional[0]);
}
