/* `haven invite`: admits one new server to the cluster with a one-time token that is valid for a limited
 * time. The helper haven-join (helper_main.c) handles the network. */
#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/file.h"
#include "base/instant.h"
#include "base/json.h"
#include "base/net/ip.h"
#include "base/net/vrf.h"
#include "base/system/systemd.h"
#include "base/text.h"
#include "config/config.h"
#include "config/node_overrides.h"
#include "config/parser/parser.h"
#include "config/parser/source_file.h"
#include "net/heartbeat/voting_key.h"
#include "state/state_file.h"
#include "tools/cli/cli.h"
#include "tools/cli/connection.h"
#include "tools/cli/join/bundle.h"
#include "tools/cli/join/config_edit.h"
#include "tools/cli/join/files.h"
#include "tools/cli/join/ipc.h"
#include "tools/cli/join/join.h"
#include "tools/cli/join/needs.h"
#include "tools/cli/join/token.h"
#include "tools/cli/json_result.h"
#include "tools/cli/offline.h"
#include "tools/cli/tools.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <netinet/tcp.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

struct invitation {
        const char *socket, *path;
        struct config *config; /* the configuration, including the new node */
        /* the text of the main configuration file before the new node was added; NULL if the node was already
         * configured */
        char *old_text;
        char *text;
        int self;
        /* the invited node, as an index into `config->node`; -1 admits any configured node */
        int invited_node;
        bool for_witness;               /* The invited machine becomes the witness instead of a node. */
        const struct join_offer *offer; /* NULL for `haven invite` */
        json_t *needs;                  /* NULL if this machine cannot describe them */
        char guest[IP_TEXT_SIZE];       /* the address that has used the token, or "" */
        bool was_interrupted;           /* The guest's last attempt has not succeeded. */
        int listen_fd;
        span lifetime;
        instant expires;
        char address[IP_TEXT_SIZE + 12]; /* this node's address, as the user must type it for `haven join` */
};

/* --- Admission --- */

/* Decides which server `haven invite` allows to join the cluster. That server is either a node that is
 * already configured, or a new node that is added to the configuration. */

static bool node_addresses_match(const struct config_node *n, char *const *address, int count)
{
        struct ip ip;

        for (int i = 0; i < count; i++)
                if (i >= (int)n->address_count || ip_parse(address[i], &ip) != 0 ||
                    !ip_equal(&ip, &n->address[i]))
                        return false;
        return true;
}

/* Replaces `invite->config` with a configuration that includes the new node. The file on disk is not changed yet. */
static enum cli_status add_node_to_config(struct invitation *invite, const char *name, char *const *address,
                                          size_t count)
{
        char why[SOURCE_REASON_SIZE];
        struct ip ip;

        for (size_t i = 0; i < count; i++)
                if (ip_parse(address[i], &ip) != 0)
                        return cli_fail(
                                "'%s' is not an IP address; specify the address of the new server, such "
                                "as 192.168.0.2",
                                address[i]);
        invite->old_text = config_source_read_file(invite->path, why);
        if (!invite->old_text)
                return cli_fail("%s: %s", invite->path, why);
        invite->text = join_add_node_to_config(invite->config, invite->old_text, name, address, count);
        struct config *with = config_parse(invite->text, invite->path, config_error_to_stderr, nullptr);
        if (!with)
                return cli_fail(
                        "adding node %s would cause the errors above; nothing was changed; correct those errors and repeat the command",
                        name);
        config_free(invite->config);
        invite->config = with;
        return CLI_OK;
}

/* Checks that growing the cluster to `nodes` nodes does not require a different arbiter (quorum tiebreaker)
 * from the one that havend is running with. For example, a cluster with an odd number of nodes must have no
 * arbiter. Only `haven apply` can change the arbiter. */
static enum cli_status check_arbiter_unchanged(const struct invitation *invite, size_t nodes)
{
        const struct config *c = invite->config;
        const char *wants = config_arbiter_type_name(nodes % 2 ? ARBITER_NONE : c->arbiter.type);
        json_auto_t *answer = cli_request_quietly(invite->socket, "status");
        const json_t *quorum = json_object_get(json_object_get(answer, "view"), "quorum");
        const char *runs = json_string_value(json_object_get(quorum, "arbiter"));

        if (!runs || strcmp(runs, wants) == 0)
                return CLI_OK;
        return cli_fail(
                "havend is running with arbiter %s, but %zu nodes require arbiter %s. Add the node to %s and %s the 'arbiter' section, run 'haven apply', and repeat this command at once",
                runs, nodes, wants, invite->path, nodes % 2 ? "remove" : "adjust");
}

/* Makes `name` the only node that may join with this invitation, and adds it to the configuration if
 * necessary. */
static enum cli_status select_named_node(struct invitation *invite, const char *name, char *const *address,
                                         int count)
{
        struct ip ip;

        invite->invited_node = config_find_node_by_hostname(invite->config, name);
        if (invite->invited_node < 0 && ip_parse(name, &ip) == 0)
                return cli_fail("'%s' is an address; specify the name of the new server first, as in 'haven "
                                "invite web2 %s'",
                                name, name);
        if (!text_is_valid_name(name) || strlen(name) >= NAME_SIZE)
                return cli_fail(
                        "'%s' is not a valid node name: use up to 31 letters, digits, '.', '_' or '-'", name);
        if (invite->invited_node < 0 && count == 0)
                return cli_fail("%s has no node '%s'; to add it, specify its address, as in 'haven invite %s "
                                "192.168.0.2'",
                                invite->path, name, name);
        if (check_arbiter_unchanged(invite, invite->config->node_count + (invite->invited_node < 0)) !=
            CLI_OK)
                return CLI_FAILED;
        if (invite->invited_node < 0 && add_node_to_config(invite, name, address, (size_t)count) != CLI_OK)
                return CLI_FAILED;
        invite->invited_node = config_find_node_by_hostname(invite->config, name);
        if (node_addresses_match(&invite->config->node[invite->invited_node], address, count))
                return CLI_OK;
        return cli_fail("%s already has node %s with a different address; change the address in the file "
                        "first, or omit the address from this command",
                        invite->path, name);
}

/* Selects the invited node from the command's arguments. `self` is this node's name. */
static enum cli_status invite_select_node(struct invitation *invite, const struct arguments *a,
                                          const char *self)
{
        if (config_find_node(invite->config, self) < 0)
                return cli_fail("%s has no node '%s'; specify the local node with -n", invite->path, self);
        if (a->given[OPTION_WITNESS] && invite->config->arbiter.type != ARBITER_WITNESS)
                return cli_fail(
                        "%s has no witness; add a section such as 'arbiter witness { address = {192.168.0.9} }'",
                        invite->path);
        if (a->given[OPTION_WITNESS] && a->count == 0)
                return CLI_OK;
        if (a->count > 0 && config_hostname_matches(self, a->positional[0]))
                return cli_fail("cannot invite %s: it is the local node; specify the name of the new server",
                                self);
        if (a->count > 0)
                return select_named_node(invite, a->positional[0], a->positional + 1, a->count - 1);
        if (invite->config->node_count == 1)
                return cli_fail("%s has no other node; specify the name and address of the new server, as in "
                                "'haven invite web2 192.168.0.2'",
                                invite->path);
        return check_arbiter_unchanged(invite, invite->config->node_count);
}

/* Returns true if a node with this name is already online in the cluster. */
static bool is_node_online(const struct invitation *invite, const char *name)
{
        json_auto_t *answer = cli_request_quietly(invite->socket, "status");
        const json_t *node = view_json_find(json_object_get(answer, "view"), "nodes", name);

        return node && !json_has_string(node, "state", "offline");
}

/* Decides whether the machine with the host name `host` may join. If so, returns the index of its node in
 * `invite->config`, or NODES_MAX for the witness. Otherwise writes the reason to `why` and returns -1. */
static int invite_authorize_host(const struct invitation *invite, const char *host, char *why, size_t size)
{
        const struct config *c = invite->config;
        const char *self = c->node[invite->self].name;
        int node = config_find_node_by_hostname(c, host);

        if (invite->for_witness && node < 0)
                return NODES_MAX;
        if (invite->for_witness)
                snprintf(
                        why, size,
                        "%s invited a witness, but '%s' is a node of the cluster; run the join command on a third machine",
                        self, host);
        else if (invite->invited_node >= 0 && node != invite->invited_node)
                snprintf(why, size,
                         "%s invited %s, but the host name of the joining machine is '%s'; run 'hostnamectl "
                         "set-hostname %s' on the joining machine, then repeat the join command",
                         self, c->node[invite->invited_node].name, host, c->node[invite->invited_node].name);
        else if (node < 0)
                snprintf(why, size,
                         "cluster %s has no node '%s' (the host name of the joining machine); rename the "
                         "machine with 'hostnamectl set-hostname' and repeat the join command, or on %s "
                         "run 'haven invite %s ADDRESS'",
                         c->cluster, host, self, host);
        else if (node == invite->self)
                snprintf(
                        why, size,
                        "the joining machine has the same host name as the inviting node ('%s'); rename the joining machine",
                        host);
        else if (is_node_online(invite, c->node[node].name))
                snprintf(
                        why, size,
                        "node %s is already online in the cluster; check whether two machines have the same host name",
                        c->node[node].name);
        else
                return node;
        return -1;
}

/* --- The bundle --- */

/* Builds the join bundle that `haven invite` sends to a new server: the cluster key and the configuration
 * files. */

/* Returns true if the cluster has ever had a leader, which means that it has already been started. A node
 * that joins such a cluster must not run `haven init`, but waits until the other nodes accept it as a
 * voter. */
static bool invite_is_cluster_started(const struct invitation *invite)
{
        json_auto_t *answer = cli_request_quietly(invite->socket, "status");
        const char *leader = json_string_value(json_object_get(json_object_get(answer, "view"), "leader"));
        bool led = leader && leader[0];
        char text[STATE_ERROR_SIZE];
        struct persistent_state s;

        return led || (state_load(CLI_STATE_DIR, &s, text) == 0 && s.document.version.n > 0);
}

/* Returns whether every user can enter the directories above `path`. The joining node's directories are public,
 * so any other file needs a private mode there. */
static bool is_in_public_directory(const char *path)
{
        char real[PATH_MAX];
        struct stat st;

        if (!realpath(path, real))
                return false;
        for (char *directory = dirname(real); directory[1]; directory = dirname(directory))
                if (stat(directory, &st) == -1 || !(st.st_mode & S_IXOTH))
                        return false;
        return true;
}

/* Reads a whole file. Returns its contents, which the caller frees, or NULL if the file cannot be read or is
 * too large. */
static uint8_t *read_whole_file(const char *path, size_t *ret_n, uint16_t *ret_mode)
{
        struct stat st;
        char *bytes;
        ssize_t n = stat(path, &st) == 0 ? file_read_all(path, JOIN_MESSAGE_SIZE_MAX, &bytes) : -1;

        if (n < 0)
                return nullptr;
        *ret_n = (size_t)n;
        *ret_mode = (uint16_t)(st.st_mode & (is_in_public_directory(path) ? 0644 : 0600));
        return (uint8_t *)bytes;
}

/* Names an included file relative to the directory of the main configuration file `first`. A file outside
 * that directory keeps its full path. */
static void make_relative_name(const char *first, const char *path, char name[static PATH_SIZE])
{
        const char *slash = strrchr(first, '/');
        size_t n = slash ? (size_t)(slash + 1 - first) : 0;

        text_copy(name, PATH_SIZE, strncmp(first, path, n) == 0 ? path + n : path);
}

/* Adds the main configuration file and all files that it includes to `bundle`, the bundle for the joining node.
 * Returns false if a file cannot be read. */
static bool add_config_files(const struct invitation *invite, struct join_bundle *bundle)
{
        struct config_tree t;
        bool good = true;

        config_tree_init(&t, "root");
        config_tree_parse_file(&t, invite->path);
        for (size_t i = 0; i < t.file_count && good; i++) {
                struct join_file *f = &bundle->file[bundle->file_count];
                f->bytes = read_whole_file(t.file[i], &f->size, &f->mode);
                if (i > 0)
                        make_relative_name(invite->path, t.file[i], f->path);
                good = f->bytes != nullptr;
                bundle->file_count += good;
        }
        if (good && invite->text) {
                free((void *)bundle->file[0].bytes);
                bundle->file[0].bytes = (const uint8_t *)config_xstrdup(invite->text);
                bundle->file[0].size = strlen(invite->text);
        }
        config_tree_destroy(&t);
        return good;
}

/* Returns a file whose bytes the caller erases and frees. They are NULL if the cluster key cannot be read. */
static struct join_file read_key_for_guest(const struct invitation *invite)
{
        const struct config *c = invite->config;
        char text[KEY_FILE_SIZE_MAX], why[KEY_ERROR_SIZE];
        struct join_file key = {.mode = 0600};

        if (!invite->for_witness) {
                key.bytes = read_whole_file(c->key_path, &key.size, &key.mode);
        } else if (voting_key_export(c->cluster, c->key_path, text, why) > 0) {
                key.bytes = (const uint8_t *)config_xstrdup(text);
                key.size = strlen(text);
                sodium_memzero(text, sizeof(text));
        }
        return key;
}

/* Returns the encoded join bundle (the cluster key and the configuration files; see bundle.h) for `node`. The
 * caller frees it. Returns NULL if a file cannot be read or the bundle is too large. */
static uint8_t *invite_build_bundle(const struct invitation *invite, int node, size_t *ret_n)
{
        const struct config *c = invite->config;
        struct join_bundle bundle = {.cluster_started = invite_is_cluster_started(invite)};
        auto_free char *needs = json_dumps(invite->needs, JSON_COMPACT);
        uint8_t *bytes = nullptr;

        bundle.needs = (const uint8_t *)needs;
        bundle.needs_size = needs ? strlen(needs) : 0;
        text_copy(bundle.cluster, sizeof(bundle.cluster), c->cluster);
        text_copy(bundle.inviter, sizeof(bundle.inviter), c->node[invite->self].name);
        if (invite->for_witness)
                bundle.witness_port = c->arbiter.port;
        else
                text_copy(bundle.node, sizeof(bundle.node), c->node[node].name);
        bundle.key = read_key_for_guest(invite);
        if ((invite->for_witness || add_config_files(invite, &bundle)) && bundle.key.bytes)
                bytes = join_bundle_encode(&bundle, ret_n);
        for (size_t i = 0; i < bundle.file_count; i++)
                free((void *)bundle.file[i].bytes);
        if (bundle.key.bytes)
                sodium_memzero((void *)bundle.key.bytes, bundle.key.size);
        free((void *)bundle.key.bytes);
        return bytes;
}

/* --- The invitation --- */

#define INVITE_LIFETIME_DEFAULT span_s(10 * 60)
#define INVITE_LIFETIME_MAX     span_s(60 * 60)

/* Answers a join request `asks`, which has the form "HOST ADDRESS". Sends either the cluster key and the
 * configuration, or a refusal. Returns the index of the admitted node, or -1. */
static int answer_join_request(struct invitation *invite, int fd, char *asks)
{
        const char *host = text_sanitize(strsep(&asks, " "));
        char why[640];
        size_t n = 0;

        const char *address = asks ? asks : "";
        int node = invite_authorize_host(invite, host, why, sizeof(why));
        if (invite->guest[0] && strcmp(invite->guest, address) != 0) {
                snprintf(why, sizeof(why), "the token has been used from the address %s; ask for a new one",
                         invite->guest);
                node = -1;
        }
        uint8_t *bytes = node < 0 ? nullptr : invite_build_bundle(invite, node, &n);
        if (node >= 0 && !bytes)
                snprintf(why, sizeof(why),
                         "%s can no longer read its configuration; run 'haven check' on that node",
                         invite->config->node[invite->self].name);
        if (!bytes) {
                printf("%s sent the correct join token, but cannot join the cluster: %s\n", host, why);
                join_ipc_send_text(fd, JOIN_MSG_REFUSED, why);
                return -1;
        }
        join_ipc_send(fd, JOIN_MSG_BUNDLE, bytes, n);
        sodium_memzero(bytes, n);
        free(bytes);
        text_copy(invite->guest, sizeof(invite->guest), address);
        if (invite->offer && !invite->for_witness)
                printf("%s is being prepared; see its terminal\n", host);
        return node;
}

/* --- after the new server has joined --- */

/* Writes the configuration with the new node. Fails without writing if the file has changed since the
 * invitation was made. */
static bool write_updated_config(const struct invitation *invite)
{
        char path[PATH_MAX], why[SOURCE_REASON_SIZE];
        auto_free char *now = config_source_read_file(invite->path, why);
        bool same = now && strcmp(now, invite->old_text) == 0;
        struct stat st;

        if (!same)
                return false;
        /* Follow symbolic links, and keep the file's owner and mode. */
        if (!realpath(invite->path, path) || stat(path, &st) == -1 ||
            file_replace(path, invite->text, strlen(invite->text), st.st_mode & 07777) != 0)
                return false;
        return chown(path, st.st_uid, st.st_gid) == 0;
}

/* Puts the new configuration into effect. Returns false if havend is not running on this machine. Sets
 * *ret_everywhere if the other nodes have also received the configuration. */
static bool activate_new_config(const struct invitation *invite, bool *ret_everywhere)
{
        const char *socket = invite->socket;
        json_auto_t *status = cli_request_quietly(socket, "status"), *reloaded = nullptr;

        if (!status)
                return false;
        *ret_everywhere = invite->config->node_count > 2 && invite->config->apply == APPLY_YES &&
                          cli_apply_config_file(socket, invite->path);
        if (*ret_everywhere)
                return true;
        if (cli_request(socket, json_pack("{s:s}", "command", "reload"), CLI_COMMAND_TIMEOUT_S, &reloaded) ==
            CLI_OK)
                printf("%s\n", json_string_value(json_object_get(reloaded, "text")));
        return true;
}

/* Prints what the operator must do on the other existing nodes, which may not know the new node yet. */
static void print_peer_update_instructions(const struct invitation *invite, int node, bool runs,
                                           bool everywhere)
{
        const struct config *c = invite->config;

        for (int i = 0; i < (int)c->node_count; i++)
                if (i != invite->self && i != node && !everywhere)
                        printf("%s also needs the new configuration: scp -p %s %s:%s && ssh %s %s\n",
                               c->node[i].name, invite->path, c->node[i].name, invite->path, c->node[i].name,
                               runs ? "haven reload" : "'haven reload || systemctl start havend'");
        printf("if you use 'haven firewall', load its rules again on each node so that they include "
               "the new node: haven firewall | nft -f -\n");
}

static enum cli_status complete_join(const struct invitation *invite, int node)
{
        if (invite->for_witness) {
                puts("the witness has received its key");
                return CLI_OK;
        }
        const char *name = invite->config->node[node].name;
        bool led = invite_is_cluster_started(invite), runs = true, everywhere = false;

        printf("%s has received the configuration and the key%s\n", name,
               invite->text || invite->config->node_count < 3
                       ? ""
                       : "; run 'haven invite' again for each remaining node");
        if (invite->text && !write_updated_config(invite))
                return cli_fail(
                        "%s was modified in the meantime or is not writable, so the new node was not added to it. Copy the section 'node %s' into that file from the configuration on %s, then run 'haven reload'",
                        invite->path, name, name);
        if (invite->text) {
                printf("added node %s to %s\n", name, invite->path);
                runs = activate_new_config(invite, &everywhere);
                print_peer_update_instructions(invite, node, runs, everywhere);
        }
        if (!invite->offer && (!runs || !led))
                join_print_next_steps(!join_has_persistent_state());
        return CLI_OK;
}

/* --- waiting --- */

static enum cli_status wait_for_joining_node(struct invitation *invite, int fd)
{
        enum cli_status status = CLI_FAILED;
        char duration[DURATION_TEXT_SIZE];
        json_auto_t *sent_tree = nullptr;
        struct join_message m;
        int node = -1;

        for (bool over = false; !over; free(m.bytes)) {
                fflush(stdout);
                if (join_ipc_receive(fd, &m) != 0)
                        return cli_fail(
                                "haven-join exited unexpectedly; the invitation is canceled; run 'haven invite' again");
                if (m.type == JOIN_MSG_FETCH_FILES) {
                        join_send_files(fd, invite->needs, (const char *)m.bytes, &sent_tree);
                        continue;
                }
                char *text = text_sanitize((char *)m.bytes);
                invite->was_interrupted =
                        m.type == JOIN_MSG_CONNECTION_LOST || (m.type == JOIN_MSG_INSTALL_RESULT && text[0]);
                over = m.type != JOIN_MSG_WRONG_TOKEN && m.type != JOIN_MSG_REQUEST;
                if (m.type == JOIN_MSG_WRONG_TOKEN)
                        fprintf(stderr,
                                "haven: rejected a wrong token from %s; the new server must use the token in the 'haven join' command shown above\n",
                                text);
                else if (m.type == JOIN_MSG_REQUEST)
                        node = answer_join_request(invite, fd, text);
                else if (m.type == JOIN_MSG_INSTALL_RESULT && node >= 0 && !text[0])
                        status = complete_join(invite, node);
                else if (invite->was_interrupted && invite->offer)
                        printf("%s has not joined: %s\nWaiting for that server to repeat the same command.\n",
                               invite->guest,
                               m.type == JOIN_MSG_CONNECTION_LOST ? "the connection was lost" : text);
                else if (m.type == JOIN_MSG_INSTALL_RESULT)
                        cli_fail(
                                "the new server could not join: %s; for details, see the output of 'haven join' on that server",
                                text);
                else if (m.type == JOIN_MSG_CONNECTION_LOST)
                        cli_fail(
                                "the connection to %s was lost after that server received the key and the "
                                "configuration. Run 'haven check' on that server to see whether it installed them; nothing was changed on this node",
                                text);
                else if (m.type == JOIN_MSG_EXPIRED)
                        cli_fail(
                                "the invitation has expired: no server joined within %s; run 'haven %s' again for a new token",
                                duration_format(invite->lifetime, duration),
                                invite->offer ? "setup" : "invite");
                else
                        cli_fail(
                                "too many attempts to join with a wrong token; the invitation is canceled; run 'haven invite' again for a new token");
        }
        return status;
}

/* Accepted connections inherit these options, which detect within 15 s that the peer has lost its power. */
static void enable_keepalive(int fd)
{
        (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){5}, sizeof(int));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){2}, sizeof(int));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){5}, sizeof(int));
}

/* Opens the listening socket, bound to this node's first address only. The TCP port has the same number as
 * the UDP port of the heartbeats; if that port is unavailable, any free port is used. */
static enum cli_status open_listener(struct invitation *invite)
{
        const struct config_node *self = &invite->config->node[invite->self];
        struct sockaddr_storage address;
        char text[IP_TEXT_SIZE];
        socklen_t size;
        int yes = 1, error = 0;

        if (self->address_count == 0)
                return cli_fail(
                        "node %s has no IP address in %s; copy the configuration and the key to the new "
                        "server manually",
                        self->name, invite->path);
        const struct ip *own = config_node_local_ip(self);
        invite->listen_fd = socket(own->family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        /* Errors are ignored here, because bind() below then fails too and is checked. */
        vrf_bind(invite->listen_fd, vrf_for_local_address(own));
        setsockopt(invite->listen_fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
        enable_keepalive(invite->listen_fd);
        for (uint16_t port = invite->config->port;; port = 0) {
                size = ip_to_sockaddr(own, port, &address);
                error = bind(invite->listen_fd, (struct sockaddr *)&address, size) == -1 ? errno : 0;
                if (port == 0 || (error != EADDRINUSE && error != EACCES))
                        break;
        }
        if (!error && listen(invite->listen_fd, 8) == -1)
                error = errno;
        if (error)
                return cli_fail(
                        "cannot listen on %s, the address of node %s: %s; check that this machine has that address, and that no other 'haven invite' is running",
                        ip_format(own, text), self->name, strerror(error));
        struct ip ip;
        getsockname(invite->listen_fd, (struct sockaddr *)&address, &size);
        uint16_t port = ip_from_sockaddr((struct sockaddr *)&address, &ip);
        if (port == HAVEN_PORT)
                snprintf(invite->address, sizeof(invite->address), "%s", self->address_text[0]);
        else if (ip.family == AF_INET6) /* Quoted, because some shells expand brackets. */
                snprintf(invite->address, sizeof(invite->address), "'[%s]:%u'", self->address_text[0], port);
        else
                snprintf(invite->address, sizeof(invite->address), "%s:%u", self->address_text[0], port);
        return CLI_OK;
}

static void print_join_command(const struct invitation *invite, const char *word)
{
        const struct config *c = invite->config;
        const char *before = "";
        char duration[DURATION_TEXT_SIZE];

        if (invite->for_witness)
                fputs("the witness", stdout);
        for (int i = 0; !invite->for_witness && i < (int)c->node_count; i++)
                if (i != invite->self && (invite->invited_node < 0 || i == invite->invited_node)) {
                        printf("%s%s", before, c->node[i].name);
                        before = " or ";
                }
        printf(" can join cluster %s once within %s. Run this command on the new server:\n\n"
               "    haven join %s %s\n\n"
               "Waiting for the server to join. Press Ctrl-C to cancel the invitation.\n",
               c->cluster, duration_format(invite->lifetime, duration), invite->address, word);
        cli_result_print_progress(json_pack("{s:s, s:s}", "address", invite->address, "token", word));
}

/* haven-join sends one bundle, and then exits. */
static enum cli_status serve_attempt(struct invitation *invite, const char *word)
{
        char duration[24];
        char *argv[] = {"haven-join", "listen", duration, nullptr};
        pid_t pid;

        invite->was_interrupted = false;
        snprintf(duration, sizeof(duration), "%" PRId64 "us",
                 span_max(span_between(instant_now(), invite->expires), span_us(1)).us);
        int fd = join_start_helper(argv, invite->listen_fd, &pid);
        if (fd < 0)
                return cli_fail("cannot run haven-join: %s; check that haven is installed completely",
                                strerror(-fd));
        join_ipc_send_text(fd, JOIN_MSG_TOKEN, word);
        if (!invite->guest[0])
                print_join_command(invite, word);
        enum cli_status status = wait_for_joining_node(invite, fd);
        join_stop_helper(fd, pid);
        return status;
}

/* `haven invite` also works where the needs are unknown. */
static bool collect_needs(struct invitation *invite)
{
        const struct config *planned = invite->offer ? invite->offer->planned : invite->config;

        json_decref(invite->needs);
        invite->needs = invite->for_witness                      ? join_collect_witness_needs(planned)
                        : systemd_is_running() && geteuid() == 0 ? join_collect_needs(planned)
                                                                 : nullptr;
        if (invite->offer && invite->offer->starts_havend)
                json_object_set_new(invite->needs, "is_setup", json_true());
        return invite->needs || !invite->offer;
}

static enum cli_status run_invitation(struct invitation *invite)
{
        enum cli_status status;
        char word[JOIN_TOKEN_SIZE];

        if (!collect_needs(invite) || open_listener(invite) != CLI_OK)
                return CLI_FAILED;
        invite->guest[0] = '\0';
        join_token_generate(word);
        invite->expires = instant_add(instant_now(), invite->lifetime);
        do
                status = serve_attempt(invite, word);
        while (invite->offer && invite->was_interrupted);
        sodium_memzero(word, sizeof(word));
        close(invite->listen_fd);
        return status;
}

/* Checks that the cluster key exists. On the first node of a new cluster, creates a missing key as `haven
 * keygen` does. */
static enum cli_status ensure_cluster_key(const struct invitation *invite)
{
        const struct config *c = invite->config;
        char why[KEY_ERROR_SIZE];
        struct keyring keys = {.count = 1};

        int error = key_load(c->key_path, &keys, why);
        if (error == -ENOENT && !invite_is_cluster_started(invite)) {
                keys.count = 1;
                key_generate(1, &keys.key[0]);
                error = key_save(c->key_path, &keys);
                snprintf(why, sizeof(why), "%s: %s", c->key_path, strerror(-error));
                if (!error) {
                        printf("created the cluster key %s\n", c->key_path);
                        cli_result_mark_changed();
                }
        }
        key_wipe(&keys);
        return error ? cli_fail("%s", why) : CLI_OK;
}

static void free_invitation(struct invitation *invite)
{
        config_free(invite->config);
        json_decref(invite->needs);
        free(invite->old_text);
        free(invite->text);
}

enum cli_status join_invite(const struct arguments *a, const struct join_offer *offer)
{
        struct invitation invite = {.socket = a->socket,
                                    .path = cli_default_config_path(),
                                    .config = cli_load_config_file(nullptr),
                                    .invited_node = -1,
                                    .for_witness = !offer->node,
                                    .offer = offer,
                                    .lifetime = INVITE_LIFETIME_DEFAULT};
        enum cli_status status = CLI_FAILED;
        char self[NAME_SIZE];

        if (invite.config && sodium_init() != -1 && cli_get_local_node_name(a, invite.config, self) &&
            (!offer->node || select_named_node(&invite, offer->node, nullptr, 0) == CLI_OK) &&
            ensure_cluster_key(&invite) == CLI_OK) {
                invite.self = config_find_node(invite.config, self);
                status = cli_result_mark_changed_if_ok(run_invitation(&invite));
        }
        free_invitation(&invite);
        return status;
}

enum cli_status command_invite(const struct command *command, const struct arguments *a)
{
        const char *within = a->value[OPTION_WITHIN];
        struct invitation invite = {.socket = a->socket,
                                    .path = cli_default_config_path(),
                                    .invited_node = -1,
                                    .lifetime = INVITE_LIFETIME_DEFAULT};
        enum cli_status status = CLI_FAILED;
        char self[NAME_SIZE];

        if (within && (span_parse(within, &invite.lifetime) != 0 || invite.lifetime.us < span_s(1).us ||
                       invite.lifetime.us > INVITE_LIFETIME_MAX.us))
                return command_usage_error(
                        command, "--within: '%s' is not a duration between 1s and 1h, such as 30m", within);
        invite.config = cli_load_config_file(nullptr);
        if (!invite.config || sodium_init() == -1)
                return CLI_FAILED;
        if (cli_get_local_node_name(a, invite.config, self) &&
            invite_select_node(&invite, a, self) == CLI_OK && ensure_cluster_key(&invite) == CLI_OK) {
                invite.self = config_find_node(invite.config, self);
                invite.for_witness = a->given[OPTION_WITNESS] && a->count == 0;
                status = cli_result_mark_changed_if_ok(run_invitation(&invite));
                if (status == CLI_OK && a->given[OPTION_WITNESS] && !invite.for_witness) {
                        invite.for_witness = true;
                        status = run_invitation(&invite);
                }
        }
        free_invitation(&invite);
        return status;
}
