/* A non-blocking TLS client session with OpenSSL, for the check types that inspect the certificate (`tls`) or
 * communicate over TLS (`redis`). */
#pragma once

#include "monitor/check/probe.h"
#include "monitor/check/types/redis_protocol.h"

#include <openssl/ssl.h>

/* The state of one running probe of a check type that uses a TLS session (`tls`, or `redis` over TLS). */
struct probe {
        uv_poll_t poll;
        int fd;
        const struct config_check *check;
        SSL *ssl;
        bool connected;
        void (*on_handshake)(struct probe *p);
        struct redis_response_parser answer;
        probe_done_fn *on_done;
        void *user;
};

struct tls_session_options {
        /* The name for SNI and certificate verification. If NULL, the check's host or address is used. */
        const char *name;
        const char *ca; /* File of trusted CA certificates, or NULL for the system's trust store. */
        /* Files of the client certificate and its key. `certificate` is NULL if there is none, and `key` is
         * NULL if the key is in the certificate file. */
        const char *certificate, *key;
};

/* The following functions implement the operations of struct probe_ops (probe.h) for a check type that uses
 * TLS. tls_session_start() connects and starts the handshake, and calls `on_session` once the handshake has
 * finished. */
int tls_session_start(SSL_CTX *context, const struct probe_context *probe_context,
                      const struct config_check *check, const struct tls_session_options *options,
                      void (*on_session)(struct probe *p), probe_done_fn *on_done, void *user,
                      struct probe **ret_probe);
int tls_session_create_context(const struct probe_context *context, void **ret_shared);
void tls_session_free_context(void *shared);
void tls_session_abort(struct probe *p, struct probe_result *ret_result);
bool tls_session_is_connecting(const struct probe *p);

/* Frees the probe and reports the result `result`. */
void tls_session_finish(struct probe *p, const struct probe_result *result);
/* Frees the probe and reports an OpenSSL failure as its result. `error` comes from SSL_get_error(). */
void tls_session_fail(struct probe *p, int error);
/* Evaluates the server's certificate and stores the result in `result`, without ending the probe. The certificate
 * must remain valid for at least `days` days. If `verify` is set, it must also be trusted and match the name.
 * On success, the message in `result` gives the expiry date. */
void tls_session_check_certificate(const struct probe *p, int days, bool verify, struct probe_result *result);
