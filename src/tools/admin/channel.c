/* Connection setup and message framing for haven-admin. A JSON message is split into parts that fit the
 * encrypted stream. */
#include "tools/admin/channel.h"

#include "base/cleanup.h"
#include "base/net/vrf.h"
#include "base/system/memory_file.h"
#include "config/node_overrides.h"
#include "net/heartbeat/key.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>

/* maximum message size; enough for three base64-encoded copies of the largest possible configuration */
#define MESSAGE_MAX     (192U << 20)
#define IDLE_TIMEOUT_MS 300000

enum { TAG_FRAGMENT = 1, TAG_LAST_FRAGMENT };

/* Derives from each cluster key a secret for haven-admin's encrypted connections. Returns the number of
 * secrets, or 0 on failure. Outgoing connections use the first secret. */
static size_t load_secrets(const struct config *c, struct channel_secret ret_secrets[static KEYS_MAX],
                           char why[static ADMIN_ERROR_SIZE])
{
        static const char purpose[] = "haven: administration 1";
        struct keyring keys;

        if (key_load(c->key_path, &keys, why) < 0)
                return 0;
        size_t count = keys.count;
        for (size_t i = 0; i < count; i++)
                crypto_generichash(ret_secrets[i].bytes, CHANNEL_SECRET_SIZE, (const uint8_t *)purpose,
                                   sizeof(purpose), keys.key[i].secret, KEY_BYTES);
        key_wipe(&keys);
        return count;
}

/* Opens a TCP connection from the local address `from` to `to`. The source address is set explicitly, because
 * the peer accepts connections only from the addresses of cluster nodes. Returns a descriptor or a negative
 * errno. */
static int connect_from_address(const struct ip *from, const struct ip *to, uint16_t port)
{
        const struct timeval timeout = {.tv_sec = 2};
        struct sockaddr_storage source, target;
        socklen_t n = ip_to_sockaddr(from, 0, &source);
        auto_close int fd = socket(from->family, SOCK_STREAM | SOCK_CLOEXEC, 0);

        if (fd == -1)
                return -errno;
        ip_to_sockaddr(to, port, &target);
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
        if (vrf_bind(fd, vrf_for_local_address(from)) == 0 && bind(fd, (struct sockaddr *)&source, n) == 0 &&
            connect(fd, (struct sockaddr *)&target, n) == 0)
                return take_fd(&fd);
        return errno == EINPROGRESS ? -ETIMEDOUT : -errno;
}

struct channel *admin_channel_connect(const struct config *c, int self, int node,
                                      char why[static ADMIN_ERROR_SIZE])
{
        struct channel_secret secrets[KEYS_MAX];
        struct channel *channel = nullptr;
        char text[IP_TEXT_SIZE];

        if (load_secrets(c, secrets, why) == 0)
                return nullptr;
        admin_fail(why, "the two nodes share no heartbeat link with IP addresses");
        for (int link = 0; link < (int)c->link_count && !channel; link++) {
                const struct ip *from = config_link_local_ip(c, link, self);
                const struct ip *to = node == self ? from : config_link_ip(c, link, node);
                if (!from || !to || (node != self && !config_link_is_shared(c, link, self, node)))
                        continue;
                int fd = connect_from_address(from, to, config_admin_port(c));
                channel = fd < 0 ? nullptr : channel_client_handshake(fd, secrets[0].bytes, 0);
                int error = fd < 0 ? -fd : errno;
                if (!channel)
                        admin_fail(why, "cannot connect to %s, TCP port %u: %s", ip_format(to, text),
                                   config_admin_port(c), strerror(error));
        }
        sodium_memzero(secrets, sizeof(secrets));
        return channel;
}

struct channel *admin_channel_accept(const struct config *c, int fd, char why[static ADMIN_ERROR_SIZE])
{
        struct channel_secret secrets[KEYS_MAX];
        size_t count = load_secrets(c, secrets, why), which;

        if (count == 0) {
                close(fd);
                return nullptr;
        }
        struct channel *channel = channel_server_handshake(fd, secrets, count, &which);
        if (!channel)
                admin_fail(why, "%s", errno == EACCES ? "the peer has another cluster key" : strerror(errno));
        sodium_memzero(secrets, sizeof(secrets));
        return channel;
}

void admin_channel_send(struct channel *channel, const json_t *message)
{
        auto_free char *text = json_dumps(message, JSON_COMPACT);

        if (!text)
                abort();
        size_t size = strlen(text);
        for (size_t done = 0, n; done < size; done += n) {
                n = size - done < CHANNEL_MESSAGE_MAX ? size - done : CHANNEL_MESSAGE_MAX;
                writer_put_bytes(channel_begin_message(
                                         channel, done + n == size ? TAG_LAST_FRAGMENT : TAG_FRAGMENT, n),
                                 text + done, n);
                channel_end_message(channel);
        }
        (void)channel_flush(channel);
        sodium_memzero(text, size);
}

json_t *admin_channel_receive(struct channel *channel)
{
        auto_free char *text = nullptr;
        size_t size = 0, total = 0;
        FILE *to = memory_stream_open(&text, &size);
        uint8_t tag = TAG_FRAGMENT;
        struct reader part;

        while (tag == TAG_FRAGMENT && total < MESSAGE_MAX &&
               channel_wait_readable(channel, IDLE_TIMEOUT_MS) &&
               channel_next_message(channel, &tag, &part) == 0) {
                size_t n = reader_remaining(&part);
                total += n > 0 ? fwrite(reader_get_bytes(&part, n), 1, n, to) : 0;
        }
        fclose(to);
        return tag == TAG_LAST_FRAGMENT ? json_loadb(text, size, 0, nullptr) : nullptr;
}
