/* Simulates a very slow processor for one process: LD_PRELOAD it.
 *
 * For ten seconds after the file named by LAB_SLOWCPU was modified, each clock_gettime(2) uses 10 ms of CPU time. */
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int64_t read_ms(clockid_t clock)
{
        struct timespec t;

        syscall(SYS_clock_gettime, clock, &t);
        return t.tv_sec * 1000LL + t.tv_nsec / 1000000;
}

int clock_gettime(clockid_t clock, struct timespec *t)
{
        const char *path = getenv("LAB_SLOWCPU");
        struct stat st;

        if (path && stat(path, &st) == 0 && read_ms(CLOCK_REALTIME) / 1000 < st.st_mtime + 10)
                for (int64_t end = read_ms(CLOCK_THREAD_CPUTIME_ID) + 10;
                     read_ms(CLOCK_THREAD_CPUTIME_ID) < end;)
                        ;
        return (int)syscall(SYS_clock_gettime, clock, t);
}
