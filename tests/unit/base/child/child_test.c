/* Programs run beside the loop: what they are given, how their end is told, and what becomes of an order that comes before
 * there is a process. */
#include "base/child/child.h"

#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

struct run {
        uv_loop_t loop;
        struct child *child;
        int ends, status;
};

static void on_exit_of(void *user, int status)
{
        struct run *r = user;

        r->ends++;
        r->status = status;
}

static void begin(struct run *r, const char *program, const char *line, int input, int output, int extra)
{
        char *argv[] = {(char *)program, (char *)"-c", (char *)line, nullptr};
        char *environment[] = {(char *)"WORD=given", nullptr};

        *r = (struct run){0};
        uv_loop_init(&r->loop);
        const struct child_setup setup = {.loop = &r->loop,
                                          .argv = argv,
                                          .environment = environment,
                                          .stdin_fd = input,
                                          .output_fd = output,
                                          .extra_fd = extra,
                                          .on_exit = on_exit_of,
                                          .user = r};
        assert_int_equal(child_start(&setup, &r->child), 0);
}

/* Returns when nothing of the child is left. */
static void end(struct run *r)
{
        uv_run(&r->loop, UV_RUN_DEFAULT);
        assert_int_equal(uv_loop_close(&r->loop), 0);
}

static int memory(const char *text)
{
        int fd = memfd_create("test", MFD_CLOEXEC);

        assert_int_equal(write(fd, text, strlen(text)), strlen(text));
        assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
        return fd;
}

static void child_inherits_only_what_it_is_given(void **state)
{
        int input = memory("input\n"), output = memory(""), extra = memory("extra\n"), other = dup(output);
        char said[128] = "";
        struct run r;

        begin(&r, "/bin/sh",
              "read a; read b <&3; echo $a $b $WORD; "
              "n=0; while [ $n -lt 64 ]; do [ -e /proc/$$/fd/$n ] && has=$has$n; n=$((n + 1)); done; echo $has; exit 3",
              input, output, extra);
        close(input);
        close(extra);
        end(&r);
        assert_int_equal(r.ends, 1);
        assert_int_equal(WEXITSTATUS(r.status), 3);
        assert_int_equal(child_status_exec_errno(r.status), 0);
        assert_true(pread(output, said, sizeof(said) - 1, 0) > 0);
        assert_string_equal(said, "input extra given\n0123\n");
        close(output);
        close(other);
}

static void exec_failure_reports_its_cause(void **state)
{
        char text[CHILD_STATUS_TEXT_SIZE];
        struct run r;

        begin(&r, "/nonexistent", "", -1, 0, -1);
        end(&r);
        assert_int_equal(r.ends, 1);
        assert_int_equal(child_status_exec_errno(r.status), ENOENT);
        assert_true(WIFEXITED(r.status) && WEXITSTATUS(r.status) == 127);
        assert_string_equal(child_status_format(r.status, text), "cannot execute: No such file or directory");
}

static void signal_is_delivered_during_spawn(void **state)
{
        char text[CHILD_STATUS_TEXT_SIZE];
        struct run r;

        begin(&r, "/bin/sh", "exec sleep 1000", -1, 0, -1);
        assert_int_equal(child_pid(r.child), 0);
        child_signal(r.child, SIGKILL);
        end(&r);
        assert_int_equal(r.ends, 1);
        assert_int_equal(WTERMSIG(r.status), SIGKILL);
        assert_string_equal(child_status_format(r.status, text), "killed by signal 9 (Killed)");
}

static void abandoned_child_is_not_reported(void **state)
{
        struct run r;

        begin(&r, "/bin/sh", "exec sleep 1000", -1, 0, -1);
        child_abandon_and_kill(r.child, 0);
        end(&r);
        begin(&r, "/bin/sh", "exec sleep 1000", -1, 0, -1);
        child_abandon_and_kill(r.child, 50);
        end(&r);
        assert_int_equal(r.ends, 0);
}

static void detached_child_keeps_running(void **state)
{
        int output = memory("");
        char said[16] = "";
        struct run r;

        begin(&r, "/bin/sh", "echo lives", -1, output, -1);
        child_detach(r.child);
        end(&r);
        assert_int_equal(r.ends, 0);
        assert_true(wait(nullptr) > 0);
        assert_true(pread(output, said, sizeof(said) - 1, 0) > 0);
        assert_string_equal(said, "lives\n");
        close(output);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(child_inherits_only_what_it_is_given),
                cmocka_unit_test(exec_failure_reports_its_cause),
                cmocka_unit_test(signal_is_delivered_during_spawn),
                cmocka_unit_test(abandoned_child_is_not_reported),
                cmocka_unit_test(detached_child_keeps_running),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
