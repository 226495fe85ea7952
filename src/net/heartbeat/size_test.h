/* Tests whether each network link carries the largest packet that the cluster can need. The size_test_*()
 * functions have no side effects.
 *
 * The receiver requests a test in a section of an ordinary heartbeat. The sender announces the test in its
 * next heartbeat, and then sends a padded copy of that heartbeat as a separate packet. If the announcements
 * arrive on a link but the copies do not, the link drops large packets. The padding never enlarges a
 * heartbeat, so the test cannot cause the loss of one. Older releases skip the section, and therefore never
 * request or send a test packet.
 *
 * The section consists of the requested padding as u16 (0: no request), and the padding of the announced test
 * packet as u16 (0: none is announced). In the test packet, the padding itself follows. */
#pragma once

#include "base/instant.h"
#include "cluster/message.h"
#include "net/heartbeat/replay_window.h"

#include <stddef.h>

struct transport;

/* The state of the large-packet tests between this node and one other node. All zeros is the initial
 * state. */
struct size_test {
        /* The peer's current run. All other fields are reset when the peer restarts. */
        struct incarnation peer;
        instant requested;        /* when this node last requested a test */
        bool announced;           /* The peer has announced a test packet since this node's last request. */
        bool in_last_heartbeat;   /* the previous heartbeat to the peer had a size test section */
        uint16_t pending_padding; /* the padding that the peer has requested; 0: no open request */
        struct {
                uint8_t missed; /* test packets in a row that were announced and have not arrived */
                uint16_t size;  /* size of the last test packet, as UDP payload */
        } link[WINDOW_LINKS_MAX];
};

struct size_test_section {
        uint16_t request;
        uint16_t announcement;
};

/* Decides whether the next heartbeat to the peer must request or announce a large-packet test. If so, fills
 * in *ret_section and returns true. `padding` is the number of extra bytes that this node wants tested, or 0
 * for no test. */
bool size_test_next_section(struct size_test *t, instant now, uint16_t padding,
                            struct size_test_section *ret_section);
/* size_test_append_section() appends the section to a heartbeat, and size_test_append_padding() appends the
 * padded section of a test packet. `body` holds a message of `n` bytes in a buffer of PACKET_BODY_MAX bytes.
 * Both return the new length. */
size_t size_test_append_section(uint8_t *body, size_t n, const struct size_test_section *section);
size_t size_test_append_padding(uint8_t *body, size_t n, uint16_t padding);

/* Returns whether a decoded body is a padded packet that tests the link's size limit. */
bool size_test_is_test_packet(const uint8_t *body, size_t n);
/* Records that a large test packet has arrived on the link. */
void size_test_record_success(struct size_test *t, int link);
/* Processes the size test section in a heartbeat from the peer. A heartbeat is sent on every link, and this
 * function must be called for each link on which it was accepted. */
void size_test_receive(struct size_test *t, int link, struct incarnation peer, const uint8_t *body, size_t n);
/* If the link has dropped several test packets in a row, returns their size as UDP payload in bytes.
 * Otherwise returns 0. */
size_t size_test_dropped_packet_size(const struct size_test *t, int link);

/* Requests tests of whether the links carry a heartbeat plus this many bytes. No tests are requested before
 * the first call. This function and the next are in transport.c. */
void transport_set_test_padding(struct transport *t, size_t bytes);
/* If the link keeps dropping the large test packets from `node`, returns their size as UDP payload in bytes.
 * Otherwise returns 0. */
size_t transport_dropped_test_packet_size(const struct transport *t, int node, int link);
