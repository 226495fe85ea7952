/* Compares two configurations section by section, and decides which changes a running cluster can reload. */
#include "config/output/diff.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "config/output/print_internal.h"
#include "config/output/secret.h"
#include "config/resource_type.h"

#include <stdarg.h>
#include <string.h>

#define TARGET(section, configuration) (&(struct setting_target){(void *)(section), configuration})

/* Prints one difference unless `to` is NULL. Returns 1, which the caller adds to its count. */
__attribute__((format(printf, 2, 3))) static int report_change(FILE *to, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        if (to)
                vfprintf(to, format, args);
        va_end(args);
        return 1;
}

/* Prints one changed setting. Secrets are masked, because the line is shown on terminals and logged. */
static void print_setting_change(const struct config_setting *setting, const char *old, const char *fresh,
                                 const char *who, FILE *to)
{
        /* Some settings print an empty string when they have their default value. Show the default in that
         * case. */
        const char *normal =
                setting->default_value && setting->default_value[0] != '<' ? setting->default_value : "";
        auto_free char *x = secret_mask_setting(setting, old[0] ? old : normal),
                       *y = secret_mask_setting(setting, fresh[0] ? fresh : normal);

        if (strcmp(x, y) == 0)
                fprintf(to, "%s: %s: changed\n", who, setting->name);
        else
                fprintf(to, "%s: %s %s -> %s\n", who, setting->name, x[0] ? x : "(none)",
                        y[0] ? y : "(none)");
}

/* Compares the settings of one section in their printed form, and returns the number of differences. Prints
 * each difference unless `to` is NULL. */
static int diff_settings(const char *section, const char *kind, const struct setting_target *a,
                         const struct setting_target *b, const char *who, FILE *to)
{
        const struct config_setting *setting;
        int count = 0;

        for (size_t i = 0; (setting = schema_next_setting(section, kind, &i));) {
                auto_free char *x = config_format_setting(setting, a), *y = config_format_setting(setting, b);
                if (x && y && strcmp(x, y) != 0) {
                        count++;
                        if (to)
                                print_setting_change(setting, x, y, who, to);
                }
        }
        return count;
}

static int diff_resource(const struct config_resource *a, const struct config_resource *b, const char *who,
                         FILE *to)
{
        bool directors = a->kind == RESOURCE_DIRECTOR;
        const void *x = directors ? (const void *)a->director : a;
        const void *y = directors ? (const void *)b->director : b;

        int count = diff_settings(config_resource_type_name(a->kind), nullptr, TARGET(x, nullptr),
                                  TARGET(y, nullptr), who, to);

        if (resource_type_of(a)->compare_extra)
                count += resource_type_of(a)->compare_extra(a, b, who, to);
        return count;
}

bool config_resource_equal(const struct config_resource *a, const struct config_resource *b)
{
        return a->kind == b->kind && strcmp(a->name, b->name) == 0 && diff_resource(a, b, "", nullptr) == 0;
}

static const struct config_resource *find_resource(const struct config_group *g,
                                                   const struct config_resource *like)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind == like->kind && strcmp(g->resource[i].name, like->name) == 0)
                        return &g->resource[i];
        return nullptr;
}

/* The checks of a group or a node. */
struct check_list {
        const struct config_check *check;
        size_t count;
};

static const struct config_check *find_check(const struct check_list *in, const struct config_check *like)
{
        for (size_t i = 0; i < in->count; i++)
                if (in->check[i].type == like->type && strcmp(in->check[i].name, like->name) == 0)
                        return &in->check[i];
        return nullptr;
}

/* Reports a change in the start order of the resources that both groups have. */
static int diff_start_order(const struct config_group *a, const struct config_group *b, FILE *to)
{
        const struct config_resource *last = nullptr;

        for (size_t i = 0; i < b->resource_count; i++) {
                const struct config_resource *old = find_resource(a, &b->resource[i]);
                if (!old)
                        continue;
                if (last && old < last)
                        return report_change(to, "group %s: %s %s moved in the start order\n", b->name,
                                             config_resource_type_name(old->kind), old->name);
                last = old;
        }
        return 0;
}

static int diff_resources(const struct config_group *a, const struct config_group *b, FILE *to)
{
        char who[2 * 96 + 32];
        int count = 0;

        for (size_t i = 0; i < a->resource_count; i++)
                if (!find_resource(b, &a->resource[i]))
                        count += report_change(to, "group %s: %s %s removed\n", a->name,
                                               config_resource_type_name(a->resource[i].kind),
                                               a->resource[i].name);
        for (size_t i = 0; i < b->resource_count; i++) {
                const struct config_resource *r = &b->resource[i], *old = find_resource(a, r);
                snprintf(who, sizeof(who), "group %s, %s %s", b->name, config_resource_type_name(r->kind),
                         r->name);
                if (!old)
                        count += report_change(to, "group %s: %s %s added\n", b->name,
                                               config_resource_type_name(r->kind), r->name);
                else
                        count += diff_resource(old, r, who, to);
        }
        return count + diff_start_order(a, b, to);
}

/* Compares two lists of checks. `owner` is a label such as "group web" or "node alpha". */
static int diff_checks(const struct check_list *a, const struct check_list *b, const char *owner, FILE *to)
{
        char who[128];
        int count = 0;

        for (size_t i = 0; i < a->count; i++)
                if (!find_check(b, &a->check[i]))
                        count += report_change(to, "%s: check %s removed\n", owner, a->check[i].name);
        for (size_t i = 0; i < b->count; i++) {
                const struct config_check *check = &b->check[i], *old = find_check(a, check);
                if (!old) {
                        count += report_change(to, "%s: check %s added\n", owner, check->name);
                        continue;
                }
                snprintf(who, sizeof(who), "%s, check %s", owner, check->name);
                count += diff_settings("check", config_check_type_name(check->type), TARGET(old, nullptr),
                                       TARGET(check, nullptr), who, to);
                if (old->patient != check->patient && old->timeout.us == check->timeout.us)
                        count += report_change(to, "%s: timeout %s\n", who,
                                               old->patient ? "added" : "removed");
        }
        return count;
}

static int diff_group(const struct config *a, const struct config_group *x, const struct config *b,
                      const struct config_group *y, FILE *to)
{
        char who[64];

        snprintf(who, sizeof(who), "group %s", x->name);
        return diff_settings("group", nullptr, TARGET(x, a), TARGET(y, b), who, to) +
               diff_resources(x, y, to) +
               diff_checks(&(struct check_list){x->check, x->check_count},
                           &(struct check_list){y->check, y->check_count}, who, to);
}

/* Searches an array of structs whose first member is a name. Returns NULL if there is no match. */
static const void *find_by_name(const void *list, size_t count, size_t size, const char *name)
{
        for (size_t i = 0; i < count; i++) {
                const char *at = (const char *)list + i * size;
                if (strcmp(at, name) == 0)
                        return at;
        }
        return nullptr;
}

static const struct config_alert *find_alert(const struct config *c, const char *name)
{
        for (size_t i = 0; i < c->alert_count; i++)
                if (strcmp(c->alert[i].name, name) == 0)
                        return &c->alert[i];
        return nullptr;
}

static int diff_alerts(const struct config *a, const struct config *b, FILE *to)
{
        char who[64];
        int count = 0;

        for (size_t i = 0; i < a->alert_count; i++) {
                const struct config_alert *old = &a->alert[i], *fresh = find_alert(b, old->name);
                snprintf(who, sizeof(who), "alert %s", old->name);
                if (!fresh || fresh->type != old->type)
                        count += report_change(to, "%s: removed\n", who);
                else
                        count += diff_settings("alert", config_alert_type_name(old->type), TARGET(old, a),
                                               TARGET(fresh, b), who, to);
        }
        for (size_t i = 0; i < b->alert_count; i++) {
                const struct config_alert *old = find_alert(a, b->alert[i].name);
                if (!old || old->type != b->alert[i].type)
                        count += report_change(to, "alert %s: added\n", b->alert[i].name);
        }
        return count;
}

static bool has_same_checks(const struct config_service *a, const struct config_service *b)
{
        bool same = a->check_count == b->check_count;

        for (size_t i = 0; i < a->check_count && same; i++)
                same = a->check[i].type == b->check[i].type &&
                       strcmp(a->check[i].text, b->check[i].text) == 0;
        return same;
}

static int diff_services(const struct config *a, const struct config_watch *x, const struct config *b,
                         const struct config_watch *y, FILE *to)
{
        char who[96];
        int count = 0;

        for (size_t i = 0; i < x->service_count; i++) {
                const struct config_service *old = &x->service[i];
                const struct config_service *fresh =
                        find_by_name(y->service, y->service_count, sizeof(*old), old->name);
                snprintf(who, sizeof(who), "watch %s, service %s", x->name, old->name);
                if (!fresh || !has_same_checks(old, fresh))
                        count += report_change(to, "%s: %s\n", who, fresh ? "checks changed" : "removed");
                if (!fresh)
                        continue;
                count += diff_settings("watch service", nullptr, TARGET(old, a), TARGET(fresh, b), who, to);
        }
        for (size_t i = 0; i < y->service_count; i++)
                if (!find_by_name(x->service, x->service_count, sizeof(*x->service), y->service[i].name))
                        count += report_change(to, "watch %s, service %s: added\n", y->name,
                                               y->service[i].name);
        return count;
}

static int diff_watches(const struct config *a, const struct config *b, FILE *to)
{
        char who[64];
        int count = 0;

        for (size_t i = 0; i < a->watch_count; i++) {
                const struct config_watch *old = &a->watch[i];
                int w = config_find_watch(b, old->name);
                snprintf(who, sizeof(who), "watch %s", old->name);
                if (w < 0) {
                        count += report_change(to, "%s: removed\n", who);
                        continue;
                }
                count += diff_settings("watch", nullptr, TARGET(old, a), TARGET(&b->watch[w], b), who, to);
                count += diff_services(a, old, b, &b->watch[w], to);
        }
        for (size_t i = 0; i < b->watch_count; i++)
                if (config_find_watch(a, b->watch[i].name) < 0)
                        count += report_change(to, "watch %s: added\n", b->watch[i].name);
        return count;
}

static int diff_nodes(const struct config *a, const struct config *b, FILE *to)
{
        char who[64];
        int count = 0;

        for (size_t i = 0; i < a->node_count; i++) {
                int n = config_find_node(b, a->node[i].name);
                snprintf(who, sizeof(who), "node %s", a->node[i].name);
                if (n < 0) {
                        count += report_change(to, "%s: removed\n", who);
                        continue;
                }
                count += diff_settings("node", nullptr, TARGET(&a->node[i], a), TARGET(&b->node[n], b), who,
                                       to);
                count += diff_checks(&(struct check_list){a->node[i].check, a->node[i].check_count},
                                     &(struct check_list){b->node[n].check, b->node[n].check_count}, who, to);
        }
        for (size_t i = 0; i < b->node_count; i++)
                if (config_find_node(a, b->node[i].name) < 0)
                        count += report_change(to, "node %s: added\n", b->node[i].name);
        return count;
}

static int diff_fence_devices(const struct config *a, const struct config *b, FILE *to)
{
        char who[64];
        int count = 0;

        for (size_t i = 0; i < a->fence_count; i++) {
                const struct config_fence *fresh =
                        find_by_name(b->fence, b->fence_count, sizeof(*b->fence), a->fence[i].name);
                snprintf(who, sizeof(who), "fence %s", a->fence[i].name);
                if (!fresh)
                        count += report_change(to, "%s: removed\n", who);
                else
                        count += diff_settings("fence", nullptr, TARGET(&a->fence[i], a), TARGET(fresh, b),
                                               who, to);
        }
        for (size_t i = 0; i < b->fence_count; i++)
                if (!find_by_name(a->fence, a->fence_count, sizeof(*a->fence), b->fence[i].name))
                        count += report_change(to, "fence %s: added\n", b->fence[i].name);
        return count;
}

static int diff_web(const struct config *a, const struct config *b, FILE *to)
{
        if (a->web.present != b->web.present)
                return report_change(to, "web: %s\n", b->web.present ? "added" : "removed");
        return a->web.present
                       ? diff_settings("web", nullptr, TARGET(&a->web, a), TARGET(&b->web, b), "web", to)
                       : 0;
}

static bool has_same_timing(const struct config *a, const struct config *b)
{
        return a->auto_tuning == b->auto_tuning && a->heartbeat.us == b->heartbeat.us &&
               a->dead.us == b->dead.us && a->warn.us == b->warn.us;
}

int config_diff(const struct config *old, const struct config *fresh, FILE *to)
{
        int count = diff_settings("cluster", nullptr, TARGET(old, old), TARGET(fresh, fresh), "cluster", to);

        /* If the timing values differ too, diff_settings() has printed them. */
        if (old->timing_unset != fresh->timing_unset && has_same_timing(old, fresh))
                count += report_change(to, "cluster: heartbeat and dead are %s\n",
                                       fresh->timing_unset ? "no longer set explicitly"
                                                           : "now set explicitly");
        if (strcmp(old->cluster, fresh->cluster) != 0)
                count += report_change(to, "cluster: name %s -> %s\n", old->cluster, fresh->cluster);
        count += diff_nodes(old, fresh, to);
        if (old->arbiter.type != fresh->arbiter.type)
                count += report_change(to, "arbiter: %s -> %s\n", config_arbiter_type_name(old->arbiter.type),
                                       config_arbiter_type_name(fresh->arbiter.type));
        count += diff_settings("arbiter", config_arbiter_type_name(fresh->arbiter.type),
                               TARGET(&old->arbiter, old), TARGET(&fresh->arbiter, fresh), "arbiter", to);
        count += diff_web(old, fresh, to);
        count += diff_fence_devices(old, fresh, to);
        for (size_t i = 0; i < old->group_count; i++) {
                int g = config_find_group(fresh, old->group[i].name);
                if (g < 0)
                        count += report_change(to, "group %s: removed\n", old->group[i].name);
                else
                        count += diff_group(old, &old->group[i], fresh, &fresh->group[g], to);
        }
        for (size_t i = 0; i < fresh->group_count; i++)
                if (config_find_group(old, fresh->group[i].name) < 0)
                        count += report_change(to, "group %s: added\n", fresh->group[i].name);
        return count + diff_watches(old, fresh, to) + diff_alerts(old, fresh, to);
}

/* Changes that need special handling in a running cluster. */

/* Returns true if the node has the same link settings in both configurations. */
static bool has_same_links(const struct config *a, const struct config_node *x, const struct config *b,
                           const struct config_node *y)
{
        const struct config_setting *setting;

        for (size_t i = 0; (setting = schema_next_setting("node", nullptr, &i));) {
                if (!TEXT_IS_ONE_OF(setting->name, "address", "local-address", "multicast", "broadcast",
                                    "serial"))
                        continue;
                auto_free char *old = config_format_setting(setting, TARGET(x, a));
                auto_free char *fresh = config_format_setting(setting, TARGET(y, b));
                if (strcmp(old, fresh) != 0)
                        return false;
        }
        return true;
}

bool config_links_equal(const struct config *a, const struct config *b)
{
        for (size_t i = 0; i < a->node_count; i++) {
                int n = a->node[i].name[0] ? config_find_node(b, a->node[i].name) : -1;
                if (n >= 0 && !has_same_links(a, &a->node[i], b, &b->node[n]))
                        return false;
        }
        return true;
}

static bool is_same_link_endpoint(const struct config *a, const struct config *b, int link, int node,
                                  int other)
{
        const struct ip *x = config_link_ip(a, link, node), *y = config_link_ip(b, link, node);

        if (x && y)
                return ip_equal(x, y) &&
                       ip_equal(config_link_local_ip(a, link, node), config_link_local_ip(b, link, node));
        if (x || y || a->link[link].type != LINK_SERIAL)
                return !x && !y;
        const struct config_serial *s = config_link_serial(a, link, node, other),
                                   *t = config_link_serial(b, link, node, other);
        return strcmp(s->device, t->device) == 0 && s->baud == t->baud;
}

/* Nodes identify a link to each other by its index, so the link must have the same index in both
 * configurations. */
bool config_link_is_unchanged(const struct config *old, const struct config *fresh, int link, int self,
                              int node)
{
        return (size_t)link < old->link_count && (size_t)link < fresh->link_count &&
               old->link[link].type == fresh->link[link].type &&
               config_link_is_shared(old, link, self, node) &&
               config_link_is_shared(fresh, link, self, node) &&
               is_same_link_endpoint(old, fresh, link, self, node) &&
               is_same_link_endpoint(old, fresh, link, node, self);
}

/* Counts the nodes of `a` that are not in `b`, and prints a line for each unless `to` is NULL. */
static int report_missing_nodes(const struct config *a, const struct config *b, const char *what, FILE *to)
{
        int count = 0;

        for (size_t i = 0; i < a->node_count; i++) {
                if (a->node[i].name[0] == '\0' || config_find_node(b, a->node[i].name) >= 0)
                        continue;
                count += report_change(to, "node %s: %s\n", a->node[i].name, what);
        }
        return count;
}

int config_diff_membership(const struct config *old, const struct config *fresh, FILE *to)
{
        return report_missing_nodes(old, fresh, "removed", to) +
               report_missing_nodes(fresh, old, "added", to);
}

static bool has_same_multicast(const struct config *a, const struct config *b)
{
        bool same =
                a->multicast_ttl == b->multicast_ttl && a->multicast_group_count == b->multicast_group_count;

        for (size_t i = 0; i < a->multicast_group_count && same; i++)
                same = ip_equal(&a->multicast_group[i], &b->multicast_group[i]);
        return same;
}

static bool is_same_watchdog(const struct config_watchdog *a, const struct config_watchdog *b)
{
        return a->present == b->present && strcmp(a->device, b->device) == 0 &&
               a->timeout.us == b->timeout.us && a->reset.us == b->reset.us;
}

bool config_can_reload(const struct config *old, const struct config *fresh, config_error_fn *on_error,
                       void *user)
{
        const struct {
                bool same;
                const char *what;
        } fixed[] = {
                {strcmp(old->cluster, fresh->cluster) == 0, "the cluster name"},
                {has_same_multicast(old, fresh), "the multicast group or its TTL"},
                {old->arbiter_digest != fresh->arbiter_digest ||
                         (old->arbiter.disk_link == fresh->arbiter.disk_link &&
                          old->arbiter.disk_lease_time.us == fresh->arbiter.disk_lease_time.us),
                 "the settings of the arbiter disk"},
                {old->port == fresh->port, "the cluster port"},
                {is_same_watchdog(&old->watchdog, &fresh->watchdog), "the watchdog"},
        };
        char text[200];
        bool possible = true;

        for (size_t i = 0; i < ARRAY_SIZE(fixed); i++) {
                if (fixed[i].same)
                        continue;
                snprintf(
                        text, sizeof(text),
                        "%s cannot be changed while the cluster is running; stop havend on all nodes, then start it again with the new configuration",
                        fixed[i].what);
                on_error(user, fresh->path, 0, text);
                possible = false;
        }
        return possible;
}

/* Compares two directors. Pools and virtual services are compared by the digests of their
 * printed form. */

/* Returns the index to examine in step `i` of a search through `count` items. The search starts at `place`
 * and wraps around. `place` is the wanted item's index in the other configuration. Nearly all items keep
 * their index across a reload, so the first step usually finds the item, even among thousands. */
static size_t wrapped_index(size_t place, size_t i, size_t count)
{
        return (place + i) % count;
}

static const struct config_pool *find_pool(const struct config_director *d, const struct config_pool *like,
                                           size_t place)
{
        for (size_t i = 0; i < d->pool_count; i++) {
                const struct config_pool *p = &d->pool[wrapped_index(place, i, d->pool_count)];
                if (strcmp(p->name, like->name) == 0)
                        return p;
        }
        return nullptr;
}

static const struct config_virtual_service *find_virtual_service(const struct config_director *d,
                                                                 const struct config_virtual_service *like,
                                                                 size_t place)
{
        for (size_t i = 0; i < d->virtual_count; i++) {
                const struct config_virtual_service *v =
                        &d->virtual[wrapped_index(place, i, d->virtual_count)];
                if (strcmp(v->name, like->name) == 0 && v->transport == like->transport &&
                    v->version == like->version)
                        return v;
        }
        return nullptr;
}

int config_diff_directors(const struct config_director *a, const struct config_director *b, const char *who,
                          FILE *to)
{
        int count = 0;

        for (size_t i = 0; i < a->pool_count; i++)
                if (!find_pool(b, &a->pool[i], i))
                        count += report_change(to, "%s: pool %s removed\n", who, a->pool[i].name);
        for (size_t i = 0; i < b->pool_count; i++) {
                const struct config_pool *old = find_pool(a, &b->pool[i], i);
                if (!old || old->digest != b->pool[i].digest)
                        count += report_change(to, "%s: pool %s %s\n", who, b->pool[i].name,
                                               old ? "changed" : "added");
        }
        for (size_t i = 0; i < a->virtual_count; i++)
                if (!find_virtual_service(b, &a->virtual[i], i))
                        count += report_change(to, "%s: virtual %s removed\n", who, a->virtual[i].name);
        for (size_t i = 0; i < b->virtual_count; i++) {
                const struct config_virtual_service *old = find_virtual_service(a, &b->virtual[i], i);
                if (!old || old->digest != b->virtual[i].digest)
                        count += report_change(to, "%s: virtual %s %s\n", who, b->virtual[i].name,
                                               old ? "changed" : "added");
        }
        return count;
}
