/* Runs the actions of haven-volume for the driver, and reads their output. */
#include "resource/types/volume/volume_internal.h"

#include "base/child/environment.h"
#include "base/parse.h"
#include "base/text.h"
#include "resource/agent/agent.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>

/* Returns the value of the first line "haven-KEY:VALUE" from `output` on, or NULL. */
static const char *find_fact(const char *output, const char *key)
{
        char prefix[PROBLEM_CODE_SIZE + 32];
        size_t n = text_format(prefix, sizeof(prefix), "haven-%s:", key);

        for (const char *at = output; *at; at += strcspn(at, "\n"), at += *at == '\n')
                if (text_starts_with(at, prefix))
                        return at + n;
        return nullptr;
}

bool volume_read_fact(const char *output, const char *key, char *value, size_t size)
{
        const char *at = find_fact(output, key);

        if (at)
                text_format(value, size, "%.*s", (int)strcspn(at, "\n"), at);
        return at;
}

uint64_t volume_read_number(const char *output, const char *key, uint64_t fallback)
{
        char text[24];

        if (volume_read_fact(output, key, text, sizeof(text)))
                (void)number_parse(text, 0, UINT64_MAX, &fallback);
        return fallback;
}

static char **build_environment(const struct volume_resource *v)
{
        const struct resource *r = &v->r;
        const struct engine_setup *setup = &r->context->setup;
        const struct volume_settings *s = config_as_volume(&r->config);
        struct variable_list list = {0};

        variable_list_add(&list, "%s", CHILD_PATH_VARIABLE);
        variable_list_add(&list, "VOLUME_NAME=%s", r->config.name);
        variable_list_add(&list, "VOLUME_NODE=%s", setup->config->node[setup->self].name);
        variable_list_add(&list, "VOLUME_STATE_DIR=%s/%s.%s", setup->data_dir, r->group, r->config.name);
        variable_list_add(&list, "VOLUME_RUN_DIR=" VOLUME_RUN_DIR "/%s", r->config.name);
        variable_list_add(&list, "VOLUME_HOLD=%s/" VOLUME_HOLD_FILE, setup->run_dir);
        variable_list_add(&list, "VOLUME_DEVICE=%s", v->drbd ? v->drbd->config.drbd.device : "");
        variable_list_add(&list, "VOLUME_GROUP=%s", s->volume_group);
        variable_list_add(&list, "VOLUME_SIZE=%" PRIu64,
                          v->lacks_store
                                  ? volume_choose_size(v)
                                  : MAX((uint64_t)s->size, v->peer.is_mounted ? v->peer.device_size : 0));
        if (s->size == 0) {
                variable_list_add(&list, "VOLUME_SIZE_IS_AUTOMATIC=1");
                variable_list_add(&list, "VOLUME_WANTED_SIZE=%" PRIu64,
                                  v->peer.is_mounted   ? v->peer.wanted_size
                                  : v->own.wanted_size ? v->peer.size
                                                       : 0);
                variable_list_add(&list, "VOLUME_NEEDED_SIZE=%" PRIu64,
                                  v->own.incoming > 0 ? v->needed_size : 0);
        }
        variable_list_add(&list, "VOLUME_PEER_SIZE=%" PRIu64, v->view.status.answers ? v->peer.size : 0);
        variable_list_add(&list, "VOLUME_PEER_ENCRYPTION=%u", v->peer.encryption);
        variable_list_add(&list, "VOLUME_PEER_HAS_DATA=%s", v->peer.content == CONTENT_PRESENT ? "1" : "");
        variable_list_add(&list, "VOLUME_ACCEPTS_UNENCRYPTED=%s", s->accepts_unencrypted ? "1" : "");
        variable_list_add(&list, "VOLUME_ACCEPTS_NO_QUOTAS=%s", s->accepts_no_quotas ? "1" : "");
        if (r->state != RESOURCE_STARTING && r->pause != RESOURCE_PAUSE_IN_EFFECT)
                variable_list_add(&list, "VOLUME_SERVICES_RUN=1");
        if (config_volume_follows_projects(resource_find_group(r)))
                variable_list_add(&list, "VOLUME_KEEPS_PATHS=1");
        if (v->peer.is_mounted) {
                variable_list_add(&list, "VOLUME_PEER_PATHS=%s", v->peer.paths);
                variable_list_add(&list, "VOLUME_PEER_OWNERS=%s", v->peer.owners);
                if (v->view.status.data == DATA_REPLICA_VERIFIED &&
                    v->instructions.sync_set >> setup->self & 1)
                        variable_list_add(&list, "VOLUME_IS_SYNCHRONOUS=1");
        }
        return variable_list_finish(&list);
}

static void on_action_done(void *user, const struct action_result *result)
{
        struct volume_job *job = user;
        char text[AGENT_TEXT_SIZE] = "";

        job->action = nullptr;
        volume_wake(job->volume);
        for (const char *at = result->output; (at = find_fact(at, "event")); at += strcspn(at, "\n"))
                resource_report(&job->volume->r, RESOURCE_EV_INFO, "%.*s", (int)strcspn(at, "\n"), at);
        if (!job->on_done)
                return;
        if (!action_succeeded(result)) {
                (void)agent_describe_result(-1, result->output, result->text, text);
                job->due = instant_add(instant_now(), VOLUME_RETRY_DELAY);
        }
        text_copy(job->error, sizeof(job->error), text);
        job->on_done(job->volume, program_exit_code(result), result->output);
}

bool volume_job_start(struct volume_job *job, const char *action, span timeout, volume_job_fn *on_done)
{
        struct volume_resource *v = job->volume;
        char *argv[VOLUME_PATHS_MAX + 3] = {v->program, (char *)action};
        char *const *paths = config_volume_paths(&v->r.config);

        if (job->action || instant_before(instant_now(), job->due))
                return false;
        for (size_t i = 0; paths[i]; i++)
                argv[i + 2] = paths[i];
        char **environment = build_environment(v);
        const struct action_request request = {
                .argv = argv, .env = environment, .cgroup = "", .timeout = timeout};
        int error = environment ? action_run(v->r.context->setup.loop, &request, on_action_done, job,
                                             &job->action)
                                : -ENOMEM;
        argv_free(environment);
        job->on_done = on_done;
        if (error)
                on_action_done(job,
                               &(struct action_result){.status = -1, .output = "", .text = strerror(-error)});
        return !error;
}

void volume_job_cancel(struct volume_job *job)
{
        if (job->action && job->on_done)
                action_kill(job->action);
        job->on_done = nullptr;
        job->due = INSTANT_LONG_AGO;
        job->error[0] = '\0';
}
