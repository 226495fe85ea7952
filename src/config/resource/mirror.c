/* The value types for the settings of a mirror, and the types that omit their default value when printed. */
#include "config/resource/mirror.h"

#include "base/text.h"
#include "config/parser/argv.h"
#include "config/schema/schema.h"

#include <errno.h>
#include <string.h>

#define EXCLUDES_MAX 512

static size_t list_bytes(char *const *list)
{
        size_t n = 0;

        for (; list && *list; list++)
                n += strlen(*list) + 1;
        return n;
}

static void list_drop(const struct word *w, const struct target *of)
{
        command_free(*FIELD(char **, w, of));
        *FIELD(char **, w, of) = NULL;
}

static int exclude_set(const struct word *w, const struct target *to, const char *text, char *why,
                       size_t size)
{
        char ***list = FIELD(char **, w, to);
        const char *body = text + (text[0] == '!');

        if (!text_is_clean(text)) {
                text_copy(why, size,
                          "contains a control character or is not UTF-8; use the wildcard '?' in place of "
                          "each such byte");
                return -EINVAL;
        }
        if (!body[strspn(body, "/ ")]) {
                text_copy(why, size, "matches nothing; write a pattern such as \"*.log\" or /cache/");
                return -EINVAL;
        }
        if (list_bytes(*list) + strlen(text) + 1 >= MIRROR_EXCLUDE_BYTES) {
                text_format(why, size,
                            "does not fit in the list; all patterns together must be shorter than %d bytes",
                            MIRROR_EXCLUDE_BYTES);
                return -EINVAL;
        }
        return list_add(list, text, EXCLUDES_MAX, why, size);
}

const struct value_type type_excludes = {"a pattern", exclude_set, list_put, list_drop};

static int command_set(const struct word *w, const struct target *to, const char *text, char *why,
                       size_t size)
{
        if (!text_is_clean(text) || strlen(text) + 1 >= MIRROR_COMMAND_BYTES) {
                text_format(
                        why, size,
                        "must be one line of UTF-8 text, shorter than %d bytes; move the command into a script",
                        MIRROR_COMMAND_BYTES - 1);
                return -EINVAL;
        }
        return type_command.set(w, to, text, why, size);
}

static void command_put(const struct word *w, const struct target *from, struct texts *to)
{
        type_command.put(w, from, to);
}

const struct value_type type_mirror_command = {"a command", command_set, command_put, list_drop};

/* Returns true if the setting has its default value. Works only for settings that are stored in an eight-byte
 * field. */
static bool is_default(const struct word *w, const struct target *from)
{
        struct word at_start = *w;
        int64_t normal = 0;
        char why[256];

        at_start.offset = 0;
        return w->type->set(&at_start, &(struct target){.object = &normal}, w->fallback, why, sizeof(why)) ==
                       0 &&
               memcmp(&normal, FIELD(char, w, from), sizeof(normal)) == 0;
}

static int span_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        return type_span.set(w, to, text, why, size);
}

static void span_put(const struct word *w, const struct target *from, struct texts *to)
{
        if (!is_default(w, from))
                type_span.put(w, from, to);
}

const struct value_type type_later_span = {"a duration", span_set, span_put};

static int interval_set(const struct word *w, const struct target *to, const char *text, char *why,
                        size_t size)
{
        if (strcmp(text, "off") == 0) {
                *FIELD(span, w, to) = span_us(0);
                return 0;
        }
        int error = type_span.set(w, to, text, why, size);
        if (error)
                text_format(why + strlen(why), size - strlen(why), ", or off");
        return error;
}

static void interval_put(const struct word *w, const struct target *from, struct texts *to)
{
        if (FIELD(span, w, from)->us == 0)
                texts_add(to, "off");
        else
                span_put(w, from, to);
}

const struct value_type type_later_interval = {"a duration or off", interval_set, interval_put};

static int bytes_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        return type_bytes.set(w, to, text, why, size);
}

static void bytes_put(const struct word *w, const struct target *from, struct texts *to)
{
        if (!is_default(w, from))
                type_bytes.put(w, from, to);
}

const struct value_type type_later_bytes = {"a number of bytes", bytes_set, bytes_put};

const char *config_mirror_receiver_name(const struct word *w)
{
        size_t first = offsetof(struct config_resource, mirror.options);

        if (w->offset < first || w->offset >= first + sizeof(struct config_mirror))
                return NULL;
        /* `owners` needs another name in a receiver's file, where that keyword already lists the addresses of
         * the nodes. */
        return strcmp(w->name, "owners") == 0 ? "file-owners" : w->name;
}
