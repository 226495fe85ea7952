/* The lease gate in the running kernel (BPF_PROG_TEST_RUN): every kind of packet about a guarded address, in
 * both ways, while the lease lasts, when it is over, guarded without one, and when the address has left. */
#include "net/address/lease_gate/gate.h"
#include "net/address/lease_gate/maps.h"

#include "base/text.h"

#include <arpa/inet.h>
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define FRAME_MAX 256
#define V4        "192.0.2.111"
#define V4_OTHER  "192.0.2.7"
#define V6        "2001:db8::111"
#define V6_OTHER  "fe80::7"

enum { P_IP = 0x0800, P_ARP = 0x0806, P_VLAN = 0x8100, P_QINQ = 0x88a8, P_IPV6 = 0x86dd, P_LLDP = 0x88cc };
enum { HOP_BY_HOP = 0, UDP = 17, ROUTING = 43, FRAGMENT = 44, ICMPV6 = 58, DESTINATION = 60 };
enum { ECHO = 128, ROUTER_ADVERTISEMENT = 134, SOLICITATION = 135, ADVERTISEMENT = 136 };

struct frame {
        uint8_t bytes[FRAME_MAX];
        size_t size;
        bool cut;
};

static void put(struct frame *f, const void *bytes, size_t n)
{
        assert_true(f->size + n <= sizeof(f->bytes));
        memcpy(f->bytes + f->size, bytes, n);
        f->size += n;
}

static void put8(struct frame *f, uint8_t value)
{
        put(f, &value, 1);
}

static void put16(struct frame *f, uint16_t value)
{
        value = htons(value);
        put(f, &value, sizeof(value));
}

static void put_zero(struct frame *f, size_t n)
{
        while (n-- > 0)
                put8(f, 0);
}

static void put_ip(struct frame *f, const char *text)
{
        struct ip ip;

        assert_int_equal(ip_parse(text, &ip), 0);
        put(f, ip.bytes, ip_size(&ip));
}

/* Link header, and `tags` VLAN tags, the outer ones of a provider's kind. */
static struct frame ethernet(uint16_t protocol, unsigned tags)
{
        struct frame f = {.size = 0};

        put_zero(&f, 12);
        for (; tags > 0; tags--) {
                put16(&f, tags > 1 ? P_QINQ : P_VLAN);
                put16(&f, 42);
        }
        put16(&f, protocol);
        return f;
}

static struct frame ipv4(const char *from, const char *to, uint16_t fragment, unsigned tags)
{
        struct frame f = ethernet(P_IP, tags);

        put8(&f, 0x45);
        put8(&f, 0);
        put16(&f, 28);
        put16(&f, 1);
        put16(&f, fragment);
        put8(&f, 64);
        put8(&f, UDP);
        put16(&f, 0);
        put_ip(&f, from);
        put_ip(&f, to);
        put_zero(&f, 8);
        return f;
}

/* `mac` bytes of a hardware address: 6, or 20 on InfiniBand. */
static struct frame arp(uint16_t operation, const char *sender, const char *target, uint8_t mac,
                        unsigned tags)
{
        struct frame f = ethernet(P_ARP, tags);

        put16(&f, mac == 6 ? 1 : 32);
        put16(&f, P_IP);
        put8(&f, mac);
        put8(&f, 4);
        put16(&f, operation);
        put_zero(&f, mac);
        put_ip(&f, sender);
        put_zero(&f, mac);
        put_ip(&f, target);
        return f;
}

/* The headers between IPv6's own and `last`, as text of their names: "hd" is hop-by-hop, destination. */
static struct frame ipv6(const char *from, const char *to, const char *extensions, uint8_t last,
                         unsigned tags)
{
        struct frame f = ethernet(P_IPV6, tags);
        size_t n = strlen(extensions);
        uint8_t kinds[16];

        for (size_t i = 0; i < n; i++)
                kinds[i] = extensions[i] == 'h'   ? HOP_BY_HOP
                           : extensions[i] == 'r' ? ROUTING
                           : extensions[i] == 'f' ? FRAGMENT
                                                  : DESTINATION;
        kinds[n] = last;
        put8(&f, 0x60);
        put_zero(&f, 3);
        put16(&f, (uint16_t)(32 + 8 * n));
        put8(&f, kinds[0]);
        put8(&f, 255);
        put_ip(&f, from);
        put_ip(&f, to);
        for (size_t i = 0; i < n; i++) {
                put8(&f, kinds[i + 1]);
                put_zero(&f, 7);
        }
        return f;
}

static struct frame nd(const char *from, const char *to, const char *extensions, uint8_t type,
                       const char *target, unsigned tags)
{
        struct frame f = ipv6(from, to, extensions, ICMPV6, tags);

        put8(&f, type);
        put_zero(&f, 7);
        put_ip(&f, target);
        return f;
}

static struct frame cut(struct frame f, size_t size)
{
        f.size = size;
        f.cut = true;
        return f;
}

static struct frame padded(struct frame f)
{
        put_zero(&f, 46);
        return f;
}

#define SOLICITED "ff02::1:ff00:111"
#define ALL_NODES "ff02::1"

struct row {
        const char *name;
        bool in, out; /* dropped at ingress, at egress, once the gate is shut */
        struct frame frame;
};

static struct row *make_rows(size_t *ret_count)
{
        const struct row rows[] = {
                {"IPv4 to it", true, false, ipv4(V4_OTHER, V4, 0, 0)},
                {"IPv4 from it", false, true, ipv4(V4, V4_OTHER, 0, 0)},
                {"IPv4 from it to it, as on lo", true, true, ipv4(V4, V4, 0, 0)},
                {"IPv4 of others", false, false, ipv4(V4_OTHER, "192.0.2.9", 0, 0)},
                {"IPv4, an address with the same end", false, false, ipv4("198.2.2.111", "10.0.2.111", 0, 0)},
                {"IPv4, a first fragment", true, false, ipv4(V4_OTHER, V4, 0x2000, 0)},
                {"IPv4, a later fragment", true, false, ipv4(V4_OTHER, V4, 0x00b9, 0)},
                {"IPv4, a fragment from it", false, true, ipv4(V4, V4_OTHER, 0x00b9, 0)},
                {"IPv4 in a VLAN", true, false, ipv4(V4_OTHER, V4, 0, 1)},
                {"IPv4 from it in a VLAN of a VLAN", false, true, ipv4(V4, V4_OTHER, 0, 2)},
                {"IPv4, cut short", false, false, cut(ipv4(V4_OTHER, V4, 0, 0), 14 + 18)},

                {"ARP who has it", true, false, arp(1, V4_OTHER, V4, 6, 0)},
                {"ARP, a probe for it", true, false, arp(1, "0.0.0.0", V4, 6, 0)},
                {"ARP, it is here", false, true, arp(2, V4, V4_OTHER, 6, 0)},
                {"ARP, a question in its name", false, true, arp(1, V4, V4_OTHER, 6, 0)},
                {"ARP, announced as request", true, true, arp(1, V4, V4, 6, 0)},
                {"ARP, announced as reply", true, true, arp(2, V4, V4, 6, 0)},
                {"ARP of others", false, false, arp(1, V4_OTHER, "192.0.2.9", 6, 0)},
                {"ARP who has it, in a VLAN", true, false, arp(1, V4_OTHER, V4, 6, 1)},
                {"ARP, it is here, in a VLAN of a VLAN", false, true, arp(2, V4, V4_OTHER, 6, 2)},
                {"ARP who has it, on InfiniBand", true, false, arp(1, V4_OTHER, V4, 20, 0)},
                {"ARP, it is here, on InfiniBand", false, true, arp(2, V4, V4_OTHER, 20, 0)},
                {"ARP, cut short", false, false, cut(arp(1, V4_OTHER, V4, 6, 0), 14 + 27)},

                {"IPv6 to it", true, false, ipv6(V6_OTHER, V6, "", UDP, 0)},
                {"IPv6 from it", false, true, ipv6(V6, V6_OTHER, "", UDP, 0)},
                {"IPv6 of others", false, false, ipv6(V6_OTHER, "fe80::9", "", UDP, 0)},
                {"IPv6 to it, extended", true, false, ipv6(V6_OTHER, V6, "hdrd", UDP, 0)},
                {"IPv6 to it, a fragment", true, false, ipv6(V6_OTHER, V6, "f", UDP, 0)},
                {"IPv6 from it in a VLAN", false, true, ipv6(V6, V6_OTHER, "", UDP, 1)},
                {"IPv6, cut short", false, false, cut(ipv6(V6_OTHER, V6, "", UDP, 0), 14 + 39)},

                {"ND who has it", true, false, nd(V6_OTHER, SOLICITED, "", SOLICITATION, V6, 0)},
                {"ND, another's address detection", true, false,
                 nd("::", SOLICITED, "", SOLICITATION, V6, 0)},
                {"ND who has it, to itself", true, false, nd(V6_OTHER, V6, "", SOLICITATION, V6, 0)},
                {"ND, it is here", false, true, nd(V6, V6_OTHER, "", ADVERTISEMENT, V6, 0)},
                {"ND, it is here, says another of ours", false, true,
                 nd("fe80::1", ALL_NODES, "", ADVERTISEMENT, V6, 0)},
                {"ND, a question in its name", false, true, nd(V6, SOLICITED, "", SOLICITATION, V6_OTHER, 0)},
                {"ND who has it, extended", true, false, nd(V6_OTHER, SOLICITED, "hd", SOLICITATION, V6, 0)},
                {"ND, it is here, extended", false, true,
                 nd("fe80::1", ALL_NODES, "rd", ADVERTISEMENT, V6, 0)},
                {"ND who has it, in a VLAN of a VLAN", true, false,
                 nd(V6_OTHER, SOLICITED, "", SOLICITATION, V6, 2)},
                {"ND of others", false, false, nd(V6_OTHER, SOLICITED, "", SOLICITATION, "2001:db8::9", 0)},
                {"ND, a router", false, false,
                 nd(V6_OTHER, ALL_NODES, "", ROUTER_ADVERTISEMENT, "2001:db8::9", 0)},
                {"ND who has it, cut short", false, false,
                 cut(nd(V6_OTHER, SOLICITED, "", SOLICITATION, V6, 0), 14 + 40 + 8 + 15)},
                {"ICMPv6 that names it by chance", false, false, nd(V6_OTHER, "fe80::9", "", ECHO, V6, 0)},

                {"neither IP nor ARP", false, false, padded(ethernet(P_LLDP, 0))},
                {"neither IP nor ARP, in a VLAN of a VLAN", false, false, padded(ethernet(P_LLDP, 2))},
        };
        struct row *copy = malloc(sizeof(rows));

        assert_non_null(copy);
        memcpy(copy, rows, sizeof(rows));
        *ret_count = ARRAY_SIZE(rows);
        return copy;
}

static struct lease_gate *gate;

static void guard(const char *text, bool leased)
{
        struct ip ip;

        assert_int_equal(ip_parse(text, &ip), 0);
        assert_int_equal(lease_gate_add_address(gate, &ip, 24, leased), 0);
}

static void leave(const char *text, bool served)
{
        struct ip ip;

        assert_int_equal(ip_parse(text, &ip), 0);
        lease_gate_mark_removed(gate, &ip, served);
}

static void guard_refused(const char *text)
{
        struct ip ip;

        assert_int_equal(ip_parse(text, &ip), 0);
        assert_int_equal(lease_gate_add_address(gate, &ip, 24, true), -E2BIG);
}

static bool dropped(enum gate_direction way, const struct frame *f)
{
        bool dropped;
        int r = lease_gate_test_frame(gate, way, f->bytes, f->size, &dropped);

        if (r == -EINVAL && f->cut) /* late kernels try nothing on a frame without a whole network header */
                return false;
        assert_int_equal(r, 0);
        return dropped;
}

/* Every row behaves as it says at those places that are shut, and passes elsewhere. */
static void judge_rows(bool in_shut, bool out_shut, const char *when)
{
        size_t count, wrong = 0;
        struct row *rows = make_rows(&count);

        for (size_t i = 0; i < count; i++) {
                bool in = dropped(GATE_INGRESS, &rows[i].frame), out = dropped(GATE_EGRESS, &rows[i].frame);
                if (in == (in_shut && rows[i].in) && out == (out_shut && rows[i].out))
                        continue;
                print_error("%s, %s: %s at ingress, %s at egress\n", rows[i].name, when,
                            in ? "dropped" : "passes", out ? "dropped" : "passes");
                wrong++;
        }
        free(rows);
        assert_int_equal(wrong, 0);
}

static void unguarded_address_passes_all_packets(void **state)
{
        lease_gate_set_expiry(gate, INSTANT_LONG_AGO);
        judge_rows(false, false, "nothing guarded");
}

static void valid_lease_passes_all_packets(void **state)
{
        guard(V4, true);
        guard(V6, true);
        lease_gate_set_expiry(gate, instant_add(instant_now(), span_s(60)));
        judge_rows(false, false, "leased");
        lease_gate_set_expiry(gate, INSTANT_NEVER);
        judge_rows(false, false, "leased for ever");
}

static void expired_lease_blocks_both_directions(void **state)
{
        guard(V4, true);
        guard(V6, true);
        lease_gate_set_expiry(gate, instant_sub(instant_now(), span_us(1)));
        judge_rows(true, true, "the lease is over");
        lease_gate_set_expiry(gate, INSTANT_LONG_AGO);
        judge_rows(true, true, "there never was a lease");
        lease_gate_set_expiry(gate, instant_add(instant_now(), span_s(60)));
        judge_rows(false, false, "renewed");
}

static void gate_without_a_lease_is_always_closed(void **state)
{
        lease_gate_set_expiry(gate, instant_add(instant_now(), span_s(60)));
        guard(V4, false);
        guard(V6, false);
        judge_rows(true, true, "shut");
}

static void released_address_drops_only_late_packets(void **state)
{
        lease_gate_set_expiry(gate, instant_add(instant_now(), span_s(60)));
        guard(V4, true);
        guard(V6, false);
        leave(V4, false);
        leave(V6, false);
        judge_rows(false, true, "left");
        guard(V4, true);
        guard(V6, true);
        judge_rows(false, false, "back");
}

/* A director's that is a real server, too, and was the active one: it goes on answering clients. */
static void kept_address_sends_no_neighbor_replies(void **state)
{
        const struct {
                const char *name;
                bool out;
                struct frame frame;
        } rows[] = {
                {"IPv4 from it", false, ipv4(V4, V4_OTHER, 0, 0)},
                {"IPv6 from it", false, ipv6(V6, V6_OTHER, "", UDP, 0)},
                {"ARP, it is here", true, arp(2, V4, V4_OTHER, 6, 0)},
                {"ARP, announced as request", true, arp(1, V4, V4, 6, 0)},
                {"ND, it is here", true, nd(V6, V6_OTHER, "", ADVERTISEMENT, V6, 0)},
                {"ND, it is here, says another of ours", true,
                 nd("fe80::1", ALL_NODES, "", ADVERTISEMENT, V6, 0)},
        };

        struct ip v6;

        assert_int_equal(ip_parse(V6, &v6), 0);
        lease_gate_set_expiry(gate, INSTANT_LONG_AGO);
        guard(V4, true);
        guard(V6, true);
        lease_gate_mark_real_server(gate, &v6); /* is held, and stays so */
        leave(V4, true);
        leave(V6, false);
        lease_gate_mark_real_server(gate, &v6);
        for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
                if (dropped(GATE_INGRESS, &rows[i].frame) ||
                    dropped(GATE_EGRESS, &rows[i].frame) != rows[i].out)
                        fail_msg("%s", rows[i].name);
        }
}

static void gate_closes_at_the_deadline(void **state)
{
        const struct frame f = ipv4(V4_OTHER, V4, 0, 0);
        instant end = instant_add(instant_now(), span_ms(20));

        guard(V4, true);
        lease_gate_set_expiry(gate, end);
        for (;;) {
                instant before = instant_now();
                bool shut = dropped(GATE_INGRESS, &f);
                if (shut)
                        assert_true(instant_reached(instant_now(), end));
                if (instant_reached(before, end)) {
                        assert_true(shut);
                        break;
                }
        }
}

static void released_addresses_free_their_slots(void **state)
{
        struct ip ip = {.family = AF_INET, .bytes = {10, 1}};

        for (int net = 0; net < 3; net++) {
                for (int i = 0; i < GATE_ADDRESSES_MAX; i++) {
                        ip.bytes[2] = (uint8_t)(net << 4 | i >> 8);
                        ip.bytes[3] = (uint8_t)i;
                        assert_int_equal(lease_gate_add_address(gate, &ip, 16, true), 0);
                }
                guard_refused("10.2.0.1");
                for (int i = 0; i < GATE_ADDRESSES_MAX; i++) {
                        ip.bytes[2] = (uint8_t)(net << 4 | i >> 8);
                        ip.bytes[3] = (uint8_t)i;
                        lease_gate_mark_removed(gate, &ip, false);
                }
        }
}

static int open_gate(void **state)
{
        char reason[LEASE_GATE_ERROR_SIZE];

        return lease_gate_new(1, &gate, reason);
}

static int close_gate(void **state)
{
        lease_gate_free(gate);
        return 0;
}

#define WITH_A_GATE(test) cmocka_unit_test_setup_teardown(test, open_gate, close_gate)

int main(void)
{
        const struct CMUnitTest tests[] = {
                WITH_A_GATE(unguarded_address_passes_all_packets),
                WITH_A_GATE(valid_lease_passes_all_packets),
                WITH_A_GATE(expired_lease_blocks_both_directions),
                WITH_A_GATE(gate_without_a_lease_is_always_closed),
                WITH_A_GATE(released_address_drops_only_late_packets),
                WITH_A_GATE(kept_address_sends_no_neighbor_replies),
                WITH_A_GATE(gate_closes_at_the_deadline),
                WITH_A_GATE(released_addresses_free_their_slots),
        };
        char reason[LEASE_GATE_ERROR_SIZE];

        if (lease_gate_new(1, &gate, reason) < 0) {
                if (geteuid() == 0 && !strstr(reason, "not permitted") &&
                    !strstr(reason, "not implemented")) {
                        print_error("%s\n", reason);
                        return 1;
                }
                printf("1..0 # SKIP the lease gate cannot be loaded here: %s\n", reason);
                return 77;
        }
        lease_gate_free(gate);
        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
