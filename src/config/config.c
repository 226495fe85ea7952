/* Loads and frees a configuration, and answers queries about it. Loading has four stages: parse the files
 * (parser/parser.h), build the structs (build/build.h), validate them (validate/validate.h) and compute the digests (output/digest.h). */
#include "config/config.h"

#include "base/text.h"
#include "cluster/timing/delay_stats.h"
#include "config/build/build.h"
#include "config/parser/argv.h"
#include "config/output/digest.h"
#include "config/validate/validate.h"
#include "config/build/check_ids.h"
#include "config/output/print_internal.h"
#include "config/parser/parser.h"
#include "config/resource_type.h"
#include "config/strict.h"
#include "config/schema/schema.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const arbiter_kinds[] = {"none", "ping", "disk", "fence", "witness", "etcd", "majority"};

static const char *const alert_kinds[] = {"exec", "mail", "webhook", "mon", "journal"};

const struct config_resource *config_copy(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (resource_kind_is_copy(g->resource[i].kind))
                        return &g->resource[i];
        return NULL;
}

const struct config_resource *config_filesystem(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_FILESYSTEM)
                        return &g->resource[i];
        return NULL;
}

bool config_has_mirror(const struct config_group *g, const char *path)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_MIRROR &&
                    (!path || strcmp(g->resource[i].name, path) == 0))
                        return true;
        return false;
}

const struct ip *config_node_ip(const struct config_node *n)
{
        return n->address_count     ? &n->address[0]
               : n->multicast_count ? &n->multicast[0]
               : n->broadcast_count ? &n->broadcast[0]
                                    : NULL;
}

bool config_node_lacks_ip(const struct config_node *n)
{
        return n->serial_count && !config_node_ip(n);
}

const char *alert_kind_name(enum alert_kind kind)
{
        return alert_kinds[kind];
}

const char *alert_on_name(unsigned on)
{
        for (int i = 0; i < ALERT_EVENTS; i++)
                if (on == 1U << i)
                        return alert_events[i];
        assert(!"an alert about one thing has one bit");
        return NULL;
}

const char *arbiter_kind_name(enum arbiter_kind kind)
{
        return arbiter_kinds[kind];
}

uint16_t config_admin_port(const struct config *c)
{
        return (uint16_t)(c->port < UINT16_MAX ? c->port + 1 : c->port - 1);
}

bool arbiter_kind_is_strong(enum arbiter_kind kind)
{
        switch (kind) {
        case ARBITER_NONE:
        case ARBITER_PING: return false;
        case ARBITER_DISK:
        case ARBITER_FENCE:
        case ARBITER_WITNESS:
        case ARBITER_ETCD:
        case ARBITER_MAJORITY: return true;
        }
        return false;
}

bool config_may_split(const struct config *c)
{
        return c->node_count > 0 && c->node_count % 2 == 0 && !arbiter_kind_is_strong(c->arbiter.kind);
}

/* Default duration of a lease on the arbiter disk. The lease must outlast a path switch of multipath storage,
 * which takes a few seconds; fast_io_fail_tmo is usually 5 s. */
#define DISK_DEAD span_s(5)

span config_disk_dead(const struct config *c)
{
        return c->arbiter.disk_dead.us ? c->arbiter.disk_dead : DISK_DEAD;
}

/* Estimates how long a reload blocks the event loop, so that no heartbeat is sent. The cost comes from the
 * directors: a reload processes all their virtual services and real servers in one iteration of the loop. The
 * measured time for 1000 services with ten servers each is 65 ms. */
static span reload_holds(const struct config *c)
{
        size_t rows = 0;

        for (size_t g = 0; g < c->group_count; g++)
                for (size_t r = 0; r < c->group[g].resource_count; r++) {
                        const struct config_director *d = config_director_of(&c->group[g].resource[r]);
                        rows += d ? d->virtual_count : 0;
                        for (size_t p = 0; d && p < d->pool_count; p++)
                                rows += d->pool[p].server_count;
                }
        return span_us((int64_t)rows * 8);
}

/* Estimates how long a restarted haven-core needs to resume management of all existing virtual IPs. The new
 * process does not obtain a lease until it has finished. The measured time for 1000 addresses is 150 ms. */
static span restart_holds(const struct config *c)
{
        int64_t addresses = 0;

        for (size_t g = 0; g < c->group_count; g++)
                for (size_t r = 0; r < c->group[g].resource_count; r++)
                        addresses += c->group[g].resource[r].kind == RESOURCE_ADDRESS;
        return span_us(addresses * 150);
}

/* The bound starts at PACE_CHEAP, because a shorter timeout needs more than the default ten heartbeats per
 * second. Only the `dead-least` setting can lower it. The bound is at least 500 ms if wrongly declaring a
 * node failed is expensive (fencing, a watchdog, a database), or if each vote of the arbiter requires a disk
 * write. */
span config_dead_least(const struct config *c)
{
        span cheap = c->dead_least.us > 0 ? c->dead_least : PACE_CHEAP;
        bool slow = c->fence_count > 0 || c->watchdog.present || c->arbiter.kind == ARBITER_DISK ||
                    c->arbiter.kind == ARBITER_ETCD || c->arbiter.kind == ARBITER_FENCE;

        for (size_t i = 0; i < c->group_count; i++)
                /* A database server can pause briefly, and must not then be treated as a lost replica. */
                slow |= !!config_copy(&c->group[i]);
        if (slow)
                return span_max(cheap, span_ms(500));
        /* The timeout must outlast the pauses of a reload and of a restart of haven-core. If the user has set
         * `dead-least`, ignore the estimate for a restart, because the user may know that these nodes are
         * faster. */
        span holds = c->dead_least.us > 0 ? reload_holds(c) : span_max(reload_holds(c), restart_holds(c));
        return pace_shortest(holds, cheap, PACE_MOST, true);
}

int config_find_node(const struct config *c, const char *name)
{
        for (size_t i = 0; i < c->node_count; i++)
                if (strcmp(c->node[i].name, name) == 0)
                        return (int)i;
        return -1;
}

bool config_is_host(const char *name, const char *host)
{
        size_t n = strcspn(name, ".");

        if (strcasecmp(name, host) == 0)
                return true;
        return n == strcspn(host, ".") && strncasecmp(name, host, n) == 0 &&
               (name[n] == '\0' || host[n] == '\0');
}

int config_find_host(const struct config *c, const char *host)
{
        int found = config_find_node(c, host);

        if (found >= 0)
                return found;
        for (size_t i = 0; i < c->node_count; i++) {
                if (!config_is_host(c->node[i].name, host))
                        continue;
                if (found >= 0)
                        return -1;
                found = (int)i;
        }
        return found;
}

int config_find_group(const struct config *c, const char *name)
{
        for (size_t i = 0; i < c->group_count; i++)
                if (strcmp(c->group[i].name, name) == 0)
                        return (int)i;
        return -1;
}

int config_find_watch(const struct config *c, const char *name)
{
        for (size_t i = 0; i < c->watch_count; i++)
                if (strcmp(c->watch[i].name, name) == 0)
                        return (int)i;
        return -1;
}

/* Searches an array of `count` structs of `size` bytes, each of which begins with a name. Returns the index
 * of the struct whose name equals the first `n` characters of `text`, or -1. */
static int find_in(const void *names, size_t count, size_t size, const char *text, size_t n)
{
        for (size_t i = 0; i < count; i++) {
                const char *name = (const char *)names + i * size;
                if (strncmp(name, text, n) == 0 && name[n] == '\0')
                        return (int)i;
        }
        return -1;
}

int config_find_watched(const struct config *c, const char *text, int *ret_watch, int *ret_service,
                        int *ret_host)
{
        size_t watch = strcspn(text, ":");
        const char *service = text[watch] ? text + watch + 1 : "";
        size_t n = strcspn(service, "@");

        *ret_host = -1;
        *ret_watch = find_in(c->watch, c->watch_count, sizeof(*c->watch), text, watch);
        if (*ret_watch < 0)
                return -EINVAL;
        const struct config_watch *w = &c->watch[*ret_watch];
        *ret_service = find_in(w->service, w->service_count, sizeof(*w->service), service, n);
        if (*ret_service < 0)
                return -EINVAL;
        for (size_t i = 0; service[n] && i < w->host_count; i++)
                if (strcmp(w->host[i], service + n + 1) == 0)
                        *ret_host = (int)i;
        return service[n] && *ret_host < 0 ? -EINVAL : 0;
}

static void free_watch(struct config_watch *w)
{
        for (size_t s = 0; w->service && s < w->service_count; s++) {
                struct config_service *service = &w->service[s];
                for (size_t i = 0; service->check && i < service->check_count; i++) {
                        for (size_t h = 0; h < w->host_count; h++) {
                                if (service->check[i].check[h])
                                        check_done(service->check[i].check[h]);
                                free(service->check[i].check[h]);
                        }
                        free(service->check[i].check);
                        free(service->check[i].text);
                }
                free(service->check);
                command_free(service->depends);
        }
        free(w->service);
        command_free(w->host);
        command_free(w->depends);
}

void config_free(struct config *c)
{
        if (!c)
                return;
        for (size_t g = 0; c->group && g < c->group_count; g++) {
                struct config_group *group = &c->group[g];
                for (size_t i = 0; group->resource && i < group->resource_count; i++)
                        config_resource_free(&group->resource[i]);
                free(group->resource);
                for (size_t i = 0; group->check && i < group->check_count; i++)
                        check_done(&group->check[i]);
                free(group->check);
                command_free(group->notify);
                command_free(group->with);
                command_free(group->apart);
                command_free(group->after);
                command_free(group->restart_with);
                command_free(group->require);
                command_free(group->prefer);
        }
        for (size_t i = 0; c->fence && i < c->fence_count; i++) {
                command_free(c->fence[i].option);
                command_free(c->fence[i].plug);
        }
        for (size_t i = 0; c->watch && i < c->watch_count; i++)
                free_watch(&c->watch[i]);
        free(c->watch);
        for (size_t i = 0; c->alert && i < c->alert_count; i++) {
                command_free(c->alert[i].argv);
                command_free(c->alert[i].about);
                command_free(c->alert[i].to);
                command_free(c->alert[i].header);
        }
        command_free(c->arbiter.endpoint);
        command_free(c->web.host);
        command_free(c->gate_exclude);
        for (size_t i = 0; c->node && i < c->node_count; i++) {
                for (size_t k = 0; c->node[i].check && k < c->node[i].check_count; k++)
                        check_done(&c->node[i].check[k]);
                free(c->node[i].check);
                command_free(c->node[i].attributes);
                command_free(c->node[i].interfaces);
        }
        free(c->node);
        command_free(c->file);
        free(c->text);
        free(c->notes);
        free(c->fence);
        free(c->group);
        free(c->alert);
        free(c);
}

bool config_fence_is_pill(const struct config_fence *f)
{
        return strcmp(f->agent, "disk") == 0;
}

const char *config_pill_device(const struct config *c)
{
        const struct config_fence *pill = NULL;

        for (size_t i = 0; i < c->fence_count && !pill; i++)
                if (config_fence_is_pill(&c->fence[i]))
                        pill = &c->fence[i];
        for (char **o = pill ? pill->option : NULL; o && *o; o++)
                if (strncmp(*o, "device=", 7) == 0)
                        return *o + 7;
        return pill ? c->arbiter.device : NULL;
}

bool config_can_fence(const struct config *c, int node)
{
        for (size_t i = 0; i < c->fence_count; i++)
                if (memchr(c->fence[i].node, node, c->fence[i].node_count))
                        return true;
        return false;
}

static void renumber(uint8_t *node, size_t count, const uint8_t *to)
{
        for (size_t i = 0; i < count; i++)
                node[i] = to[node[i]];
}

int config_arrange(struct config *c, const uint32_t *ids, size_t count)
{
        struct config_node *node = memory_new(NODES_MAX + 1, sizeof(*node));
        uint8_t to[NODES_MAX];
        size_t next = count;

        if (count > NODES_MAX) {
                free(node);
                return -E2BIG;
        }
        for (size_t i = 0; i < count; i++)
                node[i].id = ids[i];
        for (size_t i = 0; i < c->node_count; i++) {
                uint32_t id = c->node[i].id;
                size_t place = 0;
                while (place < count && ids[place] != id)
                        place++;
                place = place < count ? place : next++;
                if (place >= NODES_MAX) {
                        free(node);
                        return -E2BIG;
                }
                node[place] = c->node[i];
                to[i] = (uint8_t)place;
        }
        free(c->node);
        c->node = node;
        c->node_count = next;
        for (size_t g = 0; g < c->group_count; g++)
                renumber(c->group[g].node, c->group[g].node_count, to);
        for (size_t f = 0; f < c->fence_count; f++)
                renumber(c->fence[f].node, c->fence[f].node_count, to);
        config_links_make(c);
        return 0;
}

static struct config *finish(struct tree *t, const char *path, config_mistake_fn *on_mistake, void *user)
{
        struct config *c = memory_new(1, sizeof(*c));

        text_copy(c->path, sizeof(c->path), path);
        c->file = memory_new(t->file_count + 1, sizeof(*c->file));
        for (size_t i = 0; i < t->file_count; i++)
                c->file[i] = memory_text(t->file[i]);
        build(t, c);
        judge(t, c);
        tree_report(t, on_mistake, user);
        if (t->mistake_count) {
                config_free(c);
                c = NULL;
        } else {
                number_checks(c);
                digest(c);
                c->notes = t->notes;
                t->notes = NULL;
        }
        tree_done(t);
        return c;
}

static void ignore_mistake(void *user, const char *file, int line, const char *text)
{
}

struct config *config_load(const char *path, config_mistake_fn *on_mistake, void *user)
{
        struct tree t;

        tree_init(&t, "root");
        read_path(&t, path);
        return finish(&t, path, on_mistake, user);
}

struct config *config_load_at_start(const char *path, config_mistake_fn *on_mistake, void *user,
                                    bool *ret_good)
{
        struct config *c = config_load(path, on_mistake, user);

        *ret_good = c != NULL;
        if (c)
                return c;
        strict_set(false);
        c = config_load(path, ignore_mistake, NULL);
        strict_set(true);
        return c;
}

struct config *config_parse(const char *text, const char *name, config_mistake_fn *on_mistake, void *user)
{
        struct tree t;

        tree_init(&t, "root");
        read_text(&t, name, text);
        return finish(&t, name, on_mistake, user);
}
