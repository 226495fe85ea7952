/* Reads and validates the trees of the setting `same` (file_tree.h). */
#include "monitor/inspect/file_tree.h"

#include "base/cleanup.h"
#include "base/io.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <grp.h>
#include <pwd.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define BASE64 sodium_base64_VARIANT_ORIGINAL

struct scan {
        json_t *tree;
        const char *root;
        size_t bytes;
        dev_t device;
        bool hides_names, names_only;
        char *why;
};

/* The lock of certbot, which exists while its hooks run, and the files of an open editor or of a package upgrade
 * are no differences. */
static bool is_ignored(const char *name)
{
        return strcmp(name, FILE_TREE_STAGE_NAME) == 0 || fnmatch(".*.lock", name, 0) == 0 ||
               fnmatch(".*.sw[op]", name, 0) == 0 || fnmatch("*.dpkg-*", name, 0) == 0;
}

int file_tree_open_parent(const char *path)
{
        char copy[PATH_MAX], *rest = copy + 1;
        int fd = open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        text_copy(copy, sizeof(copy), path);
        for (const char *name; fd >= 0 && (name = strsep(&rest, "/")) && rest;) {
                auto_close int parent = fd;
                fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        }
        return fd < 0 ? -errno : fd;
}

const char *file_tree_public_name(const char *path, char text[static PATH_MAX])
{
        const mode_t listable = S_IROTH | S_IXOTH;
        struct stat st;

        for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
                const char *directory = PATH_FORMAT("%.*s", (int)(slash - path), path);
                if (stat(directory, &st) == 0 && (st.st_mode & listable) != listable) {
                        text_format(text, PATH_MAX, "a file in %s", directory);
                        return text;
                }
        }
        return path;
}

static bool fail(struct scan *s, const char *path, const char *reason)
{
        char name[PATH_MAX];

        text_format(s->why, FILE_TREE_ERROR_SIZE, "%s: %s",
                    s->hides_names && strcmp(path, s->root) != 0 ? file_tree_public_name(path, name) : path,
                    reason);
        text_sanitize(s->why);
        return false;
}

static bool fail_too_large(struct scan *s)
{
        return fail(
                s, s->root,
                "exceeds the limit of 16 MiB, 10,000 entries or 32 levels; list smaller paths, or use a mirror");
}

static json_t *encode(const char *data, size_t size)
{
        size_t length = sodium_base64_encoded_len(size, BASE64);
        char *text = malloc(length);
        json_t *value =
                text ? json_string(sodium_bin2base64(text, length, (const uint8_t *)data, size, BASE64))
                     : NULL;

        free(text);
        return value;
}

static void add_entry(struct scan *s, const char *path, const char *type, const struct stat *st,
                      const char *data, size_t size)
{
        const struct passwd *user = s->names_only ? NULL : getpwuid(st->st_uid);
        const struct group *group = s->names_only ? NULL : getgrgid(st->st_gid);
        json_t *entry = json_pack("{s:s, s:i, s:o, s:o, s:o}", "type", type, "mode",
                                  (int)(st->st_mode & 07777), "user",
                                  user && text_is_sanitized(user->pw_name) ? json_string(user->pw_name)
                                                                           : json_integer(st->st_uid),
                                  "group",
                                  group && text_is_sanitized(group->gr_name) ? json_string(group->gr_name)
                                                                             : json_integer(st->st_gid),
                                  "data", encode(data, size));

        /* A tree without this entry would delete the file on the other nodes. */
        if (json_object_set_new(s->tree, path, entry) != 0)
                abort();
        s->bytes += size;
}

/* Each kernel maintains the values of IMA and EVM for its own inodes. */
static bool is_label(const char *name)
{
        return text_starts_with(name, "security.") && text_is_sanitized(name) &&
               strcmp(name, FILE_TREE_CAPABILITY) != 0 && strcmp(name, "security.ima") != 0 &&
               strcmp(name, "security.evm") != 0;
}

/* Adds the security attributes to the entry of `path`, which is in the directory `at`. */
static bool scan_attributes(struct scan *s, int at, const char *path)
{
        static char names[XATTR_LIST_MAX], value[XATTR_SIZE_MAX];
        const char *file = PATH_FORMAT("/proc/self/fd/%d%s", at, strrchr(path, '/'));
        json_t *entry = json_object_get(s->tree, path);
        json_auto_t *labels = json_object();
        ssize_t length = s->names_only || !entry ? 0 : llistxattr(file, names, sizeof(names));

        if (length < 0)
                return errno == ENOTSUP || fail(s, path, strerror(errno));
        for (const char *name = names; name < names + length; name += strlen(name) + 1) {
                bool is_capability = strcmp(name, FILE_TREE_CAPABILITY) == 0;
                if (!is_capability && !is_label(name))
                        continue;
                ssize_t n = lgetxattr(file, name, value, sizeof(value));
                if (n < 0 ||
                    json_object_set_new(is_capability ? entry : labels, is_capability ? "capability" : name,
                                        encode(value, (size_t)n)) != 0)
                        return fail(s, path, strerror(errno));
        }
        if (json_object_size(labels) > 0)
                json_object_set(entry, "labels", labels);
        return true;
}

static bool scan_file(struct scan *s, int fd, const char *path, const struct stat *st)
{
        if (st->st_size > FILE_TREE_BYTES_MAX)
                return fail_too_large(s);
        char *data = malloc((size_t)st->st_size + 1);
        ssize_t n = data ? io_read_up_to(fd, data, (size_t)st->st_size + 1) : -ENOMEM;
        if (n == st->st_size)
                add_entry(s, path, "file", st, data, (size_t)n);
        free(data);
        return n == st->st_size ||
               fail(s, path, n < 0 ? strerror((int)-n) : "changed while it was read; try again");
}

static bool scan_entry(struct scan *s, int at, const char *path, int depth);

static int compare_names(const struct dirent **a, const struct dirent **b)
{
        return strcmp((*a)->d_name, (*b)->d_name);
}

static int is_listed(const struct dirent *e)
{
        return strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0 && !is_ignored(e->d_name);
}

/* NOLINTNEXTLINE(misc-no-recursion): FILE_TREE_DEPTH_MAX limits the depth. */
static bool scan_directory(struct scan *s, int fd, const char *path, const struct stat *st, int depth)
{
        struct dirent **entries;
        bool good = true;

        if (depth == 0)
                s->device = st->st_dev;
        if (st->st_dev != s->device && !s->names_only)
                return fail(s, path, "is another file system; list only paths without mount points");
        int count = scandirat(fd, ".", &entries, is_listed, compare_names);
        if (count < 0)
                return fail(s, path, strerror(errno));
        add_entry(s, path, "directory", st, "", 0);
        for (int i = 0; i < count; i++) {
                good = good && scan_entry(s, fd, PATH_FORMAT("%s/%s", path, entries[i]->d_name), depth + 1);
                free(entries[i]);
        }
        free(entries);
        return good;
}

/* NOLINTNEXTLINE(misc-no-recursion): FILE_TREE_DEPTH_MAX limits the depth. */
static bool scan_entry(struct scan *s, int at, const char *path, int depth)
{
        const char *name = strrchr(path, '/') + 1;
        char target[PATH_MAX];
        struct stat st;

        if (depth > FILE_TREE_DEPTH_MAX || s->bytes > FILE_TREE_BYTES_MAX ||
            json_object_size(s->tree) >= FILE_TREE_ENTRIES_MAX)
                return fail_too_large(s);
        if (!text_is_sanitized(path) || strlen(path) >= PATH_MAX)
                return fail(s, path, "the name is too long, or is not printable UTF-8; rename the file");
        if (fstatat(at, name, &st, AT_SYMLINK_NOFOLLOW) == -1)
                return errno == ENOENT || fail(s, path, strerror(errno));
        if (s->names_only && !S_ISDIR(st.st_mode)) {
                if (S_ISREG(st.st_mode) || S_ISLNK(st.st_mode))
                        add_entry(s, path, S_ISREG(st.st_mode) ? "file" : "link", &st, "", 0);
                return true;
        }
        if (S_ISLNK(st.st_mode)) {
                ssize_t n = readlinkat(at, name, target, sizeof(target));
                if (n < 0)
                        return fail(s, path, strerror(errno));
                add_entry(s, path, "link", &st, target, (size_t)n);
                return scan_attributes(s, at, path);
        }
        if (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))
                return fail(s, path, "is not a file, directory or symbolic link; move it elsewhere");
        auto_close int fd = openat(at, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
        if (fd == -1 || fstat(fd, &st) == -1)
                return fail(s, path, strerror(errno));
        /* Without its access control list, the mode of a copy could admit more users. */
        if (!s->names_only && (fgetxattr(fd, "system.posix_acl_access", NULL, 0) > 0 ||
                               fgetxattr(fd, "system.posix_acl_default", NULL, 0) > 0))
                return fail(s, path,
                            "has an access control list, which haven does not copy; use a group instead");
        return (S_ISDIR(st.st_mode) ? scan_directory(s, fd, path, &st, depth)
                                    : scan_file(s, fd, path, &st)) &&
               scan_attributes(s, at, path);
}

static json_t *scan_tree(const char *path, bool hides_names, bool names_only,
                         char why[static FILE_TREE_ERROR_SIZE])
{
        json_auto_t *tree = json_object();
        struct scan s = {
                .tree = tree, .root = path, .hides_names = hides_names, .names_only = names_only, .why = why};
        auto_close int parent = file_tree_open_parent(path);
        bool good =
                parent >= 0
                        ? scan_entry(&s, parent, path, 0) &&
                                  (s.bytes <= FILE_TREE_BYTES_MAX || fail_too_large(&s))
                        : parent == -ENOENT ||
                                  fail(&s, path,
                                       parent == -ENOTDIR
                                               ? "leads through a symbolic link or a file; list the real path"
                                               : strerror(-parent));

        return good ? json_incref(tree) : NULL;
}

json_t *file_tree_read(const char *path, char why[static FILE_TREE_ERROR_SIZE])
{
        return scan_tree(path, false, false, why);
}

json_t *file_tree_inspect(const char *path, bool names_only, char why[static FILE_TREE_ERROR_SIZE])
{
        return scan_tree(path, true, names_only, why);
}

json_t *file_tree_take_member(json_t *tree, const char *member)
{
        json_t *values = json_object(), *entry;
        const char *path;

        json_object_foreach(tree, path, entry)
        {
                json_object_set(values, path, json_object_get(entry, member));
                json_object_del(entry, member);
        }
        return values;
}

char *file_tree_decode(const json_t *entry, size_t *ret_size)
{
        return file_tree_decode_value(json_object_get(entry, "data"), ret_size);
}

char *file_tree_decode_value(const json_t *value, size_t *ret_size)
{
        const char *text = json_is_string(value) ? json_string_value(value) : "";
        size_t n = strlen(text);
        char *data = calloc(n + 1, 1);

        if (data && sodium_base642bin((uint8_t *)data, n, text, n, NULL, ret_size, NULL, BASE64) == 0)
                return data;
        free(data);
        return NULL;
}

static bool is_valid_owner(const json_t *owner)
{
        return json_is_string(owner) ? text_is_sanitized(json_string_value(owner))
                                     : json_is_integer(owner) && json_integer_value(owner) >= 0 &&
                                               json_integer_value(owner) < UINT32_MAX;
}

static bool is_valid_value(const json_t *value)
{
        size_t size = 0;
        char *data = file_tree_decode_value(value, &size);
        bool is_valid = json_is_string(value) && data && size <= XATTR_SIZE_MAX;

        free(data);
        return is_valid;
}

static bool has_valid_attributes(const json_t *entry)
{
        json_t *labels = json_object_get(entry, "labels"), *capability = json_object_get(entry, "capability"),
               *value;
        const char *name;

        json_object_foreach(labels, name, value)
        {
                if (!is_label(name) || !is_valid_value(value))
                        return false;
        }
        return (!labels || json_object_size(labels) > 0) && (!capability || is_valid_value(capability));
}

/* `directories` has the directories that precede the entry. */
static bool is_valid_path(const char *path, const char *root, const json_t *directories)
{
        const char *name = strrchr(path, '/');

        if (strcmp(path, root) == 0)
                return true;
        return name && strlen(path) < PATH_MAX && text_is_sanitized(path) && name[1] &&
               strcmp(name, "/.") != 0 && strcmp(name, "/..") != 0 && !is_ignored(name + 1) &&
               json_object_get(directories, PATH_FORMAT("%.*s", (int)(name - path), path));
}

bool file_tree_is_valid(const json_t *tree, const char *root)
{
        static const char *const types[] = {"directory", "file", "link"};
        json_auto_t *directories = json_object();
        size_t bytes = 0, size = 0;
        const char *path;
        json_t *entry;

        json_object_foreach((json_t *)tree, path, entry)
        {
                char *data = file_tree_decode(entry, &size);
                bool is_decoded = data != NULL;
                json_int_t mode = json_get_integer_or(entry, "mode", -1);
                free(data);
                bytes += size;
                if (!is_decoded || json_get_enum(entry, "type", types, ARRAY_SIZE(types)) < 0 || mode < 0 ||
                    mode > 07777 || !is_valid_owner(json_object_get(entry, "user")) ||
                    !is_valid_owner(json_object_get(entry, "group")) || !has_valid_attributes(entry) ||
                    !is_valid_path(path, root, directories))
                        return false;
                if (json_has_string(entry, "type", "directory"))
                        json_object_set_new(directories, path, json_true());
        }
        return json_is_object(tree) && json_object_size(tree) <= FILE_TREE_ENTRIES_MAX &&
               bytes <= FILE_TREE_BYTES_MAX;
}
