/* Sends a replica's requests for file contents, and receives the primary's replies. */
#include "resource/mirror/replica/replica.h"

#include "base/io.h"
#include "base/text.h"

#include <errno.h>

int follow_ask(struct follow *f, enum say tag, const struct wanted *w, uint64_t offset, uint64_t size)
{
        struct say_get g = {.offset = offset, .size = size};

        text_copy(g.dir, sizeof(g.dir), w->dir);
        text_copy(g.name, sizeof(g.name), w->name);
        say_get(f->wire, tag, &g); /* The request is buffered until a reply is needed. */
        return 0;
}

int follow_next(struct follow *f, uint8_t *ret_tag, struct reader *ret_message)
{
        struct mirror *m = f->m;
        int error = wire_next(f->wire, ret_tag, ret_message);

        if (error)
                return error;
        pthread_mutex_lock(&m->lock);
        m->is.heard_ms = mirror_now_ms();
        pthread_mutex_unlock(&m->lock);
        return 0;
}

int follow_receive(struct follow *f, const struct wanted *w, int fd, int error)
{
        uint64_t out = 0;

        (void)wire_flush(f->wire);
        for (;;) {
                struct reader r;
                uint8_t tag;
                if (follow_next(f, &tag, &r))
                        return -ENOTCONN;
                if (tag == SAY_GOT)
                        return get_u8(&r) == 0 ? error : -ESTALE;
                if (tag != SAY_BYTES)
                        continue;
                uint64_t offset = get_u64(&r);
                size_t n = reader_left(&r);
                if (r.failed || offset > w->is.size || n > w->is.size - offset)
                        return -ENOTCONN;
                const uint8_t *bytes = get_bytes(&r, n);
                error = error ? error : io_pwrite_all(fd, bytes, n, offset);
                if (error)
                        continue;
                copy_stream(&f->copy, bytes, n, offset);
                copy_write_out(fd, offset + n, &out);
        }
}
