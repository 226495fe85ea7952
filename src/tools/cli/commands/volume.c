/* `haven volume`: compares the two copies of a volume or a DRBD disk, and rebuilds one. */
#include "base/text.h"
#include "tools/cli/commands/data_operation.h"

#include <string.h>

static const char *find_replica(const struct view_group *g)
{
        for (int i = 0; i < g->replica_count; i++)
                if (strcmp(g->replica[i].node, g->node) != 0 && g->replica[i].counts)
                        return g->replica[i].node;
        return nullptr;
}

static void verify_copies(struct cli_db_context *run)
{
        struct view_group g;

        if (!cli_db_fetch_group_status(run, &g))
                return;
        if (strcmp(g.state, "started") != 0)
                cli_db_fail(
                        run, "",
                        "the group is %s, but a comparison requires a running primary; see 'haven explain %s'",
                        g.state, run->group);
        else if (!find_replica(&g))
                cli_db_fail(run, "", "the replica is not synchronous; 'haven health' shows why");
        else if (cli_db_run_operation(run, find_replica(&g), "verify", nullptr))
                cli_db_report_done(run, "", "both copies are equal");
}

enum cli_status command_volume(const struct command *command, const struct arguments *a)
{
        struct cli_db_context run = {.arguments = a,
                                     .operation = a->positional[0],
                                     .group = a->positional[1],
                                     .sections = "volume or drbd"};
        bool rebuilds = strcmp(run.operation, "rebuild") == 0;

        if (!rebuilds && strcmp(run.operation, "verify") != 0)
                return command_usage_error(command, "unknown operation '%s'", run.operation);
        if (a->count != (rebuilds ? 3 : 2))
                return command_usage_error(command,
                                           rebuilds ? "'rebuild' requires a NODE" : "'verify' takes no NODE");
        if (a->given[OPTION_ACCEPT_LOSS] && !rebuilds)
                return command_usage_error(command, "--accept-loss applies only to 'rebuild'");
        if (cli_db_check_names(command, a) != CLI_OK)
                return CLI_USAGE;
        if (!rebuilds)
                verify_copies(&run);
        else if (cli_db_run_operation(&run, a->positional[2], "rebuild", nullptr))
                cli_db_report_done(&run, a->positional[2], "the copy was rebuilt, and is synchronous");
        return run.status;
}
