/* The recorded messages and files of haven-data, and the stream of a full copy of MariaDB. */
#include "recording.h"

#include "base/cleanup.h"
#include "base/net/socket.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "database/drbd/drbd.h"
#include "database/mariadb/clone/encrypted_stream.h"
#include "database/operation_protocol.h"
#include "database/persistent_state.h"
#include "database/replay_target.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define MESSAGES "4301bd2a/database-helper.txt"
#define FILES    "4301bd2a/database-state.txt"
#define HANDLER  "4301bd2a/drbd-handler.txt"
#define STREAM   "4301bd2a/mariadb-stream.txt"

enum { ALPHA, BETA };

static struct data_decoded_message m;
static char text[DATA_MESSAGE_SIZE_MAX];

/* Decodes a message into `m`, and verifies that nothing of it was lost. */
static void decode(const char *sample, const char *label, enum data_message_type type)
{
        struct recording r = recording_get(sample, label);
        const struct data_settings *s = &m.settings;

        assert_int_equal(data_message_decode(s, r.text, r.size, &m), type);
        size_t n = type == DATA_MESSAGE_SETTINGS ? data_settings_encode(s, text, sizeof(text))
                   : type == DATA_MESSAGE_DESIRED_STATE
                           ? data_desired_state_encode(s, &m.desired, text, sizeof(text))
                   : type == DATA_MESSAGE_OBSERVED_STATE
                           ? data_observed_state_encode(s, &m.observed, text, sizeof(text))
                           : data_event_encode(m.event, text, sizeof(text));
        assert_json_as_recorded(r, text, n);
}

static void test_messages(void **state)
{
        const struct epoch epoch = {1, 192};

        decode(MESSAGES, "settings", DATA_MESSAGE_SETTINGS);
        assert_string_equal(m.settings.data, "/var/lib/postgresql/15/main");
        assert_string_equal(m.settings.node[BETA].address, "10.77.0.2");
        assert_true(m.settings.self == ALPHA && m.settings.virtual_ips.count == 1 &&
                    m.settings.sources.count == 4);

        decode(MESSAGES, "desired", DATA_MESSAGE_DESIRED_STATE);
        assert_true(m.desired.goal == DATA_GOAL_PRIMARY && epoch_equal(m.desired.epoch, epoch));
        assert_true(m.desired.wait == 1 << BETA && m.desired.set == 3 && m.desired.serial == 2);
        assert_true(m.desired.committed && m.desired.stale && !m.desired.mark && !m.desired.superseded);

        decode(MESSAGES, "observed", DATA_MESSAGE_OBSERVED_STATE);
        assert_true(m.observed.role == DATA_ROLE_PRIMARY && m.observed.data == DATA_REPLICA_VERIFIED);
        assert_true(m.observed.position == 50540472 && m.observed.waits == 1 << BETA &&
                    m.observed.complete == 0);
        assert_true(m.observed.replica[BETA].stream == DATA_STREAM_STREAMING && !m.observed.left_on_request);

        decode(MESSAGES, "left", DATA_MESSAGE_OBSERVED_STATE);
        assert_true(m.observed.role == DATA_ROLE_DOWN && epoch_equal(m.observed.left, epoch));
        assert_true(m.observed.left_on_request);

        decode(MESSAGES, "event", DATA_MESSAGE_EVENT);
        assert_true(text_starts_with(m.event, "stopping the server, because systemd"));
}

static void test_operation(void **state)
{
        struct recording r = recording_get(MESSAGES, "call");
        struct data_operation_request call;
        struct data_operation_report report;

        assert_true(data_request_decode(r.text, r.size, &call));
        assert_true(call.id == 2576790148 && call.operation == DATA_OP_CHECK_RESTART &&
                    call.expires == 1192400);
        assert_json_as_recorded(r, text, data_request_encode(&call, text, sizeof(text)));

        r = recording_get(MESSAGES, "report");
        assert_true(data_report_decode(r.text, r.size, &report));
        assert_true(report.call == call.id && report.state == DATA_OP_STATE_DONE && report.ready &&
                    report.pid == 273);
        assert_json_as_recorded(r, text, data_report_encode(&report, text, sizeof(text)));
}

static void test_superseded(void **state)
{
        decode(MESSAGES, "settings", DATA_MESSAGE_SETTINGS);
        decode("4301bd2a/database-superseded.txt", "desired", DATA_MESSAGE_DESIRED_STATE);
        assert_true(m.desired.goal == DATA_GOAL_REPLICA && m.desired.owner == ALPHA &&
                    m.desired.set == 1 << ALPHA);
        assert_true(m.desired.superseded);
}

static void test_disk_speed_and_comparison(void **state)
{
        static const char desired[] = "{\"want\":\"follow\",\"slow\":[\"beta\"],\"older_peer\":true}";
        static const char observed[] =
                "{\"role\":\"follower\",\"data\":\"marked\",\"write_ms\":250,\"warnings\":{\"differ\":\"4 KiB\"}}";

        decode(MESSAGES, "settings", DATA_MESSAGE_SETTINGS);
        assert_int_equal(data_message_decode(&m.settings, desired, strlen(desired), &m),
                         DATA_MESSAGE_DESIRED_STATE);
        assert_true(m.desired.slow == 1 << BETA && m.desired.has_older_peer);
        assert_int_equal(data_message_decode(&m.settings, observed, strlen(observed), &m),
                         DATA_MESSAGE_OBSERVED_STATE);
        assert_int_equal(m.observed.write_ms, 250);
        assert_string_equal(m.observed.warning[DATA_WARN_COPIES_DIFFER], "4 KiB");
        assert_int_equal(data_operation_from_name("verify"), DATA_OP_VERIFY);
}

static void test_unit_and_replay(void **state)
{
        static const char sample[] = "55e97e63/database-unit.txt";
        struct recording r = recording_get(sample, "replay");
        struct data_operation_request call;

        assert_true(data_request_decode(r.text, r.size, &call));
        assert_true(call.operation == DATA_OP_REPLAY && call.seconds == 1748786400);
        decode(MESSAGES, "settings", DATA_MESSAGE_SETTINGS);
        decode(sample, "locked", DATA_MESSAGE_OBSERVED_STATE);
        assert_true(text_starts_with(m.observed.warning[DATA_WARN_COMMITS_LOCKED], "all commits"));
        decode(sample, "suspended", DATA_MESSAGE_OBSERVED_STATE);
        assert_true(m.observed.suspended && m.observed.answers_unknown && !m.observed.out_of_service);
        decode(sample, "stopped", DATA_MESSAGE_OBSERVED_STATE);
        assert_true(m.observed.out_of_service && m.observed.role == DATA_ROLE_PRIMARY);
        decode(sample, "moving", DATA_MESSAGE_DESIRED_STATE);
        assert_true(m.desired.moving && m.desired.goal == DATA_GOAL_PRIMARY);
}

/* Decodes a recorded message in which `old` has been replaced. */
static void decode_changed(const char *label, const char *old, const char *fresh, enum data_message_type type)
{
        struct recording r = recording_get(MESSAGES, label);
        const char *at = memmem(r.text, r.size, old, strlen(old));

        assert_non_null(at);
        const char *rest = at + strlen(old);
        size_t n = text_format(text, sizeof(text), "%.*s%s%.*s", (int)(at - r.text), r.text, fresh,
                               (int)(r.text + r.size - rest), rest);
        assert_int_equal(data_message_decode(&m.settings, text, n, &m), type);
}

static void test_switchover_loss(void **state)
{
        decode(MESSAGES, "settings", DATA_MESSAGE_SETTINGS);
        decode_changed("desired", "{", "{\"stays\":true,", DATA_MESSAGE_DESIRED_STATE);
        assert_true(m.desired.stays);
        decode_changed("observed", "{}", "{\"volatile_tables\":\"carts\",\"unlogged_writes\":\"session 9\"}",
                       DATA_MESSAGE_OBSERVED_STATE);
        assert_string_equal(m.observed.warning[DATA_WARN_VOLATILE_TABLES], "carts");
        assert_string_equal(m.observed.warning[DATA_WARN_UNLOGGED_WRITES], "session 9");
}

static void test_state_and_marker(void **state)
{
        struct data_settings *s = &m.settings;
        struct data_persistent_state saved;

        decode(MESSAGES, "settings", DATA_MESSAGE_SETTINGS);
        text_copy(s->memory, sizeof(s->memory), recording_save(recording_get(FILES, "memory"), "memory"));
        assert_int_equal(data_state_load(s, &saved), 0);
        assert_true(epoch_equal(saved.epoch, (struct epoch){1, 192}) && epoch_equal(saved.led, saved.epoch));
        assert_true(saved.serial == 2 && !saved.unproven && !saved.seen_out && !saved.left &&
                    !saved.restored);
        assert_string_equal(saved.mount, "/var");
        assert_true(text_starts_with(saved.note, "position=50450040 replacing=0"));

        recording_save(recording_get(FILES, "haven.mark"), DATA_MARKER_FILE);
        text_copy(s->data, sizeof(s->data), recording_directory());
        saved.mount[0] = '\0';
        assert_int_equal(data_marker_validate(s, &saved), DATA_REPLICA_VERIFIED);
        saved.serial++;
        assert_int_equal(data_marker_validate(s, &saved), DATA_REPLICA_STALE);
}

static void test_lineage(void **state)
{
        static const char sample[] = "next/history.txt";
        static struct data_settings s;
        struct data_persistent_state saved;

        decode(MESSAGES, "settings", DATA_MESSAGE_SETTINGS);
        decode(sample, "desired", DATA_MESSAGE_DESIRED_STATE);
        assert_true(m.desired.lineage == 1799569723 && m.desired.unconfirmed);
        decode(sample, "observed", DATA_MESSAGE_OBSERVED_STATE);
        assert_true(m.observed.lineage == 1799569723 && m.observed.data == DATA_REPLICA_STALE);

        assert_int_equal(
                data_state_identify(recording_save(recording_get(sample, "shop.main/memory"), "memory"), &s),
                0);
        assert_int_equal(data_state_load(&s, &saved), 0);
        assert_true(saved.lineage == 1799569723 && saved.suspect && saved.unproven);
}

static void test_replay_target(void **state)
{
        static struct data_context d;

        recording_save(recording_get("55e97e63/database-replay.txt", "replay-target"), "replay-target");
        text_format(d.settings.memory, sizeof(d.settings.memory), "%s/memory", recording_directory());
        assert_int_equal(data_target_load(&d), 0);
        assert_string_equal(data_target_format(d.replay_target, (char[DATA_TIME_TEXT_SIZE]){0}),
                            "2027-01-04 02:36:22+00");
}

static void assert_handler_exchange(struct drbd_handler_socket *handler, const char *word)
{
        struct recording request = recording_get(HANDLER, PATH_FORMAT("%s/request", word));
        auto_close int fd = socket_connect_unix(PATH_FORMAT("%s/handler", recording_directory()),
                                                SOCK_SEQPACKET, span_s(10));
        char reply[8];

        assert_int_equal(send(fd, request.bytes, request.size, 0), request.size);
        drbd_handler_accept_requests(handler);
        drbd_handler_reply_all(handler, DRBD_FENCE_PEER_OUTDATED);
        ssize_t n = recv(fd, reply, sizeof(reply), 0);
        assert_bytes_as_recorded(recording_get(HANDLER, PATH_FORMAT("%s/reply", word)), reply, (size_t)n);
}

static void test_drbd_handler(void **state)
{
        struct drbd_handler_socket handler;

        assert_int_equal(drbd_handler_listen(&handler, PATH_FORMAT("%s/handler", recording_directory())), 0);
        assert_handler_exchange(&handler, "fence-peer");
        assert_false(handler.split_brain);
        assert_handler_exchange(&handler, "split-brain");
        assert_true(handler.split_brain);
        close(handler.listen_fd);
}

static void test_mariadb_stream(void **state)
{
        auto_close int fd = recording_open_socket(recording_get(STREAM, "sender"));
        static uint8_t bytes[STREAM_CHUNK_SIZE];
        struct maria_stream s;
        bool is_last;
        size_t n;

        assert_true(sodium_init() >= 0);
        assert_true(
                maria_stream_init_receiver(&s, fd, "secret", recording_get(STREAM, "receiver").bytes, bytes));
        assert_memory_equal(bytes, "\0\x20\0\0\0\0\0\0", STREAM_FIRST_MESSAGE_SIZE);
        assert_true(maria_stream_receive(&s, bytes, &n, &is_last) && n == 11 && !is_last);
        assert_memory_equal(bytes, "the backup\n", n);
        assert_true(maria_stream_receive(&s, bytes, &n, &is_last) && n == 0 && is_last);
        assert_int_equal(read(fd, bytes, 1), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_messages),
                cmocka_unit_test(test_operation),
                cmocka_unit_test(test_superseded),
                cmocka_unit_test(test_unit_and_replay),
                cmocka_unit_test(test_switchover_loss),
                cmocka_unit_test(test_state_and_marker),
                cmocka_unit_test(test_mariadb_stream),
                cmocka_unit_test(test_replay_target),
                cmocka_unit_test(test_disk_speed_and_comparison),
                cmocka_unit_test(test_drbd_handler),
                cmocka_unit_test(test_lineage),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
