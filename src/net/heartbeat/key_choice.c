/* Chooses the key for the packets to each peer during a key rotation (key_choice.h). */
#include "net/heartbeat/key_choice.h"

/* If this many consecutive messages from the peer acknowledge no new message of this node, the peer is
 * assumed to be unable to decrypt this node's packets. The number is small, so that this node switches keys
 * before the peer's failure timeout expires. */
#define MESSAGES_WITHOUT_NEW_ACK_MAX 2

void key_choice_on_keys_changed(struct key_choice *c, const struct packet_cipher *seal)
{
        c->peer_has_first_key = c->heard && c->key == seal->key[0].id;
        /* Forget the last message that tested the peer for the first key. The first key may be a different
         * one now, so an acknowledgment of that message would prove nothing. */
        c->trial_seq = 0;
        c->until_trial = 0;
        c->unanswered = 0;
}

void key_choice_on_message(struct key_choice *c, const struct packet_cipher *seal, uint32_t key,
                           uint32_t echo)
{
        bool changed = echo != c->echoed;

        c->heard = true;
        c->key = key;
        c->echoed = echo;
        c->unanswered = changed ? 0 : c->unanswered + 1;
        if (key == seal->key[0].id || (echo != 0 && echo == c->trial_seq))
                c->peer_has_first_key = true;
        else if (c->unanswered >= MESSAGES_WITHOUT_NEW_ACK_MAX)
                /* The peer seems to have lost the first key, for example because its key file was
                 * reverted. */
                c->peer_has_first_key = false;
}

size_t key_choice_select(struct key_choice *c, const struct packet_cipher *seal, uint32_t seq)
{
        if (seal->count < 2 || c->peer_has_first_key)
                return 0;
        /* It is not known which key the peer has, so alternate between this node's two keys. */
        if (!c->heard || c->key != seal->key[1].id)
                return seq % 2;
        if (c->until_trial-- > 0)
                return 1;
        c->until_trial = KEY_CHOICE_MESSAGES_PER_TRIAL - 1;
        c->trial_seq = seq;
        return 0;
}
