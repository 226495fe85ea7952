/* The supervisor's control of the watchdog device, which resets the machine when it gets no keepalives
 * (linux/watchdog.h, Documentation/watchdog/watchdog-api.rst). This is level 4 in docs/internals/safety.md,
 * "Fencing".
 *
 * Keepalives are sent only while the lease is valid or no exclusive resource is held
 * (docs/internals/rules.md, rule 31). Once they stop, the other nodes rely on this machine being reset within
 * twice the watchdog's timeout. The factor of two is needed because the kernel sends one more keepalive if
 * havend dies (state/watchdog.h).
 *
 * Opening the device also counts as a keepalive. It is therefore opened only after the first haven-core has
 * stopped everything that an earlier havend may have left. The watchdog is disarmed only at a clean shutdown
 * and for `haven detach`. */
#include "daemon/supervisor/supervisor.h"

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/text.h"
#include "state/watchdog.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/watchdog.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define OPEN_RETRY_INTERVAL span_s(10)
/* The interval is this time or a quarter of the watchdog timeout, whichever is shorter. */
#define KEEPALIVE_INTERVAL_MAX span_s(1)
/* Delay between the decision to reset the machine and the reset, so that haven-core can send its last
 * messages. */
#define RESET_DELAY span_ms(300)
#define SYSRQ_PATH  "/proc/sysrq-trigger"
#define HOST_PIDNS  "pid:[4026531836]" /* PROC_PID_INIT_INO, include/linux/proc_ns.h */

static span keepalive_interval(const struct supervisor *s)
{
        return span_min(KEEPALIVE_INTERVAL_MAX, span_us((int64_t)s->shared->watchdog_armed_s * 1000000 / 4));
}

/* Returns whether the node still has a resource that must never be active on two nodes: a group with
 * exclusive data, or an address. Resources that are being released count too. */
static bool holds_exclusive_resource(struct shared_state *shared)
{
        for (size_t i = 0; i < GROUPS_MAX; i++)
                if (shared->exclusive_data[i] &&
                    shared_entry_get_state(&shared->group[i].state) != SHARED_ENTRY_FREE)
                        return true;
        for (size_t i = 0; i < SHARED_ADDRESS_CAPACITY; i++)
                if (shared_entry_get_state(&shared_address_at(shared, i)->state) != SHARED_ENTRY_FREE)
                        return true;
        return false;
}

static bool may_send_keepalive(const struct supervisor *s, instant now)
{
        struct shared_state *shared = s->shared;

        return !atomic_load(&shared->reset_wanted) &&
               (instant_before(now, shared_state_lease_end(shared)) || !holds_exclusive_resource(shared));
}

static void handle_device_error(struct supervisor *s, const char *what, int error, instant now)
{
        struct shared_state *shared = s->shared;

        if (atomic_load(&shared->watchdog_state) != -error)
                log_error(
                        "watchdog %s: %s: %s%s; retrying every 10 s", shared->watchdog_device, what,
                        strerror(error),
                        error == EBUSY
                                ? " (another program is using it; if that program is systemd, set RuntimeWatchdogSec=0)"
                        : error == ENOENT
                                ? " (load the kernel module for the hardware watchdog, or the module softdog)"
                                : "");
        atomic_store(&shared->watchdog_state, -error);
        s->watchdog_due = instant_add(now, OPEN_RETRY_INTERVAL);
        cleanup_close(&s->watchdog);
}

/* Reads a boolean from sysfs, which is 0 or 1 for an attribute, and N or Y for a module parameter. Returns -1
 * if the file cannot be opened. */
static int read_sysfs_flag(const char *path)
{
        char flag = '0';
        auto_close int file = open(path, O_RDONLY | O_CLOEXEC);

        if (file == -1)
                return -1;
        bool known = read(file, &flag, 1) == 1;
        return known && (flag == '1' || flag == 'Y');
}

/* Returns whether the kernel or the driver has the option nowayout, with which closing the device never
 * disarms it. */
static bool has_nowayout(int fd, const struct watchdog_info *info)
{
        char path[96];
        struct stat st;

        /* The IPMI driver has no entry in /sys/class/watchdog, so read its module parameter instead. */
        if (strcmp((const char *)info->identity, "IPMI") == 0)
                return read_sysfs_flag("/sys/module/ipmi_watchdog/parameters/nowayout") == 1;
        if (fstat(fd, &st) == -1)
                return false;
        snprintf(path, sizeof(path), "/sys/dev/char/%u:%u/nowayout", major(st.st_rdev), minor(st.st_rdev));
        int flag = read_sysfs_flag(path);
        /* /dev/watchdog is a misc device without a `nowayout` attribute, but watchdog0 is the same
         * hardware. */
        return (flag == -1 ? read_sysfs_flag("/sys/class/watchdog/watchdog0/nowayout") : flag) == 1;
}

static enum watchdog_close_behavior query_close_behavior(int fd, struct watchdog_info *ret_info)
{
        *ret_info = (struct watchdog_info){0};
        if (ioctl(fd, WDIOC_GETSUPPORT, ret_info) == -1)
                *ret_info = (struct watchdog_info){0};
        ret_info->identity[sizeof(ret_info->identity) - 1] = '\0';
        return watchdog_get_close_behavior(ret_info, has_nowayout(fd, ret_info));
}

/* Sets the watchdog's timeout in seconds, and stores the actual value in *timeout. If the device has a fixed
 * timeout, that value is used. Returns 0 or a positive errno. */
static int set_device_timeout(int fd, int *timeout)
{
        if (ioctl(fd, WDIOC_SETTIMEOUT, timeout) != -1)
                return 0;
        int error = errno;
        bool fixed = error == EOPNOTSUPP || error == ENOTTY;
        return fixed && ioctl(fd, WDIOC_GETTIMEOUT, timeout) != -1 && *timeout > 0 ? 0 : error;
}

/* Disarms and closes a watchdog that could not be set up, so that it does not reset the machine. */
static void abort_arming(struct supervisor *s, const char *what, int error, instant now)
{
        if (write(s->watchdog, "V", 1) != 1)
                log_warning(
                        "watchdog: setup failed and the device cannot be disarmed, so it might reset this machine; move the groups to other nodes ('haven standby NODE')");
        handle_device_error(s, what, error, now);
}

static void log_armed(const struct shared_state *shared, enum watchdog_close_behavior closing)
{
        static const char *const then[] = {
                [WATCHDOG_NOWAYOUT] =
                        "; the watchdog cannot be disarmed, so it also resets the machine if you stop havend for longer than that",
                [WATCHDOG_MAGIC_CLOSE] = "",
                [WATCHDOG_DISARMS_ON_CLOSE] =
                        ("; the driver disarms the watchdog if havend is killed, so the other nodes cannot "
                         "rely on a reset of this machine; load the driver with nowayout=1"),
        };

        log_info("watchdog %s: armed (%s); it resets this machine after %u s without a keepalive%s",
                 shared->watchdog_device, shared->watchdog_identity, shared->watchdog_armed_s, then[closing]);
}

static void arm_watchdog(struct supervisor *s, instant now)
{
        struct shared_state *shared = s->shared;
        struct watchdog_info info;
        int timeout = (int)shared->watchdog_timeout_s;

        s->watchdog = open(shared->watchdog_device, O_WRONLY | O_CLOEXEC);
        if (s->watchdog == -1) {
                handle_device_error(s, "cannot open it", errno, now);
                return;
        }
        int error = set_device_timeout(s->watchdog, &timeout);
        if (error) {
                abort_arming(s, "cannot set its timeout", error, now);
                return;
        }
        /* The IPMI watchdog starts its countdown only with the first keepalive. */
        if (ioctl(s->watchdog, WDIOC_KEEPALIVE, 0) == -1) {
                abort_arming(s, "cannot send a keepalive", errno, now);
                return;
        }
        enum watchdog_close_behavior closing = query_close_behavior(s->watchdog, &info);
        text_copy(shared->watchdog_identity, sizeof(shared->watchdog_identity), (const char *)info.identity);
        s->shared->watchdog_disarms = closing != WATCHDOG_NOWAYOUT;
        shared->watchdog_armed_s = (uint32_t)timeout;
        s->last_keepalive = now;
        s->watchdog_due = instant_add(now, keepalive_interval(s));
        atomic_store(&shared->watchdog_state,
                     closing == WATCHDOG_DISARMS_ON_CLOSE ? WATCHDOG_STATE_UNRELIABLE : WATCHDOG_STATE_ARMED);
        log_armed(shared, closing);
}

void watchdog_resume(struct supervisor *s, instant now)
{
        if (s->watchdog == -1)
                return;
        /* The time of the previous supervisor's last keepalive is unknown, so assume that it was one interval
         * ago. */
        s->last_keepalive = instant_sub(now, keepalive_interval(s));
        s->watchdog_due = now;
}

static void send_keepalive(struct supervisor *s, instant now)
{
        if (ioctl(s->watchdog, WDIOC_KEEPALIVE, 0) == -1) {
                handle_device_error(s, "cannot send a keepalive", errno, now);
                return;
        }
        instant resets_at = instant_add(s->last_keepalive, span_s(s->shared->watchdog_armed_s));
        s->last_keepalive = now;
        s->watchdog_due = instant_add(now, keepalive_interval(s));
        s->keepalives_stopped = false;
        /* Check again that the keepalive was allowed. The supervisor may have been paused between the
         * caller's check and the keepalive, and the lease may have expired meanwhile. The keepalive has then
         * wrongly postponed the reset, so schedule a reset for the time at which the watchdog would have
         * fired without it. */
        if (!may_send_keepalive(s, instant_now()))
                s->reset_at = instant_min(s->reset_at, resets_at);
}

static void withhold_keepalive(struct supervisor *s, instant now)
{
        instant resets_at = instant_add(s->last_keepalive, span_s(s->shared->watchdog_armed_s));
        char left[DURATION_TEXT_SIZE];

        if (!s->keepalives_stopped)
                log_error(
                        "watchdog: keepalives stopped because %s; unless the keepalives resume, the machine is reset in %s",
                        atomic_load(&s->shared->reset_wanted)
                                ? "a reset was requested"
                                : "this node's lease expired before all resources were stopped",
                        duration_format(span_ms(span_to_ms(span_between(now, resets_at))), left));
        s->keepalives_stopped = true;
        /* Check again soon, so that the keepalives resume if all resources stop before the watchdog fires. */
        s->watchdog_due = instant_add(now, span_ms(100));
}

/* Returns whether havend runs in the host's PID namespace. Only then may it reset the machine through SysRq.
 * In a container, SysRq would reset the whole host, so the reset is left to the watchdog. */
static bool is_in_host_pid_namespace(void)
{
        char name[64];
        ssize_t n = readlink("/proc/self/ns/pid", name, sizeof(name) - 1);

        name[n > 0 ? n : 0] = '\0';
        return strcmp(name, HOST_PIDNS) == 0;
}

/* Resets the machine immediately. File systems are not synced, because no more writes may reach the disks. */
static void reset_machine(struct supervisor *s)
{
        auto_close int fd = is_in_host_pid_namespace() ? open(SYSRQ_PATH, O_WRONLY | O_CLOEXEC) : -1;

        log_error("resetting this machine now");
        if (fd != -1 && write(fd, "b", 1) == 1)
                pause();
        log_error("%s: cannot reset the machine%s", SYSRQ_PATH,
                  s->watchdog == -1
                          ? ", and no watchdog is armed; a group that fails to stop here remains blocked and "
                            "cannot start on another node"
                          : "; the watchdog will reset it when the watchdog timeout expires");
        s->reset_at = INSTANT_NEVER;
}

void watchdog_update(struct supervisor *s, instant now)
{
        struct shared_state *shared = s->shared;

        if (atomic_load(&shared->reset_wanted) && !s->reset_begun) {
                s->reset_begun = true;
                s->reset_at = instant_add(now, RESET_DELAY);
                log_error(
                        "%s",
                        atomic_load(&shared->reset_wanted) == RESET_REASON_POISON_PILL
                                ? "another node requested a reset of this machine (poison pill)"
                                : "a group failed to stop; this machine will be reset, because the group has the setting 'on-stop-failure = reset'");
        }
        if (instant_reached(now, s->reset_at)) {
                if (may_send_keepalive(s, now))
                        s->reset_at = INSTANT_NEVER; /* The resources were released in time after all. */
                else
                        reset_machine(s);
        }
        if (!atomic_load(&shared->watchdog_wanted) || !instant_reached(now, s->watchdog_due))
                return;
        if (s->watchdog == -1 && may_send_keepalive(s, now))
                arm_watchdog(s, now);
        else if (s->watchdog == -1)
                s->watchdog_due = instant_add(now, span_ms(100));
        else if (may_send_keepalive(s, now))
                send_keepalive(s, now);
        else
                withhold_keepalive(s, now);
}

instant watchdog_next_deadline(const struct supervisor *s)
{
        if (!atomic_load(&s->shared->watchdog_wanted))
                return s->reset_at;
        return instant_min(s->reset_at, s->watchdog_due);
}

void watchdog_shutdown(struct supervisor *s)
{
        if (s->watchdog == -1)
                return;
        if ((holds_exclusive_resource(s->shared) && !shared_state_is_detached(s->shared)) ||
            atomic_load(&s->shared->reset_wanted))
                log_error(
                        "watchdog: remains armed because %s",
                        atomic_load(&s->shared->reset_wanted)
                                ? "the other nodes are waiting for a requested reset of this machine before they take over its groups"
                                : "some of this node's resources might still be running");
        else if (write(s->watchdog, "V", 1) == 1 && s->shared->watchdog_disarms)
                log_info("watchdog: disarmed");
        else
                log_warning("watchdog: cannot be disarmed; it resets this machine in %u s unless havend is "
                            "started again",
                            s->shared->watchdog_armed_s);
        cleanup_close(&s->watchdog);
}

void watchdog_suspend(struct supervisor *s)
{
        watchdog_shutdown(s);
        atomic_store(&s->shared->watchdog_wanted, 0);
        atomic_store(&s->shared->watchdog_state, 0);
}
