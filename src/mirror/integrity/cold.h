/* Recognizes damage in the old part of a file that a program has just appended to or touched (mirror rule M27).
 *
 * A write leaves its pages in the page cache. If none of the old pages is cached, the program has not written them, so
 * they must still have the recorded hash. Direct I/O could also explain a difference, so the damage is ambiguous. */
#pragma once

#include "mirror/scan/scan.h"

/* Returns true if the open file was at rest before its latest change, and that change has not touched the content that
 * `old` describes. Must be called before anything reads the file. `old` may be NULL. */
bool cold_is_old_part_untouched(const struct scan *l, int fd, const struct manifest_row *old);
/* Lists the open file as possibly damaged unless `found`, the hash of its old part, is the recorded one. Overwrites
 * `l->hash`, and may wait for a replica. */
void cold_check_hash(struct scan *l, int fd, const char *dir, const struct manifest_row *old,
                     const uint8_t found[static MIRROR_HASH_SIZE]);
