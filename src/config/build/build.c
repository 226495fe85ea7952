/* Builds the cluster, nodes, arbiter, fence devices, groups, resources and checks from the syntax tree. */
#include "config/build/build.h"

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/build/build_internal.h"
#include "config/node_attributes.h"
#include "config/parser/syntax_tree.h"
#include "config/resource/ocf.h"
#include "config/resource_type.h"
#include "config/schema/schema.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void apply_timing_profile(const struct config_entry *cluster, struct config *c)
{
        const struct config_entry *profile = cluster ? config_entry_find(cluster, "profile") : nullptr;
        const char *name = profile && profile->value_count == 1 ? profile->value[0].text : "default";
        bool fast = strcmp(name, "fast") == 0, wan = strcmp(name, "wan") == 0;

        c->timing_unset = cluster && !profile && !config_entry_find(cluster, "heartbeat") &&
                          !config_entry_find(cluster, "dead") && !config_entry_find(cluster, "warn");
        if (!cluster || !config_entry_find(cluster, "heartbeat"))
                c->heartbeat = fast ? span_ms(20) : wan ? span_ms(500) : span_ms(100);
        if (!cluster || !config_entry_find(cluster, "dead"))
                c->dead = fast ? span_ms(100) : wan ? span_s(5) : span_ms(500);
        if (!cluster || !config_entry_find(cluster, "warn"))
                c->warn = span_us(c->dead.us * 6 / 10);
}

static void build_cluster(struct config_tree *t, struct config *c)
{
        const struct config_entry *cluster = config_entry_find(t->root, "cluster");

        if (!cluster) {
                if (!t->incomplete)
                        config_error(
                                t, (struct config_location){0},
                                "the cluster section is missing; add cluster NAME { key = /etc/haven/key }");
        } else {
                config_parse_section_name(t, cluster, c->cluster, sizeof(c->cluster));
                config_build_settings(t, cluster, "cluster", nullptr, c, c);
        }
        apply_timing_profile(cluster, c);
}

static bool has_multicast_group(const struct config *c, sa_family_t family)
{
        for (size_t i = 0; i < c->multicast_group_count; i++)
                if (c->multicast_group[i].family == family)
                        return true;
        return false;
}

/* Adds a default multicast group for IPv4 or IPv6 if some node has a multicast link of that address family
 * and no group is configured for it. The default IPv4 group is site-local (RFC 2365), and the default IPv6
 * group is link-local (RFC 4291). */
static void add_default_multicast_groups(struct config *c)
{
        static const char *const groups[] = {"239.255.6.94", "ff12::694"};

        for (size_t g = 0; g < ARRAY_SIZE(groups); g++) {
                struct ip group;
                bool wanted = false;
                ip_parse(groups[g], &group);
                for (size_t n = 0; n < c->node_count; n++)
                        for (size_t i = 0; i < c->node[n].multicast_count; i++)
                                wanted |= c->node[n].multicast[i].family == group.family;
                if (wanted && !has_multicast_group(c, group.family) && c->multicast_group_count < 2)
                        c->multicast_group[c->multicast_group_count++] = group;
        }
}

static int compare_by_name(const void *a, const void *b)
{
        return strcmp(a, b); /* The name is the first member of every struct sorted with this function. */
}

static int compare_checks_by_name(const void *a, const void *b)
{
        const struct config_check *x = a, *y = b;

        return strcmp(x->name, y->name);
}

/* Builds the checks inside a section, and sorts them by name. */
static void build_checks(struct config_tree *t, const struct config_entry *e, struct config_check **ret_list,
                         size_t *ret_count, struct config *c)
{
        struct config_check *list = config_xcalloc(e->child_count + 1, sizeof(*list));
        size_t count = 0;

        for (size_t i = 0; i < e->child_count && !config_error_limit_reached(t); i++) {
                const struct config_entry *child = e->child[i];
                struct config_check *check = &list[count], *same = list;
                if (!child->is_section || strcmp(child->keyword, "check") != 0)
                        continue;
                if (count == CHECKS_MAX) {
                        config_error(t, child->place, "too many checks; the maximum is %d per %s", CHECKS_MAX,
                                     e->keyword);
                        break;
                }
                if (!config_build_check(t, child, check, c))
                        continue;
                while (same < check && strcmp(same->name, check->name) != 0)
                        same++;
                if (same < check) {
                        config_report_duplicate(
                                t, child, check->name, same->place,
                                "give one of the two checks a different name, for example name = front");
                        config_check_destroy(check);
                        memset(check, 0, sizeof(*check));
                        continue;
                }
                count++;
        }
        if (count > 1)
                qsort(list, count, sizeof(*list), compare_checks_by_name);
        *ret_list = list;
        *ret_count = count;
}

static void build_node(struct config_tree *t, const struct config_entry *e, struct config *c)
{
        struct config_node *n = &c->node[c->node_count];

        if (e->title && config_find_node(c, e->title) >= 0) {
                config_report_duplicate(t, e, e->title, c->node[config_find_node(c, e->title)].place,
                                        "merge the two sections or rename one node");
                return;
        }
        n->place = e->place;
        config_parse_section_name(t, e, n->name, sizeof(n->name));
        config_build_settings(t, e, "node", nullptr, n, c);
        if (!config_entry_find(e, "address") && !config_entry_find(e, "multicast") &&
            !config_entry_find(e, "broadcast") && !config_entry_find(e, "serial") && !t->incomplete)
                config_error(t, e->place,
                             "node %s has no address; add address = {...} to the node section, with one IP "
                             "address for each heartbeat link",
                             n->name);
        for (size_t i = 0; i < n->address_count; i++)
                ip_format(&n->address[i], n->address_text[i]);
        build_checks(t, e, &n->check, &n->check_count, c);
        c->node_count++;
}

static int parse_arbiter_type(const char *word)
{
        for (int k = ARBITER_NONE; k <= ARBITER_MAJORITY; k++)
                if (strcmp(config_arbiter_type_name((enum arbiter_type)k), word) == 0)
                        return k;
        return -1;
}

static void build_arbiter(struct config_tree *t, const struct config_entry *e, struct config *c)
{
        if (c->arbiter.place.line) {
                config_report_duplicate(t, e, config_arbiter_type_name(c->arbiter.type), c->arbiter.place,
                                        "a cluster can have only one arbiter; remove one of the "
                                        "arbiter sections");
                return;
        }
        c->arbiter.place = e->place;
        int kind = parse_arbiter_type(e->title ? e->title : "");
        if (kind < 0) {
                config_error(
                        t, e->place,
                        "unknown arbiter type '%s'; use none, ping, disk, fence, witness, etcd or majority",
                        e->title ? e->title : "");
                return;
        }
        c->arbiter.type = (enum arbiter_type)kind;
        config_build_settings(t, e, "arbiter", e->title, &c->arbiter, c);
}

static void build_resource(struct config_tree *t, const struct config_entry *e, enum resource_type_id kind,
                           struct config_group *g, struct config *c)
{
        const struct resource_type *type = resource_types[kind];
        struct config_resource *r = &g->resource[g->resource_count];

        for (size_t i = 0; i < g->resource_count; i++)
                if (e->title && g->resource[i].kind == kind && strcmp(g->resource[i].name, e->title) == 0) {
                        config_report_duplicate(t, e, e->title, g->resource[i].place,
                                                "remove one of the two definitions");
                        return;
                }
        r->kind = kind;
        r->place = e->place;
        text_copy(r->name, sizeof(r->name), e->title ? e->title : "");
        if (type->parse_title)
                type->parse_title(t, e, r);
        else
                config_parse_section_name(t, e, r->name, NAME_SIZE);
        if (type->build)
                type->build(t, e, r, g, c);
        else
                config_build_settings(t, e, e->keyword, nullptr, r, c);
        if (type->finish)
                type->finish(r);
        g->resource_count++;
}

static void report_unknown_check_type(struct config_tree *t, const struct config_entry *e)
{
        char known[CHECK_TYPE_COUNT * NAME_SIZE] = "";
        size_t used = 0;

        if (e->title && strcmp(e->title, "mariadb") == 0) {
                config_error(t, e->place,
                             "unknown check type 'mariadb'; use check mysql, which also works with MariaDB");
                return;
        }
        for (int k = 0; k < CHECK_TYPE_COUNT && used < sizeof(known); k++)
                used += (size_t)snprintf(known + used, sizeof(known) - used, "%s%s",
                                         k == 0                      ? ""
                                         : k == CHECK_TYPE_COUNT - 1 ? " or "
                                                                     : ", ",
                                         config_check_type_name((enum check_type)k));
        config_error(t, e->place, "unknown check type '%s'; use %s", e->title ? e->title : "", known);
}

bool config_build_check(struct config_tree *t, const struct config_entry *e, struct config_check *check,
                        struct config *c)
{
        enum check_type kind;
        uint8_t bytes[CHECK_ENCODED_MAX];
        size_t common_size;

        if (config_check_type_parse(e->title ? e->title : "", &kind) != 0) {
                report_unknown_check_type(t, e);
                return false;
        }
        check->type = kind;
        check->place = e->place;
        config_build_settings(t, e, "check", e->title, check, c);
        if (!config_entry_find(e, "timeout")) {
                check->timeout = span_min(check->timeout, check->interval);
                /* A missing echo reply is lost rather than late, and a trap check sends no probes. */
                check->patient = kind != CHECK_ICMP && kind != CHECK_TRAP;
        }
        if (!config_entry_find(e, "quick"))
                check->quick = check->interval;
        if (!check->name[0])
                text_copy(check->name, sizeof(check->name), e->title);
        if (config_check_encode(check, bytes, &common_size) == -E2BIG)
                config_error(
                        t, e->place,
                        "check %s: the values in this check section are too long; shorten them to at most %d characters in total",
                        check->name, CHECK_ENCODED_MAX - 500);
        return true;
}

/* Moves the group's replicated resource (a database or DRBD) to the front. The other resources depend on it,
 * so it starts first regardless of its position in the file. */
static void move_replicated_resource_first(struct config_group *g)
{
        size_t at = 0;

        while (at < g->resource_count && !config_type_is_replicated(g->resource[at].kind))
                at++;
        if (at == g->resource_count)
                return;
        struct config_resource copy = g->resource[at];
        memmove(g->resource + 1, g->resource, at * sizeof(copy));
        g->resource[0] = copy;
}

/* Adds every group that is listed in `restart-with` to the `after` list. A group that restarts with another
 * group must also start after it. */
static void add_restart_with_ordering(struct config_group *g)
{
        char already_listed[128];

        for (char *const *name = g->restart_with; name && *name; name++)
                (void)config_list_add_unique(&g->after, *name, SIZE_MAX, already_listed,
                                             sizeof(already_listed));
}

static void build_group(struct config_tree *t, const struct config_entry *e, struct config *c)
{
        struct config_group *g = &c->group[c->group_count];

        if (e->title && config_find_group(c, e->title) >= 0) {
                config_report_duplicate(t, e, e->title, c->group[config_find_group(c, e->title)].place,
                                        "merge the two sections or rename one group");
                return;
        }
        c->group_count++;
        g->place = e->place;
        config_parse_section_name(t, e, g->name, sizeof(g->name));
        g->id = text_hash(g->name);
        config_build_settings(t, e, "group", nullptr, g, c);
        config_apply_node_conditions(t, e, c, g);
        add_restart_with_ordering(g);
        g->resource = config_xcalloc(e->child_count + 1, sizeof(*g->resource));
        build_checks(t, e, &g->check, &g->check_count, c);
        for (size_t i = 0; i < e->child_count && !config_error_limit_reached(t); i++) {
                const struct config_entry *child = e->child[i];
                enum resource_type_id kind =
                        child->is_section ? config_parse_resource_type(child->keyword) : RESOURCE_NONE;
                if (kind != RESOURCE_NONE && g->resource_count == RESOURCES_MAX) {
                        config_error(t, child->place,
                                     "group %s has too many resources; the maximum is %d per group", g->name,
                                     RESOURCES_MAX);
                        break;
                }
                if (kind != RESOURCE_NONE)
                        build_resource(t, child, kind, g, c);
        }
        move_replicated_resource_first(g);
        if (!config_entry_find(e, "exclusive") && !g->everywhere && !config_replicated_resource(g) &&
            config_find_exclusive_data_resource(g))
                g->exclusive = EXCLUSIVE_DATA;
}

static void build_watchdog(struct config_tree *t, const struct config_entry *e, struct config *c)
{
        if (c->watchdog.present) {
                config_error(
                        t, e->place,
                        "a watchdog section is already defined on line %d; remove one of the two, because "
                        "one watchdog section applies to all nodes",
                        c->watchdog.place.line);
                return;
        }
        if (e->title)
                config_error(t, e->place, "the watchdog section cannot have a name; write watchdog { ... }");
        c->watchdog.present = true;
        c->watchdog.place = e->place;
        config_build_settings(t, e, "watchdog", nullptr, &c->watchdog, c);
}

static void build_web(struct config_tree *t, const struct config_entry *e, struct config *c)
{
        if (c->web.present) {
                config_error(t, e->place,
                             "a web section is already defined on line %d; merge the two web sections, and "
                             "list the addresses of all nodes in its 'address' setting",
                             c->web.place.line);
                return;
        }
        if (e->title)
                config_error(t, e->place, "the web section cannot have a name; write web { ... }");
        c->web.present = true;
        c->web.place = e->place;
        config_build_settings(t, e, "web", nullptr, &c->web, c);
        if (c->web.address_count == 0)
                ip_parse("127.0.0.1", &c->web.address[c->web.address_count++]);
}

static void build_fence(struct config_tree *t, const struct config_entry *e, struct config *c)
{
        struct config_fence *f = &c->fence[c->fence_count];

        for (size_t i = 0; i < c->fence_count; i++)
                if (e->title && strcmp(c->fence[i].name, e->title) == 0) {
                        config_report_duplicate(t, e, e->title, c->fence[i].place,
                                                "merge the two sections or rename one of the fence devices");
                        return;
                }
        f->place = e->place;
        config_parse_section_name(t, e, f->name, sizeof(f->name));
        config_build_settings(t, e, "fence", nullptr, f, c);
        c->fence_count++;
}

/* Calls the function `one` for each top-level section that has the keyword `word`. Reports an error and stops
 * if there are more than `maximum` such sections. */
static void build_each_section(struct config_tree *t, struct config *c, const char *word, size_t maximum,
                               void (*one)(struct config_tree *, const struct config_entry *,
                                           struct config *))
{
        size_t count = 0;

        for (size_t i = 0; i < t->root->child_count && !config_error_limit_reached(t); i++) {
                const struct config_entry *e = t->root->child[i];
                if (!e->is_section || strcmp(e->keyword, word) != 0)
                        continue;
                if (++count > maximum) {
                        config_error(t, e->place, "too many %s sections; the maximum is %zu", word, maximum);
                        t->incomplete = true;
                        return;
                }
                one(t, e, c);
        }
}

/* Reports unknown top-level entries and duplicate cluster sections. */
static void report_unknown_sections(struct config_tree *t)
{
        const char *known[SECTION_SETTINGS_MAX];
        size_t count = schema_list_subsections("root", known);

        for (size_t i = 0; i < t->root->child_count && !config_error_limit_reached(t); i++) {
                const struct config_entry *e = t->root->child[i];
                if (!e->is_section || text_index(e->keyword, known, count) < 0)
                        config_report_unknown_entry(t, t->root, "root", nullptr, e);
                else if (strcmp(e->keyword, "cluster") == 0 && config_entry_find(t->root, "cluster") != e)
                        config_report_duplicate(
                                t, e, config_entry_find(t->root, "cluster")->title,
                                config_entry_find(t->root, "cluster")->place,
                                "a configuration can define only one cluster; remove one of the cluster sections");
        }
}

void config_build(struct config_tree *t, struct config *c)
{
        report_unknown_sections(t);
        build_cluster(t, c);
        c->node = config_xcalloc(NODES_MAX + 1, sizeof(*c->node));
        c->group = config_xcalloc(GROUPS_MAX + 1, sizeof(*c->group));
        c->alert = config_xcalloc(config_entry_count(t->root, "alert") + 1, sizeof(*c->alert));
        build_each_section(t, c, "node", NODES_MAX, build_node);
        /* Sort the nodes by name, like the other sections below. Two files that differ only in the order of
         * their sections must produce the same configuration. */
        qsort(c->node, c->node_count, sizeof(*c->node), compare_by_name);
        for (size_t i = 0; i < c->node_count; i++)
                c->node[i].id = text_hash(c->node[i].name);
        add_default_multicast_groups(c);
        build_each_section(t, c, "arbiter", SIZE_MAX, build_arbiter);
        config_build_links(c);
        build_each_section(t, c, "watchdog", SIZE_MAX, build_watchdog);
        build_each_section(t, c, "web", SIZE_MAX, build_web);
        c->fence = config_xcalloc(FENCES_MAX + 1, sizeof(*c->fence));
        build_each_section(t, c, "fence", FENCES_MAX, build_fence);
        qsort(c->fence, c->fence_count, sizeof(*c->fence), compare_by_name);
        build_each_section(t, c, "group", GROUPS_MAX, build_group);
        qsort(c->group, c->group_count, sizeof(*c->group), compare_by_name);
        c->watch = config_xcalloc(WATCHES_MAX + 1, sizeof(*c->watch));
        build_each_section(t, c, "watch", WATCHES_MAX, config_build_watch);
        qsort(c->watch, c->watch_count, sizeof(*c->watch), compare_by_name);
        build_each_section(t, c, "alert", ALERTS_MAX, config_build_alert);
        config_sort_and_name_alerts(t, c);
}

/* --- Check IDs, by which haven-checker and the saved results identify checks --- */

#define CHECK_FULL_NAME_SIZE (3 * NAME_SIZE)

struct check_id_entry {
        struct config_check *check;
        size_t position; /* Position in the configuration, which orders checks with the same hash. */
};

static void assign_hashed_id(struct check_id_entry *to, size_t place, struct config_check *check,
                             const char *name)
{
        check->id = text_hash(name) & INT32_MAX;
        if (check->id == 0) /* 0 means "no check" elsewhere. */
                check->id = 1;
        *to = (struct check_id_entry){.check = check, .position = place};
}

static int compare_by_id(const void *a, const void *b)
{
        const struct check_id_entry *x = a, *y = b;

        if (x->check->id != y->check->id)
                return x->check->id < y->check->id ? -1 : 1;
        return x->position < y->position ? -1 : 1;
}

void config_assign_check_ids(struct config *c)
{
        char name[CHECK_FULL_NAME_SIZE];
        size_t count = 0, n = 0;

        for (size_t g = 0; g < c->group_count; g++)
                count += c->group[g].check_count;
        for (size_t i = 0; i < c->node_count; i++)
                count += c->node[i].check_count;
        auto_free struct check_id_entry *all = config_xcalloc(count + 1, sizeof(*all));
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t k = 0; k < c->group[g].check_count; k++, n++) {
                        snprintf(name, sizeof(name), "%s/%s", c->group[g].name, c->group[g].check[k].name);
                        assign_hashed_id(&all[n], n, &c->group[g].check[k], name);
                }
        for (size_t i = 0; i < c->node_count; i++)
                for (size_t k = 0; k < c->node[i].check_count; k++, n++) {
                        /* A group name cannot contain a space, so this string cannot equal the one for a
                         * group's check. */
                        snprintf(name, sizeof(name), "node %s/%s", c->node[i].name, c->node[i].check[k].name);
                        assign_hashed_id(&all[n], n, &c->node[i].check[k], name);
                }
        assert(n == count);
        qsort(all, count, sizeof(*all), compare_by_id);
        for (size_t i = 1; i < count; i++) /* Resolve a hash collision with the next free number. */
                if (all[i].check->id <= all[i - 1].check->id)
                        all[i].check->id = all[i - 1].check->id + 1;
        /* If resolving collisions pushed IDs above INT32_MAX, shift them back down. */
        for (size_t i = count; i-- > 0;) {
                uint32_t maximum = i + 1 < count ? all[i + 1].check->id - 1 : INT32_MAX;
                if (all[i].check->id > maximum)
                        all[i].check->id = maximum;
        }
}
