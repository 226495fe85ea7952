/* Resets the scheduling, signals and descriptors of a new process before it executes a program. */
#include "base/child/pre_exec.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

void pre_exec_reset_process(bool signals_blocked)
{
        sigset_t none;

        setsid();
        pre_exec_reset_scheduling();
        setpriority(PRIO_PROCESS, 0, 0);
        for (int s = 1; s < NSIG; s++)
                signal(s, SIG_DFL);
        sigemptyset(&none);
        if (!signals_blocked)
                sigprocmask(SIG_SETMASK, &none, nullptr);
}

bool pre_exec_remap_fds(const int *fd, size_t count)
{
        int high[PRE_EXEC_FDS_MAX];

        /* Duplicate the descriptors to high numbers first, so that dup2() cannot overwrite one that is still
         * needed. */
        for (size_t i = 0; i < count; i++)
                high[i] = fcntl(fd[i], F_DUPFD, 64);
        for (size_t i = 0; i < count; i++)
                if (high[i] == -1 || dup2(high[i], (int)i) == -1)
                        return false;
        if (syscall(SYS_close_range, (unsigned)count, ~0U, 0) == -1)
                for (int other = (int)count; other < 4096; other++)
                        close(other);
        return true;
}
