/* Tracks a large new file that is still being written on the primary. The file is not published yet, but the
 * replicas may fetch its beginning in advance (replica/prefetch.h). The process tracks one such file at a
 * time. */
#pragma once

#include "resource/mirror/fs/tree.h"
#include "resource/mirror/net/protocol.h"

/* minimum size in bytes; a smaller file is transferred quickly enough when it is complete */
#define UPLOAD_SIZE_MIN (32 << 20)

/* Records the file. Called by each scan that postpones it. */
void upload_track_file(const char *dir, const char *name, uint64_t size);
/* Sends PROTO_UPLOAD if there is such a file. Must be called in the transaction that has sent the entries. */
void upload_announce(struct channel *w, const struct mirror_tree *t, struct manifest *m);
