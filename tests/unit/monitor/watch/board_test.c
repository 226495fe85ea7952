/* Boards that exchange posts over a network that loses, doubles and delays them. */
#include "monitor/watch/alert_state.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define NODES 3

static uint32_t dice_state = 20260101;

static uint32_t dice(uint32_t sides)
{
        dice_state = dice_state * 1664525 + 1013904223;
        return (dice_state >> 8) % sides;
}

static void put(struct alert_state *b, const char *name, const char *value)
{
        int r = alert_state_put(b, alert_state_key(ALERT_RECORD_SERVICE_STATE, name),
                                ALERT_RECORD_SERVICE_STATE, value, strlen(value), 1000);

        assert_true(r == 0 || r == -EALREADY);
}

static const char *get(const struct alert_state *b, const char *name,
                       char text[static ALERT_STATE_VALUE_MAX + 1])
{
        const struct alert_record *r = alert_state_get(b, alert_state_key(ALERT_RECORD_SERVICE_STATE, name));

        if (r == nullptr)
                return "";
        memcpy(text, r->bytes, r->size);
        text[r->size] = '\0';
        return text;
}

/* One post each way between two; `loss` of 100 are lost. */
static void talk(struct alert_state *node[], int a, int b, uint32_t loss)
{
        uint8_t post[1200];
        size_t n = alert_state_encode_update(node[a], b, post, sizeof(post));

        if (n > 0 && dice(100) >= loss)
                assert_int_equal(alert_state_merge_update(node[b], a, post, n, nullptr, nullptr), 0);
        n = alert_state_encode_update(node[b], a, post, sizeof(post));
        if (n > 0 && dice(100) >= loss)
                assert_int_equal(alert_state_merge_update(node[a], b, post, n, nullptr, nullptr), 0);
}

static void talk_all(struct alert_state *node[], int count, uint32_t loss, int rounds)
{
        while (rounds-- > 0)
                for (int a = 0; a < count; a++)
                        for (int b = a + 1; b < count; b++)
                                talk(node, a, b, loss);
}

static bool quiet(struct alert_state *node[], int count)
{
        uint8_t post[1200];

        for (int a = 0; a < count; a++)
                for (int b = 0; b < count; b++)
                        if (a != b && alert_state_encode_update(node[a], b, post, sizeof(post)) > 0)
                                return false;
        return true;
}

static void make(struct alert_state *node[], int count)
{
        for (int i = 0; i < count; i++)
                node[i] = alert_state_new(100 + (uint32_t)i, 7000 + (uint64_t)i);
}

static void done(struct alert_state *node[], int count)
{
        for (int i = 0; i < count; i++)
                alert_state_free(node[i]);
}

static void record_reaches_all_nodes_and_traffic_stops(void **state)
{
        char text[ALERT_STATE_VALUE_MAX + 1];
        struct alert_state *node[NODES];

        make(node, NODES);
        assert_true(quiet(node, NODES));
        put(node[0], "web:http@a", "down");
        talk_all(node, NODES, 0, 4);
        assert_string_equal(get(node[1], "web:http@a", text), "down");
        assert_string_equal(get(node[2], "web:http@a", text), "down");
        assert_true(quiet(node, NODES));
        assert_true(alert_state_is_peer_synced(node[0], 1));
        alert_state_erase(node[2], alert_state_key(ALERT_RECORD_SERVICE_STATE, "web:http@a"), 1001);
        talk_all(node, NODES, 0, 4);
        assert_null(alert_state_get(node[0], alert_state_key(ALERT_RECORD_SERVICE_STATE, "web:http@a")));
        assert_true(
                alert_state_is_erased(node[1], alert_state_key(ALERT_RECORD_SERVICE_STATE, "web:http@a")));
        assert_true(quiet(node, NODES));
        done(node, NODES);
}

/* While a cluster is upgraded node by node. */
static void unknown_records_are_forwarded(void **state)
{
        uint64_t key = alert_state_key((enum alert_record_type)77, "later");
        struct alert_state *node[NODES];
        uint8_t *bytes;
        size_t n;

        make(node, NODES);
        assert_int_equal(alert_state_put(node[0], key, (enum alert_record_type)77, "new", 3, 1000), 0);
        for (int i = 0; i < 4; i++)
                talk(node, 0, 1, 0);
        assert_int_equal(alert_state_encode(node[1], &bytes, &n), 0); /* and it starts again */
        alert_state_free(node[1]);
        node[1] = alert_state_new(1, 99);
        assert_int_equal(alert_state_decode(node[1], bytes, n), 0);
        free(bytes);
        for (int i = 0; i < 4; i++)
                talk(node, 1, 2, 0);
        const struct alert_record *r = alert_state_get(node[2], key);
        assert_non_null(r);
        assert_int_equal(r->type, 77);
        assert_memory_equal(r->bytes, "new", 3);
        done(node, NODES);
}

static void later_write_wins_everywhere(void **state)
{
        char text[ALERT_STATE_VALUE_MAX + 1];
        struct alert_state *node[NODES];

        make(node, NODES);
        put(node[0], "x", "first");
        talk_all(node, NODES, 0, 4);
        put(node[1], "x", "second");
        put(node[1], "x", "third");
        put(node[0], "x", "other"); /* at the same time, apart, and one writing behind */
        talk_all(node, NODES, 0, 6);
        for (int i = 0; i < NODES; i++)
                assert_string_equal(get(node[i], "x", text), "third");
        done(node, NODES);
}

static void thousand_records_converge_despite_loss(void **state)
{
        char name[32], a[ALERT_STATE_VALUE_MAX + 1], b[ALERT_STATE_VALUE_MAX + 1];
        struct alert_state *node[NODES];

        make(node, NODES);
        for (int i = 0; i < 1000; i++) {
                snprintf(name, sizeof(name), "t%u", dice(300));
                snprintf(a, sizeof(a), "value %d", i);
                if (dice(5) == 0)
                        alert_state_erase(node[dice(NODES)],
                                          alert_state_key(ALERT_RECORD_SERVICE_STATE, name), 1000);
                else
                        put(node[dice(NODES)], name, a);
                talk_all(node, NODES, 60, 1);
        }
        talk_all(node, NODES, 0, 200);
        assert_true(quiet(node, NODES));
        for (int i = 0; i < 300; i++) {
                snprintf(name, sizeof(name), "t%d", i);
                assert_string_equal(get(node[0], name, a), get(node[1], name, b));
                assert_string_equal(get(node[0], name, a), get(node[2], name, b));
        }
        done(node, NODES);
}

static void returning_node_restores_no_erased_record(void **state)
{
        char text[ALERT_STATE_VALUE_MAX + 1];
        struct alert_state *node[2];
        uint8_t *saved;
        size_t n;

        make(node, 2);
        put(node[0], "mail", "undelivered");
        put(node[0], "kept", "yes");
        talk_all(node, 2, 0, 4);
        assert_int_equal(alert_state_encode(node[0], &saved, &n), 0);
        alert_state_free(node[0]); /* power cut */
        alert_state_erase(node[1], alert_state_key(ALERT_RECORD_SERVICE_STATE, "mail"),
                          1010); /* delivered by the other */
        node[0] = alert_state_new(100, 7777);
        assert_int_equal(alert_state_decode(node[0], saved, n), 0);
        assert_string_equal(get(node[0], "mail", text), "undelivered");
        assert_false(alert_state_is_peer_synced(node[0], 1));
        talk_all(node, 2, 0, 4);
        assert_true(alert_state_is_peer_synced(node[0], 1));
        assert_string_equal(get(node[0], "mail", text), "");
        assert_string_equal(get(node[1], "mail", text), "");
        assert_string_equal(get(node[1], "kept", text), "yes");
        put(node[0], "mail", "another"); /* its clock has gone on: a new writing is newer */
        talk_all(node, 2, 0, 4);
        assert_string_equal(get(node[1], "mail", text), "another");
        free(saved);
        done(node, 2);
}

static void tombstone_expires_after_a_week(void **state)
{
        struct alert_state *b = alert_state_new(1, 1);
        uint64_t key = alert_state_key(ALERT_RECORD_SERVICE_STATE, "x");

        put(b, "x", "1");
        put(b, "y", "1");
        alert_state_erase(b, key, 1000);
        assert_true(alert_state_is_erased(b, key));
        alert_state_erase(b, alert_state_key(ALERT_RECORD_SERVICE_STATE, "y"),
                          1000 + ALERT_STATE_TOMBSTONE_TTL_S);
        assert_true(alert_state_is_erased(b, key));
        put(b, "z", "1");
        alert_state_erase(b, alert_state_key(ALERT_RECORD_SERVICE_STATE, "z"),
                          1001 + ALERT_STATE_TOMBSTONE_TTL_S);
        assert_false(alert_state_is_erased(b, key));
        assert_true(alert_state_is_erased(b, alert_state_key(ALERT_RECORD_SERVICE_STATE, "y")));
        alert_state_free(b);
}

static void tombstones_are_limited(void **state)
{
        struct alert_state *b = alert_state_new(1, 1);
        char name[32];

        for (uint32_t i = 0; i < ALERT_STATE_TOMBSTONES_MAX + 10; i++) {
                snprintf(name, sizeof(name), "n%u", i);
                put(b, name, "1");
                alert_state_erase(b, alert_state_key(ALERT_RECORD_SERVICE_STATE, name), 1000 + i);
        }
        assert_false(alert_state_is_erased(b, alert_state_key(ALERT_RECORD_SERVICE_STATE, "n0")));
        assert_true(alert_state_is_erased(b, alert_state_key(ALERT_RECORD_SERVICE_STATE, name)));
        alert_state_free(b);
}

static void invalid_message_changes_nothing(void **state)
{
        struct alert_state *node[2];
        uint8_t post[1200];

        make(node, 2);
        put(node[0], "x", "value");
        talk_all(node, 2, 0, 1); /* they know each other, the record is on its way */
        put(node[0], "y", "value");
        size_t n = alert_state_encode_update(node[0], 1, post, sizeof(post));
        assert_true(n > 40);
        uint32_t seq = alert_state_sequence(node[1]);
        for (size_t cut = 0; cut < n; cut++) {
                if (cut == 32)
                        continue; /* a header alone is a post */
                uint8_t *exact = malloc(cut ? cut : 1);
                memcpy(exact, post, cut);
                int r = alert_state_merge_update(node[1], 0, exact, cut, nullptr, nullptr);
                assert_true(r == -EBADMSG || alert_state_sequence(node[1]) > seq);
                seq = alert_state_sequence(node[1]);
                free(exact);
        }
        for (int i = 0; i < 20000; i++) {
                memset(post, 0, sizeof(post));
                for (size_t k = 0; k < 80; k++)
                        post[k] = (uint8_t)dice(dice(2) ? 4 : 256);
                (void)alert_state_merge_update(node[1], 0, post, dice(100), nullptr, nullptr);
        }
        done(node, 2);
}

static void a_damaged_file_is_refused(void **state)
{
        struct alert_state *b = alert_state_new(1, 1), *again = alert_state_new(1, 2);
        uint8_t *bytes;
        size_t n;

        put(b, "x", "value");
        assert_int_equal(alert_state_encode(b, &bytes, &n), 0);
        for (size_t i = 0; i < n; i++) {
                bytes[i] ^= 1;
                assert_int_equal(alert_state_decode(again, bytes, n), -EBADMSG);
                bytes[i] ^= 1;
        }
        assert_int_equal(alert_state_decode(again, bytes, n - 1), -EBADMSG);
        assert_int_equal(alert_state_decode(again, bytes, n), 0);
        free(bytes);
        alert_state_free(b);
        alert_state_free(again);
}

static void a_node_that_lost_its_state_gets_its_own_records_back(void **state)
{
        struct alert_state *node[2];
        char text[ALERT_STATE_VALUE_MAX + 1];

        make(node, 2);
        put(node[0], "web", "silenced");
        talk_all(node, 2, 0, 5);
        alert_state_free(node[0]);
        node[0] = alert_state_new(100, 8000);
        put(node[0], "mail", "ok"); /* A node contacts its peers only once it has a record. */
        talk_all(node, 2, 0, 5);
        assert_string_equal(get(node[0], "web", text), "silenced");
        assert_true(quiet(node, 2));
        done(node, 2);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(a_node_that_lost_its_state_gets_its_own_records_back),
                cmocka_unit_test(record_reaches_all_nodes_and_traffic_stops),
                cmocka_unit_test(unknown_records_are_forwarded),
                cmocka_unit_test(later_write_wins_everywhere),
                cmocka_unit_test(thousand_records_converge_despite_loss),
                cmocka_unit_test(returning_node_restores_no_erased_record),
                cmocka_unit_test(tombstone_expires_after_a_week),
                cmocka_unit_test(tombstones_are_limited),
                cmocka_unit_test(invalid_message_changes_nothing),
                cmocka_unit_test(a_damaged_file_is_refused),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
