/* Tests the blocking ways to run a program: defaults, output, time limits and errors. */
#include "base/child/run.h"

#include "base/child/connect.h"
#include "base/child/environment.h"

#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#define SHELL(line) ((char *[]){"/bin/sh", "-c", line, nullptr})
#define LIMIT       span_s(300)

static void test_defaults(void **state)
{
        char text[256];

        assert_int_equal(
                child_run_tool(SHELL("cat; echo $PATH $LC_ALL; pwd >&2; exit 3"), LIMIT, text, sizeof(text)),
                3);
        assert_string_equal(text, CHILD_SEARCH_PATH " C\n/\n");
}

static void test_excess_output_is_discarded(void **state)
{
        char text[5];
        struct child_run run = {.argv = SHELL("echo error >&2; seq 50000"),
                                .limit = SPAN_FOREVER,
                                .output = text,
                                .size = sizeof(text)};

        assert_int_equal(child_run(&run), 0);
        assert_int_equal(run.status, 0);
        assert_string_equal(text, "1\n2\n");
}

static void test_background_output_is_not_awaited(void **state)
{
        char text[8];

        assert_int_equal(child_run_tool(SHELL("yes &"), LIMIT, text, sizeof(text)), 0);
}

static void test_timeout_kills(void **state)
{
        for (int foreground = 0; foreground < 2; foreground++) {
                struct child_run run = {
                        .argv = SHELL("exec sleep 1000"), .limit = span_ms(20), .foreground = foreground};

                assert_int_equal(child_run(&run), 0);
                assert_int_equal(run.status, -1);
        }
}

static bool reject_output(void *user, const char *bytes, size_t n)
{
        *(char *)user = bytes[0];
        return false;
}

static void test_rejected_output_kills(void **state)
{
        char first = 0;
        struct child_run run = {
                .argv = SHELL("yes"), .limit = SPAN_FOREVER, .on_output = reject_output, .user = &first};

        assert_int_equal(child_run(&run), 0);
        assert_int_equal(run.status, -1);
        assert_int_equal(first, 'y');
}

static void test_missing_program(void **state)
{
        struct child_run run = {.argv = (char *[]){"/nonexistent", nullptr}, .limit = LIMIT};

        assert_int_equal(child_run(&run), 0);
        assert_int_equal(run.exec_error, ENOENT);
        assert_int_equal(run.status, W_EXITCODE(127, 0));
}

static void set_umask(void)
{
        umask(027);
}

static void test_foreground_with_search_and_prepare(void **state)
{
        char text[32];
        struct child_run run = {.argv = (char *[]){"sh", "-c", "pwd; umask", nullptr},
                                .search_path = true,
                                .limit = LIMIT,
                                .foreground = true,
                                .prepare = set_umask,
                                .output = text,
                                .size = sizeof(text)};

        assert_int_equal(chdir("/dev"), 0);
        assert_int_equal(child_run(&run), 0);
        assert_string_equal(text, "/dev\n0027\n");
}

static void test_connect_passes_descriptors(void **state)
{
        char text[8] = "";
        int extra[2];
        pid_t pid;

        assert_int_equal(pipe(extra), 0);
        assert_int_equal(write(extra[1], "hi\n", 3), 3);
        int fd = child_spawn_with_socket("/bin/sh", SHELL("read a <&4; echo $a >&3"), SOCK_STREAM, extra[0],
                                         &pid);
        assert_int_equal(read(fd, text, sizeof(text) - 1), 3);
        assert_string_equal(text, "hi\n");
        assert_int_equal(waitpid(pid, nullptr, 0), pid);
        close(fd);
        close(extra[0]);
        close(extra[1]);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_defaults),
                cmocka_unit_test(test_excess_output_is_discarded),
                cmocka_unit_test(test_background_output_is_not_awaited),
                cmocka_unit_test(test_timeout_kills),
                cmocka_unit_test(test_rejected_output_kills),
                cmocka_unit_test(test_missing_program),
                cmocka_unit_test(test_foreground_with_search_and_prepare),
                cmocka_unit_test(test_connect_passes_descriptors),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
