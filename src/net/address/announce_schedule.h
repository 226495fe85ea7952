/* The schedule on which a virtual IP is announced after it has been added. */
#pragma once

#include "base/instant.h"

/* The number of announcements that are always sent. The first is sent immediately, and the next two make up
 * for single lost packets. The later ones reach neighbors whose switch port was not forwarding yet, or that
 * ignore a second change within one second (neigh/locktime in Linux). */
#define ANNOUNCE_INITIAL_COUNT 8

/* The interval of further announcements, which continue until the address is verified. */
#define ANNOUNCE_REPEAT_INTERVAL_S 30

/* Returns the time from adding the address to announcement number `step`, counted from 0. */
span announce_schedule_offset(unsigned step);
