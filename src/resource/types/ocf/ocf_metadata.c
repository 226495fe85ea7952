/* Runs `haven-agent times` in the background, and stores the timeouts and reloadable parameters that it
 * prints. */
#include "resource/types/ocf/ocf_metadata.h"

#include "base/log.h"
#include "base/parse.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "resource/engine/exec/action.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The time limit for reading the metadata through haven-agent. haven-agent applies a shorter limit to the OCF
 * agent itself. */
#define QUERY_TIMEOUT span_s(60)
/* How long an action waits for the agent's recommended timeout before it begins with the default. */
#define METADATA_WAIT_MAX        span_s(5)
#define DEFAULT_MONITOR_INTERVAL span_s(10)
/* The minimum for a recommended timeout or interval. A shorter value is assumed to be an error in the agent,
 * and is raised to this one. */
#define RECOMMENDED_TIME_MIN span_s(1)

#define RELOADABLE_PREFIX "\nreloadable "

static const span default_timeouts[PROGRAM_ACTION_COUNT] = {
        [PROGRAM_START] = {60000000}, [PROGRAM_STOP] = {60000000}, [PROGRAM_PROBE] = {20000000}};

struct ocf_metadata {
        const struct engine_setup *setup;
        const char *agent;
        struct action *query;
        struct loop_timer *wait_timer;
        ocf_metadata_ready_fn *on_change;
        void *user;
        bool queried, pending;
        bool failed_quickly;
        /* The parameters that the action reload-agent can change, comma-separated. NULL if the agent lacks
         * that action. */
        char *reloadable;
        bool slow; /* The running query has taken longer than METADATA_WAIT_MAX. */
        span timeout[PROGRAM_ACTION_COUNT];
        span interval;
        span promoted_interval; /* Zero if the agent recommends none for that role. */
};

static void end_metadata_wait(void *user)
{
        struct ocf_metadata *metadata = user;

        metadata->slow = metadata->query != nullptr;
        metadata->pending = false;
        loop_timer_cancel(metadata->wait_timer);
        metadata->on_change(metadata->user);
}

int ocf_metadata_new(const struct engine_setup *setup, const char *agent, ocf_metadata_ready_fn *on_change,
                     void *user, struct ocf_metadata **ret_metadata)
{
        struct ocf_metadata *metadata = calloc(1, sizeof(*metadata));

        if (!metadata)
                return -ENOMEM;
        *metadata = (struct ocf_metadata){.setup = setup,
                                          .agent = agent,
                                          .on_change = on_change,
                                          .user = user,
                                          .interval = DEFAULT_MONITOR_INTERVAL};
        metadata->wait_timer = loop_timer_new(setup->loop, end_metadata_wait, metadata);
        if (!metadata->wait_timer) {
                free(metadata);
                return -ENOMEM;
        }
        memcpy(metadata->timeout, default_timeouts, sizeof(default_timeouts));
        *ret_metadata = metadata;
        return 0;
}

void ocf_metadata_free(struct ocf_metadata *metadata)
{
        if (!metadata)
                return;
        action_free(metadata->query);
        loop_timer_free(metadata->wait_timer);
        free(metadata->reloadable);
        free(metadata);
}

static void parse_query_output(struct ocf_metadata *metadata, const struct action_result *result)
{
        const char *names = strstr(result->output, RELOADABLE_PREFIX);
        unsigned timeout[PROGRAM_ACTION_COUNT], interval, promoted;

        if (result->status != 0 ||
            sscanf(result->output, "%u %u %u %u %u", &timeout[PROGRAM_START], &timeout[PROGRAM_STOP],
                   &timeout[PROGRAM_PROBE], &interval, &promoted) != 5) {
                log_info("cannot read the recommended timeouts of agent %s, using the defaults: %s",
                         metadata->agent, result->text);
                metadata->failed_quickly = !metadata->slow;
                return;
        }
        for (int i = 0; i < PROGRAM_ACTION_COUNT; i++)
                if (timeout[i] > 0)
                        metadata->timeout[i] = span_max(span_ms(timeout[i]), RECOMMENDED_TIME_MIN);
        if (interval > 0)
                metadata->interval = span_max(span_ms(interval), RECOMMENDED_TIME_MIN);
        if (promoted > 0)
                metadata->promoted_interval = span_max(span_ms(promoted), RECOMMENDED_TIME_MIN);
        if (names) {
                names += strlen(RELOADABLE_PREFIX);
                metadata->reloadable = strndup(names, strcspn(names, "\n"));
        }
}

static void on_query_done(void *user, const struct action_result *result)
{
        struct ocf_metadata *metadata = user;

        metadata->query = nullptr;
        parse_query_output(metadata, result);
        end_metadata_wait(metadata);
}

void ocf_metadata_query(struct ocf_metadata *metadata)
{
        char path[AGENT_PATH_SIZE], root[AGENT_PATH_SIZE];

        if (metadata->queried || !metadata->agent[0] ||
            !program_find_helper(metadata->setup, "haven-agent", path))
                return;
        metadata->queried = true;
        snprintf(root, sizeof(root), "OCF_ROOT=%s", agent_root_directory());
        struct action_request want = {.argv = (char *[]){path, "times", (char *)metadata->agent, nullptr},
                                      .env = (char *[]){root, nullptr},
                                      .cgroup = "",
                                      .timeout = QUERY_TIMEOUT};
        int error = action_run(metadata->setup->loop, &want, on_query_done, metadata, &metadata->query);
        if (error)
                log_info("cannot query agent %s for its recommended timeouts, using the defaults: %s",
                         metadata->agent, strerror(-error));
        else
                loop_timer_set(metadata->wait_timer, METADATA_WAIT_MAX);
        metadata->pending = !error;
        metadata->failed_quickly = error != 0;
}

void ocf_metadata_query_or_retry(struct ocf_metadata *metadata)
{
        bool repeats = metadata->failed_quickly && !metadata->query;

        metadata->queried &= !repeats;
        ocf_metadata_query(metadata);
        /* Actions do not wait for a repeated query. Otherwise an agent whose metadata can never be read would
         * delay every start. */
        metadata->pending &= !repeats;
}

/* Returns the configured timeout, or zero if the agent's recommendation applies. */
static span configured_timeout(const struct config_resource *c, enum program_action action)
{
        return action == PROGRAM_START  ? c->start_timeout
               : action == PROGRAM_STOP ? c->stop_timeout
                                        : c->status_timeout;
}

bool ocf_metadata_supplies_timeout(const struct config_resource *c, enum program_action action)
{
        return configured_timeout(c, action).us == 0;
}

bool ocf_metadata_is_pending(const struct ocf_metadata *metadata, const struct config_resource *c,
                             enum program_action action)
{
        return metadata->pending && ocf_metadata_supplies_timeout(c, action);
}

span ocf_metadata_action_timeout(const struct ocf_metadata *metadata, const struct config_resource *c,
                                 enum program_action action)
{
        return ocf_metadata_supplies_timeout(c, action) ? metadata->timeout[action]
                                                        : configured_timeout(c, action);
}

span ocf_metadata_monitor_interval(const struct ocf_metadata *metadata, bool promoted)
{
        return promoted && metadata->promoted_interval.us > 0 ? metadata->promoted_interval
                                                              : metadata->interval;
}

/* --- Reloadable parameters --- */

/* Returns true if each NAME=VALUE entry of `a` either appears unchanged in `b`, or can be changed by the
 * agent's action reload-agent. */
static bool are_changes_reloadable(const struct ocf_metadata *metadata, char *const *a, char *const *b)
{
        char name[256];

        for (; a && *a; a++) {
                text_format(name, sizeof(name), "%.*s", (int)strcspn(*a, "="), *a);
                if (!text_is_listed(*a, b) && !text_list_contains(metadata->reloadable, name))
                        return false;
        }
        return true;
}

bool ocf_reload_is_possible(const struct resource *r, const struct ocf_metadata *metadata,
                            const struct config_resource *config)
{
        struct config_resource rest = *config;

        if (r->config.kind != RESOURCE_OCF || config->kind != RESOURCE_OCF)
                return false;
        rest.ocf.parameters = r->config.ocf.parameters;
        return r->state == RESOURCE_STARTED && metadata->reloadable && resource_matches_config(r, &rest) &&
               are_changes_reloadable(metadata, r->config.ocf.parameters, config->ocf.parameters) &&
               are_changes_reloadable(metadata, config->ocf.parameters, r->config.ocf.parameters);
}

int ocf_reload_stage_parameters(const struct resource *r, const struct config_resource *config,
                                char ***pending)
{
        bool same = resource_matches_config(r, config);

        argv_free(*pending);
        *pending = same ? nullptr : resource_strv_copy(config->ocf.parameters);
        return same || *pending ? 0 : -ENOMEM;
}

void ocf_reload_commit_parameters(struct resource *r, char ***pending)
{
        if (!*pending)
                return;
        argv_free(r->config.ocf.parameters);
        r->config.ocf.parameters = *pending;
        *pending = nullptr;
}
