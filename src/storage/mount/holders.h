/* Finds the processes ("holders") that prevent haven-mount from unmounting a file system, because they use it
 * or a mount below it.
 *
 * Holders are identified by mount IDs instead of paths. No file on another file system is accessed, because
 * that might hang. */
#pragma once

#include <stddef.h>
#include <sys/types.h>

#define HOLDER_PROCESSES_MAX     1024
#define HOLDER_PROCESS_NAME_SIZE 32

struct holder_process {
        pid_t pid;
        char name[HOLDER_PROCESS_NAME_SIZE];
};

/* Finds the processes that use the file system on `device`, except process 1 and the caller. Returns their
 * number, at most HOLDER_PROCESSES_MAX. */
size_t holders_find(dev_t device, struct holder_process ret_list[static HOLDER_PROCESSES_MAX]);
/* Like holders_find(), for a file system that was lazily unmounted but still has open files. */
size_t holders_find_after_lazy_unmount(dev_t device,
                                       struct holder_process ret_list[static HOLDER_PROCESSES_MAX]);
/* Finds the processes that have the block device itself open. */
size_t holders_find_device_users(dev_t device, struct holder_process ret_list[static HOLDER_PROCESSES_MAX]);
/* Finds one process in each other mount namespace that has the file system mounted, such as a container or a
 * service with private mounts. */
size_t holders_find_in_other_namespaces(dev_t device,
                                        struct holder_process ret_list[static HOLDER_PROCESSES_MAX]);
/* Unmounts the file system in the mount namespace of `h`. Returns 0 or a negative errno, which is -EBUSY if a
 * process in that namespace still uses it. */
[[nodiscard]] int holders_unmount_in_namespace(const struct holder_process *h, dev_t device);
/* Sends the signal `number` if the process still uses the file system or the device. */
void holders_send_signal(const struct holder_process *h, dev_t device, int number);

/* Describes in `text` how the kernel itself uses a file below `point`: as a loop device, as swap space or as
 * an NFS export. Returns false if no such use is found. */
bool holders_describe_kernel_use(const char *point, char *text, size_t size);
