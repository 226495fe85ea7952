/* The part of haven-mount that finds the device-mapper devices on top of a disk. They keep the disk busy
 * although it is not mounted. */
#include "resource/mount/layers.h"

#include "base/text.h"

#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>

#define CRYPTTAB_PATH "/etc/crypttab"

/* Returns true if the device-mapper UUID begins with `prefix`, which identifies the subsystem that created
 * the device. */
static bool has_dm_uuid_prefix(const char *prefix, dev_t device)
{
        char identity[NAME_MAX];

        return strncmp(layers_dm_uuid(device, identity), prefix, strlen(prefix)) == 0;
}

bool layers_describe_upper_device(dev_t number, char *text, size_t size)
{
        dev_t above = number ? layers_adjacent_device(number, "holders", 0) : 0;
        char name[NAME_MAX];

        if (!above || !layers_dm_name(above, name)[0])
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
        FILE *f = fopen(CRYPTTAB_PATH, "re");

        while (f && !is && fgets(line, sizeof(line), f))
                is = sscanf(line, "%254s", word) == 1 && strcmp(word, name) == 0;
        if (f)
                fclose(f);
        return is;
}

void layers_close_crypttab_mapping(const struct mount_params *w)
{
        char name[NAME_MAX], message[MOUNT_PROGRAM_OUTPUT_SIZE];
        dev_t above = w->device_number ? layers_adjacent_device(w->device_number, "holders", 0) : 0;

        if (!above || !has_dm_uuid_prefix("CRYPT-", above) || !is_in_crypttab(layers_dm_name(above, name)) ||
            !luks_close(name, message))
                return;
        agent_log_event(
                "%s was opened as /dev/mapper/%s at boot; haven has closed it, because it must be open only on the active node. Remove the entry %s from " CRYPTTAB_PATH,
                w->device, name, name);
}
