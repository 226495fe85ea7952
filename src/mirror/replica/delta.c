/* Fetches only the changed parts of a large file of which the replica has an older version.
 *
 * For a patch (mirror rule M40), the primary knows the changed pages of an SQLite database, or both nodes compare
 * the hashes of fixed blocks. If the content has shifted, they compare content-defined chunks instead. */
#include "mirror/replica/replica.h"

#include "base/array.h"
#include "mirror/apply/in_place.h"
#include "mirror/net/chunk.h"

#include <errno.h>
#include <fcntl.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PIPELINE_REQUESTS_MAX 16 /* maximum number of outstanding requests for ranges of a file */

/* Ranges of the new file, in ascending order. */
struct range_list {
        size_t count, capacity;
        uint64_t bytes;
        struct delta_range {
                uint64_t offset, end;
                uint64_t source; /* the offset from which the range is copied */
        } *range;
};

/* The comparison of the two versions. Both nodes split their files at the same time. */
struct comparison {
        struct mirror_replica *replica;
        const struct queued_change *change;
        bool list_ended; /* the primary's list of hashes has ended */
        int error;
        struct range_list to_fetch;

        struct patch *patch;  /* NULL if chunks are compared */
        struct reader hashes; /* the rest of the primary's current message */

        void *old_chunks;       /* a search tree by hash */
        size_t count, capacity; /* of `new_chunks`, the new file's chunks in order */
        struct chunk *new_chunks;
        uint64_t size; /* total size of `new_chunks` */
};

static bool add_range(struct range_list *p, uint64_t offset, uint64_t size, uint64_t source)
{
        struct delta_range *last = p->count ? &p->range[p->count - 1] : nullptr;

        if (last && last->end == offset && last->source + (offset - last->offset) == source)
                last->end += size;
        else if (ARRAY_RESERVE(p->range, p->capacity, p->count + 1))
                p->range[p->count++] = (struct delta_range){offset, offset + size, source};
        else
                return false;
        p->bytes += size;
        return true;
}

/* Adds the next reply, which is about `range`, to the patch. Gaps in the reply are holes, or unchanged pages if
 * the patch is exact. The reply is discarded if `error` is set. */
static int receive_blocks(struct mirror_replica *f, struct patch *p, struct delta_range range, int error)
{
        (void)channel_flush(f->channel);
        for (uint64_t at = range.offset;;) {
                struct reader r;
                uint8_t tag;
                if (replica_receive_message(f, &tag, &r))
                        return -ENOTCONN;
                if (tag != PROTO_FILE_DATA && tag != PROTO_FILE_END)
                        continue;
                uint64_t offset = tag == PROTO_FILE_DATA ? reader_get_u64(&r) : range.end;
                size_t n = tag == PROTO_FILE_DATA ? reader_remaining(&r) : 0;
                if (r.failed || offset < at || offset > range.end || n > range.end - offset)
                        return -ENOTCONN;
                if (!error && !p->is_exact)
                        error = patch_add(p, at, nullptr, offset - at);
                if (tag == PROTO_FILE_END)
                        return reader_get_u8(&r) == 0              ? error
                               : at == range.offset && p->is_exact ? -ENODATA
                                                                   : -ESTALE;
                error = error ? error : patch_add(p, offset, reader_get_bytes(&r, n), n);
                at = offset + n;
        }
}

/* Fetches the ranges into the patch, or else into `fd`. After an error, the outstanding replies are still read. */
static int fetch_ranges(const struct comparison *k, int fd)
{
        const struct range_list *p = &k->to_fetch;
        int error = 0;

        for (size_t i = 0, asked = 0; i < (error ? asked : p->count) && error != -ENOTCONN; i++) {
                for (; !error && asked < p->count && asked < i + PIPELINE_REQUESTS_MAX; asked++)
                        replica_request_file(k->replica, PROTO_GET_RANGE, k->change, p->range[asked].offset,
                                             p->range[asked].end);
                int result = k->patch ? receive_blocks(k->replica, k->patch, p->range[i], error)
                                      : replica_receive_file(k->replica, k->change, fd, error);
                error = result == -ENOTCONN || !error ? result : error;
        }
        return error;
}

/* Requests the primary's list of hashes, and splits the older file in the same way. */
static bool split_both_files(struct comparison *k, int old, uint64_t size, chunk_fn *on_chunk)
{
        struct mirror_replica *f = k->replica;

        replica_request_file(f, k->patch ? PROTO_GET_BLOCK_HASHES : PROTO_GET_CHUNK_LIST, k->change, 0,
                             k->change->item.size);
        (void)channel_flush(f->channel);
        return chunk_split_file(old, size, k->patch ? PROTO_BLOCK_SIZE : 0, f->mirror->seed, &f->mirror->stop,
                                on_chunk, k);
}

/* --- Fixed blocks --- */

/* Returns the primary's hash of the next block, or NULL at the end of the list. */
static const uint8_t *receive_hash(struct comparison *k)
{
        for (uint8_t tag = PROTO_BLOCK_HASHES; !k->list_ended;) {
                if (tag == PROTO_BLOCK_HASHES && reader_remaining(&k->hashes) >= MIRROR_HASH_SIZE)
                        return reader_get_bytes(&k->hashes, MIRROR_HASH_SIZE);
                if (replica_receive_message(k->replica, &tag, &k->hashes))
                        k->error = -ENOTCONN;
                else if (tag == PROTO_FILE_END && reader_get_u8(&k->hashes) != 0)
                        k->error = -ESTALE;
                k->list_ended = k->error || tag == PROTO_FILE_END;
        }
        return nullptr;
}

static bool add_changed_range(struct comparison *k, uint64_t offset, uint64_t size)
{
        return add_range(&k->to_fetch, offset, size, offset) &&
               k->to_fetch.bytes <= patch_size_max(k->change->item.size);
}

static bool compare_block(void *user, const struct chunk *block)
{
        struct comparison *k = user;
        const uint8_t *hash = receive_hash(k);

        if (!hash || memcmp(hash, block->hash, MIRROR_HASH_SIZE) != 0)
                return hash && add_changed_range(k, block->offset, block->size);
        if (k->to_fetch.count == 0) {
                hash_add(k->replica->applier.hash, block->bytes, block->size);
                k->patch->hashed_bytes += block->size;
        }
        return true;
}

int replica_fetch_patch(void *user, const struct queued_change *w, struct patch *p)
{
        struct mirror_replica *f = user;
        struct comparison k = {.replica = f, .change = w, .patch = p};
        uint64_t size = w->item.size, common = p->base->size < size ? p->base->size : size;

        proto_send_pages_request(f->channel, w, p->base->hash);
        p->is_exact = true;
        int error = receive_blocks(f, p, (struct delta_range){.end = size}, 0);
        if (error != -ENODATA)
                return error;
        p->is_exact = false;
        bool few = split_both_files(&k, p->base_fd, common, compare_block) &&
                   (common == size || add_changed_range(&k, common, size - common));
        while (receive_hash(&k))
                ;
        error = k.error ? k.error : few ? fetch_ranges(&k, -1) : -ENOENT;
        free(k.to_fetch.range);
        return error;
}

/* --- Content-defined chunks --- */

static int compare_by_hash(const void *a, const void *b)
{
        return memcmp(((const struct chunk *)a)->hash, ((const struct chunk *)b)->hash, MIRROR_HASH_SIZE);
}

static void end_chunk_list(struct comparison *k, int error)
{
        k->list_ended = true;
        k->error = k->error && error != -ENOTCONN ? k->error : error;
}

/* Reads one message of the primary's chunk list. */
static void receive_chunk_hashes(struct comparison *k)
{
        struct reader r;
        uint8_t tag = 0;

        if (replica_receive_message(k->replica, &tag, &r))
                end_chunk_list(k, -ENOTCONN);
        else if (tag == PROTO_FILE_END)
                end_chunk_list(k, reader_get_u8(&r) != 0 || k->size != k->change->item.size ? -ESTALE : 0);
        while (!k->list_ended && tag == PROTO_CHUNK_LIST && reader_remaining(&r) >= PROTO_CHUNK_RECORD_SIZE) {
                struct chunk c = {.offset = k->size};
                memcpy(c.hash, reader_get_bytes(&r, MIRROR_HASH_SIZE), MIRROR_HASH_SIZE);
                c.size = reader_get_u32(&r);
                if (c.size == 0 || c.size > k->change->item.size - k->size)
                        end_chunk_list(k, -ENOTCONN);
                else if (ARRAY_RESERVE(k->new_chunks, k->capacity, k->count + 1))
                        k->new_chunks[k->count++] = c;
                else
                        k->error = -ENOMEM;
                k->size += c.size;
        }
}

/* Records a chunk of the older file, and reads the part of the primary's chunk list that has arrived. The
 * list of a large file exceeds the socket buffer, and the connection is dropped if the replica stops reading
 * (net/channel.h). */
static bool add_old_chunk(void *user, const struct chunk *c)
{
        struct comparison *k = user;
        struct chunk *copy = malloc(sizeof(*copy));
        struct chunk **found =
                copy ? tsearch(memcpy(copy, c, sizeof(*c)), &k->old_chunks, compare_by_hash) : nullptr;

        if (!found || *found != copy)
                free(copy);
        while (!k->list_ended && channel_wait_readable(k->replica->channel, 0))
                receive_chunk_hashes(k);
        return found && k->error != -ENOTCONN;
}

/* Lists the ranges that must be written to the new file. `cloned` means that the new file starts as a reflink
 * of the older one. */
static bool list_ranges(struct comparison *k, bool cloned, struct range_list *to_copy,
                        struct range_list *to_zero)
{
        bool listed = true;

        for (size_t i = 0; i < k->count && listed; i++) {
                const struct chunk *c = &k->new_chunks[i],
                                   **found = tfind(c, &k->old_chunks, compare_by_hash);
                const struct chunk *old = found && (*found)->size == c->size ? *found : nullptr;
                if (!old)
                        listed = add_range(&k->to_fetch, c->offset, c->size, c->offset);
                else if (!old->zero && !(cloned && old->offset == c->offset))
                        listed = add_range(to_copy, c->offset, c->size, old->offset);
                if (cloned && (!old || old->zero))
                        listed &= add_range(to_zero, c->offset, c->size, c->offset);
        }
        return listed;
}

/* Zeroes a range. The primary does not send its holes, so the older content must not remain there. */
static int zero_range(int fd, const struct delta_range *p)
{
        static const uint8_t zeros[1 << 16];

        if (fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)p->offset,
                      (off_t)(p->end - p->offset)) == 0)
                return 0;
        for (uint64_t at = p->offset; at < p->end; at += sizeof(zeros)) {
                size_t n = p->end - at < sizeof(zeros) ? (size_t)(p->end - at) : sizeof(zeros);
                if (pwrite(fd, zeros, n, (off_t)at) != (ssize_t)n)
                        return -ENOSPC;
        }
        return 0;
}

int replica_fetch_delta(void *user, const struct queued_change *w, int from, uint64_t size, int fd,
                        bool cloned)
{
        struct mirror_replica *f = user;
        struct comparison k = {.replica = f, .change = w};
        struct range_list to_copy = {0}, to_zero = {0};
        uint64_t out = 0;

        bool readable = split_both_files(&k, from, size, add_old_chunk);
        while (!k.list_ended)
                receive_chunk_hashes(&k);
        int error = k.error ? k.error : readable && list_ranges(&k, cloned, &to_copy, &to_zero) ? 0 : -ENOENT;
        tdestroy(k.old_chunks, free);
        free(k.new_chunks);
        /* A whole file arrives in slices, and so delays no other file (mirror rule M37). */
        if (!error && k.to_fetch.bytes > w->item.size / 2)
                error = -ENOENT;
        for (size_t i = 0; i < to_zero.count && !error; i++)
                error = zero_range(fd, &to_zero.range[i]);
        for (size_t i = 0; i < to_copy.count && !error; i++)
                error = apply_copy_range(&f->applier, from, to_copy.range[i].source, fd,
                                         to_copy.range[i].offset, to_copy.range[i].end, &out);
        error = error ? error : fetch_ranges(&k, fd);
        free(to_copy.range);
        free(to_zero.range);
        free(k.to_fetch.range);
        return error;
}
