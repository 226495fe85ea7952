/* Installs the files that a joining node fetches (files.h). Each file appears under its name only when it is complete,
 * and no symbolic link is followed. */
#include "tools/cli/join/files.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/io.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "monitor/inspect/file_tree.h"
#include "tools/cli/cli.h"
#include "tools/cli/join/ipc.h"
#include "tools/cli/tools.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define TEMPORARY_NAME ".haven-join"

struct receiver {
        int fd;
        const json_t *roots, *replicated;
        json_t *kept;
        json_t *received; /* the set of all paths */
};

static bool fail_on(const char *path)
{
        cli_fail("cannot install %s: %s", path, strerror(errno));
        return false;
}

static int open_parent(const char *path)
{
        int fd = file_tree_open_parent(path);

        errno = fd < 0 ? -fd : 0;
        return fd;
}

/* An owner that has no name on the inviting node keeps its number. */
static bool set_owner(int directory, const char *name, const json_t *entry)
{
        const struct passwd *user = getpwnam(json_get_string(entry, "user"));
        const struct group *group = getgrnam(json_get_string(entry, "group"));

        return fchownat(directory, name, user ? user->pw_uid : (uid_t)json_get_integer(entry, "user"),
                        group ? group->gr_gid : (gid_t)json_get_integer(entry, "group"),
                        AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH) == 0;
}

/* A set-ID bit must not pass to whichever account has that number here. */
static bool set_owner_and_mode(int fd, const json_t *entry)
{
        bool is_named = getpwnam(json_get_string(entry, "user")) && getgrnam(json_get_string(entry, "group"));

        return set_owner(fd, "", entry) &&
               fchmod(fd, (mode_t)json_get_integer(entry, "mode") & (is_named ? 07777 : 01777)) == 0;
}

static bool set_attributes(int fd, const json_t *entry)
{
        const json_t *attributes = json_object_get(entry, "attributes");
        const struct timespec time = {.tv_sec = (time_t)json_get_integer(entry, "mtime")};
        unsigned char value[1024];
        size_t n;

        SET_FOREACH (attributes, name) {
                const char *text = json_get_string(attributes, name);
                if (sodium_hex2bin(value, sizeof(value), text, strlen(text), NULL, &n, NULL) != 0 ||
                    fsetxattr(fd, name, value, n, 0) == -1)
                        return false;
        }
        return futimens(fd, (struct timespec[]){time, time}) == 0;
}

static void remove_temporary(int parent)
{
        if (unlinkat(parent, TEMPORARY_NAME, 0) == -1)
                (void)unlinkat(parent, TEMPORARY_NAME, AT_REMOVEDIR);
}

static bool set_up_directory(int parent, const char *name, const json_t *entry)
{
        auto_close int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

        return fd != -1 && set_owner_and_mode(fd, entry);
}

bool join_create_directory(const json_t *entry)
{
        const char *path = json_get_string(entry, "path");
        struct stat st;

        if (lstat(path, &st) == 0)
                return true;
        auto_close int parent = open_parent(path);
        if (parent < 0)
                return fail_on(path);
        remove_temporary(parent);
        return (mkdirat(parent, TEMPORARY_NAME, 0700) == 0 &&
                set_up_directory(parent, TEMPORARY_NAME, entry) &&
                renameat(parent, TEMPORARY_NAME, parent, basename(path)) == 0) ||
               fail_on(path);
}

/* The backup directory can be on another file system. */
bool join_back_up_path(const char *path)
{
        const char *backup = PATH_FORMAT(JOIN_BACKUP_DIRECTORY "%s", path);

        directory_create_parents(JOIN_BACKUP_DIRECTORY);
        (void)directory_create(JOIN_BACKUP_DIRECTORY, 0700);
        directory_create_parents(backup);
        return TOOL_RUN("mv", "--backup=numbered", "--no-target-directory", "--", path, backup);
}

static bool receive_content(const struct receiver *r, int to)
{
        for (struct join_message m;;) {
                if (join_ipc_receive(r->fd, &m) != 0) {
                        errno = ECONNRESET;
                        return false;
                }
                auto_free uint8_t *bytes = m.bytes;
                errno = ECONNABORTED;
                if (m.type != JOIN_MSG_FILE_DATA || m.size == 0)
                        return m.type == JOIN_MSG_FILE_DATA;
                if (io_write_all(to, bytes, m.size) != 0)
                        return false;
        }
}

static bool create_temporary(const struct receiver *r, int parent, const json_t *entry)
{
        remove_temporary(parent);
        if (json_has_string(entry, "type", "link"))
                return symlinkat(json_get_string(entry, "target"), parent, TEMPORARY_NAME) == 0 &&
                       set_owner(parent, TEMPORARY_NAME, entry);
        auto_close int fd = openat(parent, TEMPORARY_NAME, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        return fd != -1 && receive_content(r, fd) && set_owner_and_mode(fd, entry) &&
               set_attributes(fd, entry);
}

static bool has_same_content(const char *path, const char *other)
{
        static char bytes[2][65536];
        auto_close int a = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC),
                       b = open(other, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
        ssize_t n;

        do {
                n = read(a, bytes[0], sizeof(bytes[0]));
                if (n == -1 || read(b, bytes[1], sizeof(bytes[1])) != n ||
                    memcmp(bytes[0], bytes[1], (size_t)n) != 0)
                        return false;
        } while (n > 0);
        return true;
}

/* A power cut leaves new files empty, and the next attempt must not keep those. */
static bool holds_other_content(const json_t *present, const json_t *entry)
{
        const char *path = json_get_string(entry, "path");

        if (!present || !json_has_string(present, "type", json_get_string(entry, "type")))
                return present;
        if (json_has_string(entry, "type", "link"))
                return !json_has_string(present, "target", json_get_string(entry, "target"));
        return json_get_integer(present, "size") > 0 &&
               !has_same_content(path,
                                 PATH_FORMAT("%.*s" TEMPORARY_NAME, (int)(basename(path) - path), path));
}

static bool install_entry(const struct receiver *r, const json_t *entry)
{
        const char *path = json_get_string(entry, "path");
        bool is_directory = json_has_string(entry, "type", "directory"),
             replaces = path_is_within(path, "/etc");
        json_auto_t *present = join_describe_file(path);
        auto_close int parent = open_parent(path);

        if (parent < 0 || (!is_directory && !create_temporary(r, parent, entry)))
                return fail_on(path);
        bool differs = holds_other_content(present, entry);
        if (differs && !replaces) {
                set_add(r->kept, path);
                remove_temporary(parent);
                return true;
        }
        if (differs && !join_back_up_path(path))
                return false;
        if (!is_directory)
                return renameat(parent, TEMPORARY_NAME, parent, basename(path)) == 0 || fail_on(path);
        return join_create_directory(entry) &&
               (!replaces || set_up_directory(parent, basename(path), entry) || fail_on(path));
}

static bool accept_entry(const struct receiver *r, const char *text)
{
        json_auto_t *entry = json_loads(text, 0, NULL);
        const char *path = json_get_string(entry, "path");

        if (!join_is_within_any(path, r->roots) || strstr(PATH_FORMAT("%s/", path), "/../") ||
            join_is_machine_file(path) || join_is_within_any(path, r->replicated)) {
                cli_fail(
                        "the inviting node has sent a file that was not requested; install the same version of haven on both");
                return false;
        }
        set_add(r->received, path);
        return install_entry(r, entry);
}

static bool receive_entries(const struct receiver *r)
{
        for (struct join_message m;;) {
                if (join_ipc_receive(r->fd, &m) != 0) {
                        cli_fail("the connection to the inviting node was lost");
                        return false;
                }
                auto_free char *text = (char *)m.bytes;
                if (m.type == JOIN_MSG_FILES_END && m.size == 0)
                        return true;
                if (m.type != JOIN_MSG_FILE_ENTRY) {
                        cli_fail("%s", text_sanitize(text));
                        return false;
                }
                if (!accept_entry(r, text))
                        return false;
        }
}

/* A directory stays, because it can contain a file of the machine. */
static bool remove_if_surplus(const json_t *entry, void *user)
{
        const struct receiver *r = user;
        const char *path = json_get_string(entry, "path");

        return json_object_get(r->received, path) || json_has_string(entry, "type", "directory") ||
               join_back_up_path(path);
}

bool join_fetch_files(int fd, const json_t *roots, const json_t *replicated, json_t *kept)
{
        json_auto_t *received = json_object();
        struct receiver r = {
                .fd = fd, .roots = roots, .replicated = replicated, .kept = kept, .received = received};
        auto_free char *request = json_dumps(roots, JSON_COMPACT);

        if (!request || join_ipc_send_text(fd, JOIN_MSG_FETCH_FILES, request) != 0 || !receive_entries(&r))
                return false;
        SET_FOREACH (roots, root)
                if (path_is_within(root, "/etc") && !join_walk_root(root, replicated, remove_if_surplus, &r))
                        return false;
        sync();
        return true;
}
