/* Derives the keys that authenticate mirror connections from the cluster key.
 *
 * All nodes share one key for all mirrors. A receiver (a replica outside the cluster) has its own key for
 * each mirror. That key lets the receiver fetch files, but not impersonate a node or a primary. */
#pragma once

#include <stdint.h>

#define MIRROR_KEY_SIZE 32

/* Derives the key that the cluster nodes use for mirror connections. `data` is the result of
 * key_derive_replication_password() (net/heartbeat/key.h). */
void mirror_derive_node_key(const char *data, uint8_t ret_secret[static MIRROR_KEY_SIZE]);
/* Derives the key of a receiver (a replica outside the cluster). `of` is the result of
 * mirror_derive_node_key(), and `mirror` is the name in struct mirror_settings (ipc.h). */
void mirror_derive_receiver_key(const uint8_t of[static MIRROR_KEY_SIZE], const char *mirror,
                                const char *receiver, uint8_t ret_secret[static MIRROR_KEY_SIZE]);
