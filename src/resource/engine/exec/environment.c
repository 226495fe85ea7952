/* Builds the environment of the programs that haven-core runs for a resource. */
#include "resource/engine/resource_ops.h"

#include "base/child/environment.h"
#include "base/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BUILTIN_VARIABLES_MAX 8

static bool add_variable(char **env, size_t *n, const char *name, const char *format, ...)
        __attribute__((format(printf, 4, 5)));

/* Appends a variable, unless the resource's own environment already sets it. Returns false if memory runs
 * out. */
static bool add_variable(char **env, size_t *n, const char *name, const char *format, ...)
{
        size_t length = strlen(name);
        char value[512];
        va_list args;

        for (size_t i = 0; i < *n; i++)
                if (!strncmp(env[i], name, length) && env[i][length] == '=')
                        return true;
        va_start(args, format);
        vsnprintf(value, sizeof(value), format, args);
        va_end(args);
        return asprintf(&env[(*n)++], "%s=%s", name, value) != -1;
}

char **resource_build_environment(const struct resource *r, bool for_action)
{
        const struct config_process_resource *process = config_as_process(&r->config);
        const struct config *c = r->context->setup.config;
        size_t n = 0;

        while (process->environment && process->environment[n])
                n++;
        char **env = calloc(n + BUILTIN_VARIABLES_MAX + 1, sizeof(*env));
        if (!env)
                return NULL;
        bool ok = true;
        for (size_t i = 0; i < n && ok; i++)
                ok = (env[i] = strdup(process->environment[i])) != NULL;
        if (for_action)
                ok = ok && add_variable(env, &n, "LC_ALL", "C");
        ok = ok && add_variable(env, &n, "PATH", "%s", CHILD_SEARCH_PATH) &&
             add_variable(env, &n, "HAVEN_GROUP", "%s", r->group) &&
             add_variable(env, &n, "HAVEN_RESOURCE", "%s", r->config.name) &&
             add_variable(env, &n, "HAVEN_NODE", "%s", c->node[r->context->setup.self].name) &&
             add_variable(env, &n, "HAVEN_CLUSTER", "%s", c->cluster) &&
             (process->resumable || add_variable(env, &n, "HAVEN_EPOCH", "%u.%u", r->epoch.term, r->epoch.n));
        if (ok)
                return env;
        resource_strv_free(env);
        return NULL;
}
