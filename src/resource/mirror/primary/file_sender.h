/* Answers a replica's requests for file contents on the primary. */
#pragma once

#include "resource/mirror/fs/tree.h"
#include "resource/mirror/net/protocol.h"
#include "resource/mirror/snapshot/snapshot.h"

struct file_sender {
        struct channel *channel;
        const struct mirror_tree *tree;
        struct snapshot_reader *snapshots;
        const uint8_t *seed;        /* the hash seed */
        bool allow_large_messages;  /* large messages may be sent (net/channel.h) */
        _Atomic int64_t *active_ms; /* points to a timestamp that is updated whenever data is sent */
};

/* Opens the file or its snapshot. Returns -1 if it is no longer a regular file, or is shorter than
 * requested. */
int file_sender_open_file(const struct mirror_tree *t, struct snapshot_reader *snapshots,
                          const struct proto_file_request *g);
/* Answers PROTO_GET_FILE, PROTO_GET_RANGE, PROTO_GET_BLOCK_HASHES or PROTO_GET_CHUNK_LIST. */
void file_sender_handle_request(const struct file_sender *c, uint8_t tag, const struct proto_file_request *g);
