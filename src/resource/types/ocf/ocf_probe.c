/* Probes an OCF agent periodically on standby nodes, and raises a problem if the agent cannot work there. */
#include "resource/types/ocf/ocf_probe.h"

#include "base/duration.h"
#include "base/parse.h"
#include "base/problem/types.h"
#include "resource/agent/agent.h"
#include "resource/types/ocf/crm_tools.h"

#include <errno.h>
#include <string.h>

#define PROBE_INTERVAL         span_s(35)
#define RETRY_INTERVAL         span_s(20)
#define TIMEOUT_MIN            span_s(20)
#define SLOW_FAILURE_THRESHOLD span_s(8)
/* Printed by check_binary in the agents' shell library. */
#define MISSING_COMMAND_PREFIX "couldn't find command: "

/* Returns true if another resource or group starts before `r`. That predecessor might provide what the agent
 * reports as missing on a standby node, such as a file system with its configuration. */
static bool starts_after_other_resource(const struct resource *r)
{
        const struct config_group *g = resource_find_group(r);

        return !g || (g->after && g->after[0]) || (g->with && g->with[0]) || g->resource_count == 0 ||
               !resource_matches_config(r, &g->resource[0]);
}

/* Returns true if the agent's output reports a missing command that should be installed on every node: one
 * that is searched in the PATH, or is under /usr, /bin or /sbin. A command at another path might be on shared
 * storage that is not mounted here. */
static bool is_system_command_missing(const char *output)
{
        const char *name = strstr(output, MISSING_COMMAND_PREFIX);

        if (!name)
                return false;
        name += strlen(MISSING_COMMAND_PREFIX);
        return name[0] != '/' || text_starts_with(name, "/usr/") || text_starts_with(name, "/bin/") ||
               text_starts_with(name, "/sbin/");
}

void ocf_probe_start_timing(struct ocf_probe *probe)
{
        probe->is_timed = true;
        probe->started_at = instant_now();
}

/* Updates the time that a probe may take: twice as long as the slowest probe that has returned a result. */
static void update_expected_duration(struct ocf_probe *probe, const struct action_result *result)
{
        if (probe->is_timed && !result->aborted && !result->timed_out)
                probe->readiness.expected_duration =
                        span_max(probe->readiness.expected_duration,
                                 span_multiply(span_between(probe->started_at, instant_now()), 2));
        probe->is_timed = false;
}

void ocf_probe_record_result(struct ocf_probe *probe, const struct action_result *result)
{
        int code = program_exit_code(result);
        bool refuses = code == AGENT_NOT_INSTALLED || code == AGENT_NOT_CONFIGURED;
        char text[AGENT_TEXT_SIZE];

        update_expected_duration(probe, result);
        if (result->aborted)
                return;
        if (result->timed_out)
                readiness_record_failure(&probe->readiness, instant_now(), &problem_agent_probe_failed,
                                         "the probe of agent %s timed out (monitor action)",
                                         config_as_ocf(&probe->program->r.config)->agent);
        else if (refuses && (!starts_after_other_resource(&probe->program->r) ||
                             is_system_command_missing(result->output)))
                readiness_record_failure(
                        &probe->readiness, instant_now(), &problem_agent_cannot_run,
                        "agent %s cannot work on this node: %s",
                        config_as_ocf(&probe->program->r.config)->agent,
                        agent_describe_result(result->status, result->output, result->text, text));
        else
                readiness_record_success(&probe->readiness, instant_now());
}

static void on_probe_done(void *user, const struct action_result *result)
{
        struct ocf_probe *probe = user;

        probe->action = nullptr;
        ocf_probe_record_result(probe, result);
}

/* Starts a probe. It runs outside the resource's cgroup, because a stop would mistake it for a leftover
 * process there. */
static int start_probe(struct ocf_probe *probe)
{
        const struct program_resource *p = probe->program;
        const struct engine_setup *setup = &p->r.context->setup;
        struct config_resource config = p->r.config;
        const struct agent_call call = {.resource = &config,
                                        .action = "monitor",
                                        .timeout = span_max(p->ops->timeout(p, PROGRAM_PROBE), TIMEOUT_MIN),
                                        .node = setup->config->node[setup->self].name,
                                        .tools_dir = crm_tools_directory_for_agent(&p->r)};

        config.ocf.check_level = 0; /* Higher check levels might write data. */
        agent_create_temp_directory();
        ocf_probe_start_timing(probe);
        struct action_request want = {.argv = (char *[]){(char *)probe->agent, "monitor", nullptr},
                                      .env = agent_build_environment(&call),
                                      .cgroup = "",
                                      .timeout = call.timeout};
        int error = want.env ? action_run(setup->loop, &want, on_probe_done, probe, &probe->action) : -ENOMEM;
        argv_free((char **)want.env);
        return error;
}

/* Raises a problem and returns true if the running probe has taken much longer than earlier ones. This
 * reports a hang early, because the timeout that many agents recommend is very long. The probe is not
 * terminated. */
static bool report_if_probe_hangs(const struct ocf_probe *probe, const struct problem_sink *to)
{
        const struct readiness_check *check = &probe->readiness;
        span allowed = span_max(check->expected_duration, TIMEOUT_MIN);
        char text[DURATION_TEXT_SIZE];

        if (!check->running || check->expected_duration.us == 0 ||
            !instant_reached(to->now, instant_add(check->started, allowed)))
                return false;
        problem_raise(to, &problem_agent_probe_failed,
                      "the probe of agent %s has not finished within %s (monitor action)",
                      config_as_ocf(&probe->program->r.config)->agent, duration_format(allowed, text));
        return true;
}

void ocf_probe_check_readiness(struct ocf_probe *probe, const struct problem_sink *to)
{
        const struct resource *r = &probe->program->r;
        struct readiness_check *check = &probe->readiness;

        check->subject = "the agent";
        check->interval = PROBE_INTERVAL;
        check->retry_interval = RETRY_INTERVAL;
        check->conclusive_after = SLOW_FAILURE_THRESHOLD;
        if (r->state == RESOURCE_STARTED)
                readiness_record_success(check, to->now);
        if (r->maintenance || (r->state != RESOURCE_STOPPED && !r->probe_failed))
                return;
        int error = !probe->action && readiness_begin_if_due(check, to) ? start_probe(probe) : 0;
        if (error)
                readiness_record_failure(check, to->now, &problem_agent_probe_failed,
                                         "cannot run the probe of agent %s: %s",
                                         config_as_ocf(&r->config)->agent, strerror(-error));
        if (!report_if_probe_hangs(probe, to))
                readiness_report(check, to);
}

void ocf_probe_cancel(struct ocf_probe *probe)
{
        probe->is_timed = false;
        if (!probe->action)
                return;
        action_kill(probe->action);
        readiness_reset(&probe->readiness);
}

void ocf_probe_destroy(struct ocf_probe *probe)
{
        ocf_probe_cancel(probe);
        action_free(probe->action);
}
