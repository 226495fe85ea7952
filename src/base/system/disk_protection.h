/* Finds the encryption and the quotas of a disk, which files lose when they move to another one. */
#pragma once

/* The numeric values are sent to other nodes. */
enum encryption {
        ENCRYPTION_UNKNOWN,
        ENCRYPTION_NONE,
        ENCRYPTION_PARTIAL, /* Only some of the underlying disks are encrypted. */
        ENCRYPTION_FULL,
};

/* Follows a block device through partitions, LVM, RAID and loop devices to dm-crypt or fscrypt. */
enum encryption encryption_of_device(const char *device);
/* Returns the encryption of new files in the directory. A missing directory is like its nearest ancestor. */
enum encryption encryption_of_directory(const char *path);
/* Runs lvm(8). */
enum encryption encryption_of_volume_group(const char *name);
/* Returns whether any part of the directory is encrypted. Reads all directories below it. */
bool encryption_is_used_in(const char *path);

/* Returns whether the path's file system enforces quotas of users, groups or projects. */
bool quotas_are_enforced(const char *path);
