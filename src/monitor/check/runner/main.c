/* The haven-checker program. It runs the health checks and reports their results to haven-core on file
 * descriptor 3.
 *
 * Only haven-core starts this program, when it has a check to run. The program exits when haven-core closes
 * the socket. */
#include "base/child/sandbox.h"
#include "base/log.h"
#include "base/system/privilege.h"
#include "monitor/check/icmp_socket.h"
#include "monitor/check/protocol.h"
#include "monitor/check/runner/command_host.h"
#include "monitor/check/runner/runner.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define CORE_SOCKET_FD 3

/* Gets the directory of this program, which also contains its shared objects. */
static int get_program_directory(char *path, size_t size)
{
        ssize_t n = readlink("/proc/self/exe", path, size - 1);
        char *slash;

        if (n == -1)
                return -errno;
        path[n] = '\0';
        slash = strrchr(path, '/');
        if (slash == NULL)
                return -EINVAL;
        *slash = '\0';
        return 0;
}

int main(int argc, char **argv)
{
        char directory[512];
        struct runner *runner;
        uv_loop_t loop;
        struct probe_context context = {
                .loop = &loop, .as_users = argc > 1 && strcmp(argv[1], CHECKER_AS_USERS_OPTION) == 0};
        int type = 0, r;
        socklen_t size = sizeof(type);

        log_open("haven-checker", true, LOG_LEVEL_INFO);
        if (getsockopt(CORE_SOCKET_FD, SOL_SOCKET, SO_TYPE, &type, &size) == -1 || type != SOCK_SEQPACKET) {
                fprintf(stderr, "haven-checker is an internal helper of havend; do not run it directly\n");
                return 2;
        }
        close_range(CORE_SOCKET_FD + 1, ~0U, 0);
        context.command_host_fd = command_host_start(context.as_users);
        context.icmp4 = context.as_users ? -EPERM : icmp_socket_open(AF_INET);
        context.icmp6 = context.as_users ? -EPERM : icmp_socket_open(AF_INET6);
        context.directory = directory;
        r = get_program_directory(directory, sizeof(directory));
        if (r == 0)
                r = sandbox_enter();
        /* With --as-users, this process holds a socket to a haven-commands that runs any command as any user.
         * Make the process non-dumpable, so that other processes of the same user cannot take that socket
         * through ptrace or /proc. */
        if (r == 0 && context.as_users && prctl(PR_SET_DUMPABLE, 0) == -1)
                r = -errno;
        if (r != 0) {
                char cause[PRIVILEGE_TEXT_SIZE];

                log_error("checker: cannot drop privileges: %s; no checks will run",
                          privilege_explain_user_switch(r, cause));
                return 1;
        }
        r = uv_loop_init(&loop);
        if (r == 0)
                r = poller_new(&loop, &context.poller);
        if (r == 0)
                r = runner_new(&context, CORE_SOCKET_FD, directory, &runner);
        if (r != 0) {
                log_error("checker: initialization failed: %s", uv_strerror(r));
                return 1;
        }
        uv_run(&loop, UV_RUN_DEFAULT);
        runner_free(runner);
        poller_free(context.poller);
        uv_run(&loop, UV_RUN_DEFAULT);
        close(context.command_host_fd); /* This makes haven-commands exit. */
        return uv_loop_close(&loop) == 0 ? 0 : 1;
}
