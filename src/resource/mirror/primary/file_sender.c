/* Sends file contents, block hashes and chunk lists to a replica, in the thread of its connection. */
#include "resource/mirror/primary/file_sender.h"

#include "resource/mirror/apply/in_place.h"
#include "resource/mirror/fs/sparse.h"
#include "resource/mirror/integrity/checker.h"
#include "resource/mirror/mirror.h"
#include "resource/mirror/net/chunk.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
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

/* Sends the pages in which the file's snapshot differs from the replica's version (mirror rule M41). Sends
 * nothing if they are unknown or too many. */
static bool send_changed_pages(const struct file_sender *c, int fd, const struct proto_file_request *g)
{
        const struct snapshot *s = snapshot_reader_find(c->snapshots, g->dir, g->name);
        uint32_t base = s ? page_history_find(&s->history, g->old_hash) : 0;
        uint64_t changed = 0;

        if (base == 0 || memcmp(s->hash, g->new_hash, MIRROR_HASH_SIZE) != 0)
                return false;
        uint64_t page_size = s->history.page_size, count = s->size / page_size;
        for (size_t i = 0; i < count; i++)
                changed += s->history.changed_in[i] > base ? page_size : 0;
        if (changed > patch_size_max(s->size))
                return false;
        for (size_t i = 0; i < count; i++)
                for (uint64_t at = i * page_size, end = at + page_size, n;
                     s->history.changed_in[i] > base && at < end; at += n) {
                        n = send_file_data_message(c, fd, at, end);
                        if (n == 0)
                                return false;
                        *c->active_ms = mirror_now_ms();
                }
        return true;
}

struct hash_list {
        const struct file_sender *sender;
        bool fixed_blocks;
        struct writer writer;
        size_t count;
        uint8_t bytes[PROTO_HASHES_MAX * PROTO_CHUNK_RECORD_SIZE];
};

static bool flush_hash_list(struct hash_list *list)
{
        if (list->count > 0)
                (list->fixed_blocks ? proto_send_block_hashes
                                    : proto_send_chunk_list)(list->sender->channel, list->bytes, list->count);
        writer_init(&list->writer, list->bytes, sizeof(list->bytes));
        list->count = 0;
        *list->sender->active_ms = mirror_now_ms();
        return channel_flush(list->sender->channel) == 0;
}

static bool append_hash(void *user, const struct chunk *k)
{
        struct hash_list *list = user;

        writer_put_bytes(&list->writer, k->hash, MIRROR_HASH_SIZE);
        if (!list->fixed_blocks)
                writer_put_u32(&list->writer, k->size);
        return ++list->count < PROTO_HASHES_MAX || flush_hash_list(list);
}

static bool send_hash_list(const struct file_sender *c, int fd, uint64_t size, uint32_t block_size)
{
        struct hash_list list = {.sender = c, .fixed_blocks = block_size != 0};

        writer_init(&list.writer, list.bytes, sizeof(list.bytes));
        return chunk_split_file(fd, size, block_size, c->seed, NULL, append_hash, &list) &&
               flush_hash_list(&list);
}

void file_sender_handle_request(const struct file_sender *c, uint8_t tag, const struct proto_file_request *g)
{
        int fd = file_sender_open_file(c->tree, c->snapshots, g);
        uint64_t end = 0;
        bool whole =
                fd != -1 && (tag == PROTO_GET_BLOCK_HASHES ? send_hash_list(c, fd, g->size, PROTO_BLOCK_SIZE)
                             : tag == PROTO_GET_CHUNK_LIST ? send_hash_list(c, fd, g->size, 0)
                             : tag == PROTO_GET_PAGES      ? send_changed_pages(c, fd, g)
                                                           : send_file(c, fd, g, &end));

        if (fd != -1)
                close(fd);
        if (whole && tag != PROTO_GET_RANGE && tag != PROTO_GET_PAGES)
                scrub_record_fetch(g->dir, g->name, g->size);
        if (whole && g->slice_ms)
                proto_send_slice_end(c->channel, end);
        else
                proto_send_file_end(c->channel, whole);
}
