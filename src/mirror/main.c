/* The main loop and status of haven-mirror, which replicates one directory. Commands come from haven-core
 * (ipc.h), or on a receiver from a parent haven-mirror process (receiver.c). reconcile.c runs the
 * primary role on the node that has the group, and the replica role elsewhere. */
#include "mirror/main_internal.h"

#include "base/log.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "mirror/apply/in_place.h"
#include "mirror/backlog.h"
#include "mirror/fs/attributes.h"
#include "mirror/fs/scratch.h"
#include "mirror/integrity/checker.h"
#include "mirror/net/keys.h"
#include "mirror/net/lag_server.h"
#include "mirror/net/listener.h"
#include "mirror/replica/change_hook.h"
#include "mirror/request/request.h"
#include "mirror/scan/detect.h"
#include "mirror/scan/skip.h"
#include "mirror/snapshot/snapshot.h"
#include "mirror/trash/deletions.h"
#include "mirror/trash/pause.h"
#include "mirror/trash/trash.h"
#include "monitor/check/types/mirror_lag.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define STATUS_INTERVAL_MS 1000 /* ms between status messages */

struct mirror_main_state mirror_main;

/* --- The status for haven-core --- */

#define RECEIVER_STALLED_AFTER_MS    30000
#define QUARANTINE_CHECK_INTERVAL_MS 2000
#define QUARANTINE_COUNT_MAX         1000

/* Reports a damaged manifest. The message replaces `text`, because the damage is the cause of any other
 * error. */
static void report_manifest_damage(char *text, size_t size)
{
        if (!manifest_is_damaged()) {
                mirror_problem_clear("mirror-manifest-damaged");
                return;
        }
        if (mirror_main.rebuild_error)
                text_format(text, size, "the manifest %s is damaged and cannot be rebuilt: %s",
                            mirror_main.mirror.manifest_path, strerror(-mirror_main.rebuild_error));
        else
                text_format(text, size, "the manifest %s is damaged and is about to be rebuilt",
                            mirror_main.mirror.manifest_path);
        mirror_problem_set("mirror-manifest-damaged", "%s", text);
}

static int64_t age_ms(int64_t ms)
{
        return ms ? mirror_now_ms() - ms : -1;
}

/* Reports a connected receiver that has old files. A receiver without an error may lag by the setting `loss`,
 * and may take any time for its first synchronization. */
static void report_stalled_receiver(const struct connected_replica *r, size_t n)
{
        for (size_t i = 0; i < n; i++) {
                int64_t lag = age_ms(r[i].caught_up_ms);
                bool late = lag > RECEIVER_STALLED_AFTER_MS && lag > mirror_main.desired.loss_ms;

                if (!r[i].is_external || (!late && !r[i].error[0]))
                        continue;
                mirror_problem_set("mirror-receiver-stalled", "receiver %s has old files: %s", r[i].node,
                                   r[i].error[0] ? r[i].error
                                                 : "its replication lag exceeds the setting loss");
                return;
        }
        mirror_problem_clear("mirror-receiver-stalled");
}

static void report_replicas(struct mirror_status *s)
{
        struct connected_replica r[SERVER_REPLICAS_MAX];
        size_t n = mirror_main.running_role == MIRROR_GOAL_PRIMARY
                           ? mirror_server_get_replicas(mirror_main.mirror.server, r)
                           : 0;

        for (size_t i = 0; i < n && s->replica_count < ARRAY_SIZE(s->replicas); i++) {
                struct mirror_replica_status *to = &s->replicas[s->replica_count++];
                text_copy(to->node, sizeof(to->node), r[i].node);
                to->unfinished = r[i].unfinished;
                text_copy(to->progress, sizeof(to->progress), text_sanitize(r[i].progress));
                to->behind_ms = age_ms(r[i].caught_up_ms);
        }
        report_stalled_receiver(r, n);
        for (size_t i = 0; i < n; i++)
                if (r[i].is_external && r[i].warning[0]) {
                        mirror_problem_set("mirror-receiver-warning", "receiver %s: %s", r[i].node,
                                           r[i].warning);
                        return;
                }
        mirror_problem_clear("mirror-receiver-warning");
}

/* The root is examined here, because it has no entry that a scan could skip. */
static void report_database(const struct mirror_role_status *is, struct mirror_status *s)
{
        struct mirror_database_status *d = &s->database;
        int root = mirror_main.mirror.tree.root;

        d->is_known = s->role == MIRROR_ROLE_PRIMARY && is->has_scanned;
        d->on_primary = s->role == MIRROR_ROLE_REPLICA && is->primary_skips_database;
        if (root != -1 && !scan_is_managed("") && detect_database_directory(root, "."))
                text_copy(
                        d->text, sizeof(d->text),
                        "the mirrored directory is itself a database directory, which a mirror cannot replicate");
        else
                (void)scan_describe_omissions("", OMISSIONS_DATABASES, d->text, sizeof(d->text));
        text_sanitize(d->text);
}

static void report_omitted_paths(const struct mirror_status *s)
{
        char text[TREE_ERROR_SIZE];

        if (s->database.text[0])
                mirror_problem_set("mirror-path-skipped", "%s", s->database.text);
        else if (scan_describe_omissions("", OMISSIONS_ALL, text, sizeof(text)) > 0)
                mirror_problem_set("mirror-path-skipped", "%s", text);
        else
                mirror_problem_clear("mirror-path-skipped");
}

static bool count_quarantined_file(void *user, const struct trash_entry *e)
{
        size_t *count = user;

        *count += !S_ISDIR(e->st.st_mode);
        return *count < QUARANTINE_COUNT_MAX;
}

/* The problem is derived from the disk, so it survives restarts and ends however the files are removed. */
static void report_quarantined_files(const struct mirror_status *s)
{
        static int64_t next_check_ms;
        static uint64_t counted;
        const struct mirror_tree *tree = &mirror_main.mirror.tree;
        size_t count = 0;

        /* The status that shows a replica as complete must also show the files that it has just quarantined. */
        if (tree->root == -1 || (mirror_now_ms() < next_check_ms && s->quarantined_count == counted))
                return;
        counted = s->quarantined_count;
        next_check_ms = mirror_now_ms() + QUARANTINE_CHECK_INTERVAL_MS;
        int error = trash_walk_quarantine(tree, "", count_quarantined_file, &count);
        if (count > 0)
                mirror_problem_set(
                        MIRROR_PROBLEM_QUARANTINED,
                        "%s%zu quarantined file%s in %s/aside might have data that the primary lacks",
                        count == QUARANTINE_COUNT_MAX ? "at least " : "", count, count > 1 ? "s" : "",
                        tree->work_path);
        else if (!error)
                mirror_problem_clear(MIRROR_PROBLEM_QUARANTINED);
}

/* Appends the total number of paths that are not replicated to `notice`, which itself names only one such
 * path. */
static void append_skipped_count(char *notice, size_t size)
{
        size_t count = backlog_count(BACKLOG_SCAN, BACKLOG_SKIPPED) +
                       backlog_count(BACKLOG_SCAN, BACKLOG_OMITTED),
               n = strlen(notice);

        if (count > (n > 0))
                text_format(notice + n, size - n,
                            "%spaths that are not replicated: %zu (see 'haven mirror list')", n ? "; " : "",
                            count);
}

/* Sends the status to haven-core without blocking, and to the local server that answers queries about the
 * replication lag. A failed send is ignored. */
static void mirror_send_status(void)
{
        static char text[MIRROR_IPC_MESSAGE_MAX];
        struct mirror_status s = {.order = mirror_main.desired.order, .mark = mirror_main.tree_state};
        struct mirror *m = &mirror_main.mirror;

        pthread_mutex_lock(&m->lock);
        struct mirror_role_status is = m->status;
        text_copy(s.progress, sizeof(s.progress), m->progress);
        s.fork = m->fork;
        pthread_mutex_unlock(&m->lock);
        append_skipped_count(is.skipped_text, sizeof(is.skipped_text));
        s.role = mirror_main.running_role == MIRROR_GOAL_PRIMARY   ? MIRROR_ROLE_PRIMARY
                 : mirror_main.running_role == MIRROR_GOAL_REPLICA ? MIRROR_ROLE_REPLICA
                 : mirror_main.error_text[0]                       ? MIRROR_ROLE_FAILED
                                                                   : MIRROR_ROLE_IDLE;
        if ((!mirror_is_in_desired_role() || atomic_load(&mirror_main.recovering)) &&
            mirror_main.running_role != MIRROR_GOAL_IDLE)
                s.order = 0; /* Tell haven-core that its latest desired state is not in effect yet. */
        s.line = is.position.timeline;
        s.version = is.position.version;
        s.opened = s.line ? atomic_load(&m->last_primary_timeline) : 0;
        if (s.opened && s.opened == mirror_main.rebooted)
                s.reboot = mirror_main.reboot;
        if (mirror_main.running_role != MIRROR_GOAL_PRIMARY)
                s.handover = m->handover;
        s.connected = atomic_load(&m->connected);
        s.pause = pause_get_request();
        s.sent_ms = mirror_now_ms();
        s.idle_ms = age_ms(atomic_load(&m->scanned_ms));
        if (s.line && mirror_main.tree_state != MIRROR_TREE_DIRECTORY_REPLACED &&
            mirror_main.tree_state != MIRROR_TREE_UNKNOWN)
                s.mark = MIRROR_TREE_REPLICATED;
        s.chosen = mirror_main.authoritative_at != 0;
        s.unfinished = is.unfinished;
        s.behind_ms = age_ms(is.caught_up_ms);
        s.received_ms = is.received_ms;
        s.quarantined_count = is.quarantined_count;
        text_copy(s.text, sizeof(s.text),
                  mirror_main.error_text[0] ? mirror_main.error_text
                  : is.error_text[0]        ? is.error_text
                  : mirror_main.writer[0]   ? mirror_main.writer
                                            : is.skipped_text);
        report_manifest_damage(s.text, sizeof(s.text));
        text_copy(s.lacks, sizeof(s.lacks), is.missing_text);
        text_sanitize(s.text); /* File names need not be valid text. */
        text_sanitize(s.lacks);
        text_copy(s.large_files, sizeof(s.large_files), text_sanitize(is.large_files));
        attributes_update_problem(mirror_main.running_role == MIRROR_GOAL_PRIMARY);
        report_replicas(&s);
        report_database(&is, &s);
        report_omitted_paths(&s);
        report_quarantined_files(&s);
        mirror_problems_report(&s);
        lag_server_update(&s, is.last_message_ms, mirror_main.desired.owner[0] || m->node_count > 0);
        size_t n = mirror_status_encode(&s, text, sizeof(text));
        if (n > 0)
                (void)send(MIRROR_IPC_FD, text, n, MSG_NOSIGNAL | MSG_DONTWAIT);
        mirror_main.status_sent_at = mirror_now_ms();
}

/* --- Startup and the main loop --- */

[[noreturn]] static __attribute__((format(printf, 1, 2))) void fatal_error(const char *format, ...)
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
                patch_prepare_exit();
                scratch_remove(mirror_main.settings.path);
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
                lag_server_set_clients(&mirror_main.settings, &want);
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
        open_listener(nullptr, 0, lag_directory_id(mirror_main.settings.path), lag_server_handle_connection,
                      nullptr);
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
        scan_set_managed_directories(mirror_main.settings.managed);
        attributes_set_security_mode(m->options.security_attributes);
        m->tree = TREE_CLOSED;
        m->replica_socket = -1;
        m->wakeup_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        m->busy_files = busy_files_new();
        pthread_mutex_init(&m->lock, nullptr);
        if (sodium_hex2bin(m->secret, sizeof(m->secret), mirror_main.settings.secret,
                           strlen(mirror_main.settings.secret), nullptr, nullptr, nullptr) != 0)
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
        if (argc == 2 && strcmp(argv[1], "--dpkg-hook") == 0)
                return scratch_hook_main();
        if (argc == 2 && strcmp(argv[1], "--rpm-hook") == 0)
                return proc_may_change_rpm_packages(getppid()) ? scratch_hook_main() : EXIT_SUCCESS;
        if (argc > 2 && strcmp(argv[1], "--recover") == 0)
                return patch_recover_main(argv + 2);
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
