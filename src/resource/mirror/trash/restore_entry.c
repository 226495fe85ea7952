/* Creates restored files, links and directories on the primary, and guards against users who change the
 * directories at the same time. */
#include "resource/mirror/trash/restore_entry.h"

#include "base/io.h"
#include "resource/mirror/apply/apply.h"
#include "resource/mirror/trash/requests.h"
#include "resource/mirror/primary/requests.h"
#include "resource/mirror/fs/dir_listing.h"
#include "resource/mirror/net/protocol.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define NS 1000000000LL

bool restore_exists(const struct tree *tree, const char *path)
{
        char dir[ITEM_PATH];
        const char *name = item_split(path, dir);
        int at = tree_directory(tree, dir);
        bool exists = at >= 0 && faccessat(at, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0;

        if (at >= 0)
                close(at);
        return exists;
}

/* Returns true if `fd` is the directory that was just created. The owner of the parent could have renamed
 * another user's directory to that name. */
static bool is_new_directory(int fd, const char *name)
{
        struct listing names = {0};
        struct stat st;
        bool is_new = fstat(fd, &st) == 0 && st.st_uid == geteuid() && listing_read(fd, name, &names) == 0 &&
                      names.count == 0;

        listing_free(&names);
        return is_new;
}

static int make_directory(int at, const char *name, const struct item *is)
{
        if (mkdirat(at, name, 0700) == -1)
                return -errno;
        int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        int error = fd == -1 ? -errno : is_new_directory(fd, name) ? copy_dress(fd, is) : -EEXIST;
        if (fd != -1)
                close(fd);
        return error;
}

int restore_private_directory(struct mirror *m, const struct tree *tree, const char *path)
{
        const struct item is = {.mode = 0700, .uid = geteuid(), .gid = getegid(), .mtime = time(NULL) * NS};
        char dir[ITEM_PATH];
        const char *name = item_split(path, dir);
        int at = tree_directory(tree, dir);

        if (at < 0)
                return at;
        int error = make_directory(at, name, &is);
        close(at);
        if (!error)
                lead_request_scan(m, dir, name);
        return error;
}

/* Creates a symbolic link. Its owner is set through a descriptor, because the owner of the directory could
 * replace the link in the meantime. */
static int make_link(int at, const char *name, const struct item *is)
{
        int64_t rest = (is->mtime % NS + NS) % NS;
        struct timespec times[2] = {{.tv_nsec = UTIME_OMIT},
                                    {.tv_sec = (is->mtime - rest) / NS, .tv_nsec = rest}};
        char target[ITEM_PATH];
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
static int publish_file(int fd, int at, const char *name, const struct item *is,
                        struct restored_file *ret_file)
{
        int error = copy_dress(fd, is);
        struct stat st;

        if (error)
                return error;
        if (fsync(fd) == -1 || fstat(fd, &st) == -1)
                return -errno;
        *ret_file = (struct restored_file){.device = st.st_dev, .inode = st.st_ino, .uid = st.st_uid};
        return copy_name_file(fd, at, name);
}

/* Processes SAY_OWNER messages. Returns the tag of the first other message, or 0 if the connection is
 * lost. */
static uint8_t receive_owners(struct wire *call, struct owners *owners, struct reader *ret_message)
{
        uint8_t tag;

        while (wire_next(call, &tag, ret_message) == 0) {
                if (tag != SAY_OWNER)
                        return tag;
                owners_hear(owners, ret_message);
        }
        return 0;
}

/* Writes the entry's content to `fd`. Reads to the end of the entry even after an error. */
static int receive_content(struct wire *call, int fd, int error)
{
        struct reader message;
        uint8_t tag = 0;

        while (wire_next(call, &tag, &message) == 0 && tag == DELETED_BYTES) {
                uint64_t offset = get_u64(&message);
                size_t n = reader_left(&message);

                error = error ? error : io_pwrite_all(fd, get_bytes(&message, n), n, offset);
                tag = 0;
        }
        return tag != DELETED_DONE ? -ENOTCONN : error ? error : -(int)get_u32(&message);
}

static int receive_entry(struct wire *call, int at, const char *name, const struct item *is,
                         struct restored_file *ret_file)
{
        int error = at < 0 ? at : 0, fd = -1;

        if (!error && is->kind == ITEM_FILE) {
                fd = openat(at, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
                error = fd == -1 || ftruncate(fd, (off_t)is->size) == -1 ? -errno : 0;
        }
        error = receive_content(call, fd, error);
        if (!error)
                error = is->kind == ITEM_FILE   ? publish_file(fd, at, name, is, ret_file)
                        : is->kind == ITEM_LINK ? make_link(at, name, is)
                                                : make_directory(at, name, is);
        if (fd != -1)
                close(fd);
        return error;
}

int restore_receive(struct mirror *m, const struct tree *tree, struct wire *call, struct owners *owners,
                    const char *path, struct restored_file *ret_file, char why[static RESTORE_WHY])
{
        char dir[ITEM_PATH];
        const char *name = item_split(path, dir);
        struct reader message;
        struct item is;
        uint8_t tag = receive_owners(call, owners, &message);

        if (tag != DELETED_ITEM && tag != DELETED_DONE)
                return -ENOTCONN;
        if (tag == DELETED_DONE)
                return -(int)get_u32(&message);
        item_get(&message, &is);
        int error = message.failed ? -EBADMSG : owners_check_restore(owners, &is, why, RESTORE_WHY);
        owners_translate(owners, &is);
        int at = error ? error : tree_directory(tree, dir);
        error = receive_entry(call, at, name, &is, ret_file);
        if (at >= 0) {
                lead_request_scan(m, dir, name);
                close(at);
        }
        item_done(&is);
        return error;
}

/* Creates a hard link to the restored file, after checking that `from_name` still refers to it. Otherwise the
 * owner of the source directory could substitute another file, and so get it into a directory to which that
 * user has no access. */
static int link_restored(int from, const char *from_name, const struct restored_file *file, int at,
                         const char *name)
{
        int fd = openat(from, from_name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        struct stat st;

        if (fd == -1)
                return -errno;
        bool same = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_dev == file->device &&
                    st.st_ino == file->inode && st.st_uid == file->uid;
        int error = same ? copy_name_file(fd, at, name) : -ESTALE;
        close(fd);
        return error;
}

int restore_link(struct mirror *m, const struct tree *tree, const char *existing,
                 const struct restored_file *file, const char *path)
{
        char from_dir[ITEM_PATH], dir[ITEM_PATH];
        const char *from_name = item_split(existing, from_dir), *name = item_split(path, dir);
        int from = tree_directory(tree, from_dir), at = tree_directory(tree, dir);
        int error = from < 0 ? from : at < 0 ? at : link_restored(from, from_name, file, at, name);

        if (!error) {
                lead_request_scan(m, from_dir, from_name);
                lead_request_scan(m, dir, name);
        }
        if (from >= 0)
                close(from);
        if (at >= 0)
                close(at);
        return error;
}
