/* Warns about the data that a failover or move would lose (state.h). */
#include "tools/cli/check/state.h"

#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/problem/types.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "monitor/inspect/request.h"
#include "state/paths.h"
#include "tools/cli/connection.h"

#include <unistd.h>

#define INVENTORY_TIMEOUT span_s(30)

static bool is_about_state(const char *code)
{
        return problem_type_of(code)->effect == EFFECT_LOSES_DATA;
}

static void print_warning(const char *group, const char *cause, const char *remedy)
{
        fflush(stdout);
        text_print_sanitized(stderr, PATH_FORMAT("warning: group %s: %s", group, cause));
        fputs("\n  remedy: ", stderr);
        text_print_sanitized(stderr, remedy);
        fputc('\n', stderr);
}

void cli_warn_about_state(const struct view *v, const char *group)
{
        for (const struct problem *p = v->problem; p < v->problem + v->problem_count; p++)
                if (is_about_state(p->code) && strcmp(p->group, group) == 0)
                        print_warning(p->group, p->cause, p->remedy);
}

static json_t *list_groups(const struct config *c, int self)
{
        json_t *groups = json_array();

        for (const struct config_group *g = c->group; self >= 0 && g < c->group + c->group_count; g++) {
                if (g->everywhere || g->node_count < 2 || !memchr(g->node, self, g->node_count))
                        continue;
                json_auto_t *programs = json_array();
                for (size_t i = 0; i < g->resource_count; i++)
                        json_array_append_new(programs, inspect_request_program(&g->resource[i]));
                if (json_array_size(programs) > 0)
                        json_array_append_new(groups,
                                              json_pack("{s:s, s:O}", "name", g->name, "programs", programs));
        }
        return groups;
}

static bool append_output(void *stream, const char *bytes, size_t n)
{
        return fwrite(bytes, 1, n, stream) == n;
}

/* Returns the reply of haven-inspect, or NULL. */
static json_t *take_inventory(const json_t *request)
{
        auto_free char *text = json_dumps(request, JSON_COMPACT);
        auto_close int input = text ? memory_file_create("request", text, strlen(text)) : -1;
        auto_free char *output = nullptr;
        char program[PATH_SIZE];
        size_t size;

        if (input < 0 || path_find_program("haven-inspect", program) != 0)
                return nullptr;
        struct child_run run = {.argv = (char *[]){program, "--inventory", "-", nullptr},
                                .limit = INVENTORY_TIMEOUT,
                                .input = input,
                                .on_output = append_output,
                                .user = memory_stream_open(&output, &size)};
        bool succeeded = child_run(&run) == 0 && run.status == 0;
        fclose(run.user);
        return succeeded ? json_loads(output, 0, nullptr) : nullptr;
}

/* havend's problems concern the running configuration, to which the file might add the missing resource. */
static bool is_solved(const json_t *problem, json_t *replicated)
{
        const char *path = strchrnul(json_get_string(problem, "object"), '/'), *directory;
        json_t *unused;

        json_object_foreach (replicated, directory, unused) {
                if (path_is_within(path, directory) || path_is_within(directory, path))
                        return json_has_string(problem, "code", problem_state_not_replicated.code);
        }
        return false;
}

static void print_once(const struct config *c, const json_t *problem, json_t *printed)
{
        const char *code = json_get_string(problem, "code"), *object = json_get_string(problem, "object"),
                   *group = json_get_string(problem, "group"),
                   *key = PATH_FORMAT("%s %s %s", code, group, object);

        if (json_object_get(printed, key) || problem_is_accepted(c->accept, code, object))
                return;
        json_object_set_new(printed, key, json_true());
        if (is_about_state(code) && config_find_group(c, group) >= 0)
                print_warning(group, json_get_string(problem, "cause"), json_get_string(problem, "remedy"));
        else if (strcmp(object, "inspection state") == 0)
                fprintf(stderr, "warning: %s\n", json_get_string(problem, "cause"));
}

void cli_check_state(const struct config *c, const char *socket)
{
        char host[HOST_NAME_MAX + 1] = "";
        int self = gethostname(host, sizeof(host) - 1) == 0 ? config_find_node_by_hostname(c, host) : -1;
        json_auto_t *request = json_pack("{s:s, s:o}", "self", host, "groups", list_groups(c, self)),
                    *printed = json_object();

        if (json_array_size(json_object_get(request, "groups")) == 0)
                return;
        inspect_request_add_storage(request, c);
        json_auto_t *inventory = geteuid() == 0 ? take_inventory(request) : nullptr,
                    *answer = socket ? cli_request_quietly(socket, "status") : nullptr;
        const json_t *findings = json_object_get(inventory, "findings"),
                     *status = json_object_get(answer, "view"),
                     *problems = json_has_string(status, "cluster", c->cluster)
                                         ? json_object_get(status, "problems")
                                         : nullptr;
        if (!inventory && !problems)
                printf("the services were not searched for data that nothing replicates, because %s\n",
                       geteuid() == 0 ? "haven-inspect has failed" : "that requires root");
        for (size_t i = 0; i < json_array_size(findings); i++)
                print_once(c, json_array_get(findings, i), printed);
        for (size_t i = 0; i < json_array_size(problems); i++)
                if (!is_solved(json_array_get(problems, i), json_object_get(request, "replicated")))
                        print_once(c, json_array_get(problems, i), printed);
}
