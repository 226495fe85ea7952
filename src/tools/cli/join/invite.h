/* The state of an invitation, shared by the files that implement `haven invite`. */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"
#include "config/config.h"
#include "tools/cli/cli.h"

struct invitation {
        const char *socket, *path;
        struct config *config; /* the configuration, including the new node */
        /* the text of the main configuration file before the new node was added; NULL if the node was already
         * configured */
        char *old_text;
        char *text;
        int self;
        /* the invited node, as an index into `config->node`; -1 admits any configured node */
        int invited_node;
        int listen_fd;
        span lifetime;
        char address[IP_TEXT_SIZE + 12]; /* this node's address, as the user must type it for `haven join` */
};

/* --- admission.c --- */
/* Selects the invited node from the command's arguments. `self` is this node's name. On failure, prints the
 * reason and returns false. */
bool invite_select_node(struct invitation *invite, const struct arguments *a, const char *self);
/* Decides whether the machine with the host name `host` may join. If so, returns the index of its node in
 * `invite->config`. Otherwise writes the reason to `why` and returns -1. */
int invite_authorize_host(const struct invitation *invite, const char *host, char *why, size_t size);
