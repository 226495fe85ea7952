/* Describes, sends and fetches the files for a joining node (files.h). */
#include "tools/cli/join/files.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "tools/cli/cli.h"
#include "tools/cli/join/ipc.h"
#include "tools/cli/tools.h"
#include "tools/transfer/send.h"

#include <fnmatch.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#define PIECE_SIZE         (256 << 10)
#define WANTED_PER_REQUEST 1000 /* so that a request fits in a message */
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

static bool is_directory(const json_t *entry)
{
        return json_has_string(entry, "type", "directory");
}

static bool is_left_out(const char *path, const struct stat *st, const void *replicated)
{
        return join_is_machine_file(path) || join_is_within_any(path, replicated);
}

static struct file_tree_options choose_options(const json_t *replicated)
{
        return (struct file_tree_options){.is_lenient = true, .skips = is_left_out, .user = replicated};
}

json_t *join_read_root(const char *root, const json_t *replicated)
{
        const struct file_tree_options options = choose_options(replicated);
        char ignored[FILE_TREE_ERROR_SIZE];

        return file_tree_read(root, &options, ignored);
}

json_t *join_digest_tree(const json_t *tree)
{
        auto_free char *text = tree ? json_dumps(tree, JSON_COMPACT) : nullptr;
        crypto_generichash_state state;

        if (!text)
                return nullptr;
        file_tree_begin_digest(&state);
        crypto_generichash_update(&state, (const uint8_t *)text, strlen(text));
        return file_tree_end_digest(&state);
}

json_t *join_describe_directory(const char *path)
{
        char ignored[FILE_TREE_ERROR_SIZE];
        json_auto_t *tree = file_tree_read(
                path, &(struct file_tree_options){.is_lenient = true, .is_shallow = true}, ignored);
        json_t *entry = json_object_get(tree, path);

        return is_directory(entry) ? json_incref(entry) : nullptr;
}

/* --- The inviting node --- */

static bool send_bytes(const void *bytes, size_t n, void *fd)
{
        for (size_t done = 0; done < n; done += PIECE_SIZE)
                if (join_ipc_send(*(const int *)fd, JOIN_MSG_FILE_DATA, (const char *)bytes + done,
                                  MIN(n - done, PIECE_SIZE)) != 0)
                        return false;
        return true;
}

static bool send_tree(int fd, const json_t *needs, const char *root, json_t **ret_tree,
                      char why[static FILE_TRANSFER_ERROR_SIZE])
{
        struct file_tree_options options = choose_options(json_object_get(needs, "replicated"));

        if (!json_object_get(json_object_get(needs, "roots"), root)) {
                text_copy(why, FILE_TRANSFER_ERROR_SIZE, "the requested path was not offered");
                return false;
        }
        options.has_times = true;
        json_decref(*ret_tree);
        *ret_tree = file_tree_read(root, &options, why);
        auto_free char *text = *ret_tree ? json_dumps(*ret_tree, JSON_COMPACT) : nullptr;
        return text && send_bytes(text, strlen(text), &fd);
}

void join_send_files(int fd, const json_t *needs, const char *request, json_t **sent)
{
        json_auto_t *asked = json_loads(request, 0, nullptr);
        const json_t *wanted = json_object_get(asked, "wanted");
        char why[FILE_TRANSFER_ERROR_SIZE] = "cannot send the files";
        bool good = wanted ? file_transfer_send(*sent, wanted, send_bytes, &fd, why)
                           : send_tree(fd, needs, json_get_string(asked, "root"), sent, why);

        join_ipc_send_text(fd, JOIN_MSG_FILES_END, good ? "" : why);
}

/* --- The joining node --- */

struct receiver {
        int fd;
        const json_t *replicated;
        json_t *kept;
        struct file_transfer transfer;
        char why[FILE_TRANSFER_ERROR_SIZE];
};

/* Sends a request, and writes the answer to `to` or, without it, to the transfer. Reads the whole answer even after a
 * failure, because haven-join takes no other message until then. */
static bool fetch(struct receiver *r, const json_t *request, FILE *to)
{
        auto_free char *text = json_dumps(request, JSON_COMPACT);
        bool is_sent = text && join_ipc_send_text(r->fd, JOIN_MSG_FETCH_FILES, text) == 0, good = true;

        for (struct join_message m; is_sent && join_ipc_receive(r->fd, &m) == 0;) {
                auto_free char *bytes = (char *)m.bytes;
                if (m.type != JOIN_MSG_FILE_DATA) {
                        if (good && m.size > 0)
                                text_format(r->why, sizeof(r->why), "the inviting node reports: %s", bytes);
                        return good && m.size == 0;
                }
                if (to)
                        (void)fwrite(bytes, 1, m.size, to); /* An incomplete tree does not parse. */
                else
                        good = good && file_transfer_write(&r->transfer, bytes, m.size, r->why);
        }
        text_copy(r->why, sizeof(r->why), "the connection to the inviting node was lost");
        return false;
}

static json_t *fetch_tree(struct receiver *r, const char *root)
{
        json_auto_t *request = json_pack("{s:s}", "root", root);
        auto_free char *text = nullptr;
        size_t size = 0;
        FILE *to = open_memstream(&text, &size);

        if (!to)
                abort();
        bool good = fetch(r, request, to);
        if (fclose(to) != 0)
                abort();
        if (!good)
                return nullptr;
        json_auto_t *tree = json_loadb(text, size, 0, nullptr);
        good = file_tree_is_valid(tree, root);
        SET_FOREACH (tree, path)
                good &= !is_left_out(path, nullptr, r->replicated);
        if (good)
                return json_incref(tree);
        text_copy(
                r->why, sizeof(r->why),
                "the inviting node has sent a file that was not requested; install the same version of haven on both");
        return nullptr;
}

static bool fetch_contents(struct receiver *r, const json_t *wanted)
{
        for (size_t i = 0; i < json_array_size(wanted);) {
                json_auto_t *request = json_pack("{s:[]}", "wanted");
                for (size_t end = MIN(i + WANTED_PER_REQUEST, json_array_size(wanted)); i < end; i++)
                        json_array_append(json_object_get(request, "wanted"), json_array_get(wanted, i));
                if (!fetch(r, request, nullptr))
                        return false;
        }
        return true;
}

/* A power cut leaves new files empty, and the next attempt must not keep those. */
static bool holds_other_content(const json_t *present, const json_t *entry)
{
        if (!json_has_string(present, "type", json_get_string(entry, "type")))
                return true;
        if (json_has_string(entry, "type", "file"))
                return json_get_integer(present, "size") > 0 &&
                       !json_has_string(present, "digest", json_get_string(entry, "digest"));
        return !json_has_string(present, "data", json_get_string(entry, "data"));
}

/* An owner that could not be created here is replaced by root. A set-ID bit must not pass to root, nor to whichever account
 * has the number of an unnamed owner. */
static void adapt_owner(json_t *entry)
{
        bool has_user = getpwnam(json_get_string(entry, "user")),
             has_group = getgrnam(json_get_string(entry, "group"));

        if (!has_user)
                json_object_set_new(entry, "user", json_integer(json_get_integer(entry, "user")));
        if (!has_group)
                json_object_set_new(entry, "group", json_integer(json_get_integer(entry, "group")));
        if (!has_user || !has_group)
                json_object_set_new(entry, "mode", json_integer(json_get_integer(entry, "mode") & 01777));
}

static bool has_place(const json_t *tree, const char *root, const char *path)
{
        return strcmp(path, root) == 0 ||
               is_directory(
                       json_object_get(tree, PATH_FORMAT("%.*s", (int)(strrchr(path, '/') - path), path)));
}

/* Returns the tree that the root gets. A surplus directory stays, because it can contain a file of the machine. */
static json_t *plan_tree(const struct receiver *r, const char *root, json_t *old, const json_t *sent)
{
        bool replaces = path_is_within(root, "/etc");
        json_t *tree = replaces ? json_object() : json_copy(old);

        SET_FOREACH (sent, path) {
                json_t *entry = json_object_get(sent, path), *present = json_object_get(old, path);
                if (!has_place(tree, root, path))
                        continue;
                adapt_owner(entry);
                json_auto_t *timeless = json_copy(entry);
                json_object_del(timeless, "mtime");
                if (present && !replaces && holds_other_content(present, entry))
                        set_add(r->kept, path);
                else if (replaces || !is_directory(present))
                        json_object_set(tree, path, json_equal(timeless, present) ? present : entry);
        }
        SET_FOREACH (old, path)
                if (is_directory(json_object_get(old, path)) && !json_object_get(tree, path) &&
                    has_place(tree, root, path))
                        json_object_set(tree, path, json_object_get(old, path));
        return tree;
}

static void create_backup_directory(void)
{
        directory_create_parents(JOIN_BACKUP_DIRECTORY);
        (void)directory_create(JOIN_BACKUP_DIRECTORY, 0700);
}

static bool install_tree(struct receiver *r, const char *root, json_t *old, json_t *tree)
{
        const char *backups =
                path_is_within(root, "/etc") && json_object_size(old) > 0 ? JOIN_BACKUP_DIRECTORY : nullptr;
        char saved[PATH_MAX + 1], ignored[FILE_TRANSFER_ERROR_SIZE];

        if (backups)
                create_backup_directory();
        json_auto_t *wanted = file_transfer_stage(&r->transfer, root, old, tree, r->why);
        bool good = wanted && fetch_contents(r, wanted) &&
                    file_transfer_save_replaced(&r->transfer, backups, saved, r->why);
        if (good && saved[0])
                sync();
        if (good && !file_transfer_commit(&r->transfer, r->why)) {
                (void)file_transfer_undo(&r->transfer, ignored);
                good = false;
        }
        file_transfer_discard(&r->transfer);
        return good;
}

static bool install_root(struct receiver *r, const char *root)
{
        json_auto_t *old = file_tree_read(root, r->transfer.options, r->why);
        json_auto_t *sent = old ? fetch_tree(r, root) : nullptr;

        if (!sent)
                return false;
        json_auto_t *tree = plan_tree(r, root, old, sent);
        return json_equal(tree, old) || install_tree(r, root, old, tree);
}

bool join_fetch_files(int fd, const json_t *roots, const json_t *replicated, json_t *kept)
{
        const struct file_tree_options options = choose_options(replicated);
        struct receiver r = {.fd = fd,
                             .replicated = replicated,
                             .kept = kept,
                             .transfer = {.options = &options, .keeps_numbers = true, .defers_sync = true}};

        SET_FOREACH (roots, root) {
                if (!install_root(&r, root)) {
                        cli_fail("cannot copy %s: %s", root, text_sanitize(r.why));
                        return false;
                }
        }
        sync();
        return true;
}

bool join_create_directory(const char *path, json_t *entry)
{
        json_auto_t *old = json_object(), *tree = json_pack("{s:O}", path, entry);
        struct receiver r = {.fd = -1, .transfer.keeps_numbers = true, .why = "its description is malformed"};
        struct stat st;

        if (lstat(path, &st) == 0)
                return true;
        adapt_owner(entry);
        if (path[0] == '/' && is_directory(entry) && install_tree(&r, path, old, tree))
                return true;
        cli_fail("cannot create the directory %s: %s", path, text_sanitize(r.why));
        return false;
}

/* The backup directory can be on another file system. */
bool join_back_up_path(const char *path)
{
        const char *backup = PATH_FORMAT(JOIN_BACKUP_DIRECTORY "%s", path);

        create_backup_directory();
        directory_create_parents(backup);
        return TOOL_RUN("mv", "--backup=numbered", "--no-target-directory", "--", path, backup);
}
