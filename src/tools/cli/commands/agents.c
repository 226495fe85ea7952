/* `haven agents`: lists the installed OCF agents, or describes one of them. The option --try is implemented
 * in agents/conformance_test.c. */
#include "tools/cli/agents/agents.h"

#include "api/print.h"
#include "base/json.h"
#include "base/text.h"
#include "tools/cli/json_result.h"

#include <string.h>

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
        if (json_is_true(json_object_get(p, "required")))
                printf(" (required)");
        if (json_is_true(json_object_get(p, "reloadable")))
                printf(" (reloadable)");
        if (own[0])
                print_text(stdout, " = %s", own);
        json_array_foreach(json_object_get(p, "choices"), i, choice)
        {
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

        json_array_foreach(json_object_get(meta, "actions"), i, action)
        {
                const char *name = json_get_string(action, "name");
                json_int_t interval = json_integer_value(json_object_get(action, "interval"));
                if (strcmp(name, "start") != 0 && strcmp(name, "stop") != 0 && strcmp(name, "monitor") != 0)
                        continue;
                printf("%s%s %s", before, name,
                       span_format(span_ms(json_integer_value(json_object_get(action, "timeout"))), text));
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
        json_array_foreach(json_object_get(meta, "parameters"), i, p)
        {
                if (!json_is_true(json_object_get(p, "required")))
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
        agents_free_list(installed);
        return CLI_FAILED;
}

static enum cli_status describe_agent(const char *agent, bool as_json)
{
        char why[AGENTS_ERROR_SIZE];
        json_t *meta = agents_read_metadata(agent, why);

        if (!meta)
                return report_missing_agent(agent, why);
        if (as_json) {
                json_dumpf(meta, stdout, JSON_INDENT(2));
                putchar('\n');
        } else {
                print_text(stdout, "%s: %s", agent, json_get_string(meta, "title"));
                printf("\n\n");
                print_wrapped_text(json_get_string(meta, "text"), 2);
                printf("\nParameters:\n");
                const json_t *p;
                size_t i;
                json_array_foreach(json_object_get(meta, "parameters"), i, p)
                {
                        print_parameter(p);
                }
                print_recommended_timeouts(meta);
                print_example_section(agent, meta);
        }
        json_decref(meta);
        return CLI_OK;
}

static enum cli_status list_agents(bool as_json)
{
        char **installed = agents_list_installed();
        enum cli_status status = CLI_OK;
        json_t *all = json_array();

        for (char **name = installed; *name; name++) {
                json_array_append_new(all, json_string(*name));
                if (!as_json)
                        puts(*name);
        }
        if (as_json) {
                json_dumpf(all, stdout, JSON_INDENT(2));
                putchar('\n');
        } else if (!installed[0]) {
                status = cli_fail("no agents found in %s/resource.d; install the package resource-agents",
                                  agent_root_directory());
        }
        json_decref(all);
        agents_free_list(installed);
        return status;
}

enum cli_status command_agents(const struct command *command, const struct arguments *a)
{
        const char *word = a->count ? a->positional[0] : NULL;

        if (a->given[OPTION_TRY] && a->given[OPTION_JSON] && !cli_result_begin())
                return CLI_FAILED;
        if (a->given[OPTION_TRY])
                return agents_test_resource(a, a->value[OPTION_TRY], word);
        if (!word)
                return list_agents(a->given[OPTION_JSON]);
        /* Accept the prefix that Pacemaker's tools use. */
        word = strncmp(word, "ocf:", 4) == 0 ? word + 4 : word;
        if (strchr(word, ':'))
                return describe_agent(word, a->given[OPTION_JSON]);
        /* Default to the OCF provider "heartbeat", which supplies most agents. */
        char agent[128];
        snprintf(agent, sizeof(agent), "heartbeat:%s", word);
        return describe_agent(agent, a->given[OPTION_JSON]);
}
