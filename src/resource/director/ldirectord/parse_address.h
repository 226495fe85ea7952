/* Parses the values of the ldirectord.cf directives that contain an address: `virtual`, `real` and
 * `fallback`. The functions that return int return 0, or -EINVAL with a message in `at->error`. */
#pragma once

#include "resource/director/ldirectord/parser.h"

struct ldirectord_address_context {
        const struct ldirectord_callbacks *lookup;
        sa_family_t family;
        uint8_t protocol; /* protocol for resolving port names; 0 for any */
        char *error;      /* buffer of LDIRECTORD_ERROR_SIZE bytes for the error message */
};

#define LDIRECTORD_ERROR_SIZE 160

/* Parses "ADDR:PORT", "HOST:PORT" or "MARK". The port is returned as a string, because a port name can be
 * resolved only once the protocol is known. */
int ldirectord_parse_virtual(const struct ldirectord_address_context *at, const char *text, struct ip *ret_ip,
                             char ret_port[static 32], uint32_t *ret_mark);
/* Parses a port number or a service name. */
int ldirectord_parse_port(const struct ldirectord_address_context *at, const char *text, uint16_t *ret_port);
/* Parses ADDR[->ADDR2][:PORT] METHOD [WEIGHT] ["REQUEST", "RECEIVE"] [l:N] [u:N]. Can also return -ENOMEM. */
int ldirectord_parse_real_server(const struct ldirectord_address_context *at, const char *text,
                                 struct ldirectord_server *ret_server);
/* Parses HOST[:PORT] [METHOD]. */
int ldirectord_parse_fallback(const struct ldirectord_address_context *at, const char *text,
                              struct config_real_server *ret_real);
/* Returns an allocated copy of the request, with a leading '/' added if it has none. Returns NULL if out of
 * memory. */
char *ldirectord_normalize_request(const char *text, size_t n);
