/* Requests to havend for `haven database`, and the output of its progress. */
#include "tools/cli/connection.h"
#include "tools/cli/database/database.h"

#include "base/instant.h"
#include "base/json.h"
#include "base/text.h"

#include <errno.h>
#include <stdarg.h>
#include <string.h>
#include <time.h>

#define POLL_INTERVAL_MS 100
#define START_TIMEOUT    span_s(CLI_COMMAND_TIMEOUT_S)
/* The wait for the database to start fails if its group has been neither starting nor stopping for this
 * long. */
#define STALL_TIMEOUT span_s(15)

static void __attribute__((format(printf, 4, 0)))
report_operation_state(struct cli_db_context *run, const char *state, const char *node, const char *format,
                       va_list args)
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
                json_t *json =
                        json_pack("{s:s, s:s, s:s?, s:s, s:s}", "operation", run->operation, "group",
                                  run->group, "node", node[0] ? node : NULL, "state", state, "text", text);
                /* Set "changed" in the final line of every operation except 'status'. This includes a failed
                 * operation, which may have completed some of its steps. */
                if (!running)
                        json_object_set_new(json, "changed",
                                            json_boolean(strcmp(run->operation, "status") != 0));
                json_dumpf(json, stdout, JSON_COMPACT);
                json_decref(json);
                putchar('\n');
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
        nanosleep(&(struct timespec){.tv_nsec = POLL_INTERVAL_MS * 1000000L}, NULL);
}

json_t *cli_db_request(struct cli_db_context *run, json_t *request)
{
        struct control_connection c;
        json_t *answer = NULL;
        enum cli_status status = cli_connection_open(&c, run->arguments->socket, false);

        if (status != CLI_OK) {
                json_decref(request);
                run->status = status;
                return NULL;
        }
        connection_set_timeout(&c, CLI_COMMAND_TIMEOUT_S);
        int error = connection_send(&c, request);
        if (!error || error == -EPIPE)
                error = connection_receive(&c, &answer);
        connection_close(&c);
        if (!answer)
                run->status = cli_report_connection_error(error, CLI_COMMAND_TIMEOUT_S);
        return answer;
}

/* Like cli_db_request(), but reports a refusal as a failure and returns NULL. */
static json_t *request_or_fail(struct cli_db_context *run, const char *node, json_t *request)
{
        json_t *answer = cli_db_request(run, request);
        char release[VERSION_MESSAGE_SIZE];

        if (!answer || json_is_true(json_object_get(answer, "ok")))
                return answer;
        bool too_old = strncmp(json_get_string(answer, "error"), "unknown command",
                               strlen("unknown command")) == 0 &&
                       cli_daemon_version_differs(answer, release);
        cli_db_fail(run, node, "%s", too_old ? release : json_get_string(answer, "error"));
        json_decref(answer);
        return NULL;
}

bool cli_db_send_group_command(struct cli_db_context *run, const char *command, const char *node)
{
        json_t *request =
                json_pack("{s:s, s:s, s:s*}", "command", command, "group", run->group, "node", node);
        json_t *answer = request_or_fail(
                run, "", strcmp(command, "move") == 0 ? cli_add_force(run->arguments, request) : request);

        json_decref(answer);
        return answer != NULL;
}

json_t *cli_db_start_operation(struct cli_db_context *run, const char *node, const char *operation,
                               const char *duration)
{
        json_t *request = json_pack("{s:s, s:s, s:s, s:s, s:s*}", "command", "database", "group", run->group,
                                    "node", node, "operation", operation, "for", duration);

        if (run->arguments->given[OPTION_ACCEPT_LOSS])
                json_object_set_new(request, "accept_loss", json_true());
        json_t *answer = request_or_fail(run, node, request),
               *server = json_incref(json_object_get(answer, "database"));
        if (answer && !server)
                cli_db_fail(
                        run, node,
                        "the response from havend does not describe the database; run 'haven version' to check whether haven and havend are of different versions");
        json_decref(answer);
        return server;
}

bool cli_db_run_operation(struct cli_db_context *run, const char *node, const char *operation,
                          const char *duration)
{
        json_t *server = cli_db_start_operation(run, node, operation, duration);
        long long id = json_get_integer(server, "id");

        while (server && json_get_integer(server, "id") == id &&
               strcmp(json_get_string(server, "state"), "running") == 0) {
                json_decref(server);
                cli_db_poll_sleep();
                server = cli_db_start_operation(run, node, "status", NULL);
                if (strcmp(json_get_string(server, "state"), "running") == 0)
                        cli_db_report_progress(run, node, "%s", json_get_string(server, "text"));
        }
        if (server && json_get_integer(server, "id") != id)
                cli_db_fail(
                        run, node,
                        "the operation was interrupted by another 'haven database' command, or by a restart of havend; see 'haven database status %s'",
                        run->group);
        else if (server && strcmp(json_get_string(server, "state"), "done") != 0)
                cli_db_fail(run, node, "%s", json_get_string(server, "error"));
        json_decref(server);
        return run->status == CLI_OK;
}

static void parse_group_status(const json_t *json, struct database_group *g)
{
        const json_t *copy;
        size_t i;

        text_copy(g->state, sizeof(g->state), json_get_string(json, "state"));
        text_copy(g->primary, sizeof(g->primary), json_get_string(json, "node"));
        text_copy(g->text, sizeof(g->text), json_get_string(json, "text"));
        text_copy(g->failed_on, sizeof(g->failed_on), json_get_string(json, "failed_on"));
        json_array_foreach(json_object_get(json, "copies"), i, copy)
        {
                if (g->node_count < NODES_MAX)
                        text_copy(g->node[g->node_count++], NAME_SIZE, json_get_string(copy, "node"));
                g->has_synchronous_replica |= json_is_true(json_object_get(copy, "counts")) &&
                                              !json_is_true(json_object_get(copy, "never_promoted")) &&
                                              strcmp(json_get_string(copy, "node"), g->primary) != 0;
        }
}

bool cli_db_fetch_group_status(struct cli_db_context *run, struct database_group *ret_group)
{
        json_t *answer = request_or_fail(run, "", json_pack("{s:s}", "command", "status")), *group;
        size_t i;

        *ret_group = (struct database_group){0};
        json_array_foreach(json_object_get(json_object_get(answer, "view"), "groups"), i, group)
        {
                if (strcmp(json_get_string(group, "name"), run->group) == 0)
                        parse_group_status(group, ret_group);
        }
        if (answer && ret_group->node_count == 0)
                cli_db_fail(
                        run, "",
                        "there is no group of this name with a postgresql, mariadb or mysql section; 'haven status' lists the groups");
        json_decref(answer);
        return ret_group->node_count > 0;
}

bool cli_db_wait_started(struct cli_db_context *run, const char *former, struct database_group *g)
{
        instant start = instant_now(), moving = start;

        while (cli_db_fetch_group_status(run, g)) {
                bool started = strcmp(g->state, "started") == 0;
                instant now = instant_now();

                if (started && strcmp(g->primary, former) != 0)
                        return true;
                if (strcmp(g->state, "starting") == 0 || strcmp(g->state, "stopping") == 0) {
                        moving = now;
                        cli_db_report_progress(run, "", "%s on %s", g->state, g->primary);
                }
                if (instant_reached(now, instant_min(instant_add(moving, STALL_TIMEOUT),
                                                     instant_add(start, START_TIMEOUT))))
                        return cli_db_fail(run, "", "the group is %s%s%s%s%s; see 'haven explain %s'",
                                           started ? "still running" : g->state, g->primary[0] ? " on " : "",
                                           g->primary, g->text[0] ? ": " : "", g->text, run->group);
                cli_db_poll_sleep();
        }
        return false;
}
