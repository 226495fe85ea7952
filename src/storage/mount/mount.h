/* Internal header of the haven-mount program. The program performs one action and exits, so any failure is
 * fatal. It reports a failure as an OCF agent does, with an OCF exit status and a reason
 * (resource/agent/agent.h). */
#pragma once

#include "base/system/mount_table.h"
#include "resource/agent/helper.h"

#include <stdint.h>
#include <sys/types.h>

/* The parameters of one run of haven-mount. Most come from environment variables that haven-core sets. */
struct mount_params {
        const char *device;    /* The disk or LVM volume, as configured. */
        const char *source;    /* The device to mount: `device` or its LUKS mapping (layers.h). */
        const char *directory; /* The mount point, without a trailing slash. */
        const char *type;      /* The file system type, or empty to detect it. */
        const char *options;
        /* Path of the resource's state file, which does not survive a reboot. The file is locked during a
         * start or stop, and names the mounted device. */
        const char *state_path;
        /* The nodes that cannot be writing to the file system, space-separated: this node and the offline
         * nodes. Empty unless the cluster has proof that the previous owner has stopped. */
        const char *stopped_nodes;
        const char *nodes; /* All nodes, space-separated and ordered by number. */
        /* The node that ran the group before and may still have the file system mounted, or empty. */
        const char *unconfirmed_node;
        const char *lease; /* The partition for the disk heartbeat (disk_heartbeat.h), or empty. */
        /* The key that identifies this node in the SCSI reservation or disk heartbeat (claim.h), or 0 if
         * neither is used. */
        uint64_t claim;
        const char *key; /* The LUKS key file, or empty. */
        /* A command that prints the LUKS key, given as one argument per line, or empty. */
        const char *key_command;
        const char *other_group_mounts; /* The mount points of other groups, one per line. */
        bool awaits_repair;             /* An operator may be repairing the file system (rule 51). */
        /* Device number of `source`, or 0 if unknown. While the LUKS mapping or logical volume is closed and
         * so has no number, this is the number of the underlying device. */
        dev_t device_number;
};

#define MOUNT_PROGRAM_OUTPUT_SIZE 512
/* Runs a program and returns its exit status, or 128 plus the signal that killed it. `message` receives the
 * end of its output as one line, because the error message follows any warnings. */
int mount_run_program(char *const *argv, char message[static MOUNT_PROGRAM_OUTPUT_SIZE]);
/* Like mount_run_program(), with the descriptor `input` as standard input, or 0 for none. */
int mount_run_with_input(char *const *argv, int input, char message[static MOUNT_PROGRAM_OUTPUT_SIZE]);
/* Like mount_run_program(), but `message` excludes standard error. Use this for output that is parsed. */
int mount_run_capture_stdout(char *const *argv, char message[static MOUNT_PROGRAM_OUTPUT_SIZE]);

/* The start and stop actions. Each returns on success, and otherwise calls agent_fail(). */
void mount_action_start(struct mount_params *params);
void mount_action_stop(struct mount_params *params);
/* Returns true if nothing on this machine uses the disk, including hidden users such as containers, volumes
 * and swap. A disk that has disappeared counts as free, because it cannot be written. */
bool mount_is_disk_unused(const struct mount_params *params);
/* Returns true if the file system awaits a repair, and its device is in use without being mounted. */
bool mount_is_repair_running(const struct mount_params *params);

/* Checks without side effects whether a start would work, and exits with a failure if not.
 * `device_comes_later` and `mount_point_comes_later` mean that an earlier resource of the group provides the
 * device or the mount point, so it need not exist yet and is not examined. If `test_key` is set, the LUKS key
 * file is tested too. */
void mount_check_readiness(const struct mount_params *params, bool device_comes_later,
                           bool mount_point_comes_later, bool test_key);

/* Returns true if the space-separated `list` contains `host`, with or without its domain. */
bool mount_list_has_host(const char *list, const char *host);
#define MOUNT_PROTECTION_TEXT_SIZE 160
/* Checks the multiple mount protection of the open `device`, and fails if another host is still writing to
 * the file system. Describes in `text` how the file system is protected from a second mount. */
void mount_check_not_mounted_elsewhere(const struct mount_params *params, int device,
                                       char text[static MOUNT_PROTECTION_TEXT_SIZE]);
/* Prints whether the disk supports SCSI reservations, and whether ext4's multiple mount protection is
 * enabled. */
void mount_print_protections(const struct mount_params *params);

/* Replaces the content of the resource's state file. The caller must hold the lock on that file. */
void mount_state_write(const char *text);
/* Writes the device number and reservation key to the state file. This marks the device as possibly mounted,
 * so that a later stop unmounts it. */
void mount_state_set_mounted(const struct mount_params *params);
/* Returns the device that the state file lists as mounted, or 0 if there is none. Stores the recorded
 * reservation key in `ret_claim`. */
dev_t mount_state_get_device(uint64_t *ret_claim);
/* Returns the reservation key with which this node has already mounted another file system of the group from
 * the same disk, or 0 if there is none. This happens with several logical volumes on one disk, which must
 * share the disk's single reservation. */
uint64_t mount_state_find_shared_disk_key(const struct mount_params *params);
