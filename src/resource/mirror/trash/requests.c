/* Handles the requests that list, send and discard the files in this node's trash and quarantine. */
#include "resource/mirror/trash/requests.h"

#include "base/json.h"
#include "base/text.h"
#include "resource/mirror/fs/sparse.h"
#include "resource/mirror/trash/trash.h"

#include <errno.h>
#include <fcntl.h>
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
        if (!await_held_files(&s->tree) && s->for_restore)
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
        int64_t since_ms = json_get_integer(r->arguments, "since_ms"), now_ms = time(NULL) * 1000LL;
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
