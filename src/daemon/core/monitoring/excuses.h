/* The reasons not to announce an incident: planned work, a first start, or another incident. */
#pragma once

#include "daemon/core/monitoring/watch.h"

#define CONSEQUENCE_GRACE span_s(40) /* How long an incident may outlast its excuse unannounced. */
#define CLOCK_SLACK       span_s(2)  /* Problems are noticed later than the moves that they cause. */

/* Notes whether no group has ever run. Called at startup, when the state machine is not ready yet. */
void monitoring_note_first_start(struct monitoring *mon);
/* Notes the conditions on which later excuses depend. Called once a second. */
void monitoring_update_excuses(struct monitoring *mon);
/* Returns whether the incident has an excuse now. `listed` is its item in the list of problems, or NULL. */
bool monitoring_is_excused(const struct monitoring *mon, const struct problem *incident,
                           const struct problem *listed);
/* Returns whether the object of the problem is a real server with this address and, unless it is 0, port. */
bool monitoring_is_real_server(const struct problem *p, const struct ip *ip, uint16_t port);
