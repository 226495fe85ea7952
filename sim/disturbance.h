/* Faults that end by themselves, for the scenarios and for the random schedules. */
#pragma once

#include "world/world.h"

/* The outage of a group may last at most this much longer than the temporary fault that caused it. */
#define DISTURBANCE_OUTAGE_MARGIN span_ms(500)

enum disturbance_type {
        DISTURB_PAUSE,    /* the machines are paused */
        DISTURB_BLACKOUT, /* all packets of the machines are lost */
        DISTURB_CARRIER,  /* the machines lose the carrier of the client network */
        DISTURB_CABLES,   /* the machines lose the carrier of all networks */
        DISTURBANCE_TYPE_COUNT
};

/* Disturbs the machines in the mask `nodes`, and runs the simulation until the disturbance has ended. */
void disturbance_run(struct world *w, enum disturbance_type kind, uint64_t nodes, span length);
