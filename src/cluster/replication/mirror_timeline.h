/* The numbering of a mirror's timelines (mirror rule M32). A timeline is one uninterrupted run of one primary.
 *
 *     bits 48-62   decisions: increases when an operator chooses a node's files
 *     bits 32-47   takeovers: increases when a node takes over from another one
 *     bits 16-31   restarts: increases with every timeline
 *     bits 0-15    random, to make the number unique; never used for ordering
 *
 * A node that took over therefore outranks a former primary that restarted without knowing of it. Releases
 * before this numbering compare whole numbers and only count restarts; a field that overflows is harmless. */
#pragma once

#include <stdint.h>

#define TIMELINE_RESTART_SHIFT  16
#define TIMELINE_TAKEOVER_SHIFT 32
#define TIMELINE_DECISION_SHIFT 48

/* Returns a negative value, 0 or a positive value if `a` ranks below, with or above `b`, considering only the
 * fields from `shift` upwards. */
static inline int timeline_compare(uint64_t a, uint64_t b, int shift)
{
        return (a >> shift > b >> shift) - (a >> shift < b >> shift);
}

/* Adds `steps` to the field at `shift`, and clears the fields below it. */
static inline uint64_t timeline_advance(uint64_t timeline, int shift, unsigned steps)
{
        return ((timeline >> shift) + steps) << shift;
}
