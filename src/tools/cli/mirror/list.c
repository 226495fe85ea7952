/* `haven mirror list`: lists the files whose replication is pending, has failed or was skipped on any
 * node. */
#include "tools/cli/mirror/mirror.h"

#include "base/json.h"
#include "base/text.h"

static void print_unreplicated_file(const struct cli_mirror_context *run, const json_t *row)
{
        char columns[128];

        text_format(columns, sizeof(columns), "%-7s  %s  ", json_get_string(row, "state"),
                    json_get_string(row, "node"));
        text_print_sanitized(stdout, columns);
        cli_mirror_print_path(run, row);
        fputs(": ", stdout);
        text_print_sanitized(stdout, json_get_string(row, "reason"));
        putchar('\n');
}

void cli_mirror_list(struct cli_mirror_context *run)
{
        cli_mirror_query_and_print(run, json_pack("{s:s}", "operation", "list"), print_unreplicated_file,
                                   "no files are pending, failed or skipped");
}
