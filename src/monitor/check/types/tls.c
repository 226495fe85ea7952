/* The `tls` check type of haven-checker. It performs a TLS handshake, and checks the server's certificate and
 * its remaining validity. */
#include "monitor/check/types/common/tls_session.h"

static void on_session(struct probe *p)
{
        const struct check_tls *want = &p->check->tls;
        struct ending e = {0};

        tls_session_judge(p, want->days, want->verify, &e);
        tls_session_over(p, &e);
}

static int begin(void *shared, const struct probe_house *house, const struct config_check *check,
                 probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        const struct tls_wish wish = {.name = check->tls.name, .ca = check->tls.ca};

        return tls_session_begin(shared, house, check, &wish, on_session, on_done, user, ret_probe);
}

PROBE_EXPORT extern const struct probe_kind probe_tls;
const struct probe_kind probe_tls = {.open = tls_session_open,
                                     .close = tls_session_close,
                                     .begin = begin,
                                     .cut = tls_session_cut,
                                     .connects = tls_session_connects};
