/* Tests what the other nodes admit, at their own addresses and at the virtual IPs. A closed firewall can be
 * intended, so a port of a node is reported only if one node admits it and another does not. */
#include "monitor/inspect/inspect.h"

#include "base/instant.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <stdlib.h>

#define ATTEMPTS         2
#define ATTEMPTS_IF_LOST 12 /* for a port of a virtual IP that has answered before */
/* A port that has answered is not asked again this soon, so that no rate limit of a firewall is reached. */
#define ANSWER_REUSE span_s(15)
#define HOSTS_MAX    12 /* The size of the sample of neighbors that a node contributes. */

/* Returns 1 if the port answers, 0 if it does not, and -1 if it cannot be probed. */
static int probe_port(const struct ip *to, uint16_t port, bool must_listen)
{
        char key[8];

        text_format(key, sizeof(key), "%u", port);
        json_auto_t *ports = json_pack("{s:b}", key, false);
        return probe_ports(to, ports, must_listen, ATTEMPTS) ? json_get_bool(ports, key) : -1;
}

bool inspect_is_listening(const struct ip *ip, uint16_t port)
{
        return probe_port(ip, port, true) == 1;
}

/* A stateful firewall lets the heartbeats pass without a rule, but not the connections of `haven apply`. */
static void check_admin_port(struct inspection *in, const char *node, const json_t *peer)
{
        const json_t *links = json_object_get(peer, "links");
        uint16_t port = (uint16_t)json_get_integer(in->request, "admin_port");
        bool is_blocked = false;
        char object[64];
        struct ip ip;

        for (size_t i = 0; port && i < json_array_size(links); i++) {
                int result = ip_parse(json_string_value(json_array_get(links, i)), &ip) == 0
                                     ? probe_port(&ip, port, false)
                                     : -1;
                if (result == 1)
                        return;
                is_blocked |= result == 0;
        }
        text_format(object, sizeof(object), "port %u of %s", port, node);
        if (is_blocked)
                inspect_report(in, "admin-port-filtered", nullptr, object,
                               "TCP port %u of %s does not answer %s, so 'haven apply' would fail there",
                               port, node, in->self);
}

/* Probes ports of another node like probe_ports(). While a virtual IP of this node is lost, the answers decide
 * whether the group moves, and none is reused. */
static bool probe_node(struct inspection *in, const char *node, const char *address, json_t *ports,
                       bool must_listen)
{
        const json_t *before = json_object_get(in->request, "answers");
        int64_t now = instant_now().us,
                oldest = json_object_size(in->traffic) > 0 ? now : now - ANSWER_REUSE.us;
        int attempts = ATTEMPTS;
        const char *port;
        json_t *answer;
        struct ip ip;

        json_object_foreach (ports, port, answer) {
                json_int_t at = json_get_integer(before, PATH_FORMAT("%s %s %s", node, address, port));
                attempts = at && must_listen ? ATTEMPTS_IF_LOST : attempts;
                json_object_set_new(ports, port, json_boolean(at && at > oldest));
        }
        if (ip_parse(address, &ip) != 0 || !probe_ports(&ip, ports, must_listen, attempts))
                return false;
        json_object_foreach (ports, port, answer) {
                const char *key = PATH_FORMAT("%s %s %s", node, address, port);
                json_int_t at = json_get_integer(before, key);
                if (json_is_true(answer))
                        json_object_set_new(in->answers, key, json_integer(at && at > oldest ? at : now));
        }
        return true;
}

/* Adds {PORT: group} for the TCP ports on which the group can be reached from other machines. */
static void collect_group_ports(const struct inspection *in, const json_t *group, json_t *found)
{
        json_t *programs = json_object_get(inspect_owner_view(in, group), "ports"), *ports, *port;
        const char *object, *name;
        char key[16];
        struct ip ip;

        json_object_foreach (programs, object, ports) {
                json_object_foreach (ports, name, port) {
                        text_format(key, sizeof(key), "%u", (uint16_t)json_get_integer(port, "port"));
                        if (json_has_string(port, "protocol", "TCP") &&
                            ip_parse(json_get_string(port, "address"), &ip) == 0 && !ip_is_loopback(&ip))
                                json_object_set(found, key, (json_t *)group);
                }
        }
}

static void compare_firewalls(struct inspection *in, const char *node, const json_t *peer, json_t *results)
{
        const json_t *groups = json_object_get(in->request, "groups");
        const json_t *seen_by_peer =
                json_object_get(json_object_get(json_object_get(peer, "description"), "admitted"), in->self);
        json_auto_t *wanted = json_object(), *admitted = json_object();
        json_t *group;
        const char *port;
        char object[32];

        for (size_t i = 0; i < json_array_size(groups); i++)
                if (inspect_list_contains(json_object_get(json_array_get(groups, i), "nodes"), node))
                        collect_group_ports(in, json_array_get(groups, i), wanted);
        json_object_foreach (wanted, port, group) {
                json_object_set_new(admitted, port, json_false());
        }
        if (json_object_size(wanted) > 0 && json_object_get(peer, "address")) {
                if (probe_node(in, node, json_get_string(peer, "address"), admitted, false))
                        json_object_set(results, node, admitted);
                else if (errno != ENETUNREACH && errno != EHOSTUNREACH &&
                         errno != EPERM) /* a link, or intended */
                        inspect_report_skipped(in, "ports", "the ports of %s cannot be probed: %s", node,
                                               strerror(errno));
        }
        json_object_foreach (wanted, port, group) {
                text_format(object, sizeof(object), "port %s", port);
                if (json_get_bool(admitted, port) && json_is_false(json_object_get(seen_by_peer, port)))
                        inspect_report(in, "port-filtered", &(struct program){.group = group}, object,
                                       "the firewall of %s blocks TCP port %s, but that of %s admits it",
                                       in->self, port, node);
        }
}

/* --- Ping --- */

json_t *inspect_ping_offline_nodes(const struct inspection *in)
{
        json_t *offline = json_object_get(in->request, "offline"), *answering = json_object(), *address;
        const char *node;
        struct ip ip;

        json_object_foreach (offline, node, address) {
                if (ip_parse(json_string_value(address), &ip) != 0 || !probe_ping(&ip))
                        continue;
                json_auto_t *neighbors = inspect_read_neighbors();
                json_object_set_new(answering, node,
                                    json_string(json_get_string(neighbors, json_string_value(address))));
        }
        return answering;
}

/* --- The virtual IPs. daemon/core/problems/clients.c draws the conclusions. --- */

static const json_t *find_peer_view(const json_t *peer, const char *network)
{
        return json_object_get(json_object_get(json_object_get(peer, "description"), "clients"), network);
}

/* Includes the ports of the checks in the comparison of the firewalls, unless they are only local. */
static void describe_served_ports(struct inspection *in, const json_t *group, const char *address,
                                  json_t *ports)
{
        json_t *served = json_object(), *answer;
        const char *port;

        json_object_foreach (ports, port, answer) {
                if (json_is_true(answer))
                        json_object_set_new(served, port,
                                            json_pack("{s:s, s:s, s:i}", "protocol", "TCP", "address",
                                                      address, "port", (int)strtol(port, nullptr, 10)));
        }
        json_object_set_new(inspect_group_member(in, group, "ports"), address, served);
}

/* Returns {PORT: answer}. The owner tests the group's ports, and a standby those that answer the owner. */
static json_t *probe_virtual_ip(struct inspection *in, const json_t *group, const char *network,
                                const struct ip *ip)
{
        const char *owner = json_get_string(group, "owner"), *port;
        const json_t *view = find_peer_view(json_object_get(in->peers, owner), network);
        bool is_owner = strcmp(owner, in->self) == 0;
        json_auto_t *offered = json_has_string(view, "owner", owner)
                                       ? json_incref(json_object_get(view, "ports"))
                                       : json_object();
        json_t *ports = json_object(), *value;
        char text[IP_TEXT_SIZE];

        if (is_owner) {
                json_object_update(offered, json_object_get(group, "ports"));
                collect_group_ports(in, group, offered);
        }
        json_object_foreach (offered, port, value) {
                if (is_owner || json_is_true(value))
                        json_object_set_new(ports, port, json_false());
        }
        /* A standby has the address while it keeps connections, or as a real server. */
        if (json_object_size(ports) > 0 &&
            (is_owner != probe_is_own_address(ip) ||
             !(is_owner ? probe_ports(ip, ports, true, ATTEMPTS)
                        : probe_node(in, owner, ip_format(ip, text), ports, true))))
                json_object_clear(ports);
        if (is_owner)
                describe_served_ports(in, group, ip_format(ip, text), ports);
        return ports;
}

/* Returns {IP: whether it has answered} of the hosts that any node knows in the network. One answer suffices. */
static json_t *ping_hosts(const struct inspection *in, const char *network)
{
        json_auto_t *neighbors = inspect_read_neighbors();
        bool answered = false;
        const char *name;
        json_t *hosts = json_object(), *value;
        struct ip ip;

        json_object_foreach (neighbors, name, value) {
                if (inspect_is_in_network(name, network) && json_object_size(hosts) < HOSTS_MAX)
                        json_object_set_new(hosts, name, json_false());
        }
        json_object_foreach (in->peers, name, value) {
                json_object_update(hosts, json_object_get(find_peer_view(value, network), "hosts"));
        }
        json_object_foreach (hosts, name, value) {
                bool answers = !answered && ip_parse(name, &ip) == 0 && !probe_is_own_address(&ip) &&
                               probe_ping(&ip);
                json_object_set_new(hosts, name, json_boolean(answers));
                answered |= answers;
        }
        return hosts;
}

static void inspect_virtual_ips(struct inspection *in, const json_t *group, json_t *clients)
{
        const char *network;
        json_t *state;
        struct ip ip;
        uint8_t bits;

        json_object_set(clients, json_get_string(group, "name"), json_object_get(group, "servers"));
        json_object_foreach (json_object_get(group, "networks"), network, state) {
                const json_t *of_owner =
                        find_peer_view(json_object_get(in->peers, json_get_string(group, "owner")), network);
                bool is_silent = json_get_bool(state, "is_silent");
                if (ip_parse_prefix(network, &ip, &bits) != 0)
                        continue;
                if (json_get_bool(state, "is_lost"))
                        json_object_set_new(
                                in->traffic, network,
                                probe_observe_clients(&ip, json_object_get(in->request, "addresses")));
                json_object_set_new(clients, network,
                                    json_pack("{s:s, s:b, s:o*, s:o*}", "owner",
                                              json_get_string(group, "owner"), "is_recheck",
                                              json_get_bool(of_owner, "is_lost"), "ports",
                                              is_silent ? nullptr : probe_virtual_ip(in, group, network, &ip),
                                              "hosts", is_silent ? ping_hosts(in, network) : nullptr));
        }
}

void inspect_open_ports(struct inspection *in)
{
        const json_t *groups = json_object_get(in->request, "groups");
        json_t *results = json_object(), *clients = json_object(), *peer;
        const char *node;

        for (size_t i = 0; i < json_array_size(groups); i++)
                inspect_virtual_ips(in, json_array_get(groups, i), clients);
        json_object_foreach (in->peers, node, peer) {
                compare_firewalls(in, node, peer, results);
                check_admin_port(in, node, peer);
        }
        json_object_set_new(in->description, "admitted", results);
        json_object_set_new(in->description, "clients", clients);
}
