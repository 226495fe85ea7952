/* Reads and searches the mount table of a process, /proc/PID/mountinfo (see proc(5)). */
#pragma once

#include <stddef.h>
#include <sys/types.h>

struct mount_entry {
        int id;
        int parent;        /* The ID of the mount that contains this mount point. */
        dev_t device;      /* The device of the file system; 0:N if it has no single device, as with btrfs. */
        const char *point; /* The mount point, relative to the root of the process. */
        const char *options; /* The options of this mount, such as "rw,noatime". */
        const char *type;
        const char *source;
        const char *super_options; /* The options of the file system, which all its mounts share. */
};

struct mount_table {
        size_t count;
        struct mount_entry *entry; /* The entries in the kernel's order, normally the order of mounting. */
        char *text;
};

/* Reads the mountinfo file `path`. Returns 0 or a negative errno. Release the table, including the strings in
 * its entries, with mount_table_free(). */
[[nodiscard]] int mount_table_read(const char *path, struct mount_table *ret_table);
void mount_table_free(struct mount_table *t);
/* Decodes in place the octal escapes, such as \040, that mountinfo has for blanks and backslashes. */
char *mount_unescape_path(char *text);

/* Returns true if the entry is a mount of this block device. */
bool mount_matches_device(const struct mount_entry *e, dev_t device);
/* Returns the topmost mount at `point`, or NULL if nothing is mounted there. */
const struct mount_entry *mount_find_by_path(const struct mount_table *t, const char *point);
/* Returns the last mount of `device` in the table, or NULL. */
const struct mount_entry *mount_find_by_device(const struct mount_table *t, dev_t device);
