/* Reads, writes, generates and rotates the cluster key (key.h). */
#include "net/heartbeat/key.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/text.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define VOTING_KEY_WORD "witness"

void key_generate(uint32_t number, struct key *ret_key)
{
        int r = sodium_init();

        assert(r != -1);
        ret_key->number = number;
        randombytes_buf(ret_key->secret, sizeof(ret_key->secret));
}

void key_wipe(struct keyring *keys)
{
        sodium_memzero(keys, sizeof(*keys));
}

/* --- Reading --- */

/* Verifies that the file keeps the key secret: it must belong to root or to the current user, and give no
 * access to anyone else. */
static int check_file_permissions(const char *path, const struct stat *st, char reason[static KEY_ERROR_SIZE])
{
        if (!S_ISREG(st->st_mode)) {
                snprintf(reason, KEY_ERROR_SIZE,
                         "key file %s: not a regular file; specify the file that 'haven keygen' created",
                         path);
                return -EBADMSG;
        }
        if ((st->st_mode & 077) == 0 && (st->st_uid == 0 || st->st_uid == geteuid()))
                return 0;
        const struct passwd *owner = getpwuid(st->st_uid);
        snprintf(reason, KEY_ERROR_SIZE,
                 "key file %s: unsafe permissions: owner %s (uid %u), mode %04o; anyone who can read "
                 "the key can act as a node; run: chown root: %s && chmod 600 %s",
                 path, owner ? owner->pw_name : "unknown", st->st_uid, st->st_mode & 07777U, path, path);
        return -EACCES;
}

static int read_key_file(const char *path, char *text, size_t size, char reason[static KEY_ERROR_SIZE])
{
        struct stat st;
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

        if (fd == -1) {
                int error = errno;
                snprintf(reason, KEY_ERROR_SIZE, "key file %s: %s%s", path, strerror(error),
                         error == ENOENT
                                 ? "; copy it from another node, or run 'haven keygen' once for a new cluster"
                                 : "");
                return -error;
        }
        /* Check the descriptor and not the path, so that the file that is checked is the one that is read. */
        int error = fstat(fd, &st) == -1 ? -errno : check_file_permissions(path, &st, reason);
        ssize_t n = error ? 0 : read(fd, text, size - 1);
        if (n == -1 || (error && !*reason)) {
                error = n == -1 ? -errno : error;
                snprintf(reason, KEY_ERROR_SIZE, "key file %s: %s", path, strerror(-error));
        }
        if (error)
                return error;
        if ((size_t)n == size - 1) {
                snprintf(
                        reason, KEY_ERROR_SIZE,
                        "key file %s: too large for a key file; specify the file that 'haven keygen' created",
                        path);
                return -EFBIG;
        }
        if (encoding_is_utf16(text, (size_t)n)) {
                snprintf(reason, KEY_ERROR_SIZE, "key file %s: encoded in UTF-16; save it as UTF-8", path);
                return -EBADMSG;
        }
        text[n] = '\0';
        return 0;
}

/* Parses a line of the form "NUMBER HEX64". Returns NULL, or an error message. The message does not quote the
 * line, which may contain most of a key. */
static const char *parse_key(const char *line, struct key *ret_key)
{
        char *end;
        const char *hex_end;
        size_t n;

        if (!isdigit((unsigned char)line[0]))
                return "expected a key number";
        unsigned long long number = strtoull(line, &end, 10);
        if (number > UINT32_MAX || !isblank((unsigned char)*end))
                return "expected a key number followed by a space";
        while (isblank((unsigned char)*end))
                end++;
        ret_key->number = (uint32_t)number;
        if (sodium_hex2bin(ret_key->secret, sizeof(ret_key->secret), end, strlen(end), nullptr, &n,
                           &hex_end) != 0 ||
            n != KEY_BYTES || hex_end[strspn(hex_end, " \t\r")] != '\0')
                return "expected 64 hexadecimal digits";
        if (sodium_is_zero(ret_key->secret, sizeof(ret_key->secret)))
                return "the key must not be all zeros";
        return nullptr;
}

static const char *add_key(struct keyring *keys, enum key_purpose *purpose, const char *line)
{
        enum key_purpose found = text_starts_with(line, VOTING_KEY_WORD) ? KEY_FOR_VOTING : KEY_FOR_CLUSTER;

        if (keys->count > 0 && found != *purpose)
                return "a key file cannot contain both a cluster key and the key of a witness";
        *purpose = found;
        if (found == KEY_FOR_VOTING) {
                line += strlen(VOTING_KEY_WORD);
                line += strspn(line, " \t");
        }
        if (keys->count == KEYS_MAX)
                return "a key file can contain at most two keys; remove the key that is no longer used";
        const char *wrong = parse_key(line, &keys->key[keys->count]);
        if (!wrong)
                keys->count++;
        return wrong;
}

static int parse_keys(const char *path, char *text, struct keyring *keys, enum key_purpose *ret_purpose,
                      char reason[static KEY_ERROR_SIZE])
{
        int number = 0;

        for (char *line; (line = strsep(&text, "\n"));) {
                number++;
                line[strcspn(line, "#")] = '\0';
                line += strspn(line, " \t\r");
                if (*line == '\0')
                        continue;
                const char *wrong = add_key(keys, ret_purpose, line);
                if (wrong) {
                        snprintf(reason, KEY_ERROR_SIZE, "%s:%d: %s", path, number, wrong);
                        return -EBADMSG;
                }
        }
        if (keys->count > 0)
                return 0;
        snprintf(reason, KEY_ERROR_SIZE,
                 "key file %s: contains no key; copy the key file from another node, or for a new cluster "
                 "remove this file and run 'haven keygen'",
                 path);
        return -EBADMSG;
}

int key_load_any(const char *path, struct keyring *ret_keys, enum key_purpose *ret_purpose,
                 char reason[static KEY_ERROR_SIZE])
{
        char text[KEY_FILE_SIZE_MAX] = "";
        struct keyring keys = {0};

        *reason = '\0';
        int error = read_key_file(path, text, sizeof(text), reason);
        if (!error)
                error = parse_keys(path, text + encoding_bom_size(text), &keys, ret_purpose, reason);
        if (!error)
                *ret_keys = keys;
        sodium_memzero(text, sizeof(text));
        key_wipe(&keys);
        return error;
}

int key_load(const char *path, struct keyring *ret_keys, char reason[static KEY_ERROR_SIZE])
{
        enum key_purpose purpose = KEY_FOR_CLUSTER;
        struct keyring keys;
        int error = key_load_any(path, &keys, &purpose, reason);

        if (!error && purpose != KEY_FOR_CLUSTER) {
                snprintf(
                        reason, KEY_ERROR_SIZE,
                        "key file %s: contains the key of a witness, which can only vote; copy the key file from another node",
                        path);
                error = -EBADMSG;
        }
        if (!error)
                *ret_keys = keys;
        key_wipe(&keys);
        return error;
}

/* --- Writing --- */

size_t key_format(const struct keyring *keys, enum key_purpose purpose,
                  char ret_text[static KEY_FILE_SIZE_MAX])
{
        char hex[2 * KEY_BYTES + 1];
        size_t n = 0;

        assert(keys->count > 0 && keys->count <= KEYS_MAX);
        for (size_t i = 0; i < keys->count; i++) {
                sodium_bin2hex(hex, sizeof(hex), keys->key[i].secret, KEY_BYTES);
                n += text_format(ret_text + n, KEY_FILE_SIZE_MAX - n, "%s%u %s\n",
                                 purpose == KEY_FOR_VOTING ? VOTING_KEY_WORD " " : "", keys->key[i].number,
                                 hex);
        }
        sodium_memzero(hex, sizeof(hex));
        return n;
}

int key_save_as(const char *path, const struct keyring *keys, enum key_purpose purpose)
{
        char text[KEY_FILE_SIZE_MAX];
        int error = file_replace(path, text, key_format(keys, purpose, text), 0600);

        sodium_memzero(text, sizeof(text));
        return error;
}

int key_save(const char *path, const struct keyring *keys)
{
        return key_save_as(path, keys, KEY_FOR_CLUSTER);
}

const char *key_rotate(struct keyring *keys)
{
        struct key first = keys->key[0];

        if (keys->count == 1) {
                key_generate(first.number + 1, &keys->key[1]);
                keys->count = 2;
                return "step 1 of 3: added a new key, which is accepted but not yet used for sending";
        }
        if (keys->key[1].number > first.number) {
                keys->key[0] = keys->key[1];
                keys->key[1] = first;
                return "step 2 of 3: the new key is used for sending, and the old key is still accepted";
        }
        keys->count = 1;
        return "step 3 of 3: removed the old key";
}

void key_derive_replication_password(const struct keyring *keys,
                                     char ret_text[static KEY_REPLICATION_PASSWORD_SIZE])
{
        static const char about[] = "haven: databases among each other";
        const struct key *oldest = &keys->key[0];
        uint8_t secret[KEY_BYTES];

        for (size_t i = 1; i < keys->count; i++)
                if (keys->key[i].number < oldest->number)
                        oldest = &keys->key[i];
        crypto_generichash(secret, sizeof(secret), (const uint8_t *)about, sizeof(about), oldest->secret,
                           sizeof(oldest->secret));
        sodium_bin2hex(ret_text, KEY_REPLICATION_PASSWORD_SIZE, secret, sizeof(secret));
        sodium_memzero(secret, sizeof(secret));
}
