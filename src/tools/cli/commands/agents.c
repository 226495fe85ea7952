/* `haven agents`: lists, describes and tests the installed OCF agents. */
#include "tools/cli/agents/agents.h"

#include "api/print.h"
#include "base/duration.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/output/secret.h"
#include "config/parser/argv.h"
#include "config/resource/ocf.h"
#include "tools/cli/connection.h"
#include "tools/cli/json_result.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

/* --- Testing an agent --- */

/* `haven agents --try`: tests an OCF agent on this machine before a cluster relies on it. The resource is
 * started twice and stopped twice, and monitored in between. The stop action matters most: if it fails in a
 * cluster, the group is blocked instead of failing over. */

/* action timeout if neither the configuration nor the agent gives one */
#define DEFAULT_ACTION_TIMEOUT span_s(60)

struct agent_test {
        const struct config_resource *resource;
        const json_t *meta;
        const char *node;
};

static const struct test_step {
        const char *action;
        int expected;
        const char *rule;
} test_steps[] = {
        {"monitor", AGENT_NOT_RUNNING, "must report that the resource is not running yet"},
        {"start", AGENT_SUCCESS, "must start the resource"},
        {"monitor", AGENT_SUCCESS, "must report that the resource is running"},
        {"start", AGENT_SUCCESS, "must succeed again although the resource is already running"},
        {"monitor", AGENT_SUCCESS, "must report that the resource is still running"},
        {"stop", AGENT_SUCCESS, "must stop the resource"},
        {"monitor", AGENT_NOT_RUNNING, "must report that the resource is no longer running"},
        {"stop", AGENT_SUCCESS, "must succeed again although the resource is already stopped"},
};

static span get_action_timeout(const struct agent_test *t, const char *action)
{
        const struct config_resource *r = t->resource;
        span own = strcmp(action, "start") == 0  ? r->start_timeout
                   : strcmp(action, "stop") == 0 ? r->stop_timeout
                                                 : r->status_timeout;

        return own.us > 0 ? own : agents_recommended_timeout(t->meta, action, DEFAULT_ACTION_TIMEOUT);
}

static int run_agent_action(const struct agent_test *t, const char *action, char text[static AGENT_TEXT_SIZE])
{
        const struct agent_call c = {.resource = t->resource,
                                     .action = action,
                                     .timeout = get_action_timeout(t, action),
                                     .node = t->node};

        return agents_run_action(&c, text);
}

static bool is_expected_exit_code(const struct test_step *s, int code)
{
        bool runs = code == AGENT_PROMOTED || code == AGENT_DEGRADED || code == AGENT_DEGRADED_PROMOTED;

        return code == s->expected ||
               (strcmp(s->action, "monitor") == 0 && s->expected == AGENT_SUCCESS && runs);
}

static enum cli_status run_test_steps(struct agent_test *t)
{
        char text[AGENT_TEXT_SIZE], took[DURATION_TEXT_SIZE];

        for (size_t i = 0; i < ARRAY_SIZE(test_steps); i++) {
                instant begin = instant_now();
                int code = run_agent_action(t, test_steps[i].action, text);
                span time = span_between(begin, instant_now());
                bool good = is_expected_exit_code(&test_steps[i], code);
                printf("%-4s  %-7s  %6s  %s%s%s\n", good ? "ok" : "BAD", test_steps[i].action,
                       duration_format(time, took), test_steps[i].rule,
                       good ? "" : ": FAILED: ", good ? "" : text);
                fflush(stdout);
                if (good)
                        continue;
                if (i == 0 && code == AGENT_SUCCESS)
                        return cli_fail(
                                "the resource is already running on this machine, so it was not tested; "
                                "stop it first");
                if (i > 0 && run_agent_action(t, "stop", text) != AGENT_SUCCESS)
                        return cli_fail(
                                "cannot stop the resource after the failed test: %s. The resource might still be running on this machine; stop it manually",
                                text);
                return cli_fail(
                        "agent %s failed the test and is not safe to use in a cluster; the output above shows the action that failed. The resource is not running now",
                        t->resource->ocf.agent);
        }
        printf("agent %s passed all tests for %s on this machine\n", t->resource->ocf.agent,
               t->resource->name);
        return CLI_OK;
}

/* --- preconditions of the test --- */

/* Returns the name of a group in the status that contains the resource and is not stopped, or NULL. */
static const char *find_group_using_resource(const json_t *status, const char *name)
{
        const json_t *group, *resource;
        size_t g, i;

        json_array_foreach (json_object_get(json_object_get(status, "view"), "groups"), g, group) {
                json_array_foreach (json_object_get(group, "resources"), i, resource) {
                        if (json_has_string(resource, "kind", "ocf") &&
                            json_has_string(resource, "name", name) &&
                            !json_has_string(group, "state", "stopped"))
                                return json_get_string(group, "name");
                }
        }
        return nullptr;
}

/* Returns true if the test may proceed. If the resource manages data, asks the user for confirmation first,
 * because this machine cannot tell whether another machine is using the same disk. */
static bool confirm_test(const struct arguments *a, const struct config_resource *r)
{
        char answer[16];

        if (!config_ocf_has_exclusive_data(r) || a->given[OPTION_YES])
                return true;
        if (!isatty(STDIN_FILENO)) {
                cli_fail("agent %s manages data that another machine might be using; make sure that no other "
                         "machine uses the data, then add --yes",
                         r->ocf.agent);
                return false;
        }
        cli_print_prompt(stdout,
                         "This test starts %s on this machine. If another machine is using the data of this "
                         "resource, the data will be corrupted.\n"
                         "Type yes to continue: ",
                         r->ocf.agent);
        return fgets(answer, sizeof(answer), stdin) && strcmp(answer, "yes\n") == 0;
}

static enum cli_status test_resource(const struct arguments *a, const struct config_resource *r)
{
        char why[AGENTS_ERROR_SIZE], host[HOST_NAME_MAX + 1] = "";
        json_auto_t *status = cli_request_quietly(a->socket, "status");
        const char *group = find_group_using_resource(status, r->name);

        if (group)
                return cli_fail("the resource is in use in group %s; run 'haven stop --wait %s' first", group,
                                group);
        if (geteuid() != 0)
                return cli_fail("only root can test an agent; try again with sudo");
        if (!confirm_test(a, r))
                return CLI_FAILED;
        gethostname(host, sizeof(host) - 1);
        agent_create_temp_directory();
        json_auto_t *meta = agents_read_metadata(r->ocf.agent, why);
        if (!meta)
                return cli_fail("%s", why);
        cli_result_mark_changed();
        return run_test_steps(&(struct agent_test){.resource = r, .meta = meta, .node = host});
}

/* Starts and stops a resource on this machine, to test whether its agent follows the OCF rules. `what` is
 * either a whole section, "ocf NAME { ... }", or the NAME of a section in the configuration file `path`. A
 * NULL `path` selects the machine's own configuration. */
static enum cli_status agents_test_resource(const struct arguments *a, const char *what, const char *path)
{
        bool is_section = strchr(what, '{') != nullptr;

        if (is_section && !text_starts_with(what + strspn(what, " \t\r\n"), "ocf"))
                return cli_fail("'%s' is not an ocf section; write 'ocf NAME { agent = PROVIDER:TYPE }'",
                                what);
        auto_config struct config *c =
                is_section ? cli_parse_trial_group("", what) : cli_load_config_file(path);
        const struct config_resource *found = nullptr;

        if (!c)
                return CLI_FAILED;
        secret_register_for_redaction(c);
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count && !found; i++) {
                        const struct config_resource *r = &c->group[g].resource[i];
                        if (r->kind == RESOURCE_OCF && (is_section || strcmp(r->name, what) == 0))
                                found = r;
                }
        if (found)
                return agents_check_resource(c, found) ? test_resource(a, found) : CLI_FAILED;
        return cli_fail(
                "ocf %s not found in %s; give the name of an ocf section of the configuration, or a whole section such as 'ocf NAME { agent = PROVIDER:TYPE }'",
                is_section ? "section" : what, is_section ? "--try" : c->path);
}

/* --- Listing and describing agents --- */

#define WRAP_WIDTH 96

/* Prints one paragraph, wrapped to WRAP_WIDTH, because an agent's description has the line breaks and
 * indentation of its source code. Returns the start of the next paragraph. */
static const char *print_paragraph(const char *text, int indent)
{
        int column = 0;

        while (*text && strncmp(text, "\n\n", 2) != 0) {
                text += strspn(text, " \t\r\n");
                int n = (int)strcspn(text, " \t\r\n");
                char word[256];
                if (n == 0)
                        break;
                snprintf(word, sizeof(word), "%.*s", n, text);
                text_sanitize(word);
                if (column > 0 && column + n + 1 > WRAP_WIDTH - indent)
                        column = 0 * putchar('\n');
                printf("%*s%s", column ? 1 : indent, "", word);
                column += n + 1;
                text += n;
                /* A line that contains only whitespace also separates paragraphs. */
                const char *next = text + strspn(text, " \t\r");
                if (*next == '\n' && next[1 + strspn(next + 1, " \t\r")] == '\n')
                        break;
        }
        if (column > 0)
                putchar('\n');
        return text + strspn(text, " \t\r\n");
}

static void print_wrapped_text(const char *text, int indent)
{
        while (*text) {
                text = print_paragraph(text, indent);
                if (*text)
                        putchar('\n');
        }
}

static void print_parameter(const json_t *p)
{
        const char *own = json_get_string(p, "default"), *text = json_get_string(p, "text");
        const json_t *choice;
        size_t i;

        printf("\n  ");
        text_print_sanitized(stdout, json_get_string(p, "name"));
        if (json_get_bool(p, "required"))
                printf(" (required)");
        if (json_get_bool(p, "reloadable"))
                printf(" (reloadable)");
        if (own[0])
                print_text(stdout, " = %s", own);
        json_array_foreach (json_object_get(p, "choices"), i, choice) {
                print_text(stdout, "%s%s", i ? "|" : "  ", json_string_value(choice));
        }
        putchar('\n');
        print_wrapped_text(text[0] ? text : json_get_string(p, "title"), 6);
}

static void print_recommended_timeouts(const json_t *meta)
{
        const char *before = "\nRecommended timeouts: ";
        const json_t *action;
        char text[SPAN_TEXT_SIZE];
        size_t i;

        json_array_foreach (json_object_get(meta, "actions"), i, action) {
                const char *name = json_get_string(action, "name");
                json_int_t interval = json_get_integer(action, "interval");
                if (!TEXT_IS_ONE_OF(name, "start", "stop", "monitor"))
                        continue;
                printf("%s%s %s", before, name,
                       span_format(span_ms(json_get_integer(action, "timeout")), text));
                if (interval > 0)
                        printf(" every %s", span_format(span_ms(interval), text));
                before = ", ";
        }
        putchar('\n');
}

/* Prints a minimal `ocf` section as a starting point for the user. */
static void print_example_section(const char *agent, const json_t *meta)
{
        const json_t *p;
        size_t i;

        printf("\nExample for a group section:\n\n"
               "  ocf NAME {\n"
               "      agent = %s\n",
               agent);
        json_array_foreach (json_object_get(meta, "parameters"), i, p) {
                if (!json_get_bool(p, "required"))
                        continue;
                print_line(stdout, 0, "      %s = ...", json_get_string(p, "name"));
        }
        printf("  }\n");
}

static enum cli_status report_missing_agent(const char *agent, char *why)
{
        char **installed = agents_list_installed();
        const char *suggestion = agents_find_similar(installed, agent);

        if (suggestion && strcmp(suggestion, agent) != 0)
                cli_fail("agent %s is not installed on this machine; did you mean %s?", agent, suggestion);
        else
                cli_fail("%s", text_sanitize(why));
        argv_free(installed);
        return CLI_FAILED;
}

static enum cli_status describe_agent(const char *agent, bool as_json)
{
        char why[AGENTS_ERROR_SIZE];
        json_auto_t *meta = agents_read_metadata(agent, why);

        if (!meta)
                return report_missing_agent(agent, why);
        if (as_json) {
                cli_print_json(meta, JSON_INDENT(2));
        } else {
                print_text(stdout, "%s: %s", agent, json_get_string(meta, "title"));
                printf("\n\n");
                print_wrapped_text(json_get_string(meta, "text"), 2);
                printf("\nParameters:\n");
                const json_t *p;
                size_t i;
                json_array_foreach (json_object_get(meta, "parameters"), i, p) {
                        print_parameter(p);
                }
                print_recommended_timeouts(meta);
                print_example_section(agent, meta);
        }
        return CLI_OK;
}

static enum cli_status list_agents(bool as_json)
{
        char **installed = agents_list_installed();
        enum cli_status status = CLI_OK;
        json_auto_t *all = json_array();

        for (char **name = installed; *name; name++) {
                json_array_append_new(all, json_string(*name));
                if (!as_json)
                        puts(*name);
        }
        if (as_json) {
                cli_print_json(all, JSON_INDENT(2));
        } else if (!installed[0]) {
                status = cli_fail("no agents found in %s/resource.d; install the package resource-agents",
                                  agent_root_directory());
        }
        argv_free(installed);
        return status;
}

enum cli_status command_agents(const struct command *command, const struct arguments *a)
{
        const char *word = a->count ? a->positional[0] : nullptr;

        if (a->given[OPTION_TRY] && a->given[OPTION_JSON] && !cli_result_begin())
                return CLI_FAILED;
        if (a->given[OPTION_TRY])
                return agents_test_resource(a, a->value[OPTION_TRY], word);
        if (!word)
                return list_agents(a->given[OPTION_JSON]);
        /* Accept the prefix that Pacemaker's tools use. */
        word = text_starts_with(word, "ocf:") ? word + 4 : word;
        if (strchr(word, ':'))
                return describe_agent(word, a->given[OPTION_JSON]);
        /* Default to the OCF provider "heartbeat", which supplies most agents. */
        char agent[128];
        snprintf(agent, sizeof(agent), "heartbeat:%s", word);
        return describe_agent(agent, a->given[OPTION_JSON]);
}
