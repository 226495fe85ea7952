/* A value type for IPv4 and IPv6 addresses, with functions to parse, format and compare addresses, prefixes
 * and endpoints. */
#pragma once

#include <netinet/in.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>

struct ip {
        sa_family_t family; /* AF_INET or AF_INET6, or 0 for no address. */
        uint8_t bytes[16];  /* In network byte order; IPv4 uses the first four bytes. */
};

#define IP_TEXT_SIZE INET6_ADDRSTRLEN

/* Parses a numeric address. Host names are not resolved. Returns 0 or -EINVAL. */
int ip_parse(const char *text, struct ip *ret_ip);

/* Parses "ADDRESS/BITS". Without "/BITS", the prefix length is that of a single host (32 or 128). Returns 0
 * or -EINVAL. */
int ip_parse_prefix(const char *text, struct ip *ret_ip, uint8_t *ret_bits);

/* Parses an address with an optional port, such as "10.0.0.11:80" or "[fd00::2]:80". Without a port,
 * `*ret_port` is 0 and an IPv6 address needs no brackets. Returns 0 or -EINVAL. */
int ip_parse_endpoint(const char *text, struct ip *ret_ip, uint16_t *ret_port);

/* Formats the address, or "none" if it is not set. Returns `text`. */
const char *ip_format(const struct ip *ip, char text[static IP_TEXT_SIZE]);

/* Compares two addresses. The function is inline and uses constant sizes, because it is used to search lists
 * of a thousand addresses. */
static inline bool ip_equal(const struct ip *a, const struct ip *b)
{
        return a->family == b->family && memcmp(a->bytes, b->bytes, 4) == 0 &&
               (a->family != AF_INET6 || memcmp(a->bytes + 4, b->bytes + 4, 12) == 0);
}

/* Returns the size of the address in bytes: 4 or 16. */
size_t ip_size(const struct ip *ip);
/* Returns true if both addresses are in the same network with prefix length `bits`. */
bool ip_same_network(const struct ip *a, const struct ip *b, uint8_t bits);
/* Returns the first address of the network with prefix length `bits` that contains `ip`. */
struct ip ip_network(const struct ip *ip, uint8_t bits);
/* Returns the prefix length of a netmask, such as 24 for 255.255.255.0. */
uint8_t ip_mask_bits(const struct ip *mask);
bool ip_is_link_local(const struct ip *ip);
/* Returns true for 127.0.0.0/8 and ::1. */
bool ip_is_loopback(const struct ip *ip);

/* Converts the address and the port to a socket address, and returns the length of that socket address. */
socklen_t ip_to_sockaddr(const struct ip *ip, uint16_t port, struct sockaddr_storage *ret_sockaddr);
/* Extracts the address into `ret_ip` and returns the port. Returns 0 if the family is neither IPv4 nor
 * IPv6. */
uint16_t ip_from_sockaddr(const struct sockaddr *sa, struct ip *ret_ip);
