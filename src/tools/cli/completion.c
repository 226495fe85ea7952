/* Shell completion for `haven`. The words that are offered come from the usage strings in the command table,
 * and from the running havend, which supplies names such as those of groups and nodes. */
#include "tools/cli/agents/agents.h"
#include "tools/cli/connection.h"

#include "base/json.h"
#include "base/parse.h"
#include "config/parser/argv.h"

#include <string.h>

static void print_completion_if_matching(const char *candidate, const char *start, FILE *to)
{
        if (text_starts_with(candidate, start))
                fprintf(to, "%s\n", candidate);
}

/* Prints the names of the cluster's groups or nodes as shell completions. `key` is "groups" or "nodes", and
 * selects the array in havend's status. */
static void print_group_or_node_completions(const char *socket, const char *key, const char *start, FILE *to)
{
        json_auto_t *answer = cli_request_quietly(socket, "status");
        const json_t *list = json_object_get(json_object_get(answer, "view"), key);

        for (size_t i = 0; i < json_array_size(list); i++)
                print_completion_if_matching(json_get_string(json_array_get(list, i), "name"), start, to);
}

/* Prints as shell completions the names of monitored services, which have the form WATCH, WATCH:SERVICE or
 * WATCH:SERVICE@HOST. There may be thousands, so only the WATCH names are offered until the user types a
 * colon. Hosts are offered as @HOST after the user types "@". */
static void print_watched_service_completions(const char *socket, const char *start, FILE *to)
{
        json_auto_t *answer = cli_request_quietly(socket, "checks"), *seen = json_object();
        const json_t *item;
        size_t i;

        json_array_foreach (json_object_get(json_object_get(answer, "checks"), "watched"), i, item) {
                const char *watch = json_get_string(item, "watch"),
                           *service = json_get_string(item, "service");
                char name[4][256] = {{0}};

                snprintf(name[0], sizeof(name[0]), "%s", watch);
                if (strchr(start, ':')) {
                        snprintf(name[1], sizeof(name[1]), "%s:%s", watch, service);
                        snprintf(name[2], sizeof(name[2]), "%s:%s@%s", watch, service,
                                 json_get_string(item, "host"));
                }
                if (start[0] == '@')
                        snprintf(name[3], sizeof(name[3]), "@%s", json_get_string(item, "host"));
                for (int k = 0; k < 4; k++) {
                        if (name[k][0] && !json_object_get(seen, name[k]))
                                print_completion_if_matching(name[k], start, to);
                        json_object_set_new(seen, name[k], json_true());
                }
        }
}

/* Prints the shell completions for `haven enable`: the monitored services and hosts whose alerts are
 * suppressed by `haven ack`, `haven silence` or `haven disable`. */
static void print_silenced_service_completions(const char *socket, const char *start, FILE *to)
{
        json_auto_t *answer = cli_request_quietly(socket, "checks");
        const json_t *list = json_object_get(json_object_get(answer, "checks"), "marks");

        for (size_t i = 0; i < json_array_size(list); i++)
                print_completion_if_matching(json_get_string(json_array_get(list, i), "about"), start, to);
}

static void print_real_server_completions(const char *socket, const char *start, FILE *to)
{
        json_auto_t *answer = cli_request_quietly(socket, "lvs"), *seen = json_object();
        const json_t *director, *service, *server;
        size_t i, k, n;

        json_array_foreach (json_object_get(json_object_get(answer, "lvs"), "directors"), i, director) {
                json_array_foreach (json_object_get(director, "services"), k, service) {
                        json_array_foreach (json_object_get(service, "servers"), n, server) {
                                const char *name = json_get_string(server, "address");

                                if (!json_object_get(seen, name))
                                        print_completion_if_matching(name, start, to);
                                json_object_set_new(seen, name, json_true());
                        }
                }
        }
}

/* Prints the possible completions of positional argument `n`, as derived from the command's usage string. For
 * example, "GROUP [NODE]" describes two arguments, "on|off" lists the choices for one argument, and "WHAT..."
 * applies to that argument and all later ones. */
static void print_argument_completions(const struct command *c, const char *socket, int n, const char *start,
                                       FILE *to)
{
        char usage[96];
        char *rest, *word;

        snprintf(usage, sizeof(usage), "%s", c->arguments);
        word = strtok_r(usage, " []", &rest);
        for (int i = 0; i < n && word && !strstr(word, "..."); i++)
                word = strtok_r(nullptr, " []", &rest);
        if (!word)
                return;
        if (strcmp(word, "GROUP") == 0) {
                print_group_or_node_completions(socket, "groups", start, to);
        } else if (strcmp(word, "GROUP|NODE") == 0) {
                print_group_or_node_completions(socket, "groups", start, to);
                print_group_or_node_completions(socket, "nodes", start, to);
        } else if (strcmp(word, "NODE") == 0) {
                print_group_or_node_completions(socket, "nodes", start, to);
        } else if (TEXT_IS_ONE_OF(word, "WHAT", "WHAT...")) {
                if (strcmp(c->name, "enable") == 0)
                        print_silenced_service_completions(socket, start, to);
                else
                        print_watched_service_completions(socket, start, to);
        } else if (strcmp(word, "SERVER") == 0) {
                print_real_server_completions(socket, start, to);
        } else if (strcmp(word, "AGENT|FILE") == 0) {
                char **installed = agents_list_installed();
                for (char **name = installed; *name; name++)
                        print_completion_if_matching(*name, start, to);
                argv_free(installed);
        } else if (strcmp(word, "COMMAND") == 0) {
                for (const struct command *k = cli_commands; k->name; k++)
                        print_completion_if_matching(k->name, start, to);
        } else if (word[0] >= 'a') {
                for (word = strtok_r(word, "|", &rest); word; word = strtok_r(nullptr, "|", &rest))
                        print_completion_if_matching(word, start, to);
        }
}

/* Completes the arguments of `haven maintenance` in the forms that begin with "group", "node" or "resource".
 * `word` holds the `n` words after the command name. Returns false if the words do not begin with one of
 * these keywords. */
static bool print_maintenance_completions(const char *socket, int n, char **word, const char *start, FILE *to)
{
        static const char *const objects[] = {"group", "node", "resource"};

        for (int i = 0; i < 3; i++) {
                if (n == 0)
                        print_completion_if_matching(objects[i], start, to);
                if (n == 0 || strcmp(word[0], objects[i]) != 0)
                        continue;
                if (n == 1)
                        print_group_or_node_completions(socket, i == 1 ? "nodes" : "groups", start, to);
                if (n == (i == 2 ? 3 : 2)) {
                        print_completion_if_matching("on", start, to);
                        print_completion_if_matching("off", start, to);
                }
                return true;
        }
        return false;
}

void cli_print_completions(const char *socket, int count, char **word, FILE *to)
{
        const char *start = count ? word[count - 1] : "";
        int n = 0;

        if (count < 2) {
                for (const struct command *c = cli_commands; c->name; c++)
                        print_completion_if_matching(c->name, start, to);
                return;
        }
        const struct command *c = command_find(word[0]);
        if (!c)
                return;
        if (start[0] == '-') {
                cli_print_option_completions(c, start, to);
                return;
        }
        for (int i = 1; i < count - 1; i++)
                n += word[i][0] != '-';
        if (strcmp(c->name, "maintenance") != 0 ||
            !print_maintenance_completions(socket, n, word + 1, start, to))
                print_argument_completions(c, socket, n, start, to);
}
