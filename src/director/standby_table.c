/* Derives the load balancing table that a standby node preloads from the state of the real servers.
 * standby_table.h explains the rules. */
#include "director/standby_table.h"

#include "base/parse.h"

#include <errno.h>

const char *standby_scope_name(enum standby_scope standing)
{
        static const char *const names[] = {"whole", "self", "out"};

        return names[standing];
}

/* Returns whether the server is this machine and receives packets that are addressed to the virtual IP. With
 * NAT, the packets are addressed to the server itself, so they cannot be balanced twice. */
static bool is_local_non_nat_server(const struct plan_server *s, standby_is_local_fn *own, const void *user)
{
        return s->real.forward != FORWARD_MASQ && own(user, &s->real.ip);
}

enum standby_scope standby_service_scope(const struct plan_service *p, standby_is_local_fn *own,
                                         const void *user)
{
        for (size_t j = 0; j < p->server_count; j++)
                if (is_local_non_nat_server(&p->server[j], own, user))
                        return STANDBY_SELF_ONLY;
        return p->service.key.mark == 0 && own(user, &p->service.key.ip) ? STANDBY_SERVICE_OMITTED
                                                                         : STANDBY_ALL_SERVERS;
}

/* dh, and a hash without `fallback`, drop a packet whose server has weight 0. sh has only 256 slots. */
static bool skips_idle_servers(const struct virtual_service *s)
{
        return TEXT_IS_ONE_OF(s->scheduler, "sh", "mh") ? s->flags & SERVICE_SCHED_FLAG_1 && s->count < 128
                                                        : strcmp(s->scheduler, "dh") != 0;
}

/* Makes this node the only server that gets connections, with a nonzero weight and no connection limits. Its health is
 * ignored here, because the active director decides whether to send packets to it. */
static int keep_packets_local(const struct plan_service *p, standby_is_local_fn *own, const void *user,
                              struct virtual_service *to)
{
        size_t count = skips_idle_servers(to) ? to->count : 0;
        int error = 0;

        to->count = 0;
        for (size_t j = 0; j < count; j++) {
                to->server[j].weight = 0;
                if (!own(user, &to->server[j].ip))
                        to->server[to->count++] = to->server[j];
        }
        for (size_t j = 0; j < p->server_count && !error; j++) {
                struct real_server r = p->server[j].real;
                if (!is_local_non_nat_server(&p->server[j], own, user))
                        continue;
                r.weight = r.weight ? r.weight : 1;
                r.upper = r.lower = 0;
                error = lb_service_add_server(to, &r);
        }
        lb_service_sort_servers(to);
        return error;
}

int standby_build_service(const struct farm *f, size_t i, instant now, standby_is_local_fn *own,
                          const void *user, struct virtual_service *ret_service)
{
        const struct plan_service *p = &farm_get_plan(f)->service[i];
        enum standby_scope standing = standby_service_scope(p, own, user);
        int error =
                standing == STANDBY_SERVICE_OMITTED ? -ENOENT : farm_build_service(f, i, now, ret_service);

        if (error || standing == STANDBY_ALL_SERVERS)
                return error;
        error = keep_packets_local(p, own, user, ret_service);
        if (error)
                lb_service_free_servers(ret_service);
        return error;
}

int standby_build_table(const struct farm *f, instant now, standby_is_local_fn *own, const void *user,
                        struct lb_table *ret_table)
{
        int error = 0;

        *ret_table = (struct lb_table){0};
        for (size_t i = 0; i < farm_get_plan(f)->service_count && !error; i++) {
                struct virtual_service s;
                error = standby_build_service(f, i, now, own, user, &s);
                if (!error)
                        error = lb_table_add_with_servers(ret_table, &s);
                else if (error == -ENOENT)
                        error = 0;
        }
        if (error)
                lb_table_free(ret_table);
        else
                lb_table_sort(ret_table, nullptr);
        return error;
}
