/* Obstacles to the start of a resource on this machine (obstacles.h). */
#include "tools/cli/check/obstacles.h"

#include "base/json.h"
#include "base/system/systemd_units.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "config/resource_type.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SYSTEMCTL_TIMEOUT span_s(5)

bool cli_find_missing_unit(const struct config_resource *r, json_t **ret_properties,
                           char text[static OBSTACLE_TEXT_SIZE])
{
        const struct systemd_options options = {.limit = SYSTEMCTL_TIMEOUT, .uses_own_path = true};
        const char *unit = r->service.unit;
        json_auto_t *properties = systemd_read_unit(options, unit, "LoadState,Type,Wants,ExecStart");
        const char *state = json_get_string(properties, "LoadState");

        if (ret_properties)
                *ret_properties = json_incref(properties);
        if (strcmp(state, "not-found") == 0)
                text_format(text, OBSTACLE_TEXT_SIZE, "systemd unit %s does not exist; install its package",
                            unit);
        else if (strcmp(state, "masked") == 0)
                text_format(text, OBSTACLE_TEXT_SIZE, "%s is masked; run: systemctl unmask %s", unit, unit);
        else
                return false;
        return true;
}

bool cli_is_local_address(const struct ip *address)
{
        struct ifaddrs *all = nullptr;
        struct ip ip;
        bool own = false;

        if (getifaddrs(&all) != 0)
                return false;
        for (const struct ifaddrs *i = all; i && !own; i = i->ifa_next) {
                if (!i->ifa_addr || (i->ifa_addr->sa_family != AF_INET && i->ifa_addr->sa_family != AF_INET6))
                        continue;
                ip_from_sockaddr(i->ifa_addr, &ip);
                own = ip_equal(&ip, address);
        }
        freeifaddrs(all);
        return own;
}

/* Returns false if no interface of this machine is in a subnet that contains `ip`. */
static bool is_in_local_subnet(const struct ip *ip)
{
        struct ifaddrs *all;
        bool found = false;

        if (getifaddrs(&all) == -1)
                return true;
        for (const struct ifaddrs *a = all; a && !found; a = a->ifa_next) {
                struct ip here, mask;
                if (!a->ifa_addr || !a->ifa_netmask || a->ifa_addr->sa_family != ip->family)
                        continue;
                ip_from_sockaddr(a->ifa_addr, &here);
                ip_from_sockaddr(a->ifa_netmask, &mask);
                found = ip_same_network(&here, ip, ip_mask_bits(&mask));
        }
        freeifaddrs(all);
        return found;
}

/* Logical volumes and replicated disks have no device file while they are inactive. */
static bool is_disk_missing(const struct config_group *g, const struct config_resource *r)
{
        return r->kind == RESOURCE_FILESYSTEM && config_lvm_prefix_length(r->filesystem.device) == 0 &&
               !config_replicated_resource(g) && access(r->filesystem.device, F_OK) == -1 &&
               (errno == ENOENT || errno == ENOTDIR);
}

bool cli_find_missing_device(const struct config_node *n, const struct config_group *g,
                             const struct config_resource *r, bool is_node,
                             char text[static OBSTACLE_TEXT_SIZE])
{
        const char *device = config_local_interface(n, config_resource_interface(r));

        if (r->kind == RESOURCE_VOLUME)
                return cli_find_volume_obstacle(r, text);
        if (device[0] && if_nametoindex(device) == 0)
                text_format(
                        text, OBSTACLE_TEXT_SIZE,
                        "interface %s does not exist; create the interface before the group starts here, or correct the 'device' setting",
                        device);
        else if (r->kind == RESOURCE_ADDRESS && !device[0] &&
                 r->address.prefix < 8 * ip_size(&r->address.ip) && is_node &&
                 !is_in_local_subnet(&r->address.ip))
                text_copy(
                        text, OBSTACLE_TEXT_SIZE,
                        "no interface is in the subnet of this address, so the group cannot start here; name the interface in the 'device' setting");
        else if (is_disk_missing(g, r))
                text_format(
                        text, OBSTACLE_TEXT_SIZE,
                        "device %s does not exist; attach the shared disk to this machine, or correct the 'device' setting",
                        r->filesystem.device);
        else
                return false;
        return true;
}
