/* A load balancing table, either desired or read from the kernel: virtual services and their real servers.
 * Also computes the smallest set of changes that turns one table into another.
 *
 * This module makes no system calls and does not read the clock. The terms are those of the kernel
 * (linux/ip_vs.h), and a value of zero always means "not set", as it does there. */
#pragma once

#include "base/net/ip.h"
#include "config/resource/director.h"

#include <stddef.h>
#include <stdint.h>

/* Identifies a virtual service, either by protocol, address and port, or by firewall mark. */
struct lb_service_key {
        sa_family_t family; /* AF_INET or AF_INET6 */
        /* IPPROTO_TCP, IPPROTO_UDP or IPPROTO_SCTP; 0 if the service is identified by a firewall mark */
        uint8_t protocol;
        uint16_t port; /* 0 matches every port (persistent services only) */
        uint32_t mark; /* Firewall mark; 0 if the service is identified by address. */
        struct ip ip;  /* Virtual IP; its family is 0 if the service is identified by a firewall mark. */
};

/* Traffic counters: totals since the entry was added, and current rates per second (the fields ending in
 * _s). */
struct traffic_counters {
        uint64_t connections, packets_in, packets_out, bytes_in, bytes_out;
        uint64_t connections_s, bytes_in_s, bytes_out_s;
};

struct real_server {
        struct ip ip;
        uint16_t port; /* 0 means the port that the client connected to */
        enum forward_method forward;
        enum tunnel_type tunnel;       /* this and the next two fields apply only to FORWARD_TUNNEL */
        uint16_t tunnel_port;          /* GUE only */
        enum tunnel_checksum checksum; /* GUE and GRE only */
        uint32_t weight;               /* a server with weight 0 gets no new connections */
        /* Connection limits, or 0 for none. At `upper` connections, the server gets no new ones until the
         * number falls to `lower`. */
        uint32_t upper, lower;
        /* The remaining fields are only read from the kernel. They never cause an update of the table. */
        bool local; /* An old kernel reported the server as local, which hides its real `forward` method. */
        uint32_t active, inactive, persistent;
        uint64_t unanswered; /* connections since the last read at which the server had sent packets */
        bool has_replied;    /* since the previous read */
        struct traffic_counters traffic;
};

#define SERVICE_ONE_PACKET 0x0004u /* schedule each UDP packet separately */
/* With the hashing schedulers sh and mh: use another server if the selected one is unavailable. */
#define SERVICE_SCHED_FLAG_1 0x0008u
/* With the hashing schedulers sh and mh: include the client's port in the hash. */
#define SERVICE_SCHED_FLAG_2 0x0010u
#define SERVICE_SCHED_FLAG_3 0x0020u
#define SERVICE_FLAGS_MASK                                                                                   \
        (SERVICE_ONE_PACKET | SERVICE_SCHED_FLAG_1 | SERVICE_SCHED_FLAG_2 | SERVICE_SCHED_FLAG_3)

struct virtual_service {
        struct lb_service_key key;
        char scheduler[SCHEDULER_SIZE];
        uint32_t flags;         /* SERVICE_* flags */
        uint32_t persistence_s; /* 0 if not persistent */
        /* Prefix length for persistence: clients in the same network count as one client. With 32 or 128,
         * each address is separate. */
        uint8_t mask_bits;
        char persistence_engine[SCHEDULER_SIZE]; /* persistence engine, such as "sip"; empty if none */
        size_t count, capacity;
        struct real_server *server;      /* ordered by address and port after sorting */
        struct traffic_counters traffic; /* ignored in comparisons */
};

struct lb_table {
        size_t count, capacity;
        struct virtual_service *service; /* ordered by key after sorting */
};

/* Frees the table and resets it to {0}, the empty table. */
void lb_table_free(struct lb_table *t);
/* Appends a copy of `s` without its servers. Returns the new entry, which is valid until the next service is
 * added, or NULL if out of memory. */
struct virtual_service *lb_table_add_service(struct lb_table *t, const struct virtual_service *s);
/* Appends `s` and takes ownership of its servers, even on failure. Returns 0 or -ENOMEM. */
int lb_table_add_with_servers(struct lb_table *t, struct virtual_service *s);
/* Appends a server. With direct routing and tunneling, packets keep the service's port, so the server's port
 * is set to the service's, as ipvsadm does. Returns 0 or -ENOMEM. */
int lb_service_add_server(struct virtual_service *s, const struct real_server *r);
/* Frees the service's servers. */
void lb_service_free_servers(struct virtual_service *s);
/* Sorts the services and their servers, as lookups and comparisons require. Returns false, with the service
 * in `ret_twin` unless that is NULL, if a service occurs twice or contains a server twice. */
bool lb_table_sort(struct lb_table *t, const struct virtual_service **ret_twin);
/* Sorts the servers of one service. Returns false if a server occurs twice. */
bool lb_service_sort_servers(struct virtual_service *s);

/* These two functions search sorted data, and return NULL if there is no match. */
struct virtual_service *lb_table_find_service(const struct lb_table *t, const struct lb_service_key *key);
struct real_server *lb_service_find_server(const struct virtual_service *s, const struct ip *ip,
                                           uint16_t port);

int lb_service_key_compare(const struct lb_service_key *a, const struct lb_service_key *b);
/* Compares two servers by address and port only. */
int lb_server_compare(const struct real_server *a, const struct real_server *b);
/* These two functions return whether two entries have the same settings, so that no update is needed.
 * lb_service_settings_equal() ignores the servers. */
bool lb_service_settings_equal(const struct virtual_service *a, const struct virtual_service *b);
bool lb_server_settings_equal(const struct real_server *wanted, const struct real_server *actual);

/* Types of change. The changes of each service are applied in this order. */
enum lb_change_type {
        CHANGE_SERVICE_ADD,
        CHANGE_SERVICE_UPDATE,
        /* Servers are added before others are removed, so that a service is never temporarily empty. */
        CHANGE_SERVER_ADD,
        CHANGE_SERVER_UPDATE,
        CHANGE_SERVER_REMOVE,
        CHANGE_SERVICE_REMOVE, /* also removes the service's servers */
};

/* One change to the kernel's load balancing table. It points into the two tables that lb_table_diff()
 * compared, which must outlive it. */
struct lb_change {
        enum lb_change_type type;
        const struct virtual_service *service; /* from the desired table; for removals, from the actual one */
        /* From the same table as `service`; NULL if the change concerns the service itself. */
        const struct real_server *server;
};

struct lb_change_list {
        size_t count, capacity;
        struct lb_change *change;
        size_t foreign; /* number of other programs' services that were left alone */
};

/* Frees the list and resets it to {0}, the empty list. */
void lb_change_list_free(struct lb_change_list *c);
/* Appends the changes that turn `actual` into `wanted`; both must be sorted. A service in `wanted` is managed
 * completely, so any extra servers are removed from it. A service that is not in `wanted` is removed only if
 * `sweep` is set or the service is in `mine`, the services that the director set up earlier. `mine` can be
 * NULL. Returns 0 or -ENOMEM. */
int lb_table_diff(const struct lb_table *wanted, const struct lb_table *actual, const struct lb_table *mine,
                  bool sweep, struct lb_change_list *to);
/* Like lb_table_diff(), but for one service that already exists in the kernel. Returns 0 or -ENOMEM. */
int lb_service_diff(const struct virtual_service *wanted, const struct virtual_service *actual,
                    struct lb_change_list *to);

const char *lb_forward_method_name(enum forward_method forward); /* "masq", "direct", "tunnel" */
const char *lb_protocol_name(uint8_t protocol);                  /* "tcp", "udp", "sctp" */
/* Size of a formatted key, such as "tcp 10.0.0.111:80", "udp [fd00::1]:53", "mark 7" or "mark6 7". */
#define SERVICE_KEY_TEXT_SIZE 72
const char *lb_service_key_format(const struct lb_service_key *key, char text[static SERVICE_KEY_TEXT_SIZE]);
/* Size of a formatted endpoint, such as "10.0.0.11:80" or "[fd00::2]:80". */
#define SERVER_TEXT_SIZE 56
const char *lb_endpoint_format(const struct ip *ip, uint16_t port, char text[static SERVER_TEXT_SIZE]);
/* Size of a change formatted for the log, such as "tcp 10.0.0.111:80: adding 10.0.0.11:80 masq weight 5". */
#define CHANGE_TEXT_SIZE 256
const char *lb_change_format(const struct lb_change *c, char text[static CHANGE_TEXT_SIZE]);
