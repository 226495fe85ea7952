/* Compares the digest of an HTTP body with the `digest` setting of a check. */
#pragma once

#include "monitor/check/probe.h"

#include <openssl/evp.h>

/* Creates a digest context. The algorithm is MD5 if the digest `expected` has 32 hex digits, and SHA-256
 * otherwise. Free the context with EVP_MD_CTX_free(). Returns 0, -ENOMEM, or -ENOTSUP if OpenSSL does not
 * permit the algorithm, as with MD5 in FIPS mode. */
int http_digest_begin(const char *expected, EVP_MD_CTX **ret_context);
/* Turns `result` into a failure unless the body has the expected digest. */
void http_digest_verify(EVP_MD_CTX *context, const char *expected, struct probe_result *result);
