/* Tracks a large new file that is still being written on the primary. The file is not in the manifest yet,
 * but the replicas may fetch its beginning in advance (replica/prefetch.h). The process tracks one such file
 * at a time. */
#pragma once

#include "resource/mirror/fs/tree.h"
#include "resource/mirror/net/protocol.h"

/* Minimum size in bytes of a file that replicas fetch while it is still being written. A smaller file is
 * transferred quickly enough once it is complete. */
#define UPLOAD_SIZE_MIN (32 << 20)

/* Records a large file that is still being written, so that replicas can fetch it in advance. Called by each
 * scan that postpones reading the file. */
void upload_track_file(const char *dir, const char *name, uint64_t size);
/* Sends PROTO_UPLOAD if a large new file is still being written (upload_track_file()). Must be called in the
 * same manifest transaction in which the changed entries were sent. */
void upload_offer_for_prefetch(struct channel *w, const struct mirror_tree *t, struct manifest *m);
