/* Loads the configuration, the cluster key and the load balancers' service tables in a worker thread of
 * haven-core. */
#include "daemon/core/config/loader.h"

#include "base/child/worker.h"
#include "base/text.h"
#include "config/output/secret.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct config_loader {
        struct worker_thread *worker;
        void (*on_read)(void *user, struct loaded_config *fresh);
        void *user;
        /* The following fields belong to the worker thread while it is busy. */
        char path[256];
        struct loaded_config result;
};

static void on_config_error(void *user, const char *file, int line, const char *text)
{
        config_print_error(user, file, line, text);
}

static void build_director_plan(struct loaded_config *f, size_t group, size_t resource)
{
        struct config_director *d = config_director_of(&f->config->group[group].resource[resource]);
        struct prebuilt_plan *made = calloc(1, sizeof(*made));

        f->plan = reallocarray(f->plan, f->plan_count + 1, sizeof(*f->plan));
        if (!f->plan || !made)
                abort();
        f->plan[f->plan_count++] = (struct loaded_director_plan){
                .group = (int)group, .resource = (int)resource, .prebuilt = made};
        made->error = plan_from_config(d, &made->plan, made->error_text);
        d->prepared_plan = made;
}

static void build_director_plans(struct loaded_config *f)
{
        for (size_t g = 0; g < f->config->group_count; g++)
                for (size_t r = 0; r < f->config->group[g].resource_count; r++)
                        if (config_director_of(&f->config->group[g].resource[r]))
                                build_director_plan(f, g, r);
}

/* Returns whether the path is on one of the group's file systems. Such a directory appears only when the file
 * system is mounted. */
static bool is_on_group_filesystem(const struct config_group *g, const char *path)
{
        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                size_t n = strlen(r->name);
                if (r->kind == RESOURCE_FILESYSTEM && strncmp(path, r->name, n) == 0 &&
                    (path[n] == '/' || path[n] == '\0'))
                        return true;
        }
        return false;
}

static void find_missing_mirror_dirs(struct loaded_config *f)
{
        for (size_t g = 0; g < f->config->group_count; g++)
                for (size_t r = 0; r < f->config->group[g].resource_count; r++) {
                        const struct config_resource *m = &f->config->group[g].resource[r];
                        if (m->kind != RESOURCE_MIRROR ||
                            is_on_group_filesystem(&f->config->group[g], m->name) ||
                            access(m->name, F_OK) == 0 || errno != ENOENT)
                                continue;
                        f->missing_dir = reallocarray(f->missing_dir, f->missing_dir_count + 1,
                                                      sizeof(*f->missing_dir));
                        if (!f->missing_dir)
                                abort();
                        f->missing_dir[f->missing_dir_count++] =
                                (struct missing_mirror_dir){.group = (int)g, .resource = (int)r};
                }
}

static void load_in_worker(void *user)
{
        struct config_loader *r = user;
        struct loaded_config *f = &r->result;
        char reason[KEY_ERROR_SIZE];
        size_t size;
        FILE *to = open_memstream(&f->messages, &size);

        if (!to)
                abort();
        f->config = config_load(r->path, on_config_error, to);
        if (f->config)
                secret_register_for_redaction(f->config);
        if (f->config && key_load(f->config->key_path, &f->keys, reason) < 0) {
                fprintf(to, "%s\n", reason);
                config_free(f->config);
                f->config = NULL;
        }
        if (f->config) {
                build_director_plans(f);
                find_missing_mirror_dirs(f);
        }
        fclose(to);
}

static void on_load_done(void *user)
{
        struct config_loader *r = user;
        struct loaded_config f = r->result;

        r->result = (struct loaded_config){0};
        struct config *c = f.config;
        if (r->on_read)
                r->on_read(r->user, &f);
        for (size_t i = 0; i < f.plan_count; i++) {
                c->group[f.plan[i].group].resource[f.plan[i].resource].director->prepared_plan = NULL;
                plan_free(&f.plan[i].prebuilt->plan);
                free(f.plan[i].prebuilt);
        }
        free(f.plan);
        free(f.missing_dir);
        free(f.messages);
        key_wipe(&f.keys);
        config_free(f.config);
}

int config_loader_new(uv_loop_t *loop, void (*on_read)(void *user, struct loaded_config *fresh), void *user,
                      struct config_loader **ret_reader)
{
        struct config_loader *r = calloc(1, sizeof(*r));

        if (!r)
                return -ENOMEM;
        r->on_read = on_read;
        r->user = user;
        int error = worker_new(&(struct worker_setup){.loop = loop,
                                                      .policy = SCHED_OTHER,
                                                      .work = load_in_worker,
                                                      .on_done = on_load_done,
                                                      .user = r},
                               &r->worker);
        if (error) {
                free(r);
                return error;
        }
        *ret_reader = r;
        return 0;
}

void config_loader_free(struct config_loader *r)
{
        if (!r)
                return;
        r->on_read = NULL;
        if (worker_is_busy(r->worker))
                return;
        worker_free(r->worker);
        free(r);
}

void config_loader_start(struct config_loader *r, const char *path)
{
        text_copy(r->path, sizeof(r->path), path);
        worker_request_run(r->worker);
}
