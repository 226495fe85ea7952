/* Builds, sorts, searches and compares load balancing tables. See lb_table.h; table_diff.c computes the
 * differences between tables. */
#include "resource/director/lb_table.h"

#include "base/array.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int compare_numbers(uint64_t a, uint64_t b)
{
        return a < b ? -1 : a > b;
}

static int compare_ips(const struct ip *a, const struct ip *b)
{
        int by = compare_numbers(a->family, b->family);

        return by || a->family == 0 ? by : memcmp(a->bytes, b->bytes, ip_size(a));
}

int lb_service_key_compare(const struct lb_service_key *a, const struct lb_service_key *b)
{
        int by = compare_numbers(a->mark, b->mark);

        if (!by)
                by = compare_numbers(a->family, b->family);
        if (by || a->mark)
                return by;
        by = compare_ips(&a->ip, &b->ip);
        if (!by)
                by = compare_numbers(a->port, b->port);
        return by ? by : compare_numbers(a->protocol, b->protocol);
}

static int compare_services(const void *one, const void *two)
{
        const struct virtual_service *a = one, *b = two;

        return lb_service_key_compare(&a->key, &b->key);
}

int lb_server_compare(const struct real_server *a, const struct real_server *b)
{
        int by = compare_ips(&a->ip, &b->ip);

        return by ? by : compare_numbers(a->port, b->port);
}

static int compare_servers(const void *one, const void *two)
{
        return lb_server_compare(one, two);
}

void lb_table_free(struct lb_table *t)
{
        for (size_t i = 0; i < t->count; i++)
                free(t->service[i].server);
        free(t->service);
        *t = (struct lb_table){0};
}

struct virtual_service *lb_table_add_service(struct lb_table *t, const struct virtual_service *s)
{
        if (!ARRAY_RESERVE(t->service, t->capacity, t->count + 1))
                return NULL;
        struct virtual_service *added = &t->service[t->count++];
        *added = *s;
        added->server = NULL;
        added->count = added->capacity = 0;
        return added;
}

int lb_table_add_with_servers(struct lb_table *t, struct virtual_service *s)
{
        struct virtual_service *added = lb_table_add_service(t, s);

        if (!added) {
                lb_service_free_servers(s);
                return -ENOMEM;
        }
        added->server = s->server;
        added->count = s->count;
        added->capacity = s->capacity;
        return 0;
}

int lb_service_add_server(struct virtual_service *s, const struct real_server *r)
{
        if (!ARRAY_RESERVE(s->server, s->capacity, s->count + 1))
                return -ENOMEM;
        struct real_server *added = &s->server[s->count++];
        *added = *r;
        if (added->forward != FORWARD_MASQ && !s->key.mark)
                added->port = s->key.port;
        return 0;
}

void lb_service_free_servers(struct virtual_service *s)
{
        free(s->server);
        s->server = NULL;
        s->count = s->capacity = 0;
}

bool lb_service_sort_servers(struct virtual_service *s)
{
        if (s->count > 1)
                qsort(s->server, s->count, sizeof(*s->server), compare_servers);
        for (size_t i = 1; i < s->count; i++)
                if (compare_servers(&s->server[i - 1], &s->server[i]) == 0)
                        return false;
        return true;
}

bool lb_table_sort(struct lb_table *t, const struct virtual_service **ret_twin)
{
        bool unique = true;

        if (t->count > 1)
                qsort(t->service, t->count, sizeof(*t->service), compare_services);
        for (size_t i = 0; i < t->count && unique; i++) {
                bool twin = i > 0 && compare_services(&t->service[i - 1], &t->service[i]) == 0;
                unique = !twin && lb_service_sort_servers(&t->service[i]);
                if (!unique)
                        *ret_twin = &t->service[i];
        }
        return unique;
}

struct virtual_service *lb_table_find_service(const struct lb_table *t, const struct lb_service_key *key)
{
        struct virtual_service sought = {.key = *key};

        return t->count ? bsearch(&sought, t->service, t->count, sizeof(*t->service), compare_services)
                        : NULL;
}

struct real_server *lb_service_find_server(const struct virtual_service *s, const struct ip *ip,
                                           uint16_t port)
{
        struct real_server sought = {.ip = *ip, .port = port};

        return s->count ? bsearch(&sought, s->server, s->count, sizeof(*s->server), compare_servers) : NULL;
}

bool lb_service_settings_equal(const struct virtual_service *a, const struct virtual_service *b)
{
        /* The mask matters only with persistence. */
        return !strcmp(a->scheduler, b->scheduler) && a->flags == b->flags &&
               a->persistence_s == b->persistence_s && (!a->persistence_s || a->mask_bits == b->mask_bits) &&
               !strcmp(a->persistence_engine, b->persistence_engine);
}

bool lb_server_settings_equal(const struct real_server *wanted, const struct real_server *actual)
{
        bool forward = actual->local || wanted->forward == actual->forward;

        if (!actual->local && wanted->forward == FORWARD_TUNNEL)
                forward = forward && wanted->tunnel == actual->tunnel &&
                          wanted->tunnel_port == actual->tunnel_port && wanted->checksum == actual->checksum;
        return forward && wanted->weight == actual->weight && wanted->upper == actual->upper &&
               wanted->lower == actual->lower;
}
