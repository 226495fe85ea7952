/* directory.h - makes changes to directory entries durable. */
#pragma once

/* Syncs the directory that contains `path`, after the entry was created, renamed or removed. 0, or a negative errno. */
int directory_sync_parent(const char *path);
