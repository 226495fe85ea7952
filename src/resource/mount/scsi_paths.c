/* The part of haven-mount that walks sysfs from a block device down to its SCSI paths. */
#include "resource/mount/scsi_paths.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

/* Maximum number of stacked devices to follow. A volume on a partition of a multipath device has four
 * levels. */
#define DEVICE_STACK_DEPTH_MAX 8
#define WWID_SIZE              256

struct path_search {
        struct scsi_paths *paths;
        char wwid[WWID_SIZE]; /* WWID of the disk that the first path leads to. */
        bool multipath;       /* The device is, or lies on, a multipath device. */
        char *error_text;
};

/* Gets the name of the i-th entry of DIRECTORY/WHICH/, or "" if there are no more. */
static void get_directory_entry(const char *directory, const char *which, size_t i,
                                char name[static NAME_MAX + 1])
{
        name[0] = '\0';
        auto_closedir DIR *d = opendir(PATH_FORMAT("%s/%s", directory, which));
        for (const struct dirent *e; (e = directory_next(d));)
                if (e->d_name[0] != '.' && i-- == 0) {
                        text_copy(name, NAME_MAX + 1, e->d_name);
                        break;
                }
}

static size_t count_partitions(const char *directory)
{
        auto_closedir DIR *d = opendir(directory);
        size_t count = 0;

        for (const struct dirent *e; (e = directory_next(d));) {
                count += e->d_name[0] != '.' &&
                         access(PATH_FORMAT("%s/%s/partition", directory, e->d_name), F_OK) == 0;
        }
        return count;
}

static int __attribute__((format(printf, 3, 4)))
set_error(const struct path_search *s, int error, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(s->error_text, SCSI_PATHS_ERROR_SIZE, format, args);
        va_end(args);
        return error;
}

static int add_disk_path(struct path_search *s, const char *directory, const char *name)
{
        struct scsi_paths *p = s->paths;
        char wwid[WWID_SIZE] = "";

        if (count_partitions(directory) > 1)
                return set_error(
                        s, -EMLINK,
                        "%s has several partitions, but a SCSI reservation covers the whole disk; use a dedicated disk",
                        name);
        (void)file_read(PATH_FORMAT("%s/device/wwid", directory), wwid, sizeof(wwid) - 1);
        if (p->count > 0 && strcmp(wwid, s->wwid) != 0)
                return set_error(
                        s, -EMLINK,
                        "the device spans several disks (including %s), but a SCSI reservation covers only one disk",
                        name);
        if (p->count > 0 && !wwid[0] && !s->multipath)
                return set_error(
                        s, -EMLINK,
                        "%s and %s report no WWID, so haven cannot verify that they are the same disk",
                        p->name[0], name);
        if (p->count == SCSI_PATHS_MAX)
                return set_error(
                        s, -E2BIG,
                        "the device has more than 32 SCSI paths, which is the limit; %s is the first path over the limit",
                        name);
        text_copy(s->wwid, sizeof(s->wwid), wwid);
        int fd = open(PATH_FORMAT("/dev/%s", name), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        if (fd == -1)
                return 0; /* Skip a path that is down. */
        text_copy(p->name[p->count], sizeof(p->name[0]), name);
        p->fd[p->count++] = fd;
        return 0;
}

/* Returns true if the sysfs `directory` belongs to a multipath device. multipathd gives its devices the UUID
 * prefix "mpath-". A multipath device that was made with dmsetup lacks the prefix, but is the only type of
 * device-mapper device with request queues (the directory mq). */
static bool is_multipath(const char *directory)
{
        char uuid[NAME_MAX];

        ssize_t n = file_read(PATH_FORMAT("%s/dm/uuid", directory), uuid, sizeof(uuid));
        if (n < 0)
                return false;
        return (n >= 6 && text_starts_with(uuid, "mpath-")) ||
               access(PATH_FORMAT("%s/mq", directory), F_OK) == 0;
}

static int walk_device_stack(struct path_search *s, const char *directory, int depth)
{
        char real[PATH_MAX], path[PATH_MAX], name[NAME_MAX + 1];
        int error = 0;

        if (depth == DEVICE_STACK_DEPTH_MAX || !realpath(directory, real))
                return set_error(s, -ENODEV, "cannot find the physical disks that underlie %s", directory);
        text_format(path, sizeof(path), "%s/partition", real);
        if (access(path, F_OK) == 0)
                *strrchr(real, '/') = '\0';
        s->multipath |= is_multipath(real);
        get_directory_entry(real, "slaves", 0, name);
        if (!name[0])
                return add_disk_path(s, real, strrchr(real, '/') + 1);
        for (size_t i = 0; name[0] && !error; get_directory_entry(real, "slaves", ++i, name)) {
                text_format(path, sizeof(path), "%s/slaves/%s", real, name);
                error = walk_device_stack(s, path, depth + 1);
        }
        return error;
}

int scsi_paths_open(dev_t device, struct scsi_paths *ret_paths, char why[static SCSI_PATHS_ERROR_SIZE])
{
        struct path_search s = {.paths = ret_paths, .error_text = why};
        char path[64];

        ret_paths->count = 0;
        why[0] = '\0';
        snprintf(path, sizeof(path), "/sys/dev/block/%u:%u", major(device), minor(device));
        int error = walk_device_stack(&s, path, 0);
        if (!error && ret_paths->count == 0)
                error = set_error(&s, -ENODEV, "%s", "none of the disk's SCSI devices (paths) can be opened");
        if (error)
                scsi_paths_close(ret_paths);
        return error;
}

void scsi_paths_close(struct scsi_paths *p)
{
        while (p->count > 0)
                close(p->fd[--p->count]);
}
