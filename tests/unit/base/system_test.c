/* Tests the functions for files, directories, sockets and processes in a temporary directory. */
#include "base/child/process.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/io.h"
#include "base/net/socket.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

static char directory[] = "/tmp/haven-base-XXXXXX";

static int enter_directory(void **state)
{
        return mkdtemp(directory) ? chdir(directory) : -1;
}

static int remove_directory(void **state)
{
        directory_remove_tree(directory);
        return 0;
}

static void long_file_is_refused_or_truncated(void **state)
{
        char text[6];

        assert_int_equal(file_write_text("short", "-2\nab", 0600), 0);
        assert_int_equal(file_sync("short"), 0);
        assert_true(file_has_content("short", "-2\nab", 5));
        assert_false(file_has_content("short", "-2\nab", 4));
        assert_int_equal(file_read_text("short", text, 6), 5);
        assert_string_equal(text, "-2\nab");
        assert_int_equal(file_read_text("short", text, 5), -EFBIG);
        assert_string_equal(text, "");
        assert_int_equal(file_read_head("short", text, 5), 4);
        assert_string_equal(text, "-2\na");
        assert_int_equal(file_read_line("short", text, 5), 0);
        assert_string_equal(text, "-2");
        assert_int_equal(file_read_number("short", 7), -2);
        assert_int_equal(file_read_at("short", text, 2, 3), 0);
        assert_string_equal(text, "ab");
        assert_int_equal(file_read_at("short", text, 3, 3), -ENODATA);
}

static void missing_file_is_reported_and_not_created(void **state)
{
        char text[] = "old";

        assert_int_equal(file_write_value("missing", "1"), -ENOENT);
        assert_int_equal(file_read_line("missing", text, sizeof(text)), -ENOENT);
        assert_string_equal(text, "");
        assert_int_equal(file_read_number("missing", 7), 7);
}

static void whole_file_is_read_up_to_the_limit(void **state)
{
        static char content[2 * BUFSIZ + 1];
        auto_free char *text = nullptr;

        memset(content, 'x', sizeof(content) - 1);
        assert_int_equal(file_write_text("long", content, 0600), 0);
        assert_int_equal(file_read_all("long", 2 * BUFSIZ - 1, &text), -EFBIG);
        assert_null(text);
        assert_int_equal(file_read_all("long", 2 * BUFSIZ, &text), 2 * BUFSIZ);
        assert_string_equal(text, content);
}

static void directories_are_created_and_listed(void **state)
{
        assert_int_equal(directory_create("a/b/c", 0700), -ENOENT);
        directory_create_parents("a/b/c");
        assert_int_equal(access("a/b/c", F_OK), -1);
        for (int i = 0; i < 2; i++)
                assert_int_equal(directory_create("a/b/c", 0700), 0);
        auto_closedir DIR *listed = opendir("a/b");
        assert_string_equal(directory_next(listed)->d_name, "c");
        assert_null(directory_next(listed));
        assert_null(directory_next(nullptr));
        directory_remove_tree("a");
        assert_int_equal(access("a", F_OK), -1);
}

static void descriptor_is_closed_unless_taken(void **state)
{
        int closed, taken;

        {
                auto_close int first = open(".", O_RDONLY);
                auto_close int second = open(".", O_RDONLY);
                closed = first;
                taken = take_fd(&second);
        }
        assert_int_equal(close(closed), -1);
        assert_int_equal(close(taken), 0);
        errno = EIO;
        cleanup_close(&closed);
        assert_int_equal(errno, EIO);
}

static void unix_listener_replaces_a_stale_socket(void **state)
{
        struct stat st;
        char byte;

        close(socket_listen_unix("socket", SOCK_STREAM, 0, 1));
        assert_int_equal(socket_connect_unix("socket", SOCK_STREAM, SPAN_ZERO), -ECONNREFUSED);
        auto_close int listener = socket_listen_unix("socket", SOCK_STREAM, 0600, 1);
        assert_true(listener >= 0 && stat("socket", &st) == 0 && (st.st_mode & 0777) == 0600);
        auto_close int client = socket_connect_unix("socket", SOCK_STREAM, span_ms(1));
        assert_int_equal(io_recv_all(client, &byte, 1), -EAGAIN);
}

static uint16_t get_local_address(int fd, struct ip *ret_ip)
{
        struct sockaddr_storage address;
        socklen_t size = sizeof(address);

        assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &size), 0);
        return ip_from_sockaddr((struct sockaddr *)&address, ret_ip);
}

static void tcp_connection_uses_the_source_address(void **state)
{
        struct ip to = {AF_INET, {127, 0, 0, 1}}, from = {AF_INET, {127, 0, 0, 2}}, local;
        auto_close int listener = socket_listen_tcp(&to, 0, 1);
        uint16_t port = get_local_address(listener, &local);
        auto_close int client = socket_connect_tcp(&from, &to, port, SPAN_ZERO);

        get_local_address(client, &local);
        assert_true(ip_equal(&local, &from));
        assert_int_equal(socket_listen_tcp(&to, port, 1), -EADDRINUSE);
}

static void set_word(const void *user)
{
        setenv("WORD", user, 1);
}

static void spawned_program_gets_descriptors_and_environment(void **state)
{
        auto_close int output = open("output", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        const struct child_spawn spawn = {
                .argv = (char *[]){"/bin/sh", "-c", "cat; echo $WORD; echo b >&2; exit 3", nullptr},
                .input = CHILD_DEV_NULL,
                .output = output,
                .errors = output,
                .prepare = set_word,
                .user = "a"};
        char text[16];

        assert_int_equal(child_wait(child_spawn(&spawn)), W_EXITCODE(3, 0));
        (void)file_read_text("output", text, sizeof(text));
        assert_string_equal(text, "a\nb\n");
}

static void failed_spawn_leaves_no_process(void **state)
{
        const struct child_spawn spawn = {.argv = (char *[]){"missing", nullptr}};

        assert_int_equal(child_wait(child_spawn(&spawn)), -ENOENT);
        assert_int_equal(waitpid(-1, nullptr, WNOHANG), -1);
}

static int get_length(const void *user)
{
        return (int)strlen(user);
}

static int count_received_bytes(int fd, const void *user)
{
        char bytes[8];

        return (int)io_read_up_to(fd, bytes, sizeof(bytes));
}

static void forked_function_sets_the_exit_status(void **state)
{
        pid_t pid;

        assert_int_equal(child_wait(child_fork(get_length, "abc")), W_EXITCODE(3, 0));
        int fd = child_fork_with_socket(count_received_bytes, nullptr, SOCK_STREAM, &pid);
        assert_int_equal(io_send_all(fd, "ab", 2), 0);
        close(fd);
        assert_int_equal(child_wait(pid), W_EXITCODE(2, 0));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(long_file_is_refused_or_truncated),
                cmocka_unit_test(missing_file_is_reported_and_not_created),
                cmocka_unit_test(whole_file_is_read_up_to_the_limit),
                cmocka_unit_test(directories_are_created_and_listed),
                cmocka_unit_test(descriptor_is_closed_unless_taken),
                cmocka_unit_test(unix_listener_replaces_a_stale_socket),
                cmocka_unit_test(tcp_connection_uses_the_source_address),
                cmocka_unit_test(spawned_program_gets_descriptors_and_environment),
                cmocka_unit_test(failed_spawn_leaves_no_process),
                cmocka_unit_test(forked_function_sets_the_exit_status),
        };

        return cmocka_run_group_tests(tests, enter_directory, remove_directory);
}
