/* watchdog.c - with LD_PRELOAD, any file answers the requests of a watchdog device. It never resets anything.
 *
 * If LAB_MAGIC_CLOSE is set, the driver claims to stay armed when its process is killed. */
#include <linux/watchdog.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

int ioctl(int fd, unsigned long request, ...)
{
        va_list args;

        va_start(args, request);
        void *argument = va_arg(args, void *);
        va_end(args);
        if (request == WDIOC_GETSUPPORT)
                *(struct watchdog_info *)argument =
                        (struct watchdog_info){.options = getenv("LAB_MAGIC_CLOSE") ? WDIOF_MAGICCLOSE : 0,
                                               .identity = "Lab Watchdog"};
        else if (request != WDIOC_SETTIMEOUT && request != WDIOC_KEEPALIVE)
                return (int)syscall(SYS_ioctl, fd, request, argument);
        return 0;
}
