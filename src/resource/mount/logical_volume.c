/* The part of haven-mount that finds, takes over, activates and deactivates LVM logical volumes. */
#include "resource/mount/layers.h"

#include "resource/agent/agent.h"
#include "base/text.h"
#include "config/config.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PROGRAM "/sbin/lvm"
#define WHOSE   6 /* Index of the argument that names the volume or group in a report command. */

/* Parses the output "GROUP|NAME|OWNER" of lvs. */
static bool read_volume(const char *said, struct volume *v)
{
        char group[128], name[128];

        v->owner[0] = '\0';
        if (sscanf(said, " %127[^| ]|%127[^| ]|%127[^| ]", group, name, v->owner) < 2)
                return false;
        text_format(v->name, sizeof(v->name), "%s/%s", group, name);
        return true;
}

bool volume_find(const char *device, struct volume *ret_volume)
{
        char said[SAID];
        char *argv[] = {PROGRAM,        "lvs", "--foreign", "--noheadings",
                        "--separator",  "|",   "-o",        "vg_name,lv_name,vg_systemid",
                        (char *)device, NULL};
        struct stat st;

        *ret_volume = (struct volume){0};
        if (config_volume_group(device) == 0 || access(PROGRAM, X_OK) == -1 ||
            (stat(device, &st) == 0 && !layers_is_volume(st.st_rdev)))
                return false;
        if (run_report(argv, said) == 0 && read_volume(said, ret_volume))
                return true;
        if (access(device, F_OK) == -1)
                return false;
        /* The volume is active, but LVM cannot read its metadata. Fail instead of treating it as a plain
         * disk: another node may have changed the volume's layout, so the active mapping may be outdated. */
        (void)run(argv, said);
        fail(AGENT_FAILED, "cannot read the LVM metadata of %s: %s", device, said);
}

static const char *group_of(const struct volume *v, char group[static VOLUME_NAME])
{
        text_format(group, VOLUME_NAME, "%.*s", (int)strcspn(v->name, "/"), v->name);
        return group;
}

/* Runs an LVM report and counts the different disks in it, which appear as "/dev/sdb" or "/dev/sdb(0)".
 * Stores the last one in `disk`. */
static int count_disks(char *const *argv, char disk[static VOLUME_NAME])
{
        char said[SAID], *save = NULL;
        int count = 0;

        disk[0] = '\0';
        if (run_report(argv, said) != 0) {
                (void)run(argv, said); /* Run it again to get the error message. */
                fail(AGENT_FAILED, "cannot determine the physical volume of %s: %s", argv[WHOSE], said);
        }
        for (char *word = strtok_r(said, " ,", &save); word; word = strtok_r(NULL, " ,", &save)) {
                word[strcspn(word, "(")] = '\0';
                if (strncmp(word, "/dev/", 5) != 0 || strcmp(word, disk) == 0)
                        continue;
                text_copy(disk, VOLUME_NAME, word);
                count++;
        }
        return count;
}

dev_t volume_disk(const struct volume *v)
{
        char group[VOLUME_NAME], disk[VOLUME_NAME];
        char *own[] = {PROGRAM, "lvs", "--foreign", "--noheadings", "-o", "devices", (char *)v->name, NULL};
        char *all[] = {
                PROGRAM, "vgs", "--foreign", "--noheadings", "-o", "pv_name", (char *)group_of(v, group),
                NULL};
        struct stat st;
        int count = count_disks(own, disk);

        /* No disk is listed, because the volume is built on other volumes. Count the disks of the whole
         * volume group instead. */
        if (count == 0)
                count = count_disks(all, disk);
        if (count != 1 || stat(disk, &st) == -1)
                fail(AGENT_ARGUMENTS,
                     "%s spans %d disks, but a SCSI reservation covers exactly one disk; to mount it without a reservation, set 'guard = cluster' (a failover then waits until the failed node is confirmed to be off)",
                     v->name, count);
        return st.st_rdev;
}

/* Changes the LVM system ID of the volume group to this node, so that LVM lets this node activate the volume.
 * Taking it from another node is safe, because the cluster has assigned the haven group, and with it the
 * volume, to this node. */
static void take_over(const struct work *w, const struct volume *v)
{
        char said[SAID], group[VOLUME_NAME], before[VOLUME_NAME + 32], own[VOLUME_NAME] = "";
        char *ask[] = {PROGRAM, "systemid", NULL};
        char *take[] = {PROGRAM, "vgchange",   "-y", "--config",
                        before,  "--systemid", own,  (char *)group_of(v, group),
                        NULL};

        const char *at = run_report(ask, said) == 0 ? strstr(said, "system ID:") : NULL;
        if (at)
                sscanf(at, "system ID: %127s", own);
        if (strcmp(own, v->owner) == 0)
                return;
        if (!own[0])
                fail(AGENT_ARGUMENTS,
                     "volume group %s has the system ID %s, but this node has none; "
                     "set system_id_source = \"uname\" in the global section of /etc/lvm/lvm.conf on all nodes",
                     group, v->owner);
        if (!names_host(w->nodes, v->owner))
                fail(AGENT_ARGUMENTS,
                     "volume group %s has the system ID %s, which does not match any node of this cluster; change the system ID with 'vgchange --systemid'",
                     group, v->owner);
        text_format(before, sizeof(before), "local/extra_system_ids=[\"%s\"]", v->owner);
        if (run(take, said) != 0)
                fail(AGENT_FAILED, "cannot take over volume group %s from %s: %s", group, v->owner, said);
        tell("took over volume group %s from %s", group, v->owner);
}

void volume_open(const struct work *w, const struct volume *v)
{
        char said[SAID];
        char *activate[] = {PROGRAM, "lvchange", "-ay", "-K", (char *)v->name, NULL};
        char *again[] = {PROGRAM, "lvchange", "--refresh", (char *)v->name, NULL};
        char *make_names[] = {PROGRAM, "vgmknodes", NULL};
        bool was_active = access(w->device, F_OK) == 0;

        if (v->owner[0])
                take_over(w, v);
        if (run(activate, said) != 0)
                fail(AGENT_FAILED, "cannot activate the logical volume %s: %s", w->device, said);
        /* Refresh an already active volume, even if it is in use, because another node may have changed its
         * layout. */
        if (was_active && run(again, said) != 0)
                fail(AGENT_FAILED,
                     "cannot refresh the already active logical volume %s with 'lvchange --refresh': %s",
                     w->device, said);
        if (access(w->device, F_OK) == -1) /* Without udev, nothing else creates the device node. */
                (void)run(make_names, said);
}

bool volume_close(const char *name, char said[static SAID])
{
        char path[VOLUME_NAME + 16];
        char *argv[] = {PROGRAM, "lvchange", "-an", path, NULL};

        text_format(path, sizeof(path), "/dev/mapper/%s", name);
        return run(argv, said) == 0;
}
