/* Operations on the replicated state in memory (document.h): copying, comparing versions, and finding,
 * adding and removing groups. */
#include "cluster/document.h"

#include "cluster/document_internal.h"
#include "cluster/message.h"

#include <assert.h>
#include <string.h>

void document_copy(struct document *to, const struct document *from)
{
        memcpy(to, from, offsetof(struct document, group) + from->group_count * sizeof(from->group[0]));
        to->unknown_size = from->unknown_size;
        memcpy(to->unknown_fields, from->unknown_fields, from->unknown_size);
}

int version_compare(struct version a, struct version b)
{
        if (a.term != b.term)
                return a.term < b.term ? -1 : 1;
        if (a.author != b.author)
                return a.author < b.author ? -1 : 1;
        return a.n == b.n ? 0 : a.n < b.n ? -1 : 1;
}

int epoch_compare(struct epoch a, struct epoch b)
{
        if (a.term != b.term)
                return a.term < b.term ? -1 : 1;
        return a.n == b.n ? 0 : a.n < b.n ? -1 : 1;
}

const struct assignment *document_find_group_const(const struct document *d, uint32_t group)
{
        for (size_t i = 0; i < d->group_count; i++)
                if (d->group[i].group == group)
                        return &d->group[i];
        return nullptr;
}

const struct assignment *document_find_group_hinted(const struct document *d, uint32_t group, size_t place)
{
        if (place < d->group_count && d->group[place].group == group)
                return &d->group[place];
        return document_find_group_const(d, group);
}

struct assignment *document_find_group(struct document *d, uint32_t group)
{
        return (struct assignment *)document_find_group_const(d, group);
}

struct assignment *document_add_group(struct document *d, uint32_t group)
{
        struct assignment *a = document_find_group(d, group);

        if (a || d->group_count == DOCUMENT_GROUPS_MAX)
                return a;
        a = &d->group[d->group_count++];
        *a = (struct assignment){
                .group = group, .owner = NODE_NONE, .from = NODE_NONE, .move_target = NODE_NONE};
        return a;
}

void document_find_unknown_fields(const struct document *d, enum field_scope place, uint32_t id,
                                  struct reader *ret_content, const uint8_t **ret_at,
                                  const uint8_t **ret_next)
{
        struct reader r;

        reader_init(&r, d->unknown_fields, d->unknown_size);
        while (reader_remaining(&r) > 0) {
                *ret_at = r.at;
                uint8_t entry_place = reader_get_u8(&r);
                uint32_t entry_id = reader_get_u32(&r);
                reader_get_part(&r, ret_content);
                /* The entries are always well-formed, because only save_unknown_fields() writes them. */
                assert(!r.failed);
                *ret_next = r.at;
                if (entry_place == place && entry_id == id)
                        return;
        }
        *ret_at = *ret_next = r.end;
        reader_init(ret_content, r.end, 0);
}

static void drop_unknown_fields(struct document *d, enum field_scope place, uint32_t id)
{
        const uint8_t *at, *next;
        struct reader content;

        document_find_unknown_fields(d, place, id, &content, &at, &next);
        memmove(d->unknown_fields + (at - d->unknown_fields), next,
                (size_t)(d->unknown_fields + d->unknown_size - next));
        d->unknown_size = (uint16_t)(d->unknown_size - (next - at));
}

void document_remove_group(struct document *d, struct assignment *a)
{
        drop_unknown_fields(d, FIELD_SCOPE_GROUP, a->group);
        *a = d->group[--d->group_count];
}
