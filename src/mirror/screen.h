/* screen.h - keeps a scan from publishing damage as a change.
 *
 * After chmod or a rename, a scan reads the file again. If the file is damaged, its content then looks like a new version. */
#pragma once

#include "mirror/look.h"

/* The scan has read the regular file `name` in `fd`, which is `dir`, as `is`. If that content is damage, this function records the
 * damage and puts the recorded checksum back into `is`. `at_rest`: the file itself was read, and nothing was writing. */
void screen_content(struct look *l, int fd, const char *dir, const char *name, const struct stat *st,
                    bool at_rest, struct item *is);
