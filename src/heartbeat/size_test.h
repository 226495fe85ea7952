/* size_test.h - tests whether each network link carries the largest packet that the cluster can need.
 *
 * The receiver requests a test in a section of an ordinary heartbeat. The sender announces the test in its next heartbeat,
 * and then sends a padded copy of that heartbeat as a separate packet. A link on which the announcements arrive but the
 * copies do not drops large packets. No heartbeat is enlarged by the padding, so the test cannot lose one. Earlier
 * releases skip the section, and therefore never request or send a test packet.
 *
 * The section is: requested padding u16 (0: no request), padding of the test packet that follows u16
 * (0: none follows). Only in the test packet, the padding follows. The module is pure. */
#pragma once

#include "base/instant.h"
#include "cluster/message.h"
#include "heartbeat/window.h"

#include <stddef.h>

struct transport;

/* The tests between this node and one other node. All zeros is the initial state. */
struct size_test {
        struct incarnation peer; /* to which the rest refers */
        instant requested;       /* by this node, last */
        bool announced;          /* the peer has answered that request */
        bool in_last_heartbeat;  /* the previous heartbeat to the peer had a section */
        uint16_t owed;           /* the padding that the peer has requested; 0: no open request */
        struct {
                uint8_t missed; /* test packets in a row that were announced and have not arrived */
                uint16_t size;  /* of the last one, as UDP payload */
        } link[WINDOW_LINKS];
};

struct size_test_section {
        uint16_t request;
        uint16_t announcement;
};

/* Whether the next heartbeat to the peer needs a section. `padding` is what this node wants tested; 0: nothing. */
bool size_test_next(struct size_test *t, instant now, uint16_t padding,
                    struct size_test_section *ret_section);
/* Both functions append to a message of `n` bytes in a buffer of PACKET_BODY_MAX bytes, and return the new length. */
size_t size_test_put(uint8_t *body, size_t n, const struct size_test_section *section);
size_t size_test_pad(uint8_t *body, size_t n, uint16_t padding);

/* Whether a decoded body is a test packet. */
bool size_test_is_padded(const uint8_t *body, size_t n);
void size_test_passed(struct size_test *t, int link);
/* For each copy of each accepted heartbeat. */
void size_test_receive(struct size_test *t, int link, struct incarnation peer, const uint8_t *body, size_t n);
/* The UDP payload size of the test packets that the link drops persistently, or 0. */
size_t size_test_dropped(const struct size_test *t, int link);

/* transport.c: the links must carry a heartbeat plus this many bytes. No tests are requested before the first call. */
void transport_set_test_padding(struct transport *t, size_t bytes);
/* size_test_dropped() for the packets from that node. */
size_t transport_dropped_size(const struct transport *t, int node, int link);
