/* The files that a joining node receives. The test plays haven-join at the other end of a socket pair. */
#include "tools/cli/join/files.h"

#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "tools/cli/join/ipc.h"
#include "tools/cli/json_result.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/xattr.h>
#include <unistd.h>

#define IN(name) PATH_FORMAT("%s/%s", directory, name)
/* The numbers of the message types are transmitted. */
enum { FETCH = 11, DATA = 13, END };
#define NEW_DIGEST  "m66dXkMhwi9VFzQKlBJkwb1Kat+YWZCv56kGtPVT3nI=" /* of "new" */
#define ACCESS_ACL  "system.posix_acl_access"
#define DEFAULT_ACL "system.posix_acl_default"

static char directory[PATH_MAX];
static int sockets[2];
static json_t *roots, *replicated, *kept, *offered;
static char failure[4096];

/* These two functions belong to haven's main program. */
enum cli_status cli_fail(const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(failure, sizeof(failure), format, args);
        va_end(args);
        return CLI_FAILED;
}

void cli_print_prompt(FILE *usual, const char *format, ...)
{
}

static int set_up(void **state)
{
        char name[] = "/tmp/haven-join-XXXXXX";

        if (!mkdtemp(name) || !realpath(name, directory))
                return -1;
        roots = json_pack("{s:b}", IN("app"), true);
        replicated = json_pack("{s:b}", IN("app/data"), true);
        kept = json_object();
        offered = json_object();
        return socketpair(AF_UNIX, SOCK_STREAM, 0, sockets);
}

static int tear_down(void **state)
{
        json_decref(roots);
        json_decref(replicated);
        json_decref(kept);
        json_decref(offered);
        directory_remove_tree(directory);
        return close(sockets[0]) | close(sockets[1]);
}

static void answer(int type, const char *text)
{
        assert_int_equal(join_ipc_send_text(sockets[1], (enum join_message_type)type, text), 0);
}

static void offer(const char *name, const char *members)
{
        json_object_set_new(
                offered, IN(name),
                json_loads(PATH_FORMAT("{\"user\":%u,\"group\":%u,%s}", getuid(), getgid(), members), 0,
                           nullptr));
}

static void offer_directory(const char *name)
{
        offer(name, "\"type\":\"directory\",\"mode\":488,\"data\":\"\"");
}

static void offer_file(const char *name)
{
        offer(name, "\"type\":\"file\",\"mode\":2541,\"size\":3,\"digest\":\"" NEW_DIGEST
                    "\",\"mtime\":1700000000");
}

/* Answers with the offered tree, and then with the contents, unless they are NULL. */
static bool fetch(const char *contents)
{
        char *text = json_dumps(offered, 0);

        answer(DATA, text);
        free(text);
        answer(END, "");
        if (contents) {
                answer(DATA, contents);
                answer(END, "");
        }
        return join_fetch_files(sockets[0], roots, replicated, kept);
}

static void assert_requested(const char *text)
{
        struct join_message request;

        assert_int_equal(join_ipc_receive(sockets[1], &request), 0);
        assert_int_equal(request.type, FETCH);
        assert_string_equal((char *)request.bytes, text);
        free(request.bytes);
}

static void test_recorded_messages_are_installed(void **state)
{
        char target[16] = "";
        struct stat st;

        offer_directory("app");
        offer_file("app/run");
        offer("app/start", "\"type\":\"link\",\"mode\":511,\"data\":\"cnVu\"");
        assert_true(fetch("new"));
        assert_requested(PATH_FORMAT("{\"root\":\"%s\"}", IN("app")));
        assert_requested(PATH_FORMAT("{\"wanted\":[\"%s\"]}", IN("app/run")));
        assert_true(stat(IN("app"), &st) == 0 && (st.st_mode & 07777) == 0750);
        assert_true(file_has_content(IN("app/run"), "new", 3));
        assert_true(stat(IN("app/run"), &st) == 0 && st.st_mtime == 1700000000);
        assert_int_equal(st.st_mode & 07777, 0755); /* An owner without a name gets no set-ID bit. */
        assert_int_equal(readlink(IN("app/start"), target, sizeof(target) - 1), 3);
        assert_string_equal(target, "run");
}

static void test_existing_file_outside_etc_is_kept(void **state)
{
        assert_int_equal(mkdir(IN("app"), 0755), 0);
        assert_int_equal(file_write_text(IN("app/other"), "old", 0644), 0);
        assert_int_equal(file_write_text(IN("app/equal"), "new", 0644), 0);
        assert_int_equal(file_write_text(IN("app/surplus"), "old", 0644), 0);
        assert_int_equal(file_write_text(IN("app/emptied"), "", 0644), 0);
        offer_directory("app");
        offer_file("app/other");
        offer_file("app/equal");
        offer_file("app/emptied");
        assert_true(fetch("newnew"));
        assert_true(file_has_content(IN("app/emptied"), "new", 3));
        assert_true(file_has_content(IN("app/other"), "old", 3) &&
                    file_has_content(IN("app/surplus"), "old", 3));
        assert_int_equal(json_object_size(kept), 1);
        assert_non_null(json_object_get(kept, IN("app/other")));
}

static void test_incomplete_file_does_not_appear(void **state)
{
        assert_int_equal(mkdir(IN("app"), 0755), 0);
        offer_directory("app");
        offer_file("app/run");
        assert_false(fetch("ne"));
        assert_int_equal(access(IN("app/run"), F_OK), -1);
        assert_true(fetch("new"));
        assert_true(file_has_content(IN("app/run"), "new", 3));
}

static void test_path_outside_the_roots_is_refused(void **state)
{
        static const char *const names[] = {"file", "app/../file", "app/link/file", "app/data/file"};

        assert_int_equal(mkdir(IN("app"), 0755) | mkdir(IN("app/data"), 0755) | symlink("..", IN("app/link")),
                         0);
        for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
                json_object_clear(offered);
                offer_directory("app");
                if (text_starts_with(names[i], "app/data"))
                        offer_directory("app/data");
                offer_file(names[i]);
                assert_false(fetch(nullptr));
                assert_int_equal(access(IN(names[i]), F_OK), -1);
        }
}

static void test_link_in_place_of_a_directory_is_not_followed(void **state)
{
        assert_int_equal(mkdir(IN("app"), 0755), 0);
        assert_int_equal(symlink("..", IN("app/link")), 0);
        offer_directory("app");
        offer_directory("app/link");
        offer_file("app/link/file");
        assert_true(fetch(nullptr));
        assert_int_equal(access(IN("file"), F_OK), -1);
        assert_non_null(json_object_get(kept, IN("app/link")));
}

/* The kernel's form of "u::rw,u:UID:r,g::-,m::r,o::-". */
static bool has_acl(const char *path, const char *attribute, uid_t uid)
{
        const uint8_t expected[] = {2,
                                    0,
                                    0,
                                    0,
                                    1,
                                    0,
                                    6,
                                    0,
                                    255,
                                    255,
                                    255,
                                    255,
                                    2,
                                    0,
                                    4,
                                    0,
                                    (uint8_t)uid,
                                    (uint8_t)(uid >> 8),
                                    0,
                                    0,
                                    4,
                                    0,
                                    0,
                                    0,
                                    255,
                                    255,
                                    255,
                                    255,
                                    16,
                                    0,
                                    4,
                                    0,
                                    255,
                                    255,
                                    255,
                                    255,
                                    32,
                                    0,
                                    0,
                                    0,
                                    255,
                                    255,
                                    255,
                                    255};
        uint8_t found[sizeof(expected)];

        return getxattr(path, attribute, found, sizeof(found)) == sizeof(found) &&
               memcmp(found, expected, sizeof(found)) == 0;
}

static json_t *acl_for(const char *account)
{
        return json_pack("{s:i, s:i, s:i, s:i, s:i}", "mask", 4, "other", 0, "owner", 6, "owning-group", 0,
                         account, 4);
}

static void test_acls_are_translated_by_name(void **state)
{
        static const char *const refused[] = {"user:no-such-user", "group:no-such-group", "uid:0"};
        const struct passwd *nobody = getpwnam("nobody");

        if (!nobody || (getxattr(directory, ACCESS_ACL, nullptr, 0) == -1 && errno == ENOTSUP))
                skip();
        uid_t uid = nobody->pw_uid;
        offer_directory("app");
        offer_file("app/key");
        json_t *app = json_object_get(offered, IN("app")), *key = json_object_get(offered, IN("app/key"));
        json_object_set_new(key, "mode", json_integer(0640));
        json_object_set_new(app, "default_acl", acl_for("user:nobody"));
        for (size_t i = 0; i < ARRAY_SIZE(refused); i++) {
                json_object_set_new(key, "acl", acl_for(refused[i]));
                assert_false(fetch(nullptr));
                assert_non_null(strstr(failure, refused[i]));
                assert_int_equal(access(IN("app"), F_OK), -1);
        }
        json_object_set_new(key, "acl", acl_for("user:nobody"));
        assert_true(fetch("new"));
        assert_true(has_acl(IN("app/key"), ACCESS_ACL, uid) && has_acl(IN("app"), DEFAULT_ACL, uid));
        json_auto_t *tree = join_read_root(IN("app"), replicated),
                    *described = join_describe_directory(IN("app"));
        assert_true(json_equal(json_object_get(json_object_get(tree, IN("app/key")), "acl"),
                               json_object_get(key, "acl")));
        assert_true(join_create_directory(IN("other"), described) && has_acl(IN("other"), DEFAULT_ACL, uid));

        /* A file without a list does not inherit one. */
        offer_file("app/plain");
        assert_true(fetch("newnew"));
        assert_int_equal(getxattr(IN("app/plain"), ACCESS_ACL, nullptr, 0), -1);
}

static json_t *digest_of_app(void)
{
        json_auto_t *tree = join_read_root(IN("app"), replicated);

        return join_digest_tree(tree);
}

/* Asks the inviting node's side, and leaves the answer in the socket. */
static void ask_inviter(const char *request, json_t **sent)
{
        json_auto_t *needs = json_pack("{s:O, s:O}", "roots", roots, "replicated", replicated);

        join_send_files(sockets[1], needs, request, sent);
}

static void test_sent_tree_has_the_same_digest(void **state)
{
        json_auto_t *sent = nullptr;

        assert_int_equal(mkdir(IN("app"), 0710), 0);
        assert_int_equal(mkdir(IN("app/data"), 0755) | symlink("gone", IN("app/link")) |
                                 mkfifo(IN("app/fifo"), 0600),
                         0);
        assert_int_equal(
                file_write_text(IN("app/run"), "code", 0700) | file_write_text(IN("app/empty"), "", 0600), 0);
        json_auto_t *before = digest_of_app();
        ask_inviter(PATH_FORMAT("{\"root\":\"%s\"}", IN("app")), &sent);
        ask_inviter(PATH_FORMAT("{\"wanted\":[\"%s\",\"%s\"]}", IN("app/empty"), IN("app/run")), &sent);
        directory_remove_tree(IN("app"));
        json_auto_t *missing = digest_of_app();
        assert_false(json_equal(before, missing));
        assert_true(join_fetch_files(sockets[0], roots, replicated, kept));
        json_auto_t *after = digest_of_app();
        assert_true(json_equal(before, after));
        assert_int_equal(access(IN("app/data"), F_OK), -1);
}

static void test_inviter_sends_only_its_roots(void **state)
{
        json_auto_t *sent = nullptr;

        ask_inviter(PATH_FORMAT("{\"root\":\"%s\"}", directory), &sent);
        assert_false(join_fetch_files(sockets[0], roots, replicated, kept));
        assert_non_null(strstr(failure, "not offered"));
}

static void test_files_of_the_machine_are_recognized(void **state)
{
        assert_true(join_is_machine_file("/etc/network/interfaces.d/eth0"));
        assert_true(join_is_machine_file("/etc/systemd/network/10-lan.network"));
        assert_true(join_is_machine_file("/etc/resolv.conf"));
        assert_true(join_is_machine_file("/etc/systemd/system/multi-user.target.wants/nginx.service"));
        assert_true(join_is_machine_file("/etc/systemd/system/mariadb.service.d/zz-haven.conf"));
        assert_false(join_is_machine_file("/etc/systemd/system/mariadb.service.d/limits.conf"));
        assert_false(join_is_machine_file("/etc/dhcp/dhcpd.conf"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(test_recorded_messages_are_installed),
                TEST(test_existing_file_outside_etc_is_kept),
                TEST(test_incomplete_file_does_not_appear),
                TEST(test_path_outside_the_roots_is_refused),
                TEST(test_sent_tree_has_the_same_digest),
                TEST(test_files_of_the_machine_are_recognized),
                TEST(test_link_in_place_of_a_directory_is_not_followed),
                TEST(test_acls_are_translated_by_name),
                TEST(test_inviter_sends_only_its_roots),
        };

        return sodium_init() == -1 ? 1 : cmocka_run_group_tests(tests, nullptr, nullptr);
}
