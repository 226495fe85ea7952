/* Finds UDP servers that answer from another address than the one that was asked. A socket that is bound to all
 * addresses does that, unless the server asks the kernel for the destination of each request. Many such sockets never
 * reply, so the headers of a few of their packets are sampled. Only haven-replies interprets them. */
#pragma once

#include "resource/engine/exec/program.h"
#include "resource/engine/hang/survey.h"

#define REPLY_PORTS_MAX 32

/* A zeroed struct is valid. */
struct reply_sampler {
        int fd; /* A packet socket, if there are ports. */
        uint16_t port[REPLY_PORTS_MAX];
        size_t port_count;

        /* Set by the caller. */
        char helper[PROGRAM_PATH_SIZE];
        struct ip *virtual_ip;
        size_t virtual_ip_count;
};

/* Sets `wrong_reply` of the survey's sockets from the packets since the last call. The function can block. */
void reply_sampler_run(struct reply_sampler *r, struct survey *s);
void reply_sampler_close(struct reply_sampler *r);
