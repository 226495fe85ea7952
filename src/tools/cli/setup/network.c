/* Reads and adds this server's addresses (network.h). */
#include "tools/cli/setup/network.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "config/resource_type.h"
#include "tools/cli/check/obstacles.h"
#include "tools/cli/cli.h"
#include "tools/cli/tools.h"

#include <glob.h>
#include <net/if.h>
#include <poll.h>
#include <unistd.h>

#define DROP_IN "/etc/systemd/system/havend.service.d/own-address.conf"
#define NETWORK_FILES                                                                                                   \
        "/etc/{network/interfaces{,.d/*},netplan/*.yaml,systemd/network/*.network,NetworkManager/system-connections/*," \
        "sysconfig/network-scripts/ifcfg-*,dhcpcd.conf}"
#define NEIGHBOR_WAIT_MS 500
#define DISCARD_PORT     9

static struct {
        char address[IP_TEXT_SIZE + 4], device[IF_NAMESIZE];
} added;

json_t *network_query(const char *const *argv)
{
        auto_free char *text = tool_read(argv, nullptr);

        return text ? json_loads(text, 0, nullptr) : nullptr;
}

json_t *network_list_addresses(const char *host)
{
        json_auto_t *devices = network_query(TOOL_ARGV("ip", "-json", "address", "show", "scope", "global"));
        json_t *found = json_array(), *device, *entry;
        struct ip wanted, ip;
        size_t d, i;

        json_array_foreach (devices, d, device) {
                json_array_foreach (json_object_get(device, "addr_info"), i, entry) {
                        if (ip_parse(host, &wanted) != 0 ||
                            ip_parse(json_get_string(entry, "local"), &ip) != 0 ||
                            !ip_same_network(&ip, &wanted, (uint8_t)json_get_integer(entry, "prefixlen")) ||
                            json_get_bool(entry, "temporary"))
                                continue;
                        json_object_set(entry, "device", json_object_get(device, "ifname"));
                        json_array_append(found, entry);
                }
        }
        return found;
}

/* A host that drops pings still answers the kernel's search for its hardware address. */
static bool is_unused(const struct ip *ip)
{
        auto_close int fd = socket(ip->family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        struct sockaddr_storage sa;
        socklen_t size = ip_to_sockaddr(ip, DISCARD_PORT, &sa);
        char text[IP_TEXT_SIZE];

        if (cli_is_local_address(ip))
                return true;
        (void)TOOL_TEST("ip", "neighbour", "flush", "to", ip_format(ip, text));
        (void)sendto(fd, "", 0, 0, (struct sockaddr *)&sa, size);
        poll(nullptr, 0, NEIGHBOR_WAIT_MS);
        json_auto_t *neighbors = network_query(TOOL_ARGV("ip", "-json", "neighbour", "show", "to", text));
        const char *mac = json_get_string(json_array_get(neighbors, 0), "lladdr");
        if (!mac[0])
                return true;
        cli_fail("the host with the MAC address %s already uses %s; choose another address", mac, text);
        return false;
}

/* Returns the first virtual IP that the network itself delivers, or NULL. */
static const struct config_address_resource *find_virtual_ip(const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                        if (r->kind == RESOURCE_ADDRESS)
                                return &r->address;
        return nullptr;
}

bool network_check_new_addresses(const struct config *c, int self)
{
        const struct config_address_resource *virtual = find_virtual_ip(c);

        return is_unused(&c->node[self].address[0]) &&
               (!virtual || virtual->skip_probe || is_unused(&virtual->ip));
}

/* Returns the set of the network's configuration files that have the address. */
static json_t *find_files(const struct ip *ip)
{
        json_t *found = json_object();
        char text[IP_TEXT_SIZE];
        glob_t files;

        if (glob(NETWORK_FILES, GLOB_BRACE, nullptr, &files) != 0)
                return found;
        for (char **path = files.gl_pathv; *path; path++)
                if (!strpbrk(*path, "'\"\\%$") && TOOL_TEST("grep", "-qswF", ip_format(ip, text), *path))
                        set_add(found, *path);
        globfree(&files);
        return found;
}

/* After a boot with the old files, havend would remove the virtual IP, and leave the server without any address. With the
 * new files, the drop-in must do nothing, because ifup fails if its address already exists. */
static bool write_drop_in(const struct ip *virtual, const char *address, const char *device)
{
        json_auto_t *files = find_files(virtual);
        const char *file = json_object_iter_key(json_object_iter(files));
        char ip[IP_TEXT_SIZE];

        if (!file)
                return true;
        auto_free char *text = config_xasprintf(
                "# Written by 'haven setup'. This file has no effect once %s no longer assigns the virtual IP.\n"
                "[Service]\nExecStartPre=-/bin/sh -c \"grep -qwF %s '%s' && ip address replace %s dev %s\"\n",
                file, ip_format(virtual, ip), file, address, device);
        directory_create_parents(DROP_IN);
        int error = file_replace(DROP_IN, text, strlen(text), 0644);
        if (error) {
                cli_fail("cannot write " DROP_IN ": %s", strerror(-error));
                return false;
        }
        return TOOL_RUN("systemctl", "daemon-reload");
}

bool network_add_own_address(const struct config *c, int self)
{
        const struct config_address_resource *virtual = find_virtual_ip(c);
        const struct ip *own = &c->node[self].address[0];
        char ip[IP_TEXT_SIZE], address[sizeof(added.address)];
        json_auto_t *local = network_list_addresses(ip_format(own, ip)), *files = find_files(own);
        const char *device = json_get_string(json_array_get(local, 0), "device");

        if (!device[0]) {
                if (cli_is_local_address(own))
                        return true;
                cli_fail("%s is in no network of this server; correct the address of node %s", ip,
                         c->node[self].name);
                return false;
        }
        text_format(address, sizeof(address), "%s/%d", ip,
                    (int)json_get_integer(json_array_get(local, 0), "prefixlen"));
        if (virtual && json_object_size(files) == 0 && !write_drop_in(&virtual->ip, address, device))
                return false;
        if (cli_is_local_address(own))
                return true;
        printf("adding the address %s to %s\n", address, device);
        text_copy(added.address, sizeof(added.address), address);
        text_copy(added.device, sizeof(added.device), device);
        return TOOL_RUN("ip", "address", "add", address, "dev", device,
                        own->family == AF_INET6 ? "nodad" : nullptr);
}

void network_remove_own_address(void)
{
        if (added.address[0])
                (void)TOOL_TEST("ip", "address", "delete", added.address, "dev", added.device);
}

/* ip(8) omits the attribute by which it has selected a route. The kernel renews its own routes. */
bool network_detach_routes(const struct config *c)
{
        const struct config_address_resource *virtual = find_virtual_ip(c);
        char ip[IP_TEXT_SIZE];
        bool good = true;

        if (!virtual)
                return true;
        const char *family = virtual->ip.family == AF_INET6 ? "-6" : "-4";
        auto_free char *routes = TOOL_READ("ip", family, "route", "show", "src", ip_format(&virtual->ip, ip));
        for (char *rest = routes, *route; good && (route = strsep(&rest, "\n"));)
                if (route[0] && !strstr(route, "proto kernel") && !strstr(route, "proto 96"))
                        good = tool_run_with_input(TOOL_ARGV("ip", family, "-batch", "-"),
                                                   PATH_FORMAT("route change %s\n", route));
        return good;
}

void network_print_change(const struct config *c, int self)
{
        const struct config_address_resource *virtual = find_virtual_ip(c);
        const struct config_node *n = &c->node[self];
        char old[IP_TEXT_SIZE], own[IP_TEXT_SIZE];

        if (!virtual)
                return;
        json_auto_t *files = find_files(&virtual->ip), *with_own = find_files(&n->address[0]);
        ip_format(&virtual->ip, old);
        ip_format(&n->address[0], own);
        SET_FOREACH (files, file) {
                printf("\n%s still assigns %s at each boot. Do not restart the network, but ", file, old);
                if (json_object_size(with_own) > 0)
                        printf("remove that address from the file.\n");
                else
                        printf("run on %s:\n\n    sed -i 's/\\b%s\\b/%s/' '%s'\n", n->name, old, own, file);
        }
        if (json_object_size(files) + json_object_size(with_own) == 0 && added.address[0])
                printf("\nIn the network configuration of %s, replace %s with %s before the next boot.\n",
                       n->name, old, own);
}
