/* mounted.h - notices that the disk of a `filesystem` is mounted where its group is not. */
#pragma once

#include "resource/kind.h"

struct mounted;

/* Says RESOURCE_EV_STRAY and _STRAY_GONE of `r` while that is stopped, and RESOURCE_EV_UNFIT while a mount below
 * its mount point would make the start fail. NULL: it cannot be watched, and nothing is said. */
struct mounted *mounted_new(struct resource *r);
/* NULL is ignored. */
void mounted_free(struct mounted *m);
