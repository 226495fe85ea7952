/* Reads, writes and initializes the state file and the boot count, which counts the starts of havend. */
#include "state/state_file.h"

#include "base/bytes.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/text.h"
#include "cluster/message.h"
#include "cluster/version.h"
#include "state/paths.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* Format of the file `cluster`. All numbers are big-endian.
 *
 *   header   magic u32 "HVST", version u16, length of the fields u32
 *   fields   tagged with enum state_field, in any order (see base/bytes.h)
 *   hash     16 bytes of BLAKE2b over everything before it
 *
 * The hash detects torn or corrupted disk blocks, and is no protection against an attacker.
 *
 * A release extends the format by adding a field at the end of the enum. An older release skips an unknown
 * field, and drops it when it writes the file again. If the tag has the bit FIELD_REQUIRED, the older release
 * treats the whole state as invalid instead of using a part of it (docs/internals/rules.md, rule 6). */
#define STATE_MAGIC       0x48565354u
#define STATE_VERSION     1
#define STATE_HEADER_SIZE 10
#define STATE_HASH_SIZE   16
/* The state file is padded to a multiple of this size. Its length then rarely changes, so it can usually be
 * rewritten in place. */
#define STATE_BLOCK_SIZE 4096
#define FIELD_REQUIRED   0x80
#define HISTORY_SIZE_MAX (28 + 28 * DOCUMENT_NODES_MAX)
#define STATE_FILE_SIZE_MAX                                                                                  \
        (STATE_HEADER_SIZE + NAME_SIZE + 96 + HISTORY_SIZE_MAX + DOCUMENT_BYTES_MAX + STATE_HASH_SIZE)

enum state_field {
        STATE_FIELD_NODE = 1,  /* the node's name, as a string */
        STATE_FIELD_VOTE,      /* valid u8, term u32, voted_for u8 */
        STATE_FIELD_COMMITTED, /* term u32, author u8, n u32 */
        STATE_FIELD_DOCUMENT,  /* the replicated state, as written by document_encode() */
        /* optional; what the arbiter last confirmed as stored: term u32, then a version as in
         * STATE_FIELD_COMMITTED */
        STATE_FIELD_ARBITER_WATERMARK,
        /* optional; struct history: lineage u64, count u64, reverted u8, arbiter_count u64, and for each other node
         * id u32, count u64, and the lineage u64 and count u64 of `heard` */
        STATE_FIELD_HISTORY,
        STATE_FIELD_PADDING = 0x7f, /* zeros, up to a multiple of STATE_BLOCK_SIZE */
};

#define STATE_MANDATORY_FIELDS                                                                               \
        (1U << STATE_FIELD_NODE | 1U << STATE_FIELD_VOTE | 1U << STATE_FIELD_COMMITTED |                     \
         1U << STATE_FIELD_DOCUMENT)

static void compute_hash(const uint8_t *bytes, size_t n, uint8_t out[static STATE_HASH_SIZE])
{
        /* This cannot fail for these sizes, and needs no sodium_init(). */
        crypto_generichash(out, STATE_HASH_SIZE, bytes, n, nullptr, 0);
}

static int put_replicated_state(struct writer *w, const struct document *d)
{
        uint8_t *content = writer_begin_field(w, STATE_FIELD_DOCUMENT);
        int n = w->failed ? -EMSGSIZE : document_encode(d, w->at, (size_t)(w->end - w->at));

        if (n < 0)
                return n;
        w->at += n;
        writer_end_part(w, content);
        return 0;
}

static void put_history(struct writer *w, const struct history *h)
{
        if (h->lineage == 0 && h->count == 0)
                return;
        uint8_t *content = writer_begin_field(w, STATE_FIELD_HISTORY);
        writer_put_u64(w, h->lineage);
        writer_put_u64(w, h->count);
        writer_put_u8(w, h->reverted);
        writer_put_u64(w, h->arbiter_count);
        for (const struct history_peer *p = h->peer; p < h->peer + DOCUMENT_NODES_MAX; p++) {
                if (p->id == 0)
                        continue;
                writer_put_u32(w, p->id);
                writer_put_u64(w, p->count);
                history_mark_put(w, p->heard);
        }
        writer_end_part(w, content);
}

static void get_history(struct reader *r, struct history *h)
{
        h->lineage = reader_get_u64(r);
        h->count = reader_get_u64(r);
        h->reverted = reader_get_u8(r) != 0;
        h->arbiter_count = reader_get_u64(r);
        for (size_t i = 0; i < DOCUMENT_NODES_MAX && !r->failed && reader_remaining(r) > 0; i++) {
                h->peer[i].id = reader_get_u32(r);
                h->peer[i].count = reader_get_u64(r);
                h->peer[i].heard = history_mark_get(r);
        }
}

/* Adds a padding field, so that the whole file including the hash fills whole blocks. */
static void put_padding(struct writer *w, const uint8_t *start)
{
        static const uint8_t zeros[STATE_BLOCK_SIZE];
        size_t n = (size_t)(w->at - start) + 3 + STATE_HASH_SIZE;
        size_t more = (STATE_BLOCK_SIZE - n % STATE_BLOCK_SIZE) % STATE_BLOCK_SIZE;

        if (w->failed || more + 3 > (size_t)(w->end - w->at))
                return; /* The state is too close to its maximum size for padding. */
        uint8_t *content = writer_begin_field(w, STATE_FIELD_PADDING);
        writer_put_bytes(w, zeros, more);
        writer_end_part(w, content);
}

static int state_encode(const struct persistent_state *s, uint8_t bytes[static STATE_FILE_SIZE_MAX])
{
        uint8_t *content;
        struct writer body, header;

        writer_init(&body, bytes + STATE_HEADER_SIZE,
                    STATE_FILE_SIZE_MAX - STATE_HEADER_SIZE - STATE_HASH_SIZE);
        content = writer_begin_field(&body, STATE_FIELD_NODE);
        writer_put_text(&body, s->node);
        writer_end_part(&body, content);
        content = writer_begin_field(&body, STATE_FIELD_VOTE);
        writer_put_u8(&body, s->valid);
        writer_put_u32(&body, s->term);
        writer_put_u8(&body, s->voted_for);
        writer_end_part(&body, content);
        content = writer_begin_field(&body, STATE_FIELD_COMMITTED);
        version_put(&body, s->committed);
        writer_end_part(&body, content);
        if (s->arbiter_watermark.term) {
                content = writer_begin_field(&body, STATE_FIELD_ARBITER_WATERMARK);
                writer_put_u32(&body, s->arbiter_watermark.term);
                version_put(&body, s->arbiter_watermark.version);
                writer_end_part(&body, content);
        }
        put_history(&body, &s->history);
        int error = put_replicated_state(&body, &s->document);
        if (error || body.failed)
                return error ? error : -EMSGSIZE;
        put_padding(&body, bytes);
        size_t length = (size_t)(body.at - bytes);
        writer_init(&header, bytes, STATE_HEADER_SIZE);
        writer_put_u32(&header, STATE_MAGIC);
        writer_put_u16(&header, STATE_VERSION);
        writer_put_u32(&header, (uint32_t)(length - STATE_HEADER_SIZE));
        compute_hash(bytes, length, bytes + length);
        return (int)(length + STATE_HASH_SIZE);
}

/* Decodes one field. Returns NULL, or a description of the error. */
static const char *decode_field(uint8_t tag, struct reader *r, struct persistent_state *s)
{
        switch (tag) {
        case STATE_FIELD_NODE: reader_get_text(r, s->node, sizeof(s->node)); break;
        case STATE_FIELD_VOTE:
                s->valid = reader_get_u8(r) != 0;
                s->term = reader_get_u32(r);
                s->voted_for = reader_get_u8(r);
                break;
        case STATE_FIELD_COMMITTED: s->committed = version_get(r); break;
        case STATE_FIELD_ARBITER_WATERMARK:
                s->arbiter_watermark.term = reader_get_u32(r);
                s->arbiter_watermark.version = version_get(r);
                break;
        case STATE_FIELD_HISTORY: get_history(r, &s->history); break;
        case STATE_FIELD_DOCUMENT:
                return document_decode(r->at, reader_remaining(r), &s->document) == 0
                               ? nullptr
                               : "corrupt: cannot decode the replicated cluster state";
        default:
                return tag & FIELD_REQUIRED
                               ? "written by a newer release of haven, with fields that this release does "
                                 "not support"
                               : nullptr;
        }
        return r->failed || reader_remaining(r) > 0 ? "corrupt: the content does not match the file format"
                                                    : nullptr;
}

static const char *decode_fields(struct reader *r, struct persistent_state *s)
{
        const char *wrong = nullptr;
        struct reader content;
        unsigned seen = 0;

        while (!wrong && reader_remaining(r) > 0) {
                uint8_t tag = reader_get_u8(r);
                reader_get_part(r, &content);
                if (r->failed)
                        return "corrupt: the content does not match the file format";
                seen |= tag <= STATE_FIELD_DOCUMENT ? 1U << tag : 0U;
                wrong = decode_field(tag, &content, s);
        }
        if (!wrong && seen != STATE_MANDATORY_FIELDS)
                return "corrupt: a required field is missing";
        return wrong;
}

/* Decodes the whole file. Returns NULL, or a description of the error. */
static const char *state_decode(const uint8_t *bytes, size_t n, struct persistent_state *ret_state)
{
        uint8_t digest[STATE_HASH_SIZE];
        struct persistent_state s = {0};
        struct reader r, fields;

        reader_init(&r, bytes, n);
        uint32_t magic = reader_get_u32(&r);
        uint16_t version = reader_get_u16(&r);
        uint32_t length = reader_get_u32(&r);
        if (r.failed)
                return "corrupt: the file is truncated";
        if (magic != STATE_MAGIC)
                return "not a haven state file";
        if (version != STATE_VERSION)
                return "unsupported format version";
        if (reader_remaining(&r) < STATE_HASH_SIZE || reader_remaining(&r) - STATE_HASH_SIZE != length)
                return reader_remaining(&r) < (size_t)length + STATE_HASH_SIZE
                               ? "corrupt: the file is truncated"
                               : "corrupt: unexpected data at the end of the file";
        compute_hash(bytes, n - STATE_HASH_SIZE, digest);
        if (memcmp(digest, bytes + n - STATE_HASH_SIZE, STATE_HASH_SIZE) != 0)
                return "corrupt: checksum mismatch";
        reader_init(&fields, r.at, length);
        const char *wrong = decode_fields(&fields, &s);
        if (!wrong)
                *ret_state = s;
        return wrong;
}

int state_load(const char *dir, struct persistent_state *ret_state, char text[static STATE_ERROR_SIZE])
{
        uint8_t bytes[STATE_FILE_SIZE_MAX];
        char path[PATH_SIZE];
        const char *wrong;

        int error = path_join(dir, PATH_CLUSTER_STATE, path);
        if (error) {
                snprintf(text, STATE_ERROR_SIZE, "%s: %s", dir, strerror(-error));
                return error;
        }
        ssize_t n = file_read(path, bytes, sizeof(bytes));
        if (n == -EFBIG)
                wrong = "too large for a state file";
        else if (n < 0)
                wrong = strerror((int)-n);
        else
                wrong = state_decode(bytes, (size_t)n, ret_state);
        if (n >= 0 && !wrong)
                return 0;
        snprintf(text, STATE_ERROR_SIZE, "%s: %s", path, wrong);
        return n < 0 && n != -EFBIG ? (int)n : -EBADMSG;
}

int state_save(const char *dir, const struct persistent_state *state)
{
        uint8_t bytes[STATE_FILE_SIZE_MAX];
        char path[PATH_SIZE];

        int error = path_join(dir, PATH_CLUSTER_STATE, path);
        if (error)
                return error;
        int n = state_encode(state, bytes);
        return n < 0 ? n : file_replace_preallocated(path, bytes, (size_t)n, sizeof(bytes), 0600);
}

#define BOOT_COUNT_TEXT_SIZE 24 /* 20 digits, a newline and the NUL */

int state_read_boot_count(const char *dir, uint64_t *ret_boot)
{
        char path[PATH_SIZE], text[BOOT_COUNT_TEXT_SIZE];

        *ret_boot = 0;
        int error = path_join(dir, PATH_BOOT_COUNT, path);
        if (error)
                return error;
        ssize_t n = file_read_text(path, text, sizeof(text));
        if (n < 0)
                return n == -EFBIG ? -EBADMSG : (int)n;
        if (!text_ends_with(text, "\n"))
                return -EBADMSG;
        text[strlen(text) - 1] = '\0';
        return number_parse(text, 1, UINT64_MAX - 1, ret_boot) ? 0 : -EBADMSG;
}

int state_write_boot_count(const char *dir, uint64_t boot)
{
        char path[PATH_SIZE], text[BOOT_COUNT_TEXT_SIZE];

        int error = path_join(dir, PATH_BOOT_COUNT, path);
        if (error)
                return error;
        int n = snprintf(text, sizeof(text), "%" PRIu64 "\n", boot);
        error = file_replace_preallocated(path, text, (size_t)n, sizeof(text), 0600);
        /* file_replace_preallocated() normally works on a full disk, because it reserves spare blocks in
         * advance. If the disk filled up before it could do so, overwrite the file in place. */
        return error == -ENOSPC || error == -EDQUOT ? file_overwrite(path, text, (size_t)n) : error;
}

int state_increment_boot_count(const char *dir, uint64_t *ret_boot)
{
        uint64_t boot;

        *ret_boot = 0;
        int error = state_read_boot_count(dir, &boot);
        if (error)
                return error == -ENOENT ? 0 : error;
        error = state_write_boot_count(dir, boot + 1);
        if (error)
                return error;
        *ret_boot = boot + 1;
        return 0;
}

/* Returns whether `dir` has a state that `haven init` must not overwrite without --force. That is the state
 * of a voting node, or a state that cannot be read. The state of a node that is waiting to get its vote back
 * may be overwritten, because the cluster does not rely on it. */
static bool has_state_to_preserve(const char *dir)
{
        char text[STATE_ERROR_SIZE];
        struct persistent_state s = {.valid = true};
        int error = state_load(dir, &s, text);

        return error ? error != -ENOENT : s.valid;
}

int state_lock(const char *dir)
{
        auto_close int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        return fd == -1 || flock(fd, LOCK_EX | LOCK_NB) == -1 ? -errno : take_fd(&fd);
}

static int write_initial_state(const char *dir, const char *node, char text[static STATE_ERROR_SIZE])
{
        struct persistent_state s = {.valid = true, .voted_for = NODE_NONE};
        uint64_t old, now = (uint64_t)time(nullptr);

        text_copy(s.node, sizeof(s.node), node);
        /* If the boot count file is missing or corrupt, `old` is 0, and the current time becomes the new boot
         * count. */
        (void)state_read_boot_count(dir, &old);
        s.history.lineage = old + 1 > now ? old + 1 : now;
        int error = state_save(dir, &s);
        /* Write the boot count last. A node without a boot count has no vote, so an interrupted `haven init`
         * cannot leave a voter with an incomplete state. */
        if (!error)
                error = state_write_boot_count(dir, s.history.lineage);
        if (error)
                snprintf(
                        text, STATE_ERROR_SIZE,
                        "%s: cannot write the state: %s; check that the directory is writable and has free space",
                        dir, strerror(-error));
        return error;
}

static int remove_replica_state(int parent, const char *name)
{
        auto_close int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

        if (fd == -1)
                return errno == ENOTDIR || errno == ELOOP ? 0 : -errno;
        if ((unlinkat(fd, PATH_REPLICA_STATE, 0) == -1 && errno != ENOENT) || fsync(fd) == -1)
                return -errno;
        return 0;
}

/* Deletes the node's records of its database copies, because epochs and versions start over after
 * `haven init`. With the old records, a database would refuse to become a primary or a replica, or an
 * outdated copy would count as up to date (replication rule K7). */
static int remove_all_replica_states(const char *dir, char text[static STATE_ERROR_SIZE])
{
        char path[PATH_SIZE];
        int error = path_database_state_dir(dir, path);
        auto_closedir DIR *all = error ? nullptr : opendir(path);

        if (!error && !all && errno != ENOENT)
                error = -errno;
        for (struct dirent *e; !error && all && (e = readdir(all)) != nullptr;)
                if (e->d_name[0] != '.')
                        error = remove_replica_state(dirfd(all), e->d_name);
        if (error)
                snprintf(
                        text, STATE_ERROR_SIZE,
                        "%s: cannot delete the saved database state: %s; the node was not initialized; make the directory writable, and run 'haven init' again",
                        path, strerror(-error));
        return error;
}

int state_init(const char *dir, const char *node, bool force, char text[static STATE_ERROR_SIZE])
{
        int error = directory_create(dir, 0700);

        if (error) {
                snprintf(
                        text, STATE_ERROR_SIZE,
                        "%s: cannot create the state directory: %s; run 'haven init' as root, and check that the parent directory exists and is writable",
                        dir, strerror(-error));
                return error;
        }
        if (has_state_to_preserve(dir) && !force) {
                snprintf(
                        text, STATE_ERROR_SIZE,
                        "%s: this node is already initialized; --force would erase its saved state. Use --force only if havend is stopped here and the other nodes have a quorum without this node",
                        dir);
                return -EEXIST;
        }
        auto_close int lock = has_state_to_preserve(dir) ? state_lock(dir) : -1;
        if (lock == -EWOULDBLOCK) {
                snprintf(
                        text, STATE_ERROR_SIZE,
                        "%s: the state directory is in use by a running havend; stop it first ('systemctl stop havend')",
                        dir);
                return -EBUSY;
        }
        error = remove_all_replica_states(dir, text);
        return error ? error : write_initial_state(dir, node, text);
}
