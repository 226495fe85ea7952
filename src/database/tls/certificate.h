/* A self-signed certificate for a server that has none, and whose node cannot use IPsec (`needs_tls` in struct
 * data_settings). */
#pragma once

#include "database/engine.h"

/* Returns the path of the file with the certificate and its key, which is created if it is missing. Returns NULL if the
 * server needs no certificate, or the file cannot be written. The path stays valid. */
const char *data_provide_certificate(const struct data_context *d);
