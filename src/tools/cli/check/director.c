/* The part of `haven check` that deals with directors (load balancers). It validates their ldirectord files,
 * checks IP forwarding, and reports whether established connections survive a failover. */
#include "base/parse.h"
#include "director/plan.h"
#include "tools/cli/offline.h"

#include <errno.h>
#include <string.h>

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

static void warn_if_forwarding_off(const struct config_group *g, const struct config_resource *r)
{
        char why[PLAN_ERROR_SIZE];
        struct director_plan plan;

        (void)plan_from_config(r->director, &plan, why);
        if (plan_lacks_ip_forwarding(&plan, why))
                fprintf(stderr, "on this machine: group %s: director %s: %s, also in /etc/sysctl.d\n",
                        g->name, r->name, why);
        plan_free(&plan);
}

void cli_check_ip_forwarding(const struct config *c, int self)
{
        for (size_t g = 0; self >= 0 && g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (config_director_of(&c->group[g].resource[i]) &&
                            memchr(c->group[g].node, self, c->group[g].node_count))
                                warn_if_forwarding_off(&c->group[g], &c->group[g].resource[i]);
}

static void print_conn_survival_with_nft(const struct config_director *d)
{
        bool is_hashed = d->virtual_count > 0;

        for (size_t i = 0; i < d->virtual_count; i++)
                is_hashed &= TEXT_IS_ONE_OF(d->virtual[i].scheduler, "sh", "mh");
        if (d->masquerade)
                printf("uses nftables; established connections are lost in a failover");
        else if (is_hashed)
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
                        printf("established connections survive a switchover, and a failover unless they are less than three seconds old (they are synchronized over %s)",
                               d->sync_interface);
                else
                        printf("established connections can be reset whenever the group moves, because sync-interface is not set");
                putchar('\n');
        }
}
