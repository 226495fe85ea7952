/* Rejects fence devices that use one outlet or BMC for two nodes, and `arbiter fence` with devices that leave
 * the fenced node running. */
#include "config/validate/validate.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/fence_agents.h"
#include "config/strict.h"
#include "config/unfence.h"

#include <stdarg.h>
#include <string.h>

#define ADDRESS_KEYS "ip,ipaddr"
#define PLUG_KEYS    "plug,port"
/* Agent options that only control the login and the connection. Two fence sections that differ only in these
 * options use the same device. Any other option might select a different device or machine. */
#define CONNECTION_OPTION_KEYS                                                                               \
        "username,login,password,passwd,password_script,passwd_script,identity_file,community,lanplus,"      \
        "privlvl,cipher,auth,method,delay,power_wait,power_timeout,login_timeout,shell_timeout,retry_on,"    \
        "ssl,ssl_insecure,ssl_secure,verbose,userid,interface,priv,passwd_method"

/* A fence device together with one of the nodes that it fences. */
struct fenced_node {
        const struct config_fence *fence;
        const char *node;
};

struct error_reporter {
        fence_error_fn *on_error;
        void *user;
};

__attribute__((format(printf, 3, 4))) static void report_error(const struct error_reporter *to,
                                                               const struct config_fence *f,
                                                               const char *format, ...)
{
        char text[512];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        text_trim_partial_utf8(text);
        to->on_error(to->user, f, text);
}

static bool has_key(const char *entry, const char *keys)
{
        char key[64];

        text_format(key, sizeof(key), "%.*s", (int)strcspn(entry, "="), entry);
        return text_list_contains(keys, key);
}

/* Searches the KEY=VALUE strings in `entries` for any of the comma-separated `keys`. Returns the value of the
 * last match, because a fence agent also uses the last one. Returns NULL if there is no match. */
static const char *find_option_value(char **entries, const char *keys)
{
        const char *value = nullptr;

        for (char **e = entries; e && *e; e++)
                if (strchr(*e, '=') && has_key(*e, keys))
                        value = strchr(*e, '=') + 1;
        return value;
}

static bool are_device_options_subset(const struct config_fence *a, const struct config_fence *b)
{
        for (char **o = a->option; o && *o; o++) {
                bool found = has_key(*o, ADDRESS_KEYS "," PLUG_KEYS "," CONNECTION_OPTION_KEYS) ||
                             (fence_agent_plugin(a->agent) && has_key(*o, "hostname"));
                if (!found && !text_is_listed(*o, b->option))
                        return false;
        }
        return true;
}

static bool is_same_device(const struct config_fence *a, const struct config_fence *b)
{
        const char *address = find_option_value(a->option, ADDRESS_KEYS),
                   *other = find_option_value(b->option, ADDRESS_KEYS);

        return a == b || (address && other && strcasecmp(address, other) == 0 &&
                          strcmp(fence_agent_name(a->agent), fence_agent_name(b->agent)) == 0 &&
                          are_device_options_subset(a, b) && are_device_options_subset(b, a));
}

/* Returns the node's plugs (its outlets or machine names on the fence device) as a comma-separated list. An
 * agent that gets no plug uses the name of the node. */
static const char *get_node_plugs(struct fenced_node t)
{
        const char *plugs = find_option_value(t.fence->plug, t.node);

        /* For a STONITH plugin, the option "port" is a network port and not a plug. */
        if (!plugs && !fence_agent_plugin(t.fence->agent))
                plugs = find_option_value(t.fence->option, PLUG_KEYS);
        return plugs ? plugs : t.node;
}

static void reject_shared_plug_or_bmc(const struct error_reporter *to, struct fenced_node a,
                                      struct fenced_node b)
{
        const struct config_fence *f = b.fence;
        const char *address = find_option_value(f->option, ADDRESS_KEYS);
        char plug[256];

        if (address && (fence_agent_is_bmc(f->agent) ||
                        (fence_agent_is_bmc_plugin(f->agent) && a.fence != f && !f->list_nodes))) {
                report_error(
                        to, f,
                        "fence %s: the BMC %s is used for both %s and %s, but a BMC controls only one machine; "
                        "write one fence section for each node, with the address of that node's BMC",
                        f->name, address, a.node, b.node);
                return;
        }
        for (const char *at = get_node_plugs(a); *at; at += strspn(at, ",")) {
                size_t n = strcspn(at, ",");
                text_format(plug, sizeof(plug), "%.*s", (int)n, at);
                at += n;
                if (n == 0 || !text_list_contains(get_node_plugs(b), plug))
                        continue;
                report_error(
                        to, f,
                        "fence %s: plug %s is used for both %s and %s, so fencing one node could power off the "
                        "other; give each node its own plug in the 'plug' setting",
                        f->name, plug, a.node, b.node);
                return;
        }
}

static void validate_device_pair(const struct error_reporter *to, const struct config *c,
                                 const struct config_fence *a, const struct config_fence *b)
{
        if (config_fence_is_poison_pill(a) || fence_agent_is_fabric(a->agent) || !is_same_device(a, b))
                return;
        for (size_t i = 0; i < a->node_count; i++)
                for (size_t k = a == b ? i + 1 : 0; k < b->node_count; k++)
                        if (a->node[i] != b->node[k])
                                reject_shared_plug_or_bmc(to,
                                                          (struct fenced_node){a, c->node[a->node[i]].name},
                                                          (struct fenced_node){b, c->node[b->node[k]].name});
}

/* With `arbiter fence`, requires each fencing level to include a device that cuts the node's power. A node
 * wins the tiebreaking vote as soon as any one level succeeds, so no level may leave the other node
 * running. */
static void validate_fence_arbiter(const struct error_reporter *to, const struct config *c,
                                   const struct config_fence *f)
{
        for (size_t i = 0; i < f->node_count; i++) {
                if (config_fence_level_cuts_power(c, f->level, f->node[i]))
                        continue;
                if (fence_agent_is_test_only(f->agent)) {
                        report_error(
                                to, f,
                                "fence %s: %s can report success while the node is running, whereas 'arbiter fence' requires the node to be powered off; use a device that cuts the power, or another arbiter",
                                f->name, f->agent);
                        return;
                }
                report_error(
                        to, f,
                        "fence %s: %s disconnects node %s but leaves it running, whereas 'arbiter fence' "
                        "requires the node to be powered off; add a fence section with level = %d that "
                        "cuts the power, or use arbiter witness, disk or etcd",
                        f->name, fence_agent_name(f->agent), c->node[f->node[i]].name, f->level);
                return;
        }
}

void config_find_fence_target_errors(const struct config *c, fence_error_fn *on_error, void *user)
{
        const struct error_reporter to = {on_error, user};

        for (size_t i = 0; i < c->fence_count; i++) {
                for (size_t k = 0; k <= i; k++)
                        validate_device_pair(&to, c, &c->fence[k], &c->fence[i]);
                if (c->arbiter.type == ARBITER_FENCE)
                        validate_fence_arbiter(&to, c, &c->fence[i]);
        }
}

static void on_fence_target_error(void *tree, const struct config_fence *f, const char *text)
{
        config_error(tree, f->place, "%s", text);
}

/* Validates the use of a STONITH plugin. Plugs must be plain names, because stonith(8) passes the host name
 * to a shell. */
static void validate_stonith_plugin(struct config_tree *t, const struct config_fence *f)
{
        for (char **p = f->plug; p && *p; p++)
                if (!text_is_valid_name(strchr(*p, '=') + 1))
                        config_error(
                                t, f->place,
                                "fence %s: the 'plug' entry %s is not valid for a STONITH plugin; write NODE=NAME, with one name from the plugin's host list",
                                f->name, *p);
        if (fence_agent_is_test_only(f->agent))
                config_warning(
                        t, f->place,
                        "fence %s: %s is meant for tests and can report success while the node is running, which can corrupt shared data; use a device that cuts the power",
                        f->name, f->agent);
}

void config_validate_fence_targets(struct config_tree *t, const struct config *c)
{
        for (const struct config_fence *f = c->fence; f < c->fence + c->fence_count; f++) {
                if (fence_agent_plugin(f->agent))
                        validate_stonith_plugin(t, f);
                if (f->list_nodes && config_fence_is_poison_pill(f))
                        config_error(t, f->place,
                                     "fence %s: agent = disk has no list of nodes; remove list-nodes",
                                     f->name);
        }
        config_validate_unfence(t, c);
        if (config_is_strict())
                config_find_fence_target_errors(c, on_fence_target_error, t);
}
