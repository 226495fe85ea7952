/* wallclock.c - a wall clock that can be set off, for one process and its children: LD_PRELOAD it.
 *
 * The file named by LAB_WALLCLOCK holds the seconds (int64_t) by which CLOCK_REALTIME is wrong; it may change
 * at any time. Kernels have namespaces for the monotonic and the boot clock, not for this one. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *off;

__attribute__((constructor)) static void find(void)
{
        const char *path = getenv("LAB_WALLCLOCK");
        int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
        void *map = fd == -1 ? MAP_FAILED : mmap(nullptr, sizeof(*off), PROT_READ, MAP_SHARED, fd, 0);

        if (map != MAP_FAILED)
                off = map;
        if (fd != -1)
                close(fd);
}

int clock_gettime(clockid_t clock, struct timespec *t)
{
        int r = (int)syscall(SYS_clock_gettime, clock, t);

        if (r == 0 && off && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
                t->tv_sec += *off;
        return r;
}

int gettimeofday(struct timeval *restrict t, void *restrict zone)
{
        struct timespec now;

        (void)zone;
        clock_gettime(CLOCK_REALTIME, &now);
        *t = (struct timeval){.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000};
        return 0;
}

time_t time(time_t *ret)
{
        struct timespec now;

        clock_gettime(CLOCK_REALTIME, &now);
        if (ret)
                *ret = now.tv_sec;
        return now.tv_sec;
}
