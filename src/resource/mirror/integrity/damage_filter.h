/* Prevents a scan from publishing damage as a change (M27).
 *
 * After chmod or a rename, a scan reads the file again. If the file is damaged, its content would then look
 * like a new version. */
#pragma once

#include "resource/mirror/scan/scan.h"

/* Checks the item `is` that a scan has read for the regular file `name` in the directory `dir`, which is open
 * as `fd`. If the content is damaged, records the damage and puts the recorded checksum back into `is`.
 * `at_rest` means that the file itself was read, and that no process was writing to it. */
void damage_filter_check_content(struct scan *l, int fd, const char *dir, const char *name,
                                 const struct stat *st, bool at_rest, struct item *is);
/* Handles a file that a scan could not read. Returns true if the file is listed as damaged; `is` then
 * describes the file with its recorded checksum. */
bool damage_filter_check_unreadable(int fd, const char *dir, const char *name, const struct stat *st,
                                    struct item *is);
/* Returns true if the scanned item `is` is a change to a damaged file, and must not be published before the
 * next timeline begins. The new content may include the damage, so the replicas must quarantine their intact
 * versions. They learn which versions to keep only when a timeline begins (M9). `old` is the name's row, or
 * NULL. */
bool damage_filter_must_withhold(struct scan *l, const struct manifest_row *old, const struct stat *st,
                                 const struct item *is);
/* Handles the disappearance of the name `r`. If it was the last known name of a damaged file, the file may
 * have been renamed and changed, and the scan may not have read it yet. The deletion is then withheld until
 * the next timeline, by setting `l->needs_timeline`. */
void damage_filter_check_deletion(struct scan *l, const char *dir, const struct manifest_row *r);
