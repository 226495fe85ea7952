/* `haven database restart`: checks the configuration of all servers first, and then restarts one server at a
 * time. The next server is not stopped until the restarted one is a synchronous replica again. */
#include "tools/cli/database/database.h"

#include "base/instant.h"
#include "base/json.h"

#include <string.h>

#define REPLICA_CATCH_UP_TIMEOUT span_s(600)

struct restart_plan {
        struct database_group group;
        bool selected[NODES_MAX];
        size_t primary;        /* index in group.node */
        long long primary_pid; /* process ID of the primary server */
        /* True if the new configuration lowers a limit such as max_connections. A replica can lower such a
         * limit only after the primary has, so the replicas need a second restart after the switchover. */
        bool lowers_limits;
};

static bool select_nodes_to_restart(struct cli_db_context *run, const char *node, struct restart_plan *p)
{
        const struct database_group *g = &p->group;
        bool any = false;

        if (strcmp(g->state, "started") != 0)
                return cli_db_fail(
                        run, "",
                        "the group is %s, but a restart requires a running primary; see 'haven explain %s'",
                        g->state, run->group);
        for (size_t i = 0; i < g->node_count; i++) {
                p->selected[i] = !node || strcmp(node, g->node[i]) == 0;
                any |= p->selected[i];
                if (strcmp(g->node[i], g->primary) == 0)
                        p->primary = i;
        }
        return any ||
               cli_db_fail(run, "",
                           "%s is not a node of this group; 'haven database status GROUP' lists its nodes",
                           node);
}

static bool check_server_configs(struct cli_db_context *run, struct restart_plan *p)
{
        for (size_t i = 0; i < p->group.node_count; i++) {
                if (!p->selected[i])
                        continue;
                cli_db_report_progress(run, p->group.node[i], "checking the configuration");
                json_t *server = cli_db_start_operation(run, p->group.node[i], "check", NULL);
                if (!server)
                        return false;
                if (i == p->primary) {
                        p->primary_pid = json_get_integer(server, "pid");
                        p->lowers_limits = json_is_true(json_object_get(server, "lowers_limits"));
                }
                json_decref(server);
        }
        return true;
}

static bool restart_replica(struct cli_db_context *run, const char *node)
{
        cli_db_report_progress(run, node, "restarting the replica");
        return cli_db_run_operation(run, node, "restart", NULL);
}

/* Waits until the database server on `node` is a replica that has caught up with the primary. Returns the
 * server's process ID, or -1 on an error or timeout. */
static long long wait_until_replica_ready(struct cli_db_context *run, const char *node)
{
        instant end = instant_add(instant_now(), REPLICA_CATCH_UP_TIMEOUT);
        long long pid = -1;

        while (pid == -1 && run->status == CLI_OK) {
                json_t *server = cli_db_start_operation(run, node, "status", NULL);

                if (json_is_true(json_object_get(server, "ready")))
                        pid = json_get_integer(server, "pid");
                else if (server && instant_reached(instant_now(), end))
                        cli_db_fail(
                                run, node,
                                "timed out waiting for the replica to catch up with the primary (its last status was \"%s\"); follow its progress with 'haven database status %s'",
                                json_get_string(server, "text"), run->group);
                else if (server)
                        cli_db_report_progress(run, node, "%s", json_get_string(server, "text"));
                json_decref(server);
                cli_db_poll_sleep();
        }
        return pid;
}

/* Restarts the primary by switching over to a replica. A PostgreSQL primary restarts anyway when it becomes a
 * replica, but a MariaDB primary does not. If the former primary still has the same process ID afterwards, it
 * is therefore restarted explicitly. */
static bool restart_by_switchover(struct cli_db_context *run, const struct restart_plan *p)
{
        const char *former = p->group.primary;
        struct database_group now;

        if (!cli_db_fetch_group_status(run, &now))
                return false;
        if (strcmp(now.primary, former) != 0)
                return cli_db_fail(run, "",
                                   "the primary has changed during the restart; run the command again");
        if (!now.has_synchronous_replica)
                return cli_db_fail(
                        run, former,
                        "the primary was not restarted, because no replica can take over; to restart it with "
                        "an outage, run 'haven stop %s' and 'haven start %s'",
                        run->group, run->group);
        cli_db_report_progress(run, former, "switching over to a replica");
        if (!cli_db_send_group_command(run, "move", NULL) || !cli_db_wait_started(run, former, &now))
                return false;
        cli_db_report_progress(run, "", "the primary is now %s", now.primary);
        long long pid = wait_until_replica_ready(run, former);
        return pid != -1 && (pid != p->primary_pid || restart_replica(run, former));
}

static bool restart_replicas(struct cli_db_context *run, const struct restart_plan *p, const char *primary)
{
        for (size_t i = 0; i < p->group.node_count; i++)
                if (p->selected[i] && strcmp(p->group.node[i], primary) != 0 &&
                    !restart_replica(run, p->group.node[i]))
                        return false;
        return true;
}

/* Restarts the replicas a second time, to apply lowered limits such as max_connections. The first restart
 * could not apply them, because a replica cannot lower such a limit until the primary has done so and the
 * replica has replayed that change. */
static bool restart_replicas_for_lower_limits(struct cli_db_context *run, const struct restart_plan *p)
{
        struct database_group now;

        if (!cli_db_fetch_group_status(run, &now))
                return false;
        cli_db_report_progress(
                run, "",
                "restarting the replicas again to apply a lowered limit (such as max_connections); a replica can lower such a limit only after the primary has done so");
        for (size_t i = 0; i < p->group.node_count; i++)
                if (p->selected[i] && strcmp(p->group.node[i], now.primary) != 0 &&
                    wait_until_replica_ready(run, p->group.node[i]) == -1)
                        return false;
        return restart_replicas(run, p, now.primary);
}

void cli_db_restart(struct cli_db_context *run, const char *node)
{
        struct restart_plan p = {0};

        if (!cli_db_fetch_group_status(run, &p.group) || !select_nodes_to_restart(run, node, &p) ||
            !check_server_configs(run, &p) || !restart_replicas(run, &p, p.group.primary))
                return;
        if (p.selected[p.primary] && !restart_by_switchover(run, &p))
                return;
        if (p.lowers_limits && !restart_replicas_for_lower_limits(run, &p))
                return;
        if (cli_db_fetch_group_status(run, &p.group))
                cli_db_report_done(run, "", "%s %s restarted; the primary is %s", node ? node : "all servers",
                                   node ? "was" : "were", p.group.primary);
}
