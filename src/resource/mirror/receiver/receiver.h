/* haven-mirror on a receiver, which is a replica outside the cluster. The parent process starts one child
 * haven-mirror for each directory in its configuration file. It sends the commands that haven-core would send
 * on a node, and reports the children's status to systemd. */
#pragma once

#include "config/config.h"
#include "resource/mirror/ipc.h"

#define RECEIVER_MIRRORS_MAX 16

struct receiver_mirror {
        char path[256];  /* the local directory */
        char name[256];  /* the mirror's name in the cluster */
        char secret[65]; /* this receiver's key for the mirror, in hexadecimal */
        /* the addresses of the nodes, each followed by a space */
        char owners[MIRROR_NODES_MAX * IP_TEXT_SIZE];
        char first_node_address[IP_TEXT_SIZE]; /* the first address in `owners` */
        uint16_t port;
        struct mirror_options options;
};

struct receiver_config {
        char receiver[64];
        char address[IP_TEXT_SIZE]; /* the address on which health checks can query the lag */
        size_t count;
        struct receiver_mirror mirrors[RECEIVER_MIRRORS_MAX];
};

/* Reads the configuration file, and reports each error to `on_error`. Returns 0, or -EINVAL if there was
 * any error. */
int receiver_config_read(const char *path, struct receiver_config *ret_file, config_error_fn *on_error,
                         void *user);

/* The main function of haven-mirror on a replica outside the cluster. Returns the exit status. */
int receiver_main(int argc, char **argv);
