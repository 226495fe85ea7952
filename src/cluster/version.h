/* The encodings of versions, epochs and synchronous sets, as used in packets and in all files. */
#pragma once

#include "base/bytes.h"
#include "cluster/document.h"

void version_put(struct writer *w, struct version v);
/* Reads a version. The caller must check that `author` is a valid node index. */
struct version version_get(struct reader *r);
void epoch_put(struct writer *w, struct epoch e);
struct epoch epoch_get(struct reader *r);
void last_sync_set_put(struct writer *w, const struct last_sync_set *last);
/* Returns false if the record is invalid. */
bool last_sync_set_get(struct reader *r, struct last_sync_set *ret_last);
