#include "net/heartbeat/packet.h"

#include "../../cluster/sample.h"
#include "base/text.h"
#include "message_sample.h"
#include "net/heartbeat/cipher.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static struct message message, back;
static uint8_t body[PACKET_BODY_MAX];
static uint8_t opened[PACKET_BODY_MAX];
static uint8_t packet[PACKET_MAX + 1];

static struct packet_cipher make_seal(const char *cluster, uint8_t first, uint8_t second)
{
        struct keyring keys = {.count = second ? 2 : 1};
        struct packet_cipher s;

        memset(keys.key[0].secret, first, KEY_BYTES);
        memset(keys.key[1].secret, second, KEY_BYTES);
        cipher_init(&s, cluster, &keys);
        return s;
}

/* The sample message as a packet of cluster "shop", key 0x01.., with a fixed nonce. */
static size_t sample_packet(void)
{
        struct packet_cipher s = make_seal("shop", 1, 0);
        uint8_t nonce[CIPHER_NONCE_SIZE];

        for (size_t i = 0; i < sizeof(nonce); i++)
                nonce[i] = (uint8_t)(0xa0 + i);
        sample_message(&message);
        int n = packet_encode(&message, body, sizeof(body));
        assert_true(n > 0);
        n = cipher_encrypt_with_nonce(&s, nonce, body, (size_t)n, packet, sizeof(packet));
        assert_true(n > 0);
        return (size_t)n;
}

static void assert_refused(enum packet_result got, enum packet_result expected)
{
        if (got != expected)
                fail_msg("refused as \"%s\", not as \"%s\"", packet_result_name(got),
                         packet_result_name(expected));
}

static enum packet_result open_with(const struct packet_cipher *s, size_t n)
{
        size_t opened_n = 0;
        enum packet_result r = cipher_decrypt(s, packet, n, opened, &opened_n);

        return r == PACKET_ACCEPTED ? packet_decode(opened, opened_n, &back) : r;
}

static void message_round_trips(void **state)
{
        struct packet_cipher s = make_seal("shop", 1, 0);
        uint64_t seed = 3;

        for (int i = 0; i < 1000; i++) {
                sample_random_message(&seed, &message);
                int n = packet_encode(&message, body, sizeof(body));
                assert_true(n > 0);
                n = cipher_encrypt(&s, body, (size_t)n, packet, sizeof(packet));
                assert_true(n > 0);
                assert_refused(open_with(&s, (size_t)n), PACKET_ACCEPTED);
                assert_true(sample_messages_equal(&message, &back));
        }
}

/* A 115200 baud line carries eleven bytes a millisecond. */
static void idle_packet_is_small(void **state)
{
        assert_in_range(sample_packet(), 100, 184);
}

static void the_largest_message_fits_a_packet(void **state)
{
        struct packet_cipher s = make_seal("shop", 1, 0);

        sample_largest_message(&message);
        int n = packet_encode(&message, body, sizeof(body));
        assert_in_range(n, 12000, PACKET_BODY_MAX);
        for (int size = 0; size < n; size += 37)
                assert_int_equal(packet_encode(&message, opened, (size_t)size), -EMSGSIZE);
        assert_int_equal(cipher_encrypt(&s, body, (size_t)n, packet,
                                        (size_t)n + PACKET_HEADER_SIZE + PACKET_TAG_SIZE - 1),
                         -EMSGSIZE);
        n = cipher_encrypt(&s, body, (size_t)n, packet, PACKET_MAX);
        assert_true(n > 0);
        assert_refused(open_with(&s, (size_t)n), PACKET_ACCEPTED);
        assert_true(sample_messages_equal(&message, &back));
}

/* Two releases that write other bytes under one version do not hear each other. */
static void encoding_matches_the_golden_files(void **state)
{
        uint8_t golden[PACKET_MAX];
        size_t n = sample_packet();

        size_t golden_n = sample_golden(GOLDEN "/body-1.hex", golden, sizeof(golden));
        assert_int_equal(n - PACKET_HEADER_SIZE - PACKET_TAG_SIZE, golden_n);
        assert_memory_equal(body, golden, golden_n);
        golden_n = sample_golden(GOLDEN "/packet-1.hex", golden, sizeof(golden));
        assert_int_equal(n, golden_n);
        assert_memory_equal(packet, golden, golden_n);
}

/* What a node of an earlier release passes over: it hears the rest. */
static void replica_reports_are_an_optional_field(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];

        sample_message(&message);
        message.replica_count = 2;
        message.replica[0] = (struct replica_report){.group = text_hash("db"),
                                                     .state = REPLICA_DATA_MARKED,
                                                     .position = 0x1000,
                                                     .requested = 3,
                                                     .serial = 12,
                                                     .epoch = {3, 2}};
        message.replica[1] = (struct replica_report){
                .group = text_hash("web"), .state = REPLICA_DATA_NONE, .primary_exited = true};
        int n = packet_encode(&message, body, sizeof(body));
        size_t golden_n = sample_golden(GOLDEN "/body-1-copies.hex", golden, sizeof(golden));
        assert_int_equal(n, golden_n);
        assert_memory_equal(body, golden, golden_n);
        assert_refused(packet_decode(golden, golden_n, &back), PACKET_ACCEPTED);
        assert_true(sample_messages_equal(&message, &back));

        size_t before_n = sample_golden(GOLDEN "/body-1.hex", golden, sizeof(golden));
        assert_int_equal(before_n + 3 + 33 + 13, n);
        assert_memory_equal(body, golden, before_n);
        assert_false(back.replica[0].settled);
        assert_false(back.replica[0].is_new);
        body[before_n + 3 + 4] |= 0x20; /* a flag that earlier releases ignore */
        assert_refused(packet_decode(body, (size_t)n, &back), PACKET_ACCEPTED);
        assert_true(back.replica[0].settled && !back.replica[0].is_new);
        body[before_n + 3 + 4] |= 0x10; /* another one */
        assert_refused(packet_decode(body, (size_t)n, &back), PACKET_ACCEPTED);
        assert_true(back.replica[0].is_new);
        assert_int_equal(packet_encode(&back, golden, sizeof(golden)), n);
        assert_memory_equal(body, golden, (size_t)n);
        body[before_n + 3 + 4] = (uint8_t)REPLICA_DATA_STATE_COUNT;
        assert_refused(packet_decode(body, (size_t)n, &back), PACKET_BAD_VALUE);
}

static void sync_candidates_are_sent_as_recorded(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-copies.hex", golden, sizeof(golden));

        assert_refused(packet_decode(golden, n, &message), PACKET_ACCEPTED);
        message.replica[0].candidates = 6;
        n = sample_golden(GOLDEN "/body-1-candidates.hex", golden, sizeof(golden));
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
        assert_true(sample_messages_equal(&message, &back));
        golden[n - 9] ^= 1; /* a group without a report */
        assert_refused(packet_decode(golden, n, &back), PACKET_BAD_VALUE);
}

static void partial_groups_are_sent_as_recorded(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-partial.hex", golden, sizeof(golden));

        sample_message(&message);
        message.not_ready = 1;
        message.group[0].partial = PARTIAL_DEGRADED | 2;
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
        assert_true(sample_messages_equal(&message, &back));
        golden[n - 2] ^= 1; /* a group without a report */
        assert_refused(packet_decode(golden, n, &back), PACKET_BAD_VALUE);
}

static void groups_out_of_service_are_sent_as_recorded(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-out-of-service.hex", golden, sizeof(golden));

        sample_message(&message);
        message.group[0].degraded = message.group[0].out_of_service = true;
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
        assert_true(sample_messages_equal(&message, &back));
}

static void kept_connections_are_sent_as_recorded(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-kept.hex", golden, sizeof(golden));

        sample_message(&message);
        message.group[1].kept = 1000;
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
        assert_int_equal(back.group[1].kept, 1000);
        golden[n - 5] ^= 1; /* a group without a report */
        assert_refused(packet_decode(golden, n, &back), PACKET_BAD_VALUE);
}

static void verifications_are_sent_as_recorded(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-planned.hex", golden, sizeof(golden));

        sample_message(&message);
        message.command =
                (struct cluster_command){.type = COMMAND_STANDBY, .id = 5, .node = 1, .checked = true};
        message.group[0].verification = VERIFICATION_PENDING;
        message.group[1].verification = VERIFICATION_FAILED;
        message.group[0].pinned = true;
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
        assert_true(sample_messages_equal(&message, &back) && back.command.checked && back.group[0].pinned);
        assert_int_equal(back.group[0].verification, VERIFICATION_PENDING);
        assert_int_equal(back.group[1].verification, VERIFICATION_FAILED);
}

static void repairs_and_last_sync_sets_are_sent_as_recorded(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-repair.hex", golden, sizeof(golden));

        sample_message(&message);
        message.group[0].repair = 0x0a0b0c0d;
        message.replica_count = 1;
        message.replica[0] = (struct replica_report){
                .group = message.group[1].group, .last_known = {.version = {2, 1, 9}, .voters = 7, .set = 6}};
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
        assert_int_equal(packet_encode(&back, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
}

static void write_times_are_sent_as_recorded(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-write-time.hex", golden, sizeof(golden));

        sample_message(&message);
        message.replica_count = 1;
        message.replica[0] = (struct replica_report){.group = message.group[1].group, .write_ms = 250};
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
        assert_int_equal(back.replica[0].write_ms, 250);
}

static void delayed_stops_are_sent_as_recorded(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-delayed-stop.hex", golden, sizeof(golden));

        sample_message(&message);
        message.group[0].awaits_programs = message.group[0].still_serves = true;
        message.group[1].awaits_programs = true;
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
        assert_true(back.group[0].awaits_programs && back.group[0].still_serves);
        assert_true(back.group[1].awaits_programs && !back.group[1].still_serves);
}

static void maintenance_commands_are_sent_as_recorded(void **state)
{
        static const enum cluster_command_type kinds[] = {
                COMMAND_GROUP_MAINTENANCE_ON, COMMAND_GROUP_MAINTENANCE_OFF, COMMAND_NODE_MAINTENANCE_ON,
                COMMAND_NODE_MAINTENANCE_OFF};
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-maintenance.hex", golden, sizeof(golden));
        uint8_t *section = memmem(golden, n, "\6\0\x16\x0c", 4);

        assert_non_null(section);
        for (size_t i = 0; i < ARRAY_SIZE(kinds); i++, section[3]++) {
                sample_message(&message);
                message.feature_level = 4;
                message.command = (struct cluster_command){.type = kinds[i],
                                                           .id = 5,
                                                           .group = text_hash("web"),
                                                           .node = 1,
                                                           .duration = span_s(3600),
                                                           .resource = 0x0a0b0c0d};
                assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
                assert_memory_equal(body, golden, n);
                assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
                assert_true(sample_messages_equal(&message, &back));
        }
}

/* On a started group, flag 32 means that the group is restarting. The flag adds no bytes, so an earlier release reads the rest. */
static void a_restarting_group_is_sent_as_recorded(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-restarting.hex", golden, sizeof(golden));

        sample_message(&message);
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        message.group[0].start_failed = true;
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
        assert_int_equal(back.group[0].state, OWNERSHIP_STARTED);
        assert_true(back.group[0].start_failed);
        assert_true(sample_messages_equal(&message, &back));
}

static void a_held_group_is_sent_as_recorded(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-held.hex", golden, sizeof(golden));

        sample_message(&message);
        message.group[0].state = OWNERSHIP_FAILED;
        message.group[0].start_failed = true;
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
        assert_true(sample_messages_equal(&message, &back));
}

/* The section follows those of an earlier release, which skips it. */
static void a_migration_is_sent_as_recorded(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-migration.hex", golden, sizeof(golden));

        sample_message(&message);
        message.group[0].migration = MIGRATION_SENDING;
        message.group[0].migration_epoch = (struct epoch){3, 9};
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
        assert_true(sample_messages_equal(&message, &back));

        assert_int_equal(sample_golden(GOLDEN "/body-1.hex", golden, sizeof(golden)), n - 3 - 13);
        assert_memory_equal(body, golden, n - 3 - 13);
}

static void frozen_groups_are_sent_as_recorded(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-frozen.hex", golden, sizeof(golden));

        sample_message(&message);
        message.group[0].freeze = FREEZE_DONE;
        message.group[1].freeze = FREEZE_SUCCESSOR_YIELDED;
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
        assert_true(sample_messages_equal(&message, &back));
        golden[n - 1] = FREEZE_PHASE_COUNT;
        assert_refused(packet_decode(golden, n, &back), PACKET_BAD_VALUE);
}

static void the_restart_report_is_sent_as_recorded(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t n = sample_golden(GOLDEN "/body-1-restart.hex", golden, sizeof(golden));

        sample_message(&message);
        message.restart = (struct restart_report){.present = true,
                                                  .unfreezable = 1ULL << 63 | 5,
                                                  .group = 0x11223344,
                                                  .cost = span_ms(5200),
                                                  .gap = span_ms(3100)};
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n, &back), PACKET_ACCEPTED);
        assert_int_equal(packet_encode(&back, body, sizeof(body)), n);
        assert_memory_equal(body, golden, n);
        assert_refused(packet_decode(golden, n - 1, &back), PACKET_BAD_LENGTH);
}

static void migration_phases_keep_their_numbers(void **state)
{
        static const enum migration_phase phases[] = {
                MIGRATION_SENDING,   MIGRATION_SENT,      MIGRATION_FAILED,
                MIGRATION_CANCELED,  MIGRATION_PREPARING, MIGRATION_REFUSED,
                MIGRATION_EXPECTING, MIGRATION_RECEIVING, MIGRATION_RECEIVED};
        size_t n = sample_golden(GOLDEN "/body-1-migration.hex", body, sizeof(body));
        uint8_t *phase = &body[n - 9];

        for (*phase = 1; *phase <= sizeof(phases) / sizeof(phases[0]); ++*phase) {
                assert_refused(packet_decode(body, n, &back), PACKET_ACCEPTED);
                assert_int_equal(back.group[0].migration, phases[*phase - 1]);
        }
        assert_refused(packet_decode(body, n, &back), PACKET_BAD_VALUE);
        *phase = 0;
        assert_refused(packet_decode(body, n, &back), PACKET_BAD_VALUE);
}

static void a_request_to_detach_is_flag_256(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];

        sample_message(&message);
        int n = packet_encode(&message, golden, sizeof(golden));
        golden[32] |= 1; /* the high byte of the flags */
        message.detached = true;
        assert_int_equal(packet_encode(&message, body, sizeof(body)), n);
        assert_memory_equal(body, golden, (size_t)n);
        assert_refused(packet_decode(golden, (size_t)n, &back), PACKET_ACCEPTED);
        assert_true(back.detached);
}

/* A section that came later. A release that does not know it passes it over, and the rest counts: so does
 * this one, where a later release says yet more. */
static void penalty_is_sent_only_if_set(void **state)
{
        sample_message(&message);
        int before = packet_encode(&message, body, sizeof(body));
        message.penalty = 300;
        int n = packet_encode(&message, body, sizeof(body));
        assert_int_equal(n, before + 3 + 2);
        assert_refused(packet_decode(body, (size_t)n, &back), PACKET_ACCEPTED);
        assert_int_equal(back.penalty, 300);
        assert_refused(packet_decode(body, (size_t)before, &back), PACKET_ACCEPTED);
        assert_int_equal(back.penalty, 0);
}

static void delay_report_is_an_optional_field(void **state)
{
        sample_message(&message);
        int before = packet_encode(&message, body, sizeof(body));
        message.delays = (struct delay_report){.present = true,
                                               .stall = span_ms(61),
                                               .worst_age = span_s(691200),
                                               .summary = {.too_few_rounds = true,
                                                           .expected_max = span_ms(122),
                                                           .without_worst = span_ms(9),
                                                           .source = 2,
                                                           .node = 1,
                                                           .worst_delay = span_us(61234)}};
        int n = packet_encode(&message, body, sizeof(body));
        assert_int_equal(n, before + 3 + 23);
        assert_refused(packet_decode(body, (size_t)n, &back), PACKET_ACCEPTED);
        uint8_t again[sizeof(body)];
        assert_int_equal(packet_encode(&back, again, sizeof(again)), n);
        assert_memory_equal(again, body, (size_t)n);
        message.delays.stall = span_s(86400); /* more than has room */
        n = packet_encode(&message, body, sizeof(body));
        assert_refused(packet_decode(body, (size_t)n, &back), PACKET_ACCEPTED);
        assert_int_equal(back.delays.stall.us, UINT32_MAX);
        message.delays.summary.source = DELAY_SOURCE_COUNT;
        n = packet_encode(&message, body, sizeof(body));
        assert_refused(packet_decode(body, (size_t)n, &back), PACKET_BAD_VALUE);
}

static void readiness_is_an_optional_field(void **state)
{
        uint8_t golden[PACKET_BODY_MAX];
        size_t wants = 3 + 9;

        sample_message(&message);
        message.disk_error = ENOSPC;
        message.not_ready = 2;
        int n = packet_encode(&message, body, sizeof(body));
        size_t golden_n = sample_golden(GOLDEN "/body-1-wants.hex", golden, sizeof(golden));
        assert_int_equal(n, golden_n);
        assert_memory_equal(body, golden, golden_n);

        size_t before_n = sample_golden(GOLDEN "/body-1.hex", golden, sizeof(golden));
        assert_int_equal(before_n + wants, n);
        assert_memory_equal(body, golden, before_n);
        assert_refused(packet_decode(golden, before_n, &back), PACKET_ACCEPTED);
        assert_int_equal(back.disk_error, 0);
        assert_int_equal(back.not_ready, 0);

        body[before_n] = 0x7f; /* of a later release */
        assert_refused(packet_decode(body, (size_t)n, &back), PACKET_ACCEPTED);
        message.disk_error = 0;
        message.not_ready = 0;
        assert_true(sample_messages_equal(&message, &back));
        body[before_n] |= 0x80; /* one that must be understood */
        assert_refused(packet_decode(body, (size_t)n, &back), PACKET_UNKNOWN_SECTION);
}

static void a_packet_cut_anywhere_is_refused(void **state)
{
        struct packet_cipher s = make_seal("shop", 1, 0);
        size_t n = sample_packet();

        for (size_t i = 0; i < n; i++)
                assert_refused(open_with(&s, i), i < PACKET_HEADER_SIZE + PACKET_TAG_SIZE
                                                         ? PACKET_TOO_SHORT
                                                         : PACKET_AUTH_FAILED);
        assert_refused(open_with(&s, n + 1), PACKET_AUTH_FAILED);
        assert_refused(open_with(&s, sizeof(packet)), PACKET_TOO_LONG);
}

static void a_packet_with_any_bit_changed_is_refused(void **state)
{
        struct packet_cipher s = make_seal("shop", 1, 0);
        size_t n = sample_packet();

        for (size_t bit = 0; bit < 8 * n; bit++) {
                size_t at = bit / 8;
                packet[at] ^= (uint8_t)(1U << bit % 8);
                enum packet_result why = open_with(&s, n);
                packet[at] ^= (uint8_t)(1U << bit % 8);
                if (at == 4)
                        assert_true(why == PACKET_FUTURE_VERSION || why == PACKET_BAD_MAGIC);
                else
                        assert_refused(why, at < 4    ? PACKET_BAD_MAGIC
                                            : at < 9  ? PACKET_OTHER_CLUSTER
                                            : at < 13 ? PACKET_UNKNOWN_KEY
                                                      : PACKET_AUTH_FAILED);
        }
        assert_refused(open_with(&s, n), PACKET_ACCEPTED);
}

static void invalid_packets_report_their_cause(void **state)
{
        struct packet_cipher other_cluster = make_seal("farm", 1, 0);
        struct packet_cipher other_key = make_seal("shop", 2, 0);
        struct packet_cipher ours = make_seal("shop", 1, 0);
        size_t n = sample_packet();

        assert_refused(open_with(&other_cluster, n), PACKET_OTHER_CLUSTER);
        assert_refused(open_with(&other_key, n), PACKET_UNKNOWN_KEY);
        packet[4] = PACKET_VERSION + 1;
        assert_refused(open_with(&ours, n), PACKET_FUTURE_VERSION);
        assert_refused(open_with(&ours, 5), PACKET_FUTURE_VERSION);
}

/* One name's hash may collide, and one key file may serve two clusters: the derived keys still differ. */
static void packet_of_another_cluster_is_refused_despite_equal_keys(void **state)
{
        struct packet_cipher farm = make_seal("farm", 1, 0);
        struct packet_cipher shop = make_seal("shop", 1, 0);

        assert_true(farm.key[0].id != shop.key[0].id);
        farm.cluster = shop.cluster;
        farm.key[0].id = shop.key[0].id;
        assert_refused(open_with(&farm, sample_packet()), PACKET_AUTH_FAILED);
}

static void the_second_key_is_accepted_and_the_first_used(void **state)
{
        struct packet_cipher old = make_seal("shop", 1, 0);
        struct packet_cipher both = make_seal("shop", 2, 1);
        struct packet_cipher fresh = make_seal("shop", 2, 0);
        size_t n = sample_packet();

        assert_refused(open_with(&both, n), PACKET_ACCEPTED);
        n = (size_t)cipher_encrypt(&both, body, 40, packet, sizeof(packet));
        size_t opened_n;
        assert_refused(cipher_decrypt(&fresh, packet, n, opened, &opened_n), PACKET_ACCEPTED);
        assert_refused(cipher_decrypt(&old, packet, n, opened, &opened_n), PACKET_UNKNOWN_KEY);
}

static void no_two_packets_share_a_nonce(void **state)
{
        struct packet_cipher s = make_seal("shop", 1, 0);
        uint8_t second[PACKET_HEADER_SIZE + 8 + PACKET_TAG_SIZE];

        cipher_encrypt(&s, body, 8, packet, sizeof(packet));
        cipher_encrypt(&s, body, 8, second, sizeof(second));
        assert_memory_not_equal(packet + 13, second + 13, CIPHER_NONCE_SIZE);
        assert_memory_not_equal(packet + PACKET_HEADER_SIZE, second + PACKET_HEADER_SIZE, 8);
}

static void random_packets_are_refused(void **state)
{
        struct packet_cipher s = make_seal("shop", 1, 0);
        uint64_t seed = 4;

        for (int i = 0; i < 20000; i++) {
                size_t n = sample_number(&seed) % 300;
                for (size_t j = 0; j < n; j++)
                        packet[j] = (uint8_t)(sample_number(&seed) >> 40);
                enum packet_result why = open_with(&s, n);
                assert_true(why == PACKET_TOO_SHORT || why == PACKET_BAD_MAGIC);
        }
}

/* Below the seal: a broken release of our own, or a later one. */

static void a_body_cut_anywhere_is_refused_or_ends_at_a_section(void **state)
{
        uint64_t seed = 5;

        sample_random_message(&seed, &message);
        int n = packet_encode(&message, body, sizeof(body));
        int whole = 0;
        for (int i = 0; i < n; i++)
                whole += packet_decode(body, (size_t)i, &back) == PACKET_ACCEPTED;
        assert_in_range(whole, 1, 12);
}

static void random_bodies_do_no_harm(void **state)
{
        uint64_t seed = 6;

        for (int i = 0; i < 20000; i++) {
                sample_random_message(&seed, &message);
                message.has_document = false;
                int n = packet_encode(&message, body, sizeof(body));
                for (int j = 0; j < 3; j++)
                        body[sample_number(&seed) % (uint64_t)n] = (uint8_t)sample_number(&seed);
                if (packet_decode(body, (size_t)n, &back) == PACKET_ACCEPTED) {
                        assert_true(back.from < DOCUMENT_NODES_MAX && back.to < DOCUMENT_NODES_MAX);
                        assert_true(back.group_count <= DOCUMENT_GROUPS_MAX);
                        assert_true(packet_encode(&back, opened, sizeof(opened)) > 0);
                }
        }
}

static void sections_of_a_later_release_are_skipped_unless_required(void **state)
{
        static const uint8_t unknown[] = {0x3f, 0, 2, 0xaa, 0xbb};
        static const uint8_t required[] = {0x81, 0, 0};
        static const uint8_t cut[] = {0x3f, 0, 3, 0xaa, 0xbb};
        static const uint8_t twice[] = {1, 0, 16, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16};

        sample_message(&message);
        size_t n = (size_t)packet_encode(&message, body, sizeof(body));
        memcpy(body + n, unknown, sizeof(unknown));
        assert_refused(packet_decode(body, n + sizeof(unknown), &back), PACKET_ACCEPTED);
        assert_true(sample_messages_equal(&message, &back));
        memcpy(body + n, required, sizeof(required));
        assert_refused(packet_decode(body, n + sizeof(required), &back), PACKET_UNKNOWN_SECTION);
        memcpy(body + n, cut, sizeof(cut));
        assert_refused(packet_decode(body, n + sizeof(cut), &back), PACKET_BAD_LENGTH);
        memcpy(body + n, twice, sizeof(twice));
        assert_refused(packet_decode(body, n + sizeof(twice), &back), PACKET_BAD_VALUE);
}

static void invalid_values_are_refused(void **state)
{
        static const struct {
                const char *what;
                enum packet_result why;
                size_t n;
                uint8_t section[32];
        } row[] = {
                {"echo too long", PACKET_BAD_LENGTH, 20, {1, 0, 17}},
                {"echo too short", PACKET_BAD_LENGTH, 18, {1, 0, 15}},
                {"author that is no node", PACKET_BAD_VALUE, 12, {2, 0, 9, 0, 0, 0, 1, DOCUMENT_NODES_MAX}},
                {"ballot of no kind", PACKET_BAD_VALUE, 17, {5, 0, 14, 0}},
                {"ballot of unknown kind", PACKET_BAD_VALUE, 17, {5, 0, 14, 3}},
                {"ballot with unknown flag", PACKET_BAD_VALUE, 17, {5, 0, 14, 1, 4}},
                {"ballot older than for ever", PACKET_BAD_VALUE, 17, {5, 0, 14, 1, 0, 0, 0, 0, 0, 0x20, 1}},
                {"order of unknown kind", PACKET_BAD_VALUE, 21, {6, 0, 18, COMMAND_NODE_MAINTENANCE_OFF + 1}},
                {"maintenance order without a resource",
                 PACKET_BAD_LENGTH,
                 21,
                 {6, 0, 18, COMMAND_GROUP_MAINTENANCE_ON}},
                {"order for no node",
                 PACKET_BAD_VALUE,
                 21,
                 {6, 0, 18, 1, 0, 0, 0, 0, 0, 0, 0, 0, DOCUMENT_NODES_MAX}},
                {"result of no order", PACKET_BAD_VALUE, 8, {7, 0, 5}},
                {"hold in no state", PACKET_BAD_VALUE, 16, {8, 0, 13, 0, 0, 0, 1, OWNERSHIP_FAILED + 1}},
                {"hold cut short", PACKET_BAD_LENGTH, 15, {8, 0, 12}},
                {"group held twice", PACKET_BAD_VALUE, 29, {8, 0, 26}},
                {"migration of a group without a hold",
                 PACKET_BAD_VALUE,
                 16,
                 {19, 0, 13, 0, 0, 0, 1, MIGRATION_SENDING}},
                {"document that is none", PACKET_BAD_DOCUMENT, 5, {9, 0, 2, 1, 1}},
        };

        for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++) {
                message = (struct message){.leader = NODE_NONE};
                size_t n = (size_t)packet_encode(&message, body, sizeof(body));
                memcpy(body + n, row[i].section, row[i].n);
                enum packet_result why = packet_decode(body, n + row[i].n, &back);
                if (why != row[i].why)
                        fail_msg("%s: %s, not %s", row[i].what, packet_result_name(why),
                                 packet_result_name(row[i].why));
        }
        message = (struct message){.leader = DOCUMENT_NODES_MAX};
        size_t n = (size_t)packet_encode(&message, body, sizeof(body));
        assert_refused(packet_decode(body, n, &back), PACKET_BAD_VALUE);
        message = (struct message){.from = DOCUMENT_NODES_MAX};
        n = (size_t)packet_encode(&message, body, sizeof(body));
        assert_refused(packet_decode(body, n, &back), PACKET_BAD_VALUE);
}

static void refusal_names_are_unique(void **state)
{
        for (enum packet_result i = PACKET_ACCEPTED; i < PACKET_RESULT_COUNT; i++) {
                assert_non_null(packet_result_name(i));
                for (enum packet_result j = PACKET_ACCEPTED; j < i; j++)
                        assert_string_not_equal(packet_result_name(i), packet_result_name(j));
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(message_round_trips),
                cmocka_unit_test(idle_packet_is_small),
                cmocka_unit_test(the_largest_message_fits_a_packet),
                cmocka_unit_test(encoding_matches_the_golden_files),
                cmocka_unit_test(readiness_is_an_optional_field),
                cmocka_unit_test(sync_candidates_are_sent_as_recorded),
                cmocka_unit_test(partial_groups_are_sent_as_recorded),
                cmocka_unit_test(groups_out_of_service_are_sent_as_recorded),
                cmocka_unit_test(delayed_stops_are_sent_as_recorded),
                cmocka_unit_test(write_times_are_sent_as_recorded),
                cmocka_unit_test(kept_connections_are_sent_as_recorded),
                cmocka_unit_test(verifications_are_sent_as_recorded),
                cmocka_unit_test(repairs_and_last_sync_sets_are_sent_as_recorded),
                cmocka_unit_test(maintenance_commands_are_sent_as_recorded),
                cmocka_unit_test(a_restarting_group_is_sent_as_recorded),
                cmocka_unit_test(a_held_group_is_sent_as_recorded),
                cmocka_unit_test(a_migration_is_sent_as_recorded),
                cmocka_unit_test(frozen_groups_are_sent_as_recorded),
                cmocka_unit_test(the_restart_report_is_sent_as_recorded),
                cmocka_unit_test(migration_phases_keep_their_numbers),
                cmocka_unit_test(a_request_to_detach_is_flag_256),
                cmocka_unit_test(penalty_is_sent_only_if_set),
                cmocka_unit_test(delay_report_is_an_optional_field),
                cmocka_unit_test(replica_reports_are_an_optional_field),
                cmocka_unit_test(a_packet_cut_anywhere_is_refused),
                cmocka_unit_test(a_packet_with_any_bit_changed_is_refused),
                cmocka_unit_test(invalid_packets_report_their_cause),
                cmocka_unit_test(packet_of_another_cluster_is_refused_despite_equal_keys),
                cmocka_unit_test(the_second_key_is_accepted_and_the_first_used),
                cmocka_unit_test(no_two_packets_share_a_nonce),
                cmocka_unit_test(random_packets_are_refused),
                cmocka_unit_test(a_body_cut_anywhere_is_refused_or_ends_at_a_section),
                cmocka_unit_test(random_bodies_do_no_harm),
                cmocka_unit_test(sections_of_a_later_release_are_skipped_unless_required),
                cmocka_unit_test(invalid_values_are_refused),
                cmocka_unit_test(refusal_names_are_unique),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
