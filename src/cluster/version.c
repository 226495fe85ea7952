/* Encodes and decodes the values that packets and files have in common (version.h). */
#include "cluster/version.h"

void version_put(struct writer *w, struct version v)
{
        writer_put_u32(w, v.term);
        writer_put_u8(w, v.author);
        writer_put_u32(w, v.n);
}

struct version version_get(struct reader *r)
{
        struct version v;

        v.term = reader_get_u32(r);
        v.author = reader_get_u8(r);
        v.n = reader_get_u32(r);
        return v;
}

void epoch_put(struct writer *w, struct epoch e)
{
        writer_put_u32(w, e.term);
        writer_put_u32(w, e.n);
}

struct epoch epoch_get(struct reader *r)
{
        struct epoch e;

        e.term = reader_get_u32(r);
        e.n = reader_get_u32(r);
        return e;
}

void last_sync_set_put(struct writer *w, const struct last_sync_set *last)
{
        writer_put_u8(w, last->node);
        version_put(w, last->version);
        writer_put_u64(w, last->voters);
        writer_put_u64(w, last->set);
}

bool last_sync_set_get(struct reader *r, struct last_sync_set *ret_last)
{
        ret_last->node = reader_get_u8(r);
        ret_last->version = version_get(r);
        ret_last->voters = reader_get_u64(r);
        ret_last->set = reader_get_u64(r);
        return ret_last->set != 0;
}
