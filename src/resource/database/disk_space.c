/* Compares the free space on a database's disks with a threshold, with hysteresis. */
#include "resource/database/disk_space.h"

#include "base/path.h"
#include "resource/database/protocol.h"

#include <stdint.h>
#include <sys/statvfs.h>

/* With less free space than this, the next log segment may not fit; PostgreSQL's segments are 16 MiB. */
#define FREE_BYTES_LOW_WATERMARK  (24ULL * 1024 * 1024)
#define FREE_BYTES_HIGH_WATERMARK (64ULL * 1024 * 1024)

static bool is_free_space_below(const char *path, uint64_t bytes)
{
        struct statvfs disk;

        return statvfs(path, &disk) == 0 && (uint64_t)disk.f_bavail * disk.f_frsize < bytes;
}

bool data_disk_is_nearly_full(const char *data, const char *log, bool was)
{
        uint64_t wanted = was ? FREE_BYTES_HIGH_WATERMARK : FREE_BYTES_LOW_WATERMARK;

        if (is_free_space_below(data, wanted))
                return true;
        return log != NULL && is_free_space_below(PATH_FORMAT("%s/%s", data, log), wanted);
}
