/* Converts a database resource of haven.conf into the settings that are sent to haven-data. */
#include "database/settings.h"

#include "base/text.h"
#include "config/resource_type.h"

#include <string.h>

static uint32_t round_up_to_seconds(span s)
{
        return (uint32_t)((s.us + 999999) / 1000000);
}

static void add_address(struct data_addresses *list, const struct ip *ip)
{
        for (size_t i = 0; i < list->count; i++)
                if (ip_equal(&list->ip[i], ip))
                        return;
        if (list->count < DATA_ADDRESSES_MAX)
                list->ip[list->count++] = *ip;
}

static void add_virtual_ips(struct data_addresses *list, const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_ADDRESS || g->resource[i].kind == RESOURCE_REALSERVER)
                        add_address(list, config_resource_ip(&g->resource[i]));
}

/* Lists the source addresses that the group's nodes can use when they connect to the database. Besides the
 * nodes' own addresses, the kernel can choose a virtual IP that is an IPv6 address or has routes. */
static void collect_source_addresses(struct data_addresses *list, const struct config *c,
                                     const struct config_group *g)
{
        for (size_t i = 0; i < g->node_count; i++)
                for (size_t k = 0; k < c->node[g->node[i]].address_count; k++)
                        add_address(list, &c->node[g->node[i]].address[k]);
        for (size_t i = 0; i < c->group_count; i++)
                for (size_t k = 0; k < c->group[i].resource_count; k++) {
                        const struct config_resource *r = &c->group[i].resource[k];

                        if (r->kind == RESOURCE_ADDRESS &&
                            (r->address.ip.family == AF_INET6 || r->address.route_count > 0))
                                add_address(list, &r->address.ip);
                }
}

void data_settings_from_config(struct data_settings *s, const struct config *c, const struct config_group *g,
                               const struct config_resource *r)
{
        text_copy(s->cluster, sizeof(s->cluster), c->cluster);
        text_copy(s->resource, sizeof(s->resource), r->name);
        text_copy(s->data, sizeof(s->data), config_replicated_path(r));
        text_copy(s->config, sizeof(s->config), config_as_database(r)->config_file);
        text_copy(s->programs, sizeof(s->programs), config_as_database(r)->programs);
        text_copy(s->user, sizeof(s->user), config_as_database(r)->user);
        text_copy(s->ca, sizeof(s->ca), config_as_database(r)->replication_ca);
        s->port = (uint16_t)config_replication_port(r);
        s->start_timeout = round_up_to_seconds(r->start_timeout);
        s->stop_timeout = round_up_to_seconds(r->stop_timeout);
        s->tls = config_as_database(r)->replication_tls == REPLICATION_TLS_VERIFY    ? DATA_TLS_VERIFY
                 : config_as_database(r)->replication_tls == REPLICATION_TLS_REQUIRE ? DATA_TLS_REQUIRE
                                                                                     : DATA_TLS_PREFER;
        if (g == nullptr || r->kind == RESOURCE_DRBD)
                return;
        if (!config_as_database(r)->is_local)
                add_virtual_ips(&s->virtual_ips, g);
        for (size_t i = 0; i < c->group_count; i++)
                if (strcmp(c->group[i].reads, g->name) == 0)
                        add_virtual_ips(&s->virtual_ips, &c->group[i]);
        collect_source_addresses(&s->sources, c, g);
}
