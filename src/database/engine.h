/* The interface between haven-data and its database engines (PostgreSQL, MariaDB, MySQL and DRBD).
 *
 * haven-data is a single-threaded loop that manages one server. In each iteration, the engine inspects the
 * server and then takes one step toward the desired state (protocol.h). An inspection or a step may block
 * on the server or the disk for at most DATA_TIMEOUT_MS; nothing else depends on this process. Longer work
 * runs as a "job", which is a child process that runs while the loop continues.
 *
 * Each assignment of the group to a node has a number, the epoch. A node "enters" an epoch by recording it in
 * the state file just before the server is promoted. The epoch ends when the server stops being the primary,
 * and can then never be entered again.
 *
 * haven-data implements the parts of the replication rules (K1 to K11 in docs/internals/rules.md) that all
 * engines share. It records which epochs have ended, checks to which group the data belongs, and checks that
 * the data matches this node's state file (persistent_state.h). */
#pragma once

#include "database/file_errors.h"
#include "database/persistent_state.h"
#include "database/protocol.h"

#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#define DATA_TIMEOUT_MS 1000

struct data_context;
struct data_operation_request;
struct data_operations;
struct data_role_phases;

enum data_step_result {
        DATA_STEP_DONE, /* The desired state is reached. The next iteration runs after `inspect_interval_ms`. */
        /* Work is in progress. The next iteration runs soon, or at once when a job or the server exits. */
        DATA_STEP_PENDING,
        /* The step failed, and the status text gives the reason. The step is retried after a delay that grows
         * to 10 s, or to 2 s if the goal is DATA_GOAL_PRIMARY. */
        DATA_STEP_FAILED,
        DATA_STEP_NEXT /* Only from a phase of a role (role.h): the phase is complete, and the next one runs. */
};

struct data_engine {
        /* Maximum size of the synchronous set, which is the primary plus its synchronous replicas: 2 if the
         * primary can wait for only one replica; 0 if unlimited. */
        uint8_t sync_set_max;
        /* The subdirectory of the data directory that holds the transaction log and may be on a separate
         * disk. NULL if there is none. */
        const char *log_directory;
        /* The interval between inspections of the server while there is nothing to do; 0 means 250 ms. */
        uint16_t inspect_interval_ms;
        /* Initializes the engine. Called once, as the server's user, after the settings and the state file
         * have been read. A nonzero result terminates haven-data; the engine gives the reason with
         * data_set_status(). */
        int (*init)(struct data_context *d);
        /* Inspects the server and fills in d->observed, of which only the status text is kept from the
         * previous iteration. Sets `role`, `position`, `waits`, `complete`, `answers`, `reported_replicas`,
         * `replica`, `data` and, if known, `lag`. An engine that has probe() also fills in d->inspection.
         *
         * `data` is DATA_REPLICA_EMPTY if there is no data, and DATA_REPLICA_UNVERIFIED if there is any; the
         * caller then checks the data's marker file (persistent_state.h). It is DATA_REPLICA_STALE if the
         * engine can tell that the data is older than d->persistent records, and DATA_REPLICA_UNKNOWN while
         * the engine cannot tell yet.
         *
         * `role` must be DATA_ROLE_PRIMARY for every server that accepts writes, regardless of who promoted
         * it. A running server that does not respond in time keeps its previous role (d->previous.role).
         * DATA_ROLE_FAILED is reserved for failed steps. */
        void (*inspect)(struct data_context *d);
        const struct data_role_phases
                *phases; /* The steps toward the roles of primary and replica (role.h). */
        /* Takes one step toward a clean shutdown. With DATA_SUSPENDING, the server should not become read-only first. */
        enum data_step_result (*step_to_shutdown)(struct data_context *d);
        /* Returns true if the stopped server was shut down cleanly as the primary, and still has that data. With
         * DATA_SUSPENDED, start_as_primary() must then start it writable, and waiting for its replicas. May be NULL. */
        bool (*can_resume)(struct data_context *d);
        /* With can_resume(): an entry of the data directory that each clean shutdown modifies. */
        const char *shutdown_file;
        /* Functions for the operations of `haven database` (operation.h); NULL if the engine supports
         * none. */
        const struct data_operations *operations;
        /* Instead of `operations`, for those of `haven volume`, which run beside the usual steps. The first function
         * returns false to refuse the request. The second is called after each step, and returns DATA_STEP_PENDING until
         * the operation has ended. The status text gives the reason for a refusal or a failure. */
        bool (*begin_operation)(struct data_context *d, const struct data_operation_request *call);
        enum data_step_result (*follow_operation)(struct data_context *d,
                                                  const struct data_operation_request *call);
        /* Implements `haven check`, which calls none of the functions above. Prints one line on standard
         * output for each setting that haven would override and for each incompatibility. Runs as the
         * server's user, without a state file or secret, and must change nothing. May be NULL. */
        void (*check_config)(struct data_context *d);
        /* Called after check_config(). Writes the configuration of a temporary server in `directory` (trial.h), or
         * returns false if there is nothing to try. May be NULL. */
        bool (*write_trial_config)(struct data_context *d, FILE *to, const char *directory);
        /* Connects to the server, runs a query, and waits for the response without a time limit. Copies an
         * error to `error`, unless it only means that the server is busy, or is being started or stopped by
         * haven. Returns false if the server's listen queue is full, in which case the probe must be repeated.
         * Runs in a child process that has none of the engine's descriptors. May be NULL. */
        bool (*probe)(struct data_context *d, char error[static DATA_WARNING_SIZE]);
        /* Ends the client sessions that keep this replica from applying changes or from being promoted, and
         * returns their number. Must be cheap if there are none. May be NULL. */
        unsigned (*kill_blocking_sessions)(struct data_context *d);
        /* Ends the client sessions of a primary that is about to stop, and returns their number. May be NULL. */
        unsigned (*end_client_sessions)(struct data_context *d);
};

/* The results of the engine's inspect() that are not reported to haven-core. Zeroed before each
 * inspection. */
struct data_inspection {
        pid_t pid;         /* Main process of the server; 0 if it is not running. */
        bool unresponsive; /* The server is running, but did not respond completely during the inspection. */
        bool refuses;      /* The server counts as unresponsive because it answered with an error. */
        bool restarting;   /* The engine is restarting the server as part of a promotion. */
        /* Replication positions of a replica, in any increasing unit. They are equal when nothing is left to
         * apply. */
        uint64_t received, applied;
};

/* A child process that runs while the main loop continues. */
struct data_job {
        pid_t pid;     /* 0 if no job is running. */
        int output_fd; /* Pipe from the job's standard output and error; -1 if closed. */
        /* The job's name, as passed to data_job_start(). Remains set after the job exits, until
         * data_job_clear() resets it to NULL. */
        const char *name;
        int status;             /* Status from waitpid(2), valid after the job has exited. */
        char output_tail[2048]; /* The end of the job's output, with NUL bytes replaced by spaces. */
        /* Time (data_now_ms()) at which the job gets SIGKILL; 0 unless it is being terminated. */
        uint64_t kill_deadline;
};

/* What the server's systemd unit is waiting for (database/unit/protocol.h). */
enum data_unit_request { DATA_UNIT_IDLE, DATA_UNIT_ASK, DATA_UNIT_RUN, DATA_UNIT_READY, DATA_UNIT_STOP };

/* Who has stopped the unit. haven does not start the server meanwhile. */
enum data_hold { DATA_HOLD_NONE, DATA_HOLD_ADMINISTRATOR, DATA_HOLD_PACKAGE };

/* The progress of a primary that stops and returns within its epoch (package/suspension.h). */
enum data_suspension { DATA_NOT_SUSPENDED, DATA_SUSPENDING, DATA_SUSPENDED };

/* The server process, if this haven-data process started it. The server keeps running when haven-data
 * exits. */
struct data_server_process {
        pid_t pid;       /* 0 if the server has exited or was not started by this process. */
        int pidfd;       /* Valid while `pid` is set. */
        bool exited;     /* The server has exited. */
        off_t log_start; /* The offset in `log` at which the output of the last start begins. */
        /* The engine's init() sets the following fields. */
        const char *log; /* The file that receives the server's standard output and error. */
        bool lacks_unit; /* The package's unit runs a server for other data. */
};

struct data_context {
        const struct data_engine *engine;
        struct data_settings settings;
        /* Desired state; DATA_GOAL_DOWN without an epoch until haven-core has sent one. */
        struct data_desired_state desired;
        bool has_desired; /* haven-core has sent a desired state. */
        /* Observed state, and its value at the end of the previous iteration. */
        struct data_observed_state observed, previous;
        /* The last inspection found no data. This differs from observed.data in one case: if the state file
         * shows that this node once had data, observed.data can be DATA_REPLICA_STALE instead of
         * DATA_REPLICA_EMPTY. That keeps the cluster from starting with an empty database. */
        bool empty;
        struct data_inspection inspection;
        /* How long inspection.unresponsive and observed.stalled have been true for this server process. */
        uint64_t unresponsive_ms, stalled_ms;
        struct data_persistent_state persistent;
        struct data_job job;
        /* A second background child process, which can run at the same time as `job`. */
        struct data_job side_job;
        struct data_server_process server;
        enum data_unit_request unit_request;
        uint32_t replay_target; /* The Unix time before which replay stops (replay_target.h), or 0. */
        enum data_hold hold;
        enum data_suspension suspension;
        /* The last copy of a primary's data that this process has begun (replace_data.h). */
        struct {
                uint8_t source;
                struct epoch choice;        /* desired.choice at that time. */
                char error[DATA_TEXT_SIZE]; /* Why the last attempt failed, or "". */
        } replacement;
        /* A promotion is in progress: data_begin_primary_epoch() was called, but no inspection has seen the
         * server as primary yet. */
        bool promoting;
        bool is_trial; /* The server is temporary, and ends with this process (trial.h). */
        int ipc_fd;    /* Socket to haven-core. */
        /* Descriptor that wakes the loop while it is readable, or -1. This is the pidfd of a server that
         * another process started, or a listening socket of the engine. */
        int wakeup_fd;
        void *engine_state; /* Private state of the engine. */
};

/* Writes d->persistent to the state file, and logs a failure. Returns 0 or a negative errno. */
[[nodiscard]] int data_save_persistent_state(struct data_context *d);
/* Records on disk that this node becomes the primary in d->desired.epoch, so that the epoch cannot be used
 * for a second promotion (replication rule K5). If haven-core permits it (desired.mark and
 * desired.committed), also writes the marker file by which restored or replaced data is detected (replication
 * rule K7, persistent_state.h). Must be called before the server accepts writes. Returns 0, or a negative
 * errno, in which case the promotion must not proceed. */
[[nodiscard]] int data_begin_primary_epoch(struct data_context *d);
/* Records that the promotion failed or that the server is no longer the primary. The server cannot be
 * promoted again until the cluster assigns the group to this node with a new epoch. */
void data_end_primary_epoch(struct data_context *d);

/* Records that the local data must not be trusted to be up to date (replication rule K7). Must be called
 * before the data is replaced, as by a rewind or a clone. The data is then reported as DATA_REPLICA_STALE
 * until the cluster adds this node to the synchronous set again. Returns 0, or a negative errno, in which
 * case the caller must not modify the data. */
[[nodiscard]] int data_invalidate_replica(struct data_context *d);
/* Undoes data_invalidate_replica(), so that the data counts as up to date again. Call this only if all of the
 * following hold: the data was DATA_REPLICA_VERIFIED before, it is complete again, and any writes that it has
 * lost existed on no other node. Returns 0 or a negative errno. */
[[nodiscard]] int data_revalidate_replica(struct data_context *d);
/* If haven-core does not permit marking the data now, records that a later permission refers to a later entry
 * into the synchronous set (`seen_out`). An engine must call this for empty data that its server can fill,
 * and make synchronous, between two inspections. */
void data_note_marking_withheld(struct data_context *d);

/* Starts a background child process (a job), whose output is collected in d->job.output_tail. `argv[0]` must
 * be an absolute path. `environment` lists additional "NAME=VALUE" entries and may be NULL. Returns 0 or a
 * negative errno; -EBUSY means that a job is already running. */
[[nodiscard]] int data_job_start(struct data_context *d, const char *name, char *const argv[],
                                 char *const environment[]);
/* Like data_job_start(), but returns DATA_STEP_PENDING, or DATA_STEP_FAILED with the status text set. */
enum data_step_result data_job_start_step(struct data_context *d, const char *name, char *const argv[],
                                          char *const environment[]);
static inline bool data_job_is_running(const struct data_context *d)
{
        return d->job.pid != 0;
}
/* Returns true if the job called `name` has exited and has not been cleared. */
bool data_job_has_exited(const struct data_context *d, const char *name);
/* Sends SIGTERM to the job's process group, and SIGKILL after 5 s. Does not wait for the job to exit. */
void data_job_terminate(struct data_context *d);
/* Forgets the result of a job that has exited. */
void data_job_clear(struct data_context *d);
/* These functions start and terminate the second background child process, d->side_job. data_side_job_start()
 * returns 0 or a negative errno. data_side_job_terminate() does not wait for the job to exit. */
[[nodiscard]] int data_side_job_start(struct data_context *d, const char *name, char *const argv[],
                                      char *const environment[]);
void data_side_job_terminate(struct data_context *d);

/* Starts the server's systemd unit (package/unit.h). Returns DATA_STEP_NEXT if there is none, or if it is ready. The
 * engine must then prepare and start the server in the same step. */
enum data_step_result data_server_await_unit(struct data_context *d);
/* Starts the server in its unit or in a new session. Returns 0 or a negative errno. */
[[nodiscard]] int data_server_start(struct data_context *d, char *const argv[], char *const environment[]);

/* Returns the directory of haven-data and of the programs and libraries that it uses, or "" without /proc. */
const char *data_program_directory(void);

/* Sets the status text that operators see, which stays until it is replaced. The text is sanitized, so it may
 * include untrusted input. */
void data_set_status(struct data_context *d, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Like data_set_status(), and returns false. */
bool data_fail(struct data_context *d, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Like data_set_status(), and returns DATA_STEP_FAILED. */
enum data_step_result data_fail_step(struct data_context *d, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
/* Like data_fail_step(), for the negative errno with which the state file could not be written. */
enum data_step_result data_fail_state_write(struct data_context *d, int error);
/* Sets the message of the warning `kind`, or clears it if `text` is "". Warnings are reset in each main loop
 * iteration, so the engine must repeat one for as long as it applies. The text is sanitized. */
void data_set_warning(struct data_context *d, enum data_warning kind, const char *text);
/* Logs a one-time event and sends it to haven-core for the event log. */
void data_log_event(struct data_context *d, const char *format, ...) __attribute__((format(printf, 2, 3)));
static inline bool data_server_is_running(const struct data_context *d)
{
        return d->inspection.pid != 0 || d->server.pid != 0;
}
/* Returns true while systemd is stopping the server, and after a stop that no start has followed. */
static inline bool data_is_stopped_by_unit(const struct data_context *d)
{
        return d->unit_request == DATA_UNIT_STOP || d->hold != DATA_HOLD_NONE;
}
static inline bool data_is_asynchronous_replica(const struct data_context *d)
{
        return d->desired.asynchronous >> d->settings.self & 1;
}
/* Returns the file of certificates against which replication connections are verified, or "". */
static inline const char *data_trusted_ca(const struct data_context *d)
{
        return d->settings.tls == DATA_TLS_VERIFY ? d->settings.ca : "";
}
/* Returns CLOCK_BOOTTIME in milliseconds. */
uint64_t data_now_ms(void);

/* The symbol that each engine exports. An engine is a module, haven-data-NAME.so, in the directory of the
 * executable, so that its client library is loaded only when it is needed. */
extern const struct data_engine data_engine;
