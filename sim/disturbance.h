/* Faults that end by themselves, for the scenarios and for the random schedules. */
#pragma once

#include "world/world.h"

/* By how much the outage may exceed the disturbance. */
#define DISTURBANCE_EXTRA span_ms(500)

enum disturbance {
        DISTURB_PAUSE,    /* the machines are paused */
        DISTURB_BLACKOUT, /* all packets of the machines are lost */
        DISTURB_CARRIER,  /* the machines lose the carrier of the client network */
        DISTURB_CABLES,   /* the machines lose the carrier of all networks */
        DISTURBANCES
};

/* Disturbs the machines in the mask `nodes`, and runs the simulation until the disturbance has ended. */
void disturbance_run(struct world *w, enum disturbance kind, uint64_t nodes, span length);
