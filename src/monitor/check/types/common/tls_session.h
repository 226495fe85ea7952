/* A non-blocking TLS client session with OpenSSL, for the check types that inspect the certificate (`tls`) or
 * communicate over TLS (`redis`). */
#pragma once

#include "monitor/check/types/redis_protocol.h"
#include "monitor/check/probe.h"

#include <openssl/ssl.h>

/* One probe of any of these check types. */
struct probe {
        uv_poll_t poll;
        int fd;
        const struct config_check *check;
        SSL *ssl;
        bool connected;
        void (*on_session)(struct probe *p);
        struct redis_answer answer;
        probe_done_fn *on_done;
        void *user;
};

struct tls_wish {
        /* The name for SNI and certificate verification. If NULL, the check's host or address is used. */
        const char *name;
        const char *ca; /* File of trusted CA certificates, or NULL for the system's trust store. */
        /* Files of the client certificate and its key. `certificate` is NULL if there is none, and `key` is
         * NULL if the key is in the certificate file. */
        const char *certificate, *key;
};

/* The following functions implement the operations of struct probe_kind (probe.h) for a check type that uses
 * TLS. tls_session_begin() connects and starts the handshake, and calls `on_session` once the handshake has
 * finished. */
int tls_session_begin(SSL_CTX *context, const struct probe_house *house, const struct config_check *check,
                      const struct tls_wish *wish, void (*on_session)(struct probe *p),
                      probe_done_fn *on_done, void *user, struct probe **ret_probe);
int tls_session_open(const struct probe_house *house, void **ret_shared);
void tls_session_close(void *shared);
void tls_session_cut(struct probe *p, struct ending *ret_ending);
bool tls_session_connects(const struct probe *p);

/* Frees the probe and reports the result `e`. */
void tls_session_over(struct probe *p, const struct ending *e);
/* Like tls_session_over(), for an OpenSSL failure. `error` comes from SSL_get_error(). */
void tls_session_failed(struct probe *p, int error);
/* Evaluates the server's certificate and stores the result in `e`, without ending the probe. The certificate
 * must remain valid for at least `days` days. If `verify` is set, it must also be trusted and match the name.
 * On success, the message in `e` gives the expiry date. */
void tls_session_judge(const struct probe *p, int days, bool verify, struct ending *e);
