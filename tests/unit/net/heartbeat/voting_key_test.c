/* The keys of a witness: their files, and the messages with which they follow a rotation. */
#include "net/heartbeat/voting_key.h"

#include "base/file.h"
#include "net/heartbeat/witness_protocol.h"

#include <errno.h>
#include <setjmp.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

/* The voting key of cluster "shop", whose key consists of bytes with the value 1. */
#define SAMPLE "witness 2060519463 1e9499ee3f483c70bb9a2bd8b3f1c4f5f8ba6e25e336eb9e30d8929ac4256c4a\n"

static char path[] = "/tmp/haven-voting-key-XXXXXX";
static char reason[KEY_ERROR_SIZE];

static int create_file(void **state)
{
        int fd = mkstemp(path);

        return sodium_init() == -1 || fd == -1 ? -1 : close(fd);
}

static int remove_file(void **state)
{
        return unlink(path);
}

static void write_file(const char *text)
{
        assert_int_equal(file_replace(path, text, strlen(text), 0600), 0);
}

static struct keyring make_cluster_keys(size_t count)
{
        struct keyring keys = {.count = count};

        for (size_t i = 0; i < count; i++) {
                keys.key[i].number = (uint32_t)i + 1;
                memset(keys.key[i].secret, (int)i + 1, KEY_BYTES);
        }
        return keys;
}

static struct packet_cipher make_node_cipher(const char *name, size_t count)
{
        const struct keyring keys = make_cluster_keys(count);
        struct packet_cipher cipher;

        cipher_init(&cipher, name, &keys);
        return cipher;
}

static void key_file_matches_its_sample(void **state)
{
        const struct packet_cipher node = make_node_cipher("shop/witness", 1);
        struct keyring keys = make_cluster_keys(1);
        char text[KEY_FILE_SIZE_MAX];
        struct packet_cipher witness;
        enum key_purpose purpose;

        assert_int_equal(key_save(path, &keys), 0);
        assert_int_equal(voting_key_export("shop", path, text, reason), strlen(SAMPLE));
        assert_string_equal(text, SAMPLE);

        write_file("\xef\xbb\xbf# from db1\r\n  " SAMPLE);
        assert_int_equal(key_load_any(path, &keys, &purpose, reason), 0);
        assert_int_equal(purpose, KEY_FOR_VOTING);
        voting_key_init_cipher(&witness, "shop", &keys);
        assert_true(cipher_equal(&witness, &node));
}

static void node_refuses_a_voting_key(void **state)
{
        enum key_purpose purpose;
        struct keyring keys;

        write_file(SAMPLE);
        assert_int_equal(key_load(path, &keys, reason), -EBADMSG);
        assert_non_null(strstr(reason, "the key of a witness"));
        write_file(SAMPLE "1 0101010101010101010101010101010101010101010101010101010101010101\n");
        assert_int_equal(key_load_any(path, &keys, &purpose, reason), -EBADMSG);
        assert_non_null(strstr(reason, ":2: "));
}

static void report_matches_its_sample(void **state)
{
        static const char sample[] = "\1abcdefghijklmnopqrstuvwxyzABCDEF\0\0\0\7\1\0\0\0";
        uint8_t bytes[VOTING_KEY_REPORT_SIZE_MAX], body[256];
        struct witness_reply reply = {.key_report = (const uint8_t *)sample,
                                      .key_report_size = sizeof(sample) - 1};
        struct voting_key_report report;

        int n = witness_reply_encode(&reply, body, sizeof(body));
        assert_true(n > 0);
        assert_memory_equal(body + n - sizeof(bytes) - 3, "\5\0\51", 3);
        assert_int_equal(witness_reply_decode(body, (size_t)n, &reply), PACKET_ACCEPTED);
        assert_true(voting_key_decode_report(reply.key_report, reply.key_report_size, &report));
        assert_true(report.has_cluster_key && report.count == 2 && report.id[0] == 7 &&
                    report.id[1] == 1 << 24);
        assert_int_equal(voting_key_encode_report(&report, bytes), sizeof(bytes));
        assert_memory_equal(bytes, sample, sizeof(bytes));
        for (size_t size = 0; size < sizeof(bytes); size++)
                assert_int_equal(voting_key_decode_report(bytes, size, &report), size == sizeof(bytes) - 4);
}

static void report_is_compared_in_any_order(void **state)
{
        const struct packet_cipher one = make_node_cipher("shop/witness", 1),
                                   two = make_node_cipher("shop/witness", 2);
        struct voting_key_report report = {.count = 2, .id = {two.key[1].id, two.key[0].id}};

        assert_true(voting_key_report_matches(&report, &two));
        assert_false(voting_key_report_matches(&report, &one));
        report.count = 1;
        assert_false(voting_key_report_matches(&report, &two));
        assert_false(voting_key_report_matches(&report, &one));
}

static void only_its_recipient_reads_an_offer(void **state)
{
        const struct packet_cipher node = make_node_cipher("shop/witness", 2);
        struct voting_key_recipient recipient, restarted;
        struct voting_key_report report = {0};
        uint8_t offer[VOTING_KEY_OFFER_SIZE_MAX];
        struct packet_cipher witness;
        struct keyring keys;

        assert_int_equal(voting_key_encode_offer(&node, &report, offer), 0);
        voting_key_init_recipient(&recipient);
        voting_key_init_recipient(&restarted);
        memcpy(report.public_key, recipient.public_key, sizeof(report.public_key));
        assert_int_equal(voting_key_encode_offer(&node, &report, offer), sizeof(offer));
        assert_null(memmem(offer, sizeof(offer), node.key[1].key, KEY_BYTES));
        assert_false(voting_key_decode_offer(&restarted, offer, sizeof(offer), &keys));
        for (size_t size = 0; size < sizeof(offer); size++)
                assert_false(voting_key_decode_offer(&recipient, offer, size, &keys));
        assert_true(voting_key_decode_offer(&recipient, offer, sizeof(offer), &keys));
        voting_key_init_cipher(&witness, "shop", &keys);
        assert_true(cipher_equal(&witness, &node));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(key_file_matches_its_sample),
                cmocka_unit_test(node_refuses_a_voting_key),
                cmocka_unit_test(report_matches_its_sample),
                cmocka_unit_test(report_is_compared_in_any_order),
                cmocka_unit_test(only_its_recipient_reads_an_offer),
        };

        return cmocka_run_group_tests(tests, create_file, remove_file);
}
