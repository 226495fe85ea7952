/* The part of `haven check` that validates `ocf` sections against the metadata of their agents, because agent
 * parameters are easy to get wrong. An agent that is missing on this machine is only a warning, because it
 * may be installed on the nodes that need it. */
#include "tools/cli/agents/agents.h"

#include "base/json.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/output/secret.h"
#include "config/validate/validate.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#define PARAMETERS_MAX   256
#define TITLE_LENGTH_MAX 100 /* maximum length of a parameter's title when it is quoted in a message */

struct ocf_check_context {
        const struct config *config;
        const struct config_group *group; /* NULL if the resource is checked on its own */
        const struct config_resource *resource;
        const json_t *meta;
        bool valid;
};

static void print_diagnostic(const struct ocf_check_context *check, struct config_location where,
                             const char *format, ...) __attribute__((format(printf, 3, 4)));

static void print_diagnostic(const struct ocf_check_context *check, struct config_location where,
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

static const json_t *find_parameter(const json_t *meta, const char *name)
{
        const json_t *p;
        size_t i;

        json_array_foreach(json_object_get(meta, "parameters"), i,
                           p) if (strcmp(json_get_string(p, "name"), name) == 0) return p;
        return NULL;
}

/* Reports an unknown parameter, and suggests the most similar agent parameter or haven setting. */
static void report_unknown_parameter(struct ocf_check_context *check, struct config_location where,
                                     const char *name)
{
        const char *known[PARAMETERS_MAX + SECTION_SETTINGS_MAX];
        const struct config_resource *r = check->resource;
        const json_t *p;
        size_t i, count = 0;

        json_array_foreach(json_object_get(check->meta, "parameters"), i, p) if (count < PARAMETERS_MAX)
                known[count++] = json_get_string(p, "name");
        count += schema_list_settings("ocf", &known[count]);
        const char *suggestion = config_suggest_spelling(name, known, count);
        const char *title =
                suggestion ? json_get_string(find_parameter(check->meta, suggestion), "title") : "";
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

        json_array_foreach(json_object_get(parameter, "choices"), i,
                           choice) if (strcmp(json_string_value(choice), text) == 0) return true;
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
        return is_allowed_choice(parameter, text) ? NULL : "one of the allowed values";
}

static void check_parameter(struct ocf_check_context *check, const char *setting,
                            struct config_location where)
{
        const struct config_resource *r = check->resource;
        const char *value = strchr(setting, '=') + 1;
        char name[NAME_SIZE * 2];

        snprintf(name, sizeof(name), "%.*s", (int)(value - setting - 1), setting);
        const json_t *p = find_parameter(check->meta, name);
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

/* Returns the value of an agent parameter, or NULL if the parameter is not set. */
static const char *get_parameter_value(const struct config_resource *r, const char *name)
{
        size_t n = strlen(name);

        for (char **e = r->ocf.parameters; e && *e; e++)
                if (strncmp(*e, name, n) == 0 && (*e)[n] == '=')
                        return *e + n + 1;
        return NULL;
}

static void check_required_parameters(struct ocf_check_context *check)
{
        const struct config_resource *r = check->resource;
        const json_t *p;
        size_t i;

        json_array_foreach(json_object_get(check->meta, "parameters"), i, p)
        {
                const char *name = json_get_string(p, "name");
                if (!json_is_true(json_object_get(p, "required")) || json_get_string(p, "default")[0] ||
                    get_parameter_value(r, name))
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

        json_array_foreach(json_object_get(check->meta, "parameters"), i, p)
        {
                const char *name = json_get_string(p, "name"), *own = get_parameter_value(r, name),
                           *other_value = get_parameter_value(other, name);
                if (own && other_value && json_is_true(json_object_get(p, "unique")) &&
                    strcmp(own, other_value) == 0)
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
        agents_free_list(installed);
}

static bool check_ocf_resource(const struct config *c, const struct config_group *group,
                               const struct config_resource *r)
{
        char why[AGENTS_ERROR_SIZE];
        json_t *meta = agents_read_metadata(r->ocf.agent, why);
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
        json_decref(meta);
        return check.valid;
}

bool agents_check_resource(const struct config *c, const struct config_resource *r)
{
        return check_ocf_resource(c, NULL, r);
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
