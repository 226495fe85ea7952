/* Determines whether a DRBD backing disk is an LVM logical volume, and how much space a snapshot of it
 * needs. */
#include "database/drbd/drbd.h"

#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>

/* Added to every snapshot for LVM's metadata and for rounding to extents. */
#define SNAPSHOT_OVERHEAD_BYTES (16U << 20)

/* A logical volume is a device mapper device whose UUID begins with "LVM-". */
bool drbd_disk_is_lvm_volume(const char *disk, struct stat *ret_at)
{
        char text[8] = "";

        if (stat(disk, ret_at) == -1 || !S_ISBLK(ret_at->st_mode))
                return false;
        (void)file_read_head(
                PATH_FORMAT("/sys/dev/block/%u:%u/dm/uuid", major(ret_at->st_rdev), minor(ret_at->st_rdev)),
                text, sizeof(text));
        return text_starts_with(text, "LVM-");
}

bool drbd_volume_parse(const char *text, struct drbd_volume *ret_volume)
{
        for (const char *at = text; *at; at += strcspn(at, "\n"), at += *at == '\n') {
                struct drbd_volume v = {0};
                if (sscanf(at, " %127[^/ \n]/%127[^/ \n]/%" SCNu64 "/%" SCNu64 "/%127[^/ \n]", v.group,
                           v.name, &v.size, &v.group_free_bytes, v.pool) < 4)
                        continue;
                *ret_volume = v;
                return true;
        }
        return false;
}

static uint64_t size_for_whole_volume(const struct drbd_volume *v)
{
        return v->size + v->size / 64 + SNAPSHOT_OVERHEAD_BYTES;
}

uint64_t drbd_snapshot_min_size(const struct drbd_volume *v, uint64_t differs)
{
        uint64_t size = 2 * differs + v->size / 10 + SNAPSHOT_OVERHEAD_BYTES;

        return size < size_for_whole_volume(v) ? size : size_for_whole_volume(v);
}

uint64_t drbd_snapshot_size(const struct drbd_volume *v, uint64_t differs)
{
        uint64_t all = size_for_whole_volume(v), minimum = drbd_snapshot_min_size(v, differs);

        return v->group_free_bytes >= all ? all : v->group_free_bytes >= minimum ? minimum : 0;
}
