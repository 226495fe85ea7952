/* The part of haven-mount that sends the SCSI persistent reservation commands. */
#include "resource/mount/scsi.h"

#include "base/bytes.h"
#include "base/text.h"

#include <errno.h>
#include <scsi/sg.h>
#include <stdbool.h>
#include <string.h>
#include <sys/ioctl.h>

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
        uint8_t command[10] = {OPCODE_RESERVE_OUT, (uint8_t)what,
                               SCSI_WRITE_EXCLUSIVE_REG_ONLY, [8] = PARAMETER_LIST_SIZE};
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
