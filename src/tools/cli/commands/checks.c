/* `haven checks`, which lists the health checks and their results, and the commands such as `haven ack` and
 * `haven silence` with which operators control alerts. */
#include "tools/cli/connection.h"

#include "api/view_json.h"
#include "api/view_text.h"
#include "base/duration.h"
#include "base/instant.h"
#include "base/json.h"
#include "base/text.h"

#include <assert.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Like printf(), but neutralizes terminal control characters, because the text comes from monitored servers
 * and from operators. */
__attribute__((format(printf, 1, 2))) static void print_sanitized(const char *format, ...)
{
        char part[1024];
        va_list args;

        va_start(args, format);
        vsnprintf(part, sizeof(part), format, args);
        va_end(args);
        text_trim_partial_utf8(part);
        text_print_sanitized(stdout, part);
}

static const char *format_json_duration(const json_t *object, const char *key,
                                        char text[static SPAN_TEXT_SIZE])
{
        int64_t us = json_integer_value(json_object_get(object, key));

        text[0] = '\0';
        return us < 0 ? text : duration_format(span_us(us), text);
}

static void print_node_check(const json_t *c)
{
        char age[SPAN_TEXT_SIZE];

        print_sanitized("node %s  %s  %s", json_get_string(c, "node"), json_get_string(c, "name"),
                        json_get_string(c, "state"));
        if (format_json_duration(c, "age_us", age)[0])
                print_sanitized(" for %s", age);
        print_sanitized("%s%s", json_get_string(c, "text")[0] ? ": " : "", json_get_string(c, "text"));
        putchar('\n');
}

static void print_watched_service(const json_t *w)
{
        char age[SPAN_TEXT_SIZE];

        print_sanitized("%s:%s@%s  %s", json_get_string(w, "watch"), json_get_string(w, "service"),
                        json_get_string(w, "host"), json_get_string(w, "state"));
        if (format_json_duration(w, "age_us", age)[0])
                print_sanitized(" for %s", age);
        if (json_get_string(w, "quiet")[0])
                print_sanitized(" (%s)", json_get_string(w, "quiet"));
        print_sanitized("%s%s", json_get_string(w, "text")[0] ? ": " : "", json_get_string(w, "text"));
        putchar('\n');
}

static void print_alert_suppression(const json_t *m)
{
        char left[SPAN_TEXT_SIZE];

        print_sanitized("%s  %s by %s", json_get_string(m, "about"), json_get_string(m, "kind"),
                        json_get_string(m, "who"));
        if (format_json_duration(m, "left_us", left)[0])
                print_sanitized(", expires in %s", left);
        print_sanitized("%s%s", json_get_string(m, "text")[0] ? ": " : "", json_get_string(m, "text"));
        putchar('\n');
}

static bool any_group_has_health_checks(const struct view *v)
{
        for (int i = 0; i < v->group_count; i++)
                if (v->group[i].check_count > 0)
                        return true;
        return false;
}

static enum cli_status print_all_checks(const json_t *view, const json_t *checks)
{
        const json_t *watched = json_object_get(checks, "watched"), *marks = json_object_get(checks, "marks");
        const json_t *own = json_object_get(checks, "own");
        struct view *v = calloc(1, sizeof(*v));
        const json_t *one;
        size_t i;

        assert(v);
        int error = view_from_json(view, v);
        if (!error &&
            (any_group_has_health_checks(v) || json_array_size(watched) + json_array_size(own) == 0))
                view_print_checks(v, cli_use_color(), stdout);
        free(v);
        if (error)
                return cli_fail(
                        "the response from havend contains no status; run 'haven version' to check whether "
                        "haven and havend are of different versions");
        json_array_foreach(own, i, one)
        {
                print_node_check(one);
        }
        json_array_foreach(watched, i, one)
        {
                print_watched_service(one);
        }
        if (json_array_size(marks) > 0)
                putchar('\n');
        json_array_foreach(marks, i, one)
        {
                print_alert_suppression(one);
        }
        return CLI_OK;
}

/* Implements `haven checks`. This takes two requests to havend: "status" returns the health checks of the
 * groups, and "checks" returns all others, such as those of the external hosts that `watch` sections
 * monitor. */
enum cli_status command_checks(const struct command *command, const struct arguments *a)
{
        json_t *status, *answer, *checks;
        enum cli_status r;

        if (a->given[OPTION_TRY])
                return command_try_check(a->value[OPTION_TRY], a->given[OPTION_JSON]);
        r = cli_request(a->socket, json_pack("{s:s}", "command", "status"), CLI_QUERY_TIMEOUT_S, &status);
        if (r != CLI_OK)
                return r;
        r = cli_request(a->socket, json_pack("{s:s}", "command", "checks"), CLI_QUERY_TIMEOUT_S, &answer);
        if (r != CLI_OK) {
                json_decref(status);
                return r;
        }
        checks = json_object_get(answer, "checks");
        if (a->given[OPTION_JSON]) {
                json_t *groups = json_object_get(json_object_get(status, "view"), "groups");
                if (groups)
                        json_object_set(checks, "groups", groups);
                json_dumpf(checks, stdout, JSON_INDENT(2));
                putchar('\n');
        } else {
                r = print_all_checks(json_object_get(status, "view"), checks);
        }
        json_decref(status);
        json_decref(answer);
        return r;
}

static enum cli_status send_alert_command(const struct arguments *a, const char *command, const char *about,
                                          const char *duration, const char *text)
{
        json_t *answer, *request = json_pack("{s:s, s:s, s:s*, s:s*}", "command", command, "about", about,
                                             "for", duration, "text", text);

        if (request)
                json_object_set_new(request, "who", json_string(cli_user_name()));
        enum cli_status r = cli_request(a->socket, request, CLI_QUERY_TIMEOUT_S, &answer);
        if (r != CLI_OK)
                return r;
        printf("%s: %s\n", about, json_get_string(answer, "text"));
        json_decref(answer);
        return CLI_OK;
}

enum cli_status command_ack(const struct command *command, const struct arguments *a)
{
        return send_alert_command(a, command->name, a->positional[0], NULL,
                                  a->count > 1 ? a->positional[1] : NULL);
}

enum cli_status command_silence(const struct command *command, const struct arguments *a)
{
        bool reason = a->count > 2 && strchr(a->positional[a->count - 1], ' ');
        const char *text = reason ? a->positional[a->count - 1] : NULL;
        enum cli_status r = CLI_OK;
        span duration;

        if (span_parse(a->positional[0], &duration) != 0 || duration.us <= 0)
                return command_usage_error(command, "'%s' is not a duration such as 90s, 20m or 2h",
                                           a->positional[0]);
        for (int i = 1; i < a->count - (reason ? 1 : 0) && r == CLI_OK; i++)
                r = send_alert_command(a, command->name, a->positional[i], a->positional[0], text);
        return r;
}
