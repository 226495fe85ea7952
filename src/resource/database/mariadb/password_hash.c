/* The mysql_native_password hash, which is SHA-1 (FIPS 180-4) applied twice. */
#include "resource/database/mariadb/password_hash.h"

#include "base/text.h"

#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

const char *maria_password_hash(const char *password, char hash[static MARIA_HASH_SIZE])
{
        uint8_t once[SHA_DIGEST_LENGTH], twice[SHA_DIGEST_LENGTH];

        if (!SHA1((const uint8_t *)password, strlen(password), once) || !SHA1(once, sizeof(once), twice))
                abort();
        hash[0] = '*';
        for (size_t i = 0; i < SHA_DIGEST_LENGTH; i++)
                text_format(hash + 1 + 2 * i, 3, "%02X", twice[i]);
        return hash;
}
