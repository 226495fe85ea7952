/* Messages with which haven-core requests an operation of `haven database`, and with which haven-data reports
 * its progress.
 *
 *   core        {"call": {"id": 7, "operation": "pause", "seconds": 3600, "accept_loss": false,
 *                "asynchronous": false, "delayed": false, "expires": 81230}}
 *   haven-data  {"report": {"call": 7, "refusal": "", "id": 7, "operation": "pause", "state": "running",
 *                "error": "", "ready": true, "lowers_limits": false, "pid": 1234}}
 *
 * The messages use the socket that protocol.h describes. After the first call, haven-data sends a report
 * whenever the report changes. haven-core answers status requests from the latest report, because each
 * message interrupts any query that haven-data is waiting for. */
#pragma once

#include "database/protocol.h"

enum data_operation {
        DATA_OP_STATUS, /* A status query. haven-core answers it without asking haven-data. */
        DATA_OP_PAUSE,
        DATA_OP_RESUME,
        DATA_OP_CHECK_RESTART, /* Checks whether the server can be restarted. */
        DATA_OP_RESTART,
        DATA_OP_REBUILD,
        DATA_OP_ADOPT,
        DATA_OP_REPLAY,
        DATA_OP_VERIFY, /* Only for DRBD, whose only other operation is the rebuild. */
        DATA_OP_COUNT
};

enum data_operation_state {
        DATA_OP_STATE_IDLE,
        DATA_OP_STATE_RUNNING,
        DATA_OP_STATE_DONE,
        DATA_OP_STATE_FAILED,
        DATA_OP_STATE_COUNT
};

struct data_operation_request {
        uint32_t id; /* Identifier of the request; never 0. */
        enum data_operation operation;
        /* Maximum duration of a pause; 0 means unlimited. For a replay, its target in Unix time. */
        uint32_t seconds;
        bool accept_loss;
        bool asynchronous, delayed; /* How the replica on this node is configured. */
        /* Deadline in ms of CLOCK_BOOTTIME. After the deadline, the caller has given up and the call is
         * ignored. */
        uint64_t expires;
};

struct data_operation_report {
        uint32_t call;                /* ID of the latest request that haven-data has handled. */
        char refusal[DATA_TEXT_SIZE]; /* Why the latest request was refused; "" if it was accepted. */
        uint32_t id; /* ID of the request that started the latest operation; 0 if there is none. */
        enum data_operation operation;
        enum data_operation_state state;
        char error[DATA_TEXT_SIZE]; /* Error message for DATA_OP_STATE_FAILED. */
        /* The server is a working replica. It is replicating from the primary, and it has become synchronous
         * unless it is asynchronous or the synchronous set is already full. A delayed replica only has to
         * respond. */
        bool ready;
        /* Result of DATA_OP_CHECK_RESTART: the primary's configuration files lower a limit such as
         * PostgreSQL's max_connections. This matters for the order of restarts, because a replica cannot run
         * with a lower limit than its primary. */
        bool lowers_limits;
        uint32_t pid; /* Process ID of the server; 0 if it is not running. */
};

const char *data_operation_name(enum data_operation operation);
/* Returns the operation called `name`, or DATA_OP_COUNT if the name is unknown or NULL. */
enum data_operation data_operation_from_name(const char *name);
const char *data_operation_state_name(enum data_operation_state state);

/* Encode a message as JSON. Both functions return the number of bytes written, or 0 if the message does not
 * fit. */
size_t data_request_encode(const struct data_operation_request *call, char *text, size_t size);
size_t data_report_encode(const struct data_operation_report *report, char *text, size_t size);
/* Decode a message. Both functions return false and leave the result unchanged if the message is invalid or
 * of another type. */
bool data_request_decode(const char *text, size_t n, struct data_operation_request *ret_call);
bool data_report_decode(const char *text, size_t n, struct data_operation_report *ret_report);
