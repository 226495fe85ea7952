/* Stores the node attributes and roles of OCF agents in notes (named strings that are replicated to all
 * nodes), and serves the queries of haven-crm. */
#include "resource/types/ocf/crm_tools.h"

#include "base/cleanup.h"
#include "base/net/socket.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/engine/exec/program.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define BOOT_NOTE   "boot/%s"
#define ROLE_NOTE   "role/%s/%s"
#define QUERIES_MAX 32 /* The maximum number of concurrent queries from the emulated Pacemaker tools. */
/* How often a waiting query checks whether attributes have been replicated between the nodes. */
#define POLL_INTERVAL span_ms(50)
/* How long a query may wait for the other nodes. After this time the reply is an error, so that the agent
 * never wrongly concludes that an attribute is not set. */
#define QUERY_TIMEOUT     span_s(20)
#define LIFETIME_FOREVER  "ever" /* The lifetime of an attribute that survives a restart of havend. */
#define QUERY_FIELD_COUNT 5

static const char *const tool_names[] = {"crm_master", "crm_attribute", "attrd_updater", "crm_node",
                                         "crm_mon",    "crm_resource",  "pacemakerd"};

struct crm_query {
        struct crm_tools *tools;
        int fd; /* -1 if this slot is free. */
        struct loop_watch *readable;
        instant since;
        /* What the reply is waiting for. After a change, this is the key of the attribute, which must reach
         * all online nodes. For a read it is "", and this node must first receive the attributes of all other
         * nodes. */
        char awaited_note[CRM_TEXT_SIZE];
        bool is_waiting;
        char text[CRM_TEXT_SIZE]; /* The request as received from haven-crm. */
};

struct crm_tools {
        struct resource_context *context;
        int fd;
        struct loop_watch *listener_watch;
        struct loop_timer *poll_timer;
        struct crm_query queries[QUERIES_MAX];
        char directory[PATH_MAX];
};

/* --- Attributes --- */

const char *crm_tools_get_note(const struct resource_context *context, const char *name_format, ...)
{
        char name[CRM_TEXT_SIZE];
        va_list args;

        va_start(args, name_format);
        vsnprintf(name, sizeof(name), name_format, args);
        va_end(args);
        return context->setup.notes->get(context->setup.user, name);
}

void crm_tools_put_note(const struct resource_context *context, const char *text, const char *name_format,
                        ...)
{
        char name[CRM_TEXT_SIZE];
        va_list args;

        va_start(args, name_format);
        vsnprintf(name, sizeof(name), name_format, args);
        va_end(args);
        (void)context->setup.notes->put(context->setup.user, name, text);
}

static void format_attribute_key(const char *node, const char *name, char text[static CRM_TEXT_SIZE])
{
        text_format(text, CRM_TEXT_SIZE, "attribute/%s/%s", node, name);
}

static bool was_set_since_havend_start(const struct resource_context *context, const char *node,
                                       const char *lifetime, size_t n)
{
        const char *boot = crm_tools_get_note(context, BOOT_NOTE, node);
        char now[24];

        text_copy(now, sizeof(now), boot ? boot : "");
        return strlen(now) == n && strncmp(lifetime, now, n) == 0;
}

static bool is_online(const struct resource_context *context, size_t node)
{
        return (int)node == context->setup.self || !context->setup.is_offline(context->setup.user, (int)node);
}

/* Returns true if the node is offline. The transient attributes of an offline node count as unset, as under
 * Pacemaker. Agents rely on this: they wait for the promotion score of a failed node to disappear before they
 * set a score for another node. */
static bool is_named_node_offline(const struct resource_context *context, const char *node)
{
        int n = config_find_node(context->setup.config, node);

        return n >= 0 && !is_online(context, (size_t)n);
}

const char *crm_tools_get_attribute(const struct resource_context *context, const char *node,
                                    const char *name)
{
        static char value[CRM_TEXT_SIZE];
        char full[CRM_TEXT_SIZE];

        format_attribute_key(node, name, full);
        const char *text = crm_tools_get_note(context, "%s", full);
        if (!text || !strchr(text, ' '))
                return nullptr;
        text_copy(value, sizeof(value), text);
        size_t n = strcspn(value, " ");
        bool ever = n == strlen(LIFETIME_FOREVER) && strncmp(value, LIFETIME_FOREVER, n) == 0;
        return ever || (was_set_since_havend_start(context, node, value, n) &&
                        !is_named_node_offline(context, node))
                       ? value + n + 1
                       : nullptr;
}

static int set_attribute(const struct resource_context *context, const char *lifetime, const char *node,
                         const char *name, const char *value)
{
        char full[CRM_TEXT_SIZE], text[CRM_TEXT_SIZE];
        const char *stamp = LIFETIME_FOREVER;

        format_attribute_key(node, name, full);
        if (!value)
                return context->setup.notes->put(context->setup.user, full, nullptr);
        if (strcmp(lifetime, LIFETIME_FOREVER) != 0 && strcmp(node, "*") != 0)
                stamp = crm_tools_get_note(context, BOOT_NOTE, node);
        text_format(text, sizeof(text), "%s %s", stamp ? stamp : "0", value);
        return context->setup.notes->put(context->setup.user, full, text);
}

void crm_tools_set_local_attribute(const struct resource_context *context, const char *name,
                                   const char *value)
{
        (void)set_attribute(context, "reboot", context->setup.config->node[context->setup.self].name, name,
                            value);
}

char crm_tools_get_role(const struct resource_context *context, const char *resource, const char *node)
{
        const char *text = crm_tools_get_note(context, ROLE_NOTE, resource, node);

        return text && text[0] ? text[0] : '-';
}

void crm_tools_set_role(const struct resource_context *context, const char *resource, char role)
{
        crm_tools_put_note(context, (char[]){role, '\0'}, ROLE_NOTE, resource,
                           context->setup.config->node[context->setup.self].name);
}

/* --- Queries --- */

static void close_query(struct crm_query *query)
{
        loop_watch_free(query->readable);
        close(query->fd);
        *query = (struct crm_query){.tools = query->tools, .fd = -1};
}

static void __attribute__((format(printf, 2, 3))) send_reply(struct crm_query *query, const char *format, ...)
{
        char text[8 * CRM_TEXT_SIZE];
        va_list args;

        va_start(args, format);
        int n = vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        (void)!send(query->fd, text, (size_t)n < sizeof(text) ? (size_t)n : sizeof(text) - 1,
                    MSG_NOSIGNAL | MSG_DONTWAIT);
        close_query(query);
}

/* Replies with a line such as "node alpha 1" for each node, and "role redis heartbeat:redis alpha p" for each
 * instance. */
static void send_cluster_status(struct crm_query *query)
{
        const struct resource_context *context = query->tools->context;
        const struct config *c = context->setup.config;
        char text[7 * CRM_TEXT_SIZE] = "";
        size_t used = 0;

        for (size_t i = 0; i < c->node_count; i++)
                if (c->node[i].name[0])
                        used += text_format(text + used, sizeof(text) - used, "node %s %d\n", c->node[i].name,
                                            is_online(context, i));
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++) {
                        const struct config_resource *r = &c->group[g].resource[i];
                        for (size_t n = 0; config_as_ocf(r)->promotable && n < c->group[g].node_count; n++) {
                                uint8_t node = c->group[g].node[n];
                                used += text_format(
                                        text + used, sizeof(text) - used, "role %s %s %s %c\n", r->name,
                                        config_as_ocf(r)->agent, c->node[node].name,
                                        is_online(context, node)
                                                ? crm_tools_get_role(context, r->name, c->node[node].name)
                                                : '-');
                        }
                }
        send_reply(query, "ok\n%s", text);
}

static void wait_until_replicated(struct crm_query *query, const char *node, const char *name)
{
        format_attribute_key(node, name, query->awaited_note);
        query->is_waiting = true;
        loop_timer_set(query->tools->poll_timer, SPAN_ZERO);
}

static void handle_query(struct crm_query *query)
{
        const struct resource_context *context = query->tools->context;
        char text[CRM_TEXT_SIZE], *rest = text, *field[QUERY_FIELD_COUNT] = {"", "", "", "", ""};

        text_copy(text, sizeof(text), query->text);
        for (size_t i = 0; rest && i < QUERY_FIELD_COUNT; i++)
                field[i] = i + 1 < QUERY_FIELD_COUNT ? strsep(&rest, "\n") : rest;
        if (strcmp(field[0], "view") == 0) {
                send_cluster_status(query);
        } else if (strcmp(field[0], "get") == 0) {
                const char *value = crm_tools_get_attribute(context, field[1], field[2]);
                if (value)
                        send_reply(query, "ok\n%s", value);
                else if (context->setup.notes->is_synced(context->setup.user))
                        send_reply(query, "none\n");
                else
                        query->is_waiting = true;
        } else if (strcmp(field[0], "put") == 0 || strcmp(field[0], "drop") == 0) {
                int error = set_attribute(context, field[3], field[1], field[2],
                                          field[0][0] == 'p' ? field[4] : nullptr);
                if (error)
                        send_reply(query, "error\n%s", strerror(-error));
                else
                        wait_until_replicated(query, field[1], field[2]);
        } else {
                send_reply(query, "error\nunknown request");
        }
}

static void poll_waiting_query(struct crm_query *query)
{
        const struct resource_context *context = query->tools->context;
        bool late = instant_reached(instant_now(), instant_add(query->since, QUERY_TIMEOUT));
        int node = context->setup.self;

        if (query->awaited_note[0] &&
            !context->setup.notes->is_propagating(context->setup.user, query->awaited_note, &node))
                send_reply(query, "ok\n");
        else if (late)
                send_reply(query, "error\n%s%s", context->setup.config->node[node].name,
                           query->awaited_note[0]
                                   ? " did not receive the OCF agent's node attribute in time"
                                   : " has not yet received the attributes of the other nodes");
        else if (!query->awaited_note[0] && context->setup.notes->is_synced(context->setup.user))
                handle_query(query);
}

static void on_poll_timer(void *user)
{
        struct crm_tools *t = user;
        bool waits = false;

        for (size_t i = 0; i < QUERIES_MAX; i++) {
                if (t->queries[i].fd != -1 && t->queries[i].is_waiting)
                        poll_waiting_query(&t->queries[i]);
                waits |= t->queries[i].fd != -1 && t->queries[i].is_waiting;
        }
        if (waits)
                loop_timer_set(t->poll_timer, POLL_INTERVAL);
}

static void on_query_readable(void *user, int events)
{
        struct crm_query *query = user;
        ssize_t n = recv(query->fd, query->text, sizeof(query->text) - 1, MSG_DONTWAIT);

        if (n == -1 && (errno == EAGAIN || errno == EINTR))
                return;
        if (n <= 0 || query->is_waiting) {
                /* The calling tool has disconnected or is no longer waiting for the reply. */
                close_query(query);
                return;
        }
        query->text[n] = '\0';
        text_trim_partial_utf8(query->text);
        handle_query(query);
        if (query->fd != -1 && query->is_waiting)
                loop_timer_set(query->tools->poll_timer, POLL_INTERVAL);
}

static void on_connection(void *user, int events)
{
        struct crm_tools *t = user;
        int fd = accept4(t->fd, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);

        for (size_t i = 0; fd != -1 && i < QUERIES_MAX; i++) {
                struct crm_query *query = &t->queries[i];
                if (query->fd != -1)
                        continue;
                query->fd = fd;
                query->since = instant_now();
                query->readable =
                        loop_watch_new(t->context->setup.loop, fd, UV_READABLE, on_query_readable, query);
                if (!query->readable)
                        close_query(query);
                return;
        }
        if (fd != -1)
                close(fd);
}

/* --- Setup and cleanup --- */

static int create_tools_directory(struct crm_tools *t)
{
        const struct resource_context *context = t->context;
        char program[PROGRAM_PATH_SIZE], path[PATH_MAX + 32];

        if (!program_find_helper(&context->setup, "haven-crm", program))
                return -ENOENT;
        text_format(t->directory, sizeof(t->directory), "%s/agents", context->setup.run_dir);
        if (mkdir(t->directory, 0755) == -1 && errno != EEXIST)
                return -errno;
        for (size_t i = 0; i < ARRAY_SIZE(tool_names); i++) {
                text_format(path, sizeof(path), "%s/%s", t->directory, tool_names[i]);
                unlink(path);
                if (symlink(program, path) == -1)
                        return -errno;
        }
        return 0;
}

static int open_listener(struct crm_tools *t)
{
        int fd = socket_listen_unix(PATH_FORMAT("%s/socket", t->directory), SOCK_SEQPACKET | SOCK_NONBLOCK,
                                    0600, QUERIES_MAX);

        if (fd < 0)
                return fd;
        t->fd = fd;
        t->listener_watch = loop_watch_new(t->context->setup.loop, t->fd, UV_READABLE, on_connection, t);
        t->poll_timer = loop_timer_new(t->context->setup.loop, on_poll_timer, t);
        return t->listener_watch && t->poll_timer ? 0 : -ENOMEM;
}

int crm_tools_open(struct resource_context *context)
{
        char boot[24];

        if (context->crm_tools)
                return 0;
        if (!context->setup.notes || !context->setup.is_offline)
                return -ENOTSUP;
        struct crm_tools *t = calloc(1, sizeof(*t));
        if (!t)
                return -ENOMEM;
        t->context = context;
        t->fd = -1;
        for (size_t i = 0; i < QUERIES_MAX; i++)
                t->queries[i] = (struct crm_query){.tools = t, .fd = -1};
        int error = create_tools_directory(t);
        if (!error)
                error = open_listener(t);
        if (error) {
                crm_tools_free(t);
                return error;
        }
        text_format(boot, sizeof(boot), "%llu", (unsigned long long)context->setup.boot);
        crm_tools_put_note(context, boot, BOOT_NOTE, context->setup.config->node[context->setup.self].name);
        context->crm_tools = t;
        return 0;
}

void crm_tools_free(struct crm_tools *t)
{
        if (!t)
                return;
        for (size_t i = 0; i < QUERIES_MAX; i++)
                if (t->queries[i].fd != -1)
                        close_query(&t->queries[i]);
        loop_watch_free(t->listener_watch);
        loop_timer_free(t->poll_timer);
        cleanup_close(&t->fd);
        free(t);
}

const char *crm_tools_directory_for_agent(const struct resource *r)
{
        return r->config.kind == RESOURCE_OCF && crm_tools_open(r->context) == 0
                       ? r->context->crm_tools->directory
                       : nullptr;
}
