/* Shorthands for jansson: typed access to the members of an object, and encoding into a fixed buffer. Only
 * programs that call these functions need to link jansson.
 *
 * A member counts as missing if it has another type, or if `object` is NULL or not an object. */
#pragma once

#include <jansson.h>

/* Returns the string member `key`, or "" if it is missing. The string belongs to `object`. */
const char *json_get_string(const json_t *object, const char *key);
/* Returns the integer member `key`, or 0 if it is missing. */
json_int_t json_get_integer(const json_t *object, const char *key);
/* Returns the integer member `key`, or `fallback` if it is missing. */
json_int_t json_get_integer_or(const json_t *object, const char *key, json_int_t fallback);
/* Returns the boolean member `key`, or false if it is missing. */
bool json_get_bool(const json_t *object, const char *key);
/* Looks up the value of the string member `key` in the array `names`, which has `count` entries. Returns its
 * index, or -1 if the member is missing or its value is not listed. */
int json_get_enum(const json_t *object, const char *key, const char *const *names, int count);
/* Returns true if the member is the string `text`. Returns false if the member is missing or `text` is
 * NULL. */
bool json_has_string(const json_t *object, const char *key, const char *text);
/* Copies a string member. Returns false if the member is missing (`to` is unchanged) or was truncated. */
bool json_copy_string(const json_t *object, const char *key, char *to, size_t size);

/* Writes compact JSON without a terminating NUL, and releases `json`. Returns the length, or 0 if `json` is
 * NULL or does not fit. */
size_t json_encode_and_release(json_t *json, char *text, size_t size);
