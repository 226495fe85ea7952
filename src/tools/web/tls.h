/* The TLS certificate of haven-web, which can be replaced without interrupting connections. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include <microhttpd.h>

/* Installs a certificate chain and its key, both in PEM format. TLS handshakes fail until this function has
 * succeeded once. On failure, keeps the previous certificate, writes the reason to `why` and returns
 * false. */
bool web_tls_install_certificate(const char *certificate, const char *key, char *why, size_t size);
bool web_tls_is_ready(void);
/* The callback for MHD_OPTION_HTTPS_CERT_CALLBACK. That callback has no user pointer, so this module keeps
 * its state in static variables. */
extern void *const web_tls_certificate_callback;
