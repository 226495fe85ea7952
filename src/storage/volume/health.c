/* Measures the space that a volume needs and has, reports its problems, and bounds the age of unsynced writes. */
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "storage/volume/metadata.h"
#include "storage/volume/volume.h"

#include <fcntl.h>
#include <ftw.h>
#include <inttypes.h>
#include <poll.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#define OPEN_DIRECTORIES_MAX 32
#define BYTES_PER_ENTRY      4096 /* Twice this has room for an inode, even if all files are empty. */
#define VOLUME_FULL_PERCENT  90
#define HOST_FULL_PERCENT    95
#define COPY_RESERVE         (4 * MIB)
#define FLUSH_INTERVAL_MS    1000
#define UNSYNCED_AGE_MAX_MS  5000

struct usage {
        uint64_t bytes, entries, files;
        char example[256]; /* A file that is not empty. */
};

static struct usage measured;

static int add_entry(const char *path, const struct stat *st, int type, struct FTW *where)
{
        measured.entries++;
        if (type == FTW_NS)
                return 0;
        measured.bytes += (uint64_t)st->st_blocks * 512 / (type == FTW_F ? MAX(st->st_nlink, 1) : 1);
        if (S_ISREG(st->st_mode) && st->st_size > 0 && measured.files++ == 0)
                text_copy(measured.example, sizeof(measured.example), path);
        return 0;
}

static struct usage measure(const char *path)
{
        measured = (struct usage){0};
        (void)nftw(path, add_entry, OPEN_DIRECTORIES_MAX, FTW_PHYS);
        return measured;
}

void health_measure_paths(const struct volume *v)
{
        uint64_t bytes = 0;
        unsigned placeholders = 0;

        for (char *const *path = v->paths; *path; path++) {
                const struct usage u = measure(*path);
                bytes += u.files > 0 ? u.bytes + u.entries * BYTES_PER_ENTRY : 0;
                placeholders += lgetxattr(*path, PLACEHOLDER_ATTRIBUTE, nullptr, 0) != -1;
        }
        volume_print_fact("placeholders", "%u", placeholders);
        volume_print_fact("data", "%" PRIu64, bytes);
}

void health_require_room(const char *path, int from, int to)
{
        const struct usage all = measure(PATH_FORMAT("%s/.", DESCRIPTOR_PATH(from)));
        const struct usage done = measure(PATH_FORMAT("%s/.", DESCRIPTOR_PATH(to)));
        struct statvfs disk = {0};

        volume_require(fstatvfs(to, &disk) == 0, "measure the free space for %s", path);
        uint64_t room = done.bytes + (uint64_t)disk.f_bavail * disk.f_frsize;
        uint64_t capacity = (uint64_t)disk.f_blocks * disk.f_frsize, inodes = done.entries + disk.f_favail;
        if (all.bytes + COPY_RESERVE > room || all.entries > inodes)
                volume_print_fact(
                        "needed", "%" PRIu64,
                        capacity + MAX(all.bytes - MIN(all.bytes, room),
                                       (all.entries - MIN(all.entries, inodes)) * 2 * BYTES_PER_ENTRY));
        if (all.bytes + COPY_RESERVE > room)
                agent_fail(AGENT_FAILED,
                           "a copy of %s needs %" PRIu64 " MiB, but only %" PRIu64 " MiB are free", path,
                           (all.bytes + COPY_RESERVE) / MIB + 1, room / MIB);
        if (disk.f_files > 0 && all.entries > inodes)
                agent_fail(AGENT_FAILED,
                           "a copy of %s needs %" PRIu64 " inodes, but only %" PRIu64 " are free", path,
                           all.entries, inodes);
}

/* The directories and empty files that the upgrade of a package creates are no loss. */
void health_check_placeholder(const char *path)
{
        const struct usage u = measure(path);

        if (u.files > 0)
                agent_report_problem("volume-written-on-standby", "",
                                     "%s was written on the standby, and is not in the volume", u.example);
}

static void check_space(const char *path, const char *subject, const char *code, unsigned limit)
{
        struct statvfs disk;

        if (statvfs(path, &disk) != 0 || disk.f_blocks == 0)
                return;
        uint64_t used = disk.f_blocks - disk.f_bfree;
        if (used * 100 >= (used + disk.f_bavail) * limit)
                agent_report_problem(code, "", "%s is more than %u%% full", subject, limit);
        else if (disk.f_files > 0 &&
                 (uint64_t)(disk.f_files - disk.f_favail) * 100 >= (uint64_t)disk.f_files * limit)
                agent_report_problem(code, "", "%s has used more than %u%% of its inodes", subject, limit);
}

/* A file system that compresses, such as ZFS, allocates nothing for the zeros with which the backing file was filled. */
void health_check_host(const struct volume *v)
{
        if (store_is_file(v)) {
                const struct store_room room = store_measure_room(v);
                if (store_read_size(v) > room.own + room.free)
                        agent_report_problem(
                                "volume-host-disk-full", "",
                                "the disk of %s has not reserved the volume's space, and lacks %" PRIu64
                                " MiB of it",
                                v->state_dir, (store_read_size(v) - room.own - room.free) / MIB + 1);
        }
        check_space(v->state_dir, PATH_FORMAT("the disk of %s", v->state_dir), "volume-host-disk-full",
                    HOST_FULL_PERCENT);
}

void health_check_filesystem(const struct volume *v)
{
        int64_t now = clock_now_ms(CLOCK_MONOTONIC);

        check_space(v->root, "the volume", "volume-full", VOLUME_FULL_PERCENT);
        if (now - file_read_number(PATH_FORMAT("%s/flushed", v->run_dir), now) > UNSYNCED_AGE_MAX_MS)
                agent_report_problem("volume-lagging", "",
                                     "unsynced writes need more than 5 s to reach the disks");
}

/* Returns one bit for each condition that cannot wait for the next periodic check. */
static unsigned find_urgent_conditions(const struct volume *v)
{
        return (damage_is_suspected(v) ? 1U : 0U) | (growth_is_needed(v) ? 2U : 0U);
}

/* The kernel alone would wait for 30 s. The file `flushed` has the time before which all writes are on disk. */
void health_flush_continuously(const struct volume *v)
{
        auto_close int root = open(v->root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        int64_t began = clock_now_ms(CLOCK_MONOTONIC), pause = FLUSH_INTERVAL_MS;

        volume_require(root != -1, "open %s", v->root);
        for (unsigned known = find_urgent_conditions(v);;) {
                (void)file_write_text(PATH_FORMAT("%s/flushed", v->run_dir), PATH_FORMAT("%" PRId64, began),
                                      0600);
                if (poll(&(struct pollfd){.fd = STDOUT_FILENO}, 1, (int)MAX(pause, 0)) > 0)
                        return;
                unsigned urgent = find_urgent_conditions(v);
                if (urgent & ~known)
                        return;
                known = urgent;
                began = clock_now_ms(CLOCK_MONOTONIC);
                volume_require(syncfs(root) == 0, "write to the volume");
                pause = began + FLUSH_INTERVAL_MS - clock_now_ms(CLOCK_MONOTONIC);
        }
}
