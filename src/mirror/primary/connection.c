/* Serves one replica's connection on a mirror's primary: performs the handshake, and answers requests for
 * changes and for file content. Each connection has its own thread. server.c manages the state that the
 * connections share. */
#include "mirror/primary/server_internal.h"

#include "base/text.h"
#include "mirror/apply/in_place.h"
#include "mirror/fs/attributes.h"
#include "mirror/fs/entry.h"
#include "mirror/fs/id_map.h"
#include "mirror/fs/sparse.h"
#include "mirror/fs/tree.h"
#include "mirror/integrity/checker.h"
#include "mirror/mirror.h"
#include "mirror/net/chunk.h"
#include "mirror/net/gcm.h"
#include "mirror/net/protocol.h"
#include "mirror/primary/upload.h"
#include "mirror/scan/name_history.h"
#include "mirror/scan/pattern.h"
#include "mirror/scan/skip.h"
#include "mirror/snapshot/snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

#define LONG_POLL_MAX_MS 2000 /* maximum ms for which a request waits for changes */
/* replaces LONG_POLL_MAX_MS while a stopping primary waits for the replicas to catch up */
#define SHUTDOWN_POLL_MS 5

/* once a change has remained unannounced for this many ms, the replicas are told the reason */
#define REPORT_REASON_AFTER_MS 1000

struct connection {
        struct mirror_server *server;
        struct channel *channel;
        /* the replica's configuration if it is outside the cluster; NULL for a cluster node */
        const struct external_receiver *external;
        struct connected_replica *replica;
        const struct mirror_tree *tree;
        struct manifest *manifest;
        struct proto_welcome welcome;
        /* the last reply told the replica that all renames and deletions up to this version are known */
        uint64_t resolved_version;
        bool sent_final_reply;    /* the last reply was sent after the stopping primary's final scan */
        uint32_t inline_budget;   /* bytes of inline content that the current reply may still carry */
        struct item root;         /* the root's attributes as last sent; ITEM_DELETED until then */
        uint64_t applied_version; /* the replica has applied all changes up to this version */
        struct snapshot_reader snapshots;
        uint32_t features; /* the replica's feature bits */
        struct id_map id_map;
};

/* --- File contents --- */

/* Bytes of file data in one message. The replica writes whole pages faster than partial ones. */
#define NORMAL_PAYLOAD_SIZE (40 << 10)
#define LARGE_PAYLOAD_SIZE  (CHANNEL_LARGE_MESSAGE_MAX - 8)

static int open_in_tree(const struct mirror_tree *t, const struct proto_file_request *g)
{
        const int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOATIME | O_CLOEXEC;
        char path[ITEM_PATH_SIZE];
        int fd = item_path_join(g->dir, g->name, path) ? tree_open_path(t, path, flags) : -1;

        if (fd >= 0)
                return fd;
        /* Open the directory and the file in two steps. The single step fails if the complete path is too
         * long, or if the file is a mount point. */
        auto_close int dir = tree_open_directory(t, g->dir);
        return dir < 0 ? -1 : openat(dir, g->name, flags);
}

/* Opens the file or its snapshot. Returns -1 if it is no longer a regular file, or is shorter than requested. */
static int open_file(struct connection *c, const struct proto_file_request *g)
{
        auto_close int fd = snapshot_reader_open(&c->snapshots, g->dir, g->name);
        struct stat st;

        if (fd == -ENOENT)
                fd = open_in_tree(c->tree, g);
        bool usable =
                fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && (uint64_t)st.st_size >= g->size;
        return usable ? take_fd(&fd) : -1;
}

/* Sends some of the bytes from `at` to `end`, and returns their number. Returns 0 if the file cannot be read
 * or the connection has ended. */
static size_t send_file_data_message(struct connection *c, int fd, uint64_t at, uint64_t end)
{
        static thread_local uint8_t ordinary[NORMAL_PAYLOAD_SIZE];
        bool is_large = c->features & PROTO_FEATURE_LARGE_MESSAGES && gcm_is_accelerated() &&
                        end - at > NORMAL_PAYLOAD_SIZE && channel_is_fast(c->channel);
        uint8_t *large = is_large ? channel_get_large_message_buffer(c->channel) : nullptr;
        size_t maximum = large ? LARGE_PAYLOAD_SIZE - (size_t)(at % LARGE_PAYLOAD_SIZE) : NORMAL_PAYLOAD_SIZE;
        ssize_t n = pread(fd, large ? large + 8 : ordinary, end - at < maximum ? (size_t)(end - at) : maximum,
                          (off_t)at);
        struct writer to;

        if (n <= 0)
                return 0;
        if (!large) {
                proto_send_file_data(c->channel, at, ordinary, (size_t)n);
                return (size_t)n;
        }
        writer_init(&to, large, 8);
        writer_put_u64(&to, at);
        return channel_send_large_message(c->channel, PROTO_FILE_DATA, 8 + (size_t)n) == 0 ? (size_t)n : 0;
}

/* Sends the file's data and skips its holes. `*ret_end` is the offset that the reply has reached. */
static bool send_file(struct connection *c, int fd, const struct proto_file_request *g, uint64_t *ret_end)
{
        int64_t until = g->slice_ms ? mirror_now_ms() + g->slice_ms : INT64_MAX;
        uint64_t at = g->offset, size = g->size;

        for (uint64_t end = at; at < size && (at == g->offset || c->replica->active_ms < until);) {
                if (at == end) {
                        at = sparse_hole_end(fd, at, size);
                        end = sparse_data_end(fd, at, size);
                }
                if (at == size)
                        break;
                size_t n = send_file_data_message(c, fd, at, end);
                if (n == 0)
                        return false;
                c->replica->active_ms = mirror_now_ms();
                at += n;
        }
        *ret_end = at;
        return true;
}

/* Sends the pages in which the file's snapshot differs from the replica's version (mirror rule M41). Sends
 * nothing if they are unknown or too many. */
static bool send_changed_pages(struct connection *c, int fd, const struct proto_file_request *g)
{
        const struct snapshot *s = snapshot_reader_find(&c->snapshots, g->dir, g->name);
        uint32_t base = s ? page_history_find(&s->history, g->old_hash) : 0;
        uint64_t changed = 0;

        if (base == 0 || memcmp(s->hash, g->new_hash, MIRROR_HASH_SIZE) != 0)
                return false;
        uint64_t page_size = s->history.page_size, count = s->size / page_size;
        for (size_t i = 0; i < count; i++)
                changed += s->history.changed_in[i] > base ? page_size : 0;
        if (changed > patch_size_max(s->size))
                return false;
        for (size_t i = 0; i < count; i++)
                for (uint64_t at = i * page_size, end = at + page_size, n;
                     s->history.changed_in[i] > base && at < end; at += n) {
                        n = send_file_data_message(c, fd, at, end);
                        if (n == 0)
                                return false;
                        c->replica->active_ms = mirror_now_ms();
                }
        return true;
}

struct hash_list {
        struct connection *sender;
        bool fixed_blocks;
        struct writer writer;
        size_t count;
        uint8_t bytes[PROTO_HASHES_MAX * PROTO_CHUNK_RECORD_SIZE];
};

static bool flush_hash_list(struct hash_list *list)
{
        if (list->count > 0)
                proto_send_bytes(list->sender->channel,
                                 list->fixed_blocks ? PROTO_BLOCK_HASHES : PROTO_CHUNK_LIST, list->bytes,
                                 (size_t)(list->writer.at - list->bytes));
        writer_init(&list->writer, list->bytes, sizeof(list->bytes));
        list->count = 0;
        list->sender->replica->active_ms = mirror_now_ms();
        return channel_flush(list->sender->channel) == 0;
}

static bool append_hash(void *user, const struct chunk *k)
{
        struct hash_list *list = user;

        writer_put_bytes(&list->writer, k->hash, MIRROR_HASH_SIZE);
        if (!list->fixed_blocks)
                writer_put_u32(&list->writer, k->size);
        return ++list->count < PROTO_HASHES_MAX || flush_hash_list(list);
}

static bool send_hash_list(struct connection *c, int fd, uint64_t size, uint32_t block_size)
{
        struct hash_list list = {.sender = c, .fixed_blocks = block_size != 0};

        writer_init(&list.writer, list.bytes, sizeof(list.bytes));
        return chunk_split_file(fd, size, block_size, c->welcome.seed, nullptr, append_hash, &list) &&
               flush_hash_list(&list);
}

/* Returns true if the file is excluded. Excluded files are never announced, but a replica could guess their
 * names. */
static bool is_excluded(const struct connection *c, const struct proto_file_request *g)
{
        char path[ITEM_PATH_SIZE];

        return c->welcome.exclude[0] &&
               (!item_path_join(g->dir, g->name, path) || pattern_excludes(c->welcome.exclude, path, false));
}

static int64_t get_growth_time(int fd, uint64_t size)
{
        struct stat st;

        return fstat(fd, &st) == 0 && (uint64_t)st.st_size > size ? item_timespec_ns(&st.st_mtim) : 0;
}

static void answer_file_request(struct connection *c, uint8_t tag, const struct proto_file_request *g)
{
        auto_close int fd = is_excluded(c, g) ? -1 : open_file(c, g);
        uint64_t end = 0;
        bool whole =
                fd != -1 && (tag == PROTO_GET_BLOCK_HASHES ? send_hash_list(c, fd, g->size, PROTO_BLOCK_SIZE)
                             : tag == PROTO_GET_CHUNK_LIST ? send_hash_list(c, fd, g->size, 0)
                             : tag == PROTO_GET_PAGES      ? send_changed_pages(c, fd, g)
                                                           : send_file(c, fd, g, &end));

        if (whole && tag != PROTO_GET_RANGE && tag != PROTO_GET_PAGES)
                scrub_record_fetch(g->dir, g->name, g->size);
        if (whole && g->slice_ms)
                proto_send_slice_end(c->channel, end, get_growth_time(fd, g->size));
        else
                proto_send_file_end(c->channel, whole);
}

/* --- The handshake and the changes --- */

static int acquire_replica_slot(struct mirror_server *s, struct channel *w)
{
        int found = -1;

        pthread_mutex_lock(&s->lock);
        for (int i = 0; i < SERVER_REPLICAS_MAX && found == -1; i++)
                if (!s->channels[i])
                        found = i;
        if (found != -1) {
                s->channels[found] = w;
                s->replicas[found] = (struct connected_replica){0};
        }
        pthread_mutex_unlock(&s->lock);
        return found;
}

static void release_replica_slot(struct mirror_server *s, int place)
{
        pthread_mutex_lock(&s->lock);
        s->channels[place] = nullptr;
        pthread_cond_broadcast(&s->cond);
        pthread_mutex_unlock(&s->lock);
}

static bool send_lost_version_record(void *user, const struct content_record *k)
{
        proto_send_content_record(user, PROTO_MISSING_CONTENT, k);
        return true;
}

/* Ends the replica's earlier connections, which it has abandoned, for example on a link that has failed. They
 * would delay a stop until they time out. The caller must hold the lock. */
static void close_earlier_connections(const struct connection *c)
{
        const struct mirror_server *s = c->server;

        for (size_t i = 0; i < SERVER_REPLICAS_MAX; i++)
                if (s->channels[i] && s->channels[i] != c->channel && !s->replicas[i].is_external &&
                    strcmp(s->replicas[i].node, c->replica->node) == 0)
                        channel_interrupt(s->channels[i]);
}

/* Performs the handshake. Refuses a node that is too old, expects another epoch or knows a newer timeline. */
static int perform_handshake(struct connection *c)
{
        struct mirror_server *s = c->server;
        struct proto_hello hello;
        char why[TREE_ERROR_SIZE] = "";
        struct reader r;
        uint8_t tag;
        int error = channel_next_message(c->channel, &tag, &r);

        if (error || tag != PROTO_HELLO)
                return error ? error : -EBADMSG;
        proto_decode_hello(&r, &hello);
        if (r.failed)
                return -EBADMSG;
        pthread_mutex_lock(&s->lock);
        if ((hello.features & PROTO_FEATURES_REQUIRED) != PROTO_FEATURES_REQUIRED)
                text_copy(why, sizeof(why),
                          "refuses this release of haven; upgrade this node to 0.6.0 or later");
        else if (!s->serving)
                text_copy(why, sizeof(why), s->refusal_reason);
        else if (!c->external && strcmp(s->epoch, hello.epoch) != 0)
                text_copy(
                        why, sizeof(why),
                        "and this node have different versions of the cluster state; replication resumes automatically when both have the latest version");
        else if (!c->external && hello.newest_timeline > s->welcome.timeline)
                text_copy(
                        why, sizeof(why),
                        "is restarting replication, because this replica has files from another node that became the primary more recently");
        if (!c->external && hello.newest_timeline > s->newest_peer_timeline)
                s->newest_peer_timeline = hello.newest_timeline;
        text_copy(c->replica->node, sizeof(c->replica->node), c->external ? c->external->name : hello.node);
        c->replica->is_external = c->external != nullptr;
        if (!c->external && !why[0])
                close_earlier_connections(c);
        c->tree = s->tree;
        c->welcome = s->welcome;
        bool prepared = !s->serving && s->has_seed;
        pthread_mutex_unlock(&s->lock);
        if (why[0]) {
                proto_send_refused(c->channel, why, prepared ? c->welcome.seed : nullptr);
                error = channel_flush(c->channel);
                return error ? error : -EAGAIN;
        }
        error = manifest_open(s->config.manifest_path, false, &c->manifest);
        if (error)
                return error;
        c->features = hello.features;
        c->id_map.by_name = hello.features & PROTO_FEATURE_ID_MAPPING;
        proto_send_welcome(c->channel, &c->welcome);
        manifest_begin(c->manifest);
        manifest_content_for_each(c->manifest, CONTENT_MISSING, send_lost_version_record, c->channel);
        (void)manifest_commit(c->manifest);
        proto_send_bytes(c->channel, PROTO_READY, "", 0);
        return channel_flush(c->channel);
}

static bool send_vanished_file_record(void *user, const struct content_record *k)
{
        proto_send_content_record(user, PROTO_VANISHED_CONTENT, k);
        return true;
}

static bool send_rename(void *user, const struct rename_record *f)
{
        proto_send_rename(user, f);
        return true;
}

static void record_replica_progress(struct connection *c, const struct proto_changes_request *a)
{
        struct connected_replica *r = c->replica;
        struct best_replica_progress *best = &c->server->best;

        if (a->after_version != r->attempted_version)
                r->active_ms = mirror_now_ms();
        c->applied_version = a->unfinished == 0 && !a->full_listing ? a->after_version : a->position;
        r->attempted_version = a->after_version;
        r->position = a->position;
        /* A new request shows that the replica has processed the last reply. */
        r->resolved_version = c->resolved_version;
        r->has_final_reply = c->sent_final_reply;
        r->unfinished = a->unfinished;
        r->transferring = a->transferring;
        if (!a->transferring)
                r->progress[0] = '\0';
        text_copy(r->error, sizeof(r->error), a->error);
        text_copy(r->warning, sizeof(r->warning), a->warning);
        r->last_request_ms = mirror_now_ms();
        for (int i = 0; i < VERSION_SAMPLES_MAX; i++) {
                const struct version_sample *then = &c->server->samples[i];
                if (then->version && then->version <= a->position && then->covers_until_ms > r->caught_up_ms)
                        r->caught_up_ms = then->covers_until_ms;
        }
        if (a->position >= c->server->version &&
            mirror_server_published_until(c->server, r->last_request_ms) > r->caught_up_ms)
                r->caught_up_ms = mirror_server_published_until(c->server, r->last_request_ms);
        /* The position does not show the changes that have passed a large file (mirror rule M37). */
        uint64_t reached = a->transferring && a->position ? a->after_version : a->position;
        if (!r->is_external && reached > best->position)
                best->position = reached;
        if (!r->is_external && r->caught_up_ms > best->caught_up_ms)
                best->caught_up_ms = r->caught_up_ms;
        char *names = c->server->caught_up;
        if (a->position >= c->welcome.base_version && a->unfinished == 0 && !text_has_word(names, r->node))
                text_format(names + strlen(names), sizeof(c->server->caught_up) - strlen(names), "%s ",
                            r->node);
        /* The signal also ends the long polls of the other replicas, whose next requests would end this one's. */
        if (c->server->draining)
                pthread_cond_broadcast(&c->server->cond);
}

/* Sends a small file's content right after its metadata, which saves the replica a request. Nothing is sent
 * if only the metadata has changed, because the replica then has the content already. If the file has changed
 * again since the scan, the replica detects that by the hash. */
static void send_inline_content(struct connection *c, const char *dir, const struct manifest_row *r)
{
        static thread_local uint8_t bytes[PROTO_INLINE_FILE_MAX];
        struct proto_file_request g = {.size = r->item.size};

        if (r->item.type != ITEM_FILE || r->content_version != r->stamp.version || r->item.size == 0 ||
            r->item.size > sizeof(bytes) || r->item.size > c->inline_budget)
                return;
        text_copy(g.dir, sizeof(g.dir), dir);
        text_copy(g.name, sizeof(g.name), r->name);
        auto_close int fd = open_file(c, &g);
        if (fd != -1 && pread(fd, bytes, g.size, 0) == (ssize_t)g.size) {
                proto_send_bytes(c->channel, PROTO_INLINE_CONTENT, bytes, g.size);
                c->inline_budget -= (uint32_t)g.size;
        }
}

/* Sends the user and group names that the item needs. Returns the item, without its security attributes if
 * this replica does not accept them. The caller must release `*ret_copy`. */
static struct item adapt_item_to_replica(struct connection *c, const struct item *is, struct item *ret_copy)
{
        id_map_send_item_names(&c->id_map, c->channel, is);
        return !(c->features & PROTO_FEATURE_SECURITY_XATTRS) && attributes_strip_security(is, ret_copy) == 0
                       ? *ret_copy
                       : *is;
}

static bool send_manifest_entry(void *user, const char *dir, const struct manifest_row *r)
{
        struct connection *c = user;
        struct manifest_row sent = *r;
        auto_item struct item copy = {0};

        snapshot_reader_pin_announced(&c->snapshots, dir, r->name, r->item.hash);
        sent.item = adapt_item_to_replica(c, &r->item, &copy);
        proto_send_entry(c->channel, dir, &sent, scan_is_replacement(c->manifest, r, c->applied_version));
        c->replica->active_ms = mirror_now_ms();
        send_inline_content(c, dir, r);
        return true;
}

/* Sends the root directory's attributes if they have changed. The root has no name, and therefore no manifest
 * entry. */
static void send_root_attributes(struct connection *c, bool all)
{
        struct item is = {.type = ITEM_DIRECTORY};
        struct stat st;

        if (fstat(c->tree->root, &st) == -1 || tree_get_xattrs(c->tree->root, &is.extra, &is.extra_size) < 0)
                return;
        is.mode = st.st_mode & 07777;
        is.uid = st.st_uid;
        is.gid = st.st_gid;
        if (!all && item_equal(&is, &c->root)) {
                item_destroy(&is);
                return;
        }
        item_destroy(&c->root);
        c->root = is;
        struct item copy = {0}, sent = adapt_item_to_replica(c, &is, &copy);
        proto_send_root_attributes(c->channel, &sent);
        item_destroy(&copy);
}

/* Sends the entries and renames of one timeline after the given version, or all of them if `after` is {0}. */
static void send_entries(struct connection *c, struct version_stamp after)
{
        if (after.timeline)
                manifest_visit(manifest_find_changes(c->manifest, after), send_manifest_entry, c);
        else
                manifest_visit(manifest_find_all(c->manifest), send_manifest_entry, c);
        if (!c->external)
                manifest_for_each_rename(c->manifest, after, send_rename, c->channel);
}

static void send_listing(struct connection *c, struct version_stamp from, struct proto_changes_end *end)
{
        end->abridged = timelines_contain(&c->welcome.history, from);
        if (!end->abridged) {
                send_entries(c, (struct version_stamp){0});
                return;
        }
        send_entries(c, from);
        for (size_t i = 0; i < c->welcome.history.count; i++)
                if (c->welcome.history.entries[i].timeline > from.timeline)
                        send_entries(c, (struct version_stamp){
                                                .timeline = c->welcome.history.entries[i].timeline});
        send_entries(c, (struct version_stamp){.timeline = c->welcome.timeline});
        end->digest = manifest_compute_digest(c->manifest);
}

static int send_changes(struct connection *c, const struct proto_changes_request *a)
{
        struct mirror_server *s = c->server;
        struct proto_changes_end changes_end = {.full_listing = a->full_listing};

        snapshot_reader_end_batch(&c->snapshots, a->unfinished == a->transferring);
        pthread_mutex_lock(&s->lock);
        record_replica_progress(c, a);
        uint32_t maximum = s->draining ? SHUTDOWN_POLL_MS : LONG_POLL_MAX_MS;
        if (!a->full_listing && s->serving && s->version <= a->after_version &&
            s->resolved_version == c->resolved_version && a->long_poll_ms > 0)
                mirror_server_wait_ms(s, a->long_poll_ms < maximum ? a->long_poll_ms : maximum);
        /* Read `resolved_version` before reading the manifest. The value stays valid, because a file that
         * vanishes in between gets a later version. */
        changes_end.resolved_version = c->resolved_version = s->resolved_version;
        int64_t now = mirror_now_ms(), age = now - mirror_server_published_until(s, now);
        changes_end.unpublished_ms = age < UINT32_MAX ? (uint32_t)age : UINT32_MAX;
        text_copy(changes_end.unpublished_reason, sizeof(changes_end.unpublished_reason),
                  age >= REPORT_REASON_AFTER_MS ? s->unpublished_reason : "");
        c->sent_final_reply = s->draining;
        bool open = s->serving;
        pthread_mutex_unlock(&s->lock);
        if (!open)
                return -ESHUTDOWN;
        changes_end.skips_database =
                scan_describe_omissions("", OMISSIONS_DATABASES, changes_end.skipped_mount,
                                        sizeof(changes_end.skipped_mount)) > 0;
        (void)scan_describe_omissions("", OMISSIONS_FOR_SWITCHOVER, changes_end.skipped_mount,
                                      sizeof(changes_end.skipped_mount));
        manifest_begin(c->manifest);
        changes_end.version = manifest_get_number(c->manifest, "version");
        changes_end.incomplete = manifest_get_number(c->manifest, "incomplete");
        /* Send the list of all files if the manifest no longer has all deletions that the replica has missed.
         * Do the same if the replica is ahead, which happens when this machine was reverted to a snapshot. */
        changes_end.full_listing |= a->after_version < manifest_get_number(c->manifest, "pruned") ||
                                    a->after_version > changes_end.version;
        /* Send no file contents along with the list of all files, because the replica probably has most of
         * them already. */
        c->inline_budget = changes_end.full_listing ? 0 : a->inline_budget;
        id_map_send_changes(&c->id_map, c->channel, c->manifest,
                            changes_end.version == a->after_version && a->position == a->after_version);
        if (changes_end.full_listing)
                send_listing(c, a->resume_from, &changes_end);
        else
                send_entries(c, (struct version_stamp){.timeline = c->welcome.timeline,
                                                       .version = a->after_version});
        manifest_content_for_each(c->manifest, CONTENT_VANISHED, send_vanished_file_record, c->channel);
        upload_announce(c->channel, c->tree, c->manifest, s->rate == 0 && !c->sent_final_reply);
        int error = manifest_commit(c->manifest);
        if (changes_end.full_listing)
                manifest_release_memory(c->manifest);
        if (error)
                return error;
        send_root_attributes(c, changes_end.full_listing);
        if (c->id_map.unresolved)
                return -EAGAIN;
        /* After a power failure, this node must know which files a node has, and it has lost (mirror rule M22). The
         * replica applies nothing before the end of the reply. A failed flush is no reason to keep the files back. */
        if (!c->external && (changes_end.full_listing || changes_end.version != a->after_version) &&
            channel_flush(c->channel) == 0)
                (void)manifest_sync(c->manifest);
        proto_send_changes_end(c->channel, &changes_end);
        return channel_flush(c->channel);
}

static int serve_requests(struct connection *c)
{
        int error = perform_handshake(c);

        while (!error) {
                struct proto_changes_request a;
                struct proto_file_request g;
                struct reader r;
                uint8_t tag;
                error = channel_next_message(c->channel, &tag, &r);
                if (error)
                        break;
                if (tag == PROTO_GET_CHANGES) {
                        proto_decode_changes_request(&r, &a);
                        error = r.failed ? -EBADMSG : send_changes(c, &a);
                } else if (tag == PROTO_GET_FILE || tag == PROTO_GET_BLOCK_HASHES ||
                           tag == PROTO_GET_CHUNK_LIST || tag == PROTO_GET_RANGE || tag == PROTO_GET_PAGES) {
                        if (tag == PROTO_GET_PAGES)
                                proto_decode_pages_request(&r, &g);
                        else
                                proto_decode_file_request(&r, &g);
                        if (!r.failed)
                                answer_file_request(c, tag, &g);
                } else if (tag == PROTO_PROGRESS) {
                        pthread_mutex_lock(&c->server->lock);
                        reader_get_text(&r, c->replica->progress, sizeof(c->replica->progress));
                        pthread_mutex_unlock(&c->server->lock);
                }
                if (r.failed)
                        return -EBADMSG;
                /* Flush only when no further request is waiting, so that the replies go out together. */
                if (!error && !channel_wait_readable(c->channel, 0))
                        error = channel_flush(c->channel);
        }
        return error;
}

void mirror_server_handle_connection(struct mirror_server *s, int fd)
{
        struct connection c = {.server = s, .snapshots.snapshots = s->snapshots};
        size_t who = 0;

        c.channel = channel_server_handshake(fd, s->config.secret, 1 + s->config.receiver_count, &who);
        c.external = who > 0 ? &s->config.receivers[who - 1] : nullptr;
        int place = c.channel ? acquire_replica_slot(s, c.channel) : -1;
        if (place != -1) {
                c.replica = &s->replicas[place];
                channel_set_rate_limit(c.channel, &s->rate);
                (void)serve_requests(&c);
                snapshot_reader_end_batch(&c.snapshots, false);
                manifest_close(c.manifest);
                id_map_clear(&c.id_map);
                item_destroy(&c.root);
                release_replica_slot(s, place);
        }
        channel_close(c.channel);
}
