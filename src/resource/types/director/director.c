/* The resource type `director`, a load balancer. This file connects the resource interface
 * (resource/engine/resource_ops.h) to src/director, and monitors the director's ldirectord
 * configuration files.
 *
 * Each file is monitored separately. An invalid file does not stop a running director: the last valid
 * configuration stays in effect, even after a restart of haven-core. A director that has never had a valid
 * version of a file runs without the services of that file, and reports why. Once the event loop runs, the files are read only in worker
 * threads (struct director_file_poller and struct prebuilt_plan). */
#include "director/director.h"

#include "base/child/worker.h"
#include "base/file.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/problem/problem.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "config/parser/argv.h"
#include "director/plan.h"
#include "resource/engine/resource_ops.h"
#include "state/paths.h"

#include <errno.h>
#include <inttypes.h>
#include <sched.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

/* --- Cached files --- */

/* Saves the last valid version of a director's ldirectord files in the run directory. A restarted haven-core
 * uses this version until it has read valid files. */

/* Returns the path at which a copy of an ldirectord file is saved, or NULL if the path is too long. The first
 * line of a saved file is a comment with the path of the original. */
static const char *cached_file_path(const struct resource *r, size_t number, char path[static PATH_SIZE])
{
        int n = snprintf(path, PATH_SIZE, "%s/director.%s.%s.file%zu", r->context->setup.run_dir, r->group,
                         r->config.name, number);

        return n < PATH_SIZE ? path : nullptr;
}

static int write_cached_file(const struct plan_file *f, const char *to)
{
        char *whole;
        int n = asprintf(&whole, "# %s\n%s", f->path, f->text);

        if (n < 0)
                return -ENOMEM;
        int error = file_replace(to, whole, (size_t)n, 0600);
        free(whole);
        return error;
}

/* Saves the contents of the plan's ldirectord files in the run directory, and then frees those contents in
 * the plan. A file is not saved if the total size would exceed PLAN_KEPT_FILE_TEXT_MAX. */
static void director_file_cache_save(const struct resource *r, struct director_plan *p)
{
        size_t left = PLAN_KEPT_FILE_TEXT_MAX;
        char path[PATH_SIZE];

        for (size_t i = 0; i < p->file_count; i++) {
                struct plan_file *f = &p->file[i];
                size_t size = f->text ? strlen(f->text) : SIZE_MAX;
                if (cached_file_path(r, i, path) && (size > left || write_cached_file(f, path) < 0))
                        unlink(path);
                left -= size > left ? 0 : size;
                free(f->text);
                f->text = nullptr;
        }
}

static bool is_cached_copy_of(const char *path, const char *of_path)
{
        char line[PATH_SIZE + 4];

        (void)file_read_line(path, line, sizeof(line));
        return text_starts_with(line, "# ") && strcmp(line + 2, of_path) == 0;
}

/* Builds the director's services and real servers from the last valid ldirectord files, which are saved in
 * the run directory. The result replaces `plan`, whose own files are invalid or not read yet. Returns false
 * if there are no usable saved files.
 *
 * Parses the saved copies of the ldirectord files. The resulting plan then gets the paths of the original
 * files, so that the originals and not the copies are monitored for changes. */
static bool director_file_cache_load(const struct resource *r, const struct config_director *config,
                                     struct director_plan *plan)
{
        struct config_director before = *config;
        char path[PATH_SIZE], why[PLAN_ERROR_SIZE];
        struct director_plan kept = {0};
        size_t count = plan->file_count;

        before.ldirectord = calloc(count + 1, sizeof(*before.ldirectord));
        bool good = count > 0 && before.ldirectord;
        for (size_t i = 0; good && i < count; i++) {
                if (cached_file_path(r, i, path) && is_cached_copy_of(path, plan->file[i].path))
                        before.ldirectord[i] = strdup(path);
                good = before.ldirectord[i] != nullptr;
        }
        good = good && plan_from_config(&before, &kept, why) == 0 && kept.file_count == count;
        argv_free(before.ldirectord);
        if (!good) {
                plan_free(&kept);
                return false;
        }
        for (size_t i = 0; i < count; i++) {
                struct plan_file was = kept.file[i];
                kept.file[i] = plan->file[i];
                kept.file[i].autoreload = was.autoreload;
                plan->file[i] = was;
        }
        plan_free(plan);
        *plan = kept;
        return true;
}

/* --- Polling for changed files --- */

/* Checks a director's ldirectord files for changes, and reads them if one has changed. The work runs in a
 * worker thread, so that a hung disk cannot delay heartbeats. */

struct file_poll_result {
        /* The files that were passed to director_file_poller_start(), each marked as changed or unchanged.
         * Only the file list of this plan is used. */
        struct director_plan files;
        /* True if the files were read, because one had changed or because the caller asked for it. The fields
         * below are valid only in that case. */
        bool was_read;
        /* The services and real servers that plan_load_ldirectord_files() read from all files. */
        struct director_plan plan;
        int error;                        /* The return value of plan_load_ldirectord_files(). */
        char error_text[PLAN_ERROR_SIZE]; /* The error message of plan_load_ldirectord_files(). */
};

struct director_file_poller {
        struct worker_thread *worker;
        struct resource *r;
        struct file_poll_result result; /* Belongs to the worker thread while it is busy. */
};

static void read_all_files(struct file_poll_result *result)
{
        char **path = calloc(result->files.file_count + 1, sizeof(*path));

        for (size_t i = 0; path && i < result->files.file_count; i++)
                path[i] = result->files.file[i].path;
        result->was_read = path != nullptr;
        if (path)
                result->error = plan_load_ldirectord_files(&result->plan, path, result->error_text);
        free(path);
}

static void poll_files(void *user)
{
        struct file_poll_result *result = &((struct director_file_poller *)user)->result;
        bool read = result->was_read;

        for (size_t i = 0; i < result->files.file_count; i++)
                read |= plan_file_has_changed(&result->files.file[i]);
        if (read)
                read_all_files(result);
}

static void free_poll_result(struct file_poll_result *result)
{
        plan_free(&result->files);
        plan_free(&result->plan);
}

static void free_poller(void *user)
{
        struct director_file_poller *poller = user;

        free_poll_result(&poller->result);
        free(poller);
}

/* Starts checking the ldirectord files for changes, unless a check is already in progress. With `read`, the
 * files are read even if none has changed. */
static void director_file_poller_start(struct director_file_poller *poller, const struct plan_file *file,
                                       size_t count, bool read)
{
        if (worker_is_busy(poller->worker))
                return;
        poller->result.was_read = read;
        if (plan_copy_files(&poller->result.files, file, count) == 0)
                worker_request_run(poller->worker);
        else
                free_poll_result(&poller->result);
}

/* --- The driver --- */

/* The interval at which the ldirectord configuration files are checked for changes. */
#define FILE_POLL_INTERVAL span_s(2)
#define NOTE_NAME_SIZE     (3 * NAME_SIZE + 32)

struct director_resource {
        struct resource r;
        struct director *director;
        /* The reason why the director's plan lacks services. This is "" once it has had a complete plan. */
        char plan_error[PLAN_ERROR_SIZE];
        char file_error[PROBLEM_TEXT_SIZE]; /* The error found when the ldirectord files were last read. */
        /* The ldirectord files as they were last read, whether valid or not. Only the file list of this plan
         * is used. */
        struct director_plan files;
        /* True if the configuration has been applied, but its ldirectord files have not been read yet. */
        bool files_unread;
        /* The worker thread that checks the ldirectord files for changes. NULL if the director has never had
         * such files. */
        struct director_file_poller *poller;
        struct loop_timer *poll_timer;
        uint64_t sync_token;
};

static struct director_resource *as_director_resource(struct resource *r)
{
        return (struct director_resource *)r;
}

static void on_director_event(void *user, enum director_event event, const char *text)
{
        struct resource *r = user;

        switch (event) {
        case DIRECTOR_EV_STARTED: resource_report(r, RESOURCE_EV_STARTED, "%s", text); break;
        case DIRECTOR_EV_START_FAILED: resource_report(r, RESOURCE_EV_START_FAILED, "%s", text); break;
        case DIRECTOR_EV_STOPPED: resource_report(r, RESOURCE_EV_STOPPED, "%s", text); break;
        case DIRECTOR_EV_STOP_FAILED: resource_report(r, RESOURCE_EV_STOP_FAILED, "%s", text); break;
        case DIRECTOR_EV_TABLE_PRESENT: resource_report(r, RESOURCE_EV_FOUND_RUNNING, "%s", text); break;
        case DIRECTOR_EV_TABLE_ABSENT: resource_report(r, RESOURCE_EV_FOUND_STOPPED, "%s", text); break;
        case DIRECTOR_EV_MESSAGE: resource_report(r, RESOURCE_EV_INFO, "%s", text); break;
        }
}

/* Replaces `r->config.director` with a private copy, which stays valid across reloads. The copy holds only
 * the settings that cannot change while the director exists. The pools, services and ldirectord files are
 * left out, because they can change and are kept in struct director_plan. Returns 0 or -ENOMEM. */
static int copy_immutable_settings(struct resource *r)
{
        struct config_director *own = malloc(sizeof(*own));

        if (own) {
                *own = *r->config.director;
                own->ldirectord = nullptr;
                own->pool = nullptr;
                own->virtual = nullptr;
                own->pool_count = own->virtual_count = 0;
        }
        r->config.director = own;
        return own ? 0 : -ENOMEM;
}

/* --- ldirectord files --- */

/* Returns the `autoreload` setting of a file. A file that has become invalid keeps the setting of its last
 * valid version. */
static bool is_autoreload_enabled(const struct director_resource *d, const struct plan_file *now)
{
        for (size_t i = 0; i < d->files.file_count && !now->parsed; i++)
                if (strcmp(d->files.file[i].path, now->path) == 0)
                        return d->files.file[i].autoreload;
        return now->autoreload;
}

static int store_file_list(struct director_resource *d, const struct director_plan *p)
{
        struct director_plan files;
        int error = plan_copy_files(&files, p->file, p->file_count);

        for (size_t i = 0; i < files.file_count && !error; i++)
                files.file[i].autoreload = is_autoreload_enabled(d, &files.file[i]);
        plan_free(&d->files);
        d->files = files;
        return error;
}

static bool keeps_files_in_effect(const struct director_plan *old, const struct director_plan *fresh)
{
        for (const struct plan_file *f = fresh->file; f < fresh->file + fresh->file_count; f++)
                for (size_t i = 0; !f->parsed && i < old->file_count; i++)
                        if (old->file[i].parsed && strcmp(old->file[i].path, f->path) == 0)
                                return false;
        return true;
}

/* Applies a new plan, and takes ownership of it. `error` and `why` are the result of building the plan. An
 * incomplete plan replaces only another one, and only if no file that is in effect has become invalid. */
static int apply_plan(struct resource *r, struct director_plan *plan, int error, const char *why)
{
        struct director_resource *d = as_director_resource(r);

        if (store_file_list(d, plan) < 0)
                error = error ? error : -ENOMEM;
        d->files_unread = error == PLAN_ERROR_FILES_PENDING;
        if (!d->files_unread)
                text_copy(d->file_error, sizeof(d->file_error), error && d->files.file_count ? why : "");
        if (!error) {
                d->plan_error[0] = '\0';
                director_file_cache_save(r, plan);
                return director_set_plan(d->director, plan);
        }
        if (d->plan_error[0] && plan->service_count > 0 &&
            keeps_files_in_effect(director_get_plan(d->director), plan))
                (void)director_set_plan(d->director, plan);
        else
                plan_free(plan);
        if (d->files_unread)
                return 0;
        log_error("director %s: %s", r->config.name, why);
        if (d->plan_error[0])
                text_copy(d->plan_error, sizeof(d->plan_error), why);
        resource_report(r, RESOURCE_EV_INFO, "%s; %s", why,
                        d->plan_error[0] ? "the director lacks the services of this file"
                                         : "the previous configuration stays in effect");
        return error;
}

/* Returns this director's section in the current configuration, or NULL. */
static const struct config_director *find_director_config(const struct resource *r)
{
        const struct config_group *g = resource_find_group(r);

        for (size_t i = 0; g && i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_DIRECTOR &&
                    strcmp(g->resource[i].name, r->config.name) == 0)
                        return g->resource[i].director;
        return nullptr;
}

/* A director with an invalid file starts if the group has anything else to offer to its clients (rule V4). */
static bool can_start(struct resource *r)
{
        const struct director_resource *d = as_director_resource(r);
        const struct config_group *g = resource_find_group(r);
        size_t services = 0;

        for (size_t i = 0; g && i < g->resource_count; i++)
                services +=
                        g->resource[i].kind != RESOURCE_ADDRESS && g->resource[i].kind != RESOURCE_ANYCAST;
        return !d->plan_error[0] || director_get_plan(d->director)->service_count > 0 ||
               (services > 1 && !d->files_unread);
}

/* Lets the cluster know before a failover that the director cannot start here, or would lack services. */
static void update_eligibility(struct resource *r)
{
        const char *error = as_director_resource(r)->plan_error;

        if (!resource_is_allowed_on(r, r->context->setup.self) ||
            (error[0] && as_director_resource(r)->files_unread))
                return;
        if (!can_start(r)) {
                resource_report_phrase(r, RESOURCE_EV_INELIGIBLE, "cannot start on this node: %s", error);
                return;
        }
        if (error[0])
                resource_report_phrase(r, RESOURCE_EV_PREFERENCE_LOWERED, "lacks services on this node: %s",
                                       error);
        else
                resource_report_phrase(r, RESOURCE_EV_PREFERENCE_RESTORED,
                                       "has all its services on this node");
        resource_report_phrase(r, RESOURCE_EV_ELIGIBLE, "can start on this node");
}

static void on_poll_timer(void *user)
{
        struct resource *r = user;
        struct director_resource *d = as_director_resource(r);

        update_eligibility(r);
        director_file_poller_start(d->poller, d->files.file, d->files.file_count, d->files_unread);
        loop_timer_set(d->poll_timer, FILE_POLL_INTERVAL);
}

/* Returns true if `files`, which the worker thread has just checked, is still the director's list of
 * ldirectord files. A reload may have changed the list while the thread was busy. */
static bool is_current_file_list(const struct director_resource *d, const struct director_plan *files)
{
        bool same = files->file_count == d->files.file_count;

        for (size_t i = 0; same && i < files->file_count; i++)
                same = files->file[i].digest == d->files.file[i].digest &&
                       strcmp(files->file[i].path, d->files.file[i].path) == 0;
        return same;
}

/* May take ownership of `result->plan`. */
static void on_files_polled(struct resource *r, struct file_poll_result *result)
{
        struct director_resource *d = as_director_resource(r);
        const struct config_director *config = find_director_config(r);
        bool counts = d->files_unread, changed = false;

        if (!config || !is_current_file_list(d, &result->files))
                return;
        struct director_plan before = d->files;
        d->files = result->files;
        result->files = before;
        for (size_t i = 0; i < d->files.file_count; i++) {
                struct plan_file *file = &d->files.file[i];
                if (!file->changed)
                        continue;
                file->digest = file->last_seen_digest;
                changed = true;
                counts |= d->plan_error[0] || file->autoreload;
                if (!d->plan_error[0] && !file->autoreload)
                        resource_report(
                                r, RESOURCE_EV_INFO,
                                "%s has changed; the change takes effect at the next reload ('haven reload')",
                                file->path);
        }
        if (changed && result->was_read)
                text_copy(d->file_error, sizeof(d->file_error), result->error ? result->error_text : "");
        if (!counts || !result->was_read)
                return;
        int error = plan_merge_config(config, &result->plan, result->error, result->error_text);
        if (apply_plan(r, &result->plan, error, result->error_text) == 0 && changed)
                resource_report_phrase(r, RESOURCE_EV_INFO,
                                       "applied the changes in the ldirectord configuration files");
        update_eligibility(r);
}

static void on_worker_done(void *user)
{
        struct director_file_poller *poller = user;
        struct file_poll_result result = poller->result;

        poller->result = (struct file_poll_result){0};
        on_files_polled(poller->r, &result);
        free_poll_result(&result);
}

static int create_poller(struct director_resource *d)
{
        struct director_file_poller *poller = calloc(1, sizeof(*poller));
        const struct worker_setup setup = {.loop = d->r.context->setup.loop,
                                           .policy = SCHED_OTHER,
                                           .work = poll_files,
                                           .on_done = on_worker_done,
                                           .user = poller};

        if (!poller)
                return -ENOMEM;
        poller->r = &d->r;
        int error = worker_new(&setup, &poller->worker);
        if (error)
                free(poller);
        else
                d->poller = poller;
        return error;
}

/* Starts to monitor the ldirectord files for changes. The first check is deferred to the next loop iteration,
 * because it can report events, and the group that receives them might still be under construction. */
static int watch_files(struct resource *r)
{
        struct director_resource *d = as_director_resource(r);

        if (d->files.file_count == 0)
                return 0;
        if (!d->poll_timer)
                d->poll_timer = loop_timer_new(r->context->setup.loop, on_poll_timer, r);
        int error = d->poll_timer ? 0 : -ENOMEM;
        if (!error && !d->poller)
                error = create_poller(d);
        if (!error)
                loop_timer_set(d->poll_timer, SPAN_ZERO);
        return error;
}

/* Returns true if a group of this node has a `realserver` resource with this address. */
static bool is_local_real_server(void *user, const struct ip *ip)
{
        const struct resource *r = user;
        const struct config *c = r->context->setup.config;

        for (size_t i = 0; i < c->group_count; i++) {
                const struct config_group *g = &c->group[i];
                for (size_t k = 0; k < g->resource_count; k++)
                        if (g->resource[k].kind == RESOURCE_REALSERVER &&
                            ip_equal(&g->resource[k].realserver.ip, ip) &&
                            memchr(g->node, r->context->setup.self, g->node_count))
                                return true;
        }
        return false;
}

/* Each node publishes the random token of its synchronization messages in a note, after the incarnation of its
 * haven-core. Only one director of a cluster can synchronize. */
static const char *format_token_note_name(const struct resource *r, int node,
                                          char name[static NOTE_NAME_SIZE])
{
        text_format(name, NOTE_NAME_SIZE, "director-token %s", r->context->setup.config->node[node].name);
        return name;
}

static void publish_sync_token(const struct director_resource *d)
{
        const struct engine_setup *s = &d->r.context->setup;
        char name[NOTE_NAME_SIZE], note[32];

        text_format(note, sizeof(note), "%" PRIu32 " %" PRIx64, s->notes->incarnation(s->user, s->self),
                    d->sync_token);
        const char *published = s->notes->get(s->user, format_token_note_name(&d->r, s->self, name));
        if (!published || strcmp(published, note) != 0)
                (void)s->notes->put(s->user, name, note);
}

/* An online node without a token has just started, and can have sent any message. */
static bool is_peer_token(void *user, uint64_t token)
{
        const struct resource *r = user;
        const struct engine_setup *s = &r->context->setup;
        char name[NOTE_NAME_SIZE];

        for (int node = 0; s->notes && node < (int)s->config->node_count; node++) {
                if (node == s->self || !resource_is_allowed_on(r, node))
                        continue;
                const char *note = s->notes->get(s->user, format_token_note_name(r, node, name));
                char *rest;
                bool is_current = note && strtoul(note, &rest, 10) == s->notes->incarnation(s->user, node);
                if (is_current ? strtoull(rest, nullptr, 16) == token : !s->is_offline(s->user, node))
                        return true;
        }
        return !s->notes;
}

static bool is_director_node(const struct resource_context *world, const struct config_director *config)
{
        for (size_t i = 0; i < config->node_count; i++)
                if (config->node_id[i] == world->setup.config->node[world->setup.self].id)
                        return true;
        return false;
}

/* Builds the plan (the director's virtual services and real servers) for `config` without blocking the
 * running event loop on file I/O. The cases are, in this order:
 *
 * 1. There are no ldirectord files, or a worker thread has already built the plan (the normal case). That
 *    plan is returned.
 * 2. The run directory holds a last valid version of the files. The plan is built from that version. The
 *    result is PLAN_ERROR_FILES_PENDING, so that the actual files are read afterward.
 * 3. haven-core is still starting up, so blocking does no harm. The files are read immediately.
 * 4. Otherwise, for example when a reload brings a director back, the result is PLAN_ERROR_FILES_PENDING. The director can
 *    start once the worker thread has read the files. */
static int build_director_plan(const struct resource *r, const struct config_director *config,
                               struct director_plan *ret_plan, char why[static PLAN_ERROR_SIZE])
{
        if (!config->ldirectord || (config->prepared_plan && !config->prepared_plan->taken))
                return plan_use_prebuilt_or_build(config, ret_plan, why);
        int error = plan_init_with_pending_files(config, ret_plan, why);
        if (error == PLAN_ERROR_FILES_PENDING && director_file_cache_load(r, config, ret_plan))
                why[0] = '\0';
        else if (error == PLAN_ERROR_FILES_PENDING && !r->context->loop_running) {
                plan_free(ret_plan);
                error = plan_use_prebuilt_or_build(config, ret_plan, why);
        }
        return error;
}

/* Builds the director's first plan, its list of virtual services and real servers. An invalid ldirectord file
 * is only logged, so that the group's other resources need not wait until an operator corrects the file. */
static int build_initial_plan(struct resource *r, const struct config_director *config,
                              struct director_plan *ret_plan)
{
        struct director_resource *d = as_director_resource(r);
        int error = build_director_plan(r, config, ret_plan, d->plan_error);

        d->files_unread = error == PLAN_ERROR_FILES_PENDING;
        if (!error) {
                d->plan_error[0] = '\0';
                director_file_cache_save(r, ret_plan);
        } else if (!d->files_unread) {
                log_error("director %s: %s", r->config.name, d->plan_error);
        }
        return error == -ENOMEM ? error : 0;
}

static int director_resource_init(struct resource *r)
{
        struct config_director *config = r->config.director;
        struct director_setup setup = {.loop = r->context->setup.loop,
                                       .name = r->config.name,
                                       .checker_path = r->context->setup.checker_path,
                                       .never_active = !is_director_node(r->context, config),
                                       .backend = config->backend,
                                       .masquerade = config->masquerade,
                                       .remove_foreign_services = config->sweep,
                                       .sync = {.id = (uint8_t)config->sync_id},
                                       .is_peer_token = is_peer_token,
                                       .on_event = on_director_event,
                                       .is_local_server = is_local_real_server,
                                       .user = r};
        struct director_resource *d = as_director_resource(r);
        char keep[256];
        struct director_plan plan;
        int error = build_initial_plan(r, config, &plan);

        if (!error)
                error = store_file_list(d, &plan);
        if (!error)
                error = watch_files(r);
        if (!error && copy_immutable_settings(r) < 0)
                error = -ENOMEM;
        if (error) {
                plan_free(&plan);
                r->config.director = nullptr;
                return error;
        }
        snprintf(keep, sizeof(keep), "%s/director.%s.%s", r->context->setup.run_dir, r->group,
                 r->config.name);
        setup.state_prefix = keep;
        text_copy(setup.sync.interface, sizeof(setup.sync.interface), config->sync_interface);
        randombytes_buf(&d->sync_token, sizeof(d->sync_token));
        setup.sync_token = d->sync_token;
        return director_new(&setup, &plan, &d->director);
}

static void director_resource_destroy(struct resource *r)
{
        director_free(as_director_resource(r)->director);
        loop_timer_free(as_director_resource(r)->poll_timer);
        if (as_director_resource(r)->poller)
                worker_abandon(as_director_resource(r)->poller->worker, free_poller);
        plan_free(&as_director_resource(r)->files);
        free(r->config.director);
}

static void director_resource_start(struct resource *r)
{
        if (!can_start(r))
                resource_report(r,
                                as_director_resource(r)->files_unread ? RESOURCE_EV_START_FAILED
                                                                      : RESOURCE_EV_START_REFUSED,
                                "%s", as_director_resource(r)->plan_error);
        else
                director_start(as_director_resource(r)->director);
}

static void director_resource_stop(struct resource *r)
{
        director_stop(as_director_resource(r)->director);
}

static void director_resource_probe(struct resource *r)
{
        director_probe(as_director_resource(r)->director);
}

static void director_resource_set_ready(struct resource *r, bool is_ready, bool held)
{
        director_set_eligible(as_director_resource(r)->director, is_ready && can_start(r), held);
}

static struct wait director_resource_delays_switchover(struct resource *r, struct engine_epoch epoch)
{
        return director_awaits_connections(as_director_resource(r)->director);
}

static void director_resource_teardown(struct resource *r)
{
        director_remove_standby_table(as_director_resource(r)->director);
}

static int director_resource_reconfigure(struct resource *r, const struct config_resource *config)
{
        char why[PLAN_ERROR_SIZE];
        struct director_plan plan;
        int error = build_director_plan(r, config->director, &plan, why);

        error = apply_plan(r, &plan, error, why);
        if (watch_files(r) < 0)
                error = -ENOMEM;
        update_eligibility(r);
        return error;
}

static const char *format_note_name(const struct resource *r, size_t file, int node,
                                    char name[static NOTE_NAME_SIZE])
{
        text_format(name, NOTE_NAME_SIZE, "ldirectord %s %s %zu %s", r->group, r->config.name, file,
                    r->context->setup.config->node[node].name);
        return name;
}

/* Each node publishes the digest of the version that it has read, which may be older than the file on its
 * disk. The active node compares the digests. */
static void compare_file_with_other_nodes(struct resource *r, size_t file, const struct problem_sink *to)
{
        const struct engine_setup *setup = &r->context->setup;
        const struct director *director = as_director_resource(r)->director;
        const struct plan_file *f = &director_get_plan(director)->file[file];
        const struct config_group *g = resource_find_group(r);
        char name[NOTE_NAME_SIZE], own[16] = "";

        if (f->parsed)
                text_format(own, sizeof(own), "%08x", f->digest);
        const char *published = setup->notes->get(setup->user, format_note_name(r, file, setup->self, name));
        if (strcmp(published ? published : "", own) != 0)
                (void)setup->notes->put(setup->user, name, own[0] ? own : nullptr);
        for (size_t i = 0; g && own[0] && director_is_active(director) && i < g->node_count; i++) {
                const char *other =
                        setup->notes->get(setup->user, format_note_name(r, file, g->node[i], name));
                if (other && strcmp(other, own) != 0 && !setup->is_heartbeat_overdue(setup->user, g->node[i]))
                        problem_set_remedy(
                                problem_raise(to, &problem_service_file_differs,
                                              "%s has read another version of %s than this node",
                                              setup->config->node[g->node[i]].name, f->path),
                                "make the file equal on all nodes; unless it has 'autoreload = yes', run 'haven reload' on them");
        }
}

static void director_resource_report_problems(struct resource *r, const struct problem_sink *to)
{
        struct director_resource *d = as_director_resource(r);
        const struct engine_setup *setup = &r->context->setup;

        if (setup->notes && r->config.director->sync_interface[0])
                publish_sync_token(d);
        for (int i = 0; i < (int)setup->config->node_count; i++)
                if (i != setup->self && director_lacks_connections(d->director) &&
                    resource_is_allowed_on(r, i) && !setup->is_heartbeat_overdue(setup->user, i))
                        problem_raise(to, &problem_director_not_synchronized,
                                      "the connections of the other directors do not arrive on %s",
                                      r->config.director->sync_interface);
        for (size_t i = 0; setup->notes && i < director_get_plan(d->director)->file_count; i++)
                compare_file_with_other_nodes(r, i, to);
        if (!can_start(r)) {
                problem_raise(to, &problem_ldirectord_file_invalid, "the director cannot start: %s",
                              d->plan_error);
                return;
        }
        if (d->plan_error[0]) {
                struct problem *p =
                        problem_raise(to, &problem_ldirectord_file_invalid,
                                      "the director lacks the services of a file: %s", d->plan_error);
                if (director_is_active(d->director))
                        p->severity = SEVERITY_SERVICE_DOWN;
        } else if (d->file_error[0]) {
                struct problem *p = problem_raise(
                        to, &problem_ldirectord_file_invalid,
                        "the ldirectord file is invalid (its last valid version is used until the node reboots): %s",
                        d->file_error);
                p->severity = SEVERITY_WARNING;
                p->disqualifies = false;
        }
        director_report_problems(d->director, to);
}

struct director *resource_get_director(const struct resource *r)
{
        return r->ops == &resource_ops_director ? ((const struct director_resource *)r)->director : nullptr;
}

const struct resource_ops resource_ops_director = {
        .name = "director",
        .size = sizeof(struct director_resource),
        .init = director_resource_init,
        .destroy = director_resource_destroy,
        .start = director_resource_start,
        .stop = director_resource_stop,
        .probe = director_resource_probe,
        .reconfigure = director_resource_reconfigure,
        .set_ready = director_resource_set_ready,
        .delays_switchover = director_resource_delays_switchover,
        .teardown = director_resource_teardown,
        .report_problems = director_resource_report_problems,
};
