/* Delta transfer of a large file of which the replica has an older version. The primary lists the hashes of
 * the new version's chunks, and the replica requests only the chunks that its older version lacks. */
#include "resource/mirror/replica/replica.h"

#include "base/array.h"
#include "resource/mirror/net/chunk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PIPELINE_REQUESTS_MAX 16        /* maximum number of outstanding requests for ranges of a file */
#define REQUEST_BYTES_MAX     (4 << 20) /* maximum size in bytes of a file range in one request */

/* The chunks of the older file, in an open-addressing hash table that is at most half full. */
struct chunk_table {
        size_t count, capacity; /* `capacity` is a power of two */
        struct chunk *chunk;    /* a slot with size 0 is free */
};

static struct chunk *find_chunk_slot(const struct chunk_table *p, const uint8_t hash[static MIRROR_HASH_SIZE])
{
        uint64_t at;

        memcpy(&at, hash, sizeof(at));
        for (at &= p->capacity - 1;
             p->chunk[at].size && memcmp(p->chunk[at].hash, hash, MIRROR_HASH_SIZE) != 0;)
                at = (at + 1) & (p->capacity - 1);
        return &p->chunk[at];
}

static bool grow_chunk_table(struct chunk_table *p)
{
        struct chunk_table more = {.count = p->count, .capacity = p->capacity ? 2 * p->capacity : 1024};

        more.chunk = calloc(more.capacity, sizeof(*more.chunk));
        if (!more.chunk)
                return false;
        for (size_t i = 0; i < p->capacity; i++)
                if (p->chunk[i].size)
                        *find_chunk_slot(&more, p->chunk[i].hash) = p->chunk[i];
        free(p->chunk);
        *p = more;
        return true;
}

static bool add_old_chunk(void *user, const struct chunk *c)
{
        struct chunk_table *p = user;

        if (2 * p->count >= p->capacity && !grow_chunk_table(p))
                return false;
        struct chunk *to = find_chunk_slot(p, c->hash);
        if (to->size)
                return true;
        *to = *c;
        p->count++;
        return true;
}

/* The ranges to write to the new file, in ascending order. */
struct range_list {
        size_t count, capacity;
        struct delta_range {
                uint64_t offset, end;
                /* offset in the older file, or RANGE_SOURCE_PRIMARY to fetch the range, or RANGE_SOURCE_ZEROS
                 * for zeros */
                uint64_t source;
        } * ranges;
};
#define RANGE_SOURCE_PRIMARY UINT64_MAX
#define RANGE_SOURCE_ZEROS   (UINT64_MAX - 1)

static bool can_extend_range(const struct delta_range *last, uint64_t offset, uint64_t end, uint64_t from)
{
        if (last->end != offset || (from == RANGE_SOURCE_PRIMARY && end - last->offset > REQUEST_BYTES_MAX))
                return false;
        return from >= RANGE_SOURCE_ZEROS
                       ? last->source == from
                       : last->source < RANGE_SOURCE_ZEROS && last->source + (offset - last->offset) == from;
}

static int add_range(struct range_list *p, uint64_t offset, uint64_t end, uint64_t from)
{
        struct delta_range *last = p->count ? &p->ranges[p->count - 1] : NULL;

        if (last && can_extend_range(last, offset, end, from)) {
                last->end = end;
                return 0;
        }
        if (!ARRAY_RESERVE(p->ranges, p->capacity, p->count + 1))
                return -ENOMEM;
        p->ranges[p->count++] = (struct delta_range){.offset = offset, .end = end, .source = from};
        return 0;
}

/* The state of the comparison between the replica's older file and the primary's new version. Both sides
 * split their files into chunks at the same time. */
struct chunk_comparison {
        struct mirror_replica *replica;
        const struct queued_change *change;
        struct chunk_table old_chunks;
        size_t count, capacity; /* count and capacity of `new_chunks`, the new file's chunks in order */
        struct chunk *new_chunks;
        uint64_t size;   /* total size of the chunks in `new_chunks` */
        bool list_ended; /* the primary's list of chunk hashes has ended */
        int error;
};

static int add_new_chunk(struct chunk_comparison *k, const uint8_t hash[static MIRROR_HASH_SIZE],
                         uint32_t size)
{
        if (!ARRAY_RESERVE(k->new_chunks, k->capacity, k->count + 1))
                return -ENOMEM;
        struct chunk *c = &k->new_chunks[k->count++];
        *c = (struct chunk){.offset = k->size, .size = size};
        memcpy(c->hash, hash, MIRROR_HASH_SIZE);
        return 0;
}

static void end_chunk_list(struct chunk_comparison *k, int error)
{
        k->list_ended = true;
        k->error = k->error && error != -ENOTCONN ? k->error : error;
}

/* Reads one message of the primary's chunk list. */
static void receive_chunk_hashes(struct chunk_comparison *k)
{
        struct reader r;
        uint8_t tag = 0;

        if (replica_receive_message(k->replica, &tag, &r))
                end_chunk_list(k, -ENOTCONN);
        else if (tag == PROTO_FILE_END)
                end_chunk_list(k, reader_get_u8(&r) != 0 || k->size != k->change->item.size ? -ESTALE : 0);
        while (!k->list_ended && tag == PROTO_CHUNK_LIST && reader_remaining(&r) >= PROTO_CHUNK_RECORD_SIZE) {
                const uint8_t *hash = reader_get_bytes(&r, MIRROR_HASH_SIZE);
                uint32_t size = reader_get_u32(&r);
                if (size == 0 || size > k->change->item.size - k->size)
                        end_chunk_list(k, -ENOTCONN);
                else if (!k->error)
                        k->error = add_new_chunk(k, hash, size);
                k->size += size;
        }
}

/* Records a chunk of the older file, and reads the part of the primary's chunk list that has arrived. The
 * list of a large file exceeds the socket buffer, and the connection is dropped if the replica stops reading
 * (net/channel.h). */
static bool on_old_chunk(void *user, const struct chunk *c)
{
        struct chunk_comparison *k = user;

        while (!k->list_ended && channel_wait_readable(k->replica->channel, 0))
                receive_chunk_hashes(k);
        return k->error != -ENOTCONN && add_old_chunk(&k->old_chunks, c);
}

/* Lists the ranges that must be written to the new file. `cloned` means that the new file starts as a reflink
 * of the older one. */
static int list_ranges_to_write(const struct chunk_comparison *k, bool cloned, struct range_list *ret_parts)
{
        int error = 0;

        for (size_t i = 0; i < k->count && !error; i++) {
                const struct chunk *new = &k->new_chunks[i],
                                   *old = k->old_chunks.capacity ? find_chunk_slot(&k->old_chunks, new->hash)
                                                                 : NULL;
                uint64_t from = !old || old->size != new->size ? RANGE_SOURCE_PRIMARY
                                : old->zero                    ? RANGE_SOURCE_ZEROS
                                                               : old->offset;
                bool there = from == RANGE_SOURCE_ZEROS ? !cloned : cloned && from == new->offset;
                if (!there)
                        error = add_range(ret_parts, new->offset, new->offset + new->size, from);
        }
        return error;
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

static int copy_range(int from, int fd, const struct delta_range *p, uint64_t *out)
{
        loff_t in = (loff_t)p->source, at = (loff_t)p->offset;

        while ((uint64_t)at < p->end) {
                uint64_t left = p->end - (uint64_t)at;
                ssize_t n = copy_file_range(from, &in, fd, &at,
                                            left < APPLY_WRITEBACK_BYTES ? left : APPLY_WRITEBACK_BYTES, 0);
                if (n <= 0)
                        return n == 0 ? -ESTALE : -errno;
                apply_start_writeback(fd, (uint64_t)at, out);
        }
        return 0;
}

/* Writes the parts that come from the older file, and then fetches the others with pipelined requests. */
static int write_ranges(struct mirror_replica *f, const struct queued_change *w, int from, int fd,
                        bool cloned, const struct range_list *p)
{
        size_t asked = 0, open = 0;
        uint64_t out = 0;
        int error = 0;

        for (size_t i = 0; i < p->count && !error; i++)
                if (p->ranges[i].source != RANGE_SOURCE_PRIMARY)
                        error = p->ranges[i].source == RANGE_SOURCE_ZEROS
                                        ? zero_range(fd, &p->ranges[i])
                                        : copy_range(from, fd, &p->ranges[i], &out);
        for (size_t i = 0; i < p->count && error != -ENOTCONN; i++) {
                const struct delta_range *part = &p->ranges[i];
                if (part->source != RANGE_SOURCE_PRIMARY)
                        continue;
                for (; !error && asked < p->count && open < PIPELINE_REQUESTS_MAX; asked++)
                        if (p->ranges[asked].source == RANGE_SOURCE_PRIMARY) {
                                error = replica_request_file(f, PROTO_GET_RANGE, w, p->ranges[asked].offset,
                                                             p->ranges[asked].end);
                                open++;
                        }
                if (open == 0)
                        break;
                int result = replica_receive_file(f, w, fd,
                                                  error    ? error
                                                  : cloned ? zero_range(fd, part)
                                                           : 0);
                error = result == -ENOTCONN || !error ? result : error;
                open--; /* The remaining replies must be read even after an error. */
        }
        return error;
}

static uint64_t count_bytes_to_fetch(const struct range_list *p)
{
        uint64_t bytes = 0;

        for (size_t i = 0; i < p->count; i++)
                bytes += p->ranges[i].source == RANGE_SOURCE_PRIMARY ? p->ranges[i].end - p->ranges[i].offset
                                                                     : 0;
        return bytes;
}

int replica_fetch_delta(void *user, const struct queued_change *w, int from, uint64_t size, int fd,
                        bool cloned)
{
        struct mirror_replica *f = user;
        struct chunk_comparison k = {.replica = f, .change = w};
        struct range_list parts = {0};

        if (!f->supports_chunks)
                return -ENOENT;
        (void)replica_request_file(f, PROTO_GET_CHUNK_LIST, w, 0, w->item.size);
        (void)channel_flush(f->channel);
        bool readable = chunk_split_file(from, size, 0, f->mirror->seed, &f->mirror->stop, on_old_chunk, &k);
        while (!k.list_ended)
                receive_chunk_hashes(&k);
        int error = k.error ? k.error : readable ? list_ranges_to_write(&k, cloned, &parts) : -ENOENT;
        free(k.old_chunks.chunk);
        free(k.new_chunks);
        /* A whole file arrives in slices, and so delays no other file (mirror rule M37). */
        if (!error && count_bytes_to_fetch(&parts) > w->item.size / 2)
                error = -ENOENT;
        error = error ? error : write_ranges(f, w, from, fd, cloned, &parts);
        free(parts.ranges);
        return error;
}
