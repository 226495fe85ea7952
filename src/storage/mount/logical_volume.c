/* The part of haven-mount that finds, takes over, activates and deactivates LVM logical volumes. */
#include "storage/mount/layers.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/config.h"
#include "resource/agent/agent.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LVM_PATH "/sbin/lvm"
/* Index of the volume or volume group name in the argv of an lvs or vgs command. */
#define TARGET_ARG_INDEX 6

/* Parses the output "GROUP|NAME|OWNER" of lvs. */
static bool parse_lvs_output(const char *message, struct logical_volume *v)
{
        char group[128], name[128];

        v->system_id[0] = '\0';
        if (sscanf(message, " %127[^| ]|%127[^| ]|%127[^| ]", group, name, v->system_id) < 2)
                return false;
        text_format(v->name, sizeof(v->name), "%s/%s", group, name);
        return true;
}

bool logical_volume_find(const char *device, struct logical_volume *ret_volume)
{
        char message[MOUNT_PROGRAM_OUTPUT_SIZE];
        char *argv[] = {LVM_PATH,       "lvs",  "--foreign", "--noheadings",
                        "--separator",  "|",    "-o",        "vg_name,lv_name,vg_systemid",
                        (char *)device, nullptr};
        struct stat st;

        *ret_volume = (struct logical_volume){0};
        if (config_lvm_prefix_length(device) == 0 || access(LVM_PATH, X_OK) == -1 ||
            (stat(device, &st) == 0 && !layers_is_logical_volume(st.st_rdev)))
                return false;
        if (mount_run_capture_stdout(argv, message) == 0 && parse_lvs_output(message, ret_volume))
                return true;
        if (access(device, F_OK) == -1)
                return false;
        /* The volume is active, but LVM cannot read its metadata. Fail instead of treating it as a plain
         * disk: another node may have changed the volume's layout, so the active mapping may be outdated. */
        (void)mount_run_program(argv, message);
        agent_fail(AGENT_FAILED, "cannot read the LVM metadata of %s: %s", device, message);
}

static const char *volume_group_name(const struct logical_volume *v, char group[static VOLUME_NAME_SIZE])
{
        text_format(group, VOLUME_NAME_SIZE, "%.*s", (int)strcspn(v->name, "/"), v->name);
        return group;
}

/* Runs an LVM report and counts the different disks in it, which appear as "/dev/sdb" or "/dev/sdb(0)".
 * Stores the last one in `disk`. */
static int count_disks(char *const *argv, char disk[static VOLUME_NAME_SIZE])
{
        char message[MOUNT_PROGRAM_OUTPUT_SIZE], *save = nullptr;
        int count = 0;

        disk[0] = '\0';
        if (mount_run_capture_stdout(argv, message) != 0) {
                (void)mount_run_program(argv, message); /* Run it again to get the error message. */
                agent_fail(AGENT_FAILED, "cannot determine the physical volume of %s: %s",
                           argv[TARGET_ARG_INDEX], message);
        }
        for (char *word = strtok_r(message, " ,", &save); word; word = strtok_r(nullptr, " ,", &save)) {
                word[strcspn(word, "(")] = '\0';
                if (!text_starts_with(word, "/dev/") || strcmp(word, disk) == 0)
                        continue;
                text_copy(disk, VOLUME_NAME_SIZE, word);
                count++;
        }
        return count;
}

dev_t logical_volume_get_disk(const struct logical_volume *v)
{
        char group[VOLUME_NAME_SIZE], disk[VOLUME_NAME_SIZE];
        char *own[] = {LVM_PATH, "lvs",     "--foreign",     "--noheadings",
                       "-o",     "devices", (char *)v->name, nullptr};
        char *all[] = {LVM_PATH,
                       "vgs",
                       "--foreign",
                       "--noheadings",
                       "-o",
                       "pv_name",
                       (char *)volume_group_name(v, group),
                       nullptr};
        struct stat st;
        int count = count_disks(own, disk);

        /* No disk is listed, because the volume is built on other volumes. Count the disks of the whole
         * volume group instead. */
        if (count == 0)
                count = count_disks(all, disk);
        if (count != 1 || stat(disk, &st) == -1)
                agent_fail(
                        AGENT_INVALID_ARGUMENTS,
                        "%s spans %d disks, but a SCSI reservation covers exactly one disk; to mount it without a reservation, set 'guard = cluster' (a failover then waits until the failed node is confirmed to be off)",
                        v->name, count);
        return st.st_rdev;
}

/* Changes the LVM system ID of the volume group to this node, so that LVM lets this node activate the volume.
 * Taking it from another node is safe, because the cluster has assigned the haven group, and with it the
 * volume, to this node. */
static void take_over_volume_group(const struct mount_params *params, const struct logical_volume *v)
{
        char message[MOUNT_PROGRAM_OUTPUT_SIZE], group[VOLUME_NAME_SIZE], before[VOLUME_NAME_SIZE + 32],
                own[VOLUME_NAME_SIZE] = "";
        char *ask[] = {LVM_PATH, "systemid", nullptr};
        char *take[] = {LVM_PATH, "vgchange",   "-y", "--config",
                        before,   "--systemid", own,  (char *)volume_group_name(v, group),
                        nullptr};

        const char *at =
                mount_run_capture_stdout(ask, message) == 0 ? strstr(message, "system ID:") : nullptr;
        if (at)
                sscanf(at, "system ID: %127s", own);
        if (strcmp(own, v->system_id) == 0)
                return;
        if (!own[0])
                agent_fail(
                        AGENT_INVALID_ARGUMENTS,
                        "volume group %s has the system ID %s, but this node has none; "
                        "set system_id_source = \"uname\" in the global section of /etc/lvm/lvm.conf on all nodes",
                        group, v->system_id);
        if (!mount_list_has_host(params->nodes, v->system_id))
                agent_fail(
                        AGENT_INVALID_ARGUMENTS,
                        "volume group %s has the system ID %s, which does not match any node of this cluster; change the system ID with 'vgchange --systemid'",
                        group, v->system_id);
        text_format(before, sizeof(before), "local/extra_system_ids=[\"%s\"]", v->system_id);
        if (mount_run_program(take, message) != 0)
                agent_fail(AGENT_FAILED, "cannot take over volume group %s from %s: %s", group, v->system_id,
                           message);
        agent_log_event("took over volume group %s from %s", group, v->system_id);
}

void logical_volume_activate(const struct mount_params *params, const struct logical_volume *v)
{
        char message[MOUNT_PROGRAM_OUTPUT_SIZE];
        char *activate[] = {LVM_PATH, "lvchange", "-ay", "-K", (char *)v->name, nullptr};
        char *again[] = {LVM_PATH, "lvchange", "--refresh", (char *)v->name, nullptr};
        char *make_names[] = {LVM_PATH, "vgmknodes", nullptr};
        bool was_active = access(params->device, F_OK) == 0;

        if (v->system_id[0])
                take_over_volume_group(params, v);
        if (mount_run_program(activate, message) != 0)
                agent_fail(AGENT_FAILED, "cannot activate the logical volume %s: %s", params->device,
                           message);
        /* Refresh an already active volume, even if it is in use, because another node may have changed its
         * layout. */
        if (was_active && mount_run_program(again, message) != 0)
                agent_fail(
                        AGENT_FAILED,
                        "cannot refresh the already active logical volume %s with 'lvchange --refresh': %s",
                        params->device, message);
        if (access(params->device, F_OK) == -1) /* Without udev, nothing else creates the device node. */
                (void)mount_run_program(make_names, message);
}

bool logical_volume_deactivate(const char *name, char message[static MOUNT_PROGRAM_OUTPUT_SIZE])
{
        char path[VOLUME_NAME_SIZE + 16];
        char *argv[] = {LVM_PATH, "lvchange", "-an", path, nullptr};

        text_format(path, sizeof(path), "/dev/mapper/%s", name);
        return mount_run_program(argv, message) == 0;
}
