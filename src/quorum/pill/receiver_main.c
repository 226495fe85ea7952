/* The haven-pill helper program. Once per second, it checks whether another node has written a poison pill
 * for this machine (format.h), and updates this node's status block.
 *
 * Only haven-core starts it, as: haven-pill DEVICE CLUSTER NODES SELF MARK. Standard input is the
 * supervisor's shared memory state, and descriptor 3 is a socket on which haven-core sends the keys. The
 * program keeps running if haven-core hangs. It exits if haven-core exits, and the next haven-core starts it
 * again.
 *
 * Accepting a pill is irrevocable. Once the shared memory records the pill, the supervisor stops the watchdog
 * keepalives and resets the machine. The file MARK records the pill for every later haven-core of this boot,
 * in case the supervisor is killed first. Only after both steps does the status block on the disk acknowledge
 * the pill. */
#include "base/child/sandbox.h"
#include "base/log.h"
#include "base/system/privilege.h"
#include "quorum/disk/device.h"
#include "quorum/pill/format.h"
#include "state/shared_state.h"
#include "state/watchdog.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define CORE_SOCKET_FD 3
#define INTERVAL_MS    1000

struct pill_receiver {
        struct shared_state *shared_state;
        struct disk_device device;
        struct disk_header header;
        struct disk_keys keys;
        struct pill_node_status status;
        int marker_fd;
        int logged_error; /* The error that was logged last, or 0. */
};

static alignas(DISK_BLOCK_SIZE) uint8_t io_block[DISK_BLOCK_SIZE];

static int write_status_block(struct pill_receiver *p)
{
        struct shared_state *l = p->shared_state;
        bool armed = atomic_load(&l->watchdog_state) == WATCHDOG_STATE_ARMED;

        p->status.count++;
        p->status.watchdog = armed ? watchdog_max_reset_delay(l->watchdog_armed_s) : SPAN_ZERO;
        p->status.written = (uint64_t)time(nullptr);
        pill_status_encode(&p->status, p->header.uuid, &p->keys, io_block);
        return disk_device_write(&p->device, pill_status_offset(p->status.node), io_block, sizeof(io_block));
}

static void accept_pill(struct pill_receiver *p, uint8_t from, uint64_t number)
{
        if (pwrite(p->marker_fd, p->status.boot, PILL_BOOT_ID_SIZE, 0) != PILL_BOOT_ID_SIZE ||
            fdatasync(p->marker_fd) == -1)
                log_error("pill: cannot save a record of the received poison pill: %s", strerror(errno));
        atomic_store(&p->shared_state->reset_wanted, RESET_REASON_POISON_PILL);
        send(CORE_SOCKET_FD, &from, sizeof(from), MSG_NOSIGNAL | MSG_DONTWAIT);
        p->status.taken = number;
        log_error("pill: received a poison pill from node "
                  "number %u; resetting this machine",
                  from + 1U);
}

static int check_for_pills(struct pill_receiver *p)
{
        struct pill_table pills;

        for (uint8_t i = 0; i < p->header.node_count; i++) {
                if (i == p->status.node)
                        continue;
                int error = disk_device_read(&p->device, pill_table_offset(i), io_block, sizeof(io_block));
                if (error)
                        return error;
                if (pill_table_decode(io_block, p->header.uuid, i, &p->keys, &pills) != DISK_OK)
                        continue;
                const struct poison_pill *ours = &pills.to[p->status.node];
                if (ours->number && memcmp(ours->boot, p->status.boot, PILL_BOOT_ID_SIZE) == 0 &&
                    p->status.taken == 0)
                        accept_pill(p, i, ours->number);
        }
        return 0;
}

static void poll_disk(struct pill_receiver *p)
{
        /* This program only logs that the disk was reinitialized. If the disk is also the arbiter,
         * haven-disk detects the same condition, and haven-core tells the operator what to do. */
        int error = disk_device_check_uuid(&p->device, &p->header);

        if (!error)
                error = check_for_pills(p);
        if (!error)
                error = write_status_block(p);
        if (error && error != p->logged_error)
                log_error("pill: cannot read and write the disk: %s; other nodes cannot fence this "
                          "machine with a poison pill",
                          strerror(-error));
        else if (!error && p->logged_error)
                log_info("pill: the disk used for poison pill fencing is accessible again");
        p->logged_error = error;
}

/* Waits up to `wait_ms` for new keys from haven-core. Returns false if haven-core has closed the socket. */
static bool wait_for_keys(struct pill_receiver *p, int wait_ms)
{
        struct pollfd from = {.fd = CORE_SOCKET_FD, .events = POLLIN};
        struct disk_keys keys;

        if (poll(&from, 1, wait_ms) <= 0)
                return true;
        ssize_t n = recv(CORE_SOCKET_FD, &keys, sizeof(keys), MSG_DONTWAIT);
        if (n == (ssize_t)sizeof(keys) && keys.count <= DISK_KEYS_MAX)
                p->keys = keys;
        return n > 0 || (n == -1 && (errno == EAGAIN || errno == EINTR));
}

static int run_poll_loop(struct pill_receiver *p)
{
        while (p->keys.count == 0)
                if (!wait_for_keys(p, INTERVAL_MS))
                        return 0;
        for (;;) {
                instant next = instant_add(instant_now(), span_ms(INTERVAL_MS));
                poll_disk(p);
                while (instant_before(instant_now(), next))
                        if (!wait_for_keys(p, (int)span_to_ms(span_between(instant_now(), next))))
                                return 0;
        }
}

static int init_receiver(struct pill_receiver *p, char **argv, char why[static DISK_ERROR_SIZE])
{
        int error = disk_device_open(&p->device, argv[1], true, why);

        if (error)
                return error;
        p->marker_fd = open(argv[5], O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        error = p->marker_fd == -1 ? -errno : pill_read_boot_id(p->status.boot);
        if (error) {
                snprintf(why, DISK_ERROR_SIZE, "%.100s: %s", argv[5], strerror(-error));
                return error;
        }
        error = sandbox_enter();
        if (error) {
                char cause[PRIVILEGE_TEXT_SIZE];

                snprintf(why, DISK_ERROR_SIZE, "cannot switch to an unprivileged user: %s",
                         privilege_explain_user_switch(error, cause));
                return error;
        }
        return disk_device_verify_header(&p->device, argv[2], (uint8_t)atoi(argv[3]), &p->header, why);
}

int main(int argc, char **argv)
{
        struct pill_receiver p = {.status = {.node = 0}};
        char why[DISK_ERROR_SIZE];
        int type = 0;
        socklen_t size = sizeof(type);

        log_open("haven-pill", true, LOG_LEVEL_INFO);
        if (argc != 6 || getsockopt(CORE_SOCKET_FD, SOL_SOCKET, SO_TYPE, &type, &size) == -1 ||
            type != SOCK_SEQPACKET || shared_state_map(STDIN_FILENO, &p.shared_state) != 0) {
                fprintf(stderr, "haven-pill is an internal helper of havend; do not run it directly\n");
                return 2;
        }
        close_range(CORE_SOCKET_FD + 1, ~0U, 0);
        p.status.node = (uint8_t)atoi(argv[4]);
        if (p.status.node >= DISK_NODES_MAX)
                return 2;
        if (init_receiver(&p, argv, why) != 0) {
                log_error("pill: %s %s", argv[1], why);
                return 1;
        }
        return run_poll_loop(&p);
}
