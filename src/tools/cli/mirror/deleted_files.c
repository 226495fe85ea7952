/* `haven mirror deleted`, `quarantined`, `restore` and `discard`: the operations on the files that the nodes of
 * a mirror keep outside the mirrored directory. */
#include "tools/cli/mirror/mirror.h"

#include "base/json.h"
#include "base/net/ip.h"
#include "base/text.h"

#include <string.h>
#include <time.h>

static json_t *new_deleted_files_request(const struct cli_mirror_context *run, const char *operation)
{
        span since = {0};

        if (run->arguments->given[OPTION_SINCE])
                (void)span_parse(run->arguments->value[OPTION_SINCE], &since);
        return json_pack("{s:s, s:I}", "operation", operation, "since_ms",
                         (json_int_t)((since.us + 999) / 1000));
}

static void print_deleted_file(const struct cli_mirror_context *run, const json_t *row)
{
        time_t when = (time_t)json_get_integer(row, "deleted");
        char date[32] = "";
        struct tm tm;

        if (localtime_r(&when, &tm))
                strftime(date, sizeof(date), "%Y-%m-%d %H:%M:%S", &tm);
        printf("%s  %12lld  %s  ", date, json_get_integer(row, "size"), json_get_string(row, "node"));
        cli_mirror_print_path(run, row);
        puts(strcmp(json_get_string(row, "type"), "directory") == 0 ? "/" : "");
}

void cli_mirror_list_deleted(struct cli_mirror_context *run)
{
        cli_mirror_query_and_print(run, new_deleted_files_request(run, "deleted"), print_deleted_file,
                                   "no matching deleted files are kept on any node");
}

void cli_mirror_list_quarantined(struct cli_mirror_context *run)
{
        cli_mirror_query_and_print(run, new_deleted_files_request(run, "quarantined"), print_deleted_file,
                                   "no matching files are quarantined on any node");
}

static void print_discarded_file(const struct cli_mirror_context *run, const json_t *row)
{
        printf("discarded  %s  ", json_get_string(row, "node"));
        cli_mirror_print_path(run, row);
        putchar('\n');
}

void cli_mirror_discard(struct cli_mirror_context *run)
{
        cli_mirror_query_and_print(run, json_pack("{s:s}", "operation", "discard"), print_discarded_file,
                                   "no matching files are quarantined on any node");
}

static json_t *group_nodes_to_json(const struct cli_mirror_context *run)
{
        json_t *nodes = json_array();

        for (size_t i = 0; i < run->group->node_count; i++) {
                const struct config_node *node = &run->config->node[run->group->node[i]];
                char address[IP_TEXT_SIZE] = "-";

                if (config_node_ip(node))
                        ip_format(config_node_ip(node), address);
                json_array_append_new(nodes, json_pack("{s:s, s:s}", "name", node->name, "address", address));
        }
        return nodes;
}

/* Appends one JSON object (row) of haven-mirror's reply to the array `user`. The rows are printed only after
 * the whole reply has arrived, so that a slow reader of the output, such as a pager, cannot block
 * haven-mirror on the primary. */
static void append_reply_row(struct cli_mirror_context *run, const json_t *row, void *user)
{
        json_array_append_new(user, json_deep_copy(row));
}

static size_t print_files_in_state(const struct cli_mirror_context *run, const json_t *rows,
                                   const char *state)
{
        const json_t *row;
        size_t i, count = 0;

        json_array_foreach(rows, i, row)
        {
                if (strcmp(json_get_string(row, "state"), state) != 0)
                        continue;
                count++;
                if (run->arguments->given[OPTION_JSON]) {
                        cli_mirror_print_json(run, row);
                        continue;
                }
                printf("%-8s  ", state);
                cli_mirror_print_path(run, row);
                fputs(json_object_get(row, "reason") ? ": " : "", stdout);
                text_print_sanitized(stdout, json_get_string(row, "reason"));
                putchar('\n');
        }
        return count;
}

void cli_mirror_restore(struct cli_mirror_context *run)
{
        bool quarantined = run->arguments->given[OPTION_QUARANTINED];
        json_t *request = new_deleted_files_request(run, quarantined ? "restore-quarantined" : "restore"),
               *rows = json_array();

        json_object_set_new(request, "force", json_boolean(run->arguments->given[OPTION_FORCE]));
        json_object_set_new(request, "nodes", group_nodes_to_json(run));
        bool succeeded =
                cli_mirror_request(run, MIRROR_NODE_PRIMARY, request, span_us(0), append_reply_row, rows);
        size_t restored = print_files_in_state(run, rows, "restored"),
               existing = print_files_in_state(run, rows, "exists");
        (void)print_files_in_state(run, rows, "skipped");
        size_t failed = print_files_in_state(run, rows, "failed");
        json_decref(rows);
        if (succeeded && failed > 0)
                text_format(run->error, sizeof(run->error),
                            "%zu file%s could not be restored; see the reasons in the list above", failed,
                            failed > 1 ? "s" : "");
        else if (succeeded && restored == 0)
                text_format(
                        run->error, sizeof(run->error), "nothing was restored at %s/%s: %s",
                        run->mirror->name, run->path,
                        existing
                                ? "a file of that name exists, and haven does not overwrite files; rename the existing file first"
                        : quarantined
                                ? "no matching files are quarantined; see 'haven mirror quarantined'"
                                : "no matching deleted files are kept on any node; see 'haven mirror deleted'");
        else if (succeeded)
                return;
        cli_mirror_report_error(run, MIRROR_NODE_PRIMARY);
}
