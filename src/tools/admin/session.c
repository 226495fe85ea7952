/* The client side of haven-admin's protocol: connects to the other nodes and sends them requests, which
 * server.c answers. */
#include "tools/admin/session.h"

#include "api/view_json.h"
#include "base/json.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"

#include <stdlib.h>
#include <unistd.h>

static bool is_node_online(const json_t *status, const char *name)
{
        const json_t *node = view_json_find(status, "nodes", name);

        return node && !json_has_string(node, "state", "offline");
}

struct admin_session *admin_session_new(const char *run_dir, char why[static ADMIN_ERROR_SIZE])
{
        struct admin_session *s = config_xcalloc(1, sizeof(*s));
        json_auto_t *response = admin_daemon_request(run_dir, json_pack("{s:s}", "command", "status"), why);

        s->run_dir = run_dir;
        s->config = response ? admin_load_running_config(run_dir, why) : nullptr;
        s->status = json_incref(json_object_get(response, "view"));
        s->self = s->config ? config_find_node(s->config, json_get_string(s->status, "self")) : -1;
        if (s->self < 0) {
                if (s->config)
                        admin_fail(why, "this node is not in the configuration that is in effect");
                admin_session_free(s);
                return nullptr;
        }
        s->count = (int)s->config->node_count;
        for (int i = 0; i < s->count; i++) {
                struct session_node *n = &s->node[i];
                n->name = s->config->node[i].name;
                n->online = i == s->self || is_node_online(s->status, n->name);
                text_copy(n->error, ADMIN_ERROR_SIZE, n->online ? "" : "the node is offline");
        }
        return s;
}

void admin_session_free(struct admin_session *s)
{
        if (!s)
                return;
        for (int i = 0; i < s->count; i++) {
                channel_close(s->node[i].connection);
                json_decref(s->node[i].response);
        }
        json_decref(s->status);
        config_free(s->config);
        free(s);
}

static void append_node_error(const struct session_node *n, char why[static ADMIN_ERROR_SIZE])
{
        admin_fail(why, "%s%snode %s: %s", why, why[0] ? "\n" : "", n->name, n->error);
}

/* Makes one connection attempt for each online node that is not connected yet. Returns true if all of them
 * are connected. */
static bool connect_remaining_nodes(struct admin_session *s, bool to_self, char why[static ADMIN_ERROR_SIZE])
{
        why[0] = '\0';
        for (int i = 0; i < s->count; i++) {
                struct session_node *n = &s->node[i];
                if (n->connection || !n->online || (i == s->self && !to_self))
                        continue;
                n->connection = admin_channel_connect(s->config, s->self, i, n->error);
                if (!n->connection)
                        append_node_error(n, why);
        }
        return why[0] == '\0';
}

bool admin_session_connect(struct admin_session *s, bool to_self, char why[static ADMIN_ERROR_SIZE])
{
        /* Retry for several heartbeat intervals. The other nodes open their administration port only on
         * request. That request is attached to a heartbeat, and may be queued behind other such
         * attachments. */
        instant until =
                instant_add(instant_now(), span_max(span_s(5), span_multiply(s->config->heartbeat, 8)));

        if (to_self && s->config->apply == APPLY_NO)
                return admin_fail(why, "this command is turned off by the setting 'apply = no'");
        do {
                if (!admin_request_daemon_operation(s->run_dir, "listen", why))
                        return false;
                if (connect_remaining_nodes(s, to_self, why))
                        return true;
                usleep(100000);
        } while (instant_before(instant_now(), until));
        return admin_fail(
                why,
                "%s\ncheck that the firewall allows that port between the nodes, and that each node "
                "runs a release with 'haven apply'",
                why);
}

static bool receive_response(struct session_node *n)
{
        json_decref(n->response);
        n->response = n->connection ? admin_channel_receive(n->connection) : nullptr;
        if (n->response && !json_object_get(n->response, "error"))
                return true;
        if (n->response) {
                admin_fail(n->error, "%s", json_get_string(n->response, "error"));
        } else if (n->connection) {
                admin_fail(n->error, "the connection was lost");
                channel_close(n->connection);
                n->connection = nullptr;
        }
        json_decref(n->response);
        n->response = nullptr;
        return false;
}

json_t *admin_session_request(struct admin_session *s, int node, json_t *request,
                              char why[static ADMIN_ERROR_SIZE])
{
        struct session_node *n = &s->node[node];

        if (n->connection)
                admin_channel_send(n->connection, request);
        json_decref(request);
        why[0] = '\0';
        if (!receive_response(n))
                append_node_error(n, why);
        return n->response;
}

bool admin_session_request_all(struct admin_session *s, json_t *request, char why[static ADMIN_ERROR_SIZE])
{
        for (int i = 0; i < s->count; i++)
                if (s->node[i].connection)
                        admin_channel_send(s->node[i].connection, request);
        json_decref(request);
        why[0] = '\0';
        for (int i = 0; i < s->count; i++)
                if (s->node[i].connection && !receive_response(&s->node[i]))
                        append_node_error(&s->node[i], why);
        return why[0] == '\0';
}

bool admin_session_lock(struct admin_session *s, char why[static ADMIN_ERROR_SIZE])
{
        /* All sessions lock the nodes in the same order, so that they cannot deadlock. */
        for (int i = 0; i < s->count; i++)
                if (s->node[i].connection &&
                    !admin_session_request(s, i, json_pack("{s:s}", "op", "lock"), why))
                        return false;
        return true;
}
