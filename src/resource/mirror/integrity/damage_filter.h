/* Prevents a scan from mistaking disk corruption for a change that must be replicated (mirror rule M27).
 *
 * After chmod or a rename, a scan reads the file again. If the file is damaged, its content would then look
 * like a new version. */
#pragma once

#include "resource/mirror/scan/scan.h"

/* Returns true if the file events prove that the open file was not written since a scan last recorded it.
 * `linked` means that it has had several names. */
bool damage_filter_is_unwritten(struct scan *l, int fd, bool linked);
/* Checks the item that a scan has read for a regular file. If the content is damaged, records the damage and
 * puts the recorded checksum back into the item. */
void damage_filter_check_content(struct scan *l, const struct scan_target *t);
/* Handles a file that a scan could not read. Returns true if the file is listed as damaged; the item then
 * describes the file with its recorded checksum. */
bool damage_filter_check_unreadable(const struct scan_target *t);
/* Returns true if the scanned item is a change to a damaged file, and must not be sent to the replicas
 * until the primary has begun a new timeline. The new content may include the damage, so the replicas must
 * quarantine their intact versions. Replicas learn which versions to keep only when a timeline begins (mirror
 * rule M9). */
bool damage_filter_must_delay_change(struct scan *l, const struct scan_target *t);
/* Called when a scan finds that the entry `r` has disappeared. If that was the last known name of a damaged
 * file, the file may have been renamed and changed without the scan having read it yet. The replicas must
 * then keep their intact versions. The function therefore sets `l->needs_new_timeline`, which delays the
 * deletion until a new timeline begins. */
void damage_filter_check_deletion(struct scan *l, const char *dir, const struct manifest_row *r);
