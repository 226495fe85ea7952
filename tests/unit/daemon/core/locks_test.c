/* Programs that take locks, by their socket. The test is the brain: it says who has which, and hears what becomes of it. */
#include "daemon/core/core.h"

#include "base/text.h"
#include "daemon/core/group/killed_jobs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum { A, B, LOCKS };

static const char *const names[] = {"@a", "@b"};

static struct {
        struct cluster_shared_state promise;
        unsigned asked, ended[LOCKS], stopped[LOCKS], strange;
        bool lets_go; /* of B, with the next that it hears */
} brain;

static struct core *core;
static uv_loop_t loop;

static void act_on(enum cluster_action_type kind, uint8_t lock)
{
        core_locks_execute_action(core, &(struct cluster_action){.type = kind,
                                                                 .group = lock,
                                                                 .lock = text_hash(names[lock]),
                                                                 .epoch = {.term = 1, .n = 64U + lock}});
}

/* --- what is around it --- */

void core_dispatch_event(struct core *c, const struct cluster_event *event)
{
        unsigned *count = event->type == CLUSTER_EV_EPOCH_ENDED ? brain.ended
                          : event->type == CLUSTER_EV_STOPPED   ? brain.stopped
                                                                : nullptr;
        uint8_t lock = 0;

        brain.asked += event->type == CLUSTER_EV_LOCK_REQUEST;
        while (lock < LOCKS && event->lock != text_hash(names[lock]))
                lock++;
        if (count)
                ++*(lock < LOCKS ? &count[lock] : &brain.strange);
        if (!brain.lets_go)
                return;
        brain.lets_go = false;
        act_on(ACTION_STOP, B);
}

const struct cluster_shared_state *cluster_get_shared_state(const struct cluster *c)
{
        return &brain.promise;
}

uint8_t cluster_group_count(const struct cluster *c)
{
        return LOCKS;
}

bool cluster_get_lock_info(const struct cluster *c, uint8_t group, struct cluster_lock_info *ret_lock)
{
        return false;
}

bool cluster_is_lock_refused(const struct cluster *c, const char *name, char *text, size_t size)
{
        return false;
}

bool core_client_may_use_locks(const struct core *c, const struct peer_credentials *who)
{
        return true;
}

void core_status_file_write(struct core *c)
{
}

void core_log_event(struct core *c, const char *kind, enum reason_code code, const char *subject,
                    unsigned alert, const char *text)
{
}

void core_log_killed_job(struct core *c, const char *name, const char *program)
{
}

void core_log_remaining_jobs(struct core *c, const char *name, const char *path)
{
}

static int open_core(void **state)
{
        memset(&brain, 0, sizeof(brain));
        for (int i = 0; i < LOCKS; i++)
                text_copy(brain.promise.ownership[i].lock, CLUSTER_NAME_SIZE, names[i]);
        core = calloc(1, sizeof(*core));
        assert_non_null(core);
        text_copy(core->options.run_dir, sizeof(core->options.run_dir), "/tmp/haven-locks-XXXXXX");
        assert_non_null(mkdtemp(core->options.run_dir));
        assert_int_equal(uv_loop_init(&loop), 0);
        core->loop = &loop;
        assert_int_equal(shared_state_create(1, &core->inherited.shared, &core->inherited.shared_fd), 0);
        shared_state_set_lease_end(core->inherited.shared, instant_add(instant_now(), span_s(3600)));
        return core_locks_open(core);
}

static int close_core(void **state)
{
        core_locks_close(core);
        uv_run(&loop, UV_RUN_DEFAULT);
        int error = uv_loop_close(&loop);
        shared_state_unmap(core->inherited.shared);
        close(core->inherited.shared_fd);
        rmdir(core->options.run_dir);
        free(core);
        return error;
}

/* A program that asks for it, and is given it. */
static int take(uint8_t lock)
{
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        char path[PATH_SIZE], request[64];

        assert_int_equal(path_join(core->options.run_dir, PATH_LOCKS_SOCKET, path), 0);
        text_copy(address.sun_path, sizeof(address.sun_path), path);
        assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
        int n = snprintf(request, sizeof(request), "{\"lock\": \"%s\"}\n", names[lock] + 1);
        assert_int_equal(write(fd, request, (size_t)n), n);
        for (unsigned before = brain.asked; brain.asked == before;)
                uv_run(&loop, UV_RUN_NOWAIT);
        act_on(ACTION_START, lock);
        return fd;
}

/* --- what is to hold --- */

static void concurrent_release_is_reported_once_by_name(void **state)
{
        int a = take(A), b = take(B);

        act_on(ACTION_STOP, A);
        uv_run(&loop, UV_RUN_NOWAIT);
        assert_int_equal(brain.stopped[A], 0); /* its program has its grace */
        shared_state_set_lease_end(core->inherited.shared, instant_now());
        brain.lets_go = true;
        while (!brain.stopped[A] || !brain.stopped[B])
                uv_run(&loop, UV_RUN_NOWAIT);
        assert_int_equal(brain.stopped[A], 1);
        assert_int_equal(brain.stopped[B], 1);
        assert_int_equal(brain.strange, 0); /* it would be the first group's */
        close(a);
        close(b);
}

static void protocol_violation_releases_the_lock(void **state)
{
        int a = take(A);
        char answer[256];

        assert_int_equal(write(a, "more\n", 5), 5);
        while (recv(a, answer, sizeof(answer), MSG_DONTWAIT) != 0)
                uv_run(&loop, UV_RUN_NOWAIT);
        assert_int_equal(brain.ended[A], 1);
        act_on(ACTION_STOP, A);
        while (!brain.stopped[A])
                uv_run(&loop, UV_RUN_NOWAIT);
        close(a);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(concurrent_release_is_reported_once_by_name, open_core,
                                                close_core),
                cmocka_unit_test_setup_teardown(protocol_violation_releases_the_lock, open_core, close_core),
        };

        return cmocka_run_group_tests_name("locks", tests, nullptr, nullptr);
}
