/* Derives check IDs from a hash of the names, and resolves collisions. */
#include "config/build/check_ids.h"

#include "base/cleanup.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#define CHECK_FULL_NAME_SIZE (3 * NAME_SIZE)

struct check_id_entry {
        struct config_check *check;
        size_t position; /* Position in the configuration, which orders checks with the same hash. */
};

static void assign_hashed_id(struct check_id_entry *to, size_t place, struct config_check *check,
                             const char *name)
{
        check->id = text_hash(name) & INT32_MAX;
        if (check->id == 0) /* 0 means "no check" elsewhere. */
                check->id = 1;
        *to = (struct check_id_entry){.check = check, .position = place};
}

static int compare_by_id(const void *a, const void *b)
{
        const struct check_id_entry *x = a, *y = b;

        if (x->check->id != y->check->id)
                return x->check->id < y->check->id ? -1 : 1;
        return x->position < y->position ? -1 : 1;
}

void config_assign_check_ids(struct config *c)
{
        char name[CHECK_FULL_NAME_SIZE];
        size_t count = 0, n = 0;

        for (size_t g = 0; g < c->group_count; g++)
                count += c->group[g].check_count;
        for (size_t i = 0; i < c->node_count; i++)
                count += c->node[i].check_count;
        auto_free struct check_id_entry *all = config_xcalloc(count + 1, sizeof(*all));
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t k = 0; k < c->group[g].check_count; k++, n++) {
                        snprintf(name, sizeof(name), "%s/%s", c->group[g].name, c->group[g].check[k].name);
                        assign_hashed_id(&all[n], n, &c->group[g].check[k], name);
                }
        for (size_t i = 0; i < c->node_count; i++)
                for (size_t k = 0; k < c->node[i].check_count; k++, n++) {
                        /* A group name cannot contain a space, so this string cannot equal the one for a
                         * group's check. */
                        snprintf(name, sizeof(name), "node %s/%s", c->node[i].name, c->node[i].check[k].name);
                        assign_hashed_id(&all[n], n, &c->node[i].check[k], name);
                }
        assert(n == count);
        qsort(all, count, sizeof(*all), compare_by_id);
        for (size_t i = 1; i < count; i++) /* Resolve a hash collision with the next free number. */
                if (all[i].check->id <= all[i - 1].check->id)
                        all[i].check->id = all[i - 1].check->id + 1;
        /* If resolving collisions pushed IDs above INT32_MAX, shift them back down. */
        for (size_t i = count; i-- > 0;) {
                uint32_t maximum = i + 1 < count ? all[i + 1].check->id - 1 : INT32_MAX;
                if (all[i].check->id > maximum)
                        all[i].check->id = maximum;
        }
}
