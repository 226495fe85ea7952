/* Builds directors from the syntax tree: their pools of real servers and their virtual services. The file
 * defines a check once for a whole pool. This code builds a separate copy of that check for each real server
 * in the pool. */
#include "config/build/build_internal.h"

#include "base/parse.h"
#include "base/text.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Formats an address and port in canonical form, such as "10.0.0.11:80". */
static void format_endpoint(const struct ip *ip, uint16_t port, char *name, size_t size)
{
        char text[IP_TEXT_SIZE];

        if (port == 0)
                snprintf(name, size, "%s", ip_format(ip, text));
        else
                snprintf(name, size, ip->family == AF_INET6 ? "[%s]:%u" : "%s:%u", ip_format(ip, text), port);
}

static void build_real_server(struct config_tree *t, const struct config_entry *e, struct config_pool *p,
                              struct config *c)
{
        struct config_real_server *r = &p->server[p->server_count];

        r->place = e->place;
        if (!e->title || ip_parse_endpoint(e->title, &r->ip, &r->port) < 0) {
                config_error(t, e->place,
                             "real '%s' is not a valid server address; write, for example, real 10.0.0.11:80 "
                             "or real \"[fd00::2]:80\"",
                             e->title ? e->title : "");
                return;
        }
        format_endpoint(&r->ip, r->port, r->name, sizeof(r->name));
        for (size_t i = 0; i < p->server_count; i++)
                if (strcmp(p->server[i].name, r->name) == 0) {
                        config_report_duplicate(t, e, r->name, p->server[i].place,
                                                "remove one of the two definitions");
                        return;
                }
        config_build_settings(t, e, "real", nullptr, r, c);
        /* The server inherits from its pool every setting that it does not set itself. */
        const struct config_real_server own = *r;
        *r = p->server_defaults;
        memcpy(r->name, own.name, sizeof(r->name));
        r->place = own.place;
        r->ip = own.ip;
        r->port = own.port;
        r->hooks = own.hooks;
        if (config_entry_find(e, "forward"))
                r->forward = own.forward;
        if (config_entry_find(e, "tunnel"))
                r->tunnel = own.tunnel;
        if (config_entry_find(e, "tunnel-port"))
                r->tunnel_port = own.tunnel_port;
        if (config_entry_find(e, "tunnel-checksum"))
                r->checksum = own.checksum;
        if (config_entry_find(e, "weight"))
                r->weight = own.weight;
        if (config_entry_find(e, "connections"))
                r->upper_threshold = own.upper_threshold;
        if (config_entry_find(e, "connections-again"))
                r->lower_threshold = own.lower_threshold;
        p->server_count++;
}

/* Returns a copy of the check's section `e`, adapted to the real server `r`. If the section sets no port, the
 * copy gets the server's port. A mirror check is the exception, because it connects to haven-mirror and not
 * to the balanced service. */
static struct config_entry *clone_check_for_server(const struct config_entry *e,
                                                   const struct config_real_server *r)
{
        char address[IP_TEXT_SIZE], port[8];

        ip_format(&r->ip, address);
        snprintf(port, sizeof(port), "%u", r->port);
        struct config_entry *mine = config_clone_check_for_host(e, address, r->port ? port : nullptr);
        bool has_port = config_find_setting("check", e->title, "port") && strcmp(e->title, "mirror") != 0;

        if (has_port && r->port && !config_entry_find(e, "port") && !config_entry_find(e, "socket")) {
                struct config_entry *setting = config_entry_new("port", nullptr, e->place);
                config_entry_add_value(setting, port, e->place.line);
                config_entry_add_child(mine, setting);
        }
        return mine;
}

static void build_pool_check(struct config_tree *t, const struct config_entry *e, struct config_pool *p,
                             struct config *c)
{
        struct config_pool_check *k = &p->check[p->check_count];
        bool good = true;

        k->place = e->place;
        /* pointers: NOLINTNEXTLINE(bugprone-sizeof-expression) */
        k->check = config_xcalloc(p->server_count + 1, sizeof(*k->check));
        p->check_count++;
        for (size_t i = 0; i < p->server_count && good; i++) {
                size_t errors_before = t->error_count;
                struct config_entry *mine = clone_check_for_server(e, &p->server[i]);
                k->check[i] = config_xcalloc(1, sizeof(**k->check));
                good = config_build_check(t, mine, k->check[i], c) && t->error_count == errors_before &&
                       !config_error_limit_reached(t);
                config_entry_free(mine);
        }
        if (!good || p->server_count == 0)
                return;
        k->text = config_format_check_template(e, k->check[0], c);
        if (p->server_count > 1 && !config_check_is_per_host(e))
                config_error(t, e->place,
                             "check %s would test the same target for every real server; in the settings of "
                             "the check, write %%h for the real server's address and %%p for its port",
                             k->check[0]->name);
        for (size_t i = 0; i + 1 < p->check_count; i++)
                if (p->check[i].check[0] && strcmp(p->check[i].check[0]->name, k->check[0]->name) == 0)
                        config_report_duplicate(
                                t, e, k->check[0]->name, p->check[i].place,
                                "give one of the two checks a different name, for example name = front");
}

static void build_pool(struct config_tree *t, const struct config_entry *e, struct config_director *d,
                       struct config *c)
{
        struct config_pool *p = &d->pool[d->pool_count];

        for (size_t i = 0; i < d->pool_count; i++)
                if (e->title && strcmp(d->pool[i].name, e->title) == 0) {
                        config_report_duplicate(t, e, e->title, d->pool[i].place,
                                                "merge the two sections or rename one pool");
                        return;
                }
        d->pool_count++;
        p->place = e->place;
        config_parse_section_name(t, e, p->name, sizeof(p->name));
        config_build_settings(t, e, "pool", nullptr, &p->server_defaults, c);
        p->server = config_xcalloc(e->child_count + 1, sizeof(*p->server));
        p->check = config_xcalloc(e->child_count + 1, sizeof(*p->check));
        for (size_t i = 0; i < e->child_count && !config_error_limit_reached(t); i++) {
                const struct config_entry *child = e->child[i];
                if (!child->is_section || strcmp(child->keyword, "real") != 0)
                        continue;
                if (p->server_count == POOL_SERVERS_MAX) {
                        config_error(t, child->place,
                                     "pool %s has too many real servers; the maximum is %d per pool", p->name,
                                     POOL_SERVERS_MAX);
                        break;
                }
                if (t->server_count == REAL_SERVERS_MAX) {
                        if (!t->incomplete)
                                config_error(t, child->place,
                                             "too many real servers; the maximum is %d in all pools together",
                                             REAL_SERVERS_MAX);
                        t->incomplete = true;
                        return;
                }
                t->server_count++;
                build_real_server(t, child, p, c);
        }
        if (p->server_count == 0 && !t->incomplete)
                config_error(t, e->place,
                             "pool %s has no real server; add one, for example real 10.0.0.11:80 { }",
                             p->name);
        for (size_t i = 0; i < e->child_count && !config_error_limit_reached(t); i++) {
                const struct config_entry *child = e->child[i];
                if (!child->is_section || strcmp(child->keyword, "check") != 0)
                        continue;
                if (p->check_count == CHECKS_MAX) {
                        config_error(t, child->place,
                                     "pool %s has too many checks; the maximum is %d per pool", p->name,
                                     CHECKS_MAX);
                        break;
                }
                build_pool_check(t, child, p, c);
        }
}

static bool parse_fwmark_title(const char *title, struct config_virtual_service *v)
{
        uint64_t mark;

        if (!text_starts_with(title, "mark:") || !number_parse(title + strlen("mark:"), 1, UINT32_MAX, &mark))
                return false;
        v->mark = (uint32_t)mark;
        snprintf(v->name, sizeof(v->name), "mark:%u", v->mark);
        return true;
}

static void build_virtual_service(struct config_tree *t, const struct config_entry *e,
                                  struct config_director *d, struct config *c)
{
        struct config_virtual_service *v = &d->virtual[d->virtual_count];
        const char *title = e->title ? e->title : "";

        v->place = e->place;
        if (parse_fwmark_title(title, v)) {
                ;
        } else if (ip_parse_endpoint(title, &v->ip, &v->port) == 0) {
                format_endpoint(&v->ip, v->port, v->name, sizeof(v->name));
        } else {
                config_error(t, e->place,
                             "'%s' is not a valid virtual service; write virtual 10.0.0.111:80 for IPv4, "
                             "virtual \"[fd00::111]:80\" for IPv6, or virtual mark:1 for a firewall mark",
                             title);
                return;
        }
        d->virtual_count++;
        config_build_settings(t, e, "virtual", nullptr, v, c);
        /* The default scheduler is wlc (weighted least connections). The nftables backend lacks connection
         * counts, and uses wrr (weighted round robin). */
        if (!config_entry_find(e, "scheduler"))
                text_copy(v->scheduler, sizeof(v->scheduler), d->backend == BACKEND_NFT ? "wrr" : "wlc");
        v->has_fallback = v->fallback.ip.family != 0;
        v->fallback.weight = 1;
        if (v->quorum_down == 0)
                v->quorum_down = v->quorum;
}

static int compare_virtuals_by_name(const void *one, const void *two)
{
        const struct config_virtual_service *a = one, *b = two;
        int order = strcmp(a->name, b->name);

        return order ? order : (int)a->transport - (int)b->transport;
}

void config_build_director(struct config_tree *t, const struct config_entry *e, struct config_resource *r,
                           const struct config_group *g, struct config *c)
{
        struct config_director *d = config_xcalloc(1, sizeof(*d));

        static_assert(ARRAY_SIZE(d->node_id) == NODES_MAX, "one for each node of a group");
        r->director = d;
        for (size_t i = 0; i < g->node_count; i++)
                d->node_id[d->node_count++] = c->node[g->node[i]].id;
        config_build_settings(t, e, "director", nullptr, d, c);
        d->pool = config_xcalloc(e->child_count + 1, sizeof(*d->pool));
        d->virtual = config_xcalloc(e->child_count + 1, sizeof(*d->virtual));
        for (size_t i = 0; i < e->child_count && !config_error_limit_reached(t); i++) {
                const struct config_entry *child = e->child[i];
                bool pool = child->is_section && strcmp(child->keyword, "pool") == 0;
                bool virtual = child->is_section && strcmp(child->keyword, "virtual") == 0;
                if (pool && d->pool_count == POOLS_MAX) {
                        config_error(t, child->place, "too many pools; the maximum is %d per director",
                                     POOLS_MAX);
                        break;
                }
                if (virtual && d->virtual_count == VIRTUAL_SERVICES_MAX) {
                        config_error(t, child->place,
                                     "too many virtual services; the maximum is %d per director",
                                     VIRTUAL_SERVICES_MAX);
                        break;
                }
                if (pool)
                        build_pool(t, child, d, c);
                else if (virtual)
                        build_virtual_service(t, child, d, c);
        }
        for (char **path = d->ldirectord; path && *path; path++)
                if ((*path)[0] != '/')
                        config_error(t, e->place,
                                     "ldirectord: '%s' is not an absolute path; start it with '/'", *path);
        if (d->virtual_count == 0 && !d->ldirectord && !t->incomplete)
                config_error(t, e->place,
                             "director %s has no virtual service; add one, for example virtual 10.0.0.111:80 "
                             "{ pool = NAME }",
                             r->name);
        qsort(d->virtual, d->virtual_count, sizeof(*d->virtual), compare_virtuals_by_name);
}
