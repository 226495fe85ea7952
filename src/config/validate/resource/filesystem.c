/* Validates each file system, its group, and its conflicts with other file systems. Called by
 * config_validate(). */

#include "base/text.h"
#include "config/strict.h"
#include "config/validate/validate.h"

#include <string.h>

/* Validation of the group. */

static bool can_fence_all_nodes(const struct config *c, const struct config_group *g)
{
        for (size_t i = 0; i < g->node_count; i++)
                if (!config_can_fence(c, g->node[i]))
                        return false;
        return g->node_count > 0;
}

/* Requires protection against split brain. Unlike for other data, `accept-split` is not allowed, because a
 * file system that two nodes write to is destroyed entirely. */
static void validate_split_brain_safety(struct config_tree *t, const struct config *c,
                                        const struct config_group *g, const struct config_resource *r)
{
        bool fenced = can_fence_all_nodes(c, g);
        bool weak = config_risks_split_brain(c) && !fenced;

        if (g->node_count < 2)
                return;
        if (g->policy.accept_split)
                config_error(
                        t, config_setting_location(t, g, "accept-split"),
                        "group %s: accept-split could let haven mount %s on two nodes at once, which would "
                        "corrupt the file system; remove 'accept-split'. To prevent split brain instead, add a node, an 'arbiter witness' section or fence devices",
                        g->name, r->name);
        else if (weak)
                config_error(
                        t, r->place,
                        "filesystem %s: with an even number of nodes and arbiter %s, a network partition "
                        "could cause both sides to mount the file system (split brain) and corrupt it. Do "
                        "one of the following: add a node; use arbiter witness, disk or etcd; or add fence "
                        "devices for all nodes of the group",
                        r->name, config_arbiter_type_name(c->arbiter.type));
        else if (!fenced && !c->watchdog.present && !config_disks_fence_old_owner(c, g))
                config_warning(
                        t, r->place,
                        "filesystem %s: haven cannot confirm that a failed node has stopped writing, so a failover of group %s waits until an operator runs 'haven confirm-off'. For automatic failover, add watchdog { }, add fence devices, or set guard = reservation if the disk supports persistent reservations",
                        r->name, g->name);
}

static void validate_filesystem_group(struct config_tree *t, const struct config *c,
                                      const struct config_group *g, const struct config_resource *r)
{
        const struct config_resource *copy = config_replicated_resource(g);

        if (g->everywhere)
                config_error(
                        t, r->place,
                        "filesystem %s can be mounted on only one node, but group %s runs on all of its nodes (everywhere = yes); remove the 'everywhere' setting",
                        r->name, g->name);
        else if (copy && copy->kind == RESOURCE_DRBD)
                return; /* config_validate_drbd() validates this case. */
        else if (copy)
                config_error(t, r->place,
                             "filesystem %s is mounted on only one node, but %s %s in the same group is "
                             "replicated to every node; put them in separate groups",
                             r->name, config_resource_type_name(copy->kind), copy->name);
        else if (g->exclusive != EXCLUSIVE_DATA)
                config_error(
                        t, config_setting_location(t, g, "exclusive"),
                        "group %s: exclusive = address protects only virtual IPs, so %s could briefly be "
                        "mounted on two nodes; remove the 'exclusive' setting or set exclusive = data",
                        g->name, r->name);
        else
                validate_split_brain_safety(t, c, g, r);
}

/* Validation of one file system. */

static void validate_filesystem_settings(struct config_tree *t, const struct config_resource *r)
{
        static const char *const shared[] = {"nfs",       "nfs4", "cifs",  "smb3",   "ceph",
                                             "glusterfs", "gfs2", "ocfs2", "lustre", "tmpfs"};
        static const char *const wrong[][2] = {
                {"ro", "the file system must be writable"},
                {"loop", "the device must be a shared disk, not a file"},
                {"bind", "the device must be a shared disk, not a directory"},
                {"nofail", "it would hide mount errors from haven"},
                {"noauto", "that option applies only to /etc/fstab"},
                {"remount", "it changes an existing mount, and haven mounts the file system itself"}};

        if (r->name[0] == '/' && !r->name[1])
                config_error(t, r->place,
                             "filesystem /: cannot mount over the root file system; use a directory such as "
                             "/srv/data");
        if (r->filesystem.guard == DISK_GUARD_LEASE && !r->filesystem.lease[0])
                config_error(t, r->place,
                             "filesystem %s: guard = lease requires a small shared partition, on which the "
                             "active node writes a disk heartbeat; add lease = /dev/disk/by-id/...",
                             r->name);
        else if (r->filesystem.guard != DISK_GUARD_LEASE && r->filesystem.lease[0])
                config_error(
                        t, r->place,
                        "filesystem %s: the 'lease' setting (a partition for disk heartbeats) is used only with guard = lease; add guard = lease, or remove 'lease'",
                        r->name);
        if (r->filesystem.lease[0] && strcmp(r->filesystem.lease, r->filesystem.device) == 0)
                config_error(
                        t, r->place,
                        "filesystem %s: 'lease' and 'device' name the same device; the disk heartbeat would "
                        "overwrite the file system, so use a separate partition for 'lease'",
                        r->name);
        if (r->filesystem.key[0] && r->filesystem.key_command)
                config_error(t, r->place,
                             "filesystem %s: both 'key' and 'key-command' are set; remove one of them",
                             r->name);
        for (size_t i = 0; i < ARRAY_SIZE(shared); i++)
                if (strcmp(r->filesystem.fstype, shared[i]) == 0)
                        config_error(
                                t, r->place,
                                "filesystem %s: type %s is not supported, because a filesystem section is only "
                                "for disk file systems that one node mounts at a time; mount the file system "
                                "through /etc/fstab, or use ocf NAME { agent = heartbeat:Filesystem }",
                                r->name, r->filesystem.fstype);
        for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
                if (text_list_contains(r->filesystem.mount_options, wrong[i][0]))
                        config_error(t, r->place,
                                     "filesystem %s: the mount option %s is not allowed, because %s; remove "
                                     "the option from the 'options' setting",
                                     r->name, wrong[i][0], wrong[i][1]);
}

/* Conflicts between the devices of two file systems. */

/* Reports conflicts of `r` with the earlier resource `o`. */
static void report_device_conflict(struct config_tree *t, const struct config_group *og,
                                   const struct config_resource *o, const struct config_group *g,
                                   const struct config_resource *r)
{
        char place[LOCATION_TEXT_SIZE];

        config_format_location(t, r->place.file, o->place, place);
        if (r->filesystem.device[0] && strcmp(o->filesystem.device, r->filesystem.device) == 0)
                config_error(t, r->place,
                             "filesystem %s: device %s is already used by filesystem %s in group %s on %s; "
                             "choose a different device",
                             r->name, r->filesystem.device, o->name, og->name, place);
        else if (r->filesystem.lease[0] && (strcmp(o->filesystem.lease, r->filesystem.lease) == 0 ||
                                            strcmp(o->filesystem.device, r->filesystem.lease) == 0))
                config_error(t, r->place,
                             "filesystem %s: the disk heartbeat partition (lease = %s) is already used by "
                             "filesystem %s in group %s on %s; choose a different partition",
                             r->name, r->filesystem.lease, o->name, og->name, place);
        else if (config_is_strict() && o->filesystem.lease[0] &&
                 strcmp(o->filesystem.lease, r->filesystem.device) == 0)
                config_error(t, r->place,
                             "filesystem %s: device %s is already the disk heartbeat partition ('lease') of "
                             "filesystem %s in group %s, defined on %s; choose a different device",
                             r->name, r->filesystem.device, o->name, og->name, place);
        else if (g != og && config_lvm_prefix_length(r->filesystem.device) &&
                 /* Skip names in /dev/mapper, which may be multipath disks rather than LVM volumes. */
                 strncmp(r->filesystem.device, "/dev/mapper/", 12) != 0 &&
                 strncmp(o->filesystem.device, r->filesystem.device,
                         config_lvm_prefix_length(r->filesystem.device)) == 0)
                config_warning(
                        t, r->place,
                        "filesystem %s shares an LVM volume group with filesystem %s in group %s, but a volume group "
                        "should be active on only one node; use a separate volume group for each haven group",
                        r->name, o->name, og->name);
}

static void validate_device_conflicts(struct config_tree *t, const struct config *c, size_t group,
                                      size_t resource)
{
        const struct config_resource *r = &c->group[group].resource[resource];

        for (size_t g = 0; g <= group; g++)
                for (size_t i = 0; i < (g == group ? resource : c->group[g].resource_count); i++)
                        if (c->group[g].resource[i].kind == RESOURCE_FILESYSTEM)
                                report_device_conflict(t, &c->group[g], &c->group[g].resource[i],
                                                       &c->group[group], r);
}

void config_validate_filesystems(struct config_tree *t, const struct config *c)
{
        for (size_t g = 0; g < c->group_count; g++) {
                const struct config_resource *first = config_first_filesystem(&c->group[g]);
                if (first)
                        validate_filesystem_group(t, c, &c->group[g], first);
                for (size_t i = 0; first && i < c->group[g].resource_count; i++)
                        if (c->group[g].resource[i].kind == RESOURCE_FILESYSTEM) {
                                validate_filesystem_settings(t, &c->group[g].resource[i]);
                                validate_device_conflicts(t, c, g, i);
                        }
        }
        config_validate_mount_points(t, c);
}
