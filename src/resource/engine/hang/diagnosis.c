/* Assigns processes and sockets to programs, and follows a health check's request to the program that is hung. */
#include "resource/engine/hang/diagnosis.h"

#include "base/array.h"
#include "base/child/worker.h"
#include "base/cleanup.h"
#include "base/path.h"
#include "base/system/proc.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Only what two observations agree on counts, because a healthy program has unread requests for a moment too. */
#define CONFIRMATION_DELAY_US 500000
#define ANCESTORS_MAX         64

struct hang_diagnosis {
        struct worker_thread *worker;
        struct hang_question *question;
        hang_diagnosis_fn *on_done;
        void *user;
        uint64_t hung;
};

struct owned_socket {
        uint32_t inode;
        int program;
};

struct observation {
        uint64_t suspended, running; /* The programs that have such a process. */
        struct owned_socket *socket;
        size_t count, capacity;
        bool is_incomplete; /* Some sockets have an unknown owner. */
};

static bool is_in_control_group(const struct proc_cgroups *cgroups, const char *control_group)
{
        return strlen(control_group) > 1 && (path_is_within(cgroups->unified, control_group) ||
                                             path_is_within(cgroups->legacy, control_group));
}

int program_processes_find(const struct program_processes *program, int count, pid_t pid, pid_t parent)
{
        struct proc_cgroups cgroups;

        for (int depth = 0; parent > 1 && depth < ANCESTORS_MAX; depth++) {
                for (int i = 0; i < count; i++)
                        if (program[i].guard == parent)
                                return i;
                if (!proc_read_state(parent, &parent))
                        break;
        }
        if (proc_read_cgroups(pid, &cgroups) == 0)
                for (int i = 0; i < count; i++)
                        if (is_in_control_group(&cgroups, program[i].control_group))
                                return i;
        return HANG_NOBODY;
}

static void add_sockets(struct observation *o, pid_t pid, int program)
{
        auto_closedir DIR *descriptors = proc_open_files(pid);
        uint32_t inode;

        while (proc_next_socket(descriptors, &inode) >= 0) {
                if (ARRAY_RESERVE(o->socket, o->capacity, o->count + 1))
                        o->socket[o->count++] = (struct owned_socket){inode, program};
                else
                        o->is_incomplete = true;
        }
}

static int compare_sockets(const void *a, const void *b)
{
        const struct owned_socket *x = a, *y = b;

        return (x->inode > y->inode) - (x->inode < y->inode);
}

static int find_socket_owner(const void *user, uint32_t inode)
{
        const struct observation *o = user;
        const struct owned_socket *found = bsearch(&(struct owned_socket){.inode = inode}, o->socket,
                                                   o->count, sizeof(*o->socket), compare_sockets);

        return found ? found->program : HANG_NOBODY;
}

static void observe_processes(const struct hang_question *q, struct observation *o)
{
        auto_closedir DIR *proc = proc_open_all();

        for (pid_t pid, parent; (pid = proc_next_pid(proc));) {
                char state = proc_read_state(pid, &parent);
                int program = state && state != 'Z'
                                      ? program_processes_find(q->program, q->count, pid, parent)
                                      : HANG_NOBODY;
                if (program == HANG_NOBODY)
                        continue;
                *(state == 'T' || state == 't' ? &o->suspended : &o->running) |= UINT64_C(1) << program;
                add_sockets(o, pid, program);
        }
}

/* Returns the bit of the program at which the check's request ends, or 0. */
static uint64_t follow_request(const struct wait_graph *graph, uint64_t suspended)
{
        int at = graph->front;

        /* The limit ends a cycle of programs that wait for each other. */
        for (int hops = 0; at != HANG_NOBODY && hops < HANG_PROGRAMS_MAX; hops++) {
                if (suspended & UINT64_C(1) << at || !graph->program[at].may_wait)
                        return UINT64_C(1) << at;
                at = graph->program[at].backend;
        }
        return 0;
}

static uint64_t find_hung_programs(const struct hang_question *q)
{
        struct observation o = {0};
        struct wait_graph graph;
        uint64_t last = 0;

        observe_processes(q, &o);
        uint64_t suspended = o.suspended & ~o.running;
        if (o.count > 0 && !o.is_incomplete) {
                qsort(o.socket, o.count, sizeof(*o.socket), compare_sockets);
                if (wait_graph_read(&q->target, find_socket_owner, &o, &graph))
                        last = follow_request(&graph, suspended);
        }
        free(o.socket);
        /* A running program can be waiting for a suspended one through a pipe or a lock. */
        return last & o.suspended || !suspended ? last : suspended;
}

static void diagnose(void *user)
{
        struct hang_diagnosis *d = user;

        d->hung = find_hung_programs(d->question);
        if (d->hung) {
                usleep(CONFIRMATION_DELAY_US);
                d->hung &= find_hung_programs(d->question);
        }
}

static void free_diagnosis(void *user)
{
        struct hang_diagnosis *d = user;

        free(d->question);
        free(d);
}

static void on_worker_done(void *user)
{
        const struct hang_diagnosis d = *(struct hang_diagnosis *)user;

        hang_diagnosis_cancel(user);
        d.on_done(d.user, d.hung);
}

struct hang_diagnosis *hang_diagnosis_start(uv_loop_t *loop, struct hang_question *question,
                                            hang_diagnosis_fn *on_done, void *user)
{
        struct hang_diagnosis *d = malloc(sizeof(*d));
        const struct worker_setup setup = {
                .loop = loop, .policy = SCHED_OTHER, .work = diagnose, .on_done = on_worker_done, .user = d};

        if (d)
                *d = (struct hang_diagnosis){.question = question, .on_done = on_done, .user = user};
        if (!d || worker_new(&setup, &d->worker) != 0) {
                free(question);
                free(d);
                return nullptr;
        }
        worker_request_run(d->worker);
        return d;
}

void hang_diagnosis_cancel(struct hang_diagnosis *d)
{
        if (d)
                worker_abandon(d->worker, free_diagnosis);
}
