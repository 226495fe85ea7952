/* The `redis` check type of haven-checker, over TLS. It sends the same request as redis.c. */
#include "monitor/check/types/common/tls_session.h"

#include <errno.h>
#include <openssl/err.h>

/* Returns true if the server has probably closed the connection because the check has no client certificate.
 * The cause can only be guessed. In TLS 1.3, the server verifies the client after the client has finished its
 * handshake, and the TLS alert that names the cause can be lost when the connection closes. */
static bool may_need_client_certificate(const struct probe *p, int error)
{
        return p->check->login.certificate == nullptr &&
               (error == SSL_ERROR_SYSCALL ||
                ERR_GET_REASON(ERR_peek_last_error()) == SSL_R_UNEXPECTED_EOF_WHILE_READING);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
        struct probe *p = poll->data;
        struct probe_result e = {0};
        char bytes[REDIS_LINE_MAX];

        for (;;) {
                ERR_clear_error();
                errno = 0;
                int n = SSL_read(p->ssl, bytes, sizeof(bytes));

                if (n > 0 && !redis_parse_response(&p->answer, bytes, (size_t)n, &e))
                        continue;
                int error = n > 0 ? SSL_ERROR_NONE : SSL_get_error(p->ssl, n);
                if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
                        uv_poll_start(poll, error == SSL_ERROR_WANT_READ ? UV_READABLE : UV_WRITABLE,
                                      on_readable);
                        return;
                }
                if (error == SSL_ERROR_ZERO_RETURN)
                        e.reason = REASON_CLOSED;
                if (may_need_client_certificate(p, error)) {
                        e.reason = REASON_TLS;
                        probe_set_message(
                                &e, "the server closed the connection immediately; it may require a client "
                                    "certificate");
                        tls_session_finish(p, &e);
                } else if (error == SSL_ERROR_NONE || error == SSL_ERROR_ZERO_RETURN) {
                        tls_session_finish(p, &e);
                } else {
                        tls_session_fail(p, error);
                }
                return;
        }
}

static void on_handshake_done(struct probe *p)
{
        const struct check_login *login = &p->check->login;
        char request[REDIS_REQUEST_MAX];
        struct probe_result e = {0};

        if (login->verify) {
                tls_session_check_certificate(p, 0, true, &e);
                if (e.reason != REASON_OK) {
                        tls_session_finish(p, &e);
                        return;
                }
        }
        p->answer.awaiting_auth = login->password != nullptr;
        /* A single write is enough, because the request fits into the buffer of a new socket. */
        int n = SSL_write(p->ssl, request, (int)redis_encode_request(login, request));
        if (n <= 0)
                tls_session_fail(p, SSL_get_error(p->ssl, n));
        else
                uv_poll_start(&p->poll, UV_READABLE, on_readable);
}

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        const struct tls_session_options options = {.name = check->login.name,
                                                    .ca = check->login.ca,
                                                    .certificate = check->login.certificate,
                                                    .key = check->login.key};

        return tls_session_start(shared, context, check, &options, on_handshake_done, on_done, user,
                                 ret_probe);
}

PROBE_EXPORT extern const struct probe_ops probe_redis;
const struct probe_ops probe_redis = {.open = tls_session_create_context,
                                      .close = tls_session_free_context,
                                      .start = start_probe,
                                      .abort = tls_session_abort,
                                      .is_connecting = tls_session_is_connecting};
