/* Reads the kernel's network state through netlink. */
#include "monitor/inspect/inspect.h"

#include <linux/rtnetlink.h>
#include <string.h>

bool inspect_netlink_dump(int bus, uint16_t type, const void *request, size_t size, mnl_cb_t on_reply,
                          void *user)
{
        static alignas(struct nlmsghdr) char buffer[32768];
        struct mnl_socket *s = mnl_socket_open2(bus, SOCK_CLOEXEC);
        struct nlmsghdr *m = mnl_nlmsg_put_header(buffer);

        if (!s)
                return false;
        m->nlmsg_type = type;
        m->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
        memcpy(mnl_nlmsg_put_extra_header(m, size), request, size);
        int result = mnl_socket_sendto(s, m, m->nlmsg_len) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
        while (result == MNL_CB_OK) {
                ssize_t n = mnl_socket_recvfrom(s, buffer, sizeof(buffer));
                result = n <= 0 ? MNL_CB_ERROR : mnl_cb_run(buffer, (size_t)n, 0, 0, on_reply, user);
        }
        mnl_socket_close(s);
        return result == MNL_CB_STOP;
}

const struct nlattr *inspect_netlink_attribute(const struct nlmsghdr *m, size_t header_size, uint16_t type)
{
        const struct nlattr *a;

        mnl_attr_for_each (a, m, header_size) {
                if (mnl_attr_get_type(a) == type)
                        return a;
        }
        return nullptr;
}

static int on_neighbor(const struct nlmsghdr *m, void *user)
{
        const struct ndmsg *n = mnl_nlmsg_get_payload(m);
        const struct nlattr *to = inspect_netlink_attribute(m, sizeof(*n), NDA_DST);
        const struct nlattr *link = inspect_netlink_attribute(m, sizeof(*n), NDA_LLADDR);
        char ip[IP_TEXT_SIZE], mac[MAC_TEXT_SIZE] = "";
        struct ip address = {.family = n->ndm_family};

        if ((n->ndm_family != AF_INET && n->ndm_family != AF_INET6) || !to ||
            mnl_attr_get_payload_len(to) != ip_size(&address))
                return MNL_CB_OK;
        memcpy(address.bytes, mnl_attr_get_payload(to), ip_size(&address));
        if (link && mnl_attr_get_payload_len(link) == sizeof(struct mac))
                mac_format(*(const struct mac *)mnl_attr_get_payload(link), mac);
        if (!json_get_string(user, ip_format(&address, ip))[0])
                json_object_set_new(user, ip, json_string(mac));
        return MNL_CB_OK;
}

json_t *inspect_read_neighbors(void)
{
        json_t *neighbors = json_object();

        (void)inspect_netlink_dump(NETLINK_ROUTE, RTM_GETNEIGH, &(struct ndmsg){0}, sizeof(struct ndmsg),
                                   on_neighbor, neighbors);
        return neighbors;
}
