/* Holds the groups of this node, passes haven-core's commands on to them (group/group.h), and applies
 * configuration reloads. */
#include "resource/engine/engine.h"

#include "base/log.h"
#include "base/text.h"
#include "config/resource/ocf.h"
#include "director/director.h"
#include "resource/engine/exec/action.h"
#include "resource/engine/group/group_internal.h"
#include "resource/engine/hang/monitor.h"
#include "resource/engine/prerequisites.h"
#include "resource/engine/sentinel.h"
#include "resource/types/address/bgp_daemon.h"
#include "resource/types/database/data_helper.h"
#include "resource/types/database/database.h"
#include "resource/types/ocf/crm_tools.h"
#include "resource/types/ocf/final_stop.h"
#include "resource/types/service/systemd_bus.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define STRAY_NOTE_REFRESH_INTERVAL span_s(1)

struct engine {
        struct resource_context context;
        size_t group_count;
        struct resource_group *group[GROUPS_MAX]; /* Indexed like the groups of the current configuration. */
        /* True while groups are being created; their reports are then not passed to `on_report`. */
        bool creating_groups;
        /* A timer that sends the ENGINE_INELIGIBLE reports that were suppressed while `creating_groups` was
         * true, and starts haven-sentinel. */
        struct loop_timer *configuration_timer;
        /* Defers the teardown, because a shutdown usually begins inside the report of the last stop. */
        struct loop_timer *shutdown_timer;
        void (*on_shutdown_done)(void *user);
        /* When to update next the replicated notes that tell other nodes about resources started outside
         * haven. */
        instant stray_notes_refresh_at;
        struct prerequisites *check_users;
        bool maintenance; /* Maintenance of the whole cluster. */
        struct engine_maintenance group_maintenance[GROUPS_MAX];
};

static int find_group_index(const struct engine *e, const struct resource_group *g)
{
        for (size_t i = 0; i < e->group_count; i++)
                if (e->group[i] == g)
                        return (int)i;
        return -1;
}

static bool lacks_only_additions(const struct resource_group *g)
{
        bool lacks_any = false;

        for (size_t i = 0; i < g->count; i++) {
                const struct resource *r = g->resource[i];

                if (r->state == RESOURCE_STARTED || config_resource_is_independent(&r->config))
                        continue;
                if (!r->is_addition)
                        return false;
                lacks_any = true;
        }
        return lacks_any && g->was_fully_started;
}

void engine_send_report(struct resource_group *g, enum engine_report_type kind,
                        enum resource_type_id resource, const char *text)
{
        const struct engine *e = g->engine;
        struct engine_report report = {.type = kind,
                                       .group = find_group_index(e, g),
                                       .epoch = g->epoch,
                                       .resource = resource,
                                       .repair = g->repair,
                                       .held = g->held,
                                       .lacks_only_additions = lacks_only_additions(g),
                                       .text = text};

        if (!e->creating_groups)
                e->context.setup.on_report(e->context.setup.user, &report);
}

/* Returns the detail text for the status of a resource. Some types have more to show than their last event,
 * such as which host has verified an address or conflicts with it, or why clients cannot reach a director's
 * servers. */
static const char *resource_status_detail(const struct resource *r)
{
        struct address *a = resource_get_address(r);
        struct director *d = resource_get_director(r);
        const struct replica_view *copy = resource_get_replica_view(r);
        const char *detail = r->ops->status_detail ? r->ops->status_detail(r) : nullptr;

        if (resource_independent_failure(r))
                return resource_independent_failure(r);
        if (r->config.stopped && r->state == RESOURCE_STOPPED && !r->stray)
                return ENGINE_KEPT_STOPPED_TEXT;
        if (detail)
                return detail;
        if (d && director_is_active(d) && director_error_text(d)[0])
                return director_error_text(d);
        return a ? address_status_text(a) : copy && copy->has_report ? copy->status.text : r->text;
}

static void finish_configuration(void *user)
{
        struct engine *e = user;

        for (size_t i = 0; i < e->group_count; i++)
                for (size_t j = 0; j < e->group[i]->count; j++) {
                        const struct resource *r = e->group[i]->resource[j];
                        sentinel_prepare(r);
                        if (r->ineligible && !config_resource_is_independent(&r->config))
                                engine_send_report(e->group[i], ENGINE_INELIGIBLE, RESOURCE_NONE,
                                                   resource_get_address(r) ? resource_status_detail(r)
                                                                           : r->config.name);
                }
}

static void tear_down_groups(void *user)
{
        struct engine *e = user;

        for (size_t i = 0; i < e->group_count; i++)
                resource_group_teardown(e->group[i]);
        if (e->context.stopping_databases || e->context.final_stops)
                e->context.on_shutdown_done = e->on_shutdown_done;
        else
                e->on_shutdown_done(e->context.shutdown_user);
}

int engine_new(const struct engine_setup *setup, struct engine **ret_engine)
{
        struct engine *e = calloc(1, sizeof(*e));
        int error = 0;

        if (!e)
                return -ENOMEM;
        e->context.setup = *setup;
        e->context.lease_end = INSTANT_NEVER;
        sentinel_init(&e->context);
        nonlocal_bind_reset_after_crash(&e->context);
        e->creating_groups = true;
        e->configuration_timer = loop_timer_new(setup->loop, finish_configuration, e);
        e->shutdown_timer = loop_timer_new(setup->loop, tear_down_groups, e);
        if (!e->configuration_timer || !e->shutdown_timer)
                error = -ENOMEM;
        for (size_t i = 0; i < setup->config->group_count && !error; i++) {
                error = resource_group_new(&e->context, &setup->config->group[i], e, &e->group[i]);
                if (!error)
                        e->group_count++;
        }
        if (error) {
                engine_free(e);
                return error;
        }
        e->creating_groups = false;
        e->context.loop_running = true;
        loop_timer_set(e->configuration_timer, SPAN_ZERO);
        *ret_engine = e;
        return 0;
}

void engine_free(struct engine *e)
{
        if (!e)
                return;
        for (size_t i = 0; i < e->group_count; i++)
                resource_group_free(e->group[i]);
        prerequisites_free(e->check_users);
        action_free(e->context.sentinel.start);
        socket_monitor_free(e->context.socket_monitor);
        final_stop_free_all(&e->context);
        crm_tools_free(e->context.crm_tools);
        while (e->context.stopping_databases) {
                struct data_helper *helper = e->context.stopping_databases;
                e->context.stopping_databases = data_helper_next_stopping(helper);
                data_helper_free(helper);
        }
        bgp_daemons_free(&e->context);
        systemd_bus_free(e->context.bus);
        loop_timer_free(e->configuration_timer);
        loop_timer_free(e->shutdown_timer);
        free(e);
}

struct resource_group *engine_group(const struct engine *e, int group)
{
        assert(group >= 0 && (size_t)group < e->group_count);
        return e->group[group];
}

void engine_adopt_group(struct engine *e, int group, struct engine_epoch epoch)
{
        resource_group_adopt(engine_group(e, group), epoch);
}

void engine_forbid_start(struct engine *e, int group, bool forbidden)
{
        engine_group(e, group)->start_forbidden = forbidden;
}

void engine_renew_lease(struct engine *e, instant lease_end)
{
        e->context.lease_end = lease_end;
        for (size_t i = 0; i < e->group_count; i++)
                resource_group_renew_lease(e->group[i]);
}

uint32_t engine_kept_connections(struct engine *e, int group)
{
        return resource_group_kept_connections(engine_group(e, group));
}

void engine_enable_early_release(struct engine *e, int group)
{
        engine_group(e, group)->release_early = true;
}

void engine_on_lease_expired(struct engine *e, int group)
{
        resource_group_on_lease_expired(engine_group(e, group));
}

void engine_set_group_maintenance(struct engine *e, int group, struct engine_maintenance wanted)
{
        assert(group >= 0 && (size_t)group < e->group_count);
        e->group_maintenance[group] = wanted;
}

void engine_set_maintenance(struct engine *e, bool on)
{
        instant now = instant_now();
        bool due = instant_reached(now, e->stray_notes_refresh_at);

        e->maintenance = on;
        if (due)
                e->stray_notes_refresh_at = instant_add(now, STRAY_NOTE_REFRESH_INTERVAL);
        for (size_t i = 0; i < e->group_count; i++) {
                struct engine_maintenance wanted = e->group_maintenance[i];
                wanted.group |= on;
                if (resource_group_set_maintenance(e->group[i], wanted) || due)
                        group_refresh_stray_note(e->group[i]);
        }
}

bool engine_in_maintenance(const struct engine *e, int group)
{
        return group_maintenance_defers_recovery(engine_group(e, group), 0);
}

void engine_start_address_probes(struct engine *e, int group)
{
        resource_group_prepare_start(engine_group(e, group));
}

void engine_cancel_address_probes(struct engine *e, int group)
{
        const struct resource_group *g = engine_group(e, group);

        for (size_t i = 0; i < g->count; i++) {
                struct address *a = resource_get_address(g->resource[i]);
                if (a)
                        address_cancel_early_probe(a);
        }
}

/* Calls the `set_ready` operation of each resource that has one. This function runs at every heartbeat, and a
 * group can have a thousand addresses. If no resource has the operation, `has_no_ready_op` records that fact
 * so that later calls skip the loop. */
void engine_set_standby_readiness(struct engine *e, int group, bool ready, bool held)
{
        struct resource_group *g = engine_group(e, group);

        if (g->has_no_ready_op)
                return;
        g->has_no_ready_op = true;
        for (size_t i = 0; i < g->count; i++) {
                if (!g->resource[i]->ops->set_ready)
                        continue;
                g->has_no_ready_op = false;
                g->resource[i]->ops->set_ready(g->resource[i], ready, held);
        }
}

/* Returns true if a resource that uses the group's replicated data is being stopped. Every resource except
 * the replicated data itself counts as such a user. A restart in place does not count, because it must not
 * cost the other clients their sessions (rule 52). */
static bool are_data_users_stopping(const struct resource_group *g)
{
        if (g->state == GROUP_UP || group_is_coming_up(g))
                return false;
        for (size_t i = 0; i < g->count; i++)
                if (!g->resource[i]->ops->set_replication && g->resource[i]->state == RESOURCE_STOPPING)
                        return true;
        return false;
}

void engine_set_replication(struct engine *e, int group, const struct replication_instructions *instructions,
                            bool shut_down)
{
        const struct resource_group *g = engine_group(e, group);

        if (!instructions && group_in_maintenance(g))
                /* A reload has removed this node from the group. Its replica must not be shut down until
                 * maintenance has ended. */
                return;
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->ops->set_replication)
                        g->resource[i]->ops->set_replication(g->resource[i], instructions, shut_down,
                                                             are_data_users_stopping(g));
}

void engine_set_replica_placement(struct engine *e, int group, const struct replica_placement *placement)
{
        const struct resource_group *g = engine_group(e, group);

        for (size_t i = 0; i < g->count; i++)
                resource_set_replica_placement(g->resource[i], placement);
}

void engine_set_group_owner(struct engine *e, int group, int owner, struct engine_epoch epoch, bool planned)
{
        const struct resource_group *g = engine_group(e, group);

        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->ops->set_owner)
                        g->resource[i]->ops->set_owner(g->resource[i], owner, epoch, planned);
}

const struct replica_view *engine_get_replica_view(const struct engine *e, int group)
{
        const struct resource_group *g = engine_group(e, group);

        for (size_t i = 0; i < g->count; i++)
                if (resource_get_replica_view(g->resource[i]))
                        return resource_get_replica_view(g->resource[i]);
        return nullptr;
}

void engine_begin_shutdown(struct engine *e, void (*on_ended)(void *user), void *user)
{
        e->on_shutdown_done = on_ended;
        e->context.shutdown_user = user;
        loop_timer_set(e->shutdown_timer, SPAN_ZERO);
}

bool engine_is_stopping(const struct engine *e)
{
        for (size_t g = 0; g < e->group_count; g++)
                if (resource_group_is_stopping(e->group[g]))
                        return true;
        return e->context.stopping_databases || e->context.final_stops;
}

void engine_announce_addresses(struct engine *e, int group)
{
        const struct resource_group *g = engine_group(e, group);

        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->ops->announce && g->resource[i]->state == RESOURCE_STARTED)
                        g->resource[i]->ops->announce(g->resource[i]);
}

static struct resource_group *take_group_by_name(struct resource_group **old, size_t count, const char *name)
{
        for (size_t i = 0; i < count; i++) {
                struct resource_group *g = old[i];
                if (g && !strcmp(g->name, name)) {
                        old[i] = nullptr;
                        return g;
                }
        }
        return nullptr;
}

/* Builds the engine's new list of groups for a reload, in the order of `config`. A group that already exists
 * is moved from `old` to `ret_list`. Any other group is created, and its flag in `ret_fresh` is set. Returns
 * 0 or a negative errno. After an error, the engine is unchanged. After a success, the rest of the reload can
 * fail only for individual groups. */
static int build_group_list(struct engine *e, const struct config *config, struct resource_group **old,
                            struct resource_group **ret_list, bool *ret_fresh)
{
        int error = 0;

        for (size_t i = 0; i < config->group_count; i++) {
                ret_list[i] = take_group_by_name(old, e->group_count, config->group[i].name);
                ret_fresh[i] = !ret_list[i];
                if (ret_fresh[i])
                        error = resource_group_new(&e->context, &config->group[i], e, &ret_list[i]);
                if (!error)
                        continue;
                for (size_t j = 0; j < i; j++)
                        if (ret_fresh[j])
                                resource_group_free(ret_list[j]);
                return error;
        }
        return 0;
}

int engine_reload(struct engine *e, const struct config *config)
{
        struct resource_group *old[GROUPS_MAX], *list[GROUPS_MAX];
        bool fresh[GROUPS_MAX];
        size_t old_count = e->group_count;
        int error, result = 0;

        memcpy(old, e->group, sizeof(old));
        e->creating_groups = true;
        error = build_group_list(e, config, old, list, fresh);
        e->creating_groups = false;
        if (error)
                return error;
        e->context.next_config = config;
        for (size_t i = 0; i < old_count; i++) {
                if (old[i])
                        resource_group_teardown(old[i]);
                resource_group_free(old[i]);
        }
        e->context.next_config = nullptr;
        memcpy(e->group, list, sizeof(list));
        e->group_count = config->group_count;
        e->context.setup.config = config;
        for (size_t i = 0; i < config->group_count; i++) {
                if (fresh[i])
                        continue;
                error = resource_group_reload(e->group[i], &config->group[i]);
                if (error) {
                        log_error("group %s: cannot apply the new configuration: %s", config->group[i].name,
                                  strerror(-error));
                        result = error;
                }
        }
        loop_timer_set(e->configuration_timer, SPAN_ZERO);
        return result;
}

bool engine_group_is_changed(const struct config_group *old, const struct config *config)
{
        int i = config_find_group(config, old->name);

        return i >= 0 && group_resources_differ(old, &config->group[i]);
}

const struct config_group *engine_find_changed_group(const struct config *old, int node,
                                                     const struct config *config)
{
        for (size_t i = 0; i < old->group_count; i++)
                if (memchr(old->group[i].node, node, old->group[i].node_count) &&
                    engine_group_is_changed(&old->group[i], config))
                        return &old->group[i];
        return nullptr;
}

bool engine_refuses_reload(const struct engine *e, const struct config *config, char *text, size_t size)
{
        const struct config *old = e->context.setup.config;
        const struct config_group *changed = engine_find_changed_group(old, e->context.setup.self, config);

        if (changed && e->maintenance) {
                text_format(
                        text, size,
                        "cannot change the resources of group %s during maintenance, because haven would have to stop or start resources; end the maintenance, and reload again",
                        changed->name);
                return true;
        }
        for (size_t i = 0; i < e->group_count; i++) {
                const struct config_group *g = &old->group[i];
                if (!engine_group_is_changed(g, config))
                        continue;
                if (memchr(g->node, e->context.setup.self, g->node_count) &&
                    group_maintenance_blocks_reload(e->group[i])) {
                        text_format(
                                text, size,
                                "cannot change the resources of group %s, because haven would have to stop or start resources that are in maintenance; end the maintenance that 'haven status' shows, and reload again",
                                g->name);
                        return true;
                }
                if (resource_group_migration_state(e->group[i])) {
                        text_format(
                                text, size,
                                "cannot change the resources of group %s during its live migration; reload again when the migration has ended",
                                g->name);
                        return true;
                }
                if (resource_group_refuses_reload(e->group[i], text, size))
                        return true;
        }
        return false;
}

size_t engine_resource_count(const struct engine *e, int group)
{
        const struct resource_group *g = engine_group(e, group);

        return g->reload_queued ? e->context.setup.config->group[group].resource_count : g->count;
}

static const struct resource *find_resource(const struct resource_group *g,
                                            const struct config_resource *config)
{
        for (size_t i = 0; i < g->count; i++) {
                const struct resource *r = g->resource[i];
                if (r->config.kind == config->kind && strcmp(r->config.name, config->name) == 0)
                        return r;
        }
        return nullptr;
}

struct engine_resource_view engine_get_resource_view(const struct engine *e, int group, size_t i)
{
        const struct resource_group *g = engine_group(e, group);
        const struct config_resource *config =
                g->reload_queued ? &e->context.setup.config->group[group].resource[i] : nullptr;
        const struct resource *r = config ? find_resource(g, config) : g->resource[i];

        if (config && !r)
                return (struct engine_resource_view){
                        .name = config->name,
                        .kind = config_resource_type_name(config->kind),
                        .state = "unknown",
                        .text = "this resource was added by a reload that has not taken effect yet"};
        const char *shown = r->ops->status_name ? r->ops->status_name(r) : resource_group_migration_state(g);
        size_t missing = g->held ? group_first_missing_resource(g) : g->count;
        bool is_retried = missing < g->count && g->resource[missing] == r;
        if ((is_retried || r->keeps_crashing || resource_independent_failure(r)) &&
            r->state != RESOURCE_STARTING)
                shown = "failed";
        else if (r->config.stopped)
                shown = nullptr;
        return (struct engine_resource_view){
                .name = r->config.name,
                .stop_began_us = r->stop_began_us,
                .stop_ended_us = r->stop_ended_us,
                .kind = r->ops->name,
                .state = r->stray                             ? "started"
                         : r->freeze_state == RESOURCE_FROZEN ? "frozen"
                         : shown                              ? shown
                                                              : resource_state_name(r->state),
                .stray = resource_group_is_stray_resource(g, r),
                .freeze_blocker = r->ops->freeze_blocker ? r->ops->freeze_blocker(r) : nullptr,
                .text = config && !resource_matches_config(r, config)
                                ? "this resource was changed by a reload that has not taken effect yet"
                        : is_retried ? g->reason
                                     : resource_status_detail(r),
        };
}

struct director *engine_get_director(const struct engine *e, int group, size_t i)
{
        const struct resource_group *g = engine_group(e, group);

        for (size_t j = 0; j < g->count; j++) {
                struct director *d = resource_get_director(g->resource[j]);
                if (d && i-- == 0)
                        return d;
        }
        return nullptr;
}

bool engine_is_restarting(const struct engine *e, int group)
{
        const struct resource_group *g = engine_group(e, group);

        return g->was_fully_started && (g->recovering || g->reloading);
}

bool engine_restart_explains_failure(const struct engine *e, int group, instant passed_at)
{
        const struct resource_group *g = engine_group(e, group);

        for (size_t i = 0; i < g->count; i++) {
                const struct resource *r = g->resource[i];
                if (r->state == RESOURCE_STARTED && instant_before(passed_at, r->external_restart_end) &&
                    instant_before(instant_sub(instant_now(), r->config.start_timeout),
                                   r->external_restart_end))
                        return true;
        }
        return false;
}

bool engine_examine(struct engine *e, int group, instant failing_since)
{
        const struct resource_group *g = engine_group(e, group);
        bool is_busy = false;

        for (size_t i = 0; i < g->count; i++) {
                struct resource *r = g->resource[i];
                if (r->state == RESOURCE_STARTED && !r->maintenance && r->ops->examine)
                        is_busy |= r->ops->examine(r, failing_since);
        }
        return is_busy;
}

bool engine_explain_ineligibility(const struct engine *e, int group, char *text, size_t size)
{
        return group_explain_ineligibility(engine_group(e, group), text, size);
}

bool engine_lacks_usable_data(const struct engine *e, int group)
{
        const struct resource_group *g = engine_group(e, group);

        for (size_t i = 0; i < g->count; i++) {
                const struct resource *r = g->resource[i];
                /* A virtual IP that refuses a switchover because of its cloud provider is treated like
                 * unusable data. In both cases, the group must stay on its current node. */
                if (r->ineligible && !config_resource_is_independent(&r->config) &&
                    (r->config.kind == RESOURCE_MIRROR || r->config.kind == RESOURCE_DIRECTOR ||
                     r->config.kind == RESOURCE_COMPOSE || config_as_ocf(&r->config)->promotable ||
                     resource_get_replica_view(r) || resource_vip_declines_switchover(r)))
                        return true;
        }
        return false;
}

struct engine_interfaces engine_get_interfaces(const struct engine *e, int group)
{
        const struct resource_group *g = engine_group(e, group);
        struct engine_interfaces found = {0};

        for (size_t i = 0; i < g->count; i++) {
                const struct resource *r = g->resource[i];
                if (config_resource_is_independent(&r->config))
                        continue;
                if (resource_lacks_interface(r)) {
                        found.missing++;
                        found.text = found.text ? found.text : address_status_text(resource_get_address(r));
                } else if (r->ineligible) {
                        found.has_other_obstacle = true;
                } else if (resource_get_address(r)) {
                        found.served++;
                        found.cut_off += r->cut_off;
                }
        }
        return found;
}

void engine_forbid_restarts(struct engine *e, int group, bool forbidden)
{
        engine_group(e, group)->restarts_forbidden = forbidden;
}

bool resource_is_on_trial(const struct resource *r)
{
        for (const struct resource_group *g = r->context->groups; g; g = g->next)
                if (strcmp(g->name, r->group) == 0)
                        return g->restarts_forbidden;
        return false;
}

bool resource_restarts_in_place(const struct resource *r)
{
        bool stays = false;

        for (const struct resource_group *g = r->context->groups; g; g = g->next)
                for (size_t i = 0; i < g->count; i++) {
                        if (g->resource[i]->pause != RESOURCE_PAUSE_NONE)
                                return false;
                        stays |= g->resource[i] == r && (g->state == GROUP_UP || group_is_coming_up(g));
                }
        return stays && !r->config.stopped;
}

static bool delays_verification(const struct resource_group *g, const struct resource *r)
{
        if (r->state != RESOURCE_STARTED)
                return !group_runs_without(g, r);
        return r->crashes > 0 && !config_resource_is_independent(&r->config);
}

enum engine_progress engine_get_progress(const struct engine *e, int group)
{
        const struct resource_group *g = engine_group(e, group);

        if (g->state != GROUP_UP || !g->was_fully_started || g->reload_queued || g->stop_queue_count > 0)
                return ENGINE_PROGRESS_NOT_UP;
        for (size_t i = 0; i < g->count; i++)
                if (delays_verification(g, g->resource[i]))
                        return ENGINE_PROGRESS_NOT_UP;
        return group_lacks_needed_resource(g) ? ENGINE_PROGRESS_UP_IN_PART : ENGINE_PROGRESS_UP;
}

void engine_report_problems(struct engine *e, const struct problem_sink *to)
{
        socket_monitor_report_problems(&e->context, to);
        sentinel_monitor(&e->context, to);
        prerequisites_check_users(&e->check_users, &e->context, to);
        for (size_t g = 0; g < e->group_count; g++) {
                const struct config_group *group = &e->context.setup.config->group[g];
                if (memchr(group->node, e->context.setup.self, group->node_count))
                        resource_group_report_problems(e->group[g], to);
        }
}

struct address *engine_get_address(const struct engine *e, int group, size_t i)
{
        const struct resource_group *g = engine_group(e, group);

        for (size_t j = 0; j < g->count; j++) {
                struct address *a = resource_get_address(g->resource[j]);
                if (a && i-- == 0)
                        return a;
        }
        return nullptr;
}
