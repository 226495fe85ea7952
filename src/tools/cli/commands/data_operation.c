/* Requests for operations of haven-data, and their progress (data_operation.h). */
#include "tools/cli/commands/data_operation.h"

#include "base/cleanup.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/text.h"
#include "tools/cli/connection.h"

#include <stdarg.h>
#include <string.h>
#include <time.h>

#define POLL_INTERVAL_MS 100

static void __attribute__((format(printf, 4, 0))) report_operation_state(struct cli_db_context *run,
                                                                         const char *state, const char *node,
                                                                         const char *format, va_list args)
{
        char text[768], line[sizeof(run->last_printed)];
        bool failed = strcmp(state, "failed") == 0, running = strcmp(state, "running") == 0;

        vsnprintf(text, sizeof(text), format, args);
        text_trim_partial_utf8(text);
        text_sanitize(text);
        text_format(line, sizeof(line), "%s: %s", node[0] ? node : run->group, text);
        if (running && (!text[0] || strcmp(line, run->last_printed) == 0))
                return;
        text_copy(run->last_printed, sizeof(run->last_printed), line);
        if (run->arguments->given[OPTION_JSON]) {
                json_auto_t *json =
                        json_pack("{s:s, s:s, s:s?, s:s, s:s}", "operation", run->operation, "group",
                                  run->group, "node", node[0] ? node : nullptr, "state", state, "text", text);
                /* Set "changed" in the final line of every operation except 'status'. This includes a failed
                 * operation, which may have completed some of its steps. */
                if (!running)
                        json_object_set_new(json, "changed",
                                            json_boolean(strcmp(run->operation, "status") != 0));
                cli_print_json(json, JSON_COMPACT);
        } else if (!failed) {
                puts(line);
        }
        fflush(stdout);
        if (failed)
                run->status = cli_fail("%s", line);
}

void cli_db_report_progress(struct cli_db_context *run, const char *node, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        report_operation_state(run, "running", node, format, args);
        va_end(args);
}

void cli_db_report_done(struct cli_db_context *run, const char *node, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        report_operation_state(run, "done", node, format, args);
        va_end(args);
}

bool cli_db_fail(struct cli_db_context *run, const char *node, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        report_operation_state(run, "failed", node, format, args);
        va_end(args);
        return false;
}

void cli_db_poll_sleep(void)
{
        nanosleep(&(struct timespec){.tv_nsec = POLL_INTERVAL_MS * 1000000L}, nullptr);
}

json_t *cli_db_request(struct cli_db_context *run, json_t *request)
{
        json_t *answer;
        enum cli_status status =
                cli_exchange(run->arguments->socket, request, CLI_COMMAND_TIMEOUT_S, &answer);

        run->status = answer ? run->status : status;
        return answer;
}

/* Like cli_db_request(), but reports a refusal as a failure and returns NULL. */
static json_t *request_or_fail(struct cli_db_context *run, const char *node, json_t *request)
{
        json_t *answer = cli_db_request(run, request);
        char release[VERSION_MESSAGE_SIZE];

        if (!answer || json_get_bool(answer, "ok"))
                return answer;
        bool too_old = text_starts_with(json_get_string(answer, "error"), "unknown command") &&
                       cli_daemon_version_differs(answer, release);
        cli_db_fail(run, node, "%s", too_old ? release : json_get_string(answer, "error"));
        json_decref(answer);
        return nullptr;
}

bool cli_db_send_group_command(struct cli_db_context *run, const char *command, const char *node)
{
        json_t *request =
                json_pack("{s:s, s:s, s:s*}", "command", command, "group", run->group, "node", node);
        json_auto_t *answer = request_or_fail(
                run, "", strcmp(command, "move") == 0 ? cli_add_force(run->arguments, request) : request);

        return answer != nullptr;
}

json_t *cli_db_start_operation(struct cli_db_context *run, const char *node, const char *operation,
                               const char *duration)
{
        json_t *request = json_pack("{s:s, s:s, s:s, s:s, s:s*}", "command", "database", "group", run->group,
                                    "node", node, "operation", operation, "for", duration);

        if (run->arguments->given[OPTION_ACCEPT_LOSS])
                json_object_set_new(request, "accept_loss", json_true());
        if (strcmp(operation, "replay") == 0)
                json_object_set_new(request, "until", json_integer(run->until));
        json_auto_t *answer = request_or_fail(run, node, request);
        json_t *server = json_incref(json_object_get(answer, "database"));
        if (answer && !server)
                cli_db_fail(
                        run, node,
                        "the response from havend does not describe the database; run 'haven version' to check whether haven and havend are of different versions");
        return server;
}

bool cli_db_run_operation(struct cli_db_context *run, const char *node, const char *operation,
                          const char *duration)
{
        json_t *server = cli_db_start_operation(run, node, operation, duration);
        long long id = json_get_integer(server, "id");

        while (server && json_get_integer(server, "id") == id &&
               json_has_string(server, "state", "running")) {
                json_decref(server);
                cli_db_poll_sleep();
                server = cli_db_start_operation(run, node, "status", nullptr);
                if (json_has_string(server, "state", "running"))
                        cli_db_report_progress(run, node, "%s", json_get_string(server, "text"));
        }
        if (server && json_get_integer(server, "id") != id)
                cli_db_fail(
                        run, node,
                        "the operation was interrupted by another 'haven database' command, or by a restart of havend; see 'haven database status %s'",
                        run->group);
        else if (server && !json_has_string(server, "state", "done"))
                cli_db_fail(run, node, "%s", json_get_string(server, "error"));
        json_decref(server);
        return run->status == CLI_OK;
}

bool cli_db_fetch_group_status(struct cli_db_context *run, struct view_group *ret_group)
{
        json_auto_t *answer = request_or_fail(run, "", json_pack("{s:s}", "command", "status"));
        auto_free struct view *v = answer ? cli_decode_status(answer) : nullptr;
        const struct view_group *g = v ? view_find_group(v, run->group) : nullptr;

        if (g && g->replica_count > 0) {
                *ret_group = *g;
                return true;
        }
        if (answer)
                cli_db_fail(
                        run, "",
                        "there is no group of this name with a %s section; 'haven status' lists the groups",
                        run->sections);
        return false;
}

enum cli_status cli_db_check_names(const struct command *command, const struct arguments *a)
{
        for (int i = 1; i < a->count && i < 3; i++)
                if (!text_is_valid_name(a->positional[i]))
                        return command_usage_error(
                                command,
                                "the %s argument is not a valid name; names consist of letters, digits, '.', '_' and '-'",
                                i == 1 ? "GROUP" : "NODE");
        return CLI_OK;
}
