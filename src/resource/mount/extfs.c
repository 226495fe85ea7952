/* Parses the superblock and the multiple mount protection block of ext2, ext3 and ext4 for haven-mount. */
#include "resource/mount/extfs.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define BLOCK 4096 /* Size of each read. It is valid for O_DIRECT on any disk. */

/* Offsets in the superblock, which begins at byte 1024. */
enum {
        MOUNTS = 0x34,
        MOUNTS_MAX = 0x36,
        MAGIC = 0x38,
        STATE = 0x3a,
        CHECKED = 0x40,
        CHECK_INTERVAL = 0x44,
        COMPATIBLE = 0x5c,
        INCOMPATIBLE = 0x60,
        BLOCK_BITS = 0x18,
        MMP_INTERVAL = 0x166,
        MMP_BLOCK = 0x168
};
#define EXT_MAGIC   0xef53
#define STATE_VALID 1
#define STATE_ERROR 2
#define HAS_JOURNAL 0x4
#define HAS_MMP     0x100

/* Offsets in the MMP block. */
enum { MMP_SEQUENCE = 4, MMP_TIME = 8, MMP_NODE = 16 };
#define MMP_MAGIC       0x004d4d50
#define MMP_CLEAN       0xff4d4d50u
#define MMP_INTERVAL_OF 5 /* The kernel's default interval, in seconds. */

static uint16_t half(const uint8_t *at)
{
        uint16_t n;

        memcpy(&n, at, sizeof(n));
        return le16toh(n);
}

static uint32_t word(const uint8_t *at)
{
        uint32_t n;

        memcpy(&n, at, sizeof(n));
        return le32toh(n);
}

static bool asks_for_check(const uint8_t *super)
{
        int16_t most = (int16_t)half(super + MOUNTS_MAX);
        uint32_t interval = word(super + CHECK_INTERVAL), state = half(super + STATE);
        bool journal = word(super + COMPATIBLE) & HAS_JOURNAL;

        return (state & STATE_ERROR) || (!journal && !(state & STATE_VALID)) ||
               (most > 0 && half(super + MOUNTS) >= most) ||
               (interval > 0 && (int64_t)word(super + CHECKED) + interval < (int64_t)time(NULL));
}

static void read_guard(int fd, uint64_t at, uint8_t *bytes, struct ext *e)
{
        if (pread(fd, bytes, BLOCK, (off_t)(at - at % BLOCK)) != BLOCK)
                return;
        const uint8_t *mmp = bytes + at % BLOCK;
        e->sequence = word(mmp + MMP_SEQUENCE);
        memcpy(&e->time, mmp + MMP_TIME, sizeof(e->time));
        if (word(mmp) != MMP_MAGIC || e->sequence == MMP_CLEAN)
                return;
        memcpy(e->owner, mmp + MMP_NODE, sizeof(e->owner) - 1);
        if (!e->owner[0])
                strcpy(e->owner, "?");
}

bool ext_read(int fd, struct ext *ret_ext)
{
        uint8_t *bytes = aligned_alloc(BLOCK, BLOCK);
        struct ext e = {0};

        if (!bytes)
                abort();
        const uint8_t *super = bytes + 1024;
        bool is = pread(fd, bytes, BLOCK, 0) == BLOCK && half(super + MAGIC) == EXT_MAGIC;
        if (is) {
                uint64_t block;
                memcpy(&block, super + MMP_BLOCK, sizeof(block));
                e.mmp = word(super + INCOMPATIBLE) & HAS_MMP;
                e.interval = half(super + MMP_INTERVAL);
                e.interval = e.interval ? e.interval : MMP_INTERVAL_OF;
                e.asks_for_check = asks_for_check(super);
                uint64_t size = 1024ULL << (word(super + BLOCK_BITS) & 15);
                if (e.mmp)
                        read_guard(fd, le64toh(block) * size, bytes, &e);
        }
        free(bytes);
        *ret_ext = e;
        return is;
}
