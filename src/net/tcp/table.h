/* The TCP connections that this node has, or has taken over from another node. An entry keeps its slot, which
 * is its index, for its whole life. Memory is used only as the slots are. */
#pragma once

#include "net/tcp/ipc.h"

#include <sodium.h>

/* IPv4 addresses are stored as IPv4-mapped IPv6 addresses. A `local_port` of 0 stands for no connection. */
struct connection {
        struct in6_addr local, peer;
        uint16_t local_port, peer_port;
};

/* `bytes` has the 4 or 16 bytes of an address of that family. */
struct in6_addr connection_pack_address(int family, const void *bytes);
struct ip connection_unpack_address(const struct in6_addr *address);

enum entry_state {
        ENTRY_FREE,
        ENTRY_OPEN,
        ENTRY_SUSPECT,  /* The connection may be broken, so its client is probed. */
        ENTRY_ANSWERED, /* The client still has the connection. */
        ENTRY_RESET,    /* One more probe shows whether the reset has arrived. */
};

struct table_entry {
        struct connection id;
        uint32_t next; /* The next slot of the bucket or the free list, plus one. */
        /* When an open connection was last seen. In the later states, when its next segment is due. */
        instant at;
        uint32_t sequence, acknowledgment; /* The numbers that the client expects, once it has answered. */
        uint8_t state, group, probes;
        bool is_forwarded : 1; /* The kernel passes the connection on to another host or a container. */
        bool is_closing : 1;   /* The server has closed its socket, which may still have data to send. */
        bool is_counted : 1;
        bool has_replies : 1; /* The server's segments pass this node. */
};

#define TABLE_BUCKETS 65536

struct table {
        uint32_t count;
        uint32_t used; /* All later slots have never been used. */
        uint32_t first_free;
        uint8_t hash_key[crypto_shorthash_KEYBYTES]; /* Clients must not be able to choose a bucket. */
        uint32_t bucket[TABLE_BUCKETS];
        struct table_entry entry[TCP_CONNECTIONS_MAX];
};

/* Returns NULL if memory is lacking. The caller frees the table with free(). */
struct table *table_new(void);
struct table_entry *table_find(struct table *t, const struct connection *id);
/* Adds an open connection that is not in the table. Returns NULL if the table is full. */
struct table_entry *table_add(struct table *t, const struct connection *id, int group);
void table_remove(struct table *t, struct table_entry *e);
