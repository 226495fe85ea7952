/* The haven-look helper program. It performs one probe of the local machine for the check types file,
 * heartbeat, disk, load, process, interface and systemd.
 *
 * This is a separate program because a path can be on an unreachable file server, where any access may hang
 * forever. haven-checker abandons a hung haven-look at the timeout, like any other command.
 *
 *      haven-look file PATH AGE SIZE           haven-look disk PATH FREE INODES SPACE
 *      haven-look heartbeat PATH MILLISECONDS -
 *      haven-look load - PERCENT MINUTES       haven-look process PROGRAM LEAST -
 *      haven-look interface DEVICE SPEED -      haven-look systemd UNIT - -
 *
 * The exit status is an `enum probe_exit_status`, and the first line of output describes the result. */
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/parse.h"
#include "base/system/libsystemd.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "percent.h"

#include <dirent.h>
#include <errno.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

enum probe_exit_status {
        PROBE_EXIT_OK = 0,
        PROBE_EXIT_THRESHOLD = 1,
        PROBE_EXIT_MISSING = 2,
        PROBE_EXIT_ERROR = 3,
        PROBE_EXIT_MISMATCH = 4,
};

/* Prints the error in errno for `path`, and returns the exit status for it. A missing path means that the
 * check fails (PROBE_EXIT_MISSING). Any other error, such as a lack of permission, says nothing about the
 * checked object, so the check has no result (PROBE_EXIT_ERROR). */
static enum probe_exit_status report_path_error(const char *path)
{
        int error = errno;

        printf("%s: %s\n", path, strerror(error));
        return error == ENOENT || error == ENOTDIR ? PROBE_EXIT_MISSING : PROBE_EXIT_ERROR;
}

static enum probe_exit_status probe_file(const char *path, long long age_max, long long size_min)
{
        char text[DURATION_TEXT_SIZE];
        struct stat st;

        if (stat(path, &st) == -1)
                return report_path_error(path);
        long long age = (long long)(time(nullptr) - st.st_mtime);
        printf("modified %s ago, %lld bytes\n", duration_format(span_s(age), text), (long long)st.st_size);
        return (age_max > 0 && age > age_max) || st.st_size < size_min ? PROBE_EXIT_THRESHOLD : PROBE_EXIT_OK;
}

/* Checks that a file which a service touches periodically was modified within the last `ms_max` milliseconds.
 * Uses CLOCK_REALTIME, because file timestamps use that clock. */
static enum probe_exit_status probe_heartbeat_file(const char *path, long long ms_max)
{
        char text[DURATION_TEXT_SIZE];
        struct timespec now;
        struct stat st;

        if (stat(path, &st) == -1)
                return report_path_error(path);
        clock_gettime(CLOCK_REALTIME, &now);
        long long ms = (long long)(now.tv_sec - st.st_mtim.tv_sec) * 1000 +
                       (now.tv_nsec - st.st_mtim.tv_nsec) / 1000000;
        printf("%s %s ago\n", ms > ms_max ? "overdue, last updated" : "updated",
               duration_format(span_ms(ms / 100 * 100), text));
        return ms > ms_max ? PROBE_EXIT_THRESHOLD : PROBE_EXIT_OK;
}

static unsigned long long available_bytes(const struct statvfs *fs)
{
        return (unsigned long long)fs->f_bavail * fs->f_frsize;
}

static enum probe_exit_status probe_disk_space(const char *path, long long free_min, long long inodes_min,
                                               long long space_min)
{
        struct statvfs fs;

        if (statvfs(path, &fs) == -1)
                return report_path_error(path);
        /* As in df, the space that is reserved for root counts as neither used nor free. */
        unsigned long long space = compute_percent(fs.f_bavail, fs.f_blocks - fs.f_bfree + fs.f_bavail);
        unsigned long long inodes = compute_percent(fs.f_favail, fs.f_files - fs.f_ffree + fs.f_favail);
        unsigned long long mib = available_bytes(&fs) >> 20;
        printf("%llu%% of space (%llu %s) and %llu%% of inodes free%s\n", space,
               mib < 10240 ? mib : mib >> 10, mib < 10240 ? "MiB" : "GiB", inodes,
               (fs.f_flag & ST_RDONLY) != 0 ? ", read-only" : "");
        return space < (unsigned long long)free_min || inodes < (unsigned long long)inodes_min ||
                               available_bytes(&fs) < (unsigned long long)space_min
                       ? PROBE_EXIT_THRESHOLD
                       : PROBE_EXIT_OK;
}

static enum probe_exit_status probe_load_average(long long percent_max, long long which)
{
        static const int minutes[] = {1, 5, 15};
        double load[3];
        long processors = sysconf(_SC_NPROCESSORS_ONLN);

        if (which < 0 || which > 2 || processors < 1 || getloadavg(load, 3) != 3) {
                printf("cannot read the load average\n");
                return PROBE_EXIT_ERROR;
        }
        double used = load[which] * 100 / (double)processors;
        printf("load is %.0f%% of the capacity of %ld processors (%d-minute average)", used, processors,
               minutes[which]);
        return used > (double)percent_max ? PROBE_EXIT_THRESHOLD : PROBE_EXIT_OK;
}

/* Returns true if the process is `program`. Compares the kernel's process name (which is truncated to 15
 * characters), and the program or script on the command line. */
static bool process_matches_program(pid_t pid, const char *program)
{
        char name[32];

        if (proc_read_name(pid, name, sizeof(name)) && strlen(name) < 15 && strcmp(name, program) == 0)
                return true;
        auto_free char **arguments = proc_read_arguments(pid);
        if (!arguments || !arguments[0])
                return false;
        const char *first = arguments[0], *second = arguments[1];
        if (strcmp(basename(first), program) == 0 || strcmp(first, program) == 0)
                return true;
        /* Also match command lines such as "python3 /usr/bin/service" and "nginx: master process ...". */
        if (text_starts_with(first, program) && first[strlen(program)] == ':')
                return true;
        return second && second[0] == '/' &&
               (strcmp(basename(second), program) == 0 || strcmp(second, program) == 0);
}

static enum probe_exit_status probe_process(const char *program, long long minimum)
{
        auto_closedir DIR *all = proc_open_all();
        long long count = 0, dead = 0;

        if (all == nullptr)
                return report_path_error("/proc");
        for (pid_t pid; (pid = proc_next_pid(all));) {
                if (pid == getpid() || !process_matches_program(pid, program))
                        continue;
                char state = proc_read_state(pid, nullptr);
                if (state == 'Z' || state == 'X' || state == 0)
                        dead++;
                else
                        count++;
        }
        printf("%lld running, at least %lld required%s\n", count, minimum,
               dead > 0 ? " (zombie processes are not counted)" : "");
        return count == 0 ? PROBE_EXIT_MISSING : count < minimum ? PROBE_EXIT_THRESHOLD : PROBE_EXIT_OK;
}

/* Returns the link speed in Mbit/s, or 0 if it is unknown, as for a bridge or an unplugged cable. */
static long long get_link_speed(int fd, const char *device)
{
        struct ethtool_cmd settings = {.cmd = ETHTOOL_GSET};
        struct ifreq interface = {.ifr_data = (char *)&settings};

        strncpy(interface.ifr_name, device, sizeof(interface.ifr_name) - 1);
        if (ioctl(fd, SIOCETHTOOL, &interface) == -1)
                return 0;
        unsigned speed = ethtool_cmd_speed(&settings);
        return speed == (unsigned)SPEED_UNKNOWN ? 0 : speed;
}

/* Checks that the interface is up, has a carrier and is at least as fast as `speed_min` Mbit/s. `device` may
 * also be an alternative name of the interface, which the kernel resolves. */
static enum probe_exit_status probe_interface(const char *device, long long speed_min)
{
        struct ifreq interface = {0};
        auto_close int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

        strncpy(interface.ifr_name, device, sizeof(interface.ifr_name) - 1);
        if (fd == -1 || ioctl(fd, SIOCGIFFLAGS, &interface) == -1) {
                bool missing = errno == ENODEV;
                printf("%s: %s\n", device, missing ? "no such interface" : strerror(errno));
                return missing ? PROBE_EXIT_MISSING : PROBE_EXIT_ERROR;
        }
        bool up = interface.ifr_flags & IFF_UP, runs = interface.ifr_flags & IFF_RUNNING;
        long long speed = get_link_speed(fd, device);
        if (!up || !runs)
                printf("%s\n", up ? "no carrier" : "the interface is down");
        else if (speed > 0)
                printf("carrier, %lld Mbit/s\n", speed);
        else
                printf("carrier%s\n", speed_min > 0 ? ", speed unknown" : "");
        return up && runs && (speed_min == 0 || speed >= speed_min) ? PROBE_EXIT_OK : PROBE_EXIT_THRESHOLD;
}

/* The `systemd` check type in haven-look. It reads a unit's state over the system bus, which requires no
 * privileges. */

#define SYSTEMD_NAME "org.freedesktop.systemd1"
#define STATE_SIZE   32

struct unit_state {
        char load[STATE_SIZE], active[STATE_SIZE], sub[STATE_SIZE];
};

static struct libsystemd lib;

static int read_property(sd_bus *bus, const char *path, const char *name, char ret_text[static STATE_SIZE])
{
        sd_bus_message *reply = nullptr;
        const char *value = "";
        int r = lib.sd_bus_call_method(bus, SYSTEMD_NAME, path, "org.freedesktop.DBus.Properties", "Get",
                                       nullptr, &reply, "ss", SYSTEMD_NAME ".Unit", name);

        if (r >= 0)
                r = lib.sd_bus_message_read(reply, "v", "s", &value);
        text_copy(ret_text, STATE_SIZE, value);
        lib.sd_bus_message_unref(reply);
        return r;
}

/* Returns a negative errno if systemd cannot be asked. */
static int read_unit_state(const char *unit, struct unit_state *ret_state)
{
        sd_bus *bus = nullptr;
        char *path = nullptr;
        int r = libsystemd_load(&lib);

        if (r >= 0)
                r = libsystemd_open_bus(&lib, &bus);
        if (r < 0)
                return r;
        r = lib.sd_bus_path_encode("/org/freedesktop/systemd1/unit", unit, &path);
        if (r >= 0)
                r = read_property(bus, path, "ActiveState", ret_state->active);
        if (r >= 0)
                r = read_property(bus, path, "SubState", ret_state->sub);
        if (r >= 0)
                r = read_property(bus, path, "LoadState", ret_state->load);
        free(path);
        lib.sd_bus_close_unref(bus);
        return r;
}

static bool has_unit_type(const char *name)
{
        const char *dot = strrchr(name, '.');

        return dot &&
               text_has_word("service socket target mount automount swap device timer path slice scope",
                             dot + 1);
}

/* Checks that the unit is active, and prints its state. A name without a unit type means a service. */
static enum probe_exit_status probe_systemd_unit(const char *name)
{
        struct unit_state state = {0};
        char unit[256];

        text_format(unit, sizeof(unit), "%s%s", name, has_unit_type(name) ? "" : ".service");
        int r = read_unit_state(unit, &state);
        if (r < 0) {
                printf("cannot ask systemd over the system bus (D-Bus): %s\n", strerror(-r));
                return PROBE_EXIT_ERROR;
        }
        bool active = text_has_word("active reloading refreshing", state.active);
        if (!active && strcmp(state.load, "not-found") == 0) {
                printf("systemd has no unit %s\n", unit);
                return PROBE_EXIT_MISSING;
        }
        printf("the unit is %s (%s)\n", state.active, state.sub);
        return active ? PROBE_EXIT_OK : PROBE_EXIT_MISMATCH;
}

int main(int argc, char **argv)
{
        if (argc == 6) {
                const char *of = argv[2];
                long long first = atoll(argv[3]), second = atoll(argv[4]);
                if (strcmp(argv[1], "file") == 0)
                        return probe_file(of, first, second);
                if (strcmp(argv[1], "heartbeat") == 0)
                        return probe_heartbeat_file(of, first);
                if (strcmp(argv[1], "disk") == 0)
                        return probe_disk_space(of, first, second, atoll(argv[5]));
                if (strcmp(argv[1], "load") == 0)
                        return probe_load_average(first, second);
                if (strcmp(argv[1], "process") == 0)
                        return probe_process(of, first);
                if (strcmp(argv[1], "interface") == 0)
                        return probe_interface(of, first);
                if (strcmp(argv[1], "systemd") == 0)
                        return probe_systemd_unit(of);
        }
        fprintf(stderr, "haven-look is an internal helper of haven-checker; do not run it directly\n");
        return PROBE_EXIT_ERROR;
}
