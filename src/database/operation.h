/* The maintenance operations of `haven database` (pause, restart, rebuild and so on), which haven-data runs
 * on the local server, and the functions that an engine provides for them. */
#pragma once

#include "database/engine.h"
#include "database/operation_protocol.h"
#include "database/role.h"

#define DATA_RESYNC_MESSAGE                                                                                  \
        "this replica is being resynchronized with the primary; wait until that has finished"

/* The replication state of the local server. */
enum data_replay_state {
        DATA_REPLAY_UNKNOWN, /* The server does not respond. */
        DATA_REPLAY_RUNNING, /* The replica receives changes from d->desired.owner and applies them. */
        DATA_REPLAY_LOCAL,   /* A delayed replica applies its own log before it connects to the primary. */
        DATA_REPLAY_PAUSED,  /* The replica applies nothing, although no error has occurred. */
        DATA_REPLAY_PAUSED_DISCONNECTED, /* The replica is paused, and cannot reconnect until it resumes. */
        DATA_REPLAY_STOPPED, /* The replica neither receives nor applies, although no error has occurred. */
        DATA_REPLAY_OTHER,   /* The server is down, is the primary, is connecting, or needs a repair. */
};

/* The functions of an engine that implement the operations. They use the results of the engine's inspect(),
 * which has run earlier in the same loop iteration. A function that fails or refuses sets the status text
 * with data_set_status(). */
struct data_operations {
        enum data_replay_state (*get_replay_state)(struct data_context *d);
        /* Returns the value of d->observed.settled, and updates d->observed.position to go with it. NULL if the
         * engine's replicas cannot replicate from each other. */
        bool (*is_settled)(struct data_context *d);
        /* Pause and resume replay. Each is called repeatedly until get_replay_state() shows its effect.
         * DATA_STEP_FAILED ends the operation. */
        enum data_step_result (*pause)(struct data_context *d);
        void (*resume)(struct data_context *d);
        /* Returns why the replica is known not to reach that Unix time, or NULL. */
        const char *(*check_target)(struct data_context *d, uint32_t time);
        /* Takes one step toward a server that has applied all transactions before d->replay_target and no other, and
         * whose tables can be read. Runs instead of the phases of the replica. */
        enum data_step_result (*replay_to_target)(struct data_context *d);
        /* Returns true if the server would start with its current configuration files. Sets
         * *ret_lowers_limits if the primary's files lower a limit such as max_connections (see
         * `lowers_limits` in operation_protocol.h). */
        bool (*check_restart)(struct data_context *d, bool *ret_lowers_limits);
        /* Returns a number that changes with the content of the server's configuration files. */
        uint32_t (*digest_config)(struct data_context *d);
        /* Makes the engine's resynchronize() replace the data with a new copy. Without `accept_loss`, the
         * old data is deleted only if the primary is known to have all of it. */
        bool (*rebuild_begin)(struct data_context *d, bool accept_loss);
        /* Takes one step of a rebuild; called in each iteration until the new copy is in place. The phases
         * of the replica role run in the same iteration only if this function returns DATA_STEP_DONE. */
        enum data_step_result (*rebuild_prepare)(struct data_context *d);
        bool (*rebuild_is_done)(struct data_context *d);
        /* Cancels a rebuild. Goes back to the old data if it is still intact, and returns true in that
         * case. */
        bool (*rebuild_cancel)(struct data_context *d);
        /* Takes one step of `haven database adopt`, which prepares data restored from a backup so that the
         * primary can start with it. The server is stopped. DATA_STEP_FAILED ends the operation. */
        enum data_step_result (*adopt)(struct data_context *d);
        /* Takes one step toward starting the server read-only on the data that adopt() has prepared. Returns
         * DATA_STEP_DONE when it answers queries; the caller then stops it at once. */
        enum data_step_result (*adopt_try_start)(struct data_context *d);
};

/* Stores a request for a `haven database` operation, to be handled in the next loop iteration. */
void data_operation_enqueue(const struct data_operation_request *call);
/* Returns false, with the reason, if the server would not start again after a stop. Keeps the status text. */
bool data_operation_check_restart(struct data_context *d, char why[static DATA_TEXT_SIZE]);
/* Takes one step of the running `haven database` operation, or else calls `usual_step`. Called in each loop
 * iteration, after the server has been inspected. */
enum data_step_result data_operation_step(struct data_context *d,
                                          enum data_step_result (*usual_step)(struct data_context *d));

/* The following functions handle a replica whose replay is paused (replay_pause.c). */
/* Returns true if replication was paused or stopped deliberately, so that the engine must not restart it in
 * this iteration. */
bool data_pause_blocks_replication(void);
/* Detects the beginning and the end of a pause in the replica's replay. This and the following functions are
 * only for operation.c. */
void data_pause_update(struct data_context *d, enum data_replay_state replay);
void data_pause_after_step(struct data_context *d, enum data_step_result step);
bool data_pause_is_active(void);
/* Records that the current replay pause was requested by an operator. `seconds` is its time limit, or 0 for
 * none. */
void data_pause_record_request(struct data_context *d, uint32_t seconds);
/* Forgets a pause without resuming replay. */
void data_pause_forget(const struct data_context *d);
/* Ends the pause of the replica's replay. Returns false and sets the status text if a requested pause had
 * already ended early. */
bool data_pause_end(struct data_context *d);

static inline bool data_replay_is_applying(enum data_replay_state replay)
{
        return replay == DATA_REPLAY_RUNNING || replay == DATA_REPLAY_LOCAL;
}
