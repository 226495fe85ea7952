/* Delta transfer of a large file of which the replica has an older version. The primary lists the hashes of
 * the new version's chunks, and the replica requests only the chunks that its older version lacks. */
#include "resource/mirror/replica/replica.h"

#include "base/io.h"
#include "resource/mirror/net/chunk.h"
#include "resource/mirror/fs/sparse.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ASKED   16        /* maximum number of outstanding requests for parts */
#define SHIFTED 8         /* if more than 1/SHIFTED of the blocks differ, the content may have been shifted */
#define LARGEST (4 << 20) /* maximum size of a requested part, in bytes */

/* The chunks of the older file, in an open-addressing hash table that is at most half full. */
struct pieces {
        size_t count, room;  /* `room`, the capacity, is a power of two */
        struct chunk *chunk; /* a slot with size 0 is free */
};

static struct chunk *find(const struct pieces *p, const uint8_t hash[static MIRROR_HASH])
{
        uint64_t at;

        memcpy(&at, hash, sizeof(at));
        for (at &= p->room - 1; p->chunk[at].size && memcmp(p->chunk[at].hash, hash, MIRROR_HASH) != 0;)
                at = (at + 1) & (p->room - 1);
        return &p->chunk[at];
}

static bool grow(struct pieces *p)
{
        struct pieces more = {.count = p->count, .room = p->room ? 2 * p->room : 1024};

        more.chunk = calloc(more.room, sizeof(*more.chunk));
        if (!more.chunk)
                return false;
        for (size_t i = 0; i < p->room; i++)
                if (p->chunk[i].size)
                        *find(&more, p->chunk[i].hash) = p->chunk[i];
        free(p->chunk);
        *p = more;
        return true;
}

static bool note(void *user, const struct chunk *c)
{
        struct pieces *p = user;

        if (2 * p->count >= p->room && !grow(p))
                return false;
        struct chunk *to = find(p, c->hash);
        if (to->size)
                return true;
        *to = *c;
        p->count++;
        return true;
}

/* The ranges to write to the new file, in ascending order. */
struct parts {
        size_t count, room;
        struct part {
                uint64_t offset, end;
                uint64_t from; /* offset in the older file, or ASK to fetch the range, or ZERO for zeros */
        } * part;
};
#define ASK  UINT64_MAX
#define ZERO (UINT64_MAX - 1)

static bool continues(const struct part *last, uint64_t offset, uint64_t end, uint64_t from)
{
        if (last->end != offset || (from == ASK && end - last->offset > LARGEST))
                return false;
        return from >= ZERO ? last->from == from
                            : last->from < ZERO && last->from + (offset - last->offset) == from;
}

static int add(struct parts *p, uint64_t offset, uint64_t end, uint64_t from)
{
        struct part *last = p->count ? &p->part[p->count - 1] : NULL;

        if (last && continues(last, offset, end, from)) {
                last->end = end;
                return 0;
        }
        if (p->count == p->room) {
                size_t room = p->room ? 2 * p->room : 64;
                struct part *more = realloc(p->part, room * sizeof(*more));
                if (!more)
                        return -ENOMEM;
                p->part = more;
                p->room = room;
        }
        p->part[p->count++] = (struct part){.offset = offset, .end = end, .from = from};
        return 0;
}

/* The state of a comparison. The replica chunks the older file while the primary chunks the new one. */
struct cutting {
        struct follow *f;
        const struct wanted *w;
        struct pieces old;
        /* for each block of SAY_PIECE bytes, whether the new file already has it; may be NULL */
        bool *in_place;
        size_t count, room; /* count and capacity of `chunk`, the new file's chunks in order */
        struct chunk *chunk;
        uint64_t size; /* total size of these chunks */
        bool heard;    /* the primary's list has ended */
        int error;
};

static int keep(struct cutting *k, const uint8_t hash[static MIRROR_HASH], uint32_t size)
{
        if (k->count == k->room) {
                size_t room = k->room ? 2 * k->room : 1024;
                struct chunk *more = realloc(k->chunk, room * sizeof(*more));
                if (!more)
                        return -ENOMEM;
                k->chunk = more;
                k->room = room;
        }
        struct chunk *c = &k->chunk[k->count++];
        *c = (struct chunk){.offset = k->size, .size = size};
        memcpy(c->hash, hash, MIRROR_HASH);
        return 0;
}

static void end(struct cutting *k, int error)
{
        k->heard = true;
        k->error = k->error && error != -ENOTCONN ? k->error : error;
}

/* Reads one message of the primary's chunk list. */
static void hear(struct cutting *k)
{
        struct reader r;
        uint8_t tag = 0;

        if (follow_next(k->f, &tag, &r))
                end(k, -ENOTCONN);
        else if (tag == SAY_GOT)
                end(k, get_u8(&r) != 0 || k->size != k->w->is.size ? -ESTALE : 0);
        while (!k->heard && (tag == SAY_CHUNK || tag == SAY_SUM) &&
               reader_left(&r) >= (tag == SAY_SUM ? MIRROR_HASH : SAY_CHUNK_SIZE)) {
                const uint8_t *hash = get_bytes(&r, MIRROR_HASH);
                uint64_t left = k->w->is.size - k->size;
                uint32_t size = tag == SAY_CHUNK   ? get_u32(&r)
                                : left < SAY_PIECE ? (uint32_t)left
                                                   : SAY_PIECE;
                if (size == 0 || size > left)
                        end(k, -ENOTCONN);
                else if (!k->error)
                        k->error = keep(k, hash, size);
                k->size += size;
        }
}

/* Records a chunk of the older file, and reads the part of the primary's chunk list that has arrived. The
 * list of a large file exceeds the socket buffer, and the connection is dropped if the replica stops reading
 * (net/channel.h). */
static bool on_older(void *user, const struct chunk *c)
{
        struct cutting *k = user;

        while (!k->heard && wire_wait(k->f->wire, 0))
                hear(k);
        return k->error != -ENOTCONN && note(&k->old, c);
}

/* Returns true if the primary has the same block at this offset. Waits for the primary's hash of the
 * block. */
static bool is_unchanged(struct cutting *k, struct hash *hash, const uint8_t *bytes, struct chunk *block)
{
        size_t i = (size_t)(block->offset / SAY_PIECE);

        block->zero = is_zero(bytes, block->size);
        hash_begin(hash);
        hash_add(hash, bytes, block->size);
        hash_end(hash, block->hash);
        while (!k->heard && k->count <= i)
                hear(k);
        return i < k->count && memcmp(k->chunk[i].hash, block->hash, MIRROR_HASH) == 0;
}

/* Writes the block to `fd` if it is unchanged, unless `fd` is -1. Zeros stay holes. */
static int take_block(struct cutting *k, struct hash *hash, const uint8_t *bytes, struct chunk *block, int fd)
{
        bool unchanged = is_unchanged(k, hash, bytes, block);

        if (!on_older(k, block))
                return -ENOENT;
        k->in_place[block->offset / SAY_PIECE] = unchanged;
        if (!unchanged || fd == -1)
                return 0;
        copy_stream(&k->f->copy, bytes, block->size, block->offset);
        return block->zero ? 0 : io_pwrite_all(fd, bytes, block->size, block->offset);
}

/* Compares the older file block by block, and copies the unchanged blocks in the same pass. Returns -ENOENT
 * if the older file cannot be read. */
static int take_unchanged(struct cutting *k, int from, int fd)
{
        static _Thread_local uint8_t bytes[SAY_PIECE];
        struct hash *hash = hash_new(k->f->m->seed);
        uint64_t size = k->w->is.size, out = 0;
        int error = hash ? 0 : -ENOMEM;

        for (uint64_t at = 0; at < size && !error && !k->error; at += SAY_PIECE) {
                struct chunk block = {.offset = at,
                                      .size = size - at < SAY_PIECE ? (uint32_t)(size - at) : SAY_PIECE};

                if (copy_stopped(&k->f->copy) ||
                    pread(from, bytes, block.size, (off_t)at) != (ssize_t)block.size)
                        error = -ENOENT;
                else
                        error = take_block(k, hash, bytes, &block, fd);
                if (fd != -1)
                        copy_write_out(fd, at + block.size, &out);
        }
        hash_free(hash);
        return error;
}

static bool is_in_place(const struct cutting *k, const struct chunk *c)
{
        bool all = k->in_place != NULL;

        for (uint64_t i = c->offset / SAY_PIECE; all && i * SAY_PIECE < c->offset + c->size; i++)
                all = k->in_place[i];
        return all;
}

/* Lists the ranges that must be written to the new file. `cloned` means that the new file starts as a reflink
 * of the older one. */
static int compare(const struct cutting *k, bool cloned, struct parts *ret_parts)
{
        int error = 0;

        for (size_t i = 0; i < k->count && !error; i++) {
                const struct chunk *new = &k->chunk[i], *old = k->old.room ? find(&k->old, new->hash) : NULL;
                uint64_t from = !old || old->size != new->size ? ASK : old->zero ? ZERO : old->offset;
                bool there = from == ZERO ? !cloned : cloned && from == new->offset;
                if (!there && !is_in_place(k, new))
                        error = add(ret_parts, new->offset, new->offset + new->size, from);
        }
        return error;
}

/* Zeroes a range. The primary does not send its holes, so the older content must not remain there. */
static int clear(int fd, const struct part *p)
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

static int copy_part(int from, int fd, const struct part *p, uint64_t *out)
{
        loff_t in = (loff_t)p->from, at = (loff_t)p->offset;

        while ((uint64_t)at < p->end) {
                uint64_t left = p->end - (uint64_t)at;
                ssize_t n = copy_file_range(from, &in, fd, &at, left < COPY_PIECE ? left : COPY_PIECE, 0);
                if (n <= 0)
                        return n == 0 ? -ESTALE : -errno;
                copy_write_out(fd, (uint64_t)at, out);
        }
        return 0;
}

/* Writes the parts that come from the older file, and then fetches the others with pipelined requests. */
static int carry_out(struct follow *f, const struct wanted *w, int from, int fd, bool cloned,
                     const struct parts *p)
{
        size_t asked = 0, open = 0;
        uint64_t out = 0;
        int error = 0;

        for (size_t i = 0; i < p->count && !error; i++)
                if (p->part[i].from != ASK)
                        error = p->part[i].from == ZERO ? clear(fd, &p->part[i])
                                                        : copy_part(from, fd, &p->part[i], &out);
        for (size_t i = 0; i < p->count && error != -ENOTCONN; i++) {
                const struct part *part = &p->part[i];
                if (part->from != ASK)
                        continue;
                for (; !error && asked < p->count && open < ASKED; asked++)
                        if (p->part[asked].from == ASK) {
                                error = follow_ask(f, SAY_PART, w, p->part[asked].offset, p->part[asked].end);
                                open++;
                        }
                if (open == 0)
                        break;
                int result = follow_receive(f, w, fd, error ? error : cloned ? clear(fd, part) : 0);
                error = result == -ENOTCONN || !error ? result : error;
                open--; /* The remaining replies must be read even after an error. */
        }
        return error;
}

struct change {
        struct follow *f;
        const struct wanted *w;
        int from, fd;
        uint64_t size; /* size of `from` */
        bool cloned;
        bool *in_place; /* as in struct cutting */
};

static int cut_older(struct cutting *k, int from, uint64_t size)
{
        struct hash *hash = hash_new(k->f->m->seed);
        bool known = hash && chunk_file(from, size, hash, &k->f->m->stop, on_older, k);

        hash_free(hash);
        return known ? 0 : -ENOENT; /* If the older file cannot be read, the whole file is transferred. */
}

/* Finds the differing ranges by comparing fixed blocks (SAY_SUMS) or content-defined chunks (SAY_CHUNKS). */
static int find_parts(const struct change *c, enum say request, struct parts *ret_parts)
{
        struct cutting k = {.f = c->f, .w = c->w, .in_place = c->in_place};

        (void)follow_ask(c->f, request, c->w, 0, c->w->is.size);
        (void)wire_flush(c->f->wire);
        int error = request == SAY_SUMS ? take_unchanged(&k, c->from, c->cloned ? -1 : c->fd)
                                        : cut_older(&k, c->from, c->size);
        while (!k.heard)
                hear(&k);
        error = k.error ? k.error : error;
        ret_parts->count = 0;
        if (!error)
                error = compare(&k, c->cloned, ret_parts);
        free(k.old.chunk);
        free(k.chunk);
        return error;
}

static uint64_t missing_bytes(const struct parts *p)
{
        uint64_t bytes = 0;

        for (size_t i = 0; i < p->count; i++)
                bytes += p->part[i].from == ASK ? p->part[i].end - p->part[i].offset : 0;
        return bytes;
}

int follow_change(void *user, const struct wanted *w, int from, uint64_t size, int fd, bool cloned)
{
        struct change c = {.f = user, .w = w, .from = from, .fd = fd, .size = size, .cloned = cloned};
        struct copy *copy = &c.f->copy;
        struct parts parts = {0};
        struct stat st;

        if (!c.f->cuts)
                return -ENOENT;
        /* A file with an unchanged size was probably overwritten in place, so try fixed blocks first. Skip
         * that for a sparse file, because it would read all holes. */
        if (size == w->is.size && fstat(from, &st) == 0 && (uint64_t)st.st_blocks * 512 >= size / 2)
                c.in_place = calloc((size_t)(size / SAY_PIECE) + 1, sizeof(*c.in_place));
        int error = c.in_place ? find_parts(&c, SAY_SUMS, &parts) : 0;
        if (!error && (!c.in_place || missing_bytes(&parts) > size / SHIFTED))
                error = find_parts(&c, SAY_CHUNKS, &parts);
        /* `copy->hash` covers the first `streamed` bytes of the new file. If some of those bytes are about to
         * be rewritten, start the hash over (M12). */
        if (parts.count > 0 && parts.part[0].offset < copy->streamed) {
                hash_begin(copy->hash);
                copy->streamed = 0;
        }
        copy->streams = false;
        if (!error)
                error = carry_out(c.f, w, from, fd, cloned, &parts);
        free(c.in_place);
        free(parts.part);
        return error;
}
