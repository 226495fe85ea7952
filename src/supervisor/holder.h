/* holder.h - haven-detached, the process that keeps two of the supervisor's descriptors open while the node is detached. */
#pragma once

#define HOLDER_PROGRAM "haven-detached"

enum {
        HOLDER_LEDGER_FD = 3,
        HOLDER_LIFE_FD, /* the write end of the pipe whose end of file makes each haven-guard end its command */
        HOLDER_READY_FD, /* it writes one byte here when it runs */
        HOLDER_FDS_END
};
