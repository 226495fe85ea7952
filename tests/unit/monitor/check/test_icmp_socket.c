/* The socket of the ICMP checks after an error. */
#include "monitor/check/types/icmp.c" /* NOLINT(bugprone-suspicious-include): for on_socket() */

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* libuv stops polling before it reports an error. */
static void test_sending_resumes_after_an_error_with_a_full_buffer(void **state)
{
        struct echo_socket endpoint = {.fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), .full = true};
        uv_loop_t loop;

        assert_int_equal(uv_loop_init(&loop), 0);
        assert_int_equal(uv_poll_init(&loop, &endpoint.poll, endpoint.fd), 0);
        endpoint.poll.data = &endpoint;
        on_socket(&endpoint.poll, UV_EBADF, 0);
        uv_run(&loop, UV_RUN_NOWAIT);
        assert_false(endpoint.full);
        uv_close((uv_handle_t *)&endpoint.poll, nullptr);
        uv_run(&loop, UV_RUN_DEFAULT);
        assert_int_equal(uv_loop_close(&loop), 0);
        close(endpoint.fd);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_sending_resumes_after_an_error_with_a_full_buffer)};

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
