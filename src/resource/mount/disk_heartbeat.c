/* The part of haven-mount that acquires, renews and releases the disk heartbeat. */
#include "resource/mount/disk_heartbeat.h"

#include "resource/agent/agent.h"
#include "base/bytes.h"
#include "base/text.h"
#include "resource/mount/claim.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BLOCK 4096
/* A partition counts as blank if this many bytes at its start are zero. Every file system has data in that
 * range. */
#define BLANK (1 << 20)
/* A machine whose heartbeat has not changed for this many microseconds is assumed not to use the disk any
 * more. */
#define SILENT 1250000
/* After writing its claim, a node waits this many microseconds and rereads it, to detect a machine that
 * claims the disk at the same time. */
#define OTHERS_COME 300000

static const uint8_t magic[8] = {'H', 'A', 'V', 'E', 'N', 'L', 'S', 'E'};

/* The heartbeat record. It fits into one sector, which is written atomically. */
struct sign {
        uint64_t claim; /* 0 if the partition is free. */
        uint64_t count;
};

enum found { FOUND_SIGN, FOUND_OTHER, FOUND_ERROR };

static uint8_t *block_new(size_t size)
{
        uint8_t *block = aligned_alloc(BLOCK, size);

        if (!block)
                abort();
        memset(block, 0, size);
        return block;
}

static int open_lease(const struct work *w, int flags)
{
        return open(w->lease, O_RDWR | O_DIRECT | O_CLOEXEC | flags);
}

static enum found read_sign(int fd, struct sign *ret_sign)
{
        uint8_t *block = block_new(BLOCK);
        struct reader r;
        enum found found = FOUND_OTHER;

        *ret_sign = (struct sign){0};
        if (pread(fd, block, BLOCK, 0) != BLOCK) {
                found = FOUND_ERROR;
        } else if (memcmp(block, magic, sizeof(magic)) == 0) {
                reader_init(&r, block + 8, 16);
                ret_sign->claim = get_u64(&r);
                ret_sign->count = get_u64(&r);
                found = FOUND_SIGN;
        }
        free(block);
        return found;
}

bool lease_is_blank(int fd)
{
        uint8_t *area = block_new(BLANK);
        bool blank =
                pread(fd, area, BLANK, 0) == BLANK && area[0] == 0 && memcmp(area, area + 1, BLANK - 1) == 0;

        free(area);
        return blank;
}

static int write_sign(int fd, struct sign sign)
{
        uint8_t *block = block_new(BLOCK);
        struct writer w;

        memcpy(block, magic, sizeof(magic));
        writer_init(&w, block + 8, 16);
        put_u64(&w, sign.claim);
        put_u64(&w, sign.count);
        int error = pwrite(fd, block, BLOCK, 0) == BLOCK ? 0 : errno ? -errno : -EIO;
        free(block);
        return error;
}

static void __attribute__((noreturn)) refuse(const struct work *w, const struct sign *by, const char *why)
{
        char who[RESERVATION_WHO];

        if (claim_judge(w->claim, by->claim) == CLAIM_FOREIGN)
                text_copy(who, sizeof(who), "a machine outside this cluster");
        else
                claim_name(by->claim, w->nodes, who, sizeof(who));
        fail(AGENT_FAILED, "%s is mounted by %s, %s", w->device, who, why);
}

static struct sign look(const struct work *w, int fd)
{
        struct sign sign;
        enum found found = read_sign(fd, &sign);

        if (found == FOUND_ERROR)
                fail(AGENT_FAILED, "cannot read the disk heartbeat partition %s: %s", w->lease,
                     strerror(errno));
        if (found == FOUND_OTHER && !lease_is_blank(fd))
                fail(AGENT_ARGUMENTS,
                     "the disk heartbeat partition %s (setting 'lease') is not empty; it must be a "
                     "dedicated partition of at least 1 MB. To erase the partition, run 'blkdiscard -z "
                     "%s'",
                     w->lease, w->lease);
        return sign;
}

void lease_take(const struct work *w)
{
        int fd = open_lease(w, O_SYNC);

        if (fd == -1)
                fail(AGENT_FAILED, "cannot open the disk heartbeat partition %s: %s", w->lease,
                     strerror(errno));
        struct sign before = look(w, fd), now = before;
        if (before.claim && before.claim != w->claim && claim_judge(w->claim, before.claim) == CLAIM_NEWER)
                refuse(w, &before,
                       "which was assigned the group more recently than this node. If that claim is left over from before the cluster was reinitialized, erase the disk heartbeat partition (setting 'lease') with 'blkdiscard -z'");
        for (int i = 0; before.claim && before.claim != w->claim && i < SILENT; i += OTHERS_COME) {
                usleep(OTHERS_COME);
                now = look(w, fd);
                if (now.claim && (now.claim != before.claim || now.count != before.count))
                        refuse(w, &now,
                               "which is still writing its disk heartbeat; unmount the file system on that machine first");
        }
        int error = write_sign(fd, (struct sign){w->claim, now.count + 1});
        if (error)
                fail(AGENT_FAILED, "cannot write to the disk heartbeat partition %s: %s", w->lease,
                     strerror(-error));
        usleep(OTHERS_COME);
        now = look(w, fd);
        if (now.claim != w->claim)
                refuse(w, &now,
                       "which claimed the disk heartbeat partition at the same time as this node. Check that only one cluster uses this disk");
        close(fd);
}

/* Writes the next heartbeat, unless another machine has claimed the partition. The write does not use O_SYNC.
 * Other machines see the heartbeat as soon as it is in the disk's cache, and waiting for a flush on a busy
 * disk would look like missed heartbeats. */
enum reservation_state lease_hold(const struct work *w, int *device, char who[static RESERVATION_WHO])
{
        struct sign sign;

        if (*device <= 0)
                *device = open_lease(w, 0);
        enum found found = read_sign(*device, &sign);
        if (found == FOUND_SIGN && sign.claim != w->claim) {
                claim_name(sign.claim, w->nodes, who, RESERVATION_WHO);
                return RESERVATION_LOST;
        }
        /* If the partition holds data that is not a heartbeat, it may have been put to another use, so do not
         * overwrite it. */
        bool foreign = found == FOUND_OTHER && !lease_is_blank(*device);
        if (found != FOUND_ERROR && !foreign &&
            write_sign(*device, (struct sign){w->claim, sign.count + 1}) == 0)
                return RESERVATION_OURS;
        if (*device > 0)
                close(*device);
        /* Reopen the partition next time. A disk that disappears and returns is a new device, which the old
         * descriptor cannot reach. */
        *device = 0;
        return RESERVATION_UNKNOWN;
}

void lease_give(const struct work *w)
{
        struct sign sign;
        int fd = open_lease(w, 0);

        if (fd != -1 && read_sign(fd, &sign) == FOUND_SIGN && sign.claim == w->claim)
                (void)write_sign(fd, (struct sign){.count = sign.count + 1});
        if (fd != -1)
                close(fd);
}
