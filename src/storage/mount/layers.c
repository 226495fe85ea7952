/* The part of haven-mount that inspects device-mapper devices in sysfs, and opens and closes the LVM and LUKS
 * layers in order. */
#include "storage/mount/layers.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "config/config.h"
#include "resource/agent/agent.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define LUKS_NAME_PREFIX "haven-" /* Name prefix of the LUKS mappings that haven opens. */
#define LVM_UUID_PREFIX  "LVM-"   /* UUID prefix of a logical volume. */

/* Reads the attribute "name" or "uuid" of a mapped device. The UUID's prefix shows which subsystem created
 * the device. Returns "" if the device is not mapped. */
static const char *read_dm_attribute(dev_t number, const char *what, char text[static NAME_MAX])
{
        (void)file_read_line(PATH_FORMAT("/sys/dev/block/%u:%u/dm/%s", major(number), minor(number), what),
                             text, NAME_MAX);
        return text;
}

const char *layers_dm_uuid(dev_t number, char text[static NAME_MAX])
{
        return read_dm_attribute(number, "uuid", text);
}

/* Returns the device's name in /dev/mapper, or "" if it is not a mapped device. */
static const char *dm_name(dev_t number, char text[static NAME_MAX])
{
        return read_dm_attribute(number, "name", text);
}

/* Returns true if the device-mapper UUID begins with `prefix`, which identifies the subsystem that created
 * the device. */
static bool has_dm_uuid_prefix(const char *prefix, dev_t device)
{
        char identity[NAME_MAX];

        return text_starts_with(layers_dm_uuid(device, identity), prefix);
}

bool layers_is_logical_volume(dev_t number)
{
        return has_dm_uuid_prefix(LVM_UUID_PREFIX, number);
}

static bool is_haven_luks_mapping(dev_t number)
{
        char text[NAME_MAX];

        return text_starts_with(dm_name(number, text), LUKS_NAME_PREFIX) &&
               has_dm_uuid_prefix("CRYPT-", number);
}

/* Returns the i-th device directly above (`which` is "holders") or below ("slaves") the device `of`, or 0 if
 * there are no more. */
static dev_t adjacent_device(dev_t of, const char *which, size_t i)
{
        char text[32];
        unsigned high, low;
        dev_t found = 0;

        auto_closedir DIR *d = opendir(PATH_FORMAT("/sys/dev/block/%u:%u/%s", major(of), minor(of), which));
        for (const struct dirent *e; !found && (e = directory_next(d));) {
                if (e->d_name[0] == '.' || i-- > 0)
                        continue;
                (void)file_read_text(PATH_FORMAT("/sys/class/block/%s/dev", e->d_name), text, sizeof(text));
                if (sscanf(text, "%u:%u", &high, &low) != 2)
                        break;
                found = makedev(high, low);
        }
        return found;
}

/* Returns the physical disk below an LVM volume. Some types of volume are built on hidden internal volumes,
 * so the search descends until it reaches a device that is not a volume. */
static dev_t find_underlying_disk(dev_t number)
{
        dev_t disk = adjacent_device(number, "slaves", 0);

        while (layers_is_logical_volume(disk))
                disk = adjacent_device(disk, "slaves", 0);
        return disk;
}

void layers_resolve_mount_source(struct mount_params *params)
{
        static char source[sizeof("/dev/mapper/") + NAME_MAX];
        char name[NAME_MAX];
        dev_t above;

        for (size_t i = 0; !is_haven_luks_mapping(params->device_number) &&
                           (above = adjacent_device(params->device_number, "holders", i));
             i++)
                if (is_haven_luks_mapping(above))
                        params->device_number = above;
        params->source = params->device;
        if (!is_haven_luks_mapping(params->device_number))
                return;
        text_format(source, sizeof(source), "/dev/mapper/%s", dm_name(params->device_number, name));
        params->source = source;
}

static void read_device_number(struct mount_params *params)
{
        struct stat st;

        if (stat(params->device, &st) == -1 || !S_ISBLK(st.st_mode))
                agent_fail(
                        AGENT_FAILED,
                        "%s does not exist, although LVM has activated the volume; check that udev is running, or run 'vgmknodes'",
                        params->device);
        params->device_number = st.st_rdev;
}

void layers_open_lvm_and_luks(struct mount_params *params, const struct logical_volume *v)
{
        char name[NAME_MAX];

        if (v->name[0]) {
                logical_volume_activate(params, v);
                read_device_number(params);
                mount_state_set_mounted(params);
        }
        if (!luks_is_configured(params))
                return;
        text_format(name, sizeof(name), LUKS_NAME_PREFIX "%u-%u", major(params->device_number),
                    minor(params->device_number));
        luks_open(params, name);
        layers_resolve_mount_source(params);
        mount_state_set_mounted(params);
}

void layers_close_luks_and_lvm(struct mount_params *params)
{
        char name[NAME_MAX], message[MOUNT_PROGRAM_OUTPUT_SIZE];

        if (is_haven_luks_mapping(params->device_number)) {
                dev_t under = adjacent_device(params->device_number, "slaves", 0);
                if (!luks_close(dm_name(params->device_number, name), message))
                        agent_fail(AGENT_FAILED,
                                   "cannot close the encrypted device %s (%s), which is still in use: %s",
                                   params->device, params->source, message);
                params->device_number = under;
                params->source = params->device;
                mount_state_set_mounted(params);
        }
        if (layers_is_logical_volume(params->device_number) && config_lvm_prefix_length(params->device)) {
                dev_t under = find_underlying_disk(params->device_number);
                if (!logical_volume_deactivate(dm_name(params->device_number, name), message))
                        agent_log_event(
                                "cannot deactivate the logical volume %s, which stays active on this node: %s",
                                params->device, message);
                params->device_number = under;
                mount_state_set_mounted(params);
        }
}

/* --- Devices that others have stacked on the disk --- */

/* Device-mapper devices on top of a disk keep the disk busy although it is not mounted. */

#define CRYPTTAB_PATH "/etc/crypttab"

bool layers_describe_upper_device(dev_t number, char *text, size_t size)
{
        dev_t above = number ? adjacent_device(number, "holders", 0) : 0;
        char name[NAME_MAX];

        if (!above || !dm_name(above, name)[0])
                return false;
        if (has_dm_uuid_prefix("CRYPT-", above))
                text_format(text, size,
                            "it is open as the encrypted device /dev/mapper/%s; run 'cryptsetup close %s'",
                            name, name);
        else if (has_dm_uuid_prefix("LVM-", above))
                text_format(
                        text, size,
                        "it holds the logical volume /dev/mapper/%s; specify that volume instead, in the form device = /dev/GROUP/NAME",
                        name);
        else if (has_dm_uuid_prefix("mpath-", above))
                text_format(
                        text, size,
                        "it is a path of the multipath device /dev/mapper/%s; set 'device' to the multipath device",
                        name);
        else
                text_format(text, size, "it is used by the mapped device /dev/mapper/%s", name);
        return true;
}

/* Returns true if /etc/crypttab lists `name`, which is the first word of a line (crypttab(5)). */
static bool is_in_crypttab(const char *name)
{
        char line[4096], word[NAME_MAX];
        bool is = false;
        auto_fclose FILE *f = file_open_stream(CRYPTTAB_PATH);

        while (f && !is && fgets(line, sizeof(line), f))
                is = sscanf(line, "%254s", word) == 1 && strcmp(word, name) == 0;
        return is;
}

void layers_close_crypttab_mapping(const struct mount_params *params)
{
        char name[NAME_MAX], message[MOUNT_PROGRAM_OUTPUT_SIZE];
        dev_t above = params->device_number ? adjacent_device(params->device_number, "holders", 0) : 0;

        if (!above || !has_dm_uuid_prefix("CRYPT-", above) || !is_in_crypttab(dm_name(above, name)) ||
            !luks_close(name, message))
                return;
        agent_log_event(
                "%s was opened as /dev/mapper/%s at boot; haven has closed it, because it must be open only on the active node. Remove the entry %s from " CRYPTTAB_PATH,
                params->device, name, name);
}
