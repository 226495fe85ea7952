/* serve.h - listens, and answers until havend is gone. */
#pragma once

#include "web/answer.h"

#define SERVE_DAEMONS_MAX 16 /* of each address one in the clear, and one over TLS */

struct server {
        struct web web;
        const char *run_dir;
        int wires;   /* conversations with havend, */
        int secrets; /* and with who reads certificate, key and users; -1: none is wanted */
        bool met;    /* the users were read, or could not be */
        const char *secret_path[3];
        size_t count;
        struct MHD_Daemon *daemon[SERVE_DAEMONS_MAX];
};

/* Listens at every address of its own, those that the machine does not have yet as well. False: at none. */
bool serve_open(struct server *s);
/* Returns when the process must end; see lifecycle.h. */
void serve(struct server *s);
