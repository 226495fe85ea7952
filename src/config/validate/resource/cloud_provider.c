/* Validates the provider settings of each virtual IP, and the combinations of addresses that a provider
 * cannot serve. */
#include "config/resource/cloud_provider.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "config/resource/mac.h"
#include "config/validate/validate.h"

#include <string.h>

#define HETZNER_ALIASES_MAX 5
#define PROVIDER_BIT(kind)  (1U << PROVIDER_##kind)
#define HETZNER_PROVIDERS   (PROVIDER_BIT(HETZNER_FLOATING) | PROVIDER_BIT(HETZNER_ALIAS))
#define AWS_PROVIDERS       (PROVIDER_BIT(AWS_PRIVATE) | PROVIDER_BIT(AWS_ELASTIC) | PROVIDER_BIT(AWS_ROUTE))
#define OPENSTACK_PROVIDERS PROVIDER_BIT(OPENSTACK_FLOATING)
#define API_PROVIDERS       (HETZNER_PROVIDERS | AWS_PROVIDERS | OPENSTACK_PROVIDERS)
/* These providers map the virtual IP to the node's own address by NAT. Each such node address can have only
 * one mapping. */
#define NAT_PROVIDERS  (PROVIDER_BIT(AWS_ELASTIC) | OPENSTACK_PROVIDERS)
#define IPV6_PROVIDERS (PROVIDER_BIT(HETZNER_FLOATING) | PROVIDER_BIT(AWS_ROUTE) | PROVIDER_BIT(SCRIPT))

static bool has_provider_in(const struct config_resource *r, unsigned kinds)
{
        return kinds & 1U << r->address.provider.type;
}

static void validate_settings_for_provider(struct config_tree *t, const struct config_resource *r)
{
        const struct config_provider *p = &r->address.provider;
        const struct {
                const char *name;
                bool is_set;
                unsigned allowed, required;
        } settings[] = {
                {"provider-credentials", p->credentials, API_PROVIDERS | PROVIDER_BIT(SCRIPT),
                 HETZNER_PROVIDERS | OPENSTACK_PROVIDERS},
                {"provider-url", p->url, API_PROVIDERS, OPENSTACK_PROVIDERS},
                {"provider-metadata-url", p->metadata_url, HETZNER_PROVIDERS | AWS_PROVIDERS, 0},
                {"provider-region", p->region, AWS_PROVIDERS | OPENSTACK_PROVIDERS, 0},
                {"provider-ca", p->ca, API_PROVIDERS, 0},
                {"provider-route-tables", p->route_tables, PROVIDER_BIT(AWS_ROUTE), PROVIDER_BIT(AWS_ROUTE)},
                {"provider-command", p->command, PROVIDER_BIT(SCRIPT), PROVIDER_BIT(SCRIPT)},
                {"provider-interval", p->interval.us != span_s(15).us, API_PROVIDERS | PROVIDER_BIT(SCRIPT),
                 0},
                {"provider-timeout", p->timeout.us != span_s(120).us, API_PROVIDERS | PROVIDER_BIT(SCRIPT),
                 0},
                {"bgp", r->address.bgp.daemon, PROVIDER_BIT(NONE), 0},
                /* These settings concern ARP and neighbor discovery, which are not used with a provider. */
                {"verify", r->address.verify_count > 0, PROVIDER_BIT(NONE), 0},
                {"announce-interval", r->address.announce_interval.us > 0, PROVIDER_BIT(NONE), 0},
                {"mac", config_has_virtual_mac(r), PROVIDER_BIT(NONE), 0},
        };

        for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
                if (settings[i].is_set && !has_provider_in(r, settings[i].allowed))
                        config_error(
                                t, r->place,
                                "address %s: '%s' does not apply to provider = %s; remove the setting, or "
                                "correct 'provider'",
                                r->name, settings[i].name, config_provider_type_name(p->type));
                else if (!settings[i].is_set && has_provider_in(r, settings[i].required))
                        config_error(t, r->place, "address %s: provider = %s requires the setting '%s'",
                                     r->name, config_provider_type_name(p->type), settings[i].name);
}

static void validate_url(struct config_tree *t, const struct config_resource *r, const char *name,
                         const char *url)
{
        if (url && strpbrk(url, "@?#"))
                config_error(t, r->place,
                             "address %s: '%s' must not contain a login, a query or a fragment; put the "
                             "credentials in the file that 'provider-credentials' names",
                             r->name, name);
}

static void validate_provider_values(struct config_tree *t, const struct config_resource *r)
{
        const struct config_provider *p = &r->address.provider;
        size_t size = 0;

        if (r->address.ip.family == AF_INET6 && !has_provider_in(r, IPV6_PROVIDERS))
                config_error(t, r->place, "address %s: provider = %s supports only IPv4 addresses", r->name,
                             config_provider_type_name(p->type));
        if (!r->address.device[0] && r->address.prefix == 8 * ip_size(&r->address.ip))
                config_error(t, r->place,
                             "address %s is in no subnet of the nodes; set 'device' to the network interface "
                             "on which the provider delivers its traffic",
                             r->name);
        validate_url(t, r, "provider-url", p->url);
        validate_url(t, r, "provider-metadata-url", p->metadata_url);
        if (p->url && text_starts_with(p->url, "http://"))
                config_warning(
                        t, r->place,
                        "address %s: 'provider-url' uses http, so the credentials are sent unencrypted; use https",
                        r->name);
        for (char *const *word = p->command; word && *word; word++)
                size += strlen(*word) + 1;
        if (size > PROVIDER_COMMAND_SIZE)
                config_error(t, r->place, "address %s: 'provider-command' is longer than %d characters",
                             r->name, PROVIDER_COMMAND_SIZE - 1);
}

/* Reports an error, and returns true, if the cloud provider cannot assign the addresses `r` and `earlier`
 * independently, so that moving one would disturb the other. */
static bool report_address_conflict(struct config_tree *t, const struct config_group *g,
                                    const struct config_resource *r, const struct config_group *earlier_group,
                                    const struct config_resource *earlier)
{
        if (config_as_address(earlier)->provider.type != r->address.provider.type)
                return false;
        if (has_provider_in(r, NAT_PROVIDERS) && strcmp(r->address.device, earlier->address.device) == 0 &&
            config_groups_share_node(g, earlier_group)) {
                config_error(t, r->place,
                             "address %s: with provider = %s, a network interface can have only one such "
                             "address, and %s can be on the same interface; attach the public addresses to "
                             "private virtual IPs, and move those instead",
                             r->name, config_provider_type_name(r->address.provider.type), earlier->name);
                return true;
        }
        if (has_provider_in(r, PROVIDER_BIT(HETZNER_FLOATING)) && r->address.ip.family == AF_INET6 &&
            g != earlier_group && ip_same_network(&r->address.ip, &earlier->address.ip, 64)) {
                config_error(t, r->place,
                             "address %s: Hetzner Cloud moves a whole /64 network, which also contains %s of "
                             "group %s; put both addresses in one group",
                             r->name, earlier->name, earlier_group->name);
                return true;
        }
        return false;
}

static void validate_address_conflicts(struct config_tree *t, const struct config *c,
                                       const struct config_group *g, const struct config_resource *r)
{
        for (const struct config_group *o = c->group; o <= g; o++)
                for (size_t i = 0; i < o->resource_count && &o->resource[i] != r; i++)
                        if (report_address_conflict(t, g, r, o, &o->resource[i]))
                                return;
}

/* Warns at the first alias IP that exceeds the limit of one server's interface. */
static void validate_alias_count(struct config_tree *t, const struct config *c, const struct config_group *g,
                                 const struct config_resource *r)
{
        int earlier = 0;

        for (const struct config_group *o = c->group; o <= g; o++)
                for (size_t i = 0; i < o->resource_count && &o->resource[i] != r; i++)
                        earlier +=
                                config_as_address(&o->resource[i])->provider.type == PROVIDER_HETZNER_ALIAS &&
                                strcmp(o->resource[i].address.device, r->address.device) == 0 &&
                                config_groups_share_node(g, o);
        if (earlier == HETZNER_ALIASES_MAX)
                config_warning(
                        t, r->place,
                        "address %s: Hetzner Cloud allows %d alias IPs on a server, so a failover fails if "
                        "this one meets the others on one node; use fewer alias IPs",
                        r->name, HETZNER_ALIASES_MAX);
}

void config_validate_providers(struct config_tree *t, const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count;
                     r++) {
                        if (r->kind != RESOURCE_ADDRESS)
                                continue;
                        validate_settings_for_provider(t, r);
                        if (r->address.provider.type == PROVIDER_NONE)
                                continue;
                        validate_provider_values(t, r);
                        validate_address_conflicts(t, c, g, r);
                        if (r->address.provider.type == PROVIDER_HETZNER_ALIAS)
                                validate_alias_count(t, c, g, r);
                }
}
