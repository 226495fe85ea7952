/* The value types for the settings `asynchronous`, `delay`, `never-promote` and `synchronous-strict`. */
#include "config/resource/replicas.h"

#include "base/text.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>

#define REPLICA_DELAY_MIN span_s(1)
#define REPLICA_DELAY_MAX span_s(14 * 24 * 3600) /* PostgreSQL accepts less than 25 days. */

/* Validates a node name through value_type_nodes, so that the errors match those of every other list of
 * nodes. */
static int validate_node_name(const struct setting_target *to, const char *name, char *why, size_t size)
{
        struct list {
                uint8_t node[1];
                size_t count;
        } list = {.node = {0}, .count = 0};
        const struct config_setting setting = {.count_offset = offsetof(struct list, count)};

        return value_type_nodes.parse(&setting, &(struct setting_target){&list, to->config}, name, why, size);
}

/* Finds or adds the entry of a node. Returns NULL if there is no such node. */
static struct config_replica *find_or_add_replica(const struct setting_target *to, const char *name,
                                                  char *why, size_t size)
{
        struct config_resource *r = to->object;
        size_t at = 0;

        if (validate_node_name(to, name, why, size) != 0)
                return nullptr;
        while (at < r->database.replica_count && strcmp(r->database.replica[at].node, name) < 0)
                at++;
        if (at == r->database.replica_count || strcmp(r->database.replica[at].node, name) != 0) {
                memmove(r->database.replica + at + 1, r->database.replica + at,
                        (r->database.replica_count++ - at) * sizeof(r->database.replica[0]));
                r->database.replica[at] = (struct config_replica){0};
                text_copy(r->database.replica[at].node, sizeof(r->database.replica[at].node), name);
        }
        return &r->database.replica[at];
}

static int set_flag_once(bool *flag, char *why, size_t size)
{
        if (*flag)
                return value_reject(why, size, "is listed twice");
        *flag = true;
        return 0;
}

static int parse_asynchronous(const struct config_setting *setting, const struct setting_target *to,
                              const char *text, char *why, size_t size)
{
        struct config_replica *e = find_or_add_replica(to, text, why, size);

        return e ? set_flag_once(&e->asynchronous, why, size) : -EINVAL;
}

static void format_asynchronous(const struct config_setting *setting, const struct setting_target *from,
                                struct value_strings *to)
{
        const struct config_resource *r = from->object;

        for (size_t i = 0; i < r->database.replica_count; i++)
                if (r->database.replica[i].asynchronous)
                        value_strings_add(to, "%s", r->database.replica[i].node);
}

const struct value_type value_type_asynchronous = {"nodes", parse_asynchronous, format_asynchronous};

static int parse_never_promote(const struct config_setting *setting, const struct setting_target *to,
                               const char *text, char *why, size_t size)
{
        struct config_replica *e = find_or_add_replica(to, text, why, size);

        return e ? set_flag_once(&e->never_promote, why, size) : -EINVAL;
}

static void format_never_promote(const struct config_setting *setting, const struct setting_target *from,
                                 struct value_strings *to)
{
        const struct config_resource *r = from->object;

        for (size_t i = 0; i < r->database.replica_count; i++)
                if (r->database.replica[i].never_promote)
                        value_strings_add(to, "%s", r->database.replica[i].node);
}

const struct value_type value_type_never_promote = {"nodes", parse_never_promote, format_never_promote};

static int parse_delay(const struct config_setting *setting, const struct setting_target *to,
                       const char *text, char *why, size_t size)
{
        const char *equals = strchr(text, '=');
        char name[2 * NAME_SIZE];
        span delay;

        if (!equals || equals == text || span_parse(equals + 1, &delay) < 0)
                return value_reject(
                        why, size,
                        "is not a node and a duration; write, for example, delay = {\"gamma=1h\"}");
        if (delay.us < REPLICA_DELAY_MIN.us || delay.us > REPLICA_DELAY_MAX.us ||
            delay.us % span_s(1).us != 0)
                return value_reject(why, size,
                                    "is not a valid delay; use whole seconds in the range 1s to 336h");
        text_format(name, sizeof(name), "%.*s", (int)(equals - text), text);
        struct config_replica *e = find_or_add_replica(to, name, why, size);
        if (!e || set_flag_once(&(bool){e->delay.us != 0}, why, size) != 0)
                return -EINVAL;
        e->delay = delay;
        return 0;
}

static void format_delay(const struct config_setting *setting, const struct setting_target *from,
                         struct value_strings *to)
{
        const struct config_resource *r = from->object;
        char text[SPAN_TEXT_SIZE];

        for (size_t i = 0; i < r->database.replica_count; i++)
                if (r->database.replica[i].delay.us != 0)
                        value_strings_add(to, "%s=%s", r->database.replica[i].node,
                                          value_span_text(r->database.replica[i].delay, text));
}

const struct value_type value_type_delays = {"delays", parse_delay, format_delay};

struct config_replica config_replica_for_node(const struct config_resource *database, const char *node)
{
        struct config_replica found = {0};

        for (size_t i = 0; i < config_as_database(database)->replica_count; i++)
                if (strcmp(config_as_database(database)->replica[i].node, node) == 0)
                        found = config_as_database(database)->replica[i];
        /* Add the implied settings. MariaDB and MySQL have only one synchronous replica, which must be able to take
         * over, so a replica that is never promoted is also asynchronous. */
        found.promoted_by_move = found.asynchronous && !found.never_promote && found.delay.us == 0;
        found.asynchronous |=
                found.delay.us != 0 || (found.never_promote && resource_kind_is_semisync(database->kind));
        found.never_promote |= found.asynchronous;
        return found;
}
