/* Hooks of the sanitizer runtime, linked into every program of a sanitized build. Many helpers have no
 * environment, no privileges and no standard error that a test reads. Each report is therefore copied to a
 * file that the lab creates on its machines (lab/sanitizer.py). */
#include <fcntl.h>
#include <sanitizer/lsan_interface.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define REPORTS "/dev/shm/haven-sanitizer-reports"

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
void __sanitizer_on_print(const char *text);

void __sanitizer_on_print(const char *text)
{
        long fd = syscall(SYS_openat, AT_FDCWD, REPORTS, O_WRONLY | O_APPEND | O_NOFOLLOW | O_CLOEXEC);

        if (fd == -1)
                return;
        syscall(SYS_write, fd, text, strlen(text));
        syscall(SYS_close, fd);
}

/* The search for leaks uses ptrace(2), which fails in a daemon that has given up root. */
int __lsan_is_turned_off(void)
{
        return access(REPORTS, F_OK) == 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
