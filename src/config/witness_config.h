/* The configuration of a witness (`havend --witness`): the clusters that it serves, and where it listens.
 *
 *     address = {10.0.0.9}
 *     port    = 6941
 *     cluster shop { key = /etc/haven/shop.key }
 *     cluster mail { key = /etc/haven/mail.key } */
#pragma once

#include "config/config.h"

#define WITNESS_PORT          6941 /* The default UDP port. */
#define WITNESS_CLUSTERS_MAX  256
#define WITNESS_ADDRESSES_MAX 8

struct witness_cluster_config {
        char name[NAME_SIZE];
        char key_path[256];
};

struct witness_config {
        uint16_t port;
        size_t address_count; /* 0 listens on all addresses of the machine. */
        struct ip address[WITNESS_ADDRESSES_MAX];
        size_t cluster_count;
        struct witness_cluster_config cluster[WITNESS_CLUSTERS_MAX];
};

/* Reads and validates `path`, and reports every error. Returns 0, or -EINVAL if there was any. */
int witness_config_load(const char *path, struct witness_config *ret_config, config_error_fn *on_error,
                        void *user);
