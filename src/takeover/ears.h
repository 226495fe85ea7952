/* ears.h - what is said by ARP or neighbour discovery on an interface, heard by one socket for all floating addresses of
 * that family there.
 *
 * One for all: the kernel shows each packet to each socket, takes some hundredths of a second to close a packet socket, and
 * gives a process a thousand descriptors. */
#pragma once

#include "takeover/said.h"
#include "takeover/wire.h"

struct ears;

/* The ear may leave, and its memory go. */
typedef void ear_fn(void *user, const struct said *said);

struct ear {
        struct ip ip;
        ear_fn *on_said;
        void *user;
        /* theirs */
        struct ears *ears;
        struct ear *next;
        enum wire_attention attention;
        int askers; /* the socket by which it is in their group; -1: it is not */
};

/* Deaf at first. `all`: the list of the process's, where those of this interface are, or are put. 0 or a negative errno. */
int ears_join(uv_loop_t *loop, struct ears **all, unsigned ifindex, struct ear *e);
void ears_leave(struct ear *e);
void ears_listen(struct ear *e, enum wire_attention attention);
/* IPv6: as long as it has WIRE_ALL, it also hears a second one who asks for its address (RFC 4862 5.4.2). Of those
 * that ask `early`, some do: one address of a group is enough for one of two nodes to give way. */
void ears_join_askers(struct ear *e, bool early);
/* What has arrived already. */
void ears_hear(struct ears *ears);
