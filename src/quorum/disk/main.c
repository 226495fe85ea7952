/* The haven-disk helper program. It reads and writes the arbiter disk on behalf of haven-core, which must
 * never block on a disk.
 *
 * Only haven-core starts it, as: haven-disk DEVICE LOCK CLUSTER NODES SELF. The program opens the device,
 * waits until the previous haven-disk has exited, drops all privileges, and then performs one operation at a
 * time.
 *
 * A node may have at most one write in progress, even across crashes and restarts (rules.md rule 22). All
 * writes are therefore synchronous, and are made by the process that holds the lock. A process cannot exit in
 * the middle of a write, and the kernel releases the lock only when the process exits. */
#include "base/instant.h"
#include "base/log.h"
#include "base/system/privilege.h"
#include "base/child/sandbox.h"
#include "quorum/disk/ipc.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

struct disk {
        struct exchange *x;
        struct area area;
        uint8_t self;
        /* Number of nodes in this node's configuration. Only the messages from these nodes are read. */
        uint8_t node_count;
        /* Number of node slots on the disk. The records of all slots are read, because another node's
         * configuration may already list more nodes than `node_count`. */
        uint8_t slots;
};

/* Sends a status word to haven-core. Returns false if haven-core has gone away. */
static bool tell(enum exchange_state state, uint32_t number)
{
        struct exchange_word word = {.state = state, .number = number};

        return send(EXCHANGE_SOCKET, &word, sizeof(word), MSG_NOSIGNAL) == (ssize_t)sizeof(word);
}

static int lock_wait(const char *path)
{
        int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        int r;

        if (fd == -1)
                return -errno;
        if (flock(fd, LOCK_EX | LOCK_NB) == 0)
                return 0; /* The lock is held until this process exits. */
        tell(EXCHANGE_WAITING, 0);
        while ((r = flock(fd, LOCK_EX)) == -1 && errno == EINTR)
                ;
        return r == -1 ? -errno : 0;
}

/* Returns -ESTALE if the header no longer has the UUID that it had when the disk was opened. A reinitialized
 * disk has lost the votes that were stored on it. */
static int same_area(struct disk *d)
{
        static _Alignas(DISK_BLOCK) uint8_t block[DISK_BLOCK];
        struct disk_header now;
        int error = area_read(&d->area, 0, block, sizeof(block));

        if (error)
                return error;
        if (disk_header_decode(block, &now) != DISK_OK || memcmp(now.uuid, d->x->header.uuid, DISK_UUID) != 0)
                return -ESTALE;
        return 0;
}

static int read_all(struct disk *d)
{
        struct exchange *x = d->x;
        int error = same_area(d);

        for (uint8_t i = 0; i < d->slots && !error; i++) {
                error = area_read_records(&d->area, &x->header, i, x->read[i], x->read_n[i]);
                if (!error && i != d->self && i < d->node_count)
                        error = area_read_mail(&d->area, i, d->self, x->got[i], &x->got_n[i]);
        }
        return error;
}

static void operate(struct disk *d)
{
        static _Alignas(DISK_BLOCK) uint8_t zeros[DISK_BLOCK];
        struct exchange *x = d->x;

        x->write_error = x->mail_error = 0;
        if (x->write_n)
                x->write_error = area_write(&d->area, disk_record_place(d->self, x->write_which), x->write,
                                            x->write_n);
        for (uint8_t i = 0; i < d->node_count; i++) {
                if (!x->mail_n[i])
                        continue;
                int error = area_write(&d->area, disk_mail_place(d->self, i), x->mail[i], x->mail_n[i]);
                x->mail_error = error ? error : x->mail_error;
        }
        x->read_began_us = instant_now().us;
        x->read_error = read_all(d);
        x->read_ended_us = instant_now().us;
        /* Do the test write only after a successful read. That read has verified the header, so the write
         * cannot damage a device that has since been put to another use. */
        if (x->test_write && !x->read_error)
                x->test_error = area_write(&d->area, DISK_SCRATCH, zeros, sizeof(zeros));
}

static int serve(struct disk *d)
{
        uint32_t number;
        ssize_t n;

        if (!tell(EXCHANGE_OPEN, 0))
                return 0;
        for (;;) {
                n = recv(EXCHANGE_SOCKET, &number, sizeof(number), 0);
                if (n == -1 && errno == EINTR)
                        continue;
                if (n != (ssize_t)sizeof(number))
                        return 0; /* haven-core has gone away. */
                operate(d);
                if (!tell(EXCHANGE_DONE, number))
                        return 0;
        }
}

static int refuse(struct exchange *x, const char *why)
{
        snprintf(x->why, sizeof(x->why), "%s", why);
        tell(EXCHANGE_REFUSED, 0);
        return 1;
}

static int run(struct disk *d, char **argv)
{
        char why[AREA_TEXT];
        int error = area_open(&d->area, argv[1], true, why);

        if (error)
                return refuse(d->x, why);
        error = lock_wait(argv[2]);
        if (error) {
                snprintf(
                        why, sizeof(why),
                        "is unavailable, because haven-disk cannot lock %.120s: %s; make that file's directory writable",
                        argv[2], strerror(-error));
                return refuse(d->x, why);
        }
        error = sandbox_enter();
        if (error) {
                char cause[PRIVILEGE_TEXT];

                snprintf(
                        why, sizeof(why),
                        "is unavailable, because haven-disk cannot drop privileges: %s; check havend's capabilities and sandboxing",
                        privilege_explain_user_switch(error, cause));
                return refuse(d->x, why);
        }
        error = area_identify(&d->area, argv[3], d->node_count, &d->x->header, why);
        if (error)
                return refuse(d->x, why);
        d->slots = d->x->header.node_count;
        d->x->block_device = d->area.block_device;
        d->x->direct = d->area.direct;
        return serve(d);
}

int main(int argc, char **argv)
{
        struct disk d = {0};
        int type = 0;
        socklen_t size = sizeof(type);

        log_open("haven-disk", true, LOG_LEVEL_INFO);
        if (argc != 6 || getsockopt(EXCHANGE_SOCKET, SOL_SOCKET, SO_TYPE, &type, &size) == -1 ||
            type != SOCK_SEQPACKET) {
                fprintf(stderr, "haven-disk is an internal helper of havend; do not run it directly\n");
                return 2;
        }
        close_range(EXCHANGE_SOCKET + 1, ~0U, 0);
        d.node_count = (uint8_t)atoi(argv[4]);
        d.self = (uint8_t)atoi(argv[5]);
        d.x = mmap(NULL, sizeof(*d.x), PROT_READ | PROT_WRITE, MAP_SHARED, EXCHANGE_MEMORY, 0);
        if (d.x == MAP_FAILED || d.node_count > DISK_NODES_MAX || d.self >= d.node_count) {
                log_error("disk: initialization failed: %s", strerror(errno));
                return 1;
        }
        return run(&d, argv);
}
