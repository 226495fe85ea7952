/* Exchanges a directory with its placeholder, and keeps the originals (local_path.h). Nothing here deletes a file. */
#include "storage/volume/local_path.h"

#include "base/cleanup.h"
#include "base/path.h"
#include "base/text.h"
#include "storage/volume/metadata.h"
#include "storage/volume/volume.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#define DIRECTORY_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

const char *local_path_format_side(const char *path, char side_path[static PATH_MAX])
{
        const char *slash = strrchr(path, '/');

        text_format(side_path, PATH_MAX, "%.*s/.%s.haven", (int)(slash - path), path, slash + 1);
        return side_path;
}

static const char *side_name(const struct local_path *p)
{
        return strrchr(p->side_path, '/') + 1;
}

static int open_or_create(int parent, const char *name, mode_t mode, const char *label)
{
        int fd = openat(parent, name, DIRECTORY_FLAGS);

        if (fd == -1 && errno == ENOENT && mkdirat(parent, name, mode) == 0 && fsync(parent) == 0)
                fd = openat(parent, name, DIRECTORY_FLAGS);
        if (fd == -1 && (errno == ENOTDIR || errno == ELOOP))
                agent_fail(AGENT_FAILED,
                           "cannot use %s: '%s' is a symbolic link or a file, and not a directory", label,
                           name);
        volume_require(fd != -1, "open %s", label);
        return fd;
}

static void open_side(struct local_path *p)
{
        struct stat st;

        if (p->side != -1)
                return;
        p->side = open_or_create(p->parent, side_name(p), 0700, p->side_path);
        if (fstat(p->side, &st) != 0 || st.st_uid != geteuid() || st.st_mode & 077)
                agent_fail(AGENT_FAILED, "cannot use %s: it must belong to root and have the mode 700",
                           p->side_path);
}

int local_path_open_directory(const struct local_path *p)
{
        return open_or_create(p->parent, p->name, 0755, p->path);
}

struct local_path local_path_open(const char *path)
{
        struct local_path p = {
                .path = path, .name = path + 1, .parent = open("/", DIRECTORY_FLAGS), .side = -1};
        char component[NAME_MAX + 1];

        for (const char *slash; (slash = strchr(p.name, '/')); p.name = slash + 1) {
                auto_close int above = p.parent;
                text_format(component, sizeof(component), "%.*s", (int)(slash - p.name), p.name);
                p.parent = open_or_create(above, component, 0755, path);
        }
        close(local_path_open_directory(&p));
        (void)local_path_format_side(path, p.side_path);
        return p;
}

void local_path_close(struct local_path *p)
{
        if (p->side != -1)
                (void)unlinkat(p->parent, side_name(p), AT_REMOVEDIR);
        cleanup_close(&p->side);
        cleanup_close(&p->parent);
}

int local_path_open_side_entry(struct local_path *p, const char *name)
{
        open_side(p);
        return open_or_create(p->side, name, 0700, p->side_path);
}

/* The side directory is opened only if it is needed, so that a `chown -R` of the parent does not prevent a start. */
bool local_path_has_side_entry(struct local_path *p, const char *name)
{
        if (!volume_has_entry(p->parent, PATH_FORMAT("%s/%s", side_name(p), name)))
                return false;
        open_side(p);
        return true;
}

/* Returns whether the path is a placeholder. If so, undoes the protection that it has during a switch. */
static bool unlock_placeholder(const struct local_path *p)
{
        auto_close int fd = local_path_open_directory(p);

        if (fgetxattr(fd, PLACEHOLDER_ATTRIBUTE, nullptr, 0) == -1) {
                volume_require(errno == ENODATA, "read the extended attributes of %s", p->path);
                return false;
        }
        volume_require(metadata_change_flags(fd, FS_IMMUTABLE_FL, 0), "change the flags of %s", p->path);
        return true;
}

void local_path_lock_placeholder(const struct local_path *p)
{
        auto_close int fd = local_path_open_directory(p);

        if (unlock_placeholder(p))
                (void)metadata_change_flags(fd, FS_IMMUTABLE_FL, FS_IMMUTABLE_FL);
}

static void exchange(const struct local_path *p)
{
        volume_require(renameat2(p->parent, p->name, p->side, SIDE_SWITCHING, RENAME_EXCHANGE) == 0 &&
                               fsync(p->parent) == 0 && fsync(p->side) == 0,
                       "move %s to %s", p->path, p->side_path);
}

/* Removes SIDE_SWITCHING if it is empty, and otherwise gives it a permanent name. */
static void keep_replaced_directory(struct local_path *p)
{
        char name[64];
        struct tm at;

        if (!local_path_has_side_entry(p, SIDE_SWITCHING))
                return;
        if (unlinkat(p->side, SIDE_SWITCHING, AT_REMOVEDIR) != 0) {
                time_t now = time(nullptr);
                do {
                        strftime(name, sizeof(name), SIDE_ORIGINAL "%Y%m%d-%H%M%S", gmtime_r(&now, &at));
                        now++;
                } while (volume_has_entry(p->side, name));
                volume_require(renameat(p->side, SIDE_SWITCHING, p->side, name) == 0, "write to %s",
                               p->side_path);
                agent_log_event("this node's former files of %s are kept in %s/%s", p->path, p->side_path,
                                name);
        }
        volume_require(fsync(p->side) == 0, "write to %s", p->side_path);
}

void local_path_withdraw(struct local_path *p)
{
        auto_close int directory = local_path_open_directory(p);
        struct stat st;

        keep_replaced_directory(p);
        /* The directory can be the placeholder of a path that was removed from a volume on another node. */
        if (unlock_placeholder(p))
                volume_require(fremovexattr(directory, PLACEHOLDER_ATTRIBUTE) == 0 && fsync(directory) == 0,
                               "change %s", p->path);
        auto_close int placeholder = local_path_open_side_entry(p, SIDE_SWITCHING);
        volume_require(fstat(directory, &st) == 0 && metadata_copy(directory, &st, placeholder) &&
                               fsetxattr(placeholder, PLACEHOLDER_ATTRIBUTE, "1", 1, 0) == 0 &&
                               fsync(placeholder) == 0,
                       "create a directory in %s", p->side_path);
        exchange(p);
}

void local_path_restore(struct local_path *p)
{
        if (local_path_has_side_entry(p, SIDE_SWITCHING) && unlock_placeholder(p))
                exchange(p);
        keep_replaced_directory(p);
}

void local_path_retire(struct local_path *p)
{
        if (!unlock_placeholder(p))
                local_path_withdraw(p);
        keep_replaced_directory(p);
}

void local_path_install_copy(struct local_path *p)
{
        local_path_retire(p);
        volume_require(renameat(p->side, SIDE_RETURNING, p->side, SIDE_SWITCHING) == 0, "write to %s",
                       p->side_path);
        exchange(p);
        keep_replaced_directory(p);
}
