/* The part of `haven check` that verifies that the files and devices named in the configuration exist on this
 * machine. Examples are the cluster key, network interfaces and secret files. havend does not start without
 * the key, but a missing secret file would otherwise go unnoticed until it is needed. */
#include "base/net/vrf.h"
#include "tools/cli/commands/drill_client.h"
#include "tools/cli/offline.h"

#include "base/cleanup.h"
#include "base/secret.h"
#include "config/node_overrides.h"
#include "config/resource_type.h"
#include "net/heartbeat/key.h"
#include "tools/cli/check/obstacles.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns true if the current user lacks permission to read the file. Callers skip such a file without
 * reporting an error. */
static bool is_access_denied(const char *path)
{
        return access(path, R_OK) == -1 && errno == EACCES;
}

static bool is_file_missing(const char *path)
{
        return access(path, F_OK) == -1 && (errno == ENOENT || errno == ENOTDIR);
}

static bool validate_key_file(const struct config *c, bool installed)
{
        char why[KEY_ERROR_SIZE];
        struct keyring keys;

        if (is_access_denied(c->key_path) || key_load(c->key_path, &keys, why) == 0) {
                key_wipe(&keys);
                return true;
        }
        bool elsewhere = !installed && is_file_missing(c->key_path);
        fprintf(stderr, "%s%s\n", elsewhere ? "on this machine: " : "", why);
        return elsewhere;
}

/* Reads a secret file, and validates its first line. Returns a description of the problem, or NULL if there
 * is none. */
static const char *check_secret_contents(const char *path, struct stat *ret_st)
{
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        char text[1024];

        if (fd == -1 || fstat(fd, ret_st) == -1)
                return strerror(errno);
        ssize_t n = S_ISREG(ret_st->st_mode) ? read(fd, text, sizeof(text) - 1) : -1;
        const char *wrong = n < 0 ? "is not a readable regular file"
                                  : secret_extract_first_line(text, (size_t)n, sizeof(text));
        explicit_bzero(text, sizeof(text));
        return wrong;
}

/* Validates a file that holds a password or token. With `strict`, a file that other users can read is an
 * error instead of a warning, because the program that uses the file would reject it. */
static bool validate_secret_file(const char *what, const char *name, const char *path, bool strict)
{
        struct stat st = {0};

        if (path[0] == '\0' || is_access_denied(path))
                return true;
        if (is_file_missing(path)) {
                fprintf(stderr,
                        "on this machine: %s %s: %s is missing; create the file with the password or token on its first line, and make it readable only by root\n",
                        what, name, path);
                return true;
        }
        const char *wrong = check_secret_contents(path, &st);
        if (wrong) {
                fprintf(stderr, "%s %s: %s %s\n", what, name, path, wrong);
                return false;
        }
        if ((st.st_mode & 077) == 0 && (st.st_uid == 0 || st.st_uid == geteuid()))
                return true;
        fprintf(stderr,
                "%s %s: other users can read %s (uid %u, mode %04o); run: chown root: %s && chmod "
                "600 %s\n",
                what, name, path, st.st_uid, st.st_mode & 07777, path, path);
        return !strict;
}

/* Warns if a heartbeat address of this node is not assigned to any interface. This is not an error, because
 * the address may be added later. Until then, the other nodes receive no heartbeats from that address. */
static void check_heartbeat_addresses(const struct config *c, int self)
{
        char text[IP_TEXT_SIZE];

        for (int l = 0; self >= 0 && l < (int)c->link_count; l++) {
                const struct ip *own = config_link_local_ip(c, l, self);
                if (own && !cli_is_local_address(ip_format(own, text)))
                        fprintf(stderr,
                                "on this machine: node %s: address %s is not configured on any interface; add the "
                                "address to an interface, or correct the node section\n",
                                c->node[self].name, text);
        }
}

/* Warns if the resource cannot start on this machine. Also warns if it replicates data through the default VRF
 * while the node's address is in another VRF. */
static void check_resource_on_node(const struct config_node *n, const struct config_group *g,
                                   const struct config_resource *r)
{
        const char *kind = config_resource_type_name(r->kind);
        const struct ip *own = config_node_local_ip(n);
        char text[IP_TEXT_SIZE], obstacle[OBSTACLE_TEXT_SIZE];

        if (cli_find_missing_device(n, g, r, own && cli_is_local_address(ip_format(own, text)), obstacle))
                fprintf(stderr, "on this machine: group %s: %s %s: %s\n", g->name, kind, r->name, obstacle);
        if (r->kind == RESOURCE_DRBD && r->drbd.link > 1 && (size_t)r->drbd.link <= n->address_count)
                own = config_local_ip(n, &n->address[r->drbd.link - 1]);
        if ((config_type_is_replicated(r->kind) || r->kind == RESOURCE_GLUSTER) && vrf_for_local_address(own))
                fprintf(stderr,
                        "on this machine: group %s: %s %s replicates through the default VRF, but the node's address %s is in another VRF; use an address in the default VRF\n",
                        g->name, kind, r->name, ip_format(own, text));
}

static void check_resources_on_node(const struct config *c, int self)
{
        for (size_t g = 0; self >= 0 && g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (memchr(c->group[g].node, self, c->group[g].node_count))
                                check_resource_on_node(&c->node[self], &c->group[g],
                                                       &c->group[g].resource[i]);
}

/* Warns about missing disk encryption key files of the group's file systems. */
static void check_disk_keys(const struct config_group *g)
{
        struct stat st;

        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                if (r->kind != RESOURCE_FILESYSTEM || !r->filesystem.key[0])
                        continue;
                if (is_file_missing(r->filesystem.key))
                        fprintf(stderr,
                                "on this machine: filesystem %s: the key file %s is missing; copy the file that unlocks the encrypted disk to this machine, or correct the 'key' setting\n",
                                r->name, r->filesystem.key);
                else if (stat(r->filesystem.key, &st) == 0 && st.st_mode & 077)
                        fprintf(stderr, "filesystem %s: other users can read %s; run: chmod 600 %s\n",
                                r->name, r->filesystem.key, r->filesystem.key);
        }
}

/* Warns about mirrored directories that are missing. A missing directory prevents the group from starting on
 * any node, and stops the group if it is running. */
static void check_mirror_dirs_exist(const struct config_group *g, int self)
{
        bool here = self >= 0 && memchr(g->node, self, g->node_count);
        struct stat st;

        for (size_t i = 0; here && i < g->resource_count; i++) {
                const char *path = g->resource[i].name;
                if (g->resource[i].kind != RESOURCE_MIRROR || is_access_denied(path))
                        continue;
                if (is_file_missing(path))
                        fprintf(stderr,
                                "on this machine: mirror %s: the directory does not exist; run: mkdir -p %s\n",
                                path, path);
                else if (stat(path, &st) == 0 && !S_ISDIR(st.st_mode))
                        fprintf(stderr,
                                "on this machine: mirror %s: this path is not a directory; only directories can be mirrored, so correct the path of the mirror section\n",
                                path);
                else
                        cli_check_mirror_contents(&g->resource[i]);
        }
}

/* Warns about Unix users and groups in an access list that do not exist on this machine. These are not
 * errors, because the account may exist on another node or be created later. */
static void check_accounts_exist(const char *what, const struct config_access_entry *list, size_t count)
{
        for (size_t i = 0; i < count; i++)
                if (list[i].id == -1 && strcmp(list[i].name, ACCESS_EVERYBODY) != 0)
                        fprintf(stderr,
                                "on this machine: %s: %s is not listed in /etc/%s, so the entry has no effect here; create the account, or use the numeric ID for an account from a directory service such as LDAP\n",
                                what, list[i].name, list[i].name[0] == '@' ? "group" : "passwd");
}

static void check_web_files(const struct config_web *w)
{
        const char *const path[] = {w->certificate, w->key, w->users};
        struct stat st;

        for (size_t i = 0; i < sizeof(path) / sizeof(path[0]); i++)
                if (path[i][0] && is_file_missing(path[i]))
                        fprintf(stderr, "on this machine: web section: %s is missing%s\n", path[i],
                                path[i] == w->users
                                        ? "; create its entries with 'haven password NAME'"
                                        : "; install the file, or correct its path in the web section");
                else if (path[i][0] && stat(path[i], &st) == 0 && S_ISREG(st.st_mode) && st.st_size == 0)
                        fprintf(stderr,
                                "on this machine: web section: %s is empty; if it is the certificate or the key, install that file; if it is the password file, add a user with 'haven password NAME'\n",
                                path[i]);
}

bool cli_check_referenced_files(const struct config *c, bool installed)
{
        char host[HOST_NAME_MAX + 1] = "";
        int self = gethostname(host, sizeof(host) - 1) == 0 ? config_find_node_by_hostname(c, host) : -1;
        bool good = validate_key_file(c, installed);

        for (size_t i = 0; i < c->fence_count; i++)
                good &= validate_secret_file("fence", c->fence[i].name, c->fence[i].password_file, true);
        for (size_t i = 0; i < c->alert_count; i++) {
                if (c->alert[i].argv && is_file_missing(c->alert[i].argv[0]))
                        fprintf(stderr,
                                "on this machine: alert %s: %s is missing; install the program or correct its path\n",
                                c->alert[i].name, c->alert[i].argv[0]);
                good &= validate_secret_file("alert", c->alert[i].name, c->alert[i].secret_file, false);
        }
        for (size_t i = 0; i < c->group_count; i++) {
                check_disk_keys(&c->group[i]);
                check_mirror_dirs_exist(&c->group[i], self);
        }
        check_heartbeat_addresses(c, self);
        check_resources_on_node(c, self);
        cli_check_ping_targets(c, self);
        cli_check_ip_forwarding(c, self);
        cli_check_services(c, self);
        check_web_files(&c->web);
        check_accounts_exist("operators", c->operators, c->operator_count);
        check_accounts_exist("viewers", c->viewers, c->viewer_count);
        check_accounts_exist("lockers", c->lockers, c->locker_count);
        cli_check_databases(c);
        return good;
}
