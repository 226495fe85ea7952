/* Runs the groups on this node. The state machine's actions are first recorded in shared memory and then
 * passed to the resource engine. Reports from the engine and results of health checks are turned into
 * events. */
#include "daemon/core/core.h"
#include "daemon/core/monitoring/watch.h"

#include "base/log.h"
#include "base/text.h"
#include "cluster/groups/maintenance.h"
#include "daemon/core/group/notify.h"
#include "daemon/core/quorum/unfence.h"
#include "state/state_file.h"
#include "net/address/remove.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static struct ledger_group *entry(struct core *core, int group)
{
        return ledger_group(core->inherited.ledger, core->config->group[group].id);
}

static struct engine_epoch to_engine(struct epoch e)
{
        return (struct engine_epoch){.term = e.term, .n = e.n};
}

/* Records the group's addresses in shared memory. This must happen before they are added to the kernel, so
 * that the supervisor can find and remove them. Returns false if an address cannot be recorded. */
static bool hold_addresses(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        struct address *a;
        size_t n = 0;

        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                if (r->kind != RESOURCE_ADDRESS)
                        continue;
                a = engine_address(core->engine, group, n++);
                if (!ledger_address_hold(core->inherited.ledger, &r->address.ip, r->address.prefix,
                                         a ? address_ifindex(a) : 0))
                        return false;
        }
        return true;
}

static bool is_configured(const struct config *c, const struct ip *ip)
{
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (c->group[g].resource[i].kind == RESOURCE_ADDRESS &&
                            ip_equal(&c->group[g].resource[i].address.ip, ip))
                                return true;
        return false;
}

bool core_address_forgotten(const struct core *core)
{
        struct ledger *l = core->inherited.ledger;

        for (size_t i = 0; i < ledger_addresses(l); i++)
                if (ledger_state(&ledger_address(l, i)->state) != LEDGER_FREE &&
                    !is_configured(core->config, &ledger_address(l, i)->ip))
                        return true;
        return false;
}

void core_addresses_reload(struct core *core)
{
        struct ledger *l = core->inherited.ledger;

        for (size_t i = 0; i < ledger_addresses(l); i++) {
                struct ledger_address *a = ledger_address(l, i);
                if (ledger_state(&a->state) == LEDGER_HELD && !is_configured(core->config, &a->ip) &&
                    ledger_address_release_begin(a))
                        ledger_address_free(a);
        }
        for (size_t g = 0; g < core->config->group_count; g++)
                if (ledger_state(&entry(core, (int)g)->state) == LEDGER_HELD && !hold_addresses(core, (int)g))
                        log_error(
                                "group %s: cannot record a virtual IP for cleanup after a crash; if the haven-core process crashes, havend will not remove that address from this node, and you might have to remove it with 'ip address del'",
                                core->config->group[g].name);
}

static void each_address(struct core *core, int group, bool (*change)(struct ledger_address *))
{
        const struct config_group *g = &core->config->group[group];
        struct ledger *l = core->inherited.ledger;

        for (size_t i = 0; i < ledger_addresses(l); i++)
                for (size_t r = 0; r < g->resource_count; r++)
                        if (g->resource[r].kind == RESOURCE_ADDRESS && ledger_address(l, i)->ip.family != 0 &&
                            ip_equal(&ledger_address(l, i)->ip, &g->resource[r].address.ip))
                                change(ledger_address(l, i));
}

static void free_group(struct core *core, int group)
{
        each_address(core, group, ledger_address_release_begin);
        each_address(core, group, ledger_address_free);
        ledger_group_release_begin(entry(core, group));
        ledger_group_free(entry(core, group));
}

/* Starts a group that runs on all its nodes. Such a group needs no lease, so it is not marked as held, and
 * the supervisor does not release it when the lease expires. The epoch is recorded for a restarted
 * haven-core. */
static void start_everywhere(struct core *core, const struct cluster_action *a)
{
        struct ledger_group *g = entry(core, a->group);

        g->epoch_term = a->epoch.term;
        g->epoch_n = a->epoch.n;
        engine_start(core->engine, a->group, to_engine(a->epoch), ENGINE_ALL, false);
}

/* Records in shared memory whether the group has `exclusive = data`. The supervisor needs this flag because
 * it does not read the configuration. If such a group is still on this node when the lease has expired, the
 * supervisor lets the watchdog reset the machine. */
static void note_data(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        struct ledger *l = core->inherited.ledger;

        l->group_data[entry(core, group) - l->group] = g->exclusive == EXCLUSIVE_DATA;
}

static void start(struct core *core, const struct cluster_action *a)
{
        if (core->config->group[a->group].everywhere) {
                start_everywhere(core, a);
                return;
        }
        note_data(core, a->group);
        if (a->parked)
                ledger_group_reassign(entry(core, a->group), a->epoch);
        bool held = ledger_group_hold(core->inherited.ledger, entry(core, a->group), a->epoch);

        if (!held || !hold_addresses(core, a->group)) {
                if (held)
                        free_group(core, a->group);
                core_event(
                        core,
                        &(struct cluster_event){
                                .kind = CLUSTER_EV_START_FAILED,
                                .group = a->group,
                                .epoch = a->epoch,
                                .text = "havend is still cleaning up after the group's previous run on this node"});
                return;
        }
        engine_start(core->engine, a->group, to_engine(a->epoch), ENGINE_ALL, a->probe);
}

static void migrate(struct core *core, const struct cluster_action *a, enum engine_migration_step step)
{
        engine_migrate(core->engine, a->group, to_engine(a->epoch), step, core->config->node[a->node].name);
}

/* Prepares this node as the target of a live migration. The group is marked as held in shared memory before
 * the resource arrives, so that the watchdog resets this machine if the lease expires while the resource is
 * here. */
static void prepare_migration(struct core *core, const struct cluster_action *a)
{
        note_data(core, a->group);
        if (ledger_group_hold(core->inherited.ledger, entry(core, a->group), a->epoch))
                migrate(core, a, ENGINE_MIGRATE_PREPARE);
        else
                core_event(
                        core,
                        &(struct cluster_event){
                                .kind = CLUSTER_EV_MIGRATED,
                                .group = a->group,
                                .epoch = a->epoch,
                                .text = "havend is still cleaning up after the group's previous run on this node"});
}

void core_act_begins(struct core *core, const struct cluster_action *a)
{
        struct ledger *l = core->inherited.ledger;

        if (a->kind == ACTION_FREEZE) {
                ledger_group_freeze(entry(core, a->group));
                each_address(core, a->group, ledger_address_release_begin);
        }
        if (a->kind != ACTION_STOP && a->kind != ACTION_STOP_LATER)
                return;
        ledger_group_release_begin(ledger_group(l, a->lock ? a->lock : core->config->group[a->group].id));
        if (!a->lock)
                each_address(core, a->group, ledger_address_release_begin);
}

void core_act(struct core *core, const struct cluster_action *a)
{
        if (a->lock) {
                core_locks_act(core, a);
                return;
        }
        switch (a->kind) {
        case ACTION_WARM:
                core_unfence_verify(core, a->group);
                engine_start(core->engine, a->group, to_engine(a->epoch), ENGINE_WARM, false);
                break;
        case ACTION_START:
                core->started[a->group].adopted = false;
                start(core, a);
                break;
        case ACTION_ADOPT:
                core->started[a->group].adopted = true;
                if (ledger_state(&entry(core, a->group)->state) != LEDGER_RELEASING)
                        hold_addresses(core, a->group);
                engine_adopt(core->engine, a->group, to_engine(a->epoch));
                break;
        case ACTION_STOP:
                if (a->early)
                        engine_release_early(core->engine, a->group);
                core_runs_stop(core, a->group);
                break;
        case ACTION_FREEZE: core_runs_freeze(core, a->group, a->epoch); break;
        case ACTION_ANNOUNCE:
                engine_announce(core->engine, a->group);
                core_notify_repeat(core, a->group);
                break;
        case ACTION_ASK: engine_ask(core->engine, a->group); break;
        case ACTION_ASK_NO_MORE: engine_ask_no_more(core->engine, a->group); break;
        case ACTION_MIGRATE_PREPARE: prepare_migration(core, a); break;
        case ACTION_MIGRATE_TO: migrate(core, a, ENGINE_MIGRATE_TO); break;
        case ACTION_MIGRATE_ABORT: migrate(core, a, ENGINE_MIGRATE_ABORT); break;
        case ACTION_MIGRATE_FROM: migrate(core, a, ENGINE_MIGRATE_FROM); break;
        case ACTION_STOP_LATER: break;
        case ACTION_FENCE: core_fence(core, a->node); break;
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
        return NULL;
}

static void look_anew(struct core *core, const struct config_check *check)
{
        checker_stop(core->checker, check->id);
        int error = checker_start(core->checker, check->id, check);
        if (error)
                log_error(
                        "check %s cannot be started: %s; this check will not detect any failure until you fix the cause and run 'haven restart'",
                        check->name, strerror(-error));
}

/* Logs that a check of the group has gone up or down, and raises an alert if that is news. A failure raises
 * an alert only once, even if the check fails again after the group was restarted. A recovery raises an alert
 * only if the failure did. */
static void tell_check(struct core *core, int group, int check, bool up, const char *text)
{
        uint8_t *down = &core->started[group].down, bit = (uint8_t)(1U << check);
        bool was_down = *down & bit;
        unsigned alert = up && was_down ? ALERT_UP : !up && !was_down ? ALERT_DOWN : 0;

        *down = up ? *down & (uint8_t)~bit : *down | bit;
        core_tell(core, up ? "check-up" : "check-down", up ? CODE_CHECK_PASSED : CODE_CHECK_FAILED,
                  core->config->group[group].name, alert, text);
}

enum engine_checks core_checks_result(void *user, const char *group)
{
        struct core *core = user;
        int g = config_find_group(core->config, group);
        enum engine_checks all = g < 0 ? ENGINE_CHECKS_UNKNOWN : ENGINE_CHECKS_PASS;
        struct check_result result;
        char text[REASON_TEXT];

        for (size_t i = 0; g >= 0 && i < core->config->group[g].check_count; i++) {
                uint32_t id = core->config->group[g].check[i].id;
                bool known = core->checker && checker_result(core->checker, id, &result, text);
                if (known && result.state == VERDICT_DOWN)
                        return ENGINE_CHECKS_FAIL;
                if (!known || result.state != VERDICT_UP)
                        all = ENGINE_CHECKS_UNKNOWN;
        }
        return all;
}

static void on_check_result(void *user, uint32_t id, const struct check_result *result)
{
        struct core *core = user;
        char text[NOTE_TEXT];
        int group;
        const struct config_check *check;

        if (id & WATCH_CHECKS) {
                core_watch_result(core, id, result);
                return;
        }
        if (core_health_result(core, id, result))
                return;
        check = find_check(core->config, id, &group);
        if (!check || !result->changed)
                return;
        const struct config_group *g = &core->config->group[group];
        snprintf(text, sizeof(text), "check %s: %s", check->name, result->text);
        if (g->everywhere)
                engine_announce(core->engine, group);
        switch (result->state) {
        case VERDICT_UNKNOWN: core_tell(core, "check-unknown", CODE_CHECK_UNKNOWN, g->name, 0, text); break;
        case VERDICT_UP:
                core->started[group].served |= (uint8_t)(1U << (check - g->check));
                tell_check(core, group, (int)(check - g->check), true, text);
                break;
        case VERDICT_DOWN:
                /* A refused connection can mean that the server is still starting. Any other failure counts
                 * immediately. */
                if (result->reason == REASON_REFUSED &&
                    core_started_listens_later(core, group, (int)(check - g->check))) {
                        look_anew(core, check);
                        break;
                }
                tell_check(core, group, (int)(check - g->check), false, text);
                engine_check_failed(core->engine, group, text);
                break;
        }
}

static const char *checks_path(const struct core *core, char path[static PATH_SIZE])
{
        path_join(core->options.run_dir, "checks", path);
        return path;
}

int core_checks_open(struct core *core)
{
        char program[PATH_SIZE], path[PATH_SIZE];
        bool any = false;
        int error;

        for (size_t i = 0; i < core->config->group_count; i++)
                any |= core->config->group[i].check_count > 0;
        any |= core->config->watch_count > 0 || core->config->node[core->self].check_count > 0;
        if (!any || core->checker)
                return 0;
        error = path_program("haven-checker", program);
        if (!error)
                error = checker_new(core->loop, program, on_check_result, core, &core->checker);
        if (!error)
                checker_load(core->checker,
                             /* Load the results that the previous haven-core saved. Without that file, all
                              * checks start as unknown. */
                             checks_path(core, path));
        if (!error)
                checker_keep(core->checker, checks_path(core, path));
        return error;
}

static void checks_start(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        struct check_result result;
        char text[REASON_TEXT];

        core->started[group].served = 0;
        for (size_t i = 0; core->checker && i < g->check_count; i++) {
                int error = checker_start(core->checker, g->check[i].id, &g->check[i]);
                if (error)
                        log_error(
                                "group %s: check %s cannot be started: %s; this check will not detect any failure until you fix the cause and run 'haven restart'",
                                g->name, g->check[i].name, strerror(-error));
                else if (checker_result(core->checker, g->check[i].id, &result, text) &&
                         /* The check has already passed, and kept running through a reload. */
                         result.state == VERDICT_UP)
                        core->started[group].served |= (uint8_t)(1U << i);
        }
}

static void checks_stop(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];

        for (size_t i = 0; core->checker && i < g->check_count; i++)
                checker_stop(core->checker, g->check[i].id);
}

void core_checks_repeat_failed(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        struct check_result result;
        char text[REASON_TEXT];

        for (size_t i = 0; core->checker && i < g->check_count; i++)
                if (checker_result(core->checker, g->check[i].id, &result, text) &&
                    result.state == VERDICT_DOWN)
                        look_anew(core, &g->check[i]);
}

/* Handles the failure of a group that was adopted from the previous haven-core: discards the saved check
 * results that contradict the failure. Those results describe the old resources, and must not be applied to
 * the ones that are started in their place. */
static void begin_anew(struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];

        for (size_t i = 0; core->checker && core->started[group].adopted && i < g->check_count; i++)
                checker_doubt(core->checker, g->check[i].id, true);
        core->started[group].adopted = false;
}

void core_checks_reload(struct core *core, const struct config *old)
{
        int group;

        core_started_renumber(core, old);
        for (size_t g = 0; core->checker && g < old->group_count; g++)
                for (size_t i = 0; i < old->group[g].check_count; i++) {
                        uint32_t id = old->group[g].check[i].id;
                        if (!find_check(core->config, id, &group))
                                checker_stop(core->checker, id);
                }
        for (size_t g = 0; g < core->config->group_count; g++)
                if (ledger_state(&entry(core, (int)g)->state) == LEDGER_HELD ||
                    (core->config->group[g].everywhere &&
                     cluster_holds(core->brain, core->config->group[g].id)))
                        checks_start(core, (int)g);
}

/* --- Reports from the engine --- */

static void tell_brain(struct core *core, const struct engine_report *r, enum cluster_event_kind kind,
                       bool yes)
{
        core_event(core, &(struct cluster_event){.kind = kind,
                                                 .group = (uint8_t)r->group,
                                                 .epoch = {.term = r->epoch.term, .n = r->epoch.n},
                                                 .yes = yes,
                                                 .text = r->text});
}

/* Returns the kind under which an event about a resource is logged. This is the name of the resource type,
 * except that PostgreSQL and MariaDB share the kind "database". */
static const char *event_kind_of_resource(enum resource_kind kind)
{
        return resource_kind_is_database(kind) ? "database" : resource_kind_name(kind);
}

/* Records the failure of a resource. No alert is raised if a failed health check or an earlier failure has
 * already raised one, or if the group is in maintenance. */
static void tell_broken(struct core *core, const struct engine_report *r)
{
        bool *missed = &core->started[r->group].missed;
        bool news =
                !*missed && !core->started[r->group].down && !engine_in_maintenance(core->engine, r->group);

        *missed |= news;
        core_tell(core, "group-broken", CODE_RESOURCE_FAILED, core->config->group[r->group].name,
                  news ? ALERT_DOWN : 0, r->text);
}

static void tell_restarted(struct core *core, const struct engine_report *r)
{
        const char *name = core->config->group[r->group].name;
        bool *missed = &core->started[r->group].missed;
        char text[NOTE_TEXT];

        core_tell(core, "group-restarted", CODE_GROUP_RESTARTED, name, 0, r->text);
        snprintf(text, sizeof(text), "restarted on the same node after this failure: %s", r->text);
        if (*missed)
                core_watch_raise(core, ALERT_UP, "group-restarted", name, text);
        *missed = false;
}

static void tell_restarting(struct core *core, int group)
{
        uint64_t providers = 0;

        for (uint8_t g = 0; g < core->settings->group_count; g++)
                providers |= core->settings->group[g].restart_with;
        bool restarting = providers & 1ULL << group && engine_restarting(core->engine, group);
        if (!core->exiting && restarting != cluster_restarting(core->brain, (uint8_t)group))
                core_event(core, &(struct cluster_event){.kind = CLUSTER_EV_RESTARTING,
                                                         .group = (uint8_t)group,
                                                         .yes = restarting});
}

void core_restarts_turn(struct core *core)
{
        for (int g = 0; g < (int)core->config->group_count; g++)
                if (cluster_restarting(core->brain, (uint8_t)g) || engine_restarting(core->engine, g))
                        tell_restarting(core, g);
}

void core_report(void *user, const struct engine_report *r)
{
        struct core *core = user;
        const char *name = core->config->group[r->group].name;

        core_restart_resource_report(core, r);
        switch (r->kind) {
        case ENGINE_WARMED: tell_brain(core, r, CLUSTER_EV_WARMED, false); break;
        case ENGINE_STARTED:
                if (!core->started[r->group].adopted)
                        core_started(core, r->group);
                checks_start(core, r->group);
                core->started[r->group].missed = false;
                core->started[r->group].down = 0;
                tell_brain(core, r, CLUSTER_EV_STARTED, false);
                break;
        case ENGINE_START_FAILED:
        case ENGINE_REFUSED:
                free_group(core, r->group);
                tell_brain(core, r, r->kind == ENGINE_REFUSED ? CLUSTER_EV_REFUSED : CLUSTER_EV_START_FAILED,
                           false);
                break;
        case ENGINE_RELEASED:
                checks_stop(core, r->group);
                each_address(core, r->group, ledger_address_free);
                tell_brain(core, r, CLUSTER_EV_RELEASED, false);
                break;
        case ENGINE_STOPPED:
                checks_stop(core, r->group);
                free_group(core, r->group);
                tell_brain(core, r, CLUSTER_EV_STOPPED, false);
                break;
        case ENGINE_STOP_FAILED:
                tell_brain(core, r, CLUSTER_EV_STOP_FAILED, false);
                core_stop_failed(core, r->group);
                break;
        case ENGINE_FROZEN:
                checks_stop(core, r->group);
                each_address(core, r->group, ledger_address_free);
                tell_brain(core, r, CLUSTER_EV_FROZEN, true);
                break;
        case ENGINE_NOT_FROZEN: tell_brain(core, r, CLUSTER_EV_FROZEN, false); break;
        case ENGINE_FAILED: tell_brain(core, r, CLUSTER_EV_FAILED, false); break;
        case ENGINE_ENDED: tell_brain(core, r, CLUSTER_EV_ENDED, false); break;
        case ENGINE_MIGRATED: tell_brain(core, r, CLUSTER_EV_MIGRATED, true); break;
        case ENGINE_NOT_MIGRATED:
                /* Check failures were ignored during the migration, so have any check that is still down
                 * report again. */
                core_checks_repeat_failed(core, r->group);
                tell_brain(core, r, CLUSTER_EV_MIGRATED, false);
                break;
        case ENGINE_MIGRATION_LOST: tell_brain(core, r, CLUSTER_EV_MIGRATION_LOST, false); break;
        case ENGINE_COPY: core_copy_said(core, r->group); break;
        case ENGINE_BROKEN:
                begin_anew(core, r->group);
                tell_broken(core, r);
                tell_restarting(core, r->group);
                break;
        case ENGINE_RESTARTED:
                /* The previous results describe the failed resource, so the checks start again. */
                core_started(core, r->group);
                checks_stop(core, r->group);
                checks_start(core, r->group);
                tell_restarted(core, r);
                tell_restarting(core, r->group);
                break;
        case ENGINE_UNFIT: core_health_fit(core, r->group, false, r->text); break;
        case ENGINE_FIT: core_health_fit(core, r->group, true, r->text); break;
        case ENGINE_LESSER: core_health_lesser(core, r->group, true, r->text); break;
        case ENGINE_EQUAL: core_health_lesser(core, r->group, false, r->text); break;
        case ENGINE_NOTE:
                core_tell(core, event_kind_of_resource(r->resource), CODE_RESOURCE_NOTICE, name, 0, r->text);
                break;
        }
}

/* Returns a bit mask of the groups that haven has never managed, because they have been in maintenance from
 * the beginning. Their addresses were not left behind by haven, and must not be removed. */
static uint64_t never_managed(const struct core *core)
{
        char text[STATE_TEXT];
        uint64_t groups = 0;
        struct state s;

        if (state_load(core->options.state_dir, &s, text) != 0 || !s.valid)
                return 0;
        for (size_t g = 0; g < core->config->group_count; g++)
                groups |= (uint64_t)maintenance_never_managed(&core->settings->group[g], &s.document) << g;
        return groups;
}

void core_clear_leftovers(struct core *core)
{
        const struct config *config = core->config;
        uint64_t kept = never_managed(core);
        struct removal removal = {0};

        takeover_gate_clear_left(core->takeover, core_gate_instance(core));
        for (size_t g = config->group_count; g > 0; g--)
                for (size_t i = config->group[g - 1].resource_count; i > 0; i--) {
                        const struct config_resource *r = &config->group[g - 1].resource[i - 1];
                        if (r->kind != RESOURCE_ADDRESS || kept & 1ULL << (g - 1))
                                continue;
                        int error = removal_do(&removal, &r->address.ip, r->address.prefix, 0);
                        if (error)
                                log_warning(
                                        "cannot remove address %s, which an earlier run of havend left on this node: %s; remove it with 'ip address del'",
                                        r->name, strerror(-error));
                }
        removal_end(&removal);
}
