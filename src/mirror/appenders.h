/* appenders.h - finds out whether a file was only appended to, without reading it (M25).
 *
 * The kernel names each process that writes to the file, and reports when a descriptor for writing is closed. If none was closed, and
 * each of these processes has the file open only with O_WRONLY and O_APPEND, then none of the writes has changed earlier content. */
#pragma once

#include <stdbool.h>

/* Begins to observe the file. A descriptor for the caller to close, or -1. */
int appenders_watch(int file);
/* Whether all writes since the previous call, or since appenders_watch(), were appends. False if that is unknown. */
bool appenders_only(int watch, int file);
