/* An upload is a large new file that the primary has not published yet, because the file is still being
 * written or hashed (mirror rule M37). An upload delays no new file, and does not count as lag. The replicas
 * learn its name, and may fetch its beginning in advance (apply/transfer.h). */
#pragma once

#include "mirror/net/protocol.h"
#include "mirror/scan/content.h"

/* Returns true if the open file is new, has got its size in advance, and is still being filled with data. */
bool upload_is_being_filled(struct scan *l, int fd, const char *dir, const char *name, const struct stat *st);
/* Returns false if the open file `fd`, whose status is `st`, must be read in the normal way. Otherwise
 * `*ret_result` is CONTENT_UPLOAD, or CONTENT_OK once `ret_hash` is the hash of the finished file. */
bool upload_read_file(struct scan *l, int fd, const char *dir, const char *name, const struct stat *st,
                      enum content_result *ret_result, uint8_t ret_hash[static MIRROR_HASH_SIZE]);
/* Stores the list of uploads in the manifest. Called before a scan commits, so that no replica receives a link
 * to an upload without knowing of that upload. */
void upload_save_list(struct scan *l);
/* Sends PROTO_UPLOAD for each upload. Must be called in the manifest transaction in which the changed entries
 * were sent. Without `prefetch`, the replica learns only the names. */
void upload_announce(struct channel *w, const struct mirror_tree *t, struct manifest *m, bool prefetch);
