/* A checker that stands still in the middle of a look, as one does whose machine is stopped for a moment, does not
 * blame the service. Argument: haven-checker. */
#include "stage.h"

#include "monitor/check/reason.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define STILL_US 2500000 /* more than half of a look's time, and a part of it more (look.c) */

static const char *checker_path;

/* A service of ours: whoever calls waits until the test has an answer for him. */
struct service {
        uv_poll_t poll;
        int fd;
        int caller; /* -1: nobody */
};

static void on_caller(uv_poll_t *poll, int status, int events)
{
        struct service *s = poll->data;

        if (s->caller == -1)
                s->caller = accept4(s->fd, nullptr, nullptr, SOCK_CLOEXEC);
}

static int service_open(struct service *s, uv_loop_t *loop)
{
        struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t size = sizeof(own);

        s->caller = -1;
        s->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        assert_int_equal(bind(s->fd, (struct sockaddr *)&own, size), 0);
        assert_int_equal(listen(s->fd, 8), 0);
        getsockname(s->fd, (struct sockaddr *)&own, &size);
        uv_poll_init(loop, &s->poll, s->fd);
        s->poll.data = s;
        uv_poll_start(&s->poll, UV_READABLE, on_caller);
        return ntohs(own.sin_port);
}

static struct service service;

static bool somebody_calls(const struct stage *stage, int arg)
{
        return service.caller != -1;
}

static void serve(struct stage *stage, const char *answer)
{
        stage_until(stage, somebody_calls, 1, "the next look");
        assert_int_equal(write(service.caller, answer, strlen(answer)), strlen(answer));
        close(service.caller);
        service.caller = -1;
}

static void paused_checker_repeats_its_probe(void **state)
{
        struct stage stage;
        struct config_check c;
        instant up;

        stage_open(&stage, checker_path);
        c = tcp_check(service_open(&service, &stage.loop));
        c.timeout = span_s(4);
        c.tcp.expect = stage_text("well");
        assert_int_equal(checker_start_check(stage.checker, 1, &c), 0);
        serve(&stage, "well\n");
        serve(&stage, "well\n");
        stage_until_state(&stage, 1, CHECK_STATE_UP);
        up = stage.last[1].since;

        stage_until(&stage, somebody_calls, 1, "the look in which it stands still");
        kill(checker_pid(stage.checker), SIGSTOP);
        usleep(STILL_US);
        close(service.caller); /* nobody waits for ever for who says nothing */
        service.caller = -1;
        kill(checker_pid(stage.checker), SIGCONT);

        serve(&stage, "ill\n"); /* the first failure, and two of them are needed */
        stage_until_reason(&stage, 1, REASON_MISMATCH);
        serve(&stage, "well\n");
        stage_until_reason(&stage, 1, REASON_OK);
        assert_int_equal(stage.last[1].state, CHECK_STATE_UP);
        assert_int_equal(stage.last[1].since.us, up.us);

        uv_close((uv_handle_t *)&service.poll, nullptr);
        close(service.fd);
        stage_close(&stage);
}

int main(int argc, char **argv)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(paused_checker_repeats_its_probe),
        };

        if (argc != 2)
                return 2;
        checker_path = argv[1];
        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
