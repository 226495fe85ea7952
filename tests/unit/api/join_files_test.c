/* The files that a joining node receives. The test plays haven-join at the other end of a socket pair. */
#include "tools/cli/join/files.h"

#include "base/directory.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "tools/cli/join/ipc.h"
#include "tools/cli/json_result.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define IN(name) PATH_FORMAT("%s/%s", directory, name)
/* The numbers of the message types are transmitted. */
enum { FETCH = 11, ENTRY, DATA, END };

static char directory[PATH_MAX];
static int sockets[2];
static json_t *roots, *replicated, *kept;

/* These two functions belong to haven's main program. */
enum cli_status cli_fail(const char *format, ...)
{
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
        return socketpair(AF_UNIX, SOCK_STREAM, 0, sockets);
}

static int tear_down(void **state)
{
        json_decref(roots);
        json_decref(replicated);
        json_decref(kept);
        directory_remove_tree(directory);
        return close(sockets[0]) | close(sockets[1]);
}

static void answer(int type, const char *text)
{
        assert_int_equal(join_ipc_send_text(sockets[1], (enum join_message_type)type, text), 0);
}

static void answer_entry(const char *name, const char *members)
{
        answer(ENTRY, PATH_FORMAT("{\"path\":\"%s\",\"user\":%u,\"group\":%u,%s}", IN(name), getuid(),
                                  getgid(), members));
}

static void answer_file(const char *name, const char *content)
{
        answer_entry(name,
                     "\"type\":\"file\",\"mode\":2541,\"size\":3,\"mtime\":1700000000,\"attributes\":{}");
        answer(DATA, content);
        answer(DATA, "");
}

static bool fetch(void)
{
        answer(END, "");
        return join_fetch_files(sockets[0], roots, replicated, kept);
}

static void test_recorded_messages_are_installed(void **state)
{
        struct join_message request;
        char target[16] = "";
        struct stat st;

        answer_entry("app", "\"type\":\"directory\",\"mode\":488");
        answer_file("app/run", "new");
        answer_entry("app/start", "\"type\":\"link\",\"mode\":511,\"target\":\"run\"");
        assert_true(fetch());
        assert_int_equal(join_ipc_receive(sockets[1], &request), 0);
        assert_int_equal(request.type, FETCH);
        assert_string_equal((char *)request.bytes, PATH_FORMAT("{\"%s\":true}", IN("app")));
        free(request.bytes);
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
        answer_file("app/other", "new");
        answer_file("app/equal", "new");
        assert_true(fetch());
        assert_true(file_has_content(IN("app/other"), "old", 3) &&
                    file_has_content(IN("app/surplus"), "old", 3));
        assert_int_equal(json_object_size(kept), 1);
        assert_non_null(json_object_get(kept, IN("app/other")));
}

static void test_incomplete_file_does_not_appear(void **state)
{
        assert_int_equal(mkdir(IN("app"), 0755), 0);
        answer_entry("app/run", "\"type\":\"file\",\"mode\":420");
        answer(DATA, "half");
        assert_false(fetch());
        assert_int_equal(access(IN("app/run"), F_OK), -1);
        answer_file("app/run", "new");
        assert_true(fetch());
        assert_true(file_has_content(IN("app/run"), "new", 3));
}

static void test_path_outside_the_roots_is_refused(void **state)
{
        static const char *const names[] = {"file", "app/../file", "app/link/file", "app/data/file"};

        assert_int_equal(mkdir(IN("app"), 0755) | mkdir(IN("app/data"), 0755) | symlink("..", IN("app/link")),
                         0);
        for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
                char rest[4096];
                answer_file(names[i], "new");
                assert_false(fetch());
                assert_int_equal(access(IN(names[i]), F_OK), -1);
                assert_true(recv(sockets[0], rest, sizeof(rest), MSG_DONTWAIT) > 0);
        }
}

static void test_sent_tree_has_the_same_digest(void **state)
{
        char before[JOIN_DIGEST_SIZE], after[JOIN_DIGEST_SIZE];

        assert_int_equal(
                mkdir(IN("app"), 0710) | mkdir(IN("app/data"), 0755) | symlink("gone", IN("app/link")), 0);
        assert_int_equal(
                file_write_text(IN("app/run"), "code", 0700) | file_write_text(IN("app/empty"), "", 0600), 0);
        join_digest_root(IN("app"), replicated, before);
        join_send_files(sockets[1], roots, replicated);
        directory_remove_tree(IN("app"));
        assert_string_not_equal(before, join_digest_root(IN("app"), replicated, after));
        assert_true(join_fetch_files(sockets[0], roots, replicated, kept));
        assert_string_equal(before, join_digest_root(IN("app"), replicated, after));
        assert_int_equal(access(IN("app/data"), F_OK), -1);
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
                TEST(test_recorded_messages_are_installed), TEST(test_existing_file_outside_etc_is_kept),
                TEST(test_incomplete_file_does_not_appear), TEST(test_path_outside_the_roots_is_refused),
                TEST(test_sent_tree_has_the_same_digest),   TEST(test_files_of_the_machine_are_recognized),
        };

        return sodium_init() == -1 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
