/* The part of haven-mount that finds the device-mapper devices on top of a disk. They keep the disk busy
 * although it is not mounted. */
#include "resource/mount/layers.h"

#include "base/text.h"

#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>

#define TABLE "/etc/crypttab"

/* Returns true if the device-mapper UUID begins with `maker`, the prefix of the subsystem that created the
 * device. */
static bool is_made_by(const char *maker, dev_t device)
{
        char identity[NAME_MAX];

        return strncmp(layers_identity(device, identity), maker, strlen(maker)) == 0;
}

bool above_describe(dev_t number, char *text, size_t size)
{
        dev_t above = number ? layers_neighbour(number, "holders", 0) : 0;
        char name[NAME_MAX];

        if (!above || !layers_name(above, name)[0])
                return false;
        if (is_made_by("CRYPT-", above))
                text_format(text, size,
                            "it is open as the encrypted device /dev/mapper/%s; run 'cryptsetup close %s'",
                            name, name);
        else if (is_made_by("LVM-", above))
                text_format(
                        text, size,
                        "it holds the logical volume /dev/mapper/%s; specify that volume instead, in the form device = /dev/GROUP/NAME",
                        name);
        else if (is_made_by("mpath-", above))
                text_format(
                        text, size,
                        "it is a path of the multipath device /dev/mapper/%s; set 'device' to the multipath device",
                        name);
        else
                text_format(text, size, "it is used by the mapped device /dev/mapper/%s", name);
        return true;
}

/* Returns true if /etc/crypttab lists `name`, which is the first word of a line (crypttab(5)). */
static bool is_opened_at_boot(const char *name)
{
        char line[4096], word[NAME_MAX];
        bool is = false;
        FILE *f = fopen(TABLE, "re");

        while (f && !is && fgets(line, sizeof(line), f))
                is = sscanf(line, "%254s", word) == 1 && strcmp(word, name) == 0;
        if (f)
                fclose(f);
        return is;
}

void above_close(const struct work *w)
{
        char name[NAME_MAX], said[SAID];
        dev_t above = w->number ? layers_neighbour(w->number, "holders", 0) : 0;

        if (!above || !is_made_by("CRYPT-", above) || !is_opened_at_boot(layers_name(above, name)) ||
            !crypt_close(name, said))
                return;
        tell("%s was opened as /dev/mapper/%s at boot; haven has closed it, because it must be open only on the active node. Remove the entry %s from " TABLE,
             w->device, name, name);
}
