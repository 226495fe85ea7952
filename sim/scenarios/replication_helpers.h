/* Helpers for scenarios with replicated data. Functions without a `group` parameter apply to group0. */
#pragma once

#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

#define REPLICATED_CONFIG(n) {.nodes = (n), .replicated = 1, .arbiter = &arbiter_witness}

#define REPLICATION_SCENARIO(name, about, play) {name, about, REPLICATED_CONFIG(3), play}

/* Expects that a new write is acknowledged to a client within the given time. Runs the simulation until
 * then. */
void scenario_expect_group_writes(struct scenario_context *s, uint8_t group, span within);
void scenario_expect_writes(struct scenario_context *s, span within);

/* Returns the synchronous set in the leader's newest replicated state, with bit i for node i. Returns 0 if
 * there is no leader or no set yet. */
uint64_t scenario_group_sync_set(const struct scenario_context *s, uint8_t group);
uint64_t scenario_sync_set(const struct scenario_context *s);
void scenario_expect_group_sync_set(struct scenario_context *s, uint8_t group, uint64_t nodes);
void scenario_expect_sync_set(struct scenario_context *s, uint64_t nodes);
