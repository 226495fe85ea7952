/* The settings and the descriptor of the resource type `anycast`. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource_section.h"
#include "config/schema/bgp.h"

static const struct config_setting settings_table[] = {
        {"anycast", "bgp", &type_bgp_daemon, .choices = config_bgp_daemons + BGP_BIRD, .required = true,
         .offset = RESOURCE_FIELD(anycast.bgp.daemon),
         .help = "routing daemon that announces the address by BGP"},
        BGP_DAEMON_WORDS("anycast", RESOURCE_FIELD(anycast.bgp)),
};

static void parse_title(struct config_tree *t, const struct config_entry *e, struct config_resource *r)
{
        if (resource_parse_ip_title(t, e, r, &r->anycast.ip))
                r->anycast.prefix = (uint8_t)(8 * ip_size(&r->anycast.ip));
}

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_anycast_resource *x = &a->anycast, *y = &b->anycast;

        return ip_equal(&x->ip, &y->ip) && x->bgp.daemon == y->bgp.daemon;
}

const struct resource_type resource_type_anycast = {
        .name = "anycast",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .ip_offset = RESOURCE_FIELD(anycast.ip),
        .parse_title = parse_title,
        .same_instance = same_instance,
        .is_address = true,
        .probed_on_standby = true,
        .restarts_alone = true,
};
