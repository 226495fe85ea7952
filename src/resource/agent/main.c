/* haven-agent reads the metadata of an OCF resource agent, and prints either all of it as JSON or only the
 * timeouts that the agent recommends. It starts no resource: it runs only the agent's `meta-data` action,
 * without privileges and with a time limit.
 *
 *   haven-agent describe heartbeat:IPaddr2
 *   haven-agent times heartbeat:IPaddr2
 *
 * `times` prints "START STOP MONITOR INTERVAL PROMOTED-INTERVAL" in milliseconds, with 0 for a value that the agent does not
 * specify. If the agent has the action reload-agent, a second line "reloadable NAME,NAME," lists the
 * reloadable parameters.
 *
 * With the command `replica`, `primary` or `demoted`, haven-agent instead asks the agent's server, which has that role, about its replication (replication.h). */
#include "base/child/run.h"
#include "base/child/sandbox.h"
#include "base/json.h"
#include "base/system/privilege.h"
#include "base/text.h"
#include "config/resource/ocf.h"
#include "resource/agent/agent.h"
#include "resource/agent/metadata.h"
#include "resource/agent/replication.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define METADATA_SIZE_MAX (1 << 20)
/* The time limit for the agent's `meta-data` action. An agent that is a shell script needs about half a
 * second, and several times as long on a busy machine. */
#define METADATA_TIMEOUT span_s(30)
/* The maximum length of the list of reloadable parameters, in bytes. havend reads only a limited amount of
 * this program's output. */
#define RELOADABLE_PARAMS_TEXT_MAX 2048
#define ERROR_SIZE                 1024

static json_t *read_agent_metadata(const char *agent, char *why)
{
        struct config_resource stand_in = {
                .kind = RESOURCE_OCF, .name = "NAME", .ocf = {.parameters = nullptr}};
        struct agent_call call = {.resource = &stand_in, .action = "meta-data", .node = ""};
        char path[AGENT_PATH_SIZE];

        snprintf(stand_in.ocf.agent, sizeof(stand_in.ocf.agent), "%s", agent);
        if (access(agent_path(agent, path), X_OK) == -1) {
                snprintf(why, ERROR_SIZE, "%s: %s", path, strerror(errno));
                return nullptr;
        }
        char **environment = agent_build_environment(&call);
        struct child_run r = {.argv = (char *[]){path, (char *)call.action, nullptr},
                              .env = environment,
                              .limit = METADATA_TIMEOUT,
                              .output = malloc(METADATA_SIZE_MAX),
                              .size = METADATA_SIZE_MAX};
        if (!r.env || !r.output)
                abort();
        int error = child_run(&r);
        if (error)
                snprintf(why, ERROR_SIZE, "cannot run %s: %s", path, strerror(-error));
        else if (r.status == -1)
                snprintf(
                        why, ERROR_SIZE,
                        "the agent's meta-data action timed out after 30 seconds; run the agent with the argument meta-data to see where it hangs");
        else if (r.status != 0)
                snprintf(
                        why, ERROR_SIZE,
                        "the agent's meta-data action exited with status %d; run the agent with the argument meta-data to see the error",
                        WIFEXITED(r.status) ? WEXITSTATUS(r.status) : 128 + WTERMSIG(r.status));
        json_t *meta =
                !error && r.status == 0 ? agent_parse_metadata(r.output, r.used, why, ERROR_SIZE) : nullptr;
        free(r.output);
        argv_free(environment);
        return meta;
}

static bool is_for_promoted_role(const json_t *action)
{
        const char *role = json_string_value(json_object_get(action, "role"));

        return role && (strcasecmp(role, "Master") == 0 || strcasecmp(role, "Promoted") == 0);
}

/* Returns the metadata of an action, or NULL. If the action is listed several times, prefers the entry for
 * the unpromoted role and for the cheapest check (depth 0). */
static const json_t *find_action(const json_t *meta, const char *name)
{
        const json_t *found = nullptr, *action;
        size_t i;

        json_array_foreach (json_object_get(meta, "actions"), i, action) {
                if (json_has_string(action, "name", name) && (!found || !is_for_promoted_role(action)) &&
                    (!found || json_get_integer(action, "depth") == 0))
                        found = action;
        }
        return found;
}

static long long get_action_time_ms(const json_t *meta, const char *action, const char *member)
{
        return json_get_integer(find_action(meta, action), member);
}

static long long get_promoted_interval_ms(const json_t *meta)
{
        const json_t *action;
        size_t i;

        json_array_foreach (json_object_get(meta, "actions"), i, action) {
                if (json_has_string(action, "name", "monitor") && is_for_promoted_role(action) &&
                    json_get_integer(action, "depth") == 0)
                        return json_get_integer(action, "interval");
        }
        return 0;
}

static void print_timeouts(const json_t *meta)
{
        const json_t *parameter;
        size_t i, length = 0;

        printf("%lld %lld %lld %lld %lld\n", get_action_time_ms(meta, "start", "timeout"),
               get_action_time_ms(meta, "stop", "timeout"), get_action_time_ms(meta, "monitor", "timeout"),
               get_action_time_ms(meta, "monitor", "interval"), get_promoted_interval_ms(meta));
        if (!find_action(meta, "reload-agent"))
                return;
        printf("reloadable ");
        json_array_foreach (json_object_get(meta, "parameters"), i, parameter) {
                const char *name = json_string_value(json_object_get(parameter, "name"));
                if (!name || !json_get_bool(parameter, "reloadable") || !config_ocf_is_parameter_name(name))
                        continue;
                length += strlen(name) + 1;
                if (length <= RELOADABLE_PARAMS_TEXT_MAX)
                        printf("%s,", name);
        }
        putchar('\n');
}

int main(int argc, char **argv)
{
        static const char *const queries[] = {
                [QUERY_REPLICA] = "replica", [QUERY_PRIMARY] = "primary", [QUERY_DEMOTED] = "demoted"};
        char why[ERROR_SIZE] = "";

        for (size_t i = 0; argc == 3 && i < ARRAY_SIZE(queries); i++) {
                if (strcmp(argv[1], queries[i]) != 0)
                        continue;
                agent_print_replication(argv[2], (enum replication_query)i);
                return fflush(stdout) == 0 ? 0 : 1;
        }
        if (argc != 3 || (strcmp(argv[1], "describe") != 0 && strcmp(argv[1], "times") != 0)) {
                fprintf(stderr,
                        "haven-agent is an internal program and cannot be used directly; use 'haven agents'\n");
                return 2;
        }
        int error = sandbox_enter();
        if (error) {
                char cause[PRIVILEGE_TEXT_SIZE];

                fprintf(stderr, "cannot drop privileges: %s\n", privilege_explain_user_switch(error, cause));
                return 1;
        }
        /* Use a low priority, because no running service waits for the metadata. */
        setpriority(PRIO_PROCESS, 0, 10);
        json_t *meta = read_agent_metadata(argv[2], why);
        if (!meta) {
                fprintf(stderr, "%s\n", why);
                return 1;
        }
        if (strcmp(argv[1], "times") == 0)
                print_timeouts(meta);
        else
                json_dumpf(meta, stdout, JSON_COMPACT);
        json_decref(meta);
        return fflush(stdout) == 0 ? 0 : 1;
}
