/* deleted.h - the operations on the deleted files that the nodes keep (trash.h). */
#pragma once

#include "mirror/request.h"

/* The messages of `fetch-deleted`. Each entry is an ITEM, any number of BYTES and a DONE, or only a DONE if it cannot be opened.
 * With the setting owners = name, SAY_OWNER messages for its IDs precede each ITEM (kept_owners.h). */
enum deleted_tag {
        DELETED_ITEM = 2, /* item_put() */
        DELETED_BYTES,    /* the offset as u64, then the content */
        DELETED_DONE      /* 0 or an errno, as u32 */
};

/* `deleted`: one row for each entry that this node keeps below the path. "since_ms" limits the age. With "restore", the deleted
 * directories above the path are included, and each row has the members "id", "mtime" and "inode". With "parents", directories that
 * only held deleted entries are included too, and have the member "parent". */
void deleted_serve_list(struct mirror_request *r);
/* `fetch-deleted`: sends the entries whose "id" is in the objects of the array "entries" to another node. */
void deleted_serve_fetch(struct mirror_request *r);
/* restore.c. `restore`, on the primary: brings back what the "nodes" (each a "name" and an "address") keep below the path. */
void deleted_serve_restore(struct mirror_request *r);
