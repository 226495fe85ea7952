/* Tests of other hosts with raw packets (probe.h). */
#include "net/probe/probe.h"

#include "base/cleanup.h"
#include "base/instant.h"
#include "base/net/vrf.h"
#include "base/text.h"

#include <errno.h>
#include <ifaddrs.h>
#include <linux/filter.h>
#include <netinet/icmp6.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sodium.h>
#include <stdlib.h>
#include <unistd.h>

#define ANSWER_WAIT         span_ms(400)
#define TRAFFIC_WAIT        span_s(5)
#define TRAFFIC_PACKETS_MAX 10000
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

        /* A local address is also the source, so that no rule for the addresses of the nodes applies. */
        if (fd != -1 && (vrf_bind(fd, vrf_for_destination(to, nullptr)) == -1 ||
                         (probe_is_own_address(to) && bind(fd, (struct sockaddr *)&address, size) == -1) ||
                         connect(fd, (struct sockaddr *)&address, size) == -1))
                return -1;
        return take_fd(&fd);
}

/* Receives the first `size` bytes after the IP header. Returns false when the deadline has passed. */
static bool receive(int fd, instant deadline, void *header, size_t size, struct ip *ret_from)
{
        struct sockaddr_storage from = {0};
        uint8_t packet[128];

        for (;;) {
                ssize_t n = recvfrom(fd, packet, sizeof(packet), 0, (struct sockaddr *)&from,
                                     &(socklen_t){sizeof(from)});
                size_t start = n > 0 && from.ss_family == AF_INET ? (size_t)(packet[0] & 15) * 4 : 0;
                if (n > 0 && (size_t)n >= start + size) {
                        memcpy(header, packet + start, size);
                        if (ret_from)
                                (void)ip_from_sockaddr((struct sockaddr *)&from, ret_from);
                        return true;
                }
                int64_t left_us = span_between(instant_now(), deadline).us;
                if (left_us <= 0 || poll(&(struct pollfd){fd, POLLIN, 0}, 1, (int)(left_us / 1000) + 1) <= 0)
                        return false;
        }
}

/* Lets only those TCP segments in for which `test` holds for the 16 bits at `offset` of the header. */
static bool attach_filter(int raw, sa_family_t family, uint32_t offset, uint16_t test, uint32_t value)
{
        struct sock_filter code[] = {
                BPF_STMT(family == AF_INET ? BPF_LDX | BPF_B | BPF_MSH : BPF_LDX | BPF_IMM, 0),
                BPF_STMT(BPF_LD | BPF_H | BPF_IND, offset),
                BPF_JUMP(BPF_JMP | test | BPF_K, value, 0, 1),
                BPF_STMT(BPF_RET | BPF_K, 128),
                BPF_STMT(BPF_RET | BPF_K, 0),
        };
        struct sock_fprog filter = {ARRAY_SIZE(code), code};

        return setsockopt(raw, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) == 0;
}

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
        int offset = offsetof(struct tcphdr, check);
        ok = ok &&
             attach_filter(raw, ret_source->family, offsetof(struct tcphdr, dest), BPF_JEQ, *ret_port) &&
             (ret_source->family == AF_INET ||
              setsockopt(raw, IPPROTO_IPV6, IPV6_CHECKSUM, &offset, sizeof(offset)) == 0);
        return ok ? take_fd(&fd) : -1;
}

/* Returns false if this node's own firewall refuses the packet. */
static bool send_syn(int raw, const struct ip *from, uint16_t from_port, const struct ip *to, uint16_t port)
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
        return send(raw, &p.tcp, sizeof(p.tcp), 0) != -1 || errno != EPERM;
}

bool probe_ports(const struct ip *to, json_t *ports, bool must_listen, int attempts)
{
        auto_close int raw = open_raw_socket(to, IPPROTO_TCP);
        struct ip from = {0};
        uint16_t from_port = 0;
        auto_close int holder = raw == -1 ? -1 : reserve_port(raw, &from, &from_port);
        size_t open = 1;
        const char *port;
        json_t *admitted;

        for (int attempt = 0; holder != -1 && open > 0 && attempt < attempts; attempt++) {
                open = 0;
                json_object_foreach (ports, port, admitted) {
                        open += json_is_false(admitted);
                        if (json_is_false(admitted) &&
                            !send_syn(raw, &from, from_port, to, (uint16_t)strtoul(port, nullptr, 10)))
                                return false;
                }
                instant deadline = instant_add(instant_now(), ANSWER_WAIT);
                for (struct tcphdr tcp; open > 0 && receive(raw, deadline, &tcp, sizeof(tcp), nullptr);) {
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

bool probe_is_own_address(const struct ip *ip)
{
        struct ifaddrs *list = nullptr;
        bool found = false;
        struct ip own;

        for (const struct ifaddrs *a = getifaddrs(&list) == 0 ? list : nullptr; a && !found;
             a = a->ifa_next) {
                if (!a->ifa_addr || a->ifa_addr->sa_family != ip->family)
                        continue;
                (void)ip_from_sockaddr(a->ifa_addr, &own);
                found = ip_equal(&own, ip);
        }
        freeifaddrs(list);
        return found;
}

bool probe_ping(const struct ip *to)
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
                while (!answered && receive(fd, deadline, &reply, sizeof(reply), nullptr))
                        answered = reply.icmp6_type == (is_ipv4 ? ICMP_ECHOREPLY : ICMP6_ECHO_REPLY) &&
                                   reply.icmp6_id == echo.icmp6_id;
        return answered;
}

json_t *probe_observe_clients(const struct ip *ip, const json_t *ignored)
{
        static uint32_t last_seq[UINT16_MAX + 1];
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(ip, 0, &address);
        auto_close int fd = socket(ip->family, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_TCP);
        instant deadline = instant_add(instant_now(), TRAFFIC_WAIT);
        char text[IP_TEXT_SIZE];
        struct tcphdr tcp;
        struct ip from;
        int active = 0;

        if (fd == -1 || !attach_filter(fd, ip->family, 12, BPF_JSET, TH_SYN | TH_PUSH) ||
            vrf_bind(fd, vrf_for_local_address(ip)) == -1 ||
            bind(fd, (struct sockaddr *)&address, size) == -1)
                return nullptr;
        json_t *new = json_object();
        for (int n = 0; n < TRAFFIC_PACKETS_MAX && receive(fd, deadline, &tcp, sizeof(tcp), &from); n++) {
                if (ip_equal(&from, ip) || json_object_get(ignored, ip_format(&from, text)))
                        continue;
                int score = last_seq[tcp.source] == tcp.seq ? -2 : 1;
                last_seq[tcp.source] = tcp.seq;
                text_format(text, sizeof(text), "%u", ntohs(tcp.dest));
                if (tcp.syn && !tcp.ack)
                        json_object_set_new(new, text, json_integer(json_get_integer(new, text) + score));
                else if (ntohs(tcp.dest) != 22 && ntohs(tcp.dest) < EPHEMERAL_PORTS_MIN)
                        active += score;
        }
        return json_pack("{s:o, s:i}", "new", new, "active", active);
}
