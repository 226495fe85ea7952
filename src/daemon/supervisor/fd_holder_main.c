/* The program haven-detached, which keeps the supervisor's descriptors open after `haven detach`
 * (fd_holder.h). The next havend opens this process's descriptors through /proc, and then kills the
 * process. */
#include "daemon/supervisor/fd_holder.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int main(int argc, char **argv)
{
        struct pollfd guards = {.fd = HOLDER_LIVENESS_FD};
        sigset_t all, term;
        int number;

        sigfillset(&all);
        sigprocmask(SIG_SETMASK, &all, nullptr);
        if (argc > 1 || fcntl(HOLDER_SHARED_STATE_FD, F_GET_SEALS) == -1 ||
            fcntl(HOLDER_LIVENESS_FD, F_GETPIPE_SZ) == -1 || chdir("/") == -1 ||
            write(HOLDER_READY_FD, "", 1) != 1) {
                fprintf(stderr, HOLDER_PROGRAM " is started by havend and cannot be run directly\n");
                return EXIT_FAILURE;
        }
        close(HOLDER_READY_FD);
        for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
                close(fd);
        sigemptyset(&term);
        sigaddset(&term, SIGTERM);
        sigwait(&term, &number);
        /* At a system shutdown, the commands that run under haven-guard have received SIGTERM too, and need
         * time to stop. Keep the pipe open until all haven-guard processes have exited, because closing it
         * would make them kill these commands. */
        while (poll(&guards, 1, -1) == -1 && errno == EINTR)
                ;
        return EXIT_SUCCESS;
}
