/* Fetches the changed blocks of a large file into a patch (mirror rule M40). The primary knows the changed
 * pages of an SQLite database. For other files, both nodes compare the hashes of fixed blocks. */
#include "resource/mirror/replica/replica.h"

#include "resource/mirror/apply/in_place.h"
#include "resource/mirror/net/chunk.h"

#include <errno.h>
#include <string.h>

#define PIPELINE_REQUESTS_MAX 16

struct block_comparison {
        struct mirror_replica *replica;
        struct patch *patch;
        struct reader hashes; /* the rest of the primary's current message */
        bool list_ended;
        int error;
        uint64_t budget; /* bytes that may still differ */
        size_t count;
        struct changed_range {
                uint64_t offset, end;
        } changed[PATCH_BYTES_MAX / PROTO_BLOCK_SIZE + 2];
};

/* Adds the next reply, which is about `range`, to the patch. Gaps in the reply are holes, or unchanged pages if
 * the patch is exact. The reply is discarded if `error` is set. */
static int receive_blocks(struct mirror_replica *f, struct patch *p, struct changed_range range, int error)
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
                        error = patch_add(p, at, NULL, offset - at);
                if (tag == PROTO_FILE_END)
                        return reader_get_u8(&r) == 0              ? error
                               : at == range.offset && p->is_exact ? -ENODATA
                                                                   : -ESTALE;
                error = error ? error : patch_add(p, offset, reader_get_bytes(&r, n), n);
                at = offset + n;
        }
}

/* Returns the primary's hash of the next block, or NULL at the end of the list. */
static const uint8_t *receive_hash(struct block_comparison *k)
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
        return NULL;
}

static bool add_changed_range(struct block_comparison *k, uint64_t offset, uint64_t end)
{
        if (end - offset > k->budget)
                return false;
        k->budget -= end - offset;
        if (k->count == 0 || k->changed[k->count - 1].end != offset)
                k->changed[k->count++].offset = offset;
        k->changed[k->count - 1].end = end;
        return true;
}

static bool compare_block(void *user, const struct chunk *block)
{
        struct block_comparison *k = user;
        const uint8_t *hash = receive_hash(k);

        if (!hash || memcmp(hash, block->hash, MIRROR_HASH_SIZE) != 0)
                return hash && add_changed_range(k, block->offset, block->offset + block->size);
        if (k->count == 0) {
                hash_add(k->replica->applier.hash, block->bytes, block->size);
                k->patch->hashed_bytes += block->size;
        }
        return true;
}

static int find_changed_blocks(struct block_comparison *k, const struct queued_change *w)
{
        struct mirror_replica *f = k->replica;
        uint64_t size = w->item.size, common = k->patch->base->size < size ? k->patch->base->size : size;

        (void)replica_request_file(f, PROTO_GET_BLOCK_HASHES, w, 0, size);
        (void)channel_flush(f->channel);
        bool few = chunk_split_file(k->patch->base_fd, common, PROTO_BLOCK_SIZE, f->mirror->seed,
                                    &f->mirror->stop, compare_block, k) &&
                   (common == size || add_changed_range(k, common, size));
        while (receive_hash(k))
                ;
        return k->error || few ? k->error : -ENOENT;
}

int replica_fetch_patch(void *user, const struct queued_change *w, struct patch *p)
{
        struct mirror_replica *f = user;
        struct block_comparison k = {.replica = f, .patch = p, .budget = patch_size_max(w->item.size)};

        if (!f->supports_patches)
                return -ENOENT;
        proto_send_pages_request(f->channel, w, p->base->hash);
        p->is_exact = true;
        int error = receive_blocks(f, p, (struct changed_range){.end = w->item.size}, 0);
        if (error != -ENODATA)
                return error;
        p->is_exact = false;
        error = find_changed_blocks(&k, w);
        /* After an error, the outstanding replies must still be read. */
        for (size_t i = 0, asked = 0; i < (error ? asked : k.count) && error != -ENOTCONN; i++) {
                for (; !error && asked < k.count && asked < i + PIPELINE_REQUESTS_MAX; asked++)
                        (void)replica_request_file(f, PROTO_GET_RANGE, w, k.changed[asked].offset,
                                                   k.changed[asked].end);
                error = receive_blocks(f, p, k.changed[i], error);
        }
        return error;
}
