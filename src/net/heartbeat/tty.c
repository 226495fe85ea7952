/* Opens, locks and configures the devices of serial heartbeat links (tty.h). */
#include "net/heartbeat/tty.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/path.h"
#include "base/system/proc.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <termios.h>
#include <unistd.h>

/* Returns the termios constant for a baud rate, or B0. The table has the rates that config/value/link.c
 * accepts. */
static speed_t baud_to_speed(int baud)
{
        static const struct {
                int baud;
                speed_t speed;
        } speeds[] = {{1200, B1200},     {2400, B2400},     {4800, B4800},     {9600, B9600},
                      {19200, B19200},   {38400, B38400},   {57600, B57600},   {115200, B115200},
                      {230400, B230400}, {460800, B460800}, {921600, B921600}, {1000000, B1000000}};

        for (size_t i = 0; i < sizeof(speeds) / sizeof(speeds[0]); i++)
                if (speeds[i].baud == baud)
                        return speeds[i].speed;
        return B0;
}

/* --- Finding other users of the device --- */

static bool process_has_device_open(pid_t pid, dev_t device)
{
        auto_closedir DIR *dir = opendir(PATH_FORMAT("/proc/%d/fd", pid));
        struct stat st;

        for (const struct dirent *e; (e = directory_next(dir));)
                if (fstatat(dirfd(dir), e->d_name, &st, 0) == 0 && S_ISCHR(st.st_mode) &&
                    st.st_rdev == device)
                        return true;
        return false;
}

/* Names the first other process that has the device open. This scans all of /proc, which takes
 * milliseconds. */
static void find_process_using_device(dev_t device, char owner[static TTY_OWNER_SIZE])
{
        auto_closedir DIR *proc = opendir("/proc");
        char name[32];

        for (pid_t pid; (pid = proc_next_pid(proc));)
                if (pid != getpid() && process_has_device_open(pid, device)) {
                        snprintf(owner, TTY_OWNER_SIZE, "%s (pid %d)",
                                 proc_read_name(pid, name, sizeof(name)) ? name : "a program", pid);
                        return;
                }
}

/* --- Exclusive access --- */

/* Locks the device. TIOCEXCL makes later opens fail, except for root, so programs that run as root are
 * expected to respect flock(2). */
static int lock_device(int fd)
{
        if (flock(fd, LOCK_EX | LOCK_NB) == -1)
                return errno == EWOULDBLOCK ? -EBUSY : -errno;
        return ioctl(fd, TIOCEXCL) == -1 ? -errno : 0;
}

static int set_raw_mode(int fd, speed_t speed)
{
        struct termios t;

        if (tcgetattr(fd, &t) == -1)
                return -errno;
        cfmakeraw(&t);
        t.c_cflag |= CLOCAL | CREAD; /* A three-wire cable has no modem control lines. */
        /* No hangup on close, which could reset an attached device. */
        t.c_cflag &= ~(CRTSCTS | HUPCL | CSTOPB);
        t.c_iflag |= IGNBRK;
        /* With VMIN = 1, a read without data fails with EAGAIN, so a result of 0 always means a hangup. */
        t.c_cc[VMIN] = 1;
        t.c_cc[VTIME] = 0;
        if (cfsetispeed(&t, speed) == -1 || cfsetospeed(&t, speed) == -1 || tcsetattr(fd, TCSANOW, &t) == -1)
                return -errno;
        /* Discard stale data from before the device was opened. */
        return tcflush(fd, TCIOFLUSH) == -1 ? -errno : 0;
}

int tty_open(const char *path, int baud, char owner[static TTY_OWNER_SIZE])
{
        struct stat st;

        owner[0] = '\0';
        int fd = open(path, O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
        int error = fd == -1 ? -errno : isatty(fd) ? lock_device(fd) : -ENOTTY;
        if (!error)
                error = set_raw_mode(fd, baud_to_speed(baud));
        if ((!error || error == -EBUSY) && stat(path, &st) == 0)
                find_process_using_device(st.st_rdev, owner);
        if (error && fd != -1)
                close(fd);
        return error ? error : fd;
}
