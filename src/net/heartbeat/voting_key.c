/* Derives, reports and transfers the keys of a witness (voting_key.h). */
#include "net/heartbeat/voting_key.h"

#include "base/bytes.h"
#include "base/text.h"
#include "net/heartbeat/witness_protocol.h"

#include <sodium.h>
#include <string.h>

constexpr uint8_t REPORT_HAS_CLUSTER_KEY = 1;
constexpr size_t OFFERED_KEY_SIZE = 4 + KEY_BYTES;

static_assert(VOTING_KEY_BOX_KEY_SIZE == crypto_box_PUBLICKEYBYTES);
static_assert(VOTING_KEY_BOX_KEY_SIZE == crypto_box_SECRETKEYBYTES);
static_assert(VOTING_KEY_OFFER_SIZE_MAX == crypto_box_SEALBYTES + OFFERED_KEY_SIZE * KEYS_MAX);

void voting_key_derive(const char *cluster, const struct keyring *cluster_keys, struct keyring *ret_keys)
{
        char name[WITNESS_KEY_DERIVATION_NAME_SIZE];
        struct packet_cipher cipher;

        cipher_init(&cipher, witness_key_derivation_name(cluster, name), cluster_keys);
        *ret_keys = (struct keyring){.count = cipher.count};
        for (size_t i = 0; i < cipher.count; i++) {
                ret_keys->key[i].number = cipher.key[i].id;
                memcpy(ret_keys->key[i].secret, cipher.key[i].key, KEY_BYTES);
        }
        cipher_wipe(&cipher);
}

int voting_key_export(const char *cluster, const char *key_path, char ret_text[static KEY_FILE_SIZE_MAX],
                      char reason[static KEY_ERROR_SIZE])
{
        struct keyring keys;
        int error = key_load(key_path, &keys, reason);

        if (error)
                return error;
        voting_key_derive(cluster, &keys, &keys);
        size_t n = key_format(&keys, KEY_FOR_VOTING, ret_text);
        key_wipe(&keys);
        return (int)n;
}

void voting_key_init_cipher(struct packet_cipher *cipher, const char *cluster, const struct keyring *keys)
{
        char name[WITNESS_KEY_DERIVATION_NAME_SIZE];

        *cipher = (struct packet_cipher){.cluster = text_hash(witness_key_derivation_name(cluster, name)),
                                         .count = keys->count};
        for (size_t i = 0; i < keys->count; i++) {
                cipher->key[i].id = keys->key[i].number;
                memcpy(cipher->key[i].key, keys->key[i].secret, KEY_BYTES);
        }
}

/* --- Reports --- */

size_t voting_key_encode_report(const struct voting_key_report *report,
                                uint8_t bytes[static VOTING_KEY_REPORT_SIZE_MAX])
{
        struct writer w;

        writer_init(&w, bytes, VOTING_KEY_REPORT_SIZE_MAX);
        writer_put_u8(&w, report->has_cluster_key ? REPORT_HAS_CLUSTER_KEY : 0);
        writer_put_bytes(&w, report->public_key, sizeof(report->public_key));
        for (size_t i = 0; i < report->count; i++)
                writer_put_u32(&w, report->id[i]);
        return (size_t)(w.at - bytes);
}

bool voting_key_decode_report(const uint8_t *bytes, size_t n, struct voting_key_report *ret_report)
{
        struct reader r;

        reader_init(&r, bytes, n);
        *ret_report =
                (struct voting_key_report){.has_cluster_key = reader_get_u8(&r) & REPORT_HAS_CLUSTER_KEY};
        const uint8_t *public_key = reader_get_bytes(&r, sizeof(ret_report->public_key));
        while (!r.failed && reader_remaining(&r) > 0 && ret_report->count < KEYS_MAX)
                ret_report->id[ret_report->count++] = reader_get_u32(&r);
        if (r.failed || ret_report->count == 0)
                return false;
        memcpy(ret_report->public_key, public_key, sizeof(ret_report->public_key));
        return true;
}

bool voting_key_report_matches(const struct voting_key_report *report, const struct packet_cipher *cipher)
{
        for (size_t i = 0; i < report->count; i++)
                if (!cipher_has_key(cipher, report->id[i]))
                        return false;
        return report->count == cipher->count;
}

/* --- Offers --- */

void voting_key_init_recipient(struct voting_key_recipient *ret_recipient)
{
        crypto_box_keypair(ret_recipient->public_key, ret_recipient->secret_key);
}

size_t voting_key_encode_offer(const struct packet_cipher *cipher, const struct voting_key_report *to,
                               uint8_t bytes[static VOTING_KEY_OFFER_SIZE_MAX])
{
        uint8_t plain[OFFERED_KEY_SIZE * KEYS_MAX];
        size_t n = OFFERED_KEY_SIZE * cipher->count;
        struct writer w;

        writer_init(&w, plain, sizeof(plain));
        for (size_t i = 0; i < cipher->count; i++) {
                writer_put_u32(&w, cipher->key[i].id);
                writer_put_bytes(&w, cipher->key[i].key, KEY_BYTES);
        }
        int result = crypto_box_seal(bytes, plain, n, to->public_key);
        sodium_memzero(plain, sizeof(plain));
        return result == 0 ? crypto_box_SEALBYTES + n : 0;
}

bool voting_key_decode_offer(const struct voting_key_recipient *recipient, const uint8_t *bytes, size_t n,
                             struct keyring *ret_keys)
{
        uint8_t plain[OFFERED_KEY_SIZE * KEYS_MAX];
        struct reader r;

        if (n <= crypto_box_SEALBYTES || n > VOTING_KEY_OFFER_SIZE_MAX ||
            (n - crypto_box_SEALBYTES) % OFFERED_KEY_SIZE != 0 ||
            crypto_box_seal_open(plain, bytes, n, recipient->public_key, recipient->secret_key) != 0)
                return false;
        reader_init(&r, plain, n - crypto_box_SEALBYTES);
        for (ret_keys->count = 0; reader_remaining(&r) > 0; ret_keys->count++) {
                ret_keys->key[ret_keys->count].number = reader_get_u32(&r);
                memcpy(ret_keys->key[ret_keys->count].secret, reader_get_bytes(&r, KEY_BYTES), KEY_BYTES);
        }
        sodium_memzero(plain, sizeof(plain));
        return true;
}
