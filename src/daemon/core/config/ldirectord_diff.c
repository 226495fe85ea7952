/* Reports, during a reload, what has changed in the ldirectord configuration files of load balancers
 * (`director` resources). haven.conf contains only the names of these files, so comparing the configurations
 * does not reveal such changes. */
#include "daemon/core/config/loader.h"
#include "daemon/core/core.h"
#include "resource/director/director.h"

#include <stdlib.h>
#include <string.h>

/* Builds a table of those virtual services of the load balancer that are defined in ldirectord files. All
 * real servers are included, regardless of their health. */
static void build_service_table(const struct director_plan *p, struct lb_table *ret_table)
{
        const struct virtual_service *twin;

        *ret_table = (struct lb_table){0};
        for (size_t i = 0; i < p->service_count; i++) {
                const struct plan_service *s = &p->service[i];
                struct virtual_service *to =
                        s->file == SIZE_MAX ? NULL : lb_table_add_service(ret_table, &s->service);
                for (size_t k = 0; to && k < s->server_count; k++)
                        if (lb_service_add_server(to, &s->server[k].real) < 0)
                                abort();
        }
        lb_table_sort(ret_table, &twin);
}

static void print_changes(const struct director_plan *old, const struct director_plan *fresh, const char *who,
                          FILE *to)
{
        struct lb_change_list changes = {0};
        struct lb_table actual, wanted;
        char text[CHANGE_TEXT_SIZE];

        build_service_table(old, &actual);
        build_service_table(fresh, &wanted);
        if (lb_table_diff(&wanted, &actual, &actual, false, &changes) < 0)
                abort();
        for (size_t i = 0; i < changes.count; i++)
                fprintf(to, "%s: %s\n", who, lb_change_format(&changes.change[i], text));
        lb_change_list_free(&changes);
        lb_table_free(&wanted);
        lb_table_free(&actual);
}

static uint32_t find_file_digest(const struct director_plan *p, const char *path)
{
        for (size_t i = 0; i < p->file_count; i++)
                if (strcmp(p->file[i].path, path) == 0)
                        return p->file[i].digest;
        return 0;
}

static bool print_changed_files(const struct director_plan *old, const struct director_plan *fresh,
                                const char *who, FILE *to)
{
        bool any = false;

        for (size_t i = 0; i < fresh->file_count; i++) {
                const struct plan_file *file = &fresh->file[i];
                if (file->digest == find_file_digest(old, file->path))
                        continue;
                fprintf(to, "%s: %s has changed\n", who, file->path);
                any = true;
        }
        return any;
}

/* Returns the group's running load balancer (`director` resource) with this name, or NULL. */
static struct director *find_director(const struct core *core, int group, const char *name)
{
        struct director *d;

        for (size_t i = 0; (d = engine_get_director(core->engine, group, i)); i++)
                if (strcmp(director_name(d), name) == 0)
                        return d;
        return NULL;
}

bool core_diff_ldirectord_files(const struct core *core, const struct loaded_config *fresh, FILE *to,
                                bool *ret_wrong)
{
        bool any = false;

        *ret_wrong = false;
        for (size_t i = 0; i < fresh->plan_count; i++) {
                const struct loaded_director_plan *f = &fresh->plan[i];
                const struct config_group *g = &fresh->config->group[f->group];
                const char *name = g->resource[f->resource].name;
                const struct prebuilt_plan *made = f->prebuilt;
                int group = config_find_group(core->config, g->name);
                struct director *d = group < 0 ? NULL : find_director(core, group, name);
                char who[256];
                snprintf(who, sizeof(who), "group %s, director %s", g->name, name);
                if (made->error) {
                        fprintf(to, "%s: keeping the current table of virtual services: %s\n", who,
                                made->error_text);
                        *ret_wrong = true;
                } else if (d && print_changed_files(director_get_plan(d), &made->plan, who, to)) {
                        print_changes(director_get_plan(d), &made->plan, who, to);
                        any = true;
                }
        }
        return any;
}
