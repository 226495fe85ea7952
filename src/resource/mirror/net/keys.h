/* Derives the keys that authenticate mirror connections from the cluster key.
 *
 * All nodes share one key for all mirrors. A receiver has its own key for each mirror. That key lets the
 * receiver fetch files, but not impersonate a node or a primary. */
#pragma once

#include <stdint.h>

#define SECRET_BYTES 32

/* Derives the nodes' key. `data` is the result of key_for_data() (net/heartbeat/key.h). */
void secret_of_mirrors(const char *data, uint8_t ret_secret[static SECRET_BYTES]);
/* Derives a receiver's key. `of` is the result of secret_of_mirrors(), and `mirror` is the name in struct
 * mirror_settings (ipc.h). */
void secret_of_receiver(const uint8_t of[static SECRET_BYTES], const char *mirror, const char *receiver,
                        uint8_t ret_secret[static SECRET_BYTES]);
