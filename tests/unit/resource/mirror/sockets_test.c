/* Another user's sockets neither replace haven-mirror nor keep it from starting. */
#include "base/text.h"
#include "mirror/net/listener.h"
#include "mirror/request/format.h"

#include <errno.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#define OTHER_USER 65534

static void only_the_owner_of_the_run_directory_provides_the_request_socket(void **state)
{
        const char *tmp = getenv("TMPDIR");
        char run_dir[PATH_MAX], path[PATH_MAX];

        text_format(run_dir, sizeof(run_dir), "%s/haven-%0120d-XXXXXX", tmp ? tmp : "/tmp", 0);
        assert_non_null(mkdtemp(run_dir));
        assert_int_equal(chmod(run_dir, 0755), 0);
        assert_int_equal(seteuid(OTHER_USER), 0);
        int refused = request_socket_listen(run_dir, "/srv/www");
        assert_int_equal(seteuid(0), 0);
        assert_int_equal(refused, -EACCES);
        assert_int_equal(request_socket_connect(run_dir, "/srv/www"), -ENOENT);

        close(request_socket_listen(run_dir, "/srv/www"));
        assert_int_equal(request_socket_connect(run_dir, "/srv/www"), -ECONNREFUSED);
        int server = request_socket_listen(run_dir, "/srv/www"),
            client = request_socket_connect(run_dir, "/srv/www");
        assert_true(server >= 0 && client >= 0 && request_peer_is_trusted(client));
        close(client);
        close(server);
        request_socket_path(run_dir, "/srv/www", path);
        assert_int_equal(unlink(path), 0);
        assert_int_equal(rmdir(run_dir), 0);
}

static void close_connection(void *user, int fd)
{
        close(fd);
}

static void only_another_haven_mirror_prevents_the_start(void **state)
{
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        size_t n =
                text_format(address.sun_path + 1, sizeof(address.sun_path) - 1, "haven-mirror/6694/00000001");
        int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

        assert_int_equal(bind(fd, (struct sockaddr *)&address,
                              (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + n)),
                         0);
        assert_int_equal(seteuid(OTHER_USER), 0);
        int listening = listen(fd, 1);
        assert_int_equal(seteuid(0), 0);
        assert_int_equal(listening, 0);
        assert_int_equal(mirror_listener_open(nullptr, 0, 6694, 1, close_connection, nullptr), 0);
        close(fd);

        assert_int_equal(mirror_listener_open(nullptr, 0, 6694, 2, close_connection, nullptr), 0);
        assert_int_equal(mirror_listener_open(nullptr, 0, 6694, 2, close_connection, nullptr), -EADDRINUSE);
}

/* Abstract sockets belong to the network namespace, so the tests have one of their own. */
int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(only_the_owner_of_the_run_directory_provides_the_request_socket),
                cmocka_unit_test(only_another_haven_mirror_prevents_the_start),
        };

        return geteuid() == 0 && unshare(CLONE_NEWNET) == 0 ? cmocka_run_group_tests(tests, nullptr, nullptr)
                                                            : 77;
}
