/* Restarts the resolution of neighbors after a carrier loss (unresolved.h). */
#include "net/address/neighbor/unresolved.h"

#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <string.h>

/* The most neighbor lookups that are restarted per interface, so that the event loop is not delayed. The
 * kernel retries any others on its own timer. */
#define UNRESOLVED_NEIGHBORS_MAX 128

struct unresolved_neighbors {
        unsigned ifindex;
        size_t count;
        struct ip ip[UNRESOLVED_NEIGHBORS_MAX];
};

static int collect_unresolved_neighbor(const struct nlmsghdr *message, void *user)
{
        struct unresolved_neighbors *u = user;
        const struct ndmsg *head = mnl_nlmsg_get_payload(message);
        const struct nlattr *attribute;

        if (message->nlmsg_type != RTM_NEWNEIGH || (unsigned)head->ndm_ifindex != u->ifindex ||
            head->ndm_state != NUD_INCOMPLETE || head->ndm_flags & ~NTF_ROUTER ||
            (head->ndm_family != AF_INET && head->ndm_family != AF_INET6))
                return MNL_CB_OK;
        mnl_attr_for_each (attribute, message, sizeof(*head)) {
                struct ip ip = {.family = head->ndm_family};
                if (mnl_attr_get_type(attribute) != NDA_DST ||
                    mnl_attr_get_payload_len(attribute) != ip_size(&ip) ||
                    u->count == UNRESOLVED_NEIGHBORS_MAX)
                        continue;
                memcpy(ip.bytes, mnl_attr_get_payload(attribute), ip_size(&ip));
                u->ip[u->count++] = ip;
        }
        return MNL_CB_OK;
}

static int update_neighbor_entry(struct netlink *n, unsigned ifindex, const struct ip *ip, uint8_t flags)
{
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = netlink_begin_request(n, buffer, RTM_NEWNEIGH, NLM_F_ACK | NLM_F_REPLACE);
        struct ndmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));

        *head = (struct ndmsg){.ndm_family = (uint8_t)ip->family,
                               .ndm_ifindex = (int)ifindex,
                               .ndm_state = NUD_NONE,
                               .ndm_flags = flags};
        mnl_attr_put(request, NDA_DST, ip_size(ip), ip->bytes);
        return netlink_transact(n, request, nullptr, nullptr);
}

/* Restarts the kernel's unanswered neighbor lookups on one interface. Errors are ignored, because the kernel
 * retries by itself a second later. */
static void retry_neighbor_lookups(struct netlink *n, unsigned ifindex)
{
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = netlink_begin_request(n, buffer, RTM_GETNEIGH, NLM_F_DUMP);
        struct unresolved_neighbors u = {.ifindex = ifindex};

        mnl_nlmsg_put_extra_header(request, sizeof(struct ndmsg));
        mnl_attr_put_u32(request, NDA_IFINDEX, ifindex);
        netlink_transact(n, request, collect_unresolved_neighbor, &u);
        /* Reset each neighbor entry instead of deleting it, which would discard the packets queued for that
         * neighbor. NTF_USE then makes the kernel send a request at once. */
        for (size_t i = 0; i < u.count; i++)
                if (update_neighbor_entry(n, ifindex, &u.ip[i], 0) == 0)
                        update_neighbor_entry(n, ifindex, &u.ip[i], NTF_USE);
}

void neighbor_retry_unresolved(struct netlink *n, struct interfaces *all)
{
        for (size_t i = 0; i < all->link_count; i++) {
                struct net_interface *link = &all->links[i];
                if (link->carrier && link->was_down && link->uses_arp)
                        retry_neighbor_lookups(n, link->index);
                link->was_down = !link->carrier;
        }
}
