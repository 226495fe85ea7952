/* Lets the primary find out whether a file was only appended to, without reading the file (mirror rule M25).
 *
 * fanotify reports each process that writes to the file, and each close of a writable descriptor. If no such
 * descriptor was closed, and each of these processes has the file open only with O_WRONLY and O_APPEND, then
 * none of the writes has changed earlier content. */
#pragma once

#include <stdbool.h>

/* Starts watching writes to the open file with fanotify. Returns a descriptor that the caller must close, or
 * -1. */
int append_watch_start(int file);
/* Returns true if all writes since the previous call, or since append_watch_start(), were appends. Returns
 * false if that is unknown. */
bool append_watch_is_append_only(int watch, int file);
