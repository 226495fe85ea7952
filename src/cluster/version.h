/* The nine-byte encoding of a version of the replicated state, as used in packets and in all files. */
#pragma once

#include "base/bytes.h"
#include "cluster/document.h"

void version_put(struct writer *w, struct version v);
/* Reads a version. The caller must check that `author` is a valid node index. */
struct version version_get(struct reader *r);
