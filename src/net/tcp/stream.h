/* Copies the slots of this node's table to one other node, and keeps a copy of that node's slots.
 * docs/internals/connections.md has the format of the messages, which may be lost, repeated or reordered.
 * These functions make no system calls other than for memory and random numbers. */
#pragma once

#include "net/tcp/table.h"

/* With encryption and the headers of IPv6 and UDP, a message fits into the smallest MTU of IPv6. */
#define STREAM_MESSAGE_MAX 1160
#define STREAM_WINDOW      32

struct stream;

struct stream_setup {
        const struct table *table;
        uint32_t own_id, peer_id;
        /* `is_retry` is set for the first message after a timeout. */
        void (*send)(void *user, int node, const uint8_t *bytes, size_t n, bool is_retry);
        /* Offers a connection of the other node. If the result is true, the stream does not keep it.
         * `is_orphan` means that the other node has begun a new list, so the stream is discarding the old one. */
        bool (*offer)(void *user, int node, const struct connection *id, bool is_orphan);
        void *user;
        int node;
};

/* Returns NULL if memory is lacking. */
struct stream *stream_new(const struct stream_setup *setup);
void stream_free(struct stream *s);

/* Schedules the slot for sending. */
void stream_mark(struct stream *s, uint32_t slot);
/* Schedules a message even if nothing has changed, to find out whether the other node still has the list. */
void stream_ping(struct stream *s);
/* Must be called when the other node has become reachable. */
void stream_resume(struct stream *s, instant now);
/* Sends the messages that are due. Returns the time at which to call again. */
instant stream_flush(struct stream *s, instant now);
/* Handles a decrypted message. Returns false, and changes nothing, if it is invalid. */
bool stream_receive(struct stream *s, const uint8_t *bytes, size_t n, instant now);
/* Returns whether the other node has acknowledged nothing for several seconds, although it should have. */
bool stream_is_silent(const struct stream *s, instant now);
/* Returns the copy of the other node's slots. The caller may empty any of them. */
struct connection *stream_get_list(struct stream *s, uint32_t *ret_count);
