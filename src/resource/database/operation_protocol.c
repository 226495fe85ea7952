/* JSON encoding and decoding of the calls and reports of `haven database`. Linked into haven-core and
 * haven-data. */
#include "resource/database/operation_protocol.h"

#include "base/json.h"
#include "base/text.h"

#include <jansson.h>
#include <string.h>

static const char *const operation_names[DATA_OP_COUNT] = {"status",  "pause",   "resume", "check",
                                                           "restart", "rebuild", "adopt"};
static const char *const state_names[DATA_OP_STATE_COUNT] = {"idle", "running", "done", "failed"};

/* Returns the index of `name` in `names`, or `count` if the name is not in the list. */
static int find_name_index(const char *const *names, int count, const char *name)
{
        int i = 0;

        while (i < count && (name == NULL || strcmp(names[i], name) != 0))
                i++;
        return i;
}

const char *data_operation_name(enum data_operation operation)
{
        return operation_names[operation];
}

enum data_operation data_operation_from_name(const char *name)
{
        return (enum data_operation)find_name_index(operation_names, DATA_OP_COUNT, name);
}

const char *data_operation_state_name(enum data_operation_state state)
{
        return state_names[state];
}

size_t data_request_encode(const struct data_operation_request *call, char *text, size_t size)
{
        return json_encode_and_release(
                json_pack("{s:{s:I, s:s, s:I, s:b, s:b, s:b, s:I}}", "call", "id", (json_int_t)call->id,
                          "operation", operation_names[call->operation], "seconds", (json_int_t)call->seconds,
                          "accept_loss", (int)call->accept_loss, "asynchronous", (int)call->asynchronous,
                          "delayed", (int)call->delayed, "expires", (json_int_t)call->expires),
                text, size);
}

size_t data_report_encode(const struct data_operation_report *r, char *text, size_t size)
{
        return json_encode_and_release(
                json_pack("{s:{s:I, s:s, s:I, s:s, s:s, s:s, s:b, s:b, s:I}}", "report", "call",
                          (json_int_t)r->call, "refusal", r->refusal, "id", (json_int_t)r->id, "operation",
                          operation_names[r->operation], "state", state_names[r->state], "error", r->error,
                          "ready", (int)r->ready, "lowers_limits", (int)r->lowers_limits, "pid",
                          (json_int_t)r->pid),
                text, size);
}

/* Parses a message if it begins with `prefix`. Testing the prefix avoids parsing every other type of message
 * twice. */
static json_t *parse_json_with_prefix(const char *text, size_t n, const char *prefix)
{
        if (n < strlen(prefix) || memcmp(text, prefix, strlen(prefix)) != 0)
                return NULL;
        return json_loadb(text, n, JSON_REJECT_DUPLICATES, NULL);
}

bool data_request_decode(const char *text, size_t n, struct data_operation_request *ret_call)
{
        json_t *json = parse_json_with_prefix(text, n, "{\"call\"");
        json_int_t id, seconds, expires;
        const char *operation;
        int accept_loss, asynchronous, delayed;
        bool valid =
                json != NULL &&
                json_unpack(json, "{s:{s:I, s:s, s:I, s:b, s:b, s:b, s:I}}", "call", "id", &id, "operation",
                            &operation, "seconds", &seconds, "accept_loss", &accept_loss, "asynchronous",
                            &asynchronous, "delayed", &delayed, "expires", &expires) == 0 &&
                data_operation_from_name(operation) != DATA_OP_COUNT;

        if (valid)
                *ret_call = (struct data_operation_request){.id = (uint32_t)id,
                                                            .operation = data_operation_from_name(operation),
                                                            .seconds = (uint32_t)seconds,
                                                            .accept_loss = accept_loss != 0,
                                                            .asynchronous = asynchronous != 0,
                                                            .delayed = delayed != 0,
                                                            .expires = (uint64_t)expires};
        json_decref(json);
        return valid;
}

bool data_report_decode(const char *text, size_t n, struct data_operation_report *ret_report)
{
        json_t *json = parse_json_with_prefix(text, n, "{\"report\"");
        const char *refusal, *operation, *state, *error;
        json_int_t call, id, pid;
        int ready, lowers_limits;
        bool valid = json != NULL &&
                     json_unpack(json, "{s:{s:I, s:s, s:I, s:s, s:s, s:s, s:b, s:b, s:I}}", "report", "call",
                                 &call, "refusal", &refusal, "id", &id, "operation", &operation, "state",
                                 &state, "error", &error, "ready", &ready, "lowers_limits", &lowers_limits,
                                 "pid", &pid) == 0 &&
                     data_operation_from_name(operation) != DATA_OP_COUNT &&
                     find_name_index(state_names, DATA_OP_STATE_COUNT, state) != DATA_OP_STATE_COUNT;

        if (valid) {
                *ret_report =
                        (struct data_operation_report){.call = (uint32_t)call,
                                                       .id = (uint32_t)id,
                                                       .operation = data_operation_from_name(operation),
                                                       .state = (enum data_operation_state)find_name_index(
                                                               state_names, DATA_OP_STATE_COUNT, state),
                                                       .ready = ready != 0,
                                                       .lowers_limits = lowers_limits != 0,
                                                       .pid = (uint32_t)pid};
                text_copy(ret_report->refusal, sizeof(ret_report->refusal), refusal);
                text_copy(ret_report->error, sizeof(ret_report->error), error);
                text_sanitize(ret_report->refusal);
                text_sanitize(ret_report->error);
        }
        json_decref(json);
        return valid;
}
