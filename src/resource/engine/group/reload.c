/* Applies a reloaded configuration to one group, and implements `haven restart` for a resource. Both restart
 * the affected resources in dependency order, including those of dependent groups on this node (groups that
 * list this group in `after`). */
#include "resource/engine/group/group_internal.h"

#include "base/log.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/validate/validate.h"
#include "resource/types/volume/volume.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

static struct resource *take_reusable_resource(struct resource **old, size_t count,
                                               const struct config_resource *config)
{
        for (size_t i = 0; i < count; i++) {
                struct resource *r = old[i];
                if (r && (resource_matches_config(r, config) ||
                          (r->ops->can_reload && r->ops->can_reload(r, config)))) {
                        old[i] = nullptr;
                        return r;
                }
        }
        return nullptr;
}

static bool has_same_independence(const struct config_resource *a, const struct config_resource *b)
{
        return a->optional == b->optional && a->stopped == b->stopped;
}

static void apply_settings_without_restart(struct resource *r, const struct config_resource *config)
{
        if (!has_same_independence(&r->config, config))
                resource_reset_retries(r);
        r->config.optional = config->optional;
        r->config.stopped = config->stopped;
        r->config.place = config->place;
        r->config.start_timeout = config->start_timeout;
        r->config.stop_timeout = config->stop_timeout;
        r->config.status_timeout = config->status_timeout;
        r->config.status_interval = config->status_interval;
        if (resource_type_of(config)->update)
                resource_type_of(config)->update(&r->config, config);
        if (r->ops->reconfigure) {
                int error = r->ops->reconfigure(r, config);
                if (error)
                        log_error(
                                "%s %s: cannot apply the changed settings, so the previous settings stay in effect: %s",
                                r->ops->name, r->config.name, strerror(-error));
        }
}

static void free_new_resources(struct resource **list, const bool *fresh, size_t count)
{
        for (size_t i = 0; i < count; i++)
                if (fresh[i])
                        resource_free(list[i]);
}

/* Builds the new resource list in `ret_list`, reusing matching resources from `old` and creating the others.
 * `ret_fresh` marks the created ones. The group's own list is not changed. */
static int build_resource_list(struct resource_group *g, const struct config_group *config,
                               struct resource **old, struct resource **ret_list, bool *ret_fresh)
{
        for (size_t i = 0; i < config->resource_count; i++) {
                ret_list[i] = take_reusable_resource(old, g->count, &config->resource[i]);
                ret_fresh[i] = !ret_list[i];
                int error = ret_list[i] ? 0
                                        : resource_new(g->context, g->name, &config->resource[i],
                                                       group_on_resource_event, g, &ret_list[i]);
                if (!error)
                        continue;
                free_new_resources(ret_list, ret_fresh, i);
                return error;
        }
        return 0;
}

/* ---- Order within the group ---- */

size_t resource_list_find(struct resource *const *list, size_t count, const struct resource *r)
{
        size_t i = 0;

        while (i < count && list[i] != r)
                i++;
        return i;
}

static bool is_address(const struct resource *r)
{
        return resource_type_of(&r->config)->is_address;
}

/* Returns true if the resource `later` depends on `earlier`, so that `later` has to be stopped while
 * `earlier` stops or starts. Normally a resource depends on all resources before it in the group. There are
 * four exceptions. A volume is empty when it is added or removed, and stops the services itself to move their files.
 * Only a resource that runs in an independent resource depends on it. An address depends on nothing, and stays up as it does during a recovery. Databases,
 * mirrors and directors do not depend on addresses, because they do not bind to the addresses of their
 * group. */
static bool depends_on(const struct resource *later, const struct resource *earlier)
{
        if (is_address(later) || earlier->config.kind == RESOURCE_VOLUME)
                return false;
        if (config_resource_is_independent(&earlier->config))
                return config_resource_runs_in(&later->config, &earlier->config);
        return !is_address(earlier) || !resource_type_of(&later->config)->ignores_addresses;
}

/* Returns true if `list[i]`, whose own settings are unchanged, has to be restarted because of changes to the
 * resources before it. `list` is the new resource list. A restart is needed if a resource on which `list[i]`
 * depends has been inserted before it, has been removed from before it, or is itself restarted. `restarts`
 * must already hold the results for all indices below `i`. */
static bool must_restart_for_dependency(const struct resource_group *g, struct resource *const *list,
                                        size_t i, const bool *restarts)
{
        size_t was = resource_list_find(g->resource, g->count, list[i]);

        for (size_t k = 0; k < i; k++)
                if (depends_on(list[i], list[k]) &&
                    (restarts[k] || resource_list_find(g->resource, was, list[k]) == was))
                        return true;
        for (size_t k = 0; k < was; k++)
                if (depends_on(list[i], g->resource[k]) && resource_list_find(list, i, g->resource[k]) == i)
                        return true;
        return false;
}

/* Returns true if the groups that start after the group of `r` must stop while `r` restarts. */
static bool affects_other_groups(const struct resource *r)
{
        return !is_address(r) && r->config.kind != RESOURCE_VOLUME &&
               !config_resource_is_independent(&r->config);
}

/* Replaces the group's list of resources, and queues the ones that have to stop, in their old order. Returns
 * true if other groups are affected. */
static bool replace_resource_list(struct resource_group *g, struct resource **list, const bool *fresh,
                                  size_t count)
{
        bool restarts[RESOURCES_MAX] = {0}, disruptive = false;

        for (size_t i = 0; i < count; i++) {
                restarts[i] = fresh[i] || must_restart_for_dependency(g, list, i, restarts);
                disruptive = disruptive || (restarts[i] && affects_other_groups(list[i]));
        }
        for (size_t i = 0; i < g->count; i++) {
                struct resource *r = g->resource[i];
                size_t at = resource_list_find(list, count, r);
                bool kept = at < count;
                if (kept && !restarts[at])
                        continue;
                disruptive = disruptive || affects_other_groups(r);
                if (group_resource_needs_stop(r, false))
                        g->stop_queue[g->stop_queue_count++] = (struct queued_stop){r, kept};
                else if (!kept)
                        resource_teardown_and_free(r);
        }
        for (size_t i = 0; i < count; i++) {
                g->resource[i] = list[i];
                list[i]->is_addition =
                        (fresh[i] ? g->state == GROUP_UP : list[i]->is_addition) && g->stop_queue_count == 0;
        }
        g->count = count;
        g->has_no_ready_op = false;
        g->recover_from = group_first_missing_resource(g);
        return disruptive;
}

bool group_step_stop_queue(struct resource_group *g, bool *ret_more)
{
        *ret_more = false;
        if (g->stop_queue_count == 0)
                return g->reload_queued;
        struct queued_stop last = g->stop_queue[g->stop_queue_count - 1];
        if (group_resource_needs_stop(last.resource, false)) {
                *ret_more = group_stop_resource(g, last.resource);
                return true;
        }
        if (!last.will_restart && !g->may_free_resources) {
                loop_timer_set_soon(g->step_timer);
                return true;
        }
        g->stop_queue_count--;
        g->stop_queue_blocked = false;
        if (!last.will_restart)
                resource_teardown_and_free(last.resource);
        /* If another reload is queued, run it from a timer instead of here. This function may have been
         * called from a resource's event handler, and the reload could free that resource. */
        if (g->reload_queued)
                loop_timer_set_soon(g->step_timer);
        *ret_more = true;
        return true;
}

/* ---- Order between the groups of this node ---- */

bool group_starts_after(const struct resource_group *g, const struct resource_group *first)
{
        const struct config *c = g->context->setup.config;
        int i = config_find_group(c, g->name);

        return i >= 0 && text_is_listed(first->name, c->group[i].after);
}

bool group_maintenance_blocks_restart(const struct resource_group *g)
{
        if (group_maintenance_defers_recovery(g, 0))
                return true;
        for (const struct resource_group *d = g->context->groups; d; d = d->next)
                if (d->state != GROUP_IDLE && d->state != GROUP_PROBING && group_starts_after(d, g) &&
                    group_maintenance_blocks_restart(d))
                        return true;
        return false;
}

bool group_is_queued_for_stop(const struct resource_group *g, const struct resource *r)
{
        for (size_t i = 0; i < g->stop_queue_count; i++)
                if (g->stop_queue[i].resource == r)
                        return true;
        return false;
}

/* Adds the running resources to `stop_queue`, so that they are stopped and started again. Addresses stay, and so
 * does a database, which could not be promoted again. The resources are inserted at the front of the queue. The queue is processed from its end, so the resources that
 * were already queued, which come later in the group, still stop first. */
static void queue_for_restart(struct resource_group *g)
{
        for (size_t i = g->count; i-- > 0;) {
                struct resource *r = g->resource[i];
                if (is_address(r) || resource_type_of(&r->config)->is_replicated ||
                    !group_resource_needs_stop(r, false) || group_is_queued_for_stop(g, r))
                        continue;
                memmove(g->stop_queue + 1, g->stop_queue, g->stop_queue_count++ * sizeof(g->stop_queue[0]));
                g->stop_queue[0] = (struct queued_stop){r, true};
        }
}

static void reenter_starting_state(struct resource_group *g)
{
        group_set_state(g, GROUP_STARTING);
        g->untouched_by_reload = true;
}

/* Marks `g` as reloading, and queues its dependent groups on this node for a restart. Those groups might use
 * the file systems of `g`, so they must stop first. */
static void begin_reloading(struct resource_group *g)
{
        g->reloading = true;
        for (struct resource_group *d = g->context->groups; d; d = d->next) {
                if (d->state == GROUP_IDLE || d->state == GROUP_PROBING || !group_starts_after(d, g))
                        continue;
                queue_for_restart(d);
                if (d->state == GROUP_UP && d->stop_queue_count > 0)
                        reenter_starting_state(d);
                if (!group_is_coming_up(d))
                        continue;
                text_format(d->reason, sizeof(d->reason), "%s group %s, which must start before this group",
                            g->manual_restart ? "an operator restarted a resource of" : "a reload changed",
                            g->name);
                d->manual_restart = g->manual_restart;
                loop_timer_set_soon(d->step_timer);
                if (!d->reloading)
                        begin_reloading(d);
        }
}

void group_end_reloading(struct resource_group *g)
{
        bool failed = g->reloading && g->state != GROUP_UP;
        const char *cause = g->manual_restart ? "'haven restart'" : "a reload";

        g->reloading = g->manual_restart = false;
        for (struct resource_group *d = g->context->groups; failed && d; d = d->next) {
                if (!group_is_coming_up(d) || !group_starts_after(d, g))
                        continue;
                d->start_abandoned = true;
                text_format(d->reason, sizeof(d->reason),
                            "group %s, which must start before this group, did not start again after %s",
                            g->name, cause);
        }
}

static void postpone_reload(struct resource_group *g, const struct resource_group *stuck)
{
        char text[sizeof(g->reason)];

        g->reload_postponed = true;
        text_format(
                text, sizeof(text),
                "the %s is postponed until group %s, which starts after this group, has stopped; until then, the resources%s keep running",
                g->manual_restart ? "restart" : "reload", stuck->name,
                g->manual_restart ? "" : " of the previous configuration");
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->state != RESOURCE_STARTED)
                        text_copy(g->resource[i]->text, sizeof(g->resource[i]->text), text);
        if (g->untouched_by_reload)
                group_send_report(g, ENGINE_RESOURCE_FAILED, text);
}

bool group_waits_for_dependents(struct resource_group *g)
{
        const struct resource_group *stuck = nullptr;
        bool waits = false;

        for (const struct resource_group *d = g->context->groups; g->reloading && d; d = d->next) {
                if (d->stop_queue_count == 0 || !group_starts_after(d, g))
                        continue;
                waits = true;
                stuck = d->stop_queue_blocked || d->reload_postponed ? d : stuck;
        }
        /* The dependent group that was stuck has stopped, so the postponed reload can resume. The other
         * dependent groups were started again in the meantime, so they must be stopped once more. */
        if (!waits && g->reload_postponed) {
                g->reload_postponed = false;
                begin_reloading(g);
                return true;
        }
        if (stuck && !g->reload_postponed)
                postpone_reload(g, stuck);
        if (stuck && !g->untouched_by_reload) {
                g->start_abandoned = true;
                text_format(
                        g->reason, sizeof(g->reason),
                        "cannot restart the group, because group %s, which starts after it, cannot be stopped; see 'haven events' for the reason",
                        stuck->name);
        }
        return waits;
}

struct wait group_waits_for_dependency_reload(const struct resource_group *g)
{
        for (const struct resource_group *first = g->context->groups; first; first = first->next)
                if (first->reloading && !first->reload_postponed && group_starts_after(g, first))
                        return wait_until(INSTANT_NEVER, "the group %s has restarted", first->name);
        return NO_WAIT;
}

/* ---- `haven restart`, which uses the same order ---- */

void group_begin_manual_restart(struct resource_group *g, bool dependents)
{
        if (g->state == GROUP_UP)
                reenter_starting_state(g);
        g->manual_restart = true;
        if (dependents)
                begin_reloading(g);
        loop_timer_set_soon(g->step_timer);
}

const char *engine_restart_resource(struct engine *e, int group, size_t index)
{
        struct resource_group *g = engine_group(e, group);

        if (g->state != GROUP_UP || !g->was_fully_started || g->reload_queued || g->start_forbidden)
                return "its group is starting, stopping or has failed; see 'haven status'";
        if (group_maintenance_blocks_restart(g))
                return "its group, or a group that starts after it, is in maintenance on this node; end the maintenance that 'haven status' shows, or restart the resource manually";
        struct resource *first = g->resource[index];
        if (first->config.stopped)
                return "it has stopped = yes; remove that setting to start it";
        resource_reset_retries(first);
        for (size_t i = index; i < g->count; i++)
                if ((i == index || depends_on(g->resource[i], first)) &&
                    group_resource_needs_stop(g->resource[i], false))
                        g->stop_queue[g->stop_queue_count++] = (struct queued_stop){g->resource[i], true};
        text_format(g->reason, sizeof(g->reason), "an operator restarted %s %s", first->ops->name,
                    first->config.name);
        group_begin_manual_restart(g, affects_other_groups(first));
        return nullptr;
}

/* ---- Applying a reload ---- */

int resource_group_reload(struct resource_group *g, const struct config_group *config)
{
        struct resource *old[RESOURCES_MAX], *list[RESOURCES_MAX] = {nullptr};
        bool fresh[RESOURCES_MAX] = {false}, changed = false;
        size_t count = config->resource_count;
        int error;

        g->reload_queued = g->stop_queue_count > 0;
        if (g->reload_queued)
                return 0;
        memcpy(old, g->resource, sizeof(old));
        error = build_resource_list(g, config, old, list, fresh);
        if (error)
                return error;
        error = group_apply_restart_policy(g, config);
        if (error) {
                free_new_resources(list, fresh, count);
                return error;
        }
        group_forget_stalls(g);
        bool was_ineligible = group_is_ineligible(g);
        bool was_lesser = group_is_less_preferred(g);
        for (size_t i = 0; i < count; i++) {
                assert(list[i]); /* build_resource_list() has filled every entry. */
                /* The group can need a resource that it has been running without. */
                changed = changed || fresh[i] ||
                          (config_resource_is_independent(&list[i]->config) &&
                           list[i]->state != RESOURCE_STARTED &&
                           !config_resource_is_independent(&config->resource[i]));
                apply_settings_without_restart(list[i], &config->resource[i]);
                if (fresh[i] && list[i]->config.kind == RESOURCE_VOLUME &&
                    (g->state == GROUP_UP || group_is_coming_up(g)))
                        volume_join_running_group(list[i], g->epoch);
        }
        bool disruptive = replace_resource_list(g, list, fresh, count);
        resource_group_mark_maintenance(g);
        changed = changed || g->stop_queue_count > 0;
        if (changed && (g->state == GROUP_UP || g->state == GROUP_ADOPTING))
                text_copy(g->reason, sizeof(g->reason), "changed by a reload");
        if (changed && g->state == GROUP_UP)
                reenter_starting_state(g);
        if (changed && (g->state == GROUP_FREEZING || g->state == GROUP_FROZEN))
                group_mark_unresumable(g);
        if (disruptive && group_is_coming_up(g))
                begin_reloading(g);
        if (g->state == GROUP_PROBING || (g->state == GROUP_IDLE && g->stop_queue_count > 0))
                group_probe_for_strays(g);
        if (was_ineligible && !group_is_ineligible(g))
                group_send_report(g, ENGINE_ELIGIBLE,
                                  "a reload has replaced the resource that could not run here");
        if (!was_lesser && group_is_less_preferred(g))
                group_send_report(
                        g, ENGINE_PREFERENCE_LOWERED,
                        "since a reload, the group needs a resource that has a problem on this node");
        if (was_lesser && !group_is_less_preferred(g))
                group_send_report(
                        g, ENGINE_PREFERENCE_RESTORED,
                        "this node has its normal priority for the group again, because a reload has replaced the resource that had a problem");
        group_run_state_machine(g);
        return 0;
}

/* Returns false if a database or DRBD resource has changed in a setting that requires restarting the server
 * or device. Returns true otherwise, and for all other resource types. */
static bool has_same_database_settings(const struct config_resource *a, const struct config_resource *b)
{
        return !resource_type_of(a)->same_server || resource_type_of(a)->same_server(a, b);
}

bool group_resources_differ(const struct config_group *a, const struct config_group *b)
{
        if (a->resource_count != b->resource_count)
                return true;
        for (size_t i = 0; i < a->resource_count; i++)
                if (!resource_configs_compatible(&a->resource[i], &b->resource[i]) ||
                    !has_same_independence(&a->resource[i], &b->resource[i]) ||
                    !has_same_database_settings(&a->resource[i], &b->resource[i]))
                        return true;
        return false;
}

void group_apply_queued_reload(struct resource_group *g)
{
        const struct config *c = g->context->setup.config;

        if (!g->reload_queued || g->stop_queue_count > 0)
                return;
        int error = resource_group_reload(g, &c->group[config_find_group(c, g->name)]);
        if (error) {
                log_error(
                        "group %s: cannot apply the new configuration (%s); restarting the haven-core process to apply it",
                        g->name, strerror(-error));
                /* A partly applied reload cannot be undone. As with other such failures, haven-core exits,
                 * and the supervisor restarts it with the new configuration. */
                abort();
        }
}
