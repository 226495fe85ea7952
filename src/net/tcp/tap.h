/* Observes the TCP segments that open and close connections of virtual IPs, on all interfaces. A packet socket
 * sees incoming segments before netfilter and outgoing ones after it, so NAT and firewalls make no difference.
 * The kernel filters the segments, and an idle connection costs nothing. */
#pragma once

#include "net/tcp/table.h"

#define TAP_FRAMES 4090 /* The number of segments that can wait for tap_read(). */

enum tap_mode {
        TAP_OFF,
        TAP_CHANGES, /* Outgoing SYN, FIN and RST, and incoming RST, except on lo. With a director, also incoming SYN and FIN. */
        TAP_ANSWERS, /* Also all incoming segments, and also on lo. */
};

struct tap {
        const struct tcp_setup *setup;
        int fd;
        uint8_t *ring;
        unsigned next;
        enum tap_mode mode;
        bool has_lost; /* Segments did not fit into the ring. The caller clears this flag. */
};

struct tap_segment {
        struct connection id; /* Its local address need not be a virtual IP. */
        uint32_t sequence, acknowledgment;
        uint8_t flags;
        bool is_outgoing;
};

/* Opens the tap in the mode TAP_OFF, which needs CAP_NET_RAW. Both functions return 0 or a negative errno. */
[[nodiscard]] int tap_open(struct tap *t, const struct tcp_setup *setup);
int tap_set_mode(struct tap *t, enum tap_mode mode);
/* Delivers the waiting segments, and returns their number. */
unsigned tap_read(struct tap *t, void (*on_segment)(void *user, const struct tap_segment *segment),
                  void *user);
/* Decodes the headers of an IP packet. Returns false unless they are those of a TCP segment. */
bool tap_parse_segment(const uint8_t *bytes, size_t n, bool is_outgoing, struct tap_segment *ret_segment);
