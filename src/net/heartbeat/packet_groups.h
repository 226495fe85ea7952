/* The sections of a heartbeat that report on the sender's groups (struct group_report), for use by packet.c
 * only. */
#pragma once

#include "base/bytes.h"
#include "cluster/message.h"

static inline void packet_encode_epoch(struct writer *w, struct epoch e)
{
        writer_put_u32(w, e.term);
        writer_put_u32(w, e.n);
}

static inline struct epoch packet_decode_epoch(struct reader *r)
{
        struct epoch e;

        e.term = reader_get_u32(r);
        e.n = reader_get_u32(r);
        return e;
}

/* Each encoder writes nothing if its section would be empty. Each decoder clears `*good` on an invalid
 * value. */
void packet_encode_group_reports(struct writer *w, const struct message *m);
void packet_encode_migrations(struct writer *w, const struct message *m);
void packet_encode_frozen_groups(struct writer *w, const struct message *m);
void packet_decode_group_reports(struct reader *r, struct message *m, bool *good);
void packet_decode_migrations(struct reader *r, struct message *m, bool *good);
void packet_decode_frozen_groups(struct reader *r, struct message *m, bool *good);
void packet_encode_kept_connections(struct writer *w, const struct message *m);
void packet_decode_kept_connections(struct reader *r, struct message *m, bool *good);
void packet_encode_partial_groups(struct writer *w, const struct message *m);
void packet_decode_partial_groups(struct reader *r, struct message *m, bool *good);
void packet_encode_planned(struct writer *w, const struct message *m);
void packet_decode_planned(struct reader *r, struct message *m);
