/* The settings and the descriptor of the resource type `director`. See config/resource_type.h. */
#include "base/text.h"
#include "config/build/build_internal.h"
#include "config/output/print_internal.h"
#include "config/parser/argv.h"
#include "config/resource_section.h"

#include <stdlib.h>
#include <string.h>

/* The offsets of a director's settings are relative to the separately allocated struct config_director. Other
 * resource types use offsets into struct config_resource. */
#define DIRECTOR(field) offsetof(struct config_director, field)

static const char *const backends[] = {"ipvs", "nft", "auto", nullptr};

static const struct config_setting settings_table[] = {
        {"director", "backend", &value_type_choice, .choices = backends, .offset = DIRECTOR(backend),
         .default_value = "ipvs", .help = "kernel facility that balances the connections"},
        {"director", "masquerade", &value_type_bool, .offset = DIRECTOR(masquerade), .default_value = "no",
         .help = "whether to apply source NAT; requires backend = nft"},
        {"director", "sync-interface", &value_type_device, .offset = DIRECTOR(sync_interface), .max = 16,
         .default_value = "", .help = "interface for connection synchronization; default: none"},
        {"director", "sync-id", &value_type_int, .offset = DIRECTOR(sync_id), .min = 0, .max = 255,
         .default_value = "0", .help = "ID that distinguishes director pairs on one network"},
        {"director", "sweep", &value_type_bool, .offset = DIRECTOR(sweep), .default_value = "no",
         .help = "whether to remove virtual services that haven did not create"},
        {"director", "ldirectord", &value_type_string_list, .is_list = true, .offset = DIRECTOR(ldirectord),
         .max = 256, .help = "ldirectord configuration files whose services are added"},
};

static void free_hooks(struct config_hooks *hooks)
{
        argv_free(hooks->on_up);
        argv_free(hooks->on_down);
}

static void free_settings(struct config_resource *r)
{
        struct config_director *d = r->director;

        if (!d)
                return;
        for (size_t i = 0; i < d->pool_count; i++) {
                struct config_pool *p = &d->pool[i];
                for (size_t k = 0; p->check && k < p->check_count; k++) {
                        for (size_t j = 0; p->check[k].check && j < p->server_count; j++) {
                                if (p->check[k].check[j])
                                        config_check_destroy(p->check[k].check[j]);
                                free(p->check[k].check[j]);
                        }
                        free(p->check[k].check);
                        free(p->check[k].text);
                }
                for (size_t j = 0; j < p->server_count; j++)
                        free_hooks(&p->server[j].hooks);
                free_hooks(&p->server_defaults.hooks);
                free(p->server);
                free(p->check);
        }
        for (size_t i = 0; i < d->virtual_count; i++) {
                argv_free(d->virtual[i].pool);
                free_hooks(&d->virtual[i].hooks);
        }
        argv_free(d->ldirectord);
        free(d->pool);
        free(d->virtual);
        free(d);
}

static void finish(struct config_resource *r)
{
        r->start_timeout = r->stop_timeout = RESOURCE_KERNEL_TIMEOUT;
}

static void print(const struct config *c, const struct config_resource *r, FILE *to)
{
        config_print_director(c, r->director, to);
}

static int compare_extra(const struct config_resource *a, const struct config_resource *b, const char *who,
                         FILE *to)
{
        return config_diff_directors(a->director, b->director, who, to);
}

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_director *x = a->director, *y = b->director;

        return strcmp(x->sync_interface, y->sync_interface) == 0 && x->sync_id == y->sync_id &&
               x->sweep == y->sweep && x->backend == y->backend && x->masquerade == y->masquerade;
}

const struct resource_type resource_type_director = {
        .name = "director",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .build = config_build_director,
        .finish = finish,
        .free_settings = free_settings,
        .print = print,
        .compare_extra = compare_extra,
        .same_instance = same_instance,
        .freeze = FREEZE_BY_STOP,
        .ignores_addresses = true,
        .restarts_alone = true,
};
