/* The part of haven-mount that collects the mounts of a device from the mount table and unmounts them
 * safely. */
#include "storage/mount/subtree.h"

#include "base/path.h"
#include "base/system/mount_visibility.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

/* The resource's mount point. If empty, subtree_read() returns only the device's own mounts, and nothing that
 * is mounted below them. */
static char mount_point[PATH_MAX];

void subtree_set_mount_point(const char *directory)
{
        text_copy(mount_point, sizeof(mount_point), directory);
}

static const struct mount_entry *find_mount_by_id(const struct mount_subtree *s, int id)
{
        for (size_t i = 0; i < s->count; i++)
                if (s->entry[i]->id == id)
                        return s->entry[i];
        return nullptr;
}

bool subtree_has_mount_id(const struct mount_subtree *s, int id)
{
        return find_mount_by_id(s, id) != nullptr;
}

bool subtree_has_path(const struct mount_subtree *s, const char *path)
{
        for (size_t i = 0; i < s->count; i++)
                if (path_is_within(path, s->entry[i]->point))
                        return true;
        return false;
}

int subtree_read(pid_t pid, dev_t device, struct mount_subtree *ret)
{
        const char *path = pid == getpid() ? "/proc/self/mountinfo" : PATH_FORMAT("/proc/%d/mountinfo", pid);

        *ret = (struct mount_subtree){.device = device};
        int error = mount_table_read(path, &ret->table);
        if (error)
                return error;
        struct mount_table *t = &ret->table;
        ret->entry = calloc(t->count + 1, sizeof(struct mount_entry *));
        if (!ret->entry)
                abort();
        for (size_t i = 0; i < t->count; i++)
                if (mount_matches_device(&t->entry[i], device))
                        ret->entry[ret->count++] = &t->entry[i];
        for (size_t k = 0; ret->entry[k] && mount_point[0]; k++) {
                const struct mount_entry *parent = ret->entry[k];
                for (size_t i = 0; i < t->count && path_is_within(parent->point, mount_point); i++)
                        if (t->entry[i].parent == parent->id && !find_mount_by_id(ret, t->entry[i].id))
                                ret->entry[ret->count++] = &t->entry[i];
        }
        return 0;
}

void subtree_free(struct mount_subtree *s)
{
        mount_table_free(&s->table);
        free(s->entry);
        *s = (struct mount_subtree){0};
}

/* Changes into the parent directory of a mount point, verifies that it is the expected directory, and returns
 * the mount point's name relative to it. The caller unmounts by that name instead of by the full path. Users
 * may own the directories above a mount point, and could replace one with a symbolic link to make root
 * unmount something else. Returns NULL and sets errno if the path does not lead to this mount. */
static const char *chdir_to_parent(const struct mount_entry *e)
{
        char parent[PATH_MAX], actual[PATH_MAX];
        const char *slash = strrchr(e->point, '/');
        struct statx st;

        if (!slash || !slash[1]) {
                errno = EBUSY; /* Refuse to unmount "/". The kernel would remount it read-only instead. */
                return nullptr;
        }
        text_format(parent, sizeof(parent), "%.*s", slash == e->point ? 1 : (int)(slash - e->point),
                    e->point);
        if (chdir(parent) == -1 || !getcwd(actual, sizeof(actual)))
                return nullptr;
        /* Ignore a failure of statx(). It fails on a file system that the kernel has shut down, which must
         * still be unmounted. */
        bool is_other = statx(AT_FDCWD, slash + 1, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC,
                              STATX_MNT_ID, &st) == 0 &&
                        st.stx_mask & STATX_MNT_ID && (int)st.stx_mnt_id != e->id;
        errno = ENOENT;
        return strcmp(parent, actual) == 0 && !is_other ? slash + 1 : nullptr;
}

/* Keeps the unmount of `e` from propagating to other mounts. After "mount --rbind /dev /srv/data/chroot/dev",
 * for example, unmounting the copy of /dev/pts would otherwise also unmount the machine's own /dev/pts.
 *
 * Nothing is done if the parent of `e` is the resource's own file system. Otherwise the parent is made a
 * slave mount, which propagates nothing. A parent that is hidden by another mount cannot be reached by its
 * path, so the change is then applied recursively to its nearest visible ancestor. Returns 0 or a negative
 * errno. */
static int prevent_unmount_propagation(const struct mount_subtree *s, const struct mount_entry *e)
{
        const struct mount_entry *above = find_mount_by_id(s, e->parent);

        if (!above || mount_matches_device(above, s->device))
                return 0;
        for (size_t depth = 0; above && mount_find_overmount(&s->table, above); depth++)
                above = depth < s->count ? find_mount_by_id(s, above->parent) : nullptr;
        if (!above)
                return -EBUSY;
        const char *name = chdir_to_parent(above);
        return name && mount("none", name, nullptr, MS_REC | MS_SLAVE, nullptr) == 0 ? 0 : -errno;
}

static int unmount_entry(const struct mount_subtree *s, const struct mount_entry *e)
{
        int error = prevent_unmount_propagation(s, e);

        if (!error) {
                const char *name = chdir_to_parent(e);
                error = name && umount2(name, UMOUNT_NOFOLLOW) == 0 ? 0 : -errno;
        }
        (void)!chdir("/");
        return error;
}

static bool has_no_submounts(const struct mount_subtree *s, const struct mount_entry *e)
{
        for (size_t i = 0; i < s->count; i++)
                if (s->entry[i]->parent == e->id)
                        return false;
        return true;
}

int subtree_unmount_one(const struct mount_subtree *s, char failed[static PATH_MAX])
{
        int error = 0;

        text_copy(failed, PATH_MAX, s->count > 0 ? s->entry[0]->point : "");
        for (size_t i = s->count; i-- > 0;) {
                const struct mount_entry *e = s->entry[i];
                if (!has_no_submounts(s, e) || mount_find_overmount(&s->table, e))
                        continue;
                int result = unmount_entry(s, e);
                if (result == 0)
                        return 0;
                if (!error) {
                        error = result;
                        text_copy(failed, PATH_MAX, e->point);
                }
        }
        return error ? error : -EBUSY;
}
