/* Reads the facts of processes from /proc. A process can exit at any time, so every function can fail, even directly
 * after another one has succeeded. No function accesses a file that the process uses, because that file might hang. */
#pragma once

#include <dirent.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

/* Names the caller. Unlike getpid(), this also works if /proc belongs to another PID namespace. */
constexpr pid_t PROC_SELF = INT_MIN;

/* --- Lists of processes --- */

/* These two return NULL and set errno on failure. Use an `auto_closedir` variable. */
DIR *proc_open_all(void);
DIR *proc_open_threads(pid_t pid);
/* Returns the next process or thread. Returns 0 at the end, or if `list` is NULL. */
pid_t proc_next_pid(DIR *list);

/* Returns the children of one thread, followed by 0, or NULL on failure. The caller frees the array. The PID of a
 * process names its main thread, which also inherits the orphans of a subreaper. */
pid_t *proc_read_children(pid_t thread);

/* --- State --- */

/* Returns the state letter of a process or thread, or 0 if it does not exist. `ret_parent` may be NULL. */
char proc_read_state(pid_t pid, pid_t *ret_parent);
/* Returns the start time in clock ticks since boot, or 0 if the process does not exist. The PID and the start time
 * together identify a process even if PIDs are reused. */
unsigned long long proc_read_start_time(pid_t pid);
/* Returns the clock ticks that the process and its reaped children have used, or 0. */
unsigned long long proc_read_cpu_time(pid_t pid);
bool proc_has_terminal(pid_t pid);
/* Reads the effective user ID. */
bool proc_read_user(pid_t pid, uid_t *ret_user);

/* --- Program --- */

/* These three return false and store "" on failure. The path of a removed file ends with " (deleted)". */
bool proc_read_name(pid_t pid, char *name, size_t size);
bool proc_read_program(pid_t pid, char path[static PATH_MAX]);
bool proc_read_working_directory(pid_t pid, char path[static PATH_MAX]);

/* Returns the first 64 KiB of the command line as a NULL-terminated array, which the caller frees. The array is empty for
 * a zombie or a kernel thread. A server such as PostgreSQL replaces the first element with a title. Returns NULL and sets
 * errno on failure. */
char **proc_read_arguments(pid_t pid);

/* Returns whether packages are being installed. apt runs dpkg several times, with pauses in between. */
bool proc_is_package_manager_running(void);
/* Returns whether the process is rpm or one of its front ends, and its command is not known to be a query. */
bool proc_may_change_rpm_packages(pid_t pid);

/* --- Cgroups --- */

/* The paths in the two hierarchies that are certain to follow systemd's units. A missing path is "". */
struct proc_cgroups {
        char unified[PATH_MAX]; /* Version 2, in which haven creates its own cgroups. */
        char legacy[PATH_MAX];  /* The hierarchy "name=systemd" of version 1. */
};

/* Returns 0 or a negative errno. After an error, both paths are "". */
[[nodiscard]] int proc_read_cgroups(pid_t pid, struct proc_cgroups *ret_cgroups);
/* Parses the contents of /proc/PID/cgroup. */
void proc_parse_cgroups(const char *text, struct proc_cgroups *ret_cgroups);
/* Returns whether one of the paths contains `part`, such as the ID of a container. */
bool proc_cgroup_contains(pid_t pid, const char *part);
/* Finds the cgroup of the outermost systemd service that contains the process. The last component is the unit's name. */
bool proc_read_service_cgroup(pid_t pid, char path[static PATH_MAX]);

/* --- Open files --- */

struct proc_file {
        int fd;
        char target
                [PATH_MAX]; /* A path in the process's view, a text such as "socket:[12]", or "" if unknown. */
};

/* Returns NULL on failure, which the functions that take `files` accept. */
DIR *proc_open_files(pid_t pid);
bool proc_next_file(DIR *files, struct proc_file *ret_file);
/* Returns whether the descriptor is open for writing. */
bool proc_file_is_writable(DIR *files, int fd);
/* Returns the next descriptor that is a socket, or -1. */
int proc_next_socket(DIR *files, unsigned *ret_inode);

struct proc_descriptor {
        unsigned flags; /* As for open(2). */
        int mount_id;
        uint64_t inode; /* 0 before Linux 5.14. */
};

/* Returns NULL on failure, which proc_next_descriptor() accepts. */
DIR *proc_open_descriptors(pid_t pid);
bool proc_next_descriptor(DIR *descriptors, struct proc_descriptor *ret_descriptor);

struct proc_mapping {
        char permissions[5]; /* For example "r-xp". */
        dev_t device;
        char path[PATH_MAX]; /* "" unless a file is mapped. */
};

/* Returns NULL on failure, which proc_next_mapping() accepts. Use an `auto_fclose` variable. */
FILE *proc_open_mappings(pid_t pid);
bool proc_next_mapping(FILE *mappings, struct proc_mapping *ret_mapping);
