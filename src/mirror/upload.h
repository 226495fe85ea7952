/* upload.h - a large new file that is still being written on the primary. It is not published yet, but the replicas may fetch its
 * beginning in advance (prefetch.h). The process keeps track of one such file at a time. */
#pragma once

#include "mirror/say.h"
#include "mirror/tree.h"

#define UPLOAD_LEAST (32 << 20) /* bytes; a smaller file is transferred quickly enough when it is complete */

/* Called by each scan that postpones the file. */
void upload_note(const char *dir, const char *name, uint64_t size);
/* Sends SAY_UPLOAD if there is such a file. Inside of the transaction that has sent the entries. */
void upload_announce(struct wire *w, const struct tree *t, struct manifest *m);
