/* Converts status snapshots (views) and events to and from JSON, the only form in which they leave
 * haven-core.
 *
 * The member names are a public interface that scripts, the dashboard and haven(8) rely on. Members may be
 * added, but never renamed. A string may contain invalid UTF-8, for example when it quotes the response of a
 * checked server. The invalid bytes are replaced by '?', so that encoding a view never fails. */
#pragma once

#include "api/view.h"

#include <jansson.h>

/* Encode a view or an event, and return a new reference. The result is never NULL, because running out of
 * memory aborts the process. */
json_t *view_to_json(const struct view *v);
json_t *view_event_to_json(const struct view_event *e);
/* Adds only the health and the problems of a view to the object `json`. */
void view_problems_to_json(const struct view *v, json_t *json);

/* Decode the output of view_to_json() and view_event_to_json(). haven(8) may be older or newer than havend,
 * so unknown members are ignored, missing members are left empty, and oversized values are truncated. Both
 * functions return 0, or -EBADMSG if `json` is not a view or an event. */
int view_from_json(const json_t *json, struct view *ret_view);
int view_event_from_json(const json_t *json, struct view_event *ret_event);

/* Returns a new JSON string for `text`, which need not be valid UTF-8. */
json_t *view_json_string(const char *text);
/* Returns the element of the array member `list` whose "name" is `name`, or NULL. The reference is borrowed. */
const json_t *view_json_find(const json_t *object, const char *list, const char *name);
