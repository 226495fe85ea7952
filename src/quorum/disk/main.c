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
#include "base/child/sandbox.h"
#include "base/instant.h"
#include "base/log.h"
#include "base/system/privilege.h"
#include "quorum/disk/ipc.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

struct disk {
        struct disk_shared_memory *x;
        struct disk_device area;
        uint8_t self;
        /* Number of nodes in this node's configuration. Only the messages from these nodes are read. */
        uint8_t node_count;
        /* Number of node slots on the disk. The records of all slots are read, because another node's
         * configuration may already list more nodes than `node_count`. */
        uint8_t slots;
};

/* Sends a status message to haven-core. Returns false if haven-core has gone away. */
static bool send_status(enum disk_ipc_state state, uint32_t number)
{
        struct disk_ipc_message word = {.state = state, .number = number};

        return send(DISK_IPC_SOCKET_FD, &word, sizeof(word), MSG_NOSIGNAL) == (ssize_t)sizeof(word);
}

static int acquire_writer_lock(const char *path)
{
        int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        int r;

        if (fd == -1)
                return -errno;
        if (flock(fd, LOCK_EX | LOCK_NB) == 0)
                return 0; /* The lock is held until this process exits. */
        send_status(DISK_IPC_WAITING, 0);
        while ((r = flock(fd, LOCK_EX)) == -1 && errno == EINTR)
                ;
        return r == -1 ? -errno : 0;
}

static int read_records_and_messages(struct disk *d)
{
        struct disk_shared_memory *shared = d->x;
        int error = disk_device_check_uuid(&d->area, &shared->header);

        for (uint8_t i = 0; i < d->slots && !error; i++) {
                error = disk_device_read_records(&d->area, &shared->header, i, shared->read[i],
                                                 shared->read_n[i]);
                if (!error && i != d->self && i < d->node_count)
                        error = disk_device_read_message(&d->area, i, d->self, shared->inbox[i],
                                                         &shared->inbox_n[i]);
        }
        return error;
}

static void perform_writes_and_read(struct disk *d)
{
        static alignas(DISK_BLOCK_SIZE) uint8_t zeros[DISK_BLOCK_SIZE];
        struct disk_shared_memory *shared = d->x;

        shared->write_error = shared->outbox_error = 0;
        if (shared->write_n)
                shared->write_error =
                        disk_device_write(&d->area, disk_record_offset(d->self, shared->write_index),
                                          shared->write, shared->write_n);
        for (uint8_t i = 0; i < d->node_count; i++) {
                if (!shared->outbox_n[i])
                        continue;
                int error = disk_device_write(&d->area, disk_message_offset(d->self, i), shared->outbox[i],
                                              shared->outbox_n[i]);
                shared->outbox_error = error ? error : shared->outbox_error;
        }
        shared->read_began_us = instant_now().us;
        shared->read_error = read_records_and_messages(d);
        shared->read_ended_us = instant_now().us;
        /* Do the test write only after a successful read. That read has verified the header, so the write
         * cannot damage a device that has since been put to another use. */
        if (shared->test_write && !shared->read_error)
                shared->test_error = disk_device_write(&d->area, DISK_SCRATCH_OFFSET, zeros, sizeof(zeros));
}

static int serve_requests(struct disk *d)
{
        uint32_t number;
        ssize_t n;

        if (!send_status(DISK_IPC_OPEN, 0))
                return 0;
        for (;;) {
                n = recv(DISK_IPC_SOCKET_FD, &number, sizeof(number), 0);
                if (n == -1 && errno == EINTR)
                        continue;
                if (n != (ssize_t)sizeof(number))
                        return 0; /* haven-core has gone away. */
                perform_writes_and_read(d);
                if (!send_status(DISK_IPC_DONE, number))
                        return 0;
        }
}

static int report_open_failure(struct disk_shared_memory *shared, const char *why)
{
        snprintf(shared->error_text, sizeof(shared->error_text), "%s", why);
        send_status(DISK_IPC_OPEN_FAILED, 0);
        return 1;
}

static int open_and_serve(struct disk *d, char **argv)
{
        char why[DISK_ERROR_SIZE];
        int error = disk_device_open(&d->area, argv[1], true, why);

        if (error)
                return report_open_failure(d->x, why);
        error = acquire_writer_lock(argv[2]);
        if (error) {
                snprintf(
                        why, sizeof(why),
                        "is unavailable, because haven-disk cannot lock %.120s: %s; make that file's directory writable",
                        argv[2], strerror(-error));
                return report_open_failure(d->x, why);
        }
        error = sandbox_enter_urgent();
        if (error) {
                char cause[PRIVILEGE_TEXT_SIZE];

                snprintf(
                        why, sizeof(why),
                        "is unavailable, because haven-disk cannot drop privileges: %s; check havend's capabilities and sandboxing",
                        privilege_explain_user_switch(error, cause));
                return report_open_failure(d->x, why);
        }
        error = disk_device_verify_header(&d->area, argv[3], d->node_count, &d->x->header, why);
        if (error)
                return report_open_failure(d->x, why);
        d->slots = d->x->header.node_count;
        d->x->block_device = d->area.block_device;
        d->x->direct = d->area.direct;
        return serve_requests(d);
}

int main(int argc, char **argv)
{
        struct disk d = {0};
        int type = 0;
        socklen_t size = sizeof(type);

        log_open("haven-disk", true, LOG_LEVEL_INFO);
        if (argc != 6 || getsockopt(DISK_IPC_SOCKET_FD, SOL_SOCKET, SO_TYPE, &type, &size) == -1 ||
            type != SOCK_SEQPACKET) {
                fprintf(stderr, "haven-disk is an internal helper of havend; do not run it directly\n");
                return 2;
        }
        close_range(DISK_IPC_SOCKET_FD + 1, ~0U, 0);
        d.node_count = (uint8_t)atoi(argv[4]);
        d.self = (uint8_t)atoi(argv[5]);
        d.x = mmap(nullptr, sizeof(*d.x), PROT_READ | PROT_WRITE, MAP_SHARED, DISK_IPC_MEMORY_FD, 0);
        if (d.x == MAP_FAILED || d.node_count > DISK_NODES_MAX || d.self >= d.node_count) {
                log_error("disk: initialization failed: %s", strerror(errno));
                return 1;
        }
        return open_and_serve(&d, argv);
}
