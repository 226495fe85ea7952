/* Opens and closes a mirror replica's connection to the primary. The handshake refuses an outdated primary,
 * and adopts the primary's hash seed, exclude patterns and timeline. The replica's main loop (replica.c) then
 * requests changes over the connection. */
#include "mirror/replica/replica.h"

#include "base/net/vrf.h"
#include "base/text.h"
#include "mirror/net/gcm.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#define CONNECT_TIMEOUT_MS 2000 /* connect timeout, in ms */
/* ms after which a replica outside the cluster accepts a primary with older files than its own (mirror rule
 * M10) */
#define STALE_PRIMARY_WAIT_MS 60000
/* Each batch fetches large files for this many ms, plus this many round trips, which keeps a long link busy. */
#define SLICE_MS          100
#define SLICE_ROUND_TRIPS 10

static int open_socket(const struct mirror *m, const struct ip *owner)
{
        struct sockaddr_storage address;
        socklen_t size = ip_to_sockaddr(owner, m->port, &address);
        auto_close int fd = socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        int error = 0;
        socklen_t n = sizeof(error);

        if (fd == -1)
                return -errno;
        if (vrf_bind(fd, vrf_for_destination(owner, &m->local_ip)) == -1 ||
            (connect(fd, (struct sockaddr *)&address, size) == -1 && errno != EINPROGRESS))
                error = errno;
        struct pollfd p = {.fd = fd, .events = POLLOUT};
        for (int waited = 0; !error && poll(&p, 1, 50) != 1; waited += 50)
                if (waited >= CONNECT_TIMEOUT_MS || atomic_load(&m->stop))
                        error = ETIMEDOUT;
        if (!error)
                getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &n);
        fcntl(fd, F_SETFL, 0);
        return error ? -error : take_fd(&fd);
}

int replica_open_primary_socket(struct mirror *m, const struct ip *owner)
{
        int fd = -ENETUNREACH;

        for (size_t i = 0; fd < 0 && !atomic_load(&m->stop); i++) {
                pthread_mutex_lock(&m->lock);
                bool more = i == 0 || i < m->link_count;
                struct ip ip = m->link_in_use = i < m->link_count ? m->links[i] : *owner;
                pthread_mutex_unlock(&m->lock);
                if (!more)
                        break;
                fd = open_socket(m, &ip);
        }
        return fd < 0 && atomic_load(&m->stop) ? -ECANCELED : fd;
}

static int receive_lost_version_list(struct mirror_replica *f)
{
        struct manifest *m = f->mirror->manifest;
        struct content_record c;
        struct reader r;
        uint8_t tag;
        int error;

        manifest_begin(m);
        manifest_content_prune(m, CONTENT_MISSING_ON_PRIMARY, INT64_MAX);
        while ((error = channel_next_message(f->channel, &tag, &r)) == 0 && tag != PROTO_READY) {
                if (tag != PROTO_MISSING_CONTENT)
                        continue;
                proto_decode_content_record(&r, &c);
                if (!r.failed)
                        manifest_content_add(m, CONTENT_MISSING_ON_PRIMARY, &c);
        }
        int failed = manifest_commit(m);
        return error ? error : failed;
}

/* Switches to the primary's timeline if it has changed. From then on, that timeline's history decides which
 * local files the primary knows, and which must be quarantined when they are replaced (mirror rules M10,
 * M18). */
static int switch_timeline(struct mirror_replica *f, const struct proto_welcome *w)
{
        struct applier *c = &f->applier;

        if (w->timeline == c->timeline)
                return 0;
        uint64_t seen = manifest_get_number(f->mirror->manifest, "seen");
        bool again = w->timeline == seen;
        c->timeline = w->timeline;
        c->base_version = w->base_version;
        c->primary_history = w->history;
        f->caught_up_targets = f->received_targets = (struct lag_targets){0};
        /* Restart the KEEP_REPLACED_FILES_MAX_MS timer (replica.c) for the new timeline. */
        f->all_applied_ms = mirror_now_ms();
        apply_switch_timeline(c, again, w->continued_timeline && w->continued_timeline == seen);
        manifest_begin(f->mirror->manifest);
        manifest_set_number(f->mirror->manifest, "seen", w->timeline);
        /* Another node is the primary now, so forget the timeline that this node last began as primary. */
        manifest_set_number(f->mirror->manifest, "opened", 0);
        manifest_set_number(f->mirror->manifest, "strict", 0);
        atomic_store(&f->mirror->last_primary_timeline, 0);
        int error = manifest_commit(f->mirror->manifest);
        return error ? error : manifest_sync(f->mirror->manifest);
}

/* Refuses a primary whose timeline is older than this replica's (mirror rule M10). A receiver, which is not a
 * cluster node, makes an exception: its previous primary may never return, and no node begins a new timeline
 * for a receiver's sake. After STALE_PRIMARY_WAIT_MS ms, the receiver therefore starts over and treats all
 * its files as local changes. */
static int check_stale_primary(struct mirror_replica *f, bool older)
{
        struct mirror *m = f->mirror;
        int64_t now = mirror_now_ms();

        if (!older || m->node_count == 0) {
                f->stale_primary_since_ms = 0;
                return older ? -EBADMSG : 0;
        }
        f->stale_primary_since_ms = f->stale_primary_since_ms ? f->stale_primary_since_ms : now;
        mirror_set_status_text(
                m,
                "replication is paused, because the primary has older files than this replica. After one minute, this replica will copy the primary's files and move its own newer files to quarantine (see 'haven files')");
        if (now - f->stale_primary_since_ms < STALE_PRIMARY_WAIT_MS)
                return -EHOSTDOWN;
        f->applier.local_history = (struct timelines){0};
        f->applier.timeline = 0;
        manifest_begin(m->manifest);
        manifest_set_timelines(m->manifest, "mine", &f->applier.local_history);
        manifest_set_number(m->manifest, "seen", 0);
        return manifest_commit(m->manifest);
}

/* Refuses a primary that never had changes which this node has (mirror rule M32). */
static int check_fork(struct mirror_replica *f, const struct proto_welcome *w)
{
        struct mirror *m = f->mirror;
        struct timelines common = f->applier.local_history;

        if (!history_keeps_fork(m, &w->history, w->timeline)) {
                mirror_set_fork(m, (struct mirror_fork_status){0});
                return 0;
        }
        timelines_intersect(&common, &w->history);
        struct version_stamp base = timelines_newest(&common);
        mirror_set_fork(m, (struct mirror_fork_status){.timeline = w->timeline,
                                                       .base_line = base.timeline,
                                                       .base_version = base.version,
                                                       .changed_line = m->fork.changed_line});
        mirror_set_status_text(
                m, "replication is paused, because this node has changes that the primary never had");
        return -EAGAIN;
}

/* A primary that is still scanning refuses the connection, but includes its hash seed in the refusal. Adopts
 * that seed, so that this replica can scan its own files meanwhile. A new seed resets the manifest, so only a
 * replica that has no replication position yet adopts it. */
static void adopt_hash_seed_from_refusal(struct mirror_replica *f, struct reader *r)
{
        const uint8_t *seed =
                reader_remaining(r) >= HASH_SEED_SIZE ? reader_get_bytes(r, HASH_SEED_SIZE) : nullptr;

        if (seed && !r->failed && !timelines_newest(&f->applier.local_history).timeline)
                (void)mirror_init_hash_seed(f->mirror, seed);
}

static uint32_t choose_slice_ms(int fd)
{
        struct tcp_info tcp = {0};

        (void)getsockopt(fd, IPPROTO_TCP, TCP_INFO, &tcp, &(socklen_t){sizeof(tcp)});
        return SLICE_MS + SLICE_ROUND_TRIPS * (tcp.tcpi_rtt / 1000);
}

static uint32_t get_feature_flags(const struct mirror *m)
{
        /* A cluster node always accepts security attributes, because it must pass them on if it becomes the
         * next primary. */
        bool security = m->node_count == 0 || m->options.security_attributes == MIRROR_SECURITY_REPLICATE;

        return PROTO_FEATURES_REQUIRED |
               (m->options.owners == MIRROR_OWNERS_NAME ? PROTO_FEATURE_ID_MAPPING : 0) |
               (security ? PROTO_FEATURE_SECURITY_XATTRS : 0) |
               (gcm_is_accelerated() ? PROTO_FEATURE_LARGE_MESSAGES : 0);
}

int replica_apply_excludes(struct mirror_replica *f, const char *primary)
{
        struct mirror *m = f->mirror;
        int result = exclude_apply_patterns(&m->exclude, m->manifest, m->options.exclude, primary);

        m->fully_scanned &= result == 0;
        return result < 0 ? result : 0;
}

/* Performs the handshake. Returns 0 or a negative errno: -EAGAIN if the primary is not ready or the replica
 * must scan first, and -EHOSTDOWN if a replica outside the cluster should try another node. */
static int perform_handshake(struct mirror_replica *f)
{
        struct mirror *m = f->mirror;
        struct proto_hello hello;
        struct proto_welcome w;
        char why[256];
        struct reader r;
        uint8_t tag;

        text_copy(hello.node, sizeof(hello.node), m->node);
        text_copy(hello.epoch, sizeof(hello.epoch), m->epoch);
        hello.newest_timeline = manifest_get_number(m->manifest, "seen");
        hello.features = get_feature_flags(m);
        proto_send_hello(f->channel, &hello);
        int error = channel_flush(f->channel);
        error = error ? error : channel_next_message(f->channel, &tag, &r);
        if (error)
                return error;
        if (tag == PROTO_REFUSED) {
                reader_get_text(&r, why, sizeof(why));
                adopt_hash_seed_from_refusal(f, &r);
                if (m->node_count == 0) {
                        mirror_set_status_text(m, "the primary %s", why);
                        return -EAGAIN;
                }
                if (f->node_index + 1 == m->node_count)
                        mirror_set_status_text(m, "waiting for a node to become the primary");
                return -EHOSTDOWN;
        }
        if (tag != PROTO_WELCOME)
                return -EBADMSG;
        proto_decode_welcome(&r, &w);
        if (r.failed)
                return -EBADMSG;
        if ((w.features & PROTO_PRIMARY_REQUIRED) != PROTO_PRIMARY_REQUIRED) {
                mirror_set_status_text(
                        m, "the primary's release of haven is too old; upgrade it to 0.6.0 or later");
                return -EAGAIN;
        }
        if (f->scan_pending && w.timeline != timelines_newest(&f->applier.local_history).timeline)
                return -EAGAIN;
        error = check_stale_primary(f, w.timeline < hello.newest_timeline);
        error = error ? error : check_fork(f, &w);
        if (error)
                return error;
        bool was_scanned = m->fully_scanned;
        if (!mirror_init_hash_seed(m, w.seed))
                return -ENOMEM;
        if (was_scanned &&
            !m->fully_scanned) { /* The hash seed has changed, so the whole tree must be scanned again. */
                f->applier.local_history = (struct timelines){0};
                f->applier.timeline = 0;
        }
        error = receive_lost_version_list(f);
        error = error ? error : replica_apply_excludes(f, w.exclude);
        if (error || !m->fully_scanned)
                return error ? error : -EAGAIN;
        f->applier.transfers.slice_ms = choose_slice_ms(m->replica_socket);
        error = switch_timeline(f, &w);
        /* Discard the unapplied entries of the previous connection. The primary sends them again, starting
         * from this replica's position. */
        struct version_stamp newest = timelines_newest(&f->applier.local_history);
        f->received_version = newest.timeline == w.timeline ? newest.version : 0;
        f->needs_full_listing |= history_is_manifest_rebuilt(m);
        manifest_begin(m->manifest);
        change_queue_clear(m->manifest);
        id_map_begin(&f->id_map, m->manifest, m->options.owners == MIRROR_OWNERS_NAME);
        int failed = manifest_commit(m->manifest);
        return error ? error : failed;
}

int replica_connect_primary(struct mirror_replica *f, int fd)
{
        mirror_register_replica_socket(f->mirror, fd);
        f->channel = channel_client_handshake(fd, f->mirror->secret, f->mirror->id);
        int error = f->channel ? perform_handshake(f) : -errno;
        if (error)
                replica_disconnect_primary(f);
        else
                atomic_store(&f->mirror->connected, true);
        return error;
}

void replica_disconnect_primary(struct mirror_replica *f)
{
        f->mirror->fully_scanned &= !f->scan_pending;
        if (atomic_exchange(&f->mirror->connected, false))
                mirror_wake_main_thread(f->mirror);
        mirror_register_replica_socket(f->mirror, -1);
        transfer_discard_all(&f->applier.transfers);
        replica_progress_end(f);
        channel_close(f->channel);
        f->channel = nullptr;
}
