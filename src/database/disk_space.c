/* Measures the space on a database's disks (disk_space.h). */
#include "database/disk_space.h"

#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <ftw.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/statvfs.h>

/* With less free space than this, the next log segment may not fit; PostgreSQL's segments are 16 MiB. */
#define FREE_BYTES_LOW_WATERMARK  (24ULL * 1024 * 1024)
#define FREE_BYTES_HIGH_WATERMARK (64ULL * 1024 * 1024)
#define SMALL_FILE_BYTES          (1024ULL * 1024)
#define KEPT_COPIES_INTERVAL_MS   10000
#define EMPTY_DATABASE_MB_MAX     100
#define OPEN_DIRECTORIES_MAX      8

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
        return log != nullptr && is_free_space_below(PATH_FORMAT("%s/%s", data, log), wanted);
}

bool data_disk_is_full(const char *path)
{
        return is_free_space_below(path, SMALL_FILE_BYTES);
}

static dev_t measured_device;
static uint64_t measured_bytes;

static int add_file_size(const char *path, const struct stat *st, int type, struct FTW *where)
{
        if (type == FTW_F && (measured_device == 0 || st->st_dev == measured_device))
                measured_bytes += (uint64_t)st->st_blocks * 512;
        return 0;
}

uint64_t data_disk_usage(const glob_t *paths, dev_t device)
{
        measured_device = device;
        measured_bytes = 0;
        for (size_t i = 0; i < paths->gl_pathc; i++)
                (void)nftw(paths->gl_pathv[i], add_file_size, OPEN_DIRECTORIES_MAX, FTW_PHYS | FTW_MOUNT);
        return measured_bytes;
}

/* A node's first copy replaces the empty database of PostgreSQL's package, which alone is no problem. */
static void describe_kept_copies(const glob_t *kept, char text[static DATA_WARNING_SIZE])
{
        unsigned long long megabytes = data_disk_usage(kept, 0) / 1000000;

        text[0] = '\0';
        if (kept->gl_pathc > 1 || (kept->gl_pathc == 1 && (megabytes > EMPTY_DATABASE_MB_MAX ||
                                                           !text_ends_with(kept->gl_pathv[0], ".haven-old"))))
                text_format(text, DATA_WARNING_SIZE, "replaced copies of the database occupy %llu MB: %s%s",
                            megabytes, kept->gl_pathv[0], kept->gl_pathc > 1 ? " and others beside it" : "");
}

void data_disk_warn_of_kept_copies(struct data_context *d)
{
        static char text[DATA_WARNING_SIZE];
        static uint64_t next_check;
        static size_t count;
        char data[PATH_MAX];
        glob_t kept = {0};

        /* The measurement can take seconds, so it waits for a server that is settled in its role. */
        if (data_now_ms() >= next_check && d->observed.role == d->previous.role && !d->promoting &&
            (d->observed.role == DATA_ROLE_PRIMARY) == (d->desired.goal == DATA_GOAL_PRIMARY) &&
            realpath(d->settings.data, data) != nullptr) {
                next_check = data_now_ms() + KEPT_COPIES_INTERVAL_MS;
                (void)glob(PATH_FORMAT("%s/.haven/kept-*", data), 0, nullptr, &kept);
                (void)glob(PATH_FORMAT("%s.haven-old*", data), GLOB_APPEND, nullptr, &kept);
                if (kept.gl_pathc != count)
                        describe_kept_copies(&kept, text);
                count = kept.gl_pathc;
                globfree(&kept);
        }
        data_set_warning(d, DATA_WARN_COPIES_KEPT, text);
}
