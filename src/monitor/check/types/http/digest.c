/* Computes the MD5 or SHA-256 digest of an HTTP body with OpenSSL, for the libcurl client in
 * haven-checker. */
#include "monitor/check/types/http/digest.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define MD5_DIGITS 32

int http_digest_begin(const char *expected, EVP_MD_CTX **ret_context)
{
        EVP_MD_CTX *context = EVP_MD_CTX_new();

        if (!context)
                return -ENOMEM;
        if (EVP_DigestInit_ex(context, strlen(expected) == MD5_DIGITS ? EVP_md5() : EVP_sha256(), NULL) !=
            1) {
                EVP_MD_CTX_free(context);
                return -ENOTSUP;
        }
        *ret_context = context;
        return 0;
}

void http_digest_verify(EVP_MD_CTX *context, const char *expected, struct probe_result *result)
{
        unsigned char bytes[EVP_MAX_MD_SIZE];
        char text[2 * EVP_MAX_MD_SIZE + 1] = "";
        unsigned size = 0;

        if (EVP_DigestFinal_ex(context, bytes, &size) != 1) {
                *result = (struct probe_result){.reason = REASON_LOCAL_ERROR, .detail = ENOTSUP};
                return;
        }
        for (size_t i = 0; i < size; i++)
                snprintf(text + 2 * i, 3, "%02x", bytes[i]);
        if (strcmp(text, expected) == 0)
                return;
        *result = (struct probe_result){.reason = REASON_MISMATCH};
        probe_set_message(result, "the digest of the body is %s, which differs from the 'digest' setting",
                          text);
}
