/* The recorded alert state of a pair, and the records that src/monitor reads. */
#include "recording.h"

#include "monitor/alert/alert_queue.c" /* NOLINT(bugprone-suspicious-include): for has_turn() */

#include "base/cleanup.h"
#include "monitor/watch/trap_record.h"
#include "net/heartbeat/packet.h"

#define STATE "4301bd2a/state.txt"

enum { ALPHA, BETA };

static struct alert_state *alerts;

static int load(void **state)
{
        struct recording r = recording_get(STATE, "alpha/watch");

        alerts = alert_state_new(text_hash("alpha"), 1);
        return alert_state_decode(alerts, r.bytes, r.size);
}

static int unload(void **state)
{
        alert_state_free(alerts);
        return 0;
}

static struct recording get_only_record(enum alert_record_type type)
{
        const struct alert_record *r = alert_state_next(&(struct alert_cursor){alerts, type});

        assert_int_equal(alert_state_count(alerts, type), 1);
        return (struct recording){.bytes = r->bytes, .size = r->size};
}

static void test_file_is_written_as_it_was_read(void **state)
{
        static const size_t count[] = {0, 3, 1, 1, 1, 1, 1, 3, 1, 1, 4, 4, 1, 0, 2, 1, 1};
        auto_free uint8_t *bytes = nullptr;
        size_t n;

        for (size_t type = 1; type < sizeof(count) / sizeof(count[0]); type++)
                assert_int_equal(alert_state_count(alerts, (enum alert_record_type)type), count[type]);
        assert_int_equal(alert_state_encode(alerts, &bytes, &n), 0);
        assert_bytes_as_recorded(recording_get(STATE, "alpha/watch"), bytes, n);
}

static void test_changes_in_a_heartbeat(void **state)
{
        struct recording r = recording_get("4301bd2a/heartbeat-alert-state.txt", "body");
        struct alert_state *beta = alert_state_new(text_hash("beta"), 0x759c699d8c422a88);
        static struct message message;
        size_t n;

        assert_int_equal(packet_decode(r.bytes, r.size, &message), PACKET_ACCEPTED);
        const uint8_t *update = packet_find_piggyback(r.bytes, r.size, &n);
        assert_int_equal(alert_state_merge_update(beta, ALPHA, update, n, nullptr, nullptr), 0);
        const struct alert_record *note = alert_state_get(
                beta, alert_state_key(ALERT_RECORD_AGENT_SHARED_DATA, "ip 10.77.0.0/24 alpha"));
        assert_non_null(note);
        assert_true(note->clock == 2 && note->author == text_hash("alpha") && note->wall_s == 1798979568);
        assert_memory_equal(note->bytes, "ip 10.77.0.0/24 alpha\00010.77.0.1", note->size);
        assert_int_equal(alert_state_sequence(beta), 12);
        alert_state_free(beta);
}

static void test_notification(void **state)
{
        struct recording r = get_only_record(ALERT_RECORD_NOTIFICATION);
        uint8_t bytes[NOTIFICATION_RECORD_MAX];
        struct notification n;

        assert_int_equal(notification_decode(r.bytes, r.size, &n), 0);
        assert_true(n.event == ALERT_DOWN && n.wall_us == 0x66429923ea195 && n.recipient[0] == '\0');
        assert_string_equal(n.alert, "pager");
        assert_string_equal(n.kind, "watch");
        assert_string_equal(n.subject, "night:ssh@10.77.0.200");
        assert_string_equal(n.text, "tcp 10.77.0.200:22: connection refused");
        assert_string_equal(n.node, "alpha");
        assert_bytes_as_recorded(r, bytes, notification_encode(&n, bytes));
}

static void test_trap(void **state)
{
        struct recording r = get_only_record(ALERT_RECORD_LAST_TRAP);
        uint8_t bytes[TRAP_RECORD_SIZE_MAX];
        struct trap_record trap;

        assert_int_equal(trap_record_decode(r.bytes, r.size, &trap), 0);
        assert_true(trap.status == 1 && trap.wall_us == 0x66429934f686c);
        assert_string_equal(trap.name, "night:backup@10.77.0.200/trap");
        assert_string_equal(trap.message, "tape is full");
        assert_bytes_as_recorded(r, bytes, trap_record_encode(&trap, bytes));
}

static void test_delivery_history(void **state)
{
        struct recording r = get_only_record(ALERT_RECORD_DELIVERY_HISTORY);
        uint8_t bytes[DELIVERY_HISTORY_RECORD_MAX];
        struct delivery_history history;

        assert_int_equal(delivery_history_decode(r.bytes, r.size, &history), 0);
        assert_true(history.count == 1 && history.entry[0].messages == 1);
        assert_int_equal(history.entry[0].wall_us, 0x66429923f901d);
        assert_bytes_as_recorded(r, bytes, delivery_history_encode(&history, bytes));
}

/* The record gives the turn to beta. A leader keeps a turn of another node, and erases its own. */
static void test_turn_to_deliver(void **state)
{
        struct config_node nodes[] = {
                {.id = text_hash("alpha")}, {.id = text_hash("beta")}, {.id = text_hash("gamma")}};
        const struct config config = {.node = nodes, .node_count = 3};
        struct alert_queue queue = {.config = &config,
                                    .alert_state = alerts,
                                    .role = ALERT_QUEUE_LEADER,
                                    .online_peers = 1 << BETA};
        struct alert_destination pager = {.queue = &queue, .name = "pager"};

        assert_false(has_turn(&pager, &(struct config_alert){0}, instant_now()));
        assert_int_equal(get_only_record(ALERT_RECORD_DELIVERY_TURN).size, 12);
        queue.self = queue.leader = BETA;
        assert_false(has_turn(&pager, &(struct config_alert){0}, instant_now()));
        assert_true(has_turn(&pager, &(struct config_alert){0}, instant_now()));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_file_is_written_as_it_was_read),
                cmocka_unit_test(test_changes_in_a_heartbeat),
                cmocka_unit_test(test_notification),
                cmocka_unit_test(test_trap),
                cmocka_unit_test(test_delivery_history),
                cmocka_unit_test(test_turn_to_deliver),
        };

        return cmocka_run_group_tests(tests, load, unload);
}
