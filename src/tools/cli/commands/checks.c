/* `haven checks`, which lists the health checks and their results, and the commands such as `haven ack` and
 * `haven silence` with which operators control alerts. */
#include "tools/cli/connection.h"

#include "api/print.h"
#include "api/view_text.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/instant.h"
#include "base/json.h"
#include "config/output/secret.h"
#include "tools/cli/cli.h"
#include "tools/cli/offline.h"
#include "tools/cli/probe_once.h"

#include <errno.h>
#include <string.h>

/* --- Trying a check --- */

/* `haven checks --try`: runs one health check in a real haven-checker process, and prints the result. Does
 * not require a running havend. */

static const char *probe_result_text(enum probe_status finding)
{
        switch (finding) {
        case PROBE_SUCCEEDED: return "works";
        case PROBE_FAILED: return "broken";
        case PROBE_INCONCLUSIVE: return "unknown";
        }
        return "unknown";
}

static void print_probe_report(const struct config_check *check, const struct checker_packet *report,
                               bool as_json)
{
        const struct probe_outcome o = report->outcome;
        char target[CHECK_TARGET_SIZE], text[REASON_TEXT_SIZE], took[DURATION_TEXT_SIZE];
        const char *finding = probe_result_text(reason_to_probe_status(o.reason));

        config_check_format_target(check, target);
        cli_format_probe_report(check, report, text);
        if (as_json) {
                json_auto_t *j =
                        json_pack("{s:s, s:s, s:s, s:s, s:i, s:I, s:s, s:s}", "kind",
                                  config_check_type_name(check->type), "target", target, "finding", finding,
                                  "reason", reason_name(o.reason), "detail", o.detail, "took_us",
                                  (json_int_t)o.duration.us, "said", report->message, "text", text);
                cli_print_json(j, JSON_INDENT(2));
                return;
        }
        if (reason_to_probe_status(o.reason) == PROBE_FAILED)
                printf("check failed after %s: ", duration_format(o.duration, took));
        else if (reason_to_probe_status(o.reason) == PROBE_INCONCLUSIVE)
                fputs("check has no result: ", stdout);
        fputs(text, stdout);
        if (check->type == CHECK_HTTP && o.reason == REASON_OK)
                printf(", status %d", o.detail);
        putchar('\n');
}

/* Runs a health check once. `check` is its configuration section, written as KIND { ... }. */
static enum cli_status command_try_check(const char *text, bool as_json)
{
        auto_config struct config *c =
                cli_parse_trial_group("process try { command = /bin/true } check ", text);
        struct checker_packet report = {0};

        if (!c)
                return CLI_FAILED;
        secret_register_for_redaction(c);
        struct config_check *check = &c->group[0].check[0];
        int error = cli_probe_once(check, &report);
        if (error == -EPIPE || error == -ECONNRESET)
                cli_fail("haven-checker exited before the check had a result; run the command again");
        else if (error == -ETIMEDOUT || error == -EBADMSG)
                cli_fail(
                        "no response from haven-checker: %s; the check was not completed; run the command again",
                        strerror(-error));
        else if (error)
                cli_fail("cannot run haven-checker: %s; check that haven is installed completely",
                         strerror(-error));
        else
                print_probe_report(check, &report, as_json);
        return !error && reason_to_probe_status(report.outcome.reason) == PROBE_SUCCEEDED ? CLI_OK
                                                                                          : CLI_FAILED;
}

/* --- The command --- */

/* Prints `prefix` and the duration in the member `key`, unless the duration is negative. */
static void print_duration(const char *prefix, const json_t *object, const char *key)
{
        int64_t us = json_get_integer(object, key);
        char text[DURATION_TEXT_SIZE];

        if (us >= 0)
                printf("%s%s", prefix, duration_format(span_us(us), text));
}

static void print_node_check(const json_t *c)
{
        print_text(stdout, "node %s  %s  %s", json_get_string(c, "node"), json_get_string(c, "name"),
                   json_get_string(c, "state"));
        print_duration(" for ", c, "age_us");
        print_line_end(stdout, ": ", json_get_string(c, "text"));
}

static void print_watched_service(const json_t *w)
{
        print_text(stdout, "%s:%s@%s  %s", json_get_string(w, "watch"), json_get_string(w, "service"),
                   json_get_string(w, "host"), json_get_string(w, "state"));
        print_duration(" for ", w, "age_us");
        if (json_get_string(w, "quiet")[0])
                print_text(stdout, " (%s)", json_get_string(w, "quiet"));
        print_line_end(stdout, ": ", json_get_string(w, "text"));
}

static void print_alert_suppression(const json_t *m)
{
        print_text(stdout, "%s  %s by %s", json_get_string(m, "about"), json_get_string(m, "kind"),
                   json_get_string(m, "who"));
        print_duration(", expires in ", m, "left_us");
        print_line_end(stdout, ": ", json_get_string(m, "text"));
}

static bool any_group_has_health_checks(const struct view *v)
{
        for (int i = 0; i < v->group_count; i++)
                if (v->group[i].check_count > 0)
                        return true;
        return false;
}

static enum cli_status print_all_checks(const json_t *status, const json_t *checks)
{
        const json_t *watched = json_object_get(checks, "watched"), *marks = json_object_get(checks, "marks");
        const json_t *own = json_object_get(checks, "own");
        auto_free struct view *v = cli_decode_status(status);

        if (!v)
                return CLI_FAILED;
        if (any_group_has_health_checks(v) || json_array_size(watched) + json_array_size(own) == 0)
                view_print_checks(v, cli_use_color(), stdout);
        for (size_t i = 0; i < json_array_size(own); i++)
                print_node_check(json_array_get(own, i));
        for (size_t i = 0; i < json_array_size(watched); i++)
                print_watched_service(json_array_get(watched, i));
        if (json_array_size(marks) > 0)
                putchar('\n');
        for (size_t i = 0; i < json_array_size(marks); i++)
                print_alert_suppression(json_array_get(marks, i));
        return CLI_OK;
}

/* Implements `haven checks`. This takes two requests to havend: "status" returns the health checks of the
 * groups, and "checks" returns all others, such as those of the external hosts that `watch` sections
 * monitor. */
enum cli_status command_checks(const struct command *command, const struct arguments *a)
{
        json_auto_t *status = nullptr, *answer = nullptr;

        if (a->given[OPTION_TRY])
                return command_try_check(a->value[OPTION_TRY], a->given[OPTION_JSON]);
        enum cli_status r = cli_query(a->socket, "status", &status);
        if (r == CLI_OK)
                r = cli_query(a->socket, "checks", &answer);
        if (r != CLI_OK)
                return r;
        json_t *checks = json_object_get(answer, "checks");
        json_t *groups = json_object_get(json_object_get(status, "view"), "groups");
        if (!a->given[OPTION_JSON])
                return print_all_checks(status, checks);
        if (groups)
                json_object_set(checks, "groups", groups);
        cli_print_json(checks, JSON_INDENT(2));
        return CLI_OK;
}

static enum cli_status send_alert_command(const struct arguments *a, const char *command, const char *about,
                                          const char *duration, const char *text)
{
        json_auto_t *answer = nullptr;
        json_t *request = json_pack("{s:s, s:s, s:s*, s:s*}", "command", command, "about", about, "for",
                                    duration, "text", text);

        if (request)
                json_object_set_new(request, "who", json_string(cli_user_name()));
        enum cli_status r = cli_request(a->socket, request, CLI_QUERY_TIMEOUT_S, &answer);
        if (r == CLI_OK)
                printf("%s: %s\n", about, json_get_string(answer, "text"));
        return r;
}

static bool test_alert(const struct arguments *a, const char *name)
{
        json_auto_t *answer = nullptr;

        printf("alert %s: ", name);
        fflush(stdout);
        if (cli_request(a->socket,
                        json_pack("{s:s, s:s, s:s}", "command", "test-alert", "about", name, "who",
                                  cli_user_name()),
                        CLI_COMMAND_TIMEOUT_S, &answer) != CLI_OK)
                return false;
        puts("delivered");
        return true;
}

enum cli_status command_test_alert(const struct command *command, const struct arguments *a)
{
        json_auto_t *answer = nullptr;
        enum cli_status r = cli_query(a->socket, "checks", &answer);

        if (r != CLI_OK)
                return r;
        const json_t *names =
                json_object_get(json_object_get(json_object_get(answer, "checks"), "alerts"), "names");
        if (a->count > 0)
                return test_alert(a, a->positional[0]) ? CLI_OK : CLI_FAILED;
        if (json_array_size(names) == 0)
                return cli_fail(names ? "the configuration has no alert section; see haven-alerts(7)"
                                      : "havend is too old for this command; run 'haven restart'");
        for (size_t i = 0; i < json_array_size(names); i++)
                if (!test_alert(a, json_string_value(json_array_get(names, i))))
                        r = CLI_FAILED;
        return r;
}

enum cli_status command_ack(const struct command *command, const struct arguments *a)
{
        return send_alert_command(a, command->name, a->positional[0], nullptr,
                                  a->count > 1 ? a->positional[1] : nullptr);
}

enum cli_status command_silence(const struct command *command, const struct arguments *a)
{
        bool reason = a->count > 2 && strchr(a->positional[a->count - 1], ' ');
        const char *text = reason ? a->positional[a->count - 1] : nullptr;
        enum cli_status r = CLI_OK;
        span duration;

        if (span_parse(a->positional[0], &duration) != 0 || duration.us <= 0)
                return command_usage_error(command, "'%s' is not a duration such as 90s, 20m or 2h",
                                           a->positional[0]);
        for (int i = 1; i < a->count - (reason ? 1 : 0) && r == CLI_OK; i++)
                r = send_alert_command(a, command->name, a->positional[i], a->positional[0], text);
        return r;
}
