/* Makes changes to directory entries durable. */
#pragma once

/* Calls fsync() on the directory that contains `path`. Call this after the entry was created, renamed or
 * removed. Returns 0 or a negative errno. */
int directory_sync_parent(const char *path);
