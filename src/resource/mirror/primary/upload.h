/* Tracks a large new file that is still being written on the primary. The file is not published yet, but the
 * replicas may fetch its beginning in advance (replica/prefetch.h). The process tracks one such file at a time. */
#pragma once

#include "resource/mirror/net/protocol.h"
#include "resource/mirror/fs/tree.h"

/* minimum size in bytes; a smaller file is transferred quickly enough when it is complete */
#define UPLOAD_LEAST (32 << 20)

/* Records the file. Called by each scan that postpones it. */
void upload_note(const char *dir, const char *name, uint64_t size);
/* Sends SAY_UPLOAD if there is such a file. Must be called in the transaction that has sent the entries. */
void upload_announce(struct wire *w, const struct tree *t, struct manifest *m);
