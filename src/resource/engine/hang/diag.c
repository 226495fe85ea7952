/* Sends the requests of sock_diag(7), and parses their replies (diag.h). */
#include "resource/engine/hang/diag.h"

#include <stdlib.h>

#define REPLY_SIZE 32768

const struct nlattr *diag_find_attribute(const struct nlmsghdr *m, size_t header, uint16_t type, size_t size)
{
        const struct nlattr *a;

        mnl_attr_for_each (a, m, header) {
                if (mnl_attr_get_type(a) == type && mnl_attr_get_payload_len(a) >= size)
                        return a;
        }
        return nullptr;
}

bool diag_dump_sockets(const void *request, size_t size, mnl_cb_t on_socket, void *user)
{
        struct mnl_socket *netlink = mnl_socket_open2(NETLINK_SOCK_DIAG, SOCK_CLOEXEC);
        void *buffer = malloc(REPLY_SIZE);
        int result = MNL_CB_ERROR;

        if (netlink && buffer) {
                struct nlmsghdr *m = mnl_nlmsg_put_header(buffer);
                m->nlmsg_type = SOCK_DIAG_BY_FAMILY;
                m->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
                memcpy(mnl_nlmsg_put_extra_header(m, size), request, size);
                result = mnl_socket_sendto(netlink, m, m->nlmsg_len) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
        }
        while (result == MNL_CB_OK) {
                ssize_t n = mnl_socket_recvfrom(netlink, buffer, REPLY_SIZE);
                result = n <= 0 ? MNL_CB_ERROR : mnl_cb_run(buffer, (size_t)n, 0, 0, on_socket, user);
        }
        if (netlink)
                mnl_socket_close(netlink);
        free(buffer);
        return result == MNL_CB_STOP;
}

struct ip diag_read_ip(uint8_t family, const uint32_t *words)
{
        bool is_mapped = family == AF_INET6 && !words[0] && !words[1] && words[2] == htonl(0xffff);
        struct ip ip = {.family = is_mapped ? AF_INET : family};

        memcpy(ip.bytes, is_mapped ? words + 3 : words, ip_size(&ip));
        return ip;
}

bool diag_read_tcp_info(const struct nlmsghdr *m, struct tcp_info *ret_info)
{
        const struct nlattr *a = diag_find_attribute(m, sizeof(struct inet_diag_msg), INET_DIAG_INFO, 0);
        size_t size = a ? mnl_attr_get_payload_len(a) : 0;

        *ret_info = (struct tcp_info){0};
        if (a)
                memcpy(ret_info, mnl_attr_get_payload(a),
                       size < sizeof(*ret_info) ? size : sizeof(*ret_info));
        return a;
}
