/* Exchanges the notifications of promotable agents between nodes, and builds the OCF_RESKEY_CRM_meta_notify_*
 * variables for them. */
#include "resource/types/ocf/ocf_notify.h"

#include "base/text.h"
#include "resource/types/ocf/crm_tools.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PATIENCE      span_s(30) /* How long to wait for the acknowledgments of the other nodes. */
#define PATIENCE_DOWN span_s(5)  /* The shorter wait for a stop or demotion. */
#define VARIABLES_MAX 64
#define COPIES_TEXT   1200

static const char *self_name(const struct resource *r)
{
        return r->world->setup.config->node[r->world->setup.self].name;
}

static const struct config_group *group_of(const struct resource *r)
{
        int g = config_find_group(r->world->setup.config, r->group);

        return g < 0 ? NULL : &r->world->setup.config->group[g];
}

static bool is_online(const struct resource *r, uint8_t node)
{
        const struct engine_setup *s = &r->world->setup;

        return node == s->self || !s->is_silent(s->user, node);
}

/* Formats the roles of all instances as this node knows them: 'p' is promoted, 'u' unpromoted, and '-'
 * stopped or offline. */
static void describe(const struct resource *r, char text[static NOTIFY_BEFORE])
{
        const struct config_group *g = group_of(r);
        size_t used = 0;

        text[0] = '\0';
        for (size_t i = 0; g && i < g->node_count; i++) {
                const char *name = r->world->setup.config->node[g->node[i]].name;
                used += text_format(text + used, NOTIFY_BEFORE - used, "%s%s=%c", i ? " " : "", name,
                                    is_online(r, g->node[i]) ? tools_role(r->world, r->config.name, name)
                                                             : '-');
        }
}

/* --- Sending notifications --- */

static void operation_name(const struct resource *r, const char *node, char name[static TOOLS_TEXT])
{
        text_format(name, TOOLS_TEXT, "operation/%s/%s", r->config.name, node);
}

static void heard_name(const struct resource *r, const char *who, const char *of,
                       char name[static TOOLS_TEXT])
{
        text_format(name, TOOLS_TEXT, "heard/%s/%s/%s", r->config.name, who, of);
}

static void put(const struct resource *r, const char *name, const char *text)
{
        r->world->setup.notes->put(r->world->setup.user, name, text);
}

static const char *get(const struct resource *r, const char *name)
{
        return r->world->setup.notes->get(r->world->setup.user, name);
}

static void publish(const struct resource *r, struct operation *o)
{
        char name[TOOLS_TEXT], text[TOOLS_TEXT];

        o->since = instant_now();
        text_format(o->serial, sizeof(o->serial), "%llx", (unsigned long long)o->since.us);
        text_format(text, sizeof(text), "%s %s %s %s", o->serial, o->after ? "post" : "pre", o->verb,
                    o->before);
        operation_name(r, self_name(r), name);
        put(r, name, text);
}

void notify_begin(const struct resource *r, struct operation *o, const char *verb)
{
        o->verb = verb;
        o->after = false;
        describe(r, o->before);
        publish(r, o);
}

void notify_after(const struct resource *r, struct operation *o)
{
        o->after = true;
        publish(r, o);
}

void notify_end(const struct resource *r, struct operation *o)
{
        char name[TOOLS_TEXT];

        operation_name(r, self_name(r), name);
        put(r, name, "");
        o->verb = NULL;
}

bool notify_is_heard(const struct resource *r, const struct operation *o)
{
        const struct config_group *g = group_of(r);
        bool down = strcmp(o->verb, "stop") == 0 || strcmp(o->verb, "demote") == 0;
        char name[TOOLS_TEXT];

        if (instant_reached(instant_now(), instant_add(o->since, down ? PATIENCE_DOWN : PATIENCE)))
                return true;
        for (size_t i = 0; g && i < g->node_count; i++) {
                const char *node = r->world->setup.config->node[g->node[i]].name;
                if (!is_online(r, g->node[i]) || tools_role(r->world, r->config.name, node) == '-')
                        continue;
                heard_name(r, node, self_name(r), name);
                const char *heard = get(r, name);
                if (!heard || strcmp(heard, o->serial) != 0)
                        return false;
        }
        return true;
}

/* --- Receiving notifications --- */

bool notify_find(const struct resource *r, struct news *ret_news)
{
        const struct config_group *g = group_of(r);
        char name[TOOLS_TEXT];

        for (size_t i = 0; g && i < g->node_count; i++) {
                const char *node = r->world->setup.config->node[g->node[i]].name;
                operation_name(r, node, name);
                const char *text = is_online(r, g->node[i]) ? get(r, name) : NULL;
                if (!text || sscanf(text, "%31s %7s %15s %899[^\n]", ret_news->serial, ret_news->type,
                                    ret_news->verb, ret_news->before) != 4)
                        continue;
                heard_name(r, self_name(r), node, name);
                const char *heard = get(r, name);
                ret_news->node = g->node[i];
                if (!heard || strcmp(heard, ret_news->serial) != 0)
                        return true;
        }
        return false;
}

void notify_heard(const struct resource *r, const struct news *n)
{
        char name[TOOLS_TEXT];

        heard_name(r, self_name(r), r->world->setup.config->node[n->node].name, name);
        put(r, name, n->serial);
}

/* --- Environment --- */

struct list {
        char **text;
        size_t count;
        bool failed;
};

static void __attribute__((format(printf, 2, 3))) add(struct list *l, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        if (!l->failed && vasprintf(&l->text[l->count++], format, args) == -1) {
                l->text[--l->count] = NULL;
                l->failed = true;
        }
        va_end(args);
}

/* Adds the variables OCF_RESKEY_CRM_meta_notify_WHAT_uname and OCF_RESKEY_CRM_meta_notify_WHAT_resource. They
 * describe the instances whose role letter in `before` is one of the letters in `roles`. The first variable
 * lists their nodes, as in "alpha beta", and the second repeats the resource name once for each node. An
 * empty list is written as a single space, because agents test for exactly that value. */
static void add_copies(struct list *l, const struct resource *r, const char *what, const char *before,
                       const char *roles)
{
        char nodes[COPIES_TEXT] = "", names[COPIES_TEXT * 2] = "";
        size_t used = 0, named = 0;

        for (const char *at = before; *at;) {
                size_t n = strcspn(at, " "), name = strcspn(at, "=");
                if (name + 1 < n + 1 && strchr(roles, at[name + 1])) {
                        used += text_format(nodes + used, sizeof(nodes) - used, "%s%.*s", used ? " " : "",
                                            (int)name, at);
                        named += text_format(names + named, sizeof(names) - named, "%s%s", named ? " " : "",
                                             r->config.name);
                }
                at += n + strspn(at + n, " ");
        }
        add(l, "OCF_RESKEY_CRM_meta_notify_%s_uname=%s", what, used ? nodes : " ");
        add(l, "OCF_RESKEY_CRM_meta_notify_%s_resource=%s", what, named ? names : " ");
}

static void add_operation(struct list *l, const struct resource *r, const struct news *news)
{
        static const char *const verbs[] = {"start", "stop", "promote", "demote"};

        for (size_t i = 0; i < COUNT(verbs); i++) {
                bool is = news && strcmp(news->verb, verbs[i]) == 0;
                add(l, "OCF_RESKEY_CRM_meta_notify_%s_uname=%s", verbs[i],
                    is ? r->world->setup.config->node[news->node].name : " ");
                add(l, "OCF_RESKEY_CRM_meta_notify_%s_resource=%s", verbs[i], is ? r->config.name : " ");
        }
        if (!news || !news->type[0])
                return;
        add(l, "OCF_RESKEY_CRM_meta_notify_type=%s", news->type);
        add(l, "OCF_RESKEY_CRM_meta_notify_operation=%s", news->verb);
}

char **notify_environment(const struct resource *r, const struct news *news)
{
        static const char *const ones[] = {"clone_node_max", "master_max", "master_node_max", "promoted_max",
                                           "promoted_node_max"};
        const struct config_group *g = group_of(r);
        char now[NOTIFY_BEFORE];
        struct list l = {.text = calloc(VARIABLES_MAX, sizeof(*l.text))};

        if (!l.text)
                return NULL;
        describe(r, now);
        const char *before = news && news->before[0] ? news->before : now;
        for (size_t i = 0; i < COUNT(ones); i++)
                add(&l, "OCF_RESKEY_CRM_meta_%s=1", ones[i]);
        add(&l, "OCF_RESKEY_CRM_meta_clone=0");
        add(&l, "OCF_RESKEY_CRM_meta_clone_max=%zu", g ? g->node_count : 1);
        add(&l, "OCF_RESKEY_CRM_meta_notify=true");
        add(&l, "OCF_RESKEY_CRM_meta_promotable=true");
        add(&l, "OCF_RESKEY_CRM_meta_globally_unique=false");
        add_copies(&l, r, "active", before, "up");
        add_copies(&l, r, "inactive", before, "-");
        add_copies(&l, r, "master", before, "p"); /* The role names for older agents. */
        add_copies(&l, r, "slave", before, "u");
        add_copies(&l, r, "promoted", before, "p"); /* The role names for newer agents. */
        add_copies(&l, r, "unpromoted", before, "u");
        add_operation(&l, r, news);
        if (!l.failed)
                return l.text;
        strings_free(l.text);
        return NULL;
}
