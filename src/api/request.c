/* Parses and validates the requests of the control socket. The table `kinds` lists the required and optional
 * members of each command. */
#include "api/request.h"

#include "base/text.h"

#include <assert.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

/* The members that a request can have, as bit flags in the order of `part_names`. */
enum part {
        PART_GROUP = 1U << 0,
        PART_NODE = 1U << 1,
        PART_FOR = 1U << 2,
        PART_TEXT = 1U << 3,
        PART_ON = 1U << 4,
        PART_FOLLOW = 1U << 5,
        PART_COUNT = 1U << 6,
        PART_AFTER = 1U << 7,
        PART_ABOUT = 1U << 8,
        PART_WHO = 1U << 9,
        PART_SERVER = 1U << 10,
        PART_ALL = 1U << 11,
        PART_LOSS = 1U << 12,
        PART_OPERATION = 1U << 13,
        PART_RESOURCE = 1U << 14,
};

static const char *const part_names[] = {"group",  "node",  "for",         "text",      "on",
                                         "follow", "count", "after",       "about",     "who",
                                         "server", "all",   "accept_loss", "operation", "resource"};

static const struct {
        const char *name;
        unsigned must;
        unsigned may;
} kinds[] = {
        [REQUEST_STATUS] = {"status", 0, 0},
        [REQUEST_WATCH] = {"watch", 0, 0},
        [REQUEST_EVENTS] = {"events", 0, PART_FOLLOW | PART_COUNT | PART_AFTER | PART_ALL},
        [REQUEST_EXPLAIN] = {"explain", PART_GROUP, 0},
        [REQUEST_MOVE] = {"move", PART_GROUP, PART_NODE | PART_LOSS | PART_WHO},
        [REQUEST_STOP] = {"stop", PART_GROUP, PART_WHO},
        [REQUEST_START] = {"start", PART_GROUP, PART_WHO},
        [REQUEST_CLEAR] = {"clear", PART_GROUP, PART_WHO},
        [REQUEST_STANDBY] = {"standby", PART_NODE, PART_FOR | PART_WHO},
        [REQUEST_ONLINE] = {"online", PART_NODE, PART_WHO},
        [REQUEST_MAINTENANCE] = {"maintenance", PART_ON,
                                 PART_GROUP | PART_RESOURCE | PART_NODE | PART_FOR | PART_TEXT | PART_WHO},
        [REQUEST_RELOAD] = {"reload", 0, PART_FOR},
        [REQUEST_CONFIRM] = {"confirm", 0, 0},
        [REQUEST_FENCE] = {"fence", PART_NODE, PART_TEXT},
        [REQUEST_CONFIRM_OFF] = {"confirm-off", PART_NODE, PART_TEXT},
        [REQUEST_RESTART] = {"restart", 0, PART_GROUP | PART_RESOURCE},
        [REQUEST_ACK] = {"ack", PART_ABOUT, PART_TEXT | PART_WHO},
        [REQUEST_SILENCE] = {"silence", PART_ABOUT | PART_FOR, PART_TEXT | PART_WHO},
        [REQUEST_DISABLE] = {"disable", PART_ABOUT, PART_TEXT | PART_WHO},
        [REQUEST_ENABLE] = {"enable", PART_ABOUT, PART_WHO},
        [REQUEST_CHECKS] = {"checks", 0, 0},
        [REQUEST_LVS] = {"lvs", 0, 0},
        [REQUEST_DRAIN] = {"drain", PART_SERVER, PART_WHO},
        [REQUEST_UNDRAIN] = {"undrain", PART_SERVER, PART_WHO},
        [REQUEST_DRILL] = {"drill", PART_GROUP, PART_TEXT | PART_FOR | PART_WHO},
        [REQUEST_UNLOCK] = {"unlock", PART_GROUP, 0},
        [REQUEST_FORESEE] = {"foresee", 0, PART_GROUP | PART_NODE},
        [REQUEST_DETACH] = {"detach", 0, 0},
        [REQUEST_DATABASE] = {"database", PART_GROUP | PART_OPERATION, PART_NODE | PART_FOR | PART_LOSS},
        [REQUEST_ADMIN] = {"admin", PART_OPERATION, PART_FOR},
};

static int find_kind(const char *name)
{
        for (size_t i = 0; i < COUNT(kinds); i++)
                if (strcmp(kinds[i].name, name) == 0)
                        return (int)i;
        return -1;
}

static int find_part(const char *name)
{
        for (size_t i = 0; i < COUNT(part_names); i++)
                if (strcmp(part_names[i], name) == 0)
                        return (int)i;
        return -1;
}

/* Validates `value` as a name, and copies it to `name`. Returns NULL on success, or a description of the
 * expected value for the error message. Most of the take_*() functions below report errors in the same
 * way. */
static const char *take_name(const json_t *value, char name[NAME_SIZE])
{
        const char *text = json_string_value(value);

        if (!text || !text_is_name(text) || !text_copy(name, NAME_SIZE, text))
                return "a name of up to 31 letters, digits, '.', '_' and '-'";
        return NULL;
}

static const char *take_span(const json_t *value, span *lasts)
{
        const char *text = json_string_value(value);

        if (!text || span_parse(text, lasts) != 0 || lasts->us <= 0)
                return "a duration such as \"90s\", \"20m\" or \"2h\"";
        return NULL;
}

/* Copies a string, but rejects control characters. The text appears in logs, emails and on other users'
 * terminals, and must not be able to manipulate them. */
static bool take_clean(const json_t *value, char *text, size_t size)
{
        const char *string = json_string_value(value);

        return string && text_is_clean(string) && text_copy(text, size, string);
}

static const char *take_text(const json_t *value, char *text, size_t size)
{
        return take_clean(value, text, size)
                       ? NULL
                       : "a text of up to 63 bytes, on one line and without control characters";
}

static const char *take_about(const json_t *value, char *text, size_t size)
{
        return take_clean(value, text, size) && text[0]
                       ? NULL
                       : "a monitored object: WATCH, WATCH:SERVICE, WATCH:SERVICE@HOST or @HOST";
}

static const char *take_who(const json_t *value, char *text, size_t size)
{
        return take_clean(value, text, size)
                       ? NULL
                       : "a name of up to 31 bytes, on one line and without control characters";
}

static const char *take_resource(const json_t *value, char *text, size_t size)
{
        return take_clean(value, text, size) && text[0]
                       ? NULL
                       : "the name of a resource, as 'haven status' shows it";
}

static const char *take_bool(const json_t *value, bool *ret_bool)
{
        *ret_bool = json_is_true(value);
        return json_is_boolean(value) ? NULL : "true or false";
}

static const char *take_count(const json_t *value, int *count)
{
        json_int_t n = json_integer_value(value);

        if (!json_is_integer(value) || n < 0 || n > 1000)
                return "a number from 0 to 1000";
        *count = (int)n;
        return NULL;
}

static const char *take_after(const json_t *value, uint64_t *after)
{
        json_int_t n = json_integer_value(value);

        if (!json_is_integer(value) || n < 0)
                return "an event number";
        *after = (uint64_t)n;
        return NULL;
}

static const char *take(enum part part, const json_t *value, struct request *r)
{
        switch (part) {
        case PART_GROUP: return take_name(value, r->group);
        case PART_NODE: return take_name(value, r->node);
        case PART_OPERATION: return take_name(value, r->operation);
        case PART_RESOURCE: return take_resource(value, r->resource, sizeof(r->resource));
        case PART_FOR: return take_span(value, &r->lasts);
        case PART_TEXT: return take_text(value, r->text, sizeof(r->text));
        case PART_ON: return take_bool(value, &r->on);
        case PART_FOLLOW: return take_bool(value, &r->follow);
        case PART_ALL: return take_bool(value, &r->all);
        case PART_LOSS: return take_bool(value, &r->accept_loss);
        case PART_COUNT: return take_count(value, &r->count);
        case PART_AFTER: return take_after(value, &r->after);
        case PART_ABOUT: return take_about(value, r->about, sizeof(r->about));
        case PART_WHO: return take_who(value, r->who, sizeof(r->who));
        case PART_SERVER: return take_text(value, r->server, sizeof(r->server));
        }
        assert(!"a part of a request");
        return NULL;
}

static enum api_error take_parts(json_t *json, struct request *r, char *error)
{
        unsigned seen = 0;
        const char *key, *right;
        json_t *value;

        json_object_foreach(json, key, value)
        {
                if (strcmp(key, "command") == 0)
                        continue;
                int i = find_part(key);
                unsigned bit = i == -1 ? 0 : 1U << i;
                if (!(bit & (kinds[r->kind].must | kinds[r->kind].may))) {
                        snprintf(error, REQUEST_ERROR_SIZE, "%s takes no member '%.40s'", kinds[r->kind].name,
                                 key);
                        return API_ERROR_UNKNOWN_MEMBER;
                }
                right = take((enum part)bit, value, r);
                if (right) {
                        snprintf(error, REQUEST_ERROR_SIZE, "the member '%s' of %s must be %s", key,
                                 kinds[r->kind].name, right);
                        return API_ERROR_INVALID_REQUEST;
                }
                seen |= bit;
        }
        for (size_t i = 0; i < COUNT(part_names); i++) {
                if (!(kinds[r->kind].must & ~seen & 1U << i))
                        continue;
                snprintf(error, REQUEST_ERROR_SIZE, "%s needs the member '%s'", kinds[r->kind].name,
                         part_names[i]);
                return API_ERROR_INVALID_REQUEST;
        }
        if (r->resource[0] && !r->group[0])
                snprintf(error, REQUEST_ERROR_SIZE, "%s needs the member 'group' together with 'resource'",
                         kinds[r->kind].name);
        else if (r->kind == REQUEST_RESTART && r->group[0] && !r->resource[0])
                snprintf(error, REQUEST_ERROR_SIZE,
                         "restart needs the member 'resource' together with 'group'");
        else if (r->kind == REQUEST_MAINTENANCE && r->group[0] && r->node[0])
                snprintf(error, REQUEST_ERROR_SIZE,
                         "maintenance takes the member 'group' or 'node', but not both");
        else
                return API_ERROR_NONE;
        return API_ERROR_INVALID_REQUEST;
}

enum api_error request_parse(const char *line, size_t n, struct request *ret_request,
                             char error[REQUEST_ERROR_SIZE])
{
        struct request r = {.count = REQUEST_EVENTS_DEFAULT};
        json_error_t why;
        json_t *json = json_loadb(line, n, JSON_REJECT_DUPLICATES, &why);
        enum api_error result = API_ERROR_INVALID_REQUEST;

        const char *name = json_string_value(json_object_get(json, "command"));
        int kind = name ? find_kind(name) : -1;
        if (!json) {
                snprintf(error, REQUEST_ERROR_SIZE, "the request is not valid JSON: %s at column %d",
                         why.text, why.column);
        } else if (!name) {
                snprintf(
                        error, REQUEST_ERROR_SIZE,
                        "a request must be an object with a member 'command', such as {\"command\": \"status\"}");
        } else if (kind == -1) {
                /* Do not reword "unknown command" here or " takes no member " in take_parts(). Older clients
                 * recognize these errors by searching for those strings. */
                result = API_ERROR_UNKNOWN_COMMAND;
                snprintf(
                        error, REQUEST_ERROR_SIZE,
                        "unknown command '%.40s'; this havend knows: status watch "
                        "events explain move stop start clear standby online maintenance reload confirm "
                        "fence confirm-off restart ack silence disable enable checks lvs drain undrain drill "
                        "unlock foresee database detach",
                        name);
        } else {
                r.kind = (enum request_kind)kind;
                result = take_parts(json, &r, error);
        }
        json_decref(json);
        if (!result)
                *ret_request = r;
        return result;
}

bool request_is_order(const struct request *r)
{
        switch (r->kind) {
        case REQUEST_STATUS:
        case REQUEST_WATCH:
        case REQUEST_EVENTS:
        case REQUEST_EXPLAIN:
        case REQUEST_CHECKS:
        case REQUEST_LVS:
        case REQUEST_FORESEE: return false;
        case REQUEST_DATABASE: return strcmp(r->operation, "status") != 0;
        default: return true;
        }
}

bool request_is_daily(const struct request *r)
{
        switch (r->kind) {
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
        const char *words[] = {r->kind == REQUEST_MAINTENANCE ? object : r->operation,
                               r->group,
                               r->resource,
                               r->node,
                               r->kind == REQUEST_MAINTENANCE ? (r->on ? "on" : "off") : "",
                               r->server,
                               r->about,
                               r->accept_loss ? "--accept-loss" : ""};
        char lasts[SPAN_TEXT];
        size_t n = text_format(text, size, "%s", kinds[r->kind].name);

        for (size_t i = 0; i < COUNT(words); i++)
                if (words[i][0])
                        n += text_format(text + n, size - n, " %s", words[i]);
        if (r->lasts.us)
                n += text_format(text + n, size - n, " for %s", span_format(r->lasts, lasts));
        if (r->text[0])
                text_format(text + n, size - n, ", %s", r->text);
}
