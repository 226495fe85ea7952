/* Internal header of haven-volume, which does all disk work of the `volume` resource that DRBD and haven-mount do
 * not do. The program performs one action and exits, so any failure is fatal. Every action may be killed at any
 * point, and may be repeated. docs/internals/volumes.md describes the stored formats and the order of the steps. */
#pragma once

#include "resource/agent/agent.h"
#include "resource/agent/helper.h"

#include <stdint.h>

#define MIB          (UINT64_C(1) << 20)
#define HOST_RESERVE (64 * MIB) /* A backing file always leaves this much of its file system free. */
/* The names of the two parts of the backing store in the run directory. The DRBD engine knows the suffix. */
#define VOLUME_DATA_LINK     "disk"
#define VOLUME_METADATA_LINK "disk.meta"
/* The names of a backing store's files in the state directory. */
#define VOLUME_DATA_FILE     "volume.img"
#define VOLUME_METADATA_FILE "volume.meta"
#define VOLUME_IDENTITY_FILE "volume.identity"

struct volume {
        const char *name, *node;
        const char *state_dir; /* Persistent, on this node's own disk. */
        const char *run_dir;   /* Does not survive a reboot. */
        const char *root;      /* The mount point of the file system. */
        const char *device;    /* The DRBD device. */
        const char *volume_group;
        uint64_t size;        /* The size that the backing store is to have, or 0. */
        uint64_t wanted_size; /* The size that it is to have if the node has room to spare. */
        uint64_t
                needed_size; /* The space that the files and a path that is being added need together, or 0. */
        bool size_is_automatic;
        char *const *paths; /* The configured paths. */
};

/* --- main.c --- */

/* Unless `succeeded`, exits with the message "cannot FORMAT: ERRNO". */
void volume_require(bool succeeded, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Runs a system tool, and exits if it fails. Returns the tool's output, which is valid until the next call. */
#define VOLUME_RUN(...) volume_run((const char *[]){__VA_ARGS__, nullptr})
const char *volume_run(const char *const *argv);
/* Like volume_run(), but returns whether the tool has succeeded. */
bool volume_try(const char *const *argv);
/* Passes a result to haven-core. */
void volume_print_fact(const char *key, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Returns whether the entry exists, and exits if that is unknown. */
bool volume_has_entry(int directory, const char *name);

/* --- store.c --- */

/* Provides the block devices of the backing store. Exits with AGENT_NOT_RUNNING if this node has no store. */
void store_attach(const struct volume *v);
/* Makes the kernel remove the loop devices as soon as DRBD has closed them. */
void store_detach(const struct volume *v);
void store_create(const struct volume *v);
void store_grow(const struct volume *v);
uint64_t store_read_size(const struct volume *v);
/* The bytes of the file system or the volume group that holds the store: all, the free ones, and those of the store. */
struct store_room {
        uint64_t total, free, own;
};
struct store_room store_measure_room(const struct volume *v);
/* Returns true, and prints that fact, if a loop device uses a backing file that has lost its name. The data then lasts only as
 * long as the device. */
bool store_is_lost(const struct volume *v);
/* Gives up such a store, so that a new one can be created. DRBD must be down. */
void store_discard(const struct volume *v);
/* Creates the file system, unless the device has ever had one. */
void store_format(const struct volume *v);
constexpr size_t VOLUME_FIRST_BLOCK_SIZE = 4096;
/* Returns the size that the superblock in the first block of a device records. */
uint64_t store_decode_filesystem_size(const char block[static VOLUME_FIRST_BLOCK_SIZE]);
/* Extends the DRBD device and the mounted file system to the size that both nodes provide. Returns that size. */
uint64_t store_extend_filesystem(const struct volume *v, uint64_t peer_size);
bool store_is_file(const struct volume *v);
/* Records on this node whether the volume might hold a path. If so, the configuration must keep the volume. */
void store_set_in_use(const struct volume *v, bool in_use);
void store_print_use(const struct volume *v);

/* --- damage.c --- */

/* Tells haven-data that this node's copy is damaged, and logs `what`. */
void damage_report(const struct volume *v, const char *what);
/* Reports backing files that are not those that were last seen, or have lost their blocks. */
void damage_check_files(const struct volume *v);
/* Returns whether damage_check_files() would find something. Changes nothing. */
bool damage_is_suspected(const struct volume *v);
/* For a synchronous replica of a mounted file system. Also writes the file with VOLUME_COMPARABLE_SUFFIX. */
void damage_check_superblock(const struct volume *v);

/* --- growth.c --- */

/* These two functions are for the primary. */
bool growth_is_needed(const struct volume *v);
void growth_print_wanted_size(const struct volume *v, uint64_t device_size);
/* Returns the part of the size `wanted` for which this node has room to spare. */
uint64_t growth_limit_size(const struct volume *v, uint64_t wanted);

/* --- catalog.c --- */

/* Returns the configured paths together with those that the volume holds, or that the other node is adding. A project's
 * file can be older on this node, or lack a service for a while, and its data must not leave the volume because of that. */
char *const *catalog_complete_paths(const struct volume *v);
/* Completes or undoes an interrupted switch, and mounts each path that the volume holds. */
void catalog_mount(const struct volume *v);
/* Copies the added paths into the volume, and the removed paths out of it, while their services run. */
void catalog_copy(const struct volume *v);
/* Copies the remainder, and switches to the copies. The services must be stopped until catalog_mount() has succeeded. */
void catalog_switch(const struct volume *v);
/* Exits with AGENT_NOT_RUNNING if a path of the volume is not mounted. */
void catalog_verify_mounts(const struct volume *v);
void catalog_empty_trash(const struct volume *v);
/* On the standby, replaces the paths whose hashes are in `held` with placeholders. */
void catalog_follow(const struct volume *v, const char *held);

/* --- health.c --- */

/* Prints how much data the paths have on this node's own disks, and how many of them are placeholders. */
void health_measure_paths(const struct volume *v);
/* Exits unless the directory `from` can be copied to `to` without filling that file system, which services use. */
void health_require_room(const char *path, int from, int to);
/* These functions print the problems that they find. */
void health_check_placeholder(const char *path);
void health_check_host(const struct volume *v);
void health_check_filesystem(const struct volume *v);
/* Keeps writing the file system's cached changes, until standard output is closed or a check has become urgent. */
void health_flush_continuously(const struct volume *v);

/* --- owners.c --- */

/* Prints the accounts that own files in the volume, as in "u:redis:104 g:redis:110". */
void owners_print(const struct volume *v);
/* A large volume is rarely scanned. This function makes the next owners_print() scan it. */
void owners_schedule_scan(const struct volume *v);
/* Reports the accounts in such a list that have other numbers on this node. */
void owners_compare(const char *list);
