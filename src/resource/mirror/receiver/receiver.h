/* haven-mirror on a receiver, which is a replica outside the cluster. The parent process starts one child
 * haven-mirror for each directory in its configuration file. It sends the commands that haven-core would send
 * on a node, and reports the children's status to systemd. */
#pragma once

#include "config/config.h"
#include "resource/mirror/ipc.h"

#define RECEIVE_TREES 16

struct receive_tree {
        char path[256];  /* the local directory */
        char name[256];  /* the mirror's name in the cluster */
        char secret[65]; /* this receiver's key for the mirror, in hexadecimal */
        /* the addresses of the nodes, each followed by a space */
        char owners[MIRROR_NODES * IP_TEXT];
        char owner[IP_TEXT]; /* the first of these addresses */
        uint16_t port;
        struct mirror_options options;
};

struct receive_file {
        char receiver[64];
        char address[IP_TEXT]; /* the address on which health checks can query the lag */
        size_t count;
        struct receive_tree tree[RECEIVE_TREES];
};

/* Reads the configuration file, and reports each error to `on_mistake`. Returns 0, or -EINVAL if there was
 * any error. */
int receive_file_read(const char *path, struct receive_file *ret_file, config_mistake_fn *on_mistake,
                      void *user);

/* The main function on a receiver. Returns the exit status. */
int receive_main(int argc, char **argv);
