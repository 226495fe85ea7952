/* Maps error codes to their names in the control socket protocol, and builds error responses. */
#include "api/error.h"

#include "api/view_json.h"

#include <assert.h>
#include <errno.h>

static const char *const error_names[] = {
        /* Manual: The request is not valid JSON, is too long, lacks a required JSON member, or has an
         * invalid value. */
        [API_ERROR_INVALID_REQUEST] = "invalid-request",
        /* Manual: This havend does not know the command. havend might be older than the client. */
        [API_ERROR_UNKNOWN_COMMAND] = "unknown-command",
        /* Manual: The request contains a JSON member that the command does not accept. havend might be
         * older than the client. */
        [API_ERROR_UNKNOWN_MEMBER] = "unknown-member",
        /* Manual: The user is not allowed to send this request. */
        [API_ERROR_PERMISSION_DENIED] = "permission-denied",
        /* Manual: The socket accepts only queries. */
        [API_ERROR_READ_ONLY] = "read-only",
        /* Manual: This daemon does not provide what was requested. */
        [API_ERROR_NOT_SUPPORTED] = "not-supported",
        /* Manual: The group, node, lock, server or other object does not exist. */
        [API_ERROR_NOT_FOUND] = "not-found",
        /* Manual: Too many clients or commands are active, or the object is not in a suitable state. A
         * later attempt might succeed. */
        [API_ERROR_BUSY] = "busy",
        /* Manual: The operation did not finish in time. */
        [API_ERROR_TIMEOUT] = "timeout",
        /* Manual: The command failed for another reason, such as an invalid configuration file. The text
         * gives the cause. */
        [API_ERROR_FAILED] = "failed",
        /* Manual: No cluster leader responded. */
        [API_ERROR_NO_LEADER] = "no-leader",
        /* Manual: The node is not eligible to run the group. */
        [API_ERROR_NOT_ELIGIBLE] = "not-eligible",
        /* Manual: The node still sends heartbeats, so it cannot be confirmed to be off. */
        [API_ERROR_NODE_ALIVE] = "node-alive",
        /* Manual: No fence device is configured for the node. */
        [API_ERROR_NO_FENCE_DEVICE] = "no-fence-device",
        /* Manual: The leader cannot fence itself. Run `haven fence` on another node. */
        [API_ERROR_NODE_IS_LEADER] = "node-is-leader",
        /* Manual: The request contains `accept_loss`, but the group already uses an up-to-date copy of the
         * data, so no loss needs to be accepted. */
        [API_ERROR_NO_LOSS_TO_ACCEPT] = "no-loss-to-accept",
        /* Manual: A node runs a release that does not support the command. */
        [API_ERROR_UPGRADE_REQUIRED] = "upgrade-required",
        /* Manual: The node has no data for the group. */
        [API_ERROR_NO_DATA] = "no-data",
        /* Manual: No program holds the lock. */
        [API_ERROR_LOCK_NOT_HELD] = "lock-not-held",
        /* Manual: The cluster cannot provide the lock. */
        [API_ERROR_LOCK_REFUSED] = "lock-refused",
        /* Manual: The program no longer holds the lock. */
        [API_ERROR_LOCK_LOST] = "lock-lost",
        /* Manual: The command would stop a running group that no other node can start now. The member `force`
         * overrides this. */
        [API_ERROR_WOULD_STOP_GROUP] = "would-stop-group",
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
