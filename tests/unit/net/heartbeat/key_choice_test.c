/* Two nodes whose key files are changed at any time, in any order, and to anything with a key in common:
 * neither is ever silent for the other, and when both want the same key they seal with it. */
#include "net/heartbeat/key_choice.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define SILENT_MAX 3 /* heartbeats in a row that may be lost; five make a node dead */

struct end {
        struct packet_cipher seal; /* ids alone matter here */
        struct key_choice choice;
        uint32_t seq, heard; /* numbers of its newest message, and of the other's that it has heard */
        int silent;          /* heartbeats in which the other has heard nothing of it */
        uint32_t last_key;
};

static const uint32_t rings[][2] = {{1, 0}, {1, 2}, {2, 1}, {2, 0}, {2, 3}, {3, 2}, {3, 1}, {3, 0}};
#define RINGS (sizeof(rings) / sizeof(rings[0]))

static void set_ring(struct end *e, size_t ring)
{
        e->seal.count = rings[ring][1] ? 2 : 1;
        e->seal.key[0].id = rings[ring][0];
        e->seal.key[1].id = rings[ring][1];
        key_choice_on_keys_changed(&e->choice, &e->seal);
}

static bool share(const struct end *a, const struct end *b)
{
        return cipher_has_key(&a->seal, b->seal.key[0].id) ||
               (b->seal.count == 2 && cipher_has_key(&a->seal, b->seal.key[1].id));
}

static void send_one(struct end *from, struct end *to)
{
        uint32_t key = from->seal.key[key_choice_select(&from->choice, &from->seal, ++from->seq)].id;

        from->last_key = key;
        if (!cipher_has_key(&to->seal, key))
                return;
        from->silent = 0;
        to->heard = from->seq;
        key_choice_on_message(&to->choice, &to->seal, key, from->heard);
}

/* Each says something in a beat; the one that leads is answered at once, and one may say more. */
static bool beat(struct end *a, struct end *b)
{
        bool first = rand() % 2;

        a->silent++;
        b->silent++;
        send_one(first ? a : b, first ? b : a);
        send_one(first ? b : a, first ? a : b);
        if (rand() % 4 == 0)
                send_one(a, b);
        return a->silent <= SILENT_MAX && b->silent <= SILENT_MAX;
}

static void nodes_with_a_common_key_communicate(void **state)
{
        for (int story = 0; story < 20000; story++) {
                struct end a = {0}, b = {0};
                srand((unsigned)story);
                set_ring(&a, 0);
                set_ring(&b, 0);
                for (int change = 0; change < 8; change++) {
                        struct end *one = rand() % 2 ? &a : &b, *other = one == &a ? &b : &a, before = *one;
                        set_ring(one, (size_t)rand() % RINGS);
                        /* a reload refuses a file without the key by which the other is heard */
                        if (!share(&a, &b) ||
                            !cipher_has_key(&one->seal, other->last_key ? other->last_key : 1))
                                *one = before;
                        for (int i = rand() % 200; i >= 0; i--)
                                assert_true(beat(&a, &b));
                }
        }
}

static void nodes_converge_on_their_preferred_key(void **state)
{
        static const size_t orders[][4] = {{1, 1, 2, 2}, {2, 2, 2, 2}, {2, 1, 2, 2}, {1, 2, 2, 2}};

        for (int k = 0; k < 400; k++) {
                struct end a = {0}, b = {0};
                const size_t *order = orders[k % 4];
                srand((unsigned)k);
                set_ring(&a, 0);
                set_ring(&b, 0);
                assert_true(beat(&a, &b));
                for (int step = 0; step < 4; step++) {
                        set_ring(step % 2 ? &b : &a, order[step]);
                        for (int i = rand() % 100 + 2; i > 0; i--)
                                assert_true(beat(&a, &b));
                }
                assert_int_equal(a.last_key, 2);
                assert_int_equal(b.last_key, 2);
        }
}

static void starting_node_is_accepted_with_either_key(void **state)
{
        for (size_t i = 0; i < RINGS; i++)
                for (size_t k = 0; k < RINGS; k++) {
                        struct end a = {0}, b = {0};
                        set_ring(&a, i);
                        set_ring(&b, k);
                        for (int n = 0; share(&a, &b) && n < 200; n++)
                                assert_true(beat(&a, &b));
                }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(nodes_with_a_common_key_communicate),
                cmocka_unit_test(nodes_converge_on_their_preferred_key),
                cmocka_unit_test(starting_node_is_accepted_with_either_key),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
