/* `haven mirror list`: the files that are pending, failed or skipped on any node. */
#include "cli/mirror.h"

#include "base/text.h"

static void print_entry(const struct mirror_run *run, const json_t *row)
{
        char columns[128];

        text_format(columns, sizeof(columns), "%-7s  %s  ", cli_text(row, "state"), cli_text(row, "node"));
        text_print(stdout, columns);
        mirror_print_path(run, row);
        fputs(": ", stdout);
        text_print(stdout, cli_text(row, "reason"));
        putchar('\n');
}

void mirror_list(struct mirror_run *run)
{
        json_t *rows = mirror_collect(run, "list"), *row;
        bool as_json = run->arguments->given[OPTION_JSON];
        size_t i;

        json_array_foreach(rows, i, row)
        {
                if (as_json)
                        mirror_print_json(run, row);
                else
                        print_entry(run, row);
        }
        if (!as_json && json_array_size(rows) == 0 && run->status == CLI_DONE)
                printf("%s: no files are pending, failed or skipped\n", run->mirror->name);
        json_decref(rows);
}
