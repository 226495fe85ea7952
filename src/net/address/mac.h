/* A value type for Ethernet (MAC) addresses. */
#pragma once

#include <stdint.h>
#include <stdio.h>
#include <string.h>

struct mac {
        uint8_t bytes[6];
};

#define MAC_TEXT_SIZE 18
#define MAC_BROADCAST ((struct mac){{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}})

static inline bool mac_equal(struct mac a, struct mac b)
{
        return memcmp(a.bytes, b.bytes, sizeof(a.bytes)) == 0;
}

/* Orders MAC addresses in the same way on all hosts. If two hosts probe for an IP address at once, the one
 * with the lower MAC address wins. */
static inline bool mac_less_than(struct mac a, struct mac b)
{
        return memcmp(a.bytes, b.bytes, sizeof(a.bytes)) < 0;
}

static inline const char *mac_format(struct mac m, char text[static MAC_TEXT_SIZE])
{
        snprintf(text, MAC_TEXT_SIZE, "%02x:%02x:%02x:%02x:%02x:%02x", m.bytes[0], m.bytes[1], m.bytes[2],
                 m.bytes[3], m.bytes[4], m.bytes[5]);
        return text;
}
