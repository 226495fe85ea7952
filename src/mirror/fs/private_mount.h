/* Opens a mirrored directory through a private mount, which bypasses the read-only protection on a replica.
 * Used by haven-mirror and by `haven files`. */
#pragma once

/* Opens the directory through a private, writable clone of its mount. Later mounts over the directory and
 * read-only bind mounts do not affect the descriptor. A process that may not create mounts gets an ordinary
 * descriptor. Returns the descriptor, or -1 with `errno` set. */
int private_mount_open(const char *path);

/* The extended attribute that passes an operator's command for a mirrored directory to haven-mirror. See
 * tree_consume_operator_command(). */
#define MIRROR_COMMAND_XATTR "trusted.haven.mirror.order"
/* Passes a command to haven-mirror by setting MIRROR_COMMAND_XATTR on the directory. `word` is "new" (the
 * directory is on a new disk) or "take" (its files are authoritative). Returns 0 or a negative errno. */
[[nodiscard]] int mirror_set_command_xattr(const char *path, const char *word);
