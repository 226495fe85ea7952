/* What the core and haven-data say to each other: what one writes, the other reads, and bad messages are
 * refused whole. */
#include "database/protocol.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

static struct data_settings settings(void)
{
        struct data_settings s = {.cluster = "shop",
                                  .group = "shop-db",
                                  .resource = "main",
                                  .self = 2,
                                  .data = "/var/lib/postgresql/15/main",
                                  .user = "postgres",
                                  .memory = "/var/lib/haven-data/shop-db.main/memory",
                                  .secret = "with \"quotes\" and \\"};

        s.node[0] = (struct data_node){.name = "alpha", .address = "10.0.0.1"};
        s.node[2] = (struct data_node){
                .name = "beta", .address = "fd00::2", .port = 5433}; /* 1 is of another group */
        return s;
}

static enum data_message_type read_text(const struct data_settings *s, const char *text,
                                        struct data_decoded_message *read)
{
        return data_message_decode(s, text, strlen(text), read);
}

static void test_settings(void **state)
{
        struct data_settings s = settings();
        struct data_decoded_message read;
        char text[DATA_MESSAGE_SIZE_MAX];
        size_t n = data_settings_encode(&s, text, sizeof(text));

        assert_int_equal(data_message_decode(nullptr, text, n, &read), DATA_MESSAGE_SETTINGS);
        assert_string_equal(read.settings.secret, s.secret);
        assert_string_equal(read.settings.node[read.settings.self].name, "beta");
        assert_int_equal(read.settings.node[data_node_find(&read.settings, "beta")].port, 5433);
        assert_int_equal(data_node_find(&read.settings, "gamma"), DATA_NO_NODE);
        assert_int_equal(data_settings_encode(&s, text, n - 1), 0);
}

/* Each side has its own numbers for nodes. */
static void test_want(void **state)
{
        struct data_settings s = settings(), theirs;
        struct data_desired_state want = {.goal = DATA_GOAL_PRIMARY,
                                          .epoch = {7, 129},
                                          .owner = 2,
                                          .wait = 1,
                                          .set = 5,
                                          .serial = 12,
                                          .committed = true,
                                          .mark = true,
                                          .strict = true,
                                          .asynchronous = 4,
                                          .delay = 3600,
                                          .begin = DATA_START_FORCED,
                                          .order = 1ULL << 40,
                                          .document = "0000000100000000a5"};
        struct data_decoded_message read;
        char text[DATA_MESSAGE_SIZE_MAX];

        data_message_decode(nullptr, text, data_settings_encode(&s, text, sizeof(text)), &read);
        theirs = read.settings;
        assert_int_equal(data_message_decode(&theirs, text,
                                             data_desired_state_encode(&s, &want, text, sizeof(text)), &read),
                         DATA_MESSAGE_DESIRED_STATE);
        assert_int_equal(read.desired.goal, DATA_GOAL_PRIMARY);
        assert_int_equal(epoch_compare(read.desired.epoch, want.epoch), 0);
        assert_int_equal(read.desired.owner, data_node_find(&theirs, "beta"));
        assert_int_equal(read.desired.wait, 1ULL << data_node_find(&theirs, "alpha"));
        assert_int_equal(__builtin_popcountll(read.desired.set), 2);
        assert_int_equal(read.desired.begin, DATA_START_FORCED);
        assert_string_equal(read.desired.document, want.document);
        assert_int_equal(read.desired.asynchronous, 1ULL << data_node_find(&theirs, "beta"));
        assert_true(read.desired.strict && read.desired.delay == want.delay);
        assert_true(read.desired.mark && read.desired.committed && read.desired.order == want.order);
}

static void test_is(void **state)
{
        struct data_settings s = settings();
        struct data_observed_state is = {
                .role = DATA_ROLE_PRIMARY,
                .epoch = {1, 2},
                .left = {1, 1},
                .data = DATA_REPLICA_VERIFIED,
                .full = true,
                .lag = 15,
                .position = INT64_MAX,
                .text = "primary; synchronous replica: alpha",
                .waits = 1,
                .complete = 1,
                .answers = 1,
                .warning[DATA_WARN_LOG_NOT_ARCHIVED] = "archiving fails",
                .reported_replicas = 1,
                .replica[0] = {.stream = DATA_STREAM_STREAMING, .behind_bytes = 5, .behind_seconds = 6}};
        struct data_decoded_message read;
        char text[DATA_MESSAGE_SIZE_MAX], again[DATA_MESSAGE_SIZE_MAX];

        assert_int_equal(
                data_message_decode(&s, text, data_observed_state_encode(&s, &is, text, sizeof(text)), &read),
                DATA_MESSAGE_OBSERVED_STATE);
        size_t n = data_observed_state_encode(&s, &is, text, sizeof(text));
        assert_int_equal(data_observed_state_encode(&s, &read.observed, again, sizeof(again)), n);
        assert_memory_equal(again, text, n);
        assert_int_equal(read.observed.position, is.position);
        assert_memory_equal(read.observed.warning, is.warning, sizeof(is.warning));
        assert_int_equal(
                data_message_decode(&s, text, data_event_encode("a \"clone\"", text, sizeof(text)), &read),
                DATA_MESSAGE_EVENT);
        assert_string_equal(read.event, "a \"clone\"");
}

static void test_bad_messages(void **state)
{
        static const char *const bad[] = {
                "",
                "[]",
                "{}",
                "{\"want\": \"lead\"}", /* in no epoch */
                "{\"want\": \"lead\", \"epoch\": \"7\"}",
                "{\"want\": \"lead\", \"epoch\": \"7.4294967296\"}",
                "{\"want\": \"lead\", \"epoch\": \"7.1\", \"wait\": [\"gamma\"]}", /* whom to wait for must be
                                                                                      known */
                "{\"want\": \"follow\", \"owner\": \"gamma\"}",
                "{\"want\": \"follow\", \"owner\": 5}",
                "{\"want\": \"rest\"}",
                "{\"want\": \"down\", \"want\": \"lead\"}",
                "{\"want\": \"down\", \"serial\": -1}",
                "{\"settings\": {}}",
        };
        struct data_settings s = settings();
        struct data_decoded_message read;

        for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
                assert_int_equal(read_text(&s, bad[i], &read), DATA_MESSAGE_INVALID);
                assert_true(read.error[0] != '\0');
        }
        assert_int_equal(read_text(nullptr, "{\"want\": \"down\"}", &read), DATA_MESSAGE_INVALID);
        assert_int_equal(read_text(&s, "{\"want\": \"down\", \"later\": [1]}", &read),
                         DATA_MESSAGE_DESIRED_STATE);
        /* What people read is made safe; a node that is no more is passed over. */
        assert_int_equal(read_text(&s,
                                   "{\"role\": \"down\", \"data\": \"none\", \"text\": \"a\\u001b[2J\", "
                                   "\"waits\": [\"gamma\"]}",
                                   &read),
                         DATA_MESSAGE_OBSERVED_STATE);
        assert_string_equal(read.observed.text, "a?[2J");
        assert_int_equal(read.observed.waits, 0);
        assert_int_equal(read.observed.lag, DATA_LAG_UNKNOWN);
}

int main(void)
{
        const struct CMUnitTest tests[] = {cmocka_unit_test(test_settings), cmocka_unit_test(test_want),
                                           cmocka_unit_test(test_is), cmocka_unit_test(test_bad_messages)};

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
