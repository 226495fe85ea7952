/* Loads the configuration, the cluster key and the directors' plans in a worker thread of haven-core. */
#include "daemon/core/config/loader.h"

#include "base/text.h"
#include "base/child/worker.h"
#include "config/output/secret.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct fresh_reader {
        struct beside *beside;
        void (*on_read)(void *user, struct fresh *fresh);
        void *user;
        /* The following fields belong to the worker thread while it is busy. */
        char path[256];
        struct fresh fresh;
};

static void on_mistake(void *user, const char *file, int line, const char *text)
{
        config_print_mistake(user, file, line, text);
}

static void make_plan(struct fresh *f, size_t group, size_t resource)
{
        struct config_director *d = config_director_of(&f->config->group[group].resource[resource]);
        struct plan_made *made = calloc(1, sizeof(*made));

        f->plan = reallocarray(f->plan, f->plan_count + 1, sizeof(*f->plan));
        if (!f->plan || !made)
                abort();
        f->plan[f->plan_count++] =
                (struct fresh_plan){.group = (int)group, .resource = (int)resource, .made = made};
        made->error = plan_from_config(d, &made->plan, made->why);
        d->made = made;
}

static void make_plans(struct fresh *f)
{
        for (size_t g = 0; g < f->config->group_count; g++)
                for (size_t r = 0; r < f->config->group[g].resource_count; r++)
                        if (config_director_of(&f->config->group[g].resource[r]))
                                make_plan(f, g, r);
}

/* Returns whether the path is on one of the group's file systems. Such a directory appears only when the file
 * system is mounted. */
static bool is_brought(const struct config_group *g, const char *path)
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

static void find_gaps(struct fresh *f)
{
        for (size_t g = 0; g < f->config->group_count; g++)
                for (size_t r = 0; r < f->config->group[g].resource_count; r++) {
                        const struct config_resource *m = &f->config->group[g].resource[r];
                        if (m->kind != RESOURCE_MIRROR || is_brought(&f->config->group[g], m->name) ||
                            access(m->name, F_OK) == 0 || errno != ENOENT)
                                continue;
                        f->gap = reallocarray(f->gap, f->gap_count + 1, sizeof(*f->gap));
                        if (!f->gap)
                                abort();
                        f->gap[f->gap_count++] = (struct fresh_gap){.group = (int)g, .resource = (int)r};
                }
}

static void work(void *user)
{
        struct fresh_reader *r = user;
        struct fresh *f = &r->fresh;
        char reason[KEY_REASON];
        size_t size;
        FILE *to = open_memstream(&f->said, &size);

        if (!to)
                abort();
        f->config = config_load(r->path, on_mistake, to);
        if (f->config)
                secret_register(f->config);
        if (f->config && key_load(f->config->key_path, &f->keys, reason) < 0) {
                fprintf(to, "%s\n", reason);
                config_free(f->config);
                f->config = NULL;
        }
        if (f->config) {
                make_plans(f);
                find_gaps(f);
        }
        fclose(to);
}

static void on_done(void *user)
{
        struct fresh_reader *r = user;
        struct fresh f = r->fresh;

        r->fresh = (struct fresh){0};
        struct config *c = f.config;
        if (r->on_read)
                r->on_read(r->user, &f);
        for (size_t i = 0; i < f.plan_count; i++) {
                c->group[f.plan[i].group].resource[f.plan[i].resource].director->made = NULL;
                plan_free(&f.plan[i].made->plan);
                free(f.plan[i].made);
        }
        free(f.plan);
        free(f.gap);
        free(f.said);
        key_wipe(&f.keys);
        config_free(f.config);
}

int fresh_reader_new(uv_loop_t *loop, void (*on_read)(void *user, struct fresh *fresh), void *user,
                     struct fresh_reader **ret_reader)
{
        struct fresh_reader *r = calloc(1, sizeof(*r));

        if (!r)
                return -ENOMEM;
        r->on_read = on_read;
        r->user = user;
        int error = beside_new(
                &(struct beside_setup){
                        .loop = loop, .policy = SCHED_OTHER, .work = work, .on_done = on_done, .user = r},
                &r->beside);
        if (error) {
                free(r);
                return error;
        }
        *ret_reader = r;
        return 0;
}

void fresh_reader_free(struct fresh_reader *r)
{
        if (!r)
                return;
        r->on_read = NULL;
        if (beside_busy(r->beside))
                return;
        beside_free(r->beside);
        free(r);
}

void fresh_read(struct fresh_reader *r, const char *path)
{
        text_copy(r->path, sizeof(r->path), path);
        beside_ask(r->beside);
}
