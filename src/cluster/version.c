/* Encodes and decodes a version of the replicated state: term u32, author u8, n u32. */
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
