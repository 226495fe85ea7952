/* mounts.h - what is mounted, as a process sees it: its /proc/PID/mountinfo (proc(5)). */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

struct mount_entry {
        int id;
        int parent;        /* the ID of the mount that contains its mount point */
        dev_t device;      /* of the file system; 0:N for those that have none of their own, such as btrfs */
        const char *point; /* where, seen from the process's root */
        const char *options; /* of this mount, "rw,noatime" */
        const char *type;
        const char *source;
        const char *super; /* options of the file system, which all its mounts share */
};

struct mount_table {
        size_t count;
        struct mount_entry
                *entry; /* in the order in which they were mounted: a later one covers an earlier */
        char *text;
};

/* 0 or a negative errno. */
int mount_table_read(const char *path, struct mount_table *ret_table);
void mount_table_free(struct mount_table *t);

/* Whether the entry is a mount of this block device. */
bool mount_is_of(const struct mount_entry *e, dev_t device);
/* What is seen at `point`; NULL: nothing is mounted there. */
const struct mount_entry *mount_at(const struct mount_table *t, const char *point);
/* The last mount of that device; NULL: none. */
const struct mount_entry *mount_of(const struct mount_table *t, dev_t device);
/* Whether `path` is `point` or below it. */
bool mount_path_is_in(const char *path, const char *point);
