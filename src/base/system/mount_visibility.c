/* Determines from the parent IDs in a mount table which mounts are visible and which are hidden by other
 * mounts. */
#include "base/system/mount_visibility.h"

#include "base/path.h"
#include "base/text.h"

#include <string.h>

static const struct mount_entry *find_parent_mount(const struct mount_table *t, const struct mount_entry *e)
{
        for (size_t i = 0; e->parent != e->id && i < t->count; i++)
                if (t->entry[i].id == e->parent)
                        return &t->entry[i];
        return nullptr;
}

/* Returns a mount that is mounted directly on the mount with the ID `parent`, and that the kernel enters when
 * it resolves `path`. Returns NULL if there is none. If `except` is not NULL, that mount is ignored, and so
 * are mounts whose mount point is exactly `path`. Mounts on "/" are always ignored, because path resolution
 * starts at the root of the process and never enters a mount on top of that root. */
static const struct mount_entry *find_child_mount_on_path(const struct mount_table *t, int parent,
                                                          const char *path, const struct mount_entry *except)
{
        for (size_t i = 0; i < t->count; i++) {
                const struct mount_entry *m = &t->entry[i];
                if (m != except && m->parent == parent && m->id != parent && strcmp(m->point, "/") != 0 &&
                    path_is_within(path, m->point) && (!except || strcmp(m->point, path) != 0))
                        return m;
        }
        return nullptr;
}

/* Looks for a mount on top of `e`, and then for a mount that hides `e` or one of its ancestors from higher up
 * in the path. The search follows the parent IDs, because the order of the table does not show which mount
 * hides which: a mount can be moved, and the root is often listed after /proc. */
const struct mount_entry *mount_find_overmount(const struct mount_table *t, const struct mount_entry *e)
{
        const struct mount_entry *cover = find_child_mount_on_path(t, e->id, e->point, nullptr);

        for (size_t depth = 0; !cover && e && depth < t->count; depth++) {
                cover = find_child_mount_on_path(t, e->parent, e->point, e);
                e = find_parent_mount(t, e);
        }
        return cover;
}

const struct mount_entry *mount_find_visible_at(const struct mount_table *t, const char *path)
{
        for (size_t i = t->count; i-- > 0;)
                if (strcmp(t->entry[i].point, path) == 0 && !mount_find_overmount(t, &t->entry[i]))
                        return &t->entry[i];
        return nullptr;
}

static bool is_pseudo_file_system(const struct mount_entry *e)
{
        return text_list_contains(
                "binfmt_misc,bpf,cgroup,cgroup2,configfs,debugfs,devpts,fusectl,nfsd,nsfs,proc,"
                "rpc_pipefs,securityfs,selinuxfs,sysfs,tracefs",
                e->type);
}

const struct mount_entry *mount_find_visible_below(const struct mount_table *t, const char *directory)
{
        for (size_t i = 0; i < t->count; i++) {
                const struct mount_entry *e = &t->entry[i];
                if (path_is_within(e->point, directory) && strcmp(e->point, directory) != 0 &&
                    !is_pseudo_file_system(e) && !mount_find_overmount(t, e))
                        return e;
        }
        return nullptr;
}
