/* Formats the nftables object names of services and servers. See object_names.h. */
#include "resource/director/nft/object_names.h"

#include <stdio.h>
#include <string.h>

static const char *format_ip_for_name(const struct ip *ip, char text[static IP_TEXT_SIZE])
{
        ip_format(ip, text);
        for (char *c = text; *c; c++)
                if (*c == ':')
                        *c = '-';
        return text;
}

const char *nft_service_name(const struct lb_service_key *key, char name[static NFT_OBJECT_NAME_SIZE])
{
        char ip[IP_TEXT_SIZE];

        snprintf(name, NFT_OBJECT_NAME_SIZE, "%s/%s/%u", lb_protocol_name(key->protocol),
                 format_ip_for_name(&key->ip, ip), key->port);
        return name;
}

const char *nft_server_name(const struct lb_service_key *key, const struct ip *ip, uint16_t port,
                            char name[static NFT_OBJECT_NAME_SIZE])
{
        char text[IP_TEXT_SIZE];

        nft_service_name(key, name);
        size_t n = strlen(name);
        snprintf(name + n, NFT_OBJECT_NAME_SIZE - n, "/%s/%u", format_ip_for_name(ip, text), port);
        return name;
}
