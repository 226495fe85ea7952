/* The client side of haven-admin's protocol: connects to the other nodes and sends them requests, which
 * server.c answers. */
#include "tools/admin/session.h"

#include "base/json.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"

#include <stdlib.h>
#include <unistd.h>

static bool is_online(const json_t *status, const char *name)
{
        const json_t *nodes = json_object_get(status, "nodes");

        for (size_t i = 0; i < json_array_size(nodes); i++)
                if (strcmp(json_get_string(json_array_get(nodes, i), "name"), name) == 0)
                        return strcmp(json_get_string(json_array_get(nodes, i), "state"), "offline") != 0;
        return false;
}

struct session *session_new(const char *run_dir, char why[static WHY_SIZE])
{
        struct session *s = memory_new(1, sizeof(*s));
        json_t *response = havend_ask(run_dir, json_pack("{s:s}", "command", "status"), why);

        s->run_dir = run_dir;
        s->config = response ? havend_config(run_dir, why) : NULL;
        s->status = json_incref(json_object_get(response, "view"));
        json_decref(response);
        s->self = s->config ? config_find_node(s->config, json_get_string(s->status, "self")) : -1;
        if (s->self < 0) {
                if (s->config)
                        admin_fail(why, "this node is not in the configuration that is in effect");
                session_free(s);
                return NULL;
        }
        s->count = (int)s->config->node_count;
        for (int i = 0; i < s->count; i++) {
                struct session_node *n = &s->node[i];
                n->name = s->config->node[i].name;
                n->online = i == s->self || is_online(s->status, n->name);
                text_copy(n->why, WHY_SIZE, n->online ? "" : "the node is offline");
        }
        return s;
}

void session_free(struct session *s)
{
        if (!s)
                return;
        for (int i = 0; i < s->count; i++) {
                wire_close(s->node[i].wire);
                json_decref(s->node[i].response);
        }
        json_decref(s->status);
        config_free(s->config);
        free(s);
}

static void add_failure(const struct session_node *n, char why[static WHY_SIZE])
{
        admin_fail(why, "%s%snode %s: %s", why, why[0] ? "\n" : "", n->name, n->why);
}

/* Makes one connection attempt for each online node that is not connected yet. Returns true if all of them
 * are connected. */
static bool connect_missing(struct session *s, bool to_self, char why[static WHY_SIZE])
{
        why[0] = '\0';
        for (int i = 0; i < s->count; i++) {
                struct session_node *n = &s->node[i];
                if (n->wire || !n->online || (i == s->self && !to_self))
                        continue;
                n->wire = channel_connect(s->config, s->self, i, n->why);
                if (!n->wire)
                        add_failure(n, why);
        }
        return why[0] == '\0';
}

bool session_connect(struct session *s, bool to_self, char why[static WHY_SIZE])
{
        /* Retry for several heartbeat intervals. The other nodes open their administration port only on
         * request. That request travels with the heartbeats, and may have to wait behind other messages that
         * do so too. */
        instant until = instant_add(instant_now(), span_max(span_s(5), span_times(s->config->heartbeat, 8)));

        if (to_self && s->config->apply == APPLY_NO)
                return admin_fail(why, "this command is turned off by the setting 'apply = no'");
        do {
                if (!havend_admin(s->run_dir, "listen", why))
                        return false;
                if (connect_missing(s, to_self, why))
                        return true;
                usleep(100000);
        } while (instant_before(instant_now(), until));
        return admin_fail(
                why,
                "%s\ncheck that the firewall allows that port between the nodes, and that each node "
                "runs a release with 'haven apply'",
                why);
}

static bool receive(struct session_node *n)
{
        json_decref(n->response);
        n->response = n->wire ? channel_receive(n->wire) : NULL;
        if (n->response && !json_object_get(n->response, "error"))
                return true;
        if (n->response) {
                admin_fail(n->why, "%s", json_get_string(n->response, "error"));
        } else if (n->wire) {
                admin_fail(n->why, "the connection was lost");
                wire_close(n->wire);
                n->wire = NULL;
        }
        json_decref(n->response);
        n->response = NULL;
        return false;
}

json_t *session_ask(struct session *s, int node, json_t *request, char why[static WHY_SIZE])
{
        struct session_node *n = &s->node[node];

        if (n->wire)
                channel_send(n->wire, request);
        json_decref(request);
        why[0] = '\0';
        if (!receive(n))
                add_failure(n, why);
        return n->response;
}

bool session_ask_all(struct session *s, json_t *request, char why[static WHY_SIZE])
{
        for (int i = 0; i < s->count; i++)
                if (s->node[i].wire)
                        channel_send(s->node[i].wire, request);
        json_decref(request);
        why[0] = '\0';
        for (int i = 0; i < s->count; i++)
                if (s->node[i].wire && !receive(&s->node[i]))
                        add_failure(&s->node[i], why);
        return why[0] == '\0';
}

bool session_lock(struct session *s, char why[static WHY_SIZE])
{
        /* All sessions lock the nodes in the same order, so that they cannot deadlock. */
        for (int i = 0; i < s->count; i++)
                if (s->node[i].wire && !session_ask(s, i, json_pack("{s:s}", "op", "lock"), why))
                        return false;
        return true;
}
