/* The supervisor's control of the watchdog device, which resets the machine when it gets no keepalives
 * (linux/watchdog.h, Documentation/watchdog/watchdog-api.rst). This is level 4 in docs/safety.md,
 * "Fencing".
 *
 * Keepalives are sent only while the lease is valid or no exclusive resource is held (docs/rules.md, rule
 * 31). Once they stop, the other nodes rely on this machine being reset within twice the watchdog's timeout.
 * The factor of two is needed because the kernel sends one more keepalive if havend dies
 * (state/watchdog.h).
 *
 * Opening the device also counts as a keepalive. It is therefore opened only after the first haven-core has
 * stopped everything that an earlier havend may have left. The watchdog is disarmed only at a clean shutdown
 * and for `haven detach`. */
#include "daemon/supervisor/supervisor.h"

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

#define OPEN_RETRY span_s(10)
#define FEED_MOST  span_s(1) /* longest keepalive interval; also at most a quarter of the timeout */
/* Delay between the decision to reset and the reset, so that haven-core can send its last messages. */
#define LAST_WORDS span_ms(300)
#define SYSRQ      "/proc/sysrq-trigger"
#define HOST_PIDNS "pid:[4026531836]" /* PROC_PID_INIT_INO, include/linux/proc_ns.h */

static span feed_interval(const struct supervisor *s)
{
        return span_min(FEED_MOST, span_us((int64_t)s->ledger->watchdog_armed_s * 1000000 / 4));
}

/* Returns whether the node still has a resource that must never be active on two nodes: a group with
 * exclusive data, or an address. Resources that are being released count too. */
static bool exclusive_held(struct ledger *l)
{
        for (size_t i = 0; i < GROUPS_MAX; i++)
                if (l->group_data[i] && ledger_state(&l->group[i].state) != LEDGER_FREE)
                        return true;
        for (size_t i = 0; i < ledger_addresses(l); i++)
                if (ledger_state(&ledger_address(l, i)->state) != LEDGER_FREE)
                        return true;
        return false;
}

static bool may_feed(const struct supervisor *s, instant now)
{
        struct ledger *l = s->ledger;

        return !atomic_load(&l->reset_wanted) &&
               (instant_before(now, ledger_lease_end(l)) || !exclusive_held(l));
}

static void failed(struct supervisor *s, const char *what, int error, instant now)
{
        struct ledger *l = s->ledger;

        if (atomic_load(&l->watchdog_state) != -error)
                log_error(
                        "watchdog %s: %s: %s%s; retrying every 10 s", l->watchdog_device, what,
                        strerror(error),
                        error == EBUSY
                                ? " (another program is using it; if that program is systemd, set RuntimeWatchdogSec=0)"
                        : error == ENOENT
                                ? " (load the kernel module for the hardware watchdog, or the module softdog)"
                                : "");
        atomic_store(&l->watchdog_state, -error);
        s->watchdog_due = instant_add(now, OPEN_RETRY);
        if (s->watchdog != -1)
                close(s->watchdog);
        s->watchdog = -1;
}

/* Reads a boolean from sysfs, which is 0 or 1 for an attribute, and N or Y for a module parameter. Returns -1
 * if the file cannot be opened. */
static int read_flag(const char *path)
{
        char flag = '0';
        int file = open(path, O_RDONLY | O_CLOEXEC);

        if (file == -1)
                return -1;
        bool known = read(file, &flag, 1) == 1;
        close(file);
        return known && (flag == '1' || flag == 'Y');
}

/* Returns whether the kernel or the driver has the option nowayout, with which closing the device never
 * disarms it. */
static bool no_way_out(int fd, const struct watchdog_info *info)
{
        char path[96];
        struct stat st;

        /* The IPMI driver does not use the watchdog class. */
        if (strcmp((const char *)info->identity, "IPMI") == 0)
                return read_flag("/sys/module/ipmi_watchdog/parameters/nowayout") == 1;
        if (fstat(fd, &st) == -1)
                return false;
        snprintf(path, sizeof(path), "/sys/dev/char/%u:%u/nowayout", major(st.st_rdev), minor(st.st_rdev));
        int flag = read_flag(path);
        /* /dev/watchdog is a misc device without this attribute, but watchdog0 is the same hardware. */
        return (flag == -1 ? read_flag("/sys/class/watchdog/watchdog0/nowayout") : flag) == 1;
}

static enum watchdog_closing look_up(int fd, struct watchdog_info *ret_info)
{
        *ret_info = (struct watchdog_info){0};
        if (ioctl(fd, WDIOC_GETSUPPORT, ret_info) == -1)
                *ret_info = (struct watchdog_info){0};
        ret_info->identity[sizeof(ret_info->identity) - 1] = '\0';
        return watchdog_closing(ret_info, no_way_out(fd, ret_info));
}

/* Sets the timeout, and stores the actual value in *timeout. If the device has a fixed timeout, that value is
 * used. Returns 0 or a positive errno. */
static int set_time(int fd, int *timeout)
{
        if (ioctl(fd, WDIOC_SETTIMEOUT, timeout) != -1)
                return 0;
        int error = errno;
        bool fixed = error == EOPNOTSUPP || error == ENOTTY;
        return fixed && ioctl(fd, WDIOC_GETTIMEOUT, timeout) != -1 && *timeout > 0 ? 0 : error;
}

/* Disarms and closes a watchdog that could not be set up, so that it does not reset the machine. */
static void give_up(struct supervisor *s, const char *what, int error, instant now)
{
        if (write(s->watchdog, "V", 1) != 1)
                log_warning(
                        "watchdog: setup failed and the device cannot be disarmed, so it might reset this machine; move the groups to other nodes ('haven standby NODE')");
        failed(s, what, error, now);
}

static void say_armed(const struct ledger *l, enum watchdog_closing closing)
{
        static const char *const then[] = {
                [WATCHDOG_GOES_ON] =
                        "; the watchdog cannot be disarmed, so it also resets the machine if you stop havend for longer than that",
                [WATCHDOG_NEEDS_V] = "",
                [WATCHDOG_DISARMED] =
                        ("; the driver disarms the watchdog if havend is killed, so the other nodes cannot "
                         "rely on a reset of this machine; load the driver with nowayout=1"),
        };

        log_info("watchdog %s: armed (%s); it resets this machine after %u s without a keepalive%s",
                 l->watchdog_device, l->watchdog_identity, l->watchdog_armed_s, then[closing]);
}

static void arm(struct supervisor *s, instant now)
{
        struct ledger *l = s->ledger;
        struct watchdog_info info;
        int timeout = (int)l->watchdog_timeout_s;

        s->watchdog = open(l->watchdog_device, O_WRONLY | O_CLOEXEC);
        if (s->watchdog == -1) {
                failed(s, "cannot open it", errno, now);
                return;
        }
        int error = set_time(s->watchdog, &timeout);
        if (error) {
                give_up(s, "cannot set its timeout", error, now);
                return;
        }
        /* The IPMI watchdog starts its countdown only with the first keepalive. */
        if (ioctl(s->watchdog, WDIOC_KEEPALIVE, 0) == -1) {
                give_up(s, "cannot send a keepalive", errno, now);
                return;
        }
        enum watchdog_closing closing = look_up(s->watchdog, &info);
        text_copy(l->watchdog_identity, sizeof(l->watchdog_identity), (const char *)info.identity);
        s->ledger->watchdog_disarms = closing != WATCHDOG_GOES_ON;
        l->watchdog_armed_s = (uint32_t)timeout;
        s->watchdog_fed = now;
        s->watchdog_due = instant_add(now, feed_interval(s));
        atomic_store(&l->watchdog_state,
                     closing == WATCHDOG_DISARMED ? LEDGER_WATCHDOG_LOOSE : LEDGER_WATCHDOG_ARMED);
        say_armed(l, closing);
}

void watchdog_resume(struct supervisor *s, instant now)
{
        struct watchdog_info info;

        if (s->watchdog == -1)
                return;
        enum watchdog_closing closing = look_up(s->watchdog, &info);
        s->ledger->watchdog_disarms = closing != WATCHDOG_GOES_ON;
        /* The supervisor of the previous release may not have detected that closing the device disarms it. */
        if (closing == WATCHDOG_DISARMED)
                atomic_store(&s->ledger->watchdog_state, LEDGER_WATCHDOG_LOOSE);
        /* The time of the previous supervisor's last keepalive is unknown, so assume that it was one interval
         * ago. */
        s->watchdog_fed = instant_sub(now, feed_interval(s));
        s->watchdog_due = now;
}

static void feed(struct supervisor *s, instant now)
{
        if (ioctl(s->watchdog, WDIOC_KEEPALIVE, 0) == -1) {
                failed(s, "cannot send a keepalive", errno, now);
                return;
        }
        instant bites = instant_add(s->watchdog_fed, span_s(s->ledger->watchdog_armed_s));
        s->watchdog_fed = now;
        s->watchdog_due = instant_add(now, feed_interval(s));
        s->watchdog_hungry = false;
        /* Check again that the keepalive was allowed. The supervisor may have been paused between the
         * caller's check and the keepalive, and the lease may have expired meanwhile. The keepalive has then
         * wrongly postponed the reset, so schedule a reset for the time at which the watchdog would have
         * fired without it. */
        if (!may_feed(s, instant_now()))
                s->reset_at = instant_min(s->reset_at, bites);
}

static void hunger(struct supervisor *s, instant now)
{
        instant bites = instant_add(s->watchdog_fed, span_s(s->ledger->watchdog_armed_s));
        char left[DURATION_TEXT];

        if (!s->watchdog_hungry)
                log_error(
                        "watchdog: keepalives stopped because %s; unless the keepalives resume, the machine is reset in %s",
                        atomic_load(&s->ledger->reset_wanted)
                                ? "a reset was requested"
                                : "this node's permission to run groups (lease) expired before all resources were stopped",
                        duration_readable(span_ms(span_to_ms(span_between(now, bites))), left));
        s->watchdog_hungry = true;
        /* Check again soon, so that the keepalives resume if everything is released in time. */
        s->watchdog_due = instant_add(now, span_ms(100));
}

/* Returns whether havend runs in the host's PID namespace. Only then may it reset the machine through SysRq.
 * In a container, SysRq would reset the whole host, so the reset is left to the watchdog. */
static bool own_machine(void)
{
        char name[64];
        ssize_t n = readlink("/proc/self/ns/pid", name, sizeof(name) - 1);

        name[n > 0 ? n : 0] = '\0';
        return strcmp(name, HOST_PIDNS) == 0;
}

/* Resets the machine immediately. File systems are not synced, because no more writes may reach the disks. */
static void machine_reset(struct supervisor *s)
{
        int fd = own_machine() ? open(SYSRQ, O_WRONLY | O_CLOEXEC) : -1;

        log_error("resetting this machine now");
        if (fd != -1 && write(fd, "b", 1) == 1)
                pause();
        log_error("%s: cannot reset the machine%s", SYSRQ,
                  s->watchdog == -1
                          ? ", and no watchdog is armed; a group that fails to stop here remains blocked and "
                            "cannot start on another node"
                          : "; the watchdog will reset it when the watchdog timeout expires");
        if (fd != -1)
                close(fd);
        s->reset_at = INSTANT_NEVER;
}

void watchdog_turn(struct supervisor *s, instant now)
{
        struct ledger *l = s->ledger;

        if (atomic_load(&l->reset_wanted) && !s->reset_begun) {
                s->reset_begun = true;
                s->reset_at = instant_add(now, LAST_WORDS);
                log_error(
                        "%s",
                        atomic_load(&l->reset_wanted) == LEDGER_RESET_PILL
                                ? "another node requested a reset of this machine (poison pill)"
                                : "a group failed to stop; this machine will be reset, because the group has the setting 'on-stop-failure = reset'");
        }
        if (instant_reached(now, s->reset_at)) {
                if (may_feed(s, now))
                        s->reset_at = INSTANT_NEVER; /* The resources were released in time after all. */
                else
                        machine_reset(s);
        }
        if (!atomic_load(&l->watchdog_wanted) || !instant_reached(now, s->watchdog_due))
                return;
        if (s->watchdog == -1 && may_feed(s, now))
                arm(s, now);
        else if (s->watchdog == -1)
                s->watchdog_due = instant_add(now, span_ms(100));
        else if (may_feed(s, now))
                feed(s, now);
        else
                hunger(s, now);
}

instant watchdog_due(const struct supervisor *s)
{
        if (!atomic_load(&s->ledger->watchdog_wanted))
                return s->reset_at;
        return instant_min(s->reset_at, s->watchdog_due);
}

void watchdog_end(struct supervisor *s)
{
        if (s->watchdog == -1)
                return;
        if ((exclusive_held(s->ledger) && !ledger_is_detached(s->ledger)) ||
            atomic_load(&s->ledger->reset_wanted))
                log_error(
                        "watchdog: remains armed because %s",
                        atomic_load(&s->ledger->reset_wanted)
                                ? "the other nodes are waiting for a requested reset of this machine before they take over its groups"
                                : "some of this node's resources might still be running");
        else if (write(s->watchdog, "V", 1) == 1 && s->ledger->watchdog_disarms)
                log_info("watchdog: disarmed");
        else
                log_warning("watchdog: cannot be disarmed; it resets this machine in %u s unless havend is "
                            "started again",
                            s->ledger->watchdog_armed_s);
        close(s->watchdog);
        s->watchdog = -1;
}

void watchdog_suspend(struct supervisor *s)
{
        watchdog_end(s);
        atomic_store(&s->ledger->watchdog_wanted, 0);
        atomic_store(&s->ledger->watchdog_state, 0);
}
