/* haven-core's D-Bus connection to the systemd manager, for the resource type `service`.
 *
 * libsystemd is loaded only when the first service needs it. One connection serves all services of an engine.
 * If the connection breaks, it is reestablished, and every unit gets `on_reconnected` so that it can repeat
 * its request. The same happens when systemd itself has left the bus and returned.
 *
 * A unit can have several names, but systemd's signals use only the primary name. This module therefore never
 * compares signals with the configured name. It takes the primary name and the object path from systemd's
 * reply to a state query.
 *
 * The interface is described in org.freedesktop.systemd1(5). */
#pragma once

#include <stdint.h>
#include <uv.h>

struct systemd_bus;
struct systemd_unit;
struct unit_command;

enum systemd_command {
        SYSTEMD_START,
        SYSTEMD_STOP,
        SYSTEMD_KILL,   /* Send SIGKILL to all processes of the unit. */
        SYSTEMD_FREEZE, /* systemd replies when all processes of the unit are frozen. */
        SYSTEMD_THAW,
};

/* A snapshot of the state of a unit. */
struct systemd_unit_state {
        const char *active; /* ActiveState: active, inactive, activating, ... */
        const char *sub;    /* SubState: running, auto-restart, ... */
        const char *job;    /* The type of the queued job (start, stop, restart, ...), or "". */
        bool frozen;        /* FreezerState says that the unit is frozen or being frozen. */
        bool timed_out;    /* The Result of a service says that systemd has ended a start or stop by force. */
        bool between_runs; /* The service has exited successfully, and is waiting for its RestartSec=. */
        bool has_triggers; /* A socket, path or timer unit can start this unit. */
        /* The unit is a trigger that systemd_unit_stop_triggers() has stopped, and that has not started again yet. */
        bool awaits_service;
        /* ActiveEnterTimestampMonotonic, which changes whenever the unit is restarted. */
        uint64_t active_since;
        char control_group[512]; /* As in /proc/PID/cgroup; "" unless the unit is a service with a cgroup. */
};

enum systemd_error {
        SYSTEMD_ERROR_UNREACHABLE, /* It is unknown whether systemd received the request; repeat it. */
        SYSTEMD_ERROR_PERMANENT, /* A retry cannot help, for example because the unit is missing or masked. */
        SYSTEMD_ERROR_REFUSED,   /* Any other refusal by systemd. */
};

struct systemd_unit_callbacks {
        void (*on_state)(void *user, const struct systemd_unit_state *state);
        /* systemd has accepted the command. `job` is the object path of the queued job, or "" for
         * a command that needs no job. */
        void (*on_command_accepted)(void *user, enum systemd_command order, const char *job);
        void (*on_triggers_stopping)(void *user);
        /* A property of the unit has changed. Call systemd_unit_query_state() to get the new state. */
        void (*on_changed)(void *user);
        /* The service has ended, and systemd will restart it (Restart=). That state can be too short for a query. */
        void (*on_auto_restart)(void *user, bool has_succeeded);
        /* A job has finished. `result` is "done", "failed", "canceled", "timeout", "dependency", "skipped" or
         * similar. `own` is true if the job was for this unit, regardless of who requested it. */
        void (*on_job_finished)(void *user, const char *job, bool own, const char *result);
        /* The connection to systemd is back after an interruption. Earlier requests might never be answered,
         * and signals might have been missed. */
        void (*on_reconnected)(void *user);
        /* The reply to systemd_unit_query_load_state(): the unit's LoadState, and its command, which is empty
         * unless the unit is loaded. */
        void (*on_load_state)(void *user, const char *load_state, const struct unit_command *command);
        void (*on_load_failed)(void *user, const char *error);
        /* A query or command has failed. `text` is the error message, usually from systemd. */
        void (*on_query_failed)(void *user, enum systemd_error error, const char *text);
        void (*on_command_failed)(void *user, enum systemd_command order, enum systemd_error error,
                                  const char *text);
};

/* Creates the connection object, or returns NULL if memory runs out. The connection to systemd is not opened
 * until the first request for a unit. */
struct systemd_bus *systemd_bus_new(uv_loop_t *loop);
/* Closes the connection and frees `b`. All units of the bus must have been freed before this call. */
void systemd_bus_free(struct systemd_bus *b);

/* Creates the object through which a systemd unit is queried and controlled on this connection. `events` must
 * remain valid until the unit is freed. Returns NULL if memory runs out. */
struct systemd_unit *systemd_unit_new(struct systemd_bus *b, const char *unit,
                                      const struct systemd_unit_callbacks *events, void *user);
void systemd_unit_free(struct systemd_unit *u);

/* systemd_unit_query_state() asks systemd for the state of the unit, and systemd_unit_send_command() sends a
 * command for the unit. The result arrives later through a callback, never before the function has returned.
 * If the reply to an earlier command is still outstanding, systemd_unit_send_command() discards that reply.
 * If a query is already in progress, systemd_unit_query_state() schedules another one after it.
 *
 * Both return 0, or a negative errno if there is currently no connection. systemd_bus_last_error() then gives
 * the reason, and `on_reconnected` is called once the connection is up. -EAGAIN means that an earlier
 * connection was lost, and -ENXIO that systemd is not running on this machine. */
int systemd_unit_query_state(struct systemd_unit *u);
int systemd_unit_send_command(struct systemd_unit *u, enum systemd_command order);
/* Asks whether systemd can load the unit, and which command the unit runs. The query is independent of
 * systemd_unit_query_state(), and has the same return values. The reply to an earlier query is discarded. If
 * the connection breaks, no reply arrives. */
int systemd_unit_query_load_state(struct systemd_unit *u);
/* Queues a stop of the active triggers from the last state query, and calls `on_triggers_stopping`. A trigger starts nothing
 * once its stop is queued. There is no callback after a failure, so the caller repeats the request.
 * SYSTEMD_START first starts these triggers again, except those that were taken back. */
void systemd_unit_stop_triggers(struct systemd_unit *u);
/* Ends the state `awaits_service`, because the trigger's own resource is about to start or stop it. */
void systemd_unit_take_back_trigger(struct systemd_unit *trigger);
/* Keeps the unit running during a system shutdown for as long as any process holds an exclusive flock(2) on
 * the file `lock`. Without this, systemd would stop the unit at the same time as havend, before haven has
 * moved it to another node.
 *
 * The function creates a companion unit that has no process and whose stop command waits for the lock. The
 * companion unit is ordered after this unit, so systemd stops this unit only when the companion has stopped.
 * The companion unit is harmless once haven no longer manages the unit, because no process holds the lock
 * then. */
void systemd_unit_delay_shutdown(struct systemd_unit *u, const char *lock);
/* Returns whether the machine was shutting down when systemd answered the last state query or command. */
bool systemd_bus_is_machine_stopping(const struct systemd_bus *b);
/* During a shutdown of the machine, lets systemd stop havend now instead of in its turn. */
void systemd_bus_hasten_own_stop(struct systemd_bus *b);
/* During a shutdown of the machine, a unit's stop waits for every unit that is ordered after it, even for those
 * that wait for haven. This function ends the wait, unless a unit that depends on this one is still running.
 * The stop then takes as long as it does in a switchover. */
void systemd_unit_hasten_stop(struct systemd_unit *u);
/* Lets systemd unload a unit that is down, and so forget its state. That has no effect while another loaded
 * unit refers to this one. The lock of systemd_unit_delay_shutdown() must have been released. */
void systemd_unit_request_unload(struct systemd_unit *u);
/* Returns whether systemd is known to have this version or a later one. */
bool systemd_bus_has_version(const struct systemd_bus *b, unsigned major, unsigned minor);
/* Returns the reason why systemd is currently unreachable, or "" while it responds. */
const char *systemd_bus_last_error(const struct systemd_bus *b);
