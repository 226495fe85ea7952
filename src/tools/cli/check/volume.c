/* Finds out whether a volume can work on this machine (obstacles.h). */
#include "base/child/run.h"
#include "base/path.h"
#include "base/system/disk_protection.h"
#include "base/system/mount_visibility.h"
#include "base/text.h"
#include "resource/types/volume/settings.h"
#include "state/paths.h"
#include "storage/volume/metadata.h"
#include "tools/cli/check/obstacles.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#define TOOL_TIMEOUT span_s(10)
#define DRBD_MAJOR   147

/* A tool that does not answer in time proves nothing. */
static bool tool_fails(char *const *argv)
{
        char output[256];

        return child_run_tool(argv, TOOL_TIMEOUT, output, sizeof(output)) > 0;
}

static bool lacks_module(const char *name)
{
        return access(PATH_FORMAT("/sys/module/%s", name), F_OK) != 0 &&
               tool_fails((char *[]){"/sbin/modprobe", "--dry-run", (char *)name, nullptr});
}

static bool lacks_program(const char *name)
{
        return access(PATH_FORMAT("/usr/sbin/%s", name), X_OK) != 0 &&
               access(PATH_FORMAT("/sbin/%s", name), X_OK) != 0;
}

static bool find_missing_support(const struct volume_settings *s, char text[static OBSTACLE_TEXT_SIZE])
{
        const char *module = lacks_module("drbd")                          ? "drbd"
                             : !s->volume_group[0] && lacks_module("loop") ? "loop"
                                                                           : nullptr;

        if (module)
                text_format(text, OBSTACLE_TEXT_SIZE,
                            "the kernel module %s is not available; install it, or " VOLUME_MIRROR_ADVICE,
                            module);
        else if (access("/run/systemd/container", F_OK) == 0)
                text_copy(text, OBSTACLE_TEXT_SIZE,
                          "DRBD does not work in a container; " VOLUME_MIRROR_ADVICE);
        else if (lacks_program("drbdadm") || lacks_program("mkfs.ext4"))
                text_format(text, OBSTACLE_TEXT_SIZE, "the package %s is not installed",
                            lacks_program("drbdadm") ? "drbd-utils" : "e2fsprogs");
        else if (s->volume_group[0] && geteuid() == 0 &&
                 tool_fails((char *[]){"/sbin/lvm", "vgs", (char *)s->volume_group, nullptr}))
                text_format(
                        text, OBSTACLE_TEXT_SIZE,
                        "the volume group %s does not exist; create it, or remove 'volume-group' to use a file",
                        s->volume_group);
        else
                return false;
        return true;
}

static bool find_unusable_path(const struct mount_table *t, const char *path,
                               char text[static OBSTACLE_TEXT_SIZE])
{
        const struct mount_entry *at = mount_find_visible_at(t, path),
                                 *other = at ? at : mount_find_visible_below(t, path);
        char real[PATH_MAX];
        struct stat st;

        if ((other && major(other->device) == DRBD_MAJOR) || !realpath(path, real) || stat(real, &st) != 0)
                return false;
        if (!S_ISDIR(st.st_mode))
                text_format(text, OBSTACLE_TEXT_SIZE,
                            "%s is not a directory; list the directory that contains it", path);
        else if (strcmp(path, real) != 0)
                text_format(text, OBSTACLE_TEXT_SIZE, "%s leads through a symbolic link; list %s instead",
                            path, real);
        /* The read-only mount of a mirror is on the same device, and ends with the mirror. */
        else if (other && stat(PATH_FORMAT("%s/..", path), &st) == 0 && st.st_dev != other->device)
                text_format(text, OBSTACLE_TEXT_SIZE,
                            "%s is a mount point, which cannot be moved; list the directories in it instead",
                            other->point);
        else
                return false;
        return true;
}

bool cli_find_volume_obstacle(const struct config_resource *r, char text[static OBSTACLE_TEXT_SIZE])
{
        bool found = find_missing_support(config_as_volume(r), text);
        struct mount_table t;

        if (found || mount_table_read("/proc/self/mountinfo", &t) != 0)
                return found;
        for (char *const *path = config_volume_paths(r); *path && !found; path++)
                found = find_unusable_path(&t, *path, text);
        mount_table_free(&t);
        return found;
}

static bool is_in_volume(const char *path)
{
        struct stat st;

        return (stat(path, &st) == 0 && major(st.st_dev) == DRBD_MAJOR) ||
               getxattr(path, PLACEHOLDER_ATTRIBUTE, nullptr, 0) != -1;
}

static bool would_lose_protection(const struct volume_settings *s, const char *path,
                                  char text[static OBSTACLE_TEXT_SIZE])
{
        char directory[PATH_MAX] = "";

        (void)path_database_state_dir(PATH_STATE_DEFAULT, directory);
        if (!s->accepts_no_quotas && quotas_are_enforced(path))
                text_format(text, OBSTACLE_TEXT_SIZE, VOLUME_QUOTA_REFUSAL, path);
        else if (!s->accepts_unencrypted && encryption_is_used_in(path) &&
                 (s->volume_group[0] ? encryption_of_volume_group(s->volume_group)
                                     : encryption_of_directory(directory)) != ENCRYPTION_FULL)
                text_format(
                        text, OBSTACLE_TEXT_SIZE,
                        "%s is encrypted, but the backing store in %s would not be; " VOLUME_ENCRYPTION_ADVICE,
                        path, s->volume_group[0] ? s->volume_group : directory);
        else
                return false;
        return true;
}

bool cli_find_lost_protection(const struct config_resource *r, char text[static OBSTACLE_TEXT_SIZE])
{
        for (char *const *path = config_volume_paths(r); *path && geteuid() == 0; path++)
                if (!is_in_volume(*path) && would_lose_protection(config_as_volume(r), *path, text))
                        return true;
        return false;
}

bool cli_kernel_supports_volumes(void)
{
        return access("/run/systemd/container", F_OK) != 0 && !lacks_module("drbd") && !lacks_module("loop");
}

bool cli_can_move_into_volume(const char *path)
{
        char text[OBSTACLE_TEXT_SIZE];
        struct mount_table t;

        if (mount_table_read("/proc/self/mountinfo", &t) != 0)
                return false;
        bool is_unusable = find_unusable_path(&t, path, text);
        mount_table_free(&t);
        return !is_unusable;
}
