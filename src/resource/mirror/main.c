/* The startup and main loop of haven-mirror, which replicates one directory. Commands come from haven-core
 * (ipc.h), or on a receiver from a parent haven-mirror process (receiver.c). reconcile.c runs the
 * primary role on the node that has the group, and the replica role elsewhere. */
#include "resource/mirror/main_internal.h"

#include "base/log.h"
#include "base/text.h"
#include "monitor/check/types/mirror_lag.h"
#include "resource/mirror/fs/attributes.h"
#include "resource/mirror/fs/write_protect.h"
#include "resource/mirror/integrity/scrub.h"
#include "resource/mirror/net/keys.h"
#include "resource/mirror/net/listener.h"
#include "resource/mirror/replica/change_hook.h"
#include "resource/mirror/request/request.h"
#include "resource/mirror/snapshot/snapshot.h"
#include "resource/mirror/trash/deletions.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define STATUS_INTERVAL_MS 1000 /* ms between status messages */

struct mirror_main_state mirror_main;

static _Noreturn __attribute__((format(printf, 1, 2))) void fatal_error(const char *format, ...)
{
        va_list args;

        va_start(args, format);
        log_line_va(LOG_LEVEL_ERROR, format, args);
        va_end(args);
        exit(EXIT_FAILURE);
}

/* Receives one message from haven-core. Exits if haven-core has closed the socket. */
static size_t receive_from_core(char *text, size_t size, int flags)
{
        ssize_t n;

        do
                n = recv(MIRROR_IPC_FD, text, size, flags);
        while (n == -1 && errno == EINTR);
        if (n == 0 || (n == -1 && errno != EAGAIN)) {
                if (mirror_main.mirror.tree.root != -1)
                        (void)write_protect_set(&mirror_main.mirror.tree, false);
                /* Exit without waiting for the other threads; their unfinished work is abandoned. */
                _exit(EXIT_SUCCESS);
        }
        return n > 0 ? (size_t)n : 0;
}

/* Appends the addresses in the space-separated `list` to `to`, which has `count` of at most `max` entries.
 * Returns the new count. */
static size_t parse_addresses(const char *list, struct ip *to, size_t count, size_t max)
{
        char address[IP_TEXT_SIZE];

        while (count < max && mirror_next_word(&list, address, sizeof(address)))
                count += ip_parse(address, &to[count]) == 0;
        return count;
}

static size_t parse_links(const char *first, const char *more, struct ip ret[static MIRROR_LINKS_MAX])
{
        return parse_addresses(more, ret, parse_addresses(first, ret, 0, 1), MIRROR_LINKS_MAX);
}

static bool receive_desired_state(void)
{
        static char text[MIRROR_IPC_MESSAGE_MAX];
        struct mirror_desired_state want;
        struct ip links[MIRROR_LINKS_MAX];
        bool any = false;

        for (size_t n; (n = receive_from_core(text, sizeof(text), MSG_DONTWAIT)) > 0;) {
                if (!mirror_desired_state_decode(text, n, &want)) {
                        log_error(
                                "%s: ignoring an invalid message from haven-core; this is a bug, or the two programs are of different releases",
                                mirror_main.settings.path);
                        continue;
                }
                mirror_main.desired = want;
                atomic_store(&mirror_main.mirror.settle_ms, want.settle_ms);
                atomic_store(&mirror_main.mirror.loss_ms, want.loss_ms);
                mirror_server_set_rate_limit(mirror_main.mirror.server, want.rate);
                mirror_server_set_nodes(mirror_main.mirror.server, want.others);
                mirror_server_set_successor(mirror_main.mirror.server, want.successor);
                /* A receiver does not know the primary, and tries all nodes in turn. */
                if (mirror_main.mirror.node_count == 0)
                        mirror_set_primary_links(&mirror_main.mirror, links,
                                                 parse_links(want.owner, want.more_owners, links));
                any = true;
        }
        return any;
}

static void on_connection(void *user, int fd)
{
        mirror_server_handle_connection(user, fd);
}

static void load_receiver_keys(struct mirror_server_config *serve)
{
        const char *at = mirror_main.settings.receivers;

        for (struct external_receiver *g = serve->receivers;
             serve->receiver_count < SERVER_RECEIVERS_MAX && mirror_next_word(&at, g->name, sizeof(g->name));
             g++)
                mirror_derive_receiver_key(mirror_main.mirror.secret, mirror_main.settings.name, g->name,
                                           serve->secret[++serve->receiver_count].bytes);
}

/* Starts listening, with retries because the previous haven-mirror may still be exiting. */
static void open_listener(const struct ip *ip, size_t count, uint32_t id, mirror_connection_fn *fn,
                          void *user)
{
        int error = -EADDRINUSE;

        for (int i = 0; i < 100 && error == -EADDRINUSE; i++) {
                error = mirror_listener_open(ip, count, mirror_main.settings.port, id, fn, user);
                if (error == -EADDRINUSE)
                        usleep(50000);
        }
        if (error)
                fatal_error(
                        "%s: cannot accept connections: %s%s", mirror_main.settings.path, strerror(-error),
                        error == -EADDRINUSE
                                ? "; another haven-mirror is running for this directory; stop that process"
                                : "");
}

static void open_listeners(void)
{
        struct ip ip[MIRROR_LINKS_MAX];
        size_t count = parse_links(mirror_main.settings.address, mirror_main.settings.more_addresses, ip);

        if (count == 0)
                return;
        open_listener(ip, count, mirror_main.mirror.id, on_connection, mirror_main.mirror.server);
        open_listener(NULL, 0, lag_directory_id(mirror_main.settings.path), lag_server_handle_connection,
                      NULL);
}

static void init_mirror(void)
{
        static char text[MIRROR_IPC_MESSAGE_MAX];
        struct mirror *m = &mirror_main.mirror;
        struct mirror_server_config serve = {.manifest_path = mirror_main.settings.manifest};

        if (!mirror_settings_decode(text, receive_from_core(text, sizeof(text), 0), &mirror_main.settings))
                fatal_error(
                        "internal error: haven-mirror received invalid settings from the haven process that started it");
        explicit_bzero(text, sizeof(text));
        text_copy(m->node, sizeof(m->node), mirror_main.settings.node);
        m->id = text_hash(mirror_main.settings.name);
        m->port = mirror_main.settings.port;
        if (ip_parse(mirror_main.settings.address, &m->local_ip) < 0)
                m->local_ip.family = 0;
        m->options = mirror_main.settings.options;
        attributes_set_security_mode(m->options.security_attributes);
        m->tree = TREE_CLOSED;
        m->replica_socket = -1;
        m->wakeup_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        m->busy_files = busy_files_new();
        pthread_mutex_init(&m->lock, NULL);
        if (sodium_hex2bin(m->secret, sizeof(m->secret), mirror_main.settings.secret,
                           strlen(mirror_main.settings.secret), NULL, NULL, NULL) != 0)
                fatal_error(
                        "internal error: haven-mirror received an invalid replication key from the haven process that started it");
        memcpy(serve.secret[0].bytes, m->secret, sizeof(m->secret));
        load_receiver_keys(&serve);
        m->node_count = parse_addresses(mirror_main.settings.owners, m->nodes, 0, MIRROR_SOURCE_NODES_MAX);
        /* havend's other helpers also use the manifest's directory. */
        char directory[ITEM_PATH_SIZE];
        (void)item_path_split(mirror_main.settings.manifest, directory);
        (void)mkdir(directory, 0711);
        m->server = mirror_server_new(&serve);
        m->trash = trash_new(m->options.keep_deleted_ms, m->options.keep_deleted_size);
        m->deletions = deletions_new(m->trash, m->options.keep_deleted_ms);
        m->on_change = change_hook_new(&mirror_main.settings);
        if (!m->server || !m->busy_files || m->wakeup_fd == -1 || !m->trash || !m->deletions ||
            (m->options.on_change[0] && !m->on_change))
                fatal_error("%s: cannot start: out of memory or file descriptors", mirror_main.settings.path);
        open_listeners();
        m->manifest_path = mirror_main.settings.manifest;
        int error = manifest_open(m->manifest_path, true, &m->manifest);
        if (error)
                fatal_error(
                        "%s: cannot open the manifest %s: %s; make sure that its directory is writable and has free space",
                        mirror_main.settings.path, m->manifest_path, strerror(-error));
}

int main(int argc, char **argv)
{
        int type = 0;
        socklen_t size = sizeof(type);

        log_open("haven-mirror", true, LOG_LEVEL_INFO);
        if (argc != 1 || getsockopt(MIRROR_IPC_FD, SOL_SOCKET, SO_TYPE, &type, &size) == -1 ||
            type != SOCK_SEQPACKET)
                return receiver_main(argc, argv);
        fcntl(MIRROR_IPC_FD, F_SETFD, FD_CLOEXEC);
        signal(SIGPIPE, SIG_IGN);
        /* The kernel sends SIGIO when another process breaks a file lease (scan/content.c). */
        signal(SIGIO, SIG_IGN);
        umask(077);
        snapshots_raise_fd_limit();
        manifest_configure_sqlite();
        if (sodium_init() < 0)
                fatal_error(
                        "cannot start: the cryptography library libsodium failed to initialize; check its installation");
        init_mirror();
        scrub_start(&mirror_main.mirror, mirror_main.settings.path);
        request_listen(&mirror_main.mirror, &mirror_main.settings);
        for (;;) {
                struct pollfd fds[] = {{.fd = MIRROR_IPC_FD, .events = POLLIN},
                                       {.fd = mirror_main.mirror.wakeup_fd, .events = POLLIN}};
                uint64_t rings;

                poll(fds, ARRAY_SIZE(fds), 200);
                bool changed = read(mirror_main.mirror.wakeup_fd, &rings, sizeof(rings)) > 0;
                changed |= receive_desired_state();
                mirror_reconcile_role();
                trash_attach(mirror_main.mirror.trash, &mirror_main.mirror.tree);
                deletions_expire_problem(mirror_main.mirror.deletions);
                request_set_node_state(
                        &(struct request_node_state){.role = mirror_main.running_role,
                                                     .tree_is_open = mirror_main.mirror.tree.root != -1,
                                                     .desired = mirror_main.desired});
                if (changed || mirror_now_ms() - mirror_main.status_sent_at >= STATUS_INTERVAL_MS)
                        mirror_send_status();
        }
}
