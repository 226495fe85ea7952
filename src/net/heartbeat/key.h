/* The cluster key, and the file that stores it. Only the file's owner may have access to the file.
 *
 *     # a comment extends from this sign to the end of the line
 *     2 6b0d...64 hexadecimal digits
 *     1 91ac...
 *
 * The first key is used for sending, and both keys are accepted. To rotate the key without an interruption,
 * add the new key as the second line on every node, then swap the two lines on every node, and finally remove
 * the old key. The number in front of a key tells the newer key from the older one, and is never sent.
 *
 * In the file of a witness, each line begins with the word "witness", and has a voting key (voting_key.h). */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define KEY_BYTES         32
#define KEYS_MAX          2
#define KEY_ERROR_SIZE    512 /* size of the buffer for an error message */
#define KEY_FILE_SIZE_MAX 4096

enum key_purpose { KEY_FOR_CLUSTER, KEY_FOR_VOTING };

struct key {
        uint32_t number;
        uint8_t secret[KEY_BYTES];
};

struct keyring {
        size_t count; /* 1 or 2 after key_load() */
        struct key key[KEYS_MAX];
};

/* Generates a random key with the given number. */
void key_generate(uint32_t number, struct key *ret_key);

/* Performs the next step of a key rotation on `keys`, and returns its description. The steps are: add a new
 * key, start sending with it, and remove the old key. The current step is inferred from the keys; the new key
 * has the higher number. Nodes that are one step apart still have a key in common. */
const char *key_rotate(struct keyring *keys);

/* Reads the key file. Returns 0 or a negative errno, such as -EACCES for unsafe permissions or -EBADMSG for
 * invalid content. After an error, `reason` describes the problem and how to fix it. The caller must erase
 * the keys with key_wipe() after use. */
[[nodiscard]] int key_load(const char *path, struct keyring *ret_keys, char reason[static KEY_ERROR_SIZE]);

/* Like key_load(), but also accepts the file of a witness. */
[[nodiscard]] int key_load_any(const char *path, struct keyring *ret_keys, enum key_purpose *ret_purpose,
                               char reason[static KEY_ERROR_SIZE]);

/* Formats a key file, and returns its length. The caller must erase the text. */
size_t key_format(const struct keyring *keys, enum key_purpose purpose,
                  char ret_text[static KEY_FILE_SIZE_MAX]);
/* Replaces the key file with one of mode 0600. Returns 0 or a negative errno. */
[[nodiscard]] int key_save(const char *path, const struct keyring *keys);
[[nodiscard]] int key_save_as(const char *path, const struct keyring *keys, enum key_purpose purpose);

void key_wipe(struct keyring *keys);

/* The buffer size, including the NUL, for the password that authenticates database replication and file
 * mirroring between nodes. */
#define KEY_REPLICATION_PASSWORD_SIZE (2 * KEY_BYTES + 1)
/* Derives the password for databases and mirrors from the cluster key, as a hexadecimal string. If there are
 * two keys, the older one is used, because some nodes may have only that key during a rotation. */
void key_derive_replication_password(const struct keyring *keys,
                                     char ret_text[static KEY_REPLICATION_PASSWORD_SIZE]);
