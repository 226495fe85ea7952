/* Decides which extended attributes are replicated, reports the others, and clears file flags that block
 * changes on a replica. */
#include "mirror/fs/attributes.h"

#include "base/log.h"
#include "base/parse.h"
#include "base/text.h"
#include "mirror/backlog.h"
#include "mirror/fs/entry.h"
#include "mirror/mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/xattr.h>
#include <unistd.h>

#define PROBLEM_CODE   "mirror-attributes-not-replicated"
#define TOO_LARGE_CODE "mirror-attributes-too-large"
/* The maximum number of files that `haven mirror list` shows for unreplicated security attributes. With
 * SELinux, every file has such an attribute. */
#define REPORTED_FILES_MAX 1000
#define USUAL_NAMES_SIZE   8192 /* The kernel allocates a buffer of the requested size for each call. */

static enum mirror_security security_mode;
/* The file system has refused an attribute: at all, and since the last full scan began. */
static atomic_bool refused, refused_in_scan;

void attributes_set_security_mode(enum mirror_security mode)
{
        security_mode = mode;
}

/* IMA and EVM values are excluded, because each kernel maintains them for its own inodes. */
bool attributes_is_security(const char *name)
{
        return strncmp(name, "security.", 9) == 0 && strcmp(name + 9, "capability") != 0 &&
               strcmp(name + 9, "ima") != 0 && strcmp(name + 9, "evm") != 0;
}

bool attributes_is_replicated(const char *name)
{
        return text_starts_with(name, "user.") ||
               TEXT_IS_ONE_OF(name, "security.capability", "system.posix_acl_access",
                              "system.posix_acl_default") ||
               (security_mode == MIRROR_SECURITY_REPLICATE && attributes_is_security(name));
}

static ssize_t list_names(int fd, const char *path, char *names, size_t size)
{
        return path ? llistxattr(path, names, size) : flistxattr(fd, names, size);
}

ssize_t attributes_list_names(int fd, const char *path, char names[static XATTR_LIST_MAX])
{
        static const char essential[] =
                "security.capability\0system.posix_acl_access\0system.posix_acl_default";
        ssize_t n = list_names(fd, path, names, USUAL_NAMES_SIZE);

        if (n == -1 && errno == ERANGE)
                n = list_names(fd, path, names, XATTR_LIST_MAX);
        if (n != -1)
                return n;
        if (errno != E2BIG)
                return errno == ENOTSUP ? 0 : -errno;
        memcpy(names, essential, sizeof(essential));
        return sizeof(essential);
}

int attributes_strip_security(const struct item *from, struct item *ret_item)
{
        struct tree_xattr a;
        int error = item_copy(from, ret_item);

        if (error || from->type == ITEM_SYMLINK)
                return error;
        ret_item->extra_size = 0;
        for (size_t at = 0, start = 0; tree_next_xattr(from->extra, from->extra_size, &at, &a); start = at)
                if (!attributes_is_security(a.name)) {
                        memcpy(ret_item->extra + ret_item->extra_size, from->extra + start, at - start);
                        ret_item->extra_size += at - start;
                }
        return 0;
}

static bool has_same_xattrs(const struct item *a, const struct item *b)
{
        return a->extra_size == b->extra_size &&
               (a->extra_size == 0 || memcmp(a->extra, b->extra, a->extra_size) == 0);
}

void attributes_ignore_local_labels(const struct item *published, struct item *is)
{
        auto_item struct item a = {0}, b = {0};
        struct item copy;

        if (published->type != is->type || has_same_xattrs(published, is))
                return;
        if (attributes_strip_security(published, &a) == 0 && attributes_strip_security(is, &b) == 0 &&
            has_same_xattrs(&a, &b) && item_copy(published, &copy) == 0) {
                item_destroy(is);
                is->extra = copy.extra;
                is->extra_size = copy.extra_size;
        }
}

/* Returns true if tree_get_xattrs() leaves out an attribute. The arguments are those of attributes_list_names(). */
static bool exceeds_limit(int fd, const char *path, const char *names, ssize_t n)
{
        size_t total = 0;

        for (const char *at = names; n > 0 && at < names + n; at += strlen(at) + 1) {
                if (!attributes_is_replicated(at))
                        continue;
                ssize_t size = path ? lgetxattr(path, at, nullptr, 0) : fgetxattr(fd, at, nullptr, 0);
                total += size < 0 ? 0 : strlen(at) + 3 + (size_t)size;
        }
        return total > ITEM_EXTRA_MAX || (n > 0 && list_names(fd, path, nullptr, 0) > XATTR_LIST_MAX);
}

/* Updates the entry of a file in `haven mirror list`. Returns true if the file has a security attribute. */
static bool check_xattrs(int fd, const char *path, const char *dir, const char *name)
{
        char names[XATTR_LIST_MAX];
        ssize_t n = attributes_list_names(fd, path, names);
        const char *found = nullptr;

        for (const char *at = names; n > 0 && at < names + n && !found; at += strlen(at) + 1)
                found = attributes_is_security(at) ? at : nullptr;
        backlog_clear(BACKLOG_ATTRIBUTES, dir, name);
        if (exceeds_limit(fd, path, names, n))
                backlog_set(
                        BACKLOG_ATTRIBUTES, dir, name, BACKLOG_FAILED,
                        "is replicated without some of its extended attributes and ACLs, which exceed 32 KiB");
        else if (found && security_mode == MIRROR_SECURITY_REPORT && strcmp(name, ".") != 0 &&
                 backlog_count(BACKLOG_ATTRIBUTES, BACKLOG_SKIPPED) < REPORTED_FILES_MAX)
                backlog_set(
                        BACKLOG_ATTRIBUTES, dir, name, BACKLOG_SKIPPED,
                        "is replicated without its attribute %s; set security-attributes = replicate to include it",
                        found);
        return found != nullptr;
}

static bool check_xattrs_at(int fd, const char *dir, const char *name)
{
        return check_xattrs(-1, PATH_FORMAT("/proc/self/fd/%d/%s", fd, name), dir, name);
}

void attributes_report_unreplicated_fd(int file, const char *dir, const char *name)
{
        (void)check_xattrs(file, nullptr, dir, name);
}

void attributes_report_unreplicated(int fd, const char *dir, const char *name)
{
        (void)check_xattrs_at(fd, dir, name);
}

bool attributes_recheck(int fd, const char *dir, const char *name, const struct item *known,
                        struct item *ret_item)
{
        bool replicates = check_xattrs_at(fd, dir, name) && security_mode == MIRROR_SECURITY_REPLICATE;

        if (!replicates && known->extra_size == 0)
                return false;
        auto_close int file = tree_open_entry(fd, name);
        if (file < 0)
                return false;
        *ret_item = *known;
        bool differs = tree_get_xattrs(file, &ret_item->extra, &ret_item->extra_size) == 0 &&
                       !has_same_xattrs(known, ret_item);
        if (!differs)
                item_destroy(ret_item);
        return differs;
}

void attributes_report_unsupported(const char *name)
{
        refused_in_scan = refused = true;
        mirror_problem_set(MIRROR_PROBLEM_UNSUPPORTED,
                           "files lack the attribute %s, because this node's file system does not support it",
                           name);
}

void attributes_scan_begin(void)
{
        refused_in_scan = false;
}

void attributes_scan_end(void)
{
        refused = refused_in_scan;
        if (!refused)
                mirror_problem_clear(MIRROR_PROBLEM_UNSUPPORTED);
}

void attributes_retry(int fd, const char *name, const struct item *published)
{
        if (published->extra_size == 0 || (published->type != ITEM_FILE && published->type != ITEM_DIRECTORY))
                return;
        auto_item struct item is = {.type = published->type};
        auto_close int file = tree_open_entry(fd, name);
        if (file >= 0 && tree_get_xattrs(file, &is.extra, &is.extra_size) == 0) {
                attributes_ignore_local_labels(published, &is);
                if (!has_same_xattrs(published, &is))
                        (void)tree_set_xattrs(file, published->extra, published->extra_size);
        }
}

bool attributes_has_unreplicated(void)
{
        return refused || backlog_count(BACKLOG_ATTRIBUTES, BACKLOG_SKIPPED) > 0;
}

void attributes_update_problem(bool is_primary)
{
        if (is_primary && backlog_count(BACKLOG_ATTRIBUTES, BACKLOG_SKIPPED) > 0)
                mirror_problem_set(
                        PROBLEM_CODE,
                        "files have security attributes, such as SELinux labels or Samba ACLs, that the replicas do not receive");
        else
                mirror_problem_clear(PROBLEM_CODE);
        size_t count = is_primary ? backlog_count(BACKLOG_ATTRIBUTES, BACKLOG_FAILED) : 0;
        if (count > 0)
                mirror_problem_set(
                        TOO_LARGE_CODE,
                        "a failover would lose extended attributes or ACLs of %zu file%s, because they exceed 32 KiB per file",
                        count, count > 1 ? "s" : "");
        else
                mirror_problem_clear(TOO_LARGE_CODE);
}

static bool clear_immutable_flags(int fd)
{
        int flags = 0;

        if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == -1 || !(flags & (FS_IMMUTABLE_FL | FS_APPEND_FL)))
                return false;
        flags &= ~(FS_IMMUTABLE_FL | FS_APPEND_FL);
        return ioctl(fd, FS_IOC_SETFLAGS, &flags) == 0;
}

void attributes_clear_immutable(const struct mirror_tree *t, const char *dir, const char *name)
{
        char path[ITEM_PATH_SIZE];
        struct stat st;
        auto_close int at = tree_open_directory(t, dir);

        if (at < 0)
                return;
        bool unlocked = clear_immutable_flags(at);
        bool has_flags = fstatat(at, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
                         (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode));
        auto_close int fd = has_flags ? tree_open_entry(at, name) : -1;
        unlocked |= fd >= 0 && clear_immutable_flags(fd);
        if (unlocked && item_path_join(dir, name, path))
                log_warning(
                        "%s: removed the immutable or append-only flag from %s or its directory, because the primary has changed the file; no action is needed",
                        t->path, text_sanitize(path));
}
