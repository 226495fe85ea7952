/* Sends a replica's requests for file contents, receives the primary's replies, and reports the progress. */
#include "mirror/replica/replica.h"

#include "base/duration.h"
#include "base/io.h"
#include "base/text.h"
#include "mirror/trash/trash.h"

#include <errno.h>

#define PROGRESS_INTERVAL_MS 1000
#define PROGRESS_ENTRY_BYTES 16384 /* creating an entry takes about as long as receiving this many bytes */

static uint64_t applied_amount(const struct applier *c)
{
        return c->applied_bytes + c->applied * PROGRESS_ENTRY_BYTES;
}

void replica_progress_begin(struct mirror_replica *f)
{
        struct copy_progress *p = &f->progress;
        struct mirror *m = f->mirror;
        uint64_t count = change_queue_count(m->manifest);

        if (!p->began_ms)
                p->began_ms = p->reported_ms = mirror_now_ms();
        p->queued = change_queue_count_bytes(m->manifest) + count * PROGRESS_ENTRY_BYTES;
        p->applied = UINT64_MAX;
        pthread_mutex_lock(&m->lock);
        m->status.unfinished = count + transfer_list_files(&f->applier.transfers, (char[1]){""}, 1);
        m->status.last_message_ms = mirror_now_ms();
        pthread_mutex_unlock(&m->lock);
}

static void set_progress_text(struct mirror *m, const char *text)
{
        pthread_mutex_lock(&m->lock);
        text_copy(m->progress, sizeof(m->progress), text);
        pthread_mutex_unlock(&m->lock);
}

void replica_progress_end(struct mirror_replica *f)
{
        f->progress.done += applied_amount(&f->applier);
        f->progress.queued = 0;
        if (f->applier.transfers.unfinished > 0)
                return;
        f->progress = (struct copy_progress){0};
        set_progress_text(f->mirror, "");
}

static void count_received_bytes(struct mirror_replica *f, size_t n)
{
        char text[MIRROR_PROGRESS_SIZE], duration[DURATION_TEXT_SIZE];
        struct copy_progress *p = &f->progress;
        const struct applier *c = &f->applier;
        int64_t now = mirror_now_ms();

        p->staged = n + (p->applied == c->applied ? p->staged : transfer_count_bytes(&c->transfers));
        p->applied = c->applied;
        uint64_t done = p->done + applied_amount(c) + p->staged, total = p->done + p->queued;
        if (now < p->reported_ms + PROGRESS_INTERVAL_MS || done == 0 || done >= total)
                return;
        p->reported_ms = now;
        double share = (double)done / (double)total,
               left_s = (double)(now - p->began_ms) / 1000 * (1 / share - 1);
        text_format(text, sizeof(text), "%d%% copied, about %s left", (int)(100 * share),
                    duration_format(span_s(left_s < INT32_MAX ? (int64_t)left_s + 1 : INT32_MAX), duration));
        set_progress_text(f->mirror, text);
        proto_send_progress(f->channel, text);
        (void)channel_flush(f->channel);
}

void replica_request_file(struct mirror_replica *f, enum proto_tag tag, const struct queued_change *w,
                          uint64_t offset, uint64_t size)
{
        struct proto_file_request g = {.offset = offset, .size = size};

        text_copy(g.dir, sizeof(g.dir), w->dir);
        text_copy(g.name, sizeof(g.name), w->name);
        proto_send_file_request(f->channel, tag, &g); /* The request is buffered until a reply is needed. */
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
                        return proto_decode_file_end(&r, &f->slice_end, &f->applier.transfers.grown_ns)
                                       ? error
                                       : -ESTALE;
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
                count_received_bytes(f, n);
                apply_start_writeback(fd, offset + n, &out);
        }
}

int replica_fetch_slice(void *user, const struct queued_change *w, int fd, uint64_t offset, uint32_t ms,
                        uint64_t *ret_end)
{
        struct proto_file_request g = {.offset = offset, .size = w->item.size, .slice_ms = ms};
        struct mirror_replica *f = user;

        if (w->item.type == ITEM_FILE) /* Deleted files do not give way to an unpublished one. */
                trash_reclaim_space(f->mirror->trash, g.size - offset);
        text_copy(g.dir, sizeof(g.dir), w->dir);
        text_copy(g.name, sizeof(g.name), w->name);
        proto_send_file_request(f->channel, PROTO_GET_RANGE, &g);
        int error = replica_receive_file(f, w, fd, 0);
        *ret_end = f->slice_end;
        return error || *ret_end == g.size || (*ret_end > offset && *ret_end < g.size) ? error : -ENOTCONN;
}
