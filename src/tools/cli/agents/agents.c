/* Finds, describes and runs OCF resource agents for `haven agents` and `haven check`. */
#include "tools/cli/agents/agents.h"

#include "api/view_json.h"
#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "config/output/secret.h"
#include "config/parser/argv.h"
#include "config/schema/schema.h"
#include "config/validate/validate.h"
#include "state/paths.h"

#include <dirent.h>
#include <limits.h>
#include <stdarg.h>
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
        auto_closedir DIR *dir = opendir(PATH_FORMAT("%s/resource.d/%s", agent_root_directory(), provider));
        struct stat st;

        for (const struct dirent *e; dir && (e = readdir(dir));) {
                if (e->d_name[0] == '.' || fstatat(dirfd(dir), e->d_name, &st, 0) == -1 ||
                    !S_ISREG(st.st_mode) || !(st.st_mode & S_IXUSR))
                        continue;
                *list = config_xreallocarray(*list, *count + 2, sizeof(**list));
                (*list)[(*count)++] = config_xasprintf("%s:%s", provider, e->d_name);
        }
}

char **agents_list_installed(void)
{
        char **list = config_xcalloc(1, sizeof(*list));
        size_t count = 0;

        auto_closedir DIR *dir = opendir(PATH_FORMAT("%s/resource.d", agent_root_directory()));
        for (const struct dirent *e; (e = directory_next(dir));)
                if (e->d_name[0] != '.')
                        add_provider_agents(&list, &count, e->d_name);
        list[count] = nullptr;
        qsort(list, count, sizeof(*list), compare_by_name);
        return list;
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
        json_t *meta = nullptr;

        int error = path_find_program("haven-agent", path);
        snprintf(root, sizeof(root), "OCF_ROOT=%s", agent_root_directory());
        struct child_run run = {.argv = (char *[]){path, "describe", (char *)agent, nullptr},
                                .env = (char *[]){root, nullptr},
                                .limit = HELPER_TIMEOUT,
                                .errors = true,
                                .output = config_xcalloc(METADATA_SIZE_MAX, 1),
                                .size = METADATA_SIZE_MAX};
        error = error ? error : child_run(&run);
        if (error)
                snprintf(why, AGENTS_ERROR_SIZE,
                         "cannot run haven-agent: %s; check that haven is installed completely",
                         strerror(-error));
        else if (run.status != 0)
                snprintf(why, AGENTS_ERROR_SIZE, "%.*s", (int)strcspn(run.output, "\n"), run.output);
        else if (!(meta = json_loads(run.output, 0, nullptr)))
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

        json_array_foreach (json_object_get(meta, "actions"), i, a) {
                json_int_t ms = json_get_integer(a, "timeout");
                if (json_has_string(a, "name", action) && ms > 0)
                        return span_ms(ms);
        }
        return otherwise;
}

int agents_run_action(const struct agent_call *c, char text[static AGENT_TEXT_SIZE])
{
        static char output[65536];
        char path[AGENT_PATH_SIZE];
        struct child_run run = {.argv = (char *[]){path, (char *)c->action, nullptr},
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
        argv_free((char **)run.env);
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
        json_auto_t *meta = agents_read_metadata(r->ocf.agent, why);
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

/* --- Checking parameters --- */

/* The part of `haven check` that validates `ocf` sections against the metadata of their agents, because agent
 * parameters are easy to get wrong. An agent that is missing on this machine is only a warning, because it
 * may be installed on the nodes that need it. */

#define PARAMETERS_MAX   256
#define TITLE_LENGTH_MAX 100 /* maximum length of a parameter's title when it is quoted in a message */

struct ocf_check_context {
        const struct config *config;
        const struct config_group *group; /* NULL if the resource is checked on its own */
        const struct config_resource *resource;
        const json_t *meta;
        bool valid;
};

__attribute__((format(printf, 3, 4))) static void print_diagnostic(const struct ocf_check_context *check,
                                                                   struct config_location where,
                                                                   const char *format, ...)
{
        char text[1024];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        text_trim_partial_utf8(text);
        config_print_error(stderr, check->config->file[where.file], where.line, text_sanitize(text));
}

/* Reports an unknown parameter, and suggests the most similar agent parameter or haven setting. */
static void report_unknown_parameter(struct ocf_check_context *check, struct config_location where,
                                     const char *name)
{
        const char *known[PARAMETERS_MAX + SECTION_SETTINGS_MAX];
        const struct config_resource *r = check->resource;
        const json_t *p;
        size_t i, count = 0;

        json_array_foreach (json_object_get(check->meta, "parameters"), i, p)
                if (count < PARAMETERS_MAX)
                        known[count++] = json_get_string(p, "name");
        count += schema_list_settings("ocf", &known[count]);
        const char *suggestion = config_suggest_spelling(name, known, count);
        const char *title =
                suggestion ? json_get_string(view_json_find(check->meta, "parameters", suggestion), "title")
                           : "";
        check->valid = false;
        if (suggestion)
                print_diagnostic(check, where, "ocf %s: %s has no parameter '%s': did you mean %s?%s%.*s%s",
                                 r->name, r->ocf.agent, name, suggestion, title[0] ? " (" : "",
                                 TITLE_LENGTH_MAX, title, title[0] ? ")" : "");
        else
                print_diagnostic(
                        check, where,
                        "ocf %s: %s has no parameter '%s'; run 'haven agents %s' to list its parameters",
                        r->name, r->ocf.agent, name, r->ocf.agent);
}

/* --- values --- */

static bool is_number(const char *text)
{
        text += *text == '-' || *text == '+';
        return *text && strspn(text, "0123456789") == strlen(text);
}

/* Returns true if `text` is a boolean value that the shell library of the OCF agents understands. The check
 * matters because that library silently treats any other value, including a typo, as "no". */
static bool is_boolean(const char *text)
{
        return TEXT_IS_ONE_OF_NOCASE(text, "yes", "true", "1", "on", "ja", "y", "no", "false", "0", "off",
                                     "nein", "n");
}

static bool is_allowed_choice(const json_t *parameter, const char *text)
{
        const json_t *choice;
        size_t i;

        json_array_foreach (json_object_get(parameter, "choices"), i, choice)
                if (strcmp(json_string_value(choice), text) == 0)
                        return true;
        return json_array_size(json_object_get(parameter, "choices")) == 0;
}

/* Returns true if the parameter's description mentions `value` in quotes. Such a value is accepted, because
 * some agents declare a parameter as boolean although its description lists further values. */
static bool is_documented_value(const json_t *parameter, const char *value)
{
        const char *description = json_get_string(parameter, "text");
        size_t n = strlen(value);

        for (const char *quote = description; (quote = strpbrk(quote, "\"'")); quote++)
                if (strncmp(quote + 1, value, n) == 0 && quote[n + 1] == *quote)
                        return true;
        return false;
}

/* Returns a description of the expected value if `text` is invalid, or NULL if it is valid. */
static const char *expected_type_if_invalid(const json_t *parameter, const char *text)
{
        const char *type = json_get_string(parameter, "type");

        if (strcmp(type, "integer") == 0 && !is_number(text))
                return "a number";
        if (strcmp(type, "boolean") == 0 && !is_boolean(text))
                return "yes or no";
        return is_allowed_choice(parameter, text) ? nullptr : "one of the allowed values";
}

static void check_parameter(struct ocf_check_context *check, const char *setting,
                            struct config_location where)
{
        const struct config_resource *r = check->resource;
        const char *value = strchr(setting, '=') + 1;
        char name[NAME_SIZE * 2];

        snprintf(name, sizeof(name), "%.*s", (int)(value - setting - 1), setting);
        const json_t *p = view_json_find(check->meta, "parameters", name);
        if (!p) {
                report_unknown_parameter(check, where, name);
                return;
        }
        /* Do not enforce the declared type if the agent's own default violates it. For example, some agents
         * declare a parameter as an integer but have a default that is not a number. */
        const char *own = json_get_string(p, "default"), *right = expected_type_if_invalid(p, value);
        if (!right || !value[0] || (own[0] && expected_type_if_invalid(p, own)) ||
            is_documented_value(p, value))
                return;
        check->valid = false;
        print_diagnostic(check, where,
                         "ocf %s: %s: '%s' is not %s; 'haven agents %s' describes this parameter", r->name,
                         name, secret_is_sensitive_name(name) ? REDACT_PLACEHOLDER : value, right,
                         r->ocf.agent);
}

static void check_required_parameters(struct ocf_check_context *check)
{
        const struct config_resource *r = check->resource;
        const json_t *p;
        size_t i;

        json_array_foreach (json_object_get(check->meta, "parameters"), i, p) {
                const char *name = json_get_string(p, "name");
                if (!json_get_bool(p, "required") || json_get_string(p, "default")[0] ||
                    config_pair_value(r->ocf.parameters, name))
                        continue;
                check->valid = false;
                print_diagnostic(
                        check, r->place,
                        "ocf %s: %s requires the parameter %s: %.*s; add the parameter to this ocf section",
                        r->name, r->ocf.agent, name, TITLE_LENGTH_MAX, json_get_string(p, "title"));
        }
}

/* Warns about a timeout that is shorter than the agent recommends. Such a timeout is valid, but may expire
 * when the machine is busy. */
static void warn_if_timeout_short(const struct ocf_check_context *check, const char *word, span own,
                                  const char *action)
{
        span minimum = agents_recommended_timeout(check->meta, action, SPAN_ZERO);
        char text[SPAN_TEXT_SIZE], needed[SPAN_TEXT_SIZE];

        if (own.us > 0 && own.us < minimum.us)
                print_diagnostic(
                        check, check->resource->place,
                        "ocf %s: %s = %s is shorter than the %s that the agent recommends, so a slow "
                        "operation might be treated as a failure; increase or remove the setting",
                        check->resource->name, word, span_format(own, text), span_format(minimum, needed));
}

/* --- resources that use the same agent --- */

static void warn_if_unique_values_collide(const struct ocf_check_context *check,
                                          const struct config_resource *other)
{
        const struct config_resource *r = check->resource;
        const json_t *p;
        size_t i;

        json_array_foreach (json_object_get(check->meta, "parameters"), i, p) {
                const char *name = json_get_string(p, "name"),
                           *own = config_pair_value(r->ocf.parameters, name),
                           *other_value = config_pair_value(other->ocf.parameters, name);
                if (own && other_value && json_get_bool(p, "unique") && strcmp(own, other_value) == 0)
                        print_diagnostic(
                                check, r->place,
                                "ocf %s: parameter %s has the same value as in ocf %s, but %s requires a unique value; change the value in one of the two sections",
                                r->name, name, other->name, r->ocf.agent);
        }
}

/* Warns if a parameter that the agent declares as unique has the same value in two resources that can run on
 * the same node. Without this warning, the conflict might go unnoticed until a failover brings the two
 * together. */
static void check_unique_parameters(const struct ocf_check_context *check)
{
        for (size_t g = 0; check->group && g < check->config->group_count; g++) {
                const struct config_group *group = &check->config->group[g];
                for (size_t i = 0; config_groups_share_node(check->group, group) && i < group->resource_count;
                     i++) {
                        const struct config_resource *r = &group->resource[i];
                        if (r == check->resource)
                                return; /* Report each pair only once, at the later resource. */
                        if (r->kind == RESOURCE_OCF && strcmp(r->ocf.agent, check->resource->ocf.agent) == 0)
                                warn_if_unique_values_collide(check, r);
                }
        }
}

/* --- checking a whole resource --- */

static void report_missing_agent(const struct ocf_check_context *check, const char *why)
{
        char **installed = agents_list_installed();
        const struct config_resource *r = check->resource;
        const char *suggestion = agents_find_similar(installed, r->ocf.agent);
        char path[AGENT_PATH_SIZE];

        if (suggestion && strcmp(suggestion, r->ocf.agent) != 0)
                print_diagnostic(check, r->place,
                                 "ocf %s: agent %s is not installed on this machine; did you mean %s?",
                                 r->name, r->ocf.agent, suggestion);
        else if (suggestion)
                print_diagnostic(check, r->place, "ocf %s: cannot read the metadata of agent %s: %s", r->name,
                                 r->ocf.agent, why);
        else
                print_diagnostic(
                        check, r->place,
                        "ocf %s: agent %s is not installed on this machine, so its parameters were not "
                        "checked; install the agent as %s, or correct the 'agent' setting",
                        r->name, r->ocf.agent, agent_path(r->ocf.agent, path));
        argv_free(installed);
}

static bool check_ocf_resource(const struct config *c, const struct config_group *group,
                               const struct config_resource *r)
{
        char why[AGENTS_ERROR_SIZE];
        json_auto_t *meta = agents_read_metadata(r->ocf.agent, why);
        struct ocf_check_context check = {
                .config = c, .group = group, .resource = r, .meta = meta, .valid = true};

        if (!meta) {
                report_missing_agent(&check, why);
                return true;
        }
        for (size_t i = 0; r->ocf.parameters && r->ocf.parameters[i]; i++)
                check_parameter(&check, r->ocf.parameters[i], r->ocf.parameter_place[i]);
        check_required_parameters(&check);
        warn_if_timeout_short(&check, "start-timeout", r->start_timeout, "start");
        warn_if_timeout_short(&check, "stop-timeout", r->stop_timeout, "stop");
        warn_if_timeout_short(&check, "monitor-timeout", r->status_timeout, "monitor");
        check_unique_parameters(&check);
        return check.valid;
}

bool agents_check_resource(const struct config *c, const struct config_resource *r)
{
        return check_ocf_resource(c, nullptr, r);
}

bool agents_check_all_resources(const struct config *c)
{
        bool good = true;

        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (c->group[g].resource[i].kind == RESOURCE_OCF)
                                good &= check_ocf_resource(c, &c->group[g], &c->group[g].resource[i]);
        return good;
}
