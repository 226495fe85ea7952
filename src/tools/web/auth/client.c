/* Identifies the client of a request in haven-web. The X-Forwarded-* headers are believed only if the peer is
 * a configured proxy. */
#include "tools/web/auth/client.h"

#include "base/parse.h"
#include "base/text.h"

#include <string.h>

bool web_network_list_add(struct network_list *list, const char *text)
{
        if (list->count == ARRAY_SIZE(list->ip) ||
            ip_parse_prefix(text, &list->ip[list->count], &list->bits[list->count]) != 0)
                return false;
        list->count++;
        return true;
}

static bool network_list_contains(const struct network_list *list, const struct ip *ip)
{
        for (size_t i = 0; i < list->count; i++)
                if (list->ip[i].family == ip->family && ip_same_network(&list->ip[i], ip, list->bits[i]))
                        return true;
        return false;
}

/* The values of the forwarding headers. A header can occur several times, and a proxy appends its values to
 * those that it has received. */
struct forwarding_headers {
        bool any_forwarded;
        const char *host, *protocol; /* the last element of X-Forwarded-Host and of X-Forwarded-Proto */
        const struct network_list *proxies;
        /* the last address in X-Forwarded-For that is not a configured proxy; its family is 0 if it is
         * unknown */
        struct ip client;
        bool has_forwarded_for;
};

static const char *last_comma_list_element(const char *list)
{
        const char *comma = strrchr(list, ',');

        return comma ? comma + 1 + strspn(comma + 1, " \t") : list;
}

/* Parses an address from X-Forwarded-For. Accepts a port, and the IPv4-mapped form that a proxy with an IPv6
 * socket sends. Returns an address with family 0 if the text is invalid. */
static struct ip parse_address(const char *element, size_t n)
{
        char text[IP_TEXT_SIZE + 16];
        struct ip ip = {0};
        uint16_t port;

        if (n >= sizeof(text))
                return ip;
        text_format(text, sizeof(text), "%.*s", (int)n, element);
        bool mapped = strncasecmp(text, "::ffff:", 7) == 0 && strchr(text, '.');
        return ip_parse_endpoint(mapped ? text + 7 : text, &ip, &port) == 0 ? ip : (struct ip){0};
}

/* Finds the client's address in an X-Forwarded-For header. Each proxy appends the address from which it
 * received the request, so only the entries added by configured proxies are reliable; the client can forge
 * earlier ones. The client is therefore taken to be the last address in the list that is not a configured
 * proxy. */
static void read_forwarded_for(struct forwarding_headers *h, const char *list)
{
        for (size_t n; list += strspn(list, ", \t"), (n = strcspn(list, ", \t")) > 0; list += n) {
                struct ip ip = parse_address(list, n);
                if (!h->has_forwarded_for || !network_list_contains(h->proxies, &ip))
                        h->client = ip;
                h->has_forwarded_for = true;
        }
}

static enum MHD_Result parse_forwarding_header(void *user, enum MHD_ValueKind kind, const char *name,
                                               const char *value)
{
        struct forwarding_headers *h = user;

        h->any_forwarded |= strncasecmp(name, "X-Forwarded-", 12) == 0 ||
                            TEXT_IS_ONE_OF_NOCASE(name, "Forwarded", "X-Real-IP", "Via");
        if (!value)
                return MHD_YES;
        if (strcasecmp(name, "X-Forwarded-For") == 0)
                read_forwarded_for(h, value);
        else if (strcasecmp(name, "X-Forwarded-Host") == 0)
                h->host = last_comma_list_element(value);
        else if (strcasecmp(name, "X-Forwarded-Proto") == 0)
                h->protocol = last_comma_list_element(value);
        return MHD_YES;
}

static bool read_socket_addresses(struct MHD_Connection *c, struct ip *ret_own, struct ip *ret_peer)
{
        const union MHD_ConnectionInfo *info = MHD_get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD);
        struct sockaddr_storage here = {0}, there = {0};
        socklen_t size = sizeof(here), other = sizeof(there);

        if (!info || getsockname(info->connect_fd, (struct sockaddr *)&here, &size) == -1 ||
            getpeername(info->connect_fd, (struct sockaddr *)&there, &other) == -1)
                return false;
        ip_from_sockaddr((struct sockaddr *)&here, ret_own);
        ip_from_sockaddr((struct sockaddr *)&there, ret_peer);
        return true;
}

static bool uses_tls(struct MHD_Connection *c)
{
        const union MHD_ConnectionInfo *info = MHD_get_connection_info(c, MHD_CONNECTION_INFO_GNUTLS_SESSION);

        return info && info->tls_session;
}

struct web_client web_identify_client(const struct web_trust_rules *rules, struct MHD_Connection *c)
{
        struct web_client client = {.address = "unknown",
                                    .secure = uses_tls(c),
                                    .host = MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Host")};
        struct forwarding_headers h = {.proxies = &rules->proxies};
        struct ip own = {0}, peer = {0};

        if (!read_socket_addresses(c, &own, &peer))
                return client;
        MHD_get_connection_values(c, MHD_HEADER_KIND, parse_forwarding_header, &h);
        if (!network_list_contains(&rules->proxies, &peer)) {
                bool local = !h.any_forwarded && (ip_equal(&own, &peer) || ip_is_loopback(&peer));
                ip_format(&peer, client.address);
                client.forwarded = h.any_forwarded;
                client.trusted =
                        (local && rules->trust_local) || network_list_contains(&rules->trusted, &peer);
                return client;
        }
        ip_format(h.client.family ? &h.client : &peer, client.address);
        client.forwarded = true;
        client.trusted = network_list_contains(&rules->trusted, &h.client);
        if (h.protocol)
                client.secure = strcasecmp(h.protocol, "https") == 0;
        if (h.host)
                client.host = h.host;
        return client;
}
