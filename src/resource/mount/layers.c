/* The part of haven-mount that inspects device-mapper devices in sysfs, and opens and closes the LVM and LUKS
 * layers in order. */
#include "resource/mount/layers.h"

#include "resource/agent/agent.h"
#include "base/file.h"
#include "base/text.h"
#include "config/config.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define OURS "haven-" /* Name prefix of the LUKS mappings that haven opens. */
#define LVM  "LVM-"   /* UUID prefix of a logical volume. */

/* Reads the attribute "name" or "uuid" of a mapped device. The UUID's prefix shows which subsystem created
 * the device. Returns "" if the device is not mapped. */
static const char *mapped(dev_t number, const char *what, char text[static NAME_MAX])
{
        char path[PATH_MAX];

        text_format(path, sizeof(path), "/sys/dev/block/%u:%u/dm/%s", major(number), minor(number), what);
        ssize_t n = file_read(path, text, NAME_MAX - 1);
        text[n > 0 ? n : 0] = '\0';
        text[strcspn(text, "\n")] = '\0';
        return text;
}

const char *layers_identity(dev_t number, char text[static NAME_MAX])
{
        return mapped(number, "uuid", text);
}

bool layers_is_volume(dev_t number)
{
        char text[NAME_MAX];

        return strncmp(layers_identity(number, text), LVM, strlen(LVM)) == 0;
}

static bool is_decrypted(dev_t number)
{
        char text[NAME_MAX];

        return strncmp(layers_name(number, text), OURS, strlen(OURS)) == 0 &&
               strncmp(layers_identity(number, text), "CRYPT-", 6) == 0;
}

const char *layers_name(dev_t number, char text[static NAME_MAX])
{
        return mapped(number, "name", text);
}

dev_t layers_neighbour(dev_t of, const char *which, size_t i)
{
        char path[PATH_MAX], text[32];
        unsigned high, low;
        struct dirent *e;
        dev_t found = 0;

        text_format(path, sizeof(path), "/sys/dev/block/%u:%u/%s", major(of), minor(of), which);
        DIR *d = opendir(path);
        while (d && !found && (e = readdir(d))) {
                if (e->d_name[0] == '.' || i-- > 0)
                        continue;
                text_format(path, sizeof(path), "/sys/class/block/%s/dev", e->d_name);
                ssize_t n = file_read(path, text, sizeof(text) - 1);
                text[n > 0 ? n : 0] = '\0';
                if (sscanf(text, "%u:%u", &high, &low) != 2)
                        break;
                found = makedev(high, low);
        }
        if (d)
                closedir(d);
        return found;
}

/* Returns the disk below a volume. Some types of volume are built on hidden volumes, which are skipped. */
static dev_t below(dev_t number)
{
        dev_t disk = layers_neighbour(number, "slaves", 0);

        while (layers_is_volume(disk))
                disk = layers_neighbour(disk, "slaves", 0);
        return disk;
}

void layers_find(struct work *w)
{
        static char source[sizeof("/dev/mapper/") + NAME_MAX];
        char name[NAME_MAX];
        dev_t above;

        for (size_t i = 0; !is_decrypted(w->number) && (above = layers_neighbour(w->number, "holders", i));
             i++)
                if (is_decrypted(above))
                        w->number = above;
        w->source = w->device;
        if (!is_decrypted(w->number))
                return;
        text_format(source, sizeof(source), "/dev/mapper/%s", layers_name(w->number, name));
        w->source = source;
}

static void take_number(struct work *w)
{
        struct stat st;

        if (stat(w->device, &st) == -1 || !S_ISBLK(st.st_mode))
                fail(AGENT_FAILED,
                     "%s does not exist, although LVM has activated the volume; check that udev is running, or run 'vgmknodes'",
                     w->device);
        w->number = st.st_rdev;
}

void layers_open(struct work *w, const struct volume *v)
{
        char name[NAME_MAX];

        if (v->name[0]) {
                volume_open(w, v);
                take_number(w);
                record_mounted(w);
        }
        if (!crypt_is_wanted(w))
                return;
        text_format(name, sizeof(name), OURS "%u-%u", major(w->number), minor(w->number));
        crypt_open(w, name);
        layers_find(w);
        record_mounted(w);
}

void layers_close(struct work *w)
{
        char name[NAME_MAX], said[SAID];

        if (is_decrypted(w->number)) {
                dev_t under = layers_neighbour(w->number, "slaves", 0);
                if (!crypt_close(layers_name(w->number, name), said))
                        fail(AGENT_FAILED,
                             "cannot close the encrypted device %s (%s), which is still in use: %s",
                             w->device, w->source, said);
                w->number = under;
                w->source = w->device;
                record_mounted(w);
        }
        if (layers_is_volume(w->number) && config_volume_group(w->device)) {
                dev_t under = below(w->number);
                if (!volume_close(layers_name(w->number, name), said))
                        tell("cannot deactivate the logical volume %s, which stays active on this node: %s",
                             w->device, said);
                w->number = under;
                record_mounted(w);
        }
}
