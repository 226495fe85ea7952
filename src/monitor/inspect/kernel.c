/* Reads the kernel's network state through netlink and /proc/sys. */
#include "monitor/inspect/inspect.h"

#include "base/file.h"
#include "base/path.h"
#include "base/text.h"

#include <linux/rtnetlink.h>
#include <stdlib.h>

bool inspect_netlink_dump(int bus, uint16_t type, const void *request, size_t size, mnl_cb_t on_reply,
                          void *user)
{
        static _Alignas(struct nlmsghdr) char buffer[32768];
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

        mnl_attr_for_each(a, m, header_size)
        {
                if (mnl_attr_get_type(a) == type)
                        return a;
        }
        return NULL;
}

bool inspect_read_neighbor(const struct nlmsghdr *m, char ip[static IP_TEXT_SIZE],
                           char mac[static MAC_TEXT_SIZE])
{
        const struct ndmsg *n = mnl_nlmsg_get_payload(m);
        const struct nlattr *to = inspect_netlink_attribute(m, sizeof(*n), NDA_DST);
        const struct nlattr *link = inspect_netlink_attribute(m, sizeof(*n), NDA_LLADDR);
        struct ip address = {.family = n->ndm_family};
        struct mac hardware;

        if ((n->ndm_family != AF_INET && n->ndm_family != AF_INET6) || !to || !link ||
            mnl_attr_get_payload_len(to) != ip_size(&address) ||
            mnl_attr_get_payload_len(link) != sizeof(hardware))
                return false;
        memcpy(address.bytes, mnl_attr_get_payload(to), ip_size(&address));
        memcpy(&hardware, mnl_attr_get_payload(link), sizeof(hardware));
        ip_format(&address, ip);
        mac_format(hardware, mac);
        return true;
}

json_int_t inspect_read_sysctl(const char *name)
{
        char text[64] = "", *end;

        if (file_read(PATH_FORMAT("/proc/sys/net/%s", name), text, sizeof(text) - 1) <= 0)
                return -1;
        json_int_t first = strtoll(text, &end, 10);
        return *end == '\t' ? strtoll(end, NULL, 10) - first + 1 : first;
}
