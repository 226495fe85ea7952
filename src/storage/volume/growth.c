/* Chooses the size of a volume that has no `size`. The primary announces the size that it wants and could provide. The
 * standby grows toward that size as far as it has room, and the primary then follows the standby. */
#include "storage/volume/volume.h"

#include <inttypes.h>
#include <sys/param.h>
#include <sys/statvfs.h>

static constexpr uint64_t GIB = 1024 * MIB;
/* The new space is written first, and is not usable until then. */
static constexpr uint64_t STEP_MAX = 8 * GIB;
static constexpr uint64_t STEP_MIN = 32 * MIB;
/* The node keeps a tenth of its disk, and at least this much of a disk that is four times as large. */
static constexpr uint64_t NODE_RESERVE_MIN = 2 * GIB;

/* Returns the space that the files need. A volume that runs out of inodes is as full as one that runs out of blocks. */
static uint64_t measure_demand(const struct volume *v, uint64_t *ret_capacity)
{
        struct statvfs fs = {0};

        volume_require(statvfs(v->root, &fs) == 0, "measure the free space in %s", v->root);
        *ret_capacity = (uint64_t)fs.f_blocks * fs.f_frsize;
        uint64_t for_inodes = *ret_capacity / MAX(fs.f_files, 1) * (fs.f_files - fs.f_favail);
        return MAX(MAX((uint64_t)(fs.f_blocks - fs.f_bavail) * fs.f_frsize, for_inodes), v->needed_size);
}

bool growth_is_needed(const struct volume *v)
{
        uint64_t capacity, demand = measure_demand(v, &capacity);

        return v->size_is_automatic && demand > capacity / 3 * 2;
}

/* Beside the reserve of the node, a tenth of the volume's size stays free for snapshots. */
uint64_t growth_limit_size(const struct volume *v, uint64_t wanted)
{
        uint64_t size = store_read_size(v);

        if (wanted < size + STEP_MIN)
                return MIN(wanted, size);
        const struct store_room room = store_measure_room(v);
        uint64_t reserve = MAX(MAX(room.total / 10, HOST_RESERVE), MIN(NODE_RESERVE_MIN, room.total / 4));
        uint64_t limit = (room.own + room.free - MIN(reserve, room.own + room.free)) / 11 * 10;
        uint64_t result = MIN(wanted, limit) / (4 * MIB) * (4 * MIB);
        return result + 4 * MIB >= size + STEP_MIN ? result : size;
}

void growth_print_wanted_size(const struct volume *v, uint64_t device_size)
{
        uint64_t capacity, demand = measure_demand(v, &capacity);
        uint64_t wanted = MIN(MAX(2 * demand, device_size + STEP_MIN), device_size + STEP_MAX);

        volume_print_fact("wanted", "%" PRIu64, growth_is_needed(v) ? growth_limit_size(v, wanted) : 0);
}
