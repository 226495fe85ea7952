/* The question whether somebody answers for an address, in a real kernel. Needs root; skipped otherwise. */

#include "owner.h"

#include <stdio.h>

static void duplicate_probe_takes_40_ms(void **state)
{
        struct lab *lab = *state;
        instant start = instant_now();

        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, true, in_s(60));
        assert_int_equal(address_state(lab->address), ADDRESS_PROBING);
        assert_false(here_is("ip addr show dev v0 | grep -q 10.9.0.111"));
        await(lab, ADDRESS_EV_ACQUIRED, 1);
        assert_true(span_between(start, instant_now()).us >= 40000);
        assert_true(here_is("ip addr show dev v0 | grep -q 10.9.0.111"));
}

static void refused_by_a_stranger(struct lab *lab, const char *text)
{
        want(lab, text, "v0");
        address_acquire(lab->address, true, in_s(60));
        await(lab, ADDRESS_EV_REFUSED, 1);
        assert_said(lab, ADDRESS_EV_REFUSED, LAB_PEER_MAC);
        assert_int_equal(address_state(lab->address), ADDRESS_DUPLICATE);
        assert_int_equal(lab->seen[ADDRESS_EV_ACQUIRED], 0);
        assert_false(here_is("ip -o addr show dev v0 | grep -qF %s", text));
}

static bool is_foreign(void *user)
{
        return address_state(((struct lab *)user)->address) == ADDRESS_DUPLICATE;
}

static void reply_to_a_canceled_probe_is_ignored(void **state)
{
        struct lab *lab = *state;

        peer("ip addr add 10.9.0.111/24 dev v1");
        want(lab, "10.9.0.111/24", "v0");
        address_start_early_probe(lab->address);
        await_true(lab, is_foreign);
        address_cancel_early_probe(lab->address);
        assert_int_equal(address_state(lab->address), ADDRESS_ABSENT);
        peer("ip addr del 10.9.0.111/24 dev v1");
        address_acquire(lab->address, true, in_s(60));
        assert_int_equal(address_state(lab->address), ADDRESS_PROBING);
        await(lab, ADDRESS_EV_ACQUIRED, 1);
}

/* What was being asked about when the lease ended is not taken under the next. */
static void expired_address_is_not_acquired(void **state)
{
        struct lab *lab = *state;

        want(lab, "10.9.0.111/24", "v0");
        address_acquire(lab->address, true, in_s(60));
        address_expire_lease(lab->address);
        vip_set_lease_expiry(lab->takeover, in_s(60));
        assert_false(awaited(lab, ADDRESS_EV_ACQUIRED, 1, 200));
        address_acquire(lab->address, true, in_s(60));
        await(lab, ADDRESS_EV_ACQUIRED, 1);
}

/* So many that the kernel's filter takes them for a range. */
#define CROWD 300

static void on_crowd(void *user, struct address *a, enum address_event event, const char *text)
{
        ((unsigned *)user)[event]++;
}

static void assert_duplicate_detected_under_load(struct lab *lab, const char *first, const char *stranger)
{
        struct address *crowd[CROWD];
        unsigned seen[EVENTS] = {0};
        struct address_spec w = {.device = "v0"};

        assert_int_equal(ip_parse_prefix(first, &w.ip, &w.prefix), 0);
        for (size_t i = 0; i < CROWD; i++) {
                w.ip.bytes[ip_size(&w.ip) - 2] = (uint8_t)(i / 100);
                w.ip.bytes[ip_size(&w.ip) - 1] = (uint8_t)(i % 100 + 10);
                assert_int_equal(address_new(lab->takeover, &w, on_crowd, seen, &crowd[i]), 0);
                address_acquire(crowd[i], true, in_s(60));
        }
        refused_by_a_stranger(lab, stranger);
        while (seen[ADDRESS_EV_ACQUIRED] + seen[ADDRESS_EV_REFUSED] < CROWD)
                uv_run(&lab->loop, UV_RUN_ONCE);
        assert_int_equal(seen[ADDRESS_EV_ACQUIRED], CROWD);
        for (size_t i = 0; i < CROWD; i++)
                address_free(crowd[i]);
}

static void duplicate_is_detected_under_load(void **state)
{
        peer("ip addr add 10.9.0.111/24 dev v1");
        assert_duplicate_detected_under_load(*state, "10.9.0.0/16", "10.9.0.111/24");
}

static void ipv6_duplicate_is_detected_under_load(void **state)
{
        peer("ip addr add fd09::1:111/64 dev v1 nodad");
        assert_duplicate_detected_under_load(*state, "fd09::/64", "fd09::1:111/64");
}

static void duplicate_is_reported_with_its_mac(void **state)
{
        peer("ip addr add 10.9.0.111/24 dev v1");
        refused_by_a_stranger(*state, "10.9.0.111/24");
}

static void ipv6_duplicate_is_reported_with_its_mac(void **state)
{
        peer("ip addr add fd09::111/64 dev v1 nodad");
        refused_by_a_stranger(*state, "fd09::111/64");
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                LAB_TEST(duplicate_probe_takes_40_ms),
                LAB_TEST(duplicate_is_reported_with_its_mac),
                LAB_TEST(ipv6_duplicate_is_reported_with_its_mac),
                LAB_TEST(duplicate_is_detected_under_load),
                LAB_TEST(ipv6_duplicate_is_detected_under_load),
                LAB_TEST(reply_to_a_canceled_probe_is_ignored),
                LAB_TEST(expired_address_is_not_acquired),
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
