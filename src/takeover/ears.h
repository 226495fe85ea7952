/* ears.h - what is said by ARP on an interface, heard by one socket for all floating addresses there.
 *
 * One for all: the kernel takes some hundredths of a second to close a packet socket, and a process that had one for
 * each of many addresses would not end within a lease. */
#pragma once

#include "takeover/arp.h"
#include "takeover/wire.h"

struct ears;

/* `to_us`: the frame was addressed to our MAC, not broadcast. The ear may leave, and its memory go. */
typedef void ear_fn(void *user, const struct arp *arp, bool to_us);

struct ear {
        struct ip ip;
        ear_fn *on_arp;
        void *user;
        /* theirs */
        struct ears *ears;
        struct ear *next;
        enum wire_attention attention;
};

/* Deaf at first. `all`: the list of the process's, where those of this interface are, or are put. 0 or a negative errno. */
int ears_join(uv_loop_t *loop, struct ears **all, unsigned ifindex, struct ear *e);
void ears_leave(struct ear *e);
void ears_listen(struct ear *e, enum wire_attention attention);
/* What has arrived already. */
void ears_hear(struct ears *ears);
