/* The interface between the supervisor and haven-detached, the process that keeps two of the supervisor's
 * descriptors open while the node is detached (detach.c). */
#pragma once

#define HOLDER_PROGRAM "haven-detached"

enum {
        HOLDER_SHARED_STATE_FD = 3,
        /* The write end of the pipe to the haven-guard processes. When it is closed, each haven-guard
         * terminates the command that it supervises. */
        HOLDER_LIVENESS_FD,
        HOLDER_READY_FD, /* haven-detached writes one byte here once it is running */
        HOLDER_FDS_END
};
