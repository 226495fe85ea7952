/* Compares the addresses of UDP requests and replies (replies.h). */
#include "resource/engine/hang/replies.h"

#include "base/child/environment.h"
#include "base/child/spawn.h"
#include "base/cleanup.h"
#include "base/system/memory_file.h"
#include "resource/engine/hang/packet_sample.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

enum { DHCP_PORT = 67, DHCPV6_PORT = 547 }; /* Their clients accept a reply from any address. */

#define MEMORY_ROUNDS (3600 / SURVEY_INTERVAL_S) /* The clients might have given up, or been repaired. */

/* ---- The packet socket ---- */

static bool has_option(int fd, int level, int name)
{
        int on = 0;

        return getsockopt(fd, level, name, &on, &(socklen_t){sizeof(on)}) == 0 && on;
}

static bool might_reply_wrongly(const struct survey *s, const struct listening_socket *l)
{
        if (l->protocol != IPPROTO_UDP || !l->is_server || l->network != HANG_NOBODY ||
            survey_find_responder(s, l) == HANG_NOBODY || l->port == DHCP_PORT || l->port == DHCPV6_PORT ||
            !ip_equal(&l->ip, &(struct ip){.family = l->ip.family}))
                return false;
        auto_close int fd = survey_borrow_socket(l);
        return fd == -1 ||
               !(has_option(fd, IPPROTO_IP, IP_PKTINFO) || has_option(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO));
}

/* Admits the headers of UDP packets from or to the ports. The index register gets the size of the IP header. */
static int attach_filter(int fd, const uint16_t *port, size_t count)
{
        enum { HEAD_LENGTH = 12 };
        struct sock_filter code[HEAD_LENGTH + 2 * (1 + 2 * REPLY_PORTS_MAX) + 1] = {
                BPF_STMT(BPF_LD | BPF_H | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_PROTOCOL)),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_P_IP, 0, 5),
                BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 6),
                BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, 0x1fff, 7, 0), /* A later fragment has no ports. */
                BPF_STMT(BPF_LDX | BPF_IMM, IPV4_HEADER_SIZE),
                BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 9),
                BPF_STMT(BPF_JMP | BPF_JA, 3),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_P_IPV6, 0, 3),
                BPF_STMT(BPF_LDX | BPF_IMM, IPV6_HEADER_SIZE),
                BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 6),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_UDP, 1, 0),
                BPF_STMT(BPF_RET | BPF_K, 0),
        };
        unsigned short n = HEAD_LENGTH;

        for (uint32_t offset = 0; offset <= 2; offset += 2) {
                code[n++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_H | BPF_IND, offset);
                for (size_t i = 0; i < count; i++) {
                        code[n++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, port[i], 0, 1);
                        code[n++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, CAPTURE_SIZE);
                }
        }
        code[n++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 0);
        return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &(struct sock_fprog){n, code},
                          sizeof(struct sock_fprog));
}

void reply_sampler_close(struct reply_sampler *r)
{
        if (r->port_count > 0)
                close(r->fd);
        r->port_count = 0;
}

static void update_ports(struct reply_sampler *r, const struct survey *s)
{
        const struct sockaddr_ll all = {.sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL)};
        uint16_t port[REPLY_PORTS_MAX] = {0};
        size_t count = 0;

        for (size_t i = 0; r->virtual_ip_count > 0 && i < s->socket_count && count < REPLY_PORTS_MAX; i++)
                if ((count == 0 || port[count - 1] != s->socket[i].port) &&
                    might_reply_wrongly(s, &s->socket[i]))
                        port[count++] = s->socket[i].port;
        if (count == r->port_count && memcmp(port, r->port, count * sizeof(*port)) == 0)
                return;
        reply_sampler_close(r);
        auto_close int fd = count > 0 ? socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) : -1;
        if (fd == -1 || attach_filter(fd, port, count) == -1 ||
            bind(fd, (const struct sockaddr *)&all, sizeof(all)) == -1)
                return;
        r->fd = take_fd(&fd);
        r->port_count = count;
        memcpy(r->port, port, sizeof(port));
}

/* ---- Packets ---- */

static bool is_virtual_ip(const struct reply_sampler *r, const struct ip *ip)
{
        for (size_t i = 0; i < r->virtual_ip_count; i++)
                if (ip_equal(&r->virtual_ip[i], ip))
                        return true;
        return false;
}

/* The source depends on the route, so only a correct reply to the same client shows a repair. */
static void record_reply(struct survey *s, uint16_t port, const struct wrong_reply *seen)
{
        for (size_t i = 0; i < s->socket_count; i++) {
                struct wrong_reply *w = &s->socket[i].wrong_reply;
                if (s->socket[i].protocol != IPPROTO_UDP || s->socket[i].port != port ||
                    s->socket[i].network != HANG_NOBODY)
                        continue;
                if (!ip_equal(&seen->asked, &seen->source))
                        *w = *seen;
                else if (ip_equal(&seen->asked, &w->asked) && ip_equal(&seen->client, &w->client))
                        w->rounds_left = 0;
        }
}

static void read_replies(const struct reply_sampler *r, struct survey *s, FILE *output)
{
        struct wrong_reply seen = {.rounds_left = MEMORY_ROUNDS};
        char client[64], asked[64], source[64];
        uint16_t port;

        while (fscanf(output, "%hu %63s %63s %63s", &port, client, asked, source) == 4)
                if (ip_parse(client, &seen.client) == 0 && ip_parse(asked, &seen.asked) == 0 &&
                    ip_parse(source, &seen.source) == 0 && is_virtual_ip(r, &seen.asked))
                        record_reply(s, port, &seen);
}

/* child_run() would copy haven-core's locked memory. */
static void run_helper(char *path, int input, int output)
{
        struct async_spawn *spawn;

        if (child_spawn_begin((char *[]){path, nullptr}, CHILD_DEFAULT_ENVIRONMENT,
                              (int[]){input, output, STDERR_FILENO}, 3, &spawn) != 0)
                return;
        struct pollfd created = {.fd = child_spawn_event_fd(spawn), .events = POLLIN};
        (void)TEMP_FAILURE_RETRY(poll(&created, 1, -1));
        pid_t pid = child_spawn_pid(spawn);
        if (pid > 0)
                (void)TEMP_FAILURE_RETRY(waitpid(pid, nullptr, 0));
        child_spawn_unref(spawn);
}

static void examine_samples(struct reply_sampler *r, struct survey *s, const struct packet_sample *samples,
                            size_t count)
{
        auto_close int input = memory_file_create("packets", samples, count * sizeof(*samples));
        auto_close int fd = memory_file_create("replies", "", 0);
        auto_fclose FILE *output = input >= 0 && fd >= 0 ? fdopen(fd, "r") : nullptr;

        if (!output)
                return;
        run_helper(r->helper, input, take_fd(&fd));
        if (fseek(output, 0, SEEK_SET) == 0)
                read_replies(r, s, output);
}

/* Returns the number of samples up to the last outgoing one. The kernel drops what does not fit in the socket. */
static size_t take_samples(int fd, struct packet_sample samples[static PACKET_SAMPLES_MAX])
{
        size_t count = 0, useful = 0;

        for (int n = 0; n < PACKET_SAMPLES_MAX; n++) {
                struct packet_sample sample = {0};
                struct sockaddr_ll link = {0};
                if (recvfrom(fd, sample.bytes, sizeof(sample.bytes), 0, (struct sockaddr *)&link,
                             &(socklen_t){sizeof(link)}) == -1)
                        break;
                sample.is_outgoing = link.sll_pkttype == PACKET_OUTGOING;
                if (sample.is_outgoing || link.sll_pkttype == PACKET_HOST)
                        samples[count++] = sample;
                if (sample.is_outgoing)
                        useful = count;
        }
        return useful;
}

void reply_sampler_run(struct reply_sampler *r, struct survey *s)
{
        struct packet_sample samples[PACKET_SAMPLES_MAX];
        size_t count = r->port_count > 0 ? take_samples(r->fd, samples) : 0;

        for (size_t i = 0; i < s->socket_count; i++) {
                struct wrong_reply *w = &s->socket[i].wrong_reply;
                w->rounds_left = w->rounds_left > 0 && is_virtual_ip(r, &w->asked) ? w->rounds_left - 1 : 0;
        }
        if (count > 0)
                examine_samples(r, s, samples, count);
        update_ports(r, s);
}
