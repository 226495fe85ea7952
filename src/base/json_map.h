/* Describes a JSON message once, for both encoding and decoding.
 *
 * A mapping function lists the members of an object together with the fields that hold their values:
 *
 *         static void map_link(struct json_map map, struct view_link *link)
 *         {
 *                 JSON_MAP_TEXT(map, "name", link->name);
 *                 JSON_MAP_INT_OR(map, "silent_us", link->silent_us, -1);
 *         }
 *
 * Writing adds the members in that order. It never changes a field, so an encoder may cast away const. Reading
 * ignores unknown members, truncates long strings and arrays, and stores 0, false or "" for a member that is
 * missing or has another type. */
#pragma once

#include "base/json.h"

struct json_map {
        json_t *json;
        bool reading;
        bool sanitizes; /* A string with invalid UTF-8 is written sanitized, instead of being left out. */
        /* Optional. Becomes true if a member cannot be written, or if a string, number or boolean cannot be read. */
        bool *incomplete;
};

/* Returns a map that reads `json`, which may be NULL. */
struct json_map json_map_reader(const json_t *json);
/* Like json_encode_and_release() for the object that `map` has written. Returns 0 if that is incomplete. */
size_t json_map_encode(struct json_map map, char *text, size_t size);

/* Guards optional members, which are always read, but written only under a condition. */
static inline bool json_map_optional(struct json_map map, bool is_written)
{
        return map.reading || is_written;
}

/* Adds a member, and takes over the reference to `value`. Not for a map that reads. */
void json_map_write(struct json_map map, const char *key, json_t *value);
/* Returns the map of a member that is an object. */
struct json_map json_map_object(struct json_map map, const char *key);

#define JSON_MAP_BOOL(map, key, field) json_map_bool(map, key, &(field))
/* `field` is an array of char. JSON_MAP_OPTIONAL_TEXT() does not write an empty string. */
#define JSON_MAP_TEXT(map, key, field) json_map_text(map, key, field, sizeof(field))
#define JSON_MAP_OPTIONAL_TEXT(map, key, field)                                                              \
        (json_map_optional(map, (field)[0]) ? JSON_MAP_TEXT(map, key, field) : (void)0)
/* `field` has any integer type. `fallback` replaces a member that cannot be read. */
#define JSON_MAP_INT(map, key, field) JSON_MAP_INT_OR(map, key, field, 0)
#define JSON_MAP_INT_OR(map, key, field, fallback)                                                           \
        ((map).reading ? (void)((field) = (typeof(field))json_map_read_integer(map, key, fallback))          \
                       : json_map_write(map, key, json_integer((json_int_t)(field))))
/* `field` is an index into the array `names`. */
#define JSON_MAP_ENUM(map, key, field, names)                                                                \
        ((map).reading ? (void)((field) = (typeof(field))json_map_read_enum(                                 \
                                        map, key, names, sizeof(names) / sizeof(*(names))))                  \
                       : json_map_write(map, key, json_string((names)[field])))
/* Maps the first `count` elements of `array` to objects, with the mapping function `map_element`. */
#define JSON_MAP_ARRAY(map, key, array, count, map_element)                                                  \
        do {                                                                                                 \
                struct json_map list_ =                                                                      \
                        json_map_array(map, key, &(count), sizeof(array) / sizeof(*(array)));                \
                for (int i_ = 0; i_ < (count); i_++)                                                         \
                        map_element(json_map_element(list_, i_), &(array)[i_]);                              \
        } while (0)

/* The functions behind the macros. */
void json_map_bool(struct json_map map, const char *key, bool *value);
void json_map_text(struct json_map map, const char *key, char *text, size_t size);
json_int_t json_map_read_integer(struct json_map map, const char *key, json_int_t fallback);
int json_map_read_enum(struct json_map map, const char *key, const char *const *names, size_t count);
struct json_map json_map_array(struct json_map map, const char *key, int *count, size_t capacity);
struct json_map json_map_element(struct json_map array, int index);

/* Returns a new JSON string for `text`, which is sanitized only if it is not valid UTF-8. Never returns NULL. */
json_t *json_string_sanitized(const char *text);
