/* Builds and searches the index of a plan's real servers. See server_index.h. */
#include "resource/director/server_index.h"

#include <errno.h>
#include <stdlib.h>

static int compare_by_endpoint(const void *one, const void *two)
{
        const struct server_index_entry *a = one, *b = two;

        int by = lb_server_compare(a->real, b->real);

        return by || a->service == b->service ? by : a->service < b->service ? -1 : 1;
}

int server_index_build(const struct director_plan *plan, struct server_index *ret_places)
{
        size_t count = 0, n = 0;

        for (size_t i = 0; i < plan->service_count; i++)
                count += plan->service[i].server_count;
        struct server_index_entry *place = calloc(count + 1, sizeof(*place));
        if (!place)
                return -ENOMEM;
        for (size_t i = 0; i < plan->service_count; i++)
                for (size_t j = 0; j < plan->service[i].server_count; j++)
                        place[n++] = (struct server_index_entry){i, j, &plan->service[i].server[j].real};
        qsort(place, n, sizeof(*place), compare_by_endpoint);
        *ret_places = (struct server_index){n, place};
        return 0;
}

void server_index_free(struct server_index *p)
{
        free(p->entry);
        *p = (struct server_index){0};
}

/* Returns the number of entries that sort before `r`. */
static size_t find_lower_bound(const struct server_index *p, const struct real_server *r)
{
        size_t low = 0, high = p->count;

        while (low < high) {
                size_t middle = low + (high - low) / 2;
                if (lb_server_compare(p->entry[middle].real, r) < 0)
                        low = middle + 1;
                else
                        high = middle;
        }
        return low;
}

const struct server_index_entry *server_index_find(const struct server_index *p, const struct ip *ip,
                                                   uint16_t port, size_t *ret_count)
{
        size_t first = find_lower_bound(p, &(struct real_server){.ip = *ip, .port = port}), n = 0;

        while (first + n < p->count && ip_equal(&p->entry[first + n].real->ip, ip) &&
               (port == 0 || p->entry[first + n].real->port == port))
                n++;
        *ret_count = n;
        return p->entry + first;
}
