/* JSON encoding and decoding of the messages between haven-core and haven-data. Linked into both programs. */
#include "database/protocol.h"

#include "base/json_map.h"
#include "base/parse.h"
#include "base/text.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

static const char *const goal_names[DATA_GOAL_COUNT] = {"down", "follow", "lead"};
static const char *const start_mode_names[DATA_START_MODE_COUNT] = {"kept", "empty", "chosen"};
static const char *const role_names[DATA_ROLE_COUNT] = {"starting", "follower", "leader", "down", "failed"};
static const char *const replica_state_names[DATA_REPLICA_STATE_COUNT] = {"unknown", "none", "found",
                                                                          "marked", "stale"};
static const char *const tls_mode_names[DATA_TLS_MODE_COUNT] = {"prefer", "require", "verify"};
static const char *const stream_state_names[DATA_STREAM_STATE_COUNT] = {"away", "catching-up", "streaming"};
static const char *const warning_keys[DATA_WARNING_COUNT] = {
        [DATA_WARN_UNSAFE_COMMITS] = "commits",
        [DATA_WARN_LOG_NOT_ARCHIVED] = "archive",
        [DATA_WARN_UNSAFE_TABLES] = "tables",
        [DATA_WARN_REPLICATION_FILTER] = "filter",
        [DATA_WARN_INDEXES] = "indexes",
        [DATA_WARN_EXTERNAL_REPLICA] = "external",
        [DATA_WARN_CONFIG] = "config",
        [DATA_WARN_CANNOT_BE_PRIMARY] = "promotion",
        [DATA_WARN_CONFIG_MISMATCH] = "different",
        [DATA_WARN_RESTART_NEEDED] = "restart",
        [DATA_WARN_UPGRADE_FAILED] = "upgrade",
        [DATA_WARN_PAUSED] = "paused",
        [DATA_WARN_SLOTS_STALE] = "stale_slots",
        [DATA_WARN_SLOTS_MISSING] = "missing_slots",
        [DATA_WARN_REPLICATION_REFUSED] = "refused",
        [DATA_WARN_SLOTS_LOST] = "lost_slots",
        [DATA_WARN_OUTSIDE_SOURCE] = "outside_source",
        [DATA_WARN_UNSAFE_SHUTDOWN] = "shutdown",
        [DATA_WARN_REFUSES_WRITES] = "refuses_writes",
        [DATA_WARN_COPIES_KEPT] = "kept",
        [DATA_WARN_COMMITS_LOCKED] = "locked",
        [DATA_WARN_VOLATILE_TABLES] = "volatile_tables",
        [DATA_WARN_UNLOGGED_WRITES] = "unlogged_writes",
        [DATA_WARN_COPIES_DIFFER] = "differ",
};

const char *data_epoch_format(struct epoch e, char text[static DATA_EPOCH_TEXT_SIZE])
{
        snprintf(text, DATA_EPOCH_TEXT_SIZE, "%" PRIu32 ".%" PRIu32, e.term, e.n);
        return text;
}

int data_epoch_parse(const char *text, struct epoch *ret_epoch)
{
        char copy[DATA_EPOCH_TEXT_SIZE], *rest = copy;
        struct epoch e;

        if (!text_copy(copy, sizeof(copy), text) || !number_parse_u32(strsep(&rest, "."), &e.term) ||
            rest == nullptr || !number_parse_u32(rest, &e.n))
                return -EINVAL;
        *ret_epoch = e;
        return 0;
}

uint8_t data_node_find(const struct data_settings *s, const char *name)
{
        for (uint8_t i = 0; s != nullptr && name != nullptr && name[0] != '\0' && i < DATA_NODES_MAX; i++)
                if (strcmp(s->node[i].name, name) == 0)
                        return i;
        return DATA_NO_NODE;
}

/* The state while one message is encoded or decoded. The mapping functions work like those of base/json_map.h,
 * but reject invalid values when they read. */
struct codec {
        struct json_map map;
        const struct data_settings *settings;
        struct data_decoded_message *decoded; /* Receives the first error; NULL for encoding. */
};

static void reject(const struct codec *c, const char *key, const char *what)
{
        if (c->decoded != nullptr && c->decoded->error[0] == '\0')
                text_format(c->decoded->error, sizeof(c->decoded->error), "'%s' %s", key, what);
}

/* Returns the value of `key`, or NULL if the key is missing or null. */
static const json_t *get_field(const struct codec *c, const char *key)
{
        const json_t *json = json_object_get(c->map.json, key);

        return json_is_null(json) ? nullptr : json;
}

/* Guards a member that is read if it is present, and written under a condition. */
static bool has_field(const struct codec *c, const char *key, bool is_written)
{
        return c->map.reading ? get_field(c, key) != nullptr : is_written;
}

static struct codec nested_codec(const struct codec *c, struct json_map map)
{
        return (struct codec){.map = map, .settings = c->settings, .decoded = c->decoded};
}

static void map_string(const struct codec *c, const char *key, char *text, size_t size)
{
        const json_t *json = get_field(c, key);

        json_map_text(c->map, key, text, size);
        if (json != nullptr && !json_is_string(json))
                reject(c, key, "is not a string");
        else if (json_string_length(json) >= size)
                reject(c, key, "is too long");
}

#define MAP_STRING(c, key, field) map_string(c, key, field, sizeof(field))

static void map_name(const struct codec *c, const char *key, char name[static DATA_NAME_SIZE])
{
        map_string(c, key, name, DATA_NAME_SIZE);
        if (name[0] != '\0' && !text_is_valid_name(name))
                reject(c, key,
                       "is set to an invalid name; a name consists of letters, digits, '.', '_' and '-', and starts with a letter or digit");
}

static void map_path(const struct codec *c, const char *key, char path[static DATA_PATH_SIZE])
{
        map_string(c, key, path, DATA_PATH_SIZE);
        if (path[0] != '\0' && (path[0] != '/' || !text_is_sanitized(path)))
                reject(c, key, "must be set to an absolute path");
}

/* Maps a message for operators, which is truncated and sanitized instead of being rejected. */
static void map_display_text(struct json_map map, const char *key, char *text, size_t size)
{
        map.sanitizes = true;
        json_map_text(map, key, text, size);
        if (map.reading)
                text_sanitize(text);
}

static void validate_number(const struct codec *c, const char *key, json_int_t maximum)
{
        const json_t *json = get_field(c, key);

        if (json != nullptr &&
            (!json_is_integer(json) || json_integer_value(json) < 0 || json_integer_value(json) > maximum))
                reject(c, key, "must be set to a non-negative integer within its allowed range");
}

static void validate_enum(const struct codec *c, const char *key, const char *const *names, int count)
{
        if (json_get_enum(c->map.json, key, names, count) == -1)
                reject(c, key, "is missing, or has a value that this version of haven does not recognize");
}

#define MAP_NUMBER(c, key, field, maximum)                                                                   \
        (JSON_MAP_INT((c)->map, key, field), validate_number(c, key, maximum))
#define MAP_ENUM(c, key, field, names)                                                                       \
        (JSON_MAP_ENUM((c)->map, key, field, names), validate_enum(c, key, names, ARRAY_SIZE(names)))

static void map_epoch(const struct codec *c, const char *key, struct epoch *epoch)
{
        char text[DATA_EPOCH_TEXT_SIZE];

        if (!c->map.reading)
                json_map_write(c->map, key,
                               epoch_is_none(*epoch) ? json_null()
                                                     : json_string(data_epoch_format(*epoch, text)));
        else if (get_field(c, key) != nullptr &&
                 data_epoch_parse(json_get_string(c->map.json, key), epoch) != 0)
                reject(c, key, "must be set to two integers joined by a dot, such as 3.1");
}

enum unknown_node { UNKNOWN_IS_ERROR, UNKNOWN_IS_IGNORED };

/* Maps a bit mask to a list of node names. */
static void map_nodes(const struct codec *c, const char *key, uint64_t *mask, enum unknown_node unknown)
{
        if (!c->map.reading) {
                json_t *list = json_array();
                for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                        if (*mask >> i & 1 && c->settings->node[i].name[0] != '\0')
                                json_array_append_new(list, json_string(c->settings->node[i].name));
                json_map_write(c->map, key, list);
                return;
        }
        const json_t *names = get_field(c, key);
        if (names != nullptr && !json_is_array(names))
                reject(c, key, "is not a list");
        for (size_t i = 0; i < json_array_size(names); i++) {
                const char *name = json_string_value(json_array_get(names, i));
                uint8_t node = data_node_find(c->settings, name);

                if (node != DATA_NO_NODE)
                        *mask |= UINT64_C(1) << node;
                else if (unknown == UNKNOWN_IS_ERROR || name == nullptr)
                        reject(c, key, "names a node that is not configured for this database");
        }
}

static void map_addresses(const struct codec *c, const char *key, struct data_addresses *addresses)
{
        char text[IP_TEXT_SIZE];

        if (!has_field(c, key, addresses->count > 0))
                return;
        if (!c->map.reading) {
                json_t *list = json_array();
                for (size_t i = 0; i < addresses->count; i++)
                        json_array_append_new(list, json_string(ip_format(&addresses->ip[i], text)));
                json_map_write(c->map, key, list);
                return;
        }
        const json_t *all = get_field(c, key);
        for (size_t i = 0; i < json_array_size(all); i++) {
                const char *address = json_string_value(json_array_get(all, i));

                if (i >= DATA_ADDRESSES_MAX || address == nullptr ||
                    ip_parse(address, &addresses->ip[i]) != 0) {
                        reject(c, key, "must be set to a list of valid IP addresses that is not too long");
                        return;
                }
                addresses->count = i + 1;
        }
}

static void map_node(const struct codec *c, struct data_settings *s, int index)
{
        struct data_node *node = &s->node[index];
        struct ip ip;

        map_name(c, "name", node->name);
        MAP_STRING(c, "address", node->address);
        if (has_field(c, "local", node->local[0] != '\0'))
                MAP_STRING(c, "local", node->local);
        if (has_field(c, "port", node->port != 0))
                MAP_NUMBER(c, "port", node->port, UINT16_MAX);
        if (data_node_find(s, node->name) != index)
                reject(c, "nodes", "lists a node without a name, or lists the same node twice");
        if (ip_parse(node->address, &ip) != 0)
                reject(c, "address", "must be set to a valid IP address");
        if (node->local[0] != '\0' && ip_parse(node->local, &ip) != 0)
                reject(c, "local", "must be a valid IP address");
}

static void map_node_list(const struct codec *c, struct data_settings *s)
{
        int count = DATA_NODES_MAX, mapped = 0;
        struct json_map list = json_map_array(c->map, "nodes", &count, DATA_NODES_MAX);

        if (!json_is_array(list.json) || json_array_size(list.json) > DATA_NODES_MAX)
                reject(c, "nodes", "must be a list of cluster nodes with at most 64 entries");
        for (int i = 0; i < count; i++) {
                if (!json_map_optional(list, s->node[i].name[0] != '\0'))
                        continue;
                struct codec element = nested_codec(c, json_map_element(list, mapped++));
                map_node(&element, s, i);
        }
}

static void map_settings(const struct codec *c, struct data_settings *s)
{
        char self[DATA_NAME_SIZE];

        text_copy(self, sizeof(self), s->self < DATA_NODES_MAX ? s->node[s->self].name : "");
        map_name(c, "cluster", s->cluster);
        map_name(c, "group", s->group);
        map_name(c, "resource", s->resource);
        map_name(c, "self", self);
        map_path(c, "data", s->data);
        MAP_NUMBER(c, "port", s->port, UINT16_MAX);
        map_path(c, "config", s->config);
        map_path(c, "programs", s->programs);
        map_name(c, "user", s->user);
        map_path(c, "memory", s->memory);
        MAP_STRING(c, "secret", s->secret);
        MAP_NUMBER(c, "start_timeout", s->start_timeout, UINT32_MAX);
        MAP_NUMBER(c, "stop_timeout", s->stop_timeout, UINT32_MAX);
        map_node_list(c, s);
        if (has_field(c, "tls", s->tls != DATA_TLS_PREFER))
                MAP_ENUM(c, "tls", s->tls, tls_mode_names);
        if (has_field(c, "ca", s->tls != DATA_TLS_PREFER))
                map_path(c, "ca", s->ca);
        if (json_map_optional(c->map, s->needs_tls))
                JSON_MAP_BOOL(c->map, "needs_tls", s->needs_tls);
        map_addresses(c, "virtual_ips", &s->virtual_ips);
        map_addresses(c, "sources", &s->sources);
        if (json_map_optional(c->map, s->disk[0] != '\0')) {
                map_path(c, "disk", s->disk);
                map_name(c, "filesystem", s->filesystem);
                JSON_MAP_BOOL(c->map, "keep", s->keep);
        }
        if (!c->map.reading)
                return;
        s->self = data_node_find(s, self);
        if (s->self == DATA_NO_NODE)
                reject(c, "self", "(the name of this node) is missing from the list 'nodes'");
        if (s->data[0] == '\0' || s->memory[0] == '\0' || s->user[0] == '\0' || s->secret[0] == '\0')
                reject(c, "settings",
                       "lacks a required field: 'data' (data directory), 'memory' (state file), 'user' or 'secret'");
}

static void map_owner(const struct codec *c, uint8_t *owner)
{
        if (!c->map.reading) {
                const char *name = *owner < DATA_NODES_MAX ? c->settings->node[*owner].name : "";
                json_map_write(c->map, "owner", name[0] == '\0' ? json_null() : json_string(name));
                return;
        }
        *owner = data_node_find(c->settings, json_get_string(c->map.json, "owner"));
        if (*owner == DATA_NO_NODE && get_field(c, "owner") != nullptr)
                reject(c, "owner", "(the primary) names a node that is not configured for this database");
}

static void map_desired_state(const struct codec *c, struct data_desired_state *want)
{
        MAP_ENUM(c, "want", want->goal, goal_names);
        map_epoch(c, "epoch", &want->epoch);
        map_owner(c, &want->owner);
        map_nodes(c, "wait", &want->wait, UNKNOWN_IS_ERROR);
        map_nodes(c, "may_join", &want->may_join, UNKNOWN_IS_ERROR);
        map_nodes(c, "set", &want->set, UNKNOWN_IS_ERROR);
        MAP_NUMBER(c, "serial", want->serial, UINT32_MAX);
        JSON_MAP_BOOL(c->map, "committed", want->committed);
        JSON_MAP_BOOL(c->map, "mark", want->mark);
        if (has_field(c, "begin", true))
                MAP_ENUM(c, "begin", want->begin, start_mode_names);
        JSON_MAP_BOOL(c->map, "alone", want->alone);
        JSON_MAP_BOOL(c->map, "lost", want->lost);
        MAP_NUMBER(c, "order", want->order, INT64_MAX);
        MAP_STRING(c, "document", want->document);
        map_epoch(c, "switchover", &want->switchover);
        JSON_MAP_BOOL(c->map, "strict", want->strict);
        map_nodes(c, "asynchronous", &want->asynchronous, UNKNOWN_IS_IGNORED);
        MAP_NUMBER(c, "delay", want->delay, UINT32_MAX / 1000);
        map_epoch(c, "hung", &want->hung);
        map_epoch(c, "choice", &want->choice);
        JSON_MAP_BOOL(c->map, "manual_restart", want->manual_restart);
        JSON_MAP_BOOL(c->map, "evict", want->evict);
        JSON_MAP_BOOL(c->map, "stale", want->stale);
        JSON_MAP_BOOL(c->map, "superseded", want->superseded);
        map_nodes(c, "source", &want->source, UNKNOWN_IS_IGNORED);
        if (json_map_optional(c->map, want->slow != 0))
                map_nodes(c, "slow", &want->slow, UNKNOWN_IS_IGNORED);
        if (json_map_optional(c->map, want->has_older_peer))
                JSON_MAP_BOOL(c->map, "older_peer", want->has_older_peer);
        if (json_map_optional(c->map, want->moving))
                JSON_MAP_BOOL(c->map, "moving", want->moving);
        if (json_map_optional(c->map, want->stays))
                JSON_MAP_BOOL(c->map, "stays", want->stays);
        if (json_map_optional(c->map, want->lineage != 0))
                MAP_NUMBER(c, "lineage", want->lineage, UINT32_MAX);
        if (json_map_optional(c->map, want->unconfirmed))
                JSON_MAP_BOOL(c->map, "unconfirmed", want->unconfirmed);
        if (!text_is_sanitized(want->document))
                reject(c, "document", "contains control characters or invalid UTF-8");
        if (want->goal == DATA_GOAL_PRIMARY && epoch_is_none(want->epoch))
                reject(c, "epoch",
                       "(the promotion number) is missing from a request to make this node the primary");
        if (c->settings == nullptr)
                reject(c, "want",
                       "(the requested database role) arrived too early: the message with the database settings must come first");
}

static void map_progress(const struct codec *c, struct data_replica_progress *progress)
{
        MAP_ENUM(c, "state", progress->stream, stream_state_names);
        MAP_NUMBER(c, "behind_bytes", progress->behind_bytes, INT64_MAX);
        MAP_NUMBER(c, "behind_seconds", progress->behind_seconds, UINT32_MAX);
}

static void map_replicas(const struct codec *c, struct data_observed_state *is)
{
        int count = 0;
        struct json_map list = json_map_array(c->map, "copies", &count, INT32_MAX);

        if (!c->map.reading) {
                for (uint8_t node = 0; node < DATA_NODES_MAX; node++) {
                        if (!(is->reported_replicas >> node & 1) || c->settings->node[node].name[0] == '\0')
                                continue;
                        struct codec element = nested_codec(c, json_map_element(list, count++));
                        json_map_write(element.map, "name", json_string(c->settings->node[node].name));
                        map_progress(&element, &is->replica[node]);
                }
                return;
        }
        for (int i = 0; i < count; i++) {
                struct codec element = nested_codec(c, json_map_element(list, i));
                uint8_t node = data_node_find(c->settings, json_get_string(element.map.json, "name"));

                if (node == DATA_NO_NODE)
                        continue;
                is->reported_replicas |= UINT64_C(1) << node;
                map_progress(&element, &is->replica[node]);
        }
}

static void map_observed_state(const struct codec *c, struct data_observed_state *is)
{
        MAP_ENUM(c, "role", is->role, role_names);
        map_epoch(c, "epoch", &is->epoch);
        map_epoch(c, "left", &is->left);
        MAP_ENUM(c, "data", is->data, replica_state_names);
        if (json_map_optional(c->map, is->lineage != 0))
                MAP_NUMBER(c, "lineage", is->lineage, UINT32_MAX);
        JSON_MAP_BOOL(c->map, "full", is->full);
        if (json_map_optional(c->map, is->write_ms != 0))
                MAP_NUMBER(c, "write_ms", is->write_ms, UINT16_MAX);
        if (json_map_optional(c->map, is->port != 0))
                MAP_NUMBER(c, "port", is->port, UINT16_MAX);
        if (json_map_optional(c->map, is->lacks_tls))
                JSON_MAP_BOOL(c->map, "lacks_tls", is->lacks_tls);
        if (has_field(c, "lag", is->lag != DATA_LAG_UNKNOWN))
                MAP_NUMBER(c, "lag", is->lag, UINT32_MAX);
        else if (!c->map.reading)
                json_map_write(c->map, "lag", json_null());
        MAP_NUMBER(c, "position", is->position, INT64_MAX);
        map_display_text(c->map, "text", is->text, sizeof(is->text));
        MAP_NUMBER(c, "order", is->order, INT64_MAX);
        map_nodes(c, "waits", &is->waits, UNKNOWN_IS_IGNORED);
        map_nodes(c, "complete", &is->complete, UNKNOWN_IS_IGNORED);
        map_nodes(c, "answers", &is->answers, UNKNOWN_IS_IGNORED);
        map_replicas(c, is);
        struct json_map warnings = json_map_object(c->map, "warnings");
        for (int i = 0; i < DATA_WARNING_COUNT; i++)
                if (json_map_optional(warnings, is->warning[i][0] != '\0'))
                        map_display_text(warnings, warning_keys[i], is->warning[i], DATA_WARNING_SIZE);
        JSON_MAP_BOOL(c->map, "answers_unknown", is->answers_unknown);
        JSON_MAP_BOOL(c->map, "stalled", is->stalled);
        map_display_text(c->map, "probe_error", is->probe_error, sizeof(is->probe_error));
        JSON_MAP_BOOL(c->map, "behind", is->behind);
        json_int_t upgrade = is->upgrade;
        JSON_MAP_INT(c->map, "upgrade", upgrade);
        JSON_MAP_BOOL(c->map, "long_write", is->long_write);
        JSON_MAP_BOOL(c->map, "awaits_slots", is->awaits_slots);
        map_epoch(c, "caught_up", &is->caught_up);
        JSON_MAP_BOOL(c->map, "settled", is->settled);
        if (json_map_optional(c->map, is->left_on_request))
                JSON_MAP_BOOL(c->map, "left_on_request", is->left_on_request);
        if (json_map_optional(c->map, is->suspended))
                JSON_MAP_BOOL(c->map, "suspended", is->suspended);
        if (json_map_optional(c->map, is->out_of_service))
                JSON_MAP_BOOL(c->map, "out_of_service", is->out_of_service);
        if (!c->map.reading)
                return;
        is->complete &= is->waits;
        is->upgrade =
                upgrade >= 0 && upgrade <= DATA_UPGRADE_DUE ? (enum data_upgrade)upgrade : DATA_UPGRADE_NONE;
}

size_t data_settings_encode(const struct data_settings *s, char *text, size_t size)
{
        bool incomplete = false;
        struct json_map map = {.json = json_object(), .incomplete = &incomplete};

        map_settings(&(struct codec){.map = json_map_object(map, "settings")}, (struct data_settings *)s);
        return json_map_encode(map, text, size);
}

size_t data_desired_state_encode(const struct data_settings *s, const struct data_desired_state *want,
                                 char *text, size_t size)
{
        bool incomplete = false;
        struct json_map map = {.json = json_object(), .incomplete = &incomplete};

        map_desired_state(&(struct codec){.map = map, .settings = s}, (struct data_desired_state *)want);
        return json_map_encode(map, text, size);
}

size_t data_observed_state_encode(const struct data_settings *s, const struct data_observed_state *is,
                                  char *text, size_t size)
{
        bool incomplete = false;
        struct json_map map = {.json = json_object(), .incomplete = &incomplete};

        map_observed_state(&(struct codec){.map = map, .settings = s}, (struct data_observed_state *)is);
        return json_map_encode(map, text, size);
}

size_t data_event_encode(const char *event, char *text, size_t size)
{
        return json_encode_and_release(json_pack("{s:s}", "event", event), text, size);
}

static enum data_message_type decode_message(const struct codec *c, struct data_decoded_message *to)
{
        if (get_field(c, "settings") != nullptr) {
                struct codec settings = nested_codec(c, json_map_object(c->map, "settings"));
                memset(&to->settings, 0, sizeof(to->settings));
                map_settings(&settings, &to->settings);
                return DATA_MESSAGE_SETTINGS;
        }
        if (get_field(c, "want") != nullptr) {
                memset(&to->desired, 0, sizeof(to->desired));
                map_desired_state(c, &to->desired);
                return DATA_MESSAGE_DESIRED_STATE;
        }
        if (get_field(c, "role") != nullptr) {
                memset(&to->observed, 0, sizeof(to->observed));
                to->observed.lag = DATA_LAG_UNKNOWN;
                map_observed_state(c, &to->observed);
                return DATA_MESSAGE_OBSERVED_STATE;
        }
        if (json_is_string(get_field(c, "event"))) {
                map_display_text(c->map, "event", to->event, sizeof(to->event));
                return DATA_MESSAGE_EVENT;
        }
        reject(c, "message", "contains none of the expected fields 'settings', 'want', 'role' and 'event'");
        return DATA_MESSAGE_INVALID;
}

enum data_message_type data_message_decode(const struct data_settings *s, const char *text, size_t n,
                                           struct data_decoded_message *ret_read)
{
        json_error_t error;
        json_auto_t *json = json_loadb(text, n, JSON_REJECT_DUPLICATES, &error);
        struct codec c = {.map = json_map_reader(json), .settings = s, .decoded = ret_read};
        enum data_message_type message = DATA_MESSAGE_INVALID;

        ret_read->error[0] = '\0';
        if (json == nullptr)
                text_format(ret_read->error, sizeof(ret_read->error), "%s", error.text);
        else
                message = decode_message(&c, ret_read);
        return ret_read->error[0] == '\0' ? message : DATA_MESSAGE_INVALID;
}
