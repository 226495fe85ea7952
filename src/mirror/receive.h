/* receive.h - haven-mirror on a server that is no node: for each tree of its file it runs itself once more, with the
 * orders that a core would give, and tells systemd how they are. */
#pragma once

#include "config/config.h"
#include "mirror/talk.h"

#define RECEIVE_TREES 16

struct receive_tree {
        char path[256];  /* here */
        char name[256];  /* as the nodes call it, */
        char secret[65]; /* and their key for this server */
        char owners[MIRROR_NODES * IP_TEXT];
        char owner[IP_TEXT]; /* the first of them */
        uint16_t port;
        struct mirror_options options;
};

struct receive_file {
        char receiver[64];
        char address[IP_TEXT]; /* where checks may ask it */
        size_t count;
        struct receive_tree tree[RECEIVE_TREES];
};

/* Every mistake is reported. 0, or -EINVAL if there was any. */
int receive_file_read(const char *path, struct receive_file *ret_file, config_mistake_fn *on_mistake,
                      void *user);

/* The program; its exit status. */
int receive_main(int argc, char **argv);
