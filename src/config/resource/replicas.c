/* The value types for the settings `asynchronous`, `delay`, `never-promote` and `synchronous-strict`. */
#include "config/resource/replicas.h"

#include "base/text.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>

#define DELAY_LEAST span_s(1)
#define DELAY_MOST  span_s(14 * 24 * 3600) /* PostgreSQL accepts less than 25 days. */

/* Validates a node name through type_nodes, so that the errors match those of every other list of nodes. */
static int check_node(const struct target *to, const char *name, char *why, size_t size)
{
        struct list {
                uint8_t node[1];
                size_t count;
        } list = {.node = {0}, .count = 0};
        const struct word w = {.count_offset = offsetof(struct list, count)};

        return type_nodes.set(&w, &(struct target){&list, to->config}, name, why, size);
}

/* Finds or adds the entry of a node. Returns NULL if there is no such node. */
static struct config_replica *entry_of(const struct target *to, const char *name, char *why, size_t size)
{
        struct config_resource *r = to->object;
        size_t at = 0;

        if (check_node(to, name, why, size) != 0)
                return NULL;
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

static int set_once(bool *flag, char *why, size_t size)
{
        if (*flag) {
                text_copy(why, size, "is listed twice");
                return -EINVAL;
        }
        *flag = true;
        return 0;
}

static int asynchronous_set(const struct word *w, const struct target *to, const char *text, char *why,
                            size_t size)
{
        struct config_replica *e = entry_of(to, text, why, size);

        return e ? set_once(&e->asynchronous, why, size) : -EINVAL;
}

static void asynchronous_put(const struct word *w, const struct target *from, struct texts *to)
{
        const struct config_resource *r = from->object;

        for (size_t i = 0; i < r->database.replica_count; i++)
                if (r->database.replica[i].asynchronous)
                        texts_add(to, "%s", r->database.replica[i].node);
}

const struct value_type type_asynchronous = {"nodes", asynchronous_set, asynchronous_put};

static int never_promote_set(const struct word *w, const struct target *to, const char *text, char *why,
                             size_t size)
{
        struct config_replica *e = entry_of(to, text, why, size);

        return e ? set_once(&e->never_promote, why, size) : -EINVAL;
}

static void never_promote_put(const struct word *w, const struct target *from, struct texts *to)
{
        const struct config_resource *r = from->object;

        for (size_t i = 0; i < r->database.replica_count; i++)
                if (r->database.replica[i].never_promote)
                        texts_add(to, "%s", r->database.replica[i].node);
}

const struct value_type type_never_promote = {"nodes", never_promote_set, never_promote_put};

static int delay_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        const char *equals = strchr(text, '=');
        char name[2 * NAME_SIZE];
        span delay;

        if (!equals || equals == text || span_parse(equals + 1, &delay) < 0) {
                text_copy(why, size,
                          "is not a node and a duration; write, for example, delay = {\"gamma=1h\"}");
                return -EINVAL;
        }
        if (delay.us < DELAY_LEAST.us || delay.us > DELAY_MOST.us || delay.us % span_s(1).us != 0) {
                text_copy(why, size, "is not a valid delay; use whole seconds in the range 1s to 336h");
                return -EINVAL;
        }
        text_format(name, sizeof(name), "%.*s", (int)(equals - text), text);
        struct config_replica *e = entry_of(to, name, why, size);
        if (!e || set_once(&(bool){e->delay.us != 0}, why, size) != 0)
                return -EINVAL;
        e->delay = delay;
        return 0;
}

static void delay_put(const struct word *w, const struct target *from, struct texts *to)
{
        const struct word duration = {.offset = offsetof(struct config_replica, delay)};
        struct config_resource *r = from->object;

        for (size_t i = 0; i < r->database.replica_count; i++) {
                struct texts text = {0};

                if (r->database.replica[i].delay.us == 0)
                        continue;
                type_span.put(&duration, &(struct target){.object = &r->database.replica[i]}, &text);
                texts_add(to, "%s=%s", r->database.replica[i].node, text.text[0]);
                texts_free(&text);
        }
}

const struct value_type type_delays = {"delays", delay_set, delay_put};

static int later_bool_set(const struct word *w, const struct target *to, const char *text, char *why,
                          size_t size)
{
        return type_bool.set(w, to, text, why, size);
}

static void later_bool_put(const struct word *w, const struct target *from, struct texts *to)
{
        if (*FIELD(bool, w, from))
                type_bool.put(w, from, to);
}

const struct value_type type_later_bool = {"yes or no", later_bool_set, later_bool_put};

struct config_replica config_replica_on(const struct config_resource *database, const char *node)
{
        struct config_replica found = {0};

        for (size_t i = 0; i < config_as_database(database)->replica_count; i++)
                if (strcmp(config_as_database(database)->replica[i].node, node) == 0)
                        found = config_as_database(database)->replica[i];
        /* Add the implied settings. MariaDB has only one synchronous replica, which must be able to take
         * over, so a MariaDB replica that is never promoted is also asynchronous. */
        found.asynchronous |=
                found.delay.us != 0 || (found.never_promote && database->kind == RESOURCE_MARIADB);
        found.never_promote |= found.asynchronous;
        return found;
}
