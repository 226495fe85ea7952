/* Finds out from the page cache whether a change has spared the old part of a file (cold.h). */
#include "mirror/integrity/cold.h"

#include "base/clock.h"
#include "mirror/integrity/repair.h"
#include "mirror/scan/content.h"

#include <linux/fiemap.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

/* The file's time at rest limits how often a program with direct I/O can cause a false alarm. */
#define REST_MIN_NS       (3600 * NS_PER_SECOND)
#define CHANGE_AGE_MAX_NS (60 * NS_PER_SECOND) /* The pages of an older write may have been evicted. */
#define PAGES_PER_STEP    4096

static bool is_uncached(int fd, uint64_t size, size_t page_size)
{
        unsigned char resident[PAGES_PER_STEP];

        for (uint64_t page = 0; page < size / page_size; page += PAGES_PER_STEP) {
                size_t count = (size_t)MIN(size / page_size - page, PAGES_PER_STEP);
                void *map = mmap(nullptr, count * page_size, PROT_READ, MAP_SHARED, fd,
                                 (off_t)(page * page_size));
                if (map == MAP_FAILED)
                        return false;
                bool is_known = mincore(map, count * page_size, resident) == 0;
                munmap(map, count * page_size);
                for (size_t i = 0; i < count; i++)
                        if (!is_known || resident[i] & 1)
                                return false;
        }
        return true;
}

/* A reflink, a hole or a preallocation replaces the content without the page cache. */
static bool begins_with_own_data(int fd)
{
        union {
                struct fiemap map;
                char space[sizeof(struct fiemap) + sizeof(struct fiemap_extent)];
        } u = {.map = {.fm_length = 1, .fm_extent_count = 1}};

        return ioctl(fd, FS_IOC_FIEMAP, &u) == 0 && u.map.fm_mapped_extents == 1 &&
               (u.map.fm_extents[0].fe_flags & ~(unsigned)FIEMAP_EXTENT_LAST) == 0;
}

bool cold_is_old_part_untouched(const struct scan *l, int fd, const struct manifest_row *old)
{
        size_t page_size = (size_t)sysconf(_SC_PAGESIZE);
        int64_t now = clock_now_ns(CLOCK_REALTIME);
        struct stat st;

        if (!l->timeline || l->is_initial || !old || old->item.type != ITEM_FILE ||
            old->item.size < page_size || old->ctime <= 0 || now - old->item.mtime < REST_MIN_NS ||
            tree_stat(l->tree, fd, "", &st) == -1)
                return false;
        /* With the old mtime, find_new_damage() can prove more. */
        return st.st_ino == old->inode && (uint64_t)st.st_size >= old->item.size &&
               item_timespec_ns(&st.st_mtim) != old->item.mtime &&
               now - item_timespec_ns(&st.st_ctim) < CHANGE_AGE_MAX_NS &&
               is_uncached(fd, old->item.size, page_size) && begins_with_own_data(fd);
}

/* An append uses the last, incomplete page, so the cache does not show whether the program has also overwritten the
 * end of the file, as tar does. A replica has the former end. */
static bool differs_only_at_end(struct scan *l, int fd, const struct damaged_file *d)
{
        uint64_t whole_pages = d->size - d->size % (uint64_t)sysconf(_SC_PAGESIZE);
        auto_close int end = whole_pages < d->size ? tree_create_scratch_file(l->tree) : -1;
        uint8_t hash[MIRROR_HASH_SIZE];

        if (end < 0 || !repair_fetch_end(l->mirror, d, whole_pages, end))
                return false;
        hash_begin(l->hash);
        bool is_read = content_hash_range(l, fd, 0, whole_pages) == 0 &&
                       content_hash_range(l, end, whole_pages, d->size) == 0;
        hash_end(l->hash, hash);
        return is_read && memcmp(hash, d->recorded, MIRROR_HASH_SIZE) == 0;
}

void cold_check_hash(struct scan *l, int fd, const char *dir, const struct manifest_row *old,
                     const uint8_t found[static MIRROR_HASH_SIZE])
{
        struct damaged_file d = {.inode = old->inode,
                                 .mtime = old->item.mtime,
                                 .size = old->item.size,
                                 .kind = DAMAGE_AMBIGUOUS};

        memcpy(d.recorded, old->item.hash, MIRROR_HASH_SIZE);
        memcpy(d.found, found, MIRROR_HASH_SIZE);
        if (memcmp(d.found, d.recorded, MIRROR_HASH_SIZE) != 0 &&
            !damage_get(d.inode, &(struct damaged_file){0}) && item_path_join(dir, old->name, d.path) &&
            !differs_only_at_end(l, fd, &d))
                (void)damage_put(&d);
}
