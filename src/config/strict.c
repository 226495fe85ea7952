/* The thread-local flag that selects strict or lenient validation. */
#include "config/strict.h"

static _Thread_local bool tolerant;

bool strict(void)
{
        return !tolerant;
}

void strict_set(bool on)
{
        tolerant = !on;
}
