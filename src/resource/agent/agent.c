/* Builds the path and the environment for a call of an OCF agent, and interprets the agent's exit status and
 * output. */
#include "resource/agent/agent.h"

#include "base/child/environment.h"
#include "base/redact.h"
#include "base/text.h"

#include <errno.h>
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
#define CRM_FEATURE_SET        "3.16.2"
#define STANDARD_VARIABLES_MAX 32 /* The maximum number of variables that add_standard_variables() adds. */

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

void agent_create_temp_directory(void)
{
        if (mkdir(AGENT_TEMP_DIR, 0755) == 0)
                (void)chmod(AGENT_TEMP_DIR, 01755); /* Use the same mode as the resource-agents package. */
}

/* --- Environment --- */

struct env_list {
        char **text;
        size_t count;
        bool failed;
};

static void add_variable(struct env_list *l, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void add_variable(struct env_list *l, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        if (!l->failed && vasprintf(&l->text[l->count++], format, args) == -1) {
                l->text[l->count - 1] = NULL;
                l->failed = true;
        }
        va_end(args);
}

static void add_standard_variables(struct env_list *l, const struct agent_call *call)
{
        const struct config_resource *r = call->resource;
        int provider = (int)strcspn(config_as_ocf(r)->agent, ":");

        add_variable(l, "PATH=%s%s%s", call->tools_dir ? call->tools_dir : "", call->tools_dir ? ":" : "",
                     CHILD_SEARCH_PATH);
        if (call->tools_dir)
                add_variable(l, "HA_SBIN_DIR=%s", call->tools_dir);
        add_variable(l, "LC_ALL=C");
        add_variable(l, "OCF_ROOT=%s", agent_root_directory());
        add_variable(l, "OCF_RA_VERSION_MAJOR=1");
        add_variable(l, "OCF_RA_VERSION_MINOR=1");
        add_variable(l, "OCF_RESOURCE_INSTANCE=%s", r->name);
        add_variable(l, "OCF_RESOURCE_PROVIDER=%.*s", provider, config_as_ocf(r)->agent);
        add_variable(l, "OCF_RESOURCE_TYPE=%s",
                     config_as_ocf(r)->agent[provider] ? config_as_ocf(r)->agent + provider + 1 : "");
        add_variable(l, "OCF_EXIT_REASON_PREFIX=" EXIT_REASON_PREFIX);
        add_variable(l, "OCF_OUTPUT_FORMAT=text");
        add_variable(l, "HA_RSCTMP=" AGENT_TEMP_DIR);
        /* Turn off the agents' syslog output. They then log to standard error, where haven can use the
         * messages to explain a failure. Many agents give no other reason. */
        add_variable(l, "HA_LOGFACILITY=none");
        add_variable(l, "HA_logfacility=none");
        add_variable(l, "HA_debug=0");
        if (strcmp(call->action, "monitor") == 0 || strcmp(call->action, "validate-all") == 0)
                add_variable(l, "OCF_CHECK_LEVEL=%d", config_as_ocf(r)->check_level);
        add_variable(l, "OCF_RESKEY_crm_feature_set=" CRM_FEATURE_SET);
        add_variable(l, "OCF_RESKEY_CRM_meta_name=%s", call->action);
        add_variable(l, "OCF_RESKEY_CRM_meta_timeout=%lld", (long long)span_to_ms(call->timeout));
        add_variable(l, "OCF_RESKEY_CRM_meta_interval=%lld", (long long)span_to_ms(call->interval));
        add_variable(l, "OCF_RESKEY_CRM_meta_on_node=%s", call->node);
        add_variable(l, "OCF_RESKEY_CRM_meta_on_node_uuid=%s", call->node);
}

char **agent_build_environment(const struct agent_call *call)
{
        char *const *parameter = config_as_ocf(call->resource)->parameters;
        struct env_list l = {0};
        size_t n = 0, more = 0;

        while (parameter && parameter[n])
                n++;
        while (call->extra_env && call->extra_env[more])
                more++;
        l.text = calloc(n + more + STANDARD_VARIABLES_MAX + 1, sizeof(*l.text));
        if (!l.text)
                return NULL;
        add_standard_variables(&l, call);
        for (size_t i = 0; i < n; i++)
                add_variable(&l, "OCF_RESKEY_%s", parameter[i]);
        for (size_t i = 0; i < more; i++)
                add_variable(&l, "%s", call->extra_env[i]);
        if (!l.failed)
                return l.text;
        for (size_t i = 0; i < l.count; i++)
                free(l.text[i]);
        free(l.text);
        return NULL;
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
        default: return NULL;
        }
}

/* Returns the text after the last occurrence of `mark`, or NULL. An agent can report several reasons, and the
 * last one counts. */
static const char *text_after_last_occurrence(const char *output, const char *mark)
{
        const char *found = NULL;

        for (const char *at = output; (at = strstr(at, mark)); at += strlen(mark))
                found = at + strlen(mark);
        return found;
}

/* Copies the agent's exit reason, or else its last logged error, to `text`. Returns false if there is
 * neither. */
static bool find_exit_reason(const char *output, char *text, size_t size)
{
        const char *found = text_after_last_occurrence(output, EXIT_REASON_PREFIX);

        found = found ? found : text_after_last_occurrence(output, "ERROR: ");
        if (!found)
                return false;
        snprintf(text, size, "%.*s", (int)strcspn(found, "\n"), found);
        redact_secrets(text_sanitize(text));
        return text[0] != '\0';
}

const char *agent_describe_result(int status, const char *output, const char *message,
                                  char text[static AGENT_TEXT_SIZE])
{
        const char *means =
                status != -1 && WIFEXITED(status) ? describe_exit_code(WEXITSTATUS(status)) : NULL;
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
