/* Maps error codes to their names in the control socket protocol, and builds error responses. */
#include "api/error.h"

#include "api/view_json.h"

#include <assert.h>
#include <errno.h>

static const char *const error_names[] = {
        [API_ERROR_INVALID_REQUEST] = "invalid-request",
        [API_ERROR_UNKNOWN_COMMAND] = "unknown-command",
        [API_ERROR_UNKNOWN_MEMBER] = "unknown-member",
        [API_ERROR_PERMISSION_DENIED] = "permission-denied",
        [API_ERROR_READ_ONLY] = "read-only",
        [API_ERROR_NOT_SUPPORTED] = "not-supported",
        [API_ERROR_NOT_FOUND] = "not-found",
        [API_ERROR_BUSY] = "busy",
        [API_ERROR_TIMEOUT] = "timeout",
        [API_ERROR_FAILED] = "failed",
        [API_ERROR_NO_LEADER] = "no-leader",
        [API_ERROR_NOT_ELIGIBLE] = "not-eligible",
        [API_ERROR_NODE_ALIVE] = "node-alive",
        [API_ERROR_NO_FENCE_DEVICE] = "no-fence-device",
        [API_ERROR_NODE_IS_LEADER] = "node-is-leader",
        [API_ERROR_NO_LOSS_TO_ACCEPT] = "no-loss-to-accept",
        [API_ERROR_UPGRADE_REQUIRED] = "upgrade-required",
        [API_ERROR_NO_DATA] = "no-data",
        [API_ERROR_LOCK_NOT_HELD] = "lock-not-held",
        [API_ERROR_LOCK_REFUSED] = "lock-refused",
        [API_ERROR_LOCK_LOST] = "lock-lost",
};

enum api_error api_error_from_errno(int error)
{
        switch (-error) {
        case ENOENT: return API_ERROR_NOT_FOUND;
        case EBUSY:
        case EAGAIN: return API_ERROR_BUSY;
        case ETIMEDOUT: return API_ERROR_TIMEOUT;
        case ENOSYS: return API_ERROR_NOT_SUPPORTED;
        default: return API_ERROR_FAILED;
        }
}

json_t *api_error_response(enum api_error code, const char *text)
{
        json_t *json = json_pack("{s:b, s:o, s:s}", "ok", 0, "error", view_json_string(text), "code",
                                 error_names[code]);

        assert(json);
        return json;
}
