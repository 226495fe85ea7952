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

#define STACK       ((size_t)256 * 1024) /* The thread's stack; only touched pages use memory. */
#define CHILD_STACK ((size_t)32 * 1024)  /* The child's stack, which is part of STACK. */

struct birth {
        /* The reference count. The event loop holds one reference, and the spawning thread holds another
         * until the child has called execve(). */
        atomic_int users;
        atomic_int pid; /* The child's PID, or a negative errno. */
        atomic_int error;
        int event;
        int fd[ORDINARY_DESCRIPTORS];
        size_t count;
        char **argv, **environment;
};

/* Copies a NULL-terminated array of strings into a single allocation. Returns NULL if memory runs out. */
static char **copy_texts(char *const *text)
{
        size_t count = 0, size = 0;

        for (; text[count]; count++)
                size += strlen(text[count]) + 1;
        char **copy = malloc((count + 1) * sizeof(*copy) + size);
        if (!copy)
                return NULL;
        char *to = (char *)(copy + count + 1);
        for (size_t i = 0; i < count; i++) {
                copy[i] = to;
                to = stpcpy(to, text[i]) + 1;
        }
        copy[count] = NULL;
        return copy;
}

static void close_descriptors(struct birth *b)
{
        for (size_t i = 0; i < b->count; i++)
                if (b->fd[i] != -1)
                        close(b->fd[i]);
        b->count = 0;
}

void birth_forget(struct birth *b)
{
        if (atomic_fetch_sub(&b->users, 1) > 1)
                return;
        close_descriptors(b);
        if (b->event != -1)
                close(b->event);
        free(b->argv);
        free(b->environment);
        free(b);
}

static void tell(struct birth *b, int pid)
{
        atomic_store(&b->pid, pid);
        eventfd_write(b->event, 1);
}

/* Runs in the new process, which shares the parent's memory until execve(). */
static int become(void *argument)
{
        struct birth *b = argument;
        int fd[ORDINARY_DESCRIPTORS];
        size_t count = b->count;

        /* Copy the descriptors first, because the event loop closes them and resets `count` after tell(). */
        memcpy(fd, b->fd, sizeof(fd));
        tell(b, getpid());
        ordinary_become(false);
        if (ordinary_descriptors(fd, count))
                execve(b->argv[0], b->argv, b->environment);
        atomic_store(&b->error, errno);
        _exit(ORDINARY_NOT_RUN);
}

static void *bear(void *argument)
{
        struct birth *b = argument;
        _Alignas(16) char stack[CHILD_STACK];

        /* Like vfork(2), but with a separate stack. The call returns when the child has executed the program
         * or exited. */
        if (clone(become, stack + sizeof(stack), CLONE_VM | CLONE_VFORK | SIGCHLD, b) == -1)
                tell(b, -errno);
        birth_forget(b);
        return NULL;
}

static int start_thread(struct birth *b)
{
        pthread_attr_t attributes;
        sigset_t all, before;
        pthread_t thread;

        int error = pthread_attr_init(&attributes);
        if (error)
                return -error;
        pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
        pthread_attr_setstacksize(&attributes, STACK);
        /* Block all signals for the new thread, and thus for the child. The parent's handlers must not run in
         * the child, and signals sent to the child must stay pending. */
        sigfillset(&all);
        pthread_sigmask(SIG_SETMASK, &all, &before);
        atomic_store(&b->users, 2);
        error = pthread_create(&thread, &attributes, bear, b);
        if (error)
                atomic_store(&b->users, 1);
        pthread_sigmask(SIG_SETMASK, &before, NULL);
        pthread_attr_destroy(&attributes);
        return -error;
}

int birth_begin(char *const *argv, char *const *environment, const int *fd, size_t count,
                struct birth **ret_birth)
{
        struct birth *b = calloc(1, sizeof(*b));
        int error = 0;

        assert(count <= ORDINARY_DESCRIPTORS);
        if (!b)
                return -ENOMEM;
        atomic_store(&b->users, 1);
        b->argv = copy_texts(argv);
        b->environment = copy_texts(environment);
        b->event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        if (b->event == -1)
                error = -errno;
        for (; b->count < count && !error; b->count++) {
                b->fd[b->count] = fcntl(fd[b->count], F_DUPFD_CLOEXEC, 0);
                if (b->fd[b->count] == -1)
                        error = -errno;
        }
        if (!b->argv || !b->environment)
                error = -ENOMEM;
        if (!error)
                error = start_thread(b);
        if (error)
                birth_forget(b);
        else
                *ret_birth = b;
        return error;
}

int birth_event(const struct birth *b)
{
        return b->event;
}

int birth_pid(struct birth *b)
{
        close_descriptors(b); /* The child has its own copies. */
        return atomic_load(&b->pid);
}

int birth_error(const struct birth *b)
{
        return atomic_load(&b->error);
}
