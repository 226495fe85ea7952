/* Reads and validates the configuration files in a worker thread, for a reload (reload.c). The largest
 * configuration takes seconds to process, and a disk can take even longer. Neither may delay a heartbeat.
 *
 * The worker thread shares no data with the rest of haven-core. */
#pragma once

#include "config/config.h"
#include "resource/director/plan.h"
#include "net/heartbeat/key.h"

#include <uv.h>

/* The plan (the virtual services and real servers) of one director. The worker thread builds it, so that the
 * event loop does not have to. */
struct fresh_plan {
        int group;    /* index into config->group */
        int resource; /* index into the group's resources */
        struct plan_made *made;
};

/* A mirror whose directory does not exist on this machine. */
struct fresh_gap {
        int group;    /* index into config->group */
        int resource; /* index into the group's resources */
};

/* The result of reading the configuration. */
struct fresh {
        struct config *config; /* NULL after an error, which `said` describes */
        struct keyring keys;
        size_t plan_count;
        struct fresh_plan *plan;
        size_t gap_count;
        struct fresh_gap *gap;
        char *said; /* messages for the operator, one per line, or "" */
};

struct fresh_reader;

/* Creates a reader. Returns 0 or a negative errno.
 *
 * `on_read` is called in the event loop. Its argument `fresh` is valid only during the call. The callback can
 * take ownership of the configuration by setting fresh->config to NULL. */
int fresh_reader_new(uv_loop_t *loop, void (*on_read)(void *user, struct fresh *fresh), void *user,
                     struct fresh_reader **ret_reader);
/* Frees the reader, which may be NULL. The callback is not called afterwards. If a read is in progress, the
 * reader is deliberately leaked, because waiting for the read might block forever. */
void fresh_reader_free(struct fresh_reader *r);
/* Starts to read the file. Must not be called while a read is in progress. */
void fresh_read(struct fresh_reader *r, const char *path);
