/* The notifier process of haven-nfs. It sends SM_NOTIFY to the status monitor of each NFSv3 client that held
 * a lock, which makes the client reclaim its locks.
 *
 * A client knows the server by the virtual IP that it has mounted. The records do not say which one that is,
 * so each client is notified from every virtual IP of its address family, as soon as this node has that
 * address. */
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/net/ip.h"
#include "base/parse.h"
#include "base/text.h"
#include "storage/nfs/nfs.h"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#define TICK_MS 250
/* Interval for repeating SM_NOTIFY while clients can still reclaim their locks (the grace period). */
#define RETRY_MS 1000
/* Interval for repeating SM_NOTIFY after the NFS grace period. It is longer, because a client that is
 * notified this late cannot reclaim its locks, and only learns that they are lost. */
#define LATE_RETRY_MS     30000
#define NOTIFY_TIMEOUT_MS (15 * 60 * 1000)
#define PACKET_MAX        512
#define RPCBIND_GETADDR   3
#define SM_NOTIFY         6

struct notification {
        struct ip client;
        /* The virtual IP to send from, as an index into notifier.source and notifier.socket. */
        size_t source;
        uint16_t port; /* Port of the client's status monitor, or 0 while its rpcbind is being asked. */
        bool acknowledged;
        int64_t due_ms;
};

struct notifier {
        uint32_t state, first_id;
        size_t source_count, count;
        struct ip *source;
        /* One UDP socket per virtual IP in `source`, -1 until it is bound. An extra last entry becomes
         * readable when the work is canceled. */
        struct pollfd *socket;
        struct notification *list;
};

static void *resize_array(void *array, size_t count, size_t size)
{
        array = reallocarray(array, count, size);
        if (!array)
                abort();
        return array;
}

static void add_source_addresses(struct notifier *n, const struct nfs_server *s, int cancel)
{
        char line[PATH_MAX];
        struct ip ip;

        for (const char *at = s->virtual_ips; nfs_next_line(&at, line);)
                if (ip_parse(line, &ip) == 0) {
                        n->source = resize_array(n->source, n->source_count + 1, sizeof(ip));
                        n->source[n->source_count++] = ip;
                }
        n->socket = resize_array(nullptr, n->source_count + 1, sizeof(*n->socket));
        for (size_t i = 0; i <= n->source_count; i++)
                n->socket[i] = (struct pollfd){.fd = i < n->source_count ? -1 : cancel, .events = POLLIN};
}

static void add_client(struct notifier *n, const char *address)
{
        struct ip client;

        if (text_starts_with(address, "::ffff:") && strchr(address, '.'))
                address += 7;
        if (ip_parse(address, &client) < 0) {
                fprintf(stderr, "cannot notify the client %s, because that is not an IP address\n", address);
                return;
        }
        for (size_t i = 0; i < n->count; i++)
                if (ip_equal(&n->list[i].client, &client))
                        return;
        for (size_t i = 0; i < n->source_count; i++)
                if (n->source[i].family == client.family) {
                        n->list = resize_array(n->list, n->count + 1, sizeof(*n->list));
                        n->list[n->count++] = (struct notification){.client = client, .source = i};
                }
}

/* Reads one of rpc.statd's record files, and adds its clients to the list of those to notify. The sixth field
 * of each line is the client's address. The file name is not used, because a power failure can leave a record
 * under its temporary name. */
static void read_client_record(struct notifier *n, int directory, const char *name)
{
        char text[4096], address[64], *rest = text;
        auto_close int fd = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

        if (fd == -1)
                return;
        ssize_t length = read(fd, text, sizeof(text) - 1);
        text[length > 0 ? length : 0] = '\0';
        for (const char *line; (line = strsep(&rest, "\n"));)
                if (sscanf(line, "%*s %*s %*s %*s %*s %63s", address) == 1)
                        add_client(n, address);
}

static void bind_source_sockets(struct notifier *n)
{
        struct sockaddr_storage address;

        for (size_t i = 0; i < n->source_count; i++) {
                if (n->socket[i].fd != -1)
                        continue;
                int fd = socket(n->source[i].family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
                if (fd == -1)
                        continue;
                if (bind(fd, (struct sockaddr *)&address, ip_to_sockaddr(&n->source[i], 0, &address)) == 0)
                        n->socket[i].fd = fd;
                else
                        close(fd);
        }
}

/* Sends the next RPC call of a notification. A notification takes two steps: asking the client's rpcbind for
 * the port of its status monitor, and then sending SM_NOTIFY to that port. The call's ID is `first_id` plus
 * twice the notification's index, plus 1 for the second step, so that a reply identifies both the
 * notification and the step. */
static void send_notification_rpc(const struct notifier *n, size_t index)
{
        const struct notification *t = &n->list[index];
        uint32_t id = n->first_id + (uint32_t)index * 2;
        uint8_t packet[PACKET_MAX];
        struct sockaddr_storage to;
        char name[IP_TEXT_SIZE];
        struct writer w;

        writer_init(&w, packet, sizeof(packet));
        if (t->port) {
                nfs_rpc_put_call_header(&w, &(struct rpc_call){id + 1, RPC_STATD, 1, SM_NOTIFY, false});
                ip_format(&n->source[t->source], name);
                nfs_rpc_put_string(&w, name, strlen(name));
                writer_put_u32(&w, n->state);
        } else if (t->client.family == AF_INET) {
                nfs_rpc_put_call_header(&w, &(struct rpc_call){id, RPC_RPCBIND, 2, RPCBIND_GETPORT, false});
                nfs_rpc_put_getport_args(&w, RPC_STATD, 1, IPPROTO_UDP);
        } else {
                nfs_rpc_put_call_header(&w, &(struct rpc_call){id, RPC_RPCBIND, 3, RPCBIND_GETADDR, false});
                writer_put_u32(&w, RPC_STATD);
                writer_put_u32(&w, 1);
                nfs_rpc_put_string(&w, "udp6", 4);
                writer_put_u64(&w, 0); /* An empty address and an empty owner. */
        }
        socklen_t size = ip_to_sockaddr(&t->client, t->port ? t->port : PORT_RPCBIND, &to);
        (void)sendto(n->socket[t->source].fd, packet, (size_t)(w.at - packet), 0, (struct sockaddr *)&to,
                     size);
}

/* Returns the port in an rpcbind reply, or 0 if there is none. For IPv6, GETADDR returns an address followed
 * by the two bytes of the port, as in "::.15.206". */
static uint16_t parse_rpcbind_port(struct reader *r, int family)
{
        char text[64];
        uint32_t value = reader_get_u32(r);

        if (family == AF_INET)
                return value <= UINT16_MAX ? (uint16_t)value : 0;
        const uint8_t *bytes = value < sizeof(text) ? reader_get_bytes(r, value) : nullptr;
        if (!bytes)
                return 0;
        text_format(text, sizeof(text), "%.*s", (int)value, (const char *)bytes);
        const char *high = strchr(text, '.'), *low = strrchr(text, '.');
        return high != low ? (uint16_t)(strtoul(high + 1, nullptr, 10) << 8 | strtoul(low + 1, nullptr, 10))
                           : 0;
}

static void receive_reply(struct notifier *n, int fd)
{
        uint8_t packet[PACKET_MAX];
        ssize_t length = recv(fd, packet, sizeof(packet), 0);
        struct reader r;

        reader_init(&r, packet, length > 0 ? (size_t)length : 0);
        uint32_t id = reader_get_u32(&r) - n->first_id;
        if (id / 2 >= n->count || !nfs_rpc_parse_reply_header(&r))
                return;
        struct notification *t = &n->list[id / 2];
        if (id % 2 == 1)
                t->acknowledged = true;
        else if (!t->port && (t->port = parse_rpcbind_port(&r, t->client.family)))
                send_notification_rpc(n, id / 2);
}

/* Sends the notifications that are due. Returns true if any is unacknowledged. A retry first queries the
 * client's rpcbind again, because the port of the client's status monitor may have changed. */
static bool send_due_notifications(struct notifier *n, int64_t now, int retry_ms)
{
        bool waiting = false;

        for (size_t i = 0; i < n->count; i++) {
                struct notification *t = &n->list[i];
                waiting |= !t->acknowledged;
                if (t->acknowledged || now < t->due_ms || n->socket[t->source].fd == -1)
                        continue;
                t->port = 0;
                t->due_ms = now + retry_ms;
                send_notification_rpc(n, i);
        }
        return waiting;
}

/* Notifies the clients until all have acknowledged or NOTIFY_TIMEOUT_MS has passed. Returns false if
 * canceled. If there are any clients, the function does not return true before the grace period has ended,
 * because the caller then deletes their records. A client that has not yet reclaimed its locks must still be
 * on record if the server moves again. */
static bool run_notifications(struct notifier *n, int grace_ms)
{
        int64_t start = clock_now_ms(CLOCK_MONOTONIC);

        for (int64_t elapsed = 0; n->count > 0 && elapsed < NOTIFY_TIMEOUT_MS;
             elapsed = clock_now_ms(CLOCK_MONOTONIC) - start) {
                bind_source_sockets(n);
                bool waiting =
                        send_due_notifications(n, elapsed, elapsed < grace_ms ? RETRY_MS : LATE_RETRY_MS);
                if (!waiting && elapsed >= grace_ms)
                        break;
                if (poll(n->socket, n->source_count + 1, TICK_MS) <= 0)
                        continue;
                if (n->socket[n->source_count].revents)
                        return false;
                for (size_t i = 0; i < n->source_count; i++)
                        if (n->socket[i].revents)
                                receive_reply(n, n->socket[i].fd);
        }
        return true;
}

void nfs_notify_clients(const struct nfs_server *s, const char *directory, uint32_t state, int cancel)
{
        struct notifier n = {.state = state};
        char client[IP_TEXT_SIZE], source[IP_TEXT_SIZE];
        DIR *d = opendir(directory);
        struct dirent *e;

        if (!d) {
                nfs_exit_on_error(-1, directory);
                return;
        }
        (void)!getrandom(&n.first_id, sizeof(n.first_id), GRND_NONBLOCK);
        add_source_addresses(&n, s, cancel);
        while ((e = readdir(d)))
                read_client_record(&n, dirfd(d), e->d_name);
        if (run_notifications(&n, nfs_grace_period(s) * 1000)) {
                for (const struct notification *t = n.list; t && t < n.list + n.count; t++)
                        if (!t->acknowledged)
                                fprintf(stderr,
                                        "the client %s has not acknowledged the notification from %s\n",
                                        ip_format(&t->client, client),
                                        ip_format(&n.source[t->source], source));
                for (rewinddir(d); (e = readdir(d));)
                        (void)unlinkat(dirfd(d), e->d_name, 0);
        }
        closedir(d);
        for (size_t i = 0; i < n.source_count; i++)
                cleanup_close(&n.socket[i].fd);
        free(n.source);
        free(n.socket);
        free(n.list);
}
