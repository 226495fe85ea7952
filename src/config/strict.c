/* The thread-local flag that selects strict or lenient validation. */
#include "config/strict.h"

static thread_local bool lenient_mode;

bool config_is_strict(void)
{
        return !lenient_mode;
}

void config_set_strict(bool on)
{
        lenient_mode = !on;
}
