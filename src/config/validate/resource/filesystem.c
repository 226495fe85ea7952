/* Validates each file system, its group, and its conflicts with other file systems. Called by
 * config_validate(). */
#include "base/cleanup.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "config/cluster_settings.h"
#include "config/resource_type.h"
#include "config/strict.h"
#include "config/validate/validate.h"

#include <stdlib.h>
#include <string.h>

/* --- Mount points --- */

/* Collects the mount points and data directories of all resources, and reports those that a mount would hide.
 * Called by config_validate_filesystems(). */

/* A directory that a resource mounts or keeps data in. */
struct resource_path {
        size_t group, index;
        const struct config_resource *resource;
        bool is_mount_point; /* A mount point; otherwise data on the node's own disk. */
        bool all_nodes;      /* In use on every node of the group, not only on the active one. */
        char text[RESOURCE_PATH_SIZE];
};

struct resource_path_list {
        struct resource_path *path;
        size_t count;
};

/* Collecting the directories. */

/* Copies `path` to `text`, removing repeated and trailing slashes and resolving "." and "..". Symbolic links
 * are not resolved, because they are known only at run time. */
static void normalize_path(const char *path, char text[static RESOURCE_PATH_SIZE])
{
        size_t used = 0;

        text[0] = '\0';
        for (const char *at = path + strspn(path, "/"); *at; at += strspn(at, "/")) {
                size_t n = strcspn(at, "/");
                if (n == 2 && text_starts_with(at, "..")) {
                        used = used ? (size_t)(strrchr(text, '/') - text) : 0;
                        text[used] = '\0';
                } else if (n != 1 || at[0] != '.') {
                        used += text_format(text + used, RESOURCE_PATH_SIZE - used, "/%.*s", (int)n, at);
                }
                at += n;
        }
}

static void add_path(struct resource_path_list *all, struct resource_path p, const char *text)
{
        if (!text || text[0] != '/')
                return;
        normalize_path(text, p.text);
        if (!p.text[0])
                return; /* Another validation rejects the root directory. */
        all->path = config_xreallocarray(all->path, all->count + 1, sizeof(*all->path));
        all->path[all->count++] = p;
}

static void collect_resource_paths(struct resource_path_list *all, const struct config *c, size_t group,
                                   size_t index)
{
        const struct config_resource *r = &c->group[group].resource[index];
        const struct resource_path mount = {group, index, r, true, c->group[group].everywhere, ""};
        const struct resource_path data = {group, index, r, false, true, ""};
        char text[RESOURCE_PATH_SIZE];

        if (config_mount_point(r, text))
                add_path(all, mount, text);
        if (resource_type_of(r)->data_directory) {
                resource_type_of(r)->data_directory(r, text);
                add_path(all, data, text);
        }
}

/* The relative placement of two groups. */

static bool group_starts_after(const struct cluster_settings *s, size_t g, size_t first)
{
        uint64_t after = s->group[g].after, before;

        do {
                before = after;
                for (size_t i = 0; i < s->group_count; i++)
                        after |= before >> i & 1 ? s->group[i].after : 0;
        } while (after != before);
        return after >> first & 1;
}

static bool are_anti_colocated(const struct cluster_settings *s, size_t a, size_t b)
{
        uint64_t unit_a = s->group[a].with | 1ULL << a, unit_b = s->group[b].with | 1ULL << b;

        for (size_t i = 0; i < s->group_count; i++)
                if (unit_a >> i & 1 && s->group[i].apart & unit_b)
                        return true;
        return false;
}

/* Returns true if `outer` is always mounted, on the same node, before `inner` is used there. */
static bool is_mounted_first(const struct config *c, const struct cluster_settings *s,
                             const struct resource_path *outer, const struct resource_path *inner)
{
        const struct config_group *og = &c->group[outer->group], *ig = &c->group[inner->group];
        bool same_node = og->everywhere || s->group[inner->group].with >> outer->group & 1 ||
                         (og->node_count == 1 && ig->node_count == 1);

        /* Decide whether the resource that uses `inner` waits for the groups in its `after` setting. The
         * replicas of databases and mirrors do not: they run on standby nodes without waiting for other
         * groups. */
        bool waits =
                inner->is_mount_point || inner->resource->kind == RESOURCE_GLUSTER || ig->node_count == 1;

        return waits && same_node && group_starts_after(s, inner->group, outer->group);
}

/* Validation. */

static void validate_paths_in_group(struct config_tree *t, const struct resource_path *outer,
                                    const struct resource_path *inner)
{
        const struct config_resource *r = outer->resource;
        char place[LOCATION_TEXT_SIZE];

        /* Two resources with the same type and name are reported elsewhere. */
        if (outer->index <= inner->index || !inner->is_mount_point ||
            (r->kind == inner->resource->kind && strcmp(r->name, inner->resource->name) == 0))
                return;
        config_format_location(t, r->place.file, inner->resource->place, place);
        config_error(t, r->place,
                     "%s %s would hide %s, which is mounted earlier (see %s); list %s first in "
                     "the group",
                     config_resource_type_name(r->kind), r->name, inner->text, place, r->name);
}

/* Reports an error if the mount point `outer` could hide the directory `inner` of another group. `inner` is
 * the same directory as `outer` or lies below it. The error is attached to whichever of the two resources
 * comes later in the configuration. */
static void validate_paths_across_groups(struct config_tree *t, const struct config *c,
                                         const struct cluster_settings *s, const struct resource_path *outer,
                                         const struct resource_path *inner)
{
        const struct config_group *og = &c->group[outer->group], *ig = &c->group[inner->group];
        const struct config_resource *r = (outer > inner ? outer : inner)->resource;
        const char *type = config_resource_type_name(r->kind);
        bool same = inner->is_mount_point && strcmp(outer->text, inner->text) == 0;
        char place[LOCATION_TEXT_SIZE];

        if (!config_groups_share_node(og, ig) ||
            (!inner->all_nodes && are_anti_colocated(s, outer->group, inner->group)))
                return;
        if (same && (outer < inner || (r->kind == RESOURCE_GLUSTER && inner->resource->kind == r->kind &&
                                       r->gluster.mount_point[0] && inner->resource->gluster.mount_point[0])))
                return; /* Report each conflict only once. */
        if (!same && is_mounted_first(c, s, outer, inner))
                return;
        config_format_location(t, r->place.file, (outer > inner ? inner : outer)->resource->place, place);
        if (same)
                config_error(
                        t, r->place,
                        "%s %s: group %s also mounts %s (see %s), and both groups can run on the same node; "
                        "use different mount points",
                        type, r->name, ig->name, inner->text, place);
        else if (inner->is_mount_point)
                config_error(
                        t, r->place,
                        "%s %s: mounting %s in group %s would hide %s of group %s when both run on the same node (see %s). Use mount points that are not nested, or set with = {%s} and after = {%s} in group %s",
                        type, r->name, outer->text, og->name, inner->text, ig->name, place, og->name,
                        og->name, ig->name);
        else
                config_error(
                        t, r->place,
                        "%s %s: mounting %s in group %s would hide %s, where %s %s of group %s keeps its "
                        "data on each node (see %s); move one of the two directories",
                        type, r->name, outer->text, og->name, inner->text,
                        config_resource_type_name(inner->resource->kind), inner->resource->name, ig->name,
                        place);
}

/* Returns true if all earlier releases also rejected this conflict. Only such a conflict prevents havend from
 * starting. Other conflicts are tolerated at startup, so that an upgrade does not fail on a file that was
 * valid before (strict.h). */
static bool old_releases_reject_conflict(const struct resource_path *outer, const struct resource_path *inner)
{
        const char *o = outer->resource->name, *i = inner->resource->name;

        return outer->resource->kind == RESOURCE_FILESYSTEM && inner->resource->kind == RESOURCE_FILESYSTEM &&
               (outer->group == inner->group ? path_is_within(i, o) : strcmp(o, i) == 0);
}

/* Finds mount points that would hide the directories of other resources on the same node. */
static void config_validate_mount_points(struct config_tree *t, const struct config *c)
{
        auto_free struct cluster_settings *s = config_xcalloc(1, sizeof(*s));
        struct resource_path_list all = {0};

        config_to_cluster_settings(c, s);
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        collect_resource_paths(&all, c, g, i);
        for (size_t o = 0; o < all.count; o++)
                for (size_t i = 0; all.path[o].is_mount_point && i < all.count; i++) {
                        const struct resource_path *outer = &all.path[o], *inner = &all.path[i];
                        if (outer == inner || !path_is_within(inner->text, outer->text) ||
                            (!config_is_strict() && !old_releases_reject_conflict(outer, inner)))
                                continue;
                        if (outer->group == inner->group)
                                validate_paths_in_group(t, outer, inner);
                        else
                                validate_paths_across_groups(t, c, s, outer, inner);
                }
        free(all.path);
}

/* --- File systems --- */

/* Validation of the group. */

/* Requires protection against split brain. Unlike for other data, `accept-split` is not allowed, because a
 * file system that two nodes write to is destroyed entirely. */
static void validate_split_brain_safety(struct config_tree *t, const struct config *c,
                                        const struct config_group *g, const struct config_resource *r)
{
        bool fenced = config_can_fence_group(c, g);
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
        if (text_index(r->filesystem.fstype, shared, ARRAY_SIZE(shared)) >= 0)
                config_error(t, r->place,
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
                 !text_starts_with(r->filesystem.device, "/dev/mapper/") &&
                 strncmp(o->filesystem.device, r->filesystem.device,
                         config_lvm_prefix_length(r->filesystem.device)) == 0)
                config_warning(
                        t, r->place,
                        "filesystem %s shares an LVM volume group with filesystem %s in group %s, but a volume group "
                        "should be active on only one node; use a separate volume group for each haven group",
                        r->name, o->name, og->name);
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
                                config_validate_against_earlier(t, c, &c->group[g], &c->group[g].resource[i],
                                                                report_device_conflict);
                        }
        }
        config_validate_mount_points(t, c);
}
