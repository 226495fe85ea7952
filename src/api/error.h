/* The values of the member "code" in an error response on the control socket.
 *
 * The meaning of a code must not change once it has been released. docs/events-and-metrics.md describes every
 * code. */
#pragma once

#include <jansson.h>

enum api_error {
        API_ERROR_NONE,
        API_ERROR_INVALID_REQUEST,
        API_ERROR_UNKNOWN_COMMAND,
        API_ERROR_UNKNOWN_MEMBER,
        API_ERROR_PERMISSION_DENIED,
        API_ERROR_READ_ONLY,
        API_ERROR_NOT_SUPPORTED,
        API_ERROR_NOT_FOUND,
        API_ERROR_BUSY,
        API_ERROR_TIMEOUT,
        API_ERROR_FAILED,
        API_ERROR_NO_LEADER,
        API_ERROR_NOT_ELIGIBLE,
        API_ERROR_NODE_ALIVE,
        API_ERROR_NO_FENCE_DEVICE,
        API_ERROR_NODE_IS_LEADER,
        API_ERROR_NO_LOSS_TO_ACCEPT,
        API_ERROR_UPGRADE_REQUIRED,
        API_ERROR_NO_DATA,
        API_ERROR_LOCK_NOT_HELD,
        API_ERROR_LOCK_REFUSED,
        API_ERROR_LOCK_LOST,
        API_ERROR_WOULD_STOP_GROUP,
};

/* Returns the generic API error code for a negative errno. */
enum api_error api_error_from_errno(int error);
/* Returns a new error response: {"ok": false, "error": TEXT, "code": CODE}. */
json_t *api_error_response(enum api_error code, const char *text);
