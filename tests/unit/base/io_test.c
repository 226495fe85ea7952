/* Tests complete reads and writes with partial transfers, signals, timeouts and early ends. */
#include "base/io.h"

#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <cmocka.h>

static int pair[2];

static int open_pair(void)
{
        return socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
}

static void close_pair(void)
{
        close(pair[0]);
        close(pair[1]);
}

static void reports_the_end_of_a_file(void **state)
{
        int fd = memfd_create("io", 0);
        char text[8] = "";

        assert_int_equal(io_write_all(fd, "abcd", 4), 0);
        assert_int_equal(io_pwrite_all(fd, "XY", 2, 3), 0);
        assert_int_equal(io_pread_all(fd, text, 3, 2), 0);
        assert_string_equal(text, "cXY");
        assert_int_equal(io_pread_all(fd, text, 4, 2), -ENODATA);
        assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
        assert_int_equal(io_read_up_to(fd, text, sizeof(text)), 5);
        assert_string_equal(text, "abcXY");
        close(fd);
        assert_int_equal(io_read_up_to(-1, text, 1), -EBADF);
        assert_int_equal(io_write_all(-1, text, 1), -EBADF);
}

static void send_one_byte(int number)
{
        static const char *next = "abcdef";

        if (*next)
                (void)!write(pair[1], next++, 1);
}

static void continues_after_signals_and_partial_reads(void **state)
{
        struct sigaction action = {.sa_handler = send_one_byte};
        struct itimerval often = {{0, 5000}, {0, 5000}}, never = {0};
        char text[7] = "";

        assert_int_equal(open_pair(), 0);
        sigaction(SIGALRM, &action, nullptr);
        setitimer(ITIMER_REAL, &often, nullptr);
        assert_int_equal(io_recv_all(pair[0], text, 3), 0);
        assert_int_equal(io_read_up_to(pair[0], text + 3, 3), 3);
        setitimer(ITIMER_REAL, &never, nullptr);
        assert_string_equal(text, "abcdef");
        close_pair();
}

static void reports_timeouts(void **state)
{
        static char bytes[1 << 20];
        struct timeval timeout = {.tv_usec = 1000};
        int small = 4096;

        assert_int_equal(open_pair(), 0);
        setsockopt(pair[0], SOL_SOCKET, SO_SNDBUF, &small, sizeof(small));
        setsockopt(pair[0], SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
        setsockopt(pair[0], SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
        assert_int_equal(io_recv_all(pair[0], bytes, 1), -EAGAIN);
        assert_int_equal(io_send_all(pair[0], bytes, sizeof(bytes)), -EAGAIN);
        close_pair();
}

static void reports_a_closed_connection(void **state)
{
        char text[2];

        assert_int_equal(open_pair(), 0);
        assert_int_equal(io_send_all(pair[1], "a", 1), 0);
        close(pair[1]);
        assert_int_equal(io_recv_all(pair[0], text, 2), -ECONNRESET);
        assert_int_equal(errno, ECONNRESET);
        assert_int_equal(io_send_all(pair[0], "a", 1), -EPIPE);
        close(pair[0]);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(reports_the_end_of_a_file),
                cmocka_unit_test(continues_after_signals_and_partial_reads),
                cmocka_unit_test(reports_timeouts),
                cmocka_unit_test(reports_a_closed_connection),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
