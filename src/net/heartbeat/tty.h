/* Opens a serial device for exclusive use, in raw mode and at a given speed (termios(3), ioctl_tty(2)). */
#pragma once

#include <stddef.h>

/* The size of the buffer for the name of another program that has the device open. */
#define TTY_OWNER_SIZE 64
/* Opens the device for non-blocking reading and writing. The modem control lines are ignored, and the device
 * does not become the controlling terminal. Returns the descriptor or a negative errno: -EBUSY if another
 * program has locked the device, and -ENOTTY if it is not a serial device.
 *
 * `owner` receives the name of another program that has the device open, such as "minicom (pid 812)", or "".
 * It can be nonempty even on success, so that the caller can warn about a program such as getty, which takes
 * no lock but consumes part of the input. */
int tty_open(const char *path, int baud, char owner[static TTY_OWNER_SIZE]);
