/* Stores the node attributes and roles of OCF agents in replicated notes, and serves the queries of
 * haven-crm. */
#include "resource/types/ocf/crm_tools.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/engine/exec/program.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define ASKING_MAX 32          /* The maximum number of concurrent queries. */
#define AGAIN      span_ms(50) /* The interval for polling whether all nodes have a note. */
/* How long a query may wait for the other nodes. After this time the reply is an error, so that the agent
 * never wrongly concludes that an attribute is not set. */
#define PATIENCE span_s(20)
#define EVER     "ever" /* The lifetime of an attribute that survives a restart of havend. */
#define FIELDS   5

static const char *const names[] = {"crm_master", "crm_attribute", "attrd_updater", "crm_node",
                                    "crm_mon",    "crm_resource",  "pacemakerd"};

struct asking {
        struct tools *tools;
        int fd; /* -1 if this slot is free. */
        struct loop_watch *readable;
        instant since;
        /* What the reply is waiting for. This is either the name of a note that must first reach all online
         * nodes, or "" if this node must first receive the notes of all other nodes. */
        char wait[TOOLS_TEXT];
        bool waits;
        char text[TOOLS_TEXT]; /* The query. */
};

struct tools {
        struct resource_world *world;
        int fd;
        struct loop_watch *knocks;
        struct loop_timer *again;
        struct asking asking[ASKING_MAX];
        char directory[PATH_MAX];
};

/* --- Attributes --- */

static const char *note(const struct resource_world *w, const char *name)
{
        return w->setup.notes->get(w->setup.user, name);
}

static void attribute_name(const char *node, const char *name, char text[static TOOLS_TEXT])
{
        text_format(text, TOOLS_TEXT, "attribute/%s/%s", node, name);
}

static bool is_of_this_life(const struct resource_world *w, const char *node, const char *life, size_t n)
{
        char name[NAME_SIZE + 8], now[24];

        text_format(name, sizeof(name), "boot/%s", node);
        text_copy(now, sizeof(now), note(w, name) ? note(w, name) : "");
        return strlen(now) == n && strncmp(life, now, n) == 0;
}

static bool is_online(const struct resource_world *w, size_t node)
{
        return (int)node == w->setup.self || !w->setup.is_silent(w->setup.user, (int)node);
}

/* Returns true if the node is offline. The transient attributes of an offline node count as unset, as under
 * Pacemaker. Agents rely on this: they wait for the promotion score of a failed node to disappear before they
 * set a score for another node. */
static bool is_lost(const struct resource_world *w, const char *node)
{
        int n = config_find_node(w->setup.config, node);

        return n >= 0 && !is_online(w, (size_t)n);
}

const char *tools_attribute(const struct resource_world *w, const char *node, const char *name)
{
        static char value[TOOLS_TEXT];
        char full[TOOLS_TEXT];

        attribute_name(node, name, full);
        const char *text = note(w, full);
        if (!text || !strchr(text, ' '))
                return NULL;
        text_copy(value, sizeof(value), text);
        size_t n = strcspn(value, " ");
        bool ever = n == strlen(EVER) && strncmp(value, EVER, n) == 0;
        return ever || (is_of_this_life(w, node, value, n) && !is_lost(w, node)) ? value + n + 1 : NULL;
}

static int set_attribute(const struct resource_world *w, const char *life, const char *node, const char *name,
                         const char *value)
{
        char full[TOOLS_TEXT], text[TOOLS_TEXT], boot[NAME_SIZE + 8];
        const char *stamp = EVER;

        attribute_name(node, name, full);
        if (!value)
                return w->setup.notes->put(w->setup.user, full, NULL);
        text_format(boot, sizeof(boot), "boot/%s", node);
        if (strcmp(life, EVER) != 0 && strcmp(node, "*") != 0)
                stamp = note(w, boot) ? note(w, boot) : "0";
        text_format(text, sizeof(text), "%s %s", stamp, value);
        return w->setup.notes->put(w->setup.user, full, text);
}

static void role_name(const char *resource, const char *node, char text[static TOOLS_TEXT])
{
        text_format(text, TOOLS_TEXT, "role/%s/%s", resource, node);
}

char tools_role(const struct resource_world *w, const char *resource, const char *node)
{
        char name[TOOLS_TEXT];

        role_name(resource, node, name);
        const char *text = note(w, name);
        return text && text[0] ? text[0] : '-';
}

void tools_set_role(const struct resource_world *w, const char *resource, char role)
{
        char name[TOOLS_TEXT];

        role_name(resource, w->setup.config->node[w->setup.self].name, name);
        w->setup.notes->put(w->setup.user, name, (char[]){role, '\0'});
}

/* --- Queries --- */

static void end(struct asking *a)
{
        loop_watch_free(a->readable);
        close(a->fd);
        *a = (struct asking){.tools = a->tools, .fd = -1};
}

static void __attribute__((format(printf, 2, 3))) answer(struct asking *a, const char *format, ...)
{
        char text[8 * TOOLS_TEXT];
        va_list args;

        va_start(args, format);
        int n = vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        (void)!send(a->fd, text, (size_t)n < sizeof(text) ? (size_t)n : sizeof(text) - 1,
                    MSG_NOSIGNAL | MSG_DONTWAIT);
        end(a);
}

/* Replies with a line such as "node alpha 1" for each node, and "role redis heartbeat:redis alpha p" for each
 * instance. */
static void answer_view(struct asking *a)
{
        const struct resource_world *w = a->tools->world;
        const struct config *c = w->setup.config;
        char text[7 * TOOLS_TEXT] = "";
        size_t used = 0;

        for (size_t i = 0; i < c->node_count; i++)
                if (c->node[i].name[0])
                        used += text_format(text + used, sizeof(text) - used, "node %s %d\n", c->node[i].name,
                                            is_online(w, i));
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++) {
                        const struct config_resource *r = &c->group[g].resource[i];
                        for (size_t n = 0; config_as_ocf(r)->promotable && n < c->group[g].node_count; n++) {
                                uint8_t node = c->group[g].node[n];
                                used += text_format(text + used, sizeof(text) - used, "role %s %s %s %c\n",
                                                    r->name, config_as_ocf(r)->agent, c->node[node].name,
                                                    is_online(w, node)
                                                            ? tools_role(w, r->name, c->node[node].name)
                                                            : '-');
                        }
                }
        answer(a, "ok\n%s", text);
}

static void wait_until_shared(struct asking *a, const char *node, const char *name)
{
        attribute_name(node, name, a->wait);
        a->waits = true;
        loop_timer_set(a->tools->again, SPAN_ZERO);
}

static void judge(struct asking *a)
{
        const struct resource_world *w = a->tools->world;
        char text[TOOLS_TEXT], *rest = text, *field[FIELDS] = {"", "", "", "", ""};

        text_copy(text, sizeof(text), a->text);
        for (size_t i = 0; rest && i < FIELDS; i++)
                field[i] = i + 1 < FIELDS ? strsep(&rest, "\n") : rest;
        if (strcmp(field[0], "view") == 0) {
                answer_view(a);
        } else if (strcmp(field[0], "get") == 0) {
                const char *value = tools_attribute(w, field[1], field[2]);
                if (value)
                        answer(a, "ok\n%s", value);
                else if (w->setup.notes->is_whole(w->setup.user))
                        answer(a, "none\n");
                else
                        a->waits = true;
        } else if (strcmp(field[0], "put") == 0 || strcmp(field[0], "drop") == 0) {
                int error =
                        set_attribute(w, field[3], field[1], field[2], field[0][0] == 'p' ? field[4] : NULL);
                if (error)
                        answer(a, "error\n%s", strerror(-error));
                else
                        wait_until_shared(a, field[1], field[2]);
        } else {
                answer(a, "error\nunknown request");
        }
}

static void go_on(struct asking *a)
{
        const struct resource_world *w = a->tools->world;
        bool late = instant_reached(instant_now(), instant_add(a->since, PATIENCE));
        int node = w->setup.self;

        if (a->wait[0] && !w->setup.notes->is_late(w->setup.user, a->wait, &node))
                answer(a, "ok\n");
        else if (late)
                answer(a, "error\n%s%s", w->setup.config->node[node].name,
                       a->wait[0] ? " did not receive the OCF agent's node attribute in time"
                                  : " has not yet received the attributes of the other nodes");
        else if (!a->wait[0] && w->setup.notes->is_whole(w->setup.user))
                judge(a);
}

static void on_again(void *user)
{
        struct tools *t = user;
        bool waits = false;

        for (size_t i = 0; i < ASKING_MAX; i++) {
                if (t->asking[i].fd != -1 && t->asking[i].waits)
                        go_on(&t->asking[i]);
                waits |= t->asking[i].fd != -1 && t->asking[i].waits;
        }
        if (waits)
                loop_timer_set(t->again, AGAIN);
}

static void on_question(void *user, int events)
{
        struct asking *a = user;
        ssize_t n = recv(a->fd, a->text, sizeof(a->text) - 1, MSG_DONTWAIT);

        (void)events;
        if (n == -1 && (errno == EAGAIN || errno == EINTR))
                return;
        if (n <= 0 || a->waits) {
                end(a); /* The tool has given up. */
                return;
        }
        a->text[n] = '\0';
        text_cut(a->text);
        judge(a);
        if (a->fd != -1 && a->waits)
                loop_timer_set(a->tools->again, AGAIN);
}

static void on_knock(void *user, int events)
{
        struct tools *t = user;
        int fd = accept4(t->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

        (void)events;
        for (size_t i = 0; fd != -1 && i < ASKING_MAX; i++) {
                struct asking *a = &t->asking[i];
                if (a->fd != -1)
                        continue;
                a->fd = fd;
                a->since = instant_now();
                a->readable = loop_watch_new(t->world->setup.loop, fd, UV_READABLE, on_question, a);
                if (!a->readable)
                        end(a);
                return;
        }
        if (fd != -1)
                close(fd);
}

/* --- Setup and cleanup --- */

static int make_directory(struct tools *t)
{
        const struct resource_world *w = t->world;
        char program[PROGRAM_PATH], path[PATH_MAX + 32];

        if (!program_find_helper(&w->setup, "haven-crm", program))
                return -ENOENT;
        text_format(t->directory, sizeof(t->directory), "%s/agents", w->setup.run_dir);
        if (mkdir(t->directory, 0755) == -1 && errno != EEXIST)
                return -errno;
        for (size_t i = 0; i < COUNT(names); i++) {
                text_format(path, sizeof(path), "%s/%s", t->directory, names[i]);
                unlink(path);
                if (symlink(program, path) == -1)
                        return -errno;
        }
        return 0;
}

static int listen_there(struct tools *t)
{
        struct sockaddr_un at = {.sun_family = AF_UNIX};

        if (text_format(at.sun_path, sizeof(at.sun_path), "%s/socket", t->directory) >=
            sizeof(at.sun_path) - 1)
                return -ENAMETOOLONG;
        unlink(at.sun_path);
        t->fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (t->fd == -1 || bind(t->fd, (struct sockaddr *)&at, sizeof(at)) == -1 ||
            chmod(at.sun_path, 0600) == -1 || listen(t->fd, ASKING_MAX) == -1)
                return -errno;
        t->knocks = loop_watch_new(t->world->setup.loop, t->fd, UV_READABLE, on_knock, t);
        t->again = loop_timer_new(t->world->setup.loop, on_again, t);
        return t->knocks && t->again ? 0 : -ENOMEM;
}

int tools_open(struct resource_world *w)
{
        char name[NAME_SIZE + 8], boot[24];

        if (w->tools)
                return 0;
        if (!w->setup.notes || !w->setup.is_silent)
                return -ENOTSUP;
        struct tools *t = calloc(1, sizeof(*t));
        if (!t)
                return -ENOMEM;
        t->world = w;
        t->fd = -1;
        for (size_t i = 0; i < ASKING_MAX; i++)
                t->asking[i] = (struct asking){.tools = t, .fd = -1};
        int error = make_directory(t);
        if (!error)
                error = listen_there(t);
        if (error) {
                tools_free(t);
                return error;
        }
        text_format(name, sizeof(name), "boot/%s", w->setup.config->node[w->setup.self].name);
        text_format(boot, sizeof(boot), "%llu", (unsigned long long)w->setup.boot);
        w->setup.notes->put(w->setup.user, name, boot);
        w->tools = t;
        return 0;
}

void tools_free(struct tools *t)
{
        if (!t)
                return;
        for (size_t i = 0; i < ASKING_MAX; i++)
                if (t->asking[i].fd != -1)
                        end(&t->asking[i]);
        loop_watch_free(t->knocks);
        loop_timer_free(t->again);
        if (t->fd != -1)
                close(t->fd);
        free(t);
}

const char *tools_directory(const struct tools *t)
{
        return t->directory;
}

const char *tools_for_agent(const struct resource *r)
{
        return r->config.kind == RESOURCE_OCF && tools_open(r->world) == 0 ? r->world->tools->directory
                                                                           : NULL;
}
