/* The part of haven-mount that acquires, renews and releases the disk heartbeat. */
#include "storage/mount/disk_heartbeat.h"

#include "base/bytes.h"
#include "base/cleanup.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "storage/mount/claim.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define IO_BLOCK_SIZE 4096
/* A partition counts as blank if this many bytes at its start are zero. Every file system has data in that
 * range. */
#define BLANK_CHECK_BYTES (1 << 20)
/* A machine whose heartbeat has not changed for this many microseconds is assumed not to use the disk any
 * more. */
#define HEARTBEAT_TIMEOUT_US 1250000
/* After writing its key to the heartbeat partition, a node waits this many microseconds and reads the key
 * back. This detects another machine that claims the disk at the same time. */
#define COLLISION_WAIT_US 300000

static const uint8_t magic[8] = {'H', 'A', 'V', 'E', 'N', 'L', 'S', 'E'};

/* The heartbeat record. It fits into one sector, which is written atomically. */
struct heartbeat_record {
        uint64_t claim; /* The key of the node that uses the disk (claim.h), or 0 if no node does. */
        uint64_t count;
};

enum read_result { READ_HEARTBEAT, READ_OTHER_DATA, READ_ERROR };

static uint8_t *alloc_aligned_block(size_t size)
{
        uint8_t *block = aligned_alloc(IO_BLOCK_SIZE, size);

        if (!block)
                abort();
        memset(block, 0, size);
        return block;
}

static int open_partition(const struct mount_params *params, int flags)
{
        return open(params->lease, O_RDWR | O_DIRECT | O_CLOEXEC | flags);
}

static enum read_result read_heartbeat(int fd, struct heartbeat_record *ret_record)
{
        uint8_t *block = alloc_aligned_block(IO_BLOCK_SIZE);
        struct reader r;
        enum read_result found = READ_OTHER_DATA;

        *ret_record = (struct heartbeat_record){0};
        if (pread(fd, block, IO_BLOCK_SIZE, 0) != IO_BLOCK_SIZE) {
                found = READ_ERROR;
        } else if (memcmp(block, magic, sizeof(magic)) == 0) {
                reader_init(&r, block + 8, 16);
                ret_record->claim = reader_get_u64(&r);
                ret_record->count = reader_get_u64(&r);
                found = READ_HEARTBEAT;
        }
        free(block);
        return found;
}

bool mount_is_device_blank(int fd)
{
        uint8_t *area = alloc_aligned_block(BLANK_CHECK_BYTES);
        bool blank = pread(fd, area, BLANK_CHECK_BYTES, 0) == BLANK_CHECK_BYTES && area[0] == 0 &&
                     memcmp(area, area + 1, BLANK_CHECK_BYTES - 1) == 0;

        free(area);
        return blank;
}

static int write_heartbeat(int fd, struct heartbeat_record sign)
{
        uint8_t *block = alloc_aligned_block(IO_BLOCK_SIZE);
        struct writer w;

        memcpy(block, magic, sizeof(magic));
        writer_init(&w, block + 8, 16);
        writer_put_u64(&w, sign.claim);
        writer_put_u64(&w, sign.count);
        int error = pwrite(fd, block, IO_BLOCK_SIZE, 0) == IO_BLOCK_SIZE ? 0 : errno ? -errno : -EIO;
        free(block);
        return error;
}

[[noreturn]] static void fail_mounted_elsewhere(const struct mount_params *params,
                                                const struct heartbeat_record *by, const char *why)
{
        char who[RESERVATION_OWNER_NAME_SIZE];

        if (claim_classify(params->claim, by->claim) == CLAIM_FOREIGN)
                text_copy(who, sizeof(who), "a machine outside this cluster");
        else
                claim_node_name(by->claim, params->nodes, who, sizeof(who));
        agent_fail(AGENT_FAILED, "%s is mounted by %s, %s", params->device, who, why);
}

static struct heartbeat_record read_heartbeat_or_fail(const struct mount_params *params, int fd)
{
        struct heartbeat_record sign;
        enum read_result found = read_heartbeat(fd, &sign);

        if (found == READ_ERROR)
                agent_fail(AGENT_FAILED, "cannot read the disk heartbeat partition %s: %s", params->lease,
                           strerror(errno));
        if (found == READ_OTHER_DATA && !mount_is_device_blank(fd))
                agent_fail(AGENT_INVALID_ARGUMENTS,
                           "the disk heartbeat partition %s (setting 'lease') is not empty; it must be a "
                           "dedicated partition of at least 1 MB. To erase the partition, run 'blkdiscard -z "
                           "%s'",
                           params->lease, params->lease);
        return sign;
}

void disk_heartbeat_acquire(const struct mount_params *params)
{
        auto_close int fd = open_partition(params, O_SYNC);

        if (fd == -1)
                agent_fail(AGENT_FAILED, "cannot open the disk heartbeat partition %s: %s", params->lease,
                           strerror(errno));
        struct heartbeat_record before = read_heartbeat_or_fail(params, fd), now = before;
        if (before.claim && before.claim != params->claim &&
            claim_classify(params->claim, before.claim) == CLAIM_NEWER)
                fail_mounted_elsewhere(
                        params, &before,
                        "which was assigned the group more recently than this node. If that claim is left over from before the cluster was reinitialized, erase the disk heartbeat partition (setting 'lease') with 'blkdiscard -z'");
        for (int i = 0; before.claim && before.claim != params->claim && i < HEARTBEAT_TIMEOUT_US;
             i += COLLISION_WAIT_US) {
                usleep(COLLISION_WAIT_US);
                now = read_heartbeat_or_fail(params, fd);
                if (now.claim && (now.claim != before.claim || now.count != before.count))
                        fail_mounted_elsewhere(
                                params, &now,
                                "which is still writing its disk heartbeat; unmount the file system on that machine first");
        }
        int error = write_heartbeat(fd, (struct heartbeat_record){params->claim, now.count + 1});
        if (error)
                agent_fail(AGENT_FAILED, "cannot write to the disk heartbeat partition %s: %s", params->lease,
                           strerror(-error));
        usleep(COLLISION_WAIT_US);
        now = read_heartbeat_or_fail(params, fd);
        if (now.claim != params->claim)
                fail_mounted_elsewhere(
                        params, &now,
                        "which claimed the disk heartbeat partition at the same time as this node. Check that only one cluster uses this disk");
}

/* Writes the next heartbeat, unless another machine has claimed the partition. The write does not use O_SYNC.
 * Other machines see the heartbeat as soon as it is in the disk's cache, and waiting for a flush on a busy
 * disk would look like missed heartbeats. */
enum reservation_state disk_heartbeat_renew(const struct mount_params *params, int *device,
                                            char who[static RESERVATION_OWNER_NAME_SIZE])
{
        struct heartbeat_record sign;

        if (*device <= 0)
                *device = open_partition(params, 0);
        enum read_result found = read_heartbeat(*device, &sign);
        if (found == READ_HEARTBEAT && sign.claim != params->claim) {
                claim_node_name(sign.claim, params->nodes, who, RESERVATION_OWNER_NAME_SIZE);
                return RESERVATION_LOST;
        }
        /* If the partition holds data that is not a heartbeat, it may have been put to another use, so do not
         * overwrite it. */
        bool foreign = found == READ_OTHER_DATA && !mount_is_device_blank(*device);
        if (found != READ_ERROR && !foreign &&
            write_heartbeat(*device, (struct heartbeat_record){params->claim, sign.count + 1}) == 0)
                return RESERVATION_OURS;
        if (*device > 0)
                close(*device);
        /* Reopen the partition next time. A disk that disappears and returns is a new device, which the old
         * descriptor cannot reach. */
        *device = 0;
        return RESERVATION_UNKNOWN;
}

void disk_heartbeat_release(const struct mount_params *params)
{
        struct heartbeat_record sign;
        auto_close int fd = open_partition(params, 0);

        if (fd != -1 && read_heartbeat(fd, &sign) == READ_HEARTBEAT && sign.claim == params->claim)
                (void)write_heartbeat(fd, (struct heartbeat_record){.count = sign.count + 1});
}
