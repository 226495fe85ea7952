/* Converts the XML that an OCF agent prints for `meta-data` to JSON:
 *
 *   {"title": "...", "text": "...",
 *    "parameters": [{"name": "ip", "required": true, "type": "string", "default": "...", "choices": ["..."],
 *                    "unique": true, "reloadable": true, "title": "...", "text": "..."}],
 *    "actions": [{"name": "monitor", "timeout": 20000, "interval": 10000, "depth": 0, "role": "..."}]}
 *
 * Times are in milliseconds. A member is absent if the agent does not specify it. Strings are UTF-8 and can
 * contain newlines. They come unchanged from the agent, so the caller must sanitize them before printing. */
#pragma once

#include <jansson.h>
#include <stddef.h>

/* Returns the parsed metadata, which the caller owns. Returns NULL and writes an error message to `why` if
 * `xml` is not valid agent metadata. */
json_t *agent_parse_metadata(const char *xml, size_t size, char *why, size_t why_size);
