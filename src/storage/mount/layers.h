/* The layers between a disk and its file system: an LVM logical volume, and LUKS encryption on top of the
 * volume or the disk.
 *
 * haven-mount opens the layers before mounting and closes them after unmounting, because the state that a
 * machine caches for them is outdated as soon as another machine uses the disk. */
#pragma once

#include "storage/mount/mount.h"

#include <limits.h>

#define VOLUME_NAME_SIZE 260

/* A logical volume as LVM reports it. All zero if the device is not a logical volume. */
struct logical_volume {
        char name[VOLUME_NAME_SIZE]; /* For example "shop/data". */
        /* The system ID of the volume group, which names the only machine that may use it. Empty if any
         * machine may. */
        char system_id[VOLUME_NAME_SIZE];
};

/* Asks LVM whether `device` is a logical volume, even an inactive one that has no device node. Only the names
 * /dev/GROUP/NAME and /dev/mapper/GROUP-NAME are recognized; under any other name, a volume is treated as a
 * plain disk. */
bool logical_volume_find(const char *device, struct logical_volume *ret_volume);
/* Returns the disk that contains the volume. Fails if the volume spans several disks, because a SCSI
 * reservation protects only one. */
dev_t logical_volume_get_disk(const struct logical_volume *v);
/* Takes over the volume group and activates the volume with the current metadata from the disk. LVM may write
 * to the disk, so the reservation or disk heartbeat must be in place first. */
void logical_volume_activate(const struct mount_params *params, const struct logical_volume *v);
/* Deactivates a volume. `name` is its device-mapper name, such as "shop-data". Returns false with the reason
 * in `message`, typically because the volume is in use. */
bool logical_volume_deactivate(const char *name, char message[static MOUNT_PROGRAM_OUTPUT_SIZE]);

/* Returns true if a LUKS key is configured. */
bool luks_is_configured(const struct mount_params *params);
/* Opens the LUKS device as /dev/mapper/NAME with the configured key. */
void luks_open(const struct mount_params *params, const char *name);
#define LUKS_HEADER_SIZE 1024
/* Tests the key file without unlocking the device. Returns false, with the reason in `message`, if the key
 * would not work. `header` is the beginning of the device. A conclusive result is reused until the key file
 * or the header changes. An inconclusive test is repeated after a minute. */
bool luks_test_key(const struct mount_params *params, const uint8_t header[static LUKS_HEADER_SIZE],
                   char message[static MOUNT_PROGRAM_OUTPUT_SIZE]);
bool luks_close(const char *name, char message[static MOUNT_PROGRAM_OUTPUT_SIZE]);

/* Returns the device-mapper UUID of a device, or "" if it is not a mapped device. Device numbers are reused,
 * so only the UUID identifies a volume. */
const char *layers_dm_uuid(dev_t number, char text[static NAME_MAX]);
/* Returns true if the device is an LVM volume. */
bool layers_is_logical_volume(dev_t number);
/* Checks whether haven has already opened a LUKS mapping on the disk or volume `params->device_number`. If so,
 * sets `params->source` and `params->device_number` to that mapping. Otherwise sets `params->source` to the configured
 * device. */
void layers_resolve_mount_source(struct mount_params *params);
/* Activates the logical volume, if the device is one. Then opens the LUKS device, if a key is configured. */
void layers_open_lvm_and_luks(struct mount_params *params, const struct logical_volume *v);
/* Closes the LUKS mapping and deactivates the logical volume, and sets `params->device_number` to the underlying
 * disk. Fails if the LUKS mapping is still in use. A volume that is still in use stays active, which is
 * reported but is not a failure. */
void layers_close_luks_and_lvm(struct mount_params *params);

/* Describes in `text` the device-mapper device that is stacked on the device `number`, and what the operator
 * should do about it. Returns false if there is none. */
bool layers_describe_upper_device(dev_t number, char *text, size_t size);
/* Closes a LUKS mapping that /etc/crypttab has opened at boot, because its cached data is outdated once
 * another node has written. A mapping that is in use or was opened by hand stays open. */
void layers_close_crypttab_mapping(const struct mount_params *params);
