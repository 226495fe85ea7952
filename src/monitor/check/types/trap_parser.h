/* Parses a trap of mon(8), which is a datagram in which a program reports the status of a service.
 *
 * A trap consists of lines of the form tag=value. A value may be enclosed in single quotes, and \hh in a
 * value is a byte given by two hexadecimal digits. */
#pragma once

#include "monitor/check/reason.h"

#include <stddef.h>

/* Buffer size for the group, service, user or password in a trap, including the NUL. */
#define TRAP_NAME_SIZE 128

struct trap {
        char group[TRAP_NAME_SIZE], service[TRAP_NAME_SIZE];
        char user[TRAP_NAME_SIZE], password[TRAP_NAME_SIZE]; /* Empty if absent. */
        int status; /* 0 means success, like the exit status of a monitor script of mon(8). */
        /* The first line of the summary. May contain any byte except NUL. */
        char summary[PROBE_MESSAGE_SIZE];
};

/* Parses a mon(8) trap datagram. Returns 0, or -EBADMSG if the group, the service or a valid status is
 * missing, or a name is too long. Unknown tags are ignored. */
int trap_parse(const char *bytes, size_t n, struct trap *ret_trap);
