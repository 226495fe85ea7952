/* Puts a program on the simulated clock: it reads the time from shared memory, and sleeps without a timeout
 * until the driver signals that its deadline has come. Time does not pass while a program computes. */
#undef _FORTIFY_SOURCE /* It would define some of the functions below. */
#include "preload.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/select.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#define TIMERS_MAX 16
/* A thread that polls this often at one instant is waiting for the time to change, and sleeps instead. */
#define EMPTY_POLLS_MAX 1000
#define WALL_TIME_MIN_S 1000000000 /* The boot clock never gets that far. */
#define PER_THREAD      static __thread __attribute__((tls_model("initial-exec")))

/* The kernel's timer is armed only when the simulated deadline has come. */
static struct timer {
        pid_t owner; /* 0 if the entry is free. A child process leaves its parent's timers alone. */
        int fd;
        int64_t due, interval;
} timers[TIMERS_MAX];

PER_THREAD volatile sig_atomic_t is_woken;
/* The deadline of a wait for a futex. The C library reads it again after each signal. */
PER_THREAD volatile struct timespec futex_deadline;

[[noreturn]] static void fail(const char *what)
{
        dprintf(STDERR_FILENO, "simulated clock: %s: %s\n", what, strerror(errno));
        abort();
}

struct simclock *simclock_get(void)
{
        static struct simclock *shared;
        char path[PATH_MAX];
        Dl_info library;

        if (shared)
                return shared;
        if (!dladdr(timers, &library))
                fail("cannot find the library");
        snprintf(path, sizeof(path), "%.*s/" SIMCLOCK_FILE,
                 (int)(strrchr(library.dli_fname, '/') - library.dli_fname), library.dli_fname);
        int fd = open(path, O_RDWR | O_CLOEXEC);
        void *map = mmap(nullptr, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        if (map == MAP_FAILED)
                fail(path);
        close(fd);
        return shared = map;
}

uint64_t simclock_program_digest(void)
{
        static uint64_t digest;
        uint64_t sum = 0;
        struct utsname host;

        if (digest || uname(&host) == -1)
                return digest;
        for (const char *c = host.nodename; *c; c++)
                sum = sum * 131 + (uint8_t)*c;
        for (const char *c = program_invocation_short_name; *c; c++)
                sum = sum * 131 + (uint8_t)*c;
        return digest = sum;
}

/* The program may give up its privileges or its descriptors before it first reads the clock. */
__attribute__((constructor)) static void attach(void)
{
        simclock_get();
}

/* --- Reading the clock --- */

static int64_t now(void)
{
        return simclock_get()->now;
}

static int64_t add(int64_t a, int64_t b)
{
        return b > SIMCLOCK_NEVER - a ? SIMCLOCK_NEVER : a + b;
}

static int64_t to_ns(const struct timespec *t)
{
        int64_t seconds = t ? t->tv_sec : INT64_MAX; /* time_t can have 32 bits. */

        return seconds >= SIMCLOCK_NEVER / NS_PER_S ? SIMCLOCK_NEVER : seconds * NS_PER_S + t->tv_nsec;
}

static struct timespec to_timespec(int64_t ns)
{
        return (struct timespec){ns / NS_PER_S, ns % NS_PER_S};
}

static int64_t after(const struct timespec *t)
{
        return add(now(), to_ns(t));
}

static int64_t after_ms(int ms)
{
        return ms < 0 ? SIMCLOCK_NEVER : now() + ms * NS_PER_MS;
}

/* Converts an absolute time of any clock. The clock of a condition variable is known only by its value. */
static int64_t at(const struct timespec *t)
{
        int64_t ns = to_ns(t);

        return ns != SIMCLOCK_NEVER && t->tv_sec >= WALL_TIME_MIN_S ? ns - simclock_get()->wall_offset : ns;
}

static bool counts_processor_time(clockid_t id)
{
        return id < 0 || id == CLOCK_PROCESS_CPUTIME_ID || id == CLOCK_THREAD_CPUTIME_ID;
}

/* Processor time is zero, because computing takes no time. */
EXPORT int clock_gettime(clockid_t id, struct timespec *t)
{
        bool is_wall = id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE || id == CLOCK_TAI;

        *t = to_timespec(counts_processor_time(id) ? 0 : now() + (is_wall ? simclock_get()->wall_offset : 0));
        return 0;
}

EXPORT int gettimeofday(struct timeval *restrict t, void *restrict zone)
{
        int64_t ns = now() + simclock_get()->wall_offset;

        (void)zone;
        *t = (struct timeval){ns / NS_PER_S, ns % NS_PER_S / 1000};
        return 0;
}

EXPORT time_t time(time_t *ret)
{
        time_t seconds = (now() + simclock_get()->wall_offset) / NS_PER_S;

        if (ret)
                *ret = seconds;
        return seconds;
}

/* --- Timer descriptors --- */

/* Returns the entry of the descriptor, or else a free one. */
static struct timer *find_timer(int fd)
{
        struct timer *unused = nullptr;
        pid_t self = getpid();

        for (struct timer *t = timers; t < timers + TIMERS_MAX; t++) {
                if (t->owner == self && t->fd == fd)
                        return t;
                if (t->owner != self)
                        unused = t;
        }
        if (!unused)
                fail("too many timers");
        return unused;
}

/* Makes the descriptor readable. The kernel does that in an interrupt, a few microseconds later. */
static void fire_timer(struct timer *t)
{
        static const struct itimerspec past = {.it_value.tv_nsec = 1};
        struct pollfd timer = {.fd = t->fd, .events = POLLIN};
        bool is_open = REAL(timerfd_settime)(t->fd, TFD_TIMER_ABSTIME, &past, nullptr) == 0;

        for (int i = 0; is_open && i < 1000000 && REAL(poll)(&timer, 1, 0) == 0; i++)
                ;
        t->due = now() + t->interval;
        if (!is_open || t->interval == 0)
                t->owner = 0;
}

/* Fires the timers of this process that are due, and returns the next deadline. */
static int64_t run_timers(void)
{
        int64_t next = SIMCLOCK_NEVER;

        for (struct timer *t = timers; t < timers + TIMERS_MAX; t++) {
                if (t->owner && t->owner != getpid())
                        t->owner = 0;
                if (t->owner && t->due <= now())
                        fire_timer(t);
                if (t->owner && t->due < next)
                        next = t->due;
        }
        return next;
}

EXPORT int timerfd_create(clockid_t id, int flags)
{
        int fd = REAL(timerfd_create)(id, flags);

        if (fd != -1)
                find_timer(fd)->owner = 0;
        return fd;
}

EXPORT int timerfd_settime(int fd, int flags, const struct itimerspec *value, struct itimerspec *old)
{
        if (REAL(timerfd_settime)(fd, 0, &(struct itimerspec){0}, old) == -1)
                return -1;
        *find_timer(fd) = (struct timer){.owner = to_ns(&value->it_value) ? getpid() : 0,
                                         .fd = fd,
                                         .due = flags & TFD_TIMER_ABSTIME ? at(&value->it_value)
                                                                          : after(&value->it_value),
                                         .interval = to_ns(&value->it_interval)};
        return 0;
}

/* --- Sleeping --- */

static void on_wake(int number)
{
        (void)number;
        is_woken = true;
        futex_deadline.tv_sec = 0;
}

static uint64_t own_key(void)
{
        PER_THREAD uint64_t key;
        int id = gettid();
        struct stat namespace;

        if ((int)(uint32_t)key == id)
                return key;
        if (stat("/proc/self/ns/pid", &namespace) == -1)
                fail("/proc/self/ns/pid");
        return key = simclock_thread_key(namespace.st_ino, id);
}

/* Asks the driver for the signal at this time. Returns NULL if the time is never. */
static struct simclock_slot *begin_sleep(int64_t due)
{
        struct simclock *c = simclock_get();
        struct simclock_slot *slot = nullptr;

        is_woken = false;
        for (uint32_t i = 0; due != SIMCLOCK_NEVER && !slot; i++) {
                uint64_t none = 0;
                uint32_t used = c->slots_used;

                if (i == SIMCLOCK_SLOTS)
                        fail("too many sleeping threads");
                if (c->slot[i].thread ||
                    !atomic_compare_exchange_strong(&c->slot[i].thread, &none, own_key()))
                        continue;
                while (used <= i && !atomic_compare_exchange_weak(&c->slots_used, &used, i + 1))
                        ;
                /* Programs reset all signals, for example after fork(). */
                sigaction(SIMCLOCK_WAKE, &(struct sigaction){.sa_handler = on_wake, .sa_flags = SA_RESTART},
                          nullptr);
                c->slot[i].rank = simclock_program_digest();
                c->slot[i].due = due;
                slot = &c->slot[i];
        }
        if (atomic_exchange(&c->doorbell, 0))
                REAL(syscall)(SYS_futex, &c->doorbell, FUTEX_WAKE, 1, nullptr, nullptr, 0);
        return slot;
}

static void end_sleep(struct simclock_slot *slot)
{
        if (!slot)
                return;
        slot->due = 0;
        slot->thread = 0;
}

static sigset_t change_wake_signal(int how)
{
        sigset_t wake, before;

        sigemptyset(&wake);
        sigaddset(&wake, SIMCLOCK_WAKE);
        pthread_sigmask(how, &wake, &before);
        return before;
}

/* The arguments of ppoll(), epoll_pwait() or pselect(). */
struct wait {
        enum { WAIT_POLL, WAIT_EPOLL, WAIT_SELECT } kind;
        int count, epoll;
        void *items;
        fd_set *set[3];
        const sigset_t *mask;
};

static int call_kernel(const struct wait *w, bool blocks, const sigset_t *mask)
{
        const struct timespec *timeout = blocks ? nullptr : &(struct timespec){0};

        if (w->kind == WAIT_EPOLL)
                return REAL(epoll_pwait)(w->epoll, w->items, w->count, blocks ? -1 : 0, mask);
        if (w->kind == WAIT_SELECT)
                return REAL(pselect)(w->count, w->set[0], w->set[1], w->set[2], timeout, mask);
        return REAL(ppoll)(w->items, (nfds_t)w->count, timeout, mask);
}

static bool is_spinning(void)
{
        PER_THREAD int64_t instant;
        PER_THREAD int count;

        count = instant == now() ? count + 1 : 0;
        instant = now();
        return count > EMPTY_POLLS_MAX;
}

static int wait_until(const struct wait *w, int64_t end)
{
        int r = 0, error = 0;

        if (end <= now()) {
                run_timers();
                r = call_kernel(w, false, w->mask);
                if (r != 0 || !is_spinning())
                        return r;
                end = now() + NS_PER_MS;
        }
        sigset_t before = change_wake_signal(SIG_BLOCK), during = w->mask ? *w->mask : before;
        sigdelset(&during, SIMCLOCK_WAKE);
        do {
                int64_t timer = run_timers();
                bool blocks = end > now();
                struct simclock_slot *slot = blocks ? begin_sleep(timer < end ? timer : end) : nullptr;

                is_woken = false;
                r = call_kernel(w, blocks, &during);
                error = errno;
                end_sleep(slot);
        } while (r == -1 && error == EINTR && is_woken);
        pthread_sigmask(SIG_SETMASK, &before, nullptr);
        errno = error;
        return r;
}

EXPORT int epoll_pwait(int fd, struct epoll_event *events, int count, int ms, const sigset_t *mask)
{
        return wait_until(&(struct wait){WAIT_EPOLL, count, fd, events, .mask = mask}, after_ms(ms));
}

EXPORT int epoll_wait(int fd, struct epoll_event *events, int count, int ms)
{
        return wait_until(&(struct wait){WAIT_EPOLL, count, fd, .items = events}, after_ms(ms));
}

static int poll_until(struct pollfd *fds, nfds_t count, int64_t end, const sigset_t *mask)
{
        return wait_until(&(struct wait){WAIT_POLL, (int)count, .items = fds, .mask = mask}, end);
}

int simclock_poll(int fd, short events, int64_t timeout_ns)
{
        return poll_until(&(struct pollfd){.fd = fd, .events = events}, 1, add(now(), timeout_ns), nullptr);
}

EXPORT int poll(struct pollfd *fds, nfds_t count, int ms)
{
        return poll_until(fds, count, after_ms(ms), nullptr);
}

EXPORT int ppoll(struct pollfd *fds, nfds_t count, const struct timespec *timeout, const sigset_t *mask)
{
        return poll_until(fds, count, after(timeout), mask);
}

/* The variants that fortified programs call ignore their last argument, the size of the array. */
/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
EXPORT typeof(poll) __poll_chk __attribute__((alias("poll")));
EXPORT typeof(ppoll) __ppoll_chk __attribute__((alias("ppoll")));
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

EXPORT int pselect(int count, fd_set *in, fd_set *out, fd_set *except, const struct timespec *timeout,
                   const sigset_t *mask)
{
        return wait_until(&(struct wait){WAIT_SELECT, count, .set = {in, out, except}, .mask = mask},
                          after(timeout));
}

static int64_t time_left(int64_t end)
{
        return end > now() ? end - now() : 0;
}

EXPORT int select(int count, fd_set *in, fd_set *out, fd_set *except, struct timeval *timeout)
{
        int64_t end = after(timeout ? &(struct timespec){timeout->tv_sec, timeout->tv_usec * 1000} : nullptr);
        int r = wait_until(&(struct wait){WAIT_SELECT, count, .set = {in, out, except}}, end);

        if (timeout)
                *timeout = (struct timeval){time_left(end) / NS_PER_S, time_left(end) % NS_PER_S / 1000};
        return r;
}

static int sleep_until(int64_t end, struct timespec *ret_left)
{
        int r = poll_until(nullptr, 0, end, nullptr);

        if (r == -1 && ret_left)
                *ret_left = to_timespec(time_left(end));
        return r;
}

EXPORT int nanosleep(const struct timespec *duration, struct timespec *ret_left)
{
        return sleep_until(after(duration), ret_left);
}

EXPORT int clock_nanosleep(clockid_t id, int flags, const struct timespec *t, struct timespec *ret_left)
{
        int64_t end = counts_processor_time(id) ? SIMCLOCK_NEVER : flags & TIMER_ABSTIME ? at(t) : after(t);

        return sleep_until(end, flags & TIMER_ABSTIME ? nullptr : ret_left) == -1 ? errno : 0;
}

EXPORT int usleep(useconds_t us)
{
        return sleep_until(now() + us * 1000LL, nullptr);
}

EXPORT unsigned sleep(unsigned seconds)
{
        struct timespec left = {0};

        sleep_until(now() + seconds * NS_PER_S, &left);
        return (unsigned)left.tv_sec;
}

/* --- Waits for other threads --- */

/* Evaluates `call`, whose deadline must be `limit`. That lies far ahead until on_wake() moves it to the past. */
#define WAIT_FOR_FUTEX(deadline, call)                                                                       \
        ({                                                                                                   \
                const struct timespec *limit = (const struct timespec *)(uintptr_t)&futex_deadline;          \
                bool blocks = at(deadline) > now();                                                          \
                futex_deadline.tv_sec = blocks ? INT32_MAX : 0;                                              \
                sigset_t before = change_wake_signal(SIG_UNBLOCK);                                           \
                struct simclock_slot *slot = begin_sleep(blocks ? at(deadline) : SIMCLOCK_NEVER);            \
                int result = call;                                                                           \
                end_sleep(slot);                                                                             \
                pthread_sigmask(SIG_SETMASK, &before, nullptr);                                              \
                result;                                                                                      \
        })

EXPORT int pthread_cond_clockwait(pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t id,
                                  const struct timespec *deadline)
{
        return WAIT_FOR_FUTEX(deadline, REAL(pthread_cond_clockwait)(cond, mutex, id, limit));
}

EXPORT int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                                  const struct timespec *deadline)
{
        return WAIT_FOR_FUTEX(deadline, REAL(pthread_cond_clockwait)(cond, mutex, CLOCK_MONOTONIC, limit));
}

EXPORT int pthread_timedjoin_np(pthread_t thread, void **ret_value, const struct timespec *deadline)
{
        return WAIT_FOR_FUTEX(deadline,
                              REAL(pthread_clockjoin_np)(thread, ret_value, CLOCK_MONOTONIC, limit));
}

static int wait_for_semaphore(sem_t *semaphore, const struct timespec *deadline)
{
        int r = WAIT_FOR_FUTEX(deadline, REAL(sem_clockwait)(semaphore, CLOCK_MONOTONIC, limit));

        if (r == -1 && errno == EINTR && is_woken)
                errno = ETIMEDOUT;
        return r;
}

EXPORT int sem_clockwait(sem_t *semaphore, clockid_t id, const struct timespec *deadline)
{
        (void)id;
        return wait_for_semaphore(semaphore, deadline);
}

EXPORT int sem_timedwait(sem_t *semaphore, const struct timespec *deadline)
{
        return wait_for_semaphore(semaphore, deadline);
}
