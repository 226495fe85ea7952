/* Locks memory, sets real-time priority and checks capabilities for the supervisor and haven-core, and
 * composes the warnings for protections that are unavailable. */
#include "base/system/protection.h"

#include "base/file.h"
#include "base/log.h"
#include "base/system/privilege.h"
#include "base/text.h"

#include <errno.h>
#include <link.h>
#include <sched.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

static const struct {
        const char *name, *title, *consequence;
} protection_info[PROTECTION_COUNT] = {
        [PROTECTION_MEMORY_LOCK] = {"memory-lock", "memory locking",
                                    "heartbeats can be delayed when havend's memory is paged out"},
        [PROTECTION_REALTIME] = {"realtime-priority", "real-time priority", "CPU load can delay heartbeats"},
        [PROTECTION_OOM] = {"oom-protection", "OOM protection",
                            "the kernel might kill havend when memory runs out"},
        [PROTECTION_CGROUP] =
                {"cgroup", "cgroup tracking",
                 "a process that detaches (daemonizes) might keep running after its group stops"},
        [PROTECTION_PID_NAMESPACE] =
                {"pid-namespace", "PID namespace isolation",
                 "the program of a 'process' section might keep running if its parent process (haven-guard) is killed"},
        [PROTECTION_BOUNDING_SET] =
                {"bounding-set", "capability bounding",
                 "a health check command could gain privileges by running a setuid program"},
        [PROTECTION_NETWORK_ADMIN] = {"network-admin", "network administration",
                                      "virtual IPs, routes and directors cannot start"},
        [PROTECTION_USER_SWITCH] =
                {"user-switch", "switching to an unprivileged user",
                 "health checks, alerts, the dashboard, disk and etcd arbiters, and resources that set 'user' cannot run"},
        [PROTECTION_SIGNALS] =
                {"signals", "signaling other users' processes",
                 "havend cannot stop hung helper processes, or resources that run as another user (setting 'user')"},
};

const char *protection_name(enum protection which)
{
        return protection_info[which].name;
}

static void record_unavailable(struct protections *p, enum protection which, const char *cause)
{
        text_format(p->unavailable[which], PROTECTION_TEXT_SIZE, "%s is unavailable, so %s; cause: %s",
                    protection_info[which].title, protection_info[which].consequence, cause);
}

/* Returns true if this process can lock memory beyond RLIMIT_MEMLOCK, which requires CAP_IPC_LOCK. Having the
 * capability in the effective set is not enough: the kernel honors it only in the initial user namespace, and
 * a security module can deny it. The function therefore sets the limit to zero for a moment and tries
 * mlock(2), which then succeeds only if the capability takes effect. The system calls are made directly
 * because sanitizers replace mlock(3) with a stub that always succeeds. */
static bool can_exceed_memlock_limit(const struct rlimit *limit)
{
        const struct rlimit zero = {.rlim_cur = 0, .rlim_max = limit->rlim_max};
        char probe = 0;

        if (setrlimit(RLIMIT_MEMLOCK, &zero) == -1)
                return false;
        bool waived = syscall(SYS_mlock, &probe, sizeof(probe)) == 0;
        if (waived)
                syscall(SYS_munlock, &probe, sizeof(probe));
        setrlimit(RLIMIT_MEMLOCK, limit);
        return waived;
}

/* Locks the file-backed segments of the executable or of one shared library in memory. This is a callback for
 * dl_iterate_phdr(). A segment that would exceed RLIMIT_MEMLOCK stays unlocked. */
static int lock_elf_segments(struct dl_phdr_info *object, size_t size, void *user)
{
        for (size_t i = 0; i < object->dlpi_phnum; i++) {
                const ElfW(Phdr) *segment = &object->dlpi_phdr[i];

                if (segment->p_type == PT_LOAD)
                        syscall(SYS_mlock, (uintptr_t)(object->dlpi_addr + segment->p_vaddr),
                                (size_t)segment->p_filesz);
        }
        return 0;
}

static void record_memlock_limit(struct protections *p, rlim_t limit)
{
        char cause[PROTECTION_TEXT_SIZE];
        bool confined = privilege_in_user_namespace();

        text_format(
                cause, sizeof(cause),
                "RLIMIT_MEMLOCK is %llu KiB and CAP_IPC_LOCK %s, so only program code is locked in memory, up to that limit; use --ulimit memlock=-1%s (Docker, Podman) or LimitMEMLOCK=infinity (systemd)",
                (unsigned long long)limit / 1024,
                confined                                 ? "has no effect in a user namespace"
                : privilege_has_capability(CAP_IPC_LOCK) ? "is denied by a security policy"
                                                         : "is missing",
                confined ? "" : " or --cap-add IPC_LOCK");
        record_unavailable(p, PROTECTION_MEMORY_LOCK, cause);
}

int protection_lock_memory(struct protections *p)
{
        struct rlimit limit = {0};

        getrlimit(RLIMIT_MEMLOCK, &limit);
        if (limit.rlim_cur != RLIM_INFINITY && !can_exceed_memlock_limit(&limit)) {
                /* Do not call mlockall(), not even with MCL_CURRENT alone: it would lock the stack, which
                 * then could not grow beyond RLIMIT_MEMLOCK. */
                dl_iterate_phdr(lock_elf_segments, nullptr);
                record_memlock_limit(p, limit.rlim_cur);
                return 0;
        }
        /* The first call reads all program code into memory immediately, because the disk might be hung by
         * the time that rarely used code first runs. The second call also covers future mappings, whose pages
         * are locked when they are first accessed. */
        (void)mlockall(MCL_CURRENT);
        if (mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) == 0)
                return 0;
        int error = -errno;
        char cause[PRIVILEGE_TEXT_SIZE];
        record_unavailable(p, PROTECTION_MEMORY_LOCK, privilege_explain_error(CAP_IPC_LOCK, error, cause));
        return error;
}

static void record_realtime_error(struct protections *p, int error)
{
        char cause[PRIVILEGE_TEXT_SIZE];

        if (error == -EPERM && privilege_in_user_namespace())
                text_copy(cause, sizeof(cause),
                          "CAP_SYS_NICE has no effect in a user namespace; use --ulimit rtprio=99 (Docker, "
                          "Podman) or lxc.prlimit.rtprio (LXC)");
        else if (error == -EPERM && privilege_has_capability(CAP_SYS_NICE))
                text_copy(
                        cause, sizeof(cause),
                        "the kernel refuses real-time scheduling although CAP_SYS_NICE is granted; give the cgroup a real-time budget (cpu.rt_runtime_us), or check the security policy");
        else
                privilege_explain_error(CAP_SYS_NICE, error, cause);
        record_unavailable(p, PROTECTION_REALTIME, cause);
}

int protection_set_realtime(struct protections *p, int priority)
{
        const struct sched_param parameters = {.sched_priority = priority};

        if (sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &parameters) == 0)
                return 0;
        int error = -errno;
        record_realtime_error(p, error);
        /* A kernel with real-time budgets for cgroups refuses even root, but permits this. */
        if (sched_setscheduler(0, SCHED_OTHER | SCHED_RESET_ON_FORK, &(struct sched_param){0}) == 0)
                (void)setpriority(PRIO_PROCESS, 0, PRIO_MIN);
        return error;
}

void protection_record_oom_error(struct protections *p, int error)
{
        char cause[PRIVILEGE_TEXT_SIZE];

        record_unavailable(p, PROTECTION_OOM,
                           privilege_explain_error(CAP_SYS_RESOURCE, error ? error : -EACCES, cause));
}

void protection_record_cgroup_error(struct protections *p, int error)
{
        char cause[PROTECTION_TEXT_SIZE];

        text_format(
                cause, sizeof(cause),
                "cannot create a cgroup (%s); provide a writable cgroup v2 hierarchy with --systemd=always "
                "(Podman) or Delegate=yes (systemd)",
                error ? strerror(-error) : "see the log of havend for the cause");
        record_unavailable(p, PROTECTION_CGROUP, cause);
}

static void check_capability(struct protections *p, enum protection which, int capability)
{
        char cause[PRIVILEGE_TEXT_SIZE];

        if (!privilege_has_capability(capability))
                record_unavailable(p, which, privilege_explain_error(capability, -EPERM, cause));
}

void protection_check_capabilities(struct protections *p)
{
        char cause[PRIVILEGE_TEXT_SIZE];

        check_capability(p, PROTECTION_NETWORK_ADMIN, CAP_NET_ADMIN);
        check_capability(p, PROTECTION_PID_NAMESPACE, CAP_SYS_ADMIN);
        /* The remaining capabilities matter only if helpers switch to another user, which they do only if
         * havend runs as root. */
        if (geteuid() != 0)
                return;
        check_capability(p, PROTECTION_BOUNDING_SET, CAP_SETPCAP);
        check_capability(p, PROTECTION_SIGNALS, CAP_KILL);
        if (privilege_user_switch_denied(cause))
                record_unavailable(p, PROTECTION_USER_SWITCH, cause);
}

void protection_check_supervisor(struct protections *p, pid_t supervisor)
{
        char path[48], adjustment[16] = "";

        /* Check the supervisor separately, even if haven-core has real-time priority. The supervisor asks for
         * a higher priority than haven-core, so RLIMIT_RTPRIO might have allowed haven-core's request but not
         * the supervisor's. */
        if (!p->unavailable[PROTECTION_REALTIME][0] &&
            (sched_getscheduler(supervisor) & ~SCHED_RESET_ON_FORK) != SCHED_RR)
                record_realtime_error(p, -EPERM);
        text_format(path, sizeof(path), "/proc/%d/oom_score_adj", (int)supervisor);
        ssize_t n = file_read(path, adjustment, sizeof(adjustment) - 1);
        if (n < 0 || strcmp(adjustment, "-1000\n") != 0)
                protection_record_oom_error(p, n < 0 ? (int)n : 0);
}

void protection_log_unavailable(const struct protections *p)
{
        for (size_t i = 0; i < PROTECTION_COUNT; i++)
                if (p->unavailable[i][0])
                        log_warning("%s", p->unavailable[i]);
}
