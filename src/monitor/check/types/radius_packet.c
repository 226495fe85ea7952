/* The RADIUS packet format and its MD5 signatures, for haven-checker's `radius` check type. */
#include "monitor/check/types/radius_packet.h"

#include <assert.h>
#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <string.h>

#define HEADER_SIZE 20 /* Size of the header: code, identifier, length and authenticator. */

enum radius_code { ACCESS_REQUEST = 1, ACCESS_ACCEPT = 2, ACCESS_REJECT = 3, ACCESS_CHALLENGE = 11 };
enum radius_attribute {
        USER_NAME = 1,
        USER_PASSWORD = 2,
        REPLY_MESSAGE = 18,
        NAS_IDENTIFIER = 32,
        MESSAGE_AUTHENTICATOR = 80, /* RFC 3579 3.2 */
};

struct digest_input {
        const void *data;
        size_t n;
};

/* Computes the MD5 digest of the concatenated parts. */
static int compute_md5(const struct digest_input *part, size_t count,
                       uint8_t digest[static RADIUS_DIGEST_SIZE])
{
        EVP_MD_CTX *c = EVP_MD_CTX_new();
        bool made = c && EVP_DigestInit_ex(c, EVP_md5(), nullptr) == 1;

        for (size_t i = 0; made && i < count; i++)
                made = EVP_DigestUpdate(c, part[i].data, part[i].n) == 1;
        made = made && EVP_DigestFinal_ex(c, digest, nullptr) == 1;
        EVP_MD_CTX_free(c);
        return made ? 0 : -ENOTSUP;
}

static int compute_hmac_md5(const char *secret, const uint8_t *bytes, size_t n,
                            uint8_t digest[static RADIUS_DIGEST_SIZE])
{
        unsigned size = 0;

        return HMAC(EVP_md5(), secret, (int)strlen(secret), bytes, n, digest, &size) &&
                               size == RADIUS_DIGEST_SIZE
                       ? 0
                       : -ENOTSUP;
}

static uint8_t *put_attribute(struct radius_request *r, enum radius_attribute type, const void *value,
                              size_t n)
{
        uint8_t *at = r->bytes + r->n;

        assert(n <= 253 && r->n + 2 + n <= sizeof(r->bytes));
        at[0] = (uint8_t)type;
        at[1] = (uint8_t)(n + 2);
        memcpy(at + 2, value, n);
        r->n += n + 2;
        return at + 2;
}

/* Adds the User-Password attribute (RFC 2865 5.2). Each 16-byte block is XORed with the digest of the secret
 * and the previous block. */
static int put_password(struct radius_request *r, const char *secret, const char *password)
{
        uint8_t hidden[128] = {0}, cover[RADIUS_DIGEST_SIZE];
        size_t n = strlen(password), size = n ? (n + 15) / 16 * 16 : 16;
        const uint8_t *before = r->authenticator;

        assert(n <= sizeof(hidden));
        for (size_t i = 0; i < n; i++)
                hidden[i] = (uint8_t)password[i];
        for (size_t at = 0; at < size; at += 16) {
                const struct digest_input parts[] = {{secret, strlen(secret)}, {before, RADIUS_DIGEST_SIZE}};
                int error = compute_md5(parts, 2, cover);
                if (error)
                        return error;
                for (size_t i = 0; i < 16; i++)
                        hidden[at + i] ^= cover[i];
                before = hidden + at;
        }
        put_attribute(r, USER_PASSWORD, hidden, size);
        return 0;
}

int radius_encode_request(struct radius_request *r, const struct check_radius *check)
{
        static const uint8_t none[RADIUS_DIGEST_SIZE];
        const char *password = check->password ? check->password : "";
        uint8_t *signature;
        int error;

        r->bytes[0] = ACCESS_REQUEST;
        r->bytes[1] = r->id;
        memcpy(r->bytes + 4, r->authenticator, RADIUS_DIGEST_SIZE);
        r->n = HEADER_SIZE;
        /* Always send Message-Authenticator, as the first attribute. Servers that guard against CVE-2024-3596
         * reject a request without it. */
        signature = put_attribute(r, MESSAGE_AUTHENTICATOR, none, sizeof(none));
        put_attribute(r, USER_NAME, check->user, strlen(check->user));
        error = put_password(r, check->secret, password);
        if (error)
                return error;
        put_attribute(r, NAS_IDENTIFIER, "haven", 5);
        r->bytes[2] = (uint8_t)(r->n >> 8);
        r->bytes[3] = (uint8_t)r->n;
        return compute_hmac_md5(check->secret, r->bytes, r->n, signature);
}

/* --- Responses --- */

/* Verifies the Response Authenticator (RFC 2865 section 3). It is the MD5 digest of the response followed by
 * the shared secret. For this digest, the response's authenticator field is replaced by that of the
 * request. */
static bool verify_response_authenticator(const struct radius_request *r, const char *secret,
                                          const uint8_t *bytes, size_t n)
{
        uint8_t digest[RADIUS_DIGEST_SIZE];
        const struct digest_input parts[] = {{bytes, 4},
                                             {r->authenticator, RADIUS_DIGEST_SIZE},
                                             {bytes + HEADER_SIZE, n - HEADER_SIZE},
                                             {secret, strlen(secret)}};

        return compute_md5(parts, 4, digest) == 0 && CRYPTO_memcmp(digest, bytes + 4, sizeof(digest)) == 0;
}

/* Verifies the Message-Authenticator at offset `at`. Unlike the Response Authenticator, this HMAC cannot be
 * forged. The attribute is optional, but must be correct if it is present. */
static bool verify_message_authenticator(const struct radius_request *r, const char *secret,
                                         const uint8_t *bytes, size_t n, size_t at)
{
        uint8_t copy[RADIUS_PACKET_MAX], digest[RADIUS_DIGEST_SIZE];

        memcpy(copy, bytes, n);
        memcpy(copy + 4, r->authenticator, RADIUS_DIGEST_SIZE);
        memset(copy + at, 0, RADIUS_DIGEST_SIZE);
        return compute_hmac_md5(secret, copy, n, digest) == 0 &&
               CRYPTO_memcmp(digest, bytes + at, sizeof(digest)) == 0;
}

/* Parses the attributes. Returns false if their lengths do not add up to the packet's length, or if a
 * Message-Authenticator is wrong. */
static bool read_attributes(const struct radius_request *r, const char *secret, const uint8_t *bytes,
                            size_t n, char message[static RADIUS_REPLY_MESSAGE_SIZE])
{
        for (size_t at = HEADER_SIZE; at < n; at += bytes[at + 1]) {
                if (n - at < 2 || bytes[at + 1] < 2 || bytes[at + 1] > n - at)
                        return false;
                size_t size = bytes[at + 1] - 2U;
                if (bytes[at] == REPLY_MESSAGE && !message[0])
                        snprintf(message, RADIUS_REPLY_MESSAGE_SIZE, "%.*s", (int)size,
                                 (const char *)bytes + at + 2);
                if (bytes[at] == MESSAGE_AUTHENTICATOR &&
                    (size != RADIUS_DIGEST_SIZE ||
                     !verify_message_authenticator(r, secret, bytes, n, at + 2)))
                        return false;
        }
        return true;
}

enum radius_response radius_parse_response(const struct radius_request *r, const char *secret,
                                           const uint8_t *bytes, size_t n,
                                           char message[static RADIUS_REPLY_MESSAGE_SIZE])
{
        size_t length = n >= HEADER_SIZE ? (size_t)bytes[2] << 8 | bytes[3] : 0;

        message[0] = '\0';
        if (length < HEADER_SIZE || length > n || length > RADIUS_PACKET_MAX || bytes[1] != r->id)
                return RADIUS_UNRELATED;
        if (bytes[0] != ACCESS_ACCEPT && bytes[0] != ACCESS_REJECT && bytes[0] != ACCESS_CHALLENGE)
                return RADIUS_UNRELATED;
        if (!verify_response_authenticator(r, secret, bytes, length) ||
            !read_attributes(r, secret, bytes, length, message)) {
                message[0] = '\0';
                return RADIUS_BAD_SIGNATURE;
        }
        switch ((enum radius_code)bytes[0]) {
        case ACCESS_ACCEPT: return RADIUS_ACCEPT;
        case ACCESS_REJECT: return RADIUS_REJECT;
        case ACCESS_CHALLENGE: return RADIUS_CHALLENGE;
        case ACCESS_REQUEST: break;
        }
        return RADIUS_UNRELATED;
}
