/* Tracks busy files: files such as logs, which are written so often that every scan finds them just modified.
 * A scan normally postpones such a file. When the file has been postponed for too long, it is read anyway, up
 * to its current size. Scans then skip the file for some time, its cooldown, so that it is not read
 * continuously. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct busy_files;

/* Returns an empty table, or NULL if out of memory. */
struct busy_files *busy_files_new(void);
void busy_files_free(struct busy_files *b);
/* Records that reading the file was postponed again. Returns true if the file has waited so long that it must
 * be read as it is. `size` is the size of a new file, or 0; a larger new file is given more time to be
 * completed. */
bool busy_files_record_deferral(struct busy_files *b, const char *dir, const char *name, int64_t now_ns,
                                uint64_t size);
/* Records that a continuously changing file was read, which took `took_ns`. Scans then skip the file for a
 * cooldown period that grows with that time. */
void busy_files_start_cooldown(struct busy_files *b, const char *dir, const char *name, int64_t now_ns,
                               int64_t took_ns);
/* Returns true if scans must still skip this continuously changing file, because it was read only
 * recently. */
bool busy_files_in_cooldown(const struct busy_files *b, const char *dir, const char *name, int64_t now_ns);
/* Lets the next scan read all continuously changing files without waiting for their cooldown, for example
 * because the writers may have stopped. */
void busy_files_end_cooldowns(struct busy_files *b);
/* Removes a file from the table of continuously changing files. Called when the file did not change while it
 * was read, and so is not busy. */
void busy_files_remove(struct busy_files *b, const char *dir, const char *name);
