/* Large messages arrive in order with ordinary ones, and a connection on which frames are changed, lost or reordered ends. */
#include "mirror/net/channel.h"
#include "mirror/net/gcm.h"
#include "mirror/net/protocol.h"

#include <errno.h>
#include <pthread.h>
#include <setjmp.h>
#include <sodium.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>

#include <cmocka.h>

#define ORDINARY_TAG 1
#define LARGE_TAG    2

static const struct channel_secret secret = {{7}};
static struct channel *sender, *receiver;
static int ends[2];
static uint8_t content[CHANNEL_LARGE_MESSAGE_MAX];

static void *answer(void *unused)
{
        size_t which;

        receiver = channel_server_handshake(ends[1], &secret, 1, &which);
        return nullptr;
}

static int connect_both(void **state)
{
        pthread_t thread;

        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
        assert_int_equal(pthread_create(&thread, nullptr, answer, nullptr), 0);
        sender = channel_client_handshake(ends[0], secret.bytes, 0);
        pthread_join(thread, nullptr);
        return sender && receiver ? 0 : -1;
}

static int close_both(void **state)
{
        channel_close(sender);
        channel_close(receiver);
        return 0;
}

static void send_ordinary(void)
{
        writer_put_bytes(channel_begin_message(sender, ORDINARY_TAG, 4), content, 4);
        channel_end_message(sender);
}

static void send_large(size_t n)
{
        memcpy(channel_get_large_message_buffer(sender), content, n);
        (void)channel_send_large_message(sender, LARGE_TAG, n);
}

static void expect(uint8_t tag, size_t n)
{
        struct reader message;
        uint8_t found;

        assert_int_equal(channel_next_message(receiver, &found, &message), 0);
        assert_int_equal(found, tag);
        assert_int_equal(reader_remaining(&message), n);
        assert_memory_equal(reader_get_bytes(&message, n), content, n);
}

static void expect_refusal(void)
{
        struct reader message;
        uint8_t tag;

        assert_int_equal(channel_next_message(receiver, &tag, &message), -EBADMSG);
        assert_int_equal(channel_next_message(receiver, &tag, &message), -EBADMSG);
}

static void *send_mixture(void *unused)
{
        send_ordinary();
        send_large(CHANNEL_LARGE_MESSAGE_MAX);
        send_large(1);
        send_ordinary();
        (void)channel_flush(sender);
        return nullptr;
}

static void large_and_ordinary_messages_keep_their_order(void **state)
{
        memset(content, 'x', sizeof(content));
        for (int round = 0; round < 2; round++) {
                pthread_t thread;

                assert_int_equal(pthread_create(&thread, nullptr, send_mixture, nullptr), 0);
                expect(ORDINARY_TAG, 4);
                expect(LARGE_TAG, CHANNEL_LARGE_MESSAGE_MAX);
                expect(LARGE_TAG, 1);
                expect(ORDINARY_TAG, 4);
                pthread_join(thread, nullptr);
                randombytes_buf(content, sizeof(content)); /* the second round cannot be compressed */
        }
}

static void a_lowered_rate_ends_large_messages_at_once(void **state)
{
        static _Atomic uint64_t rate;

        channel_set_rate_limit(sender, &rate);
        for (int i = 0; i < 20 && !channel_is_fast(sender); i++)
                large_and_ordinary_messages_keep_their_order(state);
        assert_true(channel_is_fast(sender));
        rate = 100 << 10;
        assert_false(channel_is_fast(sender));
}

struct frame {
        size_t size;
        uint8_t bytes[256];
};

/* Sends a message, and takes its frame off the connection. */
static struct frame capture(uint8_t tag)
{
        struct frame f;

        if (tag == LARGE_TAG)
                send_large(4);
        else
                send_ordinary();
        assert_int_equal(channel_flush(sender), 0);
        f.size = (size_t)recv(ends[1], f.bytes, sizeof(f.bytes), 0);
        assert_in_range(f.size, 1, sizeof(f.bytes) - 1);
        return f;
}

static void deliver(struct frame f)
{
        assert_int_equal(send(ends[0], f.bytes, f.size, 0), f.size);
}

static void a_changed_frame_is_refused(void **state)
{
        struct frame f = capture(LARGE_TAG);

        assert_int_equal(f.size, 4 + 2 + 4 + GCM_TAG_SIZE);
        assert_memory_equal(f.bytes, "\x80\0\0\x16", 4);
        f.bytes[7] ^= 1;
        deliver(f);
        expect_refusal();
}

static void a_repeated_frame_is_refused(void **state)
{
        struct frame f = capture(LARGE_TAG);

        deliver(f);
        deliver(f);
        expect(LARGE_TAG, 4);
        expect_refusal();
}

static void a_lost_large_frame_is_noticed(void **state)
{
        capture(LARGE_TAG);
        deliver(capture(ORDINARY_TAG));
        expect_refusal();
}

static void a_lost_ordinary_frame_is_noticed(void **state)
{
        capture(ORDINARY_TAG);
        deliver(capture(LARGE_TAG));
        expect_refusal();
}

static void an_oversized_frame_is_refused(void **state)
{
        deliver((struct frame){.size = 4, .bytes = {0x80, 0x04, 0x00, 0x1b}});
        expect_refusal();
}

static void expect_ciphertext(struct gcm *g, const char *sample)
{
        uint8_t bytes[4 + GCM_TAG_SIZE] = "data";
        char hex[2 * sizeof(bytes) + 1];

        assert_int_equal(gcm_encrypt(g, bytes, 4, 5), 0);
        assert_string_equal(sodium_bin2hex(hex, sizeof(hex), bytes, sizeof(bytes)), sample);
}

/* The samples were computed with Python's hashlib and cryptography. */
static void the_cipher_keeps_its_format(void **state)
{
        struct gcm g;

        gcm_init(&g, secret.bytes);
        expect_ciphertext(&g, "a82aeff7c46be9dab4d32469a3e593c4dd6b98fc");
        expect_ciphertext(&g, "3bd6f5f05dd8d83900f6fe7f039d23c737b00e69");
        g.frames = GCM_FRAMES_PER_KEY;
        expect_ciphertext(&g, "f78d170f711f57a82ae300e6040ce8e91288aa1a");
        gcm_destroy(&g);
}

static void expect_ending(uint8_t tag, const char *sample, size_t n)
{
        struct reader message;
        uint8_t found;

        assert_int_equal(channel_flush(sender), 0);
        assert_int_equal(channel_next_message(receiver, &found, &message), 0);
        assert_int_equal(found, tag);
        size_t size = reader_remaining(&message);
        assert_true(size >= n);
        const uint8_t *bytes = reader_get_bytes(&message, size);
        assert_memory_equal(bytes + size - n, sample, n);
}

static void the_messages_for_slices_keep_their_format(void **state)
{
        static const struct proto_welcome welcome = {
                .timeline = 1, .exclude = "x", .features = PROTO_PRIMARY_SLICES | PROTO_PRIMARY_PATCHES};

        proto_send_welcome(sender, &welcome);
        expect_ending(3, "\0\1x\0\0\0\5", 7);
        proto_send_progress(sender, "70%");
        expect_ending(23, "\00370%", 4);
        proto_send_slice_end(sender, 0x102, 0);
        expect_ending(12, "\0\0\0\0\0\0\0\1\2", 9);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, connect_both, close_both)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(large_and_ordinary_messages_keep_their_order),
                TEST(a_lowered_rate_ends_large_messages_at_once),
                TEST(a_changed_frame_is_refused),
                TEST(a_repeated_frame_is_refused),
                TEST(a_lost_large_frame_is_noticed),
                TEST(a_lost_ordinary_frame_is_noticed),
                TEST(an_oversized_frame_is_refused),
                TEST(the_messages_for_slices_keep_their_format),
                cmocka_unit_test(the_cipher_keeps_its_format),
        };

        return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, nullptr, nullptr);
}
