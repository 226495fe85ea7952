/* Decides how each damaged file is repaired, fetches its intact content, and installs it (mirror rule M27). */
#include "mirror/integrity/repair.h"

#include "base/io.h"
#include "base/json.h"
#include "base/log.h"
#include "base/text.h"
#include "mirror/fs/sparse.h"
#include "mirror/scan/content.h"
#include "mirror/scan/name_history.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* --- Replacing a damaged file, in the role's thread --- */

#define REPLACEMENT_NAME(inode) PATH_FORMAT("repair-%llu", (unsigned long long)(inode))
#define FILE_CHANGED_MESSAGE    "the file has changed since it was verified"

static struct path_set find_damaged_file_paths(struct manifest *m, const struct damaged_file *d)
{
        struct path_set names = {0};

        MANIFEST_FOR_EACH (c, manifest_find_by_inode(m, d->inode))
                if (!c.row.missing && memcmp(c.row.item.hash, d->recorded, MIRROR_HASH_SIZE) == 0)
                        path_set_add_name(&names, c.dir, c.row.name);
        return names;
}

static int open_replacement(const struct mirror_tree *t, uint64_t inode, int flags)
{
        int fd = openat(t->work_fd[WORK_DIR_STAGING], REPLACEMENT_NAME(inode), flags | O_NOFOLLOW | O_CLOEXEC,
                        0600);

        return fd == -1 ? -errno : fd;
}

static void remove_replacement_file(const struct mirror_tree *t, uint64_t inode)
{
        (void)unlinkat(t->work_fd[WORK_DIR_STAGING], REPLACEMENT_NAME(inode), 0);
}

int repair_create_replacement(const struct mirror_tree *t, const struct damaged_file *d)
{
        remove_replacement_file(t, d->inode);
        return open_replacement(t, d->inode, O_RDWR | O_CREAT | O_EXCL);
}

static int replace_damaged_hard_link(struct applier *c, const char *dir, const char *name, int fd)
{
        auto_row struct manifest_row r = {0};

        if (!manifest_get(c->manifest, dir, name, &r))
                return -EIO;
        struct queued_change w = {.item = r.item,
                                  .stamp = r.stamp,
                                  .content_version = r.content_version,
                                  .name_version = r.name_version};
        auto_close int parent = tree_open_directory(c->tree, dir);
        struct installed_file placed;
        struct stat st;

        if (parent < 0)
                return parent;
        text_copy(w.dir, sizeof(w.dir), dir);
        text_copy(w.name, sizeof(w.name), r.name);
        int error = fstat(parent, &st) == -1
                            ? -errno
                            : apply_install_entry(c, &w, c->next_work_number++, fd, 0, &placed);
        if (!error) {
                apply_record_in_manifest(c, &w, &placed);
                (void)apply_file_mtime(parent, item_timespec_ns(&st.st_mtim));
        }
        return error;
}

/* Sets the attributes of the file that will replace a damaged one, flushes it to disk, and checks that the
 * damaged file can still be replaced. The check comes last, so that the file rarely changes between the check
 * and the exchange, which would then have to be undone. Returns NULL or the reason for the failure. */
static const char *prepare_replacement(const struct applier *c, const char *dir, const struct manifest_row *r,
                                       int fd, size_t names, bool primary, struct stat *ret_old)
{
        int error = apply_file_attributes(fd, &r->item);

        if (!error && fsync(fd) == -1)
                error = -errno;
        if (error)
                return strerror(-error);
        /* A hard link that is not replaced, or a process that is writing, would still use the damaged file. */
        auto_close int old = checker_open_file(c->tree, dir, r);
        if (old >= 0 && content_has_writer(old))
                return "a process has the file open for writing";
        if (old < 0 || tree_stat(c->tree, old, "", ret_old) == -1 ||
            item_timespec_ns(&ret_old->st_ctim) != r->ctime)
                return FILE_CHANGED_MESSAGE;
        return primary && ret_old->st_nlink != names ? "the file has hard links that are not replicated"
                                                     : nullptr;
}

static bool stat_entry(const struct applier *c, const char *dir, const char *name, struct stat *ret_stat)
{
        auto_close int parent = tree_open_directory(c->tree, dir);

        return parent >= 0 && tree_stat(c->tree, parent, name, ret_stat) == 0;
}

/* Replaces each hard link of the damaged file with the intact file `fd`. The ctime in the manifest rows is
 * cleared first, so that the damaged file no longer matches them. It is therefore quarantined (mirror rule
 * M13), and is not mistaken for a hard link to the new file. */
static int replace_all_damaged_hard_links(struct applier *c, const struct damaged_file *d,
                                          const struct path_set *names, int fd, struct path_set *rescan)
{
        struct stat st;
        size_t placed = 0;
        int error = 0;

        for (size_t i = 0; i < names->count; i++)
                manifest_update_inode(c->manifest, names->dir[i], path_set_entry_name(names->dir[i]),
                                      d->inode, 0);
        while (placed < names->count && !error) {
                error = replace_damaged_hard_link(c, names->dir[placed],
                                                  path_set_entry_name(names->dir[placed]), fd);
                placed += !error;
        }
        remove_replacement_file(c->tree, d->inode);
        for (size_t i = 0; i < names->count; i++) {
                const char *dir = names->dir[i], *name = path_set_entry_name(dir);
                if (rescan)
                        path_set_add_name(rescan, dir, name);
                /* Each link and unlink has changed the ctime of the new file. On the primary, an application may
                 * already have written to the file, so the ctime is cleared and the next scan reads it. */
                if (i >= placed)
                        manifest_update_inode(c->manifest, dir, name, d->inode, d->ctime);
                else if (stat_entry(c, dir, name, &st))
                        manifest_update_inode(c->manifest, dir, name, st.st_ino,
                                              rescan ? 0 : item_timespec_ns(&st.st_ctim));
        }
        return error;
}

const char *repair_install_replacement(struct applier *c, const struct damaged_file *d, int fd,
                                       struct path_set *rescan)
{
        manifest_begin(c->manifest);
        auto_paths struct path_set names = find_damaged_file_paths(c->manifest, d);
        const char *failure = FILE_CHANGED_MESSAGE;
        struct stat old = {0}, st;
        auto_row struct manifest_row r = {0};

        if (names.count > 0 && !names.needs_full_scan &&
            manifest_get(c->manifest, names.dir[0], path_set_entry_name(names.dir[0]), &r) &&
            r.ctime == d->ctime)
                failure = prepare_replacement(c, names.dir[0], &r, fd, names.count, rescan != nullptr, &old);
        /* Checking the file's ctime is not enough: a directory above one of the names may have been replaced
         * since the last scan, which does not change the file. */
        for (size_t i = 0; i < names.count && !failure; i++)
                if (!stat_entry(c, names.dir[i], path_set_entry_name(names.dir[i]), &st) ||
                    st.st_ino != d->inode)
                        failure = FILE_CHANGED_MESSAGE;
        c->expected = rescan ? &old : nullptr;
        int error = failure ? 0 : replace_all_damaged_hard_links(c, d, &names, fd, rescan);
        c->expected = nullptr;
        c->needs_rescan |= manifest_commit(c->manifest) < 0;
        return error == -ESTALE || error == -ENOENT ? FILE_CHANGED_MESSAGE
               : error                              ? strerror(-error)
                                                    : failure;
}

/* Handles a file that is intact although it differs from its recorded checksum. When the primary begins its
 * next timeline, it sends the file's current content, and the replicas quarantine their versions. Must be
 * called in a manifest transaction. */
static void mark_file_for_resend(struct scan *l, const struct damaged_file *d)
{
        auto_paths struct path_set names = find_damaged_file_paths(l->manifest, d);

        for (size_t i = 0; i < names.count; i++) {
                auto_row struct manifest_row r = {0};
                if (!manifest_get(l->manifest, names.dir[i], path_set_entry_name(names.dir[i]), &r))
                        continue;
                manifest_update_inode(l->manifest, names.dir[i], r.name, r.inode, 0);
                /* Replicas keep only versions that are older than the one recorded as lost. Add 1, so that
                 * they also keep the version that they have now. */
                r.stamp.version++;
                name_history_mark_version_lost(l, names.dir[i], &r);
        }
}

/* --- The request `content` ---
 *
 * Lets the primary fetch the intact content of a damaged file from a replica.
 *
 * The request has the members "checksum" and "size". Each row of the reply has "offset" and "data" (base64),
 * or is an empty keepalive. Zeros are not sent. With the member "path", a replica that lacks the content sends its own
 * version of that file, after a row with its "checksum", "size" and "mtime". The member "offset" skips the
 * beginning of the content. */

#define SEND_BLOCK_SIZE 32768
#define BASE64_VARIANT  sodium_base64_VARIANT_ORIGINAL
#define CANDIDATES_MAX  8
/* ms between the empty replies that keep a repair request's connection alive */
#define KEEPALIVE_INTERVAL_MS 2000
#define RECEIVE_TIMEOUT_MS    30000 /* how long to wait for the next part of the replica's reply, in ms */
#define POLL_MS               200

/* --- On the replica --- */

struct sender {
        struct mirror_request *request;
        int64_t sent_ms;
};

static bool send_keepalive(void *user, uint64_t bytes)
{
        struct sender *s = user;

        if (mirror_now_ms() < s->sent_ms + KEEPALIVE_INTERVAL_MS)
                return true;
        s->sent_ms = mirror_now_ms();
        return request_send_reply_row(s->request, json_object());
}

static int find_intact_file(struct checker *c, const uint8_t hash[static MIRROR_HASH_SIZE])
{
        auto_paths struct path_set candidates = {0};
        char path[ITEM_PATH_SIZE];
        struct checker_cursor at;
        struct damaged_file d;
        int fd = -1;

        manifest_begin(c->manifest);
        MANIFEST_FOR_EACH (file, manifest_find_by_hash(c->manifest, hash)) {
                path_set_add_name(&candidates, file.dir, file.row.name);
                if (candidates.count == CANDIDATES_MAX)
                        break;
        }
        (void)manifest_commit(c->manifest);
        for (size_t i = 0; i < candidates.count && fd < 0; i++) {
                auto_row struct manifest_row r = {0};
                if (item_path_join(candidates.dir[i], path_set_entry_name(candidates.dir[i]), path) &&
                    checker_find_file(c, path, &at, &r) > 0 &&
                    memcmp(r.item.hash, hash, MIRROR_HASH_SIZE) == 0 &&
                    checker_verify_file(c, at.dir, &r, &d) == CHECKER_INTACT)
                        fd = checker_open_file(&c->tree, at.dir, &r);
        }
        return fd;
}

static void send_content(struct checker *c, struct mirror_request *r, int fd, uint64_t size)
{
        static _Atomic uint64_t rate;
        char text[sodium_base64_ENCODED_LEN(SEND_BLOCK_SIZE, BASE64_VARIANT)];

        rate = r->node.desired.rate;
        if (r->channel)
                channel_set_rate_limit(r->channel, &rate);
        for (uint64_t at = (uint64_t)json_get_integer(r->arguments, "offset");
             at < size && (at = sparse_hole_end(fd, at, size)) < size && !r->closed &&
             checker_report_progress(c, 0);) {
                ssize_t n = pread(fd, c->buffer, SEND_BLOCK_SIZE, (off_t)at);
                if (n <= 0) {
                        request_fail(r, "cannot read the intact copy of the file");
                        return;
                }
                if (!sparse_is_all_zero(c->buffer, (size_t)n))
                        request_send_reply_row(r, json_pack("{s:I, s:s}", "offset", (json_int_t)at, "data",
                                                            sodium_bin2base64(text, sizeof(text), c->buffer,
                                                                              (size_t)n, BASE64_VARIANT)));
                at += (uint64_t)n;
        }
}

static bool send_own_version(struct checker *c, struct mirror_request *r)
{
        auto_row struct manifest_row row = {0};
        char hex[2 * MIRROR_HASH_SIZE + 1];
        struct checker_cursor at;

        if (!r->path[0] || checker_find_file(c, r->path, &at, &row) <= 0 || !row.stamp.timeline ||
            row.item.size == 0)
                return false;
        auto_close int fd = checker_open_file(&c->tree, at.dir, &row);
        if (fd < 0)
                return false;
        request_send_reply_row(r, json_pack("{s:s, s:I, s:I}", "checksum",
                                            sodium_bin2hex(hex, sizeof(hex), row.item.hash, MIRROR_HASH_SIZE),
                                            "size", (json_int_t)row.item.size, "mtime",
                                            (json_int_t)row.item.mtime));
        send_content(c, r, fd, row.item.size);
        return true;
}

void repair_handle_content_request(struct mirror_request *r)
{
        const char *hex = json_string_value(json_object_get(r->arguments, "checksum"));
        struct sender s = {.request = r, .sent_ms = mirror_now_ms()};
        struct checker c = {.mirror = r->mirror, .progress = send_keepalive, .user = &s};
        uint8_t hash[MIRROR_HASH_SIZE] = {0};
        char why[TREE_ERROR_SIZE] = "the mirrored directory is not available";

        if (!hex || sodium_hex2bin(hash, sizeof(hash), hex, strlen(hex), nullptr, nullptr, nullptr) != 0) {
                request_fail(r, "the repair request contains an invalid checksum");
                return;
        }
        if (!r->node.tree_is_open || !checker_open(&c, r->settings->path, why)) {
                request_fail(r, "%s", why);
                return;
        }
        auto_close int fd = find_intact_file(&c, hash);
        if (fd >= 0)
                send_content(&c, r, fd, (uint64_t)json_get_integer(r->arguments, "size"));
        else if (!send_own_version(&c, r))
                request_fail(r, "there is no intact copy");
        checker_close(&c);
}

/* --- On the primary --- */

static bool wait_for_reply_data(struct checker *c, struct channel *call)
{
        for (int waited = 0; waited < RECEIVE_TIMEOUT_MS && checker_report_progress(c, 0); waited += POLL_MS)
                if (channel_wait_readable(call, POLL_MS))
                        return true;
        return false;
}

static int write_received_block(struct checker *c, const json_t *row, int fd, uint64_t size)
{
        const char *data = json_string_value(json_object_get(row, "data"));
        uint64_t offset = (uint64_t)json_get_integer(row, "offset");
        size_t n = 0;

        if (!data)
                return 0;
        if (sodium_base642bin(c->buffer, SEND_BLOCK_SIZE, data, strlen(data), nullptr, &n, nullptr,
                              BASE64_VARIANT) != 0 ||
            offset > size || n > size - offset)
                return -EBADMSG;
        return io_pwrite_all(fd, c->buffer, n, offset);
}

/* Makes `d` describe the version that the row announces, if any. */
static int accept_other_version(const json_t *row, struct damaged_file *d, int fd)
{
        const char *hex = json_get_string(row, "checksum");

        if (!hex[0])
                return 0;
        if (sodium_hex2bin(d->recorded, MIRROR_HASH_SIZE, hex, strlen(hex), nullptr, nullptr, nullptr) != 0)
                return -EBADMSG;
        d->size = (uint64_t)json_get_integer(row, "size");
        d->mtime = json_get_integer(row, "mtime");
        return ftruncate(fd, (off_t)d->size) == -1 ? -errno : 0;
}

/* Receives the content into `fd`. Returns 0, -ESTALE if the node has not sent it, or another negative errno. */
static int receive_from_replica(struct checker *c, struct channel *call, struct damaged_file *d,
                                bool accepts_older, int fd)
{
        int error = ftruncate(fd, 0) == -1 || ftruncate(fd, (off_t)d->size) == -1 ? -errno : 0;
        char why[MIRROR_REQUEST_ERROR_SIZE] = "";

        for (bool more = true; more && !error;) {
                if (!wait_for_reply_data(c, call))
                        return -ESTALE;
                json_auto_t *row = request_next_remote_row(call, nullptr, why);
                more = row != nullptr;
                error = accepts_older ? accept_other_version(row, d, fd) : 0;
                error = error ? error : write_received_block(c, row, fd, d->size);
        }
        return error ? error : why[0] ? -ESTALE : 0;
}

/* Works like repair_fetch_from_node(), but begins at `offset`, and verifies nothing. */
static int request_content(struct checker *c, const char *address, struct damaged_file *d, bool accepts_older,
                           uint64_t offset, int fd)
{
        char hex[2 * MIRROR_HASH_SIZE + 1], why[MIRROR_REQUEST_ERROR_SIZE];
        json_auto_t *request = json_pack("{s:s, s:s, s:I, s:I}", "operation", "content", "checksum",
                                         sodium_bin2hex(hex, sizeof(hex), d->recorded, MIRROR_HASH_SIZE),
                                         "size", (json_int_t)d->size, "offset", (json_int_t)offset);

        if (accepts_older)
                request = request_set_file_name(request, "path", d->path);
        struct channel *call = request_send_to_node(c->mirror, address, request, why);
        int error = call ? receive_from_replica(c, call, d, accepts_older, fd) : -EHOSTUNREACH;

        channel_close(call);
        return error;
}

int repair_fetch_from_node(struct checker *c, const char *address, struct damaged_file *d, bool accepts_older,
                           int fd)
{
        uint8_t hash[MIRROR_HASH_SIZE];
        int error = request_content(c, address, d, accepts_older, 0, fd);

        error = error ? error : checker_hash_file(c, fd, d->size, hash);
        return error ? error : memcmp(hash, d->recorded, MIRROR_HASH_SIZE) == 0 ? 0 : -ESTALE;
}

static bool is_before_deadline(void *deadline_ms, uint64_t bytes)
{
        return mirror_now_ms() < *(const int64_t *)deadline_ms;
}

bool repair_fetch_end(const struct mirror *m, const struct damaged_file *d, uint64_t offset, int fd)
{
        uint8_t buffer[SEND_BLOCK_SIZE];
        struct checker c = {.mirror = m,
                            .progress = is_before_deadline,
                            .user = &(int64_t){mirror_now_ms() + RECEIVE_TIMEOUT_MS},
                            .buffer = buffer};
        struct request_node_state node = request_get_node_state();
        struct damaged_file wanted = *d;
        char address[IP_TEXT_SIZE];

        for (const char *at = node.desired.peers; mirror_next_word(&at, address, sizeof(address));)
                if (request_content(&c, address, &wanted, false, offset, fd) == 0)
                        return true;
        return false;
}

/* Fetches an intact copy of the damaged file from a node at one of the space-separated addresses. On failure,
 * returns false with the reason in `why`. */
static bool fetch_replacement(struct checker *c, const char *addresses, struct damaged_file *d,
                              char why[static DAMAGE_REASON_SIZE])
{
        auto_close int fd = repair_create_replacement(&c->tree, d);
        int error = fd < 0 ? fd : -ESTALE;
        char address[IP_TEXT_SIZE], unreachable[IP_TEXT_SIZE] = "";

        while (error == -ESTALE && mirror_next_word(&addresses, address, sizeof(address))) {
                error = repair_fetch_from_node(c, address, d, false, fd);
                if (error == -EHOSTUNREACH) {
                        text_copy(unreachable, sizeof(unreachable), address);
                        error = -ESTALE;
                }
        }
        if (!error && fsync(fd) == -1)
                error = -errno;
        if (!error)
                return true;
        if (error != -ESTALE)
                text_copy(why, DAMAGE_REASON_SIZE, strerror(-error));
        else if (unreachable[0])
                text_format(why, DAMAGE_REASON_SIZE,
                            "the replica at %s is offline or runs an earlier release of haven", unreachable);
        else
                text_copy(why, DAMAGE_REASON_SIZE, "no replica has an intact copy");
        remove_replacement_file(&c->tree, d->inode);
        return false;
}

/* --- Batches of repairs --- */

#define BATCH_FILES_MAX 64
#define BATCH_BYTES_MAX (64 << 20)
#define POLL_US         20000
/* ms that a batch of repairs may wait until the primary or replica thread takes it */
#define SUBMIT_TIMEOUT_MS 30000
/* minimum ms between two automatic repairs that resend files to the replicas, because each such repair begins
 * a new timeline */
#define REPUBLISH_INTERVAL_MS 300000
/* ms that a full comparison with the primary waits for files in transfer before it counts them as missing */
#define IN_FLIGHT_WAIT_MS 5000

enum repair_action { ACTION_NONE, ACTION_RESTORE_INTACT_COPY, ACTION_RESEND_TO_REPLICAS };

struct repair_batch {
        enum mirror_goal role;
        enum repair_action action;
        size_t count;
        uint64_t bytes;
        uint64_t *inode;
};

static struct {
        pthread_mutex_t submitter; /* ensures that only one thread repairs at a time */
        _Atomic int64_t publish_at;
        /* the submitted repairs, until the primary or replica thread takes them */
        _Atomic(struct repair_batch *) batch;
        atomic_bool done;
        /* `requested` and `compared` are the ticket numbers of the last requested and the last completed full
         * comparison (repair_request_full_comparison()). `missing` counts the entries that the completed one
         * could not bring up to date. */
        _Atomic uint64_t requested, compared, missing;
} repair_state = {.submitter = PTHREAD_MUTEX_INITIALIZER};

/* --- Submitting repairs --- */

static enum repair_action choose_repair_action(const struct damaged_file *d, enum mirror_goal role,
                                               bool requested, const char **ret_why)
{
        *ret_why = nullptr;
        if (role == MIRROR_GOAL_PRIMARY && d->kind == DAMAGE_AMBIGUOUS)
                *ret_why = "haven cannot tell which version is right";
        else if (role == MIRROR_GOAL_REPLICA && d->kind == DAMAGE_MANIFEST_WRONG && !requested)
                *ret_why = "this replica might have the right version";
        if (*ret_why || (!requested && !d->automatic))
                return ACTION_NONE;
        return role == MIRROR_GOAL_PRIMARY && d->kind == DAMAGE_MANIFEST_WRONG ? ACTION_RESEND_TO_REPLICAS
                                                                               : ACTION_RESTORE_INTACT_COPY;
}

/* Passes a batch of repairs to the primary or replica thread, and waits until it is done. Returns false if
 * that thread did not take the batch. */
static bool submit_batch(struct checker *c, struct repair_batch *b)
{
        int64_t deadline = mirror_now_ms() + SUBMIT_TIMEOUT_MS;
        bool taken = true;

        repair_state.done = b->count == 0;
        if (b->count > 0)
                repair_state.batch = b;
        while (taken && !repair_state.done) {
                if ((!checker_report_progress(c, 0) || mirror_now_ms() > deadline) &&
                    atomic_compare_exchange_strong(&repair_state.batch, &(struct repair_batch *){b}, nullptr))
                        taken = false;
                usleep(POLL_US);
        }
        for (size_t i = 0; i < b->count; i++) {
                if (!taken && !c->stopped)
                        damage_set_repair_error(
                                b->inode[i], "replication is interrupted or busy; repeat the repair later");
                remove_replacement_file(&c->tree, b->inode[i]);
        }
        b->count = b->bytes = 0;
        return taken;
}

/* Submits the damaged files below `path` that need the action `b->action`. Files to be restored are submitted
 * in several batches. Files to be resent to the replicas form a single batch, because each such batch begins
 * a new timeline, which is expensive. */
static void submit_repairs(struct checker *c, struct repair_batch *b, const struct request_node_state *node,
                           const char *path, bool requested)
{
        char why[DAMAGE_REASON_SIZE];
        struct damaged_file d = {0};

        while (b->count < DAMAGE_ENTRIES_MAX && checker_report_progress(c, 0) && damage_next(d.inode, &d)) {
                const char *obstacle;
                enum repair_action action = choose_repair_action(&d, b->role, requested, &obstacle);

                if (!request_path_is_below(d.path, path))
                        continue;
                if (obstacle)
                        damage_set_repair_error(d.inode, obstacle);
                if (action != b->action)
                        continue;
                if (b->role == MIRROR_GOAL_PRIMARY && action == ACTION_RESTORE_INTACT_COPY &&
                    !fetch_replacement(c, node->desired.peers, &d, why)) {
                        damage_set_repair_error(d.inode, why);
                        continue;
                }
                b->inode[b->count++] = d.inode;
                b->bytes += d.size;
                if (action == ACTION_RESTORE_INTACT_COPY &&
                    (b->count == BATCH_FILES_MAX || b->bytes > BATCH_BYTES_MAX) && !submit_batch(c, b))
                        return;
        }
        (void)submit_batch(c, b);
}

void repair_files(struct checker *c, const char *path, bool requested)
{
        while (pthread_mutex_trylock(&repair_state.submitter) != 0) {
                if (!checker_report_progress(c, 0))
                        return;
                usleep(POLL_US);
        }
        struct request_node_state node = request_get_node_state();
        struct repair_batch b = {.role = node.role,
                                 .action = ACTION_RESTORE_INTACT_COPY,
                                 .inode = calloc(DAMAGE_ENTRIES_MAX, sizeof(*b.inode))};
        if (b.inode && b.role != MIRROR_GOAL_IDLE) {
                submit_repairs(c, &b, &node, path, requested);
                b.action = ACTION_RESEND_TO_REPLICAS;
                if (requested || mirror_now_ms() >= repair_state.publish_at)
                        submit_repairs(c, &b, &node, path, requested);
        }
        free(b.inode);
        pthread_mutex_unlock(&repair_state.submitter);
}

uint64_t repair_request_full_comparison(void)
{
        return ++repair_state.requested;
}

bool repair_is_comparison_done(uint64_t ticket, uint64_t *ret_missing)
{
        bool compared = repair_state.compared >= ticket;

        *ret_missing = repair_state.missing;
        return compared;
}

/* --- In the role's thread --- */

/* Takes the batch of repairs that another thread has submitted, or returns NULL. If the node has changed
 * between primary and replica since the batch was prepared, the batch is marked as done without any work. */
static const struct repair_batch *take_submitted_repairs(enum mirror_goal role)
{
        const struct repair_batch *b = atomic_exchange(&repair_state.batch, nullptr);

        if (!b || b->role == role)
                return b;
        repair_state.done = true;
        return nullptr;
}

static void record_repair_result(const struct mirror_tree *t, struct damaged_file *d, const char *failure,
                                 const char *success)
{
        if (failure) {
                damage_set_repair_error(d->inode, failure);
                return;
        }
        damage_remove(d->inode);
        log_warning("%s/%s %s", t->path, text_sanitize(d->path), success);
}

static void restore_on_primary(struct mirror_primary *l, const struct repair_batch *b)
{
        struct mirror *m = l->mirror;
        struct applier c = {.tree = &m->tree,
                            .manifest = m->manifest,
                            .hash = m->hash,
                            .next_work_number = (uint64_t)mirror_now_ms() << 20};
        struct damaged_file d;

        for (size_t i = 0; i < b->count; i++) {
                if (!damage_get(b->inode[i], &d))
                        continue;
                auto_close int fd = open_replacement(&m->tree, d.inode, O_RDONLY);
                record_repair_result(
                        &m->tree, &d,
                        fd < 0 ? strerror(-fd)
                               : repair_install_replacement(&c, &d, fd, &l->scan.rescan_paths),
                        "was restored from a replica; the damaged version is quarantined on this node");
        }
        path_set_clear(&c.modified_dirs);
        l->quarantined_count += c.quarantined_count;
}

/* Arranges for the batch's files, whose recorded checksums are wrong, to be sent to the replicas again. This
 * needs a new timeline, because replicas learn which old versions to keep only when a timeline begins (mirror
 * rule M9). */
static void resend_files_in_new_timeline(struct mirror_primary *l, const struct repair_batch *b)
{
        struct mirror *m = l->mirror;
        struct damaged_file d;

        mirror_server_stop(
                m->server,
                "is restarting replication to correct its manifest; this replica reconnects automatically");
        l->serving = false;
        repair_state.publish_at = mirror_now_ms() + REPUBLISH_INTERVAL_MS;
        manifest_begin(m->manifest);
        for (size_t i = 0; i < b->count; i++)
                if (damage_get(b->inode[i], &d))
                        mark_file_for_resend(&l->scan, &d);
        int error = manifest_commit(m->manifest);
        for (size_t i = 0; i < b->count; i++)
                if (damage_get(b->inode[i], &d))
                        record_repair_result(
                                &m->tree, &d, error ? strerror(-error) : nullptr,
                                "differs between the nodes and is being sent to the replicas again; each replica keeps its old version in quarantine, which 'haven files' lists");
}

void repair_on_primary(struct mirror_primary *l)
{
        uint64_t ticket = repair_state.requested;

        if (ticket != repair_state.compared && tree_is_available(&l->mirror->tree)) {
                (void)primary_scan_full(l);
                repair_state.missing = 0;
                repair_state.compared = ticket;
        }
        const struct repair_batch *b = take_submitted_repairs(MIRROR_GOAL_PRIMARY);
        if (!b)
                return;
        if (b->action == ACTION_RESEND_TO_REPLICAS)
                resend_files_in_new_timeline(l, b);
        else
                restore_on_primary(l, b);
        repair_state.done = true;
}

/* Fetches the intact content of a damaged file from the primary. The function uses the replication connection
 * instead of a separate request connection (request/request.h). Request connections are not available to
 * replicas outside the cluster, or with a primary of an earlier release. */
static int receive_content(struct mirror_replica *f, const struct damaged_file *d, int fd)
{
        struct queued_change w = {.item = {.type = ITEM_FILE, .size = d->size}};
        const char *name = item_path_split(d->path, w.dir);
        const struct content_source *primary = &f->applier.source;
        uint8_t hash[MIRROR_HASH_SIZE];

        text_copy(w.name, sizeof(w.name), name);
        memcpy(w.item.hash, d->recorded, MIRROR_HASH_SIZE);
        int error = primary->request(primary->user, &w, 0);
        if (!error)
                error = primary->receive(primary->user, &w, fd);
        if (!error)
                error = content_hash(&f->scan, fd, d->size, hash);
        return error ? error : memcmp(hash, d->recorded, MIRROR_HASH_SIZE) == 0 ? 0 : -ESTALE;
}

static int restore_on_replica(struct mirror_replica *f, struct damaged_file *d)
{
        auto_close int fd = repair_create_replacement(&f->mirror->tree, d);
        int error = fd < 0 ? fd : receive_content(f, d, fd);
        const char *failure = error == -ESTALE ? "the primary does not have an intact copy"
                              : error          ? strerror(-error)
                                               : repair_install_replacement(&f->applier, d, fd, nullptr);

        record_repair_result(
                &f->mirror->tree, d, failure,
                "was restored from the primary; the replaced version is quarantined on this node");
        return error == -ENOTCONN ? error : 0;
}

static void compare_with_primary(struct mirror_replica *f)
{
        uint64_t ticket = repair_state.requested;

        if (ticket == repair_state.compared)
                return;
        if (f->comparison_ticket != ticket) {
                f->comparison_ticket = ticket;
                f->comparison_ms = 0;
                f->needs_full_listing = true;
                f->next_full_scan_ms = 0;
        }
        if (f->needs_full_listing)
                return;
        f->comparison_ms = f->comparison_ms ? f->comparison_ms : mirror_now_ms();
        if (f->applier.unfinished == 0 || mirror_now_ms() > f->comparison_ms + IN_FLIGHT_WAIT_MS) {
                repair_state.missing = f->applier.unfinished;
                repair_state.compared = ticket;
        }
}

int repair_on_replica(struct mirror_replica *f)
{
        compare_with_primary(f);
        const struct repair_batch *b = take_submitted_repairs(MIRROR_GOAL_REPLICA);
        struct damaged_file d;
        int error = 0;

        if (!b)
                return 0;
        for (size_t i = 0; i < b->count && !error; i++)
                if (damage_get(b->inode[i], &d))
                        error = restore_on_replica(f, &d);
        repair_state.done = true;
        return error;
}
