/* Determines the addresses of the nodes and the witness, and the virtual IP. One address must be new: either the virtual
 * IP, or this server's own. */
#include "tools/cli/setup/proposal.h"

#include "base/cleanup.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "tools/cli/setup/network.h"
#include "tools/cli/tools.h"

#include <netdb.h>

/* Stores the address of a host, and prefers IPv4. Debian resolves a machine's own name to a loopback address. */
static bool resolve(const char *host, char text[static IP_TEXT_SIZE])
{
        struct addrinfo *all;
        struct ip best = {0}, ip;

        if (ip_parse(host, &ip) != 0 && !host[strspn(host, "0123456789.")])
                return false;
        if (getaddrinfo(host, nullptr, &(struct addrinfo){.ai_socktype = SOCK_DGRAM}, &all) != 0)
                return false;
        for (const struct addrinfo *each = all; each && best.family != AF_INET; each = each->ai_next) {
                (void)ip_from_sockaddr(each->ai_addr, &ip);
                if (!ip_is_loopback(&ip) && !ip_is_link_local(&ip) && (!best.family || ip.family == AF_INET))
                        best = ip;
        }
        freeaddrinfo(all);
        return best.family && ip_format(&best, text);
}

static bool obtain_address(const struct proposal *p, enum cli_option option, const char *question,
                           char text[static IP_TEXT_SIZE])
{
        const char *answer = proposal_ask(p, option, question), *name = arguments_option_name(option);
        char host[256];

        if (!answer) {
                if (p->args->given[OPTION_PROPOSAL])
                        return true;
                cli_fail("--%s is missing: %s", name, question);
                return false;
        }
        text_format(host, sizeof(host), "%.*s", (int)strcspn(answer, "/"), answer);
        if (resolve(host, text))
                return true;
        cli_fail("--%s: '%s' is neither an address nor a known host name; nothing was changed", name, answer);
        return false;
}

/* Returns this machine's addresses in the network of the second server. While that is unknown, the gateway stands for it. */
static json_t *find_shared_network(struct proposal *p)
{
        struct proposed_network *n = &p->network;
        json_auto_t *routes = network_query(TOOL_ARGV("ip", "-json", "route", "show", "default"));
        const json_t *route = json_array_get(routes, 0);

        json_copy_string(route, "gateway", n->gateway, sizeof(n->gateway));
        json_t *local = network_list_addresses(n->peer[0] ? n->peer : n->gateway);
        json_copy_string(json_array_get(local, 0), "device", n->device, sizeof(n->device));
        n->prefix = (int)json_get_integer(json_array_get(local, 0), "prefixlen");
        if (route && n->device[0] && !json_has_string(route, "dev", n->device))
                proposal_note(
                        p->doubts,
                        "The virtual IP is on %s. Clients that come through %s will not follow a failover; see networks.md.",
                        n->device, json_get_string(route, "dev"));
        return local;
}

static const json_t *find_entry(const json_t *local, const char *address, bool is_equal)
{
        json_t *entry;
        size_t i;

        json_array_foreach (local, i, entry) {
                if (json_has_string(entry, "local", address) == is_equal)
                        return entry;
        }
        return nullptr;
}

static bool is_in_network(const struct proposed_network *n, const char *address)
{
        struct ip a, b;

        return !address[0] || (ip_parse(address, &a) == 0 && ip_parse(n->present, &b) == 0 &&
                               ip_same_network(&a, &b, (uint8_t)n->prefix));
}

/* The present address becomes the virtual IP if it can, so that the clients need no change. */
static bool choose_virtual_ip(struct proposal *p, const json_t *local)
{
        struct proposed_network *n = &p->network;
        const json_t *first = find_entry(local, n->own, false);
        size_t choices = json_array_size(local) - (find_entry(local, n->own, true) ? 1 : 0);

        if (choices == 1 && !json_get_bool(first, "dynamic") && !p->args->given[OPTION_ADDRESS])
                return json_copy_string(first, "local", n->virtual, sizeof(n->virtual));
        return obtain_address(p, OPTION_ADDRESS,
                              choices > 1 ? "The address that clients use, or an unused one for them"
                                          : "An unused address in this network, which the clients will use",
                              n->virtual);
}

static bool choose_own_address(struct proposal *p, const json_t *local)
{
        struct proposed_network *n = &p->network;
        const json_t *other = find_entry(local, n->virtual, false);

        if (n->own[0] || json_copy_string(other, "local", n->own, sizeof(n->own)))
                return true;
        return obtain_address(
                p, OPTION_OWN_ADDRESS,
                PATH_FORMAT(
                        "%s will move with the application. An unused address in its network for %s itself",
                        n->virtual, p->self),
                n->own);
}

static bool choose_local_addresses(struct proposal *p, const json_t *local)
{
        struct proposed_network *n = &p->network;

        if ((p->args->given[OPTION_OWN_ADDRESS] && !obtain_address(p, OPTION_OWN_ADDRESS, "", n->own)) ||
            !choose_virtual_ip(p, local) || !choose_own_address(p, local))
                return false;
        const json_t *virtual = find_entry(local, n->virtual, true), *own = find_entry(local, n->own, true);
        json_copy_string(virtual ? virtual : json_array_get(local, 0), "local", n->present,
                         sizeof(n->present));
        if (!is_in_network(n, n->virtual) || !is_in_network(n, n->own)) {
                cli_fail("%s is not in the network of %s/%d; choose an unused address in that network",
                         is_in_network(n, n->own) ? n->virtual : n->own, n->present, n->prefix);
                return false;
        }
        if (json_get_bool(virtual, "dynamic")) {
                cli_fail(
                        "%s is assigned automatically, so it cannot move; give an unused address with --address",
                        n->virtual);
                return false;
        }
        if (json_get_bool(own, "dynamic"))
                proposal_note(
                        p->doubts,
                        "%s is assigned automatically. Reserve it for %s, because a node's address must not change.",
                        n->own, p->self);
        if (!virtual && n->virtual[0])
                proposal_note(
                        p->doubts,
                        "Only clients that use %s follow a failover. Change the names in DNS that lead to %s.",
                        n->virtual, n->present);
        return true;
}

/* A server often has an address of each IP version. */
static void note_other_addresses(struct proposal *p)
{
        const struct proposed_network *n = &p->network;
        json_auto_t *devices = network_query(TOOL_ARGV("ip", "-json", "address", "show", "dev", n->device,
                                                       "scope", "global", "permanent"));
        json_t *entry;
        size_t i;

        json_array_foreach (json_object_get(json_array_get(devices, 0), "addr_info"), i, entry) {
                const char *address = json_get_string(entry, "local");
                if (address[0] &&
                    !TEXT_IS_ONE_OF(address, (char *)n->virtual, (char *)n->own, (char *)n->present))
                        proposal_note(p->doubts,
                                      "%s stays on %s. If clients use it, it needs an 'address' section too.",
                                      address, p->self);
        }
}

bool proposal_find_addresses(struct proposal *p)
{
        struct proposed_network *n = &p->network;

        if ((p->args->given[OPTION_NODE_ADDRESS] || p->args->count == 0 || !resolve(p->peer, n->peer)) &&
            !obtain_address(p, OPTION_NODE_ADDRESS, PATH_FORMAT("The address of %s", p->peer), n->peer))
                return false;
        json_auto_t *local = find_shared_network(p);
        if (!n->device[0]) {
                cli_fail(
                        "%s is in no network of this server, so an address cannot move between them; check --node-address, or see cloud.md and bgp.md",
                        n->peer[0] ? n->peer : p->peer);
                return false;
        }
        if (!choose_local_addresses(p, local))
                return false;
        note_other_addresses(p);
        if (p->has_witness || !n->gateway[0]) {
                p->has_witness = true;
                return obtain_address(p, OPTION_WITNESS_ADDRESS,
                                      "The address of a third machine, which will be the witness",
                                      n->witness);
        }
        proposal_note(
                p->losses,
                "Without --witness, both nodes serve while they reach the gateway but not each other, and the writes of one are then lost.");
        return true;
}
