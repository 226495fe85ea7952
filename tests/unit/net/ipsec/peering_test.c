/* The agreement of two nodes on the keys and the use of IPsec. */
#include "net/ipsec/peering.h"

#include <setjmp.h>
#include <sodium.h>
#include <stdarg.h>

#include <cmocka.h>

#define PATIENCE span_s(10)

static const struct ipsec_path from_alpha = {{AF_INET, {10, 0, 0, 1}}, {AF_INET, {10, 0, 0, 2}}},
                               from_beta = {{AF_INET, {10, 0, 0, 2}}, {AF_INET, {10, 0, 0, 1}}},
                               other_link = {{AF_INET, {10, 0, 1, 1}}, {AF_INET, {10, 0, 1, 2}}};
static struct ipsec_peering alpha, beta;
static instant now;

static void exchange_posts(void)
{
        ipsec_peering_follow(&alpha, &beta.own, now);
        ipsec_peering_follow(&beta, &alpha.own, now);
        ipsec_peering_decide(&alpha, &beta.own, PATIENCE, now);
        ipsec_peering_decide(&beta, &alpha.own, PATIENCE, now);
}

static int start_nodes(void **state)
{
        if (sodium_init() < 0)
                return -1;
        alpha = beta = (struct ipsec_peering){};
        ipsec_peering_renew(&alpha, now);
        ipsec_peering_renew(&beta, now);
        return 0;
}

static bool is_same_key(struct ipsec_association a, struct ipsec_association b)
{
        return memcmp(a.key, b.key, sizeof(a.key)) == 0;
}

static void post_matches_its_sample(void **state)
{
        static const uint8_t sample[] = {2, 3, 0xaa, [33] = 0xbb, [41] = 5, [49] = 7, 0, 4, 10, 0, 0, 9};
        const struct ipsec_post post = {.obstacle = IPSEC_NOT_IN_KERNEL,
                                        .receives = true,
                                        .sends = true,
                                        .public_key = {0xaa, [31] = 0xbb},
                                        .accepted = 5,
                                        .used = 7,
                                        .source = {AF_INET, {10, 0, 0, 9}}};
        uint8_t bytes[sizeof(sample)];
        struct ipsec_post read;
        struct writer w;
        struct reader r;

        writer_init(&w, bytes, sizeof(bytes));
        ipsec_post_write(&post, &w);
        assert_true(!w.failed && w.at == w.end);
        assert_memory_equal(bytes, sample, sizeof(sample));
        for (size_t n = 0; n <= sizeof(sample); n++) {
                reader_init(&r, sample, n);
                assert_int_equal(ipsec_post_read(&r, &read), n == sizeof(sample));
        }
        assert_true(ipsec_post_equal(&read, &post));
}

static void each_direction_and_path_has_its_own_key(void **state)
{
        exchange_posts();
        struct ipsec_association sent = ipsec_peering_association(&alpha, &from_alpha, false),
                                 received = ipsec_peering_association(&beta, &from_beta, true);

        assert_true(is_same_key(sent, received) && sent.spi == received.spi && alpha.session == beta.session);
        assert_false(is_same_key(sent, ipsec_peering_association(&alpha, &from_alpha, true)));
        assert_false(is_same_key(sent, ipsec_peering_association(&alpha, &other_link, false)));
}

static void no_session_begins_twice(void **state)
{
        struct ipsec_post posts[2 * IPSEC_SESSIONS_PER_KEY_MAX];
        uint64_t sessions[200];

        for (size_t i = 0; i < _Countof(posts); i++) {
                ipsec_peering_renew(&beta, now);
                posts[i] = beta.own;
        }
        /* The peer returns to former keys, at growing distances, as a reverted machine would. */
        for (size_t i = 0, next = 0; i < _Countof(sessions); i++, next = (next + 1) % (2 + i / 15)) {
                ipsec_peering_follow(&alpha, &posts[next], now);
                sessions[i] = alpha.session;
                for (size_t k = 0; k + 1 < i; k++)
                        assert_true(sessions[k] != sessions[i]);
        }
}

static void new_nodes_never_send_clear_text(void **state)
{
        ipsec_peering_decide(&alpha, nullptr, PATIENCE, now);
        for (int i = 0; i < 100; i++, now = instant_add(now, span_s(1))) {
                assert_true(alpha.own.sends && !alpha.allows_clear_text);
                exchange_posts();
        }
}

static void changeover_waits_for_both_directions(void **state)
{
        alpha.allows_clear_text = beta.allows_clear_text = alpha.own.receives = true;
        exchange_posts();
        exchange_posts();
        assert_false(alpha.own.sends || beta.own.sends);
        beta.own.receives = true;
        for (int i = 0; i < 3; i++) {
                exchange_posts();
                /* A node refuses clear text only when its peer sends none. */
                assert_true(alpha.allows_clear_text || beta.own.sends);
                assert_true(beta.allows_clear_text || alpha.own.sends);
        }
        assert_false(alpha.allows_clear_text || beta.allows_clear_text);
        alpha.own.receives = beta.own.receives = false;
        exchange_posts();
        assert_true(alpha.own.sends && beta.own.sends);
}

static void obstacle_of_the_peer_permits_clear_text(void **state)
{
        exchange_posts();
        ipsec_peering_decide(&alpha, &(struct ipsec_post){.obstacle = IPSEC_TURNED_OFF}, PATIENCE, now);
        assert_true(alpha.allows_clear_text && !alpha.own.sends);
}

static void lasting_failure_renews_the_key(void **state)
{
        exchange_posts();
        uint64_t first = alpha.session;

        now = instant_add(now, span_s(60));
        ipsec_peering_decide(&alpha, nullptr, PATIENCE, now);
        now = instant_add(now, span_s(9));
        ipsec_peering_decide(&alpha, &beta.own, PATIENCE, now);
        assert_int_equal(alpha.session, first);
        now = instant_add(now, span_s(1));
        ipsec_peering_decide(&alpha, &beta.own, PATIENCE, now);
        ipsec_peering_follow(&alpha, &beta.own, now);
        assert_true(alpha.session != first && alpha.session != 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(post_matches_its_sample),
                cmocka_unit_test_setup(each_direction_and_path_has_its_own_key, start_nodes),
                cmocka_unit_test_setup(no_session_begins_twice, start_nodes),
                cmocka_unit_test_setup(new_nodes_never_send_clear_text, start_nodes),
                cmocka_unit_test_setup(changeover_waits_for_both_directions, start_nodes),
                cmocka_unit_test_setup(obstacle_of_the_peer_permits_clear_text, start_nodes),
                cmocka_unit_test_setup(lasting_failure_renews_the_key, start_nodes),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
