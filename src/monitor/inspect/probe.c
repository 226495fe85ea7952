/* Tests with raw packets what the firewalls of the other nodes admit.
 *
 * A port is probed with a SYN packet. The answer, SYN or RST, shows that the firewall admits the port whether
 * or not the service runs. No connection results, so a service neither logs nor counts the probe. A closed
 * firewall can be intended, so a port is reported only if one node admits it and another does not. */
#include "monitor/inspect/inspect.h"

#include "base/cleanup.h"
#include "base/instant.h"
#include "base/net/vrf.h"
#include "base/text.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/rtnetlink.h>
#include <netinet/icmp6.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sodium.h>
#include <stdlib.h>
#include <unistd.h>

#define PORTS_MAX   64
#define ATTEMPTS    2
#define ANSWER_WAIT span_ms(400)
/* <netinet/ip_icmp.h> would define another struct ip. */
#define ICMP_ECHO      8
#define ICMP_ECHOREPLY 0

static uint16_t checksum(const void *bytes, size_t n)
{
        const uint8_t *b = bytes;
        uint32_t sum = 0;

        for (size_t i = 0; i + 1 < n; i += 2)
                /* NOLINTNEXTLINE(clang-analyzer-core.UndefinedBinaryOperatorResult): it misreads bit fields. */
                sum += (uint32_t)b[i] << 8 | b[i + 1];
        while (sum >> 16)
                sum = (sum & 0xffff) + (sum >> 16);
        return htons((uint16_t)~sum);
}

/* Returns a raw socket that exchanges packets only with `to`, or -1. */
static int open_raw_socket(const struct ip *to, int protocol)
{
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(to, 0, &address);
        auto_close int fd = socket(to->family, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, protocol);

        if (fd != -1 && (vrf_bind(fd, vrf_for_destination(to, NULL)) == -1 ||
                         connect(fd, (struct sockaddr *)&address, size) == -1))
                return -1;
        return take_fd(&fd);
}

/* Receives the first `size` bytes after the IP header. Returns false when the deadline has passed. */
static bool receive(int fd, sa_family_t family, instant deadline, void *header, size_t size)
{
        uint8_t packet[128];

        for (;;) {
                ssize_t n = recv(fd, packet, sizeof(packet), 0);
                size_t start = n > 0 && family == AF_INET ? (size_t)(packet[0] & 15) * 4 : 0;
                if (n > 0 && (size_t)n >= start + size) {
                        memcpy(header, packet + start, size);
                        return true;
                }
                int64_t left_us = span_between(instant_now(), deadline).us;
                if (left_us <= 0 || poll(&(struct pollfd){fd, POLLIN, 0}, 1, (int)(left_us / 1000) + 1) <= 0)
                        return false;
        }
}

/* --- Ports --- */

/* Reserves a source port at the raw socket's address, and lets only the answers to that port in. Returns the
 * socket that holds the port, or -1. */
static int reserve_port(int raw, struct ip *ret_source, uint16_t *ret_port)
{
        struct sockaddr_storage address = {0};
        socklen_t size = sizeof(address);

        if (getsockname(raw, (struct sockaddr *)&address, &size) == -1)
                return -1;
        (void)ip_from_sockaddr((struct sockaddr *)&address, ret_source);
        size = ip_to_sockaddr(ret_source, 0, &address);
        auto_close int fd = socket(ret_source->family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        bool ok = fd != -1 && vrf_bind(fd, vrf_for_local_address(ret_source)) == 0 &&
                  bind(fd, (struct sockaddr *)&address, size) == 0 &&
                  getsockname(fd, (struct sockaddr *)&address, &size) == 0;
        *ret_port = ip_from_sockaddr((struct sockaddr *)&address, ret_source);
        struct sock_filter code[] = {
                BPF_STMT(ret_source->family == AF_INET ? BPF_LDX | BPF_B | BPF_MSH : BPF_LDX | BPF_IMM, 0),
                BPF_STMT(BPF_LD | BPF_H | BPF_IND, 2),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, *ret_port, 0, 1),
                BPF_STMT(BPF_RET | BPF_K, 128),
                BPF_STMT(BPF_RET | BPF_K, 0),
        };
        struct sock_fprog filter = {ARRAY_SIZE(code), code};
        int offset = offsetof(struct tcphdr, check);
        ok = ok && setsockopt(raw, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) == 0 &&
             (ret_source->family == AF_INET ||
              setsockopt(raw, IPPROTO_IPV6, IPV6_CHECKSUM, &offset, sizeof(offset)) == 0);
        return ok ? take_fd(&fd) : -1;
}

static void send_syn(int raw, const struct ip *from, uint16_t from_port, const struct ip *to, uint16_t port)
{
        struct {
                uint8_t from[4], to[4], zero, protocol;
                uint16_t length;
                struct tcphdr tcp;
        } p = {.protocol = IPPROTO_TCP, .length = htons(sizeof(p.tcp))};

        p.tcp.source = htons(from_port);
        p.tcp.dest = htons(port);
        p.tcp.seq = randombytes_random();
        p.tcp.doff = sizeof(p.tcp) / 4;
        p.tcp.syn = 1;
        p.tcp.window = htons(1024);
        memcpy(p.from, from->bytes, sizeof(p.from));
        memcpy(p.to, to->bytes, sizeof(p.to));
        if (to->family == AF_INET) /* For IPv6, the kernel computes it. */
                p.tcp.check = checksum(&p, sizeof(p));
        (void)send(raw, &p.tcp, sizeof(p.tcp), 0);
}

/* `ports` is {PORT: false}. Sets the ports that answer to true; a reset counts unless `must_listen` is set.
 * Returns false, with errno set, if they cannot be probed. */
static bool probe_ports(const struct ip *to, json_t *ports, bool must_listen)
{
        auto_close int raw = open_raw_socket(to, IPPROTO_TCP);
        struct ip from = {0};
        uint16_t from_port = 0;
        auto_close int holder = raw == -1 ? -1 : reserve_port(raw, &from, &from_port);
        size_t open = json_object_size(ports);
        const char *port;
        json_t *admitted;

        for (int attempt = 0; holder != -1 && open > 0 && attempt < ATTEMPTS; attempt++) {
                json_object_foreach(ports, port, admitted)
                {
                        if (json_is_false(admitted))
                                send_syn(raw, &from, from_port, to, (uint16_t)strtoul(port, NULL, 10));
                }
                instant deadline = instant_add(instant_now(), ANSWER_WAIT);
                for (struct tcphdr tcp; open > 0 && receive(raw, to->family, deadline, &tcp, sizeof(tcp));) {
                        char key[8];
                        text_format(key, sizeof(key), "%u", ntohs(tcp.source));
                        if (ntohs(tcp.dest) != from_port || !json_is_false(json_object_get(ports, key)))
                                continue;
                        json_object_set_new(ports, key, tcp.syn || !must_listen ? json_true() : json_null());
                        open--;
                }
        }
        return holder != -1;
}

/* Returns 1 if the port answers, 0 if it does not, and -1 if it cannot be probed. */
static int probe_port(const struct ip *to, uint16_t port, bool must_listen)
{
        char key[8];

        text_format(key, sizeof(key), "%u", port);
        json_auto_t *ports = json_pack("{s:b}", key, false);
        return probe_ports(to, ports, must_listen) ? json_get_bool(ports, key) : -1;
}

bool inspect_is_listening(const struct ip *ip, uint16_t port)
{
        return probe_port(ip, port, true) == 1;
}

/* The kernel chooses the destination as the source if it is local. No packet is sent. */
bool inspect_is_own_address(const struct ip *ip)
{
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(ip, 9, &address);
        auto_close int fd = socket(ip->family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        struct ip source = {0};

        if (fd == -1)
                return false;
        if (connect(fd, (struct sockaddr *)&address, size) == 0 &&
            getsockname(fd, (struct sockaddr *)&address, &size) == 0)
                (void)ip_from_sockaddr((struct sockaddr *)&address, &source);
        return ip_equal(&source, ip);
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
                inspect_report(in, "admin-port-filtered", NULL, object,
                               "TCP port %u of %s does not answer %s, so 'haven apply' would fail there",
                               port, node, in->self);
}

/* Adds {PORT: group} for the TCP ports on which the group can be reached from other machines. */
static void collect_group_ports(const struct inspection *in, const json_t *group, json_t *found)
{
        json_t *programs = json_object_get(inspect_owner_view(in, group), "ports"), *ports, *port;
        const char *object, *name;
        char key[16];
        struct ip ip;

        json_object_foreach(programs, object, ports)
        {
                json_object_foreach(ports, name, port)
                {
                        text_format(key, sizeof(key), "%u", (uint16_t)json_get_integer(port, "port"));
                        if (json_has_string(port, "protocol", "TCP") && json_object_size(found) < PORTS_MAX &&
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
        json_t *wanted = json_object(), *admitted = json_object(), *group;
        const char *port;
        char object[32];
        struct ip ip;

        for (size_t i = 0; i < json_array_size(groups); i++)
                if (inspect_list_contains(json_object_get(json_array_get(groups, i), "nodes"), node))
                        collect_group_ports(in, json_array_get(groups, i), wanted);
        json_object_foreach(wanted, port, group)
        {
                json_object_set_new(admitted, port, json_false());
        }
        if (json_object_size(wanted) > 0 && ip_parse(json_get_string(peer, "address"), &ip) == 0) {
                if (probe_ports(&ip, admitted, false))
                        json_object_set(results, node, admitted);
                else if (errno != ENETUNREACH && errno != EHOSTUNREACH) /* That is reported as a link. */
                        inspect_report_skipped(in, "ports", "the ports of %s cannot be probed: %s", node,
                                               strerror(errno));
        }
        json_object_foreach(wanted, port, group)
        {
                text_format(object, sizeof(object), "port %s", port);
                if (json_get_bool(admitted, port) && json_is_false(json_object_get(seen_by_peer, port)))
                        inspect_report(in, "port-filtered", &(struct program){.group = group}, object,
                                       "the firewall of %s blocks TCP port %s, but that of %s admits it",
                                       in->self, port, node);
        }
        json_decref(wanted);
        json_decref(admitted);
}

void inspect_open_ports(struct inspection *in)
{
        json_t *results = json_object(), *peer;
        const char *node;

        json_object_foreach(in->peers, node, peer)
        {
                compare_firewalls(in, node, peer, results);
                check_admin_port(in, node, peer);
        }
        json_object_set_new(in->description, "admitted", results);
}

/* --- Ping --- */

static bool answers_ping(const struct ip *to)
{
        bool is_ipv4 = to->family == AF_INET, answered = false;
        auto_close int fd = open_raw_socket(to, is_ipv4 ? IPPROTO_ICMP : IPPROTO_ICMPV6);
        /* An echo message has the same layout in both protocols. */
        struct icmp6_hdr echo = {.icmp6_type = is_ipv4 ? ICMP_ECHO : ICMP6_ECHO_REQUEST}, reply;
        instant deadline = instant_add(instant_now(), ANSWER_WAIT);

        if (fd == -1)
                return false;
        echo.icmp6_id = (uint16_t)randombytes_random();
        echo.icmp6_cksum = checksum(&echo, sizeof(echo));
        if (send(fd, &echo, sizeof(echo), 0) > 0)
                while (!answered && receive(fd, to->family, deadline, &reply, sizeof(reply)))
                        answered = reply.icmp6_type == (is_ipv4 ? ICMP_ECHOREPLY : ICMP6_ECHO_REPLY) &&
                                   reply.icmp6_id == echo.icmp6_id;
        return answered;
}

struct neighbor_search {
        const char *ip;
        char mac[MAC_TEXT_SIZE];
};

static int on_neighbor(const struct nlmsghdr *m, void *user)
{
        struct neighbor_search *search = user;
        char ip[IP_TEXT_SIZE], mac[MAC_TEXT_SIZE];

        if (inspect_read_neighbor(m, ip, mac) && strcmp(ip, search->ip) == 0)
                text_copy(search->mac, sizeof(search->mac), mac);
        return MNL_CB_OK;
}

json_t *inspect_ping_offline_nodes(const struct inspection *in)
{
        json_t *offline = json_object_get(in->request, "offline"), *answering = json_object(), *address;
        const char *node;
        struct ip ip;

        json_object_foreach(offline, node, address)
        {
                struct neighbor_search search = {.ip = json_string_value(address)};
                if (ip_parse(search.ip, &ip) != 0 || !answers_ping(&ip))
                        continue;
                (void)inspect_netlink_dump(NETLINK_ROUTE, RTM_GETNEIGH, &(struct ndmsg){0},
                                           sizeof(struct ndmsg), on_neighbor, &search);
                json_object_set_new(answering, node, json_string(search.mac));
        }
        return answering;
}
