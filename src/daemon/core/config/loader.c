/* Loads the configuration, the cluster key and the load balancers' service tables in a worker thread of
 * haven-core. */
#include "daemon/core/config/loader.h"

#include "base/array.h"
#include "base/child/worker.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/output/secret.h"
#include "resource/types/volume/settings.h"

#include <errno.h>
#include <limits.h>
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
        char data_dir[PATH_MAX];
        struct loaded_config result;
};

void config_loader_print_error(void *user, const char *file, int line, const char *text)
{
        config_print_error(user, file, line, text);
}

static void build_director_plan(struct loaded_config *loaded, size_t group, size_t resource)
{
        struct config_director *d = config_director_of(&loaded->config->group[group].resource[resource]);
        struct prebuilt_plan *made = calloc(1, sizeof(*made));

        struct loaded_director_plan *plan = ARRAY_APPEND(loaded->plan, loaded->plan_count);
        if (!plan || !made)
                abort();
        *plan = (struct loaded_director_plan){
                .group = (int)group, .resource = (int)resource, .prebuilt = made};
        made->error = plan_from_config(d, &made->plan, made->error_text);
        d->prepared_plan = made;
}

static void build_director_plans(struct loaded_config *loaded)
{
        for (size_t g = 0; g < loaded->config->group_count; g++)
                for (size_t r = 0; r < loaded->config->group[g].resource_count; r++)
                        if (config_director_of(&loaded->config->group[g].resource[r]))
                                build_director_plan(loaded, g, r);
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

static void find_missing_mirror_dirs(struct loaded_config *loaded)
{
        for (size_t g = 0; g < loaded->config->group_count; g++)
                for (size_t r = 0; r < loaded->config->group[g].resource_count; r++) {
                        const struct config_resource *m = &loaded->config->group[g].resource[r];
                        if (m->kind != RESOURCE_MIRROR ||
                            is_on_group_filesystem(&loaded->config->group[g], m->name) ||
                            access(m->name, F_OK) == 0 || errno != ENOENT)
                                continue;
                        struct missing_mirror_dir *missing =
                                ARRAY_APPEND(loaded->missing_dir, loaded->missing_dir_count);
                        if (!missing)
                                abort();
                        *missing = (struct missing_mirror_dir){.group = (int)g, .resource = (int)r};
                }
}

static void load_in_worker(void *user)
{
        struct config_loader *loader = user;
        struct loaded_config *loaded = &loader->result;
        char reason[KEY_ERROR_SIZE];
        size_t size;
        FILE *to = memory_stream_open(&loaded->messages, &size);

        loaded->config = config_load(loader->path, config_loader_print_error, to);
        if (loaded->config)
                secret_register_for_redaction(loaded->config);
        if (loaded->config && key_load(loaded->config->key_path, &loaded->keys, reason) < 0) {
                fprintf(to, "%s\n", reason);
                config_free(loaded->config);
                loaded->config = nullptr;
        }
        if (loaded->config && !config_keeps_used_volumes(loaded->config, loader->data_dir, to)) {
                config_free(loaded->config);
                loaded->config = nullptr;
        }
        if (loaded->config) {
                build_director_plans(loaded);
                find_missing_mirror_dirs(loaded);
        }
        fclose(to);
}

static void on_load_done(void *user)
{
        struct config_loader *loader = user;
        struct loaded_config f = loader->result;

        loader->result = (struct loaded_config){0};
        struct config *c = f.config;
        if (loader->on_read)
                loader->on_read(loader->user, &f);
        for (size_t i = 0; i < f.plan_count; i++) {
                c->group[f.plan[i].group].resource[f.plan[i].resource].director->prepared_plan = nullptr;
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
                      struct config_loader **ret_loader)
{
        struct config_loader *loader = calloc(1, sizeof(*loader));

        if (!loader)
                return -ENOMEM;
        loader->on_read = on_read;
        loader->user = user;
        int error = worker_new(&(struct worker_setup){.loop = loop,
                                                      .policy = SCHED_OTHER,
                                                      .work = load_in_worker,
                                                      .on_done = on_load_done,
                                                      .user = loader},
                               &loader->worker);
        if (error) {
                free(loader);
                return error;
        }
        *ret_loader = loader;
        return 0;
}

void config_loader_free(struct config_loader *loader)
{
        if (!loader)
                return;
        loader->on_read = nullptr;
        if (worker_is_busy(loader->worker))
                return;
        worker_free(loader->worker);
        free(loader);
}

void config_loader_start(struct config_loader *loader, const char *path, const char *data_dir)
{
        text_copy(loader->path, sizeof(loader->path), path);
        text_copy(loader->data_dir, sizeof(loader->data_dir), data_dir);
        worker_request_run(loader->worker);
}
