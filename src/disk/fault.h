/* fault.h - why the arbiter disk could not store this node's vote. */
#pragma once

#include <stddef.h>

struct disk;

enum disk_fault {
        DISK_FAULT_NONE,
        DISK_FAULT_ACCESS,  /* the disk cannot be opened or read, or does not respond */
        DISK_FAULT_KEY,     /* a record was written with another cluster key */
        DISK_FAULT_CONTENT, /* the header or a record is not what it must be */
        DISK_FAULT_WRITE,
};

/* If there is a fault, `text` receives the device's name and the cause. */
enum disk_fault disk_fault(const struct disk *d, char *text, size_t size);
