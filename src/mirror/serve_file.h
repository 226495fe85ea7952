/* serve_file.h - the primary's answers to requests for the contents of files. */
#pragma once

#include "mirror/say.h"
#include "mirror/snapshot.h"
#include "mirror/tree.h"

struct serve_sender {
        struct wire *wire;
        const struct tree *tree;
        struct snapshot_reader *snapshots;
        const uint8_t *seed;        /* of the hashes */
        bool large;                 /* large messages may be sent (wire.h) */
        _Atomic int64_t *active_ms; /* set whenever data is sent */
};

/* Opens the file, or its snapshot. -1: it is no longer a regular file, or is shorter than requested. */
int serve_open_file(const struct tree *t, struct snapshot_reader *snapshots, const struct say_get *g);
/* Answers GET, PART, SUMS or CHUNKS. */
void serve_file(const struct serve_sender *c, uint8_t tag, const struct say_get *g);
