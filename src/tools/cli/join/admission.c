/* Decides which server `haven invite` allows to join the cluster. That server is either a node that is
 * already configured, or a new node that is added to the configuration. */
#include "tools/cli/connection.h"
#include "tools/cli/join/config_edit.h"
#include "tools/cli/join/invite.h"

#include "base/text.h"
#include "config/parser/source_file.h"

#include <stdlib.h>
#include <string.h>

static void on_config_error(void *user, const char *file, int line, const char *text)
{
        config_print_error(stderr, file, line, text);
}

static bool node_addresses_match(const struct config_node *n, char *const *address, int count)
{
        struct ip ip;

        for (int i = 0; i < count; i++)
                if (i >= (int)n->address_count || ip_parse(address[i], &ip) != 0 ||
                    !ip_equal(&ip, &n->address[i]))
                        return false;
        return true;
}

/* Replaces `invite->config` with a configuration that includes the new node. The file on disk is not changed yet.
 * On failure, prints the reason and returns false. */
static bool add_node_to_config(struct invitation *invite, const char *name, char *const *address,
                               size_t count)
{
        char why[SOURCE_REASON_SIZE];
        struct ip ip;

        for (size_t i = 0; i < count; i++)
                if (ip_parse(address[i], &ip) != 0) {
                        cli_fail("'%s' is not an IP address; specify the address of the new server, such "
                                 "as 192.168.0.2",
                                 address[i]);
                        return false;
                }
        invite->old_text = config_source_read_file(invite->path, why);
        if (!invite->old_text) {
                cli_fail("%s: %s", invite->path, why);
                return false;
        }
        invite->text = join_add_node_to_config(invite->config, invite->old_text, name, address, count);
        struct config *with = config_parse(invite->text, invite->path, on_config_error, NULL);
        if (!with) {
                cli_fail(
                        "adding node %s would cause the errors above; nothing was changed; correct those errors and repeat the command",
                        name);
                return false;
        }
        config_free(invite->config);
        invite->config = with;
        return true;
}

/* Checks that growing the cluster to `nodes` nodes does not require a different arbiter (quorum tiebreaker)
 * from the one that havend is running with. For example, a cluster with an odd number of nodes must have no
 * arbiter. Only `haven apply` can change the arbiter. On failure, prints the reason and returns
 * false. */
static bool check_arbiter_unchanged(const struct invitation *invite, size_t nodes)
{
        const struct config *c = invite->config;
        const char *wants = config_arbiter_type_name(nodes % 2 ? ARBITER_NONE : c->arbiter.type);
        json_t *answer = cli_request_quietly(invite->socket, "status"),
               *quorum = json_object_get(json_object_get(answer, "view"), "quorum");
        const char *runs = json_string_value(json_object_get(quorum, "arbiter"));
        bool stays = !runs || strcmp(runs, wants) == 0;

        if (!stays)
                cli_fail(
                        "havend is running with arbiter %s, but %zu nodes require arbiter %s. Add the node to %s and %s the 'arbiter' section, run 'haven apply', and repeat this command at once",
                        runs, nodes, wants, invite->path, nodes % 2 ? "remove" : "adjust");
        json_decref(answer);
        return stays;
}

/* Makes `name` the only node that may join with this invitation, and adds it to the configuration if
 * necessary. On failure, prints the reason and returns false. */
static bool select_named_node(struct invitation *invite, const char *name, char *const *address, int count)
{
        struct ip ip;

        invite->invited_node = config_find_node_by_hostname(invite->config, name);
        if (invite->invited_node < 0 && ip_parse(name, &ip) == 0) {
                cli_fail("'%s' is an address; specify the name of the new server first, as in 'haven "
                         "invite web2 %s'",
                         name, name);
                return false;
        }
        if (!text_is_valid_name(name) || strlen(name) >= NAME_SIZE) {
                cli_fail("'%s' is not a valid node name: use up to 31 letters, digits, '.', '_' or '-'",
                         name);
                return false;
        }
        if (invite->invited_node < 0 && count == 0) {
                cli_fail("%s has no node '%s'; to add it, specify its address, as in 'haven invite %s "
                         "192.168.0.2'",
                         invite->path, name, name);
                return false;
        }
        if (!check_arbiter_unchanged(invite, invite->config->node_count + (invite->invited_node < 0)))
                return false;
        if (invite->invited_node < 0 && !add_node_to_config(invite, name, address, (size_t)count))
                return false;
        invite->invited_node = config_find_node_by_hostname(invite->config, name);
        if (node_addresses_match(&invite->config->node[invite->invited_node], address, count))
                return true;
        cli_fail("%s already has node %s with a different address; change the address in the file "
                 "first, or omit the address from this command",
                 invite->path, name);
        return false;
}

bool invite_select_node(struct invitation *invite, const struct arguments *a, const char *self)
{
        if (config_find_node(invite->config, self) < 0)
                cli_fail("%s has no node '%s'; specify the local node with -n", invite->path, self);
        else if (a->count > 0 && config_hostname_matches(self, a->positional[0]))
                cli_fail("cannot invite %s: it is the local node; specify the name of the new server", self);
        else if (a->count > 0)
                return select_named_node(invite, a->positional[0], a->positional + 1, a->count - 1);
        else if (invite->config->node_count == 1)
                cli_fail("%s has no other node; specify the name and address of the new server, as in "
                         "'haven invite web2 192.168.0.2'",
                         invite->path);
        else
                return check_arbiter_unchanged(invite, invite->config->node_count);
        return false;
}

/* Returns true if a node with this name is already online in the cluster. */
static bool is_node_online(const struct invitation *invite, const char *name)
{
        json_t *answer = cli_request_quietly(invite->socket, "status"), *node;
        bool online = false;
        size_t i;

        json_array_foreach(json_object_get(json_object_get(answer, "view"), "nodes"), i, node)
        {
                const char *node_name = json_string_value(json_object_get(node, "name"));
                const char *state = json_string_value(json_object_get(node, "state"));
                online |= node_name && state && strcmp(node_name, name) == 0 && strcmp(state, "offline") != 0;
        }
        json_decref(answer);
        return online;
}

int invite_authorize_host(const struct invitation *invite, const char *host, char *why, size_t size)
{
        const struct config *c = invite->config;
        const char *self = c->node[invite->self].name;
        int node = config_find_node_by_hostname(c, host);

        if (invite->invited_node >= 0 && node != invite->invited_node)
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
