/* Handles the requests that list, send, discard and restore the files in the trash and the quarantine. */
#include "mirror/trash/requests.h"

#include "base/array.h"
#include "base/io.h"
#include "base/json.h"
#include "base/log.h"
#include "base/text.h"
#include "mirror/apply/apply.h"
#include "mirror/fs/sparse.h"
#include "mirror/primary/requests.h"
#include "mirror/trash/pause.h"
#include "mirror/trash/trash.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define HELD_FILES_WAIT_MS 10000
#define POLL_US            50000
#define SEND_BLOCK_SIZE    32768

/* Waits briefly for the files that are now in the work area's directory WORK_DIR_HELD, and returns false if
 * one stays. A file that was deleted a moment ago waits there in case it was only renamed (mirror rule M14),
 * and is not in the trash yet. */
static bool await_held_files(const struct mirror_tree *tree)
{
        int at = tree->work_fd[WORK_DIR_HELD];
        auto_listing struct dir_listing names = {0};
        int64_t until = mirror_now_ms() + HELD_FILES_WAIT_MS;

        (void)dir_listing_read(at, ".", &names);
        for (size_t i = 0; i < names.count; i++)
                for (;
                     names.name[i][0] != '.' && faccessat(at, names.name[i], F_OK, AT_SYMLINK_NOFOLLOW) == 0;
                     usleep(POLL_US))
                        if (mirror_now_ms() >= until)
                                return false;
        return true;
}

/* Waits briefly for the deletions that a large file delays. Returns false if they still wait. */
static bool await_blocked_changes(const struct mirror *m)
{
        for (int64_t until = mirror_now_ms() + HELD_FILES_WAIT_MS; atomic_load(&m->blocked); usleep(POLL_US))
                if (mirror_now_ms() >= until)
                        return false;
        return true;
}

struct list_filter {
        struct mirror_request *request;
        struct mirror_tree tree;
        int64_t earliest_ns;
        bool for_restore, with_parents;
};

static bool send_kept_file_row(void *user, const struct trash_entry *e)
{
        const struct list_filter *s = user;
        bool below = request_path_is_below(e->path, s->request->path), file = S_ISREG(e->st.st_mode);
        bool selected = e->deleted && (below ? e->deleted_ns >= s->earliest_ns : s->for_restore);

        if (!selected && !(s->with_parents && e->has_attributes))
                return true;
        if (s->for_restore && trash_is_quarantine_id(e->id) &&
            !trash_can_trust_quarantined(&s->tree, e->id)) {
                if (selected)
                        request_fail(
                                s->request,
                                "another user could have changed the files in %s/aside; check and copy them manually",
                                s->tree.work_path);
                return true;
        }
        json_t *row = json_pack("{s:s, s:I, s:I}", "type",
                                file                     ? "file"
                                : S_ISDIR(e->st.st_mode) ? "directory"
                                                         : "link",
                                "size", (json_int_t)(file ? e->st.st_size : 0), "deleted",
                                (json_int_t)(e->deleted_ns / 1000000000));
        if (s->for_restore)
                json_object_update_new(
                        request_set_file_name(row, "id", e->id),
                        json_pack("{s:I, s:I, s:I}", "deleted_ns", (json_int_t)e->deleted_ns, "mtime",
                                  (json_int_t)e->mtime, "inode",
                                  (json_int_t)(file && e->st.st_nlink > 1 ? e->st.st_ino : 0)));
        if (!selected)
                json_object_set_new(row, "parent", json_true());
        return request_send_reply_row(s->request, request_set_file_name(row, "path", e->path));
}

static bool send_dropped_file_row(void *user, const struct trash_entry *e)
{
        const struct list_filter *s = user;

        if (e->deleted_ns < s->earliest_ns)
                return true;
        json_t *row = json_pack("{s:s, s:I}", "type", "dropped", "mtime", (json_int_t)e->mtime);
        return request_send_reply_row(s->request, request_set_file_name(row, "path", e->path));
}

static int list_trash(struct list_filter *s, bool with_dropped)
{
        if (!(await_blocked_changes(s->request->mirror) && await_held_files(&s->tree)) && s->for_restore)
                request_fail(s->request, "the node is still processing deletions; run the command again");
        auto_close int trash = trash_open(&s->tree, false);

        if (trash < 0)
                return trash == -ENOENT ? 0 : trash;
        int error = trash_walk(trash, "", s->request->path, send_kept_file_row, s);
        /* These records come last, so that they include the files that were dropped during the walk. */
        if (!error && with_dropped)
                error = trash_dropped_walk(trash, s->request->path, send_dropped_file_row, s);
        return error;
}

void trash_handle_list_request(struct mirror_request *r)
{
        int64_t since_ms = json_get_integer(r->arguments, "since_ms"), now_ms = time(nullptr) * 1000LL;
        struct list_filter s = {.request = r,
                                .earliest_ns =
                                        since_ms > 0 && since_ms < now_ms ? (now_ms - since_ms) * 1000000 : 0,
                                .for_restore = json_get_bool(r->arguments, "restore"),
                                .with_parents = json_get_bool(r->arguments, "parents")};
        bool all = json_get_bool(r->arguments, "all"),
             quarantine = strcmp(json_get_string(r->arguments, "operation"), "quarantined") == 0;

        if (!request_open_tree(r, &s.tree))
                return;
        int error = quarantine ? 0 : list_trash(&s, all);
        if (!error && (all || quarantine))
                error = trash_walk_quarantine(&s.tree, r->path, send_kept_file_row, &s);
        if (error)
                request_fail(r, "the list is incomplete, because some files in %s cannot be read: %s",
                             s.tree.work_path, strerror(-error));
        tree_close(&s.tree);
}

static int send_content(struct mirror_request *r, int fd, uint64_t size)
{
        uint8_t bytes[SEND_BLOCK_SIZE];

        for (uint64_t at = 0; (at = sparse_hole_end(fd, at, size)) < size;) {
                ssize_t n = pread(fd, bytes, size - at < SEND_BLOCK_SIZE ? size - at : SEND_BLOCK_SIZE,
                                  (off_t)at);

                if (n <= 0)
                        return n == 0 ? -EIO : -errno;
                if (request_is_cancelled(r))
                        return -ECANCELED;
                struct writer *w =
                        channel_begin_message(r->channel, TRASH_MSG_DATA, sizeof(uint64_t) + (size_t)n);
                writer_put_u64(w, at);
                writer_put_bytes(w, bytes, (size_t)n);
                channel_end_message(r->channel);
                at += (uint64_t)n;
        }
        return 0;
}

static int send_entry(struct mirror_request *r, const struct mirror_tree *tree, int trash,
                      const json_t *entry)
{
        char id[ITEM_PATH_SIZE];
        auto_item struct item is = {0};

        if (!request_get_file_name(entry, "id", id, sizeof(id)))
                return -EINVAL;
        int at = !trash_is_quarantine_id(id)             ? trash
                 : trash_can_trust_quarantined(tree, id) ? tree->work_fd[WORK_DIR_QUARANTINE]
                                                         : -EPERM;
        auto_close int fd = trash_open_entry(at, id, &is);
        if (fd < 0)
                return fd;
        int error = r->settings->options.owners == MIRROR_OWNERS_NAME ? trash_send_owners(r->channel, fd, &is)
                                                                      : 0;
        if (error)
                return error;
        item_encode(channel_begin_message(r->channel, TRASH_MSG_ITEM, ITEM_ENCODED_MAX), &is);
        channel_end_message(r->channel);
        return send_content(r, fd, is.size);
}

void trash_handle_fetch_request(struct mirror_request *r)
{
        const json_t *entries = json_object_get(r->arguments, "entries");
        struct mirror_tree tree;

        if (!r->channel || !request_open_tree(r, &tree))
                return;
        auto_close int trash = trash_open(&tree, false);
        for (size_t i = 0; i < json_array_size(entries) && !r->closed; i++) {
                int error = send_entry(r, &tree, trash, json_array_get(entries, i));

                writer_put_u32(channel_begin_message(r->channel, TRASH_MSG_DONE, sizeof(uint32_t)),
                               (uint32_t)-error);
                channel_end_message(r->channel);
        }
        tree_close(&tree);
}

/* Removes the quarantine's entry `id`, and the directories above it that become empty. Returns 0 or a negative
 * errno. */
static int remove_quarantined(const struct mirror_tree *tree, const char *id, bool is_directory)
{
        char path[ITEM_PATH_SIZE], dir[ITEM_PATH_SIZE];

        text_copy(path, sizeof(path), id);
        for (bool first = true; path[0]; first = false, text_copy(path, sizeof(path), dir)) {
                const char *name = item_path_split(path, dir);
                auto_close int at = tree_open_parent(tree->work_fd[WORK_DIR_QUARANTINE], path, &name);
                int flags = first && !is_directory ? 0 : AT_REMOVEDIR;
                int error = at < 0 ? at : unlinkat(at, name, flags) == -1 ? -errno : 0;

                if (error)
                        return flags || error == -ENOENT ? 0 : error;
        }
        return 0;
}

static bool discard_entry(void *user, const struct trash_entry *e)
{
        const struct list_filter *s = user;
        int error = request_path_is_below(e->path, s->request->path)
                            ? remove_quarantined(&s->tree, e->id, S_ISDIR(e->st.st_mode))
                            : 0;

        if (error)
                request_fail(s->request, "cannot delete %s/aside/%s: %s", s->tree.work_path, e->id,
                             strerror(-error));
        if (error || S_ISDIR(e->st.st_mode))
                return true;
        return request_send_reply_row(
                s->request, request_set_file_name(json_pack("{s:s}", "state", "discarded"), "path", e->path));
}

void trash_handle_discard_request(struct mirror_request *r)
{
        const json_t *entries = json_object_get(r->arguments, "entries");
        struct list_filter s = {.request = r};
        char id[ITEM_PATH_SIZE];

        if (!request_open_tree(r, &s.tree))
                return;
        int error = entries ? 0 : trash_walk_quarantine(&s.tree, r->path, discard_entry, &s);
        for (size_t i = 0; i < json_array_size(entries) && !error; i++)
                error = request_get_file_name(json_array_get(entries, i), "id", id, sizeof(id))
                                ? remove_quarantined(&s.tree, id, false)
                                : -EINVAL;
        /* Otherwise a power failure could bring back the files and their problem. */
        error = error ? error : tree_sync_file_system(&s.tree);
        if (error)
                request_fail(r, "cannot delete files in %s/aside: %s", s.tree.work_path, strerror(-error));
        tree_close(&s.tree);
}

/* --- haven mirror restore ---
 *
 * Handles `haven mirror restore` on the primary. The primary asks every node which deleted and quarantined
 * files it keeps, chooses one version of each path, and fetches the paths that are missing from its tree.
 *
 * The reply has a row for each such path, with "path", "node", "state" (restored, exists, skipped or failed)
 * and, if the administrator has to act, "reason". "replaced" is the mtime of a file that has been quarantined in
 * exchange. A last row with the state "restarted" says that the services were stopped meanwhile. */

/* --- Creating entries ---
 *
 * Creates restored files, links and directories on the primary, and guards against users who change the
 * directories at the same time. */

/* Returns true if any type of file exists at `path` in the mirrored directory. */
static bool restore_path_exists(const struct mirror_tree *tree, const char *path)
{
        auto_close int fd = tree_open_path(tree, path, O_PATH | O_NOFOLLOW);

        return fd >= 0 || fd == -EXDEV;
}

static void request_scan(struct mirror *m, const char *path)
{
        char dir[ITEM_PATH_SIZE];

        primary_request_scan(m, dir, item_path_split(path, dir));
}

/* Moves the restored file `temporary` to `path` in the same directory, and quarantines the file that was there.
 * After a failure, `path` is unchanged and `temporary` is removed. */
static int restore_replace(struct mirror *m, const struct mirror_tree *tree, const char *temporary,
                           const char *path)
{
        char dir[ITEM_PATH_SIZE];
        const char *from = item_path_split(temporary, dir), *name = item_path_split(path, dir);
        auto_close int at = tree_open_directory(tree, dir);
        int error = at < 0 ? at : renameat2(at, from, at, name, RENAME_EXCHANGE) == -1 ? -errno : 0;
        bool exchanged = !error;

        if (exchanged)
                error = quarantine_add(tree, (char[QUARANTINE_GENERATION_SIZE]){""}, at, from, path);
        if (error && at >= 0 && (!exchanged || renameat2(at, from, at, name, RENAME_EXCHANGE) == 0))
                (void)unlinkat(at, from, 0);
        primary_request_scan(m, dir, from);
        primary_request_scan(m, dir, name);
        return error;
}

/* Creates a directory whose owner and mode are unknown. Only root can enter it. */
static int restore_create_root_only_dir(struct mirror *m, const struct mirror_tree *tree, const char *path)
{
        const struct item is = {
                .mode = 0700, .uid = geteuid(), .gid = getegid(), .mtime = time(nullptr) * NS_PER_SECOND};
        const char *name;
        auto_close int at = tree_open_parent(tree->root, path, &name);
        int error = at < 0 ? at : entry_create(at, name, &is, -1);

        if (!error)
                request_scan(m, path);
        return error;
}

/* Receives a file's content from a `fetch-deleted` reply and writes it to `fd`. Consumes all of the file's
 * messages even after an error, so that the next file can be read. */
static int receive_content(struct channel *call, int fd, int error)
{
        struct reader message;
        uint8_t tag = 0;

        while (channel_next_message(call, &tag, &message) == 0 && tag == TRASH_MSG_DATA) {
                uint64_t offset = reader_get_u64(&message);
                size_t n = reader_remaining(&message);

                error = error ? error : io_pwrite_all(fd, reader_get_bytes(&message, n), n, offset);
                tag = 0;
                pause_record_progress();
        }
        return tag != TRASH_MSG_DONE ? -ENOTCONN : error ? error : -(int)reader_get_u32(&message);
}

int restore_receive_entry(struct mirror *m, const struct mirror_tree *tree, struct channel *call,
                          struct id_map *owners, const char *path, struct restored_file *ret_file,
                          char why[static RESTORE_ERROR_SIZE])
{
        char dir[ITEM_PATH_SIZE];
        const char *name = item_path_split(path, dir);
        struct reader message;
        auto_item struct item is = {0};
        auto_close int fd = -1;
        struct stat st;
        uint8_t tag;
        int error;

        while ((error = channel_next_message(call, &tag, &message)) == 0 && tag == PROTO_OWNER_NAME)
                id_map_receive_name(owners, &message);
        if (error || (tag != TRASH_MSG_ITEM && tag != TRASH_MSG_DONE))
                return -ENOTCONN;
        if (tag == TRASH_MSG_DONE)
                return -(int)reader_get_u32(&message);
        item_decode(&message, &is);
        error = message.failed ? -EBADMSG : id_map_check_restore(owners, &is, why, RESTORE_ERROR_SIZE);
        id_map_translate(owners, &is);
        auto_close int at = error ? error : tree_open_directory(tree, dir);
        error = at < 0 ? at : 0;
        if (!error && is.type == ITEM_FILE) {
                fd = openat(at, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
                error = fd == -1 || ftruncate(fd, (off_t)is.size) == -1 ? -errno : 0;
        }
        error = receive_content(call, fd, error);
        error = error ? error : entry_create(at, name, &is, fd);
        if (!error && fd != -1 && fstat(fd, &st) == 0)
                *ret_file = (struct restored_file){.device = st.st_dev, .inode = st.st_ino, .uid = st.st_uid};
        cleanup_close(&fd); /* The scan must not find a writer. */
        if (at >= 0)
                primary_request_scan(m, dir, name);
        return error;
}

int restore_hard_link(struct mirror *m, const struct mirror_tree *tree, const char *existing,
                      const struct restored_file *file, const char *path)
{
        const char *name;
        auto_close int fd = tree_open_path(tree, existing, O_PATH | O_NOFOLLOW);
        auto_close int at = fd < 0 ? fd : tree_open_parent(tree->root, path, &name);
        struct stat st;

        if (at < 0)
                return at;
        /* The owner of the source directory could substitute another file, and so get it into a directory to
         * which that user has no access. */
        if (fstat(fd, &st) == -1 || !S_ISREG(st.st_mode) || st.st_dev != file->device ||
            st.st_ino != file->inode || st.st_uid != file->uid)
                return -ESTALE;
        int error = apply_link_open_file(fd, at, name);
        request_scan(m, existing);
        request_scan(m, path);
        return error;
}

/* --- Choosing and fetching entries --- */

/* maximum total bytes of the trash paths in one `fetch-deleted` request; JSON encoding may make them four
 * times as long */
#define BATCH_BYTES       8000
#define JSON_BYTES_PER_ID 8

/* A file or directory in one node's trash or quarantine that might be restored. */
struct restore_candidate {
        char *id;
        const char *path; /* points into `id` */
        size_t node;      /* index into the request's array "nodes" of the node that has the file */
        bool directory, quarantined;
        bool optional; /* a directory that was not deleted; it is needed only for entries below it */
        int64_t deleted_ns, mtime, inode, size;
        /* an earlier candidate that is a hard link to the same file, or NULL */
        const struct restore_candidate *link;
        bool restored, failed, replaces;
        int64_t replaced_mtime; /* seconds since 1970 */
        struct restored_file file;
};

struct restore_job {
        struct mirror_request *request;
        const json_t *nodes;
        struct mirror_tree tree;
        bool only_quarantined, force, paused;
        json_t *dropped; /* the rows for the files that a node has not kept, each with the index "node" */
        struct restore_candidate *candidate;
        size_t count, capacity, restored;
};

static const char *get_node_field(const struct restore_job *s, size_t node, const char *key)
{
        return json_get_string(json_array_get(s->nodes, node), key);
}

static bool add_candidate(struct restore_job *s, size_t node, json_t *row)
{
        const char *type = json_get_string(row, "type");
        char id[ITEM_PATH_SIZE], dir[ITEM_PATH_SIZE];

        if (strcmp(type, "dropped") == 0) {
                json_object_set_new(row, "node", json_integer((json_int_t)node));
                return s->only_quarantined || json_array_append(s->dropped, row) == 0;
        }
        if (!request_get_file_name(row, "id", id, sizeof(id)) || !type[0] || !strchr(id, '/'))
                return false;
        bool directory = strcmp(type, "directory") == 0, quarantined = trash_is_quarantine_id(id);
        bool wanted = quarantined || !s->only_quarantined;
        if (!wanted && !directory)
                return true;
        size_t offset = strcspn(id, "/") + 1;
        const char *name = item_path_split(id + offset, dir);
        if (!item_path_is_valid(dir, name) || tree_is_reserved_path(dir, name))
                return false;
        char *copy = ARRAY_RESERVE(s->candidate, s->capacity, s->count + 1) ? strdup(id) : nullptr;
        if (copy)
                s->candidate[s->count++] = (struct restore_candidate){
                        .id = copy,
                        .path = copy + offset,
                        .node = node,
                        .directory = directory,
                        .quarantined = quarantined,
                        .optional = !wanted || json_get_bool(row, "parent"),
                        .size = strcmp(type, "link") == 0 ? 1 : json_get_integer(row, "size"),
                        .deleted_ns = json_get_integer(row, "deleted_ns"),
                        .mtime = json_get_integer(row, "mtime"),
                        .inode = json_get_integer(row, "inode")};
        return copy != nullptr;
}

/* Asks one node for the deleted entries that it keeps, and adds them to `s->candidate`. If the node does not
 * answer, the other nodes' files are still restored, but the operation reports a failure. */
static void fetch_node_candidates(struct restore_job *s, size_t node)
{
        struct mirror_request *r = s->request;
        json_auto_t *arguments =
                json_pack("{s:s, s:b, s:b, s:b, s:O*}", "operation", "deleted", "restore", true, "all", true,
                          "parents", true, "since_ms", json_object_get(r->arguments, "since_ms"));
        char why[MIRROR_REQUEST_ERROR_SIZE];
        struct channel *call = request_send_to_node(r->mirror, get_node_field(s, node, "address"),
                                                    request_set_file_name(arguments, "path", r->path), why);
        bool complete = true;

        for (json_t *row; call && (row = request_next_remote_row(call, r, why)); json_decref(row))
                complete &= add_candidate(s, node, row);
        if (why[0] || !complete)
                request_fail(
                        r, "files that are kept only on node %s were not restored: %s",
                        get_node_field(s, node, "name"),
                        why[0] ? why
                               : "that node's list of deleted files is invalid, or too large for the available memory");
        channel_close(call);
}

/* Numbers the places in which files are kept: the trash and the quarantine of each node. */
static size_t get_source(const struct restore_candidate *c)
{
        return 2 * c->node + c->quarantined;
}

/* Sorts by path, then by source, with each source's latest deletion first. A directory sorts before its
 * entries. */
static int compare_candidates(const void *a, const void *b)
{
        const struct restore_candidate *x = a, *y = b;
        int order = strcmp(x->path, y->path);

        if (order || get_source(x) != get_source(y))
                return order ? order : get_source(x) < get_source(y) ? -1 : 1;
        return x->deleted_ns != y->deleted_ns ? (x->deleted_ns < y->deleted_ns ? 1 : -1)
                                              : strcmp(y->id, x->id);
}

/* Chooses which version of each path to restore. Of one source's versions, the one that was deleted last wins.
 * Between sources, the newest mtime wins. The deletion time would mislead there, because a node that was
 * offline deletes its outdated version later than the others. */
static void choose_versions(struct restore_job *s)
{
        size_t kept = 0, source = 0;

        if (s->count > 0)
                qsort(s->candidate, s->count, sizeof(*s->candidate), compare_candidates);
        for (size_t i = 0; i < s->count; i++) {
                struct restore_candidate c = s->candidate[i],
                                         *best = kept ? &s->candidate[kept - 1] : nullptr;
                bool is_first = !best || strcmp(best->path, c.path) != 0;
                bool better = !is_first && (c.directory != best->directory && c.optional != best->optional
                                                    ? best->optional
                                                    : get_source(&c) != source && c.mtime > best->mtime);

                source = get_source(&c);
                if (!is_first)
                        c.optional = best->optional = c.optional && best->optional;
                if (is_first) {
                        s->candidate[kept++] = c;
                } else if (better) {
                        free(best->id);
                        *best = c;
                } else {
                        free(c.id);
                }
        }
        s->count = kept;
}

static int compare_path(const void *path, const void *candidate)
{
        return strcmp(path, ((const struct restore_candidate *)candidate)->path);
}

static struct restore_candidate *find_candidate(const struct restore_job *s, const char *path)
{
        return bsearch(path, s->candidate, s->count, sizeof(*s->candidate), compare_path);
}

/* Drops the candidates that are mere parent directories (`optional`) and have nothing to restore below them.
 * The sorted array is traversed backward, so that a directory's entries are seen before the directory. */
static void drop_unneeded_parents(struct restore_job *s)
{
        char path[ITEM_PATH_SIZE];
        size_t kept = 0;

        for (size_t i = s->count; i-- > 0;) {
                struct restore_candidate *above = nullptr;

                if (s->candidate[i].optional)
                        continue;
                text_copy(path, sizeof(path), s->candidate[i].path);
                for (char *slash; !above && (slash = strrchr(path, '/'));) {
                        *slash = '\0';
                        above = find_candidate(s, path);
                }
                if (above)
                        above->optional = false;
        }
        for (size_t i = 0; i < s->count; i++)
                if (s->candidate[i].optional)
                        free(s->candidate[i].id);
                else
                        s->candidate[kept++] = s->candidate[i];
        s->count = kept;
}

static void find_hard_links(struct restore_job *s)
{
        json_auto_t *first = json_object();
        char key[48];

        for (size_t i = 0; i < s->count; i++) {
                struct restore_candidate *c = &s->candidate[i];

                if (!c->inode)
                        continue;
                text_format(key, sizeof(key), "%zu %lld %lld", c->node, (long long)c->inode,
                            (long long)c->mtime);
                const json_t *index = json_object_get(first, key);
                if (index)
                        c->link = &s->candidate[json_integer_value(index)];
                else
                        json_object_set_new(first, key, json_integer((json_int_t)i));
        }
}

static json_t *build_result_row(const struct restore_job *s, size_t node, const char *path, const char *state,
                                const char *reason)
{
        json_t *row = json_pack("{s:s, s:s}", "node", get_node_field(s, node, "name"), "state", state);

        if (reason)
                request_set_file_name(row, "reason", reason);
        return request_set_file_name(row, "path", path);
}

static void send_result_row(struct restore_job *s, size_t node, const char *path, const char *state,
                            const char *reason)
{
        request_send_reply_row(s->request, build_result_row(s, node, path, state, reason));
}

static const char *describe_error(int error)
{
        switch (error) {
        case -ENOTUNIQ:
                return "the file's owner is ambiguous, because its user or group ID stood for two different owners on the node that keeps the file; copy the file manually (see haven-mirror(5), COMMANDS)";
        case -EAGAIN:
                return "the name service did not answer a lookup of the file's user or group; run the command again";
        case -ENOTCONN:
                return "the connection to the node that keeps the deleted file has failed; run the command again";
        case -ENOENT:
                return "the parent directory could not be restored, or the saved copy of the file has just been removed";
        default: return strerror(-error);
        }
}

static void report_result(struct restore_job *s, struct restore_candidate *c, int error, const char *why)
{
        if (error == -EEXIST && c->directory)
                return;
        c->restored = !error;
        if (error == -EEXIST && c->quarantined)
                request_fail(
                        s->request,
                        s->force
                                ? "some quarantined files were not restored, because they are empty or a directory is in the way; 'haven mirror discard' deletes them"
                                : "some quarantined files were not restored, because files of the same name exist; add --quarantined --force to replace those, including any writes since a failover, or run 'haven mirror discard'");
        c->failed = error && error != -EEXIST;
        s->restored += !error;
        json_t *row = build_result_row(s, c->node, c->path,
                                       c->restored ? "restored"
                                       : c->failed ? "failed"
                                                   : "exists",
                                       !c->failed ? nullptr
                                       : why[0]   ? why
                                                  : describe_error(error));
        if (c->restored && c->replaces)
                json_object_set_new(row, "replaced", json_integer(c->replaced_mtime));
        request_send_reply_row(s->request, row);
}

/* Creates the missing parent directories of `c` whose owner and mode no node has recorded. A directory whose
 * restore has just failed is left missing, so that a later restore can still create it with its recorded
 * attributes. */
static void create_unrecorded_parent_dirs(struct restore_job *s, const struct restore_candidate *c)
{
        char path[ITEM_PATH_SIZE];

        (void)item_path_split(c->path, path);
        if (!path[0] || restore_path_exists(&s->tree, path))
                return;
        for (const char *slash = c->path; (slash = strchr(slash + 1, '/'));) {
                text_format(path, sizeof(path), "%.*s", (int)(slash - c->path), c->path);
                const struct restore_candidate *known = find_candidate(s, path);
                if (known && known->failed)
                        return;
                if (restore_create_root_only_dir(s->request->mirror, &s->tree, path) == 0)
                        send_result_row(
                                s, c->node, path, "restored",
                                "only root can enter this directory, because its owner and mode are unknown; set them with chown and chmod");
        }
}

/* Returns true for a lock file that was not asked for by name. Its process has ended, and the file would only
 * block the next one. Git's lock files, unlike others, have content. */
static bool is_stale_lock(const struct restore_job *s, const char *path, int64_t size)
{
        return strcmp(path, s->request->path) != 0 &&
               (fnmatch("*.git/*.lock", path, 0) == 0 ||
                (size == 0 && (fnmatch("*.lock", path, 0) == 0 || fnmatch("*.lck", path, 0) == 0)));
}

/* Reports the missing files that no node has kept, or of which only an older version is left. */
static void report_dropped_files(struct restore_job *s)
{
        const struct restore_candidate *named = find_candidate(s, s->request->path);
        json_auto_t *reported = json_object();
        char path[ITEM_PATH_SIZE];

        for (size_t i = 0; i < json_array_size(s->dropped); i++) {
                const json_t *row = json_array_get(s->dropped, i);
                size_t node = (size_t)json_get_integer(row, "node");

                if (!request_get_file_name(row, "path", path, sizeof(path)) || !path[0]) {
                        if (!named || named->directory)
                                request_fail(
                                        s->request,
                                        "files might be missing, because node %s had no space to keep or even list them",
                                        get_node_field(s, node, "name"));
                        continue;
                }
                const struct restore_candidate *kept = find_candidate(s, path);
                if ((kept && (kept->directory || kept->mtime >= json_get_integer(row, "mtime"))) ||
                    json_object_get(reported, path) || is_stale_lock(s, path, 1) ||
                    restore_path_exists(&s->tree, path))
                        continue;
                json_object_set_new_nocheck(reported, path, json_true());
                send_result_row(
                        s, node, path, "failed",
                        kept ? "only an older version was kept (setting keep-deleted-size, or a full disk)"
                             : "was not kept (setting keep-deleted-size, or a full disk)");
        }
}

static bool may_continue_restore(struct restore_job *s)
{
        struct request_node_state now = request_get_node_state();

        if (now.role != MIRROR_GOAL_PRIMARY || now.desired.goal != MIRROR_GOAL_PRIMARY ||
            !tree_is_available(&s->tree))
                return request_fail(s->request, "the primary has stopped; run the command again");
        return !request_is_cancelled(s->request) && (!s->paused || pause_is_in_effect(s->request));
}

static bool is_skipped(const struct restore_job *s, const struct restore_candidate *c)
{
        return !c->directory && is_stale_lock(s, c->path, c->size);
}

/* Returns true if the path of `c` has a file or link that the restored file is to replace. An empty file
 * replaces no content, because it is usually what a power failure has left of that content. */
static bool should_replace(const struct restore_job *s, struct restore_candidate *c)
{
        auto_close int fd =
                s->force && !c->directory ? tree_open_path(&s->tree, c->path, O_PATH | O_NOFOLLOW) : -1;
        struct stat st;

        c->replaces = fd >= 0 && fstat(fd, &st) == 0 &&
                      (S_ISLNK(st.st_mode) || (S_ISREG(st.st_mode) && (c->size != 0 || st.st_size == 0)));
        c->replaced_mtime = c->replaces ? st.st_mtime : 0;
        return c->replaces;
}

static int receive_candidate(struct restore_job *s, struct restore_candidate *c, struct channel *call,
                             struct id_map *owners, char reason[static RESTORE_ERROR_SIZE])
{
        char dir[ITEM_PATH_SIZE], name[32], temporary[ITEM_PATH_SIZE];
        struct mirror *m = s->request->mirror;

        (void)item_path_split(c->path, dir);
        text_format(name, sizeof(name), TREE_WORK_AREA_NAME "-restore-%08x", randombytes_random());
        bool replace = should_replace(s, c) && item_path_join(dir, name, temporary);
        create_unrecorded_parent_dirs(s, c);
        int error = restore_receive_entry(m, &s->tree, call, owners, replace ? temporary : c->path, &c->file,
                                          reason);
        return error || !replace ? error : restore_replace(m, &s->tree, temporary, c->path);
}

/* Returns the name of the entry `c` for a request, and adds its size to `*bytes`. */
static json_t *encode_entry(const struct restore_candidate *c, size_t *bytes)
{
        *bytes += strlen(c->id) + JSON_BYTES_PER_ID;
        return request_set_file_name(json_object(), "id", c->id);
}

/* Restores `s->candidate[first]` and some of the following entries of the same node with one request. Returns
 * the index after the last entry that was requested. */
static size_t fetch_and_restore_batch(struct restore_job *s, size_t first)
{
        struct restore_candidate *c = s->candidate;
        struct id_map owners = {.by_name = s->request->settings->options.owners == MIRROR_OWNERS_NAME};
        json_t *entries = json_array();
        size_t end = first, bytes = 0;
        char why[MIRROR_REQUEST_ERROR_SIZE];

        do {
                json_array_append_new(entries, encode_entry(&c[end++], &bytes));
        } while (end < s->count && bytes + strlen(c[end].id) < BATCH_BYTES && c[end].node == c[first].node &&
                 !c[end].link && !is_skipped(s, &c[end]) && !restore_path_exists(&s->tree, c[end].path));
        json_auto_t *arguments = json_pack("{s:s, s:o}", "operation", "fetch-deleted", "entries", entries);
        struct channel *call = request_send_to_node(
                s->request->mirror, get_node_field(s, c[first].node, "address"), arguments, why);
        int error = call ? 0 : -ENOTCONN;
        for (size_t i = first; i < end && may_continue_restore(s); i++) {
                char reason[RESTORE_ERROR_SIZE] = "";

                if (error != -ENOTCONN)
                        error = receive_candidate(s, &c[i], call, &owners, reason);
                report_result(s, &c[i], error, reason);
        }
        channel_close(call);
        id_map_clear(&owners);
        return end;
}

/* A service can hold a quarantined file's successor in memory, and write it when it stops, even if no file of that
 * name exists yet. A deleted file is an addition unless the operator asks to replace files. */
static bool needs_pause(struct restore_job *s)
{
        for (struct restore_candidate *c = s->candidate; c < s->candidate + s->count; c++)
                if ((c->quarantined || s->force) && !c->directory && !is_skipped(s, c) &&
                    (!restore_path_exists(&s->tree, c->path) || should_replace(s, c)))
                        return true;
        return false;
}

static void restore_all(struct restore_job *s)
{
        for (size_t i = 0; i < s->count && may_continue_restore(s);) {
                struct restore_candidate *c = &s->candidate[i];
                bool linked = c->link && c->link->restored;

                if (linked)
                        create_unrecorded_parent_dirs(s, c);
                if (is_skipped(s, c))
                        send_result_row(s, c->node, c->path, "skipped",
                                        "is a lock file; name it to restore it");
                else if (restore_path_exists(&s->tree, c->path) && !should_replace(s, c))
                        report_result(s, c, -EEXIST, "");
                else if (linked && restore_hard_link(s->request->mirror, &s->tree, c->link->path,
                                                     &c->link->file, c->path) == 0)
                        report_result(s, c, 0, "");
                else
                        i = fetch_and_restore_batch(s, i) - 1;
                i++;
        }
}

/* Makes `node` delete the restored files from its quarantine. */
static void release_from_quarantine(struct restore_job *s, size_t node)
{
        char why[MIRROR_REQUEST_ERROR_SIZE] = "";

        for (size_t i = 0; i < s->count && !why[0];) {
                json_t *entries = json_array();
                json_auto_t *arguments = json_pack("{s:s, s:o}", "operation", "discard", "entries", entries);
                size_t bytes = 0;

                for (; i < s->count && (bytes == 0 || bytes + strlen(s->candidate[i].id) < BATCH_BYTES);
                     i++) {
                        const struct restore_candidate *c = &s->candidate[i];

                        if (c->node == node && c->quarantined && c->restored && !c->directory)
                                json_array_append_new(entries, encode_entry(c, &bytes));
                }
                struct channel *call =
                        bytes == 0 ? nullptr
                                   : request_send_to_node(s->request->mirror,
                                                          get_node_field(s, node, "address"), arguments, why);
                if (call)
                        json_decref(request_next_remote_row(call, s->request, why));
                channel_close(call);
        }
        if (why[0])
                request_fail(s->request, "restored files are still in the quarantine of node %s: %s",
                             get_node_field(s, node, "name"), why);
}

void trash_handle_restore_request(struct mirror_request *r)
{
        struct restore_job s = {.request = r, .nodes = json_object_get(r->arguments, "nodes")};
        bool any = false;

        s.only_quarantined = strcmp(json_get_string(r->arguments, "operation"), "restore-quarantined") == 0 ||
                             json_get_bool(r->arguments, "quarantined");
        s.force = json_get_bool(r->arguments, "force");
        if (r->node.role != MIRROR_GOAL_PRIMARY) {
                request_fail(r, "no node is the primary; see 'haven status'");
                return;
        }
        if (!request_open_tree(r, &s.tree))
                return;
        s.dropped = json_array();
        if (!s.only_quarantined) /* A deletion may still be on its way to the trash. */
                request_await_attempts(r);
        for (size_t node = 0; node < json_array_size(s.nodes); node++)
                fetch_node_candidates(&s, node);
        choose_versions(&s);
        drop_unneeded_parents(&s);
        find_hard_links(&s);
        for (size_t i = 0; i < s.count; i++)
                any |= request_path_is_below(s.candidate[i].path, r->path);
        report_dropped_files(&s);
        if (any && needs_pause(&s))
                any = s.paused = pause_begin(r);
        if (any)
                restore_all(&s);
        if (s.paused)
                pause_end(r);
        if (s.restored > 0)
                log_info("%s: restored %zu files and directories", r->settings->path, s.restored);
        /* A quarantined file is the only copy until its restored name is on disk. */
        int error = s.restored > 0 ? tree_sync_file_system(&s.tree) : 0;
        if (error)
                request_fail(r, "cannot flush the restored files to disk: %s", strerror(-error));
        for (size_t node = 0; !error && node < json_array_size(s.nodes); node++)
                release_from_quarantine(&s, node);
        if (s.paused && pause_await_services(r))
                request_send_reply_row(r, json_pack("{s:s}", "state", "restarted"));
        json_decref(s.dropped);
        for (size_t i = 0; i < s.count; i++)
                free(s.candidate[i].id);
        free(s.candidate);
        tree_close(&s.tree);
}
