/* Loads and frees a configuration, and answers queries about it. Loading has four stages: parse the files
 * (parser/parser.h), build the structs (build/build.h), validate them (validate/validate.h) and compute the
 * digests (output/digest.h). */
#include "config/config.h"

#include "base/text.h"
#include "cluster/timing/delay_stats.h"
#include "config/build/build.h"
#include "config/output/digest.h"
#include "config/parser/argv.h"
#include "config/parser/parser.h"
#include "config/resource_type.h"
#include "config/schema/schema.h"
#include "config/strict.h"
#include "config/validate/validate.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

static const char *const arbiter_type_names[] = {"none",    "ping", "disk",    "fence",
                                                 "witness", "etcd", "majority"};

static const char *const alert_type_names[] = {"exec", "mail", "webhook", "mon", "journal"};

const struct config_resource *config_replicated_resource(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (config_type_is_replicated(g->resource[i].kind))
                        return &g->resource[i];
        return nullptr;
}

const struct config_resource *config_first_filesystem(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_FILESYSTEM)
                        return &g->resource[i];
        return nullptr;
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
                                    : nullptr;
}

bool config_node_lacks_ip(const struct config_node *n)
{
        return n->serial_count && !config_node_ip(n);
}

const char *config_alert_type_name(enum alert_type kind)
{
        return alert_type_names[kind];
}

const char *config_alert_event_name(unsigned on)
{
        for (int i = 0; i < ALERT_EVENT_COUNT; i++)
                if (on == 1U << i)
                        return schema_alert_events[i];
        assert(!"an alert about one thing has one bit");
        return nullptr;
}

const char *config_arbiter_type_name(enum arbiter_type kind)
{
        return arbiter_type_names[kind];
}

uint16_t config_admin_port(const struct config *c)
{
        return (uint16_t)(c->port < UINT16_MAX ? c->port + 1 : c->port - 1);
}

bool config_arbiter_is_strong(enum arbiter_type kind)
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

bool config_risks_split_brain(const struct config *c)
{
        return c->node_count > 0 && c->node_count % 2 == 0 && !config_arbiter_is_strong(c->arbiter.type);
}

/* Default duration of a lease on the arbiter disk. The lease must outlast a path switch of multipath storage,
 * which takes a few seconds; fast_io_fail_tmo is usually 5 s. */
#define DISK_LEASE_DEFAULT span_s(5)

span config_disk_lease_time(const struct config *c)
{
        return c->arbiter.disk_lease_time.us ? c->arbiter.disk_lease_time : DISK_LEASE_DEFAULT;
}

/* Estimates how long a reload blocks the event loop, so that no heartbeat is sent. The cost comes from the
 * directors: a reload processes all their virtual services and real servers in one iteration of the loop. The
 * measured time for 1000 services with ten servers each is 65 ms. */
static span estimate_reload_time(const struct config *c)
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
static span estimate_core_restart_time(const struct config *c)
{
        int64_t addresses = 0;

        for (size_t g = 0; g < c->group_count; g++)
                for (size_t r = 0; r < c->group[g].resource_count; r++)
                        addresses += c->group[g].resource[r].kind == RESOURCE_ADDRESS;
        return span_us(addresses * 150);
}

/* The lower bound of the auto-tuned failure timeout starts at TUNING_TIMEOUT_MIN_AT_10_HZ, because a shorter
 * timeout needs more than the default ten heartbeats per second. Only the `dead-least` setting can lower it.
 * The bound is at least 500 ms if wrongly declaring a node failed is expensive (fencing, a watchdog, a
 * database), or if each vote of the arbiter requires a disk write. */
span config_min_failure_timeout(const struct config *c)
{
        span cheap = c->dead_least.us > 0 ? c->dead_least : TUNING_TIMEOUT_MIN_AT_10_HZ;
        bool slow = c->fence_count > 0 || c->watchdog.present || c->arbiter.type == ARBITER_DISK ||
                    c->arbiter.type == ARBITER_ETCD || c->arbiter.type == ARBITER_FENCE;

        for (size_t i = 0; i < c->group_count; i++)
                /* A database server can pause briefly, and must not then be treated as a lost replica. */
                slow |= !!config_replicated_resource(&c->group[i]);
        if (slow)
                return span_max(cheap, span_ms(500));
        /* The timeout must outlast the pauses of a reload and of a restart of haven-core. If the user has set
         * `dead-least`, ignore the estimate for a restart, because the user may know that these nodes are
         * faster. */
        span holds = c->dead_least.us > 0 ? estimate_reload_time(c)
                                          : span_max(estimate_reload_time(c), estimate_core_restart_time(c));
        return tuning_shortest_timeout(holds, cheap, TUNING_TIMEOUT_MAX);
}

/* Searches an array of `count` structs of `size` bytes, each of which begins with a name. Returns the index
 * of the struct whose name equals the first `n` characters of `text`, or -1. */
static int find_index_by_name(const void *names, size_t count, size_t size, const char *text, size_t n)
{
        for (size_t i = 0; i < count; i++) {
                const char *name = (const char *)names + i * size;
                if (strncmp(name, text, n) == 0 && name[n] == '\0')
                        return (int)i;
        }
        return -1;
}

int config_find_node(const struct config *c, const char *name)
{
        return find_index_by_name(c->node, c->node_count, sizeof(*c->node), name, strlen(name));
}

bool config_hostname_matches(const char *name, const char *host)
{
        size_t n = strcspn(name, ".");

        if (strcasecmp(name, host) == 0)
                return true;
        return n == strcspn(host, ".") && strncasecmp(name, host, n) == 0 &&
               (name[n] == '\0' || host[n] == '\0');
}

int config_find_node_by_hostname(const struct config *c, const char *host)
{
        int found = config_find_node(c, host);

        if (found >= 0)
                return found;
        for (size_t i = 0; i < c->node_count; i++) {
                if (!config_hostname_matches(c->node[i].name, host))
                        continue;
                if (found >= 0)
                        return -1;
                found = (int)i;
        }
        return found;
}

int config_find_group(const struct config *c, const char *name)
{
        return find_index_by_name(c->group, c->group_count, sizeof(*c->group), name, strlen(name));
}

int config_find_watch(const struct config *c, const char *name)
{
        return find_index_by_name(c->watch, c->watch_count, sizeof(*c->watch), name, strlen(name));
}

int config_find_watch_target(const struct config *c, const char *text, int *ret_watch, int *ret_service,
                             int *ret_host)
{
        size_t watch = strcspn(text, ":");
        const char *service = text[watch] ? text + watch + 1 : "";
        size_t n = strcspn(service, "@");

        *ret_host = -1;
        *ret_watch = find_index_by_name(c->watch, c->watch_count, sizeof(*c->watch), text, watch);
        if (*ret_watch < 0)
                return -EINVAL;
        const struct config_watch *w = &c->watch[*ret_watch];
        *ret_service = find_index_by_name(w->service, w->service_count, sizeof(*w->service), service, n);
        if (*ret_service < 0)
                return -EINVAL;
        for (size_t i = 0; service[n] && i < w->host_count; i++)
                if (strcmp(w->host[i], service + n + 1) == 0)
                        *ret_host = (int)i;
        return service[n] && *ret_host < 0 ? -EINVAL : 0;
}

const char *config_pair_value(char *const *entries, const char *name)
{
        size_t n = strlen(name);

        for (; entries && *entries; entries++)
                if (strncmp(*entries, name, n) == 0 && (*entries)[n] == '=')
                        return *entries + n + 1;
        return nullptr;
}

static void free_watch(struct config_watch *w)
{
        for (size_t s = 0; w->service && s < w->service_count; s++) {
                struct config_service *service = &w->service[s];
                for (size_t i = 0; service->check && i < service->check_count; i++) {
                        for (size_t h = 0; h < w->host_count; h++) {
                                if (service->check[i].check[h])
                                        config_check_destroy(service->check[i].check[h]);
                                free(service->check[i].check[h]);
                        }
                        free(service->check[i].check);
                        free(service->check[i].text);
                }
                free(service->check);
                argv_free(service->depends);
        }
        free(w->service);
        argv_free(w->host);
        argv_free(w->depends);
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
                        config_check_destroy(&group->check[i]);
                free(group->check);
                argv_free(group->notify);
                argv_free(group->same);
                argv_free(group->with);
                argv_free(group->apart);
                argv_free(group->after);
                argv_free(group->restart_with);
                argv_free(group->stop_with);
                argv_free(group->require);
                argv_free(group->prefer);
        }
        for (size_t i = 0; c->fence && i < c->fence_count; i++) {
                argv_free(c->fence[i].option);
                argv_free(c->fence[i].plug);
        }
        for (size_t i = 0; c->watch && i < c->watch_count; i++)
                free_watch(&c->watch[i]);
        free(c->watch);
        for (size_t i = 0; c->alert && i < c->alert_count; i++) {
                argv_free(c->alert[i].argv);
                argv_free(c->alert[i].subjects);
                argv_free(c->alert[i].to);
                argv_free(c->alert[i].header);
                argv_free(c->alert[i].body);
        }
        argv_free(c->arbiter.endpoint);
        argv_free(c->web.host);
        argv_free(c->gate_exclude);
        argv_free(c->accept);
        for (size_t i = 0; c->node && i < c->node_count; i++) {
                for (size_t k = 0; c->node[i].check && k < c->node[i].check_count; k++)
                        config_check_destroy(&c->node[i].check[k]);
                free(c->node[i].check);
                argv_free(c->node[i].attributes);
                argv_free(c->node[i].interfaces);
        }
        free(c->node);
        argv_free(c->file);
        free(c->text);
        free(c->warnings);
        free(c->fence);
        free(c->group);
        free(c->alert);
        free(c);
}

void config_cleanup(struct config **c)
{
        config_free(*c);
}

bool config_fence_is_poison_pill(const struct config_fence *f)
{
        return strcmp(f->agent, "disk") == 0;
}

const char *config_poison_pill_device(const struct config *c)
{
        for (size_t i = 0; i < c->fence_count; i++)
                if (config_fence_is_poison_pill(&c->fence[i])) {
                        const char *device = config_pair_value(c->fence[i].option, "device");
                        return device ? device : c->arbiter.device;
                }
        return nullptr;
}

bool config_can_fence(const struct config *c, int node)
{
        for (size_t i = 0; i < c->fence_count; i++)
                if (memchr(c->fence[i].node, node, c->fence[i].node_count))
                        return true;
        return false;
}

bool config_can_fence_group(const struct config *c, const struct config_group *g)
{
        for (size_t i = 0; i < g->node_count; i++)
                if (!config_can_fence(c, g->node[i]))
                        return false;
        return g->node_count > 0;
}

static void renumber_node_list(uint8_t *node, size_t count, const uint8_t *to)
{
        for (size_t i = 0; i < count; i++)
                node[i] = to[node[i]];
}

int config_renumber_nodes(struct config *c, const uint32_t *ids, size_t count)
{
        uint8_t to[NODES_MAX];
        size_t next = count;

        if (count > NODES_MAX)
                return -E2BIG;
        struct config_node *node = config_xcalloc(NODES_MAX + 1, sizeof(*node));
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
                renumber_node_list(c->group[g].node, c->group[g].node_count, to);
        for (size_t f = 0; f < c->fence_count; f++)
                renumber_node_list(c->fence[f].node, c->fence[f].node_count, to);
        config_build_links(c);
        return 0;
}

static struct config *build_and_validate(struct config_tree *t, const char *path, config_error_fn *on_error,
                                         void *user)
{
        struct config *c = config_xcalloc(1, sizeof(*c));

        text_copy(c->path, sizeof(c->path), path);
        c->file = config_xcalloc(t->file_count + 1, sizeof(*c->file));
        for (size_t i = 0; i < t->file_count; i++)
                c->file[i] = config_xstrdup(t->file[i]);
        config_build(t, c);
        config_validate(t, c);
        config_report_errors(t, on_error, user);
        if (t->error_count) {
                config_free(c);
                c = nullptr;
        } else {
                config_assign_check_ids(c);
                config_compute_digests(c);
                c->warnings = t->warnings;
                t->warnings = nullptr;
        }
        config_tree_destroy(t);
        return c;
}

struct config *config_load(const char *path, config_error_fn *on_error, void *user)
{
        struct config_tree t;

        config_tree_init(&t, "root");
        config_tree_parse_file(&t, path);
        return build_and_validate(&t, path, on_error, user);
}

struct config *config_load_lenient(const char *path, config_error_fn *on_error, void *user, bool *ret_good)
{
        struct config *c = config_load(path, on_error, user);

        *ret_good = c != nullptr;
        if (c)
                return c;
        config_set_strict(false);
        c = config_load(path, nullptr, nullptr);
        config_set_strict(true);
        return c;
}

struct config *config_parse(const char *text, const char *name, config_error_fn *on_error, void *user)
{
        struct config_tree t;

        config_tree_init(&t, "root");
        config_tree_parse_text(&t, name, text);
        return build_and_validate(&t, name, on_error, user);
}
