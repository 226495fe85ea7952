/* Encodes and decodes the parcel that `haven invite` sends to `haven join`. */
#include "tools/cli/join/bundle.h"

#include "base/bytes.h"
#include "tools/cli/join/ipc.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Format of a parcel: version u8, flags u8, `cluster`, `from` and `node` as strings, the key as a file, the
 * number of files u8, and the files. Trailing bytes are ignored, so that fields can be appended.
 *
 * Format of a file: path string, mode u16, length u32, and the contents. */
#define VERSION   1
#define FLAG_RUNS 1
#define ROOM_FILE (1 + PATH_SIZE + 2 + 4)
#define ROOM_HEAD (3 + 3 * (1 + NAME_SIZE))

static void put_file(struct writer *w, const struct join_file *f)
{
        put_text(w, f->path);
        put_u16(w, f->mode);
        put_u32(w, (uint32_t)f->n);
        put_bytes(w, f->bytes, f->n);
}

static void get_file(struct reader *r, struct join_file *f)
{
        get_text(r, f->path, sizeof(f->path));
        f->mode = get_u16(r);
        f->n = get_u32(r);
        f->bytes = get_bytes(r, f->n);
}

uint8_t *join_parcel_encode(const struct join_parcel *p, size_t *ret_n)
{
        size_t room = ROOM_HEAD + ROOM_FILE + p->key.n;
        struct writer w;

        for (size_t i = 0; i < p->file_count; i++)
                room += ROOM_FILE + p->file[i].n;
        uint8_t *bytes = room <= JOIN_BYTES_MAX ? malloc(room) : NULL;
        if (!bytes)
                return NULL;
        writer_init(&w, bytes, room);
        put_u8(&w, VERSION);
        put_u8(&w, p->runs ? FLAG_RUNS : 0);
        put_text(&w, p->cluster);
        put_text(&w, p->from);
        put_text(&w, p->node);
        put_file(&w, &p->key);
        put_u8(&w, (uint8_t)p->file_count);
        for (size_t i = 0; i < p->file_count; i++)
                put_file(&w, &p->file[i]);
        *ret_n = (size_t)(w.at - bytes);
        return bytes;
}

int join_parcel_decode(const uint8_t *bytes, size_t n, struct join_parcel *ret_parcel)
{
        struct join_parcel p = {0};
        struct reader r;

        reader_init(&r, bytes, n);
        uint8_t version = get_u8(&r);
        p.runs = get_u8(&r) & FLAG_RUNS;
        get_text(&r, p.cluster, sizeof(p.cluster));
        get_text(&r, p.from, sizeof(p.from));
        get_text(&r, p.node, sizeof(p.node));
        get_file(&r, &p.key);
        p.file_count = get_u8(&r);
        if (r.failed || version != VERSION || p.file_count == 0 || p.file_count > CONFIG_FILES_MAX)
                return -EBADMSG;
        for (size_t i = 0; i < p.file_count; i++)
                get_file(&r, &p.file[i]);
        if (r.failed)
                return -EBADMSG;
        *ret_parcel = p;
        return 0;
}
