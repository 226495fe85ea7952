/* Computes and verifies the listen addresses of the MariaDB server. MariaDB binds with IP_FREEBIND, so a
 * replica can listen on a virtual IP before the node has that address. */
#include "database/mysql_family/config/network.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"
#include "database/mysql_family/flavor.h"

#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

/* Returns true if an entry of bind_address includes `ip`. Names are resolved as the server resolves them,
 * because binding to an address twice would keep the server from starting. */
static bool bind_entry_covers_address(const char *entry, const struct ip *ip)
{
        const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
        const struct ip any = {.family = ip->family};
        struct addrinfo *found;
        struct ip bound;
        bool covers = false;

        if (strcmp(entry, "*") == 0)
                return true;
        if (getaddrinfo(entry, nullptr, &hints, &found) != 0)
                return false;
        for (const struct addrinfo *a = found; a != nullptr && !covers; a = a->ai_next) {
                ip_from_sockaddr(a->ai_addr, &bound);
                covers = ip_equal(&bound, ip) || ip_equal(&bound, &any);
        }
        freeaddrinfo(found);
        return covers;
}

static bool bind_list_covers_address(const char *list, const struct ip *ip)
{
        char entry[256];

        while (*(list += strspn(list, ", ")) != '\0') {
                size_t n = strcspn(list, ", ");

                text_format(entry, sizeof(entry), "%.*s", (int)n, list);
                if (bind_entry_covers_address(entry, ip))
                        return true;
                list += n;
        }
        return false;
}

/* Returns true if no socket listens on the address. The test is whether bind() succeeds: with SO_REUSEADDR,
 * only a listening socket makes it fail. */
static bool is_address_unbound(const struct ip *ip, uint16_t port)
{
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(ip, port, &address);
        int on = 1;
        auto_close int fd = socket(ip->family, SOCK_STREAM | SOCK_CLOEXEC, 0);

        return fd != -1 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
               setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof(on)) == 0 &&
               bind(fd, (struct sockaddr *)&address, size) == 0;
}

static void add_address_if_missing(const char *list, uint16_t port, const struct ip *ip,
                                   char lacking[static MARIA_BIND_ADDRESS_SIZE])
{
        char text[IP_TEXT_SIZE];
        size_t n = strlen(lacking);

        if ((list == nullptr ? is_address_unbound(ip, port) : !bind_list_covers_address(list, ip)) &&
            !text_list_contains(lacking, ip_format(ip, text)))
                text_format(lacking + n, MARIA_BIND_ADDRESS_SIZE - n, "%s%s", n > 0 ? "," : "", text);
}

/* Lists the required addresses (the node's own and the virtual IPs) that `list`, a value of bind_address,
 * does not cover. If `list` is NULL, the sockets that listen on `port` are examined instead. */
static bool find_missing_addresses(const struct data_settings *s, const char *list, uint16_t port,
                                   char lacking[static MARIA_BIND_ADDRESS_SIZE])
{
        struct ip own;

        lacking[0] = '\0';
        if (ip_parse(data_node_address(&s->node[s->self]), &own) == 0)
                add_address_if_missing(list, port, &own, lacking);
        for (size_t i = 0; i < s->virtual_ips.count; i++)
                add_address_if_missing(list, port, &s->virtual_ips.ip[i], lacking);
        return lacking[0] != '\0';
}

bool maria_find_unbound_addresses(const struct data_settings *s, uint16_t port,
                                  char lacking[static MARIA_BIND_ADDRESS_SIZE])
{
        return find_missing_addresses(s, nullptr, port, lacking);
}

static const char *configured_addresses(const struct maria_config *c)
{
        return c->skip_networking ? "" : c->bind_address[0] == '\0' ? "*" : c->bind_address;
}

bool maria_bind_needs_wildcard(const struct data_settings *s, const struct maria_config *c)
{
        char lacking[MARIA_BIND_ADDRESS_SIZE];

        return c->version < maria_flavor.bind_list_version &&
               find_missing_addresses(s, configured_addresses(c), 0, lacking);
}

bool maria_build_bind_address(const struct data_settings *s, const struct maria_config *c,
                              char bind[static MARIA_BIND_ADDRESS_SIZE])
{
        const char *configured = configured_addresses(c);
        char lacking[MARIA_BIND_ADDRESS_SIZE];

        if (!find_missing_addresses(s, configured, 0, lacking))
                return false;
        if (c->version < maria_flavor.bind_list_version)
                text_copy(bind, MARIA_BIND_ADDRESS_SIZE, "*");
        else
                text_format(bind, MARIA_BIND_ADDRESS_SIZE, "%s%s%s", configured,
                            configured[0] != '\0' ? "," : "", lacking);
        return true;
}

static bool is_in_hosts_file(const struct ip *ip)
{
        auto_fclose FILE *file = file_open_stream("/etc/hosts");
        char line[1024], word[64];
        struct ip listed;

        while (file != nullptr && fgets(line, sizeof(line), file) != nullptr)
                if (sscanf(line, "%63s", word) == 1 && ip_parse(word, &listed) == 0 && ip_equal(&listed, ip))
                        return true;
        return false;
}

const char *maria_find_address_needing_dns(const struct data_settings *s, const struct maria_config *c)
{
        struct ip ip;

        for (uint8_t i = 0; !c->skip_name_resolve && i < DATA_NODES_MAX; i++)
                if (i != s->self && s->node[i].name[0] != '\0' && ip_parse(s->node[i].address, &ip) == 0 &&
                    !is_in_hosts_file(&ip))
                        return s->node[i].address;
        return nullptr;
}
