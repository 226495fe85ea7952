/* Refills the files that a power failure has emptied on a primary, before its services start again (mirror rule M48).
 * Only one thread at a time may call these functions. */
#pragma once

#include "mirror/mirror.h"

/* Remembers a file that has not survived a reboot, if the file is empty although no program has changed it since the
 * row `r` was recorded. `fd` is the directory `dir`. */
void emptied_record(const struct mirror_tree *tree, int fd, const char *dir, const struct manifest_row *r);
void emptied_forget_all(void);
/* Fetches the remembered files from the nodes at the space-separated addresses, and forgets them. */
void emptied_refill_all(struct mirror *m, const char *addresses);
