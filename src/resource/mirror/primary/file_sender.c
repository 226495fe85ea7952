/* Sends file contents, block hashes and chunk lists to a replica, in the thread of its connection. */
#include "resource/mirror/primary/file_sender.h"

#include "resource/mirror/fs/sparse.h"
#include "resource/mirror/integrity/scrub.h"
#include "resource/mirror/mirror.h"
#include "resource/mirror/net/chunk.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* Bytes of file data in one message. The replica writes whole pages faster than partial ones. */
#define NORMAL_PAYLOAD_SIZE (40 << 10)
#define LARGE_PAYLOAD_SIZE  (CHANNEL_LARGE_MESSAGE_MAX - 8)

static int open_in_tree(const struct mirror_tree *t, const struct proto_file_request *g)
{
        const int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOATIME | O_CLOEXEC;
        char path[ITEM_PATH_SIZE];
        int fd = item_path_join(g->dir, g->name, path) ? tree_open_path(t, path, flags) : -1;

        if (fd >= 0)
                return fd;
        /* Open the directory and the file in two steps. The single step fails if the complete path is too
         * long, or if the file is a mount point. */
        int dir = tree_open_directory(t, g->dir);
        fd = dir < 0 ? -1 : openat(dir, g->name, flags);
        if (dir >= 0)
                close(dir);
        return fd;
}

int file_sender_open_file(const struct mirror_tree *t, struct snapshot_reader *snapshots,
                          const struct proto_file_request *g)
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
static size_t send_file_data_message(const struct file_sender *c, int fd, uint64_t at, uint64_t end)
{
        static _Thread_local uint8_t ordinary[NORMAL_PAYLOAD_SIZE];
        bool is_large =
                c->allow_large_messages && end - at > NORMAL_PAYLOAD_SIZE && channel_is_fast(c->channel);
        uint8_t *large = is_large ? channel_get_large_message_buffer(c->channel) : NULL;
        size_t maximum = large ? LARGE_PAYLOAD_SIZE - (size_t)(at % LARGE_PAYLOAD_SIZE) : NORMAL_PAYLOAD_SIZE;
        ssize_t n = pread(fd, large ? large + 8 : ordinary, end - at < maximum ? (size_t)(end - at) : maximum,
                          (off_t)at);
        struct writer to;

        if (n <= 0)
                return 0;
        if (!large) {
                proto_send_file_data(c->channel, at, ordinary, (size_t)n);
                return (size_t)n;
        }
        writer_init(&to, large, 8);
        writer_put_u64(&to, at);
        return channel_send_large_message(c->channel, PROTO_FILE_DATA, 8 + (size_t)n) == 0 ? (size_t)n : 0;
}

/* Sends the file's data and skips its holes. `*ret_end` is the offset that the reply has reached. */
static bool send_file(const struct file_sender *c, int fd, const struct proto_file_request *g,
                      uint64_t *ret_end)
{
        int64_t until = g->slice_ms ? mirror_now_ms() + g->slice_ms : INT64_MAX;
        uint64_t at = g->offset, size = g->size;

        for (uint64_t end = at; at < size && (at == g->offset || *c->active_ms < until);) {
                if (at == end) {
                        at = sparse_hole_end(fd, at, size);
                        end = sparse_data_end(fd, at, size);
                }
                if (at == size)
                        break;
                size_t n = send_file_data_message(c, fd, at, end);
                if (n == 0)
                        return false;
                *c->active_ms = mirror_now_ms();
                at += n;
        }
        *ret_end = at;
        return true;
}

static bool send_block_hashes(const struct file_sender *c, int fd, uint64_t size)
{
        static _Thread_local uint8_t bytes[PROTO_BLOCK_SIZE], sums[PROTO_HASHES_MAX * MIRROR_HASH_SIZE];
        struct hasher *hash = hash_new(c->seed);
        size_t count = 0;

        for (uint64_t at = 0; hash && at < size; at += PROTO_BLOCK_SIZE) {
                size_t n = size - at < PROTO_BLOCK_SIZE ? (size_t)(size - at) : PROTO_BLOCK_SIZE;
                if (pread(fd, bytes, n, (off_t)at) != (ssize_t)n)
                        break;
                hash_begin(hash);
                hash_add(hash, bytes, n);
                hash_end(hash, sums + count++ * MIRROR_HASH_SIZE);
                if (count < PROTO_HASHES_MAX && at + n < size)
                        continue;
                proto_send_block_hashes(c->channel, sums, count);
                *c->active_ms = mirror_now_ms();
                count = 0;
                if (channel_flush(c->channel) || at + n == size) {
                        hash_free(hash);
                        return at + n == size;
                }
        }
        hash_free(hash);
        return false;
}

struct chunk_list_buffer {
        const struct file_sender *sender;
        struct writer writer;
        size_t count;
        uint8_t bytes[PROTO_HASHES_MAX * PROTO_CHUNK_RECORD_SIZE];
};

static bool append_chunk_record(void *user, const struct chunk *k)
{
        struct chunk_list_buffer *cut = user;

        writer_put_bytes(&cut->writer, k->hash, MIRROR_HASH_SIZE);
        writer_put_u32(&cut->writer, k->size);
        if (++cut->count < PROTO_HASHES_MAX)
                return true;
        proto_send_chunk_list(cut->sender->channel, cut->bytes, cut->count);
        writer_init(&cut->writer, cut->bytes, sizeof(cut->bytes));
        cut->count = 0;
        *cut->sender->active_ms = mirror_now_ms();
        return channel_flush(cut->sender->channel) == 0;
}

static bool send_chunk_list(const struct file_sender *c, int fd, uint64_t size)
{
        static _Thread_local struct chunk_list_buffer cut;
        struct hasher *hash = hash_new(c->seed);

        cut.sender = c;
        cut.count = 0;
        writer_init(&cut.writer, cut.bytes, sizeof(cut.bytes));
        bool whole = hash && chunk_split_file(fd, size, hash, NULL, append_chunk_record, &cut);
        hash_free(hash);
        if (cut.count > 0)
                proto_send_chunk_list(c->channel, cut.bytes, cut.count);
        return whole;
}

void file_sender_handle_request(const struct file_sender *c, uint8_t tag, const struct proto_file_request *g)
{
        int fd = file_sender_open_file(c->tree, c->snapshots, g);
        uint64_t end = 0;
        bool whole = fd != -1 && (tag == PROTO_GET_BLOCK_HASHES ? send_block_hashes(c, fd, g->size)
                                  : tag == PROTO_GET_CHUNK_LIST ? send_chunk_list(c, fd, g->size)
                                                                : send_file(c, fd, g, &end));

        if (fd != -1)
                close(fd);
        if (whole && tag != PROTO_GET_RANGE)
                scrub_record_fetch(g->dir, g->name, g->size);
        if (whole && g->slice_ms)
                proto_send_slice_end(c->channel, end);
        else
                proto_send_file_end(c->channel, whole);
}
