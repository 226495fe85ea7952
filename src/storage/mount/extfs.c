/* Parses the superblock and the multiple mount protection block of ext2, ext3 and ext4 for haven-mount. */
#include "storage/mount/extfs.h"

#include <endian.h>
#include <stdckdint.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define IO_BLOCK_SIZE 4096 /* Size of each read. It is valid for O_DIRECT on any disk. */

/* Offsets in the superblock, which begins at byte 1024. */
enum {
        SB_MOUNT_COUNT = 0x34,
        SB_MAX_MOUNT_COUNT = 0x36,
        SB_MAGIC = 0x38,
        SB_STATE = 0x3a,
        SB_LAST_CHECK = 0x40,
        SB_CHECK_INTERVAL = 0x44,
        SB_FEATURE_COMPAT = 0x5c,
        SB_FEATURE_INCOMPAT = 0x60,
        SB_LOG_BLOCK_SIZE = 0x18,
        SB_MMP_INTERVAL = 0x166,
        SB_MMP_BLOCK = 0x168
};
#define EXT_MAGIC           0xef53
#define STATE_VALID         1
#define STATE_ERROR         2
#define FEATURE_HAS_JOURNAL 0x4
#define FEATURE_MMP         0x100

/* Offsets in the multiple mount protection (MMP) block. */
enum { MMP_SEQUENCE = 4, MMP_TIME = 8, MMP_NODE = 16 };
#define MMP_MAGIC          0x004d4d50
#define MMP_SEQUENCE_CLEAN 0xff4d4d50u
/* The kernel's default interval between updates of the MMP block, in seconds. */
#define MMP_DEFAULT_INTERVAL_S 5

static uint16_t load_le16(const uint8_t *at)
{
        uint16_t n;

        memcpy(&n, at, sizeof(n));
        return le16toh(n);
}

static uint32_t load_le32(const uint8_t *at)
{
        uint32_t n;

        memcpy(&n, at, sizeof(n));
        return le32toh(n);
}

static bool is_fsck_needed(const uint8_t *super)
{
        int16_t max_mount_count = (int16_t)load_le16(super + SB_MAX_MOUNT_COUNT);
        uint32_t interval = load_le32(super + SB_CHECK_INTERVAL), state = load_le16(super + SB_STATE);
        bool journal = load_le32(super + SB_FEATURE_COMPAT) & FEATURE_HAS_JOURNAL;

        return (state & STATE_ERROR) || (!journal && !(state & STATE_VALID)) ||
               (max_mount_count > 0 && load_le16(super + SB_MOUNT_COUNT) >= max_mount_count) ||
               (interval > 0 &&
                (int64_t)load_le32(super + SB_LAST_CHECK) + interval < (int64_t)time(nullptr));
}

static void read_mmp_block(int fd, uint64_t at, uint8_t *bytes, struct extfs_state *e)
{
        if (pread(fd, bytes, IO_BLOCK_SIZE, (off_t)(at - at % IO_BLOCK_SIZE)) != IO_BLOCK_SIZE)
                return;
        const uint8_t *mmp = bytes + at % IO_BLOCK_SIZE;
        e->sequence = load_le32(mmp + MMP_SEQUENCE);
        memcpy(&e->time, mmp + MMP_TIME, sizeof(e->time));
        if (load_le32(mmp) != MMP_MAGIC || e->sequence == MMP_SEQUENCE_CLEAN)
                return;
        memcpy(e->owner, mmp + MMP_NODE, sizeof(e->owner) - 1);
        if (!e->owner[0])
                strcpy(e->owner, "?");
}

bool extfs_read_state(int fd, struct extfs_state *ret_ext)
{
        static alignas(IO_BLOCK_SIZE) uint8_t bytes[IO_BLOCK_SIZE];
        struct extfs_state e = {0};

        const uint8_t *super = bytes + 1024;
        bool is = pread(fd, bytes, IO_BLOCK_SIZE, 0) == IO_BLOCK_SIZE &&
                  load_le16(super + SB_MAGIC) == EXT_MAGIC;
        if (is) {
                uint64_t block;
                memcpy(&block, super + SB_MMP_BLOCK, sizeof(block));
                e.mmp = load_le32(super + SB_FEATURE_INCOMPAT) & FEATURE_MMP;
                e.interval = load_le16(super + SB_MMP_INTERVAL);
                e.interval = e.interval ? e.interval : MMP_DEFAULT_INTERVAL_S;
                e.needs_fsck = is_fsck_needed(super);
                uint64_t size = 1024ULL << (load_le32(super + SB_LOG_BLOCK_SIZE) & 15);
                off_t offset;
                if (e.mmp && !ckd_mul(&offset, le64toh(block), size))
                        read_mmp_block(fd, (uint64_t)offset, bytes, &e);
        }
        *ret_ext = e;
        return is;
}
