/* The keys of a witness. A *voting key* is the packet key of the requests to the witness (cipher.h), with the key's ID as
 * its number. It is a one-way hash of the cluster key, so it opens nothing else.
 *
 * The witness follows a key rotation by itself. Each of its replies has a report of the keys that it has. If they differ from
 * those of the leader, the leader sends its own in an offer. An offer is encrypted for a key pair that exists only in the
 * memory of the witness, so that the old key is not enough to read the new one from a recording. */
#pragma once

#include "net/heartbeat/cipher.h"

constexpr size_t VOTING_KEY_BOX_KEY_SIZE = 32;
constexpr size_t VOTING_KEY_REPORT_SIZE_MAX = 1 + VOTING_KEY_BOX_KEY_SIZE + 4 * KEYS_MAX;
constexpr size_t VOTING_KEY_OFFER_SIZE_MAX = 48 + (4 + KEY_BYTES) * KEYS_MAX;

struct voting_key_report {
        bool has_cluster_key; /* The key file of the witness has a cluster key that is still in use. */
        uint8_t public_key[VOTING_KEY_BOX_KEY_SIZE];
        size_t count;
        uint32_t id[KEYS_MAX];
};

struct voting_key_recipient {
        uint8_t public_key[VOTING_KEY_BOX_KEY_SIZE], secret_key[VOTING_KEY_BOX_KEY_SIZE];
};

void voting_key_derive(const char *cluster, const struct keyring *cluster_keys, struct keyring *ret_keys);
/* Reads the cluster key from `key_path`, and formats the key file for a witness. Returns its length, or a negative errno as
 * key_load() does. The caller must erase the text. */
[[nodiscard]] int voting_key_export(const char *cluster, const char *key_path,
                                    char ret_text[static KEY_FILE_SIZE_MAX],
                                    char reason[static KEY_ERROR_SIZE]);
void voting_key_init_cipher(struct packet_cipher *cipher, const char *cluster, const struct keyring *keys);

/* The encoders return the size. */
size_t voting_key_encode_report(const struct voting_key_report *report,
                                uint8_t bytes[static VOTING_KEY_REPORT_SIZE_MAX]);
bool voting_key_decode_report(const uint8_t *bytes, size_t n, struct voting_key_report *ret_report);
/* Returns whether the witness has exactly the cipher's keys, in any order. */
bool voting_key_report_matches(const struct voting_key_report *report, const struct packet_cipher *cipher);

void voting_key_init_recipient(struct voting_key_recipient *ret_recipient);
/* Returns 0 if the report has no usable public key. */
size_t voting_key_encode_offer(const struct packet_cipher *cipher, const struct voting_key_report *to,
                               uint8_t bytes[static VOTING_KEY_OFFER_SIZE_MAX]);
bool voting_key_decode_offer(const struct voting_key_recipient *recipient, const uint8_t *bytes, size_t n,
                             struct keyring *ret_keys);
