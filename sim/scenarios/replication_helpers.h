/* Helpers for scenarios with replicated data. Functions without a `group` parameter apply to group0. */
#pragma once

#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

#define COPIES(n)                                                                                            \
        {                                                                                                    \
                .nodes = (n), .copies = 1, .arbiter = &arbiter_witness                                       \
        }

#define PLAY(name, about, play)                                                                              \
        {                                                                                                    \
                name, about, COPIES(3), play                                                                 \
        }

/* Expects that a new write is acknowledged to a client within the given time. Runs the simulation until
 * then. */
void expect_writes_of(struct stage *s, uint8_t group, span within);
void expect_writes(struct stage *s, span within);

/* Returns the synchronous set in the leader's newest replicated state, with bit i for node i. Returns 0 if
 * there is no leader or no set yet. */
uint64_t stage_current_of(const struct stage *s, uint8_t group);
uint64_t stage_current(const struct stage *s);
void expect_current_of(struct stage *s, uint8_t group, uint64_t nodes);
void expect_current(struct stage *s, uint64_t nodes);
