/* screen.h - keeps a scan from publishing damage as a change.
 *
 * After chmod or a rename, a scan reads the file again. If the file is damaged, its content then looks like a new version. */
#pragma once

#include "mirror/look.h"

/* The scan has read the regular file `name` in `fd`, which is `dir`, as `is`. If that content is damage, this function records the
 * damage and puts the recorded checksum back into `is`. `at_rest`: the file itself was read, and nothing was writing. */
void screen_content(struct look *l, int fd, const char *dir, const char *name, const struct stat *st,
                    bool at_rest, struct item *is);
/* The scan could not read that file. True: the file is listed as damaged, and `is` now describes it with its recorded checksum. */
bool screen_unreadable(int fd, const char *dir, const char *name, const struct stat *st, struct item *is);
/* A new content of a damaged file may include the damage, so the replicas must quarantine their versions. They learn that only when
 * a timeline begins (M9). True: `is` must not be published before then. `old` is the name's entry, or NULL. */
bool screen_withholds(struct look *l, const struct row *old, const struct stat *st, const struct item *is);
/* The name `r` has disappeared. If it was the last known name of a damaged file, the file may have been renamed and changed, and the
 * scan may not have read it yet. The deletion is then withheld in the same way, by `l->needs_timeline`. */
void screen_deletion(struct look *l, const char *dir, const struct row *r);
