/* Tests whether an HTTP or SIP status code is in the ranges that a check accepts. */
#pragma once

#include "config/check.h"

static inline bool status_code_is_accepted(const struct status_ranges *good, int status)
{
        for (size_t i = 0; i < good->count; i++)
                if (status >= good->range[i].from && status <= good->range[i].to)
                        return true;
        return false;
}
