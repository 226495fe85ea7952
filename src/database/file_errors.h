/* Access to the files on which haven-data bases its decisions about the data.
 *
 * A file that cannot be read is neither absent nor different. Such an error is remembered until the file can be read
 * again. Meanwhile the state of the data is unknown, and a replica takes no step (iteration.c). A function that draws a
 * lasting conclusion from these files must check data_file_error() after it has read them. */
#pragma once

#include <sys/types.h>

/* Remembers `result` and returns true if it is a negative errno that says nothing about the file, unlike -ENOENT. */
bool data_file_note_error(const char *path, ssize_t result);
/* Returns the message for the remembered error, or NULL. */
const char *data_file_error(void);
/* Forgets the error if the file can be read again. */
void data_file_recheck(void);

/* Like file_read(), and remembers an error. */
ssize_t data_file_read(const char *path, void *buffer, size_t size);
/* Returns false only if the file is known to be absent. Remembers an error. */
bool data_file_may_exist(const char *path);
/* Syncs the directory that contains `path`, and logs a failure. For changes that a power failure may safely undo. */
void data_file_sync_parent_or_log(const char *path);
