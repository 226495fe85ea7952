/* haven-agent reads the metadata of an OCF resource agent, and prints either all of it as JSON or only the
 * timeouts that the agent recommends. It starts no resource: it runs only the agent's `meta-data` action,
 * without privileges and with a time limit.
 *
 *   haven-agent describe heartbeat:IPaddr2
 *   haven-agent times heartbeat:IPaddr2
 *
 * `times` prints "START STOP MONITOR INTERVAL" in milliseconds, with 0 for a value that the agent does not
 * specify. If the agent has the action reload-agent, a second line "reloadable NAME,NAME," lists the
 * reloadable parameters. */
#include "resource/agent/agent.h"
#include "resource/agent/metadata.h"
#include "base/system/privilege.h"
#include "base/child/run.h"
#include "base/child/sandbox.h"
#include "config/resource/ocf.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define DESCRIPTION (1 << 20)
/* The time limit for the agent's `meta-data` action. An agent that is a shell script needs about half a
 * second, and several times as long on a busy machine. */
#define LIMIT span_s(30)
/* The maximum length of the list of reloadable parameters, in bytes. havend reads only a limited amount of
 * this program's output. */
#define NAMES_MAX 2048
#define WHY       1024

static json_t *describe(const char *agent, char *why)
{
        struct config_resource stand_in = {.kind = RESOURCE_OCF, .name = "NAME", .ocf = {.parameters = NULL}};
        struct agent_call call = {.resource = &stand_in, .action = "meta-data", .node = ""};
        char path[AGENT_PATH];

        snprintf(stand_in.ocf.agent, sizeof(stand_in.ocf.agent), "%s", agent);
        if (access(agent_path(agent, path), X_OK) == -1) {
                snprintf(why, WHY, "%s: %s", path, strerror(errno));
                return NULL;
        }
        char **environment = agent_environment(&call);
        struct child_run r = {.argv = (char *[]){path, (char *)call.action, NULL},
                              .env = environment,
                              .limit = LIMIT,
                              .output = malloc(DESCRIPTION),
                              .size = DESCRIPTION};
        if (!r.env || !r.output)
                abort();
        int error = child_run(&r);
        if (error)
                snprintf(why, WHY, "cannot run %s: %s", path, strerror(-error));
        else if (r.status == -1)
                snprintf(
                        why, WHY,
                        "the agent's meta-data action timed out after 30 seconds; run the agent with the argument meta-data to see where it hangs");
        else if (r.status != 0)
                snprintf(
                        why, WHY,
                        "the agent's meta-data action exited with status %d; run the agent with the argument meta-data to see the error",
                        WIFEXITED(r.status) ? WEXITSTATUS(r.status) : 128 + WTERMSIG(r.status));
        json_t *meta = !error && r.status == 0 ? meta_parse(r.output, r.used, why, WHY) : NULL;
        free(r.output);
        for (size_t i = 0; environment[i]; i++)
                free(environment[i]);
        free(environment);
        return meta;
}

/* Returns the metadata of an action, or NULL. If the action is listed several times, prefers the entry for
 * the unpromoted role and for the cheapest check (depth 0). */
static const json_t *find_action(const json_t *meta, const char *name)
{
        const json_t *found = NULL, *action;
        size_t i;

        json_array_foreach(json_object_get(meta, "actions"), i, action)
        {
                const char *own = json_string_value(json_object_get(action, "name"));
                const char *role = json_string_value(json_object_get(action, "role"));
                bool promoted =
                        role && (strcasecmp(role, "Master") == 0 || strcasecmp(role, "Promoted") == 0);
                if (own && strcmp(own, name) == 0 && (!found || !promoted) &&
                    (!found || json_integer_value(json_object_get(action, "depth")) == 0))
                        found = action;
        }
        return found;
}

static long long time_of(const json_t *meta, const char *action, const char *member)
{
        return json_integer_value(json_object_get(find_action(meta, action), member));
}

static void print_times(const json_t *meta)
{
        const json_t *parameter;
        size_t i, length = 0;

        printf("%lld %lld %lld %lld\n", time_of(meta, "start", "timeout"), time_of(meta, "stop", "timeout"),
               time_of(meta, "monitor", "timeout"), time_of(meta, "monitor", "interval"));
        if (!find_action(meta, "reload-agent"))
                return;
        printf("reloadable ");
        json_array_foreach(json_object_get(meta, "parameters"), i, parameter)
        {
                const char *name = json_string_value(json_object_get(parameter, "name"));
                if (!name || !json_is_true(json_object_get(parameter, "reloadable")) ||
                    !parameter_is_name(name))
                        continue;
                length += strlen(name) + 1;
                if (length <= NAMES_MAX)
                        printf("%s,", name);
        }
        putchar('\n');
}

int main(int argc, char **argv)
{
        char why[WHY] = "";

        if (argc != 3 || (strcmp(argv[1], "describe") != 0 && strcmp(argv[1], "times") != 0)) {
                fprintf(stderr,
                        "haven-agent is an internal program and cannot be used directly; use 'haven agents'\n");
                return 2;
        }
        int error = sandbox_enter();
        if (error) {
                char cause[PRIVILEGE_TEXT];

                fprintf(stderr, "cannot drop privileges: %s\n", privilege_explain_user_switch(error, cause));
                return 1;
        }
        /* Use a low priority, because no running service waits for the metadata. */
        setpriority(PRIO_PROCESS, 0, 10);
        json_t *meta = describe(argv[2], why);
        if (!meta) {
                fprintf(stderr, "%s\n", why);
                return 1;
        }
        if (strcmp(argv[1], "times") == 0)
                print_times(meta);
        else
                json_dumpf(meta, stdout, JSON_COMPACT);
        json_decref(meta);
        return fflush(stdout) == 0 ? 0 : 1;
}
