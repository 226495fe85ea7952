/* The `tls` check type of haven-checker. It performs a TLS handshake, and checks the server's certificate and
 * its remaining validity. */
#include "monitor/check/types/common/tls_session.h"

static void on_handshake_done(struct probe *p)
{
        const struct check_tls *want = &p->check->tls;
        struct probe_result e = {0};

        tls_session_check_certificate(p, want->days, want->verify, &e);
        tls_session_finish(p, &e);
}

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        const struct tls_session_options options = {.name = check->tls.name, .ca = check->tls.ca};

        return tls_session_start(shared, context, check, &options, on_handshake_done, on_done, user,
                                 ret_probe);
}

PROBE_EXPORT extern const struct probe_ops probe_tls;
const struct probe_ops probe_tls = {.open = tls_session_create_context,
                                    .close = tls_session_free_context,
                                    .start = start_probe,
                                    .abort = tls_session_abort,
                                    .is_connecting = tls_session_is_connecting};
