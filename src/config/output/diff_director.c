/* Compares two directors for diff.c. Pools and virtual services are compared by the digests of their
 * printed form. */
#include "config/output/print_internal.h"

#include <string.h>

static int print_change(FILE *to, const char *who, const char *kind, const char *name, const char *what)
{
        if (to)
                fprintf(to, "%s: %s %s %s\n", who, kind, name, what);
        return 1;
}

/* Returns the index to examine in step `i` of a search through `count` items. The search starts at `place`
 * and wraps around. `place` is the wanted item's index in the other configuration. Nearly all items keep
 * their index across a reload, so the first step usually finds the item, even among thousands. */
static size_t wrapped_index(size_t place, size_t i, size_t count)
{
        return (place + i) % count;
}

static const struct config_pool *find_pool(const struct config_director *d, const struct config_pool *like,
                                           size_t place)
{
        for (size_t i = 0; i < d->pool_count; i++) {
                const struct config_pool *p = &d->pool[wrapped_index(place, i, d->pool_count)];
                if (strcmp(p->name, like->name) == 0)
                        return p;
        }
        return NULL;
}

static const struct config_virtual_service *find_virtual_service(const struct config_director *d,
                                                                 const struct config_virtual_service *like,
                                                                 size_t place)
{
        for (size_t i = 0; i < d->virtual_count; i++) {
                const struct config_virtual_service
                        *v = &d->virtual[wrapped_index(place, i, d->virtual_count)];
                if (strcmp(v->name, like->name) == 0 && v->transport == like->transport &&
                    v->version == like->version)
                        return v;
        }
        return NULL;
}

int config_diff_directors(const struct config_director *a, const struct config_director *b, const char *who,
                          FILE *to)
{
        int count = 0;

        for (size_t i = 0; i < a->pool_count; i++)
                if (!find_pool(b, &a->pool[i], i))
                        count += print_change(to, who, "pool", a->pool[i].name, "removed");
        for (size_t i = 0; i < b->pool_count; i++) {
                const struct config_pool *old = find_pool(a, &b->pool[i], i);
                if (!old || old->digest != b->pool[i].digest)
                        count += print_change(to, who, "pool", b->pool[i].name, old ? "changed" : "added");
        }
        for (size_t i = 0; i < a->virtual_count; i++)
                if (!find_virtual_service(b, &a->virtual[i], i))
                        count += print_change(to, who, "virtual", a->virtual[i].name, "removed");
        for (size_t i = 0; i < b->virtual_count; i++) {
                const struct config_virtual_service *old = find_virtual_service(a, &b->virtual[i], i);
                if (!old || old->digest != b->virtual[i].digest)
                        count += print_change(to, who, "virtual", b->virtual[i].name,
                                              old ? "changed" : "added");
        }
        return count;
}
