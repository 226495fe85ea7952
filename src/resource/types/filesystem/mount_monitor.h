/* Detects when the device of a `filesystem` resource is mounted on a node that does not run its group. */
#pragma once

#include "resource/engine/resource_ops.h"

struct mount_monitor;

/* Starts to monitor the mount table for `r`. While `r` is stopped, reports RESOURCE_EV_STRAY and
 * RESOURCE_EV_STRAY_GONE when its device is mounted and unmounted. Also reports RESOURCE_EV_INELIGIBLE while
 * a mount below its mount point would make the start fail. Returns NULL if monitoring is not possible. */
struct mount_monitor *mount_monitor_new(struct resource *r);
/* Stops monitoring and frees `m`, which may be NULL. */
void mount_monitor_free(struct mount_monitor *m);
