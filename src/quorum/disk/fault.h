/* The reasons why the arbiter disk could not store this node's vote. haven-core reports them as problems. */
#pragma once

#include <stddef.h>

struct disk;

enum disk_fault {
        DISK_FAULT_NONE,
        DISK_FAULT_ACCESS,  /* The disk cannot be opened or read, or does not respond. */
        DISK_FAULT_KEY,     /* A record was written with another cluster key. */
        DISK_FAULT_CONTENT, /* The header or a record is invalid. */
        DISK_FAULT_WRITE,
};

/* Returns the current fault. If there is one, `text` receives the device's name and the cause. */
enum disk_fault disk_arbiter_get_fault(const struct disk *d, char *text, size_t size);
