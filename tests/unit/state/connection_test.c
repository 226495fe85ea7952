/* Tests the control socket client against prepared responses on a socket pair. */
#include "state/connection.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

/* Connects `c` to a server that has sent `text` and will send nothing more. Returns the server's socket. */
static int prepare(struct control_connection *c, const char *text)
{
        int pair[2];

        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
        assert_int_equal(write(pair[1], text, strlen(text)), strlen(text));
        shutdown(pair[1], SHUT_WR);
        *c = (struct control_connection){.fd = pair[0]};
        return pair[1];
}

static void exchanges_lines(void **state)
{
        struct control_connection c;
        char request[16] = "";
        int server = prepare(&c, "[1,2]\n[3]\n");
        json_t *response = connection_request(&c, json_object(), 1);

        assert_int_equal(json_array_size(response), 2);
        json_decref(response);
        assert_int_equal(read(server, request, sizeof(request) - 1), 3);
        assert_string_equal(request, "{}\n");
        close(server);
        assert_null(connection_request(&c, json_object(), 1));
        assert_int_equal(connection_receive(&c, &response), 0);
        assert_int_equal(json_array_size(response), 1);
        json_decref(response);
        connection_close(&c);
}

static void rejects_invalid_and_incomplete_lines(void **state)
{
        struct control_connection c;
        json_t *line;

        close(prepare(&c, "hello\n[1"));
        assert_int_equal(connection_receive(&c, &line), -EBADMSG);
        assert_null(line);
        assert_int_equal(connection_receive(&c, &line), -ENODATA);
        assert_null(line);
        connection_close(&c);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(exchanges_lines),
                cmocka_unit_test(rejects_invalid_and_incomplete_lines),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
