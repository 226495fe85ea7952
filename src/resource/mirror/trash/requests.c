/* Handles the requests `deleted` and `fetch-deleted`, which list and send the deleted files in this node's
 * trash. */
#include "resource/mirror/trash/requests.h"

#include "base/text.h"
#include "resource/mirror/fs/sparse.h"
#include "resource/mirror/trash/owners.h"
#include "resource/mirror/trash/trash.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define HELD_FILES_WAIT_MS 3000
#define POLL_US            50000
#define SEND_BLOCK_SIZE    32768

static int is_held_file(const struct dirent *e)
{
        return e->d_name[0] != '.';
}

/* Waits briefly until the work area's directory WORK_DIR_HELD is empty. A file that was deleted a moment ago
 * waits there in case it was only renamed (mirror rule M14), and is not in the trash yet. */
static void await_held_files(const struct mirror_tree *tree)
{
        for (int64_t until = mirror_now_ms() + HELD_FILES_WAIT_MS; mirror_now_ms() < until; usleep(POLL_US)) {
                struct dirent **names = NULL;
                int count = scandirat(tree->work_fd[WORK_DIR_HELD], ".", &names, is_held_file, NULL);

                for (int i = 0; i < count; i++)
                        free(names[i]);
                free(names);
                if (count <= 0)
                        return;
        }
}

/* Opens the trash directory. Returns -1 if the request has failed or this node has no trash. */
static int open_trash(struct mirror_request *r, bool settle)
{
        struct mirror_tree tree;

        if (!request_open_tree(r, &tree))
                return -1;
        if (settle)
                await_held_files(&tree);
        int trash = trash_open(&tree, false);
        if (trash < 0 && trash != -ENOENT)
                request_fail(r, "cannot open %s/" TRASH_DIRECTORY ": %s", tree.work_path, strerror(-trash));
        tree_close(&tree);
        return trash < 0 ? -1 : trash;
}

struct list_filter {
        struct mirror_request *request;
        int64_t earliest_ns;
        bool for_restore, with_parents;
};

static bool send_deleted_file_row(void *user, const struct trash_entry *e)
{
        const struct list_filter *s = user;
        bool below = request_path_is_below(e->path, s->request->path), file = S_ISREG(e->st.st_mode);
        bool selected = e->deleted && (below ? e->deleted_ns >= s->earliest_ns : s->for_restore);

        if (!selected && !(s->with_parents && e->has_attributes))
                return true;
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

void trash_handle_list_request(struct mirror_request *r)
{
        int64_t since_ms = json_integer_value(json_object_get(r->arguments, "since_ms")),
                now_ms = time(NULL) * 1000LL;
        struct list_filter s = {.request = r,
                                .earliest_ns =
                                        since_ms > 0 && since_ms < now_ms ? (now_ms - since_ms) * 1000000 : 0,
                                .for_restore = json_is_true(json_object_get(r->arguments, "restore")),
                                .with_parents = json_is_true(json_object_get(r->arguments, "parents"))};
        int trash = open_trash(r, true);

        if (trash == -1)
                return;
        int error = trash_walk(trash, "", r->path, send_deleted_file_row, &s);
        if (error)
                request_fail(
                        r,
                        "the list is incomplete, because some of the saved copies of deleted files cannot be read: %s",
                        strerror(-error));
        close(trash);
}

static int send_item(struct mirror_request *r, int fd, const struct item *is)
{
        int error =
                r->settings->options.owners == MIRROR_OWNERS_NAME ? trash_send_owners(r->channel, fd, is) : 0;

        if (error)
                return error;
        item_encode(channel_begin_message(r->channel, TRASH_MSG_ITEM, ITEM_ENCODED_MAX), is);
        channel_end_message(r->channel);
        return 0;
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

static int send_entry(struct mirror_request *r, int trash, const json_t *entry)
{
        char id[ITEM_PATH_SIZE];
        struct item is;
        int fd = request_get_file_name(entry, "id", id, sizeof(id)) ? trash_open_entry(trash, id, &is)
                                                                    : -EINVAL;

        if (fd < 0)
                return fd;
        int error = send_item(r, fd, &is);
        error = error ? error : send_content(r, fd, is.size);
        item_destroy(&is);
        close(fd);
        return error;
}

void trash_handle_fetch_request(struct mirror_request *r)
{
        const json_t *entries = json_object_get(r->arguments, "entries");
        int trash = r->channel ? open_trash(r, false) : -1;

        if (trash == -1) {
                request_fail(
                        r,
                        "this node cannot open the directory in which it keeps deleted files; see 'haven mirror deleted'");
                return;
        }
        for (size_t i = 0; i < json_array_size(entries) && !r->closed; i++) {
                int error = send_entry(r, trash, json_array_get(entries, i));

                writer_put_u32(channel_begin_message(r->channel, TRASH_MSG_DONE, sizeof(uint32_t)),
                               (uint32_t)-error);
                channel_end_message(r->channel);
        }
        close(trash);
}
