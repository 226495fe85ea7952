/* Sends a replica's requests for file contents, and receives the primary's replies. */
#include "resource/mirror/replica/replica.h"

#include "base/io.h"
#include "base/text.h"

#include <errno.h>

int replica_request_file(struct mirror_replica *f, enum proto_tag tag, const struct queued_change *w,
                         uint64_t offset, uint64_t size)
{
        struct proto_file_request g = {.offset = offset, .size = size};

        text_copy(g.dir, sizeof(g.dir), w->dir);
        text_copy(g.name, sizeof(g.name), w->name);
        proto_send_file_request(f->channel, tag, &g); /* The request is buffered until a reply is needed. */
        return 0;
}

int replica_receive_message(struct mirror_replica *f, uint8_t *ret_tag, struct reader *ret_message)
{
        struct mirror *m = f->mirror;
        int error = channel_next_message(f->channel, ret_tag, ret_message);

        if (error)
                return error;
        pthread_mutex_lock(&m->lock);
        m->status.last_message_ms = mirror_now_ms();
        pthread_mutex_unlock(&m->lock);
        return 0;
}

int replica_receive_file(struct mirror_replica *f, const struct queued_change *w, int fd, int error)
{
        uint64_t out = 0;

        (void)channel_flush(f->channel);
        for (;;) {
                struct reader r;
                uint8_t tag;
                if (replica_receive_message(f, &tag, &r))
                        return -ENOTCONN;
                if (tag == PROTO_FILE_END)
                        return reader_get_u8(&r) == 0 ? error : -ESTALE;
                if (tag != PROTO_FILE_DATA)
                        continue;
                uint64_t offset = reader_get_u64(&r);
                size_t n = reader_remaining(&r);
                if (r.failed || offset > w->item.size || n > w->item.size - offset)
                        return -ENOTCONN;
                const uint8_t *bytes = reader_get_bytes(&r, n);
                error = error ? error : io_pwrite_all(fd, bytes, n, offset);
                if (error)
                        continue;
                apply_hash_received_data(&f->applier, bytes, n, offset);
                apply_start_writeback(fd, offset + n, &out);
        }
}
