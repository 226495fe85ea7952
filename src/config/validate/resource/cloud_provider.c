/* Validates the provider settings of each virtual IP, and the combinations of addresses that a provider cannot
 * serve. */
#include "config/resource/cloud_provider.h"

#include "base/text.h"
#include "config/resource/mac.h"
#include "config/parser/syntax_tree.h"

#include <string.h>

#define BIT(kind) (1U << PROVIDER_##kind)
#define HETZNER   (BIT(HETZNER_FLOATING) | BIT(HETZNER_ALIAS))
#define AWS       (BIT(AWS_PRIVATE) | BIT(AWS_ELASTIC) | BIT(AWS_ROUTE))
#define OPENSTACK BIT(OPENSTACK_FLOATING)
#define APIS      (HETZNER | AWS | OPENSTACK)
/* These providers translate the address to the node's own, which can have only one such translation. */
#define TRANSLATED (BIT(AWS_ELASTIC) | OPENSTACK)
#define WITH_IPV6  (BIT(HETZNER_FLOATING) | BIT(AWS_ROUTE) | BIT(SCRIPT))

static bool is_among(const struct config_resource *r, unsigned kinds)
{
        return kinds & 1U << r->address.provider.kind;
}

static void validate_presence(struct tree *t, const struct config_resource *r)
{
        const struct config_provider *p = &r->address.provider;
        const struct {
                const char *name;
                bool is_set;
                unsigned allowed, required;
        } settings[] = {
                {"provider-credentials", p->credentials, APIS | BIT(SCRIPT), HETZNER | OPENSTACK},
                {"provider-url", p->url, APIS, OPENSTACK},
                {"provider-metadata-url", p->metadata_url, HETZNER | AWS, 0},
                {"provider-region", p->region, AWS | OPENSTACK, 0},
                {"provider-ca", p->ca, APIS, 0},
                {"provider-route-tables", p->route_tables, BIT(AWS_ROUTE), BIT(AWS_ROUTE)},
                {"provider-command", p->command, BIT(SCRIPT), BIT(SCRIPT)},
                {"provider-interval", p->interval.us != span_s(15).us, APIS | BIT(SCRIPT), 0},
                {"provider-timeout", p->timeout.us != span_s(120).us, APIS | BIT(SCRIPT), 0},
                {"bgp", r->address.bgp.daemon, BIT(NONE), 0},
                /* These settings concern ARP and neighbor discovery, which are not used with a provider. */
                {"verify", r->address.verify_count > 0, BIT(NONE), 0},
                {"announce-interval", r->address.announce_interval.us > 0, BIT(NONE), 0},
                {"mac", config_has_mac(r), BIT(NONE), 0},
        };

        for (size_t i = 0; i < COUNT(settings); i++)
                if (settings[i].is_set && !is_among(r, settings[i].allowed))
                        tree_mistake(
                                t, r->place,
                                "address %s: '%s' does not apply to provider = %s; remove the setting, or "
                                "correct 'provider'",
                                r->name, settings[i].name, provider_kind_name(p->kind));
                else if (!settings[i].is_set && is_among(r, settings[i].required))
                        tree_mistake(t, r->place, "address %s: provider = %s requires the setting '%s'",
                                     r->name, provider_kind_name(p->kind), settings[i].name);
}

static void validate_url(struct tree *t, const struct config_resource *r, const char *name, const char *url)
{
        if (url && strpbrk(url, "@?#"))
                tree_mistake(t, r->place,
                             "address %s: '%s' must not contain a login, a query or a fragment; put the "
                             "credentials in the file that 'provider-credentials' names",
                             r->name, name);
}

static void validate_values(struct tree *t, const struct config_resource *r)
{
        const struct config_provider *p = &r->address.provider;
        size_t size = 0;

        if (r->address.ip.family == AF_INET6 && !is_among(r, WITH_IPV6))
                tree_mistake(t, r->place, "address %s: provider = %s supports only IPv4 addresses", r->name,
                             provider_kind_name(p->kind));
        if (!r->address.device[0] && r->address.prefix == 8 * ip_size(&r->address.ip))
                tree_mistake(t, r->place,
                             "address %s is in no subnet of the nodes; set 'device' to the network interface "
                             "on which the provider delivers its traffic",
                             r->name);
        validate_url(t, r, "provider-url", p->url);
        validate_url(t, r, "provider-metadata-url", p->metadata_url);
        if (p->url && strncmp(p->url, "http://", 7) == 0)
                tree_note(
                        t, r->place,
                        "address %s: 'provider-url' uses http, so the credentials are sent unencrypted; use https",
                        r->name);
        for (char *const *word = p->command; word && *word; word++)
                size += strlen(*word) + 1;
        if (size > PROVIDER_COMMAND_SIZE)
                tree_mistake(t, r->place, "address %s: 'provider-command' is longer than %d characters",
                             r->name, PROVIDER_COMMAND_SIZE - 1);
}

static bool share_a_node(const struct config_group *a, const struct config_group *b)
{
        for (size_t i = 0; i < a->node_count; i++)
                if (memchr(b->node, a->node[i], b->node_count))
                        return true;
        return false;
}

/* Reports `r` if it and the `earlier` address would take the provider's assignment from each other. Returns
 * true if so. */
static bool validate_pair(struct tree *t, const struct config_group *g, const struct config_resource *r,
                          const struct config_group *earlier_group, const struct config_resource *earlier)
{
        if (config_as_address(earlier)->provider.kind != r->address.provider.kind)
                return false;
        if (is_among(r, TRANSLATED) && strcmp(r->address.device, earlier->address.device) == 0 &&
            share_a_node(g, earlier_group)) {
                tree_mistake(t, r->place,
                             "address %s: with provider = %s, a network interface can have only one such "
                             "address, and %s can be on the same interface; attach the public addresses to "
                             "private virtual IPs, and move those instead",
                             r->name, provider_kind_name(r->address.provider.kind), earlier->name);
                return true;
        }
        if (is_among(r, BIT(HETZNER_FLOATING)) && r->address.ip.family == AF_INET6 && g != earlier_group &&
            ip_same_network(&r->address.ip, &earlier->address.ip, 64)) {
                tree_mistake(t, r->place,
                             "address %s: Hetzner Cloud moves a whole /64 network, which also contains %s of "
                             "group %s; put both addresses in one group",
                             r->name, earlier->name, earlier_group->name);
                return true;
        }
        return false;
}

static void validate_with_earlier(struct tree *t, const struct config *c, const struct config_group *g,
                                  const struct config_resource *r)
{
        for (const struct config_group *o = c->group; o <= g; o++)
                for (size_t i = 0; i < o->resource_count && &o->resource[i] != r; i++)
                        if (validate_pair(t, g, r, o, &o->resource[i]))
                                return;
}

void provider_validate(struct tree *t, const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count;
                     r++) {
                        if (r->kind != RESOURCE_ADDRESS)
                                continue;
                        validate_presence(t, r);
                        if (r->address.provider.kind == PROVIDER_NONE)
                                continue;
                        validate_values(t, r);
                        validate_with_earlier(t, c, g, r);
                }
}
