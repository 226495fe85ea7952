/* JSON encoding and decoding of the calls and reports of `haven database`. Linked into haven-core and
 * haven-data. */
#include "database/operation_protocol.h"

#include "base/json_map.h"
#include "base/parse.h"
#include "base/text.h"

#include <jansson.h>
#include <string.h>

static const char *const operation_names[DATA_OP_COUNT] = {"status",  "pause", "resume", "check", "restart",
                                                           "rebuild", "adopt", "replay", "verify"};
static const char *const state_names[DATA_OP_STATE_COUNT] = {"idle", "running", "done", "failed"};

const char *data_operation_name(enum data_operation operation)
{
        return operation_names[operation];
}

enum data_operation data_operation_from_name(const char *name)
{
        int index = name == nullptr ? -1 : text_index(name, operation_names, DATA_OP_COUNT);

        return index < 0 ? DATA_OP_COUNT : (enum data_operation)index;
}

const char *data_operation_state_name(enum data_operation_state state)
{
        return state_names[state];
}

static void map_request(struct json_map map, struct data_operation_request *call)
{
        JSON_MAP_INT(map, "id", call->id);
        JSON_MAP_ENUM(map, "operation", call->operation, operation_names);
        JSON_MAP_INT(map, "seconds", call->seconds);
        JSON_MAP_BOOL(map, "accept_loss", call->accept_loss);
        JSON_MAP_BOOL(map, "asynchronous", call->asynchronous);
        JSON_MAP_BOOL(map, "delayed", call->delayed);
        JSON_MAP_INT(map, "expires", call->expires);
}

static void map_report(struct json_map map, struct data_operation_report *report)
{
        JSON_MAP_INT(map, "call", report->call);
        JSON_MAP_TEXT(map, "refusal", report->refusal);
        JSON_MAP_INT(map, "id", report->id);
        JSON_MAP_ENUM(map, "operation", report->operation, operation_names);
        JSON_MAP_ENUM(map, "state", report->state, state_names);
        JSON_MAP_TEXT(map, "error", report->error);
        JSON_MAP_BOOL(map, "ready", report->ready);
        JSON_MAP_BOOL(map, "lowers_limits", report->lowers_limits);
        JSON_MAP_INT(map, "pid", report->pid);
}

/* Parses a message if it begins with `prefix`. Testing the prefix avoids parsing every other type of message
 * twice. */
static json_t *parse_json_with_prefix(const char *text, size_t n, const char *prefix)
{
        if (n < strlen(prefix) || memcmp(text, prefix, strlen(prefix)) != 0)
                return nullptr;
        return json_loadb(text, n, JSON_REJECT_DUPLICATES, nullptr);
}

size_t data_request_encode(const struct data_operation_request *call, char *text, size_t size)
{
        bool incomplete = false;
        struct json_map map = {.json = json_object(), .incomplete = &incomplete};

        map_request(json_map_object(map, "call"), (struct data_operation_request *)call);
        return json_map_encode(map, text, size);
}

bool data_request_decode(const char *text, size_t n, struct data_operation_request *ret_call)
{
        json_auto_t *json = parse_json_with_prefix(text, n, "{\"call\"");
        bool incomplete = false;
        struct json_map map = {.json = json, .reading = true, .incomplete = &incomplete};
        struct data_operation_request call = {0};

        map_request(json_map_object(map, "call"), &call);
        if (incomplete)
                return false;
        *ret_call = call;
        return true;
}

size_t data_report_encode(const struct data_operation_report *report, char *text, size_t size)
{
        bool incomplete = false;
        struct json_map map = {.json = json_object(), .incomplete = &incomplete};

        map_report(json_map_object(map, "report"), (struct data_operation_report *)report);
        return json_map_encode(map, text, size);
}

bool data_report_decode(const char *text, size_t n, struct data_operation_report *ret_report)
{
        json_auto_t *json = parse_json_with_prefix(text, n, "{\"report\"");
        bool incomplete = false;
        struct json_map map = {.json = json, .reading = true, .incomplete = &incomplete};
        struct data_operation_report report = {0};

        map_report(json_map_object(map, "report"), &report);
        if (incomplete)
                return false;
        text_sanitize(report.refusal);
        text_sanitize(report.error);
        *ret_report = report;
        return true;
}
