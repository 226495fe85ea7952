/* The `radius` check type of haven-checker, which logs in at a RADIUS server. A response that is not signed
 * with the shared secret is ignored (RFC 2865 section 3), and is reported only if no valid response arrives
 * before the timeout. */
#include "monitor/check/types/common/udp_request.h"
#include "monitor/check/types/radius_packet.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/random.h>

struct probe {
        const struct config_check *check;
        struct udp_request *udp;
        probe_done_fn *on_done;
        void *user;
        bool saw_bad_signature;
        struct radius_request request;
};

static bool on_radius_response(void *user, const uint8_t *bytes, size_t n, struct probe_result *result)
{
        struct probe *p = user;
        char message[RADIUS_REPLY_MESSAGE_SIZE];

        switch (radius_parse_response(&p->request, p->check->radius.secret, bytes, n, message)) {
        case RADIUS_ACCEPT:
                result->reason = REASON_OK;
                probe_set_message(result, "%s", message);
                return true;
        case RADIUS_REJECT:
                result->reason = REASON_DENIED;
                probe_set_message(result, "%s", message);
                return true;
        case RADIUS_CHALLENGE:
                result->reason = REASON_DENIED;
                probe_set_message(
                        result,
                        "the RADIUS server sent an Access-Challenge, which the check does not support; use a test account that needs only a password");
                return true;
        case RADIUS_BAD_SIGNATURE: p->saw_bad_signature = true; return false;
        case RADIUS_UNRELATED: return false;
        }
        return false;
}

static void on_request_done(void *user, const struct probe_result *result)
{
        struct probe *p = user;
        probe_done_fn *on_done = p->on_done;
        void *callback_user = p->user;

        free(p);
        on_done(callback_user, result);
}

static void abort_probe(struct probe *p, struct probe_result *ret_result)
{
        ret_result->reason = p->saw_bad_signature ? REASON_BAD_RESPONSE : REASON_DATAGRAM_TIMEOUT;
        if (p->saw_bad_signature)
                probe_set_message(
                        ret_result,
                        "the RADIUS response is not signed with the configured shared secret; check that the server uses the same secret");
        udp_request_free(p->udp);
        free(p);
}

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct probe *p = calloc(1, sizeof(*p));
        const struct udp_request_setup setup = {
                .check = check, .on_response = on_radius_response, .on_done = on_request_done, .user = p};
        int r;

        if (p == nullptr)
                return -ENOMEM;
        p->check = check;
        p->on_done = on_done;
        p->user = user;
        bool random = getrandom(p->request.authenticator, sizeof(p->request.authenticator), 0) ==
                              sizeof(p->request.authenticator) &&
                      getrandom(&p->request.id, sizeof(p->request.id), 0) == sizeof(p->request.id);
        r = random ? radius_encode_request(&p->request, &check->radius) : -EIO;
        if (r == 0)
                r = udp_request_new(context->loop, &setup, &p->udp);
        if (r != 0) {
                free(p);
                return r;
        }
        udp_request_send(p->udp, p->request.bytes, p->request.n);
        *ret_probe = p;
        return 0;
}

PROBE_EXPORT extern const struct probe_ops probe_radius;
const struct probe_ops probe_radius = {.start = start_probe, .abort = abort_probe};
