/* Finds programs on the primary that still see the write protection from the time when this node was a
 * replica.
 *
 * A bind mount or a mount namespace copies the read-only mount (write_protect.h), and that copy outlives the
 * original. Such a copy cannot be distinguished from a mount that is meant to be read-only. haven therefore
 * restores write access only where a systemd unit declares it, and names any other program in
 * `haven health`. */
#pragma once

/* On the primary, searches for programs that still see the mirrored directory as read-only, and reports them
 * in `haven health`. Call this function regularly from one thread. The search runs in another thread, and is
 * repeated until it finds no such program. */
void stale_mounts_check(const char *path, bool is_primary);
