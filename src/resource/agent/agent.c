/* Builds the path and the environment for a call of an OCF agent, and interprets the agent's exit status and
 * output. */
#include "resource/agent/agent.h"

#include "base/array.h"
#include "base/child/environment.h"
#include "base/parse.h"
#include "base/redact.h"
#include "base/text.h"
#include "config/resource/ocf.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>

#define DEFAULT_OCF_ROOT   "/usr/lib/ocf"
#define AGENT_TEMP_DIR     "/run/resource-agents"
#define EXIT_REASON_PREFIX "ocf-exit-reason:"
/* The Pacemaker feature set that haven claims; some agents check it. */
#define CRM_FEATURE_SET "3.16.2"

const char *agent_root_directory(void)
{
        const char *root = getenv("OCF_ROOT");

        return root && root[0] == '/' ? root : DEFAULT_OCF_ROOT;
}

const char *agent_path(const char *agent, char path[static AGENT_PATH_SIZE])
{
        size_t n = strcspn(agent, ":");
        int length = snprintf(path, AGENT_PATH_SIZE, "%s/resource.d/%.*s/%s", agent_root_directory(), (int)n,
                              agent, agent[n] ? agent + n + 1 : "");

        if (length < 0 || length >= AGENT_PATH_SIZE)
                path[0] = '\0';
        return path;
}

enum agent_server agent_server_type(const char *agent)
{
        if (text_list_contains("heartbeat:redis,heartbeat:valkey", agent))
                return AGENT_SERVER_REDIS;
        if (text_list_contains("heartbeat:pgsql,heartbeat:pgsqlms", agent))
                return AGENT_SERVER_POSTGRESQL;
        return text_list_contains("heartbeat:mysql,heartbeat:mariadb", agent) ? AGENT_SERVER_MYSQL
                                                                              : AGENT_SERVER_NONE;
}

bool agent_has_nothing_to_hand_over(const char *agent)
{
        return TEXT_IS_ONE_OF(agent, "heartbeat:Stateful", "pacemaker:Stateful", "heartbeat:conntrackd",
                              "heartbeat:sg_persist", "heartbeat:mpathpersist", "heartbeat:galera",
                              "linbit:drbd");
}

void agent_create_temp_directory(void)
{
        if (mkdir(AGENT_TEMP_DIR, 0755) == 0)
                (void)chmod(AGENT_TEMP_DIR, 01755); /* Use the same mode as the resource-agents package. */
}

/* --- Environment --- */

void variable_list_add(struct variable_list *list, const char *format, ...)
{
        va_list args;

        list->failed = list->failed || !ARRAY_RESERVE(list->text, list->capacity, list->count + 2);
        if (list->failed)
                return;
        va_start(args, format);
        if (vasprintf(&list->text[list->count], format, args) == -1)
                list->failed = true;
        else
                list->count++;
        va_end(args);
        list->text[list->count] = nullptr;
}

void variable_list_extend(struct variable_list *list, const char *first, const char *second)
{
        if (list->failed)
                return;
        size_t used = strlen(list->text[list->count - 1]), more = strlen(first) + strlen(second) + 1;
        char *text = realloc(list->text[list->count - 1], used + more);
        if (!text) {
                list->failed = true;
                return;
        }
        snprintf(text + used, more, "%s%s", first, second);
        list->text[list->count - 1] = text;
}

void variable_list_add_lines(struct variable_list *list, const char *name, char *const *lines)
{
        variable_list_add(list, "%s=", name);
        for (; lines && *lines; lines++)
                variable_list_extend(list, *lines, lines[1] ? "\n" : "");
}

char **variable_list_finish(struct variable_list *list)
{
        if (!list->failed)
                return list->text;
        argv_free(list->text);
        return nullptr;
}

static void add_standard_variables(struct variable_list *l, const struct agent_call *call)
{
        const struct config_resource *r = call->resource;
        int provider = (int)strcspn(config_as_ocf(r)->agent, ":");

        variable_list_add(l, "PATH=%s%s%s", call->tools_dir ? call->tools_dir : "",
                          call->tools_dir ? ":" : "", CHILD_SEARCH_PATH);
        if (call->tools_dir)
                variable_list_add(l, "HA_SBIN_DIR=%s", call->tools_dir);
        variable_list_add(l, "LC_ALL=C");
        variable_list_add(l, "OCF_ROOT=%s", agent_root_directory());
        variable_list_add(l, "OCF_RA_VERSION_MAJOR=1");
        variable_list_add(l, "OCF_RA_VERSION_MINOR=1");
        variable_list_add(l, "OCF_RESOURCE_INSTANCE=%s", r->name);
        variable_list_add(l, "OCF_RESOURCE_PROVIDER=%.*s", provider, config_as_ocf(r)->agent);
        variable_list_add(l, "OCF_RESOURCE_TYPE=%s",
                          config_as_ocf(r)->agent[provider] ? config_as_ocf(r)->agent + provider + 1 : "");
        variable_list_add(l, "OCF_EXIT_REASON_PREFIX=" EXIT_REASON_PREFIX);
        variable_list_add(l, "OCF_OUTPUT_FORMAT=text");
        variable_list_add(l, "HA_RSCTMP=" AGENT_TEMP_DIR);
        /* Turn off the agents' syslog output. They then log to standard error, where haven can use the
         * messages to explain a failure. Many agents give no other reason. */
        variable_list_add(l, "HA_LOGFACILITY=none");
        variable_list_add(l, "HA_logfacility=none");
        variable_list_add(l, "HA_debug=0");
        if (strcmp(call->action, "monitor") == 0 || strcmp(call->action, "validate-all") == 0)
                variable_list_add(l, "OCF_CHECK_LEVEL=%d", config_as_ocf(r)->check_level);
        variable_list_add(l, "OCF_RESKEY_crm_feature_set=" CRM_FEATURE_SET);
        variable_list_add(l, "OCF_RESKEY_CRM_meta_name=%s", call->action);
        variable_list_add(l, "OCF_RESKEY_CRM_meta_timeout=%lld", (long long)span_to_ms(call->timeout));
        variable_list_add(l, "OCF_RESKEY_CRM_meta_interval=%lld", (long long)span_to_ms(call->interval));
        variable_list_add(l, "OCF_RESKEY_CRM_meta_on_node=%s", call->node);
        variable_list_add(l, "OCF_RESKEY_CRM_meta_on_node_uuid=%s", call->node);
}

/* tgt acknowledges a write that is only in the page cache, which a failover loses. Of its backing stores, only the
 * default one uses that cache and accepts the flag. The agent ignores the parameter for other implementations. */
static void add_safe_defaults(struct variable_list *l, const struct config_resource *r)
{
        if (strcmp(config_as_ocf(r)->agent, "heartbeat:iSCSILogicalUnit") != 0 ||
            config_ocf_find_parameter(r, "tgt_bsoflags="))
                return;
        const char *store = config_ocf_find_parameter(r, "tgt_bstype="),
                   *type = config_ocf_find_parameter(r, "tgt_device_type=");
        if ((!store || TEXT_IS_ONE_OF(store, "", "rdwr")) && (!type || TEXT_IS_ONE_OF(type, "", "disk")))
                variable_list_add(l, "OCF_RESKEY_tgt_bsoflags=sync");
}

char **agent_build_environment(const struct agent_call *call)
{
        struct variable_list list = {0};

        add_standard_variables(&list, call);
        add_safe_defaults(&list, call->resource);
        for (char *const *parameter = config_as_ocf(call->resource)->parameters; parameter && *parameter;
             parameter++)
                variable_list_add(&list, "OCF_RESKEY_%s", *parameter);
        for (char *const *variable = call->extra_env; variable && *variable; variable++)
                variable_list_add(&list, "%s", *variable);
        return variable_list_finish(&list);
}

char **agent_build_helper_environment(const struct agent_call *call, const char *agent,
                                      struct variable_list *parameters)
{
        struct config_resource as_agent = {.kind = RESOURCE_OCF,
                                           .ocf.parameters = variable_list_finish(parameters)};
        struct agent_call own_call = *call;

        memcpy(as_agent.name, call->resource->name, sizeof(as_agent.name));
        text_copy(as_agent.ocf.agent, sizeof(as_agent.ocf.agent), agent);
        own_call.resource = &as_agent;
        char **environment = as_agent.ocf.parameters ? agent_build_environment(&own_call) : nullptr;
        argv_free(as_agent.ocf.parameters);
        return environment;
}

/* --- Exit status and output --- */

bool agent_exit_is_permanent_error(int status)
{
        if (status == -1 || !WIFEXITED(status))
                return false;
        int code = WEXITSTATUS(status);
        return code == 126 || code == 127 ||
               (code >= AGENT_INVALID_ARGUMENTS && code <= AGENT_NOT_CONFIGURED);
}

static const char *describe_exit_code(int code)
{
        switch (code) {
        case AGENT_INVALID_ARGUMENTS: return "invalid parameters for this node";
        case AGENT_NOT_IMPLEMENTED: return "the agent does not implement this action";
        case AGENT_NOT_PERMITTED: return "insufficient privileges";
        case AGENT_NOT_INSTALLED: return "required software is not installed";
        case AGENT_NOT_CONFIGURED: return "invalid configuration";
        case AGENT_NOT_RUNNING: return "not running";
        case AGENT_PROMOTED: return "running as promoted";
        case AGENT_FAILED_PROMOTED: return "failed while promoted";
        case AGENT_DEGRADED:
        case AGENT_DEGRADED_PROMOTED: return "degraded";
        default: return nullptr;
        }
}

/* Returns the text after the last occurrence of `mark`, or NULL. An agent can report several reasons, and the
 * last one counts. */
static const char *text_after_last_occurrence(const char *output, const char *mark)
{
        const char *found = nullptr;

        for (const char *at = output; (at = strstr(at, mark)); at += strlen(mark))
                found = at + strlen(mark);
        return found;
}

/* Copies the agent's exit reason, or else its last logged error, to `text`. Returns false if there is
 * neither. */
static bool find_exit_reason(const char *output, char *text, size_t size)
{
        const char *found = text_after_last_occurrence(output, EXIT_REASON_PREFIX);
        char line[4096];

        found = found ? found : text_after_last_occurrence(output, "ERROR: ");
        if (!found)
                return false;
        text_format(line, sizeof(line), "%.*s", (int)strcspn(found, "\n"), found);
        return text_abridge(text, size, redact_secrets(text_sanitize(line)))[0] != '\0';
}

const char *agent_describe_result(int status, const char *output, const char *message,
                                  char text[static AGENT_TEXT_SIZE])
{
        const char *means =
                status != -1 && WIFEXITED(status) ? describe_exit_code(WEXITSTATUS(status)) : nullptr;
        char reason[AGENT_TEXT_SIZE - 80];
        bool given = find_exit_reason(output, reason, sizeof(reason));

        if (given && means)
                snprintf(text, AGENT_TEXT_SIZE, "%s (OCF status %d: %s)", reason, WEXITSTATUS(status), means);
        else if (given)
                snprintf(text, AGENT_TEXT_SIZE, "%s", reason);
        else if (means)
                snprintf(text, AGENT_TEXT_SIZE, "%s (%.*s)", means, AGENT_TEXT_SIZE - 64, message);
        else
                snprintf(text, AGENT_TEXT_SIZE, "%.*s", AGENT_TEXT_SIZE - 1, message);
        return text;
}
