/* Creates restored files, links and directories on the primary, and guards against users who change the
 * directories at the same time. */
#include "resource/mirror/trash/restore_entry.h"

#include "base/io.h"
#include "resource/mirror/apply/apply.h"
#include "resource/mirror/fs/dir_listing.h"
#include "resource/mirror/net/protocol.h"
#include "resource/mirror/primary/requests.h"
#include "resource/mirror/trash/requests.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_SECOND 1000000000LL

bool restore_path_exists(const struct mirror_tree *tree, const char *path)
{
        char dir[ITEM_PATH_SIZE];
        const char *name = item_path_split(path, dir);
        int at = tree_open_directory(tree, dir);
        bool exists = at >= 0 && faccessat(at, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0;

        if (at >= 0)
                close(at);
        return exists;
}

bool restore_can_replace(const struct mirror_tree *tree, const char *path, uint64_t size)
{
        int fd = tree_open_path(tree, path, O_PATH | O_NOFOLLOW);
        struct stat st;
        bool can = fd >= 0 && fstat(fd, &st) == 0 &&
                   (S_ISLNK(st.st_mode) || (S_ISREG(st.st_mode) && (size > 0 || st.st_size == 0)));

        if (fd >= 0)
                close(fd);
        return can;
}

int restore_replace(struct mirror *m, const struct mirror_tree *tree, const char *temporary, const char *path)
{
        char dir[ITEM_PATH_SIZE];
        const char *from = item_path_split(temporary, dir), *name = item_path_split(path, dir);
        struct applier *c = calloc(1, sizeof(*c));
        int at = c ? tree_open_directory(tree, dir) : -ENOMEM;
        int error = at < 0 ? at : renameat2(at, from, at, name, RENAME_EXCHANGE) == -1 ? -errno : 0;
        bool exchanged = !error;

        if (exchanged) {
                c->tree = tree;
                error = apply_move_to_quarantine(c, at, from, path);
        }
        if (error && at >= 0 && (!exchanged || renameat2(at, from, at, name, RENAME_EXCHANGE) == 0))
                (void)unlinkat(at, from, 0);
        primary_request_scan(m, dir, from);
        primary_request_scan(m, dir, name);
        if (at >= 0)
                close(at);
        free(c);
        return error;
}

/* Returns true if `fd` is the directory that was just created. The owner of the parent could have renamed
 * another user's directory to that name. */
static bool is_new_directory(int fd, const char *name)
{
        struct dir_listing names = {0};
        struct stat st;
        bool is_new = fstat(fd, &st) == 0 && st.st_uid == geteuid() &&
                      dir_listing_read(fd, name, &names) == 0 && names.count == 0;

        dir_listing_free(&names);
        return is_new;
}

static int make_directory(int at, const char *name, const struct item *is)
{
        if (mkdirat(at, name, 0700) == -1)
                return -errno;
        int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        int error = fd == -1 ? -errno : is_new_directory(fd, name) ? apply_file_attributes(fd, is) : -EEXIST;
        if (fd != -1)
                close(fd);
        return error;
}

int restore_create_root_only_dir(struct mirror *m, const struct mirror_tree *tree, const char *path)
{
        const struct item is = {
                .mode = 0700, .uid = geteuid(), .gid = getegid(), .mtime = time(NULL) * NS_PER_SECOND};
        char dir[ITEM_PATH_SIZE];
        const char *name = item_path_split(path, dir);
        int at = tree_open_directory(tree, dir);

        if (at < 0)
                return at;
        int error = make_directory(at, name, &is);
        close(at);
        if (!error)
                primary_request_scan(m, dir, name);
        return error;
}

/* Creates a symbolic link. Its owner is set through a descriptor, because the owner of the directory could
 * replace the link in the meantime. */
static int make_symlink(int at, const char *name, const struct item *is)
{
        int64_t rest = (is->mtime % NS_PER_SECOND + NS_PER_SECOND) % NS_PER_SECOND;
        struct timespec times[2] = {{.tv_nsec = UTIME_OMIT},
                                    {.tv_sec = (is->mtime - rest) / NS_PER_SECOND, .tv_nsec = rest}};
        char target[ITEM_PATH_SIZE];
        struct stat st;

        memcpy(target, is->extra, is->extra_size);
        target[is->extra_size] = '\0';
        if (symlinkat(target, at, name) == -1)
                return -errno;
        int fd = openat(at, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        if (fd == -1)
                return -errno;
        int error = fstat(fd, &st) == -1 || !S_ISLNK(st.st_mode) || st.st_uid != geteuid() ? -EEXIST
                    : fchownat(fd, "", is->uid, is->gid, AT_EMPTY_PATH) == -1              ? -errno
                                                                                           : 0;
        close(fd);
        if (!error)
                (void)utimensat(at, name, times, AT_SYMLINK_NOFOLLOW);
        return error;
}

/* Gives the restored file its name, after the file is complete and on disk. */
static int install_file(int fd, int at, const char *name, const struct item *is,
                        struct restored_file *ret_file)
{
        int error = apply_file_attributes(fd, is);
        struct stat st;

        if (error)
                return error;
        if (fsync(fd) == -1 || fstat(fd, &st) == -1)
                return -errno;
        *ret_file = (struct restored_file){.device = st.st_dev, .inode = st.st_ino, .uid = st.st_uid};
        return apply_link_open_file(fd, at, name);
}

/* Processes PROTO_OWNER_NAME messages. Returns the tag of the first other message, or 0 if the connection is
 * lost. */
static uint8_t receive_owners(struct channel *call, struct id_map *owners, struct reader *ret_message)
{
        uint8_t tag;

        while (channel_next_message(call, &tag, ret_message) == 0) {
                if (tag != PROTO_OWNER_NAME)
                        return tag;
                id_map_receive_name(owners, ret_message);
        }
        return 0;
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
        }
        return tag != TRASH_MSG_DONE ? -ENOTCONN : error ? error : -(int)reader_get_u32(&message);
}

static int receive_entry(struct channel *call, int at, const char *name, const struct item *is,
                         struct restored_file *ret_file)
{
        int error = at < 0 ? at : 0, fd = -1;

        if (!error && is->type == ITEM_FILE) {
                fd = openat(at, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
                error = fd == -1 || ftruncate(fd, (off_t)is->size) == -1 ? -errno : 0;
        }
        error = receive_content(call, fd, error);
        if (!error)
                error = is->type == ITEM_FILE      ? install_file(fd, at, name, is, ret_file)
                        : is->type == ITEM_SYMLINK ? make_symlink(at, name, is)
                                                   : make_directory(at, name, is);
        if (fd != -1)
                close(fd);
        return error;
}

int restore_receive_entry(struct mirror *m, const struct mirror_tree *tree, struct channel *call,
                          struct id_map *owners, const char *path, struct restored_file *ret_file,
                          char why[static RESTORE_ERROR_SIZE])
{
        char dir[ITEM_PATH_SIZE];
        const char *name = item_path_split(path, dir);
        struct reader message;
        struct item is;
        uint8_t tag = receive_owners(call, owners, &message);

        if (tag != TRASH_MSG_ITEM && tag != TRASH_MSG_DONE)
                return -ENOTCONN;
        if (tag == TRASH_MSG_DONE)
                return -(int)reader_get_u32(&message);
        item_decode(&message, &is);
        int error = message.failed ? -EBADMSG : id_map_check_restore(owners, &is, why, RESTORE_ERROR_SIZE);
        id_map_translate(owners, &is);
        int at = error ? error : tree_open_directory(tree, dir);
        error = receive_entry(call, at, name, &is, ret_file);
        if (at >= 0) {
                primary_request_scan(m, dir, name);
                close(at);
        }
        item_destroy(&is);
        return error;
}

/* Creates a hard link to the restored file, after checking that `from_name` still refers to it. Otherwise the
 * owner of the source directory could substitute another file, and so get it into a directory to which that
 * user has no access. */
static int link_restored_file(int from, const char *from_name, const struct restored_file *file, int at,
                              const char *name)
{
        int fd = openat(from, from_name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        struct stat st;

        if (fd == -1)
                return -errno;
        bool same = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_dev == file->device &&
                    st.st_ino == file->inode && st.st_uid == file->uid;
        int error = same ? apply_link_open_file(fd, at, name) : -ESTALE;
        close(fd);
        return error;
}

int restore_hard_link(struct mirror *m, const struct mirror_tree *tree, const char *existing,
                      const struct restored_file *file, const char *path)
{
        char from_dir[ITEM_PATH_SIZE], dir[ITEM_PATH_SIZE];
        const char *from_name = item_path_split(existing, from_dir), *name = item_path_split(path, dir);
        int from = tree_open_directory(tree, from_dir), at = tree_open_directory(tree, dir);
        int error = from < 0 ? from : at < 0 ? at : link_restored_file(from, from_name, file, at, name);

        if (!error) {
                primary_request_scan(m, from_dir, from_name);
                primary_request_scan(m, dir, name);
        }
        if (from >= 0)
                close(from);
        if (at >= 0)
                close(at);
        return error;
}
