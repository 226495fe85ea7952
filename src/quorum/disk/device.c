/* Opens, reads and writes the arbiter disk for the helper processes and for `haven disk`, and recognizes
 * foreign data on it. */
#include "quorum/disk/device.h"

#include "base/cleanup.h"
#include "base/io.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

/* The maximum number of times that a node's vote records are reread while they are torn (partly written) and
 * still changing. No haven node writes fast enough to disturb this many reads in a row. */
#define REREADS_MAX 16

/* --- Opening --- */

static int open_direct_if_possible(const char *path, int flags, bool *ret_direct)
{
        int fd = open(path, flags | O_DIRECT);

        *ret_direct = fd != -1;
        if (fd == -1 && errno == EINVAL)
                fd = open(path, flags);
        return fd == -1 ? -errno : fd;
}

static int read_device_size(struct disk_device *device, char why[static DISK_ERROR_SIZE])
{
        struct stat is;

        if (fstat(device->fd, &is) == -1)
                return -errno;
        device->block_device = S_ISBLK(is.st_mode);
        if (!device->block_device && !S_ISREG(is.st_mode)) {
                snprintf(why, DISK_ERROR_SIZE, "is neither a block device nor a file; check the path");
                return -EINVAL;
        }
        device->bytes = (uint64_t)is.st_size;
        if (device->block_device && ioctl(device->fd, BLKGETSIZE64, &device->bytes) == -1)
                return -errno;
        return 0;
}

int disk_device_open(struct disk_device *device, const char *path, bool write,
                     char why[static DISK_ERROR_SIZE])
{
        int flags = O_CLOEXEC | O_NOCTTY | (write ? O_RDWR | O_DSYNC : O_RDONLY);

        why[0] = '\0';
        *device = (struct disk_device){0};
        device->fd = open_direct_if_possible(path, flags, &device->direct);
        int error = device->fd < 0 ? device->fd : read_device_size(device, why);
        if (error && why[0] == '\0')
                snprintf(why, DISK_ERROR_SIZE, "cannot be opened: %s", strerror(-error));
        if (error)
                disk_device_close(device);
        return error;
}

void disk_device_close(struct disk_device *device)
{
        cleanup_close(&device->fd);
}

/* --- Block I/O --- */

int disk_device_read(const struct disk_device *device, uint64_t at, uint8_t *bytes, size_t n)
{
        return io_pread_all(device->fd, bytes, n, at);
}

int disk_device_write(const struct disk_device *device, uint64_t at, const uint8_t *bytes, size_t n)
{
        return io_pwrite_all(device->fd, bytes, n, at);
}

/* Reads a record or a message of variable length at offset `at`. Reads the first block, calls `length` on
 * that block to get the total length, and then reads the rest. */
static int read_record_or_message(const struct disk_device *device, uint64_t at, uint8_t *bytes,
                                  size_t (*length)(const uint8_t block[static DISK_BLOCK_SIZE]),
                                  size_t *ret_n)
{
        int error = disk_device_read(device, at, bytes, DISK_BLOCK_SIZE);

        if (error)
                return error;
        *ret_n = length(bytes);
        return *ret_n == DISK_BLOCK_SIZE
                       ? 0
                       : disk_device_read(device, at + DISK_BLOCK_SIZE, bytes + DISK_BLOCK_SIZE,
                                          *ret_n - DISK_BLOCK_SIZE);
}

static int read_both_records(const struct disk_device *device, uint8_t node, uint8_t *bytes,
                             size_t n[static 2])
{
        int error = 0;

        for (unsigned i = 0; i < 2 && !error; i++)
                error = read_record_or_message(device, disk_record_offset(node, i),
                                               bytes + i * (size_t)DISK_RECORD_SIZE, disk_record_length,
                                               &n[i]);
        return error;
}

static bool has_torn_record(const struct disk_header *h, uint8_t node, const uint8_t *bytes,
                            const size_t n[static 2])
{
        static const struct disk_keys no_keys; /* The checksum reveals a torn write, so no key is needed. */
        struct disk_record r;
        bool torn = false;

        for (unsigned i = 0; i < 2; i++)
                torn |= disk_record_decode(bytes + i * (size_t)DISK_RECORD_SIZE, n[i], h->uuid, node,
                                           &no_keys, &r) == DISK_TORN_WRITE;
        return torn;
}

/* A node overwrites its two records alternately, possibly while this function reads them. If both records are
 * intact, one pass is enough: every write that finished before the pass began is either one of the two
 * records or older than they are. If one record is torn (partly written), the other record may have been
 * overwritten after it was read, so the newest finished write could be missed. In that case both records are
 * reread, until neither is torn or two passes in a row return the same bytes. This is the "double collect" of
 * Afek et al., "Atomic Snapshots of Shared Memory". */
int disk_device_read_records(const struct disk_device *device, const struct disk_header *h, uint8_t node,
                             uint8_t *bytes, size_t ret_n[static 2])
{
        static alignas(DISK_BLOCK_SIZE) uint8_t before[2 * DISK_RECORD_SIZE];
        size_t before_n[2];
        int error = read_both_records(device, node, bytes, ret_n);

        for (unsigned tries = 0; !error && has_torn_record(h, node, bytes, ret_n); tries++) {
                if (tries == REREADS_MAX)
                        return -EAGAIN;
                memcpy(before, bytes, sizeof(before));
                memcpy(before_n, ret_n, sizeof(before_n));
                error = read_both_records(device, node, bytes, ret_n);
                if (!error && before_n[0] == ret_n[0] && before_n[1] == ret_n[1] &&
                    memcmp(before, bytes, ret_n[0]) == 0 &&
                    memcmp(before + DISK_RECORD_SIZE, bytes + DISK_RECORD_SIZE, ret_n[1]) == 0)
                        break;
        }
        return error;
}

int disk_device_read_message(const struct disk_device *device, uint8_t from, uint8_t to, uint8_t *bytes,
                             size_t *ret_n)
{
        return read_record_or_message(device, disk_message_offset(from, to), bytes, disk_message_length,
                                      ret_n);
}

/* --- Recognizing foreign data --- */

/* Signatures of file systems and other formats, used to name them in messages. disk_device_has_foreign_data()
 * also detects data that has no entry here, except for metadata that is stored only at the end of the device
 * (DRBD, old RAID formats). */
static const struct format_signature {
        uint32_t offset;
        uint8_t n;
        const char *bytes;
        const char *name;
} signatures[] = {
        {0x438, 2, "\x53\xef", "an ext2, ext3 or ext4 file system"},
        {0, 4, "XFSB", "an XFS file system"},
        {0x10040, 8, "_BHRfS_M", "a Btrfs file system"},
        {0, 4, "LUKS", "a LUKS volume"},
        {0x218, 8, "LVM2 001", "an LVM physical volume"},
        {0x18, 8, "LVM2 001", "an LVM physical volume"},
        {0x1000, 4, "\xfc\x4e\x2b\xa9", "a member of a RAID array"},
        {0, 4, "\xfc\x4e\x2b\xa9", "a member of a RAID array"},
        {0xff6, 10, "SWAPSPACE2", "swap space"},
        {0x200, 8, "EFI PART", "a partition table (GPT)"},
        {0x1fe, 2, "\x55\xaa", "a partition table or a boot sector"},
        {0x8001, 5, "CD001", "an ISO 9660 file system"},
        {0x10000, 4, "\x01\x16\x19\x70", "a GFS2 file system"},
        {0x10034, 6, "ReIsEr", "a ReiserFS file system"},
        {0x8000, 4, "JFS1", "a JFS file system"},
        {0x8001, 5, "BEA01", "a UDF file system"},
        {0x1018, 8, "\xc6\x85\x73\xf6\x4e\x1a\x45\xca", "a bcache device"},
        {0x2000, 6, "OCFSV2", "an OCFS2 file system"},
        {0, 8, "SBD_SBD_", "an SBD header"},
        {0, 4, "\x10\x20\x21\x12", "a sanlock lease area"},
        {0, 4, "\x10\x20\x15\x06", "a sanlock lease area"},
};

#define SCAN_CHUNK_SIZE (64 * DISK_BLOCK_SIZE)
/* Bytes to read from the start of the device, enough to include every signature in `signatures`. */
#define SIGNATURE_SCAN_SIZE (17 * DISK_BLOCK_SIZE)

static bool has_known_signature(const struct disk_device *device, char what[static DISK_ERROR_SIZE])
{
        static alignas(DISK_BLOCK_SIZE) uint8_t bytes[SIGNATURE_SCAN_SIZE];

        memset(bytes, 0, sizeof(bytes));
        for (size_t at = 0; at < SIGNATURE_SCAN_SIZE; at += DISK_BLOCK_SIZE)
                if (disk_device_read(device, at, bytes + at, DISK_BLOCK_SIZE) != 0)
                        break; /* The device ends here, or cannot be read further. */
        for (size_t i = 0; i < ARRAY_SIZE(signatures); i++)
                if (memcmp(bytes + signatures[i].offset, signatures[i].bytes, signatures[i].n) == 0) {
                        snprintf(what, DISK_ERROR_SIZE, "%s", signatures[i].name);
                        return true;
                }
        return false;
}

static size_t first_nonzero_offset(const uint8_t *bytes)
{
        size_t i = 0;

        while (bytes[i] == 0)
                i++;
        return i;
}

bool disk_device_has_foreign_data(const struct disk_device *device, char what[static DISK_ERROR_SIZE])
{
        static alignas(DISK_BLOCK_SIZE) uint8_t bytes[SCAN_CHUNK_SIZE];
        uint64_t end = device->bytes - device->bytes % DISK_BLOCK_SIZE;

        if (has_known_signature(device, what))
                return true;
        if (end > DISK_REQUIRED_SIZE(DISK_NODES_MAX))
                end = DISK_REQUIRED_SIZE(DISK_NODES_MAX);
        for (uint64_t at = 0; at < end; at += SCAN_CHUNK_SIZE) {
                size_t n = end - at < SCAN_CHUNK_SIZE ? (size_t)(end - at) : SCAN_CHUNK_SIZE;
                int error = disk_device_read(device, at, bytes, n);
                if (!error && bytes[0] == 0 && memcmp(bytes, bytes + 1, n - 1) == 0)
                        continue;
                if (!error && at == 0 && memcmp(bytes, DISK_MAGIC, sizeof(DISK_MAGIC) - 1) == 0)
                        return false;
                if (error)
                        snprintf(what, DISK_ERROR_SIZE, "unreadable data at byte %llu (%s)",
                                 (unsigned long long)at, strerror(-error));
                else
                        snprintf(what, DISK_ERROR_SIZE, "unknown data at byte %llu",
                                 (unsigned long long)at + first_nonzero_offset(bytes));
                return true;
        }
        return false;
}

/* --- Validating the header --- */

static int validate_header(const struct disk_device *device, const struct disk_header *h, const char *cluster,
                           uint8_t node_count, char why[static DISK_ERROR_SIZE])
{
        if (strcmp(h->cluster, cluster) != 0)
                snprintf(
                        why, DISK_ERROR_SIZE,
                        "belongs to cluster %s, not to %s; use another device, or reinitialize this device with 'haven disk init'",
                        h->cluster, cluster);
        else if (h->node_count < node_count)
                snprintf(
                        why, DISK_ERROR_SIZE,
                        "was initialized for %u nodes, but the cluster needs %u; stop havend on all nodes, then run 'haven disk init'",
                        h->node_count, node_count);
        else if (device->bytes < DISK_REQUIRED_SIZE(h->node_count))
                snprintf(why, DISK_ERROR_SIZE,
                         "is smaller than when 'haven disk init' initialized it; restore its size");
        else
                return 0;
        return -EINVAL;
}

int disk_device_verify_header(const struct disk_device *device, const char *cluster, uint8_t node_count,
                              struct disk_header *ret_header, char why[static DISK_ERROR_SIZE])
{
        static alignas(DISK_BLOCK_SIZE) uint8_t block[DISK_BLOCK_SIZE];
        char what[DISK_ERROR_SIZE];
        int error = disk_device_read(device, 0, block, sizeof(block));

        if (error) {
                snprintf(why, DISK_ERROR_SIZE, "cannot be read: %s",
                         error == -ENODATA ? "it is empty" : strerror(-error));
                return error;
        }
        enum disk_decode_result is = disk_header_decode(block, ret_header);
        if (is == DISK_OK)
                return validate_header(device, ret_header, cluster, node_count, why);
        if (has_known_signature(device, what))
                snprintf(why, DISK_ERROR_SIZE,
                         "contains %.160s and cannot be used as an arbiter disk; use an empty device", what);
        else if (is == DISK_FOREIGN_DATA || is == DISK_BLANK)
                snprintf(
                        why, DISK_ERROR_SIZE,
                        "is not initialized; run 'haven disk init DEVICE -c CONFIGURATION' once, on one node");
        else
                snprintf(why, DISK_ERROR_SIZE, "has an invalid header: %s", disk_decode_result_text(is));
        return -EINVAL;
}

int disk_device_check_uuid(const struct disk_device *device, const struct disk_header *header)
{
        static alignas(DISK_BLOCK_SIZE) uint8_t block[DISK_BLOCK_SIZE];
        struct disk_header now;
        int error = disk_device_read(device, 0, block, sizeof(block));

        if (error)
                return error;
        if (disk_header_decode(block, &now) != DISK_OK || memcmp(now.uuid, header->uuid, DISK_UUID_SIZE) != 0)
                return -ESTALE;
        return 0;
}
