/* Builds a director's plan from haven's configuration, and merges it with the services from ldirectord files
 * (plan_files.c). */
#include "resource/director/plan.h"

#include "base/text.h"
#include "config/parser/argv.h"
#include "resource/director/nft/ruleset.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void free_hooks(struct plan_hooks *hooks)
{
        if (!hooks)
                return;
        command_free(hooks->commands.on_up);
        command_free(hooks->commands.on_down);
        free(hooks);
}

void plan_free(struct plan *p)
{
        for (size_t i = 0; p->service && i < p->service_count; i++) {
                for (size_t j = 0; j < p->service[i].server_count; j++) {
                        free(p->service[i].server[j].check);
                        free_hooks(p->service[i].server[j].hooks);
                }
                free_hooks(p->service[i].hooks);
                free(p->service[i].server);
                free(p->service[i].fallback_command);
                free(p->service[i].maintenance);
        }
        for (size_t i = 0; i < p->check_count; i++)
                check_done(&p->check[i].check);
        for (size_t i = 0; i < p->file_count; i++) {
                free(p->file[i].path);
                free(p->file[i].text);
        }
        free(p->service);
        free(p->check);
        free(p->file);
        *p = (struct plan){0};
}

static int compare_keys(const void *one, const void *two)
{
        const struct plan_service *a = one, *b = two;

        return virtual_key_compare(&a->service.key, &b->service.key);
}

const struct plan_service *plan_sort(struct plan *p)
{
        if (p->service_count > 1)
                qsort(p->service, p->service_count, sizeof(*p->service), compare_keys);
        for (size_t i = 1; i < p->service_count; i++)
                if (compare_keys(&p->service[i - 1], &p->service[i]) == 0)
                        return &p->service[i - 1];
        return NULL;
}

const struct plan_service *plan_find(const struct plan *p, const struct virtual_key *key)
{
        const struct plan_service sought = {.service.key = *key};

        return p->service_count
                       ? bsearch(&sought, p->service, p->service_count, sizeof(*p->service), compare_keys)
                       : NULL;
}

static struct virtual_service service_of(const struct config_virtual *v)
{
        static const uint8_t protocols[] = {[TRANSPORT_TCP] = IPPROTO_TCP,
                                            [TRANSPORT_UDP] = IPPROTO_UDP,
                                            [TRANSPORT_SCTP] = IPPROTO_SCTP};
        static const uint32_t flags[] = {SERVICE_FLAG_1, SERVICE_FLAG_2, SERVICE_FLAG_3};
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
                s.key = (struct virtual_key){.family = v->version == IP_VERSION_6 ? AF_INET6 : AF_INET,
                                             .mark = v->mark};
        if (s.mask_bits == 0)
                s.mask_bits = s.key.family == AF_INET6 ? 128 : 32;
        for (size_t i = 0; i < COUNT(flags); i++)
                if (v->flags & 1U << i)
                        s.flags |= flags[i];
        text_copy(s.scheduler, sizeof(s.scheduler), v->scheduler);
        text_copy(s.retriever, sizeof(s.retriever), v->retriever);
        return s;
}

static struct real_server real_of(const struct config_real *r, const struct virtual_key *key)
{
        struct real_server real = {
                .ip = r->ip,
                .port = r->port ? r->port : key->port,
                .forward = r->forward,
                .weight = (uint32_t)r->weight,
                .upper = (uint32_t)r->upper,
                .lower = (uint32_t)r->lower,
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
        return NULL;
}

/* Adds the checks of all pools, ordered by pool and then by server. find_pool() relies on this order. */
static int put_checks(const struct config_director *d, struct plan *to)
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
                                if (check_copy(p->check[k].check[j], &c->check) < 0)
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
        return copy != NULL;
}

static int put_hooks(struct config_hooks from, const char *pool, const char *name,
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

static int put_server_hooks(struct plan_server *s, const struct config_pool *p, const struct config_real *r)
{
        struct config_hooks hooks = {r->hooks.on_up ? r->hooks.on_up : p->all.hooks.on_up,
                                     r->hooks.on_down ? r->hooks.on_down : p->all.hooks.on_down};

        return put_hooks(hooks, p->name, r->name, &s->hooks);
}

static int put_server(struct plan_service *to, const struct config_pool *p, size_t server, size_t first_check)
{
        struct plan_server *s = &to->server[to->server_count++];

        s->real = real_of(&p->server[server], &to->service.key);
        s->check = calloc(p->check_count + 1, sizeof(*s->check));
        if (!s->check)
                return -ENOMEM;
        for (size_t k = 0; k < p->check_count; k++)
                s->check[s->check_count++] = first_check + server * p->check_count + k;
        return 0;
}

static int put_service(const struct config_director *d, const struct config_virtual *v,
                       bool pool_seen[static POOLS_MAX], struct plan *to)
{
        char key[VIRTUAL_TEXT];
        struct plan_service *s = &to->service[to->service_count++];
        size_t count = 0, first;

        *s = (struct plan_service){
                .service = service_of(v),
                .has_fallback = v->has_fallback,
                .failed = v->failed == FAILED_SERVER_QUIESCE ? FAILED_QUIESCE : FAILED_REMOVE,
                .slow_start = v->slow_start,
                .quorum = (unsigned)v->quorum,
                .quorum_down = (unsigned)v->quorum_down,
                .file = SIZE_MAX,
                .line = v->place.line,
        };
        if (v->has_fallback)
                s->fallback = real_of(&v->fallback, &s->service.key);
        for (char **name = v->pool; name && *name; name++)
                count += find_pool(d, *name, &first)->server_count;
        s->server = calloc(count + 1, sizeof(*s->server));
        if (!s->server || put_hooks(v->hooks, "", virtual_key_format(&s->service.key, key), &s->hooks) < 0)
                return -ENOMEM;
        for (char **name = v->pool; name && *name; name++) {
                const struct config_pool *p = find_pool(d, *name, &first);
                for (size_t i = 0; i < p->server_count; i++)
                        if (put_server(s, p, i, first) < 0 ||
                            (!pool_seen[p - d->pool] &&
                             put_server_hooks(&s->server[s->server_count - 1], p, &p->server[i]) < 0))
                                return -ENOMEM;
                pool_seen[p - d->pool] = true;
        }
        return 0;
}

static const char *place_of(const struct plan *p, const struct plan_service *s,
                            char text[static PLAN_WHY / 4])
{
        if (s->file == SIZE_MAX)
                snprintf(text, PLAN_WHY / 4, "line %d of the haven configuration", s->line);
        else
                snprintf(text, PLAN_WHY / 4, "%s:%d", p->file[s->file].path, s->line);
        return text;
}

/* Sorts the plan, and reports a service that is defined twice, in two files or in a file and haven's
 * configuration. */
static int find_twins(struct plan *p, char why[static PLAN_WHY])
{
        const struct plan_service *one = plan_sort(p), *other = one ? one + 1 : NULL;
        char key[VIRTUAL_TEXT], here[PLAN_WHY / 4], there[PLAN_WHY / 4];

        if (!one)
                return 0;
        if (one->file != SIZE_MAX && (other->file == SIZE_MAX || other->file < one->file)) {
                other = one;
                one++;
        }
        snprintf(why, PLAN_WHY,
                 "%s: virtual service %s is already defined in %s; remove one of the two definitions",
                 place_of(p, other, here), virtual_key_format(&one->service.key, key),
                 place_of(p, one, there));
        return -EEXIST;
}

static bool service_fits_nft(const struct plan_service *p, char why[static NFT_WHY])
{
        struct virtual_service s = p->service;

        s.count = 0;
        s.server = calloc(p->server_count + 1, sizeof(*s.server));
        if (!s.server) {
                text_copy(why, NFT_WHY, strerror(ENOMEM));
                return false;
        }
        for (size_t i = 0; i < p->server_count; i++)
                if (p->server[i].use != USE_NEVER || p->failed == FAILED_QUIESCE)
                        s.server[s.count++] = p->server[i].real;
        if (p->has_fallback)
                s.server[s.count++] = p->fallback;
        bool fits = nft_can(&s, why);
        free(s.server);
        return fits;
}

bool plan_fits_nft(const struct plan *p, char why[static PLAN_WHY])
{
        char reason[NFT_WHY], place[PLAN_WHY / 4];

        for (size_t i = 0; i < p->service_count; i++)
                if (!service_fits_nft(&p->service[i], reason)) {
                        snprintf(why, PLAN_WHY, "%s: %s", place_of(p, &p->service[i], place), reason);
                        return false;
                }
        return true;
}

/* The servers' check indexes are adjusted to the checks' new positions. */
int plan_append(struct plan *to, struct plan *from)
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
        *from = (struct plan){0};
        return 0;
}

/* Frees everything in the plan except its list of files. */
static void drop(struct plan *p)
{
        struct plan files = {.file_count = p->file_count, .file = p->file};

        p->file_count = 0;
        p->file = NULL;
        plan_free(p);
        *p = files;
}

static int put_config(const struct config_director *d, struct plan *to)
{
        bool pool_seen[POOLS_MAX] = {0};
        int error = put_checks(d, to);

        to->service = calloc(d->virtual_count + 1, sizeof(*to->service));
        if (!to->service)
                error = -ENOMEM;
        for (size_t i = 0; i < d->virtual_count && !error; i++)
                error = put_service(d, &d->virtual[i], pool_seen, to);
        return error;
}

int plan_join(const struct config_director *d, struct plan *plan, int error, char why[static PLAN_WHY])
{
        struct plan own = {0};

        if (!error && (put_config(d, &own) < 0 || plan_append(plan, &own) < 0)) {
                snprintf(why, PLAN_WHY, "%s", strerror(ENOMEM));
                error = -ENOMEM;
        }
        plan_free(&own);
        if (!error)
                error = find_twins(plan, why);
        if (error)
                drop(plan);
        return error;
}

int plan_from_config(const struct config_director *d, struct plan *ret_plan, char why[static PLAN_WHY])
{
        *ret_plan = (struct plan){0};
        return plan_join(d, ret_plan, plan_put_files(ret_plan, d->ldirectord, why), why);
}

int plan_take(const struct config_director *d, struct plan *ret_plan, char why[static PLAN_WHY])
{
        struct plan_made *made = d->made;

        if (!made || made->taken)
                return plan_from_config(d, ret_plan, why);
        *ret_plan = made->plan;
        memcpy(why, made->why, PLAN_WHY);
        made->taken = true;
        made->plan = (struct plan){0};
        return made->error;
}
