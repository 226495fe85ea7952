/* See connection_list.h. */
#include "director/ipvs/connection_list.h"

#include "base/bytes.h"
#include "base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The kernel prints an IPv4 address as a hexadecimal number. */
static struct ip parse_address(const char *text)
{
        struct ip ip = {.family = AF_INET};

        if (ip_parse(text, &ip) < 0)
                writer_put_u32(&(struct writer){ip.bytes, ip.bytes + 4},
                               (uint32_t)strtoul(text, nullptr, 16));
        return ip;
}

bool ipvs_parse_connection(const char *line, struct ipvs_connection *ret_connection)
{
        char client[IP_TEXT_SIZE], virtual[IP_TEXT_SIZE], server[IP_TEXT_SIZE];
        struct ipvs_connection c = {0};

        if (sscanf(line, "%7s %45s %hx %45s %hx %45s %hx %15s %u", c.protocol, client, &c.client_port,
                   virtual, &c.key.port, server, &c.server_port, c.state, &c.expires_s) != 9)
                return false;
        c.client = parse_address(client);
        c.server = parse_address(server);
        c.key.ip = parse_address(virtual);
        c.key.family = c.client.family;
        for (size_t i = 0; i < 3; i++)
                if (strcmp(c.protocol, (const char *[]){"TCP", "UDP", "SCTP"}[i]) == 0)
                        c.key.protocol = (uint8_t[]){IPPROTO_TCP, IPPROTO_UDP, IPPROTO_SCTP}[i];
        *ret_connection = c;
        return c.server.family == c.client.family;
}
