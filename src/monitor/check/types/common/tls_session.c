/* Performs TLS handshakes on haven-checker's event loop, and evaluates server certificates. */
#include "monitor/check/types/common/tls_session.h"

#include "base/cleanup.h"
#include "base/handle.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static void probe_free(struct probe *p)
{
        uv_close((uv_handle_t *)&p->poll, loop_free_handle_data);
        SSL_free(p->ssl); /* This does not close a descriptor that was set with SSL_set_fd(). */
        close(p->fd);
}

bool tls_session_is_connecting(const struct probe *p)
{
        return !p->connected;
}

void tls_session_abort(struct probe *p, struct probe_result *ret_result)
{
        ret_result->reason = p->connected ? REASON_RESPONSE_TIMEOUT : REASON_CONNECT_TIMEOUT;
        probe_free(p);
}

void tls_session_finish(struct probe *p, const struct probe_result *result)
{
        probe_done_fn *on_done = p->on_done;
        void *user = p->user;

        probe_free(p);
        on_done(user, result);
}

/* Formats an expiry date as "in 12 days (2026-12-03)". */
static void format_expiry_date(const ASN1_TIME *end, int days, char *text, size_t size)
{
        struct tm tm = {0};
        char date[16] = "";

        if (ASN1_TIME_to_tm(end, &tm) == 1)
                strftime(date, sizeof(date), "%Y-%m-%d", &tm);
        snprintf(text, size, "in %d day%s (%s)", days, days == 1 ? "" : "s", date);
}

static void check_certificate_validity(const struct probe *p, X509 *certificate, int min_days, bool verify,
                                       struct probe_result *result)
{
        long verified = SSL_get_verify_result(p->ssl);
        int days = 0, seconds = 0;
        char end[64];

        result->reason = REASON_CERTIFICATE;
        if (X509_cmp_current_time(X509_get0_notBefore(certificate)) > 0) {
                probe_set_message(result, "it is not valid yet");
                return;
        }
        if (ASN1_TIME_diff(&days, &seconds, nullptr, X509_get0_notAfter(certificate)) != 1) {
                probe_set_message(result, "its expiry date cannot be read");
                return;
        }
        if (days < 0 || seconds < 0) {
                probe_set_message(result, "it expired %d days ago", -days);
                return;
        }
        if (verify && verified != X509_V_OK) {
                probe_set_message(result, "%s", X509_verify_cert_error_string(verified));
                return;
        }
        format_expiry_date(X509_get0_notAfter(certificate), days, end, sizeof(end));
        if (days < min_days) {
                result->reason = REASON_THRESHOLD;
                probe_set_message(
                        result,
                        "the certificate expires %s, but at least %d days of remaining validity are required",
                        end, min_days);
                return;
        }
        result->reason = REASON_OK;
        probe_set_message(result, "the certificate expires %s", end);
}

void tls_session_check_certificate(const struct probe *p, int days, bool verify, struct probe_result *result)
{
        X509 *certificate = SSL_get1_peer_certificate(p->ssl);

        result->reason = REASON_CERTIFICATE;
        if (certificate == nullptr)
                probe_set_message(result, "the server sent no certificate");
        else
                check_certificate_validity(p, certificate, days, verify, result);
        X509_free(certificate);
}

void tls_session_fail(struct probe *p, int error)
{
        struct probe_result e = {.reason = REASON_TLS};
        unsigned long why = ERR_peek_last_error();

        if (error == SSL_ERROR_SYSCALL && why == 0) {
                e.reason = errno == 0 ? REASON_CLOSED : reason_from_errno(errno, true);
                e.detail = errno;
        } else if (ERR_GET_REASON(why) == SSL_R_UNEXPECTED_EOF_WHILE_READING) {
                e.reason = REASON_CLOSED;
        } else if (why != 0) {
                probe_set_message(&e, "%s", ERR_reason_error_string(why));
        }
        tls_session_finish(p, &e);
}

static void on_handshake_socket_ready(uv_poll_t *poll, int status, int events)
{
        struct probe *p = poll->data;
        int error, r;
        socklen_t size = sizeof(error);

        if (!p->connected) {
                if (getsockopt(p->fd, SOL_SOCKET, SO_ERROR, &error, &size) == -1)
                        error = errno;
                if (error != 0) {
                        tls_session_finish(p,
                                           &(struct probe_result){.reason = reason_from_errno(error, false),
                                                                  .detail = error});
                        return;
                }
                p->connected = true;
        }
        ERR_clear_error();
        errno = 0;
        r = SSL_connect(p->ssl);
        if (r == 1) {
                p->on_handshake(p);
                return;
        }
        switch (SSL_get_error(p->ssl, r)) {
        case SSL_ERROR_WANT_READ: uv_poll_start(poll, UV_READABLE, on_handshake_socket_ready); break;
        case SSL_ERROR_WANT_WRITE: uv_poll_start(poll, UV_WRITABLE, on_handshake_socket_ready); break;
        case SSL_ERROR_SYSCALL: tls_session_fail(p, SSL_ERROR_SYSCALL); break;
        default: tls_session_fail(p, SSL_ERROR_SSL); break;
        }
}

/* Creates the SSL object and sets the identity that the server's certificate must match. That is the name
 * `wanted`, or else the check's host name; the name is also sent with SNI. If there is no name, the
 * certificate must match the IP address. */
static bool create_ssl_object(struct probe *p, SSL_CTX *context, const char *wanted)
{
        const char *name = wanted != nullptr ? wanted : p->check->host;
        char ip[IP_TEXT_SIZE];

        p->ssl = SSL_new(context);
        if (p->ssl == nullptr || SSL_set_fd(p->ssl, p->fd) != 1)
                return false;
        if (name != nullptr)
                return SSL_set_tlsext_host_name(p->ssl, name) == 1 && SSL_set1_host(p->ssl, name) == 1;
        return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(p->ssl), ip_format(&p->check->ip, ip)) == 1;
}

/* Trusts the certificates in the file `ca` instead of the system's trust store. Returns 0 or a negative
 * errno. */
static int load_ca_file(struct probe *p, const char *ca)
{
        X509_STORE *store;
        bool good;

        if (ca == nullptr)
                return 0;
        if (access(ca, R_OK) == -1)
                return -errno;
        store = X509_STORE_new();
        good = store != nullptr && X509_STORE_load_file(store, ca) == 1;
        ERR_clear_error();
        if (good)
                good = SSL_set1_verify_cert_store(p->ssl, store) == 1;
        X509_STORE_free(store);
        return good ? 0 : -EINVAL;
}

/* Loads the client certificate, if one is configured. Returns 0 or a negative errno. */
static int load_client_certificate(struct probe *p, const struct tls_session_options *options)
{
        const char *key = options->key != nullptr ? options->key : options->certificate;

        if (options->certificate == nullptr)
                return 0;
        if (access(options->certificate, R_OK) == -1 || access(key, R_OK) == -1)
                return -errno;
        bool good = SSL_use_certificate_chain_file(p->ssl, options->certificate) == 1 &&
                    SSL_use_PrivateKey_file(p->ssl, key, SSL_FILETYPE_PEM) == 1;
        ERR_clear_error();
        return good ? 0 : -EINVAL;
}

int tls_session_start(SSL_CTX *context, const struct probe_context *probe_context,
                      const struct config_check *check, const struct tls_session_options *options,
                      void (*on_session)(struct probe *p), probe_done_fn *on_done, void *user,
                      struct probe **ret_probe)
{
        struct probe *p = calloc(1, sizeof(*p));
        int r;

        if (p == nullptr)
                return -ENOMEM;
        p->check = check;
        p->on_handshake = on_session;
        p->on_done = on_done;
        p->user = user;
        p->fd = r = probe_connect(&check->ip, check->port, &check->source);
        if (r >= 0)
                r = create_ssl_object(p, context, options->name) ? 0 : -ENOMEM;
        if (r == 0)
                r = load_ca_file(p, options->ca);
        if (r == 0)
                r = load_client_certificate(p, options);
        if (r == 0)
                r = uv_poll_init(probe_context->loop, &p->poll, p->fd);
        if (r != 0) {
                SSL_free(p->ssl);
                cleanup_close(&p->fd);
                free(p);
                return r;
        }
        p->poll.data = p;
        uv_poll_start(&p->poll, UV_WRITABLE, on_handshake_socket_ready);
        *ret_probe = p;
        return 0;
}

/* Creates the OpenSSL context that all probes share. Session resumption is disabled, because the server sends
 * no certificate in a resumed session. The system's trust store is read when the first certificate is
 * verified. */
int tls_session_create_context(const struct probe_context *probe_context, void **ret_shared)
{
        SSL_CTX *context = SSL_CTX_new(TLS_client_method());

        if (context == nullptr)
                return -ENOMEM;
        SSL_CTX_set_default_verify_paths(context);
        SSL_CTX_set_verify(context, SSL_VERIFY_NONE, nullptr);
        SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
        *ret_shared = context;
        return 0;
}

void tls_session_free_context(void *shared)
{
        SSL_CTX_free(shared);
}
