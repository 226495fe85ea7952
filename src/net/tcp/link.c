/* The raw UDP sockets of haven-tcp. See link.h. */
#include "net/tcp/link.h"

#include "base/bytes.h"
#include "base/net/vrf.h"
#include "base/text.h"
#include "net/tcp/segment.h"
#include "net/tcp/stream.h"

#include <errno.h>
#include <linux/filter.h>

#define UDP_HEADER_SIZE     8
#define UDP_CHECKSUM_OFFSET 6
#define PREFIX_SIZE         (UDP_HEADER_SIZE + 4) /* The UDP header and TCP_DATAGRAM_MAGIC. */
#define IP_HEADER_SIZE_MAX  60
#define DATAGRAM_MAX        (PREFIX_SIZE + PACKET_HEADER_SIZE + STREAM_MESSAGE_MAX + PACKET_TAG_SIZE)
#define DATAGRAMS_PER_CALL  (2 * STREAM_WINDOW)

/* Only an IPv4 raw socket sees the IP header. */
static int attach_filter(int fd, int family, uint16_t port)
{
        struct sock_filter code[] = {
                BPF_STMT(family == AF_INET ? BPF_LDX | BPF_B | BPF_MSH : BPF_LDX | BPF_IMM, 0),
                BPF_STMT(BPF_LD | BPF_H | BPF_IND, 2),
                BPF_JUMP(BPF_JMP | BPF_JEQ, port, 0, 3),
                BPF_STMT(BPF_LD | BPF_W | BPF_IND, UDP_HEADER_SIZE),
                BPF_JUMP(BPF_JMP | BPF_JEQ, TCP_DATAGRAM_MAGIC, 0, 1),
                BPF_STMT(BPF_RET, UINT16_MAX),
                BPF_STMT(BPF_RET, 0),
        };
        const struct sock_fprog program = {ARRAY_SIZE(code), code};

        return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) == -1 ? -errno : 0;
}

static int open_family(const struct tcp_setup *setup, int family, int *ret_fd)
{
        const struct ip *own = setup->link_address[setup->self], *last = nullptr;
        const int checksum = UDP_CHECKSUM_OFFSET, fragment = IP_PMTUDISC_DONT;
        struct sockaddr_storage address;
        int count = 0;

        for (int link = 0; link < LINKS_MAX; link++)
                if (own[link].family == family) {
                        last = &own[link];
                        count++;
                }
        *ret_fd = last ? segment_open_raw_socket(family, IPPROTO_UDP) : -1;
        if (*ret_fd < 0)
                return last ? *ret_fd : 0;
        /* IPv4 needs no checksum, because the content is authenticated. */
        if (family == AF_INET)
                (void)setsockopt(*ret_fd, IPPROTO_IP, IP_MTU_DISCOVER, &fragment, sizeof(fragment));
        else if (setsockopt(*ret_fd, IPPROTO_IPV6, IPV6_CHECKSUM, &checksum, sizeof(checksum)) == -1)
                return -errno;
        /* Binding only saves the kernel from offering the socket the datagrams for other addresses. */
        if (count == 1)
                (void)bind(*ret_fd, (struct sockaddr *)&address, ip_to_sockaddr(last, 0, &address));
        return attach_filter(*ret_fd, family, setup->port);
}

int links_open(struct links *l, const struct tcp_setup *setup, const struct tcp_state *state)
{
        *l = (struct links){.setup = setup, .state = state};
        cipher_init(&l->cipher[0], "tcp", &setup->keys);
        cipher_init_with_second_key(&l->cipher[1], "tcp", &setup->keys);
        int error = open_family(setup, AF_INET, &l->fd[0]);

        return error ? error : open_family(setup, AF_INET6, &l->fd[1]);
}

void links_send(struct links *l, int node, const uint8_t *bytes, size_t n, bool is_retry)
{
        struct link_choice *choice = &l->choice[node];
        uint8_t datagram[DATAGRAM_MAX];
        struct writer w;

        if (!l->state->links[node])
                return;
        if (is_retry && ++choice->key >= l->setup->keys.count)
                *choice = (struct link_choice){.link = (choice->link + 1) % LINKS_MAX};
        while (!(l->state->links[node] & 1U << choice->link))
                choice->link = (choice->link + 1) % LINKS_MAX;
        int size = cipher_encrypt(&l->cipher[choice->key], bytes, n, datagram + PREFIX_SIZE,
                                  sizeof(datagram) - PREFIX_SIZE);
        if (size < 0)
                return;
        writer_init(&w, datagram, PREFIX_SIZE);
        writer_put_u16(&w, l->setup->port);
        writer_put_u16(&w, l->setup->port);
        writer_put_u16(&w, (uint16_t)(PREFIX_SIZE + size));
        writer_put_u16(&w, 0);
        writer_put_u32(&w, TCP_DATAGRAM_MAGIC);
        const struct ip *from = &l->setup->link_address[l->setup->self][choice->link];
        unsigned scope = l->state->scope[choice->link];
        (void)vrf_send(l->fd[from->family == AF_INET6], scope ? scope : vrf_for_local_address(from), from,
                       &l->setup->link_address[node][choice->link], datagram, PREFIX_SIZE + (size_t)size);
}

/* Returns the node that has the address, or -1. A node that haven-core cannot reach counts as unknown, because
 * it might serve the same groups (rule 53). */
static int find_sender(const struct links *l, const struct ip *from, unsigned *ret_link)
{
        for (int node = 0; node < NODES_MAX; node++)
                for (*ret_link = 0; *ret_link < LINKS_MAX && l->state->links[node]; ++*ret_link)
                        if (ip_equal(&l->setup->link_address[node][*ret_link], from))
                                return node;
        return -1;
}

void links_receive(struct links *l, int fd, link_message_fn *on_message, void *user)
{
        const struct packet_cipher *cipher = &l->cipher[0];
        uint8_t datagram[IP_HEADER_SIZE_MAX + DATAGRAM_MAX], body[PACKET_BODY_MAX];

        for (int i = 0; i < DATAGRAMS_PER_CALL; i++) {
                struct sockaddr_storage address = {0};
                socklen_t address_size = sizeof(address);
                struct ip from = {0};
                unsigned link;
                size_t size;
                ssize_t n = recvfrom(fd, datagram, sizeof(datagram), 0, (struct sockaddr *)&address,
                                     &address_size);
                if (n <= 0)
                        return;
                ip_from_sockaddr((struct sockaddr *)&address, &from);
                ssize_t skip = PREFIX_SIZE + (from.family == AF_INET ? (datagram[0] & 0xf) * 4 : 0);
                int node = find_sender(l, &from, &link);
                if (node < 0 || n < skip ||
                    cipher_decrypt(cipher, datagram + skip, (size_t)(n - skip), body, &size) !=
                            PACKET_ACCEPTED)
                        continue;
                l->choice[node] = (struct link_choice){link, cipher_packet_key_id(datagram + skip) !=
                                                                     cipher->key[0].id};
                on_message(user, node, body, size);
        }
}
