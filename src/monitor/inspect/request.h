/* Builds the parts of a request to haven-inspect (inspect.h) that haven-core and `haven check` share. */
#pragma once

#include "base/json.h"
#include "config/config.h"

/* Returns an array with the strings of a NULL-terminated list, or NULL if `list` is NULL. */
json_t *inspect_request_strings(char *const *list);
/* Describes a service, process or database. Returns NULL for any other resource, and for one that is kept stopped. */
json_t *inspect_request_program(const struct config_resource *r);
/* Adds the members `replicated`, `volumes` and `may_mount`. */
void inspect_request_add_storage(json_t *request, const struct config *c);
