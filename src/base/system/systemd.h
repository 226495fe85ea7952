/* Controls systemd with systemctl. The calls block, and need the library child_blocking. haven-core uses
 * resource/types/service/systemd_bus.h instead. */
#pragma once

#include "base/instant.h"

#include <unistd.h>

/* See sd_booted(3). */
static inline bool systemd_is_running(void)
{
        return access("/run/systemd/system", F_OK) == 0;
}

struct systemd_options {
        span limit;         /* The time limit, or SPAN_FOREVER. */
        bool errors;        /* Whether the output includes the error messages. */
        bool uses_own_path; /* Find systemctl in the caller's PATH instead of the standard directories. */
};

#define SYSTEMD_WORDS(...) ((const char *[]){__VA_ARGS__, nullptr})

/* Runs systemctl in the C locale, and returns whether it has succeeded. Unless `ret_output` is NULL, the function stores
 * the output even after a failure, and the caller frees it. */
bool systemd_run(struct systemd_options options, const char *const *words, char **ret_output);

/* Returns the value of one property, which the caller frees, or NULL on failure. */
char *systemd_read_property(const char *unit, const char *property, span limit);

/* --- The state of a unit. These functions have no time limit. --- */

enum systemd_activity { SYSTEMD_INACTIVE, SYSTEMD_ACTIVATING, SYSTEMD_ACTIVE };

/* A unit that is stopping, has failed or cannot be queried counts as inactive. */
enum systemd_activity systemd_read_activity(const char *unit);
/* Returns whether the unit starts at every boot. */
bool systemd_is_enabled(const char *unit);
