/* Lets user-mode-linux 6.1 run on a processor with AMX. Load it with LD_PRELOAD.
 *
 * That kernel saves only the first 2696 bytes of a process's extended register state, but the host accepts
 * that state only in its full size. The rest belongs to AMX, which guests do not use, so zeros are added. */
#include <elf.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

/* The guest's kernel has small stacks, and only one of its threads calls ptrace(). */
static char state[65536];

static long set_extended_state(pid_t pid, const struct iovec *saved)
{
        static struct iovec full;

        if (!full.iov_base) {
                full = (struct iovec){state, sizeof(state)};
                if (syscall(SYS_ptrace, PTRACE_GETREGSET, pid, NT_X86_XSTATE, &full) == -1)
                        full.iov_len = 0;
                memset(state, 0, sizeof(state));
        }
        if (saved->iov_len >= full.iov_len)
                return syscall(SYS_ptrace, PTRACE_SETREGSET, pid, NT_X86_XSTATE, saved);
        memcpy(state, saved->iov_base, saved->iov_len);
        return syscall(SYS_ptrace, PTRACE_SETREGSET, pid, NT_X86_XSTATE, &full);
}

long ptrace(enum __ptrace_request request, ...)
{
        va_list args;
        long word;

        va_start(args, request);
        pid_t pid = va_arg(args, pid_t);
        void *address = va_arg(args, void *), *data = va_arg(args, void *);
        va_end(args);
        if (request == PTRACE_SETREGSET && (unsigned long)address == NT_X86_XSTATE)
                return set_extended_state(pid, data);
        if (request < PTRACE_PEEKTEXT || request > PTRACE_PEEKUSER)
                return syscall(SYS_ptrace, request, pid, address, data);
        return syscall(SYS_ptrace, request, pid, address, &word) == -1 ? -1 : word;
}
