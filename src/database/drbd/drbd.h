/* Internal declarations of the DRBD engine of haven-data. engine.h describes the interface that an engine
 * implements.
 *
 * The "server" of this engine is the DRBD kernel module. DRBD acknowledges a write only when both nodes have
 * stored it. When DRBD loses its peer, it suspends all writes until it is told whether the peer's data is
 * outdated. To find out, DRBD runs the fence-peer handler haven-drbd (handler_main.c), which asks haven-data
 * (handler_socket.c). haven-data declares the peer outdated only after the cluster has committed the peer's
 * removal from the synchronous set (replication rule K2). DRBD runs the same handler before each promotion
 * while the peer is disconnected.
 *
 * plan.c chooses the next action, using only the observed state and the desired state. */
#pragma once

#include "database/engine.h"

#include <sys/stat.h>

enum drbd_disk_state {
        DRBD_DISK_DETACHED,     /* The disk is detached or has failed. */
        DRBD_DISK_ATTACHING,    /* The disk is being attached; its state is not known yet. */
        DRBD_DISK_INCONSISTENT, /* The data was never complete, or a resynchronization is in progress. */
        DRBD_DISK_OUTDATED,     /* The peer is known to have newer data. */
        DRBD_DISK_CONSISTENT,   /* The data is complete, but the peer may have newer data. */
        DRBD_DISK_UP_TO_DATE,
        DRBD_DISK_UNKNOWN /* State of the peer's disk while there is no connection. */
};

enum drbd_connection_state {
        /* StandAlone: DRBD does not try to connect, because it gave up or was told to disconnect. */
        DRBD_STANDALONE,
        DRBD_CONNECTING,
        DRBD_CONNECTED
};

struct drbd_state {
        bool exists; /* The device exists in the kernel. Otherwise the other fields are meaningless. */
        bool primary, peer_primary;
        bool io_suspended; /* I/O is suspended until DRBD learns whether the peer is outdated. */
        bool io_pending;   /* The local disk has pending requests. */
        /* `disk` is DRBD_DISK_DETACHED, but DRBD can still write its metadata to the disk. */
        bool detaching;
        bool asynchronous; /* An administrator has changed the protocol, so writes do not wait for the peer's disk. */
        enum drbd_disk_state disk, peer_disk;
        enum drbd_connection_state connection;
        uint64_t out_of_sync_bytes; /* Bytes that DRBD knows to be out of sync. */
        uint64_t written_bytes;     /* Bytes written to the disk since it was attached. */
        bool verifying;             /* DRBD is comparing the disks. */
        /* The local data has never been synchronized with a peer; see drbd_generations_parse(). */
        bool never_synced;
};

/* Parses the output of `drbdsetup events2 --now --statistics`. */
void drbd_state_parse_events(const char *text, struct drbd_state *ret_state);
/* Parses the contents of /proc/drbd. DRBD 8.4 reports its whole state there, so no program has to be run. */
void drbd_state_parse_proc(const char *text, unsigned minor, struct drbd_state *ret_state);

/* Returns true if, according to the output of `drbdsetup show`, every write waits for the peer or for haven. */
bool drbd_options_are_safe(const char *text);

/* DRBD gives the data a new generation identifier each time that one node continues without the other. It
 * also keeps the three preceding identifiers. */
#define DRBD_GENERATION_COUNT        4
#define DRBD_GENERATION_JUST_CREATED 4 /* Generation identifier of a device that has never held data. */
/* Parses the generation identifiers, newest first, from the output of `drbdadm get-gi`. Returns false if
 * `text` does not begin with them. */
bool drbd_generations_parse(const char *text, uint64_t ret_generation[static DRBD_GENERATION_COUNT]);

/* The desired state of the device, as input to drbd_plan_next_action(). */
struct drbd_desired_state {
        enum data_goal goal;
        /* Detaching the disk has timed out. Resume I/O anyway, so that the suspended writes fail. */
        bool detach_overdue;
        /* A device that is not connected must not begin to connect, because either disk might have gone back in time, or
         * because of `peer_slow` or `resync_peer`. */
        bool holds_connection;
        /* The next seven fields apply to the primary. */
        bool peer_slow;    /* The peer's disk is too slow (replication rule K17). */
        bool resync_peer;  /* The peer needs every block (replication rule K18). */
        bool peer_removed; /* The cluster has committed the peer's removal from the synchronous set. */
        /* The cluster removed the peer from the synchronous set because its node is unreachable, but DRBD
         * still considers it connected. */
        bool peer_unreachable;
        bool force_primary; /* Promote with the local data, even if DRBD does not consider it up to date. */
        /* I/O is suspended, but no request from DRBD's fence-peer handler has been pending for some time.
         * Normally the handler's reply resumes I/O; without one, haven-data must run `drbdadm resume-io`. */
        bool no_fence_request;
        /* The group is being stopped on this node, so writes that wait for the peer may fail (copied from
         * data_desired_state.lost). */
        bool may_fail_writes;
        /* The remaining fields apply to a replica. */
        /* DRBD overwrites the disk as soon as it connects, and the disk's data may have to be kept first. */
        bool stay_disconnected;
        /* There is a split brain, and the peer runs the group, so this node must give up its own writes. */
        bool discard_local_writes;
        /* The peer runs the group, and the cluster still counts this node as a synchronous replica. */
        bool in_sync_set;
        bool must_reset; /* The disk is to get new metadata, so that DRBD copies every block (replication rule K18). */
};

enum drbd_action {
        DRBD_ACTION_NONE, /* The device is in the desired state. */
        DRBD_ACTION_WAIT, /* Wait for the peer, the cluster or the disk. */
        DRBD_ACTION_UP,
        DRBD_ACTION_UP_STANDALONE, /* Bring the device up without connecting to the peer. */
        DRBD_ACTION_DOWN,
        DRBD_ACTION_CONNECT,
        DRBD_ACTION_DISCARD_MY_DATA, /* Connect, and discard the writes that only this node has. */
        /* Force a disconnect, for example from a failed node before DRBD itself notices the failure. */
        DRBD_ACTION_DISCONNECT,
        DRBD_ACTION_PROMOTE,
        DRBD_ACTION_FORCE_PROMOTE, /* Force the promotion, which declares the local data up to date. */
        DRBD_ACTION_DEMOTE,
        DRBD_ACTION_RESUME_IO,
        DRBD_ACTION_DETACH,          /* Detach the disk, so that suspended writes fail when I/O is resumed. */
        DRBD_ACTION_INVALIDATE_PEER, /* Mark every block as changed. */
        DRBD_ACTION_COUNT
};

/* The next action for the device. */
struct drbd_plan {
        enum drbd_action action;
        const char *wait_reason; /* Status message for DRBD_ACTION_WAIT. */
};
/* Chooses the next action from the observed state `s` and the desired state `desired`. Has no side effects. */
struct drbd_plan drbd_plan_next_action(const struct drbd_state *s, const struct drbd_desired_state *desired);
/* Replies to a fence-peer request. The kernel receives the reply as the exit status of the handler.
 * DRBD_FENCE_PENDING is never sent; it means that the request stays pending. */
enum {
        DRBD_FENCE_PENDING = 0,
        DRBD_FENCE_PEER_UNKNOWN = 1, /* DRBD keeps I/O suspended, or refuses the promotion. */
        DRBD_FENCE_PEER_OUTDATED = 4 /* The peer's data is outdated. */
};
/* Returns the reply to a fence-peer request, as one of the constants above. `entered` means that this node
 * has recorded the start of its promotion for the current epoch (data_begin_primary_epoch()), and that this
 * epoch has not ended since. */
int drbd_choose_fence_reply(const struct drbd_state *s, const struct drbd_desired_state *desired,
                            bool entered);

/* Input for generating DRBD's resource file (resource_file.c). */
struct drbd_resource_file {
        unsigned version;    /* Major version of DRBD: 8 or 9. */
        const char *host;    /* Host name, by which DRBD identifies the local node. */
        const char *device;  /* For example "/dev/drbd0". */
        const char *program; /* Path of haven-drbd; must not contain shell metacharacters. */
        const char *socket;  /* Socket that haven-drbd connects to; must not contain shell metacharacters. */
        uint8_t peer;        /* Node index of the peer; DATA_NO_NODE if there is none. */
        bool is_volume;      /* See struct drbd_setup. */
        bool compares;       /* Likewise. */
        const char *secret;  /* Shared secret with which the nodes authenticate each other. */
};
#define DRBD_RESOURCE_FILE_MAX 4096
/* Generates the resource file in `text` and returns its length. Returns 0 if the file does not fit, or if a
 * name or path contains characters that would need escaping. */
size_t drbd_resource_file_format(const struct data_settings *s, const struct drbd_resource_file *f,
                                 char text[static DRBD_RESOURCE_FILE_MAX]);
#define DRBD_RESOURCE_FILE_HEADER "# Written by haven from haven.conf"
/* Extracts the device and the backing disk from a resource file. Returns false if haven did not generate the
 * file. */
bool drbd_resource_file_parse(const char *text, char device[static DATA_PATH_SIZE],
                              char disk[static DATA_PATH_SIZE]);

/* Overwrites each part of `secret` in `text`. DRBD's programs quote their command lines when they fail. */
void drbd_hide_secret(char *text, const char *secret);

#define DRBD_HOST_SIZE   65
#define DRBD_SECRET_SIZE 41
/* The local DRBD installation and the configuration files of the device (setup.c). */
struct drbd_setup {
        char device[DATA_PATH_SIZE]; /* For example "/dev/drbd0". */
        unsigned minor;
        unsigned version; /* Major version of the kernel module: 8 or 9. */
        uint8_t peer;     /* Node index of the peer; DATA_NO_NODE if there is none. */
        char drbdadm[DATA_PATH_SIZE], drbdsetup[DATA_PATH_SIZE], config[DATA_PATH_SIZE + 16],
                socket[DATA_PATH_SIZE + 8];
        /* The resource file has changed, so the kernel may still use the old configuration. */
        bool config_changed;
        /* haven-volume has provided the disk. The metadata then has a device of its own, and a blank disk is known to
         * have nothing that is worth a synchronization. */
        bool is_volume;
        /* The resource file names an algorithm for comparisons. DRBD refuses a peer that differs in this. */
        bool compares;
        char host[DRBD_HOST_SIZE];     /* The host name in the resource file. */
        char secret[DRBD_SECRET_SIZE]; /* Likewise, the shared secret. */
};
/* Finds DRBD's programs and writes its configuration files. Returns false with the error in the status
 * text. On entry, d->settings.data is the path of the DRBD device. The function replaces it with the
 * directory in which haven keeps the marker file that identifies the data. */
bool drbd_setup_init(struct data_context *d, struct drbd_setup *ret_setup);
/* Rewrites the files if the host name or the peer's release has changed, or if they were deleted. drbdadm reads them, and
 * the host name, for each command. Raises a warning if that fails. */
void drbd_setup_update(struct data_context *d, struct drbd_setup *setup);
/* Size of the output buffer of drbd_run_program(). */
#define DRBD_OUTPUT_SIZE 4096
#define DRBD_PROC_PATH   "/proc/drbd"
/* Runs a short-lived program and captures its output in `message`. Returns the exit status, or -1 if the
 * program could not be run, was killed or timed out. */
int drbd_run_program(char *const argv[], char message[static DRBD_OUTPUT_SIZE]);

/* Maximum number of pending fence-peer requests (handler_socket.c). */
#define DRBD_PENDING_REQUESTS_MAX 8
struct drbd_handler_socket {
        int listen_fd;
        size_t pending_count;
        int pending_fd[DRBD_PENDING_REQUESTS_MAX]; /* Connections that are waiting for a reply. */
        bool split_brain; /* DRBD has reported a split brain. Cleared when the nodes reconnect. */
};
/* Creates the listening socket at `path`. Returns 0 or a negative errno. */
[[nodiscard]] int drbd_handler_listen(struct drbd_handler_socket *handler, const char *path);
/* Accepts new connections and reads their requests. */
void drbd_handler_accept_requests(struct drbd_handler_socket *handler);
/* Sends `answer` to all pending fence-peer requests and closes their connections. */
void drbd_handler_reply_all(struct drbd_handler_socket *handler, int answer);

/* The reason why DRBD refuses the connection to the peer (connection_refusal.c). */
struct drbd_refusal {
        int kmsg_fd; /* Descriptor of the kernel log; -1 if it cannot be read. */
        size_t reason;
        uint64_t expires_at;
        char text[DATA_WARNING_SIZE]; /* Description; "" if no connection was refused recently. */
};
void drbd_refusal_open_kernel_log(struct drbd_refusal *r);
/* Updates r->text and reports it as a warning. Called in every loop iteration. */
void drbd_refusal_update(struct data_context *d, struct drbd_refusal *r, unsigned minor, const char *peer,
                         bool linked);

/* Buffer size for LVM names (lvm_volume.c). */
#define DRBD_VOLUME_NAME_SIZE 128
struct drbd_volume {
        char group[DRBD_VOLUME_NAME_SIZE], name[DRBD_VOLUME_NAME_SIZE];
        /* Size of the volume and free space in its volume group, in bytes. */
        uint64_t size, group_free_bytes;
        char pool[DRBD_VOLUME_NAME_SIZE]; /* Name of the thin pool; "" if the volume is not a thin volume. */
};
/* Returns true if `disk` is an LVM logical volume. Stores the result of stat() in `ret_at`. */
bool drbd_disk_is_lvm_volume(const char *disk, struct stat *ret_at);
/* Parses an output line of lvs, such as "vg0/files/33554432/1040187392/". Skips other lines, such as
 * warnings. */
bool drbd_volume_parse(const char *text, struct drbd_volume *ret_volume);
/* Returns the size in bytes to allocate for a snapshot: enough for the whole volume if that much is free,
 * otherwise drbd_snapshot_min_size(). Returns 0 if even that much is not free. */
uint64_t drbd_snapshot_size(const struct drbd_volume *v, uint64_t differs);
/* Returns the minimum size of a snapshot that stays valid while `differs` bytes are overwritten. */
uint64_t drbd_snapshot_min_size(const struct drbd_volume *v, uint64_t differs);

/* State of the snapshot that preserves the data that only this node has after a split brain (snapshot.c). */
struct drbd_snapshot {
        struct drbd_volume volume;
        uint64_t size; /* Size to allocate in bytes; 0 if not known yet. */
        uint64_t retry_at;
        char name[DRBD_VOLUME_NAME_SIZE];
        /* The data is kept because of an operator's choice (keep_data.h). It is unknown how much of the disk
         * will be overwritten, so the snapshot needs room for all of it. */
        bool whole;
        bool failure_logged; /* The failure to create the snapshot has been logged. */
};
/* Takes one step toward creating the LVM snapshot that preserves this node's data after a split brain.
 * Returns DATA_STEP_DONE when the peer's data may overwrite the disk. A disk that is not a logical volume
 * cannot have a snapshot, so it may be overwritten only after an operator has invalidated it
 * (`invalidated`). */
enum data_step_result drbd_snapshot_create(struct data_context *d, struct drbd_snapshot *snapshot,
                                           bool invalidated);
/* Processes the result of a job that drbd_snapshot_create() started; the names of these jobs begin with "lv".
 * `differs` is the number of bytes that DRBD knows to be out of sync. */
void drbd_snapshot_handle_job_result(struct data_context *d, struct drbd_snapshot *snapshot,
                                     uint64_t differs);
/* Returns true if a snapshot of this node's current data exists. */
bool drbd_snapshot_exists(const struct data_persistent_state *m);
/* Removes the snapshot's name from the state file, so that the next split brain gets a new snapshot. The
 * snapshot itself is not deleted. Called while the device is writable, because the snapshot lacks the new
 * writes. */
void drbd_snapshot_forget(struct data_context *d);
