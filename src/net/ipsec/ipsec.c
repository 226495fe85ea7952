/* Implements ipsec.h: applies the decisions of peering.c to the kernel. */
#include "net/ipsec/ipsec.h"

#include "base/array.h"
#include "base/cleanup.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>

#define PROBE_MAX_AGE span_s(5)

/* The state of one call of ipsec_update(). */
struct update {
        struct ipsec *s;
        instant now;
        struct ipsec_association *association; /* in the kernel */
        size_t association_count;
        struct ipsec_policy *wanted;
        size_t wanted_count, wanted_capacity;
};

static bool note_result(struct ipsec *s, int error)
{
        if (s->error == 0)
                s->error = error;
        return error == 0;
}

void ipsec_init(struct ipsec *s, const char *cluster, uint16_t probe_port)
{
        s->kernel.owner = text_hash(cluster) | 1U << 30; /* IKE daemons count from 1. */
        s->prober.port = probe_port;
        s->renews_keys = true;
}

void ipsec_close(struct ipsec *s)
{
        netlink_close(&s->kernel.netlink);
        ipsec_probe_close(&s->prober);
        sodium_memzero(s, sizeof(*s));
}

/* --- Whether IPsec is possible --- */

static int try_association(struct ipsec_kernel *k, sa_family_t family)
{
        struct ipsec_association a = {.spi = k->owner};
        int error = ip_parse(family == AF_INET ? "127.0.0.1" : "::1", &a.to);

        a.from = a.to;
        if (!error)
                error = ipsec_kernel_open(k);
        if (!error)
                error = ipsec_kernel_add_association(k, &a);
        return error && error != -EEXIST ? error : ipsec_kernel_remove_association(k, &a);
}

/* A shortage of memory or descriptors passes, so it must not permit clear text. */
static bool kernel_lacks_ipsec(struct ipsec *s, sa_family_t family)
{
        bool is_ipv6 = family == AF_INET6;

        if (!s->is_tested[is_ipv6]) {
                int error = try_association(&s->kernel, family);
                bool is_lack = error == -EPROTONOSUPPORT || error == -EAFNOSUPPORT || error == -ENOENT ||
                               error == -ENOSYS || error == -EPERM || error == -EACCES;

                s->is_tested[is_ipv6] = is_lack || note_result(s, error);
                s->lack[is_ipv6] = is_lack ? error : 0;
        }
        return s->lack[is_ipv6] != 0;
}

static enum ipsec_obstacle find_obstacle(struct ipsec *s, const struct ipsec_peer *peer)
{
        if (peer->configured_obstacle != IPSEC_POSSIBLE)
                return peer->configured_obstacle;
        for (size_t i = 0; i < peer->service_count; i++)
                if (kernel_lacks_ipsec(s, peer->service[i].path.local.family))
                        return IPSEC_NOT_IN_KERNEL;
        return IPSEC_POSSIBLE;
}

static bool uses_ipsec(const struct ipsec_peer *peer)
{
        return peer->service_count > 0 && peer->peering.own.obstacle == IPSEC_POSSIBLE &&
               (!peer->has_post || peer->post.obstacle == IPSEC_POSSIBLE);
}

/* --- Paths --- */

static int find_path(const struct ipsec_peer *peer, const struct ipsec_path *path)
{
        for (size_t i = 0; i < peer->path_count; i++)
                if (ipsec_path_equal(&peer->path[i], path))
                        return (int)i;
        return -1;
}

/* Lists the paths that the service's connections can take, and returns their number. */
static size_t list_service_paths(const struct ipsec_peer *peer, const struct ipsec_service *service,
                                 struct ipsec_path list[static 3])
{
        const struct ip *own = &peer->peering.own.source, *theirs = &peer->post.source;
        size_t n = 0;

        list[n++] = service->path;
        if (service->is_unbound && own->family == service->path.local.family)
                list[n++] = (struct ipsec_path){*own, service->path.remote};
        if (service->is_unbound && peer->has_post && theirs->family == service->path.local.family)
                list[n++] = (struct ipsec_path){service->path.local, *theirs};
        return n;
}

static void update_source(struct ipsec_peer *peer)
{
        const struct ipsec_service *service = peer->service, *end = service + peer->service_count;

        while (service < end && !service->is_unbound)
                service++;
        peer->peering.own.source = (struct ip){};
        if (service == end)
                return;
        struct ip source = ipsec_probe_source(&service->path.remote);
        if (!ip_equal(&source, &service->path.local))
                peer->peering.own.source = source;
}

static void update_paths(struct ipsec_peer *peer)
{
        struct ipsec_path list[3];
        size_t former_count = peer->path_count;

        peer->path_count = 0;
        for (size_t i = 0; uses_ipsec(peer) && i < peer->service_count; i++)
                for (size_t k = 0, n = list_service_paths(peer, &peer->service[i], list); k < n; k++) {
                        size_t at = peer->path_count;

                        if (find_path(peer, &list[k]) >= 0)
                                continue;
                        assert(at < IPSEC_PATHS_MAX);
                        if (at >= former_count || !ipsec_path_equal(&peer->path[at], &list[k]))
                                peer->received_at[at] = INSTANT_LONG_AGO;
                        peer->path[peer->path_count++] = list[k];
                }
}

/* Returns whether an entry of the kernel may still be needed for a port or a source address that is not known yet, as
 * after a restart of haven-core. */
static bool may_be_needed(const struct ipsec *s, const struct ipsec_path *path)
{
        for (const struct ipsec_peer *peer = s->peer; peer < s->peer + IPSEC_PEERS_MAX; peer++)
                for (size_t i = 0; uses_ipsec(peer) && i < peer->service_count; i++) {
                        const struct ipsec_service *service = &peer->service[i];

                        if ((service->port == 0 && find_path(peer, path) >= 0) ||
                            (service->is_unbound && !peer->has_post &&
                             ip_equal(&path->local, &service->path.local)))
                                return true;
                }
        return false;
}

static void on_probe(const struct ipsec_path *path, void *user)
{
        const struct update *u = user;

        for (struct ipsec_peer *peer = u->s->peer; peer < u->s->peer + IPSEC_PEERS_MAX; peer++)
                if (find_path(peer, path) >= 0)
                        peer->received_at[find_path(peer, path)] = u->now;
}

static bool receives_on_all_paths(const struct ipsec_peer *peer, instant now)
{
        for (size_t i = 0; i < peer->path_count; i++)
                if (instant_reached(now, instant_add(peer->received_at[i], PROBE_MAX_AGE)))
                        return false;
        return peer->path_count > 0;
}

/* --- Associations --- */

static uint32_t get_session_spi(const struct ipsec_peer *peer, const struct ipsec_path *path, bool is_inbound)
{
        struct ipsec_association a = ipsec_peering_association(&peer->peering, path, is_inbound);

        sodium_memzero(a.key, sizeof(a.key));
        return a.spi;
}

static bool has_session_in_kernel(const struct update *u, const struct ipsec_peer *peer, bool is_inbound)
{
        for (size_t i = 0; i < peer->path_count; i++) {
                uint32_t spi = get_session_spi(peer, &peer->path[i], is_inbound);
                size_t k = 0;

                while (k < u->association_count && u->association[k].spi != spi)
                        k++;
                if (k == u->association_count)
                        return false;
        }
        return true;
}

static bool install_session(struct ipsec *s, const struct ipsec_peer *peer, bool is_inbound)
{
        bool good = true;

        for (size_t i = 0; good && i < peer->path_count; i++) {
                struct ipsec_association a =
                        ipsec_peering_association(&peer->peering, &peer->path[i], is_inbound);

                good = note_result(s, ipsec_kernel_add_association(&s->kernel, &a));
                sodium_memzero(&a, sizeof(a));
        }
        return good;
}

/* An association that is missing is never added again, because it would repeat its sequence numbers. */
static void update_session(const struct update *u, struct ipsec_peer *peer)
{
        struct ipsec_peering *p = &peer->peering;

        if (p->session != 0 && ((p->own.accepted == p->session && !has_session_in_kernel(u, peer, true)) ||
                                (p->own.used == p->session && !has_session_in_kernel(u, peer, false))))
                ipsec_peering_renew(p, u->now);
        if (!peer->has_post)
                return;
        ipsec_peering_follow(p, &peer->post, u->now);
        if (p->session == 0)
                return;
        bool sends = peer->post.accepted == p->session;
        if ((p->own.accepted != p->session && !install_session(u->s, peer, true)) ||
            (sends && p->own.used != p->session && !install_session(u->s, peer, false))) {
                ipsec_peering_renew(p, u->now);
                return;
        }
        p->own.accepted = p->session;
        if (sends)
                p->own.used = p->session;
}

/* The associations of a former session stay until the sender has changed to the current one. */
static bool is_association_needed(const struct ipsec *s, const struct ipsec_association *a)
{
        const struct ipsec_path outbound = {a->from, a->to}, inbound = {a->to, a->from};

        for (const struct ipsec_peer *peer = s->peer; peer < s->peer + IPSEC_PEERS_MAX; peer++) {
                bool is_inbound = find_path(peer, &inbound) >= 0;
                uint64_t session = peer->peering.session;

                if (is_inbound || find_path(peer, &outbound) >= 0)
                        return session == 0 ||
                               (is_inbound ? peer->post.used : peer->peering.own.used) != session ||
                               a->spi == get_session_spi(peer, is_inbound ? &inbound : &outbound, is_inbound);
        }
        return may_be_needed(s, &outbound) || may_be_needed(s, &inbound);
}

/* --- Policies --- */

static int compare_addresses(const struct ip *a, const struct ip *b)
{
        return a->family != b->family ? a->family - b->family : memcmp(a->bytes, b->bytes, ip_size(a));
}

static int compare_policies(const void *first, const void *second)
{
        const struct ipsec_policy *a = first, *b = second;
        const int order[] = {a->port - b->port,
                             a->protocol - b->protocol,
                             a->is_inbound - b->is_inbound,
                             a->is_local_port - b->is_local_port,
                             compare_addresses(&a->path.local, &b->path.local),
                             compare_addresses(&a->path.remote, &b->path.remote)};

        for (size_t i = 0; i < ARRAY_SIZE(order); i++)
                if (order[i] != 0)
                        return order[i];
        return 0;
}

static bool has_policy(const struct ipsec_policy *sorted, size_t count, const struct ipsec_policy *policy)
{
        return count > 0 && bsearch(policy, sorted, count, sizeof(*policy), compare_policies) != nullptr;
}

static bool want_policy(struct update *u, struct ipsec_policy policy)
{
        if (!ARRAY_RESERVE(u->wanted, u->wanted_capacity, u->wanted_count + 1))
                return note_result(u->s, -ENOMEM);
        u->wanted[u->wanted_count++] = policy;
        return true;
}

/* Either node can be the one that connects. */
static bool want_port(struct update *u, const struct ipsec_path *path, uint16_t port, bool is_inbound)
{
        return want_policy(u, (struct ipsec_policy){*path, IPPROTO_TCP, is_inbound, true, port}) &&
               want_policy(u, (struct ipsec_policy){*path, IPPROTO_TCP, is_inbound, false, port});
}

static bool want_policies_of_peer(struct update *u, const struct ipsec_peer *peer)
{
        uint16_t probe_port = u->s->prober.port;
        struct ipsec_path list[3];
        bool good = true;

        for (size_t i = 0; good && i < peer->path_count; i++)
                good = want_policy(u, (struct ipsec_policy){peer->path[i], IPPROTO_UDP, true, true,
                                                            probe_port}) &&
                       want_policy(u, (struct ipsec_policy){peer->path[i], IPPROTO_UDP, false, false,
                                                            probe_port});
        /* The packets of a raw socket count as having port 0. haven-inspect tests the peer's firewall with them. */
        for (size_t i = 0; good && peer->peering.own.sends && i < peer->path_count; i++)
                good = want_policy(u, (struct ipsec_policy){peer->path[i], IPPROTO_TCP, false, false, 0});
        for (size_t i = 0; peer->peering.own.sends && i < peer->service_count; i++) {
                uint16_t port = peer->service[i].port;

                for (size_t k = 0, n = list_service_paths(peer, &peer->service[i], list); port != 0 && k < n;
                     k++)
                        good = good && want_port(u, &list[k], port, false) &&
                               (peer->peering.allows_clear_text || want_port(u, &list[k], port, true));
        }
        return good;
}

static void update_policies(struct update *u)
{
        struct ipsec *s = u->s;
        auto_free struct ipsec_policy *present = nullptr;
        size_t count = 0;
        bool good = note_result(s, ipsec_kernel_list_policies(&s->kernel, &present, &count));

        for (struct ipsec_peer *peer = s->peer; peer < s->peer + IPSEC_PEERS_MAX; peer++)
                good = good && (!uses_ipsec(peer) || want_policies_of_peer(u, peer));
        if (!good)
                return;
        if (count > 0)
                qsort(present, count, sizeof(*present), compare_policies);
        if (u->wanted_count > 0)
                qsort(u->wanted, u->wanted_count, sizeof(*u->wanted), compare_policies);
        for (size_t i = 0; i < u->wanted_count; i++)
                if (!has_policy(present, count, &u->wanted[i]) && !has_policy(u->wanted, i, &u->wanted[i]))
                        note_result(s, ipsec_kernel_add_policy(&s->kernel, &u->wanted[i]));
        for (size_t i = 0; i < count; i++)
                if (!has_policy(u->wanted, u->wanted_count, &present[i]) &&
                    !may_be_needed(s, &present[i].path))
                        note_result(s, ipsec_kernel_remove_policy(&s->kernel, &present[i]));
}

/* --- The update --- */

static void update_kernel(struct update *u)
{
        struct ipsec *s = u->s;

        update_policies(u);
        if (!note_result(s,
                         ipsec_kernel_list_associations(&s->kernel, &u->association, &u->association_count)))
                return;
        for (struct ipsec_peer *peer = s->peer; peer < s->peer + IPSEC_PEERS_MAX; peer++)
                if (uses_ipsec(peer))
                        update_session(u, peer);
        for (size_t i = 0; i < u->association_count; i++)
                if (!is_association_needed(s, &u->association[i]))
                        note_result(s, ipsec_kernel_remove_association(&s->kernel, &u->association[i]));
        for (struct ipsec_peer *peer = s->peer; peer < s->peer + IPSEC_PEERS_MAX; peer++)
                for (size_t i = 0; peer->has_post && i < peer->path_count; i++)
                        note_result(s, ipsec_probe_send(&s->prober, &peer->path[i]));
}

void ipsec_update(struct ipsec *s, instant now)
{
        struct update u = {.s = s, .now = now};
        bool is_used = false;

        s->error = 0;
        ipsec_probe_receive(&s->prober, on_probe, &u);
        for (struct ipsec_peer *peer = s->peer; peer < s->peer + IPSEC_PEERS_MAX; peer++) {
                struct ipsec_peering *p = &peer->peering;

                if (s->renews_keys)
                        ipsec_peering_renew(p, now);
                p->own.obstacle = find_obstacle(s, peer);
                if (uses_ipsec(peer))
                        update_source(peer);
                update_paths(peer);
                p->own.receives = receives_on_all_paths(peer, now);
                ipsec_peering_decide(p, peer->has_post ? &peer->post : nullptr, s->patience, now);
                p->allows_clear_text &= peer->service_count > 0;
                is_used |= uses_ipsec(peer);
        }
        s->renews_keys = false;
        int error = ipsec_kernel_open(&s->kernel);
        if (!error)
                update_kernel(&u);
        else
                s->error = error;
        if (!is_used) { /* There was only cleaning up to do, for which a kernel without IPsec has no need. */
                s->error = 0;
                ipsec_probe_close(&s->prober);
        }
        free(u.association);
        free(u.wanted);
}
