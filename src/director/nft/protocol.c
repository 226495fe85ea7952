/* Serializes a director's table as lines of text for haven-nft, and parses it again. See protocol.h. */
#include "director/nft/protocol.h"

#include "base/parse.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#define LINE_SIZE 256

void nft_protocol_write_table(const struct lb_table *t, FILE *to)
{
        char ip[IP_TEXT_SIZE];

        for (size_t i = 0; i < t->count; i++) {
                const struct virtual_service *s = &t->service[i];
                fprintf(to, "service %u %s %u %s %" PRIu32 " %" PRIu32 " %u\n", s->key.protocol,
                        ip_format(&s->key.ip, ip), s->key.port, s->scheduler, s->flags, s->persistence_s,
                        s->mask_bits);
                for (size_t k = 0; k < s->count; k++) {
                        const struct real_server *r = &s->server[k];
                        fprintf(to, "server %s %u %" PRIu32 "\n", ip_format(&r->ip, ip), r->port, r->weight);
                }
        }
        fputs(NFT_PROTOCOL_END_MARKER "\n", to);
}

static int parse_service_line(const char *line, struct lb_table *to, struct virtual_service **ret_service)
{
        struct virtual_service s = {0};
        unsigned protocol, port, mask;
        char ip[IP_TEXT_SIZE];

        if (sscanf(line, "service %u %45s %u %15s %" SCNu32 " %" SCNu32 " %u", &protocol, ip, &port,
                   s.scheduler, &s.flags, &s.persistence_s, &mask) != 7 ||
            ip_parse(ip, &s.key.ip) < 0)
                return -EBADMSG;
        s.key.protocol = (uint8_t)protocol;
        s.key.port = (uint16_t)port;
        s.key.family = s.key.ip.family;
        s.mask_bits = (uint8_t)mask;
        *ret_service = lb_table_add_service(to, &s);
        return *ret_service ? 0 : -ENOMEM;
}

static int parse_server_line(const char *line, struct virtual_service *to)
{
        struct real_server r = {0};
        unsigned port;
        char ip[IP_TEXT_SIZE];

        if (!to || sscanf(line, "server %45s %u %" SCNu32, ip, &port, &r.weight) != 3 ||
            ip_parse(ip, &r.ip) < 0)
                return -EBADMSG;
        r.port = (uint16_t)port;
        return lb_service_add_server(to, &r);
}

int nft_protocol_read_table(FILE *from, struct lb_table *ret_table)
{
        struct virtual_service *service = nullptr;
        char line[LINE_SIZE];
        bool whole = false;
        int error = 0;

        *ret_table = (struct lb_table){0};
        while (!error && !whole && fgets(line, sizeof(line), from)) {
                whole = strcmp(line, NFT_PROTOCOL_END_MARKER "\n") == 0;
                if (whole)
                        break;
                error = text_starts_with(line, "server ") ? parse_server_line(line, service)
                                                          : parse_service_line(line, ret_table, &service);
        }
        if (!error && (!whole || !lb_table_sort(ret_table, nullptr)))
                error = -EBADMSG;
        if (error)
                lb_table_free(ret_table);
        return error;
}
