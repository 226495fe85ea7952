/* Parses /proc/net/ip_vs_conn. Reading that file takes quadratic time, so only worker threads do. */
#pragma once

#include "director/lb_table.h"

#define IPVS_CONNECTION_LIST "/proc/net/ip_vs_conn"

struct ipvs_connection {
        char protocol[8], state[16];
        struct ip client, server;
        struct lb_service_key key; /* The address and port that the client has used. */
        uint16_t client_port, server_port;
        unsigned expires_s;
};

/* Returns false for the heading, and if the client and the server have different address families. */
bool ipvs_parse_connection(const char *line, struct ipvs_connection *ret_connection);
