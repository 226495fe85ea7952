/* Builds, sorts, searches and compares load balancing tables. See lb_table.h. */
#include "director/lb_table.h"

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
                return nullptr;
        struct virtual_service *added = &t->service[t->count++];
        *added = *s;
        added->server = nullptr;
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
        *added = *s;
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
        s->server = nullptr;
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
                if (!unique && ret_twin)
                        *ret_twin = &t->service[i];
        }
        return unique;
}

struct virtual_service *lb_table_find_service(const struct lb_table *t, const struct lb_service_key *key)
{
        struct virtual_service sought = {.key = *key};

        return t->count ? bsearch(&sought, t->service, t->count, sizeof(*t->service), compare_services)
                        : nullptr;
}

struct real_server *lb_service_find_server(const struct virtual_service *s, const struct ip *ip,
                                           uint16_t port)
{
        struct real_server sought = {.ip = *ip, .port = port};

        return s->count ? bsearch(&sought, s->server, s->count, sizeof(*s->server), compare_servers)
                        : nullptr;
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

/* --- Changes --- */

void lb_change_list_free(struct lb_change_list *c)
{
        free(c->change);
        *c = (struct lb_change_list){0};
}

static int append_change(struct lb_change_list *to, enum lb_change_type kind,
                         const struct virtual_service *service, const struct real_server *server)
{
        if (!ARRAY_RESERVE(to->change, to->capacity, to->count + 1))
                return -ENOMEM;
        to->change[to->count++] = (struct lb_change){.type = kind, .service = service, .server = server};
        return 0;
}

/* Compares the servers of one service, and appends the resulting changes to `to`. If `going` is false,
 * appends only the additions and updates. If `going` is true, appends only the removals. */
static int diff_servers(struct lb_change_list *to, const struct virtual_service *wanted,
                        const struct virtual_service *actual, bool going)
{
        size_t w = 0, a = 0;
        int error = 0;

        while (!error && (w < wanted->count || a < actual->count)) {
                const struct real_server *new = w < wanted->count ? &wanted->server[w] : nullptr;
                const struct real_server *old = a < actual->count ? &actual->server[a] : nullptr;
                int by = !new ? 1 : !old ? -1 : lb_server_compare(new, old);
                w += by <= 0;
                a += by >= 0;
                if (by < 0 && !going)
                        error = append_change(to, CHANGE_SERVER_ADD, wanted, new);
                else if (by > 0 && going)
                        error = append_change(to, CHANGE_SERVER_REMOVE, actual, old);
                else if (by == 0 && !going && !lb_server_settings_equal(new, old))
                        error = append_change(to, CHANGE_SERVER_UPDATE, wanted, new);
        }
        return error;
}

int lb_service_diff(const struct virtual_service *wanted, const struct virtual_service *actual,
                    struct lb_change_list *to)
{
        int error = lb_service_settings_equal(wanted, actual)
                            ? 0
                            : append_change(to, CHANGE_SERVICE_UPDATE, wanted, nullptr);

        if (!error)
                error = diff_servers(to, wanted, actual, false);
        return error ? error : diff_servers(to, wanted, actual, true);
}

static int append_new_service(struct lb_change_list *to, const struct virtual_service *wanted)
{
        int error = append_change(to, CHANGE_SERVICE_ADD, wanted, nullptr);

        for (size_t i = 0; i < wanted->count && !error; i++)
                error = append_change(to, CHANGE_SERVER_ADD, wanted, &wanted->server[i]);
        return error;
}

int lb_table_diff(const struct lb_table *wanted, const struct lb_table *actual, const struct lb_table *mine,
                  bool sweep, struct lb_change_list *to)
{
        int error = 0;

        for (size_t i = 0; i < wanted->count && !error; i++) {
                const struct virtual_service *new = &wanted->service[i];
                const struct virtual_service *old = lb_table_find_service(actual, &new->key);
                error = old ? lb_service_diff(new, old, to) : append_new_service(to, new);
        }
        for (size_t i = 0; i < actual->count && !error; i++) {
                const struct virtual_service *old = &actual->service[i];
                if (lb_table_find_service(wanted, &old->key))
                        continue;
                if (sweep || (mine && lb_table_find_service(mine, &old->key)))
                        error = append_change(to, CHANGE_SERVICE_REMOVE, old, nullptr);
                else
                        to->foreign++;
        }
        return error;
}

const char *lb_forward_method_name(enum forward_method forward)
{
        static const char *const names[] = {"masq", "direct", "tunnel"};

        return names[forward];
}

const char *lb_protocol_name(uint8_t protocol)
{
        switch (protocol) {
        case IPPROTO_TCP: return "tcp";
        case IPPROTO_UDP: return "udp";
        case IPPROTO_SCTP: return "sctp";
        default: return "?";
        }
}

const char *lb_endpoint_format(const struct ip *ip, uint16_t port, char text[static SERVER_TEXT_SIZE])
{
        char address[IP_TEXT_SIZE];

        snprintf(text, SERVER_TEXT_SIZE, ip->family == AF_INET6 ? "[%s]:%u" : "%s:%u", ip_format(ip, address),
                 port);
        return text;
}

const char *lb_service_key_format(const struct lb_service_key *key, char text[static SERVICE_KEY_TEXT_SIZE])
{
        char endpoint[SERVER_TEXT_SIZE];

        if (key->mark)
                snprintf(text, SERVICE_KEY_TEXT_SIZE, "mark%s %u", key->family == AF_INET6 ? "6" : "",
                         key->mark);
        else
                snprintf(text, SERVICE_KEY_TEXT_SIZE, "%s %s", lb_protocol_name(key->protocol),
                         lb_endpoint_format(&key->ip, key->port, endpoint));
        return text;
}

const char *lb_change_format(const struct lb_change *c, char text[static CHANGE_TEXT_SIZE])
{
        char key[SERVICE_KEY_TEXT_SIZE], server[SERVER_TEXT_SIZE] = "", how[80] = "";
        static const char *const verb[] = {
                [CHANGE_SERVICE_ADD] = "added",      [CHANGE_SERVICE_UPDATE] = "changed",
                [CHANGE_SERVER_ADD] = "adding",      [CHANGE_SERVER_UPDATE] = "setting",
                [CHANGE_SERVER_REMOVE] = "removing", [CHANGE_SERVICE_REMOVE] = "removed",
        };

        lb_service_key_format(&c->service->key, key);
        if (c->server)
                lb_endpoint_format(&c->server->ip, c->server->port, server);
        if (c->server && (c->type == CHANGE_SERVER_ADD || c->type == CHANGE_SERVER_UPDATE))
                snprintf(how, sizeof(how), " %s weight %u", lb_forward_method_name(c->server->forward),
                         c->server->weight);
        else if (c->type == CHANGE_SERVICE_ADD || c->type == CHANGE_SERVICE_UPDATE)
                snprintf(how, sizeof(how), ", scheduler %s", c->service->scheduler);
        snprintf(text, CHANGE_TEXT_SIZE, "%s: %s%s%s%s", key, verb[c->type], server[0] ? " " : "", server,
                 how);
        return text;
}
