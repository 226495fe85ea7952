/* Validates directors, their virtual services and their real servers against the limits of IPVS and
 * nftables. */

#include "base/parse.h"
#include "config/strict.h"
#include "config/validate/validate.h"

#include <stdio.h>
#include <string.h>

static const struct config_pool *find_pool(const struct config_director *d, const char *name)
{
        for (size_t i = 0; i < d->pool_count; i++)
                if (strcmp(d->pool[i].name, name) == 0)
                        return &d->pool[i];
        return nullptr;
}

static sa_family_t virtual_service_family(const struct config_virtual_service *v)
{
        if (v->mark)
                return v->version == IP_VERSION_6 ? AF_INET6 : AF_INET;
        return v->ip.family;
}

static void validate_real_server(struct config_tree *t, const struct config_virtual_service *v,
                                 const struct config_real_server *r, struct config_location place)
{
        bool masq = r->forward == FORWARD_MASQ;

        /* The kernel allows a different address family only through a tunnel (ip_vs_ctl.c). */
        if (r->ip.family != virtual_service_family(v) && r->forward != FORWARD_TUNNEL)
                config_error(t, place,
                             "real %s and virtual %s use different IP versions; use IPv4 for both or IPv6 "
                             "for both, or set forward = tunnel",
                             r->name, v->name);
        if (!masq && !v->mark && r->port && r->port != v->port)
                config_error(
                        t, place,
                        "real %s: only forward = masq (NAT) can change the destination port; for virtual "
                        "%s, either set forward = masq, or give the real server port %u or no port",
                        r->name, v->name, v->port);
        if (r->lower_threshold > r->upper_threshold)
                config_error(
                        t, place,
                        "real %s: the lower connection threshold 'connections-again' (%d) must not be greater than the upper threshold 'connections' (%d); decrease 'connections-again'",
                        r->name, r->lower_threshold, r->upper_threshold);
        if (r->forward == FORWARD_TUNNEL && (r->tunnel == TUNNEL_GUE) != (r->tunnel_port != 0))
                config_error(
                        t, place,
                        "real %s: tunnel = gue and the 'tunnel-port' setting must be used together; set both or neither",
                        r->name);
}

/* Rejects a server that is in two pools of one virtual service, because the kernel accepts only one entry for
 * it. */
static void reject_duplicate_servers(struct config_tree *t, const struct config_director *d,
                                     const struct config_virtual_service *v)
{
        for (char **one = v->pool; one && *one; one++)
                for (char **two = one + 1; *two; two++) {
                        const struct config_pool *p = find_pool(d, *one), *q = find_pool(d, *two);
                        for (size_t i = 0; p && q && i < p->server_count; i++)
                                for (size_t j = 0; j < q->server_count; j++)
                                        if (strcmp(p->server[i].name, q->server[j].name) == 0)
                                                config_error(
                                                        t, v->place,
                                                        "virtual %s: real %s is in both pool %s and pool %s; remove the real "
                                                        "server from one of the two pools",
                                                        v->name, p->server[i].name, *one, *two);
                }
}

static void validate_numeric_settings(struct config_tree *t, const struct config_virtual_service *v)
{
        if (!v->mark && v->port == 0 && v->persistence.us == 0)
                config_error(
                        t, v->place,
                        "virtual %s has no port; add one, as in %s:80, or set 'persistence' if the service should forward all ports",
                        v->name, v->name);
        if (v->persistence.us % 1000000 != 0)
                config_error(
                        t, v->place,
                        "virtual %s: the 'persistence' setting must be a whole number of seconds, such as 300s",
                        v->name);
        if (v->mask_bits > (virtual_service_family(v) == AF_INET6 ? 128 : 32))
                config_error(t, v->place,
                             "virtual %s: persistence-mask %d is too large; the maximum for IPv4 is 32",
                             v->name, v->mask_bits);
        if (v->one_packet && (v->mark || v->transport != TRANSPORT_UDP))
                config_error(t, v->place,
                             "virtual %s: one-packet requires protocol = udp and cannot be used with a "
                             "firewall mark; remove 'one-packet', or define the service by UDP address and "
                             "port",
                             v->name);
        if (v->quorum_down > v->quorum)
                config_error(
                        t, v->place,
                        "virtual %s: quorum-down (%d) must not be greater than quorum (%d); decrease "
                        "'quorum-down' (the healthy real servers needed to stay up) or increase 'quorum' "
                        "(the number needed to come up)",
                        v->name, v->quorum_down, v->quorum);
}

/* Returns a description of a feature that `v` uses and the nftables backend lacks
 * (director/nft/ruleset.h), or NULL. This validation applies only to backend = nft. With backend =
 * auto, an unsupported feature is reported when the director starts. */
static const char *find_unsupported_nft_feature(const struct config_virtual_service *v)
{
        bool known_scheduler = TEXT_IS_ONE_OF(v->scheduler, "rr", "wrr", "sh", "mh");

        return v->mark            ? "firewall marks; specify an address and port"
               : v->port == 0     ? "a virtual service without a port; specify a port"
               : v->one_packet    ? "per-packet scheduling; remove the 'one-packet' setting"
               : v->retriever[0]  ? "the 'persistence-engine' setting; remove it or use backend = ipvs"
               : !known_scheduler ? "this scheduler; set scheduler to rr, wrr, sh or mh"
                                  : nullptr;
}

static void validate_nft_server(struct config_tree *t, const struct config_virtual_service *v,
                                const struct config_real_server *r, struct config_location place)
{
        if (r->forward != FORWARD_MASQ)
                config_error(t, place,
                             "real %s of virtual %s: backend = nft supports only NAT; set forward = masq",
                             r->name, v->name);
        if (r->upper_threshold)
                config_error(
                        t, place,
                        "real %s of virtual %s: backend = nft does not support connection limits; remove the 'connections' setting",
                        r->name, v->name);
}

/* Rejects a virtual service with more real servers than nftables supports. The fallback server is counted in
 * addition to all others, because servers with weight 0 (drained or quiesced) stay in the nftables rules
 * while the fallback is in use. */
static void validate_nft_server_count(struct config_tree *t, const struct config_director *d,
                                      const struct config_virtual_service *v)
{
        bool hashed = TEXT_IS_ONE_OF(v->scheduler, "sh", "mh");
        size_t maximum = hashed ? NFT_HASHED_SERVERS_MAX : NFT_SERVERS_MAX, count = v->has_fallback;

        for (char **name = v->pool; name && *name; name++) {
                const struct config_pool *p = find_pool(d, *name);
                count += p ? p->server_count : 0;
        }
        if (config_is_strict() && count > maximum)
                config_error(t, v->place,
                             "virtual %s has %zu real servers%s, but backend = nft supports at most %zu with "
                             "scheduler = %s; remove servers or use backend = ipvs",
                             v->name, count, v->has_fallback ? " including the fallback server" : "", maximum,
                             v->scheduler);
}

static void validate_nft_service(struct config_tree *t, const struct config_director *d,
                                 const struct config_virtual_service *v)
{
        const char *no = find_unsupported_nft_feature(v);

        if (no)
                config_error(t, v->place, "virtual %s: backend = nft does not support %s", v->name, no);
        for (char **name = v->pool; name && *name; name++) {
                const struct config_pool *p = find_pool(d, *name);
                for (size_t i = 0; p && i < p->server_count; i++)
                        validate_nft_server(t, v, &p->server[i], p->server[i].place);
        }
        validate_nft_server_count(t, d, v);
        if (v->has_fallback && v->fallback.forward != FORWARD_MASQ)
                config_error(t, v->place,
                             "virtual %s: backend = nft supports only NAT; set fallback-forward = masq",
                             v->name);
}

static void validate_virtual_service(struct config_tree *t, const struct config_director *d,
                                     const struct config_virtual_service *v)
{
        for (char **name = v->pool; name && *name; name++) {
                const struct config_pool *p = find_pool(d, *name);
                if (!p)
                        config_error(
                                t, v->place,
                                "virtual %s: pool '%s' is not defined in this director; correct the name, or add a pool section with the real servers",
                                v->name, *name);
                for (size_t i = 0; p && i < p->server_count; i++)
                        validate_real_server(t, v, &p->server[i], p->server[i].place);
        }
        if (v->has_fallback) {
                struct config_real_server fallback = v->fallback;
                snprintf(fallback.name, sizeof(fallback.name), "fallback");
                validate_real_server(t, v, &fallback, v->place);
        }
        if (d->backend == BACKEND_NFT)
                validate_nft_service(t, d, v);
        reject_duplicate_servers(t, d, v);
        validate_numeric_settings(t, v);
}

static bool has_same_service_key(const struct config_virtual_service *a,
                                 const struct config_virtual_service *b)
{
        if (a->mark || b->mark)
                return a->mark == b->mark && a->version == b->version;
        return ip_equal(&a->ip, &b->ip) && a->port == b->port && a->transport == b->transport;
}

/* Rejects the virtual service `v` if one of the first `count` services of director `d` has the same address,
 * port and protocol, or the same mark. `v` may belong to another director, because all directors on a node
 * share one kernel table. */
static void reject_duplicate_service(struct config_tree *t, const struct config_director *d, size_t count,
                                     const struct config_virtual_service *v)
{
        char place[LOCATION_TEXT_SIZE];

        for (size_t i = 0; i < count; i++)
                if (has_same_service_key(&d->virtual[i], v))
                        config_error(t, v->place,
                                     "virtual %s is already defined on %s; remove one of the two definitions",
                                     v->name,
                                     config_format_location(t, v->place.file, d->virtual[i].place, place));
}

static void validate_director(struct config_tree *t, const struct config *c, size_t group, size_t resource)
{
        const struct config_director *d = config_director_of(&c->group[group].resource[resource]);

        if (d->backend == BACKEND_NFT && d->sync_interface[0])
                config_error(
                        t, c->group[group].resource[resource].place,
                        "backend = nft cannot synchronize the connection table to the standby node; remove the 'sync-interface' setting (with scheduler = mh, most connections survive a failover without "
                        "synchronization)");
        if (d->backend == BACKEND_IPVS && d->masquerade)
                config_error(
                        t, c->group[group].resource[resource].place,
                        "the 'masquerade' setting requires backend = nft, because IPVS does not rewrite the client "
                        "address; remove the 'masquerade' setting, or set backend = nft");
        for (size_t i = 0; i < d->pool_count; i++)
                /* Each server has its own copy of the check. The copies differ only in their target, so
                 * validating the first is enough. */
                for (size_t k = 0; k < d->pool[i].check_count; k++)
                        if (d->pool[i].server_count > 0 && d->pool[i].check[k].check[0])
                                config_validate_pool_check(t, d->pool[i].check[k].check[0]);
        for (size_t i = 0; i < d->virtual_count; i++) {
                validate_virtual_service(t, d, &d->virtual[i]);
                for (size_t g = 0; g <= group; g++)
                        for (size_t r = 0; r < (g < group ? c->group[g].resource_count : resource); r++)
                                if (config_director_of(&c->group[g].resource[r]))
                                        reject_duplicate_service(
                                                t, config_director_of(&c->group[g].resource[r]),
                                                c->group[g].resource[r].director->virtual_count,
                                                &d->virtual[i]);
                reject_duplicate_service(t, d, i, &d->virtual[i]);
        }
}

/* Rejects settings that conflict when there are several directors. Only one director may set
 * `sync-interface`, because the kernel has only one pair of sync daemons. No director may set `sweep`,
 * because it would delete the services of the others. */
static void validate_multiple_directors(struct config_tree *t, const struct config *c)
{
        const struct config_resource *first = nullptr;
        bool sync = false, sweep = false;
        char place[LOCATION_TEXT_SIZE];

        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++) {
                        const struct config_resource *r = &c->group[g].resource[i];
                        if (r->kind != RESOURCE_DIRECTOR)
                                continue;
                        if (first && (sweep || r->director->sweep))
                                config_error(
                                        t, r->place,
                                        "'sweep' cannot be used with more than one director, because a director with "
                                        "sweep = yes deletes the virtual services of all others; remove 'sweep' (another "
                                        "director is defined on %s)",
                                        config_format_location(t, r->place.file, first->place, place));
                        if (sync && r->director->sync_interface[0])
                                config_error(
                                        t, r->place,
                                        "sync-interface can be set in only one director, and another director already "
                                        "sets it; remove the setting here, because the connections of all directors are "
                                        "synchronized together");
                        first = r;
                        sync |= r->director->sync_interface[0] != '\0';
                        sweep |= r->director->sweep;
                }
}

void config_validate_directors(struct config_tree *t, const struct config *c)
{
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t r = 0; r < c->group[g].resource_count; r++)
                        if (config_director_of(&c->group[g].resource[r]))
                                validate_director(t, c, g, r);
        validate_multiple_directors(t, c);
}
