/* meta.h - what an agent says of itself: XML from `meta-data`, made into JSON.
 *
 *   {"title": "...", "text": "...",
 *    "parameters": [{"name": "ip", "required": true, "type": "string", "default": "...", "choices": ["..."],
 *                    "unique": true, "reloadable": true, "title": "...", "text": "..."}],
 *    "actions": [{"name": "monitor", "timeout": 20000, "interval": 10000, "depth": 0, "role": "..."}]}
 *
 * Times are milliseconds. A member is absent where the agent does not say it. Texts are UTF-8 and may have
 * lines; they are the agent's, so whoever prints them cleans them. */
#pragma once

#include <jansson.h>
#include <stddef.h>

/* The caller owns the result. NULL: it is no such description, and `why` says why. */
json_t *meta_parse(const char *xml, size_t size, char *why, size_t why_size);
