/* Implements the JSON accessors that the control protocol and the helper protocols share. */
#include "base/json.h"

#include "base/text.h"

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

        for (int i = 0; value && i < count; i++)
                if (strcmp(names[i], value) == 0)
                        return i;
        return -1;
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
