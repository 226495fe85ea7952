/* Runs the groups on this node. The state machine's actions are first recorded in shared memory and then
 * passed to the resource engine. Reports from the engine and results of health checks are turned into
 * events. */
#include "daemon/core/core.h"
#include "daemon/core/monitoring/watch.h"

#include "base/log.h"
#include "base/text.h"
#include "cluster/groups/maintenance.h"
#include "daemon/core/group/health.h"
#include "daemon/core/group/keep.h"
#include "daemon/core/group/verification.h"
#include "daemon/core/problems/clients.h"
#include "daemon/core/problems/inspection.h"
#include "daemon/core/quorum/quorum.h"
#include "daemon/core/quorum/unfence.h"
#include "net/address/orphans.h"
#include "net/address/remove.h"
#include "resource/engine/hang/sockets.h"
#include "resource/types/database/database.h"
#include "state/state_file.h"

#include <stdio.h>
#include <string.h>

static struct shared_group *get_group_shared_memory_entry(struct core *core, int group)
{
        return shared_group_find_or_add(core->inherited.shared, core->config->group[group].id);
}

static struct engine_epoch to_engine_epoch(struct epoch e)
{
        return (struct engine_epoch){.term = e.term, .n = e.n};
}

/* Records the group's addresses in shared memory. This must happen before they are added to the kernel, so
 * that the supervisor can find and remove them. Returns false if an address cannot be recorded. */
static bool mark_addresses_held(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        struct address *a;
        size_t n = 0;

        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                if (r->kind != RESOURCE_ADDRESS)
                        continue;
                a = engine_get_address(core->engine, group, n++);
                if (!shared_address_mark_held(core->inherited.shared, &r->address.ip, r->address.prefix,
                                              a ? address_ifindex(a) : 0))
                        return false;
        }
        return true;
}

static bool is_address_configured(const struct config *c, const struct ip *ip)
{
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (c->group[g].resource[i].kind == RESOURCE_ADDRESS &&
                            ip_equal(&c->group[g].resource[i].address.ip, ip))
                                return true;
        return false;
}

bool core_has_unconfigured_address(const struct core *core)
{
        struct shared_state *shared = core->inherited.shared;

        for (size_t i = 0; i < SHARED_ADDRESS_CAPACITY; i++)
                if (shared_entry_get_state(&shared_address_at(shared, i)->state) != SHARED_ENTRY_FREE &&
                    !is_address_configured(core->config, &shared_address_at(shared, i)->ip))
                        return true;
        return false;
}

void core_addresses_reload(struct core *core)
{
        struct shared_state *shared = core->inherited.shared;

        for (size_t i = 0; i < SHARED_ADDRESS_CAPACITY; i++) {
                struct shared_address *a = shared_address_at(shared, i);
                if (shared_entry_get_state(&a->state) == SHARED_ENTRY_HELD &&
                    !is_address_configured(core->config, &a->ip) && shared_address_begin_release(a))
                        shared_address_mark_free(a);
        }
        for (size_t g = 0; g < core->config->group_count; g++)
                if (shared_entry_get_state(&get_group_shared_memory_entry(core, (int)g)->state) ==
                            SHARED_ENTRY_HELD &&
                    !mark_addresses_held(core, (int)g))
                        log_error(
                                "group %s: cannot record a virtual IP for cleanup after a crash; if the haven-core process crashes, havend will not remove that address from this node, and you might have to remove it with 'ip address del'",
                                core->config->group[g].name);
}

static void for_each_address(struct core *core, int group, bool (*change)(struct shared_address *))
{
        const struct config_group *g = &core->config->group[group];
        struct shared_state *shared = core->inherited.shared;

        for (size_t i = 0; i < SHARED_ADDRESS_CAPACITY; i++)
                for (size_t r = 0; r < g->resource_count; r++)
                        if (g->resource[r].kind == RESOURCE_ADDRESS &&
                            shared_address_at(shared, i)->ip.family != 0 &&
                            ip_equal(&shared_address_at(shared, i)->ip, &g->resource[r].address.ip))
                                change(shared_address_at(shared, i));
}

static void mark_group_free(struct core *core, int group)
{
        for_each_address(core, group, shared_address_begin_release);
        for_each_address(core, group, shared_address_mark_free);
        shared_group_begin_release(get_group_shared_memory_entry(core, group));
        shared_group_mark_free(get_group_shared_memory_entry(core, group));
}

/* Starts a group that runs on all its nodes. Such a group needs no lease. It is therefore not marked as held
 * in shared memory, and the supervisor does not stop it when the lease expires. Only the epoch is recorded
 * there, so that a restarted haven-core can adopt the group. */
static void start_everywhere_group(struct core *core, const struct cluster_action *a)
{
        struct shared_group *g = get_group_shared_memory_entry(core, a->group);

        g->epoch_term = a->epoch.term;
        g->epoch_n = a->epoch.n;
        engine_start_group(core->engine, a->group, to_engine_epoch(a->epoch), ENGINE_START_ALL, false);
}

/* Records in shared memory whether the group has `exclusive = data`. The supervisor needs this flag because
 * it does not read the configuration. If such a group is still on this node when the lease has expired, the
 * supervisor lets the watchdog reset the machine. */
static void record_exclusive_data_flag(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        struct shared_state *shared = core->inherited.shared;

        shared->exclusive_data[get_group_shared_memory_entry(core, group) - shared->group] =
                g->exclusive == EXCLUSIVE_DATA;
}

void core_record_added_exclusive_data(struct core *core)
{
        for (int g = 0; g < (int)core->config->group_count; g++)
                if (core->config->group[g].exclusive == EXCLUSIVE_DATA &&
                    cluster_holds_group(core->cluster, core->config->group[g].id))
                        record_exclusive_data_flag(core, g);
}

/* Fails the action with an event of this type, because the group cannot be marked as held in shared memory. */
static void report_pending_cleanup(struct core *core, const struct cluster_action *a,
                                   enum cluster_event_type type)
{
        const char *text = "havend is still cleaning up after the group's previous run on this node";

        core_dispatch_event(core, &(struct cluster_event){
                                          .type = type, .group = a->group, .epoch = a->epoch, .text = text});
}

static void start_group(struct core *core, const struct cluster_action *a)
{
        if (core->config->group[a->group].everywhere) {
                start_everywhere_group(core, a);
                return;
        }
        if (core->started[a->group].keeps_connections)
                mark_group_free(core, a->group);
        core->started[a->group].keeps_connections = false;
        core_keep_update(core, a->group);
        record_exclusive_data_flag(core, a->group);
        if (a->parked)
                shared_group_set_epoch(get_group_shared_memory_entry(core, a->group), a->epoch);
        bool held = shared_group_mark_held(core->inherited.shared,
                                           get_group_shared_memory_entry(core, a->group), a->epoch);

        if (!held || !mark_addresses_held(core, a->group)) {
                if (held)
                        mark_group_free(core, a->group);
                report_pending_cleanup(core, a, CLUSTER_EV_START_FAILED);
                return;
        }
        engine_start_group(core->engine, a->group, to_engine_epoch(a->epoch), ENGINE_START_ALL, a->probe);
}

static void run_migration_step(struct core *core, const struct cluster_action *a,
                               enum engine_migration_step step)
{
        engine_migrate_group(core->engine, a->group, to_engine_epoch(a->epoch), step,
                             core->config->node[a->node].name);
}

/* Prepares this node as the target of a live migration. The group is marked as held in shared memory before
 * the resource arrives, so that the watchdog resets this machine if the lease expires while the resource is
 * here. */
static void prepare_migration(struct core *core, const struct cluster_action *a)
{
        record_exclusive_data_flag(core, a->group);
        if (shared_group_mark_held(core->inherited.shared, get_group_shared_memory_entry(core, a->group),
                                   a->epoch))
                run_migration_step(core, a, ENGINE_MIGRATE_PREPARE);
        else
                report_pending_cleanup(core, a, CLUSTER_EV_MIGRATED);
}

void core_mark_releasing_before_stop(struct core *core, const struct cluster_action *a)
{
        struct shared_state *shared = core->inherited.shared;

        if (a->type == ACTION_FREEZE) {
                shared_group_mark_frozen(get_group_shared_memory_entry(core, a->group));
                for_each_address(core, a->group, shared_address_begin_release);
        }
        if (a->type != ACTION_STOP && a->type != ACTION_MARK_STOP_PENDING)
                return;
        shared_group_begin_release(
                shared_group_find_or_add(shared, a->lock ? a->lock : core->config->group[a->group].id));
        if (!a->lock)
                for_each_address(core, a->group, shared_address_begin_release);
}

void core_execute_action(struct core *core, const struct cluster_action *a)
{
        if (a->lock) {
                core_locks_execute_action(core, a);
                return;
        }
        switch (a->type) {
        case ACTION_WARM:
                core_unfence_recheck_access(core, a->group);
                engine_start_group(core->engine, a->group, to_engine_epoch(a->epoch), ENGINE_START_WARM,
                                   false);
                break;
        case ACTION_START:
                core->started[a->group].adopted = core->started[a->group].failed_in_start = false;
                /* A process may have died unnoticed while it was frozen, so a resumed group may restart. */
                core_verification_on_start(core, a->group, a->trial && !a->parked);
                start_group(core, a);
                break;
        case ACTION_ADOPT:
                core->started[a->group].adopted = true;
                if (shared_entry_get_state(&get_group_shared_memory_entry(core, a->group)->state) !=
                    SHARED_ENTRY_RELEASING)
                        mark_addresses_held(core, a->group);
                engine_adopt_group(core->engine, a->group, to_engine_epoch(a->epoch));
                break;
        case ACTION_STOP:
                core_keep_prepare_stop(core, a);
                if (a->release_early)
                        engine_enable_early_release(core->engine, a->group);
                core_stop_group_after_commands(core, a->group);
                break;
        case ACTION_FREEZE: core_try_freeze_group(core, a->group, a->epoch); break;
        case ACTION_ANNOUNCE_ADDRESSES:
                engine_announce_addresses(core->engine, a->group);
                core_notify_repeat_master(core, a->group);
                break;
        case ACTION_PROBE_ADDRESSES: engine_start_address_probes(core->engine, a->group); break;
        case ACTION_CANCEL_PROBE: engine_cancel_address_probes(core->engine, a->group); break;
        case ACTION_MIGRATE_PREPARE: prepare_migration(core, a); break;
        case ACTION_MIGRATE_TO: run_migration_step(core, a, ENGINE_MIGRATE_TO); break;
        case ACTION_MIGRATE_ABORT: run_migration_step(core, a, ENGINE_MIGRATE_ABORT); break;
        case ACTION_MIGRATE_FROM: run_migration_step(core, a, ENGINE_MIGRATE_FROM); break;
        case ACTION_MARK_STOP_PENDING: break;
        case ACTION_FENCE: core_fence_node(core, a->node); break;
        }
}

/* --- Health checks --- */

static const struct config_check *find_check(const struct config *c, uint32_t id, int *ret_group)
{
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].check_count; i++)
                        if (c->group[g].check[i].id == id) {
                                *ret_group = (int)g;
                                return &c->group[g].check[i];
                        }
        return nullptr;
}

static void restart_check(struct core *core, const struct config_check *check)
{
        checker_stop_check(core->checker, check->id);
        int error = checker_start_check(core->checker, check->id, check);
        if (error)
                log_error(
                        "check %s cannot be started: %s; this check will not detect any failure until you fix the cause and run 'haven restart'",
                        check->name, strerror(-error));
}

/* Logs that a check of the group has gone up or down, and raises an alert unless it would be a duplicate. A
 * failure raises an alert only once, even if the check fails again after the group was restarted. A recovery
 * raises an alert only if the failure did. */
static void log_check_change(struct core *core, int group, int check, bool up, const char *text)
{
        uint8_t *down = &core->started[group].down_checks, bit = (uint8_t)(1U << check);
        bool was_down = *down & bit;
        unsigned alert = up && was_down ? ALERT_UP : !up && !was_down ? ALERT_DOWN : 0;

        core->started[group].unready_checks &= (uint8_t)~bit;
        *down = up ? *down & (uint8_t)~bit : *down | bit;
        core_log_event(core, up ? "check-up" : "check-down", up ? CODE_CHECK_PASSED : CODE_CHECK_FAILED,
                       core->config->group[group].name, alert, text);
}

/* Returns the mask of the group's checks whose failure restarts nothing. */
static uint8_t get_passive_checks(const struct config_group *g)
{
        unsigned mask = 0;

        for (size_t i = 0; i < g->check_count; i++)
                mask |= (unsigned)(g->check[i].everywhere || g->check[i].report_only) << i;
        return (uint8_t)mask;
}

enum engine_check_result core_get_group_check_result(void *user, const char *group)
{
        struct core *core = user;
        int g = config_find_group(core->config, group);
        enum engine_check_result all = g < 0 ? ENGINE_CHECKS_UNKNOWN : ENGINE_CHECKS_PASS;
        struct check_result result;
        char text[REASON_TEXT_SIZE];

        for (size_t i = 0; g >= 0 && i < core->config->group[g].check_count; i++) {
                uint32_t id = core->config->group[g].check[i].id;
                if (get_passive_checks(&core->config->group[g]) & 1U << i)
                        continue;
                bool known = core->checker && checker_get_result(core->checker, id, &result, text);
                bool is_down = known && result.state == CHECK_STATE_DOWN;
                bool is_busy = is_down ? result.condition == CONDITION_MAINTENANCE
                                       : known && check_is_stalled(result.condition);
                /* Rule V10: clients are better off with a busy instance than with none. */
                if (is_busy && core->config->group[g].everywhere && !core_health_has_healthy_peer(core, g))
                        continue;
                if (is_down || is_busy)
                        return ENGINE_CHECKS_FAIL;
                if (!known || result.state != CHECK_STATE_UP)
                        all = ENGINE_CHECKS_UNKNOWN;
        }
        return all;
}

/* While a failed check is tolerated, the node reports that it is degraded, so that the leader moves the group
 * to any better node that appears. */
static void set_tolerated_checks(struct core *core, int group, uint8_t checks, const char *text)
{
        const struct config_group *g = &core->config->group[group];
        char why[REASON_TEXT_SIZE], message[CLUSTER_TEXT_SIZE];
        struct check_result result;

        core->started[group].tolerated_checks = checks;
        for (size_t i = 0; i < g->check_count; i++)
                if (checks & 1U << i && checker_get_result(core->checker, g->check[i].id, &result, why)) {
                        text_format(message, sizeof(message),
                                    "check %s: %s; the group keeps running, because no better node exists",
                                    g->check[i].name, why);
                        text = message;
                        break;
                }
        core_set_obstacle(core, group, OBSTACLE_TOLERATED_CHECK, checks != 0, text);
}

static void on_check_down(struct core *core, int group, uint8_t check_bit, const char *text)
{
        const struct group_runtime *r = &core->started[group];
        struct check_remedy remedy = cluster_choose_check_remedy(
                core->cluster, (uint8_t)group,
                (struct check_history){.restarted = r->restarted,
                                       .passed_since_start = r->passed_checks & check_bit,
                                       .passed_on_node = r->passed_on_node & check_bit});

        if (engine_on_check_failed(core->engine, group, text, remedy.restart, remedy.keep))
                set_tolerated_checks(core, group, r->tolerated_checks | check_bit, text);
}

/* Returns why a check that is down needs no remedy yet, or NULL. */
static const char *find_excuse(struct core *core, int group, const struct config_check *check,
                               const struct check_result *result)
{
        const struct cluster_group *g = &core->settings->group[group];
        /* The last success was up to an interval before the first failure, which can have started late. */
        instant passed_at = instant_sub(result->failing_since, span_add(check->interval, span_ms(500)));

        if (result->condition == CONDITION_MAINTENANCE &&
            core_verification_accepts_page(core, group, (size_t)(check - core->config->group[group].check)))
                return "haven waits up to 10 min for the maintenance to end";
        if (check->everywhere &&
            !(core->started[group].passed_on_node & 1U << (check - core->config->group[group].check)) &&
            !instant_reached(instant_now(), instant_add(result->since, ROUTINE_OUTAGE_MAX)))
                return "haven waits, because the service may still be starting";
        struct ip target = core_check_target(check);
        if (is_address_configured(core->config, &target) &&
            engine_has_misaddressed_replies(core->engine, group, check->port))
                return "a restart cannot help, because the server replies from another address";
        for (uint64_t left = 1ULL << group | g->with | g->with_everywhere | g->after; left; left &= left - 1)
                if (engine_restart_explains_failure(core->engine, __builtin_ctzll(left), passed_at))
                        return "haven waits, because a service was restarted outside of haven";
        if (!check->report_only && !check->everywhere &&
            !core_check_in_startup_grace(core, group, (int)(check - core->config->group[group].check)) &&
            engine_examine(core->engine, group, result->failing_since))
                return "haven first runs the health checks of the containers";
        return nullptr;
}

/* Returns whether the result needs a reaction: the state has changed and is not excused, or the check still fails
 * after its excuse has ended. */
static bool needs_reaction(struct core *core, int group, const struct config_check *check,
                           const struct check_result *result)
{
        const struct config_group *g = &core->config->group[group];
        uint8_t *excused = &core->started[group].excused_checks, bit = (uint8_t)(1U << (check - g->check));
        bool is_down = result->state == CHECK_STATE_DOWN, was_excused = *excused & bit;
        const char *excuse = is_down ? find_excuse(core, group, check, result) : nullptr;
        char text[CLUSTER_TEXT_SIZE];

        if (!excuse && is_down && was_excused && result->failures == 0)
                return false; /* The check is about to come up. */
        *excused = excuse ? *excused | bit : *excused & (uint8_t)~bit;
        if (excuse && !was_excused) {
                text_format(text, sizeof(text), "check %s: %s; %s", check->name, result->text, excuse);
                core_log_event(core, "check-down", CODE_CHECK_FAILED, g->name, 0, text);
        }
        /* The checker knows when maintenance ends. The other excuse must be tested after each probe. */
        if (excuse && result->condition != CONDITION_MAINTENANCE)
                checker_report_each_failure(core->checker, check->id, UINT16_MAX);
        return !excuse && (result->changed || (is_down && was_excused));
}

static void report_stall(struct core *core, int group, const struct config_check *check,
                         const struct check_result *result)
{
        struct hang_target target = {.ip = core_check_target(check),
                                     .port = check->port ? check->port : core_check_tcp_port(check)};
        bool is_stalled = check_is_stalled(result->condition) && !check->everywhere && !check->report_only;

        text_copy(target.path, sizeof(target.path), check->socket ? check->socket : "");
        engine_set_check_stalled(core->engine, group, (int)(check - core->config->group[group].check),
                                 is_stalled ? &target : nullptr);
}

/* Returns whether the check was down before the group's restart, and has had twice the time that the last start took. */
static bool has_outlasted_restart(const struct group_runtime *r, int check)
{
        return r->down_checks & r->passed_on_node & 1U << check &&
               instant_reached(instant_now(), instant_add(r->at, span_multiply(r->warm_up, 2)));
}

/* A server that is still starting can fail in any way: a proxy, for example, answers with an error. A check that only
 * reports has no reason to hide such an answer. */
static bool excuse_during_start(struct core *core, int group, const struct config_check *check,
                                const struct check_result *result, const char *text)
{
        struct group_runtime *r = &core->started[group];
        int index = (int)(check - core->config->group[group].check);
        bool is_silent = result->reason == REASON_REFUSED || result->reason == REASON_RESPONSE_TIMEOUT;

        if (!core_check_in_startup_grace(core, group, index))
                return false;
        if (check->report_only || has_outlasted_restart(r, index))
                return is_silent;
        r->unready_checks |= (uint8_t)(1U << index);
        text_copy(r->unready_text, sizeof(r->unready_text), text);
        return true;
}

static void on_check_result(void *user, uint32_t id, const struct check_result *result)
{
        struct core *core = user;
        char text[CLUSTER_TEXT_SIZE];
        int group;
        const struct config_check *check;

        if (id & WATCH_CHECK_ID_FLAG) {
                core_watch_on_check_result(core, id, result);
                return;
        }
        if (core_health_on_check_result(core, id, result))
                return;
        check = find_check(core->config, id, &group);
        if (!check)
                return;
        const struct config_group *g = &core->config->group[group];
        if (g->everywhere && (result->changed || result->condition != CONDITION_NORMAL))
                engine_announce_addresses(core->engine, group);
        report_stall(core, group, check, result);
        uint8_t bit = (uint8_t)(1U << (check - g->check));
        if (check->everywhere && result->state == CHECK_STATE_UP)
                core->started[group].passed_on_node |= bit;
        if (!needs_reaction(core, group, check, result))
                return;
        snprintf(text, sizeof(text), "check %s: %s", check->name, result->text);
        if (check->everywhere) {
                if (result->state != CHECK_STATE_UNKNOWN)
                        log_check_change(core, group, (int)(check - g->check),
                                         result->state == CHECK_STATE_UP, text);
                core_health_update_local_services(core);
                return;
        }
        switch (result->state) {
        case CHECK_STATE_UNKNOWN:
                core_log_event(core, "check-unknown", CODE_CHECK_UNKNOWN, g->name, 0, text);
                break;
        case CHECK_STATE_UP:
                if (core_check_in_startup_grace(core, group, (int)(check - g->check)))
                        core->started[group].warm_up = span_between(core->started[group].at, instant_now());
                core->started[group].passed_checks |= bit;
                core->started[group].passed_on_node |= bit;
                log_check_change(core, group, (int)(check - g->check), true, text);
                set_tolerated_checks(core, group, core->started[group].tolerated_checks & ~bit, text);
                break;
        case CHECK_STATE_DOWN:
                if (excuse_during_start(core, group, check, result, text)) {
                        restart_check(core, check);
                        break;
                }
                log_check_change(core, group, (int)(check - g->check), false, text);
                if (check->report_only)
                        break;
                /* A check is expected to fail during a restart, and begins again afterwards. */
                if (!engine_is_restarting(core->engine, group))
                        core_verification_on_failure(core, group);
                if (check_is_stalled(result->condition))
                        engine_on_hang(core->engine, group, (int)(check - g->check));
                on_check_down(core, group, bit, text);
                break;
        }
        if (g->everywhere)
                core_health_update_local_services(core);
}

int core_checks_open(struct core *core)
{
        const char *path = CORE_RUN_PATH(core, "checks");
        char program[PATH_SIZE];
        bool any = false;
        int error;

        for (size_t i = 0; i < core->config->group_count; i++)
                any |= core->config->group[i].check_count > 0;
        any |= core->config->watch_count > 0 || core->config->node[core->self].check_count > 0;
        if (!any || core->checker)
                return 0;
        error = path_find_program("haven-checker", program);
        if (!error)
                error = checker_new(core->loop, program, on_check_result, core, &core->checker);
        if (error)
                return error;
        /* Load the results that the previous haven-core saved. Without them, all checks start as unknown. */
        checker_load_states(core->checker, path);
        checker_enable_autosave(core->checker, path);
        return 0;
}

static void start_group_checks(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        struct check_result result;
        char text[REASON_TEXT_SIZE];

        core->started[group].passed_checks = 0;
        for (size_t i = 0; core->checker && i < g->check_count; i++)
                if (core_start_check(core, "group", g->name, &g->check[i]) &&
                    checker_get_result(core->checker, g->check[i].id, &result, text) &&
                    /* The check has already passed, and kept running through a reload. */
                    result.state == CHECK_STATE_UP)
                        core->started[group].passed_checks |= (uint8_t)(1U << i);
        core->started[group].passed_on_node |= core->started[group].passed_checks;
}

static void stop_group_checks(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];

        for (size_t i = 0; core->checker && i < g->check_count; i++)
                if (!g->check[i].everywhere)
                        checker_stop_check(core->checker, g->check[i].id);
        core->started[group].unready_checks = 0;
        set_tolerated_checks(core, group, 0, "the group's checks have ended");
}

void core_checks_restart_failed(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        struct check_result result;
        char text[REASON_TEXT_SIZE];

        for (size_t i = 0; core->checker && i < g->check_count; i++)
                if (!g->check[i].everywhere &&
                    checker_get_result(core->checker, g->check[i].id, &result, text) &&
                    result.state == CHECK_STATE_DOWN)
                        restart_check(core, &g->check[i]);
}

/* Discards the saved health check results that show the group as healthy, if the group was adopted from the
 * previous haven-core and has now failed. Those results describe the old resources, and must not be applied
 * to the ones that are started in their place. */
static void discard_inherited_check_results(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];

        for (size_t i = 0; core->checker && core->started[group].adopted && i < g->check_count; i++)
                checker_discard_stale_state(core->checker, g->check[i].id, true);
        core->started[group].adopted = false;
}

/* Converts a set of checks from their positions in `old` to those in `fresh`. */
static uint8_t renumber_checks(uint8_t set, const struct config_group *old, const struct config_group *fresh)
{
        uint8_t result = 0;

        for (size_t i = 0; i < old->check_count; i++)
                for (size_t k = 0; set & 1U << i && k < fresh->check_count; k++)
                        if (fresh->check[k].id == old->check[i].id)
                                result |= (uint8_t)(1U << k);
        return result;
}

static void renumber_check_history(struct group_runtime *r, const struct config_group *old,
                                   const struct config_group *fresh)
{
        uint8_t tolerated = renumber_checks(r->tolerated_checks, old, fresh);

        r->down_checks = renumber_checks(r->down_checks, old, fresh);
        r->excused_checks = renumber_checks(r->excused_checks, old, fresh);
        r->unready_checks = renumber_checks(r->unready_checks, old, fresh);
        r->passed_on_node = renumber_checks(r->passed_on_node, old, fresh);
        if (tolerated) /* Otherwise core_checks_update_tolerated() ends the obstacle. */
                r->tolerated_checks = tolerated;
}

void core_checks_reload(struct core *core, const struct config *old)
{
        int group;

        for (size_t g = 0; g < core->config->group_count; g++) {
                int was = core_group_index(old, core->config->group[g].id);
                if (was >= 0)
                        renumber_check_history(&core->started[g], &old->group[was], &core->config->group[g]);
                core->started[g].verification.has_failed &= core->started[g].tolerated_checks != 0;
                core->started[g].restarted &= core->started[g].tolerated_checks != 0;
        }
        for (size_t g = 0; core->checker && g < old->group_count; g++)
                for (size_t i = 0; i < old->group[g].check_count; i++) {
                        uint32_t id = old->group[g].check[i].id;
                        const struct config_check *now = find_check(core->config, id, &group);
                        if (!now || (old->group[g].check[i].everywhere &&
                                     !core_health_runs_check_everywhere(core, group, now)))
                                checker_stop_check(core->checker, id);
                }
        for (size_t g = 0; g < core->config->group_count; g++)
                if (shared_entry_get_state(&get_group_shared_memory_entry(core, (int)g)->state) ==
                            SHARED_ENTRY_HELD ||
                    (core->config->group[g].everywhere &&
                     cluster_holds_group(core->cluster, core->config->group[g].id)))
                        start_group_checks(core, (int)g);
}

void core_checks_update_tolerated(struct core *core, int group)
{
        if (core->started[group].tolerated_checks &&
            core_get_group_check_result(core, core->config->group[group].name) == ENGINE_CHECKS_PASS)
                set_tolerated_checks(core, group, 0, "the group's checks pass");
}

/* --- Reports from the engine --- */

static void post_group_event(struct core *core, const struct engine_report *r, enum cluster_event_type kind,
                             bool yes)
{
        core_dispatch_event(core, &(struct cluster_event){.type = kind,
                                                          .group = (uint8_t)r->group,
                                                          .epoch = {.term = r->epoch.term, .n = r->epoch.n},
                                                          .yes = yes,
                                                          .repair = r->repair,
                                                          .text = r->text});
}

/* Returns the kind under which an event about a resource is logged. This is the name of the resource type,
 * except that PostgreSQL and MariaDB share the kind "database". */
static const char *event_kind_of_resource(enum resource_type_id kind)
{
        return resource_kind_is_database(kind) ? "database" : config_resource_type_name(kind);
}

/* Records the failure of a resource. No alert is raised if a failed health check or an earlier failure has
 * already raised one, if the group is in maintenance, or if clients still have all that they had before a reload. */
static void log_resource_failure(struct core *core, const struct engine_report *r)
{
        bool *missed = &core->started[r->group].down_alerted;
        bool changed = !*missed && !r->lacks_only_additions &&
                       !(core->started[r->group].down_checks &
                         ~get_passive_checks(&core->config->group[r->group])) &&
                       !engine_in_maintenance(core->engine, r->group);

        *missed |= changed;
        core_log_event(core, "group-broken", CODE_RESOURCE_FAILED, core->config->group[r->group].name,
                       changed ? ALERT_DOWN : 0, r->text);
}

static void log_group_restarted(struct core *core, const struct engine_report *r)
{
        const char *name = core->config->group[r->group].name;
        bool *missed = &core->started[r->group].down_alerted;
        char text[CLUSTER_TEXT_SIZE];

        core_log_event(core, "group-restarted", CODE_GROUP_RESTARTED, name, 0, r->text);
        snprintf(text, sizeof(text), "restarted on the same node after this failure: %s", r->text);
        if (*missed)
                core_raise_alert(core, ALERT_UP, "group-restarted", name, text);
        *missed = false;
}

static void report_restart_state(struct core *core, int group)
{
        uint64_t providers = 0;

        for (uint8_t g = 0; g < core->settings->group_count; g++)
                providers |= core->settings->group[g].restart_with;
        bool restarting = providers & 1ULL << group && engine_is_restarting(core->engine, group);
        if (!core->exiting && restarting != cluster_is_group_restarting(core->cluster, (uint8_t)group))
                core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_RESTARTING,
                                                                  .group = (uint8_t)group,
                                                                  .yes = restarting});
}

void core_report_group_restarts(struct core *core)
{
        for (int g = 0; g < (int)core->config->group_count; g++)
                if (cluster_is_group_restarting(core->cluster, (uint8_t)g) ||
                    engine_is_restarting(core->engine, g))
                        report_restart_state(core, g);
}

static void on_group_started(struct core *core, const struct engine_report *r)
{
        struct group_runtime *started = &core->started[r->group];

        if (!started->adopted)
                core_record_group_start(core, r->group);
        started->passed_on_node &= get_passive_checks(&core->config->group[r->group]);
        started->restarted = started->verification.has_failed;
        start_group_checks(core, r->group);
        started->down_alerted = false;
        started->down_checks &= get_passive_checks(&core->config->group[r->group]);
        core_verification_update(core); /* No heartbeat may show the start with an older result. */
        post_group_event(core, r, CLUSTER_EV_STARTED, started->failed_in_start);
}

static void on_group_failed(struct core *core, const struct engine_report *r)
{
        post_group_event(core, r, CLUSTER_EV_FAILED, r->held);
        if (!r->held)
                return;
        /* The attempts count as a new start. */
        core_verification_on_failure(core, r->group);
        discard_inherited_check_results(core, r->group);
        stop_group_checks(core, r->group);
        report_restart_state(core, r->group);
}

static bool was_primary_stopped_on_request(const struct core *core, const struct engine_report *r)
{
        const struct replica_view *v = engine_get_replica_view(core->engine, r->group);

        return v && v->status.left_on_request &&
               epoch_equal(v->status.left, (struct epoch){.term = r->epoch.term, .n = r->epoch.n});
}

void core_on_engine_report(void *user, const struct engine_report *r)
{
        struct core *core = user;
        const char *name = core->config->group[r->group].name;

        core_restart_resource_on_report(core, r);
        switch (r->type) {
        case ENGINE_WARM_STARTED: post_group_event(core, r, CLUSTER_EV_WARMED, false); break;
        case ENGINE_SERVING: post_group_event(core, r, CLUSTER_EV_SERVING, false); break;
        case ENGINE_STARTED: on_group_started(core, r); break;
        case ENGINE_START_FAILED:
        case ENGINE_ADDRESS_CONFLICT:
                mark_group_free(core, r->group);
                post_group_event(core, r,
                                 r->type == ENGINE_ADDRESS_CONFLICT ? CLUSTER_EV_ADDRESS_CONFLICT
                                                                    : CLUSTER_EV_START_FAILED,
                                 false);
                break;
        case ENGINE_RELEASED:
                stop_group_checks(core, r->group);
                if (core->started[r->group].keeps_connections)
                        core_keep_update(core, r->group);
                else
                        for_each_address(core, r->group, shared_address_mark_free);
                post_group_event(core, r, CLUSTER_EV_RELEASED, false);
                break;
        case ENGINE_STOPPED:
                stop_group_checks(core, r->group);
                mark_group_free(core, r->group);
                post_group_event(core, r, CLUSTER_EV_STOPPED, false);
                break;
        case ENGINE_STOP_FAILED:
                post_group_event(core, r, CLUSTER_EV_STOP_FAILED, false);
                core_handle_stop_failure(core, r->group);
                break;
        case ENGINE_FROZEN:
                stop_group_checks(core, r->group);
                for_each_address(core, r->group, shared_address_mark_free);
                post_group_event(core, r, CLUSTER_EV_FROZEN, true);
                break;
        case ENGINE_FREEZE_FAILED: post_group_event(core, r, CLUSTER_EV_FROZEN, false); break;
        case ENGINE_FAILED: on_group_failed(core, r); break;
        case ENGINE_PRIMARY_LOST:
                post_group_event(core, r, CLUSTER_EV_EPOCH_ENDED, was_primary_stopped_on_request(core, r));
                break;
        case ENGINE_MIGRATED: post_group_event(core, r, CLUSTER_EV_MIGRATED, true); break;
        case ENGINE_MIGRATION_FAILED:
                /* Health check failures were ignored during the live migration. Restart the checks that are
                 * still down, so that they report their failure again. */
                core_checks_restart_failed(core, r->group);
                post_group_event(core, r, CLUSTER_EV_MIGRATED, false);
                break;
        case ENGINE_LOST_IN_MIGRATION: post_group_event(core, r, CLUSTER_EV_MIGRATION_LOST, false); break;
        case ENGINE_REPLICA_STATUS: core_replication_on_report(core, r->group); break;
        case ENGINE_RESOURCE_FAILED:
                core->started[r->group].failed_in_start = true;
                core_verification_on_failure(core, r->group);
                discard_inherited_check_results(core, r->group);
                log_resource_failure(core, r);
                report_restart_state(core, r->group);
                break;
        case ENGINE_RESTARTED:
                /* Restart the health checks, because their results describe the resource before its
                 * restart. */
                core_record_group_start(core, r->group);
                core->started[r->group].restarted = core->started[r->group].verification.has_failed;
                stop_group_checks(core, r->group);
                start_group_checks(core, r->group);
                log_group_restarted(core, r);
                report_restart_state(core, r->group);
                break;
        case ENGINE_INELIGIBLE:
        case ENGINE_ELIGIBLE:
                core_set_obstacle(core, r->group, OBSTACLE_RESOURCE, r->type == ENGINE_INELIGIBLE, r->text);
                break;
        case ENGINE_PREFERENCE_LOWERED:
        case ENGINE_PREFERENCE_RESTORED:
                core_set_obstacle(core, r->group, OBSTACLE_OUTDATED, r->type == ENGINE_PREFERENCE_LOWERED,
                                  r->text);
                break;
        case ENGINE_KILLED:
                core_log_event(core, "program-killed", CODE_PROGRAM_KILLED, name, 0, r->text);
                return;
        case ENGINE_INDEPENDENT_FAILED:
        case ENGINE_INFO:
                core_log_event(core, event_kind_of_resource(r->resource), CODE_RESOURCE_NOTICE, name, 0,
                               r->text);
                break;
        }
        if (core->config->group[r->group].everywhere)
                core_health_update_local_services(core);
}

/* Returns a bit mask of the groups that haven has never managed, because they have been in maintenance mode
 * since they were configured. Any virtual IPs of these groups were added by someone else, so haven must not
 * remove them as leftovers. */
static uint64_t never_managed_groups(const struct core *core)
{
        char text[STATE_ERROR_SIZE];
        uint64_t groups = 0;
        struct persistent_state s;

        if (state_load(core->options.state_dir, &s, text) != 0 || !s.valid)
                return 0;
        for (size_t g = 0; g < core->config->group_count; g++)
                groups |= (uint64_t)maintenance_was_never_managed(&core->settings->group[g], &s.document)
                          << g;
        return groups;
}

void core_remove_leftover_vips(struct core *core)
{
        const struct config *config = core->config;
        uint64_t kept = never_managed_groups(core);
        struct vip_remover removal = {0};

        vip_gate_remove_leftover_addresses(core->vip_manager, core_lease_gate_id(core));
        for (size_t g = config->group_count; g > 0; g--)
                for (size_t i = config->group[g - 1].resource_count; i > 0; i--) {
                        const struct config_resource *r = &config->group[g - 1].resource[i - 1];
                        if (r->kind != RESOURCE_ADDRESS || kept & 1ULL << (g - 1))
                                continue;
                        int error = vip_remover_remove(&removal, &r->address.ip, r->address.prefix,
                                                       if_nametoindex(r->address.device));
                        if (error)
                                log_warning(
                                        "cannot remove address %s, which an earlier run of havend left on this node: %s; remove it with 'ip address del'",
                                        r->name, strerror(-error));
                }
        vip_remover_close(&removal);
        vip_remove_orphaned_routes();
}
