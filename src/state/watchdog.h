/* How the kernel's watchdog devices behave when they are closed. Used by the supervisor and by haven-core.
 * The sources are watchdog_release() in drivers/watchdog/watchdog_dev.c and ipmi_close() in
 * drivers/char/ipmi/ipmi_watchdog.c. */
#pragma once

#include "base/instant.h"

#include <linux/watchdog.h>
#include <stdint.h>
#include <string.h>

/* A value of shared_state.watchdog_state: the watchdog is armed, but killing havend would disarm it. Other
 * nodes must not rely on it. */
#define WATCHDOG_STATE_UNRELIABLE 2

enum watchdog_close_behavior {
        WATCHDOG_NOWAYOUT, /* the watchdog keeps running after the device is closed, in every case */
        /* the watchdog keeps running after the device is closed, unless a 'V' was written first */
        WATCHDOG_MAGIC_CLOSE,
        /* closing the device disarms the watchdog, even if that happens because the process was killed */
        WATCHDOG_DISARMS_ON_CLOSE,
};

/* Returns what closing the device does. `no_way_out` means that the kernel or the driver has the option
 * nowayout. The IPMI driver supports the magic close, although it does not report WDIOF_MAGICCLOSE. */
static inline enum watchdog_close_behavior watchdog_get_close_behavior(const struct watchdog_info *info,
                                                                       bool no_way_out)
{
        if (no_way_out)
                return WATCHDOG_NOWAYOUT;
        if (info->options & WDIOF_MAGICCLOSE || strcmp((const char *)info->identity, "IPMI") == 0)
                return WATCHDOG_MAGIC_CLOSE;
        return WATCHDOG_DISARMS_ON_CLOSE;
}

/* Returns the longest time from the last keepalive until the reset, for a watchdog with this timeout. The
 * result is twice the timeout, because the kernel sends one more keepalive when the last process that has the
 * device open is killed. */
static inline span watchdog_max_reset_delay(uint32_t seconds)
{
        return span_multiply(span_s(seconds), 2);
}
