/* The part of haven-mount that sends the SCSI persistent reservation commands. */
#include "storage/mount/scsi.h"

#include "base/bytes.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <scsi/sg.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define COMMAND_TIMEOUT_MS         5000 /* Timeout of a command, in milliseconds. */
#define ATTEMPTS_MAX               5
#define OPCODE_RESERVE_IN          0x5e
#define OPCODE_RESERVE_OUT         0x5f
#define PARAMETER_LIST_SIZE        24
#define PERSIST_THROUGH_POWER_LOSS 1

enum {
        STATUS_GOOD = 0,
        STATUS_CHECK_CONDITION = 0x02,
        STATUS_BUSY = 0x08,
        STATUS_RESERVATION_CONFLICT = 0x18,
        STATUS_TASK_SET_FULL = 0x28
};
enum { SENSE_ILLEGAL_REQUEST = 0x05, SENSE_UNIT_ATTENTION = 0x06 };

static uint8_t sense_key(const uint8_t *sense)
{
        return (sense[0] & 0x7f) >= 0x72 ? sense[1] & 0x0f : sense[2] & 0x0f;
}

/* Converts the result of a command to 0 or a negative errno. -EAGAIN means that the command must be repeated,
 * as is the case for the first command after another node has changed the reservation. */
static int status_to_errno(const sg_io_hdr_t *io, const uint8_t *sense)
{
        if (io->status == STATUS_RESERVATION_CONFLICT)
                return -EBADE;
        if (io->host_status != 0)
                return -EIO;
        if (io->status == STATUS_BUSY || io->status == STATUS_TASK_SET_FULL)
                return -EAGAIN;
        if (io->status != STATUS_CHECK_CONDITION)
                return io->status == STATUS_GOOD ? 0 : -EIO;
        if (sense_key(sense) == SENSE_UNIT_ATTENTION)
                return -EAGAIN;
        return sense_key(sense) == SENSE_ILLEGAL_REQUEST ? -EOPNOTSUPP : -EIO;
}

static int send_command(int fd, uint8_t *command, int direction, uint8_t *bytes, unsigned n)
{
        uint8_t sense[32];
        int error = -EAGAIN;

        for (int i = 0; i < ATTEMPTS_MAX && error == -EAGAIN; i++) {
                sg_io_hdr_t io = {.interface_id = 'S',
                                  .dxfer_direction = direction,
                                  .cmd_len = 10,
                                  .mx_sb_len = sizeof(sense),
                                  .dxfer_len = n,
                                  .dxferp = bytes,
                                  .cmdp = command,
                                  .sbp = sense,
                                  .timeout = COMMAND_TIMEOUT_MS};
                memset(sense, 0, sizeof(sense));
                error = ioctl(fd, SG_IO, &io) == -1 ? (errno == ENOTTY ? -EOPNOTSUPP : -errno)
                                                    : status_to_errno(&io, sense);
        }
        return error == -EAGAIN ? -EBUSY : error;
}

static int persistent_reserve_in(int fd, uint8_t what, uint8_t *bytes, uint16_t n)
{
        uint8_t command[10] = {OPCODE_RESERVE_IN, what, [7] = (uint8_t)(n >> 8), (uint8_t)n};

        memset(bytes, 0, n);
        return send_command(fd, command, SG_DXFER_FROM_DEV, bytes, n);
}

int scsi_read_keys(int fd, struct scsi_keys *ret_keys)
{
        uint8_t bytes[8 + 8 * SCSI_KEYS_MAX];
        struct reader r;
        int error = persistent_reserve_in(fd, 0, bytes, sizeof(bytes));

        reader_init(&r, bytes, sizeof(bytes));
        (void)reader_get_u32(&r); /* Skip the generation counter. */
        size_t count = reader_get_u32(&r) / 8;
        ret_keys->count = 0;
        if (!error && count > SCSI_KEYS_MAX)
                return -E2BIG;
        while (!error && ret_keys->count < count)
                ret_keys->key[ret_keys->count++] = reader_get_u64(&r);
        return error;
}

int scsi_read_reservation(int fd, struct scsi_reservation *ret_holder)
{
        uint8_t bytes[24];
        struct reader r;
        int error = persistent_reserve_in(fd, 1, bytes, sizeof(bytes));

        reader_init(&r, bytes, sizeof(bytes));
        (void)reader_get_u32(&r);
        bool held = reader_get_u32(&r) >= 16;
        *ret_holder = (struct scsi_reservation){0};
        if (!error && held)
                *ret_holder = (struct scsi_reservation){.key = reader_get_u64(&r), .type = bytes[21] & 0x0f};
        return error;
}

static int persistent_reserve_out(int fd, enum scsi_service_action what, uint64_t key, uint64_t other,
                                  uint8_t flags)
{
        uint8_t command[10] = {OPCODE_RESERVE_OUT, (uint8_t)what, SCSI_WRITE_EXCLUSIVE_REG_ONLY,
                               [8] = PARAMETER_LIST_SIZE};
        uint8_t bytes[PARAMETER_LIST_SIZE] = {0};
        struct writer w;

        writer_init(&w, bytes, sizeof(bytes));
        writer_put_u64(&w, key);
        writer_put_u64(&w, other);
        bytes[20] = flags;
        return send_command(fd, command, SG_DXFER_TO_DEV, bytes, sizeof(bytes));
}

int scsi_change_reservation(int fd, enum scsi_service_action what, uint64_t key, uint64_t other)
{
        bool registers = what == SCSI_REGISTER || what == SCSI_REGISTER_IGNORE_EXISTING;
        int error = persistent_reserve_out(fd, what, key, other, registers ? PERSIST_THROUGH_POWER_LOSS : 0);

        if (error && error != -EBADE && registers)
                return persistent_reserve_out(fd, what, key, other, 0);
        return error;
}

/* --- Walking sysfs from a block device down to its SCSI paths --- */

/* Maximum number of stacked devices to follow. A volume on a partition of a multipath device has four
 * levels. */
#define DEVICE_STACK_DEPTH_MAX 8
#define WWID_SIZE              256

struct path_search {
        struct scsi_paths *paths;
        char wwid[WWID_SIZE]; /* WWID of the disk that the first path leads to. */
        bool multipath;       /* The device is, or lies on, a multipath device. */
        char *error_text;
};

/* Gets the name of the i-th entry of DIRECTORY/WHICH/, or "" if there are no more. */
static void get_directory_entry(const char *directory, const char *which, size_t i,
                                char name[static NAME_MAX + 1])
{
        name[0] = '\0';
        auto_closedir DIR *d = opendir(PATH_FORMAT("%s/%s", directory, which));
        for (const struct dirent *e; (e = directory_next(d));)
                if (e->d_name[0] != '.' && i-- == 0) {
                        text_copy(name, NAME_MAX + 1, e->d_name);
                        break;
                }
}

static size_t count_partitions(const char *directory)
{
        auto_closedir DIR *d = opendir(directory);
        size_t count = 0;

        for (const struct dirent *e; (e = directory_next(d));)
                count += access(PATH_FORMAT("%s/%s/partition", directory, e->d_name), F_OK) == 0;
        return count;
}

static int __attribute__((format(printf, 3, 4))) set_error(const struct path_search *s, int error,
                                                           const char *format, ...)
{
        va_list args;

        va_start(args, format);
        vsnprintf(s->error_text, SCSI_PATHS_ERROR_SIZE, format, args);
        va_end(args);
        return error;
}

static int add_disk_path(struct path_search *s, const char *directory, const char *name)
{
        struct scsi_paths *p = s->paths;
        char wwid[WWID_SIZE] = "";

        if (count_partitions(directory) > 1)
                return set_error(
                        s, -EMLINK,
                        "%s has several partitions, but a SCSI reservation covers the whole disk; use a dedicated disk",
                        name);
        (void)file_read(PATH_FORMAT("%s/device/wwid", directory), wwid, sizeof(wwid) - 1);
        if (p->count > 0 && strcmp(wwid, s->wwid) != 0)
                return set_error(
                        s, -EMLINK,
                        "the device spans several disks (including %s), but a SCSI reservation covers only one disk",
                        name);
        if (p->count > 0 && !wwid[0] && !s->multipath)
                return set_error(
                        s, -EMLINK,
                        "%s and %s report no WWID, so haven cannot verify that they are the same disk",
                        p->name[0], name);
        if (p->count == SCSI_PATHS_MAX)
                return set_error(
                        s, -E2BIG,
                        "the device has more than 32 SCSI paths, which is the limit; %s is the first path over the limit",
                        name);
        text_copy(s->wwid, sizeof(s->wwid), wwid);
        int fd = open(PATH_FORMAT("/dev/%s", name), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        if (fd == -1)
                return 0; /* Skip a path that is down. */
        text_copy(p->name[p->count], sizeof(p->name[0]), name);
        p->fd[p->count++] = fd;
        return 0;
}

/* Returns true if the sysfs `directory` belongs to a multipath device. multipathd gives its devices the UUID
 * prefix "mpath-". A multipath device that was made with dmsetup lacks the prefix, but is the only type of
 * device-mapper device with request queues (the directory mq). */
static bool is_multipath(const char *directory)
{
        char uuid[NAME_MAX];

        ssize_t n = file_read(PATH_FORMAT("%s/dm/uuid", directory), uuid, sizeof(uuid));
        if (n < 0)
                return false;
        return (n >= 6 && text_starts_with(uuid, "mpath-")) ||
               access(PATH_FORMAT("%s/mq", directory), F_OK) == 0;
}

static int walk_device_stack(struct path_search *s, const char *directory, int depth)
{
        char real[PATH_MAX], path[PATH_MAX], name[NAME_MAX + 1];
        int error = 0;

        if (depth == DEVICE_STACK_DEPTH_MAX || !realpath(directory, real))
                return set_error(s, -ENODEV, "cannot find the physical disks that underlie %s", directory);
        text_format(path, sizeof(path), "%s/partition", real);
        if (access(path, F_OK) == 0)
                *strrchr(real, '/') = '\0';
        s->multipath |= is_multipath(real);
        get_directory_entry(real, "slaves", 0, name);
        if (!name[0])
                return add_disk_path(s, real, strrchr(real, '/') + 1);
        for (size_t i = 0; name[0] && !error; get_directory_entry(real, "slaves", ++i, name)) {
                text_format(path, sizeof(path), "%s/slaves/%s", real, name);
                error = walk_device_stack(s, path, depth + 1);
        }
        return error;
}

int scsi_paths_open(dev_t device, struct scsi_paths *ret_paths, char why[static SCSI_PATHS_ERROR_SIZE])
{
        struct path_search s = {.paths = ret_paths, .error_text = why};

        ret_paths->count = 0;
        why[0] = '\0';
        int error =
                walk_device_stack(&s, PATH_FORMAT("/sys/dev/block/%u:%u", major(device), minor(device)), 0);
        if (!error && ret_paths->count == 0)
                error = set_error(&s, -ENODEV, "%s", "none of the disk's SCSI devices (paths) can be opened");
        if (error)
                scsi_paths_close(ret_paths);
        return error;
}

void scsi_paths_close(struct scsi_paths *p)
{
        while (p->count > 0)
                close(p->fd[--p->count]);
}
