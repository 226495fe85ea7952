/* Reads and validates trees of files (file_tree.h). */
#include "monitor/inspect/file_tree.h"

#include "base/cleanup.h"
#include "base/io.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "monitor/inspect/file_acl.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/xattr.h>
#include <unistd.h>

#define BASE64            sodium_base64_VARIANT_ORIGINAL
#define OPEN_ENTRY        (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)
#define LENIENT_DEPTH_MAX 200

struct scan {
        struct file_tree_options options;
        json_t *tree;
        const char *root;
        off_t bytes, embedded;
        dev_t device;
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
                    s->options.hides_names && strcmp(path, s->root) != 0 ? file_tree_public_name(path, name)
                                                                         : path,
                    reason);
        text_sanitize(s->why);
        return false;
}

static bool fail_too_large(struct scan *s)
{
        return fail(
                s, s->root,
                s->options.is_lenient
                        ? "has more than 200 levels of directories; remove some"
                        : "exceeds the limit of 1 GiB, 10,000 entries or 32 levels; list smaller paths, or use a mirror");
}

json_t *file_tree_encode(const void *data, size_t size)
{
        size_t length = sodium_base64_encoded_len(size, BASE64);
        char *text = malloc(length);
        json_t *value = text ? json_string(sodium_bin2base64(text, length, data, size, BASE64)) : nullptr;

        free(text);
        return value;
}

/* Consumes `content`, the members that follow the owner. */
static void add_entry(struct scan *s, const char *path, const char *type, const struct stat *st,
                      json_t *content)
{
        const struct passwd *user = s->options.names_only ? nullptr : getpwuid(st->st_uid);
        const struct group *group = s->options.names_only ? nullptr : getgrgid(st->st_gid);
        json_t *entry =
                json_pack("{s:s, s:i, s:o, s:o}", "type", type, "mode", (int)(st->st_mode & 07777), "user",
                          user && text_is_sanitized(user->pw_name) ? json_string(user->pw_name)
                                                                   : json_integer(st->st_uid),
                          "group",
                          group && text_is_sanitized(group->gr_name) ? json_string(group->gr_name)
                                                                     : json_integer(st->st_gid));

        /* A tree without this entry would delete the file on the other nodes. */
        if (json_object_update_new(entry, content) != 0 || json_object_set_new(s->tree, path, entry) != 0)
                abort();
}

static json_t *describe_data(const char *data, size_t size)
{
        return json_pack("{s:o}", "data", file_tree_encode(data, size));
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
        ssize_t length = s->options.names_only || !entry ? 0 : llistxattr(file, names, sizeof(names));

        if (length < 0)
                return errno == ENOTSUP || fail(s, path, strerror(errno));
        for (const char *name = names; name < names + length; name += strlen(name) + 1) {
                bool is_capability = strcmp(name, FILE_TREE_CAPABILITY) == 0;
                if (!is_capability && (s->options.is_lenient || !is_label(name)))
                        continue;
                ssize_t n = lgetxattr(file, name, value, sizeof(value));
                if (n < 0 ||
                    json_object_set_new(is_capability ? entry : labels, is_capability ? "capability" : name,
                                        file_tree_encode(value, (size_t)n)) != 0)
                        return fail(s, path, strerror(errno));
        }
        if (json_object_size(labels) > 0)
                json_object_set(entry, "labels", labels);
        return true;
}

void file_tree_begin_digest(crypto_generichash_state *state)
{
        crypto_generichash_init(state, nullptr, 0, crypto_generichash_BYTES);
}

json_t *file_tree_end_digest(crypto_generichash_state *state)
{
        uint8_t digest[crypto_generichash_BYTES];

        crypto_generichash_final(state, digest, sizeof(digest));
        return file_tree_encode(digest, sizeof(digest));
}

const char *file_tree_error_text(int error)
{
        return error == -ESTALE ? "changed while it was read; try again" : strerror(-error);
}

/* Reads the first `size` bytes. `consume` may be NULL. Returns 0 or a negative errno. */
static int read_content(int fd, json_int_t size, file_tree_consumer *consume, void *user, json_t **ret_digest)
{
        static uint8_t piece[1 << 16];
        crypto_generichash_state state;

        file_tree_begin_digest(&state);
        for (ssize_t n; size > 0; size -= n) {
                n = io_read_up_to(fd, piece, (size_t)MIN(size, (json_int_t)sizeof(piece)));
                int error = n < 0 ? (int)n : n == 0 ? -ESTALE : consume ? consume(piece, (size_t)n, user) : 0;
                if (error)
                        return error;
                crypto_generichash_update(&state, piece, (size_t)n);
        }
        *ret_digest = file_tree_end_digest(&state);
        return 0;
}

int file_tree_read_content(const char *path, const json_t *entry, file_tree_consumer *consume, void *user)
{
        auto_close int at = file_tree_open_parent(path);
        json_auto_t *digest = nullptr;
        struct stat st;

        if (at < 0)
                return at;
        auto_close int fd = openat(at, strrchr(path, '/') + 1, OPEN_ENTRY);
        if (fd == -1 || fstat(fd, &st) == -1)
                return -errno;
        int error = S_ISREG(st.st_mode)
                            ? read_content(fd, json_get_integer(entry, "size"), consume, user, &digest)
                            : -ESTALE;
        return error || json_equal(digest, json_object_get(entry, "digest")) ? error : -ESTALE;
}

static int embed_file(struct scan *s, int fd, const char *path, const struct stat *st)
{
        auto_free char *data = malloc((size_t)st->st_size + 1);
        ssize_t n = data ? io_read_up_to(fd, data, (size_t)st->st_size) : -ENOMEM;

        if (n != st->st_size)
                return n < 0 ? (int)n : -ESTALE;
        add_entry(s, path, "file", st, describe_data(data, (size_t)n));
        s->embedded += n;
        return 0;
}

static int digest_file(struct scan *s, int fd, const char *path, const struct stat *st)
{
        json_t *digest = nullptr;
        int error = read_content(fd, st->st_size, nullptr, nullptr, &digest);

        if (!error)
                add_entry(s, path, "file", st,
                          json_pack("{s:I, s:o, s:o*}", "size", (json_int_t)st->st_size, "digest", digest,
                                    "mtime", s->options.has_times ? json_integer(st->st_mtime) : nullptr));
        return error;
}

static bool scan_file(struct scan *s, int fd, const char *path, const struct stat *st)
{
        char more;

        if (!s->options.is_lenient) {
                if (st->st_size > FILE_TREE_BYTES_MAX - s->bytes)
                        return fail_too_large(s);
                s->bytes += st->st_size;
        }
        int error = s->options.embeds_content && st->st_size <= FILE_TREE_SMALL_BYTES - s->embedded
                            ? embed_file(s, fd, path, st)
                            : digest_file(s, fd, path, st);
        if (!error && !s->options.is_lenient && io_read_up_to(fd, &more, 1) != 0)
                error = -ESTALE;
        return !error || fail(s, path, file_tree_error_text(error));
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
        add_entry(s, path, "directory", st, describe_data("", 0));
        if (s->options.is_shallow)
                return true;
        if (st->st_dev != s->device && !s->options.names_only)
                return s->options.is_lenient ||
                       fail(s, path, "is another file system; list only paths without mount points");
        int count = scandirat(fd, ".", &entries, is_listed, compare_names);
        if (count < 0)
                return fail(s, path, strerror(errno));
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
        bool is_lenient = s->options.is_lenient;
        char target[PATH_MAX];
        struct stat st;

        if (is_lenient ? depth > LENIENT_DEPTH_MAX
                       : depth > FILE_TREE_DEPTH_MAX || json_object_size(s->tree) >= FILE_TREE_ENTRIES_MAX)
                return fail_too_large(s);
        if (!text_is_sanitized(path) || strlen(path) >= PATH_MAX)
                return is_lenient ||
                       fail(s, path, "the name is too long, or is not printable UTF-8; rename the file");
        if (fstatat(at, name, &st, AT_SYMLINK_NOFOLLOW) == -1)
                return errno == ENOENT || fail(s, path, strerror(errno));
        if (s->options.skips && s->options.skips(path, &st, s->options.user))
                return true;
        if (s->options.names_only && !S_ISDIR(st.st_mode)) {
                if (S_ISREG(st.st_mode) || S_ISLNK(st.st_mode))
                        add_entry(s, path, S_ISREG(st.st_mode) ? "file" : "link", &st, describe_data("", 0));
                return true;
        }
        if (S_ISLNK(st.st_mode)) {
                ssize_t n = readlinkat(at, name, target, sizeof(target));
                if (n < 0)
                        return fail(s, path, strerror(errno));
                add_entry(s, path, "link", &st, describe_data(target, (size_t)n));
                return scan_attributes(s, at, path);
        }
        if (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))
                return is_lenient ||
                       fail(s, path, "is not a file, directory or symbolic link; move it elsewhere");
        auto_close int fd = openat(at, name, OPEN_ENTRY);
        if (fd == -1 || fstat(fd, &st) == -1)
                return fail(s, path, strerror(errno));
        if (!(S_ISDIR(st.st_mode) ? scan_directory(s, fd, path, &st, depth) : scan_file(s, fd, path, &st)))
                return false;
        int error = s->options.names_only ? 0 : file_acl_read(fd, json_object_get(s->tree, path));
        return error ? fail(s, path, strerror(-error)) : scan_attributes(s, at, path);
}

json_t *file_tree_read(const char *path, const struct file_tree_options *options,
                       char why[static FILE_TREE_ERROR_SIZE])
{
        json_auto_t *tree = json_object();
        struct scan s = {.options = options ? *options : (struct file_tree_options){0},
                         .tree = tree,
                         .root = path,
                         .why = why};
        auto_close int parent = file_tree_open_parent(path);
        bool good =
                parent >= 0
                        ? scan_entry(&s, parent, path, 0)
                        : parent == -ENOENT ||
                                  fail(&s, path,
                                       parent == -ENOTDIR
                                               ? "leads through a symbolic link or a file; list the real path"
                                               : strerror(-parent));

        return good ? json_incref(tree) : nullptr;
}

json_t *file_tree_take_member(json_t *tree, const char *member)
{
        json_t *values = json_object(), *entry;
        const char *path;

        json_object_foreach (tree, path, entry) {
                json_object_set(values, path, json_object_get(entry, member));
                json_object_del(entry, member);
        }
        return values;
}

char *file_tree_decode(const json_t *value, size_t *ret_size)
{
        const char *text = json_is_string(value) ? json_string_value(value) : "";
        size_t n = strlen(text);
        char *data = calloc(n + 1, 1);

        if (data && sodium_base642bin((uint8_t *)data, n, text, n, nullptr, ret_size, nullptr, BASE64) == 0)
                return data;
        free(data);
        return nullptr;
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
        char *data = file_tree_decode(value, &size);
        bool is_valid = json_is_string(value) && data && size <= XATTR_SIZE_MAX;

        free(data);
        return is_valid;
}

static bool has_valid_attributes(const json_t *entry)
{
        json_t *labels = json_object_get(entry, "labels"), *capability = json_object_get(entry, "capability"),
               *value;
        const char *name;

        json_object_foreach (labels, name, value) {
                if (!is_label(name) || !is_valid_value(value))
                        return false;
        }
        return (!labels || json_object_size(labels) > 0) && (!capability || is_valid_value(capability)) &&
               file_acl_is_valid(entry);
}

static bool has_valid_content(const json_t *entry)
{
        if (!json_has_string(entry, "type", "file"))
                return is_valid_value(json_object_get(entry, "data"));
        return json_get_integer_or(entry, "size", -1) >= 0 &&
               is_valid_value(json_object_get(entry, "digest"));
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
        const char *path;
        json_t *entry;

        json_object_foreach ((json_t *)tree, path, entry) {
                json_int_t mode = json_get_integer_or(entry, "mode", -1);
                if (!has_valid_content(entry) || json_get_enum(entry, "type", types, ARRAY_SIZE(types)) < 0 ||
                    mode < 0 || mode > 07777 || !is_valid_owner(json_object_get(entry, "user")) ||
                    !is_valid_owner(json_object_get(entry, "group")) || !has_valid_attributes(entry) ||
                    !is_valid_path(path, root, directories))
                        return false;
                if (json_has_string(entry, "type", "directory"))
                        json_object_set_new(directories, path, json_true());
        }
        return json_is_object(tree);
}

bool file_tree_fits(const json_t *tree, json_int_t bytes)
{
        const char *path;
        json_t *entry;

        json_object_foreach ((json_t *)tree, path, entry) {
                json_int_t size = MAX(json_get_integer(entry, "size"), 0);
                if (size > bytes)
                        return false;
                bytes -= size;
        }
        return json_object_size(tree) <= FILE_TREE_ENTRIES_MAX;
}
