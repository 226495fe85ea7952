/* Sends file contents, block hashes and chunk lists to a replica, in the thread of its connection. */
#include "resource/mirror/primary/file_sender.h"

#include "resource/mirror/net/chunk.h"
#include "resource/mirror/fs/sparse.h"
#include "resource/mirror/mirror.h"
#include "resource/mirror/integrity/scrub.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* Bytes of file data in one message. The replica writes whole pages faster than partial ones. */
#define ORDINARY (40 << 10)
#define LARGE    (WIRE_LARGE - 8)

static int open_in_tree(const struct tree *t, const struct say_get *g)
{
        const int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOATIME | O_CLOEXEC;
        char path[ITEM_PATH];
        int fd = item_path(g->dir, g->name, path) ? tree_open_path(t, path, flags) : -1;

        if (fd >= 0)
                return fd;
        /* The complete path may be too long, or the file may be a mount point. */
        int dir = tree_directory(t, g->dir);
        fd = dir < 0 ? -1 : openat(dir, g->name, flags);
        if (dir >= 0)
                close(dir);
        return fd;
}

int serve_open_file(const struct tree *t, struct snapshot_reader *snapshots, const struct say_get *g)
{
        int fd = snapshot_reader_open(snapshots, g->dir, g->name);
        struct stat st;

        if (fd < 0)
                fd = fd == -ENOENT ? open_in_tree(t, g) : -1;
        if (fd != -1 && (fstat(fd, &st) == -1 || !S_ISREG(st.st_mode) || (uint64_t)st.st_size < g->size)) {
                close(fd);
                return -1;
        }
        return fd;
}

/* Sends some of the bytes from `at` to `end`, and returns their number. Returns 0 if the file cannot be read
 * or the connection has ended. */
static size_t send_bytes(const struct serve_sender *c, int fd, uint64_t at, uint64_t end)
{
        static _Thread_local uint8_t ordinary[ORDINARY];
        bool is_large = c->large && end - at > ORDINARY && wire_is_fast(c->wire);
        uint8_t *large = is_large ? wire_large_buffer(c->wire) : NULL;
        size_t most = large ? LARGE - (size_t)(at % LARGE) : ORDINARY;
        ssize_t n = pread(fd, large ? large + 8 : ordinary, end - at < most ? (size_t)(end - at) : most,
                          (off_t)at);
        struct writer to;

        if (n <= 0)
                return 0;
        if (!large) {
                say_bytes(c->wire, at, ordinary, (size_t)n);
                return (size_t)n;
        }
        writer_init(&to, large, 8);
        put_u64(&to, at);
        return wire_send_large(c->wire, SAY_BYTES, 8 + (size_t)n) == 0 ? (size_t)n : 0;
}

/* Sends the file's data and skips its holes. */
static bool send_file(const struct serve_sender *c, int fd, uint64_t from, uint64_t size)
{
        for (uint64_t at = from, end = from; at < size;) {
                if (at == end) {
                        at = hole_end(fd, at, size);
                        end = data_end(fd, at, size);
                }
                if (at == size)
                        break;
                size_t n = send_bytes(c, fd, at, end);
                if (n == 0)
                        return false;
                *c->active_ms = mirror_now_ms();
                at += n;
        }
        return true;
}

static bool send_sums(const struct serve_sender *c, int fd, uint64_t size)
{
        static _Thread_local uint8_t bytes[SAY_PIECE], sums[SAY_AT_ONCE * MIRROR_HASH];
        struct hash *hash = hash_new(c->seed);
        size_t count = 0;

        for (uint64_t at = 0; hash && at < size; at += SAY_PIECE) {
                size_t n = size - at < SAY_PIECE ? (size_t)(size - at) : SAY_PIECE;
                if (pread(fd, bytes, n, (off_t)at) != (ssize_t)n)
                        break;
                hash_begin(hash);
                hash_add(hash, bytes, n);
                hash_end(hash, sums + count++ * MIRROR_HASH);
                if (count < SAY_AT_ONCE && at + n < size)
                        continue;
                say_sum(c->wire, sums, count);
                *c->active_ms = mirror_now_ms();
                count = 0;
                if (wire_flush(c->wire) || at + n == size) {
                        hash_free(hash);
                        return at + n == size;
                }
        }
        hash_free(hash);
        return false;
}

struct cutting {
        const struct serve_sender *c;
        struct writer to;
        size_t count;
        uint8_t bytes[SAY_AT_ONCE * SAY_CHUNK_SIZE];
};

static bool say_cut(void *user, const struct chunk *k)
{
        struct cutting *cut = user;

        put_bytes(&cut->to, k->hash, MIRROR_HASH);
        put_u32(&cut->to, k->size);
        if (++cut->count < SAY_AT_ONCE)
                return true;
        say_chunk(cut->c->wire, cut->bytes, cut->count);
        writer_init(&cut->to, cut->bytes, sizeof(cut->bytes));
        cut->count = 0;
        *cut->c->active_ms = mirror_now_ms();
        return wire_flush(cut->c->wire) == 0;
}

static bool send_chunks(const struct serve_sender *c, int fd, uint64_t size)
{
        static _Thread_local struct cutting cut;
        struct hash *hash = hash_new(c->seed);

        cut.c = c;
        cut.count = 0;
        writer_init(&cut.to, cut.bytes, sizeof(cut.bytes));
        bool whole = hash && chunk_file(fd, size, hash, NULL, say_cut, &cut);
        hash_free(hash);
        if (cut.count > 0)
                say_chunk(c->wire, cut.bytes, cut.count);
        return whole;
}

void serve_file(const struct serve_sender *c, uint8_t tag, const struct say_get *g)
{
        int fd = serve_open_file(c->tree, c->snapshots, g);
        bool whole = fd != -1 && (tag == SAY_SUMS     ? send_sums(c, fd, g->size)
                                  : tag == SAY_CHUNKS ? send_chunks(c, fd, g->size)
                                                      : send_file(c, fd, g->offset, g->size));

        if (fd != -1)
                close(fd);
        if (whole && tag != SAY_PART)
                scrub_note_fetch(g->dir, g->name, g->size);
        say_got(c->wire, whole);
}
