/* Advances the simulated clock. The test process loads this library (lab/simulated.py).
 *
 * When all other threads of the test process and of its descendants sleep, the clock jumps to the next
 * deadline, and one thread is woken. The caller confines them all to one processor, with SCHED_BATCH. A pass over their states
 * is therefore a snapshot, unless this thread has lost the processor during the pass. */
#include "shared.h"
#include "wakeups.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/bpf.h>
#include <linux/futex.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define EXPORT                 __attribute__((visibility("default")))
#define THREADS_MAX            450 /* Each takes two descriptors. */
#define ORIGIN_NS              (10000000 * NS_PER_S)
#define SLICE_NS               (500 * NS_PER_MS) /* The real time after which simclock_run() returns. */
#define NAP_MIN_NS             200000
#define NAP_MAX_NS             (4 * NS_PER_MS)
#define CGROUP_NOTIFICATION_NS (25 * NS_PER_MS) /* The kernel's limit is 10 ms, on a coarse timer. */

enum outcome { OUTCOME_REACHED, OUTCOME_READY, OUTCOME_ALARM, OUTCOME_RUNNING, OUTCOME_STUCK };

static struct thread {
        pid_t process, id; /* On the host. */
        int stat_fd, syscall_fd;
        uint64_t key;
        bool is_asleep; /* It was seen asleep, and has not been woken since. */
} threads[THREADS_MAX];
static int thread_count;

static struct simclock *shared;
static int last_pid_fd, bpf_map_fd;
static long pid_max;
static long last_pid; /* The host's newest process ID when `threads` was last complete. */
static _Atomic int64_t *bpf_time;
static uint32_t exit_count;
static _Atomic int64_t alarm_time = SIMCLOCK_NEVER; /* The first deadline of the test's other threads. */

/* Functions for lab/simulated.py. */
EXPORT int simclock_open(const char *path, int64_t wall_s, uint64_t seed, pid_t softirq_thread,
                         pid_t highest_pid);
EXPORT void simclock_close(void);
EXPORT int64_t simclock_now(void);
EXPORT void simclock_set_alarm(int64_t ns);
EXPORT pid_t simclock_thread(int index);
EXPORT int simclock_run(int64_t until, int fd, short events);

static int64_t real_time(void)
{
        struct timespec t;

        clock_gettime(CLOCK_MONOTONIC, &t);
        return t.tv_sec * NS_PER_S + t.tv_nsec;
}

/* --- The threads --- */

struct identity {
        pid_t process, parent;
        pid_t inner_id; /* In the thread's own PID namespace. */
};

static bool read_identity(pid_t id, struct identity *ret)
{
        char text[256];

        *ret = (struct identity){0};
        snprintf(text, sizeof(text), "/proc/%d/status", id);
        FILE *status = fopen(text, "re");
        while (status && !ret->inner_id && fgets(text, sizeof(text), status)) {
                if (strncmp(text, "Tgid:", 5) == 0)
                        ret->process = atoi(text + 5);
                else if (strncmp(text, "PPid:", 5) == 0)
                        ret->parent = atoi(text + 5);
                else if (strncmp(text, "NSpid:", 6) == 0)
                        ret->inner_id = atoi(strrchr(text, '\t'));
        }
        if (status)
                fclose(status);
        return ret->inner_id != 0;
}

static bool is_known(pid_t id)
{
        for (int i = 0; i < thread_count; i++)
                if (threads[i].id == id)
                        return true;
        return false;
}

/* Returns whether the thread belongs to the test process or to a descendant. */
static bool is_ours(pid_t id)
{
        struct identity t;

        for (pid_t at = id; at > 1;) {
                if (!read_identity(at, &t)) {
                        if (at == id)
                                return false;
                        at = id; /* An ancestor has just exited. */
                } else if (t.process == getpid() || is_known(t.process)) {
                        return true;
                } else {
                        at = t.parent;
                }
        }
        return false;
}

/* Returns -1 if the thread has ended. */
static int open_thread_file(pid_t process, pid_t id, const char *name)
{
        char path[64];

        snprintf(path, sizeof(path), "/proc/%d/task/%d/%s", process, id, name);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        if ((fd == -1 && errno != ENOENT && errno != ESRCH) || thread_count == THREADS_MAX) {
                fprintf(stderr, "simulated clock: cannot watch %s beside %d threads\n", path, thread_count);
                abort();
        }
        return fd;
}

static void add_thread(pid_t id)
{
        struct stat namespace;
        struct identity t;
        char path[64];

        if (!read_identity(id, &t))
                return;
        int stat_fd = open_thread_file(t.process, id, "stat");
        if (stat_fd == -1)
                return;
        int syscall_fd = open_thread_file(t.process, id, "syscall");
        snprintf(path, sizeof(path), "/proc/%d/ns/pid", id);
        uint64_t key = stat(path, &namespace) == 0 ? simclock_thread_key(namespace.st_ino, t.inner_id) : 0;
        threads[thread_count++] = (struct thread){t.process, id, stat_fd, syscall_fd, key, false};
}

static void free_slots(uint64_t key)
{
        for (uint32_t i = 0; key && i < shared->slots_used; i++) {
                if (shared->slot[i].thread != key)
                        continue;
                shared->slot[i].due = 0;
                shared->slot[i].thread = 0;
        }
}

static void remove_thread(struct thread *t)
{
        free_slots(t->key);
        close(t->stat_fd);
        close(t->syscall_fd);
        *t = threads[--thread_count];
        exit_count++;
}

/* Examines the IDs that the kernel has assigned after `last_pid`, and returns whether one is new and ours. A
 * cgroup would not list the threads that are exiting. */
static bool add_new_threads(long newest)
{
        bool found = false;

        for (long id = last_pid; id != newest;) {
                id = id < pid_max ? id + 1 : 1;
                if (sched_getscheduler((pid_t)id) != SCHED_BATCH || id == gettid() || is_known((pid_t)id) ||
                    !is_ours((pid_t)id))
                        continue;
                add_thread((pid_t)id);
                found = true;
        }
        return found;
}

enum activity { ACTIVITY_ENDED, ACTIVITY_BUSY, ACTIVITY_ASLEEP, ACTIVITY_ZOMBIE };

/* A thread that was killed in a sleep still shows that system call while it closes its files, which can wait for the
 * kernel. It has lost its memory by then. */
static bool is_exiting(const struct thread *t)
{
        char byte;

        return process_vm_readv(t->id, &(struct iovec){&byte, 1}, 1, &(struct iovec){nullptr, 1}, 1, 0) ==
                       -1 &&
               errno != EFAULT;
}

/* The kernel marks a thread as sleeping before it tests the condition of the wait, and can preempt the thread
 * in between. Its file `stat` then shows the state S although it has work to do. A read of its file `syscall`
 * waits until the thread has really left the run queue. That file is also cheaper, but does not distinguish a
 * sleep from a wait for a disk or a lock. */
static enum activity read_activity(const struct thread *t)
{
        char text[48] = "";

        if (pread(t->syscall_fd, text, sizeof(text) - 1, 0) > 0) {
                long number = atol(text);

                if (strncmp(text, "running", 7) == 0)
                        return ACTIVITY_BUSY;
                if ((number == SYS_epoll_pwait || number == SYS_ppoll || number == SYS_futex) &&
                    !is_exiting(t))
                        return ACTIVITY_ASLEEP;
        }
        ssize_t n = pread(t->stat_fd, text, sizeof(text), 0);
        const char *name_end = n > 2 ? memrchr(text, ')', (size_t)n - 2) : nullptr;
        if (!name_end)
                return ACTIVITY_ENDED;
        if (name_end[2] == 'Z' || name_end[2] == 'X')
                return ACTIVITY_ZOMBIE;
        return name_end[2] == 'R' || name_end[2] == 'D' ? ACTIVITY_BUSY : ACTIVITY_ASLEEP;
}

static void note_woken(pid_t id)
{
        for (int i = 0; i < thread_count; i++)
                if (threads[i].id == id)
                        threads[i].is_asleep = false;
}

/* A busy thread moves to the front, where the next pass begins. A zombie vanishes without being woken. */
static bool are_asleep(void)
{
        if (!wakeups_read(note_woken))
                for (int i = 0; i < thread_count; i++)
                        threads[i].is_asleep = false;
        for (int i = 0; i < thread_count;) {
                enum activity activity = threads[i].is_asleep ? ACTIVITY_ASLEEP : read_activity(&threads[i]);

                if (activity == ACTIVITY_ENDED) {
                        remove_thread(&threads[i]);
                } else if (activity == ACTIVITY_BUSY) {
                        struct thread busy = threads[i];
                        memmove(threads + 1, threads, (size_t)i * sizeof(*threads));
                        threads[0] = busy;
                        return false;
                } else {
                        threads[i++].is_asleep = activity == ACTIVITY_ASLEEP;
                }
        }
        return true;
}

static long count_context_switches(void)
{
        struct rusage usage;

        getrusage(RUSAGE_THREAD, &usage);
        return usage.ru_nvcsw + usage.ru_nivcsw;
}

static long read_last_pid(void)
{
        char text[128] = "";

        if (pread(last_pid_fd, text, sizeof(text) - 1, 0) <= 0)
                abort();
        return atol(strrchr(text, ' '));
}

static bool is_quiet(void)
{
        for (;;) {
                long switches = count_context_switches(), newest = read_last_pid();

                if (!are_asleep())
                        return false;
                /* A new thread may be in fork(), with an ID for its child that does not exist yet. */
                if (add_new_threads(newest))
                        continue;
                last_pid = newest;
                if (switches == count_context_switches())
                        return true;
        }
}

/* Gives up the processor until a thread is about to sleep. Some sleep without saying so. */
static void nap(long ns)
{
        shared->doorbell = 1;
        syscall(SYS_futex, &shared->doorbell, FUTEX_WAIT, 1, &(struct timespec){.tv_nsec = ns}, nullptr, 0);
}

/* The kernel delays the notification that a cgroup is empty if it has just sent another. Returns whether one
 * might have been pending. */
static bool await_cgroup_notification(void)
{
        static uint32_t seen;
        uint32_t before = seen;

        seen = exit_count + shared->cgroup_watches_begun;
        if (seen == before || shared->cgroup_watches_begun == shared->cgroup_watches_ended)
                return false;
        nanosleep(&(struct timespec){.tv_nsec = CGROUP_NOTIFICATION_NS}, nullptr);
        return true;
}

/* --- The clock --- */

static void set_time(int64_t ns)
{
        if (ns <= shared->now)
                return;
        shared->now = ns;
        if (bpf_time)
                *bpf_time = ns;
}

static bool is_before(const struct simclock_slot *a, const struct simclock_slot *b)
{
        return a->due != b->due     ? a->due < b->due
               : a->rank != b->rank ? a->rank < b->rank
                                    : (uint32_t)a->thread < (uint32_t)b->thread;
}

static struct simclock_slot *find_next_slot(void)
{
        struct simclock_slot *next = nullptr;

        for (struct simclock_slot *s = shared->slot; s < shared->slot + shared->slots_used; s++)
                if (s->due && (!next || is_before(s, next)))
                        next = s;
        return next;
}

/* A stopped thread gets the signal when it continues. */
static void wake(struct simclock_slot *slot)
{
        slot->due = 0;
        for (const struct thread *t = threads; t < threads + thread_count; t++)
                if (t->key == slot->thread && tgkill(t->process, t->id, SIMCLOCK_WAKE) == 0)
                        return;
        slot->thread = 0;
}

/* Runs the programs until all sleep and either `fd` is ready or the time `until` has come. Returns
 * earlier at the alarm, and after a slice of real time: OUTCOME_STUCK means that they never all slept in that slice. */
int simclock_run(int64_t until, int fd, short events)
{
        int64_t slice_end = real_time() + SLICE_NS;
        enum outcome outcome = OUTCOME_STUCK;
        long nap_ns = NAP_MIN_NS;

        while (real_time() < slice_end) {
                if (!is_quiet()) {
                        nap(nap_ns);
                        nap_ns = nap_ns * 2 < NAP_MAX_NS ? nap_ns * 2 : NAP_MAX_NS;
                        continue;
                }
                if (await_cgroup_notification())
                        continue;
                if (fd != -1 && poll(&(struct pollfd){.fd = fd, .events = events}, 1, 0) == 1)
                        return OUTCOME_READY;
                struct simclock_slot *next = find_next_slot();
                if (alarm_time <= until && (!next || next->due > alarm_time)) {
                        set_time(alarm_time);
                        return OUTCOME_ALARM;
                }
                if (!next || next->due > until) {
                        set_time(until);
                        return OUTCOME_REACHED;
                }
                set_time(next->due);
                wake(next);
                outcome = OUTCOME_RUNNING;
                nap(nap_ns = NAP_MIN_NS);
        }
        return outcome;
}

/* Creates the map from which the lease filter reads the time. If this fails, haven cannot load the filter either. */
static void create_bpf_map(void)
{
        struct bpf_map_info info = {0};
        union bpf_attr a;

        memset(&a, 0, sizeof(a));
        a.map_type = BPF_MAP_TYPE_ARRAY;
        a.key_size = sizeof(uint32_t);
        a.value_size = sizeof(*bpf_time);
        a.max_entries = 1;
        a.map_flags = BPF_F_MMAPABLE;
        bpf_map_fd = (int)syscall(SYS_bpf, BPF_MAP_CREATE, &a, sizeof(a));
        memset(&a, 0, sizeof(a));
        a.info.bpf_fd = (uint32_t)bpf_map_fd;
        a.info.info_len = sizeof(info);
        a.info.info = (uintptr_t)&info;
        syscall(SYS_bpf, BPF_OBJ_GET_INFO_BY_FD, &a, sizeof(a));
        void *map = mmap(nullptr, sizeof(*bpf_time), PROT_READ | PROT_WRITE, MAP_SHARED, bpf_map_fd, 0);
        bpf_time = map == MAP_FAILED ? nullptr : map;
        shared->bpf_map_id = info.id;
}

/* Creates the shared file. `softirq_thread` delivers the packets that are in flight on this processor, and may
 * be 0. Returns 0 or an errno. */
int simclock_open(const char *path, int64_t wall_s, uint64_t seed, pid_t softirq_thread, pid_t highest_pid)
{
        int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0666);

        if (fd == -1)
                return errno;
        shared = fchmod(fd, 0666) == -1 || ftruncate(fd, sizeof(*shared)) == -1
                         ? MAP_FAILED
                         : mmap(nullptr, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        int error = errno;
        close(fd);
        if (shared == MAP_FAILED)
                return error;
        shared->seed = seed;
        shared->wall_offset = wall_s * NS_PER_S - ORIGIN_NS;
        create_bpf_map();
        set_time(ORIGIN_NS);
        last_pid_fd = open("/proc/loadavg", O_RDONLY | O_CLOEXEC);
        if (last_pid_fd == -1)
                return errno;
        last_pid = read_last_pid();
        pid_max = highest_pid;
        wakeups_open(sched_getcpu());
        if (softirq_thread)
                add_thread(softirq_thread);
        return 0;
}

void simclock_close(void)
{
        while (thread_count > 0)
                remove_thread(threads);
        if (bpf_time)
                munmap((void *)bpf_time, sizeof(*bpf_time));
        munmap(shared, sizeof(*shared));
        wakeups_close();
        close(bpf_map_fd);
        close(last_pid_fd);
}

int64_t simclock_now(void)
{
        return shared->now;
}

void simclock_set_alarm(int64_t ns)
{
        alarm_time = ns;
}

/* Returns the ID of a watched thread, or 0 after the last one. */
pid_t simclock_thread(int index)
{
        return index < thread_count ? threads[index].id : 0;
}
