/* The part of `haven check` that looks on this machine for what the configuration names. */
#include "base/net/vrf.h"

#include "base/cleanup.h"
#include "base/json.h"
#include "base/path.h"
#include "base/secret.h"
#include "base/system/mount_table.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "config/resource_type.h"
#include "mirror/ipc.h"
#include "mirror/scan/detect.h"
#include "mirror/scan/pattern.h"
#include "monitor/check/icmp_socket.h"
#include "net/heartbeat/key.h"
#include "tools/cli/check/compose.h"
#include "tools/cli/check/obstacles.h"
#include "tools/cli/offline.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <linux/icmp.h>
#include <netinet/icmp6.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* --- systemd units --- */

/* Inspects the systemd units of services on this machine. It warns about units that are missing or masked. It
 * also warns about wrapper units that only start other units, because such a unit still appears healthy after
 * the actual server has failed. */

/* Returns the first template instance of `unit` (NAME@...) in the space-separated list `wants`, or NULL.
 * Modifies `wants`. For example, Debian's postgresql.service is a wrapper whose Wants= property lists the
 * instance postgresql@15-main.service. */
static const char *find_template_instance(const char *unit, char *wants)
{
        size_t n = strcspn(unit, ".");
        char *rest = wants;

        for (char *one; (one = strsep(&rest, " "));)
                if (strncmp(one, unit, n) == 0 && one[n] == '@')
                        return one;
        return nullptr;
}

static void check_systemd_unit(const struct config_group *g, const struct config_resource *r)
{
        char wants[2048], obstacle[OBSTACLE_TEXT_SIZE];
        json_auto_t *properties = nullptr;

        if (cli_find_missing_unit(r, &properties, obstacle))
                fprintf(stderr, "on this machine: group %s: service %s: %s\n", g->name, r->name, obstacle);
        const char *command = json_get_string(properties, "ExecStart");
        if (strstr(command, "docker-compose") || strstr(command, "docker compose"))
                fprintf(stderr,
                        "on this machine: group %s: service %s: haven does not control the containers that this unit starts, so they can run on two nodes; use a 'compose' section instead (see haven-compose(5))\n",
                        g->name, r->name);
        text_copy(wants, sizeof(wants), json_get_string(properties, "Wants"));
        const char *instance = strcmp(json_get_string(properties, "Type"), "oneshot") == 0
                                       ? find_template_instance(r->service.unit, wants)
                                       : nullptr;
        if (instance)
                fprintf(stderr,
                        "on this machine: group %s: service %s: %s only starts other units, so a failure of "
                        "the server would go unnoticed; name the server's own unit (%s) instead\n",
                        g->name, r->name, r->service.unit, instance);
}

/* Warns on stderr about systemd units that are missing or masked, or that only start other units. */
static void cli_check_services(const struct config *c, int self)
{
        for (size_t g = 0; self >= 0 && g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (c->group[g].resource[i].kind == RESOURCE_SERVICE &&
                            memchr(c->group[g].node, self, c->group[g].node_count))
                                check_systemd_unit(&c->group[g], &c->group[g].resource[i]);
}

/* --- Ping targets --- */

/* Warns about unresponsive ping targets, the hosts that `arbiter ping` uses as the quorum tiebreaker. It runs
 * only on a cluster node. All targets are probed at once, so the command waits for one round trip, or for
 * about a second if a target does not answer. */

#define PING_ATTEMPTS 3
#define PING_TIMEOUT  span_ms(350)

/* ICMP and ICMPv6 echo messages have the same layout. */
struct echo_message {
        uint8_t type, code;
        uint16_t checksum, id, sequence;
        int64_t cookie;
};

struct ping_test {
        const struct config_arbiter *arbiter;
        const struct ip *local_ip;
        /* the ICMP sockets for IPv4 and IPv6; a descriptor is negative if this user may not send ICMP */
        struct pollfd socket[2];
        int64_t cookie;
        unsigned unanswered; /* bit i: target i has not answered */
};

/* Returns true if this machine has one of the node's heartbeat addresses. On any other machine, a test ping
 * would not show whether the cluster's nodes can reach the ping targets. */
static bool is_cluster_node(const struct config *c, int self)
{
        for (int l = 0; self >= 0 && l < (int)c->link_count; l++) {
                const struct ip *own = config_link_local_ip(c, l, self);
                if (own && !ip_is_loopback(own) && cli_is_local_address(own))
                        return true;
        }
        return false;
}

static void send_echo_requests(const struct ping_test *test)
{
        for (size_t i = 0; i < test->arbiter->target_count; i++) {
                bool v6 = test->arbiter->target[i].family == AF_INET6;
                struct echo_message echo = {.type = v6 ? ICMP6_ECHO_REQUEST : ICMP_ECHO,
                                            .cookie = test->cookie};
                const struct ip *to = &test->arbiter->target[i];

                echo.checksum = v6 ? 0 : icmp_checksum(&echo, sizeof(echo));
                if (test->unanswered & 1U << i)
                        (void)vrf_send(test->socket[v6].fd, vrf_for_destination(to, test->local_ip), nullptr,
                                       to, &echo, sizeof(echo));
        }
}

/* Reads one reply from `fd`, and marks the target that sent it as having answered. The socket delivers only
 * echo replies. The cookie identifies replies to this process. The cookie is read from the end of the packet,
 * because the packet may or may not begin with an IP header. */
static void receive_reply(struct ping_test *test, int fd)
{
        uint8_t bytes[128];
        struct sockaddr_storage from;
        socklen_t size = sizeof(from);
        struct ip ip;
        ssize_t n = recvfrom(fd, bytes, sizeof(bytes), 0, (struct sockaddr *)&from, &size);

        if (n < (ssize_t)sizeof(struct echo_message) ||
            memcmp(bytes + n - sizeof(test->cookie), &test->cookie, sizeof(test->cookie)) != 0)
                return;
        ip_from_sockaddr((struct sockaddr *)&from, &ip);
        for (size_t i = 0; i < test->arbiter->target_count; i++)
                if (ip_equal(&test->arbiter->target[i], &ip))
                        test->unanswered &= ~(1U << i);
}

static void wait_for_replies(struct ping_test *test)
{
        instant end = instant_add(instant_now(), PING_TIMEOUT);

        for (instant now = instant_now(); test->unanswered && instant_before(now, end); now = instant_now()) {
                if (poll(test->socket, 2, (int)span_to_ms(span_between(now, end))) <= 0)
                        return;
                for (int i = 0; i < 2; i++)
                        if (test->socket[i].revents)
                                receive_reply(test, test->socket[i].fd);
        }
}

/* Warns on stderr about ping targets that do not answer. Sends packets only if this machine has an address of
 * the node `self`. */
static void cli_check_ping_targets(const struct config *c, int self)
{
        struct ping_test test = {.arbiter = &c->arbiter, .cookie = instant_now().us};
        char text[IP_TEXT_SIZE];

        if (c->arbiter.type != ARBITER_PING || !is_cluster_node(c, self))
                return;
        test.local_ip = config_node_local_ip(&c->node[self]);
        for (int i = 0; i < 2; i++)
                test.socket[i] =
                        (struct pollfd){.fd = icmp_socket_open(i ? AF_INET6 : AF_INET), .events = POLLIN};
        for (size_t i = 0; i < c->arbiter.target_count; i++)
                if (test.socket[c->arbiter.target[i].family == AF_INET6].fd >= 0)
                        test.unanswered |= 1U << i;
        for (int i = 0; test.unanswered && i < PING_ATTEMPTS; i++) {
                send_echo_requests(&test);
                wait_for_replies(&test);
        }
        for (size_t i = 0; i < c->arbiter.target_count; i++)
                if (test.unanswered & 1U << i)
                        fprintf(stderr,
                                "on this machine: arbiter ping: target %s does not answer; a node that reaches no target cannot "
                                "take over, so check the address, the route and the firewalls\n",
                                ip_format(&c->arbiter.target[i], text));
        for (int i = 0; i < 2; i++)
                cleanup_close(&test.socket[i].fd);
}

/* --- Mirrored directories --- */

/* Scans a mirrored directory and warns about content that cannot be replicated like ordinary files, such as
 * databases and disk images that are in use. */

/* Maximum number of files and directories that `haven check` examines in a mirrored directory, so that a
 * large tree does not keep the user waiting. */
#define SCAN_ENTRIES_MAX 10000
/* disk images and SQLite files smaller than this many bytes cause no warning */
#define WARN_FILE_SIZE_MIN 1048576

static bool is_disk_image_in_use(const FTSENT *e)
{
        if (!S_ISREG(e->fts_statp->st_mode) || e->fts_statp->st_size < WARN_FILE_SIZE_MIN)
                return false;
        auto_close int fd = open(e->fts_accpath, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

        return fd != -1 && detect_active_vm_image(fd);
}

static bool is_sqlite_database(const FTSENT *e)
{
        static const char magic[] = "SQLite format 3";
        char header[sizeof(magic)];

        if (e->fts_statp->st_size < WARN_FILE_SIZE_MIN)
                return false;
        auto_close int fd = open(e->fts_accpath, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

        return fd != -1 && read(fd, header, sizeof(header)) == sizeof(header) &&
               memcmp(header, magic, sizeof(magic)) == 0;
}

static void print_file_warning(const char *tree, const char *path, const char *what)
{
        char text[PATH_MAX];

        text_copy(text, sizeof(text), path);
        text_sanitize(text);
        fprintf(stderr, "on this machine: mirror %s: %s %s\n", tree, text, what);
}

/* The mount table is used, because the walk of a large tree ends before it has seen every entry. */
static void check_mount_points(const char *tree, const char *exclude)
{
        char root[PATH_MAX], inside[2 * PATH_MAX];
        struct mount_table t;

        if (!realpath(tree, root) || mount_table_read("/proc/self/mountinfo", &t) < 0)
                return;
        size_t n = strlen(root);
        for (const struct mount_entry *e = t.entry; e < t.entry + t.count; e++) {
                if (!path_is_within(e->point, root) || !e->point[n] || e != mount_find_by_path(&t, e->point))
                        continue;
                text_format(inside, sizeof(inside), "%s/" PATTERN_ANY_NAME, e->point + n + 1);
                if (!pattern_excludes(exclude, inside, false))
                        print_file_warning(tree, e->point,
                                           MOUNT_POINT_MESSAGE
                                           "; unmount it, or add it to the setting exclude");
        }
        mount_table_free(&t);
}

/* Names the patterns for which write_protect_is_possible() fails. */
static void check_write_protection(const char *tree, const char *exclude)
{
        char dir[PATH_MAX];
        struct stat st;

        for (const char *at = exclude; pattern_next_directory(exclude, &at, dir, sizeof(dir));) {
                if (dir[0] && (!pattern_excludes(exclude, dir, true) ||
                               (lstat(PATH_FORMAT("%s/%s", tree, dir), &st) == 0 && S_ISDIR(st.st_mode))))
                        continue;
                const char *pattern = at - 1;
                while (pattern > exclude && pattern[-1] != '\n')
                        pattern--;
                print_file_warning(
                        tree, PATH_FORMAT("exclude \"%.*s\"", (int)(at - 1 - pattern), pattern),
                        "turns off the replica's write protection, so local changes are only undone afterward; prefer patterns such as \"/logs/*\"");
        }
}

/* Warns on stderr about content of a mirrored directory that is not replicated like ordinary files. */
static void cli_check_mirror_contents(const struct config_resource *mirror)
{
        const char *path = mirror->name;
        struct mirror_options options;
        char *const paths[] = {(char *)path, nullptr};
        FTS *tree = fts_open(paths, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, nullptr);
        FTSENT *e;

        mirror_options_from_config(&mirror->mirror.options, &options);
        check_mount_points(path, options.exclude);
        check_write_protection(path, options.exclude);
        for (int i = 0; tree && i < SCAN_ENTRIES_MAX && (e = fts_read(tree)) != nullptr; i++) {
                bool directory = e->fts_info == FTS_D;
                if ((directory && strcmp(e->fts_name, ".haven") == 0) || /* skip haven's own working files */
                    (e->fts_level > 0 &&
                     pattern_excludes_entry(options.exclude, e->fts_path + strlen(path) + 1, directory))) {
                        fts_set(tree, e, FTS_SKIP);
                } else if (e->fts_info == FTS_F && is_disk_image_in_use(e)) {
                        print_file_warning(path, e->fts_path, ACTIVE_VM_IMAGE_MESSAGE);
                } else if (e->fts_info == FTS_F && is_sqlite_database(e)) {
                        print_file_warning(
                                path, e->fts_path,
                                "is an SQLite database; haven replicates it from temporary snapshots, which need free "
                                "disk space; see BUSY FILES in haven-mirror(5)");
                } else if (e->fts_info == FTS_D && detect_database_directory(AT_FDCWD, e->fts_path)) {
                        print_file_warning(path, e->fts_path, DATABASE_DIRECTORY_MESSAGE);
                        fts_set(tree, e, FTS_SKIP);
                }
        }
        if (tree)
                fts_close(tree);
}

/* --- Files and devices --- */

/* Verifies that the files and devices named in the configuration exist on this machine. Examples are the
 * cluster key, network interfaces and secret files. havend does not start without the key, but a missing
 * secret file would otherwise go unnoticed until it is needed. */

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
                if (own && !cli_is_local_address(own))
                        fprintf(stderr,
                                "on this machine: node %s: address %s is not configured on any interface; add the "
                                "address to an interface, or correct the node section\n",
                                c->node[self].name, ip_format(own, text));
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

        if (cli_find_missing_device(n, g, r, own && cli_is_local_address(own), obstacle) ||
            cli_find_lost_protection(r, obstacle))
                fprintf(stderr, "on this machine: group %s: %s %s: %s\n", g->name, kind, r->name, obstacle);
        if (r->kind == RESOURCE_ADDRESS)
                cli_check_source_address(n, g, r);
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

        for (size_t i = 0; i < ARRAY_SIZE(path); i++)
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
        cli_check_competing_units(c, self);
        cli_check_compose_projects(c, self);
        check_web_files(&c->web);
        check_accounts_exist("operators", c->operators, c->operator_count);
        check_accounts_exist("viewers", c->viewers, c->viewer_count);
        check_accounts_exist("lockers", c->lockers, c->locker_count);
        cli_check_databases(c, self);
        return good;
}
