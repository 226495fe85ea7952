/* A load balancing table, either desired or read from the kernel: virtual services and their real servers.
 * Also computes the smallest set of changes that turns one table into another.
 *
 * This module makes no system calls and does not read the clock. The terms are those of the kernel
 * (linux/ip_vs.h), and a value of zero always means "not set", as it does there. */
#pragma once

#include "base/net/ip.h"
#include "config/resource/director.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Identifies a virtual service, either by protocol, address and port, or by firewall mark. */
struct virtual_key {
        sa_family_t family; /* AF_INET or AF_INET6 */
        uint8_t protocol;   /* IPPROTO_TCP, IPPROTO_UDP or IPPROTO_SCTP; 0 with a mark */
        uint16_t port;      /* 0 matches every port (persistent services only) */
        uint32_t mark;      /* 0 if the service is identified by address */
        struct ip ip;       /* family 0 with a mark */
};

/* Traffic counters: totals since the entry was added, and current rates per second (the fields ending in
 * _s). */
struct traffic {
        uint64_t connections, packets_in, packets_out, bytes_in, bytes_out;
        uint64_t connections_s, packets_in_s, packets_out_s, bytes_in_s, bytes_out_s;
};

struct real_server {
        struct ip ip;
        uint16_t port; /* 0 means the port that the client connected to */
        enum forward forward;
        enum tunnel tunnel;            /* this and the next two fields apply only to FORWARD_TUNNEL */
        uint16_t tunnel_port;          /* GUE only */
        enum tunnel_checksum checksum; /* GUE and GRE only */
        uint32_t weight;               /* a server with weight 0 gets no new connections */
        /* Connection limits, or 0 for none. At `upper` connections, the server gets no new ones until the
         * number falls to `lower`. */
        uint32_t upper, lower;
        /* The remaining fields are only read from the kernel. They never cause an update of the table. */
        bool local; /* An old kernel reported the server as local, which hides its real `forward` method. */
        uint32_t active, inactive, persistent;
        struct traffic traffic;
};

#define SERVICE_ONE_PACKET 0x0004u /* schedule each UDP packet separately */
#define SERVICE_FLAG_1     0x0008u /* scheduler flag; sh and mh: fall back to another server */
#define SERVICE_FLAG_2     0x0010u /* scheduler flag; sh and mh: include the port in the hash */
#define SERVICE_FLAG_3     0x0020u
#define SERVICE_FLAGS      (SERVICE_ONE_PACKET | SERVICE_FLAG_1 | SERVICE_FLAG_2 | SERVICE_FLAG_3)

struct virtual_service {
        struct virtual_key key;
        char scheduler[SCHEDULER_SIZE];
        uint32_t flags;         /* SERVICE_* flags */
        uint32_t persistence_s; /* 0 if not persistent */
        /* Prefix length for persistence: clients in the same network count as one client. With 32 or 128,
         * each address is separate. */
        uint8_t mask_bits;
        char retriever[SCHEDULER_SIZE]; /* persistence engine, such as "sip"; empty if none */
        size_t count, room;
        struct real_server *server; /* ordered by address and port after sorting */
        struct traffic traffic;     /* ignored in comparisons */
};

struct table {
        size_t count, room;
        struct virtual_service *service; /* ordered by key after sorting */
};

/* Frees the table and resets it to {0}, the empty table. */
void table_free(struct table *t);
/* Appends a copy of `s` without its servers. Returns the new entry, which is valid until the next service is
 * added, or NULL if out of memory. */
struct virtual_service *table_add(struct table *t, const struct virtual_service *s);
/* Appends `s` and takes ownership of its servers, even on failure. Returns 0 or -ENOMEM. */
int table_add_whole(struct table *t, struct virtual_service *s);
/* Appends a server. With direct routing and tunneling, packets keep the service's port, so the server's port
 * is set to the service's, as ipvsadm does. Returns 0 or -ENOMEM. */
int service_add(struct virtual_service *s, const struct real_server *r);
/* Frees the service's servers. */
void service_done(struct virtual_service *s);
/* Sorts the services and their servers, as lookups and comparisons require. Returns false, with the service
 * in `ret_twin`, if a service occurs twice or contains a server twice. */
bool table_sort(struct table *t, const struct virtual_service **ret_twin);
/* Sorts the servers of one service. Returns false if a server occurs twice. */
bool service_sort(struct virtual_service *s);

/* These two functions search sorted data, and return NULL if there is no match. */
struct virtual_service *table_service(const struct table *t, const struct virtual_key *key);
struct real_server *service_server(const struct virtual_service *s, const struct ip *ip, uint16_t port);

int virtual_key_compare(const struct virtual_key *a, const struct virtual_key *b);
/* Compares two servers by address and port only. */
int real_server_compare(const struct real_server *a, const struct real_server *b);
/* These two functions return whether two entries have the same settings, so that no update is needed.
 * service_same() ignores the servers. */
bool service_same(const struct virtual_service *a, const struct virtual_service *b);
bool server_same(const struct real_server *wanted, const struct real_server *actual);

/* Types of change. The changes of each service are applied in this order. */
enum change_kind {
        CHANGE_SERVICE_ADD,
        CHANGE_SERVICE_SET,
        /* Servers are added before others are removed, so that a service is never temporarily empty. */
        CHANGE_SERVER_ADD,
        CHANGE_SERVER_SET,
        CHANGE_SERVER_REMOVE,
        CHANGE_SERVICE_REMOVE, /* also removes the service's servers */
};

/* One change. It points into the two compared tables, which must outlive it. */
struct change {
        enum change_kind kind;
        const struct virtual_service *service; /* from the desired table; for removals, from the actual one */
        const struct real_server *server; /* from the same table; NULL if the change concerns a service */
};

struct changes {
        size_t count, room;
        struct change *change;
        size_t foreign; /* number of other programs' services that were left alone */
};

/* Frees the list and resets it to {0}, the empty list. */
void changes_free(struct changes *c);
/* Appends the changes that turn `actual` into `wanted`; both must be sorted. A service in `wanted` is managed
 * completely, so any extra servers are removed from it. A service that is not in `wanted` is removed only if
 * `sweep` is set or the service is in `mine`, the services that the director set up earlier. `mine` can be
 * NULL. Returns 0 or -ENOMEM. */
int changes_between(const struct table *wanted, const struct table *actual, const struct table *mine,
                    bool sweep, struct changes *to);
/* Like changes_between(), but for one service that already exists in the kernel. Returns 0 or -ENOMEM. */
int changes_of_service(const struct virtual_service *wanted, const struct virtual_service *actual,
                       struct changes *to);

const char *forward_name(enum forward forward); /* "masq", "direct", "tunnel" */
const char *protocol_name(uint8_t protocol);    /* "tcp", "udp", "sctp" */
/* Size of a formatted key, such as "tcp 10.0.0.111:80", "udp [fd00::1]:53", "mark 7" or "mark6 7". */
#define VIRTUAL_TEXT 72
const char *virtual_key_format(const struct virtual_key *key, char text[static VIRTUAL_TEXT]);
/* Size of a formatted endpoint, such as "10.0.0.11:80" or "[fd00::2]:80". */
#define SERVER_TEXT 56
const char *endpoint_format(const struct ip *ip, uint16_t port, char text[static SERVER_TEXT]);
/* Size of a change formatted for the log, such as "tcp 10.0.0.111:80: adding 10.0.0.11:80 masq weight 5". */
#define CHANGE_TEXT 256
const char *change_format(const struct change *c, char text[static CHANGE_TEXT]);
