/* Builds a director's plan from haven's configuration, and merges it with the services from ldirectord files
 * (plan_files.c). */
#include "director/plan.h"

#include "base/file.h"
#include "base/parse.h"
#include "base/text.h"
#include "config/parser/argv.h"
#include "director/local_addresses.h"
#include "director/nft/ruleset.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void free_hooks(struct plan_hooks *hooks)
{
        if (!hooks)
                return;
        argv_free(hooks->commands.on_up);
        argv_free(hooks->commands.on_down);
        free(hooks);
}

void plan_free(struct director_plan *p)
{
        for (size_t i = 0; p->service && i < p->service_count; i++) {
                for (size_t j = 0; j < p->service[i].server_count; j++) {
                        free(p->service[i].server[j].check);
                        free_hooks(p->service[i].server[j].hooks);
                }
                free_hooks(p->service[i].hooks);
                free(p->service[i].server);
                free(p->service[i].fallback_command);
                free(p->service[i].maintenance_dir);
        }
        for (size_t i = 0; i < p->check_count; i++)
                config_check_destroy(&p->check[i].check);
        for (size_t i = 0; i < p->file_count; i++) {
                free(p->file[i].path);
                free(p->file[i].text);
        }
        free(p->service);
        free(p->check);
        free(p->file);
        *p = (struct director_plan){0};
}

static int compare_keys(const void *one, const void *two)
{
        const struct plan_service *a = one, *b = two;

        return lb_service_key_compare(&a->service.key, &b->service.key);
}

const struct plan_service *plan_sort_services(struct director_plan *p)
{
        if (p->service_count > 1)
                qsort(p->service, p->service_count, sizeof(*p->service), compare_keys);
        for (size_t i = 1; i < p->service_count; i++)
                if (compare_keys(&p->service[i - 1], &p->service[i]) == 0)
                        return &p->service[i - 1];
        return nullptr;
}

const struct plan_service *plan_find_service(const struct director_plan *p, const struct lb_service_key *key)
{
        const struct plan_service sought = {.service.key = *key};

        return p->service_count
                       ? bsearch(&sought, p->service, p->service_count, sizeof(*p->service), compare_keys)
                       : nullptr;
}

static struct virtual_service service_from_config(const struct config_virtual_service *v)
{
        static const uint8_t protocols[] = {[TRANSPORT_TCP] = IPPROTO_TCP,
                                            [TRANSPORT_UDP] = IPPROTO_UDP,
                                            [TRANSPORT_SCTP] = IPPROTO_SCTP};
        static const uint32_t flags[] = {SERVICE_SCHED_FLAG_1, SERVICE_SCHED_FLAG_2, SERVICE_SCHED_FLAG_3};
        struct virtual_service s = {
                .key = {.family = v->ip.family,
                        .port = v->port,
                        .ip = v->ip,
                        .protocol = protocols[v->transport]},
                .flags = v->one_packet ? SERVICE_ONE_PACKET : 0,
                .persistence_s = (uint32_t)(v->persistence.us / 1000000),
                .mask_bits = (uint8_t)v->mask_bits,
        };

        if (v->mark)
                s.key = (struct lb_service_key){.family = v->version == IP_VERSION_6 ? AF_INET6 : AF_INET,
                                                .mark = v->mark};
        if (s.mask_bits == 0)
                s.mask_bits = s.key.family == AF_INET6 ? 128 : 32;
        for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
                if (v->flags & 1U << i)
                        s.flags |= flags[i];
        /* Without this flag, the kernel refuses the clients whose hash selects a drained server. */
        if (TEXT_IS_ONE_OF(v->scheduler, "sh", "mh"))
                s.flags |= SERVICE_SCHED_FLAG_1;
        text_copy(s.scheduler, sizeof(s.scheduler), v->scheduler);
        text_copy(s.persistence_engine, sizeof(s.persistence_engine), v->retriever);
        return s;
}

static struct real_server real_server_from_config(const struct config_real_server *r,
                                                  const struct lb_service_key *key)
{
        struct real_server real = {
                .ip = r->ip,
                .port = r->port ? r->port : key->port,
                .forward = r->forward,
                .weight = (uint32_t)r->weight,
                .upper = (uint32_t)r->upper_threshold,
                .lower = (uint32_t)r->lower_threshold,
        };

        if (r->forward == FORWARD_TUNNEL) {
                real.tunnel = r->tunnel;
                real.tunnel_port = (uint16_t)r->tunnel_port;
                real.checksum = r->checksum;
        }
        return real;
}

static const struct config_pool *find_pool(const struct config_director *d, const char *name,
                                           size_t *ret_first_check)
{
        *ret_first_check = 0;
        for (size_t i = 0; i < d->pool_count; i++) {
                if (strcmp(d->pool[i].name, name) == 0)
                        return &d->pool[i];
                *ret_first_check += d->pool[i].server_count * d->pool[i].check_count;
        }
        return nullptr;
}

/* Adds the checks of all pools, ordered by pool and then by server. find_pool() relies on this order. */
static int add_pool_checks(const struct config_director *d, struct director_plan *to)
{
        size_t count = 0;

        for (size_t i = 0; i < d->pool_count; i++)
                count += d->pool[i].server_count * d->pool[i].check_count;
        to->check = calloc(count + 1, sizeof(*to->check));
        if (!to->check)
                return -ENOMEM;
        for (size_t i = 0; i < d->pool_count; i++) {
                const struct config_pool *p = &d->pool[i];
                for (size_t j = 0; j < p->server_count; j++)
                        for (size_t k = 0; k < p->check_count; k++) {
                                struct plan_check *c = &to->check[to->check_count];
                                if (config_check_copy(p->check[k].check[j], &c->check) < 0)
                                        return -ENOMEM;
                                to->check_count++;
                                snprintf(c->name, sizeof(c->name), "%s %s %s", p->name, p->server[j].name,
                                         c->check.name);
                        }
        }
        return 0;
}

static bool copy_command(char *const *argv, char ***ret_copy)
{
        size_t count = 0;

        if (!argv)
                return true;
        while (argv[count])
                count++;
        char **copy = *ret_copy = calloc(count + 1, sizeof(*copy));
        for (size_t i = 0; copy && i < count; i++)
                if (!(copy[i] = strdup(argv[i])))
                        return false;
        return copy != nullptr;
}

static int copy_hooks(struct config_hooks from, const char *pool, const char *name,
                      struct plan_hooks **ret_hooks)
{
        if (!from.on_up && !from.on_down)
                return 0;
        struct plan_hooks *hooks = *ret_hooks = calloc(1, sizeof(*hooks));
        if (!hooks)
                return -ENOMEM;
        text_copy(hooks->pool, sizeof(hooks->pool), pool);
        text_copy(hooks->name, sizeof(hooks->name), name);
        return copy_command(from.on_up, &hooks->commands.on_up) &&
                               copy_command(from.on_down, &hooks->commands.on_down)
                       ? 0
                       : -ENOMEM;
}

static int add_server_hooks(struct plan_server *s, const struct config_pool *p,
                            const struct config_real_server *r)
{
        struct config_hooks hooks = {r->hooks.on_up ? r->hooks.on_up : p->server_defaults.hooks.on_up,
                                     r->hooks.on_down ? r->hooks.on_down : p->server_defaults.hooks.on_down};

        return copy_hooks(hooks, p->name, r->name, &s->hooks);
}

/* Returns the port that the check connects to, or 0. */
static long get_check_port(const struct config_check *c)
{
        if (c->type != CHECK_HTTP)
                return c->port;
        const char *host = strstr(c->http.url, "://") + strlen("://"), *at = host + strcspn(host, "/?#");
        while (at > host && !strchr(":]@", at[-1]))
                at--;
        return at > host && at[-1] == ':' ? strtol(at, nullptr, 10) : c->http.url[4] == ':' ? 80 : 443;
}

/* Returns whether a server that fails the check may serve clients when no better one is left. That is unsafe if
 * the check selects a database role or current files. Commands and checks of another port often do, and they do
 * not show whether the server accepts connections. */
static bool may_overrule_check(const struct config_check *c, uint16_t server_port)
{
        bool is_sql = c->type == CHECK_POSTGRESQL || c->type == CHECK_MYSQL;
        bool asks_question = is_sql ? c->sql.expect || strcmp(c->sql.query, "SELECT 1") != 0
                                    : c->type == CHECK_TCP && c->tcp.send && c->tcp.expect;

        return !c->strict && !asks_question && server_port != 0 && get_check_port(c) == server_port;
}

static int add_server(struct plan_service *to, const struct config_pool *p, size_t server, size_t first_check)
{
        struct plan_server *s = &to->server[to->server_count++];

        s->real = real_server_from_config(&p->server[server], &to->service.key);
        s->check = calloc(p->check_count + 1, sizeof(*s->check));
        if (!s->check)
                return -ENOMEM;
        s->fails_open = !to->has_fallback;
        for (size_t k = 0; k < p->check_count; k++) {
                s->check[s->check_count++] = first_check + server * p->check_count + k;
                s->fails_open &= may_overrule_check(p->check[k].check[server], s->real.port);
        }
        return 0;
}

/* Long enough for a request in progress, and short because a client that reuses its connection gets error pages. */
#define FALLBACK_DRAIN span_s(5)

static int add_service(const struct config_director *d, const struct config_virtual_service *v,
                       bool pool_seen[static POOLS_MAX], struct director_plan *to)
{
        char key[SERVICE_KEY_TEXT_SIZE];
        struct plan_service *s = &to->service[to->service_count++];
        size_t count = 0, first;

        *s = (struct plan_service){
                .service = service_from_config(v),
                .has_fallback = v->has_fallback,
                .on_server_failure =
                        v->failed == FAILED_SERVER_QUIESCE ? ON_FAILURE_QUIESCE : ON_FAILURE_REMOVE,
                .slow_start = v->slow_start,
                .quorum = (unsigned)v->quorum,
                .quorum_down = (unsigned)v->quorum_down,
                .file = SIZE_MAX,
                .line = v->place.line,
        };
        if (v->has_fallback)
                s->fallback = real_server_from_config(&v->fallback, &s->service.key);
        /* A UDP client would stay with a server of weight 0, and dh would drop the packets that it assigns to it. */
        if (v->has_fallback && s->service.key.protocol != IPPROTO_UDP &&
            strcmp(s->service.scheduler, "dh") != 0)
                s->fallback_drain = FALLBACK_DRAIN;
        /* IPVS cannot translate a packet from another host to a loopback address. */
        if (v->has_fallback && d->backend != BACKEND_NFT && !v->mark && s->fallback.forward == FORWARD_MASQ &&
            ip_is_loopback(&s->fallback.ip))
                s->fallback.ip = v->ip;
        for (char **name = v->pool; name && *name; name++)
                count += find_pool(d, *name, &first)->server_count;
        s->server = calloc(count + 1, sizeof(*s->server));
        if (!s->server ||
            copy_hooks(v->hooks, "", lb_service_key_format(&s->service.key, key), &s->hooks) < 0)
                return -ENOMEM;
        for (char **name = v->pool; name && *name; name++) {
                const struct config_pool *p = find_pool(d, *name, &first);
                for (size_t i = 0; i < p->server_count; i++)
                        if (add_server(s, p, i, first) < 0 ||
                            (!pool_seen[p - d->pool] &&
                             add_server_hooks(&s->server[s->server_count - 1], p, &p->server[i]) < 0))
                                return -ENOMEM;
                pool_seen[p - d->pool] = true;
        }
        return 0;
}

static const char *format_source_location(const struct director_plan *p, const struct plan_service *s,
                                          char text[static PLAN_ERROR_SIZE / 4])
{
        if (s->file == SIZE_MAX)
                snprintf(text, PLAN_ERROR_SIZE / 4, "line %d of the haven configuration", s->line);
        else
                snprintf(text, PLAN_ERROR_SIZE / 4, "%s:%d", p->file[s->file].path, s->line);
        return text;
}

/* Sorts the plan, and reports a service that is defined twice, in two files or in a file and haven's
 * configuration. */
static int check_duplicate_services(struct director_plan *p, char why[static PLAN_ERROR_SIZE])
{
        const struct plan_service *one = plan_sort_services(p), *other = one ? one + 1 : nullptr;
        char key[SERVICE_KEY_TEXT_SIZE], here[PLAN_ERROR_SIZE / 4], there[PLAN_ERROR_SIZE / 4];

        if (!one)
                return 0;
        if (one->file != SIZE_MAX && (other->file == SIZE_MAX || other->file < one->file)) {
                other = one;
                one++;
        }
        snprintf(why, PLAN_ERROR_SIZE,
                 "%s: virtual service %s is already defined in %s; remove one of the two definitions",
                 format_source_location(p, other, here), lb_service_key_format(&one->service.key, key),
                 format_source_location(p, one, there));
        return -EEXIST;
}

bool plan_lacks_ip_forwarding(const struct director_plan *p, char text[static FORWARDING_ERROR_SIZE])
{
        static const char *const names[] = {"net.ipv4.ip_forward", "net.ipv6.conf.all.forwarding"};
        const bool is_off[] = {file_read_number("/proc/sys/net/ipv4/ip_forward", 1) == 0,
                               file_read_number("/proc/sys/net/ipv6/conf/all/forwarding", 1) == 0};
        struct local_addresses own = {0};
        char ip[IP_TEXT_SIZE];

        text[0] = '\0';
        for (size_t i = 0; i < p->service_count; i++) {
                const struct plan_service *s = &p->service[i];
                for (size_t j = 0; j < s->server_count + s->has_fallback && !text[0]; j++) {
                        const struct real_server *r = j < s->server_count ? &s->server[j].real : &s->fallback;
                        bool is_ipv6 = r->ip.family == AF_INET6;
                        if (is_off[is_ipv6] && r->forward == FORWARD_MASQ && !ip_is_loopback(&r->ip) &&
                            !ip_equal(&r->ip, &s->service.key.ip) &&
                            (own.ip || local_addresses_read(&own) == 0) &&
                            !local_addresses_contain(&own, &r->ip))
                                text_format(text, FORWARDING_ERROR_SIZE,
                                            "sysctl %s is 0, so clients cannot reach %s; set it to 1",
                                            names[is_ipv6], ip_format(&r->ip, ip));
                }
        }
        local_addresses_free(&own);
        return text[0];
}

static bool is_service_supported_by_nft(const struct plan_service *p, char why[static NFT_ERROR_SIZE])
{
        struct virtual_service s = p->service;

        s.count = 0;
        s.server = calloc(p->server_count + 1, sizeof(*s.server));
        if (!s.server) {
                text_copy(why, NFT_ERROR_SIZE, strerror(ENOMEM));
                return false;
        }
        for (size_t i = 0; i < p->server_count; i++)
                if (p->server[i].use != USE_NEVER || p->on_server_failure == ON_FAILURE_QUIESCE)
                        s.server[s.count++] = p->server[i].real;
        if (p->has_fallback)
                s.server[s.count++] = p->fallback;
        bool fits = nft_supports_service(&s, why);
        free(s.server);
        return fits;
}

bool plan_is_supported_by_nft(const struct director_plan *p, char why[static PLAN_ERROR_SIZE])
{
        char reason[NFT_ERROR_SIZE], place[PLAN_ERROR_SIZE / 4];

        for (size_t i = 0; i < p->service_count; i++)
                if (!is_service_supported_by_nft(&p->service[i], reason)) {
                        snprintf(why, PLAN_ERROR_SIZE, "%s: %s",
                                 format_source_location(p, &p->service[i], place), reason);
                        return false;
                }
        return true;
}

/* The checks of `from` are placed after those of `to`, so the check indexes of the moved servers are
 * increased accordingly. */
int plan_append(struct director_plan *to, struct director_plan *from)
{
        struct plan_service *service =
                reallocarray(to->service, to->service_count + from->service_count + 1, sizeof(*service));
        if (service)
                to->service = service;
        struct plan_check *check =
                reallocarray(to->check, to->check_count + from->check_count + 1, sizeof(*check));
        if (check)
                to->check = check;
        if (!service || !check)
                return -ENOMEM;
        for (size_t i = 0; i < from->service_count; i++) {
                struct plan_service *s = &from->service[i];
                for (size_t j = 0; j < s->server_count; j++)
                        for (size_t k = 0; k < s->server[j].check_count; k++)
                                s->server[j].check[k] += to->check_count;
                service[to->service_count++] = *s;
        }
        for (size_t i = 0; i < from->check_count; i++)
                check[to->check_count++] = from->check[i];
        free(from->service);
        free(from->check);
        *from = (struct director_plan){0};
        return 0;
}

/* Frees everything in the plan except its list of files. */
static void clear_all_but_files(struct director_plan *p)
{
        struct director_plan files = {.file_count = p->file_count, .file = p->file};

        p->file_count = 0;
        p->file = nullptr;
        plan_free(p);
        *p = files;
}

static int add_configured_services(const struct config_director *d, struct director_plan *to)
{
        bool pool_seen[POOLS_MAX] = {0};
        int error = add_pool_checks(d, to);

        to->service = calloc(d->virtual_count + 1, sizeof(*to->service));
        if (!to->service)
                error = -ENOMEM;
        for (size_t i = 0; i < d->virtual_count && !error; i++)
                error = add_service(d, &d->virtual[i], pool_seen, to);
        return error;
}

int plan_merge_config(const struct config_director *d, struct director_plan *plan, int error,
                      char why[static PLAN_ERROR_SIZE])
{
        struct director_plan own = {0};
        int fatal = -ENOMEM;

        if (error == -ENOMEM || add_configured_services(d, &own) < 0 || plan_append(plan, &own) < 0)
                snprintf(why, PLAN_ERROR_SIZE, "%s", strerror(ENOMEM));
        else
                fatal = check_duplicate_services(plan, why);
        plan_free(&own);
        if (fatal)
                clear_all_but_files(plan);
        return fatal ? fatal : error;
}

int plan_from_config(const struct config_director *d, struct director_plan *ret_plan,
                     char why[static PLAN_ERROR_SIZE])
{
        *ret_plan = (struct director_plan){0};
        return plan_merge_config(d, ret_plan, plan_load_ldirectord_files(ret_plan, d->ldirectord, why), why);
}

int plan_use_prebuilt_or_build(const struct config_director *d, struct director_plan *ret_plan,
                               char why[static PLAN_ERROR_SIZE])
{
        struct prebuilt_plan *made = d->prepared_plan;

        if (!made || made->taken)
                return plan_from_config(d, ret_plan, why);
        *ret_plan = made->plan;
        memcpy(why, made->error_text, PLAN_ERROR_SIZE);
        made->taken = true;
        made->plan = (struct director_plan){0};
        return made->error;
}
