/* Starts and stops the helper haven-join for `haven invite` and `haven join`, and prints the next steps for
 * the operator. */
#include "cli/join.h"

#include "main/paths.h"
#include "main/state.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* Executes haven-join in the child process, with the sockets on their fixed descriptor numbers. The sockets
 * are first duplicated to higher numbers. Otherwise, if a socket already had its target number, dup2() would
 * do nothing and leave the close-on-exec flag set. */
static void become(const char *program, char *const *argv, int talk, int listening)
{
        int other = fcntl(talk, F_DUPFD, JOIN_LISTEN_FD + 1);
        int door = listening == -1 ? -1 : fcntl(listening, F_DUPFD, JOIN_LISTEN_FD + 1);

        dup2(other, JOIN_TALK_FD);
        if (door != -1)
                dup2(door, JOIN_LISTEN_FD);
        close_range(door == -1 ? JOIN_LISTEN_FD : JOIN_LISTEN_FD + 1, ~0U, 0);
        setenv("HAVEN_RELEASE", HAVEN_VERSION, 1);
        execv(program, argv);
        _exit(127);
}

int join_start(char *const *argv, int listening, pid_t *ret_pid)
{
        char program[PATH_SIZE];
        int fd[2], error = path_program(argv[0], program);

        if (!error && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fd) == -1)
                error = -errno;
        if (error)
                return error;
        *ret_pid = fork();
        if (*ret_pid == 0)
                become(program, argv, fd[1], listening);
        close(fd[1]);
        if (*ret_pid != -1)
                return fd[0];
        error = -errno;
        close(fd[0]);
        return error;
}

void join_end(int fd, pid_t pid)
{
        close(fd);
        waitpid(pid, NULL, 0);
}

bool join_has_state(void)
{
        char text[STATE_TEXT];
        struct state s;

        return state_load(CLI_STATE_DIR, &s, text) == 0 && s.valid;
}

void join_print_next(bool init)
{
        bool systemd = access("/run/systemd/system", F_OK) == 0;

        printf("next, run on this node: %s%s\n", init ? "haven init && " : "",
               systemd ? "systemctl enable --now havend" : "havend");
}
