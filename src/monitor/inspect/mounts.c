/* Compares the mounted file systems with those of the other nodes. Nodes may be partitioned differently, so a
 * local file system is expected only if this node's /etc/fstab lists it. */
#include "monitor/inspect/inspect.h"

#include "base/path.h"
#include "base/system/mount_table.h"
#include "base/text.h"

#include <mntent.h>

#define NETWORK_TYPES "nfs nfs4 cifs smb3 ceph fuse.ceph fuse.glusterfs ocfs2 gfs2"
#define MOUNTS_MAX    64

/* Returns {MOUNT POINT: whether it is mounted at boot}. */
static json_t *read_fstab(void)
{
        FILE *f = setmntent("/etc/fstab", "re");
        json_t *points = json_object();

        for (const struct mntent *e; f && (e = getmntent(f));)
                json_object_set_new(points, e->mnt_dir, json_boolean(!hasmntopt(e, "noauto")));
        if (f)
                endmntent(f);
        return points;
}

static bool is_automounted(const struct mount_table *t, const char *point)
{
        for (size_t i = 0; i < t->count; i++)
                if (strcmp(t->entry[i].type, "autofs") == 0 && path_is_within(point, t->entry[i].point))
                        return true;
        return false;
}

/* havend's own view of a file system can be read-only, so the options of the mount point do not count. */
static bool is_read_only(const struct mount_entry *e)
{
        return text_list_contains(e->super_options, "ro");
}

static void compare_mounts(struct inspection *in, const struct mount_table *t, const json_t *fstab,
                           const char *node, const json_t *peer)
{
        json_t *mounts = json_object_get(json_object_get(peer, "description"), "mounts"), *mount;
        char object[512];
        const char *point;

        json_object_foreach(mounts, point, mount)
        {
                const struct mount_entry *own = mount_find_by_path(t, point);
                const json_t *listed = json_object_get(fstab, point);
                const char *type = json_get_string(mount, "type");
                bool expected = listed ? json_is_true(listed) : text_has_word(NETWORK_TYPES, type);
                if (!expected || inspect_is_provided(in, point) || is_automounted(t, point))
                        continue;
                text_format(object, sizeof(object), "mount %s", point);
                if (!own)
                        inspect_report(in, "mount-differs", NULL, object,
                                       "nothing is mounted at %s, where %s has a file system of type %s",
                                       point, node, type);
                else if (is_read_only(own) && json_get_bool(mount, "writable"))
                        inspect_report(in, "mount-differs", NULL, object,
                                       "%s is read-only, but writable on %s", point, node);
        }
}

void inspect_mounts(struct inspection *in)
{
        struct mount_table t;
        const char *node;
        json_t *peer;

        int error = mount_table_read("/proc/self/mountinfo", &t);
        if (error < 0) {
                inspect_report_skipped(in, "mounts", "the mounts cannot be read: %s", strerror(-error));
                return;
        }
        json_t *fstab = read_fstab(), *mounts = json_object();
        for (const struct mount_entry *e = t.entry; e < t.entry + t.count; e++)
                if ((json_object_get(fstab, e->point) || text_has_word(NETWORK_TYPES, e->type)) &&
                    !inspect_is_provided(in, e->point) && !is_automounted(&t, e->point) &&
                    json_object_size(mounts) < MOUNTS_MAX)
                        json_object_set_new(
                                mounts, e->point,
                                json_pack("{s:s, s:b}", "type", e->type, "writable", !is_read_only(e)));
        json_object_set_new(in->description, "mounts", mounts);
        json_object_foreach(in->peers, node, peer)
        {
                if (!json_get_bool(peer, "has_scripts"))
                        compare_mounts(in, &t, fstab, node, peer);
        }
        json_decref(fstab);
        mount_table_free(&t);
}
