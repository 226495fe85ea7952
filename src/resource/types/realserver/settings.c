/* The settings and the descriptor of the resource type `realserver`. See config/resource_type.h. */
#include "base/text.h"
#include "config/resource_section.h"
#include "config/validate/validate.h"

#include <string.h>

static const struct config_setting settings_table[] = {
        {"realserver", "device", &value_type_device, .offset = RESOURCE_FIELD(realserver.device), .max = 16,
         .default_value = "",
         .help = "interface on which ARP replies for the address are suppressed; default: all"},
};

static void parse_title(struct config_tree *t, const struct config_entry *e, struct config_resource *r)
{
        resource_parse_ip_title(t, e, r, &r->realserver.ip);
}

static void finish(struct config_resource *r)
{
        r->start_timeout = r->stop_timeout = RESOURCE_KERNEL_TIMEOUT;
}

static void validate(struct config_tree *t, const struct config *c, const struct config_resource *r)
{
        const char *why = r->realserver.ip.family ? config_host_address_error(&r->realserver.ip) : nullptr;

        if (why)
                config_error(t, r->place, "realserver %s %s", r->name, why);
        if (r->realserver.ip.family == AF_INET6 && r->realserver.device[0])
                config_error(
                        t, r->place,
                        "realserver %s: the 'device' setting controls ARP and does not apply to IPv6; remove "
                        "the setting",
                        r->name);
}

static const char *conflict(const struct config_resource *a, const struct config_resource *b, bool share_node)
{
        if (share_node && a->realserver.ip.family && ip_equal(&b->realserver.ip, &a->realserver.ip))
                return "stopping either resource would remove the address that the other still needs; remove "
                       "one of the two definitions";
        return nullptr;
}

static bool same_instance(const struct config_resource *a, const struct config_resource *b)
{
        const struct config_realserver_resource *x = &a->realserver, *y = &b->realserver;

        return ip_equal(&x->ip, &y->ip) && strcmp(x->device, y->device) == 0;
}

const struct resource_type resource_type_realserver = {
        .name = "realserver",
        .settings = settings_table,
        .setting_count = ARRAY_SIZE(settings_table),
        .ip_offset = RESOURCE_FIELD(realserver.ip),
        .interface_offset = RESOURCE_FIELD(realserver.device),
        .parse_title = parse_title,
        .finish = finish,
        .validate = validate,
        .conflict = conflict,
        .same_instance = same_instance,
        .freeze = FREEZE_BY_STOP,
        .is_address = true,
        .restarts_alone = true,
};
