/* Recognizes database directories and virtual machine disk images in a mirrored tree. These need their own
 * replication, because a file-by-file copy would be inconsistent. */
#pragma once

#include <stdbool.h>

/* Returns true if the directory `name` in `fd` is a data directory of PostgreSQL or MariaDB. */
bool foreign_is_database(int fd, const char *name);
#define FOREIGN_DATABASE "is a database directory and is not replicated; see haven-databases(5)"

/* Returns true if QEMU holds its write lock on the open file. Either a virtual machine is running from the
 * file, or a QEMU tool is changing it. */
bool foreign_is_run(int fd);
#define FOREIGN_RUN                                                                                          \
        "is the disk of a virtual machine and is not replicated until the machine has stopped; see haven-mirror(5), VIRTUAL MACHINES"

/* Returns true if the file `name` in `fd` has a known disk image format. */
bool foreign_is_image(int fd, const char *name);
/* The message for an image that a program other than QEMU writes to. haven cannot tell whether that program
 * is a virtual machine. */
#define FOREIGN_WRITTEN                                                                                      \
        "is a disk image that is written to; its replicas are inconsistent while a virtual machine uses the image; see haven-mirror(5), VIRTUAL MACHINES"
