/* Chooses which of this node's two keys is used for the packets to a peer during a key rotation. These
 * functions have no side effects.
 *
 * The first key in the file is preferred, but the peer's file may lack it for a long time. This node
 * therefore uses the first key only when it knows that the peer has it. There are two ways to know that: the
 * peer sends a packet with that key, or the peer acknowledges (echoes) the sequence number of a packet that
 * was sent with that key. Until then, this node uses the second key, and occasionally sends a trial packet
 * with the first. Two nodes can thus communicate as long as their files have a key in common, whichever of
 * them got the new key first. */
#pragma once

#include "cluster/message.h"
#include "net/heartbeat/cipher.h"

#include <stdint.h>

/* While a peer is not known to have this node's preferred (first) key, one in this many messages uses that
 * key as a trial, about every 5 s. The message is lost if the peer lacks the key. */
#define KEY_CHOICE_MESSAGES_PER_TRIAL 50

/* What this node knows about the cluster keys that one peer has. All zeros means that nothing is known about
 * the peer. */
struct key_choice {
        bool heard;
        uint32_t key;            /* ID of the key of the peer's last message */
        bool peer_has_first_key; /* the peer can decrypt packets that use this node's first key */
        /* Sequence number of the last message that tested whether the peer has the first key. */
        uint32_t trial_seq;
        uint32_t until_trial; /* Number of messages until the first key is tried again. */
        uint32_t echoed; /* Sequence number of this node's newest message that the peer has acknowledged. */
        uint32_t unanswered; /* Number of consecutive messages from the peer that acknowledged nothing new. */
};

/* Must be called when this node's keys have changed. */
void key_choice_on_keys_changed(struct key_choice *c, const struct packet_cipher *seal);
/* Records that an authenticated message has arrived from the peer. `key` is the ID of the key that it used.
 * `echo` is the sequence number of this process's message that the peer acknowledges in it, or 0 if none. */
void key_choice_on_message(struct key_choice *c, const struct packet_cipher *seal, uint32_t key,
                           uint32_t echo);
/* Selects the key that encrypts message `seq` to this peer. Returns 0 for the first key, or 1 for the
 * second. */
size_t key_choice_select(struct key_choice *c, const struct packet_cipher *seal, uint32_t seq);
