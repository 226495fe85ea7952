/* The part of the preloaded library that keeps the kernel's own clock, scheduler and random numbers from
 * changing the result of a test. */
#undef _FORTIFY_SOURCE /* It would define some of the functions below. */
#include "preload.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/bpf.h>
#include <linux/magic.h>
#include <linux/rtnetlink.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

/* Added to the timeouts that the kernel measures, so that none of them expires during a test. */
#define POSTPONEMENT_S 1000000

/* --- Scheduling: priorities gain nothing on this clock, and would starve other tests --- */

EXPORT int sched_setscheduler(pid_t pid, int policy, const struct sched_param *parameters)
{
        (void)pid, (void)policy, (void)parameters;
        return 0;
}

EXPORT int sched_setaffinity(pid_t pid, size_t size, const cpu_set_t *set)
{
        (void)pid, (void)size, (void)set;
        return 0;
}

EXPORT int pthread_setschedparam(pthread_t thread, int policy, const struct sched_param *parameters)
{
        (void)thread, (void)policy, (void)parameters;
        return 0;
}

EXPORT int pthread_attr_setinheritsched(pthread_attr_t *attributes, int inherit)
{
        (void)attributes, (void)inherit;
        return 0;
}

EXPORT int setpriority(__priority_which_t which, id_t who, int level)
{
        (void)which, (void)who, (void)level;
        return 0;
}

EXPORT int mlockall(int flags)
{
        (void)flags;
        return 0;
}

/* --- Random numbers: each program of each host has a sequence that depends only on the seed --- */

/* The output function of SplitMix64. */
static uint64_t scramble(uint64_t x)
{
        x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
        x = (x ^ x >> 27) * 0x94d049bb133111eb;
        return x ^ x >> 31;
}

EXPORT ssize_t getrandom(void *buffer, size_t size, unsigned flags)
{
        struct simclock *c = simclock_get();
        uint64_t program = simclock_program_digest(), origin = scramble(program ^ scramble(c->seed));

        (void)flags;
        for (size_t done = 0; done < size; done += sizeof(uint64_t)) {
                uint64_t word = scramble(origin + c->stream_position[program % SIMCLOCK_STREAMS]++);
                memcpy((char *)buffer + done, &word, size - done < sizeof(word) ? size - done : sizeof(word));
        }
        return (ssize_t)size;
}

/* --- Sockets --- */

static bool has_timeouts;

/* Nagle's algorithm would wait for a delayed acknowledgment, which takes real time. */
EXPORT int socket(int family, int type, int protocol)
{
        int fd = REAL(socket)(family, type, protocol), error = errno;

        if (fd != -1 && (family == AF_INET || family == AF_INET6))
                REAL(setsockopt)(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        errno = error;
        return fd;
}

EXPORT int setsockopt(int fd, int level, int name, const void *value, socklen_t size)
{
        struct timeval timeout;

        if (level == SOL_SOCKET && name == SO_TIMESTAMPNS)
                return 0;
        if (level == SOL_SOCKET && (name == SO_RCVTIMEO || name == SO_SNDTIMEO) && size == sizeof(timeout)) {
                memcpy(&timeout, value, size);
                if (timeout.tv_sec || timeout.tv_usec)
                        timeout.tv_sec += POSTPONEMENT_S;
                has_timeouts = true;
                value = &timeout;
        }
        return REAL(setsockopt)(fd, level, name, value, size);
}

/* Returns SO_RCVTIMEO or SO_SNDTIMEO in nanoseconds, or 0 if the descriptor has no such timeout. */
static int64_t get_timeout(int fd, int name)
{
        struct timeval t;
        int error = errno;
        bool is_set = has_timeouts && getsockopt(fd, SOL_SOCKET, name, &t, &(socklen_t){sizeof(t)}) == 0 &&
                      t.tv_sec >= POSTPONEMENT_S && !(fcntl(fd, F_GETFL) & O_NONBLOCK);

        errno = error;
        return is_set ? (t.tv_sec - POSTPONEMENT_S) * NS_PER_S + t.tv_usec * 1000 : 0;
}

EXPORT int connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t size)
{
        int64_t timeout = get_timeout(fd, SO_SNDTIMEO);

        if (timeout == 0 || address.__sockaddr__->sa_family == AF_UNIX)
                return REAL(connect)(fd, address, size);
        int flags = fcntl(fd, F_GETFL);
        fcntl(fd, F_SETFL, flags | O_NONBLOCK);
        int error = REAL(connect)(fd, address, size) == 0 ? 0 : errno;
        fcntl(fd, F_SETFL, flags);
        int ready = error == EINPROGRESS ? simclock_poll(fd, POLLOUT, timeout) : 0;
        if (ready == -1)
                return -1;
        if (ready)
                getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof(error)});
        errno = error;
        return error ? -1 : 0;
}

/* Returns false, and sets errno, if the read is to fail. */
static bool await_data(int fd, int flags)
{
        int64_t timeout = flags & MSG_DONTWAIT ? 0 : get_timeout(fd, SO_RCVTIMEO);
        int ready = timeout ? simclock_poll(fd, POLLIN, timeout) : 1;

        if (ready == 0)
                errno = EAGAIN;
        return ready > 0;
}

EXPORT ssize_t read(int fd, void *buffer, size_t size)
{
        return await_data(fd, 0) ? REAL(read)(fd, buffer, size) : -1;
}

EXPORT ssize_t recv(int fd, void *buffer, size_t size, int flags)
{
        return await_data(fd, flags) ? REAL(recv)(fd, buffer, size, flags) : -1;
}

EXPORT ssize_t recvmsg(int fd, struct msghdr *message, int flags)
{
        return await_data(fd, flags) ? REAL(recvmsg)(fd, message, flags) : -1;
}

/* --- The lifetimes of addresses and routes, which would end while a busy computer holds the clock --- */

static void postpone(uint32_t *seconds)
{
        if (*seconds != 0 && *seconds < UINT32_MAX - POSTPONEMENT_S)
                *seconds += POSTPONEMENT_S;
}

static void postpone_expiry(struct nlmsghdr *h)
{
        bool is_address = h->nlmsg_type == RTM_NEWADDR;
        size_t header = NLMSG_SPACE(is_address ? sizeof(struct ifaddrmsg) : sizeof(struct rtmsg));
        int left = (int)h->nlmsg_len - (int)header;

        for (struct rtattr *a = (void *)((char *)h + header); RTA_OK(a, left); a = RTA_NEXT(a, left)) {
                uint32_t *seconds = RTA_DATA(a);

                if (a->rta_type == (is_address ? IFA_CACHEINFO : RTA_EXPIRES))
                        postpone(&seconds[0]);
                if (is_address && a->rta_type == IFA_CACHEINFO)
                        postpone(&seconds[1]);
        }
}

EXPORT ssize_t sendto(int fd, const void *message, size_t size, int flags, __CONST_SOCKADDR_ARG to,
                      socklen_t to_size)
{
        alignas(struct nlmsghdr) char copy[1024];
        struct nlmsghdr *h = (void *)copy;
        int protocol;

        if (to.__sockaddr__ && to.__sockaddr__->sa_family == AF_NETLINK && size >= sizeof(*h) &&
            size <= sizeof(copy) &&
            getsockopt(fd, SOL_SOCKET, SO_PROTOCOL, &protocol, &(socklen_t){sizeof(protocol)}) == 0 &&
            protocol == NETLINK_ROUTE) {
                message = memcpy(copy, message, size);
                if (h->nlmsg_len <= size && (h->nlmsg_type == RTM_NEWADDR || h->nlmsg_type == RTM_NEWROUTE))
                        postpone_expiry(h);
        }
        return REAL(sendto)(fd, message, size, flags, to, to_size);
}

/* --- Cgroups: the driver must know when a program waits for their notifications --- */

EXPORT int epoll_ctl(int epoll, int operation, int fd, struct epoll_event *event)
{
        struct statfs fs;
        int r = REAL(epoll_ctl)(epoll, operation, fd, event);

        if (r == -1 || operation == EPOLL_CTL_MOD || fstatfs(fd, &fs) == -1 ||
            fs.f_type != CGROUP2_SUPER_MAGIC)
                return r;
        if (operation == EPOLL_CTL_ADD)
                simclock_get()->cgroup_watches_begun++;
        else
                simclock_get()->cgroup_watches_ended++;
        return r;
}

/* --- The lease filter --- */

/* Loads an eBPF program so that it calls a function that reads the driver's map instead of the boot clock. */
static long load_bpf_program(union bpf_attr *attributes, long size)
{
        union bpf_attr by_id;
        uint32_t count = attributes->insn_cnt;
        bool reads_clock = false;

        memset(&by_id, 0, sizeof(by_id));
        by_id.map_id = simclock_get()->bpf_map_id;
        int map = (int)REAL(syscall)(SYS_bpf, BPF_MAP_GET_FD_BY_ID, &by_id, sizeof(by_id));
        const struct bpf_insn read_clock[] = {
                {.code = BPF_LD | BPF_DW, .src_reg = BPF_PSEUDO_MAP_VALUE, .imm = map},
                {0},
                {.code = BPF_LDX | BPF_DW | BPF_MEM},
                {.code = BPF_JMP | BPF_EXIT}};
        struct bpf_insn *code = malloc(count * sizeof(*code) + sizeof(read_clock));
        union bpf_attr *changed = malloc((size_t)size);

        if (!code || !changed)
                abort();
        memcpy(code, (void *)(uintptr_t)attributes->insns, count * sizeof(*code));
        memcpy(code + count, read_clock, sizeof(read_clock));
        for (uint32_t i = 0; i < count; i++) {
                if (code[i].code != (BPF_JMP | BPF_CALL) || code[i].src_reg != 0 ||
                    code[i].imm != BPF_FUNC_ktime_get_boot_ns)
                        continue;
                code[i].src_reg = BPF_PSEUDO_CALL;
                code[i].imm = (int32_t)(count - i - 1);
                reads_clock = true;
        }
        memcpy(changed, attributes, (size_t)size);
        if (reads_clock) {
                changed->insns = (uintptr_t)code;
                changed->insn_cnt = count + sizeof(read_clock) / sizeof(*code);
                changed->func_info_cnt = changed->line_info_cnt = 0;
        }
        long r = REAL(syscall)(SYS_bpf, BPF_PROG_LOAD, changed, size);
        int error = errno;
        free(changed);
        free(code);
        close(map);
        errno = error;
        return r;
}

EXPORT long syscall(long number, ...)
{
        va_list list;
        long a[6];

        va_start(list, number);
        for (int i = 0; i < 6; i++)
                a[i] = va_arg(list, long);
        va_end(list);
        if (number == SYS_bpf && (int)a[0] == BPF_PROG_LOAD)
                return load_bpf_program((union bpf_attr *)a[1], (unsigned)a[2]);
        return REAL(syscall)(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
