/* Users who write to the mirrored directory gain nothing from haven's privileges, and the messages of restores and greetings keep their
 * recorded format. */
#include "scene.h"

#include "base/json.h"
#include "base/text.h"
#include "mirror/trash/requests.h"
#include "mirror/trash/trash.h"

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <pwd.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#define GENERATION "2023-11-14_22.13.0"
#define TRASH      "../.haven/${PWD##*/}/deleted"
#define NO_HASH    "00000000000000000000000000000000"
/* Each sample is the tag of a message, and its content. These have owner 1234:2345, and were modified at 1700000000. */
#define OWNER_IDS "000004d200000929"
#define MODIFIED                                                                                             \
        "17979cfe362a0000"                                                                                   \
        "0000000000000000" NO_HASH
#define FILE_ITEM                                                                                            \
        "02"                                                                                                 \
        "02"                                                                                                 \
        "000001a0" OWNER_IDS "0000000000000003" MODIFIED "0000"
#define DIRECTORY_ITEM                                                                                       \
        "02"                                                                                                 \
        "01"                                                                                                 \
        "000001ff" OWNER_IDS "0000000000000000" MODIFIED "0000"
#define LINK_ITEM                                                                                            \
        "02"                                                                                                 \
        "03"                                                                                                 \
        "000001ff" OWNER_IDS "0000000000000000" MODIFIED "000178"
#define FILE_BYTES                                                                                           \
        "03"                                                                                                 \
        "0000000000000000"                                                                                   \
        "68690a"
#define DONE         "0400000000"
#define DONE_MISSING "0400000002"
#define OLD_HELLO                                                                                            \
        "01"                                                                                                 \
        "0462657461"                                                                                         \
        "03372e31"                                                                                           \
        "0000000000000009"
#define OLD_WELCOME                                                                                          \
        "03"                                                                                                 \
        "0000000000000009"                                                                                   \
        "0000000000000002" NO_HASH NO_HASH "0000"                                                            \
        "01"                                                                                                 \
        "0000000000000000"

/* The file a/f as version 3 of timeline 9. Later releases add one byte. */
#define OLD_ENTRY                                                                                            \
        "07"                                                                                                 \
        "000161"                                                                                             \
        "000166"                                                                                             \
        "02"                                                                                                 \
        "000001a0" OWNER_IDS "0000000000000003" MODIFIED "0000"                                              \
        "0000000000000009"                                                                                   \
        "0000000000000003"                                                                                   \
        "0000000000000002"                                                                                   \
        "0000000000000001"                                                                                   \
        "17979cfe362a0001"

/* Later releases append a text to each of these. */
#define OLD_CHANGES_REQUEST                                                                                  \
        "06"                                                                                                 \
        "0000000000000005"                                                                                   \
        "00"                                                                                                 \
        "00000000"                                                                                           \
        "0000000000000001"                                                                                   \
        "0000000000000004"                                                                                   \
        "00000000"
#define OLD_CHANGES_END                                                                                      \
        "09"                                                                                                 \
        "0000000000000005"                                                                                   \
        "0000000000000004"                                                                                   \
        "00"                                                                                                 \
        "00000000"                                                                                           \
        "0000"

static struct channel *sender, *receiver;
static const struct channel_secret secret;
static const char *intruder; /* takes the name of the next directory or link that is created */

static int after_creation(long result, int at, const char *name)
{
        if (result == 0 && intruder)
                assert_int_equal(renameat2(at, intruder, at, name, RENAME_EXCHANGE), 0);
        intruder = nullptr;
        return (int)result;
}

int mkdirat(int fd, const char *path, mode_t mode)
{
        return after_creation(syscall(SYS_mkdirat, fd, path, mode), fd, path);
}

int symlinkat(const char *from, int tofd, const char *to)
{
        return after_creation(syscall(SYS_symlinkat, from, tofd, to), tofd, to);
}

static void *answer(void *fd)
{
        size_t which;

        receiver = channel_server_handshake(*(int *)fd, &secret, 1, &which);
        return nullptr;
}

static int connect_wires(void **state)
{
        pthread_t thread;
        int ends[2];

        if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == -1 ||
            pthread_create(&thread, nullptr, answer, &ends[1]) != 0)
                return -1;
        sender = channel_client_handshake(ends[0], secret.bytes, 0);
        pthread_join(thread, nullptr);
        return sender && receiver ? 0 : -1;
}

static int close_wires(void **state)
{
        channel_close(sender);
        channel_close(receiver);
        return 0;
}

static void send_sample(const char *hex)
{
        uint8_t bytes[256];
        size_t n = 0;

        assert_int_equal(sodium_hex2bin(bytes, sizeof(bytes), hex, strlen(hex), nullptr, &n, nullptr), 0);
        writer_put_bytes(channel_begin_message(sender, bytes[0], n), bytes + 1, n - 1);
        channel_end_message(sender);
        assert_int_equal(channel_flush(sender), 0);
}

/* Returns the message, which has not been read yet. */
static struct reader expect_sample(const char *sample)
{
        struct reader message;
        char hex[512];
        uint8_t tag;

        assert_int_equal(channel_flush(sender), 0);
        assert_int_equal(channel_next_message(receiver, &tag, &message), 0);
        struct reader copy = message;
        size_t n = reader_remaining(&copy);
        text_format(hex, sizeof(hex), "%02x", tag);
        sodium_bin2hex(hex + 2, sizeof(hex) - 2, reader_get_bytes(&copy, n), n);
        assert_string_equal(hex, sample);
        return message;
}

static int restore(const char *item, const char *bytes, const char *path, struct restored_file *ret_file)
{
        struct mirror *m = &p.node[0].m;

        send_sample(item);
        if (bytes)
                send_sample(bytes);
        send_sample(DONE);
        return restore_receive_entry(m, &m->tree, receiver, &(struct id_map){0}, path, ret_file,
                                     (char[RESTORE_ERROR_SIZE]){""});
}

static struct stat status(const char *path)
{
        struct stat st;

        assert_int_equal(fstatat(p.node[0].m.tree.root, path, &st, AT_SYMLINK_NOFOLLOW), 0);
        return st;
}

static void greetings_keep_their_format(void **state)
{
        struct proto_hello hello = {.node = "beta",
                                    .epoch = "7.1",
                                    .newest_timeline = 9,
                                    .features = PROTO_FEATURE_OWNER_NAMES | PROTO_FEATURE_SECURITY_XATTRS};
        struct proto_welcome welcome = {
                .timeline = 9, .base_version = 2, .supports_chunks = true, .exclude = "*.o\n"};

        proto_send_hello(sender, &hello);
        proto_send_welcome(sender, &welcome);
        proto_send_owner_name(sender, &(struct identity){.is_group = true, .id = 2345, .name = "www"});
        hello.features = 0;
        welcome.exclude[0] = '\0';
        struct reader r = expect_sample(OLD_HELLO "00000005");
        proto_decode_hello(&r, &hello);
        assert_true(!r.failed &&
                    hello.features == (PROTO_FEATURE_OWNER_NAMES | PROTO_FEATURE_SECURITY_XATTRS));
        r = expect_sample(OLD_WELCOME "00042a2e6f0a");
        proto_decode_welcome(&r, &welcome);
        assert_true(!r.failed && strcmp(welcome.exclude, "*.o\n") == 0);
        expect_sample("1501000009290003777777");

        send_sample(OLD_HELLO);
        r = expect_sample(OLD_HELLO);
        proto_decode_hello(&r, &hello);
        assert_true(!r.failed && hello.features == 0);
        send_sample(OLD_WELCOME);
        r = expect_sample(OLD_WELCOME);
        proto_decode_welcome(&r, &welcome);
        assert_true(!r.failed && !welcome.exclude[0]);
}

static void the_fork_check_keeps_its_bit(void **state)
{
        struct proto_hello hello = {
                .node = "beta", .epoch = "7.1", .newest_timeline = 9, .features = PROTO_FEATURE_FORK_CHECK};

        proto_send_hello(sender, &hello);
        hello.features = 0;
        struct reader r = expect_sample(OLD_HELLO "00000020");
        proto_decode_hello(&r, &hello);
        assert_true(!r.failed && hello.features == PROTO_FEATURE_FORK_CHECK);
}

static void check_entry(const char *sample, bool replaced)
{
        struct reader r = expect_sample(sample);
        struct queued_change w = {.replaced = !replaced};

        proto_decode_entry(&r, &w);
        assert_false(r.failed);
        assert_string_equal(w.name, "f");
        assert_int_equal(w.sort_key, 1700000000000000001);
        assert_int_equal(w.replaced, replaced);
        item_destroy(&w.item);
}

static void entries_keep_their_format(void **state)
{
        const struct manifest_row r = {.name = (char *)"f",
                                       .item = {.type = ITEM_FILE,
                                                .mode = 0640,
                                                .uid = 1234,
                                                .gid = 2345,
                                                .size = 3,
                                                .mtime = 1700000000000000000},
                                       .ctime = 1700000000000000001,
                                       .stamp = {.timeline = 9, .version = 3},
                                       .content_version = 2,
                                       .name_version = 1};

        proto_send_entry(sender, "a", &r, true);
        check_entry(OLD_ENTRY "01", true);
        proto_send_entry(sender, "a", &r, false);
        check_entry(OLD_ENTRY "00", false);
        send_sample(OLD_ENTRY);
        check_entry(OLD_ENTRY, false);
}

static void texts_about_missing_files_are_optional(void **state)
{
        struct proto_changes_request ask = {.after_version = 5, .unfinished = 1, .position = 4, .error = "x"};
        struct proto_changes_end end = {.version = 5, .resolved_version = 4, .skipped_mount = "x"};

        proto_send_changes_request(sender, &ask);
        proto_send_changes_end(sender, &end);
        send_sample(OLD_CHANGES_REQUEST);
        send_sample(OLD_CHANGES_END);
        for (int old = 0; old < 2; old++) {
                struct reader r = expect_sample(old ? OLD_CHANGES_REQUEST : OLD_CHANGES_REQUEST "000178");
                proto_decode_changes_request(&r, &ask);
                assert_false(r.failed);
                assert_string_equal(ask.error, old ? "" : "x");
                r = expect_sample(old ? OLD_CHANGES_END : OLD_CHANGES_END "000178");
                proto_decode_changes_end(&r, &end);
                assert_false(r.failed);
                assert_string_equal(end.skipped_mount, old ? "" : "x");
        }
}

static void the_flag_for_a_skipped_database_is_optional(void **state)
{
        struct proto_changes_end end = {
                .version = 5, .resolved_version = 4, .skipped_mount = "x", .skips_database = true};

        proto_send_changes_end(sender, &end);
        send_sample(OLD_CHANGES_END "0001780001");
        for (int old = 0; old < 2; old++) {
                struct reader r =
                        expect_sample(old ? OLD_CHANGES_END "0001780001" : OLD_CHANGES_END "000178000001");
                proto_decode_changes_end(&r, &end);
                assert_true(!r.failed && end.skips_database == !old && end.incomplete == old);
        }
}

static void the_warning_of_a_replica_is_optional(void **state)
{
        struct proto_changes_request ask = {
                .after_version = 5, .unfinished = 1, .position = 4, .warning = "x"};

        proto_send_changes_request(sender, &ask);
        send_sample(OLD_CHANGES_REQUEST "0000");
        for (int old = 0; old < 2; old++) {
                struct reader r =
                        expect_sample(old ? OLD_CHANGES_REQUEST "0000" : OLD_CHANGES_REQUEST "0000000178");
                proto_decode_changes_request(&r, &ask);
                assert_false(r.failed);
                assert_string_equal(ask.warning, old ? "" : "x");
        }
}

static void set_owners_record(const char *record)
{
        char path[512];

        text_format(path, sizeof(path), "%s/deleted/" GENERATION "/f", p.node[0].m.tree.work_path);
        assert_int_equal(setxattr(path, "trusted.haven.owners", record, strlen(record), 0), 0);
}

static void recorded_owners_precede_a_deleted_file(void **state)
{
        static struct mirror_settings settings = {.options.owners = MIRROR_OWNERS_NAME};
        json_t *arguments = json_pack("{s:[{s:s}]}", "entries", "id", GENERATION "/f");
        struct mirror_request r = {.mirror = &p.node[0].m,
                                   .settings = &settings,
                                   .node.tree_is_open = true,
                                   .arguments = arguments,
                                   .channel = sender};
        char ambiguous[16];

        require_trusted_attributes();
        sh(0, "mkdir -m 700 " TRASH "; cd " TRASH "; mkdir " GENERATION "; cd " GENERATION
              "; echo hi >f; chown 1234:2345 f; chmod 640 f; touch -d @1700000000 f");
        text_copy(settings.path, sizeof(settings.path), p.node[0].path);
        set_owners_record("u 1234 www\ng 2345 \n");
        trash_handle_fetch_request(&r);
        expect_sample("1500000004d20003777777");
        expect_sample("1501000009290000");
        expect_sample(FILE_ITEM);
        expect_sample(FILE_BYTES);
        expect_sample(DONE);

        set_owners_record("u 1234 :\ng 2345 \n");
        trash_handle_fetch_request(&r);
        json_decref(arguments);
        text_format(ambiguous, sizeof(ambiguous), "04%08x", ENOTUNIQ);
        expect_sample(ambiguous);
}

static void deleted_files_keep_their_format(void **state)
{
        static struct mirror_settings settings;
        json_t *arguments =
                json_pack("{s:[{s:s}, {s:s}]}", "entries", "id", GENERATION "/f", "id", GENERATION "/none");
        struct mirror_request r = {.mirror = &p.node[0].m,
                                   .settings = &settings,
                                   .node.tree_is_open = true,
                                   .arguments = arguments,
                                   .channel = sender};
        struct restored_file file;

        sh(0, "mkdir -m 700 " TRASH "; cd " TRASH "; mkdir " GENERATION "; cd " GENERATION
              "; echo hi >f; chown 1234:2345 f; chmod 640 f; touch -d @1700000000 f");
        text_copy(settings.path, sizeof(settings.path), p.node[0].path);
        trash_handle_fetch_request(&r);
        json_decref(arguments);
        assert_string_equal(r.error, "");
        expect_sample(FILE_ITEM);
        expect_sample(FILE_BYTES);
        expect_sample(DONE);
        expect_sample(DONE_MISSING);

        assert_int_equal(restore(DIRECTORY_ITEM, nullptr, "d", &file), 0);
        assert_int_equal(restore(FILE_ITEM, FILE_BYTES, "d/f", &file), 0);
        assert_int_equal(restore(LINK_ITEM, nullptr, "d/l", &file), 0);
        sh(0,
           "test \"$(stat -c '%a %u %g %Y' d/f) $(cat d/f) $(readlink d/l)\" = '640 1234 2345 1700000000 hi x'");
        assert_int_equal(status("d").st_uid, 1234);
        assert_int_equal(status("d/l").st_uid, 1234);
}

#define ASIDE      "../.haven/tree/aside"
#define QUARANTINE "2023-11-14_22.13.20-version-3"

/* Serves a recorded request, compares the rows of the reply with the array `rows`, and returns the error. The
 * times of deletion are the files' ctimes, so only their presence is compared. */
static const char *serve_sample(const char *request, const char *rows)
{
        static struct mirror_settings settings;
        static struct mirror_request r;
        json_t *arguments = json_loads(request, 0, nullptr), *expected = json_loads(rows, 0, nullptr),
               *sent = json_array();
        request_operation_fn *serve =
                request_find_operation(json_string_value(json_object_get(arguments, "operation")));
        char text[1024];
        int ends[2];

        assert_non_null(serve);
        assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends), 0);
        text_copy(settings.path, sizeof(settings.path), p.node[0].path);
        r = (struct mirror_request){.mirror = &p.node[0].m,
                                    .settings = &settings,
                                    .node.tree_is_open = true,
                                    .arguments = arguments,
                                    .fd = ends[0]};
        text_copy(r.path, sizeof(r.path), json_get_string(arguments, "path"));
        serve(&r);
        close(ends[0]);
        for (ssize_t n; (n = recv(ends[1], text, sizeof(text), 0)) > 0;) {
                json_t *message = json_loadb(text, (size_t)n, 0, nullptr),
                       *row = json_object_get(message, "row");

                json_integer_set(json_object_get(row, "deleted"), 0);
                json_integer_set(json_object_get(row, "deleted_ns"), 0);
                json_array_append(sent, row);
                json_decref(message);
        }
        close(ends[1]);
        if (!json_equal(sent, expected))
                fail_msg("%s", json_dumps(sent, 0));
        json_decref(arguments);
        json_decref(expected);
        json_decref(sent);
        return r.error;
}

static void requests_for_other_contents_keep_their_format(void **state)
{
        auto_row struct manifest_row row = {0};
        char hex[2 * MIRROR_HASH_SIZE + 1];

        sh(0, "touch -d @7 a/x");
        play_look(&p);
        assert_true(manifest_get(p.node[0].m.manifest, "a", "x", &row));
        sodium_bin2hex(hex, sizeof(hex), row.item.hash, MIRROR_HASH_SIZE);
        assert_string_equal(
                serve_sample(
                        PATH_FORMAT(
                                "{\"operation\": \"content\", \"checksum\": \"%s\", \"size\": 4, \"offset\": 1}",
                                hex),
                        "[{\"offset\": 1, \"data\": \"bmUK\"}]"),
                "");
        assert_string_equal(
                serve_sample(
                        "{\"operation\": \"content\", \"checksum\": \"00\", \"size\": 9, \"offset\": 0, \"path\": \"a/x\"}",
                        PATH_FORMAT(
                                "[{\"checksum\": \"%s\", \"size\": 4, \"mtime\": 7000000000}, {\"offset\": 0, \"data\": \"b25lCg==\"}]",
                                hex)),
                "");
}

static void requests_for_the_quarantine_keep_their_format(void **state)
{
        static const char quarantine[] =
                "cd " ASIDE "; mkdir " QUARANTINE "; cd " QUARANTINE "; echo hi >f; touch -d @1700000000 f";
        int trash = trash_open(&p.node[0].m.tree, true);

        trash_dropped_add(trash, "large", 1700000000000000000, 7);
        close(trash);
        sh(0, quarantine);
        assert_string_equal(
                serve_sample("{\"operation\": \"quarantined\"}",
                             "[{\"type\": \"file\", \"size\": 3, \"deleted\": 0, \"path\": \"f\"}]"),
                "");
        assert_string_equal(
                serve_sample(
                        "{\"operation\": \"deleted\", \"restore\": true, \"all\": true, \"parents\": true}",
                        "[{\"type\": \"dropped\", \"mtime\": 7, \"path\": \"large\"},"
                        " {\"type\": \"file\", \"size\": 3, \"deleted\": 0, \"deleted_ns\": 0, \"inode\": 0,"
                        "  \"mtime\": 1700000000000000000, \"id\": \"" QUARANTINE "/f\", \"path\": \"f\"}]"),
                "");
        assert_non_null(
                strstr(serve_sample("{\"operation\": \"restore-quarantined\", \"force\": true}", "[]"),
                       "no node is the primary"));
        assert_non_null(strstr(
                serve_sample("{\"operation\": \"replace\", \"force\": true, \"quarantined\": true}", "[]"),
                "no node is the primary"));

        assert_string_equal(serve_sample("{\"operation\": \"discard\", \"entries\": [{\"id\": \"" QUARANTINE
                                         "/f\"}]}",
                                         "[]"),
                            "");
        sh(0, "test ! -e " ASIDE "/" QUARANTINE);
        sh(0, quarantine);
        assert_string_equal(
                serve_sample("{\"operation\": \"discard\"}", "[{\"state\": \"discarded\", \"path\": \"f\"}]"),
                "");
        sh(0, "test ! -e " ASIDE "/" QUARANTINE);
}

static void a_restore_does_not_give_away_what_takes_its_place(void **state)
{
        struct restored_file file;

        sh(0, "mkdir -m 700 private; echo secret >private/key; ln -s /etc link; chown -h 99 link");
        intruder = "private";
        assert_int_equal(restore(DIRECTORY_ITEM, nullptr, "d", &file), -EEXIST);
        assert_int_equal(status("d").st_uid, 0);
        assert_int_equal(status("d").st_mode & 0777, 0700);
        intruder = "link";
        assert_int_equal(restore(LINK_ITEM, nullptr, "l", &file), -EEXIST);
        assert_int_equal(status("l").st_uid, 99);
}

static void a_restore_links_only_the_file_that_it_has_created(void **state)
{
        struct mirror *m = &p.node[0].m;
        struct restored_file file;

        assert_int_equal(restore(FILE_ITEM, FILE_BYTES, "a/f", &file), 0);
        assert_int_equal(restore_hard_link(m, &m->tree, "a/f", &file, "b/f"), 0);
        assert_int_equal(status("b/f").st_nlink, 2);
        sh(0, "mv a/x a/f");
        assert_int_equal(restore_hard_link(m, &m->tree, "a/f", &file, "b/g"), -ESTALE);
}

static void forged_deleted_files_are_quarantined(void **state)
{
        sh(0,
           "mkdir -p " TRASH "/" GENERATION "; echo forged >" TRASH "/" GENERATION "/f; chown -R 99 " TRASH);
        assert_int_equal(trash_open(&p.node[0].m.tree, false), -ENOENT);
        assert_true(is_aside(0, "forged"));
        int fd = trash_open(&p.node[0].m.tree, true);
        assert_true(fd >= 0);
        close(fd);
}

static void exclude_on_primary(const char *patterns)
{
        text_copy(p.node[0].options.exclude, sizeof(p.node[0].options.exclude), patterns);
        play_crash(&p, 0);
        p.same = true;
        play_lead(&p, 0);
        play_level(&p);
}

/* The tag of the first message that answers a request for the file. */
static uint8_t fetch(const struct proto_file_request *g)
{
        struct channel *w = p.node[1].follow.channel;
        struct reader message;
        uint8_t first, tag;

        proto_send_file_request(w, PROTO_GET_FILE, g);
        assert_int_equal(channel_flush(w), 0);
        assert_int_equal(channel_next_message(w, &first, &message), 0);
        for (tag = first; tag != PROTO_FILE_END;)
                assert_int_equal(channel_next_message(w, &tag, &message), 0);
        return first;
}

static void an_excluded_file_is_not_sent_on_request(void **state)
{
        exclude_on_primary("/a/\n");
        assert_int_equal(fetch(&(struct proto_file_request){.dir = "b", .name = "y", .size = 4}),
                         PROTO_FILE_DATA);
        assert_int_equal(fetch(&(struct proto_file_request){.dir = "a", .name = "x", .size = 4}),
                         PROTO_FILE_END);
}

static void patterns_apply_to_the_deepest_tree(void **state)
{
        struct mirror *m = &p.node[0].m;
        struct manifest_row r = {.name = (char *)"d", .item.type = ITEM_DIRECTORY};
        char dir[ITEM_PATH_SIZE] = "d";

        manifest_begin(m->manifest);
        manifest_put(m->manifest, "", &r);
        for (size_t n = 1; n < ITEM_PATH_SIZE - 8; n += text_format(dir + n, sizeof(dir) - n, "/d"))
                manifest_put(m->manifest, dir, &r);
        r = (struct manifest_row){.name = (char *)"x", .item.type = ITEM_FILE};
        manifest_put(m->manifest, dir, &r);
        assert_int_equal(manifest_commit(m->manifest), 0);
        assert_int_equal(exclude_apply_patterns(&m->exclude, m->manifest, "x\n", "x\n"), 1);
        manifest_begin(m->manifest);
        assert_false(manifest_get(m->manifest, dir, "x", &r));
        assert_true(manifest_get(m->manifest, "b", "y", &r));
        manifest_row_destroy(&r);
        assert_int_equal(manifest_commit(m->manifest), 0);
}

/* This test fills the cache of names, so it runs last. */
static void arbitrary_ids_use_limited_memory(void **state)
{
        struct id_map owners = {0};
        size_t used[2];

        for (uint32_t round = 0; round < 2; round++) {
                for (uint32_t i = 0; i < IDENTITY_CACHE_MAX; i++)
                        id_map_send_item_names(
                                &owners, sender,
                                &(struct item){.uid = 1000000 + round * IDENTITY_CACHE_MAX + i});
                used[round] = mallinfo2().uordblks;
        }
        assert_true(used[1] < used[0] + (1 << 20));

        /* With owners = name, an ID that has a name is still sent. */
        const struct passwd *user = getpwnam("daemon");
        char sample[64];
        assert_non_null(user);
        struct item named = {.uid = user->pw_uid};
        owners.by_name = true;
        for (uint32_t i = 0; i < 2000; i++)
                id_map_send_item_names(&owners, sender, &(struct item){.uid = 2000000 + i});
        assert_true(mallinfo2().uordblks < used[1] + (1 << 19));
        id_map_send_item_names(&owners, sender, &named);
        assert_false(owners.unresolved);
        text_format(sample, sizeof(sample), "1500%08x00066461656d6f6e", named.uid);
        expect_sample(sample);
        id_map_clear(&owners);
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(greetings_keep_their_format),
                cmocka_unit_test(the_fork_check_keeps_its_bit),
                cmocka_unit_test(entries_keep_their_format),
                cmocka_unit_test(texts_about_missing_files_are_optional),
                cmocka_unit_test(the_flag_for_a_skipped_database_is_optional),
                cmocka_unit_test(the_warning_of_a_replica_is_optional),
                TEST(recorded_owners_precede_a_deleted_file),
                TEST(deleted_files_keep_their_format),
                TEST(requests_for_other_contents_keep_their_format),
                TEST(requests_for_the_quarantine_keep_their_format),
                TEST(a_restore_does_not_give_away_what_takes_its_place),
                TEST(a_restore_links_only_the_file_that_it_has_created),
                TEST(forged_deleted_files_are_quarantined),
                TEST(an_excluded_file_is_not_sent_on_request),
                TEST(patterns_apply_to_the_deepest_tree),
                cmocka_unit_test(arbitrary_ids_use_limited_memory),
        };

        return scene_choose(argc, argv) ? cmocka_run_group_tests(tests, connect_wires, close_wires) : 77;
}
