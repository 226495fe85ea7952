/* JSON encoding and decoding of the messages between haven-core and haven-data. Linked into both programs. */
#include "resource/database/protocol.h"

#include "base/json.h"
#include "base/text.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

static const char *const goal_names[DATA_GOAL_COUNT] = {"down", "follow", "lead"};
static const char *const start_mode_names[DATA_START_MODE_COUNT] = {"kept", "empty", "chosen"};
static const char *const role_names[DATA_ROLE_COUNT] = {"starting", "follower", "leader", "down", "failed"};
static const char *const replica_state_names[DATA_REPLICA_STATE_COUNT] = {"unknown", "none", "found",
                                                                          "marked", "stale"};
static const char *const tls_mode_names[DATA_TLS_MODE_COUNT] = {"prefer", "require", "verify"};
static const char *const stream_state_names[DATA_STREAM_STATE_COUNT] = {"away", "catching-up", "streaming"};

const char *data_epoch_format(struct epoch e, char text[static DATA_EPOCH_TEXT_SIZE])
{
        snprintf(text, DATA_EPOCH_TEXT_SIZE, "%" PRIu32 ".%" PRIu32, e.term, e.n);
        return text;
}

/* Parses a decimal number that must be followed directly by the character `stop`. */
static bool parse_u32(const char **at, char stop, uint32_t *ret)
{
        uint64_t value = 0;
        const char *start = *at;

        for (; **at >= '0' && **at <= '9' && value <= UINT32_MAX; (*at)++)
                value = value * 10 + (uint64_t)(**at - '0');
        if (*at == start || **at != stop || value > UINT32_MAX)
                return false;
        *ret = (uint32_t)value;
        return true;
}

int data_epoch_parse(const char *text, struct epoch *ret_epoch)
{
        struct epoch e;

        if (!parse_u32(&text, '.', &e.term))
                return -EINVAL;
        text++;
        if (!parse_u32(&text, '\0', &e.n))
                return -EINVAL;
        *ret_epoch = e;
        return 0;
}

uint8_t data_node_find(const struct data_settings *s, const char *name)
{
        for (uint8_t i = 0; s != NULL && name != NULL && name[0] != '\0' && i < DATA_NODES_MAX; i++)
                if (strcmp(s->node[i].name, name) == 0)
                        return i;
        return DATA_NO_NODE;
}

/* Encoding. */

static json_t *epoch_to_json(struct epoch e)
{
        char text[DATA_EPOCH_TEXT_SIZE];

        return epoch_is_none(e) ? json_null() : json_string(data_epoch_format(e, text));
}

static json_t *node_mask_to_json(const struct data_settings *s, uint64_t mask)
{
        json_t *names = json_array();

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (mask >> i & 1 && s->node[i].name[0] != '\0')
                        json_array_append_new(names, json_string(s->node[i].name));
        return names;
}

static json_t *nodes_to_json(const struct data_settings *s)
{
        json_t *nodes = json_array();

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                if (s->node[i].name[0] == '\0')
                        continue;
                json_t *node =
                        json_pack("{s:s, s:s}", "name", s->node[i].name, "address", s->node[i].address);
                if (s->node[i].local[0] != '\0')
                        json_object_set_new(node, "local", json_string(s->node[i].local));
                if (s->node[i].port != 0)
                        json_object_set_new(node, "port", json_integer(s->node[i].port));
                json_array_append_new(nodes, node);
        }
        return nodes;
}

static json_t *addresses_to_json(const struct data_addresses *list)
{
        json_t *json = json_array();
        char text[IP_TEXT_SIZE];

        for (size_t i = 0; i < list->count; i++)
                json_array_append_new(json, json_string(ip_format(&list->ip[i], text)));
        return json;
}

size_t data_settings_encode(const struct data_settings *s, char *text, size_t size)
{
        json_t *json = json_pack("{s:s, s:s, s:s, s:s, s:s, s:i, s:s, s:s, s:s, s:s, s:s, s:I, s:I, s:o}",
                                 "cluster", s->cluster, "group", s->group, "resource", s->resource, "self",
                                 s->self < DATA_NODES_MAX ? s->node[s->self].name : "", "data", s->data,
                                 "port", (int)s->port, "config", s->config, "programs", s->programs, "user",
                                 s->user, "memory", s->memory, "secret", s->secret, "start_timeout",
                                 (json_int_t)s->start_timeout, "stop_timeout", (json_int_t)s->stop_timeout,
                                 "nodes", nodes_to_json(s));

        if (json != NULL && s->tls != DATA_TLS_PREFER) {
                json_object_set_new(json, "tls", json_string(tls_mode_names[s->tls]));
                json_object_set_new(json, "ca", json_string(s->ca));
        }
        if (json != NULL && s->virtual_ips.count > 0)
                json_object_set_new(json, "virtual_ips", addresses_to_json(&s->virtual_ips));
        if (json != NULL && s->sources.count > 0)
                json_object_set_new(json, "sources", addresses_to_json(&s->sources));
        if (json != NULL && s->disk[0] != '\0') {
                json_object_set_new(json, "disk", json_string(s->disk));
                json_object_set_new(json, "filesystem", json_string(s->filesystem));
                json_object_set_new(json, "keep", json_boolean(s->keep));
        }
        return json_encode_and_release(json == NULL ? NULL : json_pack("{s:o}", "settings", json), text,
                                       size);
}

size_t data_desired_state_encode(const struct data_settings *s, const struct data_desired_state *want,
                                 char *text, size_t size)
{
        const char *owner = want->owner < DATA_NODES_MAX ? s->node[want->owner].name : "";

        json_t *json = json_pack(
                "{s:s, s:o, s:o, s:o, s:o, s:o, s:I, s:b, s:b, s:s, s:b, s:b, s:I, s:s}", "want",
                goal_names[want->goal], "epoch", epoch_to_json(want->epoch), "owner",
                owner[0] == '\0' ? json_null() : json_string(owner), "wait", node_mask_to_json(s, want->wait),
                "may_join", node_mask_to_json(s, want->may_join), "set", node_mask_to_json(s, want->set),
                "serial", (json_int_t)want->serial, "committed", (int)want->committed, "mark",
                (int)want->mark, "begin", start_mode_names[want->begin], "alone", (int)want->alone, "lost",
                (int)want->lost, "order", (json_int_t)want->order, "document", want->document);

        json_object_set_new(json, "switchover", epoch_to_json(want->switchover));
        json_object_set_new(json, "strict", json_boolean(want->strict));
        json_object_set_new(json, "asynchronous", node_mask_to_json(s, want->asynchronous));
        json_object_set_new(json, "delay", json_integer(want->delay));
        json_object_set_new(json, "hung", epoch_to_json(want->hung));
        json_object_set_new(json, "choice", epoch_to_json(want->choice));
        json_object_set_new(json, "manual_restart", json_boolean(want->manual_restart));
        json_object_set_new(json, "evict", json_boolean(want->evict));
        json_object_set_new(json, "stale", json_boolean(want->stale));
        json_object_set_new(json, "source", node_mask_to_json(s, want->source));
        return json_encode_and_release(json, text, size);
}

static json_t *replicas_to_json(const struct data_settings *s, const struct data_observed_state *is)
{
        json_t *list = json_array();

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                const struct data_replica_progress *f = &is->replica[i];

                if (is->reported_replicas >> i & 1 && s->node[i].name[0] != '\0')
                        json_array_append_new(list,
                                              json_pack("{s:s, s:s, s:I, s:I}", "name", s->node[i].name,
                                                        "state", stream_state_names[f->stream],
                                                        "behind_bytes", (json_int_t)f->behind_bytes,
                                                        "behind_seconds", (json_int_t)f->behind_seconds));
        }
        return list;
}

static json_t *lag_to_json(uint32_t lag)
{
        return lag == DATA_LAG_UNKNOWN ? json_null() : json_integer(lag);
}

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
};

static json_t *warnings_to_json(const struct data_observed_state *is)
{
        json_t *json = json_object();

        for (int i = 0; json != NULL && i < DATA_WARNING_COUNT; i++)
                if (is->warning[i][0] != '\0')
                        json_object_set_new(json, warning_keys[i], json_string(is->warning[i]));
        return json;
}

size_t data_observed_state_encode(const struct data_settings *s, const struct data_observed_state *is,
                                  char *text, size_t size)
{
        json_t *json = json_pack(
                "{s:s, s:o, s:o, s:s, s:b, s:o, s:I, s:s, s:I, s:o, s:o, s:o, s:o, s:o}", "role",
                role_names[is->role], "epoch", epoch_to_json(is->epoch), "left", epoch_to_json(is->left),
                "data", replica_state_names[is->data], "full", is->full, "lag", lag_to_json(is->lag),
                "position", (json_int_t)is->position, "text", is->text, "order", (json_int_t)is->order,
                "waits", node_mask_to_json(s, is->waits), "complete", node_mask_to_json(s, is->complete),
                "answers", node_mask_to_json(s, is->answers), "copies", replicas_to_json(s, is), "warnings",
                warnings_to_json(is));

        json_object_set_new(json, "answers_unknown", json_boolean(is->answers_unknown));
        json_object_set_new(json, "stalled", json_boolean(is->stalled));
        json_object_set_new(json, "probe_error", json_string(is->probe_error));
        json_object_set_new(json, "behind", json_boolean(is->behind));
        json_object_set_new(json, "upgrade", json_integer(is->upgrade));
        json_object_set_new(json, "long_write", json_boolean(is->long_write));
        json_object_set_new(json, "awaits_slots", json_boolean(is->awaits_slots));
        json_object_set_new(json, "caught_up", epoch_to_json(is->caught_up));
        json_object_set_new(json, "settled", json_boolean(is->settled));
        return json_encode_and_release(json, text, size);
}

size_t data_event_encode(const char *event, char *text, size_t size)
{
        return json_encode_and_release(json_pack("{s:s}", "event", event), text, size);
}

/* The state while one JSON message is decoded. Only the first error is recorded in `error`. */

struct decoder {
        const json_t *json;
        const struct data_settings *s;
        char *error;
        size_t error_size;
};

static void set_decode_error(struct decoder *r, const char *key, const char *what)
{
        if (r->error[0] == '\0')
                text_format(r->error, r->error_size, "'%s' %s", key, what);
}

/* Returns the value of `key`, or NULL if the key is missing or null. */
static const json_t *get_field(const struct decoder *r, const char *key)
{
        const json_t *json = json_object_get(r->json, key);

        return json_is_null(json) ? NULL : json;
}

static void read_string(struct decoder *r, const char *key, char *to, size_t size)
{
        const json_t *json = get_field(r, key);

        to[0] = '\0';
        if (json == NULL)
                return;
        if (!json_is_string(json))
                set_decode_error(r, key, "is not a string");
        else if (!text_copy(to, size, json_string_value(json)))
                set_decode_error(r, key, "is too long");
}

static void read_name(struct decoder *r, const char *key, char to[static DATA_NAME_SIZE])
{
        read_string(r, key, to, DATA_NAME_SIZE);
        if (to[0] != '\0' && !text_is_valid_name(to))
                set_decode_error(
                        r, key,
                        "is set to an invalid name; a name consists of letters, digits, '.', '_' and '-', and starts with a letter or digit");
}

static void read_path(struct decoder *r, const char *key, char to[static DATA_PATH_SIZE])
{
        read_string(r, key, to, DATA_PATH_SIZE);
        if (to[0] != '\0' && (to[0] != '/' || !text_is_sanitized(to)))
                set_decode_error(r, key, "must be set to an absolute path");
}

static uint64_t read_number(struct decoder *r, const char *key, uint64_t maximum)
{
        const json_t *json = get_field(r, key);

        if (json == NULL)
                return 0;
        if (json_is_integer(json) && json_integer_value(json) >= 0 &&
            (uint64_t)json_integer_value(json) <= maximum)
                return (uint64_t)json_integer_value(json);
        set_decode_error(r, key, "must be set to a non-negative integer within its allowed range");
        return 0;
}

static int read_enum(struct decoder *r, const char *key, const char *const *words, int n)
{
        int word = json_get_enum(r->json, key, words, n);

        if (word == -1)
                set_decode_error(r, key,
                                 "is missing, or has a value that this version of haven does not recognize");
        return word == -1 ? 0 : word;
}

static struct epoch read_epoch(struct decoder *r, const char *key)
{
        const json_t *json = get_field(r, key);
        struct epoch e = {0};

        if (json != NULL && (!json_is_string(json) || data_epoch_parse(json_string_value(json), &e) != 0))
                set_decode_error(r, key, "must be set to two integers joined by a dot, such as 3.1");
        return e;
}

/* Converts a list of node names to a bit mask. With `strict`, an unknown name is an error. */
static uint64_t read_node_mask(struct decoder *r, const char *key, bool strict)
{
        const json_t *names = get_field(r, key), *name;
        uint64_t mask = 0;
        size_t i;

        if (names != NULL && !json_is_array(names))
                set_decode_error(r, key, "is not a list");
        json_array_foreach(names, i, name)
        {
                uint8_t node = data_node_find(r->s, json_string_value(name));

                if (node != DATA_NO_NODE)
                        mask |= UINT64_C(1) << node;
                else if (strict || !json_is_string(name))
                        set_decode_error(r, key, "names a node that is not configured for this database");
        }
        return mask;
}

static void read_node_list(struct decoder *r, struct data_settings *s)
{
        const json_t *nodes = get_field(r, "nodes"), *node;
        size_t i;

        if (!json_is_array(nodes) || json_array_size(nodes) > DATA_NODES_MAX) {
                set_decode_error(r, "nodes", "must be a list of cluster nodes with at most 64 entries");
                return;
        }
        json_array_foreach(nodes, i, node)
        {
                struct decoder inner = {.json = node, .error = r->error, .error_size = r->error_size};
                char name[DATA_NAME_SIZE];
                struct ip ip;

                read_name(&inner, "name", name);
                read_string(&inner, "address", s->node[i].address, sizeof(s->node[i].address));
                read_string(&inner, "local", s->node[i].local, sizeof(s->node[i].local));
                s->node[i].port = (uint16_t)read_number(&inner, "port", UINT16_MAX);
                if (name[0] == '\0' || data_node_find(s, name) != DATA_NO_NODE)
                        set_decode_error(r, "nodes",
                                         "lists a node without a name, or lists the same node twice");
                if (ip_parse(s->node[i].address, &ip) != 0)
                        set_decode_error(r, "address", "must be set to a valid IP address");
                if (s->node[i].local[0] != '\0' && ip_parse(s->node[i].local, &ip) != 0)
                        set_decode_error(r, "local", "must be a valid IP address");
                memcpy(s->node[i].name, name, sizeof(name));
        }
}

static void read_addresses(struct decoder *r, const char *key, struct data_addresses *list)
{
        const json_t *all = get_field(r, key), *one;
        size_t i;

        json_array_foreach(all, i, one)
        {
                if (i >= DATA_ADDRESSES_MAX || !json_is_string(one) ||
                    ip_parse(json_string_value(one), &list->ip[i]) != 0) {
                        set_decode_error(r, key,
                                         "must be set to a list of valid IP addresses that is not too long");
                        return;
                }
                list->count = i + 1;
        }
}

static void read_settings(struct decoder *r, struct data_settings *s)
{
        char self[DATA_NAME_SIZE];

        memset(s, 0, sizeof(*s));
        read_name(r, "cluster", s->cluster);
        read_name(r, "group", s->group);
        read_name(r, "resource", s->resource);
        read_name(r, "self", self);
        read_name(r, "user", s->user);
        read_path(r, "data", s->data);
        read_path(r, "config", s->config);
        read_path(r, "programs", s->programs);
        read_path(r, "memory", s->memory);
        read_path(r, "disk", s->disk);
        read_name(r, "filesystem", s->filesystem);
        s->keep = json_is_true(get_field(r, "keep"));
        read_string(r, "secret", s->secret, sizeof(s->secret));
        s->port = (uint16_t)read_number(r, "port", UINT16_MAX);
        s->start_timeout = (uint32_t)read_number(r, "start_timeout", UINT32_MAX);
        s->stop_timeout = (uint32_t)read_number(r, "stop_timeout", UINT32_MAX);
        if (get_field(r, "tls") != NULL)
                s->tls = (enum data_tls_mode)read_enum(r, "tls", tls_mode_names, DATA_TLS_MODE_COUNT);
        read_path(r, "ca", s->ca);
        read_addresses(r, "virtual_ips", &s->virtual_ips);
        read_addresses(r, "sources", &s->sources);
        read_node_list(r, s);
        s->self = data_node_find(s, self);
        if (s->self == DATA_NO_NODE)
                set_decode_error(r, "self", "(the name of this node) is missing from the list 'nodes'");
        if (s->data[0] == '\0' || s->memory[0] == '\0' || s->user[0] == '\0' || s->secret[0] == '\0')
                set_decode_error(
                        r, "settings",
                        "lacks a required field: 'data' (data directory), 'memory' (state file), 'user' or 'secret'");
}

static void read_desired_state(struct decoder *r, struct data_desired_state *w)
{
        const json_t *owner = get_field(r, "owner");

        *w = (struct data_desired_state){
                .goal = (enum data_goal)read_enum(r, "want", goal_names, DATA_GOAL_COUNT),
                .epoch = read_epoch(r, "epoch"),
                .owner = DATA_NO_NODE,
                .wait = read_node_mask(r, "wait", true),
                .set = read_node_mask(r, "set", true),
                .serial = (uint32_t)read_number(r, "serial", UINT32_MAX),
                .may_join = read_node_mask(r, "may_join", true),
                .strict = json_is_true(get_field(r, "strict")),
                .asynchronous = read_node_mask(r, "asynchronous", false),
                .delay = (uint32_t)read_number(r, "delay", UINT32_MAX / 1000),
                .committed = json_is_true(get_field(r, "committed")),
                .mark = json_is_true(get_field(r, "mark")),
                .alone = json_is_true(get_field(r, "alone")),
                .lost = json_is_true(get_field(r, "lost")),
                .manual_restart = json_is_true(get_field(r, "manual_restart")),
                .evict = json_is_true(get_field(r, "evict")),
                .order = read_number(r, "order", INT64_MAX)};
        w->switchover = read_epoch(r, "switchover");
        w->hung = read_epoch(r, "hung");
        w->choice = read_epoch(r, "choice");
        w->source = read_node_mask(r, "source", false);
        w->stale = json_is_true(get_field(r, "stale"));
        read_string(r, "document", w->document, sizeof(w->document));
        if (!text_is_sanitized(w->document))
                set_decode_error(r, "document", "contains control characters or invalid UTF-8");
        if (get_field(r, "begin") != NULL)
                w->begin =
                        (enum data_start_mode)read_enum(r, "begin", start_mode_names, DATA_START_MODE_COUNT);
        if (owner != NULL) {
                w->owner = data_node_find(r->s, json_string_value(owner));
                if (w->owner == DATA_NO_NODE)
                        set_decode_error(
                                r, "owner",
                                "(the primary) names a node that is not configured for this database");
        }
        if (w->goal == DATA_GOAL_PRIMARY && epoch_is_none(w->epoch))
                set_decode_error(
                        r, "epoch",
                        "(the promotion number) is missing from a request to make this node the primary");
        if (r->s == NULL)
                set_decode_error(
                        r, "want",
                        "(the requested database role) arrived too early: the message with the database settings must come first");
}

static void read_replica_progress(struct decoder *r, struct data_observed_state *is)
{
        const json_t *list = get_field(r, "copies"), *one;
        size_t i;

        json_array_foreach(list, i, one)
        {
                struct decoder inner = {.json = one, .error = r->error, .error_size = r->error_size};
                uint8_t node = data_node_find(r->s, json_string_value(json_object_get(one, "name")));

                if (node == DATA_NO_NODE)
                        continue;
                is->reported_replicas |= UINT64_C(1) << node;
                is->replica[node] = (struct data_replica_progress){
                        .stream = (enum data_stream_state)read_enum(&inner, "state", stream_state_names,
                                                                    DATA_STREAM_STATE_COUNT),
                        .behind_bytes = read_number(&inner, "behind_bytes", INT64_MAX),
                        .behind_seconds = (uint32_t)read_number(&inner, "behind_seconds", UINT32_MAX)};
        }
}

/* Reads a message for operators. A text that is too long is truncated instead of being rejected. */
static void read_display_text(const struct decoder *r, const char *key, char to[static DATA_TEXT_SIZE])
{
        const char *text = json_string_value(get_field(r, key));

        text_copy(to, DATA_TEXT_SIZE, text == NULL ? "" : text);
        text_sanitize(to);
}

static void read_warnings(const struct decoder *r, struct data_observed_state *is)
{
        for (int i = 0; i < DATA_WARNING_COUNT; i++) {
                const char *text =
                        json_string_value(json_object_get(get_field(r, "warnings"), warning_keys[i]));

                text_copy(is->warning[i], DATA_WARNING_SIZE, text == NULL ? "" : text);
                text_sanitize(is->warning[i]);
        }
}

static void read_observed_state(struct decoder *r, struct data_observed_state *is)
{
        memset(is, 0, sizeof(*is));
        is->role = (enum data_role)read_enum(r, "role", role_names, DATA_ROLE_COUNT);
        is->epoch = read_epoch(r, "epoch");
        is->left = read_epoch(r, "left");
        is->data =
                (enum data_replica_state)read_enum(r, "data", replica_state_names, DATA_REPLICA_STATE_COUNT);
        is->full = json_is_true(get_field(r, "full"));
        is->lag =
                get_field(r, "lag") == NULL ? DATA_LAG_UNKNOWN : (uint32_t)read_number(r, "lag", UINT32_MAX);
        is->position = read_number(r, "position", INT64_MAX);
        read_display_text(r, "text", is->text);
        is->order = read_number(r, "order", INT64_MAX);
        is->waits = read_node_mask(r, "waits", false);
        is->complete = read_node_mask(r, "complete", false) & is->waits;
        is->answers = read_node_mask(r, "answers", false);
        is->answers_unknown = json_is_true(get_field(r, "answers_unknown"));
        is->stalled = json_is_true(get_field(r, "stalled"));
        is->behind = json_is_true(get_field(r, "behind"));
        const char *probe_error = json_string_value(get_field(r, "probe_error"));
        text_copy(is->probe_error, sizeof(is->probe_error), probe_error == NULL ? "" : probe_error);
        text_sanitize(is->probe_error);
        json_int_t upgrade = json_integer_value(get_field(r, "upgrade"));
        is->upgrade =
                upgrade >= 0 && upgrade <= DATA_UPGRADE_DUE ? (enum data_upgrade)upgrade : DATA_UPGRADE_NONE;
        is->long_write = json_is_true(get_field(r, "long_write"));
        is->awaits_slots = json_is_true(get_field(r, "awaits_slots"));
        is->caught_up = read_epoch(r, "caught_up");
        is->settled = json_is_true(get_field(r, "settled"));
        read_replica_progress(r, is);
        read_warnings(r, is);
}

static enum data_message_type decode_message(struct decoder *r, struct data_decoded_message *to)
{
        if (get_field(r, "settings") != NULL) {
                r->json = get_field(r, "settings");
                read_settings(r, &to->settings);
                return DATA_MESSAGE_SETTINGS;
        }
        if (get_field(r, "want") != NULL) {
                read_desired_state(r, &to->desired);
                return DATA_MESSAGE_DESIRED_STATE;
        }
        if (get_field(r, "role") != NULL) {
                read_observed_state(r, &to->observed);
                return DATA_MESSAGE_OBSERVED_STATE;
        }
        if (json_is_string(get_field(r, "event"))) {
                read_display_text(r, "event", to->event);
                return DATA_MESSAGE_EVENT;
        }
        set_decode_error(r, "message",
                         "contains none of the expected fields 'settings', 'want', 'role' and 'event'");
        return DATA_MESSAGE_INVALID;
}

enum data_message_type data_message_decode(const struct data_settings *s, const char *text, size_t n,
                                           struct data_decoded_message *ret_read)
{
        json_error_t error;
        json_t *json = json_loadb(text, n, JSON_REJECT_DUPLICATES, &error);
        struct decoder r = {
                .json = json, .s = s, .error = ret_read->error, .error_size = sizeof(ret_read->error)};
        enum data_message_type message = DATA_MESSAGE_INVALID;

        ret_read->error[0] = '\0';
        if (json == NULL)
                text_format(ret_read->error, sizeof(ret_read->error), "%s", error.text);
        else
                message = decode_message(&r, ret_read);
        json_decref(json);
        return ret_read->error[0] == '\0' ? message : DATA_MESSAGE_INVALID;
}
