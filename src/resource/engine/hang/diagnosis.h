/* Finds the programs that keep a health check waiting, from their processes and sockets. The work is done in a
 * thread, because reading /proc can block. haven-checks(7) has the rules. */
#pragma once

#include "base/container/running.h"
#include "resource/engine/hang/sockets.h"

#include <sys/types.h>
#include <uv.h>

#define CONTROL_GROUP_SIZE 512

/* The processes of a program are the descendants of `guard`, or else the members of `control_group`. */
struct program_processes {
        pid_t guard;
        char control_group[CONTROL_GROUP_SIZE]; /* As in /proc/PID/cgroup. */
        /* These are set only for a container, whose sockets can be in a network namespace of its own. */
        char container[64];
        uint16_t published_udp_port[CONTAINER_UDP_PORTS_MAX]; /* The node's ports that lead to it, or 0. */
};

/* Returns the index of the program to which a process belongs, or HANG_NOBODY. The function can block. */
int program_processes_find(const struct program_processes *program, int count, pid_t pid, pid_t parent);

struct hang_question {
        struct hang_target target;
        int count;
        struct program_processes program[HANG_PROGRAMS_MAX];
};

struct hang_diagnosis;

/* `hung` has a bit for each program that is hung. The diagnosis has been freed. */
typedef void hang_diagnosis_fn(void *user, uint64_t hung);

/* Takes ownership of `question`, which is on the heap. Returns NULL if no thread can be started. */
struct hang_diagnosis *hang_diagnosis_start(uv_loop_t *loop, struct hang_question *question,
                                            hang_diagnosis_fn *on_done, void *user);
/* `d` may be NULL. */
void hang_diagnosis_cancel(struct hang_diagnosis *d);
