/* Encodes and decodes the messages of the replication protocol. */
#include "resource/mirror/net/protocol.h"

#include "base/text.h"
#include "resource/mirror/fs/tree.h"

#include <string.h>

/* Writes a file name as raw bytes, because it need not be valid text. */
static void put_name(struct writer *w, const char *name)
{
        size_t n = strlen(name);

        put_u16(w, (uint16_t)n);
        put_bytes(w, name, n);
}

static void get_name(struct reader *r, char *name, size_t size)
{
        size_t n = get_u16(r);
        const uint8_t *bytes = get_bytes(r, n);

        r->failed |= n >= size || (bytes && memchr(bytes, '\0', n));
        if (r->failed)
                n = 0;
        if (bytes && n > 0)
                memcpy(name, bytes, n);
        name[n] = '\0';
}

static bool is_place(const char *dir, const char *name)
{
        return item_place_is_good(dir, name) && !tree_passes_over(dir, name);
}

void say_hello(struct wire *w, const struct say_hello *h)
{
        struct writer *to = wire_begin(w, SAY_HELLO, 256);

        put_text(to, h->node);
        put_text(to, h->epoch);
        put_u64(to, h->newest);
        put_u32(to, h->features);
        wire_end(w);
}

void hear_hello(struct reader *r, struct say_hello *ret)
{
        get_text(r, ret->node, sizeof(ret->node));
        get_text(r, ret->epoch, sizeof(ret->epoch));
        ret->newest = get_u64(r);
        ret->features = reader_left(r) ? get_u32(r) : 0;
}

void say_refused(struct wire *w, const char *why, const uint8_t *seed)
{
        struct writer *to = wire_begin(w, SAY_REFUSED, 256 + HASH_SEED);
        char text[256];

        text_copy(text, sizeof(text), why);
        put_text(to, text);
        if (seed)
                put_bytes(to, seed, HASH_SEED);
        wire_end(w);
}

void hear_text(struct reader *r, char *text, size_t size)
{
        get_text(r, text, size);
}

void say_welcome(struct wire *w, const struct say_welcome *s)
{
        struct writer *to = wire_begin(w, SAY_WELCOME, 64 + LINES_BYTES + MIRROR_EXCLUDE_BYTES);

        put_u64(to, s->line);
        put_u64(to, s->floor);
        put_bytes(to, s->seed, HASH_SEED);
        lines_put(to, &s->past);
        put_u8(to, s->cuts);
        put_u64(to, s->before);
        put_name(to, s->exclude);
        wire_end(w);
}

void hear_welcome(struct reader *r, struct say_welcome *ret)
{
        ret->line = get_u64(r);
        ret->floor = get_u64(r);
        const uint8_t *seed = get_bytes(r, HASH_SEED);
        lines_get(r, &ret->past);
        ret->cuts = reader_left(r) && get_u8(r) != 0;
        ret->before = reader_left(r) ? get_u64(r) : 0;
        ret->exclude[0] = '\0';
        if (reader_left(r))
                get_name(r, ret->exclude, sizeof(ret->exclude));
        r->failed |= ret->line == 0 || ret->line > INT64_MAX;
        if (!r->failed)
                memcpy(ret->seed, seed, HASH_SEED);
}

void say_hash(struct wire *w, enum say tag, const struct content *c)
{
        struct writer *to = wire_begin(w, (uint8_t)tag, 64);

        put_bytes(to, c->hash, MIRROR_HASH);
        put_u64(to, c->version);
        put_u64(to, c->born);
        wire_end(w);
}

void hear_hash(struct reader *r, struct content *ret)
{
        const uint8_t *hash = get_bytes(r, MIRROR_HASH);

        ret->version = get_u64(r);
        ret->born = get_u64(r);
        if (!r->failed)
                memcpy(ret->hash, hash, MIRROR_HASH);
}

void say_former(struct wire *w, const struct former *f)
{
        struct writer *to = wire_begin(w, SAY_FORMER, 64);

        put_bytes(to, f->name, MIRROR_HASH);
        put_bytes(to, f->before, MIRROR_HASH);
        put_u64(to, f->stamp.line);
        put_u64(to, f->stamp.version);
        wire_end(w);
}

void hear_former(struct reader *r, struct former *ret)
{
        const uint8_t *name = get_bytes(r, MIRROR_HASH), *before = get_bytes(r, MIRROR_HASH);

        ret->stamp.line = get_u64(r);
        ret->stamp.version = get_u64(r);
        r->failed |= ret->stamp.line > INT64_MAX || ret->stamp.version > INT64_MAX;
        if (r->failed)
                return;
        memcpy(ret->name, name, MIRROR_HASH);
        memcpy(ret->before, before, MIRROR_HASH);
}

void say_owner(struct wire *w, const struct identity *i)
{
        struct writer *to = wire_begin(w, SAY_OWNER, 16 + IDENTITY_NAME);

        put_u8(to, i->is_group);
        put_u32(to, i->id);
        put_name(to, i->name);
        wire_end(w);
}

void hear_owner(struct reader *r, struct identity *ret)
{
        ret->is_group = get_u8(r) != 0;
        ret->id = get_u32(r);
        get_name(r, ret->name, sizeof(ret->name));
}

void say_ready(struct wire *w)
{
        wire_begin(w, SAY_READY, 8);
        wire_end(w);
}

void say_ask(struct wire *w, const struct say_ask *a)
{
        struct writer *to = wire_begin(w, SAY_ASK, 64);

        put_u64(to, a->after);
        put_u8(to, a->all);
        put_u32(to, a->patience);
        put_u64(to, a->unfinished);
        put_u64(to, a->reach);
        put_u32(to, a->along);
        wire_end(w);
}

void hear_ask(struct reader *r, struct say_ask *ret)
{
        ret->after = get_u64(r);
        ret->all = get_u8(r) != 0;
        ret->patience = get_u32(r);
        ret->unfinished = get_u64(r);
        ret->reach = get_u64(r);
        ret->along = reader_left(r) ? get_u32(r) : 0; /* Release 0.1.0 does not send this field. */
        r->failed |= ret->after > INT64_MAX;
}

void say_entry(struct wire *w, const char *dir, const struct row *r, bool replaced)
{
        struct writer *to = wire_begin(w, SAY_ENTRY, ITEM_ENCODED);

        put_name(to, dir);
        put_name(to, r->name);
        item_put(to, &r->is);
        put_u64(to, r->stamp.line);
        put_u64(to, r->stamp.version);
        put_u64(to, r->born);
        put_u64(to, r->first);
        put_u64(to, (uint64_t)r->ctime);
        put_u8(to, replaced);
        wire_end(w);
}

void hear_entry(struct reader *r, struct wanted *ret)
{
        get_name(r, ret->dir, sizeof(ret->dir));
        get_name(r, ret->name, sizeof(ret->name));
        r->failed |= !is_place(ret->dir, ret->name);
        if (r->failed)
                ret->name[0] = '\0';
        item_get(r, &ret->is);
        ret->stamp.line = get_u64(r);
        ret->stamp.version = get_u64(r);
        ret->born = get_u64(r);
        ret->first = get_u64(r);
        ret->order = (int64_t)get_u64(r);
        ret->replaced = reader_left(r) && get_u8(r) != 0;
        r->failed |= ret->stamp.line > INT64_MAX || ret->stamp.version > INT64_MAX || ret->born > INT64_MAX ||
                     ret->first > INT64_MAX;
        if (r->failed)
                item_done(&ret->is);
}

void say_told(struct wire *w, const struct say_told *t)
{
        struct writer *to = wire_begin(w, SAY_TOLD, 64 + SAY_WHY);

        put_u64(to, t->version);
        put_u64(to, t->sight);
        put_u8(to, t->all);
        put_u32(to, t->unpublished_ms);
        put_name(to, t->why);
        wire_end(w);
}

void hear_told(struct reader *r, struct say_told *ret)
{
        ret->version = get_u64(r);
        ret->sight = get_u64(r);
        ret->all = get_u8(r) != 0;
        ret->unpublished_ms = 0;
        ret->why[0] = '\0';
        if (reader_left(r)) {
                ret->unpublished_ms = get_u32(r);
                get_name(r, ret->why, sizeof(ret->why));
        }
        r->failed |= ret->version > INT64_MAX || ret->sight > INT64_MAX;
}

static struct writer *begin_get(struct wire *w, enum say tag, const struct say_get *g)
{
        struct writer *to = wire_begin(w, (uint8_t)tag, ITEM_PATH + ITEM_NAME + 64);

        put_name(to, g->dir);
        put_name(to, g->name);
        put_u64(to, g->size);
        put_u64(to, g->offset);
        return to;
}

void say_get(struct wire *w, enum say tag, const struct say_get *g)
{
        (void)begin_get(w, tag, g);
        wire_end(w);
}

void say_upload(struct wire *w, const struct say_upload *u)
{
        put_u64(begin_get(w, SAY_UPLOAD, &u->file), u->inode);
        wire_end(w);
}

void say_sum(struct wire *w, const uint8_t *hashes, size_t count)
{
        put_bytes(wire_begin(w, SAY_SUM, count * MIRROR_HASH), hashes, count * MIRROR_HASH);
        wire_end(w);
}

void say_chunk(struct wire *w, const uint8_t *chunks, size_t count)
{
        put_bytes(wire_begin(w, SAY_CHUNK, count * SAY_CHUNK_SIZE), chunks, count * SAY_CHUNK_SIZE);
        wire_end(w);
}

void hear_get(struct reader *r, struct say_get *ret)
{
        get_name(r, ret->dir, sizeof(ret->dir));
        get_name(r, ret->name, sizeof(ret->name));
        ret->size = get_u64(r);
        ret->offset = get_u64(r);
        r->failed |= !is_place(ret->dir, ret->name) || ret->size > INT64_MAX || ret->offset > ret->size;
}

void hear_upload(struct reader *r, struct say_upload *ret)
{
        hear_get(r, &ret->file);
        ret->inode = get_u64(r);
}

void say_bytes(struct wire *w, uint64_t offset, const void *bytes, size_t n)
{
        struct writer *to = wire_begin(w, SAY_BYTES, n + 8);

        put_u64(to, offset);
        put_bytes(to, bytes, n);
        wire_end(w);
}

void say_along(struct wire *w, const void *bytes, size_t n)
{
        put_bytes(wire_begin(w, SAY_ALONG, n), bytes, n);
        wire_end(w);
}

void say_root(struct wire *w, const struct item *is)
{
        item_put(wire_begin(w, SAY_ROOT, ITEM_EXTRA + 128), is);
        wire_end(w);
}

void hear_root(struct reader *r, struct item *ret)
{
        item_get(r, ret);
        if (r->failed || ret->kind == ITEM_DIRECTORY)
                return;
        item_done(ret);
        r->failed = true;
}

void say_got(struct wire *w, bool whole)
{
        put_u8(wire_begin(w, SAY_GOT, 8), !whole);
        wire_end(w);
}
