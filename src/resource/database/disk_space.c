/* Compares the free space on a database's disks with a threshold, with hysteresis. */
#include "resource/database/disk_space.h"

#include "base/text.h"
#include "resource/database/protocol.h"

#include <stdint.h>
#include <sys/statvfs.h>

/* With less free space than this, the next log segment may not fit; PostgreSQL's segments are 16 MiB. */
#define LEAST  (24ULL * 1024 * 1024)
#define PLENTY (64ULL * 1024 * 1024)

static bool has_less(const char *path, uint64_t bytes)
{
        struct statvfs disk;

        return statvfs(path, &disk) == 0 && (uint64_t)disk.f_bavail * disk.f_frsize < bytes;
}

bool data_room_is_full(const char *data, const char *log, bool was)
{
        uint64_t wanted = was ? PLENTY : LEAST;
        char path[DATA_PATH + 32];

        if (has_less(data, wanted))
                return true;
        return log != NULL && text_format(path, sizeof(path), "%s/%s", data, log) > 0 &&
               has_less(path, wanted);
}
