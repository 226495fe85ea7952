/* Lists processes in /proc. A process can exit at any time, so every later access to its files can fail. */
#pragma once

#include <dirent.h>
#include <sys/types.h>

/* Returns the next process in `proc`, which is the result of opendir("/proc"). Returns 0 at the end, or if
 * `proc` is NULL. */
pid_t proc_next_pid(DIR *proc);

/* Reads the command name of a process. Returns false and stores "" if the name cannot be read. */
bool proc_read_name(pid_t pid, char *name, size_t size);

/* Returns the state letter of a process or thread, or 0 if it does not exist. */
char proc_read_state(pid_t pid, pid_t *ret_parent);

/* Returns the next descriptor that is a socket, or -1. `descriptors` is the result of opendir("/proc/PID/fd"). */
int proc_next_socket(DIR *descriptors, unsigned *ret_inode);

/* Returns whether packages are being installed. apt runs dpkg several times, with pauses in between. */
bool proc_is_package_manager_running(void);
/* Returns whether the process is rpm or one of its front ends, and its command is not known to be a query. */
bool proc_may_change_rpm_packages(pid_t pid);
