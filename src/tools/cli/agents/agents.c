/* Finds, describes and runs OCF resource agents for `haven agents` and `haven check`. */
#include "tools/cli/agents/agents.h"

#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/path.h"
#include "base/text.h"
#include "config/output/secret.h"
#include "config/schema/schema.h"
#include "state/paths.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define METADATA_SIZE_MAX (1 << 20)
/* timeout for the helper haven-agent, which runs the OCF agent with a shorter timeout of its own */
#define HELPER_TIMEOUT span_s(60)

static int compare_by_name(const void *a, const void *b)
{
        return strcasecmp(*(char *const *)a, *(char *const *)b);
}

/* Appends the executables in the directory of an OCF provider, such as "heartbeat", to the list. Other files
 * are skipped, because some packages install a library next to their agents. */
static void add_provider_agents(char ***list, size_t *count, const char *provider)
{
        struct dirent *e;
        struct stat st;

        DIR *dir = opendir(PATH_FORMAT("%s/resource.d/%s", agent_root_directory(), provider));
        while (dir && (e = readdir(dir))) {
                if (e->d_name[0] == '.' || fstatat(dirfd(dir), e->d_name, &st, 0) == -1 ||
                    !S_ISREG(st.st_mode) || !(st.st_mode & S_IXUSR))
                        continue;
                *list = realloc(*list, (*count + 2) * sizeof(**list));
                if (!*list || asprintf(&(*list)[(*count)++], "%s:%s", provider, e->d_name) == -1)
                        abort();
        }
        if (dir)
                closedir(dir);
}

char **agents_list_installed(void)
{
        char **list = calloc(1, sizeof(*list));
        size_t count = 0;

        auto_closedir DIR *dir = opendir(PATH_FORMAT("%s/resource.d", agent_root_directory()));
        for (const struct dirent *e; (e = directory_next(dir));)
                if (e->d_name[0] != '.')
                        add_provider_agents(&list, &count, e->d_name);
        if (!list)
                abort();
        list[count] = NULL;
        qsort(list, count, sizeof(*list), compare_by_name);
        return list;
}

void agents_free_list(char **list)
{
        for (char **l = list; *l; l++)
                free(*l);
        free(list);
}

const char *agents_find_similar(char *const *list, const char *agent)
{
        size_t count = 0;

        while (list[count])
                count++;
        return config_suggest_spelling(agent, (const char *const *)list, count);
}

json_t *agents_read_metadata(const char *agent, char why[static AGENTS_ERROR_SIZE])
{
        char path[PATH_SIZE], root[PATH_SIZE + 16];
        json_t *meta = NULL;

        int error = path_find_program("haven-agent", path);
        snprintf(root, sizeof(root), "OCF_ROOT=%s", agent_root_directory());
        struct child_run run = {.argv = (char *[]){path, "describe", (char *)agent, NULL},
                                .env = (char *[]){root, NULL},
                                .limit = HELPER_TIMEOUT,
                                .errors = true,
                                .output = malloc(METADATA_SIZE_MAX),
                                .size = METADATA_SIZE_MAX};
        if (!run.output)
                abort();
        error = error ? error : child_run(&run);
        if (error)
                snprintf(why, AGENTS_ERROR_SIZE,
                         "cannot run haven-agent: %s; check that haven is installed completely",
                         strerror(-error));
        else if (run.status != 0)
                snprintf(why, AGENTS_ERROR_SIZE, "%.*s", (int)strcspn(run.output, "\n"), run.output);
        else if (!(meta = json_loads(run.output, 0, NULL)))
                snprintf(
                        why, AGENTS_ERROR_SIZE,
                        "haven-agent returned invalid JSON; check that haven and haven-agent are of the same release");
        free(run.output);
        return meta;
}

span agents_recommended_timeout(const json_t *meta, const char *action, span otherwise)
{
        const json_t *a;
        size_t i;

        json_array_foreach(json_object_get(meta, "actions"), i, a)
        {
                const char *name = json_string_value(json_object_get(a, "name"));
                json_int_t ms = json_integer_value(json_object_get(a, "timeout"));
                if (name && strcmp(name, action) == 0 && ms > 0)
                        return span_ms(ms);
        }
        return otherwise;
}

int agents_run_action(const struct agent_call *c, char text[static AGENT_TEXT_SIZE])
{
        static char output[65536];
        char path[AGENT_PATH_SIZE];
        struct child_run run = {.argv = (char *[]){path, (char *)c->action, NULL},
                                .env = agent_build_environment(c),
                                .limit = c->timeout,
                                .errors = true,
                                .output = output,
                                .size = sizeof(output)};
        char message[64];

        if (!run.env)
                abort();
        agent_path(c->resource->ocf.agent, path);
        int error = child_run(&run);
        for (char *const *e = run.env; *e; e++)
                free(*e);
        free((void *)run.env);
        if (error) {
                snprintf(text, AGENT_TEXT_SIZE, "cannot run the agent: %s", strerror(-error));
                return -1;
        }
        bool exited = run.status != -1 && WIFEXITED(run.status);
        if (run.status == -1)
                snprintf(message, sizeof(message), "timed out");
        else
                snprintf(message, sizeof(message), "status %d",
                         exited ? WEXITSTATUS(run.status) : 128 + WTERMSIG(run.status));
        agent_describe_result(run.status, output, message, text);
        return exited ? WEXITSTATUS(run.status) : -1;
}

/* --- The action validate-all --- */

/* `haven check --validate-agents`: asks each OCF agent whether its parameters are usable on this machine. */

#define VALIDATE_ACTION "validate-all"
#define DEFAULT_TIMEOUT span_s(60) /* used if the agent recommends no timeout */
/* the value of OCF_CHECK_LEVEL at which an agent also checks the host, not only the parameters */
#define OCF_CHECK_LEVEL_HOST 10

static void print_validation_result(const struct config *c, const struct config_resource *r,
                                    const char *conclusion, const char *detail)
{
        char text[2 * AGENT_TEXT_SIZE];

        text_format(text, sizeof(text), "ocf %s: %s%s", r->name, conclusion, detail);
        config_print_error(stderr, c->file[r->place.file], r->place.line, text_sanitize(text));
}

static bool may_have_dependencies(const struct config_group *g, const struct config_resource *r)
{
        return r != g->resource || (g->after && g->after[0]) || (g->with && g->with[0]);
}

static bool validate_resource(const struct config *c, const struct config_group *g,
                              const struct config_resource *r, const char *node)
{
        char why[AGENTS_ERROR_SIZE], text[AGENT_TEXT_SIZE];
        struct config_resource resource = *r;

        if (r->ocf.promotable) {
                print_validation_result(
                        c, r,
                        "not validated, because the agent of a promotable resource can run only under havend",
                        "");
                return true;
        }
        json_t *meta = agents_read_metadata(r->ocf.agent, why);
        if (!meta) {
                print_validation_result(c, r, "cannot validate the parameters: ", why);
                return false;
        }
        resource.ocf.check_level = OCF_CHECK_LEVEL_HOST;
        int code = agents_run_action(&(struct agent_call){.resource = &resource,
                                                          .action = VALIDATE_ACTION,
                                                          .timeout = agents_recommended_timeout(
                                                                  meta, VALIDATE_ACTION, DEFAULT_TIMEOUT),
                                                          .node = node},
                                     text);
        json_decref(meta);
        if (code == AGENT_SUCCESS) {
                printf("ocf %s: agent %s accepts the parameters on this machine\n", r->name, r->ocf.agent);
                return true;
        }
        if (code == AGENT_NOT_IMPLEMENTED) {
                print_validation_result(
                        c, r,
                        "not validated, because the agent does not implement the action " VALIDATE_ACTION,
                        "");
                return true;
        }
        print_validation_result(c, r, "the agent's action " VALIDATE_ACTION " failed: ", text);
        if (may_have_dependencies(g, r))
                print_validation_result(
                        c, r,
                        "if the agent needs a resource that starts earlier, such as a file system, validate it on the node that runs group ",
                        g->name);
        return false;
}

bool agents_run_validate_all(const struct config *c, int self)
{
        char host[HOST_NAME_MAX + 1] = "";
        bool good = true;

        gethostname(host, sizeof(host) - 1);
        if (self < 0)
                self = config_find_node_by_hostname(c, host);
        secret_register_for_redaction(c);
        agent_create_temp_directory();
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++) {
                if (self >= 0 && !memchr(g->node, self, g->node_count))
                        continue;
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_OCF)
                                good &= validate_resource(c, g, r, self >= 0 ? c->node[self].name : host);
        }
        return good;
}
