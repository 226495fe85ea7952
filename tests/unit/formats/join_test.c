/* Both sides of a recorded connection of `haven join`. */
#include "recording.h"

#include "base/bytes.h"
#include "base/parse.h"
#include "base/text.h"
#include "tools/cli/join/bundle.h"
#include "tools/cli/join/crypto.h"
#include "tools/cli/join/ipc.h"

#include <string.h>

#define SAMPLE "4301bd2a/join.txt"

static struct reader open_stream(const char *label)
{
        struct recording r = recording_get(SAMPLE, label);
        struct reader in;

        reader_init(&in, r.bytes, r.size);
        return in;
}

/* Decrypts the next message in place, and returns its content. */
static struct recording read_message(struct reader *in, struct join_keys *keys, enum join_message_type type)
{
        size_t n = reader_get_u32(in);
        uint8_t *bytes = (uint8_t *)reader_get_bytes(in, n);

        assert_true(join_decrypt(keys, bytes, n));
        assert_int_equal(bytes[0], type);
        return (struct recording){.bytes = bytes + 1, .size = n - 1 - JOIN_AUTH_TAG_SIZE};
}

static void test_join_connection(void **state)
{
        struct reader joiner = open_stream("joiner"), inviter = open_stream("inviter");
        struct join_handshake handshake;
        struct join_keys keys, reverse = {0};
        static struct join_bundle bundle;

        recording_set_random(recording_get(SAMPLE, "joiner-key"));
        join_handshake_start(recording_get(SAMPLE, "token").text, &handshake);
        assert_memory_equal(handshake.hello, reader_get_bytes(&joiner, JOIN_HELLO_SIZE), JOIN_HELLO_SIZE);
        assert_true(join_handshake_finish(&handshake, reader_get_bytes(&inviter, JOIN_ANSWER_SIZE), &keys));

        memcpy(reverse.receive, keys.send, sizeof(keys.send));
        assert_bytes_as_recorded(read_message(&joiner, &reverse, JOIN_MSG_REQUEST), "beta", 4);
        assert_int_equal(read_message(&joiner, &reverse, JOIN_MSG_INSTALL_RESULT).size, 0);
        struct recording r = read_message(&inviter, &keys, JOIN_MSG_BUNDLE);
        assert_true(reader_remaining(&joiner) == 0 && reader_remaining(&inviter) == 0);

        assert_int_equal(join_bundle_decode(r.bytes, r.size, &bundle), 0);
        assert_string_equal(bundle.cluster, "lab");
        assert_string_equal(bundle.inviter, "alpha");
        assert_string_equal(bundle.node, "beta");
        assert_true(!bundle.cluster_started && bundle.witness_port == 0 && bundle.file_count == 1);
        assert_true(bundle.key.mode == 0600 && bundle.key.size == 67 && bundle.file[0].mode == 0644);
        assert_true(text_starts_with((const char *)bundle.file[0].bytes, "cluster lab {"));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_join_connection),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
