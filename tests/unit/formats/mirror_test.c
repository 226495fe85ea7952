/* A recorded connection between two mirrors, read from both ends, and the messages of haven-core. */
#include "recording.h"

#include "base/text.h"
#include "mirror/ipc.h"
#include "mirror/net/keys.h"
#include "mirror/net/protocol.h"
#include "net/heartbeat/key.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#define STREAM   "4301bd2a/mirror-stream.txt"
#define MESSAGES "4301bd2a/mirror-helper.txt"

/* A line for each message, except that consecutive equal lines are merged. */
static char transcript[4096];

__attribute__((format(printf, 1, 2))) static void note(const char *format, ...)
{
        size_t used = strlen(transcript);
        char line[256];
        va_list args;

        va_start(args, format);
        size_t n = (size_t)vsnprintf(line, sizeof(line), format, args);
        va_end(args);
        if (used < n || strcmp(transcript + used - n, line) != 0)
                text_copy(transcript + used, sizeof(transcript) - used, line);
}

static struct channel_secret derive_secret(void)
{
        char error[KEY_ERROR_SIZE], password[KEY_REPLICATION_PASSWORD_SIZE];
        struct channel_secret secret = {0};
        struct keyring keys;

        assert_int_equal(key_load(recording_save(recording_get(STREAM, "cluster-key"), "key"), &keys, error),
                         0);
        key_derive_replication_password(&keys, password);
        mirror_derive_node_key(password, secret.bytes);
        return secret;
}

static void read_request(uint8_t tag, struct reader *r)
{
        struct proto_hello hello;
        struct proto_changes_request changes;
        struct proto_file_request file;

        if (tag == PROTO_HELLO) {
                proto_decode_hello(r, &hello);
                note("hello %s %s, features %u\n", hello.node, hello.epoch, hello.features);
        } else if (tag == PROTO_GET_CHANGES) {
                proto_decode_changes_request(r, &changes);
                note("%s after %" PRIu64 "\n", changes.full_listing ? "listing" : "changes",
                     changes.after_version);
        } else {
                assert_int_equal(tag, PROTO_GET_FILE);
                proto_decode_file_request(r, &file);
                note("file %s/%s, %" PRIu64 " bytes\n", file.dir, file.name, file.size);
        }
}

static void read_entry(struct reader *r)
{
        static const char *const types[ITEM_TYPE_COUNT] = {"deleted", "directory", "file", "link", "skipped"};
        static struct queued_change c;

        proto_decode_entry(r, &c);
        note("%s %s/%s, mode %o, %" PRIu64 " bytes\n", types[c.item.type], c.dir, c.name, c.item.mode,
             c.item.size);
        item_destroy(&c.item);
}

static void read_reply(uint8_t tag, struct reader *r)
{
        static struct proto_welcome welcome;
        struct proto_changes_end end;
        struct content_record content;
        struct rename_record rename;
        struct identity owner;
        struct item root;
        size_t n = reader_remaining(r);
        uint64_t offset;
        int64_t grown;

        switch (tag) {
        case PROTO_WELCOME:
                proto_decode_welcome(r, &welcome);
                note("welcome %" PRIu64 ", features %u\n", welcome.timeline, welcome.features);
                break;
        case PROTO_READY: note("ready\n"); break;
        case PROTO_OWNER_NAME: proto_decode_owner_name(r, &owner), note("owner %s\n", owner.name); break;
        case PROTO_ROOT_ATTRIBUTES:
                proto_decode_root_attributes(r, &root);
                note("root, mode %o\n", root.mode);
                item_destroy(&root);
                break;
        case PROTO_ENTRY: read_entry(r); break;
        case PROTO_INLINE_CONTENT: note("content %.*s", (int)n, reader_get_bytes(r, n)); break;
        case PROTO_RENAME: proto_decode_rename(r, &rename), note("rename\n"); break;
        case PROTO_VANISHED_CONTENT: proto_decode_content_record(r, &content), note("vanished\n"); break;
        case PROTO_CHANGES_END:
                proto_decode_changes_end(r, &end), note("end %" PRIu64 "\n", end.version);
                break;
        case PROTO_FILE_DATA:
                offset = reader_get_u64(r);
                note("data at %" PRIu64 ", %zu bytes, %.2s", offset, n - 8, reader_get_bytes(r, n - 8));
                break;
        case PROTO_FILE_END: note("whole %d\n", proto_decode_file_end(r, &offset, &grown)); break;
        default: fail_msg("unexpected tag %u", tag);
        }
}

static void read_all(struct channel *channel, void (*read_message)(uint8_t tag, struct reader *r),
                     const char *expected)
{
        struct reader r;
        uint8_t tag;
        int error;

        assert_non_null(channel);
        transcript[0] = '\0';
        while ((error = channel_next_message(channel, &tag, &r)) == 0) {
                read_message(tag, &r);
                assert_true(!r.failed && reader_remaining(&r) == 0);
        }
        assert_int_equal(error, -ECONNRESET);
        channel_close(channel);
        assert_string_equal(transcript, expected);
}

static void test_requests_of_the_replica(void **state)
{
        struct channel_secret secret = derive_secret();
        size_t which;

        recording_set_random(recording_get(STREAM, "primary-key"));
        read_all(channel_server_handshake(recording_open_socket(recording_get(STREAM, "replica")), &secret, 1,
                                          &which),
                 read_request,
                 "hello beta 1.192, features 61\n"
                 "changes after 1\n"
                 "file new/large, 100000 bytes\n"
                 "changes after 5\n"
                 "changes after 9\n"
                 "listing after 9\n"
                 "changes after 9\n");
}

static void test_replies_of_the_primary(void **state)
{
        const uint8_t *hello = recording_get(STREAM, "replica").bytes;
        struct channel_secret secret = derive_secret();
        uint8_t random[32 + 16];

        memcpy(random, recording_get(STREAM, "replica-key").bytes, 32);
        memcpy(random + 32, hello + 52, 16);
        recording_set_random((struct recording){.bytes = random, .size = sizeof(random)});
        read_all(channel_client_handshake(recording_open_socket(recording_get(STREAM, "primary")),
                                          secret.bytes, channel_hello_mirror_id(hello)),
                 read_reply,
                 "welcome 158144, features 5\n"
                 "ready\n"
                 "root, mode 755\n"
                 "end 1\n"
                 "directory /new, mode 750, 0 bytes\n"
                 "file new/large, mode 640, 100000 bytes\n"
                 "link new/link, mode 777, 0 bytes\n"
                 "file new/small, mode 640, 6 bytes\n"
                 "content hello\n"
                 "end 5\n"
                 "data at 0, 40960 bytes, y\n"
                 "data at 40960, 40960 bytes, y\n"
                 "data at 81920, 18080 bytes, y\n"
                 "whole 1\n"
                 "end 5\n"
                 "directory /new, mode 750, 0 bytes\n"
                 "file new/renamed, mode 640, 100000 bytes\n"
                 "deleted /index.html, mode 0, 0 bytes\n"
                 "deleted new/large, mode 0, 0 bytes\n"
                 "rename\n"
                 "vanished\n"
                 "end 9\n"
                 "directory /new, mode 750, 0 bytes\n"
                 "link new/link, mode 777, 0 bytes\n"
                 "file new/renamed, mode 640, 100000 bytes\n"
                 "file new/small, mode 640, 6 bytes\n"
                 "rename\n"
                 "root, mode 755\n"
                 "end 9\n");
}

static void test_messages(void **state)
{
        static struct mirror_settings settings;
        static struct mirror_desired_state desired;
        static struct mirror_status status;
        static char text[MIRROR_IPC_MESSAGE_MAX];
        struct recording r = recording_get(MESSAGES, "settings");

        assert_true(mirror_settings_decode(r.text, r.size, &settings));
        assert_string_equal(settings.name, "lab site /mnt/www");
        assert_true(settings.port == 6694 && settings.options.keep_deleted_ms == 86400000);
        assert_json_as_recorded(r, text, mirror_settings_encode(&settings, text, sizeof(text)));

        r = recording_get(MESSAGES, "desired");
        assert_true(mirror_desired_state_decode(r.text, r.size, &desired));
        assert_true(desired.goal == MIRROR_GOAL_PRIMARY && desired.loss_ms == 300000 && desired.keep_fork);
        assert_string_equal(desired.epoch, "1.192");
        assert_json_as_recorded(r, text, mirror_desired_state_encode(&desired, text, sizeof(text)));

        r = recording_get(MESSAGES, "status");
        assert_true(mirror_status_decode(r.text, r.size, &status));
        assert_true(status.opened == 158144 && status.replica_count == 1 &&
                    status.replicas[0].behind_ms == 289);
        assert_json_as_recorded(r, text, mirror_status_encode(&status, text, sizeof(text)));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_requests_of_the_replica),
                cmocka_unit_test(test_replies_of_the_primary),
                cmocka_unit_test(test_messages),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
