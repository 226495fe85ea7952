/* foreign.h - what may lie in a mirrored tree and has its own way to be on several servers: a mirror's copy of it would be torn. */
#pragma once

#include <stdbool.h>

/* Whether the directory `name` in `fd` is a database. */
bool foreign_is_database(int fd, const char *name);
#define FOREIGN_DATABASE "is a database directory and is not replicated; see haven-databases(5)"

/* Whether a virtual machine runs from that file, which is open, or a tool of QEMU's changes it as one would. */
bool foreign_is_run(int fd);
#define FOREIGN_RUN                                                                                          \
        "is the disk of a virtual machine and is not replicated until the machine has stopped; see haven-mirror(5), VIRTUAL MACHINES"

/* Whether the file `name` in `fd` is in one of the formats that virtual machines have their disks in. */
bool foreign_is_image(int fd, const char *name);
/* By something else: nobody can know whether a machine does it. */
#define FOREIGN_WRITTEN                                                                                      \
        "is a disk image that is written to; its replicas are inconsistent while a virtual machine uses the image; see haven-mirror(5), VIRTUAL MACHINES"
