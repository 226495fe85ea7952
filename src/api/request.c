/* Parses and validates the requests of the control socket. The table `request_types` lists the required and
 * optional members of each command. */
#include "api/request.h"

#include "base/parse.h"
#include "base/text.h"

#include <assert.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

/* The JSON members that a request can have, as bit flags in the order of `param_names`. */
enum request_param {
        PARAM_GROUP = 1U << 0,
        PARAM_NODE = 1U << 1,
        PARAM_FOR = 1U << 2,
        PARAM_TEXT = 1U << 3,
        PARAM_ON = 1U << 4,
        PARAM_FOLLOW = 1U << 5,
        PARAM_COUNT = 1U << 6,
        PARAM_AFTER = 1U << 7,
        PARAM_ABOUT = 1U << 8,
        PARAM_WHO = 1U << 9,
        PARAM_SERVER = 1U << 10,
        PARAM_ALL = 1U << 11,
        PARAM_ACCEPT_LOSS = 1U << 12,
        PARAM_OPERATION = 1U << 13,
        PARAM_RESOURCE = 1U << 14,
        PARAM_FORCE = 1U << 15,
        PARAM_UNTIL = 1U << 16,
};

static const char *const param_names[] = {"group",       "node",      "for",      "text",  "on",     "follow",
                                          "count",       "after",     "about",    "who",   "server", "all",
                                          "accept_loss", "operation", "resource", "force", "until"};

static const struct {
        const char *name;
        unsigned must;
        unsigned may;
} request_types[] = {
        [REQUEST_STATUS] = {"status", 0, 0},
        [REQUEST_WATCH] = {"watch", 0, 0},
        [REQUEST_EVENTS] = {"events", 0, PARAM_FOLLOW | PARAM_COUNT | PARAM_AFTER | PARAM_ALL},
        [REQUEST_EXPLAIN] = {"explain", PARAM_GROUP, 0},
        [REQUEST_MOVE] = {"move", PARAM_GROUP, PARAM_NODE | PARAM_ACCEPT_LOSS | PARAM_FORCE | PARAM_WHO},
        [REQUEST_STOP] = {"stop", PARAM_GROUP, PARAM_WHO},
        [REQUEST_START] = {"start", PARAM_GROUP, PARAM_WHO},
        [REQUEST_CLEAR] = {"clear", PARAM_GROUP, PARAM_WHO},
        [REQUEST_STANDBY] = {"standby", PARAM_NODE, PARAM_FOR | PARAM_FORCE | PARAM_WHO},
        [REQUEST_ONLINE] = {"online", PARAM_NODE, PARAM_WHO},
        [REQUEST_MAINTENANCE] = {"maintenance", PARAM_ON,
                                 PARAM_GROUP | PARAM_RESOURCE | PARAM_NODE | PARAM_FOR | PARAM_TEXT |
                                         PARAM_WHO},
        [REQUEST_RELOAD] = {"reload", 0, PARAM_FOR},
        [REQUEST_CONFIRM] = {"confirm", 0, 0},
        [REQUEST_FENCE] = {"fence", PARAM_NODE, PARAM_TEXT},
        [REQUEST_CONFIRM_OFF] = {"confirm-off", PARAM_NODE, PARAM_TEXT},
        [REQUEST_RESTART] = {"restart", 0, PARAM_GROUP | PARAM_RESOURCE},
        [REQUEST_ACK] = {"ack", PARAM_ABOUT, PARAM_TEXT | PARAM_WHO},
        [REQUEST_SILENCE] = {"silence", PARAM_ABOUT | PARAM_FOR, PARAM_TEXT | PARAM_WHO},
        [REQUEST_DISABLE] = {"disable", PARAM_ABOUT, PARAM_TEXT | PARAM_WHO},
        [REQUEST_ENABLE] = {"enable", PARAM_ABOUT, PARAM_WHO},
        [REQUEST_TEST_ALERT] = {"test-alert", PARAM_ABOUT, PARAM_WHO},
        [REQUEST_CHECKS] = {"checks", 0, 0},
        [REQUEST_LVS] = {"lvs", 0, 0},
        [REQUEST_DRAIN] = {"drain", PARAM_SERVER, PARAM_WHO},
        [REQUEST_UNDRAIN] = {"undrain", PARAM_SERVER, PARAM_WHO},
        [REQUEST_DRILL] = {"drill", PARAM_GROUP, PARAM_TEXT | PARAM_FOR | PARAM_FORCE | PARAM_WHO},
        [REQUEST_UNLOCK] = {"unlock", PARAM_GROUP, 0},
        [REQUEST_SIMULATE] = {"foresee", 0, PARAM_GROUP | PARAM_NODE},
        [REQUEST_DETACH] = {"detach", 0, 0},
        [REQUEST_DATABASE] = {"database", PARAM_GROUP | PARAM_OPERATION,
                              PARAM_NODE | PARAM_FOR | PARAM_ACCEPT_LOSS | PARAM_UNTIL},
        [REQUEST_ADMIN] = {"admin", PARAM_OPERATION, PARAM_FOR | PARAM_ABOUT},
};

static int find_request_type(const char *name)
{
        for (size_t i = 0; i < ARRAY_SIZE(request_types); i++)
                if (strcmp(request_types[i].name, name) == 0)
                        return (int)i;
        return -1;
}

/* Validates `value` as a name, and copies it to `name`. Returns NULL on success, or a description of the
 * expected value for the error message. Most of the parse_*() functions below report errors in the same
 * way. */
static const char *parse_name(const json_t *value, char name[NAME_SIZE])
{
        const char *text = json_string_value(value);

        if (!text || !text_is_valid_name(text) || !text_copy(name, NAME_SIZE, text))
                return "a name of up to 31 letters, digits, '.', '_' and '-'";
        return nullptr;
}

static const char *parse_duration(const json_t *value, span *duration)
{
        const char *text = json_string_value(value);

        if (!text || span_parse(text, duration) != 0 || duration->us <= 0)
                return "a duration such as \"90s\", \"20m\" or \"2h\"";
        return nullptr;
}

/* Copies a string, but rejects control characters. The text appears in logs, emails and on other users'
 * terminals, and must not be able to manipulate them. */
static const char *parse_string(const json_t *value, char *text, size_t size, const char *expected)
{
        const char *string = json_string_value(value);

        return string && text_is_sanitized(string) && text_copy(text, size, string) ? nullptr : expected;
}

static const char *parse_nonempty_string(const json_t *value, char *text, size_t size, const char *expected)
{
        return json_string_length(value) > 0 ? parse_string(value, text, size, expected) : expected;
}

static const char *parse_bool(const json_t *value, bool *ret_bool)
{
        *ret_bool = json_is_true(value);
        return json_is_boolean(value) ? nullptr : "true or false";
}

static const char *parse_count(const json_t *value, int *count)
{
        json_int_t n = json_integer_value(value);

        if (!json_is_integer(value) || n < 0 || n > 1000)
                return "a number from 0 to 1000";
        *count = (int)n;
        return nullptr;
}

static const char *parse_event_number(const json_t *value, uint64_t *after)
{
        json_int_t n = json_integer_value(value);

        if (!json_is_integer(value) || n < 0)
                return "an event number";
        *after = (uint64_t)n;
        return nullptr;
}

static const char *parse_unix_time(const json_t *value, uint32_t *ret_time)
{
        json_int_t n = json_integer_value(value);

        if (n <= 0 || n > UINT32_MAX)
                return "a time in seconds since 1970";
        *ret_time = (uint32_t)n;
        return nullptr;
}

static const char *parse_param(enum request_param part, const json_t *value, struct request *r)
{
        const char *short_text = "a text of up to 63 bytes, on one line and without control characters";

        switch (part) {
        case PARAM_GROUP: return parse_name(value, r->group);
        case PARAM_NODE: return parse_name(value, r->node);
        case PARAM_OPERATION: return parse_name(value, r->operation);
        case PARAM_RESOURCE:
                return parse_nonempty_string(value, r->resource, sizeof(r->resource),
                                             "the name of a resource, as 'haven status' shows it");
        case PARAM_FOR: return parse_duration(value, &r->duration);
        case PARAM_TEXT: return parse_string(value, r->text, sizeof(r->text), short_text);
        case PARAM_ON: return parse_bool(value, &r->on);
        case PARAM_FOLLOW: return parse_bool(value, &r->follow);
        case PARAM_ALL: return parse_bool(value, &r->all);
        case PARAM_ACCEPT_LOSS: return parse_bool(value, &r->accept_loss);
        case PARAM_FORCE: return parse_bool(value, &r->force);
        case PARAM_UNTIL: return parse_unix_time(value, &r->until);
        case PARAM_COUNT: return parse_count(value, &r->count);
        case PARAM_AFTER: return parse_event_number(value, &r->after);
        case PARAM_ABOUT:
                return parse_nonempty_string(
                        value, r->about, sizeof(r->about),
                        "a monitored object: WATCH, WATCH:SERVICE, WATCH:SERVICE@HOST or @HOST");
        case PARAM_WHO:
                return parse_string(value, r->who, sizeof(r->who),
                                    "a name of up to 31 bytes, on one line and without control characters");
        case PARAM_SERVER: return parse_string(value, r->server, sizeof(r->server), short_text);
        }
        assert(!"a part of a request");
        return nullptr;
}

static enum api_error parse_params(json_t *json, struct request *r, char *error)
{
        unsigned seen = 0;
        const char *key, *right;
        json_t *value;

        json_object_foreach (json, key, value) {
                if (strcmp(key, "command") == 0)
                        continue;
                int i = text_index(key, param_names, ARRAY_SIZE(param_names));
                unsigned bit = i == -1 ? 0 : 1U << i;
                if (!(bit & (request_types[r->type].must | request_types[r->type].may))) {
                        snprintf(error, REQUEST_ERROR_SIZE, "%s takes no member '%.40s'",
                                 request_types[r->type].name, key);
                        return API_ERROR_UNKNOWN_MEMBER;
                }
                right = parse_param((enum request_param)bit, value, r);
                if (right) {
                        snprintf(error, REQUEST_ERROR_SIZE, "the member '%s' of %s must be %s", key,
                                 request_types[r->type].name, right);
                        return API_ERROR_INVALID_REQUEST;
                }
                seen |= bit;
        }
        for (size_t i = 0; i < ARRAY_SIZE(param_names); i++) {
                if (!(request_types[r->type].must & ~seen & 1U << i))
                        continue;
                snprintf(error, REQUEST_ERROR_SIZE, "%s needs the member '%s'", request_types[r->type].name,
                         param_names[i]);
                return API_ERROR_INVALID_REQUEST;
        }
        if (r->resource[0] && !r->group[0])
                snprintf(error, REQUEST_ERROR_SIZE, "%s needs the member 'group' together with 'resource'",
                         request_types[r->type].name);
        else if (r->type == REQUEST_RESTART && r->group[0] && !r->resource[0])
                snprintf(error, REQUEST_ERROR_SIZE,
                         "restart needs the member 'resource' together with 'group'");
        else if (r->type == REQUEST_MAINTENANCE && r->group[0] && r->node[0])
                snprintf(error, REQUEST_ERROR_SIZE,
                         "maintenance takes the member 'group' or 'node', but not both");
        else
                return API_ERROR_NONE;
        return API_ERROR_INVALID_REQUEST;
}

enum api_error request_parse(const char *line, size_t n, struct request *ret_request,
                             char error[REQUEST_ERROR_SIZE])
{
        struct request r = {.count = REQUEST_EVENT_COUNT_DEFAULT};
        json_error_t why;
        json_auto_t *json = json_loadb(line, n, JSON_REJECT_DUPLICATES, &why);
        enum api_error result = API_ERROR_INVALID_REQUEST;

        const char *name = json_string_value(json_object_get(json, "command"));
        int kind = name ? find_request_type(name) : -1;
        if (!json) {
                snprintf(error, REQUEST_ERROR_SIZE, "the request is not valid JSON: %s at column %d",
                         why.text, why.column);
        } else if (!name) {
                snprintf(
                        error, REQUEST_ERROR_SIZE,
                        "a request must be an object with a member 'command', such as {\"command\": \"status\"}");
        } else if (kind == -1) {
                result = API_ERROR_UNKNOWN_COMMAND;
                size_t used = text_format(error, REQUEST_ERROR_SIZE,
                                          "unknown command '%.40s'; this havend knows:", name);
                for (size_t i = 0; i < ARRAY_SIZE(request_types); i++)
                        used += text_format(error + used, REQUEST_ERROR_SIZE - used, " %s",
                                            request_types[i].name);
        } else {
                r.type = (enum request_type)kind;
                result = parse_params(json, &r, error);
        }
        if (!result)
                *ret_request = r;
        return result;
}

bool request_is_command(const struct request *r)
{
        switch (r->type) {
        case REQUEST_STATUS:
        case REQUEST_WATCH:
        case REQUEST_EVENTS:
        case REQUEST_EXPLAIN:
        case REQUEST_CHECKS:
        case REQUEST_LVS:
        case REQUEST_SIMULATE: return false;
        case REQUEST_DATABASE: return strcmp(r->operation, "status") != 0;
        default: return true;
        }
}

bool request_is_routine_command(const struct request *r)
{
        switch (r->type) {
        case REQUEST_MOVE: return !r->accept_loss;
        case REQUEST_STOP:
        case REQUEST_START:
        case REQUEST_CLEAR:
        case REQUEST_ACK:
        case REQUEST_ENABLE:
        case REQUEST_DRAIN:
        case REQUEST_UNDRAIN:
        case REQUEST_STANDBY:
        case REQUEST_ONLINE:
        case REQUEST_MAINTENANCE: return true;
        default: return false;
        }
}

void request_describe(const struct request *r, char *text, size_t size)
{
        const char *object = r->resource[0] ? "resource" : r->group[0] ? "group" : r->node[0] ? "node" : "";
        const char *words[] = {r->type == REQUEST_MAINTENANCE ? object : r->operation,
                               r->group,
                               r->resource,
                               r->node,
                               r->type == REQUEST_MAINTENANCE ? (r->on ? "on" : "off") : "",
                               r->server,
                               r->about,
                               r->accept_loss ? "--accept-loss" : "",
                               r->force ? "--force" : ""};
        char duration[SPAN_TEXT_SIZE];
        size_t n = text_format(text, size, "%s", request_types[r->type].name);

        for (size_t i = 0; i < ARRAY_SIZE(words); i++)
                if (words[i][0])
                        n += text_format(text + n, size - n, " %s", words[i]);
        if (r->duration.us)
                n += text_format(text + n, size - n, " for %s", span_format(r->duration, duration));
        if (r->text[0])
                text_format(text + n, size - n, ", %s", r->text);
}
