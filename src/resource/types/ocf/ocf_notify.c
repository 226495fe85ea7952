/* Exchanges the notifications of promotable agents between nodes, and builds the OCF_RESKEY_CRM_meta_notify_*
 * variables for them. */
#include "resource/types/ocf/ocf_notify.h"

#include "base/text.h"
#include "resource/agent/agent.h"
#include "resource/types/ocf/crm_tools.h"

#include <stdio.h>
#include <string.h>

#define ACK_TIMEOUT span_s(30) /* How long to wait for the acknowledgments of the other nodes. */
/* Used instead of ACK_TIMEOUT for the notifications about a stop or demotion. */
#define STOP_ACK_TIMEOUT   span_s(5)
#define INSTANCE_LIST_SIZE 1200

static const char *local_node_name(const struct resource *r)
{
        return r->context->setup.config->node[r->context->setup.self].name;
}

static bool is_online(const struct resource *r, uint8_t node)
{
        const struct engine_setup *s = &r->context->setup;

        return node == s->self || !resource_is_peer_absent(r, node);
}

/* Formats the roles of all instances as this node knows them: 'p' is promoted, 'u' unpromoted, and '-'
 * stopped or offline. `own_role` replaces the role of the local instance, unless it is 0. */
static void format_instance_roles(const struct resource *r, char own_role,
                                  char text[static NOTIFY_ROLES_SIZE])
{
        const struct config_group *g = resource_find_group(r);
        size_t used = 0;

        text[0] = '\0';
        for (size_t i = 0; g && i < g->node_count; i++) {
                const char *name = r->context->setup.config->node[g->node[i]].name;
                used += text_format(text + used, NOTIFY_ROLES_SIZE - used, "%s%s=%c", i ? " " : "", name,
                                    own_role && g->node[i] == r->context->setup.self ? own_role
                                    : is_online(r, g->node[i])
                                            ? crm_tools_get_role(r->context, r->config.name, name)
                                            : '-');
        }
}

/* --- Sending notifications --- */

#define OPERATION_NOTE "operation/%s/%s" /* Resource, sender. */
#define ACK_NOTE       "heard/%s/%s/%s"  /* Resource, receiver, sender. */

static void publish_notification(const struct resource *r, struct ocf_operation *o)
{
        char text[CRM_TEXT_SIZE];

        o->since = instant_now();
        text_format(o->serial, sizeof(o->serial), "%llx", (unsigned long long)o->since.us);
        text_format(text, sizeof(text), "%s %s %s %s", o->serial, o->is_post ? "post" : "pre", o->action,
                    o->previous_roles);
        crm_tools_put_note(r->context, text, OPERATION_NOTE, r->config.name, local_node_name(r));
}

void ocf_notify_send_pre(const struct resource *r, struct ocf_operation *o, const char *verb, char own_role)
{
        o->action = verb;
        o->is_post = o->has_run = false;
        format_instance_roles(r, own_role, o->previous_roles);
        publish_notification(r, o);
}

void ocf_notify_send_post(const struct resource *r, struct ocf_operation *o)
{
        o->is_post = true;
        publish_notification(r, o);
}

void ocf_notify_end(const struct resource *r, struct ocf_operation *o)
{
        crm_tools_put_note(r->context, "", OPERATION_NOTE, r->config.name, local_node_name(r));
        o->action = nullptr;
        o->is_post = o->has_run = false;
}

bool ocf_notify_is_acknowledged(const struct resource *r, const struct ocf_operation *o)
{
        const struct config_group *g = resource_find_group(r);
        bool down = strcmp(o->action, "stop") == 0 || strcmp(o->action, "demote") == 0;

        if (instant_reached(instant_now(), instant_add(o->since, down ? STOP_ACK_TIMEOUT : ACK_TIMEOUT)))
                return true;
        for (size_t i = 0; g && i < g->node_count; i++) {
                const char *node = r->context->setup.config->node[g->node[i]].name;
                if (!is_online(r, g->node[i]) || crm_tools_get_role(r->context, r->config.name, node) == '-')
                        continue;
                const char *heard =
                        crm_tools_get_note(r->context, ACK_NOTE, r->config.name, node, local_node_name(r));
                if (!heard || strcmp(heard, o->serial) != 0)
                        return false;
        }
        return true;
}

/* --- Receiving notifications --- */

bool ocf_notify_find_pending(const struct resource *r, struct ocf_notification *ret_notification)
{
        const struct config_group *g = resource_find_group(r);

        for (size_t i = 0; g && i < g->node_count; i++) {
                const char *node = r->context->setup.config->node[g->node[i]].name;
                const char *text = is_online(r, g->node[i]) ? crm_tools_get_note(r->context, OPERATION_NOTE,
                                                                                 r->config.name, node)
                                                            : nullptr;
                if (!text ||
                    sscanf(text, "%31s %7s %15s %899[^\n]", ret_notification->serial, ret_notification->type,
                           ret_notification->action, ret_notification->previous_roles) != 4)
                        continue;
                const char *heard =
                        crm_tools_get_note(r->context, ACK_NOTE, r->config.name, local_node_name(r), node);
                ret_notification->node = g->node[i];
                if (!heard || strcmp(heard, ret_notification->serial) != 0)
                        return true;
        }
        return false;
}

void ocf_notify_acknowledge(const struct resource *r, const struct ocf_notification *n)
{
        crm_tools_put_note(r->context, n->serial, ACK_NOTE, r->config.name, local_node_name(r),
                           r->context->setup.config->node[n->node].name);
}

/* --- Environment --- */

/* Adds the variables OCF_RESKEY_CRM_meta_notify_WHAT_uname and OCF_RESKEY_CRM_meta_notify_WHAT_resource. They
 * describe the instances whose role letter in `before` is one of the letters in `roles`. The first variable
 * lists their nodes, as in "alpha beta", and the second repeats the resource name once for each node. An
 * empty list is written as a single space, because agents test for exactly that value. */
static void add_instance_variables(struct variable_list *l, const struct resource *r, const char *what,
                                   const char *before, const char *roles)
{
        char nodes[INSTANCE_LIST_SIZE] = "", names[INSTANCE_LIST_SIZE * 2] = "";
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
        variable_list_add(l, "OCF_RESKEY_CRM_meta_notify_%s_uname=%s", what, used ? nodes : " ");
        variable_list_add(l, "OCF_RESKEY_CRM_meta_notify_%s_resource=%s", what, named ? names : " ");
}

static void add_operation_variables(struct variable_list *l, const struct resource *r,
                                    const struct ocf_notification *notification)
{
        /* Opposite actions are neighbors. */
        static const char *const verbs[] = {"start", "stop", "promote", "demote"};

        for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
                bool is = strcmp(notification->action, verbs[i]) == 0 ||
                          (notification->recovers && strcmp(notification->action, verbs[i ^ 1]) == 0);
                variable_list_add(l, "OCF_RESKEY_CRM_meta_notify_%s_uname=%s", verbs[i],
                                  is ? r->context->setup.config->node[notification->node].name : " ");
                variable_list_add(l, "OCF_RESKEY_CRM_meta_notify_%s_resource=%s", verbs[i],
                                  is ? r->config.name : " ");
        }
        if (!notification->type[0])
                return;
        variable_list_add(l, "OCF_RESKEY_CRM_meta_notify_type=%s", notification->type);
        variable_list_add(l, "OCF_RESKEY_CRM_meta_notify_operation=%s", notification->action);
}

char **ocf_notify_build_environment(const struct resource *r, const struct ocf_notification *notification)
{
        static const char *const ones[] = {"clone_node_max", "master_max", "master_node_max", "promoted_max",
                                           "promoted_node_max"};
        const struct config_group *g = resource_find_group(r);
        char now[NOTIFY_ROLES_SIZE];
        struct variable_list l = {0};

        format_instance_roles(r, 0, now);
        const char *before = notification->previous_roles[0] ? notification->previous_roles : now;
        for (size_t i = 0; i < ARRAY_SIZE(ones); i++)
                variable_list_add(&l, "OCF_RESKEY_CRM_meta_%s=1", ones[i]);
        variable_list_add(&l, "OCF_RESKEY_CRM_meta_clone=0");
        variable_list_add(&l, "OCF_RESKEY_CRM_meta_clone_max=%zu", g ? g->node_count : 1);
        variable_list_add(&l, "OCF_RESKEY_CRM_meta_notify=true");
        variable_list_add(&l, "OCF_RESKEY_CRM_meta_promotable=true");
        variable_list_add(&l, "OCF_RESKEY_CRM_meta_globally_unique=false");
        add_instance_variables(&l, r, "active", before, "up");
        add_instance_variables(&l, r, "inactive", before, "-");
        add_instance_variables(&l, r, "master", before, "p"); /* The role names for older agents. */
        add_instance_variables(&l, r, "slave", before, "u");
        add_instance_variables(&l, r, "promoted", before, "p"); /* The role names for newer agents. */
        add_instance_variables(&l, r, "unpromoted", before, "u");
        add_operation_variables(&l, r, notification);
        return variable_list_finish(&l);
}
