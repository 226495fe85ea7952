/* Implements the JSON accessors and mappings that the control protocol and the helper protocols share. */
#include "base/json.h"

#include "base/json_map.h"
#include "base/parse.h"
#include "base/text.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

const char *json_get_string(const json_t *object, const char *key)
{
        const char *value = json_string_value(json_object_get(object, key));

        return value ? value : "";
}

json_int_t json_get_integer(const json_t *object, const char *key)
{
        return json_get_integer_or(object, key, 0);
}

json_int_t json_get_integer_or(const json_t *object, const char *key, json_int_t fallback)
{
        const json_t *value = json_object_get(object, key);

        return json_is_integer(value) ? json_integer_value(value) : fallback;
}

bool json_get_bool(const json_t *object, const char *key)
{
        const json_t *value = json_object_get(object, key);

        return json_is_true(value);
}

int json_get_enum(const json_t *object, const char *key, const char *const *names, int count)
{
        const char *value = json_string_value(json_object_get(object, key));

        return value ? text_index(value, names, (size_t)count) : -1;
}

bool json_has_string(const json_t *object, const char *key, const char *text)
{
        const char *value = json_string_value(json_object_get(object, key));

        return value && text && strcmp(value, text) == 0;
}

bool json_copy_string(const json_t *object, const char *key, char *to, size_t size)
{
        const char *value = json_string_value(json_object_get(object, key));

        return value && text_copy(to, size, value);
}

size_t json_encode_and_release(json_t *json, char *text, size_t size)
{
        size_t n = json ? json_dumpb(json, text, size, JSON_COMPACT) : 0;

        json_decref(json);
        return n > size ? 0 : n;
}

json_t *json_string_sanitized(const char *text)
{
        /* Try the text unchanged first, because text_sanitize() also replaces newlines. */
        json_t *json = json_string(text);

        if (json)
                return json;
        char *clean = strdup(text);
        assert(clean);
        json = json_string(text_sanitize(clean));
        assert(json);
        free(clean);
        return json;
}

struct json_map json_map_reader(const json_t *json)
{
        return (struct json_map){.json = (json_t *)json, .reading = true};
}

size_t json_map_encode(struct json_map map, char *text, size_t size)
{
        size_t n = json_encode_and_release(map.json, text, size);

        return map.incomplete && *map.incomplete ? 0 : n;
}

static bool record_result(struct json_map map, bool success)
{
        if (!success && map.incomplete)
                *map.incomplete = true;
        return success;
}

void json_map_write(struct json_map map, const char *key, json_t *value)
{
        assert(!map.reading);
        record_result(map, json_object_set_new(map.json, key, value) == 0);
}

void json_map_bool(struct json_map map, const char *key, bool *value)
{
        if (!map.reading) {
                json_map_write(map, key, json_boolean(*value));
                return;
        }
        const json_t *member = json_object_get(map.json, key);
        record_result(map, json_is_boolean(member));
        *value = json_is_true(member);
}

void json_map_text(struct json_map map, const char *key, char *text, size_t size)
{
        if (!map.reading) {
                json_map_write(map, key, map.sanitizes ? json_string_sanitized(text) : json_string(text));
                return;
        }
        const char *member = json_string_value(json_object_get(map.json, key));
        text_copy(text, size, record_result(map, member != nullptr) ? member : "");
}

json_int_t json_map_read_integer(struct json_map map, const char *key, json_int_t fallback)
{
        const json_t *member = json_object_get(map.json, key);

        return record_result(map, json_is_integer(member)) ? json_integer_value(member) : fallback;
}

int json_map_read_enum(struct json_map map, const char *key, const char *const *names, size_t count)
{
        int index = json_get_enum(map.json, key, names, (int)count);

        return record_result(map, index >= 0) ? index : 0;
}

struct json_map json_map_object(struct json_map map, const char *key)
{
        if (!map.reading)
                json_map_write(map, key, json_object());
        map.json = json_object_get(map.json, key);
        return map;
}

struct json_map json_map_array(struct json_map map, const char *key, int *count, size_t capacity)
{
        if (!map.reading)
                json_map_write(map, key, json_array());
        map.json = json_object_get(map.json, key);
        size_t size = json_array_size(map.json);
        if (map.reading)
                *count = (int)(size < capacity ? size : capacity);
        return map;
}

struct json_map json_map_element(struct json_map array, int index)
{
        if (!array.reading)
                record_result(array, json_array_append_new(array.json, json_object()) == 0);
        array.json = json_array_get(array.json, (size_t)index);
        return array;
}
