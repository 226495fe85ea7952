/* Encodes and decodes the messages of the replication protocol. */
#include "mirror/net/protocol.h"

#include "base/text.h"
#include "mirror/fs/tree.h"

#include <string.h>

/* Writes a file name as raw bytes, because it need not be valid text. */
static void encode_name(struct writer *w, const char *name)
{
        size_t n = strlen(name);

        writer_put_u16(w, (uint16_t)n);
        writer_put_bytes(w, name, n);
}

static void decode_name(struct reader *r, char *name, size_t size)
{
        size_t n = reader_get_u16(r);
        const uint8_t *bytes = reader_get_bytes(r, n);

        r->failed |= n >= size || (bytes && memchr(bytes, '\0', n));
        if (r->failed)
                n = 0;
        if (bytes && n > 0)
                memcpy(name, bytes, n);
        name[n] = '\0';
}

/* Decodes a last field that can be missing. */
static void decode_optional_text(struct reader *r, char text[static PROTO_REASON_SIZE])
{
        text[0] = '\0';
        if (reader_remaining(r))
                decode_name(r, text, PROTO_REASON_SIZE);
}

static void decode_bytes(struct reader *r, uint8_t *to, size_t n)
{
        const uint8_t *bytes = reader_get_bytes(r, n);

        if (!r->failed)
                memcpy(to, bytes, n);
}

static bool is_valid_path(const char *dir, const char *name)
{
        return item_path_is_valid(dir, name) && !tree_is_reserved_path(dir, name);
}

void proto_send_hello(struct channel *w, const struct proto_hello *h)
{
        struct writer *to = channel_begin_message(w, PROTO_HELLO, 256);

        writer_put_text(to, h->node);
        writer_put_text(to, h->epoch);
        writer_put_u64(to, h->newest_timeline);
        writer_put_u32(to, h->features);
        channel_end_message(w);
}

void proto_decode_hello(struct reader *r, struct proto_hello *ret)
{
        reader_get_text(r, ret->node, sizeof(ret->node));
        reader_get_text(r, ret->epoch, sizeof(ret->epoch));
        ret->newest_timeline = reader_get_u64(r);
        ret->features = reader_remaining(r) ? reader_get_u32(r) : 0;
}

void proto_send_refused(struct channel *w, const char *why, const uint8_t *seed)
{
        struct writer *to = channel_begin_message(w, PROTO_REFUSED, 256 + HASH_SEED_SIZE);
        char text[256];

        text_copy(text, sizeof(text), why);
        writer_put_text(to, text);
        if (seed)
                writer_put_bytes(to, seed, HASH_SEED_SIZE);
        channel_end_message(w);
}

void proto_send_welcome(struct channel *w, const struct proto_welcome *s)
{
        struct writer *to = channel_begin_message(w, PROTO_WELCOME,
                                                  64 + TIMELINES_ENCODED_MAX + MIRROR_EXCLUDE_BYTES_MAX);

        writer_put_u64(to, s->timeline);
        writer_put_u64(to, s->base_version);
        writer_put_bytes(to, s->seed, HASH_SEED_SIZE);
        timelines_encode(to, &s->history);
        writer_put_u8(to, s->supports_chunks);
        writer_put_u64(to, s->continued_timeline);
        encode_name(to, s->exclude);
        if (s->features)
                writer_put_u32(to, s->features);
        channel_end_message(w);
}

void proto_decode_welcome(struct reader *r, struct proto_welcome *ret)
{
        ret->timeline = reader_get_u64(r);
        ret->base_version = reader_get_u64(r);
        decode_bytes(r, ret->seed, HASH_SEED_SIZE);
        timelines_decode(r, &ret->history);
        ret->supports_chunks = reader_remaining(r) && reader_get_u8(r) != 0;
        ret->continued_timeline = reader_remaining(r) ? reader_get_u64(r) : 0;
        ret->exclude[0] = '\0';
        if (reader_remaining(r))
                decode_name(r, ret->exclude, sizeof(ret->exclude));
        ret->features = reader_remaining(r) ? reader_get_u32(r) : 0;
        r->failed |= ret->timeline == 0 || ret->timeline > INT64_MAX;
}

void proto_send_content_record(struct channel *w, enum proto_tag tag, const struct content_record *c)
{
        struct writer *to = channel_begin_message(w, (uint8_t)tag, 64);

        writer_put_bytes(to, c->hash, MIRROR_HASH_SIZE);
        writer_put_u64(to, c->version);
        writer_put_u64(to, c->origin);
        channel_end_message(w);
}

void proto_decode_content_record(struct reader *r, struct content_record *ret)
{
        decode_bytes(r, ret->hash, MIRROR_HASH_SIZE);
        ret->version = reader_get_u64(r);
        ret->origin = reader_get_u64(r);
}

void proto_send_rename(struct channel *w, const struct rename_record *f)
{
        struct writer *to = channel_begin_message(w, PROTO_RENAME, 64);

        writer_put_bytes(to, f->new_path_hash, MIRROR_HASH_SIZE);
        writer_put_bytes(to, f->old_path_hash, MIRROR_HASH_SIZE);
        writer_put_u64(to, f->stamp.timeline);
        writer_put_u64(to, f->stamp.version);
        channel_end_message(w);
}

void proto_decode_rename(struct reader *r, struct rename_record *ret)
{
        decode_bytes(r, ret->new_path_hash, MIRROR_HASH_SIZE);
        decode_bytes(r, ret->old_path_hash, MIRROR_HASH_SIZE);
        ret->stamp.timeline = reader_get_u64(r);
        ret->stamp.version = reader_get_u64(r);
        r->failed |= ret->stamp.timeline > INT64_MAX || ret->stamp.version > INT64_MAX;
}

void proto_send_owner_name(struct channel *w, const struct identity *i)
{
        struct writer *to = channel_begin_message(w, PROTO_OWNER_NAME, 16 + IDENTITY_NAME_SIZE);

        writer_put_u8(to, i->is_group);
        writer_put_u32(to, i->id);
        encode_name(to, i->name);
        channel_end_message(w);
}

void proto_decode_owner_name(struct reader *r, struct identity *ret)
{
        ret->is_group = reader_get_u8(r) != 0;
        ret->id = reader_get_u32(r);
        decode_name(r, ret->name, sizeof(ret->name));
}

void proto_send_changes_request(struct channel *w, const struct proto_changes_request *a)
{
        struct writer *to = channel_begin_message(w, PROTO_GET_CHANGES, 64 + 2 * PROTO_REASON_SIZE);

        writer_put_u64(to, a->after_version);
        writer_put_u8(to, a->full_listing);
        writer_put_u32(to, a->long_poll_ms);
        writer_put_u64(to, a->unfinished);
        writer_put_u64(to, a->position);
        writer_put_u32(to, a->inline_budget);
        encode_name(to, a->error);
        bool extended = a->transferring || a->resume_from.timeline;
        if (a->warning[0] || extended)
                encode_name(to, a->warning);
        if (extended) {
                writer_put_u32(to, a->transferring);
                writer_put_u64(to, a->resume_from.timeline);
                writer_put_u64(to, a->resume_from.version);
        }
        channel_end_message(w);
}

void proto_decode_changes_request(struct reader *r, struct proto_changes_request *ret)
{
        ret->after_version = reader_get_u64(r);
        ret->full_listing = reader_get_u8(r) != 0;
        ret->long_poll_ms = reader_get_u32(r);
        ret->unfinished = reader_get_u64(r);
        ret->position = reader_get_u64(r);
        ret->inline_budget = reader_remaining(r) ? reader_get_u32(r) : 0;
        decode_optional_text(r, ret->error);
        decode_optional_text(r, ret->warning);
        ret->transferring = reader_remaining(r) ? reader_get_u32(r) : 0;
        ret->resume_from.timeline = reader_remaining(r) ? reader_get_u64(r) : 0;
        ret->resume_from.version = ret->resume_from.timeline ? reader_get_u64(r) : 0;
        r->failed |= ret->after_version > INT64_MAX;
}

void proto_send_entry(struct channel *w, const char *dir, const struct manifest_row *r, bool replaced)
{
        struct writer *to = channel_begin_message(w, PROTO_ENTRY, ITEM_ENCODED_MAX);

        encode_name(to, dir);
        encode_name(to, r->name);
        item_encode(to, &r->item);
        writer_put_u64(to, r->stamp.timeline);
        writer_put_u64(to, r->stamp.version);
        writer_put_u64(to, r->content_version);
        writer_put_u64(to, r->name_version);
        writer_put_u64(to, (uint64_t)r->ctime);
        writer_put_u8(to, replaced);
        channel_end_message(w);
}

void proto_decode_entry(struct reader *r, struct queued_change *ret)
{
        decode_name(r, ret->dir, sizeof(ret->dir));
        decode_name(r, ret->name, sizeof(ret->name));
        r->failed |= !is_valid_path(ret->dir, ret->name);
        if (r->failed)
                ret->name[0] = '\0';
        item_decode(r, &ret->item);
        ret->stamp.timeline = reader_get_u64(r);
        ret->stamp.version = reader_get_u64(r);
        ret->content_version = reader_get_u64(r);
        ret->name_version = reader_get_u64(r);
        ret->sort_key = (int64_t)reader_get_u64(r);
        ret->replaced = reader_remaining(r) && reader_get_u8(r) != 0;
        r->failed |= ret->stamp.timeline > INT64_MAX || ret->stamp.version > INT64_MAX ||
                     ret->content_version > INT64_MAX || ret->name_version > INT64_MAX;
        if (r->failed)
                item_destroy(&ret->item);
}

void proto_send_changes_end(struct channel *w, const struct proto_changes_end *t)
{
        struct writer *to = channel_begin_message(w, PROTO_CHANGES_END, 64 + 2 * PROTO_REASON_SIZE);

        writer_put_u64(to, t->version);
        writer_put_u64(to, t->resolved_version);
        writer_put_u8(to, t->full_listing);
        writer_put_u32(to, t->unpublished_ms);
        encode_name(to, t->unpublished_reason);
        encode_name(to, t->skipped_mount);
        if (t->abridged || t->incomplete || t->skips_database)
                writer_put_u8(to, t->abridged);
        if (t->abridged)
                writer_put_u64(to, t->digest);
        if (t->incomplete || t->skips_database)
                writer_put_u8(to, t->incomplete);
        if (t->skips_database)
                writer_put_u8(to, true);
        channel_end_message(w);
}

void proto_decode_changes_end(struct reader *r, struct proto_changes_end *ret)
{
        ret->version = reader_get_u64(r);
        ret->resolved_version = reader_get_u64(r);
        ret->full_listing = reader_get_u8(r) != 0;
        ret->unpublished_ms = 0;
        ret->unpublished_reason[0] = '\0';
        if (reader_remaining(r)) {
                ret->unpublished_ms = reader_get_u32(r);
                decode_name(r, ret->unpublished_reason, sizeof(ret->unpublished_reason));
        }
        decode_optional_text(r, ret->skipped_mount);
        ret->abridged = reader_remaining(r) && reader_get_u8(r) != 0;
        ret->digest = ret->abridged ? reader_get_u64(r) : 0;
        ret->incomplete = reader_remaining(r) && reader_get_u8(r) != 0;
        ret->skips_database = reader_remaining(r) && reader_get_u8(r) != 0;
        r->failed |= ret->version > INT64_MAX || ret->resolved_version > INT64_MAX;
}

static struct writer *begin_file_request(struct channel *w, enum proto_tag tag,
                                         const struct proto_file_request *g)
{
        struct writer *to = channel_begin_message(w, (uint8_t)tag, ITEM_PATH_SIZE + ITEM_NAME_SIZE + 64);

        encode_name(to, g->dir);
        encode_name(to, g->name);
        writer_put_u64(to, g->size);
        writer_put_u64(to, g->offset);
        return to;
}

void proto_send_file_request(struct channel *w, enum proto_tag tag, const struct proto_file_request *g)
{
        struct writer *to = begin_file_request(w, tag, g);

        if (g->slice_ms)
                writer_put_u32(to, g->slice_ms);
        channel_end_message(w);
}

void proto_send_pages_request(struct channel *w, const struct queued_change *new, const uint8_t *old_hash)
{
        struct proto_file_request g = {.size = new->item.size};

        text_copy(g.dir, sizeof(g.dir), new->dir);
        text_copy(g.name, sizeof(g.name), new->name);
        struct writer *to = begin_file_request(w, PROTO_GET_PAGES, &g);
        writer_put_bytes(to, old_hash, MIRROR_HASH_SIZE);
        writer_put_bytes(to, new->item.hash, MIRROR_HASH_SIZE);
        channel_end_message(w);
}

void proto_send_upload(struct channel *w, const struct proto_upload *u)
{
        struct writer *to = begin_file_request(w, PROTO_UPLOAD, &u->file);

        writer_put_u64(to, u->inode);
        writer_put_u64(to, (uint64_t)u->written_ns);
        channel_end_message(w);
}

static void decode_file_range(struct reader *r, struct proto_file_request *ret)
{
        decode_name(r, ret->dir, sizeof(ret->dir));
        decode_name(r, ret->name, sizeof(ret->name));
        ret->size = reader_get_u64(r);
        ret->offset = reader_get_u64(r);
        r->failed |= !is_valid_path(ret->dir, ret->name) || ret->size > INT64_MAX || ret->offset > ret->size;
}

void proto_decode_file_request(struct reader *r, struct proto_file_request *ret)
{
        decode_file_range(r, ret);
        ret->slice_ms = reader_remaining(r) ? reader_get_u32(r) : 0;
}

void proto_decode_pages_request(struct reader *r, struct proto_file_request *ret)
{
        decode_file_range(r, ret);
        ret->slice_ms = 0;
        decode_bytes(r, ret->old_hash, MIRROR_HASH_SIZE);
        decode_bytes(r, ret->new_hash, MIRROR_HASH_SIZE);
}

void proto_decode_upload(struct reader *r, struct proto_upload *ret)
{
        decode_file_range(r, &ret->file);
        ret->inode = reader_get_u64(r);
        ret->written_ns = reader_remaining(r) ? (int64_t)reader_get_u64(r) : 0;
}

void proto_send_file_data(struct channel *w, uint64_t offset, const void *bytes, size_t n)
{
        struct writer *to = channel_begin_message(w, PROTO_FILE_DATA, n + 8);

        writer_put_u64(to, offset);
        writer_put_bytes(to, bytes, n);
        channel_end_message(w);
}

void proto_send_bytes(struct channel *w, enum proto_tag tag, const void *bytes, size_t n)
{
        writer_put_bytes(channel_begin_message(w, (uint8_t)tag, n), bytes, n);
        channel_end_message(w);
}

void proto_send_root_attributes(struct channel *w, const struct item *is)
{
        item_encode(channel_begin_message(w, PROTO_ROOT_ATTRIBUTES, ITEM_EXTRA_MAX + 128), is);
        channel_end_message(w);
}

void proto_decode_root_attributes(struct reader *r, struct item *ret)
{
        item_decode(r, ret);
        if (r->failed || ret->type == ITEM_DIRECTORY)
                return;
        item_destroy(ret);
        r->failed = true;
}

void proto_send_progress(struct channel *w, const char *text)
{
        writer_put_text(channel_begin_message(w, PROTO_PROGRESS, 256), text);
        channel_end_message(w);
}

void proto_send_slice_end(struct channel *w, uint64_t end, int64_t grown_ns)
{
        struct writer *to = channel_begin_message(w, PROTO_FILE_END, 17);

        writer_put_u8(to, 0);
        writer_put_u64(to, end);
        if (grown_ns)
                writer_put_u64(to, (uint64_t)grown_ns);
        channel_end_message(w);
}

bool proto_decode_file_end(struct reader *r, uint64_t *ret_end, int64_t *ret_grown_ns)
{
        bool complete = reader_get_u8(r) == 0;

        *ret_end = reader_remaining(r) ? reader_get_u64(r) : 0;
        *ret_grown_ns = reader_remaining(r) ? (int64_t)reader_get_u64(r) : 0;
        return complete;
}

void proto_send_file_end(struct channel *w, bool whole)
{
        writer_put_u8(channel_begin_message(w, PROTO_FILE_END, 8), !whole);
        channel_end_message(w);
}
