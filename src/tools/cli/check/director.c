/* The part of `haven check` that deals with directors (load balancers). It validates their ldirectord files,
 * checks IP forwarding, and reports whether established connections survive a failover. */
#include "base/file.h"
#include "base/parse.h"
#include "base/text.h"
#include "resource/director/plan.h"
#include "tools/cli/check/obstacles.h"
#include "tools/cli/offline.h"

#include <errno.h>
#include <string.h>

/* The time until a node that has just rejoined the cluster knows all active IPVS connections. IPVS sends the
 * state of each active connection to the other nodes every ten seconds; the rest is a margin. */
#define CONNECTION_RESYNC_TIME span_s(15)

static bool validate_ldirectord_files(const struct config_director *d)
{
        char why[PLAN_ERROR_SIZE];
        struct director_plan plan;
        int error = plan_from_config(d, &plan, why);

        if (!error && d->backend == BACKEND_NFT && !plan_is_supported_by_nft(&plan, why))
                error = -EINVAL;
        if (error == -ENOENT)
                fprintf(stderr, "%s, on this machine\n", why);
        else if (error)
                fprintf(stderr, "%s\n", why);
        plan_free(&plan);
        return error == 0 || error == -ENOENT;
}

bool cli_check_director_files(const struct config *c)
{
        bool good = true;

        for (size_t i = 0; i < c->group_count; i++)
                for (size_t k = 0; k < c->group[i].resource_count; k++) {
                        const struct config_director *d = config_director_of(&c->group[i].resource[k]);
                        if (d && d->ldirectord)
                                good = validate_ldirectord_files(d) && good;
                }
        return good;
}

/* Returns a real server of the given address family whose responses must be routed through this machine
 * (NAT), or NULL. */
static const struct config_real_server *find_nat_real_server(const struct config_director *d,
                                                             sa_family_t family)
{
        for (size_t p = 0; p < d->pool_count; p++)
                for (size_t i = 0; i < d->pool[p].server_count; i++) {
                        const struct config_real_server *r = &d->pool[p].server[i];
                        if (r->forward == FORWARD_MASQ && r->ip.family == family && !ip_is_loopback(&r->ip) &&
                            !cli_is_local_address(&r->ip))
                                return r;
                }
        return NULL;
}

static void warn_if_forwarding_off(const struct config_group *g, const struct config_resource *r)
{
        static const struct {
                sa_family_t family;
                const char *name, *path;
        } setting[] = {{AF_INET, "net.ipv4.ip_forward", "/proc/sys/net/ipv4/ip_forward"},
                       {AF_INET6, "net.ipv6.conf.all.forwarding", "/proc/sys/net/ipv6/conf/all/forwarding"}};

        for (size_t i = 0; i < ARRAY_SIZE(setting); i++) {
                const struct config_real_server *behind =
                        find_nat_real_server(r->director, setting[i].family);
                if (behind && file_read_number(setting[i].path, 1) == 0)
                        fprintf(stderr,
                                "on this machine: group %s: director %s: %s is 0, so responses from real server %s "
                                "cannot reach clients; run 'sysctl -w %s=1' and add the setting to /etc/sysctl.d\n",
                                g->name, r->name, setting[i].name, behind->name, setting[i].name);
        }
}

void cli_check_ip_forwarding(const struct config *c, int self)
{
        for (size_t g = 0; self >= 0 && g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (config_director_of(&c->group[g].resource[i]) &&
                            memchr(c->group[g].node, self, c->group[g].node_count))
                                warn_if_forwarding_off(&c->group[g], &c->group[g].resource[i]);
}

/* Returns the number of virtual services that choose the real server by a hash, which gives the same result
 * on every node. */
static size_t count_hash_scheduled_services(const struct config_director *d)
{
        size_t n = 0;

        for (size_t i = 0; i < d->virtual_count; i++)
                n += TEXT_IS_ONE_OF(d->virtual[i].scheduler, "sh", "mh");
        return n;
}

static void print_conn_survival_with_sync(const struct config_group *g, const struct config_director *d)
{
        bool early = g->policy.failback == FAILBACK_AUTO ||
                     (g->policy.failback == FAILBACK_AFTER &&
                      g->policy.failback_after.us < CONNECTION_RESYNC_TIME.us);

        printf("established connections survive a failover (they are synchronized over %s)",
               d->sync_interface);
        if (early)
                printf("; a quick failback can lose connections that are not yet synchronized to the returning node, so set failback = \"after 15s\" in the group");
}

static void print_conn_survival_without_sync(const struct config_director *d)
{
        if (d->virtual_count > 0 && count_hash_scheduled_services(d) == d->virtual_count)
                printf("established TCP connections survive a failover, because the real server is chosen by "
                       "a hash of the client address");
        else
                printf("established connections are lost in a failover%s, because sync-interface is not set",
                       count_hash_scheduled_services(d)
                               ? " (except TCP connections of services that use scheduler sh or mh)"
                               : "");
}

static void print_conn_survival_with_nft(const struct config_director *d)
{
        if (d->masquerade)
                printf("uses nftables; established connections are lost in a failover");
        else if (d->virtual_count > 0 && count_hash_scheduled_services(d) == d->virtual_count)
                printf("uses nftables; most established TCP connections survive a failover");
        else
                printf("uses nftables; an established TCP connection survives a failover only if the real server sends the next packet before the client does, or if the scheduler is sh or mh");
}

void cli_describe_directors(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count && g->node_count > 1 && !g->everywhere; i++) {
                const struct config_director *d = config_director_of(&g->resource[i]);
                if (!d)
                        continue;
                printf("director %s of group %s: ", g->resource[i].name, g->name);
                if (d->backend == BACKEND_NFT)
                        print_conn_survival_with_nft(d);
                else if (d->sync_interface[0])
                        print_conn_survival_with_sync(g, d);
                else
                        print_conn_survival_without_sync(d);
                putchar('\n');
        }
}
