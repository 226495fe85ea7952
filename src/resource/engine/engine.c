/* Holds the groups of this node, passes haven-core's commands on to them (group/group.h), and applies configuration
 * reloads. */
#include "resource/engine/engine.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/director/director.h"
#include "resource/types/address/bgp_daemon.h"
#include "resource/types/service/systemd_bus.h"
#include "resource/types/database/database.h"
#include "resource/types/database/data_helper.h"
#include "resource/engine/group/group.h"
#include "resource/types/ocf/final_stop.h"
#include "resource/engine/nonlocal_bind.h"
#include "resource/engine/prerequisites.h"
#include "resource/types/ocf/crm_tools.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define NOTES_EVERY span_s(1)

struct engine {
        struct resource_world world;
        size_t group_count;
        struct group_run *group[GROUPS_MAX]; /* Indexed like the groups of the current configuration. */
        bool making;                         /* Groups are being created, so reports are suppressed. */
        /* A timer that sends the ENGINE_UNFIT reports that were suppressed while `making` was true. */
        struct loop_timer *made;
        instant notes_due; /* When group_run_refresh_note() is due next. */
        struct prerequisites *check_users;
        bool maintenance; /* Maintenance of the whole cluster. */
        struct engine_maintenance wanted[GROUPS_MAX];
};

static int index_of(const struct engine *e, const struct group_run *g)
{
        for (size_t i = 0; i < e->group_count; i++)
                if (e->group[i] == g)
                        return (int)i;
        return -1;
}

static void on_report(void *user, struct group_run *g, enum engine_report_kind kind,
                      enum resource_kind resource, const char *text)
{
        struct engine *e = user;
        struct engine_report report = {.kind = kind,
                                       .group = index_of(e, g),
                                       .epoch = group_run_epoch(g),
                                       .resource = resource,
                                       .text = text};

        if (!e->making)
                e->world.setup.on_report(e->world.setup.user, &report);
}

static const char *story(const struct resource *r);

static void on_made(void *user)
{
        struct engine *e = user;

        for (size_t i = 0; i < e->group_count; i++)
                for (size_t j = 0; j < group_run_count(e->group[i]); j++) {
                        const struct resource *r = group_run_resource(e->group[i], j);
                        if (r->unfit)
                                on_report(e, e->group[i], ENGINE_UNFIT, RESOURCE_NONE,
                                          resource_address(r) ? story(r) : r->config.name);
                }
}

int engine_new(const struct engine_setup *setup, struct engine **ret_engine)
{
        struct engine *e = calloc(1, sizeof(*e));
        int error = 0;

        if (!e)
                return -ENOMEM;
        e->world.setup = *setup;
        e->world.lease_end = INSTANT_NEVER;
        nonlocal_bind_recover(&e->world);
        e->making = true;
        e->made = loop_timer_new(setup->loop, on_made, e);
        if (!e->made)
                error = -ENOMEM;
        for (size_t i = 0; i < setup->config->group_count && !error; i++) {
                error = group_run_new(&e->world, &setup->config->group[i], on_report, e, &e->group[i]);
                if (!error)
                        e->group_count++;
        }
        if (error) {
                engine_free(e);
                return error;
        }
        e->making = false;
        e->world.begun = true;
        loop_timer_set(e->made, SPAN_ZERO);
        *ret_engine = e;
        return 0;
}

void engine_free(struct engine *e)
{
        if (!e)
                return;
        for (size_t i = 0; i < e->group_count; i++)
                group_run_free(e->group[i]);
        prerequisites_free(e->check_users);
        last_stops_free(&e->world);
        tools_free(e->world.tools);
        while (e->world.ending) {
                struct copy_process *p = e->world.ending;
                e->world.ending = copy_process_next(p);
                copy_process_free(p);
        }
        bgp_daemons_free(&e->world);
        bus_free(e->world.bus);
        loop_timer_free(e->made);
        free(e);
}

static struct group_run *group_at(const struct engine *e, int group)
{
        assert(group >= 0 && (size_t)group < e->group_count);
        return e->group[group];
}

void engine_start(struct engine *e, int group, struct engine_epoch epoch, enum engine_part part, bool probe)
{
        group_run_start(group_at(e, group), epoch, part, probe);
}

void engine_stop(struct engine *e, int group)
{
        group_run_stop(group_at(e, group));
}

void engine_adopt(struct engine *e, int group, struct engine_epoch epoch)
{
        group_run_adopt(group_at(e, group), epoch);
}

void engine_migrate(struct engine *e, int group, struct engine_epoch epoch, enum engine_migration_step step,
                    const char *peer)
{
        group_run_migrate(group_at(e, group), epoch, step, peer);
}

void engine_forbid_start(struct engine *e, int group, bool forbidden)
{
        group_run_forbid_start(group_at(e, group), forbidden);
}

void engine_lease(struct engine *e, instant lease_end)
{
        e->world.lease_end = lease_end;
        for (size_t i = 0; i < e->group_count; i++)
                group_run_lease(e->group[i]);
}

void engine_freeze(struct engine *e, int group)
{
        group_run_freeze(group_at(e, group));
}

void engine_release_early(struct engine *e, int group)
{
        group_run_release_early(group_at(e, group));
}

void engine_lapse(struct engine *e, int group)
{
        group_run_lapse(group_at(e, group));
}

void engine_check_failed(struct engine *e, int group, const char *text)
{
        group_run_check_failed(group_at(e, group), text);
}

void engine_group_maintenance(struct engine *e, int group, struct engine_maintenance wanted)
{
        assert(group >= 0 && (size_t)group < e->group_count);
        e->wanted[group] = wanted;
}

void engine_maintenance(struct engine *e, bool on)
{
        instant now = instant_now();
        bool due = instant_reached(now, e->notes_due);

        e->maintenance = on;
        if (due)
                e->notes_due = instant_add(now, NOTES_EVERY);
        for (size_t i = 0; i < e->group_count; i++) {
                struct engine_maintenance wanted = e->wanted[i];
                wanted.group |= on;
                if (group_run_maintenance(e->group[i], wanted) || due)
                        group_run_refresh_note(e->group[i]);
        }
}

bool engine_in_maintenance(const struct engine *e, int group)
{
        return group_run_has_maintenance(group_at(e, group));
}

void engine_ask(struct engine *e, int group)
{
        group_run_ask(group_at(e, group));
}

void engine_ask_no_more(struct engine *e, int group)
{
        group_run_ask_no_more(group_at(e, group));
}

void engine_ready(struct engine *e, int group, bool ready, bool held)
{
        group_run_ready(group_at(e, group), ready, held);
}

void engine_copies(struct engine *e, int group, const struct cluster_copies *wish, bool rests)
{
        group_run_copies(group_at(e, group), wish, rests);
}

void engine_copy_place(struct engine *e, int group, const struct copy_placement *placement)
{
        const struct group_run *g = group_at(e, group);

        for (size_t i = 0; i < group_run_count(g); i++)
                resource_copy_place((struct resource *)group_run_resource(g, i), placement);
}

void engine_follow(struct engine *e, int group, int owner, struct engine_epoch epoch, bool planned)
{
        group_run_follow(group_at(e, group), owner, epoch, planned);
}

const struct copy_view *engine_copy(const struct engine *e, int group)
{
        const struct group_run *g = group_at(e, group);

        for (size_t i = 0; i < group_run_count(g); i++)
                if (resource_copy(group_run_resource(g, i)))
                        return resource_copy(group_run_resource(g, i));
        return NULL;
}

bool engine_withdraw(struct engine *e, void (*on_ended)(void *user), void *user)
{
        for (size_t i = 0; i < e->group_count; i++)
                group_run_withdraw(e->group[i]);
        e->world.on_ended = on_ended;
        e->world.ended_user = user;
        return e->world.ending || e->world.stopping;
}

bool engine_is_stopping(const struct engine *e)
{
        for (size_t g = 0; g < e->group_count; g++)
                if (group_run_is_stopping(e->group[g]))
                        return true;
        return e->world.ending || e->world.stopping;
}

void engine_announce(struct engine *e, int group)
{
        group_run_announce(group_at(e, group));
}

static struct group_run *take_named(struct group_run **old, size_t count, const char *name)
{
        for (size_t i = 0; i < count; i++) {
                struct group_run *g = old[i];
                if (g && !strcmp(group_run_name(g), name)) {
                        old[i] = NULL;
                        return g;
                }
        }
        return NULL;
}

/* Lists the groups of `config` in `ret_list`, in the order of `config`. Existing groups are taken out of
 * `old`, and the others are created and marked in `ret_fresh`. Returns 0 or a negative errno. If this
 * function fails, the engine is unchanged. Once it has succeeded, the rest of the reload can fail only for
 * individual groups. */
static int make_new_groups(struct engine *e, const struct config *config, struct group_run **old,
                           struct group_run **ret_list, bool *ret_fresh)
{
        int error = 0;

        for (size_t i = 0; i < config->group_count; i++) {
                ret_list[i] = take_named(old, e->group_count, config->group[i].name);
                ret_fresh[i] = !ret_list[i];
                if (ret_fresh[i])
                        error = group_run_new(&e->world, &config->group[i], on_report, e, &ret_list[i]);
                if (!error)
                        continue;
                for (size_t j = 0; j < i; j++)
                        if (ret_fresh[j])
                                group_run_free(ret_list[j]);
                return error;
        }
        return 0;
}

int engine_reload(struct engine *e, const struct config *config)
{
        struct group_run *old[GROUPS_MAX], *list[GROUPS_MAX];
        bool fresh[GROUPS_MAX];
        size_t old_count = e->group_count;
        int error, result = 0;

        memcpy(old, e->group, sizeof(old));
        e->making = true;
        error = make_new_groups(e, config, old, list, fresh);
        e->making = false;
        if (error)
                return error;
        for (size_t i = 0; i < old_count; i++) {
                if (old[i])
                        group_run_withdraw(old[i]);
                group_run_free(old[i]);
        }
        memcpy(e->group, list, sizeof(list));
        e->group_count = config->group_count;
        e->world.setup.config = config;
        for (size_t i = 0; i < config->group_count; i++) {
                if (fresh[i])
                        continue;
                error = group_run_reload(e->group[i], &config->group[i]);
                if (error) {
                        log_error("group %s: cannot apply the new configuration: %s", config->group[i].name,
                                  strerror(-error));
                        result = error;
                }
        }
        loop_timer_set(e->made, SPAN_ZERO);
        return result;
}

bool engine_group_is_changed(const struct config_group *old, const struct config *config)
{
        int i = config_find_group(config, old->name);

        return i >= 0 && group_resources_differ(old, &config->group[i]);
}

const struct config_group *engine_changed_group(const struct config *old, int node,
                                                const struct config *config)
{
        for (size_t i = 0; i < old->group_count; i++)
                if (memchr(old->group[i].node, node, old->group[i].node_count) &&
                    engine_group_is_changed(&old->group[i], config))
                        return &old->group[i];
        return NULL;
}

bool engine_refuses_reload(const struct engine *e, const struct config *config, char *text, size_t size)
{
        const struct config *old = e->world.setup.config;
        const struct config_group *changed = engine_changed_group(old, e->world.setup.self, config);

        if (changed && e->maintenance) {
                text_format(
                        text, size,
                        "cannot change the resources of group %s during maintenance, because haven would have to stop or start resources; run 'haven maintenance off', and reload again",
                        changed->name);
                return true;
        }
        for (size_t i = 0; i < e->group_count; i++) {
                const struct config_group *g = &old->group[i];
                if (!engine_group_is_changed(g, config))
                        continue;
                if (memchr(g->node, e->world.setup.self, g->node_count) &&
                    group_run_maintenance_forbids_change(e->group[i])) {
                        text_format(
                                text, size,
                                "cannot change the resources of group %s, because haven would have to stop or start resources that are in maintenance; end the maintenance that 'haven status' shows, and reload again",
                                g->name);
                        return true;
                }
                if (group_run_migration_state(e->group[i])) {
                        text_format(
                                text, size,
                                "cannot change the resources of group %s during its live migration; reload again when the migration has ended",
                                g->name);
                        return true;
                }
                if (group_run_refuses_change(e->group[i], text, size))
                        return true;
        }
        return false;
}

size_t engine_resource_count(const struct engine *e, int group)
{
        const struct group_run *g = group_at(e, group);

        return group_run_is_outdated(g) ? e->world.setup.config->group[group].resource_count
                                        : group_run_count(g);
}

/* Returns the detail text for the status of a resource. Some types have more to show than their last event,
 * such as which host has verified an address or conflicts with it, or why clients cannot reach a director's
 * servers. */
static const char *story(const struct resource *r)
{
        struct address *a = resource_address(r);
        struct director *d = resource_director(r);
        const struct copy_view *copy = resource_copy(r);
        const char *detail = r->kind->detail ? r->kind->detail(r) : NULL;

        if (detail)
                return detail;
        if (d && director_active(d) && director_trouble(d)[0])
                return director_trouble(d);
        return a                     ? address_text(a)
               : mirror_text(r)      ? mirror_text(r)
               : copy && copy->heard ? copy->is.text
                                     : r->text;
}

static const struct resource *find_named(const struct group_run *g, const struct config_resource *config)
{
        for (size_t i = 0; i < group_run_count(g); i++) {
                const struct resource *r = group_run_resource(g, i);
                if (r->config.kind == config->kind && strcmp(r->config.name, config->name) == 0)
                        return r;
        }
        return NULL;
}

struct engine_resource_view engine_resource(const struct engine *e, int group, size_t i)
{
        const struct group_run *g = group_at(e, group);
        const struct config_resource *config =
                group_run_is_outdated(g) ? &e->world.setup.config->group[group].resource[i] : NULL;
        const struct resource *r = config ? find_named(g, config) : group_run_resource(g, i);

        if (config && !r)
                return (struct engine_resource_view){
                        .name = config->name,
                        .kind = resource_kind_name(config->kind),
                        .state = "unknown",
                        .text = "this resource was added by a reload that has not taken effect yet"};
        const char *shown = r->kind->shown ? r->kind->shown(r) : group_run_migration_state(g);
        return (struct engine_resource_view){
                .name = r->config.name,
                .kind = r->kind->name,
                .state = r->stray                        ? "started"
                         : r->freezer == RESOURCE_FROZEN ? "frozen"
                         : shown                         ? shown
                                                         : resource_state_name(r->state),
                .stray = group_run_is_stray(g, r),
                .freeze_obstacle = r->kind->freeze_obstacle ? r->kind->freeze_obstacle(r) : NULL,
                .text = config && !resource_is(r, config)
                                ? "this resource was changed by a reload that has not taken effect yet"
                                : story(r),
        };
}

struct director *engine_director(const struct engine *e, int group, size_t i)
{
        const struct group_run *g = group_at(e, group);

        for (size_t j = 0; j < group_run_count(g); j++) {
                struct director *d = resource_director(group_run_resource(g, j));
                if (d && i-- == 0)
                        return d;
        }
        return NULL;
}

const char *engine_restart(struct engine *e, int group, size_t resource)
{
        return group_run_restart(group_at(e, group), resource);
}

bool engine_restarting(const struct engine *e, int group)
{
        return group_run_restarting(group_at(e, group));
}

bool engine_lacks_files(const struct engine *e, int group)
{
        const struct group_run *g = group_at(e, group);

        for (size_t i = 0; i < group_run_count(g); i++) {
                const struct resource *r = group_run_resource(g, i);
                /* An address that declines a switchover must leave the group on its node in the same way. */
                if (r->unfit && (r->config.kind == RESOURCE_MIRROR || r->config.kind == RESOURCE_DIRECTOR ||
                                 resource_copy(r) || resource_address_declines(r)))
                        return true;
        }
        return false;
}

void engine_problems(struct engine *e, const struct problem_sink *to)
{
        prerequisites_check_users(&e->check_users, &e->world, to);
        for (size_t g = 0; g < e->group_count; g++) {
                const struct config_group *group = &e->world.setup.config->group[g];
                if (memchr(group->node, e->world.setup.self, group->node_count))
                        group_run_problems(e->group[g], to);
        }
}

struct address *engine_address(const struct engine *e, int group, size_t i)
{
        const struct group_run *g = group_at(e, group);

        for (size_t j = 0; j < group_run_count(g); j++) {
                struct address *a = resource_address(group_run_resource(g, j));
                if (a && i-- == 0)
                        return a;
        }
        return NULL;
}
