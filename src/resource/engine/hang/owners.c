/* Reads from /proc which program has a socket, and what the program's threads are doing (survey.h). */
#include "resource/engine/hang/survey.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "resource/engine/hang/diagnosis.h"

#include <linux/futex.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int compare_with_inode(const void *key, const void *element)
{
        uint32_t wanted = *(const uint32_t *)key, inode = ((const struct listening_socket *)element)->inode;

        return (wanted > inode) - (wanted < inode);
}

struct listening_socket *survey_find_socket(const struct survey *s, uint32_t inode)
{
        return s->socket_count
                       ? bsearch(&inode, s->socket, s->socket_count, sizeof(*s->socket), compare_with_inode)
                       : nullptr;
}

static void claim_sockets(struct survey *s, int program, pid_t pid, char state)
{
        auto_closedir DIR *descriptors = proc_open_files(pid);
        uint32_t inode;

        for (int fd; (fd = proc_next_socket(descriptors, &inode)) >= 0;) {
                struct listening_socket *l = survey_find_socket(s, inode);
                if (!l)
                        continue;
                l->owner = program;
                l->pid = pid;
                l->fd = fd;
                l->has_running_holder |= state != 'T';
        }
}

static void examine_thread(struct program_activity *a, pid_t thread)
{
        unsigned long long operation = 0, timeout = 0;
        char text[256];
        long call = -1;
        char state = proc_read_state(thread, nullptr);

        if (state != 'S' ||
            file_read_head(PATH_FORMAT("/proc/%d/syscall", thread), text, sizeof(text)) <= 0 ||
            sscanf(text, "%ld %*x %llx %*x %llx", &call, &operation, &timeout) != 3)
                call = -1;
        a->waits_for_disk |= state == 'D';
        /* Only a thread of the same process can end the wait for a private futex. */
        if (state == 'T' || (call == SYS_futex && operation & FUTEX_PRIVATE_FLAG && timeout == 0))
                a->has_blocked = true;
        else if (call != SYS_wait4 && call != SYS_waitid && call != SYS_rt_sigsuspend)
                a->can_continue = true;
}

static void examine_activity(struct program_activity *a, pid_t pid)
{
        auto_closedir DIR *threads = proc_open_threads(pid);

        a->cpu_ticks += proc_read_cpu_time(pid);
        for (pid_t thread; (thread = proc_next_pid(threads));)
                examine_thread(a, thread);
}

void survey_examine_processes(struct survey *s)
{
        auto_closedir DIR *proc = proc_open_all();

        for (size_t i = 0; i < s->socket_count; i++) {
                s->socket[i].is_resolved = proc != nullptr;
                s->socket[i].owner = HANG_NOBODY;
                s->socket[i].has_running_holder = false;
        }
        for (int i = 0; i < s->program_count; i++)
                s->activity[i].member = 0;
        for (pid_t pid, parent; (pid = proc_next_pid(proc));) {
                char state = proc_read_state(pid, &parent);
                int program = state && state != 'Z'
                                      ? program_processes_find(s->program, s->program_count, pid, parent)
                                      : HANG_NOBODY;
                if (program == HANG_NOBODY)
                        continue;
                claim_sockets(s, program, pid, state);
                if (!s->activity[program].member)
                        s->activity[program].member = pid;
                if (s->activity[program].is_wanted)
                        examine_activity(&s->activity[program], pid);
        }
}

int survey_borrow_socket(const struct listening_socket *l)
{
        auto_close int process = (int)syscall(SYS_pidfd_open, l->pid, 0);
        auto_close int fd = process == -1 ? -1 : (int)syscall(SYS_pidfd_getfd, process, l->fd, 0);
        struct stat st;

        return fd != -1 && fstat(fd, &st) == 0 && S_ISSOCK(st.st_mode) && st.st_ino == l->inode ? take_fd(&fd)
                                                                                                : -1;
}

int survey_find_responder(const struct survey *s, const struct listening_socket *l)
{
        if (l->owner != HANG_NOBODY || l->protocol != IPPROTO_UDP || l->network != HANG_NOBODY)
                return l->owner;
        for (int i = 0; i < s->program_count; i++)
                for (size_t k = 0; k < CONTAINER_UDP_PORTS_MAX; k++)
                        if (s->program[i].published_udp_port[k] == l->port)
                                return i;
        return HANG_NOBODY;
}
