/* The statistics behind the automatic tuning of `heartbeat` and `dead`. tuning.c connects them to the
 * state machine.
 *
 * A node records the delays of messages on each link, and its own scheduling delays. Only the worst delay of
 * each ten-second round counts. The distribution of these maxima gives an estimate of the delay that occurs
 * less than once in ten years. `dead` is the shortest value for which such a delay lets no lease expire.
 * These functions read no clock and have no state of their own. */
#pragma once

#include "base/instant.h"
#include "cluster/timing/timing.h"

#include <stdbool.h>
#include <stdint.h>

#define PACE_LINKS 8
/* source of delay: the node itself ran late, because it lacked the CPU or was busy */
#define PACE_SELF    PACE_LINKS
#define PACE_ARBITER (PACE_LINKS + 1) /* source of delay: a strong arbiter replied late */
#define PACE_SOURCES (PACE_LINKS + 2)

#define PACE_MOST  span_s(1)    /* the longest `dead` that delays justify; see also restart_cost.h */
#define PACE_CHEAP span_ms(170) /* the shortest `dead` for which ten heartbeats a second suffice */

#define PACE_ROUND  span_s(10) /* length of a round; only the worst delay of each round counts */
#define PACE_ENOUGH 12         /* rounds that are needed before low delays are trusted */
/* Number of periods that are kept, each of PACE_SPELL rounds. Together they cover eight days, so that they
 * include the load of a weekly backup. */
#define PACE_SPELLS 32
#define PACE_SPELL  2160

/* Statistics for one period of PACE_SPELL rounds (six hours). */
struct pace_spell {
        uint32_t rounds;
        uint64_t sum, squares; /* of the worst delay of each round, in microseconds */
        uint32_t worst;        /* the worst delay of the period, in microseconds */
        uint8_t node;          /* the node that caused that delay */
        instant when;          /* when that delay occurred */
};

/* The delays of one source: a link, PACE_SELF or PACE_ARBITER. */
struct pace_source {
        uint32_t worst; /* the worst delay of the current round, in microseconds */
        uint8_t node;
        instant when;
        struct pace_spell spell[PACE_SPELLS];
};

struct pace {
        instant round; /* start of the current round; LONG_AGO: none has started */
        uint32_t at;   /* index of the current period */
        struct pace_source source[PACE_SOURCES];
};

/* A summary of the delays that limit how short one node's timeouts can be. */
struct pace_view {
        bool young;     /* too few rounds have been measured to trust low delays */
        span needs;     /* the delay that is expected once in ten years */
        span without;   /* the same as `needs`, but ignoring the worst source of delay */
        uint8_t source; /* the worst source */
        uint8_t node;   /* the node at the other end of that link */
        span late;      /* the worst delay of that source */
        instant when;   /* when it occurred; LONG_AGO: no delay has been seen */
};

/* Records a delay of `late` for this source, caused by `node`. */
void pace_late(struct pace *p, uint8_t source, uint8_t node, span late, instant now);
/* Ends the current round if it has lasted for `round`, and returns whether it did. Must be called
 * periodically. */
bool pace_pass(struct pace *p, instant now, span round);
/* Returns the summary of all recorded delays. */
struct pace_view pace_look(const struct pace *p);

/* Returns the heartbeat interval for a failure timeout. Here and below, `repeats` means that all nodes
 * retransmit unanswered messages (timing.h). */
span pace_heartbeat(span dead, bool repeats);
/* Returns whether leases survive a delay of `late` in addition to one lost heartbeat. */
bool pace_bears(const struct timing *t, span late);
/* Returns the shortest `dead` between `least` and `most` that tolerates a delay of `needs` plus 25%. Returns
 * `most` if none does. */
span pace_shortest(span needs, span least, span most, bool repeats);
/* Returns the next value of `dead`, whose current value is `now`. The value rises at once as far as
 * necessary. It falls by one step at a time, only if `calm` is set, and only if the lower value tolerates
 * `needs` plus 25%. A new value is always between `least` and `most`. */
span pace_choose(span now, span needs, bool calm, span least, span most, bool repeats);
