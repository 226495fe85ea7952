/* Distributes the slots of an nftables map among real servers according to their weights. See slots.h. */
#include "director/nft/slots.h"

#include <assert.h>
#include <stdlib.h>

#define SLOT_UNASSIGNED UINT16_MAX

static uint32_t greatest_common_divisor(uint32_t a, uint32_t b)
{
        while (b) {
                uint32_t rest = a % b;
                a = b;
                b = rest;
        }
        return a;
}

/* Divides the weights by their greatest common divisor, and scales them down if their sum exceeds `maximum`.
 * Returns the new sum. */
static uint32_t normalize_weights(const uint32_t *weight, size_t count, uint32_t maximum, uint32_t *reduced)
{
        uint32_t common = 0;
        uint64_t sum = 0;
        uint32_t total = 0;

        for (size_t i = 0; i < count; i++)
                common = greatest_common_divisor(weight[i], common);
        for (size_t i = 0; i < count; i++)
                sum += common ? weight[i] / common : 0;
        for (size_t i = 0; i < count; i++) {
                uint64_t w = common ? weight[i] / common : 0;
                if (sum > maximum && w) {
                        w = w * (maximum - count) / sum + 1; /* A nonzero weight gets at least one slot. */
                }
                reduced[i] = (uint32_t)w;
                total += reduced[i];
        }
        return total;
}

size_t nft_slots_fill_round_robin(const uint32_t *weight, size_t count, uint16_t slot[static SLOTS_MAX])
{
        uint32_t *w = calloc(count + 1, sizeof(*w));
        int64_t *credit = calloc(count + 1, sizeof(*credit));
        size_t total = 0;

        assert(count < SLOTS_MAX);
        if (w && credit)
                total = normalize_weights(weight, count, SLOTS_MAX, w);
        for (size_t s = 0; s < total; s++) {
                size_t best = 0;
                for (size_t i = 0; i < count; i++) {
                        credit[i] += w[i];
                        if (credit[i] > credit[best])
                                best = i;
                }
                credit[best] -= (int64_t)total;
                slot[s] = (uint16_t)best;
        }
        free(w);
        free(credit);
        return total;
}

static uint32_t mix_hash_bits(uint32_t x)
{
        x ^= x >> 16;
        x *= 0x7feb352du;
        x ^= x >> 15;
        x *= 0x846ca68bu;
        return x ^ x >> 16;
}

size_t nft_slots_fill_by_hash(const uint32_t *weight, const uint32_t *seed, size_t count,
                              uint16_t slot[static SLOTS_MAX])
{
        uint32_t *w = calloc(count + 1, sizeof(*w)), *next = calloc(count + 1, sizeof(*next));
        size_t left = HASH_SLOT_COUNT;
        uint32_t total = 0;

        assert(count < HASH_SLOT_COUNT);
        if (w && next)
                total = normalize_weights(weight, count, HASH_SLOT_COUNT, w);
        for (size_t s = 0; s < HASH_SLOT_COUNT; s++)
                slot[s] = SLOT_UNASSIGNED;
        for (size_t i = 0; total && i < count; i++)
                next[i] = mix_hash_bits(seed[i]) % HASH_SLOT_COUNT;
        /* The servers take turns. In each round, a server claims as many free slots as its weight, following
         * its own permutation of the slots. */
        while (total && left)
                for (size_t i = 0; i < count && left; i++)
                        for (uint32_t n = 0; n < w[i] && left; n++) {
                                uint32_t step =
                                        1 + mix_hash_bits(seed[i] ^ 0x9e3779b9u) % (HASH_SLOT_COUNT - 1);
                                while (slot[next[i]] != SLOT_UNASSIGNED)
                                        next[i] = (next[i] + step) % HASH_SLOT_COUNT;
                                slot[next[i]] = (uint16_t)i;
                                left--;
                        }
        free(w);
        free(next);
        return total ? HASH_SLOT_COUNT : 0;
}
