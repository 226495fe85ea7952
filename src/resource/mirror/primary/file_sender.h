/* Answers a replica's requests for file contents on the primary. */
#pragma once

#include "resource/mirror/net/protocol.h"
#include "resource/mirror/snapshot/snapshot.h"
#include "resource/mirror/fs/tree.h"

struct serve_sender {
        struct wire *wire;
        const struct tree *tree;
        struct snapshot_reader *snapshots;
        const uint8_t *seed;        /* the hash seed */
        bool large;                 /* large messages may be sent (net/channel.h) */
        _Atomic int64_t *active_ms; /* set whenever data is sent */
};

/* Opens the file or its snapshot. Returns -1 if it is no longer a regular file, or is shorter than
 * requested. */
int serve_open_file(const struct tree *t, struct snapshot_reader *snapshots, const struct say_get *g);
/* Answers SAY_GET, SAY_PART, SAY_SUMS or SAY_CHUNKS. */
void serve_file(const struct serve_sender *c, uint8_t tag, const struct say_get *g);
