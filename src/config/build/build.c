/* Builds the cluster, nodes, arbiter, fence devices, groups, resources and checks from the syntax tree. */
#include "config/build/build.h"

#include "base/text.h"
#include "config/node_attributes.h"
#include "config/build/build_internal.h"
#include "config/resource/ocf.h"
#include "config/resource_type.h"
#include "config/schema/schema.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void set_profile(const struct entry *cluster, struct config *c)
{
        const struct entry *profile = cluster ? entry_find(cluster, "profile") : NULL;
        const char *name = profile && profile->value_count == 1 ? profile->value[0].text : "default";
        bool fast = strcmp(name, "fast") == 0, wan = strcmp(name, "wan") == 0;

        c->no_times = cluster && !profile && !entry_find(cluster, "heartbeat") &&
                      !entry_find(cluster, "dead") && !entry_find(cluster, "warn");
        if (!cluster || !entry_find(cluster, "heartbeat"))
                c->heartbeat = fast ? span_ms(20) : wan ? span_ms(500) : span_ms(100);
        if (!cluster || !entry_find(cluster, "dead"))
                c->dead = fast ? span_ms(100) : wan ? span_s(5) : span_ms(500);
        if (!cluster || !entry_find(cluster, "warn"))
                c->warn = span_us(c->dead.us * 6 / 10);
}

static void build_cluster(struct tree *t, struct config *c)
{
        const struct entry *cluster = entry_find(t->root, "cluster");
        struct target to = {.object = c, .config = c};

        if (!cluster) {
                if (!t->cut_short)
                        tree_mistake(
                                t, (struct config_place){0},
                                "the cluster section is missing; add cluster NAME { key = /etc/haven/key }");
        } else {
                take_name(t, cluster, c->cluster, sizeof(c->cluster));
                set_words(t, cluster, "cluster", NULL, &to);
        }
        set_profile(cluster, c);
}

static bool has_group(const struct config *c, sa_family_t family)
{
        for (size_t i = 0; i < c->multicast_group_count; i++)
                if (c->multicast_group[i].family == family)
                        return true;
        return false;
}

/* Adds a default multicast group for IPv4 or IPv6 if some node has a multicast link of that address family
 * and no group is configured for it. The default IPv4 group is site-local (RFC 2365), and the default IPv6
 * group is link-local (RFC 4291). */
static void set_groups(struct config *c)
{
        static const char *const groups[] = {"239.255.6.94", "ff12::694"};

        for (size_t g = 0; g < COUNT(groups); g++) {
                struct ip group;
                bool wanted = false;
                ip_parse(groups[g], &group);
                for (size_t n = 0; n < c->node_count; n++)
                        for (size_t i = 0; i < c->node[n].multicast_count; i++)
                                wanted |= c->node[n].multicast[i].family == group.family;
                if (wanted && !has_group(c, group.family) && c->multicast_group_count < 2)
                        c->multicast_group[c->multicast_group_count++] = group;
        }
}

static int compare_names(const void *a, const void *b)
{
        return strcmp(a, b); /* The name is the first member of every struct sorted with this function. */
}

static int compare_checks(const void *a, const void *b)
{
        const struct config_check *x = a, *y = b;

        return strcmp(x->name, y->name);
}

static void build_checks(struct tree *t, const struct entry *e, struct config_check **ret_list,
                         size_t *ret_count, struct config *c);

static void build_node(struct tree *t, const struct entry *e, struct config *c)
{
        struct config_node *n = &c->node[c->node_count];
        struct target to = {.object = n, .config = c};

        if (e->title && config_find_node(c, e->title) >= 0) {
                complain_twice(t, e, e->title, c->node[config_find_node(c, e->title)].place,
                               "merge the two sections or rename one node");
                return;
        }
        n->place = e->place;
        take_name(t, e, n->name, sizeof(n->name));
        set_words(t, e, "node", NULL, &to);
        if (!entry_find(e, "address") && !entry_find(e, "multicast") && !entry_find(e, "broadcast") &&
            !entry_find(e, "serial") && !t->cut_short)
                tree_mistake(t, e->place,
                             "node %s has no address; add address = {...} to the node section, with one IP "
                             "address for each heartbeat link",
                             n->name);
        for (size_t i = 0; i < n->address_count; i++)
                ip_format(&n->address[i], n->address_text[i]);
        build_checks(t, e, &n->check, &n->check_count, c);
        c->node_count++;
}

static int arbiter_kind_of(const char *word)
{
        for (int k = ARBITER_NONE; k <= ARBITER_MAJORITY; k++)
                if (strcmp(arbiter_kind_name((enum arbiter_kind)k), word) == 0)
                        return k;
        return -1;
}

static void build_arbiter(struct tree *t, const struct entry *e, struct config *c)
{
        struct target to = {.object = &c->arbiter, .config = c};

        if (c->arbiter.place.line) {
                complain_twice(t, e, arbiter_kind_name(c->arbiter.kind), c->arbiter.place,
                               "a cluster can have only one arbiter (quorum tiebreaker); remove one of the "
                               "arbiter sections");
                return;
        }
        c->arbiter.place = e->place;
        int kind = arbiter_kind_of(e->title ? e->title : "");
        if (kind < 0) {
                tree_mistake(
                        t, e->place,
                        "unknown arbiter type '%s'; use none, ping, disk, fence, witness, etcd or majority",
                        e->title ? e->title : "");
                return;
        }
        c->arbiter.kind = (enum arbiter_kind)kind;
        set_words(t, e, "arbiter", e->title, &to);
}

static void build_resource(struct tree *t, const struct entry *e, enum resource_kind kind,
                           struct config_group *g, struct config *c)
{
        const struct resource_type *type = resource_types[kind];
        struct config_resource *r = &g->resource[g->resource_count];
        struct target to = {.object = r, .config = c};

        for (size_t i = 0; i < g->resource_count; i++)
                if (e->title && g->resource[i].kind == kind && strcmp(g->resource[i].name, e->title) == 0) {
                        complain_twice(t, e, e->title, g->resource[i].place,
                                       "remove one of the two definitions");
                        return;
                }
        r->kind = kind;
        r->place = e->place;
        text_copy(r->name, sizeof(r->name), e->title ? e->title : "");
        if (type->parse_title)
                type->parse_title(t, e, r);
        else
                take_name(t, e, r->name, NAME_SIZE);
        if (type->build)
                type->build(t, e, r, g, c);
        else
                set_words(t, e, e->word, NULL, &to);
        if (type->finish)
                type->finish(r);
        g->resource_count++;
}

static void complain_of_kind(struct tree *t, const struct entry *e)
{
        char known[256] = "";
        size_t used = 0;

        if (e->title && strcmp(e->title, "mariadb") == 0) {
                tree_mistake(t, e->place,
                             "unknown check type 'mariadb'; use check mysql, which also works with MariaDB");
                return;
        }
        for (int k = 0; k < CHECK_KINDS && used < sizeof(known); k++)
                used += (size_t)snprintf(known + used, sizeof(known) - used, "%s%s",
                                         k == 0                 ? ""
                                         : k == CHECK_KINDS - 1 ? " or "
                                                                : ", ",
                                         check_kind_name((enum check_kind)k));
        tree_mistake(t, e->place, "unknown check type '%s'; use %s", e->title ? e->title : "", known);
}

bool build_check(struct tree *t, const struct entry *e, struct config_check *k, struct config *c)
{
        struct target to = {.object = k, .config = c};
        enum check_kind kind;
        uint8_t bytes[CHECK_BYTES_MAX];
        size_t rhythm;

        if (check_kind_parse(e->title ? e->title : "", &kind) != 0) {
                complain_of_kind(t, e);
                return false;
        }
        k->kind = kind;
        k->place = e->place;
        set_words(t, e, "check", e->title, &to);
        if (!entry_find(e, "timeout"))
                k->timeout = span_min(k->timeout, k->interval);
        if (!entry_find(e, "quick"))
                k->quick = k->interval;
        if (!k->name[0])
                text_copy(k->name, sizeof(k->name), e->title);
        if (check_encode(k, bytes, &rhythm) == -E2BIG)
                tree_mistake(
                        t, e->place,
                        "check %s: the values in this check section are too long; shorten them to at most %d characters in total",
                        k->name, CHECK_BYTES_MAX - 500);
        return true;
}

/* Builds the checks inside a section, and sorts them by name. */
static void build_checks(struct tree *t, const struct entry *e, struct config_check **ret_list,
                         size_t *ret_count, struct config *c)
{
        struct config_check *list = memory_new(e->child_count + 1, sizeof(*list));
        size_t count = 0;

        for (size_t i = 0; i < e->child_count && !tree_is_full(t); i++) {
                const struct entry *child = e->child[i];
                struct config_check *k = &list[count], *same = list;
                if (!child->section || strcmp(child->word, "check") != 0)
                        continue;
                if (count == CHECKS_MAX) {
                        tree_mistake(t, child->place, "too many checks; the maximum is %d per %s", CHECKS_MAX,
                                     e->word);
                        break;
                }
                if (!build_check(t, child, k, c))
                        continue;
                while (same < k && strcmp(same->name, k->name) != 0)
                        same++;
                if (same < k) {
                        complain_twice(
                                t, child, k->name, same->place,
                                "give one of the two checks a different name, for example name = front");
                        check_done(k);
                        memset(k, 0, sizeof(*k));
                        continue;
                }
                count++;
        }
        if (count > 1)
                qsort(list, count, sizeof(*list), compare_checks);
        *ret_list = list;
        *ret_count = count;
}

/* Moves the group's replicated resource (a database or DRBD) to the front. The other resources depend on it,
 * so it starts first regardless of its position in the file. */
static void put_copy_first(struct config_group *g)
{
        size_t at = 0;

        while (at < g->resource_count && !resource_kind_is_copy(g->resource[at].kind))
                at++;
        if (at == g->resource_count)
                return;
        struct config_resource copy = g->resource[at];
        memmove(g->resource + 1, g->resource, at * sizeof(copy));
        g->resource[0] = copy;
}

/* Adds every group that is listed in `restart-with` to the `after` list. A group that restarts with another
 * group must also start after it. */
static void start_after_providers(struct config_group *g)
{
        char already_listed[128];

        for (char *const *name = g->restart_with; name && *name; name++)
                (void)list_add_once(&g->after, *name, SIZE_MAX, already_listed, sizeof(already_listed));
}

static void build_group(struct tree *t, const struct entry *e, struct config *c)
{
        struct config_group *g = &c->group[c->group_count];
        struct target to = {.object = g, .config = c};

        if (e->title && config_find_group(c, e->title) >= 0) {
                complain_twice(t, e, e->title, c->group[config_find_group(c, e->title)].place,
                               "merge the two sections or rename one group");
                return;
        }
        c->group_count++;
        g->place = e->place;
        take_name(t, e, g->name, sizeof(g->name));
        g->id = text_id(g->name);
        set_words(t, e, "group", NULL, &to);
        attributes_apply(t, e, c, g);
        start_after_providers(g);
        g->resource = memory_new(e->child_count + 1, sizeof(*g->resource));
        build_checks(t, e, &g->check, &g->check_count, c);
        for (size_t i = 0; i < e->child_count && !tree_is_full(t); i++) {
                const struct entry *child = e->child[i];
                enum resource_kind kind = child->section ? resource_kind_of(child->word) : RESOURCE_NONE;
                if (kind != RESOURCE_NONE && g->resource_count == RESOURCES_MAX) {
                        tree_mistake(t, child->place,
                                     "group %s has too many resources; the maximum is %d per group", g->name,
                                     RESOURCES_MAX);
                        break;
                }
                if (kind != RESOURCE_NONE)
                        build_resource(t, child, kind, g, c);
        }
        put_copy_first(g);
        if (!entry_find(e, "exclusive") && !g->everywhere && !config_copy(g) && ocf_data_of(g))
                g->exclusive = EXCLUSIVE_DATA;
}

static void build_watchdog(struct tree *t, const struct entry *e, struct config *c)
{
        struct target to = {.object = &c->watchdog, .config = c};

        if (c->watchdog.present) {
                tree_mistake(
                        t, e->place,
                        "a watchdog section is already defined on line %d; remove one of the two, because "
                        "one watchdog section applies to all nodes",
                        c->watchdog.place.line);
                return;
        }
        if (e->title)
                tree_mistake(t, e->place, "the watchdog section cannot have a name; write watchdog { ... }");
        c->watchdog.present = true;
        c->watchdog.place = e->place;
        set_words(t, e, "watchdog", NULL, &to);
}

static void build_web(struct tree *t, const struct entry *e, struct config *c)
{
        struct target to = {.object = &c->web, .config = c};

        if (c->web.present) {
                tree_mistake(t, e->place,
                             "a web section is already defined on line %d; merge the two web sections, and "
                             "list the addresses of all nodes in its 'address' setting",
                             c->web.place.line);
                return;
        }
        if (e->title)
                tree_mistake(t, e->place, "the web section cannot have a name; write web { ... }");
        c->web.present = true;
        c->web.place = e->place;
        set_words(t, e, "web", NULL, &to);
        if (c->web.address_count == 0)
                ip_parse("127.0.0.1", &c->web.address[c->web.address_count++]);
}

static void build_fence(struct tree *t, const struct entry *e, struct config *c)
{
        struct config_fence *f = &c->fence[c->fence_count];
        struct target to = {.object = f, .config = c};

        for (size_t i = 0; i < c->fence_count; i++)
                if (e->title && strcmp(c->fence[i].name, e->title) == 0) {
                        complain_twice(t, e, e->title, c->fence[i].place,
                                       "merge the two sections or rename one of the fence devices");
                        return;
                }
        f->place = e->place;
        take_name(t, e, f->name, sizeof(f->name));
        set_words(t, e, "fence", NULL, &to);
        c->fence_count++;
}

/* Calls the function `one` for each top-level section that has the keyword `word`. Reports an error and stops
 * if there are more than `most` such sections. */
static void each(struct tree *t, struct config *c, const char *word, size_t most,
                 void (*one)(struct tree *, const struct entry *, struct config *))
{
        size_t count = 0;

        for (size_t i = 0; i < t->root->child_count && !tree_is_full(t); i++) {
                const struct entry *e = t->root->child[i];
                if (!e->section || strcmp(e->word, word) != 0)
                        continue;
                if (++count > most) {
                        tree_mistake(t, e->place, "too many %s sections; the maximum is %zu", word, most);
                        t->cut_short = true;
                        return;
                }
                one(t, e, c);
        }
}

/* Reports unknown top-level entries and duplicate cluster sections. */
static void complain_of_strangers(struct tree *t)
{
        const char *known[WORDS_MAX];
        size_t count = sections_of("root", known);

        for (size_t i = 0; i < t->root->child_count && !tree_is_full(t); i++) {
                const struct entry *e = t->root->child[i];
                bool is_known = false;
                for (size_t k = 0; k < count; k++)
                        is_known |= e->section && strcmp(known[k], e->word) == 0;
                if (!is_known)
                        complain_unknown(t, t->root, "root", NULL, e);
                else if (strcmp(e->word, "cluster") == 0 && entry_find(t->root, "cluster") != e)
                        complain_twice(
                                t, e, entry_find(t->root, "cluster")->title,
                                entry_find(t->root, "cluster")->place,
                                "a configuration can define only one cluster; remove one of the cluster sections");
        }
}

void build(struct tree *t, struct config *c)
{
        complain_of_strangers(t);
        build_cluster(t, c);
        c->node = memory_new(NODES_MAX + 1, sizeof(*c->node));
        c->group = memory_new(GROUPS_MAX + 1, sizeof(*c->group));
        c->alert = memory_new(entry_count(t->root, "alert") + 1, sizeof(*c->alert));
        each(t, c, "node", NODES_MAX, build_node);
        /* Sort the nodes by name, like the other sections below. Two files that differ only in the order of
         * their sections must produce the same configuration. */
        qsort(c->node, c->node_count, sizeof(*c->node), compare_names);
        for (size_t i = 0; i < c->node_count; i++)
                c->node[i].id = text_id(c->node[i].name);
        set_groups(c);
        each(t, c, "arbiter", SIZE_MAX, build_arbiter);
        config_links_make(c);
        each(t, c, "watchdog", SIZE_MAX, build_watchdog);
        each(t, c, "web", SIZE_MAX, build_web);
        c->fence = memory_new(FENCES_MAX + 1, sizeof(*c->fence));
        each(t, c, "fence", FENCES_MAX, build_fence);
        qsort(c->fence, c->fence_count, sizeof(*c->fence), compare_names);
        each(t, c, "group", GROUPS_MAX, build_group);
        qsort(c->group, c->group_count, sizeof(*c->group), compare_names);
        c->watch = memory_new(WATCHES_MAX + 1, sizeof(*c->watch));
        each(t, c, "watch", WATCHES_MAX, build_watch);
        qsort(c->watch, c->watch_count, sizeof(*c->watch), compare_names);
        each(t, c, "alert", ALERTS_MAX, build_alert);
        build_alerts_name(t, c);
}
