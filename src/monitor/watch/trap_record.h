/* The last trap that a check of a monitored service has received. A trap is a check result that an outside
 * program sends to haven. haven-core stores it in the replicated alert state, so that the next node that runs
 * the watch, or a restarted haven-checker, need not wait for another trap. These functions have no side
 * effects. */
#pragma once

#include "monitor/watch/watch.h"

#define TRAP_RECORD_NAME_SIZE    (WATCH_TARGET_NAME_SIZE + NAME_SIZE)
#define TRAP_RECORD_MESSAGE_SIZE 256

struct trap_record {
        char name[TRAP_RECORD_NAME_SIZE]; /* "WATCH:SERVICE@HOST/CHECK" */
        int64_t wall_us;                  /* When the trap arrived, in microseconds since 1970. */
        int status;                       /* 0 means success. */
        char message[TRAP_RECORD_MESSAGE_SIZE];
};

#define TRAP_RECORD_SIZE_MAX 480
size_t trap_record_encode(const struct trap_record *trap, uint8_t bytes[static TRAP_RECORD_SIZE_MAX]);
/* Returns 0, or -EBADMSG if the record is invalid. */
int trap_record_decode(const uint8_t *bytes, size_t n, struct trap_record *ret_trap);

/* Formats the name of a check as "WATCH:SERVICE@HOST/CHECK". Returns `text`. */
const char *trap_record_format_name(const struct watches *w, const struct watch_target *t, int check,
                                    char text[static TRAP_RECORD_NAME_SIZE]);
/* Returns true if the configuration still has a trap check with this name. */
bool trap_record_check_is_configured(const struct config *config, const char *name);
