/* Creates a child process with clone(CLONE_VM | CLONE_VFORK) from a short-lived thread, so that only that
 * thread waits for execve(). */
#include "base/child/spawn.h"

#include "base/child/pre_exec.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define THREAD_STACK_SIZE ((size_t)256 * 1024) /* The thread's stack; only touched pages use memory. */
#define CHILD_STACK_SIZE  ((size_t)32 * 1024)  /* The child's stack, which is part of THREAD_STACK_SIZE. */

struct async_spawn {
        /* The reference count. The event loop holds one reference, and the spawning thread holds another
         * until the child has called execve(). */
        atomic_int references;
        atomic_int pid; /* The child's PID, or a negative errno. */
        atomic_int error;
        int event_fd;
        int fd[PRE_EXEC_FDS_MAX];
        size_t count;
        char **argv, **environment;
};

/* Copies a NULL-terminated array of strings into a single allocation. Returns NULL if memory runs out. */
static char **copy_string_array(char *const *text)
{
        size_t count = 0, size = 0;

        for (; text[count]; count++)
                size += strlen(text[count]) + 1;
        char **copy = malloc((count + 1) * sizeof(*copy) + size);
        if (!copy)
                return nullptr;
        char *to = (char *)(copy + count + 1);
        for (size_t i = 0; i < count; i++) {
                copy[i] = to;
                to = stpcpy(to, text[i]) + 1;
        }
        copy[count] = nullptr;
        return copy;
}

static void close_descriptors(struct async_spawn *spawn)
{
        for (size_t i = 0; i < spawn->count; i++)
                if (spawn->fd[i] != -1)
                        close(spawn->fd[i]);
        spawn->count = 0;
}

void child_spawn_unref(struct async_spawn *spawn)
{
        if (atomic_fetch_sub(&spawn->references, 1) > 1)
                return;
        close_descriptors(spawn);
        if (spawn->event_fd != -1)
                close(spawn->event_fd);
        free(spawn->argv);
        free(spawn->environment);
        free(spawn);
}

static void report_pid(struct async_spawn *spawn, int pid)
{
        atomic_store(&spawn->pid, pid);
        eventfd_write(spawn->event_fd, 1);
}

/* Runs in the new process, which shares the parent's memory until execve(). */
static int exec_child(void *argument)
{
        struct async_spawn *spawn = argument;
        int fd[PRE_EXEC_FDS_MAX];
        size_t count = spawn->count;

        /* Copy the descriptors first, because the event loop closes them and resets `count` after
         * report_pid(). */
        memcpy(fd, spawn->fd, sizeof(fd));
        report_pid(spawn, getpid());
        pre_exec_reset_process(false);
        if (pre_exec_remap_fds(fd, count))
                execve(spawn->argv[0], spawn->argv, spawn->environment);
        atomic_store(&spawn->error, errno);
        _exit(EXIT_EXEC_FAILED);
}

/* AddressSanitizer would move `stack` out of the thread's stack, and then warn when a child exits on it. */
[[gnu::no_sanitize_address]] static void *run_spawn_thread(void *argument)
{
        struct async_spawn *spawn = argument;
        alignas(16) char stack[CHILD_STACK_SIZE];

        /* Like vfork(2), but with a separate stack. The call returns when the child has executed the program
         * or exited. */
        if (clone(exec_child, stack + sizeof(stack), CLONE_VM | CLONE_VFORK | SIGCHLD, spawn) == -1)
                report_pid(spawn, -errno);
        child_spawn_unref(spawn);
        return nullptr;
}

static int start_thread(struct async_spawn *spawn)
{
        pthread_attr_t attributes;
        sigset_t all, before;
        pthread_t thread;

        int error = pthread_attr_init(&attributes);
        if (error)
                return -error;
        pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
        pthread_attr_setstacksize(&attributes, THREAD_STACK_SIZE);
        /* Block all signals for the new thread, and thus for the child. The parent's handlers must not run in
         * the child, and signals sent to the child must stay pending. */
        sigfillset(&all);
        pthread_sigmask(SIG_SETMASK, &all, &before);
        atomic_store(&spawn->references, 2);
        error = pthread_create(&thread, &attributes, run_spawn_thread, spawn);
        if (error)
                atomic_store(&spawn->references, 1);
        pthread_sigmask(SIG_SETMASK, &before, nullptr);
        pthread_attr_destroy(&attributes);
        return -error;
}

int child_spawn_begin(char *const *argv, char *const *environment, const int *fd, size_t count,
                      struct async_spawn **ret_spawn)
{
        struct async_spawn *spawn = calloc(1, sizeof(*spawn));
        int error = 0;

        assert(count <= PRE_EXEC_FDS_MAX);
        if (!spawn)
                return -ENOMEM;
        atomic_store(&spawn->references, 1);
        spawn->argv = copy_string_array(argv);
        spawn->environment = copy_string_array(environment);
        spawn->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        if (spawn->event_fd == -1)
                error = -errno;
        for (; spawn->count < count && !error; spawn->count++) {
                spawn->fd[spawn->count] = fcntl(fd[spawn->count], F_DUPFD_CLOEXEC, 0);
                if (spawn->fd[spawn->count] == -1)
                        error = -errno;
        }
        if (!spawn->argv || !spawn->environment)
                error = -ENOMEM;
        if (!error)
                error = start_thread(spawn);
        if (error)
                child_spawn_unref(spawn);
        else
                *ret_spawn = spawn;
        return error;
}

int child_spawn_event_fd(const struct async_spawn *spawn)
{
        return spawn->event_fd;
}

int child_spawn_pid(struct async_spawn *spawn)
{
        close_descriptors(spawn); /* The child has its own copies. */
        return atomic_load(&spawn->pid);
}

int child_spawn_error(const struct async_spawn *spawn)
{
        return atomic_load(&spawn->error);
}
