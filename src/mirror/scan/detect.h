/* Recognizes database directories and virtual machine disk images in a mirrored tree. These need their own
 * replication, because a file-by-file copy would be inconsistent. */
#pragma once

#define MOUNT_POINT_MESSAGE "is a mount point and is not replicated"

/* Returns true if the directory `name` in `fd` is a data directory of PostgreSQL, MariaDB or MySQL. */
bool detect_database_directory(int fd, const char *name);
#define DATABASE_DIRECTORY_MESSAGE "is a database directory and is not replicated; see haven-databases(5)"
#define MOUNTED_DATABASE_MESSAGE   "is a mount point with a database and is not replicated"

/* Returns true if QEMU holds its write lock on the open file. Either a virtual machine is running from the
 * file, or a QEMU tool is changing it. */
bool detect_active_vm_image(int fd);
#define ACTIVE_VM_IMAGE_MESSAGE                                                                              \
        "is the disk of a virtual machine and is not replicated until the machine has stopped; see haven-mirror(5), VIRTUAL MACHINES"

/* Returns true if the file `name` in `fd` has a known disk image format. */
bool detect_disk_image(int fd, const char *name);
/* The message for an image that a program other than QEMU writes to. haven cannot tell whether that program
 * is a virtual machine. */
#define IMAGE_IN_USE_MESSAGE                                                                                 \
        "is a disk image that is written to; its replicas are inconsistent while a virtual machine uses the image; see haven-mirror(5), VIRTUAL MACHINES"
