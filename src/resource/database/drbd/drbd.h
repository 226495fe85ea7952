/* Internal declarations of the DRBD engine of haven-data. engine.h describes the interface that an engine
 * implements.
 *
 * The "server" of this engine is the DRBD kernel module. DRBD acknowledges a write only when both nodes have
 * stored it. When DRBD loses its peer, it suspends all writes until it is told whether the peer's data is
 * outdated. To find out, DRBD runs the fence-peer handler haven-drbd (handler_main.c), which asks haven-data (handler_socket.c).
 * haven-data declares the peer outdated only after the cluster has committed the peer's removal from the
 * synchronous set (K2). DRBD runs the same handler before each promotion while the peer is disconnected.
 *
 * plan.c chooses the next action, using only the observed state and the desired state. */
#pragma once

#include "resource/database/engine.h"

#include <sys/stat.h>

enum drbd_disk {
        DRBD_NO_DISK,      /* The disk is detached or has failed. */
        DRBD_COMING,       /* The disk is being attached; its state is not known yet. */
        DRBD_INCONSISTENT, /* The data was never complete, or a resynchronization is in progress. */
        DRBD_OUTDATED,     /* The peer is known to have newer data. */
        DRBD_CONSISTENT,   /* The data is complete, but the peer may have newer data. */
        DRBD_UP_TO_DATE,
        DRBD_UNSEEN /* State of the peer's disk while there is no connection. */
};

enum drbd_link {
        /* StandAlone: DRBD does not try to connect, because it gave up or was told to disconnect. */
        DRBD_ALONE,
        DRBD_SEEKING,
        DRBD_LINKED
};

struct drbd_state {
        bool known; /* The device exists in the kernel. Otherwise the other fields are meaningless. */
        bool primary, peer_primary;
        bool frozen; /* I/O is suspended until DRBD learns whether the peer is outdated. */
        bool busy;   /* The local disk has pending requests. */
        /* `disk` is DRBD_NO_DISK, but DRBD can still write its metadata to the disk. */
        bool detaching;
        enum drbd_disk disk, peer_disk;
        enum drbd_link link;
        uint64_t missing; /* Bytes that DRBD knows to be out of sync. */
        bool fresh; /* The local data has never been synchronized with a peer; see drbd_generations_read(). */
};

/* Parses the output of `drbdsetup events2 --now --statistics`. */
void drbd_state_read(const char *text, struct drbd_state *ret_state);
/* Parses the contents of /proc/drbd. DRBD 8.4 reports its whole state there, so no program has to be run. */
void drbd_state_read_kernel(const char *text, unsigned minor, struct drbd_state *ret_state);

/* DRBD gives the data a new generation identifier each time that one node continues without the other. It
 * also keeps the three preceding identifiers. */
#define DRBD_GENERATIONS 4
#define DRBD_JUST_MADE   4 /* Generation identifier of a device that has never held data. */
/* Parses the generation identifiers, newest first, from the output of `drbdadm get-gi`. Returns false if
 * `text` does not begin with them. */
bool drbd_generations_read(const char *text, uint64_t ret_generation[static DRBD_GENERATIONS]);

/* The desired state of the device, as input to drbd_plan(). */
struct drbd_wish {
        enum data_goal goal;
        bool detach_overdue; /* Suspended writes must not wait any longer for the disk to be detached. */
        /* The next five fields apply to the primary. */
        bool alone; /* The cluster has committed the peer's removal from the synchronous set. */
        /* The peer was removed because its node is unreachable, but DRBD still considers it connected. */
        bool dropped;
        bool chosen; /* Promote with the local data, even if DRBD does not consider it up to date. */
        /* I/O is suspended, but no fence-peer request has been pending for some time. No handler will resume
         * I/O, so haven-data has to. */
        bool unasked;
        /* The group is being stopped on this node, so writes that wait for the peer may fail (`lost` in
         * struct data_want). */
        bool lost;
        /* The next two fields apply to a replica. */
        /* There is a split brain, and the peer runs the group, so this node must give up its own writes. */
        bool yields;
        /* The peer runs the group, and the cluster still counts this node as a synchronous replica. */
        bool counted;
};

enum drbd_deed {
        DRBD_REST, /* The device is in the desired state. */
        DRBD_WAIT, /* Wait for the peer, the cluster or the disk. */
        DRBD_UP,
        DRBD_UP_ALONE, /* Bring the device up without connecting to the peer. */
        DRBD_DOWN,
        DRBD_CONNECT,
        DRBD_YIELD, /* Connect, and discard the writes that only this node has. */
        /* Force a disconnect, for example from a failed node before DRBD itself notices the failure. */
        DRBD_CUT,
        DRBD_PRIMARY,
        DRBD_PRIMARY_CHOSEN, /* Force the promotion, which declares the local data up to date. */
        DRBD_SECONDARY,
        DRBD_RESUME,
        DRBD_DETACH, /* Detach the disk, so that suspended writes fail when I/O is resumed. */
        DRBD_DEEDS
};

/* The next action for the device. */
struct drbd_plan {
        enum drbd_deed deed;
        const char *why; /* Status message for DRBD_WAIT. */
};
/* Chooses the next action from the observed state `s` and the desired state `w`. Has no side effects. */
struct drbd_plan drbd_plan(const struct drbd_state *s, const struct drbd_wish *w);
/* Replies to a fence-peer request. The kernel receives the reply as the exit status of the handler.
 * DRBD_NOT_YET is never sent; it means that the request stays pending. */
enum {
        DRBD_NOT_YET = 0,
        DRBD_NOT_KNOWN = 1, /* DRBD keeps I/O suspended, or refuses the promotion. */
        DRBD_COUNTS_NOT = 4 /* The peer's data is outdated. */
};
/* Returns the reply to a fence-peer request, as one of the constants above. `entered` means that this node
 * has recorded the start of its promotion for the current epoch (data_lead_begin()), and that this epoch has
 * not ended since. */
int drbd_answer(const struct drbd_state *s, const struct drbd_wish *w, bool entered);

/* Input for generating DRBD's resource file (resource_file.c). */
struct drbd_file {
        unsigned version;    /* Major version of DRBD: 8 or 9. */
        const char *host;    /* Host name, by which DRBD identifies the local node. */
        const char *device;  /* For example "/dev/drbd0". */
        const char *program; /* Path of haven-drbd; must not contain shell metacharacters. */
        const char *socket;  /* Socket that haven-drbd connects to; must not contain shell metacharacters. */
        uint8_t peer;        /* Node index of the peer; DATA_NOBODY if there is none. */
        const char *secret;  /* Shared secret with which the nodes authenticate each other. */
};
#define DRBD_FILE_MAX 4096
/* Generates the resource file in `text` and returns its length. Returns 0 if the file does not fit, or if a
 * name or path contains characters that would need escaping. */
size_t drbd_file_write(const struct data_settings *s, const struct drbd_file *f,
                       char text[static DRBD_FILE_MAX]);
#define DRBD_FILE_HEAD "# Written by haven from haven.conf"
/* Extracts the device and the backing disk from a resource file. Returns false if haven did not generate the
 * file. */
bool drbd_file_read(const char *text, char device[static DATA_PATH], char disk[static DATA_PATH]);

/* The local DRBD installation and the configuration files of the device (setup.c). */
struct drbd_setup {
        char device[DATA_PATH]; /* For example "/dev/drbd0". */
        unsigned minor;
        unsigned version; /* Major version of the kernel module: 8 or 9. */
        uint8_t peer;     /* Node index of the peer; DATA_NOBODY if there is none. */
        char adm[DATA_PATH], setup[DATA_PATH], config[DATA_PATH + 16], socket[DATA_PATH + 8];
        bool changed; /* The resource file has changed, so the kernel may still use the old configuration. */
};
/* Finds DRBD's programs and writes its configuration files. Returns 0, or -1 with the error in the status
 * text. Changes d->settings.data from the device to the directory that holds the marker file. */
int drbd_set_up(struct data *d, struct drbd_setup *ret_setup);
/* Size of the output buffer of drbd_run(). */
#define DRBD_SAID   4096
#define DRBD_KERNEL "/proc/drbd"
/* Runs a short-lived program and captures its output in `said`. Returns the exit status, or -1 if the program
 * could not be run, was killed or timed out. */
int drbd_run(char *const argv[], char said[static DRBD_SAID]);
/* Reads the state of the device (query_state.c). On failure, returns false and leaves `ret_state` unchanged. */
bool drbd_query(const struct drbd_setup *at, const char *resource, struct drbd_state *ret_state);

/* Maximum number of pending fence-peer requests (handler_socket.c). */
#define DRBD_CALLS 8
struct drbd_ask {
        int listens;
        size_t count;
        int call[DRBD_CALLS]; /* Connections that are waiting for a reply. */
        bool split;           /* DRBD has reported a split brain. Cleared when the nodes reconnect. */
};
/* Creates the listening socket at `path`. Returns 0 or a negative errno. */
int drbd_ask_open(struct drbd_ask *a, const char *path);
/* Accepts new connections and reads their requests. */
void drbd_ask_hear(struct drbd_ask *a);
/* Sends `answer` to all pending fence-peer requests and closes their connections. */
void drbd_ask_answer(struct drbd_ask *a, int answer);

/* The reason why DRBD refuses the connection to the peer (connection_refusal.c). */
struct drbd_refusal {
        int log; /* Descriptor of the kernel log; -1 if it cannot be read. */
        size_t reason;
        uint64_t until;
        char text[DATA_WARNING_TEXT]; /* Description; "" if no connection was refused recently. */
};
void drbd_refusal_open(struct drbd_refusal *r);
/* Updates r->text and reports it as a warning. Called in every loop iteration. */
void drbd_refusal_look(struct data *d, struct drbd_refusal *r, unsigned minor, const char *peer, bool linked);

/* Buffer size for LVM names (lvm_volume.c). */
#define DRBD_VOLUME_NAME 128
struct drbd_volume {
        char group[DRBD_VOLUME_NAME], name[DRBD_VOLUME_NAME];
        uint64_t size, spare;        /* Size of the volume and free space in its volume group, in bytes. */
        char pool[DRBD_VOLUME_NAME]; /* Name of the thin pool; "" if the volume is not a thin volume. */
};
/* Returns true if `disk` is an LVM logical volume. Stores the result of stat() in `ret_at`. */
bool drbd_volume_find(const char *disk, struct stat *ret_at);
/* Parses an output line of lvs, such as "vg0/files/33554432/1040187392/". Skips other lines, such as
 * warnings. */
bool drbd_volume_read(const char *text, struct drbd_volume *ret_volume);
/* Returns the size in bytes to allocate for a snapshot: enough for the whole volume if that much is free,
 * otherwise drbd_volume_least(). Returns 0 if even that much is not free. */
uint64_t drbd_volume_room(const struct drbd_volume *v, uint64_t differs);
/* Returns the minimum size of a snapshot that stays valid while `differs` bytes are overwritten. */
uint64_t drbd_volume_least(const struct drbd_volume *v, uint64_t differs);

/* State of the snapshot that preserves the data that only this node has after a split brain (snapshot.c). */
struct drbd_keep {
        struct drbd_volume volume;
        uint64_t room; /* Size to allocate in bytes; 0 if not known yet. */
        uint64_t next;
        char name[DRBD_VOLUME_NAME];
        bool told; /* The failure to create the snapshot has been logged. */
};
/* Takes one step toward creating the snapshot. Returns DATA_DONE when the disk may be overwritten. A disk
 * that is not a logical volume cannot have a snapshot, so it is left unchanged until an operator has
 * invalidated it (`invalidated`). */
enum data_step drbd_keep(struct data *d, struct drbd_keep *k, bool invalidated);
/* Processes the result of a job that drbd_keep() started; the names of these jobs begin with "lv". `differs`
 * is the number of bytes that DRBD knows to be out of sync. */
void drbd_keep_take(struct data *d, struct drbd_keep *k, uint64_t differs);
/* Returns true if a snapshot of this node's current data exists. */
bool drbd_is_kept(const struct data_memory *m);
/* Removes the snapshot's name from the state file, so that the next split brain gets a new snapshot. The
 * snapshot itself is not deleted. Called while the device is writable, because the snapshot lacks the new
 * writes. */
void drbd_keep_again(struct data *d);

/* Returns 1 if the first megabyte of the disk, and with `whole` also the last megabyte, contains only zeros.
 * Returns 0 if not, and a negative errno if the disk cannot be read. */
int drbd_disk_is_blank(const char *path, bool whole);
