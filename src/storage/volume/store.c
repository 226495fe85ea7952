/* The backing store of a volume: two files on loop devices, or two logical volumes. One part has the file system,
 * and the other DRBD's metadata, which therefore never has to move when the volume grows. */
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/io.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/types/volume/settings.h"
#include "storage/volume/metadata.h"
#include "storage/volume/protection.h"
#include "storage/volume/volume.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <linux/loop.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define FIRST_MINOR          500 /* Administrators number their DRBD devices from 0. */
#define EXT4_BLOCK_SIZE      4096
#define SUPERBLOCK_OFFSET    1024
#define BLOCK_COUNT_LOW      (SUPERBLOCK_OFFSET + 0x4)
#define BLOCK_COUNT_HIGH     (SUPERBLOCK_OFFSET + 0x150)
#define SMALLEST_EXTENSION   (16 * MIB) /* ext4 does not use a last block group that is very small. */
#define DATA_PER_BITMAP_BYTE 32768
#define RESIZE_ATTEMPTS      100
#define ZEROING_STEP         (64 * MIB)
#define RESIZE_PAUSE_US      200000
/* LVM must not read DRBD devices, which can block. */
#define LVM(command, ...)                                                                                    \
        VOLUME_RUN("lvm", command, "--config", "devices { filter=[\"r|/dev/drbd.*|\"] }", __VA_ARGS__)

struct part {
        const char *file, *lvm_suffix, *link;
};
static const struct part metadata_part = {VOLUME_METADATA_FILE, "+meta", VOLUME_METADATA_LINK};
static const struct part data_part = {VOLUME_DATA_FILE, "", VOLUME_DATA_LINK};

#define FILE_PATH(v, part) PATH_FORMAT("%s/%s", (v)->state_dir, (part)->file)
#define LINK_PATH(v, part) PATH_FORMAT("%s/%s", (v)->run_dir, (part)->link)
#define LVM_NAME(v, part)  PATH_FORMAT("haven-%s%s", (v)->name, (part)->lvm_suffix)
#define LVM_PATH(v, part)  PATH_FORMAT("/dev/%s/%s", find_volume_group(v), LVM_NAME(v, part))

static alignas(EXT4_BLOCK_SIZE) char zeros[MIB];

static uint64_t metadata_size(uint64_t data_size)
{
        return (data_size / DATA_PER_BITMAP_BYTE / MIB + 2) * MIB;
}

static uint64_t read_size(const char *path)
{
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
        off_t size = fd == -1 ? -1 : lseek(fd, 0, SEEK_END);

        volume_require(size != -1, "read the size of %s", path);
        return (uint64_t)size;
}

static void write_record(const struct volume *v, const char *name, const char *text)
{
        const char *path = PATH_FORMAT("%s/%s", v->state_dir, name);

        errno = file_has_content(path, text, strlen(text)) ? 0
                                                           : -file_replace(path, text, strlen(text), 0600);
        volume_require(errno == 0, "write %s", path);
}

static void remove_durably(const char *path)
{
        volume_require(unlink(path) == 0 ? directory_sync_parent(path) == 0 : errno == ENOENT, "remove %s",
                       path);
}

void store_set_in_use(const struct volume *v, bool in_use)
{
        if (in_use)
                write_record(v, VOLUME_IN_USE_FILE, "");
        else
                remove_durably(PATH_FORMAT("%s/" VOLUME_IN_USE_FILE, v->state_dir));
}

void store_print_use(const struct volume *v)
{
        if (volume_has_entry(AT_FDCWD, PATH_FORMAT("%s/" VOLUME_IN_USE_FILE, v->state_dir)))
                volume_print_fact("in-use", "1");
}

/* --- Files --- */

bool store_is_file(const struct volume *v)
{
        return volume_has_entry(AT_FDCWD, FILE_PATH(v, &data_part));
}

static int open_for_direct_io(const char *path, int flags)
{
        int fd = open(path, flags | O_DIRECT | O_CLOEXEC, 0600);

        volume_require(fd != -1, "open %s for direct I/O", path);
        return fd;
}

/* The blocks are written, because the first write to a block that is only allocated waits for the host's journal. */
static void extend_file(const char *path, uint64_t size)
{
        auto_close int fd = open_for_direct_io(path, O_RDWR | O_CREAT);
        struct statvfs disk = {0};
        struct stat st = {0};

        volume_require(fstat(fd, &st) == 0 && fstatvfs(fd, &disk) == 0, "examine %s", path);
        uint64_t at = (uint64_t)st.st_size, allocated = (uint64_t)st.st_blocks * 512;
        uint64_t available = (uint64_t)disk.f_bavail * disk.f_frsize;
        if (at >= size)
                return;
        if (size + HOST_RESERVE > allocated + available)
                agent_fail(AGENT_FAILED,
                           "%s needs %" PRIu64 " MiB of free space, but its disk has %" PRIu64 " MiB", path,
                           (size + HOST_RESERVE - allocated) / MIB, available / MIB);
        if (at == 0)
                (void)metadata_change_flags(fd, FS_NOCOW_FL, FS_NOCOW_FL); /* Only btrfs has this flag. */
        (void)metadata_change_flags(fd, FS_NODUMP_FL, FS_NODUMP_FL);
        (void)fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)size);
        for (; at < size; at += MIB - at % MIB)
                volume_require(io_pwrite_all(fd, zeros, MIB - at % MIB, at) == 0, "write %s", path);
        volume_require(fsync(fd) == 0, "write %s", path);
}

/* The data gets its name last. With the metadata of a former store, DRBD would take it for up to date. */
static void create_files(const struct volume *v)
{
        const char *data = FILE_PATH(v, &data_part), *temporary = PATH_FORMAT("%s.new", data);

        remove_durably(FILE_PATH(v, &metadata_part));
        remove_durably(PATH_FORMAT("%s/" VOLUME_IDENTITY_FILE, v->state_dir));
        remove_durably(temporary);
        extend_file(temporary, v->size);
        extend_file(FILE_PATH(v, &metadata_part), metadata_size(v->size));
        volume_require(directory_sync_parent(data) == 0 && rename(temporary, data) == 0 &&
                               directory_sync_parent(data) == 0,
                       "create %s", data);
}

/* Returns a descriptor of the file's loop device, or -1. Other loop devices are not asked, because they might hang. */
static int find_loop_device(const char *file, struct loop_info64 *ret_info)
{
        char real[PATH_MAX], backing[PATH_MAX];
        struct stat st = {0};
        glob_t all = {0};
        int fd = -1;

        volume_require(realpath(file, real) && stat(real, &st) == 0, "examine %s", file);
        (void)glob("/sys/block/loop*", 0, nullptr, &all);
        for (size_t i = 0; i < all.gl_pathc && fd == -1; i++) {
                (void)file_read_line(PATH_FORMAT("%s/loop/backing_file", all.gl_pathv[i]), backing,
                                     sizeof(backing));
                if (strcmp(backing, real) != 0)
                        continue;
                fd = open(PATH_FORMAT("/dev%s", strrchr(all.gl_pathv[i], '/')), O_RDWR | O_CLOEXEC);
                if (fd != -1 &&
                    (ioctl(fd, LOOP_GET_STATUS64, ret_info) != 0 || ret_info->lo_inode != st.st_ino ||
                     ret_info->lo_device != st.st_dev || ret_info->lo_flags & LO_FLAGS_READ_ONLY))
                        cleanup_close(&fd);
        }
        globfree(&all);
        return fd;
}

/* Without direct I/O, writing a page of the volume needs another page of the host's cache. DRBD can then deadlock
 * when memory is short. A disk with large sectors allows direct I/O only in units of its sectors. */
static void enable_direct_io(int loop, const char *file)
{
        volume_require(ioctl(loop, LOOP_SET_DIRECT_IO, 1UL) == 0 ||
                               (ioctl(loop, LOOP_SET_BLOCK_SIZE, (unsigned long)EXT4_BLOCK_SIZE) == 0 &&
                                ioctl(loop, LOOP_SET_DIRECT_IO, 1UL) == 0),
                       "use direct I/O for %s", file);
}

static unsigned attach_file(const char *file)
{
        struct loop_info64 info = {0};
        auto_close int loop = find_loop_device(file, &info);

        if (loop == -1) {
                (void)VOLUME_RUN("losetup", "--find", file);
                loop = find_loop_device(file, &info);
                volume_require(loop != -1, "open the loop device of %s", file);
        }
        if (!(info.lo_flags & LO_FLAGS_DIRECT_IO))
                enable_direct_io(loop, file);
        if (info.lo_flags & LO_FLAGS_AUTOCLEAR) {
                info.lo_flags &= ~(unsigned)LO_FLAGS_AUTOCLEAR;
                volume_require(ioctl(loop, LOOP_SET_STATUS64, &info) == 0, "keep the loop device of %s",
                               file);
        }
        /* fstrim would give the file's blocks back to the host, whose disk might be full when they are needed. */
        (void)file_write_value(PATH_FORMAT("/sys/block/loop%u/queue/discard_max_bytes", info.lo_number), "0");
        return info.lo_number;
}

/* Returns a descriptor of the loop device to which the part's link leads, or -1. The name of the file at the time of the
 * attachment shows that no other program has got the device since. */
static int open_linked_loop_device(const struct volume *v, const struct part *part,
                                   struct loop_info64 *ret_info)
{
        auto_close int loop = open(LINK_PATH(v, part), O_RDONLY | O_CLOEXEC);
        char directory[PATH_MAX];

        if (loop == -1 || ioctl(loop, LOOP_GET_STATUS64, ret_info) != 0 ||
            !realpath(v->state_dir, directory) ||
            strncmp((char *)ret_info->lo_file_name, PATH_FORMAT("%s/%s", directory, part->file),
                    LO_NAME_SIZE - 2) != 0)
                return -1;
        return take_fd(&loop);
}

static bool is_file_lost(const struct volume *v, const struct part *part)
{
        struct loop_info64 info;
        auto_close int loop = open_linked_loop_device(v, part, &info);
        struct stat st;

        return loop != -1 &&
               (stat(FILE_PATH(v, part), &st) == 0 ? st.st_ino != info.lo_inode : errno == ENOENT);
}

static int open_loop_device(const struct volume *v, const struct part *part)
{
        struct loop_info64 info;
        int loop = open_linked_loop_device(v, part, &info);

        return loop == -1 && volume_has_entry(AT_FDCWD, FILE_PATH(v, part))
                       ? find_loop_device(FILE_PATH(v, part), &info)
                       : loop;
}

/* The link is removed first, because another program can get the loop device. */
static void detach_file(const struct volume *v, const struct part *part)
{
        auto_close int loop = open_loop_device(v, part);

        if (loop == -1 && !store_is_file(v))
                return;
        (void)unlink(LINK_PATH(v, part));
        volume_require(loop == -1 || ioctl(loop, LOOP_CLR_FD, 0UL) == 0, "detach the loop device of %s",
                       FILE_PATH(v, part));
}

/* --- Logical volumes --- */

/* An existing store stays where it is, even if the setting has changed. */
static const char *find_volume_group(const struct volume *v)
{
        static char recorded[VOLUME_GROUP_SIZE];

        errno = -file_read_line(PATH_FORMAT("%s/volume-group", v->state_dir), recorded, sizeof(recorded));
        volume_require(errno == 0 || errno == ENOENT, "read %s/volume-group", v->state_dir);
        return recorded[0] ? recorded : v->volume_group;
}

static bool has_logical_volume(const struct volume *v, const struct part *part)
{
        const char *name = LVM_NAME(v, part);

        return strstr(LVM("lvs", "--noheadings", "--nameprefixes", "-o", "lv_name", "-S",
                          PATH_FORMAT("lv_name=\"%s\"", name), find_volume_group(v)),
                      PATH_FORMAT("'%s'", name));
}

/* Unused blocks must be equal on both nodes too, because the copies are compared. The steps let a signal end the program. */
static void fill_with_zeros(const char *device, uint64_t from, uint64_t to)
{
        auto_close int fd = open_for_direct_io(device, O_WRONLY);

        for (uint64_t at = from; at < to; at += ZEROING_STEP)
                volume_require(ioctl(fd, BLKZEROOUT, (uint64_t[]){at, MIN(ZEROING_STEP, to - at)}) == 0,
                               "write %s", device);
        volume_require(fsync(fd) == 0, "write %s", device);
}

static void create_logical_volume(const struct volume *v, const struct part *part, uint64_t size)
{
        const char *path = LVM_PATH(v, part);

        if (has_logical_volume(v, part))
                (void)LVM("lvremove", "-y", path);
        (void)LVM("lvcreate", "-y", "-Zn", "-Wn", "-n", LVM_NAME(v, part), "-L",
                  PATH_FORMAT("%" PRIu64 "m", size / MIB), find_volume_group(v));
        fill_with_zeros(path, 0, read_size(path));
}

static void create_logical_volumes(const struct volume *v)
{
        const struct part temporary = {.lvm_suffix = "+new"};

        create_logical_volume(v, &metadata_part, metadata_size(v->size));
        create_logical_volume(v, &temporary, v->size);
        (void)LVM("lvrename", find_volume_group(v), LVM_NAME(v, &temporary), LVM_NAME(v, &data_part));
}

/* --- Both kinds --- */

static bool store_exists(const struct volume *v)
{
        return store_is_file(v) || (find_volume_group(v)[0] && (access(LVM_PATH(v, &data_part), F_OK) == 0 ||
                                                                has_logical_volume(v, &data_part)));
}

static bool link_leads_to(const char *link, const char *target)
{
        char text[PATH_MAX] = "";

        return readlink(link, text, sizeof(text) - 1) > 0 && strcmp(text, target) == 0;
}

static void attach_part(const struct volume *v, const struct part *part)
{
        const char *link = LINK_PATH(v, part);
        const char *device = store_is_file(v) ? PATH_FORMAT("/dev/loop%u", attach_file(FILE_PATH(v, part)))
                                              : LVM_PATH(v, part);

        if (!store_is_file(v) && access(device, F_OK) != 0)
                (void)LVM("lvchange", "-ay", device);
        if (link_leads_to(link, device))
                return;
        (void)unlink(link);
        volume_require(symlink(device, link) == 0, "create %s", link);
}

/* Returns the minor number of the DRBD device. The number need not be equal on both nodes. It is reserved for good,
 * because the DRBD engine finds a running device by the number in its last configuration. */
static unsigned reserve_minor(const struct volume *v)
{
        const char *directory = PATH_FORMAT("%s/../.drbd-minors", v->state_dir);

        (void)agent_make_directories(directory);
        auto_closedir DIR *all = opendir(directory);
        volume_require(all != nullptr, "read %s", directory);
        for (const struct dirent *e; (e = directory_next(all));)
                if (link_leads_to(PATH_FORMAT("%s/%s", directory, e->d_name), v->name))
                        return (unsigned)strtoul(e->d_name, nullptr, 10);
        for (unsigned minor = FIRST_MINOR;; minor++) {
                if (access(PATH_FORMAT("/sys/block/drbd%u", minor), F_OK) == 0)
                        continue;
                if (symlink(v->name, PATH_FORMAT("%s/%u", directory, minor)) == 0 &&
                    file_sync(directory) == 0)
                        return minor;
                volume_require(errno == EEXIST, "write to %s", directory);
        }
}

static void create_state_directory(const struct volume *v)
{
        directory_create_parents(v->state_dir);
        volume_require(mkdir(v->state_dir, 0700) == 0 ? directory_sync_parent(v->state_dir) == 0
                                                      : errno == EEXIST,
                       "create %s", v->state_dir);
}

bool store_is_lost(const struct volume *v)
{
        if (access(LINK_PATH(v, &data_part), F_OK) != 0)
                return false;
        create_state_directory(v); /* It might have been deleted with the files. */
        const struct part *part = is_file_lost(v, &data_part)       ? &data_part
                                  : is_file_lost(v, &metadata_part) ? &metadata_part
                                                                    : nullptr;
        if (part)
                volume_print_fact("lost", "%s", FILE_PATH(v, part));
        return part;
}

static void attach_parts(const struct volume *v)
{
        create_state_directory(v);
        if (!store_is_file(v)) {
                write_record(v, "volume-group", find_volume_group(v));
        } else {
                if (access("/dev/loop-control", F_OK) != 0)
                        (void)VOLUME_RUN("modprobe", "loop");
                damage_check_files(v);
                if (!volume_has_entry(AT_FDCWD, FILE_PATH(v, &metadata_part))) {
                        extend_file(FILE_PATH(v, &metadata_part),
                                    metadata_size(read_size(FILE_PATH(v, &data_part))));
                        damage_check_files(v);
                }
        }
        attach_part(v, &metadata_part);
        attach_part(v, &data_part);
}

uint64_t store_read_size(const struct volume *v)
{
        return read_size(LINK_PATH(v, &data_part));
}

void store_attach(const struct volume *v)
{
        if (!store_is_lost(v)) {
                if (!store_exists(v))
                        exit(AGENT_NOT_RUNNING);
                attach_parts(v);
        }
        store_print_use(v);
        volume_print_fact("device", "/dev/drbd%u", reserve_minor(v));
        volume_print_fact("size", "%" PRIu64, store_read_size(v));
        protection_print_encryption(v);
}

void store_detach(const struct volume *v)
{
        detach_file(v, &data_part);
        detach_file(v, &metadata_part);
}

void store_discard(const struct volume *v)
{
        damage_report(v, "a backing file was deleted or replaced");
        store_detach(v);
}

struct store_room store_measure_room(const struct volume *v)
{
        struct store_room room = {0};
        struct statvfs disk = {0};
        struct stat st = {0};

        if (store_is_file(v)) {
                volume_require(stat(FILE_PATH(v, &data_part), &st) == 0 && statvfs(v->state_dir, &disk) == 0,
                               "measure the free space in %s", v->state_dir);
                return (struct store_room){.total = (uint64_t)disk.f_blocks * disk.f_frsize,
                                           .free = (uint64_t)disk.f_bavail * disk.f_frsize,
                                           .own = (uint64_t)st.st_blocks * 512};
        }
        const char *sizes = strstr(LVM("vgs", "--noheadings", "--nameprefixes", "--nosuffix", "--units", "b",
                                       "-o", "vg_size,vg_free", find_volume_group(v)),
                                   "LVM2_VG_SIZE=");
        if (!sizes ||
            sscanf(sizes, "LVM2_VG_SIZE='%" SCNu64 "' LVM2_VG_FREE='%" SCNu64, &room.total, &room.free) != 2)
                agent_fail(AGENT_FAILED, "vgs does not show the size of volume group %s",
                           find_volume_group(v));
        room.own = store_read_size(v);
        return room;
}

void store_create(const struct volume *v)
{
        if (store_exists(v))
                return;
        protection_require_for_store(v);
        create_state_directory(v);
        if (find_volume_group(v)[0])
                create_logical_volumes(v);
        else
                create_files(v);
        agent_log_event("created the backing store %s with %" PRIu64 " MiB",
                        store_is_file(v) ? FILE_PATH(v, &data_part) : LVM_PATH(v, &data_part), v->size / MIB);
}

static void grow_part(const struct volume *v, const struct part *part, uint64_t size)
{
        if (read_size(LINK_PATH(v, part)) >= size)
                return;
        if (!store_is_file(v)) {
                (void)LVM("lvextend", "-L", PATH_FORMAT("%" PRIu64 "m", size / MIB), LVM_PATH(v, part));
                return;
        }
        extend_file(FILE_PATH(v, part), size);
        auto_close int loop = open_loop_device(v, part);
        volume_require(loop != -1 && ioctl(loop, LOOP_SET_CAPACITY, 0UL) == 0,
                       "enlarge the loop device of %s", FILE_PATH(v, part));
}

/* A loop device deallocates the blocks that ext4 asks it to fill with zeros. */
static void allocate_holes(const char *path)
{
        auto_close int fd = open(path, O_WRONLY | O_CLOEXEC);
        struct stat st;

        if (fd != -1 && fstat(fd, &st) == 0 && st.st_blocks * 512 < st.st_size)
                volume_require(fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, st.st_size) == 0 || errno == EOPNOTSUPP,
                               "allocate all blocks of %s", path);
}

void store_grow(const struct volume *v)
{
        uint64_t size = MAX(MAX(v->size, store_read_size(v)), growth_limit_size(v, v->wanted_size));

        grow_part(v, &metadata_part, metadata_size(size));
        grow_part(v, &data_part, size);
        volume_print_fact("size", "%" PRIu64, store_read_size(v));
        allocate_holes(FILE_PATH(v, &data_part));
}

/* --- The file system --- */

/* mkfs writes the superblock last, so an interrupted run is repeated. */
void store_format(const struct volume *v)
{
        static alignas(EXT4_BLOCK_SIZE) char first[EXT4_BLOCK_SIZE];

        if (volume_has_entry(AT_FDCWD, PATH_FORMAT("%s/" VOLUME_IN_USE_FILE, v->state_dir)))
                return;
        auto_close int fd = open_for_direct_io(v->device, O_RDONLY);
        volume_require(io_pread_all(fd, first, sizeof(first), 0) == 0, "read %s", v->device);
        if (memcmp(first, zeros, sizeof(first)) != 0)
                return;
        (void)VOLUME_RUN("mkfs.ext4", "-q", "-T", "default", "-b", "4096", "-i", "8192", "-m", "0", "-e",
                         "remount-ro", "-E",
                         store_is_file(v) ? "nodiscard,lazy_itable_init=1,lazy_journal_init=1"
                                          : "nodiscard,lazy_itable_init=1",
                         v->device);
}

uint64_t store_decode_filesystem_size(const char block[static VOLUME_FIRST_BLOCK_SIZE])
{
        uint32_t low, high;

        memcpy(&low, block + BLOCK_COUNT_LOW, sizeof(low));
        memcpy(&high, block + BLOCK_COUNT_HIGH, sizeof(high));
        return ((uint64_t)le32toh(high) << 32 | le32toh(low)) * EXT4_BLOCK_SIZE;
}

static uint64_t read_filesystem_size(const char *device)
{
        char block[VOLUME_FIRST_BLOCK_SIZE];

        volume_require(file_read_at(device, block, sizeof(block), 0) == 0, "read %s", device);
        return store_decode_filesystem_size(block);
}

/* ext4 does not read a block before it has written it, so the new blocks need no synchronization. DRBD refuses the change
 * until the present slice of a comparison has ended. */
static void extend_device(const struct volume *v)
{
        const char *argv[] = {"drbdsetup", "resize", v->device, "--assume-clean", nullptr};

        for (int i = 0; i < RESIZE_ATTEMPTS; i++, usleep(RESIZE_PAUSE_US))
                if (volume_try(argv))
                        return;
        (void)volume_run(argv);
}

uint64_t store_extend_filesystem(const struct volume *v, uint64_t peer_size)
{
        uint64_t size = read_size(v->device), used = read_filesystem_size(v->device);

        /* Discarded blocks need not be equal on both nodes. */
        (void)file_write_value(PATH_FORMAT("/sys/block%s/queue/discard_max_bytes", strrchr(v->device, '/')),
                               "0");
        if (peer_size > size && store_read_size(v) > size) {
                extend_device(v);
                size = read_size(v->device);
        }
        if (used + SMALLEST_EXTENSION <= size) {
                if (find_volume_group(v)[0] && !store_is_file(v))
                        fill_with_zeros(v->device, used, size);
                (void)VOLUME_RUN("resize2fs", v->device);
                agent_log_event("the volume has grown to %" PRIu64 " MiB", size / MIB);
        }
        volume_print_fact("device-size", "%" PRIu64, size);
        return size;
}
