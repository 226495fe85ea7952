/* `haven agents --try`: tests an OCF agent on this machine before a cluster relies on it. The resource is
 * started twice and stopped twice, and monitored in between. The stop action matters most: if it fails in a
 * cluster, the group is blocked instead of failing over. */
#include "tools/cli/agents/agents.h"
#include "tools/cli/connection.h"

#include "base/duration.h"
#include "base/text.h"
#include "config/output/secret.h"
#include "config/resource/ocf.h"
#include "tools/cli/json_result.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* action timeout if neither the configuration nor the agent gives one */
#define DEFAULT_ACTION_TIMEOUT span_s(60)

struct agent_test {
        const struct config_resource *resource;
        const json_t *meta;
        const char *node;
};

static const struct test_step {
        const char *action;
        int expected;
        const char *rule;
} test_steps[] = {
        {"monitor", AGENT_NOT_RUNNING, "must report that the resource is not running yet"},
        {"start", AGENT_SUCCESS, "must start the resource"},
        {"monitor", AGENT_SUCCESS, "must report that the resource is running"},
        {"start", AGENT_SUCCESS, "must succeed again although the resource is already running"},
        {"monitor", AGENT_SUCCESS, "must report that the resource is still running"},
        {"stop", AGENT_SUCCESS, "must stop the resource"},
        {"monitor", AGENT_NOT_RUNNING, "must report that the resource is no longer running"},
        {"stop", AGENT_SUCCESS, "must succeed again although the resource is already stopped"},
};

static span get_action_timeout(const struct agent_test *t, const char *action)
{
        const struct config_resource *r = t->resource;
        span own = strcmp(action, "start") == 0  ? r->start_timeout
                   : strcmp(action, "stop") == 0 ? r->stop_timeout
                                                 : r->status_timeout;

        return own.us > 0 ? own : agents_recommended_timeout(t->meta, action, DEFAULT_ACTION_TIMEOUT);
}

static int run_agent_action(const struct agent_test *t, const char *action, char text[static AGENT_TEXT_SIZE])
{
        const struct agent_call c = {.resource = t->resource,
                                     .action = action,
                                     .timeout = get_action_timeout(t, action),
                                     .node = t->node};

        return agents_run_action(&c, text);
}

static bool is_expected_exit_code(const struct test_step *s, int code)
{
        bool runs = code == AGENT_PROMOTED || code == AGENT_DEGRADED || code == AGENT_DEGRADED_PROMOTED;

        return code == s->expected ||
               (strcmp(s->action, "monitor") == 0 && s->expected == AGENT_SUCCESS && runs);
}

static enum cli_status run_test_steps(struct agent_test *t)
{
        char text[AGENT_TEXT_SIZE], took[DURATION_TEXT_SIZE];

        for (size_t i = 0; i < ARRAY_SIZE(test_steps); i++) {
                instant begin = instant_now();
                int code = run_agent_action(t, test_steps[i].action, text);
                span time = span_between(begin, instant_now());
                bool good = is_expected_exit_code(&test_steps[i], code);
                printf("%-4s  %-7s  %6s  %s%s%s\n", good ? "ok" : "BAD", test_steps[i].action,
                       duration_format(time, took), test_steps[i].rule,
                       good ? "" : ": FAILED: ", good ? "" : text);
                fflush(stdout);
                if (good)
                        continue;
                if (i == 0 && code == AGENT_SUCCESS)
                        return cli_fail(
                                "the resource is already running on this machine, so it was not tested; "
                                "stop it first");
                if (i > 0 && run_agent_action(t, "stop", text) != AGENT_SUCCESS)
                        return cli_fail(
                                "cannot stop the resource after the failed test: %s. The resource might still be running on this machine; stop it manually",
                                text);
                return cli_fail(
                        "agent %s failed the test and is not safe to use in a cluster; the output above shows the action that failed. The resource is not running now",
                        t->resource->ocf.agent);
        }
        printf("agent %s passed all tests for %s on this machine\n", t->resource->ocf.agent,
               t->resource->name);
        return CLI_OK;
}

/* --- preconditions of the test --- */

/* Returns the name of a group in the running cluster that contains the resource and is not stopped, or NULL.
 * The caller frees the name. */
static char *find_group_using_resource(const struct arguments *a, const char *name)
{
        json_t *answer = cli_request_quietly(a->socket, "status"), *group, *resource;
        char *found = NULL;
        size_t g, i;

        json_array_foreach(json_object_get(json_object_get(answer, "view"), "groups"), g, group)
        {
                const char *state = json_string_value(json_object_get(group, "state"));
                json_array_foreach(json_object_get(group, "resources"), i, resource)
                {
                        const char *own = json_string_value(json_object_get(resource, "name"));
                        const char *kind = json_string_value(json_object_get(resource, "kind"));
                        if (!found && own && kind && state && strcmp(kind, "ocf") == 0 &&
                            strcmp(own, name) == 0 && strcmp(state, "stopped") != 0)
                                found = strdup(json_string_value(json_object_get(group, "name")));
                }
        }
        json_decref(answer);
        return found;
}

/* Returns true if the test may proceed. If the resource manages data, asks the user for confirmation first,
 * because this machine cannot tell whether another machine is using the same disk. */
static bool confirm_test(const struct arguments *a, const struct config_resource *r)
{
        char answer[16];

        if (!config_ocf_has_exclusive_data(r) || a->given[OPTION_YES])
                return true;
        if (!isatty(STDIN_FILENO)) {
                cli_fail("agent %s manages data that another machine might be using; make sure that no other "
                         "machine uses the data, then add --yes",
                         r->ocf.agent);
                return false;
        }
        cli_print_prompt(stdout,
                         "This test starts %s on this machine. If another machine is using the data of this "
                         "resource, the data will be corrupted.\n"
                         "Type yes to continue: ",
                         r->ocf.agent);
        return fgets(answer, sizeof(answer), stdin) && strcmp(answer, "yes\n") == 0;
}

static enum cli_status test_resource(const struct arguments *a, const struct config_resource *r)
{
        char why[AGENTS_ERROR_SIZE], host[HOST_NAME_MAX + 1] = "";
        char *group = find_group_using_resource(a, r->name);
        enum cli_status status = CLI_FAILED;

        if (group) {
                cli_fail("the resource is in use in group %s; run 'haven stop %s' first", group, group);
                free(group);
                return status;
        }
        if (geteuid() != 0)
                return cli_fail("only root can test an agent; try again with sudo");
        if (!confirm_test(a, r))
                return CLI_FAILED;
        gethostname(host, sizeof(host) - 1);
        struct agent_test *t = calloc(1, sizeof(*t));
        if (!t)
                abort();
        t->resource = r;
        t->node = host;
        agent_create_temp_directory();
        json_t *meta = agents_read_metadata(r->ocf.agent, why);
        t->meta = meta;
        if (meta)
                cli_result_mark_changed();
        status = meta ? run_test_steps(t) : cli_fail("%s", why);
        json_decref(meta);
        free(t);
        return status;
}

static void on_config_error(void *user, const char *file, int line, const char *text)
{
        fprintf(stderr, "haven: %s\n", text);
}

/* Parses a single section by wrapping it in a minimal configuration. */
static struct config *parse_ocf_section(const char *text)
{
        char *whole = NULL;

        if (asprintf(&whole,
                     "cluster try { } node here { address = 192.0.2.1 } group try { nodes = here %s }",
                     text) == -1)
                abort();
        struct config *c = config_parse(whole, "--try", on_config_error, NULL);
        free(whole);
        return c;
}

enum cli_status agents_test_resource(const struct arguments *a, const char *what, const char *path)
{
        bool is_section = strchr(what, '{') != NULL;

        if (is_section && strncmp(what + strspn(what, " \t\r\n"), "ocf", 3) != 0)
                return cli_fail("'%s' is not an ocf section; write 'ocf NAME { agent = PROVIDER:TYPE }'",
                                what);
        struct config *c = is_section ? parse_ocf_section(what) : cli_load_config_file(path);
        enum cli_status status = CLI_FAILED;
        const struct config_resource *found = NULL;

        if (!c)
                return CLI_FAILED;
        secret_register_for_redaction(c);
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count && !found; i++) {
                        const struct config_resource *r = &c->group[g].resource[i];
                        if (r->kind == RESOURCE_OCF && (is_section || strcmp(r->name, what) == 0))
                                found = r;
                }
        if (found && agents_check_resource(c, found))
                status = test_resource(a, found);
        else if (!found)
                cli_fail(
                        "ocf %s not found in %s; give the name of an ocf section of the configuration, or a whole section such as 'ocf NAME { agent = PROVIDER:TYPE }'",
                        is_section ? "section" : what, is_section ? "--try" : c->path);
        config_free(c);
        return status;
}
