/* The resource type `director`, a load balancer. This file connects the resource interface (resource/engine/resource_ops.h) to
 * src/resource/director, and monitors the director's ldirectord configuration files.
 *
 * Each file is monitored separately. An invalid file does not stop a running director: the last valid
 * configuration stays in effect, even after a restart of haven-core. A director that has never had a valid
 * configuration does not start, and reports why. Once the event loop runs, the files are read only in worker
 * threads (resource/types/director/file_poller.h and struct plan_made). */
#include "resource/director/director.h"

#include "base/log.h"
#include "base/text.h"
#include "base/problem/problem.h"
#include "resource/types/director/file_cache.h"
#include "resource/types/director/file_poller.h"
#include "resource/engine/resource_ops.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The interval at which the files are checked for changes. */
#define WATCH_EVERY span_s(2)

struct director_resource {
        struct resource r;
        struct director *director;
        /* The reason why the director has no valid plan (the description of its services and real servers).
         * This is "" once the director has had a valid plan. */
        char why[PLAN_WHY];
        char file_error[PROBLEM_TEXT_SIZE]; /* The error found when the files were last read. */
        /* The ldirectord files as they were last read, whether valid or not. Only the file list of this plan
         * is used. */
        struct plan files;
        /* True if the configuration has been applied, but its ldirectord files have not been read yet. */
        bool unread;
        /* The worker thread that checks the files for changes. NULL if the director has never had any
         * files. */
        struct director_look *look;
        struct loop_timer *watch;
};

static const struct problem_type ldirectord_file_invalid = {
        .code = "ldirectord-file-invalid",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 10,
        .disqualifies = true,
        .remedy = "restore or correct the file on that node; 'haven check' lists all of its errors",
};

static struct director_resource *of(struct resource *r)
{
        return (struct director_resource *)r;
}

static void on_event(void *user, enum director_event event, const char *text)
{
        struct resource *r = user;

        switch (event) {
        case DIRECTOR_EV_STARTED: resource_say(r, RESOURCE_EV_STARTED, "%s", text); break;
        case DIRECTOR_EV_START_FAILED: resource_say(r, RESOURCE_EV_START_FAILED, "%s", text); break;
        case DIRECTOR_EV_STOPPED: resource_say(r, RESOURCE_EV_STOPPED, "%s", text); break;
        case DIRECTOR_EV_STOP_FAILED: resource_say(r, RESOURCE_EV_STOP_FAILED, "%s", text); break;
        case DIRECTOR_EV_PRESENT: resource_say(r, RESOURCE_EV_PRESENT, "%s", text); break;
        case DIRECTOR_EV_ABSENT: resource_say(r, RESOURCE_EV_ABSENT, "%s", text); break;
        case DIRECTOR_EV_NOTE: resource_say(r, RESOURCE_EV_NOTE, "%s", text); break;
        }
}

/* Replaces `r->config.director` with a private copy, which stays valid across reloads. The copy holds only
 * the settings that cannot change while the director exists. The pools, services and ldirectord files are
 * left out, because they are part of the plan. Returns 0 or -ENOMEM. */
static int keep_settings(struct resource *r)
{
        struct config_director *own = malloc(sizeof(*own));

        if (own) {
                *own = *r->config.director;
                own->ldirectord = NULL;
                own->pool = NULL;
                own->virtual = NULL;
                own->pool_count = own->virtual_count = 0;
        }
        r->config.director = own;
        return own ? 0 : -ENOMEM;
}

/* --- ldirectord files --- */

/* Returns the `autoreload` setting of a file. A file that has become invalid keeps the setting of its last
 * valid version. */
static bool was_reread(const struct director_resource *d, const struct plan_file *now)
{
        for (size_t i = 0; i < d->files.file_count && !now->read; i++)
                if (strcmp(d->files.file[i].path, now->path) == 0)
                        return d->files.file[i].autoreload;
        return now->autoreload;
}

static int remember_files(struct director_resource *d, const struct plan *p)
{
        struct plan files;
        int error = plan_copy_files(&files, p->file, p->file_count);

        for (size_t i = 0; i < files.file_count && !error; i++)
                files.file[i].autoreload = was_reread(d, &files.file[i]);
        plan_free(&d->files);
        d->files = files;
        return error;
}

/* Applies a new plan, and takes ownership of it. `error` and `why` are the result of building the plan. If
 * the plan is invalid, the error is reported and the previous plan stays in effect. */
static int take_plan(struct resource *r, struct plan *plan, int error, const char *why)
{
        struct director_resource *d = of(r);

        if (remember_files(d, plan) < 0)
                error = error ? error : -ENOMEM;
        d->unread = error == PLAN_UNREAD;
        if (!d->unread)
                text_copy(d->file_error, sizeof(d->file_error), error && d->files.file_count ? why : "");
        if (!error) {
                d->why[0] = '\0';
                director_keep(r, plan);
                return director_set_plan(d->director, plan);
        }
        plan_free(plan);
        if (d->unread)
                return 0;
        log_error("director %s: %s", r->config.name, why);
        if (d->why[0])
                text_copy(d->why, sizeof(d->why), why);
        resource_say(r, RESOURCE_EV_NOTE, "%s; %s", why,
                     d->why[0] ? "the director cannot start" : "the previous configuration stays in effect");
        return error;
}

/* Returns this director's section in the current configuration, or NULL. */
static const struct config_director *find_config(const struct resource *r)
{
        const struct config *c = r->world->setup.config;

        for (size_t i = 0; i < c->group_count; i++)
                for (size_t k = 0; k < c->group[i].resource_count; k++) {
                        const struct config_resource *its = &c->group[i].resource[k];
                        if (its->kind == RESOURCE_DIRECTOR && strcmp(c->group[i].name, r->group) == 0 &&
                            strcmp(its->name, r->config.name) == 0)
                                return its->director;
                }
        return NULL;
}

static bool is_of(const struct config_group *g, int node)
{
        for (size_t i = 0; i < g->node_count; i++)
                if (g->node[i] == node)
                        return true;
        return false;
}

/* Marks this node as ineligible for the group if the director cannot start here, so that the cluster knows
 * this before a failover. */
static void judge(struct resource *r)
{
        const struct config *c = r->world->setup.config;
        int g = config_find_group(c, r->group);

        if (g < 0 || !is_of(&c->group[g], r->world->setup.self))
                return;
        if (of(r)->why[0] && of(r)->unread)
                return;
        if (of(r)->why[0])
                resource_say(r, RESOURCE_EV_UNFIT, "cannot start on this node: %s", of(r)->why);
        else
                resource_say(r, RESOURCE_EV_FIT, "can start on this node");
}

static void on_watch(void *user)
{
        struct resource *r = user;
        struct director_resource *d = of(r);

        judge(r);
        director_look_at(d->look, d->files.file, d->files.file_count, d->unread);
        loop_timer_set(d->watch, WATCH_EVERY);
}

/* Returns true if `files` matches the current list of files. It does not if a reload has changed the list
 * while the worker thread was busy. */
static bool are_ours(const struct director_resource *d, const struct plan *files)
{
        bool same = files->file_count == d->files.file_count;

        for (size_t i = 0; same && i < files->file_count; i++)
                same = files->file[i].digest == d->files.file[i].digest &&
                       strcmp(files->file[i].path, d->files.file[i].path) == 0;
        return same;
}

static void on_looked(void *user, struct looked *l)
{
        struct resource *r = user;
        struct director_resource *d = of(r);
        const struct config_director *config = find_config(r);
        bool counts = d->unread, changed = false;

        if (!config || !are_ours(d, &l->files))
                return;
        struct plan before = d->files;
        d->files = l->files;
        l->files = before;
        for (size_t i = 0; i < d->files.file_count; i++) {
                struct plan_file *file = &d->files.file[i];
                if (!file->changed)
                        continue;
                file->digest = file->seen;
                changed = true;
                counts |= d->why[0] || file->autoreload;
                if (!d->why[0] && !file->autoreload)
                        resource_say(
                                r, RESOURCE_EV_NOTE,
                                "%s has changed; the change takes effect at the next reload ('haven reload')",
                                file->path);
        }
        if (changed && l->read)
                text_copy(d->file_error, sizeof(d->file_error), l->error ? l->why : "");
        if (!counts || !l->read)
                return;
        int error = plan_join(config, &l->plan, l->error, l->why);
        if (take_plan(r, &l->plan, error, l->why) == 0 && changed)
                resource_say(r, RESOURCE_EV_NOTE,
                             "applied the changes in the ldirectord configuration files");
        judge(r);
}

/* Starts to monitor the ldirectord files for changes. The first check is deferred to the next loop iteration,
 * because it can report events, and the group that receives them might still be under construction. */
static int watch_files(struct resource *r)
{
        struct director_resource *d = of(r);

        if (d->files.file_count == 0)
                return 0;
        if (!d->watch)
                d->watch = loop_timer_new(r->world->setup.loop, on_watch, r);
        int error = d->watch ? 0 : -ENOMEM;
        if (!error && !d->look)
                error = director_look_new(r->world->setup.loop, on_looked, r, &d->look);
        if (!error)
                loop_timer_set(d->watch, SPAN_ZERO);
        return error;
}

/* Returns true if a group of this node has a `realserver` resource with this address. */
static bool serves(void *user, const struct ip *ip)
{
        const struct resource *r = user;
        const struct config *c = r->world->setup.config;

        for (size_t i = 0; i < c->group_count; i++) {
                const struct config_group *g = &c->group[i];
                for (size_t k = 0; k < g->resource_count; k++)
                        if (g->resource[k].kind == RESOURCE_REALSERVER &&
                            ip_equal(&g->resource[k].realserver.ip, ip) && is_of(g, r->world->setup.self))
                                return true;
        }
        return false;
}

static bool is_director(const struct resource_world *world, const struct config_director *config)
{
        for (size_t i = 0; i < config->node_count; i++)
                if (config->node_id[i] == world->setup.config->node[world->setup.self].id)
                        return true;
        return false;
}

/* Builds the plan for `config` without blocking the running event loop on file I/O. The cases are, in this
 * order:
 *
 * 1. There are no ldirectord files, or a worker thread has already built the plan (the normal case). That
 *    plan is returned.
 * 2. The run directory holds a last valid version of the files. The plan is built from that version. The
 *    result is PLAN_UNREAD, so that the actual files are read afterward.
 * 3. haven-core is still starting up, so blocking does no harm. The files are read immediately.
 * 4. Otherwise, for example when a reload brings a director back, the result is PLAN_UNREAD. The director can
 *    start once the worker thread has read the files. */
static int make_plan(const struct resource *r, const struct config_director *config, struct plan *ret_plan,
                     char why[static PLAN_WHY])
{
        if (!config->ldirectord || (config->made && !config->made->taken))
                return plan_take(config, ret_plan, why);
        int error = plan_unread(config, ret_plan, why);
        if (error == PLAN_UNREAD && director_take_kept(r, config, ret_plan))
                why[0] = '\0';
        else if (error == PLAN_UNREAD && !r->world->begun) {
                plan_free(ret_plan);
                error = plan_take(config, ret_plan, why);
        }
        return error;
}

/* Builds the initial plan. An invalid file is not an error here, because an operator has to correct the file
 * and the rest of the group need not wait for that. */
static int take_first_plan(struct resource *r, const struct config_director *config, struct plan *ret_plan)
{
        struct director_resource *d = of(r);
        int error = make_plan(r, config, ret_plan, d->why);

        d->unread = error == PLAN_UNREAD;
        if (!error) {
                d->why[0] = '\0';
                director_keep(r, ret_plan);
        } else if (!d->unread) {
                log_error("director %s: %s", r->config.name, d->why);
        }
        return error == -ENOMEM ? error : 0;
}

static int init(struct resource *r)
{
        struct config_director *config = r->config.director;
        struct director_setup setup = {.loop = r->world->setup.loop,
                                       .name = r->config.name,
                                       .checker = r->world->setup.checker,
                                       .idle = !is_director(r->world, config),
                                       .backend = config->backend == BACKEND_NFT    ? DIRECTOR_NFT
                                                  : config->backend == BACKEND_AUTO ? DIRECTOR_AUTO
                                                                                    : DIRECTOR_IPVS,
                                       .masquerade = config->masquerade,
                                       .sweep = config->sweep,
                                       .sync = {.id = (uint8_t)config->sync_id},
                                       .on_event = on_event,
                                       .serves = serves,
                                       .user = r};
        struct director_resource *d = of(r);
        char keep[256];
        struct plan plan;
        int error = take_first_plan(r, config, &plan);

        if (!error)
                error = remember_files(d, &plan);
        if (!error)
                error = watch_files(r);
        if (!error && keep_settings(r) < 0)
                error = -ENOMEM;
        if (error) {
                plan_free(&plan);
                r->config.director = NULL;
                return error;
        }
        snprintf(keep, sizeof(keep), "%s/director.%s.%s", r->world->setup.run_dir, r->group, r->config.name);
        setup.keep = keep;
        text_copy(setup.sync.interface, sizeof(setup.sync.interface), config->sync_interface);
        return director_new(&setup, &plan, &d->director);
}

static void done(struct resource *r)
{
        director_free(of(r)->director);
        loop_timer_free(of(r)->watch);
        director_look_free(of(r)->look);
        plan_free(&of(r)->files);
        free(r->config.director);
}

static void start(struct resource *r)
{
        if (of(r)->why[0])
                resource_say(r, of(r)->unread ? RESOURCE_EV_START_FAILED : RESOURCE_EV_START_REFUSED, "%s",
                             of(r)->why);
        else
                director_start(of(r)->director);
}

static void stop(struct resource *r)
{
        director_stop(of(r)->director);
}

static void look(struct resource *r)
{
        director_look(of(r)->director);
}

static void ready(struct resource *r, bool is_ready, bool held)
{
        director_ready(of(r)->director, is_ready && !of(r)->why[0], held);
}

static void withdraw(struct resource *r)
{
        director_withdraw(of(r)->director);
}

static int renew(struct resource *r, const struct config_resource *config)
{
        char why[PLAN_WHY];
        struct plan plan;
        int error = make_plan(r, config->director, &plan, why);

        error = take_plan(r, &plan, error, why);
        if (watch_files(r) < 0)
                error = -ENOMEM;
        judge(r);
        return error;
}

static void readiness(struct resource *r, const struct problem_sink *to)
{
        struct director_resource *d = of(r);

        if (d->why[0]) {
                problem_raise(to, &ldirectord_file_invalid, "the director cannot start: %s", d->why);
                return;
        }
        if (d->file_error[0]) {
                struct problem *p = problem_raise(
                        to, &ldirectord_file_invalid,
                        "the ldirectord file is invalid (its last valid version is used until the node reboots): %s",
                        d->file_error);
                p->severity = SEVERITY_WARNING;
                p->disqualifies = false;
        }
        director_problems(d->director, to);
}

struct director *resource_director(const struct resource *r)
{
        return r->kind == &kind_director ? ((const struct director_resource *)r)->director : NULL;
}

const struct kind kind_director = {
        .name = "director",
        .size = sizeof(struct director_resource),
        .init = init,
        .done = done,
        .start = start,
        .stop = stop,
        .look = look,
        .renew = renew,
        .ready = ready,
        .withdraw = withdraw,
        .readiness = readiness,
};
