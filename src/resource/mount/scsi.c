/* The part of haven-mount that sends the SCSI persistent reservation commands. */
#include "resource/mount/scsi.h"

#include "base/bytes.h"
#include "base/text.h"

#include <errno.h>
#include <scsi/sg.h>
#include <stdbool.h>
#include <string.h>
#include <sys/ioctl.h>

#define LIMIT          5000 /* Timeout of a command, in milliseconds. */
#define TRIES          5
#define RESERVE_IN     0x5e
#define RESERVE_OUT    0x5f
#define PARAMETERS     24
#define OUTLIVES_POWER 1

enum { GOOD = 0, CHECK_CONDITION = 0x02, BUSY = 0x08, CONFLICT = 0x18, TASK_SET_FULL = 0x28 };
enum { ILLEGAL_REQUEST = 0x05, UNIT_ATTENTION = 0x06 };

static uint8_t sense_key(const uint8_t *sense)
{
        return (sense[0] & 0x7f) >= 0x72 ? sense[1] & 0x0f : sense[2] & 0x0f;
}

/* Converts the result of a command to 0 or a negative errno. -EAGAIN means that the command must be repeated,
 * as is the case for the first command after another node has changed the reservation. */
static int judge(const sg_io_hdr_t *io, const uint8_t *sense)
{
        if (io->status == CONFLICT)
                return -EBADE;
        if (io->host_status != 0)
                return -EIO;
        if (io->status == BUSY || io->status == TASK_SET_FULL)
                return -EAGAIN;
        if (io->status != CHECK_CONDITION)
                return io->status == GOOD ? 0 : -EIO;
        if (sense_key(sense) == UNIT_ATTENTION)
                return -EAGAIN;
        return sense_key(sense) == ILLEGAL_REQUEST ? -EOPNOTSUPP : -EIO;
}

static int ask(int fd, uint8_t *command, int direction, uint8_t *bytes, unsigned n)
{
        uint8_t sense[32];
        int error = -EAGAIN;

        for (int i = 0; i < TRIES && error == -EAGAIN; i++) {
                sg_io_hdr_t io = {.interface_id = 'S',
                                  .dxfer_direction = direction,
                                  .cmd_len = 10,
                                  .mx_sb_len = sizeof(sense),
                                  .dxfer_len = n,
                                  .dxferp = bytes,
                                  .cmdp = command,
                                  .sbp = sense,
                                  .timeout = LIMIT};
                memset(sense, 0, sizeof(sense));
                error = ioctl(fd, SG_IO, &io) == -1 ? (errno == ENOTTY ? -EOPNOTSUPP : -errno)
                                                    : judge(&io, sense);
        }
        return error == -EAGAIN ? -EBUSY : error;
}

static int read_in(int fd, uint8_t what, uint8_t *bytes, uint16_t n)
{
        uint8_t command[10] = {RESERVE_IN, what, [7] = (uint8_t)(n >> 8), (uint8_t)n};

        memset(bytes, 0, n);
        return ask(fd, command, SG_DXFER_FROM_DEV, bytes, n);
}

int scsi_read_keys(int fd, struct scsi_keys *ret_keys)
{
        uint8_t bytes[8 + 8 * SCSI_KEYS_MAX];
        struct reader r;
        int error = read_in(fd, 0, bytes, sizeof(bytes));

        reader_init(&r, bytes, sizeof(bytes));
        (void)get_u32(&r); /* Skip the generation counter. */
        size_t count = get_u32(&r) / 8;
        ret_keys->count = 0;
        if (!error && count > SCSI_KEYS_MAX)
                return -E2BIG;
        while (!error && ret_keys->count < count)
                ret_keys->key[ret_keys->count++] = get_u64(&r);
        return error;
}

int scsi_read_holder(int fd, struct scsi_holder *ret_holder)
{
        uint8_t bytes[24];
        struct reader r;
        int error = read_in(fd, 1, bytes, sizeof(bytes));

        reader_init(&r, bytes, sizeof(bytes));
        (void)get_u32(&r);
        bool held = get_u32(&r) >= 16;
        *ret_holder = (struct scsi_holder){0};
        if (!error && held)
                *ret_holder = (struct scsi_holder){.key = get_u64(&r), .type = bytes[21] & 0x0f};
        return error;
}

static int change(int fd, enum scsi_change what, uint64_t key, uint64_t other, uint8_t flags)
{
        uint8_t command[10] = {RESERVE_OUT, (uint8_t)what, SCSI_REGISTRANTS_WRITE, [8] = PARAMETERS};
        uint8_t bytes[PARAMETERS] = {0};
        struct writer w;

        writer_init(&w, bytes, sizeof(bytes));
        put_u64(&w, key);
        put_u64(&w, other);
        bytes[20] = flags;
        return ask(fd, command, SG_DXFER_TO_DEV, bytes, sizeof(bytes));
}

int scsi_change(int fd, enum scsi_change what, uint64_t key, uint64_t other)
{
        bool registers = what == SCSI_REGISTER || what == SCSI_REGISTER_NEW;
        int error = change(fd, what, key, other, registers ? OUTLIVES_POWER : 0);

        if (error && error != -EBADE && registers)
                return change(fd, what, key, other, 0);
        return error;
}
