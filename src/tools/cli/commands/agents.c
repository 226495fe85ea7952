/* `haven agents`: lists the installed OCF agents, or describes one of them. The option --try is implemented
 * in agents/conformance_test.c. */
#include "tools/cli/agents/agents.h"

#include "base/json.h"
#include "base/text.h"
#include "tools/cli/json_result.h"

#include <string.h>

#define WIDTH 96

/* Prints one paragraph, wrapped to WIDTH, because an agent's description has the line breaks and indentation
 * of its source code. Returns the start of the next paragraph. */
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
                text_clean(word);
                if (column > 0 && column + n + 1 > WIDTH - indent)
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

static void print_text(const char *text, int indent)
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
        text_print(stdout, json_get_string(p, "name"));
        if (json_is_true(json_object_get(p, "required")))
                printf(" (required)");
        if (json_is_true(json_object_get(p, "reloadable")))
                printf(" (reloadable)");
        if (own[0]) {
                printf(" = ");
                text_print(stdout, own);
        }
        json_array_foreach(json_object_get(p, "choices"), i, choice)
        {
                printf("%s", i ? "|" : "  ");
                text_print(stdout, json_string_value(choice));
        }
        putchar('\n');
        print_text(text[0] ? text : json_get_string(p, "title"), 6);
}

static void print_times(const json_t *meta)
{
        const char *before = "\nRecommended timeouts: ";
        const json_t *action;
        char text[SPAN_TEXT];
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
static void print_example(const char *agent, const json_t *meta)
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
                printf("      ");
                text_print(stdout, json_get_string(p, "name"));
                printf(" = ...\n");
        }
        printf("  }\n");
}

static enum cli_status say_missing(const char *agent, char *why)
{
        char **installed = agents_installed();
        const char *meant = agents_meant(installed, agent);

        if (meant && strcmp(meant, agent) != 0)
                cli_fail("agent %s is not installed on this machine; did you mean %s?", agent, meant);
        else
                cli_fail("%s", text_clean(why));
        agents_free(installed);
        return CLI_NOT_DONE;
}

static enum cli_status explain(const char *agent, bool as_json)
{
        char why[AGENTS_WHY];
        json_t *meta = agents_describe(agent, why);

        if (!meta)
                return say_missing(agent, why);
        if (as_json) {
                json_dumpf(meta, stdout, JSON_INDENT(2));
                putchar('\n');
        } else {
                printf("%s: ", agent);
                text_print(stdout, json_get_string(meta, "title"));
                printf("\n\n");
                print_text(json_get_string(meta, "text"), 2);
                printf("\nParameters:\n");
                const json_t *p;
                size_t i;
                json_array_foreach(json_object_get(meta, "parameters"), i, p)
                {
                        print_parameter(p);
                }
                print_times(meta);
                print_example(agent, meta);
        }
        json_decref(meta);
        return CLI_DONE;
}

static enum cli_status list(bool as_json)
{
        char **installed = agents_installed();
        enum cli_status status = CLI_DONE;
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
                                  agent_root());
        }
        json_decref(all);
        agents_free(installed);
        return status;
}

enum cli_status command_agents(const struct command *command, const struct arguments *a)
{
        const char *word = a->count ? a->word[0] : NULL;

        if (a->given[OPTION_TRY] && a->given[OPTION_JSON] && !result_begin())
                return CLI_NOT_DONE;
        if (a->given[OPTION_TRY])
                return agents_try(a, a->value[OPTION_TRY], word);
        if (!word)
                return list(a->given[OPTION_JSON]);
        /* Accept the prefix that Pacemaker's tools use. */
        word = strncmp(word, "ocf:", 4) == 0 ? word + 4 : word;
        if (strchr(word, ':'))
                return explain(word, a->given[OPTION_JSON]);
        /* Default to the provider "heartbeat", which supplies most agents. */
        char agent[128];
        snprintf(agent, sizeof(agent), "heartbeat:%s", word);
        return explain(agent, a->given[OPTION_JSON]);
}
