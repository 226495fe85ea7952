/* Floating addresses in a real kernel: two namespaces and a cable. Needs root; skipped otherwise.
 *
 * Each test waits for the event it is about, never for time to pass. */

#include "net/address/remove.h"
#include "owner.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

static void acquisition_is_announced_and_verified(void **state)
{
        struct lab *lab = *state;

        /* the peer believes that a dead owner has it */
        peer("ip neigh replace 10.9.0.111 lladdr 02:00:00:00:00:99 dev v1 nud stale");
        here("ip neigh replace 10.9.0.2 lladdr 02:00:00:00:00:98 dev v0 nud stale");
        want(lab, "10.9.0.111/24", "v0");
        assert_int_equal(address_state(lab->address), ADDRESS_ABSENT);
        address_acquire(lab->address, false, in_s(60));
        assert_int_equal(lab->seen[ADDRESS_EV_ACQUIRED], 1); /* before it returned */
        assert_int_equal(address_state(lab->address), ADDRESS_HELD);
        assert_true(here_is("ip addr show dev v0 | grep -q \"10.9.0.111/24 brd 10.9.0.255\""));
        await(lab, ADDRESS_EV_VERIFIED, 1);
        assert_said(lab, ADDRESS_EV_VERIFIED, "verified by 10.9.0.2 after ");
        assert_int_equal(address_state(lab->address), ADDRESS_VERIFIED);
        assert_true(peer_is("ip neigh show 10.9.0.111 | grep -q " LAB_OUR_MAC));
        address_announce(lab->address);
        assert_int_equal(address_state(lab->address), ADDRESS_HELD);
        await_true(lab, is_proven);
        assert_int_equal(lab->seen[ADDRESS_EV_VERIFIED], 1); /* the same again is no news */
        assert_int_equal(address_release(lab->address), 0);
        assert_int_equal(lab->seen[ADDRESS_EV_RELEASED], 1);
        assert_false(here_is("ip addr show dev v0 | grep -q 10.9.0.111"));
        assert_int_equal(address_release(lab->address), 0); /* safe in every state */
}

static void ipv6_address_is_usable_at_once_and_verified(void **state)
{
        struct lab *lab = *state;

        peer("ip neigh replace fd09::111 lladdr 02:00:00:00:00:99 dev v1 nud stale");
        here("ip neigh replace fd09::2 lladdr 02:00:00:00:00:98 dev v0 nud stale");
        want(lab, "fd09::111/64", "v0");
        address_acquire(lab->address, false, in_s(60));
        assert_int_equal(lab->seen[ADDRESS_EV_ACQUIRED], 1);
        assert_true(here_is("ip addr show dev v0 | grep fd09::111/64 | grep -qv tentative"));
        await(lab, ADDRESS_EV_VERIFIED, 1);
        assert_said(lab, ADDRESS_EV_VERIFIED, "verified by fd09::2 after ");
        assert_true(peer_is("ip neigh show fd09::111 | grep -q " LAB_OUR_MAC));
        /* the network's route, shared with the host's own address, is none of its business */
        assert_true(here_is("ip addr show dev v0 | grep fd09::111/64 | grep -q noprefixroute"));
        assert_false(here_is("ip -6 route show fd09::/64 dev v0 | grep -q expires"));
        assert_int_equal(address_release(lab->address), 0);
        assert_true(here_is("ip -6 route show fd09::/64 dev v0 | grep -q fd09"));
}

static void removed_address_is_restored_up_to_a_limit(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, false, in_s(60));
        here("ip addr del 10.9.0.111/24 dev v0");
        await(lab, ADDRESS_EV_REMOVED_AND_RESTORED, 1);
        assert_true(here_is("ip addr show dev v0 | grep -q 10.9.0.111"));
        /* what follows at once is the same removal, and so for each of the next seconds */
        while (!awaited(lab, ADDRESS_EV_LOST, 1, 100))
                here_is("ip addr del 10.9.0.111/24 dev v0 2>/dev/null");
        assert_int_equal(lab->seen[ADDRESS_EV_REMOVED_AND_RESTORED], 5);
        assert_said(lab, ADDRESS_EV_REMOVED_AND_RESTORED, "5 times");
        assert_int_equal(address_state(lab->address), ADDRESS_ABSENT);
}

static bool comes_from_its_own(void *user)
{
        return here_is("ip route get 10.9.0.2 | grep -q \"src 10.9.0.1 \"");
}

static bool can_reach_the_peer(void *user)
{
        return here_is("ip route get 10.9.0.2 2>/dev/null | grep -q \"src 10.9.0.111 \"");
}

static bool is_back(void *user)
{
        return here_is("ip addr show dev v0 | grep -q 10.9.0.111");
}

/* What `ifdown` and `ifup` do. */
static void network_restart_counts_once_and_keeps_address_order(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, false, in_s(60));
        assert_true(comes_from_its_own(lab));
        for (instant end = in_s(2); instant_before(instant_now(), end);) { /* what lasts longer is a fight */
                here("ip addr flush dev v0");
                await_true(lab, is_back);
        }
        assert_int_equal(lab->seen[ADDRESS_EV_LOST], 0);
        assert_false(comes_from_its_own(lab));
        here("ip addr add 10.9.0.1/24 dev v0");
        await_true(lab, comes_from_its_own);
        assert_true(is_back(lab));
}

static void address_in_a_wider_local_network_adds_no_route(void **state)
{
        struct lab *lab = *state;

        here("ip addr del 10.9.0.1/24 dev v0 && ip addr add 10.9.0.1/16 dev v0");
        uv_run(&lab->loop, UV_RUN_NOWAIT);
        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, false, in_s(60));
        assert_true(comes_from_its_own(lab));
        here("ip addr del 10.9.0.1/16 dev v0"); /* now it must */
        await_true(lab, can_reach_the_peer);
        here("ip addr add 10.9.0.1/16 dev v0");
        await_true(lab, comes_from_its_own);
}

static void reacquisition_does_not_count_as_removal(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        for (int i = 0; i < 20; i++) {
                address_acquire(lab->address, false, in_s(60));
                assert_int_equal(address_release(lab->address), 0);
        }
        address_acquire(lab->address, false, in_s(60));
        await(lab, ADDRESS_EV_ACQUIRED, 21);
        here("ip link add name x0 type veth peer name x1 && ip link set x0 up && ip link del x0");
        assert_false(awaited(lab, ADDRESS_EV_REMOVED_AND_RESTORED, 1, 50));
        assert_int_equal(lab->seen[ADDRESS_EV_LOST], 0);
}

static void carrier_loss_is_reported_at_once(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, false, in_s(60));
        peer("ip link set v1 down");
        await(lab, ADDRESS_EV_CARRIER_LOST, 1);
        assert_false(address_has_carrier(lab->address));
        assert_string_equal(address_status_text(lab->address), "v0 has no carrier");
        peer("ip link set v1 up");
        await(lab, ADDRESS_EV_CARRIER_RESTORED, 1);
        assert_true(address_has_carrier(lab->address));
        assert_int_equal(address_state(lab->address), ADDRESS_HELD); /* and announced again */
        assert_int_equal(lab->seen[ADDRESS_EV_LOST], 0);
        here("ip link del v0");
        await(lab, ADDRESS_EV_CARRIER_LOST, 2);
        assert_int_equal(address_state(lab->address), ADDRESS_WAITING);
        assert_int_equal(lab->seen[ADDRESS_EV_LOST], 0);
}

static void probe_and_acquisition_wait_for_carrier(void **state)
{
        struct lab *lab = *state;

        peer("ip link set v1 down");
        want(lab, "10.9.0.111/24", "v0");
        await(lab, ADDRESS_EV_CARRIER_LOST, 1);
        address_acquire(lab->address, true, in_s(60));
        assert_int_equal(address_state(lab->address), ADDRESS_WAITING);
        assert_string_equal(address_status_text(lab->address), "v0 has no carrier");
        peer("ip link set v1 up");
        await(lab, ADDRESS_EV_ACQUIRED, 1);
        assert_int_equal(lab->seen[ADDRESS_EV_REFUSED], 0);
}

static void release_cancels_a_waiting_acquisition(void **state)
{
        struct lab *lab = *state;

        peer("ip link set v1 down");
        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, true, in_s(60));
        await(lab, ADDRESS_EV_CARRIER_LOST, 1);
        assert_int_equal(address_release(lab->address), 0);
        peer("ip link set v1 up");
        await(lab, ADDRESS_EV_CARRIER_RESTORED, 1);
        assert_false(awaited(lab, ADDRESS_EV_ACQUIRED, 1, 100));
        assert_int_equal(address_state(lab->address), ADDRESS_ABSENT);
}

static void lease_can_be_renewed_after_expiry_during_probe(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, true, instant_add(instant_now(), span_ms(15)));
        assert_false(awaited(lab, ADDRESS_EV_ACQUIRED, 1, 100));
        assert_int_equal(lab->seen[ADDRESS_EV_REFUSED], 0);
        assert_false(here_is("ip addr show dev v0 | grep -q 10.9.0.111"));
        vip_set_lease_expiry(lab->takeover, in_s(60));
        await(lab, ADDRESS_EV_ACQUIRED, 1);
}

static void carrier_loss_invalidates_the_probe(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, true, in_s(60));
        peer("ip link set v1 down");
        await(lab, ADDRESS_EV_CARRIER_LOST, 1);
        assert_false(awaited(lab, ADDRESS_EV_ACQUIRED, 1, 100));
        peer("ip link set v1 up");
        await(lab, ADDRESS_EV_ACQUIRED, 1);
        assert_int_equal(lab->seen[ADDRESS_EV_REFUSED], 0);
}

static void acquisition_waits_for_a_missing_interface(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.8.0.111/24", "x0");
        assert_int_equal(lab->seen[ADDRESS_EV_CARRIER_LOST], 1); /* before address_new() returned */
        assert_int_equal(address_state(lab->address), ADDRESS_WAITING);
        assert_string_equal(address_status_text(lab->address), "waiting for interface x0");
        address_acquire(lab->address, false, in_s(60));
        for (unsigned i = 1; i <= 2; i++) { /* and again, when it goes and comes back */
                assert_int_equal(address_state(lab->address), ADDRESS_WAITING);
                here("ip link add name x0 type veth peer name x1 && ip link set x0 up && ip link set x1 up");
                await(lab, ADDRESS_EV_ACQUIRED, i);
                await(lab, ADDRESS_EV_CARRIER_RESTORED, i); /* the kernel tells of it later */
                assert_true(here_is("ip addr show dev x0 | grep -q 10.8.0.111"));
                here("ip link del x0");
                await(lab, ADDRESS_EV_CARRIER_LOST, i + 1);
        }
        assert_int_equal(lab->seen[ADDRESS_EV_REFUSED], 0);
        assert_int_equal(lab->seen[ADDRESS_EV_LOST], 0);
}

static void the_interface_is_found_and_followed_by_its_network(void **state)
{
        struct lab *lab = *state;
        struct ip local;
        char name[VIP_IFNAME_SIZE];
        bool carrier;

        want(lab, "10.9.0.111/32", nullptr);
        assert_string_equal(address_device(lab->address), "v0");
        assert_int_equal(ip_parse("10.9.0.1", &local), 0);
        assert_true(vip_find_interface(lab->takeover, &local, name, &carrier));
        assert_string_equal(name, "v0");
        assert_true(carrier);
        assert_int_equal(ip_parse("10.9.0.9", &local), 0);
        assert_false(vip_find_interface(lab->takeover, &local, name, &carrier));
        here("ip addr del 10.9.0.1/24 dev v0"); /* a bridge is made of it */
        await(lab, ADDRESS_EV_CARRIER_LOST, 1);
        assert_string_equal(address_status_text(lab->address),
                            "waiting for an interface in the subnet of 10.9.0.111/32");
        here("ip link add name x0 type veth peer name x1 && ip link set x0 up && ip link set x1 up && "
             "ip addr add 10.9.0.1/24 dev x0");
        await(lab, ADDRESS_EV_CARRIER_RESTORED, 1);
        assert_string_equal(address_device(lab->address), "x0");
        here("ip link del x0");
}

static void kernel_removes_an_unrenewed_address(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        instant start = instant_now();
        address_acquire(lab->address, false, instant_add(start, span_ms(400)));
        assert_false(here_is("ip -o addr show dev v0 | grep 10.9.0.111 | grep -qv 'valid_lft [012]sec'"));
        await(lab, ADDRESS_EV_RELEASED, 1); /* nobody renews, nobody releases: valid_lft */
        assert_true(span_between(start, instant_now()).us >= 900000);
        assert_int_equal(lab->seen[ADDRESS_EV_REMOVED_AND_RESTORED], 0);
        assert_false(here_is("ip addr show dev v0 | grep -q 10.9.0.111"));
        assert_int_equal(address_state(lab->address), ADDRESS_ABSENT);
}

static void on_renewal(uv_timer_t *timer)
{
        struct lab *lab = timer->data;

        address_renew_lease(lab->address, instant_add(instant_now(), span_ms(1450)));
}

static void renewed_stays(struct lab *lab, const char *text)
{
        want(lab, text, "v0");
        address_acquire(lab->address, false, instant_add(instant_now(), span_ms(1450)));
        uv_timer_start(&lab->renewal, on_renewal, 100, 100);
        assert_false(
                awaited(lab, ADDRESS_EV_REMOVED_AND_RESTORED, 1, 4500)); /* two lifetimes of the kernel */
        assert_int_equal(lab->seen[ADDRESS_EV_RELEASED], 0);
        assert_int_equal(address_release(lab->address), 0);
        uv_timer_stop(&lab->renewal);
}

static void renewed_address_remains(void **state)
{
        renewed_stays(*state, "10.9.0.111/24");
}

static void renewed_ipv6_address_remains(void **state)
{
        renewed_stays(*state, "fd09::111/64");
}

/* A lease that reaches beyond the kernel's lifetime, renewed once and then left alone: our own timer
 * refreshes. */
static void a_lease_longer_than_the_kernels_lifetime_is_kept(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        instant start = instant_now();
        address_acquire(lab->address, false, instant_add(start, span_ms(900)));
        address_renew_lease(lab->address, instant_add(start, span_ms(1900)));
        await(lab, ADDRESS_EV_RELEASED, 1);
        assert_true(span_between(start, instant_now()).us >= 1900000);
        assert_int_equal(lab->seen[ADDRESS_EV_REMOVED_AND_RESTORED], 0);
}

static void adopted_address_is_kept_and_verified(void **state)
{
        struct lab *lab = *state;

        here("ip addr add 10.9.0.111/24 dev v0 valid_lft 100 preferred_lft 100");
        here("ip neigh replace 10.9.0.2 lladdr 02:00:00:00:00:98 dev v0 nud stale");
        want(lab, "10.9.0.111/24", "v0");
        uv_run(&lab->loop, UV_RUN_NOWAIT); /* the watch notes it */
        address_adopt(lab->address, in_s(60));
        assert_said(lab, ADDRESS_EV_ACQUIRED, "adopted");
        await(lab, ADDRESS_EV_VERIFIED, 1);
}

static void another_claims_it(void)
{
        peer("sysctl -qw net.ipv4.conf.v1.arp_notify=1 && ip addr add 10.9.0.111/24 dev v1 && "
             "ip link set v1 down && ip link set v1 up"); /* which makes it send a gratuitous ARP */
}

static void conflict_is_reported_and_answered(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, false, in_s(60));
        another_claims_it();
        await(lab, ADDRESS_EV_CONFLICT, 1);
        assert_said(lab, ADDRESS_EV_CONFLICT, LAB_PEER_MAC);
        assert_true(address_state(lab->address) == ADDRESS_HELD ||
                    address_state(lab->address) == ADDRESS_VERIFIED);
}

static void listener_recovers_after_interface_down(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        here("ip link set v0 down");
        await(lab, ADDRESS_EV_CARRIER_LOST, 1);
        here("ip link set v0 up");
        await(lab, ADDRESS_EV_CARRIER_RESTORED, 1);
        here("ip neigh replace 10.9.0.2 lladdr " LAB_PEER_MAC " dev v0 nud stale");
        address_acquire(lab->address, true, in_s(60));
        await(lab, ADDRESS_EV_VERIFIED, 1);
        another_claims_it();
        await(lab, ADDRESS_EV_CONFLICT, 1);
}

static void monitor_recovers_after_a_flood(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, false, in_s(60));
        /* more than its queue holds, while nobody reads */
        here("for i in $(seq 3000); do printf 'addr add 10.7.0.1/32 dev lo\\naddr del 10.7.0.1/32 dev "
             "lo\\n'; done |"
             " ip -batch -");
        here("ip addr del 10.9.0.111/24 dev v0");
        await(lab, ADDRESS_EV_REMOVED_AND_RESTORED, 1);
        peer("ip link set v1 down");
        await(lab, ADDRESS_EV_CARRIER_LOST, 1);
        peer("ip link set v1 up");
        await(lab, ADDRESS_EV_CARRIER_RESTORED, 1);
}

static void alarm_requires_unresponsive_neighbors(void **state)
{
        struct lab *lab = *state;
        struct address_spec w = {.device = "v0", .verify_count = 1};

        peer("sysctl -qw net.ipv4.conf.v1.arp_ignore=8"); /* answers for nothing */
        assert_int_equal(ip_parse_prefix("10.9.0.111/24", &w.ip, &w.prefix), 0);
        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, false, in_s(60));
        assert_false(awaited(lab, ADDRESS_EV_UNVERIFIED, 1, 3300));
        assert_non_null(strstr(address_status_text(lab->address), "no other host is known on the subnet"));
        (void)address_release(lab->address);
        address_free(lab->address);
        struct ip silent;
        assert_int_equal(ip_parse("10.9.0.2", &silent), 0);
        w.verify = &silent;
        assert_int_equal(address_new(lab->takeover, &w, on_event, lab, &lab->address), 0);
        address_acquire(lab->address, false, in_s(60));
        await(lab, ADDRESS_EV_UNVERIFIED, 1);
        assert_said(lab, ADDRESS_EV_UNVERIFIED, "10.9.0.2");
        peer("sysctl -qw net.ipv4.conf.v1.arp_ignore=0");
        await(lab, ADDRESS_EV_VERIFIED, 1); /* announcing went on */
}

static void releasing_leaves_the_hosts_own_address(void **state)
{
        struct lab *lab = *state;

        here("ip addr flush dev v0 && sysctl -qw net.ipv4.conf.v0.promote_secondaries=0");
        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, false, in_s(60)); /* the first of its network, so the primary */
        here("ip addr add 10.9.0.1/24 dev v0");
        assert_int_equal(address_release(lab->address), 0);
        assert_true(here_is("ip addr show dev v0 | grep -q 10.9.0.1/24"));
}

static int remove_now(const struct ip *ip, uint8_t prefix, unsigned ifindex)
{
        struct vip_remover removal = {0};
        int error = vip_remover_remove(&removal, ip, prefix, ifindex);

        vip_remover_close(&removal);
        return error;
}

static void the_supervisor_removes_without_a_loop(void **state)
{
        struct ip ip;

        assert_int_equal(ip_parse("10.9.0.111", &ip), 0);
        here("ip addr add 10.9.0.111/24 dev v0 && ip addr add 10.9.0.111/24 dev lo");
        assert_int_equal(remove_now(&ip, 24, 0), 0);
        assert_false(here_is("ip addr | grep -q 10.9.0.111"));
        assert_int_equal(remove_now(&ip, 24, 0), 0);
        assert_int_equal(remove_now(&ip, 24, 4711), 0);
        here("ip addr add fd09::111/64 dev v0");
        assert_int_equal(ip_parse("fd09::111", &ip), 0);
        assert_int_equal(remove_now(&ip, 64, 0), 0);
        assert_false(here_is("ip addr | grep -q fd09::111"));
}

static void add_foreign_entries(void)
{
        here("ip link add name x0 type veth peer name x1 && sysctl -qw net.ipv4.conf.x0.promote_secondaries=0");
        here("ip addr add 10.9.0.111/32 dev v0 && ip addr add 10.9.0.111 peer 10.7.0.1 dev v0");
        here("ip addr add 10.9.0.111/16 dev x0 && ip addr add 10.9.7.7/16 dev x0");
        here("ip addr add 10.9.0.111/32 dev lo");
}

static void check_and_remove_unrelated_entries(void)
{
        assert_false(here_is("ip -o addr | grep -v \" lo \" | grep -q 10.9.0.111"));
        assert_true(here_is("ip addr show dev lo | grep -q 10.9.0.111/32"));
        assert_true(here_is("ip addr show dev x0 | grep -q 10.9.7.7/16"));
        assert_true(here_is("ip addr show dev v0 | grep -q 10.9.0.1/24"));
        here("ip link del x0 && ip addr del 10.9.0.111/32 dev lo");
}

static void release_removes_entries_of_other_programs(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, false, in_s(60));
        add_foreign_entries();
        uv_run(&lab->loop, UV_RUN_NOWAIT);
        assert_int_equal(address_release(lab->address), 0);
        assert_false(address_is_in_kernel(lab->address));
        check_and_remove_unrelated_entries();
}

static void entry_without_prefix_route_is_not_taken_for_the_own_one(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, false, in_s(60));
        here("ip addr add 10.9.0.111/32 dev v0 noprefixroute");
        uv_run(&lab->loop, UV_RUN_NOWAIT);
        assert_int_equal(address_release(lab->address), 0);
        assert_false(here_is("ip addr | grep -q 10.9.0.111"));
}

static void release_removes_ipv6_entry_with_other_prefix_length(void **state)
{
        struct lab *lab = *state;

        here("ip link add name x0 type veth peer name x1 && ip addr add fd09::111/48 dev x0");
        here("ip addr add fd09::111/128 dev v0 nodad && ip addr add fd09::111/128 dev lo");
        /* The kernel announces such an address later, just before it adds the local route. */
        here("until ip -6 route show table local dev v0 | grep -q fd09::111; do sleep 0.01; done");
        uv_run(&lab->loop, UV_RUN_NOWAIT);
        want(lab, "fd09::111/64", "v0");
        address_acquire(lab->address, false, in_s(60));
        assert_int_equal(address_release(lab->address), 0);
        assert_false(here_is("ip -o addr | grep -v \" lo \" | grep -q fd09::111"));
        assert_true(here_is("ip addr show dev lo | grep -q fd09::111"));
        here("ip link del x0 && ip addr del fd09::111/128 dev lo");
}

static void release_keeps_link_local_address_of_other_link(void **state)
{
        struct lab *lab = *state;

        here("ip link add name x0 type veth peer name x1 && ip addr add fe80::111/64 dev x0");
        uv_run(&lab->loop, UV_RUN_NOWAIT);
        want(lab, "fe80::111/64", "v0");
        address_acquire(lab->address, false, in_s(60));
        assert_int_equal(address_release(lab->address), 0);
        assert_false(here_is("ip addr show dev v0 | grep -q fe80::111/"));
        assert_true(here_is("ip addr show dev x0 | grep -q fe80::111/"));
        here("ip link del x0");
}

static void cleanup_removes_entries_of_other_programs(void **state)
{
        struct ip ip;

        assert_int_equal(ip_parse("10.9.0.111", &ip), 0);
        add_foreign_entries();
        assert_int_equal(remove_now(&ip, 32, 0), 0);
        check_and_remove_unrelated_entries();
}

/* The owner may free the address while it is told of an event. */
static void on_event_free(void *user, struct address *a, enum address_event event, const char *text)
{
        struct lab *lab = user;

        on_event(user, a, event, text);
        if (event == ADDRESS_EV_CARRIER_LOST || event == ADDRESS_EV_VERIFIED) {
                address_free(a);
                lab->address = nullptr;
        }
}

static void address_can_be_freed_by_its_callback(void **state)
{
        struct lab *lab = *state;
        struct address_spec w = {.device = "v0"};

        here("ip neigh replace 10.9.0.2 lladdr 02:00:00:00:00:98 dev v0 nud stale");
        assert_int_equal(ip_parse_prefix("10.9.0.111/24", &w.ip, &w.prefix), 0);
        assert_int_equal(address_new(lab->takeover, &w, on_event_free, lab, &lab->address), 0);
        address_acquire(lab->address, false, in_s(60));
        await(lab, ADDRESS_EV_VERIFIED, 1);
        w.device = nullptr;
        assert_int_equal(address_new(lab->takeover, &w, on_event_free, lab, &lab->address), 0);
        address_adopt(lab->address, in_s(60));
        here("ip link del v0");
        await(lab, ADDRESS_EV_CARRIER_LOST, 1);
}

/* The owner takes another address while it is told that an interface is gone: the tables, read a moment
 * before, must not make that look like a removal. */
static void on_event_take(void *user, struct address *a, enum address_event event, const char *text)
{
        struct lab *lab = user;

        if (event == ADDRESS_EV_CARRIER_LOST)
                address_acquire(lab->address, false, in_s(60));
}

static void acquisition_in_a_callback_does_not_count_as_removal(void **state)
{
        struct lab *lab = *state;
        struct address_spec w = {.device = "x0"};
        struct address *other;

        here("ip link add name x0 type veth peer name x1 && ip link set x0 up && ip link set x1 up");
        uv_run(&lab->loop, UV_RUN_NOWAIT);
        want(lab, "10.9.0.111/24", "v0");
        assert_int_equal(ip_parse_prefix("10.8.0.111/24", &w.ip, &w.prefix), 0);
        assert_int_equal(address_new(lab->takeover, &w, on_event_take, lab, &other), 0);
        here("ip link del x0");
        await(lab, ADDRESS_EV_ACQUIRED, 1);
        assert_false(awaited(lab, ADDRESS_EV_REMOVED_AND_RESTORED, 1, 50));
        address_free(other);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                LAB_TEST(acquisition_is_announced_and_verified),
                LAB_TEST(ipv6_address_is_usable_at_once_and_verified),
                LAB_TEST(removed_address_is_restored_up_to_a_limit),
                LAB_TEST(network_restart_counts_once_and_keeps_address_order),
                LAB_TEST(address_in_a_wider_local_network_adds_no_route),
                LAB_TEST(reacquisition_does_not_count_as_removal),
                LAB_TEST(carrier_loss_is_reported_at_once),
                LAB_TEST(probe_and_acquisition_wait_for_carrier),
                LAB_TEST(release_cancels_a_waiting_acquisition),
                LAB_TEST(lease_can_be_renewed_after_expiry_during_probe),
                LAB_TEST(acquisition_waits_for_a_missing_interface),
                LAB_TEST(the_interface_is_found_and_followed_by_its_network),
                LAB_TEST(kernel_removes_an_unrenewed_address),
                LAB_TEST(renewed_address_remains),
                LAB_TEST(renewed_ipv6_address_remains),
                LAB_TEST(carrier_loss_invalidates_the_probe),
                LAB_TEST(a_lease_longer_than_the_kernels_lifetime_is_kept),
                LAB_TEST(adopted_address_is_kept_and_verified),
                LAB_TEST(conflict_is_reported_and_answered),
                LAB_TEST(listener_recovers_after_interface_down),
                LAB_TEST(monitor_recovers_after_a_flood),
                LAB_TEST(alarm_requires_unresponsive_neighbors),
                LAB_TEST(releasing_leaves_the_hosts_own_address),
                LAB_TEST(the_supervisor_removes_without_a_loop),
                LAB_TEST(release_removes_entries_of_other_programs),
                LAB_TEST(entry_without_prefix_route_is_not_taken_for_the_own_one),
                LAB_TEST(release_removes_ipv6_entry_with_other_prefix_length),
                LAB_TEST(release_keeps_link_local_address_of_other_link),
                LAB_TEST(cleanup_removes_entries_of_other_programs),
                LAB_TEST(acquisition_in_a_callback_does_not_count_as_removal),
                LAB_TEST(address_can_be_freed_by_its_callback),
        };
        const char *why;

        if (!lab_open(&why)) {
                printf("skipped: %s\n", why);
                return 77; /* what Meson calls skipped */
        }
        int r = cmocka_run_group_tests(tests, nullptr, nullptr);
        lab_close();
        return r;
}
