/* The join bundle is the message that `haven invite` sends to `haven join`. It contains the cluster key and
 * the configuration files. */
#pragma once

#include "config/config.h"
#include "state/paths.h"

#include <stddef.h>
#include <stdint.h>

struct join_file {
        /* "" for the main configuration file; for an included file, its path, relative to the main file's
         * directory if possible */
        char path[PATH_SIZE];
        uint16_t mode;
        const uint8_t *bytes;
        size_t size;
};

struct join_bundle {
        /* The names of the cluster, the inviting node and the new node. */
        char cluster[NAME_SIZE], inviter[NAME_SIZE], node[NAME_SIZE];
        /* True if the cluster has already been started (has had a leader). The new node then skips `haven
         * init`, and waits until the other nodes accept it as a voter. */
        bool cluster_started;
        bool has_former_version; /* The inviting node has release 0.6.0 or an earlier one. */
        uint16_t witness_port;   /* Not 0 if the bundle is for a witness, which gets only a voting key. */
        struct join_file key;
        size_t file_count;
        struct join_file file[CONFIG_FILES_MAX];
        const uint8_t *needs; /* JSON (needs.h) */
        size_t needs_size;    /* 0 if the bundle has no needs */
};

/* Serializes the cluster key and the configuration files for a joining node. The caller frees the result.
 * Returns NULL if the result could exceed JOIN_MESSAGE_SIZE_MAX. */
uint8_t *join_bundle_encode(const struct join_bundle *bundle, size_t *ret_n);
/* Decodes the message with the cluster key and the configuration files that a joining node has received.
 * Returns 0 or -EBADMSG. The file contents in the result point into `bytes`. */
int join_bundle_decode(const uint8_t *bytes, size_t n, struct join_bundle *ret_bundle);
