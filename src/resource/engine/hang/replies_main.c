/* haven-replies matches UDP replies with their requests, without privileges (replies.h). It reads packet samples from
 * standard input, and prints a line "PORT CLIENT ASKED SOURCE" for each reply. */
#include "base/child/sandbox.h"
#include "base/net/ip.h"
#include "resource/engine/hang/packet_sample.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct datagram {
        struct ip from, to;
        uint16_t from_port, to_port;
};

/* Returns false for an IPv4 packet with options. */
static bool parse_headers(const uint8_t bytes[static CAPTURE_SIZE], struct datagram *ret_datagram)
{
        bool is_ipv6 = bytes[0] >> 4 == 6;
        const uint8_t *udp = bytes + (is_ipv6 ? IPV6_HEADER_SIZE : IPV4_HEADER_SIZE);
        const struct ip none = {.family = is_ipv6 ? AF_INET6 : AF_INET};
        size_t size = ip_size(&none);

        *ret_datagram = (struct datagram){none, none, (uint16_t)(udp[0] << 8 | udp[1]),
                                          (uint16_t)(udp[2] << 8 | udp[3])};
        memcpy(ret_datagram->from.bytes, udp - 2 * size, size);
        memcpy(ret_datagram->to.bytes, udp - size, size);
        return is_ipv6 || bytes[0] == 0x45;
}

/* A client might ask several addresses from one port, so a request to the reply's source is preferred. */
static const struct datagram *find_request(const struct datagram *requests, size_t count,
                                           const struct datagram *reply)
{
        const struct datagram *found = nullptr;

        for (const struct datagram *q = requests; q < requests + count; q++)
                if (q->from_port == reply->to_port && q->to_port == reply->from_port &&
                    ip_equal(&q->from, &reply->to) && (!found || ip_equal(&q->to, &reply->from)))
                        found = q;
        return found;
}

static void print_exchange(const struct datagram *request, const struct datagram *reply)
{
        char client[IP_TEXT_SIZE], asked[IP_TEXT_SIZE], source[IP_TEXT_SIZE];

        printf("%u %s %s %s\n", request->to_port, ip_format(&request->from, client),
               ip_format(&request->to, asked), ip_format(&reply->from, source));
}

int main(void)
{
        struct datagram requests[PACKET_SAMPLES_MAX], d;
        struct packet_sample sample;
        size_t count = 0;

        if (sandbox_enter() != 0)
                return EXIT_FAILURE;
        for (int n = 0; n < PACKET_SAMPLES_MAX && fread(&sample, sizeof(sample), 1, stdin) == 1; n++) {
                if (!parse_headers(sample.bytes, &d))
                        continue;
                const struct datagram *request =
                        sample.is_outgoing ? find_request(requests, count, &d) : nullptr;
                if (request)
                        print_exchange(request, &d);
                else if (!sample.is_outgoing)
                        requests[count++] = d;
        }
        return EXIT_SUCCESS;
}
