/* Scheduling delays that were measured on real machines, for `haven-sim --jitter`. The script record-jitter
 * produced them by repeatedly sleeping for 10 ms and recording how late it woke up. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct jitter_sample {
        uint16_t after_ms; /* time since the previous sample */
        uint32_t late_us;
};

struct jitter_trace {
        const char *name;
        uint32_t count;
        const struct jitter_sample *sample;
};

extern const struct jitter_trace jitter_traces[];
extern const size_t jitter_trace_count;
