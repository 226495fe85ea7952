/* `haven mirror wait`: waits until all replicas have the changes that were made before the call. */
#include "tools/cli/mirror/mirror.h"

#define DEFAULT_TIMEOUT span_s(300)
/* haven-mirror on the primary enforces --timeout. This process waits for the reply TIMEOUT_MARGIN longer, to
 * allow for the time needed to reach the primary. */
#define TIMEOUT_MARGIN span_s(15)

static void print_replica(struct cli_mirror_context *run, const json_t *row, void *user)
{
        if (run->arguments->given[OPTION_JSON])
                cli_mirror_print_json(run, row);
}

void cli_mirror_wait_for_replicas(struct cli_mirror_context *run)
{
        span timeout = DEFAULT_TIMEOUT;

        if (run->arguments->given[OPTION_TIMEOUT])
                (void)span_parse(run->arguments->value[OPTION_TIMEOUT], &timeout);
        json_t *request =
                json_pack("{s:s, s:I}", "operation", "wait", "timeout_ms", (json_int_t)(timeout.us / 1000));
        if (!cli_mirror_request(run, MIRROR_NODE_PRIMARY, request, span_add(timeout, TIMEOUT_MARGIN),
                                print_replica, NULL))
                cli_mirror_report_error(run, MIRROR_NODE_PRIMARY);
        else if (!run->arguments->given[OPTION_JSON])
                printf("%s: all replicas are up to date\n", run->mirror->name);
}
