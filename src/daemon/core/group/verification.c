/* The verification of the groups on this node (verification.h). */
#include "daemon/core/group/verification.h"

#include "cluster/placement/planned.h"
#include "config/resource_type.h"
#include "daemon/core/problems/missing_files.h"
#include "resource/types/database/data_helper.h"
#include "resource/types/database/database.h"

#include <string.h>

/* A program counts as started before it has read its configuration, so it must also survive for this long. */
#define PROGRAM_SURVIVAL_TIME span_s(1)
/* Ends a trial in which a check never gets a result, so that the setting `restart` applies again. */
#define TRIAL_DURATION_MAX span_s(120)

/* A trap check waits for a message from outside, which may be due only hours later. */
static bool gives_prompt_result(const struct config_check *check)
{
        return check->type != CHECK_TRAP;
}

static const struct replica_view *get_replica_view(const struct core *core, int group)
{
        return core->settings->group[group].replicated ? engine_get_replica_view(core->engine, group)
                                                       : nullptr;
}

/* --- On a node that does not run the group --- */

static bool node_checks_lack_result(const struct core *core)
{
        const struct config_node *n = &core->config->node[core->self];
        char unused[REASON_TEXT_SIZE];
        struct check_result result;

        for (size_t i = 0; core->checker && i < n->check_count; i++)
                if (gives_prompt_result(&n->check[i]) &&
                    checker_get_result(core->checker, n->check[i].id, &result, unused) &&
                    result.state == CHECK_STATE_UNKNOWN)
                        return true;
        return false;
}

void core_verification_on_problems(struct core *core, const struct problem_list *own)
{
        struct verification_masks masks = {.pending = node_checks_lack_result(core) ? UINT64_MAX : 0};
        uint64_t losing = 0;

        for (const struct problem *p = own->item; p < own->item + own->count; p++) {
                int group = p->group[0] ? config_find_group(core->config, p->group) : -1;
                uint64_t groups = group >= 0 ? 1ULL << group : p->group[0] ? 0 : UINT64_MAX;
                losing |= p->loses_data ? groups : 0;
                if (strcmp(p->node, core->config->node[core->self].name) != 0)
                        continue;
                if (p->disqualifies && p->confirmed)
                        masks.failed |= groups;
                else if (p->disqualifies ||
                         (group >= 0 && problem_type_of(p->code)->effect == EFFECT_UNVERIFIED))
                        masks.pending |= groups;
        }
        for (size_t g = 0; g < core->config->group_count; g++) {
                struct group_verification *v = &core->started[g].verification;
                const struct replica_view *view = get_replica_view(core, (int)g);
                v->as_standby = (uint8_t)verification_from_masks(&masks, g);
                v->may_lose_data = losing >> g & 1 || (view && view->loss_unknown);
        }
}

static enum verification verify_standby(const struct core *core, int group)
{
        enum verification problems = core->started[group].verification.as_standby,
                          files = core_missing_files_verify(core, group);

        return problems > files ? problems : files;
}

/* --- On the node that runs the group --- */

void core_verification_on_start(struct core *core, int group, bool trial)
{
        struct group_verification *v = &core->started[group].verification;

        *v = (struct group_verification){
                .is_trial = trial, .as_standby = v->as_standby, .may_lose_data = v->may_lose_data};
        engine_forbid_restarts(core->engine, group, trial);
}

void core_verification_on_failure(struct core *core, int group)
{
        core->started[group].verification.has_failed = true;
        core->started[group].verification.up_since = (instant){0};
}

static bool has_survived(const struct config_group *g, instant up_since, instant now)
{
        if (instant_reached(now, instant_add(up_since, PROGRAM_SURVIVAL_TIME)))
                return true;
        for (size_t i = 0; i < g->resource_count; i++)
                if (resource_type_of(&g->resource[i])->runs_user_program)
                        return false;
        return true;
}

static bool gets_maintenance_page(const struct core *core, const struct config_check *check)
{
        char unused[REASON_TEXT_SIZE];
        struct check_result result;

        return checker_get_result(core->checker, check->id, &result, unused) &&
               result.condition == CONDITION_MAINTENANCE;
}

bool core_verification_accepts_page(const struct core *core, int group, size_t check)
{
        const struct group_runtime *r = &core->started[group];

        return !r->verification.is_trial &&
               (r->passed_checks & 1U << check ||
                instant_reached(instant_now(), r->verification.page_doubted_until));
}

static bool have_checks_passed(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        const struct group_runtime *r = &core->started[group];

        for (size_t i = 0; core->checker && i < g->check_count; i++)
                if (gives_prompt_result(&g->check[i]) && !g->check[i].everywhere &&
                    !g->check[i].report_only && !(r->passed_checks & 1U << i) &&
                    !(core_verification_accepts_page(core, group, i) &&
                      gets_maintenance_page(core, &g->check[i])))
                        return false;
        return !r->verification.has_failed ||
               core_get_group_check_result(core, g->name) != ENGINE_CHECKS_FAIL;
}

/* A database counts as started while haven-data applies new settings to it. */
static bool is_applying_settings(const struct core *core, int group)
{
        const struct replica_view *view = get_replica_view(core, group);

        return view && view->helper && data_helper_has_unproven_settings(view->helper);
}

static enum verification verify_running_group(struct core *core, int group, instant now)
{
        struct group_verification *v = &core->started[group].verification;
        enum engine_progress progress = engine_get_progress(core->engine, group);

        if (progress == ENGINE_PROGRESS_NOT_UP || is_applying_settings(core, group))
                v->up_since = (instant){0};
        else if (v->up_since.us == 0)
                v->up_since = now;
        bool passed = v->up_since.us && has_survived(&core->config->group[group], v->up_since, now) &&
                      (progress == ENGINE_PROGRESS_UP_IN_PART || have_checks_passed(core, group));
        if (v->is_trial && (passed || (v->up_since.us &&
                                       instant_reached(now, instant_add(v->up_since, TRIAL_DURATION_MAX))))) {
                v->is_trial = false;
                engine_forbid_restarts(core->engine, group, false);
        }
        v->has_failed &= !passed;
        return passed ? VERIFICATION_PASSED : v->has_failed ? VERIFICATION_FAILED : VERIFICATION_PENDING;
}

/* The application is probably being updated, and the target of a switchover would show the same page. */
static bool shows_maintenance_page(const struct core *core, const struct config_group *g)
{
        for (size_t i = 0; core->checker && i < g->check_count; i++)
                if (!g->check[i].everywhere && !g->check[i].report_only &&
                    gets_maintenance_page(core, &g->check[i]))
                        return true;
        return false;
}

void core_verification_before_reload(struct core *core)
{
        for (size_t g = 0; g < core->config->group_count; g++)
                core->started[g].verification.page_doubted_until =
                        shows_maintenance_page(core, &core->config->group[g])
                                ? INSTANT_LONG_AGO
                                : instant_add(instant_now(), TRIAL_DURATION_MAX);
}

static bool is_pinned(const struct core *core, int group)
{
        const struct replica_view *view = get_replica_view(core, group);

        return core->started[group].verification.may_lose_data ||
               (view && (view->status.long_write || view->status.warning[DATA_WARN_OUTSIDE_SOURCE][0])) ||
               shows_maintenance_page(core, &core->config->group[group]);
}

void core_verification_update(struct core *core)
{
        struct cluster_event event = {.type = CLUSTER_EV_VERIFICATION};
        instant now = instant_now();

        for (uint8_t g = 0; g < (uint8_t)core->config->group_count; g++) {
                bool runs = cluster_holds_group(core->cluster, core->config->group[g].id) &&
                            !cluster_is_group_parked(core->cluster, g) &&
                            !cluster_kept_connections(core->cluster, g, (uint8_t)core->self);
                enum verification v = runs ? verify_running_group(core, g, now) : verify_standby(core, g);
                verification_add_to_masks(&event.verification, g, v, runs && is_pinned(core, g));
        }
        if (!core->exiting && !planned_has_verification(core->cluster, &event.verification))
                core_dispatch_event(core, &event);
}
