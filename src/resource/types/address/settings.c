/* The settings and the descriptor of the resource type `address`. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource/mac.h"
#include "config/resource_section.h"
#include "config/schema/bgp.h"
#include "config/validate/validate.h"

#include <limits.h>
#include <string.h>

static const struct config_setting settings_table[] = {
        {"address", "device", &value_type_device, .offset = RESOURCE_FIELD(address.device), .max = 16,
         .default_value = "", .help = "network interface; default: the one in the same subnet"},
        {"address", "mac", &value_type_mac, .offset = RESOURCE_FIELD(address.mac), .default_value = "",
         .original_default = "",
         .help = "virtual MAC address that moves with the virtual IP; default: the node's own"},
        {"address", "verify", &value_type_ips, .is_list = true, .offset = RESOURCE_FIELD(address.verify),
         .count_offset = RESOURCE_FIELD(address.verify_count), .max = TARGET_ADDRESSES_MAX,
         .help = "hosts used to verify that the address is reachable after it moves"},
        {"address", "probe", &value_type_inverted_bool, .offset = RESOURCE_FIELD(address.skip_probe),
         .default_value = "", .original_default = "",
         .help = "whether to check that no other host uses the address before a failover"},
        {"address", "label", &value_type_label, .offset = RESOURCE_FIELD(address.label), .max = 16,
         .default_value = "", .original_default = "",
         .help = "IPv4 address label, appended to the interface name"},
        {"address", "broadcast", &value_type_ip, .offset = RESOURCE_FIELD(address.broadcast),
         .default_value = "", .original_default = "",
         .help = "IPv4 broadcast address; default: the last address of the subnet"},
        {"address", "announce-interval", &value_type_optional_span,
         .offset = RESOURCE_FIELD(address.announce_interval), .max = 31 * DAY, .default_value = "0s",
         .original_default = "",
         .help = "interval between periodic gratuitous ARP packets; 0s disables them"},
        {"address", "announce-repeat", &value_type_repeat_count,
         .offset = RESOURCE_FIELD(address.announce_repeat), .min = 1, .max = 20, .default_value = "1",
         .original_default = "", .help = "number of copies of each periodic announcement"},
        {"address", "source", &value_type_optional_bool, .offset = RESOURCE_FIELD(address.is_source),
         .default_value = "no", .original_default = "",
         .help = "whether outgoing connections use the address as their source"},
        {"address", "route", &value_type_routes, .is_list = true, .offset = RESOURCE_FIELD(address.route),
         .count_offset = RESOURCE_FIELD(address.route_count), .max = ROUTES_MAX, .default_value = "",
         .original_default = "", .help = "\"NETWORK via GATEWAY\" routes that move with the address"},
        {"address", "table", &value_type_routing_table, .offset = RESOURCE_FIELD(address.table), .min = 1,
         .max = INT_MAX, .default_value = "", .original_default = "",
         .help = "routing table for these routes and for traffic from the address; default: main"},
        {"address", "rule", &value_type_rules, .is_list = true, .offset = RESOURCE_FIELD(address.rule),
         .count_offset = RESOURCE_FIELD(address.rule_count), .max = RULES_MAX, .default_value = "",
         .original_default = "", .help = "policy rules that select the routing table for further traffic"},

        {"address", "provider", &value_type_optional_choice, .choices = provider_kind_names,
         .offset = RESOURCE_FIELD(address.provider.type), .default_value = "", .original_default = "",
         .help = "cloud API that moves the address; default: none"},
        {"address", "provider-credentials", &value_type_file,
         .offset = RESOURCE_FIELD(address.provider.credentials), .max = PROVIDER_TEXT_SIZE,
         .default_value = "", .original_default = "",
         .help = "file with the credentials for the provider's API"},
        {"address", "provider-url", &value_type_allocated_url, .offset = RESOURCE_FIELD(address.provider.url),
         .max = PROVIDER_TEXT_SIZE, .default_value = "", .original_default = "",
         .help = "URL of the provider's API"},
        {"address", "provider-metadata-url", &value_type_allocated_url,
         .offset = RESOURCE_FIELD(address.provider.metadata_url), .max = PROVIDER_TEXT_SIZE,
         .default_value = "", .original_default = "", .help = "URL of the provider's metadata service"},
        {"address", "provider-region", &type_provider_region,
         .offset = RESOURCE_FIELD(address.provider.region), .max = PROVIDER_ID_SIZE, .default_value = "",
         .original_default = "", .help = "region of the nodes"},
        {"address", "provider-ca", &value_type_file, .offset = RESOURCE_FIELD(address.provider.ca),
         .max = PROVIDER_TEXT_SIZE, .default_value = "", .original_default = "",
         .help = "CA file for verifying the provider's API"},
        {"address", "provider-route-tables", &type_provider_tables, .is_list = true,
         .offset = RESOURCE_FIELD(address.provider.route_tables), .default_value = "", .original_default = "",
         .help = "AWS route tables that have a route for the address"},
        {"address", "provider-command", &value_type_command,
         .offset = RESOURCE_FIELD(address.provider.command), .default_value = "", .original_default = "",
         .help = "program that moves the address if provider = script"},
        {"address", "provider-interval", &value_type_optional_span,
         .offset = RESOURCE_FIELD(address.provider.interval), .min = SECOND, .max = HOUR,
         .default_value = "15s", .original_default = "",
         .help = "interval at which the active node verifies the assignment"},
        {"address", "provider-timeout", &value_type_optional_span,
         .offset = RESOURCE_FIELD(address.provider.timeout), .min = 5 * SECOND, .max = HOUR,
         .default_value = "2m", .original_default = "",
         .help = "time that an assignment may take before other nodes are preferred"},
        {"address", "bgp", &value_type_optional_choice, .choices = config_bgp_daemons,
         .offset = RESOURCE_FIELD(address.bgp.daemon), .default_value = "no", .original_default = "",
         .help = "routing daemon that announces the address by BGP"},
        BGP_DAEMON_WORDS("address", RESOURCE_FIELD(address.bgp)),
        INDEPENDENCE_SETTINGS("address"),
};

/* Parses the title of an `address` resource. The resource is named after the canonical form of the address
 * (RFC 5952). */
static void parse_title(struct config_tree *t, const struct config_entry *e, struct config_resource *r)
{
        char text[IP_TEXT_SIZE];

        if (e->title && strchr(e->title, '/') &&
            ip_parse_prefix(e->title, &r->address.ip, &r->address.prefix) == 0)
                snprintf(r->name, sizeof(r->name), "%s/%u", ip_format(&r->address.ip, text),
                         r->address.prefix);
        else
                config_error(t, e->place,
                             "'%s' is not an IP address with a prefix length; write, for example, address "
                             "10.0.0.111/24 or 2001:db8::111/64",
                             e->title ? e->title : "");
}

static bool are_all_host_bits_equal(const struct config_resource *r, uint8_t value)
{
        for (unsigned bit = r->address.prefix; bit < 32; bit++)
                if (((r->address.ip.bytes[bit / 8] >> (7 - bit % 8)) & 1) != value)
                        return false;
        return true;
}

/* Validates the label and the routes of a virtual IP. */
static void validate_label_and_routes(struct config_tree *t, const struct config_resource *r)
{
        char text[IP_TEXT_SIZE], route[ROUTE_TEXT_SIZE];

        ip_format(&r->address.ip, text);
        if (r->address.label[0] && r->address.ip.family == AF_INET6)
                config_error(t, r->place,
                             "address %s: Linux does not support labels on IPv6 addresses; remove the "
                             "'label' setting",
                             text);
        else if (r->address.label[0] &&
                 strlen(r->address.device) + 1 + strlen(r->address.label) >= sizeof(r->address.label))
                config_error(t, r->place,
                             "address %s: the label %s:%s exceeds the Linux limit of 15 characters; use a "
                             "shorter label",
                             text, r->address.device, r->address.label);
        for (size_t i = 0; i < r->address.route_count; i++) {
                const struct route *to = &r->address.route[i];
                route_format(to, route);
                if (to->destination.family != r->address.ip.family)
                        config_error(
                                t, r->place,
                                "address %s: route \"%s\" is %s, but the virtual IP is not; use the same IP "
                                "version for the route and the address",
                                text, route, to->destination.family == AF_INET ? "IPv4" : "IPv6");
                else if (ip_equal(&to->via, &r->address.ip))
                        config_error(t, r->place,
                                     "address %s: route \"%s\" uses the virtual IP itself as its gateway; "
                                     "specify the address of the router",
                                     text, route);
                else if (to->blackhole && to->destination.family == AF_INET6 &&
                         ip_is_link_local(&r->address.ip))
                        config_error(
                                t, r->place,
                                "address %s: a link-local address cannot have the route \"%s\"; move the "
                                "route to a global address of the group",
                                text, route);
                else if (to->via.family && !to->onlink && !ip_is_link_local(&to->via) &&
                         r->address.prefix < 8 * ip_size(&r->address.ip) &&
                         !ip_same_network(&to->via, &r->address.ip, r->address.prefix))
                        config_warning(
                                t, r->place,
                                "address %s: the gateway of route \"%s\" is outside the subnet of the "
                                "virtual IP; the route works only if the interface has another address in "
                                "the gateway's subnet, or if you add 'onlink' to the route",
                                text, route);
        }
}

static void validate_rules(struct config_tree *t, const struct config_resource *r)
{
        char text[IP_TEXT_SIZE], rule[RULE_TEXT_SIZE];
        sa_family_t family = r->address.ip.family;

        ip_format(&r->address.ip, text);
        if (r->address.rule_count > 0 && !r->address.table)
                config_error(t, r->place,
                             "address %s: the 'rule' setting needs a routing table to select; add, for "
                             "example, table = 100",
                             text);
        for (const struct route_rule *u = r->address.rule; u < r->address.rule + r->address.rule_count; u++)
                if ((u->from.family && u->from.family != family) || (u->to.family && u->to.family != family))
                        config_error(t, r->place,
                                     "address %s: rule \"%s\" has a network that is not %s; use the same IP "
                                     "version for the rule and the address",
                                     text, route_rule_format(u, rule), family == AF_INET ? "IPv4" : "IPv6");
}

static void validate_virtual_ip(struct config_tree *t, const struct config *c,
                                const struct config_resource *r)
{
        const char *why = config_host_address_error(&r->address.ip);
        char text[IP_TEXT_SIZE], target[IP_TEXT_SIZE];

        ip_format(&r->address.ip, text);
        if (r->address.ip.family == AF_INET6 && ip_is_link_local(&r->address.ip))
                why = r->address.device[0]
                              ? nullptr
                              : "is link-local and therefore requires an interface; add device = INTERFACE";
        validate_label_and_routes(t, r);
        validate_rules(t, r);
        if (r->address.is_source &&
            (r->address.provider.type || r->address.bgp.daemon || ip_is_link_local(&r->address.ip)))
                config_error(
                        t, r->place,
                        "address %s: a link-local address or one with 'bgp' or 'provider' cannot be the source of outgoing connections; remove the 'source' setting",
                        text);
        if (why)
                config_error(t, r->place, "address %s %s", text, why);
        else if (r->address.prefix == 0)
                config_error(t, r->place,
                             "address %s/0: a prefix length of 0 covers all addresses; use the prefix length "
                             "of the subnet, such as /%d",
                             text, r->address.ip.family == AF_INET ? 24 : 64);
        else if (r->address.ip.family == AF_INET && r->address.prefix < 31 && are_all_host_bits_equal(r, 0))
                config_error(t, r->place,
                             "address %s/%u is the network address of its subnet; use a host address", text,
                             r->address.prefix);
        else if (r->address.ip.family == AF_INET && r->address.prefix < 31 && are_all_host_bits_equal(r, 1))
                config_error(t, r->place,
                             "address %s/%u is the broadcast address of its subnet; use a host address", text,
                             r->address.prefix);
        for (size_t i = 0; i < r->address.verify_count; i++)
                if (r->address.verify[i].family != r->address.ip.family)
                        config_error(
                                t, r->place,
                                "address %s: verify target %s is not %s; use a host with the same IP version on the same subnet",
                                text, ip_format(&r->address.verify[i], target),
                                r->address.ip.family == AF_INET ? "IPv4" : "IPv6");
                else if (ip_equal(&r->address.verify[i], &r->address.ip))
                        config_error(
                                t, r->place,
                                "address %s: the 'verify' setting lists the virtual IP itself; use another host "
                                "on the subnet, such as the router",
                                text);
        for (size_t n = 0; n < c->node_count; n++)
                for (size_t l = 0; l < c->node[n].address_count; l++)
                        if (ip_equal(&c->node[n].address[l], &r->address.ip))
                                config_error(t, r->place,
                                             "address %s is the fixed address of node %s; a virtual IP must "
                                             "be a separate, unused address",
                                             text, c->node[n].name);
}

static void finish(struct config_resource *r)
{
        r->start_timeout = r->stop_timeout = RESOURCE_KERNEL_TIMEOUT;
        if (r->address.bgp.daemon && !r->address.device[0])
                text_copy(r->address.device, sizeof(r->address.device), "lo");
        if (r->address.provider.type != PROVIDER_NONE)
                r->start_timeout = r->address.provider.timeout;
}

static void free_settings(struct config_resource *r)
{
        config_provider_free(&r->address.provider);
}

static void validate(struct config_tree *t, const struct config *c, const struct config_resource *r)
{
        if (r->address.ip.family)
                validate_virtual_ip(t, c, r);
}

static const char *conflict(const struct config_resource *a, const struct config_resource *b, bool share_node)
{
        if (a->address.ip.family && ip_equal(&b->address.ip, &a->address.ip))
                return "a virtual IP can be active on only one node and must be defined only once; remove "
                       "one of the two definitions";
        return nullptr;
}

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_address_resource *x = &a->address, *y = &b->address;

        if (x->verify_count != y->verify_count)
                return false;
        for (size_t i = 0; i < x->verify_count; i++)
                if (!ip_equal(&x->verify[i], &y->verify[i]))
                        return false;
        return ip_equal(&x->ip, &y->ip) && x->prefix == y->prefix && strcmp(x->device, y->device) == 0 &&
               memcmp(x->mac, y->mac, sizeof(x->mac)) == 0 && x->provider.type == y->provider.type &&
               x->bgp.daemon == y->bgp.daemon;
}

const struct resource_type resource_type_address = {
        .name = "address",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .ip_offset = RESOURCE_FIELD(address.ip),
        .interface_offset = RESOURCE_FIELD(address.device),
        .parse_title = parse_title,
        .finish = finish,
        .free_settings = free_settings,
        .validate = validate,
        .conflict = conflict,
        .same_instance = same_instance,
        .freeze = FREEZE_BY_STOP,
        .is_address = true,
        .probed_on_standby = true,
        .restarts_alone = true,
};
