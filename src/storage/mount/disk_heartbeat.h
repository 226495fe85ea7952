/* The disk heartbeat (setting `lease`), which haven-mount writes to a small partition next to the file
 * system.
 *
 * The node that has the file system mounted writes the heartbeat four times per second, after checking that
 * no other machine does. Like ext4's multiple mount protection, this keeps machines that do not know of each
 * other from mounting the disk, and it works for any file system. It does not block writes, so the next owner
 * still needs proof that an unresponsive node is off. */
#pragma once

#include "storage/mount/reservation.h"

/* These functions acquire, renew and release the disk heartbeat on the partition `params->lease`. They behave like
 * reservation_acquire(), reservation_maintain() and reservation_release() in reservation.h.
 *
 * disk_heartbeat_renew() keeps the partition open between calls, and stores the descriptor in `*device` (0 if
 * it is closed). It avoids closing the partition, because udev runs its rules each time a writable descriptor
 * of a disk is closed. */
void disk_heartbeat_acquire(const struct mount_params *params);
enum reservation_state disk_heartbeat_renew(const struct mount_params *params, int *device,
                                            char who[static RESERVATION_OWNER_NAME_SIZE]);
void disk_heartbeat_release(const struct mount_params *params);
/* Returns true if the first megabyte of a disk is all zeros. `fd` may be opened with O_DIRECT. */
bool mount_is_device_blank(int fd);
