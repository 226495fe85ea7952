/* Encrypts the replication between this node and its peers with the kernel's IPsec (docs/internals/encryption.md).
 *
 * The caller fills in the inputs, calls ipsec_update() in a worker thread, and reads the outputs. Each call compares the
 * kernel's tables with the inputs, so it also repairs what another program has removed. */
#pragma once

#include "net/ipsec/kernel.h"
#include "net/ipsec/probe.h"

#define IPSEC_PEERS_MAX    16
#define IPSEC_SERVICES_MAX 64
#define IPSEC_PATHS_MAX    10 /* one for each link, and those of two source addresses */

/* A TCP port on which both nodes listen for replication. */
struct ipsec_service {
        struct ipsec_path path;
        uint16_t port; /* 0 while unknown */
        bool is_unbound; /* The kernel chooses the source address of connections. All such services share a path. */
};

struct ipsec_peer {
        /* Inputs. */
        size_t service_count;
        struct ipsec_service service[IPSEC_SERVICES_MAX];
        enum ipsec_obstacle configured_obstacle;
        bool has_post;
        struct ipsec_post post;

        /* Output. The caller loads and saves `allows_clear_text`. */
        struct ipsec_peering peering;

        size_t path_count;
        struct ipsec_path path[IPSEC_PATHS_MAX];
        instant received_at[IPSEC_PATHS_MAX];
};

struct ipsec {
        /* Inputs. */
        struct ipsec_peer peer[IPSEC_PEERS_MAX];
        span patience;    /* see ipsec_peering_decide() */
        bool renews_keys; /* ipsec_update() resets this. */

        /* Outputs: negative errno values, or 0. */
        int error;   /* The first failure of the last update. */
        int lack[2]; /* Why the kernel refuses IPsec for IPv4 and for IPv6. */

        bool is_tested[2];
        struct ipsec_kernel kernel;
        struct ipsec_prober prober;
};

void ipsec_init(struct ipsec *s, const char *cluster, uint16_t probe_port);
void ipsec_update(struct ipsec *s, instant now);
/* Erases the secrets. The kernel keeps encrypting, unless an update without services has come first. */
void ipsec_close(struct ipsec *s);
