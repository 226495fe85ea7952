/* Live migration of a group's only resource, with the OCF actions migrate_to and migrate_from. The cluster
 * state machine decides when each step runs (src/cluster/groups/migration.c).
 *
 * While the resource might be on either node, its state is RESOURCE_UNKNOWN. It is then not monitored, but
 * stopping the group does run its stop action. */
#include "resource/engine/group/group_internal.h"

#include "base/text.h"
#include "resource/agent/agent.h"
#include "resource/engine/exec/program.h"
#include "resource/types/ocf/crm_tools.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define POLL_INTERVAL          span_ms(20)
#define KILL_TIMEOUT           span_s(5)
#define MIGRATE_TO_CGROUP_NAME "migrate_to"

enum migration_stage {
        STAGE_IDLE,
        STAGE_QUEUED,  /* The migration step waits for the resource's running health check to finish. */
        STAGE_RUNNING, /* The agent is running. */
        STAGE_KILLING, /* migrate_to has failed, and its remaining processes are being killed. */
        /* A failed migrate_to has been killed, and the agent checks whether the resource still runs on this
         * node. */
        STAGE_PROBING,
};

struct group_migration {
        struct resource_group *group;
        enum engine_migration_step step;
        enum migration_stage stage;
        bool active;  /* A migration is in progress, so the resource might be on either node. */
        bool arrived; /* migrate_from has succeeded. */
        bool aborted;
        struct action *action;
        struct loop_timer *timer;
        instant kill_deadline;
        instant end_expected; /* By this time, the actions on both nodes have ended or timed out. */
        char peer[NAME_SIZE];
        char failure[PROGRAM_TEXT_SIZE + 128];
};

static const char *const step_action_names[] = {[ENGINE_MIGRATE_PREPARE] = "validate-all",
                                                [ENGINE_MIGRATE_TO] = "migrate_to",
                                                [ENGINE_MIGRATE_FROM] = "migrate_from"};

/* Returns the group's only resource, or NULL if a reload has made the group unsuitable for migration. */
static struct program_resource *get_migratable_resource(const struct resource_group *g)
{
        return g->count == 1 && g->resource[0]->ops == &resource_ops_ocf
                       ? (struct program_resource *)g->resource[0]
                       : nullptr;
}

/* Returns the cgroup for migrate_to. It lies below the resource's cgroup, so that the action can be killed
 * separately, even by the next haven-core. */
static const char *migrate_to_cgroup_path(const struct program_resource *p,
                                          char path[static CGROUP_PATH_SIZE])
{
        path[0] = '\0';
        if (p->cgroup[0])
                text_format(path, CGROUP_PATH_SIZE, "%s/" MIGRATE_TO_CGROUP_NAME, p->cgroup);
        return path;
}

static bool is_source_node(const struct group_migration *m)
{
        return m->step == ENGINE_MIGRATE_TO || m->step == ENGINE_MIGRATE_ABORT;
}

static void finish_migration_step(struct group_migration *m, enum engine_report_type kind)
{
        m->stage = STAGE_IDLE;
        if (is_source_node(m) && kind != ENGINE_MIGRATED)
                m->active = false;
        group_send_report(m->group, kind, m->failure);
}

static void kill_migrate_to_action(struct group_migration *m)
{
        char path[CGROUP_PATH_SIZE];

        resource_cgroup_kill(migrate_to_cgroup_path(get_migratable_resource(m->group), path));
        m->stage = STAGE_KILLING;
        m->kill_deadline = instant_add(instant_now(), KILL_TIMEOUT);
        loop_timer_set(m->timer, POLL_INTERVAL);
}

static void fail_migration_step(struct group_migration *m, const char *cause)
{
        text_format(m->failure, sizeof(m->failure), "action %s: %s", step_action_names[m->step], cause);
        if (m->step == ENGINE_MIGRATE_TO)
                kill_migrate_to_action(m);
        else
                finish_migration_step(m, ENGINE_MIGRATION_FAILED);
}

static void on_action_done(void *user, const struct action_result *result)
{
        struct group_migration *m = user;
        struct program_resource *p = get_migratable_resource(m->group);
        char text[PROGRAM_TEXT_SIZE], path[CGROUP_PATH_SIZE];
        bool optional =
                m->step == ENGINE_MIGRATE_PREPARE && program_exit_code(result) == AGENT_NOT_IMPLEMENTED;

        m->action = nullptr;
        if (p)
                resource_cgroup_remove(migrate_to_cgroup_path(p, path));
        if (!m->active || !p) {
                group_run_state_machine(m->group); /* A stop might be waiting for this action. */
        } else if (action_succeeded(result) || optional) {
                resource_set_seen_running(&p->r, true);
                m->arrived = m->step == ENGINE_MIGRATE_FROM;
                finish_migration_step(m, ENGINE_MIGRATED);
        } else if (m->aborted) {
                fail_migration_step(m, "canceled, because the target node can no longer accept the resource");
        } else if (result->timed_out && m->step == ENGINE_MIGRATE_TO) {
                fail_migration_step(m, "timed out (setting 'migration-timeout')");
        } else {
                fail_migration_step(m, p->ops->describe_result(p, PROGRAM_START, result, text));
        }
}

static int run_migration_action(struct group_migration *m, struct program_resource *p)
{
        const struct engine_setup *setup = &p->r.context->setup;
        const char *self = setup->config->node[setup->self].name;
        char agent[AGENT_PATH_SIZE], cgroup[CGROUP_PATH_SIZE], source[NAME_SIZE + 48], target[NAME_SIZE + 48];
        bool sends = is_source_node(m);
        struct config_resource config = p->r.config;

        /* At check level 10 (OCF_CHECK_LEVEL), the agent's validate-all action examines the node, and not
         * only the parameters. */
        config.ocf.check_level = 10;
        text_format(source, sizeof(source), "OCF_RESKEY_CRM_meta_migrate_source=%s", sends ? self : m->peer);
        text_format(target, sizeof(target), "OCF_RESKEY_CRM_meta_migrate_target=%s", sends ? m->peer : self);
        const struct agent_call call = {.resource = &config,
                                        .action = step_action_names[m->step],
                                        .timeout = sends ? config.ocf.migration_timeout
                                                         : p->ops->timeout(p, PROGRAM_START),
                                        .node = self,
                                        .tools_dir = crm_tools_directory_for_agent(&p->r),
                                        .extra_env = (char *[]){source, target, nullptr}};
        struct action_request want = {.argv = (char *[]){agent, (char *)call.action, nullptr},
                                      .cgroup = sends ? migrate_to_cgroup_path(p, cgroup) : p->cgroup,
                                      .timeout = call.timeout};

        agent_path(config.ocf.agent, agent);
        agent_create_temp_directory();
        if (p->cgroup[0] &&
            (resource_cgroup_create(p->cgroup) != 0 || resource_cgroup_create(want.cgroup) != 0)) {
                p->cgroup[0] = '\0';
                want.cgroup = "";
        }
        want.env = agent_build_environment(&call);
        int error = want.env ? action_run(setup->loop, &want, on_action_done, m, &m->action) : -ENOMEM;
        argv_free((char **)want.env);
        return error;
}

static void begin_migration_step(struct group_migration *m, struct program_resource *p)
{
        if (is_source_node(m) && (m->group->state != GROUP_UP || p->r.state != RESOURCE_STARTED)) {
                text_copy(m->failure, sizeof(m->failure), "the resource has failed or is being restarted");
                finish_migration_step(m, ENGINE_LOST_IN_MIGRATION);
                return;
        }
        m->end_expected = instant_add(instant_now(), span_add(p->r.config.ocf.migration_timeout,
                                                              p->ops->timeout(p, PROGRAM_START)));
        p->r.state = RESOURCE_UNKNOWN;
        p->r.probe_failed = false;
        text_format(p->r.text, sizeof(p->r.text), "live migration %s %s", is_source_node(m) ? "to" : "from",
                    m->peer);
        if (m->step == ENGINE_MIGRATE_ABORT) {
                text_copy(m->failure, sizeof(m->failure), "haven-core was restarted during the migration");
                if (p->cgroup[0])
                        kill_migrate_to_action(m);
                /* Without a cgroup, the migrate_to process that the previous haven-core started cannot be
                 * found and killed. That process might still complete the migration. */
                else
                        finish_migration_step(m, ENGINE_LOST_IN_MIGRATION);
                return;
        }
        m->stage = STAGE_RUNNING;
        int error = m->aborted ? -ECANCELED : run_migration_action(m, p);
        if (error)
                fail_migration_step(m, strerror(-error));
}

static void on_migration_timer(void *user)
{
        struct group_migration *m = user;
        struct program_resource *p = get_migratable_resource(m->group);
        char path[CGROUP_PATH_SIZE];

        if (!p) {
                text_copy(m->failure, sizeof(m->failure),
                          "live migration requires a group with exactly one ocf resource");
                finish_migration_step(m,
                                      is_source_node(m) ? ENGINE_LOST_IN_MIGRATION : ENGINE_MIGRATION_FAILED);
        } else if (m->stage == STAGE_QUEUED && !p->action && p->r.state != RESOURCE_PROBING) {
                begin_migration_step(m, p);
        } else if (m->stage == STAGE_KILLING &&
                   !liveness_cgroup_is_populated(migrate_to_cgroup_path(p, path))) {
                resource_cgroup_remove(path);
                m->stage = STAGE_PROBING;
                loop_timer_set(m->timer, POLL_INTERVAL);
                resource_probe(&p->r, false);
        } else if (m->stage == STAGE_KILLING && instant_reached(instant_now(), m->kill_deadline)) {
                finish_migration_step(m, ENGINE_LOST_IN_MIGRATION);
        } else if (m->stage == STAGE_PROBING && p->r.state != RESOURCE_PROBING) {
                finish_migration_step(m, p->r.state == RESOURCE_STARTED ? ENGINE_MIGRATION_FAILED
                                                                        : ENGINE_LOST_IN_MIGRATION);
        } else {
                loop_timer_set(m->timer, POLL_INTERVAL);
        }
}

int group_migration_new(struct resource_group *g)
{
        g->migration = calloc(1, sizeof(*g->migration));
        if (!g->migration)
                return -ENOMEM;
        g->migration->group = g;
        g->migration->timer = loop_timer_new(g->context->setup.loop, on_migration_timer, g->migration);
        return g->migration->timer ? 0 : -ENOMEM;
}

void group_migration_free(struct group_migration *m)
{
        if (!m)
                return;
        action_free(m->action);
        loop_timer_free(m->timer);
        free(m);
}

void engine_migrate_group(struct engine *e, int group, struct engine_epoch epoch,
                          enum engine_migration_step step, const char *peer)
{
        struct resource_group *g = engine_group(e, group);
        struct group_migration *m = g->migration;

        if (step == ENGINE_MIGRATE_ABORT && m->active) {
                m->aborted = true;
                if (m->action)
                        action_terminate(m->action);
                return;
        }
        g->epoch = epoch;
        /* Treat the group as up on the target node, because an idle group would regard the arriving resource
         * as started outside haven and stop it. */
        if (step == ENGINE_MIGRATE_PREPARE) {
                g->start_scope = ENGINE_START_WARM;
                group_set_state(g, GROUP_UP);
        }
        m->step = step;
        m->stage = STAGE_QUEUED;
        m->active = true;
        m->arrived = m->aborted = false;
        m->failure[0] = '\0';
        text_copy(m->peer, sizeof(m->peer), peer);
        loop_timer_set(m->timer, SPAN_ZERO);
}

const char *resource_group_migration_state(const struct resource_group *g)
{
        return !g->migration->active ? nullptr : is_source_node(g->migration) ? "stopping" : "starting";
}

bool group_is_migrating(const struct resource_group *g)
{
        return g->migration->active;
}

bool group_migration_delays_shutdown(const struct resource_group *g)
{
        return g->migration->active && instant_before(instant_now(), g->migration->end_expected);
}

bool group_migration_complete(struct resource_group *g)
{
        struct group_migration *m = g->migration;

        if (!m->active)
                return false;
        m->active = false;
        if (m->arrived) {
                resource_group_adopt(g, g->epoch);
                return true;
        }
        /* The migration did not finish. Stop the resource before starting it here, because a partly migrated
         * instance might answer the agent's probe like a working one. */
        for (size_t i = 0; i < g->count; i++)
                g->resource[i]->probe_failed = true;
        g->was_fully_started = false;
        g->restart_count = g->recover_from = 0;
        group_set_state(g, GROUP_RECOVERING);
        group_run_state_machine(g);
        return true;
}

void group_migration_cancel(struct resource_group *g)
{
        struct group_migration *m = g->migration;
        const struct program_resource *p = get_migratable_resource(g);
        char path[CGROUP_PATH_SIZE];

        m->active = false;
        m->stage = STAGE_IDLE;
        loop_timer_cancel(m->timer);
        if (m->action)
                action_kill(m->action);
        if (p && liveness_cgroup_is_populated(migrate_to_cgroup_path(p, path)))
                resource_cgroup_kill(path);
}

bool group_migration_delays_stop(const struct resource_group *g)
{
        return g->migration->action != nullptr;
}
