/* The maintenance operations of `haven database` (pause, restart, rebuild and so on), which haven-data runs
 * on the local server, and the functions that an engine provides for them. */
#pragma once

#include "resource/database/operation_protocol.h"
#include "resource/database/engine.h"

#define DATA_RESYNCHRONIZING                                                                                 \
        "this replica is being resynchronized with the primary; wait until that has finished"

/* The replication state of the local server. */
enum data_replay {
        DATA_REPLAY_UNKNOWN, /* The server does not respond. */
        DATA_REPLAY_RUNS,    /* The replica receives changes from d->want.owner and applies them. */
        DATA_REPLAY_LOCAL,   /* A delayed replica applies its own log before it connects to the primary. */
        DATA_REPLAY_PAUSED,  /* The replica applies nothing, although no error has occurred. */
        DATA_REPLAY_CUT_OFF, /* The replica is paused, and cannot reconnect until it resumes. */
        DATA_REPLAY_STOPPED, /* The replica neither receives nor applies, although no error has occurred. */
        DATA_REPLAY_OTHER,   /* The server is down, is the primary, is connecting, or needs a repair. */
};

/* The functions of an engine that implement the operations. All rely on the engine's look() in the same loop
 * iteration. A function that fails or refuses sets the status text with data_text(). */
struct data_operations {
        pid_t (*server)(struct data *d); /* Returns the server's process ID, or 0 if it is not running. */
        enum data_replay (*replay)(struct data *d);
        /* Pause and resume replay. Each is called repeatedly until replay() shows its effect. DATA_FAILED
         * ends the operation. */
        enum data_step (*pause)(struct data *d);
        void (*resume)(struct data *d);
        /* Returns true if the server would start with its current configuration files. Sets
         * *ret_lowers_limits as described for `lowers_limits` in operation_protocol.h. */
        bool (*check)(struct data *d, bool *ret_lowers_limits);
        /* Makes the engine's follow() replace the data with a new copy. Without `accept_loss`, the old data
         * is deleted only if the primary is known to have all of it. */
        bool (*rebuild_begin)(struct data *d, bool accept_loss);
        /* Takes one step of a rebuild; called in each iteration until the new copy is in place. The engine's
         * follow() runs in the same iteration only if this function returns DATA_DONE. */
        enum data_step (*rebuild_prepare)(struct data *d);
        bool (*rebuild_is_done)(struct data *d);
        /* Goes back to the old data if it is still intact, and returns true in that case. */
        bool (*rebuild_cancel)(struct data *d);
        /* Takes one step toward preparing restored data to become the primary's. The server is stopped.
         * DATA_FAILED ends the operation. */
        enum data_step (*adopt)(struct data *d);
};

/* Stores a call from haven-core, which is handled in the next loop iteration. */
void data_operation_call(const struct data_call *call);
/* Takes one step of the running operation, or else calls `usual_step`. Called in each loop iteration, after
 * the look. */
enum data_step data_operation_turn(struct data *d, enum data_step (*usual_step)(struct data *d));

/* Paused replicas (replay_pause.c). */
/* Returns true if replication was paused or stopped deliberately, so that the engine must not restart it in
 * this iteration. */
bool data_pause_holds(void);
/* Detects the beginning and the end of a pause. This and the following functions are only for operation.c. */
void data_pause_look(struct data *d, enum data_replay replay);
void data_pause_after_step(struct data *d, enum data_step step);
bool data_pause_is_active(void);
/* Records that an operator requested the current pause, and its time limit; 0 means unlimited. */
void data_pause_confirm(struct data *d, uint32_t seconds);
/* Ends the pause. Returns false and sets the status text if a requested pause had already ended early. */
bool data_pause_end(struct data *d);

static inline bool data_replay_applies(enum data_replay replay)
{
        return replay == DATA_REPLAY_RUNS || replay == DATA_REPLAY_LOCAL;
}

/* Returns true if another node is the primary and this node is to replicate from it. */
static inline bool data_has_primary(const struct data *d)
{
        return d->want.goal == DATA_FOLLOW && d->want.owner != DATA_NOBODY &&
               d->want.owner != d->settings.self;
}
