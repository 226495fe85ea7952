/* The disk heartbeat (setting `lease`), which haven-mount writes to a small partition next to the file
 * system.
 *
 * The node that has the file system mounted writes the heartbeat four times per second, after checking that
 * no other machine does. Like ext4's multiple mount protection, this keeps machines that do not know of each
 * other from mounting the disk, and it works for any file system. It does not block writes, so the next owner
 * still needs proof that an unresponsive node is off. */
#pragma once

#include "resource/mount/reservation.h"

/* These functions acquire, renew and release the disk heartbeat on the partition `w->lease`. They behave like
 * reservation_take(), reservation_hold() and reservation_give() in reservation.h.
 *
 * lease_hold() keeps the partition open between calls, and stores the descriptor in `*device` (0 if it is
 * closed). It avoids closing the partition, because udev runs its rules each time a writable descriptor of a
 * disk is closed. */
void lease_take(const struct work *w);
enum reservation_state lease_hold(const struct work *w, int *device, char who[static RESERVATION_WHO]);
void lease_give(const struct work *w);
/* Returns true if the first megabyte of a disk is all zeros. `fd` may be opened with O_DIRECT. */
bool lease_is_blank(int fd);
