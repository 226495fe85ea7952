/* Describes, compares and sends the files for a joining node (files.h). */
#include "tools/cli/join/files.h"

#include "base/cleanup.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "tools/cli/join/ipc.h"
#include "tools/cli/tools.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <fts.h>
#include <grp.h>
#include <pwd.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define CHUNK_SIZE (256 << 10)
#define MACHINE_FILES                                                                                          \
        "/etc/@(NetworkManager|alternatives|apt|cloud|crypttab|dhcp/dhclient*|dpkg|firewalld|fstab|group?(-)|" \
        "gshadow?(-)|haven|host.conf|hostname|hosts|iproute2|iptables|ld.so.cache|localtime|machine-id|"       \
        "mtab|netplan|network|networks|nftables*|nsswitch.conf|os-release|*_version|passwd?(-)|resolv*|"       \
        "shadow?(-)|ssh/ssh_host_*|ssl/certs/ca-certificates.crt|sub[gu]id?(-)|sysconfig/network*|"            \
        "systemd/@(network*|resolved*)|systemd/system/@(*.wants|*.requires|haven*)|ufw|wireguard)"

bool join_is_machine_file(const char *path)
{
        return fnmatch(MACHINE_FILES, path, FNM_EXTMATCH | FNM_PATHNAME | FNM_LEADING_DIR) == 0 ||
               text_starts_with(basename(path), "zz-haven.");
}

bool join_is_within_any(const char *path, const json_t *directories)
{
        SET_FOREACH (directories, directory)
                if (path_is_within(path, directory))
                        return true;
        return false;
}

/* Returns {NAME: value in hexadecimal}. The labels of a security module belong to the machine. */
static json_t *read_attributes(const char *path)
{
        static const char *const names[] = {"security.capability", "system.posix_acl_access"};
        json_t *attributes = json_object();
        unsigned char value[1024];
        char text[2 * sizeof(value) + 1];

        for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
                ssize_t n = lgetxattr(path, names[i], value, sizeof(value));
                if (n > 0)
                        json_object_set_new(
                                attributes, names[i],
                                json_string(sodium_bin2hex(text, sizeof(text), value, (size_t)n)));
        }
        return attributes;
}

json_t *join_describe_file(const char *path)
{
        char target[PATH_MAX] = "";
        struct stat st;

        if (lstat(path, &st) == -1 || !(S_ISREG(st.st_mode) || S_ISDIR(st.st_mode) || S_ISLNK(st.st_mode)))
                return NULL;
        const struct passwd *user = getpwuid(st.st_uid);
        const struct group *group = getgrgid(st.st_gid);
        json_t *entry = json_pack("{s:s, s:s, s:i, s:o, s:o}", "path", path, "type",
                                  S_ISREG(st.st_mode)   ? "file"
                                  : S_ISDIR(st.st_mode) ? "directory"
                                                        : "link",
                                  "mode", (int)(st.st_mode & 07777), "user",
                                  user ? json_string(user->pw_name) : json_integer(st.st_uid), "group",
                                  group ? json_string(group->gr_name) : json_integer(st.st_gid));
        if (S_ISLNK(st.st_mode) && readlink(path, target, sizeof(target) - 1) > 0)
                json_object_set_new(entry, "target", json_string(target));
        if (S_ISREG(st.st_mode))
                json_object_update_new(entry, json_pack("{s:I, s:I, s:o}", "size", (json_int_t)st.st_size,
                                                        "mtime", (json_int_t)st.st_mtime, "attributes",
                                                        read_attributes(path)));
        return entry;
}

static int compare_names(const FTSENT **a, const FTSENT **b)
{
        return strcmp((*a)->fts_name, (*b)->fts_name);
}

bool join_walk_root(const char *root, const json_t *replicated,
                    bool (*visit)(const json_t *entry, void *user), void *user)
{
        FTS *tree = fts_open((char *[]){(char *)root, NULL}, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR,
                             compare_names);
        bool good = tree;

        for (FTSENT *e; good && (e = fts_read(tree));) {
                if (e->fts_info == FTS_DP)
                        continue;
                if (join_is_machine_file(e->fts_path) || join_is_within_any(e->fts_path, replicated)) {
                        fts_set(tree, e, FTS_SKIP);
                        continue;
                }
                json_auto_t *entry = join_describe_file(e->fts_path);
                good = !entry || visit(entry, user);
        }
        if (tree)
                fts_close(tree);
        return good;
}

/* Passes the content of a file to `consume` in pieces. */
static bool read_content(const json_t *entry, bool (*consume)(const void *bytes, size_t n, void *user),
                         void *user)
{
        static uint8_t chunk[CHUNK_SIZE];
        ssize_t n = -1;

        if (!json_has_string(entry, "type", "file"))
                return true;
        auto_close int fd =
                open(json_get_string(entry, "path"), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        while (fd != -1 && (n = read(fd, chunk, sizeof(chunk))) > 0)
                if (!consume(chunk, (size_t)n, user))
                        return false;
        return n == 0;
}

static bool hash_bytes(const void *bytes, size_t n, void *state)
{
        return crypto_generichash_update(state, bytes, n) == 0;
}

static bool hash_entry(const json_t *entry, void *state)
{
        json_auto_t *timeless = json_deep_copy(entry);

        json_object_del(timeless, "mtime");
        auto_free char *text = json_dumps(timeless, JSON_COMPACT | JSON_SORT_KEYS);
        return text && hash_bytes(text, strlen(text), state) && read_content(entry, hash_bytes, state);
}

const char *join_digest_root(const char *root, const json_t *replicated, char text[static JOIN_DIGEST_SIZE])
{
        unsigned char digest[JOIN_DIGEST_SIZE / 2];
        crypto_generichash_state state;

        crypto_generichash_init(&state, NULL, 0, sizeof(digest));
        (void)join_walk_root(root, replicated, hash_entry, &state);
        crypto_generichash_final(&state, digest, sizeof(digest));
        return sodium_bin2hex(text, JOIN_DIGEST_SIZE, digest, sizeof(digest));
}

struct sender {
        int fd;
        char error[PATH_MAX + 100];
};

static bool send_bytes(const void *bytes, size_t n, void *user)
{
        const struct sender *s = user;

        return join_ipc_send(s->fd, JOIN_MSG_FILE_DATA, bytes, n) == 0;
}

static bool send_entry(const json_t *entry, void *user)
{
        struct sender *s = user;
        auto_free char *text = json_dumps(entry, JSON_COMPACT);

        if (text && join_ipc_send_text(s->fd, JOIN_MSG_FILE_ENTRY, text) == 0 &&
            read_content(entry, send_bytes, s) &&
            (!json_has_string(entry, "type", "file") || send_bytes("", 0, s)))
                return true;
        text_format(s->error, sizeof(s->error), "cannot send %s: %s", json_get_string(entry, "path"),
                    strerror(errno));
        return false;
}

void join_send_files(int fd, const json_t *roots, const json_t *replicated)
{
        struct sender s = {.fd = fd};

        SET_FOREACH (roots, root)
                if (!join_walk_root(root, replicated, send_entry, &s))
                        break;
        join_ipc_send_text(fd, JOIN_MSG_FILES_END, s.error);
}
